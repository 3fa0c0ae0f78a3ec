/* Sessions: once-only ids (N4) of the store's group that clients hold. With a session, a client can
 * repeat a transaction at any member. docs/internals/once_only_writes.md has the rules.
 *
 *   session:  id, 8 bytes | code, 8 bytes
 *
 * Ids are easy to guess, and a restored cluster gives them again. So the code binds an id to one
 * user of one cluster (O2). A member keeps nothing about a session.
 *
 * A member that lags may not know the user or the secret yet. So only the latest state refuses. */
#include "server/service/etcd_internal.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/node_base/siphash.h"

#define CODE_INVALID_NUMBER 3U /* INVALID_ARGUMENT of gRPC */
#define SESSION_BYTES 16U
#define CLUSTER_ID_BYTES sizeof(((struct tn__roster *)NULL)->cluster_id)

/* The code of `id` for the call's user. False: authentication is on, and has no secret yet. */
static bool make_session_code(const struct tn__etcd_call *call, uint64_t id, uint64_t *code)
{
    struct tn__service *service = call->service;
    struct tn__kv_login login; /* all zeros while authentication is off */
    uint8_t text[CLUSTER_ID_BYTES + 8 + 8 + TN_KV_USER_BYTES_MAX];
    size_t length = CLUSTER_ID_BYTES + 8 + 8;
    tn__etcd_lock(service);
    bool is_on = tn__kv_login(service->kv, call->client.user, &login);
    tn__etcd_unlock(service);
    memcpy(text, tn__etcd_brief_view(service).roster->cluster_id, CLUSTER_ID_BYTES);
    tn__put_u64(text + CLUSTER_ID_BYTES, id);
    tn__put_u64(text + CLUSTER_ID_BYTES + 8, login.since);
    if (is_on && call->client.user.count > 0) {
        tn_assert(call->client.user.count <= TN_KV_USER_BYTES_MAX);
        memcpy(text + length, call->client.user.at, call->client.user.count);
        length += call->client.user.count;
    }
    const uint64_t key[2] = {tn__get_u64(login.secret), tn__get_u64(login.secret + 8)};
    *code = tn__siphash(key, text, length);
    return !is_on || login.secret_tag != 0;
}

/* ---- Opening (O1) ---------------------------------------------------------------------------- */

/* A client may open a session if it may run a transaction without keys. */
static enum tn__etcd_error check_session_user(const struct tn__etcd_call *call)
{
    const struct tn__etcd_txn_request empty = {0};
    tn__etcd_lock(call->service);
    enum tn__etcd_error error = tn__kv_may_run(call->service->kv, &call->client, TN_KV_TXN, &empty);
    tn__etcd_unlock(call->service);
    return error;
}

static void open_with_latest(struct tn__etcd_call *call)
{
    enum tn__etcd_error error = check_session_user(call);
    if (error == TN_ETCD_ERROR_NONE) {
        tn__etcd_register(call);
    } else {
        tn__etcd_fail(call, error);
    }
}

void tn__etcd_session_open(struct tn__etcd_call *call)
{
    static const struct tn__etcd_family catches_up = {.take_latest = open_with_latest};
    if (check_session_user(call) == TN_ETCD_ERROR_NONE) {
        tn__etcd_register(call);
    } else {
        call->family = &catches_up;
        tn__etcd_latest(call);
    }
}

/* The member may have lagged when it checked the user. Now it has executed the registration. */
void tn__etcd_answer_session(struct tn__etcd_call *call)
{
    uint8_t session[SESSION_BYTES];
    uint64_t code;
    struct tn__etcd_header header;
    enum tn__etcd_error error = check_session_user(call);
    if (error != TN_ETCD_ERROR_NONE || !make_session_code(call, call->ask.client, &code)) {
        tn__etcd_fail(call, error != TN_ETCD_ERROR_NONE ? error : TN_ETCD_ERROR_SESSION_ENDED);
        return;
    }
    tn__put_u64(session, call->ask.client);
    tn__put_u64(session + 8, code);
    tn__etcd_lock(call->service);
    tn__etcd_header(call->service, &header);
    tn__etcd_unlock(call->service);
    const struct tn__etcd_session_open_response response = {&header, {session, sizeof(session)}};
    tn__etcd_answer(call, &tn__etcd_session_open_response_type, &response);
}

/* ---- Transactions (O2 to O4) ----------------------------------------------------------------- */

/* Set call->session from the request. False: that is no session of this user in this cluster. */
static bool take_session(struct tn__etcd_call *call)
{
    const struct tn__etcd_session_txn_request *request = call->request;
    uint64_t id = request->session.count == SESSION_BYTES ? tn__get_u64(request->session.at) : 0;
    uint64_t code;
    bool is_valid = id != 0 && make_session_code(call, id, &code) &&
                    code == tn__get_u64(request->session.at + 8);
    if (is_valid) {
        call->session = (struct tn__etcd_once){.client = id, .sequence = request->number};
    }
    return is_valid;
}

static void run_with_latest(struct tn__etcd_call *call)
{
    if (take_session(call)) {
        tn__etcd_txn(call);
    } else {
        tn__etcd_fail(call, TN_ETCD_ERROR_SESSION_ENDED);
    }
}

void tn__etcd_session_txn(struct tn__etcd_call *call)
{
    static const struct tn__etcd_family catches_up = {.take_latest = run_with_latest};
    const struct tn__etcd_session_txn_request *request = call->request;
    if (request->number == 0) {
        tn__etcd_refuse(call, CODE_INVALID_NUMBER, "\"number\" must be 1 or higher");
    } else if (take_session(call)) {
        tn__etcd_txn(call);
    } else {
        call->family = &catches_up;
        tn__etcd_latest(call);
    }
}
