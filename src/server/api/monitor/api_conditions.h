/* Finds the health conditions (common/base/conditions.h) of a node that serves clients: those of
 * node/runtime/node_conditions.h, and those of the client port and the key-value store. The
 * functions run on the event loop's thread. */
#ifndef TN_API_API_CONDITIONS_H
#define TN_API_API_CONDITIONS_H

#include <tenure/types.h>

#include "common/base/conditions.h"

struct tn__api;
struct tn__service;

/* Collect the conditions that hold now. TN_CONDITION_NO_READ is never among them, because this
 * function does not read from the store. */
void tn__api_conditions(struct tn__api *api, struct tn__health_status *conditions);

/* Note TN_CONDITION_NOSPACE, with the members that have raised the alarm. */
void tn__api_note_full_store(struct tn__service *service, struct tn__health_status *conditions);

/* Build the field `health` of the response to /v1/status. */
struct json_t *tn__api_json_health(const struct tn__health_status *conditions);

/* Find only the conditions of the key-value store, which this node must have. */
tn__condition_set tn__api_store_conditions(struct tn__api *api);

/* Is the key-value store open, and has its first leader been elected? */
bool tn__api_has_had_leader(const struct tn__api *api);

#endif
