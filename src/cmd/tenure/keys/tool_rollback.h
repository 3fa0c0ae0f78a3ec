/* What `tenure rollback` does with one key. The decision is pure, so that a test can call it. */
#ifndef TN_CMD_TOOL_ROLLBACK_H
#define TN_CMD_TOOL_ROLLBACK_H

#include <stdint.h>
#include <string.h>

/* A key at one revision. All numbers are 0, and the value is "", if the key does not exist. */
struct tn__rollback_state {
    int64_t mod_revision;
    int64_t lease;
    const char *value; /* in base64 */
};

enum tn__rollback_action {
    TN_ROLLBACK_EQUAL,
    TN_ROLLBACK_RESTORE,
    TN_ROLLBACK_DELETE,
    TN_ROLLBACK_CHANGED, /* with this action and the following ones, the key is skipped */
    TN_ROLLBACK_LEASED,
    TN_ROLLBACK_LEASE_ENDED, /* this one and the next are refusals by the server */
    TN_ROLLBACK_TOO_LARGE,
    TN_ROLLBACK_ACTIONS,
};

/* `target` is the key at --rev, and `until` at the revision at which the rollback began. Equality
 * is tested first: a key that an interrupted run has restored has changed, but is no conflict. */
static inline enum tn__rollback_action tn__rollback_decide(struct tn__rollback_state target,
                                                           struct tn__rollback_state until,
                                                           struct tn__rollback_state now,
                                                           bool includes_leased)
{
    if ((target.mod_revision == 0) == (now.mod_revision == 0) && target.lease == now.lease &&
        strcmp(target.value, now.value) == 0) {
        return TN_ROLLBACK_EQUAL;
    }
    if (now.mod_revision != until.mod_revision) {
        return TN_ROLLBACK_CHANGED;
    }
    if (!includes_leased && (target.lease != 0 || now.lease != 0)) {
        return TN_ROLLBACK_LEASED;
    }
    return target.mod_revision == 0 ? TN_ROLLBACK_DELETE : TN_ROLLBACK_RESTORE;
}

#endif
