/* See tool_walk.h. */
#include "cmd/tenure/keys/tool_walk.h"

#include <stdlib.h>
#include <string.h>

#include "os/clock.h"

/* Pairs of one answer. For each answer the server counts all keys that follow, so few long answers
 * are much faster than many short ones. Their length grows until they have PAGE_BYTES. */
#define PAGE_PAIRS_FIRST 100
#define PAGE_PAIRS_MAX 10000
#define PAGE_BYTES (4U << 20)

/* etcd's API limits the pairs of an answer, but not its bytes. So an answer that grows beyond this
 * is dropped, and fewer pairs are requested. The largest pair fits. */
#define PAGE_BYTES_MAX (16U << 20)
#define PAGE_DIVISOR 16

void tn__walk_end(struct tn__walk *walk)
{
    json_decref(walk->answer);
    free(walk->key.at);
    walk->answer = NULL;
    walk->pair = NULL;
    walk->at = 0;
    walk->key = (struct tn__tool_bytes){0};
}

/* How many pairs to request after this answer. */
static json_int_t next_limit(const struct tn__walk *walk)
{
    const json_t *pair;
    size_t i;
    size_t bytes = 1;
    json_array_foreach(json_object_get(walk->answer, "kvs"), i, pair)
    {
        bytes += strlen(tn__tool_text(pair, "key", "")) + strlen(tn__tool_text(pair, "value", ""));
    }
    json_int_t fitting = walk->limit * PAGE_BYTES / (json_int_t)bytes;
    json_int_t limit = fitting < 4 * walk->limit ? fitting : 4 * walk->limit;
    return limit < 1 ? 1 : limit > PAGE_PAIRS_MAX ? PAGE_PAIRS_MAX : limit;
}

/* A request for the pairs after the current key. */
static json_t *make_request(const struct tn__walk *walk)
{
    json_t *request = walk->range != NULL ? json_copy(walk->range) : tn__tool_range("", 0, true);
    if (walk->key.at != NULL) { /* the key and a zero */
        json_object_set_new(request, "key", tn__tool_encode(walk->key.at, walk->key.count + 1));
    }
    json_object_set_new(request, "limit", json_integer(walk->limit));
    json_object_set_new(request, "revision", json_integer((json_int_t)walk->revision));
    return request;
}

/* Read a page at the current endpoint, without a complaint. Each failure lowers the limit, because
 * a long page can also cause a time-out, or a refusal by etcd's gateway. */
static bool try_page(struct tn__walk *walk, struct tn__tool_answer *answer)
{
    const struct tn__tool *tool = walk->tool;
    struct tn__http *node = &walk->tool->nodes[tool->current];
    int result = TN_ERROR_TOO_LARGE;
    while (result == TN_ERROR_TOO_LARGE && walk->limit > 1) {
        tn_time end = tn__http_share(tn__clock_now() + tool->timeout, tool->nodes_count);
        node->body_bytes_max = PAGE_BYTES_MAX;
        result = tn__tool_call_node(node, "POST", "/v3/kv/range", make_request(walk), end, answer);
        node->body_bytes_max = TN_HTTP_BODY_BYTES_MAX;
        if (result == TN_OK && answer->status == 200) {
            return true;
        }
        json_decref(answer->json);
        walk->limit = (walk->limit + PAGE_DIVISOR - 1) / PAGE_DIVISOR;
    }
    return false;
}

static int fetch(struct tn__walk *walk)
{
    struct tn__tool_answer answer;
    walk->limit = walk->limit != 0 ? walk->limit : PAGE_PAIRS_FIRST;
    json_decref(walk->answer);
    walk->answer = NULL;
    walk->pair = NULL;
    walk->at = 0;
    int status = try_page(walk, &answer)
                     ? TN_CMD_DONE
                     : tn__tool_ask(walk->tool, "/v3/kv/range", make_request(walk), &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    if (walk->key.at == NULL) {
        const json_t *header = json_object_get(answer.json, "header");
        walk->count = tn__tool_integer(answer.json, "count");
        walk->revision =
            walk->revision != 0 ? walk->revision : tn__tool_integer(header, "revision");
    }
    walk->answer = answer.json;
    walk->limit = next_limit(walk);
    return TN_CMD_DONE;
}

int tn__walk_next(struct tn__walk *walk)
{
    bool has_more = walk->answer == NULL || tn__tool_flag(walk->answer, "more");
    if (has_more && walk->at == json_array_size(json_object_get(walk->answer, "kvs"))) {
        int status = fetch(walk);
        if (status != TN_CMD_DONE) {
            return status;
        }
    }
    walk->pair = json_array_get(json_object_get(walk->answer, "kvs"), walk->at);
    if (walk->pair == NULL) {
        return TN_CMD_DONE;
    }
    walk->at++;
    free(walk->key.at);
    walk->key = tn__tool_decode(walk->pair, "key");
    return walk->key.at != NULL
               ? TN_CMD_DONE
               : tn__tool_fail(walk->tool, TN_CMD_FAILED, "memory", "out of memory");
}

int tn__walk_compare(const struct tn__walk *a, const struct tn__walk *b)
{
    if (a->pair == NULL || b->pair == NULL) {
        return (a->pair == NULL) - (b->pair == NULL);
    }
    size_t common = a->key.count < b->key.count ? a->key.count : b->key.count;
    int order = memcmp(a->key.at, b->key.at, common);
    return order != 0 ? order : (a->key.count > b->key.count) - (a->key.count < b->key.count);
}
