/* auth, user, role: the users of the key-value store. --user: the user of a command. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "cmd/tenure/access/tool_applied.h"
#include "cmd/tenure/access/tool_auth.h"
#include "cmd/tenure/calls/tool_store.h"
#include "cmd/tenure/calls/tool_waiting.h"
#include "common/base/plain.h"
#include "common/net/key_text.h"

#define NAME_BYTES_MAX 255

struct credentials {
    char name[NAME_BYTES_MAX + 1];
    char password[TN_LOGIN_PASSWORD_BYTES_MAX + 1];
};

/* ---- Passwords ------------------------------------------------------------------------------- */

/* Read a line from the terminal, without showing it. Standard input may have a value. */
static bool ask(const char *question, const char *name,
                char password[TN_LOGIN_PASSWORD_BYTES_MAX + 1])
{
    struct termios shown;
    struct termios hidden;
    FILE *terminal = fopen("/dev/tty", "r+e");
    if (terminal == NULL || tcgetattr(fileno(terminal), &shown) != 0) {
        if (terminal != NULL) {
            fclose(terminal);
        }
        return false;
    }
    hidden = shown;
    hidden.c_lflag &= ~(tcflag_t)ECHO;
    tcsetattr(fileno(terminal), TCSAFLUSH, &hidden);
    char visible[8 * NAME_BYTES_MAX + 1];
    tn__cmd_visible(visible, sizeof(visible), name);
    fprintf(terminal, "%s%s: ", question, visible);
    fflush(terminal);
    tn__waiting_mute(true);
    bool is_read = fgets(password, TN_LOGIN_PASSWORD_BYTES_MAX + 1, terminal) != NULL;
    tn__waiting_mute(false);
    tcsetattr(fileno(terminal), TCSAFLUSH, &shown);
    fprintf(terminal, "\n");
    fclose(terminal);
    password[strcspn(password, "\r\n")] = '\0';
    return is_read;
}

bool tn__tool_has_terminal(void)
{
    int terminal = open("/dev/tty", O_RDWR | O_CLOEXEC);
    if (terminal >= 0) {
        close(terminal);
    }
    return terminal >= 0;
}

/* The next line of --password-file. The file stays open, because a pipe can be read only once. */
static bool read_from_file(const struct tn__tool *tool, const char *path,
                           struct credentials *credentials)
{
    static int file = -1;
    if (file < 0) {
        file = strcmp(path, "-") == 0 ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    }
    const char *fault =
        file < 0 ? strerror(errno) : tn__login_read_password(file, credentials->password);
    if (fault != NULL) {
        tn__tool_fail(tool, TN_CMD_USAGE, "usage", "--password-file: %s has no password for %s: %s",
                      tn__key_text_hide(path), credentials->name, fault);
    }
    return fault == NULL;
}

/* Is standard input for a value, a transaction, or the command under a lock? */
static bool is_input_taken(const struct tn__flags *options)
{
    const char *command = options->command->name;
    return strcmp(command, "txn") == 0 || options->rest != NULL ||
           (strcmp(command, "put") == 0 && strcmp(options->arguments[1], "-") == 0);
}

/* From the file, the terminal or standard input. `is_new`: ask twice. False after a complaint. */
static bool take_password(const struct tn__tool *tool, bool is_new, struct credentials *credentials)
{
    const char *path = tn__flag_text(&tool->options, "password-file");
    if (path != NULL) {
        return read_from_file(tool, path, credentials);
    }
    char again[TN_LOGIN_PASSWORD_BYTES_MAX + 1];
    bool asks = tn__tool_has_terminal();
    bool is_read = asks ? ask("Password of ", credentials->name, credentials->password) &&
                              (!is_new || ask("The same again", "", again))
                        : !is_input_taken(&tool->options) &&
                              tn__login_read_password(STDIN_FILENO, credentials->password) == NULL;
    if (!is_read) {
        tn__tool_fail(
            tool, TN_CMD_USAGE, "usage", "%s: give --password-file FILE, or write %s:PASSWORD",
            asks ? "no password was typed" : "there is no terminal to ask for the password",
            credentials->name);
        return false;
    }
    if (asks && is_new && strcmp(again, credentials->password) != 0) {
        tn__tool_fail(tool, TN_CMD_USAGE, "usage", "the two passwords differ");
        return false;
    }
    return true;
}

static json_t *make_login(const struct credentials *credentials)
{
    return json_pack("{s:s, s:s}", "name", credentials->name, "password", credentials->password);
}

/* Take NAME:PASSWORD, or NAME and its password from elsewhere. False after a complaint. */
static bool take_credentials(const struct tn__tool *tool, const char *text, bool is_new,
                             struct credentials *credentials)
{
    size_t name_bytes = strcspn(text, ":");
    const char *password = text + name_bytes;
    if (name_bytes == 0 || name_bytes > NAME_BYTES_MAX ||
        strlen(password) > TN_LOGIN_PASSWORD_BYTES_MAX) {
        tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                      "write NAME:PASSWORD, with at most 255 bytes before the colon");
        return false;
    }
    snprintf(credentials->name, sizeof(credentials->name), "%.*s", (int)name_bytes, text);
    if (*password == ':') {
        snprintf(credentials->password, sizeof(credentials->password), "%s", password + 1);
    } else if (!take_password(tool, is_new, credentials)) {
        return false;
    }
    bool is_text = tn__is_utf8(credentials->name) && tn__is_utf8(credentials->password);
    if (!is_text) {
        tn__tool_fail(tool, TN_CMD_USAGE, "usage", "the name and the password must be UTF-8");
    }
    return is_text;
}

/* ---- Logins ---------------------------------------------------------------------------------- */

struct login {
    struct tn__http_login http; /* the first member; tool->caller.tls.login points to it */
    struct tn__tool *tool;
    const char *user; /* NAME[:PASSWORD] */
    bool has_failed;  /* there is no password, and the user has got that message */
};

/* Set tool->caller.user. The password is read only once. False after a complaint. */
static bool load_credentials(struct login *login)
{
    struct credentials credentials;
    struct tn__tool *tool = login->tool;
    if (tool->caller.user == NULL && !login->has_failed) {
        login->has_failed = !take_credentials(tool, login->user, false, &credentials);
        tool->caller.user = login->has_failed ? NULL : make_login(&credentials);
    }
    return tool->caller.user != NULL;
}

static char *make_login_request(void *context)
{
    struct login *login = context;
    return load_credentials(login) ? json_dumps(login->tool->caller.user, JSON_COMPACT) : NULL;
}

/* The tool's login, which is made at the first call. NULL after a complaint. */
static struct login *attach_login(struct tn__tool *tool, const char *user)
{
    if (tool->caller.tls.login != NULL) {
        return tool->caller.tls.login->context;
    }
    struct login *login = calloc(1, sizeof(*login));
    if (login == NULL) {
        tn__tool_fail(tool, TN_CMD_FAILED, "memory", "out of memory");
        return NULL;
    }
    pthread_mutex_init(&login->http.mutex, nullptr);
    login->http.make_request = make_login_request;
    login->http.context = login;
    login->tool = tool;
    login->user = user;
    tn__caller_attach_login(&tool->caller, &login->http);
    return login;
}

bool tn__tool_prepare_login(struct tn__tool *tool)
{
    const struct tn__flags *options = &tool->options;
    const char *user = tn__flag_text(options, "user");
    if (user == NULL) {
        return true;
    }
    tool->caller.has_password =
        strchr(user, ':') != NULL || tn__flag_given(options, "password-file");
    struct login *login = attach_login(tool, user);
    /* A person types the password now, and not while the time of a request runs. A user from the
     * environment is for all commands, and its password is asked for only if it is needed. */
    bool asks_now = options->values[tn__flags_find(options, "user")].source == TN_FROM_FLAG &&
                    tn__tool_has_terminal();
    return login != NULL && (!asks_now || load_credentials(login));
}

bool tn__tool_load_password(struct tn__tool *tool)
{
    return tool->caller.tls.login == NULL || load_credentials(tool->caller.tls.login->context);
}

void tn__tool_resume_login(struct tn__tool *tool, const char *token)
{
    if (tool->caller.tls.login != NULL) {
        struct login *login = tool->caller.tls.login->context;
        login->has_failed = strchr(login->user, ':') == NULL;
        if (*token != '\0') {
            (void)tn__http_login_keep(&login->http, token); /* it has been kept before */
        }
    }
}

static bool says_auth_is_off(const json_t *answer)
{
    return tn__reason_of(answer) == TN_REFUSED_AUTH_OFF;
}

static bool is_needless(const json_t *answer)
{
    return tn__reason_makes_login_needless(tn__reason_of(answer));
}

/* `is_harmless`: may the command go on without a token after this refusal? */
static int log_in(struct tn__tool *tool, const char *option, bool (*is_harmless)(const json_t *))
{
    struct tn__call_answer answer;
    const char *user = tn__flag_text(&tool->options, option);
    if (user == NULL) {
        return TN_CMD_DONE;
    }
    int status = TN_CMD_FAILED;
    struct login *login = attach_login(tool, user);
    if (login == NULL || !load_credentials(login)) {
        return login == NULL ? TN_CMD_FAILED : TN_CMD_USAGE;
    }
    if (tn__tool_call(tool, "POST", TN_HTTP_LOGIN_PATH, json_incref(tool->caller.user), NULL,
                      &answer, &status) != TN_OK) {
        return status;
    }
    const char *token = tn__json_text(answer.json, "token", NULL);
    if (token == NULL && !is_harmless(answer.json)) {
        return tn__tool_store_refused(tool, TN_HTTP_LOGIN_PATH, answer.json);
    }
    bool is_kept = tn__http_login_keep(&login->http, token != NULL ? token : "");
    for (uint32_t i = 0; i < tool->caller.nodes_count; i++) {
        tool->caller.nodes[i].token = token != NULL ? login->http.token : NULL;
    }
    json_decref(answer.json);
    return is_kept ? TN_CMD_DONE
                   : tn__tool_fail(tool, TN_CMD_FAILED, "refused",
                                   "the server answers the login without a usable token");
}

int tn__tool_login(struct tn__tool *tool, const char *option)
{
    return log_in(tool, option, says_auth_is_off);
}

int tn__tool_log_in_first(struct tn__tool *tool)
{
    return tn__caller_must_log_in_first(&tool->caller) ? log_in(tool, "user", is_needless)
                                                       : TN_CMD_DONE;
}

/* ---- Requests -------------------------------------------------------------------------------- */

/* Print the answer with --json, and nothing without it. */
static int change(struct tn__tool *tool, const char *path, json_t *body)
{
    struct tn__call_answer answer;
    int status = tn__tool_change(tool, path, body, &answer);
    if (status == TN_CMD_DONE && tool->json) {
        tn__tool_print(answer.json);
    } else if (status == TN_CMD_DONE) {
        json_decref(answer.json);
    }
    return status;
}

/* Print the names of a list, one a line. */
static int show_names(struct tn__tool *tool, const char *path, json_t *body, const char *list)
{
    struct tn__call_answer answer;
    const json_t *name;
    size_t i;
    int status = tn__tool_ask(tool, path, body, &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    if (tool->json) {
        tn__tool_print(answer.json);
        return status;
    }
    json_array_foreach(json_object_get(answer.json, list), i, name)
    {
        tn__tool_print_bytes(json_string_value(name), json_string_length(name));
        putchar('\n');
    }
    json_decref(answer.json);
    return status;
}

/* ---- auth ------------------------------------------------------------------------------------ */

static int show_status(struct tn__tool *tool)
{
    struct tn__call_answer answer;
    int status = tn__tool_ask(tool, "/v3/auth/status", json_object(), &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    if (tool->json) {
        tn__tool_print(answer.json);
        return status;
    }
    tn__cmd_print(stdout, "%s\n",
                  tn__json_flag(answer.json, "enabled")
                      ? "on: clients need a user with permissions"
                      : "off: every client may read and write all keys");
    json_decref(answer.json);
    return status;
}

static int refuse_usage(const struct tn__tool *tool)
{
    return tn__tool_fail(tool, TN_CMD_USAGE, "usage", "write: tenure %s %s",
                         tool->options.command->name, tool->options.command->arguments);
}

int tn__tool_auth(struct tn__tool *tool)
{
    const char *action = tool->options.arguments[0];
    if (strcmp(action, "status") == 0) {
        return show_status(tool);
    }
    if (strcmp(action, "new-secret") == 0) {
        return change(tool, "/v3/auth/newsecret", json_object());
    }
    return strcmp(action, "enable") == 0    ? change(tool, "/v3/auth/enable", json_object())
           : strcmp(action, "disable") == 0 ? change(tool, "/v3/auth/disable", json_object())
                                            : refuse_usage(tool);
}

/* ---- user ------------------------------------------------------------------------------------ */

static int set_password(struct tn__tool *tool, const char *path, const char *user)
{
    struct credentials credentials;
    if (!take_credentials(tool, user, true, &credentials)) {
        return TN_CMD_USAGE;
    }
    if (credentials.password[0] == '\0') {
        return tn__tool_fail(
            tool, TN_CMD_USAGE, "usage",
            "the password is empty, so any client could log in as %s. Give a password",
            credentials.name);
    }
    return change(tool, path, make_login(&credentials));
}

static int delete_user(struct tn__tool *tool, const char *user)
{
    int status = change(tool, "/v3/auth/user/delete", json_pack("{s:s}", "name", user));
    if (status == TN_CMD_DONE) {
        json_decref(tn__tool_await_applied(tool, "the user"));
    }
    return status;
}

int tn__tool_user(struct tn__tool *tool)
{
    const char *action = tool->options.arguments[0];
    uint32_t count = tool->options.arguments_count;
    const char *user = count > 1 ? tool->options.arguments[1] : NULL;
    const char *role = count > 2 ? tool->options.arguments[2] : NULL;
    if (strcmp(action, "list") == 0 && count == 1) {
        return show_names(tool, "/v3/auth/user/list", json_object(), "users");
    }
    if (count == 2) {
        return strcmp(action, "add") == 0 ? set_password(tool, "/v3/auth/user/add", user)
               : strcmp(action, "password") == 0
                   ? set_password(tool, "/v3/auth/user/changepw", user)
               : strcmp(action, "delete") == 0 ? delete_user(tool, user)
               : strcmp(action, "roles") == 0
                   ? show_names(tool, "/v3/auth/user/get", json_pack("{s:s}", "name", user),
                                "roles")
                   : refuse_usage(tool);
    }
    if (count == 3 && strcmp(action, "grant") == 0) {
        return change(tool, "/v3/auth/user/grant",
                      json_pack("{s:s, s:s}", "user", user, "role", role));
    }
    if (count == 3 && strcmp(action, "revoke") == 0) {
        return change(tool, "/v3/auth/user/revoke",
                      json_pack("{s:s, s:s}", "name", user, "role", role));
    }
    return refuse_usage(tool);
}

/* ---- role ------------------------------------------------------------------------------------ */

/* The words of a command, and those of the API. */
static const char *const rights[][2] = {
    {"read", "READ"}, {"write", "WRITE"}, {"readwrite", "READWRITE"}};

/* In a range it stands for the first key, or for no end. */
static bool is_lone_zero(struct tn__json_bytes bytes)
{
    return bytes.count == 1 && bytes.at[0] == '\0';
}

static void print_permission(const json_t *permission)
{
    const char *type = tn__json_text(permission, "permType", "READ");
    const char *end = tn__json_text(permission, "range_end", "");
    struct tn__json_bytes key = tn__json_decode(permission, "key");
    struct tn__json_bytes last = tn__json_decode(permission, "range_end");
    json_t *prefix = tn__json_range(key.at, is_lone_zero(key) ? 0 : key.count, true);
    for (size_t i = 0; i < sizeof(rights) / sizeof(rights[0]); i++) {
        type = strcmp(type, rights[i][1]) == 0 ? rights[i][0] : type;
    }
    bool is_prefix = strcmp(end, tn__json_text(prefix, "range_end", "")) == 0;
    tn__cmd_print(stdout, "%-10s ", type);
    if (!is_lone_zero(key)) {
        tn__tool_print_bytes(key.at, key.count);
    }
    fputs(end[0] == '\0' ? "" : is_prefix ? " --prefix" : " to ", stdout);
    if (!is_prefix && !is_lone_zero(last)) {
        tn__tool_print_bytes(last.at, last.count);
    }
    putchar('\n');
    json_decref(prefix);
    free(key.at);
    free(last.at);
}

static int show_role(struct tn__tool *tool, const char *role)
{
    struct tn__call_answer answer;
    const json_t *permission;
    size_t i;
    int status = tn__tool_ask(tool, "/v3/auth/role/get", json_pack("{s:s}", "role", role), &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    if (tool->json) {
        tn__tool_print(answer.json);
        return status;
    }
    json_array_foreach(json_object_get(answer.json, "perm"), i, permission)
    {
        print_permission(permission);
    }
    json_decref(answer.json);
    return status;
}

static int grant(struct tn__tool *tool, const char *role, const char *right, json_t *range)
{
    for (size_t i = 0; i < sizeof(rights) / sizeof(rights[0]); i++) {
        if (strcmp(right, rights[i][0]) == 0) {
            json_object_set_new(range, "permType", json_string(rights[i][1]));
            return change(tool, "/v3/auth/role/grant",
                          json_pack("{s:s, s:o}", "name", role, "perm", range));
        }
    }
    json_decref(range);
    return refuse_usage(tool);
}

int tn__tool_role(struct tn__tool *tool)
{
    const char *action = tool->options.arguments[0];
    uint32_t count = tool->options.arguments_count;
    const char *role = count > 1 ? tool->options.arguments[1] : NULL;
    const char *key = tool->options.arguments[count - 1];
    bool prefix = tn__flag_switch(&tool->options, "prefix");
    if (strcmp(action, "list") == 0 && count == 1) {
        return show_names(tool, "/v3/auth/role/list", json_object(), "roles");
    }
    if (count == 2) {
        return strcmp(action, "add") == 0
                   ? change(tool, "/v3/auth/role/add", json_pack("{s:s}", "name", role))
               : strcmp(action, "delete") == 0
                   ? change(tool, "/v3/auth/role/delete", json_pack("{s:s}", "role", role))
               : strcmp(action, "show") == 0 ? show_role(tool, role)
                                             : refuse_usage(tool);
    }
    if (count == 4 && strcmp(action, "grant") == 0) {
        if (prefix && !tn__tool_accepts_prefix(tool, strlen(key))) {
            return tn__tool_fail(tool, TN_CMD_USAGE, "usage", TN_TOOL_EMPTY_PREFIX);
        }
        return grant(tool, role, tool->options.arguments[2],
                     tn__json_range(key, strlen(key), prefix));
    }
    if (count == 3 && strcmp(action, "revoke") == 0) {
        json_t *request = tn__json_range(key, strlen(key), prefix);
        json_object_set_new(request, "role", json_string(role));
        return change(tool, "/v3/auth/role/revoke", request);
    }
    return refuse_usage(tool);
}
