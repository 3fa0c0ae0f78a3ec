/* Judge of a client that watches a key-value store. It checks what etcd guarantees to such clients,
 * rule by rule, under the names that etcd's robustness tests use:
 *
 *   filters       the watcher gets only changes that it has asked for
 *   unique        it gets each change once
 *   ordered       in the order of revisions, and of the changes in one revision
 *   atomic        all changes of one revision in one message
 *   reliable      no change is missing between two others, and each is what was committed
 *   resumable     nor at the beginning of a watcher that goes on where another one has ended
 *   bookmarkable  a message with a revision comes after all changes up to that revision
 *   prev_kv       a change has the pair that it has replaced
 *
 * The caller knows all changes that were committed, such as those of a model (kv_model.h). */
#ifndef TN_CHECK_WATCH_JUDGE_H
#define TN_CHECK_WATCH_JUDGE_H

#include <stdbool.h>
#include <stddef.h>

#include "server/etcd/messages.h"

struct tn__watch_judge {
    const struct tn__etcd_event *wanted; /* all changes that the watcher must get, in order */
    size_t wanted_count;
    size_t count;    /* it has got so many of them */
    bool is_resumed; /* it goes on where another one has ended, and has got no change yet */
};

/* Judge the next message. Returns the name of a broken rule, or NULL. */
const char *tn__watch_judge_take(struct tn__watch_judge *judge,
                                 const struct tn__etcd_watch_response *message);

#endif
