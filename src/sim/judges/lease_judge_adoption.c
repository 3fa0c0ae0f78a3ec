/* What the judge of leases knows of adoptions (H10 to H14): which lock each owner serves, and which
 * leases an adopter may have replaced. */
#include "common/base/numbers.h"
#include "paxos/lease/lease_locks.h"
#include "sim/judges/lease_judge_internal.h"

static struct adoption *adoption_of(struct judged_name *judged, uint64_t tag)
{
    for (uint32_t i = 0; i < tn__smaller(judged->adoptions_count, ADOPTIONS_ROOM); i++) {
        if (judged->adoptions[i].tag == tag) {
            return &judged->adoptions[i];
        }
    }
    return NULL;
}

void tn__judged_note_adopted(struct judged_name *judged, const struct held *won)
{
    struct adoption *adoption = adoption_of(judged, won->lock);
    if (adoption == NULL) {
        adoption = &judged->adoptions[judged->adoptions_count++ % ADOPTIONS_ROOM];
        *adoption = (struct adoption){.tag = won->lock};
    }
    adoption->counter = tn__larger(adoption->counter, won->ballot.counter);
}

bool tn__judged_displaces(const struct adoption *adoption, const struct held *lease)
{
    return adoption != NULL && adoption->tag == lease->lock &&
           adoption->counter > lease->ballot.counter;
}

/* H14. The judge of the clients checks that the lock was allowed to end. */
bool tn__judged_may_both_own(struct judged_name *judged, const struct held *one,
                             const struct held *other)
{
    const struct held *former = one->ballot.counter < other->ballot.counter ? one : other;
    const struct adoption *adoption = adoption_of(judged, former->lock);
    return tn__judged_displaces(adoption, former) &&
           (one->lock == other->lock || adoption->has_ended);
}

void tn__judged_note_adopter(struct named *mine, uint64_t tag, struct tn_ballot ballot,
                             struct tn_ballot newest)
{
    if (mine->grant.ballot.counter < newest.counter ||
        (tag != 0 && (tag == mine->grant.tag || tag == mine->grant.renewal_tag))) {
        mine->grant.ballot = (struct tn_ballot){0};
    }
    if (ballot.counter > mine->asked.counter) {
        mine->asked = (struct adoption){.tag = tag, .counter = ballot.counter};
    }
}

bool tn__judged_is_displaced(struct judged_name *judged, const struct held *lease)
{
    return tn__judged_displaces(adoption_of(judged, lease->lock), lease);
}

void tn__judged_note_lock(struct judged_name *judged, struct named *mine,
                          const struct tn_request *request)
{
    bool contends = request->kind == TN_REQUEST_ACQUIRE || request->kind == TN_REQUEST_REOPEN;
    uint64_t tag = contends ? tn__request_tag(request) : 0;
    if (tag != mine->lock && (tag != 0 || !contends)) {
        struct adoption *adoption = adoption_of(judged, mine->lock);
        if (adoption != NULL && request->kind != TN_REQUEST_GIVE) {
            adoption->has_ended = true;
        }
        mine->lock = tag;
    }
}
