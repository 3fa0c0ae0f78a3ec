/*
 * A node's health endpoints: /livez, /readyz and /health. This file collects the node's status, and
 * etcd/probes.h decides which probes fail. No probe opens the store. All runs on the event loop.
 */
#ifndef TN_API_API_PROBES_H
#define TN_API_API_PROBES_H

#include "etcd/probes.h"

struct tn_node;
struct tn__api;
struct tn__api_call;
struct tn__http_target;

struct tn__api_probes {
    struct tn__commit_watch commits; /* detects that the store's commits have stalled */
    tn_time look_at;                 /* earliest time of the next tn__api_probes_look() poll */
    bool announces;                  /* etcd's "ready" log lines are still to be written */
};

/* Collect the node's current health conditions. TN_FACT_NO_READ (a linearizable read fails) is
 * never set here, because this function does not read from the store. */
void tn__api_facts(struct tn__api *api, struct tn__facts *facts);

/* Build the field `health` of the response to /v1/status. */
struct json_t *tn__api_json_health(const struct tn__facts *facts);

/* Is the request for /health, /livez or /readyz, or for a single check below the last two? */
bool tn__api_is_probe(const struct tn__http_target *target);
/* Serve a request for a health endpoint (see tn__api_is_probe()). */
void tn__api_probe(struct tn__api_call *call);

/* Poll the store's health at the end of an event loop iteration, to detect stalled commits. No
 * timer is needed, because renewals of the leader lease wake the loop regularly. */
void tn__api_probes_look(struct tn__api *api, tn_time now);

/*
 * Log etcd's "ready" lines as soon as the node serves etcd's clients [any thread]. Errors:
 * TN_ERROR_CLOSED.
 */
int tn__api_announce(struct tn_node *node);

/* The store is opened only on first use, so a member passes the health probes before that. The
 * first request then opens the store, and must wait until the members have elected a leader for it.
 * tn__api_awaits_first_leader() returns true if a request that arrived at `begun_at` should keep
 * waiting for these two steps. */
#define TN_API_FIRST_ELECTION_NS (3 * TN_SECOND) /* added to the usual wait for a leader */
bool tn__api_awaits_first_leader(struct tn__api *api, tn_time begun_at);

#endif
