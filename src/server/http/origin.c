/* Telling programs from web pages: see origin.h. */
#include "server/http/origin.h"

#include <string.h>

static char lower(char c)
{
    return c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c;
}

static bool same(const char *a, const char *b, size_t length)
{
    for (size_t i = 0; i < length; i++) {
        if (lower(a[i]) != lower(b[i])) {
            return false;
        }
    }
    return true;
}

bool tn__http_origin_is_host(const char *origin, const char *host)
{
    const char *site = strstr(origin, "://");
    if (site == NULL || host[0] == '\0') {
        return false;
    }
    size_t scheme = (size_t)(site - origin);
    bool web =
        (scheme == 4 && same(origin, "http", 4)) || (scheme == 5 && same(origin, "https", 5));
    site += 3;
    return web && strlen(site) == strlen(host) && same(site, host, strlen(host));
}

size_t tn__http_host_length(const char *host)
{
    const char *bracket = host[0] == '[' ? strchr(host, ']') : NULL;
    const char *colon = strchr(bracket != NULL ? bracket : host, ':');
    return colon != NULL ? (size_t)(colon - host) : strlen(host);
}

bool tn__http_host_is_among(const char *host, const char *list)
{
    size_t length = tn__http_host_length(host);
    for (const char *item = list; *item != '\0'; item += strspn(item, ",")) {
        const char *end = item + strcspn(item, ",");
        const char *site = strstr(item, "://");
        site = site != NULL && site < end ? site + 3 : item;
        if (strcspn(site, ":/,") == length && same(site, host, length)) {
            return true;
        }
        item = end;
    }
    return false;
}

bool tn__http_needs_own_name(const struct tn__http_caller *caller)
{
    /* A published port of a container hides that the browser runs on this machine. */
    bool may_be_page = !caller->is_etcd_post && !caller->is_program;
    return caller->is_plain && (caller->has_origin || (caller->is_on_loopback && may_be_page));
}

bool tn__http_host_is_local(const char *host)
{
    size_t length = tn__http_host_length(host);
    if (host[0] == '[') {
        return length > 2 && host[length - 1] == ']';
    }
    size_t last = length; /* where the last part of the name begins */
    while (last > 0 && host[last - 1] != '.') {
        last--;
    }
    size_t digits = 0;
    while (last + digits < length && host[last + digits] >= '0' && host[last + digits] <= '9') {
        digits++;
    }
    /* A browser takes a name whose last part is a number for an IPv4 address. */
    bool number = digits > 0 && last + digits == length;
    return length > 0 && (last == 0 || number);
}
