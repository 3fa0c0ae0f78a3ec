/* See health.h. */
#include "replica/peers/health.h"

#include "base/assert.h"
#include "base/bytes.h"

struct trouble_words {
    uint32_t trouble;
    char name[16];
    char text[56];
};

/* The name and description of each health problem, the most serious one first. */
static const struct trouble_words trouble_words[] = {
    {TN_TROUBLE_DAMAGED, "damaged", "has a damaged log"},
    {TN_TROUBLE_HALTED, "halted", "has halted at data of a later version"},
    {TN_TROUBLE_DISK_FULL, "disk_full", "has a full disk"},
    {TN_TROUBLE_DISK_FAULT, "disk_fault", "has a disk that fails or hangs"},
    {TN_TROUBLE_ISOLATED, "isolated", "can't exchange long packets with a majority"},
    {TN_TROUBLE_STUCK, "stuck", "has a state machine that keeps failing"},
    {TN_TROUBLE_DISK_LOW, "disk_low", "has a nearly full disk"},
    {TN_TROUBLE_BEHIND, "behind", "has not caught up"},
    {TN_TROUBLE_RESTART_WAIT, "restart_wait", "started a moment ago, and does not vote yet"},
    {TN_TROUBLE_UNKNOWN, "unknown", "has not reported its health yet"},
    {TN_TROUBLE_BAD_LINK, "bad_link", "has a link that loses long packets (check the MTU)"},
    {TN_TROUBLE_DROPS_WRITES, "drops_writes", "drops writes that a server lacks"},
    {TN_TROUBLE_DISK_SMALL, "disk_small", "has too little space for a long outage of a server"},
    {TN_TROUBLE_BACKUP, "backup", "fails to write its backups"},
    {TN_TROUBLE_CERTIFICATE, "certificate", "has a certificate that expires soon"},
};

_Static_assert(1U << (sizeof(trouble_words) / sizeof(trouble_words[0])) == TN_TROUBLES_END,
               "each trouble has its words");

/* The set must not be empty. */
static const struct trouble_words *words_of_worst(uint32_t troubles)
{
    const struct trouble_words *words = trouble_words;
    tn_assert(troubles != 0 && troubles < TN_TROUBLES_END);
    while ((words->trouble & troubles) == 0) {
        words++;
    }
    return words;
}

uint32_t tn__trouble_worst(uint32_t troubles)
{
    return troubles != 0 ? words_of_worst(troubles)->trouble : 0;
}

const char *tn__trouble_name(uint32_t troubles)
{
    return troubles != 0 ? words_of_worst(troubles)->name : NULL;
}

const char *tn__trouble_text(uint32_t troubles)
{
    return troubles != 0 ? words_of_worst(troubles)->text : NULL;
}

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
