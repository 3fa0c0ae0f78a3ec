/* The invariant checker of the simulated etcd server: logins and permissions. The clients use only
 * the few users and permissions that service_judge.h describes, so a few fields of struct
 * tn__judged_state model them. */
#include <string.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "server/kv/kv_secret.h"
#include "server/service/etcd_internal.h"
#include "server/kv/kv_certificates.h"
#include "sim/judges/service_judge_internal.h"

static bool is_user(struct tn__span name)
{
    return tn__span_compare(name, tn__span_of(TN_SIM_USER)) == 0;
}

static void set_password(struct tn__judged_state *state, struct tn__span name, struct tn__span hash)
{
    if (is_user(name)) {
        state->password = hash.count == 2 && hash.at[0] == TN_WORLD_HASH_MARK ? hash.at[1] : 0;
        state->passwords++;
        state->logins++;
    }
}

static void set_secret(struct tn__judged_state *state, struct tn__span secret, uint64_t tag)
{
    state->secret = secret.count > 0 ? tn__get_u64(secret.at) : 0;
    state->secret_tag = tag;
    state->logins++;
}

/* Call this before `state->has_auth` changes. */
static void change_secret(struct tn__service_judge *judge, uint32_t command, const void *request)
{
    struct tn__judged_state *state = &judge->states[judge->last];
    const struct tn__kv_new_secret *picked = request;
    if (command == TN_KV_AUTH_ENABLE && !state->has_auth) {
        set_secret(state, ((const struct tn__kv_enabling *)request)->secret, 0);
    } else if (command == TN_KV_NEW_SECRET &&
               !(picked->keeps_equal_tag && picked->tag == state->secret_tag)) {
        judge->world->counts.served[TN_SERVED_NEW_SECRET] += state->secret_tag != 0;
        set_secret(state, picked->secret, picked->tag);
    } else if (command == TN_KV_RAISE) {
        set_secret(state, (struct tn__span){0}, 0);
    }
}

static bool has_signed(const struct tn__judged_state *state, uint64_t secret)
{
    return state->has_auth && state->secret == secret && state->secret_tag != 0;
}

void tn__judge_rights_changed(struct tn__service_judge *judge, uint32_t command,
                              const void *request)
{
    struct tn__judged_state *state = &judge->states[judge->last];
    const struct tn__etcd_user_add_request *added = request;
    const struct tn__etcd_user_change_password_request *changed = request;
    const struct tn__etcd_role_grant_permission_request *granted = request;
    const struct tn__kv_certificate *certificate = request;
    bool shows_password = (command == TN_KV_USER_ADD && added->password.count > 0) ||
                          (command == TN_KV_USER_CHANGE_PASSWORD && changed->password.count > 0);
    change_secret(judge, command, request);
    if (shows_password) {
        tn__world_object(judge->world, TN_WORLD_NONE, "rights", "the log has a password");
    } else if (command == TN_KV_AUTH_ENABLE || command == TN_KV_AUTH_DISABLE) {
        state->has_auth = command == TN_KV_AUTH_ENABLE;
    } else if (command == TN_KV_USER_ADD) {
        set_password(state, added->name, added->hashed_password);
    } else if (command == TN_KV_CERTIFICATE_ISSUE) {
        state->certificates |= UINT64_C(1) << certificate->id;
    } else if (command == TN_KV_CERTIFICATE_REVOKE) {
        state->certificates &= ~(UINT64_C(1) << certificate->id);
        state->revoked |= UINT64_C(1) << certificate->id;
    } else if (command == TN_KV_USER_CHANGE_PASSWORD) {
        set_password(state, changed->name, changed->hashed_password);
    } else if (command == TN_KV_ROLE_GRANT_PERMISSION) {
        state->is_granted |= tn__judged_need_of(granted->perm->key) == TN_NEED_GUARDED;
        state->has_basic_permission |= tn__judged_need_of(granted->perm->key) == TN_NEED_USER;
    } else if (command == TN_KV_USER_GRANT_ROLE) {
        state->has_role |=
            is_user(((const struct tn__etcd_user_grant_role_request *)request)->user);
    } else if (command == TN_KV_USER_REVOKE_ROLE) {
        state->has_role = false;
    } else if (command == TN_KV_ROLE_REVOKE_PERMISSION) {
        state->is_granted = false;
    }
}

/* ---- Logins ---------------------------------------------------------------------------------- */

struct tn__judged_login tn__judged_login_of(const struct tn__service_judge *judge,
                                            const char *token)
{
    for (uint32_t i = 0; token != NULL && i < judge->logins_count; i++) {
        if (tn__span_compare(judge->logins[i].token, tn__span_of(token)) == 0) {
            return judge->logins[i];
        }
    }
    tn_assert(token == NULL); /* clients have tokens only from logins */
    return (struct tn__judged_login){0};
}

/* world_service.c has the format of a token. */
static uint64_t secret_of_token(struct tn__span token)
{
    uint64_t secret = 0;
    const uint8_t *at = memchr(token.at, '.', token.count);
    while (*++at != '.') {
        secret = 10 * secret + (uint64_t)(*at - '0');
    }
    return secret;
}

static bool may_fail_beside_change(const struct tn__service_judge *judge,
                                   const struct tn__judged_call *call, bool was_off)
{
    return was_off || judge->states[call->from].passwords != judge->states[call->to].passwords;
}

void tn__judge_login(struct tn__service_judge *judge, struct tn__judged_call *call,
                     const struct tn__world_parcel *parcel)
{
    const struct tn__etcd_authenticate_request *request = call->request;
    const struct tn__etcd_authenticate_response *response = parcel->message;
    enum tn__etcd_error error = tn__world_parcel_error(parcel);
    bool is_root = !is_user(request->name);
    bool was_off = false;
    bool was_wrong = false;
    bool is_signed = false;
    uint64_t secret = response != NULL ? secret_of_token(response->token) : 0;
    /* The loop visits the model states that existed during the call. A state accepts the login if
     * authentication is enabled and the password is right. This is the password version
     * (state->passwords) of the last accepting state, which is 0 if a recovery has lost the
     * user. */
    uint32_t passwords = 0;
    bool is_accepted = false;
    for (uint32_t i = call->from; i <= call->to; i++) {
        const struct tn__judged_state *state = &judge->states[i];
        bool is_right = request->password.at[0] ==
                        (is_root ? (uint8_t)TN_SIM_ROOT_PASSWORD[0] : state->password);
        passwords = state->has_auth && is_right ? state->passwords : passwords;
        was_off = was_off || !state->has_auth;
        is_accepted = is_accepted || (state->has_auth && is_right);
        was_wrong = was_wrong || !is_right;
        is_signed = is_signed || has_signed(state, secret);
    }
    if ((response != NULL && (!is_accepted || !is_signed)) ||
        (error == TN_ETCD_ERROR_AUTH_NOT_ENABLED && !was_off) ||
        (error == TN_ETCD_ERROR_AUTH_FAILED && !was_wrong &&
         !TN_ALLOWS(judge->world, RACING_LOGIN, may_fail_beside_change(judge, call, was_off)))) {
        CALL_BREAKS("rights", "no state gives the answer \"%s\"", parcel->text);
    }
    if (response != NULL) {
        COUNT_SERVED(LOGIN);
        APPEND(judge->logins, judge->logins_count,
               (struct tn__judged_login){.token = response->token,
                                         .secret = secret,
                                         .is_root = is_root,
                                         .passwords = passwords,
                                         .logins = judge->states[call->from].logins});
    }
}

void tn__judge_auth_status(struct tn__service_judge *judge, struct tn__judged_call *call,
                           const struct tn__world_parcel *parcel)
{
    const struct tn__etcd_auth_status_response *response = parcel->message;
    bool is_true = response == NULL;
    for (uint32_t i = call->from; i <= call->to && !is_true; i++) {
        is_true = judge->states[i].has_auth == response->enabled;
    }
    if (!is_true) {
        CALL_BREAKS("rights", "authentication is not %s", response->enabled ? "on" : "off");
    }
}

/* ---- Permissions ----------------------------------------------------------------------------- */

enum tn__judged_need tn__judged_need_of(struct tn__span key)
{
    return key.count > 0 && key.at[0] == TN_GUARDED_LETTER ? TN_NEED_GUARDED : TN_NEED_USER;
}

bool tn__judged_is_revoked(const struct tn__judged_state *state, const struct tn__judged_call *call)
{
    const struct tn__kv_credential *certificate = &call->stream->options.certificate;
    return certificate->user.count > 0 && (state->certificates >> certificate->id & 1U) == 0 &&
           call->method->answered != tn__judge_health;
}

static bool allows(const struct tn__judged_state *state, const struct tn__judged_login *login,
                   enum tn__judged_need need)
{
    if (!state->has_auth || login->is_root) {
        return true;
    }
    return login->token.count > 0 && state->passwords <= login->passwords &&
           (need == TN_NEED_USER ||
            (need == TN_NEED_GUARDED && state->has_role && state->is_granted));
}

void tn__judge_allowed(struct tn__service_judge *judge, const struct tn__judged_call *call,
                       enum tn__judged_need need, uint32_t from, uint32_t to)
{
    uint32_t i = from;
    while (i <= to && (tn__judged_is_revoked(&judge->states[i], call) ||
                       !allows(&judge->states[i], &call->login, need))) {
        i++;
    }
    /* `from` is the oldest model state that a linearizable response may reflect. `to` is the state
     * from which the member answered. If `from` > `to`, the response is stale. The linearizability
     * check reports that case. */
    if (i > to && from <= to) {
        CALL_BREAKS("rights", "no slot from %" PRIu64 " to %" PRIu64 " allows it",
                    judge->states[from].slot, judge->states[to].slot);
    }
}

void tn__judge_token(struct tn__service_judge *judge, const struct tn__judged_call *call)
{
    uint32_t i = tn__judged_state_at(judge, call->stream->begun_slot);
    while (i <= call->to && judge->states[i].has_auth &&
           !has_signed(&judge->states[i], call->login.secret)) {
        i++;
    }
    if (i > call->to && call->login.token.count > 0) {
        CALL_BREAKS("rights", "the secret of its token is not valid from slot %" PRIu64 " on",
                    call->stream->begun_slot);
    }
}

void tn__judge_backup_secrets(struct tn__service_judge *judge, const struct tn__judged_call *call)
{
    uint64_t secret = 0;
    for (uint32_t i = 0; i <= call->to; i++) {
        bool is_new = judge->states[i].secret != secret;
        secret = judge->states[i].secret;
        for (size_t at = 0; is_new && secret != 0 && at + 8 <= call->parts.length; at++) {
            if (tn__get_u64(call->parts.bytes + at) == secret) {
                CALL_BREAKS("rights", "the backup has the secret of slot %" PRIu64,
                            judge->states[i].slot);
            }
        }
    }
}

bool tn__judged_is_denial(enum tn__etcd_error error)
{
    return error == TN_ETCD_ERROR_USER_EMPTY || error == TN_ETCD_ERROR_INVALID_TOKEN ||
           error == TN_ETCD_ERROR_PERMISSION_DENIED;
}

/* A call that starts while authentication is off has no user, even with a token. It is refused if
 * authentication is on later. */
static bool may_be_anonymous(const struct tn__judged_call *call, bool was_off)
{
    return call->login.token.count == 0 || was_off;
}

/* Tokens end with a new password or secret, and when authentication is enabled anew. */
static bool may_have_old_token(const struct tn__service_judge *judge,
                               const struct tn__judged_call *call)
{
    const struct tn__judged_state *state = &judge->states[call->to];
    return call->login.token.count > 0 && state->logins > call->login.logins;
}

static bool has_all_permissions(const struct tn__judged_state *state)
{
    return state->has_role && state->has_basic_permission && state->is_granted;
}

/* While the user's permission for some keys is missing, any request may be denied, because it may
 * use a lease with one of those keys. */
static bool may_lack_permission(const struct tn__judged_call *call, bool was_revoked)
{
    return call->login.token.count > 0 && !call->login.is_root &&
           (call->need == TN_NEED_ROOT || was_revoked);
}

void tn__judge_denied(struct tn__service_judge *judge, const struct tn__judged_call *call,
                      enum tn__etcd_error error)
{
    bool was_on = false;
    bool was_off = false;
    bool was_revoked = false;
    bool lacked_certificate = false;
    for (uint32_t i = call->from; i <= call->to; i++) {
        lacked_certificate = lacked_certificate || tn__judged_is_revoked(&judge->states[i], call);
        was_on = was_on || judge->states[i].has_auth;
        was_off = was_off || !judge->states[i].has_auth;
        was_revoked = was_revoked || !has_all_permissions(&judge->states[i]);
    }
    bool is_due = error == TN_ETCD_ERROR_USER_EMPTY      ? may_be_anonymous(call, was_off)
                  : error == TN_ETCD_ERROR_INVALID_TOKEN ? may_have_old_token(judge, call)
                                                         : may_lack_permission(call, was_revoked);
    if (error == TN_ETCD_ERROR_PERMISSION_DENIED && lacked_certificate) {
        uint64_t id = call->stream->options.certificate.id;
        judge->world->counts.served[TN_SERVED_REVOKED] +=
            judge->states[call->to].revoked >> id & 1U;
    } else if (!was_on || !is_due) {
        CALL_BREAKS("rights", "no state gives the answer \"%s\"", tn__etcd_error_text(error));
    }
    COUNT_SERVED(DENIED);
}
