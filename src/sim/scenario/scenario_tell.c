/* What happens in the simulated world, as lines and as a drawing.
 *
 * A story shows messages, the notices of the machines, commits, and changes of a node's role in the
 * log. Sometimes a message has no such effect. Then the counters of its receiver show why. */
#include <stdio.h>
#include <string.h>

#include <tenure/error.h>

#include "common/base/assert.h"
#include "paxos/lease/lease_locks.h"
#include "sim/scenario/scenario_internal.h"

/* ---- Lines ----------------------------------------------------------------------------------- */

void tn__story_row(struct tn__story *story)
{
    story->row_at = story->world->now;
    tn__sequence_row(story->sequence,
                     story->row_at < story->zero ? 0 : story->row_at - story->zero);
}

/* What is drawn later than the last row needs another one. */
static void keep_time(struct tn__story *story)
{
    if (story->world->now != story->row_at) {
        tn__story_row(story);
    }
}

void tn__story_tell(struct tn__story *story, enum tn__sequence_mark kind, const char *text)
{
    if (!story->muted) {
        keep_time(story);
        PRINT("%u %s", story->node + 1, text);
        tn__sequence_mark(story->sequence, story->node, kind, text);
    }
}

void tn__story_tell_message(struct tn__story *story, const struct tn__world_frame *frame,
                            const char *fate)
{
    if (story->muted || frame->arrow == 0) {
        return;
    }
    const char *label = tn__sequence_label(story->sequence, frame->arrow - 1);
    const char *text = PHRASE("%s%s", label, fate);
    if (story->messages_end != story->out.length || story->messages_from != frame->from ||
        strcmp(text, story->messages_text) != 0) {
        story->messages_begin = story->out.length;
        story->messages_from = frame->from;
        story->messages_to = 0;
        snprintf(story->messages_text, sizeof(story->messages_text), "%s", text);
    }
    story->messages_to |= 1U << frame->to;
    story->out.length = story->messages_begin;
    PRINT("%u->%s %s", frame->from + 1, MEMBERS(story->messages_to), text);
    story->messages_end = story->out.length;
}

void tn__story_bar(struct tn__story *story, enum tn__sequence_bar kind, uint32_t actor,
                   tn_time until)
{
    uint32_t *bar = &HERE->bars[kind];
    if (*bar != 0) {
        tn__sequence_cut(story->sequence, *bar - 1);
        *bar = 0;
    }
    if (until != 0 && !story->muted) {
        tn_time real = tn__world_real(story->world, story->node, until);
        *bar = tn__sequence_bar(story->sequence, story->node, kind, actor,
                                real == TN_TIME_NEVER ? real : real - story->zero) +
               1;
    }
}

/* ---- Messages -------------------------------------------------------------------------------- */

/* Answers have the colour of the node that asked, and refusals are red. */
static void draw_sent(struct tn__story *story, struct tn__world_frame *frame, const char *label)
{
    static const char answers[] = " promise accepted fetched assigned read-answer granted ended ";
    static const char refusals[] = " closed rejected refused abort suggest ";
    const char *kind = PHRASE(" %s ", tn__story_kind(frame));
    bool refuses = strstr(refusals, kind) != NULL;
    uint32_t actor = refuses || strstr(answers, kind) != NULL ? frame->to : frame->from;
    uint32_t arrow = tn__sequence_send(story->sequence, frame->from, frame->to, actor, label);
    frame->arrow = arrow + 1;
    if (refuses) {
        tn__sequence_refusal(story->sequence, arrow);
    }
}

void tn__story_tell_sent(struct tn__story *story, struct tn__world_frame *frame)
{
    const char *label = story->muted ? NULL : tn__story_label(story, frame);
    frame->arrow = 0;
    if (label != NULL) {
        keep_time(story);
        draw_sent(story, frame, label);
        tn__story_tell_message(story, frame, "");
    }
}

/* A frame has left the network. */
static void tell_gone(struct tn__story *story, const struct tn__world_frame *frame, bool arrived)
{
    if (frame->arrow != 0) {
        tn__story_row(story);
        tn__sequence_ends(story->sequence, frame->arrow - 1,
                          arrived ? TN_SEQUENCE_ARRIVED : TN_SEQUENCE_LOST);
    }
    if (!arrived) {
        tn__story_tell_message(story, frame, " lost");
    }
}

/* ---- Leases ---------------------------------------------------------------------------------- */

struct tn_lease_view tn__story_view(const struct tn__story *story, uint32_t node)
{
    struct tn_lease_view view;
    bool known =
        tn__world_view(story->world, node, 0, story->name, (uint32_t)strlen(story->name), &view);
    return known ? view : (struct tn_lease_view){0};
}

const char *tn__story_owner(struct tn__story *story)
{
    struct tn_lease_view view = tn__story_view(story, story->node);
    return view.owned != 0  ? PHRASE("OWNER until %s, token %s, epoch %llu", WHEN(view.deadline),
                                     TOKEN(view.token), NUMBER(view.epoch))
           : view.node != 0 ? PHRASE("sees owner %u, for %s", view.node, SECONDS(view.remaining))
                            : "sees no owner";
}

/* Why an attempt failed, or what is wrong. */
static const char *const lease_reasons[UINT8_MAX + 1] = {
    [TN_REASON_OUTBID] = "a higher ballot",
    [TN_REASON_NO_QUORUM] = "no majority",
    [TN_REASON_FULL] = "no room for the name",
    [TN_REASON_CLOCK] = "the clock was suspended",
    [TN_REASON_DUPLICATE_NODE] = "two processes run as one node",
    [TN_REASON_COUNTER_LEAP] = "a counter too far above the known ones",
    [TN_REASON_COUNTER_EXHAUSTED] = "no counters are left",
    [TN_REASON_DURATIONS] = "durations differ",
    [TN_REASON_CONFIGURATION] = "another version of the membership",
    [TN_REASON_CEILING] = "the ceiling could not be written (F4)",
    [TN__REASON_GONE] = "a majority has no lease with that tag",
};

static void tell_lease(struct tn__story *story, const struct tn_notice *notice)
{
    switch ((enum tn_notice_kind)notice->kind) {
    case TN_NOTICE_OPENED:
    case TN_NOTICE_RENEWED:
    case TN_NOTICE_REOPENED:
        GAIN("%s", tn__story_owner(story));
        tn__story_bar(story, TN_SEQUENCE_LEASE, story->node, notice->deadline);
        break;
    case TN_NOTICE_LOST:
    case TN_NOTICE_RELEASED:
        SAY("is not the owner any more");
        tn__story_bar(story, TN_SEQUENCE_LEASE, 0, 0);
        break;
    case TN_NOTICE_LEARNED:
    case TN_NOTICE_FREED:
        SAY("%s", tn__story_owner(story));
        break;
    case TN_NOTICE_FAILED:
        LOSE("does not get the lease: %s",
             notice->reason == TN_REASON_HELD
                 ? PHRASE("node %u has it for %s more", notice->node, SECONDS(notice->remaining))
             : notice->reason == TN_REASON_CONTENDED
                 ? PHRASE("a vote for node %u lasts %s more", notice->node,
                          SECONDS(notice->remaining))
                 : lease_reasons[notice->reason]);
        break;
    case TN_NOTICE_INCIDENT:
        LOSE("incident: %s (node %u)", lease_reasons[notice->reason], notice->node);
        break;
    case TN_NOTICE_VOTES:
        SAY("votes in version %llu (J4)", NUMBER(notice->token));
        break;
    }
}

/* ---- Logs ------------------------------------------------------------------------------------ */

const char *tn__story_role(struct tn__story *story, const struct tn_log_status *status)
{
    static const char *const states[] = {
        [TN_LOG_STATE_FOLLOWER] = "a follower",
        [TN_LOG_STATE_RECOVERING] = "recovering",
        [TN_LOG_STATE_UPDATING_PREVIOUS] = "updating-previous",
        [TN_LOG_STATE_ACTIVE] = "active",
        [TN_LOG_STATE_UPDATING] = "active",
        [TN_LOG_STATE_DAMAGED] = "damaged",
        [TN_LOG_STATE_STOPPED] = "stopped",
        [TN_LOG_STATE_BEHIND] = "behind",
    };
    tn_assert(status->state < sizeof(states) / sizeof(states[0]));
    return tn_log_ballot_is_none(status->ballot)
               ? states[status->state]
               : PHRASE("%s under %s", states[status->state], BALLOT(status->ballot));
}

/* Print the role of story->node if it has changed. */
static void tell_role(struct tn__story *story)
{
    struct tn_log_status status = tn__world_log_status(story->world, story->node, 0);
    const char *role = story->has_log ? tn__story_role(story, &status) : "";
    if (strcmp(role, HERE->role) != 0) {
        snprintf(HERE->role, sizeof(HERE->role), "%s", role);
        SAY("is %s", role);
        if (status.state == TN_LOG_STATE_FOLLOWER) {
            EXPLAIN(ANSWER, "N1", "give~ up the ballot, and follow~ for now");
        } else if (status.state == TN_LOG_STATE_ACTIVE) {
            EXPLAIN(ANSWER, "N2", "lead~ from now on, under ballot %s", BALLOT(status.ballot));
        }
    }
}

static void tell_log(struct tn__story *story, const struct tn_log_notice *notice)
{
    static const char *const incidents[UINT8_MAX + 1] = {
        [TN_LOG_REASON_DUPLICATE_NODE] = "two processes run as one node",
        [TN_LOG_REASON_DIVERGED] = "its committed prefix is not that of a majority",
        [TN_LOG_REASON_PEER_DIVERGED] = "a member's committed prefix is another",
        [TN_LOG_REASON_DISK_FAILED] = "its disk failed",
        [TN_LOG_REASON_DISK_FULL] = "its disk is full",
        [TN_LOG_REASON_DAMAGED] = "its log is damaged",
    };
    if (notice->kind == TN_LOG_NOTICE_READ) {
        GAIN("may answer the read, from slot %llu on", NUMBER(notice->slot));
    } else if (notice->kind == TN_LOG_NOTICE_READ_FAILED) {
        LOSE("cannot answer the read");
    } else if (notice->kind == TN_LOG_NOTICE_INCIDENT) {
        LOSE("incident: %s (node %u)", incidents[notice->reason], notice->node);
    } else if (notice->kind == TN_LOG_NOTICE_CHECKPOINT_NEEDED) {
        LOSE("needs a checkpoint: no member has slot %llu", NUMBER(notice->slot));
    }
}

/* The client of a proposal gets its outcome (N4). */
static void tell_outcome(struct tn__story *story, const struct tn__sight *sight)
{
    const char *value = tn__story_called(story, sight->word);
    if (sight->outcome->error == TN_OK) {
        GAIN("answers %s: in slot %llu", value, NUMBER(sight->outcome->slot));
    } else {
        LOSE("answers %s: %s", value,
             sight->outcome->error == TN_ERROR_UNKNOWN ? "unknown" : "not chosen");
    }
}

/* A disk that does not wait is done at once, which the answer shows. */
static void tell_disk(struct tn__story *story, const struct tn__sight *sight)
{
    if (HERE->disk_waits) {
        SAY("%s %s", sight->kind == TN_SIGHT_APPEND ? "begins to write" : "has written",
            sight->entries_count == 0
                ? PHRASE("its promise %s", BALLOT(sight->record->ballot))
                : tn__story_entries(story, sight->entries, sight->entries_count, false));
    }
}

/* ---- Counters -------------------------------------------------------------------------------- */

/* Messages that have no effect and no answer: what the node does with them, by counter. */
#define AT(machine, name) [offsetof(struct tn_##machine##_counters, name) / sizeof(uint64_t)]
#define COUNTERS(machine) (sizeof(struct tn_##machine##_counters) / sizeof(uint64_t))

static const char *const lease_silences[COUNTERS(lease)] = {
    AT(lease, unmatched) = "knows of no such lease (A3)",
    AT(lease, waiting) = "is silent after its start (A4)",
    AT(lease, duplicates) = "refuses a message: a copied directory speaks",
    AT(lease, leaps) = "refuses a message: a counter too far above the known ones",
    AT(lease, misdirected) = "refuses a message: the ballot is not the sender's",
    AT(lease, configurations) = "does not vote in that version (J2)",
    AT(lease, durations) = "refuses a message: other durations (T2)",
    AT(lease, malformed) = "refuses a message: malformed",
    AT(lease, late) = "ignores a late answer",
    AT(lease, ceiling_failures) = "cannot write its ceiling (F4)",
    AT(lease, ceiling_silences) = "is silent above its ceiling (F4)",
};

static const char *const log_silences[COUNTERS(log)] = {
    AT(log, beyond) = "has no room for it yet (V2)",
    AT(log, stale) = "ignores a late answer",
    AT(log, malformed) = "refuses a message: malformed",
};

static void tell_silences(struct tn__story *story, const char *const *words, size_t count,
                          const void *now, const void *before)
{
    for (size_t i = 0; i < count; i++) {
        if (words[i] != NULL && ((const uint64_t *)now)[i] > ((const uint64_t *)before)[i]) {
            tn__story_tell(story, TN_SEQUENCE_SAID, words[i]);
        }
    }
}

/* The answer is named if the story has shown it. */
static void explain_late_answer(struct tn__story *story, const char *rule)
{
    EXPLAIN(DETAIL, rule, "ignore~ a late or duplicate answer%s",
            HERE->arrived == 0
                ? ""
                : PHRASE(", \"%s\"", tn__sequence_label(story->sequence, HERE->arrived - 1)));
}

static void tell_lease_counters(struct tn__story *story)
{
    struct tn_lease_counters now;
    tn_time local = tn__world_local(story->world, story->node);
    uint32_t owner = tn__story_view(story, story->node).node;
    tn_lease_counters(story->world->processes[story->node].lease, &now);
    tell_silences(story, lease_silences, COUNTERS(lease), &now, &HERE->lease);
    if (now.waiting > HERE->lease.waiting) {
        EXPLAIN(ANSWER, "A4",
                "give~ no answer during the restart wait, because a lease from "
                "before the restart may still be valid");
    } else if (now.late > HERE->lease.late) {
        explain_late_answer(story, "P2");
    }
    if (now.accepted > HERE->lease.accepted) { /* A2: by itself, if it knows of no owner */
        tn__story_bar(story, TN_SEQUENCE_EXCLUSION, owner != 0 ? owner - 1 : story->node,
                      local + story->world->options.lease.tables[0].acceptor_ns);
    } else if (now.cleared > HERE->lease.cleared) {
        tn__story_bar(story, TN_SEQUENCE_EXCLUSION, 0, 0);
    }
    HERE->lease = now;
}

static void tell_turn(struct tn__story *story)
{
    tell_role(story);
    if (story->has_leases) {
        tell_lease_counters(story);
    }
    if (story->has_log) {
        struct tn_log_counters now;
        tn_log_counters(story->world->processes[story->node].groups[0].log, &now);
        tell_silences(story, log_silences, COUNTERS(log), &now, &HERE->log);
        if (now.stale > HERE->log.stale) {
            explain_late_answer(story, "N2");
        }
        HERE->log = now;
    }
}

/* ---- What happens ---------------------------------------------------------------------------- */

void tn__story_see(void *context, const struct tn__sight *sight)
{
    struct tn__story *story = context;
    uint32_t node = story->node;
    if (story->has_changes && sight->kind != TN_SIGHT_STARTED) {
        return;
    }
    story->node = sight->process;
    switch ((enum tn__sight_kind)sight->kind) {
    case TN_SIGHT_STARTED:
        HERE->runs[HERE->runs_count++ % TN__STORY_RUNS_MAX] = sight->word;
        HERE->lease = (struct tn_lease_counters){0};
        HERE->log = (struct tn_log_counters){0};
        break;
    case TN_SIGHT_FRAME:
        tell_role(story);
        tn__story_tell_sent(story, sight->frame);
        break;
    case TN_SIGHT_DELIVERED:
    case TN_SIGHT_REFUSED:
    case TN_SIGHT_LOST:
        tell_gone(story, sight->frame, sight->kind == TN_SIGHT_DELIVERED);
        break;
    case TN_SIGHT_LEASE:
        tell_lease(story, sight->lease);
        break;
    case TN_SIGHT_NOTICE:
        tell_log(story, sight->notice);
        break;
    case TN_SIGHT_COMMIT:
        SAY("commits %s", tn__story_entries(story, sight->entries, sight->entries_count, false));
        break;
    case TN_SIGHT_ENDED:
        tell_outcome(story, sight);
        break;
    case TN_SIGHT_APPEND:
    case TN_SIGHT_DURABLE:
        tell_disk(story, sight);
        break;
    case TN_SIGHT_TURN_ENDED:
        tell_turn(story);
        break;
    default:
        break;
    }
    tn__story_explain_sight(story, sight);
    tn__story_note_sight(story, sight);
    story->node = node;
}
