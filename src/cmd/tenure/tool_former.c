/* Legacy commands of `tenure`: see tool_former.h. */
#define _GNU_SOURCE
#include "cmd/tenure/tool_former.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "cmd/common/cmd_signals.h"
#include "cmd/tenure/calls/tool_waiting.h"
#include "cmd/tenure/locks/tool_lock.h"
#include "common/os/clock.h"

/* The environment variable TENURE_NAME normally sets --name, the name of a member. But the legacy
 * command `tenure hold` exports its lock's name in TENURE_NAME, and also in this variable. So if
 * the two variables are equal, a `tenure` started under `tenure hold` ignores TENURE_NAME. */
#define HELD_NAME "TENURE_LOCK_HOLD"

/* The field `commands` of struct tn__flag has one bit for each command that accepts the option. A
 * legacy command is parsed as the only command, with bit 0. So KNOWN makes it accept the option,
 * and UNKNOWN makes it reject the option. */
#define KNOWN 1U
#define UNKNOWN 2U

/* The longest time that a server lets one request wait for a lock (docs/reference/api.md). */
#define WAIT_NS_MAX (86400 * TN_SECOND)
#define ASK_AGAIN_NS (100 * TN_MILLISECOND)

#define TRANSPORT "endpoints timeout ca cert key"
#define CONNECTION TRANSPORT " user password-file"

/* A legacy command. Option lists are names separated by spaces. */
struct tn__former_command {
    struct tn__flags_command usage;
    enum tn__tool_command successor;
    /* The options of the non-legacy syntax that this legacy command also accepts. NULL: all options
     * of `successor`, the command that replaces it. */
    const char *options;
    struct tn__flag own[2]; /* options that only the legacy syntax has, or that differ in it */
    /* Set only if a non-legacy command has the same name as this one. If any option in this list is
     * on the command line, the legacy command is meant. */
    const char *marks;
    int (*run)(struct tn__tool *tool);
};

/* ---- hold ------------------------------------------------------------------------------------ */

static int hold(struct tn__tool *tool)
{
    if (isatty(STDERR_FILENO)) { /* only on a terminal: cron mails all that a job prints */
        tn__cmd_print(stderr, "tenure: tenure hold is now called tenure lock\n");
    }
    if (setenv("TENURE_NAME", tool->name, 1) != 0 || setenv(HELD_NAME, tool->name, 1) != 0) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "memory", "%s", strerror(errno));
    }
    tool->sets_former_variables = true;
    return tn__tool_lock(tool);
}

/* Parse the command line with the non-legacy syntax. The parser takes the default of --name from
 * the environment variable TENURE_NAME. But under the legacy command `tenure hold`, that variable
 * names a lock instead of a member, and equals the variable HELD_NAME. In that case, unset
 * TENURE_NAME while the parser runs. */
static enum tn__flags_outcome read_today(struct tn__flags *options, int argc, char **argv)
{
    const char *held = getenv(HELD_NAME);
    const char *name = getenv("TENURE_NAME");
    bool is_hidden = held != NULL && name != NULL && strcmp(held, name) == 0;
    if (is_hidden) {
        unsetenv("TENURE_NAME");
    }
    enum tn__flags_outcome outcome = tn__flags_read(options, &tn__tool_program, argc, argv);
    if (is_hidden && setenv("TENURE_NAME", held, 1) != 0) {
        tn__flags_refuse(options, "out of memory");
        return TN_FLAGS_WRONG;
    }
    return outcome;
}

/* ---- acquire and release --------------------------------------------------------------------- */

/* Takes ownership of `grant`. */
static void show_grant(const struct tn__tool *tool, json_t *grant)
{
    if (tool->json) {
        tn__tool_print(grant);
        return;
    }
    tn__cmd_print(stdout, "holding %s\n", tn__json_text(grant, "holding", ""));
    tn__cmd_print(stdout, "token %s\n", tn__json_text(grant, "token_text", "0"));
    tn__cmd_print(stdout, "valid %lld ms\n", (long long)tn__json_number(grant, "valid_ms", 0));
    fflush(stdout);
    json_decref(grant);
}

/* Takes ownership of `release`. */
static int show_release(const struct tn__tool *tool, json_t *release)
{
    if (tool->json) {
        tn__tool_print(release);
    } else {
        tn__cmd_print(stdout, "released\n");
        json_decref(release);
    }
    return TN_CMD_DONE;
}

/* Send one request to acquire the lock, without renewing it. Returns TN_OK, or an error with the
 * exit status in `*status`. */
static int request_lock(struct tn__tool *tool, tn_time wait, struct tn__call_answer *answer,
                        int *status)
{
    const struct tn__flags *options = &tool->options;
    json_t *body =
        json_pack("{s:s, s:I, s:s*, s:s*, s:I}", "name", tool->name, "wait_ms",
                  (json_int_t)(wait / TN_MILLISECOND), "table", tn__flag_text(options, "table"),
                  "label", tn__flag_text(options, "label"), "priority",
                  (json_int_t)tn__flag_number(options, "priority"));
    if (tn__flag_given(options, "ttl")) {
        tn_time ttl = tn__flag_duration(options, "ttl") / TN_MILLISECOND;
        json_object_set_new(body, "ttl_ms", json_integer((json_int_t)ttl));
    }
    /* The timeout is divided among the endpoints, and each may block for `wait` until the lock is
     * free. So add `wait` once per endpoint. */
    tool->caller.timeout = tn__flag_duration(options, "timeout") + wait * tool->caller.nodes_count;
    return tn__tool_call(tool, "POST", "/v1/acquire", body, NULL, answer, status);
}

/* `tenure acquire` without --keep: retry until the lock is granted or --wait ends. Scripts get all
 * fields of the server's last response, even if it is a refusal. */
static int acquire_once(struct tn__tool *tool)
{
    const struct timespec pause = {.tv_nsec = ASK_AGAIN_NS};
    struct tn__call_answer answer;
    int status = TN_CMD_FAILED;
    tn_time wait = tn__flag_duration(&tool->options, "wait");
    tn_time end = tn__clock_now() + wait;
    for (;;) {
        tn__waiting_begin_lock((struct tn__awaited_lock){
            .name = tool->name, .table = tn__flag_text(&tool->options, "table")});
        int result = request_lock(tool, wait < WAIT_NS_MAX ? wait : WAIT_NS_MAX, &answer, &status);
        tn__waiting_end();
        if (result != TN_OK) {
            return status;
        }
        tn_time next = tn__clock_now() + ASK_AGAIN_NS;
        if (strcmp(tn__json_text(answer.json, "error", ""), "timeout") != 0 ||
            next + TN_MILLISECOND > end) {
            break;
        }
        json_decref(answer.json);
        nanosleep(&pause, NULL);
        wait = end - next;
    }
    if (answer.status != 200) {
        return tn__tool_refused(tool, &answer);
    }
    json_object_set_new(answer.json, "endpoint",
                        json_string(tool->caller.nodes[tool->caller.current].endpoint));
    show_grant(tool, answer.json);
    return TN_CMD_DONE;
}

static int keep(struct tn__tool_lock *lock)
{
    struct tn__tool *tool = lock->tool;
    tn_time wait = tn__flag_duration(&tool->options, "wait");
    if (!tn__keeper_lock(&lock->keeper, wait == 0 ? TN_KEEPER_ONCE : tn__clock_now() + wait)) {
        return lock->status == TN_TOOL_LOCKED
                   ? tn__tool_fail(tool, lock->status, lock->keeper.error,
                                   "\"%s\" is locked by another client. Use --wait to wait for it",
                                   lock->keeper.name)
                   : tn__tool_lock_complain(lock);
    }
    show_grant(tool, tn__lock_describe(lock));
    bool locked = tn__lock_keep(lock, TN_TIME_NEVER);
    const char *error = lock->keeper.client.state == TN_GRANT_ENDING ? "ending" : "lost";
    tn__keeper_release(&lock->keeper);
    if (!locked) {
        return tn__tool_fail(tool, TN_TOOL_LOST, error, "the lock \"%s\" could not be kept: %s",
                             lock->keeper.name, tn__keeper_fault(&lock->keeper).text);
    }
    return show_release(tool, json_pack("{s:s, s:b}", "name", lock->keeper.name, "released", 1));
}

static int acquire(struct tn__tool *tool)
{
    const char *texts[] = {tn__flag_text(&tool->options, "table"),
                           tn__flag_text(&tool->options, "label")};
    json_t *checked = json_pack("[s*, s*]", texts[0], texts[1]);
    if (checked == NULL) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage", "--table and --label must be UTF-8");
    }
    json_decref(checked);
    if (!tn__flag_switch(&tool->options, "keep")) {
        return acquire_once(tool);
    }
    struct tn__tool_lock lock;
    tn__tool_lock_init(&lock, tool);
    lock.keeper.wake = tn__signals_note();
    int status = lock.keeper.wake < 0
                     ? tn__tool_fail(tool, TN_CMD_FAILED, "signals", "%s", strerror(errno))
                     : keep(&lock);
    tn__tool_lock_close(&lock);
    return status;
}

static int release(struct tn__tool *tool)
{
    struct tn__call_answer answer;
    json_t *body = json_pack("{s:s}", "holding", tool->options.arguments[0]);
    if (body == NULL) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "this is not a holding that tenure acquire has printed");
    }
    int status = tn__tool_release(tool, body, &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    return answer.status == 200 ? show_release(tool, answer.json) : tn__tool_refused(tool, &answer);
}

/* ---- leases and watch ------------------------------------------------------------------------ */

static void show_state(const json_t *lock)
{
    const char *name = tn__json_text(lock, "name", "?");
    const json_t *holder = json_object_get(lock, "holder");
    if (strcmp(tn__json_text(lock, "state", "?"), "free") == 0) {
        tn__cmd_print(stdout, "%s is free, as far as this node knows\n", name);
        return;
    }
    tn__cmd_print(stdout, "%s is owned by %s%s", name,
                  tn__json_text(json_object_get(lock, "owner"), "name", "?"),
                  tn__json_flag(lock, "certain") ? "" : " (a hint)");
    if (json_object_get(lock, "token_text") != NULL) {
        tn__cmd_print(stdout, ", token %s", tn__json_text(lock, "token_text", "-"));
    }
    if (json_object_get(lock, "remaining_ms") != NULL) {
        tn__cmd_print(stdout, ", for %lld ms more",
                      (long long)tn__json_number(lock, "remaining_ms", 0));
    }
    if (holder != NULL) {
        const char *label = tn__json_text(holder, "label", "");
        tn__cmd_print(stdout, "; held by %s at %s", *label == '\0' ? "a client" : label,
                      tn__json_text(holder, "address", "?"));
    }
    tn__cmd_print(stdout, "\n");
}

static int leases(struct tn__tool *tool)
{
    static const struct tn__tool_list list = {
        .field = "leases", .member = "OWNER", .holder = "HOLDER", .no_label = "a client"};
    return tn__tool_list_locks(tool, tn__flag_text(&tool->options, "prefix"), &list);
}

static int watch(struct tn__tool *tool)
{
    const char *prefix = tn__flag_text(&tool->options, "prefix");
    if (tool->name != NULL && prefix != NULL) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage", "give a name or --prefix, not both");
    }
    return tn__tool_watch_locks(tool, prefix, show_state);
}

/* `watch NAME` watches keys in the current syntax and a lock in the legacy one, and the current
 * meaning wins. On a terminal, print a hint unless the command line is clearly about keys. */
static void hint_at_locks(const struct tn__flags *options)
{
    if (options->command == &tn__tool_program.commands[TN_TOOL_WATCH] && isatty(STDERR_FILENO) &&
        options->arguments[0][0] != '/' && !tn__flag_given(options, "rev") &&
        !tn__flag_given(options, "user")) {
        tn__cmd_print(stderr, "tenure: this watches keys. For locks write: tenure locks --watch\n");
    }
}

/* ---- Reading the command line ---------------------------------------------------------------- */

#define PREFIX TN_FLAG(TEXT, "prefix", "only names that begin so", .argument = "TEXT")

static const struct tn__former_command former_commands[] = {
    {.usage = {.name = "hold",
               .arguments = "NAME -- COMMAND...",
               .help = "former name of tenure lock",
               .arguments_min = 1,
               .arguments_max = 1,
               .rest = true},
     .successor = TN_TOOL_LOCK,
     .run = hold},
    {.usage = {.name = "acquire",
               .arguments = "NAME",
               .help = "former form of tenure lock --detach",
               .arguments_min = 1,
               .arguments_max = 1},
     .successor = TN_TOOL_LOCK,
     .options = CONNECTION " json table ttl label priority",
     .own = {TN_FLAG(DURATION, "wait", "how long to wait for the lock [0]",
                     .most = 365 * TN_SECOND * 86400),
             TN_FLAG(SWITCH, "keep", "renew the lock until Ctrl-C, then release it")},
     .run = acquire},
    {.usage = {.name = "release",
               .arguments = "HOLDING",
               .help = "former form of tenure unlock",
               .arguments_min = 1,
               .arguments_max = 1},
     .successor = TN_TOOL_UNLOCK,
     .options = CONNECTION " json",
     .run = release},
    {.usage = {.name = "leases", .arguments = "", .help = "former form of tenure locks"},
     .successor = TN_TOOL_LOCKS,
     .options = CONNECTION " json table",
     .own = {PREFIX},
     .run = leases},
    {.usage = {.name = "watch",
               .arguments = "[NAME]",
               .help = "former form of tenure locks --watch",
               .arguments_max = 1},
     .successor = TN_TOOL_LOCKS,
     .options = CONNECTION " json table duration",
     .own = {PREFIX},
     .marks = "table",
     .run = watch},
    {.usage = {.name = "log",
               .arguments = "list|dump|verify DIR",
               .help = "read the replicated log in a data directory",
               .arguments_min = 2,
               .arguments_max = 2},
     .successor = TN_TOOL_LOG,
     .options = TRANSPORT " json group from",
     .marks = TRANSPORT,
     .run = tn__tool_log},
};

static bool is_listed(const char *list, const char *name, size_t length)
{
    for (const char *at = list; *at != '\0'; at += *at == ' ') {
        size_t item = strcspn(at, " ");
        if (item == length && memcmp(at, name, length) == 0) {
            return true;
        }
        at += item;
    }
    return false;
}

static bool takes(const struct tn__former_command *command, const struct tn__flag *option)
{
    size_t length = strlen(option->name);
    if (command->marks != NULL && is_listed(command->marks, option->name, length)) {
        return true;
    }
    return (option->commands == 0 || (option->commands >> command->successor & 1U) != 0) &&
           (command->options == NULL || is_listed(command->options, option->name, length));
}

/* Build the option table of a legacy command. It keeps even the options that the command rejects,
 * because shared code queries them. */
static void make_table(struct tn__former *former, const struct tn__former_command *command)
{
    size_t count = tn__tool_program.options_count;
    tn_assert(count <= TN_FLAGS_MAX);
    for (size_t i = 0; i < count; i++) {
        former->options[i] = tn__tool_program.options[i];
        former->options[i].commands = takes(command, &former->options[i]) ? KNOWN : UNKNOWN;
    }
    for (size_t i = 0; i < sizeof(command->own) / sizeof(command->own[0]); i++) {
        if (command->own[i].name != NULL) {
            tn_assert(count < TN_FLAGS_MAX);
            former->options[count++] = command->own[i];
        }
    }
    former->program = tn__tool_program;
    former->program.options = former->options;
    former->program.options_count = count;
    former->program.commands = &command->usage;
    former->program.commands_count = 1;
    former->program.groups = NULL;
}

/* Find the legacy command that the command line names: the first word that is neither an option nor
 * an option's value. NULL: that word is not a legacy command. */
static const struct tn__former_command *find_command(char **words)
{
    char **at = words + 1;
    while (*at != NULL && (*at)[0] == '-' && strcmp(*at, "--") != 0) {
        const char *name = *at + strspn(*at, "-");
        bool is_alone = strchr(name, '=') != NULL || at[1] == NULL ||
                        is_listed("json keep detach durable shared", name, strlen(name));
        at += is_alone ? 1 : 2;
    }
    for (size_t i = 0; *at != NULL && i < sizeof(former_commands) / sizeof(former_commands[0]);
         i++) {
        if (strcmp(*at, former_commands[i].usage.name) == 0) {
            return &former_commands[i];
        }
    }
    return NULL;
}

static bool has_mark(const struct tn__former_command *command, char **words)
{
    for (char **at = words + 1; *at != NULL; at++) {
        const char *name = *at + strspn(*at, "-");
        if (name != *at && is_listed(command->marks, name, strcspn(name, "="))) {
            return true;
        }
    }
    return false;
}

enum tn__flags_outcome tn__former_read(struct tn__former *former, struct tn__flags *options,
                                       int argc, int known, char **argv)
{
    former->command = NULL;
    former->words = (char **)calloc((size_t)argc + 2, sizeof(argv[0]));
    if (former->words == NULL) {
        *options = (struct tn__flags){.program = &tn__tool_program};
        tn__flags_refuse(options, "out of memory");
        return TN_FLAGS_WRONG;
    }
    memcpy((void *)former->words, (const void *)argv, (size_t)argc * sizeof(argv[0]));
    enum tn__flags_outcome outcome = read_today(options, known, argv);
    if (outcome == TN_FLAGS_GO_ON) {
        hint_at_locks(options);
    }
    const struct tn__former_command *command = find_command(former->words);
    if (outcome != TN_FLAGS_WRONG || command == NULL) {
        return outcome;
    }
    bool is_clear = command->marks == NULL || has_mark(command, former->words);
    struct tn__flags again;
    make_table(former, command);
    outcome = tn__flags_read(&again, &former->program, argc, former->words);
    /* `watch` exists in both syntaxes. The legacy `watch` is meant if the command line has a
     * legacy-only option, or has no positional argument. */
    if (!is_clear && (outcome != TN_FLAGS_GO_ON || again.arguments_count > 0)) {
        tn__flags_free(&again);
        return TN_FLAGS_WRONG;
    }
    tn__flags_free(options);
    *options = again;
    former->command = command;
    return outcome;
}

enum tn__tool_command tn__former_successor(const struct tn__former *former)
{
    return former->command->successor;
}

int tn__former_run(const struct tn__former *former, struct tn__tool *tool)
{
    return former->command->run(tool);
}

void tn__former_close(struct tn__former *former)
{
    free((void *)former->words);
}
