/* What of a peer is let in: whatever it sends, nothing is asserted on and nothing breaks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "support/log_cluster.h"

#define FAR (3600 * TN_SECOND)
#define MS TN_MILLISECOND

static struct log_cluster *led(void)
{
    struct log_cluster *cluster = cluster_new(3, NULL);
    cluster_tenure(cluster, 0, 1, FAR);
    cluster_run(cluster, cluster->now + 10 * MS);
    cluster_propose(cluster, 0, 3);
    cluster_run(cluster, cluster->now + TN_SECOND);
    return cluster;
}

static void counted_as_malformed(struct log_cluster *cluster, const struct tn_log_message *message,
                                 const struct tn_log_entry *entries)
{
    uint64_t before = cluster_counters(cluster, 0).malformed;
    cluster_forge_entries(cluster, 1, 0, message, entries);
    assert_int_equal(cluster_counters(cluster, 0).malformed, before + 1);
}

static struct tn_log_ballot ballot_of(struct log_cluster *cluster, uint32_t node, uint64_t token)
{
    return (struct tn_log_ballot){.token = token,
                                  .attempt = 1,
                                  .mode_number = 1,
                                  .node = (tn_node_id)(node + 1),
                                  .restart_word = cluster->nodes[node].options.restart_word};
}

static void nobody_speaks_under_anothers_ballot(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    const enum tn_log_message_kind kinds[] = {TN_LOG_PREPARE, TN_LOG_ACCEPT, TN_LOG_HEARTBEAT};
    struct tn_log_entry entry = {.slot = 4, .value = {.kind = TN_LOG_VALUE_NOOP}};
    for (uint32_t i = 0; i < 3; i++) {
        struct tn_log_message message = {.kind = (uint8_t)kinds[i], .slot = 1};
        message.entries_count = kinds[i] == TN_LOG_ACCEPT;
        message.ballot = ballot_of(cluster, 2, 9); /* the second says it is the third */
        counted_as_malformed(cluster, &message, &entry);
        message.ballot = ballot_of(cluster, 1, 9);
        message.ballot.restart_word++; /* another incarnation of itself */
        counted_as_malformed(cluster, &message, &entry);
        message.ballot = ballot_of(cluster, 1, 9);
        message.ballot.attempt = 0;
        counted_as_malformed(cluster, &message, &entry);
        message.ballot.attempt = UINT64_MAX; /* it would leave no room above */
        counted_as_malformed(cluster, &message, &entry);
    }
    cluster_free(cluster);
}

/* Each of these would outbid every leader to come. */
static void a_ballot_far_above_all_known_ones_shuts_no_leader_out(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    const struct tn_log_ballot beyond[] = {
        {.token = 1, .attempt = 1, .mode_number = 2},
        {.token = 1, .attempt = 1, .mode_number = UINT32_MAX},
        {.token = UINT64_MAX, .attempt = 1, .mode_number = 1},
        {.token = 1, .attempt = 1ULL << 62, .mode_number = 1},
        {.token = 2, .attempt = 1ULL << 40, .mode_number = 1},
    };
    for (uint32_t i = 0; i < sizeof(beyond) / sizeof(beyond[0]); i++) {
        struct tn_log_message message = {.kind = TN_LOG_PREPARE, .slot = 1};
        message.ballot = ballot_of(cluster, 1, beyond[i].token);
        message.ballot.attempt = beyond[i].attempt;
        message.ballot.mode_number = beyond[i].mode_number;
        cluster_forge(cluster, 1, 0, &message);
        cluster_forge(cluster, 1, 2, &message);
        struct tn_log_message abort = {.kind = TN_LOG_ABORT, .promised = message.ballot};
        abort.ballot = ballot_of(cluster, 0, 1);
        cluster_forge(cluster, 1, 0, &abort);
        cluster_propose(cluster, 0, 1);
        cluster_run(cluster, cluster->now + TN_SECOND);
        struct tn_log_status status;
        tn_log_status(cluster->nodes[2].log, cluster->now, &status);
        assert_int_equal(status.committed, 4 + i);
    }
    cluster_free(cluster);
}

static void runs_have_no_gaps_and_values_are_of_a_known_kind(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    struct tn_log_message message = {.kind = TN_LOG_ACCEPT, .entries_count = 2};
    struct tn_log_entry entries[2] = {{.slot = 4, .value = {.kind = TN_LOG_VALUE_NOOP}},
                                      {.slot = 6, .value = {.kind = TN_LOG_VALUE_NOOP}}};
    message.ballot = ballot_of(cluster, 1, 9);
    counted_as_malformed(cluster, &message, entries);
    entries[1].slot = 5;
    entries[1].value.kind = TN_LOG_VALUE_NONE;
    counted_as_malformed(cluster, &message, entries);
    entries[1].value.kind = 77;
    counted_as_malformed(cluster, &message, entries);
    entries[1].value = (struct tn_log_value){.kind = TN_LOG_VALUE_NOOP, .bytes = 5};
    counted_as_malformed(cluster, &message, entries);
    entries[0].slot = 0;
    entries[1] = (struct tn_log_entry){.slot = 1, .value = {.kind = TN_LOG_VALUE_NOOP}};
    counted_as_malformed(cluster, &message, entries);
    message.entries_count = 0;
    counted_as_malformed(cluster, &message, entries);
    message = (struct tn_log_message){.kind = TN_LOG_READ, .entries_count = 1};
    counted_as_malformed(cluster, &message, entries);
    message = (struct tn_log_message){.kind = TN_LOG_FETCHED, .entries_count = 1};
    counted_as_malformed(cluster, &message, entries); /* without the ballot it was accepted under */
    cluster_free(cluster);
}

static void ranges_are_ranges(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    struct tn_log_message message = {.kind = TN_LOG_ACCEPTED, .slot = 4, .slot_end = 4};
    message.ballot = log_cluster_status(cluster, 0).ballot;
    counted_as_malformed(cluster, &message, NULL);
    message.slot_end = 5; /* not proposed yet */
    counted_as_malformed(cluster, &message, NULL);
    message = (struct tn_log_message){.kind = TN_LOG_FETCH, .slot = 5, .slot_end = 5};
    counted_as_malformed(cluster, &message, NULL);
    message = (struct tn_log_message){.kind = TN_LOG_FETCH, .slot = 1, .slot_end = UINT64_MAX};
    counted_as_malformed(cluster, &message, NULL);
    message = (struct tn_log_message){.kind = TN_LOG_REFUSED, .id = 1, .count = 5000};
    counted_as_malformed(cluster, &message, NULL);
    message = (struct tn_log_message){.kind = TN_LOG_MESSAGE_KINDS_END};
    counted_as_malformed(cluster, &message, NULL);
    cluster_free(cluster);
}

static void one_ballot_and_slot_have_one_value(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    struct tn_log_message message = {.kind = TN_LOG_ACCEPT, .entries_count = 1};
    struct tn_log_entry entry = {.slot = 4, .value = {.kind = TN_LOG_VALUE_NOOP}};
    message.ballot = log_cluster_status(cluster, 0).ballot;
    cluster_forge_entries(cluster, 0, 1, &message, &entry);
    assert_int_equal(log_cluster_status(cluster, 1).proposed, 4);
    cluster_drop_all(cluster);
    entry.value = (struct tn_log_value){
        .kind = TN_LOG_VALUE_PAYLOAD, .bytes = cluster->value_bytes, .digest = 1};
    cluster_forge_entries(cluster, 0, 1, &message, &entry);
    assert_int_equal(cluster_counters(cluster, 1).malformed, 1);
    assert_int_equal(cluster->mail_count, 0); /* and it is not answered */
    cluster->cut = 7;
    cluster_free(cluster);
}

static void an_earlier_incarnation_is_late_and_nothing_more(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    uint64_t word = cluster->nodes[1].options.restart_word;
    cluster_crash(cluster, 1);
    log_cluster_start(cluster, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    struct tn_log_message read = {.kind = TN_LOG_READ, .id = 7};
    uint64_t now = cluster->nodes[1].options.restart_word;
    cluster->nodes[1].options.restart_word = word;
    cluster_forge(cluster, 1, 0, &read);
    assert_int_equal(cluster->mail_count, 0);
    assert_int_equal(cluster_count(cluster, 0, TN_LOG_NOTICE_INCIDENT), 0);
    cluster->nodes[1].options.restart_word = now;
    cluster_forge(cluster, 1, 0, &read);
    assert_int_equal(cluster->mail_count, 1); /* the present one is heard all the same */
    cluster_free(cluster);
}

/* Any field at random; those that decide how far it gets often from what is plausible. */
static void scribble(struct log_cluster *cluster, struct tn_log_message *message, uint32_t from)
{
    uint8_t *bytes = (uint8_t *)message;
    memset(message, 0, sizeof(*message));
    if (cluster_random(cluster, 4) == 0) {
        for (size_t i = 0; i < sizeof(*message); i++) {
            bytes[i] = (uint8_t)cluster_random(cluster, 256);
        }
    }
    message->kind = (uint8_t)cluster_random(cluster, TN_LOG_MESSAGE_KINDS_END + 1);
    message->flags = (uint8_t)cluster_random(cluster, 4);
    message->count = (uint32_t)cluster_random(cluster, 5);
    message->slot = cluster_random(cluster, 30);
    message->slot_end = cluster_random(cluster, 40);
    message->committed = cluster_random(cluster, 3) == 0 ? cluster_random(cluster, 30) : 0;
    message->retained = cluster_random(cluster, 30);
    message->accepted = cluster_random(cluster, 40);
    message->id = cluster_random(cluster, 10);
    message->stamp = cluster_random(cluster, 2) == 0 ? cluster_random(cluster, 10) : message->stamp;
    message->checksum_slot = 0; /* else it soon stops, and nothing more is tried */
    message->ballot = ballot_of(cluster, from, cluster_random(cluster, 4));
    message->promised =
        ballot_of(cluster, (uint32_t)cluster_random(cluster, 3), cluster_random(cluster, 4));
    message->entries_count = (uint32_t)cluster_random(cluster, 4);
    message->entries_first = 0;
}

static void scribble_entries(struct log_cluster *cluster, struct tn_log_entry *entries,
                             uint32_t count, uint32_t from)
{
    uint64_t slot = cluster_random(cluster, 30);
    memset(entries, 0, count * sizeof(*entries));
    for (uint32_t i = 0; i < count; i++) {
        entries[i].slot = cluster_random(cluster, 8) == 0 ? cluster_random(cluster, 60) : slot + i;
        entries[i].ballot = ballot_of(cluster, from, cluster_random(cluster, 4));
        entries[i].value.kind = (uint8_t)cluster_random(cluster, 5);
        if (entries[i].value.kind == TN_LOG_VALUE_PAYLOAD) {
            entries[i].value.bytes = 10;
            entries[i].value.digest = 40000 + (uint32_t)cluster_random(cluster, 100);
        }
    }
}

static void ceph_flaw_7_whatever_a_peer_sends_nothing_is_asserted_on(void **state)
{ /* An unexpected accept, a begin with another last slot, or a wrong sender ended the process. */
    (void)state;
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct tn_log_options base = {
            .window_slots = 8, .mode = seed % 2 == 0 ? TN_LOG_MODE_FREE : TN_LOG_MODE_LEASED};
        struct log_cluster *cluster = cluster_new(3, &base);
        cluster->cut = 7; /* only the first one lives; the others are what is made up */
        cluster->random = seed;
        for (uint32_t i = 0; i < 3000; i++) {
            struct tn_log_message message;
            struct tn_log_entry entries[4];
            uint32_t from = (uint32_t)cluster_random(cluster, 3);
            scribble(cluster, &message, from);
            scribble_entries(cluster, entries, message.entries_count, from);
            if (cluster->nodes[0].committed < 500) {
                cluster_forge_entries(cluster, from, 0, &message, entries);
            }
            if (cluster_random(cluster, 50) == 0) {
                cluster_tenure(cluster, 0, 1 + cluster_random(cluster, 4),
                               cluster->now + TN_SECOND);
            }
            if (cluster_random(cluster, 20) == 0) {
                cluster_propose(cluster, 0, 1);
                cluster_read(cluster, 0);
            }
            if (cluster_random(cluster, 10) == 0) {
                cluster->now += cluster_random(cluster, 300) * MS;
                cluster_fire(cluster, 0);
            }
        }
        cluster_free(cluster);
    }
}

#define SLOT_MAX (1ULL << 62)
#define PAYLOAD(length)                                                                            \
    {                                                                                              \
        .kind = TN_LOG_VALUE_PAYLOAD, .bytes = (length), .digest = 9                               \
    }
#define CHANGE(...)                                                                                \
    {                                                                                              \
        .kind = TN_LOG_VALUE_CONFIGURATION, .voters = 7, .version = 2, __VA_ARGS__                 \
    }

/* Each row is sent by member 1 to a follower. A ballot of {0} stands for the sender's own. */
static void each_field_is_accepted_up_to_its_limit(void **state)
{
    (void)state;
    const struct tn_log_value noop = {.kind = TN_LOG_VALUE_NOOP};
    const struct tn_log_ballot some = {.attempt = 1, .node = 1};
    const struct {
        bool is_sound;
        struct tn_log_message message;
        struct tn_log_entry entry;
    } rows[] = {
        {false, {.kind = 0}, {0}},
        {false, {.kind = TN_LOG_CHECKPOINT_ASK}, {0}},
        {false, {.kind = TN_LOG_CLOSING}, {0}},
        {true, {.kind = TN_LOG_READ, .retained = SLOT_MAX, .count = TN_LOG_RUN_MAX}, {0}},
        {false, {.kind = TN_LOG_READ, .retained = SLOT_MAX + 1}, {0}},
        {false, {.kind = TN_LOG_READ, .count = TN_LOG_RUN_MAX + 1}, {0}},
        {true, {.kind = TN_LOG_HEARTBEAT, .count = TN_LOG_RUN_MAX + 1}, {0}},
        {false, {.kind = TN_LOG_READ, .checksum_slot = 1}, {0}},
        {false, {.kind = TN_LOG_READ, .promised.reserved = 1}, {0}},
        {false, {.kind = TN_LOG_READ, .ballot = {.node = 2, .reserved = 1}}, {0}},
        {true, {.kind = TN_LOG_READ, .promised = {.token = TN_COUNTER_MAX}}, {0}},
        {false, {.kind = TN_LOG_READ, .promised = {.token = TN_COUNTER_MAX + 1}}, {0}},
        {true, {.kind = TN_LOG_READ, .promised = {.attempt = 1U << 28}}, {0}},
        {false, {.kind = TN_LOG_READ, .promised = {.token = 1, .attempt = (1U << 28) + 1}}, {0}},
        {false, {.kind = TN_LOG_PREPARE}, {0}},
        {false, {.kind = TN_LOG_ABORT}, {0}},
        {false, {.kind = TN_LOG_LEASE_GRANT, .ballot = some}, {0}},
        {false, {.kind = TN_LOG_LEASE_END, .ballot = some}, {0}},
        {true, {.kind = TN_LOG_ACCEPTED, .slot = 1, .slot_end = 2}, {0}},
        {false, {.kind = TN_LOG_ACCEPTED, .slot_end = 2}, {0}},
        {false, {.kind = TN_LOG_FETCH, .slot_end = 2}, {0}},
        {true, {.kind = TN_LOG_ASSIGNED, .id = 1, .count = 1}, {0}},
        {false, {.kind = TN_LOG_ASSIGNED, .id = 1}, {0}},
        {false, {.kind = TN_LOG_REFUSED, .count = 1}, {0}},
        {false, {.kind = TN_LOG_FORWARD, .id = 1}, {0}},
        {false, {.kind = TN_LOG_FORWARD}, {.value = PAYLOAD(1)}},
        {false, {.kind = TN_LOG_FORWARD, .id = 1}, {.value = noop}},
        {true, {.kind = TN_LOG_FORWARD, .id = 1}, {.value = PAYLOAD(TN_PAYLOAD_BYTES_MAX)}},
        {false, {.kind = TN_LOG_FORWARD, .id = 1}, {.value = PAYLOAD(TN_PAYLOAD_BYTES_MAX + 1)}},
        {true, {.kind = TN_LOG_FORWARD, .id = 1}, {.value = CHANGE(.mode = TN_LOG_MODE_FREE)}},
        {false, {.kind = TN_LOG_FORWARD, .id = 1}, {.value = CHANGE(.mode = 3)}},
        {false, {.kind = TN_LOG_FORWARD, .id = 1}, {.value = CHANGE(.bytes = 1)}},
        {true, {.kind = TN_LOG_FETCHED}, {SLOT_MAX - 1, some, noop}},
        {false, {.kind = TN_LOG_FETCHED}, {SLOT_MAX, some, noop}},
        {false, {.kind = TN_LOG_FETCHED}, {.slot = 4, .value = noop}},
        {true, {.kind = TN_LOG_PROMISE}, {4, some, noop}},
        {false, {.kind = TN_LOG_PROMISE}, {.slot = 4, .value = noop}},
        {false, {.kind = TN_LOG_HEARTBEAT}, {4, some, noop}},
    };
    struct log_cluster *cluster = led();
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct tn_log_message message = rows[i].message;
        message.ballot = message.ballot.node != 0 ? message.ballot : ballot_of(cluster, 1, 0);
        message.entries_count = rows[i].entry.value.kind != TN_LOG_VALUE_NONE;
        uint64_t before = cluster_counters(cluster, 2).malformed;
        cluster_forge_entries(cluster, 1, 2, &message, &rows[i].entry);
        if (cluster_counters(cluster, 2).malformed != before + !rows[i].is_sound) {
            fail_msg("row %zu", i);
        }
        assert_true(cluster_keeps_what_it_shows(cluster, 2));
    }
    cluster_free(cluster);
}

static void an_ignored_value_is_given_back_to_the_caller(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    const struct tn_log_entry entry = {4, ballot_of(cluster, 0, 1), PAYLOAD(1)};
    struct tn_log_message accept = {.kind = TN_LOG_ACCEPT, .entries_count = 1};
    const uint64_t tokens[] = {0, TN_COUNTER_MAX + 1}; /* below the promise, and too high */
    for (uint32_t i = 0; i < 2; i++) {
        accept.ballot = ballot_of(cluster, 1, tokens[i]);
        cluster_forge_entries(cluster, 1, 2, &accept, &entry);
        assert_true(cluster_keeps_what_it_shows(cluster, 2));
    }
    assert_int_equal(cluster_mails(cluster, TN_LOG_ABORT), 1);
    assert_int_equal(cluster_counters(cluster, 2).aborts, 1);
    accept.ballot = ballot_of(cluster, 2, 2);
    cluster_forge_entries(cluster, 2, 2, &accept, &entry); /* from itself */
    assert_true(cluster_keeps_what_it_shows(cluster, 2));
    const struct tn_log_message fetched = {.kind = TN_LOG_FETCHED, .entries_count = 1};
    cluster_forge_entries(cluster, 1, 0, &fetched, &entry); /* at the leader */
    assert_true(cluster_keeps_what_it_shows(cluster, 0));

    cluster_event(cluster, 2, TN_LOG_EVENT_STORE_FULL, 1);
    cluster_event(cluster, 1, TN_LOG_EVENT_WRITE_FAILED, 0);
    accept.ballot = entry.ballot;
    for (uint32_t node = 1; node <= 2; node++) {
        cluster_forge_entries(cluster, 0, node, &accept, &entry);
        cluster_forge_entries(cluster, 0, node, &fetched, &entry);
        assert_true(cluster_keeps_what_it_shows(cluster, node));
        assert_int_equal(log_cluster_status(cluster, node).proposed, 3);
    }
    cluster_propose(cluster, 1, 1); /* it has stopped */
    assert_int_equal(cluster->nodes[1].proposals[1].reason, TN_LOG_REASON_STOPPED);
    assert_true(cluster_keeps_what_it_shows(cluster, 1));
    cluster_free(cluster);
}

static void a_member_does_not_answer_its_own_requests(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    const uint8_t kinds[] = {TN_LOG_PREPARE, TN_LOG_HEARTBEAT, TN_LOG_FETCH,    TN_LOG_READ,
                             TN_LOG_RESOLVE, TN_LOG_RECALL,    TN_LOG_LEASE_ASK};
    for (size_t i = 0; i < sizeof(kinds); i++) {
        const struct tn_log_message message = {.kind = kinds[i],
                                               .ballot = ballot_of(cluster, 0, 2),
                                               .slot = 4,
                                               .slot_end = 5,
                                               .id = 1};
        uint64_t steps = cluster->steps;
        cluster_forge(cluster, 0, 0, &message);
        assert_int_equal(cluster->steps, steps + 1); /* an answer to itself would be another */
        assert_int_equal(cluster->mail_count, 0);
        assert_int_equal(log_cluster_status(cluster, 0).state, TN_LOG_STATE_ACTIVE);
    }
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nobody_speaks_under_anothers_ballot),
        cmocka_unit_test(runs_have_no_gaps_and_values_are_of_a_known_kind),
        cmocka_unit_test(ranges_are_ranges),
        cmocka_unit_test(a_ballot_far_above_all_known_ones_shuts_no_leader_out),
        cmocka_unit_test(one_ballot_and_slot_have_one_value),
        cmocka_unit_test(an_earlier_incarnation_is_late_and_nothing_more),
        cmocka_unit_test(ceph_flaw_7_whatever_a_peer_sends_nothing_is_asserted_on),
        cmocka_unit_test(each_field_is_accepted_up_to_its_limit),
        cmocka_unit_test(an_ignored_value_is_given_back_to_the_caller),
        cmocka_unit_test(a_member_does_not_answer_its_own_requests),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
