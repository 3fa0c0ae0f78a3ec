/* Reads a member's status, the response to GET /v1/status. */
#ifndef TN_CMD_TENURE_TOOL_SHOW_H
#define TN_CMD_TENURE_TOOL_SHOW_H

#include <jansson.h>

#include "base/conditions.h"

/* The status's entry for a health condition; NULL: the member does not have that condition. */
const json_t *tn__tool_condition(const json_t *status, enum tn__condition condition);

/* Is this field `stop_obstacle` a reason that a healthy cluster does not have? A cluster or group
 * with one or two voters always needs them. */
bool tn__tool_is_stop_fault(const json_t *obstacle);

#endif
