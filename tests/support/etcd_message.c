#include "support/etcd_message.h"

#include "common/base/assert.h"
#include "common/base/random.h"
#include "common/base/span.h"
#include "server/etcd/items.h"

#define ITEMS_MAX 4U
#define SPAN_BYTES_MAX 40U

#define ENTRY(message) &tn__etcd_##message##_type,
const struct tn__etcd_type *const etcd_types[] = {TN_ETCD_TYPES(ENTRY) NULL};

static struct tn__span random_span(bool is_text, uint64_t *random, struct tn__arena *arena)
{
    size_t count = tn__random_below(random, SPAN_BYTES_MAX);
    uint8_t *bytes = tn__arena_take(arena, count);
    tn_assert(bytes != NULL);
    for (size_t i = 0; i < count; i++) {
        bytes[i] = (uint8_t)(is_text ? tn__random_below(random, 128) : tn__random_next(random));
    }
    return (struct tn__span){count == 0 ? NULL : bytes, count};
}

/* Numbers of all lengths, also negative ones. */
static uint64_t random_number(const struct tn__etcd_field *field, uint64_t *random)
{
    if (field->kind == TN_ETCD_ENUM) {
        return tn__random_below(random, 7);
    }
    uint64_t number = tn__random_next(random) >> tn__random_below(random, 64);
    return tn__random_below(random, 4) == 0 ? ~number : number;
}

static void fill_field(const struct tn__etcd_type *type, const struct tn__etcd_field *field,
                       uint64_t *random, uint32_t levels, struct tn__arena *arena, void *message)
{
    size_t count = field->repeated ? 1 + tn__random_below(random, ITEMS_MAX) : 1;
    for (size_t i = 0; i < count; i++) {
        void *item = tn__etcd_item_add(type, field, count, arena, message);
        tn_assert(item != NULL);
        if (field->kind == TN_ETCD_MESSAGE) {
            etcd_message_fill(field->type, random, levels - 1, arena, item);
        } else if (field->kind == TN_ETCD_BYTES || field->kind == TN_ETCD_TEXT) {
            *(struct tn__span *)item = random_span(field->kind == TN_ETCD_TEXT, random, arena);
        } else {
            tn__etcd_number_set(field->kind, item, random_number(field, random));
        }
    }
}

void etcd_message_fill(const struct tn__etcd_type *type, uint64_t *random, uint32_t levels,
                       struct tn__arena *arena, void *message)
{
    bool has_oneof = false;
    for (uint32_t i = 0; i < type->fields_count; i++) {
        const struct tn__etcd_field *field = &type->fields[i];
        bool fits = field->kind != TN_ETCD_MESSAGE || levels > 0;
        if (fits && !(field->in_oneof && has_oneof) && tn__random_below(random, 2) == 0) {
            fill_field(type, field, random, levels, arena, message);
            has_oneof |= field->in_oneof;
        }
    }
}

static bool items_equal(const struct tn__etcd_field *field, const void *a, const void *b)
{
    if (field->kind == TN_ETCD_MESSAGE) {
        return etcd_message_equal(field->type, a, b);
    }
    if (field->kind == TN_ETCD_BYTES || field->kind == TN_ETCD_TEXT) {
        return tn__span_compare(*(const struct tn__span *)a, *(const struct tn__span *)b) == 0;
    }
    return tn__etcd_number(field->kind, a) == tn__etcd_number(field->kind, b);
}

bool etcd_message_equal(const struct tn__etcd_type *type, const void *a, const void *b)
{
    for (uint32_t i = 0; i < type->fields_count; i++) {
        const struct tn__etcd_field *field = &type->fields[i];
        struct tn__etcd_items left = tn__etcd_items(type, field, a);
        struct tn__etcd_items right = tn__etcd_items(type, field, b);
        if (left.count != right.count) {
            return false;
        }
        for (size_t j = 0; j < left.count; j++) {
            size_t offset = j * tn__etcd_item_bytes(field);
            if (!items_equal(field, (const uint8_t *)left.at + offset,
                             (const uint8_t *)right.at + offset)) {
                return false;
            }
        }
    }
    return true;
}
