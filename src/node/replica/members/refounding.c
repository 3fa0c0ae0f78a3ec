/* The rules of refounding.h.
 *
 * Each founding of a group's id has a *key*. These are the special cases of the rules:
 *   - G12.refused: a member still answers CLOSING for an ended key. It votes on no lease of a
 *     program's group until it has read its marks.
 *   - G12.over: a member confirms only after its restart wait, as it has forgotten its grants.
 *   - G12.free: a group whose mode the source does not know counts as FREE. A member that leaves
 *     the cluster after the end can neither confirm nor be named as gone. The request is then
 *     refused until the operator has dissolved the group.
 *   - G12.prefix: the new group executes the survivor's uncommitted entries, and not the former
 *     group. Otherwise an interrupted recovery would leave a member that has committed values which
 *     were never chosen. Former configurations become no-ops. If a machine cannot execute an entry,
 *     the opening fails.
 *   - G12.slots: if no epoch below slot 2^47 is left, the request is refused before the key ends.
 *   - G12.kept: a program cannot delete a key that awaits its refounding or was refounded, and a
 *     member that has begun to delete it cannot be the source. A deletion would take the new key
 *     without the first state.
 *
 * A request names the key that the operator has seen, so it refounds a group at most once. */
#include "node/replica/members/refounding.h"

#include <tenure/error.h>

#include "common/node_base/group_keys.h"
#include "paxos/lease/quorum.h"

static const struct {
    char name[12];
    char meaning[72];
} copy_words[TN_COPY_KINDS_END] = {
#define TN_COPY_WORDS(constant, name, meaning) [TN_COPY_##constant] = {name, meaning},
    TN_COPY_TABLE(TN_COPY_WORDS)
#undef TN_COPY_WORDS
};

const char *tn__copy_name(enum tn__copy_kind kind)
{
    return copy_words[kind].name;
}

const char *tn__copy_meaning(enum tn__copy_kind kind)
{
    return copy_words[kind].meaning;
}

/* ---- The tool -------------------------------------------------------------------------------- */

int32_t tn__refounding_pick_source(const struct tn__group_copy *copies, uint32_t count)
{
    const struct tn__group_copy *best = NULL;
    for (const struct tn__group_copy *copy = copies; copy < copies + count; copy++) {
        if (copy->kind == TN_COPY_WHOLE &&
            (best == NULL || copy->committed > best->committed ||
             (copy->committed == best->committed && copy->kept > best->kept))) {
            best = copy;
        }
    }
    return best != NULL ? (int32_t)(best - copies) : -1;
}

/* A recovered group that is finished, or has lost its quorum again, is a case of its own. */
bool tn__refounding_is_repeated(const struct tn__refounding_status *status, uint32_t state_id)
{
    const struct tn__founding *founding = &status->founding;
    if (founding->state_id == 0 || status->placement.members == 0) {
        return false;
    }
    if (state_id != 0) {
        return founding->state_id == state_id;
    }
    return !tn__state_id_is_of_backup(founding->state_id) && !status->is_finished &&
           status->has_quorum;
}

/* ---- The source ------------------------------------------------------------------------------ */

static struct tn__refounding_step refuse_refounding(enum tn__refounding_hindrance hindrance)
{
    return (struct tn__refounding_step){.hindrance = hindrance, .error = TN_ERROR_CONFLICT};
}

/* The id of the stored state that the request means. 0: the source has none. */
static uint32_t find_stored_id(const struct tn__refounding_request *request, uint32_t id)
{
    bool is_meant =
        request->state_id != 0 ? id == request->state_id : !tn__state_id_is_of_backup(id);
    return is_meant ? id : 0;
}

/* All of this is checked before the key ends, as that can't be undone. */
static enum tn__refounding_hindrance find_hindrance(const struct tn__refounding_request *request,
                                                    const struct tn__refounding_status *status)
{
    bool recovers = request->state_id == 0;
    tn_member_set unreached = status->members & ~status->connected & ~request->confirmed;
    if (recovers && status->has_quorum) {
        return TN_HINDRANCE_HAS_QUORUM;
    }
    if (recovers ? status->copy.kind != TN_COPY_WHOLE : status->copy.kind == TN_COPY_CANNOT_SAVE) {
        return TN_HINDRANCE_COPY;
    }
    if (!status->can_vote) {
        return TN_HINDRANCE_CANNOT_VOTE;
    }
    if (tn__epoch_first_slot(&status->used, recovers ? status->copy.kept : 0) == 0) {
        return TN_HINDRANCE_NO_EPOCH;
    }
    if (!recovers && request->stored_id != request->state_id) {
        return TN_HINDRANCE_NOT_STORED;
    }
    if (status->may_be_free && status->has_lost_member) {
        return TN_HINDRANCE_REMOVED;
    }
    return status->may_be_free && (unreached & ~request->gone) != 0 ? TN_HINDRANCE_NOT_GONE
                                                                    : TN_HINDRANCE_NONE;
}

static bool is_former_group_over(const struct tn__refounding_request *request,
                                 const struct tn__refounding_status *status,
                                 const struct tn__roster *roster)
{
    tn_member_set awaited = status->members & (status->connected | ~request->gone);
    return tn__quorum_reached(request->confirmed & roster->voters, roster->voters) && /* G12.over */
           (!status->may_be_free || (awaited & ~request->confirmed) == 0);            /* G12.free */
}

/* The source is the only voter. If it is not to stay, it leaves as a replaced member does. */
static int place_refounded(const struct tn__refounding_request *request,
                           const struct tn__roster *roster, struct tn__placement *placement)
{
    uint32_t key = request->key + TN_GROUP_KEY_STEP;
    tn_member_set source = tn__member_bit(request->source);
    struct tn__placement alone;
    if (request->key >= UINT32_MAX - 2 * TN_GROUP_KEY_STEP) {
        return TN_ERROR_FULL;
    }
    int error = tn__placement_found(roster, key, request->members, placement);
    error = error == TN_OK ? tn__placement_found(roster, key, source, &alone) : error;
    if (error == TN_OK) {
        *placement = tn__placement_change(&alone, request->members, source);
    }
    return error;
}

struct tn__refounding_step tn__refounding_next(const struct tn__refounding_request *request,
                                               const struct tn__refounding_status *status,
                                               const struct tn__roster *roster)
{
    struct tn__refounding_step step = {.value = {.founds = true, .mode = request->stored_mode}};
    if (status->placement.key != request->key) {
        bool is_done = status->placement.key == request->key + TN_GROUP_KEY_STEP &&
                       status->founding.voters == tn__member_bit(request->source) &&
                       find_stored_id(request, status->founding.state_id) != 0;
        return is_done ? step : refuse_refounding(TN_HINDRANCE_OTHER_KEY);
    }
    step.hindrance = find_hindrance(request, status);
    if (step.hindrance != TN_HINDRANCE_NONE) {
        return refuse_refounding(step.hindrance);
    }
    step.error = place_refounded(request, roster, &step.value.placement);
    step.value.state_id = find_stored_id(request, request->stored_id);
    step.value.first_slot = request->stored_slot;
    if (step.error != TN_OK) {
        return step;
    }
    step.kind = TN_REFOUNDING_PROPOSE;
    if (status->placement.awaits_refounding == 0) {
        step.value = (struct tn__placement_value){
            .placement = {.key = request->key, .awaits_refounding = 1}};
    } else if (!is_former_group_over(request, status, roster)) {
        step.kind = TN_REFOUNDING_CONFIRM;
        step.hindrance = TN_HINDRANCE_UNCONFIRMED;
    } else if (step.value.state_id == 0) { /* G12.stored */
        step.kind = TN_REFOUNDING_STORE;
        step.hindrance = TN_HINDRANCE_STORING;
    }
    return step;
}
