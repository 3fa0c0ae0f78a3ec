/* See tool_changes.h. */
#include "cmd/tenure/cluster/tool_changes.h"

#include <stdio.h>

#include <tenure/error.h>

/* The longest `wait_ms` that the tool sends. A server accepts it. */
#define WAIT_NS_MAX (60 * TN_SECOND)

struct tn__obstacle_words tn__tool_obstacle(const json_t *object)
{
    const json_t *obstacle = json_object_get(object, "obstacle");
    struct tn__obstacle_words words = {""};
    if (json_is_object(obstacle)) {
        snprintf(words.text, sizeof(words.text), ": %.500s. %.500s",
                 tn__tool_text(obstacle, "reason", "?"), tn__tool_text(obstacle, "remedy", "?"));
    }
    return words;
}

int tn__tool_ask_change(struct tn__tool *tool, const char *path, json_t *body,
                        struct tn__tool_answer *answer)
{
    /* Let the server time out before the tool does, because the server's error names the
     * obstacle. */
    tn_time wait = tool->timeout / tool->nodes_count / 4 * 3;
    int status = TN_CMD_FAILED;
    wait = wait < WAIT_NS_MAX ? wait : WAIT_NS_MAX;
    json_object_set_new(body, "wait_ms", json_integer((json_int_t)(wait / TN_MILLISECOND)));
    if (tn__tool_call(tool, "POST", path, body, NULL, answer, &status) != TN_OK) {
        return status;
    }
    return answer->status == 200 ? TN_CMD_DONE : tn__tool_refused(tool, answer);
}
