/* See answers.h. */
#include "client/protocol/answers.h"

#include <string.h>

#include <tenure/error.h>

/* Status codes of gRPC. */
enum {
    STATUS_CODE_UNKNOWN = 2,
    STATUS_CODE_INVALID_ARGUMENT = 3,
    STATUS_CODE_DEADLINE_EXCEEDED = 4,
    STATUS_CODE_NOT_FOUND = 5,
    STATUS_CODE_ALREADY_EXISTS = 6,
    STATUS_CODE_PERMISSION_DENIED = 7,
    STATUS_CODE_RESOURCE_EXHAUSTED = 8,
    STATUS_CODE_FAILED_PRECONDITION = 9,
    STATUS_CODE_OUT_OF_RANGE = 11,
    STATUS_CODE_UNIMPLEMENTED = 12,
    STATUS_CODE_INTERNAL = 13,
    STATUS_CODE_UNAVAILABLE = 14,
    STATUS_CODE_DATA_LOSS = 15,
    STATUS_CODE_UNAUTHENTICATED = 16,
};

/* etcd uses one status code for errors of all kinds, and its versions differ in the codes and in
 * the prefixes of the messages. So a row has only a part of the message. */
static const struct known_text {
    const char *part;
    enum tn__answer_reason reason;
    enum tn__answer_verdict verdict;
} known_texts[] = {
    {"quota exceeded", TN_REFUSED_OVER_QUOTA, TN_ANSWER_FINAL}, /* first: its text quotes a name */
    {"request timed out", TN_REFUSED_TIMED_OUT, TN_ANSWER_ASK_ANOTHER},
    {"no leader", TN_REFUSED_NO_LEADER, TN_ANSWER_NOT_DONE},
    {"not leader", TN_REFUSED_NOT_LEADER, TN_ANSWER_NOT_DONE},
    {"not supported for learner", TN_REFUSED_LEARNER, TN_ANSWER_NOT_DONE},
    {"database space exceeded", TN_REFUSED_NO_SPACE, TN_ANSWER_NOT_DONE},
    {"corrupt cluster", TN_REFUSED_CORRUPT, TN_ANSWER_NOT_DONE},
    {"has been compacted", TN_REFUSED_COMPACTED, TN_ANSWER_FINAL},
    {"future revision", TN_REFUSED_FUTURE_REVISION, TN_ANSWER_FINAL},
    {"lease not found", TN_REFUSED_LEASE_NOT_FOUND, TN_ANSWER_FINAL},
    {"lease already exists", TN_REFUSED_LEASE_EXISTS, TN_ANSWER_FINAL},
    {"request is too large", TN_REFUSED_TOO_LARGE, TN_ANSWER_FINAL},
    {"received message larger than max", TN_REFUSED_TOO_LARGE, TN_ANSWER_FINAL},
    {"send message larger than max", TN_REFUSED_OTHER, TN_ANSWER_ASK_ANOTHER}, /* the response */
    {"too many operations", TN_REFUSED_TOO_MANY_OPERATIONS, TN_ANSWER_FINAL},
    {"authentication failed", TN_REFUSED_PASSWORD, TN_ANSWER_FINAL},
    {"user name is empty", TN_REFUSED_NO_USER, TN_ANSWER_FINAL},
    {"revision of auth store is old", TN_REFUSED_OLD_TOKEN, TN_ANSWER_FINAL},
    {"revision in header is old", TN_REFUSED_OLD_TOKEN, TN_ANSWER_FINAL},
    {"permission denied", TN_REFUSED_DENIED, TN_ANSWER_FINAL},
    {"authentication is not enabled", TN_REFUSED_AUTH_OFF, TN_ANSWER_FINAL},
    {"the session has ended", TN_REFUSED_SESSION_ENDED, TN_ANSWER_FINAL},
    {"covers a durable lock", TN_REFUSED_COVERS_LOCK, TN_ANSWER_FINAL},
    {"root user does not exist", TN_REFUSED_NO_ROOT_USER, TN_ANSWER_FINAL},
    {"root user does not have root role", TN_REFUSED_NO_ROOT_ROLE, TN_ANSWER_FINAL},
};

/* The errors of tenure's own API, each with the one status that it has (api.md). */
static const struct own_error {
    const char *name;
    int status;
    enum tn__answer_verdict verdict;
} own_errors[] = {
    {"bad_request", 400, TN_ANSWER_FINAL},
    {"tls", 400, TN_ANSWER_FINAL}, /* from common/net/tls_derived.c, to a request without TLS */
    {"unauthorized", 401, TN_ANSWER_FINAL},
    {"forbidden", 403, TN_ANSWER_FINAL},
    {"not_found", 404, TN_ANSWER_FINAL},
    {"no_holding", 404, TN_ANSWER_FINAL},
    {"method", 405, TN_ANSWER_FINAL},
    {"slow", 408, TN_ANSWER_NOT_DONE},
    {"held", 409, TN_ANSWER_FINAL},
    {"not_owner", 409, TN_ANSWER_FINAL},
    {"repeated", 409, TN_ANSWER_ASK_ANOTHER},
    {"ending", 409, TN_ANSWER_FINAL},
    {"reserved", 409, TN_ANSWER_FINAL},
    {"conflict", 409, TN_ANSWER_FINAL},
    {"too_large", 413, TN_ANSWER_FINAL},
    {"limit", 429, TN_ANSWER_NOT_DONE},
    {"not_offered", 501, TN_ANSWER_FINAL},
    {"busy", 503, TN_ANSWER_ASK_ANOTHER},
    {"no_quorum", 503, TN_ANSWER_ASK_ANOTHER},
    {"undecided", 503, TN_ANSWER_ASK_ANOTHER},
    {"stopping", 503, TN_ANSWER_ASK_ANOTHER},
    {"joining", 503, TN_ANSWER_NOT_DONE},
    {"unreachable", 503, TN_ANSWER_ASK_ANOTHER},
    {"witness", 503, TN_ANSWER_NOT_DONE},
    {"timeout", 504, TN_ANSWER_FINAL},
};

static const struct own_error *find_own_error(const struct tn__answer_fields *answer)
{
    for (size_t i = 0; i < sizeof(own_errors) / sizeof(own_errors[0]); i++) {
        if (strcmp(own_errors[i].name, answer->name) == 0 &&
            (answer->status == own_errors[i].status || answer->status == 200)) {
            return &own_errors[i];
        }
    }
    return nullptr;
}

/* etcd derives the status from the code. Its versions differ only in the statuses below 500. */
static bool is_error_of_etcd(const struct tn__answer_fields *answer)
{
    int status = answer->status;
    int64_t code = answer->code;
    switch (status) {
    case 500:
        return code == STATUS_CODE_UNKNOWN || code == STATUS_CODE_INTERNAL ||
               code == STATUS_CODE_DATA_LOSS;
    case 501:
        return code == STATUS_CODE_UNIMPLEMENTED;
    case 503:
        return code == STATUS_CODE_UNAVAILABLE;
    case 504:
        return code == STATUS_CODE_DEADLINE_EXCEEDED;
    default:
        return (status == 200 || status / 100 == 4) && code > 0 &&
               code <= STATUS_CODE_UNAUTHENTICATED;
    }
}

/* Otherwise a proxy's empty object would mean that a condition has failed. */
static bool lacks_result(const char *path, const struct tn__answer_fields *answer)
{
    return !answer->has_result && !answer->has_error &&
           (strcmp(path, "/v3/kv/txn") == 0 || strcmp(path, "/v3/session/txn") == 0 ||
            strcmp(path, TN_CALL_CHECKED_TXN_PATH) == 0);
}

bool tn__answer_is_foreign(const char *path, const struct tn__answer_fields *answer)
{
    int status = answer->status;
    if (!answer->is_object || (status / 100 == 2 && lacks_result(path, answer))) {
        return true;
    }
    if (status / 100 == 2 || is_error_of_etcd(answer) || (status == 503 && answer->has_health)) {
        return false;
    }
    /* A gateway may call its 504 "timeout", too. A member does so only in its own API. */
    return find_own_error(answer) == nullptr ||
           (status == 504 && strncmp(path, "/v1/", strlen("/v1/")) != 0);
}

/* The message of an error of tenure's own API may quote a lock's name, so etcd's texts are not
 * looked for in it. */
static const struct known_text *find_text(const struct tn__answer_fields *answer)
{
    for (size_t i = 0; answer->code != 0 && i < sizeof(known_texts) / sizeof(known_texts[0]); i++) {
        if (strstr(answer->message, known_texts[i].part) != nullptr) {
            return &known_texts[i];
        }
    }
    return nullptr;
}

enum tn__answer_reason tn__answer_reason_of(const struct tn__answer_fields *answer)
{
    if (answer->is_outdated) {
        return TN_REFUSED_OUTDATED;
    }
    if (strcmp(answer->name, "not_found") == 0) {
        return TN_REFUSED_NOT_FOUND;
    }
    if (strcmp(answer->name, "busy") == 0) {
        return TN_REFUSED_BUSY;
    }
    const struct known_text *known = find_text(answer);
    return known != nullptr ? known->reason : TN_REFUSED_OTHER;
}

static enum tn__answer_verdict judge_code(int64_t code)
{
    switch (code) {
    case STATUS_CODE_INVALID_ARGUMENT:
    case STATUS_CODE_NOT_FOUND:
    case STATUS_CODE_ALREADY_EXISTS:
    case STATUS_CODE_PERMISSION_DENIED:
    case STATUS_CODE_FAILED_PRECONDITION:
    case STATUS_CODE_OUT_OF_RANGE:
    case STATUS_CODE_UNIMPLEMENTED:
    case STATUS_CODE_UNAUTHENTICATED:
        return TN_ANSWER_FINAL;
    case STATUS_CODE_RESOURCE_EXHAUSTED:
        return TN_ANSWER_NOT_DONE;
    default:
        return TN_ANSWER_ASK_ANOTHER;
    }
}

static enum tn__answer_verdict judge_refusal(const struct tn__answer_fields *answer)
{
    const struct own_error *own = find_own_error(answer);
    if (own == nullptr && !is_error_of_etcd(answer)) {
        return TN_ANSWER_ASK_ANOTHER;
    }
    if (*answer->cause != '\0') {
        return TN_ANSWER_NOT_DONE;
    }
    const struct known_text *known = find_text(answer);
    return known != nullptr ? known->verdict
           : own != nullptr ? own->verdict
                            : judge_code(answer->code);
}

const char *tn__answer_code(const struct tn__answer_fields *answer)
{
    static const char *const of_reason[TN_ANSWER_REASONS_END] = {
        [TN_REFUSED_NO_SPACE] = "limit",         [TN_REFUSED_CORRUPT] = "store",
        [TN_REFUSED_TOO_LARGE] = "too_large",    [TN_REFUSED_TOO_MANY_OPERATIONS] = "bad_request",
        [TN_REFUSED_DENIED] = "forbidden",       [TN_REFUSED_NO_USER] = "unauthorized",
        [TN_REFUSED_OLD_TOKEN] = "unauthorized", [TN_REFUSED_PASSWORD] = "unauthorized",
    };
    static const char *const of_number[] = {
        [3] = "bad_request", [5] = "not_found", [7] = "forbidden", [8] = "limit"};
    const char *code = of_reason[tn__answer_reason_of(answer)];
    uint64_t number = (uint64_t)answer->code;
    if (code != nullptr || answer->status == 401) {
        return code != nullptr ? code : "unauthorized";
    }
    if (number == 0) {
        return answer->name;
    }
    code = number < sizeof(of_number) / sizeof(of_number[0]) ? of_number[number] : nullptr;
    return code != nullptr ? code : "store";
}

enum tn__answer_verdict tn__answer_verdict_of(int result, const struct tn__answer_fields *answer)
{
    switch (result) {
    case TN_OK:
        return tn__answer_is_refusal(answer) ? judge_refusal(answer) : TN_ANSWER_FINAL;
    case TN_ERROR_CANCELLED: /* by a signal */
        return TN_ANSWER_FINAL;
    case TN_ERROR_REFUSED: /* there is no connection, or a witness has answered */
    case TN_ERROR_TLS:
        return TN_ANSWER_NOT_DONE;
    default:
        return TN_ANSWER_ASK_ANOTHER;
    }
}

int tn__answer_error(const struct tn__answer_fields *answer)
{
    switch (tn__answer_reason_of(answer)) {
    case TN_REFUSED_FUTURE_REVISION: /* the store has gone back while a watch lists its keys */
    case TN_REFUSED_COMPACTED:
        return TN_ERROR_COMPACTED;
    case TN_REFUSED_TOO_LARGE:
    case TN_REFUSED_TOO_MANY_OPERATIONS:
        return TN_ERROR_TOO_LARGE;
    case TN_REFUSED_LEASE_NOT_FOUND:
        return TN_ERROR_NOT_FOUND;
    case TN_REFUSED_LEASE_EXISTS:
    case TN_REFUSED_COVERS_LOCK:
        return TN_ERROR_CONFLICT;
    case TN_REFUSED_NO_SPACE:
    case TN_REFUSED_CORRUPT:
        return TN_ERROR_DENIED; /* until an operator acts */
    default:
        break;
    }
    if (answer->status == 413) {
        return TN_ERROR_TOO_LARGE;
    }
    return judge_refusal(answer) == TN_ANSWER_FINAL ? TN_ERROR_DENIED : TN_ERROR_TIMEOUT;
}

bool tn__answer_ends_lock(const struct tn__answer_fields *answer)
{
    enum tn__answer_reason reason = tn__answer_reason_of(answer);
    return tn__answer_verdict_of(TN_OK, answer) == TN_ANSWER_FINAL &&
           reason != TN_REFUSED_LEASE_NOT_FOUND && reason != TN_REFUSED_LEASE_EXISTS;
}
