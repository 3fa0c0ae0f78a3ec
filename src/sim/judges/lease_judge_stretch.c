/* How long a lease may be (inv.L2, Q6). Only the lease of a group may exceed its table's time, and
 * only within 30 lease times after the world has given the process late round trips to a majority,
 * or two long pauses in a row. So a lease that grows without a reason, or does not shrink, breaks
 * inv.L2. stall_judge.h checks that a stretched lease keeps no sick member in the lead. */
#include <string.h>

#include <tenure/group.h>

#include "common/base/numbers.h"
#include "sim/judges/lease_judge_internal.h"

#define SHRINK_LEASES 30U

static bool is_majority_late(const struct tn__world_process *process, tn_member_set voters,
                             tn_time lease_ns)
{
    int prompt = (int)(voters >> process->member & 1U);
    int late = 0;
    for (tn_member_set left = voters; left != 0; left &= left - 1) {
        const struct tn__round_trip *trip = &process->round_trips.to[__builtin_ctz(left)];
        uint32_t late_samples = 0;
        for (uint32_t i = 0; i < trip->samples_count; i++) {
            late_samples += 5 * trip->samples_ns[i] > lease_ns;
        }
        late += late_samples > 1;
        prompt += late_samples <= 1 && trip->samples_count != 0;
    }
    return late != 0 && 2 * prompt <= __builtin_popcount(voters);
}

/* A process can't tell when in its idle time a pause has begun. So a pause of the world counts from
 * the last event of the lease machine, and a late timer from when it was due. */
void tn__judged_note_pauses(struct tn__lease_judge *judge, const struct tn__sight *sight)
{
    const struct tn__world_process *process = &judge->world->processes[sight->process];
    struct person *person = &judge->persons[sight->process];
    if (process->lease == NULL) {
        return;
    }
    person->stepped_at = person->stepped_at != 0 ? person->stepped_at : sight->local;
    tn_time since =
        tn__larger(person->stepped_at, sight->kind == TN_SIGHT_RESUMED ? 0 : person->due);
    for (uint32_t i = 0; i < judge->options->tables_count && since < sight->local; i++) {
        tn_time lease_ns = process->replica->lease_ns[i];
        tn_time last = person->paused_until[i];
        if (5 * (sight->local - tn__larger(since, last)) <= lease_ns) {
            continue;
        }
        if (last != 0 && sight->local - last <= 2 * lease_ns) {
            person->stretches_until[i] = sight->local + SHRINK_LEASES * lease_ns;
        }
        person->paused_until[i] = sight->local;
    }
    person->stepped_at = sight->kind == TN_SIGHT_LEASE_EVENT ? sight->local : person->stepped_at;
    person->due = tn_lease_deadline(process->lease);
}

void tn__judged_note_delays(struct tn__lease_judge *judge, const struct tn__sight *sight)
{
    const struct tn__world_process *process = &judge->world->processes[sight->process];
    struct person *person = &judge->persons[sight->process];
    for (uint32_t i = 0; i < judge->options->tables_count; i++) {
        tn_time lease_ns = process->replica->lease_ns[i];
        if (is_majority_late(process, judge->versions[person->executed], lease_ns)) {
            person->stretches_until[i] =
                tn__larger(person->stretches_until[i], sight->local + SHRINK_LEASES * lease_ns);
        }
    }
    tn__judged_note_pauses(judge, sight);
}

tn_time tn__judged_allowed_time(struct tn__lease_judge *judge, const struct tn__sight *sight,
                                uint32_t name)
{
    struct judged_name *judged = &judge->names[name];
    const struct person *person = &judge->persons[sight->process];
    tn_time lease_ns = judge->options->tables[judged->table].proposer_ns;
    tn_time end = tn__larger(sight->local + lease_ns, person->names[name].won_until); /* Q4 */
    tn_time until = person->stretches_until[judged->table];
    if (until != 0 &&
        memcmp(judged->bytes, TN_GROUP_LEASE_PREFIX, strlen(TN_GROUP_LEASE_PREFIX)) == 0) {
        /* A Prepare may have waited for a write (F1), so its attempt may have begun earlier. */
        end = tn__larger(end, tn__smaller(sight->local, until) + STRETCH_MAX * lease_ns);
        judged->was_stretched = true;
    }
    return end - sight->local;
}
