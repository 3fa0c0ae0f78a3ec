/* The watchers of one client, and the streams that carry them: who joins which stream, and when
 * streams merge. watch_stream.h has the messages of one stream. The host is client/keys/streams.c.
 *
 * One request to tenured can create many watchers, but none can be added or cancelled later. So
 * each *opening* of a stream takes all watchers that are ready, and may *absorb* other streams: it
 * requests their watchers again, each at its next revision. Such a watcher is on two streams until
 * the new one has sent its first progress notification, because a compaction may refuse it until
 * then. One stream opens at a time, so a burst of watchers shares a stream.
 *
 *                 add            an opening
 *     OUTSIDE ---------> READY -------------> SERVED ----> OUTSIDE, with an `end`
 *                        ^   ^                 |  |
 *      its reader reads  |   +-----------------+  | a change finds its buffer full
 *                        |       it lags          |
 *                       FULL <--------------------+
 *
 * A server confirms on each stream that it *shares*. Until one has done so, and at etcd or an older
 * member, each stream has one watcher.
 *
 * - A stream absorbs only streams with at most twice its watchers, and the stream of a new watcher
 *   only those with at most as many. So a watcher is requested a logarithmic number of times, and
 *   the sizes of the streams that remain are far apart.
 * - It absorbs only *calm* streams, which get progress notifications and few bytes between them. A
 *   watcher that *lags* opens a stream of its own, so it stays there until it has caught up.
 * - If the set is *crowded* with small streams, neither calm nor lag counts. That bounds them.
 * - A watcher that leaves still gets messages. A stream that wastes many bytes or slots is opened
 *   anew. A stream with one watcher *pauses* instead while that is full, unless the set is crowded.
 *
 * Invariants:
 *   W1  A watcher's `next` passes a revision only by its own messages, or by a progress
 *       notification for a whole stream that has created it.
 *   W6  Each stream gives a watcher whole revisions without a gap, from at most its `next` on. The
 *       watcher drops those before `next`. So two streams neither repeat nor skip a change.
 *   W7  A watcher is on two streams only while one of them opens. */
#ifndef TN_CLIENT_WATCH_SET_H
#define TN_CLIENT_WATCH_SET_H

#include "client/protocol/watch_buffer.h"

constexpr uint32_t TN_STREAM_WATCHERS_MAX = 1000;

/* Each member accepts a body of this size, however low its --max-request-bytes is. */
constexpr size_t TN_STREAM_REQUEST_BYTES_MAX = 127U << 10;

/* Of a calm stream, between two progress notifications. */
constexpr size_t TN_STREAM_CALM_BYTES_MAX = TN_WATCH_BUFFER_BYTES / 2;

/* With so many small streams the set is crowded. */
constexpr uint32_t TN_STREAMS_CROWD = 16;

/* A place in a circular list, or its head. All zero: it is in no list. */
struct tn__watch_link {
    struct tn__watch_link *next;
    struct tn__watch_link *before;
    void *owner; /* NULL: it is the head */
};

enum tn__watcher_state : uint8_t {
    TN_WATCHER_OUTSIDE,
    TN_WATCHER_READY,
    TN_WATCHER_SERVED,
    TN_WATCHER_FULL,
};

/* Why the set has dropped a watcher. Its buffer stays. */
enum tn__watcher_end : uint8_t {
    TN_WATCHER_GOES_ON,
    /* The host may add the watcher again. */
    TN_WATCHER_UNREACHABLE, /* no endpoint has accepted a stream */
    TN_WATCHER_REFUSED,     /* the server has refused or cancelled it, or denies its key */
    TN_WATCHER_UNSHARED,    /* it `is_waiter`, and the server does not share */
    /* Changes are lost. */
    TN_WATCHER_COMPACTED, /* those before `end_revision` are no longer stored */
    TN_WATCHER_BEHIND,    /* the store is at `end_revision`, which is below `reported` */
    TN_WATCHER_FOREIGN,   /* another cluster has answered */
};

struct tn__watch_slot {
    struct tn__watch_stream *stream; /* NULL: the slot is free */
    uint32_t index;
};

/* The host sets the first group of fields and the buffer's, and zeroes the others. */
struct tn__watcher {
    int64_t next;         /* the first revision that it lacks; 0: begin with the next change */
    int64_t reported;     /* the highest revision that the store has reported to it; 0: none */
    uint64_t cluster;     /* the id of the store's cluster; 0: not known yet */
    size_t request_bytes; /* at most, of its part of a stream's request */
    /* A lock's watcher gets only deletions, so its keys can't be compared. It never warns. */
    bool is_waiter;
    struct tn__watch_buffer buffer;

    enum tn__watcher_state state;
    enum tn__watcher_end end;
    int64_t end_revision;
    bool has_begun; /* a stream has created it */
    bool lags;      /* while it is on no stream */
    struct tn__watch_slot slots[2];
    size_t recent_bytes; /* since the last progress notification */
    struct tn__watch_link in_ready;
    struct tn__watch_link in_news;
};

struct tn__watch_stream {
    struct tn__watch_set *set;
    /* It follows the stream as one watch, whose `next` is at most that of each watcher. */
    struct tn__watch_client client;
    struct tn__watch_action action; /* the last one */
    bool is_opening; /* its first attempt has neither failed nor taken over its watchers */
    bool is_merging; /* it opens, has absorbed a stream, and has had no progress notification */
    bool is_paused;  /* the host must not give it RESUME yet */
    bool was_calm;   /* before its last progress notification */

    uint32_t slots_count;
    uint32_t answered_count; /* the first slots: the server has created or refused them */
    uint32_t watchers_count; /* in the slots. 0: the host closes the stream */
    uint32_t checked;        /* the slot whose key the present check reads */
    size_t request_bytes;    /* of its watchers */
    size_t recent_bytes;     /* since the last progress notification */
    size_t wasted_bytes;     /* for watchers that have left */
    tn_time heard_at;        /* of the last message */
    tn_time proof;           /* the end of the last one that its watchers have got */
    struct tn__watch_link in_shared;
    struct tn__watch_link in_news;
    struct tn__watcher *watchers[TN_STREAM_WATCHERS_MAX]; /* NULL: that watcher has left */
};

enum tn__watch_sharing : uint8_t {
    TN_SHARING_UNKNOWN,
    TN_SHARING_OFFERED, /* by the server of the latest stream */
    TN_SHARING_ABSENT,
};

struct tn__watch_set {
    tn_time silence_ns; /* as in watch_client.h */
    tn_time timeout_ns;
    enum tn__watch_sharing sharing;
    uint32_t openings_count;
    tn_time merge_at; /* the next search for streams to merge */
    tn_time retry_at; /* after a failed merge, none begins before this time */
    struct tn__watch_link ready;
    struct tn__watch_link shared; /* the streams whose server shares */
    struct tn__watch_link watcher_news;
    struct tn__watch_link stream_news;
};

/* The set, its watchers and its streams must not be moved. */
void tn__watch_set_init(struct tn__watch_set *set, tn_time silence_ns, tn_time timeout_ns);

/* The watcher is OUTSIDE. A waiter's host has seen a member that shares. */
void tn__watch_set_add(struct tn__watch_set *set, struct tn__watcher *watcher, tn_time now);

/* The watcher may be in any state. The set does not use it afterwards. */
void tn__watch_set_remove(struct tn__watcher *watcher);

/* Has the reader made room that the watcher waits for? Then the host resumes the watcher. */
bool tn__watcher_can_resume(const struct tn__watcher *watcher);
void tn__watch_set_resume(struct tn__watch_set *set, struct tn__watcher *watcher);

/* The stream whose failure has put the reader out of touch. NULL: the reader is behind. */
struct tn__watch_stream *tn__watcher_failing_stream(const struct tn__watcher *watcher);

/* From this time on, the host asks whether a new stream is due. Each other call may change it. */
tn_time tn__watch_set_open_at(const struct tn__watch_set *set);
bool tn__watch_set_is_due(struct tn__watch_set *set, tn_time now);

/* A stream is due. Give it its watchers. Its first event is RESUME. */
void tn__watch_set_open(struct tn__watch_set *set, struct tn__watch_stream *stream, tn_time now);

/* After each other call, the host takes all news. NULL: there are no more. A watcher has got a
 * batch, an `end`, its beginning or a time for a warning. A stream is empty, or may resume. */
struct tn__watcher *tn__watch_set_next_watcher(struct tn__watch_set *set);
struct tn__watch_stream *tn__watch_set_next_stream(struct tn__watch_set *set);

/* ---- For watch_stream.c ---------------------------------------------------------------------- */

void tn__watch_set_notify(struct tn__watch_set *set, struct tn__watcher *watcher);

/* The watcher's other stream; NULL: it has only this one. */
struct tn__watch_stream *tn__watcher_other_stream(const struct tn__watcher *watcher,
                                                  const struct tn__watch_stream *stream);

/* Take a watcher from one of its two streams. */
void tn__watch_stream_release(struct tn__watch_stream *stream, struct tn__watcher *watcher);

/* Take a watcher from all its streams, and let it wait for a new one, or for its reader. */
void tn__watch_set_requeue(struct tn__watch_set *set, struct tn__watcher *watcher, bool lags);

void tn__watch_set_drop(struct tn__watch_set *set, struct tn__watcher *watcher,
                        enum tn__watcher_end end, int64_t revision);

/* The stream's first message has shown whether its server shares. */
void tn__watch_stream_set_shared(struct tn__watch_stream *stream, bool is_shared);

/* The stream has taken over its watchers, or has failed. This does nothing unless it opens. */
void tn__watch_stream_end_opening(struct tn__watch_stream *stream);

/* A merge has failed, so the next one must wait. */
void tn__watch_set_defer_merges(struct tn__watch_set *set, tn_time now);

/* A message has come for a watcher that has left. */
void tn__watch_stream_waste(struct tn__watch_stream *stream, size_t bytes);

bool tn__watch_set_is_crowded(const struct tn__watch_set *set);

#endif
