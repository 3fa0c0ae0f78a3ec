/* The words for an obstacle (common/node_base/obstacle.h): its name in the API, its reason, and its
 * remedy. docs/reference/troubleshooting.md has the same table. Pure. */
#ifndef TN_REPLICA_OBSTACLE_TEXT_H
#define TN_REPLICA_OBSTACLE_TEXT_H

#include "common/node_base/obstacle.h"
#include "common/node_base/roster.h"

/* None of these takes TN_OBSTACLE_NONE. */
const char *tn__obstacle_name(enum tn__obstacle_kind kind);

/* Append "c is not connected". */
void tn__obstacle_add_reason(struct tn__text *text, struct tn__obstacle obstacle,
                             const struct tn__roster *roster);

/* Append "Start it, or remove it: tenure groups remove 7 c". */
void tn__obstacle_add_remedy(struct tn__text *text, struct tn__obstacle obstacle,
                             const struct tn__roster *roster);

/* Append both, as two sentences without the last full stop. */
void tn__obstacle_add(struct tn__text *text, struct tn__obstacle obstacle,
                      const struct tn__roster *roster);

#endif
