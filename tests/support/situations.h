/* A test matrix. The rows are *promises*: guarantees of the public headers. The columns are
 * *situations* that a member goes through, such as a restart, a crash or a join.
 *
 *   start members a, b and c --> before() of each promise, at c --> the situation -->
 *   after() of each promise, at the member that went through it (the *subject*)
 *
 * All promises share one cluster for each situation, and run in the order of their tables.
 * TN_TEST_ONLY selects tests by a name pattern, such as 'a crash*'. */
#ifndef TN_TESTS_SITUATIONS_H
#define TN_TESTS_SITUATIONS_H

#include "support/node_cluster.h"
#include "support/witness.h"

#define STAGE_MEMBERS 4U
#define STAGE_GROUP 9U

/* Indexes into the test cluster. Member d is not an initial member. */
enum { MEMBER_A, MEMBER_B, MEMBER_C, MEMBER_D };

/* A situation is a combination of these flags. */
enum situation_trait {
    SITUATION_REOPENS = 1U << 0,  /* c closes the group and opens it again, in one process */
    SITUATION_RESTARTS = 1U << 1, /* all members stop and start again */
    /* With RESTARTS: from copies of the directories, made while they ran. */
    SITUATION_CRASHES = 1U << 2,
    SITUATION_SAVES = 1U << 3,    /* c makes a checkpoint first */
    SITUATION_COPIES = 1U << 4,   /* the subject needs the checkpoint of another member */
    SITUATION_JOINS = 1U << 5,    /* the subject is d, which joins */
    SITUATION_FOLLOWS = 1U << 6,  /* with JOINS: d joins as a follower */
    SITUATION_REPLACES = 1U << 7, /* c comes back with an empty directory */
    SITUATION_FREE = 1U << 8,     /* the group has the mode FREE */
};

struct stage {
    struct cluster cluster;
    uint32_t traits;  /* enum situation_trait */
    uint32_t subject; /* index of the member under test */
    struct tn_group *groups[STAGE_MEMBERS];
    struct tn_group_options options[STAGE_MEMBERS]; /* a machines_count of 0 means all machines */
    struct witness witnesses[STAGE_MEMBERS];
    _Atomic uint32_t members_version[STAGE_MEMBERS]; /* from the last call of on_members() */
    _Atomic uint32_t members_count[STAGE_MEMBERS];
    char why[512];
};

extern struct stage stage;

struct promise {
    const char *name;
    void (*before)(void); /* NULL: nothing to prepare */
    void (*after)(void);
    uint32_t not_with; /* skip the promise in situations with any of these traits */
};

/* Each table ends with a row without a name. */
extern const struct promise promises_of_groups[];
extern const struct promise promises_of_nodes[];

struct situation {
    const char *name;
    uint32_t traits;
};

/* Run a test for each promise in each situation. Returns the number of failures. */
int situations_run(const struct situation *situations, size_t count);

/* ---- Steps ----------------------------------------------------------------------------------- */

/* Create the cluster without starting a member. */
void stage_make(uint32_t traits);
/* Does the situation have one of these traits? */
bool stage_has(uint32_t traits);
/* Stop all members and remove their files. Usable as a cmocka teardown function. */
int stage_end(void **state);

/* Open the group at a running node. Returns the error, and puts its message into stage.why. */
int stage_open(uint32_t member);
void stage_close(uint32_t member);
/* Start the node and open the group, or close the group and stop the node. The test fails on an
 * error. */
void stage_start(uint32_t member);
void stage_stop(uint32_t member);
/* Start a, b and c, and wait until they vote. */
void stage_start_three(void);
/* Wait until each of the first `count` members lists exactly `count` members, none of them a
 * learner or leaving. */
void stage_await_members(uint32_t count);

/* Make the running members execute more values, write checkpoints, and truncate their logs. */
void stage_shorten_logs(void);

/* ---- Calls that retry while there is no leader ----------------------------------------------- */

struct answer {
    struct tn_proposal_result result; /* its bytes are valid until the next proposal */
    uint64_t count; /* the first 8 bytes of the result: the machine's count of values */
};

/* Propose `order` as a value of `bytes` bytes, padded with zeros. */
struct answer stage_propose(uint32_t member, struct tn_propose_options options, struct order order,
                            size_t bytes);
/* Propose a value for this machine with default options. The test fails on an error. */
struct answer stage_write(uint32_t member, uint32_t machine, uint64_t mark);
/* Propose batches of empty values until `count` of them are executed. */
void stage_flood(uint32_t member, const struct tn_propose_options *options, uint32_t count);
uint64_t stage_register(uint32_t member);
/* Do a linearizable read: wait until the member has executed all committed slots. */
void stage_read(uint32_t member);
struct tn_group_status stage_status(uint32_t member);

/* Make the leader hand over to this member, and wait until it leads. Returns its leader version. */
uint64_t stage_make_leader(uint32_t member);

/* Check that all members with an open group have the same state, and that no callback check has
 * failed. */
void stage_check(void);

/* Poll the condition until it is true. The test fails after a timeout. */
#define AWAIT(condition)                                                                           \
    for (tn_time await_since = 0; !(condition);) {                                                 \
        if (!cluster_patience(&await_since)) {                                                     \
            fail_msg("this never became true: %s", #condition);                                    \
        }                                                                                          \
    }

#endif
