/* The reads between two attempts of a deletion by prefix: see client/keys/deletion_check.h. */
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>

#include "client/keys/deletion_check.h"
#include "client/public/client_internal.h"

#define SKIP_CHECK "set ends_locks"

static int check_pairs(struct tn__deletion_check *check, const json_t *pairs, const char *prefix,
                       struct tn__why why)
{
    int error = TN_OK;
    for (size_t i = 0; i < json_array_size(pairs) && error == TN_OK; i++) {
        const json_t *pair = json_array_get(pairs, i);
        struct tn__json_bytes key = tn__json_decode(pair, "key");
        if (key.at == NULL) {
            error = tn__why_shortage(why, ENOMEM);
        } else if (tn__deletion_check_finds_lock(check, pair, key)) {
            error = tn__why_fail(why, TN_ERROR_CONFLICT, TN_DELETION_COVERS_LOCK, prefix, key.at,
                                 SKIP_CHECK);
        }
        free(key.at);
    }
    return error;
}

/* Each page is read at the present revision, so a compaction does no harm. */
static int check_prefix(struct tn__channel *channel, struct tn__deletion_check *check, size_t index,
                        tn_time end, struct tn__why why)
{
    struct tn__page page = {.range = tn__deletion_check_read(check, index),
                            .limit = TN_PAGE_PAIRS_FIRST};
    struct tn__json_bytes prefix = tn__json_decode(page.range, "key");
    int64_t revision = 0;
    int error = page.range != NULL && prefix.at != NULL ? TN_OK : tn__why_shortage(why, ENOMEM);
    while (error == TN_OK && page.limit > 0) {
        json_t *answer = NULL;
        page.revision = 0;
        error = tn__channel_read_page(channel, &page, end != 0 ? tn__client_time_left(end) : 0,
                                      &answer, why);
        revision = revision != 0 ? revision : page.revision;
        if (error == TN_OK) {
            error = check_pairs(check, json_object_get(answer, "kvs"), prefix.at, why);
        }
        json_decref(answer);
    }
    free(prefix.at);
    json_decref(page.last);
    json_decref(page.range);
    return error != TN_OK || tn__deletion_check_pass(check, index, revision)
               ? error
               : tn__why_shortage(why, ENOMEM);
}

int tn__client_check_deletion(struct tn__scope *scope, struct tn__deletion_check *check,
                              tn_time end, size_t *index)
{
    *index = 0;
    if (!tn__deletion_may_retry(&check->deletion)) {
        scope->code[0] = '\0';
        return tn__why_fail(scope->why, TN_ERROR_CONFLICT, TN_DELETION_IS_OUTRUN,
                            TN_DELETION_ATTEMPTS_MAX, SKIP_CHECK);
    }
    struct tn__channel *channel = tn__channel_take(scope->client);
    if (channel == NULL) {
        return tn__why_shortage(scope->why, ENOMEM);
    }
    channel->code[0] = '\0';
    tn__caller_set_wakes(&channel->caller, scope->cancel, -1);
    int error = TN_OK;
    for (size_t i = 0; i < json_array_size(check->compares) && error == TN_OK; i++) {
        *index = i;
        error = check_prefix(channel, check, i, end, scope->why);
    }
    memcpy(scope->code, channel->code, sizeof(scope->code));
    tn__channel_return(channel);
    return error;
}
