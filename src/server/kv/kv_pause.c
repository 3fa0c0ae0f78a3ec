/* See kv_pause.h. */
#include "server/kv/kv_pause.h"

#include "common/base/assert.h"
#include "server/kv/kv_internal.h"

void tn__kv_lock_in_turn(const struct tn__kv_host *host)
{
    (host->lock_in_turn != NULL ? host->lock_in_turn : host->lock)(host->context);
}

void tn__kv_report_step(const struct tn__kv_host *host)
{
    if (host->stepped != NULL) {
        host->stepped(host->context);
    }
}

struct tn__kv_store *tn__kv_begin_command(struct tn__kv *kv)
{
    kv->host.lock(kv->host.context);
    struct tn__kv_store *store = kv->store;
    tn_assert(store->command.state == TN_KV_IDLE);
    store->command.state = TN_KV_RUNS;
    store->command.host = &kv->host;
    store->command.looks = 0;
    store->command.looks_max = tn__kv_step_looks(&kv->host, TN_KV_STEP_LOOKS);
    return store;
}

void tn__kv_end_command(struct tn__kv_store *store)
{
    const struct tn__kv_host *host = store->command.host;
    tn_assert(store->command.state == TN_KV_RUNS && !store->changing);
    store->command.state = TN_KV_IDLE;
    host->unlock(host->context);
}

/* ---- Pauses ---------------------------------------------------------------------------------- */

static void list_detached(struct tn__kv_store *store)
{
    for (; store->command.listed_end < store->journal.end; store->command.listed_end++) {
        struct tn__kv_version *before =
            tn__kv_journal_at(&store->journal, store->command.listed_end)->before;
        if (before != NULL && before->lease != 0 && before->mod_revision <= store->revision) {
            tn__kv_tree_insert(&store->detached, before);
        }
    }
}

/*
 * Swap the store's totals (key count, sizes, end of the list of changes) with the saved ones. A
 * command calls this when it releases the lock in the middle of writing a revision, so that readers
 * see the totals of the last complete revision. It calls this again when it resumes.
 */
static void exchange_totals(struct tn__kv_store *store)
{
    struct tn__kv_totals other = store->command.other;
    store->command.other = tn__kv_totals_of(store);
    store->changing = other.changing;
    store->journal.end = other.journal_end;
    store->keys_count = other.keys_count;
    store->bytes = other.bytes;
    store->bytes_alive = other.bytes_alive;
    store->bytes_spent = other.bytes_spent;
}

bool tn__kv_pause(struct tn__kv_store *store)
{
    if (store->command.state != TN_KV_RUNS) {
        return false;
    }
    if (store->changing) {
        list_detached(store);
        exchange_totals(store);
    }
    store->command.state = TN_KV_PAUSES;
    store->command.host->unlock(store->command.host->context);
    return true;
}

void tn__kv_resume(struct tn__kv_store *store)
{
    tn__kv_report_step(store->command.host);
    tn__kv_lock_in_turn(store->command.host);
    tn_assert(store->command.state == TN_KV_PAUSES && !store->changing);
    store->command.state = TN_KV_RUNS;
    store->command.looks = 0;
    if (store->command.other.changing) {
        exchange_totals(store);
    }
}

void tn__kv_step(struct tn__kv_store *store, uint64_t looks)
{
    store->counters.looks += looks;
    store->command.looks += looks;
    if (store->command.looks >= store->command.looks_max && tn__kv_pause(store)) {
        tn__kv_resume(store);
    }
}

/* ---- The keys of a lease --------------------------------------------------------------------- */

/*
 * Set walk->kept to the next key attached to the lease. A long command may have released the
 * store's lock with a new revision only partly applied. Skip the keys that it has changed in that
 * revision. If such a key had this lease before the change, find_lost() finds it instead.
 */
static void find_kept(struct tn__kv_lease_walk *walk)
{
    const struct tn__kv_key *key;
    do {
        key = tn__kv_tree_next(&walk->attached);
        key = key != NULL && key->last->lease == walk->lease ? key : NULL;
    } while (key != NULL && key->last->mod_revision > walk->revision);
    walk->kept = key;
}

static void find_lost(struct tn__kv_lease_walk *walk)
{
    const struct tn__kv_version *version = tn__kv_tree_next(&walk->detached);
    walk->lost = version != NULL && version->lease == walk->lease ? version->key : NULL;
}

void tn__kv_lease_walk_begin(const struct tn__kv_store *store, int64_t lease, struct tn__span from,
                             struct tn__kv_lease_walk *walk)
{
    const struct tn__kv_place place = {tn__kv_lease_place(lease).number, from};
    tn_assert(!store->changing);
    walk->lease = lease;
    walk->revision = store->revision;
    tn__kv_tree_seek(&store->attached, place, &walk->attached);
    tn__kv_tree_seek(&store->detached, place, &walk->detached);
    find_kept(walk);
    find_lost(walk);
}

const struct tn__kv_key *tn__kv_lease_walk_next(struct tn__kv_lease_walk *walk)
{
    const struct tn__kv_key *kept = walk->kept;
    const struct tn__kv_key *lost = walk->lost;
    if (lost != NULL &&
        (kept == NULL || tn__span_compare(tn__kv_key_span(lost), tn__kv_key_span(kept)) < 0)) {
        find_lost(walk);
        return lost;
    }
    if (kept != NULL) {
        find_kept(walk);
    }
    return kept;
}
