/* Between the files that make events happen to a small cluster. */
#ifndef TN_CHECK_EXPLORE_LEASE_STEP_H
#define TN_CHECK_EXPLORE_LEASE_STEP_H

#include "sim/check/explore_lease_state.h"

/* The expansion of one state. */
struct tn__explore_step {
    const struct tn__explore_lease *lease;
    const struct tn__explore_cluster *from;
    tn__explore_emit *emit;
    void *sink;
};

/* The state `next` follows by this event: tn__explore_event(). */
void tn__explore_step_emit(const struct tn__explore_step *step,
                           const struct tn__explore_cluster *next, enum tn__explore_event_kind kind,
                           uint32_t node, uint32_t argument, uint32_t variant);

/* Record that a rule was broken on the way into this state; the first one stays. */
void tn__explore_flaw(struct tn__explore_cluster *cluster, enum tn__explore_flaw flaw);

/* Is the search to judge by this flaw? */
bool tn__explore_flaw_counts(const struct tn__explore_lease *lease, uint8_t flaw);

void tn__explore_broadcast(const struct tn__explore_lease *lease,
                           struct tn__explore_cluster *cluster, enum tn__explore_message kind,
                           uint32_t ballot);

/* inv.L9: an attempt that ended without an activation has changed nothing of what is held. */
void tn__explore_note_kept(struct tn__explore_cluster *cluster,
                           const struct tn__lease_proposer *before,
                           const struct tn__lease_proposer *after);

/* The largest ballot number that anything refers to. */
uint32_t tn__explore_top(const struct tn__explore_lease *lease,
                         const struct tn__explore_cluster *cluster);

/* ---- explore_lease_membership.c ------------------------------------------------------------- */

/* J1, J6: may the record of this version be executed, now and ever after? If so, fill it in. */
bool tn__explore_record(const struct tn__explore_lease *lease,
                        const struct tn__explore_cluster *cluster, uint32_t version,
                        struct tn__voters *record);

/* What the node files hold at first, and which nodes have reported. */
void tn__explore_initial_files(const struct tn__explore_lease *lease,
                               struct tn__explore_cluster *cluster);

/* J4: the acceptor executes records. */
void tn__explore_execute(const struct tn__explore_step *step, uint32_t acceptor);

/* Emit `next`. If the acceptor has come to the last version but one, emit it also with the
 * acceptor's report, which is lost otherwise (J5). */
void tn__explore_emit_reported(const struct tn__explore_step *step,
                               struct tn__explore_cluster *next, enum tn__explore_event_kind kind,
                               uint32_t acceptor, uint32_t argument);

/* J2: does the acceptor answer this ballot? */
bool tn__explore_answers(const struct tn__explore_lease *lease,
                         const struct tn__explore_cluster *cluster, uint32_t acceptor,
                         uint32_t ballot);

/* J2: an acceptor has answered this ballot: was it one to answer? */
void tn__explore_note_version(const struct tn__explore_lease *lease,
                              struct tn__explore_cluster *cluster, uint32_t acceptor,
                              uint32_t ballot);

/* N9: what is over; `named` are the ballots whose version matters. */
void tn__explore_normalise_requests(const struct tn__explore_lease *lease,
                                    struct tn__explore_cluster *cluster, uint32_t acceptor);
void tn__explore_normalise_versions(const struct tn__explore_lease *lease,
                                    struct tn__explore_cluster *cluster, uint32_t named);

/* Every outcome of the arrival of one message (explore_lease_deliver.c). */
void tn__explore_deliver(const struct tn__explore_step *step, uint32_t acceptor, uint32_t position);

/* ---- explore_lease_fence.c ------------------------------------------------------------------ */

/* The events of an acceptor's disk. */
void tn__explore_file_events(const struct tn__explore_step *step, uint32_t acceptor);

/* Is there room for one more write in flight? */
bool tn__explore_file_may_write(const struct tn__explore_file *file);

/* Write the node file, with at least this ceiling. */
void tn__explore_file_write(const struct tn__explore_lease *lease, struct tn__explore_file *file,
                            uint64_t ceiling);

/* F1: may this acceptor answer for a ballot? false: it is silent (F4). `held`: the answer waits. */
bool tn__explore_ceiling_gate(const struct tn__explore_lease *lease,
                              struct tn__explore_cluster *cluster, uint32_t acceptor,
                              uint32_t ballot, bool *held);

#endif
