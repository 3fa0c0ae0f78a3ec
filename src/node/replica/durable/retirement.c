/* See retirement.h. */
#include "node/replica/durable/retirement.h"

#include <stdio.h>
#include <string.h>

#include "common/base/numbers.h"
#include "common/node_base/crc32c.h"
#include "node/replica/durable/entry_file.h"
#include "node/replica/durable/first_state.h"
#include "node/replica/durable/group_marks.h"

/* ---- Marks ----------------------------------------------------------------------------------- */

/* Both marks have, from the highest bits down: the upper half of the key after the ended one 16,
 * the state's id 32, the source 4, a checksum 12. */
#define MARK_CHECKSUM_MASK 0xfffU

static uint64_t seal_refounded(uint64_t number)
{
    number &= ~(uint64_t)MARK_CHECKSUM_MASK;
    return number | (tn__crc32c(0, &number, sizeof(number)) & MARK_CHECKSUM_MASK);
}

/* A damaged mark counts as none. The next replay of the cluster log writes it. */
static int read_refounded(const struct tn__checkpoint_place *place, enum tn__group_mark mark,
                          uint32_t id, struct tn__refounded *refounded)
{
    uint64_t number = 0;
    int error = tn__group_mark_read(place, mark, id, &number);
    *refounded = (struct tn__refounded){0};
    if (number != 0 && number == seal_refounded(number)) {
        *refounded = (struct tn__refounded){.key = (uint32_t)(number >> 48) << 16 | id,
                                            .state_id = (uint32_t)(number >> 16),
                                            .source = (uint32_t)(number >> 12) & 15U};
    }
    return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
}

/* A mark that is there already is written again, because it may not be durable yet. */
static int raise_refounded(const struct tn__checkpoint_place *place, enum tn__group_mark mark,
                           struct tn__refounded refounded)
{
    static_assert(TN_MEMBERS_MAX <= 16 && TN_GROUP_KEY_STEP == 1U << 16, "the bits of a mark");
    struct tn__refounded found;
    uint64_t number = (uint64_t)(refounded.key >> 16) << 48 | (uint64_t)refounded.state_id << 16 |
                      (uint64_t)refounded.source << 12;
    int error = read_refounded(place, mark, refounded.key & TN_GROUP_ID_MAX, &found);
    if (error != TN_OK || found.key > refounded.key) {
        return error;
    }
    return tn__group_mark_write(place, mark, refounded.key, seal_refounded(number));
}

int tn__retirement_mark_end(const struct tn__checkpoint_place *place, uint32_t key)
{
    return raise_refounded(place, TN_GROUP_MARK_ENDED,
                           (struct tn__refounded){.key = key + TN_GROUP_KEY_STEP});
}

int tn__retirement_mark_refounding(const struct tn__checkpoint_place *place,
                                   struct tn__refounded refounded)
{
    return raise_refounded(place, TN_GROUP_MARK_REFOUNDED, refounded);
}

int tn__retirement_find_refounding(const struct tn__checkpoint_place *place, uint32_t id,
                                   struct tn__refounded *refounded)
{
    return read_refounded(place, TN_GROUP_MARK_REFOUNDED, id, refounded);
}

struct end_search {
    struct tn__recovery *recovery;
    const struct tn__checkpoint_place *place;
    int error;
};

static bool note_end_mark(void *context, const char *name)
{
    struct end_search *search = context;
    struct tn__recovery *recovery = search->recovery;
    size_t bytes = recovery->groups_count * sizeof(recovery->first_keys[0]);
    struct tn__refounded next;
    uint32_t id;
    if (!tn__group_mark_is_ended(name, &id) || id >= recovery->groups_count) {
        return true;
    }
    if (recovery->first_keys == NULL) {
        recovery->first_keys = recovery->memory->allocate(recovery->memory->context, NULL, bytes);
        if (recovery->first_keys == NULL) {
            search->error = TN_ERROR_NO_MEMORY;
            return false;
        }
        memset(recovery->first_keys, 0, bytes);
    }
    search->error = read_refounded(search->place, TN_GROUP_MARK_ENDED, id, &next);
    recovery->first_keys[id] = next.key;
    return search->error == TN_OK;
}

int tn__retirement_find_ends(struct tn__recovery *recovery,
                             const struct tn__checkpoint_place *place)
{
    struct end_search search = {.recovery = recovery, .place = place};
    int error = place->files.operations->list(place->files.context, place->directory, note_end_mark,
                                              &search);
    return error == TN_OK ? search.error : error;
}

/* ---- The former files ------------------------------------------------------------------------ */

void tn__former_name(char name[TN_CHECKPOINT_NAME_BYTES], uint32_t key, const char *kind)
{
    (void)snprintf(name, TN_CHECKPOINT_NAME_BYTES, "%08x.former.%s", (unsigned)key, kind);
}

static int probe_file(struct tn__files files, tn__file directory, const char *name)
{
    tn__file file;
    int error = files.operations->open(files.context, directory, name, TN_FILE_READ, &file);
    if (error == TN_OK) {
        files.operations->close(files.context, file);
    }
    return error;
}

int tn__retirement_keep_checkpoint(struct tn__files files, tn__file directory, uint32_t key)
{
    char name[TN_CHECKPOINT_NAME_BYTES];
    char former[TN_CHECKPOINT_NAME_BYTES];
    tn__former_name(former, key, TN_FORMER_LOG);
    int error = probe_file(files, directory, former);
    tn__checkpoint_name(name, key, "");
    tn__former_name(former, key, TN_FORMER_CHECKPOINT);
    return error == TN_OK ? files.operations->rename(files.context, directory, name, former)
                          : error;
}

/* The head of the file has the commit index. Slots that damage has taken are left out. */
static int copy_former_log(const struct tn__recovery_group *group,
                           const struct tn__recovery_source *source)
{
    const struct tn__checkpoint_place *place = source->place;
    uint64_t last = tn__larger(group->highest, group->recovered.committed);
    uint64_t epoch = last - last % TN_RESTORE_SKIPPED_SLOTS;
    uint64_t first = tn__larger(group->recovered.retained, epoch + 1);
    struct tn_checkpoint *to = NULL;
    char name[TN_CHECKPOINT_NAME_BYTES] = "";
    tn__checkpoint_name(name, group->key, "");
    if (first > last && probe_file(place->files, place->directory, name) == TN_ERROR_NOT_FOUND) {
        return TN_OK;
    }
    tn__former_name(name, group->key, TN_FORMER_LOG);
    int error = tn__entry_file_create(&to, place, name, group->key, group->recovered.committed);
    for (uint64_t slot = first; slot <= last && error == TN_OK; slot++) {
        const struct tn_log_entry *entry = NULL;
        const void *bytes = NULL;
        error = source->read(source->context, group->key, slot, &entry, &bytes);
        if (error == TN_OK) {
            error = tn__entry_file_add(to, entry, bytes);
        } else if (error == TN_ERROR_NOT_FOUND || error == TN_ERROR_DAMAGED) {
            error = TN_OK;
        }
    }
    error = error == TN_OK ? tn__entry_file_finish(to) : error;
    tn__checkpoint_close(to);
    return error;
}

/* ---- Leaving the key ------------------------------------------------------------------------- */

/* G12.left. A member with a checkpoint of the new key has emptied its machines before. It only
 * lacks the record, after a crash or a damage of its log, and their state is the new group's. */
static int check_former_state(const struct tn__checkpoint_place *place, uint32_t next_key,
                              const struct tn_state_machine *machines, uint32_t machines_count,
                              bool *has_state)
{
    char name[TN_CHECKPOINT_NAME_BYTES];
    tn__checkpoint_name(name, next_key, "");
    int error = probe_file(place->files, place->directory, name);
    *has_state = false;
    for (uint32_t i = 0; i < machines_count && error == TN_ERROR_NOT_FOUND; i++) {
        const struct tn_state_machine *machine = &machines[i];
        *has_state |= machine->covered != NULL &&
                      machine->covered(machine->data, next_key & TN_GROUP_ID_MAX) != 0;
    }
    return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
}

int tn__retirement_prepare(const struct tn__recovery_group *group,
                           const struct tn__recovery_source *source,
                           const struct tn_state_machine *machines, uint32_t machines_count,
                           uint32_t *next_key)
{
    const struct tn__checkpoint_place *place = source->place;
    struct tn__refounded next;
    bool has_state;
    *next_key = 0;
    int error = tn__retirement_find_refounding(place, group->key & TN_GROUP_ID_MAX, &next);
    if (error != TN_OK || next.key <= group->key) {
        return error;
    }
    error = check_former_state(place, next.key, machines, machines_count, &has_state);
    if (error != TN_OK || has_state) {
        return error;
    }
    error = copy_former_log(group, source); /* G12.kept. Both calls below sync its name */
    if (error == TN_OK) {
        error =
            next.source == source->self
                ? tn__first_state_adopt(place, next.key, next.state_id)
                : place->files.operations->sync_directory(place->files.context, place->directory);
    }
    *next_key = error == TN_OK ? next.key : 0;
    return error;
}
