/* Commands and results as bytes. */
#include "base/assert.h"
#include "base/bytes.h"
#include "etcd/protobuf.h"
#include "kv/kv_import.h"
#include "kv/kv_internal.h"

/* A command of a client begins with this byte, the length of the user's name, `since`, and the
 * name. */
#define FROM_CLIENT 0xffU
#define FROM_BYTES 10U

/* ---- Messages that only the members send to each other --------------------------------------- */

#define FIELD(message, field_number, member, ...)                                                  \
    {                                                                                              \
        .name = #member, .number = (field_number), .offset = offsetof(struct message, member),     \
        __VA_ARGS__                                                                                \
    }
#define COMMAND_TYPE(message, rows)                                                                \
    {                                                                                              \
        .name = #message, .bytes = sizeof(struct message), .fields = (rows),                       \
        .fields_count = sizeof(rows) / sizeof((rows)[0]), .which_offset = -1                       \
    }
#define LIST_OF(item_type) .kind = TN_ETCD_MESSAGE, .repeated = true, .type = (item_type)

static const struct tn__etcd_field renewals_rows[] = {
    FIELD(tn__kv_renewals, 1, leases, LIST_OF(&tn__etcd_lease_keep_alive_request_type)),
};
static const struct tn__etcd_type renewals_type = COMMAND_TYPE(tn__kv_renewals, renewals_rows);

static const struct tn__etcd_field renewed_rows[] = {
    FIELD(tn__kv_renewed, 1, header, .kind = TN_ETCD_MESSAGE, .type = &tn__etcd_header_type),
    FIELD(tn__kv_renewed, 2, leases, LIST_OF(&tn__etcd_lease_keep_alive_response_type)),
};
static const struct tn__etcd_type renewed_type = COMMAND_TYPE(tn__kv_renewed, renewed_rows);

static const struct tn__etcd_field expiry_rows[] = {
    FIELD(tn__kv_expiry, 1, id, .kind = TN_ETCD_INT64),
    FIELD(tn__kv_expiry, 2, renewal, .kind = TN_ETCD_UINT64),
};
static const struct tn__etcd_type expiry_type = COMMAND_TYPE(tn__kv_expiry, expiry_rows);

static const struct tn__etcd_field expiries_rows[] = {
    FIELD(tn__kv_expiries, 1, leases, LIST_OF(&expiry_type)),
};
static const struct tn__etcd_type expiries_type = COMMAND_TYPE(tn__kv_expiries, expiries_rows);

static const struct tn__etcd_field enabling_rows[] = {
    FIELD(tn__kv_enabling, 1, secret, .kind = TN_ETCD_BYTES),
};
static const struct tn__etcd_type enabling_type = COMMAND_TYPE(tn__kv_enabling, enabling_rows);

static const struct tn__etcd_field grant_rows[] = {
    FIELD(tn__kv_grant, 1, key, .kind = TN_ETCD_BYTES),
    FIELD(tn__kv_grant, 2, range_end, .kind = TN_ETCD_BYTES),
    FIELD(tn__kv_grant, 3, type, .kind = TN_ETCD_UINT32),
};
static const struct tn__etcd_type grant_type = COMMAND_TYPE(tn__kv_grant, grant_rows);

static const struct tn__etcd_field role_rows[] = {
    FIELD(tn__kv_role, 1, name, .kind = TN_ETCD_TEXT),
    FIELD(tn__kv_role, 2, grants, LIST_OF(&grant_type)),
};
static const struct tn__etcd_type role_type = COMMAND_TYPE(tn__kv_role, role_rows);

static const struct tn__etcd_field user_rows[] = {
    FIELD(tn__kv_user, 1, name, .kind = TN_ETCD_TEXT),
    FIELD(tn__kv_user, 2, hash, .kind = TN_ETCD_TEXT),
    FIELD(tn__kv_user, 3, since, .kind = TN_ETCD_UINT64),
    FIELD(tn__kv_user, 4, roles, .kind = TN_ETCD_TEXT, .repeated = true),
};
static const struct tn__etcd_type user_type = COMMAND_TYPE(tn__kv_user, user_rows);

static const struct tn__etcd_field auth_state_rows[] = {
    FIELD(tn__kv_auth_state, 1, enabled, .kind = TN_ETCD_BOOL),
    FIELD(tn__kv_auth_state, 2, changes, .kind = TN_ETCD_UINT64),
    FIELD(tn__kv_auth_state, 3, secret, .kind = TN_ETCD_BYTES),
    FIELD(tn__kv_auth_state, 4, users, LIST_OF(&user_type)),
    FIELD(tn__kv_auth_state, 5, roles, LIST_OF(&role_type)),
};
const struct tn__etcd_type tn__kv_auth_state_type =
    COMMAND_TYPE(tn__kv_auth_state, auth_state_rows);

static const struct tn__etcd_field reservation_rows[] = {
    FIELD(tn__kv_reservation, 1, address, .kind = TN_ETCD_TEXT),
    FIELD(tn__kv_reservation, 2, is_learner, .kind = TN_ETCD_BOOL),
    FIELD(tn__kv_reservation, 3, last_id, .kind = TN_ETCD_UINT64),
    FIELD(tn__kv_reservation, 4, member, .kind = TN_ETCD_UINT64),
};
static const struct tn__etcd_type reservation_type =
    COMMAND_TYPE(tn__kv_reservation, reservation_rows);

static const struct tn__etcd_field import_rows[] = {
    FIELD(tn__kv_import, 1, part, .kind = TN_ETCD_UINT32),
    FIELD(tn__kv_import, 2, bytes, .kind = TN_ETCD_BYTES),
    FIELD(tn__kv_import, 3, is_last, .kind = TN_ETCD_BOOL),
    FIELD(tn__kv_import, 4, checksum, .kind = TN_ETCD_UINT32),
    FIELD(tn__kv_import, 5, keeps_users, .kind = TN_ETCD_BOOL),
    FIELD(tn__kv_import, 6, marker, .kind = TN_ETCD_BYTES),
    FIELD(tn__kv_import, 7, secret, .kind = TN_ETCD_BYTES),
};
const struct tn__etcd_type tn__kv_import_type = COMMAND_TYPE(tn__kv_import, import_rows);

static const struct tn__etcd_type no_fields_type = {"no_fields", 1, NULL, 0, -1};

/* ---- Commands -------------------------------------------------------------------------------- */

#define HEADER &tn__etcd_header_response_type

struct tn__kv_command_types tn__kv_command_types(uint32_t command)
{
    static const struct tn__kv_command_types types[] = {
        [TN_KV_PUT] = {&tn__etcd_put_request_type, &tn__etcd_put_response_type},
        [TN_KV_DELETE_RANGE] = {&tn__etcd_delete_range_request_type,
                                &tn__etcd_delete_range_response_type},
        [TN_KV_TXN] = {&tn__etcd_txn_request_type, &tn__etcd_txn_response_type},
        [TN_KV_COMPACT] = {&tn__etcd_compaction_request_type, &tn__etcd_compaction_response_type},
        [TN_KV_LEASE_GRANT] = {&tn__etcd_lease_grant_request_type,
                               &tn__etcd_lease_grant_response_type},
        [TN_KV_LEASE_REVOKE] = {&tn__etcd_lease_revoke_request_type,
                                &tn__etcd_lease_revoke_response_type},
        [TN_KV_LEASE_RENEW] = {&renewals_type, &renewed_type},
        [TN_KV_LEASE_EXPIRE] = {&expiries_type, &tn__etcd_lease_revoke_response_type},
        [TN_KV_ALARM] = {&tn__etcd_alarm_request_type, &tn__etcd_alarm_response_type},
        [TN_KV_AUTH_ENABLE] = {&enabling_type, HEADER},
        [TN_KV_AUTH_DISABLE] = {&no_fields_type, HEADER},
        [TN_KV_USER_ADD] = {&tn__etcd_user_add_request_type, HEADER},
        [TN_KV_USER_DELETE] = {&tn__etcd_user_request_type, HEADER},
        [TN_KV_USER_CHANGE_PASSWORD] = {&tn__etcd_user_change_password_request_type, HEADER},
        [TN_KV_USER_GRANT_ROLE] = {&tn__etcd_user_grant_role_request_type, HEADER},
        [TN_KV_USER_REVOKE_ROLE] = {&tn__etcd_user_revoke_role_request_type, HEADER},
        [TN_KV_ROLE_ADD] = {&tn__etcd_role_add_request_type, HEADER},
        [TN_KV_ROLE_DELETE] = {&tn__etcd_role_request_type, HEADER},
        [TN_KV_ROLE_GRANT_PERMISSION] = {&tn__etcd_role_grant_permission_request_type, HEADER},
        [TN_KV_ROLE_REVOKE_PERMISSION] = {&tn__etcd_role_revoke_permission_request_type, HEADER},
        [TN_KV_RESERVE] = {&reservation_type, HEADER},
        [TN_KV_UNRESERVE] = {&reservation_type, HEADER},
        [TN_KV_RAISE] = {&no_fields_type, HEADER},
        [TN_KV_TAKE] = {&reservation_type, HEADER},
        [TN_KV_IMPORT] = {&tn__kv_import_type, HEADER},
        [TN_KV_LEASE_END] = {&expiries_type, &tn__etcd_lease_revoke_response_type},
    };
    return command < sizeof(types) / sizeof(types[0]) ? types[command]
                                                      : (struct tn__kv_command_types){0};
}

/* Append the first byte and room for a message. Returns the end. */
static uint8_t *append_room(uint8_t first, size_t message_bytes, const struct tn__memory *memory,
                            struct tn__buffer *bytes)
{
    bool room = tn__buffer_make_room(bytes, memory, 1 + message_bytes);
    tn_assert(room);
    bytes->bytes[bytes->length] = first;
    bytes->length += 1 + message_bytes;
    return bytes->bytes + bytes->length;
}

void tn__kv_write(uint8_t first, const struct tn__etcd_type *type, const void *message,
                  const struct tn__memory *memory, struct tn__buffer *bytes)
{
    uint8_t *end = append_room(first, tn__protobuf_size(type, message), memory, bytes);
    (void)tn__protobuf_write_before(type, message, end);
}

void tn__kv_command(enum tn__kv_command command, const void *request,
                    const struct tn__memory *memory, struct tn__buffer *bytes)
{
    struct tn__kv_command_types types = tn__kv_command_types(command);
    tn_assert(types.request != NULL);
    size_t count = tn__protobuf_size_marked(types.request, request);
    uint8_t *end = append_room((uint8_t)command, count, memory, bytes);
    (void)tn__protobuf_write_marked_before(types.request, request, end);
}

void tn__kv_command_from(const struct tn__kv_client *client, const struct tn__memory *memory,
                         struct tn__buffer *bytes)
{
    tn_assert(client->user.count <= TN_KV_USER_BYTES_MAX);
    bool room = tn__buffer_make_room(bytes, memory, FROM_BYTES + client->user.count);
    tn_assert(room);
    uint8_t *to = bytes->bytes + bytes->length;
    to[0] = FROM_CLIENT;
    to[1] = (uint8_t)client->user.count;
    tn__put_u64(to + 2, client->since);
    if (client->user.count > 0) {
        memcpy(to + FROM_BYTES, client->user.at, client->user.count);
    }
    bytes->length += FROM_BYTES + client->user.count;
}

bool tn__kv_take_client(struct tn__span *command, struct tn__kv_client *client)
{
    const uint8_t *at = command->at;
    if (command->count < FROM_BYTES || at[0] != FROM_CLIENT ||
        command->count - FROM_BYTES < at[1]) {
        return false;
    }
    *client =
        (struct tn__kv_client){.user = {at + FROM_BYTES, at[1]}, .since = tn__get_u64(at + 2)};
    command->at += FROM_BYTES + client->user.count;
    command->count -= FROM_BYTES + client->user.count;
    return true;
}

enum tn__etcd_error tn__kv_result(enum tn__kv_command command, const void *bytes, size_t count,
                                  struct tn__arena *arena, void *response)
{
    struct tn__kv_command_types types = tn__kv_command_types(command);
    tn_assert(types.response != NULL);
    memset(response, 0, types.response->bytes);
    const uint8_t *at = bytes;
    if (count == 0) {
        return TN_ETCD_ERROR_TIMEOUT; /* it was executed, but its result is not known */
    }
    if (at[0] != TN_ETCD_ERROR_NONE) {
        return at[0] < TN_ETCD_ERRORS_END ? (enum tn__etcd_error)at[0] : TN_ETCD_ERROR_TIMEOUT;
    }
    return tn__protobuf_read_response(types.response, at + 1, count - 1, arena, response)
               ? TN_ETCD_ERROR_NONE
               : TN_ETCD_ERROR_TIMEOUT;
}
