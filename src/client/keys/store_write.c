/* See store_write.h. */
#define _GNU_SOURCE
#include "client/keys/store_write.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/http/verdict.h"
#include "common/base/numbers.h"
#include "common/os/clock.h"

/* The result of a function that has begun the next state. */
constexpr int GOES_ON = TN_PENDING + 1;

static int fail(struct tn__store_write *write, int error, const char *why)
{
    struct tn__repeated *repeated = &write->reading.repeated;
    (void)snprintf(repeated->why, sizeof(repeated->why), "%s", why);
    repeated->code[0] = '\0';
    return error;
}

static int begin_request(struct tn__store_write *write, enum tn__store_write_state state,
                         const struct tn__call_request *request)
{
    write->state = write->failed = state;
    tn__repeated_start(&write->reading.repeated, write->plan.channel, request,
                       write->plan.timeout_ns);
    return GOES_ON;
}

/* ---- Leases and the write -------------------------------------------------------------------- */

static int grant_or_write(struct tn__store_write *write)
{
    struct tn__ttl_leases *leases = write->plan.leases;
    write->attempt_at = leases->granted == 0 ? tn__clock_now() : write->attempt_at;
    if (leases->granted < leases->count) {
        const struct tn__call_request grant = {.path = "/v3/lease/grant",
                                               .body = tn__ttl_leases_next_grant(leases),
                                               .call_end = write->send_end};
        return begin_request(write, TN_STORE_WRITE_GRANTS, &grant);
    }
    const struct tn__call_request request = {
        .path = write->is_by_member ? TN_CALL_CHECKED_TXN_PATH : write->plan.path,
        .body = json_incref(write->is_by_member ? write->plan.checked : write->plan.body),
        .call_end = write->send_end,
        .is_once = !write->plan.only_reads};
    return begin_request(write, TN_STORE_WRITE_WRITES, &request);
}

static tn_time find_cleanup_ns(const struct tn__store_write *write)
{
    tn_time round_ns = write->plan.channel->caller.timeout;
    return tn__ttl_cleanup_ns(write->plan.timeout_ns != 0 ? write->plan.timeout_ns : round_ns,
                              round_ns);
}

static int begin_writing(struct tn__store_write *write)
{
    if (!write->is_by_member) {
        json_object_del(write->plan.checked, "unchecked");
    }
    write->send_end = write->end;
    if (write->plan.leases->count > 0) {
        write->last_end =
            write->end != 0 ? write->end : tn__deadline_in(write->plan.channel->caller.timeout);
        write->send_end = write->last_end - find_cleanup_ns(write);
    }
    return grant_or_write(write);
}

/* Takes the lock's name. */
static int refuse_deletion(struct tn__store_write *write, struct tn__covered_lock lock)
{
    tn__deletion_explain(write->plan.ranges, lock, write->plan.skip_check,
                         write->reading.repeated.why);
    free(lock.name);
    write->range = lock.range;
    return TN_ERROR_CONFLICT;
}

/* No lease is left that must be revoked. A missing lease of the user would be refused again at
 * once, so then only an attempt that has lasted for the shortest TTL is repeated. */
static int conclude(struct tn__store_write *write)
{
    struct tn__caller *caller = &write->plan.channel->caller;
    if (write->error == TN_ERROR_NOT_FOUND && write->plan.leases->count > 0 &&
        write->may_have_expired) {
        return tn__clock_now() < write->send_end
                   ? grant_or_write(write)
                   : fail(write, TN_ERROR_TIMEOUT,
                          "the TTL has passed before the write reached the store");
    }
    if (write->error == TN_ERROR_CONFLICT && write->is_by_member) {
        tn_time deadline = tn__deadline_in(caller->timeout);
        write->state = TN_STORE_WRITE_SEARCHES;
        tn__deletion_search_start(&write->search, caller, write->plan.ranges,
                                  write->end != 0 ? tn__smaller(write->end, deadline) : deadline);
        return GOES_ON;
    }
    return write->error;
}

/* Has the store executed the puts of this lease? */
static bool has_keys(const struct tn__store_write *write, const struct tn__ttl_lease *lease)
{
    const json_t *branches = write->answer;
    if (branches == nullptr || strcmp(write->plan.path, "/v3/kv/put") == 0) {
        return branches != nullptr;
    }
    if (write->plan.is_nested) {
        const json_t *response = json_array_get(json_object_get(branches, "responses"), 0);
        branches = json_object_get(response, "response_txn");
        if (branches == nullptr) { /* the guard has failed, or its operation is a put */
            return tn__json_flag(write->answer, "succeeded");
        }
    }
    return tn__json_flag(branches, "succeeded") != lease->is_of_else;
}

static int revoke_next(struct tn__store_write *write)
{
    struct tn__ttl_leases *leases = write->plan.leases;
    struct tn__caller *caller = &write->plan.channel->caller;
    while (write->revoked_count < leases->granted && tn__clock_now() < write->revocations_end) {
        const struct tn__ttl_lease *lease = &leases->items[write->revoked_count++];
        if (has_keys(write, lease)) {
            continue;
        }
        const struct tn__call_request request = {
            .method = "POST",
            .path = "/v3/lease/revoke",
            .body = json_pack("{s:I}", "ID", (json_int_t)lease->id),
            .end = tn__smaller(write->revocations_end, tn__deadline_in(caller->timeout))};
        if (request.body != nullptr) {
            write->state = TN_STORE_WRITE_REVOKES;
            tn__send_start(&write->revocation, caller, &request);
            return GOES_ON;
        }
    }
    leases->granted = write->revoked_count = 0;
    return conclude(write);
}

static int step_grant_or_write(struct tn__store_write *write, struct tn__task *task)
{
    write->error = tn__repeated_step(&write->reading.repeated, task, &write->answer);
    if (write->error == TN_PENDING) {
        return TN_PENDING;
    }
    if (write->state == TN_STORE_WRITE_GRANTS &&
        (write->error == TN_OK || write->error == TN_ERROR_CONFLICT)) {
        json_decref(write->answer);
        write->answer = nullptr;
        return grant_or_write(write);
    }
    if (write->error == TN_ERROR_UNKNOWN) {
        return write->error;
    }
    write->may_have_expired =
        !write->plan.names_leases || tn__clock_now() >= write->attempt_at + TN_SECOND;
    write->revocations_end =
        task->is_cancelled ? tn__smaller(write->last_end, tn__deadline_in(find_cleanup_ns(write)))
                           : write->last_end;
    return revoke_next(write);
}

/* No cancellation ends a revocation, and its failure is not reported. */
static int step_revocation(struct tn__store_write *write, struct tn__task *task)
{
    bool is_cancelled = task->is_cancelled;
    task->is_cancelled = false;
    int result = tn__send_step(&write->revocation, task);
    task->is_cancelled = is_cancelled;
    if (result == TN_OK) {
        json_decref(write->revocation.answer.json);
    }
    return result == TN_PENDING ? result : revoke_next(write);
}

/* ---- The check of deletions ------------------------------------------------------------------ */

/* Each page is read at the present revision, so a compaction does no harm. */
static int read_next_page(struct tn__store_write *write)
{
    if (write->page.limit == 0) {
        write->range += write->page.range != nullptr;
        json_decref(write->page.last);
        write->page = (struct tn__page){.range = json_array_get(write->plan.ranges, write->range),
                                        .limit = TN_PAGE_PAIRS_FIRST};
    }
    if (write->page.range == nullptr) {
        return begin_writing(write);
    }
    write->page.revision = 0;
    write->state = TN_STORE_WRITE_READS;
    tn__page_reading_start(&write->reading, write->plan.channel, &write->page,
                           write->end != 0 ? tn__time_until(write->end) : 0);
    return GOES_ON;
}

static int check_pairs(struct tn__store_write *write, const json_t *pairs)
{
    for (size_t i = 0; i < json_array_size(pairs); i++) {
        const json_t *pair = json_array_get(pairs, i);
        struct tn__json_bytes key = tn__json_decode(pair, "key");
        if (key.at == nullptr) {
            return fail(write, TN_ERROR_NO_MEMORY, "out of memory");
        }
        if (tn__deletion_check_finds_lock(pair, key)) {
            return refuse_deletion(write, (struct tn__covered_lock){write->range, key.at});
        }
        free(key.at);
    }
    return TN_OK;
}

static int step_reading(struct tn__store_write *write, struct tn__task *task)
{
    struct tn__repeated *repeated = &write->reading.repeated;
    json_t *answer = nullptr;
    int error = tn__page_reading_step(&write->reading, task, &answer);
    if (error == TN_ERROR_DENIED && strcmp(repeated->code, "forbidden") == 0) {
        size_t used = strlen(repeated->why);
        (void)snprintf(repeated->why + used, sizeof(repeated->why) - used,
                       ". " TN_DELETION_NEEDS_READ, write->plan.skip_check);
    } else if (error == TN_OK) {
        repeated->code[0] = '\0';
        error = check_pairs(write, json_object_get(answer, "kvs"));
    }
    json_decref(answer);
    return error == TN_OK ? read_next_page(write) : error;
}

static int step_question(struct tn__store_write *write, struct tn__task *task)
{
    json_t *answer = nullptr;
    int error = tn__repeated_step(&write->reading.repeated, task, &answer);
    write->is_by_member = tn__deletion_is_by_member(answer);
    json_decref(answer);
    return error != TN_OK        ? error
           : write->is_by_member ? begin_writing(write)
                                 : read_next_page(write);
}

/* ---- The machine ----------------------------------------------------------------------------- */

void tn__store_write_start(struct tn__store_write *write, const struct tn__store_write_plan *plan)
{
    write->plan = *plan;
    write->end = plan->timeout_ns != 0 ? tn__deadline_in(plan->timeout_ns) : 0;
    write->last_end = 0;
    write->is_by_member = false;
    write->answer = nullptr;
    write->range = write->revoked_count = 0;
    write->page = (struct tn__page){};
    const struct tn__call_request question = tn__deletion_question();
    (void)(plan->ranges != nullptr ? begin_request(write, TN_STORE_WRITE_ASKS, &question)
                                   : begin_writing(write));
}

static int step_state(struct tn__store_write *write, struct tn__task *task)
{
    switch (write->state) {
    case TN_STORE_WRITE_ASKS:
        return step_question(write, task);
    case TN_STORE_WRITE_READS:
        return step_reading(write, task);
    case TN_STORE_WRITE_REVOKES:
        return step_revocation(write, task);
    case TN_STORE_WRITE_SEARCHES:
        return tn__deletion_search_step(&write->search, task) == TN_PENDING
                   ? TN_PENDING
                   : refuse_deletion(write, write->search.lock);
    default:
        return step_grant_or_write(write, task);
    }
}

int tn__store_write_step(struct tn__store_write *write, struct tn__task *task, json_t **answer)
{
    int result;
    do {
        result = step_state(write, task);
    } while (result == GOES_ON);
    if (result != TN_PENDING) {
        json_decref(write->page.last);
    }
    if (result == TN_OK) {
        *answer = write->answer;
    }
    return result;
}
