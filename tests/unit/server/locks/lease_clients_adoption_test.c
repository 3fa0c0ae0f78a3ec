/* Adoption at one node, whose lease machine is this test (H10 to H15). */
#include "lease_clients_stage.h"

#include "server/locks/lease_clients_internal.h"

static const struct tn__lock_id former_id = {.high = 77, .low = 0xbeefULL << 48 | 5};

static struct tn__client_acquire adoption_of(struct stage *stage, struct tn__lock_id id)
{
    return (struct tn__client_acquire){.cookie = ++stage->cookie,
                                       .now = stage->now,
                                       .ttl_ns = TN_SECOND,
                                       .secret = id,
                                       .client = id.high,
                                       .request = 9,
                                       .adopts = 1,
                                       .name = "n",
                                       .name_bytes = 1,
                                       .label = "",
                                       .address = "",
                                       .client_name = "host",
                                       .client_bytes = 4,
                                       .request_text = "r",
                                       .request_bytes = 1};
}

static uint64_t tag_of(struct stage *stage, struct tn__lock_id id)
{
    const struct tn__client_acquire call = adoption_of(stage, id);
    return tn__clients_tag(&call);
}

static struct tn__lock_id adopt(struct stage *stage, struct tn__lock_id id,
                                enum tn__client_verdict verdict)
{
    const struct tn__client_acquire call = adoption_of(stage, id);
    struct tn__client_place place = {0};
    assert_int_equal(
        tn__lease_clients_acquire(stage->clients, &call, &place, &stage->refused, &stage->out),
        verdict);
    tn__lease_clients_check(stage->clients, stage->now);
    return place.lock;
}

/* A majority has accepted this tag. `granted_elsewhere` is not 0 for an adoption. */
static void win(struct stage *stage, enum tn_notice_kind kind, uint64_t tag,
                tn_time granted_elsewhere)
{
    const struct tn_notice won = {
        .kind = (uint8_t)kind,
        .name_bytes = 1,
        .name = "n",
        .token = 50,
        .epoch = tag,
        .reserved = granted_elsewhere != 0 ? TN__NOTICE_TAGS | TN__NOTICE_ADOPTED : TN__NOTICE_TAGS,
        .deadline = stage->now + LEASE,
        .remaining = granted_elsewhere};
    tn__lease_clients_notice(stage->clients, &won, stage->now, &stage->out);
    tn__lease_clients_check(stage->clients, stage->now);
}

static struct tn__lock_id adopted(struct stage *stage)
{
    struct tn__lock_id id = adopt(stage, former_id, TN__CLIENT_OK);
    assert_true(tn__request_adopts(&stage->out.requests[0]));
    tells(stage, 0, NOBODY);
    win(stage, TN_NOTICE_OPENED, tag_of(stage, id), 7 * TN_SECOND);
    assert_true(tells(stage, TN__CLIENT_GRANTED, id)->is_adoptable);
    assert_true(tn__lock_same_secret(id, former_id));
    return id;
}

static void H10_a_tag_depends_on_the_secret_and_the_whole_certificate_name(void **state)
{
    char certificate[200] = "ann";
    struct tn__client_acquire call = adoption_of(*state, former_id);
    uint64_t tag = tn__clients_tag(&call);
    assert_int_equal(tag,
                     0xfaa7b12c93c890acU); /* by OpenSSL's SipHash. Other releases need the same */
    call.secret.low ^= 1ULL << 47;
    call.client_name = certificate;
    call.client_bytes = sizeof(certificate);
    assert_int_equal(tn__clients_tag(&call), tag);
    call.certified = 1;
    assert_int_not_equal(tn__clients_tag(&call), tag);
    tag = tn__clients_tag(&call);
    certificate[199] = 'x';
    assert_int_not_equal(tn__clients_tag(&call), tag);
}

static void H10_no_lock_is_granted_under_the_tag_of_a_waiter_that_has_left(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id first = waiter(stage, (struct wish){0});
    struct tn__lock_id second = waiter(stage, (struct wish){0});
    gone(stage, first);
    win(stage, TN_NOTICE_OPENED, tag_of(stage, first), 0);
    tells(stage, 0, NOBODY);
    asks(stage, "o");
    win(stage, TN_NOTICE_REOPENED, tn__request_tag(&stage->out.requests[0]), 0);
    assert_true(tells(stage, TN__CLIENT_GRANTED, second)->is_adoptable);
}

static void H10_a_lock_from_a_lower_level_becomes_adoptable(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id id = holder(stage, (struct wish){0}, 10);
    struct tn__client_answer answer = stage->out.answers[0];
    assert_false(answer.is_adoptable);
    win(stage, TN_NOTICE_RENEWED, tag_of(stage, id), 0);
    assert_int_equal(tn__lease_clients_renew(stage->clients, id, id.high, 0, stage->now, &answer),
                     TN__CLIENT_OK);
    assert_true(answer.is_adoptable);
}

static void H13_the_name_is_kept_for_the_time_that_others_have_granted(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id id = adopted(stage);
    assert_in_range(stage->out.answers[0].valid_ns, 990 * MS, TN_SECOND);
    (void)waiter(stage, (struct wish){0});
    gone(stage, id);
    timer(stage, stage->now + 7 * TN_SECOND);
    asks(stage, "");
    timer(stage, stage->now + 20 * MS);
    asks(stage, "o");
}

static void H13_that_time_and_the_secret_move_with_the_lock(void **state)
{
    struct stage *stage = *state;
    uint32_t cursor = 0;
    (void)adopted(stage);
    assert_true(tn__lease_clients_give(stage->clients, 3, false, &cursor, stage->now, &stage->out));
    notice(stage, TN_NOTICE_RELEASED, 0, 0, 0);
    const struct tn__moved_lock moved = stage->out.moved;
    assert_true(moved.remaining >= 7 * TN_SECOND);

    struct tn__lock_id early = waiter(stage, (struct wish){.request = 9});
    assert_int_equal(tn__lease_clients_take(stage->clients, &moved,
                                            &(struct tn__client_keys){.request = 9}, 3, stage->now,
                                            &stage->out),
                     TN__CLIENT_OK);
    assert_int_equal(tn__request_tag(&stage->out.requests[0]), tag_of(stage, former_id));
    win(stage, TN_NOTICE_OPENED, tag_of(stage, former_id), 0);
    assert_true(tn__lock_same_secret(stage->out.answers[0].lock, former_id));
    assert_true(tn__lock_same_slot(stage->out.answers[0].lock, early));
}

static void C19_a_wrong_id_refuses_no_try_and_disturbs_no_holder(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id wrong = adopt(stage, former_id, TN__CLIENT_OK);
    struct tn__lock_id trying;
    assert_int_equal(acquire(stage, (struct wish){0}, &trying), TN__CLIENT_OK);
    notice(stage, TN_NOTICE_FAILED, 0, 0, (enum tn_reason)TN__REASON_GONE);
    assert_int_equal(tells(stage, TN__CLIENT_FAILED, wrong)->verdict, TN__CLIENT_NO_HOLDING);
    asks(stage, "a");
    win(stage, TN_NOTICE_OPENED, tn__request_tag(&stage->out.requests[0]), 0);
    tells(stage, TN__CLIENT_GRANTED, trying);
    (void)adopt(stage, former_id, TN__CLIENT_CANNOT_ADOPT);
    asks(stage, "");
}

static void C19_silence_does_not_end_a_lock(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id id = adopt(stage, former_id, TN__CLIENT_OK);
    notice(stage, TN_NOTICE_FAILED, 0, 0, TN_REASON_OUTBID);
    tells(stage, 0, NOBODY);
    timer(stage, stage->now + LEASE / 2);
    assert_int_equal(tells(stage, TN__CLIENT_FAILED, id)->verdict, TN__CLIENT_NO_QUORUM);
    asks(stage, "r");
}

static void C19_an_owner_adopts_again_only_if_its_lease_is_overdue(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id id = adopted(stage);
    assert_true(tn__lock_equal(adopt(stage, former_id, TN__CLIENT_OK), id));
    asks(stage, "");
    assert_int_equal(stage->out.answers[1].kind, TN__CLIENT_GRANTED);
    stage->now += LEASE / 2 + 1;
    (void)adopt(stage, former_id, TN__CLIENT_OK);
    asks(stage, "a");
    assert_int_equal(tells(stage, TN__CLIENT_FAILED, id)->verdict, TN__CLIENT_REPEATED);
}

static void C20_a_release_during_an_adoption_frees_the_name_when_that_is_won(void **state)
{
    struct stage *stage = *state;
    release(stage, adopt(stage, former_id, TN__CLIENT_OK), TN__CLIENT_OK);
    asks(stage, "");
    (void)adopt(stage, former_id, TN__CLIENT_NO_HOLDING);
    win(stage, TN_NOTICE_OPENED, tag_of(stage, former_id), LEASE);
    asks(stage, "r");
}

static void H14_a_displaced_owner_reports_a_move_and_serves_no_waiter(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id id = adopted(stage);
    (void)waiter(stage, (struct wish){0});
    notice(stage, TN_NOTICE_LOST, 0, 0, (enum tn_reason)TN__REASON_DISPLACED);
    assert_int_equal(tells(stage, TN__CLIENT_LEAVING, id)->verdict, TN__CLIENT_MOVED);
    asks(stage, "a");
}

static void H15_a_forced_lock_stays_until_its_tag_is_gone(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id id = adopted(stage);
    tn_time remaining;
    assert_int_equal(tn__lease_clients_hand_over(stage->clients, 0, "n", 1, 0, stage->now,
                                                 &remaining, &stage->out),
                     TN__CLIENT_ENDING);
    asks(stage, "a");
    assert_int_equal(tn__request_tag(&stage->out.requests[0]), 0);
    (void)adopt(stage, former_id, TN__CLIENT_ENDING);
    gone(stage, id);
    timer(stage, stage->now + remaining);
    asks(stage, "");
    win(stage, TN_NOTICE_RENEWED, tag_of(stage, id), 0); /* it was in flight */
    tells(stage, 0, NOBODY);
    win(stage, TN_NOTICE_RENEWED, 0, 0);
    tells(stage, TN__CLIENT_UNTAGGED, id);
    timer(stage, stage->now);
    asks(stage, "r");
}

static void H15_the_lease_without_the_tag_must_outlast_the_time_of_the_client(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id id = adopt(stage, former_id, TN__CLIENT_OK);
    win(stage, TN_NOTICE_OPENED, tag_of(stage, id), LEASE + LEASE / 4); /* a longer lease time */
    tn_time remaining;
    assert_int_equal(tn__lease_clients_hand_over(stage->clients, 0, "n", 1, 0, stage->now,
                                                 &remaining, &stage->out),
                     TN__CLIENT_ENDING);
    win(stage, TN_NOTICE_RENEWED, 0, 0);
    tells(stage, 0, NOBODY);
    asks(stage, "a");
    assert_int_equal(stage->out.requests[0].not_before, stage->now + remaining);
    stage->now += LEASE / 3;
    win(stage, TN_NOTICE_RENEWED, 0, 0);
    tells(stage, TN__CLIENT_UNTAGGED, id);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(H10_a_tag_depends_on_the_secret_and_the_whole_certificate_name),
        STORY(H10_no_lock_is_granted_under_the_tag_of_a_waiter_that_has_left),
        STORY(H10_a_lock_from_a_lower_level_becomes_adoptable),
        STORY(H13_the_name_is_kept_for_the_time_that_others_have_granted),
        STORY(H13_that_time_and_the_secret_move_with_the_lock),
        STORY(C19_a_wrong_id_refuses_no_try_and_disturbs_no_holder),
        STORY(C19_silence_does_not_end_a_lock),
        STORY(C19_an_owner_adopts_again_only_if_its_lease_is_overdue),
        STORY(C20_a_release_during_an_adoption_frees_the_name_when_that_is_won),
        STORY(H14_a_displaced_owner_reports_a_move_and_serves_no_waiter),
        STORY(H15_a_forced_lock_stays_until_its_tag_is_gone),
        STORY(H15_the_lease_without_the_tag_must_outlast_the_time_of_the_client),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
