/* A program that deletes the range of the jobs' lock, with the check of client/protocol/deletion.h.
 * It also puts a key with a lease there, so that the check needs both of its comparisons. */
#include "client/protocol/deletion.h"
#include "sim/jobs/jobs_internal.h"

#define RANGE_END "z"
#define LEASED_KEY TN_JOBS_LOCK "-leased"
#define LEASE_SECONDS 3

/* One deletion. It ends with the first request that fails. */
struct cleaner {
    struct tn__jobs *jobs;
    uint32_t process;
    tn_time delay_ns;
    bool hides_leases; /* in a read without values, as etcd 3.7 does */
    bool is_keys_only; /* the present read */
    struct tn__deletion deletion;
    int64_t bound;
    const void *response;
    void (*go_on)(struct cleaner *cleaner);
};

static void take_parcel(void *context, const struct tn__world_parcel *parcel)
{
    struct cleaner *cleaner = context;
    if (parcel->kind == TN_PARCEL_MESSAGE) {
        cleaner->response = parcel->message;
    } else if (parcel->kind == TN_PARCEL_END && parcel->code == 0) {
        cleaner->go_on(cleaner);
    }
}

static void call(struct cleaner *cleaner, const char *method, const void *request,
                 void (*go_on)(struct cleaner *cleaner))
{
    const struct tn__world_stream_options options = {.process = cleaner->process,
                                                     .method = method,
                                                     .delay_ns = cleaner->delay_ns,
                                                     .share_bytes = TN_ETCD_ARENA_BYTES_MAX,
                                                     .take = take_parcel,
                                                     .context = cleaner};
    struct tn__world_stream *stream = tn__world_stream_open(cleaner->jobs->world, &options);
    cleaner->go_on = go_on;
    tn__world_stream_send(stream, stream->route->request, request);
    tn__world_stream_close(stream);
}

static void attempt(struct cleaner *cleaner);

static void take_keys(struct cleaner *cleaner)
{
    const struct tn__etcd_range_response *range = cleaner->response;
    for (size_t i = 0; i < range->kvs.count; i++) {
        const struct tn__etcd_pair *pair = &range->kvs.at[i];
        int64_t lease = cleaner->hides_leases && cleaner->is_keys_only ? 0 : pair->lease;
        if (tn__deletion_finds_lock(&cleaner->deletion, (const char *)pair->key.at, pair->key.count,
                                    lease)) {
            cleaner->jobs->counts.refused_deletions++;
            return;
        }
    }
    cleaner->bound =
        tn__deletion_next_bound(&cleaner->deletion, cleaner->bound, range->header->revision);
    attempt(cleaner);
}

static void judge_deleted(const struct cleaner *cleaner,
                          const struct tn__etcd_delete_range_response *deleted)
{
    for (size_t i = 0; i < deleted->prev_kvs.count; i++) {
        const struct tn__span key = deleted->prev_kvs.at[i].key;
        if (tn__span_compare(key, tn__span_of(LEASED_KEY)) != 0) {
            tn__world_object(cleaner->jobs->world, TN_WORLD_NONE, "job.deletion",
                             "a checked deletion has deleted the key %.*s", (int)key.count,
                             (const char *)key.at);
        }
    }
}

static void take_outcome(struct cleaner *cleaner)
{
    const struct tn__etcd_txn_response *txn = cleaner->response;
    if (txn->succeeded) {
        cleaner->jobs->counts.deletions[cleaner->bound != 0]++;
        judge_deleted(cleaner, txn->responses.at[0].response_delete_range);
    } else if (tn__deletion_may_retry(&cleaner->deletion)) {
        cleaner->is_keys_only = tn__deletion_begin_read(&cleaner->deletion);
        const struct tn__etcd_range_request read = {.key = tn__span_of(TN_JOBS_LOCK),
                                                    .range_end = tn__span_of(RANGE_END),
                                                    .keys_only = cleaner->is_keys_only,
                                                    .min_create_revision = cleaner->bound};
        call(cleaner, "KV/Range", &read, take_keys);
    }
}

static void attempt(struct cleaner *cleaner)
{
    uint32_t target = cleaner->bound != 0 ? TN_ETCD_COMPARE_CREATE : TN_ETCD_COMPARE_LEASE;
    struct tn__etcd_delete_range_request range = {
        .key = tn__span_of(TN_JOBS_LOCK), .range_end = tn__span_of(RANGE_END), .prev_kv = true};
    struct tn__etcd_compare check = {.result = cleaner->bound != 0 ? TN_ETCD_LESS : TN_ETCD_EQUAL,
                                     .target = target,
                                     .key = range.key,
                                     .which = 4 + target,
                                     .create_revision = cleaner->bound,
                                     .range_end = range.range_end};
    struct tn__etcd_request_op deletion = {TN_ETCD_OP_DELETE_RANGE, .request_delete_range = &range};
    call(cleaner, "KV/Txn", &(struct tn__etcd_txn_request){{&check, 1}, {&deletion, 1}, {NULL, 0}},
         take_outcome);
}

static void put_leased_key(struct cleaner *cleaner)
{
    const struct tn__etcd_lease_grant_response *grant = cleaner->response;
    call(cleaner, "KV/Put",
         &(struct tn__etcd_put_request){.key = tn__span_of(LEASED_KEY), .lease = grant->id},
         attempt);
}

void tn__jobs_clean(struct tn__jobs *jobs, uint32_t process, tn_time delay_ns)
{
    struct cleaner *cleaner = tn__arena_take(&jobs->world->parcels, sizeof(*cleaner));
    *cleaner = (struct cleaner){.jobs = jobs,
                                .process = process,
                                .delay_ns = delay_ns,
                                .hides_leases = tn__jobs_below(jobs, 2) == 0};
    if (tn__jobs_below(jobs, 4) == 0) {
        attempt(cleaner);
    } else {
        call(cleaner, "Lease/LeaseGrant",
             &(struct tn__etcd_lease_grant_request){.ttl = LEASE_SECONDS}, put_leased_key);
    }
}
