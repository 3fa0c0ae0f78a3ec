/*
 * R4: how long the holder of a read lease may delay a commit.
 *
 * The judge counts the votes that reach a leader. From the moment at which a majority has accepted
 * the next slot, the leader may wait for four round trips, or for three heartbeats if that is
 * longer. The round trip is the longest one that the leader had measured to a member when it
 * granted that member a read lease. Timers may be late, so only a step of the leader's log after
 * that time must commit the slot. All times are on the leader's clock.
 */
#include "common/base/numbers.h"
#include "sim/judges/log_judge_internal.h"

#define DELAY_ROUND_TRIPS 4U
#define DELAY_HEARTBEATS 3U

static struct tn__judged_wait *wait_of(struct tn__log_judge *judge, uint32_t key, uint32_t process)
{
    return &tn__judged_group_of(judge, key)->nodes[process].wait;
}

void tn__judge_read_lease(struct tn__log_judge *judge, const struct tn__sight *sight)
{
    const struct tn__world_process *leader = &judge->world->processes[sight->process];
    struct tn__judged_wait *wait = wait_of(judge, sight->key, sight->process);
    tn_time measured_ns = leader->round_trips.to[__builtin_ctzll(sight->word)].distance_ns;
    wait->round_trip_ns = tn__larger(wait->round_trip_ns, measured_ns);
}

void tn__judge_leader_step(struct tn__log_judge *judge, const struct tn__sight *sight)
{
    struct tn__judged_wait *wait = wait_of(judge, sight->key, sight->process);
    const struct tn_log_message *vote = sight->event->message;
    wait->stepped_at = sight->event->now;
    if (sight->word != TN_LOG_EVENT_MESSAGE || vote->kind != TN_LOG_ACCEPTED ||
        !tn_log_ballot_equal(vote->ballot, wait->ballot) || vote->from >= TN_WORLD_NODES_MAX ||
        sight->event->restart_word != judge->world->processes[vote->from].restart_word) {
        return;
    }
    uint64_t *accepted = &wait->accepted[vote->from];
    if (vote->slot <= tn__larger(*accepted + 1, wait->slot)) {
        *accepted = tn__larger(*accepted, vote->slot_end - 1);
    }
}

static bool has_majority(struct tn__log_judge *judge, uint32_t key, uint32_t process,
                         tn_member_set voters)
{
    const struct tn__judged_wait *wait = wait_of(judge, key, process);
    const struct tn__judged_copy *own =
        &tn__judged_slot_at(judge, key, wait->slot)->copies[process];
    bool has_own = own->is_there && tn_log_ballot_equal(own->ballot, wait->ballot);
    tn_member_set votes = has_own ? 1U << process : 0;
    for (uint32_t i = 0; i < TN_WORLD_NODES_MAX; i++) {
        votes |= wait->accepted[i] >= wait->slot ? 1U << i : 0;
    }
    return 2 * __builtin_popcount(votes & voters) > __builtin_popcount(voters);
}

void tn__judge_commit_delay(struct tn__log_judge *judge, const struct tn__sight *sight,
                            uint32_t key, const struct tn_log_status *status)
{
    struct tn__judged_wait *wait = wait_of(judge, key, sight->process);
    if (!tn_log_ballot_equal(status->ballot, wait->ballot)) {
        *wait = (struct tn__judged_wait){.ballot = status->ballot,
                                         .round_trip_ns = wait->round_trip_ns};
    }
    if (status->state != TN_LOG_STATE_UPDATING || wait->slot != status->committed + 1) {
        wait->slot = status->committed + 1;
        wait->majority_at = 0;
    }
    if (status->state != TN_LOG_STATE_UPDATING || status->proposed < wait->slot) {
        return;
    }
    if (wait->majority_at == 0) {
        wait->majority_at =
            has_majority(judge, key, sight->process, status->voters) ? sight->local : 0;
        return;
    }
    tn_time bound_ns = tn__larger(DELAY_HEARTBEATS * judge->world->options.log.heartbeat_ns,
                                  DELAY_ROUND_TRIPS * wait->round_trip_ns);
    if (wait->stepped_at > wait->majority_at + bound_ns) {
        BROKEN("R4", SLOT " has had a majority for %" PRIu64 " ns, and may wait for %" PRIu64 " ns",
               wait->slot, wait->stepped_at - wait->majority_at, bound_ns);
    }
}
