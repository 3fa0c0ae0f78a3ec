/* See kv_table.h. */
#include "server/kv/kv_table.h"

#include <string.h>

#include "common/node_base/feature_level.h"
#include "server/etcd/operator_messages.h"
#include "server/etcd/protobuf.h"
#include "server/kv/kv_admission.h"
#include "server/kv/kv_client_quotas.h"
#include "server/kv/kv_certificates.h"
#include "server/kv/kv_import.h"
#include "server/kv/kv_internal.h"
#include "server/kv/kv_lease_users.h"
#include "server/kv/kv_rows.h"
#include "server/kv/kv_secret.h"

/* ---- Messages that only the members send to each other --------------------------------------- */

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

static const struct tn__etcd_field floor_rows[] = {
    FIELD(tn__kv_floor, 1, revision, .kind = TN_ETCD_INT64),
};
static const struct tn__etcd_type floor_type = COMMAND_TYPE(tn__kv_floor, floor_rows);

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

/* The client's message without its session, which the log's envelope has. */
static const struct tn__etcd_field checked_txn_rows[] = {
    FIELD(tn__etcd_txn_request, 1, compare, LIST_OF(&tn__etcd_compare_type)),
    FIELD(tn__etcd_txn_request, 2, success, LIST_OF(&tn__etcd_request_op_type)),
    FIELD(tn__etcd_txn_request, 3, failure, LIST_OF(&tn__etcd_request_op_type)),
    FIELD(tn__etcd_checked_txn_request, 16, unchecked, .kind = TN_ETCD_UINT32, .repeated = true),
};
static const struct tn__etcd_type checked_txn_type =
    COMMAND_TYPE(tn__etcd_checked_txn_request, checked_txn_rows);

static const struct tn__etcd_type no_fields_type = {"no_fields", 1, NULL, 0, -1};

/* ---- Values of the columns ------------------------------------------------------------------- */

static bool allows_any_user(struct tn__kv_permits *, const void *)
{
    return true;
}

static bool allows_listing_alarms(struct tn__kv_permits *, const void *request)
{
    return ((const struct tn__etcd_alarm_request *)request)->action == TN_ETCD_ALARM_GET;
}

static bool always_grows(const void *, uint32_t)
{
    return true;
}

static bool grows_by_puts(const void *request, uint32_t level)
{
    bool is_exempt = level >= TN_FEATURE_UNLOCK_WHEN_FULL && tn__kv_is_forced_unlock(request);
    return !is_exempt && tn__kv_txn_puts(request);
}

static bool is_always_brief(const struct tn__kv *, struct tn__span)
{
    return true;
}

static bool is_brief_txn(const struct tn__kv *kv, struct tn__span message)
{
    struct tn__etcd_txn_request request = {0};
    struct tn__arena arena;
    tn__arena_init(&arena, kv->host.memory, SIZE_MAX);
    bool is_brief = tn__protobuf_read(&tn__etcd_txn_request_type, message.at, message.count, &arena,
                                      &request) &&
                    !tn__kv_txn_has_range(&request);
    tn__arena_clear(&arena);
    return is_brief;
}

static bool is_brief_deletion(const struct tn__kv *kv, struct tn__span message)
{
    struct tn__etcd_delete_range_request request = {};
    struct tn__arena arena;
    tn__arena_init(&arena, kv->host.memory, SIZE_MAX);
    bool is_brief = tn__protobuf_read(&tn__etcd_delete_range_request_type, message.at,
                                      message.count, &arena, &request) &&
                    request.range_end.count == 0;
    tn__arena_clear(&arena);
    return is_brief;
}

/* The lease has one key at most, as that of a lock has. The brief commands that are executed before
 * this one can attach only a bounded number of further keys. */
static bool is_brief_revocation(const struct tn__kv *kv, struct tn__span message)
{
    struct tn__etcd_lease_revoke_request request = {};
    struct tn__arena arena;
    tn__arena_init(&arena, kv->host.memory, SIZE_MAX);
    bool is_read = tn__protobuf_read(&tn__etcd_lease_revoke_request_type, message.at, message.count,
                                     &arena, &request);
    tn__arena_clear(&arena);
    struct tn__kv_walk walk;
    tn__kv_tree_seek(&kv->store->attached, tn__kv_lease_place(request.id), &walk);
    const struct tn__kv_key *second =
        tn__kv_tree_next(&walk) != nullptr ? tn__kv_tree_next(&walk) : nullptr;
    return is_read && (second == nullptr || second->last->lease != request.id);
}

static struct tn__kv_detail alarm_detail(const void *message)
{
    const struct tn__etcd_alarm_request *request = message;
    return (struct tn__kv_detail){
        TN_KV_DETAIL_TEXT, request->action == TN_ETCD_ALARM_ACTIVATE ? "raise" : "disarm",
        .text = tn__span_of(request->alarm == TN_ETCD_ALARM_NOSPACE   ? "NOSPACE"
                            : request->alarm == TN_ETCD_ALARM_CORRUPT ? "CORRUPT"
                                                                      : "NONE")};
}

static struct tn__kv_detail granted_keys(const void *message)
{
    static const char rights[][16] = {"grant_read", "grant_write", "grant_readwrite"};
    const struct tn__etcd_role_grant_permission_request *request = message;
    const struct tn__etcd_permission *right = request->perm;
    if (right == NULL) {
        return (struct tn__kv_detail){0};
    }
    bool is_known = right->type <= TN_ETCD_PERMISSION_READWRITE;
    return (struct tn__kv_detail){TN_KV_DETAIL_KEYS, is_known ? rights[right->type] : "grant",
                                  .text = right->key, .range_end = right->range_end};
}

static struct tn__kv_detail revoked_keys(const void *message)
{
    const struct tn__etcd_role_revoke_permission_request *request = message;
    return (struct tn__kv_detail){TN_KV_DETAIL_KEYS, "revoke", .text = request->key,
                                  .range_end = request->range_end};
}

static struct tn__kv_detail imported_part(const void *message)
{
    const struct tn__kv_import *request = message;
    return (struct tn__kv_detail){TN_KV_DETAIL_NUMBER, request->is_last ? "last_part" : "part",
                                  .number = request->part};
}

static struct tn__kv_detail named_quota(const void *message)
{
    const struct tn__etcd_quota_request *request = message;
    return request->user.count > 0
               ? (struct tn__kv_detail){TN_KV_DETAIL_TEXT, "user", .text = request->user}
               : (struct tn__kv_detail){TN_KV_DETAIL_TEXT, "prefix", .text = request->prefix};
}

/* ---- The table ------------------------------------------------------------------------------- */

#define ETCD_TYPE(message) &tn__etcd_##message##_type
#define HEADER ETCD_TYPE(header_response)

/* Entries of `audited`. */
#define AUDITED(what, label, message, member)                                                      \
    {TN_KV_DETAIL_##what, label, offsetof(struct message, member), NULL}
#define FOUND_BY(function) {.find = (function)}

static const struct tn__kv_row command_rows[] = {
    [TN_KV_PUT] = {ETCD_TYPE(put_request), ETCD_TYPE(put_response), tn__kv_run_put,
                   .check = tn__kv_check_put, .allows = tn__kv_allows_put,
                   .fits_quotas = tn__kv_put_fits, .grows = always_grows,
                   .is_brief = is_always_brief, .operation = TN_ETCD_OP_PUT},
    [TN_KV_DELETE_RANGE] = {ETCD_TYPE(delete_range_request), ETCD_TYPE(delete_range_response),
                            tn__kv_run_deletion, .check = tn__kv_check_deletion,
                            .allows = tn__kv_allows_deletion, .is_brief = is_brief_deletion,
                            .operation = TN_ETCD_OP_DELETE_RANGE},
    [TN_KV_TXN] = {ETCD_TYPE(txn_request), ETCD_TYPE(txn_response), tn__kv_run_txn,
                   .check = tn__kv_check_txn, .allows = tn__kv_allows_txn,
                   .fits_quotas = tn__kv_txn_fits, .grows = grows_by_puts, .is_brief = is_brief_txn,
                   .operation = TN_ETCD_OP_TXN},
    [TN_KV_CHECKED_TXN] = {&checked_txn_type, ETCD_TYPE(txn_response), tn__kv_run_checked_txn,
                           .check = tn__kv_check_txn, .allows = tn__kv_allows_txn,
                           .fits_quotas = tn__kv_txn_fits, .grows = grows_by_puts,
                           .operation = TN_ETCD_OP_TXN},
    [TN_KV_COMPACT] = {ETCD_TYPE(compaction_request), ETCD_TYPE(compaction_response),
                       tn__kv_run_compaction,
                       .audited = {AUDITED(NUMBER, "revision", tn__etcd_compaction_request,
                                           revision)}},
    [TN_KV_ALARM] = {ETCD_TYPE(alarm_request), ETCD_TYPE(alarm_response), tn__kv_run_alarm,
                     .allows = allows_listing_alarms, .runs_if_corrupt = true,
                     .audited = {FOUND_BY(alarm_detail)}},
    [TN_KV_RAISE] = {&no_fields_type, HEADER, .run = tn__kv_run_raise, .runs_if_corrupt = true},
    [TN_KV_RAISE_TO_FLOOR] = {&floor_type, HEADER, tn__kv_run_floor, .runs_if_corrupt = true},
    [TN_KV_IMPORT] = {&tn__kv_import_type, HEADER, tn__kv_import, .grows = always_grows,
                      .audited = {FOUND_BY(imported_part)}},

    [TN_KV_LEASE_GRANT] = {ETCD_TYPE(lease_grant_request), ETCD_TYPE(lease_grant_response),
                           tn__kv_grant_lease, .allows = allows_any_user, .grows = always_grows,
                           .fits_quotas = tn__kv_grant_fits, .is_brief = is_always_brief,
                           .audited = {AUDITED(ID, "lease", tn__etcd_lease_grant_request, id)}},
    [TN_KV_LEASE_REVOKE] = {ETCD_TYPE(lease_revoke_request), ETCD_TYPE(lease_revoke_response),
                            tn__kv_revoke_lease, .allows = tn__kv_allows_revocation,
                            .is_brief = is_brief_revocation,
                            .audited = {AUDITED(ID, "lease", tn__etcd_lease_revoke_request, id)}},
    [TN_KV_LEASE_REVOKE_USER] = {ETCD_TYPE(user_request), ETCD_TYPE(revoked_response),
                                 tn__kv_revoke_user_leases,
                                 .audited = {AUDITED(TEXT, "user", tn__etcd_user_request, name)}},
    [TN_KV_LEASE_RENEW] = {&renewals_type, &renewed_type, tn__kv_renew_leases,
                           .is_brief = is_always_brief},
    [TN_KV_LEASE_EXPIRE] = {&expiries_type, ETCD_TYPE(lease_revoke_response),
                            .run = tn__kv_expire_leases},
    [TN_KV_LEASE_END] = {&expiries_type, ETCD_TYPE(lease_revoke_response),
                         .run = tn__kv_expire_leases},

    [TN_KV_QUOTA_SET] = {ETCD_TYPE(quota_request), ETCD_TYPE(quota_response), tn__kv_set_quota,
                         .audited = {FOUND_BY(named_quota),
                                     AUDITED(NUMBER, "limit", tn__etcd_quota_request, limit)}},
    [TN_KV_QUOTA_REMOVE] = {ETCD_TYPE(quota_request), HEADER, tn__kv_remove_quota,
                            .audited = {FOUND_BY(named_quota)}},

    [TN_KV_RESERVE] = {&reservation_type, HEADER, .run = tn__kv_reserve_seat},
    [TN_KV_UNRESERVE] = {&reservation_type, HEADER, .run = tn__kv_unreserve_seat},
    [TN_KV_TAKE] = {&reservation_type, HEADER, .run = tn__kv_take_seat},

    [TN_KV_AUTH_ENABLE] = {&enabling_type, HEADER, .run = tn__kv_enable_auth},
    [TN_KV_AUTH_DISABLE] = {&no_fields_type, HEADER, .run = tn__kv_disable_auth},
    /* Ending the alarm CORRUPT may need a login, and a login may need a secret. */
    [TN_KV_NEW_SECRET] = {&tn__kv_new_secret_type, HEADER, tn__kv_run_new_secret,
                          .runs_if_corrupt = true},
    [TN_KV_USER_ADD] = {ETCD_TYPE(user_add_request), HEADER, tn__kv_add_user,
                        .audited = {AUDITED(TEXT, "user", tn__etcd_user_add_request, name)}},
    [TN_KV_USER_DELETE] = {ETCD_TYPE(user_request), HEADER, tn__kv_delete_user,
                           .audited = {AUDITED(TEXT, "user", tn__etcd_user_request, name)}},
    [TN_KV_USER_CHANGE_PASSWORD] =
        {ETCD_TYPE(user_change_password_request), HEADER, tn__kv_change_password,
         .audited = {AUDITED(TEXT, "user", tn__etcd_user_change_password_request, name)}},
    [TN_KV_USER_GRANT_ROLE] =
        {ETCD_TYPE(user_grant_role_request), HEADER, tn__kv_grant_role,
         .audited = {AUDITED(TEXT, "user", tn__etcd_user_grant_role_request, user),
                     AUDITED(TEXT, "role", tn__etcd_user_grant_role_request, role)}},
    [TN_KV_USER_REVOKE_ROLE] =
        {ETCD_TYPE(user_revoke_role_request), HEADER, tn__kv_revoke_role,
         .audited = {AUDITED(TEXT, "user", tn__etcd_user_revoke_role_request, name),
                     AUDITED(TEXT, "role", tn__etcd_user_revoke_role_request, role)}},
    [TN_KV_ROLE_ADD] = {ETCD_TYPE(role_add_request), HEADER, tn__kv_add_role,
                        .audited = {AUDITED(TEXT, "role", tn__etcd_role_add_request, name)}},
    [TN_KV_ROLE_DELETE] = {ETCD_TYPE(role_request), HEADER, tn__kv_delete_role,
                           .audited = {AUDITED(TEXT, "role", tn__etcd_role_request, role)}},
    [TN_KV_ROLE_GRANT_PERMISSION] =
        {ETCD_TYPE(role_grant_permission_request), HEADER, tn__kv_grant_permission,
         .audited = {AUDITED(TEXT, "role", tn__etcd_role_grant_permission_request, name),
                     FOUND_BY(granted_keys)}},
    [TN_KV_ROLE_REVOKE_PERMISSION] =
        {ETCD_TYPE(role_revoke_permission_request), HEADER, tn__kv_revoke_permission,
         .audited = {AUDITED(TEXT, "role", tn__etcd_role_revoke_permission_request, role),
                     FOUND_BY(revoked_keys)}},

    [TN_KV_CERTIFICATE_ISSUE] = {&tn__kv_certificate_type, HEADER, tn__kv_issue_certificate,
                                 .check = tn__kv_check_certificate,
                                 .audited = {AUDITED(TEXT, "user", tn__kv_certificate, user),
                                             AUDITED(ID, "certificate_id", tn__kv_certificate, id),
                                             AUDITED(TEXT, "label", tn__kv_certificate, label),
                                             AUDITED(NUMBER, "expires_at", tn__kv_certificate,
                                                     expires_at)}},
    [TN_KV_CERTIFICATE_REVOKE] = {&tn__kv_certificate_type, HEADER, tn__kv_revoke_certificate,
                                  .check = tn__kv_check_certificate,
                                  .audited = {AUDITED(TEXT, "user", tn__kv_certificate, user),
                                              AUDITED(ID, "certificate_id", tn__kv_certificate,
                                                      id)}},
};

const struct tn__kv_row *tn__kv_row_of(uint32_t command)
{
    bool is_known = command < sizeof(command_rows) / sizeof(command_rows[0]) &&
                    command_rows[command].run != NULL;
    return is_known ? &command_rows[command] : NULL;
}

struct tn__kv_detail tn__kv_detail_of(const struct tn__kv_audited *audited, const void *request)
{
    if (audited->find != NULL) {
        return audited->find(request);
    }
    struct tn__kv_detail detail = {.kind = audited->kind, .name = audited->name};
    const uint8_t *member = (const uint8_t *)request + audited->offset;
    if (detail.kind == TN_KV_DETAIL_TEXT || detail.kind == TN_KV_DETAIL_KEYS) {
        memcpy(&detail.text, member, sizeof(detail.text));
    } else if (detail.kind != TN_KV_DETAIL_NONE) {
        memcpy(&detail.number, member, sizeof(detail.number));
    }
    return detail;
}

enum tn__etcd_error tn__kv_check(const struct tn__kv_host *host, enum tn__kv_command command,
                                 const void *request)
{
    const struct tn__kv_row *row = tn__kv_row_of(command);
    return row->check != NULL ? row->check(host, request) : TN_ETCD_ERROR_NONE;
}
