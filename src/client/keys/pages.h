/* Reads a range of keys in pages of a bounded size. */
#ifndef TN_CLIENT_PAGES_H
#define TN_CLIENT_PAGES_H

#include "client/calls/caller.h"

#define TN_PAGE_PAIRS_FIRST 100
#define TN_PAGE_IS_EMPTY "the server reports more keys, but sends none"

/* The next page. Release `last` in the end. */
struct tn__page {
    json_t *range;    /* of tn__json_range(), borrowed; NULL: all keys */
    int64_t revision; /* 0: the present one */
    json_int_t limit; /* of pairs; 0: the last page has been read */
    json_t *last;     /* the pair that this page follows; NULL: there is none */
    tn_time end;      /* the call's own limit; 0: --timeout for each try */
    /* NULL: the caller takes the pairs from each answer. Otherwise this gets each pair once, and in
     * order. That is much faster, because most pages are then not built as a tree. */
    void (*take)(void *context, json_t *pair);
    void *context;
    size_t taken_bytes; /* of the pairs that tn__page_try() has passed on since the last turn */
};

/* NULL: out of memory. */
json_t *tn__page_request(const struct tn__page *page);

/* Read the page at the current endpoint. False: send tn__page_request() in a round. */
bool tn__page_try(struct tn__caller *caller, struct tn__page *page, struct tn__call_answer *answer);

/* Go to the page after this answer, at the same revision. False: TN_PAGE_IS_EMPTY. */
bool tn__page_turn(struct tn__page *page, const json_t *answer);

#endif
