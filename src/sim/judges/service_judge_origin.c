/* The invariant checker of the simulated etcd server: a new cluster after a lost majority (G4).
 *
 * The model goes back to the last state that the survivor had as committed. The commands that the
 * survivor keeps beyond that are executed like new ones. log_judge.h checks which these may be. */
#include "common/node_base/recoveries.h"
#include "sim/judges/service_judge_internal.h"
#include "sim/world/world_date.h"

static void rewind_leases(struct tn__service_judge *judge)
{
    while (judge->leases_count > 0 &&
           judge->leases[judge->leases_count - 1].granted > judge->last) {
        judge->leases_count--;
    }
    for (uint32_t i = 0; i < judge->leases_count; i++) {
        struct tn__judged_lease *lease = &judge->leases[i];
        if (lease->ended == 0 || lease->ended > judge->last) {
            lease->ended = 0;
            lease->has_expired = false;
            lease->promised_at = 0; /* a recovery ends the promise */
            lease->ending_term = 0;
            memset(lease->recorded, 0, sizeof(lease->recorded));
            tn_assert(tn__kv_model_grant(&judge->model, lease->id, lease->ttl, 0) ==
                      TN_ETCD_ERROR_NONE);
        }
    }
}

/* A call that has not arrived yet may reach the new cluster. */
static void rewind_calls(struct tn__service_judge *judge)
{
    for (uint64_t i = 0; i < judge->calls_count; i++) {
        struct tn__judged_call *call = &judge->calls[i];
        call->is_lost = call->stream->restart_word != 0;
        call->is_refused = false;
        call->from = (uint32_t)tn__smaller(call->from, judge->last);
        for (uint32_t k = 0; k < call->requests_count; k++) {
            call->requests[k].from = call->from;
        }
    }
}

void tn__judge_new_store(struct tn__service_judge *judge, const struct tn__sight *sight)
{
    uint32_t logins = judge->states[judge->last].logins;
    judge->lost_revision = judge->shown_revision;
    judge->last = tn__judged_state_at(judge, sight->origins[0].committed);
    /* A token of the lost cluster may be refused, if its password or its secret is lost. */
    struct tn__judged_state *kept = &judge->states[judge->last];
    kept->logins = kept->logins == logins ? logins : logins + 1;
    /* The survivor commits its kept entries again, all at once. Those that the lost cluster had
     * committed keep their first time, because a lease's TTL has run from there. */
    judge->slots_count = tn__larger(sight->origins[0].committed + 1,
                                    tn__smaller(sight->origins[0].printed + 1, judge->slots_count));
    tn__kv_model_rewind(&judge->model, judge->states[judge->last].revision);
    rewind_leases(judge);
    rewind_calls(judge);
    judge->numbers.count = judge->leaders.count = judge->hashes.count = judge->bids_count = 0;
    judge->outages_count = judge->ids_count = judge->questions_count = judge->alone = 0;
    while (judge->ids_count <= sight->roster->last_id) {
        APPEND(judge->joined_at, judge->ids_count, 0);
    }
}

/* G4: a recovered store serves only above all former revisions, and without its history. */
void tn__judge_new_revision(struct tn__service_judge *judge, const struct tn__judged_call *call,
                            const struct tn__world_parcel *parcel)
{
    const struct tn__etcd_watch_response *changes = parcel->message;
    const struct tn__etcd_header *header = tn__judged_header(parcel);
    if (header == NULL || header->revision == 0) {
        return;
    }
    bool has_events = parcel->type == &tn__etcd_watch_response_type && changes->events.count > 0;
    int64_t lowest = has_events ? changes->events.at[0].kv->mod_revision : header->revision;
    if (header->revision > judge->shown_revision) {
        judge->shown_revision = header->revision;
        if (header->revision >=
            tn__revision_floor(tn__world_next_ceiling(judge->world, 0), TN_FEATURE_LOW_FLOOR, 0)) {
            CALL_BREAKS("G4.revision",
                        "revision %" PRId64 " would fall if an old backup were restored now",
                        header->revision);
        }
    }
    if (lowest <= judge->lost_revision) {
        CALL_BREAKS("G4.revision", "revision %" PRId64 ", and a lost cluster had %" PRId64, lowest,
                    judge->lost_revision);
    } else if (judge->lost_revision > 0 &&
               judge->states[call->to].compacted <= judge->lost_revision) {
        CALL_BREAKS("G4.history", "the store still has revision %" PRId64, judge->lost_revision);
    }
}
