/* The steps that change a group, and the command for one group. See tool_refound.h. */
#define _GNU_SOURCE
#include "cmd/tenure/cluster/tool_refound.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/http/verdict.h"
#include "cmd/tenure/cluster/tool_changes.h"
#include "cmd/tenure/cluster/tool_refound_job.h"
#include "common/base/base64.h"
#include "common/base/bytes.h"
#include "common/base/numbers.h"
#include "common/node_base/lasting.h"
#include "common/node_os/file_posix.h"
#include "common/os/clock.h"
#include "common/os/journal.h"

#define REPEAT_NS (50 * TN_MILLISECOND)
#define UPLOAD_PAUSE_NS (2 * TN_MILLISECOND)
#define REQUEST_WAIT_NS TN_SECOND
#define PART_BYTES (45U << 10) /* in Base64, that fits into a request */

struct tn__repair *tn__repair_new(struct tn__tool *tool, uint32_t id, const char *path)
{
    struct tn__repair *job = calloc(1, sizeof(*job));
    if (job == nullptr) {
        (void)tn__tool_fail(tool, TN_CMD_FAILED, "no_memory", "out of memory");
        return nullptr;
    }
    job->tool = tool;
    job->id = id;
    job->path = path;
    job->source = job->saver = -1;
    job->report = json_pack("{s:i}", "group", (int)id);
    return job;
}

void tn__repair_free(struct tn__repair *job)
{
    if (job == nullptr) {
        return;
    }
    if (job->state_id != 0) {
        tn__backup_close(&job->reader);
    }
    for (uint32_t i = 0; i < TN_CALL_ENDPOINTS_MAX; i++) {
        json_decref(job->answers[i]);
    }
    json_decref(job->report);
    free(job);
}

/* ---- Failures -------------------------------------------------------------------------------- */

/* `member` is the one at which the repair is stuck; NULL: the source. */
static void describe_failure(const struct tn__repair *job, const char *member, const char *reason,
                             char message[TN_CALL_MESSAGE_BYTES])
{
    struct tn__text text;
    tn__text_init(&text, message, TN_CALL_MESSAGE_BYTES);
    if (job->stage == TN_REPAIR_UNCHANGED) {
        tn__text_add(&text, "group %u: nothing was changed: %s", job->id, reason);
        return;
    }
    member = member == nullptr && job->source >= 0 ? tn__repair_name_at(job, job->source) : member;
    tn__text_add(&text, "the former group %u %s ended, and its repair is stuck%s%s: %s. ", job->id,
                 job->stage == TN_REPAIR_REQUESTED ? "may have" : "has",
                 member != nullptr ? " at " : "", member != nullptr ? member : "", reason);
    tn__text_add(&text, "Repeat this command to finish the repair");
    if (job->path != nullptr && job->stage == TN_REPAIR_FOUNDED) {
        tn__text_add(&text, ", or add --again to begin it anew");
    }
    if (job->stage == TN_REPAIR_FOUNDED) {
        tn__text_add(&text, ". If the member with the new state is lost, restore a backup with "
                            "--again --no-backup and other --members");
    }
    if (json_object_get(job->report, "restore") != nullptr) {
        tn__text_add(&text, ". To go back to the saved state instead, run: %s",
                     tn__json_text(job->report, "restore", ""));
    }
}

int tn__repair_fail(const struct tn__repair *job, int status, const char *error, const char *format,
                    ...)
{
    char reason[TN_CALL_MESSAGE_BYTES];
    char message[TN_CALL_MESSAGE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    /* NOLINTNEXTLINE(clang-analyzer-security.VAList): it does not know the va_start() of C23 */
    (void)vsnprintf(reason, sizeof(reason), format, arguments);
    va_end(arguments);
    describe_failure(job, tn__json_text(job->report, "waits_for", nullptr), reason, message);
    tn__cmd_print(stderr, "%stenure: %s\n", tn__journal_stderr(TN_LEVEL_ERROR), message);
    return tn__tool_end(job->tool, status, error, message,
                        json_pack("{s:O}", "repair", job->report));
}

/* The message of an error, without the group's number at its beginning. */
static const char *find_reason(const json_t *refusal)
{
    const char *message = tn__refusal_message(refusal);
    int length = 0;
    (void)sscanf(message, "group %*[0-9]: %n", &length);
    return message + length;
}

int tn__repair_refused(const struct tn__repair *job, struct tn__call_answer *answer)
{
    char message[TN_CALL_MESSAGE_BYTES];
    describe_failure(job, nullptr, find_reason(answer->json), message);
    json_object_set_new(answer->json, "message", json_string(message));
    json_object_set(answer->json, "repair", job->report);
    return tn__tool_refused(job->tool, answer);
}

/* ---- Requests -------------------------------------------------------------------------------- */

static bool try_source(const struct tn__repair *job, const char *path, json_t *body,
                       struct tn__call_answer *answer)
{
    return tn__call_endpoint(&job->tool->caller.nodes[job->source],
                             body != nullptr ? "POST" : "GET", path, body,
                             tn__clock_now() + job->tool->caller.timeout, answer) == TN_OK;
}

int tn__repair_call_source(const struct tn__repair *job, const char *path, json_t *body,
                           struct tn__call_answer *answer)
{
    json_object_del(job->report, "waits_for"); /* a failure is now that of the source */
    return try_source(job, path, body, answer)
               ? TN_CMD_DONE
               : tn__repair_fail(
                     job, TN_CMD_FAILED, "unreachable", "%s. Start that member again%s",
                     job->tool->caller.nodes[job->source].why,
                     job->stage != TN_REPAIR_FOUNDED ? ", or choose another one with --from" : "");
}

/* Pause before the next request. TN_CMD_DONE: there is time for it. */
static int await_next(struct tn__repair *job, const char *reason)
{
    tn_time now = tn__clock_now();
    if (now >= job->end) {
        return tn__repair_fail(job, TN_TOOL_TIMEOUT, "timeout", "%s", reason);
    }
    if (now >= job->note_at && !job->tool->json) {
        tn__cmd_print(stderr, "tenure: waiting: %s\n", reason);
        job->note_at = TN_TIME_NEVER;
    }
    (void)tn__http_await(-1, -1, now + REPEAT_NS);
    return TN_CMD_DONE;
}

static int open_backup(struct tn__repair *job)
{
    const struct tn__files disk = tn__file_posix();
    struct tn__checkpoint_head head;
    uint8_t bytes[TN_CHECKPOINT_HEAD_BYTES];
    if (access(job->path, R_OK) != 0) {
        return tn__tool_fail(job->tool, TN_CMD_FAILED, "invalid", "%s can't be read: %s", job->path,
                             strerror(errno));
    }
    if (!tn__backup_is_of_group(job->path)) {
        return tn__tool_fail(job->tool, TN_CMD_FAILED, "invalid",
                             "%s is no readable file of tenure backup --group or --all-groups",
                             job->path);
    }
    if (tn__backup_open(&job->reader, job->path, NULL, job->why, sizeof(job->why)) != TN_OK) {
        return tn__tool_fail(job->tool, TN_CMD_FAILED, "invalid", "%s", job->why);
    }
    job->state_id = tn__get_u32(job->reader.head.digest) | 1U;
    if (tn__file_read_all(&disk, job->reader.file,
                          TN_BACKUP_HEAD_BYTES + TN_BACKUP_PIECE_LENGTH_BYTES, bytes,
                          sizeof(bytes)) != TN_OK ||
        tn__checkpoint_head_decode(&head, bytes) != TN_OK ||
        (head.group & TN_GROUP_ID_MAX) != job->id) {
        return tn__tool_fail(job->tool, TN_CMD_FAILED, "invalid",
                             "%s is no backup of group %u: see tenure backup --verify", job->path,
                             job->id);
    }
    return TN_CMD_DONE;
}

static json_t *new_request(const struct tn__repair *job)
{
    return json_pack("{s:i, s:O, s:I}", "group", (int)job->id, "founding",
                     json_object_get(job->group, "founding"), "state", (json_int_t)job->state_id);
}

/* After the last byte, empty parts poll until the source has stored the state. */
static int upload_backup(struct tn__repair *job)
{
    const struct tn__files disk = tn__file_posix();
    uint8_t part[PART_BYTES];
    char blob[PART_BYTES / 3 * 4 + 1];
    uint64_t all = job->reader.head.state_bytes;
    int status = TN_CMD_DONE;
    for (uint64_t offset = 0; status == TN_CMD_DONE;) {
        struct tn__call_answer answer;
        size_t count = (size_t)tn__smaller(all - offset, PART_BYTES);
        int error =
            tn__file_read_all(&disk, job->reader.file, TN_BACKUP_HEAD_BYTES + offset, part, count);
        if (error != TN_OK) {
            return tn__repair_fail(job, TN_CMD_FAILED, "invalid", "%s: %s", job->path,
                                   tn__backup_file_error(error));
        }
        *tn__base64_encode(part, count, blob) = '\0';
        json_t *body = new_request(job);
        json_object_set_new(body, "offset", json_integer((json_int_t)offset));
        json_object_set_new(body, "blob", json_string(blob));
        status = tn__repair_call_source(job, "/v1/groups/upload", body, &answer);
        if (status != TN_CMD_DONE) {
            return status;
        }
        if (answer.status != 200 && tn__reason_of(answer.json) != TN_REFUSED_BUSY) {
            return tn__repair_refused(job, &answer);
        }
        bool is_stored = tn__json_flag(answer.json, "stored");
        uint64_t next = (uint64_t)tn__json_number(answer.json, "offset", (int64_t)offset);
        json_decref(answer.json);
        if (is_stored) {
            return TN_CMD_DONE;
        }
        if (next == offset && (offset == all || tn__clock_now() >= job->end)) {
            status = await_next(
                job, "the member still stores the backup. Give it more time with --within");
        } else if (next == offset) {
            (void)tn__http_await(-1, -1, tn__clock_now() + UPLOAD_PAUSE_NS);
        }
        offset = tn__smaller(next, all);
    }
    return status;
}

/* The source keeps the backup if the group has ended, as a founding may name it. */
static void discard_upload(const struct tn__repair *job)
{
    tn_time end = tn__clock_now() + job->tool->caller.timeout;
    for (bool is_busy = true; is_busy;) {
        struct tn__call_answer answer = {};
        json_t *body = new_request(job);
        json_object_set_new(body, "discard", json_true());
        is_busy = try_source(job, "/v1/groups/upload", body, &answer) && answer.status == 200 &&
                  tn__clock_now() < end;
        bool is_done = tn__json_flag(answer.json, "discarded");
        json_decref(answer.json);
        if (is_done) {
            return;
        }
        (void)tn__http_await(-1, -1, tn__clock_now() + UPLOAD_PAUSE_NS);
    }
    tn__cmd_print(stderr,
                  "%stenure: %s may still have the uploaded backup. It removes that at the next "
                  "restore of group %u\n",
                  tn__journal_stderr(TN_LEVEL_WARNING), tn__repair_name_at(job, job->source),
                  job->id);
}

/* After a request has failed, ask the source whether it has ended the group. Unless the request was
 * refused, it may still do so. */
static void update_stage(struct tn__repair *job, bool is_refused)
{
    struct tn__call_answer answer = {};
    char path[48];
    (void)snprintf(path, sizeof(path), "/v1/groups/copy?group=%u", job->id);
    if (job->stage == TN_REPAIR_REQUESTED && try_source(job, path, nullptr, &answer) &&
        answer.status == 200) {
        bool has_ended =
            tn__json_flag(answer.json, "ended") || tn__json_number(answer.json, "founding", 0) !=
                                                       tn__json_number(job->group, "founding", 0);
        job->stage = has_ended ? TN_REPAIR_ENDED : is_refused ? TN_REPAIR_UNCHANGED : job->stage;
    }
    json_decref(answer.json);
}

int tn__repair_request(struct tn__repair *job, bool is_check)
{
    const struct tn__flags *options = &job->tool->options;
    tn_time wait = tn__smaller(job->tool->caller.timeout / 2, REQUEST_WAIT_NS);
    int status = TN_CMD_DONE;
    job->stage = !is_check && job->stage == TN_REPAIR_UNCHANGED ? TN_REPAIR_REQUESTED : job->stage;
    for (bool is_first = true; status == TN_CMD_DONE; is_first = false) {
        struct tn__call_answer answer;
        json_t *body = new_request(job);
        json_object_set_new(body, "members", json_string(job->members));
        json_object_set_new(body, "wait_ms", json_integer((json_int_t)(wait / TN_MILLISECOND)));
        json_object_set_new(body, "check", json_boolean(is_check));
        if (tn__flag_given(options, "gone")) {
            json_object_set_new(body, "gone", json_string(tn__flag_text(options, "gone")));
        }
        status = tn__repair_call_source(job, "/v1/groups/refound", body, &answer);
        if (status != TN_CMD_DONE) {
            return status;
        }
        if (answer.status == 200) {
            json_decref(answer.json);
            return TN_CMD_DONE;
        }
        update_stage(job, is_first && answer.status < 500);
        if (answer.status != 504 && tn__reason_of(answer.json) != TN_REFUSED_BUSY) {
            return tn__repair_refused(job, &answer);
        }
        status = await_next(job, find_reason(answer.json));
        json_decref(answer.json);
    }
    return status;
}

int tn__repair_found(struct tn__repair *job)
{
    int status = tn__repair_save(job);
    status = status == TN_CMD_DONE ? tn__repair_check_space(job) : status;
    if (status != TN_CMD_DONE) {
        return status;
    }
    job->end = tn__clock_now() + tn__flag_duration(&job->tool->options, "within");
    job->note_at = tn__clock_now() + TN_LASTING_S * TN_SECOND;
    if (job->path != nullptr &&
        tn__json_number(job->answers[job->source], "stored", 0) != job->state_id) {
        status = upload_backup(job);
    }
    status = status == TN_CMD_DONE ? tn__repair_request(job, false) : status;
    if (status == TN_CMD_DONE) {
        job->stage = TN_REPAIR_FOUNDED;
    } else if (job->path != nullptr && status != TN_TOOL_TIMEOUT) { /* a repetition continues */
        discard_upload(job);
    }
    return status;
}

static void note_awaited_member(struct tn__repair *job, const json_t *group)
{
    json_t *member = json_object_get(json_object_get(group, "obstacle"), "member");
    if (json_is_string(member)) {
        json_object_set(job->report, "waits_for", member);
    }
}

int tn__repair_await(struct tn__repair *job, json_t **group)
{
    char path[64];
    int status = TN_CMD_DONE;
    (void)snprintf(path, sizeof(path), "/v1/groups/members?limit=1&after=%u", job->id);
    job->note_at = tn__clock_now() + TN_LASTING_S * TN_SECOND;
    while (status == TN_CMD_DONE && *group == NULL) {
        struct tn__call_answer answer;
        status = tn__repair_call_source(job, path, NULL, &answer);
        if (status != TN_CMD_DONE) {
            return status;
        }
        json_t *found = json_array_get(json_object_get(answer.json, "groups"), 0);
        if (answer.status != 200 && tn__reason_of(answer.json) != TN_REFUSED_BUSY) {
            return tn__repair_refused(job, &answer);
        }
        note_awaited_member(job, found);
        if (found != NULL && json_array_size(json_object_get(found, "members")) == 0) {
            status = tn__repair_fail(job, TN_CMD_FAILED, "conflict",
                                     "another command has ended the new group: see tenure groups");
        } else if (tn__tool_find_halt(found) != nullptr) {
            status = tn__repair_fail(job, TN_CMD_FAILED, "conflict", "the new group is founded%s",
                                     tn__tool_obstacle_words(tn__tool_find_halt(found)).text);
        } else if (tn__json_flag(found, "settled")) {
            *group = json_incref(found);
            json_object_set(found, "repair", job->report);
        } else {
            (void)snprintf(job->why, sizeof(job->why), "group %u is founded, and waits%.900s",
                           job->id, tn__tool_obstacle(found).text);
            status = await_next(job, job->why);
        }
        json_decref(answer.json);
    }
    return status;
}

int tn__repair_confirm(const struct tn__tool *tool, const char *question, json_t *plan)
{
    static const char message[] = "nothing was changed. In a script, add --yes";
    bool is_sure =
        tn__flag_switch(&tool->options, "yes") || (!tool->json && tn__tool_is_sure(question));
    (void)fflush(stdout);
    if (is_sure) {
        return TN_CMD_DONE;
    }
    tn__cmd_print(stderr, "%stenure: %s\n", tn__journal_stderr(TN_LEVEL_ERROR), message);
    return tn__tool_end(tool, TN_CMD_FAILED, "cancelled", message,
                        json_pack("{s:O}", "repair", plan));
}

/* ---- One group ------------------------------------------------------------------------------- */

/* Is each name of --members that of a member of `group`? */
static bool has_named_members(const struct tn__tool *tool, const json_t *group)
{
    const char *names = tn__flag_text(&tool->options, "members");
    for (size_t length; names != nullptr && names[0] != '\0';
         names += length + (names[length] == ',')) {
        char name[TN_MEMBER_NAME_BYTES_MAX + 2];
        const json_t *member;
        size_t i;
        bool is_member = false;
        length = strcspn(names, ",");
        (void)snprintf(name, sizeof(name), "%.*s", (int)length, names);
        json_array_foreach(json_object_get(group, "members"), i, member)
        {
            is_member |= strcmp(tn__json_text(member, "name", ""), name) == 0;
        }
        if (!is_member) {
            return false;
        }
    }
    return true;
}

/* An earlier command has founded the group. */
static int continue_repair(struct tn__repair *job)
{
    const struct tn__repair_members members = tn__repair_read_members(job);
    if (job->path != nullptr &&
        tn__repair_has_restore_ended(&members, tn__json_flag(job->group, "finished"))) {
        return tn__repair_fail(job, TN_CMD_FAILED, "conflict",
                               "its restore from this backup has ended already, and it keeps the "
                               "writes since then. To restore the file once more, add --again");
    }
    if (!has_named_members(job->tool, job->group)) {
        return tn__repair_fail(job, TN_CMD_FAILED, "conflict",
                               "it was founded anew already, on other members. Change them with "
                               "tenure groups add or replace");
    }
    tn__cmd_print(stderr,
                  "tenure: group %u is founded anew already, so this command only finishes that "
                  "repair\n",
                  job->id);
    job->stage = TN_REPAIR_FOUNDED;
    job->end = tn__clock_now() + tn__flag_duration(&job->tool->options, "within");
    return TN_CMD_DONE;
}

static int begin_repair(struct tn__repair *job)
{
    int status = tn__repair_plan_one(job);
    if (status == TN_CMD_DONE) {
        status = tn__repair_confirm(job->tool, "The former group ends for ever.", job->report);
    }
    return status == TN_CMD_DONE ? tn__repair_found(job) : status;
}

int tn__tool_refound(struct tn__tool *tool, uint32_t id, const char *path, json_t **group)
{
    const char *names = tn__flag_text(&tool->options, "members");
    int status = names != nullptr ? tn__tool_check_names(tool, names) : TN_CMD_DONE;
    if (status != TN_CMD_DONE) {
        return status;
    }
    struct tn__repair *job = tn__repair_new(tool, id, path);
    status = job != nullptr ? tn__repair_fetch_copies(job, &(uint32_t){0}) : TN_CMD_FAILED;
    status = status == TN_CMD_DONE && path != nullptr ? open_backup(job) : status;
    if (status == TN_CMD_DONE) {
        status = tn__repair_is_repeated(job) ? continue_repair(job) : begin_repair(job);
    }
    status = status == TN_CMD_DONE ? tn__repair_await(job, group) : status;
    tn__repair_free(job);
    return status;
}
