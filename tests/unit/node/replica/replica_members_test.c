/* What a replica does with the members that it hears of. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/replica/replica.h"
#include "support/replica_world.h"

static const struct tn__memory heap = {.allocate = test_allocate};

static void write_nothing(void *context, const struct tn_record *record)
{
    tn_maybe(context == NULL || record == NULL);
}

static void ignore_notice(void *context, const struct tn_notice *notice)
{
    tn_maybe(context == NULL || notice == NULL);
}

static bool drop_frame(void *context, uint32_t member, enum tn__channel channel,
                       struct tn__buffer *frame)
{
    tn_maybe(context == NULL || member == channel || frame == NULL);
    return false;
}

static uint32_t told; /* versions of the members */

static void tell_members(void *context, const struct tn__roster *roster)
{
    tn_maybe(context);
    told = roster->version;
}

/* So many members have founded the cluster; the first three vote. */
static struct tn__roster found(uint16_t count)
{
    struct tn__roster roster = {.count = count,
                                .last_id = count,
                                .version = 1,
                                .voter_version = 1,
                                .founded = 1,
                                .founders = 7,
                                .voters = 7,
                                .cluster_id = {1}};
    for (uint32_t i = 0; i < count; i++) {
        roster.ids[i] = (tn_node_id)(i + 1);
        roster.since[i] = 1;
        roster.names[i][0] = roster.addresses[i][0] = (char)('a' + i);
    }
    return roster;
}

static void *aligned(size_t bytes)
{
    void *memory = aligned_alloc(64, (bytes + 63) / 64 * 64);
    assert_non_null(memory);
    return memset(memory, 0, bytes);
}

static void *lease_memory;

static struct tn__replica *make(const struct tn__roster *roster, uint32_t self)
{
    static struct tn_node_counters counters;
    struct tn_lease_options lease = {.tables_count = 1,
                                     .tables = {{.proposer_ns = TN_SECOND, .names_max = 4}},
                                     .restart_word = 1ULL << 32};
    tn__members_begin_leases(roster, self, &lease);
    assert_int_equal(tn_lease_options_complete(&lease, NULL, 0), 0);
    lease_memory = aligned(tn_lease_size(&lease));
    struct tn__replica_options options = {
        .frames = {.restart_word = 1ULL << 32,
                   .members_count = roster->count,
                   .self = self,
                   .counters = &counters,
                   .memory = &heap},
        .world = {.send = drop_frame,
                  .write_node_file = write_nothing,
                  .notify_lease = ignore_notice,
                  .members = tell_members},
        .lease = tn_lease_init(lease_memory, &lease, 1),
    };
    memcpy(options.frames.members, roster->ids, sizeof(roster->ids));
    struct tn__replica *replica = tn__replica_init(aligned(tn__replica_size(0)), &options);
    tn__replica_begin_members(replica, roster, "", 1, 1);
    return replica;
}

static void end(struct tn__replica *replica)
{
    tn__replica_free(replica);
    free(replica);
    free(lease_memory);
}

/* The member has left, and hears who has got its place: that changes nothing for it. */
static void J10_a_member_that_has_left_learns_no_later_members(void **state)
{
    (void)state;
    struct tn__roster roster = found(3);
    struct tn__replica *replica = make(&roster, 2);
    roster.version = 2;
    roster.voters = 3;
    roster.voter_version = 2;
    roster.count = 2;
    roster.ids[2] = 0;
    tn__replica_learn_members(replica, &roster, 2, 1);
    assert_int_equal(told, 2);
    roster.count = 3;
    for (roster.version = 3; roster.version < 5; roster.version++) {
        roster.ids[2] = 4;
        roster.since[2] = 3;
        tn__replica_learn_members(replica, &roster, roster.version, 1);
    }
    assert_int_equal(told, 2);
    end(replica);
}

static void only_voters_make_a_majority(void **state)
{
    (void)state;
    struct tn__roster roster = found(5);
    struct tn__replica *replica = make(&roster, 0);
    const struct tn__program program = {
        .known = TN_FEATURE_LEVEL, .level = TN_FEATURE_LEVEL, .has_disk = true};
    tn__replica_connected(replica, 3, 1, 1, &program, 2, 1);
    tn__replica_connected(replica, 4, 1, 1, &program, 2, 1);
    assert_false(tn__replica_has_quorum(replica));
    tn__replica_connected(replica, 1, 1, 1, &program, 2, 1);
    assert_true(tn__replica_has_quorum(replica));
    end(replica);
}

/* `bytes` has the note behind the room for a header. */
static enum tn__frame_fault take_note(struct tn__replica *replica, uint32_t member,
                                      const uint8_t *bytes, size_t length)
{
    const struct tn__frame_header header = {.kind = TN_FRAME_NOTE,
                                            .length = TN_FRAME_HEADER_BYTES + (uint32_t)length,
                                            .sender = (tn_node_id)(member + 1)};
    return tn__replica_frame(replica, member, bytes, &header, replica->now, 1);
}

/* A health report, and the group report that follows it. */
static enum tn__frame_fault report(struct tn__replica *replica, uint32_t member, uint32_t troubles,
                                   tn_member_set unreached)
{
    uint8_t bytes[TN_FRAME_HEADER_BYTES + TN_GROUP_REPORT_BYTES_MAX];
    uint8_t *note = bytes + TN_FRAME_HEADER_BYTES;
    size_t length =
        tn__health_note_write(note, troubles, replica->frames.options.members, unreached);
    assert_int_equal(take_note(replica, member, bytes, length), TN_FRAME_FAULT_NONE);
    length = tn__group_report_begin(note, replica->members.roster.version, 0);
    return take_note(replica, member, bytes, length);
}

static bool may_stop(const struct tn__replica *replica, uint32_t member)
{
    return (tn__replica_may_stop(replica) >> member & 1U) != 0;
}

static void a_member_with_a_trouble_counts_as_absent(void **state)
{
    (void)state;
    const struct tn__roster roster = found(3);
    const struct tn__program program = {
        .known = TN_FEATURE_LEVEL, .level = TN_FEATURE_LEVEL, .has_disk = true};
    struct tn__replica *replica = make(&roster, 0);
    tn__replica_connected(replica, 1, 1, 1, &program, 2, 1);
    tn__replica_connected(replica, 2, 1, 1, &program, 2, 1);
    assert_int_equal(tn__replica_troubles(replica, 0), TN_TROUBLE_RESTART_WAIT);
    tn__replica_report_health(replica, TN_TROUBLE_BACKUP, 60 * TN_SECOND, 1);
    assert_int_equal(tn__replica_troubles(replica, 0), TN_TROUBLE_BACKUP);
    assert_false(may_stop(replica, 1)); /* c has not reported yet */
    assert_int_equal(report(replica, 1, 0, 0), TN_FRAME_FAULT_NONE);
    for (uint32_t trouble = 1; trouble < TN_TROUBLES_END; trouble <<= 1) {
        if (trouble != TN_TROUBLE_UNKNOWN) {
            assert_int_equal(report(replica, 2, trouble, 0), TN_FRAME_FAULT_NONE);
            assert_int_equal(may_stop(replica, 1),
                             (tn__troubles_effects(trouble) & TN_EFFECT_ABSENT) == 0);
            assert_true(may_stop(replica, 2));
        }
    }
    assert_int_equal(report(replica, 2, 0, 0), TN_FRAME_FAULT_NONE);
    /* b and c do not reach each other, so they could not commit without a. */
    assert_true(may_stop(replica, 0));
    assert_int_equal(report(replica, 1, 0, 1U << 2), TN_FRAME_FAULT_NONE);
    assert_int_equal(report(replica, 2, 0, 1U << 1), TN_FRAME_FAULT_NONE);
    assert_false(may_stop(replica, 0));
    assert_true(may_stop(replica, 1) && may_stop(replica, 2));
    tn__replica_disconnected(replica, 2);
    tn__replica_connected(replica, 2, 2, 1, &program, replica->now, 1);
    assert_int_equal(tn__replica_troubles(replica, 2), TN_TROUBLE_UNKNOWN);
    end(replica);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(J10_a_member_that_has_left_learns_no_later_members),
        cmocka_unit_test(only_voters_make_a_majority),
        cmocka_unit_test(a_member_with_a_trouble_counts_as_absent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
