/* A client of tenure/client.h at the servers of scripted_network.h. A round has six seconds. */
#ifndef TN_TESTS_SCRIPTED_CLIENT_H
#define TN_TESTS_SCRIPTED_CLIENT_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <sys/resource.h>

#include <tenure/client.h>

#include "unit/client/scripted_answers.h"
#include "unit/client/scripted_network.h"

#define WITH_CLIENT(test) cmocka_unit_test_setup_teardown(test, open_first_client, close_client)
#define LIST(...) ((const char *const[]){__VA_ARGS__, NULL})
#define REOPEN(...) reopen(LIST("timeout=6s", __VA_ARGS__))
#define WHY why, sizeof(why)
#define OK(call) (assert_int_equal(call, TN_OK), assert_string_equal(why, ""))
#define FAILS(call, error, reason)                                                                 \
    (assert_int_equal(call, TN_ERROR_##error), assert_matches(why, reason),                        \
     assert_int_equal(network.played_count, network.steps_count))
#define AT(revision) "'header':{'revision':'" #revision "'}"
#define PAIR(key) "{'key':'<" key ">','value':'<of " key ">','mod_revision':'3'}"

static struct tn_client *client;
static char why[1024];

static inline void reopen(const char *const *options)
{
    tn_client_close(client);
    OK(tn_client_open(options, keep_warning, NULL, &client, WHY));
    warnings[0] = '\0';
}

/* Permit so many more descriptors. Returns the former limit. */
static inline struct rlimit limit_descriptors(int count)
{
    struct rlimit former;
    int end = 0;
    for (; count > 0 || fcntl(end, F_GETFD) >= 0; end++) {
        count -= fcntl(end, F_GETFD) < 0;
    }
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &former), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){(rlim_t)end, former.rlim_max}), 0);
    return former;
}

static inline void forget_variables(void)
{
    for (char **entry = environ; *entry != NULL;) {
        char name[64];
        if (sscanf(*entry, "%63[^=]", name) == 1 && strncmp(name, "TENURE_", 7) == 0) {
            assert_int_equal(unsetenv(name), 0);
            entry = environ;
        } else {
            entry++;
        }
    }
}

static inline int open_first_client(void **state)
{
    int result = open_network(state);
    forget_variables();
    REOPEN("endpoints=a:1");
    return result;
}

static inline int close_client(void **state)
{
    tn_client_close(client);
    client = NULL;
    return close_network(state);
}

#endif
