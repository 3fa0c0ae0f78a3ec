/* The log's machine as a whole: writes that are committed, crashes, and random schedules. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "support/log_cluster.h"

#define FAR (3600 * TN_SECOND)

static void a_leader_commits_what_is_proposed_and_all_execute_it(void **state)
{
    (void)state;
    struct log_cluster *cluster = cluster_new(3, NULL);
    cluster_tenure(cluster, 0, 1, FAR);
    cluster_run(cluster, cluster->now + 10 * TN_MILLISECOND);
    assert_int_equal(log_cluster_status(cluster, 0).state, TN_LOG_STATE_ACTIVE);
    cluster_propose(cluster, 0, 5);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_true(cluster_agrees(cluster, 5));
    assert_int_equal(cluster->committed, 5);
    cluster_free(cluster);
}

/* ---- Openings -------------------------------------------------------------------------------- */

struct opened {
    struct tn_log *log;
    void *memory;
    struct tn_log_effects *effects;
};

/* One member of three, as an opening of its group makes it. */
static struct opened open_log(const struct tn_log_recovered *recovered, tn_time now)
{
    struct tn_log_options options = {
        .nodes_count = 3, .nodes = {1, 2, 3}, .mode = TN_LOG_MODE_FREE, .restart_word = 5ULL << 32};
    assert_int_equal(tn_log_options_complete(&options, NULL, 0), 0);
    struct opened opened = {.memory = aligned_alloc(64, (tn_log_size(&options) + 63) / 64 * 64),
                            .effects = calloc(1, sizeof(*opened.effects))};
    assert_non_null(opened.memory);
    memset(opened.memory, 0, tn_log_size(&options));
    opened.log = tn_log_init(opened.memory, &options, recovered, now);
    return opened;
}

static void close_log(struct opened *opened)
{
    free(opened->memory);
    free(opened->effects);
}

static void G2_a_restart_goes_on_with_the_configurations_that_recovery_names(void **state)
{
    (void)state;
    const struct tn_log_recovered recovered = {
        .committed = 100,
        .retained = 101,
        .applied = 100,
        .configurations = {.count = 2,
                           .list = {{.first_slot = 101,
                                     .voters = 3,
                                     .version = 5,
                                     .window_slots = 16,
                                     .mode = TN_LOG_MODE_FREE,
                                     .mode_number = 1},
                                    {.first_slot = 110,
                                     .voters = 7,
                                     .version = 6,
                                     .window_slots = 16,
                                     .mode = TN_LOG_MODE_FREE,
                                     .mode_number = 1}}},
    };
    struct opened opened = open_log(&recovered, TN_SECOND);
    struct tn_log_status status;
    tn_log_status(opened.log, TN_SECOND, &status);
    assert_int_equal(status.configuration, 5);
    assert_int_equal(status.voters, 3);
    struct tn_log_configurations configurations;
    tn_log_configurations(opened.log, &configurations);
    assert_memory_equal(&configurations, &recovered.configurations, sizeof(configurations));
    close_log(&opened);
}

/* The id under which the others are asked for the sake of a read. */
static uint64_t read_id(tn_time now)
{
    const struct tn_log_recovered recovered = {0};
    struct opened opened = open_log(&recovered, now);
    const struct tn_log_event event = {.kind = TN_LOG_EVENT_READ, .number = 1, .now = now};
    uint64_t id = 0;
    tn_log_step(opened.log, &event, opened.effects);
    for (uint32_t i = 0; i < opened.effects->messages_count; i++) {
        const struct tn_log_message *message = &opened.effects->messages[i];
        id = message->kind == TN_LOG_READ ? message->id : id;
    }
    close_log(&opened);
    assert_int_not_equal(id, 0);
    return id;
}

static void Reads_3_a_group_that_is_opened_again_takes_no_answer_to_an_earlier_read(void **state)
{
    (void)state;
    assert_int_not_equal(read_id(TN_SECOND), read_id(2 * TN_SECOND));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_leader_commits_what_is_proposed_and_all_execute_it),
        cmocka_unit_test(G2_a_restart_goes_on_with_the_configurations_that_recovery_names),
        cmocka_unit_test(Reads_3_a_group_that_is_opened_again_takes_no_answer_to_an_earlier_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
