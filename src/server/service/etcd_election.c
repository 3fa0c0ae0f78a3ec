/* Locks and elections: the services `Lock` and `Election`.
 *
 * A lock and a campaign are the same thing, a *bid*. It puts a key NAME/LEASE that belongs to a
 * lease. The oldest key below NAME/ holds the name, and all others wait in the order of their
 * create_revision. Many client libraries do the same by themselves, so they compete with the
 * clients of these services.
 *
 *   no lease? --> grant one --> put the key --> look for the key before it --none--> answer
 *                                                   ^        |
 *                                                   |      wait until one of the two
 *                                                   '--------'   keys is deleted
 *
 * No key can come before one that is there already. So when a member finds none before the own key,
 * there is none at any member, however far behind it is. The first search needs no linearizable
 * read: the member has executed the bid's write, and so all that was committed before the call.
 * After a wait it makes one, because the own key may have ended long ago at the other members.
 *
 * A client may repeat its bid at any member, and the bids may be executed in any order. All of them
 * have the same key, and one of them may have given the name to the client. So each bid writes the
 * key, also if it finds it there. A bid that ends without an answer deletes the key only if no
 * other bid has written it since, and
 *   - this bid has created the key, so no other bid has had it; or
 *   - this bid has waited, and an older key is still there, so no bid can have been answered.
 * A key that is not deleted ends with its lease. */
#include "server/service/etcd_leader.h"

#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"

/* Seconds of a lease that the server grants. */
#define LEASE_TTL 60

struct bid {
    struct tn__etcd_place place;
    struct tn__etcd_leader_key own; /* `rev` is 0 until the key was put */
    struct tn__span value;
    int64_t written_revision;              /* at which this bid has written the key; 0: not known */
    bool is_lock;                          /* else a campaign */
    bool is_over;                          /* the client has got its key */
    struct tn__buffer before;              /* the key that the own one waits for */
    int64_t before_revision;               /* its create_revision */
    struct tn__etcd_follower followers[2]; /* of both keys, while it waits */
    struct tn__etcd_lease_grant_request grant;

    /* The transaction that creates the key, or writes it again. */
    struct tn__etcd_txn_request txn;
    struct tn__etcd_compare is_new;
    struct tn__etcd_put_request put;
    struct tn__etcd_put_request put_again;
    struct tn__etcd_range_request get;
    struct tn__etcd_request_op if_new[2];
    struct tn__etcd_request_op if_there[2];
};

/* ---- Common ---------------------------------------------------------------------------------- */

static struct tn__etcd_compare created_at(struct tn__span key, int64_t revision)
{
    return (struct tn__etcd_compare){
        .target = TN_ETCD_COMPARE_CREATE, .key = key, .which = 5, .create_revision = revision};
}

static void answer_header(struct tn__etcd_call *call, void *response)
{
    struct tn__etcd_header **header = response;
    tn__etcd_answer(call, &tn__etcd_header_response_type,
                    &(struct tn__etcd_header_response){.header = *header});
}

/* ---- Bids: waiting --------------------------------------------------------------------------- */

static void answer_bid(struct tn__etcd_call *call)
{
    struct bid *bid = call->detail;
    struct tn__etcd_header header;
    tn__etcd_header(call->service, &header);
    tn_assert(!bid->is_over && bid->own.rev > 0);
    tn_assert(bid->followers[0].state == TN_ETCD_FOLLOWER_OFF); /* it waits for no key */
    bid->is_over = true;
    if (bid->is_lock) {
        tn__etcd_answer(call, &tn__etcd_lock_response_type,
                        &(struct tn__etcd_lock_response){.header = &header, .key = bid->own.key});
    } else {
        tn__etcd_answer(
            call, &tn__etcd_campaign_response_type,
            &(struct tn__etcd_campaign_response){.header = &header, .leader = &bid->own});
    }
}

static void follow_both_keys(struct tn__etcd_call *call)
{
    struct bid *bid = call->detail;
    const struct tn__span keys[] = {bid->own.key, {bid->before.bytes, bid->before.length}};
    tn_assert(call->state == TN_ETCD_SERVED && !bid->is_over);
    for (uint32_t i = 0; i < 2; i++) {
        tn__etcd_follow_key(call, &bid->followers[i], keys[i], (struct tn__span){0}, 0, true);
    }
}

static void unfollow_both_keys(struct tn__etcd_call *call)
{
    struct bid *bid = call->detail;
    tn__etcd_unfollow(call->service, &bid->followers[0]);
    tn__etcd_unfollow(call->service, &bid->followers[1]);
}

/* Are the own key and the one before it still there [with the lock]? */
static bool has_both_keys(const struct tn__etcd_call *call)
{
    const struct bid *bid = call->detail;
    const struct tn__span before = {bid->before.bytes, bid->before.length};
    tn_assert(bid->before_revision > 0);
    return tn__kv_created(call->service->kv, bid->own.key) == bid->own.rev &&
           tn__kv_created(call->service->kv, before) == bid->before_revision;
}

static void wait_for(struct tn__etcd_call *call, const struct tn__etcd_pair *before)
{
    struct bid *bid = call->detail;
    size_t count = before->key.count;
    tn_assert(before->create_revision < bid->own.rev);
    tn_assert(bid->followers[1].state == TN_ETCD_FOLLOWER_OFF); /* it points into `before` */
    bid->before.length = 0;
    if (!tn__etcd_keep(call, count) ||
        !tn__buffer_make_room(&bid->before, call->service->options.heap, count)) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_MANY_REQUESTS);
        return;
    }
    memcpy(bid->before.bytes, before->key.at, count);
    bid->before.length = count;
    bid->before_revision = before->create_revision;
    follow_both_keys(call);
    if (!has_both_keys(call)) { /* it has gone during the search */
        tn__etcd_queue(call);
    }
}

/* Find the last key before the own one, after the bid's write or a linearizable read. */
static void find_key_before(struct tn__etcd_call *call)
{
    struct bid *bid = call->detail;
    struct tn__arena arena;
    struct tn__etcd_range_response found;
    tn_assert(bid->own.rev > 0 && !bid->is_over);
    bid->place.wanted.sort_order = TN_ETCD_SORT_DESCEND;
    bid->place.wanted.max_create_revision = bid->own.rev - 1;
    tn__etcd_arena_init(call->service, &arena);
    tn__etcd_lock(call->service);
    if (!tn__etcd_may_read_place(call, &bid->place) ||
        !tn__etcd_search_place(call, &bid->place, &arena, &found)) {
        /* It is answered, or goes on. */
    } else if (tn__kv_created(call->service->kv, bid->own.key) != bid->own.rev) {
        tn__etcd_refuse(call, TN_ETCD_ELECTION_CODE, "mutex: session is expired");
    } else if (found.kvs.count > 0) {
        wait_for(call, &found.kvs.at[0]);
    } else {
        answer_bid(call);
    }
    tn__etcd_unlock(call->service);
    tn__arena_clear(&arena);
}

/* The bid searches, or was woken. Then it looks anew if one of its two keys is gone. */
static void go_on_bid(struct tn__etcd_call *call)
{
    const struct bid *bid = call->detail;
    if (bid->place.search != NULL) {
        find_key_before(call);
        return;
    }
    tn__etcd_lock(call->service);
    bool may_read = tn__etcd_may_read_place(call, &bid->place);
    bool waits = may_read && has_both_keys(call);
    (waits ? follow_both_keys : unfollow_both_keys)(call);
    tn__etcd_unlock(call->service);
    if (may_read && !waits) {
        tn__etcd_latest(call);
    }
}

/* ---- Bids: the own key ----------------------------------------------------------------------- */

static void note_key(struct bid *bid, const struct tn__etcd_txn_response *response)
{
    tn_assert(response->responses.count == 2);
    const struct tn__etcd_range_response *got = response->responses.at[1].response_range;
    tn_assert(got != NULL && got->kvs.count == 1);
    bid->own.rev = got->kvs.at[0].create_revision;
    bid->written_revision = got->kvs.at[0].mod_revision;
    tn_assert(bid->own.rev > 0 && bid->written_revision >= bid->own.rev);
}

/* A client that repeats its bid gets the same key, maybe with another value. */
static void put_own_key(struct tn__etcd_call *call)
{
    struct bid *bid = call->detail;
    struct tn__span key;
    int64_t lease = bid->own.lease;
    size_t size = bid->place.from.count + 18; /* a sign, 16 digits, and the end */
    char *text = tn__arena_take(&call->arena, size);
    if (text == NULL) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_LARGE);
        return;
    }
    memcpy(text, bid->place.from.at, bid->place.from.count);
    int digits = snprintf(text + bid->place.from.count, 18, "%s%llx", lease < 0 ? "-" : "",
                          lease < 0 ? 0 - (unsigned long long)lease : (unsigned long long)lease);
    key = (struct tn__span){(const uint8_t *)text, bid->place.from.count + (size_t)digits};
    tn_assert(lease != 0 && bid->own.rev == 0);
    bid->own.key = key;

    bid->is_new = created_at(key, 0);
    bid->put = (struct tn__etcd_put_request){.key = key, .value = bid->value, .lease = lease};
    bid->get = (struct tn__etcd_range_request){.key = key};
    bid->if_new[0] = (struct tn__etcd_request_op){TN_ETCD_OP_PUT, .request_put = &bid->put};
    bid->if_new[1] = (struct tn__etcd_request_op){TN_ETCD_OP_RANGE, .request_range = &bid->get};
    bid->put_again = (struct tn__etcd_put_request){
        .key = key, .value = bid->value, .ignore_value = bid->is_lock, .ignore_lease = true};
    bid->if_there[0] = (struct tn__etcd_request_op){TN_ETCD_OP_PUT, .request_put = &bid->put_again};
    bid->if_there[1] = bid->if_new[1];
    bid->txn = (struct tn__etcd_txn_request){
        .compare = {&bid->is_new, 1},
        .success = {bid->if_new, 2},
        .failure = {bid->if_there, 2},
    };
    tn__etcd_run(call, TN_KV_TXN, &bid->txn);
}

/* The lease was granted, or the key was put. */
static void take_bid_response(struct tn__etcd_call *call, void *message)
{
    struct bid *bid = call->detail;
    if (call->command == TN_KV_LEASE_GRANT) {
        bid->own.lease = ((const struct tn__etcd_lease_grant_response *)message)->id;
        put_own_key(call);
    } else {
        tn_assert(call->command == TN_KV_TXN);
        note_key(bid, message);
        find_key_before(call);
    }
}

/* ---- Bids: begin and end --------------------------------------------------------------------- */

static void free_ask(struct tn__etcd_ask *ask, enum tn__etcd_error error)
{
    (void)error; /* the key ends with its lease */
    tn__etcd_ask_clear(ask);
    tn__memory_free(ask->service->options.heap, ask);
}

/* The command comes from this member, so it also works when the client has lost its rights. */
static void propose_clean_up(struct tn__service *service, const struct tn__etcd_txn_request *txn)
{
    const struct tn__memory *heap = service->options.heap;
    struct tn__etcd_ask *ask = heap->allocate(heap->context, NULL, sizeof(*ask));
    if (ask != NULL) {
        *ask = (struct tn__etcd_ask){.service = service, .done = free_ask};
        tn__kv_command(TN_KV_TXN, txn, service->options.memory, &ask->command);
        tn__etcd_propose(ask);
    }
}

/* The client has gone while the transaction was under way. Read its result, if there is one. */
static void note_late_result(struct tn__etcd_call *call)
{
    const struct tn__buffer *result = &call->ask.result.bytes;
    struct tn__etcd_txn_response response = {0};
    if (call->command == TN_KV_TXN && result->length > 0 &&
        tn__kv_result(TN_KV_TXN, result->bytes, result->length, &call->arena, &response) ==
            TN_ETCD_ERROR_NONE) {
        note_key(call->detail, &response);
    }
}

/* Delete the key of a bid that was not answered, under the conditions at the top of this file. */
static void withdraw_bid(struct tn__etcd_call *call)
{
    const struct bid *bid = call->detail;
    struct tn__etcd_delete_range_request deletion = {.key = bid->own.key};
    struct tn__etcd_request_op delete_op = {TN_ETCD_OP_DELETE_RANGE,
                                            .request_delete_range = &deletion};
    struct tn__etcd_compare is_unchanged = {.target = TN_ETCD_COMPARE_MOD,
                                            .key = bid->own.key,
                                            .which = 6,
                                            .mod_revision = bid->written_revision};
    struct tn__etcd_compare is_oldest = created_at(bid->place.from, bid->own.rev - 1);
    is_oldest.result = TN_ETCD_GREATER;
    is_oldest.range_end = bid->place.end;
    struct tn__etcd_txn_request inner = {.compare = {&is_oldest, 1}, .failure = {&delete_op, 1}};
    struct tn__etcd_request_op unless_oldest = {TN_ETCD_OP_TXN, .request_txn = &inner};
    struct tn__etcd_txn_request txn = {.compare = {&is_unchanged, 1}, .success = {&delete_op, 1}};
    tn_assert(!bid->is_over && call->state == TN_ETCD_OVER);
    if (bid->written_revision == 0) {
        /* The key may be there. No other bid has it if the server has granted its lease. */
        if (call->command != TN_KV_TXN || !call->ask.may_happen || bid->grant.ttl == 0) {
            return;
        }
        txn.compare.count = 0;
    } else if (bid->written_revision != bid->own.rev) {
        if (bid->before_revision == 0) {
            return; /* a request that comes late must not take its client out of the line */
        }
        txn.success.at = &unless_oldest;
    }
    propose_clean_up(call->service, &txn);
}

static void end_bid(struct tn__etcd_call *call)
{
    struct bid *bid = call->detail;
    tn__etcd_end_search(call->service, &bid->place);
    if (bid->followers[0].state != TN_ETCD_FOLLOWER_OFF) {
        tn__etcd_lock(call->service);
        unfollow_both_keys(call);
        tn__etcd_unlock(call->service);
    }
    tn_assert(bid->followers[1].state == TN_ETCD_FOLLOWER_OFF);
    if (bid->written_revision == 0) {
        note_late_result(call);
    }
    if (!bid->is_over) {
        withdraw_bid(call);
    }
    tn__memory_free(call->service->options.heap, bid->before.bytes);
}

static const struct tn__etcd_family bid_family = {
    .take_latest = find_key_before,
    .take_response = take_bid_response,
    .make_more = go_on_bid,
    .end = end_bid,
};

static void begin_bid(struct tn__etcd_call *call, struct tn__span name, int64_t lease,
                      struct tn__span value, bool is_lock)
{
    struct bid *bid = tn__arena_take(&call->arena, sizeof(*bid));
    if (bid == NULL) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_LARGE);
        return;
    }
    bid->own = (struct tn__etcd_leader_key){.name = name, .lease = lease};
    bid->value = value;
    bid->is_lock = is_lock;
    call->detail = bid;
    call->family = &bid_family;
    if (!tn__etcd_make_place(call, name, &bid->place)) {
        return;
    }
    if (lease != 0) {
        put_own_key(call);
        return;
    }
    bid->grant = (struct tn__etcd_lease_grant_request){.ttl = LEASE_TTL};
    call->request = &bid->grant;
    tn__etcd_lease_grant(call);
}

void tn__etcd_lock_name(struct tn__etcd_call *call)
{
    const struct tn__etcd_lock_request *request = call->request;
    begin_bid(call, request->name, request->lease, (struct tn__span){0}, true);
}

void tn__etcd_campaign(struct tn__etcd_call *call)
{
    const struct tn__etcd_campaign_request *request = call->request;
    begin_bid(call, request->name, request->lease, request->value, false);
}

/* ---- Changes of those that hold a name ------------------------------------------------------- */

static const struct tn__etcd_family release_family = {.take_response = answer_header};

void tn__etcd_unlock_name(struct tn__etcd_call *call)
{
    const struct tn__etcd_unlock_request *unlock = call->request;
    struct tn__etcd_delete_range_request *request = tn__arena_take(&call->arena, sizeof(*request));
    if (request == NULL) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_LARGE);
        return;
    }
    request->key = unlock->key;
    call->family = &release_family;
    tn__etcd_run(call, TN_KV_DELETE_RANGE, request);
}

/* A transaction with one operation, if the key is still the one that the client has got. */
struct guarded {
    struct tn__etcd_txn_request txn;
    struct tn__etcd_compare is_there;
    struct tn__etcd_request_op op;
    struct tn__etcd_put_request put;
    struct tn__etcd_delete_range_request deletion;
};

/* NULL: it is answered. */
static struct guarded *guard(struct tn__etcd_call *call, const struct tn__etcd_leader_key *leader)
{
    struct guarded *guarded = tn__arena_take(&call->arena, sizeof(*guarded));
    if (leader == NULL) {
        tn__etcd_refuse(call, TN_ETCD_ELECTION_CODE, "\"leader\" field must be provided");
        return NULL;
    }
    if (guarded == NULL) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_LARGE);
        return NULL;
    }
    guarded->is_there = created_at(leader->key, leader->rev);
    guarded->txn = (struct tn__etcd_txn_request){.compare = {&guarded->is_there, 1},
                                                 .success = {&guarded->op, 1}};
    return guarded;
}

static void answer_proclaimed(struct tn__etcd_call *call, void *message)
{
    const struct tn__etcd_txn_response *response = message;
    if (response->succeeded) {
        answer_header(call, message);
    } else {
        tn__etcd_refuse(call, TN_ETCD_ELECTION_CODE, "election: not leader");
    }
}

static const struct tn__etcd_family proclaim_family = {.take_response = answer_proclaimed};

void tn__etcd_proclaim(struct tn__etcd_call *call)
{
    const struct tn__etcd_proclaim_request *request = call->request;
    struct guarded *guarded = guard(call, request->leader);
    if (guarded != NULL) {
        guarded->put = (struct tn__etcd_put_request){
            .key = request->leader->key, .value = request->value, .ignore_lease = true};
        guarded->op = (struct tn__etcd_request_op){TN_ETCD_OP_PUT, .request_put = &guarded->put};
        call->family = &proclaim_family;
        tn__etcd_run(call, TN_KV_TXN, &guarded->txn);
    }
}

void tn__etcd_resign(struct tn__etcd_call *call)
{
    const struct tn__etcd_resign_request *request = call->request;
    struct guarded *guarded = guard(call, request->leader);
    if (guarded != NULL) {
        guarded->deletion = (struct tn__etcd_delete_range_request){.key = request->leader->key};
        guarded->op = (struct tn__etcd_request_op){TN_ETCD_OP_DELETE_RANGE,
                                                   .request_delete_range = &guarded->deletion};
        call->family = &release_family;
        tn__etcd_run(call, TN_KV_TXN, &guarded->txn);
    }
}
