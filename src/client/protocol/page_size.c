/* See page_size.h. */
#include "client/protocol/page_size.h"

constexpr int64_t PAGE_DIVISOR = 16;

static const struct page_sizes {
    int64_t pairs_max;
    int64_t bytes; /* that a page should have */
    size_t bytes_max;
} page_sizes[] = {
    [false] = {10000, 4 << 20, 16U << 20},
    [true] = {2500, 512 << 10, 2U << 20},
};

size_t tn__page_size_bytes_max(bool is_small)
{
    return page_sizes[is_small].bytes_max;
}

int64_t tn__page_size_next(int64_t limit, size_t bytes, bool is_small)
{
    const struct page_sizes *sizes = &page_sizes[is_small];
    int64_t fitting = limit * sizes->bytes / (int64_t)(bytes + 1);
    int64_t most = 4 * limit > TN_PAGE_PAIRS_FIRST ? 4 * limit : TN_PAGE_PAIRS_FIRST;
    int64_t next = fitting < most ? fitting : most;
    return next < 1 ? 1 : next > sizes->pairs_max ? sizes->pairs_max : next;
}

struct tn__page_plan tn__page_next(struct tn__page_plan plan, struct tn__page_answer answer,
                                   bool is_small)
{
    return (struct tn__page_plan){
        .revision = plan.revision != 0 ? plan.revision : answer.revision,
        .limit = answer.has_more ? tn__page_size_next(plan.limit, answer.bytes, is_small) : 0};
}

int64_t tn__page_size_after_failure(int64_t limit, bool was_too_large, bool is_small)
{
    return is_small && !was_too_large ? 1 : (limit + PAGE_DIVISOR - 1) / PAGE_DIVISOR;
}
