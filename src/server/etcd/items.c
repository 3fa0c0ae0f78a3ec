/* Lists and pointers to messages are copied as bytes: the structs name them with their own types,
 * which the tables do not know. */
#include "server/etcd/items.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/span.h"

size_t tn__etcd_item_bytes(const struct tn__etcd_field *field)
{
    switch ((enum tn__etcd_kind)field->kind) {
    case TN_ETCD_BYTES:
    case TN_ETCD_TEXT:
        return sizeof(struct tn__span);
    case TN_ETCD_INT64:
    case TN_ETCD_UINT64:
        return sizeof(uint64_t);
    case TN_ETCD_UINT32:
    case TN_ETCD_ENUM:
        return sizeof(uint32_t);
    case TN_ETCD_BOOL:
        return sizeof(bool);
    case TN_ETCD_MESSAGE:
        break;
    }
    return field->type->bytes;
}

uint64_t tn__etcd_number(enum tn__etcd_kind kind, const void *item)
{
    switch (kind) {
    case TN_ETCD_BOOL:
        return *(const bool *)item;
    case TN_ETCD_UINT32:
        return *(const uint32_t *)item;
    case TN_ETCD_ENUM:
        return (uint64_t)(int32_t) * (const uint32_t *)item;
    default:
        return *(const uint64_t *)item;
    }
}

void tn__etcd_number_set(enum tn__etcd_kind kind, void *item, uint64_t number)
{
    switch (kind) {
    case TN_ETCD_BOOL:
        *(bool *)item = number != 0;
        break;
    case TN_ETCD_UINT32:
    case TN_ETCD_ENUM:
        *(uint32_t *)item = (uint32_t)number;
        break;
    default:
        *(uint64_t *)item = number;
        break;
    }
}

struct tn__etcd_items tn__etcd_items(const struct tn__etcd_type *type,
                                     const struct tn__etcd_field *field, const void *message)
{
    const uint8_t *start = message;
    struct tn__etcd_items items = {.at = start + field->offset};
    if (field->repeated) {
        memcpy(&items, start + field->offset, sizeof(items));
        return items;
    }
    if (field->kind == TN_ETCD_MESSAGE) {
        memcpy(&items.at, start + field->offset, sizeof(items.at));
    }
    if (field->in_oneof) {
        items.count =
            *(const uint32_t *)(const void *)(start + type->which_offset) == field->number;
        tn_assert(items.count == 0 || items.at != NULL);
    } else if (field->kind == TN_ETCD_MESSAGE) {
        items.count = items.at != NULL;
    } else if (field->kind == TN_ETCD_BYTES || field->kind == TN_ETCD_TEXT) {
        items.count = ((const struct tn__span *)items.at)->count != 0;
    } else {
        items.count = tn__etcd_number(field->kind, items.at) != 0;
    }
    return items;
}

/* The next item of a repeated field. */
static void *list_add(const struct tn__etcd_field *field, size_t room, struct tn__arena *arena,
                      uint8_t *member)
{
    struct {
        uint8_t *at;
        size_t count;
    } list;
    memcpy(&list, member, sizeof(list));
    size_t item_bytes = tn__etcd_item_bytes(field);
    if (list.at == NULL) {
        list.at = tn__arena_take(arena, room * item_bytes);
    }
    if (list.at == NULL) {
        return NULL;
    }
    uint8_t *item = list.at + list.count * item_bytes;
    list.count++;
    memcpy(member, &list, sizeof(list));
    return item;
}

void *tn__etcd_item_add(const struct tn__etcd_type *type, const struct tn__etcd_field *field,
                        size_t room, struct tn__arena *arena, void *message)
{
    uint8_t *start = message;
    if (field->repeated) {
        return list_add(field, room, arena, start + field->offset);
    }
    if (field->in_oneof) {
        *(uint32_t *)(void *)(start + type->which_offset) = field->number;
    }
    void *item = start + field->offset;
    if (field->kind == TN_ETCD_MESSAGE) {
        item = tn__arena_take(arena, field->type->bytes);
        memcpy(start + field->offset, &item, sizeof(item));
    }
    return item;
}
