/* members check [NAMES]: is each member up? A script asks that before a rolling restart. */
#define _GNU_SOURCE
#include "cmd/tenure/cluster/tool_members_check.h"

#include <string.h>
#include <time.h>

#include "common/base/text.h"
#include "cmd/tenure/calls/tool_waiting.h"
#include "cmd/tenure/cluster/tool_changes.h"
#include "common/os/clock.h"

#define POLL_NS (500 * TN_MILLISECOND)

/* Is `name` an item of `list`, whose items have commas between them? */
static bool is_listed(const char *list, const char *name)
{
    for (; *list != '\0'; list += strspn(list, ",")) {
        size_t length = strcspn(list, ",");
        if (length == strlen(name) && memcmp(list, name, length) == 0) {
            return true;
        }
        list += length;
    }
    return false;
}

/* Why the others can't count on this member. NULL: they can. */
static const char *find_outage(const json_t *member)
{
    const json_t *condition;
    size_t i;
    json_array_foreach(json_object_get(member, "troubles"), i, condition)
    {
        const char *word = json_string_value(condition);
        if (word != NULL && !is_listed("drops_writes,disk_small,backup,certificate", word)) {
            return word;
        }
    }
    return tn__json_flag(member, "connected") ? NULL : "not connected";
}

static void add_faults(struct tn__text *faults, const json_t *members, const char *names)
{
    const json_t *member;
    size_t i;
    json_array_foreach(members, i, member)
    {
        const char *name = tn__json_text(member, "name", "?");
        const char *outage = find_outage(member);
        const char *before = faults->length > 0 ? ". " : "";
        if (names != NULL && !is_listed(names, name)) {
            tn__text_add(faults, "%s%s is still a member: first run tenure members remove %s",
                         before, name, name);
        } else if (outage != NULL) {
            tn__text_add(faults, "%s%s is down (%s)", before, name, outage);
        }
    }
}

/* The number of members, as the first endpoint that lists them has it. `faults` gets what is wrong,
 * and stays empty if the check passes. */
static size_t check_once(struct tn__tool *tool, const char *names, struct tn__text *faults)
{
    struct tn__call_answer answer;
    struct tn__call_failure failure;
    bool is_answered = tn__tool_list_members(tool, &answer, &failure);
    const json_t *members = json_object_get(answer.json, "members");
    size_t count = json_array_size(members);
    tn__text_init(faults, faults->bytes, faults->size);
    if (count > 0) {
        add_faults(faults, members, names);
    } else if (is_answered) {
        tn__text_add(faults, "%s: %s", tool->caller.nodes[tool->caller.current].endpoint,
                     tn__json_text(answer.json, "message", "it has left the cluster"));
    } else {
        tn__text_add(faults, "no member answers: %s", failure.why);
    }
    json_decref(answer.json);
    return count;
}

int tn__tool_members_check(struct tn__tool *tool, const char *names)
{
    const struct timespec pause = {.tv_nsec = POLL_NS};
    const struct tn__flags *flags = &tool->options;
    tn_time end = tn__clock_now() +
                  (tn__flag_given(flags, "within") ? tn__flag_duration(flags, "within") : 0);
    char bytes[TN_CALL_MESSAGE_BYTES];
    struct tn__text faults;
    tn__text_init(&faults, bytes, sizeof(bytes));
    tn__waiting_begin();
    size_t count = check_once(tool, names, &faults);
    while (faults.length > 0 && tn__clock_now() < end) {
        tn__waiting_explain("%s", bytes);
        (void)nanosleep(&pause, NULL);
        count = check_once(tool, names, &faults);
    }
    tn__waiting_end();
    if (faults.length > 0) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "failed", "%s", bytes);
    }
    if (tool->json) {
        tn__tool_print(json_pack("{s:I}", "up", (json_int_t)count));
    } else {
        tn__cmd_print(stdout, "%zu of %zu members are up\n", count, count);
    }
    return TN_CMD_DONE;
}
