/* What writers write, and when: see writers.h. */
#include "sim/writers/writers.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "sim/judges/service_judge.h"

#define OPS_MAX 3U

/* A quota may apply to the first two, and the last one needs a permission that comes and goes. */
static const char *const keys[] = {
    TN_SIM_QUOTA_PREFIX "w", TN_SIM_QUOTA_PREFIX "x", "b0", "b1", "b2", "sw"};
#define KEYS_COUNT (sizeof(keys) / sizeof(keys[0]))

static void *take(struct tn__sim_writers *writers, size_t bytes)
{
    return tn__arena_take(&writers->world->parcels, bytes);
}

/* ---- Bodies ---------------------------------------------------------------------------------- */

static struct tn__etcd_txn_request marked_put(struct tn__sim_writers *writers, uint32_t mark,
                                              const char *key)
{
    size_t count = TN_WRITE_MARK_BYTES + writers->options.value_bytes;
    uint8_t *value = take(writers, count);
    struct tn__etcd_put_request *put = take(writers, sizeof(*put));
    struct tn__etcd_request_op *ops = take(writers, OPS_MAX * sizeof(*ops));
    memcpy(value, TN_WRITE_MARK_LEAD, sizeof(TN_WRITE_MARK_LEAD));
    tn__put_u32(value + strlen(TN_WRITE_MARK_LEAD), mark);
    *put = (struct tn__etcd_put_request){.key = tn__span_of(key), .value = {value, count}};
    ops[0] = (struct tn__etcd_request_op){TN_ETCD_OP_PUT, .request_put = put};
    return (struct tn__etcd_txn_request){.success = {ops, 1}};
}

/* A deletion or a read may follow the put, so that results differ in their shape and length. */
static struct tn__etcd_txn_request random_body(struct tn__sim_writers *writers, uint32_t mark)
{
    struct tn__etcd_txn_request body =
        marked_put(writers, mark, keys[tn__sim_writers_below(writers, KEYS_COUNT)]);
    struct tn__etcd_request_op *ops = body.success.at;
    ops[0].request_put->prev_kv = tn__sim_writers_below(writers, 4) == 0;
    if (tn__sim_writers_below(writers, 3) == 0) {
        struct tn__etcd_delete_range_request *deletion = take(writers, sizeof(*deletion));
        deletion->key = tn__span_of("c");
        ops[body.success.count++] =
            (struct tn__etcd_request_op){TN_ETCD_OP_DELETE_RANGE, .request_delete_range = deletion};
    }
    if (tn__sim_writers_below(writers, 4) == 0) {
        struct tn__etcd_range_request *range = take(writers, sizeof(*range));
        *range =
            (struct tn__etcd_range_request){.key = tn__span_of("b"), .range_end = tn__span_of("c")};
        ops[body.success.count++] =
            (struct tn__etcd_request_op){TN_ETCD_OP_RANGE, .request_range = range};
    }
    return body;
}

size_t tn__sim_writers_count_changes(const struct tn__etcd_txn_request *body)
{
    size_t count = 0;
    for (size_t i = 0; i < body->success.count; i++) {
        count += body->success.at[i].which != TN_ETCD_OP_RANGE;
    }
    return count;
}

/* ---- Stray copies ---------------------------------------------------------------------------- */

uint8_t *tn__sim_writer_session(const struct tn__sim_writer *writer)
{
    return memcpy(take(writer->all, TN_WRITE_SESSION_BYTES), writer->client.session.bytes,
                  TN_WRITE_SESSION_BYTES);
}

/* After a result in a session, send a new body: with the same number, or with the next one as
 * another user or with a forged session. */
static void send_stray_copy(struct tn__sim_writer *writer)
{
    struct tn__sim_writers *writers = writer->all;
    uint8_t *session = tn__sim_writer_session(writer);
    struct tn__etcd_session_txn_request request = {.session = {session, TN_WRITE_SESSION_BYTES},
                                                   .number = writer->client.session.number};
    struct tn__world_stream_options options = {.method = "Store/SessionTxn",
                                               .token = writer->login->token};
    options.process = (uint32_t)tn__sim_writers_below(writers, writers->world->nodes_count);
    uint64_t kind = tn__sim_writers_below(writers, 4);
    if ((writers->without_sessions >> options.process & 1U) != 0) {
        return;
    }
    if (kind == 0) {
        session[tn__sim_writers_below(writers, TN_WRITE_SESSION_BYTES)] ^= 0x80;
        request.number++;
    } else if (kind != 1 && tn__write_judge_is_private(writers->judge, request.session)) {
        options.token = writers->logins[writer == writers->all].token;
        request.number++;
    }
    struct tn__write_sending sending = {.mark = tn__write_judge_begin(writers->judge, true),
                                        .session = request.session,
                                        .number = request.number};
    request.txn = random_body(writers, sending.mark);
    sending.changes_count = tn__sim_writers_count_changes(&request.txn);
    sending.stream = tn__sim_writers_send(writers, options, &request);
    tn__write_judge_sent(writers->judge, &sending);
}

/* ---- Writes ---------------------------------------------------------------------------------- */

static void write_at_random(void *context, uint64_t generation)
{
    struct tn__sim_writer *writer = context;
    struct tn__sim_writers *writers = writer->all;
    if (generation != writer->generation || writers->is_resting) {
        return;
    }
    uint64_t fate = tn__sim_writers_below(writers, 16);
    if (fate == 0) { /* a new process */
        writer->client = (struct tn__write_client){0};
    } else if (fate <= 2) {
        writers->snapshot = writer->client;
    } else if (fate == 3 && writers->snapshot.session.is_open) {
        writer->client = writers->snapshot;
        tn__write_judge_resumed(writers->judge, (struct tn__span){writer->client.session.bytes,
                                                                  TN_WRITE_SESSION_BYTES});
    }
    writer->mark = tn__write_judge_begin(writers->judge, false);
    writer->body = random_body(writers, writer->mark);
    tn__sim_writer_call(writer);
}

/* Half of the writes follow the last one at once, and so need no probe. */
static void think(struct tn__sim_writer *writer)
{
    struct tn__sim_writers *writers = writer->all;
    bool is_busy = writer->step == TN_WRITE_END_RESULT && tn__sim_writers_below(writers, 2) == 0;
    tn_time pause_ns = is_busy ? 0 : tn__sim_writers_below(writers, 2 * writers->options.think_ns);
    tn__world_wake(writers->world, writers->world->now + 1 + pause_ns, write_at_random, writer,
                   ++writer->generation);
}

void tn__sim_writer_ended(struct tn__sim_writer *writer)
{
    struct tn__sim_writers *writers = writer->all;
    tn__write_judge_end(writers->judge, writer->mark, writer->step, writer->response);
    if (!writers->is_resting && writer->step == TN_WRITE_END_RESULT &&
        writer->client.session.is_open && tn__sim_writers_below(writers, 4) == 0) {
        send_stray_copy(writer);
    }
    think(writer);
}

void tn__sim_writer_put(struct tn__sim_writer *writer, const char *key)
{
    writer->mark = tn__write_judge_begin(writer->all->judge, false);
    writer->body = marked_put(writer->all, writer->mark, key);
    tn__sim_writer_call(writer);
}

/* ---- Members --------------------------------------------------------------------------------- */

static void pick_404(void *context, const struct tn__sight *sight)
{
    struct tn__sim_writers *writers = context;
    if (sight->kind == TN_SIGHT_STARTED && writers->options.has_404 != 0 && !writers->is_resting) {
        writers->without_sessions &= ~(1U << sight->process);
        writers->without_sessions |=
            tn__sim_writers_below(writers, 3) == 0 ? 1U << sight->process : 0;
    }
}

/* ---- Creation and destruction ---------------------------------------------------------------- */

struct tn__sim_writers *tn__sim_writers_new(struct tn__world *world,
                                            const struct tn__sim_writers_options *options)
{
    if (options->count == 0) {
        return NULL;
    }
    struct tn__sim_writers *writers = calloc(1, sizeof(*writers));
    tn_assert(writers != NULL && options->count >= 2 && options->count <= TN_WRITERS_MAX);
    writers->world = world;
    writers->options = *options;
    writers->random = options->seed;
    writers->has_proxy = tn__sim_writers_below(writers, 2) == 0;
    writers->judge = tn__write_judge_new(world, &writers->counts);
    tn__world_observe(world, pick_404, writers);
    for (uint32_t i = 0; i < options->count; i++) {
        struct tn__sim_writer *writer = &writers->all[i];
        writer->all = writers;
        writer->login = &writers->logins[i != 0];
        writer->round.choice.count = world->nodes_count;
        writer->round.choice.current = i % world->nodes_count;
        think(writer);
    }
    return writers;
}

void tn__sim_writers_free(struct tn__sim_writers *writers)
{
    if (writers != NULL) {
        tn__world_end_observing(writers->world, writers);
        tn__write_judge_free(writers->judge);
    }
    free(writers);
}

void tn__sim_writers_rest(struct tn__sim_writers *writers, bool rests)
{
    for (uint32_t i = 0; writers != NULL && i < writers->options.count; i++) {
        writers->is_resting = rests;
        if (tn__sim_writer_is_idle(&writers->all[i])) {
            think(&writers->all[i]);
        }
    }
}

struct tn__write_counts tn__sim_writers_counts(const struct tn__sim_writers *writers)
{
    return writers != NULL ? writers->counts : (struct tn__write_counts){0};
}
