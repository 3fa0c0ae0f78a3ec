/* Explains why a client was denied access where certificates are derived: whether its certificate,
 * the name in it, its user or a right is missing. etcd's clients compare the texts of errors, so
 * for etcd's API the explanation goes to the member's log. */
#include "server/service/etcd_internal.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/base/plain.h"
#include "common/base/text.h"

#define DENIAL_QUIET_NS (10 * TN_SECOND)
#define DENIAL_NAME_BYTES 100U

static void add_denied_name(struct tn__text *text, const char *lead, struct tn__span name)
{
    char shown[DENIAL_NAME_BYTES];
    (void)tn__plain_escape((const char *)name.at, name.count, shown, sizeof(shown));
    tn__text_add(text, "%s \"%s\"", lead, shown);
}

static void explain_login(const struct tn__etcd_call *call, struct tn__text *text)
{
    if (call->client.user.count == 0) {
        tn__text_add(text, call->policy.is_derived ? "the client's certificate has no name"
                                                   : "the client has shown no certificate, and has "
                                                     "not logged in with a password (--user NAME)");
    } else if (call->client.certificate.user.count > 0) {
        add_denied_name(text, "there is no user", call->client.user);
        tn__text_add(text, ", and deleting a user revokes its certificates");
    } else {
        add_denied_name(text, "the certificate is valid, but there is no user", call->client.user);
    }
    tn__text_add(text, ". On a member, tenure cert makes a user with rights and its certificate");
}

static void explain_revocation(const struct tn__kv_credential *certificate, struct tn__text *text)
{
    if (certificate->id != 0) {
        tn__text_add(text, "the certificate %016llx", (unsigned long long)certificate->id);
        add_denied_name(text, " of", certificate->user);
        tn__text_add(text, " is revoked, or is newer than a restored backup");
    } else {
        add_denied_name(text, "the certificate of", certificate->user);
        tn__text_add(text, " has no id, and is revoked or from an older tenure cert");
    }
    tn__text_add(text, ". On a member, tenure cert makes a new one");
}

void tn__etcd_explain_denial(const struct tn__etcd_call *call, struct tn__span key,
                             struct tn__text *text)
{
    if (call->denial == TN_ACCESS_NO_LOGIN) {
        explain_login(call, text);
        return;
    }
    if (call->denial == TN_ACCESS_REVOKED) {
        explain_revocation(&call->client.certificate, text);
        return;
    }
    add_denied_name(text, "user", call->client.user);
    if (call->denial == TN_ACCESS_NOT_ROOT) {
        tn__text_add(text, " lacks the role root");
    } else if (call->denial == TN_ACCESS_NO_LOCK_KEY) {
        add_denied_name(text, " lacks the right to write the key", key);
        tn__text_add(text, ", which this lock needs");
    } else if (key.count > 0) {
        add_denied_name(text, " lacks a right for this request, whose first key is", key);
    } else {
        tn__text_add(text, " lacks a right for this request");
    }
    tn__text_add(text, ". On a member, tenure cert gives rights");
}

/* Clients retry. So a user's denials of one method are logged once in DENIAL_QUIET_NS. */
static bool is_denial_due(const struct tn__etcd_call *call)
{
    struct tn__service *service = call->service;
    uint64_t kind = (uint64_t)tn__etcd_route_place(call->route) << 8 | call->denial;
    uint64_t hash = XXH3_64bits_withSeed(call->client.user.at, call->client.user.count, kind);
    tn_time *quiet_until = &service->denials_quiet_until[hash % TN_ETCD_DENIAL_BUCKETS];
    if (service->now < *quiet_until) {
        return false;
    }
    *quiet_until = service->now + DENIAL_QUIET_NS;
    return true;
}

void tn__etcd_log_denial(const struct tn__etcd_call *call, struct tn__span key)
{
    if (!tn__access_explains(call->policy) || call->route == NULL || call->route->method == NULL ||
        !is_denial_due(call)) {
        return;
    }
    char line[512];
    struct tn__text text;
    tn__text_init(&text, line, sizeof(line));
    tn__text_add(&text, "%s is denied to client %s: ", call->route->method,
                 call->account.origin.address);
    if (tn__access_decide(call->route->right, call->policy, TN_USER_UNCHECKED) ==
        TN_ACCESS_NOT_IN_FILE) {
        tn__text_add(&text, "the permission file does not give it \"locks\": [\"\"]");
    } else {
        tn__etcd_explain_denial(call, key, &text);
    }
    TN__HOST_WITH(call->service, log, true, line);
}
