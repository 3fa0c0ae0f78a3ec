/* The notes of `tenure-sim play --explain`. A step has one sentence, which reports its most
 * important event. A note is an indented line after it, and reports a node's state. Notes are not
 * steps, so the playground does not show them. */
#include "log/log_machine.h"
#include "sim/scenario/scenario_internal.h"

#define FOUND_MAX 3U /* values that a note names */

void tn__story_note(struct tn__story *story, const char *text)
{
    if (!story->muted && !story->wrong) {
        tn__growing_add(&story->notes, "        Node %u %s.\n", story->node + 1, text);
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

void tn__story_note_owner(struct tn__story *story)
{
    if (!tn__world_is_up(story->world, story->node)) {
        NOTE("is down");
        return;
    }
    struct tn_lease_view view = tn__story_view(story, story->node);
    if (view.owned != 0) {
        NOTE("is the owner until %s s, in epoch %llu", WHEN(view.deadline), NUMBER(view.epoch));
    } else if (view.node != 0) {
        NOTE("regards node %u as the owner, for %s s more", view.node, SECONDS(view.remaining));
    } else {
        NOTE("knows no owner");
    }
}

static void note_failure(struct tn__story *story, const struct tn_notice *notice)
{
    HERE->failed_at = story->world->now;
    if (notice->reason == TN_REASON_NO_QUORUM) {
        NOTE("gives up its attempt, because no majority has agreed in time");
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

/* A new leader's own acceptor reports its values too, but in no message. */
static void note_own_values(struct tn__story *story, uint64_t committed)
{
    const struct tn_log *log = story->world->processes[story->node].groups[0].log;
    struct tn_log_entry found[FOUND_MAX];
    uint64_t end;
    bool is_all;
    uint32_t count = tn__log_acceptor_report(&log->acceptor, tn__log_slots(log), committed + 1,
                                             committed, found, FOUND_MAX, &end, &is_all);
    if (count > 0) {
        NOTE("finds %s%s in its own log, accepted but not committed",
             tn__story_values(story, found, count), is_all ? "" : " and more");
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

void tn__story_note_sight(struct tn__story *story, const struct tn__sight *sight)
{
    bool is_sent = sight->kind == TN_SIGHT_FRAME;
    if (sight->kind == TN_SIGHT_STARTED) {
        HERE->failed_at = 0;
    } else if (sight->kind == TN_SIGHT_LEASE && sight->lease->kind == TN_NOTICE_FAILED) {
        note_failure(story, sight->lease);
    } else if (is_sent && sight->frame->of_lease && sight->frame->kind == TN_MESSAGE_PREPARE) {
        note_retry(story);
    } else if (story->has_log && (is_sent || sight->kind == TN_SIGHT_TURN_ENDED)) {
        note_state(story);
    }
}
