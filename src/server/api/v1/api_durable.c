/* The checks for the other kind of lock: see api_durable.h.
 *
 * GET /v1/durable is a linearizable read of the keys below NAME/, as a call of the etcd service. It
 * differs from a range of etcd's API in four ways. The right to take the plain lock allows it, too.
 * It opens no store that is not in use. It asks
 * for no read lease, which would make each write wait for this member. And only keys of locks
 * count, so other data below NAME/ blocks no plain lock. */
#define _GNU_SOURCE
#include "server/api/v1/api_durable.h"

#include <stdlib.h>
#include <string.h>

#include "server/api/v3/etcd_form.h"
#include "common/locks/durable_queue.h"
#include "server/service/etcd_internal.h"
#include "server/service/etcd_leader.h"

#define CODE_PERMISSION_DENIED 7U
#define CODE_UNAUTHENTICATED 16U

struct durable_call {
    struct tn__etcd_port_call port; /* must be the first field */
    struct tn__etcd_place keys;     /* all below NAME/ */
    size_t name_bytes;
    uint8_t name[];
};

static struct durable_call *durable_of(struct tn__etcd_call *call)
{
    return (struct durable_call *)(void *)call;
}

static void answer_in_use(struct tn__connection *connection, bool is_in_use)
{
    tn__api_answer(connection, 200, json_pack("{s:b}", "in_use", is_in_use));
}

/* ---- The read -------------------------------------------------------------------------------- */

static bool has_lock_key(const struct tn__etcd_range_response *part, size_t name_bytes)
{
    for (size_t i = 0; i < part->kvs.count; i++) {
        const struct tn__etcd_pair *pair = &part->kvs.at[i];
        if (tn__durable_is_lock_key((const char *)pair->key.at, pair->key.count, name_bytes,
                                    pair->lease)) {
            return true;
        }
    }
    return false;
}

/* Read some of the keys, and answer or queue the next step. */
static void read_step(struct tn__etcd_call *call)
{
    struct durable_call *durable = durable_of(call);
    struct tn__arena arena;
    struct tn__etcd_range_response part = {0};
    bool may_acquire = tn__etcd_may_acquire(call->service, &call->client, call->policy,
                                            (struct tn__span){durable->name, durable->name_bytes});
    tn__etcd_arena_init(call->service, &arena);
    tn__etcd_lock(call->service);
    bool is_last = (may_acquire || tn__etcd_may_read_place(call, &durable->keys)) &&
                   tn__etcd_search_place(call, &durable->keys, &arena, &part);
    bool is_in_use = has_lock_key(&part, durable->name_bytes);
    tn__etcd_unlock(call->service);
    tn__arena_clear(&arena);
    if (is_last || is_in_use) {
        answer_in_use(tn__etcd_leave(call), is_in_use);
    }
}

static void end_read(struct tn__etcd_call *call)
{
    tn__etcd_end_search(call->service, &durable_of(call)->keys);
}

static void begin_read(struct tn__etcd_call *call)
{
    static const struct tn__etcd_family family = {
        .take_latest = read_step, .make_more = read_step, .end = end_read};
    struct durable_call *durable = durable_of(call);
    struct tn__etcd_place *keys = &durable->keys;
    if (tn__etcd_make_place(call, (struct tn__span){durable->name, durable->name_bytes}, keys)) {
        keys->wanted = (struct tn__etcd_range_request){.key = keys->from, .range_end = keys->end};
        call->family = &family;
        tn__etcd_latest(call);
    }
}

/* ---- The call -------------------------------------------------------------------------------- */

static void refuse(struct tn__etcd_call *call, uint32_t code, const char *message)
{
    bool needs_login = code == CODE_UNAUTHENTICATED ||
                       strcmp(message, tn__etcd_error_text(TN_ETCD_ERROR_USER_EMPTY)) == 0;
    tn__api_fail(tn__etcd_leave(call),
                 needs_login                      ? TN_API_ERROR_UNAUTHORIZED
                 : code == CODE_PERMISSION_DENIED ? TN_API_ERROR_FORBIDDEN
                                                  : TN_API_ERROR_NO_QUORUM,
                 NULL, "the keys below the lock's name can't be read: %s", message);
}

static void queue(struct tn__etcd_call *call)
{
    tn__api_queue(tn__etcd_connection(call));
}

static void leave(struct tn__etcd_call *call)
{
    tn__etcd_unlink(&durable_of(call)->port);
}

static void free_call(struct tn__etcd_call *call)
{
    free(call);
}

static void call_store(struct tn__connection *connection, struct tn__span name)
{
    static const struct tn__etcd_form form = {
        .refuse = refuse, .queue = queue, .leave = leave, .free = free_call};
    static const struct tn__etcd_route route = {
        .serve = begin_read, .right = TN_RIGHT_READ, .traits = TN_ETCD_NEEDS_STORE | TN_ETCD_ADMIN};
    struct durable_call *durable = calloc(1, sizeof(*durable) + name.count);
    if (durable == NULL) {
        tn__api_fail(connection, TN_API_ERROR_BUSY, NULL, "%s", tn_strerror(TN_ERROR_NO_MEMORY));
        return;
    }
    durable->name_bytes = name.count;
    memcpy(durable->name, name.at, name.count);
    struct tn__etcd_call *call = &durable->port.call;
    tn__etcd_call_init(&durable->port, &form, connection);
    call->route = &route;
    call->token = tn__api_token(connection);
    const struct tn__api_client client = tn__api_client_of(connection, call->token);
    call->policy = tn__api_policy_of(connection->api, &client, name);
    call->certified_user = connection->user;
    call->ask.avoids_read_lease = true;
    connection->state = TN_API_ETCD;
    tn__service_call(call, call->begun_at);
}

/* ---- Requests and answers -------------------------------------------------------------------- */

void tn__api_render_check(struct tn__connection *connection, const struct tn__lock_answer *answer)
{
    enum tn__client_verdict verdict = answer->outcome.answer.verdict;
    bool is_excused = verdict == TN__CLIENT_UNCHECKED;
    if (answer->outcome.answer.kind == TN__CLIENT_MUST_READ) {
        call_store(connection, answer->request->whole_name);
    } else if (verdict > TN__CLIENT_VERDICTS_END) {
        tn__api_refuse(connection, answer);
    } else if (verdict == TN__CLIENT_UNAUTHORIZED) {
        tn__api_fail(connection, TN_API_ERROR_UNAUTHORIZED, NULL,
                     "the keys below the lock's name can't be read without a valid login");
    } else if (verdict == TN__CLIENT_FORBIDDEN) {
        tn__api_fail(connection, TN_API_ERROR_FORBIDDEN, NULL,
                     "the keys below the lock's name can't be read: permission denied");
    } else if (verdict == TN__CLIENT_NO_QUORUM && answer->method != TN_METHOD_STALLED) {
        tn__api_fail(connection, TN_API_ERROR_NO_QUORUM, NULL,
                     "too few members have answered whether the name is locked: try again");
    } else if (answer->method == TN_METHOD_PLAIN) {
        tn__api_answer(connection, 200,
                       json_pack("{s:b, s:b}", "in_use", verdict == TN__CLIENT_HELD, "restarting",
                                 is_excused));
    } else if (verdict == TN__CLIENT_OK || verdict == TN__CLIENT_HELD) {
        answer_in_use(connection, verdict == TN__CLIENT_HELD);
    } else {
        tn__api_answer(connection, 200, json_pack("{s:b}", "stalled", is_excused));
    }
}

void tn__api_plain(struct tn__api_call *request)
{
    struct tn__api_name name;
    if (tn__api_take_name(request, &name)) {
        tn__api_lock_request(request, &name, &(struct tn__lock_request){.method = TN_METHOD_PLAIN});
    }
}

void tn__api_durable(struct tn__api_call *request)
{
    struct tn__api_name name;
    uint64_t asks_stall = 0;
    if (tn__api_take_name(request, &name) &&
        tn__api_take_number(request, "stalled", 0, 1, &asks_stall)) {
        enum tn__lock_method method = asks_stall != 0 ? TN_METHOD_STALLED : TN_METHOD_DURABLE;
        tn__api_lock_request(request, &name, &(struct tn__lock_request){.method = method});
    }
}
