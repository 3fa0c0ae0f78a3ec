/* Reading the log back by slot (tn__readings_ask()).
 *
 * A member that lags (C2), a caller that asks for the value of a slot, and a group that executes
 * far behind are the same kind of reader: each asks for a range of slots of one group.
 *
 *   asked --> queue --> the reader's thread: read and check --> `take` --> the loop, or the caller
 *
 * Readings for members are paced: they leave evenly and a short run at a time, because new commits
 * share the loop, the processors and the disk with them. All other readings go first.
 *
 * A group that is being opened reads what it finds by tn__store_entry(), on its opener's thread. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "node/runtime/group/node_groups.h"
#include "node/runtime/disk/node_store_fault.h"
#include "common/os/clock.h"
#include "common/node_os/memory.h"

/* ---- Single entries -------------------------------------------------------------------------- */

static int locate(struct tn__store *store, uint32_t group, uint64_t slot,
                  struct tn__wal_position *position)
{
    pthread_mutex_lock(&store->index);
    int error = tn__wal_locate(store->wal, group, slot, position);
    pthread_mutex_unlock(&store->index);
    return error;
}

int tn__store_entry(struct tn__store *store, struct tn__wal_slots *cursor, uint32_t group,
                    uint64_t slot, const struct tn_log_entry **entry, const void **bytes)
{
    struct tn__wal_position position;
    int error = locate(store, group, slot, &position);
    return error != 0
               ? error
               : tn__wal_slots_read(store->wal, cursor, &position, group, slot, entry, bytes);
}

/* ---- The reader's thread --------------------------------------------------------------------- */

/* Room for the values of one reading, with the lead of each, unless the first value is longer. */
#define ROOM_BYTES (TN_READING_BYTES_MAX + TN_LOG_RUN_MAX * TN_PAYLOAD_LEAD_BYTES)

/* Short entries cost their receiver more than their bytes do: a step, a place in the index, an
 * execution. */
#define ENTRY_BYTES_MIN 256U

bool tn__readings_ask(struct tn__readings *readings, struct tn__reading *reading)
{
    pthread_mutex_lock(&readings->worker.mutex);
    bool taken = !readings->worker.stop && readings->count < TN_READINGS_MAX;
    if (taken) {
        struct tn__reading_queue *queue = &readings->queues[reading->paced];
        reading->next = NULL;
        *(queue->first == NULL ? &queue->first : &queue->last->next) = reading;
        queue->last = reading;
        readings->count += 1;
    }
    pthread_mutex_unlock(&readings->worker.mutex);
    pthread_cond_signal(&readings->worker.wanted);
    return taken;
}

/* The values of a reading, in one block. */
struct values {
    struct tn__block *block; /* NULL: there are none so far */
    size_t capacity;
    size_t used;
};

/* Copy one value. False: it belongs into the next reading, or there is no memory. */
static bool add_value(struct values *values, struct tn_log_value *value, const void *bytes)
{
    size_t wanted = TN_PAYLOAD_LEAD_BYTES + (size_t)value->bytes;
    value->handle = 0;
    if (value->bytes == 0) {
        return true;
    }
    if (values->block == NULL) {
        values->capacity = wanted > ROOM_BYTES ? wanted : ROOM_BYTES;
        values->block = tn__block_make(&tn__node_memory, values->capacity);
    }
    if (values->block == NULL || values->used + wanted > values->capacity) {
        return false;
    }
    uint8_t *at = tn__block_bytes(values->block) + values->used;
    memcpy(at + TN_PAYLOAD_LEAD_BYTES, bytes, value->bytes);
    value->handle = tn__block_place(values->block, at);
    values->used += wanted;
    return true;
}

/* Is this the record of one value that belongs into the next reading? Then it is not read now:
 * until that reading comes, those of other groups replace the record in the cursor. */
static bool is_for_next_reading(const struct values *values,
                                const struct tn__wal_position *position)
{
    return values->block != NULL && position->count == 1 &&
           position->bytes > values->capacity - values->used;
}

/* Read as many slots as make one reading, and give them to `take`. Returns how many bytes that
 * counts for. */
static uint64_t serve(struct tn__readings *readings, struct tn__reading *reading)
{
    struct tn__store *store = &readings->groups->store;
    struct values values = {0};
    uint64_t least = reading->slot == reading->slot_end ? TN_READING_BYTES_MAX : 0;
    uint32_t count = 0;
    int error = 0;
    while (reading->slot + count < reading->slot_end && count < TN_LOG_RUN_MAX) {
        const struct tn_log_entry *entry = NULL;
        const void *bytes = NULL;
        uint64_t slot = reading->slot + count;
        struct tn__wal_position position;
        error = locate(store, reading->group, slot, &position);
        if (error == 0 && is_for_next_reading(&values, &position)) {
            break;
        }
        if (error == 0) {
            error = tn__wal_slots_read(store->wal, readings->cursor, &position, reading->group,
                                       slot, &entry, &bytes);
        }
        if (error != 0) {
            tn__store_read_failed(store, reading->group, slot, error);
            break;
        }
        readings->entries[count] = *entry;
        if (!add_value(&values, &readings->entries[count].value, bytes)) {
            error = TN_ERROR_NO_MEMORY;
            break;
        }
        count += 1;
    }
    reading->take(reading, count > 0 ? 0 : error, readings->entries, count);
    if (values.block != NULL) {
        tn__block_release(values.block);
    }
    least = count > 0 ? (uint64_t)count * ENTRY_BYTES_MIN : least;
    return values.used > least ? values.used : least;
}

/* C2: runs for members leave evenly, a short one at a time, and no faster than the option allows. A
 * burst would take the processors from calls that wait for a commit. If the thread was late,
 * because of its sleep or the disk, it may catch up by this much. */
#define LATENESS_NS (5 * TN_MILLISECOND)

static void pace(struct tn__readings *readings, uint64_t bytes)
{
    tn_time now = tn__clock_awake();
    tn_time earliest = now > LATENESS_NS ? now - LATENESS_NS : 0;
    uint64_t rate = readings->groups->node->config.catch_up_bytes_per_second;
    readings->due = readings->due > earliest ? readings->due : earliest;
    readings->due += bytes * TN_SECOND / rate; /* below 2^64: a run is at most some 2^28 bytes */
}

static struct tn__reading *take_first(struct tn__readings *readings, bool paced)
{
    struct tn__reading_queue *queue = &readings->queues[paced];
    struct tn__reading *reading = queue->first;
    if (reading != NULL) {
        queue->first = reading->next;
        readings->count -= 1;
    }
    return reading;
}

static void *run_readings(void *argument)
{
    tn__thread_name("tn-wal-read");
    struct tn__readings *readings = argument;
    struct tn__worker *worker = &readings->worker;
    pthread_mutex_lock(&worker->mutex);
    while (!worker->stop) {
        struct tn__reading *reading = take_first(readings, false);
        bool paced = reading == NULL;
        if (paced && readings->due > tn__clock_awake()) {
            tn__worker_sleep(worker, readings->due);
            continue;
        }
        reading = paced ? take_first(readings, true) : reading;
        if (reading == NULL && readings->gives_back) {
            readings->gives_back = false;
            pthread_mutex_unlock(&worker->mutex);
            tn__memory_give_back();
            pthread_mutex_lock(&worker->mutex);
            continue;
        }
        if (reading == NULL) {
            tn__worker_sleep(worker, TN_TIME_NEVER);
            continue;
        }
        pthread_mutex_unlock(&worker->mutex);
        uint64_t bytes = serve(readings, reading);
        pthread_mutex_lock(&worker->mutex);
        if (paced) {
            pace(readings, bytes);
        }
    }
    pthread_mutex_unlock(&worker->mutex);
    return NULL;
}

void tn__readings_give_back(struct tn__readings *readings)
{
    pthread_mutex_lock(&readings->worker.mutex);
    readings->gives_back = true;
    pthread_mutex_unlock(&readings->worker.mutex);
    pthread_cond_signal(&readings->worker.wanted);
}

int tn__readings_start(struct tn__groups *groups)
{
    struct tn__readings *readings = &groups->readings;
    readings->groups = groups;
    readings->cursor = calloc(1, sizeof(*readings->cursor));
    readings->entries = calloc(TN_LOG_RUN_MAX, sizeof(*readings->entries));
    if (readings->cursor == NULL || readings->entries == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    return tn__worker_start(&readings->worker, run_readings, readings);
}

void tn__readings_stop(struct tn__groups *groups)
{
    struct tn__readings *readings = &groups->readings;
    tn__worker_stop(&readings->worker);
    for (uint32_t paced = 0; paced < 2; paced++) {
        struct tn__reading *reading;
        while ((reading = take_first(readings, paced != 0)) != NULL) {
            reading->take(reading, TN_ERROR_CLOSED, NULL, 0);
        }
    }
    tn__wal_slots_end(readings->cursor);
    free(readings->cursor);
    free(readings->entries);
    readings->cursor = NULL;
    readings->entries = NULL;
}
