/* See deletion_check.h. */
#include "client/keys/deletion_check.h"

#include "common/locks/durable_queue.h"

#define ATTEMPTS_MAX 10

bool tn__deletion_check_add(struct tn__deletion_check *check, json_t *range)
{
    json_t *compare =
        json_pack("{s:s, s:s, s:i}", "target", "LEASE", "result", "EQUAL", "lease", 0);
    check->compares = check->compares != NULL ? check->compares : json_array();
    return json_array_append_new(check->compares, tn__json_merge(compare, range)) == 0;
}

bool tn__deletion_check_may_retry(struct tn__deletion_check *check)
{
    return ++check->failures < ATTEMPTS_MAX;
}

/* Only the first read leaves out the values. etcd 3.7 then leaves out the leases, too, so the
 * comparison stays as it is, and fails again. */
json_t *tn__deletion_check_read(struct tn__deletion_check *check, size_t index)
{
    const json_t *compare = json_array_get(check->compares, index);
    check->has_lease = false;
    return json_pack("{s:O, s:O, s:b, s:I}", "key", json_object_get(compare, "key"), "range_end",
                     json_object_get(compare, "range_end"), "keys_only", check->failures == 1,
                     "min_create_revision",
                     (json_int_t)tn__json_number(compare, "create_revision", 0));
}

bool tn__deletion_check_finds_lock(struct tn__deletion_check *check, const json_t *pair,
                                   struct tn__json_bytes key)
{
    int64_t lease = tn__json_integer(pair, "lease");
    size_t name_bytes = tn__durable_name_bytes(key.at, key.count);
    check->has_lease = check->has_lease || lease != 0;
    if (!tn__durable_is_lock_key(key.at, key.count, name_bytes, lease)) {
        return false;
    }
    key.at[name_bytes] = '\0';
    return true;
}

bool tn__deletion_check_pass(struct tn__deletion_check *check, size_t index, int64_t revision)
{
    json_t *compare = json_array_get(check->compares, index);
    if (!check->has_lease && json_object_get(compare, "lease") != NULL) {
        return true;
    }
    (void)json_object_del(compare, "lease");
    return json_object_update_new(compare,
                                  json_pack("{s:s, s:s, s:I}", "target", "CREATE", "result", "LESS",
                                            "create_revision", (json_int_t)revision + 1)) == 0;
}
