/* TLS over buffers: bytes of the wire in, bytes of the program out, and back. No socket is touched.
 *
 * A context holds the certificate that one side shows and the authorities that it trusts. A session
 * is one connection. Both sides must show a certificate. A context without an authority
 * checks none, and asks for none. They use TLS 1.2 or later. The side that
 * connects checks the host in the certificate. The side that accepts learns the member's name from
 * its greeting, and checks the certificate then: tn__tls_made_out_to(). */
#ifndef TN_NET_TLS_H
#define TN_NET_TLS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <tenure/node.h>

#include "common/base/buffer.h"
#include "common/net/derived_keys.h"

struct tn__tls_context;
struct tn__tls;

/* What a port's derived certificate is made from. tls_derived.c has the rules for its sessions. */
struct tn__tls_derived {
    enum tn_derived_tls stage; /* OFF: there is none, and the other fields are not read */
    bool serves_clients;       /* trust the clients' CAs, not the members' */
    bool certificate_optional; /* the other side need not show a certificate */
    const struct tn__derived_keys *keys;
    const char *name; /* these three as for tn__derived_issue_member() */
    const char *hosts;
    int64_t now_s;
};

struct tn__tls_files {
    const char *ca_file; /* NULL: the other side's certificate is not checked */
    const char *certificate_file;
    const char *key_file;
    const char *crl_file;      /* revocation lists, PEM or DER; NULL: none */
    const char *cipher_suites; /* as in struct tn_node_tls; NULL or "": those of OpenSSL */
    uint32_t version_min;      /* as in struct tn_node_options: 12, 13, or 0 for no bound */
    uint32_t version_max;
    struct tn__tls_derived derived; /* with it, the files may be NULL */
};

/* Does this library have the cipher suite with this name? */
bool tn__tls_has_cipher_suite(const char *name);

/* Write a new key and a certificate that it has signed, to `key_file` and `certificate_file`. The
 * certificate is for this machine's loopback names, and for the hosts in `addresses`: "HOST:PORT"
 * or URLs, with commas. Errors: TN_ERROR_TLS, with the cause in `why`. */
int tn__tls_sign_own(const struct tn__tls_files *files, const char *addresses, uint32_t years,
                     char *why, size_t why_size);

/* Read the files. `why` names the file and the cause. Errors: TN_ERROR_TLS, TN_ERROR_NO_MEMORY. */
int tn__tls_context_open(struct tn__tls_context **context, const struct tn__tls_files *files,
                         char *why, size_t why_size);
void tn__tls_context_close(struct tn__tls_context *context);

/* Put a context that was just opened in the place of one in use, and close the former one. New
 * sessions use the new files. Sessions that exist go on with the former, but tn__tls_read() and
 * tn__tls_write() end those whose certificate is in the new revocation list. */
void tn__tls_context_replace(struct tn__tls_context *context, struct tn__tls_context *fresh);

/* Does the port serve plain connections: has it no context, or only derived certificates that are
 * not required yet? */
bool tn__tls_context_is_optional(const struct tn__tls_context *context);

/* Does this member dial with its derived certificate? NULL: no. */
bool tn__tls_context_prefers_derived(const struct tn__tls_context *context);

/* Does a CA file show who the other side is? Not without a context, or without that file. */
bool tn__tls_context_checks(const struct tn__tls_context *context);

/* Can one CA's certificates be valid in both contexts? Yes if both trust one key, or if a CA of one
 * descends from a CA of the other, by certificates in their files. Two intermediate CAs of one root
 * are separate, unless a context trusts that root. Also yes if memory is short. */
bool tn__tls_contexts_share_ca(const struct tn__tls_context *a, const struct tn__tls_context *b);

/* Seconds until this side's certificate expires; negative: it has expired. */
int64_t tn__tls_context_left_s(const struct tn__tls_context *context);

/* A certificate that expires sooner than this is worth a warning. */
#define TN_TLS_EXPIRY_DAYS 30

/* Has this side's certificate expired, or does it or one of its CAs expire soon? NULL: no. */
bool tn__tls_context_expires_soon(const struct tn__tls_context *context);

/* Write what an operator should know of files that can be used: a certificate that expires soon, a
 * key that all users can read, a revocation list that is out of date. False: nothing. */
bool tn__tls_context_remark(const struct tn__tls_context *context,
                            const struct tn__tls_files *files, char *text, size_t text_size);

/* A session, which ends before its context: with `host` the dialling side, which checks that the
 * certificate is made out to it; with NULL the accepting side. Each call on the session appends
 * its bytes for the wire to `output`, which grows by realloc(). NULL is returned when memory is
 * short. */
struct tn__tls *tn__tls_open(struct tn__tls_context *context, const char *host,
                             struct tn__buffer *output);
void tn__tls_close(struct tn__tls *tls);

/* Is the handshake done, so that plain bytes may flow? */
bool tn__tls_ready(const struct tn__tls *tls);

/* Has a derived CA of this port verified the other side? No for NULL, and during the handshake. */
bool tn__tls_is_derived(const struct tn__tls *tls);

/* The id of such a client's certificate, and its end in seconds since 1970. 0: it has none. */
void tn__tls_derived_terms(const struct tn__tls *tls, uint64_t *id, uint64_t *expires_at);

/* Drive the handshake: called first by the dialling side, and after bytes were fed. Returns 0, or
 * TN_ERROR_TLS or TN_ERROR_NO_MEMORY with the cause in `why`. */
int tn__tls_greet(struct tn__tls *tls, char *why, size_t why_size);

/* Lend bytes that came from the wire. They must stay until tn__tls_keep_input(), which copies those
 * that were not read. Errors of both: TN_ERROR_NO_MEMORY. */
int tn__tls_feed(struct tn__tls *tls, const uint8_t *bytes, size_t length);
int tn__tls_keep_input(struct tn__tls *tls);

/* Take up to `size` plain bytes: how many, 0 when there are none for now, TN_ERROR_CLOSED when the
 * other side has said goodbye, or an error as of tn__tls_greet(). */
int tn__tls_read(struct tn__tls *tls, uint8_t *bytes, size_t size, char *why, size_t why_size);

/* Give plain bytes for the wire; all are taken. Precondition: ready.
 * Errors: as of tn__tls_greet(). */
int tn__tls_write(struct tn__tls *tls, const uint8_t *bytes, size_t length, char *why,
                  size_t why_size);

/* The name of the other side: the common name of its certificate, else the first DNS name; "" if it
 * showed no certificate, or one without either. 256 bytes hold every name. */
void tn__tls_subject(const struct tn__tls *tls, char *text, size_t text_size);

/* The last common name of that certificate, which is the one that Go reads; "": there is none. */
void tn__tls_common_name(const struct tn__tls *tls, char *text, size_t text_size);

/* Is the other side's certificate for `host` or for the member `name`? For `host`, see
 * tls_trust.h. For `name`, an alternative name or the common name counts. One of the two may be
 * "". Without a certificate: no. */
bool tn__tls_made_out_to(const struct tn__tls *tls, const char *host, const char *name);

/* The names in the other side's certificate, as text: "n1 (DNS:a.example, IP:10.0.0.1)". It is cut
 * to the buffer, and every byte is printable. "nobody": there is no certificate. */
void tn__tls_names(const struct tn__tls *tls, char *text, size_t text_size);

#endif
