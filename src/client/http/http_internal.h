/* What the files behind client_http.h share.
 *
 *   client_http.c   an endpoint and its borrowed connection
 *   operation.c     the machine of a request
 *   shared_login.c  the login that all requests of a client share
 *   transfer.c      bytes in both directions, and the wait for the socket
 *   stream.c        a body, as a whole or by lines
 *   blocking.c      the same for a caller that blocks */
#ifndef TN_CLIENT_HTTP_INTERNAL_H
#define TN_CLIENT_HTTP_INTERNAL_H

#include "client/http/client_http.h"

/* ---- client_http.c --------------------------------------------------------------------------- */

/* Write http->why, and return `error`. */
__attribute__((format(printf, 3, 4))) int tn__http_fail(struct tn__http *http, int error,
                                                        const char *format, ...);

/* The same for TN_ERROR_TIMEOUT, for TN_ERROR_CANCELLED, and for TN_ERROR_NO_MEMORY. */
[[nodiscard]] int tn__http_fail_late(struct tn__http *http);
[[nodiscard]] int tn__http_fail_cancelled(struct tn__http *http);
[[nodiscard]] int tn__http_fail_memory(struct tn__http *http);

/* The same after a failure to get a descriptor or memory, by errno. */
[[nodiscard]] int tn__http_fail_shortage(struct tn__http *http);

/* Can the connection take a request? */
bool tn__http_is_reusable(const struct tn__http *http);

/* Close the connection. The operation goes on. */
void tn__http_drop(struct tn__http *http);

/* The same after this error of its request. A fault of the network or of the server also counts
 * against the address. */
void tn__http_abandon(struct tn__http *http, int error);

/* ---- shared_login.c -------------------------------------------------------------------------- */

/* The token for a request that is sent now, which may be in `copy`; "": none. */
const char *tn__http_take_token(struct tn__http *http, char copy[TN_HTTP_TOKEN_BYTES_MAX + 1]);

/* The head of an answer has come. */
void tn__http_keep_fresh_token(const struct tn__http *http);

/* A request that needs a login. All zero: it needs none. Otherwise it must not be moved. */
struct tn__http_login_turn {
    struct tn__http_login *login;
    struct tn__login_request request;
    struct tn__task *task; /* NULL: it does not wait */
    LIST_ENTRY(tn__http_login_turn) link;
};

/* These two are tn__login_begin() and tn__login_ask(), with the task's wait and the refusal. */
void tn__http_login_begin(struct tn__http_login_turn *turn, struct tn__http_login *login,
                          tn_time deadline);
enum tn__login_step tn__http_login_ask(struct tn__http_login_turn *turn, struct tn__task *task,
                                       struct tn__http_refusal *refusal);

/* The turn's own login has this whole answer. True: the client has logged in, or needs no login. */
[[nodiscard]] bool tn__http_login_end(struct tn__http_login_turn *turn,
                                      const struct tn__http_answer *answer);

void tn__http_login_stop(struct tn__http_login_turn *turn);

/* ---- transfer.c ------------------------------------------------------------------------------ */

/* When a wait that begins now ends: at `deadline`, or later by tn__http_extend(). */
tn_time tn__http_wait_limit(const struct tn__http *http, tn_time deadline);

/* Which of these events of poll() has the socket now? It does not wait. */
short tn__http_probe(int socket, short events);

/* Let the next transfer wait for input first, because a read would come too early. */
void tn__http_expect_input(struct tn__http *http, tn_time deadline);

/* Send the bytes from `*at` on. TN_OK: all are sent. */
[[nodiscard]] int tn__http_step_send(struct tn__http *http, struct tn__task *task,
                                     const char *bytes, size_t length, size_t *at,
                                     tn_time deadline);

/* Receive one piece, and decode it into http->body. TN_ERROR_CLOSED at an early end. */
[[nodiscard]] int tn__http_step_piece(struct tn__http *http, struct tn__task *task,
                                      tn_time deadline);

/* ---- stream.c -------------------------------------------------------------------------------- */

/* Make room for so many further bytes, and for a terminator. False: out of memory. */
[[nodiscard]] bool tn__http_body_reserve(struct tn__http_body *body, size_t count);

void tn__http_body_clear(struct tn__http_body *body);

/* Receive until the answer is whole, or has TN_HTTP_LINE_BYTES_MAX. */
[[nodiscard]] int tn__http_step_short(struct tn__http *http, struct tn__task *task,
                                      tn_time deadline);

/* Move the whole body to `answer`. Errors: TN_ERROR_NO_MEMORY. */
[[nodiscard]] int tn__http_take_body(struct tn__http *http, struct tn__http_answer *answer);

#endif
