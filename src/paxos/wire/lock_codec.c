/* Locks that move: see lock_codec.h for the layout. */
#include "paxos/wire/lock_codec.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"

enum { LOCK_FIXED_BYTES = 40 };

static bool is_valid(const struct tn__moved_lock *lock)
{
    return tn_ballot_node(lock->heir_of) != 0 && lock->heir_of.restart_word != UINT64_MAX &&
           lock->remaining <= TN_DURATION_NS_MAX && lock->ttl_ns > 0 &&
           lock->ttl_ns <= TN_DURATION_NS_MAX && lock->certified <= 1 && lock->has_tag <= 1 &&
           lock->table < TN_TABLES_MAX && lock->name_bytes >= 1 &&
           lock->name_bytes <= TN_NAME_BYTES_MAX && lock->label_bytes <= TN_LABEL_BYTES_MAX &&
           lock->client_bytes <= TN_LOCK_CLIENT_BYTES_MAX && lock->request_bytes >= 1 &&
           lock->request_bytes <= TN_LOCK_REQUEST_BYTES_MAX;
}

static uint8_t *put_text(uint8_t *at, const char *text, uint32_t bytes)
{
    memcpy(at, text, bytes);
    return at + bytes;
}

uint32_t tn__moved_lock_write(uint8_t *bytes, const struct tn__moved_lock *lock)
{
    tn_assert(is_valid(lock));
    memset(bytes, 0, LOCK_FIXED_BYTES);
    tn__put_u64(bytes, lock->heir_of.counter);
    tn__put_u64(bytes + 8, lock->heir_of.restart_word);
    tn__put_u64(bytes + 16, lock->remaining);
    tn__put_u64(bytes + 24, lock->ttl_ns);
    bytes[32] = lock->table;
    bytes[33] = lock->certified;
    bytes[34] = lock->name_bytes;
    bytes[35] = lock->label_bytes;
    bytes[36] = lock->client_bytes;
    bytes[37] = lock->request_bytes;
    bytes[38] = lock->has_tag;
    uint8_t *at = put_text(bytes + LOCK_FIXED_BYTES, lock->name, lock->name_bytes);
    at = put_text(at, lock->label, lock->label_bytes);
    at = put_text(at, lock->client, lock->client_bytes);
    at = put_text(at, lock->request, lock->request_bytes);
    if (lock->has_tag != 0) {
        tn__put_u64(at, lock->id[0]);
        tn__put_u64(at + 8, lock->id[1]);
        at += sizeof(lock->id);
    }
    return (uint32_t)(at - bytes);
}

static const uint8_t *get_text(const uint8_t *at, char *text, uint32_t bytes)
{
    memcpy(text, at, bytes);
    return at + bytes;
}

bool tn__moved_lock_read(const uint8_t *bytes, size_t length, struct tn__moved_lock *lock)
{
    if (length < LOCK_FIXED_BYTES || bytes[39] != 0) {
        return false;
    }
    *lock = (struct tn__moved_lock){
        .heir_of = {.counter = tn__get_u64(bytes), .restart_word = tn__get_u64(bytes + 8)},
        .remaining = tn__get_u64(bytes + 16),
        .ttl_ns = tn__get_u64(bytes + 24),
        .table = bytes[32],
        .certified = bytes[33],
        .name_bytes = bytes[34],
        .label_bytes = bytes[35],
        .client_bytes = bytes[36],
        .request_bytes = bytes[37],
        .has_tag = bytes[38],
    };
    size_t texts =
        (size_t)lock->name_bytes + lock->label_bytes + lock->client_bytes + lock->request_bytes;
    if (!is_valid(lock) || length != LOCK_FIXED_BYTES + texts + lock->has_tag * sizeof(lock->id)) {
        return false;
    }
    const uint8_t *at = get_text(bytes + LOCK_FIXED_BYTES, lock->name, lock->name_bytes);
    at = get_text(at, lock->label, lock->label_bytes);
    at = get_text(at, lock->client, lock->client_bytes);
    at = get_text(at, lock->request, lock->request_bytes);
    if (lock->has_tag != 0) {
        lock->id[0] = tn__get_u64(at);
        lock->id[1] = tn__get_u64(at + 8);
    }
    return true;
}
