/* The request of one step of a registration, and its slot: see registration_task.h. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>

#include "client/public/registration_task.h"
#include "common/base/numbers.h"
#include "common/os/clock.h"

constexpr uint64_t SLOTS_MIN = 16;

/* On a slow network the checks need more slots. So each registration adds its *share* of one. A
 * share rises slowly, because an overload makes checks slow, too. */
constexpr uint64_t SHARES_IN_SLOT = 1024;
constexpr uint64_t SHARE_RISE_MAX = 16;

/* ---- Slots ----------------------------------------------------------------------------------- */

static bool has_free_slot(const struct tn__registrations *all)
{
    return all->checks_count < SLOTS_MIN + all->shares / SHARES_IN_SLOT;
}

static void offer_slot(const struct tn__registrations *all)
{
    if (!TAILQ_EMPTY(&all->due) && has_free_slot(all)) {
        tn__task_wake(&TAILQ_FIRST(&all->due)->task);
    }
}

static void set_share(struct tn_registration *registration, uint64_t share)
{
    registration->all->shares += share - registration->share;
    registration->share = share;
}

int tn__registration_await_slot(struct tn_registration *registration)
{
    struct tn__registrations *all = registration->all;
    if (registration->slot == TN_SLOT_NONE) {
        registration->slot = TN_SLOT_AWAITED;
        TAILQ_INSERT_TAIL(&all->due, registration, in_due);
    }
    if (registration->slot == TN_SLOT_AWAITED && TAILQ_FIRST(&all->due) == registration &&
        has_free_slot(all)) {
        TAILQ_REMOVE(&all->due, registration, in_due);
        registration->slot = TN_SLOT_TAKEN;
        registration->slot_at = tn__clock_now();
        all->checks_count++;
        offer_slot(all);
    }
    return registration->slot == TN_SLOT_TAKEN ? TN_OK : TN_PENDING;
}

void tn__registration_leave_slot(struct tn_registration *registration, bool is_written)
{
    struct tn__registrations *all = registration->all;
    tn__renewal_stop(&registration->renewal);
    registration->sending = TN_SENDING_NOTHING;
    if (registration->slot == TN_SLOT_NONE) {
        return;
    }
    if (registration->slot == TN_SLOT_AWAITED) {
        TAILQ_REMOVE(&all->due, registration, in_due);
    } else {
        all->checks_count--;
    }
    if (is_written) { /* three checks in a TTL, and one in reserve */
        uint64_t needed = (tn__clock_now() - registration->slot_at) * 4 * SHARES_IN_SLOT /
                          registration->decisions.ttl_ns;
        set_share(registration, tn__smaller(needed, registration->share + SHARE_RISE_MAX));
    }
    registration->slot = TN_SLOT_NONE;
    offer_slot(all);
}

void tn__registration_drop_share(struct tn_registration *registration)
{
    set_share(registration, 0);
}

/* ---- Encoding and decoding, under the mutex -------------------------------------------------- */

/* Takes `operation`. */
static struct tn__call_request if_unchanged(const struct tn_registration *registration,
                                            const char *name, json_t *operation)
{
    json_t *body =
        json_pack("{s:[{s:o, s:s, s:s, s:I}], s:[{s:o}]}", "compare", "key",
                  tn__json_encode(registration->key, registration->key_bytes), "target", "MOD",
                  "result", "EQUAL", "mod_revision", (json_int_t)registration->decisions.revision,
                  "success", name, operation);
    return (struct tn__call_request){.path = "/v3/kv/txn", .body = body};
}

static struct tn__call_request make_request(const struct tn_registration *registration,
                                            enum tn__registration_step step)
{
    const char *key = registration->key;
    size_t key_bytes = registration->key_bytes;
    json_int_t lease = registration->lease;
    json_int_t seconds = (json_int_t)(registration->decisions.ttl_ns / TN_SECOND);
    switch (step) {
    case TN_REGISTRATION_DO_GRANT:
        return (struct tn__call_request){.path = "/v3/lease/grant",
                                         .body =
                                             json_pack("{s:I, s:I}", "ID", lease, "TTL", seconds)};
    case TN_REGISTRATION_DO_PUT:
        return (struct tn__call_request){
            .path = "/v3/kv/put", .body = json_deep_copy(registration->put), .is_once = true};
    case TN_REGISTRATION_DO_RENEW:
        return (struct tn__call_request){
            .path = "/v3/lease/keepalive", .body = tn__json_renewal(lease), .defers_login = true};
    case TN_REGISTRATION_DO_READ:
        return (struct tn__call_request){.path = "/v3/kv/range",
                                         .body = tn__json_range(key, key_bytes, false)};
    case TN_REGISTRATION_DO_WRITE:
        return if_unchanged(registration, "request_put", json_deep_copy(registration->put));
    case TN_REGISTRATION_DO_DELETE:
        return if_unchanged(registration, "request_delete_range",
                            tn__json_range(key, key_bytes, false));
    default:
        return (struct tn__call_request){.path = "/v3/lease/revoke",
                                         .body = json_pack("{s:I}", "ID", lease)};
    }
}

static enum tn__registration_outcome judge_pair(struct tn_registration *registration,
                                                const json_t *pair)
{
    int64_t lease = tn__json_integer(pair, "lease");
    tn__registration_note_revision(&registration->decisions,
                                   tn__json_integer(pair, "mod_revision"));
    if (lease != registration->lease) {
        return pair == nullptr ? TN_REGISTRATION_GOT_MISSING
               : lease == 0    ? TN_REGISTRATION_GOT_UNLEASED
                               : tn__registration_find_other(&registration->decisions, lease);
    }
    const char *wanted = tn__json_text(registration->put, "value", "");
    return strcmp(tn__json_text(pair, "value", ""), wanted) == 0 ? TN_REGISTRATION_GOT_SAME
                                                                 : TN_REGISTRATION_GOT_OTHER_VALUE;
}

static enum tn__registration_outcome judge_answer(struct tn_registration *registration,
                                                  enum tn__registration_step step,
                                                  const json_t *answer)
{
    struct tn__registration *decisions = &registration->decisions;
    const json_t *result = json_object_get(answer, "result");
    switch (step) {
    case TN_REGISTRATION_DO_RENEW:
        return tn__json_integer(result, "TTL") > 0
                   ? tn__registration_find_renewed(decisions, tn__json_lease_keys(result))
                   : TN_REGISTRATION_GOT_NO_LEASE;
    case TN_REGISTRATION_DO_READ:
        return judge_pair(registration, json_array_get(json_object_get(answer, "kvs"), 0));
    case TN_REGISTRATION_DO_PUT:
    case TN_REGISTRATION_DO_WRITE:
    case TN_REGISTRATION_DO_DELETE:
        if (step != TN_REGISTRATION_DO_PUT && !tn__json_flag(answer, "succeeded")) {
            return TN_REGISTRATION_GOT_CONFLICT;
        }
        tn__registration_note_revision(decisions, tn__json_revision(answer));
        return TN_REGISTRATION_GOT_OK;
    default:
        return TN_REGISTRATION_GOT_OK;
    }
}

/* Takes `answer`, and then the mutex. The reason of a failed start outlasts its cleanup. */
static int conclude(struct tn_registration *registration, int error, json_t *answer,
                    const char *code, const char *why)
{
    registration->sending = TN_SENDING_NOTHING;
    pthread_mutex_lock(&registration->all->mutex);
    registration->outcome = error == TN_OK ? judge_answer(registration, registration->step, answer)
                                           : tn__registration_outcome_of(error, code);
    json_decref(answer);
    if (error != TN_OK && registration->decisions.state != TN_REGISTRATION_ABORTING) {
        registration->error = error;
        free(registration->why);
        registration->why = strdup(why);
        (void)snprintf(registration->code, sizeof(registration->code), "%s", code);
    }
    return TN_OK;
}

/* ---- A request of its own -------------------------------------------------------------------- */

/* The present step is one of a check or a withdrawal. Only the steps change `state`. */
static bool is_in_check(const struct tn_registration *registration)
{
    enum tn__registration_state state = registration->decisions.state;
    return state > TN_REGISTRATION_WAITING && state < TN_REGISTRATION_REVOKING;
}

static tn_time find_round_ns(const struct tn_registration *registration)
{
    return tn__smaller(registration->client->options.timeout,
                       tn__registration_round_ns(&registration->decisions));
}

static void set_urgent(struct tn__caller *caller, bool is_urgent)
{
    for (uint32_t i = 0; i < caller->nodes_count; i++) {
        caller->nodes[i].is_urgent = is_urgent;
    }
}

/* False: out of memory. */
static bool start_singly(struct tn_registration *registration)
{
    struct tn__registration_request *request = malloc(sizeof(*request));
    struct tn__channel *channel =
        request != nullptr ? tn__channels_take(&registration->client->channels) : nullptr;
    if (channel == nullptr) {
        free(request);
        return false;
    }
    tn_time timeout_ns = 0;
    if (is_in_check(registration) || registration->decisions.state == TN_REGISTRATION_ABORTING) {
        channel->caller.timeout = find_round_ns(registration);
    } else if (!registration->is_one_round || tn__clock_now() >= registration->end) {
        timeout_ns = tn__client_time_left(registration->end);
    }
    set_urgent(&channel->caller, is_in_check(registration));
    pthread_mutex_lock(&registration->all->mutex);
    const struct tn__call_request made = make_request(registration, registration->step);
    pthread_mutex_unlock(&registration->all->mutex);
    request->channel = channel;
    (void)snprintf(request->subject, sizeof(request->subject), "the registration of \"%.300s\"",
                   registration->key);
    channel->caller.subject = request->subject;
    tn__repeated_start(&request->repeated, channel, &made, timeout_ns);
    registration->request = request;
    registration->sending = TN_SENDING_SINGLY;
    return true;
}

static int step_singly(struct tn_registration *registration, struct tn__task *task)
{
    struct tn__registration_request *request = registration->request;
    json_t *answer = nullptr;
    int error = tn__repeated_step(&request->repeated, task, &answer);
    if (error == TN_PENDING) {
        return error;
    }
    if (registration->step == TN_REGISTRATION_DO_RENEW) {
        tn__renewals_note(&registration->client->renewals, task, answer);
    }
    set_urgent(&request->channel->caller, false);
    request->channel->caller.subject = nullptr;
    tn__channels_return(request->channel);
    error = conclude(registration, error, answer, request->repeated.code, request->repeated.why);
    registration->request = nullptr;
    free(request);
    return error;
}

/* ---- A shared renewal ------------------------------------------------------------------------ */

static void share_choice(struct tn_registration *registration)
{
    tn__pool_merge_choice(registration->client->pool, &registration->known,
                          &registration->round.choice);
    registration->known = registration->round.choice;
}

static void start_attempt(struct tn_registration *registration)
{
    tn__renewal_start(&registration->renewal, &registration->client->renewals, &registration->task,
                      (struct tn__renewal_plan){.kind = TN_RENEWAL_OF_LEASE,
                                                .endpoint = registration->round.choice.current,
                                                .id.low = (uint64_t)registration->lease,
                                                .deadline = registration->round.deadline});
}

/* `end` 0: after a whole round. */
static void start_round(struct tn_registration *registration, tn_time end)
{
    const struct tn__round_plan plan = {
        .is_repeatable = true, .whole_ns = find_round_ns(registration), .end = end};
    registration->known = tn__pool_choice(registration->client->pool);
    registration->known.count = registration->client->options.endpoints.count;
    tn__round_begin(&registration->round, &registration->known, plan, tn__clock_now());
    start_attempt(registration);
}

/* TN_RENEW_SINGLY: the step goes on with a request of its own. */
static int step_shared(struct tn_registration *registration, struct tn__task *task)
{
    struct tn__round *round = &registration->round;
    for (;;) {
        struct tn__call_answer answer;
        char why[TN_HTTP_WHY_BYTES];
        int result = tn__renewal_step(&registration->renewal, task, &answer, why);
        if (result == TN_PENDING || result == TN_RENEW_SINGLY) {
            return result;
        }
        bool is_renewed = result == TN_OK && !tn__is_refusal(answer.status, answer.json);
        if (result == TN_OK && !is_renewed) {
            (void)snprintf(why, sizeof(why), "%.100s: %.400s",
                           registration->client->options.endpoints.items[round->choice.current],
                           tn__refusal_message(answer.json));
        }
        const struct tn__round_attempt attempt = {.verdict = is_renewed ? TN_ANSWER_FINAL
                                                                        : TN_ANSWER_ASK_ANOTHER,
                                                  .has_status = answer.status != 0,
                                                  .is_silent = result == TN_ERROR_TIMEOUT,
                                                  .is_witness = registration->renewal.is_witness};
        enum tn__round_step next = tn__round_report(round, attempt, tn__clock_now());
        share_choice(registration);
        if (is_renewed) {
            return conclude(registration, TN_OK, answer.json, "", "");
        }
        json_decref(answer.json);
        if (next == TN_ROUND_ASK_NEXT || next == TN_ROUND_ASK_AGAIN) {
            start_attempt(registration);
        } else if (round->choice.count == 1 && attempt.has_status &&
                   registration->sending == TN_SENDING_SHARED) { /* as in client/calls/send.h */
            registration->sending = TN_SENDING_SHARED_AGAIN;
            start_round(registration, round->deadline);
        } else {
            return conclude(registration, TN_ERROR_TIMEOUT, nullptr, "", why);
        }
    }
}

/* ---- One step -------------------------------------------------------------------------------- */

int tn__registration_send(struct tn_registration *registration, struct tn__task *task)
{
    bool is_kept = task == &registration->task;
    if (registration->sending == TN_SENDING_NOTHING && is_kept &&
        registration->step == TN_REGISTRATION_DO_RENEW && registration->slot == TN_SLOT_NONE &&
        tn__renewals_accept(&registration->client->renewals, task, TN_RENEWAL_OF_LEASE)) {
        registration->sending = TN_SENDING_SHARED;
        start_round(registration, 0);
    }
    if (registration->sending == TN_SENDING_SHARED ||
        registration->sending == TN_SENDING_SHARED_AGAIN) {
        int result = step_shared(registration, task);
        if (result != TN_RENEW_SINGLY) {
            return result;
        }
    }
    if (registration->sending != TN_SENDING_SINGLY) {
        registration->sending = TN_SENDING_AWAITS_SLOT;
        if (is_kept && is_in_check(registration) &&
            tn__registration_await_slot(registration) == TN_PENDING) {
            return TN_PENDING;
        }
        if (!start_singly(registration)) {
            return conclude(registration, TN_ERROR_NO_MEMORY, nullptr, "", "out of memory");
        }
    }
    return step_singly(registration, task);
}
