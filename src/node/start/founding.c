/* See founding.h. */
#include "node/start/founding.h"

#include <string.h>

#include "node/replica/members/membership.h"

int tn__founding_init(struct tn__node_file *file, const struct tn__founding_options *options,
                      char *why, size_t why_size)
{
    struct tn__roster alone = *options->alone;
    memcpy(alone.cluster_id, options->entropy.cluster_id, sizeof(alone.cluster_id));
    struct tn__node_file_options opening = {
        .files = options->files,
        .path = options->path,
        .node = alone.ids[0],
        .members = &alone,
        .names_itself = true,
        .table_names = options->table_names,
        .tables_count = options->tables_count,
        .configuration = 1,
        .level = TN_FEATURE_LEVEL,
        .bootstrap = true,
        .random = options->entropy.restart_word,
    };
    memcpy(opening.cluster_id, options->digest, sizeof(opening.cluster_id));
    memcpy(opening.disk_id, options->entropy.disk_id, sizeof(opening.disk_id));
    int error = tn__node_file_open(file, &opening, why, why_size);
    if (error == TN_OK && !file->bootstrapped) {
        struct tn__text text;
        tn__text_init(&text, why, why_size);
        tn__text_add(&text,
                     "data directory %s belongs to a member already. Start it. For a new cluster, "
                     "name another directory, or move this one aside",
                     options->path);
        error = TN_ERROR_NOT_EMPTY;
    }
    tn__node_file_close(file);
    return error;
}

int tn__founding_go_alone(struct tn__node_file *file, const struct tn__restored *from,
                          const uint8_t cluster_id[16])
{
    const struct tn__node_record *record = &file->record;
    int32_t place = tn__roster_find(&record->members, (tn_node_id)record->node);
    struct tn__roster alone;
    tn__members_recover(&record->members, (uint32_t)place, from->ceiling, cluster_id, &alone);
    file->record.restored = *from;
    return tn__node_file_recover(file, &alone);
}
