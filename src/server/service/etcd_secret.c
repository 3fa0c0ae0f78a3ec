/* When the cluster picks a new secret for auth tokens (server/kv/kv_secret.h).
 *
 *   the leader   if the secret does not have the tag of the leader's cluster keys
 *   a login      if no token can be signed. It proposes the secret itself, and waits for it
 *   a client     by the request NewSecret
 *
 * A token is checked when its call begins, so calls that are open go on. */
#include "server/service/etcd_secret.h"

#include "common/base/assert.h"
#include "server/kv/kv_secret.h"

static uint64_t own_tag(const struct tn__service *service)
{
    return (service->options.host->key_tag != NULL ? TN__HOST(service, key_tag) : 0) | 1;
}

/* The command has no client, so it needs no right. False: there are no random bytes. */
static bool make_secret_command(struct tn__service *service, struct tn__buffer *command)
{
    uint8_t secret[TN_KV_SECRET_BYTES];
    const struct tn__kv_new_secret request = {
        .secret = {secret, sizeof(secret)}, .tag = own_tag(service), .keeps_equal_tag = true};
    tn_assert(command->length == 0);
    if (!TN__HOST_WITH(service, draw_secret, secret)) {
        return false;
    }
    tn__kv_command(TN_KV_NEW_SECRET, &request, service->options.memory, command);
    return true;
}

void tn__etcd_keep_secret(struct tn__service *service, struct tn__buffer *command)
{
    struct tn__kv_login login;
    tn_assert(service->is_held);
    if (tn__kv_login(service->kv, tn__kv_root, &login) && login.secret_tag != own_tag(service) &&
        tn__etcd_leads(service)) {
        (void)make_secret_command(service, command); /* else the next pass tries again */
    }
}

void tn__etcd_await_secret(struct tn__etcd_call *call)
{
    tn_assert(call->family->take_response != NULL);
    tn__etcd_ask_clear(&call->ask);
    enum tn__etcd_error error = tn__etcd_write_refusal(call->service);
    if (error != TN_ETCD_ERROR_NONE) {
        tn__etcd_fail(call, error);
    } else if (!make_secret_command(call->service, &call->ask.command)) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_MANY_REQUESTS);
    } else {
        call->command = TN_KV_NEW_SECRET;
        call->response = &tn__etcd_header_response_type;
        call->state = TN_ETCD_PROPOSES;
        tn__etcd_propose_in_turn(&call->ask);
    }
}

void tn__etcd_new_secret(struct tn__etcd_call *call)
{
    struct tn__kv_new_secret *request = tn__arena_take(&call->arena, sizeof(*request));
    uint8_t *secret = tn__arena_take(&call->arena, TN_KV_SECRET_BYTES);
    if (request == NULL || secret == NULL || !TN__HOST_WITH(call->service, draw_secret, secret)) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_MANY_REQUESTS);
        return;
    }
    *request = (struct tn__kv_new_secret){.secret = {secret, TN_KV_SECRET_BYTES},
                                          .tag = own_tag(call->service)};
    call->request = request;
    tn__etcd_execute(call, TN_KV_NEW_SECRET);
}
