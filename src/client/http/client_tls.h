/* TLS under client_http: the client's side of one connection, by OpenSSL. */
#ifndef TN_CLIENT_CLIENT_TLS_H
#define TN_CLIENT_CLIENT_TLS_H

#include <stdbool.h>
#include <stddef.h>

#include "client/http/client_http.h"

/* Make http->session over http->socket; the certificate must be the host's. */
bool tn__http_tls_begin(struct tn__http *http);

enum tn__http_tls_want tn__http_tls_greet(struct tn__http *http);
enum tn__http_tls_want tn__http_tls_read(struct tn__http *http, char *bytes, size_t size,
                                         size_t *count);
enum tn__http_tls_want tn__http_tls_write(struct tn__http *http, const char *bytes, size_t length,
                                          size_t *count);

/* End the session of a connection, if there is one. */
void tn__http_tls_end(struct tn__http *http);

#endif
