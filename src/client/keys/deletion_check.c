/* See deletion_check.h. */
#include "client/keys/deletion_check.h"

#include "common/locks/durable_queue.h"

bool tn__deletion_check_add(struct tn__deletion_check *check, json_t *range)
{
    json_t *compare =
        json_pack("{s:s, s:s, s:i}", "target", "LEASE", "result", "EQUAL", "lease", 0);
    check->compares = check->compares != NULL ? check->compares : json_array();
    return json_array_append_new(check->compares, tn__json_merge(compare, range)) == 0;
}

static json_int_t bound_of(const json_t *compare)
{
    return tn__json_integer(compare, "create_revision");
}

json_t *tn__deletion_check_read(struct tn__deletion_check *check, size_t index)
{
    const json_t *compare = json_array_get(check->compares, index);
    return json_pack("{s:O, s:O, s:b, s:I}", "key", json_object_get(compare, "key"), "range_end",
                     json_object_get(compare, "range_end"), "keys_only",
                     tn__deletion_begin_read(&check->deletion), "min_create_revision",
                     bound_of(compare));
}

bool tn__deletion_check_finds_lock(struct tn__deletion_check *check, const json_t *pair,
                                   struct tn__json_bytes key)
{
    if (!tn__deletion_finds_lock(&check->deletion, key.at, key.count,
                                 tn__json_integer(pair, "lease"))) {
        return false;
    }
    key.at[tn__durable_name_bytes(key.at, key.count)] = '\0';
    return true;
}

bool tn__deletion_check_pass(struct tn__deletion_check *check, size_t index, int64_t revision)
{
    json_t *compare = json_array_get(check->compares, index);
    json_int_t bound = tn__deletion_next_bound(&check->deletion, bound_of(compare), revision);
    if (bound == 0) {
        return true;
    }
    (void)json_object_del(compare, "lease");
    return json_object_update_new(compare, json_pack("{s:s, s:s, s:I}", "target", "CREATE",
                                                     "result", "LESS", "create_revision", bound)) ==
           0;
}
