/* The check for the other kind of lock: see other_kind.h. */
#include "locks/other_kind.h"

#include "base/numbers.h"

#define KIND_HOLDER_NS (2 * TN_KIND_TTL_NS)
#define KIND_PAUSE_NS_MIN (50 * TN_MILLISECOND)
#define KIND_PAUSE_NS_MAX TN_SECOND
#define KIND_DOUBLINGS_MAX 5U

_Static_assert(KIND_HOLDER_NS < TN_KIND_QUEUE_NS, "one wait in the queue shows a holder");

struct tn__kind_check tn__kind_check_begin(bool is_durable, tn_time election_ns, tn_time now)
{
    return (struct tn__kind_check){
        .is_durable = is_durable, .election_ns = election_ns, .begun_at = now, .silent_since = now};
}

tn_time tn__kind_check_deadline(const struct tn__kind_check *check)
{
    return check->silent_since + check->election_ns;
}

void tn__kind_check_fail_over(struct tn__kind_check *check, tn_time now)
{
    check->silent_since = tn__larger(check->silent_since, now);
}

/* A durable client has found the own lock in use. */
static enum tn__kind_step kind_take_refusal(struct tn__kind_check *check, uint64_t token,
                                            tn_time now)
{
    if (token == 0 || token != check->token) {
        check->token = token;
        check->token_since = now;
    }
    check->was_in_use = true;
    check->silent_since = now + TN_KIND_QUEUE_NS;
    bool is_holder = now >= check->token_since + KIND_HOLDER_NS;
    return is_holder || now >= check->begun_at + TN_KIND_CHECK_NS_MAX ? TN_KIND_GIVE_UP
                                                                      : TN_KIND_QUEUE;
}

enum tn__kind_step tn__kind_check_take(struct tn__kind_check *check, enum tn__kind_answer answer,
                                       uint64_t token, tn_time now)
{
    if (answer == TN_KIND_FREE) {
        return TN_KIND_HOLD;
    }
    if (answer == TN_KIND_IN_USE) {
        return check->is_durable ? kind_take_refusal(check, token, now) : TN_KIND_GIVE_UP;
    }
    if (answer == TN_KIND_NO_ANSWER && now < tn__kind_check_deadline(check)) {
        return TN_KIND_ASK;
    }
    if (check->was_in_use) { /* a check that has met a possible holder is never skipped */
        return TN_KIND_GIVE_UP;
    }
    return answer == TN_KIND_NOT_OFFERED ? TN_KIND_HOLD : TN_KIND_HOLD_UNCHECKED;
}

tn_time tn__kind_pause(uint32_t count, uint32_t random)
{
    tn_time longest = KIND_PAUSE_NS_MIN << tn__smaller(count, KIND_DOUBLINGS_MAX);
    longest = tn__smaller(longest, KIND_PAUSE_NS_MAX);
    return longest - random % (longest / 2);
}
