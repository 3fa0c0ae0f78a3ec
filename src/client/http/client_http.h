/* A small HTTP/1.1 client for the client port of a node (docs/reference/api.md), as a machine.
 *
 * One struct is one task's requests to one endpoint. It borrows a connection from the pool
 * (pool.h), and keeps it until tn__http_release(). So a probe and the request after it reach the
 * same member, also behind a load balancer. Every wait is bounded by a deadline on CLOCK_BOOTTIME,
 * and ends if the task is cancelled (task.h). The struct must not move during an operation.
 *
 * A deadline is hard, as the requests of a lock need it, except by tn__http_extend() and by
 * `answer_ns`. */
#ifndef TN_CLIENT_CLIENT_HTTP_H
#define TN_CLIENT_CLIENT_HTTP_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>

#include <tenure/error.h>
#include <tenure/types.h>

#include "client/loop/task.h"
#include "client/protocol/login_state.h"
#include "common/flags/flag_values.h"
#include "common/http/answer.h"

#define TN_HTTP_WHY_BYTES 512
#define TN_HTTP_BODY_BYTES_MAX (1U << 30) /* many keys of the store */
#define TN_HTTP_LINE_BYTES_MAX (64U << 10)
#define TN_HTTP_TOKEN_BYTES_MAX 8192 /* a JWT of etcd has about 1000 */

#define TN_HTTP_LOGIN_PATH "/v3/auth/authenticate"

/* What a connection needs next. */
enum tn__http_tls_want {
    TN_TLS_DONE,
    TN_TLS_READ,  /* wait until the socket can be read, then call again */
    TN_TLS_WRITE, /* likewise, written */
    TN_TLS_ENDED, /* the other side has ended the connection */
    TN_TLS_FAILED,
};

/* Which connections without TLS get the password and the token of a login. */
enum tn__http_plain_login {
    TN_PLAIN_LOGIN_ANYWHERE,
    TN_PLAIN_LOGIN_LOCAL, /* those that stay on this machine */
    TN_PLAIN_LOGIN_NOWHERE,
};

/* The answer to a login with a wrong password. A longer one is not shared. */
struct tn__http_refusal {
    int status;
    char body[1024];
};

/* A login by password, which all connections of a client share (client/protocol/login_state.h). A
 * request that is answered with status 401 had no effect. It then gets a new token, and is sent
 * once more. A fresh token in the head of an answer replaces the present one. */
struct tn__http_login {
    /* The body of POST /v3/auth/authenticate, to be freed. NULL: there is no password. */
    char *(*make_request)(void *context);
    void *context;
    enum tn__http_plain_login without_tls;

    pthread_mutex_t mutex; /* guards the rest, which is zero at first */
    struct tn__login_state state;
    LIST_HEAD(, tn__http_login_turn) waiting;
    struct tn__http_refusal refusal;         /* the last one */
    char token[TN_HTTP_TOKEN_BYTES_MAX + 1]; /* "": none */
};

struct tn__pool;
struct tn__pool_endpoint;
struct tn__connection;
struct tn__http_operation;

struct tn__socket_address {
    socklen_t bytes;
    struct sockaddr_storage storage;
};

/* Where a connection leads. */
struct tn__route {
    struct tn__pool_endpoint *endpoint; /* NULL: nowhere */
    struct tn__socket_address address;
};

/* How a client proves who it is, whom it trusts, and where it keeps its connections. */
struct tn__http_tls {
    /* All users of a pool have the same files. NULL: each struct tn__http has a pool of its own. */
    struct tn__pool *pool;
    /* The three files may be PEM texts, so a message needs tn__key_text_hide(). */
    const char *ca_file; /* NULL: the system's */
    bool trusts_system;  /* also the system's authorities, in addition to `ca_file` */
    const char *certificate_file;
    const char *key_file;
    struct tn__http_login *login; /* NULL: the client has no user */
    bool has_secure_endpoint;     /* the user has written https:// or unixs:// before one */
    /* If set, the client derives its CAs and a certificate of root from this key (key_files.h). */
    const char *cluster_key_file;
    /* The process is another program's: no prompt for a passphrase, its core dumps stay on, and
     * its children close the connections. */
    bool is_in_library;
};

static inline bool tn__http_has_certificate(const struct tn__http_tls *tls)
{
    return tls->certificate_file != NULL || tls->cluster_key_file != NULL;
}

/* How far a transfer may pass its deadline: see tn__http_extend(). All zero: not at all. */
struct tn__http_extension {
    tn_time silence_ns; /* the longest time in which no byte moves */
    tn_time end;        /* the call's own limit */
    bool has_moved;     /* bytes have arrived, or those of a long request were acknowledged */
};

/* Decoded, and not yet taken: bytes[start..end). An empty one has no memory. */
struct tn__http_body {
    char *bytes;
    size_t size;
    size_t start;
    size_t end;
    size_t searched; /* so many bytes from `start` on have no line end */
};

/* The wait for the connection's socket. */
struct tn__http_wait {
    short events;             /* of poll(); 0: there is no wait */
    bool has_begun;           /* the task has been told */
    int unacknowledged_bytes; /* in the send buffer, at the last sample */
    tn_time sample_at;        /* the next sample */
    tn_time moved_at;         /* the beginning of the present silence */
    size_t turn_bytes;        /* that have moved since the last wait */
};

struct tn__http {
    char endpoint[TN_FLAG_HOST_BYTES + 16]; /* as it was given */
    struct tn__flag_address address;
    bool secure;
    struct tn__http_tls tls;
    const char *token;  /* sent with each request, as Authorization; NULL: that of the login */
    const char *server; /* what messages call it; NULL: a member */
    bool speaks_http2;  /* the caller has its own frames for this connection */
    int wake;           /* a descriptor that cancels the blocking functions; -1: none */
    /* A held lock depends on the requests. They wait for no ordinary handshake, and have their own
     * bound on the requests in flight (pool.h). */
    bool is_urgent;
    bool is_for_stream; /* the connection will carry a stream, so it does not return soon */
    tn_time needed_by;  /* of an adoption: when its lock ends. The earliest one is sent first */
    /* With TLS, a request has this time from its sending, but not beyond `needed_by`. Otherwise a
     * handshake that has ended late would be in vain. */
    tn_time answer_ns;
    /* The requests neither wait for such a bound nor count against it. That is for the few shared
     * renewals, which are also urgent, and for a request whose answer waits for another client. */
    bool is_unbounded;
    bool is_once;       /* no request is sent a second time */
    bool accepts_idle;  /* such a request may borrow an idle connection: its caller can repeat it */
    struct tn__http_extension extension;

    struct tn__pool *own_pool;         /* NULL: the pool is shared */
    struct tn__connection *connection; /* borrowed; NULL: none */
    int socket;                        /* of `connection`; -1: none */
    struct tn__route route;            /* of the last connection, for tn__http_distrust() */
    bool has_sent;                     /* a request has gone over it since it was borrowed */
    bool needs_new;                    /* the present request accepts no idle connection */

    bool is_witness;       /* a witness has refused the last request */
    bool is_silent;        /* the head of the last answer has not come in time */
    bool is_crowded;       /* that is due to a wait for the bound, so it is not `is_silent` */
    size_t body_bytes_max; /* of an answer; at first TN_HTTP_BODY_BYTES_MAX */
    bool allows_late;      /* a request stays outstanding if its short answer is late */
    tn_time late_sent;     /* when the outstanding request was sent; 0: there is none */
    bool is_trickling;     /* input has come for it since, but no whole answer */
    struct tn__response response;
    tn_time sent;    /* the last request */
    bool has_sent_token;       /* with that request */
    uint64_t token_generation; /* of the login, at that request */
    bool has_excess; /* bytes have come after the end of its answer */
    struct tn__http_body body;
    struct tn__http_wait wait;
    struct tn__http_operation *operation; /* NULL: none */
    char why[TN_HTTP_WHY_BYTES]; /* a sentence about the last failure */
};

/* The ranks of pool.h, the highest first. */
enum tn__http_rank : uint8_t { TN_RANK_RENEWAL, TN_RANK_ADOPTION, TN_RANK_ORDINARY, TN_RANKS };

static inline enum tn__http_rank tn__http_rank_of(const struct tn__http *http)
{
    return !http->is_urgent      ? TN_RANK_ORDINARY
           : http->is_for_stream ? TN_RANK_ADOPTION
                                 : TN_RANK_RENEWAL;
}

struct tn__http_answer {
    int status;
    tn_time sent; /* just before the request was sent: from here a lease's time counts */
    char *body;   /* terminated; free() it */
    size_t body_bytes;
};

/* Called before and after each wait for the head of an answer, or for more of its body. A wait for
 * a line of a stream is not included. */
struct tn__http_observer {
    void (*on_wait)(const struct tn__http *http);
    void (*on_begin)(void); /* of a wait that spans several requests */
    void (*on_end)(void);
};

/* Observe all later requests of the calling thread. */
void tn__http_observe(struct tn__http_observer observer);

/* The observer counts all requests between these two calls as one wait. */
void tn__http_wait_begin(void);
void tn__http_wait_end(void);

/* Wait until one of two descriptors is readable; -1 is none. False: `until` has come. */
bool tn__http_await(int first, int second, tn_time until);

/* Prepare an endpoint: "[http[s]://]HOST:PORT" or "unix[s]://PATH". `tls` may be NULL. Without a
 * scheme, the endpoint has TLS if `tls` has a CA or a certificate. One on another machine also has
 * it if `has_secure_endpoint`. Errors: TN_ERROR_INVALID, TN_ERROR_NO_MEMORY. */
int tn__http_open(struct tn__http *http, const char *endpoint, const struct tn__http_tls *tls);

/* Does the endpoint begin with https:// or unixs://? */
bool tn__http_names_tls(const char *endpoint);

/* Is the endpoint a unix socket, or on loopback? */
bool tn__http_is_local(const struct tn__http *http);

/* Has the client any setting for TLS? */
static inline bool tn__http_expects_tls(const struct tn__http_tls *tls)
{
    return tls->ca_file != NULL || tn__http_has_certificate(tls) || tls->has_secure_endpoint;
}

/* Includes tn__http_release(). May be called again. */
void tn__http_close(struct tn__http *http);

/* Return the connection to the pool. One with an unread answer is closed instead. */
void tn__http_release(struct tn__http *http);

/* Close the connection; the next call borrows another one. */
void tn__http_disconnect(struct tn__http *http);

/* The same after a fault of the server: see tn__pool_distrust(). A request that gets no answer
 * does this by itself. */
void tn__http_distrust(struct tn__http *http);

/* The token that requests carry; "": none. Only for a host whose login has one thread. */
const char *tn__http_token(const struct tn__http *http);

/* Keep the token of a login. False: it is too long, or can't stand in a header. */
bool tn__http_login_keep(struct tn__http_login *login, const char *token);

/* Has the login a token that no member has rejected, or has it found that none is needed? */
bool tn__http_has_logged_in(struct tn__http_login *login);

/* A member has refused the last request for its token, with another status than 401. */
void tn__http_reject_token(const struct tn__http *http);

/* Let the next requests pass `deadline` while their bytes move, in either direction. They then end
 * after a silence as long as the time from now to `deadline`, or at `end`. A server from which
 * nothing comes still has only until `deadline`. */
void tn__http_extend(struct tn__http *http, tn_time deadline, tn_time end);

/* Make deadlines hard again. True: bytes have moved, so the deadline may have been passed. */
bool tn__http_end_extension(struct tn__http *http);

/* Was the connection made for `http`, and has it had no answer yet? */
bool tn__http_is_new(const struct tn__http *http);

/* ---- Operations: one of the four starts, and then steps until a result ----------------------- */

enum tn__http_part : uint8_t {
    TN_HTTP_WHOLE, /* the answer with its body */
    TN_HTTP_HEAD,  /* only its head: the body is then read by lines, or by tn__http_start_rest() */
};

/* Send a request. `path` is copied. `method` and `body`, which may be NULL, must stay until the
 * end. A connection that was kept and has ended meanwhile is made anew, once, unless `is_once`. If
 * a login was needed and is refused, that refusal is the answer.
 *
 * TN_HTTP_LOGIN_PATH without a body asks for the client's login alone. The answer has the status
 * 200 if the client has logged in, by this request or another one, or if it needs no login. */
void tn__http_start(struct tn__http *http, const char *method, const char *path, const char *body,
                    enum tn__http_part part, tn_time deadline);

/* Borrow a connection, if there is none. */
void tn__http_start_connect(struct tn__http *http, tn_time deadline);

/* Receive the whole body of an answer whose head has come. */
void tn__http_start_rest(struct tn__http *http, tn_time deadline);

/* Wait again for the whole outstanding answer. Any other request ends that connection. The result
 * is TN_ERROR_CLOSED if no request is outstanding. */
void tn__http_start_resume(struct tn__http *http, tn_time deadline);

/* Go on with the operation. Only the last step writes `answer`, which may be NULL for a connect.
 * After an error its `sent` is 0 if nothing was sent. Errors, with `why` filled: TN_ERROR_TIMEOUT,
 * TN_ERROR_CANCELLED, TN_ERROR_REFUSED (cannot connect, or a witness refuses), TN_ERROR_CLOSED
 * (ended early), TN_ERROR_TLS, TN_ERROR_MALFORMED, TN_ERROR_TOO_LARGE, TN_ERROR_NO_MEMORY. */
[[nodiscard]] int tn__http_step(struct tn__http *http, struct tn__task *task,
                                struct tn__http_answer *answer);

/* Drop the operation, if there is one, and the connection of an unfinished request. A start, a
 * release, a disconnect and a close include this. An outstanding request stays outstanding. */
void tn__http_stop(struct tn__http *http);

/* A descriptor that is readable when the outstanding answer comes. -1: it comes only in parts, each
 * of which would interrupt the caller's other requests in vain. */
int tn__http_late_descriptor(const struct tn__http *http);

/* Move the outstanding request and its connection to a new struct, for tn__http_close() and
 * free(). It must not outlive the pool. NULL: no request is outstanding, or out of memory. */
struct tn__http *tn__http_set_aside(struct tn__http *http);

/* ---- Streams: these steps need no start and no stop, and their deadline may change ----------- */

/* The next line of the body, without its end, of less than `size` bytes. The caller frees it. A
 * stream can go on after TN_ERROR_TIMEOUT and TN_ERROR_CANCELLED. Further lines may have come
 * already, so a caller that does not go on until TN_PENDING must yield. Errors: as above;
 * TN_ERROR_NOT_FOUND at the end. */
[[nodiscard]] int tn__http_step_line(struct tn__http *http, struct tn__task *task, char **line,
                                     size_t size, tn_time deadline);

/* How much of the body has come, and is not yet taken as a line? */
static inline size_t tn__http_body_bytes(const struct tn__http *http)
{
    return http->body.end - http->body.start;
}

/* Discard the rest of a stream. TN_OK: it has ended, so the connection can take a request. */
int tn__http_step_drain(struct tn__http *http, struct tn__task *task, tn_time deadline);

/* ---- The same for a caller that blocks, until a result or `wake` ----------------------------- */

int tn__http_connect(struct tn__http *http, tn_time deadline);
int tn__http_line(struct tn__http *http, char *line, size_t size, tn_time deadline);

/* For lines of up to TN_HTTP_BODY_BYTES_MAX. The caller frees the line. */
int tn__http_long_line(struct tn__http *http, char **line, tn_time deadline);

/* ---- Others ---------------------------------------------------------------------------------- */

/* For a caller that waits by itself: one attempt to receive, or to send. */
enum tn__http_tls_want tn__http_receive(struct tn__http *http, char *bytes, size_t size,
                                        size_t *count);
enum tn__http_tls_want tn__http_transmit(struct tn__http *http, const char *bytes, size_t length,
                                         size_t *count);

/* The end of the first of `parts` equal parts of the time until `deadline`. A caller with
 * several targets gives each its share, so that one that hangs leaves time for the others. */
tn_time tn__http_share(tn_time deadline, uint32_t parts);

/* Can the certificate files be used? False with `why` filled. It reads them, so it is no step. */
bool tn__http_check(struct tn__http *http);

/* Append a text to a URL's query, percent-encoded. False if it does not fit. */
bool tn__http_encode(char *url, size_t size, const char *text);

#endif
