/*
 * Reads that wait until the executor has applied their slot (read index). They have their own
 * queue, so that they do not wait behind log entries. Each read takes these steps:
 *
 *   1. The event loop takes a record from the free list `spare`, and pushes it onto `given`.
 *   2. The executor takes it from `given`. Until its slot is applied, the read waits in a list
 *      sorted by slot. The executor then answers the read, and pushes it onto `answered`.
 *   3. The event loop takes it from `answered`, calls the callback `passed` to release the
 *      requester, and returns the record to `spare`.
 *
 * `given` and `answered` are lock-free lists. One side pushes a read (release), and the other side
 * takes the whole list (acquire).
 *
 * At most `items_max` queued reads wait for their slot. The same capacity again is reserved for
 * reads whose slot is already executed. So a stalled state machine cannot crowd those out.
 */
#include "node/replica/apply/executor.h"

#include "common/base/assert.h"

/* The event loop keeps at most this many free `struct tn__executor_read` objects for reuse. */
#define SPARE_READS_MAX 64U

struct tn__executor_read {
    struct tn__executor_read *next;
    uint64_t slot;
    void *caller;
};

static void push_read(_Atomic(struct tn__executor_read *) *list, struct tn__executor_read *read)
{
    struct tn__executor_read *first = atomic_load_explicit(list, memory_order_relaxed);
    do {
        read->next = first;
    } while (!atomic_compare_exchange_weak_explicit(list, &first, read, memory_order_release,
                                                    memory_order_relaxed));
}

/* Detach and return all reads of the list, the oldest first. */
static struct tn__executor_read *take_reads(_Atomic(struct tn__executor_read *) *list)
{
    struct tn__executor_read *oldest = NULL;
    struct tn__executor_read *read =
        atomic_load_explicit(list, memory_order_relaxed) != NULL
            ? atomic_exchange_explicit(list, NULL, memory_order_acquire)
            : NULL;
    while (read != NULL) {
        struct tn__executor_read *older = read->next;
        read->next = oldest;
        oldest = read;
        read = older;
    }
    return oldest;
}

/* ---- The loop -------------------------------------------------------------------------------- */

static void pass_reads(struct tn__executor *executor, struct tn__executor_read *read)
{
    const struct tn__executor_options *options = &executor->options;
    struct tn__executor_reads *reads = &executor->reads;
    while (read != NULL) {
        struct tn__executor_read *next = read->next;
        tn_assert(reads->count > 0);
        reads->count -= 1;
        options->passed(options->context, read->caller, true);
        if (reads->spare_count < SPARE_READS_MAX) {
            read->next = reads->spare;
            reads->spare = read;
            reads->spare_count += 1;
        } else {
            (void)options->memory.allocate(options->memory.context, read, 0);
        }
        read = next;
    }
}

void tn__executor_release_reads(struct tn__executor *executor)
{
    if (executor->reads.count > 0) {
        pass_reads(executor, take_reads(&executor->reads.answered));
    }
}

bool tn__executor_read(struct tn__executor *executor, uint64_t slot, void *caller)
{
    const struct tn__executor_options *options = &executor->options;
    struct tn__executor_reads *reads = &executor->reads;
    tn_assert(caller != NULL);
    if (slot > executor->queued) {
        return false;
    }
    tn__executor_release_reads(executor);
    uint64_t shares = slot <= tn__executor_executed(executor) ? 2 : 1;
    if (reads->count >= shares * options->items_max) {
        return false;
    }
    struct tn__executor_read *read = reads->spare;
    if (read != NULL) {
        reads->spare = read->next;
        reads->spare_count -= 1;
    } else {
        read = options->memory.allocate(options->memory.context, NULL, sizeof(*read));
    }
    if (read == NULL) {
        return false;
    }
    *read = (struct tn__executor_read){.slot = slot, .caller = caller};
    reads->count += 1;
    push_read(&reads->given, read);
    return true;
}

void tn__executor_close_reads(struct tn__executor *executor)
{
    const struct tn__memory *memory = &executor->options.memory;
    struct tn__executor_reads *reads = &executor->reads;
    tn__executor_release_reads(executor);
    pass_reads(executor, reads->first);
    pass_reads(executor, take_reads(&reads->given));
    reads->first = reads->last = NULL;
    tn_assert(reads->count == 0);
    for (; reads->spare != NULL; reads->spare_count--) {
        struct tn__executor_read *read = reads->spare;
        reads->spare = read->next;
        (void)memory->allocate(memory->context, read, 0);
    }
}

/* ---- The executor ---------------------------------------------------------------------------- */

/* Add a read to the list of reads that wait for their slot to be applied. The list is sorted by
 * slot, and then by arrival. Usually the read goes to the tail or the head. */
static void add_waiting(struct tn__executor_reads *reads, struct tn__executor_read *read)
{
    bool is_last = reads->first != NULL && reads->last->slot <= read->slot;
    struct tn__executor_read **link = is_last ? &reads->last->next : &reads->first;
    while (*link != NULL && (*link)->slot <= read->slot) {
        link = &(*link)->next;
    }
    read->next = *link;
    *link = read;
    reads->last = read->next == NULL ? read : reads->last;
}

static void answer_read(struct tn__executor *executor, struct tn__executor_read *read)
{
    const struct tn__executor_options *options = &executor->options;
    uint64_t executed = tn__executor_executed(executor);
    tn_assert(read->slot <= executed && read->caller != NULL);
    options->answered(options->context, read->caller, executed, TN__LOG_ANSWER_READ, NULL, 0);
    push_read(&executor->reads.answered, read);
}

void tn__executor_answer_reads(struct tn__executor *executor)
{
    struct tn__executor_reads *reads = &executor->reads;
    struct tn__executor_read *read = take_reads(&reads->given);
    uint64_t executed = tn__executor_executed(executor);
    bool may_answer = !atomic_load_explicit(&executor->stopped, memory_order_relaxed) &&
                      tn__executor_halted(executor) == TN_HALT_NONE;
    while (may_answer && reads->first != NULL && reads->first->slot <= executed) {
        struct tn__executor_read *due = reads->first;
        reads->first = due->next;
        answer_read(executor, due);
    }
    while (read != NULL) {
        struct tn__executor_read *next = read->next;
        if (may_answer && read->slot <= executed) {
            answer_read(executor, read);
        } else {
            add_waiting(reads, read);
        }
        read = next;
    }
}

uint32_t tn__executor_count_reads(const struct tn__executor *executor, uint32_t most)
{
    const struct tn__executor_reads *reads = &executor->reads;
    const struct tn__executor_read *lists[] = {
        atomic_load_explicit(&reads->given, memory_order_acquire), reads->first};
    uint32_t count = 0;
    for (uint32_t i = 0; i < 2; i++) {
        for (const struct tn__executor_read *read = lists[i]; read != NULL && count < most;
             read = read->next) {
            count++;
        }
    }
    return count;
}

/* ---- Checking -------------------------------------------------------------------------------- */

void tn__executor_check_reads(const struct tn__executor *executor)
{
    const struct tn__executor_reads *reads = &executor->reads;
    uint32_t count = tn__executor_count_reads(executor, UINT32_MAX);
    for (const struct tn__executor_read *read = reads->first; read != NULL; read = read->next) {
        tn_assert(read->slot <= executor->queued);
        tn_assert(read->next != NULL ? read->slot <= read->next->slot : read == reads->last);
    }
    for (const struct tn__executor_read *read = atomic_load(&reads->answered); read != NULL;
         read = read->next) {
        count++;
    }
    tn_assert(count == reads->count && count <= 2ULL * executor->options.items_max);
}
