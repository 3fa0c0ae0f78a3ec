/*
 * Notes: best-effort messages that code on top of a replicated log, such as the etcd service, sends
 * to other members without going through the log. The replica treats notes as opaque bytes. They
 * may be lost, and are never written to disk.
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

/* Map the member indexes in `executed`, the last applied voter set, to node ids. Leave an index out
 * if its voter has since been removed and a new member has taken over the index (E12). */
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

/* Read this member's status in a consensus group. The applier thread first publishes new voters or
 * a new feature level (cluster version), and then advances its applied slot. So the voters and the
 * level in `standing` are at least as new as the applied slot, standing->executed. */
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
