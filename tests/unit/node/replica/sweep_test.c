/* One message and one step carry the runs of many groups (node/replica/sweep.h): three whole
 * replicas with real log machines and executors. The test is their network and their disks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include <tenure/error.h>

#include "node/replica/replica.h"
#include "node/replica/sweep.h"
#include "support/replica_world.h"

#define NODES 3U
#define GROUPS 100U
#define FRAMES_MAX 8U

struct group {
    struct tn_log *log;
    struct tn__executor *executor;
    struct tn__block held;
    struct tn__latest latest;
    struct tn_log_record record; /* the last one */
    uint64_t record_slot;        /* of its first entry */
    uint64_t executed;           /* values */
    bool is_hurried;             /* its executor was last woken without delay */
};

struct node {
    struct tn__replica *replica;
    struct group groups[GROUPS];
    struct tn__replica_write batch[GROUPS];
    uint32_t batch_count;
    struct tn__buffer frames[NODES][FRAMES_MAX]; /* under way, by receiver */
    uint32_t frames_count[NODES];
};

static const struct tn__memory heap = {.allocate = test_allocate};
static struct node nodes[NODES];
static uint32_t answered;

/* ---- The world ------------------------------------------------------------------------------- */

static bool on_send(void *context, uint32_t member, enum tn__channel channel,
                    struct tn__buffer *frame)
{
    struct node *node = context;
    (void)channel;
    assert_true(node->frames_count[member] < FRAMES_MAX);
    node->frames[member][node->frames_count[member]++] = *frame;
    *frame = (struct tn__buffer){0};
    return true;
}

static void on_write(void *context, const struct tn_log_record *record,
                     const struct tn_log_entry *entries)
{
    struct node *node = context;
    uint32_t place = 0;
    while (place < node->batch_count && node->batch[place].group != record->group) {
        place++;
    }
    node->batch_count += place == node->batch_count;
    node->batch[place] = (struct tn__replica_write){record->group, record->write};
    node->groups[record->group].record = *record;
    node->groups[record->group].record_slot = record->entries_count > 0 ? entries[0].slot : 0;
}

static void on_wake(void *context, uint32_t group, bool is_awaited)
{
    struct node *node = context;
    node->groups[group].is_hurried = is_awaited; /* execute_all() runs each executor */
}

static bool no_read(void *context, uint32_t group, const struct tn_log_load *load)
{
    fail_msg("%p %u %p", context, group, (const void *)load);
    return false;
}

/* Each value is the id of its group. */
static int execute(void *data, const struct tn_execution *execution)
{
    assert_int_equal(*(const uint8_t *)execution->bytes, execution->group);
    ((struct group *)data)->executed += 1;
    return TN_EXECUTED;
}

static void add_group(uint32_t self, uint32_t id)
{
    struct group *group = &nodes[self].groups[id];
    struct tn_log_options log = {.nodes = {1, 2, 3},
                                 .nodes_count = NODES,
                                 .self = (uint16_t)self,
                                 .group = id,
                                 .mode = TN_LOG_MODE_FREE,
                                 .window_slots = 8,
                                 .restart_word = self + 1};
    assert_int_equal(tn_log_options_complete(&log, NULL, 0), TN_OK);
    void *memory = aligned_alloc(64, tn_log_size(&log));
    group->log = tn_log_init(memset(memory, 0, tn_log_size(&log)), &log,
                             &(struct tn_log_recovered){.retained = 1}, TN_SECOND);
    struct tn__system_state state;
    tn__system_state_init(&state, &heap, &log, 8);
    tn__block_list_init(&group->held);
    const struct tn_state_machine machine = {.id = 1, .execute = execute, .data = group};
    struct tn__executor_options executor = {.group = id,
                                            .node = (tn_node_id)(self + 1),
                                            .restart_word = self + 1,
                                            .state = &state,
                                            .machines = &machine,
                                            .machines_count = 1,
                                            .held = &group->held,
                                            .memory = heap};
    assert_int_equal(tn__replica_executor(&group->executor, &executor), TN_OK);
    const struct tn__replica_group_options options = {.id = id,
                                                      .log = group->log,
                                                      .held = &group->held,
                                                      .executor = group->executor,
                                                      .latest = &group->latest,
                                                      .table = -1};
    assert_int_equal(tn__replica_add(nodes[self].replica, &options, TN_SECOND, 1), TN_OK);
}

static void remove_group(struct node *node, uint32_t id)
{
    struct group *group = &node->groups[id];
    (void)tn__replica_remove(node->replica, id, TN_SECOND, 1);
    tn__executor_free(group->executor);
    tn__block_list_drop(&group->held);
    free(group->log);
    group->executor = NULL;
    group->log = NULL;
}

/* ---- Events, one of the replica each --------------------------------------------------------- */

static void end_turn(struct node *node)
{
    (void)tn__replica_turn_end(node->replica, false, TN_SECOND);
    tn__replica_flush(node->replica);
    tn__replica_check(node->replica);
}

static void sync_disk(struct node *node)
{
    struct tn__replica_write batch[GROUPS];
    uint32_t count = node->batch_count;
    memcpy(batch, node->batch, sizeof(batch));
    node->batch_count = 0;
    tn__replica_written(node->replica, batch, count, TN_SECOND, 1);
    end_turn(node);
}

/* Deliver the oldest frame, without its last `cut` bytes. */
static enum tn__frame_fault deliver(uint32_t from, uint32_t to, uint32_t cut)
{
    struct tn__buffer *frames = nodes[from].frames[to];
    struct tn__buffer frame = frames[0];
    struct tn__frame_header header;
    assert_true(nodes[from].frames_count[to] > 0);
    memmove(frames, frames + 1, --nodes[from].frames_count[to] * sizeof(frames[0]));
    assert_int_equal(tn__frame_open(frame.bytes, (uint32_t)frame.length,
                                    &(struct tn__frame_expected){0}, &header),
                     TN_FRAME_FAULT_NONE);
    header.length -= cut;
    uint8_t *bytes = realloc(frame.bytes, header.length); /* a sanitizer watches its end */
    enum tn__frame_fault fault =
        tn__replica_frame(nodes[to].replica, from, bytes, &header, TN_SECOND, 1);
    free(bytes);
    end_turn(&nodes[to]);
    return fault;
}

/* As an applier does, which fetches ahead. */
static void execute_all(struct node *node)
{
    for (uint32_t id = 0; id < GROUPS; id++) {
        struct tn__executor *executor = node->groups[id].executor;
        if (executor != NULL) {
            tn__executor_prefetch_machines(executor);
            tn__executor_prefetch_items(executor);
            tn__executor_prefetch_values(executor);
            assert_true(tn__executor_run(executor, TN_SECOND, 64) == TN_TIME_NEVER);
        }
    }
}

static void settle(void)
{
    for (uint32_t round = 0; round < 8 * NODES; round++) {
        uint32_t from = round % NODES;
        sync_disk(&nodes[from]);
        execute_all(&nodes[from]);
        for (uint32_t to = 0; to < NODES; to++) {
            while (nodes[from].frames_count[to] > 0) {
                assert_int_equal(deliver(from, to, 0), TN_FRAME_FAULT_NONE);
            }
        }
    }
}

static void on_ended(struct tn__call *call, const struct tn_proposal_result *result)
{
    (void)call;
    answered += result->error == TN_OK;
}

static uint32_t run_of(uint32_t id)
{
    return 1 + id % 3;
}

/* Node 0 proposes a run in each group, in one turn. Returns how many values that are. */
static uint32_t propose_runs(void)
{
    static tn_time deadline = TN_SECOND + TN_MILLISECOND; /* each call's is the earliest */
    uint32_t count = 0;
    for (uint32_t id = 0; id < GROUPS; id++) {
        for (uint32_t i = 0; i < run_of(id); i++, count++) {
            struct tn__call *call =
                malloc(sizeof(*call) + TN_PAYLOAD_LEAD_BYTES + TN_ENVELOPE_BYTES_MAX + 1);
            tn__call_init(call, &heap, (uint8_t *)(call + 1) + TN_PAYLOAD_LEAD_BYTES);
            call->envelope = (struct tn__log_envelope){.machine = 1, .node = 1, .restart_word = 1};
            call->payload[tn__log_envelope_bytes(&call->envelope)] = (uint8_t)id;
            call->value_bytes = 1;
            call->ended = on_ended;
            call->deadline = deadline--;
            tn__replica_propose(nodes[0].replica, id, call);
            tn__replica_check(nodes[0].replica);
        }
    }
    end_turn(&nodes[0]);
    return count;
}

/* Node 0 leads all groups, and each has committed its first run. */
static int begin(void **state)
{
    static struct tn_node_counters counters;
    memset(nodes, 0, sizeof(nodes));
    for (uint32_t self = 0; self < NODES; self++) {
        const struct tn__replica_options options = {.frames = {.cluster_tag = 1,
                                                               .restart_word = self + 1,
                                                               .members = {1, 2, 3},
                                                               .members_count = NODES,
                                                               .self = self,
                                                               .connected = UINT32_MAX,
                                                               .counters = &counters,
                                                               .memory = &heap},
                                                    .world = {.context = &nodes[self],
                                                              .send = on_send,
                                                              .write = on_write,
                                                              .wake = on_wake,
                                                              .read = no_read},
                                                    .groups_max = GROUPS};
        nodes[self].replica =
            tn__replica_init(aligned_alloc(64, tn__replica_size(GROUPS)), &options);
        for (uint32_t id = 0; id < GROUPS; id++) {
            add_group(self, id);
        }
    }
    answered = 0;
    uint32_t count = propose_runs();
    settle();
    assert_int_equal(answered, count);
    answered = 0;
    *state = NULL;
    return 0;
}

static int end(void **state)
{
    settle();
    for (uint32_t self = 0; self < NODES; self++) {
        for (uint32_t id = 0; id < GROUPS; id++) {
            remove_group(&nodes[self], id);
        }
        (void)tn__replica_turn_end(nodes[self].replica, false, TN_SECOND);
        tn__replica_free(nodes[self].replica);
        free(nodes[self].replica);
    }
    return *state != NULL;
}

/* ---- Tests ----------------------------------------------------------------------------------- */

static void one_message_and_one_step_carry_the_runs_of_all_groups(void **state)
{
    (void)state;
    for (uint64_t round = 1; round <= 70; round++) { /* beyond a block of the executor's queue */
        answered = 0;
        uint32_t count = propose_runs();
        assert_int_equal(nodes[0].batch_count, GROUPS);
        assert_int_equal(nodes[0].frames_count[1], 1);
        assert_int_equal(nodes[0].frames_count[2], 1);
        deliver(0, 1, 0);
        assert_int_equal(nodes[1].batch_count, GROUPS);
        assert_int_equal(nodes[1].frames_count[0], 0); /* V3: no vote before the batch is durable */
        sync_disk(&nodes[1]);
        assert_int_equal(nodes[1].frames_count[0], 1);
        deliver(1, 0, 0);
        execute_all(&nodes[0]);
        assert_int_equal(answered, 0); /* N3: nor does the leader's own vote count */
        sync_disk(&nodes[0]);
        execute_all(&nodes[0]);
        assert_int_equal(answered, count);
        settle();
        assert_int_equal(nodes[2].groups[5].executed, round * run_of(5));
    }
}

static void each_run_has_its_own_record_with_group_slots_and_checksum(void **state)
{
    (void)state;
    (void)propose_runs();
    deliver(0, 1, 0);
    for (uint32_t id = 0; id < GROUPS; id++) {
        const struct group *group = &nodes[1].groups[id];
        assert_int_equal(group->record.kind, TN_LOG_RECORD_ACCEPT);
        assert_int_equal(group->record.group, id);
        assert_int_equal(group->record_slot, run_of(id) + 1);
        assert_int_equal(group->record.entries_count, run_of(id));
        assert_int_equal(group->record.committed, run_of(id));
        assert_int_equal(group->record.checksum, nodes[0].groups[id].record.checksum);
        assert_int_not_equal(group->record.checksum,
                             nodes[1].groups[(id + 3) % GROUPS].record.checksum);
    }
}

static void groups_that_are_not_here_do_not_hold_up_the_others(void **state)
{
    (void)state;
    for (uint32_t id = 0; id < GROUPS; id += 4) {
        remove_group(&nodes[1], id);
    }
    sync_disk(&nodes[1]); /* each of them has recorded how far it is committed */
    (void)propose_runs();
    deliver(0, 1, 0);
    assert_int_equal(nodes[1].batch_count, GROUPS - GROUPS / 4);
    remove_group(&nodes[1], 50); /* its record is still being written */
    sync_disk(&nodes[1]);
    sync_disk(&nodes[0]);
    deliver(1, 0, 0);
    execute_all(&nodes[0]);
    for (uint32_t id = 0; id < GROUPS; id++) {
        bool has_vote = id % 4 != 0 && id != 50;
        assert_int_equal(nodes[0].groups[id].executed, (has_vote ? 2 : 1) * run_of(id));
    }
}

static void the_runs_before_a_broken_one_are_accepted(void **state)
{
    (void)state;
    (void)propose_runs();
    assert_int_equal(deliver(0, 1, 1), TN_FRAME_FAULT_ITEM);
    assert_int_equal(nodes[1].batch_count, GROUPS - 1);
}

static void a_new_waiter_hurries_the_execution_of_what_is_committed(void **state)
{
    (void)state;
    (void)propose_runs();
    settle();
    (void)propose_runs();
    deliver(0, 1, 0); /* it carries the commit of the runs before */
    assert_false(nodes[1].groups[5].is_hurried);
    tn__replica_await(nodes[1].replica, 5, true, TN_SECOND, 1);
    assert_true(nodes[1].groups[5].is_hurried);
    end_turn(&nodes[1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(one_message_and_one_step_carry_the_runs_of_all_groups,
                                        begin, end),
        cmocka_unit_test_setup_teardown(each_run_has_its_own_record_with_group_slots_and_checksum,
                                        begin, end),
        cmocka_unit_test_setup_teardown(groups_that_are_not_here_do_not_hold_up_the_others, begin,
                                        end),
        cmocka_unit_test_setup_teardown(the_runs_before_a_broken_one_are_accepted, begin, end),
        cmocka_unit_test_setup_teardown(a_new_waiter_hurries_the_execution_of_what_is_committed,
                                        begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
