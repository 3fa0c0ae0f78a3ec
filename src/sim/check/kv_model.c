#include "sim/check/kv_model.h"

#include <string.h>

#include "common/base/assert.h"
#include "sim/check/growing_array.h"

static void *take(struct tn__kv_model *model, size_t bytes)
{
    void *taken = tn__arena_take(&model->arena, bytes + 1);
    tn_assert(taken != NULL);
    return taken;
}

static struct tn__span copy(struct tn__kv_model *model, struct tn__span span)
{
    uint8_t *bytes = take(model, span.count);
    for (size_t i = 0; i < span.count; i++) {
        bytes[i] = span.at[i];
    }
    return (struct tn__span){bytes, span.count};
}

static struct tn__etcd_pair *copy_pair(struct tn__kv_model *model, const struct tn__etcd_pair *pair)
{
    struct tn__etcd_pair *fresh = take(model, sizeof(*fresh));
    *fresh = *pair;
    return fresh;
}

/* The revision that a response shows: the next one as soon as something has changed. */
static struct tn__etcd_header *header(struct tn__kv_model *model)
{
    struct tn__etcd_header *fresh = take(model, sizeof(*fresh));
    fresh->revision = model->revision + (model->events_count > model->events_before ? 1 : 0);
    return fresh;
}

/* ---- The beginning and the end of a command -------------------------------------------------- */

/* Room for one more pair at the end. */
static struct tn__etcd_pair *add_pair(struct tn__kv_model_state *state)
{
    state->pairs = tn__grown(state->pairs, state->count, sizeof(state->pairs[0]));
    return &state->pairs[state->count++];
}

/* The present pairs become those of the next revision. */
static void add_revision(struct tn__kv_model *model)
{
    struct tn__kv_model_state kept = {model->now.count,
                                      take(model, model->now.count * sizeof(kept.pairs[0])),
                                      model->revision + 1};
    for (size_t i = 0; i < kept.count; i++) {
        kept.pairs[i] = model->now.pairs[i];
    }
    model->revision += 1;
    model->history = tn__grown(model->history, model->history_count, sizeof(kept));
    model->history[model->history_count++] = kept;
}

void tn__kv_model_init(struct tn__kv_model *model, const struct tn__memory *memory)
{
    tn__arena_init(&model->arena, memory, SIZE_MAX);
    model->compacted = -1;
    add_revision(model);
}

void tn__kv_model_free(struct tn__kv_model *model)
{
    tn__arena_clear(&model->arena);
    free(model->now.pairs);
    free(model->history);
    free(model->events);
    free(model->leases);
}

const struct tn__kv_model_state *tn__kv_model_at(const struct tn__kv_model *model, int64_t revision)
{
    size_t count =
        (uint64_t)revision < model->history_count ? (size_t)revision : model->history_count;
    while (model->history[count - 1].revision > revision) {
        count--;
    }
    return &model->history[count - 1];
}

/* The present pairs become those of the last revision again. */
static void undo_pairs(struct tn__kv_model *model)
{
    const struct tn__kv_model_state *before = tn__kv_model_at(model, model->revision);
    model->now.count = 0;
    for (size_t i = 0; i < before->count; i++) {
        *add_pair(&model->now) = before->pairs[i];
    }
}

void tn__kv_model_raise(struct tn__kv_model *model, int64_t revisions)
{
    model->revision += revisions - 1;
    add_revision(model);
}

void tn__kv_model_rewind(struct tn__kv_model *model, int64_t revision)
{
    model->history_count = (size_t)(tn__kv_model_at(model, revision) - model->history) + 1;
    model->revision = revision;
    undo_pairs(model);
    while (model->events_count > 0 &&
           model->events[model->events_count - 1].kv->mod_revision > revision) {
        model->events_count--;
    }
    model->events_before = model->events_count;
    model->leases_count = 0;
}

static enum tn__etcd_error finish(struct tn__kv_model *model, enum tn__etcd_error error)
{
    if (error != TN_ETCD_ERROR_NONE) {
        undo_pairs(model);
        model->events_count = model->events_before;
    }
    if (model->events_count > model->events_before) {
        add_revision(model);
    }
    model->events_before = model->events_count;
    return error;
}

/* ---- Keys ------------------------------------------------------------------------------------ */

static bool in_range(struct tn__span key, struct tn__span first, struct tn__span end)
{
    if (end.count == 0) {
        return tn__span_compare(key, first) == 0;
    }
    bool all = end.count == 1 && end.at[0] == 0;
    return tn__span_compare(key, first) >= 0 && (all || tn__span_compare(key, end) < 0);
}

/* The place of a key, or the one where it belongs. */
static size_t place_of(const struct tn__kv_model_state *state, struct tn__span key, bool *found)
{
    size_t i = 0;
    while (i < state->count && tn__span_compare(state->pairs[i].key, key) < 0) {
        i++;
    }
    *found = i < state->count && tn__span_compare(state->pairs[i].key, key) == 0;
    return i;
}

static void add_event(struct tn__kv_model *model, uint32_t type, const struct tn__etcd_pair *kv,
                      const struct tn__etcd_pair *before)
{
    model->events = tn__grown(model->events, model->events_count, sizeof(model->events[0]));
    model->events[model->events_count++] = (struct tn__etcd_event){
        type, copy_pair(model, kv), before != NULL ? copy_pair(model, before) : NULL};
}

static void delete_at(struct tn__kv_model *model, size_t at)
{
    struct tn__etcd_pair before = model->now.pairs[at];
    struct tn__etcd_pair gone = {.key = before.key, .mod_revision = model->revision + 1};
    add_event(model, TN_ETCD_DELETE, &gone, &before);
    model->now.count -= 1;
    for (size_t i = at; i < model->now.count; i++) {
        model->now.pairs[i] = model->now.pairs[i + 1];
    }
}

static bool lease_exists(const struct tn__kv_model *model, int64_t id)
{
    for (size_t i = 0; i < model->leases_count; i++) {
        if (model->leases[i].id == id) {
            return true;
        }
    }
    return false;
}

/* Does a put need a key that is not there? */
static bool lacks_key(const struct tn__kv_model *model, const struct tn__etcd_put_request *request)
{
    bool found;
    (void)place_of(&model->now, request->key, &found);
    return !found && (request->ignore_value || request->ignore_lease);
}

static enum tn__etcd_error put(struct tn__kv_model *model,
                               const struct tn__etcd_put_request *request,
                               struct tn__etcd_put_response *response)
{
    bool found;
    size_t at = place_of(&model->now, request->key, &found);
    struct tn__etcd_pair before = found ? model->now.pairs[at] : (struct tn__etcd_pair){0};
    if (request->lease != 0 && !lease_exists(model, request->lease)) {
        return TN_ETCD_ERROR_LEASE_NOT_FOUND;
    }
    if (lacks_key(model, request)) {
        return TN_ETCD_ERROR_KEY_NOT_FOUND;
    }
    if (!found) {
        (void)add_pair(&model->now);
        for (size_t i = model->now.count - 1; i > at; i--) {
            model->now.pairs[i] = model->now.pairs[i - 1];
        }
    }
    model->now.pairs[at] = (struct tn__etcd_pair){
        .key = copy(model, request->key),
        .create_revision = found ? before.create_revision : model->revision + 1,
        .mod_revision = model->revision + 1,
        .version = before.version + 1,
        .value = request->ignore_value ? before.value : copy(model, request->value),
        .lease = request->ignore_lease ? before.lease : request->lease,
    };
    add_event(model, TN_ETCD_PUT, &model->now.pairs[at], found ? &before : NULL);
    response->prev_kv = found && request->prev_kv ? copy_pair(model, &before) : NULL;
    response->header = header(model);
    return TN_ETCD_ERROR_NONE;
}

static void delete_range(struct tn__kv_model *model,
                         const struct tn__etcd_delete_range_request *request,
                         struct tn__etcd_delete_range_response *response)
{
    response->prev_kvs.at = take(model, model->now.count * sizeof(model->now.pairs[0]));
    for (size_t i = 0; i < model->now.count;) {
        if (!in_range(model->now.pairs[i].key, request->key, request->range_end)) {
            i++;
            continue;
        }
        response->deleted += 1;
        if (request->prev_kv) {
            response->prev_kvs.at[response->prev_kvs.count++] = model->now.pairs[i];
        }
        delete_at(model, i);
    }
    response->header = header(model);
}

/* ---- Ranges ---------------------------------------------------------------------------------- */

/* Does `a` come before `b`? */
static bool is_before(const struct tn__etcd_range_request *request, const struct tn__etcd_pair *a,
                      const struct tn__etcd_pair *b)
{
    int64_t numbers[5][2] = {
        [TN_ETCD_SORT_KEY] = {tn__span_compare(a->key, b->key), 0},
        [TN_ETCD_SORT_VERSION] = {a->version, b->version},
        [TN_ETCD_SORT_CREATE] = {a->create_revision, b->create_revision},
        [TN_ETCD_SORT_MOD] = {a->mod_revision, b->mod_revision},
        [TN_ETCD_SORT_VALUE] = {tn__span_compare(a->value, b->value), 0},
    };
    const int64_t *pair = numbers[request->sort_target];
    if (pair[0] == pair[1]) {
        return tn__span_compare(a->key, b->key) < 0;
    }
    return (request->sort_order == TN_ETCD_SORT_DESCEND) != (pair[0] < pair[1]);
}

static enum tn__etcd_error range(struct tn__kv_model *model,
                                 const struct tn__etcd_range_request *request,
                                 struct tn__etcd_range_response *response)
{
    if (request->revision > model->revision) {
        return TN_ETCD_ERROR_FUTURE_REVISION;
    }
    if (request->revision > 0 && request->revision < model->compacted) {
        return TN_ETCD_ERROR_COMPACTED;
    }
    const struct tn__kv_model_state *state =
        request->revision > 0 ? tn__kv_model_at(model, request->revision) : &model->now;
    struct tn__etcd_pair *pairs = take(model, state->count * sizeof(pairs[0]));
    size_t count = 0;
    for (size_t i = 0; i < state->count; i++) {
        struct tn__etcd_pair pair = state->pairs[i];
        if (!in_range(pair.key, request->key, request->range_end)) {
            continue;
        }
        response->count += 1;
        if ((request->min_mod_revision != 0 && pair.mod_revision < request->min_mod_revision) ||
            (request->max_mod_revision != 0 && pair.mod_revision > request->max_mod_revision) ||
            (request->min_create_revision != 0 &&
             pair.create_revision < request->min_create_revision) ||
            (request->max_create_revision != 0 &&
             pair.create_revision > request->max_create_revision)) {
            continue;
        }
        size_t at = count++;
        for (; at > 0 && is_before(request, &pair, &pairs[at - 1]); at--) {
            pairs[at] = pairs[at - 1];
        }
        pairs[at] = pair;
    }
    response->header = header(model);
    if (!request->count_only) {
        response->more = request->limit > 0 && count > (size_t)request->limit;
        response->kvs.at = pairs;
        response->kvs.count = response->more ? (size_t)request->limit : count;
    }
    for (size_t i = 0; request->keys_only && i < response->kvs.count; i++) {
        pairs[i].value = (struct tn__span){0};
    }
    return TN_ETCD_ERROR_NONE;
}

/* ---- Compares -------------------------------------------------------------------------------- */

static bool holds_for(const struct tn__etcd_compare *compare, const struct tn__etcd_pair *pair)
{
    int64_t numbers[5][2] = {
        [TN_ETCD_COMPARE_VERSION] = {pair->version, compare->version},
        [TN_ETCD_COMPARE_CREATE] = {pair->create_revision, compare->create_revision},
        [TN_ETCD_COMPARE_MOD] = {pair->mod_revision, compare->mod_revision},
        [TN_ETCD_COMPARE_VALUE] = {tn__span_compare(pair->value, compare->value), 0},
        [TN_ETCD_COMPARE_LEASE] = {pair->lease, compare->lease},
    };
    int64_t a = numbers[compare->target][0];
    int64_t b = numbers[compare->target][1];
    bool held[] = {[TN_ETCD_EQUAL] = a == b,
                   [TN_ETCD_GREATER] = a > b,
                   [TN_ETCD_LESS] = a < b,
                   [TN_ETCD_NOT_EQUAL] = a != b};
    return held[compare->result];
}

/* Conditions see the store as it was before the whole transaction. */
static bool all_hold(const struct tn__kv_model *model, const struct tn__etcd_txn_request *request)
{
    const struct tn__kv_model_state *state = tn__kv_model_at(model, model->revision);
    for (size_t i = 0; i < request->compare.count; i++) {
        const struct tn__etcd_compare *compare = &request->compare.at[i];
        size_t found = 0;
        for (size_t j = 0; j < state->count; j++) {
            if (in_range(state->pairs[j].key, compare->key, compare->range_end)) {
                found += 1;
                if (!holds_for(compare, &state->pairs[j])) {
                    return false;
                }
            }
        }
        const struct tn__etcd_pair none = {0};
        if (found == 0 &&
            (compare->target == TN_ETCD_COMPARE_VALUE || !holds_for(compare, &none))) {
            return false;
        }
    }
    return true;
}

/* ---- Transactions ---------------------------------------------------------------------------- */

static enum tn__etcd_error txn(struct tn__kv_model *model,
                               const struct tn__etcd_txn_request *request,
                               struct tn__etcd_txn_response *response)
{
    response->succeeded = all_hold(model, request);
    const struct tn__etcd_request_op *ops =
        response->succeeded ? request->success.at : request->failure.at;
    size_t count = response->succeeded ? request->success.count : request->failure.count;
    response->responses.at = take(model, count * sizeof(response->responses.at[0]));
    response->responses.count = count;
    enum tn__etcd_error error = TN_ETCD_ERROR_NONE;
    for (size_t i = 0; i < count && error == TN_ETCD_ERROR_NONE; i++) {
        struct tn__etcd_response_op *op = &response->responses.at[i];
        op->which = ops[i].which;
        if (op->which == TN_ETCD_OP_RANGE) {
            op->response_range = take(model, sizeof(*op->response_range));
            enum tn__etcd_error fault = range(model, ops[i].request_range, op->response_range);
            model->range_error =
                model->range_error == TN_ETCD_ERROR_NONE ? fault : model->range_error;
        } else if (op->which == TN_ETCD_OP_PUT) {
            op->response_put = take(model, sizeof(*op->response_put));
            error = lacks_key(model, ops[i].request_put)
                        ? TN_ETCD_ERROR_KEY_NOT_FOUND
                        : put(model, ops[i].request_put, op->response_put);
        } else if (op->which == TN_ETCD_OP_DELETE_RANGE) {
            op->response_delete_range = take(model, sizeof(*op->response_delete_range));
            delete_range(model, ops[i].request_delete_range, op->response_delete_range);
        } else {
            op->response_txn = take(model, sizeof(*op->response_txn));
            error = txn(model, ops[i].request_txn, op->response_txn);
            op->response_txn->header->revision = 0; /* only that of the whole transaction is set */
        }
    }
    response->header = header(model);
    return error;
}

/* The operations that run if the inner transactions take their branches by the bits of `choices`.
 * Returns how many operations are in `taken` then. */
static size_t flatten(const struct tn__etcd_txn_request *request, uint32_t *choices,
                      const struct tn__etcd_request_op *taken[], size_t count)
{
    bool succeeds = (*choices & 1U) != 0;
    *choices >>= 1;
    const struct tn__etcd_request_op *ops = succeeds ? request->success.at : request->failure.at;
    size_t ops_count = succeeds ? request->success.count : request->failure.count;
    for (size_t i = 0; i < ops_count; i++) {
        if (ops[i].which == TN_ETCD_OP_TXN) {
            count = flatten(ops[i].request_txn, choices, taken, count);
        } else {
            tn_assert(count < TN_KV_MODEL_OPS_MAX);
            taken[count++] = &ops[i];
        }
    }
    return count;
}

static bool clash(const struct tn__etcd_request_op *put_op, const struct tn__etcd_request_op *other)
{
    if (put_op->which != TN_ETCD_OP_PUT) {
        return false;
    }
    struct tn__span key = put_op->request_put->key;
    if (other->which == TN_ETCD_OP_PUT) {
        return tn__span_compare(key, other->request_put->key) == 0;
    }
    return other->which == TN_ETCD_OP_DELETE_RANGE &&
           in_range(key, other->request_delete_range->key, other->request_delete_range->range_end);
}

static bool has_duplicates(const struct tn__etcd_txn_request *request)
{
    for (uint32_t choices = 0; choices < 1U << TN_KV_MODEL_TXNS_MAX; choices++) {
        const struct tn__etcd_request_op *taken[TN_KV_MODEL_OPS_MAX];
        uint32_t left = choices;
        size_t count = flatten(request, &left, taken, 0);
        for (size_t i = 0; i < count * count; i++) {
            if (i / count != i % count && clash(taken[i / count], taken[i % count])) {
                return true;
            }
        }
    }
    return false;
}

/* ---- Commands -------------------------------------------------------------------------------- */

enum tn__etcd_error tn__kv_model_range(struct tn__kv_model *model,
                                       const struct tn__etcd_range_request *request,
                                       struct tn__etcd_range_response *response)
{
    return range(model, request, response);
}

enum tn__etcd_error tn__kv_model_put(struct tn__kv_model *model,
                                     const struct tn__etcd_put_request *request,
                                     struct tn__etcd_put_response *response)
{
    return finish(model, put(model, request, response));
}

void tn__kv_model_delete(struct tn__kv_model *model,
                         const struct tn__etcd_delete_range_request *request,
                         struct tn__etcd_delete_range_response *response)
{
    delete_range(model, request, response);
    (void)finish(model, TN_ETCD_ERROR_NONE);
}

enum tn__etcd_error tn__kv_model_txn(struct tn__kv_model *model,
                                     const struct tn__etcd_txn_request *request,
                                     struct tn__etcd_txn_response *response)
{
    if (has_duplicates(request)) {
        return TN_ETCD_ERROR_DUPLICATE_KEY;
    }
    model->range_error = TN_ETCD_ERROR_NONE;
    enum tn__etcd_error error = txn(model, request, response);
    return finish(model, error == TN_ETCD_ERROR_NONE ? model->range_error : error);
}

enum tn__etcd_error tn__kv_model_read(struct tn__kv_model *model, int64_t revision,
                                      const struct tn__etcd_txn_request *request,
                                      struct tn__etcd_txn_response *response)
{
    tn_assert(revision >= 1 && revision <= model->revision);
    struct tn__kv_model then = *model;
    then.revision = revision;
    then.now = *tn__kv_model_at(model, revision);
    then.range_error = TN_ETCD_ERROR_NONE;
    (void)txn(&then, request, response);
    tn_assert(then.events_count == model->events_count);
    model->arena = then.arena;
    return then.range_error;
}

enum tn__etcd_error tn__kv_model_compact(struct tn__kv_model *model, int64_t revision)
{
    if (revision <= model->compacted) {
        return TN_ETCD_ERROR_COMPACTED;
    }
    if (revision > model->revision) {
        return TN_ETCD_ERROR_FUTURE_REVISION;
    }
    model->compacted = revision;
    return TN_ETCD_ERROR_NONE;
}

/* ---- Leases ---------------------------------------------------------------------------------- */

enum tn__etcd_error tn__kv_model_grant(struct tn__kv_model *model, int64_t id, int64_t ttl,
                                       tn_time now)
{
    if (lease_exists(model, id)) {
        return TN_ETCD_ERROR_LEASE_EXISTS;
    }
    model->leases = tn__grown(model->leases, model->leases_count, sizeof(model->leases[0]));
    model->leases[model->leases_count++] = (struct tn__kv_model_lease){.id = id, .ttl = ttl};
    (void)tn__kv_model_renew(model, id, now);
    return TN_ETCD_ERROR_NONE;
}

int64_t tn__kv_model_renew(struct tn__kv_model *model, int64_t id, tn_time now)
{
    for (size_t i = 0; i < model->leases_count; i++) {
        struct tn__kv_model_lease *lease = &model->leases[i];
        if (lease->id == id) {
            lease->due = now + (tn_time)lease->ttl * TN_SECOND;
            return lease->ttl;
        }
    }
    return 0;
}

enum tn__etcd_error tn__kv_model_revoke(struct tn__kv_model *model, int64_t id)
{
    if (!lease_exists(model, id)) {
        return TN_ETCD_ERROR_LEASE_NOT_FOUND;
    }
    size_t kept = 0;
    for (size_t i = 0; i < model->leases_count; i++) {
        if (model->leases[i].id != id) {
            model->leases[kept++] = model->leases[i];
        }
    }
    model->leases_count = kept;
    for (size_t i = 0; i < model->now.count;) {
        if (model->now.pairs[i].lease == id) {
            delete_at(model, i);
        } else {
            i++;
        }
    }
    return finish(model, TN_ETCD_ERROR_NONE);
}

void tn__kv_model_expire(struct tn__kv_model *model, tn_time now)
{
    for (;;) {
        const struct tn__kv_model_lease *first = NULL;
        for (size_t i = 0; i < model->leases_count; i++) {
            const struct tn__kv_model_lease *lease = &model->leases[i];
            if (lease->due <= now && (first == NULL || lease->due < first->due ||
                                      (lease->due == first->due && lease->id < first->id))) {
                first = lease;
            }
        }
        if (first == NULL) {
            return;
        }
        (void)tn__kv_model_revoke(model, first->id);
    }
}

/* ---- Watching -------------------------------------------------------------------------------- */

void tn__kv_model_events(struct tn__kv_model *model,
                         const struct tn__etcd_watch_create_request *request, int64_t from,
                         int64_t to, struct tn__etcd_watch_response *response)
{
    size_t first = model->events_count;
    while (first > 0 && model->events[first - 1].kv->mod_revision >= from) {
        first--;
    }
    response->events.at = take(model, (model->events_count - first) * sizeof(model->events[0]));
    for (size_t i = first; i < model->events_count; i++) {
        struct tn__etcd_event event = model->events[i];
        bool wanted = event.kv->mod_revision <= to &&
                      in_range(event.kv->key, request->key, request->range_end);
        for (size_t j = 0; j < request->filters.count; j++) {
            wanted = wanted && request->filters.at[j] != event.type; /* they have equal numbers */
        }
        if (!request->prev_kv || event.kv->mod_revision <= model->compacted) {
            event.prev_kv = NULL;
        }
        if (wanted) {
            response->events.at[response->events.count++] = event;
        }
    }
}
