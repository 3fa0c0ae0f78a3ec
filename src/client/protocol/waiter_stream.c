/* See waiter_stream.h. */
#include "client/protocol/waiter_stream.h"

#include "common/base/assert.h"

struct tn__waiter_stream tn__waiter_stream_begin(uint32_t own_count, tn_time now)
{
    return (struct tn__waiter_stream){
        .state = own_count < TN_WAITER_OWN_STREAMS_MAX ? TN_WAITER_OWN : TN_WAITER_SHARED,
        .shares_at = now + TN_WAITER_MOMENT_NS};
}

bool tn__waiter_stream_shares(struct tn__waiter_stream *waiter, tn_time now)
{
    if (waiter->state == TN_WAITER_OWN && now >= waiter->shares_at) {
        waiter->state = TN_WAITER_BOTH;
    }
    return waiter->state == TN_WAITER_BOTH || waiter->state == TN_WAITER_SHARED;
}

enum tn__waiter_step tn__waiter_stream_report(struct tn__waiter_stream *waiter,
                                              enum tn__waiter_news news, tn_time now)
{
    bool has_own = waiter->state == TN_WAITER_BOTH;
    tn_assert(has_own || waiter->state == TN_WAITER_SHARED);
    if (news == TN_WAITER_GOT_CREATED && has_own) {
        waiter->state = TN_WAITER_SHARED;
        return TN_WAITER_DO_CLOSE_OWN;
    }
    if (news == TN_WAITER_GOT_NOTHING || news == TN_WAITER_GOT_CREATED) {
        return TN_WAITER_DO_LISTEN;
    }
    waiter->state = has_own && news == TN_WAITER_GOT_FAULT ? TN_WAITER_OWN : TN_WAITER_UNSHARED;
    waiter->shares_at = now + TN_WAITER_RETRY_NS;
    return has_own && news != TN_WAITER_GOT_DELETION ? TN_WAITER_DO_LEAVE_SHARED
           : news == TN_WAITER_GOT_FAULT             ? TN_WAITER_DO_REPORT_FAULT
                                                     : TN_WAITER_DO_READ_QUEUE;
}
