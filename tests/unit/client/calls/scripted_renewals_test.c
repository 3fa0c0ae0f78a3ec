/* Shared renewals on the wire: what renewals.c sends, and what each renewal gets. */
#define _GNU_SOURCE
#include "client/loop/loop.h"
#include "client/public/client_internal.h"
#include "unit/client/public/scripted_client.h"

#define KEEP(id) "{'ID':" #id ",'describe_keys':true}"
#define KEPT(id, ttl) "{'result':{'ID':'" #id "','TTL':'" #ttl "'}}\n"
#define LEASES " POST /v3/lease/keepalive "
#define OF_A "000000000000000000000000a1000001"
#define ALSO_OF_A "000000000000000000000000a1000002"
#define OF_B "000000000000000000000000b1000003"

/* The task of one renewal. After a timeout it waits for a late answer, until `stays_ms`. */
static struct owner {
    struct tn__task task;
    struct tn__renewal renewal;
    struct tn__renewal_plan plan;
    tn_time leaves_at;
    bool has_begun;
    char outcomes[256];
} owners[4];
static size_t owners_count;
static tn_time begun_at;

static int step_owner(struct tn__task *task)
{
    struct owner *owner = task->context;
    struct tn__call_answer answer;
    char reason[TN_HTTP_WHY_BYTES];
    bool was_late = owner->renewal.state == TN_RENEWAL_IS_LATE;
    if (!owner->has_begun) {
        owner->has_begun = true;
        tn__renewal_start(&owner->renewal, &client->renewals, task, owner->plan);
    }
    int result = tn__renewal_step(&owner->renewal, task, &answer, reason);
    if (result == TN_PENDING) {
        return result;
    }
    struct tn__text text;
    size_t length = strlen(owner->outcomes);
    tn__text_init(&text, owner->outcomes + length, sizeof(owner->outcomes) - length);
    if (result == TN_OK) {
        tn__text_add(&text, "%d %d sent at %d;", answer.status,
                     (int)(tn__json_integer(json_object_get(answer.json, "result"), "TTL") +
                           tn__json_number(answer.json, "valid_ms", 0)),
                     (int)((answer.sent - begun_at + MS / 2) / MS));
    } else if (!was_late) {
        tn__text_add(&text, "%s;", result == TN_RENEW_SINGLY ? "singly" : reason);
    }
    json_decref(answer.json);
    if (owner->renewal.state == TN_RENEWAL_IS_LATE && tn__clock_now() < owner->leaves_at) {
        return tn__task_limit(task, owner->leaves_at);
    }
    tn__renewal_stop(&owner->renewal);
    return TN_OK;
}

/* The times are milliseconds since the first renewal was planned. */
static void plan(struct tn__renewal_plan wanted, int at_ms, int deadline_ms, int stays_ms)
{
    begun_at = owners_count == 0 ? tn__clock_now() : begun_at;
    struct owner *owner = &owners[owners_count++];
    *owner = (struct owner){.plan = wanted, .leaves_at = begun_at + (tn_time)stays_ms * MS};
    owner->plan.deadline = begun_at + (tn_time)deadline_ms * MS;
    owner->plan.may_be_late = stays_ms != 0;
    assert_int_equal(tn__loop_start(client->loop), 0);
    tn__task_init(&owner->task, client->loop, step_owner, owner);
    owner->task.is_urgent = true;
    tn__loop_park(&owner->task, begun_at + (tn_time)at_ms * MS);
}

static struct tn__renewal_plan lease(uint64_t id)
{
    return (struct tn__renewal_plan){.kind = TN_RENEWAL_OF_LEASE, .id.low = id};
}

static struct tn__renewal_plan lock(const char *id)
{
    struct tn__renewal_plan made = {.kind = TN_RENEWAL_OF_PLAIN_LOCK};
    assert_true(tn__renewal_id_parse(id, &made.id));
    return made;
}

static void expect(const char *const *outcomes)
{
    for (size_t i = 0; i < owners_count; i++) {
        assert_int_equal(tn__loop_await(&owners[i].task), TN_OK);
        assert_matches(owners[i].outcomes, outcomes[i]);
    }
    await_loops();
    owners_count = 0;
}

static bool is_paused(enum tn__renewal_kind kind)
{
    return client->renewals.batches.paused_until[kind] != 0;
}

static void answers_are_matched_by_id_and_a_lease_without_one_is_not_renewed(void **)
{
    SERVE("a#1" LEASES KEEP(*) KEEP(*) KEEP(*) KEEP(*),
          "200 " KEPT(3, 30) KEPT(9, 90) "{'result':{'ID':'2'}}\n" KEPT(1, 10));
    for (uint64_t id = 1; id <= 4; id++) {
        plan(lease(id), 10, 1000, 0);
    }
    expect(LIST("200 10 sent at 10;", "200 0 sent at 10;", "200 30 sent at 10;", "singly;"));
    assert_true(is_paused(TN_RENEWAL_OF_LEASE));
}

static void an_error_ends_the_rest_and_the_connection(void **)
{
    SERVE("a#1" LEASES KEEP(*) KEEP(*),
          "200 " KEPT(2, 20) "{'error':{'code':14,'message':'etcdserver: no leader'}}\n");
    SERVE("a#2" LEASES KEEP(3), "502 no member");
    SERVE("a#3" LEASES KEEP(4), "CLOSE");
    plan(lease(1), 10, 1000, 0);
    plan(lease(2), 10, 1000, 0);
    plan(lease(3), 20, 1000, 0);
    plan(lease(4), 30, 1000, 0);
    expect(LIST("200 0 sent at 10;", "200 20 sent at 10;", "a:1 *status 502*;", "*a:1*;"));
    assert_false(is_paused(TN_RENEWAL_OF_LEASE));
}

static void each_lease_has_its_own_deadline_and_a_late_answer_counts(void **)
{
    SERVE_AFTER(500, "a#1" LEASES KEEP(*) KEEP(*) KEEP(*),
                "200 " KEPT(1, 10) KEPT(2, 20) KEPT(3, 30));
    SERVE("+110 a#2" LEASES KEEP(4), "200 " KEPT(4, 40));
    plan(lease(1), 10, 100, 0);
    plan(lease(2), 10, 100, 2000);
    plan(lease(3), 10, 1000, 0);
    plan(lease(4), 120, 9000, 0);
    expect(LIST("a:1 did not answer in time;", "a:1 did not answer in time;200 20 sent at 10;",
                "200 30 sent at 10;", "200 40 sent at 120;"));
}

static void renewals_gather_behind_a_request_but_not_for_long(void **)
{
    SERVE("a#1" LEASES KEEP(1), "HANG");
    SERVE_AFTER(5, "+110 a#2" LEASES KEEP(*) KEEP(*), "200 " KEPT(2, 20) KEPT(3, 30));
    plan(lease(1), 10, 5000, 0);
    plan(lease(2), 20, 820, 0);
    plan(lease(3), 50, 5000, 0);
    expect(LIST("a:1 did not answer in time;", "200 20 sent at 120;", "200 30 sent at 120;"));
    assert_string_equal(open_connections(), "");
}

static void a_list_has_the_locks_of_one_member(void **)
{
    network.is_table = true;
    SERVE("a POST /v1/renew {'holdings':['" OF_B "']}", "HANG");
    SERVE("a POST /v1/renew {'holdings':['*a100000*','*a100000*']}",
          "200 {'renewals':[{'holding':'" ALSO_OF_A "','status':403,'error':'forbidden'},"
          "{'holding':'" OF_A "','status':200,'valid_ms':8000}]}");
    plan(lock(OF_A), 10, 1000, 0);
    plan(lock(OF_B), 10, 1000, 0);
    plan(lock(ALSO_OF_A), 10, 1000, 0);
    expect(LIST("200 8000 sent at 10;", "a:1 did not answer in time;", "singly;"));
    assert_false(is_paused(TN_RENEWAL_OF_PLAIN_LOCK));
}

static void an_older_member_gets_single_requests(void **)
{
    SERVE("a POST /v1/renew {'holdings':*", "400 {'error':'bad_request','message':'no holding'}");
    plan(lock(OF_A), 10, 1000, 0);
    plan(lock(ALSO_OF_A), 10, 1000, 0);
    expect(LIST("singly;", "singly;"));
    assert_true(is_paused(TN_RENEWAL_OF_PLAIN_LOCK));
}

static void a_lock_gets_the_fresh_token_of_a_shared_request(void **)
{
    REOPEN("endpoints=a:1", "user=ann:secret");
    struct tn__channel *of_lock = tn__channels_take(&client->channels);
    assert_true(tn__http_login_keep(of_lock->caller.tls.login, "old"));
    SERVE("a" LEASES KEEP(1) " token=old",
          "RAW HTTP/1.1 200 OK\r\nTenure-Token: fresh\r\nContent-Length: 32\r\n\r\n"
          "{'result':{'ID':'1','TTL':'10'}}");
    plan(lease(1), 10, 1000, 0);
    expect(LIST("200 10 sent at 10;"));
    assert_string_equal(of_lock->caller.tls.login->token, "fresh");
    tn__channels_return(of_lock);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_CLIENT(answers_are_matched_by_id_and_a_lease_without_one_is_not_renewed),
        WITH_CLIENT(an_error_ends_the_rest_and_the_connection),
        WITH_CLIENT(each_lease_has_its_own_deadline_and_a_late_answer_counts),
        WITH_CLIENT(renewals_gather_behind_a_request_but_not_for_long),
        WITH_CLIENT(a_list_has_the_locks_of_one_member),
        WITH_CLIENT(an_older_member_gets_single_requests),
        WITH_CLIENT(a_lock_gets_the_fresh_token_of_a_shared_request),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
