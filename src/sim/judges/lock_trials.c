/* Fault-free tests of locks. lock_trials.h lists the guarantees that they check. */
#include "sim/judges/lock_trials.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "common/base/random.h"
#include "paxos/lease/quorum.h"
#include "sim/judges/allowances.h"

#define ENTRANTS_MAX 6U
#define TURNS_EACH 3U
#define CHURN_STEPS 40U

/* Time limits, in lease durations: for the answer to a try-lock, and for a waiter to get the lock.
 * Before a member grants a lock to its client, a majority must vote to lease the lock to that
 * member. Each vote is binding for one lease duration. The limits are long because competing
 * members can split the votes, and then none wins until those votes expire. */
#define TRY_LEASES 8U
#define TURN_LEASES 10U

/* The maximum number of times that the clients of one member may get a lock while a client of
 * another member waits for it. Members normally take turns. But the order is random until they know
 * of each other's waiting clients, and a member may lose its turn to an attempt in flight. */
#define OVERTAKEN_MAX 3U

/* A member ends a connection after 3 s of silence (node/net/peers.h). */
#define SILENCE_NS_MAX (4 * TN_SECOND)

/* One simulated client that competes for the lock in a test. */
struct entrant {
    uint32_t process;
    uint32_t turns; /* locks that it was granted in this trial */
    uint8_t priority;
    bool is_waiting;
    bool is_holding;
    enum tn__client_verdict verdict; /* result of its last request */
    tn_time asked;
    tn_time answered;
    /* Indexed by member: how often a client of that member has got the lock while this client
     * waited. The check is for fairness between members, so the counts are reset when any client of
     * this client's member gets the lock. */
    uint32_t overtaken[TN_MEMBERS_MAX];
};

struct tn__lock_trials {
    struct tn__world *world;
    struct tn__lock_clients *clients;
    struct tn__lock_trials_options options;
    uint64_t random;
    uint32_t voters[TN_MEMBERS_MAX]; /* process indexes of the running voters, shuffled */
    uint32_t voters_count;
    struct entrant entrants[ENTRANTS_MAX];
    uint32_t entrants_count;
    /* When a member first got the lock's lease in this test; TN_TIME_NEVER: none has. */
    tn_time won;
    /* Since when a client has waited while no client holds the lock; TN_TIME_NEVER: not now. */
    tn_time free_since;
    tn_time hold_ns;  /* how long a client holds the lock */
    tn_time think_ns; /* between a release and the next request */
    bool repeats;     /* the clients release the lock after hold_ns, and request it again */
};

typedef bool trial_condition(const struct tn__lock_trials *trials);

static uint64_t draw(struct tn__lock_trials *trials, uint64_t bound)
{
    return tn__random_below(&trials->random, bound);
}

static void run_for(struct tn__lock_trials *trials, tn_time span)
{
    tn__world_run(trials->world, trials->world->now + span);
}

static void run_until(struct tn__lock_trials *trials, trial_condition *is_over, tn_time limit)
{
    struct tn__world *world = trials->world;
    tn_time until = world->now + limit;
    while (world->violations.count == 0 && !is_over(trials) && tn__world_step(world, until)) {
    }
}

/* The lease time counts as a client gets it, less the drift. The margin of 1 % keeps the worlds
 * that are at this limit. */
bool tn__lock_trials_has_ten_round_trips(const struct tn__world *world,
                                         const struct tn__lock_trials_options *options)
{
    tn_time lease_ns = tn__lease_clients_valid(0, tn__lock_trials_lease_time(world),
                                               world->options.lease.drift_ppm);
    return lease_ns + lease_ns / 100 >= 20 * (options->delay_ns + options->step_ns);
}

tn_time tn__lock_trials_lease_time(const struct tn__world *world)
{
    tn_time shortest = world->options.lease.tables[0].proposer_ns;
    for (uint32_t process = 0; process < world->nodes_count; process++) {
        if (tn__world_runs(world, process) && tn__world_is_member(world, process)) {
            shortest = tn__smaller(shortest, world->processes[process].lease_ns);
        }
    }
    return shortest;
}

static bool lacks_link(const struct tn__world *world, uint32_t process)
{
    return world->conditions.of[process].missing != 0;
}

static bool is_link_missing(const struct tn__lock_trials *trials)
{
    bool is_missing = false;
    for (uint32_t i = 0; i < trials->voters_count; i++) {
        is_missing = is_missing || lacks_link(trials->world, trials->voters[i]);
    }
    return is_missing;
}

/* Check lock.prompt. Call this after each change of a client's state. */
static void judge_promptness(struct tn__lock_trials *trials)
{
    bool is_wanted = false;
    bool is_held = false;
    for (uint32_t i = 0; i < trials->entrants_count; i++) {
        is_wanted = is_wanted || trials->entrants[i].is_waiting;
        is_held = is_held || trials->entrants[i].is_holding;
    }
    tn_time now = trials->world->now;
    tn_time since = tn__smaller(trials->free_since, now);
    trials->free_since = is_wanted && !is_held ? since : TN_TIME_NEVER;
    tn_time delay = trials->options.delay_ns + trials->options.step_ns;
    bool is_short = !tn__lock_trials_has_ten_round_trips(trials->world, &trials->options);
    bool may_wait = is_link_missing(trials) && now - since <= 2 * trials->options.lease_ns;
    if (now - since > TN_LOCK_FREE_DELAYS_MAX * delay &&
        !TN_ALLOWS(trials->world, MISSING_LINK, may_wait) &&
        !TN_ALLOWS(trials->world, SHORT_LEASE, is_short)) {
        tn__world_object(trials->world, TN_WORLD_NONE, "lock.prompt",
                         "a name is free for %u message delays while a client waits for it",
                         (uint32_t)((now - since) / delay));
    }
}

/* ---- Clients --------------------------------------------------------------------------------- */

static void acquire(struct tn__lock_trials *trials, uint32_t number, tn_time wait_ns)
{
    struct entrant *entrant = &trials->entrants[number];
    entrant->is_waiting = true;
    entrant->asked = trials->world->now;
    judge_promptness(trials);
    const struct tn__scripted_acquire request = {.process = entrant->process,
                                                 .priority = entrant->priority,
                                                 .wait_ns = wait_ns,
                                                 .ttl_ns =
                                                     2ULL * TURN_LEASES * trials->options.lease_ns};
    tn__lock_clients_acquire(trials->clients, number, &request);
}

static void leave(struct tn__lock_trials *trials, uint32_t number)
{
    struct entrant *entrant = &trials->entrants[number];
    if (entrant->is_waiting || entrant->is_holding) {
        entrant->is_waiting = entrant->is_holding = false;
        judge_promptness(trials);
        /* The lock may have been on its way to this client. */
        if (trials->free_since != TN_TIME_NEVER) {
            trials->free_since = trials->world->now;
        }
        tn__lock_clients_leave(trials->clients, number);
    }
}

static void ask_again(void *context, uint64_t number)
{
    struct tn__lock_trials *trials = context;
    if (trials->repeats) {
        acquire(trials, (uint32_t)number, 2ULL * TURN_LEASES * trials->options.lease_ns);
    }
}

static void end_turn(void *context, uint64_t number)
{
    struct tn__lock_trials *trials = context;
    if (trials->repeats) {
        leave(trials, (uint32_t)number);
        tn__world_wake(trials->world, trials->world->now + trials->think_ns, ask_again, trials,
                       number);
    }
}

/* Check fairness after the member `process` has granted the lock to one of its clients. Each client
 * that waits at another member has then been overtaken once more. Counting starts a little after a
 * client's request, because its member needs a round trip to announce the wait. */
static void judge_turn(struct tn__lock_trials *trials, uint32_t process)
{
    for (uint32_t i = 0; i < trials->entrants_count; i++) {
        struct entrant *other = &trials->entrants[i];
        if (other->process == process || !other->is_waiting) {
            for (uint32_t member = 0; member < TN_MEMBERS_MAX; member++) {
                other->overtaken[member] = 0;
            }
        } else if (trials->world->now > other->asked + 4 * trials->options.delay_ns &&
                   ++other->overtaken[process] > OVERTAKEN_MAX) {
            tn__world_object(trials->world, other->process, "lock.turns",
                             "a member waits while another one grants the name %u times",
                             other->overtaken[process]);
        }
    }
}

static void take_answer(void *context, uint32_t number, const struct tn__client_answer *answer)
{
    struct tn__lock_trials *trials = context;
    struct entrant *entrant = &trials->entrants[number];
    tn_assert(number < trials->entrants_count);
    if (!entrant->is_waiting) {
        return;
    }
    entrant->is_waiting = false;
    entrant->is_holding = answer->kind == TN__CLIENT_GRANTED;
    entrant->turns += entrant->is_holding;
    entrant->verdict = (enum tn__client_verdict)answer->verdict;
    entrant->answered = trials->world->now;
    judge_promptness(trials);
    if (entrant->is_holding && trials->repeats) {
        judge_turn(trials, entrant->process);
        tn__world_wake(trials->world, trials->world->now + trials->hold_ns, end_turn, trials,
                       number);
    }
}

static void note_tenure(void *context)
{
    struct tn__lock_trials *trials = context;
    trials->won = tn__smaller(trials->won, trials->world->now);
}

/* ---- Trials ---------------------------------------------------------------------------------- */

/* A member with a lasting fault may miss its own removal. */
static bool has_kept_vote(const struct tn__world *world, uint32_t process)
{
    struct tn_lease_status own;
    struct tn_lease_status other;
    tn_lease_status(world->processes[process].lease, tn__world_local(world, process), &own);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (tn__world_runs(world, i)) {
            tn_lease_status(world->processes[i].lease, tn__world_local(world, i), &other);
            if (other.configuration > own.configuration &&
                (other.voters & tn__member_bit(own.self)) == 0) {
                return false;
            }
        }
    }
    return true;
}

bool tn__lock_trials_is_voter(const struct tn__world *world, uint32_t process)
{
    struct tn_lease_status status;
    if (!tn__world_runs(world, process) ||
        (tn__world_stays_faulty(world, process) &&
         !(lacks_link(world, process) && has_kept_vote(world, process)))) {
        return false;
    }
    tn_lease_status(world->processes[process].lease, tn__world_local(world, process), &status);
    return tn__world_is_member(world, process) &&
           (status.voters & tn__member_bit(status.self)) != 0;
}

/* Start a test with `count` clients, at different voters as far as there are enough. Returns false
 * if no voter runs, or a violation has already been found. */
static bool begin_trial(struct tn__lock_trials *trials, uint32_t count)
{
    trials->voters_count = 0;
    for (uint32_t process = 0; process < trials->world->nodes_count; process++) {
        if (tn__lock_trials_is_voter(trials->world, process)) {
            uint64_t place = draw(trials, trials->voters_count + 1);
            trials->voters[trials->voters_count++] = trials->voters[place];
            trials->voters[place] = process;
        }
    }
    if (trials->voters_count == 0 || trials->world->violations.count != 0) {
        return false;
    }
    trials->entrants_count = count;
    trials->won = TN_TIME_NEVER;
    for (uint32_t i = 0; i < count; i++) {
        trials->entrants[i] = (struct entrant){.process = trials->voters[i % trials->voters_count]};
    }
    return true;
}

static void end_trial(struct tn__lock_trials *trials)
{
    for (uint32_t i = 0; i < trials->entrants_count; i++) {
        leave(trials, i);
    }
    run_for(trials, trials->options.jitter_ns);
}

static bool are_answered(const struct tn__lock_trials *trials)
{
    bool waits = false;
    for (uint32_t i = 0; i < trials->entrants_count; i++) {
        waits = waits || trials->entrants[i].is_waiting;
    }
    return !waits;
}

static void take_free_name(struct tn__lock_trials *trials)
{
    tn_time two_trips_ns = 4 * trials->options.delay_ns;
    tn_time lease_ns = trials->world->processes[trials->entrants[0].process].lease_ns;
    acquire(trials, 0, 0);
    run_until(trials, are_answered, two_trips_ns + TN_MICROSECOND);
    if (!are_answered(trials) &&
        TN_ALLOWS(trials->world, RENEWED_FIRST, 4 * two_trips_ns > lease_ns)) {
        run_until(trials, are_answered, two_trips_ns);
    }
    if (!trials->entrants[0].is_holding && trials->world->violations.count == 0) {
        tn__world_object(trials->world, trials->entrants[0].process, "lock.fast",
                         "a name that no other client wants is not granted after two round trips");
    }
}

void tn__lock_trials_alone(struct tn__lock_trials *trials)
{
    const struct tn__lock_trials_options *options = &trials->options;
    if (!begin_trial(trials, 2)) {
        return;
    }
    take_free_name(trials);
    run_for(trials, options->delay_ns);
    const struct entrant *other = &trials->entrants[1];
    tn_time wait = draw(trials, 2) * options->lease_ns / 4;
    acquire(trials, 1, wait);
    run_until(trials, are_answered,
              wait != 0 ? 2 * (wait + options->step_ns) : TRY_LEASES * options->lease_ns);
    bool is_timeout = other->verdict == TN__CLIENT_TIMEOUT &&
                      other->answered + 2 * options->step_ns > other->asked + wait / 2;
    if (wait != 0 && !is_timeout && trials->world->violations.count == 0) {
        tn__world_object(trials->world, other->process, "lock.wait",
                         "a wait for a name that stays held does not end at its limit");
    }
    run_for(trials, 2 * options->delay_ns);
    end_trial(trials);
    take_free_name(trials);
    end_trial(trials);
}

static void judge_race(struct tn__lock_trials *trials)
{
    uint32_t winners = 0;
    for (uint32_t i = 0; i < trials->entrants_count; i++) {
        const struct entrant *entrant = &trials->entrants[i];
        winners += entrant->turns;
        /* A client may get the answer "lock is held" up to one message delay before the winning
         * member learns that it has won. The lock is taken once a majority has voted for that
         * member, but the votes still have to reach it. */
        if (entrant->verdict == TN__CLIENT_HELD &&
            entrant->answered + trials->options.delay_ns < trials->won) {
            tn__world_object(trials->world, entrant->process, "lock.held",
                             "a client is told that a name is held, and it had no owner");
        }
        if (entrant->is_waiting || entrant->verdict == TN__CLIENT_NO_QUORUM) {
            tn__world_object(trials->world, entrant->process, "lock.winner",
                             "a majority votes, and a try gets no answer or \"no majority\"");
        }
    }
    if (winners != 1) {
        tn__world_object(trials->world, TN_WORLD_NONE, "lock.winner",
                         "%u clients try a free name, and %u get it", trials->entrants_count,
                         winners);
    }
}

void tn__lock_trials_race(struct tn__lock_trials *trials)
{
    if (!begin_trial(trials, 2 + (uint32_t)draw(trials, ENTRANTS_MAX - 1))) {
        return;
    }
    for (uint32_t i = 0; i < trials->entrants_count; i++) {
        acquire(trials, i, 0);
        run_for(trials, draw(trials, 5 * trials->options.delay_ns / 2));
    }
    run_until(trials, are_answered, TRY_LEASES * trials->options.lease_ns);
    if (trials->world->violations.count == 0) {
        judge_race(trials);
    }
    end_trial(trials);
}

static const struct entrant *find_starved(const struct tn__lock_trials *trials)
{
    for (uint32_t i = 0; i < trials->entrants_count; i++) {
        const struct entrant *entrant = &trials->entrants[i];
        if (entrant->is_waiting &&
            trials->world->now > entrant->asked + TURN_LEASES * trials->options.lease_ns) {
            return entrant;
        }
    }
    return NULL;
}

static bool is_queue_over(const struct tn__lock_trials *trials)
{
    bool have_had_turns = true;
    for (uint32_t i = 0; i < trials->entrants_count; i++) {
        have_had_turns = have_had_turns && trials->entrants[i].turns >= TURNS_EACH;
    }
    return have_had_turns || find_starved(trials) != NULL;
}

/* A link that has just failed loses messages until its connection ends. */
static bool have_silent_connections_ended(const struct tn__lock_trials *trials)
{
    const struct tn__world *world = trials->world;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        tn_member_set missing = world->conditions.of[i].missing;
        if (missing != 0 && tn__world_is_connected(world, i, (uint32_t)__builtin_ctz(missing))) {
            return false;
        }
    }
    return true;
}

void tn__lock_trials_queue(struct tn__lock_trials *trials)
{
    const struct tn__lock_trials_options *options = &trials->options;
    run_until(trials, have_silent_connections_ended, SILENCE_NS_MAX);
    if (!begin_trial(trials, 2 + (uint32_t)draw(trials, ENTRANTS_MAX - 1))) {
        return;
    }
    if (trials->entrants_count > 2 && draw(trials, 2) == 0) {
        /* Put two clients on one member. While one holds the lock, the other waits there. */
        trials->entrants[1].process = trials->entrants[0].process;
    }
    const tn_time holds[] = {options->delay_ns / 8, 4 * options->delay_ns, options->lease_ns / 8};
    trials->hold_ns = holds[draw(trials, 3)];
    trials->think_ns = options->jitter_ns + draw(trials, options->delay_ns);
    trials->repeats = true;
    for (uint32_t i = 0; i < trials->entrants_count; i++) {
        ask_again(trials, i);
        run_for(trials, draw(trials, 8 * options->delay_ns));
    }
    run_until(trials, is_queue_over, (TURNS_EACH + 1ULL) * TURN_LEASES * options->lease_ns);
    const struct entrant *starved = find_starved(trials);
    if (starved != NULL) {
        tn__world_object(trials->world, starved->process, "lock.turns",
                         "a client waits for %u lease times while others take short turns",
                         TURN_LEASES);
    }
    trials->repeats = false;
    end_trial(trials);
    run_for(trials, trials->hold_ns + trials->think_ns); /* let the clients' timers fire */
}

/* An idle client makes a request, a holder releases the lock, and a waiter may give up. */
static void churn_once(struct tn__lock_trials *trials, uint32_t number, bool has_priorities)
{
    struct entrant *entrant = &trials->entrants[number];
    if (entrant->is_holding || (entrant->is_waiting && draw(trials, 2) == 0)) {
        leave(trials, number);
    } else if (!entrant->is_waiting) {
        entrant->process = trials->voters[draw(trials, trials->voters_count)];
        entrant->priority = has_priorities ? (uint8_t)draw(trials, 3) : 0;
        acquire(trials, number, draw(trials, 3) == 0 ? 0 : TURN_LEASES * trials->options.lease_ns);
    }
}

static bool is_held_or_unwanted(const struct tn__lock_trials *trials)
{
    return trials->free_since == TN_TIME_NEVER;
}

void tn__lock_trials_churn(struct tn__lock_trials *trials)
{
    if (!begin_trial(trials, 2 + (uint32_t)draw(trials, ENTRANTS_MAX - 1))) {
        return;
    }
    bool has_priorities = draw(trials, 3) == 0;
    tn_time pause_ns = trials->options.delay_ns << draw(trials, 4) >> 1;
    for (uint32_t i = 0; i < CHURN_STEPS; i++) {
        churn_once(trials, (uint32_t)draw(trials, trials->entrants_count), has_priorities);
        run_for(trials, draw(trials, pause_ns));
        if (draw(trials, 4) == 0) { /* a later request must not hide that the lock is stuck */
            run_until(trials, is_held_or_unwanted, TURN_LEASES * trials->options.lease_ns);
        }
    }
    end_trial(trials);
}

struct tn__lock_trials *tn__lock_trials_new(struct tn__world *world,
                                            struct tn__lock_clients *clients,
                                            const struct tn__lock_trials_options *options)
{
    struct tn__lock_trials *trials = calloc(1, sizeof(*trials));
    tn_assert(trials != NULL);
    trials->world = world;
    trials->clients = clients;
    trials->options = *options;
    trials->random = options->seed;
    trials->free_since = TN_TIME_NEVER;
    tn__lock_clients_listen(clients, &(struct tn__lock_listener){trials, take_answer, note_tenure});
    return trials;
}
