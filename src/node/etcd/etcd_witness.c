/* See etcd_witness.h. */
#include "node/etcd/etcd_witness.h"

#include "common/base/numbers.h"

bool tn__etcd_witness_note(struct tn__etcd_witness *witness, struct tn__span bytes, tn_time now,
                           const struct tn__memory *memory, struct tn__buffer *reply)
{
    struct tn__note note;
    reply->length = 0;
    if (!tn__note_read(bytes, &note)) {
        return false;
    }
    if (note.kind == TN_NOTE_HOLD) { /* a HOLD without leases only checks for a quorum */
        witness->held_at = note.count > 0 ? tn__larger(witness->held_at, now) : witness->held_at;
        tn__note_begin(reply, memory, TN_NOTE_HELD, note.id, 0);
    } else if (note.kind == TN_NOTE_ASK_VOTERS) {
        tn_time age = now - tn__smaller(now, witness->held_at);
        tn__note_begin(reply, memory, TN_NOTE_AGES, note.id, 0);
        for (uint32_t i = 0; i < note.count; i++) {
            tn__note_add(reply, memory, (struct tn__note_item){tn__note_item(&note, i).lease, age});
        }
    }
    return true;
}
