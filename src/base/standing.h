/* Where a member stands in a group, at one moment. The replica tells it (replica_notes.c) to those
 * who agree on something in memory, beside the group's log. */
#ifndef TN_BASE_STANDING_H
#define TN_BASE_STANDING_H

#include <stdbool.h>
#include <stdint.h>

#include <tenure/limits.h>
#include <tenure/types.h>

/* Those of the last configuration that is executed. Equal bytes mean that nothing has changed. */
struct tn__standing_voters {
    /* One more for each voter that has come or gone. It wraps, and only differences count. */
    uint16_t changes;
    uint16_t count;
    /* By place. 0: the place has no voter, or the one that `count` includes has left. */
    tn_node_id ids[TN_MEMBERS_MAX];
};

/* While the group is not open here, all but `run` and `self` is zero. */
struct tn__standing {
    uint64_t run;        /* the restart word of this member */
    uint64_t executed;   /* the last such slot */
    uint64_t committed;  /* no machine has seen a later slot, unless `is_loading` */
    uint64_t version;    /* in which this member leads (S1); 0: it does not lead */
    uint64_t level_slot; /* that has brought `level`; 0: a checkpoint has it */
    uint32_t level;      /* the feature level of what is executed */
    uint32_t loads;      /* one more each time the machines begin to load a checkpoint (K2) */
    bool is_loading;
    tn_node_id self;
    tn_node_id leader; /* by the last leader record that is executed; it may have stopped */
    struct tn__standing_voters voters;
};

#endif
