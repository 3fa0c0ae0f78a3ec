/* Values that a member has accepted, and that were never chosen. They stay in its WAL, and no later
 * start may take them for committed ones. Random faults leave few of them, so UNCHOSEN makes many:
 *
 *   a leader's frames are lost, and it goes on proposing --> it receives nothing either
 *     --> the others have filled its first open slot, or have even dropped it --> it is back
 *
 * In the first case newer records replace the values, and in the second case a checkpoint does.
 * This file also tracks those records, because their loss uncovers the former values. */
#include "common/base/assert.h"
#include "sim/faults/faults_internal.h"
#include "sim/judges/log_judge.h"

static void begin_cut(void *context, uint64_t word);

static void plan_next_cut(struct tn__faults *faults)
{
    tn__faults_wake(faults, tn__faults_span(faults, faults->table->proposer_ns), begin_cut, 0);
}

static bool have_others_passed(const struct tn__faults *faults)
{
    const struct tn__faults_unchosen *unchosen = &faults->unchosen;
    uint64_t open =
        tn__world_log_status(faults->world, unchosen->leader, unchosen->group).committed + 1;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        const struct tn_log_status status = tn__world_log_status(faults->world, i, unchosen->group);
        if (i != unchosen->leader && status.committed != 0 &&
            (unchosen->awaits_checkpoint ? status.retained : status.committed) <= open) {
            return false;
        }
    }
    return true;
}

static void poll_cut(void *context, uint64_t word)
{
    struct tn__faults *faults = context;
    if (faults->network != TN_FAULT_UNCHOSEN) {
        plan_next_cut(faults);
    } else if (faults->world->now >= faults->network_end || have_others_passed(faults)) {
        tn__faults_network_end(faults, 0);
        plan_next_cut(faults);
    } else {
        for (uint32_t i = 0; i < faults->nodes_count; i++) {
            faults->cut[i] |= i != faults->unchosen.leader ? 1U << faults->unchosen.leader : 0;
        }
        tn__faults_wake_uncounted(faults, 10 * TN_MILLISECOND, poll_cut, word);
    }
}

static void begin_cut(void *context, uint64_t word)
{
    struct tn__faults *faults = context;
    if (faults->is_calm) {
        return;
    }
    uint32_t group = (uint32_t)tn__faults_below(faults, faults->shape->groups_count);
    uint32_t leader = 0;
    while (leader < faults->nodes_count &&
           tn__world_log_status(faults->world, leader, group).ready == 0) {
        leader++;
    }
    if (leader == faults->nodes_count || faults->network != TN_FAULTS_COUNT) {
        plan_next_cut(faults);
        return;
    }
    tn_time lease_ns = faults->table->proposer_ns;
    faults->unchosen.leader = leader;
    faults->unchosen.group = group;
    faults->unchosen.awaits_checkpoint = tn__faults_below(faults, 2) == 0;
    faults->network = TN_FAULT_UNCHOSEN;
    faults->network_end = faults->world->now + 2 * (lease_ns + faults->shape->log.election_ns);
    faults->cut[leader] = ((1U << faults->nodes_count) - 1) & ~(1U << leader);
    tn__faults_watch_connections(faults);
    tn__faults_wake(faults, 1 + tn__faults_below(faults, lease_ns), poll_cut, word);
}

void tn__faults_unchosen_begin(struct tn__faults *faults)
{
    if (tn__faults_has(faults, TN_FAULT_UNCHOSEN)) {
        plan_next_cut(faults);
    }
}

void tn__faults_unchosen_see(struct tn__faults *faults, const struct tn__sight *sight)
{
    if (sight->kind != TN_SIGHT_DURABLE || !tn__faults_has(faults, TN_FAULT_UNCHOSEN)) {
        return;
    }
    for (uint32_t i = 0; i < sight->entries_count; i++) {
        const struct tn_log_entry *entry = &sight->entries[i];
        const struct tn__stored_value value = {entry->slot, tn__log_value_digest(&entry->value)};
        struct tn__stored_value *former =
            &faults->unchosen.stored[sight->process][sight->group][entry->slot % TN__STORED_SLOTS];
        if (i + 1 == sight->entries_count && former->slot == value.slot &&
            former->digest != value.digest) {
            tn_maybe(tn__wal_locate(faults->world->processes[sight->process].wal, sight->key,
                                    entry->slot,
                                    &faults->unchosen.replacing[sight->process]) == TN_OK);
        }
        *former = value;
    }
}
