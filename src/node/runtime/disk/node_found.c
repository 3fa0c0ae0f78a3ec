/* A new cluster of one member, made in an empty data directory by an operator. It is never part of
 * a command line that is used again. So a member that has lost its disk can't found a second
 * cluster.
 */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "node/runtime/disk/node_found.h"
#include "node/runtime/node_internal.h"
#include "common/os/entropy.h"
#include "common/node_os/file_posix.h"
#include "node/start/founding.h"

static int make_file(const struct tn__node_config *config, char *why, size_t why_size)
{
    struct tn__founding_options options = {
        .files = tn__file_posix(),
        .path = config->data_dir,
        .alone = &config->roster,
        .table_names = (const char(*)[TN_NAME_BYTES_MAX + 1]) config->table_names,
        .tables_count = config->lease.tables_count,
    };
    memcpy(options.digest, config->cluster_id, sizeof(options.digest));
    struct tn__node_file *file = calloc(1, sizeof(*file));
    int error = file == NULL ? TN_ERROR_NO_MEMORY
                             : tn__entropy_draw(&options.entropy, sizeof(options.entropy));
    error = error == TN_OK ? tn__founding_init(file, &options, why, why_size) : error;
    free(file);
    return error;
}

int tn__node_found(const char *name, const char *cluster, const char *data_dir, char *why,
                   size_t why_size)
{
    const struct tn_node_options options = {.name = name, .cluster = cluster, .data_dir = data_dir};
    struct tn__node_config *config = calloc(1, sizeof(*config));
    tn_assert(why_size > 0);
    why[0] = '\0';
    int error =
        config == NULL ? TN_ERROR_NO_MEMORY : tn__node_config_take(config, &options, why, why_size);
    if (error == 0) {
        tn__file_posix_restrict_empty(config->data_dir);
        error = make_file(config, why, why_size);
    }
    free(config);
    if (error != 0 && why[0] == '\0') {
        snprintf(why, why_size, "%s", tn_strerror(error));
    }
    return error;
}
