/* Messages as protobuf, by the tables of types.h. */
#ifndef TN_ETCD_PROTOBUF_H
#define TN_ETCD_PROTOBUF_H

#include "common/node_base/arena.h"
#include "common/base/buffer.h"
#include "common/base/span.h"
#include "server/etcd/types.h"

/* How many bytes the message takes. */
size_t tn__protobuf_size(const struct tn__etcd_type *type, const void *message);

/* Write exactly that many. Returns the end. */
uint8_t *tn__protobuf_write(const struct tn__etcd_type *type, const void *message, uint8_t *bytes);

/* The same for a caller that knows the size, and so the end. Returns where the message begins. */
uint8_t *tn__protobuf_write_before(const struct tn__etcd_type *type, const void *message,
                                   uint8_t *end);

/* What stands before a nested message of this length, as the field with this number. Returns how
 * many bytes that are, and writes them unless `bytes` is NULL. */
size_t tn__protobuf_write_lead(uint32_t number, size_t length, uint8_t *bytes);

/* Read a message into the zeroed struct `message`. Spans point into `bytes`, all else is in the
 * arena. Unknown fields are skipped. Returns false if the bytes are no such message, if it is
 * nested too deep, or if the arena is full. */
bool tn__protobuf_read(const struct tn__etcd_type *type, const uint8_t *bytes, size_t count,
                       struct tn__arena *arena, void *message);

/* The same of a response. Its innermost header or key is one level deeper than its request. */
bool tn__protobuf_read_response(const struct tn__etcd_type *type, const uint8_t *bytes,
                                size_t count, struct tn__arena *arena, void *message);

/* One field of a message that has no table. */
struct tn__protobuf_field {
    uint64_t number;
    uint64_t value;        /* of a number; the length of bytes */
    struct tn__span bytes; /* none of a number */
};

/* Take the next field from the front of `rest`. False: no whole field is there. */
bool tn__protobuf_take(struct tn__span *rest, struct tn__protobuf_field *field);

/* ---- Messages that all members must understand alike ----------------------------------------- */

/* As in etcd, a client may send an enum value without a name, and a later version may give that
 * value a meaning. So these two mark each such value: they set bit 32 of its number. Each reader
 * ignores that bit, as an enum has 32 bits. */
size_t tn__protobuf_size_marked(const struct tn__etcd_type *type, const void *message);
uint8_t *tn__protobuf_write_marked_before(const struct tn__etcd_type *type, const void *message,
                                          uint8_t *end);

/* What a message has, and the tables have not. */
struct tn__protobuf_unknown {
    bool field;
    bool value;  /* of an enum, without the mark */
    bool depth;  /* the reading has failed, as the message is nested too deep */
    bool length; /* the reading has failed, as a list is too long */
};

/* As tn__protobuf_read(), and note in `unknown` what was met. */
bool tn__protobuf_read_noting(const struct tn__etcd_type *type, const uint8_t *bytes, size_t count,
                              struct tn__arena *arena, void *message,
                              struct tn__protobuf_unknown *unknown);

/* The same for a client's request. A list of more than TN_STORE_TXN_OPS_MAX items fails before they
 * get memory: no transaction may have so many, and decoding them would delay the event loop. */
bool tn__protobuf_read_request(const struct tn__etcd_type *type, struct tn__span bytes,
                               struct tn__arena *arena, void *message,
                               struct tn__protobuf_unknown *unknown);

#endif
