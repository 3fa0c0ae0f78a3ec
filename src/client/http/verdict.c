/* See verdict.h. */
#include "client/http/verdict.h"

#include <string.h>

#include "common/http/answer.h"

/* "" if there is no such text. */
static const char *text_of(const json_t *object, const char *field)
{
    const char *text = json_string_value(json_object_get(object, field));
    return text != NULL ? text : "";
}

const json_t *tn__error_in(const json_t *answer)
{
    const json_t *inner = json_object_get(answer, "error");
    return json_is_object(inner) ? inner : answer;
}

struct tn__answer_fields tn__answer_decode(int status, const json_t *answer)
{
    const json_t *error = tn__error_in(answer);
    const json_t *code = json_object_get(error, "code");
    return (struct tn__answer_fields){
        .status = status,
        .is_object = json_is_object(answer),
        .has_error = json_object_get(answer, "error") != nullptr,
        .has_result = json_object_get(answer, "header") != nullptr ||
                      json_object_get(answer, "succeeded") != nullptr ||
                      json_object_get(answer, "responses") != nullptr,
        .has_health = json_object_get(answer, "health") != nullptr,
        .name = text_of(error, "error"),
        .code = json_integer_value(code != nullptr ? code : json_object_get(error, "grpc_code")),
        .message = text_of(error, "message"),
        .cause = text_of(error, "cause"),
        .is_outdated = json_is_true(json_object_get(error, "outdated"))};
}

bool tn__is_refusal(int status, const json_t *answer)
{
    return tn__answer_is_refusal(&(struct tn__answer_fields){
        .status = status, .has_error = json_object_get(answer, "error") != nullptr});
}

void tn__describe_foreign_answer(int status, const json_t *answer, struct tn__text *text)
{
    if (status / 100 == 2) {
        tn__text_add(text, "does not answer like a member: is it the client port?");
        return;
    }
    const char *phrase = tn__response_phrase(status);
    tn__text_add(text, "answers with HTTP status %d%s%s", status, *phrase != '\0' ? " " : "",
                 phrase);
    const char *message = text_of(tn__error_in(answer), "message");
    message = *message != '\0' ? message : text_of(answer, "error");
    if (*message != '\0' && strcmp(message, phrase) != 0) {
        tn__text_add(text, " (\"%.150s\")", message);
    }
    tn__text_add(text, status == 404 ? ": is it the client port, and of this version?"
                                     : ", which is not an answer of a member: see the log of the "
                                       "proxy there, or check the port");
}

const char *tn__refusal_message(const json_t *answer)
{
    const json_t *error = tn__error_in(answer);
    const char *message = text_of(error, "message");
    const char *reason = text_of(error, "reason");
    if (*text_of(error, "cause") != '\0' && *reason != '\0') {
        return reason; /* the message is the nearest one that etcd has */
    }
    return *message != '\0' ? message : "it does not answer like a member";
}

enum tn__answer_reason tn__reason_of(const json_t *answer)
{
    const struct tn__answer_fields fields = tn__answer_decode(200, answer);
    return tn__answer_reason_of(&fields);
}

const char *tn__refusal_code(int status, const json_t *answer)
{
    const struct tn__answer_fields fields = tn__answer_decode(status, answer);
    return tn__answer_code(&fields);
}

enum tn__answer_verdict tn__verdict_of(int result, int status, const json_t *answer)
{
    const struct tn__answer_fields fields = tn__answer_decode(status, answer);
    return tn__answer_verdict_of(result, &fields);
}
