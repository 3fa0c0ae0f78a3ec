/* See health.h. */
#include "replica/peers/health.h"

#include "base/assert.h"
#include "base/bytes.h"

size_t tn__health_note_write(uint8_t bytes[TN_HEALTH_NOTE_BYTES_MAX], uint32_t troubles,
                             const tn_node_id *ids, tn_member_set unreached)
{
    size_t length = TN_HEALTH_NOTE_HEAD_BYTES;
    tn_assert(troubles < TN_TROUBLES_END && (troubles & TN_TROUBLE_UNKNOWN) == 0);
    tn_assert(unreached >> TN_MEMBERS_MAX == 0);
    tn__put_u64(bytes, TN_HEALTH_NOTE_KIND);
    tn__put_u64(bytes + 8, troubles);
    for (; unreached != 0; unreached &= unreached - 1, length += 8) {
        tn__put_u64(bytes + length, ids[__builtin_ctz(unreached)]);
    }
    return length;
}

bool tn__health_is_note(struct tn__span note)
{
    return note.count >= sizeof(uint64_t) && tn__get_u64(note.at) == TN_HEALTH_NOTE_KIND;
}

bool tn__health_take_note(struct tn__health *health, uint32_t place, const tn_node_id *ids,
                          uint32_t count, struct tn__span note)
{
    tn_assert(place < TN_MEMBERS_MAX && count <= TN_MEMBERS_MAX && tn__health_is_note(note));
    if (note.count < TN_HEALTH_NOTE_HEAD_BYTES || note.count > TN_HEALTH_NOTE_BYTES_MAX ||
        note.count % 8 != 0) {
        return false;
    }
    health->unreached[place] = 0;
    for (size_t at = TN_HEALTH_NOTE_HEAD_BYTES; at < note.count; at += 8) {
        for (uint32_t i = 0; i < count; i++) {
            health->unreached[place] |= (tn_member_set)((ids[i] == tn__get_u64(note.at + at)) << i);
        }
    }
    health->reported[place] = (uint32_t)(tn__get_u64(note.at + 8) & (TN_TROUBLES_END - 1));
    health->have_reported |= (tn_member_set)(1U << place);
    return true;
}

void tn__health_free(struct tn__health *health, const struct tn__memory *memory)
{
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        if (health->group_reports[i].bytes != NULL) {
            (void)memory->allocate(memory->context, health->group_reports[i].bytes, 0);
        }
    }
}
