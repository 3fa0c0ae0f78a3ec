/*
 * A member's status in a group at one moment. The replica provides it (replica_notes.c) for
 * protocols that run in memory alongside the group's log, such as lease renewals.
 */
#ifndef TN_BASE_STANDING_H
#define TN_BASE_STANDING_H

#include <stdbool.h>
#include <stdint.h>

#include <tenure/limits.h>
#include <tenure/types.h>

/* The voters of the last executed configuration. Compare with memcmp() to detect a change. */
struct tn__standing_voters {
    /* Incremented for each voter added or removed. It wraps, so only differences are meaningful. */
    uint16_t changes;
    uint16_t count;
    /* By member index. 0: no voter there, or a voter that has left but is still in `count`. */
    tn_node_id ids[TN_MEMBERS_MAX];
};

/* While the group is not open on this member, all fields but `run` and `self` are zero. */
struct tn__standing {
    uint64_t run;        /* this member's restart counter */
    uint64_t executed;   /* the last executed slot */
    uint64_t committed;  /* state machines have seen no later slot, unless `is_loading` */
    uint64_t version;    /* this member's term as leader (S1); 0: it is not the leader */
    uint64_t level_slot; /* the log slot that raised `level`; 0: a checkpoint set the level */
    uint32_t level;      /* the feature level of the executed state */
    uint32_t loads;      /* incremented when the state machines start loading a checkpoint (K2) */
    bool is_loading;
    tn_node_id self;
    tn_node_id leader; /* from the last executed leader record; it may be down by now */
    struct tn__standing_voters voters;
};

#endif
