/* The judge of the simulated etcd server: the steps by which members renew and end leases in memory
 * (Y2 to Y7, Y12 and Y13 in docs/internals/renewals.md).
 *
 * A wrong step here ends a lease early only if the leader also changes at a bad moment. So this
 * file checks the notes and proposals themselves. It reads no state of the service. The leader's
 * term and voters are those of its log. */
#include "common/base/assert.h"
#include "node/replica/replica_view.h"
#include "server/etcd/protobuf.h"
#include "server/kv/kv_internal.h"
#include "sim/judges/service_judge_internal.h"

#define MILLION 1000000U

#define STEP_BREAKS(rule, text)                                                                    \
    tn__world_object(judge->world, sight->process, rule, "lease %" PRId64 " " text, lease->id)

static struct tn__standing status_of(const struct tn__service_judge *judge,
                                     const struct tn__sight *sight)
{
    struct tn__group_view view;
    tn__replica_group_view(judge->world->processes[sight->process].replica, 0,
                           tn__world_roster(judge->world, sight->process), sight->local, &view);
    return view.standing;
}

/* Under the fault OVERLAP a former leader goes on, and lacks the renewals of the later one. */
static bool is_latest_term(const struct tn__service_judge *judge, uint64_t term)
{
    bool is_latest = term != 0;
    for (uint64_t i = 0; i < judge->leaders.count && is_latest; i++) {
        is_latest = judge->leaders.at[i].key <= term;
    }
    return is_latest;
}

/* The grant of `id` that a store has after `slot`. NULL: none, or the log may have renewed it. */
static struct tn__judged_lease *lease_at(const struct tn__service_judge *judge, int64_t id,
                                         uint64_t slot)
{
    uint32_t state = tn__judged_state_at(judge, slot);
    return tn__judged_find_lease(judge, id, state, state);
}

static struct tn__judged_question *find_question(const struct tn__service_judge *judge,
                                                 struct tn__note_id id)
{
    for (uint32_t i = judge->questions_count; i > 0; i--) {
        if (tn__note_id_equal(judge->questions[i - 1].note.id, id)) {
            return &judge->questions[i - 1];
        }
    }
    return NULL;
}

/* ---- Renewals (Y2) --------------------------------------------------------------------------- */

/* An only voter is a majority without any note. It is that as soon as it has executed the change,
 * and so before its next turn. */
void tn__judge_only_voter(struct tn__service_judge *judge, const struct tn__sight *sight)
{
    const struct tn__executor *executor =
        judge->world->processes[sight->process].groups[0].executor;
    struct tn__standing status;
    tn_member_set own = 1U << sight->process;
    bool is_alone = executor != NULL && tn__executor_standing(executor, &status).places == own;
    judge->alone_at = (judge->alone & own) != 0 ? sight->real : judge->alone_at;
    judge->alone = is_alone ? judge->alone | own : judge->alone & ~own;
}

static bool had_only_voter(const struct tn__service_judge *judge, tn_time since)
{
    return judge->alone != 0 || judge->alone_at >= since;
}

/* Y3: the end that this leader has proposed may be committed at any time. */
static void judge_hold(struct tn__service_judge *judge, const struct tn__sight *sight,
                       const struct tn__judged_question *hold)
{
    for (uint32_t i = 0; i < hold->note.count; i++) {
        const struct tn__judged_lease *lease =
            lease_at(judge, tn__note_item(&hold->note, i).lease, hold->executed);
        if (lease != NULL && lease->ending_term != 0 && lease->ending_term == hold->term) {
            STEP_BREAKS("Y3", "is renewed by the leader that has proposed its end");
        }
    }
}

/* A leader gets the answer to its HOLD. It counts if the leader has led all the time. */
void tn__judge_note_taken(struct tn__service_judge *judge, const struct tn__sight *sight)
{
    struct tn__note note;
    bool is_held = tn__note_read(*sight->note, &note) && note.kind == TN_NOTE_HELD;
    struct tn__judged_question *hold = is_held ? find_question(judge, note.id) : NULL;
    if (hold == NULL) {
        return;
    }
    const struct tn__standing status = status_of(judge, sight);
    uint32_t count = 0;
    for (uint32_t place = 0; place < TN_WORLD_NODES_MAX; place++) {
        tn_node_id voter = status.voters.ids[place];
        if (voter == sight->word || voter == status.self) {
            hold->holders[place] = voter;
        }
        count += voter != 0 && hold->holders[place] == voter;
    }
    if (status.version == 0 || status.version != hold->term || 2 * count <= status.voters.count) {
        return;
    }
    struct tn__judged_member *leader = &judge->members[sight->process];
    leader->majority_at = tn__larger(leader->majority_at, hold->sent_at);
    for (uint32_t i = 0; i < hold->note.count; i++) {
        struct tn__judged_lease *lease =
            lease_at(judge, tn__note_item(&hold->note, i).lease, hold->executed);
        if (lease != NULL && hold->sent_at >= lease->held_at) {
            lease->held_at = hold->sent_at;
            memcpy(lease->holders, hold->holders, sizeof(lease->holders));
        }
    }
}

void tn__judge_acknowledged(struct tn__service_judge *judge, const struct tn__judged_call *call,
                            struct tn__judged_lease *lease, tn_time sent_at)
{
    if (had_only_voter(judge, sent_at)) {
        return;
    }
    if (lease->held_at < sent_at) {
        CALL_BREAKS("Y2", "no majority has recorded the renewal of lease %" PRId64, lease->id);
        return;
    }
    for (uint32_t place = 0; place < TN_WORLD_NODES_MAX; place++) {
        if (lease->holders[place] != 0) {
            lease->recorded[place] = (struct tn__judged_renewal){lease->holders[place], sent_at};
        }
    }
}

/* ---- Ages (Y5 to Y7, Y13) -------------------------------------------------------------------- */

/* Is `age` more than any clock can have counted since the real time `since`? */
static bool is_too_old(const struct tn__service_judge *judge, tn_time age, tn_time since)
{
    const struct tn__world *world = judge->world;
    tn_time real = world->now - since;
    return age > real + (real / MILLION + 1) * world->options.lease.drift_ppm +
                     2 * world->processes[0].clock.granularity + TN_MICROSECOND;
}

/* The time since `since` in which no member has led. A member may need an election timeout to
 * notice each such outage. */
static tn_time outage_since(const struct tn__service_judge *judge, tn_time since)
{
    tn_time sum = 0;
    for (uint32_t i = 0; i < judge->outages_count; i++) {
        tn_time from = tn__larger(judge->outages[i].from, since) + tn__judged_election(judge);
        sum += judge->outages[i].to - tn__smaller(judge->outages[i].to, from);
    }
    return sum;
}

/* A voter must know the acknowledged renewals that it has recorded, also after a restart or an age
 * query of its own, and in its stored ages (Y16). A leader must know all of them. A witness has one
 * age for all leases. */
static void judge_ages(struct tn__service_judge *judge, const struct tn__sight *sight,
                       const struct tn__note *ages, const struct tn__note *query)
{
    const struct tn__standing status = status_of(judge, sight);
    bool is_witness = tn__world_is_witness(judge->world, sight->process);
    if (!is_witness && status.executed < query->slot) {
        tn__world_object(judge->world, sight->process, "Y5",
                         "reports ages before it has executed slot %" PRIu64, query->slot);
    }
    bool leads = query->kind == TN_NOTE_ASK_LEADER && is_latest_term(judge, status.version);
    for (uint32_t i = 0; i < ages->count; i++) {
        const struct tn__note_item age = tn__note_item(ages, i);
        const struct tn__judged_lease *lease =
            lease_at(judge, age.lease, is_witness ? query->slot : status.executed);
        if (lease == NULL) {
            continue;
        }
        const struct tn__judged_renewal *own = &lease->recorded[sight->process];
        if (own->member == status.self && is_too_old(judge, age.value, own->sent_at)) {
            STEP_BREAKS("Y6", "is reported as older than a renewal that this member has recorded");
        } else if (leads && is_too_old(judge, age.value, lease->promised_at)) {
            STEP_BREAKS("Y7", "is older at the leader than its last acknowledged renewal");
        } else if (leads &&
                   is_too_old(judge, age.value,
                              lease->promised_at + outage_since(judge, lease->promised_at))) {
            STEP_BREAKS("Y13", "has aged during an outage");
        }
    }
}

void tn__judge_note_sent(struct tn__service_judge *judge, const struct tn__sight *sight)
{
    struct tn__note note;
    if (!tn__note_read(*sight->note, &note)) {
        return; /* it is not about leases */
    }
    if (note.kind == TN_NOTE_AGES || (note.kind == TN_NOTE_UNSURE && note.count > 0)) {
        const struct tn__judged_question *query = find_question(judge, note.id);
        if (query != NULL) { /* else a lost cluster has asked */
            judge_ages(judge, sight, &note, &query->note);
        }
        return;
    }
    bool asks = note.kind == TN_NOTE_HOLD || note.kind == TN_NOTE_ASK_VOTERS ||
                note.kind == TN_NOTE_ASK_LEADER;
    if (asks && find_question(judge, note.id) == NULL) {
        const struct tn__standing status = status_of(judge, sight);
        note.bytes.at = memcpy(tn__arena_take(&judge->world->parcels, note.bytes.count),
                               note.bytes.at, note.bytes.count);
        APPEND(judge->questions, judge->questions_count,
               (struct tn__judged_question){.note = note,
                                            .term = status.version,
                                            .executed = status.executed,
                                            .sent_at = sight->real});
        if (note.kind == TN_NOTE_HOLD) {
            judge_hold(judge, sight, &judge->questions[judge->questions_count - 1]);
        }
    }
}

/* ---- Ends (Y4, Y12) -------------------------------------------------------------------------- */

static void judge_end(struct tn__service_judge *judge, const struct tn__sight *sight,
                      struct tn__judged_lease *lease, uint64_t term)
{
    tn_time due = lease->promised_at + tn__judged_lifetime_min(judge, lease);
    lease->ending_term = tn__larger(lease->ending_term, term);
    if (term == 0 || sight->word != term) {
        STEP_BREAKS("Y4", "is to end by a proposal that does not name its leader's term");
    } else if (is_latest_term(judge, term) && judge->members[sight->process].majority_at < due &&
               !had_only_voter(judge, due)) {
        STEP_BREAKS("Y12", "is to end, but no majority has answered since its TTL was over");
    }
}

void tn__judge_proposed(struct tn__service_judge *judge, const struct tn__sight *sight)
{
    const struct tn__span command = *sight->note;
    struct tn__kv_expiries ends = {0};
    if (command.count == 0 || command.at[0] != TN_KV_LEASE_END) {
        return;
    }
    tn_assert(tn__protobuf_read(tn__kv_row_of(TN_KV_LEASE_END)->request, command.at + 1,
                                command.count - 1, &judge->world->parcels, &ends));
    const struct tn__standing status = status_of(judge, sight);
    for (size_t i = 0; i < ends.leases.count; i++) {
        struct tn__judged_lease *lease = lease_at(judge, ends.leases.at[i].id, status.executed);
        if (lease != NULL) {
            judge_end(judge, sight, lease, status.version);
        }
    }
}

void tn__judge_expiries(struct tn__service_judge *judge, const struct tn__sight *sight)
{
    tn_node_id leader = 0;
    uint64_t term =
        tn__executor_leader(judge->world->processes[sight->process].groups[0].executor, &leader);
    for (uint32_t i = 0; i < judge->leases_count; i++) {
        const struct tn__judged_lease *lease = &judge->leases[i];
        if (lease->ended == judge->last && lease->ending_term != 0 && lease->ending_term < term) {
            STEP_BREAKS("Y4", "ends by the proposal of a former leader");
        }
    }
}
