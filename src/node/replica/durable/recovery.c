/* See recovery.h. */
#include "node/replica/durable/recovery.h"

#include <string.h>

#include <tenure/error.h>
#include <tenure/limits.h>

#include "common/base/assert.h"
#include "common/node_base/group_keys.h"
#include "common/node_base/mark.h"
#include "common/base/numbers.h"
#include "paxos/log/log_configuration.h"
#include "paxos/log/log_stored.h"

/* ---- Memory ---------------------------------------------------------------------------------- */

int tn__recovery_init(struct tn__recovery *recovery, const struct tn__memory *memory,
                      uint32_t groups_count, const struct tn__wal_report *report)
{
    tn_assert(groups_count >= 1 && groups_count <= TN_GROUP_ID_MAX + 1);
    size_t bytes = groups_count * sizeof(recovery->groups[0]);
    *recovery =
        (struct tn__recovery){.memory = memory, .groups_count = groups_count, .report = report};
    recovery->groups = (struct tn__recovery_group **)memory->allocate(memory->context, NULL, bytes);
    if (recovery->groups == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    memset((void *)recovery->groups, 0, bytes);
    return 0;
}

void tn__recovery_free(struct tn__recovery *recovery)
{
    for (uint32_t id = 0; recovery->groups != NULL && id < recovery->groups_count; id++) {
        struct tn__recovery_group *group = recovery->groups[id];
        if (group != NULL) {
            tn__memory_free(recovery->memory, group->changes);
            tn__memory_free(recovery->memory, group);
        }
    }
    tn__memory_free(recovery->memory, (void *)recovery->groups);
    tn__memory_free(recovery->memory, recovery->first_keys);
    recovery->first_keys = NULL;
    recovery->groups = NULL;
    recovery->first = NULL;
    recovery->groups_count = 0;
}

void tn__recovery_check(const struct tn__recovery *recovery)
{
    for (uint32_t id = 0; id < recovery->groups_count; id++) {
        const struct tn__recovery_group *group = recovery->groups[id];
        if (group == NULL) {
            continue;
        }
        tn_assert((group->key & TN_GROUP_ID_MAX) == id); /* R1 */
        for (uint32_t i = 1; i < group->changes_count; i++) {
            tn_assert(group->changes[i - 1].slot < group->changes[i].slot); /* R2 */
        }
    }
}

/* Where a new group of this id belongs in the list. */
static struct tn__recovery_group **find_link(struct tn__recovery *recovery, uint32_t id)
{
    while (id > 0 && recovery->groups[id - 1] == NULL) {
        id--;
    }
    return id > 0 ? &recovery->groups[id - 1]->next : &recovery->first;
}

struct tn__recovery_group *tn__recovery_group(struct tn__recovery *recovery, uint32_t id)
{
    tn_assert(id < recovery->groups_count);
    const struct tn__memory *memory = recovery->memory;
    if (recovery->groups[id] == NULL) {
        struct tn__recovery_group *made = memory->allocate(memory->context, NULL, sizeof(*made));
        if (made != NULL) {
            struct tn__recovery_group **link = find_link(recovery, id);
            /* W3, V4: what it had may be gone, and what it promised too. */
            *made = (struct tn__recovery_group){
                .next = *link, .key = id, .recovered.damaged = recovery->report->damaged ? 2 : 0};
            *link = made;
        }
        recovery->groups[id] = made;
    }
    return recovery->groups[id];
}

bool tn__recovery_is_empty(const struct tn__recovery_group *group)
{
    bool has_lost = group->is_proven && group->recovered.damaged != 0; /* V4: a promise, too */
    return group->highest == 0 && group->recovered.committed == 0 && !has_lost &&
           !group->is_restored && tn_log_ballot_is_none(group->recovered.promise);
}

static bool has_first_slot(const struct tn__recovery_group *group)
{
    return group->changes_count > 0 && group->changes[0].slot == 1;
}

bool tn__recovery_has_begun(const struct tn__recovery_group *group)
{
    return has_first_slot(group) || group->recovered.committed > 0;
}

enum tn__first_members tn__recovery_first(struct tn__recovery_group *group, uint32_t founded)
{
    bool is_named = has_first_slot(group) && group->changes[0].value.version >= founded;
    bool has_begun = tn__recovery_has_begun(group);
    if (group->first == 0) {
        group->first = founded == 1 || is_named || !has_begun ? TN_FIRST_NAMED : TN_FIRST_FOUNDERS;
    }
    return group->first;
}

/* ---- What the log shows ---------------------------------------------------------------------- */

/* The log has something of the group under this key: the highest key counts. NULL: an older one;
 * *error: no memory, or no group of this world. */
static struct tn__recovery_group *find_group_of_key(struct tn__recovery *recovery, uint32_t key,
                                                    int *error)
{
    uint32_t id = key & TN_GROUP_ID_MAX;
    *error = id < recovery->groups_count ? TN_ERROR_NO_MEMORY : TN_ERROR_DAMAGED;
    struct tn__recovery_group *group =
        id < recovery->groups_count ? tn__recovery_group(recovery, id) : NULL;
    if (group == NULL) {
        return NULL;
    }
    *error = 0;
    if (key > group->key) {
        group->key = key;
        group->highest = 0;
        group->changes_count = 0;
        bool is_doubtful = group->recovered.damaged != 0; /* V4 */
        group->recovered = (struct tn_log_recovered){.damaged = is_doubtful ? 2 : 0};
    }
    return key == group->key ? group : NULL;
}

static int visit_state(void *context, const struct tn_log_record *record,
                       const struct tn_log_recovered *state)
{
    (void)state; /* tn__wal_found() has it */
    int error;
    (void)find_group_of_key(context, record->group, &error);
    return error;
}

/* The slot holds this entry now, in place of what it held. Errors: TN_ERROR_NO_MEMORY. */
static int note_change(const struct tn__recovery *recovery, struct tn__recovery_group *group,
                       const struct tn_log_entry *entry)
{
    const struct tn__memory *memory = recovery->memory;
    bool changes = entry->value.kind == TN_LOG_VALUE_CONFIGURATION;
    uint32_t count = group->changes_count;
    uint32_t at = count;
    while (at > 0 && group->changes[at - 1].slot >= entry->slot) {
        at--;
    }
    bool known = at < count && group->changes[at].slot == entry->slot;
    if (!known && !changes) {
        return 0;
    }
    if (!known) {
        struct tn_log_entry *grown =
            memory->allocate(memory->context, group->changes, (count + 1) * sizeof(*grown));
        if (grown == NULL) {
            return TN_ERROR_NO_MEMORY;
        }
        group->changes = grown;
    }
    if (known != changes) { /* one more, or one less */
        uint32_t from = at + (known ? 1 : 0);
        uint32_t to = at + (known ? 0 : 1);
        memmove(&group->changes[to], &group->changes[from], (count - from) * sizeof(*entry));
        group->changes_count = known ? count - 1 : count + 1;
    }
    if (changes) {
        group->changes[at] = *entry;
    }
    return 0;
}

static int visit_record(void *context, const struct tn_log_record *record,
                        const struct tn_log_entry *entries, const void *const *bytes)
{
    (void)bytes;
    int error;
    struct tn__recovery_group *group = find_group_of_key(context, record->group, &error);
    for (uint32_t i = 0; group != NULL && i < record->entries_count && error == 0; i++) {
        group->highest = entries[i].slot > group->highest ? entries[i].slot : group->highest;
        error = note_change(context, group, &entries[i]);
    }
    return error;
}

struct tn__wal_visitor tn__recovery_visitor(struct tn__recovery *recovery)
{
    return (struct tn__wal_visitor){
        .context = recovery, .state = visit_state, .record = visit_record};
}

static void take_group(struct tn__recovery_group *group, struct tn__wal *wal)
{
    struct tn_log_recovered *recovered = &group->recovered;
    (void)tn__wal_found(wal, group->key, recovered); /* false: all zero but `damaged` */
    tn_assert(recovered->damaged <= 2);
    recovered->damaged_upto = recovered->damaged ? group->highest : recovered->damaged_upto;
}

void tn__recovery_finish(struct tn__recovery *recovery, struct tn__wal *wal)
{
    tn_assert(recovery->report->segment > 0); /* the log is open */
    for (uint32_t id = 0; id < recovery->groups_count; id++) {
        struct tn__recovery_group *group = recovery->groups[id];
        if (group == NULL) {
            continue;
        }
        take_group(group, wal);
        for (uint32_t key = id; key < group->key; key += TN_GROUP_KEY_STEP) {
            tn__wal_drop(wal, key); /* it was deleted */
        }
    }
    tn__recovery_check(recovery);
}

struct restored_search {
    struct tn__recovery *recovery;
    int error;
};

/* A survivor may have copied a checkpoint under a key that its log does not have yet. If that key
 * were founded again, the next start would load the state of the lost cluster. */
static bool note_restored(void *visitor, const char *name)
{
    struct restored_search *search = visitor;
    uint32_t key;
    const char *suffix;
    if (tn__checkpoint_is_name(name, &key, &suffix) && suffix[0] == '\0' &&
        (key & TN_GROUP_ID_MAX) < TN_STORE_GROUP) {
        struct tn__recovery_group *group = find_group_of_key(search->recovery, key, &search->error);
        if (group != NULL) {
            group->is_restored = true;
        }
    }
    return search->error == TN_OK;
}

int tn__recovery_find_restored(struct tn__recovery *recovery, const struct tn__files *files,
                               tn__file directory)
{
    struct restored_search search = {.recovery = recovery};
    int error = files->operations->list(files->context, directory, note_restored, &search);
    return error == TN_OK ? search.error : error;
}

/* ---- Where a group begins -------------------------------------------------------------------- */

/* What has changed the members from slot `first` to `last`, as the start has found it (G2). */
static void learn_changes(const struct tn__recovery_group *group, uint64_t first, uint64_t last,
                          struct tn_log_configurations *configurations)
{
    for (uint32_t i = 0; i < group->changes_count && group->changes[i].slot <= last; i++) {
        const struct tn_log_entry *change = &group->changes[i];
        if (change->slot >= first) {
            tn_maybe(tn__log_configuration_learn(configurations, change->slot, &change->value));
        }
    }
}

/* The checksum over all slots up to one. */
struct point {
    uint64_t slot;
    uint64_t checksum;
};

/* Continue the chain from `point` to slot `last` with the values of the log. False: one is missing.
 * */
static int follow_chain(const struct tn__recovery_group *group,
                        const struct tn__recovery_source *source, struct point *point,
                        uint64_t last, bool *is_there)
{
    int error = 0;
    tn_assert(point->slot <= last);
    while (point->slot < last && error == 0) {
        const struct tn_log_entry *entry = NULL;
        const void *bytes = NULL;
        error = source->read(source->context, group->key, point->slot + 1, &entry, &bytes);
        if (error == 0) {
            point->slot += 1;
            point->checksum = tn_log_checksum(point->checksum, point->slot, &entry->value);
        }
    }
    *is_there = error == 0;
    return error == TN_ERROR_NOT_FOUND || error == TN_ERROR_DAMAGED ? 0 : error;
}

/* The group begins with nothing but its checkpoint. */
static void begin_at(const struct tn__system_state *state, struct tn_log_recovered *recovered)
{
    recovered->committed = state->slot;
    recovered->checksum = state->checksum;
    recovered->retained = state->slot + 1;
    recovered->passed = state->slot;
}

/* Put the checkpoint and the committed prefix of the log together. *is_there is false if the log
 * lacks a part of what it has committed behind the checkpoint. An older value of a slot comes up
 * again where a newer one was lost, so the checksums decide. */
static int join_log_to_checkpoint(const struct tn__recovery *recovery,
                                  const struct tn__recovery_group *group,
                                  const struct tn__recovery_source *source,
                                  struct tn_log_recovered *recovered, bool *is_there)
{
    const struct tn__system_state *state = source->state;
    bool doubts = !group->is_proven && (recovered->damaged != 0 || recovery->report->lost != 0);
    *is_there = true;
    if (recovered->committed < state->slot) {
        /* What a checkpoint holds is committed, though the log may not say so yet. Members that lag
         * can get the log below only if it has these very values. */
        struct point point = {.slot = recovered->committed, .checksum = recovered->checksum};
        bool leads = false;
        int error = follow_chain(group, source, &point, state->slot, &leads);
        if (leads && point.checksum == state->checksum) {
            tn_mark("recovery: the log leads to a later checkpoint");
            if (doubts) { /* nothing proves what is older */
                recovered->retained = recovered->committed + 1;
                recovered->passed = recovered->committed;
            }
            recovered->committed = point.slot;
            recovered->checksum = point.checksum;
        } else {
            tn_mark("recovery: a later checkpoint replaces the log");
            begin_at(state, recovered);
        }
        return error;
    }
    *is_there = recovered->committed == 0 || recovered->retained <= state->slot + 1;
    if (*is_there && doubts) {
        struct point point = {.slot = state->slot, .checksum = state->checksum};
        int error = follow_chain(group, source, &point, recovered->committed, is_there);
        *is_there = *is_there && point.checksum == recovered->checksum;
        if (*is_there) { /* nothing proves what is older */
            tn_mark("recovery: checksums confirm a damaged log");
            recovered->retained = state->slot + 1;
            recovered->passed = state->slot;
        }
        return error;
    }
    return 0;
}

/* No checksum confirms the committed slots that the machines have yet to execute. Where a record is
 * lost, an older value of its slot shows again. A log without a gap can fail its checksum only for
 * that reason. After a gap, a survivor's entries must at least be a prefix (prefix.h). */
static int check_unconfirmed_slots(const struct tn__recovery_group *group,
                                   const struct tn__recovery_source *source,
                                   const struct tn_log_recovered *recovered)
{
    if (source->covered >= recovered->committed) {
        return 0;
    }
    if (source->covered < recovered->retained - 1 ||
        recovered->retained <= source->state->slot + 1) {
        return TN_ERROR_DAMAGED;
    }
    if (group->first != TN_FIRST_FOUNDERS) {
        return 0;
    }
    struct tn__prefix prefix;
    int error = tn__recovery_prefix(group, source, source->covered, &prefix);
    return error == 0 && prefix.kept < recovered->committed ? TN_ERROR_DAMAGED : error;
}

/* A node without other members goes on with what it has. If its machines cover the gap, a new chain
 * of checksums begins behind it: no other member has the old one. */
static int accept_loss(const struct tn__recovery_group *group,
                       const struct tn__recovery_source *source, bool is_there,
                       struct tn_log_recovered *recovered)
{
    recovered->damaged = 0;
    recovered->damaged_upto = 0;
    if (is_there) {
        return 0;
    }
    int error = check_unconfirmed_slots(group, source, recovered);
    if (error != 0) {
        return error;
    }
    struct point point = {.slot = recovered->retained - 1};
    recovered->applied = point.slot;
    error = follow_chain(group, source, &point, recovered->committed, &is_there);
    recovered->checksum = point.checksum;
    return error == 0 && !is_there ? TN_ERROR_DAMAGED : error;
}

/* K1: the group's next record will give up the slots that `recovered` has passed. Then only the
 * checkpoint has them. That holds for a log without entries, too, such as that of a new witness.
 * Without space for a copy the found file has to do, as a member that can't start frees no space
 * either (W4). */
static int secure_checkpoint(const struct tn__recovery_group *group,
                             const struct tn__recovery_source *source,
                             const struct tn_log_recovered *recovered)
{
    bool replaces_log = recovered->passed > group->recovered.passed &&
                        recovered->retained > group->recovered.retained;
    if (!replaces_log || source->place == NULL) {
        return 0;
    }
    tn_assert(recovered->passed <= source->state->slot);
    tn_mark("recovery: the checkpoint is written anew");
    int error = tn__checkpoint_renew(source->place, group->key);
    return error == TN_ERROR_DISK_FULL ? 0 : error;
}

int tn__recovery_begin(const struct tn__recovery *recovery, const struct tn__recovery_group *group,
                       const struct tn__recovery_source *source, struct tn_log_recovered *recovered)
{
    const struct tn__system_state *state = source->state;
    *recovered = group->recovered;
    recovered->applied = state->slot;
    uint64_t highest =
        group->highest > recovered->committed ? group->highest : recovered->committed;
    bool is_there = true;
    int error = join_log_to_checkpoint(recovery, group, source, recovered, &is_there);
    if (error == 0 && source->accepts_loss) {
        error = accept_loss(group, source, is_there, recovered);
    } else if (!is_there) {
        tn_mark("recovery: committed slots are missing");
        recovered->damaged = recovered->damaged == 0 ? 1 : recovered->damaged;
        begin_at(state, recovered);
    }
    if (!group->is_proven || !is_there || group->recovered.committed < state->slot) {
        recovered->configurations = state->configurations;
        learn_changes(group, state->slot + 1, recovered->committed, &recovered->configurations);
    }
    if (source->accepts_loss && recovered->committed > 0 &&
        recovered->configurations.list[0].voters == TN_LOG_UNFOUNDED) {
        recovered->configurations.list[0].voters = 1U << source->self; /* slot 1 is lost (G5) */
        recovered->configurations.list[0].learners = 0;
    }
    highest = highest > recovered->committed ? highest : recovered->committed;
    if (recovered->damaged != 0 && highest > recovered->damaged_upto) {
        recovered->damaged_upto = highest;
    }
    recovered->retained = recovered->retained == 0 ? 1 : recovered->retained;
    tn__log_configuration_trim(&recovered->configurations, recovered->committed + 1);
    tn_assert(recovered->damaged == 0 || recovered->damaged_upto >= recovered->committed);
    tn_assert(error != 0 || recovered->applied <= recovered->committed);
    return error == 0 ? secure_checkpoint(group, source, recovered) : error;
}

/* ---- The machine ----------------------------------------------------------------------------- */

/* No log machine has room for more slots than this above its committed index. */
#define ACCEPTED_SLOTS_MAX (1U << 20)

/* The last slot that is worth reading. Only a damaged group has later ones: without the checkpoint
 * of a restore, its log begins billions of slots after what it has committed. */
static uint64_t last_accepted_slot(const struct tn__recovery_group *group, uint64_t committed)
{
    return tn__smaller(group->highest, committed + ACCEPTED_SLOTS_MAX);
}

int tn__recovery_prefix(const struct tn__recovery_group *group,
                        const struct tn__recovery_source *source, uint64_t committed,
                        struct tn__prefix *prefix)
{
    *prefix = tn__prefix_begin(committed);
    for (uint64_t slot = committed + 1; slot <= last_accepted_slot(group, prefix->kept); slot++) {
        const struct tn_log_entry *entry = NULL;
        const void *bytes = NULL;
        int error = source->read(source->context, group->key, slot, &entry, &bytes);
        if (error == 0) {
            (void)tn__prefix_add(prefix, slot, entry->ballot);
        } else if (error != TN_ERROR_NOT_FOUND) {
            return error;
        }
    }
    return 0;
}

/* A crash can interrupt the no-ops of an accepted loss when they have already filled the gap. The
 * last of them is then followed by a dropped entry, which has a lower ballot. */
static int end_at_interrupted_no_ops(const struct tn__recovery_group *group,
                                     const struct tn__recovery_source *source,
                                     const struct tn_log *log, struct tn__prefix *prefix)
{
    struct tn_log_entry before = {0};
    for (uint64_t slot = tn__larger(prefix->committed, 1); slot <= prefix->kept; slot++) {
        const struct tn_log_entry *entry = NULL;
        const void *bytes = NULL;
        int error = source->read(source->context, group->key, slot, &entry, &bytes);
        if (slot == prefix->committed &&
            (error == TN_ERROR_NOT_FOUND || error == TN_ERROR_DAMAGED)) {
            continue; /* only a checkpoint or the machines have the committed slot */
        }
        if (error != 0) {
            return error;
        }
        if (before.value.kind == TN_LOG_VALUE_NOOP && tn__log_is_own_ballot(log, before.ballot) &&
            tn_log_ballot_compare(entry->ballot, before.ballot) < 0) {
            prefix->kept = before.slot;
        }
        before = *entry;
    }
    return 0;
}

/* After an accepted loss, no other member can fill a gap. So the entries after the prefix become
 * no-ops, unless the machines' own state has the slots of the gap. */
static int find_last_kept(const struct tn__recovery_group *group,
                          const struct tn__recovery_source *source, const struct tn_log *log,
                          uint64_t committed, uint64_t *kept)
{
    *kept = group->highest;
    if (!source->accepts_loss || group->recovered.damaged == 0 ||
        source->covered >= group->highest) {
        return 0;
    }
    struct tn__prefix prefix;
    int error = tn__recovery_prefix(group, source, tn__larger(committed, source->covered), &prefix);
    error = error == 0 ? end_at_interrupted_no_ops(group, source, log, &prefix) : error;
    *kept = prefix.kept;
    return error;
}

int tn__recovery_restore_entry(const struct tn__recovery_source *source, struct tn_log *log,
                               const struct tn_log_entry *entry, const void *bytes)
{
    struct tn_log_entry copy = *entry;
    copy.value.handle = 0;
    if (entry->value.kind == TN_LOG_VALUE_PAYLOAD) {
        copy.value.handle = source->give(source->context, bytes, entry->value.bytes);
        if (copy.value.handle == 0) {
            return TN_ERROR_NO_MEMORY;
        }
    }
    uint64_t forgotten = 0;
    bool taken = tn_log_restore(log, &copy, &forgotten);
    tn_assert(forgotten == 0); /* each slot is restored once */
    if (!taken && copy.value.handle != 0) {
        source->take_back(source->context, copy.value.handle);
    }
    return 0;
}

int tn__recovery_fill(const struct tn__recovery_group *group,
                      const struct tn__recovery_source *source,
                      const struct tn_log_recovered *recovered, struct tn_log *log)
{
    uint64_t kept;
    int error = find_last_kept(group, source, log, recovered->committed, &kept);
    uint64_t last = last_accepted_slot(group, recovered->committed);
    uint64_t first = source->serve_from != 0 ? source->serve_from : recovered->committed + 1;
    tn_assert(first <= recovered->committed + 1);
    if (source->accepts_loss && group->recovered.damaged != 0) {
        /* Slot 1 may found the group, which needs no promise (G5). */
        tn__log_accept_loss(log, tn__larger(tn__larger(last, recovered->committed), 1) + 1);
    }
    for (uint64_t slot = first; slot <= last && error == 0; slot++) {
        const struct tn_log_entry *entry = NULL;
        const void *bytes = NULL;
        error = source->read(source->context, group->key, slot, &entry, &bytes);
        if (error == 0) {
            tn_assert(entry->slot == slot);
            const struct tn_log_entry no_op = {
                .slot = slot, .ballot = entry->ballot, .value.kind = TN_LOG_VALUE_NOOP};
            error = tn__recovery_restore_entry(source, log, slot <= kept ? entry : &no_op, bytes);
        } else if (error == TN_ERROR_NOT_FOUND) {
            error = 0; /* a hole: nothing was accepted there, or it is lost (W3) */
        }
    }
    return error;
}

/* ---- Closed groups --------------------------------------------------------------------------- */

void tn__recovery_close(struct tn__recovery *recovery, uint32_t id, const struct tn_log *log,
                        uint64_t unwritten, tn_time now)
{
    struct tn__recovery_group *group = recovery->groups[id];
    struct tn_log_status status;
    tn_log_status(log, now, &status);
    tn_assert(group != NULL && group->next_key == 0); /* since it was opened */
    group->recovered.promise = status.promise;
    tn_log_forwarded(log, group->recovered.forwarded);
    group->recovered.passed = tn_log_passed(log);
    /* W3: a damaged group begins with nothing committed. What the log says of that stays true. */
    if (status.committed >= group->recovered.committed) {
        group->recovered.committed = status.committed;
        group->recovered.checksum = status.checksum;
        group->recovered.retained = status.retained;
        tn_log_configurations(log, &group->recovered.configurations);
        group->is_proven = true;
    }
    /* W3: a group that was stopped has healed nothing, and an accepted loss counts once it is
     * stored. V4: otherwise a promise that is lost stays lost. */
    if (status.state != TN_LOG_STATE_STOPPED && !tn__log_is_storing_loss(log)) {
        group->recovered.damaged =
            tn__log_has_lost_promise(log) ? 2 : status.state == TN_LOG_STATE_DAMAGED;
    }
    group->highest = status.proposed > group->highest ? status.proposed : group->highest;
    group->unwritten = unwritten;
}

void tn__recovery_written(struct tn__recovery *recovery, uint32_t key, uint64_t write)
{
    struct tn__recovery_group *group = recovery->groups[key & TN_GROUP_ID_MAX];
    tn_assert(write > 0);
    if (group != NULL && group->unwritten <= write) {
        group->unwritten = 0;
    }
}

int tn__recovery_settle(struct tn__recovery *recovery, uint32_t id, enum tn__log_disk disk,
                        uint32_t *deleted)
{
    struct tn__recovery_group *group = tn__recovery_group(recovery, id);
    *deleted = TN_NO_GROUP;
    if (group == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    if (group->unwritten != 0) {
        return disk == TN_LOG_DISK_FAILED ? TN_ERROR_IO
               : disk == TN_LOG_DISK_FULL ? TN_ERROR_DISK_FULL
                                          : TN_ERROR_BUSY;
    }
    if (group->next_key != 0) {
        tn_assert(group->next_key > group->key);
        tn_mark("recovery: a deletion is durable");
        *deleted = group->key;
        tn__memory_free(recovery->memory, group->changes);
        *group = (struct tn__recovery_group){
            .next = group->next,
            .key = group->next_key,
            .recovered.damaged = group->recovered.damaged == 2 ? 2 : 0, /* V4 */
        };
    }
    return 0;
}

void tn__recovery_leave_key(struct tn__recovery_group *group, uint32_t next_key,
                            struct tn_log_record *record)
{
    tn_assert(group->next_key == 0 && group->unwritten == 0 && next_key > group->key);
    group->next_key = next_key;
    group->unwritten = 1;
    *record = (struct tn_log_record){
        .group = group->next_key, .kind = TN_LOG_RECORD_PROMISE, .write = group->unwritten};
}

int tn__recovery_delete(struct tn__recovery *recovery, uint32_t id, struct tn_log_record *record)
{
    struct tn__recovery_group *group = recovery->groups[id];
    if (group == NULL || tn__recovery_is_empty(group)) {
        return TN_ERROR_NOT_FOUND;
    }
    if (group->key >= UINT32_MAX - 2 * TN_GROUP_KEY_STEP) {
        return TN_ERROR_FULL;
    }
    tn__recovery_leave_key(group, group->key + TN_GROUP_KEY_STEP, record);
    return 0;
}
