/* A model of a cluster and one of its groups, of which each member holds everything, only votes, or
 * nothing.
 *
 * The rules are the real code: replica/members/membership.h, replica/members/placement.h, and X3 of
 * log/log_witness.h. The logs are modelled. The cluster log decides at once while a majority of the
 * voters is up. In the group's log, each slot has the configuration that governs after it. A
 * proposed configuration is committed at any later time, and each member stores slots as committed
 * whenever it can. A member that has been outside may act on that knowledge for ever.
 *
 * Members are places from 0 on, and no place is given twice. */
#ifndef TN_TESTS_HOLDINGS_MODEL_H
#define TN_TESTS_HOLDINGS_MODEL_H

#include <stdbool.h>
#include <stdint.h>

enum { HOLDINGS_PLACES = 8, HOLDINGS_SLOTS = 24 };

/* A rule that the model leaves out. */
enum holdings_lack {
    LACKS_NONE,
    LACKS_LEARNING,
    LACKS_ONE_CHANGE,
    LACKS_STORING,
    LACKS_VERSION,
    LACKS_RELEASE,
    LACKS_COPIES,
    LACKS_NEEDED,
    LACKS_KEPT_VOTE,
    LACKS_RECOVERY,
};

struct holdings_configuration {
    uint8_t members;
    uint8_t voters;
    uint8_t version; /* 0: there is none */
};

/* Sets of members are bits. */
struct holdings {
    uint8_t lack;         /* enum holdings_lack */
    uint8_t listed_count; /* so many first names are a list, with which their members start (G1) */
    uint8_t is_prompt;    /* 1: members that are up store and delete at once */

    /* What is left to happen. */
    uint8_t group_orders;  /* add, remove or replace a member of the group */
    uint8_t roster_orders; /* the same in the cluster; a newcomer may be a witness */
    uint8_t faults;        /* a member fails and comes back, loses its log, or is lost for good */
    uint8_t recoveries;    /* all members but one are lost */
    uint8_t values;

    struct holdings_configuration roster;
    uint8_t founded;
    uint8_t ready;
    uint8_t leaving;
    uint8_t witnesses;
    uint8_t places_count;           /* that were given */
    uint8_t names[HOLDINGS_PLACES]; /* the first place that had this name */

    struct holdings_configuration placed; /* as decided; version 0: on all members */
    uint8_t placed_leaving;
    uint8_t is_followed;

    struct holdings_configuration log[HOLDINGS_SLOTS + 1]; /* from 1 on */
    struct holdings_configuration proposed[2];             /* in their order */
    uint8_t last;
    uint8_t since; /* the slot of the newest configuration; later ones have a value */
    uint8_t stored[HOLDINGS_PLACES];     /* as committed; of a witness: its position */
    uint8_t outside_in[HOLDINGS_PLACES]; /* the last version without it that it may still act on */

    uint8_t down;
    uint8_t lost; /* they are down, too */
    uint8_t damaged;
    uint8_t broken; /* by the last step: an index of the model's invariants; 0: none */
};

/* False: it can't be taken. Then the state is undefined. */
typedef bool holdings_step(struct holdings *state, uint32_t argument);

struct holdings_event {
    const char *name;
    holdings_step *step;
    uint32_t arguments_count;
};

/* The last one has no name. */
extern const struct holdings_event holdings_events[];

/* Found a cluster of so many voters, and its group; `founders` 0: on all members. */
void holdings_found(struct holdings *state, uint32_t count, uint32_t witnesses, uint32_t founders);

/* After each step: equal states get equal bytes. */
void holdings_normalise(struct holdings *state);

/* The invariant that the state breaks; NULL: none. */
const char *holdings_judge(const struct holdings *state);

/* The next step when nothing fails any more. Members that are not lost come back. An operator
 * replaces the lost one, or else removes it, and adds a full member if a change can't do without
 * one. False: there is none. */
bool holdings_go_on(struct holdings *state);

/* Has each change ended? */
bool holdings_is_settled(const struct holdings *state);

#endif
