/* See pages.h. */
#include "client/keys/pages.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/numbers.h"
#include "common/json/json_load.h"
#include "common/os/clock.h"

/* Pairs of one answer. For each answer the server counts all keys that follow, so few long answers
 * are much faster than many short ones. Their length grows until they have PAGE_BYTES. */
#define PAGE_PAIRS_MAX 10000
#define PAGE_BYTES (4U << 20)

/* etcd's API limits the pairs of an answer, but not its bytes. So an answer that grows beyond this
 * is dropped, and fewer pairs are requested. The largest pair fits. */
#define PAGE_BYTES_MAX (16U << 20)
#define PAGE_DIVISOR 16

static json_int_t next_limit(const struct tn__page *page, const json_t *answer)
{
    const json_t *pair;
    size_t i;
    size_t bytes = 1 + page->taken_bytes;
    json_array_foreach(json_object_get(answer, "kvs"), i, pair)
    {
        bytes += strlen(tn__json_text(pair, "key", "")) + strlen(tn__json_text(pair, "value", ""));
    }
    json_int_t fitting = page->limit * PAGE_BYTES / (json_int_t)bytes;
    json_int_t most = 4 * page->limit > TN_PAGE_PAIRS_FIRST ? 4 * page->limit : TN_PAGE_PAIRS_FIRST;
    json_int_t limit = fitting < most ? fitting : most;
    return limit < 1 ? 1 : limit > PAGE_PAIRS_MAX ? PAGE_PAIRS_MAX : limit;
}

json_t *tn__page_request(const struct tn__page *page)
{
    json_t *request = page->range != NULL ? tn__json_merge(json_object(), json_incref(page->range))
                                          : tn__json_range("", 0, true);
    if (page->last != NULL) { /* its key and a zero */
        struct tn__json_bytes key = tn__json_decode(page->last, "key");
        json_t *first = key.at != NULL ? tn__json_encode(key.at, key.count + 1) : NULL;
        free(key.at);
        request = tn__json_merge(request, json_pack("{s:o}", "key", first));
    }
    return tn__json_merge(request, json_pack("{s:I, s:I}", "limit", page->limit, "revision",
                                             (json_int_t)page->revision));
}

static void pass_on(void *context, json_t *pair)
{
    struct tn__page *page = context;
    json_decref(page->last);
    page->last = json_incref(pair);
    if (page->take != NULL) {
        page->take(page->context, pair);
    }
}

/* Each failure lowers the limit, because a long page can also cause a time-out, or a refusal by
 * etcd's gateway. The pairs at the start of a broken answer count, if their revision is known. */
bool tn__page_try(struct tn__caller *caller, struct tn__page *page, struct tn__call_answer *answer)
{
    struct tn__http *node = &caller->nodes[caller->current];
    bool has_sink = page->take != NULL && page->revision != 0;
    int result = TN_ERROR_TOO_LARGE;
    while (result == TN_ERROR_TOO_LARGE && page->limit > 1) {
        tn_time round_end = tn__clock_now() + caller->timeout;
        tn_time end = page->end != 0 ? page->end : round_end;
        tn_time deadline = tn__http_share(tn__smaller(round_end, end), caller->nodes_count);
        tn__http_extend(node, deadline, end);
        node->body_bytes_max = PAGE_BYTES_MAX;
        struct tn__json_sink sink = {.field = "kvs", .take = pass_on, .context = page};
        const struct tn__call_request request = {.method = "POST",
                                                 .path = "/v3/kv/range",
                                                 .body = tn__page_request(page),
                                                 .sink = has_sink ? &sink : NULL};
        result = tn__call_exchange(node, &request, deadline, answer);
        page->taken_bytes += sink.bytes;
        json_decref(request.body);
        (void)tn__http_end_extension(node);
        node->body_bytes_max = TN_HTTP_BODY_BYTES_MAX;
        if (result == TN_OK && answer->status == 200) {
            return true;
        }
        json_decref(answer->json);
        page->limit = (page->limit + PAGE_DIVISOR - 1) / PAGE_DIVISOR;
    }
    return false;
}

bool tn__page_turn(struct tn__page *page, const json_t *answer)
{
    const json_t *pairs = json_object_get(answer, "kvs");
    bool has_more = tn__json_flag(answer, "more");
    bool is_empty = json_array_size(pairs) == 0 && page->taken_bytes == 0;
    for (size_t i = 0; i < json_array_size(pairs); i++) {
        pass_on(page, json_array_get(pairs, i));
    }
    page->revision = page->revision != 0 ? page->revision : tn__json_revision(answer);
    page->limit = has_more ? next_limit(page, answer) : 0;
    page->taken_bytes = 0;
    return !(is_empty && has_more);
}
