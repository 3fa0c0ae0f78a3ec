/* An invented etcd cluster: what elections, replication and stops leave in the files of its voters.
 *
 * A log may lack entries, or end with some that were never acknowledged. A database is anywhere
 * behind what is committed. A snapshot record hides the entries below it. */
#ifndef TN_SIM_ETCD_HISTORY_H
#define TN_SIM_ETCD_HISTORY_H

#include <tenure/types.h>

#include "start/takeover_rule.h"

#define TN_HISTORY_VOTERS_MAX 5U
#define TN_HISTORY_ENTRIES_MAX 128U

struct tn__history_log {
    uint32_t last; /* the first entry has index 1 */
    struct {
        uint32_t term;
        uint32_t write; /* its own number; 0: the entry is harmless */
    } entries[TN_HISTORY_ENTRIES_MAX + 1];
};

struct tn__history_voter {
    struct tn__history_log log;
    uint32_t index;    /* of its database */
    uint32_t snapshot; /* index of its snapshot record */
    uint32_t restored; /* which snapshot its directory was made of */
    bool is_compacting;
};

struct tn__etcd_history {
    uint32_t count;
    uint32_t term;
    uint32_t writes_count;
    struct tn__history_log committed; /* its writes are acknowledged */
    struct tn__history_voter voters[TN_HISTORY_VOTERS_MAX];
};

/* etcd runs for one term at these voters, and is stopped or killed. A minority changes nothing. */
void tn__history_run(struct tn__etcd_history *history, tn_member_set running, uint64_t *random);

/* What a refusal advises: all run on the same snapshot, write one key, and stop at rest. */
void tn__history_settle(struct tn__etcd_history *history);

/* Fill in all but name and secret. */
void tn__history_state(const struct tn__etcd_history *history, uint32_t voter,
                       struct tn__takeover_statement *statement);

/* The `keys_hash` of a database that has all acknowledged writes. */
uint64_t tn__history_keys(const struct tn__etcd_history *history);

#endif
