/* The end of a simulated call, as the client's HTTP request would report it. So the simulated
 * programs get their verdicts from client/protocol/answers.h. */
#ifndef TN_SIM_CLIENT_ANSWERS_H
#define TN_SIM_CLIENT_ANSWERS_H

#include "client/protocol/answers.h"
#include "sim/world/world_service.h"

struct tn__sim_answer {
    int result; /* TN_ERROR_REFUSED: there was no connection */
    struct tn__answer_fields fields;
};

/* `end` is of the kind END or GONE. NULL: the call has timed out. */
static inline struct tn__sim_answer tn__sim_answer_of(const struct tn__world_parcel *end)
{
    struct tn__sim_answer answer = {TN_OK, {.name = "", .message = "", .cause = ""}};
    if (end == nullptr || end->kind == TN_PARCEL_GONE) {
        answer.result = end == nullptr                   ? TN_ERROR_TIMEOUT
                        : end->stream->restart_word == 0 ? TN_ERROR_REFUSED
                                                         : TN_ERROR_CLOSED;
        return answer;
    }
    answer.fields.status = end->code != 0 ? tn__etcd_code_http(end->code) : 200;
    answer.fields.is_object = true;
    if (end->code != 0) {
        const char *cause = tn__etcd_error_cause(tn__world_parcel_error(end));
        answer.fields.has_error = true;
        answer.fields.code = end->code;
        answer.fields.name = answer.fields.message = end->text;
        answer.fields.cause = cause != nullptr ? cause : "";
    }
    return answer;
}

#endif
