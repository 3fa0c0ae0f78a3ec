/* See deletion.h.
 *
 * Comparisons in an ordinary transaction cannot replace the check. They need the right to read, and
 * fail as long as a prefix with leases gets new keys. Nor does the client simply try the route: a
 * refusal would say nothing about an earlier copy without an answer, and the write would end as
 * unknown. */
#include "client/protocol/deletion.h"

#include "common/locks/durable_queue.h"

/* A passing failure of a proxy must not lead to the weaker check. */
enum tn__deletion_checker tn__deletion_checker_of(int status, bool is_foreign)
{
    bool may_pass = status == 0 || status == 408 || status == 429 || status >= 500;
    if (status == 404 || status == 501 || (is_foreign && !may_pass)) {
        return TN_DELETION_BY_CLIENT;
    }
    return status == 200 ? TN_DELETION_BY_MEMBER : TN_DELETION_UNDECIDED;
}

bool tn__deletion_finds_lock(const char *key, size_t key_bytes, int64_t lease)
{
    return tn__durable_is_lock_key(key, key_bytes, tn__durable_name_bytes(key, key_bytes), lease);
}
