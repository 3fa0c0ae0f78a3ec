/* See node_witness.h. */
#define _GNU_SOURCE
#include "node/runtime/group/node_witness.h"

#include "node/runtime/group/group_name.h"
#include "node/runtime/group/node_group_refounding.h"
#include "node/runtime/group/node_groups.h"
#include "common/os/clock.h"

#define FAILURES_APART_NS (60 * TN_SECOND)

/* ---- Opening groups -------------------------------------------------------------------------- */

struct finding {
    uint32_t wanted;        /* the key of the group to open */
    struct tn_group *group; /* the open group with that id; NULL: there is none */
    bool is_outdated;       /* this node has a group of that id under a lower key */
};

/* Find this node's group with the wanted id. If that group is closed and has nothing on disk, it
 * has never voted, so its key may simply be raised (V4). */
static int find_on_loop(struct tn_node *node, void *argument)
{
    struct finding *finding = argument;
    uint32_t id = finding->wanted & TN_GROUP_ID_MAX;
    if (node->stopping) {
        return TN_ERROR_CLOSED;
    }
    struct tn__recovery_group *found = tn__recovery_group(&node->groups->store.recovery, id);
    if (found == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    finding->group = node->groups->by_id[id];
    if (finding->group == NULL && found->key < finding->wanted && found->next_key == 0 &&
        found->unwritten == 0 && tn__recovery_is_empty(found)) {
        found->key = finding->wanted;
    }
    finding->is_outdated = found->key < finding->wanted;
    return TN_OK;
}

static int open_witnessed(struct tn_node *node, uint32_t key, char *why, size_t why_size)
{
    const struct tn_group_options options = {.id = key & TN_GROUP_ID_MAX};
    struct finding finding = {.wanted = key};
    int error = tn__node_call(node, find_on_loop, &finding, true);
    if (error == TN_OK && finding.is_outdated && finding.group != NULL) {
        error = tn_group_close(finding.group);
        error = error == TN_OK ? tn__node_call(node, find_on_loop, &finding, true) : error;
    }
    if (error == TN_OK && finding.is_outdated) { /* G12.kept */
        pthread_mutex_lock(&node->groups_mutex);
        error = tn__group_retire(node, &options, why, why_size);
        pthread_mutex_unlock(&node->groups_mutex);
        error = error == TN_OK ? tn__node_call(node, find_on_loop, &finding, true) : error;
    }
    if (error == TN_OK && finding.is_outdated) {
        error = tn_group_delete(node, options.id, why, why_size);
        error = error == TN_OK ? tn__node_call(node, find_on_loop, &finding, true) : error;
    }
    return error == TN_OK && finding.group == NULL
               ? tn__node_group_open(node, &options, NULL, &finding.group, why, why_size)
               : error;
}

static bool take_key(struct tn_node *node, uint32_t *key)
{
    struct tn__node_witness *witness = &node->witness;
    pthread_mutex_lock(&node->opener.worker.mutex);
    bool has = witness->keys_count > 0;
    if (has) {
        *key = witness->keys[--witness->keys_count];
    }
    pthread_mutex_unlock(&node->opener.worker.mutex);
    return has;
}

static bool open_all_witnessed(void *context)
{
    struct tn_node *node = context;
    uint32_t key = 0;
    int error = TN_OK;
    char why[TN_WHY_BYTES_MAX + 1] = "";
    while (error == TN_OK && take_key(node, &key)) {
        error = open_witnessed(node, key, why, sizeof(why));
    }
    if (error != TN_OK && error != TN_ERROR_CLOSED) {
        tn__node_log(
            node, TN_LEVEL_ERROR, "%s can't be opened, so this witness has no vote in it: %s",
            tn__group_name(key & TN_GROUP_ID_MAX).text, why[0] != '\0' ? why : tn_strerror(error));
    }
    return error == TN_OK;
}

bool tn__node_witnesses_store(const struct tn_node *node)
{
    if (!node->config.is_witness || node->groups == NULL) {
        return false;
    }
    const struct tn__recovery_group *found = node->groups->store.recovery.groups[TN_STORE_GROUP];
    return node->groups->by_id[TN_STORE_GROUP] != NULL ||
           (found != NULL && !tn__recovery_is_empty(found));
}

void tn__node_witness_init(struct tn_node *node)
{
    node->witness.opening = (struct tn__opener_job){.run = open_all_witnessed, .context = node};
    node->witness.renewals = tn__etcd_witness_start(tn__clock_now());
}

void tn__node_witness_open(void *context, uint32_t key)
{
    struct tn_node *node = context;
    struct tn__node_witness *witness = &node->witness;
    uint32_t id = key & TN_GROUP_ID_MAX;
    if (node->groups == NULL || id == TN_CLUSTER_GROUP ||
        (node->groups->by_id[id] != NULL && node->groups->by_id[id]->key >= key)) {
        return; /* the cluster log is opened first, in the same way as at any member */
    }
    pthread_mutex_lock(&node->opener.worker.mutex);
    uint32_t at = 0;
    while (at < witness->keys_count && witness->keys[at] != key) {
        at++;
    }
    if (at == witness->keys_count && at < TN_WITNESS_KEYS_MAX) {
        witness->keys[witness->keys_count++] = key;
    }
    pthread_mutex_unlock(&node->opener.worker.mutex);
    tn__node_opener_repeat(node, &witness->opening);
}

void tn__node_witness_failed(void *context, uint32_t key, int error)
{
    struct tn_node *node = context;
    if (node->now >= node->witness.failure_told_at) {
        node->witness.failure_told_at = node->now + FAILURES_APART_NS;
        tn__node_log(node, TN_LEVEL_ERROR,
                     "data directory %s: this witness can't store its position in %s: %s. It tries "
                     "again. Check the disk and its free space",
                     node->config.data_dir, tn__group_name(key & TN_GROUP_ID_MAX).text,
                     tn_strerror(error));
    }
}

/* ---- Renewals -------------------------------------------------------------------------------- */

bool tn__node_witness_note(struct tn_node *node, tn_node_id from, struct tn__span bytes)
{
    struct tn__buffer reply = {0};
    if (!tn__buffer_make_room(&reply, &tn__node_memory, bytes.count)) {
        return true; /* drop the message, as a network may; no reply is longer than its request */
    }
    bool is_note = tn__etcd_witness_note(&node->witness.renewals, bytes, tn__clock_now(),
                                         &tn__node_memory, &reply);
    if (reply.length > 0) {
        tn__replica_send_note(node->replica, from, reply.bytes, reply.length);
    }
    tn__buffer_free(&reply, &tn__node_memory);
    return is_note;
}
