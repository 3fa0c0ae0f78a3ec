/* Read leases in the model of the log: clocks, the group's lease, and what leader and holders do.
 * explore_log.h tells the theory, log_read_lease.h the rules.
 *
 * Clocks. In one moment each clock ticks once or not at all, and of two moments on end it ticks in
 * one at least. So two clocks differ by a factor of 2, which is a drift of a third (DRIFT_PPM). A
 * clock is looked at only while something of its node runs out.
 *
 * The group's lease. A tenure begins when the one before is over on its owner's clock, or released.
 * Acceptors never let one begin earlier (src/paxos/lease), and often later. That of a process that
 * has restarted goes on, and has no owner.
 *
 * The network. A request may be answered while it is open and no grant would be over on its
 * arrival; other answers would only let the leader wait. Of the grants on their way the latest two
 * are kept. The request to end a lease can arrive as long as the leader lets go.
 *
 * What is merged, besides what explore_log_normal.c merges:
 *   N8   a lease, a request or a grant that is over, or that no promise allows any more
 *   N9   of slots that the holder has committed, neither votes nor grants are read
 *   N10  ids name requests: the open one is 1
 *   N11  "ended" is read while the leader lets go under that ballot, and waits for the holder
 *   N12  an attempt in a tenure that is over is never made */
#include "sim/check/explore_log_state.h"

#include <string.h>

#include "common/base/assert.h"

#define DRIFT_PPM TN_DRIFT_PPM_MAX

/* Every clock shows this, in each state; what runs out lies as far after it as it has left. */
#define NOW 1000U

struct step {
    const struct tn__explore_log *log;
    const struct tn__explore_log_cluster *from;
    tn__explore_emit *emit;
    void *sink;
};

static void emit(const struct step *step, const struct tn__explore_log_cluster *next,
                 enum tn__explore_log_event_kind kind, uint32_t node, uint32_t ballot,
                 uint32_t argument)
{
    step->emit(step->sink, next, tn__explore_log_event(kind, node, ballot, argument));
}

static uint8_t left_until(tn_time time)
{
    tn_assert(time < NOW + UINT8_MAX);
    return time > NOW ? (uint8_t)(time - NOW) : 0;
}

/* ---- The rule objects ------------------------------------------------------------------------ */

static struct tn__log_read_lease lease_unpack(const struct tn__explore_log *log,
                                              const struct tn__explore_log_cluster *cluster,
                                              uint32_t node)
{
    const struct tn__explore_log_holder *packed = &cluster->reads.holders[node];
    return (struct tn__log_read_lease){
        .ballot = tn__explore_log_ballot(log, packed->ballot),
        .slot = packed->slot,
        .end = packed->ballot != 0 ? NOW + packed->left : 0,
        .voted = tn__explore_log_ballot(log, packed->voted),
        .voted_slot = packed->voted_slot,
        .asked = packed->asked,
        .asked_at = packed->asked != 0 ? NOW - packed->age : 0,
    };
}

static void lease_pack(const struct tn__explore_log *log, struct tn__explore_log_cluster *cluster,
                       uint32_t node, const struct tn__log_read_lease *lease)
{
    struct tn__explore_log_holder *packed = &cluster->reads.holders[node];
    bool held = lease->end > NOW;
    *packed = (struct tn__explore_log_holder){
        .ballot = (uint8_t)(held ? tn__explore_log_number(log, lease->ballot) : 0),
        .slot = (uint8_t)(held ? lease->slot : 0),
        .left = left_until(lease->end),
        .asked = (uint8_t)lease->asked,
        .age = (uint8_t)(lease->asked != 0 ? NOW - lease->asked_at : 0),
        .voted = (uint8_t)tn__explore_log_number(log, lease->voted),
        .voted_slot = (uint8_t)lease->voted_slot,
        .ended = packed->ended,
    };
}

static struct tn__log_read_grants grants_unpack(const struct tn__explore_log *log,
                                                const struct tn__explore_log_cluster *cluster,
                                                uint32_t proposer)
{
    const struct tn__explore_log_tenure *packed = &cluster->reads.tenures[proposer];
    struct tn__log_read_grants grants = {.letting_go =
                                             tn__explore_log_ballot(log, packed->letting_go)};
    for (uint32_t i = 0; i < TN_EXPLORE_LOG_NODES; i++) {
        if (packed->until[i] != 0) {
            grants.holders |= 1U << i;
            grants.until[i] = NOW + packed->until[i];
        }
    }
    return grants;
}

static void grants_pack(const struct tn__explore_log *log, struct tn__explore_log_cluster *cluster,
                        uint32_t proposer, const struct tn__log_read_grants *grants)
{
    struct tn__explore_log_tenure *packed = &cluster->reads.tenures[proposer];
    tn__log_read_grants_check(grants);
    packed->letting_go = (uint8_t)tn__explore_log_number(log, grants->letting_go);
    for (uint32_t i = 0; i < TN_EXPLORE_LOG_NODES; i++) {
        packed->until[i] = left_until(grants->until[i]);
    }
}

static struct tn__log_leadership leadership_of(const struct tn__explore_log_cluster *cluster,
                                               uint32_t proposer,
                                               const struct tn__explore_log_attempt *attempt,
                                               const struct tn__explore_log_objects *objects)
{
    const struct tn__explore_log_tenure *tenure = &cluster->reads.tenures[proposer];
    return (struct tn__log_leadership){
        .proposer = &attempt->proposer,
        .configurations = &objects->configurations,
        .committed = objects->learner.committed,
        .now = NOW,
        .tenure_end = tenure->owned != 0 ? NOW + tenure->left : 0,
    };
}

/* ---- What the log's events do to read leases ------------------------------------------------- */

/* Could a grant for the open request still arrive in time? */
static bool is_young(const struct tn__explore_log *log, const struct tn__explore_log_holder *holder)
{
    return holder->asked != 0 && 2U * holder->age < log->config.tenure;
}

static bool is_holder(const struct tn__explore_log *log, uint32_t node)
{
    return (log->config.holders >> node & 1U) != 0;
}

bool tn__explore_log_may_lead(const struct tn__explore_log *log,
                              const struct tn__explore_log_cluster *cluster, uint32_t proposer,
                              uint32_t ballot, const struct tn__explore_log_objects *objects)
{
    const struct tn__explore_log_tenure *tenure = &cluster->reads.tenures[proposer];
    const struct tn__explore_log_ballot *attempt = &log->config.attempts[ballot - 1];
    uint64_t next = objects->learner.committed + 1;
    if (!tn__explore_log_has(log, TN_EXPLORE_LOG_READS)) {
        return true;
    }
    if (tn__log_configuration_at(&objects->configurations, next)->mode == TN_LOG_MODE_FREE) {
        return attempt->free != 0;
    }
    return attempt->free == 0 && tenure->owned != 0 && tenure->left != 0 &&
           attempt->token == cluster->reads.token;
}

bool tn__explore_log_may_commit(const struct tn__explore_log *log,
                                const struct tn__explore_log_cluster *cluster, uint32_t proposer,
                                struct tn__explore_log_attempt *attempt,
                                const struct tn__explore_log_objects *objects, uint32_t slot)
{
    struct tn__log_read_grants grants = grants_unpack(log, cluster, proposer);
    return tn__log_read_grants_commit(&grants, &attempt->proposer, attempt->proposals,
                                      &objects->configurations, slot, NOW);
}

void tn__explore_log_reads_promised(const struct tn__explore_log *log,
                                    struct tn__explore_log_cluster *cluster, uint32_t node)
{
    if (is_holder(log, node)) {
        struct tn__log_read_lease lease = lease_unpack(log, cluster, node);
        tn__log_read_lease_promised(&lease,
                                    tn__explore_log_ballot(log, cluster->nodes[node].promise));
        lease_pack(log, cluster, node, &lease);
    }
}

void tn__explore_log_reads_voted(const struct tn__explore_log *log,
                                 struct tn__explore_log_cluster *cluster, uint32_t node,
                                 uint32_t ballot, uint32_t slot)
{
    if (is_holder(log, node)) {
        struct tn__log_read_lease lease = lease_unpack(log, cluster, node);
        tn__log_read_lease_voted(&lease, tn__explore_log_ballot(log, ballot), slot);
        lease_pack(log, cluster, node, &lease);
    }
}

void tn__explore_log_reads_crashed(const struct tn__explore_log *log,
                                   struct tn__explore_log_cluster *cluster, uint32_t node)
{
    uint8_t ended = cluster->reads.holders[node].ended;
    cluster->reads.holders[node] = (struct tn__explore_log_holder){.ended = ended};
    if (node < log->config.proposers) {
        uint8_t left = cluster->reads.tenures[node].left;
        cluster->reads.tenures[node] = (struct tn__explore_log_tenure){.left = left};
    }
}

/* ---- Time ------------------------------------------------------------------------------------ */

static bool is_running(const struct tn__explore_log *log,
                       const struct tn__explore_log_cluster *cluster, uint32_t node)
{
    const struct tn__explore_log_holder *holder = &cluster->reads.holders[node];
    bool runs = holder->left != 0 || is_young(log, holder);
    if (node < log->config.proposers) {
        const struct tn__explore_log_tenure *tenure = &cluster->reads.tenures[node];
        runs = runs || tenure->left != 0;
        for (uint32_t i = 0; i < log->config.nodes; i++) {
            runs = runs || tenure->until[i] != 0;
        }
    }
    return runs;
}

static void count_down(uint8_t *left)
{
    *left = (uint8_t)(*left > 0 ? *left - 1 : 0);
}

static void tick(const struct tn__explore_log *log, struct tn__explore_log_cluster *cluster,
                 uint32_t node)
{
    struct tn__explore_log_holder *holder = &cluster->reads.holders[node];
    count_down(&holder->left);
    if (holder->left == 0) {
        holder->ballot = 0;
        holder->slot = 0;
    }
    holder->age = (uint8_t)(is_young(log, holder) ? holder->age + 1 : holder->age);
    if (node >= log->config.proposers) {
        return;
    }
    struct tn__explore_log_tenure *tenure = &cluster->reads.tenures[node];
    count_down(&tenure->left);
    for (uint32_t i = 0; i < log->config.nodes; i++) {
        count_down(&tenure->until[i]);
    }
    if (tenure->left == 0) {
        tenure->owned = 0;
        tenure->letting_go = 0;
    }
}

static void moments(const struct step *step)
{
    const struct tn__explore_log *log = step->log;
    uint32_t running = 0;
    for (uint32_t i = 0; i < log->config.nodes; i++) {
        running |= (is_running(log, step->from, i) ? 1U : 0U) << i;
    }
    for (uint32_t ticking = 1; ticking <= running; ticking++) {
        if ((ticking & ~running) != 0 || (step->from->reads.standing & running & ~ticking) != 0) {
            continue; /* a clock that stood still ticks now */
        }
        struct tn__explore_log_cluster next = *step->from;
        for (uint32_t i = 0; i < log->config.nodes; i++) {
            if ((ticking >> i & 1U) != 0) {
                tick(log, &next, i);
            }
        }
        next.reads.standing = (uint8_t)(running & ~ticking);
        emit(step, &next, TN_EXPLORE_LOG_MOMENT, 0, 0, ticking);
    }
}

/* ---- The group's lease ----------------------------------------------------------------------- */

static void wins(const struct step *step, uint32_t proposer, uint32_t token)
{
    const struct tn__explore_log *log = step->log;
    struct tn__explore_log_cluster next = *step->from;
    bool used = false;
    for (uint32_t i = 0; i < log->config.ballots; i++) {
        const struct tn__explore_log_ballot *attempt = &log->config.attempts[i];
        used = used || (attempt->proposer == proposer && attempt->token == token);
    }
    for (uint32_t i = 0; i < log->config.proposers; i++) {
        used = used && next.reads.tenures[i].left == 0;
    }
    if (!used || token <= next.reads.token) {
        return;
    }
    struct tn__log_read_grants grants = grants_unpack(log, &next, proposer);
    tn__log_read_grants_renew(&grants);
    grants_pack(log, &next, proposer, &grants);
    next.reads.token = (uint8_t)token;
    next.reads.tenures[proposer].left = log->config.tenure;
    next.reads.tenures[proposer].owned = 1;
    tn__explore_log_stop(log, &next, proposer); /* M1 */
    emit(step, &next, TN_EXPLORE_LOG_WINS, proposer, 0, token);
}

/* R6. */
static void lets_go(const struct step *step, uint32_t proposer)
{
    const struct tn__explore_log *log = step->log;
    struct tn__explore_log_cluster next = *step->from;
    uint32_t ballot = next.proposers[proposer].ballot;
    struct tn__log_read_grants grants = grants_unpack(log, &next, proposer);
    if (next.reads.tenures[proposer].letting_go != 0 ||
        next.proposers[proposer].phase != TN__LOG_LEADING || grants.holders == 0) {
        return;
    }
    tn_maybe(tn__log_read_grants_let_go(&grants, tn__explore_log_ballot(log, ballot), NOW));
    grants_pack(log, &next, proposer, &grants);
    emit(step, &next, TN_EXPLORE_LOG_LETS_GO, proposer, ballot, 0);
}

static void strikes(const struct step *step, uint32_t proposer, uint32_t holder, uint32_t ballot)
{
    const struct tn__explore_log *log = step->log;
    struct tn__explore_log_cluster next = *step->from;
    struct tn__log_read_grants grants = grants_unpack(log, &next, proposer);
    if ((next.reads.holders[holder].ended >> (ballot - 1) & 1U) == 0 ||
        log->config.attempts[ballot - 1].proposer != proposer) {
        return;
    }
    tn__log_read_grants_ended(&grants, holder, tn__explore_log_ballot(log, ballot));
    grants_pack(log, &next, proposer, &grants);
    emit(step, &next, TN_EXPLORE_LOG_STRIKES, proposer, ballot, holder);
}

static void releases(const struct step *step, uint32_t proposer)
{
    struct tn__explore_log_cluster next = *step->from;
    struct tn__log_read_grants grants = grants_unpack(step->log, &next, proposer);
    if (tn__log_read_grants_end(&grants, NOW) != 0) {
        return;
    }
    next.reads.tenures[proposer].left = 0;
    next.reads.tenures[proposer].owned = 0;
    next.reads.tenures[proposer].letting_go = 0;
    emit(step, &next, TN_EXPLORE_LOG_RELEASES, proposer, 0, 0);
}

/* ---- Requests and grants --------------------------------------------------------------------- */

static void asks(const struct step *step, uint32_t node)
{
    struct tn__explore_log_cluster next = *step->from;
    struct tn__log_read_lease lease = lease_unpack(step->log, &next, node);
    uint8_t id = 1;
    for (uint32_t i = 0; i < TN_EXPLORE_LOG_GRANTS + 1; i++) { /* none that is still about */
        for (uint32_t j = 0; j < TN_EXPLORE_LOG_GRANTS; j++) {
            id = (uint8_t)(next.reads.grants[j].to == node + 1 && next.reads.grants[j].id == id
                               ? id + 1
                               : id);
        }
        id = (uint8_t)(id == lease.asked ? id + 1 : id);
    }
    tn__log_read_lease_ask(&lease, id, NOW);
    lease_pack(step->log, &next, node, &lease);
    emit(step, &next, TN_EXPLORE_LOG_ASKS, node, 0, 0);
}

static void grants_one(const struct step *step, uint32_t proposer, uint32_t holder, uint32_t length)
{
    const struct tn__explore_log *log = step->log;
    struct tn__explore_log_cluster next = *step->from;
    const struct tn__explore_log_holder *asking = &next.reads.holders[holder];
    struct tn__explore_log_objects objects;
    struct tn__explore_log_attempt attempt;
    struct tn__log_read_grant grant;
    if (!is_young(log, asking)) {
        return;
    }
    tn__explore_log_unpack(log, &next, proposer, &objects);
    tn__explore_log_attempt_unpack(log, &next, proposer, &attempt);
    struct tn__log_leadership leadership = leadership_of(&next, proposer, &attempt, &objects);
    struct tn__log_read_grants grants = grants_unpack(log, &next, proposer);
    if (!tn__log_read_grants_give(&grants, &leadership, holder, asking->asked, length, DRIFT_PPM,
                                  &grant)) {
        return;
    }
    grants_pack(log, &next, proposer, &grants);
    next.reads.grants[1] = next.reads.grants[0];
    next.reads.grants[0] = (struct tn__explore_log_grant){
        .to = (uint8_t)(holder + 1),
        .id = (uint8_t)grant.id,
        .ballot = (uint8_t)tn__explore_log_number(log, grant.ballot),
        .slot = (uint8_t)grant.slot,
        .duration = (uint8_t)grant.duration,
    };
    emit(step, &next, TN_EXPLORE_LOG_GRANTS_A, proposer, holder + 1, length);
}

static void takes(const struct step *step, uint32_t index)
{
    const struct tn__explore_log *log = step->log;
    struct tn__explore_log_cluster next = *step->from;
    const struct tn__explore_log_grant *packed = &next.reads.grants[index];
    if (packed->to == 0) {
        return;
    }
    uint32_t node = packed->to - 1U;
    struct tn__log_read_lease lease = lease_unpack(log, &next, node);
    struct tn__log_read_grant grant = {
        .ballot = tn__explore_log_ballot(log, packed->ballot),
        .id = packed->id,
        .slot = packed->slot,
        .duration = packed->duration,
    };
    if (tn__log_read_lease_take(&lease, tn__explore_log_ballot(log, next.nodes[node].promise),
                                &grant, NOW)) {
        lease_pack(log, &next, node, &lease);
        emit(step, &next, TN_EXPLORE_LOG_TAKES, node, 0, index + 1);
    }
}

static void ends(const struct step *step, uint32_t proposer, uint32_t node)
{
    struct tn__explore_log_cluster next = *step->from;
    struct tn__log_read_lease lease = lease_unpack(step->log, &next, node);
    uint32_t ballot = next.reads.tenures[proposer].letting_go;
    if (ballot == 0) {
        return;
    }
    tn__log_read_lease_end(&lease);
    lease_pack(step->log, &next, node, &lease);
    next.reads.holders[node].ended |= (uint8_t)(1U << (ballot - 1));
    emit(step, &next, TN_EXPLORE_LOG_ENDS, node, ballot, 0);
}

static void holder_events(const struct step *step, uint32_t node)
{
    const struct tn__explore_log *log = step->log;
    asks(step, node);
    for (uint32_t p = 0; p < log->config.proposers; p++) {
        if (p == node) {
            continue;
        }
        for (uint32_t length = 1; length <= step->from->reads.tenures[p].left; length++) {
            grants_one(step, p, node, length);
        }
        ends(step, p, node);
        for (uint32_t ballot = 1; ballot <= log->config.ballots; ballot++) {
            strikes(step, p, node, ballot);
        }
    }
}

void tn__explore_log_reads_events(const struct tn__explore_log *log,
                                  const struct tn__explore_log_cluster *from,
                                  tn__explore_emit *emit_state, void *sink)
{
    struct step step = {.log = log, .from = from, .emit = emit_state, .sink = sink};
    moments(&step);
    for (uint32_t p = 0; p < log->config.proposers; p++) {
        for (uint32_t token = 1; token <= log->config.ballots; token++) {
            wins(&step, p, token);
        }
        if (from->reads.tenures[p].owned != 0) {
            lets_go(&step, p);
            releases(&step, p);
        }
    }
    for (uint32_t node = 0; node < log->config.nodes; node++) {
        if (is_holder(log, node)) {
            holder_events(&step, node);
        }
    }
    for (uint32_t i = 0; i < TN_EXPLORE_LOG_GRANTS; i++) {
        takes(&step, i);
    }
}

/* ---- What is merged -------------------------------------------------------------------------- */

static void normalise_holder(const struct tn__explore_log *log,
                             struct tn__explore_log_cluster *cluster, uint32_t node)
{
    struct tn__explore_log_holder *holder = &cluster->reads.holders[node];
    const struct tn__explore_log_node *packed = &cluster->nodes[node];
    if (!is_young(log, holder)) { /* N8 */
        holder->asked = 0;
        holder->age = 0;
    }
    if (holder->voted_slot <= packed->committed || holder->voted < packed->promise) { /* N9, N8 */
        holder->voted = 0;
        holder->voted_slot = 0;
    }
    holder->slot = holder->slot <= packed->committed ? 0 : holder->slot; /* N9 */
    for (uint32_t ballot = 1; ballot <= log->config.ballots; ballot++) { /* N11 */
        const struct tn__explore_log_tenure *leader =
            &cluster->reads.tenures[log->config.attempts[ballot - 1].proposer];
        if (leader->letting_go != ballot || leader->until[node] == 0) {
            holder->ended &= (uint8_t) ~(1U << (ballot - 1));
        }
    }
}

/* Is the grant worth anything to its holder? */
static bool is_alive(const struct tn__explore_log_cluster *cluster,
                     const struct tn__explore_log_grant *grant)
{
    if (grant->to == 0) {
        return false;
    }
    const struct tn__explore_log_holder *holder = &cluster->reads.holders[grant->to - 1];
    return holder->asked == grant->id && holder->age < grant->duration &&
           grant->ballot >= cluster->nodes[grant->to - 1].promise;
}

static void normalise_grants(struct tn__explore_log_cluster *cluster)
{
    struct tn__explore_log_grant *grants = cluster->reads.grants;
    for (uint32_t i = TN_EXPLORE_LOG_GRANTS; i-- > 0;) {
        if (!is_alive(cluster, &grants[i])) { /* N8 */
            memmove(&grants[i], &grants[i + 1],
                    (TN_EXPLORE_LOG_GRANTS - 1 - i) * sizeof(grants[0]));
            grants[TN_EXPLORE_LOG_GRANTS - 1] = (struct tn__explore_log_grant){0};
            continue;
        }
        grants[i].id = 1; /* N10 */
        if (grants[i].slot <= cluster->nodes[grants[i].to - 1].committed) {
            grants[i].slot = 0; /* N9 */
        }
    }
}

void tn__explore_log_reads_normalise(const struct tn__explore_log *log,
                                     struct tn__explore_log_cluster *cluster)
{
    for (uint32_t i = 0; i < log->config.nodes; i++) {
        normalise_holder(log, cluster, i);
    }
    normalise_grants(cluster);
    for (uint32_t i = 0; i < log->config.nodes; i++) {
        struct tn__explore_log_holder *holder = &cluster->reads.holders[i];
        holder->asked = holder->asked != 0; /* N10 */
    }
    for (uint32_t i = 0; i < log->config.ballots; i++) { /* N12 */
        const struct tn__explore_log_ballot *attempt = &log->config.attempts[i];
        bool owned = cluster->reads.tenures[attempt->proposer].owned != 0;
        if (attempt->free == 0 && (attempt->token < cluster->reads.token ||
                                   (attempt->token == cluster->reads.token && !owned))) {
            cluster->used |= (uint8_t)(1U << i);
        }
    }
}

/* ---- What must hold -------------------------------------------------------------------------- */

static bool is_current(struct tn__log_current current, uint32_t applied)
{
    return NOW < current.until && applied >= current.slot;
}

bool tn__explore_log_reads_stale(const struct tn__explore_log *log,
                                 const struct tn__explore_log_cluster *cluster, uint32_t node)
{
    uint32_t committed = cluster->nodes[node].committed;
    bool owned = node < log->config.proposers && cluster->reads.tenures[node].owned != 0;
    if (committed == log->config.slots || cluster->decided[committed] == 0 ||
        (cluster->reads.holders[node].ballot == 0 && !owned)) {
        return false;
    }
    struct tn__explore_log_objects objects;
    tn__explore_log_unpack(log, cluster, node, &objects);
    struct tn__log_read_lease lease = lease_unpack(log, cluster, node);
    if (is_current(tn__log_read_lease_current(&lease, &objects.configurations), committed)) {
        return true;
    }
    if (!owned) {
        return false;
    }
    struct tn__explore_log_attempt attempt;
    tn__explore_log_attempt_unpack(log, cluster, node, &attempt);
    struct tn__log_leadership leadership = leadership_of(cluster, node, &attempt, &objects);
    return is_current(tn__log_leadership_current(&leadership), committed);
}

/* ---- For people ------------------------------------------------------------------------------ */

void tn__explore_log_reads_print(const struct tn__explore_log *log,
                                 const struct tn__explore_log_cluster *cluster,
                                 struct tn__text *text)
{
    for (uint32_t i = 0; i < log->config.proposers; i++) {
        const struct tn__explore_log_tenure *tenure = &cluster->reads.tenures[i];
        if (tenure->left != 0) {
            tn__text_add(text, " | %s %u ends in %u", tenure->owned != 0 ? "tenure" : "lost tenure",
                         cluster->reads.token, tenure->left);
        }
        for (uint32_t j = 0; j < log->config.nodes; j++) {
            if (tenure->until[j] != 0) {
                tn__text_add(text, ", n%u waits for n%u until %u", i + 1, j + 1, tenure->until[j]);
            }
        }
    }
    for (uint32_t i = 0; i < log->config.nodes; i++) {
        const struct tn__explore_log_holder *holder = &cluster->reads.holders[i];
        if (holder->ballot != 0) {
            tn__text_add(text, " | n%u READS under %u from slot %u for %u", i + 1, holder->ballot,
                         holder->slot, holder->left);
        }
        if (holder->asked != 0) {
            tn__text_add(text, " | n%u asked %u ago", i + 1, holder->age);
        }
    }
}

bool tn__explore_log_reads_print_event(uint32_t event, struct tn__text *text)
{
    uint32_t node = (event >> 8 & 0xffU) + 1;
    uint32_t ballot = event >> 16 & 0xffU;
    uint32_t argument = event >> 24;
    switch (event & 0xffU) {
    case TN_EXPLORE_LOG_MOMENT:
        tn__text_add(text, "a moment passes on the clocks");
        for (uint32_t i = 0; argument >> i != 0; i++) {
            if ((argument >> i & 1U) != 0) {
                tn__text_add(text, " n%u", i + 1);
            }
        }
        return true;
    case TN_EXPLORE_LOG_WINS:
        tn__text_add(text, "n%u wins tenure %u", node, argument);
        return true;
    case TN_EXPLORE_LOG_ASKS:
        tn__text_add(text, "n%u asks for a read lease", node);
        return true;
    case TN_EXPLORE_LOG_GRANTS_A:
        tn__text_add(text, "n%u grants n%u a read lease of %u", node, ballot, argument);
        return true;
    case TN_EXPLORE_LOG_TAKES:
        tn__text_add(text, "n%u takes the read lease%s", node,
                     argument > 1 ? " granted before" : "");
        return true;
    case TN_EXPLORE_LOG_LETS_GO:
        tn__text_add(text, "n%u, leader of %u, asks for the end of read leases", node, ballot);
        return true;
    case TN_EXPLORE_LOG_ENDS:
        tn__text_add(text, "n%u ends its read lease for the leader of %u", node, ballot);
        return true;
    case TN_EXPLORE_LOG_STRIKES:
        tn__text_add(text, "n%u learns that n%u has ended, under %u", node, argument + 1, ballot);
        return true;
    case TN_EXPLORE_LOG_RELEASES:
        tn__text_add(text, "n%u releases the group's lease", node);
        return true;
    default:
        return false;
    }
}
