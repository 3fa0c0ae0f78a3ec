/* What `tenure members` and `tenure groups` share: obstacles, and cancelling a change. */
#ifndef TN_CMD_TENURE_TOOL_CHANGES_H
#define TN_CMD_TENURE_TOOL_CHANGES_H

#include "cmd/tenure/tool.h"

struct tn__obstacle_words {
    char text[1024];
};

/* ": REASON. REMEDY" of the field `obstacle` of a member, a group or an error. "": it has none, or
 * the server is older. */
struct tn__obstacle_words tn__tool_obstacle(const json_t *object);

/* Send a cancellation, and wait for its result. It is not repeated after a time-out, as the second
 * one would be refused if the first one has succeeded. `body` is taken over. With TN_CMD_DONE the
 * caller owns answer->json. Any other status comes after a complaint. */
int tn__tool_cancel(struct tn__tool *tool, const char *path, json_t *body,
                    struct tn__tool_answer *answer);

#endif
