/* The proposer of a log: rule by rule, what recovery collects (the seed on Ceph), and random
 * histories against a model that keeps every report. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/random.h"
#include "paxos/log/log_proposer.h"

#define CAPACITY 8

struct object {
    struct tn__log_proposer proposer;
    struct tn__log_proposal proposals[CAPACITY];
    struct tn_log_configurations configurations;
    uint64_t committed;
    uint64_t forgotten[2 * CAPACITY];
    uint32_t forgotten_count;
};

static struct tn_log_ballot ballot(uint64_t token)
{
    return (struct tn_log_ballot){
        .mode_number = 1, .token = token, .attempt = 1, .node = 1, .restart_word = 7};
}

static struct tn_log_value payload(uint32_t digest)
{
    return (struct tn_log_value){
        .kind = TN_LOG_VALUE_PAYLOAD, .handle = digest, .bytes = 4, .digest = digest};
}

static struct tn_log_entry accepted(uint64_t slot, uint64_t token, uint32_t digest)
{
    return (struct tn_log_entry){.slot = slot, .ballot = ballot(token), .value = payload(digest)};
}

static struct object fresh(tn_member_set voters, uint32_t window_slots, uint64_t committed)
{
    struct object object = {.committed = committed};
    struct tn_log_configuration first = {.first_slot = 1,
                                         .voters = voters,
                                         .version = 1,
                                         .window_slots = window_slots,
                                         .mode = TN_LOG_MODE_LEASED,
                                         .mode_number = 1};
    tn__log_configurations_init(&object.configurations, &first);
    tn__log_proposer_init(&object.proposer, CAPACITY);
    return object;
}

static void begin(struct object *object, uint64_t token)
{
    tn__log_proposer_begin(&object->proposer, object->proposals, ballot(token), object->committed);
}

static void check(const struct object *object)
{
    tn__log_proposer_check(&object->proposer, object->proposals, object->committed);
}

/* A page of `count` entries, from `slot` to before `slot_end`; the member knows `ahead` more slots
 * than the proposer to be committed. */
static enum tn__log_page page(struct object *object, uint32_t member, uint64_t token, uint64_t slot,
                              uint64_t slot_end, bool last, uint64_t ahead,
                              const struct tn_log_entry *entries, uint32_t count)
{
    enum tn__log_page result = tn__log_proposer_promise(
        &object->proposer, object->proposals, &object->configurations, member, ballot(token), slot,
        slot_end, last, object->committed + ahead, object->committed, entries, count,
        object->forgotten, &object->forgotten_count);
    check(object);
    return result;
}

/* A whole promise in one page. */
static enum tn__log_page promise(struct object *object, uint32_t member, uint64_t token,
                                 const struct tn_log_entry *entries, uint32_t count)
{
    uint64_t end = count == 0 ? object->committed + 1 : entries[count - 1].slot + 1;
    return page(object, member, token, object->proposer.cursors[member], end, true, 0, entries,
                count);
}

static enum tn__log_next next(struct object *object)
{
    return tn__log_proposer_next(&object->proposer, object->proposals, &object->configurations,
                                 object->committed);
}

static const struct tn_log_value *propose(struct object *object, const struct tn_log_value *value)
{
    const struct tn_log_value *proposed =
        tn__log_proposer_propose(&object->proposer, object->proposals, value);
    check(object);
    return proposed;
}

static void vote(struct object *object, uint32_t member, uint64_t token, uint64_t slot,
                 uint64_t end)
{
    tn__log_proposer_accepted(&object->proposer, object->proposals, member, ballot(token), slot,
                              end, object->committed);
    check(object);
}

static bool chosen(struct object *object, uint64_t slot)
{
    return tn__log_proposer_chosen(&object->proposer, object->proposals, &object->configurations,
                                   slot);
}

static void commit(struct object *object)
{
    tn__log_proposer_committed(&object->proposer, object->proposals, ++object->committed);
    check(object);
}

static bool is_ready(const struct object *object)
{
    return tn__log_proposer_ready(&object->proposer, &object->configurations, object->committed);
}

static struct object leading(tn_member_set voters, uint32_t window_slots)
{
    struct object object = fresh(voters, window_slots, 0);
    begin(&object, 1);
    promise(&object, 0, 1, NULL, 0);
    promise(&object, 1, 1, NULL, 0);
    assert_int_equal(object.proposer.phase, TN__LOG_LEADING);
    return object;
}

/* ---- Phase 1 --------------------------------------------------------------------------------- */

static void V1_a_majority_of_members_leads_and_a_repeated_promise_is_one(void **state)
{
    (void)state;
    struct object object = fresh(7, 4, 0);
    begin(&object, 1);
    assert_int_equal(promise(&object, 0, 1, NULL, 0), TN__LOG_PAGE_COUNTED);
    assert_int_equal(promise(&object, 0, 1, NULL, 0), TN__LOG_PAGE_STALE);
    assert_int_equal(promise(&object, 5, 1, NULL, 0), TN__LOG_PAGE_COUNTED); /* no voter */
    assert_int_equal(object.proposer.phase, TN__LOG_PREPARING);
    assert_int_equal(next(&object), TN__LOG_NEXT_NOT_LEADING);
    assert_int_equal(promise(&object, 2, 1, NULL, 0), TN__LOG_PAGE_COUNTED);
    assert_int_equal(object.proposer.phase, TN__LOG_LEADING);
}

static void V1_a_promise_of_another_ballot_or_of_no_attempt_is_stale(void **state)
{
    (void)state;
    struct object object = fresh(7, 4, 0);
    struct tn_log_entry entry = accepted(1, 1, 11);
    assert_int_equal(page(&object, 0, 1, 1, 2, true, 0, &entry, 1), TN__LOG_PAGE_STALE);
    assert_int_equal(object.forgotten_count, 1);
    assert_int_equal(object.forgotten[0], 11);
    begin(&object, 2);
    assert_int_equal(page(&object, 0, 1, 1, 2, true, 0, &entry, 1), TN__LOG_PAGE_STALE);
    assert_int_equal(object.proposer.promised, 0);
}

static void V1_a_promise_counts_when_its_last_page_is_in_and_pages_come_in_order(void **state)
{
    (void)state;
    struct object object = fresh(7, 4, 0);
    struct tn_log_entry one = accepted(1, 1, 11), two = accepted(3, 1, 13);
    begin(&object, 2);
    promise(&object, 0, 2, NULL, 0);
    assert_int_equal(page(&object, 1, 2, 2, 4, true, 0, &two, 1),
                     TN__LOG_PAGE_STALE); /* too early */
    assert_int_equal(page(&object, 1, 2, 1, 2, false, 0, &one, 1), TN__LOG_PAGE_MORE);
    assert_int_equal(object.proposer.phase, TN__LOG_PREPARING);
    assert_int_equal(object.proposer.cursors[1], 2);
    assert_int_equal(object.proposer.reported, 0); /* nothing of it counts yet */
    assert_int_equal(page(&object, 1, 2, 1, 2, false, 0, &one, 1), TN__LOG_PAGE_STALE);
    assert_int_equal(page(&object, 1, 2, 2, 4, true, 0, &two, 1), TN__LOG_PAGE_COUNTED);
    assert_int_equal(object.proposer.phase, TN__LOG_LEADING);
    assert_int_equal(object.proposer.reported, 3);
}

static void V1_ignore_is_never_a_promise_who_is_ahead_is_asked_again(void **state)
{
    (void)state;
    struct object object = fresh(7, 4, 0);
    struct tn_log_entry merged = accepted(1, 1, 99);
    begin(&object, 2);
    promise(&object, 0, 2, &merged, 1);
    assert_int_equal(page(&object, 1, 2, 1, 3, true, 2, NULL, 0), TN__LOG_PAGE_AHEAD);
    assert_int_equal(object.proposer.promised, 1);
    assert_int_equal(object.proposer.phase, TN__LOG_PREPARING);
    /* Fetched (C2): what was merged below is dropped, and the same member asked again. */
    object.committed = 2;
    assert_int_equal(tn__log_proposer_advance(&object.proposer, object.proposals, object.committed,
                                              object.forgotten),
                     1);
    assert_int_equal(object.forgotten[0], 99);
    check(&object);
    assert_int_equal(promise(&object, 1, 2, NULL, 0), TN__LOG_PAGE_COUNTED);
    assert_int_equal(object.proposer.from, 3);
    assert_int_equal(next(&object), TN__LOG_NEXT_FREE);
}

static void V1_a_page_that_no_acceptor_could_send_is_refused(void **state)
{
    (void)state;
    struct object object = fresh(7, 4, 0);
    struct tn_log_entry falling[] = {accepted(2, 1, 12), accepted(1, 1, 11)};
    struct tn_log_entry outside = accepted(5, 1, 15), far = accepted(1 + CAPACITY, 1, 1);
    struct tn_log_entry no_ballot = accepted(1, 1, 11), no_value = no_ballot;
    no_ballot.ballot = (struct tn_log_ballot){0};
    no_value.value.kind = TN_LOG_VALUE_NONE;
    begin(&object, 2);
    assert_int_equal(page(&object, 0, 2, 1, 3, true, 0, falling, 2), TN__LOG_PAGE_BEYOND);
    assert_int_equal(object.forgotten_count, 2);
    assert_int_equal(page(&object, 0, 2, 1, 5, true, 0, &outside, 1), TN__LOG_PAGE_BEYOND);
    assert_int_equal(page(&object, 0, 2, 1, 99, true, 0, &far, 1), TN__LOG_PAGE_BEYOND);
    assert_int_equal(page(&object, 0, 2, 1, 2, true, 0, &no_ballot, 1), TN__LOG_PAGE_BEYOND);
    assert_int_equal(page(&object, 0, 2, 1, 2, true, 0, &no_value, 1), TN__LOG_PAGE_BEYOND);
    assert_int_equal(page(&object, 0, 2, 1, 1, false, 0, NULL, 0),
                     TN__LOG_PAGE_BEYOND); /* no way */
    assert_int_equal(page(&object, 0, 2, 1, 0, true, 0, NULL, 0), TN__LOG_PAGE_BEYOND);
    assert_int_equal(object.proposer.promised, 0);
}

/* ---- Recovery: what the seed on Ceph's collect says, and what it leaves out ------------------ */

static void V1_collect_fills_the_leaders_gaps_before_it_counts_a_peer(void **state)
{
    (void)state;
    /* The leader knows slots up to 3, a peer up to 5 and has accepted 6 besides. */
    struct object object = fresh(7, 4, 3);
    struct tn_log_entry six = accepted(6, 1, 16);
    begin(&object, 2);
    promise(&object, 0, 2, NULL, 0);
    assert_int_equal(page(&object, 1, 2, 4, 7, true, 2, &six, 1), TN__LOG_PAGE_AHEAD);
    object.committed = 5;
    tn__log_proposer_advance(&object.proposer, object.proposals, 5, object.forgotten);
    assert_false(tn__log_proposer_settle(&object.proposer, &object.configurations));
    assert_int_equal(page(&object, 1, 2, 4, 7, true, 0, &six, 1), TN__LOG_PAGE_COUNTED);
    assert_int_equal(object.proposer.reported, 6); /* ready once 6 is committed again (M4) */
    assert_int_equal(next(&object), TN__LOG_NEXT_REPORTED);
    assert_int_equal(propose(&object, NULL)->digest, 16);
}

static void N2_the_value_of_the_highest_ballot_is_proposed_whoever_reports_last(void **state)
{
    (void)state;
    for (uint32_t order = 0; order < 2; order++) {
        struct object object = fresh(7, 4, 0);
        struct tn_log_entry low = accepted(1, 1, 11), high = accepted(1, 2, 22);
        begin(&object, 3);
        promise(&object, order, 3, &low, 1);
        promise(&object, 1 - order, 3, &high, 1);
        assert_int_equal(object.forgotten_count, 1);
        assert_int_equal(object.forgotten[0], 11);
        assert_int_equal(next(&object), TN__LOG_NEXT_REPORTED);
        assert_int_equal(propose(&object, NULL)->digest, 22);
    }
}

static void N2_a_hole_below_the_highest_reported_slot_becomes_a_no_op(void **state)
{
    (void)state;
    struct object object = fresh(7, 4, 0);
    struct tn_log_entry three = accepted(3, 1, 13);
    begin(&object, 2);
    promise(&object, 0, 2, &three, 1);
    promise(&object, 1, 2, NULL, 0);
    for (uint64_t slot = 1; slot <= 2; slot++) {
        assert_int_equal(next(&object), TN__LOG_NEXT_REPORTED);
        assert_int_equal(propose(&object, NULL)->kind, TN_LOG_VALUE_NOOP);
    }
    assert_int_equal(next(&object), TN__LOG_NEXT_REPORTED);
    assert_int_equal(propose(&object, NULL)->digest, 13);
    assert_int_equal(next(&object), TN__LOG_NEXT_FREE);
}

static void N2_what_an_uncounted_page_reported_is_proposed_too(void **state)
{
    (void)state;
    struct object object = fresh(7, 4, 0);
    struct tn_log_entry one = accepted(1, 1, 11);
    begin(&object, 2);
    assert_int_equal(page(&object, 2, 2, 1, 2, false, 0, &one, 1), TN__LOG_PAGE_MORE);
    promise(&object, 0, 2, NULL, 0);
    promise(&object, 1, 2, NULL, 0);
    assert_int_equal(object.proposer.reported, 0);
    assert_int_equal(next(&object), TN__LOG_NEXT_REPORTED);
    assert_int_equal(propose(&object, NULL)->digest, 11);
}

/* ---- Phase 2 --------------------------------------------------------------------------------- */

static void N2_no_more_than_alpha_slots_are_in_flight(void **state)
{
    (void)state;
    struct object object = leading(7, 2);
    struct tn_log_value value = payload(1);
    assert_int_equal(next(&object), TN__LOG_NEXT_FREE);
    propose(&object, &value);
    propose(&object, &value);
    assert_int_equal(next(&object), TN__LOG_NEXT_WINDOW);
    vote(&object, 0, 1, 2, 3);
    vote(&object, 1, 1, 2, 3);
    assert_true(chosen(&object, 2)); /* but slot 1 is not: the contiguous prefix counts */
    assert_int_equal(next(&object), TN__LOG_NEXT_WINDOW);
    vote(&object, 0, 1, 1, 2);
    vote(&object, 1, 1, 1, 2);
    commit(&object);
    assert_int_equal(next(&object), TN__LOG_NEXT_FREE);
}

static void N2_prepare_is_repeated_to_a_new_configuration(void **state)
{
    (void)state;
    struct object object = leading(7, 1);
    struct tn_log_value value = {.kind = TN_LOG_VALUE_CONFIGURATION, .version = 2, .voters = 0x38};
    struct tn_log_entry two = accepted(2, 1, 12);
    propose(&object, &value);
    vote(&object, 0, 1, 1, 2);
    vote(&object, 1, 1, 1, 2);
    assert_true(chosen(&object, 1));
    assert_true(is_ready(&object));
    tn__log_configuration_learn(&object.configurations, 1, &value);
    commit(&object);
    assert_int_equal(next(&object), TN__LOG_NEXT_PREPARE);
    assert_false(
        is_ready(&object)); /* M4: a lower ballot may still lead in the new configuration */
    promise(&object, 2, 1, NULL, 0); /* of the old one */
    promise(&object, 3, 1, NULL, 0);
    assert_int_equal(next(&object), TN__LOG_NEXT_PREPARE);
    promise(&object, 4, 1, &two, 1);
    assert_int_equal(next(&object), TN__LOG_NEXT_REPORTED);
    assert_false(is_ready(&object)); /* M4: slot 2 was reported */
    assert_int_equal(propose(&object, NULL)->digest, 12);
    vote(&object, 0, 1, 2, 3);
    vote(&object, 1, 1, 2, 3); /* the old voters choose nothing any more */
    vote(&object, 3, 1, 2, 3);
    assert_false(chosen(&object, 2));
    vote(&object, 5, 1, 2, 3);
    assert_true(chosen(&object, 2));
    commit(&object);
    assert_true(is_ready(&object));
}

static void N2_a_slot_is_chosen_by_members_and_not_by_messages(void **state)
{
    (void)state;
    struct object object = leading(7, 4);
    struct tn_log_value value = payload(1);
    propose(&object, &value);
    vote(&object, 1, 1, 1, 2);
    vote(&object, 1, 1, 1, 2);
    vote(&object, 4, 1, 1, 2); /* C4: no voter */
    vote(&object, 0, 2, 1, 2); /* another ballot */
    vote(&object, 0, 1, 2, 9); /* slots not proposed */
    assert_false(chosen(&object, 1));
    assert_false(chosen(&object, 2));
    vote(&object, 0, 1, 1, 9);
    assert_true(chosen(&object, 1));
}

static void V2_a_value_is_fixed_under_its_ballot(void **state)
{
    (void)state;
    struct object object = leading(7, 4);
    struct tn_log_value value = payload(1);
    struct tn_log_entry late = accepted(1, 0, 99);
    const struct tn_log_value *proposed = propose(&object, &value);
    promise(&object, 2, 1, &late, 1); /* a late promise, with a value of before */
    assert_int_equal(object.forgotten[0], 99);
    assert_int_equal(proposed->digest, 1);
}

static void a_stopped_proposer_gives_back_what_it_merged_and_not_what_it_proposed(void **state)
{
    (void)state;
    struct object object = fresh(7, 4, 0);
    struct tn_log_entry entries[] = {accepted(1, 1, 11), accepted(2, 1, 12), accepted(4, 1, 14)};
    begin(&object, 2);
    promise(&object, 0, 2, entries, 3);
    promise(&object, 1, 2, NULL, 0);
    propose(&object, NULL);
    uint32_t count = tn__log_proposer_stop(&object.proposer, object.proposals, object.forgotten);
    check(&object);
    assert_int_equal(count, 2);
    assert_int_equal(object.forgotten[0] + object.forgotten[1], 12 + 14);
    assert_int_equal(next(&object), TN__LOG_NEXT_NOT_LEADING);
    assert_int_equal(promise(&object, 2, 2, NULL, 0), TN__LOG_PAGE_STALE);
    assert_int_equal(tn__log_proposer_stop(&object.proposer, object.proposals, object.forgotten),
                     0);
    begin(&object, 3);
    check(&object);
}

static void a_majority_that_was_counted_leads_when_catch_up_comes_to_its_configuration(void **state)
{
    (void)state;
    struct object object = fresh(7, 1, 0);
    struct tn_log_value value = {.kind = TN_LOG_VALUE_CONFIGURATION, .version = 2, .voters = 0x1c};
    begin(&object, 1);
    promise(&object, 2, 1, NULL, 0);
    promise(&object, 3, 1, NULL, 0);
    assert_int_equal(object.proposer.phase, TN__LOG_PREPARING);
    tn__log_configuration_learn(&object.configurations, 1, &value);
    object.committed = 1;
    tn__log_proposer_advance(&object.proposer, object.proposals, 1, object.forgotten);
    assert_true(tn__log_proposer_settle(&object.proposer, &object.configurations));
    assert_int_equal(next(&object), TN__LOG_NEXT_FREE);
}

/* ---- Random histories ------------------------------------------------------------------------ */

#define SLOTS 120

/* Everything ever reported to the attempt, and every vote, kept as they came. */
struct model {
    uint64_t token_best[SLOTS];
    uint32_t digest[SLOTS]; /* of the best report; fixed once proposed */
    tn_member_set votes[SLOTS];
    bool is_proposed[SLOTS];
    uint64_t reported, next;
    uint64_t taken, given; /* sums of handles */
};

static void history_page(struct object *object, struct model *model, uint32_t member,
                         uint64_t *seed)
{
    struct tn_log_entry entries[3];
    uint32_t count = 0;
    uint64_t slot = object->proposer.cursors[member];
    bool last = tn__random_below(seed, 2) == 0;
    uint64_t end = slot;
    for (uint32_t i = 0; i < 3; i++, end++) {
        if (tn__random_below(seed, 2) == 0 && end <= object->committed + CAPACITY) {
            uint64_t token = 1 + tn__random_below(seed, 5);
            entries[count++] = accepted(end, token, (uint32_t)(1000 * token + end));
            model->given += entries[count - 1].value.handle;
        }
    }
    bool ahead = tn__random_below(seed, 8) == 0;
    enum tn__log_page result =
        page(object, member, 9, slot, end, last, ahead ? 1 : 0, entries, count);
    bool counted = (object->proposer.promised >> member & 1U) != 0;
    for (uint32_t i = 0; i < object->forgotten_count; i++) {
        model->taken += object->forgotten[i];
    }
    if (result != TN__LOG_PAGE_MORE && result != TN__LOG_PAGE_COUNTED) {
        assert_true(result == TN__LOG_PAGE_STALE || ahead);
        return;
    }
    assert_int_equal(counted, last);
    for (uint32_t i = 0; i < count; i++) {
        uint64_t at = entries[i].slot;
        if (at > object->committed && !model->is_proposed[at] &&
            entries[i].ballot.token > model->token_best[at]) {
            model->token_best[at] = entries[i].ballot.token;
            model->digest[at] = entries[i].value.digest;
        }
    }
    for (uint64_t at = 1; last && at < SLOTS; at++) {
        if (object->proposer.seen[member] == at && at > model->reported) {
            model->reported = at;
        }
    }
}

static void history_propose(struct object *object, struct model *model)
{
    enum tn__log_next verdict = next(object);
    uint64_t slot = object->proposer.next;
    bool majority = __builtin_popcount(object->proposer.promised & 7U) >= 2;
    assert_int_equal(verdict == TN__LOG_NEXT_NOT_LEADING, !majority);
    if (!majority) {
        return;
    }
    assert_int_equal(slot, model->next);
    assert_int_equal(verdict == TN__LOG_NEXT_WINDOW, slot > object->committed + 4);
    if (verdict == TN__LOG_NEXT_FREE) {
        assert_true(slot > model->reported && model->digest[slot] == 0);
        struct tn_log_value value = payload((uint32_t)(9000 + slot));
        value.handle = 0; /* not of the history's account */
        model->digest[slot] = propose(object, &value)->digest;
    } else if (verdict == TN__LOG_NEXT_REPORTED) {
        assert_true(slot <= model->reported || model->digest[slot] != 0);
        const struct tn_log_value *value = propose(object, NULL);
        assert_int_equal(value->digest, model->digest[slot]);
        assert_int_equal(value->kind == TN_LOG_VALUE_NOOP, model->digest[slot] == 0);
        model->taken += value->handle;
    } else {
        return;
    }
    model->is_proposed[slot] = true;
    model->next = slot + 1;
}

static void history_votes(struct object *object, struct model *model, uint64_t *seed)
{
    uint32_t member = (uint32_t)tn__random_below(seed, 4);
    uint64_t slot = object->committed + tn__random_below(seed, 5);
    uint64_t end = slot + tn__random_below(seed, 4);
    vote(object, member, 9, slot, end);
    for (uint64_t at = slot; at < end; at++) {
        model->votes[at] |=
            model->is_proposed[at] && object->proposer.phase == TN__LOG_LEADING ? 1U << member : 0;
    }
    for (uint64_t at = object->committed + 1; at < object->committed + 5; at++) {
        assert_int_equal(chosen(object, at), __builtin_popcount(model->votes[at] & 7U) >= 2);
    }
    if (chosen(object, object->committed + 1)) {
        commit(object);
    }
}

static void run_history(uint64_t seed)
{
    struct object object = fresh(7, 4, 0);
    struct model model = {.next = 1};
    begin(&object, 9);
    for (uint32_t step = 0; step < 300 && object.committed + 2 * CAPACITY < SLOTS; step++) {
        switch (tn__random_below(&seed, 4)) {
        case 0:
            history_page(&object, &model, (uint32_t)tn__random_below(&seed, 4), &seed);
            break;
        case 1:
            history_votes(&object, &model, &seed);
            break;
        default:
            history_propose(&object, &model);
        }
    }
    uint32_t count = tn__log_proposer_stop(&object.proposer, object.proposals, object.forgotten);
    for (uint32_t i = 0; i < count; i++) {
        model.taken += object.forgotten[i];
    }
    check(&object);
    assert_int_equal(model.taken, model.given); /* every reference is somebody's */
}

static void N2_random_histories_propose_what_the_model_proposes(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 1000; seed++) {
        run_history(seed);
    }
}

/* Slots 1 and 1 + CAPACITY have the same place in the ring. */
static void N2_a_late_vote_for_a_committed_slot_counts_for_no_later_slot(void **state)
{
    (void)state;
    struct object object = fresh(7, CAPACITY, 1);
    begin(&object, 1);
    promise(&object, 0, 1, NULL, 0);
    promise(&object, 1, 1, NULL, 0);
    for (uint32_t i = 1; i <= CAPACITY; i++) {
        const struct tn_log_value value = payload(i);
        assert_int_equal(next(&object), TN__LOG_NEXT_FREE);
        propose(&object, &value);
    }
    vote(&object, 0, 1, 2, 2 + CAPACITY);
    vote(&object, 2, 1, 1, 3);
    for (uint64_t slot = 2; slot <= 1 + CAPACITY; slot++) {
        assert_int_equal(tn__log_proposer_chosen(&object.proposer, object.proposals,
                                                 &object.configurations, slot),
                         slot == 2);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(V1_a_majority_of_members_leads_and_a_repeated_promise_is_one),
        cmocka_unit_test(V1_a_promise_of_another_ballot_or_of_no_attempt_is_stale),
        cmocka_unit_test(V1_a_promise_counts_when_its_last_page_is_in_and_pages_come_in_order),
        cmocka_unit_test(V1_ignore_is_never_a_promise_who_is_ahead_is_asked_again),
        cmocka_unit_test(V1_a_page_that_no_acceptor_could_send_is_refused),
        cmocka_unit_test(V1_collect_fills_the_leaders_gaps_before_it_counts_a_peer),
        cmocka_unit_test(N2_the_value_of_the_highest_ballot_is_proposed_whoever_reports_last),
        cmocka_unit_test(N2_a_hole_below_the_highest_reported_slot_becomes_a_no_op),
        cmocka_unit_test(N2_what_an_uncounted_page_reported_is_proposed_too),
        cmocka_unit_test(N2_no_more_than_alpha_slots_are_in_flight),
        cmocka_unit_test(N2_prepare_is_repeated_to_a_new_configuration),
        cmocka_unit_test(N2_a_slot_is_chosen_by_members_and_not_by_messages),
        cmocka_unit_test(V2_a_value_is_fixed_under_its_ballot),
        cmocka_unit_test(a_stopped_proposer_gives_back_what_it_merged_and_not_what_it_proposed),
        cmocka_unit_test(
            a_majority_that_was_counted_leads_when_catch_up_comes_to_its_configuration),
        cmocka_unit_test(N2_random_histories_propose_what_the_model_proposes),
        cmocka_unit_test(N2_a_late_vote_for_a_committed_slot_counts_for_no_later_slot),
    };
    return cmocka_run_group_tests_name("log_proposer", tests, NULL, NULL);
}
