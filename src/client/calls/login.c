/* See login.h. */
#include "client/calls/login.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

const char *tn__login_read_password(int file, char password[TN_LOGIN_PASSWORD_BYTES_MAX + 1])
{
    size_t length = 0;
    char byte;
    ssize_t count;
    while ((count = read(file, &byte, 1)) == 1 && byte != '\n') {
        if (length == TN_LOGIN_PASSWORD_BYTES_MAX || byte == '\0') {
            return "the line is too long, or is no text";
        }
        password[length++] = byte;
    }
    length -= length > 0 && password[length - 1] == '\r' ? 1 : 0;
    password[length] = '\0';
    if (strncmp(password, "\xef\xbb\xbf", 3) == 0) { /* a byte order mark */
        length -= 3;
        memmove(password, password + 3, length + 1);
    }
    return count < 0 ? strerror(errno) : length == 0 ? "the line is empty or missing" : NULL;
}

/* A member may advertise an http:// URL. A client that is set up for TLS logs in there only if its
 * user has written such an endpoint, too. */
static enum tn__http_plain_login find_plain_login(const struct tn__caller *caller)
{
    enum tn__http_plain_login found = TN_PLAIN_LOGIN_NOWHERE;
    for (uint32_t i = 0; i < caller->nodes_count; i++) {
        const struct tn__http *node = &caller->nodes[i];
        if (node->secure) {
            continue;
        }
        if (!tn__http_is_local(node) || !tn__http_expects_tls(&caller->tls)) {
            return TN_PLAIN_LOGIN_ANYWHERE;
        }
        found = TN_PLAIN_LOGIN_LOCAL;
    }
    return found;
}

void tn__caller_attach_login(struct tn__caller *caller, struct tn__http_login *login)
{
    caller->tls.login = login;
    enum tn__http_plain_login found = find_plain_login(caller);
    if (login->without_tls != found) { /* other threads read it after a client's first caller */
        login->without_tls = found;
    }
    for (uint32_t i = 0; i < caller->nodes_count; i++) {
        caller->nodes[i].tls.login = login;
    }
}
