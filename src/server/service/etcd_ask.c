/* Asks: commands and reads of the store's group (service.h).
 *
 *   tn__etcd_propose() --has an id?--no--> register --> propose --> outcome --> done()
 *                              '--yes---------------------^  |
 *                                                         '--'  not known, and there is a leader
 *
 * An operation ends when no member has led for one and a half election timeouts. Otherwise members,
 * disks or the network are slow, and it goes on for as long as etcd's servers wait. With a leader,
 * one attempt to propose gets all that time: a second copy in the log would only commit later, and
 * delay other commands. The health check cancels that attempt if the leader is lost.
 *
 * When another member leads, each command is proposed again at once, since the former leader may
 * have got it and died. All attempts have the same once-only id, so the command is executed once.
 *
 * The id is from the member's pool, unless a client's session owns it. Then the client decides what
 * follows an eviction, as only it knows of its copies at other members. An ask without a command
 * opens a session: it ends after its registration.
 *
 * While the member is busy with a long command (etcd_member.c), the time of a client's ask does not
 * count. An attempt to propose is longer then.
 *
 * The group takes a limited number of commands. Further ones wait in the *backlog*, in their order.
 * That wait does not count as their time while the commands before them succeed.
 *
 * Attempts to read are limited, too. Further reads wait, and then share one attempt. It begins
 * after each of them, so its outcome holds for all. */
#include "server/service/etcd_internal.h"

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "server/kv/kv_unclaimed.h"

/* The longest ask, besides two election timeouts. */
#define ASK_NS_MAX (5 * TN_SECOND)

/* An attempt to propose while the member is busy. It is cancelled when that ends. */
#define BUSY_ATTEMPT_NS (60 * TN_SECOND)

/* Commands wait while so many bytes are under way, or as many commands as ids are kept. */
#define PROPOSED_BYTES_MAX (32U << 20)

/* Reads that share one attempt. All of them are served in the event of its outcome. */
#define SHARING_READS_MAX 16U

/* ---- Once-only ids --------------------------------------------------------------------------- */

/* A new request makes the group refuse the one before, if it was not executed yet. So an id can be
 * used again after an ask whose outcome is not known. */
static void take_once(struct tn__etcd_ask *ask)
{
    struct tn__service *service = ask->service;
    tn_assert(ask->client == 0);
    if (service->once_count > 0) {
        const struct tn__etcd_once *once = &service->once[--service->once_count];
        ask->client = once->client;
        ask->sequence = once->sequence + 1;
    }
}

/* The id of a session never enters the pool (O5). */
static void give_once(struct tn__etcd_ask *ask)
{
    struct tn__service *service = ask->service;
    if (ask->id_owner == TN_ETCD_ID_OF_SESSION) {
        return;
    }
    if (ask->client != 0 && service->once_count < TN_ETCD_ONCE_MAX) {
        service->once[service->once_count++] =
            (struct tn__etcd_once){.client = ask->client, .sequence = ask->sequence};
    }
    ask->client = 0;
}

/* The group has evicted the id. The ids in the pool have mostly been idle for longer, and each
 * would cost a slot before it is found to be evicted, too. So the pool is emptied (O8). */
static void lose_once(struct tn__etcd_ask *ask)
{
    if (ask->id_owner == TN_ETCD_ID_OF_MEMBER) {
        ask->service->once_count = 0;
    }
    ask->client = 0;
}

/* ---- Outcomes -------------------------------------------------------------------------------- */

/* What a client gets for an error that ends the ask. */
static enum tn__etcd_error verdict_of(const struct tn__etcd_ask *ask, int error)
{
    if (ask->may_happen) {
        return TN_ETCD_ERROR_TIMEOUT;
    }
    switch (error) {
    case TN_OK:
        return TN_ETCD_ERROR_NONE;
    case TN_ERROR_BUSY:
        return TN_ETCD_ERROR_TOO_MANY_REQUESTS;
    case TN_ERROR_EVICTED: /* for a member: more commands are under way than the group has ids */
        return ask->id_owner == TN_ETCD_ID_OF_SESSION ? TN_ETCD_ERROR_SESSION_ENDED
                                                      : TN_ETCD_ERROR_TOO_MANY_REQUESTS;
    case TN_ERROR_TOO_LARGE:
        return TN_ETCD_ERROR_TOO_LARGE;
    case TN_ERROR_DISK_FULL:
        return TN_ETCD_ERROR_DISK_FULL;
    case TN_ERROR_UNKNOWN: /* of a registration */
    case TN_ERROR_CANCELLED:
    case TN_ERROR_TIMEOUT:
    case TN_ERROR_NO_QUORUM:
        return tn__etcd_is_led(ask->service) ? TN_ETCD_ERROR_TIMEOUT : TN_ETCD_ERROR_NO_LEADER;
    default:
        return TN_ETCD_ERROR_STOPPED;
    }
}

static tn_time longest_ask(const struct tn__service *service)
{
    return ASK_NS_MAX + 2 * service->options.election_ns;
}

bool tn__etcd_has_patience(const struct tn__service *service, tn_time begun_at)
{
    tn_time election_ns = service->options.election_ns;
    tn_assert(service->now >= begun_at);
    tn_time passed = service->now - begun_at;
    return passed < tn__etcd_hold(election_ns) ||
           (passed < longest_ask(service) && tn__etcd_expects_leader(service));
}

/* Is it worth another attempt? */
static bool may_try_again(const struct tn__etcd_ask *ask, int error)
{
    switch (error) {
    case TN_ERROR_EVICTED: /* the next attempt has another id, which a session must not get (O4) */
        return ask->id_owner == TN_ETCD_ID_OF_MEMBER && !ask->may_happen &&
               tn__etcd_has_patience(ask->service, ask->begun_at);
    case TN_ERROR_CANCELLED: /* tn__etcd_cancel_attempts() */
        return tn__etcd_expects_leader(ask->service) ||
               tn__etcd_has_patience(ask->service, ask->begun_at);
    case TN_ERROR_UNKNOWN:
    case TN_ERROR_NO_QUORUM:
    case TN_ERROR_TIMEOUT:
        return tn__etcd_has_patience(ask->service, ask->begun_at);
    default:
        return false;
    }
}

/* ---- The commands under way ------------------------------------------------------------------ */

static void enlist(struct tn__etcd_ask *ask)
{
    struct tn__service *service = ask->service;
    ask->before = NULL;
    ask->after = service->proposed;
    if (ask->after != NULL) {
        ask->after->before = ask;
    }
    service->proposed = ask;
    service->backlog.proposed_count += 1;
    service->backlog.proposed_bytes += ask->command.length;
}

static void delist(struct tn__etcd_ask *ask)
{
    struct tn__etcd_ask **link =
        ask->before != NULL ? &ask->before->after : &ask->service->proposed;
    tn_assert(*link == ask); /* S5 */
    ask->service->backlog.proposed_count -= 1;
    ask->service->backlog.proposed_bytes -= ask->command.length;
    *link = ask->after;
    if (ask->after != NULL) {
        ask->after->before = ask->before;
    }
}

void tn__etcd_cancel_attempts(struct tn__service *service)
{
    for (struct tn__etcd_ask *ask = service->proposed; ask != NULL; ask = ask->after) {
        TN__HOST_WITH(service, cancel, ask);
    }
}

/* The new leader may not have what was sent to the former one: propose all commands again. */
void tn__service_led(struct tn__service *service, tn_time now)
{
    tn__etcd_event_begin(service, now);
    service->member.has_had_leader = service->is_open;
    service->member.led_at = service->now;
    tn__etcd_cancel_attempts(service);
    tn__etcd_renewals_hasten(service);
    tn__etcd_wake_leader_waiters(service);
    tn__etcd_event_end(service);
}

/* ---- Attempts -------------------------------------------------------------------------------- */

/* The timeout of an attempt that is to last for the rest of its operation. */
static tn_time remaining_time(const struct tn__etcd_ask *ask)
{
    const struct tn__service *service = ask->service;
    tn_time earliest = service->now + tn__etcd_hold(service->options.election_ns);
    return tn__larger(ask->begun_at + longest_ask(service), earliest) - service->now;
}

static void attempt_command(struct tn__etcd_ask *ask)
{
    struct tn__service *service = ask->service;
    if (ask->client == 0 && ask->id_owner == TN_ETCD_ID_OF_MEMBER) {
        take_once(ask);
    }
    ask->state = ask->client == 0 ? TN_ETCD_ASK_REGISTERS : TN_ETCD_ASK_PROPOSES;
    enlist(ask);
    tn_time timeout = tn__etcd_hold(service->options.election_ns);
    if (tn__etcd_is_led(service)) {
        timeout = service->member.is_busy ? BUSY_ATTEMPT_NS : remaining_time(ask);
        service->member.has_long_attempts = true;
    }
    TN__HOST_WITH(service, propose, ask, timeout);
}

/* A read can't be cancelled when the leader is lost, so its first attempt is short. */
static tn_time timeout_of_read(const struct tn__etcd_ask *ask)
{
    tn_time hold_ns = tn__etcd_hold(ask->service->options.election_ns);
    bool is_slow = ask->service->now >= ask->begun_at + hold_ns && tn__etcd_is_led(ask->service);
    return is_slow ? remaining_time(ask) : hold_ns;
}

/* The first read of an attempt goes to the host, and has the others behind it. A host that has
 * stopped gives each outcome at once, which leads here again. */
static void move_reads(struct tn__service *service)
{
    struct tn__etcd_reads *reads = &service->reads;
    if (reads->is_moving) {
        return;
    }
    reads->is_moving = true;
    while (reads->first != NULL && reads->attempts_count < service->options.reads_max) {
        struct tn__etcd_ask *ask = reads->first;
        struct tn__etcd_ask *last = ask;
        for (uint32_t count = 1; count < SHARING_READS_MAX && last->after != NULL; count++) {
            last = last->after;
        }
        reads->first = last->after;
        last->after = NULL;
        reads->attempts_count += 1;
        TN__HOST_WITH(service, read, ask, timeout_of_read(ask));
    }
    reads->is_moving = false;
}

static void attempt_read(struct tn__etcd_ask *ask)
{
    struct tn__etcd_reads *reads = &ask->service->reads;
    ask->state = TN_ETCD_ASK_READS;
    ask->after = NULL;
    *(reads->first != NULL ? &reads->last->after : &reads->first) = ask;
    reads->last = ask;
    move_reads(ask->service);
}

static void end_ask(struct tn__etcd_ask *ask, int error, uint64_t *failed_count)
{
    enum tn__etcd_error verdict = verdict_of(ask, error);
    tn_assert((verdict == TN_ETCD_ERROR_NONE) == (error == TN_OK));
    *failed_count += verdict != TN_ETCD_ERROR_NONE ? 1 : 0;
    ask->state = TN_ETCD_ASK_IDLE;
    ask->done(ask, verdict);
}

static void end_shared_read(struct tn__etcd_ask *ask, int error)
{
    struct tn__etcd_counters *counters = &ask->service->counters;
    if (ask == &ask->service->renewals.survey.ask) { /* it is no client's, and has its own timer */
        end_ask(ask, error, &(uint64_t){0});
    } else if (may_try_again(ask, error)) {
        counters->repeated_reads += 1;
        attempt_read(ask);
    } else {
        end_ask(ask, error, &counters->failed_reads);
    }
}

/* Charge the attempt that has ended to all asks that have shared it. */
static void take_explanation(struct tn__etcd_ask *first)
{
    bool is_shared = first->state == TN_ETCD_ASK_READS;
    for (struct tn__etcd_ask *ask = first; ask != NULL; ask = is_shared ? ask->after : NULL) {
        for (uint32_t i = 0; i < TN_PHASES_END; i++) {
            ask->spent.of[i] += first->explained->of[i];
        }
    }
    first->explained = NULL;
}

/* The attempt keeps its place until the end, so reads that try again share the next one. */
static void end_read_attempt(struct tn__etcd_ask *ask, int error)
{
    struct tn__service *service = ask->service;
    for (struct tn__etcd_ask *after; ask != NULL; ask = after) {
        after = ask->after;
        end_shared_read(ask, error);
    }
    service->reads.attempts_count -= 1;
    move_reads(service);
}

static bool takes_command(const struct tn__etcd_backlog *backlog)
{
    return backlog->proposed_count < TN_ETCD_ONCE_MAX &&
           backlog->proposed_bytes < PROPOSED_BYTES_MAX;
}

void tn__etcd_withdraw(struct tn__etcd_ask *ask)
{
    struct tn__etcd_backlog *backlog = &ask->service->backlog;
    tn_assert(ask->state == TN_ETCD_ASK_WAITS);
    *(ask->before != NULL ? &ask->before->after : &backlog->first) = ask->after;
    *(ask->after != NULL ? &ask->after->before : &backlog->last) = ask->before;
    ask->state = TN_ETCD_ASK_IDLE;
}

/* A host that has stopped gives each outcome at once, which leads here again. */
static void move_backlog(struct tn__service *service)
{
    struct tn__etcd_backlog *backlog = &service->backlog;
    if (backlog->is_moving) {
        return;
    }
    backlog->is_moving = true;
    while (backlog->first != NULL && takes_command(backlog)) {
        struct tn__etcd_ask *ask = backlog->first;
        tn__etcd_withdraw(ask);
        ask->begun_at = tn__larger(ask->begun_at, backlog->executed_at);
        if (tn__etcd_has_patience(service, ask->begun_at)) {
            attempt_command(ask);
        } else {
            end_ask(ask, TN_ERROR_TIMEOUT, &service->counters.failed_commands);
        }
    }
    backlog->is_moving = false;
}

/* The command was executed, maybe from an earlier attempt. False: its result is lost. */
static bool find_result(struct tn__etcd_ask *ask)
{
    struct tn__kv_long_result *result = &ask->result;
    if (result->bytes.length == 0 && result->reading == NULL && result->whole_bytes_max > 0) {
        tn__etcd_lock(ask->service);
        result->reading = tn__kv_claim(ask->service->kv, ask->client, ask->sequence);
        tn__etcd_unlock(ask->service);
    }
    return result->bytes.length > 0 || result->reading != NULL;
}

static bool is_in_flight(void *context, uint64_t client, uint64_t sequence)
{
    const struct tn__etcd_ask *ask = ((const struct tn__service *)context)->proposed;
    while (ask != NULL && (ask->client != client || ask->sequence != sequence)) {
        ask = ask->after;
    }
    return ask != NULL;
}

void tn__etcd_drop_results(struct tn__service *service)
{
    tn_assert(service->is_held);
    tn__kv_drop_unclaimed(service->kv, is_in_flight, service);
}

static void end_command_attempt(struct tn__etcd_ask *ask, int error, uint64_t slot)
{
    bool has_registered = ask->state == TN_ETCD_ASK_REGISTERS && error == TN_OK;
    delist(ask);
    if (ask->state == TN_ETCD_ASK_REGISTERS) {
        tn_assert(!ask->may_happen); /* no attempt with an earlier id can be executed */
        ask->client = has_registered ? slot : 0;
        ask->sequence = 1;
    } else if (error == TN_OK) {
        ask->may_happen = !find_result(ask);
        error = ask->may_happen ? TN_ERROR_DAMAGED : TN_OK;
    } else if (error == TN_ERROR_EVICTED) {
        lose_once(ask);
    } else {
        ask->may_happen = ask->may_happen || error == TN_ERROR_UNKNOWN;
    }
    if ((has_registered && ask->command.length > 0) || may_try_again(ask, error)) {
        attempt_command(ask);
    } else {
        struct tn__service *service = ask->service;
        service->backlog.executed_at = error == TN_OK ? service->now : service->backlog.executed_at;
        give_once(ask);
        end_ask(ask, error, &service->counters.failed_commands);
        move_backlog(service);
    }
}

void tn__service_outcome(struct tn__etcd_ask *ask, int error, uint64_t slot, tn_time now)
{
    struct tn__service *service = ask->service;
    tn_assert(ask->state != TN_ETCD_ASK_IDLE);
    tn__etcd_event_begin(service, now);
    if (ask->explained != NULL) {
        take_explanation(ask);
    }
    if (ask->state == TN_ETCD_ASK_READS) {
        end_read_attempt(ask, error);
    } else if (ask->state == TN_ETCD_ASK_KEEPS) {
        ask->state = TN_ETCD_ASK_IDLE;
        ask->done(ask, error == TN_OK ? TN_ETCD_ERROR_NONE : TN_ETCD_ERROR_TIMEOUT);
    } else {
        end_command_attempt(ask, error, slot);
    }
    tn__etcd_event_end(service);
}

/* ---- Asking ---------------------------------------------------------------------------------- */

static void begin_ask(struct tn__etcd_ask *ask)
{
    tn_assert(ask->service->is_open != (ask == &ask->service->member.ask)); /* S1 */
    tn_assert(ask->service->events_count > 0);
    tn_assert(ask->state == TN_ETCD_ASK_IDLE && ask->done != NULL);
    ask->result.memory = ask->service->options.heap;
    ask->begun_at = ask->service->now;
}

void tn__etcd_propose(struct tn__etcd_ask *ask)
{
    tn_assert((ask->command.length == 0) == tn__etcd_opens_session(ask));
    begin_ask(ask);
    ask->may_happen = false;
    attempt_command(ask);
}

void tn__etcd_propose_in_turn(struct tn__etcd_ask *ask)
{
    struct tn__etcd_backlog *backlog = &ask->service->backlog;
    if (backlog->first == NULL && takes_command(backlog)) {
        tn__etcd_propose(ask);
        return;
    }
    begin_ask(ask);
    ask->may_happen = false;
    ask->state = TN_ETCD_ASK_WAITS;
    ask->before = backlog->last;
    ask->after = NULL;
    *(backlog->last != NULL ? &backlog->last->after : &backlog->first) = ask;
    backlog->last = ask;
}

void tn__etcd_propose_in_session(struct tn__etcd_ask *ask, struct tn__etcd_once session)
{
    tn_assert(ask->client == 0);
    ask->id_owner = TN_ETCD_ID_OF_SESSION;
    ask->client = session.client;
    ask->sequence = session.sequence;
    tn__etcd_propose_in_turn(ask);
}

void tn__etcd_propose_once(struct tn__etcd_ask *ask, tn_time timeout)
{
    tn_assert(ask->command.length > 0 && ask->client == 0 && ask->sequence == 0);
    begin_ask(ask);
    ask->state = TN_ETCD_ASK_KEEPS;
    TN__HOST_WITH(ask->service, propose, ask, timeout);
}

void tn__etcd_read_once(struct tn__etcd_ask *ask, tn_time timeout)
{
    tn_assert(ask->command.length == 0);
    begin_ask(ask);
    ask->state = TN_ETCD_ASK_KEEPS;
    TN__HOST_WITH(ask->service, read, ask, timeout);
}

bool tn__etcd_read(struct tn__etcd_ask *ask)
{
    tn_assert(ask->command.length == 0);
    begin_ask(ask);
    if (!ask->avoids_read_lease && TN__HOST(ask->service, is_current)) { /* it counts as a read */
        return true;
    }
    ask->may_happen = false;
    attempt_read(ask);
    return false;
}

void tn__etcd_ask_clear(struct tn__etcd_ask *ask)
{
    tn_assert(ask->state == TN_ETCD_ASK_IDLE);
    tn__memory_free(ask->service->options.memory, ask->command.bytes);
    tn__memory_free(ask->service->options.heap, ask->result.bytes.bytes);
    if (ask->result.reading != NULL) {
        tn__etcd_lock(ask->service);
        tn__kv_reading_end(ask->result.reading);
        tn__etcd_unlock(ask->service);
    }
    ask->leader_version = 0;
    ask->command = (struct tn__buffer){0};
    ask->result = (struct tn__kv_long_result){0};
}
