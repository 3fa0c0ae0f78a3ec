/* The simulator's state machine (a set of registers), in the variant that has commit() and files of
 * its own (K6, K7).
 *
 *   execute --> `staged` --commit--> `registers` --now and then--> the database, which is durable
 *
 * A commit may fail, or roll back. The database is one field of the simulated directory, so it
 * changes atomically. It is written to the simulated disk only when another member needs a copy. */
#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "sim/world/world_internal.h"

/* The file is padded with a varying number of zeros, so that it is sent in one piece or in
 * several. */
struct database_file {
    struct tn__world_database database;
    uint8_t zeros[1900];
};

static size_t length_of(const struct database_file *file)
{
    return sizeof(file->database) + file->database.slot * 97 % sizeof(file->zeros);
}

static bool happens(const struct tn__world_group *group, uint64_t one_in)
{
    return tn__random_below(&group->process->world->random, one_in) == 0;
}

static struct tn__world_database *database_of(const struct tn__world_group *group)
{
    return &group->process->data.databases[group->index];
}

static void make_durable(struct tn__world_group *group)
{
    *database_of(group) = (struct tn__world_database){group->registers, group->committed_slot};
    group->unsynced_slot = 0;
}

static int commit(void *data, uint32_t index, uint64_t slot)
{
    struct tn__world_group *group = data;
    tn_maybe(index == group->index);
    if (happens(group, 32)) {
        group->staged = group->registers;
        return TN_ROLLED_BACK;
    }
    if (happens(group, 32)) {
        return TN_ERROR_IO;
    }
    group->registers = group->staged;
    group->committed_slot = slot;
    group->unsynced_slot = group->unsynced_slot != 0 ? group->unsynced_slot : slot;
    if (happens(group, 4)) {
        make_durable(group);
    }
    return TN_OK;
}

static uint64_t covered(void *data, uint32_t index)
{
    struct tn__world_group *group = data;
    tn_maybe(index == group->index);
    if (happens(group, 4)) { /* simulates a background thread of the machine */
        make_durable(group);
    }
    return database_of(group)->slot;
}

static void expect_no_run(const struct tn__world_group *group)
{
    if (memcmp(&group->staged, &group->registers, sizeof(group->staged)) != 0) {
        tn__world_object(group->process->world, group->process->index, "K7",
                         "files are pinned or loaded while values are not committed");
    }
}

static int pin_files(void *data, uint32_t index, struct tn_files *files)
{
    struct tn__world_group *group = data;
    const struct database_file file = {.database = {group->registers, group->committed_slot}};
    char path[16];
    tn_assert(!group->is_pinned);
    expect_no_run(group);
    snprintf(path, sizeof(path), "database%u", index);
    tn__sim_disk_put(group->process->data.disk, path, &file, length_of(&file));
    tn__sim_disk_put(group->process->data.disk, "empty", "", 0);
    int error = tn_files_add(files, "empty", "empty");
    error = error == TN_OK ? tn_files_add(files, "first", path) : error;
    error = error == TN_OK ? tn_files_add(files, "second", path) : error;
    group->is_pinned = error == TN_OK;
    return error;
}

static void unpin_files(void *data, uint32_t index)
{
    struct tn__world_group *group = data;
    tn_maybe(index == group->index);
    tn_assert(group->is_pinned);
    group->is_pinned = false;
}

/* False: the file is missing, or has another length or content than any that was pinned. */
static bool read_database(const struct tn__world_group *group, const char *directory,
                          const char *name, struct database_file *file)
{
    char path[64];
    uint64_t length = 0;
    snprintf(path, sizeof(path), "%s/%s", strrchr(directory, '/') + 1, name);
    const uint8_t *bytes = tn__sim_disk_peek(group->process->data.disk, path, &length);
    *file = (struct database_file){0};
    if (bytes == NULL || length < sizeof(file->database)) {
        return false;
    }
    if (!tn__sim_disk_is_synced(group->process->data.disk, path)) { /* inv. files 1 */
        tn__world_object(group->process->world, group->process->index, "K6",
                         "a copied checkpoint is in use, and its files are not synced");
    }
    memcpy(&file->database, bytes, sizeof(file->database));
    return length == length_of(file) && memcmp(bytes, file, length) == 0;
}

/* The group repeats load_files() until covered() shows the new state, which it never does for a
 * state without a value. A crash may have interrupted the removal of the inbox. */
static bool repeats_empty_load(const struct tn__world_group *group, const char *directory)
{
    static const char *const names[] = {"first", "second"};
    uint32_t gone_count = 0;
    for (uint32_t i = 0; i < 2; i++) {
        char path[64];
        uint64_t length;
        struct database_file file;
        snprintf(path, sizeof(path), "%s/%s", strrchr(directory, '/') + 1, names[i]);
        if (tn__sim_disk_peek(group->process->data.disk, path, &length) == NULL) {
            gone_count++;
        } else if (!read_database(group, directory, names[i], &file) || file.database.slot != 0) {
            return false;
        }
    }
    return gone_count > 0 && group->committed_slot == 0 && !group->is_pinned;
}

static int load_files(void *data, uint32_t index, const char *directory)
{
    struct tn__world_group *group = data;
    struct database_file first;
    struct database_file second;
    tn_maybe(index == group->index);
    expect_no_run(group);
    if (repeats_empty_load(group, directory)) {
        return TN_OK;
    }
    if (group->is_pinned || !read_database(group, directory, "first", &first) ||
        !read_database(group, directory, "second", &second) ||
        memcmp(&first.database, &second.database, sizeof(first.database)) != 0) {
        tn__world_object(group->process->world, group->process->index, "K6",
                         "a machine gets files that are not whole, or while its own are pinned");
        return TN_ERROR_DAMAGED;
    }
    group->registers = group->staged = first.database.registers;
    group->covered = group->committed_slot = first.database.slot; /* it may be ahead of the log */
    make_durable(group);
    group->process->data.loaded_slots[group->index] = first.database.slot;
    group->process->world->counts.file_loads += 1;
    return TN_OK;
}

void tn__sim_give_files(struct tn__world_group *group)
{
    struct tn_state_machine *machine = &group->machine;
    group->staged = group->registers;
    group->committed_slot = group->covered;
    machine->save = NULL;
    machine->load = NULL;
    machine->pin = NULL;
    machine->unpin = NULL;
    machine->commit = commit;
    machine->covered = covered;
    machine->pin_files = pin_files;
    machine->unpin_files = unpin_files;
    machine->load_files = load_files;
}
