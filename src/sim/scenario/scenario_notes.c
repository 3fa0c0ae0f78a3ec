/* The notes of `tenure-sim play --explain`. A step has one sentence, which reports its most
 * important event. A note is an indented line after it, and reports a node's state. Notes are not
 * steps, so the playground does not show them. */
#include <string.h>

#include "paxos/lease/lease_machine.h"
#include "paxos/log/log_machine.h"
#include "sim/scenario/scenario_internal.h"

#define FOUND_MAX 3U /* uncommitted values that get a note each */

void tn__story_note(struct tn__story *story, const char *text)
{
    if (!story->muted && !story->wrong) {
        tn__growing_add(&story->notes, "        %s Node %u %s.\n",
                        SECONDS(story->world->now - story->zero), story->node + 1, text);
    }
}

void tn__story_print_notes(struct tn__story *story)
{
    if (story->notes.length > 0) {
        tn__growing_add_bytes(&story->result->explained, story->notes.bytes, story->notes.length);
        tn__growing_clear(&story->notes);
    }
}

/* ---- Leases ---------------------------------------------------------------------------------- */

/* Until when the owner's last announcement holds at story->node, which knows the name (L1). */
static tn_time announced_until(const struct tn__story *story)
{
    const struct tn__lease_table *table =
        tn__lease_table_at(story->world->processes[story->node].lease, 0);
    uint32_t slot = tn__lease_table_find(
        table, tn__lease_table_key(table, story->name, (uint32_t)strlen(story->name)));
    const struct tn__lease_learner *learner = tn__lease_table_learner(table, slot);
    return learner != NULL ? learner->until : 0;
}

void tn__story_note_owner(struct tn__story *story)
{
    if (!tn__world_is_up(story->world, story->node)) {
        NOTE("is down");
        return;
    }
    struct tn_lease_view view = tn__story_view(story, story->node);
    if (view.owned != 0) {
        NOTE("is the owner until %s s, in epoch %llu", WHEN(view.deadline), NUMBER(view.epoch));
    } else if (view.node == 0) {
        NOTE("knows no owner");
    } else if (tn__world_local(story->world, story->node) < announced_until(story)) {
        NOTE("has learned that node %u is the owner, which expires at %s s", view.node,
             WHEN(announced_until(story)));
    } else {
        NOTE("has no valid announcement, and only guesses that node %u is the owner", view.node);
    }
}

static void note_timers(struct tn__story *story)
{
    tn_time local = tn__world_local(story->world, story->node);
    const struct tn_lease_view view = tn__story_view(story, story->node);
    const struct tn__lease_acceptor acceptor = tn__story_acceptor(story);
    struct tn_lease_status status;
    tn_lease_status(story->world->processes[story->node].lease, local, &status);
    if (local < status.restart_wait_end) {
        NOTE("votes on no lease for %s s: its restart wait ends at %s s",
             SECONDS(status.restart_wait_end - local), WHEN(status.restart_wait_end));
    }
    if (view.owned != 0) {
        NOTE("reads %s on its own clock, where its lease ends at %s", SECONDS(local),
             SECONDS(view.deadline));
    } else if (tn__lease_acceptor_is_live(&acceptor, local)) {
        NOTE("reads %s on its own clock, where its grant ends at %s", SECONDS(local),
             SECONDS(acceptor.deadline));
    }
}

/* The step of `resume` has its own sentence, which would hide the node's votes. */
static void note_vote(struct tn__story *story, const struct tn__world_frame *frame)
{
    bool is_vote = frame->kind == TN_MESSAGE_PROMISE || frame->kind == TN_MESSAGE_ACCEPTED;
    if (is_vote && frame->arrow != 0) {
        NOTE("answers at once with \"%s\"", tn__sequence_label(story->sequence, frame->arrow - 1));
    }
}

/* Call it before a lease event. note_cleared() then reports what the event has done. */
static void find_expired(struct tn__story *story, const struct tn_event *event)
{
    const struct tn__lease_acceptor acceptor = tn__story_acceptor(story);
    if (acceptor.deadline == 0 || tn__lease_acceptor_is_live(&acceptor, event->now)) {
        return;
    }
    uint32_t kind = event->items_count > 0 ? event->items[0].kind : 0;
    HERE->expired = acceptor.accepted;
    HERE->occasion = event->kind == TN_EVENT_TIMER ? "by its timer"
                     : kind == TN_MESSAGE_PREPARE  ? "at a Prepare"
                     : kind == TN_MESSAGE_ACCEPT   ? "at an Accept"
                                                   : NULL;
}

static void note_cleared(struct tn__story *story)
{
    if (HERE->occasion != NULL && tn__world_runs(story->world, story->node) &&
        !tn_ballot_equal(tn__story_acceptor(story).accepted, HERE->expired)) {
        NOTE("has cleared the expired grant %s %s", BALLOT(HERE->expired), HERE->occasion);
    }
    HERE->occasion = NULL;
}

/* The step's sentence reports a timeout, unless a weightier event hides it. */
static void note_failure(struct tn__story *story, const struct tn_notice *notice)
{
    HERE->failed_at = story->world->now;
    if (notice->reason == TN_REASON_NO_QUORUM && story->draft.weight > TN__STORY_REFUSAL) {
        NOTE("has given up its attempt, because no majority has agreed in time");
    }
}

static void note_retry(struct tn__story *story)
{
    if (HERE->failed_at != 0) {
        NOTE("has waited %s s since it failed to get the lease",
             SECONDS(story->world->now - HERE->failed_at));
        HERE->failed_at = 0;
    }
}

/* ---- Logs ------------------------------------------------------------------------------------ */

/* The uncommitted values of story->node's own acceptor, which no message shows. */
static void note_own_values(struct tn__story *story, uint64_t committed)
{
    const struct tn_log *log = story->world->processes[story->node].groups[0].log;
    struct tn_log_entry found[FOUND_MAX];
    uint64_t end;
    bool is_all;
    uint32_t count = tn__log_acceptor_report(&log->acceptor, tn__log_slots(log), committed + 1,
                                             committed, found, FOUND_MAX, &end, &is_all);
    for (uint32_t i = 0; i < count; i++) {
        NOTE("finds %s in its own log, accepted under ballot %s but not committed%s",
             tn__story_values(story, &found[i], 1), BALLOT(found[i].ballot),
             is_all || i + 1 < count ? "" : ", and more values");
    }
}

void tn__story_note_window(struct tn__story *story)
{
    struct tn_log_status status = tn__world_log_status(story->world, story->node, 0);
    uint32_t window = story->world->options.log.window_slots;
    if (status.state == TN_LOG_STATE_UPDATING && status.proposed >= status.committed + window) {
        NOTE("has %u values in flight, so its window is full", window);
    }
}

/* The four states of a leader. */
static void note_state(struct tn__story *story)
{
    static const char *const states[TN_LOG_STATE_UPDATING + 1] = {
        [TN_LOG_STATE_RECOVERING] = "recovering: it collects promises",
        [TN_LOG_STATE_UPDATING_PREVIOUS] = "updating-previous: it completes earlier slots",
        [TN_LOG_STATE_ACTIVE] = "active: it is ready, and no value is in flight",
        [TN_LOG_STATE_UPDATING] = "updating: it is ready, and a value is in flight",
    };
    struct tn_log_status status = tn__world_log_status(story->world, story->node, 0);
    if (status.state == HERE->state) {
        return;
    }
    HERE->state = status.state;
    if (status.state >= TN_LOG_STATE_RECOVERING && status.state <= TN_LOG_STATE_UPDATING) {
        NOTE("is %s", states[status.state]);
    }
    if (status.state == TN_LOG_STATE_RECOVERING) {
        note_own_values(story, status.committed);
    }
}

/* ---- What happens ---------------------------------------------------------------------------- */

void tn__story_note_status(struct tn__story *story)
{
    if (story->has_changes) {
        return; /* the node may have no part in the lease or the group */
    }
    if (story->has_leases) {
        note_timers(story);
    }
    if (story->has_log) {
        struct tn_log_status log = tn__world_log_status(story->world, story->node, 0);
        NOTE("has promised %s, accepted up to slot %llu, and committed up to slot %llu",
             tn_log_ballot_is_none(log.promise) ? "nothing"
                                                : PHRASE("ballot %s", BALLOT(log.promise)),
             NUMBER(log.proposed), NUMBER(log.committed));
        note_own_values(story, log.committed);
    }
}

void tn__story_note_sight(struct tn__story *story, const struct tn__sight *sight)
{
    bool is_sent = sight->kind == TN_SIGHT_FRAME;
    note_cleared(story);
    if (sight->kind == TN_SIGHT_STARTED) {
        HERE->failed_at = 0;
    } else if (sight->kind == TN_SIGHT_LEASE_EVENT && story->has_leases) {
        find_expired(story, sight->lease_event);
    } else if (sight->kind == TN_SIGHT_LEASE && sight->lease->kind == TN_NOTICE_FAILED) {
        note_failure(story, sight->lease);
    } else if (sight->kind == TN_SIGHT_LEASE && sight->lease->kind == TN_NOTICE_OPENED &&
               story->world->options.lease.tables[0].observe == TN_OBSERVE_OWNER) {
        NOTE("sends no announcement, so no other node learns whether it has won");
    } else if (is_sent && sight->frame->of_lease && sight->frame->kind == TN_MESSAGE_PREPARE) {
        note_retry(story);
    } else if (is_sent && sight->frame->of_lease && strcmp(story->verb, "resume") == 0) {
        note_vote(story, sight->frame);
    } else if (story->has_log && (is_sent || sight->kind == TN_SIGHT_TURN_ENDED)) {
        note_state(story);
    }
}
