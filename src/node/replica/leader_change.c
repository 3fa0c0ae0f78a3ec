/* See leader_change.h. The releases are those of replica_leaders.c. */
#include "node/replica/leader_change.h"

#include "node/replica/candidacy.h"
#include "node/replica/replica_spread.h"

#define GIVEN_WAY_TEXT(name, reason, advice) "has given way because " reason,

const char *tn__replica_end_reason(const struct tn__replica *replica, uint32_t key,
                                   const struct tn_notice *notice, bool is_stopping,
                                   bool has_paused)
{
    static const char texts[][96] = {"has released its lease", TN_UNFIT_TABLE(GIVEN_WAY_TEXT)};
    const struct tn__replica_group *group = tn__replica_here(replica, key);
    if (notice->kind != TN_NOTICE_RELEASED) {
        return notice->reason != TN_REASON_EXPIRED ? "was suspended"
               : has_paused ? "has lost its lease in a pause"
                            : "has not got a majority to renew its lease in time";
    }
    if (is_stopping || group == NULL) {
        return is_stopping ? "is stopping" : "has closed the group";
    }
    enum tn__unfit reason = tn__replica_why_not_lead(group, true);
    if (reason != TN_UNFIT_NONE || notice->node == 0) {
        return texts[reason];
    }
    if (notice->node == group->releasing.successor) { /* no request names the successor of H3 */
        return "has handed over to a member that has more of the log";
    }
    return tn__replica_prefers(group, notice->node)
               ? "has yielded to the member that spread_leaders prefers"
               : "has yielded to a member with a better priority";
}
