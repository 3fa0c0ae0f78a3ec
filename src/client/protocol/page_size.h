/* Which page of a range a client asks for next, and with how many pairs.
 *
 * For each answer the server counts all keys that follow, so few long answers are much faster than
 * many short ones. Their length grows until they have a few megabytes. But the client's loop reads
 * *small* pages, because no renewal runs while it decodes one.
 *
 * etcd's API limits the pairs of an answer, but not its bytes. So an answer that grows beyond a
 * bound is dropped, and fewer pairs are requested. A page of one pair has no such bound. */
#ifndef TN_CLIENT_PAGE_SIZE_H
#define TN_CLIENT_PAGE_SIZE_H

#include <stddef.h>
#include <stdint.h>

constexpr int64_t TN_PAGE_PAIRS_FIRST = 100;

/* The bound on an answer's bytes: a power of two. */
size_t tn__page_size_bytes_max(bool is_small);

/* After a page that was requested with `limit`, and has had so many bytes. */
int64_t tn__page_size_next(int64_t limit, size_t bytes, bool is_small);

/* The request for a page. It begins after the last key that has come. */
struct tn__page_plan {
    int64_t revision; /* 0: the present one */
    int64_t limit;    /* of pairs; 0: the last page has been read */
};

struct tn__page_answer {
    int64_t revision; /* of the store, which may be newer than the page */
    size_t bytes;
    bool has_more;
};

/* The page after this one. All pages have the revision of the first, so they show one state. */
struct tn__page_plan tn__page_next(struct tn__page_plan plan, struct tn__page_answer answer,
                                   bool is_small);

/* Each failure lowers the limit, because a long page can also cause a time-out, or a refusal by
 * etcd's gateway. Unless the page `was_too_large`, it is then read in rounds, without the bound. */
int64_t tn__page_size_after_failure(int64_t limit, bool was_too_large, bool is_small);

#endif
