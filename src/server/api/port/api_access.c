/* What a client may do at the client port. Each request passes tn__api_admit() first:
 *
 *  1. Web pages may not call a node, unless they come from it (server/http/origin.h).
 *  2. On a spare place only what operators and monitors need is served.
 *  3. The client needs the right of the route. server/service/access.h decides that. */
#define _GNU_SOURCE
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "server/api/port/api.h"
#include "server/api/port/permissions.h"
#include "server/api/v3/etcd_host.h"
#include "common/base/assert.h"
#include "server/http/origin.h"

/* ---- Web pages --------------------------------------------------------------------------- */

/* Names with a domain that this node is called by, which no other site can have. */
static bool is_own_name(const struct tn__api *api, const char *host)
{
    const struct tn__node_config *config = tn__node_config_of(api->node);
    char name[256] = "";
    (void)gethostname(name, sizeof(name) - 1);
    bool is_own = tn__http_host_is_among(host, name) ||
                  tn__http_host_is_among(host, config->client_urls) ||
                  tn__http_host_is_among(host, config->listen_client) ||
                  tn__http_host_is_among(host, config->listen_metrics);
    for (uint32_t i = 0; i < config->members_count && !is_own; i++) {
        is_own = tn__http_host_is_among(host, config->members[i].addresses);
    }
    return is_own;
}

/* False for a unix socket: a browser cannot call it, so its clients may write any host. */
static bool is_on_loopback(const struct tn__connection *connection)
{
    struct tn__address remote;
    return tn__address_parse(&remote, tn__stream_remote(connection->stream), NULL, 0) == 0 &&
           tn__address_is_loopback(&remote);
}

static bool needs_own_name(const struct tn__api_call *call)
{
    const struct tn__http_request *request = &call->connection->request;
    return tn__http_needs_own_name(&(struct tn__http_caller){
        .is_plain = tn__stream_tls(call->connection->stream) == NULL,
        .has_origin = request->given[TN__HTTP_FIELD_ORIGIN],
        .is_program = request->given[TN__HTTP_FIELD_CLIENT],
        .is_on_loopback = is_on_loopback(call->connection),
        .is_etcd_post =
            request->method == TN__HTTP_POST && tn__etcd_is_asked(call->api, &call->target)});
}

/* Is it a read of the node's own page, through a proxy that has replaced Host? */
static bool is_read_of_own_page(const struct tn__http_request *request, enum tn__right right)
{
    return request->given[TN__HTTP_FIELD_REQUESTED_WITH] && tn__access_only_reads(right);
}

static bool refuse_pages(struct tn__api_call *call, enum tn__right right)
{
    struct tn__http_request *request = &call->connection->request;
    char *host = request->host;
    if (host[0] == '\0' && call->target.host_length < sizeof(request->host)) {
        memcpy(host, call->target.host, call->target.host_length);
        host[call->target.host_length] = '\0';
    }
    if (call->target.host_length > 0 && (strlen(host) != call->target.host_length ||
                                         memcmp(host, call->target.host, strlen(host)) != 0)) {
        tn__api_fail(call->connection, TN_API_ERROR_BAD_REQUEST, NULL,
                     "the request target names another host than the header Host");
        return false;
    }
    if (request->given[TN__HTTP_FIELD_ORIGIN] && !tn__http_origin_is_host(request->origin, host) &&
        !is_read_of_own_page(request, right)) {
        tn__api_fail(call->connection, TN_API_ERROR_FORBIDDEN, NULL,
                     "a web page of \"%.80s\" may not call this node; programs leave out the "
                     "header Origin. A proxy must pass on the header X-Requested-With. For nginx, "
                     "add the line: proxy_set_header X-Requested-With $http_x_requested_with;",
                     request->origin);
        return false;
    }
    if (host[0] != '\0' && !tn__http_host_is_local(host) && needs_own_name(call) &&
        !is_own_name(call->api, host)) {
        tn__api_fail(call->connection, TN_API_ERROR_FORBIDDEN, NULL,
                     "\"%.100s\" is not known as a name of this machine: call it as localhost or "
                     "by its address, or add the name to --advertise-client. Behind nginx, use the "
                     "line: proxy_set_header Host $proxy_host;",
                     host);
        return false;
    }
    return true;
}

/* ---- Permissions ------------------------------------------------------------------------- */

struct tn__access_policy tn__api_policy_of(const struct tn__api *api,
                                           const struct tn__api_client *client,
                                           struct tn__span lock)
{
    const struct tn__node_config *config = tn__node_config_of(api->node);
    /* A witness can't check a user, and limits its routes instead (api_witness.h). */
    bool is_strict = config->derived_tls == TN_DERIVED_TLS_REQUIRE && !config->is_witness;
    bool has_token = client->token != NULL && client->token[0] != '\0';
    const json_t *permissions = api->permissions;
    struct tn__access_policy policy = {
        .expects_auth = tn__auth_state_expects(api),
        .requires_login = config->login_required,
        .is_strict = is_strict,
        .is_derived = client->is_derived,
        .is_root = client->is_derived && !has_token && strcmp(client->user, "root") == 0,
        .has_file = permissions != NULL,
    };
    if (policy.has_file && client->name != NULL) {
        policy.is_listed = json_object_get(permissions, client->name) != NULL;
        policy.may_lock =
            tn__permissions_lock(permissions, client->name, (const char *)lock.at, lock.count);
        /* Only the prefix "" begins the name "". */
        policy.may_write = tn__permissions_lock(permissions, client->name, "", 0);
        policy.may_operate = tn__permissions_operate(permissions, client->name);
    }
    return policy;
}

struct tn__api_client tn__api_client_of(const struct tn__connection *connection, const char *token)
{
    return (struct tn__api_client){.name = connection->certified ? connection->client : NULL,
                                   .user = connection->user,
                                   .token = token,
                                   .is_derived = connection->is_derived,
                                   .certificate_id = connection->certificate_id};
}

struct tn__kv_credential tn__api_credential(const struct tn__api *api,
                                            const struct tn__api_client *client)
{
    if (!client->is_derived || api->store == NULL || strcmp(client->user, "root") == 0) {
        return (struct tn__kv_credential){0};
    }
    return (struct tn__kv_credential){tn__span_of(client->user), client->certificate_id};
}

struct tn__access_policy tn__api_policy(const struct tn__connection *connection, const char *token,
                                        const json_t *body)
{
    const json_t *name = json_object_get(body, "name");
    const struct tn__api_client client = tn__api_client_of(connection, token);
    return tn__api_policy_of(
        connection->api, &client,
        (struct tn__span){(const uint8_t *)json_string_value(name), json_string_length(name)});
}

const char *tn__api_token(const struct tn__connection *connection)
{
    const struct tn__http_request *request = &connection->request;
    return request->token[0] != '\0' ? request->token : request->authorization;
}

static const char *operation_of(const struct tn__api_call *call, enum tn__right right)
{
    if (tn__http_target_is(&call->target, "/v1/groups/backup")) {
        return "back up a group";
    }
    if (tn__http_target_is(&call->target, "/v1/groups/compare")) {
        return "start a comparison";
    }
    return right == TN_RIGHT_OPERATE ? "end or hand over locks" : "change the members or a leader";
}

static void refuse_by_file(struct tn__api_call *call, enum tn__right right)
{
    struct tn__connection *connection = call->connection;
    const json_t *name = json_object_get(call->body, "name");
    if (right == TN_RIGHT_ACQUIRE || right == TN_RIGHT_LOCK) {
        tn__api_fail(connection, TN_API_ERROR_FORBIDDEN, NULL,
                     "client \"%.64s\" may not lock \"%.*s\": the permission file lists no such "
                     "name under its \"locks\"",
                     connection->client, TN_LOCK_NAME_BYTES_MAX,
                     json_is_string(name) ? json_string_value(name) : "");
    } else if (right == TN_RIGHT_OPERATE || right == TN_RIGHT_CLUSTER) {
        tn__api_fail(connection, TN_API_ERROR_FORBIDDEN, NULL,
                     "client \"%.64s\" may not %s: the permission file does not give it "
                     "\"operate\"",
                     connection->client, operation_of(call, right));
    } else {
        tn__api_fail(connection, TN_API_ERROR_FORBIDDEN, NULL,
                     "client \"%.64s\" may not change the key-value store: the permission file "
                     "does not give it \"locks\": [\"\"]",
                     connection->client);
    }
}

const char *tn__api_spare_refusal(const struct tn__connection *connection)
{
    bool full = connection->refusal == TN_API_ERROR_BUSY;
    if (connection->exchange != NULL) {
        return "too many requests over HTTP/2 are under way: wait for answers before you send more";
    }
    return full ? "this node has as many connections as it can serve: use another one, or raise "
                  "its limit of open files"
                : "this client has as many connections as --client-connections-max allows: close "
                  "some, or send requests one after the other on one";
}

enum tn__api_admission tn__api_admit(struct tn__api_call *call, enum tn__right right, bool vital)
{
    struct tn__connection *connection = call->connection;
    if (!refuse_pages(call, right)) {
        return TN_API_REFUSED;
    }
    if (connection->spare && !vital) {
        tn__api_fail(connection, (enum tn__api_error)connection->refusal,
                     json_pack("{s:s}", "cause", "busy"), "%s", tn__api_spare_refusal(connection));
        return TN_API_REFUSED;
    }
    enum tn__access_user user =
        tn__node_config_of(call->api->node)->store ? TN_USER_UNCHECKED : TN_USER_NO_STORE;
    enum tn__access_verdict verdict = tn__access_decide(
        right, tn__api_policy(connection, tn__api_token(connection), call->body), user);
    if (verdict == TN_ACCESS_GRANTED || verdict == TN_ACCESS_CHECK_USER) {
        const struct tn__api_client client = tn__api_client_of(connection, NULL);
        bool may_be_revoked =
            right != TN_RIGHT_PUBLIC && tn__api_credential(call->api, &client).user.count > 0;
        return verdict == TN_ACCESS_GRANTED && !may_be_revoked ? TN_API_ADMITTED
                                                               : TN_API_NEEDS_USER;
    }
    if (verdict == TN_ACCESS_NOT_IN_FILE) {
        refuse_by_file(call, right);
    } else if (verdict == TN_ACCESS_NO_LOGIN) {
        tn__api_fail(connection, TN_API_ERROR_NO_QUORUM, json_pack("{s:s}", "cause", "unchecked"),
                     "authentication is on, and this node has no store with users, so it can't "
                     "check the client's rights: use another member, or give this one "
                     "--permissions");
    } else {
        tn_assert(user == TN_USER_NO_STORE);
        tn__api_fail(connection, TN_API_ERROR_UNAUTHORIZED, NULL,
                     "client \"%.64s\" has no rights, because this node has no store with users: "
                     "list it in the file of --permissions, or use tenure cert root",
                     connection->client);
    }
    return TN_API_REFUSED;
}

/* ---- The file ---------------------------------------------------------------------------- */

static int put_in_force(struct tn_node *node, void *permissions)
{
    struct tn__api *api = tn__node_front_of(node);
    json_decref(api->permissions);
    api->permissions = permissions;
    return 0;
}

static void warn_of_wildcard(void *node, const char *text)
{
    tn__node_log(node, TN_LEVEL_WARNING, "permissions %.100s: %s",
                 tn__node_config_of(node)->permissions_file, text);
}

int tn__api_permissions_read(struct tn_node *node, json_t **permissions, char *why, size_t why_size)
{
    const char *file = tn__node_config_of(node)->permissions_file;
    int error = tn__permissions_read(permissions, file, why, why_size);
    if (error == 0) {
        tn__permissions_find_wildcards(*permissions, warn_of_wildcard, node);
    }
    return error;
}

int tn__api_permissions_reload(struct tn_node *node, char *why, size_t why_size)
{
    if (tn__node_config_of(node)->permissions_file[0] == '\0') {
        return 0;
    }
    json_t *permissions;
    int error = tn__api_permissions_read(node, &permissions, why, why_size);
    if (error == 0) {
        error = tn__node_call(node, put_in_force, permissions, true);
        if (error != 0) {
            tn__node_why(why, why_size, tn_strerror(error));
            json_decref(permissions);
        }
    }
    return error;
}
