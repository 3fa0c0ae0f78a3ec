/* See replica_compare.h. */
#include "node/replica/compare/replica_compare.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/node_base/crc32c.h"
#include "common/base/numbers.h"
#include "paxos/lease/quorum.h"
#include "node/replica/compare/findings.h"
#include "node/replica/members/replica_placements.h"
#include "node/replica/peers/replica_status.h"

/* Between two polls, while a proposal or a finding depends on something that sends no event. */
#define COMPARE_POLL_NS (250 * TN_MILLISECOND)

/* The first pause between two proposals, and how often it doubles. */
#define COMPARE_RETRY_NS TN_SECOND
#define COMPARE_DOUBLINGS_MAX 6U

/* A comparison stays open for so long after a digest, plus this multiple of its duration. */
#define COMPARE_PATIENCE_NS (2 * TN_SECOND)
#define COMPARE_PATIENCE_FACTOR 4U

/* A member does not know when the last comparison before its start was. Without this bound, a
 * cluster that restarts daily would never compare. */
#define COMPARE_FIRST_NS (3600 * TN_SECOND)

static void poll_comparison_at(struct tn__state_check *check, tn_time when)
{
    if (when != TN_TIME_NEVER && (check->poll_at == 0 || when < check->poll_at)) {
        check->poll_at = tn__larger(when, 1);
    }
}

/* The first entry of a comparison of these members, without the witnesses. */
static struct tn__digests name_full_members(const struct tn__replica_group *group,
                                            tn_member_set members, tn_member_set voters,
                                            uint32_t version)
{
    const struct tn__frames_options *options = &group->replica->frames.options;
    const struct tn__roster *roster = &group->replica->members.roster;
    struct tn__digests named = {.roster_version = roster->version,
                                .machines = group->executor->digest.machines};
    for (uint32_t place = 0; place < options->members_count && place < TN_MEMBERS_MAX; place++) {
        if ((members & ~roster->witnesses & tn__member_bit(place)) != 0 &&
            options->members[place] != 0 && tn__members_means(roster, place, version) &&
            !tn__placement_excludes(&group->placement, place)) {
            named.voters |= (voters >> place & 1U) << named.count;
            named.ids[named.count++] = options->members[place];
        }
    }
    return named;
}

/* Also those that the log's configuration does not have yet. */
static struct tn__digests all_full_members(const struct tn__replica_group *group)
{
    return name_full_members(group, UINT32_MAX, 0, UINT32_MAX);
}

/* The executor's result for the present comparison. False: there is none. */
static bool read_own_digest(const struct tn__executor *executor, uint64_t *value, int *error)
{
    uint64_t slot = executor->check.digests.slot;
    bool was_there = slot != 0 && atomic_load(&executor->digest.slot) == slot;
    *value = atomic_load(&executor->digest.value);
    *error = atomic_load(&executor->digest.error);
    return was_there && atomic_load(&executor->digest.slot) == slot;
}

/* ---- Times ----------------------------------------------------------------------------------- */

static tn_time comparison_settles_at(const struct tn__replica_group *group)
{
    const struct tn__frames *frames = &group->replica->frames;
    const struct tn__state_check *check = &group->executor->check;
    tn_member_set awaited = tn__digests_member(&check->digests, group->executor->options.node);
    if (atomic_load(&group->executor->digest.is_computing)) {
        return group->replica->now + COMPARE_POLL_NS;
    }
    for (uint32_t place = 0; place < frames->options.members_count; place++) {
        if ((frames->connected[TN_CHANNEL_CONTROL] & tn__member_bit(place)) != 0) {
            awaited |= tn__digests_member(&check->digests, frames->options.members[place]);
        }
    }
    if ((awaited & ~check->digests.known) == 0) {
        return check->changed_at;
    }
    return check->changed_at + COMPARE_PATIENCE_NS +
           COMPARE_PATIENCE_FACTOR * (check->changed_at - check->begun_at);
}

static tn_time comparison_due_at(const struct tn__replica_group *group)
{
    const struct tn__state_check *check = &group->executor->check;
    const struct tn__roster *roster = &group->replica->members.roster;
    tn_time period = group->executor->options.compare_every_ns;
    uint32_t self = tn__replica_self(group->replica);
    if (check->requested > check->digests.slot) {
        return 0;
    }
    if (period == 0 || period > TN_TIME_NEVER / 4) {
        return TN_TIME_NEVER;
    }
    if (check->was_empty &&
        (!tn__members_means(roster, self, roster->founded) || group->placement.version != 0)) {
        return 0;
    }
    tn_time stagger = self * tn__smaller(period / 8, COMPARE_RETRY_NS);
    return check->digests.slot > group->executor->options.committed
               ? check->changed_at + period + stagger
               : check->opened_at + tn__smaller(period, COMPARE_FIRST_NS) + stagger;
}

/* ---- Proposing ------------------------------------------------------------------------------- */

static bool may_propose_digests(struct tn__replica_group *group, const struct tn_log_status *status)
{
    const struct tn__replica *replica = group->replica;
    struct tn__state_check *check = &group->executor->check;
    if (replica->now < check->propose_at || replica->disk != TN_LOG_DISK_SOUND ||
        group->proposals->refusal != TN_OK ||
        (status->mode == TN_LOG_MODE_LEASED && status->leader == 0)) {
        return false;
    }
    if (check->awaited == 0) {
        check->awaited = tn__larger(status->committed, status->ahead);
    }
    return group->applied >= check->awaited;
}

static void propose_digests(struct tn__replica_group *group, const struct tn__digests *digests)
{
    struct tn__replica *replica = group->replica;
    struct tn__state_check *check = &group->executor->check;
    const struct tn__frames_options *options = &replica->frames.options;
    if (check->tries > 0) { /* the former proposal may still wait for a slot */
        struct tn_log_event cancel = {.kind = TN_LOG_EVENT_CANCEL, .number = check->proposal};
        tn__replica_event(replica, group, &cancel);
    }
    const struct tn__log_envelope envelope = {.machine = TN_MACHINE_DIGESTS,
                                              .node = options->members[options->self],
                                              .level = (uint16_t)tn__replica_level(replica),
                                              .restart_word = options->restart_word,
                                              .number = group->proposals->numbers + 1};
    uint8_t bytes[TN_ENVELOPE_BYTES_MIN + TN_DIGESTS_BYTES_MAX];
    tn__log_envelope_write(&envelope, bytes);
    uint32_t length =
        TN_ENVELOPE_BYTES_MIN + tn__digests_write(digests, bytes + TN_ENVELOPE_BYTES_MIN);
    const struct tn_log_value value = {
        .handle = tn__payload_give(options->memory, group->held, bytes, length),
        .bytes = length,
        .digest = tn__crc32c(0, bytes, length),
        .kind = TN_LOG_VALUE_PAYLOAD};
    if (value.handle == 0) {
        return; /* the next poll tries again */
    }
    check->propose_at =
        replica->now + (COMPARE_RETRY_NS << tn__smaller(check->tries, COMPARE_DOUBLINGS_MAX));
    check->tries += 1;
    check->awaited = 0;
    check->proposal = envelope.number;
    tn__replica_propose_value(group, &value);
}

/* Find what the log lacks of the present comparison. False: nothing. */
static bool find_unreported(const struct tn__executor *executor, struct tn__digests *entry)
{
    uint64_t value;
    int error;
    *entry = executor->check.digests;
    if (read_own_digest(executor, &value, &error) && error == TN_OK &&
        tn__digests_add(entry, executor->options.node, value)) {
        return true;
    }
    const struct tn__digests_verdict verdict = tn__digests_verdict(entry);
    return verdict.has_winner && (verdict.differing & ~executor->check.shown) != 0;
}

/* Returns when to call it again. */
static tn_time propose_next_digests(struct tn__replica_group *group)
{
    struct tn__executor *executor = group->executor;
    tn_time now = group->replica->now;
    struct tn__digests entry;
    struct tn_log_status status;
    tn_log_status(group->log, now, &status);
    if (!find_unreported(executor, &entry)) {
        tn_time due_at = tn__larger(comparison_due_at(group), comparison_settles_at(group));
        if (due_at > now) {
            executor->check.tries = 0;
            executor->check.propose_at = executor->check.awaited = 0;
            return due_at;
        }
        entry = name_full_members(group, status.voters | status.learners, status.voters,
                                  status.configuration);
    }
    if (entry.count < 2 || tn__digests_member(&entry, executor->options.node) == 0) {
        return now + COMPARE_RETRY_NS;
    }
    if (may_propose_digests(group, &status)) {
        propose_digests(group, &entry);
    }
    return tn__larger(executor->check.propose_at, now + COMPARE_POLL_NS);
}

/* ---- Reporting ------------------------------------------------------------------------------- */

/* Two digests that differ are not reported while a third one may decide. Nor are comparisons that
 * a restart replays, as a later one may clear them. Returns when to call it again. */
static tn_time report_findings(struct tn__replica_group *group)
{
    struct tn__executor *executor = group->executor;
    struct tn__state_check *check = &executor->check;
    tn_time now = group->replica->now;
    struct tn_comparison findings = check->findings;
    uint64_t value;
    int error;
    if (check->digests.slot == 0) {
        return TN_TIME_NEVER;
    }
    if (group->applied < executor->options.committed &&
        tn__executor_halted(executor) == TN_HALT_NONE) {
        return now + COMPARE_POLL_NS;
    }
    bool is_open = now < comparison_settles_at(group) &&
                   check->reported.slot != check->digests.slot &&
                   tn__digests_verdict(&check->digests).kind != TN_COMPARISON_MINORITY;
    if (!is_open) {
        tn__findings_add(&findings, &check->digests);
        findings.error = read_own_digest(executor, &value, &error) ? error : TN_OK;
    } else if (findings.differing_count == 0 || findings.slot == check->reported.slot) {
        findings = check->reported;
    }
    const struct tn__digests members = all_full_members(group);
    tn__findings_keep(&findings, &members);
    findings.differs_here = tn__findings_name(&findings, executor->options.node);
    if (memcmp(&findings, &check->reported, sizeof(findings)) != 0) {
        check->reported = findings;
        if (executor->options.compared != NULL) {
            executor->options.compared(executor->options.leader_context, &findings);
        }
    }
    return is_open || findings.differing_count > 0 ? now + COMPARE_POLL_NS : TN_TIME_NEVER;
}

/* ---- Events ---------------------------------------------------------------------------------- */

void tn__replica_compare_open(struct tn__replica_group *group)
{
    struct tn__executor *executor = group->executor;
    uint32_t sum = 0;
    for (uint32_t i = 0; i < executor->options.machines_count; i++) {
        if (executor->machines[i].digest != NULL) {
            uint8_t id[4];
            tn__put_u32(id, executor->machines[i].id);
            sum += tn__crc32c(0, id, sizeof(id));
            executor->digest.machines = sum | 1U;
        }
    }
    if (executor->digest.machines != 0) {
        executor->digest.founded = group->replica->members.roster.founded;
        executor->check.opened_at = group->replica->now;
        executor->check.was_empty = executor->options.committed == 0;
        poll_comparison_at(&executor->check, comparison_due_at(group));
    }
}

void tn__replica_compare_entry(void *context, const struct tn_log_entry *entry)
{
    struct tn__replica_group *group = context;
    struct tn__state_check *check = &group->executor->check;
    const uint8_t *bytes = tn__payload_bytes(entry->value.handle);
    struct tn__log_envelope envelope;
    struct tn__digests digests;
    uint32_t lead = tn__log_envelope_read(&envelope, bytes, entry->value.bytes);
    bool is_read = tn__digests_read(&digests, entry->slot, bytes + lead, entry->value.bytes - lead);
    tn_assert(is_read); /* the executor has read it */
    if (digests.slot > check->digests.slot) {
        tn__findings_add(&check->findings, &check->digests);
        check->begun_at = group->replica->now;
        check->shown = check->tries = 0;
        check->propose_at = 0;
    }
    if (tn__digests_merge(&check->digests, &digests)) {
        check->changed_at = group->replica->now;
    }
    const struct tn__digests_verdict verdict = tn__digests_verdict(&digests);
    if (digests.slot == check->digests.slot && verdict.has_winner) {
        check->shown |= verdict.differing;
    }
    if (envelope.node == group->executor->options.node && envelope.number == check->proposal) {
        check->tries = 0;
        check->propose_at = 0;
    }
    poll_comparison_at(check, group->replica->now);
}

void tn__replica_compare_executed(struct tn__replica_group *group)
{
    struct tn__executor *executor = group->executor;
    struct tn__state_check *check = &executor->check;
    if (executor->digest.machines == 0) {
        return;
    }
    uint64_t slot = atomic_load(&executor->digest.slot);
    if (slot > check->own_slot) {
        check->own_slot = slot;
        check->was_empty = false;
        poll_comparison_at(check, group->replica->now);
    }
    /* A new member may learn only now that the group has members of its own. */
    if ((check->was_empty && comparison_due_at(group) == 0) ||
        atomic_load(&executor->digest.file_error) != TN_OK) {
        poll_comparison_at(check, group->replica->now + COMPARE_POLL_NS);
    }
}

void tn__replica_compare_poll(struct tn__replica_group *group)
{
    struct tn__executor *executor = group->executor;
    struct tn__state_check *check = &executor->check;
    check->poll_at = 0;
    if (tn__executor_halted(executor) == TN_HALT_NONE) {
        poll_comparison_at(check, propose_next_digests(group));
    } else if (atomic_load(&executor->digest.file_error) != TN_OK) {
        atomic_store(&executor->digest.is_file_due, true);
        tn__replica_wake_executor(group, true);
    }
    poll_comparison_at(check, report_findings(group));
}

int tn__replica_compare(struct tn__replica *replica, uint32_t key, tn_time now, uint64_t *after)
{
    struct tn__replica_group *group = tn__replica_here(replica, key);
    struct tn_log_status status;
    if (group == NULL || group->executor == NULL) {
        return TN_ERROR_CLOSED;
    }
    if (group->proposals->refusal != TN_OK) {
        return group->proposals->refusal;
    }
    if (group->executor->digest.machines == 0) {
        return TN_ERROR_INVALID;
    }
    if (all_full_members(group).count < 2) {
        return TN_ERROR_NOT_FOUND;
    }
    tn_log_status(group->log, now, &status);
    *after = tn__larger(status.committed, status.ahead);
    group->executor->check.requested = *after + 1;
    poll_comparison_at(&group->executor->check, now);
    tn__replica_follow(replica, group);
    return TN_OK;
}
