/* The life of a node with its node file on a simulated disk, and its judge: for the tests of
 * words.
 *
 * The judge is a pair of numbers kept outside: the highest restart count that was ever handed out,
 * and the highest ceiling that was ever acknowledged. Whatever happens to the disk, a start may
 * fail, but it may never hand out that count again nor remember a lower ceiling. */
#ifndef TN_TESTS_UNIT_WORDS_LIFE_H
#define TN_TESTS_UNIT_WORDS_LIFE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/bytes.h"
#include "common/node_base/crc32c.h"
#include "common/base/random.h"
#include "sim/world/sim_disk.h"
#include "paxos/disk/node_file.h"
#include "support/slow_build.h"

enum {
    NODE = 3,
    OPERATIONS_MAX = 200, /* more than any script below needs */
    SEEDS = TN_SLOW_BUILD ? 2 : 8,
};

static const char *const names[2] = {"words.0", "words.1"};

struct judge {
    uint64_t ceiling;  /* the highest acknowledged */
    uint32_t restarts; /* the highest handed out */
};

static char why[512];

static const struct tn__roster members = {
    .count = 3, .ids = {1, NODE, 4}, .names = {"one", "three", "four"}};
static const char tables[TN_TABLES_MAX][TN_NAME_BYTES_MAX + 1] = {"a", "b", "c", "d",
                                                                  "e", "f", "g", "h"};

static inline struct tn__node_file_options options_of(struct tn__sim_disk *disk)
{
    return (struct tn__node_file_options){
        .files = tn__sim_disk_files(disk),
        .path = "data",
        .cluster_id = {'c', 'l', 'u', 's', 't', 'e', 'r', ' ', 'o', 'f', ' ', 't', 'h', 'r', 'e',
                       'e'},
        .node = NODE,
        .members = &members,
        .table_names = tables,
        .tables_count = TN_TABLES_MAX,
        .configuration = 1,
        .bootstrap = true,
        .random = 0xfeedf00dU,
        .disk_id = {'d', 'i', 's', 'k', ' ', 'i', 'd', ' ', 'd', 'r', 'a', 'w', 'n', ' ', '#', '1'},
    };
}

static inline int open_words(struct tn__sim_disk *disk, struct tn__node_file *node_file,
                             struct judge *judge)
{
    struct tn__node_file_options options = options_of(disk);
    int error = tn__node_file_open(node_file, &options, why, sizeof(why));
    if (error == TN_OK) {
        assert_true(node_file->restart_word >> 32 > judge->restarts);
        assert_true(node_file->record.ceiling >= judge->ceiling);
        for (uint32_t i = 0; i < TN_TABLES_MAX; i++) { /* of one write, whole */
            assert_int_equal(node_file->record.restart_wait_ns[i],
                             node_file->record.restart_wait_ns[0] * (i + 1));
        }
        assert_true(node_file->record.restart_wait_ns[0] <= node_file->record.ceiling);
        judge->restarts = (uint32_t)(node_file->restart_word >> 32);
    }
    return error;
}

static inline int raise_ceiling(struct tn__node_file *node_file, struct judge *judge,
                                uint64_t ceiling)
{
    struct tn_record record = {.ceiling = ceiling, .configuration = 1};
    for (uint32_t i = 0; i < TN_TABLES_MAX; i++) {
        record.restart_wait_ns[i] = ceiling * (i + 1); /* told apart by table and by write */
    }
    int error = tn__node_file_write(node_file, &record);
    if (error == TN_OK) {
        assert_true(node_file->record.ceiling >= ceiling);
        judge->ceiling = node_file->record.ceiling;
    }
    return error;
}

/* The life of a node: two incarnations, two writes each. A failed call is repeated once. */
static inline void live(struct tn__sim_disk *disk, struct judge *judge)
{
    for (uint32_t incarnation = 0; incarnation < 2; incarnation++) {
        struct tn__node_file node_file;
        if (open_words(disk, &node_file, judge) != TN_OK &&
            open_words(disk, &node_file, judge) != TN_OK) {
            return;
        }
        for (uint32_t i = 0; i < 2; i++) {
            uint64_t ceiling = node_file.record.ceiling + 100;
            if (raise_ceiling(&node_file, judge, ceiling) != TN_OK) {
                (void)raise_ceiling(&node_file, judge, ceiling + 1);
            }
        }
        tn__node_file_close(&node_file);
    }
}

static inline void must_open(struct tn__sim_disk *disk, struct judge *judge)
{
    struct tn__node_file node_file;
    if (open_words(disk, &node_file, judge) != TN_OK) {
        fail_msg("a whole disk does not open: %s", why);
    }
    tn__node_file_close(&node_file);
}

#endif
