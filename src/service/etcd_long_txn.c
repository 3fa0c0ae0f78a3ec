/* A transaction that only reads, and whose answer is too long to be held whole.
 *
 * All its ranges begin under one lock, so they see one revision. Then they are read one after the
 * other, in steps as in etcd_kv.c:
 *
 *     MEASURE all ranges, if the form must know the lengths first --> WRITE them part after part */
#include "service/etcd_internal.h"

#include "base/assert.h"

struct long_txn {
    struct tn__etcd_header header;
    struct tn__etcd_txn_response head;
    struct tn__kv_scan **scans; /* those that measure, then as many that are written */
    size_t *ranges_bytes;
    size_t count;     /* of the ranges */
    size_t at;        /* in `scans`: the one that is read */
    bool is_in_range; /* a part of that one was measured or written */
    struct tn__arena arena;
    struct tn__etcd_range_response part; /* of the last step, in `arena` */
    bool ends_range;                     /* that part does */
    bool waits;                          /* that part is not written yet */
};

static void end_long_txn(struct tn__etcd_call *call)
{
    struct long_txn *txn = call->detail;
    tn__arena_clear(&txn->arena);
    tn__etcd_lock(call->service);
    for (size_t i = 0; i < 2 * txn->count; i++) {
        if (txn->scans[i] != NULL) {
            tn__kv_scan_free(txn->scans[i]);
        }
    }
    tn__etcd_unlock(call->service);
}

static void write_long_txn(struct tn__etcd_call *call)
{
    const struct long_txn *txn = call->detail;
    const struct tn__etcd_txn_part part = {
        .head = txn->at == txn->count && !txn->is_in_range ? &txn->head : NULL,
        .range = &txn->part,
        .ranges_bytes = txn->ranges_bytes,
        .ranges_count = txn->count,
        .place = txn->at - txn->count,
        .ends_range = txn->ends_range,
    };
    tn_assert(tn__etcd_is_open(call));
    call->form->write_txn_part(call, &part);
}

static void go_on_long_txn(struct tn__etcd_call *call)
{
    struct long_txn *txn = call->detail;
    bool measures = txn->at < txn->count;
    tn__etcd_lock(call->service);
    if (!txn->waits) {
        txn->ends_range = !tn__etcd_scan_step(call, txn->scans[txn->at], &txn->arena, &txn->part);
        txn->part.header = txn->is_in_range ? NULL : txn->part.header;
    }
    txn->waits = !measures && !tn__etcd_await_room(call, tn__etcd_pairs_bytes(&txn->part));
    if (measures) {
        txn->ranges_bytes[txn->at] += tn__etcd_part_bytes(call, &txn->part);
    } else if (!txn->waits) {
        write_long_txn(call);
    }
    tn__etcd_unlock(call->service);
    if (!txn->waits) {
        tn__arena_clear(&txn->arena);
        txn->is_in_range = !txn->ends_range;
        txn->at += txn->ends_range ? 1 : 0;
        tn__etcd_queue(call); /* not behind the end of the answer */
    }
}

static const struct tn__etcd_family long_txn_family = {
    .make_more = go_on_long_txn,
    .end = end_long_txn,
};

enum tn__etcd_error tn__etcd_begin_long_txn(struct tn__etcd_call *call, bool succeeded)
{
    const struct tn__etcd_txn_request *request = call->request;
    const struct tn__etcd_request_op *ops = succeeded ? request->success.at : request->failure.at;
    size_t count = succeeded ? request->success.count : request->failure.count;
    bool is_flat = call->form->write_txn_part != NULL;
    for (size_t i = 0; i < count; i++) {
        is_flat = is_flat && ops[i].which == TN_ETCD_OP_RANGE;
    }
    struct long_txn *txn = tn__arena_take(&call->arena, sizeof(*txn));
    void *scans = tn__arena_take(&call->arena, 2 * count * sizeof(struct tn__kv_scan *));
    size_t *ranges_bytes = tn__arena_take(&call->arena, count * sizeof(size_t));
    if (!is_flat || txn == NULL || scans == NULL || ranges_bytes == NULL) {
        return TN_ETCD_ERROR_TOO_LARGE;
    }
    *txn = (struct long_txn){.head = {.header = &txn->header, .succeeded = succeeded},
                             .scans = (struct tn__kv_scan **)scans,
                             .ranges_bytes = ranges_bytes,
                             .count = count,
                             .at = call->form->part_bytes != NULL ? 0 : count};
    tn__etcd_header(call->service, &txn->header);
    tn__etcd_arena_init(call->service, &txn->arena);
    call->family = &long_txn_family;
    call->detail = txn;
    enum tn__etcd_error error = TN_ETCD_ERROR_NONE;
    for (size_t i = txn->at; i < 2 * count && error == TN_ETCD_ERROR_NONE; i++) {
        error = tn__kv_scan_begin(call->service->kv, ops[i % count].request_range, &txn->scans[i]);
    }
    if (error == TN_ETCD_ERROR_NONE) {
        tn__etcd_queue(call);
    }
    return error;
}
