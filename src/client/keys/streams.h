/* The streams of one client, which carry its watches and the waits of its durable locks.
 *
 * This is the host of client/protocol/watch_set.h, which decides who joins which stream. One task
 * of the loop opens the streams that are due, and each stream is a task (stream_task.h).
 * A *subscriber* is a watcher with its keys, and with a task that is woken when it has news.
 *
 * Only tasks of the loop call these functions, unless a comment says otherwise. A watch's reader is
 * another thread. So `mutex` guards the buffers, and the loop holds it while it changes the set. */
#ifndef TN_CLIENT_STREAMS_H
#define TN_CLIENT_STREAMS_H

#include "client/calls/channel.h"
#include "client/loop/task.h"
#include "client/protocol/watch_set.h"

/* Each batch in a subscriber's buffer. The streams add only those with changes. */
struct tn__batch {
    struct tn__watch_batch base;
    enum tn__batch_kind : uint8_t {
        TN_BATCH_CHANGES, /* `json` is the `result` of a message */
        TN_BATCH_PAGE,    /* `json` is the answer of a read */
        TN_BATCH_LIST_BEGIN,
        TN_BATCH_LIST_END,
    } kind;
    json_t *json;
    int64_t revision; /* of the list */
};

/* Its owner sets the watcher's position, `task` and `range`, and zeroes the rest. */
struct tn__subscriber {
    struct tn__watcher watcher;
    struct tn__task *task;
    json_t *range; /* of tn__json_range(); owned */
    /* With the ends UNREACHABLE and REFUSED: a text, and the server's line. Each may be NULL. */
    json_t *reason;
    json_t *refusal;
    enum : uint8_t { TN_SUBSCRIBER_RESTS, TN_SUBSCRIBER_QUEUES, TN_SUBSCRIBER_HAS_TURN } turn;
    TAILQ_ENTRY(tn__subscriber) in_turns;
};

struct tn__streams {
    struct tn__channels *channels;
    pthread_mutex_t mutex;
    struct tn__watch_set set;
    struct tn__task task; /* it joins the loop with the first subscriber */
    bool has_task;
    tn_time open_at; /* which that task waits for */
    /* For each endpoint, the latest read by the check of any stream. */
    struct tn__watch_read reads[TN_CALL_ENDPOINTS_MAX];
    TAILQ_HEAD(, tn__subscriber) turns; /* those that await one */
    uint32_t turns_count;               /* that are taken */
    char warning[128];                  /* the beginning of the last one */
    tn_time warned_at;
};

/* Any thread may call these two. `silence_ns` is that of watch_client.h. The loop must have been
 * closed before the streams. NULL: out of memory, or does nothing. */
struct tn__streams *tn__streams_open(struct tn__channels *channels, struct tn__loop *loop,
                                     tn_time silence_ns);
void tn__streams_close(struct tn__streams *streams);

/* Follow the changes from the watcher's position on. It must be OUTSIDE. */
void tn__streams_add(struct tn__streams *streams, struct tn__subscriber *subscriber);

/* End that, and the subscriber's turn, in any state. The buffer stays. */
void tn__streams_remove(struct tn__streams *streams, struct tn__subscriber *subscriber);

/* Go on if the reader has made room, and warn if its proof has ended. The subscriber's task calls
 * this in each step, and then waits for the next such end. */
void tn__streams_tend(struct tn__streams *streams, struct tn__subscriber *subscriber);

/* Few subscribers at a time have a request of their own, such as for a page of a list. False: the
 * subscriber's task is woken when its turn has come. */
[[nodiscard]] bool tn__streams_take_turn(struct tn__streams *streams,
                                         struct tn__subscriber *subscriber);
void tn__streams_end_turn(struct tn__streams *streams, struct tn__subscriber *subscriber);

/* Write how a warning calls the subscriber: the watch of "KEY". */
constexpr size_t TN_SUBSCRIBER_NAME_BYTES = 320;
void tn__subscriber_name(const struct tn__subscriber *subscriber,
                         char name[TN_SUBSCRIBER_NAME_BYTES]);

/* The text follows the name of the subscriber; NULL: of all. A fault of many watches gives the same
 * text many times, so only the first watch is named, and the repetitions are dropped. */
__attribute__((format(printf, 3, 4))) void tn__streams_warn(struct tn__streams *streams,
                                                            const struct tn__subscriber *subscriber,
                                                            const char *format, ...);

/* Any thread may call the rest. A batch takes `json`, which has about `text_bytes` as a text, and
 * `items_count` pairs. NULL: out of memory, or does nothing. */
struct tn__batch *tn__batch_new(enum tn__batch_kind kind, json_t *json, size_t text_bytes,
                                size_t items_count);
void tn__batch_free(struct tn__batch *batch);

/* Free what a removed subscriber refers to. */
void tn__subscriber_release(struct tn__subscriber *subscriber);

/* For stream_task.c: wake the tasks that have news from the set, and release the mutex. Dropped
 * subscribers get `why` and `refusal`, which may be NULL. */
void tn__streams_unlock(struct tn__streams *streams, const char *why, json_t *refusal);

#endif
