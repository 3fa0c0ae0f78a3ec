/* Recovery: what a start finds in the write-ahead log, and the machine of each group made of it.
 * The runtime and the simulator do the same with the same calls.
 *
 *   tn__recovery_init()
 *   tn__wal_open() with tn__recovery_visitor()   notes keys, the highest slots and configurations
 *   tn__recovery_finish()                        takes what was found of each group
 *   tn__prefix_cut()                             only acts after `tenure recover` (prefix_cut.h)
 *   for each group, when it is opened:
 *     tn__recovery_begin()   decides what counts: tn_log_init() gets it
 *     tn__recovery_fill()    gives the machine the accepted entries
 *
 * What counts:
 *   promise          the highest in any record; damage after which no record repeats it means that
 *                    a higher one may be lost (V4)
 *   committed        what the checkpoint has, and what the log has after it. A sound log is
 *                    believed. If some of it is lost, now or before a healing (W3), the chain of
 *                    checksums decides, which begins with that of the checkpoint
 *                    (docs/internals/decisions.md, decision 7). If the part after
 *                    the checkpoint fails, or a part is missing, only the checkpoint counts: the
 *                    group is damaged, and fetches the rest again
 *   accepted         all that is above the committed prefix, in any case
 *   configurations   those of the checkpoint, and those of committed slots after it, learned in
 *                    slot order, as the machine did (G2): so a change that was refused then is
 *                    refused again
 *   deleted groups   of each id the highest key counts; the log drops the others
 *
 * The name of a checkpoint that a start finds may never be durable (checkpoints.h). So before the
 * checkpoint takes the place of slots that the log has, its file is written anew.
 *
 * A node without other members has nowhere to fetch from. Its program may accept the loss: then
 * what can be read counts, if the machines' own durable state covers what is missing. Above the
 * committed slots, only a prefix counts (prefix.h).
 *
 * Invariants (tn__recovery_check): R1 each group stands under the id of its key. R2 its
 * changes are in slot order. */
#ifndef TN_REPLICA_RECOVERY_H
#define TN_REPLICA_RECOVERY_H

#include <tenure/log.h>

#include "common/node_base/group_keys.h"
#include "common/base/buffer.h"
#include "node/replica/durable/log_writer.h"
#include "node/replica/durable/prefix.h"
#include "node/replica/members/membership.h"
#include "node/replica/apply/system_state.h"
#include "paxos/disk/checkpoint.h"
#include "paxos/disk/wal.h"

/* What is known of one group while it is closed. */
struct tn__recovery_group {
    struct tn__recovery_group *next; /* with the next higher id */
    uint32_t key;
    uint32_t next_key; /* it is being deleted; 0: no */
    struct tn_log_recovered recovered;
    uint64_t highest;   /* the highest slot accepted */
    uint64_t unwritten; /* its last write, until that is durable and in the log's index */
    bool is_proven;     /* `recovered` was taken from the machine when the group was closed */
    bool is_restored;   /* it has begun with a checkpoint here, so its log may be empty */
    enum tn__first_members first; /* of tn__recovery_first(); 0: not asked for yet */
    /* The log's values of kind CONFIGURATION in slot order, committed or not. */
    struct tn_log_entry *changes;
    uint32_t changes_count;
};

struct tn__recovery {
    const struct tn__memory *memory;
    struct tn__recovery_group **groups; /* by id; NULL: nothing is known */
    struct tn__recovery_group *first;   /* the same groups as a list */
    uint32_t groups_count;
    const struct tn__wal_report *report;
    /* G12, by id: all lower keys were ended before this start (retirement.h). NULL: none was. */
    uint32_t *first_keys;
    /* W3: in some group, in this run or an earlier one. An opening sets it, on any thread. */
    _Atomic bool has_accepted_loss;
};

/* What recovery needs of its world to open a group. */
struct tn__recovery_source {
    void *context;
    /* The newest entry of a slot; `bytes` are borrowed until the next call. Errors: as
     * tn__wal_locate() and tn__wal_read(). */
    int (*read)(void *context, uint32_t key, uint64_t slot, const struct tn_log_entry **entry,
                const void **bytes);
    /* Make a payload of which the machine has the one reference. 0: no memory. */
    uint64_t (*give)(void *context, const void *bytes, uint32_t count);
    void (*take_back)(void *context, uint64_t handle); /* the machine does not keep it */
    uint64_t serve_from; /* committed slots from here on go into memory, for peers; 0: none */
    /* Of the checkpoint that the machines are loaded from; that of slot 0: there is none. */
    const struct tn__system_state *state;
    const struct tn__checkpoint_place *place; /* of that checkpoint; NULL: nothing is written */
    bool accepts_loss;
    uint64_t covered; /* with that: slots up to here are in every machine's own durable state */
    uint32_t self;    /* with that: the place of this node, the only member */
};

/* Ids are below `groups_count`. `report` is the one that tn__wal_open() fills; the world clears
 * `damaged` and `lost` there once no group lacks anything. Errors: TN_ERROR_NO_MEMORY. */
int tn__recovery_init(struct tn__recovery *recovery, const struct tn__memory *memory,
                      uint32_t groups_count, const struct tn__wal_report *report);
void tn__recovery_free(struct tn__recovery *recovery);
void tn__recovery_check(const struct tn__recovery *recovery);

struct tn__wal_visitor tn__recovery_visitor(struct tn__recovery *recovery);
/* After tn__wal_open(), before the first write. */
void tn__recovery_finish(struct tn__recovery *recovery, struct tn__wal *wal);

/* Then, at the founder of a restored cluster: find the program's groups by their checkpoints.
 * Errors: TN_ERROR_NO_MEMORY, those of the files. */
int tn__recovery_find_restored(struct tn__recovery *recovery, const struct tn__files *files,
                               tn__file directory);

/* Of an id; made if there is none. NULL: no memory. */
struct tn__recovery_group *tn__recovery_group(struct tn__recovery *recovery, uint32_t id);
/* Nothing of the group is known, but that it was deleted. False as well if it was open since the
 * start, and what it had is lost. */
bool tn__recovery_is_empty(const struct tn__recovery_group *group);

/* Has the log had slot 1 of the group? */
bool tn__recovery_has_begun(const struct tn__recovery_group *group);
/* Who votes on the first slots, in a cluster that began with this version of its members? A group
 * with data of before that goes on with the founders. */
enum tn__first_members tn__recovery_first(struct tn__recovery_group *group, uint32_t founded);

/* Where the group begins. Its executor begins behind recovered->applied, which is the slot of the
 * checkpoint, or later after a loss that was accepted. Errors: TN_ERROR_DAMAGED: it accepts a loss,
 * but lacks what its machines need; those of source->read, but for damage; those of the
 * checkpoint's files. */
int tn__recovery_begin(const struct tn__recovery *recovery, const struct tn__recovery_group *group,
                       const struct tn__recovery_source *source,
                       struct tn_log_recovered *recovered);
/* G4: apply the rule of prefix.h to the entries above `committed`. Errors: those of source->read,
 * which is all that it needs of the source. */
int tn__recovery_prefix(const struct tn__recovery_group *group,
                        const struct tn__recovery_source *source, uint64_t committed,
                        struct tn__prefix *prefix);
/* Fill the machine that was made of `recovered`. Errors: those of source->read,
 * TN_ERROR_NO_MEMORY. */
int tn__recovery_fill(const struct tn__recovery_group *group,
                      const struct tn__recovery_source *source,
                      const struct tn_log_recovered *recovered, struct tn_log *log);

/* One step of that. Errors: TN_ERROR_NO_MEMORY. */
int tn__recovery_restore_entry(const struct tn__recovery_source *source, struct tn_log *log,
                               const struct tn_log_entry *entry, const void *bytes);

/* ---- Closed groups --------------------------------------------------------------------------- */

/* A member that has deleted a group has forgotten what it promised and accepted there. If it voted
 * again while others still have the group, it could help to choose a second value for a slot (V4).
 * So a group that is opened again after it was deleted is another group, with the next key. Members
 * whose keys differ do not hear each other.
 *
 *     closed --> settled --> delete: a promise of nothing is written under the next key
 *                   ^                                 |
 *                   '-- the log drops the old key <-- durable
 *
 * A crash before that write is durable leaves the group as it was. After it, the next start drops
 * the old key.
 *
 * If a promise under a key may be lost, the group may have been deleted in the lost part, too. Then
 * this member may have voted under the next key already. So it gets no vote there, either. The
 * states of the log (paxos/disk/wal_states.h) do the same, for the next start. */

/* The program has closed the group: note what a later opening must know. `unwritten` is what
 * tn__replica_remove() has returned. */
void tn__recovery_close(struct tn__recovery *recovery, uint32_t id, const struct tn_log *log,
                        uint64_t unwritten, tn_time now);
/* All records of the group up to number `write` are durable and in the log's index. */
void tn__recovery_written(struct tn__recovery *recovery, uint32_t key, uint64_t write);

/* A closed group may be opened or deleted if this returns 0. If a deletion has ended with this
 * call, the log is to drop the key *deleted, else that is TN_NO_GROUP. Errors: TN_ERROR_BUSY (the
 * last records are being written: ask again), TN_ERROR_DISK_FULL, TN_ERROR_IO,
 * TN_ERROR_NO_MEMORY. */
int tn__recovery_settle(struct tn__recovery *recovery, uint32_t id, enum tn__log_disk disk,
                        uint32_t *deleted);
/* Delete a group that is settled: write *record, then settle it again. Errors: TN_ERROR_NOT_FOUND
 * (nothing is known of the group), TN_ERROR_FULL (no key is left). */
int tn__recovery_delete(struct tn__recovery *recovery, uint32_t id, struct tn_log_record *record);
/* The same for any later key, also if nothing is known of the group. */
void tn__recovery_leave_key(struct tn__recovery_group *group, uint32_t next_key,
                            struct tn_log_record *record);

#endif
