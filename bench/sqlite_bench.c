/* One process of bench/database.py, with the machine of examples/sqlite.
 *
 *   sqlite_bench alone DIRECTORY SECONDS   inserts into an unreplicated database that syncs each
 *   sqlite_bench OPTION...                 a member, which answers each line with a number:
 *     load CLIENTS SECONDS   the inserts of so many clients, each with a once-only id
 *     checkpoint, read       0, when that is done
 *     any other line         0, when it is executed as SQL */
#include "sqlite/database.h"

#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/os/clock.h"

#define CLIENTS_MAX 64
#define VALUE_BYTES_MAX 2048
#define PATIENCE_NS (600 * TN_SECOND)

static const char insert[] = "INSERT INTO rows (text) VALUES ('a row with a text of forty bytes')";
static struct tn_group *the_group;
static tn_time until;
static _Atomic long inserts;
static sem_t has_ended; /* posted when a client ends */

static void expect(bool holds, const char *text)
{
    if (!holds) {
        fprintf(stderr, "sqlite_bench: %s\n", text);
        exit(1);
    }
}

static size_t encode(const char *sql, char value[VALUE_BYTES_MAX])
{
    struct request request = request_make(sql);
    expect(request_size(&request) <= VALUE_BYTES_MAX, "a statement is too long");
    request_encode(&request, value);
    return request_size(&request);
}

static uint64_t propose(const char *sql, struct tn_propose_options options)
{
    struct tn_proposal_result result;
    char reply[256] = "";
    char value[VALUE_BYTES_MAX] = "";
    size_t size = options.register_client ? 0 : encode(sql, value);
    options.timeout_ns = PATIENCE_NS;
    int error =
        tn_group_propose_wait(the_group, value, size, &options, reply, sizeof(reply) - 1, &result);
    expect(error == TN_OK, tn_strerror(error));
    expect(reply[0] != REPLY_ERROR, reply + 1);
    return result.slot;
}

/* A client proposes its next insert when the last one is answered. `data`: its options. */
static void on_answer(void *data, const struct tn_proposal_result *result)
{
    struct tn_propose_options *once = data;
    expect(result == NULL || (result->error == TN_OK && result->bytes_count == 1),
           "an insert has failed");
    inserts += result != NULL;
    once->sequence += 1;
    if (tn__clock_now() >= until) {
        sem_post(&has_ended);
        return;
    }
    char value[VALUE_BYTES_MAX];
    size_t size = encode(insert, value);
    int error = tn_group_propose(the_group, value, size, once, on_answer, once, NULL);
    expect(error == TN_OK, tn_strerror(error));
}

static long run_load(const char *arguments)
{
    static struct tn_propose_options clients[CLIENTS_MAX];
    char *rest;
    long count = strtol(arguments, &rest, 10);
    expect(count <= CLIENTS_MAX && sem_init(&has_ended, 0, 0) == 0, "too many clients");
    for (long i = 0; i < count; i++) {
        if (clients[i].client == 0) {
            clients[i].client = propose("", (struct tn_propose_options){.register_client = 1});
            clients[i].machine = DATABASE_MACHINE;
        }
    }
    inserts = 0;
    until = tn__clock_now() + (tn_time)(strtod(rest, NULL) * TN_SECOND);
    for (long i = 0; i < count; i++) {
        on_answer(&clients[i], NULL);
    }
    for (long i = 0; i < count; i++) {
        expect(sem_wait(&has_ended) == 0, "the wait has failed");
    }
    return inserts;
}

static long answer(const char *line)
{
    int error = TN_OK;
    if (strncmp(line, "load ", 5) == 0) {
        return run_load(line + 5);
    }
    if (strcmp(line, "checkpoint\n") == 0) {
        error = tn_group_checkpoint(the_group, PATIENCE_NS);
    } else if (strcmp(line, "read\n") == 0) {
        error = tn_group_read_wait(the_group, TN_READ_LATEST, PATIENCE_NS, NULL);
    } else {
        propose(line, (struct tn_propose_options){.machine = DATABASE_MACHINE});
    }
    expect(error == TN_OK, tn_strerror(error));
    return 0;
}

/* SQLite has one writer at a time, so one client is its best case. */
static int run_alone(struct database *db, const char *directory, double seconds)
{
    const char *setup = "PRAGMA synchronous = FULL; CREATE TABLE IF NOT EXISTS rows (text)";
    expect(database_open(db, directory), db->failure);
    expect(sandbox_exec(&db->sandbox, setup) == SQLITE_OK, "the table can't be created");
    for (until = tn__clock_now() + (tn_time)(seconds * TN_SECOND); tn__clock_now() < until;) {
        expect(sandbox_exec(&db->sandbox, insert) == SQLITE_OK, "an insert has failed");
        inserts += 1;
    }
    printf("%ld\n", inserts);
    return !database_close(db);
}

int main(int argc, char **argv)
{
    static struct database db;
    expect(sandbox_init_process() == SQLITE_OK, "SQLite can't be configured");
    if (argc == 4 && strcmp(argv[1], "alone") == 0) {
        return run_alone(&db, argv[2], strtod(argv[3], NULL));
    }
    struct tn_node_options options = {.admission_wait_ns = PATIENCE_NS,
                                      .catch_up_bytes_per_second = 64ULL << 30};
    struct tn_state_machine machine = database_machine(&db);
    struct tn_group_options group = {.machines = &machine, .machines_count = 1};
    struct tn_node *node;
    char why[512];
    expect(tn_node_options_parse(&options, &argc, argv, why, sizeof(why)) == TN_OK, why);
    expect(tn_node_open(&node, &options, why, sizeof(why)) == TN_OK, why);
    expect(database_open(&db, options.data_dir), db.failure);
    expect(tn_group_open(node, &group, &the_group, why, sizeof(why)) == TN_OK, why);
    for (char line[1024]; fgets(line, sizeof(line), stdin) != NULL; fflush(stdout)) {
        printf("%ld\n", answer(line));
    }
    return tn_node_close(node) != TN_OK || !database_close(&db);
}
