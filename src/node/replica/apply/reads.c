/* Reads of one group; the header has their places. */
#include "node/replica/apply/reads.h"

#include "common/base/assert.h"

/* From a failed round to the next one. */
#define AGAIN_NS (20 * TN_MILLISECOND)

void tn__reads_init(struct tn__reads *reads, const struct tn__reads_options *options)
{
    tn_assert(options->step != NULL && options->queue != NULL);
    tn_assert(options->release != NULL && options->log != NULL);
    *reads = (struct tn__reads){.options = *options, .deadline = TN_TIME_NEVER};
}

/* ---- Lists and ends -------------------------------------------------------------------------- */

static void add_read(struct tn__reads *reads, enum tn__read_place place, struct tn__read *read)
{
    struct tn__read_list *list = &reads->lists[place];
    tn_assert(read->next == NULL);
    *(list->last != NULL ? &list->last->next : &list->first) = read;
    read->previous = list->last;
    list->last = read;
}

static void take_read(struct tn__reads *reads, enum tn__read_place place, struct tn__read *read)
{
    struct tn__read *before = read->previous;
    struct tn__read_list *list = &reads->lists[place];
    tn_assert(before != NULL ? before->next == read : list->first == read);
    *(before != NULL ? &before->next : &list->first) = read->next;
    *(read->next != NULL ? &read->next->previous : &list->last) = before;
    read->next = NULL;
}

/* Unless it has ended. */
static void end_read(struct tn__read *read, int error, uint64_t slot, tn_time age_ns)
{
    struct tn_read_result result = {.error = error, .slot = slot, .age_ns = age_ns};
    tn_assert(read->ended != NULL);
    if (!atomic_exchange(&read->is_ended, true)) {
        read->ended(read, &result);
    }
}

void tn__read_refuse(struct tn__read *read)
{
    end_read(read, TN_ERROR_CLOSED, 0, TN_TIME_NEVER);
}

void tn__read_answer(struct tn__read *read, uint64_t slot)
{
    tn_assert(slot >= read->slot);
    end_read(read, TN_OK, slot, read->kind == TN_READ_STALE ? read->age_ns : 0);
}

/* End a read that the executor does not have. */
static void drop_read(struct tn__reads *reads, struct tn__read *read, int error)
{
    tn_assert(read->next == NULL);
    end_read(read, error, 0, TN_TIME_NEVER);
    reads->options.release(reads->options.context, read);
}

/* ---- Rounds ---------------------------------------------------------------------------------- */

static void ask_for_slot(struct tn__reads *reads, struct tn__read *read)
{
    read->number = ++reads->numbers;
    read->again_at = 0;
    add_read(reads, TN_READ_ASKING, read);
    struct tn_log_event event = {
        .kind = TN_LOG_EVENT_READ, .number = read->number, .token = read->avoids_lease};
    reads->options.step(reads->options.context, &event);
}

void tn__reads_submit(struct tn__reads *reads, struct tn__read *read, uint64_t executed,
                      tn_time now)
{
    tn_assert(read->kind == TN_READ_LATEST || read->kind == TN_READ_STALE);
    tn_assert(read->slot == 0 && !atomic_load(&read->is_ended));
    reads->deadline = read->deadline < reads->deadline ? read->deadline : reads->deadline;
    if (reads->refusal != TN_OK) {
        drop_read(reads, read, reads->refusal);
    } else if (read->kind == TN_READ_LATEST) {
        ask_for_slot(reads, read);
    } else {
        tn__reads_executed(reads, executed, now);
        read->age_ns =
            reads->fresh_at == 0 ? TN_TIME_NEVER : reads->fresh_age + (now - reads->fresh_at);
        add_read(reads, TN_READ_KNOWN, read);
        tn__reads_queue(reads);
    }
}

void tn__reads_notice(struct tn__reads *reads, const struct tn_log_notice *notice, tn_time now)
{
    tn_assert(notice->kind == TN_LOG_NOTICE_READ || notice->kind == TN_LOG_NOTICE_READ_FAILED);
    tn_assert(notice->number >= 1 && notice->number <= reads->numbers);
    struct tn__read *read = reads->lists[TN_READ_ASKING].first;
    while (read != NULL && read->number < notice->number) {
        read = read->next;
    }
    if (read == NULL || read->number != notice->number) {
        return; /* its deadline has passed */
    }
    take_read(reads, TN_READ_ASKING, read);
    if (notice->kind == TN_LOG_NOTICE_READ) {
        read->slot = notice->slot;
        add_read(reads, TN_READ_KNOWN, read);
        tn__reads_queue(reads);
    } else {
        read->again_at = now + AGAIN_NS;
        add_read(reads, TN_READ_FAILED, read);
    }
}

/* ---- The executor ---------------------------------------------------------------------------- */

void tn__reads_queue(struct tn__reads *reads)
{
    struct tn__read *read = reads->lists[TN_READ_KNOWN].first;
    while (read != NULL) {
        struct tn__read *next = read->next;
        if (reads->options.queue(reads->options.context, read)) {
            take_read(reads, TN_READ_KNOWN, read);
            add_read(reads, TN_READ_QUEUED, read);
        }
        read = next;
    }
}

void tn__reads_passed(struct tn__reads *reads, struct tn__read *read)
{
    take_read(reads, TN_READ_QUEUED, read);
    drop_read(reads, read,
              TN_ERROR_CLOSED); /* if it has not ended, the group executes nothing more */
}

/* The executed state is as old as the committed prefix, if all of that is executed. Else it is as
 * old as when that was last the case, plus the time since (Reads 4). */
void tn__reads_executed(struct tn__reads *reads, uint64_t executed, tn_time now)
{
    struct tn_log_status status;
    tn_log_status(reads->options.log, now, &status);
    tn_assert(now >= reads->fresh_at);
    if (executed >= status.committed && status.age_ns != TN_TIME_NEVER) {
        reads->fresh_at = now;
        reads->fresh_age = status.age_ns;
    }
}

/* ---- Time ------------------------------------------------------------------------------------ */

tn_time tn__reads_deadline(const struct tn__reads *reads)
{
    const struct tn__read *failed = reads->lists[TN_READ_FAILED].first;
    return failed != NULL && failed->again_at < reads->deadline ? failed->again_at
                                                                : reads->deadline;
}

static void end_due_reads(struct tn__reads *reads, enum tn__read_place place, int error,
                          tn_time now)
{
    struct tn__read *read = reads->lists[place].first;
    while (read != NULL) {
        struct tn__read *next = read->next;
        if (read->deadline > now && reads->refusal == TN_OK) {
            reads->deadline = read->deadline < reads->deadline ? read->deadline : reads->deadline;
        } else if (place == TN_READ_QUEUED) {
            end_read(read, error, 0, TN_TIME_NEVER);
        } else {
            take_read(reads, place, read);
            drop_read(reads, read, error);
        }
        read = next;
    }
}

void tn__reads_timers(struct tn__reads *reads, tn_time now)
{
    if (reads->deadline <= now) {
        int error = reads->refusal != TN_OK ? reads->refusal : TN_ERROR_TIMEOUT;
        reads->deadline = TN_TIME_NEVER;
        for (uint32_t place = 0; place < TN_READ_PLACES; place++) {
            end_due_reads(reads, (enum tn__read_place)place, error, now);
        }
    }
    struct tn__read *failed = reads->lists[TN_READ_FAILED].first;
    while (failed != NULL && failed->again_at <= now) {
        take_read(reads, TN_READ_FAILED, failed);
        ask_for_slot(reads, failed); /* if it fails at once, it is due later than now */
        failed = reads->lists[TN_READ_FAILED].first;
    }
}

void tn__reads_halt(struct tn__reads *reads, int error)
{
    tn_assert(error != TN_OK && error != TN_ERROR_CLOSED);
    reads->refusal = error;
    reads->deadline = 0;
}

void tn__reads_abort(struct tn__reads *reads, tn_time now)
{
    if (reads->refusal == TN_OK) {
        reads->refusal = TN_ERROR_CLOSED;
        reads->deadline = 0;
        tn__reads_timers(reads, now);
        reads->refusal = TN_OK;
    }
}

void tn__reads_close(struct tn__reads *reads)
{
    tn_assert(reads->lists[TN_READ_QUEUED].first == NULL);
    reads->refusal = TN_ERROR_CLOSED;
    for (uint32_t place = 0; place < TN_READ_QUEUED; place++) {
        end_due_reads(reads, (enum tn__read_place)place, TN_ERROR_CLOSED, TN_TIME_NEVER);
    }
    tn__reads_check(reads);
}

/* ---- Invariants ------------------------------------------------------------------------------ */

void tn__reads_check(const struct tn__reads *reads)
{
    for (uint32_t place = 0; place < TN_READ_PLACES; place++) {
        const struct tn__read *last = NULL;
        for (const struct tn__read *read = reads->lists[place].first; read != NULL;
             read = read->next) {
            bool is_asking = place == TN_READ_ASKING;
            tn_assert(place == TN_READ_QUEUED || !atomic_load(&read->is_ended)); /* 1 */
            tn_assert(read->number <= reads->numbers);                           /* 2 */
            tn_assert(atomic_load(&read->is_ended) || reads->deadline <= read->deadline);
            tn_assert(!is_asking || last == NULL || last->number < read->number);
            tn_assert((place == TN_READ_FAILED) == (read->again_at != 0));
            tn_assert(last == NULL || last->again_at <= read->again_at); /* 3 */
            tn_assert(read->previous == last);
            last = read;
        }
        tn_assert(reads->lists[place].last == last);
        tn_assert(reads->refusal != TN_ERROR_CLOSED || last == NULL); /* 4 */
    }
}
