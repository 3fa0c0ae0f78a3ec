/* Implements lease_times.h in the lease protocol's state machine. */
#include "paxos/lease/lease_times.h"

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "common/base/random.h"
#include "paxos/lease/lease_machine.h"
#include "paxos/lease/quorum.h"

/*
 * Adapt one of the acceptor's waiting periods, so that it outlasts a lease of the duration
 * `proposer_ns` (Q1). The period is either how long the acceptor keeps a granted lease, or how long
 * it must not vote after a restart. `own` is that period in this node's configuration.
 *
 * The result is the safe minimum for `proposer_ns`, plus a margin. The margin is the amount by
 * which `own` exceeds the safe minimum for the configured lease duration.
 */
static tn_time outlasting(const struct tn_lease *lease, const struct tn__lease_table *table,
                          tn_time own, tn_time proposer_ns)
{
    if (proposer_ns == table->asked.proposer_ns) {
        return own;
    }
    tn_time least = tn_lease_exclusion_ns(table->asked.proposer_ns, lease->drift_ppm);
    tn_time margin = own > least ? own - least : 0;
    return tn__smaller(tn_lease_exclusion_ns(proposer_ns, lease->drift_ppm) + margin,
                       2 * TN_DURATION_NS_MAX);
}

static tn_time in_proportion(const struct tn__lease_table *table, tn_time own, tn_time proposer_ns)
{
    tn__u128 scaled = (tn__u128)own * proposer_ns / table->asked.proposer_ns;
    return scaled < 365 * TN_DURATION_NS_MAX ? tn__larger((tn_time)scaled, 1)
                                             : 365 * TN_DURATION_NS_MAX;
}

void tn__lease_name_times(struct tn_lease *lease)
{
    tn_assert(lease->writes == 0);
    lease->names_times = 1;
}

void tn__lease_use_time(struct tn_lease *lease, uint32_t index, tn_time proposer_ns, tn_time now)
{
    tn_assert(lease->names_times != 0 && lease->ceiling.enabled != 0);
    tn_assert(index < lease->tables_count && proposer_ns >= TN_DURATION_NS_MIN);
    struct tn__lease_table *table = tn__lease_table_at(lease, index);
    const struct tn_lease_table_options *asked = &table->asked;
    struct tn_lease_table_options *used = &table->options;
    /* A node writes its state to disk before it first tries to acquire a lease (F1). So without a
     * write, it holds no lease that the new duration could shorten. */
    if (lease->writes != 0) {
        /* Leases that this node acquires or renews from here on expire no earlier than `horizon`.
         * So a renewal with a shorter duration cannot shorten a lease that it already holds
         * (Q4). */
        table->horizon = now + tn__lease_table_attempt_ns(table, now);
    }
    used->proposer_ns = proposer_ns;
    used->acceptor_ns = outlasting(lease, table, asked->acceptor_ns, proposer_ns);
    used->restart_wait_ns = outlasting(lease, table, asked->restart_wait_ns, proposer_ns);
    used->renew_ns = in_proportion(table, asked->renew_ns, proposer_ns);
    used->resend_ns = in_proportion(table, asked->resend_ns, proposer_ns);
    used->back_off_ns = in_proportion(table, asked->back_off_ns, proposer_ns);
    used->hand_over_ns = in_proportion(table, asked->hand_over_ns, proposer_ns);
    tn__restart_wait_need(&table->wait, tn__larger(asked->restart_wait_ns, used->restart_wait_ns),
                          now);
}

const struct tn_lease_table_options *tn__lease_asked(const struct tn_lease *lease, uint32_t table)
{
    tn_assert(table < lease->tables_count);
    return &tn__lease_table_at(lease, table)->asked;
}

const struct tn_lease_table_options *tn__lease_used(const struct tn_lease *lease, uint32_t table)
{
    tn_assert(table < lease->tables_count);
    return &tn__lease_table_at(lease, table)->options;
}

void tn__lease_allow_stretching(struct tn_lease *lease, tn__stretch_filter *may_stretch,
                                const void *context)
{
    tn_assert(lease->names_times != 0 && lease->round_trips != NULL);
    lease->may_stretch = may_stretch;
    lease->stretch_context = context;
}

void tn__lease_note_pause(struct tn_lease *lease, tn_time pause_ns, tn_time now)
{
    for (uint32_t i = 0; i < lease->tables_count; i++) {
        struct tn__lease_table *table = tn__lease_table_at(lease, i);
        tn__lease_stretch_paused(&table->stretch, pause_ns, table->options.proposer_ns, now);
    }
}

tn_time tn__lease_viewed_time(const struct tn_lease *lease, const struct tn_lease_view *view)
{
    const struct tn__lease_table *table = tn__lease_table_at(lease, view->table);
    uint32_t slot =
        tn__lease_table_find(table, tn__lease_table_key(table, view->name, view->name_bytes));
    bool is_long = view->node != 0 && tn__lease_table_name(table, slot)->is_long != 0;
    tn_time used = table->options.proposer_ns;
    return is_long ? tn__lease_stretched_ns(used) : used;
}

bool tn__lease_is_stretched(const struct tn_lease *lease, const struct tn_notice *notice)
{
    const struct tn__lease_table *table = tn__lease_table_at(lease, notice->table);
    uint32_t slot =
        tn__lease_table_find(table, tn__lease_table_key(table, notice->name, notice->name_bytes));
    const struct tn__lease_contender *contender =
        slot != TN__SLOT_NONE ? tn__lease_table_contender(table, tn__lease_table_name(table, slot))
                              : NULL;
    return contender != NULL && contender->proposer.lease_deadline != 0 &&
           contender->is_stretched != 0;
}

tn_time tn__lease_fallback_at(const struct tn__lease_table *table,
                              const struct tn__lease_contender *contender)
{
    const struct tn__lease_proposer *proposer = &contender->proposer;
    tn_time used = table->options.proposer_ns;
    if (proposer->lease_deadline != 0) {
        return proposer->lease_deadline - tn__smaller(proposer->lease_deadline, used);
    }
    /* No lease is at stake, and a usual one might lapse at once. So the writes get a lease time. */
    return contender->is_stretched != 0
               ? proposer->attempt_deadline - (tn__lease_stretched_ns(used) - used)
               : 0;
}

bool tn__lease_fall_back(const struct tn__lease_turn *turn, uint32_t table,
                         struct tn__lease_contender *contender, bool is_overdue)
{
    const struct tn_lease *lease = turn->lease;
    const struct tn__lease_table *names = tn__lease_table_at(lease, table);
    struct tn__lease_proposer *proposer = &contender->proposer;
    tn_member_set withheld = contender->withheld & ~(tn_member_set)proposer->accepted;
    if (proposer->phase != TN__LEASE_ACCEPTING || contender->is_stretched == 0 || withheld == 0 ||
        turn->now < tn__lease_fallback_at(names, contender) ||
        turn->now >= proposer->attempt_deadline) {
        return false;
    }
    tn_member_set answered = withheld | proposer->accepted;
    tn_member_set lost = withheld | proposer->refused;
    for (tn_member_set left = proposer->voters & ~answered; left != 0; left &= left - 1) {
        uint32_t member = (uint32_t)__builtin_ctz(left);
        bool is_connected = member == lease->self || lease->round_trips->to[member].samples_count;
        lost |= is_overdue || !is_connected ? tn__member_bit(member) : 0;
    }
    if (!tn__quorum_reached(answered, proposer->voters) ||
        !tn__quorum_ruled_out(lost, proposer->voters)) {
        return false;
    }
    tn__lease_proposer_shorten(proposer, turn->now + tn__lease_table_attempt_ns(names, turn->now));
    contender->is_stretched = 0;
    return true;
}

tn_time tn__lease_chosen_time(const struct tn__lease_table *table,
                              const struct tn__lease_contender *contender)
{
    tn_time used = table->options.proposer_ns;
    return contender->is_stretched != 0 ? tn__lease_stretched_ns(used) : used;
}

tn_time tn__lease_choose_time(const struct tn__lease_turn *turn, uint32_t table,
                              struct tn__lease_contender *contender)
{
    const struct tn_lease *lease = turn->lease;
    struct tn__lease_table *names = tn__lease_table_at(lease, table);
    const struct tn__lease_spelling *name = tn__lease_table_spelling(names, contender->name);
    contender->is_stretched =
        contender->turn == TN_TURN_NONE && lease->may_stretch != NULL &&
        tn__lease_stretch_update(&names->stretch, lease->round_trips, lease->change.newest.voters,
                                 lease->self, names->options.proposer_ns, turn->now) &&
        lease->may_stretch(lease->stretch_context, table, name->bytes, name->bytes_count);
    tn_time length = tn__larger(tn__lease_chosen_time(names, contender),
                                tn__lease_table_attempt_ns(names, turn->now));
    if (contender->is_stretched != 0) {
        names->stretched_end = tn__larger(names->stretched_end, turn->now + length);
    }
    tn_time held_until = tn__larger(contender->proposer.lease_deadline, turn->now);
    return tn__larger(length, held_until - turn->now); /* Q4 */
}

void tn__lease_expect_time(struct tn__lease_turn *turn, const struct tn_message *prepare)
{
    tn_time used = tn__lease_table_at(turn->lease, prepare->table)->options.proposer_ns;
    if (prepare->remaining > used && prepare->remaining <= TN_DURATION_NS_MAX) {
        (void)tn__lease_hold_time(turn, prepare);
    }
}

tn_time tn__lease_named_time(const struct tn__lease_turn *turn, uint32_t table, tn_time deadline)
{
    tn_time used = tn__lease_table_at(turn->lease, table)->options.proposer_ns;
    tn_assert(turn->now < deadline);
    return turn->lease->names_times != 0 ? tn__larger(used, deadline - turn->now) : 0;
}

tn_time tn__lease_hold_time(struct tn__lease_turn *turn, const struct tn_message *accept)
{
    struct tn_lease *lease = turn->lease;
    struct tn__lease_table *table = tn__lease_table_at(lease, accept->table);
    const struct tn_lease_table_options *asked = &table->asked;
    if (lease->names_times == 0) {
        return asked->acceptor_ns;
    }
    tn_time named = accept->remaining != 0 ? accept->remaining : asked->proposer_ns;
    tn_time needed = outlasting(lease, table, asked->restart_wait_ns, named);
    bool has_file = lease->ceiling.enabled != 0;
    if (has_file ? tn__restart_wait_covers(&table->wait, needed, turn->now)
                 : needed <= table->wait.least) {
        return outlasting(lease, table, asked->acceptor_ns, named);
    }
    if (has_file && table->wait.write == 0) {
        (void)tn__lease_write_words(turn, lease->ceiling.pending);
    }
    lease->counters.waiting++;
    return 0;
}
