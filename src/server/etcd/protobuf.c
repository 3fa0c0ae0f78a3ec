/* Messages are written from their end to their front, so the length of a nested message is known
 * when it is due, and each field is looked at once however deep it is. */
#include "server/etcd/protobuf.h"

#include <string.h>

#include <tenure/limits.h>

#include "common/base/assert.h"
#include "common/base/span.h"
#include "server/etcd/items.h"

/* The wire types: what follows a key, which is the field's number * 8 + wire type. */
enum wire { WIRE_VARINT = 0, WIRE_64_BITS = 1, WIRE_LENGTH = 2, WIRE_32_BITS = 5 };

static enum wire wire_of(const struct tn__etcd_field *field)
{
    bool has_length = field->kind == TN_ETCD_BYTES || field->kind == TN_ETCD_TEXT ||
                      field->kind == TN_ETCD_MESSAGE;
    return has_length ? WIRE_LENGTH : WIRE_VARINT;
}

/* Of an enum value without a name. A negative value has this bit anyway. */
#define ENUM_MARK (1ULL << 32)

static bool is_nameless(const struct tn__etcd_field *field, uint64_t value)
{
    if (field->kind != TN_ETCD_ENUM) {
        return false;
    }
    uint64_t count = 0;
    while (field->names[count] != NULL) {
        count++;
    }
    return value >= count;
}

/* ---- Writing --------------------------------------------------------------------------------- */

static size_t varint_bytes(uint64_t value)
{
    return (70U - (uint32_t)__builtin_clzll(value | 1)) / 7;
}

static uint8_t *put_varint_before(uint8_t *end, uint64_t value)
{
    uint8_t *start = end - varint_bytes(value);
    uint8_t *at = start;
    for (; value >= 0x80; value >>= 7) {
        *at++ = (uint8_t)(value | 0x80);
    }
    *at = (uint8_t)value;
    return start;
}

static uint64_t key_of(const struct tn__etcd_field *field)
{
    return (uint64_t)field->number << 3 | wire_of(field);
}

/* `mark` is ENUM_MARK or 0, here and below. */
static uint64_t varint_of(const struct tn__etcd_field *field, const void *item, uint64_t mark)
{
    uint64_t value = tn__etcd_number(field->kind, item);
    return is_nameless(field, value) ? value | mark : value;
}

static size_t message_size(const struct tn__etcd_type *type, const void *message, uint64_t mark);

static size_t item_size(const struct tn__etcd_field *field, const void *item, uint64_t mark)
{
    size_t length;
    if (field->kind == TN_ETCD_MESSAGE) {
        length = message_size(field->type, item, mark);
    } else if (wire_of(field) == WIRE_LENGTH) {
        length = ((const struct tn__span *)item)->count;
    } else {
        return varint_bytes(varint_of(field, item, mark));
    }
    return varint_bytes(length) + length;
}

static size_t message_size(const struct tn__etcd_type *type, const void *message, uint64_t mark)
{
    size_t size = 0;
    for (uint32_t i = 0; i < type->fields_count; i++) {
        const struct tn__etcd_field *field = &type->fields[i];
        struct tn__etcd_items items = tn__etcd_items(type, field, message);
        const uint8_t *item = items.at;
        for (size_t left = items.count; left > 0; left--) {
            size += varint_bytes(key_of(field)) + item_size(field, item, mark);
            item += tn__etcd_item_bytes(field);
        }
    }
    return size;
}

static uint8_t *put_message_before(uint8_t *end, const struct tn__etcd_type *type,
                                   const void *message, uint64_t mark);

static uint8_t *put_item_before(uint8_t *end, const struct tn__etcd_field *field, const void *item,
                                uint64_t mark)
{
    uint8_t *start = end;
    if (field->kind == TN_ETCD_MESSAGE) {
        start = put_message_before(end, field->type, item, mark);
    } else if (wire_of(field) == WIRE_LENGTH) {
        const struct tn__span *span = item;
        start -= span->count;
        if (span->count > 0) {
            memcpy(start, span->at, span->count);
        }
    } else {
        return put_varint_before(end, varint_of(field, item, mark));
    }
    return put_varint_before(start, (uint64_t)(end - start));
}

static uint8_t *put_message_before(uint8_t *end, const struct tn__etcd_type *type,
                                   const void *message, uint64_t mark)
{
    for (uint32_t i = type->fields_count; i > 0; i--) {
        const struct tn__etcd_field *field = &type->fields[i - 1];
        struct tn__etcd_items items = tn__etcd_items(type, field, message);
        const uint8_t *first = items.at;
        for (size_t left = items.count; left > 0; left--) {
            end =
                put_item_before(end, field, first + (left - 1) * tn__etcd_item_bytes(field), mark);
            end = put_varint_before(end, key_of(field));
        }
    }
    return end;
}

size_t tn__protobuf_size(const struct tn__etcd_type *type, const void *message)
{
    return message_size(type, message, 0);
}

size_t tn__protobuf_size_marked(const struct tn__etcd_type *type, const void *message)
{
    return message_size(type, message, ENUM_MARK);
}

uint8_t *tn__protobuf_write_before(const struct tn__etcd_type *type, const void *message,
                                   uint8_t *end)
{
    return put_message_before(end, type, message, 0);
}

uint8_t *tn__protobuf_write_marked_before(const struct tn__etcd_type *type, const void *message,
                                          uint8_t *end)
{
    return put_message_before(end, type, message, ENUM_MARK);
}

uint8_t *tn__protobuf_write(const struct tn__etcd_type *type, const void *message, uint8_t *bytes)
{
    uint8_t *end = bytes + tn__protobuf_size(type, message);
    uint8_t *start = tn__protobuf_write_before(type, message, end);
    tn_assert(start == bytes);
    return end;
}

size_t tn__protobuf_write_lead(uint32_t number, size_t length, uint8_t *bytes)
{
    uint64_t key = (uint64_t)number << 3 | WIRE_LENGTH;
    size_t count = varint_bytes(key) + varint_bytes(length);
    if (bytes != NULL) {
        (void)put_varint_before(put_varint_before(bytes + count, length), key);
    }
    return count;
}

/* ---- Reading --------------------------------------------------------------------------------- */

struct message_reader {
    struct tn__span rest; /* of the message, which has no key and length of its own */
    struct tn__arena *arena;
    uint32_t levels_left; /* how much deeper messages may be nested */
    struct tn__protobuf_unknown *unknown;
    size_t items_max; /* of one list */
};

static bool take_varint(struct tn__span *rest, uint64_t *value)
{
    *value = 0;
    for (uint32_t shift = 0; shift < 70 && rest->count > 0; shift += 7) {
        uint8_t byte = *rest->at++;
        rest->count--;
        *value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            return true;
        }
    }
    return false;
}

static bool take_bytes(struct tn__span *rest, uint64_t count, struct tn__span *bytes)
{
    if (count > rest->count) {
        return false;
    }
    *bytes = (struct tn__span){count == 0 ? NULL : rest->at, count};
    rest->at += count;
    rest->count -= count;
    return true;
}

/* The key and the value of one field, as it is on the wire. */
struct raw {
    uint64_t number;
    enum wire wire;
    uint64_t value; /* VARINT */
    struct tn__span bytes;
};

static bool take_raw(struct tn__span *rest, struct raw *raw)
{
    uint64_t key;
    if (!take_varint(rest, &key) || key < 8) {
        return false;
    }
    *raw = (struct raw){.number = key >> 3, .wire = key & 7};
    switch (raw->wire) {
    case WIRE_VARINT:
        return take_varint(rest, &raw->value);
    case WIRE_LENGTH:
        return take_varint(rest, &raw->value) && take_bytes(rest, raw->value, &raw->bytes);
    case WIRE_64_BITS:
        return take_bytes(rest, 8, &raw->bytes);
    case WIRE_32_BITS:
        return take_bytes(rest, 4, &raw->bytes);
    }
    return false;
}

bool tn__protobuf_take(struct tn__span *rest, struct tn__protobuf_field *field)
{
    struct tn__span behind = *rest;
    struct raw raw;
    if (!take_raw(&behind, &raw)) {
        return false;
    }
    *rest = behind;
    *field = (struct tn__protobuf_field){raw.number, raw.value, raw.bytes};
    return true;
}

/* Repeated numbers may be packed: many of them behind one key. */
static bool is_packed(const struct tn__etcd_field *field, const struct raw *raw)
{
    return field->repeated && wire_of(field) == WIRE_VARINT && raw->wire == WIRE_LENGTH;
}

/* How many items a repeated field has in `raw` and behind it, at most. */
static size_t items_left(const struct tn__etcd_field *field, struct raw raw, struct tn__span rest)
{
    size_t count = 0;
    do {
        if (raw.number == field->number && !is_packed(field, &raw)) {
            count++;
        } else if (raw.number == field->number) {
            for (size_t i = 0; i < raw.bytes.count; i++) {
                count += raw.bytes.at[i] < 0x80; /* the last byte of a number */
            }
        }
    } while (rest.count > 0 && take_raw(&rest, &raw));
    return count;
}

static bool read_message(struct message_reader reader, const struct tn__etcd_type *type,
                         void *message);

static bool read_item(const struct message_reader *reader, const struct tn__etcd_field *field,
                      const struct raw *raw, void *item)
{
    if (item == NULL || wire_of(field) != raw->wire) {
        return false;
    }
    if (field->kind == TN_ETCD_MESSAGE) {
        struct message_reader inner = {raw->bytes, reader->arena, reader->levels_left - 1,
                                       reader->unknown, reader->items_max};
        reader->unknown->depth = reader->levels_left == 0;
        return reader->levels_left > 0 && read_message(inner, field->type, item);
    }
    if (raw->wire == WIRE_LENGTH) {
        *(struct tn__span *)item = raw->bytes;
    } else {
        tn__etcd_number_set(field->kind, item, raw->value);
        reader->unknown->value |= raw->value < ENUM_MARK && is_nameless(field, raw->value);
    }
    return true;
}

static bool read_field(const struct message_reader *reader, const struct tn__etcd_type *type,
                       const struct tn__etcd_field *field, const struct raw *raw, void *message)
{
    if (is_packed(field, raw) && raw->bytes.count == 0) {
        return true; /* A message may have millions of these: none may lead to a count. */
    }
    size_t room = 1;
    if (field->repeated && tn__etcd_items(type, field, message).at == NULL) {
        room = items_left(field, *raw, reader->rest);
    }
    if (room > reader->items_max) {
        reader->unknown->length = true;
        return false;
    }
    if (!is_packed(field, raw)) {
        void *item = tn__etcd_item_add(type, field, room, reader->arena, message);
        return read_item(reader, field, raw, item);
    }
    struct tn__span packed = raw->bytes;
    while (packed.count > 0) {
        struct raw one = {.wire = WIRE_VARINT};
        if (!take_varint(&packed, &one.value)) {
            return false;
        }
        void *item = tn__etcd_item_add(type, field, room, reader->arena, message);
        if (!read_item(reader, field, &one, item)) {
            return false;
        }
    }
    return true;
}

static bool read_message(struct message_reader reader, const struct tn__etcd_type *type,
                         void *message)
{
    while (reader.rest.count > 0) {
        struct raw raw;
        if (!take_raw(&reader.rest, &raw)) {
            return false;
        }
        uint32_t i = 0;
        while (i < type->fields_count && type->fields[i].number != raw.number) {
            i++;
        }
        if (i == type->fields_count) {
            reader.unknown->field = true;
        } else if (!read_field(&reader, type, &type->fields[i], &raw, message)) {
            return false;
        }
    }
    return true;
}

bool tn__protobuf_read_noting(const struct tn__etcd_type *type, const uint8_t *bytes, size_t count,
                              struct tn__arena *arena, void *message,
                              struct tn__protobuf_unknown *unknown)
{
    struct message_reader reader = {{bytes, count}, arena, TN__ETCD_NESTING_MAX, unknown, SIZE_MAX};
    *unknown = (struct tn__protobuf_unknown){0};
    return read_message(reader, type, message);
}

bool tn__protobuf_read(const struct tn__etcd_type *type, const uint8_t *bytes, size_t count,
                       struct tn__arena *arena, void *message)
{
    struct tn__protobuf_unknown unknown;
    return tn__protobuf_read_noting(type, bytes, count, arena, message, &unknown);
}

bool tn__protobuf_read_request(const struct tn__etcd_type *type, struct tn__span bytes,
                               struct tn__arena *arena, void *message,
                               struct tn__protobuf_unknown *unknown)
{
    struct message_reader reader = {bytes, arena, TN__ETCD_NESTING_MAX, unknown,
                                    TN_STORE_TXN_OPS_MAX};
    *unknown = (struct tn__protobuf_unknown){0};
    return read_message(reader, type, message);
}

bool tn__protobuf_read_response(const struct tn__etcd_type *type, const uint8_t *bytes,
                                size_t count, struct tn__arena *arena, void *message)
{
    struct tn__protobuf_unknown unknown = {0};
    struct message_reader reader = {
        {bytes, count}, arena, TN__ETCD_NESTING_MAX + 1, &unknown, SIZE_MAX};
    return read_message(reader, type, message);
}
