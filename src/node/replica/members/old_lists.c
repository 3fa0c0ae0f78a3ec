/* See old_lists.h. */
#include "node/replica/members/old_lists.h"

#include <string.h>

#include "common/node_base/crc32c.h"
#include "paxos/lease/quorum.h"

/* Which current members appear in `list`, the member list from a node's startup options? Returns a
 * set of member indexes. */
static tn_member_set places_named(const struct tn__roster *roster, const struct tn__listed *list)
{
    tn_member_set named = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        uint32_t digest = tn__crc32c(0, roster->names[i], strlen(roster->names[i]));
        for (uint32_t j = 0; j < list->count && roster->ids[i] != 0; j++) {
            named |= list->names[j] == digest ? tn__member_bit(i) : 0;
        }
    }
    return named;
}

static bool can_found(const struct tn__lists_view *view, const struct tn__listed *list,
                      tn_member_set named)
{
    tn_member_set stay = named & ~view->roster->leaving;
    bool can = list->count > 1 && tn__members_in(stay) >= list->count;
    for (tn_member_set known = stay & view->connected; known != 0 && can; known &= known - 1) {
        const struct tn__listed *other = &view->lists[__builtin_ctz(known)];
        can = other->count == list->count && places_named(view->roster, other) == named;
    }
    return can;
}

static bool breaks_rule(const struct tn__lists_view *view, const struct tn__listed *list)
{
    tn_member_set named = places_named(view->roster, list);
    return view->voters != 0 && can_found(view, list, named) &&
           tn__quorum_reached(view->voters & ~named, view->voters);
}

bool tn__lists_allow(const struct tn__lists_view *before, const struct tn__lists_view *after)
{
    for (uint32_t i = 0; i < after->roster->count; i++) {
        const struct tn__listed *list = &after->lists[i];
        if (after->roster->ids[i] != 0 && list->count > 1 && breaks_rule(after, list) &&
            !breaks_rule(before, list)) {
            return false;
        }
    }
    return true;
}
