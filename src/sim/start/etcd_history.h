/* A model of an etcd cluster, to test the migration of its data to tenure. The model simulates
 * elections, replication and shutdowns, and generates the resulting state of each voter's files.
 *
 * A log may lack entries, or end with some that were never acknowledged. A database may lag the
 * commit index by any amount. A snapshot record hides the log entries below it. */
#ifndef TN_SIM_ETCD_HISTORY_H
#define TN_SIM_ETCD_HISTORY_H

#include <tenure/types.h>

#include "server/takeover/takeover_rule.h"

#define TN_HISTORY_VOTERS_MAX 5U
#define TN_HISTORY_ENTRIES_MAX 128U

struct tn__history_log {
    uint32_t last; /* index of the last entry; entries[0] is unused */
    struct {
        uint32_t term;
        uint32_t write; /* unique id of the write; 0: the entry changes no key */
    } entries[TN_HISTORY_ENTRIES_MAX + 1];
};

struct tn__history_voter {
    struct tn__history_log log;
    uint32_t index;    /* the last log index that its database has applied */
    uint32_t snapshot; /* log index of the snapshot record in its WAL */
    uint32_t restored; /* id of the snapshot from which its data directory was restored */
    bool is_compacting;
};

struct tn__etcd_history {
    uint32_t count;
    uint32_t term;
    uint32_t writes_count;
    struct tn__history_log committed; /* the committed log: its writes are acknowledged */
    struct tn__history_voter voters[TN_HISTORY_VOTERS_MAX];
};

/* Simulate one Raft term on the voters in `running`, after which etcd is stopped or killed. Does
 * nothing unless they are a majority. */
void tn__history_run(struct tn__etcd_history *history, tn_member_set running, uint64_t *random);

/* Simulate what an operator should do if tenure refuses to migrate etcd's data: run all etcd voters
 * from the same snapshot, write one key, and stop them when all have applied it. */
void tn__history_settle(struct tn__etcd_history *history);

/* Fill in the summary of this voter's etcd files that members compare when they migrate from etcd.
 * `name` and `secret` are not set. */
void tn__history_state(const struct tn__etcd_history *history, uint32_t voter,
                       struct tn__takeover_statement *statement);

/* The `keys_hash` of a database that has all acknowledged writes. */
uint64_t tn__history_keys(const struct tn__etcd_history *history);

#endif
