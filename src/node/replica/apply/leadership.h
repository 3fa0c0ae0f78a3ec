/* Which call of on_leadership() a program gets next.
 *
 *   does not lead --gain of version v--> leads with v --loss of version v--> does not lead
 *
 * The input is the version that tn_group_is_leader() gives. A member that has lost the lead and won
 * it again since the last call gets the loss first. So the calls alternate. */
#ifndef TN_REPLICA_LEADERSHIP_H
#define TN_REPLICA_LEADERSHIP_H

#include <tenure/group.h>

/* `last`: the last call, or zeros before the first. `version`: with which this member leads now; 0:
 * it does not lead. True: a call is due, and `last` has become that call. */
static inline bool tn__leadership_next(struct tn_leadership *last, uint64_t version)
{
    if (version == (last->leads ? last->version : 0)) {
        return false;
    }
    last->leads = !last->leads;
    last->version = last->leads ? version : last->version;
    return true;
}

#endif
