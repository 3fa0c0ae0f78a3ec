/* See verdict.h. */
#include "client/calls/verdict.h"

#include <string.h>

#include <tenure/error.h>

/* Status codes of gRPC. */
enum {
    CODE_INVALID_ARGUMENT = 3,
    CODE_NOT_FOUND = 5,
    CODE_ALREADY_EXISTS = 6,
    CODE_PERMISSION_DENIED = 7,
    CODE_RESOURCE_EXHAUSTED = 8,
    CODE_FAILED_PRECONDITION = 9,
    CODE_OUT_OF_RANGE = 11,
    CODE_UNIMPLEMENTED = 12,
    CODE_UNAUTHENTICATED = 16,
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
    {"larger than max", TN_REFUSED_TOO_LARGE, TN_ANSWER_FINAL},
    {"too many operations", TN_REFUSED_TOO_MANY_OPERATIONS, TN_ANSWER_FINAL},
    {"user name is empty", TN_REFUSED_NO_USER, TN_ANSWER_FINAL},
    {"revision of auth store is old", TN_REFUSED_OLD_TOKEN, TN_ANSWER_FINAL},
    {"revision in header is old", TN_REFUSED_OLD_TOKEN, TN_ANSWER_FINAL},
    {"permission denied", TN_REFUSED_DENIED, TN_ANSWER_FINAL},
    {"authentication is not enabled", TN_REFUSED_AUTH_OFF, TN_ANSWER_FINAL},
    {"root user does not exist", TN_REFUSED_NO_ROOT_USER, TN_ANSWER_FINAL},
    {"root user does not have root role", TN_REFUSED_NO_ROOT_ROLE, TN_ANSWER_FINAL},
};

/* Releases up to 0.4.0 have no code of their own for these refusals. */
static const struct {
    const char *error;
    struct known_text text;
} former_texts[] = {
    {"conflict", {"changed meanwhile", TN_REFUSED_OUTDATED, TN_ANSWER_FINAL}},
    {"conflict", {"no quorum: too many of the members", TN_REFUSED_OTHER, TN_ANSWER_NOT_DONE}},
    {"conflict", {"can't check the client's rights", TN_REFUSED_OTHER, TN_ANSWER_NOT_DONE}},
    {"no_quorum", {"rights can't be checked now", TN_REFUSED_OTHER, TN_ANSWER_NOT_DONE}},
    {"bad_request", {"\"forward\" is not a field", TN_REFUSED_NO_FORWARDING, TN_ANSWER_FINAL}},
};

/* The errors of tenure's own API that are about the member. The others are about the request. */
static const struct {
    const char *error;
    enum tn__answer_verdict verdict;
} own_errors[] = {
    {"joining", TN_ANSWER_NOT_DONE},        {"limit", TN_ANSWER_NOT_DONE},
    {"slow", TN_ANSWER_NOT_DONE},           {"witness", TN_ANSWER_NOT_DONE},
    {"busy", TN_ANSWER_ASK_ANOTHER},        {"no_quorum", TN_ANSWER_ASK_ANOTHER},
    {"repeated", TN_ANSWER_ASK_ANOTHER},    {"stopping", TN_ANSWER_ASK_ANOTHER},
    {"unreachable", TN_ANSWER_ASK_ANOTHER},
};

/* "" if there is no such text. */
static const char *text_of(const json_t *object, const char *field)
{
    const char *text = json_string_value(json_object_get(object, field));
    return text != NULL ? text : "";
}

/* The status code of gRPC; 0: it is no error of etcd's API. */
static json_int_t code_of(const json_t *error)
{
    const json_t *code = json_object_get(error, "code");
    return json_integer_value(code != NULL ? code : json_object_get(error, "grpc_code"));
}

const json_t *tn__error_in(const json_t *answer)
{
    const json_t *inner = json_object_get(answer, "error");
    return json_is_object(inner) ? inner : answer;
}

bool tn__is_refusal(int status, const json_t *answer)
{
    return status / 100 != 2 || json_object_get(answer, "error") != NULL;
}

const char *tn__refusal_message(const json_t *answer)
{
    const json_t *error = tn__error_in(answer);
    const char *message = text_of(error, "message");
    const char *reason = text_of(error, "reason");
    if (*text_of(error, "cause") != '\0' && *reason != '\0') {
        return reason; /* the message is the nearest one that etcd has */
    }
    return *message != '\0' ? message : "it does not answer like tenured";
}

/* The message of an error of tenure's own API may quote a lock's name, so etcd's texts are not
 * looked for in it. */
static const struct known_text *find_text(const json_t *error)
{
    const char *message = text_of(error, "message");
    for (size_t i = 0; i < sizeof(known_texts) / sizeof(known_texts[0]); i++) {
        if (code_of(error) != 0 && strstr(message, known_texts[i].part) != NULL) {
            return &known_texts[i];
        }
    }
    for (size_t i = 0; i < sizeof(former_texts) / sizeof(former_texts[0]); i++) {
        if (strcmp(text_of(error, "error"), former_texts[i].error) == 0 &&
            strstr(message, former_texts[i].text.part) != NULL) {
            return &former_texts[i].text;
        }
    }
    return NULL;
}

enum tn__answer_reason tn__reason_of(const json_t *answer)
{
    const json_t *error = tn__error_in(answer);
    if (json_is_true(json_object_get(error, "outdated"))) {
        return TN_REFUSED_OUTDATED;
    }
    if (strcmp(text_of(error, "error"), "not_found") == 0) {
        return TN_REFUSED_NOT_FOUND;
    }
    if (strcmp(text_of(error, "error"), "busy") == 0) {
        return TN_REFUSED_BUSY;
    }
    const struct known_text *known = find_text(error);
    return known != NULL ? known->reason : TN_REFUSED_OTHER;
}

static enum tn__answer_verdict judge_code(json_int_t code)
{
    switch (code) {
    case CODE_INVALID_ARGUMENT:
    case CODE_NOT_FOUND:
    case CODE_ALREADY_EXISTS:
    case CODE_PERMISSION_DENIED:
    case CODE_FAILED_PRECONDITION:
    case CODE_OUT_OF_RANGE:
    case CODE_UNIMPLEMENTED:
    case CODE_UNAUTHENTICATED:
        return TN_ANSWER_FINAL;
    case CODE_RESOURCE_EXHAUSTED:
        return TN_ANSWER_NOT_DONE;
    default:
        return TN_ANSWER_ASK_ANOTHER;
    }
}

static enum tn__answer_verdict judge_refusal(int status, const json_t *error)
{
    const char *name = text_of(error, "error");
    if (*text_of(error, "cause") != '\0') {
        return TN_ANSWER_NOT_DONE;
    }
    const struct known_text *known = find_text(error);
    if (known != NULL) {
        return known->verdict;
    }
    for (size_t i = 0; i < sizeof(own_errors) / sizeof(own_errors[0]); i++) {
        if (strcmp(own_errors[i].error, name) == 0) {
            return own_errors[i].verdict;
        }
    }
    if (code_of(error) != 0) {
        return judge_code(code_of(error));
    }
    /* A proxy's refusal has no name. A later release may have more errors with the status 503. */
    return *name == '\0' || status == 503 ? TN_ANSWER_ASK_ANOTHER : TN_ANSWER_FINAL;
}

enum tn__answer_verdict tn__verdict_of(int result, int status, const json_t *answer)
{
    switch (result) {
    case TN_OK:
        return tn__is_refusal(status, answer) ? judge_refusal(status, tn__error_in(answer))
                                              : TN_ANSWER_FINAL;
    case TN_ERROR_CANCELLED: /* by a signal */
        return TN_ANSWER_FINAL;
    case TN_ERROR_REFUSED: /* there is no connection, or a witness has answered */
    case TN_ERROR_TLS:
        return TN_ANSWER_NOT_DONE;
    default:
        return TN_ANSWER_ASK_ANOTHER;
    }
}
