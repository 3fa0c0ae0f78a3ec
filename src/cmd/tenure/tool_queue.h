/* The queue of a durable lock (locks/durable_queue.h) in the JSON form of etcd's API, and the
 * commands that work on the queues of other clients: who, locks, unlock. */
#ifndef TN_CMD_TOOL_QUEUE_H
#define TN_CMD_TOOL_QUEUE_H

#include "cmd/tenure/tool.h"
#include "locks/durable_queue.h"

#define TN_QUEUE_MODE_BYTES 24U

struct tn__tool_queue {
    size_t count;
    json_t *pairs;                  /* an array of etcd's pairs, the oldest key first */
    struct tn__durable_mode *modes; /* of each pair */
    int64_t revision;               /* of the read */
};

/* The range request for all keys below NAME/, the newest first. */
json_t *tn__queue_request(const char *name);

/* Fill a queue from the answer to that request. False: out of memory. Close it in both cases. */
bool tn__queue_open(struct tn__tool_queue *queue, const char *name, const json_t *answer);
void tn__queue_close(struct tn__tool_queue *queue);

/* The revision that created the key at this position. */
int64_t tn__queue_token(const struct tn__tool_queue *queue, size_t position);

/* Classify a pair's key as writer, reader, limited or foreign. `name_bytes`: the name's length. */
struct tn__durable_mode tn__queue_mode(const json_t *pair, size_t name_bytes);

/* "exclusive", "shared", "limit N" or "no lock". Returns `text`. */
const char *tn__queue_mode_text(char text[TN_QUEUE_MODE_BYTES], struct tn__durable_mode mode);

/* ---- tool_queue_show.c ----------------------------------------------------------------------- */

/*
 * Append the durable locks to `locks`: that of the name, or with `is_prefix` all with that prefix.
 * Each is {"name", "holders", "waiters"}.
 *
 * With `member` NULL the reads are linearizable, and a failure is returned as the exit status.
 * Otherwise `member` is the current endpoint's answer to /v1/status, and the locks are an addition
 * to tenure's own: they come from that member's copy of the store, and a failure is only a warning.
 */
int tn__queue_find(struct tn__tool *tool, const char *name, bool is_prefix, const json_t *member,
                   json_t *locks);

/* Print such a lock: as sentences for `who`, as rows of the table of `locks`. */
void tn__queue_print(const json_t *lock);
void tn__queue_print_rows(const json_t *lock);

/* ---- tool_queue_unlock.c --------------------------------------------------------------------- */

/* unlock --force NAME and unlock ID, for a durable lock. */
int tn__queue_unlock_name(struct tn__tool *tool);
int tn__queue_unlock_id(struct tn__tool *tool, const char *id);

#endif
