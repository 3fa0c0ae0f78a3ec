/* The invariant checker of the simulated etcd server: locks and elections.
 *
 * The oldest key with the prefix NAME/ holds the lock, and no later key can overtake it. So these
 * two checks prove mutual exclusion:
 *   1. Lock and Campaign succeed only for the oldest key.
 *   2. After that, the key is deleted only by the client that holds the lock, or when the key's
 *      lease ends. */
#include "sim/judges/service_judge_internal.h"

static bool is_below(struct tn__span key, struct tn__span name)
{
    return key.count > name.count && memcmp(key.at, name.at, name.count) == 0 &&
           key.at[name.count] == '/';
}

/* The oldest key under the call's lock name at this revision, or NULL if there is none. The name is
 * the first field of each lock or election request. */
static const struct tn__etcd_pair *holder_at(const struct tn__service_judge *judge,
                                             const struct tn__judged_call *call, int64_t revision)
{
    const struct tn__kv_model_state *state = tn__kv_model_at(&judge->model, revision);
    const struct tn__etcd_pair *oldest = NULL;
    for (size_t i = 0; i < state->count; i++) {
        const struct tn__etcd_pair *pair = &state->pairs[i];
        if (is_below(pair->key, *(const struct tn__span *)call->request) &&
            (oldest == NULL || pair->create_revision < oldest->create_revision)) {
            oldest = pair;
        }
    }
    return oldest;
}

/* ---- Lock and Campaign calls ----------------------------------------------------------------- */

static void note_bid(struct tn__service_judge *judge, const struct tn__etcd_pair *pair,
                     bool is_held)
{
    for (uint32_t i = 0; i < judge->bids_count; i++) {
        if (judge->bids[i].revision == pair->create_revision && judge->bids[i].is_held != is_held) {
            tn__world_object(judge->world, TN_WORLD_NONE, "holder",
                             "a member has deleted %.*s, which a client holds",
                             (int)pair->key.count, pair->key.at);
        }
    }
    APPEND(judge->bids, judge->bids_count, (struct tn__judged_bid){pair->create_revision, is_held});
}

void tn__judge_withdrawn(struct tn__service_judge *judge, const struct tn__etcd_pair *pair)
{
    COUNT_SERVED(WITHDRAWN);
    note_bid(judge, pair, false);
}

/* Return the lease id of a Lock or Campaign request. Both start with the fields name and lease. */
static int64_t lease_of(const struct tn__judged_call *call)
{
    return ((const struct tn__etcd_lock_request *)call->request)->lease;
}

/* Whether the call is in the lock's queue at this revision: a key with the call's lease exists
 * under the lock name. */
static bool is_queued(const struct tn__service_judge *judge, const struct tn__judged_call *call,
                      int64_t revision)
{
    const struct tn__kv_model_state *state = tn__kv_model_at(&judge->model, revision);
    bool is_found = false;
    for (size_t i = 0; i < state->count && !is_found; i++) {
        is_found = state->pairs[i].lease == lease_of(call) &&
                   is_below(state->pairs[i].key, *(const struct tn__span *)call->request);
    }
    return is_found;
}

bool tn__judge_owes_bid(struct tn__service_judge *judge, struct tn__judged_call *call)
{
    const struct tn__etcd_pair *holder = holder_at(judge, call, judge->model.revision);
    return holder == NULL ||
           (lease_of(call) != 0 &&
            (holder->lease == lease_of(call) || !is_queued(judge, call, judge->model.revision)));
}

void tn__judge_bid(struct tn__service_judge *judge, struct tn__judged_call *call,
                   const struct tn__world_parcel *parcel)
{
    if (parcel->code != 0 ||
        !tn__judge_revision(judge, call, tn__judged_header(parcel)->revision)) {
        return;
    }
    const struct tn__etcd_pair *holder =
        holder_at(judge, call, tn__judged_header(parcel)->revision);
    const struct tn__etcd_lock_response *lock = parcel->message;
    const struct tn__etcd_campaign_response *campaign = parcel->message;
    const struct tn__etcd_leader_key *leader =
        parcel->type == &tn__etcd_campaign_response_type ? campaign->leader : NULL;
    struct tn__span key = leader != NULL ? leader->key : lock->key;
    if (holder == NULL || tn__span_compare(holder->key, key) != 0 || holder->lease == 0 ||
        (lease_of(call) != 0 && holder->lease != lease_of(call)) ||
        (leader != NULL &&
         (leader->rev != holder->create_revision || leader->lease != holder->lease))) {
        CALL_BREAKS("holder", "%.*s does not hold the name", (int)key.count, key.at);
        return;
    }
    COUNT_SERVED(HELD);
    note_bid(judge, holder, true);
}

/* ---- Holders --------------------------------------------------------------------------------- */

/* The key-value pair, at this revision, of the key with which a client has won an election
 * (`leader`). Returns NULL if that key was deleted. A key that was created again under the same
 * name does not count, because it belongs to a later campaign. */
static const struct tn__etcd_pair *own_pair(const struct tn__service_judge *judge,
                                            const struct tn__etcd_leader_key *leader,
                                            int64_t revision)
{
    const struct tn__etcd_pair *pair = tn__judged_pair(judge, revision, leader->key);
    return pair != NULL && pair->create_revision == leader->rev ? pair : NULL;
}

void tn__judge_unlock(struct tn__service_judge *judge, struct tn__judged_call *call,
                      const struct tn__world_parcel *parcel)
{
    struct tn__span key = ((const struct tn__etcd_unlock_request *)call->request)->key;
    if (parcel->code == 0 && tn__judge_revision(judge, call, tn__judged_header(parcel)->revision) &&
        tn__judged_pair(judge, tn__judged_header(parcel)->revision, key) != NULL) {
        CALL_BREAKS("holder", "%.*s is still there", (int)key.count, key.at);
    }
}

void tn__judge_resign(struct tn__service_judge *judge, struct tn__judged_call *call,
                      const struct tn__world_parcel *parcel)
{
    const struct tn__etcd_leader_key *leader =
        ((const struct tn__etcd_resign_request *)call->request)->leader;
    if (parcel->code == 0 && tn__judge_revision(judge, call, tn__judged_header(parcel)->revision) &&
        own_pair(judge, leader, tn__judged_header(parcel)->revision) != NULL) {
        CALL_BREAKS("holder", "%.*s is still there", (int)leader->key.count, leader->key.at);
    }
}

void tn__judge_proclaim(struct tn__service_judge *judge, struct tn__judged_call *call,
                        const struct tn__world_parcel *parcel)
{
    const struct tn__etcd_proclaim_request *request = call->request;
    const struct tn__etcd_leader_key *leader = request->leader;
    bool is_true = true;
    if (parcel->code == 0 && tn__judge_revision(judge, call, tn__judged_header(parcel)->revision)) {
        int64_t revision = tn__judged_header(parcel)->revision;
        const struct tn__etcd_pair *pair = own_pair(judge, leader, revision);
        is_true = pair != NULL && pair->mod_revision == revision && pair->lease == leader->lease &&
                  tn__span_compare(pair->value, request->value) == 0;
    } else if (strcmp(parcel->text, "election: not leader") == 0) {
        is_true = own_pair(judge, leader, judge->states[call->to].revision) == NULL;
    }
    if (!is_true) {
        CALL_BREAKS("holder", "the answer is not true of %.*s", (int)leader->key.count,
                    leader->key.at);
    }
}

/* ---- Observers ------------------------------------------------------------------------------- */

void tn__judge_leader(struct tn__service_judge *judge, struct tn__judged_call *call,
                      const struct tn__world_parcel *parcel)
{
    const struct tn__etcd_leader_response *response = parcel->message;
    bool is_true = response != NULL || strcmp(parcel->text, "election: no leader") != 0;
    for (uint32_t state = call->from; state <= call->to && !is_true; state++) {
        is_true = holder_at(judge, call, judge->states[state].revision) == NULL;
    }
    if (response != NULL && tn__judge_revision(judge, call, response->header->revision)) {
        const struct tn__etcd_pair *holder = holder_at(judge, call, response->header->revision);
        is_true = holder != NULL && response->kv != NULL &&
                  tn__judged_are_equal(judge, &tn__etcd_pair_type, holder, response->kv);
    }
    if (!is_true) {
        CALL_BREAKS("holder", "it is told of another leader than that up to slot %" PRIu64,
                    parcel->slot);
    }
}

void tn__judge_observation(struct tn__service_judge *judge, struct tn__judged_call *call,
                           const struct tn__world_parcel *parcel)
{
    const struct tn__etcd_leader_response *response = parcel->message;
    if (response == NULL) {
        return;
    }
    tn__judge_leader(judge, call, parcel);
    tn__judge_allowed(judge, call, call->need, call->to, call->to);
    if (response->header->revision <= call->observed) {
        CALL_BREAKS("holder", "revision %" PRId64 " follows %" PRId64, response->header->revision,
                    call->observed);
    }
    call->observed = response->header->revision;
    COUNT_SERVED(OBSERVED);
}

bool tn__judge_owes_observation(struct tn__service_judge *judge, struct tn__judged_call *call)
{
    const struct tn__etcd_pair *holder = holder_at(judge, call, judge->model.revision);
    const struct tn__etcd_pair *told =
        call->observed > 0 ? holder_at(judge, call, call->observed) : NULL;
    return holder != NULL && (told == NULL || told->mod_revision != holder->mod_revision);
}
