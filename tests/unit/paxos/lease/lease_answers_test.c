/* What one machine answers to one message: every field, every silence, every count. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include <tenure/lease.h>

#include "paxos/lease/lease_query.h"
#include "paxos/lease/lease_view.h"

#include "paxos/lease/lease_times.h"
#include "support/lease_bench.h"

static void assert_answer(const struct tn_message *answer, enum tn_message_kind kind,
                          struct tn_ballot which)
{
    assert_non_null(answer);
    assert_int_equal(answer->kind, kind);
    assert_true(tn_ballot_equal(answer->ballot, which));
    assert_int_equal(answer->to, 1U << (tn_ballot_node(which) - 1)); /* to the asker alone */
    assert_int_equal(answer->configuration, 1);
    assert_int_equal(answer->after, 0);
    assert_int_equal(answer->name_bytes, 1);
}

static void A1_open_closed_and_rejected_say_what_the_asker_needs(void **state)
{
    (void)state;
    struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
    const struct tn_message *answer = say(bench, TN_MESSAGE_PREPARE, ballot(5, 2), "x");
    assert_answer(answer, TN_MESSAGE_PROMISE, ballot(5, 2));
    assert_true(tn_ballot_is_none(answer->lease));
    assert_int_equal(answer->flags, TN_MESSAGE_FENCED);
    assert_counted(bench, promises);

    answer = say(bench, TN_MESSAGE_PREPARE, ballot(4, 3), "x");
    assert_answer(answer, TN_MESSAGE_REJECTED, ballot(4, 3));
    assert_true(tn_ballot_equal(answer->promised, ballot(5, 2)));
    assert_int_equal(answer->remaining, 0);
    assert_counted(bench, rejected);

    answer = say(bench, TN_MESSAGE_ACCEPT, ballot(5, 2), "x");
    assert_answer(answer, TN_MESSAGE_ACCEPTED, ballot(5, 2));
    assert_int_equal(answer->flags, TN_MESSAGE_FENCED);
    assert_counted(bench, accepted);

    bench->now += TN_SECOND;
    answer = say(bench, TN_MESSAGE_PREPARE, ballot(9, 3), "x");
    assert_answer(answer, TN_MESSAGE_CLOSED, ballot(9, 3));
    assert_true(tn_ballot_equal(answer->lease, ballot(5, 2)));
    assert_int_equal(answer->remaining, bench->options.tables[0].acceptor_ns - TN_SECOND);
    assert_true(tn_ballot_is_none(answer->promised));
    assert_counted(bench, closed);

    answer = say(bench, TN_MESSAGE_PREPARE, ballot(6, 2), "x"); /* the owner renews */
    assert_answer(answer, TN_MESSAGE_PROMISE, ballot(6, 2));
    assert_true(tn_ballot_equal(answer->lease, ballot(5, 2)));
    assert_int_equal(answer->remaining, bench->options.tables[0].acceptor_ns - TN_SECOND);
    end(bench);
}

static void A2_a_refusal_says_what_is_promised_and_what_is_in_the_way(void **state)
{
    (void)state;
    struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
    say(bench, TN_MESSAGE_PREPARE, ballot(5, 2), "x");
    const struct tn_message *answer = say(bench, TN_MESSAGE_ACCEPT, ballot(4, 3), "x");
    assert_answer(answer, TN_MESSAGE_REFUSED, ballot(4, 3));
    assert_true(tn_ballot_equal(answer->promised, ballot(5, 2)));
    assert_true(tn_ballot_is_none(answer->lease));
    assert_counted(bench, refused);
    say(bench, TN_MESSAGE_ACCEPT, ballot(5, 2), "x");
    answer = say(bench, TN_MESSAGE_ACCEPT, ballot(7, 3), "x");
    assert_answer(answer, TN_MESSAGE_REFUSED, ballot(7, 3));
    assert_true(tn_ballot_equal(answer->lease, ballot(5, 2)));
    assert_int_equal(answer->remaining, bench->options.tables[0].acceptor_ns);
    end(bench);
}

static void A1_A2_a_copied_directory_gets_a_refusal_that_says_so(void **state)
{
    (void)state;
    struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
    say(bench, TN_MESSAGE_PREPARE, ballot(5, 2), "x");
    /* An earlier run of node 2, whose counter was used again: only its ballot can tell. */
    struct tn_ballot copy = {5 << 16 | 2, 1ULL << 32 | 9};
    for (uint32_t kind = TN_MESSAGE_PREPARE; kind <= TN_MESSAGE_ACCEPT;
         kind += TN_MESSAGE_ACCEPT - TN_MESSAGE_PREPARE) {
        struct tn_message message = about(bench, kind, copy, "x");
        step(bench, (struct tn_event){.kind = TN_EVENT_FRAME,
                                      .from = 1,
                                      .restart_word = copy.restart_word,
                                      .items = &message,
                                      .items_count = 1});
        assert_int_equal(bench->effects.messages_count, 1);
        const struct tn_message *answer = &bench->effects.messages[0];
        assert_answer(answer, kind == TN_MESSAGE_PREPARE ? TN_MESSAGE_REJECTED : TN_MESSAGE_REFUSED,
                      copy);
        assert_int_equal(answer->flags, TN_MESSAGE_FENCED | TN_MESSAGE_DUPLICATE);
        assert_true(tn_ballot_equal(answer->promised, ballot(5, 2)));
        assert_counted(bench, duplicates);
    }
    end(bench);
}

static void A3_a_release_frees_at_once_and_is_counted(void **state)
{
    (void)state;
    struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
    say(bench, TN_MESSAGE_ACCEPT, ballot(5, 2), "x");
    assert_null(say(bench, TN_MESSAGE_RELEASE, ballot(4, 2), "x"));
    assert_counted(bench, unmatched);
    assert_null(say(bench, TN_MESSAGE_RELEASE, ballot(5, 2), "x"));
    assert_counted(bench, cleared);
    assert_answer(say(bench, TN_MESSAGE_PREPARE, ballot(6, 3), "x"), TN_MESSAGE_PROMISE,
                  ballot(6, 3));
    end(bench);
}

/* Member 2 has renewed and released the name, and member 3 has got the others' promises. Its Accept
 * arrives here before that of the renewal. */
static void A2_the_release_of_a_refused_renewal_frees_the_name(void **state)
{
    (void)state;
    struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
    say(bench, TN_MESSAGE_ACCEPT, ballot(5, 2), "x");
    assert_answer(say(bench, TN_MESSAGE_ACCEPT, ballot(8, 3), "x"), TN_MESSAGE_REFUSED,
                  ballot(8, 3));
    for (uint64_t renewal = 6; renewal <= 7; renewal++) {
        assert_answer(say(bench, TN_MESSAGE_ACCEPT, ballot(renewal, 2), "x"), TN_MESSAGE_REFUSED,
                      ballot(renewal, 2));
    }
    assert_answer(say(bench, TN_MESSAGE_PREPARE, ballot(9, 3), "x"), TN_MESSAGE_CLOSED,
                  ballot(9, 3));
    assert_null(say(bench, TN_MESSAGE_RELEASE, ballot(7, 2), "x"));
    assert_answer(say(bench, TN_MESSAGE_PREPARE, ballot(10, 3), "x"), TN_MESSAGE_PROMISE,
                  ballot(10, 3));
    end(bench);
}

static void A4_in_the_restart_wait_there_is_no_answer_of_any_kind(void **state)
{
    (void)state;
    struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
    bench->now -= 1;
    assert_null(say(bench, TN_MESSAGE_PREPARE, ballot(5, 2), "x"));
    assert_counted(bench, waiting);
    assert_null(say(bench, TN_MESSAGE_ACCEPT, ballot(5, 2), "x"));
    assert_counted(bench, waiting);
    assert_null(say(bench, TN_MESSAGE_RELEASE, ballot(5, 2), "x"));
    assert_counted(bench, waiting);
    bench->now += 1;
    assert_non_null(say(bench, TN_MESSAGE_PREPARE, ballot(5, 2), "x"));
    end(bench);
}

static void A4_before_the_first_write_of_a_run_there_is_no_answer_either(void **state)
{
    (void)state;
    struct bench bench;
    start(&bench, 8, TN_OBSERVE_ONLINE);
    bench.now += bench.options.tables[0].restart_wait_ns;
    step(&bench, (struct tn_event){.kind = TN_EVENT_TIMER});
    assert_null(say(&bench, TN_MESSAGE_RELEASE, ballot(5, 2), "x"));
    assert_counted(&bench, waiting);
    step(&bench, (struct tn_event){.kind = TN_EVENT_WRITTEN, .write = 1});
    assert_null(say(&bench, TN_MESSAGE_RELEASE, ballot(5, 2), "x"));
    assert_counted(&bench, unmatched);
    free(bench.lease);
}

static void
F4_a_diskless_acceptor_answers_without_a_write_and_says_that_it_keeps_no_ceiling(void **state)
{
    (void)state;
    struct bench bench = {.now = TN_SECOND};
    start(&bench, 8, TN_OBSERVE_ONLINE);
    bench.options.diskless = 1;
    memset(bench.lease, 0, tn_lease_size(&bench.options));
    bench.lease = tn_lease_init(bench.lease, &bench.options, bench.now);
    bench.now += bench.options.tables[0].restart_wait_ns;
    step(&bench, (struct tn_event){.kind = TN_EVENT_TIMER});
    assert_int_equal(bench.effects.records_count, 0);
    const struct tn_message *answer = say(&bench, TN_MESSAGE_ACCEPT, ballot(5, 2), "x");
    assert_answer(answer, TN_MESSAGE_ACCEPTED, ballot(5, 2));
    assert_int_equal(answer->flags, 0);
    free(bench.lease);
}

static const struct tn_message *ask_in(struct bench *bench, uint32_t version)
{
    struct tn_message message = about(bench, TN_MESSAGE_PREPARE, ballot(5, 2), "x");
    message.configuration = version;
    return deliver(bench, message, 2);
}

static void execute(struct bench *bench, uint32_t version, tn_member_set voters)
{
    const struct tn_request record = {
        .kind = TN_REQUEST_VOTERS, .configuration = version, .voters = voters, .ceiling = 1 << 20};
    step(bench, (struct tn_event){.kind = TN_EVENT_REQUEST, .request = &record});
    bench->now += TN_SECOND;
    step(bench, (struct tn_event){.kind = TN_EVENT_TIMER});
}

static void J2_J4_a_node_votes_in_its_old_version_until_the_write_is_durable(void **state)
{
    (void)state;
    struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
    execute(bench, 2, 3);
    assert_int_equal(bench->effects.records_count, 1);
    assert_int_equal(bench->effects.records[0].configuration, 2);
    assert_int_equal(bench->effects.records[0].ceiling, (1 << 20) + TN_CEILING_STRIDE);
    uint64_t write = bench->effects.records[0].write;
    assert_non_null(ask_in(bench, 1));
    assert_null(ask_in(bench, 2));
    assert_counted(bench, configurations);
    step(bench, (struct tn_event){.kind = TN_EVENT_WRITE_FAILED, .write = write});
    assert_non_null(ask_in(bench, 1));
    bench->now += 2 * TN_SECOND;
    step(bench, (struct tn_event){.kind = TN_EVENT_TIMER}); /* F4: written again */
    assert_int_equal(bench->effects.records[0].configuration, 2);
    assert_true(bench->effects.records[0].ceiling >= (1 << 20) + TN_CEILING_STRIDE);
    write = bench->effects.records[0].write;
    step(bench, (struct tn_event){.kind = TN_EVENT_WRITTEN, .write = write});
    assert_int_equal(bench->effects.notices[0].token, 2);
    assert_int_equal(bench->effects.messages[0].kind, TN_MESSAGE_REPORT); /* J5 */
    assert_null(ask_in(bench, 1));
    assert_int_equal(ask_in(bench, 2)->configuration, 2);
    /* J6: a second record for a version is void. */
    execute(bench, 2, 5);
    assert_int_equal(bench->effects.records_count, 0);
    execute(bench, 3, 6); /* J10, E13: a removed member writes nothing, answers, and lets go */
    assert_int_equal(bench->effects.records_count, 0);
    assert_non_null(ask_in(bench, 2));
    struct tn_request acquire = {.kind = TN_REQUEST_ACQUIRE, .name_bytes = 1, .name = "y"};
    step(bench, (struct tn_event){.kind = TN_EVENT_REQUEST, .request = &acquire});
    assert_int_equal(bench->effects.messages_count, 0);
    end(bench);
}

/* What asked the former member of a place ends first. */
static void E12_an_answer_of_a_new_member_does_not_count_for_the_former_one(void **state)
{
    (void)state;
    struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
    struct tn_request acquire = {.kind = TN_REQUEST_ACQUIRE, .name_bytes = 1, .name = "x"};
    step(bench, (struct tn_event){.kind = TN_EVENT_REQUEST, .request = &acquire});
    struct tn_ballot asked = bench->effects.messages[0].ballot;
    struct tn_request record = {.kind = TN_REQUEST_VOTERS, .configuration = 2, .voters = 7};
    record.members_count = 3;
    memcpy(record.members, (const tn_node_id[]){1, 2, 4}, 3 * sizeof(tn_node_id));
    step(bench, (struct tn_event){.kind = TN_EVENT_REQUEST, .request = &record});
    struct tn_message promise = about(bench, TN_MESSAGE_PROMISE, asked, "x");
    assert_null(deliver(bench, promise, 2));
    assert_counted(bench, late);
    end(bench);
}

static void a_full_table_is_told_to_the_asker(void **state)
{
    (void)state;
    struct bench *bench = settled(1, TN_OBSERVE_ONLINE);
    say(bench, TN_MESSAGE_PREPARE, ballot(5, 2), "x");
    const struct tn_message *answer = say(bench, TN_MESSAGE_PREPARE, ballot(6, 3), "y");
    assert_answer(answer, TN_MESSAGE_REJECTED, ballot(6, 3));
    assert_int_equal(answer->flags, TN_MESSAGE_FULL);
    assert_int_equal(answer->name[0], 'y');
    assert_int_equal(answer->priority | answer->durations, 0);
    assert_true(tn_ballot_is_none(answer->promised)); /* the floor: nothing was dropped yet */
    assert_counted(bench, full);
    answer = say(bench, TN_MESSAGE_ACCEPT, ballot(6, 3), "y");
    assert_answer(answer, TN_MESSAGE_REFUSED, ballot(6, 3));
    assert_int_equal(answer->flags, TN_MESSAGE_FULL);
    assert_null(say(bench, TN_MESSAGE_RELEASE, ballot(6, 3), "y"));
    assert_counted(bench, full);
    assert_null(say(bench, TN_MESSAGE_LEARN, ballot(6, 3), "y"));
    assert_counted(bench, full);
    end(bench);
}

static void lock_and_release(struct bench *bench, uint64_t attempt, const char *name)
{
    const struct tn_ballot which = ballot(attempt, 2);
    assert_int_equal(say(bench, TN_MESSAGE_PREPARE, which, name)->kind, TN_MESSAGE_PROMISE);
    assert_int_equal(say(bench, TN_MESSAGE_ACCEPT, which, name)->kind, TN_MESSAGE_ACCEPTED);
    say(bench, TN_MESSAGE_LEARN, which, name);
    say(bench, TN_MESSAGE_RELEASE, which, name);
}

static bool remembers(const struct bench *bench, const char *name)
{
    struct tn_lease_view view;
    return tn_lease_who(bench->lease, 0, name, (uint32_t)strlen(name), bench->now, &view) == 0;
}

static void F2_a_full_table_drops_its_oldest_released_name(void **state)
{
    (void)state;
    struct bench *bench = settled(5, TN_OBSERVE_ONLINE);
    lock_and_release(bench, 1, "held");
    say(bench, TN_MESSAGE_ACCEPT, ballot(2, 3), "held");
    say(bench, TN_MESSAGE_RELEASE, ballot(3, 2), "held"); /* of another attempt */
    say(bench, TN_MESSAGE_LEARN, ballot(4, 3), "announced");
    say(bench, TN_MESSAGE_RELEASE, ballot(5, 2), "announced");
    lock_and_release(bench, 6, "wanted");
    struct tn_request acquire = {.kind = TN_REQUEST_ACQUIRE, .name = "wanted", .name_bytes = 6};
    step(bench, (struct tn_event){.kind = TN_EVENT_REQUEST, .request = &acquire});
    for (char name[2] = "a"; name[0] <= 'z'; name[0]++) {
        lock_and_release(bench, (uint64_t)name[0], name);
    }
    assert_true(remembers(bench, "y") && !remembers(bench, "x"));
    assert_true(remembers(bench, "held") && remembers(bench, "announced") &&
                remembers(bench, "wanted"));
    uint32_t listed = 0;
    struct tn_lease_view view;
    for (uint32_t at = 0; tn__lease_next_before(bench->lease, 0, &at, 5, bench->now, &view);) {
        listed++;
    }
    assert_int_equal(listed, 3);
    for (acquire.name_bytes = 1; acquire.name_bytes <= 2; acquire.name_bytes++) {
        assert_false(tn__lease_is_full(bench->lease, 0));
        step(bench, (struct tn_event){.kind = TN_EVENT_REQUEST, .request = &acquire});
        assert_counted(bench, attempts);
    }
    assert_true(tn__lease_is_full(bench->lease, 0));
    end(bench);
}

static void F2_a_name_that_makes_room_leaves_its_promise_and_its_time(void **state)
{
    (void)state;
    struct bench *bench = settled(1, TN_OBSERVE_ONLINE);
    lock_and_release(bench, 9, "x");
    bench->now += D_P / 4;
    say(bench, TN_MESSAGE_RELEASE, ballot(2, 3), "y");
    assert_false(remembers(bench, "x"));
    assert_int_equal(tn__lease_query_report(bench->lease, 0, "x", 1, bench->now).quiet_ns, D_P / 4);
    const struct tn_message *answer = say(bench, TN_MESSAGE_ACCEPT, ballot(8, 3), "x");
    assert_answer(answer, TN_MESSAGE_REFUSED, ballot(8, 3));
    assert_int_equal(answer->promised.counter, ballot(9, 2).counter);
    end(bench);
}

static void what_cannot_be_is_refused_and_counted(void **state)
{
    (void)state;
    struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
    struct tn_message message = about(bench, TN_MESSAGE_PREPARE, ballot(5, 2), "x");
    assert_null(deliver(bench, message, 3)); /* another's ballot */
    assert_counted(bench, misdirected);
    message.durations++;
    assert_null(deliver(bench, message, 2));
    assert_counted(bench, durations);
    assert_int_equal(bench->effects.notices[0].reason, TN_REASON_DURATIONS);
    message = about(bench, TN_MESSAGE_PREPARE, ballot(5, 2), "x");
    message.configuration = 0;
    assert_null(deliver(bench, message, 2));
    assert_counted(bench, configurations);
    assert_null(deliver(bench, about(bench, TN_MESSAGE_PROMISE, ballot(5, 2), "x"), 2));
    assert_counted(bench, misdirected); /* an answer to node 2 */
    assert_null(deliver(bench, about(bench, TN_MESSAGE_PROMISE, ballot(5, 1), "x"), 2));
    assert_counted(bench, late); /* an answer to nothing that was asked */
    struct tn_message wrong[6];
    for (uint32_t i = 0; i < 6; i++) {
        wrong[i] = about(bench, TN_MESSAGE_PREPARE, ballot(5, 2), "x");
    }
    wrong[0].kind = 0;
    wrong[1].kind = TN_MESSAGE_KINDS_END;
    wrong[2].table = 1;
    wrong[3].name_bytes = 0;
    wrong[4].name_bytes = TN_NAME_BYTES_MAX + 1;
    wrong[5].ballot.restart_word = UINT64_MAX;
    for (uint32_t i = 0; i < 6; i++) {
        assert_null(deliver(bench, wrong[i], 2));
        assert_counted(bench, malformed);
    }
    end(bench);
}

static void L1_hints_come_and_go_as_their_owner_says(void **state)
{
    (void)state;
    struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
    struct tn_message learn = about(bench, TN_MESSAGE_LEARN, ballot(5, 2), "x");
    learn.remaining = 100 * D_P; /* never believed for longer than a lease can last */
    learn.token = 77;
    assert_null(deliver(bench, learn, 2));
    assert_int_equal(bench->effects.notices_count, 1);
    const struct tn_notice *notice = &bench->effects.notices[0];
    assert_int_equal(notice->kind, TN_NOTICE_LEARNED);
    assert_int_equal(notice->node, 2);
    assert_int_equal(notice->token, 77);
    assert_int_equal(notice->remaining, D_P);
    assert_true(tn_ballot_equal(notice->ballot, ballot(5, 2)));
    struct tn_lease_view view;
    assert_int_equal(tn_lease_who(bench->lease, 0, "x", 1, bench->now, &view), 0);
    assert_int_equal(view.node, 2);
    assert_int_equal(view.certain | view.owned, 0);
    assert_int_equal(view.remaining, D_P);

    learn.ballot = ballot(6, 2); /* a renewal is no news */
    deliver(bench, learn, 2);
    assert_int_equal(bench->effects.notices_count, 0);
    say(bench, TN_MESSAGE_RELEASE, ballot(5, 2), "x"); /* of an older lease: nor is this */
    assert_int_equal(bench->effects.notices_count, 0);
    say(bench, TN_MESSAGE_RELEASE, ballot(6, 2), "x");
    assert_int_equal(bench->effects.notices_count, 1);
    assert_int_equal(bench->effects.notices[0].kind, TN_NOTICE_FREED);
    assert_int_equal(bench->effects.notices[0].node, 2);
    assert_true(tn_ballot_equal(bench->effects.notices[0].ballot, ballot(6, 2)));
    tn_lease_who(bench->lease, 0, "x", 1, bench->now, &view);
    assert_int_equal(view.node, 0);
    end(bench);
}

/* The owner of "x" that the machine names at `now`, after its timer has dropped unused names. */
static tn_node_id owner_at(struct bench *bench, tn_time now)
{
    struct tn_lease_view view;
    bench->now = now;
    step(bench, (struct tn_event){.kind = TN_EVENT_TIMER});
    (void)tn_lease_who(bench->lease, 0, "x", 1, now, &view);
    assert_int_equal(view.node != 0, view.remaining != 0);
    return view.node;
}

static void L1_a_hint_outlasts_the_lease_of_an_owner_with_a_slower_clock(void **state)
{
    (void)state;
    struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
    struct tn_message learn = about(bench, TN_MESSAGE_LEARN, ballot(5, 2), "x");
    learn.remaining = D_P;
    deliver(bench, learn, 2);
    tn_time over = bench->now + tn_lease_exclusion_ns(D_P, bench->options.drift_ppm);
    assert_int_equal(owner_at(bench, over - 1), 2);
    assert_int_equal(owner_at(bench, over), 0);

    deliver(bench, learn, 2);
    assert_int_equal(owner_at(bench, bench->now + D_P), 2);
    say(bench, TN_MESSAGE_RELEASE, ballot(5, 2), "x");
    assert_int_equal(owner_at(bench, bench->now), 0);
    end(bench);
}

/* No Accept has told this node of the longer time: a member without a vote gets none. */
static void L1_a_hint_outlasts_the_lease_of_an_owner_with_a_longer_lease_time(void **state)
{
    (void)state;
    struct bench *bench = malloc(sizeof(*bench));
    start(bench, 8, TN_OBSERVE_ONLINE);
    tn__lease_name_times(bench->lease);
    settle(bench);
    struct tn_message learn = about(bench, TN_MESSAGE_LEARN, ballot(5, 2), "x");
    learn.remaining = 4 * D_P;
    deliver(bench, learn, 2);
    tn_time heard_at = bench->now;
    assert_int_equal(owner_at(bench, heard_at + 4 * D_P), 2);
    assert_int_equal(owner_at(bench, heard_at + 5 * D_P), 0);
    end(bench);
}

static void L1_a_table_that_does_not_observe_keeps_no_hints(void **state)
{
    (void)state;
    struct bench *bench = settled(8, TN_OBSERVE_OWNER);
    struct tn_message learn = about(bench, TN_MESSAGE_LEARN, ballot(5, 2), "x");
    learn.remaining = D_P;
    deliver(bench, learn, 2);
    assert_int_equal(bench->effects.notices_count, 0);
    struct tn_lease_view view;
    assert_int_not_equal(tn_lease_who(bench->lease, 0, "x", 1, bench->now, &view), 0);
    say(bench, TN_MESSAGE_ACCEPT, ballot(5, 2), "x"); /* what was accepted is a hint as well */
    tn_lease_who(bench->lease, 0, "x", 1, bench->now, &view);
    assert_int_equal(view.node, 2);
    end(bench);
}

/* The renewed or opened lease of this node on "x", by answers of node 2. */
static void own(struct bench *bench)
{
    struct tn_request acquire = {.kind = TN_REQUEST_ACQUIRE, .name_bytes = 1, .name = "x"};
    acquire.priority = 2;
    step(bench, (struct tn_event){.kind = TN_EVENT_REQUEST, .request = &acquire});
    bench->now += bench->options.tables[0].back_off_ns * 3; /* H3: the second choice waits */
    step(bench, (struct tn_event){.kind = TN_EVENT_TIMER});
    assert_int_equal(bench->effects.messages_count, 1);
    struct tn_message prepare = bench->effects.messages[0];
    assert_int_equal(prepare.kind, TN_MESSAGE_PREPARE);
    assert_int_equal(prepare.to, 7);
    assert_int_equal(prepare.priority, 2);
    for (tn_node_id node = 2; node <= 3; node++) {
        deliver(bench, about(bench, TN_MESSAGE_PROMISE, prepare.ballot, "x"), node);
    }
    assert_int_equal(bench->effects.messages[0].kind, TN_MESSAGE_ACCEPT);
    for (tn_node_id node = 2; node <= 3; node++) {
        struct tn_message accepted = about(bench, TN_MESSAGE_ACCEPTED, prepare.ballot, "x");
        accepted.flags = TN_MESSAGE_FENCED;
        deliver(bench, accepted, node);
    }
    assert_int_equal(bench->effects.notices[0].kind, TN_NOTICE_OPENED);
    assert_int_equal(bench->effects.messages[0].kind, TN_MESSAGE_LEARN); /* P4 */
    assert_int_equal(bench->effects.messages[0].to, 6);
    assert_int_equal(bench->effects.messages[0].token, prepare.ballot.counter);
}

static void H3_an_owner_yields_to_a_preferred_asker_once_an_interval(void **state)
{
    (void)state;
    struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
    own(bench);
    struct tn_lease_view view;
    tn_lease_who(bench->lease, 0, "x", 1, bench->now, &view);
    deliver(bench, about(bench, TN_MESSAGE_ACCEPT, view.ballot, "x"), 1); /* its own acceptor */
    struct tn_message prepare = about(bench, TN_MESSAGE_PREPARE, ballot(900, 2), "x");
    prepare.priority = 2; /* no better */
    assert_int_equal(deliver(bench, prepare, 2)->kind, TN_MESSAGE_CLOSED);
    assert_int_equal(bench->effects.messages_count, 1);
    prepare.priority = 1;
    deliver(bench, prepare, 2);
    assert_int_equal(bench->effects.messages_count, 1); /* the program was told that it owns it */
    tn_lease_who(bench->lease, 0, "x", 1, bench->now, &view);
    assert_true(view.owned == 1 && view.leaving == 1);
    bench->now = view.deadline;
    step(bench, (struct tn_event){.kind = TN_EVENT_TIMER});
    const struct tn_message *release = &bench->effects.messages[0];
    assert_true(release->kind == TN_MESSAGE_RELEASE && release->successor == 2 && release->to == 7);
    tn_lease_who(bench->lease, 0, "x", 1, bench->now, &view);
    assert_true(view.owned == 0 && view.wanted == 1); /* it stands back, and stays a candidate */

    bench->now += D_P; /* the preferred one did not take it: owned again, and kept for a while */
    step(bench, (struct tn_event){.kind = TN_EVENT_TIMER});
    assert_int_equal(bench->effects.messages[0].kind, TN_MESSAGE_PREPARE);
    struct tn_ballot again = bench->effects.messages[0].ballot;
    for (uint32_t i = 0; i < 4; i++) {
        enum tn_message_kind kind = i < 2 ? TN_MESSAGE_PROMISE : TN_MESSAGE_ACCEPTED;
        deliver(bench, about(bench, kind, again, "x"), (tn_node_id)(2 + i % 2));
    }
    deliver(bench, about(bench, TN_MESSAGE_ACCEPT, again, "x"), 1);
    prepare.ballot = ballot(again.counter / 65536 + 9, 2);
    assert_int_equal(deliver(bench, prepare, 2)->kind, TN_MESSAGE_CLOSED);
    assert_int_equal(bench->effects.messages_count, 1);
    end(bench);
}

/* An attempt of this node; node 2, the owner, has `refused` it, and releases to `successor`. */
static struct tn_ballot cross(struct bench *bench, bool refused, tn_node_id successor)
{
    struct tn_request acquire = {.kind = TN_REQUEST_ACQUIRE, .name_bytes = 1, .name = "x"};
    step(bench, (struct tn_event){.kind = TN_EVENT_REQUEST, .request = &acquire});
    struct tn_ballot mine = bench->effects.messages[0].ballot;
    if (refused) {
        deliver(bench, about(bench, TN_MESSAGE_CLOSED, mine, "x"), 2);
    }
    struct tn_message release = about(bench, TN_MESSAGE_RELEASE, ballot(3, 2), "x");
    release.successor = successor;
    deliver(bench, release, 2);
    return mine;
}

static void H1_a_release_that_crosses_an_attempt_is_heard(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 8; i++) {
        struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
        tn_node_id successor = (tn_node_id)(i / 2);
        struct tn_ballot mine = cross(bench, i % 2 == 1, successor);
        tn_time wake = tn_lease_deadline(bench->lease);
        if (successor == 1) { /* named: it need not wait, and not for what it has not heard yet */
            assert_int_equal(bench->effects.messages[0].kind, TN_MESSAGE_PREPARE);
            assert_true(tn_ballot_compare(bench->effects.messages[0].ballot, mine) > 0);
        } else if (i != 0) { /* what refused it is no more; a node that is not named stands back */
            tn_time back_off = bench->options.tables[0].back_off_ns;
            tn_time least = successor == 0 ? 0 : back_off;
            assert_in_range(wake, bench->now + least, bench->now + back_off);
        } else { /* nothing is known against it: it goes on until it is time to repeat it */
            assert_int_equal(wake, bench->now + bench->options.tables[0].resend_ns);
            end(bench);
            continue;
        }
        bench->now = wake;
        step(bench, (struct tn_event){.kind = TN_EVENT_TIMER});
        assert_int_equal(bench->effects.messages[0].kind, TN_MESSAGE_PREPARE);
        assert_true(tn_ballot_compare(bench->effects.messages[0].ballot, mine) > 0);
        deliver(bench, about(bench, TN_MESSAGE_CLOSED, mine, "x"), 3);
        assert_counted(bench, late);
        end(bench);
    }
}

static void P5_the_wait_is_what_the_refusals_said_and_a_random_part(void **state)
{
    (void)state;
    struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
    struct tn_request acquire = {.kind = TN_REQUEST_ACQUIRE, .name_bytes = 1, .name = "x"};
    step(bench, (struct tn_event){.kind = TN_EVENT_REQUEST, .request = &acquire});
    struct tn_ballot mine = bench->effects.messages[0].ballot;
    assert_counted(bench, attempts);
    struct tn_message closed = about(bench, TN_MESSAGE_CLOSED, mine, "x");
    closed.lease = ballot(3, 3);
    closed.remaining = 4 * TN_SECOND;
    deliver(bench, closed, 2);
    closed.remaining = 6 * TN_SECOND;
    deliver(bench, closed, 3);
    assert_counted(bench, abandons);
    const struct tn_notice *notice = &bench->effects.notices[0];
    assert_int_equal(notice->kind, TN_NOTICE_FAILED);
    assert_int_equal(notice->reason, TN_REASON_HELD);
    assert_int_equal(notice->node, 3);
    assert_int_equal(notice->remaining, 6 * TN_SECOND);
    tn_time wake = tn_lease_deadline(bench->lease);
    assert_in_range(wake, bench->now + 6 * TN_SECOND,
                    bench->now + 6 * TN_SECOND + bench->options.tables[0].back_off_ns);
    bench->now = wake;
    step(bench, (struct tn_event){.kind = TN_EVENT_TIMER});
    assert_counted(bench, attempts);
    assert_true(tn_ballot_compare(bench->effects.messages[0].ballot, mine) > 0);
    end(bench);
}

static void P5_a_refusal_and_silence_end_the_attempt_before_the_deadline(void **state)
{
    (void)state;
    struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
    struct tn_request acquire = {.kind = TN_REQUEST_ACQUIRE, .name_bytes = 1, .name = "x"};
    step(bench, (struct tn_event){.kind = TN_EVENT_REQUEST, .request = &acquire});
    struct tn_ballot mine = bench->effects.messages[0].ballot;
    struct tn_message rejected = about(bench, TN_MESSAGE_REJECTED, mine, "x");
    rejected.promised = ballot(mine.counter / 65536 + 50, 3);
    deliver(bench, rejected, 3); /* node 2 is down */
    bench->now += bench->options.tables[0].resend_ns;
    step(bench, (struct tn_event){.kind = TN_EVENT_TIMER});
    assert_int_equal(bench->effects.notices[0].reason, TN_REASON_OUTBID);
    assert_counted(bench, abandons);
    bench->now = tn_lease_deadline(bench->lease);
    step(bench, (struct tn_event){.kind = TN_EVENT_TIMER});
    assert_int_equal(bench->effects.messages[0].kind, TN_MESSAGE_PREPARE);
    assert_true(tn_ballot_compare(bench->effects.messages[0].ballot, rejected.promised) > 0);
    end(bench);
}

static void P3_repetitions_come_ever_more_seldom(void **state)
{
    (void)state;
    struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
    struct tn_request acquire = {.kind = TN_REQUEST_ACQUIRE, .name_bytes = 1, .name = "x"};
    step(bench, (struct tn_event){.kind = TN_EVENT_REQUEST, .request = &acquire});
    tn_time began = bench->now;
    const uint32_t at[] = {1, 3, 7, 15}; /* sixteenths of D_P; then t_d */
    for (uint32_t i = 0; i < 4; i++) {
        bench->now = tn_lease_deadline(bench->lease);
        assert_int_equal(bench->now, began + at[i] * bench->options.tables[0].resend_ns);
        step(bench, (struct tn_event){.kind = TN_EVENT_TIMER});
        assert_int_equal(bench->effects.messages_count, 1);
    }
    assert_int_equal(tn_lease_deadline(bench->lease), began + D_P);
    end(bench);
}

static void L1_what_an_own_abandoned_attempt_left_behind_is_no_hint(void **state)
{
    (void)state;
    struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
    deliver(bench, about(bench, TN_MESSAGE_ACCEPT, ballot(4, 1), "x"), 1);
    struct tn_lease_view view;
    tn_lease_who(bench->lease, 0, "x", 1, bench->now, &view);
    assert_int_equal(view.node, 0);
    end(bench);
}

static void P3_what_is_not_answered_is_repeated_to_the_silent_until_the_deadline(void **state)
{
    (void)state;
    struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
    struct tn_request acquire = {.kind = TN_REQUEST_ACQUIRE, .name_bytes = 1, .name = "x"};
    step(bench, (struct tn_event){.kind = TN_EVENT_REQUEST, .request = &acquire});
    struct tn_ballot mine = bench->effects.messages[0].ballot;
    tn_time deadline = bench->now + D_P;
    deliver(bench, about(bench, TN_MESSAGE_PROMISE, mine, "x"), 2);
    bench->now += bench->options.tables[0].resend_ns;
    step(bench, (struct tn_event){.kind = TN_EVENT_TIMER});
    assert_int_equal(bench->effects.messages[0].kind, TN_MESSAGE_PREPARE);
    assert_int_equal(bench->effects.messages[0].to, 5); /* all but member 1 */
    assert_int_not_equal(bench->effects.messages[0].durations, 0);
    deliver(bench, about(bench, TN_MESSAGE_PROMISE, mine, "x"), 3);
    deliver(bench, about(bench, TN_MESSAGE_ACCEPTED, mine, "x"), 3);
    bench->now += bench->options.tables[0].resend_ns;
    step(bench, (struct tn_event){.kind = TN_EVENT_TIMER});
    assert_int_equal(bench->effects.messages[0].kind, TN_MESSAGE_ACCEPT);
    assert_int_equal(bench->effects.messages[0].to, 3); /* all but member 2 */
    bench->now = deadline;                              /* P5: at t_d at the latest */
    step(bench, (struct tn_event){.kind = TN_EVENT_TIMER});
    assert_int_equal(bench->effects.messages_count, 1);
    assert_int_equal(bench->effects.messages[0].kind, TN_MESSAGE_RELEASE); /* P7 */
    assert_int_equal(bench->effects.notices[0].reason, TN_REASON_NO_QUORUM);
    assert_counted(bench, abandons);
    end(bench);
}

/* The others may come back at any time. A lease that they grant then must last for a renewal. */
static void P5_no_prepare_is_repeated_for_a_lease_that_is_nearly_over(void **state)
{
    (void)state;
    struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
    struct tn_request acquire = {.kind = TN_REQUEST_ACQUIRE, .name_bytes = 1, .name = "x"};
    step(bench, (struct tn_event){.kind = TN_EVENT_REQUEST, .request = &acquire});
    struct tn_ballot mine = bench->effects.messages[0].ballot;
    tn_time begun = bench->now;
    tn_time sent = bench->now;
    uint32_t failures = 0;
    for (uint32_t i = 0; i < 4 * 64; i++) {
        bench->now += D_P / 64;
        step(bench, (struct tn_event){.kind = TN_EVENT_TIMER});
        if (bench->effects.notices_count > 0) {
            assert_int_equal(bench->effects.notices[0].reason, TN_REASON_NO_QUORUM);
            failures++;
        }
        if (bench->effects.messages_count > 0) {
            assert_int_equal(bench->effects.messages[0].kind, TN_MESSAGE_PREPARE);
            begun = tn_ballot_equal(bench->effects.messages[0].ballot, mine) ? begun : bench->now;
            mine = bench->effects.messages[0].ballot;
            sent = bench->now;
            assert_true(begun + D_P - sent >= D_P / 4);
        }
        assert_true(bench->now - sent <= D_P / 2);
    }
    assert_int_equal(failures, 4);
    end(bench);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(A1_open_closed_and_rejected_say_what_the_asker_needs),
        cmocka_unit_test(A2_a_refusal_says_what_is_promised_and_what_is_in_the_way),
        cmocka_unit_test(A1_A2_a_copied_directory_gets_a_refusal_that_says_so),
        cmocka_unit_test(A2_the_release_of_a_refused_renewal_frees_the_name),
        cmocka_unit_test(A3_a_release_frees_at_once_and_is_counted),
        cmocka_unit_test(A4_in_the_restart_wait_there_is_no_answer_of_any_kind),
        cmocka_unit_test(A4_before_the_first_write_of_a_run_there_is_no_answer_either),
        cmocka_unit_test(
            F4_a_diskless_acceptor_answers_without_a_write_and_says_that_it_keeps_no_ceiling),
        cmocka_unit_test(J2_J4_a_node_votes_in_its_old_version_until_the_write_is_durable),
        cmocka_unit_test(E12_an_answer_of_a_new_member_does_not_count_for_the_former_one),
        cmocka_unit_test(P5_no_prepare_is_repeated_for_a_lease_that_is_nearly_over),
        cmocka_unit_test(a_full_table_is_told_to_the_asker),
        cmocka_unit_test(F2_a_full_table_drops_its_oldest_released_name),
        cmocka_unit_test(F2_a_name_that_makes_room_leaves_its_promise_and_its_time),
        cmocka_unit_test(what_cannot_be_is_refused_and_counted),
        cmocka_unit_test(L1_hints_come_and_go_as_their_owner_says),
        cmocka_unit_test(L1_a_hint_outlasts_the_lease_of_an_owner_with_a_slower_clock),
        cmocka_unit_test(L1_a_hint_outlasts_the_lease_of_an_owner_with_a_longer_lease_time),
        cmocka_unit_test(L1_a_table_that_does_not_observe_keeps_no_hints),
        cmocka_unit_test(H3_an_owner_yields_to_a_preferred_asker_once_an_interval),
        cmocka_unit_test(H1_a_release_that_crosses_an_attempt_is_heard),
        cmocka_unit_test(P5_the_wait_is_what_the_refusals_said_and_a_random_part),
        cmocka_unit_test(P5_a_refusal_and_silence_end_the_attempt_before_the_deadline),
        cmocka_unit_test(P3_repetitions_come_ever_more_seldom),
        cmocka_unit_test(L1_what_an_own_abandoned_attempt_left_behind_is_no_hint),
        cmocka_unit_test(P3_what_is_not_answered_is_repeated_to_the_silent_until_the_deadline),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
