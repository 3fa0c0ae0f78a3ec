/*
 * Answers the speed tests of release 0.5.0, whose leaders give way only to a member that passes.
 *
 * This member sends the requested number of bytes, as probes (links.h), to each target. It passes
 * for the targets that get them within half a lease time, beyond the distance. A test must not fill
 * a slow link. So a quarter goes first, and the rest follows only if that took half as long. Pure.
 */
#ifndef TN_REPLICA_SPEED_TESTS_H
#define TN_REPLICA_SPEED_TESTS_H

#include <tenure/limits.h>
#include <tenure/types.h>

/* A member sends at most so much for one speed test, to all targets together. */
#define TN_SPEED_TEST_BYTES_MAX (4U << 20)

struct tn__speed_request {
    uint64_t id; /* when it was made, by the clock of the member that makes it; 0: none */
    tn_time lease_ns;
    uint32_t bytes; /* for each target */
    tn_member_set targets;
};

/* A speed test that this member runs. */
struct tn__speed_test {
    uint64_t id; /* of the request; 0: none */
    tn_time began_at;
    tn_time lease_ns;
    uint32_t rest_bytes;   /* the second part, for each target; 0: there is only one part */
    tn_member_set awaited; /* the targets that have not confirmed the last part sent to them */
    tn_member_set halfway; /* those that have confirmed the first part in time */
    tn_member_set passed;
    uint64_t stamps[TN_MEMBERS_MAX]; /* by target: the lowest that confirms the last part */
};

struct tn__bulk_links;

/* Begin the speed test of `requester`. Returns the bytes that the caller must send to each target
 * next. */
uint32_t tn__bulk_links_begin_test(struct tn__bulk_links *links, uint32_t requester,
                                   const struct tn__speed_request *request, tn_time now);

/* Call this for each requester after a receipt of `member` was taken. It may add that member to the
 * test's `passed`. Returns the bytes that the caller must send to it next; 0: none. */
uint32_t tn__bulk_links_follow_test(struct tn__bulk_links *links, uint32_t requester,
                                    uint32_t member, tn_time distance_ns, tn_time now);

#endif
