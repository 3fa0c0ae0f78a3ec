/* Verbs for messages, and the simulated world that waits for the story: messages arrive by a
 * command, and time passes by one. */
#include <string.h>

#include "sim/scenario/scenario_internal.h"

/* What one event leads to at once: far more than any story needs. */
#define STEPS_AT_ONCE_MAX 10000U

/* Timers come a moment late. What is due at the end of a span shall have happened when it ends. */
#define TIMER_LATE_NS 2U

#define ROUNDS_MAX 64U

/* So long `run` waits for something to happen. */
#define REST_NS (20 * TN_SECOND)

/* ---- What comes when ------------------------------------------------------------------------- */

/* The frame arrives now, or is lost at a cut. */
static void carry(struct tn__story *story, struct tn__world_frame *frame)
{
    if ((story->nodes[frame->from].cut >> frame->to & 1U) != 0) {
        tn__world_drop_frame(story->world, frame);
        return;
    }
    if (frame->arrow != 0 && story->world->processes[frame->to].is_paused) {
        tn__story_explain(story, TN__STORY_ARRIVAL, RULE("T1", "N1"), 1U << frame->to,
                          "can't read a message during the pause, so the message waits");
    }
    tn__world_plan_frame(story->world, frame, story->world->now);
}

/* If it is in flight still. */
static void frame_due(void *context, uint64_t serial)
{
    struct tn__story *story = context;
    for (uint32_t i = 0; i < story->world->frames_count; i++) {
        struct tn__world_frame *frame = story->world->frames[i];
        if (frame->serial == serial && !frame->is_held && !frame->waits) {
            carry(story, frame);
            return;
        }
    }
}

/* Frames arrive by a command of the story, or with `network latency=` after that time. */
static void frame_sent(void *context, struct tn__world_frame *frame)
{
    struct tn__story *story = context;
    if (story->latency != 0) {
        tn__world_wake(story->world, story->world->now + story->latency, frame_due, story,
                       frame->serial);
    }
}

/* At once, unless it waits for the story. */
static tn_time when(void *context, uint32_t node, enum tn__world_job job, tn_time due,
                    struct tn__sim_disk_plan *faults)
{
    const struct tn__story *story = context;
    bool waits = job == TN_JOB_APPLY                           ? story->nodes[node].executor_waits
                 : job == TN_JOB_WRITE || job == TN_JOB_RECORD ? story->nodes[node].disk_waits
                                                               : false;
    faults->lies = job == TN_JOB_WRITE && story->nodes[node].disk_lies;
    if (job == TN_JOB_TIMER) { /* what is due already is work that is left over */
        due += due > story->world->now ? TIMER_LATE_NS : story->has_log ? 0 : TN_MICROSECOND;
    }
    return waits ? TN_TIME_NEVER : due;
}

struct tn__world_hooks tn__story_hooks(struct tn__story *story)
{
    return (struct tn__world_hooks){.context = story, .sent = frame_sent, .when = when};
}

static tn_time end_of(const struct tn__story *story, tn_time span)
{
    return story->world->now + span + (span > 0 ? 5 * TIMER_LATE_NS : 0);
}

void tn__story_pass(struct tn__story *story, tn_time span)
{
    tn_time until = end_of(story, span);
    uint32_t steps = 0;
    while (steps < STEPS_AT_ONCE_MAX && tn__world_step(story->world, until)) {
        steps++;
    }
    if (steps == STEPS_AT_ONCE_MAX) {
        REFUSE("the nodes do not come to rest");
    }
}

void tn__story_pass_in_steps(struct tn__story *story, tn_time span)
{
    tn_time until = end_of(story, span);
    tn_time told = story->world->now;
    for (uint32_t i = 1; !story->wrong && !tn__story_stops(story); i++) {
        if (!tn__story_next_instant(story, until)) {
            if (until - told >= TN_MILLISECOND) {
                tn__story_explain_idle(story, until);
            }
            return;
        }
        tn__story_pass(story, 0);
        told = tn__story_step(story) ? story->world->now : told;
        if (i == STEPS_AT_ONCE_MAX) {
            REFUSE("the nodes do not come to rest");
        }
    }
}

/* ---- Choosing -------------------------------------------------------------------------------- */

/* What a command is about. */
struct choice {
    const char *kinds; /* "prepare,accept"; NULL: any */
    const char *with;  /* a part of its label; NULL: any */
    tn_member_set from;
    tn_member_set to;
    uint32_t nth; /* only this one of them, counted from 1 in the order of sending; 0: all */
    bool held;
};

static const struct choice ALL = {.from = UINT32_MAX, .to = UINT32_MAX};

static struct choice read_choice(struct tn__story *story)
{
    return (struct choice){.kinds = tn__story_value(story, "kind", NULL),
                           .with = tn__story_value(story, "with", NULL),
                           .from = tn__story_nodes(story, "from", UINT32_MAX),
                           .to = tn__story_nodes(story, "to", UINT32_MAX),
                           .nth = (uint32_t)tn__story_number(story, "nth", TN_WORLD_FRAMES_MAX, 0),
                           .held = tn__story_has(story, "held")};
}

static bool matches(struct tn__story *story, const struct choice *choice,
                    const struct tn__world_frame *frame)
{
    const char *label =
        frame->arrow == 0 ? "" : tn__sequence_label(story->sequence, frame->arrow - 1);
    return frame->is_held == choice->held && !frame->waits &&
           (choice->from >> frame->from & 1U) != 0 && (choice->to >> frame->to & 1U) != 0 &&
           (choice->kinds == NULL ||
            strstr(PHRASE(",%s,", choice->kinds), PHRASE(",%s,", tn__story_kind(frame))) != NULL) &&
           (choice->with == NULL || strstr(label, choice->with) != NULL);
}

const char *tn__story_selection(struct tn__story *story, const struct tn__world_frame *frame)
{
    const struct choice choice = {.kinds = tn__story_kind(frame),
                                  .from = 1U << frame->from,
                                  .to = 1U << frame->to,
                                  .held = frame->is_held};
    uint32_t count = 0;
    uint32_t nth = 0;
    for (uint32_t i = 0; i < story->world->frames_count; i++) {
        count += matches(story, &choice, story->world->frames[i]);
        nth = story->world->frames[i] == frame ? count : nth;
    }
    return PHRASE("from=%u to=%u kind=%s%s%s", frame->from + 1, frame->to + 1, choice.kinds,
                  count > 1 ? PHRASE(" nth=%u", nth) : "", frame->is_held ? " held" : "");
}

typedef void deed(struct tn__story *story, struct tn__world_frame *frame);

/* Do this with each selected message in flight. Messages that are sent meanwhile are not selected.
 * False: there was none. */
static bool with_each(struct tn__story *story, const struct choice *choice, deed *what)
{
    struct tn__world *world = story->world;
    bool any = false;
    for (uint32_t i = 0, count = 0; i < world->frames_count; i++) {
        world->frames[i]->is_meant = matches(story, choice, world->frames[i]) &&
                                     (choice->nth == 0 || ++count == choice->nth);
        any = any || world->frames[i]->is_meant;
    }
    for (uint32_t i = 0; i < world->frames_count;) {
        struct tn__world_frame *frame = world->frames[i++];
        if (frame->is_meant) {
            frame->is_meant = false;
            what(story, frame);
            i = 0; /* others may be gone with it */
        }
    }
    return any;
}

/* ---- Verbs ----------------------------------------------------------------------------------- */

static void deliver(struct tn__story *story, struct tn__world_frame *frame)
{
    if (story->awaited == 0 || tn__story_view(story, story->awaited - 1).owned == 0) {
        frame->is_held = false;
        carry(story, frame);
        tn__story_pass(story, 0);
    }
}

void tn__story_deliver_all(struct tn__story *story)
{
    for (uint32_t i = 0; i < ROUNDS_MAX && with_each(story, &ALL, deliver); i++) {
    }
}

static void drop(struct tn__story *story, struct tn__world_frame *frame)
{
    tn__world_drop_frame(story->world, frame);
}

void tn__story_drop_rivals(struct tn__story *story, uint32_t node)
{
    const struct choice choice = {.kinds = "prepare", .from = ~(1U << node), .to = UINT32_MAX};
    (void)with_each(story, &choice, drop);
}

void tn__story_do_settle(struct tn__story *story)
{
    struct choice choice = read_choice(story);
    for (uint32_t i = 0; i < ROUNDS_MAX && !story->wrong && !tn__story_stops(story) &&
                         with_each(story, &choice, deliver);
         i++) {
        (void)tn__story_step(story);
    }
}

/* The cluster runs by itself, for one step or for steps=. Messages that have no latency arrive
 * before time passes. */
void tn__story_do_run(struct tn__story *story)
{
    story->steps_most = story->steps_most == UINT32_MAX ? 1 : story->steps_most;
    for (uint32_t i = 0; i < story->world->frames_count; i++) {
        frame_sent(story, story->world->frames[i]); /* a copy has no time of arrival yet */
    }
    while (!story->wrong && !tn__story_stops(story)) {
        tn_time until = story->world->now + REST_NS;
        bool moves = true;
        for (uint32_t i = 0; moves && !tn__story_step(story); i++) {
            if (i == STEPS_AT_ONCE_MAX) {
                REFUSE("the nodes do not come to rest");
                return;
            }
            moves = (story->latency == 0 && with_each(story, &ALL, deliver)) ||
                    tn__story_next_instant(story, until);
            tn__story_pass(story, 0);
        }
        if (!moves) {
            NARRATE(RULE("T1", "N1"), "Nothing happens for %llu s", NUMBER(REST_NS / TN_SECOND));
            (void)tn__story_step(story);
            story->rests = true;
        }
    }
}

/* A sentence about a message that the story has changed. */
static void explain_fate(struct tn__story *story, const struct tn__world_frame *frame,
                         const char *rule, const char *fate)
{
    if (frame->arrow != 0) {
        const char *label = tn__sequence_label(story->sequence, frame->arrow - 1);
        tn__story_explain(story, TN__STORY_COMMAND, rule, 1U << frame->to,
                          PHRASE("will get \"%s\" %s", label, fate));
    }
}

static void hold(struct tn__story *story, struct tn__world_frame *frame)
{
    frame->is_held = true;
    if (frame->arrow != 0) {
        tn__sequence_held(story->sequence, frame->arrow - 1);
    }
    tn__story_tell_message(story, frame, " is held");
    explain_fate(story, frame, RULE("P5", "C2"), "late, because the network delays it");
}

static void duplicate(struct tn__story *story, struct tn__world_frame *frame)
{
    struct tn__world_frame *copy = tn__world_copy_frame(story->world, frame);
    if (copy != NULL) {
        tn__story_tell_sent(story, copy);
        explain_fate(story, copy, RULE("P2", "V2"), "twice, because the network repeats it");
    }
}

/* deliver, drop, hold and duplicate: none is an error, unless the word `any` is there. */
void tn__story_do_change(struct tn__story *story)
{
    struct choice choice = read_choice(story);
    bool any = tn__story_has(story, "any");
    deed *what = strcmp(story->verb, "deliver") == 0 ? deliver
                 : strcmp(story->verb, "drop") == 0  ? drop
                 : strcmp(story->verb, "hold") == 0  ? hold
                                                     : duplicate;
    if (!story->wrong && !with_each(story, &choice, what) && !any) {
        REFUSE("no such message is in flight");
    }
}

/* Each list of nodes that is left in the command becomes a group. Returns the words for them. */
static const char *separate_groups(struct tn__story *story)
{
    const char *groups = "";
    tn_member_set members;
    while ((members = tn__story_nodes(story, NULL, 0)) != 0) {
        for (uint32_t i = 0; i < story->nodes_count; i++) {
            tn_member_set *cut = &story->nodes[i].cut;
            *cut = (members >> i & 1U) != 0 ? ~members : *cut | members;
        }
        groups = PHRASE(groups[0] == '\0' ? "%s, with %s on one side" : "%s and %s on another",
                        groups, tn__story_names(story, members));
    }
    return groups;
}

/* split 1,2 3,4,5: a node that is not named is alone. */
void tn__story_do_split(struct tn__story *story)
{
    for (uint32_t i = 0; i < story->nodes_count; i++) {
        story->nodes[i].cut = ~(1U << i);
    }
    NARRATE(RULE("P5", "C2"), "The network splits%s", separate_groups(story));
}

/* The links from=1 to=2,3, and with `both` their other directions. A missing word means all. */
static void set_links(struct tn__story *story, bool cuts)
{
    tn_member_set all = (1U << story->nodes_count) - 1;
    tn_member_set from = tn__story_nodes(story, "from", all);
    tn_member_set to = tn__story_nodes(story, "to", all);
    bool both = tn__story_has(story, "both");
    for (uint32_t i = 0; i < story->nodes_count && !story->wrong; i++) {
        tn_member_set *cut = &story->nodes[i].cut;
        tn_member_set links =
            ((from >> i & 1U) != 0 ? to : 0) | (both && (to >> i & 1U) != 0 ? from : 0);
        *cut = cuts ? *cut | (links & ~(1U << i)) : *cut & ~links;
    }
    NARRATE(RULE("P5", "C2"), "%s %s",
            from == all && to == all
                ? "All messages"
                : PHRASE(both ? "Messages between %s and %s" : "Messages from %s to %s",
                         tn__story_names(story, from), tn__story_names(story, to)),
            cuts ? "are lost from now on" : "arrive again");
}

void tn__story_do_cut(struct tn__story *story)
{
    set_links(story, true);
}

/* heal 1,2 3: all lists but the first stay cut off. */
void tn__story_do_heal(struct tn__story *story)
{
    set_links(story, false);
    (void)tn__story_nodes(story, NULL, 0);
    (void)separate_groups(story);
}

void tn__story_do_network(struct tn__story *story)
{
    story->latency = tn__story_span(story, "latency", 0);
}
