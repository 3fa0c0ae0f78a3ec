/* migrate: copy a running etcd, or another tenured, into an empty store, and compare both.
 *
 * The copy is exact: see tool_import.h. With --keys-only, only keys and leases are copied, by the
 * calls of etcd's API:
 *
 *   begin     the target is empty, or holds what an earlier run has begun; a marker says so
 *   copy      walk both sides in the order of keys, and change the target where they differ
 *   leases    grant each lease for the time that is left, then put its keys
 *   compare   walk both sides again; if all is equal and the source is quiet, take the marker away
 *
 * The source is read at one revision. A run that was interrupted is repeated: it copies only what
 * differs. Without the marker a store that has keys is compared and never changed. So a repeated
 * command does no harm to a store that is in use. */
#define _GNU_SOURCE
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/tenure/data/tool_import.h"
#include "cmd/tenure/data/tool_migrate_extras.h"
#include "cmd/tenure/calls/tool_store.h"
#include "cmd/tenure/keys/tool_walk.h"
#include "server/kv/kv_import.h"
#include "common/os/clock.h"

/* The marker. Its value names the source. */
#define MARKER TN_KV_IMPORT_MARKER

/* What goes into one transaction. */
#define BATCH_OPERATIONS 100U
#define BATCH_BYTES (1U << 20)

#define BAR_COLUMNS 30
#define BAR_NS (100 * TN_MILLISECOND)

struct migration {
    struct tn__tool *tool; /* of the command */
    struct tn__walk from;
    struct tn__walk to;
    json_t *operations; /* of the next transaction */
    size_t operations_bytes;
    json_t *leased;  /* pairs that wait for their leases */
    json_t *granted; /* leases by id that the target has */
    tn_time begun_at;
    tn_time drawn_at;
    bool draws;
    struct tn__import import;
    int64_t keys; /* that were looked at */
    int64_t bytes;
    int64_t copied;
    int64_t deleted;
    int64_t differences;
    int64_t ended; /* keys whose lease has ended meanwhile */
};

/* ---- Walking ------------------------------------------------------------------------------- */

/* Go to the next pair; `pair` is NULL behind the last one. The marker is passed over. */
static int next(struct tn__walk *side)
{
    int status = tn__walk_next(side);
    bool is_marker = status == TN_CMD_DONE && side->pair != NULL &&
                     side->key.count == strlen(MARKER) &&
                     memcmp(side->key.at, MARKER, side->key.count) == 0;
    return is_marker ? tn__walk_next(side) : status;
}

static bool are_equal(const json_t *a, const json_t *b)
{
    return strcmp(tn__json_text(a, "value", ""), tn__json_text(b, "value", "")) == 0 &&
           tn__json_integer(a, "lease") == tn__json_integer(b, "lease");
}

/* ---- Progress ------------------------------------------------------------------------------ */

static void draw(struct migration *migration, const char *what)
{
    tn_time now = tn__clock_now();
    int64_t all = migration->from.count > 0 ? migration->from.count : 1;
    if (!migration->draws || now < migration->drawn_at + BAR_NS) {
        return;
    }
    migration->drawn_at = now;
    int filled = (int)(migration->keys * BAR_COLUMNS / all);
    char bar[BAR_COLUMNS + 1];
    for (int i = 0; i < BAR_COLUMNS; i++) {
        bar[i] = i < filled ? '#' : '.';
    }
    bar[BAR_COLUMNS] = '\0';
    fprintf(stderr, "\r%s [%s] %" PRId64 " of %" PRId64 " keys\x1b[K", what, bar, migration->keys,
            migration->from.count);
}

static void wipe(const struct migration *migration)
{
    if (migration->draws) {
        fprintf(stderr, "\r\x1b[K");
    }
}

/* ---- Changing the target ------------------------------------------------------------------- */

static int flush(struct migration *migration)
{
    struct tn__call_answer answer;
    json_t *operations = migration->operations;
    json_t *put = json_object_get(json_array_get(operations, 0), "request_put");
    bool alone = json_array_size(operations) == 1 && put != NULL; /* it may be as long as allowed */
    if (json_array_size(operations) == 0) {
        return TN_CMD_DONE;
    }
    json_t *request = alone ? json_incref(put) : json_pack("{s:O}", "success", operations);
    json_decref(operations);
    migration->operations = json_array();
    migration->operations_bytes = 0;
    int status =
        tn__tool_change(migration->to.tool, alone ? "/v3/kv/put" : "/v3/kv/txn", request, &answer);
    if (status == TN_CMD_DONE) {
        json_decref(answer.json);
    }
    return status;
}

/* Takes the operation over. */
static int add(struct migration *migration, json_t *operation, size_t bytes)
{
    if (json_array_size(migration->operations) == BATCH_OPERATIONS ||
        migration->operations_bytes + bytes > BATCH_BYTES) {
        int status = flush(migration);
        if (status != TN_CMD_DONE) {
            json_decref(operation);
            return status;
        }
    }
    migration->operations_bytes += bytes;
    json_array_append_new(migration->operations, operation);
    return TN_CMD_DONE;
}

static int put(struct migration *migration, const json_t *pair)
{
    const char *key = tn__json_text(pair, "key", "");
    const char *value = tn__json_text(pair, "value", "");
    migration->copied += 1;
    return add(migration,
               json_pack("{s:{s:s, s:s, s:I}}", "request_put", "key", key, "value", value, "lease",
                         (json_int_t)tn__json_integer(pair, "lease")),
               strlen(key) + strlen(value));
}

static int delete_key(struct migration *migration, const json_t *pair)
{
    const char *key = tn__json_text(pair, "key", "");
    migration->deleted += 1;
    return add(migration, json_pack("{s:{s:s}}", "request_delete_range", "key", key), strlen(key));
}

/* ---- The passes over both sides ------------------------------------------------------------ */

/* What the copy does where the sides differ. Keys with a lease wait for it. */
static int repair(struct migration *migration, int order)
{
    const struct tn__walk *from = &migration->from;
    if (order > 0) {
        return delete_key(migration, migration->to.pair);
    }
    if (tn__json_integer(from->pair, "lease") != 0) {
        json_array_append(migration->leased, from->pair);
        return TN_CMD_DONE;
    }
    return put(migration, from->pair);
}

/* Does a store have the lease? `*left` and `*granted` get its times in seconds. */
static int find_lease(struct tn__walk *side, json_int_t id, json_int_t *left, json_int_t *granted)
{
    struct tn__call_answer answer;
    int status =
        tn__tool_ask(side->tool, "/v3/lease/timetolive", json_pack("{s:I}", "ID", id), &answer);
    if (status == TN_CMD_DONE) {
        *left = tn__json_integer(answer.json, "TTL");
        *granted = tn__json_integer(answer.json, "grantedTTL");
        json_decref(answer.json);
    }
    return status;
}

/* A key that the target lacks has ended with its lease, or it is a difference. */
static int count(struct migration *migration, int order)
{
    json_int_t left = 0;
    json_int_t granted = 0;
    json_int_t lease = order < 0 ? tn__json_integer(migration->from.pair, "lease") : 0;
    int status = lease != 0 ? find_lease(&migration->to, lease, &left, &granted) : TN_CMD_DONE;
    bool has_ended = lease != 0 && left <= 0;
    migration->ended += has_ended ? 1 : 0;
    migration->differences += has_ended ? 0 : 1;
    return status;
}

/* Walk both sides, and call `differ` for each key that is not equal on both. */
static int walk(struct migration *migration, const char *what,
                int (*differ)(struct migration *migration, int order))
{
    struct tn__walk *from = &migration->from;
    struct tn__walk *to = &migration->to;
    migration->keys = 0;
    migration->bytes = 0;
    to->revision = 0;
    int status = next(from);
    status = status == TN_CMD_DONE ? next(to) : status;
    while (status == TN_CMD_DONE && (from->pair != NULL || to->pair != NULL)) {
        int order = tn__walk_compare(from, to);
        if (order != 0 || !are_equal(from->pair, to->pair)) {
            status = differ(migration, order);
        }
        if (order <= 0) {
            size_t length = strlen(tn__json_text(from->pair, "value", ""));
            migration->keys += 1;
            migration->bytes += (int64_t)(from->key.count + length / 4 * 3);
            status = status == TN_CMD_DONE ? next(from) : status;
        }
        if (order >= 0) {
            status = status == TN_CMD_DONE ? next(to) : status;
        }
        draw(migration, what);
    }
    tn__walk_end(from);
    tn__walk_end(to);
    return status;
}

/* ---- Leases -------------------------------------------------------------------------------- */

/* Grant a lease at the target for the time that it has left at the source. A renewal gives it its
 * whole time again. */
static int copy_lease(struct migration *migration, json_int_t id)
{
    struct tn__call_answer answer;
    char name[24];
    json_int_t left = 0;
    json_int_t granted = 0;
    json_int_t left_there = 0;
    json_int_t granted_there = 0;
    int status = find_lease(&migration->from, id, &left, &granted);
    if (status != TN_CMD_DONE || left <= 0) {
        return status;
    }
    status = find_lease(&migration->to, id, &left_there, &granted_there);
    if (status == TN_CMD_DONE && left_there < 0) {
        status = tn__tool_change(
            migration->to.tool, "/v3/lease/grant",
            json_pack("{s:I, s:I, s:I}", "ID", id, "TTL", granted, "remaining_TTL", left), &answer);
        if (status == TN_CMD_DONE) {
            json_decref(answer.json);
        }
    }
    snprintf(name, sizeof(name), "%" PRId64, (int64_t)id);
    json_object_set_new(migration->granted, name, json_true());
    return status;
}

static int copy_leases(struct migration *migration)
{
    struct tn__call_answer answer;
    const json_t *one;
    size_t i;
    int status = tn__tool_ask(migration->from.tool, "/v3/lease/leases", json_object(), &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    json_array_foreach(json_object_get(answer.json, "leases"), i, one)
    {
        status =
            status == TN_CMD_DONE ? copy_lease(migration, tn__json_integer(one, "ID")) : status;
    }
    json_decref(answer.json);
    json_array_foreach(migration->leased, i, one)
    {
        char name[24];
        snprintf(name, sizeof(name), "%" PRId64, tn__json_integer(one, "lease"));
        if (status == TN_CMD_DONE && json_object_get(migration->granted, name) != NULL) {
            status = put(migration, one);
        }
    }
    return status == TN_CMD_DONE ? flush(migration) : status;
}

/* ---- Begin and end ------------------------------------------------------------------------- */

/* A transaction on the target with one compare. `*held` says whether the compare held; `*value`
 * (may be NULL) gets the value of the pair that it read. */
static int ask_target(struct migration *migration, json_t *compare, json_t *operation, bool *held,
                      struct tn__json_bytes *value)
{
    struct tn__call_answer answer;
    int status = tn__tool_change(
        migration->to.tool, "/v3/kv/txn",
        json_pack("{s:[o], s:[o]}", "compare", compare, "success", operation), &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    *held = tn__json_flag(answer.json, "succeeded");
    if (value != NULL) {
        const json_t *response = json_array_get(json_object_get(answer.json, "responses"), 0);
        const json_t *range = json_object_get(response, "response_range");
        *value = tn__json_decode(json_array_get(json_object_get(range, "kvs"), 0), "value");
    }
    json_decref(answer.json);
    return TN_CMD_DONE;
}

/* The number of a side's cluster, and its present revision. */
static int look_at(const struct tn__walk *side, char cluster[32], int64_t *revision)
{
    struct tn__call_answer answer;
    json_t *request = tn__json_range(MARKER, strlen(MARKER), false);
    int status = tn__tool_ask(side->tool, "/v3/kv/range", request, &answer);
    if (status == TN_CMD_DONE) {
        const json_t *header = json_object_get(answer.json, "header");
        snprintf(cluster, 32, "%s", tn__json_text(header, "cluster_id", "?"));
        *revision = tn__json_integer(header, "revision");
        json_decref(answer.json);
    }
    return status;
}

/* May the target be changed? It may if it is empty, or if an earlier run from this source was not
 * finished. */
static int begin(struct migration *migration, const char *cluster, bool *may_change)
{
    struct tn__json_bytes value = {0};
    json_t *key = tn__json_encode(MARKER, strlen(MARKER));
    int status =
        ask_target(migration,
                   json_pack("{s:O, s:s, s:s, s:i}", "key", key, "target", "VERSION", "result",
                             "GREATER", "version", 0),
                   json_pack("{s:{s:O}}", "request_range", "key", key), may_change, &value);
    if (status == TN_CMD_DONE && *may_change &&
        (value.at == NULL || strcmp(value.at, cluster) != 0)) {
        status =
            tn__tool_fail(migration->tool, TN_CMD_FAILED, "other_source",
                          "the store holds a part of another server's keys. Delete them first: "
                          "tenure del --prefix \"\" --yes");
    } else if (status == TN_CMD_DONE && !*may_change && migration->import.only_keys) {
        status = ask_target(migration,
                            json_pack("{s:o, s:o, s:s, s:s, s:i}", "key", tn__json_encode("", 1),
                                      "range_end", tn__json_encode("", 1), "target", "VERSION",
                                      "result", "EQUAL", "version", 0),
                            json_pack("{s:{s:O, s:o}}", "request_put", "key", key, "value",
                                      tn__json_encode(cluster, strlen(cluster))),
                            may_change, NULL);
    }
    free(value.at);
    json_decref(key);
    return status;
}

static int copy(struct migration *migration)
{
    int status = walk(migration, "copying", repair);
    status = status == TN_CMD_DONE ? flush(migration) : status;
    return status == TN_CMD_DONE ? copy_leases(migration) : status;
}

/* The quotas follow the keys, because a full one would refuse them. */
static int finish(struct migration *migration)
{
    struct tn__call_answer answer;
    int status = tn__migrate_extras(migration->from.tool, migration->to.tool);
    if (status == TN_CMD_DONE) {
        status = tn__tool_change(migration->to.tool, "/v3/kv/deleterange",
                                 tn__json_range(MARKER, strlen(MARKER), false), &answer);
    }
    if (status == TN_CMD_DONE) {
        json_decref(answer.json);
    }
    return status;
}

/* Print what was done, and what differs. Returns the command's status. */
static int report(struct migration *migration, bool may_change, int64_t changes)
{
    const struct tn__tool *tool = migration->tool;
    bool is_whole = migration->differences == 0 && changes == 0;
    int status = is_whole ? TN_CMD_DONE : !may_change ? TN_CMD_FAILED : TN_TOOL_NOT_SO;
    bool is_exact = migration->import.is_done;
    long long leases =
        (long long)(is_exact ? migration->import.leases : json_object_size(migration->granted));
    if (tool->json) {
        tn__tool_print(json_pack(
            "{s:b, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:b}", "equal",
            migration->differences == 0, "keys", (json_int_t)migration->keys, "bytes",
            (json_int_t)migration->bytes, "copied", (json_int_t)migration->copied, "deleted",
            (json_int_t)migration->deleted, "leases", (json_int_t)leases, "ended",
            (json_int_t)migration->ended, "differences", (json_int_t)migration->differences,
            "changes", (json_int_t)changes, "exact", is_exact));
        return status;
    }
    if (may_change) {
        printf("copied %lld keys and %lld leases in %.1f s\n", (long long)migration->copied, leases,
               (double)(tn__clock_now() - migration->begun_at) / (double)TN_SECOND);
    }
    printf("compared %lld keys, %lld bytes: %lld differ\n", (long long)migration->keys,
           (long long)migration->bytes, (long long)migration->differences);
    if (migration->ended > 0) {
        printf("%lld more keys have ended with their leases\n", (long long)migration->ended);
    }
    if (!may_change && migration->differences > 0) {
        printf("The store had keys before, so nothing was changed. To copy anew, delete them, "
               "with the address of --to: tenure del --prefix \"\" --yes --endpoints TARGET\n");
    } else if (changes > 0) {
        printf("The source has changed %lld times meanwhile. Stop the programs that write there, "
               "and repeat this command\n",
               (long long)changes);
    } else if (is_whole && may_change && !is_exact) {
        printf("Revisions begin anew: restart programs that remember them\n");
    }
    return status;
}

/* Both sides must not be one store. Different clusters may have the same number, as single servers
 * that were started without `tenure init` do. So the target gets a lease, and the source is asked
 * for it. */
static int tell_apart(struct migration *migration, const char *cluster)
{
    struct tn__call_answer answer;
    char other[32];
    int64_t revision = 0;
    json_int_t left = 0;
    json_int_t granted = 0;
    int status = look_at(&migration->to, other, &revision);
    if (status != TN_CMD_DONE || strcmp(cluster, other) != 0) {
        return status;
    }
    status = tn__tool_change(migration->to.tool, "/v3/lease/grant", json_pack("{s:i}", "TTL", 60),
                             &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    json_int_t lease = tn__json_integer(answer.json, "ID");
    json_decref(answer.json);
    /* A read first, so that the server of the source has all that was done before. */
    status = look_at(&migration->from, other, &revision);
    status = status == TN_CMD_DONE ? find_lease(&migration->from, lease, &left, &granted) : status;
    if (tn__tool_change(migration->to.tool, "/v3/lease/revoke", json_pack("{s:I}", "ID", lease),
                        &answer) == TN_CMD_DONE) {
        json_decref(answer.json);
    }
    return status != TN_CMD_DONE || left <= 0
               ? status
               : tn__tool_fail(migration->tool, TN_CMD_USAGE, "same_store",
                               "--from and --to name the same store. Name the new one with --to");
}

/* The target has the snapshot of the source. */
static int compare_import(struct migration *migration)
{
    migration->from.revision = migration->import.revision;
    migration->copied = (int64_t)migration->import.keys;
    int status = walk(migration, "comparing", count);
    wipe(migration);
    return status == TN_CMD_DONE ? report(migration, true, migration->import.changes) : status;
}

static int run(struct migration *migration)
{
    char cluster[32];
    char again[32];
    int64_t revision = 0;
    int64_t end = 0;
    bool may_change = false;
    int status = look_at(&migration->from, cluster, &revision);
    migration->from.revision = revision;
    status = status == TN_CMD_DONE ? tell_apart(migration, cluster) : status;
    migration->import = (struct tn__import){
        .from = migration->from.tool,
        .to = migration->to.tool,
        .cluster = cluster,
        .only_keys = tn__flag_switch(&migration->tool->options, "keys-only"),
    };
    status = status == TN_CMD_DONE ? tn__import_run(&migration->import) : status;
    if (migration->import.is_done) {
        return compare_import(migration);
    }
    status = status == TN_CMD_DONE ? begin(migration, cluster, &may_change) : status;
    if (status == TN_CMD_DONE && may_change) {
        status = copy(migration);
    }
    status = status == TN_CMD_DONE ? walk(migration, "comparing", count) : status;
    status = status == TN_CMD_DONE ? look_at(&migration->from, again, &end) : status;
    wipe(migration);
    if (status == TN_CMD_DONE && may_change && migration->differences == 0 && end == revision) {
        status = finish(migration);
    }
    return status == TN_CMD_DONE ? report(migration, may_change, end - revision) : status;
}

/* The endpoints of one side. False after a complaint. */
static bool open_side(const struct tn__tool *tool, struct tn__walk *side, const char *option,
                      const char *ca, const char *certificate, const char *key)
{
    side->tool = calloc(1, sizeof(*side->tool));
    if (side->tool == NULL) {
        tn__tool_fail(tool, TN_CMD_FAILED, "memory", "out of memory");
        return false;
    }
    side->tool->options = tool->options;
    side->tool->json = tool->json;
    side->tool->may_be_done = tool->may_be_done;
    side->tool->side = option;
    bool is_open = tn__tool_open_at(side->tool, option, ca, certificate, key);
    for (uint32_t i = 0; i < side->tool->caller.nodes_count; i++) {
        side->tool->caller.nodes[i].server =
            strcmp(option, "from") == 0 ? "the source" : "the target";
    }
    return is_open;
}

static void close_side(struct tn__walk *side)
{
    if (side->tool != NULL) {
        tn__tool_close(side->tool);
    }
    free(side->tool);
}

int tn__tool_migrate(struct tn__tool *tool)
{
    if (!tn__flag_given(&tool->options, "from")) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "write: tenure migrate --from HOST:PORT --to HOST:PORT");
    }
    bool own =
        tn__flag_given(&tool->options, "from-ca") || tn__flag_given(&tool->options, "from-cert");
    struct migration migration = {
        .tool = tool,
        .operations = json_array(),
        .leased = json_array(),
        .granted = json_object(),
        .begun_at = tn__clock_now(),
        .draws = isatty(STDERR_FILENO) != 0 && !tool->json,
    };
    int status = TN_CMD_USAGE;
    if (open_side(tool, &migration.from, "from", own ? "from-ca" : "ca", own ? "from-cert" : "cert",
                  own ? "from-key" : "key") &&
        open_side(tool, &migration.to, "to", "ca", "cert", "key")) {
        status = tn__tool_login(migration.from.tool, "from-user");
        status = status == TN_CMD_DONE ? tn__import_login(migration.from.tool, migration.to.tool)
                                       : status;
        status = status == TN_CMD_DONE ? run(&migration) : status;
    }
    close_side(&migration.from);
    close_side(&migration.to);
    json_decref(migration.operations);
    json_decref(migration.leased);
    json_decref(migration.granted);
    return status;
}
