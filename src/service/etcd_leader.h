/* What bids (etcd_election.c) share with the calls that ask for the leader of a name. */
#ifndef TN_SERVICE_ETCD_LEADER_H
#define TN_SERVICE_ETCD_LEADER_H

#include "service/etcd_feed.h"

/* The status code of errors of elections, which are not in the table of errors.h. */
#define TN_ETCD_ELECTION_CODE 2U

/* All keys below NAME/, and the *search* for one of them by its age. A search looks at each key, so
 * it goes in steps at one revision. */
struct tn__etcd_place {
    struct tn__span from;
    struct tn__span end;
    struct tn__etcd_range_request wanted;
    struct tn__kv_scan *search; /* NULL: none is under way */
};

/* False: there is no memory, which is answered. */
bool tn__etcd_make_place(struct tn__etcd_call *call, struct tn__span name,
                         struct tn__etcd_place *place);

/* With the lock. False: the client may not, which is answered. */
bool tn__etcd_may_read_place(struct tn__etcd_call *call, const struct tn__etcd_place *place);

/* Begin a search or go on with it [with the lock]. Returns true if it is over: then `found` has
 * the key or none, and the revision. Else the call is queued, or has failed. */
bool tn__etcd_search_place(struct tn__etcd_call *call, struct tn__etcd_place *place,
                           struct tn__arena *arena, struct tn__etcd_range_response *found);

void tn__etcd_end_search(struct tn__service *service, const struct tn__etcd_place *place);

/* With the lock. `first`: the revision to begin with; 0: the next one. */
void tn__etcd_follow_key(struct tn__etcd_call *call, struct tn__etcd_follower *follower,
                         struct tn__span key, struct tn__span range_end, int64_t first,
                         bool only_deletions);

#endif
