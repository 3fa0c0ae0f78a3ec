/* Telling programs from web pages. Pure.
 *
 * A page may send simple requests to any address without asking the browser's user, also to a
 * server on the user's own machine. The answer stays hidden from the page, but the request has its
 * effect. Two headers give such requests away, because a page cannot set them:
 *
 *   Origin  the site that the page is from. Only a page from this very server may call it.
 *   Host    the name that the browser has looked up. A site can let its own name point to 127.0.0.1
 *           ("DNS rebinding"). Then Origin and Host are equal, but the name is the site's.
 *
 * A proxy may replace Host, so that the server's own page seems foreign. That page sends the header
 * X-Requested-With. A browser sends it to another site only after a preflight request, which this
 * server never grants. It does not rule out a rebinding to the proxy, so it only allows reading.
 */
#ifndef TN_HTTP_ORIGIN_H
#define TN_HTTP_ORIGIN_H

#include <stdbool.h>
#include <stddef.h>

/* Is `origin` ("http://a:1") the server that the request was sent to, `host` ("a:1")? False for
 * "null", which pages without a site of their own send. */
bool tn__http_origin_is_host(const char *origin, const char *host);

/* Length of the host's name or address in "a:1", "127.0.0.1:1" or "[::1]:1", without the port. */
size_t tn__http_host_length(const char *host);

/* Can no site have this host for its name? True of addresses in digits, and of names without a dot,
 * like "localhost" and those of machines in a hosts file. */
bool tn__http_host_is_local(const char *host);

/* Is the host, without its port, a name of this comma-separated list? An item is a name,
 * "NAME:PORT" or a URL. Capitals and small letters are the same. */
bool tn__http_host_is_among(const char *host, const char *list);

struct tn__http_caller {
    bool is_plain; /* with TLS, the browser has checked the name against the certificate */
    bool has_origin;
    bool is_on_loopback;
    /* A POST to etcd's API. A browser sends Origin with each POST. So without it, Host may be
     * whatever a proxy has passed on. */
    bool is_etcd_post;
    /* It has the header Sec-Tenure-Client. No web page can send a header that begins with Sec-. */
    bool is_program;
};

/* If a site could have the request's Host for its name, must that be a name of this server? */
bool tn__http_needs_own_name(const struct tn__http_caller *caller);

#endif
