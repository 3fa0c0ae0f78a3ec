/* G4: how much of its log a member keeps if it must continue without the other members.
 *
 * A member accepts slots in any order, and notes a commit only with a later write. So the entries
 * above its committed index may be acknowledged writes, or values that were never chosen. They are
 * kept in slot order, until one of these ends the prefix:
 *
 *   a gap             The missing slot may have a write that the later entries depend on.
 *   a higher ballot   than that of the unconfirmed entry before it. The newer leader may have
 *                     committed another value in that slot.
 *
 * A lower ballot does not end it. A new leader proposes old values again from the lowest slot on,
 * so a crash can leave acknowledged writes of an old ballot after entries of a new one.
 *
 * Invariant: if an entry is kept, each lower slot that was chosen under that entry's ballot, or
 * under a lower one, is kept with its chosen value. That includes all that its leader had
 * committed. tests/explore/prefix_search_test.c searches this.
 *
 * prefix_cut.h applies the rule at a start, and prefix_scan.h to a member that does not run. */
#ifndef TN_REPLICA_PREFIX_H
#define TN_REPLICA_PREFIX_H

#include <tenure/log.h>

struct tn__prefix {
    uint64_t committed;          /* the member has the chosen values of all slots up to here */
    uint64_t kept;               /* the last slot of the prefix */
    uint64_t dropped;            /* the number of entries after it */
    struct tn_log_ballot ballot; /* of slot `kept`, if that is above `committed` */
};

/* `committed` is the log's committed index, or the checkpoint's slot if that is higher. */
struct tn__prefix tn__prefix_begin(uint64_t committed);

/* Add the newest entry of a slot above `committed`. Slots must rise from call to call. Returns
 * whether the entry is kept. */
bool tn__prefix_add(struct tn__prefix *prefix, uint64_t slot, struct tn_log_ballot ballot);

#endif
