/* A durable lock is a queue of keys in the store, as in etcd (locks/durable_queue.h). This file
 * reads such a queue through etcd's JSON API, for the commands who, locks and unlock. */
#ifndef TN_CMD_TOOL_QUEUE_H
#define TN_CMD_TOOL_QUEUE_H

#include "cmd/tenure/tool.h"
#include "cmd/cmd_table.h"
#include "locks/durable_queue.h"

#define TN_QUEUE_MODE_BYTES 24U

struct tn__tool_queue {
    size_t count;
    json_t *pairs;                  /* an array of etcd's key-value pairs, the oldest first */
    struct tn__durable_mode *modes; /* the lock mode of each pair, and room for one more */
};

/* The range of all keys below NAME/. */
json_t *tn__queue_range(const char *name);

/* Build the range request that reads a lock's queue: all keys below NAME/, the newest first. */
json_t *tn__queue_request(const char *name);

/* Fill a queue from the response to tn__queue_request(). False: out of memory. Call
 * tn__queue_close() in both cases. */
bool tn__queue_open(struct tn__tool_queue *queue, const char *name, const json_t *answer);
void tn__queue_close(struct tn__tool_queue *queue);

/* The fencing token of the key at this position in the queue: the revision that created the key. */
int64_t tn__queue_token(const struct tn__tool_queue *queue, size_t position);

/* Each client of a lock has a key below NAME/, whose suffix shows its lock mode: writer, reader or
 * limited (semaphore). Return that mode for the etcd key-value pair `pair`. A key with any other
 * suffix has the mode "foreign". `name_bytes` is the length of NAME. */
struct tn__durable_mode tn__queue_mode(const json_t *pair, size_t name_bytes);

/* Write a lock mode to `text`: "exclusive", "shared", "limit N" or "no lock". Returns `text`. */
const char *tn__queue_mode_text(char text[TN_QUEUE_MODE_BYTES], struct tn__durable_mode mode);

/* ---- tool_queue_show.c ----------------------------------------------------------------------- */

/*
 * Append to `locks` the durable lock (a lock stored as keys, as in etcd) called `name`. With
 * `is_prefix`, append all whose names begin with `name`. Each is {"name", "holders", "waiters"}.
 *
 * If `member` is NULL, the reads are linearizable, and a failure is returned as the exit status. To
 * supplement a list of the locks of tenure's own API (/v1), pass the server's response to
 * /v1/status as `member`. The reads are then serializable, and a failure is only a warning.
 */
int tn__queue_find(struct tn__tool *tool, const char *name, bool is_prefix, const json_t *member,
                   json_t *locks);

/* Print a lock from tn__queue_find(): as sentences for `tenure who`, or as table rows for `tenure
 * locks`. */
void tn__queue_print(const json_t *lock);
void tn__queue_add_rows(struct tn__table *table, const json_t *lock);

/* ---- tool_queue_unlock.c --------------------------------------------------------------------- */

/* These two functions run `tenure unlock --force NAME` and `tenure unlock ID`. Both work on durable
 * locks (locks stored as keys, as in etcd), and return the exit status. */
int tn__queue_unlock_name(struct tn__tool *tool);
int tn__queue_unlock_id(struct tn__tool *tool, const char *id);

#endif
