/* See etcd_timeouts.h. */
#include "server/service/etcd_timeouts.h"

#include "common/base/numbers.h"
#include "server/service/etcd_internal.h"

/* A call that ends while its proposal or read is in flight was given up. The time of a long command
 * does not count, since it moves `begun_at` (etcd_member.c). */
static bool has_timed_out(const struct tn__etcd_call *call)
{
    const struct tn__service *service = call->service;
    bool is_given_up = call->ask.state != TN_ETCD_ASK_IDLE &&
                       service->now >= call->ask.begun_at + service->options.election_ns;
    bool is_about_members = (call->route->traits & TN_ETCD_ADMIN) != 0;
    return is_given_up || (call->error == TN_ETCD_ERROR_TIMEOUT && !is_about_members);
}

void tn__etcd_note_timeout(const struct tn__etcd_call *call, tn_time took)
{
    struct tn__service *service = call->service;
    struct tn__etcd_timeouts *timeouts = &service->timeouts;
    if (has_timed_out(call) && tn__etcd_is_led(service)) {
        timeouts->count = service->now < timeouts->until ? timeouts->count + 1 : 1;
        timeouts->last_at = service->now;
        timeouts->until = service->now + TN_TIMEOUTS_SHOWN_NS;
    } else if (call->has_acted && took < service->options.election_ns) {
        timeouts->until =
            tn__smaller(timeouts->until, timeouts->last_at + TN_TIMEOUTS_RECOVERED_NS);
    }
}
