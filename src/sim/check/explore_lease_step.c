/* What can happen to a small cluster, and what then does: explore_lease.h tells the theory.
 *
 * Each function makes one event happen to a copy of the state. Events that go through a rule object
 * call the rule object and nothing else decides; what a rule object cannot know (its own history)
 * is compared around the call and recorded as a flaw. */
#include "sim/check/explore_lease_step.h"

#include <string.h>

void tn__explore_flaw(struct tn__explore_cluster *cluster, enum tn__explore_flaw flaw)
{
    if (cluster->flaw == TN_EXPLORE_FLAW_NONE) {
        cluster->flaw = (uint8_t)flaw;
    }
}

void tn__explore_step_emit(const struct tn__explore_step *step,
                           const struct tn__explore_cluster *next, enum tn__explore_event_kind kind,
                           uint32_t node, uint32_t argument, uint32_t variant)
{
    uint32_t event = tn__explore_event(kind, node, argument, variant);
    if (next->flaw != TN_EXPLORE_FLAW_NONE && !tn__explore_flaw_counts(step->lease, next->flaw)) {
        struct tn__explore_cluster pardoned = *next;
        pardoned.flaw = TN_EXPLORE_FLAW_NONE; /* judged by another invariant: the run goes on */
        step->emit(step->sink, &pardoned, event);
        return;
    }
    step->emit(step->sink, next, event);
}

void tn__explore_broadcast(const struct tn__explore_lease *lease,
                           struct tn__explore_cluster *cluster, enum tn__explore_message kind,
                           uint32_t ballot)
{
    uint64_t bit = tn__explore_message_bit(lease, cluster, kind, ballot);
    tn_member_set voters = tn__explore_voters(lease, tn__explore_ballot_version(cluster, ballot));
    for (uint32_t i = 0; i < lease->config->acceptors; i++) {
        cluster->acceptors[i].messages |= (voters >> i & 1U) != 0 ? bit : 0;
    }
}

/* ---- Proposers ------------------------------------------------------------------------------- */

static void start(const struct tn__explore_step *step, uint32_t proposer, uint32_t ballot,
                  const struct tn__voters *record, uint32_t heir_of)
{
    const struct tn__explore_lease *lease = step->lease;
    struct tn__explore_cluster next = *step->from;
    struct tn__explore_proposer *packed = &next.proposers[proposer];
    if (!tn__explore_has(lease, TN_EXPLORE_ENDLESS)) {
        next.used |= (uint8_t)(1U << (ballot - 1));
        next.versions |= (uint16_t)((record->version | heir_of) << 2 * (ballot - 1)); /* J3, H4 */
    }
    tn__explore_forget_replies(lease, &next, proposer);
    next.owner[ballot - 1] = tn__explore_owner_code(proposer, packed->incarnation);
    tn_time now = tn__explore_proposer_now(lease, &next, proposer);
    struct tn__lease_proposer object = tn__explore_proposer_unpack(lease, &next, proposer);
    tn__lease_proposer_start(&object, tn__explore_ballot(&next, ballot), record, now,
                             lease->config->proposer_ticks);
    if (heir_of != 0) {
        tn__lease_proposer_inherit(&object, tn__explore_ballot(&next, heir_of));
    }
    tn__explore_proposer_pack(lease, &next, proposer, &object);
    packed->floor = (uint8_t)ballot;
    tn__explore_broadcast(lease, &next, TN_EXPLORE_PREPARE, ballot);
    tn__explore_step_emit(step, &next, TN_EXPLORE_EVENT_START, proposer, ballot,
                          record->version | heir_of);
}

/* ENDLESS: make room for a new ballot of the number `at`, by moving the others up. */
static void start_between(const struct tn__explore_step *step, uint32_t proposer, uint32_t at,
                          uint32_t top)
{
    if (top == TN_EXPLORE_LEASE_BALLOTS) {
        struct tn__explore_cluster full = *step->from;
        tn__explore_flaw(&full, TN_EXPLORE_FLAW_RANKS);
        tn__explore_step_emit(step, &full, TN_EXPLORE_EVENT_START, proposer, at, 1);
        return;
    }
    uint8_t map[TN_EXPLORE_LEASE_BALLOTS + 1] = {0};
    for (uint32_t i = 1; i <= top; i++) {
        map[i] = (uint8_t)(i < at ? i : i + 1);
    }
    struct tn__explore_cluster moved = *step->from;
    tn__explore_renumber(step->lease, &moved, map);
    struct tn__explore_step onward = *step;
    onward.from = &moved;
    const struct tn__voters all = {.voters = tn__explore_voters(step->lease, 0)};
    start(&onward, proposer, at, &all, 0);
}

/* H4: each proposer may begin as the heir, the former owner too, and however late. A renewal names
 * what its tenure has begun with. */
static void start_or_inherit(const struct tn__explore_step *step, uint32_t proposer,
                             uint32_t ballot, const struct tn__voters *record)
{
    const struct tn__explore_proposer *packed = &step->from->proposers[proposer];
    bool gives = tn__explore_has(step->lease, TN_EXPLORE_GIVE);
    uint32_t before = tn__explore_heir_of(step->lease, step->from, packed->active);
    start(step, proposer, ballot, record, before);
    if (gives && packed->active == 0 && step->from->reports != 0 && ballot > step->from->reports) {
        start(step, proposer, ballot, record, step->from->reports);
    }
}

/* J3: in any version whose record may have been executed, above its ceiling. */
static void start_in_versions(const struct tn__explore_step *step, uint32_t proposer,
                              uint32_t ballot)
{
    struct tn__voters record = {.voters = tn__explore_voters(step->lease, 0)};
    uint64_t seen = tn__explore_ceiling(step->from->proposers[proposer].floor);
    if (!tn__explore_changes(step->lease)) {
        start_or_inherit(step, proposer, ballot, &record);
    }
    uint32_t version = tn__explore_first_version(step->lease);
    for (; version < tn__explore_versions_end(step->lease); version++) {
        if (tn__explore_record(step->lease, step->from, version, &record) &&
            ballot > tn__explore_number(tn__voters_exceed(&record, seen))) {
            start(step, proposer, ballot, &record, 0);
        }
    }
}

static void starts(const struct tn__explore_step *step, uint32_t proposer)
{
    const struct tn__explore_cluster *from = step->from;
    const struct tn__explore_proposer *packed = &from->proposers[proposer];
    tn_time now = tn__explore_proposer_now(step->lease, from, proposer);
    bool holds = packed->lease_deadline != 0 && now < packed->lease_deadline;
    if (packed->phase != TN__LEASE_IDLE ||
        (holds && !tn__explore_has(step->lease, TN_EXPLORE_RENEW))) {
        return;
    }
    if (tn__explore_has(step->lease, TN_EXPLORE_ENDLESS)) {
        uint32_t top = tn__explore_top(step->lease, from);
        for (uint32_t at = packed->floor + 1U; at <= top + 1; at++) {
            start_between(step, proposer, at, top);
        }
        return;
    }
    for (uint32_t ballot = packed->floor + 1U; ballot <= step->lease->config->ballots; ballot++) {
        if ((from->used >> (ballot - 1) & 1U) == 0) {
            start_in_versions(step, proposer, ballot);
        }
    }
}

/* P5: at t_d at the latest; ABANDON: at any time. */
static bool may_abandon(const struct tn__explore_step *step, uint32_t proposer)
{
    const struct tn__explore_proposer *packed = &step->from->proposers[proposer];
    tn_time now = tn__explore_proposer_now(step->lease, step->from, proposer);
    return packed->phase != TN__LEASE_IDLE &&
           (tn__explore_has(step->lease, TN_EXPLORE_ABANDON) || now >= packed->attempt_deadline);
}

static void abandon(const struct tn__explore_step *step, uint32_t proposer)
{
    struct tn__explore_cluster next = *step->from;
    struct tn__lease_proposer object = tn__explore_proposer_unpack(step->lease, &next, proposer);
    struct tn__lease_proposer before = object;
    tn__lease_proposer_abandon(&object);
    tn__explore_proposer_pack(step->lease, &next, proposer, &object);
    tn__explore_note_kept(&next, &before, &object);
    tn__explore_step_emit(step, &next, TN_EXPLORE_EVENT_ABANDON, proposer, 0, 0);
}

/* P7, at any time: so also after each refusal. A member of release 0.3.0 abandons without it. */
static void retract(const struct tn__explore_step *step, uint32_t proposer)
{
    struct tn__explore_cluster next = *step->from;
    struct tn__lease_proposer object = tn__explore_proposer_unpack(step->lease, &next, proposer);
    struct tn_ballot votes = tn__lease_proposer_votes_to_release(
        &object, tn__explore_proposer_now(step->lease, &next, proposer));
    if (tn_ballot_is_none(votes)) {
        return;
    }
    tn__lease_proposer_abandon(&object);
    tn__explore_proposer_pack(step->lease, &next, proposer, &object);
    tn__explore_broadcast(step->lease, &next, TN_EXPLORE_RELEASED,
                          tn__explore_number(votes.counter));
    tn__explore_step_emit(step, &next, TN_EXPLORE_EVENT_ABANDON, proposer, 0, 1);
}

/* P6. Its messages may be too many for the bound; `variant` 1 loses those of the attempt, so that
 * the release of the lease itself is explored all the same. */
static void release(const struct tn__explore_step *step, uint32_t proposer, uint32_t variant)
{
    struct tn__explore_cluster next = *step->from;
    struct tn__lease_proposer object = tn__explore_proposer_unpack(step->lease, &next, proposer);
    struct tn_ballot ballots[2];
    tn__lease_proposer_expire(&object, tn__explore_proposer_now(step->lease, &next, proposer));
    uint32_t heir_of = tn__explore_heir_of(step->lease, &next, next.proposers[proposer].active) |
                       tn__explore_heir_of(step->lease, &next, next.proposers[proposer].ballot);
    uint32_t count = tn__lease_proposer_release(&object, ballots);
    tn__explore_proposer_pack(step->lease, &next, proposer, &object);
    if (heir_of != 0) { /* H4: an heir does it when the client is done */
        next.majority = 0;
    }
    for (uint32_t i = variant; i < count; i++) {
        tn__explore_broadcast(step->lease, &next, TN_EXPLORE_RELEASED,
                              tn__explore_number(ballots[i].counter));
    }
    if (count > variant) {
        tn__explore_step_emit(step, &next, TN_EXPLORE_EVENT_RELEASE, proposer, 0, variant);
    }
}

/* The highest ballot of this process that anything refers to. */
static uint32_t last_ballot(const struct tn__explore_cluster *cluster, uint32_t proposer)
{
    uint8_t own = tn__explore_owner_code(proposer, cluster->proposers[proposer].incarnation);
    uint32_t ballot = TN_EXPLORE_LEASE_BALLOTS;
    while (cluster->owner[ballot - 1] != own) {
        ballot--; /* that of its lease at the latest */
    }
    return ballot;
}

/* H4, from the side of the giver. Its client may act until the end of the lease. */
static void give(const struct tn__explore_step *step, uint32_t proposer)
{
    struct tn__explore_cluster next = *step->from;
    struct tn__lease_proposer object = tn__explore_proposer_unpack(step->lease, &next, proposer);
    if (!tn__lease_proposer_holds(&object, next.now)) {
        return;
    }
    struct tn_ballot ballots[2];
    next.majority = (uint8_t)object.lease_deadline;
    next.reports = (uint8_t)last_ballot(&next, proposer);
    (void)tn__lease_proposer_release(&object, ballots); /* no release is sent */
    tn__explore_proposer_pack(step->lease, &next, proposer, &object);
    tn__explore_step_emit(step, &next, TN_EXPLORE_EVENT_GIVE, proposer, 0, 0);
}

/* Of what is not over yet, timers first: a release that overtakes its timer sends what it could
 * have sent just before, and messages may be late. */
static void releases(const struct tn__explore_step *step, uint32_t proposer)
{
    const struct tn__explore_proposer *packed = &step->from->proposers[proposer];
    tn_time now = tn__explore_proposer_now(step->lease, step->from, proposer);
    bool holds = packed->lease_deadline != 0 && now < packed->lease_deadline;
    bool attempt = packed->phase != TN__LEASE_IDLE && now < packed->attempt_deadline;
    if (holds || (attempt && tn__explore_has(step->lease, TN_EXPLORE_WITHDRAW))) {
        release(step, proposer, 0);
    }
    if (holds && attempt) {
        release(step, proposer, 1);
    }
}

static void proposer_expires(const struct tn__explore_step *step, uint32_t proposer)
{
    struct tn__explore_cluster next = *step->from;
    tn_time now = tn__explore_proposer_now(step->lease, &next, proposer);
    struct tn__lease_proposer object = tn__explore_proposer_unpack(step->lease, &next, proposer);
    if (tn__lease_proposer_expire(&object, now)) {
        tn__explore_proposer_pack(step->lease, &next, proposer, &object);
        tn__explore_step_emit(step, &next, TN_EXPLORE_EVENT_EXPIRE_PROPOSER, proposer, 0, 0);
    }
}

/* The process ends: its rule object is gone, and so is what it remembered of the acceptors. */
static void proposer_forgets(const struct tn__explore_lease *lease,
                             struct tn__explore_cluster *cluster, uint32_t proposer)
{
    struct tn__explore_proposer *packed = &cluster->proposers[proposer];
    *packed = (struct tn__explore_proposer){.incarnation = packed->incarnation,
                                            .clock = packed->clock,
                                            .past = packed->past,
                                            .was_active = packed->was_active};
    for (uint32_t i = 0; i < lease->config->acceptors; i++) {
        cluster->acceptors[i].votes &= (uint8_t) ~(15U << (4 * proposer));
    }
}

static void proposer_crashes(const struct tn__explore_step *step, uint32_t proposer)
{
    struct tn__explore_cluster next = *step->from;
    struct tn__explore_proposer *packed = &next.proposers[proposer];
    if (!tn__explore_has(step->lease, TN_EXPLORE_CRASH)) {
        return;
    }
    if (tn__explore_has(step->lease, TN_EXPLORE_ENDLESS) || packed->down == 0) {
        proposer_forgets(step->lease, &next, proposer);
        if (tn__explore_has(step->lease, TN_EXPLORE_ENDLESS)) {
            packed->incarnation++;
        } else {
            packed->down = 1;
        }
        tn__explore_step_emit(step, &next, TN_EXPLORE_EVENT_CRASH_PROPOSER, proposer, 0, 0);
    } else if (packed->incarnation == 0) { /* once, as in the published table */
        packed->down = 0;
        packed->incarnation = 1;
        tn__explore_step_emit(step, &next, TN_EXPLORE_EVENT_RESTART_PROPOSER, proposer, 0, 0);
    }
}

static void proposer_events(const struct tn__explore_step *step, uint32_t proposer)
{
    const struct tn__explore_proposer *packed = &step->from->proposers[proposer];
    if (packed->down == 0) {
        starts(step, proposer);
        if (may_abandon(step, proposer)) {
            abandon(step, proposer);
        }
        if (tn__explore_has(step->lease, TN_EXPLORE_RETRACT)) {
            retract(step, proposer);
        }
        if (tn__explore_has(step->lease, TN_EXPLORE_RELEASE)) {
            releases(step, proposer);
        }
        if (tn__explore_has(step->lease, TN_EXPLORE_GIVE)) {
            give(step, proposer);
        }
        if (!step->lease->normalise) {
            proposer_expires(step, proposer);
        }
    }
    proposer_crashes(step, proposer);
}

/* ---- Acceptors ------------------------------------------------------------------------------- */

static void acceptor_expires(const struct tn__explore_step *step, uint32_t acceptor)
{
    struct tn__explore_cluster next = *step->from;
    struct tn__lease_acceptor object = tn__explore_acceptor_unpack(&next, acceptor);
    if (tn__lease_acceptor_expire(&object,
                                  tn__explore_acceptor_now(step->lease, &next, acceptor))) {
        tn__explore_acceptor_pack(&next, acceptor, &object);
        tn__explore_step_emit(step, &next, TN_EXPLORE_EVENT_EXPIRE_ACCEPTOR, acceptor, 0, 0);
    }
}

/* A5: the process that the acceptor has granted a lease to has ended, and its reporter says so. */
static void acceptor_learns_of_end(const struct tn__explore_step *step, uint32_t acceptor)
{
    struct tn__explore_cluster next = *step->from;
    struct tn__lease_acceptor object = tn__explore_acceptor_unpack(&next, acceptor);
    uint8_t owner = next.acceptors[acceptor].accepted != 0
                        ? next.owner[next.acceptors[acceptor].accepted - 1]
                        : 0;
    if (!tn__explore_has(step->lease, TN_EXPLORE_REPORT) || owner == 0) {
        return;
    }
    const struct tn__explore_proposer *process = &next.proposers[tn__explore_owner_proposer(owner)];
    bool has_ended =
        process->down != 0 || process->incarnation > tn__explore_owner_incarnation(owner);
    if (has_ended && tn__lease_acceptor_release(&object, object.accepted)) {
        tn__explore_acceptor_pack(&next, acceptor, &object);
        tn__explore_step_emit(step, &next, TN_EXPLORE_EVENT_REPORT, acceptor, 0, 0);
    }
}

/* What the memory of an acceptor held is gone; the disk keeps the ceiling it has, and what was
 * being written is lost (that it was not is the event of its completion before the crash). */
static void acceptor_forgets(const struct tn__explore_lease *lease,
                             struct tn__explore_cluster *cluster, uint32_t acceptor)
{
    struct tn__explore_acceptor *packed = &cluster->acceptors[acceptor];
    packed->held = 0;
    packed->promised = 0;
    packed->accepted = 0;
    packed->deadline = 0;
    if (tn__explore_has_file(lease)) { /* J7 */
        const struct tn__explore_write disk =
            tn__explore_file_unpack(lease, cluster, acceptor).disk;
        uint64_t ceiling = tn__explore_ceiling(disk.ceiling);
        const struct tn__explore_file file = {
            .ceiling = {.durable = ceiling, .pending = ceiling},
            .voter = {.version = disk.version, .moving = disk.version},
            .disk = disk,
        };
        tn__explore_file_pack(lease, cluster, acceptor, &file);
    }
}

/* A4 begins, and F2: the floor. */
static void acceptor_restarts(const struct tn__explore_lease *lease,
                              struct tn__explore_cluster *cluster, uint32_t acceptor)
{
    struct tn__explore_acceptor *packed = &cluster->acceptors[acceptor];
    tn_time now = tn__explore_acceptor_now(lease, cluster, acceptor);
    tn_time end = now + lease->config->restart_wait_ticks; /* A4 */
    packed->restart_wait = (uint8_t)(end > now ? end : 0);
    if (tn__explore_has(lease, TN_EXPLORE_FENCED)) {
        struct tn__explore_file file = tn__explore_file_unpack(lease, cluster, acceptor);
        struct tn__lease_acceptor object = {.promised =
                                                tn__ceiling_floor(file.ceiling.durable)}; /* F2 */
        tn__explore_acceptor_pack(cluster, acceptor, &object);
    }
}

static void acceptor_crashes(const struct tn__explore_step *step, uint32_t acceptor)
{
    struct tn__explore_cluster next = *step->from;
    struct tn__explore_acceptor *packed = &next.acceptors[acceptor];
    enum tn__explore_event_kind kind = TN_EXPLORE_EVENT_CRASH_ACCEPTOR;
    if (!tn__explore_has(step->lease, TN_EXPLORE_CRASH)) {
        return;
    }
    if (tn__explore_has(step->lease, TN_EXPLORE_ENDLESS)) {
        acceptor_forgets(step->lease, &next, acceptor);
        acceptor_restarts(step->lease, &next, acceptor);
    } else if (packed->restart_wait != TN_EXPLORE_DOWN) {
        acceptor_forgets(step->lease, &next, acceptor);
        packed->restart_wait = TN_EXPLORE_DOWN;
    } else {
        acceptor_restarts(step->lease, &next, acceptor);
        kind = TN_EXPLORE_EVENT_RESTART_ACCEPTOR;
    }
    tn__explore_step_emit(step, &next, kind, acceptor, 0, 0);
}

/* ---- Time and the network -------------------------------------------------------------------- */

/* RATES. A clock ticks at most once a moment, and at least rate_slow times in any rate_fast moments
 * on end; `past` has a bit for each of the last rate_fast - 1 moments. May it stand still now? */
static bool may_stand_still(const struct tn__explore_lease_config *config, uint32_t past)
{
    return (uint32_t)__builtin_popcount(past) >= config->rate_slow;
}

static uint32_t past_after(const struct tn__explore_lease_config *config, uint32_t past,
                           uint32_t ticked)
{
    return (past << 1 | ticked) & ((1U << (config->rate_fast - 1)) - 1);
}

/* Every clock that `ticking` names moves, proposers first. False if another one had to as well. */
static bool move_clocks(const struct tn__explore_lease_config *config,
                        struct tn__explore_cluster *cluster, uint32_t ticking)
{
    for (uint32_t i = 0; i < config->proposers; i++, ticking >>= 1) {
        struct tn__explore_proposer *packed = &cluster->proposers[i];
        uint32_t ticked = ticking & 1U;
        if (ticked == 0 && !may_stand_still(config, packed->past)) {
            return false;
        }
        packed->clock = (uint8_t)(packed->clock + ticked);
        packed->past = (uint8_t)past_after(config, packed->past, ticked);
    }
    for (uint32_t i = 0; i < config->acceptors; i++, ticking >>= 1) {
        struct tn__explore_acceptor *packed = &cluster->acceptors[i];
        uint32_t ticked = ticking & 1U;
        if (ticked == 0 && !may_stand_still(config, packed->file)) {
            return false;
        }
        packed->clock = (uint8_t)(packed->clock + ticked);
        packed->file = (uint16_t)past_after(config, packed->file, ticked);
    }
    return true;
}

static void ticks(const struct tn__explore_step *step)
{
    const struct tn__explore_lease_config *config = step->lease->config;
    bool endless = tn__explore_has(step->lease, TN_EXPLORE_ENDLESS);
    if (!endless && step->from->now >= config->horizon) {
        return;
    }
    bool rates = tn__explore_has(step->lease, TN_EXPLORE_RATES);
    uint32_t choices = rates ? 1U << (config->proposers + config->acceptors) : 1;
    for (uint32_t ticking = 0; ticking < choices; ticking++) {
        struct tn__explore_cluster next = *step->from;
        next.now++;
        if (!rates || move_clocks(config, &next, ticking)) {
            tn__explore_step_emit(step, &next, TN_EXPLORE_EVENT_TICK, 0, ticking, 0);
        }
    }
}

static void drop(const struct tn__explore_step *step, uint32_t acceptor, uint32_t position)
{
    struct tn__explore_cluster next = *step->from;
    next.acceptors[acceptor].messages &= ~(1ULL << position);
    tn__explore_step_emit(step, &next, TN_EXPLORE_EVENT_DROP, acceptor, position, 0);
}

static void acceptor_events(const struct tn__explore_step *step, uint32_t acceptor)
{
    const struct tn__explore_acceptor *packed = &step->from->acceptors[acceptor];
    bool down = packed->restart_wait == TN_EXPLORE_DOWN;
    for (uint64_t rest = packed->messages; rest != 0; rest &= rest - 1) {
        uint32_t position = (uint32_t)__builtin_ctzll(rest);
        tn__explore_deliver(step, acceptor, position);
        if (tn__explore_has(step->lease, TN_EXPLORE_DROP)) {
            drop(step, acceptor, position);
        }
    }
    if (tn__explore_has_file(step->lease) && !down) {
        tn__explore_file_events(step, acceptor);
    }
    if (!step->lease->normalise && !down) {
        acceptor_expires(step, acceptor);
    }
    if (!down) {
        acceptor_learns_of_end(step, acceptor);
    }
    if (tn__explore_changes(step->lease) && !down) {
        tn__explore_execute(step, acceptor);
    }
    acceptor_crashes(step, acceptor);
}

void tn__explore_lease_successors(void *context, const void *state, tn__explore_emit *emit,
                                  void *sink)
{
    const struct tn__explore_lease *lease = context;
    struct tn__explore_cluster from = tn__explore_lease_open(lease, state);
    if (from.flaw != TN_EXPLORE_FLAW_NONE) {
        return; /* what follows a broken rule says nothing */
    }
    struct tn__explore_step step = {.lease = lease, .from = &from, .emit = emit, .sink = sink};
    for (uint32_t i = 0; i < lease->config->proposers; i++) {
        proposer_events(&step, i);
    }
    for (uint32_t i = 0; i < lease->config->acceptors; i++) {
        acceptor_events(&step, i);
    }
    ticks(&step);
}

void tn__explore_lease_initial(void *context, tn__explore_emit *emit, void *sink)
{
    const struct tn__explore_lease *lease = context;
    struct tn__explore_cluster cluster;
    memset(&cluster, 0, sizeof(cluster));
    if (tn__explore_has(lease, TN_EXPLORE_RATES)) { /* no clock has stood still yet */
        uint32_t past = (1U << (lease->config->rate_fast - 1)) - 1;
        for (uint32_t i = 0; i < lease->config->proposers; i++) {
            cluster.proposers[i].past = (uint8_t)past;
        }
        for (uint32_t i = 0; i < lease->config->acceptors; i++) {
            cluster.acceptors[i].file = (uint16_t)past;
        }
    }
    if (tn__explore_has_file(lease)) {
        tn__explore_initial_files(lease, &cluster);
    }
    emit(sink, &cluster, tn__explore_event(TN_EXPLORE_EVENT_INITIAL, 0, 0, 0));
}
