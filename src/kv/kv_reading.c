/* See kv_reading.h. Each compare and each range is a scan. Until the compares are decided, the pin
 * keeps all revisions that could be read at the beginning. */
#include "kv/kv_reading.h"

#include "base/assert.h"
#include "kv/kv_internal.h"
#include "kv/kv_range.h"

struct tn__kv_reading {
    struct tn__kv_store *store;
    struct tn__kv_pin pin;
    struct tn__arena *arena; /* has the pieces, and the answers of transactions */
    int64_t present;         /* the store's revision at the beginning */
    int64_t lowest;          /* that a range reads */
    bool is_corrupt;
    bool is_decided;
    struct tn__etcd_txn_request request;
    struct tn__etcd_request_op op;
    struct tn__etcd_response_op answer;
    struct tn__kv_piece first;
    struct tn__kv_piece *at;  /* that is decided or read next */
    struct tn__kv_scan *scan; /* of its compare or range; NULL: it has not begun */

    /* While the compares of `at` are decided. */
    size_t held_count;                      /* of them */
    struct tn__etcd_range_request compared; /* the keys of the next one */
    bool has_key;                           /* one of those was found */
};

static void end_piece_scan(struct tn__kv_reading *reading)
{
    if (reading->scan != NULL) {
        tn__kv_scan_free(reading->scan);
    }
    reading->scan = NULL;
}

/* ---- Deciding -------------------------------------------------------------------------------- */

/* The operations of the branch become the next pieces. */
static void take_branch(struct tn__kv_reading *reading, bool succeeded)
{
    struct tn__kv_piece *outer = reading->at;
    const struct tn__etcd_txn_request *request = outer->op->request_txn;
    const struct tn__etcd_request_op *ops = succeeded ? request->success.at : request->failure.at;
    size_t count = succeeded ? request->success.count : request->failure.count;
    struct tn__etcd_txn_response *response = tn__kv_take(reading->arena, sizeof(*response));
    response->header = tn__kv_new_header(reading->arena, outer->depth == 0 ? reading->present : 0);
    response->succeeded = succeeded;
    response->responses.count = count;
    response->responses.at =
        count > 0 ? tn__kv_take(reading->arena, count * sizeof(response->responses.at[0])) : NULL;
    outer->answer->response_txn = response;
    for (size_t i = count; i-- > 0;) {
        struct tn__kv_piece *piece = tn__kv_take(reading->arena, sizeof(*piece));
        *piece = (struct tn__kv_piece){
            outer->next, outer, outer->depth + 1, &ops[i], &response->responses.at[i], 0};
        piece->answer->which = ops[i].which;
        outer->next = piece;
    }
    reading->held_count = 0;
    reading->at = outer->next;
}

/* A compare of a range holds if it holds for each key in it. False: it does not hold. */
static bool go_on_comparing(struct tn__kv_reading *reading, const struct tn__etcd_compare *compare,
                            uint32_t looks_max, struct tn__arena *arena)
{
    struct tn__etcd_range_response part;
    if (reading->scan == NULL) {
        reading->compared =
            (struct tn__etcd_range_request){.key = compare->key, .range_end = compare->range_end};
        reading->scan = tn__kv_scan_new(reading->store, &reading->compared, reading->present);
        reading->has_key = false;
    }
    bool goes_on = tn__kv_scan_next(reading->scan, looks_max, SIZE_MAX, arena, &part);
    reading->has_key = reading->has_key || part.kvs.count > 0;
    bool holds = goes_on || reading->has_key || tn__kv_holds_for(compare, NULL);
    for (size_t i = 0; i < part.kvs.count && holds; i++) {
        holds = tn__kv_holds_for(compare, &part.kvs.at[i]);
    }
    if (!goes_on || !holds) {
        end_piece_scan(reading);
        reading->held_count += 1;
    }
    return holds;
}

static enum tn__etcd_error decide_piece(struct tn__kv_reading *reading, uint32_t looks_max,
                                        struct tn__arena *arena)
{
    const struct tn__etcd_request_op *op = reading->at->op;
    if (op->which == TN_ETCD_OP_RANGE) {
        int64_t revision = op->request_range->revision;
        reading->lowest = revision > 0 && revision < reading->lowest ? revision : reading->lowest;
        reading->store->counters.ranges += 1;
        reading->at = reading->at->next;
        return tn__kv_check_txn_revision(revision, reading->pin.revision, reading->present);
    }
    tn_assert(op->which == TN_ETCD_OP_TXN);
    const struct tn__etcd_txn_request *request = op->request_txn;
    if (reading->held_count == request->compare.count) {
        take_branch(reading, true);
    } else if (!go_on_comparing(reading, &request->compare.at[reading->held_count], looks_max,
                                arena)) {
        take_branch(reading, false);
    }
    return TN_ETCD_ERROR_NONE;
}

/* ---- Reading --------------------------------------------------------------------------------- */

static void give_next_piece(struct tn__kv_reading *reading, uint32_t looks_max, size_t bytes_max,
                            struct tn__arena *arena, struct tn__kv_stretch *stretch)
{
    struct tn__kv_piece *piece = reading->at;
    stretch->first = stretch->first != NULL ? stretch->first : piece;
    stretch->last = piece;
    if (piece->op->which == TN_ETCD_OP_RANGE) {
        struct tn__etcd_range_response *part = tn__kv_take(arena, sizeof(*part));
        bool begins = reading->scan == NULL;
        if (begins) {
            reading->scan =
                tn__kv_scan_new(reading->store, piece->op->request_range, reading->present);
        }
        stretch->is_open = tn__kv_scan_next(reading->scan, looks_max, bytes_max, arena, part);
        stretch->bytes += tn__kv_pairs_bytes(part);
        part->header = begins ? part->header : NULL;
        piece->answer->response_range = part;
    }
    stretch->bytes += sizeof(struct tn__etcd_header);
    if (!stretch->is_open) {
        end_piece_scan(reading);
        stretch->is_end = piece->next == NULL;
        reading->at = stretch->is_end ? &reading->first : piece->next;
    }
}

enum tn__etcd_error tn__kv_reading_next(struct tn__kv_reading *reading, uint32_t looks_max,
                                        size_t bytes_max, struct tn__arena *arena,
                                        struct tn__kv_stretch *stretch)
{
    uint64_t *looks = &reading->store->counters.looks;
    uint64_t looks_end = *looks + looks_max;
    enum tn__etcd_error error = reading->is_corrupt ? TN_ETCD_ERROR_CORRUPT : TN_ETCD_ERROR_NONE;
    *stretch = (struct tn__kv_stretch){0};
    while (error == TN_ETCD_ERROR_NONE && *looks < looks_end && stretch->bytes < bytes_max &&
           !stretch->is_open && !stretch->is_end) {
        uint32_t looks_left = (uint32_t)(looks_end - *looks);
        if (reading->is_decided) {
            give_next_piece(reading, looks_left, bytes_max - stretch->bytes, arena, stretch);
        } else if (reading->at != NULL) {
            error = decide_piece(reading, looks_left, arena);
        } else {
            reading->is_decided = true;
            reading->at = &reading->first;
            reading->pin.revision = reading->lowest;
            reading->store->counters.txns += 1;
        }
        *looks += 1;
    }
    return error;
}

struct tn__kv_reading *tn__kv_reading_begin(struct tn__kv *kv,
                                            const struct tn__etcd_txn_request *request,
                                            struct tn__arena *arena)
{
    struct tn__kv_store *store = kv->store;
    struct tn__kv_reading *reading = tn__kv_take(arena, sizeof(*reading));
    *reading = (struct tn__kv_reading){
        .store = store,
        .arena = arena,
        .present = store->revision,
        .lowest = store->revision,
        .is_corrupt = tn__kv_is_raised(store, TN_ETCD_ALARM_CORRUPT),
        .request = *request,
        .op = {.which = TN_ETCD_OP_TXN, .request_txn = &reading->request},
        .answer = {.which = TN_ETCD_OP_TXN},
        .first = {.op = &reading->op, .answer = &reading->answer},
        .at = &reading->first,
    };
    tn__kv_pin(store, &reading->pin, store->compacted);
    return reading;
}

void tn__kv_reading_end(struct tn__kv_reading *reading)
{
    end_piece_scan(reading);
    tn__kv_unpin(reading->store, &reading->pin);
}
