/* tenure: the command-line tool. The commands are in the subfolders. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <tenure/version.h>

#include "common/base/assert.h"
#include "cmd/common/cmd_passwords.h"
#include "cmd/common/cmd_signals.h"
#include "cmd/tenure/access/tool_auth.h"
#include "cmd/tenure/calls/tool_output.h"
#include "cmd/tenure/calls/tool_waiting.h"
#include "cmd/tenure/tool.h"
#include "common/base/plain.h"
#include "common/node_os/standard_streams.h"
#include "common/os/journal.h"

/* With --json even wrong usage ends in an object: look for the flag without reading the others. */
static bool wants_json(int argc, char **argv)
{
    for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++) {
        if (strcmp(argv[i], "--json") == 0) {
            return true;
        }
    }
    return false;
}

/* The words behind an unknown command do not count, so that --help does not hide the mistake. */
static int count_known(int argc, char **argv)
{
    if (argc < 2 || argv[1][0] == '-' || strcmp(argv[1], "help") == 0) {
        return argc;
    }
    for (size_t i = 0; i < tn__tool_program.commands_count; i++) {
        if (strcmp(argv[1], tn__tool_program.commands[i].name) == 0) {
            return argc;
        }
    }
    return 2;
}

/* Operators of etcd look for a command `snapshot`. */
static void hint_at_backups(struct tn__flags *options, int argc, char **argv)
{
    if (options->command == NULL && argc > 1 && strcmp(argv[1], "snapshot") == 0) {
        size_t length = strlen(options->complaint);
        snprintf(options->complaint + length, sizeof(options->complaint) - length,
                 ". To save, check or restore one, write:\n  etcdctl snapshot save FILE\n"
                 "  tenure backup --verify FILE\n  tenure restore FILE --name NAME --data-dir DIR");
    }
}

/* Take the first argument as a lock's name. False after a complaint. */
static bool take_name(struct tn__tool *tool)
{
    tool->name = tool->options.arguments[0];
    size_t bytes = strlen(tool->name);
    if (bytes == 0 || bytes > TN_LOCK_NAME_BYTES_MAX) {
        tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                      "the name of a lock has 1 to %d bytes, this one has %zu",
                      TN_LOCK_NAME_BYTES_MAX, bytes);
        return false;
    }
    if (!tn__is_utf8(tool->name)) {
        tn__tool_fail(tool, TN_CMD_USAGE, "usage", "the name of a lock must be UTF-8");
        return false;
    }
    return true;
}

/* Would a member with bad links accept this command? It could then answer from stale state, or pass
 * the request on and lose the answer. */
static bool needs_serving_member(const struct tn__tool *tool, size_t command)
{
    switch (command) {
    case TN_TOOL_BACKUP:
        return !tn__flag_given(&tool->options, "data-dir") &&
               !tn__flag_switch(&tool->options, "verify") &&
               !tn__flag_switch(&tool->options, "list");
    case TN_TOOL_LEASE:
        return strcmp(tool->options.arguments[0], "list") == 0;
    case TN_TOOL_UNLOCK:
    case TN_TOOL_WHO:
    case TN_TOOL_LOCKS:
    case TN_TOOL_HAND_OVER:
    case TN_TOOL_LEADER:
    case TN_TOOL_MEMBERS:
    case TN_TOOL_GROUPS:
    case TN_TOOL_COMPARE:
    case TN_TOOL_WATCH:
    case TN_TOOL_DU:
        return true;
    default:
        return false;
    }
}

/* Does the command change a lock or the cluster? Then its rights depend on the user. Each user may
 * read their state, and that must work without the quorum that a login needs. */
static bool is_change(const struct tn__flags *options, size_t command)
{
    const char *action = options->arguments_count > 0 ? options->arguments[0] : "";
    switch (command) {
    case TN_TOOL_UNLOCK:
    case TN_TOOL_HAND_OVER:
    case TN_TOOL_COMPARE: /* it writes to the log */
        return true;
    case TN_TOOL_LEADER:
        return options->arguments_count > 1 || strcmp(action, "drop") == 0;
    case TN_TOOL_MEMBERS:
    case TN_TOOL_GROUPS:
        return options->arguments_count > 1 && strcmp(action, "check") != 0;
    default:
        return false;
    }
}

/* Does the command's failure have the field `outcome`? */
static bool has_outcome(const struct tn__flags *options, size_t command)
{
    switch (command) {
    case TN_TOOL_CERT:
    case TN_TOOL_PUT:
    case TN_TOOL_DEL:
    case TN_TOOL_ROLLBACK:
    case TN_TOOL_TXN:
    case TN_TOOL_LEASE:
    case TN_TOOL_QUOTA:
    case TN_TOOL_COMPACT:
    case TN_TOOL_ALARM:
    case TN_TOOL_AUTH:
    case TN_TOOL_USER:
    case TN_TOOL_ROLE:
    case TN_TOOL_MIGRATE:
        return true;
    default:
        return command != TN_TOOL_COMPARE && is_change(options, command);
    }
}

/* The other commands log in by themselves, or when a member demands it (tool_auth.h). */
static int log_in(struct tn__tool *tool, size_t command)
{
    if (command >= TN_TOOL_GET && command != TN_TOOL_WATCH && command != TN_TOOL_REGISTER) {
        return tn__tool_login(tool, "user");
    }
    if (command == TN_TOOL_LOCK && tn__caller_must_log_in_first(&tool->caller)) {
        /* The login is a part of the wait for the lock, which outlasts a lost quorum. */
        return tn__tool_load_password(tool) ? TN_CMD_DONE : TN_CMD_USAGE;
    }
    return is_change(&tool->options, command) ? tn__tool_log_in_first(tool) : TN_CMD_DONE;
}

static int show_version(struct tn__tool *tool)
{
    if (tool->json) {
        tn__tool_print(json_pack("{s:s}", "version", tn_version()));
    } else {
        tn__cmd_print(stdout, "tenure %s\n", tn_version());
    }
    return TN_CMD_DONE;
}

static int run(struct tn__tool *tool)
{
    static int (*const commands[])(struct tn__tool *) = {
        [TN_TOOL_LOCK] = tn__tool_lock,
        [TN_TOOL_UNLOCK] = tn__tool_unlock,
        [TN_TOOL_WHO] = tn__tool_who,
        [TN_TOOL_LOCKS] = tn__tool_locks,
        [TN_TOOL_HAND_OVER] = tn__tool_hand_over,
        [TN_TOOL_LEADER] = tn__tool_leader,
        [TN_TOOL_STATUS] = tn__tool_status,
        [TN_TOOL_TOP] = tn__tool_top,
        [TN_TOOL_LOG] = tn__tool_log,
        [TN_TOOL_MEMBERS] = tn__tool_members,
        [TN_TOOL_GROUPS] = tn__tool_groups,
        [TN_TOOL_COMPARE] = tn__tool_compare,
        [TN_TOOL_SETUP] = tn__tool_setup,
        [TN_TOOL_CERT] = tn__tool_cert,
        [TN_TOOL_INIT] = tn__tool_init,
        [TN_TOOL_RECOVER] = tn__tool_recover,
        [TN_TOOL_BACKUP] = tn__tool_backup,
        [TN_TOOL_RESTORE] = tn__tool_restore,
        [TN_TOOL_GET] = tn__tool_get,
        [TN_TOOL_PUT] = tn__tool_put,
        [TN_TOOL_DEL] = tn__tool_del,
        [TN_TOOL_WATCH] = tn__tool_watch,
        [TN_TOOL_HISTORY] = tn__tool_history,
        [TN_TOOL_ROLLBACK] = tn__tool_rollback,
        [TN_TOOL_TXN] = tn__tool_txn,
        [TN_TOOL_LEASE] = tn__tool_lease,
        [TN_TOOL_REGISTER] = tn__tool_register,
        [TN_TOOL_DU] = tn__tool_du,
        [TN_TOOL_QUOTA] = tn__tool_quota,
        [TN_TOOL_COMPACT] = tn__tool_compact,
        [TN_TOOL_ALARM] = tn__tool_alarm,
        [TN_TOOL_BENCH] = tn__tool_bench,
        [TN_TOOL_MIGRATE] = tn__tool_migrate,
        [TN_TOOL_AUTH] = tn__tool_auth,
        [TN_TOOL_USER] = tn__tool_user,
        [TN_TOOL_ROLE] = tn__tool_role,
        [TN_TOOL_VERSION] = show_version,
    };
    size_t command = (size_t)(tool->options.command - tn__tool_program.commands);
    tn_assert(command < sizeof(commands) / sizeof(commands[0]));
    static bool may_be_done;
    tool->may_be_done = has_outcome(&tool->options, command) ? &may_be_done : NULL;
    bool by_name = command == TN_TOOL_LOCK || command == TN_TOOL_WHO || command == TN_TOOL_LOCKS ||
                   command == TN_TOOL_HAND_OVER || command == TN_TOOL_TOP ||
                   (command == TN_TOOL_UNLOCK && tn__flag_switch(&tool->options, "force"));
    if (tool->options.arguments_count > 0 && by_name && !take_name(tool)) {
        return TN_CMD_USAGE;
    }
    if (needs_serving_member(tool, command)) {
        tn__caller_prefer_serving(&tool->caller);
    }
    int status = log_in(tool, command);
    if (status != TN_CMD_DONE) {
        return status;
    }
    return commands[command](tool);
}

/* `shown` is the command line that ps(1) shows. */
static void hide_passwords(char *const *shown, const struct tn__flags *options)
{
    tn__passwords_hide_option(shown, "user", tn__passwords_hide_login);
    tn__passwords_hide_option(shown, "from-user", tn__passwords_hide_login);
    tn__passwords_hide_option(shown, "to-user", tn__passwords_hide_login);
    bool names_user = options->command == &tn__tool_program.commands[TN_TOOL_USER] &&
                      options->arguments_count > 1;
    for (; names_user && *shown != NULL; shown++) {
        if (strcmp(*shown, options->arguments[1]) == 0) {
            tn__passwords_hide_login(*shown);
        }
    }
}

/* Passwords on the command line are overwritten, and the guardian of `tenure lock` overwrites all
 * of it. So the options are read from a copy, which is one block of memory. NULL: out of memory. */
static char **copy_command_line(int argc, char *const *argv)
{
    size_t pointer_bytes = ((size_t)argc + 1) * sizeof(char *);
    size_t bytes = pointer_bytes;
    for (int i = 0; i < argc; i++) {
        bytes += strlen(argv[i]) + 1;
    }
    char **copy = calloc(1, bytes);
    for (size_t i = 0, at = pointer_bytes; copy != NULL && i < (size_t)argc; i++) {
        copy[i] = memcpy((char *)copy + at, argv[i], strlen(argv[i]) + 1);
        at += strlen(argv[i]) + 1;
    }
    return copy;
}

int main(int argc, char **argv)
{
    tn__signals_open();
    tn__standard_streams_open();
    struct tn__tool *tool = calloc(1, sizeof(*tool));
    char *const *shown = argv;
    argv = copy_command_line(argc, argv);
    if (tool == NULL || argv == NULL) {
        free(tool);
        free(argv);
        fprintf(stderr, "%stenure: out of memory\n", tn__journal_stderr(TN_LEVEL_ERROR));
        return TN_CMD_FAILED;
    }
    int status = TN_CMD_DONE;
    tool->json = wants_json(argc, argv);
    enum tn__flags_outcome outcome =
        tn__flags_read(&tool->options, &tn__tool_program, count_known(argc, argv), argv);
    hide_passwords(shown, &tool->options);
    switch (outcome) {
    case TN_FLAGS_SHOWN:
        break;
    case TN_FLAGS_WRONG:
        hint_at_backups(&tool->options, argc, argv);
        status = tn__flags_complain(&tool->options);
        if (tool->json) {
            tn__tool_print(json_pack("{s:s, s:s, s:i}", "error", "usage", "message",
                                     tool->options.complaint, "status", status));
        }
        break;
    case TN_FLAGS_GO_ON:
        tool->json = tn__flag_switch(&tool->options, "json");
        tn__waiting_open();
        status = tn__tool_open(tool) ? run(tool) : TN_CMD_USAGE;
        tn__waiting_close();
        tn__tool_close(tool);
    }
    tn__flags_free(&tool->options);
    free(tool);
    free(argv);
    status = tn__output_end(status);
    tn__signals_repeat_ctrl_c(status);
    return status;
}
