/* See watch_changes.h. */
#include "client/protocol/watch_changes.h"

size_t tn__watch_changes_skip(const struct tn__watch_changes *changes, size_t index, int64_t first)
{
    while (index + 1 < changes->count && changes->revision_at(changes->list, index) < first) {
        index++;
    }
    return index;
}

bool tn__watch_changes_have_more(const struct tn__watch_changes *changes, size_t index)
{
    return index + 1 < changes->count && changes->revision_at(changes->list, index + 1) ==
                                             changes->revision_at(changes->list, index);
}
