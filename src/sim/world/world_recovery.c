/* A new cluster begins from one directory, after a majority was lost (G4).
 *
 *   recover   read a copy of the directory --> write its node file --> TN_SIGHT_NEW_CLUSTER
 *   restore   make a new directory --> convert the backups into it --> TN_SIGHT_NEW_CLUSTER
 *
 * The sight shows what the directory has, and not what the product will keep of it. The judges
 * draw their own conclusions. */
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "sim/check/growing_array.h"
#include "node/replica/durable/prefix_scan.h"
#include "sim/world/world_date.h"
#include "sim/world/world_internal.h"
#include "node/start/founding.h"
#include "node/replica/durable/restored_group.h"
#include "paxos/disk/machine_files.h"
#include "paxos/disk/recovery_ceiling.h"

/* ---- What a directory has -------------------------------------------------------------------- */

static void look_at(struct tn__sim_disk *disk, struct tn__node_file *file)
{
    const struct tn__files files = tn__sim_disk_files(disk);
    char why[TN_WHY_BYTES_MAX + 1];
    tn_assert(tn__node_file_look(file, &files, "data", why, sizeof(why)) == TN_OK);
}

static struct tn__checkpoint_place place_of(const struct tn__node_file *file)
{
    return (struct tn__checkpoint_place){.files = file->files,
                                         .directory = file->directory,
                                         .memory = tn__sim_memory,
                                         .machines = {file->files, file->directory, "data"}};
}

static uint64_t scan_index(const struct tn__node_file *file, uint32_t group)
{
    struct tn__prefix_scan scan;
    struct tn__text why;
    char bytes[TN_WHY_BYTES_MAX + 1];
    tn__text_init(&why, bytes, sizeof(bytes));
    const struct tn__checkpoint_place place = place_of(file);
    tn_assert(tn__prefix_scan(&scan, &place, &file->record, TN_SCAN_KEPT_SEGMENTS, &why) == TN_OK);
    const struct tn__scanned_group *found = tn__prefix_scan_group(&scan, group);
    uint64_t index = found != NULL ? found->kept : 0;
    tn__prefix_scan_free(&scan);
    return index;
}

uint64_t tn__world_last_index(const struct tn__world *world, uint32_t process, uint32_t group)
{
    struct tn__node_file file;
    look_at(world->processes[process].data.disk, &file);
    uint64_t index = scan_index(&file, group);
    tn__node_file_close(&file);
    return index;
}

/* An open copy of a directory. */
struct inspection {
    struct tn__checkpoint_place place;
    struct tn__wal *wal;
    struct tn__wal_slots slots;
    struct tn__wal_report report;
    struct tn__recovery recovery;
};

/* NULL: the group has no whole checkpoint. */
static struct tn_checkpoint *open_checkpoint(const struct tn__checkpoint_place *place, uint32_t key)
{
    struct tn_checkpoint *from = NULL;
    char name[TN_CHECKPOINT_NAME_BYTES];
    char why[TN_WHY_BYTES_MAX + 1];
    tn__checkpoint_name(name, key, "");
    return tn__checkpoint_open(&from, place, name, NULL, key, why, sizeof(why)) == TN_OK ? from
                                                                                         : NULL;
}

/* NULL: the log lacks the slot. */
static const struct tn_log_entry *read_slot(struct inspection *copy, uint32_t key, uint64_t slot,
                                            const void **bytes)
{
    struct tn__wal_position position;
    const struct tn_log_entry *entry;
    bool is_there =
        tn__wal_locate(copy->wal, key, slot, &position) == TN_OK &&
        tn__wal_slots_read(copy->wal, &copy->slots, &position, key, slot, &entry, bytes) == TN_OK;
    return is_there ? entry : NULL;
}

/* The commit index counts if the values after the checkpoint give its checksum. */
static uint64_t find_committed(struct inspection *copy, const struct tn__recovery_group *found,
                               const struct tn__checkpoint_head *head)
{
    uint64_t slot = head->slot;
    uint64_t checksum = head->checksum;
    const struct tn_log_entry *entry;
    const void *bytes;
    while (slot < found->recovered.committed &&
           (entry = read_slot(copy, found->key, slot + 1, &bytes)) != NULL) {
        checksum = tn_log_checksum(checksum, ++slot, &entry->value);
    }
    return checksum == found->recovered.checksum ? slot : head->slot;
}

/* The slot of the database that the program opens with this key. It may have set that aside. */
static uint64_t covered_under_key(const struct tn__world_directory *data, uint32_t group,
                                  uint32_t key)
{
    if (tn__world_has_former(data, group)) {
        return 0;
    }
    if (data->database_keys[group] == key) {
        return data->databases[group].slot;
    }
    return data->kept_keys[group] == key ? data->kept_databases[group].slot : 0;
}

static void read_origin(struct inspection *copy, const struct tn__recovery_group *found,
                        struct tn__world_origin *origin)
{
    struct tn_checkpoint *from = open_checkpoint(&copy->place, found->key);
    const struct tn__checkpoint_head head =
        from != NULL ? *tn__checkpoint_head(from) : (struct tn__checkpoint_head){0};
    tn__checkpoint_close(from);
    *origin =
        (struct tn__world_origin){.key = found->key,
                                  .has_begun = found->recovered.committed > 0 || found->is_restored,
                                  .checkpoint = head.slot,
                                  .committed = find_committed(copy, found, &head)};
    for (uint64_t slot = tn__world_first_slot(found->highest); slot <= found->highest; slot++) {
        const void *bytes;
        const struct tn_log_entry *entry =
            slot > origin->committed ? read_slot(copy, found->key, slot, &bytes) : NULL;
        if (entry != NULL) {
            origin->entries = tn__grown(origin->entries, origin->entries_count, sizeof(*entry));
            struct tn_log_entry *kept = &origin->entries[origin->entries_count++];
            *kept = *entry;
            kept->value.handle = entry->value.kind == TN_LOG_VALUE_PAYLOAD
                                     ? tn__payload_make(&tn__sim_memory, bytes, entry->value.bytes)
                                     : 0;
        }
    }
}

/* Opening a log writes to it, so this works on a copy. */
static void read_origins(const struct tn__world_process *process,
                         const struct tn__node_record *record, struct tn__world_origin *origins)
{
    uint32_t groups_count = process->world->options.groups_count;
    struct tn__sim_disk *disk = tn__sim_disk_copy(process->data.disk, 1);
    struct tn__wal_options options = tn__sim_wal_options(process, disk, record);
    struct inspection *copy = tn__world_zeroed(sizeof(*copy));
    const struct tn__wal_visitor visitor = tn__recovery_visitor(&copy->recovery);
    char why[TN_WHY_BYTES_MAX + 1];
    options.starts++;
    tn_assert(options.files.operations->open_directory(options.files.context, ".", true,
                                                       &options.directory) == TN_OK);
    copy->place = (struct tn__checkpoint_place){
        .files = options.files, .directory = options.directory, .memory = tn__sim_memory};
    tn_assert(tn__recovery_init(&copy->recovery, &tn__sim_memory, groups_count, &copy->report) ==
              TN_OK);
    tn_assert(tn__wal_open(&copy->wal, &options, &visitor, &copy->report, why, sizeof(why)) ==
              TN_OK);
    tn__recovery_finish(&copy->recovery, copy->wal);
    tn_assert(tn__recovery_find_restored(&copy->recovery, &options.files, options.directory) ==
              TN_OK);
    for (uint32_t g = 0; g < groups_count; g++) {
        read_origin(copy, tn__recovery_group(&copy->recovery, g), &origins[g]);
        origins[g].covered = covered_under_key(&process->data, g, origins[g].key);
    }
    tn__wal_slots_end(&copy->slots);
    tn__wal_close(copy->wal);
    tn__recovery_free(&copy->recovery);
    tn__sim_disk_free(disk);
    free(copy);
}

static void free_origins(struct tn__world_origin *origins)
{
    for (uint32_t g = 0; g < TN_WORLD_GROUPS_MAX; g++) {
        for (uint32_t i = 0; i < origins[g].entries_count; i++) {
            if (origins[g].entries[i].value.handle != 0) {
                tn__block_release(tn__block_of(origins[g].entries[i].value.handle));
            }
        }
        free(origins[g].entries);
    }
}

/* ---- The new cluster ------------------------------------------------------------------------- */

/* The newest key that is founded, until the cluster log shows a later one. A member that deletes a
 * group writes an empty log under the next key. */
static uint32_t founded_key(const struct tn__world_origin *origin)
{
    bool is_empty = !origin->has_begun && origin->committed == 0 && origin->entries_count == 0 &&
                    origin->covered == 0;
    return is_empty && origin->key >= TN_GROUP_KEY_STEP ? origin->key - TN_GROUP_KEY_STEP
                                                        : origin->key;
}

/* The simulated program sets a database aside while a damaged log shows only an earlier key. A new
 * cluster may use the later key for another group, which must not get that database. */
static void drop_later_databases(struct tn__world_directory *data, uint32_t group, uint32_t key)
{
    if (data->kept_keys[group] > key) {
        data->kept_keys[group] = 0;
        data->kept_databases[group] = (struct tn__world_database){0};
    }
    if (data->database_keys[group] > key && !tn__world_has_former(data, group)) {
        data->databases[group] = (struct tn__world_database){0};
    }
}

static void begin_cluster(struct tn__world_process *founder, const struct tn__node_record *record,
                          const struct tn__world_origin *origins)
{
    struct tn__world *world = founder->world;
    while (world->frames_count > 0) { /* their connections have ended */
        tn__world_drop_frame(world, world->frames[0]);
    }
    for (uint32_t g = 0; g < world->options.groups_count; g++) {
        world->keys[g] = founded_key(&origins[g]);
        world->exposed[g] = 0;
        drop_later_databases(&founder->data, g, origins[g].key);
        for (uint32_t i = 0; i < world->nodes_count; i++) {
            world->processes[i].groups[g].key = world->keys[g];
        }
    }
    founder->data.was_recovered = true;
    founder->calling = TN_CALLING_OWN;
    TN__TELL(founder, .kind = TN_SIGHT_NEW_CLUSTER, .roster = &record->members, .origins = origins,
             .word = record->restored.revision != 0);
}

/* As tn__restore_alone(), and read the file again. `from.ceiling` is the last one known. Errors:
 * those of the disk. */
static int go_alone(struct tn__world *world, struct tn__node_file *file, struct tn__restored from)
{
    uint8_t cluster_id[16] = {1};
    tn__put_u64(cluster_id + 8, tn__random_next(&world->random));
    world->clusters_lost++;
    from.ceiling = tn__world_next_ceiling(world, from.ceiling);
    const struct tn__files files = file->files;
    char why[TN_WHY_BYTES_MAX + 1];
    int error = tn__founding_go_alone(file, &from, cluster_id);
    tn__node_file_close(file);
    return error == TN_OK ? tn__node_file_look(file, &files, "data", why, sizeof(why)) : error;
}

int tn__world_recover(struct tn__world *world, uint32_t process)
{
    struct tn__world_process *survivor = &world->processes[process];
    const struct tn__files files = tn__sim_disk_files(survivor->data.disk);
    struct tn__world_origin origins[TN_WORLD_GROUPS_MAX] = {0};
    struct tn__node_file file;
    char why[TN_WHY_BYTES_MAX + 1];
    tn_assert(survivor->replica == NULL && survivor->id != 0);
    int error = tn__node_file_look(&file, &files, "data", why, sizeof(why));
    if (error != TN_OK) {
        return error;
    }
    read_origins(survivor, &file.record, origins);
    for (uint32_t g = 0; g < world->options.groups_count; g++) {
        origins[g].printed = scan_index(&file, g);
    }
    error =
        go_alone(world, &file, (struct tn__restored){.ceiling = tn__stored_ceiling(&file.record)});
    if (error == TN_OK) {
        begin_cluster(survivor, &file.record, origins);
    }
    tn__node_file_close(&file);
    free_origins(origins);
    return error;
}

/* ---- Restoring ------------------------------------------------------------------------------- */

/* As tn_backup_restore(). The key-value store keeps its slots. Returns the slot of the backup, or
 * 0 if there is none. */
static uint64_t restore_group(const struct tn__world *world, const struct tn__node_file *lost,
                              const struct tn__node_file *file, uint32_t group)
{
    const struct tn__checkpoint_place source = place_of(lost);
    const struct tn__checkpoint_place place = place_of(file);
    struct tn_checkpoint *from = open_checkpoint(&source, group);
    struct tn_checkpoint *to = NULL;
    if (from == NULL) {
        return 0;
    }
    struct tn__checkpoint_head head = *tn__checkpoint_head(from);
    uint64_t slot = head.slot;
    head.slot += world->options.store == 0 ? TN_RESTORE_SKIPPED_SLOTS : 0;
    tn_assert(tn__checkpoint_create(&to, &place, &head) == TN_OK);
    tn_assert(tn__restored_group_convert(from, to, &file->record.members, false) == TN_OK);
    tn_assert(world->options.store != 0 || tn__files_mark_restore(&place, &head) == TN_OK);
    tn__checkpoint_close(to);
    tn__checkpoint_close(from);
    return slot;
}

/* Give process 0 the directory of a cluster of one, as the newest program makes it. */
static void make_directory(struct tn__world *world)
{
    struct tn__world_process *founder = &world->processes[0];
    char why[TN_WHY_BYTES_MAX + 1];
    struct tn__roster alone = {.count = 1,
                               .version = 1,
                               .voter_version = 1,
                               .founded = 1,
                               .founders = 1,
                               .voters = 1,
                               .last_id = 1,
                               .ids = {1},
                               .since = {1},
                               .names = {"a"},
                               .addresses = {"a"},
                               .cluster_id = {1}};
    world->were_upgraded = true;
    tn__sim_new_member(founder, &alone, TN_FEATURE_LEVEL);
    tn_assert(tn__sim_node_file_open(founder, why, sizeof(why)) == TN_OK);
    tn__node_file_close(&founder->node_file);
    founder->node_file = (struct tn__node_file){0};
    founder->restart_word = 0;
}

void tn__world_restore(struct tn__world *world, uint32_t process)
{
    struct tn__sim_disk *backups = tn__world_copy_directory(world, process).disk;
    struct tn__world_origin origins[TN_WORLD_GROUPS_MAX] = {0};
    struct tn__node_file lost;
    struct tn__node_file file;
    make_directory(world);
    look_at(backups, &lost);
    look_at(world->processes[0].data.disk, &file);
    /* An old backup has no trace of the later ceilings. */
    bool is_old = tn__random_next(&world->random) % 2 == 0;
    const struct tn__restored from = {.ceiling = is_old ? 0 : tn__stored_ceiling(&lost.record),
                                      .revision = 1};
    tn_assert(go_alone(world, &file, from) == TN_OK);
    for (uint32_t g = 0; g < world->options.groups_count; g++) {
        /* The checkpoint of a machine with files lacks its state, so it is no backup. */
        bool may_have_backup = world->options.has_files == 0 && world->keys[g] == g;
        uint64_t slot = may_have_backup ? restore_group(world, &lost, &file, g) : 0;
        origins[g] = (struct tn__world_origin){.key = g, .checkpoint = slot, .committed = slot};
        world->counts.changes[TN_CHANGE_RESTORED] += slot != 0;
    }
    begin_cluster(&world->processes[0], &file.record, origins);
    tn__node_file_close(&file);
    tn__node_file_close(&lost);
    tn__sim_disk_free(backups);
}
