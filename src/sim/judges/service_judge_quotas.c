/* The invariant checker of the simulated etcd server: quotas, and the leases of a user.
 *
 * A member decides by its own state, which may lag. So it may accept a request that fits in any
 * state since the call reached it. It may refuse only by a state in the call's window. */
#include "server/etcd/operator_messages.h"
#include "sim/judges/service_judge_internal.h"

/* The default limit of a user's leases is the store's size divided by this. */
#define STORE_BYTES_PER_LEASE (10U * 64U)

/* What `tenure du` counts for a version, in addition to its key and value. */
#define VERSION_BYTES 72U

static bool is_test_user(struct tn__span name)
{
    return tn__span_compare(name, tn__span_of(TN_SIM_USER)) == 0;
}

static uint64_t count_user_leases(const struct tn__service_judge *judge, uint32_t state)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < judge->leases_count; i++) {
        const struct tn__judged_lease *lease = &judge->leases[i];
        count += lease->has_user && lease->granted <= state &&
                 (lease->ended == 0 || state < lease->ended);
    }
    return count;
}

/* ---- Commands -------------------------------------------------------------------------------- */

void tn__judge_lease_user(struct tn__service_judge *judge, const struct tn__kv_client *client)
{
    const struct tn__judged_state *state = &judge->states[judge->last];
    judge->leases[judge->leases_count - 1].has_user = state->has_auth && is_test_user(client->user);
}

void tn__judge_quotas_changed(struct tn__service_judge *judge, uint32_t command,
                              const void *request)
{
    struct tn__judged_state *state = &judge->states[judge->last];
    const struct tn__etcd_quota_request *quota = request;
    if (command == TN_KV_QUOTA_SET || command == TN_KV_QUOTA_REMOVE) {
        *(quota->user.count > 0 ? &state->lease_limit : &state->prefix_limit) =
            command == TN_KV_QUOTA_SET ? quota->limit : 0;
    }
}

uint64_t tn__judge_revoke_user(struct tn__service_judge *judge)
{
    for (uint64_t count = 0;; count++) {
        const struct tn__judged_lease *first = NULL;
        for (uint32_t i = 0; i < judge->leases_count; i++) {
            const struct tn__judged_lease *lease = &judge->leases[i];
            if (lease->has_user && lease->ended == 0 &&
                (first == NULL || (uint64_t)lease->id < (uint64_t)first->id)) {
                first = lease;
            }
        }
        if (first == NULL) {
            return count;
        }
        (void)tn__kv_model_revoke(&judge->model, first->id);
        tn__judge_lease_ended(judge, first->id, false);
    }
}

/* ---- Answers --------------------------------------------------------------------------------- */

/* `is_sure`: at each member. Otherwise: at some member. A member's limit on the store's size falls
 * to three quarters when its memory is short. */
static bool exceeds_leases(const struct tn__service_judge *judge,
                           const struct tn__judged_call *call, uint32_t index, bool is_sure)
{
    const struct tn__judged_state *state = &judge->states[index];
    uint64_t store_bytes = judge->world->options.service.quota_bytes;
    uint64_t limit = (is_sure ? store_bytes : store_bytes / 4 * 3) / STORE_BYTES_PER_LEASE;
    limit = state->lease_limit != 0 ? state->lease_limit : limit;
    return state->has_auth && call->login.token.count > 0 && !call->login.is_root &&
           count_user_leases(judge, index) >= tn__larger(limit, 1);
}

static uint64_t counted_bytes(struct tn__span key, struct tn__span value)
{
    return key.at[0] == TN_SIM_QUOTA_PREFIX[0] ? VERSION_BYTES + key.count + value.count : 0;
}

/* Members free history at different times. Each has the keys of the state, and none has more than
 * all changes up to it. */
static uint64_t bytes_below_prefix(const struct tn__service_judge *judge, int64_t revision,
                                   bool is_sure)
{
    const struct tn__kv_model *model = &judge->model;
    const struct tn__kv_model_state *state = tn__kv_model_at(model, revision);
    uint64_t bytes = 0;
    for (size_t i = 0; is_sure && i < state->count; i++) {
        const struct tn__etcd_pair *pair = &state->pairs[i];
        bytes += counted_bytes(pair->key, pair->value);
    }
    for (size_t i = 0; !is_sure && i < model->events_count; i++) {
        const struct tn__etcd_pair *pair = model->events[i].kv;
        bytes += pair->mod_revision <= revision ? counted_bytes(pair->key, pair->value) : 0;
    }
    return bytes;
}

/* The puts of the branch that the model takes. The clients nest no transaction that writes. */
static uint64_t bytes_of_txn(struct tn__service_judge *judge,
                             const struct tn__etcd_txn_request *txn, int64_t revision)
{
    const struct tn__etcd_txn_request condition = {
        .compare = {txn->compare.at, txn->compare.count}};
    struct tn__etcd_txn_response response = {0};
    (void)tn__kv_model_read(&judge->model, revision, &condition, &response);
    const struct tn__etcd_request_op *ops = response.succeeded ? txn->success.at : txn->failure.at;
    uint64_t bytes = 0;
    for (size_t i = 0; i < (response.succeeded ? txn->success.count : txn->failure.count); i++) {
        if (ops[i].which == TN_ETCD_OP_PUT) {
            bytes += counted_bytes(ops[i].request_put->key, ops[i].request_put->value);
        }
    }
    return bytes;
}

static bool exceeds_bytes(struct tn__service_judge *judge, const struct tn__judged_call *call,
                          uint32_t index, bool is_sure)
{
    const struct tn__judged_state *state = &judge->states[index];
    const struct tn__etcd_type *type = call->stream->route->request;
    const struct tn__etcd_put_request *put = call->request;
    uint64_t wanted = 0;
    if (state->prefix_limit == 0) {
        return false;
    }
    if (type == &tn__etcd_put_request_type) {
        wanted = counted_bytes(put->key, put->value);
    } else if (call->stream->route->command == TN_KV_TXN) {
        wanted = bytes_of_txn(judge, call->request, state->revision);
    }
    return wanted > 0 &&
           bytes_below_prefix(judge, state->revision, is_sure) + wanted > state->prefix_limit;
}

static bool exceeds(struct tn__service_judge *judge, const struct tn__judged_call *call,
                    uint32_t index, bool is_sure)
{
    const struct tn__etcd_type *type = call->stream->route->request;
    if (type == &tn__etcd_lease_grant_request_type) {
        return exceeds_leases(judge, call, index, is_sure);
    }
    if (call->method->answered == tn__judge_bid) { /* without a lease, it gets one first */
        return !is_sure && exceeds_leases(judge, call, index, false);
    }
    return exceeds_bytes(judge, call, index, is_sure);
}

void tn__judge_quotas(struct tn__service_judge *judge, const struct tn__judged_call *call,
                      bool is_refused)
{
    uint32_t from = is_refused ? call->from : tn__judged_state_at(judge, call->stream->begun_slot);
    bool is_due = false;
    for (uint32_t i = from; i <= call->to && !is_due; i++) {
        is_due = exceeds(judge, call, i, !is_refused) == is_refused;
    }
    if (!is_due && (is_refused || from <= call->to)) {
        CALL_BREAKS("quota", "no slot from %" PRIu64 " to %" PRIu64 " %s it",
                    judge->states[from].slot, judge->states[call->to].slot,
                    is_refused ? "refuses" : "has room for");
    }
    judge->world->counts.served[TN_SERVED_OVER_QUOTA] += is_refused;
}
