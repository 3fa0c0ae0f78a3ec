/* The judge of watchers names each rule that a message breaks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "sim/check/watch_judge.h"

#define PAIR(name, revision, first, number)                                                        \
    (&(struct tn__etcd_pair){.key = {(const uint8_t *)(name), 1},                                  \
                             .mod_revision = (revision),                                           \
                             .create_revision = (first),                                           \
                             .version = (number)})

/* Revision 2 puts a, 3 puts a and b, 4 deletes a, 6 puts b. */
static const struct tn__etcd_event changes[] = {
    {TN_ETCD_PUT, PAIR("a", 2, 2, 1), NULL},
    {TN_ETCD_PUT, PAIR("a", 3, 2, 2), PAIR("a", 2, 2, 1)},
    {TN_ETCD_PUT, PAIR("b", 3, 3, 1), NULL},
    {TN_ETCD_DELETE, PAIR("a", 4, 0, 0), PAIR("a", 3, 2, 2)},
    {TN_ETCD_PUT, PAIR("b", 6, 3, 2), PAIR("b", 3, 3, 1)},
};

static const struct tn__etcd_event strange[] = {
    {TN_ETCD_PUT, PAIR("c", 2, 2, 1), NULL},               /* not asked for */
    {TN_ETCD_PUT, PAIR("a", 2, 2, 7), NULL},               /* not what was committed */
    {TN_ETCD_PUT, PAIR("a", 3, 2, 2), PAIR("a", 1, 1, 1)}, /* another pair was there */
    {TN_ETCD_PUT, PAIR("a", 3, 2, 2), NULL},               /* there was one */
};

#define MESSAGES_MAX 3U

/* Messages of a watcher: their changes by place in `changes`, or 10 and the place in `strange`. */
static const struct {
    const char *broken; /* by the last message; NULL: none */
    struct {
        int64_t revision; /* 0: there is no further message */
        int events[5];    /* -1: no more */
    } messages[MESSAGES_MAX];
    bool is_resumed;
} cases[] = {
    {NULL, {{2, {0, -1}}, {4, {1, 2, 3, -1}}, {6, {4, -1}}}, false},
    {NULL, {{3, {0, 1, 2, -1}}, {3, {-1}}, {5, {3, -1}}}, false},
    {NULL, {{1, {-1}}, {6, {0, 1, 2, 3, 4}}}, true},
    {"filters", {{2, {10, -1}}}, false},
    {"unique", {{2, {0, -1}}, {3, {0, 1, 2, -1}}}, false},
    {"ordered", {{4, {0, 3, 1, 2, -1}}}, false},
    {"ordered", {{3, {0, 2, 1, -1}}}, false},
    {"atomic", {{3, {0, 1, -1}}}, false},
    {"atomic", {{4, {0, 1, 3, -1}}}, false},
    {"atomic", {{3, {0, 2, -1}}}, false},
    {"reliable", {{3, {0, 1, 2, -1}}, {6, {4, -1}}}, false},
    {"reliable", {{2, {11, -1}}}, false},
    {"resumable", {{3, {1, 2, -1}}}, true},
    {"bookmarkable", {{2, {0, -1}}, {3, {-1}}}, false},
    {"bookmarkable", {{4, {0, 1, 2, -1}}}, false},
    {"bookmarkable", {{1, {0, -1}}}, false},
    {"prev_kv", {{2, {0, -1}}, {3, {12, 2, -1}}}, false},
    {"prev_kv", {{2, {0, -1}}, {3, {13, 2, -1}}}, false},
};

static void each_broken_rule_is_named(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct tn__watch_judge judge = {.wanted = changes,
                                        .wanted_count = sizeof(changes) / sizeof(changes[0]),
                                        .is_resumed = cases[i].is_resumed};
        const char *broken = NULL;
        for (size_t m = 0; m < MESSAGES_MAX && cases[i].messages[m].revision != 0; m++) {
            struct tn__etcd_event events[5];
            struct tn__etcd_header header = {.revision = cases[i].messages[m].revision};
            struct tn__etcd_watch_response message = {.header = &header, .events = {events, 0}};
            assert_null(broken);
            for (size_t e = 0; e < 5 && cases[i].messages[m].events[e] >= 0; e++) {
                int place = cases[i].messages[m].events[e];
                events[message.events.count++] = place < 10 ? changes[place] : strange[place - 10];
            }
            broken = tn__watch_judge_take(&judge, &message);
        }
        assert_string_equal(broken != NULL ? broken : "none",
                            cases[i].broken != NULL ? cases[i].broken : "none");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_broken_rule_is_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
