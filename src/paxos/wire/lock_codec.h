/* The body of a LOCK frame: a lock that moves to another member, with its client (H4).
 *
 *   offset  bytes  field
 *        0     16  heir_of: counter, restart word
 *       16      8  remaining, nanoseconds
 *       24      8  ttl, nanoseconds
 *       32      1  table
 *       33      1  1: the client has a certificate
 *       34      1  bytes of the name, 1 to TN_NAME_BYTES_MAX
 *       35      1  of the label
 *       36      1  of the client's name
 *       37      1  of the request's id, at least 1
 *       38      1  1: the lock has a tag (H10)
 *       39      1  zero
 *       40         these texts, one after the other
 *              16  with a tag: the lock's id, whose secret the next id keeps */
#ifndef TN_WIRE_LOCK_CODEC_H
#define TN_WIRE_LOCK_CODEC_H

#include <stdbool.h>

#include <tenure/limits.h>
#include <tenure/types.h>

/* A client's name: that of its certificate, cut to this, or its address. */
#define TN_LOCK_CLIENT_BYTES_MAX 127

/* The id that a client has given its request, by which it gets the same lock again. */
#define TN_LOCK_REQUEST_BYTES_MAX 64

struct tn__moved_lock {
    struct tn_ballot heir_of; /* of the former owner; the next one takes over up to it */
    tn_time remaining;        /* how long the client may still act, by what it was told */
    tn_time ttl_ns;
    uint64_t id[2]; /* with a tag: its high and its low half */
    uint8_t has_tag;
    uint8_t table;
    uint8_t certified; /* 1: only a client with this name in its certificate may have the lock */
    uint8_t name_bytes;
    uint8_t label_bytes;
    uint8_t client_bytes;
    uint8_t request_bytes;
    char name[TN_NAME_BYTES_MAX];
    char label[TN_LABEL_BYTES_MAX];
    char client[TN_LOCK_CLIENT_BYTES_MAX];
    char request[TN_LOCK_REQUEST_BYTES_MAX];
};

#define TN_LOCK_BODY_BYTES_MAX                                                                     \
    (56 + TN_NAME_BYTES_MAX + TN_LABEL_BYTES_MAX + TN_LOCK_CLIENT_BYTES_MAX +                      \
     TN_LOCK_REQUEST_BYTES_MAX)

/* Returns how many of at most TN_LOCK_BODY_BYTES_MAX bytes were written. */
uint32_t tn__moved_lock_write(uint8_t *bytes, const struct tn__moved_lock *lock);

/* False: the bytes are no lock that some member may have sent. */
bool tn__moved_lock_read(const uint8_t *bytes, size_t length, struct tn__moved_lock *lock);

#endif
