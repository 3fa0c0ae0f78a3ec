/* Changes of users and roles, and reading them: see kv_auth.h. */
#include "server/kv/kv_auth.h"

#include <string.h>

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/node_base/feature_level.h"
#include "server/kv/kv_auth_lists.h"
#include "server/kv/kv_certificates.h"
#include "server/kv/kv_internal.h"
#include "server/kv/kv_range.h"
#include "server/kv/kv_secret.h"

const struct tn__span tn__kv_root = {(const uint8_t *)"root", 4};

static bool is_root(struct tn__span name)
{
    return tn__span_compare(name, tn__kv_root) == 0;
}

/* ---- Lists ----------------------------------------------------------------------------------- */

const struct tn__kv_user *tn__kv_auth_user(const struct tn__kv_auth_state *state,
                                           struct tn__span name)
{
    bool found;
    size_t place = PLACE_OF(state->users, name, &found);
    return found ? &state->users.at[place] : NULL;
}

const struct tn__kv_role *tn__kv_auth_role(const struct tn__kv_auth_state *state,
                                           struct tn__span name)
{
    bool found;
    size_t place = PLACE_OF(state->roles, name, &found);
    return found ? &state->roles.at[place] : NULL;
}

bool tn__kv_has_role(const struct tn__kv_user *user, struct tn__span role)
{
    bool found;
    (void)PLACE_OF(user->roles, role, &found);
    return found;
}

/* ---- Users ----------------------------------------------------------------------------------- */

/* All of these alter `auth->state`, or return an error and leave it. */

enum tn__etcd_error tn__kv_add_user(const struct tn__kv_run *run)
{
    struct tn__kv_auth *auth = &run->kv->store->auth;
    const struct tn__etcd_user_add_request *request = run->request;
    bool found;
    struct tn__kv_auth_state *state = &auth->state;
    size_t place = PLACE_OF(state->users, request->name, &found);
    if (request->name.count == 0) {
        return TN_ETCD_ERROR_USER_EMPTY;
    }
    if (found) {
        return TN_ETCD_ERROR_USER_EXISTS;
    }
    if (request->name.count > TN_KV_USER_BYTES_MAX ||
        request->hashed_password.count > TN_KV_HASH_BYTES_MAX) {
        return TN_ETCD_ERROR_TOO_LARGE;
    }
    bool has_password = request->options == NULL || !request->options->no_password;
    struct tn__kv_user *user = INSERT(auth, state->users, place);
    state->changes += 1;
    user->name = request->name;
    user->hash = has_password ? request->hashed_password : (struct tn__span){0};
    user->since = state->changes;
    if (run->kv->store->command.level >= TN_FEATURE_CERTIFICATES) {
        tn__kv_demand_ids(auth, request->name);
    }
    return tn__kv_auth_write_entries(auth, TN_KV_LIST_USERS | TN_KV_LIST_HOLDERS, request->name);
}

enum tn__etcd_error tn__kv_delete_user(const struct tn__kv_run *run)
{
    struct tn__kv_auth *auth = &run->kv->store->auth;
    const struct tn__etcd_user_request *request = run->request;
    bool found;
    struct tn__kv_auth_state *state = &auth->state;
    size_t place = PLACE_OF(state->users, request->name, &found);
    if (state->enabled && is_root(request->name)) {
        return TN_ETCD_ERROR_INVALID_AUTH_MANAGEMENT;
    }
    if (!found) {
        return TN_ETCD_ERROR_USER_NOT_FOUND;
    }
    TAKE_OUT(state->users, place);
    place = PLACE_OF(state->holders, request->name, &found);
    if (found) {
        TAKE_OUT(state->holders, place);
    }
    state->changes += 1;
    return tn__kv_auth_write_entries(auth, TN_KV_LIST_USERS | TN_KV_LIST_HOLDERS, request->name);
}

/* NULL: there is none of this name. */
static struct tn__kv_user *find_user(struct tn__kv_auth *auth, struct tn__span name)
{
    bool found;
    size_t place = PLACE_OF(auth->state.users, name, &found);
    return found ? &auth->state.users.at[place] : NULL;
}

enum tn__etcd_error tn__kv_change_password(const struct tn__kv_run *run)
{
    struct tn__kv_auth *auth = &run->kv->store->auth;
    const struct tn__etcd_user_change_password_request *request = run->request;
    struct tn__kv_user *user = find_user(auth, request->name);
    if (user == NULL) {
        return TN_ETCD_ERROR_USER_NOT_FOUND;
    }
    if (request->hashed_password.count > TN_KV_HASH_BYTES_MAX) {
        return TN_ETCD_ERROR_TOO_LARGE;
    }
    auth->state.changes += 1;
    user->hash = request->hashed_password;
    user->since = auth->state.changes;
    return tn__kv_auth_write_entries(auth, TN_KV_LIST_USERS, request->name);
}

enum tn__etcd_error tn__kv_grant_role(const struct tn__kv_run *run)
{
    struct tn__kv_auth *auth = &run->kv->store->auth;
    const struct tn__etcd_user_grant_role_request *request = run->request;
    struct tn__kv_user *user = find_user(auth, request->user);
    if (user == NULL) {
        return TN_ETCD_ERROR_USER_NOT_FOUND;
    }
    if (!is_root(request->role) && tn__kv_auth_role(&auth->state, request->role) == NULL) {
        return TN_ETCD_ERROR_ROLE_NOT_FOUND;
    }
    bool found;
    size_t place = PLACE_OF(user->roles, request->role, &found);
    if (!found) {
        *INSERT(auth, user->roles, place) = request->role;
        auth->state.changes += 1;
    }
    return tn__kv_auth_write_entries(auth, TN_KV_LIST_USERS, request->user);
}

enum tn__etcd_error tn__kv_revoke_role(const struct tn__kv_run *run)
{
    struct tn__kv_auth *auth = &run->kv->store->auth;
    const struct tn__etcd_user_revoke_role_request *request = run->request;
    if (auth->state.enabled && is_root(request->name) && is_root(request->role)) {
        return TN_ETCD_ERROR_INVALID_AUTH_MANAGEMENT;
    }
    struct tn__kv_user *user = find_user(auth, request->name);
    if (user == NULL) {
        return TN_ETCD_ERROR_USER_NOT_FOUND;
    }
    bool found;
    size_t place = PLACE_OF(user->roles, request->role, &found);
    if (!found) {
        return TN_ETCD_ERROR_ROLE_NOT_GRANTED;
    }
    TAKE_OUT(user->roles, place);
    auth->state.changes += 1;
    return tn__kv_auth_write_entries(auth, TN_KV_LIST_USERS, request->name);
}

/* ---- Roles ----------------------------------------------------------------------------------- */

enum tn__etcd_error tn__kv_add_role(const struct tn__kv_run *run)
{
    struct tn__kv_auth *auth = &run->kv->store->auth;
    const struct tn__etcd_role_add_request *request = run->request;
    bool found;
    size_t place = PLACE_OF(auth->state.roles, request->name, &found);
    if (request->name.count == 0) {
        return TN_ETCD_ERROR_ROLE_EMPTY;
    }
    if (found) {
        return TN_ETCD_ERROR_ROLE_EXISTS;
    }
    struct tn__kv_role *role = INSERT(auth, auth->state.roles, place);
    role->name = request->name;
    auth->state.changes += 1;
    return tn__kv_auth_write_entries(auth, TN_KV_LIST_ROLES, request->name);
}

enum tn__etcd_error tn__kv_delete_role(const struct tn__kv_run *run)
{
    struct tn__kv_auth *auth = &run->kv->store->auth;
    const struct tn__etcd_role_request *request = run->request;
    bool found;
    struct tn__kv_auth_state *state = &auth->state;
    size_t place = PLACE_OF(state->roles, request->role, &found);
    if (state->enabled && is_root(request->role)) {
        return TN_ETCD_ERROR_INVALID_AUTH_MANAGEMENT;
    }
    if (!found) {
        return TN_ETCD_ERROR_ROLE_NOT_FOUND;
    }
    TAKE_OUT(state->roles, place);
    bool had_users = false;
    for (size_t i = 0; i < state->users.count; i++) {
        struct tn__kv_user *user = &state->users.at[i];
        place = PLACE_OF(user->roles, request->role, &found);
        if (found) {
            TAKE_OUT(user->roles, place);
            had_users = true;
        }
    }
    state->changes += 1;
    return had_users ? tn__kv_auth_write_anew(auth)
                     : tn__kv_auth_write_entries(auth, TN_KV_LIST_ROLES, request->role);
}

/* The place of the grant for exactly these keys, or where it belongs. */
static size_t place_of_grant(const struct tn__kv_role *role, struct tn__span key,
                             struct tn__span range_end, bool *found)
{
    size_t place = 0;
    int order = 1;
    for (; place < role->grants.count; place++) {
        const struct tn__kv_grant *grant = &role->grants.at[place];
        order = tn__span_compare(grant->key, key);
        order = order == 0 ? tn__span_compare(grant->range_end, range_end) : order;
        if (order >= 0) {
            break;
        }
    }
    *found = place < role->grants.count && order == 0;
    return place;
}

static struct tn__kv_role *find_role(struct tn__kv_auth *auth, struct tn__span name)
{
    bool found;
    size_t place = PLACE_OF(auth->state.roles, name, &found);
    return found ? &auth->state.roles.at[place] : NULL;
}

enum tn__etcd_error tn__kv_grant_permission(const struct tn__kv_run *run)
{
    struct tn__kv_auth *auth = &run->kv->store->auth;
    const struct tn__etcd_role_grant_permission_request *request = run->request;
    const struct tn__etcd_permission *permission = request->perm;
    if (permission == NULL) {
        return TN_ETCD_ERROR_PERMISSION_NOT_GIVEN;
    }
    struct tn__kv_role *role = find_role(auth, request->name);
    if (role == NULL) {
        return TN_ETCD_ERROR_ROLE_NOT_FOUND;
    }
    bool found;
    size_t place = place_of_grant(role, permission->key, permission->range_end, &found);
    struct tn__kv_grant *grant =
        found ? &role->grants.at[place] : INSERT(auth, role->grants, place);
    *grant = (struct tn__kv_grant){
        .key = permission->key, .range_end = permission->range_end, .type = permission->type};
    auth->state.changes += 1;
    return tn__kv_auth_write_entries(auth, TN_KV_LIST_ROLES, request->name);
}

enum tn__etcd_error tn__kv_revoke_permission(const struct tn__kv_run *run)
{
    struct tn__kv_auth *auth = &run->kv->store->auth;
    const struct tn__etcd_role_revoke_permission_request *request = run->request;
    struct tn__kv_role *role = find_role(auth, request->role);
    if (role == NULL) {
        return TN_ETCD_ERROR_ROLE_NOT_FOUND;
    }
    bool found;
    size_t place = place_of_grant(role, request->key, request->range_end, &found);
    if (!found) {
        return TN_ETCD_ERROR_PERMISSION_NOT_GRANTED;
    }
    TAKE_OUT(role->grants, place);
    auth->state.changes += 1;
    return tn__kv_auth_write_entries(auth, TN_KV_LIST_ROLES, request->role);
}

/* ---- On and off ------------------------------------------------------------------------------ */

enum tn__etcd_error tn__kv_enable_auth(const struct tn__kv_run *run)
{
    struct tn__kv_auth *auth = &run->kv->store->auth;
    const struct tn__kv_enabling *request = run->request;
    const struct tn__kv_user *root = tn__kv_auth_user(&auth->state, tn__kv_root);
    if (auth->state.enabled) {
        return TN_ETCD_ERROR_NONE;
    }
    if (root == NULL) {
        return TN_ETCD_ERROR_NO_ROOT_USER;
    }
    if (!tn__kv_has_role(root, tn__kv_root)) {
        return TN_ETCD_ERROR_NO_ROOT_ROLE;
    }
    if (request->secret.count != TN_KV_SECRET_BYTES) {
        return TN_ETCD_ERROR_INVALID_AUTH_MANAGEMENT;
    }
    auth->state.enabled = true;
    auth->state.secret = request->secret;
    return tn__kv_auth_write_anew(auth);
}

enum tn__etcd_error tn__kv_disable_auth(const struct tn__kv_run *run)
{
    struct tn__kv_auth *auth = &run->kv->store->auth;
    if (auth->state.enabled) {
        auth->state.enabled = false;
        auth->state.secret = (struct tn__span){0};
        auth->state.secret_tag = 0;
        auth->state.changes += 1;
    }
    return tn__kv_auth_write_anew(auth);
}

/* ---- Reading --------------------------------------------------------------------------------- */

bool tn__kv_login(const struct tn__kv *kv, struct tn__span user, struct tn__kv_login *login)
{
    const struct tn__kv_auth_state *state = &kv->store->auth.state;
    const struct tn__kv_user *known = tn__kv_auth_user(state, user);
    *login = (struct tn__kv_login){0};
    if (!state->enabled) {
        return false;
    }
    if (state->secret.count == sizeof(login->secret)) {
        login->secret_tag = state->secret_tag;
        memcpy(login->secret, state->secret.at, sizeof(login->secret));
    }
    if (known != NULL) {
        login->is_known = true;
        login->since = known->since;
        if (known->hash.count > 0) {
            memcpy(login->hash, known->hash.at, known->hash.count);
        }
    }
    return true;
}

uint64_t tn__kv_auth_version(const struct tn__kv *kv)
{
    const struct tn__kv_auth_state *state = &kv->store->auth.state;
    return 2 * (uint64_t)state->changes + state->enabled;
}

bool tn__kv_has_users(const struct tn__kv *kv)
{
    return kv->store->auth.state.users.count > 0;
}

void tn__kv_auth_status(const struct tn__kv *kv, struct tn__arena *arena,
                        struct tn__etcd_auth_status_response *response)
{
    const struct tn__kv_auth_state *state = &kv->store->auth.state;
    *response = (struct tn__etcd_auth_status_response){
        .header = tn__kv_new_header(arena, kv->store->revision),
        .enabled = state->enabled,
        .auth_revision = state->changes + 1,
    };
}

/* The names of a list whose items begin with them. */
static struct tn__span *names_of(struct tn__arena *arena, const void *items, size_t count,
                                 size_t item_bytes)
{
    const uint8_t *first = items;
    struct tn__span *names = count > 0 ? tn__kv_take(arena, count * sizeof(names[0])) : NULL;
    for (size_t i = 0; i < count; i++) {
        memcpy(&names[i], first + i * item_bytes, sizeof(names[0]));
    }
    return names;
}

enum tn__etcd_error tn__kv_user_get(const struct tn__kv *kv, const struct tn__kv_client *client,
                                    const struct tn__etcd_user_request *request,
                                    struct tn__arena *arena,
                                    struct tn__etcd_user_response *response)
{
    enum tn__etcd_error error = tn__kv_may_administer(kv, client);
    if (error != TN_ETCD_ERROR_NONE && (error != TN_ETCD_ERROR_PERMISSION_DENIED ||
                                        tn__span_compare(client->user, request->name) != 0)) {
        return error;
    }
    const struct tn__kv_user *user = tn__kv_auth_user(&kv->store->auth.state, request->name);
    if (user == NULL) {
        return TN_ETCD_ERROR_USER_NOT_FOUND;
    }
    response->header = tn__kv_new_header(arena, kv->store->revision);
    response->roles.at =
        names_of(arena, user->roles.at, user->roles.count, sizeof(user->roles.at[0]));
    response->roles.count = user->roles.count;
    return TN_ETCD_ERROR_NONE;
}

enum tn__etcd_error tn__kv_user_list(const struct tn__kv *kv, const struct tn__kv_client *client,
                                     struct tn__arena *arena,
                                     struct tn__etcd_users_response *response)
{
    const struct tn__kv_auth_state *state = &kv->store->auth.state;
    enum tn__etcd_error error = tn__kv_may_administer(kv, client);
    if (error == TN_ETCD_ERROR_NONE) {
        response->header = tn__kv_new_header(arena, kv->store->revision);
        response->users.at =
            names_of(arena, state->users.at, state->users.count, sizeof(state->users.at[0]));
        response->users.count = state->users.count;
    }
    return error;
}

enum tn__etcd_error tn__kv_role_get(const struct tn__kv *kv, const struct tn__kv_client *client,
                                    const struct tn__etcd_role_request *request,
                                    struct tn__arena *arena,
                                    struct tn__etcd_role_response *response)
{
    const struct tn__kv_auth_state *state = &kv->store->auth.state;
    const struct tn__kv_user *user = tn__kv_auth_user(state, client->user);
    enum tn__etcd_error error = tn__kv_may_administer(kv, client);
    if (error != TN_ETCD_ERROR_NONE && (error != TN_ETCD_ERROR_PERMISSION_DENIED || user == NULL ||
                                        !tn__kv_has_role(user, request->role))) {
        return error;
    }
    const struct tn__kv_role *role = tn__kv_auth_role(state, request->role);
    if (role == NULL) {
        return TN_ETCD_ERROR_ROLE_NOT_FOUND;
    }
    size_t count = role->grants.count;
    response->header = tn__kv_new_header(arena, kv->store->revision);
    response->perm.at = count > 0 ? tn__kv_take(arena, count * sizeof(response->perm.at[0])) : NULL;
    response->perm.count = count;
    for (size_t i = 0; i < count; i++) {
        const struct tn__kv_grant *grant = &role->grants.at[i];
        response->perm.at[i] =
            (struct tn__etcd_permission){grant->type, grant->key, grant->range_end};
    }
    return TN_ETCD_ERROR_NONE;
}

enum tn__etcd_error tn__kv_role_list(const struct tn__kv *kv, const struct tn__kv_client *client,
                                     struct tn__arena *arena,
                                     struct tn__etcd_user_response *response)
{
    const struct tn__kv_auth_state *state = &kv->store->auth.state;
    enum tn__etcd_error error = tn__kv_may_administer(kv, client);
    if (error == TN_ETCD_ERROR_NONE) {
        response->header = tn__kv_new_header(arena, kv->store->revision);
        response->roles.at =
            names_of(arena, state->roles.at, state->roles.count, sizeof(state->roles.at[0]));
        response->roles.count = state->roles.count;
    }
    return error;
}
