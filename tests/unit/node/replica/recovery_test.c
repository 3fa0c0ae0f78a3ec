/* What a start takes from a checkpoint and a damaged log. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/node_os/memory.h"
#include "node/replica/durable/leftovers.h"
#include "node/replica/durable/recovery.h"
#include "sim/world/sim_disk.h"

enum {
    GROUP = 3,
    RETAINED = 11,
    CHECKPOINT = 15,
    COMMITTED = 30,
    HIGHEST = 33,
};

struct log {
    struct tn__wal_report report;
    struct tn__recovery recovery;
    struct tn__recovery_group *group;
    struct tn_log_entry entries[HIGHEST + 1];
    struct tn__recovery_source source;
    struct tn__system_state state;
};

static int read_entry(void *context, uint32_t key, uint64_t slot, const struct tn_log_entry **entry,
                      const void **bytes)
{
    struct log *log = context;
    assert_int_equal(key, GROUP);
    assert_in_range(slot, RETAINED, HIGHEST);
    *entry = &log->entries[slot];
    *bytes = NULL;
    return log->entries[slot].slot == slot ? 0 : TN_ERROR_NOT_FOUND;
}

/* A log of no-ops under different digests, truncated below RETAINED. */
static void make(struct log *log)
{
    *log = (struct log){.report = {.damaged = 1, .lost = 1}};
    assert_int_equal(tn__recovery_init(&log->recovery, &tn__memory_heap, 8, &log->report), 0);
    struct tn__wal_visitor visitor = tn__recovery_visitor(&log->recovery);
    uint64_t checksum = 0;
    struct tn_log_options options = {
        .nodes_count = 3, .nodes = {1, 2, 3}, .window_slots = 16, .restart_word = 5ULL << 32};
    assert_int_equal(tn_log_options_complete(&options, NULL, 0), 0);
    tn__system_state_init(&log->state, &tn__memory_heap, &options, 10);
    for (uint64_t slot = 1; slot <= HIGHEST; slot++) {
        struct tn_log_entry *entry = &log->entries[slot];
        *entry = (struct tn_log_entry){.slot = slot, .value = {.kind = TN_LOG_VALUE_PAYLOAD}};
        entry->ballot = (struct tn_log_ballot){.attempt = 1, .node = 1, .restart_word = 1};
        entry->value.bytes = 8;
        entry->value.digest = (uint32_t)(1000 + slot);
        checksum = slot <= COMMITTED ? tn_log_checksum(checksum, slot, &entry->value) : checksum;
        struct tn_log_record record = {
            .group = GROUP, .kind = TN_LOG_RECORD_ACCEPT, .entries_count = 1};
        assert_int_equal(visitor.record(visitor.context, &record, entry, NULL), 0);
        if (slot == CHECKPOINT) {
            log->state.slot = slot;
            log->state.checksum = checksum;
        }
    }
    log->group = tn__recovery_group(&log->recovery, GROUP);
    log->group->recovered = (struct tn_log_recovered){
        .committed = COMMITTED, .checksum = checksum, .retained = RETAINED, .damaged = 1};
    log->source =
        (struct tn__recovery_source){.context = log, .read = read_entry, .state = &log->state};
    tn__recovery_check(&log->recovery);
}

static struct tn_log_recovered begin(struct log *log)
{
    struct tn_log_recovered recovered;
    assert_int_equal(tn__recovery_begin(&log->recovery, log->group, &log->source, &recovered), 0);
    tn__recovery_free(&log->recovery);
    return recovered;
}

/* Only the checkpoint counts. */
static void must_be_fetched_again(struct log *log)
{
    uint64_t checksum = log->state.checksum;
    uint64_t slot = log->state.slot;
    struct tn_log_recovered recovered = begin(log);
    assert_int_equal(recovered.damaged, 1);
    assert_int_equal(recovered.damaged_upto, HIGHEST);
    assert_int_equal(recovered.committed, slot);
    assert_int_equal(recovered.checksum, checksum);
    assert_int_equal(recovered.retained, slot + 1);
    assert_int_equal(recovered.applied, slot);
}

static void W3_a_damaged_log_is_believed_if_it_leads_from_the_checkpoint(void **state)
{
    (void)state;
    struct log log;
    make(&log);
    struct tn_log_recovered recovered = begin(&log);
    assert_int_equal(recovered.committed, COMMITTED);
    assert_int_equal(recovered.retained, CHECKPOINT + 1); /* what is older was not compared */
    assert_int_equal(recovered.passed, CHECKPOINT);
    assert_int_equal(recovered.applied, CHECKPOINT);
    assert_int_equal(recovered.damaged, 1); /* what it voted may be lost */
}

static void W3_an_older_value_that_came_up_again_is_not_executed(void **state)
{
    (void)state;
    struct log log;
    make(&log);
    log.entries[COMMITTED - 3].value.digest ^= 1;
    must_be_fetched_again(&log);
}

/* E16: the log has been shortened, and the checkpoint is damaged or lost. */
static void K1_a_short_log_without_its_checkpoint_is_damaged(void **state)
{
    (void)state;
    struct log log;
    make(&log);
    log.report = (struct tn__wal_report){0};
    log.group->recovered.damaged = 0;
    log.state.slot = 0;
    log.state.checksum = 0;
    must_be_fetched_again(&log);
}

/* The log itself saw no damage. */
static void W3_a_log_without_its_last_committed_slot_is_damaged(void **state)
{
    (void)state;
    struct log log;
    make(&log);
    log.report = (struct tn__wal_report){0};
    log.group->recovered.damaged = 0;
    log.group->recovered.retained = COMMITTED + 1;
    must_be_fetched_again(&log);
}

/* The checkpoint is ahead of what the log knows to be committed. */
static void ahead(struct log *log, uint64_t known)
{
    make(log);
    log->report = (struct tn__wal_report){0};
    log->group->recovered =
        (struct tn_log_recovered){.committed = known, .checksum = 0, .retained = RETAINED};
    uint64_t checksum = 0;
    for (uint64_t slot = 1; slot <= known; slot++) {
        checksum = tn_log_checksum(checksum, slot, &log->entries[slot].value);
    }
    log->group->recovered.checksum = checksum;
}

static void K1_what_a_checkpoint_holds_is_committed(void **state)
{
    (void)state;
    struct log log;
    ahead(&log, CHECKPOINT - 2);
    struct tn_log_recovered recovered = begin(&log);
    assert_int_equal(recovered.committed, CHECKPOINT);
    assert_int_equal(recovered.retained, RETAINED);
    assert_int_equal(recovered.damaged, 0);
    /* Another value was chosen in a slot than the one accepted here: peers don't get it. */
    ahead(&log, CHECKPOINT - 2);
    log.entries[CHECKPOINT].value.digest ^= 1;
    recovered = begin(&log);
    assert_int_equal(recovered.committed, CHECKPOINT);
    assert_int_equal(recovered.retained, CHECKPOINT + 1);
    assert_int_equal(recovered.damaged, 0);
}

static void a_single_node_accepts_the_loss_of_the_end_only(void **state)
{
    (void)state;
    struct log log;
    struct tn_log_recovered recovered;
    make(&log);
    log.source.accepts_loss = true;
    recovered = begin(&log);
    assert_int_equal(recovered.committed, COMMITTED);
    assert_int_equal(recovered.damaged, 0);
    make(&log);
    log.source.accepts_loss = true;
    log.entries[COMMITTED - 3].slot = 0;
    assert_int_equal(tn__recovery_begin(&log.recovery, log.group, &log.source, &recovered),
                     TN_ERROR_DAMAGED);
    tn__recovery_free(&log.recovery);
}

static void find_change(struct log *log, uint64_t slot, uint32_t version)
{
    struct tn__wal_visitor visitor = tn__recovery_visitor(&log->recovery);
    const struct tn_log_record record = {
        .group = GROUP, .kind = TN_LOG_RECORD_ACCEPT, .entries_count = 1};
    struct tn_log_entry entry = {.slot = slot, .value = {.kind = TN_LOG_VALUE_NOOP}};
    if (version != 0) {
        entry.value = (struct tn_log_value){
            .kind = TN_LOG_VALUE_CONFIGURATION, .version = version, .voters = version};
    }
    assert_int_equal(visitor.record(visitor.context, &record, &entry, NULL), 0);
}

/* The change in slot 14 came before the one in slot 10 was in force. */
static void G2_a_change_that_was_refused_governs_nothing_after_a_restart(void **state)
{
    (void)state;
    struct log log;
    make(&log);
    log.report = (struct tn__wal_report){0};
    log.state.slot = 0;
    log.group->recovered =
        (struct tn_log_recovered){.committed = 100000, .checksum = 1, .retained = 1};
    find_change(&log, 14, 3);
    find_change(&log, 12, 2);
    find_change(&log, 10, 2);
    find_change(&log, 12, 0);     /* another value was chosen there */
    find_change(&log, 100001, 3); /* not committed */
    tn__recovery_check(&log.recovery);
    struct tn_log_recovered recovered = begin(&log);
    assert_int_equal(recovered.configurations.count, 1);
    assert_int_equal(recovered.configurations.list[0].version, 2);
    assert_int_equal(recovered.configurations.list[0].first_slot, 26);
}

/* E3: a member that restarts after many changes asks the members of today. */
static void G2_a_restart_does_not_go_back_to_the_first_members(void **state)
{
    (void)state;
    struct log log;
    make(&log);
    log.report = (struct tn__wal_report){0};
    log.state.slot = 0;
    log.group->recovered =
        (struct tn_log_recovered){.committed = 500000, .checksum = 1, .retained = 1};
    for (uint32_t version = 2; version <= 40; version++) {
        find_change(&log, 10000ULL * version, version);
    }
    find_change(&log, 499999, 41);
    struct tn_log_recovered recovered = begin(&log);
    assert_int_equal(recovered.configurations.count, 2);
    assert_int_equal(recovered.configurations.list[0].version, 40);
    assert_int_equal(recovered.configurations.list[1].version, 41);
    assert_int_equal(recovered.configurations.list[1].first_slot, 499999 + 16);
}

/* The group was closed just when a checkpoint of another member had been stored. */
static void G2_a_checkpoint_ahead_of_a_closed_group_has_the_members(void **state)
{
    (void)state;
    struct log log;
    ahead(&log, CHECKPOINT - 2);
    log.group->is_proven = true;
    log.group->recovered.configurations = log.state.configurations;
    log.state.configurations.list[0].version = 7;
    assert_int_equal(begin(&log).configurations.list[0].version, 7);
}

/* The lost part of the log may have had this very deletion, and votes in the next group. */
static void V4_who_may_have_lost_promises_has_no_vote_after_a_deletion(void **state)
{
    (void)state;
    for (uint32_t damaged = 0; damaged <= 2; damaged++) {
        struct log log;
        struct tn_log_record record;
        uint32_t deleted = 0;
        make(&log);
        log.report = (struct tn__wal_report){0};
        log.group->recovered.damaged = damaged;
        assert_int_equal(tn__recovery_delete(&log.recovery, GROUP, &record), 0);
        tn__recovery_written(&log.recovery, record.group, record.write);
        assert_int_equal(tn__recovery_settle(&log.recovery, GROUP, TN_LOG_DISK_SOUND, &deleted), 0);
        assert_int_equal(deleted, GROUP);
        assert_int_equal(log.group->key, GROUP + TN_GROUP_KEY_STEP);
        log.state.slot = 0;
        log.state.checksum = 0;
        struct tn_log_recovered recovered = begin(&log);
        assert_int_equal(recovered.damaged, damaged == 2 ? 2 : 0);
        assert_int_equal(recovered.committed, 0);
    }
}

/* The log is damaged, and its last record knows less than the checkpoint. The newest record
 * of slot 12 was lost, so an older value of it came up again. */
static void P1_a_damaged_log_behind_its_checkpoint_hands_on_nothing_unproven(void **state)
{
    (void)state;
    struct log log;
    ahead(&log, CHECKPOINT - 2);
    log.report = (struct tn__wal_report){.damaged = 1, .lost = 1};
    log.group->recovered.damaged = 1;
    log.entries[CHECKPOINT - 3].value.digest ^= 1;
    struct tn_log_recovered recovered = begin(&log);
    assert_int_equal(recovered.committed, CHECKPOINT);
    assert_int_equal(recovered.damaged, 1);
    assert_true(recovered.retained > CHECKPOINT - 3);
}

/* It differs from that of the others (C3). Then it is closed, and opened again. */
static void W3_a_damaged_group_that_was_stopped_stays_damaged(void **state)
{
    (void)state;
    struct log log;
    make(&log);
    struct tn_log_recovered recovered;
    assert_int_equal(tn__recovery_begin(&log.recovery, log.group, &log.source, &recovered), 0);
    assert_int_equal(recovered.damaged, 1);
    struct tn_log_options options = {
        .nodes_count = 3, .nodes = {1, 2, 3}, .window_slots = 16, .restart_word = 5ULL << 32};
    assert_int_equal(tn_log_options_complete(&options, NULL, 0), 0);
    void *memory = aligned_alloc(64, (tn_log_size(&options) + 63) / 64 * 64);
    memset(memory, 0, tn_log_size(&options));
    struct tn_log *machine = tn_log_init(memory, &options, &recovered, 1000);
    static struct tn_log_effects effects;
    struct tn_log_message heartbeat = {
        .kind = TN_LOG_HEARTBEAT,
        .from = 1,
        .committed = COMMITTED,
        .accepted = COMMITTED,
        .flags = TN_LOG_FLAG_DIVERGED,
        .ballot = {.attempt = 1, .token = 1, .node = 2, .restart_word = 7ULL << 32}};
    struct tn_log_event event = {.kind = TN_LOG_EVENT_MESSAGE,
                                 .from = 1,
                                 .now = 2000,
                                 .restart_word = 7ULL << 32,
                                 .message = &heartbeat};
    tn_log_step(machine, &event, &effects);
    struct tn_log_status status;
    tn_log_status(machine, 2000, &status);
    assert_int_equal(status.state, TN_LOG_STATE_STOPPED);
    tn__recovery_close(&log.recovery, GROUP, machine, 0, 2000);
    recovered = begin(&log);
    free(memory);
    assert_int_equal(recovered.damaged, 1);
}

static uint32_t payloads_given;

static uint64_t give_payload(void *context, const void *bytes, uint32_t count)
{
    (void)context;
    (void)bytes;
    (void)count;
    return ++payloads_given;
}

/* Returns how many of the accepted values the log machine gets. */
static uint32_t fill(struct log *log)
{
    log->source.give = give_payload;
    struct tn_log_recovered recovered;
    assert_int_equal(tn__recovery_begin(&log->recovery, log->group, &log->source, &recovered), 0);
    struct tn_log_options options = {
        .nodes_count = 3, .nodes = {1, 2, 3}, .window_slots = 16, .restart_word = 5ULL << 32};
    assert_int_equal(tn_log_options_complete(&options, NULL, 0), 0);
    void *memory = aligned_alloc(64, (tn_log_size(&options) + 63) / 64 * 64);
    memset(memory, 0, tn_log_size(&options));
    struct tn_log *machine = tn_log_init(memory, &options, &recovered, 1000);
    payloads_given = 0;
    assert_int_equal(tn__recovery_fill(log->group, &log->source, &recovered, machine), 0);
    tn__recovery_free(&log->recovery);
    free(memory);
    return payloads_given;
}

/* The middle one of three accepted values is lost. */
static uint32_t fill_around_a_gap(bool accepts_loss, uint64_t covered)
{
    struct log log;
    make(&log);
    log.entries[COMMITTED + 2].slot = 0;
    log.source.accepts_loss = accepts_loss;
    log.source.covered = covered;
    return fill(&log);
}

/* A leader has proposed the first two of three values again. The second one is a no-op. */
static uint32_t fill_around_a_no_op(tn_node_id leader)
{
    struct log log;
    make(&log);
    log.entries[COMMITTED + 1].ballot = log.entries[COMMITTED + 2].ballot =
        (struct tn_log_ballot){.attempt = 2, .node = leader, .restart_word = 1};
    log.entries[COMMITTED + 2].value = (struct tn_log_value){.kind = TN_LOG_VALUE_NOOP};
    log.source.accepts_loss = true;
    return fill(&log);
}

static void G4_a_crash_after_the_gap_is_filled_brings_no_dropped_value_back(void **state)
{
    (void)state;
    assert_int_equal(fill_around_a_no_op(1), 1);
    assert_int_equal(fill_around_a_no_op(2), 2); /* another member's no-op is no accepted loss */
}

static void G4_an_accepted_loss_drops_the_values_after_a_gap(void **state)
{
    (void)state;
    assert_int_equal(fill_around_a_gap(true, 0), 1);
    assert_int_equal(fill_around_a_gap(true, COMMITTED + 2), 2);
    assert_int_equal(fill_around_a_gap(false, 0), 2);
}

/* Remove the checkpoint of a deleted group, and lose power. `fail_at` is the number of the disk's
 * operation that fails: 1 lists, 2 unlinks, 3 syncs. */
static int remove_and_lose_power(uint64_t fail_at, bool *is_gone)
{
    struct tn__wal_report report = {0};
    struct tn__recovery recovery;
    assert_int_equal(tn__recovery_init(&recovery, &tn__memory_heap, 8, &report), TN_OK);
    tn__recovery_group(&recovery, GROUP)->key = GROUP + TN_GROUP_KEY_STEP;

    char name[TN_CHECKPOINT_NAME_BYTES];
    tn__checkpoint_name(name, GROUP, "");
    struct tn__sim_disk *disk = tn__sim_disk_new(1);
    struct tn__files files = tn__sim_disk_files(disk);
    tn__file directory;
    assert_int_equal(files.operations->open_directory(files.context, "data", true, &directory), 0);
    tn__sim_disk_put(disk, name, "state", 5);

    tn__sim_disk_arm(disk, &(struct tn__sim_disk_plan){.fail_at = fail_at});
    int error = tn__leftovers_remove(&recovery, files, directory);
    tn__sim_disk_restart(disk, TN_SIM_DISK_LOSE_ALL);
    uint64_t bytes;
    *is_gone = tn__sim_disk_peek(disk, name, &bytes) == NULL;
    tn__sim_disk_free(disk);
    tn__recovery_free(&recovery);
    return error;
}

static void V4_a_deleted_checkpoint_stays_deleted_after_a_power_loss(void **state)
{
    (void)state;
    bool is_gone;
    assert_int_equal(remove_and_lose_power(0, &is_gone), TN_OK);
    assert_true(is_gone);
}

static void a_removal_reports_a_directory_that_cannot_be_listed_or_synced(void **state)
{
    (void)state;
    bool is_gone;
    assert_int_equal(remove_and_lose_power(1, &is_gone), TN_ERROR_IO);
    assert_int_equal(remove_and_lose_power(2, &is_gone), TN_ERROR_IO); /* is a former log kept? */
    assert_int_equal(remove_and_lose_power(4, &is_gone), TN_ERROR_IO);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(W3_a_damaged_log_is_believed_if_it_leads_from_the_checkpoint),
        cmocka_unit_test(W3_an_older_value_that_came_up_again_is_not_executed),
        cmocka_unit_test(K1_a_short_log_without_its_checkpoint_is_damaged),
        cmocka_unit_test(W3_a_log_without_its_last_committed_slot_is_damaged),
        cmocka_unit_test(K1_what_a_checkpoint_holds_is_committed),
        cmocka_unit_test(a_single_node_accepts_the_loss_of_the_end_only),
        cmocka_unit_test(G2_a_change_that_was_refused_governs_nothing_after_a_restart),
        cmocka_unit_test(G2_a_restart_does_not_go_back_to_the_first_members),
        cmocka_unit_test(G2_a_checkpoint_ahead_of_a_closed_group_has_the_members),
        cmocka_unit_test(V4_who_may_have_lost_promises_has_no_vote_after_a_deletion),
        cmocka_unit_test(P1_a_damaged_log_behind_its_checkpoint_hands_on_nothing_unproven),
        cmocka_unit_test(W3_a_damaged_group_that_was_stopped_stays_damaged),
        cmocka_unit_test(G4_an_accepted_loss_drops_the_values_after_a_gap),
        cmocka_unit_test(G4_a_crash_after_the_gap_is_filled_brings_no_dropped_value_back),
        cmocka_unit_test(V4_a_deleted_checkpoint_stays_deleted_after_a_power_loss),
        cmocka_unit_test(a_removal_reports_a_directory_that_cannot_be_listed_or_synced),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
