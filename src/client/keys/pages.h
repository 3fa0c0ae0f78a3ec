/* Reads a range of keys in pages of a bounded size. */
#ifndef TN_CLIENT_PAGES_H
#define TN_CLIENT_PAGES_H

#include "client/calls/caller.h"
#include "common/json/json_load.h"

#define TN_PAGE_PAIRS_FIRST 100
#define TN_PAGE_IS_EMPTY "the server reports more keys, but sends none"

struct tn__page {
    json_t *range;               /* of tn__json_range(), borrowed; NULL: all keys */
    int64_t revision;            /* 0: the present one */
    json_int_t limit;            /* of pairs */
    struct tn__json_bytes after; /* the last key of the page before; .at NULL: there is none */
    tn_time end;                 /* the call's own limit; 0: --timeout for each try */
    /* NULL, or it gets the pairs of tn__page_try() in place of the answer. A try that fails may
     * have delivered some. */
    struct tn__json_sink *sink;
};

/* NULL: out of memory. */
json_t *tn__page_request(const struct tn__page *page);

/* Read the page at the current endpoint. False: send tn__page_request() in a round. */
bool tn__page_try(struct tn__caller *caller, struct tn__page *page, struct tn__call_answer *answer);

/* How many pairs to request after this answer. */
json_int_t tn__page_next_limit(const struct tn__page *page, const json_t *answer);

#endif
