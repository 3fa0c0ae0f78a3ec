/* What the replica publishes for reads without a message, with a real log machine (R5, R7). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include <tenure/error.h>

#include "node/replica/replica.h"
#include "support/replica_world.h"

static const struct tn__memory heap = {.allocate = test_allocate};
static uint64_t asked; /* the newest write */

static void on_write(void *context, const struct tn_log_record *record,
                     const struct tn_log_entry *entries)
{
    (void)context;
    (void)entries;
    asked = record->write;
}

static bool no_read(void *context, uint32_t group, const struct tn_log_load *load)
{
    fail_msg("%p %u %p", context, group, (const void *)load);
    return false;
}

static void give(struct tn__replica *replica, struct tn_log_event event)
{
    static uint64_t done;
    event.now = TN_SECOND;
    tn__replica_log(replica, 0, &event);
    while (done < asked) {
        done = asked;
        tn__replica_written(replica, &(struct tn__replica_write){0, done}, 1, TN_SECOND, 1);
    }
}

/* The vote of a node without others commits a slot: the node's message to itself brings it. */
static void R5_a_slot_that_the_own_vote_commits_is_published(void **state)
{
    (void)state;
    static struct tn_node_counters counters;
    const struct tn__replica_options replica_options = {
        .frames = {.restart_word = 1,
                   .members = {1},
                   .members_count = 1,
                   .counters = &counters,
                   .memory = &heap},
        .world = {.send = test_send_none, .write = on_write, .read = no_read},
        .groups_max = 1,
    };
    struct tn__replica *replica =
        tn__replica_init(aligned_alloc(64, tn__replica_size(1)), &replica_options);
    struct tn_log_options options = {.nodes = {1}, .nodes_count = 1, .restart_word = 1};
    const struct tn_log_recovered recovered = {.retained = 1};
    assert_int_equal(tn_log_options_complete(&options, NULL, 0), TN_OK);
    size_t bytes = (tn_log_size(&options) + 63) / 64 * 64;
    void *memory = aligned_alloc(64, bytes);
    assert_non_null(memory);
    struct tn_log *log = tn_log_init(memset(memory, 0, bytes), &options, &recovered, 1);
    struct tn__latest latest = {0};
    struct tn__block held;
    tn__block_list_init(&held);
    const struct tn__replica_group_options added = {
        .log = log, .held = &held, .latest = &latest, .table = -1};
    assert_int_equal(tn__replica_add(replica, &added, 1, 1), TN_OK);
    give(replica, (struct tn_log_event){
                      .kind = TN_LOG_EVENT_TENURE, .token = 65537, .deadline = 100 * TN_SECOND});
    for (uint64_t number = 1; number <= 3; number++) {
        const struct tn_log_entry entry = {
            .value = {.kind = TN_LOG_VALUE_PAYLOAD,
                      .bytes = 1,
                      .handle = tn__payload_give(&heap, &held, "x", 1)}};
        give(replica, (struct tn_log_event){.kind = TN_LOG_EVENT_PROPOSE,
                                            .number = number,
                                            .entries = &entry,
                                            .entries_count = 1});
        struct tn_log_status status;
        tn_log_status(log, TN_SECOND, &status);
        assert_true(status.committed >= number);
        assert_int_equal(atomic_load(&latest.slot), status.committed);
        give(replica,
             (struct tn_log_event){.kind = TN_LOG_EVENT_APPLIED, .number = status.committed});
    }
    (void)tn__replica_remove(replica, 0, TN_SECOND, 1);
    tn__block_list_drop(&held);
    tn__replica_free(replica);
    free(replica);
    free(memory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(R5_a_slot_that_the_own_vote_commits_is_published),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
