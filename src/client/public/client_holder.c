/* The holders of a name: see tenure/client.h.
 *
 * One endpoint gets all requests of an attempt, so that its answers are judged together:
 *
 *   /v1/status     the tables. etcd has none, and only durable locks
 *   /v1/who        for each table; the member asks the others for their clients
 *   /v1/durable    is there a durable lock? A read of keys would open a store that is not in use
 *   /v3/kv/range   that lock's queue
 *   /v1/plain      only if no holder was found, and a member has not answered
 *
 * A search in one table asks only about that table, and reads no key.
 *
 * The last request needs a majority. So a member that is cut off from a lock's owner, or has just
 * started and has not learned of it, never calls the name free. That request covers only the first
 * table. In another one, a member that reaches a majority but not the owner learns of a new lock
 * only when a third member relays the owner's messages. */
#define _GNU_SOURCE
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/calls/ask.h"
#include "client/locks/exchange.h"
#include "client/locks/leader_locks.h"
#include "client/public/performer.h"
#include "common/locks/other_kind.h"

enum question : uint8_t { STATUS, WHO, DURABLE, QUEUE, PLAIN };

/* What follows an answer. FAILED: the attempt ends with that answer, or with its `result`. */
enum next : uint8_t { ASKED, FOUND, FAILED };

struct search {
    const char *name;  /* NULL: the call has not begun */
    const char *table; /* NULL: all tables, and the durable lock */
    bool has_answer;   /* of any endpoint, in any attempt */
    struct tn__repeated request;

    /* Of the present attempt. */
    struct tn__call_visit *visit;
    enum question question;
    char url[TN_CALL_URL_BYTES];
    int result;                    /* of the last request, as of tn__ask_step() */
    struct tn__call_answer answer; /* of the last request */
    json_t *status;                /* NULL: the server is etcd */
    size_t table_index;
    json_t *first;     /* the answer about the first table, if that has added a holder */
    json_t *holders;   /* objects with `label` in base64, `token` and `table` */
    bool lacks_member; /* a member that may own the name has not answered */
};

/* ---- Requests -------------------------------------------------------------------------------- */

/* A POST of `body`, which is taken, or else a GET. */
static enum next ask(struct search *search, enum question question, const char *path, json_t *body)
{
    search->question = question;
    tn__ask_start(&search->visit->ask, search->visit->node, body != nullptr ? "POST" : "GET", path,
                  body, search->visit->deadline);
    return ASKED;
}

/* `start` is the URL up to the parameter `name`. `table` may be NULL. */
static enum next get(struct search *search, enum question question, const char *start,
                     const char *table)
{
    tn__lock_url(search->url, start, search->name, table);
    return ask(search, question, search->url, nullptr);
}

/* End the attempt, so that the next endpoint is asked. */
static enum next give_up(struct search *search, const char *reason)
{
    struct tn__http *node = search->visit->node;
    (void)snprintf(node->why, sizeof(node->why), "%.100s %.300s", node->endpoint, reason);
    json_decref(search->answer.json);
    search->answer = (struct tn__call_answer){};
    search->result = TN_ERROR_REFUSED;
    return FAILED;
}

static const char *name_table(const struct search *search, size_t index)
{
    const json_t *tables = json_object_get(search->status, "tables");
    return tn__json_text(json_array_get(tables, index), "name", "");
}

static const char *find_asked_table(const struct search *search)
{
    return search->table != nullptr ? search->table : name_table(search, search->table_index);
}

static enum next ask_for_queue(struct search *search)
{
    json_t *request = tn__queue_request(search->name);
    return request != nullptr
               ? ask(search, QUEUE, "/v3/kv/range", request)
               : give_up(search, "was not asked, because this process is out of memory");
}

/* All holders that the endpoint knows of are found. */
static enum next confirm(struct search *search)
{
    if (json_array_size(search->holders) > 0 || !search->lacks_member) {
        return FOUND;
    }
    return tn__json_number(search->status, "restart_wait_ms", 0) > 0
               ? give_up(search, "has just started, and another member does not answer")
               : get(search, PLAIN, "/v1/plain?", nullptr);
}

/* ---- Answers --------------------------------------------------------------------------------- */

#define NO_MEMORY "has answered, but this process is out of memory"

/* Takes `label`. */
static bool add_holder(struct search *search, json_t *label, int64_t token, const char *table)
{
    json_t *holder =
        json_pack("{s:o, s:I, s:s*}", "label", label, "token", (json_int_t)token, "table", table);
    return json_array_append_new(search->holders, holder) == 0;
}

static enum next take_status(struct search *search, bool is_served)
{
    json_t *status = search->answer.json;
    if (!is_served && search->answer.status != 404) {
        return FAILED;
    }
    if (!is_served && search->table == nullptr) {
        return ask_for_queue(search);
    }
    if (json_array_size(json_object_get(status, "tables")) == 0) {
        return give_up(search, tn__json_text(status, "not_ready", "has no tables of locks"));
    }
    search->status = json_incref(status);
    return get(search, WHO, "/v1/who?ask=1&", find_asked_table(search));
}

static enum next take_plain_holder(struct search *search)
{
    json_t *who = search->answer.json;
    const char *label = tn__json_text(json_object_get(who, "holder"), "label", "");
    search->lacks_member |= json_array_size(json_object_get(who, "missing")) > 0;
    if (strcmp(tn__json_text(who, "state", ""), "free") != 0 && strcmp(label, TN_KIND_LABEL) != 0 &&
        !add_holder(search, tn__json_encode(label, strlen(label)), tn__json_number(who, "token", 0),
                    find_asked_table(search))) {
        return give_up(search, NO_MEMORY);
    }
    if (search->table != nullptr) {
        return confirm(search);
    }
    if (search->table_index == 0 && json_array_size(search->holders) > 0) {
        search->first = json_incref(who);
    } else if (search->first != nullptr && tn__is_one_leader(search->first, who, search->status)) {
        json_array_remove(search->holders, 0);
    }
    return ++search->table_index < json_array_size(json_object_get(search->status, "tables"))
               ? get(search, WHO, "/v1/who?ask=1&", find_asked_table(search))
               : get(search, DURABLE, "/v1/durable?", nullptr);
}

static enum next take_queue(struct search *search)
{
    struct tn__key_queue queue;
    bool is_fine = tn__queue_open(&queue, search->name, search->answer.json);
    for (size_t i = 0;
         is_fine && (i = tn__durable_next_holder(queue.modes, queue.count, i)) < queue.count; i++) {
        const char *label = tn__json_text(json_array_get(queue.pairs, i), "value", "");
        is_fine = add_holder(search, json_string(label), tn__queue_token(&queue, i), nullptr);
    }
    tn__queue_close(&queue);
    return is_fine ? confirm(search) : give_up(search, NO_MEMORY);
}

static enum next take_confirmation(struct search *search)
{
    const json_t *plain = search->answer.json;
    bool is_in_use =
        tn__json_flag(plain, "in_use") &&
        (search->table == nullptr || strcmp(search->table, name_table(search, 0)) == 0);
    return is_in_use || tn__json_flag(plain, "restarting")
               ? give_up(search, "knows no holder, but a member that does not answer may have one")
               : FOUND;
}

static enum next take_answer(struct search *search)
{
    int status = search->answer.status;
    bool is_served = search->result == TN_OK && status == 200;
    switch (search->question) {
    case STATUS:
        return take_status(search, is_served);
    case WHO:
        return is_served ? take_plain_holder(search) : FAILED;
    case DURABLE: /* after a refusal the read of the keys decides, which also logs in */
        return is_served && !tn__json_flag(search->answer.json, "in_use") ? confirm(search)
               : is_served || status / 100 == 4                           ? ask_for_queue(search)
                                                                          : FAILED;
    case QUEUE:
        return is_served ? take_queue(search) : FAILED;
    default:
        return is_served ? take_confirmation(search)
               : status == 404
                   ? give_up(search,
                             "knows no holder, and can't ask the other members: upgrade them")
                   : FAILED;
    }
}

/* ---- One attempt ----------------------------------------------------------------------------- */

static void forget_attempt(struct search *search)
{
    json_decref(search->status);
    json_decref(search->first);
    json_decref(search->holders);
    search->status = search->first = search->holders = nullptr;
    search->table_index = 0;
    search->lacks_member = false;
}

/* The answer of a success has the array `holders`. */
static int search_endpoint(void *context, struct tn__call_visit *visit, struct tn__task *task,
                           struct tn__call_answer *answer)
{
    struct search *search = context;
    search->visit = visit;
    if (visit->is_new) {
        forget_attempt(search);
        search->holders = json_array();
        (void)ask(search, STATUS, "/v1/status", nullptr);
    }
    for (enum next next = ASKED; next == ASKED;) {
        search->result = tn__ask_step(&visit->ask, task, &search->answer);
        if (search->result == TN_PENDING) {
            return TN_PENDING;
        }
        search->has_answer |= search->result == TN_OK;
        next = take_answer(search);
        if (next != FAILED) {
            json_decref(search->answer.json);
        }
        if (next == FOUND) {
            search->answer.json = json_pack("{s:O}", "holders", search->holders);
        }
    }
    *answer = search->answer;
    return search->result;
}

/* ---- The result ------------------------------------------------------------------------------ */

/* One block has the structs, and then their texts. NULL: out of memory. */
static struct tn_holder *decode_holders(const json_t *found)
{
    size_t count = json_array_size(found);
    size_t bytes = count * sizeof(struct tn_holder);
    for (size_t i = 0; i < count; i++) {
        const json_t *one = json_array_get(found, i);
        bytes +=
            strlen(tn__json_text(one, "label", "")) + strlen(tn__json_text(one, "table", "")) + 2;
    }
    struct tn_holder *holders = count > 0 ? malloc(bytes) : NULL;
    if (holders == NULL) {
        return NULL;
    }
    char *text = (char *)(holders + count);
    for (size_t i = 0; i < count; i++) {
        const json_t *one = json_array_get(found, i);
        const char *table = tn__json_text(one, "table", NULL);
        holders[i] = (struct tn_holder){.next = i + 1 < count ? &holders[i + 1] : NULL,
                                        .label = text,
                                        .label_bytes = tn__json_decode_into(one, "label", text),
                                        .token = (uint64_t)tn__json_number(one, "token", 0)};
        text += holders[i].label_bytes + 1;
        if (table != NULL) {
            holders[i].table = text;
            text = stpcpy(text, table) + 1;
        }
    }
    return holders;
}

static int begin_search(struct tn__scope *scope, struct search *search)
{
    const struct tn_operation *operation = scope->operation;
    char complaint[TN_HTTP_WHY_BYTES];
    struct tn__text text;
    tn__text_init(&text, complaint, sizeof(complaint));
    if (!tn__holder_options_read(&search->table, operation->options, &text)) {
        return tn__why_fail(scope->why, TN_ERROR_INVALID, "%s", complaint);
    }
    const struct tn__call_request request = {.perform = search_endpoint, .context = search};
    search->name = operation->key;
    return tn__scope_ask_about_lock(scope, &search->request, &request);
}

static int step_search(struct tn__scope *scope, struct tn__task *task)
{
    struct search *search = scope->state;
    json_t *answer = nullptr;
    int error = search->name != nullptr ? TN_OK : begin_search(scope, search);
    if (error == TN_OK) {
        error = tn__scope_take_result(scope, &search->request,
                                      tn__repeated_step(&search->request, task, &answer));
    }
    if (error == TN_PENDING) {
        return error;
    }
    const json_t *found = json_object_get(answer, "holders");
    if (json_is_array(found) && json_array_size(found) == 0) {
        error = tn__why_fail(scope->why, TN_ERROR_NOT_FOUND, "\"%s\" has no holder", search->name);
    } else if (error == TN_OK) {
        scope->result->holder = decode_holders(found);
        error = scope->result->holder != nullptr ? TN_OK : tn__why_shortage(scope->why, ENOMEM);
    } else if (search->table != nullptr && strcmp(scope->code, "not_found") == 0) {
        error = TN_ERROR_INVALID; /* there is no such table */
    } else if (error == TN_ERROR_TIMEOUT) {
        (void)snprintf(scope->code, sizeof(scope->code),
                       search->has_answer ? "no_quorum" : "unreachable");
    }
    json_decref(answer);
    forget_attempt(search);
    return error;
}

const struct tn__performer tn__holder_performer = {.step = step_search,
                                                   .state_bytes = sizeof(struct search)};

int tn_client_holder(struct tn_client *client, const char *name, tn_time timeout_ns,
                     struct tn_holder **holder, char *why, size_t why_size)
{
    struct tn__scope scope = tn__scope_of(client, tn__why_begin(why, why_size));
    if (holder == NULL) {
        return tn__why_fail(scope.why, TN_ERROR_INVALID, "the pointer for the holder is NULL");
    }
    const struct tn_operation operation = {.key = name, .timeout_ns = timeout_ns};
    struct tn_result result = {0};
    int error = tn__perform(&tn__holder_performer, &scope, &operation, &result);
    *holder = result.holder;
    return error;
}
