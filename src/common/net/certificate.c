/* The steps of making an X.509 certificate. See certificate.h. */
#define _GNU_SOURCE
#include "common/net/certificate.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "common/base/text.h"
#include "common/net/address.h"

#define SERIAL_BITS 127
#define DNS_NAME_BYTES_MAX 253

X509 *tn__certificate_new(EVP_PKEY *key)
{
    X509 *certificate = X509_new();
    BIGNUM *serial = BN_new();
    bool is_made = key != NULL && certificate != NULL && serial != NULL &&
                   BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
                   BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(certificate)) != NULL &&
                   X509_set_version(certificate, X509_VERSION_3) == 1 &&
                   X509_set_pubkey(certificate, key) == 1 &&
                   tn__certificate_add_subject(certificate, "O", "tenure");
    BN_free(serial);
    if (!is_made) {
        X509_free(certificate);
        return NULL;
    }
    return certificate;
}

bool tn__certificate_add_subject(X509 *certificate, const char *field, const char *value)
{
    X509_NAME *name = X509_NAME_dup(X509_get_subject_name(certificate));
    /* The string type is fixed, because Go compares names by their bytes. */
    bool is_added = name != NULL &&
                    X509_NAME_add_entry_by_txt(name, field, V_ASN1_UTF8STRING,
                                               (const uint8_t *)value, -1, -1, 0) == 1 &&
                    X509_set_subject_name(certificate, name) == 1;
    X509_NAME_free(name);
    return is_added;
}

bool tn__certificate_extend(X509 *certificate, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX context = {0};
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_nconf_nid(NULL, &context, nid, value);
    bool is_added = extension != NULL && X509_add_ext(certificate, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return is_added;
}

static bool is_ip_address(const char *host)
{
    struct in6_addr address;
    return inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1;
}

bool tn__certificate_is_host(const char *host)
{
    const char *name = strncmp(host, "*.", 2) == 0 ? host + 2 : host;
    size_t length =
        strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.");
    return is_ip_address(host) || (length > 0 && length <= DNS_NAME_BYTES_MAX && name[0] != '.' &&
                                   name[length] == '\0' && strstr(name, "..") == NULL);
}

/* Append ",DNS:host" or ",IP:host" to `names`, unless it is there. */
static void add_host(struct tn__text *names, const char *host)
{
    char entry[DNS_NAME_BYTES_MAX + 8];
    size_t length = strlen(host);
    length -= host[length - 1] == '.' ? 1 : 0; /* X.509 allows no final dot */
    int size = snprintf(entry, sizeof(entry), ",%s:%.*s", is_ip_address(host) ? "IP" : "DNS",
                        (int)length, host);
    for (const char *at = names->bytes; (at = strstr(at, entry)) != NULL; at += size) {
        if (at[size] == ',' || at[size] == '\0') {
            return;
        }
    }
    tn__text_add(names, "%s", entry);
}

bool tn__certificate_add_hosts(X509 *certificate, const char *hosts)
{
    char bytes[16384];
    struct tn__text names;
    tn__text_init(&names, bytes, sizeof(bytes));
    tn__text_add(&names, ",DNS:localhost,IP:127.0.0.1,IP:::1");
    for (const char *at = hosts; *at != '\0'; at += strspn(at, ",")) {
        char item[512];
        struct tn__address address;
        size_t length = strcspn(at, ",");
        snprintf(item, sizeof(item), "%.*s", (int)length, at);
        at += length;
        char *host = item + (tn__address_cut_scheme(item) - item);
        host[strcspn(host, "/")] = '\0'; /* a URL's path */
        if (!tn__certificate_is_host(host) && tn__address_parse(&address, host, NULL, 0) == 0) {
            host = address.host;
            host[strcspn(host, "%")] = '\0'; /* an IPv6 zone */
        }
        if (tn__certificate_is_host(host)) {
            add_host(&names, host);
        }
    }
    return !names.cut && tn__certificate_extend(certificate, NULL, NID_subject_alt_name, bytes + 1);
}
