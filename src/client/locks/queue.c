/* A durable lock works like etcd's locks: each holder or waiter has a key, and the keys form a
 * queue, oldest first. This file builds that queue from a JSON range response: see queue.h. */
#include "client/locks/queue.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <tenure/limits.h>

json_t *tn__queue_range(const char *name)
{
    char prefix[TN_LOCK_NAME_BYTES_MAX + 2];
    (void)snprintf(prefix, sizeof(prefix), "%s/", name);
    return tn__json_range(prefix, strlen(prefix), true);
}

json_t *tn__queue_request(const char *name)
{
    return tn__json_merge(tn__queue_range(name), json_pack("{s:s, s:s}", "sort_order", "DESCEND",
                                                           "sort_target", "CREATE"));
}

/* The suffix of a client's key shows its lock mode. Any other key is foreign. False: out of memory,
 * so the mode is unknown. */
static bool read_mode(const json_t *pair, size_t name_bytes, struct tn__durable_mode *mode)
{
    struct tn__json_bytes key = tn__json_decode(pair, "key");
    if (key.at == NULL) {
        return false;
    }
    *mode = tn__durable_parse(key.at, key.count, name_bytes, tn__json_integer(pair, "lease"));
    free(key.at);
    return true;
}

bool tn__queue_open(struct tn__key_queue *queue, const char *name, const json_t *answer)
{
    const json_t *pairs = json_object_get(answer, "kvs");
    size_t count = json_array_size(pairs);
    *queue = (struct tn__key_queue){
        .pairs = json_array(),
        .modes = calloc(count + 1, sizeof(*queue->modes)),
    };
    while (queue->modes != NULL && queue->count < count) {
        json_t *pair = json_array_get(pairs, count - 1 - queue->count);
        if (json_array_append(queue->pairs, pair) != 0 ||
            !read_mode(pair, strlen(name), &queue->modes[queue->count])) {
            return false;
        }
        queue->count++;
    }
    return queue->modes != NULL;
}

void tn__queue_close(struct tn__key_queue *queue)
{
    json_decref(queue->pairs);
    free(queue->modes);
    *queue = (struct tn__key_queue){0};
}

int64_t tn__queue_token(const struct tn__key_queue *queue, size_t position)
{
    return tn__json_integer(json_array_get(queue->pairs, position), "create_revision");
}

const char *tn__queue_mode_text(char text[TN_QUEUE_MODE_BYTES], struct tn__durable_mode mode)
{
    if (mode.kind == TN_DURABLE_LIMITED) {
        (void)snprintf(text, TN_QUEUE_MODE_BYTES, "limit %lu", (unsigned long)mode.limit);
    } else {
        (void)snprintf(text, TN_QUEUE_MODE_BYTES, "%s",
                       mode.kind == TN_DURABLE_WRITER   ? "exclusive"
                       : mode.kind == TN_DURABLE_READER ? "shared"
                                                        : "no lock");
    }
    return text;
}
