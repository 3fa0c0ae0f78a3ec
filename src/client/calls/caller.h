/* A *caller* has the endpoints of a cluster for one task's requests, and chooses among them. This
 * header also has the requests and answers that the machines of this folder share:
 *
 *     repeated.h   rounds until a time limit, with logins and explanations
 *     send.h       one round, also of a once-only write (write_once.h)
 *     ask.h        one request to one endpoint */
#ifndef TN_CLIENT_CALLER_H
#define TN_CLIENT_CALLER_H

#include "client/calls/fields.h"
#include "client/http/verdict.h"
#include "client/http/pool.h"

#define TN_CALL_ENDPOINTS_MAX 16

/* The longest URL that a server accepts. Each byte of a lock's name may take three. */
#define TN_CALL_URL_BYTES 4096

/* A sentence for the user. It may have a lock's name twice, as it quotes the server. */
#define TN_CALL_MESSAGE_BYTES (2 * TN_LOCK_NAME_BYTES_MAX + 1024)

#define TN_CALL_MAY_BE_DONE                                                                        \
    "The change may have been done, or may be done yet: check before you repeat it"

struct tn__endpoint_list {
    uint32_t count;
    char items[TN_CALL_ENDPOINTS_MAX][512];
};

/* The requests of one thread to a cluster. Its *host*, which is `tenure` or the public library,
 * sets the first group of fields, and zeroes the others. */
struct tn__caller {
    tn_time timeout;         /* of a round */
    struct tn__http_tls tls; /* without a pool, the caller gets one of its own */
    json_t *user;      /* the body of a login, owned; NULL: there is none, or it is not read yet */
    bool has_password; /* the host can get `user` without a prompt */
    void (*on_warning)(const char *text, void *data); /* may be NULL */
    void *data;
    const char *subject; /* of the warnings, such as a watch with its key; NULL: they name none */

    struct tn__http *nodes;
    uint32_t nodes_count;
    uint32_t current;          /* the endpoint that answered last */
    struct tn__pool *own_pool; /* NULL: the pool is the host's */
};

/* An answer of a node. */
struct tn__call_answer {
    int status;   /* of HTTP */
    tn_time sent; /* when the request was sent */
    json_t *json; /* an object; release with json_decref() */
};

/* If `tls` has no files, use those of etcdctl's variables, or else this machine's cluster key. */
void tn__caller_find_credentials(struct tn__caller *caller,
                                 const struct tn__endpoint_list *endpoints);

/* This does not connect. Errors: as tn__http_open(). Call tn__caller_close() in each case. */
[[nodiscard]] int tn__caller_open(struct tn__caller *caller,
                                  const struct tn__endpoint_list *endpoints,
                                  char why[TN_HTTP_WHY_BYTES]);
void tn__caller_close(struct tn__caller *caller);

/* Return the connections to the pool. */
void tn__caller_release(struct tn__caller *caller);

/* What the client knows of its endpoints, with this caller's current one. */
struct tn__lock_endpoints tn__caller_choice(const struct tn__caller *caller);

/* Make `choice` the caller's, and pass its difference from `known` on to the client's other
 * callers. `known` becomes equal to it. */
void tn__caller_choose(struct tn__caller *caller, struct tn__lock_endpoints *known,
                       const struct tn__lock_endpoints *choice);

/* Make `node`, which is one of the caller's, the current endpoint. */
void tn__caller_make_current(struct tn__caller *caller, const struct tn__http *node);

__attribute__((format(printf, 2, 3))) void tn__caller_warn(const struct tn__caller *caller,
                                                           const char *format, ...);

/* Decode the whole answer to a request for `path`, and free its body. Errors: TN_ERROR_MALFORMED
 * for a foreign answer (answers.h), of which only the status and the time are kept. */
[[nodiscard]] int tn__call_decode(struct tn__http *node, const char *path,
                                  const struct tn__http_answer *got,
                                  struct tn__call_answer *answer);

/* Is this the result of a proxy's answer with status 5xx? The member's answer may be lost. */
bool tn__is_gateway_error(int result, const struct tn__call_answer *answer);

/* Leave the current endpoint, whose stream or lock has failed between two rounds, and close
 * the connection to it. Returns the new current one. */
struct tn__http *tn__caller_pass_over(struct tn__caller *caller);

struct tn__call_visit;
struct tn__json_sink;
struct tn__task;
struct tn__write_client;

struct tn__call_request {
    const char *method;
    const char *path;
    json_t *body;     /* taken over; may be NULL */
    const char *text; /* the body, if it is not one JSON value */
    /* A second execution could do harm. Then each endpoint first gets a probe, within its share of
     * the time. So one that hangs is passed over before the request is sent, and the request itself
     * may take all the time that is left. */
    bool is_once;
    bool defers_login;               /* for repeated.h: log in only if the server demands it */
    struct tn__write_client *writer; /* NULL: it is no once-only write (write_once.h) */
    bool may_resume;                 /* see there */
    /* After the status 200 the answer has no JSON, and the caller reads its lines from the current
     * endpoint. */
    bool is_stream;
    /* Gets the items of an answer with the status 200; may be NULL. Only for ask.h,
     * because a repetition would deliver them again. */
    struct tn__json_sink *sink;
    tn_time end; /* of the round; 0: after --timeout */
    /* The call's own limit, if it is later. Up to then a transfer goes on while its bytes move, and
     * a request that `is_once` gets a whole --timeout. */
    tn_time call_end;
    tn_time each_ns;       /* not 0: each endpoint gets this long instead of a share */
    const char *elsewhere; /* an error that counts as NOT_DONE; may be NULL */
    /* May change the verdict of an answer that has an HTTP status. NULL: it stays. */
    enum tn__answer_verdict (*judge)(const struct tn__call_answer *answer,
                                     enum tn__answer_verdict verdict);
    /* Not NULL: the step of a machine that sends several requests to the endpoint, in place of
     * `path`. It ends as tn__ask_step() does, with the first failure or with an answer of its own.
     * It may be dropped at any time, so the owner of `context` releases what that holds. */
    int (*perform)(void *context, struct tn__call_visit *visit, struct tn__task *task,
                   struct tn__call_answer *answer);
    void *context;
};

/* Why a request has no answer. */
struct tn__call_failure {
    char why[TN_HTTP_WHY_BYTES]; /* the reasons of all endpoints that were asked */
    bool is_late;                /* one of them did not answer in time */
    bool may_be_done;            /* one of them may have executed the request */
    bool is_stalled;             /* one of them has left the opening of a session undecided */
    bool is_once;                /* as in the request */
    int final_error;             /* not TN_OK: a write has ended so, and is not to be repeated */
};

#endif
