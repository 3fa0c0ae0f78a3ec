/* The login of a caller by password. */
#ifndef TN_CLIENT_LOGIN_H
#define TN_CLIENT_LOGIN_H

#include "client/calls/ask.h"

#define TN_LOGIN_PASSWORD_BYTES_MAX 511

/* Read one line, byte by byte, so that the rest of a pipe stays. Returns NULL, or the fault. */
const char *tn__login_read_password(int file, char password[TN_LOGIN_PASSWORD_BYTES_MAX + 1]);

/* Let each connection of an open caller log in when a member demands it. `login` is borrowed. */
void tn__caller_attach_login(struct tn__caller *caller, struct tn__http_login *login);

/* Can the caller log in without reading a terminal or standard input? */
static inline bool tn__caller_has_password(const struct tn__caller *caller)
{
    return caller->user != NULL || caller->has_password;
}

/* Has the caller both a password and a certificate? A member accepts the certificate's user, and
 * demands no login. So the caller must log in before a request whose rights depend on the user. */
static inline bool tn__caller_must_log_in_first(const struct tn__caller *caller)
{
    return tn__http_has_certificate(&caller->tls) && tn__caller_has_password(caller);
}

/* Has the caller a password, but its client no login? */
static inline bool tn__caller_lacks_login(const struct tn__caller *caller)
{
    return caller->user != nullptr && !tn__http_has_logged_in(caller->tls.login);
}

/* Ask for the client's login at one endpoint: see tn__http_start(). */
static inline void tn__login_start(struct tn__ask *ask, struct tn__http *node, tn_time deadline)
{
    tn__ask_start(ask, node, "POST", TN_HTTP_LOGIN_PATH, nullptr, deadline);
}

#endif
