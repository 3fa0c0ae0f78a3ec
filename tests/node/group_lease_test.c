/* Who leads a leased group: its lease is the groups' own, an operator may hand it over as often as
 * he likes, and every member stays a candidate. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "support/client_port.h"
#include "support/group_cluster.h"

static struct group_cluster cluster; /* too large for a stack */
static uint16_t ports[3];

static void make(void)
{
    static char listen[3][64];
    group_cluster_make(&cluster, 3, TN_LOG_MODE_LEASED);
    for (uint32_t i = 0; i < 3; i++) {
        ports[i] = cluster_free_port();
        snprintf(listen[i], sizeof(listen[i]), "127.0.0.1:%u", (unsigned)ports[i]);
        cluster.cluster.nodes[i].options.listen_client = listen[i];
    }
    group_cluster_start_all(&cluster);
}

/* The member that owns the group's lease. */
static uint32_t await_owner(void)
{
    tn_time since = 0;
    for (;;) {
        for (uint32_t i = 0; i < 3; i++) {
            struct tn_lease_view view = {0};
            if (cluster.groups[i] != NULL &&
                tn_node_who(cluster.cluster.nodes[i].node, cluster.cluster.table.name,
                            TN_GROUP_LEASE_PREFIX "3", &view) == 0 &&
                view.owned) {
                return i;
            }
        }
        assert_true(cluster_patience(&since));
    }
}

static void hand_over(uint32_t to)
{
    tn_time since = 0;
    int status;
    do { /* the owner may change while it is asked */
        char body[128];
        snprintf(body, sizeof(body), "{\"name\": \"log/3\", \"to\": \"%s\"}",
                 cluster.cluster.nodes[to].name);
        struct http_answer answer = http_call(ports[await_owner()], "POST", "/v1/hand-over", body);
        status = answer.status;
        http_answer_free(&answer);
    } while (status != 200 && await_owner() != to && cluster_patience(&since));
}

static void S3_a_member_that_handed_over_stays_a_candidate(void **state)
{
    (void)state;
    make();
    (void)group_cluster_add(&cluster, 0, 'h', 1);
    for (uint64_t moves = 1; moves <= 4; moves++) {
        hand_over((await_owner() + 1) % 3);
        assert_int_equal(group_cluster_add(&cluster, (uint32_t)moves % 3, 'h', 1), moves + 1);
    }
    /* Each of them has handed it over; now the two that do not lead must come forward. */
    uint32_t owner = await_owner();
    group_cluster_stop(&cluster, owner);
    assert_int_equal(group_cluster_add(&cluster, (owner + 1) % 3, 'h', 1), 6);
    group_cluster_start(&cluster, owner);
    group_cluster_end(&cluster);
}

static struct tn_group_status await_leaderless(uint32_t member, bool leaderless)
{
    struct tn_group_status status;
    tn_time since = 0;
    do {
        assert_true(cluster_patience(&since));
        assert_int_equal(tn_group_status(cluster.groups[member], &status), 0);
    } while (status.leaderless != leaderless);
    return status;
}

static void the_status_shows_that_the_leader_has_no_lease(void **state)
{
    (void)state;
    make();
    (void)group_cluster_add(&cluster, 0, 'l', 1);
    for (uint32_t member = 0; member < 3; member++) {
        (void)await_leaderless(member, false);
    }
    uint32_t owner = await_owner();
    uint32_t survivor = (owner + 1) % 3;
    (void)group_cluster_add(&cluster, survivor, 'l', 1);
    const struct tn_group_status led = await_leaderless(survivor, false);
    group_cluster_stop(&cluster, (owner + 2) % 3);
    group_cluster_stop(&cluster, owner);
    struct tn_group_status status = await_leaderless(survivor, true);
    /* The log keeps its last leader, unless the survivor has won the lease during the owner's stop,
     * and has begun a ballot of its own. */
    assert_true(status.log.leader != 0 ||
                tn_log_ballot_compare(status.log.promise, led.log.promise) > 0);
    group_cluster_start(&cluster, owner);
    (void)await_leaderless(survivor, false);
    group_cluster_end(&cluster);
}

static struct tn_node_latencies latencies_of(uint32_t member)
{
    static struct tn_node_status status;
    assert_int_equal(tn_node_status(cluster.cluster.nodes[member].node, &status), 0);
    return status.latencies;
}

static void what_a_node_does_is_measured(void **state)
{
    (void)state;
    make();
    (void)group_cluster_add(&cluster, 0, 'm', 1);
    uint32_t owner = await_owner();
    (void)group_cluster_add(&cluster, owner, 'm', 1);
    struct tn_read_result read;
    assert_int_equal(
        tn_group_read_wait(cluster.groups[owner], TN_READ_LATEST, CLUSTER_PATIENCE_NS, &read), 0);
    struct tn_node_latencies latencies;
    tn_time begun = 0;
    do { /* an execution is measured after its answer */
        assert_true(cluster_patience(&begun));
        latencies = latencies_of(owner);
    } while (latencies.log_sync.count < 2 || latencies.execution.count < 2);
    assert_in_range(latencies.commit.count, 2, 3); /* each first call registers a client */
    assert_int_equal(latencies.read.count, 1);
    assert_true(latencies.commit.max_ns > 0 && latencies.commit.max_ns < CLUSTER_PATIENCE_NS);
    for (uint32_t i = 0; i < 3; i++) { /* each has a message of the leader to count from */
        struct tn_group_status status;
        tn_time since = 0;
        do {
            assert_true(cluster_patience(&since));
            assert_int_equal(tn_group_status(cluster.groups[i], &status), 0);
        } while (status.log.age_ns == TN_TIME_NEVER);
    }
    group_cluster_stop(&cluster, owner);
    (void)group_cluster_add(&cluster, (owner + 1) % 3, 'm', 1);
    tn_time since = 0;
    while (latencies_of(await_owner()).failover.count != 1) { /* measured when it is ready */
        assert_true(cluster_patience(&since));
    }
    group_cluster_end(&cluster);
}

/* ---- Reads without a message ----------------------------------------------------------------- */

static void await_current(uint32_t member)
{
    tn_time since = 0;
    while (!tn_group_current(cluster.groups[member])) {
        assert_true(cluster_patience(&since));
        struct tn_read_result read; /* it asks for a read lease, too */
        (void)tn_group_read_wait(cluster.groups[member], TN_READ_LATEST, TN_SECOND, &read);
    }
}

static void R7_every_member_answers_by_itself_and_misses_no_write(void **state)
{
    (void)state;
    make();
    uint32_t answered = 0;
    for (uint32_t i = 0; i < 300; i++) {
        uint64_t sum = group_cluster_add(&cluster, i % 3, 'r', 1);
        for (uint32_t member = 0; member < 3; member++) {
            if (tn_group_current(cluster.groups[member])) {
                assert_true(atomic_load(&cluster.counters[member].sums['r' - 'a']) >= sum);
                answered++;
            } else if (i % 50 == 0) {
                await_current(member);
            }
        }
    }
    assert_true(answered > 0);
    for (uint32_t member = 0; member < 3; member++) {
        struct tn_group_status status;
        await_current(member);
        assert_int_equal(atomic_load(&cluster.counters[member].sums['r' - 'a']), 300);
        assert_int_equal(tn_group_status(cluster.groups[member], &status), 0);
        assert_true(status.log.read_lease_ns <= 10 * TN_SECOND);
    }
    group_cluster_stop(&cluster,
                       await_owner()); /* its lease is released: others hold none any more */
    (void)group_cluster_add(&cluster, await_owner(), 'r', 1);
    group_cluster_end(&cluster);
}

/* ---- Proposals under way while the leader changes -------------------------------------------- */

#define PROPOSALS 3000U

struct told {
    _Atomic bool done;
    int error;
    uint64_t slot;
};

static struct told told[PROPOSALS];

static void on_told(void *data, const struct tn_proposal_result *result)
{
    struct told *one = data;
    one->error = result->error;
    one->slot = result->slot;
    atomic_store(&one->done, true);
}

/* How often each proposal stands in the log, and in which slot last. */
static void read_log(uint32_t *times, uint64_t *slots)
{
    struct tn_read_result read;
    assert_int_equal(
        tn_group_read_wait(cluster.groups[0], TN_READ_LATEST, CLUSTER_PATIENCE_NS, &read), 0);
    for (uint64_t slot = 1; slot <= read.slot; slot++) {
        char text[32] = "";
        size_t count = 0;
        unsigned number = 0;
        assert_int_equal(
            tn_group_value(cluster.groups[0], slot, text, sizeof(text) - 1, &count, NULL), 0);
        if (sscanf(text, "proposal %u", &number) == 1 && number < PROPOSALS) {
            times[number] += 1;
            slots[number] = slot;
        }
    }
}

static void N4_each_proposal_is_told_what_the_log_says_though_leaders_change(void **state)
{
    (void)state;
    make();
    (void)group_cluster_add(&cluster, 0, 'o', 1);
    memset(told, 0, sizeof(told));
    const struct tn_propose_options options = {.timeout_ns = 2 * TN_SECOND, .without_machine = 1};
    for (uint32_t i = 0; i < PROPOSALS; i++) {
        char text[32];
        int length = snprintf(text, sizeof(text), "proposal %u", i);
        if (i % 500 == 250) {
            hand_over((await_owner() + 1) % 3);
        }
        int error = tn_group_propose(cluster.groups[i % 3], text, (size_t)length, &options, on_told,
                                     &told[i], NULL);
        if (error != 0) { /* too much waits */
            told[i].error = error;
            atomic_store(&told[i].done, true);
        }
    }
    tn_time since = 0;
    for (uint32_t i = 0; i < PROPOSALS; i++) {
        while (!atomic_load(&told[i].done)) {
            assert_true(cluster_patience(&since));
        }
    }
    static uint32_t times[PROPOSALS];
    static uint64_t slots[PROPOSALS];
    uint32_t committed = 0;
    read_log(times, slots);
    for (uint32_t i = 0; i < PROPOSALS; i++) {
        assert_true(times[i] <= 1);
        assert_false(times[i] == 1 && tn_proposal_error_is_final(told[i].error));
        if (told[i].error == TN_OK) {
            assert_int_equal(times[i], 1);
            assert_int_equal(slots[i], told[i].slot);
            committed += 1;
        }
    }
    print_message("# %u of %u committed\n", committed, PROPOSALS);
    group_cluster_end(&cluster);
}

/* ---- Names ----------------------------------------------------------------------------------- */

static void names_of_groups_cannot_be_taken(void **state)
{
    (void)state;
    make();
    struct tn_node_lease *lease = NULL;
    const char *const names[] = {"log/3", "log/77", "log/", "log/any"};
    for (uint32_t i = 0; i < 4; i++) {
        char body[128];
        assert_int_equal(tn_node_lease_open(cluster.cluster.nodes[0].node,
                                            cluster.cluster.table.name, names[i], NULL, &lease),
                         TN_ERROR_RESERVED);
        assert_null(lease);
        snprintf(body, sizeof(body), "{\"name\": \"%s\"}", names[i]);
        struct http_answer answer = http_call(ports[1], "POST", "/v1/acquire", body);
        assert_int_equal(answer.status, 409);
        assert_string_equal(json_text_of(answer.json, "error"), "reserved");
        http_answer_free(&answer);
    }
    assert_int_equal(tn_node_lease_open(cluster.cluster.nodes[0].node, cluster.cluster.table.name,
                                        "log", NULL, &lease),
                     0); /* not theirs */
    tn_node_lease_close(lease);
    (void)group_cluster_add(&cluster, 0, 'n', 1);
    group_cluster_end(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(S3_a_member_that_handed_over_stays_a_candidate),
        cmocka_unit_test(R7_every_member_answers_by_itself_and_misses_no_write),
        cmocka_unit_test(the_status_shows_that_the_leader_has_no_lease),
        cmocka_unit_test(what_a_node_does_is_measured),
        cmocka_unit_test(N4_each_proposal_is_told_what_the_log_says_though_leaders_change),
        cmocka_unit_test(names_of_groups_cannot_be_taken),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
