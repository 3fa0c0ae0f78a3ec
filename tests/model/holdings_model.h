/* A model of a cluster and two of its groups. In each group, a member either holds all data, or
 * only votes (a witness), or takes no part.
 *
 * The decisions are the real code: the planner with its orders (replica/members/planner.h), and X3
 * of log/log_witness.h. The logs are modelled. The cluster log decides at once while a majority of
 * the voters is up. In a group's log, each slot has the configuration that governs after it. A
 * proposed configuration is committed at any later time, and each member stores slots as committed
 * whenever it can.
 *
 * Views are stale in three ways. A member sees a log as far as it has stored it. A failure may stay
 * unnoticed for any time. And a member that has been outside a group may act on that for ever.
 *
 * Members are numbered from 0, and no number is reused. */
#ifndef TN_TESTS_HOLDINGS_MODEL_H
#define TN_TESTS_HOLDINGS_MODEL_H

#include <stdbool.h>
#include <stdint.h>

enum { HOLDINGS_PLACES = 10, HOLDINGS_SLOTS = 16, HOLDINGS_GROUPS = 2 };

/* A rule that the model leaves out. */
enum holdings_lack {
    LACKS_NONE,
    LACKS_LEARNING,
    LACKS_ONE_CHANGE,
    LACKS_STORING,
    LACKS_VERSION,
    LACKS_RELEASE,
    LACKS_COPIES,
    LACKS_DRY_RUN,
    LACKS_KEPT_VOTE,
    LACKS_RECOVERY,
    LACKS_SOUNDNESS,
    LACKS_SUCCESSORS,
    LACKS_KNOWING,
};

/* Sets of members are bits. No struct here has padding, as states are compared by their bytes. */
struct holdings_configuration {
    uint16_t members;
    uint16_t voters;
    uint16_t version; /* 0: there is none */
};

struct holdings_group {
    struct holdings_configuration placed; /* as decided; version 0: on all members */
    uint16_t leaving;
    uint16_t damaged;
    uint16_t bound;                                        /* bit i: X8 holds for proposed[i] */
    struct holdings_configuration log[HOLDINGS_SLOTS + 1]; /* from 1 on */
    struct holdings_configuration proposed[2];             /* in their order */
    uint8_t is_followed;
    uint8_t is_doomed; /* 1: faults have taken more members than the group tolerates */
    uint8_t last;
    uint8_t since; /* the slot of the newest configuration; later ones have a value */
    /* Commit index on each disk; for a witness, its position. */
    uint8_t stored[HOLDINGS_PLACES];
    /* The last version without this member that it may still act on. */
    uint8_t outside_in[HOLDINGS_PLACES];
};

struct holdings {
    uint8_t lack;         /* enum holdings_lack */
    uint8_t listed_count; /* the number of first names in the members' startup list (G1) */
    uint8_t is_prompt;    /* 1: members that are up store and delete at once */
    uint8_t is_stale;     /* 1: failures are not noticed at once */

    /* Budgets: how many events of each kind may still happen. */
    uint8_t group_orders;  /* add, remove or replace a member of a group, or cancel that */
    uint8_t roster_orders; /* the same in the cluster, with each role; or promote */
    uint8_t faults;        /* a member fails and comes back, loses a log, or is lost for good */
    uint8_t recoveries;    /* all members but one are lost */
    uint8_t values;

    uint8_t is_hurt; /* 1: there has been a fault */
    uint8_t unused;
    uint8_t broken; /* the invariant that the last step broke, as an index; 0: none */
    uint8_t founded;
    uint8_t places_count;           /* member indexes given out so far */
    uint8_t names[HOLDINGS_PLACES]; /* the first place that had this name */
    struct holdings_configuration roster;
    uint16_t ready;
    uint16_t leaving;
    uint16_t held;
    uint16_t wanted;
    uint16_t witnesses;
    uint16_t followers;
    uint16_t called[2]; /* the learners that an operator has added as voters, and as learners */

    uint16_t down;
    uint16_t lost;      /* they are down, too */
    uint16_t unnoticed; /* they are down, and seem to be up */
    uint16_t groups_count;
    struct holdings_group groups[HOLDINGS_GROUPS];
};

/* Returns false if the step can't be taken. The state is then undefined. */
typedef bool holdings_step(struct holdings *state, uint32_t argument);

struct holdings_event {
    const char *name;
    holdings_step *step;
    uint32_t arguments_count;
    uint32_t budget; /* the offset of the state's field that each such event uses up; 0: none */
};

/* The last one has no name. An argument has a digit for the group, and one for each member. */
extern const struct holdings_event holdings_events[];

/* Found a cluster of `count` voters. Then found each group; `founders` 0: on all members. */
void holdings_found(struct holdings *state, uint32_t count, uint32_t witnesses);
void holdings_found_group(struct holdings *state, uint32_t founders);

/* After each step: equal states get equal bytes. */
void holdings_normalise(struct holdings *state);

/* The invariant that the state breaks; NULL: none. */
const char *holdings_judge(const struct holdings *state);

/* The next step when nothing fails any more. Members that are not lost come back. When the members
 * have no step left, an operator applies the remedy of an obstacle, and at last replaces or removes
 * the lost member. False: there is none. */
bool holdings_go_on(struct holdings *state);

/* Print the members and the obstacles, as comments of TAP. */
void holdings_print(const struct holdings *state);

/* Has each change ended? */
bool holdings_is_settled(const struct holdings *state);

#endif
