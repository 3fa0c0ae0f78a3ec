/* See send_times.h.
 *
 * A write must not become unknown if a plain one would take half of the time limit. So:
 *   - After an opening without an answer, the write goes on plainly at the next endpoint. Further
 *     openings could use up all shares.
 *   - A call that has only one round still makes further ones while its write is in doubt, and one
 *     more after an opening without an answer. The other endpoints may be down.
 *   - With several endpoints, a probe in doubt gets at most three quarters of the remaining time.
 *     So the client can return from a frozen last endpoint. */
#include "client/protocol/send_times.h"

#include "client/protocol/repetition.h"
#include "common/base/numbers.h"

/* The second round follows at once. The pause before the later ones doubles so often. */
constexpr uint32_t PAUSE_DOUBLINGS = 3;

static void prolong_round(struct tn__send_times *times, tn_time end, tn_time now)
{
    if (end > times->end) {
        times->end = end;
        times->send_by = end - (end - tn__smaller(end, now)) / 10;
    }
}

struct tn__send_times tn__send_times_begin(tn_time whole_ns, tn_time end, tn_time call_end,
                                           tn_time now)
{
    struct tn__send_times times = {.whole_ns = whole_ns};
    prolong_round(&times, end != 0 ? end : now + whole_ns, now);
    times.call_end = tn__larger(times.end, call_end);
    return times;
}

/* A write that times out is unknown, so the end of its round must not cut it short. */
tn_time tn__send_times_write_deadline(const struct tn__send_times *times, tn_time now)
{
    return tn__larger(times->end, tn__smaller(times->call_end, now + times->whole_ns));
}

tn_time tn__send_times_step_deadline(const struct tn__send_times *times,
                                     const struct tn__round *round,
                                     const struct tn__write_client *writer,
                                     enum tn__write_step step, tn_time now)
{
    if (step == TN_WRITE_DO_LATER_COPY || step == TN_WRITE_DO_PLAIN_WRITE) {
        return tn__send_times_write_deadline(times, now);
    }
    /* In doubt, a frozen endpoint at the end of the last round must leave time for a return to the
     * others. */
    if (writer->state == TN_WRITE_PROBING_LATER && round->choice.count > 1) {
        tn_time left = times->call_end - tn__smaller(times->call_end, now);
        return tn__smaller(round->deadline, times->call_end - left / 4);
    }
    return round->deadline;
}

bool tn__send_times_pause(struct tn__send_times *times, const struct tn__write_client *writer,
                          bool is_untried, tn_time now)
{
    uint32_t earlier = times->rounds++;
    bool needs_round = writer->state == TN_WRITE_IN_DOUBT ||
                       (writer->state != TN_WRITE_IDLE && earlier == 0 && is_untried);
    if (!needs_round || now + TN_REPETITION_PAUSE_NS_MIN >= times->call_end) {
        return false;
    }
    tn_time pause_ns =
        earlier == 0 ? 0 : TN_REPETITION_PAUSE_NS_MIN << tn__smaller(earlier - 1, PAUSE_DOUBLINGS);
    times->pause_end = tn__smaller(now + pause_ns, times->call_end - TN_REPETITION_PAUSE_NS_MIN);
    return true;
}

void tn__send_times_resume(struct tn__send_times *times, tn_time now)
{
    prolong_round(times, tn__smaller(times->call_end, now + times->whole_ns), now);
}
