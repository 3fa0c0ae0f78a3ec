/* The steps of the members in once-only writes: see write_judge.h. */
#include <string.h>

#include <tenure/error.h>

#include "server/etcd/operator_messages.h"
#include "server/kv/kv_internal.h"
#include "server/service/audit_record.h"
#include "sim/writers/write_judge_internal.h"

/* tn_proposal_result.repeated */
#define REPEATED_WITHOUT_RESULT 2U

/* After the status 401, the client's HTTP request logs in by itself. */
enum tn__write_outcome tn__sim_write_outcome(const struct tn__sim_answer *answer, bool may_log_in)
{
    return answer->fields.status == 401 && may_log_in
               ? TN_WRITE_GOT_LOGIN_NEEDED
               : tn__write_outcome_of(answer->result, answer->result != TN_ERROR_REFUSED,
                                      &answer->fields, may_log_in);
}

/* ---- Records --------------------------------------------------------------------------------- */

struct tn__judged_id *tn__write_judge_session(const struct tn__write_judge *judge,
                                              struct tn__span session)
{
    for (uint32_t i = judge->ids_count; i > 0 && session.count > 0; i--) {
        if (tn__span_compare(judge->ids[i - 1].session, session) == 0) {
            return &judge->ids[i - 1];
        }
    }
    return NULL;
}

bool tn__write_judge_is_private(const struct tn__write_judge *judge, struct tn__span session)
{
    const struct tn__judged_id *found = tn__write_judge_session(judge, session);
    return found != NULL && found->is_private;
}

static struct tn__judged_id *find_id(const struct tn__write_judge *judge, uint64_t id)
{
    for (uint32_t i = judge->ids_count; i > 0; i--) {
        if (judge->ids[i - 1].id == id && judge->ids[i - 1].cluster == judge->cluster) {
            return &judge->ids[i - 1];
        }
    }
    return NULL;
}

static struct tn__judged_copy *find_copy(const struct tn__write_judge *judge,
                                         const struct tn__world_stream *stream)
{
    for (uint32_t i = judge->copies_count; i > 0 && stream != NULL; i--) {
        if (judge->copies[i - 1].sent.stream == stream) {
            return &judge->copies[i - 1];
        }
    }
    return NULL;
}

static bool is_opening(const struct tn__world_stream *stream)
{
    return stream != NULL && strcmp(stream->options.method, "Store/SessionOpen") == 0;
}

/* A token ends with a dot and its user (world_service.c). */
static const char *user_of(const struct tn__world_stream *stream)
{
    return stream->options.token != NULL ? strrchr(stream->options.token, '.') + 1 : "";
}

/* Why the session is not for this copy; NULL: it is. */
static const char *find_wrong_owner(const struct tn__write_judge *judge,
                                    const struct tn__judged_copy *copy)
{
    const struct tn__judged_id *session = tn__write_judge_session(judge, copy->sent.session);
    if (session == NULL) {
        return "a forged session";
    }
    if (session->cluster != judge->cluster) {
        return "a session of a lost cluster";
    }
    bool is_own = strcmp(user_of(session->opening), user_of(copy->sent.stream)) == 0;
    return session->is_private && !is_own ? "another user's session" : NULL;
}

/* ---- Proposals ------------------------------------------------------------------------------- */

/* NULL: the attempt is for something else, such as the alarm in place of a copy. */
static struct tn__judged_copy *copy_of_attempt(const struct tn__write_judge *judge,
                                               const struct tn__world_attempt *attempt)
{
    struct tn__judged_copy *copy = find_copy(judge, attempt->stream);
    struct tn__span request;
    return copy != NULL && tn__write_judge_command(attempt->command, &request) == TN_KV_TXN ? copy
                                                                                            : NULL;
}

static void judge_proposed_copy(struct tn__write_judge *judge, const struct tn__sight *sight,
                                const struct tn__judged_copy *copy)
{
    const struct tn__world_attempt *attempt = sight->attempt;
    const struct tn__write_sending *sent = &copy->sent;
    const char *wrong_owner = find_wrong_owner(judge, copy);
    if (wrong_owner != NULL) {
        WRITE_BREAKS(sight->process, "write.owner", sent->mark, "it is proposed with %s",
                     wrong_owner);
    } else if (attempt->id != tn__write_judge_session(judge, sent->session)->id ||
               attempt->number != sent->number) {
        WRITE_BREAKS(sight->process, "write.id", sent->mark,
                     "it is proposed with id %" PRIu64 " and number %" PRIu64
                     ", which are not those of its copy",
                     attempt->id, attempt->number);
    }
    judge->counts->of[TN_SITUATION_LATE] += judge->writes[sent->mark].has_ended;
}

void tn__write_judge_attempt(struct tn__write_judge *judge, const struct tn__sight *sight)
{
    const struct tn__world_attempt *attempt = sight->attempt;
    const struct tn__judged_copy *copy = copy_of_attempt(judge, attempt);
    const struct tn__judged_id *id = find_id(judge, attempt->id);
    if (copy != NULL) {
        judge_proposed_copy(judge, sight, copy);
    } else if (id != NULL && id->opening != NULL) {
        tn__world_object(judge->world, sight->process, "write.id",
                         "another command is proposed with the id %" PRIu64 " of a session",
                         id->id);
    } else if (id != NULL && id->idle_since < judge->evicted_at[sight->process]) {
        tn__world_object(judge->world, sight->process, "write.pool",
                         "id %" PRIu64 " was idle when another one was evicted", id->id);
    } else if (find_copy(judge, attempt->stream) != NULL) {
        judge->counts->of[TN_SITUATION_ALARM]++;
    }
}

static void note_outcome_of_copy(struct tn__write_judge *judge, const struct tn__sight *sight,
                                 struct tn__judged_copy *copy)
{
    const struct tn__world_attempt *attempt = sight->attempt;
    uint64_t slot = judge->writes[copy->sent.mark].slot;
    uint64_t *counts = judge->counts->of;
    copy->may_happen = attempt->error == TN_OK
                           ? slot != 0
                           : copy->may_happen || attempt->error == TN_ERROR_UNKNOWN;
    counts[TN_SITUATION_EVICTED] += attempt->error == TN_ERROR_EVICTED && slot != 0;
    if (attempt->error == TN_OK && attempt->repeated == REPEATED_WITHOUT_RESULT) {
        counts[TN_SITUATION_LOST_RESULT]++;
    } else if (attempt->error == TN_OK && attempt->repeated != 0) {
        judge->repeated[sight->process] = (uint32_t)(copy - judge->copies) + 1;
        counts[TN_SITUATION_REPEATED] += slot != 0;
        counts[TN_SITUATION_CHECKPOINT] += slot != 0 && slot <= judge->loaded_slot[sight->process];
    }
}

void tn__write_judge_attempt_end(struct tn__write_judge *judge, const struct tn__sight *sight)
{
    const struct tn__world_attempt *attempt = sight->attempt;
    struct tn__judged_copy *copy = copy_of_attempt(judge, attempt);
    struct tn__judged_id *id = find_id(judge, attempt->id);
    judge->outcomes_count++;
    judge->repeated[sight->process] = 0;
    if (attempt->registers && attempt->error == TN_OK) {
        id = JUDGE_ADD(ids);
        id->id = attempt->slot;
        id->cluster = judge->cluster;
        id->opening = is_opening(attempt->stream) ? attempt->stream : NULL;
    } else if (copy != NULL) {
        note_outcome_of_copy(judge, sight, copy);
    } else if (id != NULL && attempt->error == TN_ERROR_EVICTED) {
        judge->evicted_at[sight->process] = judge->outcomes_count;
        judge->counts->of[TN_SITUATION_POOL]++;
    }
    if (id != NULL) {
        id->idle_since = judge->outcomes_count;
    }
}

/* ---- Answers --------------------------------------------------------------------------------- */

static void judge_opened(struct tn__write_judge *judge, const struct tn__sight *sight)
{
    const struct tn__world_stream *stream = sight->parcel->stream;
    const struct tn__etcd_session_open_response *response = sight->parcel->message;
    for (uint32_t i = judge->ids_count; i > 0; i--) {
        struct tn__judged_id *id = &judge->ids[i - 1];
        if (id->opening == stream) {
            id->session = response->session;
            id->is_private = judge->auth_slot != 0 && judge->auth_slot <= stream->begun_slot;
            id->answered_at = sight->real;
            return;
        }
    }
    tn__world_object(judge->world, sight->process, "write.id",
                     "a session is opened without a registration");
}

static void judge_refused_copy(struct tn__write_judge *judge, const struct tn__sight *sight,
                               const struct tn__judged_copy *copy)
{
    const struct tn__judged_id *session = tn__write_judge_session(judge, copy->sent.session);
    enum tn__etcd_error error = tn__world_parcel_error(sight->parcel);
    uint64_t *counts = judge->counts->of;
    if (copy->may_happen) {
        WRITE_BREAKS(sight->process, "write.refusal", copy->sent.mark,
                     "\"%s\", though its proposal may have taken effect", sight->parcel->text);
    }
    counts[TN_SITUATION_QUOTA] +=
        error == TN_ETCD_ERROR_OVER_QUOTA && judge->writes[copy->sent.mark].slot != 0;
    if (error == TN_ETCD_ERROR_SESSION_ENDED && session != NULL &&
        find_wrong_owner(judge, copy) != NULL) {
        counts[session->cluster != judge->cluster ? TN_SITUATION_RESTORED
                                                  : TN_SITUATION_OTHER_USER]++;
    }
}

void tn__write_judge_answer(struct tn__write_judge *judge, const struct tn__sight *sight)
{
    const struct tn__world_parcel *parcel = sight->parcel;
    if (is_opening(parcel->stream) && parcel->kind == TN_PARCEL_MESSAGE) {
        judge_opened(judge, sight);
    }
    const struct tn__judged_copy *copy =
        parcel->kind == TN_PARCEL_END ? find_copy(judge, parcel->stream) : NULL;
    if (copy == NULL) {
        return;
    }
    struct tn__judged_id *session = tn__write_judge_session(judge, copy->sent.session);
    const struct tn__sim_answer answer = tn__sim_answer_of(parcel);
    enum tn__write_outcome outcome = tn__sim_write_outcome(&answer, false);
    if (session != NULL && !judge->writes[copy->sent.mark].is_stray) {
        session->answered_at = sight->real;
    }
    if (outcome != TN_WRITE_GOT_RESULT && outcome != TN_WRITE_GOT_SILENCE) {
        judge_refused_copy(judge, sight, copy);
    }
}

/* A member makes the record of a command in the event of its outcome. */
void tn__write_judge_audit(struct tn__write_judge *judge, const struct tn__sight *sight)
{
    const struct tn__audit_record *record = sight->audit;
    uint32_t repeated = judge->repeated[sight->process];
    judge->repeated[sight->process] = 0;
    if (strcmp(record->method, "SessionOpen") == 0) {
        tn__world_object(judge->world, sight->process, "write.audit", "an opening has a record");
    }
    if (repeated == 0 || record->outcome != TN_AUDIT_OK) {
        return;
    }
    const struct tn__write_sending *sent = &judge->copies[repeated - 1].sent;
    bool is_marked = false;
    for (uint32_t i = 0; i < record->details_count; i++) {
        is_marked = is_marked || strcmp(record->details[i].name, "repeated") == 0;
    }
    if (!is_marked || record->keys_count != sent->changes_count) {
        WRITE_BREAKS(sight->process, "write.audit", sent->mark,
                     "the record of its repeated result has %" PRIu64 " of %zu keys, %s `repeated`",
                     record->keys_count, sent->changes_count, is_marked ? "and" : "and no");
    }
    judge->counts->of[TN_SITUATION_OTHER_BODY] += judge->writes[sent->mark].is_stray;
}
