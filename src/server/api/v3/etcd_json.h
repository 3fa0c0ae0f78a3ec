/* Messages of etcd as JSON, as its gateway reads and writes them, by the tables of
 * server/etcd/types.h. */
#ifndef TN_API_ETCD_JSON_H
#define TN_API_ETCD_JSON_H

#include <jansson.h>

#include "common/node_base/arena.h"
#include "common/base/buffer.h"
#include "server/etcd/types.h"

/* Read a message from tn__etcd_json_load() into the zeroed struct `message`; spans and messages
 * within it are in the arena. Fields have their proto names or lowerCamelCase, 64-bit numbers may
 * be strings, values of enums are names or numbers. Unknown fields are ignored, and null is as good
 * as absent. On false `why` has a sentence for the client. */
bool tn__etcd_json_read(const struct tn__etcd_type *type, json_t *object, struct tn__arena *arena,
                        void *message, char *why, size_t why_size);

/* Append a message. Returns false if there is no memory. */
bool tn__etcd_json_write(const struct tn__etcd_type *type, const void *message,
                         const struct tn__memory *memory, struct tn__buffer *buffer);

/* The exact length that tn__etcd_json_write() gives a message without text fields. */
size_t tn__etcd_json_length(const struct tn__etcd_type *type, const void *message);

#endif
