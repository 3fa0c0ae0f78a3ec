/* Registrations that do not start: what client_registration.c sends, and what it reports. */
#define _GNU_SOURCE
#include "unit/client/public/scripted_client.h"

#define GRANT "a* POST /v3/lease/grant {'ID':*,'TTL':3}"
#define PUT "a* POST /v3/session/txn *'<k>'*'lease':*"
#define REVOKE "a* POST /v3/lease/revoke {'ID':*}"
#define TOO_LARGE_PUT "400 {'code':3,'message':'etcdserver: request is too large'}"

static int start(const char *key, const char *value, size_t value_bytes, const char *option)
{
    struct tn_registration *registration;
    int error =
        tn_client_register(client, key, value, value_bytes, LIST(option), 0, &registration, WHY);
    assert_null(registration);
    return error;
}

static void bad_arguments_send_nothing(void **)
{
    FAILS(start("", "v", 1, NULL), INVALID, "the key is empty*");
    FAILS(start("k", NULL, 1, NULL), INVALID, "the value is NULL*");
    FAILS(start("k", "v", SIZE_MAX, NULL), TOO_LARGE, "*10 MiB");
    FAILS(start("k", "v", 1, "ttl=0s"), INVALID, "*ttl*");
    FAILS(start("k", "v", 1, "durable"), INVALID, "*durable*");
    FAILS(tn_registration_update(NULL, "v", 1, WHY), INVALID, "the registration is NULL");
    assert_false(tn_registration_active(NULL));
    OK(tn_registration_close(NULL, WHY));
    tn_client_cancel(client);
    FAILS(start("k", "v", 1, NULL), CANCELLED, "*cancelled");
}

static void an_expired_lease_is_granted_again_and_a_refused_put_revokes_it(void **)
{
    SERVE(GRANT, "200 {}");
    SERVE("a* POST /v3/session/open {}", "200 {'session':'<0123456789abcdef>'}");
    SERVE(PUT, "404 {'code':5,'message':'etcdserver: requested lease not found'}");
    SERVE(GRANT, "412 {'code':9,'message':'etcdserver: lease already exists'}");
    SERVE(PUT, TOO_LARGE_PUT);
    SERVE("a* GET /version", "200 {}");
    SERVE("a* POST /v3/kv/put *", TOO_LARGE_PUT);
    SERVE(REVOKE, "404 {'code':5,'message':'etcdserver: requested lease not found'}");
    FAILS(start("k", "v", 1, "ttl=2100ms"), TOO_LARGE, "*request is too large");
}

static void a_warning_of_the_start_names_the_key(void **)
{
    struct tn_registration *registration;
    network.is_table = true;
    SERVE(GRANT, "503 {'code':14,'message':'etcdserver: no leader'}");
    assert_int_equal(
        tn_client_register(client, "k", "v", 1, LIST("ttl=3s"), TN_SECOND, &registration, WHY),
        TN_ERROR_TIMEOUT);
    assert_warnings("the registration of \"k\": a:1: etcdserver: no leader; trying again|");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_CLIENT(bad_arguments_send_nothing),
        WITH_CLIENT(an_expired_lease_is_granted_again_and_a_refused_put_revokes_it),
        WITH_CLIENT(a_warning_of_the_start_names_the_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
