/* See tool_walk.h. */
#include "cmd/tenure/keys/tool_walk.h"

#include <stdlib.h>
#include <string.h>

#include "client/keys/pages.h"

void tn__walk_end(struct tn__walk *walk)
{
    json_decref(walk->answer);
    free(walk->key.at);
    walk->answer = NULL;
    walk->pair = NULL;
    walk->at = 0;
    walk->key = (struct tn__json_bytes){0};
}

static int fetch(struct tn__walk *walk)
{
    struct tn__call_answer answer;
    /* A page of one pair is read in a round, which finds an endpoint that serves. */
    struct tn__page page = {.range = walk->range,
                            .revision = walk->revision,
                            .limit = walk->limit != 0 ? walk->limit : 1,
                            .after = walk->key};
    json_decref(walk->answer);
    walk->answer = NULL;
    walk->pair = NULL;
    walk->at = 0;
    int status = tn__page_try(&walk->tool->caller, &page, &answer)
                     ? TN_CMD_DONE
                     : tn__tool_ask(walk->tool, "/v3/kv/range", tn__page_request(&page), &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    if (walk->key.at == NULL) {
        const json_t *header = json_object_get(answer.json, "header");
        walk->count = tn__json_integer(answer.json, "count");
        walk->revision =
            walk->revision != 0 ? walk->revision : tn__json_integer(header, "revision");
    }
    walk->answer = answer.json;
    walk->limit = tn__page_next_limit(&page, answer.json);
    return TN_CMD_DONE;
}

int tn__walk_next(struct tn__walk *walk)
{
    bool has_more = walk->answer == NULL || tn__json_flag(walk->answer, "more");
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
    walk->key = tn__json_decode(walk->pair, "key");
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
