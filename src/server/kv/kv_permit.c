/* What a client may do. Each rule stands for one kind of request, as in etcd:
 *
 *   range, compare, watch   READ on all keys of the range
 *   put                     WRITE on the key; READ, too, if the answer has the pair before. With a
 *                           lease: WRITE on all keys of the lease, because they end together
 *   deletion                WRITE on the range; READ, too, if the answer has the pairs
 *   transaction             all of these for both branches
 *   lease                   any user may grant one. Revoking needs WRITE on its keys
 *   all others              the role "root", which allows everything
 *
 * A range may be covered by several permissions together, also by those of several roles. */
#include "common/base/assert.h"
#include "server/kv/kv_certificates.h"
#include "server/kv/kv_internal.h"
#include "server/kv/kv_pause.h"
#include "server/kv/kv_range.h"

struct tn__kv_permits {
    const struct tn__kv_store *store;
    const struct tn__kv_user *user; /* NULL: it may do everything */
    /* Puts of this request whose lease was checked. A transaction may name one lease in thousands
     * of puts, and the lease may have as many keys. */
    struct tn__kv_tree leases;
};

static struct tn__kv_place place_of_put(const void *put)
{
    return tn__kv_lease_place(((const struct tn__etcd_put_request *)put)->lease);
}

/* ---- The user -------------------------------------------------------------------------------- */

static enum tn__etcd_error find_rights(const struct tn__kv_store *store,
                                       const struct tn__kv_client *client,
                                       struct tn__kv_permits *rights)
{
    const struct tn__kv_auth_state *state = &store->auth.state;
    *rights = (struct tn__kv_permits){.store = store};
    if (client->certificate.user.count > 0 && !tn__kv_auth_accepts(state, &client->certificate)) {
        return TN_ETCD_ERROR_PERMISSION_DENIED;
    }
    if (!state->enabled) {
        return client->needs_auth ? TN_ETCD_ERROR_PERMISSION_DENIED : TN_ETCD_ERROR_NONE;
    }
    if (client->user.count == 0) {
        return TN_ETCD_ERROR_USER_EMPTY;
    }
    const struct tn__kv_user *user = tn__kv_auth_user(state, client->user);
    if (client->since != 0 && (user == NULL || user->since != client->since)) {
        return TN_ETCD_ERROR_INVALID_TOKEN; /* it has another password now, or was deleted */
    }
    if (user == NULL) {
        return TN_ETCD_ERROR_PERMISSION_DENIED;
    }
    rights->user = tn__kv_has_role(user, tn__kv_root) ? NULL : user;
    return TN_ETCD_ERROR_NONE;
}

enum tn__etcd_error tn__kv_limited_user(const struct tn__kv_store *store,
                                        const struct tn__kv_client *client,
                                        const struct tn__kv_user **user)
{
    struct tn__kv_permits rights;
    enum tn__etcd_error error = find_rights(store, client, &rights);
    *user = rights.user;
    return error;
}

/* ---- Ranges ---------------------------------------------------------------------------------- */

/* Everything from the range's first key up to `end` is allowed. Is that all? */
static bool reaches(struct tn__kv_range range, struct tn__span end)
{
    if (range.end.count == 0) {
        return true;
    }
    bool open = range.end.count == 1 && range.end.at[0] == 0;
    return !open && tn__span_compare(end, range.end) >= 0;
}

/* Go on from `at` to where the permissions of a role end. True: they have no end. */
static bool extend_by_role(const struct tn__kv_role *role, uint32_t type, struct tn__span *at)
{
    for (size_t i = 0; i < role->grants.count; i++) {
        const struct tn__kv_grant *grant = &role->grants.at[i];
        if (tn__span_compare(grant->key, *at) > 0) {
            break; /* so do all that follow */
        }
        if (grant->type != type && grant->type != TN_ETCD_PERMISSION_READWRITE) {
            continue;
        }
        if (grant->end.count == 0) {
            return true;
        }
        *at = tn__span_compare(grant->end, *at) > 0 ? grant->end : *at;
    }
    return false;
}

/* How far the permissions of the user reach, from a key on. */
struct reach {
    struct tn__span end; /* the first key that is not allowed */
    bool is_open;        /* there is no such key */
};

/* It may stop as soon as it covers the range. */
static struct reach reach_of(const struct tn__kv_permits *rights, uint32_t type,
                             struct tn__kv_range range)
{
    const struct tn__kv_user *user = rights->user;
    struct reach reach = {.end = range.key, .is_open = user == NULL};
    for (bool goes_on = !reach.is_open; goes_on;) {
        struct tn__span before = reach.end;
        for (size_t i = 0; i < user->roles.count && !reach.is_open; i++) {
            const struct tn__kv_role *role =
                tn__kv_auth_role(&rights->store->auth.state, user->roles.at[i]);
            tn_assert(role != NULL); /* a role is taken from all users before it is deleted */
            reach.is_open = extend_by_role(role, type, &reach.end);
        }
        goes_on =
            !reach.is_open && tn__span_compare(reach.end, before) > 0 && !reaches(range, reach.end);
    }
    return reach;
}

static bool covers(struct reach reach, struct tn__kv_range range)
{
    return reach.is_open ||
           (tn__span_compare(reach.end, range.key) > 0 && reaches(range, reach.end));
}

static bool may(const struct tn__kv_permits *rights, uint32_t type, struct tn__span key,
                struct tn__span range_end)
{
    const struct tn__kv_range range = {key, range_end};
    return covers(reach_of(rights, type, range), range);
}

/* One look for each permission that has keys of the lease, however many these are. */
static bool may_lease(const struct tn__kv_permits *rights, uint32_t type, int64_t lease)
{
    struct reach reach = {.is_open = rights->user == NULL || lease == 0};
    while (!reach.is_open) {
        struct tn__kv_lease_walk walk;
        tn__kv_lease_walk_begin(rights->store, lease, reach.end, &walk);
        const struct tn__kv_key *key = tn__kv_lease_walk_next(&walk);
        if (key == NULL) {
            return true;
        }
        const struct tn__kv_range range = {.key = tn__kv_key_span(key)};
        reach = reach_of(rights, type, range);
        if (!covers(reach, range)) {
            return false;
        }
    }
    return true;
}

/* ---- Requests -------------------------------------------------------------------------------- */

static bool may_attach(struct tn__kv_permits *rights, const struct tn__etcd_put_request *request)
{
    struct tn__kv_walk walk;
    tn__kv_tree_seek(&rights->leases, place_of_put(request), &walk);
    const struct tn__etcd_put_request *checked = tn__kv_tree_next(&walk);
    if (checked != NULL && checked->lease == request->lease) {
        return true; /* a lease that is not allowed ends the whole check */
    }
    tn__kv_tree_insert(&rights->leases, (void *)(uintptr_t)request);
    return may_lease(rights, TN_ETCD_PERMISSION_WRITE, request->lease);
}

static bool may_put(struct tn__kv_permits *rights, const struct tn__etcd_put_request *request)
{
    const struct tn__span none = {0};
    return may(rights, TN_ETCD_PERMISSION_WRITE, request->key, none) &&
           (!request->prev_kv || may(rights, TN_ETCD_PERMISSION_READ, request->key, none)) &&
           (request->lease == 0 || may_attach(rights, request));
}

static bool may_delete(const struct tn__kv_permits *rights,
                       const struct tn__etcd_delete_range_request *request)
{
    return may(rights, TN_ETCD_PERMISSION_WRITE, request->key, request->range_end) &&
           (!request->prev_kv ||
            may(rights, TN_ETCD_PERMISSION_READ, request->key, request->range_end));
}

static bool may_txn(struct tn__kv_permits *rights, const struct tn__etcd_txn_request *request);

static bool may_operation(struct tn__kv_permits *rights, const struct tn__etcd_request_op *op)
{
    switch (op->which) {
    case TN_ETCD_OP_RANGE:
        return may(rights, TN_ETCD_PERMISSION_READ, op->request_range->key,
                   op->request_range->range_end);
    case TN_ETCD_OP_PUT:
        return may_put(rights, op->request_put);
    case TN_ETCD_OP_DELETE_RANGE:
        return may_delete(rights, op->request_delete_range);
    case TN_ETCD_OP_TXN:
        return may_txn(rights, op->request_txn);
    default:
        return true; /* it does nothing */
    }
}

static bool may_txn(struct tn__kv_permits *rights, const struct tn__etcd_txn_request *request)
{
    bool allowed = true;
    for (size_t i = 0; i < request->compare.count && allowed; i++) {
        const struct tn__etcd_compare *compare = &request->compare.at[i];
        allowed = may(rights, TN_ETCD_PERMISSION_READ, compare->key, compare->range_end);
    }
    for (size_t i = 0; i < request->success.count && allowed; i++) {
        allowed = may_operation(rights, &request->success.at[i]);
    }
    for (size_t i = 0; i < request->failure.count && allowed; i++) {
        allowed = may_operation(rights, &request->failure.at[i]);
    }
    return allowed;
}

bool tn__kv_allows_put(struct tn__kv_permits *permits, const void *request)
{
    return may_put(permits, request);
}

bool tn__kv_allows_deletion(struct tn__kv_permits *permits, const void *request)
{
    return may_delete(permits, request);
}

bool tn__kv_allows_txn(struct tn__kv_permits *permits, const void *request)
{
    return may_txn(permits, request);
}

bool tn__kv_allows_revocation(struct tn__kv_permits *permits, const void *request)
{
    const struct tn__etcd_lease_revoke_request *revocation = request;
    return may_lease(permits, TN_ETCD_PERMISSION_WRITE, revocation->id);
}

enum tn__etcd_error tn__kv_permit(const struct tn__kv_store *store,
                                  const struct tn__kv_client *client, const struct tn__kv_row *row,
                                  const void *request)
{
    struct tn__kv_permits rights;
    enum tn__etcd_error error = find_rights(store, client, &rights);
    if (error != TN_ETCD_ERROR_NONE || rights.user == NULL) {
        return error;
    }
    rights.leases =
        (struct tn__kv_tree){.memory = store->attached.memory, .place_of = place_of_put};
    bool allowed = row->allows != NULL && row->allows(&rights, request);
    tn__kv_tree_clear(&rights.leases);
    return allowed ? TN_ETCD_ERROR_NONE : TN_ETCD_ERROR_PERMISSION_DENIED;
}

/* ---- Reads ----------------------------------------------------------------------------------- */

enum tn__etcd_error tn__kv_may_read(const struct tn__kv *kv, const struct tn__kv_client *client,
                                    struct tn__span key, struct tn__span range_end)
{
    struct tn__kv_permits rights;
    if (key.count == 0) {
        return TN_ETCD_ERROR_NONE; /* all requests without a key are refused later */
    }
    enum tn__etcd_error error = find_rights(kv->store, client, &rights);
    return error == TN_ETCD_ERROR_NONE && !may(&rights, TN_ETCD_PERMISSION_READ, key, range_end)
               ? TN_ETCD_ERROR_PERMISSION_DENIED
               : error;
}

enum tn__etcd_error tn__kv_may_run(const struct tn__kv *kv, const struct tn__kv_client *client,
                                   enum tn__kv_command command, const void *request)
{
    return tn__kv_permit(kv->store, client, tn__kv_row_of(command), request);
}

enum tn__etcd_error tn__kv_may_see_lease(const struct tn__kv *kv,
                                         const struct tn__kv_client *client, int64_t lease)
{
    struct tn__kv_permits rights;
    enum tn__etcd_error error = find_rights(kv->store, client, &rights);
    return error == TN_ETCD_ERROR_NONE && !may_lease(&rights, TN_ETCD_PERMISSION_READ, lease)
               ? TN_ETCD_ERROR_PERMISSION_DENIED
               : error;
}

uint32_t tn__kv_rights(const struct tn__kv *kv)
{
    return tn__kv_auth_hash(&kv->store->auth);
}

enum tn__etcd_error tn__kv_may_administer(const struct tn__kv *kv,
                                          const struct tn__kv_client *client)
{
    struct tn__kv_permits rights;
    enum tn__etcd_error error = find_rights(kv->store, client, &rights);
    return error == TN_ETCD_ERROR_NONE && rights.user != NULL ? TN_ETCD_ERROR_PERMISSION_DENIED
                                                              : error;
}
