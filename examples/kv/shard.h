/* A shard is one group, with the table of its keys as the state machine. */
#ifndef KV_SHARD_H
#define KV_SHARD_H

#include <pthread.h>
#include <stdatomic.h>

#include <tenure/tenure.h>

#include "command.h"
#include "placement.h"
#include "table.h"

/* It decides the group of each key, so it must not change while the cluster has data. */
#define SHARDS_COUNT 16
#define MACHINE_ID 1

struct shard {
    struct tn_node *node;
    uint32_t id;
    char members[MEMBERS_BYTES_MAX]; /* on which the group is founded; "": all */

    /* A request holds this lock for reading. shard_reopen_if_left() holds it for writing. */
    pthread_rwlock_t group_lock;
    struct tn_group *group; /* NULL: the last opening has failed */
    int open_error;         /* of the last opening */
    atomic_bool has_left;   /* this member has left the group, and has not opened it again */

    /* While the group is open, only the state machine changes the table, and holds the mutex for
     * that. Other threads hold the mutex to read it. */
    pthread_mutex_t mutex;
    struct table *table;
};

uint32_t group_of_key(const char *key);

/* Opens the group `id`, also at a member outside of it. After an error, `why` has the reason. */
int shard_open(struct shard *shard, struct tn_node *node, uint32_t id,
               const struct placement *placement, char *why, size_t why_size);

/* If this member has left the group, discards the table and opens the group again, so that the
 * member can return to it. Call it regularly, from one thread. */
void shard_reopen_if_left(struct shard *shard);

/* Call it after tn_node_close(), which ends the state machine. */
void shard_free(struct shard *shard);

/* A linearizable read. With TN_OK, `*is_found` is true if the key exists and `value` is set. */
int shard_get(struct shard *shard, const char *key, tn_time timeout_ns, char value[LINE_BYTES_MAX],
              bool *is_found);

/* As tn_group_propose_wait(). */
int shard_propose(struct shard *shard, const char *command,
                  const struct tn_propose_options *options, char *answer, size_t answer_size,
                  struct tn_proposal_result *result);

#endif
