/* Membership changes over HTTP: their obstacles as JSON (api.md), and their errors. */
#ifndef TN_API_V1_API_OBSTACLES_H
#define TN_API_V1_API_OBSTACLES_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* for uv.h */
#endif

#include "server/api/port/api.h"
#include "node/runtime/node_obstacles.h"

/* The default and the maximum of the request's field `wait_ms`. */
#define TN_API_CHANGE_WAIT_MS_DEFAULT 10000U
#define TN_API_CHANGE_WAIT_MS_MAX 600000U

enum tn__api_error tn__api_error_of_change(int error);

/* A JSON null for TN_OBSTACLE_NONE. */
json_t *tn__api_json_obstacle(const struct tn_node *node, struct tn__obstacle obstacle);

/* Why each member may not stop, by its place in the roster. TN_OBSTACLE_NONE: it may, or this node
 * has left the cluster and does not know. */
void tn__api_stop_obstacles(const struct tn_node *node, struct tn__obstacle why[TN_MEMBERS_MAX]);

struct tn__api_changes {
    struct tn__pending_changes pending;
    char warning[3 * TN_WHY_BYTES_MAX];
};

/* Collect the pending changes, and note TN_CONDITION_OBSTACLE if one needs an operator.
 * The probes do not call this: it visits each group, and a warning fails no probe. */
void tn__api_gather_changes(const struct tn_node *node, struct tn__api_changes *changes,
                            struct tn__health_status *conditions);

/* The field `changes` of /v1/status. */
json_t *tn__api_json_changes(const struct tn_node *node, const struct tn__pending_changes *pending);

#endif
