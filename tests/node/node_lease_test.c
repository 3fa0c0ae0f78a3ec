/* The words of a program's lease, which any thread may read while the loop writes them. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "node/runtime/node_internal.h"
#include "support/node_cluster.h"

#define TENURES 100000U
#define READS 1000000U

/* A token and the deadline that belongs to it. */
struct words {
    uint64_t token;
    tn_time deadline;
};

struct list {
    struct words *words;
    uint32_t count;
    uint32_t room;
};

struct shared {
    struct tn_node_lease *lease;
    struct list written; /* by the loop, in order */
    struct list read;    /* by the reader, each once */
    _Atomic bool done;
};

static void note(struct list *list, uint64_t token, tn_time deadline)
{
    struct words *last = list->count > 0 ? &list->words[list->count - 1] : NULL;
    if ((last == NULL || last->token != token || last->deadline != deadline) &&
        list->count < list->room) {
        list->words[list->count++] = (struct words){token, deadline};
    }
}

static void on_change(struct tn_node_lease *lease, const struct tn_notice *notice, void *data)
{
    (void)lease;
    struct shared *shared = data;
    if (notice->kind == TN_NOTICE_OPENED || notice->kind == TN_NOTICE_REOPENED ||
        notice->kind == TN_NOTICE_RENEWED) {
        note(&shared->written, notice->token, notice->deadline);
    }
}

static void *read_on(void *argument)
{
    struct shared *shared = argument;
    for (uint32_t i = 0; i < READS || !atomic_load(&shared->done); i++) {
        uint64_t token;
        tn_time deadline;
        if (tn_node_lease_owned(shared->lease, &token, &deadline)) {
            note(&shared->read, token, deadline);
        }
    }
    return NULL;
}

static void the_token_and_the_deadline_that_are_read_belong_together(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_make(&cluster, 1, "127.0.0.1");
    cluster_start_all(&cluster);
    struct shared shared = {.written = {.room = 4 * TENURES}, .read = {.room = 4 * TENURES}};
    shared.written.words = calloc(shared.written.room, sizeof(struct words));
    shared.read.words = calloc(shared.read.room, sizeof(struct words));
    struct tn_node_lease_options options = {.on_change = on_change, .data = &shared};
    assert_int_equal(
        tn_node_lease_open(cluster.nodes[0].node, "fast", "x", &options, &shared.lease), 0);
    assert_int_equal(tn_node_lease_wait(shared.lease, CLUSTER_PATIENCE_NS), 0);
    pthread_t reader;
    assert_int_equal(pthread_create(&reader, NULL, read_on, &shared), 0);
    for (uint32_t i = 0; i < TENURES; i++) { /* each has a token and a deadline of its own */
        assert_int_equal(tn_node_lease_reopen(shared.lease), 0);
    }
    atomic_store(&shared.done, true);
    pthread_join(reader, NULL);
    tn_node_lease_close(shared.lease);
    cluster_end(&cluster);
    assert_true(shared.read.count > 0 && shared.written.count < shared.written.room);
    uint32_t at = 0;
    for (uint32_t i = 0; i < shared.read.count; i++) {
        const struct words *read = &shared.read.words[i];
        while (at < shared.written.count && (shared.written.words[at].token != read->token ||
                                             shared.written.words[at].deadline != read->deadline)) {
            at++;
        }
        assert_true(at < shared.written.count); /* it was written so, and after the one before */
    }
    free(shared.written.words);
    free(shared.read.words);
}

/* A thread reads while only the token of the next tenure is written. */
struct half {
    struct tn_node_lease *lease;
    pthread_t reader;
    uint64_t token; /* that was read */
    _Atomic bool began;
    _Atomic bool ended;
};

static void *read_once(void *argument)
{
    struct half *half = argument;
    atomic_store(&half->began, true);
    (void)tn_node_lease_owned(half->lease, &half->token, NULL);
    atomic_store(&half->ended, true);
    return NULL;
}

/* On the loop, which writes nothing else meanwhile. */
static int write_half(struct tn_node *node, void *argument)
{
    (void)node;
    struct half *half = argument;
    struct tn_node_lease *lease = half->lease;
    atomic_fetch_add(&lease->words.sequence, 1);
    atomic_fetch_add(&lease->words.token, 1);
    int error = pthread_create(&half->reader, NULL, read_once, half);
    while (error == 0 && !atomic_load(&half->began)) {
    }
    nanosleep(&(struct timespec){.tv_nsec = 20000000}, NULL); /* time enough to go wrong */
    bool waited = !atomic_load(&half->ended);
    atomic_fetch_sub(&lease->words.token, 1);
    atomic_fetch_add(&lease->words.sequence, 1);
    return waited ? error : TN_ERROR_BUSY;
}

static void who_reads_waits_until_token_and_deadline_are_written(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_make(&cluster, 1, "127.0.0.1");
    cluster_start_all(&cluster);
    struct tn_node *node = cluster.nodes[0].node;
    struct half half = {0};
    assert_int_equal(tn_node_lease_open(node, "fast", "x", NULL, &half.lease), 0);
    assert_int_equal(tn_node_lease_wait(half.lease, CLUSTER_PATIENCE_NS), 0);
    uint64_t token = atomic_load(&half.lease->words.token);
    assert_int_equal(tn__node_call(node, write_half, &half, false), 0);
    pthread_join(half.reader, NULL);
    assert_int_equal(half.token, token);
    cluster_end(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_token_and_the_deadline_that_are_read_belong_together),
        cmocka_unit_test(who_reads_waits_until_token_and_deadline_are_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
