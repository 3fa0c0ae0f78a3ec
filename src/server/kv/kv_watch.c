/* Watching: a watcher reads the journal from its own revision on, or between the places that the
 * cursor has found for it. A compaction leaves what is at the compacted revision in the journal, so
 * a watcher may begin exactly there. */
#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "server/kv/kv_internal.h"
#include "server/kv/kv_range.h"

/* What an event costs in a response, beside keys and values, about. */
#define EVENT_BYTES 64U

void tn__kv_watch_begin(const struct tn__kv *kv, struct tn__kv_watcher *watcher,
                        const struct tn__etcd_watch_create_request *request)
{
    static const uint8_t zero;
    *watcher = (struct tn__kv_watcher){
        .key = request->key.count > 0 ? request->key : (struct tn__span){&zero, 1},
        .range_end = request->range_end,
        .next = request->start_revision > 0 ? request->start_revision : kv->store->revision + 1,
        .compacted = kv->store->compacted,
        .prev_kv = request->prev_kv,
    };
    for (size_t i = 0; i < request->filters.count; i++) {
        watcher->no_put = watcher->no_put || request->filters.at[i] == TN_ETCD_NOPUT;
        watcher->no_delete = watcher->no_delete || request->filters.at[i] == TN_ETCD_NODELETE;
    }
}

static bool wants(const struct tn__kv_watcher *watcher, struct tn__span key, bool is_delete)
{
    struct tn__kv_range range = {watcher->key, watcher->range_end};
    return !(is_delete ? watcher->no_delete : watcher->no_put) && tn__kv_range_has(range, key);
}

static int64_t later_revision(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* The revision of the change at a place; behind the last one, the next revision. */
static int64_t revision_at(const struct tn__kv_store *store, uint64_t place)
{
    const struct tn__kv_journal *journal = &store->journal;
    return place < journal->end ? tn__kv_journal_at(journal, place)->mod_revision
                                : store->revision + 1;
}

/* The compacted revision, as far as it counts for watchers. */
static int64_t kept_revision(const struct tn__kv *kv)
{
    const struct tn__kv_cursor *cursor = &kv->cursor;
    int64_t compacted = kv->store->compacted;
    return cursor->is_open && cursor->pin.revision < compacted ? cursor->pin.revision : compacted;
}

/* ---- The cursor ------------------------------------------------------------------------------ */

void tn__kv_cursor_begin(struct tn__kv *kv)
{
    struct tn__kv_store *store = kv->store;
    tn_assert(!kv->cursor.is_open);
    kv->cursor = (struct tn__kv_cursor){
        .is_open = true,
        .seen = store->revision,
        .place = tn__kv_journal_find(&store->journal, store->revision + 1),
    };
    tn__kv_pin(store, &kv->cursor.pin, store->revision);
}

void tn__kv_cursor_end(struct tn__kv *kv)
{
    tn_assert(kv->cursor.is_open);
    tn__kv_unpin(kv->store, &kv->cursor.pin);
    kv->cursor.is_open = false;
}

void tn__kv_cursor_move(struct tn__kv *kv, struct tn__kv_store *store)
{
    struct tn__kv_cursor *cursor = &kv->cursor;
    if (cursor->is_open) {
        tn__kv_unpin(kv->store, &cursor->pin);
        tn__kv_pin(store, &cursor->pin, later_revision(cursor->pin.revision, store->compacted));
        cursor->has_moved = true;
    }
}

/* Each revision has a change, but for those that tn__kv_raise() leaves out. */
enum tn__kv_cursor_outcome tn__kv_cursor_look(struct tn__kv *kv, struct tn__kv_news *news)
{
    struct tn__kv_cursor *cursor = &kv->cursor;
    const struct tn__kv_store *store = kv->store;
    tn_assert(cursor->is_open);
    bool jumps = cursor->has_moved || revision_at(store, cursor->place) != cursor->seen + 1;
    if (jumps) {
        int64_t next = later_revision(cursor->seen + 1, kept_revision(kv));
        cursor->has_moved = false;
        cursor->place = tn__kv_journal_find(&store->journal, next);
        cursor->seen = revision_at(store, cursor->place) - 1;
        if (cursor->seen >= next) {
            tn__kv_cursor_release(kv, cursor->seen);
        }
    }
    *news = (struct tn__kv_news){.seen = cursor->seen, .place = cursor->place};
    if (jumps || cursor->seen == store->revision) {
        return jumps ? TN_KV_CURSOR_JUMPED : TN_KV_CURSOR_END;
    }
    const struct tn__kv_version *version = tn__kv_journal_at(&store->journal, cursor->place);
    news->key = tn__kv_key_span(version->key);
    news->is_delete = version->version == 0;
    return TN_KV_CURSOR_CHANGE;
}

void tn__kv_cursor_pass(struct tn__kv *kv)
{
    struct tn__kv_cursor *cursor = &kv->cursor;
    tn_assert(cursor->is_open && !cursor->has_moved && cursor->place < kv->store->journal.end);
    cursor->place += 1;
    cursor->seen += revision_at(kv->store, cursor->place) > cursor->seen + 1 ? 1 : 0;
}

void tn__kv_cursor_release(struct tn__kv *kv, int64_t revision)
{
    struct tn__kv_cursor *cursor = &kv->cursor;
    tn_assert(cursor->is_open && revision <= cursor->seen);
    cursor->pin.revision = later_revision(cursor->pin.revision, revision);
}

bool tn__kv_watch_note(struct tn__kv_watcher *watcher, const struct tn__kv_news *news)
{
    if (news->seen + 1 < watcher->next || !wants(watcher, news->key, news->is_delete)) {
        return false;
    }
    if (watcher->first == watcher->end) {
        watcher->first = news->place;
        watcher->next = news->seen + 1;
    }
    tn_assert(watcher->first <= news->place);
    watcher->end = news->place + 1;
    return true;
}

/* ---- Reading --------------------------------------------------------------------------------- */

/* What a watcher gets next: the changes between two places, and how many of them are events. */
struct batch {
    const struct tn__kv_journal *journal;
    const struct tn__kv_watcher *watcher;
    int64_t kept; /* the compacted revision that counts for it */
    uint64_t first;
    uint64_t end;
    size_t events_count;
    size_t bytes; /* of these, about */
};

static bool is_event(const struct batch *batch, const struct tn__kv_version *version)
{
    return wants(batch->watcher, tn__kv_key_span(version->key), version->version == 0);
}

/* The pair before a change; NULL: there was none, it is compacted, or the watcher does not want it.
 * What the change at the compacted revision has replaced may be freed or not: it counts as gone. */
static const struct tn__kv_version *pair_before(const struct batch *batch,
                                                const struct tn__kv_version *version)
{
    bool is_kept = version->mod_revision > batch->kept && version->before != NULL;
    return batch->watcher->prev_kv && is_kept && version->before->version > 0 ? version->before
                                                                              : NULL;
}

static bool is_full_batch(const struct batch *batch, uint32_t looks_max, size_t bytes_max)
{
    return batch->end > batch->first &&
           (batch->end - batch->first >= looks_max || batch->bytes >= bytes_max);
}

static void take_next_change(struct batch *batch)
{
    const struct tn__kv_version *version = tn__kv_journal_at(batch->journal, batch->end++);
    if (is_event(batch, version)) {
        const struct tn__kv_version *before = pair_before(batch, version);
        batch->events_count += 1;
        batch->bytes += EVENT_BYTES + version->key->count + version->value_count;
        batch->bytes += before != NULL ? before->key->count + before->value_count : 0;
    }
}

/* Take whole revisions before the place `limit`, and up to the revision `last`. Returns false if
 * the end of the last one was only searched for, as it is too long to be looked at. */
static bool fill_batch(struct batch *batch, uint64_t limit, int64_t last, uint32_t looks_max,
                       size_t bytes_max)
{
    int64_t revision = 0;
    while (batch->end < limit) {
        int64_t next = tn__kv_journal_at(batch->journal, batch->end)->mod_revision;
        if (next > last || (is_full_batch(batch, looks_max, bytes_max) && next != revision)) {
            break;
        }
        if (batch->watcher->whole_bytes_max > 0 && (batch->end - batch->first) / 2 > looks_max) {
            batch->end = tn__smaller(limit, tn__kv_journal_find(batch->journal, next + 1));
            return false;
        }
        revision = next;
        take_next_change(batch);
    }
    return true;
}

static void list_events(const struct batch *batch, struct tn__arena *arena,
                        struct tn__etcd_watch_response *response)
{
    response->events.at = tn__kv_take(arena, batch->events_count * sizeof(response->events.at[0]));
    for (uint64_t place = batch->first; place < batch->end; place++) {
        const struct tn__kv_version *version = tn__kv_journal_at(batch->journal, place);
        if (is_event(batch, version)) {
            const struct tn__kv_version *before = pair_before(batch, version);
            response->events.at[response->events.count++] = (struct tn__etcd_event){
                .type = version->version > 0 ? TN_ETCD_PUT : TN_ETCD_DELETE,
                .kv = tn__kv_new_pair(arena, version),
                .prev_kv = before != NULL ? tn__kv_new_pair(arena, before) : NULL,
            };
        }
    }
}

enum tn__kv_watch_outcome tn__kv_watch_next(const struct tn__kv *kv, struct tn__kv_watcher *watcher,
                                            uint32_t looks_max, size_t bytes_max,
                                            struct tn__arena *arena,
                                            struct tn__etcd_watch_response *response)
{
    const struct tn__kv_store *store = kv->store;
    const struct tn__kv_journal *journal = &store->journal;
    bool has_places = watcher->first < watcher->end;
    struct batch batch = {.journal = journal,
                          .watcher = watcher,
                          .kept = later_revision(watcher->compacted, kept_revision(kv))};
    tn_assert(!has_places || (kv->cursor.is_open && !kv->cursor.has_moved));
    *response = (struct tn__etcd_watch_response){0};
    watcher->looks_count = 0;
    if (watcher->next < batch.kept) {
        response->canceled = true;
        response->compact_revision = store->compacted;
        return TN_KV_WATCH_COMPACTED;
    }
    uint64_t limit = has_places ? watcher->end : journal->end;
    int64_t last = has_places ? kv->cursor.seen : store->revision;
    batch.first = has_places ? watcher->first : tn__kv_journal_find(journal, watcher->next);
    batch.end = batch.first;
    bool is_whole = fill_batch(&batch, limit, last, looks_max, bytes_max);
    int64_t next = batch.end < limit ? revision_at(store, batch.end) : last + 1;
    watcher->next = later_revision(watcher->next, next);
    watcher->first = has_places ? batch.end : watcher->first;
    watcher->looks_count = is_whole ? (uint32_t)(batch.end - batch.first) : 2 * looks_max;
    if (is_whole && batch.events_count == 0) {
        bool is_last = has_places ? batch.end == limit : next > last;
        return is_last ? TN_KV_WATCH_SYNCED : TN_KV_WATCH_BEHIND;
    }
    response->header = tn__kv_new_header(arena, watcher->next - 1);
    if (!is_whole || (watcher->whole_bytes_max > 0 && batch.bytes > watcher->whole_bytes_max &&
                      batch.events_count > 1)) {
        return TN_KV_WATCH_LONG;
    }
    list_events(&batch, arena, response);
    return TN_KV_WATCH_EVENTS;
}

uint32_t tn__kv_watch_skip(const struct tn__kv *kv, struct tn__kv_watcher *watcher,
                           uint32_t looks_max)
{
    const struct tn__kv_store *store = kv->store;
    const struct batch batch = {.journal = &store->journal, .watcher = watcher};
    bool has_places = watcher->first < watcher->end;
    if (watcher->next < later_revision(watcher->compacted, kept_revision(kv))) {
        return 0;
    }
    uint64_t skipped = watcher->skipped_revision == watcher->next ? watcher->skipped_count : 0;
    uint64_t first =
        has_places ? watcher->first : tn__kv_journal_find(batch.journal, watcher->next) + skipped;
    uint64_t end = tn__kv_journal_find(batch.journal, store->revision + 1);
    uint64_t place = first;
    while (place < end && place - first < looks_max &&
           !is_event(&batch, tn__kv_journal_at(batch.journal, place))) {
        place++;
    }
    watcher->next = later_revision(watcher->next,
                                   place < end ? revision_at(store, place) : store->revision + 1);
    if (has_places) {
        tn_assert(place < watcher->end); /* the last of its places is an event */
        watcher->first = place;
    } else {
        watcher->skipped_revision = watcher->next;
        watcher->skipped_count =
            place < end ? place - tn__kv_journal_find(batch.journal, watcher->next) : 0;
    }
    return (uint32_t)(place - first);
}

/* ---- Reading in steps ------------------------------------------------------------------------ */

struct tn__kv_events {
    struct tn__kv_store *store;
    struct tn__kv_pin pin;
    struct tn__kv_watcher watcher;
    struct batch all;
    uint64_t next; /* a place in `all` */
};

struct tn__kv_events *tn__kv_events_begin(struct tn__kv *kv, const struct tn__kv_watcher *before,
                                          const struct tn__kv_watcher *after)
{
    struct tn__kv_store *store = kv->store;
    const struct tn__kv_journal *journal = &store->journal;
    bool has_places = before->first < before->end;
    struct tn__kv_events *events =
        store->memory->allocate(store->memory->context, NULL, sizeof(*events));
    *events = (struct tn__kv_events){.store = store, .watcher = *before};
    events->all = (struct batch){
        .journal = journal,
        .watcher = &events->watcher,
        .kept = later_revision(before->compacted, kept_revision(kv)),
        .first = has_places ? before->first : tn__kv_journal_find(journal, before->next),
        .end = has_places ? after->first : tn__kv_journal_find(journal, after->next),
    };
    events->next = events->all.first;
    tn_assert(events->all.first < events->all.end && before->next >= events->all.kept);
    tn__kv_pin(store, &events->pin, later_revision(events->all.kept, before->next - 1));
    return events;
}

uint32_t tn__kv_events_look(const struct tn__kv_events *events, uint32_t looks_max,
                            size_t bytes_max, struct tn__arena *arena,
                            struct tn__etcd_watch_response *part)
{
    struct batch batch = events->all;
    batch.first = batch.end = events->next;
    while (batch.end < events->all.end && !is_full_batch(&batch, looks_max, bytes_max)) {
        struct batch longer = batch;
        take_next_change(&longer);
        if (longer.bytes > bytes_max && batch.events_count > 0) {
            break;
        }
        batch = longer;
    }
    *part = (struct tn__etcd_watch_response){0};
    if (batch.events_count > 0) {
        list_events(&batch, arena, part);
    }
    return (uint32_t)(batch.end - batch.first);
}

bool tn__kv_events_pass(struct tn__kv_events *events, uint32_t count)
{
    tn_assert(count > 0 && count <= events->all.end - events->next);
    bool has_more = events->next + count < events->all.end;
    events->next = has_more ? events->next + count : events->all.first;
    return has_more;
}

bool tn__kv_events_are_compacted(const struct tn__kv *kv, const struct tn__kv_events *events)
{
    return events->store != kv->store || events->pin.revision < kv->store->compacted;
}

void tn__kv_events_free(struct tn__kv_events *events)
{
    struct tn__kv_store *store = events->store;
    const struct tn__memory *memory = store->memory;
    tn__kv_unpin(store, &events->pin);
    (void)memory->allocate(memory->context, events, 0);
}
