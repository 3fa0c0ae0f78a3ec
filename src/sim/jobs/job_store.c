/* The requests of jobs at etcd's simulated server, in place of its JSON form. */
#include "sim/clients/client_answers.h"
#include "sim/jobs/jobs_internal.h"

#define KEY_BYTES (sizeof(TN_JOBS_LOCK) + TN_DURABLE_SUFFIX_BYTES)

static const struct tn__etcd_range_response *range_in(const struct tn__etcd_txn_response *txn)
{
    return txn->responses.at[0].response_range;
}

/* ---- Answers --------------------------------------------------------------------------------- */

static struct tn__lock_queue decode_queue(const struct tn__job *job,
                                          const struct tn__etcd_range_response *range)
{
    struct tn__world *world = job->jobs->world;
    const struct tn__job *outer = job->plan.is_durable ? NULL : job->plan.outer;
    size_t count = range->kvs.count;
    struct tn__lock_key *keys = tn__arena_take(&world->parcels, (count + 1) * sizeof(*keys));
    struct tn__durable_mode *modes = tn__arena_take(&world->parcels, (count + 1) * sizeof(*modes));
    for (size_t i = 0; i < count; i++) {
        const struct tn__etcd_pair *pair = &range->kvs.at[count - 1 - i];
        keys[i] = (struct tn__lock_key){.token = pair->create_revision};
        keys[i].is_outer = outer != NULL && outer->client.token == (uint64_t)keys[i].token;
        modes[i] = tn__durable_parse((const char *)pair->key.at, pair->key.count, 1, pair->lease);
    }
    return (struct tn__lock_queue){count, keys, modes};
}

static struct tn__lock_event decode(const struct tn__job_request *request)
{
    const struct tn__etcd_lease_grant_response *grant = request->response;
    const struct tn__etcd_lease_keep_alive_response *renewal = request->response;
    const struct tn__etcd_txn_response *txn = request->response;
    const struct tn__etcd_range_response *range = request->response;
    struct tn__lock_event event = {.kind = TN_LOCK_GOT_OK};
    switch (request->action.operation) {
    case TN_LOCK_OP_GRANT_LEASE:
        event.ttl_ns = (tn_time)grant->ttl * TN_SECOND;
        break;
    case TN_LOCK_OP_KEEP_ALIVE:
        event.ttl_ns = (tn_time)renewal->ttl * TN_SECOND;
        if (renewal->keys != NULL) {
            event.keys = (struct tn__lease_keys){renewal->keys->count, renewal->keys->mod_revision};
        }
        request->job->jobs->counts.renewals[renewal->keys != NULL] +=
            request->job->is_running && request->job->plan.is_durable;
        break;
    case TN_LOCK_OP_REVOKE:
        break;
    case TN_LOCK_OP_PUT_KEY:
        event.token = (uint64_t)(txn->succeeded ? txn->header->revision
                                                : range_in(txn)->kvs.at[0].create_revision);
        break;
    case TN_LOCK_OP_READ_QUEUE:
        if (!txn->succeeded) {
            event.kind = TN_LOCK_GOT_NOT_FOUND;
            break;
        }
        event.queue = decode_queue(request->job, range_in(txn));
        break;
    case TN_LOCK_OP_CHECK_QUEUE:
        event.queue = decode_queue(request->job, range);
        break;
    default:
        event.is_in_use = range->kvs.count > 0;
        event.version = event.is_in_use ? range->kvs.at[0].version : 0;
        break;
    }
    return event;
}

static void take_parcel(void *context, const struct tn__world_parcel *parcel)
{
    struct tn__job_request *request = context;
    enum tn__lock_operation operation = request->action.operation;
    struct tn__lock_event event = {.kind = TN_LOCK_GOT_CLOSED};
    if (parcel->kind == TN_PARCEL_MESSAGE && operation != TN_LOCK_OP_OPEN_WATCH) {
        request->response = parcel->message;
        return;
    }
    if (parcel->kind == TN_PARCEL_MESSAGE) {
        const struct tn__etcd_watch_response *watch = parcel->message;
        event.kind = watch->events.count > 0 || watch->compact_revision != 0 ? TN_LOCK_GOT_DELETED
                     : watch->canceled ? TN_LOCK_GOT_UNAVAILABLE
                                       : TN_LOCK_GOT_OK;
    } else if (parcel->kind == TN_PARCEL_END && parcel->code == 0) {
        event = decode(request);
    } else if (parcel->kind == TN_PARCEL_END) {
        const struct tn__sim_answer answer = tn__sim_answer_of(parcel);
        bool is_revoked = operation == TN_LOCK_OP_REVOKE &&
                          tn__answer_reason_of(&answer.fields) == TN_REFUSED_LEASE_NOT_FOUND;
        event.kind = is_revoked                             ? TN_LOCK_GOT_NOT_FOUND
                     : tn__answer_ends_lock(&answer.fields) ? TN_LOCK_GOT_REFUSED
                                                            : TN_LOCK_GOT_UNAVAILABLE;
        event.text = parcel->text;
    }
    tn__job_reply(request, event);
}

/* ---- Requests -------------------------------------------------------------------------------- */

static void send_only(const struct tn__job_request *request, const void *message)
{
    tn__world_stream_send(request->call, request->call->route->request, message);
    tn__world_stream_close(request->call);
}

static struct tn__span blocker_key(const struct tn__job *job, size_t index)
{
    const struct tn__etcd_range_response *range = range_in(job->queue);
    return range->kvs.at[range->kvs.count - 1 - job->client.durable.turn.blocker - index].key;
}

static void send_watchers(const struct tn__job_request *request)
{
    const struct tn__job *job = request->job;
    uint32_t filter = TN_ETCD_NOPUT;
    for (size_t i = 0; i < job->client.durable.turn.watched; i++) {
        struct tn__etcd_watch_create_request watcher = {.key = blocker_key(job, i),
                                                        .start_revision =
                                                            job->queue->header->revision + 1,
                                                        .filters = {&filter, 1}};
        tn__world_stream_send(request->call, &tn__etcd_watch_request_type,
                              &(struct tn__etcd_watch_request){1, .create_request = &watcher});
    }
}

static void send_about_keys(const struct tn__job_request *request)
{
    const struct tn__lock_client *client = &request->job->client;
    char text[KEY_BYTES] = TN_JOBS_LOCK;
    (void)tn__durable_suffix(text + 1, client->options.mode, client->lease);
    struct tn__etcd_range_request own = {.key = tn__span_of(text)};
    struct tn__etcd_put_request put = {.key = own.key, .lease = client->lease};
    struct tn__etcd_range_request queue = {.key = tn__span_of(TN_JOBS_LOCK "/"),
                                           .range_end = tn__span_of(TN_JOBS_LOCK "0"),
                                           .limit = (int64_t)request->action.keys_max,
                                           .sort_order = TN_ETCD_SORT_DESCEND,
                                           .sort_target = TN_ETCD_SORT_CREATE,
                                           .max_create_revision = request->action.revision_max};
    struct tn__etcd_compare created = {.result = TN_ETCD_EQUAL,
                                       .target = TN_ETCD_COMPARE_CREATE,
                                       .key = own.key,
                                       .which = 4 + TN_ETCD_COMPARE_CREATE};
    struct tn__etcd_request_op write = {TN_ETCD_OP_PUT, .request_put = &put};
    struct tn__etcd_request_op read = {TN_ETCD_OP_RANGE, .request_range = &own};
    switch (request->action.operation) {
    case TN_LOCK_OP_PUT_KEY:
        send_only(request, &(struct tn__etcd_txn_request){{&created, 1}, {&write, 1}, {&read, 1}});
        break;
    case TN_LOCK_OP_READ_QUEUE:
        created.create_revision = (int64_t)client->token;
        if (request->action.skips_readers) { /* the jobs make no key after those of the readers */
            queue.range_end = tn__span_of(TN_JOBS_LOCK TN_DURABLE_SHARED);
        }
        read.request_range = &queue;
        send_only(request, &(struct tn__etcd_txn_request){{&created, 1}, {&read, 1}, {NULL, 0}});
        break;
    case TN_LOCK_OP_READ_BLOCKER:
        send_only(request, &(struct tn__etcd_range_request){.key = blocker_key(request->job, 0)});
        break;
    default:
        send_only(request, request->action.operation == TN_LOCK_OP_READ_KEY ? &own : &queue);
        break;
    }
}

/* ---- The operator ---------------------------------------------------------------------------- */

static void take_operators_answer(void *context, const struct tn__world_parcel *parcel)
{
    struct tn__job *job = context;
    if (parcel->kind != TN_PARCEL_END || parcel->code != 0) {
        return;
    }
    if (parcel->stream == job->change) {
        job->changed_at = tn__smaller(job->changed_at, tn__job_now(job));
        job->jobs->counts.forced += parcel->stream != job->deletion;
    }
    if (parcel->stream == job->deletion) {
        job->deletion = NULL;
    }
}

static struct tn__job_request open_as_operator(struct tn__job *job, const char *method)
{
    const struct tn__world_stream_options options = {.process = job->plan.first,
                                                     .method = method,
                                                     .delay_ns = job->delay_ns,
                                                     .share_bytes = TN_ETCD_ARENA_BYTES_MAX,
                                                     .take = take_operators_answer,
                                                     .context = job};
    const struct tn__job_request request = {.call =
                                                tn__world_stream_open(job->jobs->world, &options)};
    job->change = job->is_running && job->plan.is_durable ? request.call : NULL;
    return request;
}

/* A login takes the time of a password's hash, which the last attempts of a holder do not have. */
void tn__job_store_change_password(struct tn__job *job)
{
    job->denial_ns = 1 + tn__jobs_below(job->jobs, job->jobs->ttl_ns / 4);
}

void tn__job_store_force(struct tn__job *job)
{
    char key[KEY_BYTES] = TN_JOBS_LOCK;
    (void)tn__durable_suffix(key + 1, job->client.options.mode, job->client.lease);
    const struct tn__job_request request = open_as_operator(job, "KV/Put");
    job->is_forced = true;
    send_only(&request, &(struct tn__etcd_put_request){
                            .key = tn__span_of(key), .ignore_value = true, .ignore_lease = true});
}

void tn__job_store_unlock(struct tn__job *job)
{
    char key[KEY_BYTES] = TN_JOBS_LOCK;
    (void)tn__durable_suffix(key + 1, job->client.options.mode, job->client.lease);
    bool revokes = tn__jobs_below(job->jobs, 2) == 0;
    const struct tn__job_request request =
        open_as_operator(job, revokes ? "Lease/LeaseRevoke" : "KV/DeleteRange");
    job->has_lost_key = true;
    job->deletion = request.call;
    job->deleted_token = job->client.token;
    if (revokes) {
        send_only(&request, &(struct tn__etcd_lease_revoke_request){job->client.lease});
    } else {
        send_only(&request, &(struct tn__etcd_delete_range_request){.key = tn__span_of(key)});
    }
}

/* ---- Sending --------------------------------------------------------------------------------- */

static void deny_login(void *context, uint64_t)
{
    struct tn__job_request *request = context;
    request->job->jobs->counts.denials++;
    tn__job_reply(request, (struct tn__lock_event){.kind = TN_LOCK_GOT_REFUSED,
                                                   .text = "invalid user ID or password"});
}

bool tn__job_store_send(struct tn__job_request *request, tn_time late_ns)
{
    static const char *const methods[TN_LOCK_OP_CHECK_HOLDER + 1] = {
        [TN_LOCK_OP_GRANT_LEASE] = "Lease/LeaseGrant",
        [TN_LOCK_OP_KEEP_ALIVE] = "Lease/LeaseKeepAlive",
        [TN_LOCK_OP_REVOKE] = "Lease/LeaseRevoke",
        [TN_LOCK_OP_PUT_KEY] = "KV/Txn",
        [TN_LOCK_OP_READ_KEY] = "KV/Range",
        [TN_LOCK_OP_READ_QUEUE] = "KV/Txn",
        [TN_LOCK_OP_OPEN_WATCH] = "Watch/Watch",
        [TN_LOCK_OP_READ_BLOCKER] = "KV/Range",
        [TN_LOCK_OP_CHECK_QUEUE] = "KV/Range",
    };
    const struct tn__jobs *jobs = request->job->jobs;
    enum tn__lock_operation operation = request->action.operation;
    int64_t lease = request->action.lease;
    if (methods[operation] == NULL || jobs->world->options.store == 0) {
        return false;
    }
    if (request->job->denial_ns != 0 && operation != TN_LOCK_OP_KEEP_ALIVE) {
        request->has_ended = true;
        tn__world_wake(jobs->world, jobs->world->now + request->job->denial_ns, deny_login, request,
                       0);
        return true;
    }
    if (operation == TN_LOCK_OP_READ_QUEUE && request->job->deletion == NULL) {
        request->job->has_lost_key &= request->job->is_running; /* this read shows the deletion */
    }
    const struct tn__world_stream_options options = {.process = request->process,
                                                     .method = methods[operation],
                                                     .delay_ns = request->job->delay_ns,
                                                     .late_ns = late_ns,
                                                     .share_bytes = TN_ETCD_ARENA_BYTES_MAX,
                                                     .take = take_parcel,
                                                     .context = request};
    request->call = tn__world_stream_open(jobs->world, &options);
    if (operation == TN_LOCK_OP_GRANT_LEASE) {
        int64_t ttl = (int64_t)(jobs->ttl_ns / TN_SECOND);
        send_only(request, &(struct tn__etcd_lease_grant_request){.ttl = ttl, .id = lease});
    } else if (operation == TN_LOCK_OP_KEEP_ALIVE) {
        const struct tn__etcd_lease_keep_alive_request renewal = {
            .id = lease, .describe_keys = !request->job->plan.gets_no_keys};
        tn__world_stream_send(request->call, &tn__etcd_lease_keep_alive_request_type, &renewal);
        tn__world_stream_close(request->call);
    } else if (operation == TN_LOCK_OP_REVOKE) {
        send_only(request, &(struct tn__etcd_lease_revoke_request){lease});
    } else if (operation == TN_LOCK_OP_OPEN_WATCH) {
        send_watchers(request);
    } else {
        send_about_keys(request);
    }
    return true;
}
