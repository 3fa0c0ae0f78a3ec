/* The one place where a command goes on from an endpoint to the next.
 *
 * A *round* asks each endpoint at most once, and begins with tool->current. The endpoints share the
 * round's time, so that one that hangs leaves time for the others. Each attempt gets a verdict
 * (cmd_verdict.h):
 *
 *                   repeatable request    other request
 *   FINAL           ends the round        ends the round
 *   NOT_DONE        next endpoint         next endpoint
 *   ASK_ANOTHER     next endpoint         ends the round: it may have been done
 *
 * tn__tool_round() is that loop, for an attempt of any kind. tn__tool_send() is a round whose
 * attempt is one HTTP request. A command that waits, such as `lock` or `watch`, makes several
 * rounds. */
#ifndef TN_CMD_TOOL_CALLER_H
#define TN_CMD_TOOL_CALLER_H

#include "cmd/cmd_verdict.h"
#include "cmd/tenure/tool.h"

struct tn__tool_round {
    /* Ask `node`, which is the current endpoint. Its share of the time ends at `deadline`. */
    enum tn__answer_verdict (*attempt)(void *context, struct tn__http *node, tn_time deadline);
    void *context;
    bool is_repeatable;
    tn_time end; /* 0: after --timeout */
};

/* Returns the last verdict. The endpoint that ends the round stays the current one. If none does,
 * the first one is current again. */
enum tn__answer_verdict tn__tool_round(struct tn__tool *tool, const struct tn__tool_round *round);

/* Leave the current endpoint, whose stream or lock has failed between two rounds. Returns the new
 * current one. */
struct tn__http *tn__tool_pass_over(struct tn__tool *tool);

struct tn__tool_request {
    const char *method;
    const char *path;
    json_t *body;     /* taken over; may be NULL */
    const char *text; /* the body, if it is not one JSON value */
    /* A second execution could do harm. Then each endpoint is first asked for its version, within
     * its share of the time. So one that hangs is passed over before the request is sent, and the
     * request itself may take all the time that is left. */
    bool is_once;
    /* After the status 200 the answer has no JSON, and the caller reads its lines from the current
     * endpoint. */
    bool is_stream;
    tn_time end;           /* 0: after --timeout */
    tn_time each_ns;       /* not 0: each endpoint gets this long instead of a share */
    const char *elsewhere; /* an error that counts as NOT_DONE; may be NULL */
    /* May change the verdict of an answer that has an HTTP status. NULL: it stays. */
    enum tn__answer_verdict (*judge)(const struct tn__tool_answer *answer,
                                     enum tn__answer_verdict verdict);
    /* If `pairs` accepts the answer, the caller frees pairs->body, and the answer's JSON is an
     * empty object. May be NULL. */
    struct tn__cmd_pairs *pairs;
};

/* Why a request has no answer. */
struct tn__tool_failure {
    char why[TN_HTTP_WHY_BYTES]; /* the reasons of all endpoints that were asked */
    bool is_late;                /* one of them did not answer in time */
    bool may_be_done;            /* one of them may have executed the request */
    bool is_once;                /* as in the request */
};

/* Send a request in one round, and print nothing. True: there is an answer, from the current
 * endpoint. If no endpoint has served, that is the most telling refusal. False: see `failure`. */
bool tn__tool_send(struct tn__tool *tool, const struct tn__tool_request *request,
                   struct tn__tool_answer *answer, struct tn__tool_failure *failure);

/* Complain, and return the command's status. */
int tn__tool_unanswered(struct tn__tool *tool, const struct tn__tool_failure *failure);

/* Both in one. TN_CMD_DONE: there is an answer, which may be a refusal. */
int tn__tool_request(struct tn__tool *tool, const struct tn__tool_request *request,
                     struct tn__tool_answer *answer);

/* Is this endpoint a full member that is up to date and has a quorum? FINAL: it is, or it is etcd
 * or a former release, which can't tell. NOT_DONE: it is not. ASK_ANOTHER: it gives no answer, or
 * is a witness. node->why has the reason. */
enum tn__answer_verdict tn__tool_probe(struct tn__http *node, tn_time deadline);

/* Go on to the first endpoint that passes tn__tool_probe(), or else to the first full member that
 * answers. */
void tn__tool_prefer_serving(struct tn__tool *tool);

#endif
