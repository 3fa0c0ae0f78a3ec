/* See deletion.h. */
#include "client/protocol/deletion.h"

#include "common/locks/durable_queue.h"

bool tn__deletion_may_retry(struct tn__deletion *deletion)
{
    return ++deletion->failures < TN_DELETION_ATTEMPTS_MAX;
}

/* Only the first read leaves out the values. etcd 3.7 then leaves out the leases, too, so the bound
 * stays 0, and the comparison fails again. */
bool tn__deletion_begin_read(struct tn__deletion *deletion)
{
    deletion->has_lease = false;
    return deletion->failures == 1;
}

bool tn__deletion_finds_lock(struct tn__deletion *deletion, const char *key, size_t key_bytes,
                             int64_t lease)
{
    deletion->has_lease = deletion->has_lease || lease != 0;
    return tn__durable_is_lock_key(key, key_bytes, tn__durable_name_bytes(key, key_bytes), lease);
}

int64_t tn__deletion_next_bound(const struct tn__deletion *deletion, int64_t bound,
                                int64_t revision)
{
    return bound == 0 && !deletion->has_lease ? 0 : revision + 1;
}
