/* The etcd server's version and alarms, for the HTTP routes outside /v3. */
#define _GNU_SOURCE
#include <stdio.h>

#include "server/api/port/api.h"
#include "server/api/v3/etcd_host.h"

json_t *tn__etcd_json_alarms(const struct tn__api *api)
{
    struct tn__etcd_store *store = api->store;
    struct tn__kv_status status = {0};
    json_t *alarms = json_array();
    if (store != NULL) {
        tn__etcd_lock(&store->service);
        tn__kv_status(store->kv, &status);
        tn__etcd_unlock(&store->service);
    }
    if (status.corrupt) {
        json_array_append_new(alarms, json_string("CORRUPT"));
    }
    if (status.no_space) {
        json_array_append_new(alarms, json_string("NOSPACE"));
    }
    return alarms;
}

void tn__etcd_version(struct tn__api_call *call)
{
    const struct tn__etcd_version *version = &tn__node_config_of(call->api->node)->store_version;
    char text[128];
    int length = snprintf(text, sizeof(text),
                          "{\"etcdserver\":\"%s\",\"etcdcluster\":\"%s\",\"storage\":\"%s\"}",
                          version->server, version->storage, version->storage);
    if (!tn__node_config_of(call->api->node)->store) {
        tn__api_fail(call->connection, TN_API_ERROR_NOT_FOUND, NULL,
                     "this node does not serve etcd's API");
        return;
    }
    if (call->api->store != NULL) { /* NULL: the node is not a member yet */
        tn__etcd_store_want(call->api->store);
    }
    tn__api_answer_text(call->connection, 200, "application/json", text, (size_t)length);
}
