/* Range and RangeStream: producers (etcd_long.h) that scan the keys at one revision. Puts,
 * deletions and compactions need no handler: see tn__etcd_change(). */
#include "server/service/etcd_long.h"

#include <string.h>

#include "common/base/assert.h"

#define RANGE_UNIMPLEMENTED 12U /* gRPC status code */

struct range_answer {
    struct tn__etcd_long answer; /* the first member */
    struct tn__kv_scan *scan;    /* NULL: the range has not begun */
    struct tn__kv_scan *again;   /* replaces `scan` when that has measured the response */
    struct tn__etcd_range_response part;
    bool has_header; /* Range: the present scan has given its first part */

    /* RangeStream. */
    struct tn__etcd_range_stream_response message;
    struct tn__etcd_pair held; /* the last pair found, which is not sent yet */
    bool holds;
};

static enum tn__etcd_error begin_range(struct tn__etcd_call *call, struct range_answer *range)
{
    const struct tn__etcd_range_request *request = call->request;
    tn__etcd_header(call->service, &range->answer.header);
    enum tn__etcd_error error =
        tn__kv_may_read(call->service->kv, &call->client, request->key, request->range_end);
    return error == TN_ETCD_ERROR_NONE ? tn__kv_scan_begin(call->service->kv, request, &range->scan)
                                       : error;
}

/* Scan the next pairs into range->part, without a header. Returns true if they are the last. */
static bool scan_part(struct tn__etcd_call *call, struct range_answer *range, size_t bytes_max)
{
    struct tn__etcd_long *answer = &range->answer;
    bool goes_on = tn__kv_scan_next(range->scan, call->service->options.step_looks_max, bytes_max,
                                    &answer->arena, &range->part);
    answer->header.revision = range->part.header->revision; /* clients watch from the next one on */
    answer->step.bytes = tn__kv_pairs_bytes(&range->part);
    range->part.header = NULL;
    return !goes_on;
}

static enum tn__etcd_error next_of_range(struct tn__etcd_call *call, size_t bytes_max)
{
    struct range_answer *range = call->detail;
    bool is_new = range->scan == NULL;
    enum tn__etcd_error error = is_new ? begin_range(call, range) : TN_ETCD_ERROR_NONE;
    if (error != TN_ETCD_ERROR_NONE) {
        return error;
    }
    if (!range->has_header && range->again != NULL) {
        tn__kv_scan_free(range->scan);
        range->scan = range->again;
        range->again = NULL;
    }
    bool is_last = scan_part(call, range, bytes_max);
    if (is_new && !is_last && call->needs_length) {
        error = tn__kv_scan_begin(call->service->kv, call->request, &range->again);
        tn_assert(error == TN_ETCD_ERROR_NONE); /* as before, under the same lock */
    }
    range->part.header = range->has_header ? NULL : &range->answer.header;
    range->has_header = !is_last;
    tn__etcd_long_give(&range->answer, TN_ETCD_OP_RANGE, &tn__etcd_range_response_type,
                       &range->part, is_last);
    return TN_ETCD_ERROR_NONE;
}

/*
 * As in etcd, each message of a result has keys, and the last one also has the header, `more` and
 * `count`. Kubernetes stops reading at its limit, and takes these from that message. A scan may go
 * on for many steps after its last pair, so that pair is held back.
 */
static enum tn__etcd_error next_of_stream(struct tn__etcd_call *call, size_t bytes_max)
{
    struct range_answer *range = call->detail;
    struct tn__etcd_range_response *part = &range->part;
    struct tn__etcd_step *step = &range->answer.step;
    enum tn__etcd_error error = range->scan == NULL ? begin_range(call, range) : TN_ETCD_ERROR_NONE;
    if (error != TN_ETCD_ERROR_NONE) {
        return error;
    }
    step->is_last = scan_part(call, range, bytes_max);
    if (range->holds) {
        struct tn__etcd_pair *pairs =
            tn__etcd_long_take(&range->answer, (part->kvs.count + 1) * sizeof(*pairs));
        pairs[0] = range->held;
        if (part->kvs.count > 0) {
            memcpy(pairs + 1, part->kvs.at, part->kvs.count * sizeof(*pairs));
        }
        part->kvs.at = pairs;
        part->kvs.count += 1;
    }
    range->holds = !step->is_last && part->kvs.count > 0;
    if (range->holds) {
        range->held = part->kvs.at[--part->kvs.count];
    }
    part->header = step->is_last ? &range->answer.header : NULL;
    range->message.range_response = part;
    step->bytes = tn__kv_pairs_bytes(part);
    step->type = &tn__etcd_range_stream_response_type;
    step->message = step->is_last || part->kvs.count > 0 ? &range->message : NULL;
    return TN_ETCD_ERROR_NONE;
}

static void end_range(struct tn__etcd_call *call)
{
    struct range_answer *range = call->detail;
    tn__etcd_lock(call->service);
    if (range->scan != NULL) {
        tn__kv_scan_free(range->scan);
    }
    if (range->again != NULL) {
        tn__kv_scan_free(range->again);
    }
    tn__etcd_unlock(call->service);
}

static void serve_range(struct tn__etcd_call *call, const struct tn__etcd_producer *producer)
{
    const struct tn__etcd_range_request *request = call->request;
    if (tn__etcd_long_begin(call, producer, sizeof(struct range_answer), false) == NULL) {
        return;
    }
    if (request->serializable) {
        tn__etcd_make_in_turn(call);
    } else {
        tn__etcd_latest(call);
    }
}

void tn__etcd_range(struct tn__etcd_call *call)
{
    static const struct tn__etcd_producer producer = {next_of_range, end_range};
    serve_range(call, &producer);
}

/* As in etcd, the pairs come in the order of their keys, and a sort target alone is ignored. */
void tn__etcd_range_stream(struct tn__etcd_call *call)
{
    static const struct tn__etcd_producer producer = {next_of_stream, end_range};
    struct tn__etcd_range_request *request = call->request;
    if (request->sort_order != TN_ETCD_SORT_NONE &&
        (request->sort_order != TN_ETCD_SORT_ASCEND || request->sort_target != TN_ETCD_SORT_KEY)) {
        tn__etcd_refuse(call, RANGE_UNIMPLEMENTED,
                        "RangeStream does not support custom sort orders");
    } else if (request->min_mod_revision != 0 || request->max_mod_revision != 0 ||
               request->min_create_revision != 0 || request->max_create_revision != 0) {
        tn__etcd_refuse(call, RANGE_UNIMPLEMENTED, "RangeStream does not support revision filters");
    } else {
        request->sort_order = TN_ETCD_SORT_NONE;
        request->sort_target = TN_ETCD_SORT_KEY;
        serve_range(call, &producer);
    }
}
