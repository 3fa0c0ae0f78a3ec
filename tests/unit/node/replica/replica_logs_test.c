/* The replica with logs, over a machine made for the test, which says what it is told to say: what
 * waits for which write, what loops back, what a failed write takes with it, who holds which
 * reference. The machine is in support/scripted_log.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include <tenure/error.h>

#include "common/base/random.h"
#include "node/replica/replica.h"
#include "support/replica_world.h"
#include "support/scripted_log.h"

/* ---- The world ------------------------------------------------------------------------------- */

static void on_write(void *context, const struct tn_log_record *record,
                     const struct tn_log_entry *entries)
{
    (void)context;
    assert_int_equal(record->entries_first, 0);
    for (uint32_t i = 0; i < record->entries_count; i++) {
        assert_int_equal(entries[i].slot, record->write * 10 + i);
    }
    see('a', record->group, record->write, record->entries_count);
}

static void on_send(void *context, tn_member_set to, const struct tn_log_message *message,
                    const struct tn_log_entry *entries)
{
    (void)context;
    assert_int_equal(to & SELF_BIT, 0);
    assert_true(to != 0);
    assert_int_equal(message->entries_first, 0);
    for (uint32_t i = 0; i < message->entries_count; i++) {
        assert_int_equal(entries[i].slot, message->id + i);
        assert_true(tn__block_of(entries[i].value.handle)->held >= 1);
    }
    see('s', message->group, message->id, message->entries_count);
}

static void on_commit(void *context, uint32_t group, const struct tn_log_entry *entries,
                      uint32_t count)
{
    (void)context;
    see('c', group, entries[0].slot, count);
}

static void on_notify(void *context, uint32_t group, const struct tn_log_notice *notice)
{
    (void)context;
    see('n', group, notice->number, 0);
}

static bool on_read(void *context, uint32_t group, const struct tn_log_load *load)
{
    (void)context;
    see('l', group, load->slot, 0);
    return true;
}

static const struct tn__memory heap = {.allocate = test_allocate};

static void *memory;

static struct tn__replica *replica_new(uint32_t groups_max)
{
    static struct tn_node_counters counters;
    struct tn__replica_options options = {
        .frames = {.restart_word = 77,
                   .members = {1, 2, 3},
                   .members_count = 3,
                   .self = SELF,
                   .counters = &counters,
                   .memory = &heap},
        .world = {.send = test_send_none,
                  .write = on_write,
                  .read = on_read,
                  .notify_log = on_notify},
        .watch = {.message = on_send, .commit = on_commit},
        .groups_max = groups_max,
    };
    memset(logs, 0, sizeof(logs));
    seen_count = 0;
    tn__block_list_init(&held);
    for (uint32_t i = 1; i < HANDLES_MAX; i++) {
        handles[i] = tn__payload_make(&heap, &i, sizeof(i));
    }
    size_t bytes = tn__replica_size(groups_max);
    memory = aligned_alloc(64, bytes);
    assert_non_null(memory);
    memset(memory, 0xa5, bytes); /* any contents will do */
    for (uint32_t i = 0; i < TN_GROUPS_MAX; i++) {
        logs[i].id = i;
        logs[i].deadline = TN_TIME_NEVER;
    }
    return tn__replica_init(memory, &options);
}

/* The machine alone: nothing is executed. */
static int add(struct tn__replica *replica, uint32_t id, struct tn_log *log)
{
    const struct tn__replica_group_options options = {
        .id = id, .log = log, .held = &held, .table = -1};
    return tn__replica_add(replica, &options, 1, 1);
}

/* With one group. */
static struct tn__replica *replica_with(uint32_t groups_max, uint32_t id, reaction *react)
{
    struct tn__replica *replica = replica_new(groups_max);
    logs[id].react = react;
    assert_int_equal(add(replica, id, &logs[id]), TN_OK);
    return replica;
}

static void replica_end(struct tn__replica *replica)
{
    tn__replica_check(replica);
    assert_int_equal(tn__block_list_check(&held), 0);
    for (uint32_t i = 1; i < HANDLES_MAX; i++) {
        tn__block_release(tn__block_of(handles[i]));
    }
    tn__replica_free(replica);
    free(memory);
}

static void give(struct tn__replica *replica, uint32_t group, uint64_t number)
{
    struct tn_log_event event = {
        .kind = TN_LOG_EVENT_READ, .now = 5, .random = 9, .number = number};
    tn__replica_log(replica, group, &event);
    tn__replica_check(replica);
}

static void written(struct tn__replica *replica, uint32_t group, uint64_t write)
{
    tn__replica_written(replica, &(struct tn__replica_write){group, write}, 1, 6, 1);
    tn__replica_check(replica);
}

/* Entries id, id + 1 ... with handles 1, 2 ... */
static uint32_t add_entries(struct tn_log_effects *effects, uint64_t slot, uint32_t count)
{
    uint32_t first = effects->entries_count;
    for (uint32_t i = 0; i < count; i++) {
        effects->entries[first + i] = (struct tn_log_entry){
            .slot = slot + i,
            .value = {.kind = TN_LOG_VALUE_PAYLOAD, .handle = handles[1 + i % (HANDLES_MAX - 1)]}};
    }
    effects->entries_count += count;
    return first;
}

static void add_message(struct tn_log_effects *effects, uint64_t id, tn_member_set to,
                        uint64_t after, uint32_t entries_count)
{
    effects->messages[effects->messages_count++] = (struct tn_log_message){
        .id = id,
        .to = to,
        .after = after,
        .kind = TN_LOG_PROMISE,
        .entries_first = add_entries(effects, id, entries_count),
        .entries_count = entries_count,
    };
}

static void add_record(struct tn_log *log, struct tn_log_effects *effects)
{
    log->writes++;
    effects->records[effects->records_count++] = (struct tn_log_record){
        .write = log->writes,
        .kind = TN_LOG_RECORD_ACCEPT,
        .entries_first = add_entries(effects, log->writes * 10, 2),
        .entries_count = 2,
    };
}

/* ---- Order ----------------------------------------------------------------------------------- */

/* On READ: a record; message 1 without, message 2 with `after`, and all the other effects. */
static void react_with_everything(struct tn_log *log, const struct tn_log_event *event,
                                  struct tn_log_effects *effects)
{
    if (event->kind != TN_LOG_EVENT_READ) {
        return;
    }
    refer(1, 3); /* the machine's own, until it forgets */
    refer(2, 1);
    add_record(log, effects);
    add_message(effects, 1, OTHERS, 0, 2);
    add_message(effects, 2, OTHERS | SELF_BIT, log->writes, 1);
    effects->commit_first = add_entries(effects, 50, 3);
    effects->commit_count = 3;
    effects->notices[effects->notices_count++] =
        (struct tn_log_notice){.kind = TN_LOG_NOTICE_STATE, .number = 60};
    effects->loads[effects->loads_count++] = (struct tn_log_load){.to = 1, .slot = 70};
    uint64_t forgets[] = {handles[1], handles[1], handles[1], handles[2], 0};
    memcpy(effects->forgets, forgets, sizeof(forgets));
    effects->forgets_count = 5;
}

static void effects_are_carried_out_in_the_order_of_the_contract(void **state)
{
    (void)state;
    struct tn__replica *replica = replica_with(4, 3, react_with_everything);
    give(replica, 3, 0);
    expect_seen(0, 'a', 3, 1);
    expect_seen(1, 's', 3, 1);
    expect_seen(2, 'c', 3, 50);
    expect_seen(3, 'n', 3, 60);
    expect_seen(4, 'l', 3, 70);
    assert_int_equal(seen_count, 5);
    assert_int_equal(references(1), 1); /* of the message that is held */
    written(replica, 3, 1);
    expect_seen(5, 's', 3, 2);
    expect_seen(6, 'm', 3, 2); /* the own one after WRITTEN, and after the others' */
    assert_int_equal(seen_count, 7);
    assert_int_equal(logs[3].written, 1);
    replica_end(replica);
}

static void react_with_a_vote(struct tn_log *log, const struct tn_log_event *event,
                              struct tn_log_effects *effects)
{
    if (event->kind == TN_LOG_EVENT_READ) {
        add_record(log, effects);
        add_message(effects, 100 * log->writes, SELF_BIT, log->writes, 0);
    }
}

static void N3_an_own_vote_is_not_counted_before_its_own_write_is_durable(void **state)
{
    (void)state;
    struct tn__replica *replica = replica_with(1, 0, react_with_a_vote);
    for (uint32_t i = 0; i < 3; i++) {
        give(replica, 0, 0);
    }
    assert_int_equal(seen_count, 3); /* the appends */
    written(replica, 0, 2);
    assert_int_equal(seen_count, 5);
    expect_seen(3, 'm', 0, 100);
    expect_seen(4, 'm', 0, 200);
    written(replica, 0, 2); /* said again: nothing */
    assert_int_equal(seen_count, 5);
    written(replica, 0, 3);
    expect_seen(5, 'm', 0, 300);
    replica_end(replica);
}

/* An answer made later may wait for an earlier write: it does not wait for the ones before it. */
static void react_with_repeats(struct tn_log *log, const struct tn_log_event *event,
                               struct tn_log_effects *effects)
{
    if (event->kind == TN_LOG_EVENT_READ && event->number == 0) {
        add_record(log, effects);
        add_record(log, effects);
        add_message(effects, 1, OTHERS, 2, 0);
        add_message(effects, 2, OTHERS, 1, 0);
        add_message(effects, 3, OTHERS, 2, 0);
        add_message(effects, 4, OTHERS, 1, 0);
    }
}

static void a_message_waits_for_its_own_write_only(void **state)
{
    (void)state;
    struct tn__replica *replica = replica_with(1, 0, react_with_repeats);
    give(replica, 0, 0);
    seen_count = 0;
    written(replica, 0, 1);
    expect_seen(0, 's', 0, 2);
    expect_seen(1, 's', 0, 4);
    written(replica, 0, 2);
    expect_seen(2, 's', 0, 1);
    expect_seen(3, 's', 0, 3);
    replica_end(replica);
}

/* Answers each of its own messages by one more, down to 0. */
static void react_by_counting_down(struct tn_log *log, const struct tn_log_event *event,
                                   struct tn_log_effects *effects)
{
    uint64_t left = event->kind == TN_LOG_EVENT_READ      ? event->number
                    : event->kind == TN_LOG_EVENT_MESSAGE ? event->message->id - 1
                                                          : 0;
    if (left > 0) {
        add_message(effects, left, SELF_BIT, 0, 2);
        for (uint32_t i = 1; i <= 2; i++) { /* the machine lets go of what it has shown */
            refer(i, 1);
            effects->forgets[effects->forgets_count++] = handles[i];
        }
    }
    (void)log;
}

static void messages_to_itself_are_handled_in_the_same_turn(void **state)
{
    (void)state;
    struct tn__replica *replica = replica_with(1, 0, react_by_counting_down);
    give(replica, 0, 5000); /* more than the loop has room for at once */
    assert_int_equal(seen_count, 5000);
    expect_seen(4999, 'm', 0, 1);
    assert_int_equal(tn__replica_dropped(replica), 0);
    replica_end(replica);
}

/* ---- Failure and room ------------------------------------------------------------------------ */

static void V2_what_waited_for_a_failed_write_is_never_said(void **state)
{
    (void)state;
    struct tn__replica *replica = replica_new(4);
    for (uint32_t i = 0; i < 2; i++) {
        logs[i].react = react_with_everything;
        assert_int_equal(add(replica, i, &logs[i]), TN_OK);
        give(replica, i, 0);
    }
    seen_count = 0;
    tn__replica_disk(replica, TN_LOG_DISK_FAILED, 7, 1);
    assert_int_equal(seen_count, 0);
    assert_true(logs[0].failed && logs[1].failed);
    assert_int_equal(tn__replica_dropped(replica), 2);
    replica_end(replica);
}

static void react_with_a_page(struct tn_log *log, const struct tn_log_event *event,
                              struct tn_log_effects *effects)
{
    if (event->kind == TN_LOG_EVENT_READ) {
        if (log->writes == 0) {
            add_record(log, effects);
        }
        add_message(effects, event->number, OTHERS, 1, 1000);
        for (uint32_t i = 0; i < 63; i++) {
            refer(i + 1, 1); /* held by the machine while it shows them, here for good */
            effects->forgets[effects->forgets_count++] = handles[i + 1];
        }
    }
}

static void more_held_entries_than_there_is_room_for_are_dropped_and_counted(void **state)
{
    (void)state;
    struct tn__replica *replica = replica_with(1, 0, react_with_a_page);
    for (uint64_t i = 0; i < 20; i++) {
        give(replica, 0, i * 1000);
    }
    assert_int_equal(tn__replica_dropped(replica), 12);
    seen_count = 0;
    written(replica, 0, 1);
    assert_int_equal(seen_count, 8);
    for (uint32_t i = 0; i < 8; i++) {
        expect_seen(i, 's', 0, i * 1000ULL);
        assert_int_equal(seen[i].count, 1000);
    }
    replica_end(replica);
}

static void more_held_messages_than_there_is_room_for_are_dropped_and_counted(void **state)
{
    (void)state;
    struct tn__replica *replica = replica_with(1, 0, react_with_a_vote);
    uint32_t given = 0;
    while (tn__replica_dropped(replica) < 5) {
        give(replica, 0, 0);
        given++;
        assert_true(given < SEEN_MAX);
    }
    seen_count = 0;
    written(replica, 0, given);
    assert_int_equal(seen_count, given - 5);
    replica_end(replica);
}

/* ---- Groups ---------------------------------------------------------------------------------- */

static void groups_are_found_by_id_and_their_number_is_bounded(void **state)
{
    (void)state;
    struct tn__replica *replica = replica_new(3);
    assert_null(tn__replica_here(replica, 9));
    assert_int_equal(add(replica, 9, &logs[9]), TN_OK);
    assert_int_equal(add(replica, 2, &logs[2]), TN_OK);
    assert_int_equal(add(replica, 2, &logs[2]), TN_ERROR_INVALID);
    assert_int_equal(add(replica, 65535, &logs[4]), TN_OK);
    assert_int_equal(add(replica, 1, &logs[1]), TN_ERROR_FULL);
    assert_ptr_equal(tn__replica_here(replica, 9)->log, &logs[9]);
    assert_ptr_equal(tn__replica_here(replica, 2)->log, &logs[2]);
    assert_ptr_equal(tn__replica_here(replica, 65535)->log, &logs[4]);
    (void)tn__replica_remove(replica, 9, 5, 1);
    assert_null(tn__replica_here(replica, 9));
    assert_int_equal(add(replica, 1, &logs[1]), TN_OK);
    replica_end(replica);
}

static void
a_group_that_left_with_writes_under_way_keeps_its_id_until_they_are_reported(void **state)
{
    (void)state;
    struct tn__replica *replica = replica_with(2, 0, react_with_everything);
    give(replica, 0, 0);
    give(replica, 0, 0);
    (void)tn__replica_remove(replica, 0, 5, 1);
    tn__replica_check(replica);
    assert_int_equal(tn__replica_dropped(replica), 2);
    assert_int_equal(add(replica, 0, &logs[1]), TN_ERROR_BUSY);
    written(replica, 0, 1);
    assert_int_equal(add(replica, 0, &logs[1]), TN_ERROR_BUSY);
    written(replica, 0, 2);
    assert_int_equal(logs[0].written, 0);
    assert_int_equal(add(replica, 0, &logs[1]), TN_OK);
    assert_int_equal(logs[1].steps, 0);
    replica_end(replica);
}

static void what_comes_for_a_group_that_is_not_here_gives_its_references_back(void **state)
{
    (void)state;
    struct tn__replica *replica = replica_new(2);
    struct tn_log_entry entries[2] = {{.slot = 1, .value = {.handle = handles[4]}}, {.slot = 2}};
    refer(4, 1);
    struct tn_log_event event = {
        .kind = TN_LOG_EVENT_PROPOSE, .entries = entries, .entries_count = 2};
    tn__replica_log(replica, 1, &event);
    assert_int_equal(references(4), 0);
    written(replica, 1, 5);
    replica_end(replica);
}

/* ---- Timers ---------------------------------------------------------------------------------- */

static void react_to_timers_by_waiting(struct tn_log *log, const struct tn_log_event *event,
                                       struct tn_log_effects *effects)
{
    (void)effects;
    log->deadline = event->kind == TN_LOG_EVENT_TIMER  ? event->now + 1000 + log->id
                    : event->kind == TN_LOG_EVENT_READ ? event->number
                                                       : log->deadline;
}

static void the_earliest_deadline_of_all_groups_is_known(void **state)
{
    (void)state;
    struct tn__replica *replica = replica_new(TN_GROUPS_MAX);
    uint64_t random = 1;
    for (uint32_t i = 0; i < TN_GROUPS_MAX; i++) {
        logs[i].react = react_to_timers_by_waiting;
        logs[i].deadline = 100 + tn__random_below(&random, 1000);
        assert_int_equal(add(replica, i, &logs[i]), TN_OK);
    }
    for (uint32_t round = 0; round < 3000; round++) {
        tn_time earliest = TN_TIME_NEVER;
        for (uint32_t i = 0; i < TN_GROUPS_MAX; i++) {
            earliest = logs[i].deadline < earliest ? logs[i].deadline : earliest;
        }
        assert_int_equal(tn__replica_log_deadline(replica), earliest);
        seen_count = 0;
        if (tn__random_below(&random, 2) == 0) {
            assert_false(tn__replica_log_timers(replica, earliest, round, TN_GROUPS_MAX));
            assert_true(seen_count >= 1);
        } else {
            uint32_t group = (uint32_t)tn__random_below(&random, TN_GROUPS_MAX);
            give(replica, group,
                 tn__random_below(&random, 3) == 0 ? TN_TIME_NEVER
                                                   : earliest + tn__random_below(&random, 500));
        }
    }
    replica_end(replica);
}

static void a_group_with_work_left_over_does_not_keep_the_others_waiting(void **state)
{
    (void)state;
    struct tn__replica *replica = replica_new(4);
    for (uint32_t i = 0; i < 4; i++) {
        logs[i].react = i == 0 ? NULL : react_to_timers_by_waiting; /* 0 is due for ever */
        logs[i].deadline = i;
        assert_int_equal(add(replica, i, &logs[i]), TN_OK);
    }
    assert_true(tn__replica_log_timers(replica, 10, 1, 3));
    assert_int_equal(seen_count, 3);
    assert_true(tn__replica_log_timers(replica, 10, 1, 3));
    assert_int_equal(seen_count, 5); /* group 0 again, and group 3 */
    expect_seen(4, 't', 3, 10);
    (void)tn__replica_remove(replica, 0, 5, 1);
    assert_int_equal(tn__replica_log_deadline(replica), 1011);
    replica_end(replica);
}

/* ---- Random histories against a plain list --------------------------------------------------- */

/* What was said in one group: message ids with the write each waits for. */
struct said {
    uint32_t group;
    uint64_t id;
    uint64_t after;
    bool gone;
};
static struct said said[SEEN_MAX];
static uint32_t said_count;
static uint64_t said_random;

static void react_by_chance(struct tn_log *log, const struct tn_log_event *event,
                            struct tn_log_effects *effects)
{
    if (event->kind != TN_LOG_EVENT_READ) {
        return;
    }
    if (log->writes == 0 || tn__random_below(&said_random, 2) == 0) {
        add_record(log, effects);
    }
    for (uint64_t i = tn__random_below(&said_random, 3); i > 0; i--) {
        uint64_t after = tn__random_below(&said_random, log->writes + 1);
        said[said_count] = (struct said){log->id, said_count * 100, after, false};
        refer(1, 1);
        add_message(effects, said_count * 100, OTHERS, after,
                    (uint32_t)tn__random_below(&said_random, 2));
        effects->forgets[effects->forgets_count++] = handles[1];
        said_count++;
    }
}

/* Each message leaves at once or when its write is reported, in the order of saying, once. */
static void expect_gone(uint32_t group, uint64_t durable)
{
    for (uint32_t i = 0, at = 0; i < said_count; i++) {
        if (said[i].gone || said[i].group != group || said[i].after > durable) {
            continue;
        }
        while (at < seen_count && seen[at].what != 's') {
            at++;
        }
        assert_true(at < seen_count);
        expect_seen(at, 's', group, said[i].id);
        said[i].gone = true;
        at++;
    }
}

static void each_message_leaves_once_and_when_its_write_is_durable(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct tn__replica *replica = replica_new(8);
        uint64_t durable[8] = {0};
        said_count = 0;
        said_random = seed;
        for (uint32_t i = 0; i < 8; i++) {
            logs[i].react = react_by_chance;
            assert_int_equal(add(replica, i, &logs[i]), TN_OK);
        }
        for (uint32_t round = 0; round < 300; round++) {
            uint32_t group = (uint32_t)tn__random_below(&said_random, 8);
            seen_count = 0;
            if (tn__random_below(&said_random, 3) != 0) {
                give(replica, group, 0);
            } else if (logs[group].writes > durable[group]) {
                durable[group] +=
                    1 + tn__random_below(&said_random, logs[group].writes - durable[group]);
                written(replica, group, durable[group]);
            }
            expect_gone(group, durable[group]);
        }
        for (uint32_t i = 0; i < 8; i++) {
            (void)tn__replica_remove(replica, i, 5, 1);
        }
        replica_end(replica);
    }
}

/* ---- Sweeps ---------------------------------------------------------------------------------- */

static void react_with_a_record(struct tn_log *log, const struct tn_log_event *event,
                                struct tn_log_effects *effects)
{
    if (event->kind == TN_LOG_EVENT_READ) {
        add_record(log, effects);
    }
}

/* The batch also names a group that was never here (20), and one that has left (7). */
static void a_batch_is_one_event_that_fetches_each_group_before_its_step(void **state)
{
    (void)state;
    struct tn__replica *replica = replica_new(16);
    struct tn__replica_write writes[13];
    for (uint32_t id = 0; id < 12; id++) {
        logs[id].react = react_with_a_record;
        assert_int_equal(add(replica, id, &logs[id]), TN_OK);
        give(replica, id, 0);
        writes[id + (id >= 5)] = (struct tn__replica_write){.group = id, .write = 1};
    }
    writes[5] = (struct tn__replica_write){.group = 20, .write = 1};
    assert_int_equal(tn__replica_remove(replica, 7, 6, 1), 1);
    tn__replica_written(replica, writes, 13, 6, 1);
    for (uint32_t id = 0; id < 12; id++) {
        assert_int_equal(logs[id].written, id == 7 ? 0 : 1);
        assert_int_equal(logs[id].fetched_before_step, id < 3 || id == 7 ? 0 : 2);
    }
    assert_int_equal(add(replica, 7, &logs[7]), TN_OK); /* its id is free again */
    replica_end(replica);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(effects_are_carried_out_in_the_order_of_the_contract),
        cmocka_unit_test(N3_an_own_vote_is_not_counted_before_its_own_write_is_durable),
        cmocka_unit_test(a_message_waits_for_its_own_write_only),
        cmocka_unit_test(messages_to_itself_are_handled_in_the_same_turn),
        cmocka_unit_test(V2_what_waited_for_a_failed_write_is_never_said),
        cmocka_unit_test(more_held_entries_than_there_is_room_for_are_dropped_and_counted),
        cmocka_unit_test(more_held_messages_than_there_is_room_for_are_dropped_and_counted),
        cmocka_unit_test(groups_are_found_by_id_and_their_number_is_bounded),
        cmocka_unit_test(
            a_group_that_left_with_writes_under_way_keeps_its_id_until_they_are_reported),
        cmocka_unit_test(what_comes_for_a_group_that_is_not_here_gives_its_references_back),
        cmocka_unit_test(the_earliest_deadline_of_all_groups_is_known),
        cmocka_unit_test(a_group_with_work_left_over_does_not_keep_the_others_waiting),
        cmocka_unit_test(each_message_leaves_once_and_when_its_write_is_durable),
        cmocka_unit_test(a_batch_is_one_event_that_fetches_each_group_before_its_step),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
