/* A SQLite database as a state machine. A value is SQL. One transaction has a run of values and the
 * slot of the last one. It needs no sync: the log keeps the values until covered() has synced. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <tenure/tenure.h>
#include <unistd.h>

static int steps_max = 200000000; /* of one statement; all members count alike */
enum rights { ALL, WRITE, READ };
struct database {
    sqlite3 *sql;
    char directory[1024], path[1040];
    uint64_t committed, durable; /* slots */
    enum rights rights;          /* of the statement that runs */
    bool is_pinned, has_last_rowid;
};

/* Refuse what concerns only this member's connection, and the table with the slot. */
static int authorize(void *data, int action, const char *a, const char *b, const char *schema,
                     const char *trigger)
{
    enum rights rights = ((struct database *)data)->rights;
    bool reads = action == SQLITE_SELECT || action == SQLITE_READ || action == SQLITE_FUNCTION ||
                 action == SQLITE_RECURSIVE;
    bool is_local = action == SQLITE_PRAGMA || action == SQLITE_TRANSACTION ||
                    action == SQLITE_SAVEPOINT || action == SQLITE_ATTACH ||
                    action == SQLITE_ANALYZE || action == SQLITE_CREATE_VTABLE ||
                    (action == SQLITE_INSERT && !sqlite3_stricmp(schema, "temp")) ||
                    !sqlite3_stricmp(a, "tenure_log") || !sqlite3_stricmp(b, "tenure_log");
    return rights == ALL || (!is_local && (reads || rights == WRITE)) ? SQLITE_OK : SQLITE_DENY;
}

/* After the highest rowid, SQLite would choose the next ones at random. */
static void on_row(void *data, int action, const char *schema, const char *table, sqlite3_int64 id)
{
    ((struct database *)data)->has_last_rowid |= id == INT64_MAX;
}

static int add_row(void *rows, int count, char **values, char **names)
{
    for (int i = 0; i < count; i++) {
        sqlite3_str_appendf(rows, "%s%c", values[i], i + 1 < count ? '|' : '\n');
    }
    return 0;
}

/* Returns the rows, or the text of the error, for sqlite3_free(). NULL: there are no rows. */
static char *run(struct database *db, enum rights rights, const char *sql, int *error)
{
    sqlite3_str *rows = sqlite3_str_new(NULL);
    db->rights = rights, db->has_last_rowid = false;
    *error = sqlite3_exec(db->sql, sql, add_row, rows, NULL);
    db->rights = ALL;
    if (*error != SQLITE_OK || db->has_last_rowid) {
        sqlite3_str_reset(rows);
        sqlite3_str_appendf(rows, "error: %s\n", *error ? sqlite3_errmsg(db->sql) : "last rowid");
        *error = *error ? *error : SQLITE_CONSTRAINT;
    }
    return sqlite3_str_finish(rows);
}

static bool exec(struct database *db, const char *sql)
{
    return sqlite3_exec(db->sql, sql, NULL, NULL, NULL) == SQLITE_OK;
}

static int execute(void *data, const struct tn_execution *value)
{
    struct database *db = data;
    bool is_first = sqlite3_get_autocommit(db->sql);
    int error = SQLITE_NOMEM;
    char *sql = strndup(value->bytes, value->bytes_count);
    /* A rollback can unload the schema. Until a statement reads a table, SQLite then reports a
     * refused CREATE TABLE as SQLITE_SCHEMA, which would be tried again for ever. */
    const char *begin = "BEGIN; SELECT slot FROM tenure_log; SAVEPOINT s";
    bool has_begun = sql != NULL && exec(db, is_first ? begin : "SAVEPOINT s");
    char *rows = has_begun ? run(db, WRITE, sql, &error) : NULL;
    /* Any other error, such as a full disk, is this member's own. It must not become a result. */
    bool is_done =
        (error <= SQLITE_ERROR || error == SQLITE_CONSTRAINT || error == SQLITE_AUTH ||
         error == SQLITE_MISMATCH || error == SQLITE_TOOBIG || error == SQLITE_INTERRUPT) &&
        !tn_execution_reply(value, rows, rows ? strnlen(rows, TN_RESULT_BYTES_MAX) : 0);
    /* OR ROLLBACK ends the transaction. Such a value is tried again as the first one of a run. */
    const char *end = error ? "ROLLBACK TO s; RELEASE s" : "RELEASE s";
    is_done = is_done &&
              (sqlite3_get_autocommit(db->sql) ? is_first && exec(db, "BEGIN") : exec(db, end));
    sqlite3_free(rows), free(sql);
    return is_done ? TN_EXECUTED : (exec(db, "ROLLBACK"), TN_EXECUTE_RETRY);
}

static int commit(void *data, uint32_t group, uint64_t slot)
{
    struct database *db = data;
    char sql[80];
    sqlite3_snprintf(sizeof(sql), sql, "UPDATE tenure_log SET slot = %llu; COMMIT", slot);
    bool is_committed = !sqlite3_get_autocommit(db->sql) && exec(db, sql);
    db->committed = is_committed ? slot : db->committed;
    return is_committed ? TN_OK : (exec(db, "ROLLBACK"), TN_ROLLED_BACK);
}

/* SQLite's checkpoint moves its WAL into the database file, and syncs that. */
static uint64_t covered(void *data, uint32_t group)
{
    struct database *db = data;
    bool is_synced = !db->is_pinned && !sqlite3_wal_checkpoint_v2(
                                           db->sql, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
    return db->durable = is_synced ? db->committed : db->durable;
}

/* Without SQLite's checkpoints, further values change only its WAL. */
static int pin_files(void *data, uint32_t group, struct tn_files *files)
{
    struct database *db = data;
    int error =
        covered(db, group) == db->committed ? tn_files_add(files, "db", db->path) : TN_ERROR_IO;
    db->is_pinned = error == TN_OK;
    sqlite3_wal_autocheckpoint(db->sql, db->is_pinned ? 0 : 1000);
    return error;
}

static void unpin_files(void *data, uint32_t group)
{
    ((struct database *)data)->is_pinned = false;
    sqlite3_wal_autocheckpoint(((struct database *)data)->sql, 1000);
}

static int interrupt(void *unused)
{
    return 1;
}

static void refuse(sqlite3_context *call, int count, sqlite3_value **arguments)
{
    sqlite3_result_error(call, "a function is not deterministic: write its result instead", -1);
}

/* Open the database in db->directory. Functions that would differ between members are replaced. */
static bool open_database(struct database *db)
{
    snprintf(db->path, sizeof(db->path), "%s/sqlite.db", db->directory);
    sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0), sqlite3_config(SQLITE_CONFIG_MULTITHREAD);
    const char *list = "SELECT narg, name FROM pragma_function_list WHERE type = 's' AND (NOT flags"
                       " & 2048 OR name GLOB '*time*' OR name IN ('date','julianday','unixepoch'))";
    int error = sqlite3_open(db->path, &db->sql);
    char *rows = error ? NULL : run(db, ALL, list, &error);
    for (char *row = rows, *name; !error && (name = strsep(&row, "\n"))[0] != '\0';) {
        int count = (int)strtol(name, &name, 10);
        error = sqlite3_create_function(db->sql, name + 1, count, SQLITE_UTF8, 0, refuse, 0, 0);
    }
    sqlite3_free(rows);
    sqlite3_drop_modules(db->sql, (const char *[]){"json_each", "json_tree", NULL});
    sqlite3_progress_handler(db->sql, steps_max, interrupt, NULL);
    sqlite3_set_authorizer(db->sql, authorize, db);
    sqlite3_update_hook(db->sql, on_row, db);
    bool is_open = !error && exec(db, "PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL;"
                                      "PRAGMA synchronous = NORMAL;"
                                      "CREATE TABLE IF NOT EXISTS tenure_log AS SELECT 0 AS slot");
    rows = run(db, ALL, "SELECT slot FROM tenure_log", &error);
    db->committed = rows != NULL ? strtoull(rows, NULL, 10) : 0, sqlite3_free(rows);
    return is_open && !error && covered(db, 0) == db->committed;
}

/* The old WAL is empty before the rename, so a crash leaves the old database or the new one. */
static int load_files(void *data, uint32_t group, const char *directory)
{
    struct database *db = data;
    char *from = sqlite3_mprintf("%s/db", directory);
    int parent = open(db->directory, O_RDONLY | O_CLOEXEC);
    bool is_moved = from != NULL && covered(db, group) == db->committed;
    sqlite3_close(db->sql);
    is_moved = is_moved && (rename(from, db->path) == 0 || errno == ENOENT) && fsync(parent) == 0;
    sqlite3_free(from), close(parent);
    return open_database(db) && is_moved ? TN_OK : TN_ERROR_IO;
}

static struct tn_state_machine machine = {.id = 1,
                                          .execute = execute,
                                          .commit = commit,
                                          .covered = covered,
                                          .pin_files = pin_files,
                                          .unpin_files = unpin_files,
                                          .load_files = load_files};
