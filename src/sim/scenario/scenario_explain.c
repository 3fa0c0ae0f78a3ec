/* Explains a simulator scenario as a list of steps, each with one sentence and the protocol rule
 * that applies.
 *
 * A step is usually one command of the scenario's script. The command `settle` has one step per
 * round of message deliveries. The commands `advance` and `run` let time pass, and have one step
 * per instant. Each event in a step offers a sentence with a priority (its *weight*), and the
 * highest priority wins. A sentence reports what a node has done, and often why. The reason assumes
 * the correct protocol, so it may be wrong if the scenario deliberately breaks a protocol rule. The
 * invariant checker then reports a violation. */
#include <stdio.h>
#include <string.h>

#include <tenure/error.h>

#include "common/base/numbers.h"
#include "sim/check/growing_array.h"
#include "paxos/lease/lease_machine.h"
#include "paxos/log/log_machine.h"
#include "paxos/lease/lease_locks.h"
#include "sim/scenario/scenario_internal.h"

/* ---- Steps ----------------------------------------------------------------------------------- */

const char *tn__story_names(struct tn__story *story, tn_member_set nodes)
{
    const char *list = (nodes & (nodes - 1)) == 0 ? "node " : "nodes ";
    while (nodes != 0) {
        int node = __builtin_ctz(nodes) + 1;
        nodes &= nodes - 1;
        list = PHRASE("%s%d%s", list, node,
                      nodes == 0                   ? ""
                      : (nodes & (nodes - 1)) == 0 ? " and "
                                                   : ", ");
    }
    return list;
}

void tn__story_explain(struct tn__story *story, enum tn__story_weight weight, const char *rule,
                       tn_member_set nodes, const char *text)
{
    struct tn__story_draft *draft = &story->draft;
    if (story->muted || story->wrong) {
        return;
    }
    if (weight > draft->weight) {
        *draft = (struct tn__story_draft){
            .weight = weight, .rule = rule, .nodes = nodes, .lost = draft->lost};
        snprintf(draft->text, sizeof(draft->text), "%s", text);
    } else if (strcmp(text, draft->text) == 0) {
        draft->nodes |= nodes;
    }
}

void tn__story_explain_idle(struct tn__story *story, tn_time at)
{
    NARRATE(RULE("T1", "N1"), "Time passes until %s s", SECONDS(at - story->zero));
    story->draft.is_idle = true;
}

static void write_sentence(struct tn__story *story, char sentence[TN__STORY_PHRASE_BYTES])
{
    const struct tn__story_draft *draft = &story->draft;
    bool is_singular = (draft->nodes & (draft->nodes - 1)) == 0;
    const char *losses = draft->lost == 0 || draft->weight == TN__STORY_ARRIVAL ? ""
                         : draft->lost == 1 ? "; one message is lost"
                                            : PHRASE("; %u messages are lost", draft->lost);
    const char *text =
        draft->nodes == 0
            ? PHRASE("%s%s.", draft->text, losses)
            : PHRASE("N%s %s%s.", tn__story_names(story, draft->nodes) + 1, draft->text, losses);
    for (bool is_quoted = false; *text != '\0'; text++) {
        is_quoted ^= *text == '"';
        if (*text != '~' || is_quoted) {
            *sentence++ = *text;
        } else if (is_singular) {
            *sentence++ = 's';
        }
    }
    *sentence = '\0';
}

bool tn__story_step(struct tn__story *story)
{
    const struct tn__violations *found = &story->world->violations;
    if (story->draft.weight == TN__STORY_NOTHING) {
        tn__story_print_notes(story); /* they are older than the next step */
        return false;
    }
    uint32_t told = story->steps_count == 0 ? 0 : story->steps[story->steps_count - 1].violations;
    story->steps = tn__grown(story->steps, story->steps_count, sizeof(story->steps[0]));
    struct tn__story_step *step = &story->steps[story->steps_count++];
    *step = (struct tn__story_step){
        .command = story->result->stanzas_count,
        .part = ++story->steps_made,
        .violations = found->count < TN_VIOLATIONS_MAX ? found->count : TN_VIOLATIONS_MAX,
        .at = story->world->now - story->zero,
        .rule = story->draft.rule};
    write_sentence(story, step->sentence);
    if (!story->draft.is_idle) {
        tn__growing_add(&story->result->explained, "%s %s (%s)\n", SECONDS(step->at),
                        step->sentence, step->rule);
    }
    tn__story_print_notes(story);
    for (; told < step->violations; told++) {
        if (tn__story_is_first(found, told)) {
            tn__growing_add(&story->result->explained, "!! %s: %s\n", found->list[told].rule,
                            found->list[told].text);
        }
    }
    story->draft = (struct tn__story_draft){0};
    story->rests = false;
    return true;
}

/* ---- Leases ---------------------------------------------------------------------------------- */

static const char *lock_of(const struct tn__story *story)
{
    return story->has_log ? "the lease of the log" : "the lock";
}

struct tn__lease_acceptor tn__story_acceptor(const struct tn__story *story)
{
    const struct tn_lease *lease = story->world->processes[story->node].lease;
    const struct tn__lease_table *table = tn__lease_table_at(lease, 0);
    uint32_t slot = tn__lease_table_find(
        table, tn__lease_table_key(table, story->name, (uint32_t)strlen(story->name)));
    return slot == TN__SLOT_NONE ? (struct tn__lease_acceptor){.promised = lease->floor}
                                 : tn__lease_table_name(table, slot)->acceptor;
}

/* A node that has voted for a lease (as a Paxos acceptor) is bound by that vote until it expires.
 * Return the expiry time of story->node's vote, on the simulator's global clock. Returns
 * TN_TIME_NEVER if that node has no unexpired vote. */
static tn_time end_of_grant(const struct tn__story *story)
{
    if (!story->has_leases || !tn__world_runs(story->world, story->node)) {
        return TN_TIME_NEVER;
    }
    const struct tn__lease_acceptor acceptor = tn__story_acceptor(story);
    tn_time now = tn__world_local(story->world, story->node);
    return tn__lease_acceptor_is_live(&acceptor, now)
               ? story->world->now + tn__larger(acceptor.deadline - now, 1)
               : TN_TIME_NEVER;
}

bool tn__story_next_instant(struct tn__story *story, tn_time until)
{
    uint32_t node = story->node;
    tn_time stop = until;
    tn_member_set granting = 0;
    for (story->node = 0; story->node < story->nodes_count; story->node++) {
        stop = tn__smaller(stop, end_of_grant(story));
        granting |= end_of_grant(story) != TN_TIME_NEVER ? 1U << story->node : 0;
    }
    story->node = node;
    if (tn__world_step(story->world, stop)) {
        return true;
    }
    for (story->node = 0; story->node < story->nodes_count; story->node++) {
        if ((granting >> story->node & 1U) != 0 && end_of_grant(story) == TN_TIME_NEVER) {
            EXPLAIN(DETAIL, "A2",
                    "stop~ refusing other nodes, because the grant is over by the local clock");
        }
    }
    story->node = node;
    return stop < until;
}

static void explain_rejection(struct tn__story *story, const struct tn_message *message)
{
    const char *ballot = BALLOT(message->ballot);
    if (tn_ballot_node(message->promised) == UINT16_MAX) { /* the floor belongs to no node */
        EXPLAIN(REFUSAL, "F2",
                "refuse~ ballot %s, because it may be below a promise from before the restart",
                ballot);
    } else {
        EXPLAIN(REFUSAL, "A1", "refuse~ ballot %s, because %s is promised, which is higher", ballot,
                BALLOT(message->promised));
    }
}

/* Has story->node sent this Prepare or Accept at an earlier instant? */
static bool is_repeated(struct tn__story *story, const struct tn_message *request)
{
    if (HERE->asked.kind != request->kind ||
        !tn_ballot_equal(HERE->asked.ballot, request->ballot)) {
        HERE->asked = (struct tn_message){.kind = request->kind, .ballot = request->ballot};
        HERE->asked_at = story->world->now;
    }
    return story->world->now >= HERE->asked_at + TN_MILLISECOND;
}

static void explain_lease_message(struct tn__story *story, const struct tn__world_frame *frame)
{
    struct tn_message items[TN_FRAME_ITEMS_MAX];
    if (tn__world_frame_items(story->world, frame, items, TN_FRAME_ITEMS_MAX) == 0) {
        return;
    }
    const char *ballot = BALLOT(items[0].ballot);
    const char *lock = lock_of(story);
    uint32_t to = frame->to + 1;
    if ((frame->kind == TN_MESSAGE_PREPARE || frame->kind == TN_MESSAGE_ACCEPT) &&
        is_repeated(story, &items[0])) {
        EXPLAIN(REQUEST, "P3", "send~ \"%s %s\" again, because answers are missing",
                tn__story_kind(frame), ballot);
        return;
    }
    switch (frame->kind) {
    case TN_MESSAGE_PREPARE:
        EXPLAIN(REQUEST, "P1", "%s %s, and ask~ the others to promise ballot %s",
                tn__story_view(story, story->node).owned != 0 ? "begin~ to renew" : "want~", lock,
                ballot);
        break;
    case TN_MESSAGE_PROMISE:
        EXPLAIN(ANSWER, "A1", "promise~ node %u to refuse all ballots below %s", to, ballot);
        break;
    case TN_MESSAGE_CLOSED:
        EXPLAIN(REFUSAL, "A1", "refuse~ node %u, because the lease of node %u is still valid", to,
                tn_ballot_node(items[0].lease));
        break;
    case TN_MESSAGE_REJECTED:
        explain_rejection(story, &items[0]);
        break;
    case TN_MESSAGE_ACCEPT:
        EXPLAIN(REQUEST, "P3", "count~ enough promises, and ask~ the others to grant %s", lock);
        break;
    case TN_MESSAGE_ACCEPTED:
        EXPLAIN(ANSWER, "A2", "grant~ %s to node %u, and will refuse other nodes for %s s", lock,
                to, SECONDS(story->world->options.lease.tables[0].acceptor_ns));
        break;
    case TN_MESSAGE_REFUSED:
        EXPLAIN(
            REFUSAL, "A2", "refuse~ to grant %s to node %u, because %s", lock, to,
            tn_ballot_is_none(items[0].lease) ||
                    tn_ballot_compare(items[0].ballot, items[0].promised) < 0
                ? "a higher ballot is promised"
                : PHRASE("the lease of node %u is still valid", tn_ballot_node(items[0].lease)));
        break;
    case TN_MESSAGE_RELEASE:
        EXPLAIN(REQUEST, "P6", "ask~ the others to clear lease %s", ballot);
        break;
    case TN_MESSAGE_LEARN:
        EXPLAIN(DETAIL, "L1", "announce~ the owner of %s", lock);
        break;
    default:
        EXPLAIN(DETAIL, "J5", "send~ \"%s %s\"", tn__story_kind(frame), ballot);
        break;
    }
}

static void explain_lease(struct tn__story *story, const struct tn_notice *notice)
{
    const char *lock = lock_of(story);
    switch (notice->kind) {
    case TN_NOTICE_OPENED:
    case TN_NOTICE_REOPENED:
        EXPLAIN(DECISION, "P4", "count~ enough grants, and own~ %s until %s s", lock,
                WHEN(notice->deadline));
        break;
    case TN_NOTICE_RENEWED:
        EXPLAIN(DECISION, "P4", "count~ enough grants, and keep~ %s until %s s", lock,
                WHEN(notice->deadline));
        break;
    case TN_NOTICE_LOST:
        if (notice->reason == TN__REASON_DISPLACED) {
            EXPLAIN(DECISION, "H14", "stop~ using %s, because node %u has adopted it", lock,
                    notice->node);
            break;
        }
        EXPLAIN(DECISION, "T2", "stop~ using %s: by its own clock, the lease %s", lock,
                notice->reason == TN_REASON_CLOCK ? "may be over" : "is over and was not renewed");
        break;
    case TN_NOTICE_RELEASED:
        EXPLAIN(DECISION, "P6", "stop~ using %s, and then %s", lock,
                notice->node == 0 || notice->node == story->node + 1
                    ? "release~ it"
                    : PHRASE("hand~ it over to node %u", notice->node));
        break;
    case TN_NOTICE_LEARNED:
        EXPLAIN(DETAIL, "L1", "learn~ that node %u owns %s", notice->node, lock);
        break;
    case TN_NOTICE_FREED:
        EXPLAIN(DETAIL, "A3", "learn~ that %s is free", lock);
        break;
    case TN_NOTICE_FAILED:
        if (notice->reason == TN_REASON_NO_QUORUM) {
            EXPLAIN(REFUSAL, "P5", "give~ up the attempt, because no majority has agreed in time");
            break;
        }
        EXPLAIN(REFUSAL, "P5", "must wait and try again, because %s",
                notice->reason == TN_REASON_OUTBID      ? "another ballot was higher"
                : notice->reason == TN_REASON_CONTENDED ? "another lease is still valid"
                : notice->reason != TN_REASON_HELD ? "no majority has agreed"
                                                   : PHRASE("node %u has %s", notice->node, lock));
        break;
    default:
        break;
    }
}

/* ---- Logs ------------------------------------------------------------------------------------ */

static const char *slots_of(struct tn__story *story, uint64_t first, uint64_t last)
{
    return first == last ? PHRASE("slot %llu", NUMBER(first))
                         : PHRASE("slots %llu to %llu", NUMBER(first), NUMBER(last));
}

const char *tn__story_values(struct tn__story *story, const struct tn_log_entry *entries,
                             uint32_t count)
{
    const char *list = "";
    if (count > 3) {
        return slots_of(story, entries[0].slot, entries[count - 1].slot);
    }
    for (uint32_t i = 0; i < count; i++) {
        list = PHRASE("%s%s\"%s\" in slot %llu", list, i == 0 ? "" : " and ",
                      tn__story_content(story, &entries[i].value), NUMBER(entries[i].slot));
    }
    return list;
}

/* A promise without entries is explained by which of the two nodes is behind. */
static void explain_empty_promise(struct tn__story *story, const struct tn_log_message *log,
                                  uint32_t leader)
{
    const char *ballot = BALLOT(log->ballot);
    uint64_t at_leader = tn__world_runs(story->world, leader)
                             ? tn__world_log_status(story->world, leader, 0).committed
                             : log->committed;
    if (log->committed > at_leader) {
        EXPLAIN(ANSWER, "V1",
                "answer~ ballot %s with Ignore for committed %s, which node %u must first fetch",
                ballot, slots_of(story, at_leader + 1, log->committed), leader + 1);
    } else if (log->committed < at_leader) {
        EXPLAIN(ANSWER, "V1", "promise~ ballot %s (Agree), but must still catch up on %s", ballot,
                slots_of(story, log->committed + 1, at_leader));
    } else {
        EXPLAIN(ANSWER, "V1", "promise~ ballot %s (Agree), and report~ no uncommitted value",
                ballot);
    }
}

static void explain_prepare(struct tn__story *story, struct tn_log_ballot ballot)
{
    if (!tn_log_ballot_equal(HERE->prepared, ballot)) {
        HERE->prepared = ballot;
        HERE->prepared_at = story->world->now;
    }
    EXPLAIN(REQUEST, "N2", "ask~ the others%s to promise ballot %s, and to report their values",
            story->world->now >= HERE->prepared_at + TN_MILLISECOND ? " again" : "",
            BALLOT(ballot));
}

/* N2: an Accept begins with the values that Phase 1 has found, if there are any. A no-op may be
 * new, so it is not called "again". */
static void explain_accept(struct tn__story *story, const struct tn_log_message *log)
{
    uint64_t found_end = tn__world_log_status(story->world, story->node, 0).recovery_end;
    uint32_t found = 0;
    while (found < log->entries_count && story->read[found].slot <= found_end &&
           story->read[found].value.kind != TN_LOG_VALUE_NOOP) {
        found++;
    }
    const char *rest = tn__story_values(story, story->read + found, log->entries_count - found);
    if (found == 0) {
        EXPLAIN(REQUEST, "N2", "ask~ the others to accept %s, under ballot %s", rest,
                BALLOT(log->ballot));
    } else {
        EXPLAIN(REQUEST, "N2", "propose~ %s again, which an earlier ballot may have chosen%s%s",
                tn__story_values(story, story->read, found),
                found < log->entries_count ? ", and then " : "", rest);
    }
}

/* An Accepted has arrived in the turn that ends. If it has led to no commit, report why. */
static void explain_vote(struct tn__story *story, uint64_t slot)
{
    const struct tn_log *log = story->world->processes[story->node].groups[0].log;
    uint64_t open = tn__world_log_status(story->world, story->node, 0).committed + 1;
    if (slot < open) {
        EXPLAIN(ARRIVAL, "N3", "get~ a vote for slot %llu, which is committed already",
                NUMBER(slot));
    } else if (log->proposer.phase != TN__LOG_LEADING) {
        EXPLAIN(ARRIVAL, "N1", "get~ a vote for slot %llu, but no longer lead~", NUMBER(slot));
    } else if (!tn__log_proposer_chosen(&log->proposer, tn__log_proposals(log),
                                        &log->configurations, slot)) {
        EXPLAIN(ARRIVAL, "N3", "get~ a vote for slot %llu, and still lack~ a majority",
                NUMBER(slot));
    } else if (slot > open) {
        EXPLAIN(DETAIL, "N3", "count~ a majority for slot %llu, but must commit slot %llu first",
                NUMBER(slot), NUMBER(open));
    } else {
        EXPLAIN(DETAIL, "R4", "count~ a majority for slot %llu, but must wait for a read lease",
                NUMBER(slot));
    }
}

static void explain_log_message(struct tn__story *story, const struct tn__world_frame *frame)
{
    struct tn_log_message log;
    if (!tn__story_read(story, frame, &log)) {
        return;
    }
    const char *ballot = BALLOT(log.ballot);
    const char *values = tn__story_values(story, story->read, log.entries_count);
    switch (log.kind) {
    case TN_LOG_PREPARE:
        explain_prepare(story, log.ballot);
        break;
    case TN_LOG_PROMISE:
        if (log.entries_count == 0) {
            explain_empty_promise(story, &log, frame->to);
        } else {
            EXPLAIN(REQUEST, "V1", "promise~ ballot %s (Agree), and report~ %s", ballot, values);
        }
        break;
    case TN_LOG_ABORT:
        EXPLAIN(REFUSAL, HERE->got_prepare ? "V1" : "V2",
                "refuse~ ballot %s (Abort), because %s is promised, which is higher", ballot,
                BALLOT(log.promised));
        break;
    case TN_LOG_SUGGEST:
        EXPLAIN(REFUSAL, "V1",
                "refuse~ ballot %s (Suggest), because another run of node %u has used its number",
                ballot, frame->to + 1);
        break;
    case TN_LOG_ACCEPT:
        explain_accept(story, &log);
        break;
    case TN_LOG_ACCEPTED:
        EXPLAIN(ANSWER, "V2", "write~ %s to the disk, and only then answer~ the leader",
                slots_of(story, log.slot, log.slot_end - 1));
        break;
    case TN_LOG_HEARTBEAT:
        EXPLAIN(DETAIL, "C1", "announce~ that the log is committed up to slot %llu",
                NUMBER(log.committed));
        break;
    case TN_LOG_FETCH:
        EXPLAIN(DETAIL, "C2", "ask~ for committed values from slot %llu on", NUMBER(log.slot));
        break;
    case TN_LOG_FETCHED:
        EXPLAIN(ANSWER, "C2", "send~ node %u %s", frame->to + 1,
                log.entries_count == 0 ? "no committed value" : values);
        break;
    case TN_LOG_FORWARD:
        EXPLAIN(REQUEST, "N4", "forward~ a proposal to node %u, the leader", frame->to + 1);
        break;
    case TN_LOG_REFUSED:
        EXPLAIN(DETAIL, "N4", "refuse~ the proposal that node %u has forwarded", frame->to + 1);
        break;
    case TN_LOG_LEASE_ASK:
        EXPLAIN(DETAIL, "R1", "ask~ the leader for a new read lease");
        break;
    case TN_LOG_LEASE_GRANT:
        EXPLAIN(ANSWER, "R2", "grant~ node %u a read lease for %s s", frame->to + 1,
                SECONDS(log.stamp));
        break;
    default:
        EXPLAIN(DETAIL, log.kind == TN_LOG_ASSIGNED ? "N4" : "R7", "send~ \"%s\"",
                tn__sequence_label(story->sequence, frame->arrow - 1));
        break;
    }
}

static void explain_commit(struct tn__story *story, const struct tn__sight *sight)
{
    struct tn_log_status status = tn__world_log_status(story->world, story->node, 0);
    const char *values = tn__story_values(story, sight->entries, sight->entries_count);
    if (tn_log_ballot_is_none(status.ballot)) {
        EXPLAIN(DETAIL, "C1", "commit~ %s, too", values);
    } else {
        EXPLAIN(DECISION, "N3", "commit~ %s, which a majority has stored", values);
    }
}

/* ---- What happens ---------------------------------------------------------------------------- */

/* Offer a sentence about the arrival or loss of a message as the explanation of the scenario's
 * current step. Such a sentence has the lowest priority, so it is used only if it is the step's
 * first and no more important event follows. */
static void explain_end(struct tn__story *story, const struct tn__world_frame *frame, bool arrived)
{
    const char *label = tn__sequence_label(story->sequence, frame->arrow - 1);
    bool agrees = frame->kind == TN_MESSAGE_PROMISE || frame->kind == TN_MESSAGE_ACCEPTED;
    struct tn_log_message log;
    if (arrived) {
        HERE->arrived = frame->arrow;
    }
    if (arrived && !frame->of_lease && frame->kind == TN_LOG_ACCEPTED &&
        tn__story_read(story, frame, &log)) {
        HERE->voted = log.slot_end - 1;
    } else if (arrived && !frame->of_lease && frame->kind == TN_LOG_PROMISE &&
               HERE->state == TN_LOG_STATE_RECOVERING) {
        EXPLAIN(ARRIVAL, "N2", "get~ a promise, and can't propose yet");
    } else if (arrived && frame->of_lease && agrees) {
        EXPLAIN(ARRIVAL, "P2", "count~ an answer, and still lack~ a majority");
    } else if (arrived && frame->of_lease && frame->kind == TN_MESSAGE_LEARN) {
        EXPLAIN(ARRIVAL, "L1", "learn~ that node %u has a new lease", frame->from + 1);
    } else if (arrived && frame->of_lease && frame->kind == TN_MESSAGE_REJECTED) {
        EXPLAIN(ARRIVAL, "P2", "learn~ that node %u requires a higher ballot", frame->from + 1);
    } else if (arrived && !frame->of_lease && frame->kind == TN_LOG_REFUSED) {
        EXPLAIN(ARRIVAL, "N4", "learn~ that node %u has not proposed the forwarded value",
                frame->from + 1);
    } else if (arrived) {
        EXPLAIN(ARRIVAL, frame->of_lease ? "P2" : "N2", "get~ \"%s\", and send~ nothing", label);
    } else {
        story->draft.lost++;
        EXPLAIN(ARRIVAL, frame->of_lease ? "P5" : "C2", "never get~ \"%s\": the message is lost",
                label);
    }
}

static void explain_frame(struct tn__story *story, const struct tn__world_frame *frame,
                          uint32_t sight)
{
    if (sight == TN_SIGHT_DELIVERED && !frame->of_lease) {
        story->nodes[frame->to].got_prepare = frame->kind == TN_LOG_PREPARE;
    }
    if (frame->arrow == 0) { /* the message is not shown in the sequence diagram */
        return;
    }
    if (sight != TN_SIGHT_FRAME) {
        explain_end(story, frame, sight == TN_SIGHT_DELIVERED);
    } else if (frame->of_lease) {
        explain_lease_message(story, frame);
    } else {
        explain_log_message(story, frame);
    }
}

void tn__story_explain_sight(struct tn__story *story, const struct tn__sight *sight)
{
    if (story->muted) {
        return;
    }
    switch (sight->kind) {
    case TN_SIGHT_FRAME:
    case TN_SIGHT_DELIVERED:
    case TN_SIGHT_REFUSED:
    case TN_SIGHT_LOST:
        explain_frame(story, sight->frame, sight->kind);
        break;
    case TN_SIGHT_LEASE:
        explain_lease(story, sight->lease);
        break;
    case TN_SIGHT_COMMIT:
        explain_commit(story, sight);
        break;
    case TN_SIGHT_NOTICE:
        if (sight->notice->kind == TN_LOG_NOTICE_READ) {
            EXPLAIN(ANSWER, "R7", "may answer a read%s",
                    strcmp(story->verb, "read") == 0 ? " at once, from local state" : "");
        } else if (sight->notice->kind == TN_LOG_NOTICE_INCIDENT &&
                   sight->notice->reason == TN_LOG_REASON_DIVERGED) {
            EXPLAIN(DECISION, "C3", "stop~, because a majority has committed different values");
        }
        break;
    case TN_SIGHT_TURN_ENDED:
        HERE->arrived = 0;
        if (HERE->voted != 0) {
            explain_vote(story, HERE->voted);
            HERE->voted = 0;
        }
        break;
    case TN_SIGHT_ENDED:
        if (sight->outcome->error != TN_OK) {
            EXPLAIN(DETAIL, "N4", "answer~ the client that \"%s\" %s",
                    tn__story_called(story, sight->word),
                    sight->outcome->error == TN_ERROR_UNKNOWN ? "may or may not be in the log"
                                                              : "is not in the log");
        }
        break;
    default:
        break;
    }
}
