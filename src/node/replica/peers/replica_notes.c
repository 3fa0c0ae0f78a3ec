/*
 * Notes: best-effort messages that code on top of a replicated log, such as the etcd service, sends
 * to other members without going through the log. The replica treats notes as opaque bytes. They
 * may be lost, and are never written to disk.
 */
#include "common/base/assert.h"
#include "node/replica/replica.h"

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
