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

static json_t *encode_key(const char *name, const char *suffix)
{
    char key[TN_LOCK_NAME_BYTES_MAX + TN_DURABLE_SUFFIX_BYTES];
    (void)snprintf(key, sizeof(key), "%s%s", name, suffix);
    return tn__json_encode(key, strlen(key));
}

json_t *tn__queue_part(const char *name, const char *from, const char *end)
{
    return json_pack("{s:o, s:o, s:s, s:s}", "key", encode_key(name, from), "range_end",
                     encode_key(name, end), "sort_order", "DESCEND", "sort_target", "CREATE");
}

json_t *tn__queue_request(const char *name)
{
    return tn__queue_part(name, "/", "0");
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

static int64_t creation_at(const json_t *pairs, size_t position)
{
    return tn__json_integer(json_array_get(pairs, position), "create_revision");
}

bool tn__queue_open_parts(struct tn__key_queue *queue, const char *name, const json_t *one,
                          const json_t *other)
{
    const json_t *pairs[] = {json_object_get(one, "kvs"), json_object_get(other, "kvs")};
    size_t left[] = {json_array_size(pairs[0]), json_array_size(pairs[1])};
    size_t count = left[0] + left[1];
    *queue = (struct tn__key_queue){
        .pairs = json_array(),
        .modes = calloc(count + 1, sizeof(*queue->modes)),
    };
    while (queue->modes != NULL && queue->count < count) {
        size_t part = left[0] == 0 || (left[1] > 0 && creation_at(pairs[1], left[1] - 1) <
                                                          creation_at(pairs[0], left[0] - 1));
        json_t *pair = json_array_get(pairs[part], --left[part]);
        if (json_array_append(queue->pairs, pair) != 0 ||
            !read_mode(pair, strlen(name), &queue->modes[queue->count])) {
            return false;
        }
        queue->count++;
    }
    return queue->modes != NULL;
}

bool tn__queue_open(struct tn__key_queue *queue, const char *name, const json_t *answer)
{
    return tn__queue_open_parts(queue, name, answer, NULL);
}

void tn__queue_close(struct tn__key_queue *queue)
{
    json_decref(queue->pairs);
    free(queue->modes);
    *queue = (struct tn__key_queue){0};
}

int64_t tn__queue_token(const struct tn__key_queue *queue, size_t position)
{
    return creation_at(queue->pairs, position);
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
