/* A member of a replicated SQLite database. Each line of input is one transaction in SQL. */
#include "database.h"

#include <semaphore.h>

static struct database db;
static char *line, reply[TN_RESULT_BYTES_MAX];
static struct tn_group *group;
static sem_t has_read;

/* It runs between two runs of values, when the database has all that were committed before. */
static void on_read(void *data, const struct tn_read_result *result)
{
    char *rows = result->error == TN_OK ? run(&db, READ, line, &(int){0}) : NULL;
    printf("%s%s\n", rows != NULL ? rows : "", result->error ? tn_strerror(result->error) : "done");
    sqlite3_free(rows);
    sem_post(&has_read);
}

static void query(void)
{
    int error = tn_group_read(group, TN_READ_LATEST, 0, on_read, NULL);
    (void)(error == TN_OK ? sem_wait(&has_read) : puts(tn_strerror(error)));
}

/* With a once-only id, a statement whose outcome is unknown can be proposed again. */
static void change(void)
{
    static struct tn_propose_options once = {.machine = 1}, first = {.register_client = 1};
    struct tn_proposal_result result = {0};
    int error = once.client ? TN_OK : tn_group_propose_wait(group, "", 0, &first, NULL, 0, &result);
    once.client = once.client ? once.client : error ? 0 : result.slot;
    once.sequence += 1;
    for (bool tries = error == TN_OK; tries;
         tries = error == TN_ERROR_UNKNOWN || error == TN_ERROR_NO_QUORUM) {
        error =
            tn_group_propose_wait(group, line, strlen(line), &once, reply, sizeof(reply), &result);
    }
    once.client = error == TN_ERROR_EVICTED ? 0 : once.client;
    printf("%.*s%s\n", error ? 0 : (int)result.bytes_count, reply,
           error ? tn_strerror(error) : "done");
}

int main(int argc, char **argv)
{
    struct tn_node_options options = {.cluster = "sqlite", .admission_wait_ns = TN_TIME_NEVER};
    struct tn_group_options group_options = {.machines = &machine, .machines_count = 1};
    struct tn_node *node = NULL;
    char why[512] = "Usage: sqlite [OPTION...]";
    if (tn_node_options_parse(&options, &argc, argv, why, sizeof(why)) || argc > 1 ||
        tn_node_open(&node, &options, why, sizeof(why))) {
        fprintf(stderr, "%s\n%s", why, argc > 1 ? tn_node_options_help() : "");
        return 2;
    }
    machine.data = &db;
    snprintf(db.directory, sizeof(db.directory), "%s", options.data_dir);
    if (!open_database(&db) || tn_group_open(node, &group_options, &group, why, sizeof(why))) {
        fprintf(stderr, "sqlite: %s\n", why[0] ? why : sqlite3_errmsg(db.sql));
        return 1;
    }
    sem_init(&has_read, 0, 0);
    for (size_t size = 0; getline(&line, &size, stdin) > 0; fflush(stdout)) {
        (strncasecmp(line, "select", 6) == 0 ? query : change)();
    }
    return tn_node_close(node) != TN_OK || sqlite3_close(db.sql) != SQLITE_OK;
}
