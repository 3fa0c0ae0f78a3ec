/* See forward_trials.h. */
#include "sim/judges/forward_trials.h"

#include "common/base/random.h"
#include "server/locks/lease_forward.h"
#include "sim/judges/allowances.h"

enum { TESTED = 0, RIVAL, CLIENTS_COUNT };

struct forward_trials {
    struct tn__world *world;
    struct tn__lock_clients *clients;
    uint64_t random;
    uint32_t voters[TN_MEMBERS_MAX]; /* shuffled */
    uint32_t voters_count;
    tn_time delay_ns;  /* of a message and a step of the clocks; twice that with a relay */
    tn_time lease_ns;  /* the shortest that a voter uses */
    tn_time least_ns;  /* that a renewal gives: a node renews its lease by half of it (C2, C3) */
    tn_time closed_ns; /* of each port: the next member stops only after a restart wait (A4) */
    tn_time long_ns;   /* longer than any test */
    bool is_answered[CLIENTS_COUNT];
    struct tn__client_answer answers[CLIENTS_COUNT];
};

/* Only answers to requests count, and no events of a session. */
static void take_answer(void *context, uint32_t client, const struct tn__client_answer *answer)
{
    struct forward_trials *trials = context;
    if (!trials->is_answered[client] && answer->kind != TN__CLIENT_LEAVING) {
        trials->is_answered[client] = true;
        trials->answers[client] = *answer;
    }
}

/* The kind of the answer to the client's last request; 0: none has come within that time. */
static uint8_t await_answer(struct forward_trials *trials, uint32_t client, tn_time limit)
{
    tn_time until = trials->world->now + limit + TN_MICROSECOND;
    while (!trials->is_answered[client] && tn__world_step(trials->world, until)) {
    }
    return trials->is_answered[client] ? trials->answers[client].kind : 0;
}

static void run_for(struct forward_trials *trials, tn_time span)
{
    tn__world_run(trials->world, trials->world->now + span);
}

static void acquire(struct forward_trials *trials, uint32_t client, uint32_t process,
                    tn_time wait_ns, bool is_repeated)
{
    const struct tn__scripted_acquire request = {.process = process,
                                                 .wait_ns = wait_ns,
                                                 .ttl_ns = trials->long_ns,
                                                 .is_repeated = is_repeated};
    trials->is_answered[client] = false;
    tn__lock_clients_acquire(trials->clients, client, &request);
}

static uint8_t renew(struct forward_trials *trials, uint32_t process)
{
    trials->is_answered[TESTED] = false;
    tn__lock_clients_renew(trials->clients, TESTED, process);
    return await_answer(trials, TESTED, 2 * trials->delay_ns);
}

static uint8_t release(struct forward_trials *trials, uint32_t client, uint32_t process)
{
    trials->is_answered[client] = false;
    tn__lock_clients_release(trials->clients, client, process);
    return await_answer(trials, client, 2 * trials->delay_ns);
}

static bool expect(struct forward_trials *trials, bool holds, const char *rule, const char *text)
{
    if (!holds && trials->world->violations.count == 0) {
        tn__world_object(trials->world, TN_WORLD_NONE, rule, "%s", text);
    }
    return trials->world->violations.count == 0;
}

static bool hold(struct forward_trials *trials, uint32_t client, uint32_t process, const char *rule)
{
    acquire(trials, client, process, trials->long_ns, false);
    return expect(trials, await_answer(trials, client, trials->long_ns) == TN__CLIENT_GRANTED, rule,
                  "a lock that no other client wants is not granted");
}

static bool try_any_member(struct forward_trials *trials)
{
    if (!hold(trials, TESTED, trials->voters[0], "lock.any")) {
        return false;
    }
    const struct tn__lock_id lock = trials->answers[TESTED].lock;
    uint32_t other = trials->voters[trials->voters_count - 1];
    expect(trials, renew(trials, trials->voters[1]) == TN__CLIENT_GRANTED, "lock.any",
           "a renewal at another member fails, or takes more than a round trip");
    acquire(trials, TESTED, other, tn__random_below(&trials->random, 2) * trials->long_ns, true);
    bool is_found = await_answer(trials, TESTED, 8 * trials->delay_ns) == TN__CLIENT_GRANTED &&
                    tn__lock_equal(trials->answers[TESTED].lock, lock);
    return expect(trials, is_found, "lock.any", "a repeated acquire does not find its lock") &&
           expect(trials, release(trials, TESTED, other) == TN__CLIENT_RELEASED, "lock.any",
                  "a release at another member fails, or takes more than a round trip");
}

/* Either request may be granted. If it is the second one, the first one gets the lock afterwards,
 * and the client repeats it to release that lock. */
static bool try_twin(struct forward_trials *trials)
{
    if (!hold(trials, RIVAL, trials->voters[0], "lock.twin")) {
        return false;
    }
    uint32_t first =
        trials->voters[tn__random_below(&trials->random, 2) * (trials->voters_count - 1)];
    acquire(trials, TESTED, first, trials->long_ns, false);
    run_for(trials, 8 * trials->delay_ns);
    acquire(trials, TESTED, trials->voters[1], trials->long_ns, true);
    run_for(trials, tn__random_below(&trials->random, 8 * trials->delay_ns));
    (void)release(trials, RIVAL, trials->voters[0]);
    tn_time limit = trials->lease_ns / 8 + (TN_LOCK_FREE_DELAYS_MAX + 8) * trials->delay_ns;
    if (!expect(trials, await_answer(trials, TESTED, limit) == TN__CLIENT_GRANTED, "lock.twin",
                "a client that has repeated its acquire waits for itself")) {
        return false;
    }
    (void)release(trials, TESTED, trials->voters[1]);
    run_for(trials, 8 * trials->delay_ns);
    acquire(trials, TESTED, first, trials->long_ns, true);
    (void)await_answer(trials, TESTED, trials->long_ns);
    (void)release(trials, TESTED, first);
    return trials->world->violations.count == 0;
}

/* The client goes on for so long, at all voters but one. `*has_id`: it may renew. */
static bool keep_lock(struct forward_trials *trials, uint32_t closed, tn_time span, bool *has_id)
{
    for (tn_time end = trials->world->now + span; trials->world->now < end;) {
        uint32_t process = trials->voters[tn__random_below(&trials->random, trials->voters_count)];
        tn_time until = tn__lock_clients_until(trials->clients, TESTED);
        if (process == closed) {
            continue;
        }
        if (*has_id) {
            (void)renew(trials, process);
            *has_id = !trials->is_answered[TESTED] ||
                      trials->answers[TESTED].verdict != TN__CLIENT_NO_HOLDING;
        } else {
            acquire(trials, TESTED, process, 0, true);
            *has_id = await_answer(trials, TESTED, trials->lease_ns) == TN__CLIENT_GRANTED;
        }
        if (!expect(trials, trials->world->now < until, "lock.roll",
                    "a client loses its lock while one member after the other stops")) {
            return false;
        }
        run_for(trials, *has_id ? trials->least_ns / 8 : trials->delay_ns);
    }
    return true;
}

/* A change of the lease time stays half done if a member dies during it. */
static bool do_lease_times_differ(const struct forward_trials *trials)
{
    bool differ = false;
    for (uint32_t i = 0; i < trials->voters_count; i++) {
        differ = differ || trials->world->processes[trials->voters[i]].lease_ns != trials->lease_ns;
    }
    return differ;
}

/* Between the voters with these indexes. */
static bool are_linked(const struct forward_trials *trials, uint32_t one, uint32_t other)
{
    tn_member_set missing = trials->world->conditions.of[trials->voters[one]].missing;
    return (missing >> trials->voters[other] & 1U) == 0;
}

/* A member that stops moves its locks to one that is connected. */
static uint32_t pick_successor(const struct forward_trials *trials, uint32_t index)
{
    uint32_t next = (index + 1) % trials->voters_count;
    return trials
        ->voters[are_linked(trials, index, next) ? next : (next + 1) % trials->voters_count];
}

static void try_rolling_stops(struct forward_trials *trials)
{
    bool has_id = true;
    if (TN_ALLOWS(trials->world, TIMES_DIFFER, do_lease_times_differ(trials)) ||
        !hold(trials, TESTED, trials->voters[0], "lock.roll")) {
        return;
    }
    for (uint32_t i = 0; i < trials->voters_count && i < 3; i++) {
        uint32_t process = trials->voters[i];
        tn__lock_clients_close_port(trials->clients, process, pick_successor(trials, i));
        bool is_kept = keep_lock(trials, process, trials->closed_ns, &has_id);
        tn__lock_clients_open_port(trials->clients, process);
        if (!is_kept) {
            return;
        }
    }
    trials->world->counts.lock_rolls++;
    (void)release(trials, TESTED, trials->voters[0]);
}

void tn__forward_trials_run(struct tn__world *world, struct tn__lock_clients *clients,
                            const struct tn__lock_trials_options *options)
{
    struct forward_trials trials = {.world = world,
                                    .clients = clients,
                                    .random = options->seed,
                                    .delay_ns = options->delay_ns + options->step_ns,
                                    .lease_ns = tn__lock_trials_lease_time(world),
                                    .closed_ns = options->lease_ns / 4 * 5,
                                    .long_ns = 20 * options->lease_ns};
    for (uint32_t process = 0; process < world->nodes_count; process++) {
        if (tn__lock_trials_is_voter(world, process) && !tn__world_is_witness(world, process)) {
            uint64_t place = tn__random_below(&trials.random, trials.voters_count + 1);
            trials.voters[trials.voters_count++] = trials.voters[place];
            trials.voters[place] = process;
        }
    }
    bool lacks_relay = trials.voters_count == 2 && !are_linked(&trials, 0, 1);
    if (trials.voters_count < 2 || world->violations.count != 0 ||
        TN_ALLOWS(world, NO_FORWARDING,
                  lacks_relay || !tn__lock_trials_has_ten_round_trips(world, options))) {
        return;
    }
    for (uint32_t i = 0; i < trials.voters_count; i++) {
        if (world->conditions.of[trials.voters[i]].missing != 0) {
            trials.delay_ns = 2 * (options->delay_ns + options->step_ns);
        }
    }
    trials.least_ns =
        tn__lease_clients_valid(0, trials.lease_ns / 2, world->options.lease.drift_ppm);
    tn__lock_clients_listen(clients, &(struct tn__lock_listener){&trials, take_answer, NULL});
    if (try_any_member(&trials) && try_twin(&trials)) {
        try_rolling_stops(&trials);
    }
    tn__lock_clients_listen(clients, &(struct tn__lock_listener){0});
}
