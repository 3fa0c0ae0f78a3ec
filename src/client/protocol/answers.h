/* What the answer of one endpoint means for a client that has several.
 *
 * A request had no effect only if it was never sent, or if the server itself has refused it. An
 * error is the server's if it has a name of tenure's own API, or a status code of gRPC, together
 * with the HTTP status that belongs to that name or code. Each other error is *foreign*: a proxy
 * may have made it after it has passed the request on. So its fields prove nothing.
 *
 * tenure's own reasons are codes: the fields `error`, `cause` and `outdated` (api.md). Only the
 * errors of etcd's API are recognized by their text, in one table. */
#ifndef TN_CLIENT_ANSWERS_H
#define TN_CLIENT_ANSWERS_H

#include <stdint.h>

/* The route of a transaction that deletes no durable lock: see client/protocol/deletion.h. */
#define TN_CALL_CHECKED_TXN_PATH "/v3/kv/checked-txn"

enum tn__answer_verdict {
    TN_ANSWER_FINAL,       /* a success, or a refusal that each member would give */
    TN_ANSWER_NOT_DONE,    /* the request had no effect, and another member may serve it */
    TN_ANSWER_ASK_ANOTHER, /* another member may serve it, but it may have had an effect */
};

/* The reasons of a refusal that some command acts on. */
enum tn__answer_reason {
    TN_REFUSED_OTHER = 0, /* also: the answer is no refusal */
    TN_REFUSED_TIMED_OUT,
    TN_REFUSED_NO_LEADER,
    TN_REFUSED_NOT_LEADER,
    TN_REFUSED_LEARNER,
    TN_REFUSED_COMPACTED,
    TN_REFUSED_FUTURE_REVISION,
    TN_REFUSED_LEASE_NOT_FOUND,
    TN_REFUSED_LEASE_EXISTS,
    TN_REFUSED_NO_SPACE,
    TN_REFUSED_OVER_QUOTA,
    TN_REFUSED_CORRUPT, /* the alarm CORRUPT is raised */
    TN_REFUSED_TOO_LARGE,
    TN_REFUSED_TOO_MANY_OPERATIONS,
    TN_REFUSED_PASSWORD,  /* of a login: the user or the password is wrong */
    TN_REFUSED_NO_USER,   /* authentication is on, and the request names no user */
    TN_REFUSED_OLD_TOKEN, /* the users have changed since the login */
    TN_REFUSED_DENIED,
    TN_REFUSED_AUTH_OFF,
    TN_REFUSED_NO_ROOT_USER,
    TN_REFUSED_NO_ROOT_ROLE,
    TN_REFUSED_NOT_FOUND, /* tenure's own error; for a path of etcd's API: there is no store */
    TN_REFUSED_OUTDATED,  /* the members have changed since the version that was given */
    TN_REFUSED_BUSY,      /* the same member may serve the request in a moment */
    TN_REFUSED_SESSION_ENDED,
    TN_REFUSED_COVERS_LOCK, /* a checked transaction would delete a durable lock */
    TN_ANSWER_REASONS_END,
};

/* The fields of an answer that decide. A text that the answer lacks is "". */
struct tn__answer_fields {
    int status;      /* of HTTP; a line of a stream has the 200 of that stream */
    bool is_object;  /* the body is a JSON object */
    bool has_error;  /* it has the field `error` */
    bool has_result; /* it has a field of a transaction's result */
    bool has_health; /* it has the field `health` */

    /* Of its error: */
    const char *name; /* in tenure's own API */
    int64_t code;     /* the status code of gRPC; 0: it is no error of etcd's API */
    const char *message;
    const char *cause;
    bool is_outdated;
};

/* A stream can have an error after the HTTP status 200. */
static inline bool tn__answer_is_refusal(const struct tn__answer_fields *answer)
{
    return answer->status / 100 != 2 || answer->has_error;
}

/* Is this whole answer to a request for `path` not from tenured or etcd? */
bool tn__answer_is_foreign(const char *path, const struct tn__answer_fields *answer);

enum tn__answer_reason tn__answer_reason_of(const struct tn__answer_fields *answer);

/* The name of a final refusal in docs/reference/api.md. Those of etcd's API have only a number. */
const char *tn__answer_code(const struct tn__answer_fields *answer);

/* Judge one attempt. `result` is that of the request. Only after TN_OK does `answer` count. */
enum tn__answer_verdict tn__answer_verdict_of(int result, const struct tn__answer_fields *answer);

/* The error of tenure/client.h for a refusal. TN_ERROR_TIMEOUT: another round may succeed. */
[[nodiscard]] int tn__answer_error(const struct tn__answer_fields *answer);

/* Is this refusal of a lock's request final? Some final answers end only one attempt, because the
 * next one gets a new lease. */
bool tn__answer_ends_lock(const struct tn__answer_fields *answer);

/* Would a new login remove this reason? */
static inline bool tn__reason_needs_login(enum tn__answer_reason reason)
{
    return reason == TN_REFUSED_NO_USER || reason == TN_REFUSED_OLD_TOKEN;
}

/* May the request go to the next endpoint? `is_repeatable`: a second execution does no harm. */
static inline bool tn__verdict_goes_on(enum tn__answer_verdict verdict, bool is_repeatable)
{
    return verdict == TN_ANSWER_NOT_DONE || (verdict == TN_ANSWER_ASK_ANOTHER && is_repeatable);
}

#endif
