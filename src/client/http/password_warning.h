/* The warning that a password crosses a network without TLS. */
#ifndef TN_CLIENT_PASSWORD_WARNING_H
#define TN_CLIENT_PASSWORD_WARNING_H

#include <stdatomic.h>

#include "client/http/client_http.h"

/* All connections of a client share one, so that the warning is given once. */
struct tn__password_warning {
    void (*on_warning)(const char *text, void *data); /* may be NULL */
    void *data;
    atomic_bool is_given;
};

/* Call this before a request for `path` is sent. It uses http->tls.password_warning. */
void tn__password_warn(const struct tn__http *http, const char *path);

#endif
