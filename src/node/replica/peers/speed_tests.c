/* See speed_tests.h. */
#include "node/replica/peers/speed_tests.h"

#include "common/base/numbers.h"
#include "paxos/lease/quorum.h"
#include "node/replica/peers/links.h"

uint32_t tn__bulk_links_begin_test(struct tn__bulk_links *links, uint32_t requester,
                                   const struct tn__speed_request *request, tn_time now)
{
    struct tn__speed_test *test = &links->to[requester].test;
    uint32_t most =
        TN_SPEED_TEST_BYTES_MAX / (uint32_t)tn__larger(tn__members_in(request->targets), 1);
    uint32_t bytes = (uint32_t)tn__smaller(request->bytes, most);
    uint32_t first = bytes / 4 / TN_PROBE_BYTES * TN_PROBE_BYTES;
    *test = (struct tn__speed_test){.id = request->id,
                                    .began_at = now,
                                    .lease_ns = request->lease_ns,
                                    .rest_bytes = first != 0 ? bytes - first : 0,
                                    .awaited = request->targets};
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        test->stamps[i] = links->stamp + 1;
    }
    return bytes - test->rest_bytes;
}

uint32_t tn__bulk_links_follow_test(struct tn__bulk_links *links, uint32_t requester,
                                    uint32_t member, tn_time distance_ns, tn_time now)
{
    struct tn__speed_test *test = &links->to[requester].test;
    tn_member_set target = test->awaited & tn__member_bit(member);
    if (target == 0 || links->to[member].receipt.stamp < test->stamps[member]) {
        return 0;
    }
    test->awaited &= ~target;
    bool is_second = (test->halfway & target) != 0;
    bool is_last = is_second || test->rest_bytes == 0;
    tn_time allowed_ns = test->lease_ns / (is_last ? 2 : 4) + (is_second ? 2 : 1) * distance_ns;
    if (now - test->began_at >= allowed_ns) {
        return 0;
    }
    if (is_last) {
        test->passed |= target;
        return 0;
    }
    test->awaited |= target;
    test->halfway |= target;
    test->stamps[member] = links->stamp + 1;
    return test->rest_bytes;
}
