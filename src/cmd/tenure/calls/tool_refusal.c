/* Whether a server's refusal ends the wait for a lock: see tool_refusal.h. */
#include "cmd/tenure/calls/tool_refusal.h"

#include <string.h>

/* Status codes of gRPC. */
#define CODE_INVALID_ARGUMENT 3
#define CODE_ALREADY_EXISTS 6
#define CODE_PERMISSION_DENIED 7
#define CODE_FAILED_PRECONDITION 9
#define CODE_OUT_OF_RANGE 11
#define CODE_UNAUTHENTICATED 16

/* A stream of etcd's API wraps its error in the field `error`. */
static const json_t *unwrap(const json_t *error)
{
    const json_t *inner = json_object_get(error, "error");
    return json_is_object(inner) ? inner : error;
}

bool tn__refusal_is_in(const struct tn__tool_answer *answer)
{
    return answer->status != 200 || json_object_get(answer->json, "error") != NULL;
}

const char *tn__refusal_message(const json_t *error)
{
    return tn__tool_text(unwrap(error), "message", "it does not answer like tenured");
}

/* etcd uses one gRPC code for both final and transient errors, so some are recognized by their
 * text. */
static enum tn__refusal classify_etcd(int64_t code, const char *message)
{
    static const struct {
        const char *part; /* of the message */
        enum tn__refusal refusal;
    } known[] = {
        {"not supported for learner", TN_REFUSAL_TRANSIENT},
        {"not leader", TN_REFUSAL_TRANSIENT},
        {"lease already exists", TN_REFUSAL_TRANSIENT}, /* the grant was sent twice */
        {"user name is empty", TN_REFUSAL_LOGIN},
        {"revision of auth store is old", TN_REFUSAL_LOGIN},
        {"revision in header is old", TN_REFUSAL_LOGIN},
        {"permission denied", TN_REFUSAL_FINAL},
    };
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
        if (strstr(message, known[i].part) != NULL) {
            return known[i].refusal;
        }
    }
    bool is_final = code == CODE_INVALID_ARGUMENT || code == CODE_ALREADY_EXISTS ||
                    code == CODE_PERMISSION_DENIED || code == CODE_FAILED_PRECONDITION ||
                    code == CODE_OUT_OF_RANGE || code == CODE_UNAUTHENTICATED;
    return is_final ? TN_REFUSAL_FINAL : TN_REFUSAL_TRANSIENT;
}

static enum tn__refusal classify_own(int status, const char *word)
{
    static const char *const transient[] = {"",         "busy",    "limit",    "no_quorum",
                                            "stopping", "joining", "repeated", "slow"};
    for (size_t i = 0; i < sizeof(transient) / sizeof(transient[0]); i++) {
        if (strcmp(transient[i], word) == 0) {
            return TN_REFUSAL_TRANSIENT;
        }
    }
    return status >= 500 ? TN_REFUSAL_TRANSIENT : TN_REFUSAL_FINAL;
}

enum tn__refusal tn__refusal_classify(const struct tn__http *node, int status, const json_t *error)
{
    const json_t *inner = unwrap(error);
    int64_t code = tn__tool_number(inner, "code", tn__tool_number(inner, "grpc_code", 0));
    /* The server has accepted the password, but has refused the new token at once (cmd_http.h). */
    if ((status == 401 || code == CODE_UNAUTHENTICATED) && *tn__http_token(node) != '\0') {
        return TN_REFUSAL_TRANSIENT;
    }
    return code != 0 ? classify_etcd(code, tn__refusal_message(error))
                     : classify_own(status, tn__tool_text(error, "error", ""));
}
