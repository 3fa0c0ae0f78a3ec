/* Shared streams, against a model of a store and its server.
 *
 * A seed chooses the watchers, the servers, and the faults: streams that break or fall silent,
 * refused connections, members that do not share, lost rights, compactions, and slow readers. The
 * model plays the host, and judges:
 *
 *   - Each reader gets each change once and in order, and no position passes a change (W1, W6).
 *   - A reader is in touch for at most twice the timeout after a change that it lacks (W5).
 *   - A watcher is refused only for its own rights, and compacted only if it lacks history.
 *   - Without faults of streams there is no warning, and no compaction passes a served watcher,
 *     whatever the other watchers do. Only a crowded set may end a merge before that is certain.
 *   - The streams stay few. After the faults all readers catch up, and the streams merge.
 *
 * Arguments: the first seed, and the number of seeds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "client/protocol/watch_stream.h"
#include "common/base/numbers.h"
#include "common/base/random.h"

#define REQUIRE(condition)                                                                         \
    ((condition) ? (void)0                                                                         \
                 : (print_error("seed %llu, at %llu ms\n", (unsigned long long)world.seed,         \
                                (unsigned long long)(world.now / TN_MILLISECOND)),                 \
                    assert_true(condition)))

constexpr tn_time TICK = 20 * TN_MILLISECOND;
constexpr tn_time TIMEOUT = 2 * TN_SECOND;
constexpr tn_time FAULTS_END = 30 * TN_SECOND;
constexpr tn_time RUN_END = FAULTS_END + 20 * TN_SECOND;
constexpr uint32_t WATCHES_MAX = 10000;
constexpr uint32_t STREAMS_MAX = 128;
constexpr uint32_t REVISIONS_MAX = 8192;
constexpr uint32_t IN_FLIGHT_MAX = 4096;

/* The changes of the watcher's keys from `from` to `to`. */
struct batch {
    struct tn__watch_batch base;
    int64_t from;
    int64_t to;
};

struct watch {
    struct tn__watcher watcher;
    bool is_open;
    bool is_denied;
    bool is_covered;  /* a stream has had progress for it, and it has had a stream since */
    uint64_t keys;    /* a bit for each */
    int64_t buffered; /* it has got all its changes up to here */
    int64_t given;    /* the same, of its reader */
    tn_time reads_at;
};

struct line {
    struct tn__watch_message message;
    int64_t from;
};

struct stream {
    struct tn__watch_stream stream;
    bool is_connected;
    bool is_shared;
    bool is_dead; /* nothing arrives any more */
    bool is_broken;
    tn_time progress_ns;
    tn_time progress_at;
    int64_t compacted; /* of which its watchers were notified */
    uint32_t count;
    uint32_t answered;
    uint32_t turn;
    struct remote {
        struct watch *watch;
        uint64_t keys;
        int64_t next; /* 0: it has ended */
        bool is_compacted;
    } remotes[TN_STREAM_WATCHERS_MAX];
    uint32_t sent_count;
    uint32_t taken_count;
    struct line lines[IN_FLIGHT_MAX];
};

static uint64_t first_seed = 1;
static uint64_t seeds_count = 100;

static struct {
    uint64_t seed;
    uint64_t random;
    tn_time now;
    tn_time crowded_until;
    bool is_resting;
    bool has_faults;
    bool has_old_members;
    uint32_t watches_count;
    size_t change_bytes;
    int64_t revision;
    int64_t compacted;
    uint64_t changed[REVISIONS_MAX];
    tn_time written_at[REVISIONS_MAX];
    struct tn__watch_set set;
    struct stream *streams[STREAMS_MAX];
    uint32_t streams_count;
    uint64_t requested_count; /* watchers, in all requests */
} world;
static struct watch watches[WATCHES_MAX];

/* What the seeds must reach. */
static struct {
    uint64_t repeated, merged, paused, full, refused, compacted, crowded, dissolved, warned;
} seen;

static uint64_t below(uint64_t bound)
{
    return tn__random_below(&world.random, bound);
}

static bool is_fault(uint64_t one_in)
{
    return world.has_faults && !world.is_resting && below(one_in) == 0;
}

/* The first change of these keys after a revision; 0: there is none. */
static int64_t find_change(uint64_t keys, int64_t after)
{
    for (int64_t revision = after + 1; revision <= world.revision; revision++) {
        if ((world.changed[revision] & keys) != 0) {
            return revision;
        }
    }
    return 0;
}

/* ---- The server ------------------------------------------------------------------------------ */

static struct line *send_line(struct stream *stream, enum tn__watch_event_kind kind, int64_t id,
                              int64_t revision)
{
    REQUIRE(stream->sent_count - stream->taken_count < IN_FLIGHT_MAX);
    struct line *line = &stream->lines[stream->sent_count++ % IN_FLIGHT_MAX];
    *line = (struct line){.message = {.event = {.kind = kind, .revision = revision, .cluster = 7},
                                      .id = id,
                                      .is_shared = stream->is_shared}};
    return line;
}

/* A server that does not share drops all but the first request. */
static void create_remotes(struct stream *stream)
{
    uint32_t count = stream->is_shared ? stream->count : 1;
    for (uint64_t left = 1 + below(2 * count); left > 0 && stream->answered < count; left--) {
        struct remote *remote = &stream->remotes[stream->answered++];
        bool is_denied = remote->watch->is_denied;
        send_line(stream, is_denied ? TN_WATCH_GOT_DENIED : TN_WATCH_GOT_CREATED,
                  is_denied ? -1 : (int64_t)stream->answered, world.revision);
        remote->is_compacted = remote->next < world.compacted;
        remote->next = is_denied ? 0 : remote->next;
    }
}

static void serve_remote(struct stream *stream, uint32_t index)
{
    struct remote *remote = &stream->remotes[index];
    int64_t first = remote->next != 0 ? find_change(remote->keys, remote->next - 1) : 0;
    if (remote->next != 0 && (remote->is_compacted || (first != 0 && remote->watch->is_denied))) {
        send_line(stream, remote->is_compacted ? TN_WATCH_GOT_COMPACTED : TN_WATCH_GOT_DENIED,
                  index + 1, world.compacted);
        remote->next = 0;
    } else if (first != 0) {
        int64_t last = first;
        for (int64_t more; below(8) != 0 && (more = find_change(remote->keys, last)) != 0;) {
            last = more;
        }
        struct line *line = send_line(stream, TN_WATCH_GOT_CHANGES, index + 1, last);
        line->message.event.last_change = last;
        line->from = first;
        remote->next = last + 1;
    } else if (remote->next != 0 && remote->next <= world.revision) {
        remote->next = world.revision + 1;
    }
}

/* Watchers take turns. The history is kept for those that were created in time. */
static void serve_stream(struct stream *stream)
{
    if (stream->sent_count - stream->taken_count > stream->count) {
        return;
    }
    create_remotes(stream);
    for (uint64_t left = below(stream->answered + 1); left > 0; left--) {
        serve_remote(stream, stream->turn++ % stream->answered);
    }
    int64_t reached = world.revision;
    for (uint32_t i = 0; i < stream->answered; i++) {
        const struct remote *remote = &stream->remotes[i];
        int64_t next = remote->is_compacted && remote->next != 0 ? 1 : remote->next;
        reached = next != 0 && next <= reached ? next - 1 : reached;
        if (stream->compacted < world.compacted && next > world.compacted) {
            send_line(stream, TN_WATCH_GOT_PROGRESS, i + 1, world.compacted);
        }
    }
    stream->compacted = world.compacted;
    if (stream->is_shared && stream->answered == stream->count && reached > 0 &&
        world.now >= stream->progress_at) {
        stream->progress_at = world.now + stream->progress_ns;
        send_line(stream, TN_WATCH_GOT_PROGRESS, -1, reached);
    }
}

/* ---- Watches --------------------------------------------------------------------------------- */

static void close_watch(struct watch *watch)
{
    tn__watch_set_remove(&watch->watcher);
    while (watch->watcher.buffer.first != nullptr) {
        free(tn__watch_buffer_take(&watch->watcher.buffer, world.now));
    }
    watch->is_open = false;
}

static void open_watch(struct watch *watch, uint64_t keys, int64_t after)
{
    *watch = (struct watch){.watcher = {.next = after + 1,
                                        .reported = world.revision,
                                        .cluster = 7,
                                        .request_bytes = 120,
                                        .buffer.proof_ns = 2 * TIMEOUT},
                            .is_open = true,
                            .keys = keys,
                            .buffered = after,
                            .given = after};
    tn__watch_set_add(&world.set, &watch->watcher, world.now);
}

static void judge_end(struct watch *watch)
{
    enum tn__watcher_end end = watch->watcher.end;
    REQUIRE(end != TN_WATCHER_UNREACHABLE || world.has_faults);
    REQUIRE(end != TN_WATCHER_REFUSED || watch->is_denied);
    REQUIRE(end != TN_WATCHER_COMPACTED || watch->watcher.next < world.compacted);
    REQUIRE(end != TN_WATCHER_COMPACTED || world.has_faults || !watch->is_covered ||
            world.now < world.crowded_until);
    REQUIRE(end != TN_WATCHER_UNSHARED && end < TN_WATCHER_BEHIND);
    seen.refused += end == TN_WATCHER_REFUSED;
    seen.compacted += end == TN_WATCHER_COMPACTED;
}

static void take_news(void)
{
    struct tn__watcher *watcher;
    while ((watcher = tn__watch_set_next_watcher(&world.set)) != nullptr) {
        judge_end((struct watch *)watcher);
    }
    while (tn__watch_set_next_stream(&world.set) != nullptr) {
    }
}

static void read_batch(struct watch *watch)
{
    struct batch *batch = (struct batch *)tn__watch_buffer_take(&watch->watcher.buffer, world.now);
    for (int64_t revision = batch->from; revision <= batch->to; revision++) {
        if ((world.changed[revision] & watch->keys) != 0) {
            seen.repeated += revision < batch->base.first;
            REQUIRE(revision < batch->base.first ||
                    revision == find_change(watch->keys, watch->given));
            watch->given = revision < batch->base.first ? watch->given : revision;
        }
    }
    free(batch);
}

static void tend_watch(struct watch *watch)
{
    struct tn__watcher *watcher = &watch->watcher;
    watch->is_covered = watch->is_covered && watcher->state == TN_WATCHER_SERVED;
    seen.full += watcher->state == TN_WATCHER_FULL;
    while (watcher->buffer.first != nullptr && (world.is_resting || world.now >= watch->reads_at)) {
        read_batch(watch);
        watch->reads_at = below(200) == 0 ? world.now + below(4 * TIMEOUT) : 0;
    }
    tn__watch_set_resume(&world.set, watcher);
    (void)tn__watch_buffer_tick(&watcher->buffer, world.now);
    int64_t lacking = find_change(watch->keys, watch->buffered);
    REQUIRE(lacking == 0 || lacking >= watcher->next);
    watch->buffered = (int64_t)tn__smaller((uint64_t)watcher->next - 1, (uint64_t)world.revision);
    lacking = find_change(watch->keys, watch->given);
    REQUIRE(lacking == 0 || tn__watch_buffer_in_touch_until(&watcher->buffer) <=
                                world.written_at[lacking] + 2 * TIMEOUT);
    watch->given = lacking == 0 ? world.revision : lacking - 1;
    if (watcher->end == TN_WATCHER_UNREACHABLE) {
        tn__watch_set_add(&world.set, watcher, world.now);
    } else if (watcher->end != TN_WATCHER_GOES_ON && watcher->buffer.first == nullptr) {
        close_watch(watch);
    }
    take_news();
}

/* ---- The host -------------------------------------------------------------------------------- */

static void judge_action(struct stream *stream)
{
    take_news();
    REQUIRE(stream->stream.action.warning == TN_WATCH_WARN_NONE || world.has_faults);
    seen.warned += stream->stream.action.warning != TN_WATCH_WARN_NONE;
    seen.paused += stream->stream.is_paused;
    stream->is_connected &= stream->stream.action.kind != TN_WATCH_DO_CONNECT;
}

static void pass_event(struct stream *stream, struct tn__watch_event event)
{
    (void)tn__watch_stream_step(&stream->stream, &event, world.now);
    judge_action(stream);
}

static void connect_stream(struct stream *stream)
{
    stream->progress_ns = tn__watch_stream_prepare(&stream->stream);
    stream->count = stream->stream.slots_count;
    for (uint32_t i = 0; i < stream->count; i++) {
        struct watch *watch = (struct watch *)stream->stream.watchers[i];
        stream->remotes[i] =
            (struct remote){.watch = watch, .keys = watch->keys, .next = watch->watcher.next};
    }
    world.requested_count += stream->count;
    stream->is_shared = !world.has_old_members || !is_fault(3);
    stream->is_dead = stream->is_broken = false;
    stream->answered = stream->sent_count = stream->taken_count = 0;
    stream->progress_at = 0;
    stream->compacted = world.compacted;
    stream->is_connected = !is_fault(6);
    seen.dissolved += !stream->is_shared && stream->count > 1;
    pass_event(stream, (struct tn__watch_event){
                           .kind = stream->is_connected ? TN_WATCH_GOT_OK : TN_WATCH_GOT_FAILED});
}

static void take_line(struct stream *stream)
{
    struct line *line = &stream->lines[stream->taken_count++ % IN_FLIGHT_MAX];
    struct tn__watch_message *message = &line->message;
    bool was_merging = stream->stream.is_merging;
    if (message->event.kind == TN_WATCH_GOT_CHANGES) {
        struct batch *batch = malloc(sizeof(*batch));
        *batch = (struct batch){.base.bytes = world.is_resting ? 1 : 1 + below(world.change_bytes),
                                .from = line->from,
                                .to = message->event.last_change};
        message->batch = &batch->base;
    }
    (void)tn__watch_stream_take(&stream->stream, message, world.now);
    if (message->event.kind == TN_WATCH_GOT_CHANGES && message->batch == nullptr) {
        struct watch *watch = stream->remotes[message->id - 1].watch;
        REQUIRE(find_change(watch->keys, watch->buffered) >= line->from);
        watch->buffered = message->event.last_change;
    }
    free(message->batch);
    seen.merged += was_merging && !stream->stream.is_merging;
    bool covers = message->event.kind == TN_WATCH_GOT_PROGRESS && message->id == -1;
    for (uint32_t i = 0; covers && i < stream->stream.slots_count; i++) {
        if (stream->stream.watchers[i] != nullptr) {
            ((struct watch *)stream->stream.watchers[i])->is_covered = true;
        }
    }
    judge_action(stream);
}

/* Each key always exists, so only a search finds a difference. */
static void answer_check(struct stream *stream)
{
    const struct watch *watch = (const struct watch *)tn__watch_stream_checked(&stream->stream);
    bool is_search = stream->stream.action.kind == TN_WATCH_DO_SEARCH;
    pass_event(stream, (struct tn__watch_event){
                           .kind = is_fault(30)                            ? TN_WATCH_GOT_FAILED
                                   : watch->is_denied && stream->count > 1 ? TN_WATCH_GOT_DENIED
                                                                           : TN_WATCH_GOT_OK,
                           .revision = world.revision,
                           .cluster = 7,
                           .keys = !is_search ||
                                   find_change(watch->keys, stream->stream.client.next - 1) != 0});
}

/* False: the stream waits. */
static bool step_stream(struct stream *stream)
{
    const struct tn__watch_action *action = &stream->stream.action;
    bool has_line = stream->taken_count < stream->sent_count && !stream->is_dead;
    if (stream->stream.watchers_count == 0 || stream->stream.is_paused ||
        (action->kind == TN_WATCH_DO_CONNECT && world.now < action->not_before)) {
        return false;
    }
    if (action->kind == TN_WATCH_DO_CONNECT) {
        connect_stream(stream);
    } else if (action->kind == TN_WATCH_DO_DELIVER) {
        pass_event(stream, (struct tn__watch_event){.kind = TN_WATCH_GOT_RESUME});
    } else if (action->kind != TN_WATCH_DO_LISTEN) {
        answer_check(stream);
    } else if (stream->is_broken) {
        pass_event(stream, (struct tn__watch_event){.kind = TN_WATCH_GOT_FAILED});
    } else if (has_line) {
        take_line(stream);
    } else if (world.now >= action->deadline) {
        pass_event(stream, (struct tn__watch_event){.kind = TN_WATCH_GOT_SILENCE});
    } else {
        return false;
    }
    return true;
}

static void run_streams(void)
{
    while (world.streams_count < STREAMS_MAX && tn__watch_set_is_due(&world.set, world.now)) {
        struct stream *stream = world.streams[world.streams_count++] = malloc(sizeof(*stream));
        memset(stream, 0, offsetof(struct stream, remotes));
        stream->sent_count = stream->taken_count = 0;
        tn__watch_set_open(&world.set, &stream->stream, world.now);
        pass_event(stream, (struct tn__watch_event){.kind = TN_WATCH_GOT_RESUME});
    }
    for (uint32_t i = 0; i < world.streams_count; i++) {
        struct stream *stream = world.streams[i];
        stream->is_dead |= is_fault(600);
        stream->is_broken |= is_fault(300) || (stream->is_dead && world.is_resting);
        if (stream->is_connected) {
            serve_stream(stream);
        }
        for (bool goes_on = below(4) != 0; goes_on && step_stream(stream);) {
        }
        if (stream->stream.watchers_count == 0) {
            free(stream);
            world.streams[i--] = world.streams[--world.streams_count];
        }
    }
    if (tn__watch_set_is_crowded(&world.set)) {
        seen.crowded++;
        world.crowded_until = world.now + TN_SECOND;
    }
    REQUIRE(world.has_old_members ||
            world.streams_count <= 2 * TN_STREAMS_CROWD + world.watches_count / 333);
}

/* ---- Runs ------------------------------------------------------------------------------------ */

static void begin_world(uint64_t seed)
{
    memset(&world, 0, sizeof(world));
    world.seed = world.random = seed;
    world.now = TN_SECOND;
    world.revision = 1;
    world.change_bytes = 1;
    tn__watch_set_init(&world.set, TIMEOUT, TIMEOUT);
}

static void end_world(void)
{
    for (uint32_t i = 0; i < world.watches_count; i++) {
        close_watch(&watches[i]);
    }
    take_news();
    run_streams();
    REQUIRE(world.streams_count == 0 && world.set.openings_count == 0);
}

static uint64_t pick_keys(void)
{
    return below(8) == 0 ? ~below(UINT64_MAX) : UINT64_C(1) << below(64);
}

static void disturb(void)
{
    struct watch *watch = &watches[below(world.watches_count)];
    if (!watch->is_open) {
        int64_t back = below(4) == 0 ? (int64_t)below((uint64_t)world.revision) : 0;
        open_watch(watch, pick_keys(), world.revision - back);
    } else if (below(10) == 0) {
        close_watch(watch);
    } else if (below(40) == 0) {
        watch->is_denied = true;
    }
    take_news();
    if (below(2) == 0) {
        world.changed[++world.revision] = pick_keys();
        world.written_at[world.revision] = world.now;
    }
    world.compacted = below(100) == 0 ? world.revision : world.compacted;
}

static void run_until(tn_time end)
{
    for (; world.now < end; world.now += TICK) {
        if (!world.is_resting) {
            disturb();
        }
        run_streams();
        for (uint32_t i = 0; i < world.watches_count; i++) {
            if (watches[i].is_open) {
                tend_watch(&watches[i]);
            }
        }
    }
}

static void judge_rest(void)
{
    for (uint32_t i = 0; i < world.watches_count; i++) {
        const struct watch *watch = &watches[i];
        REQUIRE(!watch->is_open || watch->is_denied || watch->given == world.revision);
        REQUIRE(!watch->is_open || watch->is_denied ||
                world.now < tn__watch_buffer_in_touch_until(&watch->watcher.buffer));
    }
}

static void each_reader_gets_each_change_once_whatever_the_streams_do(void **)
{
    for (uint64_t seed = first_seed; seed < first_seed + seeds_count; seed++) {
        begin_world(seed);
        world.has_faults = below(3) != 0;
        world.has_old_members = world.has_faults && below(3) == 0;
        world.watches_count = 1 + (uint32_t)below(below(2) == 0 ? 8 : 80);
        world.change_bytes = (size_t)1 << (12 + 2 * below(6));
        memset(watches, 0, world.watches_count * sizeof(watches[0]));
        run_until(FAULTS_END);
        world.is_resting = true;
        run_until(RUN_END);
        judge_rest();
        REQUIRE(world.has_old_members || world.streams_count <= 5);
        end_world();
    }
    assert_true(seeds_count < 100 ||
                (seen.repeated && seen.merged && seen.paused && seen.full && seen.refused &&
                 seen.compacted && seen.crowded && seen.dissolved && seen.warned));
}

/* Returns how often each watcher was requested. */
static double open_watches(uint32_t count, uint32_t at_once)
{
    begin_world(count);
    world.is_resting = true;
    world.watches_count = count;
    for (uint32_t i = 0; i < count; i++) {
        open_watch(&watches[i], 1, world.revision);
        while ((i + 1) % at_once == 0 &&
               (world.set.openings_count > 0 || watches[i].watcher.state == TN_WATCHER_READY)) {
            run_streams();
        }
    }
    run_until(world.now + 2 * TIMEOUT);
    judge_rest();
    REQUIRE(world.streams_count <= 6 + count / 500);
    end_world();
    return (double)world.requested_count / count;
}

static void merges_cost_each_watcher_a_few_requests(void **)
{
    assert_true(open_watches(5000, 5000) < 1.5);
    double few = open_watches(1000, 1);
    assert_true(few < 7 && open_watches(10000, 1) < 1.3 * few);
}

int main(int argc, char **argv)
{
    first_seed = argc > 1 ? strtoull(argv[1], nullptr, 10) : first_seed;
    seeds_count = argc > 2 ? strtoull(argv[2], nullptr, 10) : seeds_count;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_reader_gets_each_change_once_whatever_the_streams_do),
        cmocka_unit_test(merges_cost_each_watcher_a_few_requests),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
