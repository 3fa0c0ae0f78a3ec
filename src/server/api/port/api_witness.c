/* See api_witness.h. */
#define _GNU_SOURCE
#include "server/api/port/api_witness.h"

#include <string.h>

#include "server/api/port/api.h"
#include "server/etcd/errors.h"

static bool is_among(const char *path, const char *const *paths)
{
    while (*paths != NULL && strcmp(*paths, path) != 0) {
        paths++;
    }
    return *paths != NULL;
}

bool tn__api_witness_serves(const struct tn__api_call *call, const char *path)
{
    static const char *const for_monitors[] = {"/",
                                               "/health",
                                               "/livez",
                                               "/readyz",
                                               "/metrics",
                                               "/v1/status",
                                               "/v1/events",
                                               "/v1/history",
                                               "/v1/members",
                                               "/v1/groups",
                                               "/v1/groups/members",
                                               NULL};
    static const char *const of_leases[] = {"/v1/who", "/v1/locks", "/v1/leases", "/v1/watch",
                                            NULL};
    bool shows_locks =
        !tn__node_config_of(call->api->node)->hides_locks ||
        tn__api_policy(call->connection, tn__api_token(call->connection), NULL).is_root;
    return is_among(path, for_monitors) || (shows_locks && is_among(path, of_leases));
}

/* The URLs are those of the greetings. The roster's may be loopback addresses of other machines,
 * which would lead a client back to the witness. */
static void add_urls(const struct tn_node *node, tn_member_set members, json_t *urls)
{
    for (; members != 0; members &= members - 1) {
        struct tn_node_member_status status = {0};
        tn__peers_status(tn__node_peers_of(node), (uint32_t)__builtin_ctz(members), &status);
        if (status.client_url[0] != '\0') {
            json_array_append_new(urls,
                                  tn__api_json_bytes(status.client_url, strlen(status.client_url)));
        }
    }
}

void tn__api_witness_refuse(struct tn__api_call *call)
{
    const struct tn_node *node = call->api->node;
    const struct tn__roster *roster = &tn__node_config_of(node)->roster;
    tn_member_set full = tn__roster_members(roster) & ~roster->witnesses & ~roster->leaving;
    tn_member_set connected = full & tn__replica_view(tn__node_replica_of(node)).connected;
    json_t *urls = json_array();
    add_urls(node, connected, urls);
    add_urls(node, full & ~connected, urls);
    json_t *more = json_pack("{s:O}", "members", urls);
    if (strncmp(call->connection->request.target, "/v3", 3) == 0) { /* etcd's clients read this */
        json_object_set_new(more, "code",
                            json_integer(tn__etcd_error_code(TN_ETCD_ERROR_NO_LEADER)));
    }
    char bytes[TN_API_MESSAGE_BYTES_MAX];
    struct tn__text advice;
    tn__text_init(&advice, bytes, sizeof(bytes));
    if (json_array_size(urls) > 0) {
        tn__text_add(&advice, ", such as %s", json_string_value(json_array_get(urls, 0)));
    } else if (connected != 0) {
        tn__text_add(&advice,
                     ", such as %s. It serves only clients on its own machine, unless it gets "
                     "another --listen-client",
                     roster->names[__builtin_ctz(connected)]);
    }
    tn__api_fail(call->connection, TN_API_ERROR_WITNESS, more,
                 "this member is a witness, and serves no clients: use a full member%s", bytes);
    json_decref(urls);
}
