/* A store without a cluster: commands are executed at once, and checkpoints lie in memory. */
#ifndef TN_UNIT_KV_STAGE_H
#define TN_UNIT_KV_STAGE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include <tenure/error.h>
#include <tenure/limits.h>
#include <tenure/state_machine.h>

#include <tenure/version.h>

#include "common/base/random.h"
#include "server/kv/kv.h"
#include "server/kv/kv_listing.h"
#include "server/kv/kv_reading.h"

/* ---- Memory, counted ------------------------------------------------------------------------- */

static int64_t blocks;

static void *stage_allocate(void *context, void *block, size_t bytes)
{
    (void)context;
    if (bytes == 0) {
        blocks -= 1;
        free(block);
        return NULL;
    }
    blocks += block == NULL;
    return realloc(block, bytes);
}

static const struct tn__memory memory = {.allocate = stage_allocate};

/* ---- Checkpoints in memory ------------------------------------------------------------------- */

struct tn_checkpoint {
    struct tn__buffer bytes;
    size_t room; /* a write beyond it fails */
    size_t at;
    uint64_t random;
    void (*between)(void *context); /* called by each write, without the lock */
    void *context;
};

int tn_checkpoint_write(struct tn_checkpoint *to, const void *bytes, size_t count)
{
    if (to->between != NULL) {
        to->between(to->context);
    }
    if (count > to->room - to->bytes.length) {
        return TN_ERROR_DISK_FULL;
    }
    assert_true(tn__buffer_make_room(&to->bytes, &memory, count));
    memcpy(to->bytes.bytes + to->bytes.length, bytes, count);
    to->bytes.length += count;
    return TN_OK;
}

/* In pieces of any length. */
int tn_checkpoint_read(struct tn_checkpoint *from, void *bytes, size_t capacity, size_t *count)
{
    size_t left = from->bytes.length - from->at;
    *count = 1 + tn__random_below(&from->random, capacity);
    *count = *count < left ? *count : left;
    memcpy(bytes, from->bytes.bytes + from->at, *count);
    from->at += *count;
    return TN_OK;
}

/* ---- The stage ------------------------------------------------------------------------------- */

struct stage {
    struct tn__kv *kv;
    struct tn_state_machine machine;
    tn_time now;
    uint32_t locks;
    uint32_t changes;
    uint32_t steps;
    uint32_t level; /* of the group; 0: the highest */
    uint64_t slot;
    uint64_t client; /* the once-only id of the next command, if this member has proposed it */
    uint64_t sequence;
    struct tn__buffer command;
    struct tn__buffer result;
    struct tn__kv_long_result *long_result; /* the context of the next command */
    struct tn__arena arena;                 /* responses, until the stage is closed */
    void (*released)(struct stage *stage);  /* another thread has its turn; NULL: there is none */
};

static tn_time stage_now(void *context)
{
    return ((struct stage *)context)->now;
}

static inline void stage_lock(void *context)
{
    struct stage *stage = context;
    assert_int_equal(stage->locks, 0);
    stage->locks = 1;
}

static inline void stage_unlock(void *context)
{
    struct stage *stage = context;
    assert_int_equal(stage->locks, 1);
    stage->locks = 0;
    void (*released)(struct stage * stage) = stage->released;
    if (released != NULL) {
        stage->released = NULL; /* it may take the lock, too */
        released(stage);
        stage->released = released;
    }
}

static inline void stage_changed(void *context)
{
    struct stage *stage = context;
    assert_int_equal(stage->locks, 0);
    stage->changes += 1;
}

static inline void stage_stepped(void *context)
{
    ((struct stage *)context)->steps += 1;
}

/* The stage must not move: the store points to it. */
static inline void stage_open_with(struct stage *stage, uint32_t drift_ppm)
{
    *stage = (struct stage){.now = 100 * TN_SECOND};
    struct tn__kv_host host = {
        .context = stage,
        .memory = &memory,
        .now = stage_now,
        .lock = stage_lock,
        .unlock = stage_unlock,
        .changed = stage_changed,
        .stepped = stage_stepped,
        .txn_ops_max = 128,
        .lease_ttl_min = 2,
        .drift_ppm = drift_ppm,
    };
    stage->kv = tn__kv_new(&host);
    tn__kv_machine(stage->kv, &stage->machine);
    tn__arena_init(&stage->arena, &memory, SIZE_MAX);
}

static inline void stage_open(struct stage *stage)
{
    stage_open_with(stage, 0);
}

static inline void buffer_free(struct tn__buffer *buffer)
{
    if (buffer->bytes != NULL) {
        (void)stage_allocate(NULL, buffer->bytes, 0);
    }
    *buffer = (struct tn__buffer){0};
}

static inline void stage_close(struct stage *stage)
{
    tn__kv_free(stage->kv);
    buffer_free(&stage->command);
    buffer_free(&stage->result);
    tn__arena_clear(&stage->arena);
}

int tn_execution_reply(const struct tn_execution *execution, const void *bytes, size_t count)
{
    struct stage *stage = execution->reply_to;
    assert_true(count <= TN_RESULT_BYTES_MAX);
    stage->result.length = 0;
    assert_true(tn__buffer_make_room(&stage->result, &memory, count));
    memcpy(stage->result.bytes, bytes, count);
    stage->result.length = count;
    return TN_OK;
}

/* Execute the bytes of a command that was proposed at this feature level; `result` is valid until
 * the next one. Returns what the machine returns. */
static inline int stage_execute_at(struct stage *stage, uint32_t level, const void *bytes,
                                   size_t count)
{
    struct tn_execution execution = {
        .machine = stage->machine.id,
        .slot = ++stage->slot,
        .bytes = bytes,
        .bytes_count = count,
        .context = stage->long_result,
        .reply_to = stage,
        .feature_level = stage->level != 0 ? stage->level : TN_FEATURE_LEVEL,
        .proposer_level = level,
        .proposed_here = stage->client != 0,
        .client = stage->client,
        .sequence = stage->sequence,
    };
    stage->result.length = 0;
    return stage->machine.execute(stage->machine.data, &execution);
}

static inline void stage_execute(struct stage *stage, const void *bytes, size_t count)
{
    assert_int_equal(stage_execute_at(stage, TN_FEATURE_LEVEL, bytes, count), TN_EXECUTED);
}

/* Check, execute and answer, as a server does for this client, NULL: for itself. The response lives
 * as long as the stage. */
static inline enum tn__etcd_error stage_run_as(struct stage *stage,
                                               const struct tn__kv_client *client,
                                               enum tn__kv_command command, const void *request,
                                               void *response)
{
    struct tn__kv_host host = {.memory = &memory, .txn_ops_max = 128};
    enum tn__etcd_error error = tn__kv_check(&host, command, request);
    if (error != TN_ETCD_ERROR_NONE) {
        return error;
    }
    stage->command.length = 0;
    if (client != NULL) {
        tn__kv_command_from(client, &memory, &stage->command);
    }
    tn__kv_command(command, request, &memory, &stage->command);
    stage_execute(stage, stage->command.bytes, stage->command.length);
    uint8_t *bytes = tn__arena_take(&stage->arena, stage->result.length + 1);
    memcpy(bytes, stage->result.bytes, stage->result.length);
    return tn__kv_result(command, bytes, stage->result.length, &stage->arena, response);
}

static inline enum tn__etcd_error stage_run(struct stage *stage, enum tn__kv_command command,
                                            const void *request, void *response)
{
    return stage_run_as(stage, NULL, command, request, response);
}

/* ---- Short forms ----------------------------------------------------------------------------- */

#define NONE TN_ETCD_ERROR_NONE

static inline struct tn__span text(const char *characters)
{
    return (struct tn__span){(const uint8_t *)characters, strlen(characters)};
}

static inline bool is_text(struct tn__span span, const char *characters)
{
    return tn__span_compare(span, text(characters)) == 0;
}

static inline int64_t revision_of(const struct stage *stage)
{
    struct tn__kv_status status;
    tn__kv_status(stage->kv, &status);
    return status.revision;
}

/* Put with a lease, 0: none. Returns the revision. */
static inline int64_t put_leased(struct stage *stage, const char *key, const char *value,
                                 int64_t lease)
{
    struct tn__etcd_put_request request = {.key = text(key), .value = text(value), .lease = lease};
    struct tn__etcd_put_response response;
    assert_int_equal(stage_run(stage, TN_KV_PUT, &request, &response), NONE);
    return response.header->revision;
}

static inline int64_t put(struct stage *stage, const char *key, const char *value)
{
    return put_leased(stage, key, value, 0);
}

/* Returns how many were deleted. */
static inline int64_t delete_range(struct stage *stage, const char *key, const char *range_end)
{
    struct tn__etcd_delete_range_request request = {.key = text(key), .range_end = text(range_end)};
    struct tn__etcd_delete_range_response response;
    assert_int_equal(stage_run(stage, TN_KV_DELETE_RANGE, &request, &response), NONE);
    return response.deleted;
}

static inline enum tn__etcd_error compact(struct stage *stage, int64_t revision)
{
    struct tn__etcd_compaction_request request = {.revision = revision};
    struct tn__etcd_compaction_response response;
    enum tn__etcd_error error = stage_run(stage, TN_KV_COMPACT, &request, &response);
    return error;
}

static inline void sweep(struct stage *stage)
{
    for (uint32_t i = 0; tn__kv_sweep(stage->kv, 7); i++) {
        assert_true(i < 1000000);
    }
}

static inline int64_t grant(struct stage *stage, int64_t id, int64_t ttl)
{
    struct tn__etcd_lease_grant_request request = {.ttl = ttl, .id = id};
    struct tn__etcd_lease_grant_response response;
    assert_int_equal(stage_run(stage, TN_KV_LEASE_GRANT, &request, &response), NONE);
    return response.ttl;
}

/* Read a range whole. */
static inline enum tn__etcd_error range(struct stage *stage,
                                        const struct tn__etcd_range_request *request,
                                        struct tn__etcd_range_response *response)
{
    struct tn__kv_scan *scan;
    *response = (struct tn__etcd_range_response){0};
    enum tn__etcd_error error = tn__kv_scan_begin(stage->kv, request, &scan);
    if (error == NONE) {
        while (tn__kv_scan_next(scan, UINT32_MAX, SIZE_MAX, &stage->arena, response)) {
            assert_int_equal(response->kvs.count, 0);
        }
        tn__kv_scan_free(scan);
    }
    return error;
}

static inline struct tn__etcd_pair *join_pairs(struct tn__arena *arena,
                                               const struct tn__etcd_pair *first,
                                               size_t first_count, const struct tn__etcd_pair *more,
                                               size_t more_count)
{
    struct tn__etcd_pair *all =
        tn__arena_take(arena, (first_count + more_count + 1) * sizeof(*all));
    for (size_t i = 0; i < first_count + more_count; i++) {
        all[i] = i < first_count ? first[i] : more[i - first_count];
    }
    return all;
}

/* Put what the steps before have given of a range or a deletion in front of its next part. */
static inline void join_parts(struct tn__arena *arena, const struct tn__etcd_response_op *open,
                              const struct tn__etcd_response_op *next)
{
    if (open->which == TN_ETCD_OP_RANGE) {
        const struct tn__etcd_range_response *given = open->response_range;
        struct tn__etcd_range_response *part = next->response_range;
        assert_null(part->header);
        part->header = given->header;
        part->kvs.at =
            join_pairs(arena, given->kvs.at, given->kvs.count, part->kvs.at, part->kvs.count);
        part->kvs.count += given->kvs.count;
    } else {
        const struct tn__etcd_delete_range_response *given = open->response_delete_range;
        struct tn__etcd_delete_range_response *part = next->response_delete_range;
        assert_true(part->header == NULL && part->deleted == 0);
        part->header = given->header;
        part->deleted = given->deleted;
        part->prev_kvs.at = join_pairs(arena, given->prev_kvs.at, given->prev_kvs.count,
                                       part->prev_kvs.at, part->prev_kvs.count);
        part->prev_kvs.count += given->prev_kvs.count;
    }
}

/* Join all pieces, in steps of so many looks. The answer is valid as long as the reading. */
static inline enum tn__etcd_error read_pieces(struct tn__kv_reading *reading, uint32_t looks_max,
                                              struct tn__arena *arena,
                                              struct tn__etcd_response_op *answer)
{
    struct tn__kv_stretch stretch = {0};
    struct tn__etcd_response_op open = {0};
    enum tn__etcd_error error = NONE;
    while (error == NONE && !stretch.is_end) {
        error = tn__kv_reading_next(reading, looks_max, SIZE_MAX, arena, &stretch);
        if (stretch.first != NULL && stretch.first->depth == 0) {
            *answer = *stretch.first->answer;
        }
        if (open.which != 0 && stretch.first != NULL) {
            join_parts(arena, &open, stretch.first->answer);
        }
        open = stretch.is_open ? *stretch.last->answer : (struct tn__etcd_response_op){0};
    }
    return error;
}

/* The same of a transaction that only reads. The reading ends, so the response is valid until the
 * store is swept. */
static inline enum tn__etcd_error read_txn(struct tn__kv *kv,
                                           const struct tn__etcd_txn_request *request,
                                           uint32_t looks_max, struct tn__arena *arena,
                                           struct tn__etcd_txn_response *response)
{
    struct tn__kv_reading *reading = tn__kv_reading_begin(kv, request, arena);
    struct tn__etcd_response_op answer = {0};
    enum tn__etcd_error error = read_pieces(reading, looks_max, arena, &answer);
    *response =
        answer.response_txn != NULL ? *answer.response_txn : (struct tn__etcd_txn_response){0};
    tn__kv_reading_end(reading);
    return error;
}

/* The keys of a lease; 0: all leases. They are gathered in short steps. */
static inline struct tn__kv_listed list_all(struct tn__kv *kv, int64_t lease,
                                            struct tn__arena *arena)
{
    struct tn__kv_listed all;
    struct tn__kv_listing *listing = tn__kv_listing_begin(kv, lease);
    while (tn__kv_listing_gather(listing, 3)) {
    }
    assert_false(tn__kv_listing_next(listing, UINT32_MAX, SIZE_MAX, arena, &all));
    tn__kv_listing_free(listing);
    return all;
}

/* A teardown. */
static inline int no_block_is_lost(void **state)
{
    (void)state;
    return blocks == 0 ? 0 : -1;
}

#endif
