/* The SQLite machine in tenure's simulator. An argument is the number of seeds. */
#include "database.h"

#include <tenure/sim.h>

static void *open_member(void *context, const char *directory)
{
    struct database *db = calloc(1, sizeof(*db));
    if (db != NULL) {
        snprintf(db->directory, sizeof(db->directory), "%s", directory);
    }
    return db != NULL && open_database(db) ? db : (free(db), NULL);
}

static void close_member(void *context, void *data)
{
    sqlite3_close(((struct database *)data)->sql);
    free(data);
}

/* The statements that must be refused would make the members differ. */
static size_t draw(void *context, uint64_t random, void *value, size_t capacity)
{
    static const char *const statements[] = {
        "CREATE TABLE t (k INTEGER PRIMARY KEY, v UNIQUE); CREATE TABLE d (v DEFAULT (random()))",
        "INSERT INTO t (v) VALUES ($) RETURNING k",
        "INSERT INTO t (v) VALUES (-$); INSERT INTO t (v) VALUES ($)",
        "INSERT OR ROLLBACK INTO t (v) VALUES ($)",
        "UPDATE t SET v = v + 10 WHERE k = $",
        "DELETE FROM t WHERE v % 10 = $",
        "DROP INDEX IF EXISTS i; CREATE INDEX i ON t (v, k)",
        "INSERT INTO t (v) VALUES (random())",
        "INSERT INTO t (v) VALUES (strftime('%f', 'now'))",
        "INSERT INTO t (v) VALUES (total_changes())",
        "INSERT INTO t VALUES (9223372036854775807, 'last')",
        "INSERT INTO d DEFAULT VALUES",
        "CREATE TEMP TABLE t (k, v)",
        "INSERT INTO t (v) SELECT slot FROM Tenure_log",
        "ALTER TABLE tenure_log RENAME TO other",
        "COMMIT",
        "INSERT INTO t (v) VALUES (hex(fts3_tokenizer('simple')))",
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) DELETE FROM t WHERE k IN n",
    };
    const char *sql = statements[tn_sim_below(&random, sizeof(statements) / sizeof(statements[0]))];
    char digit = (char)('0' + tn_sim_below(&random, 10));
    size_t count = 0;
    for (; sql[count] != '\0'; count++) {
        ((char *)value)[count] = (char)(sql[count] == '$' ? digit : sql[count]);
    }
    return count;
}

static uint64_t digest(void *data)
{
    char *rows = run(data, READ, "SELECT * FROM t; SELECT * FROM d", &(int){0});
    uint64_t hash = tn_sim_hash(0, rows, rows != NULL ? strlen(rows) : 0);
    sqlite3_free(rows);
    return hash;
}

int main(int argc, char **argv)
{
    const struct tn_sim_options options = {
        .machine = &machine,
        .open = open_member,
        .close = close_member,
        .draw = draw,
        .digest = digest,
        .seeds_count = argc > 1 ? (uint32_t)strtoul(argv[1], NULL, 10) : 0,
    };
    struct tn_sim_report report;
    steps_max = 10000;
    int error = tn_sim_run(&options, &report);
    puts(report.text);
    return error != TN_OK;
}
