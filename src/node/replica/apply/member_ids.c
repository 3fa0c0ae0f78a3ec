/* See member_ids.h.
 *
 * Two designs need no table, but do less. Binding each value to the leader's version covers neither
 * a failed connection nor a group without a leader lease. An entry that cancels a member's earlier
 * values keeps no result, so a member that has loaded a checkpoint could not learn the outcome. */
#include "node/replica/apply/member_ids.h"

#include "common/base/assert.h"
#include "common/base/numbers.h"

constexpr uint32_t LANES_MIN = 8;

static bool add_lanes(struct tn__member_ids *ids, const struct tn__memory *memory)
{
    uint32_t capacity = ids->capacity == 0 ? LANES_MIN : 2 * ids->capacity;
    if (capacity > TN_LANES_MAX) {
        return false;
    }
    ids->memory = ids->memory != nullptr ? ids->memory : memory;
    struct tn__lane *lanes =
        ids->memory->allocate(ids->memory->context, ids->lanes, capacity * sizeof(lanes[0]));
    if (lanes == nullptr) {
        return false;
    }
    for (uint32_t i = ids->capacity; i < capacity; i++) {
        lanes[i] = (struct tn__lane){.next_free = i + 1 < capacity ? i + 2 : 0};
    }
    ids->lanes = lanes;
    ids->first_free = ids->capacity + 1;
    ids->capacity = capacity;
    return true;
}

/* The value stays in its place, so the shorter envelope begins later. */
static void go_without_id(struct tn__call *call)
{
    uint8_t *value = call->payload + tn__log_envelope_bytes(&call->envelope);
    call->envelope.member_id = (struct tn__member_id){};
    call->payload = value - tn__log_envelope_bytes(&call->envelope);
    (void)tn__block_place(&call->block, call->payload - TN_PAYLOAD_LEAD_BYTES);
}

/* A number for the leadership of a ballot. A tenure may have several ballots. */
static uint64_t number_leadership(struct tn_log_ballot ballot)
{
    return ballot.token != 0 ? ballot.token : ballot.attempt << 16 | ballot.node;
}

void tn__member_ids_give(struct tn__member_ids *ids, struct tn__call *call, uint32_t level,
                         uint64_t committed, struct tn_log_ballot leader)
{
    tn_assert(call->envelope.member_id.sequence == TN_MEMBER_ID_WANTED);
    if (level < TN_FEATURE_MEMBER_IDS ||
        (ids->first_free == 0 && !add_lanes(ids, call->block.memory))) {
        go_without_id(call);
        return;
    }
    uint32_t lane = ids->first_free - 1;
    ids->first_free = ids->lanes[lane].next_free;
    ids->lanes[lane].call = call;
    call->envelope.member_id = (struct tn__member_id){
        .sequence = ++ids->sequence, .since = committed, .lane = (uint16_t)lane};
    call->leadership = number_leadership(leader);
}

void tn__member_ids_release(struct tn__member_ids *ids, const struct tn__call *call)
{
    if (tn__log_envelope_has_member_id(&call->envelope)) {
        uint32_t lane = call->envelope.member_id.lane;
        tn_assert(lane < ids->capacity && ids->lanes[lane].call == call);
        ids->lanes[lane] = (struct tn__lane){.next_free = ids->first_free};
        ids->first_free = lane + 1;
    }
}

/* A late copy of a preparation that has had its conflict says nothing about the present one. */
struct tn__call *tn__member_ids_find(const struct tn__member_ids *ids,
                                     const struct tn__log_envelope *envelope)
{
    const struct tn__member_id *id = &envelope->member_id;
    struct tn__call *call = id->lane < ids->capacity ? ids->lanes[id->lane].call : nullptr;
    bool is_copy = call != nullptr && call->again &&
                   call->envelope.member_id.sequence == id->sequence &&
                   call->prepared.prepared_for == envelope->prepared_for;
    return is_copy ? call : nullptr;
}

/* N15. The prepared values of a machine go one at a time, so none overtakes another. */
void tn__member_ids_commit(struct tn__member_ids *ids, struct tn__call *call,
                           struct tn_log_ballot leader)
{
    uint64_t sequence = call->envelope.member_id.sequence;
    bool is_late = (call->again || call->was_stale) && sequence < ids->committed;
    call->is_overtaken = is_late && !call->is_unordered && call->prepared_bytes_max == 0 &&
                         call->leadership == number_leadership(leader);
    ids->committed = tn__larger(ids->committed, sequence);
}

void tn__member_ids_free(struct tn__member_ids *ids)
{
    if (ids->lanes != nullptr) {
        (void)ids->memory->allocate(ids->memory->context, ids->lanes, 0);
    }
    *ids = (struct tn__member_ids){.sequence = ids->sequence};
}
