/* Which changes of one message a watch's reader gets, and where a transaction ends. Pure.
 *
 * All changes of one revision come in one message (watch_client.h). So the reader's copy is a state
 * that the store has had after each change that is the last of its revision. */
#ifndef TN_CLIENT_WATCH_CHANGES_H
#define TN_CLIENT_WATCH_CHANGES_H

#include <stddef.h>
#include <stdint.h>

/* The changes of a message, in the host's own form. */
struct tn__watch_changes {
    const void *list;
    size_t count;
    int64_t (*revision_at)(const void *list, size_t index);
};

/* The index of the first change from `index` on whose revision is at least `first`. The reader has
 * had the earlier ones from another stream (W6). A delivered message ends with such a change. */
size_t tn__watch_changes_skip(const struct tn__watch_changes *changes, size_t index, int64_t first);

/* The flag `more` of a change: does a change of the same revision follow it? */
bool tn__watch_changes_have_more(const struct tn__watch_changes *changes, size_t index);

#endif
