/* How the story writes ballots, values, times and messages. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/base/bytes.h"
#include "node/replica/apply/payload.h"
#include "paxos/lease/lease_locks.h"
#include "sim/scenario/scenario_internal.h"

#define LISTED_MAX 4U /* entries that are named one by one */

const char *tn__story_phrase(struct tn__story *story, const char *format, ...)
{
    char *phrase = story->phrases[story->phrases_count++ % TN__STORY_PHRASES_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(phrase, TN__STORY_PHRASE_BYTES, format, arguments);
    va_end(arguments);
    return phrase;
}

/* ---- Ballots --------------------------------------------------------------------------------- */

/* Ballots of a later run of the node have its number. */
static const char *run_of(struct tn__story *story, uint32_t node, uint64_t word)
{
    for (uint32_t run = node < TN_PROCESSES_MAX ? story->nodes[node].runs_count : 0; run > 1;
         run--) {
        if (story->nodes[node].runs[(run - 1) % TN__STORY_RUNS_MAX] == word) {
            return PHRASE("#%u", run);
        }
    }
    return "";
}

/* attempt.node, where attempts above the first ceiling are counted from it (F1). */
const char *tn__story_token(struct tn__story *story, uint64_t counter)
{
    uint64_t attempt = counter >> 16;
    uint64_t stride = TN_CEILING_STRIDE >> 16;
    uint32_t node = counter & 0xffffU;
    if (counter == 0) {
        return "none";
    }
    if (attempt < stride) {
        return PHRASE("%llu.%u", NUMBER(attempt), node);
    }
    const char *strides = PHRASE("c%llu", NUMBER(attempt / stride));
    bool exact = node == 0 && attempt % stride == 0;
    return exact ? strides : PHRASE("%s+%llu.%u", strides, NUMBER(attempt % stride), node);
}

const char *tn__story_ballot(struct tn__story *story, struct tn_ballot ballot)
{
    uint32_t node = tn_ballot_node(ballot);
    if (ballot.restart_word != UINT64_MAX) {
        return PHRASE("%s%s", TOKEN(ballot.counter), run_of(story, node - 1, ballot.restart_word));
    }
    /* F2: the floor after a restart is the largest ballot below the ceiling. A3: the grave of a
     * released ballot is just above it. */
    return node == UINT16_MAX ? PHRASE("the floor under %s", TOKEN(ballot.counter + 1))
                              : PHRASE("%s+", TOKEN(ballot.counter));
}

/* token.attempt.node, or attempt.node where there are no tokens. */
const char *tn__story_log_ballot(struct tn__story *story, struct tn_log_ballot ballot)
{
    const char *token = story->has_leases   ? PHRASE("%s:", TOKEN(ballot.token))
                        : ballot.token != 0 ? PHRASE("%llu.", NUMBER(ballot.token))
                                            : "";
    return tn_log_ballot_is_none(ballot)
               ? "none"
               : PHRASE("%s%llu.%u%s", token, NUMBER(ballot.attempt), ballot.node,
                        run_of(story, ballot.node - 1U, ballot.restart_word));
}

/* ---- Times ----------------------------------------------------------------------------------- */

const char *tn__story_seconds(struct tn__story *story, tn_time span)
{
    span += 100; /* timers are late by less than this */
    return PHRASE("%llu.%03llu", NUMBER(span / TN_SECOND),
                  NUMBER(span % TN_SECOND / TN_MILLISECOND));
}

const char *tn__story_when(struct tn__story *story, tn_time local)
{
    return SECONDS(tn__world_real(story->world, story->node, local) - story->zero);
}

/* ---- Slots and values ------------------------------------------------------------------------ */

const char *tn__story_members(struct tn__story *story, tn_member_set members)
{
    const char *list = "";
    for (; members != 0; members &= members - 1) {
        list = PHRASE("%s%s%d", list, list[0] == '\0' ? "" : ",", __builtin_ctz(members) + 1);
    }
    return list;
}

const char *tn__story_range(struct tn__story *story, uint64_t first, uint64_t last)
{
    return first == last ? PHRASE("%llu", NUMBER(first))
                         : PHRASE("%llu..%llu", NUMBER(first), NUMBER(last));
}

const char *tn__story_called(struct tn__story *story, uint64_t name)
{
    const struct tn__log_operation *called = tn__log_judge_operation(story->judge, name);
    return PHRASE("%.8s", (const char *)&called->command.argument);
}

/* A payload is an envelope and a command, or it names a leader. */
const char *tn__story_content(struct tn__story *story, const struct tn_log_value *value)
{
    const uint8_t *bytes = tn__payload_bytes(value->handle);
    struct tn__log_envelope envelope;
    if (value->kind == TN_LOG_VALUE_CONFIGURATION) {
        return PHRASE("voters {%s}", MEMBERS(value->voters));
    }
    if (bytes == NULL) {
        return "no-op";
    }
    uint32_t lead = tn__log_envelope_read(&envelope, bytes, TN_ENVELOPE_BYTES_MIN);
    return envelope.machine == TN_MACHINE_MASTER
               ? PHRASE("leader %u", envelope.node)
               : tn__story_called(story, tn__get_u64(bytes + lead));
}

const char *tn__story_entries(struct tn__story *story, const struct tn_log_entry *entries,
                              uint32_t count, bool ballots)
{
    const char *list = "";
    if (count > LISTED_MAX) {
        return RANGE(entries[0].slot, entries[count - 1].slot);
    }
    for (uint32_t i = 0; i < count; i++) {
        list = PHRASE("%s%s%s%s%s", list, i == 0 ? "" : ", ",
                      entries[i].slot != 0 ? PHRASE("%llu:", NUMBER(entries[i].slot)) : "",
                      tn__story_content(story, &entries[i].value),
                      ballots ? PHRASE(" (%s)", BALLOT(entries[i].ballot)) : "");
    }
    return list;
}

/* ---- Messages -------------------------------------------------------------------------------- */

static const char *const lease_kinds[TN_MESSAGE_KINDS_END] = {
    "",         "prepare", "promise", "closed", "rejected", "accept",
    "accepted", "refused", "release", "learn",  "report"};

/* The kinds of messages of a log, and the parts that are written of each: b ballot, p the ballot
 * that is promised, e entries, E entries with their ballots, c committed, a accepted, f from this
 * slot on, s slot, r slots. */
static const struct {
    const char *name;
    const char *parts;
} log_kinds[TN_LOG_MESSAGE_KINDS_END] = {
    [TN_LOG_PREPARE] = {"prepare", "bf"},
    [TN_LOG_PROMISE] = {"promise", "bcE"},
    [TN_LOG_ABORT] = {"abort", "bp"},
    [TN_LOG_SUGGEST] = {"suggest", "bp"},
    [TN_LOG_ACCEPT] = {"accept", "be"},
    [TN_LOG_ACCEPTED] = {"accepted", "r"},
    [TN_LOG_HEARTBEAT] = {"heartbeat", "bc"},
    [TN_LOG_HEARTBEAT_ANSWER] = {"answer", ""},
    [TN_LOG_FETCH] = {"fetch", "f"},
    [TN_LOG_FETCHED] = {"fetched", "e"},
    [TN_LOG_FORWARD] = {"forward", "e"},
    [TN_LOG_ASSIGNED] = {"assigned", "s"},
    [TN_LOG_REFUSED] = {"refused", ""},
    [TN_LOG_READ] = {"read", ""},
    [TN_LOG_READ_ANSWER] = {"read-answer", "a"},
    [TN_LOG_RESOLVE] = {"resolve", "s"},
    [TN_LOG_LEASE_ASK] = {"read-lease", ""},
    [TN_LOG_LEASE_GRANT] = {"granted", "f"},
    [TN_LOG_LEASE_END] = {"end", ""},
    [TN_LOG_LEASE_ENDED] = {"ended", ""},
    [TN_LOG_CHECKPOINT_ASK] = {"copy", ""},
    [TN_LOG_CHECKPOINT_PIECE] = {"piece", ""},
    [TN_LOG_STATUS_QUERY] = {"status-query", ""},
    [TN_LOG_STATUS] = {"status", ""},
    [TN_LOG_RECALL] = {"recall", ""},
    [TN_LOG_RECALL_ANSWER] = {"recalled", ""},
    [TN_LOG_CLOSING] = {"closing", ""},
    [TN_LOG_CLOSING_ANSWER] = {"closing-answer", ""},
};

const char *tn__story_kind(const struct tn__world_frame *frame)
{
    return frame->of_lease ? lease_kinds[frame->kind] : log_kinds[frame->kind].name;
}

/* Fields that a kind does not have are empty. */
static const char *lease_label(struct tn__story *story, const struct tn__world_frame *frame)
{
    struct tn_message items[TN_FRAME_ITEMS_MAX];
    if (tn__world_frame_items(story->world, frame, items, TN_FRAME_ITEMS_MAX) == 0) {
        return NULL;
    }
    /* Only an answer reports a live lease. A request names the one that it may replace. */
    bool is_request = items[0].kind == TN_MESSAGE_PREPARE || items[0].kind == TN_MESSAGE_ACCEPT;
    return PHRASE(
        "%s %s%s%s%s%s", tn__story_kind(frame), BALLOT(items[0].ballot),
        items[0].kind == TN_MESSAGE_LEARN || items[0].token == 0
            ? ""
            : PHRASE(", %stag %llu", (items[0].flags & TN__MESSAGE_ADOPTS) != 0 ? "adopts " : "",
                     NUMBER(items[0].token)),
        items[0].successor != 0 ? PHRASE(" for %u", items[0].successor) : "",
        tn_ballot_is_none(items[0].promised) ? ""
                                             : PHRASE(", promised %s", BALLOT(items[0].promised)),
        is_request || tn_ballot_is_none(items[0].lease)
            ? ""
            : PHRASE(", %s is live for %s", BALLOT(items[0].lease), SECONDS(items[0].remaining)));
}

static const char *part_of(struct tn__story *story, char part, const struct tn_log_message *log)
{
    switch (part) {
    case 'b':
        return PHRASE(" %s", BALLOT(log->ballot));
    case 'p':
        return PHRASE(", promised %s", BALLOT(log->promised));
    case 'c':
        return log->committed == 0 ? "" : PHRASE(", committed %llu", NUMBER(log->committed));
    case 'a':
        return PHRASE(" up to %llu", NUMBER(log->accepted));
    case 'f':
        return PHRASE(" from %llu", NUMBER(log->slot));
    case 's':
        return PHRASE(" %llu", NUMBER(log->slot));
    case 'r':
        return PHRASE(" %s", RANGE(log->slot, log->slot_end - 1));
    default:
        return log->entries_count == 0
                   ? ""
                   : PHRASE(part == 'E' ? ", has %s" : " %s",
                            tn__story_entries(story, story->read, log->entries_count, part == 'E'));
    }
}

/* A heartbeat is news if its receiver is up, and has committed less or has another log (C3). Its
 * answer never is. */
static bool is_news(const struct tn__story *story, const struct tn__world_frame *frame,
                    const struct tn_log_message *log)
{
    return log->kind != TN_LOG_HEARTBEAT
               ? log->kind != TN_LOG_HEARTBEAT_ANSWER
               : (log->flags & TN_LOG_FLAG_DIVERGED) != 0 ||
                     (tn__world_is_up(story->world, frame->to) &&
                      log->committed > tn__world_log_status(story->world, frame->to, 0).committed);
}

bool tn__story_read(struct tn__story *story, const struct tn__world_frame *frame,
                    struct tn_log_message *log)
{
    if (!tn__world_read_frame(story->world, frame, log, story->read, story->payloads)) {
        return false;
    }
    for (uint32_t i = 0; i < log->entries_count; i++) {
        if (story->read[i].value.kind == TN_LOG_VALUE_PAYLOAD) {
            story->read[i].value.handle = (uintptr_t)story->payloads[i];
        }
    }
    return true;
}

const char *tn__story_label(struct tn__story *story, const struct tn__world_frame *frame)
{
    const char *label = tn__story_kind(frame);
    struct tn_log_message log;
    if (frame->of_lease) {
        return lease_label(story, frame);
    }
    if (!tn__story_read(story, frame, &log) || !is_news(story, frame, &log)) {
        return NULL;
    }
    for (const char *part = log_kinds[log.kind].parts; *part != '\0'; part++) {
        label = PHRASE("%s%s", label, part_of(story, *part, &log));
    }
    return label;
}
