/* What clients may do: random roles, users and requests.
 *
 * The judge below is the rule in its simplest form. A range is allowed if each key is, and it asks
 * for one key after the other. It needs to look only where something begins or ends: at the keys
 * that the permissions name, and right behind them.
 *
 * `kv_permit_test SEED` plays one sequence. */
#include "kv_stage.h"

#include <stdio.h>

#define SEEDS 30U
#define STEPS 2000U
#define ROLES 4U
#define USERS 3U
#define GRANTS_MAX 6U
#define LEASES 3U

struct range {
    struct tn__span key;
    struct tn__span end;
};

struct grant {
    struct range range;
    uint32_t type;
};

struct play {
    struct stage stage;
    struct tn__arena arena;
    uint64_t random;
    struct grant grants[ROLES][GRANTS_MAX];
    uint32_t grants_count[ROLES];
    bool has_role[USERS][ROLES];
    uint32_t allowed_count;
    uint32_t refused_count;
};

static const char *const role_names[ROLES] = {"r0", "r1", "r2", "r3"};
static const char *const user_names[USERS] = {"u0", "u1", "u2"};

static uint32_t below(struct play *play, uint32_t bound)
{
    return (uint32_t)tn__random_below(&play->random, bound);
}

/* ---- The judge ------------------------------------------------------------------------------- */

static bool is_in(struct range range, struct tn__span key)
{
    bool open = range.end.count == 1 && range.end.at[0] == 0;
    return range.end.count == 0 ? tn__span_compare(key, range.key) == 0
                                : tn__span_compare(key, range.key) >= 0 &&
                                      (open || tn__span_compare(key, range.end) < 0);
}

static bool may_key(const struct play *play, uint32_t user, uint32_t type, struct tn__span key)
{
    for (uint32_t i = 0; i < ROLES; i++) {
        for (uint32_t j = 0; j < play->grants_count[i] && play->has_role[user][i]; j++) {
            const struct grant *grant = &play->grants[i][j];
            if ((grant->type == type || grant->type == TN_ETCD_PERMISSION_READWRITE) &&
                is_in(grant->range, key)) {
                return true;
            }
        }
    }
    return false;
}

/* The key that comes right behind this one. */
static struct tn__span behind(struct play *play, struct tn__span key)
{
    uint8_t *bytes = tn__arena_take(&play->arena, key.count + 1);
    memcpy(bytes, key.at, key.count);
    return (struct tn__span){bytes, key.count + 1};
}

static bool may(struct play *play, uint32_t user, uint32_t type, struct range range)
{
    bool allowed = may_key(play, user, type, range.key);
    for (uint32_t i = 0; i < ROLES; i++) {
        for (uint32_t j = 0; j < play->grants_count[i] && allowed; j++) {
            const struct range *other = &play->grants[i][j].range;
            struct tn__span edges[] = {other->key, behind(play, other->key), other->end};
            for (int edge = 0; edge < (other->end.count > 0 ? 3 : 2); edge++) {
                allowed = allowed &&
                          (!is_in(range, edges[edge]) || may_key(play, user, type, edges[edge]));
            }
        }
    }
    return allowed;
}

/* The store itself names the keys of a lease: other tests check that. */
static bool may_lease(struct play *play, uint32_t user, uint32_t type, int64_t lease)
{
    const struct tn__kv_listed keys =
        lease != 0 ? list_all(play->stage.kv, lease, &play->arena) : (struct tn__kv_listed){0};
    for (size_t i = 0; i < keys.keys.count; i++) {
        if (!may_key(play, user, type, keys.keys.at[i])) {
            return false;
        }
    }
    return true;
}

static bool may_txn(struct play *play, uint32_t user, const struct tn__etcd_txn_request *txn);

static bool may_op(struct play *play, uint32_t user, const struct tn__etcd_request_op *op)
{
    const uint32_t read = TN_ETCD_PERMISSION_READ;
    const uint32_t write = TN_ETCD_PERMISSION_WRITE;
    if (op->which == TN_ETCD_OP_RANGE) {
        struct range range = {op->request_range->key, op->request_range->range_end};
        return may(play, user, read, range);
    }
    if (op->which == TN_ETCD_OP_PUT) {
        const struct tn__etcd_put_request *put = op->request_put;
        return may_key(play, user, write, put->key) &&
               (!put->prev_kv || may_key(play, user, read, put->key)) &&
               (put->lease == 0 || may_lease(play, user, write, put->lease));
    }
    if (op->which == TN_ETCD_OP_DELETE_RANGE) {
        const struct tn__etcd_delete_range_request *deletion = op->request_delete_range;
        struct range range = {deletion->key, deletion->range_end};
        return may(play, user, write, range) &&
               (!deletion->prev_kv || may(play, user, read, range));
    }
    return may_txn(play, user, op->request_txn);
}

static bool may_txn(struct play *play, uint32_t user, const struct tn__etcd_txn_request *txn)
{
    bool allowed = true;
    for (size_t i = 0; i < txn->compare.count; i++) {
        struct range range = {txn->compare.at[i].key, txn->compare.at[i].range_end};
        allowed = allowed && may(play, user, TN_ETCD_PERMISSION_READ, range);
    }
    for (size_t i = 0; i < txn->success.count; i++) {
        allowed = allowed && may_op(play, user, &txn->success.at[i]);
    }
    for (size_t i = 0; i < txn->failure.count; i++) {
        allowed = allowed && may_op(play, user, &txn->failure.at[i]);
    }
    return allowed;
}

/* ---- Random requests ------------------------------------------------------------------------- */

/* Few and short ones, with zeros, so that ranges often meet. */
static struct tn__span any_key(struct play *play)
{
    uint32_t count = 1 + below(play, 2);
    uint8_t *bytes = tn__arena_take(&play->arena, count);
    for (uint32_t i = 0; i < count; i++) {
        bytes[i] = (uint8_t[]){0, 'a', 'b', 'c'}[below(play, 4)];
    }
    return (struct tn__span){bytes, count};
}

static struct range any_range(struct play *play)
{
    struct range range = {.key = any_key(play)};
    if (below(play, 2) == 0) {
        range.end = below(play, 8) == 0 ? text("d") : any_key(play);
    }
    return range;
}

static struct tn__etcd_txn_request *any_txn(struct play *play, uint32_t levels);

static void any_op(struct play *play, uint32_t levels, struct tn__etcd_request_op *op)
{
    struct range range = any_range(play);
    op->which = 1 + below(play, levels > 0 ? 4 : 3);
    if (op->which == TN_ETCD_OP_RANGE) {
        op->request_range = tn__arena_take(&play->arena, sizeof(*op->request_range));
        op->request_range->key = range.key;
        op->request_range->range_end = range.end;
    } else if (op->which == TN_ETCD_OP_PUT) {
        op->request_put = tn__arena_take(&play->arena, sizeof(*op->request_put));
        op->request_put->key = range.key;
        op->request_put->prev_kv = below(play, 3) == 0;
        op->request_put->lease = below(play, 3) == 0 ? 1 + below(play, LEASES) : 0;
    } else if (op->which == TN_ETCD_OP_DELETE_RANGE) {
        op->request_delete_range = tn__arena_take(&play->arena, sizeof(*op->request_delete_range));
        op->request_delete_range->key = range.key;
        op->request_delete_range->range_end = range.end;
        op->request_delete_range->prev_kv = below(play, 3) == 0;
    } else {
        op->request_txn = any_txn(play, levels - 1);
    }
}

static struct tn__etcd_txn_request *any_txn(struct play *play, uint32_t levels)
{
    struct tn__etcd_txn_request *txn = tn__arena_take(&play->arena, sizeof(*txn));
    txn->compare.count = below(play, 2);
    txn->compare.at = tn__arena_take(&play->arena, sizeof(txn->compare.at[0]));
    txn->compare.at[0].key = any_key(play);
    txn->compare.at[0].range_end = below(play, 3) == 0 ? any_key(play) : text("");
    txn->success.count = below(play, 3);
    txn->success.at = tn__arena_take(&play->arena, 3 * sizeof(txn->success.at[0]));
    txn->failure.count = below(play, 2);
    txn->failure.at = tn__arena_take(&play->arena, 2 * sizeof(txn->failure.at[0]));
    for (size_t i = 0; i < txn->success.count; i++) {
        any_op(play, levels, &txn->success.at[i]);
    }
    for (size_t i = 0; i < txn->failure.count; i++) {
        any_op(play, levels, &txn->failure.at[i]);
    }
    return txn;
}

/* ---- Steps ----------------------------------------------------------------------------------- */

static void run(struct play *play, enum tn__kv_command command, const void *request)
{
    struct tn__etcd_header_response response;
    assert_int_equal(stage_run(&play->stage, command, request, &response), NONE);
}

static void step_grant(struct play *play)
{
    uint32_t role = below(play, ROLES);
    struct range range = any_range(play);
    struct grant *grants = play->grants[role];
    uint32_t *count = &play->grants_count[role];
    uint32_t type = below(play, 3);
    struct tn__etcd_permission permission = {type, range.key, range.end};
    struct tn__etcd_role_grant_permission_request request = {text(role_names[role]), &permission};
    uint32_t at = 0;
    while (at < *count && (tn__span_compare(grants[at].range.key, range.key) != 0 ||
                           tn__span_compare(grants[at].range.end, range.end) != 0)) {
        at++;
    }
    if (at == GRANTS_MAX) { /* make room for the next one */
        struct range old = grants[--*count].range;
        struct tn__etcd_role_revoke_permission_request revocation = {request.name, old.key,
                                                                     old.end};
        run(play, TN_KV_ROLE_REVOKE_PERMISSION, &revocation);
        return;
    }
    run(play, TN_KV_ROLE_GRANT_PERMISSION, &request);
    grants[at] = (struct grant){range, type};
    *count += at == *count;
}

static void step_role(struct play *play)
{
    uint32_t user = below(play, USERS);
    uint32_t role = below(play, ROLES);
    bool *has = &play->has_role[user][role];
    struct tn__etcd_user_grant_role_request request = {text(user_names[user]),
                                                       text(role_names[role])};
    run(play, *has ? TN_KV_USER_REVOKE_ROLE : TN_KV_USER_GRANT_ROLE, &request);
    *has = !*has;
}

/* Compare with the judge. Commands that were allowed may fail for another reason. */
static void judge(struct play *play, const char *what, enum tn__etcd_error error, bool allowed)
{
    if ((error == TN_ETCD_ERROR_PERMISSION_DENIED) == allowed) {
        fail_msg("%s: the judge says %s", what, allowed ? "allowed" : "refused");
    }
    play->allowed_count += allowed;
    play->refused_count += !allowed;
}

static void step_request(struct play *play)
{
    struct stage *stage = &play->stage;
    uint32_t user = below(play, USERS);
    const struct tn__kv_client client = {.user = text(user_names[user])};
    struct tn__etcd_request_op op = {0};
    any_op(play, 2, &op);
    bool allowed = may_op(play, user, &op);
    struct tn__etcd_txn_response response;
    if (op.which == TN_ETCD_OP_RANGE) {
        judge(
            play, "range",
            tn__kv_may_read(stage->kv, &client, op.request_range->key, op.request_range->range_end),
            allowed);
    } else if (op.which == TN_ETCD_OP_PUT) {
        judge(play, "put", stage_run_as(stage, &client, TN_KV_PUT, op.request_put, &response),
              allowed);
    } else if (op.which == TN_ETCD_OP_DELETE_RANGE) {
        judge(play, "deletion",
              stage_run_as(stage, &client, TN_KV_DELETE_RANGE, op.request_delete_range, &response),
              allowed);
    } else { /* some are refused before they are proposed */
        struct tn__kv_host host = {.memory = &memory, .txn_ops_max = 128};
        if (tn__kv_check(&host, TN_KV_TXN, op.request_txn) == NONE) {
            judge(play, "transaction",
                  stage_run_as(stage, &client, TN_KV_TXN, op.request_txn, &response), allowed);
        }
    }
}

static void step_lease(struct play *play)
{
    struct stage *stage = &play->stage;
    uint32_t user = below(play, USERS);
    const struct tn__kv_client client = {.user = text(user_names[user])};
    struct tn__etcd_lease_revoke_request request = {1 + below(play, LEASES)};
    struct tn__etcd_lease_revoke_response response;
    judge(play, "the keys of a lease", tn__kv_may_see_lease(stage->kv, &client, request.id),
          may_lease(play, user, TN_ETCD_PERMISSION_READ, request.id));
    bool allowed = may_lease(play, user, TN_ETCD_PERMISSION_WRITE, request.id);
    enum tn__etcd_error error =
        stage_run_as(stage, &client, TN_KV_LEASE_REVOKE, &request, &response);
    judge(play, "revocation", error, allowed);
    if (error == NONE) {
        struct tn__etcd_lease_grant_request grant = {.ttl = 60, .id = request.id};
        struct tn__etcd_lease_grant_response granted;
        assert_int_equal(stage_run_as(stage, &client, TN_KV_LEASE_GRANT, &grant, &granted), NONE);
    }
}

static void set_up(struct play *play)
{
    static const uint8_t secret[TN_KV_SECRET_BYTES];
    for (uint32_t i = 0; i < ROLES; i++) {
        run(play, TN_KV_ROLE_ADD, &(struct tn__etcd_role_add_request){text(role_names[i])});
    }
    for (uint32_t i = 0; i < USERS; i++) {
        run(play, TN_KV_USER_ADD, &(struct tn__etcd_user_add_request){.name = text(user_names[i])});
    }
    run(play, TN_KV_USER_ADD, &(struct tn__etcd_user_add_request){.name = text("root")});
    run(play, TN_KV_USER_GRANT_ROLE,
        &(struct tn__etcd_user_grant_role_request){text("root"), text("root")});
    run(play, TN_KV_AUTH_ENABLE, &(struct tn__kv_enabling){{secret, sizeof(secret)}});
    for (int64_t i = 1; i <= LEASES; i++) {
        grant(&play->stage, i, 60);
    }
}

static void play_seed(uint64_t seed)
{
    struct play *play = calloc(1, sizeof(*play));
    printf("# seed %llu\n", (unsigned long long)seed);
    play->random = seed;
    stage_open(&play->stage);
    tn__arena_init(&play->arena, &memory, SIZE_MAX);
    set_up(play);
    for (uint32_t i = 0; i < STEPS; i++) {
        uint32_t choice = below(play, 20);
        (choice == 0   ? step_grant
         : choice == 1 ? step_role
         : choice == 2 ? step_lease
                       : step_request)(play);
    }
    assert_true(play->allowed_count > STEPS / 20 && play->refused_count > STEPS / 20);
    stage_close(&play->stage);
    tn__arena_clear(&play->arena);
    free(play);
    assert_int_equal(blocks, 0);
}

static uint64_t only_seed;

static void test_a_request_is_allowed_if_each_of_its_keys_is(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS && only_seed == 0; seed++) {
        play_seed(seed);
    }
    if (only_seed > 0) {
        play_seed(only_seed);
    }
}

int main(int count, char **arguments)
{
    only_seed = count > 1 ? strtoull(arguments[1], NULL, 10) : 0;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_request_is_allowed_if_each_of_its_keys_is),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
