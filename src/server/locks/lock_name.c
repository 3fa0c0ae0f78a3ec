/* The lease names of long lock names: see lock_name.h. */
#include "server/locks/lock_name.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/plain.h"
#include "common/base/text.h"

#define LONG_NAME_MARKER '\x1f'
#define LONG_NAME_DOTS "..."
#define LONG_NAME_DOTS_BYTES (sizeof(LONG_NAME_DOTS) - 1)
#define LONG_NAME_DIGITS ((size_t)2 * TN_LOCK_DIGEST_BYTES)

/* A character has at most four bytes, so the cut removes at most three. */
#define LONG_NAME_HEAD_BYTES_MIN (TN_LOCK_HEAD_BYTES_MAX - 3)

static struct tn__short_name join_lease_name(const char *head, size_t head_bytes,
                                             const uint8_t digest[TN_LOCK_DIGEST_BYTES])
{
    struct tn__short_name lease = {.length = (uint8_t)(head_bytes + 1 + TN_LOCK_DIGEST_BYTES)};
    memcpy(lease.bytes, head, head_bytes);
    lease.bytes[head_bytes] = LONG_NAME_MARKER;
    memcpy(lease.bytes + head_bytes + 1, digest, TN_LOCK_DIGEST_BYTES);
    return lease;
}

struct tn__short_name tn__lock_name_shorten(const char *name,
                                            const uint8_t digest[TN_LOCK_DIGEST_BYTES])
{
    size_t head = TN_LOCK_HEAD_BYTES_MAX;
    while (((unsigned char)name[head] & 0xc0) == 0x80) { /* a continuation byte of UTF-8 */
        head--;
        tn_assert(head >= LONG_NAME_HEAD_BYTES_MIN);
    }
    return join_lease_name(name, head, digest);
}

size_t tn__lock_name_head(const char *lease, size_t length)
{
    if (length < LONG_NAME_HEAD_BYTES_MIN + 1 + TN_LOCK_DIGEST_BYTES) {
        return 0;
    }
    size_t head = length - 1 - TN_LOCK_DIGEST_BYTES;
    return lease[head] == LONG_NAME_MARKER && tn__plain(lease, head) ? head : 0;
}

size_t tn__lock_name_abbreviate(const char *lease, size_t length,
                                char text[TN_LOCK_ABBREVIATION_BYTES_MAX + 1])
{
    size_t head = tn__lock_name_head(lease, length);
    tn_assert(head != 0 && head <= TN_LOCK_HEAD_BYTES_MAX);
    struct tn__text abbreviation;
    tn__text_init(&abbreviation, text, TN_LOCK_ABBREVIATION_BYTES_MAX + 1);
    tn__text_add(&abbreviation, "%.*s" LONG_NAME_DOTS, (int)head, lease);
    tn__text_add_hex(&abbreviation, lease + head + 1, TN_LOCK_DIGEST_BYTES);
    tn_assert(!abbreviation.cut);
    return abbreviation.length;
}

bool tn__lock_name_parse(const char *text, size_t length, struct tn__short_name *lease)
{
    const size_t tail = LONG_NAME_DOTS_BYTES + LONG_NAME_DIGITS;
    if (length < LONG_NAME_HEAD_BYTES_MIN + tail || length > TN_LOCK_ABBREVIATION_BYTES_MAX ||
        memcmp(text + length - tail, LONG_NAME_DOTS, LONG_NAME_DOTS_BYTES) != 0) {
        return false;
    }
    uint8_t digest[TN_LOCK_DIGEST_BYTES] = {0};
    for (size_t i = 0; i < LONG_NAME_DIGITS; i++) {
        char digit = text[length - LONG_NAME_DIGITS + i];
        bool is_decimal = digit >= '0' && digit <= '9';
        if (!is_decimal && (digit < 'a' || digit > 'f')) {
            return false;
        }
        digest[i / 2] =
            (uint8_t)(digest[i / 2] << 4 | (is_decimal ? digit - '0' : digit - 'a' + 10));
    }
    *lease = join_lease_name(text, length - tail, digest);
    return true;
}
