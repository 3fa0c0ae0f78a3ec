/* See address_text.h. */
#include "common/base/address_text.h"

#include <string.h>

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/base/text.h"

static int refuse(const char *text, const char *reason, char *why, size_t why_size)
{
    if (why != NULL && why_size > 0) {
        struct tn__text written;
        tn__text_init(&written, why, why_size);
        tn__text_add(&written,
                     "address \"%.80s\": %s; write HOST:PORT, such as "
                     "127.0.0.1:2379 or [::1]:2379",
                     text, reason);
    }
    return TN_ERROR_INVALID;
}

/* Parse the digits of a port. Returns -1 unless they are a number from 0 to 65535. */
static int32_t port_parse(const char *digits)
{
    size_t length = strlen(digits);
    if (length == 0 || length > 5) {
        return -1;
    }
    int32_t port = 0;
    for (size_t i = 0; i < length; i++) {
        if (digits[i] < '0' || digits[i] > '9') {
            return -1;
        }
        port = port * 10 + (digits[i] - '0');
    }
    return port <= 65535 ? port : -1;
}

static bool host_characters_valid(const char *host, size_t length)
{
    for (size_t i = 0; i < length; i++) {
        char c = host[i];
        bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
        if (!letter && c != '.' && c != '-' && c != '_' && c != ':' && c != '%') {
            return false;
        }
    }
    return length > 0;
}

int tn__address_parse(struct tn__address *address, const char *text, char *why, size_t why_size)
{
    tn_assert(address != NULL);
    tn_assert(text != NULL);
    memset(address, 0, sizeof(*address));
    if (strlen(text) > TN_ADDRESS_BYTES_MAX) {
        return refuse(text, "it is too long", why, why_size);
    }
    if (tn__address_is_unix(text)) {
        return refuse(text, "only clients can use a unix socket", why, why_size);
    }
    if (strstr(text, "://") != NULL) {
        return refuse(text, "its scheme is unknown or not allowed here", why, why_size);
    }
    const char *colon = strrchr(text, ':');
    if (colon == NULL) {
        return refuse(text, "the port is missing", why, why_size);
    }
    int32_t port = port_parse(colon + 1);
    if (port < 0) {
        return refuse(text, "the port is not a number from 0 to 65535", why, why_size);
    }
    const char *host = text;
    size_t length = (size_t)(colon - text);
    if (host[0] == '[') {
        if (length < 3 || host[length - 1] != ']') {
            return refuse(text, "the bracket is not closed before the port", why, why_size);
        }
        host += 1;
        length -= 2;
    } else if (memchr(host, ':', length) != NULL) {
        return refuse(text, "an IPv6 address needs brackets", why, why_size);
    }
    if (!host_characters_valid(host, length)) {
        return refuse(text, "the host is missing or has a character that is not allowed", why,
                      why_size);
    }
    memcpy(address->host, host, length);
    char *zone = strstr(address->host, "%25"); /* in a URL, the % before an IPv6 zone is %25 */
    if (zone != NULL && (zone[3] | 0x20) >= 'a' && (zone[3] | 0x20) <= 'z') {
        memmove(zone + 1, zone + 3, strlen(zone + 3) + 1);
    }
    address->port_number = (uint16_t)port;
    struct tn__text digits;
    tn__text_init(&digits, address->port, sizeof(address->port));
    tn__text_add(&digits, "%u", (unsigned)address->port_number);
    return 0;
}

enum tn__scheme tn__address_scheme(const char *text)
{
    static const char *const beginnings[] = {[TN_SCHEME_HTTP] = "http://",
                                             [TN_SCHEME_HTTPS] = "https://",
                                             [TN_SCHEME_UNIX] = "unix://",
                                             [TN_SCHEME_UNIXS] = "unixs://"};
    for (uint32_t i = TN_SCHEME_HTTP; i <= TN_SCHEME_UNIXS; i++) {
        if (strncmp(text, beginnings[i], strlen(beginnings[i])) == 0) {
            return (enum tn__scheme)i;
        }
    }
    return TN_SCHEME_NONE;
}

const char *tn__address_cut_scheme(const char *text)
{
    enum tn__scheme scheme = tn__address_scheme(text);
    return scheme == TN_SCHEME_HTTP || scheme == TN_SCHEME_HTTPS ? strstr(text, "://") + 3 : text;
}

bool tn__address_next(const char **list, struct tn__address *address, enum tn__scheme *scheme)
{
    char one[TN_ADDRESS_BYTES_MAX + 1];
    const char *at = tn__address_cut_scheme(*list);
    size_t length = strcspn(at, ",");
    struct tn__text text;
    tn__text_init(&text, one, sizeof(one));
    tn__text_add(&text, "%.*s", (int)length, at);
    *scheme = tn__address_scheme(*list);
    *list = at + length + (at[length] == ',' ? 1 : 0);
    return tn__address_parse(address, one, NULL, 0) == 0;
}

bool tn__address_append(char list[TN_ADDRESS_BYTES_MAX + 1], const char *more)
{
    bool do_all_fit = true;
    while (*more != '\0') {
        const char *address = tn__address_cut_scheme(more);
        size_t length = strcspn(address, ",");
        size_t used = strlen(list);
        if (used + (used > 0) + length <= TN_ADDRESS_BYTES_MAX) {
            struct tn__text rest;
            tn__text_init(&rest, list + used, TN_ADDRESS_BYTES_MAX + 1 - used);
            tn__text_add(&rest, "%s%.*s", used > 0 ? "," : "", (int)length, address);
        } else {
            do_all_fit = false;
        }
        more = address + length + (address[length] == ',' ? 1 : 0);
    }
    return do_all_fit;
}

bool tn__address_is_unix(const char *text)
{
    return strncmp(text, "unix://", 7) == 0 || strncmp(text, "unixs://", 8) == 0;
}
