/* See etcd_encoded.h. */
#define _GNU_SOURCE
#include "server/api/v3/etcd_encoded.h"

#include <stdlib.h>
#include <string.h>

#include "node/net/stream.h"

#define TABLE_BITS 10U
#define TABLE_PLACES (1U << TABLE_BITS)

/* The cache of encoded watch events is emptied before an append once it has this many bytes. */
#define KEPT_BYTES (2U << 20)

/* The cache entry of one watch event. Revision and key do not identify an event, because a
 * transaction can change a key twice in one revision. So a lookup also compares `value_at`, the
 * memory address of the event's value, which differs between the two changes. The lookup still
 * compares the key, because loading a checkpoint may put another key's value at that address. */
struct tn__etcd_encoding {
    int64_t revision; /* 0: the entry is empty */
    uintptr_t value_at;
    bool has_before;
    size_t at; /* offset of the key in the buffer; the encoded event follows it */
    size_t key_bytes;
    size_t event_bytes;
};

static bool is_of(const struct tn__etcd_encoded *encoded, const struct tn__etcd_encoding *encoding,
                  const struct tn__etcd_event *event)
{
    const struct tn__etcd_pair *pair = event->kv;
    return encoding->revision == pair->mod_revision &&
           encoding->value_at == (uintptr_t)pair->value.at &&
           encoding->has_before == (event->prev_kv != NULL) &&
           tn__span_compare(pair->key, (struct tn__span){encoded->bytes.bytes + encoding->at,
                                                         encoding->key_bytes}) == 0;
}

static bool add_event(struct tn__etcd_encoded *encoded, struct tn__etcd_encoding *encoding,
                      const struct tn__etcd_event *event, tn__etcd_encode *encode)
{
    const struct tn__etcd_pair *pair = event->kv;
    struct tn__buffer *buffer = &encoded->bytes;
    if (buffer->length >= KEPT_BYTES) {
        memset(encoded->table, 0, TABLE_PLACES * sizeof(encoded->table[0]));
        buffer->length = 0;
    }
    size_t at = buffer->length;
    if (!tn__buffer_add(buffer, pair->key.at, pair->key.count) || !encode(event, buffer)) {
        return false;
    }
    encoded->encodings_count += 1;
    *encoding = (struct tn__etcd_encoding){
        .revision = pair->mod_revision,
        .value_at = (uintptr_t)pair->value.at,
        .has_before = event->prev_kv != NULL,
        .at = at,
        .key_bytes = pair->key.count,
        .event_bytes = buffer->length - at - pair->key.count,
    };
    return true;
}

bool tn__etcd_encoded_event(struct tn__etcd_encoded *encoded, const struct tn__etcd_event *event,
                            tn__etcd_encode *encode, struct tn__span *bytes)
{
    if (encoded->table == NULL) {
        encoded->table = calloc(TABLE_PLACES, sizeof(encoded->table[0]));
    }
    if (encoded->table == NULL) {
        return false;
    }
    uint64_t place = (uintptr_t)event->kv->value.at * 0x9e3779b97f4a7c15U >> (64 - TABLE_BITS);
    struct tn__etcd_encoding *encoding =
        &encoded->table[place ^ (event->prev_kv != NULL ? 1U : 0U)];
    if (!is_of(encoded, encoding, event) && !add_event(encoded, encoding, event, encode)) {
        return false;
    }
    *bytes = (struct tn__span){encoded->bytes.bytes + encoding->at + encoding->key_bytes,
                               encoding->event_bytes};
    return true;
}

void tn__etcd_encoded_clear(struct tn__etcd_encoded *encoded)
{
    free(encoded->table);
    free(encoded->bytes.bytes);
    *encoded = (struct tn__etcd_encoded){.encodings_count = encoded->encodings_count};
}
