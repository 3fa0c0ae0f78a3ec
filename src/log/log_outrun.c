/*
 * Chooses a successor for a leader whose disk stalls. The successor needs a working disk. A member
 * acknowledges a slot only once it is durable (V2), so the candidates are the members that have
 * acknowledged more slots than the leader.
 */
#include "log/log_outrun.h"

#include "base/assert.h"
#include "log/log_machine.h"

tn_node_id tn__log_outrunner(const struct tn_log *log, tn_member_set connected)
{
    if (!tn__log_leads(log)) {
        return 0;
    }
    const struct tn_log_configuration *now = tn__log_now(log);
    uint32_t self = tn__log_self(log);
    uint32_t best = self;
    tn_member_set ahead = 0;
    tn_assert(self < log->options.nodes_count);
    for (uint32_t i = 0; i < log->options.nodes_count; i++) {
        const struct tn__log_peer *peer = &log->peers[i];
        if ((now->voters & connected & tn__log_bit(i)) != 0 && peer->votes != 0 &&
            peer->silent == 0 && peer->acknowledged > log->peers[self].acknowledged) {
            ahead |= tn__log_bit(i);
            best = peer->acknowledged > log->peers[best].acknowledged ? i : best;
        }
    }
    tn_assert((ahead == 0) == (best == self));
    return tn__log_configuration_quorum(now, ahead) ? log->options.nodes[best] : 0;
}
