/* A stage for the clients of one node: what the tests of lease_clients share. The test plays the
 * machine: it says what requests it expects and gives the notices. A client's key is the high half
 * of its lock's id, so that a test need not keep both. */
#ifndef TN_TESTS_LEASE_CLIENTS_STAGE_H
#define TN_TESTS_LEASE_CLIENTS_STAGE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "server/locks/lease_clients.h"

#define MS TN_MILLISECOND
#define LEASE (10 * TN_SECOND)
#define NOBODY ((struct tn__lock_id){0})

/* One node's clients, the clock and the last output. */
struct stage {
    struct tn__lease_clients *clients;
    struct tn__lease_clients_output out;
    struct tn__client_answer refused;
    tn_time now;
    uint64_t cookie;
};

static inline int set_up(void **state)
{
    struct tn__lease_clients_options options = {.clients_max = 64,
                                                .drift_ppm = 500,
                                                .tables_count = 2,
                                                .members_count = 3,
                                                .random = 7,
                                                .names_max = {192, 9}};
    options.proposer_ns[0] = LEASE;
    options.proposer_ns[1] = TN_SECOND;
    struct stage *stage = calloc(1, sizeof(*stage));
    size_t size = tn__lease_clients_size(&options);
    void *memory = aligned_alloc(64, (size + 63) & ~(size_t)63);
    memset(memory, 0, size);
    stage->clients = tn__lease_clients_init(memory, &options);
    stage->now = 5 * TN_SECOND;
    *state = stage;
    return 0;
}

static inline int tear_down(void **state)
{
    struct stage *stage = *state;
    tn__lease_clients_check(stage->clients, stage->now);
    free(stage->clients);
    free(stage);
    return 0;
}

struct wish {
    tn_time wait;
    tn_time ttl;
    uint8_t priority;
    tn_node_id owner;
    tn_time remaining;
    uint64_t client; /* 0: a new one */
    uint64_t request;
    const char *name; /* NULL: "n" */
    uint8_t table;
};

/* An acquire; returns the verdict, and the lock's id. */
static inline enum tn__client_verdict acquire(struct stage *stage, struct wish wish,
                                              struct tn__lock_id *id)
{
    struct tn__client_acquire call = {.cookie = ++stage->cookie,
                                      .now = stage->now,
                                      .wait_ns = wish.wait,
                                      .ttl_ns = wish.ttl,
                                      .client =
                                          wish.client != 0 ? wish.client : 1000 + stage->cookie,
                                      .request = wish.request,
                                      .table = wish.table,
                                      .priority = wish.priority,
                                      .node = wish.owner,
                                      .remaining = wish.remaining,
                                      .name = wish.name != NULL ? wish.name : "n",
                                      .name_bytes = 1,
                                      .client_name = "host",
                                      .client_bytes = 4,
                                      .label = "me",
                                      .label_bytes = 2,
                                      .address = "[::1]:9",
                                      .address_bytes = 7};
    call.secret = (struct tn__lock_id){.high = call.client, .low = stage->cookie << 32};
    struct tn__client_place place = {0};
    enum tn__client_verdict verdict =
        tn__lease_clients_acquire(stage->clients, &call, &place, &stage->refused, &stage->out);
    tn__lease_clients_check(stage->clients, stage->now);
    *id = place.lock;
    return verdict;
}

static inline void notice(struct stage *stage, enum tn_notice_kind kind, uint64_t token,
                          tn_time span, enum tn_reason reason)
{
    struct tn_notice given = {.kind = (uint8_t)kind,
                              .reason = (uint8_t)reason,
                              .name_bytes = 1,
                              .node = 3,
                              .token = token,
                              .deadline = stage->now + span,
                              .remaining = span,
                              .name = "n"};
    tn__lease_clients_notice(stage->clients, &given, stage->now, &stage->out);
    tn__lease_clients_check(stage->clients, stage->now);
}

static inline void timer(struct stage *stage, tn_time now)
{
    assert_true(now >= stage->now);
    stage->now = now;
    tn__lease_clients_timer(stage->clients, now, &stage->out);
    tn__lease_clients_check(stage->clients, now);
}

static inline void release(struct stage *stage, struct tn__lock_id id,
                           enum tn__client_verdict verdict)
{
    assert_int_equal(
        tn__lease_clients_release(stage->clients, id, id.high, stage->now, &stage->out), verdict);
    tn__lease_clients_check(stage->clients, stage->now);
}

static inline void gone(struct stage *stage, struct tn__lock_id id)
{
    tn__lease_clients_gone(stage->clients, id, id.high, stage->now, &stage->out);
    tn__lease_clients_check(stage->clients, stage->now);
}

/* The output is these requests (kinds ended by 0) ... */
static inline void asks(const struct stage *stage, const char *kinds)
{
    static const char letters[] = "?aordhgf";
    char got[8] = "";
    assert_true(stage->out.requests_count < sizeof(got));
    for (uint32_t i = 0; i < stage->out.requests_count; i++) {
        const struct tn_request *request = &stage->out.requests[i];
        got[i] = letters[request->kind];
        assert_int_equal(request->name_bytes, 1);
        assert_int_equal(request->name[0], 'n');
    }
    assert_string_equal(got, kinds);
}

/* ... and this one answer, or none (kind 0). */
static inline const struct tn__client_answer *tells(const struct stage *stage, unsigned kind,
                                                    struct tn__lock_id id)
{
    assert_int_equal(stage->out.answers_count, kind != 0);
    if (kind == 0) {
        return NULL;
    }
    assert_int_equal(stage->out.answers[0].kind, kind);
    assert_true(tn__lock_equal(stage->out.answers[0].lock, id));
    return &stage->out.answers[0];
}

/* A client that holds from now on, the node's lease running for LEASE. */
static inline struct tn__lock_id holder(struct stage *stage, struct wish wish, uint64_t token)
{
    struct tn__lock_id id;
    assert_int_equal(acquire(stage, wish, &id), TN__CLIENT_OK);
    asks(stage, "a");
    notice(stage, TN_NOTICE_OPENED, token, LEASE, 0);
    assert_int_equal(tells(stage, TN__CLIENT_GRANTED, id)->token, token);
    asks(stage, "");
    return id;
}

static inline struct tn__lock_id waiter(struct stage *stage, struct wish wish)
{
    struct tn__lock_id id;
    wish.wait = wish.wait != 0 ? wish.wait : 3600 * TN_SECOND;
    assert_int_equal(acquire(stage, wish, &id), TN__CLIENT_OK);
    tells(stage, 0, NOBODY);
    return id;
}

#define STORY(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

#endif
