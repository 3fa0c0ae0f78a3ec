/* Simulated etcd clients: the admin, which logs in as root. In runs with authentication, it first
 * creates the users and roles that service_judge.h describes. It retries each of these steps until
 * it succeeds. */
#include "sim/clients/service_clients_internal.h"

#include "server/etcd/operator_messages.h"
#include "server/kv/kv_certificates.h"

#define TEXT(literal) {(const uint8_t *)(literal), sizeof(literal) - 1}
#define ROLE "role"

static_assert(TN_GUARDED_LETTER == 's', "the permissions below meet there");

static const struct tn__etcd_permission permissions[] = {
    {TN_ETCD_PERMISSION_READWRITE, TEXT("a"), TEXT("s")},
    {TN_ETCD_PERMISSION_READWRITE, TEXT("s"), TEXT("t")},
};

struct admin_call {
    const char *method;
    const void *request;
};

#define REQUEST(name, ...) &(const struct tn__etcd_##name##_request){__VA_ARGS__}
#define GRANT(which)                                                                               \
    {"Auth/RoleGrantPermission", REQUEST(role_grant_permission, TEXT(ROLE),                        \
                                         (struct tn__etcd_permission *)&permissions[which])}
#define REVOKE                                                                                     \
    {"Auth/RoleRevokePermission", REQUEST(role_revoke_permission, TEXT(ROLE), TEXT("s"), TEXT("t"))}
#define GRANT_ROLE {"Auth/UserGrantRole", REQUEST(user_grant_role, TEXT(TN_SIM_USER), TEXT(ROLE))}

static const struct admin_call setup_calls[] = {
    {"Auth/UserAdd", REQUEST(user_add, TEXT("root"), .password = TEXT(TN_SIM_ROOT_PASSWORD))},
    {"Auth/RoleAdd", REQUEST(role_add, TEXT("root"))},
    {"Auth/UserGrantRole", REQUEST(user_grant_role, TEXT("root"), TEXT("root"))},
    {"Auth/UserAdd", REQUEST(user_add, TEXT(TN_SIM_USER), .password = TEXT("0"))},
    {"Auth/RoleAdd", REQUEST(role_add, TEXT(ROLE))},
    GRANT(0),
    GRANT_ROLE,
    {"Auth/AuthEnable", NULL},
};

static const struct tn__etcd_user_options no_password = {true};

static const struct admin_call later_calls[] = {
    GRANT(1),
    GRANT(1),
    GRANT(1),
    GRANT(1),
    GRANT(1),
    REVOKE,
    REVOKE,
    REVOKE,
    {"Auth/UserRevokeRole", REQUEST(user_revoke_role, TEXT(TN_SIM_USER), TEXT(ROLE))},
    GRANT_ROLE,
    GRANT_ROLE,
    GRANT_ROLE,
    {"Auth/UserChangePassword",
     REQUEST(user_change_password, TEXT(TN_SIM_USER), .password = TEXT("0"))},
    {"Auth/UserChangePassword",
     REQUEST(user_change_password, TEXT(TN_SIM_USER), .password = TEXT("1"))},
    {"Store/LeaseRevokeUser", REQUEST(user, TEXT(TN_SIM_USER))},
    {"Store/NewSecret", NULL},
    {"Store/NewSecret", NULL},
    {"Auth/AuthDisable", NULL},
    {"Auth/AuthEnable", NULL},
    {"Auth/AuthEnable", NULL},
    {"Auth/AuthEnable", NULL},
    {"Auth/UserAdd",
     REQUEST(user_add, TEXT("guest"), .options = (struct tn__etcd_user_options *)&no_password)},
};

/* Requests that need root while authentication is enabled. Clients that are not root send them too,
 * to test that the server denies them. */
static const struct admin_call root_only_calls[] = {
    {"Auth/AuthStatus", NULL},
    {"Store/NewSecret", NULL},
    {"Auth/UserList", NULL},
    {"Auth/RoleList", NULL},
    {"Auth/UserGet", REQUEST(user, TEXT("root"))},
    {"Auth/RoleGet", REQUEST(role, TEXT("root"))},
    {"Auth/UserAdd", REQUEST(user_add, TEXT("other"), .password = TEXT("o"))},
    {"Lease/LeaseLeases", NULL},
    {"Maintenance/Hash", NULL},
    {"Maintenance/Defragment", NULL},
    {"Maintenance/Snapshot", NULL},
};

#define COUNT_OF(calls) (sizeof(calls) / sizeof((calls)[0]))

static void take_step(struct tn__service_client *client, const void *response,
                      enum tn__etcd_error error)
{
    client->step += response != NULL || error == TN_ETCD_ERROR_USER_EXISTS ||
                    error == TN_ETCD_ERROR_ROLE_EXISTS;
}

void tn__client_call_root_only(struct tn__service_client *client)
{
    const struct admin_call *admin_call =
        &root_only_calls[tn__client_below(client, COUNT_OF(root_only_calls))];
    tn__client_call(client, admin_call->method, admin_call->request, NULL);
}

/* The limits are near what the clients use. Most quotas are removed soon, so that writes go on. */
static void change_quota(struct tn__service_client *client)
{
    struct tn__etcd_quota_request request = {.prefix = TEXT(TN_SIM_QUOTA_PREFIX)};
    request.limit = (uint64_t)client->all->options.value_bytes_max << tn__client_below(client, 7);
    if (client->all->options.has_auth != 0 && tn__client_one_in(client, 2)) {
        request = (struct tn__etcd_quota_request){.user = TEXT(TN_SIM_USER)};
        request.limit = 1 + tn__client_below(client, 3);
    }
    tn__client_call(client, tn__client_one_in(client, 3) ? "Store/QuotaSet" : "Store/QuotaRemove",
                    &request, NULL);
}

static void change_certificates(struct tn__service_client *client)
{
    bool issues = client->all->certificate + 1 < TN_SIM_CERTIFICATES_END &&
                  (client->all->certificate == 0 || tn__client_one_in(client, 2));
    const struct tn__kv_certificate request = {.user = TEXT(TN_SIM_USER),
                                               .id = issues ? ++client->all->certificate
                                                            : tn__client_certificate(client)};
    tn__client_call(client, issues ? "Store/CertificateIssue" : "Store/CertificateRevoke", &request,
                    NULL);
}

void tn__client_administer(struct tn__service_client *client)
{
    bool has_auth = client->all->options.has_auth != 0;
    uint32_t kind = tn__client_below(client, 16);
    client->has_short_think_time = has_auth && client->step < COUNT_OF(setup_calls);
    if (client->has_short_think_time) {
        const struct admin_call *admin_call = &setup_calls[client->step];
        tn__client_call(client, admin_call->method, admin_call->request, take_step);
    } else if (kind < 3) {
        const struct tn__etcd_compaction_request request = {.revision =
                                                                tn__client_revision(client)};
        tn__client_call(client, "KV/Compact", &request, NULL);
    } else if (kind < 4) {
        const struct tn__etcd_alarm_request request = {.action = TN_ETCD_ALARM_DEACTIVATE,
                                                       .alarm = TN_ETCD_ALARM_NOSPACE};
        tn__client_call(client, "Maintenance/Alarm", &request, NULL);
    } else if (kind < 6) {
        tn__client_call_root_only(client);
    } else if (kind >= 14) {
        change_quota(client);
    } else if (has_auth && kind < 12) {
        const struct admin_call *admin_call =
            &later_calls[tn__client_below(client, COUNT_OF(later_calls))];
        tn__client_call(client, admin_call->method, admin_call->request, NULL);
    } else if (has_auth) {
        change_certificates(client);
    }
}
