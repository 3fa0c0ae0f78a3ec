/*
 * Notes: best-effort messages that the users of a group exchange outside its log. The replica
 * treats them as opaque bytes. They may be lost, and are never written to disk.
 */
#include "base/assert.h"
#include "lease/quorum.h"
#include "replica/replica.h"

void tn__replica_send_note(struct tn__replica *replica, tn_node_id to, const void *bytes,
                           size_t count)
{
    const struct tn__frames_options *options = &replica->frames.options;
    tn_assert(to != 0 && count <= TN_FRAME_BYTES_MAX - TN_FRAME_HEADER_BYTES);
    for (uint32_t member = 0; member < options->members_count; member++) {
        if (options->members[member] == to && member != options->self) {
            tn__frames_send_note(&replica->frames, member, bytes, count);
        }
    }
}

/* Map the voters' member indexes to node ids. An index is left out if another member has reused it
 * since the executor applied this voter set (E12). */
static struct tn__standing_voters name_voters(const struct tn__replica *replica,
                                              const struct tn__executed_voters *executed)
{
    const struct tn__frames_options *options = &replica->frames.options;
    struct tn__standing_voters voters = {.changes = executed->changes,
                                         .count = (uint16_t)tn__members_in(executed->places)};
    for (uint32_t place = 0; place < options->members_count && place < TN_MEMBERS_MAX; place++) {
        if ((executed->places & tn__member_bit(place)) != 0 &&
            tn__members_means(&replica->members.roster, place, executed->version)) {
            voters.ids[place] = options->members[place];
        }
    }
    return voters;
}

/* Read this member's status in the group. The applier thread publishes the voters and the feature
 * level before the slot that changed them. So both are at least as new as standing->executed. */
void tn__replica_standing(const struct tn__replica *replica, uint32_t group, tn_time now,
                          struct tn__standing *standing)
{
    const struct tn__frames_options *options = &replica->frames.options;
    const struct tn__replica_group *here = tn__replica_here(replica, group);
    *standing = (struct tn__standing){.run = options->restart_word,
                                      .self = options->members[options->self]};
    if (here == NULL || here->executor == NULL) {
        return;
    }
    standing->version = tn__replica_version(here, now);
    tn__replica_known_tenure(here, now, standing);
    const struct tn__executed_voters voters = tn__executor_standing(here->executor, standing);
    standing->voters = name_voters(replica, &voters);
}
