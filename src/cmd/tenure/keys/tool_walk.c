/* See tool_walk.h. */
#include "cmd/tenure/keys/tool_walk.h"

#include <stdlib.h>
#include <string.h>

#include "client/keys/pages.h"

void tn__walk_end(struct tn__walk *walk)
{
    json_decref(walk->answer);
    json_decref(walk->last);
    free(walk->key.at);
    walk->last = NULL;
    walk->answer = NULL;
    walk->pair = NULL;
    walk->at = 0;
    walk->key = (struct tn__json_bytes){0};
}

/* `take` and `context` are those of struct tn__page. */
static int fetch(struct tn__walk *walk, void (*take)(void *, json_t *), void *context)
{
    struct tn__call_answer answer;
    /* A page of one pair is read in a round, which finds an endpoint that serves. */
    struct tn__page page = {.range = walk->range,
                            .revision = walk->revision,
                            .limit = walk->limit != 0 ? walk->limit : 1,
                            .last = walk->last,
                            .take = take,
                            .context = context};
    bool is_first = walk->last == NULL;
    json_decref(walk->answer);
    walk->answer = NULL;
    walk->pair = NULL;
    walk->at = 0;
    int status = tn__page_try(&walk->tool->caller, &page, &answer)
                     ? TN_CMD_DONE
                     : tn__tool_ask(walk->tool, "/v3/kv/range", tn__page_request(&page), &answer);
    if (status == TN_CMD_DONE) {
        walk->answer = answer.json;
        walk->count = is_first ? tn__json_integer(answer.json, "count") : walk->count;
        if (!tn__page_turn(&page, answer.json)) {
            status = tn__tool_fail(walk->tool, TN_CMD_FAILED, "malformed", TN_PAGE_IS_EMPTY);
        }
    }
    walk->revision = page.revision;
    walk->limit = page.limit;
    walk->last = page.last;
    return status;
}

/* False: out of memory. */
static bool decode_key(struct tn__walk *walk)
{
    struct tn__json_bytes key = tn__json_decode(walk->pair, "key");
    if (key.at != NULL) {
        free(walk->key.at);
        walk->key = key;
    }
    return key.at != NULL;
}

int tn__walk_next(struct tn__walk *walk)
{
    bool has_more = walk->answer == NULL || tn__json_flag(walk->answer, "more");
    if (has_more && walk->at == json_array_size(json_object_get(walk->answer, "kvs"))) {
        int status = fetch(walk, NULL, NULL);
        if (status != TN_CMD_DONE) {
            return status;
        }
    }
    walk->pair = json_array_get(json_object_get(walk->answer, "kvs"), walk->at);
    if (walk->pair == NULL) {
        return TN_CMD_DONE;
    }
    walk->at++;
    return decode_key(walk) ? TN_CMD_DONE
                            : tn__tool_fail(walk->tool, TN_CMD_FAILED, "memory", "out of memory");
}

struct visit {
    struct tn__walk *walk;
    tn__walk_visitor *visitor;
    void *context;
    enum { VISIT_GOES_ON, VISIT_HAS_ENDED, VISIT_LACKS_MEMORY } state;
};

static void visit_pair(void *context, json_t *pair)
{
    struct visit *visit = context;
    if (visit->state == VISIT_GOES_ON) {
        visit->walk->pair = pair;
        visit->state = !decode_key(visit->walk)                      ? VISIT_LACKS_MEMORY
                       : visit->visitor(visit->context, visit->walk) ? VISIT_GOES_ON
                                                                     : VISIT_HAS_ENDED;
        visit->walk->pair = NULL;
    }
}

int tn__walk_visit(struct tn__walk *walk, tn__walk_visitor *visitor, void *context)
{
    struct visit visit = {.walk = walk, .visitor = visitor, .context = context};
    const json_t *pairs = json_object_get(walk->answer, "kvs");
    for (size_t i = walk->at - (walk->pair != NULL ? 1 : 0); i < json_array_size(pairs); i++) {
        visit_pair(&visit, json_array_get(pairs, i));
    }
    int status = TN_CMD_DONE;
    while (status == TN_CMD_DONE && visit.state == VISIT_GOES_ON && walk->limit > 0) {
        status = fetch(walk, visit_pair, &visit);
    }
    return status == TN_CMD_DONE && visit.state == VISIT_LACKS_MEMORY
               ? tn__tool_fail(walk->tool, TN_CMD_FAILED, "memory", "out of memory")
               : status;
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
