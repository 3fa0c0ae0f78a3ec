/* Reads, writes and holders of tenure/client.h: their rounds, their logins and their errors. */
#define _GNU_SOURCE
#include "unit/client/public/scripted_client.h"

#define RANGE "POST /v3/kv/range "
#define FOUND "200 {'kvs':[" PAIR("k") "]}"
#define WRITTEN "200 {" AT(9) ",'succeeded':true}"
#define TABLES(more) "200 {'tables':[{'name':'t'}]" more "}"
#define FREE(more) "200 {'state':'free'" more "}"

static int64_t revision;

static int get(int timeout_ms)
{
    struct tn_pair *pair = (void *)why;
    int error = tn_client_get(client, "k", (tn_time)timeout_ms * MS, &pair, WHY);
    assert_int_equal(pair != NULL, error == TN_OK);
    assert_true(pair == NULL || (strcmp(pair->value, "of k") == 0 && pair->revision == 3));
    free(pair);
    return error;
}

static int put(int timeout_ms)
{
    revision = -1;
    return tn_client_put(client, "k", "v", 1, TN_IF_ANY, (tn_time)timeout_ms * MS, &revision, WHY);
}

/* The client then writes plainly for a minute. scripted_write_test.c has the sessions. */
static void offer_no_sessions(void)
{
    SERVE("a POST /v3/session/open *", "404 page");
}

static void serve_write(const char *answer)
{
    SERVE("a GET /version*", "200 {}");
    SERVE("a POST /v3/kv/txn *", answer);
}

/* ---- Rounds ---------------------------------------------------------------------------------- */

static void a_read_is_repeated_with_growing_pauses_until_its_limit(void **)
{
    static const char *const requests[] = {"a *",      "+50 a *",  "+100 a *", "+200 a *",
                                           "+400 a *", "+800 a *", "+1000 a *"};
    for (size_t i = 0; i < 7; i++) {
        SERVE(requests[i], i < 3 ? NO_LEADER : TIMED_OUT);
    }
    FAILS(get(3590), TIMEOUT, "a:1: etcdserver: request timed out");
    assert_int_equal(elapsed_ms(), 3590);
    assert_warnings("a:1: etcdserver: no leader; trying again|a:1: etcdserver: request timed out; "
                    "trying again|");
    SERVE("a " RANGE "{'key':'<k>'}", "HANG");
    SERVE("+6050 a " RANGE "*", FOUND);
    OK(get(60000));
}

static void a_limit_of_zero_is_one_round(void **)
{
    SERVE("a *", NO_LEADER);
    FAILS(get(0), TIMEOUT, "*no leader");
    assert_int_equal(elapsed_ms(), 0);
    SERVE("a *", "HANG");
    FAILS(get(0), TIMEOUT, "a:1 did not answer in time");
    assert_int_equal(elapsed_ms(), 6000);
    SERVE("a *", "HANG");
    FAILS(get(1), TIMEOUT, "a:1 did not answer in time");
    struct tn_pair *pair;
    SERVE("a *", "HANG");
    FAILS(tn_client_get(client, "k", 500, &pair, WHY), TIMEOUT,
          "the time limit of 500 nanoseconds*");
    SERVE("a *", "200 {}");
    FAILS(tn_client_get(client, "k", 500, &pair, WHY), NOT_FOUND, "there is no key 'k'");
}

static void cancel_client(const char *text, void *data)
{
    (void)text, (void)data;
    tn_client_cancel(client);
}

static void a_cancelled_client_ends_its_call_and_begins_no_other(void **)
{
    struct tn_list *list;
    struct tn_holder *holder;
    tn_client_close(client);
    OK(tn_client_open(LIST("endpoints=x:1"), cancel_client, NULL, &client, WHY));
    FAILS(get(60000), CANCELLED, "the client was cancelled");
    assert_int_equal(elapsed_ms(), 50);
    tn_client_close(client);
    OK(tn_client_open(LIST("endpoints=x:1"), cancel_client, NULL, &client, WHY));
    FAILS(tn_client_list(client, "", 0, 60 * TN_SECOND, &list, WHY), CANCELLED, "*");
    REOPEN("endpoints=a:1");
    tn_client_cancel(client);
    FAILS(get(0), CANCELLED, "*");
    FAILS(put(0), CANCELLED, "*");
    FAILS(tn_client_list(client, "", 0, 0, &list, WHY), CANCELLED, "*");
    FAILS(tn_client_holder(client, "n", 0, &holder, WHY), CANCELLED, "*");
    assert_string_equal(open_connections(), "");
    assert_int_equal(network.peers_count, 0);
}

static void each_refusal_has_its_error_and_advice(void **)
{
    SERVE("a *", ETCD_ERROR(400, 11, "required revision is a future revision"));
    FAILS(get(0), COMPACTED, "*");
    SERVE("a *", OWN_ERROR(413, "too_large"));
    FAILS(get(0), TOO_LARGE, "a:1: it is too_large");
    SERVE("a *", ETCD_ERROR(400, 3, "too many operations"));
    FAILS(get(0), TOO_LARGE, "*. Split the write*");
    SERVE("a *", ETCD_ERROR(500, 15, "corrupt cluster"));
    FAILS(get(0), DENIED, "a:1: etcdserver: corrupt cluster");
    SERVE("a *", NO_USER);
    FAILS(get(0), DENIED,
          "etcdserver: user name is empty. Authentication is on: give the option user");
    SERVE("a *", DENIED);
    FAILS(get(0), DENIED, "etcdserver: permission denied. The client's user*");
    SERVE_AFTER(400, "a *", NO_SPACE);
    SERVE("a GET /v1/status", "HANG");
    FAILS(get(1000), DENIED, "etcdserver: database space exceeded: the key-value store is full*");
    assert_int_equal(elapsed_ms(), 1000);
    SERVE("a *", "HANG");
    FAILS(get(0), TIMEOUT, "*");
    assert_int_equal(elapsed_ms(), 6000);
}

static void a_client_logs_in_once_and_again_when_the_users_change(void **)
{
    REOPEN("endpoints=a:1", "user=ann:secret");
    SERVE("a " LOGIN, AUTH_OFF);
    SERVE("a " RANGE "{'key':'<k>'}", FOUND);
    OK(get(0));
    SERVE("a " RANGE "*", NO_USER);
    SERVE("a " LOGIN, "200 {'token':'T'}");
    SERVE("a " RANGE "* token=T", FOUND);
    OK(get(0));
    SERVE("a " RANGE "* token=T", OWN_ERROR(401, "unauthorized"));
    SERVE("a " LOGIN, "200 {'token':'U'}");
    SERVE("a " RANGE "* token=U", OLD_TOKEN);
    SERVE("a " LOGIN, "200 {'token':'V'}");
    SERVE("a " RANGE "* token=V", OLD_TOKEN);
    FAILS(get(0), DENIED, "*auth store is old");

    REOPEN("endpoints=a:1", "user=ann:secret");
    SERVE("a " LOGIN, BAD_PASSWORD);
    FAILS(get(0), DENIED, "*authentication failed");
    SERVE("a " LOGIN, "200 {}");
    FAILS(get(0), TIMEOUT, "a:1 answers a login without a usable token");
    SERVE("a " LOGIN, "HANG");
    FAILS(put(0), TIMEOUT, "*");
}

/* ---- Writes ---------------------------------------------------------------------------------- */

static void a_plain_write_is_repeated_only_while_it_has_had_no_effect(void **)
{
    offer_no_sessions();
    serve_write(NO_LEADER);
    serve_write(WRITTEN);
    OK(put(60000));
    assert_int_equal(revision, 9);
    serve_write(NO_LEADER);
    FAILS(put(0), TIMEOUT, "*no leader");
    assert_int_equal(revision, -1);
    static const char *const unknown[] = {TIMED_OUT, "CLOSE", "HANG", "504 page"};
    for (size_t i = 0; i < 4; i++) {
        REOPEN("endpoints=a:1,b:1");
        offer_no_sessions();
        serve_write(unknown[i]);
        FAILS(put(60000), UNKNOWN, "a:1*. The change may have been done*");
        assert_int_equal(revision, -1);
        assert_string_equal(open_connections(), "");
        SERVE("b " RANGE "*", FOUND); /* that member may be cut off */
        OK(get(0));
    }
}

static void a_conflict_names_the_key_whose_condition_has_failed(void **)
{
    const struct tn_write writes[] = {{.key = "a", .revision = 3, .is_conditional = true},
                                      {.key = "b", .value = "v", .value_bytes = 1},
                                      {.key = "c", .is_conditional = true, .is_delete = true}};
    offer_no_sessions();
    SERVE("a GET /version", "200 {}");
    SERVE("a POST /v3/kv/txn "
          "{'compare':[{'key':'<a>','target':'MOD','result':'EQUAL','mod_revision':3},{'key':'<c>',"
          "*'mod_revision':0}],'success':[{'request_put':{'key':'<a>','value':'','lease':0}},{'"
          "request_put':{'key':'<b>','value':'<v>','lease':0}},{'request_delete_range':{'key':'<c>'"
          "}}],'failure':[{'request_range':{'key':'<a>','keys_only':true}},{'request_range':{'key':"
          "'<c>','keys_only':true}}]}",
          "200 {'responses':[{'response_range':{'kvs':[" PAIR(
              "a") "]}},{'response_range':{'kvs':[" PAIR("c") "]}}]}");
    revision = -1;
    FAILS(tn_client_write(client, writes, 3, NULL, 0, &revision, WHY), CONFLICT,
          "the key 'c' exists already*");
    assert_int_equal(revision, -1);
    serve_write("200 {'responses':[{'response_range':{'kvs':[" PAIR("a") "]}}]}");
    FAILS(tn_client_write(client, writes, 2, NULL, 0, NULL, WHY), CONFLICT,
          "a condition does not hold*");
    serve_write(WRITTEN);
    OK(tn_client_write(client, NULL, 0, NULL, 0, &revision, WHY));
    assert_int_equal(revision, 9);
    serve_write(WRITTEN);
    OK(tn_client_write(client, writes, 3, NULL, 0, NULL, WHY));
    serve_write(WRITTEN);
    OK(tn_client_put(client, "k", NULL, 0, TN_IF_ANY, 0, NULL, WHY));
    serve_write(WRITTEN);
    FAILS(tn_client_delete(client, "k", TN_IF_ANY, 0, WHY), NOT_FOUND, "there is no key 'k'");
    serve_write("200 {" AT(9) "}");
    FAILS(tn_client_delete(client, "k", 3, 0, WHY), CONFLICT, "*");
}

static void a_revision_is_a_condition_by_itself(void **)
{
    static const struct {
        struct tn_write write;
        const char *request;
    } rows[] = {
        {{"k", .revision = TN_IF_MISSING}, "a POST /v3/kv/txn {'compare':[{*'mod_revision':0}],*"},
        {{"k", .is_conditional = true}, "a POST /v3/kv/txn {'compare':[{*'mod_revision':0}],*"},
        {{"k", .revision = 3}, "a POST /v3/kv/txn {'compare':[{*'mod_revision':3}],*"},
        {{"k", .revision = 0}, "a POST /v3/kv/txn {'compare':[],*"},
        {{"k", .revision = TN_IF_ANY}, "a POST /v3/kv/txn {'compare':[],*"},
    };
    offer_no_sessions();
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        SERVE("a GET /version", "200 {}");
        SERVE(rows[i].request, WRITTEN);
        OK(tn_client_write(client, &rows[i].write, 1, NULL, 0, NULL, WHY));
    }
    const struct tn_write writes[] = {{"missing", .revision = TN_IF_MISSING}, {"a", .revision = 2}};
    serve_write("200 {'responses':[{'response_range':{}},"
                "{'response_range':{'kvs':[" PAIR("a") "]}}]}");
    FAILS(tn_client_write(client, writes, 2, NULL, 0, NULL, WHY), CONFLICT,
          "the key 'a' has revision 3, not 2*");
}

static void a_write_with_a_flaw_is_not_sent(void **)
{
    static const struct {
        struct tn_write write;
        const char *reason;
    } rows[] = {
        {{.key = NULL}, "the key is empty or NULL"},
        {{.key = ""}, "the key is empty or NULL"},
        {{.key = "first"}, "key 'first': the write names this key twice*"},
        {{.key = "k", .revision = -3}, "the revision of the condition is -3*"},
        {{.key = "k", .value_bytes = 1}, "*the value is NULL*"},
        {{"k", "v", 1, .is_delete = true}, "*a deletion has no value*"},
        {{"k", .is_delete = true, .ends_with_guard = true}, "*a deletion has no value*"},
        {{"k", .ends_with_guard = true}, "*needs a guard"},
    };
    struct tn_write writes[3] = {{.key = "first"}, {0}, {.key = "last"}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        writes[1] = rows[i].write;
        FAILS(tn_client_write(client, writes, 3, NULL, 0, NULL, WHY), INVALID, rows[i].reason);
    }
    FAILS(tn_client_write(client, NULL, 1, NULL, 0, NULL, WHY), INVALID, "the changes are NULL*");
    FAILS(tn_client_write_sized(NULL, client, writes, 1, NULL, 0, NULL, WHY), INVALID, "*lacks*");
    writes[1] = (struct tn_write){"k", .reserved[2] = true};
    FAILS(tn_client_write(client, writes, 2, NULL, 0, NULL, WHY), OLD_LIBRARY, "*");
    writes[0] = (struct tn_write){.key = "first", .value = "", .value_bytes = 10U << 20};
    writes[1] = (struct tn_write){.key = "k", .value = "", .value_bytes = 1};
    FAILS(tn_client_write(client, writes, 2, NULL, 0, NULL, WHY), TOO_LARGE,
          "a value has 1 bytes*");
}

/* ---- Lists ----------------------------------------------------------------------------------- */

#define PAGE(at, pairs, more) "200 {" AT(at) ",'kvs':[" pairs "]" more "}"
#define MORE ",'more':true"

/* The keys, the revision, and a + if there are more; or else the reason. */
static const char *list_keys(size_t limit, int timeout_ms, int error)
{
    static char text[256];
    struct tn_list *list;
    assert_int_equal(tn_client_list(client, "p", limit, (tn_time)timeout_ms * MS, &list, WHY),
                     error);
    assert_int_equal(list != NULL, error == TN_OK);
    assert_int_equal(why[0] == '\0', error == TN_OK);
    if (list == NULL) {
        return why;
    }
    char *at = text;
    for (size_t i = 0; i < list->count; i++) {
        assert_string_equal(list->pairs[i]->value + strlen("of "), list->pairs[i]->key);
        at = stpcpy(stpcpy(at, list->pairs[i]->key), " ");
    }
    snprintf(at, 32, "%d%s", (int)list->revision, list->has_more ? "+" : "");
    free(list);
    return text;
}

static void all_pages_of_a_list_are_of_one_revision(void **)
{
    SERVE("a " RANGE "{'key':'<p>','range_end':'<q>','limit':100,'revision':0}",
          PAGE(7, PAIR("p1") "," PAIR("p22"), MORE));
    SERVE("a " RANGE "{'key':'<p22~>','range_end':'<q>','limit':400,'revision':7}",
          PAGE(8, PAIR("p333"), MORE));
    SERVE("a " RANGE "*'limit':1600,'revision':7}", PAGE(8, PAIR("p4444"), MORE));
    SERVE("a " RANGE "*'limit':6400,'revision':7}", PAGE(8, PAIR("p55555"), ""));
    assert_string_equal(list_keys(0, 0, TN_OK), "p1 p22 p333 p4444 p55555 7");
    SERVE("a " RANGE "*'limit':3,*", PAGE(7, PAIR("p1") "," PAIR("p2"), MORE));
    SERVE("a " RANGE "*'limit':1,*", PAGE(7, PAIR("p3"), MORE));
    assert_string_equal(list_keys(3, 0, TN_OK), "p1 p2 p3 7+");
}

static void a_broken_page_repeats_no_pair_of_a_list(void **)
{
    SERVE("a " RANGE "*", PAGE(7, PAIR("p1"), MORE));
    SERVE("a " RANGE "{'key':'<p1~>',*", PAGE(7, PAIR("p2") ",broken", ""));
    SERVE("a " RANGE "{'key':'<p2~>',*", PAGE(7, PAIR("p3"), ""));
    assert_string_equal(list_keys(0, 0, TN_OK), "p1 p2 p3 7");
    SERVE("a " RANGE "*", PAGE(7, PAIR("p1"), MORE));
    SERVE("a " RANGE "*", PAGE(7, PAIR("p2") "," PAIR("p3") ",broken", ""));
    SERVE("a " RANGE "{'key':'<p3~>',*", PAGE(7, PAIR("p4"), ""));
    assert_string_equal(list_keys(3, 0, TN_OK), "p1 p2 p3 7+");
    SERVE("a " RANGE "*", PAGE(7, PAIR("p1") ",broken", ""));
    SERVE("a " RANGE "*", PAGE(8, "", ""));
    assert_string_equal(list_keys(0, 0, TN_OK), "8");
    SERVE("a " RANGE "*", PAGE(7, "", MORE));
    assert_matches(list_keys(0, 0, TN_ERROR_DENIED), "*sends none");
}

static void a_list_begins_anew_after_a_compaction_until_its_limit(void **)
{
    SERVE("a " RANGE "*", PAGE(7, PAIR("p1"), MORE));
    SERVE("a " RANGE "*'limit':400,*", COMPACTED);
    SERVE("a " RANGE "*'limit':25,*", COMPACTED);
    SERVE("a " RANGE "*'limit':100,'revision':0}", PAGE(9, PAIR("p2"), ""));
    assert_string_equal(list_keys(0, 0, TN_OK), "p2 9");
    for (int i = 0; i < 2; i++) {
        SERVE_AFTER(4000, "a " RANGE "*", COMPACTED);
    }
    assert_matches(list_keys(1, 0, TN_ERROR_TIMEOUT), "the store was compacted*");
}

static void the_pages_of_a_list_share_its_time_limit(void **)
{
    SERVE_AFTER(300, "a " RANGE "*", PAGE(7, PAIR("p1"), MORE));
    SERVE_AFTER(300, "a " RANGE "*", NO_LEADER);
    SERVE("a " RANGE "*", "HANG");
    assert_matches(list_keys(0, 1000, TN_ERROR_TIMEOUT), "a:1 did not answer in time");
    assert_int_equal(elapsed_ms(), 1000);
    SERVE("a " RANGE "*", "HANG");
    SERVE("+6000 a " RANGE "*", NO_LEADER);
    assert_matches(list_keys(0, 0, TN_ERROR_TIMEOUT), "*no leader");
    assert_int_equal(elapsed_ms(), 6000);
}

/* ---- Holders --------------------------------------------------------------------------------- */

/* Each holder as LABEL:TOKEN:TABLE; or else the reason. */
static const char *find_holders(int error)
{
    static char text[256];
    struct tn_holder *first;
    assert_int_equal(tn_client_holder(client, "n", 0, &first, WHY), error);
    assert_int_equal(network.played_count, network.steps_count);
    char *at = text;
    for (const struct tn_holder *holder = first; holder != NULL; holder = holder->next) {
        at += snprintf(at, 64, "%s:%d:%s ", holder->label, (int)holder->token,
                       holder->table != NULL ? holder->table : "-");
    }
    free(first);
    return error == TN_OK ? text : why;
}

#define KEY(suffix, token)                                                                         \
    "{'key':'<n/" suffix ">','value':'<" suffix ">','lease':'" #token                              \
    "','create_revision':'" #token "'}"

static void the_holders_are_those_of_each_table_and_the_first_keys(void **)
{
    SERVE("a GET /v1/status", "200 {'tables':[{'name':'t'},{'name':'u'},{'name':'v'}]}");
    SERVE("a GET /v1/who?ask=1&name=n&table=t", "200 {'token':5,'holder':{'label':'"
                                                "check of a durable lock'}}");
    SERVE("a GET /v1/who?ask=1&name=n&table=u",
          "200 {'token':6,'holder':{'label':'job'},'missing':[1]}");
    SERVE("a GET /v1/who?ask=1&name=n&table=v", "200 {'token':7}");
    SERVE("a GET /v1/durable?name=n", "200 {'in_use':true}");
    SERVE("a " RANGE "*",
          "200 {'kvs':[" KEY("3", 3) "," KEY("shared-2", 2) "," KEY("shared-1", 1) "]}");
    assert_string_equal(find_holders(TN_OK), "job:6:u :7:v shared-1:1:- shared-2:2:- ");
    SERVE("a GET /v1/status", "404 page");
    SERVE("a " RANGE "*", "200 {'kvs':[" KEY("2", 2) "," KEY("data", 1) "]}");
    assert_matches(find_holders(TN_ERROR_NOT_FOUND), "'n' has no holder");
}

static void serve_free_name(const char *status, const char *who)
{
    SERVE("a GET /v1/status", status);
    SERVE("a GET /v1/who*", who);
    SERVE("a GET /v1/durable*", "200 {}");
}

static void a_name_is_free_only_if_no_silent_member_may_have_a_holder(void **)
{
    static const char *const rows[][2] = {{"200 {}", NULL},
                                          {OWN_ERROR(404, "not_found"), "*upgrade them*"},
                                          {NO_LEADER, "*no leader"},
                                          {"200 {'in_use':true}", "a:1 knows no holder, but*"},
                                          {"200 {'restarting':true}", "a:1 knows no holder*"}};
    serve_free_name(TABLES(""), FREE(""));
    (void)find_holders(TN_ERROR_NOT_FOUND);
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        serve_free_name(TABLES(""), FREE(",'missing':['n2']"));
        SERVE("a GET /v1/plain?name=n", rows[i][0]);
        bool is_free = rows[i][1] == NULL;
        assert_matches(find_holders(is_free ? TN_ERROR_NOT_FOUND : TN_ERROR_TIMEOUT),
                       is_free ? "*no holder" : rows[i][1]);
    }
    serve_free_name(TABLES(",'restart_wait_ms':1"), FREE(",'missing':['n2']"));
    assert_matches(find_holders(TN_ERROR_TIMEOUT), "a:1 has just started*");
}

static void a_failed_request_ends_the_search_for_holders(void **)
{
    SERVE("a GET /v1/status", NO_LEADER);
    (void)find_holders(TN_ERROR_TIMEOUT);
    SERVE("a GET /v1/status", "200 {'not_ready':'joins'}");
    assert_matches(find_holders(TN_ERROR_TIMEOUT), "a:1 joins");
    SERVE("a GET /v1/status", TABLES(""));
    SERVE("a GET /v1/who*", "200 not JSON");
    (void)find_holders(TN_ERROR_TIMEOUT);
    SERVE("a GET /v1/status", TABLES(""));
    SERVE("a GET /v1/who*", FREE(""));
    SERVE("a GET /v1/durable*", NO_LEADER);
    (void)find_holders(TN_ERROR_TIMEOUT);
    SERVE("a GET /v1/status", TABLES(""));
    SERVE("a GET /v1/who*", FREE(""));
    SERVE("a GET /v1/durable*", OWN_ERROR(404, "not_found"));
    SERVE("a " RANGE "*", DENIED);
    (void)find_holders(TN_ERROR_DENIED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_CLIENT(a_read_is_repeated_with_growing_pauses_until_its_limit),
        WITH_CLIENT(a_limit_of_zero_is_one_round),
        WITH_CLIENT(a_cancelled_client_ends_its_call_and_begins_no_other),
        WITH_CLIENT(each_refusal_has_its_error_and_advice),
        WITH_CLIENT(a_client_logs_in_once_and_again_when_the_users_change),
        WITH_CLIENT(a_plain_write_is_repeated_only_while_it_has_had_no_effect),
        WITH_CLIENT(a_conflict_names_the_key_whose_condition_has_failed),
        WITH_CLIENT(a_revision_is_a_condition_by_itself),
        WITH_CLIENT(a_write_with_a_flaw_is_not_sent),
        WITH_CLIENT(all_pages_of_a_list_are_of_one_revision),
        WITH_CLIENT(a_broken_page_repeats_no_pair_of_a_list),
        WITH_CLIENT(a_list_begins_anew_after_a_compaction_until_its_limit),
        WITH_CLIENT(the_pages_of_a_list_share_its_time_limit),
        WITH_CLIENT(the_holders_are_those_of_each_table_and_the_first_keys),
        WITH_CLIENT(a_name_is_free_only_if_no_silent_member_may_have_a_holder),
        WITH_CLIENT(a_failed_request_ends_the_search_for_holders),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
