/* Internals of holdings_model.h.
 *
 *   holdings_state.c     queries of the model's state
 *   holdings_node.c      what a node gets from its logs and from the other members
 *   holdings_model.c     the steps of members and logs, and the faults
 *   holdings_operator.c  the operator's membership changes, and its reactions to obstacles
 *   holdings_judge.c     the invariants */
#ifndef TN_TESTS_HOLDINGS_INTERNAL_H
#define TN_TESTS_HOLDINGS_INTERNAL_H

#include "paxos/lease/quorum.h"
#include "model/holdings_model.h"
#include "node/replica/members/planner_dry_run.h"

#define BIT(member) (1U << (member))
#define PLACES HOLDINGS_PLACES
#define EVERYBODY (BIT(PLACES) - 1)

enum { BREAKS_G4 = 1, BREAKS_G10, BREAKS_X8, BREAKS_Z1, BREAKS_Z2, BREAKS_Z3 };

static inline bool is_majority(tn_member_set members, tn_member_set voters)
{
    return tn__quorum_reached(members & voters, voters);
}

static inline tn_member_set up_of(const struct holdings *state)
{
    return state->roster.members & ~(tn_member_set)state->down;
}

static inline bool has_quorum(const struct holdings *state)
{
    return is_majority(up_of(state), state->roster.voters);
}

/* ---- holdings_state.c. Pointers are valid until the next call. ------------------------------- */

const struct tn__roster *holdings_roster(const struct holdings *state);
struct tn__placement holdings_placement(const struct holdings *state, uint32_t group);
void holdings_decide_roster(struct holdings *state, const struct tn__roster *roster);
void holdings_decide_placement(struct holdings *state, const struct tn__placement *placement);

/* The members that can vote in the group, and the full ones that have stored this slot. */
tn_member_set holdings_able(const struct holdings *state, uint32_t group);
tn_member_set holdings_holders(const struct holdings *state, uint32_t group, uint32_t slot);
/* Those of `able` that can lead these voters. Only a voter of the cluster gets a lease. */
tn_member_set holdings_leaders(const struct holdings *state, tn_member_set able,
                               tn_member_set voters);
bool holdings_has_leader(const struct holdings *state, uint32_t group);

/* G1: the list that a member of this name is started with. */
struct tn__listed holdings_list(const struct holdings *state, uint8_t name);

/* ---- holdings_node.c ------------------------------------------------------------------------- */

/* Return the planner's view at member `self`. That member leads the cluster log if it can, and also
 * group `led` if that exists. seen->groups has each group at its index. */
struct tn__seen *holdings_see(const struct holdings *state, uint32_t self, uint32_t led);

/* ---- holdings_judge.c ------------------------------------------------------------------------ */

/* After a restart of all, can these members go on from their disks, with a full voter as leader? */
bool holdings_can_resume(const struct holdings *state, uint32_t group, tn_member_set members);

/* Z1, Z2: set state->broken if this step, which is about to be decided, breaks one of them. */
void holdings_judge_step(struct holdings *state, const struct tn__placement *placement,
                         struct tn__step step);

/* ---- holdings_operator.c, holdings_model.c --------------------------------------------------- */

holdings_step holdings_add_member, holdings_replace_member, holdings_order_member,
    holdings_change_group, holdings_cancel_group, holdings_recover, holdings_speed_up;

bool holdings_apply_remedy(struct holdings *state);

#endif
