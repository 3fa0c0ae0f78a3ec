/* See tool_wait_reason.h. Each find_ function returns true if it has written the reason. */
#include "cmd/tenure/calls/tool_wait_reason.h"

#include <stdio.h>
#include <string.h>

#include "cmd/tenure/calls/tool_store.h"
#include "cmd/tenure/cluster/tool_changes.h"
#include "cmd/tenure/cluster/tool_show.h"
#include "cmd/tenure/locks/tool_queue.h"
#include "common/os/clock.h"

/* For each request after the first. A member takes up to half of it to ask the other members. */
#define ANSWER_NS TN_SECOND

#define CHECKS_OF_ALL_REQUESTS                                                                     \
    (TN_CHECK_NODE | TN_CHECK_LATEST_DATA | TN_CHECK_MAJORITY | TN_CHECK_DATA_DIR)

struct search {
    const struct tn__wait *wait;
    struct tn__http node;
    json_t *status; /* of the member. NULL: the server is etcd, or demands a login */
    struct tn__text text;
    int64_t seconds_left;
};

/* Takes `body`. NULL: there is no answer, and the search goes on without it. */
static json_t *fetch(struct search *search, const char *path, json_t *body)
{
    struct tn__call_answer answer;
    (void)tn__call_endpoint(&search->node, body != NULL ? "POST" : "GET", path, body,
                            tn__clock_now() + ANSWER_NS, &answer);
    return answer.json;
}

static bool find_no_answer(struct search *search, tn_time answer_ns)
{
    struct tn__call_answer answer;
    int result = tn__call_endpoint(&search->node, "GET", "/v1/status", NULL,
                                   tn__clock_now() + answer_ns, &answer);
    search->status = answer.status == 200 ? json_incref(answer.json) : NULL;
    json_decref(answer.json);
    if (result == TN_ERROR_TIMEOUT) {
        tn__text_add(&search->text, "%s does not answer", search->node.endpoint);
    } else if (answer.status == 0 && search->wait->lock.name == NULL) {
        /* `tenure lock` reports a failed connection by itself. */
        tn__text_add(&search->text, "%s", search->node.why);
    }
    return answer.status == 0;
}

static void add_restart_wait(struct search *search, const json_t *member)
{
    tn__text_add(&search->text, "member %s %s (restart wait)", tn__json_text(member, "name", "?"),
                 tn__condition_row(TN_CONDITION_RESTART_WAIT)->of_member);
}

static bool find_own_restart_wait(struct search *search)
{
    search->seconds_left = (tn__json_number(search->status, "restart_wait_ms", 0) + 999) / 1000;
    if (search->seconds_left > 0) {
        add_restart_wait(search, search->status);
    }
    return search->seconds_left > 0;
}

static bool find_other_restart_wait(struct search *search)
{
    const char *wanted = tn__condition_row(TN_CONDITION_RESTART_WAIT)->name;
    json_t *answer = fetch(search, "/v1/members", NULL);
    const json_t *members = json_object_get(answer, "members");
    for (size_t i = 0; i < json_array_size(members) && search->text.length == 0; i++) {
        const json_t *conditions = json_object_get(json_array_get(members, i), "troubles");
        for (size_t k = 0; k < json_array_size(conditions); k++) {
            const char *condition = json_string_value(json_array_get(conditions, k));
            if (condition != NULL && strcmp(condition, wanted) == 0) {
                add_restart_wait(search, json_array_get(members, i));
            }
        }
    }
    json_decref(answer);
    return search->text.length > 0;
}

/* The member's most serious condition that fails one of `probes`. A full store delays nothing. */
static bool find_condition(struct search *search, uint32_t probes)
{
    for (enum tn__condition condition = 0; condition < TN_CONDITIONS_END; condition++) {
        const json_t *item = tn__json_condition(search->status, condition);
        if (item == NULL || !tn__condition_fails(condition, probes, TN_ALARM_NOSPACE)) {
            continue;
        }
        if (condition == TN_CONDITION_RESTART_WAIT) {
            return find_own_restart_wait(search);
        }
        tn__text_add(&search->text, "%smember %s reports: %s",
                     condition == TN_CONDITION_NO_MAJORITY ? "no quorum; " : "",
                     tn__json_text(search->status, "name", "?"),
                     tn__json_text(item, "reason", "?"));
        return true;
    }
    return false;
}

/* For a server that shows no status. /health needs no login, and etcd has it, too. */
static bool find_bad_health(struct search *search)
{
    json_t *health = search->status == NULL ? fetch(search, "/health?exclude=NOSPACE", NULL) : NULL;
    const char *reason = tn__json_text(health, "reason", "");
    if (*reason != '\0') {
        tn__text_add(&search->text, "%s reports: %s", search->node.endpoint, reason);
    }
    json_decref(health);
    return search->text.length > 0;
}

static json_t *fetch_lock(struct search *search, const char *path)
{
    const struct tn__awaited_lock *lock = &search->wait->lock;
    char url[TN_CALL_URL_BYTES];
    (void)snprintf(url, sizeof(url), "%sname=", path);
    bool fits = tn__http_encode(url, sizeof(url), lock->name);
    if (fits && lock->table != NULL) {
        size_t length = strlen(url);
        (void)snprintf(url + length, sizeof(url) - length, "&table=");
        fits = tn__http_encode(url, sizeof(url), lock->table);
    }
    return fits ? fetch(search, url, NULL) : NULL;
}

static bool find_holder(struct search *search)
{
    json_t *lock = fetch_lock(search, "/v1/who?ask=1&");
    const json_t *holder = json_object_get(lock, "holder");
    const char *label = tn__json_text(holder, "label", "");
    if (holder != NULL) {
        tn__text_add(&search->text, "it is locked by %s at %s",
                     *label != '\0' ? label : "another client",
                     tn__json_text(holder, "address", "?"));
    } else if (strcmp(tn__json_text(lock, "state", "free"), "free") != 0) {
        tn__text_add(&search->text, "member %s still has a lease on it",
                     tn__json_text(json_object_get(lock, "owner"), "name", "?"));
    }
    json_decref(lock);
    return search->text.length > 0;
}

/* One key of the queue is that of this client. */
static bool find_durable_holder(struct search *search)
{
    json_t *range = tn__queue_range(search->wait->lock.name);
    json_object_set_new(range, "count_only", json_true());
    json_t *queue = fetch(search, "/v3/kv/range", range);
    if (tn__json_integer(queue, "count") > 1) {
        tn__text_add(&search->text, "it is locked by another client. tenure who shows the queue");
    }
    json_decref(queue);
    return search->text.length > 0;
}

static void add_obstacle_of_removal(struct search *search)
{
    const json_t *changes = json_object_get(json_object_get(search->status, "changes"), "list");
    for (size_t i = 0; i < json_array_size(changes); i++) {
        const json_t *change = json_array_get(changes, i);
        if (tn__json_number(change, "node", -1) == search->wait->leaving) {
            tn__text_add(&search->text, "%s", tn__tool_obstacle(change).text);
        }
    }
}

static bool find_reason(struct search *search, tn_time answer_ns)
{
    const struct tn__wait *wait = search->wait;
    if (find_no_answer(search, answer_ns) || find_condition(search, CHECKS_OF_ALL_REQUESTS)) {
        return true;
    }
    if (wait->explanation[0] != '\0') {
        tn__text_add(&search->text, "%s", wait->explanation);
        add_obstacle_of_removal(search);
        return true;
    }
    if (wait->lock.name != NULL && !wait->lock.is_durable) {
        return find_holder(search) || find_own_restart_wait(search) ||
               find_other_restart_wait(search) || find_bad_health(search);
    }
    return (wait->lock.name != NULL && find_durable_holder(search)) ||
           find_condition(search, TN_PROBE_HEALTH) || find_bad_health(search);
}

void tn__wait_reason_find(const struct tn__wait *wait, tn_time answer_ns, int wake,
                          struct tn__wait_reason *reason)
{
    struct search search = {.wait = wait};
    tn__text_init(&search.text, reason->text, sizeof(reason->text));
    bool is_open = tn__http_open(&search.node, wait->endpoint, &wait->tls) == TN_OK;
    search.node.token = wait->token;
    search.node.wake = wake;
    if (!is_open || !find_reason(&search, answer_ns)) {
        tn__text_add(&search.text, "%s has not completed the request yet", wait->endpoint);
    }
    reason->seconds_left = search.seconds_left;
    json_decref(search.status);
    tn__http_close(&search.node);
}
