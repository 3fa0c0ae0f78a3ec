/* Collects from all members the holders and waiters of the locks of tenure's own API (/v1), as
 * opposed to etcd's locks: see tool_holders.h. */
#define _GNU_SOURCE
#include "cmd/tenure/locks/tool_holders.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/tenure/tool.h"
#include "common/os/clock.h"

#define TIMEOUT_PARTS 5

struct collection {
    struct tn__tool *tool;
    const char *cluster;
    const char *url;
    json_t *asked; /* the names of the members that have answered */
    json_t *locks;
};

/* Send a GET request, and return its JSON body. NULL: no response in time, or a status other than
 * 200. */
static json_t *get(struct tn__http *node, const char *url, tn_time wait)
{
    struct tn__call_answer answer;
    if (tn__call_endpoint(node, "GET", url, NULL, tn__clock_now() + wait, &answer) == TN_OK &&
        answer.status == 200) {
        return answer.json;
    }
    json_decref(answer.json);
    return NULL;
}

/* Return the locks in a response of /v1/leases, or the single lock of /v1/who, as an array that the
 * caller owns. */
static json_t *locks_in(json_t *answer)
{
    json_t *page = json_object_get(answer, "leases");
    return page != NULL ? json_incref(page) : json_pack("[O]", answer);
}

static const char *page_url(char url[TN_CALL_URL_BYTES], const char *first,
                            unsigned long long cursor)
{
    if (cursor == 0) {
        return first;
    }
    (void)snprintf(url, TN_CALL_URL_BYTES, "%s&after=%llu", first, cursor);
    return url;
}

/* Set the pagination cursor from a page of the list of locks. False: that was the last page. */
static bool advance(unsigned long long *cursor, const json_t *page)
{
    unsigned long long before = *cursor;
    *cursor = strtoull(tn__json_text(page, "next", "0"), NULL, 10);
    return *cursor > before;
}

json_t *tn__holders_status(struct tn__tool *tool)
{
    json_t *status =
        get(&tool->caller.nodes[tool->caller.current], "/v1/status", tool->caller.timeout);
    return status != NULL ? status : json_object();
}

bool tn__holders_ask_all(struct tn__tool *tool, const char *url, json_t **answer)
{
    char asking[TN_CALL_URL_BYTES];
    (void)snprintf(asking, sizeof(asking), "%s&ask=1", url);
    json_t *whole = get(&tool->caller.nodes[tool->caller.current], asking, tool->caller.timeout);
    if (whole != NULL) {
        json_decref(*answer);
        *answer = whole;
    }
    return whole != NULL;
}

int tn__holders_call_owner(struct tn__tool *tool, const char *path, json_t *body,
                           struct tn__call_answer *answer)
{
    const struct tn__call_request request = {
        .method = "POST", .path = path, .body = body, .is_once = true, .elsewhere = "not_owner"};
    json_object_set_new(body, "forward", json_true());
    return tn__tool_request(tool, &request, answer);
}

static void collect_answer(struct collection *collection, json_t *answer)
{
    json_t *locks = locks_in(answer);
    for (size_t i = 0; i < json_array_size(locks); i++) {
        json_t *lock = json_array_get(locks, i);
        const char *name = tn__json_text(lock, "name", "");
        if (json_object_get(lock, "holder") == NULL && tn__json_number(lock, "waiting", 0) == 0) {
            continue;
        }
        if (json_object_get(collection->locks, name) == NULL) {
            json_object_set_new(collection->locks, name, json_array());
        }
        json_array_append(json_object_get(collection->locks, name), lock);
    }
    json_decref(locks);
}

/* Collect the locks that one member reports, but first check its name and cluster. A remote member
 * may advertise a loopback URL, which on this machine can lead to a different server. */
static void collect_member(struct collection *collection, struct tn__http *node)
{
    tn_time timeout = collection->tool->caller.timeout;
    json_t *status = get(node, "/v1/status", timeout / TIMEOUT_PARTS);
    const char *name = tn__json_text(status, "name", NULL);
    bool has_more = name != NULL && json_object_get(collection->asked, name) == NULL &&
                    strcmp(tn__json_text(status, "cluster", ""), collection->cluster) == 0;
    if (has_more) {
        json_object_set_new(collection->asked, name, json_true());
    }
    json_decref(status);
    for (unsigned long long cursor = 0; has_more;) {
        char url[TN_CALL_URL_BYTES];
        json_t *answer = get(node, page_url(url, collection->url, cursor), timeout);
        collect_answer(collection, answer);
        has_more = advance(&cursor, answer);
        json_decref(answer);
    }
}

static void collect_at_url(struct collection *collection, const char *url)
{
    const struct tn__tool *tool = collection->tool;
    const struct tn__http *current = &tool->caller.nodes[tool->caller.current];
    struct tn__http *node = malloc(sizeof(*node));
    if (node != NULL && tn__http_open(node, url, &tool->caller.tls) == TN_OK) {
        node->token = node->tls.login != NULL ? current->token : NULL;
        collect_member(collection, node);
        tn__http_close(node);
    }
    free(node);
}

/* The names of the members whose clients the answer has, as the keys of an object. */
static json_t *members_in(const json_t *answer, const char *from, const json_t *members)
{
    const json_t *missing = json_object_get(answer, "missing");
    json_t *names = json_pack("{s:b}", from, 1);
    for (size_t i = 0; missing != NULL && i < json_array_size(members); i++) {
        json_object_set_new(names, tn__json_text(json_array_get(members, i), "name", ""),
                            json_true());
    }
    for (size_t i = 0; i < json_array_size(missing); i++) {
        json_object_del(names, json_string_value(json_array_get(missing, i)));
    }
    return names;
}

static void warn_of_silent_members(const struct collection *collection, const json_t *members)
{
    uint32_t *warned = &collection->tool->silent_members;
    for (size_t i = 0; i < json_array_size(members) && i < TN_MEMBERS_MAX; i++) {
        const char *name = tn__json_text(json_array_get(members, i), "name", "");
        if (json_object_get(collection->asked, name) == NULL && (*warned >> i & 1U) == 0) {
            *warned |= 1U << i;
            tn__cmd_print(stderr,
                          "tenure: member %s has not answered, so holders and waiters there are "
                          "not known\n",
                          name);
        }
    }
}

json_t *tn__holders_collect(struct tn__tool *tool, const json_t *status, const json_t *answer,
                            const char *url)
{
    const char *from = tn__json_text(status, "name", "");
    const json_t *members = json_object_get(status, "members");
    struct collection collection = {.tool = tool,
                                    .cluster = tn__json_text(status, "cluster", ""),
                                    .url = url,
                                    .asked = members_in(answer, from, members),
                                    .locks = json_object()};
    for (uint32_t i = 0; i < tool->caller.nodes_count &&
                         json_object_size(collection.asked) < json_array_size(members);
         i++) {
        collect_member(&collection,
                       &tool->caller.nodes[(tool->caller.current + i) % tool->caller.nodes_count]);
    }
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        const char *member_url = tn__json_text(member, "url", NULL);
        if (member_url != NULL && tn__json_flag(member, "connected") &&
            json_object_get(collection.asked, tn__json_text(member, "name", "")) == NULL) {
            collect_at_url(&collection, member_url);
        }
    }
    warn_of_silent_members(&collection, members);
    json_decref(collection.asked);
    return collection.locks;
}

static bool has_state(const json_t *lock, const char *state)
{
    return strcmp(tn__json_text(lock, "state", ""), state) == 0;
}

void tn__holders_merge(json_t *lock, json_t *collected)
{
    static const char *const of_owner[] = {"owner", "holder", "token", "token_text"};
    const char *name = tn__json_text(lock, "name", "");
    const json_t *others = json_object_get(collected, name);
    int64_t count = (int64_t)json_array_size(json_object_get(lock, "waiters"));
    for (size_t i = 0; i < json_array_size(others); i++) {
        const json_t *other = json_array_get(others, i);
        if (has_state(other, "owned") && !has_state(lock, "owned")) {
            json_object_set_new(lock, "state", json_string("held"));
            for (size_t j = 0; j < sizeof(of_owner) / sizeof(of_owner[0]); j++) {
                json_object_set(lock, of_owner[j], json_object_get(other, of_owner[j]));
            }
        }
        if (json_object_get(lock, "waiters") == NULL) {
            json_object_set_new(lock, "waiters", json_array());
        }
        json_array_extend(json_object_get(lock, "waiters"), json_object_get(other, "waiters"));
        count += tn__json_number(other, "waiting", 0);
    }
    if (count > tn__json_number(lock, "waiting", 0)) {
        json_object_set_new(lock, "waiting", json_integer(count));
    }
    json_object_del(collected, name);
}

void tn__holders_print_waiters(struct tn__table *table, const json_t *lock, const char *first,
                               const char *between)
{
    const json_t *waiters = json_object_get(lock, "waiters");
    size_t named = json_array_size(waiters);
    const char *line_end = table == NULL ? "\n" : "";
    for (size_t i = 0; i < named; i++) {
        const json_t *waiter = json_array_get(waiters, i);
        const char *label = tn__json_text(waiter, "label", "");
        tn__table_append(table, "%s%s at %s through member %s", i == 0 ? first : between,
                         *label == '\0' ? "a client" : label, tn__json_text(waiter, "address", "?"),
                         tn__json_text(waiter, "member", "?"));
        fputs(line_end, stdout);
    }
    long long unnamed = tn__json_number(lock, "waiting", 0) - (long long)named;
    if (unnamed > 0) {
        tn__table_append(table, "%s%lld %sclient%s", named == 0 ? first : between, unnamed,
                         named == 0 ? "" : "more ", unnamed == 1 ? "" : "s");
        fputs(line_end, stdout);
    }
}
