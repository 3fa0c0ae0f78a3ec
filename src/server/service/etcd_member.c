/*
 * Can this member serve clients? This file opens the store at startup, and checks its health.
 *
 *   CLOSED   waits for tn__service_opened()
 *   READS    catches up by a linearizable read, with retries
 *   RAISES   only after `tenure recover`: raises the revision above the writes that are lost
 *   FLOORS   after that, or after a restore: raises it above all earlier clusters (recoveries.h)
 *   QUERIES  learns from other members when each lease was last renewed
 *   OVER     startup is complete
 *
 * Opening. At startup the store is stale or empty. It opens for clients after a linearizable read.
 * Without a quorum, no state newer than the member's own is available. So after a failed read, the
 * store opens if it has executed all of its own log. A new member must also have received the log
 * up to the slot at which it joined.
 *
 * Until the store is open, calls are *parked*, and end with "no leader" after a while. etcd's
 * clients do not repeat a write after that error. So while other members serve the store, a parked
 * write gets a refusal after which they try another member. It comes at once if this member has run
 * for an election timeout, and still loads or replays its log.
 *
 * In a rolling restart, operators often stop the next member as soon as this one responds. So calls
 * wait a moment longer, until the member has learned when each lease was last renewed (Y8).
 *
 * Once a member answers a linearizable read, operators assume that it votes and that they can stop
 * another member. So a member that was added as a voter refuses such reads, and writes, until its
 * vote counts.
 *
 * Health. Once a second the service checks whether the member is
 *
 *   LEADERLESS  it has known no leader for three election timeouts;
 *   BEHIND      its log has failed, or it has made no progress on committed slots for three
 *               election timeouts plus two seconds: its disk is full or hangs, or it waits for a
 *               checkpoint;
 *   HALTED      its store executes nothing until the next restart.
 *
 * In these three states, the member sends clients to other members, and ends calls that would
 * otherwise hang. A call has `needs_leader` if its client wants an error when there is no leader.
 *
 *   LEADERLESS  A stream with `needs_leader` ends with "no leader". Any other call that watches the
 *               store also ends if it has `needs_leader`. The remaining calls continue.
 *   BEHIND      Each call that watches the store ends. If it is a stream with `needs_leader`, its
 *               error is "no leader". The remaining calls continue.
 *   HALTED      Calls that need the store end with "server stopped". A new write gets a refusal
 *               after which clients try another member.
 *
 * A short pause lets the leader's lease lapse, and an election follows at once. So no call fails
 * only because no leader is known at this moment. What counts is the time since `led_at`, when the
 * member last knew one. A member learns nothing while its own process is paused, so that time is
 * left out.
 *
 * A member that is isolated, removed or stopping could pass a write on, but might never learn its
 * outcome. So it refuses each new write at once, and the client can safely send it to another
 * member. A member that only lacks a leader waits for one.
 *
 * Proposals and linearizable reads have their own timeouts (etcd_ask.c). These are suspended while
 * the member is *busy* with a long command: it knows a leader, a command has made progress since
 * the last check, and a slot that was committed then is still not executed.
 */
#include "server/service/etcd_renewals.h"

#include "common/base/assert.h"
#include "common/node_base/feature_level.h"
#include "common/base/numbers.h"
#include "common/node_base/recoveries.h"
#include "common/base/text.h"

/*
 * At startup, the member catches up by a linearizable read before it serves clients. These are the
 * timeout of one attempt, and the delay before a failed attempt is retried.
 */
#define OPENING_NS (5 * TN_SECOND)
#define OPENING_PAUSE_NS (50 * TN_MILLISECOND)

/*
 * At startup, client calls wait for the member to learn when each lease was last renewed. They wait
 * at most this long after a leader is known, and at most OPENING_NS in total.
 */
#define FIRST_AGE_QUERY_NS (500 * TN_MILLISECOND)

/* The member is unhealthy after this many election timeouts in which it knows no leader, or in
 * which it applies none of the committed entries that it lacks. */
#define ELECTIONS_MAX 3U

/* Extra time for one slow execution step or disk write, before the member counts as stalled. */
#define SLOW_COMMAND_NS (2 * TN_SECOND)

/* A timer that is so late shows a pause of the process. */
#define OWN_PAUSE_NS_MIN (100 * TN_MILLISECOND)

/* ---- Opening --------------------------------------------------------------------------------- */

static void await_age_query(struct tn__service *service)
{
    struct tn__etcd_own_state *member = &service->member;
    tn_assert(service->is_open && member->try_at == TN_TIME_NEVER);
    if (service->now < member->ages_until && !tn__service_is_sure(service)) {
        if (!tn__etcd_is_led(service)) {
            member->ages_until =
                tn__smaller(service->now + FIRST_AGE_QUERY_NS, service->opened_at + OPENING_NS);
        }
        member->try_at = service->now + OPENING_PAUSE_NS;
        return;
    }
    member->opening = TN_ETCD_OPENING_OVER;
    for (struct tn__etcd_call *call = service->calls; call != NULL; call = call->older) {
        tn__etcd_unpark(call);
    }
}

void tn__etcd_member_has_ages(struct tn__service *service)
{
    if (service->member.opening == TN_ETCD_OPENING_QUERIES) {
        service->member.try_at = service->now;
    }
}

/*
 * Open the store for clients. Their calls first wait until the member has learned when each lease
 * was last renewed. Without a quorum it cannot learn that, so they do not wait.
 */
static void open_for_clients(struct tn__service *service, bool has_majority)
{
    tn_assert(!service->is_open && service->member.try_at == TN_TIME_NEVER);
    service->member.opening = TN_ETCD_OPENING_QUERIES;
    service->member.led_at = service->now;
    service->member.kept_up_at = service->now;
    service->is_open = true;
    service->opened_at = service->now;
    service->keeper.chore_at = service->now;
    service->tick_at = service->now + TN_ETCD_TICK_NS;
    tn__etcd_renewals_hasten(service);
    TN__HOST(service, report_open);
    tn__etcd_lock(service);
    tn__etcd_look_at_standing(service);
    bool has_leases = tn__kv_lease_after(service->kv, 0) != 0;
    tn__etcd_unlock(service);
    service->member.ages_until = has_majority && has_leases ? service->now + FIRST_AGE_QUERY_NS : 0;
    tn__etcd_try_opening(service); /* the calls above may have got the ages, and set try_at */
    tn__etcd_wake_leader_waiters(service);
}

static struct tn__kv_status read_store_status(struct tn__service *service)
{
    struct tn__kv_status status;
    tn__etcd_lock(service);
    tn__kv_status(service->kv, &status);
    tn__etcd_unlock(service);
    return status;
}

static void log_raised_revision(struct tn__service *service, int64_t revision)
{
    char line[128];
    struct tn__text text;
    tn__text_init(&text, line, sizeof(line));
    tn__text_add(&text, "after the restore or recovery, the store continues at revision %lld",
                 (long long)revision);
    TN__HOST_WITH(service, log, false, line);
}

/* G4: each member that finds the floor missing proposes it. The first command counts. */
static void open_above_floor(struct tn__service *service, bool has_majority)
{
    const struct tn__group_view view = tn__etcd_view(service);
    struct tn__etcd_own_state *member = &service->member;
    const struct tn__kv_status status = read_store_status(service);
    bool has_awaited_raise = member->opening != TN_ETCD_OPENING_READS;
    member->opening = TN_ETCD_OPENING_FLOORS;
    if (!status.needs_floor) {
        if (has_awaited_raise) {
            log_raised_revision(service, status.revision);
        }
        open_for_clients(service, has_majority);
    } else {
        const struct tn__kv_floor request = {
            tn__revision_floor(view.roster->ceiling, TN_FEATURE_LOW_FLOOR, status.revision)};
        tn__kv_command(TN_KV_RAISE_TO_FLOOR, &request, service->options.memory,
                       &member->ask.command);
        tn__etcd_propose_once(&member->ask, OPENING_NS);
    }
}

static bool has_own_state(const struct tn__group_view *view)
{
    return view->has_joined && view->committed > 0 && view->standing.executed >= view->committed &&
           !view->needs_checkpoint;
}

/*
 * The linearizable read at startup has ended: retry it, or go on opening the store. After `tenure
 * recover`, clients may know revisions that only the lost members had, so the revision is first
 * raised above those. Raising it twice does no harm.
 */
static void take_catching_up(struct tn__service *service, bool is_latest)
{
    struct tn__etcd_own_state *member = &service->member;
    const struct tn__group_view view = tn__etcd_view(service);
    if (!is_latest && !has_own_state(&view)) {
        member->try_at = service->now + OPENING_PAUSE_NS;
    } else if (view.was_recovered) {
        member->opening = TN_ETCD_OPENING_RAISES;
        tn__etcd_try_opening(service);
    } else {
        open_above_floor(service, is_latest);
    }
}

static void on_opening_done(struct tn__etcd_ask *ask, enum tn__etcd_error error)
{
    struct tn__service *service = ask->service;
    tn_assert(ask == &service->member.ask && !service->is_open);
    tn__etcd_ask_clear(ask);
    if (tn__etcd_view(service).has_halted) {
        /* The store has halted, so it is not opened for clients. */
    } else if (service->member.opening == TN_ETCD_OPENING_READS) {
        take_catching_up(service, error == TN_ETCD_ERROR_NONE);
    } else if (error == TN_ETCD_ERROR_NONE) {
        open_above_floor(service, true);
    } else {
        service->member.try_at = service->now + OPENING_PAUSE_NS;
    }
}

void tn__etcd_try_opening(struct tn__service *service)
{
    struct tn__etcd_own_state *member = &service->member;
    member->try_at = TN_TIME_NEVER;
    if (member->opening == TN_ETCD_OPENING_QUERIES) {
        await_age_query(service);
    } else if (member->opening == TN_ETCD_OPENING_FLOORS) {
        open_above_floor(service, true);
    } else if (member->opening == TN_ETCD_OPENING_RAISES) {
        tn__kv_command(TN_KV_RAISE, &(uint8_t){0}, service->options.memory, &member->ask.command);
        tn__etcd_propose_once(&member->ask, OPENING_NS);
    } else {
        tn_assert(member->opening == TN_ETCD_OPENING_READS);
        tn__etcd_read_once(&member->ask, OPENING_NS);
    }
}

void tn__service_opened(struct tn__service *service, tn_time now)
{
    tn_assert(service->member.opening == TN_ETCD_OPENING_CLOSED);
    tn__etcd_event_begin(service, now);
    service->member.opening = TN_ETCD_OPENING_READS;
    service->member.ask = (struct tn__etcd_ask){.service = service, .done = on_opening_done};
    tn__etcd_try_opening(service);
    tn__etcd_event_end(service);
}

/* ---- Health ---------------------------------------------------------------------------------- */

static tn_time patience_of(const struct tn__service *service)
{
    return ELECTIONS_MAX * service->options.election_ns;
}

void tn__etcd_discount_pause(struct tn__service *service, tn_time now)
{
    if (now < service->now + OWN_PAUSE_NS_MIN) {
        return;
    }
    tn_time due = tn__larger(service->now, tn__service_deadline(service));
    if (due <= now - OWN_PAUSE_NS_MIN) {
        service->member.led_at += now - due;
        service->member.kept_up_at += now - due;
    }
}

bool tn__etcd_expects_leader(const struct tn__service *service)
{
    tn_time until = service->member.led_at + tn__etcd_hold(service->options.election_ns);
    return (service->is_open && service->now < until) || tn__etcd_is_led(service);
}

static void set_busy(struct tn__service *service, bool is_busy)
{
    bool was_busy = service->member.is_busy;
    service->member.is_busy = is_busy;
    if (is_busy) {
        service->renewals.line.asked_at = service->now; /* Y11 */
    } else if (was_busy) {
        /*
         * The slow command has ended. Proposals sent while it ran have a long timeout. Cancel the
         * attempts in flight, which makes each proposal retry with the normal timeout.
         */
        tn__etcd_cancel_attempts(service);
    }
}

/*
 * Check this member's health. A stall in executing the log is timed from the first check that finds
 * it, because the whole process may have been paused before that check.
 */
void tn__etcd_find_fitness(struct tn__service *service)
{
    struct tn__etcd_own_state *member = &service->member;
    tn_time now = service->now;
    tn_assert(service->is_open && member->led_at <= now && member->kept_up_at <= now);
    const struct tn__group_view view = tn__etcd_view(service);
    bool lacks = view.standing.executed < view.committed || view.standing.executed < view.ahead;
    bool has_stepped = view.steps != member->steps;
    bool is_led = view.owner != 0;
    if (is_led) {
        member->led_at = now;
    } else if (member->has_long_attempts && !tn__etcd_expects_leader(service)) {
        member->has_long_attempts = false;
        tn__etcd_cancel_attempts(service);
    }
    if (!lacks || view.standing.executed + 1 != member->lacked_slot || has_stepped) {
        member->kept_up_at = now;
    }
    set_busy(service, is_led && has_stepped && view.standing.executed < member->committed);
    member->steps = view.steps;
    member->committed = view.committed;
    member->lacked_slot = lacks ? view.standing.executed + 1 : 0;
    bool is_behind =
        view.has_failed || now >= member->kept_up_at + patience_of(service) + SLOW_COMMAND_NS;
    member->last_health = view.has_halted                                ? TN_ETCD_HALTED
                          : is_behind                                    ? TN_ETCD_BEHIND
                          : now >= member->led_at + patience_of(service) ? TN_ETCD_LEADERLESS
                                                                         : TN_ETCD_FIT;
}

/*
 * Must a call that requires a leader fail? Never while a leader is known. Otherwise it fails if the
 * last health check has failed. A call that has just arrived (`is_new`) fails even on a healthy
 * member once an election is overdue, except between startup and the first election.
 */
static bool lacks_leader(const struct tn__service *service, bool is_new)
{
    const struct tn__etcd_own_state *member = &service->member;
    bool is_due = member->last_health != TN_ETCD_FIT ||
                  (is_new && member->has_had_leader && !tn__etcd_expects_leader(service));
    tn_assert(!is_due || service->is_open);
    return is_due && !tn__etcd_is_led(service);
}

/* etcd's clients repeat a read or a stream after "server stopped" or "no leader", but not these. */
static bool is_write_to_store(const struct tn__etcd_call *call)
{
    enum tn__right right = call->route->right;
    return (right == TN_RIGHT_WRITE || right == TN_RIGHT_ROOT_WRITE || right == TN_RIGHT_USERS) &&
           (call->route->traits & (TN_ETCD_NEEDS_STORE | TN_ETCD_STREAMS)) == TN_ETCD_NEEDS_STORE;
}

static enum tn__etcd_error error_of_halt(const struct tn__etcd_call *call, bool has_no_effect)
{
    return is_write_to_store(call) && has_no_effect ? TN_ETCD_ERROR_HALTED : TN_ETCD_ERROR_STOPPED;
}

enum tn__etcd_error tn__etcd_parked_error(const struct tn__etcd_call *call)
{
    const struct tn__service *service = call->service;
    tn_assert(call->state == TN_ETCD_PARKED && !service->is_open);
    const struct tn__group_view view = tn__etcd_view(service);
    tn_time election_ns = service->options.election_ns;
    bool sends_away = view.is_served_elsewhere && is_write_to_store(call);
    bool opens_late = !view.has_replayed && service->now >= view.started_at + election_ns;
    bool is_overdue = service->now >= call->begun_at + tn__etcd_hold(election_ns);
    if (!(is_overdue || (sends_away && opens_late)) ||
        TN__HOST_WITH(service, awaits_first_leader, call->begun_at)) {
        return TN_ETCD_ERROR_NONE;
    }
    return sends_away ? TN_ETCD_ERROR_NOT_OPEN : TN_ETCD_ERROR_NO_LEADER;
}

/*
 * Return the error, if any, with which this member must end the call. If the store has stopped
 * executing commands (halted), a call with a proposal in flight gets no error: it waits for its
 * outcome. A call that requires a leader normally gets "no leader" when there is none. That error
 * promises that the call had no effect. A call that waits for a lock has already put its key, so it
 * gets a timeout error instead.
 */
enum tn__etcd_error tn__etcd_obstacle(const struct tn__etcd_call *call, bool is_new)
{
    const struct tn__service *service = call->service;
    uint8_t traits = call->route->traits;
    bool follows = (traits & TN_ETCD_FOLLOWS) != 0;
    bool has_no_effect = is_new || call->state == TN_ETCD_PARKED || (traits & TN_ETCD_STREAMS) != 0;
    bool is_behind = follows && service->member.last_health == TN_ETCD_BEHIND;
    tn_assert(tn__etcd_is_open(call));
    if ((traits & TN_ETCD_NEEDS_STORE) != 0 && tn__etcd_brief_view(service).has_halted) {
        return tn__etcd_awaits_outcome(call) ? TN_ETCD_ERROR_NONE
                                             : error_of_halt(call, has_no_effect);
    }
    if (call->needs_leader && (is_behind || lacks_leader(service, is_new))) {
        return has_no_effect ? TN_ETCD_ERROR_NO_LEADER
               : follows     ? TN_ETCD_ERROR_TIMEOUT
                             : TN_ETCD_ERROR_NONE;
    }
    if (is_behind) {
        return has_no_effect ? TN_ETCD_ERROR_STOPPED : TN_ETCD_ERROR_TIMEOUT;
    }
    return TN_ETCD_ERROR_NONE;
}

enum tn__etcd_error tn__etcd_write_refusal(const struct tn__service *service)
{
    const struct tn__group_view view = tn__etcd_brief_view(service);
    return view.has_left                        ? TN_ETCD_ERROR_REMOVED
           : view.is_stopping                   ? TN_ETCD_ERROR_STOPPING
           : view.has_halted                    ? TN_ETCD_ERROR_HALTED
           : view.is_isolated                   ? TN_ETCD_ERROR_ISOLATED
           : TN__HOST(service, waits_for_space) ? TN_ETCD_ERROR_DISK_FULL
                                                : TN_ETCD_ERROR_NONE;
}

bool tn__etcd_awaits_vote(struct tn__service *service)
{
    struct tn__etcd_own_state *member = &service->member;
    if (!member->serves_latest) {
        const struct tn__group_view view = tn__etcd_view(service);
        member->serves_latest =
            !service->is_open || !view.awaits_vote[tn__service_calling(service)];
    }
    return !member->serves_latest;
}

bool tn__service_sends_away(const struct tn__service *service, tn_time connected_at, tn_time now)
{
    return service->member.last_health != TN_ETCD_FIT && now >= connected_at + patience_of(service);
}

void tn__etcd_member_check(const struct tn__service *service)
{
    const struct tn__etcd_own_state *member = &service->member;
    bool opens =
        member->opening != TN_ETCD_OPENING_CLOSED && member->opening != TN_ETCD_OPENING_OVER;
    tn_assert(service->is_open == (member->opening >= TN_ETCD_OPENING_QUERIES));
    tn_assert(opens || (member->ask.state == TN_ETCD_ASK_IDLE && member->try_at == TN_TIME_NEVER));
    tn_assert(member->ask.state == TN_ETCD_ASK_IDLE || member->try_at == TN_TIME_NEVER);
    tn_assert(service->is_open || (member->last_health == TN_ETCD_FIT && !member->has_had_leader));
    tn_assert(!service->is_open || service->tick_at != TN_TIME_NEVER);
}
