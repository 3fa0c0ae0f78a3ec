/* See password_warning.h. */
#include "client/http/password_warning.h"

#include <stdio.h>
#include <string.h>

#include "common/net/address.h"

static bool carries_password(const char *path)
{
    return strcmp(path, TN_HTTP_LOGIN_PATH) == 0 || strcmp(path, "/v3/auth/user/add") == 0 ||
           strcmp(path, "/v3/auth/user/changepw") == 0;
}

static bool stays_on_machine(const struct tn__http *http)
{
    struct tn__address address = {0};
    (void)snprintf(address.host, sizeof(address.host), "%s", http->address.host);
    return tn__address_is_unix(http->endpoint) || tn__address_is_loopback(&address);
}

void tn__password_warn(const struct tn__http *http, const char *path)
{
    struct tn__password_warning *warning = http->tls.password_warning;
    if (warning == NULL || warning->on_warning == NULL || http->secure || !carries_password(path) ||
        stays_on_machine(http) || atomic_exchange(&warning->is_given, true)) {
        return;
    }
    char text[sizeof(http->endpoint) + 128];
    (void)snprintf(text, sizeof(text),
                   "a password is sent to %s without TLS, although this client is set up for TLS: "
                   "write https:// before that endpoint",
                   http->endpoint);
    warning->on_warning(text, warning->data);
}
