/* The user of a client's certificate, and its rights: see tool_rights.h.
 *
 * The prefixes of the user NAME are in the role cert:NAME, so no other user's rights change. */
#include "cmd/tenure/access/tool_rights.h"

#include <stdio.h>
#include <string.h>

#include "cmd/tenure/calls/tool_store.h"
#include "common/net/derived.h"

/* A sequence of requests. After one has failed, the others are not sent. */
struct requests {
    struct tn__tool *tool;
    int status;
};

static void change(struct requests *requests, const char *path, json_t *body)
{
    struct tn__call_answer answer = {0};
    if (requests->status == TN_CMD_DONE) {
        requests->status = tn__tool_change(requests->tool, path, json_incref(body), &answer);
    }
    json_decref(answer.json);
    json_decref(body);
}

/* The caller releases the answer. NULL after a failure. */
static json_t *query(struct requests *requests, const char *path, json_t *body)
{
    struct tn__call_answer answer = {0};
    if (requests->status == TN_CMD_DONE) {
        requests->status = tn__tool_ask(requests->tool, path, json_incref(body), &answer);
    }
    json_decref(body);
    return answer.json;
}

/* `answer` is taken over. */
static bool is_listed(json_t *answer, const char *field, const char *name)
{
    const json_t *list = json_object_get(answer, field);
    bool is_found = false;
    for (size_t i = 0; i < json_array_size(list) && !is_found; i++) {
        const char *one = json_string_value(json_array_get(list, i));
        is_found = one != NULL && strcmp(one, name) == 0;
    }
    json_decref(answer);
    return is_found;
}

static bool has_user(struct requests *requests, const char *user)
{
    return is_listed(query(requests, "/v3/auth/user/list", json_object()), "users", user);
}

static bool has_role(struct requests *requests, const char *role)
{
    return is_listed(query(requests, "/v3/auth/role/list", json_object()), "roles", role);
}

static void add_user(struct requests *requests, const char *user)
{
    change(requests, "/v3/auth/user/add",
           json_pack("{s:s, s:{s:b}}", "name", user, "options", "no_password", 1));
}

static void grant_role(struct requests *requests, const char *user, const char *role)
{
    change(requests, "/v3/auth/user/grant", json_pack("{s:s, s:s}", "user", user, "role", role));
}

/* Unlike tn__flag_item(), this never truncates a text. */
static const struct tn__flag_value *values_of(const struct tn__tool *tool, const char *option)
{
    return &tool->options.values[tn__flags_find(&tool->options, option)];
}

static bool has_same(const json_t *one, const json_t *other, const char *field)
{
    return strcmp(tn__json_text(one, field, ""), tn__json_text(other, field, "")) == 0;
}

/* A grant replaces the role's permission for the same range. May the role write there? */
static bool may_write(struct requests *requests, const char *role, const json_t *range)
{
    json_t *answer = query(requests, "/v3/auth/role/get", json_pack("{s:s}", "role", role));
    const json_t *permissions = json_object_get(answer, "perm");
    bool may = false;
    for (size_t i = 0; i < json_array_size(permissions) && !may; i++) {
        const json_t *permission = json_array_get(permissions, i);
        may = has_same(permission, range, "key") && has_same(permission, range, "range_end") &&
              strstr(tn__json_text(permission, "permType", "READ"), "WRITE") != NULL;
    }
    json_decref(answer);
    return may;
}

static void grant_prefixes(struct requests *requests, const char *user, const char *role,
                           const char *option, bool writes)
{
    const struct tn__flag_value *prefixes = values_of(requests->tool, option);
    if (prefixes->count == 0) {
        return;
    }
    if (!has_role(requests, role)) {
        change(requests, "/v3/auth/role/add", json_pack("{s:s}", "name", role));
    }
    for (uint32_t i = 0; i < prefixes->count; i++) {
        json_t *range = tn__json_range(prefixes->texts[i], strlen(prefixes->texts[i]), true);
        const char *type = writes || may_write(requests, role, range) ? "READWRITE" : "READ";
        json_object_set_new(range, "permType", json_string(type));
        change(requests, "/v3/auth/role/grant",
               json_pack("{s:s, s:o}", "name", role, "perm", range));
    }
    grant_role(requests, user, role);
}

static void enable_authentication(struct requests *requests, bool is_moving)
{
    json_t *state = query(requests, "/v3/auth/status", json_object());
    bool is_enabled = tn__json_flag(state, "enabled");
    json_decref(state);
    if (is_enabled) {
        return;
    }
    if (!has_user(requests, "root")) {
        add_user(requests, "root");
    }
    grant_role(requests, "root", "root");
    if (!is_moving) {
        change(requests, "/v3/auth/enable", json_object());
    }
    if (requests->status == TN_CMD_DONE) {
        tn__cmd_print(stderr, "tenure: authentication %s\n",
                      is_moving ? "stays off while the cluster moves. When all clients have their "
                                  "certificates, run: tenure auth enable"
                                : "is now on");
    }
}

/* The role has the rights of a deleted user, which a new one of that name must not get. It can be
 * deleted only if that takes no right from another user. */
static void delete_former_role(struct requests *requests, const char *role)
{
    json_t *answer = query(requests, "/v3/auth/user/list", json_object());
    const json_t *users = json_object_get(answer, "users");
    for (size_t i = 0; i < json_array_size(users); i++) {
        const char *user = json_string_value(json_array_get(users, i));
        if (is_listed(query(requests, "/v3/auth/user/get", json_pack("{s:s?}", "name", user)),
                      "roles", role)) {
            requests->status = tn__tool_fail(requests->tool, TN_CMD_FAILED, "refused",
                                             "the role %s is left from a deleted user, and %s has "
                                             "it. Use another name, or run: tenure role delete %s",
                                             role, user, role);
        }
    }
    json_decref(answer);
    change(requests, "/v3/auth/role/delete", json_pack("{s:s}", "role", role));
}

bool tn__rights_are_given(const struct tn__tool *tool)
{
    return tn__flag_given(&tool->options, "read") || tn__flag_given(&tool->options, "write") ||
           tn__flag_given(&tool->options, "role");
}

int tn__rights_find_user(struct tn__tool *tool, const char *user, bool *exists)
{
    struct requests requests = {tool, tn__tool_ensure_login(tool)};
    *exists = has_user(&requests, user);
    return requests.status;
}

int tn__rights_grant(struct tn__tool *tool, const char *user)
{
    struct requests requests = {tool, tn__tool_ensure_login(tool)};
    const struct tn__flag_value *roles = values_of(tool, "role");
    for (uint32_t i = 0; i < roles->count; i++) {
        const char *role = roles->texts[i];
        if (strcmp(role, "root") != 0 && !has_role(&requests, role) &&
            requests.status == TN_CMD_DONE) {
            return tn__tool_fail(tool, TN_CMD_FAILED, "refused",
                                 "there is no role \"%s\": see tenure role list", role);
        }
    }
    char own_role[sizeof("cert:") + TN_DERIVED_NAME_MAX];
    (void)snprintf(own_role, sizeof(own_role), "cert:%s", user);
    bool is_new = !has_user(&requests, user);
    if (is_new && has_role(&requests, own_role)) {
        delete_former_role(&requests, own_role);
    }
    if (is_new) {
        add_user(&requests, user);
    }
    grant_prefixes(&requests, user, own_role, "read", false);
    grant_prefixes(&requests, user, own_role, "write", true);
    for (uint32_t i = 0; i < roles->count; i++) {
        grant_role(&requests, user, roles->texts[i]);
    }
    if (!tn__rights_are_given(tool) && is_new && requests.status == TN_CMD_DONE) {
        tn__cmd_print(
            stderr, "tenure: the new user %s has no rights. Add --read, --write or --role\n", user);
    }
    return requests.status;
}

int tn__rights_enforce(struct tn__tool *tool, bool is_moving)
{
    struct requests requests = {tool, TN_CMD_DONE};
    enable_authentication(&requests, is_moving);
    return requests.status;
}
