/* Users and roles: which clients may change them, the result of each change, and that all members
 * have the same. */
#include "kv_stage.h"

#include "server/kv/kv_auth.h"
#include "server/kv/kv_secret.h"

static const struct tn__kv_client nobody;

static struct tn__kv_client user(const char *name)
{
    return (struct tn__kv_client){.user = text(name)};
}

/* ---- Changes --------------------------------------------------------------------------------- */

/* One change: a command with up to two texts. */
struct step {
    enum tn__kv_command command;
    const char *one;
    const char *two;
    enum tn__etcd_error error;
    uint64_t revision; /* of authentication, afterwards */
};

static enum tn__etcd_error change_as(struct stage *stage, const struct tn__kv_client *client,
                                     enum tn__kv_command command, const char *one, const char *two)
{
    static const uint8_t secret[TN_KV_SECRET_BYTES] = {7};
    struct tn__etcd_permission permission = {TN_ETCD_PERMISSION_READWRITE, text(two), text("")};
    struct tn__etcd_user_options options = {.no_password = two[0] == '\0'};
    const union {
        struct tn__kv_enabling enabling;
        struct tn__etcd_user_add_request user_add;
        struct tn__etcd_user_change_password_request password;
        struct tn__etcd_user_grant_role_request names; /* of most requests */
        struct tn__etcd_role_grant_permission_request grant;
        struct tn__etcd_role_revoke_permission_request revocation;
    } request =
        {
            .names = {text(one), text(two)},
        },
      enabling =
          {
              .enabling = {{secret, sizeof(secret)}},
          },
      user_add =
          {
              .user_add = {.name = text(one), .options = &options, .hashed_password = text(two)},
          },
      password =
          {
              .password = {.name = text(one), .hashed_password = text(two)},
          },
      grant =
          {
              .grant = {text(one), &permission},
          },
      revocation = {
          .revocation = {text(one), text(two), text("")},
      };
    const void *chosen = command == TN_KV_AUTH_ENABLE              ? &enabling
                         : command == TN_KV_USER_ADD               ? &user_add
                         : command == TN_KV_USER_CHANGE_PASSWORD   ? &password
                         : command == TN_KV_ROLE_GRANT_PERMISSION  ? &grant
                         : command == TN_KV_ROLE_REVOKE_PERMISSION ? &revocation
                                                                   : &request;
    struct tn__etcd_header_response response;
    return stage_run_as(stage, client, command, chosen, &response);
}

static enum tn__etcd_error change(struct stage *stage, enum tn__kv_command command, const char *one,
                                  const char *two)
{
    return change_as(stage, NULL, command, one, two);
}

static uint64_t auth_revision_of(struct stage *stage)
{
    struct tn__etcd_auth_status_response status;
    tn__kv_auth_status(stage->kv, &stage->arena, &status);
    return status.auth_revision;
}

/* The errors and revisions are those of etcd. */
static const struct step steps[] = {
    {TN_KV_AUTH_ENABLE, "", "", TN_ETCD_ERROR_NO_ROOT_USER, 1},
    {TN_KV_AUTH_DISABLE, "", "", NONE, 1},
    {TN_KV_USER_ADD, "", "hash", TN_ETCD_ERROR_USER_EMPTY, 1},
    {TN_KV_USER_ADD, "root", "hash", NONE, 2},
    {TN_KV_USER_ADD, "root", "hash", TN_ETCD_ERROR_USER_EXISTS, 2},
    {TN_KV_AUTH_ENABLE, "", "", TN_ETCD_ERROR_NO_ROOT_ROLE, 2},
    {TN_KV_USER_GRANT_ROLE, "root", "other", TN_ETCD_ERROR_ROLE_NOT_FOUND, 2},
    {TN_KV_USER_GRANT_ROLE, "ann", "root", TN_ETCD_ERROR_USER_NOT_FOUND, 2},
    {TN_KV_USER_GRANT_ROLE, "root", "root", NONE, 3}, /* this role needs no RoleAdd */
    {TN_KV_USER_GRANT_ROLE, "root", "root", NONE, 3},
    {TN_KV_AUTH_ENABLE, "", "", NONE, 3},
    {TN_KV_AUTH_ENABLE, "", "", NONE, 3},
    {TN_KV_USER_DELETE, "root", "", TN_ETCD_ERROR_INVALID_AUTH_MANAGEMENT, 3},
    {TN_KV_USER_REVOKE_ROLE, "root", "root", TN_ETCD_ERROR_INVALID_AUTH_MANAGEMENT, 3},
    {TN_KV_ROLE_DELETE, "root", "", TN_ETCD_ERROR_INVALID_AUTH_MANAGEMENT, 3},
    {TN_KV_USER_ADD, "ann", "", NONE, 4},
    {TN_KV_USER_CHANGE_PASSWORD, "ann", "hash", NONE, 5},
    {TN_KV_USER_CHANGE_PASSWORD, "bob", "hash", TN_ETCD_ERROR_USER_NOT_FOUND, 5},
    {TN_KV_ROLE_ADD, "", "", TN_ETCD_ERROR_ROLE_EMPTY, 5},
    {TN_KV_ROLE_ADD, "writer", "", NONE, 6},
    {TN_KV_ROLE_ADD, "writer", "", TN_ETCD_ERROR_ROLE_EXISTS, 6},
    {TN_KV_ROLE_GRANT_PERMISSION, "reader", "a", TN_ETCD_ERROR_ROLE_NOT_FOUND, 6},
    {TN_KV_ROLE_GRANT_PERMISSION, "writer", "a", NONE, 7},
    {TN_KV_ROLE_GRANT_PERMISSION, "writer", "a", NONE, 8},
    {TN_KV_ROLE_REVOKE_PERMISSION, "writer", "b", TN_ETCD_ERROR_PERMISSION_NOT_GRANTED, 8},
    {TN_KV_ROLE_REVOKE_PERMISSION, "reader", "a", TN_ETCD_ERROR_ROLE_NOT_FOUND, 8},
    {TN_KV_USER_GRANT_ROLE, "ann", "writer", NONE, 9},
    {TN_KV_USER_REVOKE_ROLE, "ann", "root", TN_ETCD_ERROR_ROLE_NOT_GRANTED, 9},
    {TN_KV_USER_REVOKE_ROLE, "bob", "root", TN_ETCD_ERROR_USER_NOT_FOUND, 9},
    {TN_KV_ROLE_REVOKE_PERMISSION, "writer", "a", NONE, 10},
    {TN_KV_ROLE_DELETE, "writer", "", NONE, 11},
    {TN_KV_ROLE_DELETE, "writer", "", TN_ETCD_ERROR_ROLE_NOT_FOUND, 11},
    {TN_KV_USER_REVOKE_ROLE, "ann", "writer", TN_ETCD_ERROR_ROLE_NOT_GRANTED, 11},
    {TN_KV_USER_DELETE, "ann", "", NONE, 12},
    {TN_KV_USER_DELETE, "ann", "", TN_ETCD_ERROR_USER_NOT_FOUND, 12},
    {TN_KV_AUTH_DISABLE, "", "", NONE, 13},
    {TN_KV_USER_DELETE, "root", "", NONE, 14},
};

static void test_each_change_has_the_result_of_etcd(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        enum tn__etcd_error error = change(&stage, steps[i].command, steps[i].one, steps[i].two);
        if (error != steps[i].error || auth_revision_of(&stage) != steps[i].revision) {
            fail_msg("step %zu: error %d, revision %llu", i, (int)error,
                     (unsigned long long)auth_revision_of(&stage));
        }
    }
    assert_int_equal(revision_of(&stage), 1); /* the keys have not changed */
    stage_close(&stage);
}

/* "root" with all rights, "ann" with the role "writer" for the key "a"; authentication is on. */
static void set_up(struct stage *stage)
{
    assert_int_equal(change(stage, TN_KV_USER_ADD, "root", "hash"), NONE);
    assert_int_equal(change(stage, TN_KV_USER_GRANT_ROLE, "root", "root"), NONE);
    assert_int_equal(change(stage, TN_KV_ROLE_ADD, "writer", ""), NONE);
    assert_int_equal(change(stage, TN_KV_ROLE_GRANT_PERMISSION, "writer", "a"), NONE);
    assert_int_equal(change(stage, TN_KV_USER_ADD, "ann", "hash"), NONE);
    assert_int_equal(change(stage, TN_KV_USER_GRANT_ROLE, "ann", "writer"), NONE);
    assert_int_equal(change(stage, TN_KV_AUTH_ENABLE, "", ""), NONE);
}

static void test_only_root_changes_users_and_roles(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    set_up(&stage);
    const struct tn__kv_client root = user("root");
    const struct tn__kv_client ann = user("ann");
    const struct tn__kv_client bob = user("bob");
    for (uint32_t i = TN_KV_AUTH_ENABLE; i <= TN_KV_ROLE_REVOKE_PERMISSION; i++) {
        enum tn__kv_command command = (enum tn__kv_command)i;
        uint64_t revision = auth_revision_of(&stage);
        assert_int_equal(change_as(&stage, &nobody, command, "ann", "x"), TN_ETCD_ERROR_USER_EMPTY);
        assert_int_equal(change_as(&stage, &ann, command, "ann", "x"),
                         TN_ETCD_ERROR_PERMISSION_DENIED);
        assert_int_equal(change_as(&stage, &bob, command, "ann", "x"),
                         TN_ETCD_ERROR_PERMISSION_DENIED);
        assert_int_equal(auth_revision_of(&stage), revision);
    }
    assert_int_equal(change_as(&stage, &root, TN_KV_USER_DELETE, "ann", ""), NONE);
    stage_close(&stage);
}

static enum tn__etcd_error put_as(struct stage *stage, const struct tn__kv_client *client,
                                  const char *key)
{
    struct tn__etcd_put_request request = {.key = text(key)};
    struct tn__etcd_put_response response;
    return stage_run_as(stage, client, TN_KV_PUT, &request, &response);
}

/* ---- Tokens ---------------------------------------------------------------------------------- */

static void test_a_token_ends_with_its_password_or_user(void **state)
{
    (void)state;
    struct stage stage;
    struct tn__kv_login login;
    struct tn__kv_client ann = user("ann");
    stage_open(&stage);
    assert_false(tn__kv_login(stage.kv, ann.user, &login)); /* authentication is off */
    set_up(&stage);
    assert_true(tn__kv_login(stage.kv, ann.user, &login));
    assert_string_equal(login.hash, "hash");
    assert_int_equal(login.secret[0], 7);
    ann.since = login.since;
    assert_int_equal(put_as(&stage, &ann, "a"), NONE);
    assert_int_equal(put_as(&stage, &ann, "b"), TN_ETCD_ERROR_PERMISSION_DENIED);
    assert_int_equal(change(&stage, TN_KV_USER_CHANGE_PASSWORD, "ann", "new"), NONE);
    assert_int_equal(put_as(&stage, &ann, "a"), TN_ETCD_ERROR_INVALID_TOKEN);
    assert_true(tn__kv_login(stage.kv, ann.user, &login));
    ann.since = login.since;
    assert_int_equal(put_as(&stage, &ann, "a"), NONE);
    assert_int_equal(change(&stage, TN_KV_USER_DELETE, "ann", ""), NONE);
    assert_int_equal(put_as(&stage, &ann, "a"), TN_ETCD_ERROR_INVALID_TOKEN);
    assert_true(tn__kv_login(stage.kv, ann.user, &login));
    assert_string_equal(login.hash, "");
    assert_int_equal(change(&stage, TN_KV_USER_ADD, "ann", "hash"), NONE); /* another one */
    assert_int_equal(put_as(&stage, &ann, "a"), TN_ETCD_ERROR_INVALID_TOKEN);
    stage_close(&stage);
}

/* ---- Reading --------------------------------------------------------------------------------- */

static void test_a_user_sees_itself_and_its_roles(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    set_up(&stage);
    const struct tn__kv_client root = user("root");
    const struct tn__kv_client ann = user("ann");
    const struct tn__etcd_user_request ann_wanted = {text("ann")};
    const struct tn__etcd_user_request root_wanted = {text("root")};
    const struct tn__etcd_role_request writer = {text("writer")};
    const struct tn__etcd_role_request root_role = {text("root")};
    struct tn__etcd_user_response names = {0};
    struct tn__etcd_users_response users = {0};
    struct tn__etcd_role_response role = {0};
    assert_int_equal(tn__kv_user_get(stage.kv, &ann, &ann_wanted, &stage.arena, &names), NONE);
    assert_int_equal(names.roles.count, 1);
    assert_true(is_text(names.roles.at[0], "writer"));
    assert_int_equal(tn__kv_user_get(stage.kv, &ann, &root_wanted, &stage.arena, &names),
                     TN_ETCD_ERROR_PERMISSION_DENIED);
    assert_int_equal(tn__kv_role_get(stage.kv, &ann, &writer, &stage.arena, &role), NONE);
    assert_int_equal(role.perm.count, 1);
    assert_true(is_text(role.perm.at[0].key, "a"));
    assert_int_equal(tn__kv_role_get(stage.kv, &ann, &root_role, &stage.arena, &role),
                     TN_ETCD_ERROR_PERMISSION_DENIED);
    assert_int_equal(tn__kv_role_get(stage.kv, &root, &root_role, &stage.arena, &role),
                     TN_ETCD_ERROR_ROLE_NOT_FOUND); /* it was never added */
    assert_int_equal(tn__kv_user_list(stage.kv, &ann, &stage.arena, &users),
                     TN_ETCD_ERROR_PERMISSION_DENIED);
    assert_int_equal(tn__kv_role_list(stage.kv, &nobody, &stage.arena, &names),
                     TN_ETCD_ERROR_USER_EMPTY);
    assert_int_equal(tn__kv_user_list(stage.kv, &root, &stage.arena, &users), NONE);
    assert_int_equal(users.users.count, 2);
    assert_true(is_text(users.users.at[0], "ann"));
    assert_int_equal(tn__kv_role_list(stage.kv, &root, &stage.arena, &names), NONE);
    assert_int_equal(names.roles.count, 1);
    stage_close(&stage);
}

/* ---- All members ----------------------------------------------------------------------------- */

static uint32_t hash_of(const struct stage *stage)
{
    uint32_t hash;
    assert_int_equal(tn__kv_hash(stage->kv, 0, &hash), NONE);
    return hash;
}

static void test_a_checkpoint_has_users_and_roles(void **state)
{
    (void)state;
    struct stage saver;
    struct stage loader;
    stage_open(&saver);
    stage_open(&loader);
    set_up(&saver);
    put(&saver, "a", "1");
    struct tn_checkpoint file = {.room = SIZE_MAX};
    void *pinned = saver.machine.pin(saver.machine.data, 1);
    assert_int_equal(saver.machine.save(saver.machine.data, pinned, &file), TN_OK);
    saver.machine.unpin(saver.machine.data, pinned);
    assert_int_equal(loader.machine.load(loader.machine.data, 1, &file), TN_OK);
    assert_int_equal(auth_revision_of(&loader), auth_revision_of(&saver));
    const struct tn__kv_client ann = user("ann");
    assert_int_equal(put_as(&loader, &ann, "a"), NONE);
    assert_int_equal(put_as(&loader, &ann, "b"), TN_ETCD_ERROR_PERMISSION_DENIED);
    assert_int_equal(put_as(&saver, &ann, "a"), NONE);
    assert_int_equal(hash_of(&loader), hash_of(&saver));
    /* A member with other rights is found by the hash of its next change. */
    assert_int_equal(change(&loader, TN_KV_ROLE_GRANT_PERMISSION, "writer", "b"), NONE);
    assert_int_equal(hash_of(&loader), hash_of(&saver));
    put(&loader, "a", "2");
    put(&saver, "a", "2");
    assert_int_not_equal(hash_of(&loader), hash_of(&saver));
    stage_close(&saver);
    stage_close(&loader);
    buffer_free(&file.bytes);
}

static void test_users_and_roles_have_a_bound(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    set_up(&stage);
    static char key[TN_KV_AUTH_BYTES_MAX / 2 + 1];
    memset(key, 'k', sizeof(key) - 1);
    assert_int_equal(change(&stage, TN_KV_ROLE_GRANT_PERMISSION, "writer", key), NONE);
    uint64_t revision = auth_revision_of(&stage);
    key[0] = 'j';
    assert_int_equal(change(&stage, TN_KV_ROLE_GRANT_PERMISSION, "writer", key),
                     TN_ETCD_ERROR_TOO_LARGE);
    assert_int_equal(auth_revision_of(&stage), revision);
    const struct tn__kv_client ann = user("ann");
    assert_int_equal(put_as(&stage, &ann, "a"), NONE);
    key[TN_KV_USER_BYTES_MAX + 1] = '\0';
    assert_int_equal(change(&stage, TN_KV_USER_ADD, key, "hash"), TN_ETCD_ERROR_TOO_LARGE);
    stage_close(&stage);
}

/* ---- The secret ------------------------------------------------------------------------------ */

static enum tn__etcd_error pick(struct stage *stage, uint8_t first, uint64_t tag, bool keeps)
{
    const uint8_t secret[TN_KV_SECRET_BYTES] = {first};
    const struct tn__kv_new_secret request = {{secret, sizeof(secret)}, tag, keeps};
    struct tn__etcd_header_response response;
    return stage_run(stage, TN_KV_NEW_SECRET, &request, &response);
}

static struct tn__kv_login login_of(const struct stage *stage)
{
    struct tn__kv_login login;
    assert_true(tn__kv_login(stage->kv, text("ann"), &login));
    return login;
}

static void test_members_that_propose_a_secret_at_once_pick_one(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    assert_int_equal(pick(&stage, 1, 5, true), TN_ETCD_ERROR_AUTH_NOT_ENABLED);
    set_up(&stage);
    uint64_t revision = auth_revision_of(&stage);
    assert_int_equal(login_of(&stage).secret_tag, 0);
    assert_int_equal(pick(&stage, 1, 5, true), NONE);
    assert_int_equal(pick(&stage, 2, 5, true), NONE);
    assert_int_equal(login_of(&stage).secret[0], 1);
    assert_int_equal(pick(&stage, 3, 5, false), NONE);
    assert_int_equal(login_of(&stage).secret[0], 3);
    assert_int_equal(pick(&stage, 4, 9, true), NONE);
    assert_int_equal(login_of(&stage).secret[0], 4);
    assert_int_equal(auth_revision_of(&stage), revision);
    stage_close(&stage);
}

static void test_a_recovery_drops_the_secret_only_from_its_level_on(void **state)
{
    (void)state;
    struct stage stage;
    const uint8_t raise = TN_KV_RAISE;
    const uint8_t none[TN_KV_SECRET_BYTES] = {0};
    stage_open(&stage);
    set_up(&stage);
    stage.level = 4;
    stage_execute(&stage, &raise, 1);
    assert_memory_not_equal(login_of(&stage).secret, none, sizeof(none));
    stage.level = 5;
    stage_execute(&stage, &raise, 1);
    assert_memory_equal(login_of(&stage).secret, none, sizeof(none));
    stage_close(&stage);
}

static void test_a_secret_fits_when_nothing_else_does(void **state)
{
    (void)state;
    struct stage stage;
    static char name[TN_KV_AUTH_BYTES_MAX];
    stage_open(&stage);
    set_up(&stage);
    tn__kv_forget_secret(stage.kv);
    size_t length = sizeof(name) - 256;
    memset(name, 'k', length);
    assert_int_equal(change(&stage, TN_KV_ROLE_GRANT_PERMISSION, "writer", name), NONE);
    for (length = 255; length > 0; length--) {
        name[length] = '\0';
        (void)change(&stage, TN_KV_ROLE_ADD, name, ""); /* the longest one that fits is added */
    }
    assert_int_equal(change(&stage, TN_KV_ROLE_ADD, "another", ""), TN_ETCD_ERROR_TOO_LARGE);
    assert_int_equal(pick(&stage, 1, UINT64_MAX, true), NONE);
    assert_int_equal(login_of(&stage).secret[0], 1);
    stage_close(&stage);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_change_has_the_result_of_etcd),
        cmocka_unit_test(test_only_root_changes_users_and_roles),
        cmocka_unit_test(test_a_token_ends_with_its_password_or_user),
        cmocka_unit_test(test_a_user_sees_itself_and_its_roles),
        cmocka_unit_test(test_a_checkpoint_has_users_and_roles),
        cmocka_unit_test(test_users_and_roles_have_a_bound),
        cmocka_unit_test(test_members_that_propose_a_secret_at_once_pick_one),
        cmocka_unit_test(test_a_recovery_drops_the_secret_only_from_its_level_on),
        cmocka_unit_test(test_a_secret_fits_when_nothing_else_does),
    };
    return cmocka_run_group_tests(tests, NULL, no_block_is_lost);
}
