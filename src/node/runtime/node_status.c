/* What other threads can ask a node: the owner of a name, the state of node and members. */
#define _GNU_SOURCE
#include "common/node_base/sizes.h"
#include "node/runtime/node_internal.h"

#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "paxos/lease/lease_times.h"
#include "node/runtime/node_addresses.h"
#include "node/runtime/node_conditions.h"
#include "common/os/clock.h"

struct who_call {
    uint32_t table;
    uint32_t name_bytes;
    const char *name;
    struct tn_lease_view *view;
};

static int who_on_loop(struct tn_node *node, void *argument)
{
    const struct who_call *call = argument;
    return tn_lease_who(node->lease, call->table, call->name, call->name_bytes, tn__clock_now(),
                        call->view);
}

int tn__own_node_who(struct tn_node *node, const char *table, const char *name,
                     struct tn_lease_view *view)
{
    memset(view, 0, sizeof(*view));
    struct who_call call = {.name = name, .view = view};
    int error = tn__node_config_name(&node->config, table, name, &call.table, &call.name_bytes);
    if (error != 0) {
        return error;
    }
    error = tn__node_query(node, who_on_loop, &call);
    return error == 0 && view->node == 0 ? TN_ERROR_NOT_FOUND : error;
}

static int status_on_loop(struct tn_node *node, void *argument)
{
    struct tn_node_status *status = argument;
    const struct tn__node_config *config = &node->config;
    memset(status, 0, sizeof(*status));
    snprintf(status->name, sizeof(status->name), "%s", config->name);
    snprintf(status->cluster, sizeof(status->cluster), "%s", config->cluster);
    status->id = config->ids[config->self];
    status->diskless = config->diskless ? 1 : 0;
    status->tables_count = config->lease.tables_count;
    status->now = tn__clock_now();
    status->up_ns = status->now - node->opened_at;
    status->drift_ppm = config->lease.drift_ppm;
    status->leases_count = node->leases.count;
    status->out_of_date = node->greeting.out_of_date ? 1 : 0;
    status->removed = node->greeting.removed ? 1 : 0;
    tn_lease_status(node->lease, status->now, &status->lease);
    tn_lease_counters(node->lease, &status->lease_counters);
    status->counters = node->counters;
#define READ_LATENCY(name, sentence)                                                               \
    tn__histogram_read(&node->replica->latencies.name, &status->latencies.name);
    TN_LATENCY_TABLE(READ_LATENCY)
#undef READ_LATENCY
    for (uint32_t i = 0; i < config->members_count; i++) {
        struct tn_node_member_status *member = &status->members[status->members_count];
        if (config->ids[i] == 0) {
            continue;
        }
        tn__peers_status(node->peers, i, member);
        if (member->why[0] == '\0') {
            struct tn__text why;
            tn__text_init(&why, member->why, sizeof(member->why));
            tn__node_address_explain(node, i, &why);
        }
        status->members_count++;
        status->connected_count += i == config->self || member->state == TN_MEMBER_CONNECTED;
    }
    for (uint32_t i = 0; i < status->tables_count; i++) {
        memcpy(status->tables[i].name, config->table_names[i], sizeof(status->tables[i].name));
        status->tables[i].options = *tn__lease_used(node->lease, i);
    }
    return 0;
}

int tn__own_node_status(struct tn_node *node, struct tn_node_status *status)
{
    return tn__node_query(node, status_on_loop, status);
}

static int readiness_on_loop(struct tn_node *node, void *why)
{
    struct tn__health_status conditions = {0};
    const struct tn__node_front *front = &node->front;
    tn__node_conditions(node, tn__clock_now(), &conditions);
    tn__condition_set of_store =
        front->context != NULL ? front->store_conditions(front->context) : 0;
    *(enum tn__condition *)why = tn__why_not_ready(tn__conditions_noted(&conditions) | of_store);
    return TN_OK;
}

bool tn_node_is_ready(struct tn_node *node)
{
    enum tn__condition why;
    return tn__node_query(node, readiness_on_loop, &why) == TN_OK && why == TN_CONDITIONS_END;
}
