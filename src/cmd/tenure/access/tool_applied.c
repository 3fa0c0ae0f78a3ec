/* See tool_applied.h. The endpoint asks the other members, because their client ports may be out of
 * the operator's reach. Each poll returns the replies to the polls before it. */
#define _GNU_SOURCE
#include "cmd/tenure/access/tool_applied.h"

#include <time.h>

#include "common/os/clock.h"
#include "common/os/journal.h"

#define WAIT_NS (3 * TN_SECOND)
#define POLL_NS (20 * TN_MILLISECOND)

/* NULL: there is no answer with the field `committed`. No other endpoint is asked, because its
 * committed slot may be before the change. */
static json_t *poll_members(struct tn__tool *tool)
{
    struct tn__call_answer answer = {0};
    int result =
        tn__call_endpoint(&tool->caller.nodes[tool->caller.current], "GET", "/v1/members?ask=1",
                          NULL, tn__clock_now() + tool->caller.timeout, &answer);
    if (result != TN_OK || json_object_get(answer.json, "committed") == NULL) {
        json_decref(answer.json);
        return NULL;
    }
    return answer.json;
}

/* A witness has no store, and serves no locks. */
static bool is_behind(const json_t *member, json_int_t slot)
{
    return !tn__json_flag(member, "witness") && tn__json_number(member, "applied", -1) < slot;
}

static bool expects_reply(const json_t *answer, json_int_t slot)
{
    const json_t *members = json_object_get(answer, "members");
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        if (is_behind(member, slot) && tn__json_flag(member, "connected")) {
            return true;
        }
    }
    return false;
}

static void warn_of_member(const json_t *member, const char *subject)
{
    const char *state = !tn__json_flag(member, "connected")          ? "is not connected"
                        : json_object_get(member, "applied") == NULL ? "does not answer"
                                                                     : "has not applied this yet";
    tn__cmd_print(stderr,
                  "%stenure: warning: member %s %s. Until it has caught up, it may accept %s and "
                  "renew its locks. Repair or stop that member: see tenure status\n",
                  tn__journal_stderr(TN_LEVEL_WARNING), tn__json_text(member, "name", "?"), state,
                  subject);
}

json_t *tn__tool_await_applied(struct tn__tool *tool, const char *subject)
{
    json_t *answer = poll_members(tool);
    if (answer == NULL) {
        return NULL;
    }
    json_int_t slot = tn__json_number(answer, "committed", 0);
    tn_time end = tn__clock_now() + WAIT_NS;
    while (expects_reply(answer, slot) && tn__clock_now() < end) {
        (void)nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);
        json_t *newer = poll_members(tool);
        if (newer != NULL) {
            json_decref(answer);
            answer = newer;
        }
    }
    json_t *names = json_array();
    const json_t *members = json_object_get(answer, "members");
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        if (is_behind(member, slot)) {
            warn_of_member(member, subject);
            json_array_append(names, json_object_get(member, "name"));
        }
    }
    json_decref(answer);
    return names;
}
