/* See api_obstacles.h. */
#define _GNU_SOURCE
#include "server/api/v1/api_obstacles.h"

#include <stdio.h>
#include <string.h>

#include <tenure/error.h>

#include "node/runtime/node_conditions.h"
#include "node/replica/members/replica_seen.h"

static json_t *text_of(const char *text)
{
    return tn__api_json_bytes(text, strlen(text));
}

/* A step needs a leader, and there is none for long if the election timeout is too short. */
static void blame_short_lease(const struct tn_node *node, struct tn_obstacle *shown)
{
    struct tn__health_status conditions = {0};
    uint32_t last = tn__node_config_of(node)->lease.tables_count - 1;
    if (tn__node_note_short_lease(node, 1U << last, &conditions) != NULL) {
        snprintf(shown->reason, sizeof(shown->reason),
                 "no leader stays, as the election timeout is too short for the round trip");
        snprintf(shown->remedy, sizeof(shown->remedy),
                 "Do not wait: follow the warning that tenure status shows");
        shown->needs_operator = true;
    }
}

json_t *tn__api_json_obstacle(const struct tn_node *node, struct tn__obstacle obstacle)
{
    struct tn_obstacle shown;
    if (obstacle.kind == TN_OBSTACLE_NONE) {
        return json_null();
    }
    tn__node_describe_obstacle(node, obstacle, &shown);
    if (obstacle.kind == TN_OBSTACLE_UNDER_WAY) {
        blame_short_lease(node, &shown);
    }
    return json_pack("{s:s, s:o?, s:o?, s:o, s:o, s:b}", "name", shown.name, "group",
                     shown.group >= 0 ? json_integer(shown.group) : NULL, "member",
                     shown.member[0] != '\0' ? text_of(shown.member) : NULL, "reason",
                     text_of(shown.reason), "remedy", text_of(shown.remedy), "needs_operator",
                     (int)shown.needs_operator);
}

void tn__api_stop_obstacles(const struct tn_node *node, struct tn__obstacle why[TN_MEMBERS_MAX])
{
    memset(why, 0, TN_MEMBERS_MAX * sizeof(why[0]));
    if (!tn__node_greeting_of(node)->removed) {
        (void)tn__replica_explain_may_stop(tn__node_replica_of(node), why);
    }
}

void tn__api_gather_changes(const struct tn_node *node, struct tn__api_changes *changes,
                            struct tn__health_status *conditions)
{
    tn__node_pending_changes(node, &changes->pending);
    if (changes->pending.list[0].is_blocked) {
        struct tn__text text;
        tn__text_init(&text, changes->warning, sizeof(changes->warning));
        tn__node_add_pending_change(node, &changes->pending.list[0], &text);
        tn__conditions_note(conditions, TN_CONDITION_OBSTACLE, TN_FIGURES(changes->warning));
    }
}

json_t *tn__api_json_changes(const struct tn_node *node, const struct tn__pending_changes *pending)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < pending->count && i < TN_PENDING_LISTED_MAX; i++) {
        const struct tn__pending_change *change = &pending->list[i];
        char bytes[3 * TN_WHY_BYTES_MAX];
        struct tn__text text;
        tn__text_init(&text, bytes, sizeof(bytes));
        tn__node_add_pending_change(node, change, &text);
        json_array_append_new(
            list, json_pack("{s:i, s:o, s:b, s:o}", change->member != 0 ? "node" : "group",
                            (int)(change->member != 0 ? change->member : change->group), "text",
                            text_of(bytes), "warning", change->is_blocked, "obstacle",
                            tn__api_json_obstacle(node, change->obstacle)));
    }
    return json_pack("{s:i, s:o}", "count", (int)pending->count, "list", list);
}

enum tn__api_error tn__api_error_of_change(int error)
{
    switch (error) {
    case TN_ERROR_INVALID:
        return TN_API_ERROR_BAD_REQUEST;
    case TN_ERROR_NOT_FOUND:
        return TN_API_ERROR_NOT_FOUND;
    case TN_ERROR_TIMEOUT:
        return TN_API_ERROR_TIMEOUT;
    case TN_ERROR_NO_QUORUM:
        return TN_API_ERROR_NO_QUORUM;
    case TN_ERROR_REMOVED:
    case TN_ERROR_CLOSED:
        return TN_API_ERROR_STOPPING;
    default:
        return TN_API_ERROR_CONFLICT;
    }
}
