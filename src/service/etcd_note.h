/* Notes: what the services of the members tell each other about leases of keys (etcd_renewals.h).
 *
 *   offset  bytes  field
 *        0      8  kind (enum tn__note_kind)
 *        8      8  id of the question: the restart word of the member that asks,
 *       16      8  and a number that it has not used since that start
 *       24      8  slot
 *       32         items of 16 bytes: the id of a lease, and a value
 *
 * An answer has the id of its question. Where it has items, they are those of the question with
 * other values. */
#ifndef TN_SERVICE_ETCD_NOTE_H
#define TN_SERVICE_ETCD_NOTE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"
#include "base/span.h"

#define TN_NOTE_ITEMS_MAX 2048U

enum tn__note_kind {
    TN_NOTE_RENEW = 1,  /* Y1, to the leader. Values: enum tn__note_wish */
    TN_NOTE_RENEWED,    /* values: seconds, TN_NOTE_MISSING or TN_NOTE_LATER */
    TN_NOTE_HOLD,       /* Y2, from the leader */
    TN_NOTE_HELD,       /* without items */
    TN_NOTE_ASK_VOTERS, /* Y7, from the leader, with a slot */
    TN_NOTE_ASK_LEADER, /* Y8, with a slot */
    TN_NOTE_AGES,       /* Y5. Values: nanoseconds */
    TN_NOTE_UNSURE,     /* instead of AGES, without items */
    TN_NOTE_BUSY,       /* Y11, before RENEWED, without items */
    TN_NOTE_KINDS_END,
};

enum tn__note_wish {
    TN_NOTE_WISH_RENEW = 0, /* the answer is the TTL */
    TN_NOTE_WISH_LOOK,      /* the answer is the time that is left */
};

#define TN_NOTE_MISSING UINT64_MAX     /* there is no such lease */
#define TN_NOTE_LATER (UINT64_MAX - 1) /* ask again */

struct tn__note_id {
    uint64_t run;
    uint64_t number; /* 0: there is no question */
};

struct tn__note_item {
    int64_t lease;
    uint64_t value;
};

/* A note that was read. It points into its bytes. */
struct tn__note {
    enum tn__note_kind kind;
    struct tn__note_id id;
    uint64_t slot;
    uint32_t count; /* of items */
    struct tn__span bytes;
};

static inline bool tn__note_id_equal(struct tn__note_id one, struct tn__note_id other)
{
    return one.run == other.run && one.number == other.number;
}

/* False: the bytes are no note. */
bool tn__note_read(struct tn__span bytes, struct tn__note *note);
struct tn__note_item tn__note_item(const struct tn__note *note, uint32_t at);

/* Writing. `memory` never fails. A note that is begun replaces what the buffer had. */
void tn__note_begin(struct tn__buffer *to, const struct tn__memory *memory, enum tn__note_kind kind,
                    struct tn__note_id id, uint64_t slot);
void tn__note_add(struct tn__buffer *to, const struct tn__memory *memory,
                  struct tn__note_item item);
void tn__note_copy(struct tn__buffer *to, const struct tn__memory *memory, struct tn__span bytes);
void tn__note_set_value(struct tn__buffer *note, uint32_t at, uint64_t value);

/* Read a note that was written here. */
struct tn__note tn__note_of(const struct tn__buffer *written);

/* Give its memory back. The buffer is empty then. */
void tn__note_drop(struct tn__buffer *note, const struct tn__memory *memory);

#endif
