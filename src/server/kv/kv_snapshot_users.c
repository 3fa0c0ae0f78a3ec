/*
 * Loads users and roles from etcd's database file: see kv_snapshot.h.
 *
 * The store keeps users and roles sorted by name (inv.K5), and the file already has them in that
 * order. Each user's roles and each role's permissions are sorted here. Two things that etcd allows
 * and the store does not are normalized, without changing any permission: a user's role that does
 * not exist is dropped, and permissions for the same keys are merged.
 */
#include "server/kv/kv_snapshot_internal.h"

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/node_base/feature_level.h"
#include "server/etcd/buckets.h"
#include "server/etcd/protobuf.h"
#include "server/kv/kv_range.h"

struct gathering {
    const struct tn__bolt_reader *file;
    struct tn__arena arena; /* holds the memory that `state` points to */
    struct tn__buffer users;
    struct tn__buffer roles;
    struct tn__kv_auth_state state;
    size_t bytes; /* total size of the records read so far */
};

static int refuse_size(const struct tn__bolt_reader *file)
{
    tn__text_add(file->why,
                 "its users and roles have more than the %u KiB that tenure "
                 "allows: delete some in etcd",
                 (unsigned)(TN_KV_AUTH_BYTES_MAX >> 10));
    return TN_ERROR_TOO_LARGE;
}

/*
 * Decode a user or role from a copy of its record. Its first field, the name, must equal the key.
 */
static int gather_message(struct gathering *gathering, const char *bucket,
                          const struct tn__etcd_type *type, struct tn__span key,
                          struct tn__span value, void *message)
{
    gathering->bytes += value.count;
    /* A rough early limit on the size of users and roles. take_gathered() checks the exact size. */
    if (gathering->bytes > 2 * TN_KV_AUTH_BYTES_MAX) {
        return refuse_size(gathering->file);
    }
    uint8_t *copy = tn__kv_take(&gathering->arena, value.count + 1);
    memcpy(copy, value.at, value.count);
    int error =
        tn__kv_snapshot_message(gathering->file, bucket, type, (struct tn__span){copy, value.count},
                                &gathering->arena, message);
    const struct tn__span *name = message;
    return error == TN_OK && (key.count == 0 || tn__span_compare(key, *name) != 0)
               ? tn__kv_snapshot_refuse(gathering->file, bucket, "a wrong name")
               : error;
}

/* Append an item to a list. Returns the start of the list. */
static void *gather_item(struct gathering *gathering, struct tn__buffer *list, const void *item,
                         size_t item_bytes)
{
    bool room = tn__buffer_make_room(list, gathering->arena.memory, item_bytes);
    tn_assert(room);
    memcpy(list->bytes + list->length, item, item_bytes);
    list->length += item_bytes;
    return list->bytes;
}

/* ---- Sorting --------------------------------------------------------------------------------- */

static struct tn__kv_place place_of_span(const void *span)
{
    return tn__kv_key_place(*(const struct tn__span *)span);
}

/*
 * Return a copy of `items`, sorted by the struct tn__span at `offset` in each item. Equal items
 * keep their order.
 */
static void *sorted_by(struct tn__arena *arena, void *items, size_t count, size_t item_bytes,
                       size_t offset)
{
    struct tn__kv_tree tree = {.memory = arena->memory, .place_of = place_of_span};
    struct tn__kv_walk walk;
    uint8_t *sorted = tn__kv_take(arena, count * item_bytes + 1);
    for (size_t i = 0; i < count; i++) {
        tn__kv_tree_insert(&tree, (uint8_t *)items + i * item_bytes + offset);
    }
    tn__kv_tree_seek(&tree, (struct tn__kv_place){0}, &walk);
    for (size_t i = 0; i < count; i++) {
        memcpy(sorted + i * item_bytes, (uint8_t *)tn__kv_tree_next(&walk) - offset, item_bytes);
    }
    tn__kv_tree_clear(&tree);
    return sorted;
}

/* ---- The buckets ----------------------------------------------------------------------------- */

/* The union of two permission types. An unknown type allows nothing. */
static uint32_t joined_type(uint32_t a, uint32_t b)
{
    bool both_allow = a <= TN_ETCD_PERMISSION_READWRITE && b <= TN_ETCD_PERMISSION_READWRITE;
    return a != b && both_allow ? TN_ETCD_PERMISSION_READWRITE : a < b ? a : b;
}

static int gather_role(void *context, struct tn__span key, struct tn__span value)
{
    struct gathering *gathering = context;
    struct tn__arena *arena = &gathering->arena;
    struct tn__bucket_role read = {0};
    int error =
        gather_message(gathering, TN_BUCKET_ROLES, &tn__bucket_role_type, key, value, &read);
    if (error != TN_OK) {
        return error;
    }
    size_t count = read.permissions.count;
    struct tn__etcd_permission *all = read.permissions.at;
    all =
        sorted_by(arena, all, count, sizeof(*all), offsetof(struct tn__etcd_permission, range_end));
    all = sorted_by(arena, all, count, sizeof(*all), offsetof(struct tn__etcd_permission, key));
    struct tn__kv_role role = {.name = read.name};
    struct tn__kv_grant *last = NULL;
    role.grants.at = tn__kv_take(arena, count * sizeof(role.grants.at[0]) + 1);
    for (size_t i = 0; i < count; i++) {
        if (last != NULL && tn__span_compare(last->key, all[i].key) == 0 &&
            tn__span_compare(last->range_end, all[i].range_end) == 0) {
            last->type = joined_type(last->type, all[i].type);
            continue;
        }
        last = &role.grants.at[role.grants.count++];
        *last = (struct tn__kv_grant){
            .key = all[i].key, .range_end = all[i].range_end, .type = all[i].type};
    }
    gathering->state.roles.at = gather_item(gathering, &gathering->roles, &role, sizeof(role));
    gathering->state.roles.count += 1;
    return TN_OK;
}

/* Load one record of etcd's bucket of users. Precondition: all roles are loaded. */
static int gather_user(void *context, struct tn__span key, struct tn__span value)
{
    struct gathering *gathering = context;
    struct tn__kv_auth_state *state = &gathering->state;
    struct tn__bucket_user read = {0};
    int error =
        gather_message(gathering, TN_BUCKET_USERS, &tn__bucket_user_type, key, value, &read);
    if (error != TN_OK) {
        return error;
    }
    if (read.name.count > TN_KV_USER_BYTES_MAX || read.hash.count > TN_KV_HASH_BYTES_MAX) {
        tn__text_add(gathering->file->why,
                     "a user has a name of more than %u bytes, or a hash of more than %u: delete "
                     "that user in etcd",
                     TN_KV_USER_BYTES_MAX, TN_KV_HASH_BYTES_MAX);
        return TN_ERROR_TOO_LARGE;
    }
    bool has_password = read.options == NULL || !read.options->no_password;
    /*
     * user.since gets the count of auth changes. Auth tokens carry that number, to identify the
     * password that they were issued for. 0 means "no token", so the count must be at least 1.
     */
    state->changes = state->changes > 0 ? state->changes : 1;
    struct tn__kv_user user = {
        .name = read.name,
        .hash = has_password ? read.hash : (struct tn__span){0},
        .since = state->changes,
    };
    user.roles.at =
        sorted_by(&gathering->arena, read.roles.at, read.roles.count, sizeof(read.roles.at[0]), 0);
    for (size_t i = 0; i < read.roles.count; i++) {
        struct tn__span role = user.roles.at[i];
        if (!tn__kv_has_role(&user, role) &&
            (tn__kv_auth_role(state, role) != NULL || tn__span_compare(role, tn__kv_root) == 0)) {
            user.roles.at[user.roles.count++] = role;
        }
    }
    state->users.at = gather_item(gathering, &gathering->users, &user, sizeof(user));
    state->users.count += 1;
    return TN_OK;
}

static int gather_setting(void *context, struct tn__span key, struct tn__span value)
{
    struct gathering *gathering = context;
    if (tn__span_compare(key, tn__span_of(TN_BUCKET_AUTH_ENABLED)) == 0) {
        if (value.count != 1 || value.at[0] > 1) {
            return tn__kv_snapshot_refuse(gathering->file, TN_BUCKET_AUTH, "a wrong switch");
        }
        gathering->state.enabled = value.at[0] == 1;
    } else if (tn__span_compare(key, tn__span_of(TN_BUCKET_AUTH_REVISION)) == 0) {
        if (value.count != 8 || tn__bucket_number(value.at) > TN_KV_SNAPSHOT_NUMBER_MAX) {
            return tn__kv_snapshot_refuse(gathering->file, TN_BUCKET_AUTH, "a wrong revision");
        }
        uint64_t revision = tn__bucket_number(value.at);
        gathering->state.changes = revision > 0 ? revision - 1 : 0;
    }
    return TN_OK;
}

/* ---- The state ------------------------------------------------------------------------------- */

static int take_gathered(struct gathering *gathering, struct tn__kv_auth *auth,
                         const uint8_t *secret)
{
    struct tn__kv_auth_state *state = &gathering->state;
    const struct tn__kv_user *root = tn__kv_auth_user(state, tn__kv_root);
    /* With authentication on, the user root must have the role root (inv.K6). */
    if (state->enabled && (root == NULL || !tn__kv_has_role(root, tn__kv_root))) {
        return tn__kv_snapshot_refuse(gathering->file, TN_BUCKET_USERS,
                                      "no user root with the role root, but authentication is on");
    }
    if (state->enabled) {
        state->secret = (struct tn__span){secret, TN_KV_SECRET_BYTES};
    }
    size_t count = tn__protobuf_size(&tn__kv_auth_state_type, state);
    if (count == 0 || count > TN_KV_AUTH_BYTES_MAX) {
        return count == 0 ? TN_OK : refuse_size(gathering->file);
    }
    uint8_t *bytes = tn__kv_take(&gathering->arena, count);
    (void)tn__protobuf_write_before(&tn__kv_auth_state_type, state, bytes + count);
    int error = tn__kv_auth_load(auth, (struct tn__span){bytes, count});
    tn_assert(error == TN_OK);
    return TN_OK;
}

int tn__kv_snapshot_users(struct tn__kv_auth *auth, const struct tn__bolt_reader *file,
                          const uint8_t secret[TN_KV_SECRET_BYTES])
{
    const struct tn__memory *memory = auth->arena.memory;
    struct gathering gathering = {.file = file};
    const struct tn__bolt_visitor settings = {&gathering, gather_setting, false};
    const struct tn__bolt_visitor roles = {&gathering, gather_role, false};
    const struct tn__bolt_visitor users = {&gathering, gather_user, false};
    tn__arena_init(&gathering.arena, memory, SIZE_MAX);
    int error = tn__bolt_walk(file, TN_BUCKET_AUTH, &settings);
    error = error == TN_OK ? tn__bolt_walk(file, TN_BUCKET_ROLES, &roles) : error;
    error = error == TN_OK ? tn__bolt_walk(file, TN_BUCKET_USERS, &users) : error;
    error = error == TN_OK ? take_gathered(&gathering, auth, secret) : error;
    tn__arena_clear(&gathering.arena);
    tn__memory_free(memory, gathering.users.bytes);
    tn__memory_free(memory, gathering.roles.bytes);
    return error;
}

/* ---- Extras ---------------------------------------------------------------------------------- */

struct extending {
    const struct tn__bolt_reader *file;
    struct tn__kv_auth *auth;
};

static int take_extras(void *context, struct tn__span key, struct tn__span value)
{
    const struct extending *extending = context;
    if (tn__span_compare(key, tn__span_of(TN_KV_BUCKET_EXTRAS)) != 0) {
        return TN_OK;
    }
    int error = value.count <= TN_KV_AUTH_BYTES_MAX ? tn__kv_auth_add_extras(extending->auth, value)
                                                    : TN_ERROR_DAMAGED;
    if (error == TN_ERROR_VERSION) {
        tn__text_add(extending->file->why, "it " TN_WRITTEN_LATER);
        return error;
    }
    if (error != TN_OK) {
        return tn__kv_snapshot_refuse(extending->file, TN_KV_BUCKET,
                                      "wrong certificates or quotas");
    }
    return tn__kv_auth_write_anew(extending->auth) == TN_ETCD_ERROR_NONE
               ? TN_OK
               : refuse_size(extending->file);
}

int tn__kv_snapshot_extras(struct tn__kv_auth *auth, const struct tn__bolt_reader *file)
{
    struct extending extending = {file, auth};
    return tn__bolt_walk(file, TN_KV_BUCKET,
                         &(struct tn__bolt_visitor){&extending, take_extras, false});
}
