/* See pages.h. */
#include "client/keys/pages.h"

#include <stdlib.h>

#include "common/base/numbers.h"
#include "common/json/json_load.h"
#include "common/os/clock.h"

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

void tn__page_attempt_start(struct tn__page_attempt *attempt, struct tn__caller *caller,
                            struct tn__page *page)
{
    *attempt = (struct tn__page_attempt){.caller = caller, .page = page};
}

/* The pairs at the start of a broken answer count, if their revision is known. */
static void ask_for_page(struct tn__page_attempt *attempt)
{
    const struct tn__caller *caller = attempt->caller;
    struct tn__page *page = attempt->page;
    struct tn__http *node = &caller->nodes[caller->current];
    tn_time round_end = tn__clock_now() + caller->timeout;
    tn_time end = page->end != 0 ? page->end : round_end;
    tn_time deadline = tn__http_share(tn__smaller(round_end, end), caller->nodes_count);
    tn__http_extend(node, deadline, end);
    node->body_bytes_max = tn__page_size_bytes_max(page->is_small);
    attempt->sink = (struct tn__json_sink){.field = "kvs", .take = pass_on, .context = page};
    const struct tn__call_request request = {
        .method = "POST",
        .path = "/v3/kv/range",
        .body = tn__page_request(page),
        .sink = page->take != NULL && page->revision != 0 ? &attempt->sink : NULL};
    if (request.body == nullptr) {
        tn__ask_start_without_memory(&attempt->ask, node);
        return;
    }
    tn__ask_start_request(&attempt->ask, node, &request, deadline);
    json_decref(request.body);
}

static void restore_limits(struct tn__http *node)
{
    (void)tn__http_end_extension(node);
    node->body_bytes_max = TN_HTTP_BODY_BYTES_MAX;
}

int tn__page_attempt_step(struct tn__page_attempt *attempt, struct tn__task *task,
                          struct tn__call_answer *answer)
{
    struct tn__page *page = attempt->page;
    int result = TN_ERROR_TOO_LARGE;
    page->is_small = tn__task_is_in_loop(task);
    while (result == TN_ERROR_TOO_LARGE && page->limit > 1) {
        if (attempt->ask.state == TN_ASK_IDLE) {
            ask_for_page(attempt);
        }
        result = tn__ask_step(&attempt->ask, task, answer);
        if (result == TN_PENDING) {
            return result;
        }
        page->taken_bytes += attempt->sink.bytes;
        restore_limits(attempt->ask.node);
        if (result == TN_OK && answer->status == 200) {
            return TN_OK;
        }
        json_decref(answer->json);
        page->limit =
            tn__page_size_after_failure(page->limit, result == TN_ERROR_TOO_LARGE, page->is_small);
    }
    return TN_ERROR_REFUSED;
}

void tn__page_attempt_stop(struct tn__page_attempt *attempt)
{
    if (attempt->ask.state != TN_ASK_IDLE) {
        tn__ask_stop(&attempt->ask);
        restore_limits(attempt->ask.node);
    }
}

bool tn__page_turn(struct tn__page *page, const json_t *answer)
{
    const json_t *pairs = json_object_get(answer, "kvs");
    struct tn__page_answer got = {.revision = tn__json_revision(answer),
                                  .bytes = page->taken_bytes,
                                  .has_more = tn__json_flag(answer, "more")};
    bool is_empty = json_array_size(pairs) == 0 && page->taken_bytes == 0;
    for (size_t i = 0; i < json_array_size(pairs); i++) {
        json_t *pair = json_array_get(pairs, i);
        got.bytes += json_string_length(json_object_get(pair, "key")) +
                     json_string_length(json_object_get(pair, "value"));
        pass_on(page, pair);
    }
    const struct tn__page_plan next =
        tn__page_next((struct tn__page_plan){page->revision, page->limit}, got, page->is_small);
    page->revision = next.revision;
    page->limit = next.limit;
    page->taken_bytes = 0;
    return !(is_empty && got.has_more);
}
