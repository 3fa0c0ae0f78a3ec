/* See tool_import.h. */
#define _GNU_SOURCE
#include "cmd/tenure/data/tool_import.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/node_base/crc32c.h"
#include "cmd/common/cmd_progress.h"
#include "cmd/tenure/data/tool_backup_output.h"
#include "cmd/tenure/calls/tool_grpc.h"
#include "cmd/tenure/data/tool_migrate_extras.h"
#include "cmd/tenure/data/tool_restore.h"
#include "cmd/tenure/calls/tool_store.h"
#include "server/kv/kv_import.h"
#include "common/os/clock.h"
#include "common/os/journal.h"

#define IMPORT_PATH "/v3/maintenance/import"
#define PART_BYTES ((size_t)256 << 10)

/* During a migration, a marker key in the target cluster holds the source's cluster id. This suffix
 * is appended to the id if the target's users were copied from that source. */
#define WITH_USERS " with users"

struct side {
    bool is_protected; /* authentication is on */
    bool is_root;      /* this client may do everything */
    bool has_users;    /* users or roles exist */
};

struct plan {
    struct tn__import *import;
    struct side from;
    struct side to;
    int64_t to_revision;
    bool keeps_users;
    char marker[64];
    struct tn__kv *kv;
    json_t *times; /* each lease's remaining seconds at the source, by lease id */
};

/* ---- Inspecting both sides ------------------------------------------------------------------- */

int tn__import_try(struct tn__tool *tool, const char *path, json_t *body,
                   struct tn__call_answer *final)
{
    struct tn__call_answer answer;
    struct tn__http *node = &tool->caller.nodes[tool->caller.current];
    int result = tn__call_endpoint(node, "POST", path, body, tn__clock_now() + tool->caller.timeout,
                                   &answer);
    *final = (struct tn__call_answer){0};
    if (result == TN_ERROR_MALFORMED && answer.status == 404) {
        /* This counts as a refusal, not as an error, because etcd responds with plain text to a
         * path that it does not support. */
        return TN_CMD_DONE;
    }
    if (result != TN_OK) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "unreachable", "%s", node->why);
    }
    if (tn__verdict_of(result, answer.status, answer.json) != TN_ANSWER_FINAL) {
        /* A transient error fails the migration. If it counted as a permanent refusal of the
         * request, the command would advise --keys-only, although a later run may be able to copy
         * the whole snapshot. */
        return tn__tool_store_refused(tool, path, answer.json);
    }
    *final = answer;
    return TN_CMD_DONE;
}

/* The same for an empty request. `*json` gets the response, or NULL for a refusal. */
static int try(struct tn__tool *tool, const char *path, json_t **json)
{
    struct tn__call_answer answer;
    int status = tn__import_try(tool, path, json_object(), &answer);
    *json = answer.status == 200 ? json_incref(answer.json) : NULL;
    json_decref(answer.json);
    return status;
}

/* Find out whether a cluster has authentication on and has users, and whether this client is root.
 * etcd 3.4 has no auth status call, but it issues a token only if authentication is on. */
static int inspect_auth(struct tn__tool *tool, struct side *side)
{
    json_t *state = NULL;
    json_t *users = NULL;
    json_t *roles = NULL;
    int status = try(tool, "/v3/auth/status", &state);
    status = status == TN_CMD_DONE ? try(tool, "/v3/auth/user/list", &users) : status;
    status = status == TN_CMD_DONE ? try(tool, "/v3/auth/role/list", &roles) : status;
    side->is_root = users != NULL;
    side->is_protected = tn__json_flag(state, "enabled") || tool->caller.nodes[0].token != NULL ||
                         (!side->is_root && tn__http_has_certificate(&tool->caller.tls));
    side->has_users = side->is_protected || json_array_size(json_object_get(users, "users")) > 0 ||
                      json_array_size(json_object_get(roles, "roles")) > 0;
    json_decref(state);
    json_decref(users);
    json_decref(roles);
    return status;
}

static json_t *marker_range(void)
{
    return tn__json_range(TN_KV_IMPORT_MARKER, strlen(TN_KV_IMPORT_MARKER), false);
}

/* Inspect the migration's target cluster. `*may_change` is set if the target is empty, or if it has
 * an unfinished migration from the same source cluster. Such a migration leaves the key
 * TN_KV_IMPORT_MARKER, whose value names its source. */
static int inspect_target(struct plan *plan, bool *may_change)
{
    struct tn__tool *to = plan->import->to;
    struct tn__call_answer answer;
    json_t *all = tn__json_range("", 0, true);
    json_object_set_new(all, "count_only", json_true());
    int status = tn__tool_ask(to, "/v3/kv/range", all, &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    bool is_empty = tn__json_integer(answer.json, "count") == 0;
    plan->to_revision = tn__json_integer(json_object_get(answer.json, "header"), "revision");
    json_decref(answer.json);
    status = tn__tool_ask(to, "/v3/kv/range", marker_range(), &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    struct tn__json_bytes value =
        tn__json_decode(json_array_get(json_object_get(answer.json, "kvs"), 0), "value");
    snprintf(plan->marker, sizeof(plan->marker), "%s" WITH_USERS, plan->import->cluster);
    bool has_our_users = value.at != NULL && strcmp(value.at, plan->marker) == 0;
    *may_change = is_empty || has_our_users ||
                  (value.at != NULL && strcmp(value.at, plan->import->cluster) == 0);
    free(value.at);
    json_decref(answer.json);
    status = inspect_auth(to, &plan->to);
    plan->keeps_users = plan->to.has_users && !has_our_users;
    if (plan->keeps_users) {
        snprintf(plan->marker, sizeof(plan->marker), "%s", plan->import->cluster);
    }
    return status;
}

/* Before the migration changes anything, warn of what the target will lack, or refuse to migrate.
 * `obstacle` is the reason why the source's whole snapshot is not imported, or NULL if it is. */
static int announce(const struct plan *plan, const char *obstacle)
{
    const struct tn__tool *to = plan->import->to;
    bool copies_users = obstacle == NULL && !plan->keeps_users;
    if (plan->from.is_protected && !copies_users && !plan->to.is_protected) {
        return tn__tool_fail(to, TN_CMD_FAILED, "unprotected",
                             "the source needs a login, and its users and roles can't be copied, "
                             "because %s. Nothing was changed. First add users to the target and "
                             "enable its authentication, then give --to-user",
                             obstacle != NULL ? obstacle : "the target has its own");
    }
    if (plan->from.is_protected && copies_users && plan->import->from->caller.user == NULL &&
        !tn__http_has_certificate(&to->caller.tls)) {
        return tn__tool_fail(to, TN_CMD_USAGE, "usage",
                             "the target gets the users of the source, and then needs a login. "
                             "Give --from-user or --cert, of a user with the role root");
    }
    if (obstacle != NULL && !plan->import->only_keys) {
        return tn__tool_fail(to, TN_CMD_FAILED, "inexact",
                             "revisions, history, users and roles can't be copied, because %s. "
                             "Nothing was changed. Correct that, or give --keys-only to copy only "
                             "keys and leases. They then get new revisions, so the fencing tokens "
                             "of durable locks can fall",
                             obstacle);
    }
    if (obstacle == NULL && !copies_users && plan->from.has_users) {
        fprintf(stderr,
                "%stenure: warning: the target keeps its own users and roles. Those of the "
                "source will be missing\n",
                tn__journal_stderr(TN_LEVEL_WARNING));
    }
    return TN_CMD_DONE;
}

/* ---- Loading --------------------------------------------------------------------------------- */

struct download {
    const struct tn__tool *tool;
    FILE *file;
};

static int fail_download(const struct tn__tool *tool)
{
    return tn__tool_fail(tool, TN_CMD_FAILED, "memory", "the snapshot can't be kept in memory: %s",
                         strerror(errno));
}

static int add_to_download(void *context, struct tn__span bytes)
{
    const struct download *download = context;
    return fwrite(bytes.at, 1, bytes.count, download->file) == bytes.count
               ? TN_CMD_DONE
               : fail_download(download->tool);
}

/* Download the source's snapshot, and load it into `plan->kv`. The snapshot contains secrets, so it
 * is never written to disk. */
static int load(struct plan *plan)
{
    struct tn__tool *from = plan->import->from;
    struct tn__restore_file loaded;
    int memory = memfd_create("snapshot", MFD_CLOEXEC);
    struct download download = {from, memory >= 0 ? fdopen(memory, "w") : NULL};
    if (download.file == NULL) {
        int status = fail_download(from);
        if (memory >= 0) {
            close(memory);
        }
        return status;
    }
    const struct tn__backup_sink sink = {&download, add_to_download, "Nothing was changed"};
    int status = tn__backup_fetch(from, &sink);
    if (status == TN_CMD_DONE && (fflush(download.file) != 0 || lseek(memory, 0, SEEK_SET) != 0)) {
        status = fail_download(from);
    }
    if (status == TN_CMD_DONE) {
        status =
            tn__restore_load_from(from, memory, "the snapshot of the source", plan->kv, &loaded);
    }
    (void)fclose(download.file);
    return status;
}

/* Ask the source cluster how much time each lease has left, because a snapshot stores only the
 * granted TTL. A lease that has expired gets 1 s. */
static int query_lease_times(struct plan *plan)
{
    int status = TN_CMD_DONE;
    for (int64_t id = tn__kv_lease_after(plan->kv, 0); id != 0 && status == TN_CMD_DONE;
         id = tn__kv_lease_after(plan->kv, id)) {
        struct tn__call_answer answer;
        char name[24];
        snprintf(name, sizeof(name), "%" PRId64, id);
        status = tn__tool_ask(plan->import->from, "/v3/lease/timetolive",
                              json_pack("{s:s}", "ID", name), &answer);
        if (status == TN_CMD_DONE) {
            int64_t left = tn__json_integer(answer.json, "TTL");
            json_object_set_new(plan->times, name, json_integer(left > 0 ? left : 1));
            json_decref(answer.json);
        }
    }
    return status;
}

static int64_t time_left(void *context, int64_t lease)
{
    char name[24];
    snprintf(name, sizeof(name), "%" PRId64, lease);
    return tn__json_number(context, name, 0);
}

/* ---- Sending --------------------------------------------------------------------------------- */

struct upload {
    uint32_t part;
    uint32_t checksum; /* CRC-32C of all bytes of the file so far */
    size_t count;
    uint8_t bytes[PART_BYTES];
};

/* Takes ownership of `request`. */
static int send_part(const struct plan *plan, struct upload *upload, json_t *request)
{
    struct tn__call_answer answer;
    json_object_set_new(request, "part", json_integer(upload->part));
    json_object_set_new(request, "bytes",
                        tn__json_encode((const char *)upload->bytes, upload->count));
    upload->part += 1;
    upload->count = 0;
    int status = tn__tool_change(plan->import->to, IMPORT_PATH, request, &answer);
    if (status == TN_CMD_DONE) {
        json_decref(answer.json);
    }
    return status;
}

/* Upload the loaded store to the target as a snapshot file, in parts. The last part stays in
 * `upload`, for send_last(). */
static int send_file(const struct plan *plan, struct upload *upload, bool only_users)
{
    const struct tn__kv_snapshot_options options = {
        .only_users = only_users, .time_left = time_left, .context = plan->times};
    struct tn__progress progress = {.what = "copying", .is_shown = tn__progress_wanted()};
    struct tn__kv_snapshot *snapshot = tn__kv_snapshot_begin(plan->kv, &options);
    struct tn__span bytes = {0};
    int status = TN_CMD_DONE;
    upload->part = upload->checksum = 0;
    while (status == TN_CMD_DONE && (bytes.count > 0 || tn__kv_snapshot_next(snapshot, &bytes))) {
        size_t room = PART_BYTES - upload->count;
        size_t count = bytes.count < room ? bytes.count : room;
        if (count > 0) {
            memcpy(upload->bytes + upload->count, bytes.at, count);
            upload->checksum = tn__crc32c(upload->checksum, bytes.at, count);
            upload->count += count;
            bytes = (struct tn__span){bytes.at + count, bytes.count - count};
        } else if (room == 0) {
            status = send_part(plan, upload, json_object());
            tn__progress_show(&progress, (uint64_t)upload->part * PART_BYTES,
                              tn__kv_snapshot_bytes(snapshot));
        }
    }
    tn__progress_end(&progress);
    tn__kv_snapshot_end(snapshot);
    return status;
}

static int send_last(const struct plan *plan, struct upload *upload, bool keeps_users,
                     const char *marker)
{
    return send_part(plan, upload,
                     json_pack("{s:b, s:I, s:b, s:o}", "is_last", true, "checksum",
                               (json_int_t)upload->checksum, "keeps_users", keeps_users, "marker",
                               tn__json_encode(marker, strlen(marker))));
}

static int log_in_as_at_source(struct tn__tool *from, struct tn__tool *to)
{
    json_decref(to->caller.user);
    to->caller.user = json_incref(from->caller.user);
    return tn__tool_login(to, "from-user");
}

static int count_changes(struct tn__import *import)
{
    struct tn__call_answer answer;
    int status = tn__tool_ask(import->from, "/v3/kv/range", marker_range(), &answer);
    if (status == TN_CMD_DONE) {
        const json_t *header = json_object_get(answer.json, "header");
        import->changes = tn__json_integer(header, "revision") - import->revision;
        json_decref(answer.json);
    }
    return status;
}

static int send_all(const struct plan *plan)
{
    struct tn__import *import = plan->import;
    struct upload *upload = calloc(1, sizeof(*upload));
    if (upload == NULL) {
        return tn__tool_fail(import->to, TN_CMD_FAILED, "memory", "out of memory");
    }
    int status = send_file(plan, upload, true);
    if (status == TN_CMD_DONE) {
        status = send_last(plan, upload, plan->keeps_users, plan->marker);
    }
    if (status == TN_CMD_DONE && !plan->keeps_users) {
        status = log_in_as_at_source(import->from, import->to);
    }
    status = status == TN_CMD_DONE ? tn__migrate_extras(import->from, import->to) : status;
    status = status == TN_CMD_DONE ? send_file(plan, upload, false) : status;
    status = status == TN_CMD_DONE ? count_changes(import) : status;
    if (status == TN_CMD_DONE) {
        status = send_last(plan, upload, true, import->changes != 0 ? plan->marker : "");
    }
    free(upload);
    return status;
}

/* ---- The whole import ------------------------------------------------------------------------ */

static int copy_exactly(struct plan *plan)
{
    struct tn__import *import = plan->import;
    struct tn__kv_status loaded;
    plan->kv = tn__restore_store();
    plan->times = json_object();
    int status = load(plan);
    status = status == TN_CMD_DONE ? query_lease_times(plan) : status;
    tn__kv_status(plan->kv, &loaded);
    import->revision = loaded.revision;
    import->keys = loaded.keys_count;
    import->leases = loaded.leases_count;
    if (status == TN_CMD_DONE && plan->to_revision > loaded.revision) {
        fprintf(stderr,
                "%stenure: warning: the target is at revision %" PRId64
                ", above the source's. Keys "
                "keep their revisions, but the history will be missing\n",
                tn__journal_stderr(TN_LEVEL_WARNING), plan->to_revision);
    }
    status = status == TN_CMD_DONE ? send_all(plan) : status;
    import->is_done = status == TN_CMD_DONE;
    json_decref(plan->times);
    tn__kv_free(plan->kv);
    return status;
}

int tn__import_run(struct tn__import *import)
{
    struct plan plan = {.import = import};
    json_t *accepted = NULL;
    bool may_change = false;
    int status = inspect_target(&plan, &may_change);
    if (status != TN_CMD_DONE || !may_change) {
        return status;
    }
    status = inspect_auth(import->from, &plan.from);
    status = status == TN_CMD_DONE ? try(import->to, IMPORT_PATH, &accepted) : status;
    const char *obstacle = import->only_keys    ? "--keys-only is given"
                           : !plan.from.is_root ? "the user at the source lacks the role root"
                           : !plan.to.is_root   ? "the user at the target lacks the role root"
                           : accepted == NULL   ? "the target is an etcd"
                                                : NULL;
    json_decref(accepted);
    status = status == TN_CMD_DONE ? announce(&plan, obstacle) : status;
    return status == TN_CMD_DONE && obstacle == NULL ? copy_exactly(&plan) : status;
}

int tn__import_login(struct tn__tool *from, struct tn__tool *to)
{
    struct tn__call_answer answer;
    int status = TN_CMD_DONE;
    if (tn__flag_given(&to->options, "to-user") || from->caller.user == NULL) {
        return tn__tool_login(to, "to-user");
    }
    if (tn__tool_call(to, "POST", "/v3/kv/range", marker_range(), NULL, &answer, &status) !=
        TN_OK) {
        return status;
    }
    bool needs_user = tn__reason_of(answer.json) == TN_REFUSED_NO_USER;
    json_decref(answer.json);
    return needs_user ? log_in_as_at_source(from, to) : TN_CMD_DONE;
}
