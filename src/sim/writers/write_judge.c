/* The promises of once-only writes, and the steps of the clients: see write_judge.h. */
#include <string.h>

#include "common/base/bytes.h"
#include "common/base/numbers.h"
#include "server/etcd/protobuf.h"
#include "server/kv/kv_internal.h"
#include "sim/writers/write_judge_internal.h"

/* O13. It is not the client's constant, which a fault might change. */
#define UNPROBED_NS_MAX (100 * TN_MILLISECOND)

const char *const tn__write_situations[TN_SITUATIONS_COUNT] = {
#define TN_WRITE_SITUATION_TEXT(name, sentence) sentence,
    TN_WRITE_SITUATION_TABLE(TN_WRITE_SITUATION_TEXT)
#undef TN_WRITE_SITUATION_TEXT
};

/* ---- Executions ------------------------------------------------------------------------------ */

uint32_t tn__write_judge_command(struct tn__span command, struct tn__span *request)
{
    struct tn__kv_client client;
    (void)tn__kv_take_client(&command, &client);
    *request = (struct tn__span){command.at + 1, command.count - 1};
    return command.at[0];
}

/* False: the transaction is not a writer's. */
static bool find_mark(struct tn__world *world, struct tn__span request, uint32_t *mark)
{
    const size_t lead_bytes = strlen(TN_WRITE_MARK_LEAD);
    struct tn__etcd_txn_request txn = {0};
    tn_assert(tn__protobuf_read(&tn__etcd_txn_request_type, request.at, request.count,
                                &world->parcels, &txn));
    if (txn.success.count == 0 || txn.success.at[0].which != TN_ETCD_OP_PUT) {
        return false;
    }
    struct tn__span value = txn.success.at[0].request_put->value;
    if (value.count < TN_WRITE_MARK_BYTES ||
        memcmp(value.at, TN_WRITE_MARK_LEAD, lead_bytes) != 0) {
        return false;
    }
    *mark = tn__get_u32(value.at + lead_bytes);
    return true;
}

static void judge_effect(struct tn__write_judge *judge, const struct tn__sight *sight,
                         uint32_t mark)
{
    struct tn__judged_write *write = &judge->writes[mark];
    struct tn__span result = sight->stored->result;
    bool is_denied = write->has_ended && write->end == TN_WRITE_END_NOT_DONE && !write->was_hidden;
    if (write->slot != 0 && !write->is_unprotected) {
        WRITE_BREAKS(sight->process, "write.once", mark,
                     "executed in slot %" PRIu64 " and in slot %" PRIu64, write->slot, sight->word);
    } else if (write->is_stray || is_denied) {
        WRITE_BREAKS(sight->process, "write.result", mark, "executed in slot %" PRIu64 ", but %s",
                     sight->word, write->is_stray ? "it is a stray copy" : "it ended as not done");
    }
    uint8_t *kept = tn__arena_take(&judge->world->parcels, result.count);
    write->slot = sight->word;
    write->result =
        (struct tn__span){memcpy(kept, result.at + 1, result.count - 1), result.count - 1};
}

/* Each slot counts at the first store that executes it. A command with an error has no effect. */
static void see_stored(struct tn__write_judge *judge, const struct tn__sight *sight)
{
    struct tn__span request;
    uint32_t mark;
    if (sight->word <= judge->slot ||
        judge->world->processes[sight->process].data.has_flipped_store) {
        return;
    }
    judge->slot = sight->word;
    if (sight->stored->result.at[0] != TN_ETCD_ERROR_NONE) {
        return;
    }
    uint32_t command = tn__write_judge_command(sight->stored->command, &request);
    if (command == TN_KV_AUTH_DISABLE) {
        judge->auth_slot = 0;
    } else if (command == TN_KV_AUTH_ENABLE && judge->auth_slot == 0) {
        judge->auth_slot = sight->word;
    } else if (command == TN_KV_TXN && find_mark(judge->world, request, &mark)) {
        judge_effect(judge, sight, mark);
    }
}

/* A new cluster executes the slots after its origin anew, or lacks them. */
static void see_new_cluster(struct tn__write_judge *judge, const struct tn__sight *sight)
{
    judge->cluster++;
    judge->slot = sight->origins[0].committed;
    judge->auth_slot = judge->auth_slot > judge->slot ? 0 : judge->auth_slot;
    for (uint32_t mark = 0; mark < judge->writes_count; mark++) {
        struct tn__judged_write *write = &judge->writes[mark];
        if (write->slot > judge->slot) {
            write->slot = 0;
            write->was_lost = true;
        }
    }
}

static void see_writes(void *context, const struct tn__sight *sight)
{
    struct tn__write_judge *judge = context;
    if (sight->group != 0 ||
        (sight->parcel == NULL && tn__world_is_mistaken(judge->world, sight->process))) {
        return;
    }
    switch (sight->kind) {
    case TN_SIGHT_STORED:
        see_stored(judge, sight);
        break;
    case TN_SIGHT_RECOVERED:
        judge->loaded_slot[sight->process] =
            tn__larger(sight->recovered->applied, sight->recovered->passed);
        break;
    case TN_SIGHT_NEW_CLUSTER:
        see_new_cluster(judge, sight);
        break;
    case TN_SIGHT_ATTEMPT:
        tn__write_judge_attempt(judge, sight);
        break;
    case TN_SIGHT_ATTEMPT_ENDED:
        tn__write_judge_attempt_end(judge, sight);
        break;
    case TN_SIGHT_ANSWERED:
        tn__write_judge_answer(judge, sight);
        break;
    case TN_SIGHT_AUDITED:
        tn__write_judge_audit(judge, sight);
        break;
    default:
        break;
    }
}

/* ---- Clients --------------------------------------------------------------------------------- */

uint32_t tn__write_judge_begin(struct tn__write_judge *judge, bool is_stray)
{
    struct tn__judged_write *write = JUDGE_ADD(writes);
    write->is_stray = is_stray;
    return judge->writes_count - 1;
}

static bool is_number_used(const struct tn__write_judge *judge,
                           const struct tn__write_sending *sending)
{
    for (uint32_t i = 0; i < judge->copies_count; i++) {
        const struct tn__write_sending *sent = &judge->copies[i].sent;
        if (sent->number == sending->number && !judge->writes[sent->mark].is_stray &&
            tn__span_compare(sent->session, sending->session) == 0) {
            return true;
        }
    }
    return false;
}

static void judge_sending(struct tn__write_judge *judge, const struct tn__write_sending *sending)
{
    const struct tn__judged_write *write = &judge->writes[sending->mark];
    struct tn__judged_id *session = tn__write_judge_session(judge, sending->session);
    uint32_t process = sending->stream->options.process;
    bool is_in_doubt = write->doubts_count > 0;
    bool keeps_number = is_in_doubt || write->is_bound;
    if (keeps_number && (session == NULL || sending->number != write->last.number ||
                         tn__span_compare(sending->session, write->last.session) != 0)) {
        WRITE_BREAKS(process, "write.number", sending->mark, "%s, it is sent %s",
                     is_in_doubt ? "in doubt" : "after a member's refusal",
                     session == NULL ? "without a session" : "with another session or number");
    } else if (!keeps_number && session != NULL &&
               (session->is_shared ? is_number_used(judge, sending)
                                   : sending->number <= session->number)) {
        WRITE_BREAKS(process, "write.number", sending->mark,
                     "its session has had number %" PRIu64 " before", sending->number);
    }
    bool is_fresh = session != NULL && judge->world->now <= session->answered_at + UNPROBED_NS_MAX;
    if (!sending->follows_probe && (is_in_doubt || !is_fresh)) {
        WRITE_BREAKS(process, "write.probe", sending->mark, "it is sent without a probe, %s",
                     is_in_doubt ? "though it is in doubt" : "and without a recent answer");
    }
    if (session != NULL) {
        judge->counts->of[TN_SITUATION_RESUMED] += sending->number < session->number;
        session->number = tn__larger(session->number, sending->number);
    }
}

void tn__write_judge_sent(struct tn__write_judge *judge, const struct tn__write_sending *sending)
{
    struct tn__judged_write *write = &judge->writes[sending->mark];
    if (!write->is_stray) {
        judge_sending(judge, sending);
        write->doubts_count++;
        write->last = *sending;
    }
    if (sending->session.count > 0) {
        struct tn__judged_copy *copy = JUDGE_ADD(copies);
        copy->sent = *sending;
    }
}

void tn__write_judge_repeated(struct tn__write_judge *judge, uint32_t mark,
                              const struct tn__world_stream *stream)
{
    struct tn__judged_copy *copy = JUDGE_ADD(copies);
    copy->sent = judge->writes[mark].last;
    copy->sent.stream = stream;
    judge->writes[mark].was_hidden = true;
}

void tn__write_judge_resumed(struct tn__write_judge *judge, struct tn__span session)
{
    tn__write_judge_session(judge, session)->is_shared = true;
}

void tn__write_judge_outcome(struct tn__write_judge *judge, uint32_t mark,
                             enum tn__write_outcome outcome)
{
    struct tn__judged_write *write = &judge->writes[mark];
    write->doubts_count -= outcome != TN_WRITE_GOT_RESULT && outcome != TN_WRITE_GOT_SILENCE &&
                           outcome != TN_WRITE_GOT_CANCELLED;
    if (outcome == TN_WRITE_GOT_PASSING_REFUSAL && write->last.session.count > 0) {
        judge->counts->of[TN_SITUATION_PROXY] += write->was_hidden && !write->is_bound;
        write->is_bound = true;
    } else if (outcome == TN_WRITE_GOT_SESSION_ENDED || outcome == TN_WRITE_GOT_LOGIN_NEEDED) {
        write->is_unprotected |= write->was_hidden && !write->is_bound && write->doubts_count == 0;
    }
    judge->counts->of[TN_SITUATION_NO_PATH] +=
        outcome == TN_WRITE_GOT_NO_PATH && write->doubts_count > 0;
}

/* The store's own result has only the revision in its header. */
static bool is_result_of(struct tn__write_judge *judge, const struct tn__judged_write *write,
                         const struct tn__etcd_txn_response *response)
{
    struct tn__etcd_header header = {.revision = response->header->revision};
    struct tn__etcd_txn_response bare = *response;
    bare.header = &header;
    struct tn__span got = tn__world_encoded(judge->world, &tn__etcd_txn_response_type, &bare);
    return write->slot != 0 && tn__span_compare(got, write->result) == 0;
}

void tn__write_judge_end(struct tn__write_judge *judge, uint32_t mark, enum tn__write_step end,
                         const struct tn__etcd_txn_response *response)
{
    struct tn__judged_write *write = &judge->writes[mark];
    write->has_ended = true;
    write->end = end;
    if (end == TN_WRITE_END_UNKNOWN) {
        judge->counts->of[TN_SITUATION_UNKNOWN]++;
    } else if (end == TN_WRITE_END_RESULT) {
        judge->counts
            ->of[write->last.session.count > 0 ? TN_SITUATION_RESULT : TN_SITUATION_PLAIN]++;
        /* The answer of a lost cluster may arrive after its slot is gone. */
        if (!write->was_lost && !write->is_unprotected && !is_result_of(judge, write, response)) {
            WRITE_BREAKS(TN_WORLD_NONE, "write.result", mark,
                         "the result with revision %" PRId64 " is not that of its execution",
                         response->header->revision);
        }
    } else if (write->slot != 0 && !write->was_hidden) {
        WRITE_BREAKS(TN_WORLD_NONE, "write.result", mark,
                     "it ends as not done, but was executed in slot %" PRIu64, write->slot);
    } else if (write->doubts_count > 0) {
        WRITE_BREAKS(TN_WORLD_NONE, "write.doubt", mark,
                     "it ends as not done, but %u of its copies got no refusal",
                     write->doubts_count);
    } else {
        judge->counts->of[TN_SITUATION_NOT_DONE]++;
    }
}

/* ---- Creation and destruction ---------------------------------------------------------------- */

struct tn__write_judge *tn__write_judge_new(struct tn__world *world,
                                            struct tn__write_counts *counts)
{
    struct tn__write_judge *judge = calloc(1, sizeof(*judge));
    tn_assert(judge != NULL && world->options.service.shows_attempts != 0);
    judge->world = world;
    judge->counts = counts;
    tn__world_observe(world, see_writes, judge);
    return judge;
}

void tn__write_judge_free(struct tn__write_judge *judge)
{
    tn__world_end_observing(judge->world, judge);
    free(judge->writes);
    free(judge->copies);
    free(judge->ids);
    free(judge);
}
