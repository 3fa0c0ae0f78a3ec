/* The user of a call, and logins. Users and roles are in the store's state (server/kv/kv_auth.h).
 *
 *     request with a token --> known here? --yes--> serve
 *                                   '--no--> read the latest state --> known now? --yes--> serve
 *                                                                           '--no--> refuse
 *
 * The second look is for members that are a little behind: another member may have given the token
 * a moment ago.
 *
 * Only one member knows that a token is in use. So it hands out a successor with a later end, which
 * all members accept. The successor has the same user, `since` and secret. So each change that ends
 * a token ends its successors, too, even one from a member that lags. */
#include "server/service/etcd_internal.h"

#include <string.h>

#include "common/base/assert.h"
#include "server/service/etcd_secret.h"
#include "server/kv/kv_certificates.h"

/* ---- The user of a call ---------------------------------------------------------------------- */

static bool matches_login(struct tn__service *service, const struct tn__etcd_token *token,
                          const struct tn__kv_login *login)
{
    return token->since == login->since && login->secret_tag != 0 &&
           TN__HOST_WITH(service, accept_token, token, login->secret);
}

/* Is the token valid, as far as this member knows? `is_on`: is authentication on? */
static bool is_valid_token(struct tn__service *service, const struct tn__etcd_token *token,
                           bool *is_on)
{
    struct tn__kv_login login;
    tn_assert(token->user_bytes <= sizeof(token->user));
    tn__etcd_lock(service);
    *is_on = tn__kv_login(service->kv, (struct tn__span){token->user, token->user_bytes}, &login);
    tn__etcd_unlock(service);
    return *is_on && matches_login(service, token, &login);
}

/* Take the user of the token. False: it is not valid. */
static bool take_user(struct tn__etcd_call *call, const struct tn__etcd_token *token, bool *is_on)
{
    tn_assert(call->client.user.count == 0);
    bool is_valid = is_valid_token(call->service, token, is_on);
    if (is_valid) {
        call->client.user = (struct tn__span){token->user, token->user_bytes};
        call->client.since = token->since;
    }
    return is_valid;
}

struct tn__span tn__etcd_user_of_token(struct tn__service *service, const char *text,
                                       struct tn__etcd_token *token)
{
    bool is_on;
    bool is_valid = service->is_open && TN__HOST_WITH(service, read_token, text, token) &&
                    is_valid_token(service, token, &is_on);
    return is_valid ? (struct tn__span){token->user, token->user_bytes} : (struct tn__span){0};
}

bool tn__etcd_refresh_token(struct tn__service *service, const struct tn__etcd_asker *asker,
                            char text[TN_ETCD_TOKEN_BYTES_MAX + 1])
{
    struct tn__etcd_token token;
    struct tn__kv_login login;
    uint64_t half = (service->options.login_ns / TN_SECOND + 1) / 2;
    if (!service->is_open || service->options.host->date == NULL ||
        !TN__HOST_WITH(service, read_token, asker->token, &token) ||
        token.end > TN__HOST(service, date) + half || tn__etcd_brief_view(service).has_halted) {
        return false;
    }
    tn__etcd_lock(service);
    bool is_on = tn__kv_login(service->kv, (struct tn__span){token.user, token.user_bytes}, &login);
    bool is_revoked =
        asker->certificate.user.count > 0 && !tn__kv_accepts(service->kv, &asker->certificate);
    tn__etcd_unlock(service);
    return is_on && !is_revoked && matches_login(service, &token, &login) &&
           TN__HOST_WITH(service, write_token, &token, login.secret, text);
}

void tn__etcd_find_user(struct tn__etcd_call *call)
{
    bool is_on;
    const struct tn__etcd_token *token = call->detail;
    tn_assert(token != NULL);
    call->detail = NULL;
    if (take_user(call, token, &is_on) || !is_on) {
        tn__etcd_serve_route(call);
    } else if (call->route->serve == tn__etcd_lease_keep_alive && call->certified_user != NULL &&
               call->certified_user[0] != '\0') {
        /* Patroni does not log in again for a renewal, and would lose its lease. */
        call->token = NULL;
        tn__etcd_serve_user(call);
    } else {
        tn__etcd_fail(call, TN_ETCD_ERROR_INVALID_TOKEN);
    }
}

void tn__etcd_serve_user(struct tn__etcd_call *call)
{
    bool is_on;
    tn_assert(call->state == TN_ETCD_SERVED && call->client.user.count == 0);
    /* A call, such as a watch, may outlast `auth disable`. */
    call->client.needs_auth = call->policy.is_strict && tn__etcd_needs_user(call);
    bool has_token = call->token != NULL && call->token[0] != '\0';
    if (!has_token || ((call->route->traits & TN_ETCD_OPEN) != 0 && !tn__etcd_needs_user(call))) {
        const char *name = call->certified_user != NULL ? call->certified_user : "";
        size_t count = strlen(name);
        if (count <= TN_KV_USER_BYTES_MAX) {
            call->client.user = (struct tn__span){(const uint8_t *)name, count};
        }
        tn__etcd_serve_route(call);
        return;
    }
    struct tn__etcd_token *token = tn__arena_take(&call->arena, sizeof(*token));
    if (token == NULL) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_LARGE);
    } else if (TN__HOST_WITH(call->service, read_token, call->token, token) &&
               take_user(call, token, &is_on)) {
        tn__etcd_serve_route(call);
    } else {
        call->detail = token;
        tn__etcd_await_latest(call, TN_ETCD_FINDS_USER);
    }
}

/* ---- The right of a call --------------------------------------------------------------------- */

bool tn__etcd_needs_user(const struct tn__etcd_call *call)
{
    return tn__access_decide(call->route->right, call->policy, TN_USER_UNCHECKED) ==
           TN_ACCESS_CHECK_USER;
}

/* The caller of this function and the next one holds the store's lock. */
static bool may_write_durable_keys(const struct tn__etcd_call *call)
{
    uint8_t from[TN_LOCK_NAME_BYTES_MAX + 1];
    uint8_t end[TN_LOCK_NAME_BYTES_MAX + 1];
    size_t count = call->lock_name.count;
    if (count >= sizeof(from)) {
        return false;
    }
    memcpy(from, call->lock_name.at, count);
    memcpy(end, call->lock_name.at, count);
    from[count] = '/';
    end[count] = '/' + 1;
    const struct tn__etcd_delete_range_request keys = {.key = {from, count + 1},
                                                       .range_end = {end, count + 1}};
    return tn__kv_may_run(call->service->kv, &call->client, TN_KV_DELETE_RANGE, &keys) ==
           TN_ETCD_ERROR_NONE;
}

static bool may_write_lock_key(const struct tn__etcd_call *call)
{
    const struct tn__etcd_put_request put = {.key = call->lock_name};
    return put.key.count == 0 ||
           tn__kv_may_run(call->service->kv, &call->client, TN_KV_PUT, &put) ==
               TN_ETCD_ERROR_NONE ||
           (call->policy.is_kind_check && may_write_durable_keys(call));
}

static enum tn__access_user classify_user(const struct tn__etcd_call *call)
{
    struct tn__kv_login login;
    tn_assert(call->service->is_open);
    tn__etcd_lock(call->service);
    bool is_on = tn__kv_login(call->service->kv, call->client.user, &login);
    enum tn__etcd_error error = tn__kv_may_administer(call->service->kv, &call->client);
    bool may_lock = may_write_lock_key(call);
    tn__etcd_unlock(call->service);
    return !is_on                                 ? TN_USER_AUTH_OFF
           : error == TN_ETCD_ERROR_NONE          ? TN_USER_ROOT
           : error == TN_ETCD_ERROR_USER_EMPTY    ? TN_USER_ANONYMOUS
           : error == TN_ETCD_ERROR_INVALID_TOKEN ? TN_USER_STALE
           : !login.is_known                      ? TN_USER_UNKNOWN
           : may_lock                             ? TN_USER_ORDINARY
                                                  : TN_USER_NO_LOCK_KEY;
}

bool tn__etcd_may_acquire(struct tn__service *service, const struct tn__kv_client *client,
                          struct tn__access_policy policy, struct tn__span name)
{
    struct tn__etcd_call call = {.service = service, .client = *client};
    policy.expects_auth = true; /* the store decides */
    call.lock_name = tn__access_needs_lock_key(TN_RIGHT_ACQUIRE, policy) ? name : call.lock_name;
    return tn__access_decide(TN_RIGHT_ACQUIRE, policy, classify_user(&call)) == TN_ACCESS_GRANTED;
}

bool tn__etcd_needs_certificate(const struct tn__etcd_call *call)
{
    return call->client.certificate.user.count > 0 &&
           (call->route->right != TN_RIGHT_PUBLIC || call->route->serve == tn__etcd_authenticate);
}

bool tn__etcd_is_revoked(const struct tn__etcd_call *call)
{
    if (call->client.certificate.user.count == 0) {
        return false;
    }
    tn__etcd_lock(call->service);
    bool counts = tn__kv_accepts(call->service->kv, &call->client.certificate);
    tn__etcd_unlock(call->service);
    return !counts;
}

/* A missing user, and authentication that is off, are the better explanations. */
static enum tn__access_verdict check_certificate(const struct tn__etcd_call *call,
                                                 enum tn__access_verdict verdict)
{
    bool is_explained = verdict == TN_ACCESS_NO_LOGIN || verdict == TN_ACCESS_AUTH_OFF;
    return !is_explained && tn__etcd_is_revoked(call) ? TN_ACCESS_REVOKED : verdict;
}

enum tn__access_verdict tn__etcd_access(const struct tn__etcd_call *call)
{
    enum tn__access_verdict verdict =
        tn__access_decide(call->route->right, call->policy,
                          tn__etcd_needs_user(call) ? classify_user(call) : TN_USER_UNCHECKED);
    return tn__etcd_needs_certificate(call) ? check_certificate(call, verdict) : verdict;
}

enum tn__access_verdict tn__etcd_check_access(struct tn__service *service, enum tn__right right,
                                              struct tn__access_policy policy,
                                              const struct tn__etcd_asker *asker)
{
    if (!service->is_open) {
        return TN_ACCESS_CHECK_USER;
    }
    struct tn__etcd_call call = {.service = service,
                                 .policy = policy,
                                 .lock_name = asker->lock_name,
                                 .client.certificate = asker->certificate};
    struct tn__etcd_token token;
    bool is_on;
    bool is_stale = false;
    if (asker->token[0] == '\0') {
        bool fits = strlen(asker->certified_user) <= TN_KV_USER_BYTES_MAX;
        call.client.user = tn__span_of(fits ? asker->certified_user : "");
    } else if (!TN__HOST_WITH(service, read_token, asker->token, &token)) {
        is_stale = true;
    } else if (asker->was_admitted) {
        call.client.user = (struct tn__span){token.user, token.user_bytes};
    } else {
        is_stale = !take_user(&call, &token, &is_on);
    }
    enum tn__access_user user = classify_user(&call);
    user = is_stale && user != TN_USER_AUTH_OFF ? TN_USER_STALE : user;
    user = user == TN_USER_AUTH_OFF && policy.expects_auth ? TN_USER_UNCHECKED : user;
    return check_certificate(&call, tn__access_decide(right, policy, user));
}

void tn__etcd_deny(struct tn__etcd_call *call, enum tn__access_verdict verdict)
{
    uint32_t unauthenticated = tn__etcd_error_code(TN_ETCD_ERROR_INVALID_TOKEN);
    tn_assert(verdict != TN_ACCESS_GRANTED && verdict != TN_ACCESS_CHECK_USER);
    call->denial = verdict;
    if (verdict == TN_ACCESS_AUTH_OFF && call->policy.is_strict) {
        tn__etcd_refuse(call, unauthenticated,
                        "only the certificate \"root\" has rights while authentication is off. On "
                        "a member, tenure cert makes a user with rights, and turns it on");
    } else if (verdict == TN_ACCESS_AUTH_OFF) {
        tn__etcd_refuse(call, unauthenticated,
                        "this member runs with --require-login, but authentication is off. Run: "
                        "tenure user add root; tenure user grant root root; tenure auth enable");
    } else if (verdict == TN_ACCESS_NO_LOGIN && call->policy.requires_login) {
        tn__etcd_log_denial(call, call->account.key);
        /* etcd's text, by which its clients know to log in, with the code of HTTP status 401. */
        tn__etcd_refuse(call, unauthenticated, tn__etcd_error_text(TN_ETCD_ERROR_USER_EMPTY));
    } else {
        tn__etcd_fail(call, verdict == TN_ACCESS_NO_LOGIN      ? TN_ETCD_ERROR_USER_EMPTY
                            : verdict == TN_ACCESS_STALE_LOGIN ? TN_ETCD_ERROR_INVALID_TOKEN
                                                               : TN_ETCD_ERROR_PERMISSION_DENIED);
    }
}

bool tn__etcd_authorize(struct tn__etcd_call *call)
{
    enum tn__access_verdict verdict = tn__etcd_access(call);
    if (verdict != TN_ACCESS_GRANTED) {
        tn__etcd_deny(call, verdict);
    }
    return verdict == TN_ACCESS_GRANTED;
}

/* ---- Passwords ------------------------------------------------------------------------------- */

/* Have take_hash() of the family run with the outcome. `hash` "": make one. */
static void ask_password(struct tn__etcd_call *call, struct tn__span text, const char *hash,
                         const struct tn__etcd_family *family)
{
    tn_assert(call->state == TN_ETCD_SERVED && family->take_hash != NULL);
    call->family = family;
    if (text.count > TN_PASSWORD_BYTES_MAX ||
        (text.count > 0 && memchr(text.at, '\0', text.count) != NULL)) {
        tn__etcd_fail(call, TN_ETCD_ERROR_AUTH_FAILED);
    } else if (TN__HOST_WITH(call->service, hash_password, call, text, hash)) {
        call->state = TN_ETCD_HASHES;
        call->ask.begun_at = call->service->now;
    } else {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_MANY_REQUESTS);
    }
}

/* ---- Logins ---------------------------------------------------------------------------------- */

/* The user as it was when the password was sent. An import may change the hash and keep `since`. */
struct checked_login {
    uint64_t since;
    char hash[TN_KV_HASH_BYTES_MAX + 1];
};

static void give_token(struct tn__etcd_call *call, bool succeeded, const char *hash)
{
    (void)hash;
    const struct checked_login *checked = call->detail;
    const struct tn__etcd_authenticate_request *request = call->request;
    struct tn__etcd_header header;
    struct tn__kv_login login;
    char text[TN_ETCD_TOKEN_BYTES_MAX + 1];
    tn__etcd_lock(call->service);
    bool is_on = tn__kv_login(call->service->kv, request->name, &login);
    tn__etcd_header(call->service, &header);
    tn__etcd_unlock(call->service);
    struct tn__etcd_token token = {.since = login.since};
    /* Without a hash to compare with, one was made: that takes as long, so that no client can find
     * out by the time which users there are. */
    bool is_right = is_on && succeeded && login.hash[0] != '\0' && login.since == checked->since &&
                    tn__span_compare(tn__span_of(login.hash), tn__span_of(checked->hash)) == 0;
    if (is_right && login.secret_tag == 0) {
        tn__etcd_await_secret(call);
        return;
    }
    if (is_right) {
        tn_assert(request->name.count <= sizeof(token.user)); /* the store has this user */
        token.user_bytes = (uint32_t)request->name.count;
        memcpy(token.user, request->name.at, request->name.count);
    }
    if (is_right && TN__HOST_WITH(call->service, write_token, &token, login.secret, text)) {
        struct tn__etcd_authenticate_response response = {
            .header = &header, .token = {(const uint8_t *)text, strlen(text)}};
        tn__etcd_answer(call, &tn__etcd_authenticate_response_type, &response);
    } else {
        tn__etcd_fail(call, TN_ETCD_ERROR_AUTH_FAILED);
    }
}

/* The password was right, and the store has got a secret. */
static void take_secret(struct tn__etcd_call *call, void *response)
{
    (void)response;
    give_token(call, true, "");
}

static const struct tn__etcd_family login_family = {.take_hash = give_token,
                                                    .take_response = take_secret};

void tn__etcd_authenticate(struct tn__etcd_call *call)
{
    const struct tn__etcd_authenticate_request *request = call->request;
    struct tn__kv_login login;
    tn__etcd_lock(call->service);
    bool is_on = tn__kv_login(call->service->kv, request->name, &login);
    tn__etcd_unlock(call->service);
    struct checked_login *checked = tn__arena_take(&call->arena, sizeof(*checked));
    if (!is_on) {
        tn__etcd_fail(call, TN_ETCD_ERROR_AUTH_NOT_ENABLED);
    } else if (checked == NULL) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_LARGE);
    } else {
        checked->since = login.since;
        memcpy(checked->hash, login.hash, strlen(login.hash) + 1);
        call->detail = checked;
        ask_password(call, request->password, login.hash, &login_family);
    }
}

/* ---- Changes --------------------------------------------------------------------------------- */

static void change_auth(struct tn__etcd_call *call, enum tn__kv_command command)
{
    tn_assert(call->route->right == TN_RIGHT_USERS);
    tn__etcd_execute(call, command);
}

/* The log gets the hash, and never the password. */
static void propose_user(struct tn__etcd_call *call, bool succeeded, const char *hash)
{
    (void)succeeded; /* else the hash is empty, and no password matches it */
    struct tn__etcd_user_add_request *request = call->request;
    request->password = (struct tn__span){0};
    request->hashed_password = tn__span_of(hash);
    change_auth(call, TN_KV_USER_ADD);
}

static void set_password(struct tn__etcd_call *call, bool succeeded, const char *hash)
{
    (void)succeeded; /* else the hash is empty, and no password matches it */
    struct tn__etcd_user_change_password_request *request = call->request;
    request->password = (struct tn__span){0};
    request->hashed_password = tn__span_of(hash);
    change_auth(call, TN_KV_USER_CHANGE_PASSWORD);
}

static const struct tn__etcd_family new_user_family = {.take_hash = propose_user};
static const struct tn__etcd_family new_password_family = {.take_hash = set_password};

void tn__etcd_user_add(struct tn__etcd_call *call)
{
    struct tn__etcd_user_add_request *request = call->request;
    bool has_password = request->options == NULL || !request->options->no_password;
    if (has_password) {
        ask_password(call, request->password, "", &new_user_family);
    } else {
        request->password = (struct tn__span){0};
        request->hashed_password = (struct tn__span){0};
        change_auth(call, TN_KV_USER_ADD);
    }
}

void tn__etcd_user_change_password(struct tn__etcd_call *call)
{
    const struct tn__etcd_user_change_password_request *request = call->request;
    ask_password(call, request->password, "", &new_password_family);
}

void tn__etcd_auth_enable(struct tn__etcd_call *call)
{
    struct tn__kv_enabling *request = tn__arena_take(&call->arena, sizeof(*request));
    uint8_t *secret = tn__arena_take(&call->arena, TN_KV_SECRET_BYTES);
    if (request == NULL || secret == NULL || !TN__HOST_WITH(call->service, draw_secret, secret)) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_MANY_REQUESTS);
        return;
    }
    request->secret = (struct tn__span){secret, TN_KV_SECRET_BYTES};
    call->request = request;
    change_auth(call, TN_KV_AUTH_ENABLE);
}

/* ---- Looking --------------------------------------------------------------------------------- */

/* Answer, and release the store's lock: the response points into the store. Like all responses it
 * begins with the header. */
static void end_look(struct tn__etcd_call *call, enum tn__etcd_error error,
                     const struct tn__etcd_type *type, struct tn__etcd_header **response)
{
    struct tn__etcd_header header;
    tn_assert(call->service->is_held && (call->route->traits & TN_ETCD_LATEST) != 0);
    tn__etcd_header(call->service, &header);
    *response = &header;
    if (error == TN_ETCD_ERROR_NONE) {
        tn__etcd_answer(call, type, response);
    } else {
        tn__etcd_fail(call, error);
    }
    *response = NULL;
    tn__etcd_unlock(call->service);
}

void tn__etcd_auth_status(struct tn__etcd_call *call)
{
    struct tn__etcd_auth_status_response response;
    tn__etcd_lock(call->service);
    tn__kv_auth_status(call->service->kv, &call->arena, &response);
    end_look(call, TN_ETCD_ERROR_NONE, &tn__etcd_auth_status_response_type, &response.header);
}

void tn__etcd_user_get(struct tn__etcd_call *call)
{
    struct tn__etcd_user_response response = {0};
    tn__etcd_lock(call->service);
    enum tn__etcd_error error =
        tn__kv_user_get(call->service->kv, &call->client, call->request, &call->arena, &response);
    end_look(call, error, &tn__etcd_user_response_type, &response.header);
}

void tn__etcd_user_list(struct tn__etcd_call *call)
{
    struct tn__etcd_users_response response = {0};
    tn__etcd_lock(call->service);
    enum tn__etcd_error error =
        tn__kv_user_list(call->service->kv, &call->client, &call->arena, &response);
    end_look(call, error, &tn__etcd_users_response_type, &response.header);
}

void tn__etcd_certificate_list(struct tn__etcd_call *call)
{
    struct tn__kv_certificates_response response = {0};
    tn__etcd_lock(call->service);
    enum tn__etcd_error error =
        tn__kv_certificate_list(call->service->kv, &call->client, &call->arena, &response);
    end_look(call, error, &tn__kv_certificates_response_type, &response.header);
}

void tn__etcd_role_get(struct tn__etcd_call *call)
{
    struct tn__etcd_role_response response = {0};
    tn__etcd_lock(call->service);
    enum tn__etcd_error error =
        tn__kv_role_get(call->service->kv, &call->client, call->request, &call->arena, &response);
    end_look(call, error, &tn__etcd_role_response_type, &response.header);
}

void tn__etcd_role_list(struct tn__etcd_call *call)
{
    struct tn__etcd_user_response response = {0};
    tn__etcd_lock(call->service);
    enum tn__etcd_error error =
        tn__kv_role_list(call->service->kv, &call->client, &call->arena, &response);
    end_look(call, error, &tn__etcd_user_response_type, &response.header);
}
