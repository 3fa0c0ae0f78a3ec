/* The functions of client/protocol/answers.h, for an answer in JSON. */
#ifndef TN_CLIENT_VERDICT_H
#define TN_CLIENT_VERDICT_H

#include <jansson.h>

#include "client/protocol/answers.h"
#include "common/base/text.h"

/* The texts point into `answer`, which may be NULL. */
struct tn__answer_fields tn__answer_decode(int status, const json_t *answer);

/* The error in an answer or in a line of a stream. etcd's streams wrap it in the field `error`. */
const json_t *tn__error_in(const json_t *answer);

/* Is the answer an error? A stream can have one after the HTTP status 200. */
bool tn__is_refusal(int status, const json_t *answer);

/* Append what follows the endpoint in a sentence about a foreign answer. It names the status. */
void tn__describe_foreign_answer(int status, const json_t *answer, struct tn__text *text);

/* The sentence of a refusal, for people. */
const char *tn__refusal_message(const json_t *answer);

enum tn__answer_reason tn__reason_of(const json_t *answer);

/* The name of a final refusal in docs/reference/api.md. Those of etcd's API have only a number. */
const char *tn__refusal_code(int status, const json_t *answer);

/* Judge one attempt. `result` is that of tn__http_step(). If it is TN_OK, `status` is the HTTP
 * status, and `answer` the body, or NULL if that is no JSON. */
enum tn__answer_verdict tn__verdict_of(int result, int status, const json_t *answer);

#endif
