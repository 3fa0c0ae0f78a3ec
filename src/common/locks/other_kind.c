/* The check for the other kind of lock: see other_kind.h.
 *
 * Safety needs only that the check begins after the grant. So a member could make the check before
 * it answers the acquire, which is not built. These other shortcuts are wrong:
 *   - A client uses its lock when the check gets no answer. One paused member would then let a
 *     writer start while a reader still works.
 *   - A member assumes that the store is unused until another member announces it. The member may
 *     be cut off, or may reach only a witness.
 *   - A durable client always checks by taking the plain lock. The checks of readers would wait for
 *     each other, and a crash during a check would block the name for a lease time.
 *   - A query detects a new lease by comparing an acceptor's promises in two rounds. For a name
 *     that is not in memory, the promise is the floor (F2), which rises all the time at a busy
 *     member.
 *   - A durable lock that is nested in a plain lock uses the key of the outer lock. Two nested
 *     writers would not exclude each other.
 *   - A plain lock that is nested in a shared lock waits for the other readers. Two readers that
 *     both do so would deadlock. */
#include "common/locks/other_kind.h"

#include "common/base/numbers.h"

#define KIND_HOLDER_NS (2 * TN_KIND_TTL_NS)
#define KIND_PAUSE_NS_MIN (50 * TN_MILLISECOND)
#define KIND_PAUSE_NS_MAX TN_SECOND
#define KIND_DOUBLINGS_MAX 5U

static_assert(KIND_HOLDER_NS < TN_KIND_QUEUE_NS, "one wait in the queue shows a holder");

struct tn__kind_check tn__kind_check_begin(bool is_durable, bool has_met)
{
    return (struct tn__kind_check){.is_durable = is_durable, .has_met = has_met};
}

/* A durable client has found the plain lock in use. */
static enum tn__kind_step kind_take_refusal(struct tn__kind_check *check, uint64_t token,
                                            tn_time now)
{
    if (token == 0 || token != check->token) {
        check->token = token;
        check->token_since = now;
    }
    check->refusals_count++;
    bool is_holder = now >= check->token_since + KIND_HOLDER_NS;
    return is_holder || check->refusals_count > TN_KIND_REFUSALS_MAX ? TN_KIND_GIVE_WAY
                                                                     : TN_KIND_QUEUE;
}

enum tn__kind_step tn__kind_check_take(struct tn__kind_check *check, enum tn__kind_answer answer,
                                       uint64_t token, tn_time now)
{
    check->has_met |= answer == TN_KIND_IN_USE || answer == TN_KIND_OTHER_CHECK;
    switch (answer) {
    case TN_KIND_FREE:
        return TN_KIND_HOLD;
    case TN_KIND_IN_USE:
        return check->is_durable ? kind_take_refusal(check, token, now) : TN_KIND_GIVE_WAY;
    case TN_KIND_OTHER_CHECK:
        check->refusals_count = 0;
        return kind_take_refusal(check, 0, now);
    case TN_KIND_NOT_OFFERED:
        return check->has_met ? TN_KIND_GIVE_WAY : TN_KIND_HOLD;
    case TN_KIND_DENIED:
        return check->is_durable && check->has_met ? TN_KIND_GIVE_WAY : TN_KIND_FAIL;
    case TN_KIND_IMPOSSIBLE:
        return check->has_met || check->is_durable ? TN_KIND_ASK : TN_KIND_HOLD_UNCHECKED;
    default:
        return TN_KIND_ASK;
    }
}

tn_time tn__kind_pause(uint32_t count, uint32_t random)
{
    tn_time longest = KIND_PAUSE_NS_MIN << tn__smaller(count, KIND_DOUBLINGS_MAX);
    longest = tn__smaller(longest, KIND_PAUSE_NS_MAX);
    return longest - random % (longest / 2);
}
