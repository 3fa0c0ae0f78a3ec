/* A host for the pure client of a lock, which a test drives event by event.
 *
 * STEP() compares the client's whole action with a text, and then passes an event. The text is
 *
 *     OPERATION@ENDPOINT, SLEEP, HOLD or IDLE
 *     now, forever, or nothing for a later time   the action's deadline
 *     id= waits request= lease= keys= rev=        the fields of a request
 *     listens stream yields by-name late resumes  its flags
 *     closes drops= warns=                        what the host does first
 *
 * Leases are numbered in the order of their first use. `closes` appears only for an open stream.
 *
 * A text may state the time until the deadline as `250ms`, and that of a wait as `wait=250ms`. Do
 * that only where the time is the test's subject, so that a change of a timer fails one test. */
#ifndef TN_TESTS_LOCK_STAGE_H
#define TN_TESTS_LOCK_STAGE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "client/protocol/lock_client_internal.h"
#include "common/base/numbers.h"
#include "common/base/text.h"

#define LEASE (8 * TN_SECOND)
#define ROUND (5 * TN_SECOND) /* over all endpoints */
#define MS TN_MILLISECOND
#define FOREVER TN_TIME_NEVER

static struct tn__lock_endpoints endpoints;
static struct tn__lock_client client;
static tn_time now;
static bool has_stream;
static int64_t leases[16]; /* that the client has used, followed by zeros */

static inline size_t number_of_lease(int64_t lease)
{
    size_t index = 0;
    while (leases[index] != 0 && leases[index] != lease) {
        index++;
        assert_true(index < sizeof(leases) / sizeof(leases[0]));
    }
    leases[index] = lease;
    return index + 1;
}

static inline void take_after(tn_time answer_ns, struct tn__lock_event event)
{
    has_stream = client.action.uses_stream || (has_stream && !client.action.closes_stream);
    (void)number_of_lease(client.lease);
    event.sent = now;
    now = event.kind == TN_LOCK_GOT_TIMEOUT ? tn__larger(now, client.action.deadline)
                                            : now + answer_ns;
    event.now = now;
    tn__lock_client_take(&client, &event);
    tn__lock_client_check(&client);
}

static inline void take(struct tn__lock_event event)
{
    take_after(MS, event);
}

static inline void describe_request(const struct tn__lock_action *action, const char *expected,
                                    struct tn__text *text)
{
    enum tn__lock_operation operation = action->operation;
    bool is_acquire = operation == TN_LOCK_OP_OPEN_SESSION || operation == TN_LOCK_OP_ACQUIRE;
    if (action->id[0] != '\0') {
        tn__text_add(text, " id=%s", action->id);
    }
    if (strstr(expected, " wait=") != NULL) {
        tn__text_add(text, " wait=%llums", (unsigned long long)(action->wait_ns / MS));
    } else if (action->wait_ns != 0) {
        tn__text_add(text, " waits");
    }
    if (is_acquire) {
        tn__text_add(text, " request=%lld", (long long)client.request_id[0]);
    }
    if (operation >= TN_LOCK_OP_GRANT_LEASE && operation <= TN_LOCK_OP_REVOKE) {
        tn__text_add(text, " lease=%zu", number_of_lease(action->lease));
    }
    if (operation == TN_LOCK_OP_READ_QUEUE) {
        tn__text_add(text, " keys=%zu rev=%lld%s", action->keys_max,
                     (long long)action->revision_max, action->skips_readers ? " no-readers" : "");
    }
    tn__text_add(text, "%s%s%s%s%s", action->uses_stream ? " stream" : "",
                 action->yields_to_renewal ? " yields" : "", action->names_lock ? " by-name" : "",
                 action->may_be_late ? " late" : "", action->resumes ? " resumes" : "");
}

static inline tn_time time_left(void)
{
    return tn__larger(client.action.deadline, now) - now;
}

static inline void describe_deadline(const char *expected, struct tn__text *text)
{
    const char *second_word = strchr(expected, ' ');
    if (client.action.deadline == FOREVER) {
        tn__text_add(text, " forever");
    } else if (time_left() < MS) {
        tn__text_add(text, " now");
    } else if (second_word != NULL && strspn(second_word + 1, "0123456789") > 0) {
        tn__text_add(text, " %llums", (unsigned long long)(time_left() / MS));
    }
}

/* It has the times that `expected` has. */
static inline const char *describe_action(const char *expected)
{
    /* clang-format off */
    static const char *const operations[] = {
        "HAS_MAJORITY", "VOTES", "SERVES", "CAN_GRANT", "OPEN_SESSION", "ACQUIRE", "RENEW",
        "RELEASE", "WHO", "STATUS", "GRANT_LEASE", "KEEP_ALIVE", "REVOKE", "PUT_KEY", "READ_KEY",
        "READ_QUEUE", "OPEN_WATCH", "READ_BLOCKER", "CHECK_KEYS", "CHECK_QUEUE", "CHECK_STALL",
        "CHECK_QUERY", "CHECK_ACQUIRE", "CHECK_RELEASE", "CHECK_HOLDER"};
    /* clang-format on */
    static const char *const kinds[] = {"IDLE", "", "SLEEP", "HOLD"};
    static const char *const warnings[] = {"retry", "foreign-key", "two-kinds", "unchecked",
                                           "restart-wait"};
    static char buffer[256];
    const struct tn__lock_action *action = &client.action;
    struct tn__text text;
    tn__text_init(&text, buffer, sizeof(buffer));
    tn__text_add(&text, "%s", kinds[action->kind]);
    if (action->kind == TN_LOCK_DO_CALL) {
        tn__text_add(&text, "%s@%u", operations[action->operation], action->endpoint);
    }
    if (action->kind != TN_LOCK_DO_NOTHING) {
        describe_deadline(expected, &text);
    }
    if (action->kind == TN_LOCK_DO_CALL) {
        describe_request(action, expected, &text);
    }
    tn__text_add(&text, "%s%s",
                 action->listens && action->kind != TN_LOCK_DO_HOLD ? " listens" : "",
                 action->closes_stream && has_stream ? " closes" : "");
    for (uint32_t i = 0; i < endpoints.count; i++) {
        if ((action->disconnects >> i & 1U) != 0) {
            tn__text_add(&text, " drops=%u", i);
        }
    }
    for (size_t i = 0; i < sizeof(warnings) / sizeof(warnings[0]); i++) {
        if ((action->warnings >> i & 1U) != 0) {
            tn__text_add(&text, " warns=%s", warnings[i]);
        }
    }
    return buffer;
}

static inline void expect_call(enum tn__lock_operation operation, uint32_t endpoint)
{
    assert_int_equal(client.action.kind, TN_LOCK_DO_CALL);
    assert_int_equal(client.action.operation, operation);
    assert_int_equal(client.action.endpoint, endpoint);
}

#define TAKE(...) take((struct tn__lock_event){.kind = TN_LOCK_GOT_##__VA_ARGS__})
#define ANSWER(operation, endpoint, ...)                                                           \
    (expect_call(TN_LOCK_OP_##operation, endpoint), TAKE(__VA_ARGS__))
#define EXPECT(action) assert_string_equal(describe_action(action), action)
#define STEP(action, ...) (EXPECT(action), TAKE(__VA_ARGS__))
/* The same for an event of the stream. */
#define LINE(action, ...) STEP(action, __VA_ARGS__, .is_of_stream = true)
#define REASON(reason_, late)                                                                      \
    (assert_int_equal(client.reason.why, TN_LOCK_WHY_##reason_),                                   \
     assert_int_equal(client.reason.is_late, late))

/* Begin a further lock of the program. `wait_ns` may be TN_LOCK_ONCE or FOREVER. */
static inline void start_next(tn_time wait_ns, struct tn__lock_client_options options)
{
    options.endpoints = &endpoints;
    options.timeout_ns = ROUND;
    has_stream = false;
    tn__lock_client_init(&client, &options);
    tn__lock_client_start(
        &client, wait_ns == TN_LOCK_ONCE || wait_ns == FOREVER ? wait_ns : now + wait_ns, now);
}

/* The same for the first lock of a program with `count` endpoints. */
static inline void start_with(uint32_t count, tn_time wait_ns,
                              struct tn__lock_client_options options)
{
    endpoints = (struct tn__lock_endpoints){.count = count};
    now = 100 * TN_SECOND;
    for (size_t i = 0; i < sizeof(leases) / sizeof(leases[0]); i++) {
        leases[i] = 0;
    }
    start_next(wait_ns, options);
}

#define START(count, wait_ns, ...)                                                                 \
    start_with(count, wait_ns, (struct tn__lock_client_options){__VA_ARGS__})

static inline void start(uint32_t count)
{
    START(count, FOREVER, 0);
}

static inline void pass_random_pause(void)
{
    assert_true(client.action.kind == TN_LOCK_DO_SLEEP && !client.action.listens);
    assert_true(client.action.deadline > now);
    TAKE(TIMEOUT);
}

static inline void pass_probes(uint32_t endpoint)
{
    if (endpoints.count > 1) {
        ANSWER(HAS_MAJORITY, endpoint, OK);
        ANSWER(VOTES, endpoint, OK);
    }
}

static inline void queue_at(uint32_t endpoint, const char *id)
{
    pass_probes(endpoint);
    ANSWER(OPEN_SESSION, endpoint, OK);
    TAKE(QUEUED, .is_of_stream = true, .id = id, .valid_ns = LEASE);
}

static inline void grant(uint64_t token)
{
    TAKE(GRANTED, .is_of_stream = true, .id = "a", .token = token, .valid_ns = LEASE,
         .ttl_ns = LEASE);
}

/* Let so much time pass that the grant is renewed after its check. */
static inline void age_grant(void)
{
    now += LEASE / 40;
}

/* Get the plain lock "a" at the first endpoint. It is not adoptable. */
static inline void get_plain_lock(void)
{
    queue_at(0, "a");
    grant(7);
    age_grant();
    ANSWER(CHECK_KEYS, 0, OK);
    ANSWER(RENEW, 0, OK, .valid_ns = LEASE);
    assert_int_equal(client.action.kind, TN_LOCK_DO_HOLD);
}

static inline void hold(void)
{
    start(1);
    get_plain_lock();
}

/* Get an adoptable lock, whose ttl is far above the lease time, and go on to its next renewal. */
static inline void hold_with_endpoints(uint32_t count)
{
    start(count);
    queue_at(0, "a");
    TAKE(GRANTED, .is_of_stream = true, .id = "a", .token = 7, .valid_ns = LEASE,
         .ttl_ns = 100 * LEASE, .is_adoptable = true);
    age_grant();
    ANSWER(CHECK_KEYS, 0, OK);
    ANSWER(RENEW, 0, OK, .valid_ns = LEASE, .is_adoptable = true);
    TAKE(TIMEOUT);
}

static inline void adopt(void)
{
    TAKE(OK);
    TAKE(GRANTED, .is_of_stream = true, .id = "b", .token = 9, .valid_ns = LEASE, .ttl_ns = LEASE,
         .is_adoptable = true);
}

/* A queue with one key for each letter: a writer, a reader, a client with the limit 2, or a foreign
 * key. A capital marks the key of an outer lock. The tokens are 1, 2 and so on. */
static inline struct tn__lock_queue queue_of(const char *letters)
{
    static struct tn__lock_key keys[8];
    static struct tn__durable_mode modes[9];
    size_t count = 0;
    for (; letters[count] != '\0'; count++) {
        int letter = letters[count] | ' ';
        keys[count] = (struct tn__lock_key){(int64_t)count + 1, letter != letters[count]};
        modes[count].limit = letter == 'l' ? 2 : 0;
        modes[count].kind = letter == 'w'   ? TN_DURABLE_WRITER
                            : letter == 'r' ? TN_DURABLE_READER
                            : letter == 'l' ? TN_DURABLE_LIMITED
                                            : TN_DURABLE_FOREIGN;
    }
    return (struct tn__lock_queue){count, keys, modes};
}

/* Put a key with the token 7 at the first endpoint, which is tenured. */
static inline void put_key(void)
{
    pass_probes(0);
    ANSWER(STATUS, 0, OK, .is_tenured = true);
    ANSWER(GRANT_LEASE, 0, OK, .ttl_ns = LEASE);
    ANSWER(PUT_KEY, 0, OK, .token = 7);
}

static inline void release(void)
{
    tn__lock_client_release(&client, now);
    tn__lock_client_check(&client);
}

#endif
