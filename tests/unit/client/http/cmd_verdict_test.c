/* What an endpoint's answer means: final, not done, or a reason to ask another one. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include <tenure/error.h>

#include "server/api/port/api.h"
#include "client/http/verdict.h"
#include "server/etcd/errors.h"

#define FINAL TN_ANSWER_FINAL
#define NOT_DONE TN_ANSWER_NOT_DONE
#define ASK_ANOTHER TN_ANSWER_ASK_ANOTHER

static bool is_foreign(const char *path, int status, const json_t *answer)
{
    const struct tn__answer_fields fields = tn__answer_decode(status, answer);
    return tn__answer_is_foreign(path, &fields);
}

/* The rows have ' in place of the quotes of JSON. */
static json_t *load(const char *row)
{
    char text[256] = "";
    for (size_t i = 0; row[i] != '\0' && i + 1 < sizeof(text); i++) {
        text[i] = (char)(row[i] == '\'' ? '"' : row[i]);
    }
    json_t *json = json_loads(text, 0, NULL);
    assert_non_null(json);
    return json;
}

static void only_a_repeatable_request_goes_on_if_it_may_have_been_done(void **)
{
    assert_false(tn__verdict_goes_on(FINAL, true));
    assert_false(tn__verdict_goes_on(FINAL, false));
    assert_true(tn__verdict_goes_on(NOT_DONE, true));
    assert_true(tn__verdict_goes_on(NOT_DONE, false));
    assert_true(tn__verdict_goes_on(ASK_ANOTHER, true));
    assert_false(tn__verdict_goes_on(ASK_ANOTHER, false));
}

static void a_request_without_an_answer_is_not_done_only_if_it_was_not_sent(void **)
{
    static const struct {
        int result;
        enum tn__answer_verdict verdict;
    } rows[] = {
        {TN_ERROR_REFUSED, NOT_DONE},      {TN_ERROR_TLS, NOT_DONE},
        {TN_ERROR_TIMEOUT, ASK_ANOTHER},   {TN_ERROR_CLOSED, ASK_ANOTHER},
        {TN_ERROR_MALFORMED, ASK_ANOTHER}, {TN_ERROR_TOO_LARGE, ASK_ANOTHER},
        {TN_ERROR_CANCELLED, FINAL},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        assert_int_equal(tn__verdict_of(rows[i].result, 0, NULL), rows[i].verdict);
    }
    assert_int_equal(tn__verdict_of(TN_OK, 502, NULL), ASK_ANOTHER); /* a proxy's page */
}

static void each_answer_has_its_verdict(void **)
{
    static const struct {
        int status;
        enum tn__answer_verdict verdict;
        const char *body;
    } rows[] = {
        {200, FINAL, "{'header':{}}"},
        {202, FINAL, "{'remaining_ms':5}"},
        /* tenure's own API */
        {409, FINAL, "{'error':'held'}"},
        {409, FINAL, "{'error':'held','message':'no leader is locked by n1'}"},
        {409, FINAL, "{'error':'conflict','message':'witnesses would be a majority'}"},
        {504, FINAL, "{'error':'timeout'}"},
        {400, FINAL, "{'error':'tls'}"},
        {409, NOT_DONE, "{'error':'conflict','cause':'no_quorum'}"},
        {409, NOT_DONE, "{'error':'conflict','cause':'of a later release'}"},
        {503, NOT_DONE, "{'error':'stopping','cause':'removed'}"},
        {503, NOT_DONE, "{'error':'joining'}"},
        {503, NOT_DONE, "{'error':'witness','code':14}"},
        {429, NOT_DONE, "{'error':'limit'}"},
        {503, ASK_ANOTHER, "{'error':'stopping'}"},
        {503, ASK_ANOTHER, "{'error':'unreachable'}"},
        {503, ASK_ANOTHER, "{'error':'busy'}"},
        {503, ASK_ANOTHER, "{'error':'of a later release'}"},
        {200, ASK_ANOTHER, "{'event':'failed','error':'no_quorum'}"},
        /* etcd's API */
        {503, NOT_DONE, "{'code':14,'message':'etcdserver: no leader'}"},
        {503, NOT_DONE, "{'code':14,'message':'etcdserver: server stopped','cause':'stopped'}"},
        {412, NOT_DONE, "{'code':9,'message':'etcdserver: rpc not supported for learner'}"},
        {500, NOT_DONE, "{'code':15,'message':'etcdserver: corrupt cluster'}"},
        {429, NOT_DONE, "{'code':8,'message':'etcdserver: too many requests'}"},
        {503, ASK_ANOTHER, "{'code':14,'message':'etcdserver: server stopped'}"},
        {503, ASK_ANOTHER, "{'code':14,'message':'etcdserver: leader changed'}"},
        {503, ASK_ANOTHER, "{'code':14,'message':'etcdserver: request timed out, possibly due'}"},
        {200, ASK_ANOTHER, "{'error':{'grpc_code':14,'message':'transport is closing'}}"},
        {429, FINAL, "{'code':8,'message':'grpc: received message larger than max'}"},
        {500, FINAL, "{'code':2,'message':'auth: permission denied'}"},
        {404, FINAL, "{'code':5,'message':'etcdserver: requested lease not found'}"},
        {429, ASK_ANOTHER, "{'code':8,'message':'grpc: trying to send message larger than max'}"},
        /* gateways */
        {504, ASK_ANOTHER, "{'error':'Gateway Timeout'}"},
        {502, ASK_ANOTHER, "{'error':'Bad Gateway','cause':'connection reset'}"},
        {502, ASK_ANOTHER, "{'error':'limit'}"},
        {500, ASK_ANOTHER, "{'error':'conflict'}"},
        {502, ASK_ANOTHER, "{'code':8,'message':'upstream reset'}"},
        {502, ASK_ANOTHER, "{'code':502,'message':'no leader'}"},
        {504, ASK_ANOTHER, "{'error':{'code':3,'message':'upstream request timeout'}}"},
        {429, ASK_ANOTHER, "{'error':'Rate limit exceeded'}"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        json_t *body = load(rows[i].body);
        enum tn__answer_verdict verdict = tn__verdict_of(TN_OK, rows[i].status, body);
        json_decref(body);
        if (verdict != rows[i].verdict) {
            fail_msg("%d %s has the verdict %d", rows[i].status, rows[i].body, verdict);
        }
    }
}

static void no_error_of_a_member_is_foreign(void **)
{
    static const struct {
        const char *name;
        int status;
    } own[] = {
#define OWN_ROW(constant, name, status) {name, status},
        TN_API_ERROR_TABLE(OWN_ROW)};
    for (size_t i = 0; i < sizeof(own) / sizeof(own[0]); i++) {
        json_t *body = json_pack("{s:s}", "error", own[i].name);
        assert_false(is_foreign("/v1/acquire", own[i].status, body));
        assert_true(is_foreign("/v1/acquire", 502, body));
        assert_true(is_foreign("/v3/kv/txn", 504, body));
        json_decref(body);
    }
    for (uint32_t code = 1; code <= 16; code++) {
        json_t *body = json_pack("{s:i}", "code", (int)code);
        assert_false(is_foreign("/v3/kv/txn", tn__etcd_code_http(code), body));
        assert_true(is_foreign("/v3/kv/txn", 502, body));
        json_decref(body);
    }
}

static void a_foreign_answer_is_described_by_its_status(void **)
{
    static const struct {
        int status;
        const char *body;
        const char *start;
    } rows[] = {
        {413, NULL, "answers with HTTP status 413 Payload Too Large, "},
        {504, "{'error':'Gateway Timeout'}", "answers with HTTP status 504 Gateway Timeout, "},
        {599, "{'message':'no route'}", "answers with HTTP status 599 (\"no route\"), "},
        {200, NULL, "does not answer like a member"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        char bytes[256];
        struct tn__text text;
        json_t *body = rows[i].body != NULL ? load(rows[i].body) : NULL;
        tn__text_init(&text, bytes, sizeof(bytes));
        assert_true(is_foreign("/v3/kv/range", rows[i].status, body));
        tn__describe_foreign_answer(rows[i].status, body, &text);
        assert_memory_equal(bytes, rows[i].start, strlen(rows[i].start));
        json_decref(body);
    }
}

static void the_servers_texts_have_their_reasons(void **)
{
    static const enum tn__answer_reason reasons[TN_ETCD_ERRORS_END] = {
        [TN_ETCD_ERROR_TIMEOUT] = TN_REFUSED_TIMED_OUT,
        [TN_ETCD_ERROR_NO_LEADER] = TN_REFUSED_NO_LEADER,
        [TN_ETCD_ERROR_NOT_LEADER] = TN_REFUSED_NOT_LEADER,
        [TN_ETCD_ERROR_LEARNER] = TN_REFUSED_LEARNER,
        [TN_ETCD_ERROR_OVER_QUOTA] = TN_REFUSED_OVER_QUOTA,
        [TN_ETCD_ERROR_COMPACTED] = TN_REFUSED_COMPACTED,
        [TN_ETCD_ERROR_FUTURE_REVISION] = TN_REFUSED_FUTURE_REVISION,
        [TN_ETCD_ERROR_LEASE_NOT_FOUND] = TN_REFUSED_LEASE_NOT_FOUND,
        [TN_ETCD_ERROR_LEASE_EXISTS] = TN_REFUSED_LEASE_EXISTS,
        [TN_ETCD_ERROR_NO_SPACE] = TN_REFUSED_NO_SPACE,
        [TN_ETCD_ERROR_CORRUPT] = TN_REFUSED_CORRUPT,
        [TN_ETCD_ERROR_TOO_LARGE] = TN_REFUSED_TOO_LARGE,
        [TN_ETCD_ERROR_TOO_MANY_OPS] = TN_REFUSED_TOO_MANY_OPERATIONS,
        [TN_ETCD_ERROR_AUTH_FAILED] = TN_REFUSED_PASSWORD,
        [TN_ETCD_ERROR_USER_EMPTY] = TN_REFUSED_NO_USER,
        [TN_ETCD_ERROR_PERMISSION_DENIED] = TN_REFUSED_DENIED,
        [TN_ETCD_ERROR_AUTH_NOT_ENABLED] = TN_REFUSED_AUTH_OFF,
        [TN_ETCD_ERROR_NO_ROOT_USER] = TN_REFUSED_NO_ROOT_USER,
        [TN_ETCD_ERROR_NO_ROOT_ROLE] = TN_REFUSED_NO_ROOT_ROLE,
        [TN_ETCD_ERROR_SESSION_ENDED] = TN_REFUSED_SESSION_ENDED,
        [TN_ETCD_ERROR_COVERS_LOCK] = TN_REFUSED_COVERS_LOCK,
    };
    for (enum tn__etcd_error error = 1; error < TN_ETCD_ERRORS_END; error++) {
        json_t *body = json_pack("{s:i, s:s}", "code", (int)tn__etcd_error_code(error), "message",
                                 tn__etcd_error_text(error));
        assert_int_equal(tn__reason_of(body), reasons[error]);
        json_decref(body);
    }
}

static void an_outdated_removal_is_known_by_its_code(void **)
{
    json_t *present = load("{'error':'conflict','outdated':true,'message':'other words'}");
    assert_int_equal(tn__reason_of(present), TN_REFUSED_OUTDATED);
    json_decref(present);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_repeatable_request_goes_on_if_it_may_have_been_done),
        cmocka_unit_test(a_request_without_an_answer_is_not_done_only_if_it_was_not_sent),
        cmocka_unit_test(each_answer_has_its_verdict),
        cmocka_unit_test(no_error_of_a_member_is_foreign),
        cmocka_unit_test(a_foreign_answer_is_described_by_its_status),
        cmocka_unit_test(the_servers_texts_have_their_reasons),
        cmocka_unit_test(an_outdated_removal_is_known_by_its_code),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
