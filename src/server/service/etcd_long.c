/* See etcd_long.h. */
#include "server/service/etcd_long.h"

#include "common/base/assert.h"
#include "server/etcd/protobuf.h"

/* The number of the field `responses` in a TxnResponse. */
#define RESPONSES_NUMBER 3U

/* ---- Parts as protobuf ----------------------------------------------------------------------- */

/* Write the protobuf tags and lengths that precede one operation's response in a TxnResponse, and
 * return their size. If `bytes` is NULL, only compute the size. */
static size_t write_op_lead(uint32_t which, size_t length, uint8_t *bytes)
{
    size_t inner = tn__protobuf_write_lead(which, length, NULL);
    size_t outer = tn__protobuf_write_lead(RESPONSES_NUMBER, inner + length, bytes);
    (void)tn__protobuf_write_lead(which, length, bytes != NULL ? bytes + outer : NULL);
    return outer + inner;
}

static size_t write_part_lead(const struct tn__etcd_part *part, uint8_t *bytes)
{
    return part->depth > 0 && part->begins ? write_op_lead(part->which, part->bytes, bytes) : 0;
}

size_t tn__etcd_part_size(const struct tn__etcd_part *part)
{
    return write_part_lead(part, NULL) + tn__protobuf_size(part->type, part->message);
}

void tn__etcd_part_write(const struct tn__etcd_part *part, uint8_t *bytes, size_t size)
{
    const uint8_t *message = tn__protobuf_write_before(part->type, part->message, bytes + size);
    size_t lead = write_part_lead(part, bytes);
    tn_assert(message == bytes + lead);
}

/* ---- Steps ----------------------------------------------------------------------------------- */

void *tn__etcd_long_take(struct tn__etcd_long *answer, size_t bytes)
{
    void *taken = tn__arena_take(&answer->arena, bytes);
    tn_assert(taken != NULL); /* one part of a response is far below the arena's size limit */
    return taken;
}

void tn__etcd_long_give(struct tn__etcd_long *answer, uint32_t which,
                        const struct tn__etcd_type *type, const void *message, bool is_last)
{
    struct tn__etcd_step *step = &answer->step;
    /* Only the first part of a response has a header. The header pointer is the first field of the
     * response struct, so the cast reads it. */
    bool begins = *(struct tn__etcd_header *const *)message != NULL;
    step->is_last = is_last;
    if (begins && is_last) {
        step->type = type;
        step->message = message;
        return;
    }
    step->parts = tn__etcd_long_take(answer, sizeof(step->parts[0]));
    step->parts[step->parts_count++] = (struct tn__etcd_step_part){
        .part = {.which = which,
                 .type = type,
                 .message = message,
                 .begins = begins,
                 .ends_count = is_last ? 1 : 0},
        .piece = &answer->only_piece,
    };
}

/* Add the parts in `step` to the encoded size of their response, without sending them. When a
 * nested response is complete, its size is added to that of the enclosing transaction. */
static void measure_step(struct tn__etcd_call *call, const struct tn__etcd_step *step)
{
    tn_assert(step->message == NULL);
    for (size_t i = 0; i < step->parts_count; i++) {
        const struct tn__etcd_part *part = &step->parts[i].part;
        struct tn__kv_piece *piece = step->parts[i].piece;
        piece->bytes += tn__protobuf_size(part->type, part->message);
        for (uint32_t k = 0; k < part->ends_count && piece->outer != NULL; k++) {
            piece->outer->bytes +=
                write_op_lead(piece->op->which, piece->bytes, NULL) + piece->bytes;
            piece = piece->outer;
        }
        tn__etcd_measure_part(call, part);
    }
}

static void write_step(struct tn__etcd_call *call, const struct tn__etcd_step *step)
{
    if (step->message != NULL) {
        tn__etcd_result(call, step->type, step->message, step->is_last);
    }
    for (size_t i = 0; i < step->parts_count; i++) {
        step->parts[i].part.bytes = step->parts[i].piece->bytes;
        tn__etcd_write_part(call, &step->parts[i].part);
    }
}

/* Read the next portion of the response from the store. False: the call has failed. */
static bool read_step(struct tn__etcd_call *call, struct tn__etcd_long *answer)
{
    size_t bytes_max = call->form->step_bytes != 0 ? call->form->step_bytes : TN_ETCD_STEP_BYTES;
    answer->step = (struct tn__etcd_step){0};
    enum tn__etcd_error error =
        answer->producer->next(call, answer->state == TN_ETCD_LONG_MEASURES ? SIZE_MAX : bytes_max);
    if (error != TN_ETCD_ERROR_NONE) {
        tn__etcd_fail(call, error);
    }
    return error == TN_ETCD_ERROR_NONE;
}

void tn__etcd_long_step(struct tn__etcd_call *call)
{
    struct tn__etcd_long *answer = call->detail;
    const struct tn__etcd_step *step = &answer->step;
    tn_assert(call->service->is_held && tn__etcd_is_open(call));
    if (answer->state != TN_ETCD_LONG_WAITS && !read_step(call, answer)) {
        return;
    }
    if (step->message == NULL && step->parts_count == 0) {
        tn_assert(!step->is_last);
    } else if (answer->state == TN_ETCD_LONG_MEASURES ||
               (answer->state == TN_ETCD_LONG_STARTS && step->message == NULL &&
                call->needs_length)) {
        measure_step(call, step);
        answer->state = step->is_last ? TN_ETCD_LONG_WRITES : TN_ETCD_LONG_MEASURES;
    } else if (tn__etcd_await_room(call, step->bytes)) {
        write_step(call, step);
        answer->state = TN_ETCD_LONG_WRITES;
    } else {
        answer->state = TN_ETCD_LONG_WAITS;
        return;
    }
    tn__arena_clear(&answer->arena);
    tn__etcd_queue_step(call); /* schedule the next part, unless the response is complete */
}

/* ---- The handler ----------------------------------------------------------------------------- */

static void continue_long(struct tn__etcd_call *call)
{
    tn__etcd_lock(call->service);
    tn__etcd_long_step(call);
    tn__etcd_unlock(call->service);
}

static void end_long(struct tn__etcd_call *call)
{
    struct tn__etcd_long *answer = call->detail;
    tn__arena_clear(&answer->arena);
    answer->producer->end(call);
}

void *tn__etcd_long_begin(struct tn__etcd_call *call, const struct tn__etcd_producer *producer,
                          size_t bytes, bool is_executed)
{
    static const struct tn__etcd_family of_read = {
        .take_latest = tn__etcd_make_in_turn, .make_more = continue_long, .end = end_long};
    static const struct tn__etcd_family of_command = {
        .make_more = continue_long, .end = end_long, .is_executed = true};
    struct tn__etcd_long *answer = tn__arena_take(&call->arena, bytes);
    tn_assert(bytes >= sizeof(*answer));
    if (answer == NULL) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_LARGE);
        return NULL;
    }
    answer->producer = producer;
    tn__etcd_arena_init(call->service, &answer->arena);
    call->family = is_executed ? &of_command : &of_read;
    call->detail = answer;
    return answer;
}
