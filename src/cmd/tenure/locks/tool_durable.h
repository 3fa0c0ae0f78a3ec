/* What the two files of a durable lock's client share. tool_durable.c has the lease and the key,
 * and tool_durable_turn.c waits in the queue. */
#ifndef TN_CMD_TOOL_DURABLE_H
#define TN_CMD_TOOL_DURABLE_H

#include "cmd/tenure/locks/tool_keeper.h"

/* This client's key as JSON. */
json_t *tn__durable_key(const struct tn__keeper *keeper);

/* Send a request to the current server. If the outcome is GRANTED, the caller must release the
 * object in `answer`. */
enum tn__keeper_outcome tn__durable_request(struct tn__keeper *keeper, const char *path,
                                            json_t *body, tn_time until,
                                            struct tn__tool_answer *answer);

/* Renew the lease, and read the own key. `*state` is LOST if one of them is gone, ENDING if an
 * operator has written to the key (unlock --force), and otherwise LOCKED. */
enum tn__keeper_outcome tn__durable_refresh(struct tn__keeper *keeper, tn_time until,
                                            enum tn__keeper_state *state);

/* Wait until the client's key holds the lock. LOCKED: the client still waits at the time `end`.
 * `answer_ns` is the timeout of each request. */
enum tn__keeper_outcome tn__durable_await_turn(struct tn__keeper *keeper, tn_time end,
                                               tn_time answer_ns);

#endif
