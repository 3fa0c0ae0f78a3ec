/* TLS under client_http: the client's side of one connection, by OpenSSL. */
#ifndef TN_CLIENT_CLIENT_TLS_H
#define TN_CLIENT_CLIENT_TLS_H

#include <stdbool.h>
#include <stddef.h>

#include "client/http/connection.h"

/* Report the error of OpenSSL in http->why, with the file or the peer. Returns false. */
bool tn__http_tls_fail(struct tn__http *http, const char *what, const char *which);

/* Make the connection's session; the certificate must be that of the host of `http`. */
bool tn__http_tls_begin(struct tn__connection *connection, struct tn__http *http,
                        struct tn__tls_cache *cache);

enum tn__http_tls_want tn__http_tls_greet(struct tn__connection *connection, struct tn__http *http);

/* On the connection that `http` has borrowed. */
enum tn__http_tls_want tn__http_tls_read(struct tn__http *http, char *bytes, size_t size,
                                         size_t *count);
enum tn__http_tls_want tn__http_tls_write(struct tn__http *http, const char *bytes, size_t length,
                                          size_t *count);

/* End the session of a connection, if there is one. */
void tn__http_tls_end(struct tn__connection *connection);

#define TN_TLS_IS_GONE "the process is exiting, and OpenSSL has shut down"

/* tn__openssl_try_enter(), with an empty queue of errors. False: http->why has the reason. */
bool tn__http_tls_enter(struct tn__http *http);

#endif
