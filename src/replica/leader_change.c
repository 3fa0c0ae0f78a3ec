/* See leader_change.h. The releases are those of replica_leaders.c. */
#include "replica/leader_change.h"

const char *tn__replica_release_reason(const struct tn__replica *replica, uint32_t key,
                                       tn_node_id successor)
{
    const struct tn__replica_group *group = tn__replica_here(replica, key);
    if (group == NULL) {
        return "has closed the group";
    }
    if (successor == 0) {
        return "cannot lead at present";
    }
    if (successor != group->releasing.successor) { /* no request names it, so this is H3 */
        return "has yielded to a member with a better priority";
    }
    return group->way.cause != 0 ? "has given way because of its disk or links"
                                 : "has handed over to a member that has more of the log";
}
