/* What the embedding program asks for: acquire, re-open, release, drop, hand over, forsake.
 *
 * A request never fails loudly: what cannot be done now is told by a notice (a table that is full),
 * and a request about a name this node does not contend for changes nothing. */
#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "paxos/lease/lease_locks.h"
#include "paxos/lease/lease_machine.h"
#include "paxos/lease/lease_refusals.h"
#include "paxos/lease/lease_turns.h"
#include "paxos/lease/lease_waits.h"
#include "paxos/lease/quorum.h"

static bool request_names_one(const struct tn_request *request)
{
    return request->kind >= TN_REQUEST_ACQUIRE && request->kind <= TN_REQUEST_GIVE;
}

static uint64_t requested_tag(const struct tn__lease_turn *turn, const struct tn_request *request)
{
    return turn->lease->uses_tags != 0 ? tn__request_tag(request) : 0;
}

static uint32_t find_slot(struct tn__lease_turn *turn, const struct tn_request *request, bool add)
{
    struct tn__lease_table *table = tn__lease_table_at(turn->lease, request->table);
    struct tn__lease_key key = tn__lease_table_key(table, request->name, request->name_bytes);
    uint32_t slot = tn__lease_table_find(table, key);
    if (slot == TN__SLOT_NONE && add) {
        slot = tn__lease_add_name(turn, table, key);
    }
    return slot;
}

static void refuse_acquire(struct tn__lease_turn *turn, const struct tn_request *request,
                           enum tn_reason reason)
{
    struct tn_notice *notice =
        tn__lease_notify(turn, request->table, TN__SLOT_NONE, TN_NOTICE_FAILED);
    notice->reason = (uint8_t)reason;
    notice->name_bytes = request->name_bytes;
    for (uint32_t i = 0; i < request->name_bytes; i++) {
        notice->name[i] = request->name[i];
    }
}

/* H4: take the name over, at once. An attempt without this has been refused, or will be. */
static void inherit(struct tn__lease_turn *turn, const struct tn_request *request,
                    struct tn__lease_contender *contender)
{
    if (request->heir_of.counter >> 16 > turn->lease->counter_seen >> 16 ||
        tn__lease_proposer_holds(&contender->proposer, turn->now)) {
        return; /* its ballots would not be above that of the former owner; or it owns the name */
    }
    contender->heir_of = request->heir_of;
    contender->stand_back_until = 0;
    contender->passed_to = 0;
    if (contender->place == TN__CONTENDER_WORKING) {
        tn__lease_proposer_abandon(&contender->proposer);
    }
    if (contender->wanted != 0) {
        tn__lease_wait_until(turn, request->table, contender, turn->now);
    }
}

/* L2: this node's own vote is in the way. That alone does not show an owner. */
static void report_vote(struct tn__lease_turn *turn, uint32_t table, uint32_t slot,
                        tn_time remaining)
{
    struct tn_notice *notice = tn__lease_notify(turn, table, slot, TN_NOTICE_FAILED);
    notice->ballot =
        tn__lease_table_name(tn__lease_table_at(turn->lease, table), slot)->acceptor.accepted;
    bool has_won = tn_ballot_same_owner(notice->ballot, tn__lease_announced(turn, table, slot));
    notice->reason = has_won ? TN_REASON_HELD : TN_REASON_CONTENDED;
    notice->node = tn_ballot_node(notice->ballot);
    notice->remaining = remaining;
}

static void begin_contending(struct tn__lease_turn *turn, const struct tn_request *request,
                             struct tn__lease_contender *contender)
{
    if (contender->place != TN__CONTENDER_NOWHERE && contender->place != TN__CONTENDER_WAITING) {
        return;
    }
    tn_time remaining = tn__lease_vote_remaining(turn, request->table, contender);
    if (!tn__lease_waits_begin(turn, request->table, contender) && remaining != 0) {
        report_vote(turn, request->table, contender->name, remaining);
    }
}

static void acquire(struct tn__lease_turn *turn, const struct tn_request *request)
{
    struct tn__lease_table *table = tn__lease_table_at(turn->lease, request->table);
    bool adopts = turn->lease->uses_tags != 0 && tn__request_adopts(request);
    uint32_t slot = find_slot(turn, request, true);
    struct tn__lease_contender *contender =
        slot == TN__SLOT_NONE ? NULL : tn__lease_table_contend(table, slot);
    if (contender == NULL) {
        turn->lease->counters.full++;
        refuse_acquire(turn, request, TN_REASON_FULL);
        return;
    }
    tn_assert(contender->name == slot);
    uint8_t former_priority = tn__lease_turns_priority(contender);
    contender->priority = request->priority;
    contender->never_yields = request->never_yields != 0;
    tn__lease_set_tag(turn, request->table, contender, requested_tag(turn, request));
    if (!tn_ballot_is_none(request->heir_of) && !tn__lease_is_adopting(&contender->proposer)) {
        inherit(turn, request, contender);
    }
    bool was_wanted = contender->wanted != 0;
    contender->wanted = 1;
    if (request->turn == TN_TURN_WAIT || !was_wanted) {
        contender->turn = (uint8_t)request->turn;
    }
    if (tn__lease_turns_priority(contender) != former_priority) {
        contender->uninformed = UINT16_MAX; /* H7: all waiters must compute the same order */
    }
    if (adopts) {
        tn__lease_adopt(turn, request->table, contender, requested_tag(turn, request));
        return;
    }
    tn__lease_renew_tag(turn, request->table, contender, request->not_before);
    if (request->turn == TN_TURN_TRY && tn__lease_refusals_probe(turn, request->table, contender)) {
        return;
    }
    if (!was_wanted) { /* else it is tried for or held already, and the attempts go on */
        begin_contending(turn, request, contender);
    }
    tn__lease_waits_review(turn, request->table, contender);
}

/* Renew now, so that the next client's holding has a token of its own. */
static void reopen(struct tn__lease_turn *turn, const struct tn_request *request,
                   struct tn__lease_contender *contender)
{
    if (contender->place == TN__CONTENDER_LEAVING) {
        return; /* the next tenure has a token of its own */
    }
    tn_assert(contender->wanted != 0);
    if (request->turn == TN_TURN_WAIT &&
        tn__lease_turns_pass(turn, request->table, contender, request->priority, 0)) {
        contender->turn = TN_TURN_WAIT; /* H5: this node waits for its next turn */
        contender->priority = request->priority;
        return;
    }
    contender->proposer.reopen = 1;
    if (contender->place == TN__CONTENDER_RENEWING) {
        tn__lease_attempt_start(turn, request->table, contender);
    }
}

static void on_named_request(struct tn__lease_turn *turn, const struct tn_request *request)
{
    struct tn__lease_table *table = tn__lease_table_at(turn->lease, request->table);
    uint32_t slot = find_slot(turn, request, false);
    struct tn__lease_contender *contender =
        slot == TN__SLOT_NONE ? NULL
                              : tn__lease_table_contender(table, tn__lease_table_name(table, slot));
    if (contender == NULL || tn__lease_contender_rests(contender)) {
        return;
    }
    if (request->kind == TN_REQUEST_REOPEN) {
        tn__lease_set_tag(turn, request->table, contender, requested_tag(turn, request));
        reopen(turn, request, contender);
        return;
    }
    if (request->kind == TN_REQUEST_GIVE &&
        tn__lease_proposer_holds(&contender->proposer, turn->now)) {
        tn__lease_give_away(turn, request->table, contender, request->successor);
        return;
    }
    tn__lease_adoption_cancel(&contender->proposer, &contender->lock); /* H13 */
    contender->wanted = request->kind == TN_REQUEST_DROP;
    if (request->kind == TN_REQUEST_RELEASE && request->turn == TN_TURN_WAIT && /* H5 */
        tn__lease_turns_pass(turn, request->table, contender, TN__LEASE_PRIORITY_MAX,
                             request->not_before)) {
        return;
    }
    if (contender->place == TN__CONTENDER_LEAVING) {
        contender->passed_to = 0; /* this request names the successor */
    }
    if (contender->wanted != 0) { /* H2: a node that gave up does not start for two leases */
        tn_time lease_ns = table->options.proposer_ns;
        tn_time kept_until = tn__smaller(request->not_before, contender->proposer.lease_deadline);
        contender->stand_back_until = tn__larger(turn->now + lease_ns, kept_until) + lease_ns;
    }
    tn__lease_give_up(turn, request->table, contender,
                      request->kind == TN_REQUEST_RELEASE ? 0 : request->successor,
                      request->not_before);
}

/* The self-check found the clock suspended: leases of attempts begun until now count as lost. They
 * are told one by one by the timer; until then tn_lease_who() already says that they are not owned.
 */
static void forsake(struct tn__lease_turn *turn)
{
    for (uint32_t i = 0; i < turn->lease->tables_count; i++) {
        struct tn__lease_table *table = tn__lease_table_at(turn->lease, i);
        table->forsaken = turn->now + tn__lease_table_attempt_ns(table, turn->now);
        table->forsaken = tn__larger(table->forsaken, table->stretched_end);
        tn__lease_endings_due(turn, i);
    }
}

void tn__lease_on_request(struct tn__lease_turn *turn, const struct tn_request *request)
{
    tn_assert(request != NULL);
    if (request_names_one(request)) {
        tn_assert(request->table < turn->lease->tables_count);
        tn_assert(request->name_bytes >= 1 && request->name_bytes <= TN_NAME_BYTES_MAX);
        tn_assert(request->priority <= TN__LEASE_PRIORITY_MAX);
    }
    switch ((enum tn_request_kind)request->kind) {
    case TN_REQUEST_ACQUIRE:
        acquire(turn, request);
        break;
    case TN_REQUEST_REOPEN:
    case TN_REQUEST_RELEASE:
    case TN_REQUEST_DROP:
    case TN_REQUEST_HAND_OVER:
    case TN_REQUEST_GIVE:
        on_named_request(turn, request);
        break;
    case TN_REQUEST_FORSAKE:
        forsake(turn);
        break;
    case TN_REQUEST_VOTERS:
        tn__lease_on_voters(turn, request);
        break;
    }
}
