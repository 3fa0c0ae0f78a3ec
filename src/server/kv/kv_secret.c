/* See kv_secret.h. */
#include "server/kv/kv_secret.h"

#include "common/base/assert.h"
#include "server/kv/kv_internal.h"
#include "server/kv/kv_rows.h"

static const struct tn__etcd_field new_secret_rows[] = {
    FIELD(tn__kv_new_secret, 1, secret, .kind = TN_ETCD_BYTES),
    FIELD(tn__kv_new_secret, 2, tag, .kind = TN_ETCD_UINT64),
    FIELD(tn__kv_new_secret, 3, keeps_equal_tag, .kind = TN_ETCD_BOOL),
};
const struct tn__etcd_type tn__kv_new_secret_type =
    COMMAND_TYPE(tn__kv_new_secret, new_secret_rows);

enum tn__etcd_error tn__kv_run_new_secret(const struct tn__kv_run *run)
{
    struct tn__kv_auth_state *state = &run->kv->store->auth.state;
    const struct tn__kv_new_secret *request = run->request;
    if (!state->enabled) {
        return TN_ETCD_ERROR_AUTH_NOT_ENABLED;
    }
    if (request->secret.count != TN_KV_SECRET_BYTES || request->tag == 0) {
        return TN_ETCD_ERROR_INVALID_AUTH_MANAGEMENT;
    }
    if (!request->keeps_equal_tag || state->secret_tag != request->tag) {
        state->secret = request->secret;
        state->secret_tag = request->tag;
    }
    return tn__kv_auth_write_anew(&run->kv->store->auth);
}

void tn__kv_forget_secret(struct tn__kv *kv)
{
    struct tn__kv_auth *auth = &kv->store->auth;
    auth->state.secret = (struct tn__span){0};
    auth->state.secret_tag = 0;
    /* An error would mean that a loaded state is beyond the limit. That secret has no tag. */
    tn_maybe(tn__kv_auth_write_anew(auth) != TN_ETCD_ERROR_NONE);
}

struct tn__kv_auth_state tn__kv_without_secret(const struct tn__kv_auth_state *state,
                                               const uint8_t substitute[TN_KV_SECRET_BYTES])
{
    struct tn__kv_auth_state shown = *state;
    shown.secret = (struct tn__span){substitute, state->enabled ? TN_KV_SECRET_BYTES : 0};
    shown.secret_tag = 0;
    return shown;
}
