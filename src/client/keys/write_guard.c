/* See write_guard.h.
 *
 * The client does not check the lock's deadline in addition. The program could pause just after
 * such a check, and the check would refuse a holder's last write during its margin.
 *
 * `tenure lock` does not put a durable lock's lease into TENURE_LOCK_LEASE for use with a put,
 * because a nested durable lock of the same name revokes the lease that it finds there. */
#include "client/keys/write_guard.h"

#include <string.h>

#include "common/locks/durable_queue.h"

json_t *tn__write_guard_compares(const struct tn__write_guard *guard)
{
    size_t bytes = strlen(guard->key);
    return json_pack(
        "[{s:o, s:s, s:s, s:I}, {s:o, s:s, s:s, s:i}]", "key", tn__json_encode(guard->key, bytes),
        "target", "CREATE", "result", "EQUAL", "create_revision", (json_int_t)guard->token, "key",
        tn__json_encode(guard->key, bytes), "target", "VERSION", "result", "EQUAL", "version", 1);
}

bool tn__write_guard_has_in_queue(const struct tn__write_guard *guard, const char *key,
                                  size_t key_bytes)
{
    size_t prefix_bytes = tn__durable_name_bytes(guard->key, strlen(guard->key)) + 1;
    return key_bytes >= prefix_bytes && memcmp(key, guard->key, prefix_bytes) == 0;
}

/* Does the holder's key come before `bound` in the order of the store? */
static bool is_before(const struct tn__write_guard *guard, struct tn__json_bytes bound)
{
    size_t bytes = strlen(guard->key);
    int order = memcmp(guard->key, bound.at, bytes < bound.count ? bytes : bound.count);
    return order < 0 || (order == 0 && bytes < bound.count);
}

bool tn__write_guard_is_in_range(const struct tn__write_guard *guard, struct tn__json_bytes key,
                                 struct tn__json_bytes end)
{
    bool is_unbounded = end.count == 1 && end.at[0] == '\0';
    return !is_before(guard, key) && (is_unbounded || is_before(guard, end));
}

json_t *tn__write_guard_read(const struct tn__write_guard *guard)
{
    return json_pack("{s:o}", "request_range",
                     tn__json_range(guard->key, strlen(guard->key), false));
}

const char *tn__write_guard_loss(const struct tn__write_guard *guard, const json_t *response)
{
    const json_t *pairs = json_object_get(json_object_get(response, "response_range"), "kvs");
    const json_t *pair = json_array_get(pairs, 0);
    if (tn__json_integer(pair, "create_revision") != guard->token) {
        return "it has expired, or was released";
    }
    return tn__json_integer(pair, "version") != 1 ? "it was unlocked by force" : NULL;
}
