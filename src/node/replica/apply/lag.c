/* The rules of lag.h. */
#include "node/replica/apply/lag.h"

#include "common/base/assert.h"
#include "node/replica/peers/health.h"

#define CHECKS_IN_A_LEASE 4U

void tn__lag_watch(struct tn__lag *lag, uint64_t committed, tn_time now, tn_time lease_ns)
{
    tn_assert(lag->check_at == 0 && !lag->lags);
    lag->due_slot = committed;
    lag->check_at = now + lease_ns / CHECKS_IN_A_LEASE;
}

bool tn__lag_check(struct tn__lag *lag, uint64_t executed, uint32_t steps, uint64_t committed,
                   tn_time now, tn_time lease_ns)
{
    tn_time period = lease_ns / CHECKS_IN_A_LEASE;
    bool is_busy = executed > lag->executed && now - lag->check_at >= TN_LATE_TIMER_NS;
    bool is_late =
        executed < lag->due_slot && executed < committed && steps == lag->steps && !is_busy;
    bool is_overdue = now >= lag->marked_at + lease_ns - period;
    tn_assert(lag->check_at != 0 && lag->check_at <= now);
    if (!is_late || now > lag->answered_at + lease_ns) {
        lag->mark = 0;
        lag->lags = false;
    } else if (lag->mark > executed) {
        lag->lags = lag->lags || is_overdue;
    } else if (lag->mark != 0) {
        lag->mark = 0;
        lag->lags = lag->lags && is_overdue;
    }
    lag->steps = steps;
    lag->executed = executed;
    lag->due_slot = committed;
    lag->check_at = executed < committed ? now + period : 0;
    return is_late;
}

void tn__lag_record_reply(struct tn__lag *lag, tn_node_id member, uint64_t slot, uint64_t executed,
                          tn_time now)
{
    if (lag->check_at == 0 || slot <= executed) {
        return;
    }
    lag->answered_at = now;
    lag->ahead = member;
    if (lag->mark == 0) {
        lag->mark = slot;
        lag->marked_at = now;
    }
}
