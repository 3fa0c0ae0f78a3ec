/* recover DIR: a majority of the members is lost for good, and one goes on alone (G4).
 *
 * Shows what the directory has, asks, and writes the node file. The node must not run. Its next
 * start cuts the logs (prefix_cut.h). */
#define _GNU_SOURCE
#include "cmd/tenure/data/tool_restore.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <tenure/error.h>

#include "server/backup/backup.h"
#include "server/api/v3/etcd_host.h"
#include "server/backup/node_later.h"
#include "common/node_os/file_posix.h"
#include "common/node_os/memory.h"
#include "node/replica/durable/prefix_scan.h"
#include "node/runtime/cluster_name.h"
#include "node/start/directory.h"
#include "paxos/disk/differs_file.h"
#include "paxos/disk/recovery_ceiling.h"
#include "paxos/disk/small_file.h"

/* ---- Showing and asking ---------------------------------------------------------------------- */

static uint32_t id_of(const struct tn__scanned_group *group)
{
    return group->key & TN_GROUP_ID_MAX;
}

static bool is_shown(const struct tn__scanned_group *group)
{
    return id_of(group) != TN_CLUSTER_GROUP;
}

/* Each survivor may be ahead in another group. The one with the highest sum keeps most entries. */
static uint64_t sum_kept(const struct tn__prefix_scan *scan)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < scan->groups_count; i++) {
        sum += is_shown(&scan->groups[i]) ? scan->groups[i].kept : 0;
    }
    return sum;
}

static void show_group(const struct tn__scanned_group *group)
{
    char name[32] = "the key-value store";
    if (id_of(group) != TN_STORE_GROUP) {
        snprintf(name, sizeof(name), "group %u", (unsigned)id_of(group));
    }
    tn__cmd_print(stdout, "Last log index of %s: %llu\n", name, (unsigned long long)group->kept);
    if (group->dropped > 0) {
        tn__cmd_print(
            stdout, "  Recovery drops %llu later %s: earlier ones are missing or unconfirmed.\n",
            (unsigned long long)group->dropped, group->dropped == 1 ? "entry" : "entries");
    }
    if (group->committed > group->kept) {
        tn__cmd_print(
            stdout,
            "  It was committed up to index %llu, but the checkpoint (snapshot) or a part\n"
            "  of the log is missing or damaged. Prefer another survivor.\n",
            (unsigned long long)group->committed);
    }
}

/* The others' usual options may not name the survivor, and a recovered member contacts no node. So
 * only this advice keeps them from founding a cluster of their own. */
static void show_how_to_join(FILE *stream, const struct tn__node_record *record, const char *path)
{
    const struct tn__cluster_name cluster = tn__cluster_name_stored(record->cluster_id, path);
    const struct tn__roster *members = &record->members;
    int32_t own = tn__roster_find(members, (tn_node_id)record->node);
    const char *address = members->addresses[own];
    tn__cmd_print(
        stream,
        "\nAfter the recovery, start each other member with an empty data directory (move\n"
        "the old one aside), its own --listen-peer, and the peer address of %s:\n"
        "  --join %s%s\n"
        "Start them without --peers, --initial-cluster and --bootstrap. With --bootstrap,\n"
        "or with a list that does not name %s, they would found a second cluster.\n"
        "If the members have no cluster key, first announce each of them here:\n"
        "  tenure members add NAME HOST:PORT\n",
        members->names[own], address[0] != '\0' ? address : "HOST:PORT",
        tn__cluster_option(cluster.text).text, members->names[own]);
    if (cluster.text[0] == '\0') {
        tn__cmd_print(stream,
                      "Each also needs the cluster's name, as before: --cluster NAME. This\n"
                      "directory has not stored it, and is of %s\n",
                      tn__cluster_phrase(&cluster).text);
    }
}

/* Returns how many it has shown. */
static uint32_t show_groups(const struct tn__prefix_scan *scan)
{
    uint32_t count = 0;
    bool has_programs = false;
    for (uint32_t i = 0; i < scan->groups_count; i++) {
        if (is_shown(&scan->groups[i])) {
            show_group(&scan->groups[i]);
            count++;
        }
        has_programs = has_programs || id_of(&scan->groups[i]) < TN_STORE_GROUP;
    }
    if (count > 1) {
        tn__cmd_print(stdout, "Sum of these log indexes: %llu\n",
                      (unsigned long long)sum_kept(scan));
    }
    if (has_programs) {
        tn__cmd_print(
            stdout,
            "\nIf the program stores its state outside the data directory, leave that in place\n"
            "here. At the other members, move it aside, too.\n");
    }
    return count;
}

static void show(const struct tn__node_record *record, const struct tn__prefix_scan *scan)
{
    const struct tn__roster *members = &record->members;
    const char *own = members->names[tn__roster_find(members, (tn_node_id)record->node)];
    tn__cmd_print(stdout,
                  "This directory belongs to member %s. As far as it knows, the cluster "
                  "has these members:\n",
                  own);
    for (uint32_t i = 0; i < members->count; i++) {
        if (members->ids[i] != 0) {
            tn__cmd_print(stdout, "  %s%s%s\n", members->names[i],
                          tn__roster_is_witness(members, i) ? ", a witness" : "",
                          (members->voters >> i & 1U) != 0 ? ", votes" : "");
        }
    }
    uint32_t groups_count = show_groups(scan);
    if (scan->is_damaged) {
        tn__cmd_print(
            stdout,
            "\nThe log of %s is damaged. Alone, it can't repair it, and accepts no writes to "
            "the\nkey-value store. Do this instead: tenure backup FILE --data-dir DIR, then "
            "tenure\nrestore FILE.\n",
            own);
    }
    if (members->placed != 0) {
        tn__cmd_print(
            stdout,
            "\nSome groups have members of their own. Those that %s is in go on with it\n"
            "alone. The others are dissolved, and their writes are lost to the cluster.\n",
            own);
    }
    if (members->witnesses != 0) { /* X11 */
        tn__cmd_print(
            stdout,
            "\nA witness may have later writes than %s, and they will be lost. So first "
            "start\nthis member and the witness: recover only if they can't go on "
            "together. Then\nstop the witness and move its data directory aside, before you "
            "start this member.\n",
            own);
    }
    tn__cmd_print(
        stdout, "\nRecover only if a majority of the members will never come back. Stop all\n"
                "survivors first, and recover only the one with the highest %s.\n"
                "You will lose the writes after %s, and all plain locks. Durable locks\n"
                "and etcd's locks are keys with leases: they stay, as they were at that index.\n",
        groups_count > 1 ? "sum of log indexes" : "log index",
        groups_count > 1 ? "each index" : "that index");
}

static json_t *json_of(const struct tn__node_record *record, const struct tn__prefix_scan *scan,
                       bool is_done)
{
    const struct tn__roster *members = &record->members;
    json_t *names = json_array();
    json_t *logs = json_array();
    for (uint32_t i = 0; i < members->count; i++) {
        if (members->ids[i] != 0) {
            json_array_append_new(names, json_string(members->names[i]));
        }
    }
    for (uint32_t i = 0; i < scan->groups_count; i++) {
        const struct tn__scanned_group *group = &scan->groups[i];
        if (is_shown(group)) {
            json_array_append_new(
                logs, json_pack("{s:i, s:I, s:I, s:I}", "group", (int)id_of(group), "slot",
                                (json_int_t)group->kept, "dropped", (json_int_t)group->dropped,
                                "committed", (json_int_t)group->committed));
        }
    }
    int32_t own = tn__roster_find(members, (tn_node_id)record->node);
    return json_pack("{s:s, s:o, s:o, s:I, s:b, s:b, s:b}", "name", members->names[own], "members",
                     names, "groups", logs, "slots_sum", (json_int_t)sum_kept(scan), "damaged",
                     (int)scan->is_damaged, "recovered", (int)is_done, "has_witness",
                     (int)(members->witnesses != 0));
}

bool tn__tool_is_sure(const char *question)
{
    char answer[16] = "";
    tn__cmd_print(stdout, "\n%s Type yes to go on: ", question);
    (void)fflush(stdout);
    return fgets(answer, sizeof(answer), stdin) != NULL && strcmp(answer, "yes\n") == 0;
}

/* ---- The command ----------------------------------------------------------------------------- */

static int recover(struct tn__tool *tool, struct tn__node_file *file,
                   const struct tn__prefix_scan *scan)
{
    const struct tn__node_record found = file->record;
    bool asks = !tn__flag_switch(&tool->options, "yes");
    if (found.state == TN_DIRECTORY_LEFT) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "removed",
                             "this directory's member has left the cluster: choose another one");
    }
    if (tn__roster_names_witness(&found.members, (tn_node_id)found.node)) { /* X11 */
        return tn__tool_fail(tool, TN_CMD_FAILED, "witness",
                             "this directory belongs to a witness, which has no data: recover a "
                             "full member, or restore a backup");
    }
    char differs[TN_CALL_MESSAGE_BYTES];
    if (tn__differs_file_refuse(&file->files, file->directory, tool->options.arguments[0], differs,
                                sizeof(differs)) != TN_OK) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "differs", "%s", differs);
    }
    if (!tool->json) {
        show(&found, scan);
    }
    show_how_to_join(tool->json ? stderr : stdout, &found, tool->options.arguments[0]);
    if (asks && (tool->json || !tn__tool_is_sure("Make this member a cluster of one?"))) {
        if (tool->json) {
            tn__tool_print(json_of(&found, scan, false));
            return TN_CMD_DONE;
        }
        return tn__tool_fail(tool, TN_CMD_FAILED, "cancelled", "nothing was changed");
    }
    uint64_t ceiling;
    int status = tn__restore_ceiling(tool, tn__stored_ceiling(&found), &ceiling);
    if (status != TN_CMD_DONE) {
        return status;
    }
    int error = tn__small_file_write(&file->files, file->directory, TN_NODE_FILE_RECOVERED, "", 0);
    error = error == TN_OK ? tn__restore_alone(file, &(struct tn__restored){.ceiling = ceiling})
                           : error;
    tn__restore_give(file->directory, file->directory);
    if (error != TN_OK) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "failed",
                             "the directory can't be written: %s. Run this command again",
                             tn__backup_file_error(error));
    }
    if (tool->json) {
        tn__tool_print(json_of(&found, scan, true));
    } else {
        tn__cmd_print(stdout, "\nDone: this member is a cluster of its own. Start it with its "
                              "ordinary command\nline, and then the others as shown above.\n");
    }
    return TN_CMD_DONE;
}

int tn__tool_recover(struct tn__tool *tool)
{
    const char *path = tool->options.arguments[0];
    const struct tn__files files = tn__file_posix();
    struct tn__prefix_scan scan = {0};
    struct tn__text text;
    char why[TN_WHY_BYTES_MAX + 1] = "";
    struct tn__node_file *file = calloc(1, sizeof(*file));
    if (file == NULL) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "failed", "out of memory");
    }
    int error = tn__node_refuse_later(path, why, sizeof(why));
    error = error == TN_OK ? tn__directory_require_data(&files, path, why, sizeof(why)) : error;
    error = error == TN_OK ? tn__node_file_look(file, &files, path, why, sizeof(why)) : error;
    int status = TN_CMD_FAILED;
    if (error == TN_OK) {
        tn__text_init(&text, why, sizeof(why));
        const struct tn__checkpoint_place place = {
            .files = files, .directory = file->directory, .memory = tn__memory_heap};
        error = tn__prefix_scan(&scan, &place, &file->record, TN_SCAN_KEPT_SEGMENTS, &text);
        status = error == TN_OK ? recover(tool, file, &scan) : status;
        tn__node_file_close(file);
    }
    if (error != TN_OK) {
        status = tn__tool_fail(tool, TN_CMD_FAILED, "unreadable", "%s",
                               why[0] != '\0' ? why : tn_strerror(error));
    }
    tn__prefix_scan_free(&scan);
    free(file);
    return status;
}
