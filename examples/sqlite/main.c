/* A member of a replicated SQLite database. database.c is the state machine: read it first.
 *
 *   shell.c, lexer.c                split the input into requests
 *   refusals.c                      finds what is refused before it is proposed
 *   client.c, request.c             propose a request, or run it as a read
 *   database.c, slot.c              execute, commit, and transfer the file
 *   query.c                         runs a request's statements, and classifies errors
 *   sandbox.c, functions.c, vfs.c   make SQLite deterministic, and enforce the limits
 *   import.c, import_check.c        convert an existing database to a backup
 *   test.c                          tests the machine in the simulator */
#define _GNU_SOURCE
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "import.h"
#include "shell.h"

enum exit_status { STATUS_OK, STATUS_ERROR, STATUS_NOT_STARTED };

static const char usage[] =
    "Usage: sqlite [OPTION...]                    run a member, and execute the SQL of the input\n"
    "       sqlite [OPTION...] --restore BACKUP   the same, as founder of a new cluster\n"
    "       sqlite --import DATABASE BACKUP       convert a SQLite database to a backup\n"
    "The input line \".backup BACKUP\" writes a backup.\n";

static struct tn_node *node;
static volatile sig_atomic_t stopping;

static void on_signal(int number)
{
    if (!stopping) {
        stopping = number;
        tn_node_stop(node); /* NOLINT(bugprone-signal-handler,cert-sig30-c): node.h allows it */
        dup2(open("/dev/null", O_RDONLY), STDIN_FILENO); /* ends a wait for input */
    }
}

static int fail(int status, const char *reason)
{
    fprintf(stderr, "sqlite: %s\n", reason);
    return status;
}

static int run_group(struct database *db)
{
    struct tn_state_machine machine = database_machine(db);
    struct tn_group_options options = {.machines = &machine, .machines_count = 1};
    struct client client = {.db = db};
    char why[512];
    if (tn_group_open(node, &options, &client.group, why, sizeof(why)) != TN_OK) {
        return stopping ? STATUS_OK : fail(STATUS_ERROR, why);
    }
    return shell_run(&client, &stopping) ? STATUS_OK : STATUS_ERROR;
}

static int run_member(struct tn_node_options *options)
{
    options->stop_flag = &stopping;
    signal(SIGTERM, on_signal);
    char why[512];
    if (tn_node_open(&node, options, why, sizeof(why)) != TN_OK) {
        return stopping ? STATUS_OK : fail(STATUS_NOT_STARTED, why);
    }
    struct database db;
    bool is_open = database_open(&db, options->data_dir);
    int status = is_open ? run_group(&db) : fail(STATUS_ERROR, db.failure);
    stopping = 1;                    /* a later signal must not use the node */
    int error = tn_node_close(node); /* closes the group, too */
    if (error != TN_OK) {
        status = fail(STATUS_ERROR, tn_strerror(error));
    }
    if (!database_close(&db)) {
        status = fail(STATUS_ERROR, db.failure);
    }
    return status;
}

static int restore_and_run(struct tn_node_options *options, const char *backup)
{
    char why[512];
    int error = tn_backup_restore(&backup, 1, options->data_dir, options->name, options->cluster,
                                  why, sizeof(why));
    return error == TN_OK ? run_member(options) : fail(STATUS_NOT_STARTED, why);
}

int main(int argc, char **argv)
{
    (void)umask(077); /* else SQLite lets all users read its files */
    int code = sandbox_init_process();
    if (code != SQLITE_OK) {
        return fail(STATUS_NOT_STARTED, sqlite3_errstr(code));
    }
    if (argc == 4 && strcmp(argv[1], "--import") == 0) {
        return import_database(argv[2], argv[3]) ? STATUS_OK : STATUS_ERROR;
    }
    struct tn_node_options options = {.cluster = "sqlite", .admission_wait_ns = TN_TIME_NEVER};
    char why[512];
    if (tn_node_options_parse(&options, &argc, argv, why, sizeof(why)) != TN_OK) {
        return fail(STATUS_NOT_STARTED, why);
    }
    bool restores = argc == 3 && strcmp(argv[1], "--restore") == 0;
    if (argc > 1 && !restores) {
        fprintf(stderr, "%s%s", usage, tn_node_options_help());
        return STATUS_NOT_STARTED;
    }
    if (!import_check_directory(options.data_dir)) {
        return STATUS_NOT_STARTED;
    }
    return restores ? restore_and_run(&options, argv[2]) : run_member(&options);
}
