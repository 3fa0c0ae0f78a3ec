/* Messages that wait; the header explains them. */
#include "node/replica/peers/outbox.h"

#include <string.h>

#include "common/base/assert.h"
#include "node/replica/apply/payload.h"

/* ---- Rings ----------------------------------------------------------------------------------- */

static struct tn__outbox_slot *take_free(struct tn__outbox_ring *ring)
{
    struct tn__outbox_slot *slot = ring->free;
    if (slot != NULL) {
        ring->free = slot->newer;
        return slot;
    }
    tn_assert(ring->touched < ring->slots_count);
    return &ring->slots[ring->touched++];
}

static void link_newest(struct tn__outbox_ring *ring, struct tn__outbox_slot *slot)
{
    slot->older = ring->newest;
    slot->newer = NULL;
    if (ring->newest != NULL) {
        ring->newest->newer = slot;
    } else {
        ring->oldest = slot;
    }
    ring->newest = slot;
    ring->used++;
    tn_assert(ring->used <= ring->touched);
}

/* A slot with copies of the entries. NULL: there is no room. */
static struct tn__outbox_slot *ring_put(struct tn__outbox_ring *ring,
                                        const struct tn_log_entry *entries, uint32_t count)
{
    uint32_t room = ring->entries_count;
    tn_assert((room & (room - 1)) == 0 && ring->used <= ring->slots_count);
    uint64_t at = ring->entries_tail;
    if (count > 0 && room > 0) {
        uint32_t offset = (uint32_t)at & (room - 1);
        at += count > room - offset ? room - offset : 0;
    }
    if (ring->used == ring->slots_count || at + count - ring->entries_head > room) {
        return NULL;
    }
    struct tn__outbox_slot *slot = take_free(ring);
    slot->entries_from = ring->entries_tail;
    slot->entries_at = at;
    slot->entries_count = count;
    slot->used = true;
    link_newest(ring, slot);
    if (count > 0) {
        memcpy(&ring->entries[at & (room - 1)], entries, count * sizeof(entries[0]));
    }
    ring->entries_tail = at + count;
    return slot;
}

static void ring_free(struct tn__outbox_ring *ring, struct tn__outbox_slot *slot)
{
    tn_assert(slot->used && ring->used > 0);
    if (slot->older != NULL) {
        slot->older->newer = slot->newer;
    } else {
        ring->oldest = slot->newer;
    }
    if (slot->newer != NULL) {
        slot->newer->older = slot->older;
    } else {
        ring->newest = slot->older;
    }
    ring->used--;
    slot->used = false;
    slot->newer = ring->free;
    ring->free = slot;
    if (ring->used == 0) { /* begin anew, in memory that the processor still has */
        ring->entries_head = 0;
        ring->entries_tail = 0;
    } else {
        ring->entries_head = ring->oldest->entries_from;
    }
    tn_assert(ring->entries_head <= ring->entries_tail);
}

static bool is_in(const struct tn__outbox_ring *ring, const struct tn__outbox_slot *slot)
{
    return slot >= ring->slots && slot < ring->slots + ring->slots_count;
}

/* ---- Lists ----------------------------------------------------------------------------------- */

static void append_slot(struct tn__outbox_list *list, struct tn__outbox_slot *slot)
{
    slot->next = NULL;
    if (list->last != NULL) {
        list->last->next = slot;
    } else {
        list->first = slot;
    }
    list->last = slot;
}

/* Move those of the line that wait for a write up to `write` to the end of `to`, in their order. */
static void take_out_written(struct tn__outbox_line *line, uint64_t write,
                             struct tn__outbox_list *to)
{
    struct tn__outbox_slot *slot = line->waiting.first;
    line->waiting = (struct tn__outbox_list){0};
    while (slot != NULL) {
        struct tn__outbox_slot *next = slot->next;
        append_slot(slot->after <= write ? to : &line->waiting, slot);
        slot = next;
    }
}

/* ---- Posting --------------------------------------------------------------------------------- */

static void retain(const struct tn_log_entry *entries, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (entries[i].value.handle != 0) {
            struct tn__block *block = tn__block_of(entries[i].value.handle);
            tn_assert(block->held > 0); /* the machine has it, so it is in the group's list */
            block->held += 1;
        }
    }
}

tn_member_set tn__outbox_post(struct tn__outbox *outbox, struct tn__outbox_line *line,
                              uint64_t after, tn_member_set to, tn_member_set self,
                              const struct tn_log_entry *entries, uint32_t entries_count,
                              struct tn__outbox_slot **kept)
{
    tn_assert(to != 0 && after <= line->appended);
    bool durable = after <= line->durable; /* V3, N3: nothing leaves before its write is done */
    tn_member_set now = durable ? to & ~self : 0;
    *kept = NULL;
    if (now == to) {
        return now;
    }
    struct tn__outbox_ring *ring = durable ? &outbox->own : &outbox->waiting;
    struct tn__outbox_slot *slot = ring_put(ring, entries, entries_count);
    if (slot == NULL) {
        outbox->dropped++;
        return now;
    }
    retain(entries, entries_count);
    slot->line = line;
    slot->after = after;
    append_slot(durable ? &outbox->ready : &line->waiting, slot);
    *kept = slot;
    return now;
}

void tn__outbox_written(struct tn__outbox *outbox, struct tn__outbox_line *line, uint64_t write)
{
    tn_assert(write >= line->durable && write <= line->appended);
    line->durable = write;
    take_out_written(line, write, &outbox->ready);
}

void tn__outbox_fail(struct tn__outbox *outbox, struct tn__outbox_line *line, uint64_t write)
{
    struct tn__outbox_list lost = {0};
    take_out_written(line, write, &lost);
    while (lost.first != NULL) {
        struct tn__outbox_slot *slot = lost.first;
        lost.first = slot->next;
        tn__outbox_free(outbox, slot, true);
        outbox->dropped++;
    }
}

struct tn__outbox_slot *tn__outbox_next(struct tn__outbox *outbox)
{
    struct tn__outbox_slot *slot = outbox->ready.first;
    if (slot != NULL) {
        tn_assert(slot->used && slot->after <= slot->line->durable);
        outbox->ready.first = slot->next;
        outbox->ready.last = slot->next == NULL ? NULL : outbox->ready.last;
    }
    return slot;
}

const struct tn_log_entry *tn__outbox_entries(const struct tn__outbox *outbox,
                                              const struct tn__outbox_slot *slot)
{
    const struct tn__outbox_ring *ring =
        is_in(&outbox->own, slot) ? &outbox->own : &outbox->waiting;
    tn_assert(slot->used && is_in(ring, slot));
    return slot->entries_count == 0 ? NULL
                                    : &ring->entries[slot->entries_at & (ring->entries_count - 1)];
}

void tn__outbox_free(struct tn__outbox *outbox, struct tn__outbox_slot *slot, bool references)
{
    const struct tn_log_entry *entries = tn__outbox_entries(outbox, slot);
    for (uint32_t i = 0; references && i < slot->entries_count; i++) {
        if (entries[i].value.handle != 0) {
            tn__payload_let_go(entries[i].value.handle);
        }
    }
    ring_free(is_in(&outbox->own, slot) ? &outbox->own : &outbox->waiting, slot);
}

/* ---- Checks ---------------------------------------------------------------------------------- */

static void check_ring(const struct tn__outbox_ring *ring)
{
    tn_assert(ring->used <= ring->touched && ring->touched <= ring->slots_count);
    tn_assert(ring->entries_tail - ring->entries_head <= ring->entries_count);
    uint32_t used = 0;
    uint64_t from = ring->entries_head;
    const struct tn__outbox_slot *older = NULL;
    for (const struct tn__outbox_slot *slot = ring->oldest; slot != NULL; slot = slot->newer) {
        used++;
        tn_assert(used <= ring->used && slot->used && slot->older == older);
        tn_assert(slot->entries_from >= from && slot->entries_at >= slot->entries_from);
        from = slot->entries_at + slot->entries_count;
        tn_assert(from <= ring->entries_tail);
        older = slot;
    }
    tn_assert(used == ring->used && ring->newest == older);
}

void tn__outbox_check(const struct tn__outbox *outbox)
{
    check_ring(&outbox->waiting);
    check_ring(&outbox->own);
    tn_assert(outbox->ready.first == NULL && outbox->ready.last == NULL);
    tn_assert(outbox->own.used == 0);
}

uint32_t tn__outbox_check_line(const struct tn__outbox_line *line)
{
    uint32_t count = 0;
    const struct tn__outbox_slot *last = NULL;
    for (const struct tn__outbox_slot *slot = line->waiting.first; slot != NULL;
         slot = slot->next) {
        tn_assert(slot->used && slot->line == line);
        tn_assert(slot->after > line->durable && slot->after <= line->appended);
        last = slot;
        count++;
    }
    tn_assert(line->waiting.last == last);
    return count;
}
