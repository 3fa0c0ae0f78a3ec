/* Verbs for the programs of the nodes: leases, proposals, reads, other members, and the state of
 * each node. */
#include <string.h>

#include <tenure/error.h>

#include "paxos/lease/lease_voters.h"
#include "paxos/lease/lease_locks.h"
#include "sim/scenario/scenario_internal.h"

#define PROPOSED_AT_ONCE_MAX 16U

/* ---- Leases ---------------------------------------------------------------------------------- */

/* acquire, release, hand-over */
void tn__story_do_request(struct tn__story *story)
{
    bool hand_over = strcmp(story->verb, "hand-over") == 0;
    tn_time told = tn__story_span(story, "told", 0);
    struct tn_request request = {
        .kind = strcmp(story->verb, "acquire") == 0 ? TN_REQUEST_ACQUIRE
                : hand_over                         ? TN_REQUEST_HAND_OVER
                                                    : TN_REQUEST_RELEASE,
        .name_bytes = (uint8_t)strlen(story->name),
        .successor = (tn_node_id)tn__story_number(story, "to", TN_MEMBERS_MAX, 0),
        .not_before = told != 0 ? tn__world_local(story->world, story->node) + told : 0};
    memcpy(request.name, story->name, request.name_bytes);
    tn__request_set_tag(&request, tn__story_number(story, "tag", UINT32_MAX, 0));
    if (tn__story_has(story, "adopt")) {
        tn__request_set_adopts(&request);
        if (!tn__request_adopts(&request)) {
            REFUSE("adopt is for acquire, and needs tag=");
        }
    }
    if (hand_over && request.successor == 0) {
        REFUSE("to= is missing");
    }
    if (!story->wrong) {
        EXPLAIN(DETAIL, request.kind == TN_REQUEST_ACQUIRE ? "P1" : "P6", "get~ a request to %s",
                request.kind == TN_REQUEST_ACQUIRE ? "take the lock" : "give up the lock");
        tn__world_request(story->world, story->node, &request);
    }
}

void tn__story_do_who(struct tn__story *story)
{
    PRINT("%u %s", story->node + 1,
          tn__world_is_up(story->world, story->node) ? tn__story_owner(story) : "down");
    tn__story_note_owner(story);
}

/* ---- Proposals ------------------------------------------------------------------------------- */

/* The text is the command's argument. The judge gives the command its name. */
static void name_command(struct tn__story *story, const char *text, size_t length,
                         struct tn__log_command *command)
{
    if (length == 0 || length > sizeof(command->argument)) {
        REFUSE("a value has 1 to %zu characters", sizeof(command->argument));
        return;
    }
    memcpy(&command->argument, text, length);
    command->name = tn__log_judge_called(
        story->judge,
        &(struct tn__log_operation){.kind = TN_LOG_OPERATION_COMMAND, .command = *command});
}

void tn__story_do_propose(struct tn__story *story)
{
    const struct tn__world_proposal proposal = {.timeout_ns = TN_TIME_NEVER};
    struct tn__log_command commands[PROPOSED_AT_ONCE_MAX];
    uint64_t bytes = tn__story_number(story, "bytes", TN_VALUE_BYTES_DEFAULT / 2, 0);
    const char *at = tn__story_value(story, "value", "");
    uint32_t count = 0;
    for (bool more = true; more && !story->wrong && count < PROPOSED_AT_ONCE_MAX; count++) {
        size_t length = strcspn(at, ",");
        commands[count] =
            (struct tn__log_command){.kind = TN_LOG_COMMAND_PUT, .padding = (uint32_t)bytes};
        name_command(story, at, length, &commands[count]);
        more = at[length] != '\0';
        at += length + 1;
    }
    uint32_t step = tn__story_has(story, "apart") ? 1 : count;
    for (uint32_t i = 0; i < count && !story->wrong; i += step) {
        EXPLAIN(DETAIL, "N4", "get~ \"%s\" from a client, and can't propose it now",
                tn__story_value(story, "value", ""));
        tn__world_propose(story->world, story->node, 0, &commands[i], step, &proposal);
        tn__story_pass(story, 0);
    }
    tn__story_note_window(story);
}

void tn__story_do_read(struct tn__story *story)
{
    EXPLAIN(DETAIL, "R7", "get~ a read from a client");
    tn__world_read(story->world, story->node, 0, TN_READ_LATEST, 1, 0); /* one round */
}

bool tn__story_slot(struct tn__story *story, uint64_t slot, struct tn_log_entry *entry)
{
    struct tn__wal *wal = story->world->processes[story->node].wal;
    struct tn__wal_position position;
    const struct tn_log_entry *read;
    const void *bytes;
    if (tn__wal_locate(wal, 0, slot, &position) != TN_OK ||
        tn__wal_slots_read(wal, &story->slots, &position, 0, slot, &read, &bytes) != TN_OK) {
        return false;
    }
    *entry = *read;
    entry->value.handle = entry->value.kind == TN_LOG_VALUE_PAYLOAD ? (uintptr_t)bytes : 0;
    return true;
}

/* The values on the disk of a node that is up, one after the other. */
void tn__story_do_show(struct tn__story *story)
{
    struct tn_log_status status = tn__world_log_status(story->world, story->node, 0);
    const char *line = tn__world_is_up(story->world, story->node) ? "has" : "down";
    for (uint64_t slot = 1; slot <= status.proposed; slot++) {
        struct tn_log_entry read;
        if (tn__story_slot(story, slot, &read)) {
            line =
                PHRASE("%s %s", line, tn__story_entries(story, &read, 1, slot > status.committed));
        }
    }
    tn__wal_slots_end(&story->slots);
    PRINT("%u %s", story->node + 1, line);
}

/* ---- Members --------------------------------------------------------------------------------- */

/* J1, J6: a node proposes who votes on leases. If that may be, all nodes that are up execute it. */
static void change_voters(struct tn__story *story, tn_member_set voters)
{
    struct tn_request request;
    if (!tn__lease_propose_voters(story->world->processes[story->node].lease, voters,
                                  tn__world_local(story->world, story->node), &request)) {
        LOSE("cannot change the voters like that now (J6)");
        return;
    }
    for (uint32_t i = 0; i < story->nodes_count; i++) {
        tn__world_request(story->world, i, &request);
    }
}

void tn__story_do_reconfigure(struct tn__story *story)
{
    tn_member_set voters = tn__story_nodes(story, "voters", 0);
    if (voters == 0) {
        REFUSE("voters= is missing");
        return;
    }
    EXPLAIN(COMMAND, RULE("J1", "N2"), "propose~ that the voters are %s from now on",
            tn__story_names(story, voters));
    if (!story->has_log) {
        change_voters(story, voters);
        return;
    }
    struct tn_log_status status = tn__world_log_status(story->world, story->node, 0);
    struct tn__replica *replica = story->world->processes[story->node].replica;
    struct tn_log_entry entry = {.value = {.kind = TN_LOG_VALUE_CONFIGURATION,
                                           .voters = voters,
                                           .version = status.configuration + 1}};
    const struct tn_log_event event = {.kind = TN_LOG_EVENT_PROPOSE,
                                       .number = ++tn__replica_proposals(replica, 0)->numbers,
                                       .entries = &entry,
                                       .entries_count = 1};
    tn__world_log_event(story->world, story->node, 0, event);
}

/* ---- status ---------------------------------------------------------------------------------- */

void tn__story_do_status(struct tn__story *story)
{
    uint32_t node = story->node + 1;
    struct tn_log_status log = tn__world_log_status(story->world, story->node, 0);
    struct tn_lease_status lease;
    if (!tn__world_is_up(story->world, story->node)) {
        PRINT("%u down", node);
        return;
    }
    if (story->has_leases) {
        tn_time local = tn__world_local(story->world, story->node);
        tn_lease_status(story->world->processes[story->node].lease, local, &lease);
        PRINT("%u has seen %s, ceiling %s%s", node, TOKEN(lease.counter), TOKEN(lease.ceiling),
              local < lease.restart_wait_end
                  ? PHRASE(", silent until %s", WHEN(lease.restart_wait_end))
                  : "");
    }
    if (story->has_log) {
        PRINT("%u is %s, committed %llu, executed %llu, accepted %llu, promise %s, voters %s", node,
              tn__story_role(story, &log), NUMBER(log.committed), NUMBER(log.applied),
              NUMBER(log.proposed), BALLOT(log.promise), MEMBERS(log.voters));
    }
    tn__story_note_status(story);
}
