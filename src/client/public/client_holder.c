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
 * The last request needs a majority. So a member that is cut off from a lock's owner, or has just
 * started and has not learned of it, never calls the name free. That request covers only the first
 * table. In another one, a member that reaches a majority but not the owner learns of a new lock
 * only when a third member relays the owner's messages. */
#define _GNU_SOURCE
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/locks/exchange.h"
#include "client/public/client_internal.h"
#include "common/locks/other_kind.h"

struct search {
    const char *name;
    struct tn__http *node;
    tn_time deadline;
    int result;                     /* of the last request, as of tn__call_endpoint() */
    struct tn__call_answer *answer; /* of the last request */
    json_t *holders;                /* objects with `label` in base64, `token` and `table` */
    bool lacks_member;              /* a member that may own the name has not answered */
};

/* ---- One attempt ----------------------------------------------------------------------------- */

/* A POST of `body`, which is taken, or else a GET. True: the status is 200. */
static bool call(struct search *search, const char *path, json_t *body)
{
    json_decref(search->answer->json);
    search->result = tn__call_endpoint(search->node, body != NULL ? "POST" : "GET", path, body,
                                       search->deadline, search->answer);
    return search->result == TN_OK && search->answer->status == 200;
}

/* `start` is the URL up to the parameter `name`. `table` may be NULL. */
static bool get(struct search *search, const char *start, const char *table)
{
    char url[TN_CALL_URL_BYTES];
    tn__lock_url(url, start, search->name, table);
    return call(search, url, NULL);
}

/* End the attempt, so that the next endpoint is asked. */
static bool give_up(struct search *search, const char *reason)
{
    (void)snprintf(search->node->why, sizeof(search->node->why), "%.100s %.300s",
                   search->node->endpoint, reason);
    json_decref(search->answer->json);
    *search->answer = (struct tn__call_answer){0};
    search->result = TN_ERROR_REFUSED;
    return false;
}

/* Takes `label`. */
static bool add_holder(struct search *search, json_t *label, int64_t token, const char *table)
{
    json_t *holder =
        json_pack("{s:o, s:I, s:s*}", "label", label, "token", (json_int_t)token, "table", table);
    return json_array_append_new(search->holders, holder) == 0 ||
           give_up(search, "has answered, but this process is out of memory");
}

static bool find_plain_holder(struct search *search, const char *table)
{
    /* 0.4.0 does not know `ask`. */
    if (!get(search, "/v1/who?ask=1&", table) &&
        (search->answer->status != 400 || !get(search, "/v1/who?", table))) {
        return false;
    }
    const json_t *who = search->answer->json;
    const char *label = tn__json_text(json_object_get(who, "holder"), "label", "");
    search->lacks_member |= json_array_size(json_object_get(who, "missing")) > 0;
    return strcmp(tn__json_text(who, "state", ""), "free") == 0 ||
           strcmp(label, TN_KIND_LABEL) == 0 ||
           add_holder(search, tn__json_encode(label, strlen(label)),
                      tn__json_number(who, "token", 0), table);
}

static bool find_durable_holders(struct search *search)
{
    json_t *request = tn__queue_request(search->name);
    if (request == NULL) {
        return give_up(search, "was not asked, because this process is out of memory");
    }
    if (!call(search, "/v3/kv/range", request)) {
        return false;
    }
    struct tn__key_queue queue;
    bool is_fine = tn__queue_open(&queue, search->name, search->answer->json) ||
                   give_up(search, "has answered, but this process is out of memory");
    for (size_t i = 0; is_fine && i < queue.count && queue.modes[i].kind != TN_DURABLE_FOREIGN &&
                       tn__durable_decide(queue.modes, i).verdict == TN_DURABLE_HOLDS;
         i++) {
        const char *label = tn__json_text(json_array_get(queue.pairs, i), "value", "");
        is_fine = add_holder(search, json_string(label), tn__queue_token(&queue, i), NULL);
    }
    tn__queue_close(&queue);
    return is_fine;
}

static bool confirm_free(struct search *search, const json_t *status)
{
    if (tn__json_number(status, "restart_wait_ms", 0) > 0) {
        return give_up(search, "has just started, and another member does not answer");
    }
    if (!get(search, "/v1/plain?", NULL)) {
        return search->answer->status == 404; /* a former release */
    }
    const json_t *plain = search->answer->json;
    return !(tn__json_flag(plain, "in_use") || tn__json_flag(plain, "restarting")) ||
           give_up(search, "knows no holder, but a member that does not answer may have one");
}

static bool search_tenured(struct search *search, const json_t *status)
{
    const json_t *tables = json_object_get(status, "tables");
    if (json_array_size(tables) == 0) {
        return give_up(search, tn__json_text(status, "not_ready", "has no tables of locks"));
    }
    for (size_t i = 0; i < json_array_size(tables); i++) {
        if (!find_plain_holder(search, tn__json_text(json_array_get(tables, i), "name", ""))) {
            return false;
        }
    }
    /* After a refusal the read of the keys decides, which also logs in. */
    bool is_known = get(search, "/v1/durable?", NULL);
    if (!is_known && search->answer->status / 100 != 4) {
        return false;
    }
    if ((!is_known || tn__json_flag(search->answer->json, "in_use")) &&
        !find_durable_holders(search)) {
        return false;
    }
    return json_array_size(search->holders) > 0 || !search->lacks_member ||
           confirm_free(search, status);
}

/* The answer has the array `holders`. */
static int search_endpoint(const void *name, struct tn__http *node, tn_time deadline,
                           struct tn__call_answer *answer)
{
    struct search search = {.name = name,
                            .node = node,
                            .deadline = deadline,
                            .answer = answer,
                            .holders = json_array()};
    *answer = (struct tn__call_answer){0};
    bool is_tenured = call(&search, "/v1/status", NULL);
    json_t *status = json_incref(answer->json);
    if (is_tenured ? search_tenured(&search, status)
                   : answer->status == 404 && find_durable_holders(&search)) {
        json_decref(answer->json);
        answer->json = json_pack("{s:O}", "holders", search.holders);
        answer->status = 200;
        search.result = TN_OK;
    }
    json_decref(status);
    json_decref(search.holders);
    return search.result;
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

int tn_client_holder(struct tn_client *client, const char *name, tn_time timeout_ns,
                     struct tn_holder **holder, char *why, size_t why_size)
{
    struct tn__why reason = tn__why_begin(why, why_size);
    if (holder == NULL) {
        return tn__why_fail(reason, TN_ERROR_INVALID, "the pointer for the holder is NULL");
    }
    *holder = NULL;
    char complaint[TN_HTTP_WHY_BYTES];
    struct tn__text text;
    tn__text_init(&text, complaint, sizeof(complaint));
    if (!tn__lock_name_accept(name, &text)) {
        return tn__why_fail(reason, TN_ERROR_INVALID, "%s", complaint);
    }
    json_t *answer = NULL;
    const struct tn__call_request request = {.perform = search_endpoint, .context = name};
    int error = tn__client_check(client, reason);
    error =
        error == TN_OK ? tn__client_request(client, request, timeout_ns, &answer, reason) : error;
    const json_t *found = json_object_get(answer, "holders");
    if (json_is_array(found) && json_array_size(found) == 0) {
        error = tn__why_fail(reason, TN_ERROR_NOT_FOUND, "\"%s\" has no holder", name);
    } else if (error == TN_OK) {
        *holder = decode_holders(found);
        error = *holder != NULL ? TN_OK : tn__why_shortage(reason, ENOMEM);
    }
    json_decref(answer);
    return error;
}
