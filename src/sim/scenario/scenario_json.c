/* Writes a finished simulator scenario as JSON, for the playground: its commands, its steps, the
 * invariant violations found, and the final state of nodes and messages. playground/types.js
 * describes the fields. */
#include <string.h>

#include "sim/scenario/scenario_internal.h"

#define SLOTS_SHOWN 16U /* only the last slots of a log are shown */

#define ADD(...) tn__growing_add(json, __VA_ARGS__)

/* ---- Values ---------------------------------------------------------------------------------- */

static void add_string(struct tn__growing_text *json, const char *bytes, size_t length)
{
    ADD("\"");
    for (size_t i = 0; i < length; i++) {
        if ((uint8_t)bytes[i] < ' ' || bytes[i] == '"' || bytes[i] == '\\') {
            ADD("\\u%04x", (unsigned)bytes[i]);
        } else {
            tn__growing_add_bytes(json, &bytes[i], 1);
        }
    }
    ADD("\"");
}

/* Append a comma, except at the start of an object or array. */
static void separate(struct tn__growing_text *json)
{
    if (strchr("[{", json->bytes[json->length - 1]) == NULL) {
        ADD(",");
    }
}

/* Append a field, or an array element if `key` is NULL. `text` is JSON already. */
static void add_raw(struct tn__growing_text *json, const char *key, const char *text)
{
    separate(json);
    if (key != NULL) {
        ADD("\"%s\":", key);
    }
    ADD("%s", text);
}

static void add_text(struct tn__growing_text *json, const char *key, const char *text)
{
    add_raw(json, key, "");
    add_string(json, text, text == NULL ? 0 : strlen(text));
}

static void add_number(struct tn__growing_text *json, const char *key, uint64_t number)
{
    add_raw(json, key, "");
    ADD("%llu", NUMBER(number));
}

static void add_truth(struct tn__growing_text *json, const char *key, bool truth)
{
    add_raw(json, key, truth ? "true" : "false");
}

/* Append the time from `now` until `end` in rounded milliseconds; 0 if `end` has passed. */
static void add_span(struct tn__growing_text *json, const char *key, tn_time now, tn_time end)
{
    add_number(json, key, end > now ? (end - now + TN_MILLISECOND / 2) / TN_MILLISECOND : 0);
}

/* ---- Nodes ----------------------------------------------------------------------------------- */

static void add_lease(struct tn__story *story, struct tn__growing_text *json)
{
    const struct tn_lease *lease = story->world->processes[story->node].lease;
    tn_time now = tn__world_local(story->world, story->node);
    struct tn__lease_acceptor acceptor = tn__story_acceptor(story);
    bool is_live = tn__lease_acceptor_is_live(&acceptor, now);
    struct tn_lease_view view;
    struct tn_lease_status status;
    /* Get this node's state of the lease. The return value is ignored, because `view` is filled in
     * even if the node knows no holder of the lease. */
    (void)tn__world_view(story->world, story->node, 0, story->name, (uint32_t)strlen(story->name),
                         &view);
    tn_lease_status(lease, now, &status);
    add_raw(json, "lease", "{");
    add_truth(json, "wanted", view.wanted != 0);
    add_truth(json, "owns", view.owned != 0);
    add_span(json, "owns_ms", now, view.deadline);
    add_text(json, "promise", BALLOT(acceptor.promised));
    add_text(json, "accepted", is_live ? BALLOT(acceptor.accepted) : "none");
    add_number(json, "granted_to", is_live ? tn_ballot_node(acceptor.accepted) : 0);
    add_span(json, "granted_ms", now, acceptor.deadline);
    add_span(json, "silent_ms", now, status.restart_wait_end);
    ADD("}");
}

static void add_log(struct tn__story *story, struct tn__growing_text *json)
{
    struct tn_log_status status = tn__world_log_status(story->world, story->node, 0);
    add_raw(json, "log", "{");
    add_truth(json, "leads", status.ready != 0);
    add_truth(json, "proposes", !tn_log_ballot_is_none(status.ballot));
    add_truth(json, "votes", (status.voters >> story->node & 1U) != 0);
    add_text(json, "promise", BALLOT(status.promise));
    add_number(json, "token", status.promise.token);
    add_raw(json, "slots", "[");
    for (uint64_t slot = status.proposed > SLOTS_SHOWN ? status.proposed - SLOTS_SHOWN + 1 : 1;
         slot <= status.proposed; slot++) {
        struct tn_log_entry entry;
        if (tn__story_slot(story, slot, &entry)) {
            add_raw(json, NULL, "{");
            add_number(json, "slot", slot);
            add_text(json, "value", tn__story_content(story, &entry.value));
            add_text(json, "ballot", BALLOT(entry.ballot));
            add_truth(json, "committed", slot <= status.committed);
            ADD("}");
        }
    }
    tn__wal_slots_end(&story->slots);
    ADD("]}");
}

static void add_node(struct tn__story *story, struct tn__growing_text *json)
{
    bool is_up = tn__world_is_up(story->world, story->node);
    add_raw(json, NULL, "{");
    add_number(json, "id", story->node + 1);
    add_text(json, "state",
             !is_up                                      ? "down"
             : tn__world_runs(story->world, story->node) ? "up"
                                                         : "paused");
    add_raw(json, "cut", PHRASE("[%s]", MEMBERS(HERE->cut & ((1U << story->nodes_count) - 1))));
    if (is_up && story->has_leases) {
        add_lease(story, json);
    }
    if (is_up && story->has_log) {
        add_log(story, json);
    }
    ADD("}");
}

static void add_message(struct tn__story *story, struct tn__growing_text *json,
                        const struct tn__world_frame *frame)
{
    add_raw(json, NULL, "{");
    add_number(json, "id", frame->serial);
    add_number(json, "from", frame->from + 1);
    add_number(json, "to", frame->to + 1);
    add_text(json, "kind", tn__story_kind(frame));
    add_text(json, "label", tn__sequence_label(story->sequence, frame->arrow - 1));
    add_text(json, "state", frame->waits ? "waits" : frame->is_held ? "held" : "flies");
    add_text(json, "words", frame->waits ? "" : tn__story_selection(story, frame));
    ADD("}");
}

static void add_cluster(struct tn__story *story, struct tn__growing_text *json)
{
    const struct tn__world *world = story->world;
    add_raw(json, "cluster", "{");
    add_span(json, "now_ms", story->zero, world->now);
    add_span(json, "lease_ms", 0, world->options.lease.tables[0].acceptor_ns);
    add_text(json, "log",
             !story->has_log                               ? ""
             : world->options.modes[0] == TN_LOG_MODE_FREE ? "free"
                                                           : "leased");
    add_truth(json, "rests", story->rests);
    add_raw(json, "nodes", "[");
    for (story->node = 0; story->node < story->nodes_count; story->node++) {
        add_node(story, json);
    }
    ADD("],\"messages\":[");
    for (uint32_t i = 0; i < world->frames_count; i++) {
        if (world->frames[i]->arrow != 0) {
            add_message(story, json, world->frames[i]);
        }
    }
    ADD("]}");
}

/* ---- The story ------------------------------------------------------------------------------- */

static void add_commands(const struct tn__story *story, struct tn__growing_text *json)
{
    add_raw(json, "commands", "[");
    for (size_t at = 0; at < story->commands.length;) {
        size_t length = strcspn(story->commands.bytes + at, "\n");
        separate(json);
        add_string(json, story->commands.bytes + at, length);
        at += length + 1;
    }
    ADD("]");
}

static void add_steps(const struct tn__story *story, struct tn__growing_text *json)
{
    add_raw(json, "steps", "[");
    for (uint32_t i = 0; i < story->steps_count; i++) {
        add_raw(json, NULL, "{");
        add_number(json, "command", story->steps[i].command);
        add_number(json, "part", story->steps[i].part);
        add_text(json, "sentence", story->steps[i].sentence);
        add_text(json, "rule", story->steps[i].rule);
        ADD("}");
    }
    ADD("]");
}

/* Append the invariant violations. Each is attributed to the first step of the scenario that ended
 * after it, or else to the last step. */
static void add_objections(const struct tn__story *story, struct tn__growing_text *json)
{
    add_raw(json, "objections", "[");
    for (uint32_t i = 0, step = 0; i < story->judged; i++) {
        const struct tn__violations *found = &story->world->violations;
        while (step + 1 < story->steps_count && story->steps[step].violations <= i) {
            step++;
        }
        if (tn__story_is_first(found, i)) {
            add_raw(json, NULL, "{");
            add_number(json, "step", step);
            add_number(json, "node", found->list[i].process + 1);
            add_text(json, "rule", found->list[i].rule);
            add_text(json, "text", found->list[i].text);
            ADD("}");
        }
    }
    ADD("]");
}

char *tn__scenario_json(const char *text)
{
    struct tn__scenario_result result;
    struct tn__growing_text object = {0};
    struct tn__growing_text *json = &object;
    struct tn__story *story = tn__story_play(text, &result);
    ADD("{");
    add_text(json, "text", result.text.bytes);
    add_text(json, "error", story->error.bytes);
    add_commands(story, json);
    add_steps(story, json);
    add_objections(story, json);
    if (story->nodes_count != 0) {
        add_cluster(story, json);
    }
    ADD("}");
    tn__story_free(story);
    tn__scenario_result_free(&result);
    return object.bytes;
}
