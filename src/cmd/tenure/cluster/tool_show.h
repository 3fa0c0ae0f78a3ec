/* Reads a member's status, the response to GET /v1/status. */
#ifndef TN_CMD_TENURE_TOOL_SHOW_H
#define TN_CMD_TENURE_TOOL_SHOW_H

#include <jansson.h>

#include "common/base/conditions.h"

/* Does this field `stop_obstacle` say more than that the cluster or a group is small? One or two
 * members always need each other, which is no news unless a change is pending. */
bool tn__tool_is_stop_news(const json_t *obstacle, const json_t *members, bool is_changing);

#endif
