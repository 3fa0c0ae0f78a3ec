/* Looking into the machine: owners, load, its counters, and the check of everything. */
#include <string.h>

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "common/node_base/sizes.h"
#include "paxos/lease/lease_machine.h"
#include "paxos/lease/lease_view.h"
#include "paxos/lease/quorum.h"

static bool owns(const struct tn__lease_table *table, const struct tn__lease_contender *contender,
                 tn_time now)
{
    if (contender == NULL || !tn__lease_proposer_holds(&contender->proposer, now)) {
        return false;
    }
    if (contender->place == TN__CONTENDER_LEAVING && now >= contender->wake) {
        return false;
    }
    return contender->proposer.lease_deadline > table->forsaken;
}

static void view_of(const struct tn_lease *lease, uint32_t table_index, uint32_t slot, tn_time now,
                    struct tn_lease_view *view)
{
    const struct tn__lease_table *table = tn__lease_table_at(lease, table_index);
    const struct tn__lease_name *name = tn__lease_table_name(table, slot);
    const struct tn__lease_spelling *spelling = tn__lease_table_spelling(table, slot);
    const struct tn__lease_contender *contender = tn__lease_table_contender(table, name);
    const struct tn__lease_learner *learner = tn__lease_table_learner(table, slot);

    view->table = (uint8_t)table_index;
    view->name_bytes = spelling->bytes_count;
    memcpy(view->name, spelling->bytes, spelling->bytes_count);
    view->wanted = contender != NULL && contender->wanted != 0;
    if (contender != NULL) {
        view->epoch = contender->epoch;
    }
    if (owns(table, contender, now)) {
        view->owned = 1;
        view->certain = 1;
        view->node = tn__lease_self(lease);
        view->ballot = contender->proposer.active;
        view->token = contender->proposer.token;
        view->leaving = contender->place == TN__CONTENDER_LEAVING;
        view->deadline = view->leaving ? contender->wake : contender->proposer.lease_deadline;
        view->remaining = view->deadline - now;
        tn_assert(view->remaining > 0);
        tn_assert(tn_ballot_node(view->ballot) == view->node);
    } else if (learner != NULL && tn__lease_learner_knows(learner, now)) {
        view->node = tn_ballot_node(learner->lease); /* L1: a hint */
        view->ballot = learner->lease;
        view->token = learner->token;
        view->remaining = learner->until - now;
    } else if (tn__lease_acceptor_is_live(&name->acceptor, now) &&
               tn_ballot_node(name->acceptor.accepted) != tn__lease_self(lease)) {
        view->node = tn_ballot_node(name->acceptor.accepted); /* a hint: accepted, maybe not won */
        view->ballot = name->acceptor.accepted;
        view->remaining = name->acceptor.deadline - now;
    } else if (learner != NULL && now < tn__lease_table_hint_end(table, slot)) {
        /* The tenure may be over, so there is no token. But a slow owner may be about to renew. */
        view->node = tn_ballot_node(learner->lease);
        view->ballot = learner->lease;
        view->remaining = tn__lease_table_hint_end(table, slot) - now;
    }
}

int tn__own_lease_who(const struct tn_lease *lease, uint32_t table_index, const char *name,
                      uint32_t name_bytes, tn_time now, struct tn_lease_view *view)
{
    memset(view, 0, sizeof(*view));
    if (table_index >= lease->tables_count || name_bytes < 1 || name_bytes > TN_NAME_BYTES_MAX) {
        return TN_ERROR_NOT_FOUND;
    }
    view->table = (uint8_t)table_index;
    view->name_bytes = (uint8_t)name_bytes;
    memcpy(view->name, name, name_bytes);
    const struct tn__lease_table *table = tn__lease_table_at(lease, table_index);
    uint32_t slot = tn__lease_table_find(table, tn__lease_table_key(table, name, name_bytes));
    if (slot == TN__SLOT_NONE) {
        return TN_ERROR_NOT_FOUND;
    }
    view_of(lease, table_index, slot, now, view);
    return TN_OK;
}

bool tn__lease_would_return(const struct tn_lease *lease, const struct tn_request *request,
                            bool wins_ties)
{
    const struct tn__lease_table *table = tn__lease_table_at(lease, request->table);
    uint32_t slot =
        tn__lease_table_find(table, tn__lease_table_key(table, request->name, request->name_bytes));
    const struct tn__lease_contender *contender =
        slot == TN__SLOT_NONE ? NULL
                              : tn__lease_table_contender(table, tn__lease_table_name(table, slot));
    bool has_successor = false;
    for (uint32_t i = 0; contender != NULL && i < lease->members_count; i++) {
        bool may_succeed = request->successor != 0 ? lease->members[i] == request->successor
                                                   : (contender->waiting & tn__member_bit(i)) != 0;
        bool keeps_name = contender->priorities[i] < contender->priority ||
                          (contender->priorities[i] == contender->priority && !wins_ties);
        if (may_succeed && keeps_name) {
            return false;
        }
        has_successor = has_successor || may_succeed;
    }
    return has_successor;
}

bool tn__lease_is_full(const struct tn_lease *lease, uint32_t table_index)
{
    const struct tn__lease_table *table = tn__lease_table_at(lease, table_index);
    return table->names_count == table->options.names_max &&
           tn__index_list_first(&table->released) == TN__INDEX_NONE;
}

uint32_t tn__lease_slots(const struct tn_lease *lease, uint32_t table_index)
{
    return table_index < lease->tables_count ? tn__lease_table_at(lease, table_index)->names_used
                                             : 0;
}

static bool view_next_name(const struct tn_lease *lease, uint32_t table_index, uint32_t *cursor,
                           uint32_t end, tn_time now, struct tn_lease_view *view)
{
    if (table_index >= lease->tables_count) {
        return false;
    }
    const struct tn__lease_table *table = tn__lease_table_at(lease, table_index);
    end = end < table->names_used ? end : table->names_used;
    while (*cursor < end) {
        uint32_t slot = (*cursor)++;
        if (tn__lease_table_spelling(table, slot)->bytes_count != 0) {
            memset(view, 0, sizeof(*view));
            view_of(lease, table_index, slot, now, view);
            return true;
        }
    }
    return false;
}

bool tn__own_lease_next(const struct tn_lease *lease, uint32_t table_index, uint32_t *cursor,
                        tn_time now, struct tn_lease_view *view)
{
    return view_next_name(lease, table_index, cursor, UINT32_MAX, now, view);
}

bool tn__lease_next_before(const struct tn_lease *lease, uint32_t table_index, uint32_t *cursor,
                           uint32_t end, tn_time now, struct tn_lease_view *view)
{
    while (view_next_name(lease, table_index, cursor, end, now, view)) {
        if (!tn__lease_table_is_released(tn__lease_table_at(lease, table_index), *cursor - 1)) {
            return true;
        }
    }
    return false;
}

void tn__own_lease_counters(const struct tn_lease *lease, struct tn_lease_counters *counters)
{
    *counters = lease->counters;
}

void tn__own_lease_status(const struct tn_lease *lease, tn_time now, struct tn_lease_status *status)
{
    memset(status, 0, sizeof(*status));
    status->restart_word = lease->restart_word;
    status->counter = lease->counter_seen;
    status->ceiling = lease->ceiling.durable;
    status->configuration = lease->voter.version;
    status->newest = lease->change.newest.version;
    status->voters = lease->change.newest.voters;
    status->members_count = lease->members_count;
    status->self = lease->self;
    status->ceiling_failed = lease->ceiling.retry_at != 0;
    memcpy(status->members, lease->members, sizeof(status->members));
    for (uint32_t i = 0; i < lease->tables_count; i++) {
        const struct tn__lease_table *table = tn__lease_table_at(lease, i);
        status->names_count += table->names_count;
        status->table_names[i] = table->names_count;
        status->owned_count += table->owned_count;
        if (table->restart_wait_end > now && table->restart_wait_end > status->restart_wait_end) {
            status->restart_wait_end = table->restart_wait_end;
        }
    }
}

uint32_t tn__lease_tables_count(const struct tn_lease *lease)
{
    return lease->tables_count;
}

bool tn__lease_is_announced(const struct tn_lease *lease, uint32_t table)
{
    tn_assert(table < lease->tables_count);
    return tn__lease_table_at(lease, table)->options.observe != TN_OBSERVE_OWNER;
}

tn_time tn__lease_restart_wait_end(const struct tn_lease *lease, uint32_t table)
{
    tn_assert(table < lease->tables_count);
    return tn__lease_table_at(lease, table)->restart_wait_end;
}

tn_time tn__lease_longest_restart_wait(const struct tn_lease *lease)
{
    tn_time longest = 0;
    for (uint32_t i = 0; i < lease->tables_count; i++) {
        longest = tn__larger(longest, tn__lease_table_at(lease, i)->wait.named);
    }
    return longest;
}

void tn_lease_check(const struct tn_lease *lease, tn_time now)
{
    tn_assert(lease->members_count >= 1 && lease->members_count <= TN_MEMBERS_MAX);
    tn_assert(lease->self < lease->members_count);
    tn_assert(lease->restart_word != 0 && lease->restart_word != UINT64_MAX);
    tn__voter_check(&lease->voter);
    tn__voter_change_check(&lease->change);
    tn__ceiling_check(&lease->ceiling);
    for (uint32_t i = 0; i < lease->tables_count; i++) {
        const struct tn__lease_table *table = tn__lease_table_at(lease, i);
        tn__lease_table_check(table);
        tn__restart_wait_check(&table->wait);
        if (now < table->restart_wait_end) { /* inv.L5: nothing promised, nothing granted */
            for (uint32_t slot = 0; slot < table->names_used; slot++) {
                const struct tn__lease_acceptor *acceptor =
                    &tn__lease_table_name(table, slot)->acceptor;
                tn_assert(acceptor->deadline == 0);
                tn_assert(tn_ballot_compare(acceptor->promised, lease->floor) <= 0);
            }
        }
    }
}

bool tn__lease_keep_deadline(const struct tn_lease *lease, tn_time now, struct tn_request *release)
{
    struct tn_lease_view view;
    if (tn__own_lease_who(lease, release->table, release->name, release->name_bytes, now, &view) ==
            TN_OK &&
        view.deadline > release->not_before) {
        release->not_before = view.deadline;
    }
    return view.wanted != 0;
}

bool tn__lease_may_be_granted(const struct tn_lease *lease, const char *name, uint32_t name_bytes,
                              tn_time now)
{
    for (uint32_t i = 0; i < lease->tables_count; i++) {
        const struct tn__lease_table *table = tn__lease_table_at(lease, i);
        uint32_t slot = tn__lease_table_find(table, tn__lease_table_key(table, name, name_bytes));
        if (now < table->restart_wait_end ||
            (slot != TN__SLOT_NONE &&
             tn__lease_acceptor_is_live(&tn__lease_table_name(table, slot)->acceptor, now))) {
            return true;
        }
    }
    return false;
}
