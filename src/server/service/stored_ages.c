/* See stored_ages.h. */
#include "server/service/stored_ages.h"

#include "common/base/assert.h"
#include "common/base/bytes.h"

enum { AGES_FIRST_ITEM = 4, AGES_ITEM_GRANT = 8, AGES_ITEM_AGE = 16, AGES_ITEM_BYTES = 24 };

static void add_stored_age(void *context, int64_t lease, uint64_t grant, tn_time age)
{
    struct tn__buffer *ages = context;
    uint8_t *item = ages->bytes + ages->length;
    ages->length += AGES_ITEM_BYTES;
    tn_assert(ages->length <= ages->capacity);
    tn__put_u64(item, (uint64_t)lease);
    tn__put_u64(item + AGES_ITEM_GRANT, grant);
    tn__put_u64(item + AGES_ITEM_AGE, age);
}

void tn__stored_ages_collect(struct tn__buffer *ages, const struct tn__memory *memory,
                             const struct tn__kv *kv, tn_time at, uint32_t configuration)
{
    struct tn__kv_status status;
    tn__kv_status(kv, &status);
    tn_assert(ages->length == 0);
    if (status.leases_count == 0) {
        return;
    }
    size_t bytes = AGES_FIRST_ITEM + (size_t)status.leases_count * AGES_ITEM_BYTES;
    tn_assert(tn__buffer_make_room(ages, memory, bytes));
    tn__put_u32(ages->bytes, configuration);
    ages->length = AGES_FIRST_ITEM;
    tn__kv_visit_ages(kv, at, add_stored_age, ages);
}

bool tn__stored_ages_are_of(const struct tn__buffer *ages, uint32_t configuration)
{
    return ages->length > AGES_FIRST_ITEM && tn__get_u32(ages->bytes) == configuration;
}

/* NULL: the lease has no item. */
static uint8_t *find_stored_age(const struct tn__buffer *ages, int64_t lease)
{
    size_t low = 0;
    size_t high =
        ages->length > AGES_FIRST_ITEM ? (ages->length - AGES_FIRST_ITEM) / AGES_ITEM_BYTES : 0;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        uint8_t *item = ages->bytes + AGES_FIRST_ITEM + middle * AGES_ITEM_BYTES;
        if (tn__get_u64(item) == (uint64_t)lease) {
            return item;
        }
        if (tn__get_u64(item) < (uint64_t)lease) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return NULL;
}

tn_time tn__stored_age(const struct tn__buffer *ages, int64_t lease, uint64_t grant)
{
    const uint8_t *item = find_stored_age(ages, lease);
    bool is_same_grant = item != NULL && tn__get_u64(item + AGES_ITEM_GRANT) == grant; /* Y16 */
    return is_same_grant ? tn__get_u64(item + AGES_ITEM_AGE) : 0;
}

void tn__stored_ages_touch(struct tn__buffer *ages, int64_t lease)
{
    uint8_t *item = find_stored_age(ages, lease);
    if (item != NULL) {
        tn__put_u64(item + AGES_ITEM_AGE, 0);
    }
}
