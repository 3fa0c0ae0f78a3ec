/* One lease machine, whose peers are played by the test. Its messages to itself are not delivered
 * either. */
#ifndef TN_TESTS_LEASE_BENCH_H
#define TN_TESTS_LEASE_BENCH_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include <tenure/lease.h>

#define D_P (10 * TN_SECOND)
#define MS TN_MILLISECOND
#define SELF_WORD (5ULL << 32 | 50)

/* The machine under test is member 0, node 1; nodes 2 and 3 are played by hand. */
struct bench {
    struct tn_lease_options options;
    struct tn_lease *lease;
    struct tn_effects effects;
    struct tn_lease_counters before;
    tn_time now;
};

static inline struct tn_ballot ballot(uint64_t attempt, tn_node_id node)
{
    return (struct tn_ballot){attempt << 16 | node,
                              node == 1 ? SELF_WORD : (uint64_t)node << 32 | node};
}

static inline void step(struct bench *bench, struct tn_event event)
{
    event.now = bench->now;
    tn_lease_counters(bench->lease, &bench->before);
    tn_lease_step(bench->lease, &event, &bench->effects);
    tn_lease_check(bench->lease, bench->now);
}

/* The members and the restart word are filled in. */
static inline void start_with(struct bench *bench, struct tn_lease_options options)
{
    *bench = (struct bench){.options = options, .now = TN_SECOND};
    bench->options.members_count = options.members_count != 0 ? options.members_count : 3;
    for (uint32_t i = 0; i < bench->options.members_count; i++) {
        bench->options.members[i] = (tn_node_id)(i + 1);
    }
    bench->options.restart_word = SELF_WORD;
    bench->options.random = 3;
    assert_int_equal(tn_lease_options_complete(&bench->options, NULL, 0), 0);
    size_t size = (tn_lease_size(&bench->options) + 63) / 64 * 64;
    void *memory = aligned_alloc(64, size);
    bench->lease = tn_lease_init(memset(memory, 0, size), &bench->options, bench->now);
}

static inline void start(struct bench *bench, uint32_t names_max, uint32_t observe)
{
    start_with(bench,
               (struct tn_lease_options){
                   .tables[0] = {.proposer_ns = D_P, .names_max = names_max, .observe = observe}});
}

/* Past the restart_wait, the ceiling raised. */
static inline void settle(struct bench *bench)
{
    step(bench, (struct tn_event){.kind = TN_EVENT_TIMER});
    assert_int_equal(bench->effects.records_count, 1);
    uint64_t write = bench->effects.records[0].write;
    step(bench, (struct tn_event){.kind = TN_EVENT_WRITTEN, .write = write});
    bench->now += bench->options.tables[0].restart_wait_ns;
}

static inline struct bench *settled(uint32_t names_max, uint32_t observe)
{
    struct bench *bench = malloc(sizeof(*bench));
    start(bench, names_max, observe);
    settle(bench);
    return bench;
}

static inline struct bench *settled_with(struct tn_lease_options options)
{
    struct bench *bench = malloc(sizeof(*bench));
    start_with(bench, options);
    settle(bench);
    return bench;
}

static inline void end(struct bench *bench)
{
    free(bench->lease);
    free(bench);
}

/* A message of node `from` about `name`, as it came off the wire. */
static inline struct tn_message about(const struct bench *bench, enum tn_message_kind kind,
                                      struct tn_ballot which, const char *name)
{
    struct tn_message message = {.kind = (uint8_t)kind,
                                 .configuration = 1,
                                 .ballot = which,
                                 .name_bytes = (uint8_t)strlen(name)};
    memcpy(message.name, name, strlen(name));
    if (kind == TN_MESSAGE_PREPARE) {
        message.durations = tn_lease_durations_digest(&bench->options.tables[0], 500);
    }
    return message;
}

/* Deliver it; the one answer to its sender, or NULL. */
static inline const struct tn_message *deliver(struct bench *bench, struct tn_message message,
                                               tn_node_id from)
{
    step(bench,
         (struct tn_event){.kind = TN_EVENT_FRAME,
                           .from = from - 1U,
                           .restart_word = from == 1 ? SELF_WORD : (uint64_t)from << 32 | from,
                           .items = &message,
                           .items_count = 1});
    return bench->effects.messages_count == 0 ? NULL : &bench->effects.messages[0];
}

static inline const struct tn_message *say(struct bench *bench, enum tn_message_kind kind,
                                           struct tn_ballot which, const char *name)
{
    return deliver(bench, about(bench, kind, which, name), tn_ballot_node(which));
}

/* Exactly this counter has risen, by one. */
#define assert_counted(bench, field)                                                               \
    do {                                                                                           \
        struct tn_lease_counters after_;                                                           \
        tn_lease_counters((bench)->lease, &after_);                                                \
        assert_int_equal(after_.field, (bench)->before.field + 1);                                 \
    } while (0)

/* The last step's first message of this kind, or NULL. */
static inline const struct tn_message *step_sent(const struct bench *bench,
                                                 enum tn_message_kind kind)
{
    for (uint32_t i = 0; i < bench->effects.messages_count; i++) {
        if (bench->effects.messages[i].kind == kind) {
            return &bench->effects.messages[i];
        }
    }
    return NULL;
}

/* The last step's first notice of this kind, or NULL. */
static inline const struct tn_notice *step_notice(const struct bench *bench,
                                                  enum tn_notice_kind kind)
{
    for (uint32_t i = 0; i < bench->effects.notices_count; i++) {
        if (bench->effects.notices[i].kind == kind) {
            return &bench->effects.notices[i];
        }
    }
    return NULL;
}

/* The ballot of the last step's Prepare. None: it has sent none, or only a hint (H5). */
static inline struct tn_ballot step_attempt(const struct bench *bench)
{
    const struct tn_message *prepare = step_sent(bench, TN_MESSAGE_PREPARE);
    return prepare != NULL && prepare->ballot.counter > 1 ? prepare->ballot : (struct tn_ballot){0};
}

#define assert_attempts(bench, does) assert_int_equal(step_attempt(bench).counter != 0, does)

/* A request about the name "x". Its kind comes first, then any other fields. */
#define request_x(bench, ...)                                                                      \
    submit_request(bench, (struct tn_request){                                                     \
                              .name = "x", .name_bytes = 1, .kind = TN_REQUEST_##__VA_ARGS__})

static inline void submit_request(struct bench *bench, struct tn_request request)
{
    step(bench, (struct tn_event){.kind = TN_EVENT_REQUEST, .request = &request});
}

static inline void timer_at(struct bench *bench, tn_time now)
{
    bench->now = now > bench->now ? now : bench->now;
    step(bench, (struct tn_event){.kind = TN_EVENT_TIMER});
}

/* Fires timers until an attempt begins or is repeated. Returns how long that has taken. */
static inline tn_time await_attempt(struct bench *bench)
{
    tn_time begin = bench->now;
    for (uint32_t i = 0; i < 20 && (i == 0 || step_attempt(bench).counter == 0); i++) {
        timer_at(bench, tn_lease_deadline(bench->lease));
    }
    assert_attempts(bench, true);
    return bench->now - begin;
}

/* The last step's record becomes durable. */
static inline struct tn_record write_record(struct bench *bench)
{
    assert_int_equal(bench->effects.records_count, 1);
    struct tn_record record = bench->effects.records[0];
    step(bench, (struct tn_event){.kind = TN_EVENT_WRITTEN, .write = record.write});
    return record;
}

/* A message about "x" from the node `sender`. Its ballot comes next, then any other fields. */
#define hear(bench, sender, what, ...)                                                             \
    hear_message(bench, sender,                                                                    \
                 (struct tn_message){.kind = TN_MESSAGE_##what, .ballot = __VA_ARGS__})

static inline const struct tn_message *hear_message(struct bench *bench, tn_node_id from,
                                                    struct tn_message message)
{
    const struct tn_message usual = about(bench, message.kind, message.ballot, "x");
    message.name[0] = 'x';
    message.name_bytes = 1;
    message.durations = message.durations != 0 ? message.durations : usual.durations;
    message.configuration = message.configuration != 0 ? message.configuration : 1;
    return deliver(bench, message, from);
}

/* Nodes 2 and 3 grant the attempt that the last step has begun. */
static inline struct tn_ballot grant_attempt(struct bench *bench)
{
    assert_attempts(bench, true);
    struct tn_ballot attempt = step_attempt(bench);
    hear(bench, 2, PROMISE, attempt, .flags = TN_MESSAGE_FENCED);
    hear(bench, 3, PROMISE, attempt, .flags = TN_MESSAGE_FENCED);
    hear(bench, 2, ACCEPTED, attempt, .flags = TN_MESSAGE_FENCED);
    hear(bench, 3, ACCEPTED, attempt, .flags = TN_MESSAGE_FENCED);
    return attempt;
}

static inline struct tn_lease_view view_x(const struct bench *bench)
{
    struct tn_lease_view view;
    (void)tn_lease_who(bench->lease, 0, "x", 1, bench->now, &view);
    return view;
}

#endif
