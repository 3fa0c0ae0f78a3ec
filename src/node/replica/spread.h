/*
 * Spreads the leaders of many groups over the members (`spread_leaders`). This is the rule, and
 * replica_spread.h applies it. It decides only who tries to lead, so no safety rule depends on it.
 *
 * Each group has one *preferred voter*: among its voters that are no witnesses, sorted by name, the
 * one at the group's id modulo their number. Nothing counts leaders, and health does not change the
 * choice. So a voter that is down moves no group but its own.
 *
 * The preference only breaks a tie of priorities (H3), and only the leader applies it. Each
 * candidate asks for the leader lease about once in D_A, the time for which acceptors keep a grant.
 * That is usually just over the lease time L. The leader *favours* a candidate that has a better
 * priority, or the same priority and is the preferred voter. It yields to that candidate as H3
 * does, but only if the candidate has caught up:
 *
 *   IDLE       No favoured candidate asks. No timer runs, and no message is sent.
 *     |        a favoured candidate asks for the lease, and H3 would allow a yield
 *   CHECKING   Every L / 4 the leader queries how far the favoured candidates have executed.
 *     |        A candidate has *caught up* if it has executed what the leader had at the check
 *     |        before. The leader yields at the next request of such a candidate.
 *   IDLE       no favoured candidate has asked for 3 D_A, or the tenure has ended
 *
 *   the preferred voter is down, stops,   It is no candidate (candidacy.h). The group stays with
 *   or has halted                         the member that was elected.
 *   its disk is full                      It is a candidate until a write fails. But it reports the
 *                                         disk, and the leader does not yield to it.
 *   it replays, or fetches the log        It has not caught up.
 *   it is slow or suspect                 The leader yields to no poor leader (replica_delays.h).
 *   it wins, and loses the lease again    H3 waits longer before each further yield.
 *   an operator moves the leader away     The new leader yields again.
 *   the voters change                     So does the preferred voter, once the group's log has
 *                                         the change. Learners and followers do not count.
 *   a member lacks the option             It keeps a lead that it has. It can still get one,
 *                                         because every member answers the queries.
 *
 * Invariants
 *   1  Two members that have the same voters of a group prefer the same one, or one prefers none.
 *   2  Each yield is to a better priority, or to the preferred voter with the same priority. So
 *      while the voters stay the same, the lead cannot go round in a circle.
 */
#ifndef TN_REPLICA_SPREAD_H
#define TN_REPLICA_SPREAD_H

#include <tenure/limits.h>

#include "common/node_base/roster.h"

/* The state of one leader in one group. Starts zeroed. Sets have the members by their places. */
struct tn__spread {
    tn_time check_at;       /* the next check; 0: IDLE */
    tn_time asked_at;       /* the last request of a favoured candidate */
    uint64_t executed;      /* the leader's executed slot at the last check */
    uint64_t mark;          /* the same at the check before */
    tn_member_set favoured; /* the candidates that each check queries */
    /* When a member's last reply arrived; 0: there is none, or it was below the mark. */
    tn_time caught_up_at[TN_MEMBERS_MAX];
};

/* The preferred voter of the group `id`, whose log has these `voters` from the roster `version`.
 * Returns its place, or -1 if `roster` is too old or too new to name all of them. */
int32_t tn__spread_preferred(const struct tn__roster *roster, tn_member_set voters,
                             uint32_t version, uint32_t id);

/* A favoured candidate asks for the lease. `executed`: the leader's executed slot, which is not 0.
 * Returns true if the candidate has caught up. */
bool tn__spread_ask(struct tn__spread *spread, uint32_t member, uint64_t executed, tn_time now,
                    tn_time lease_ns);

/* Call this at `check_at`. Returns the members that the caller must query. */
tn_member_set tn__spread_check(struct tn__spread *spread, uint64_t executed, tn_time now,
                               tn_time lease_ns, tn_time acceptor_ns);

/* `member` has executed the log up to `slot`. 0: it cannot lead. */
void tn__spread_record_reply(struct tn__spread *spread, uint32_t member, uint64_t slot,
                             tn_time now);

#endif
