/* The committed log, executed once more in the plainest way, and what clients were told. */
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/base/numbers.h"
#include "sim/check/growing_array.h"
#include "sim/judges/log_judge_internal.h"
#include "sim/judges/members_truth.h"
#include "node/replica/apply/once_id.h"

/* ---- Replay ---------------------------------------------------------------------------------- */

enum client_kind { CLIENT_REGISTERED, CLIENT_CHOSEN, CLIENT_WITH_RESULT };

/* How many clients are of this kind. *idlest: the one of them that was idle the longest. */
static uint32_t count_clients(const struct tn__judged_group *group, enum client_kind kind,
                              struct tn__judged_client **idlest)
{
    uint32_t count = 0;
    *idlest = NULL;
    for (uint32_t i = 0; i < group->clients_count; i++) {
        struct tn__judged_client *client = &group->clients[i];
        if (kind == CLIENT_WITH_RESULT ? client->has_result
                                       : client->is_chosen == (kind == CLIENT_CHOSEN)) {
            *idlest = *idlest == NULL || client->slot < (*idlest)->slot ? client : *idlest;
            count++;
        }
    }
    return count;
}

static struct tn__judged_client *add_client(struct tn__judged_group *group,
                                            struct tn__judged_client client)
{
    group->clients = tn__grown(group->clients, group->clients_count, sizeof(group->clients[0]));
    group->clients[group->clients_count] = client;
    return &group->clients[group->clients_count++];
}

/* N4: the registered client that was idle the longest makes room. */
static void register_client(struct tn__judged_group *group, uint64_t id, uint64_t number,
                            uint32_t once_max)
{
    struct tn__judged_client *idlest;
    if (count_clients(group, CLIENT_REGISTERED, &idlest) == once_max) {
        *idlest = group->clients[--group->clients_count];
    }
    (void)add_client(group, (struct tn__judged_client){.client = id, .slot = number});
    group->reserved_upto = UINT64_MAX;
}

/* N4: the oldest results go. */
static void bound_results(struct tn__judged_group *group, uint32_t bytes_max)
{
    struct tn__judged_client *idlest;
    while (count_clients(group, CLIENT_WITH_RESULT, &idlest) * sizeof(idlest->answer) > bytes_max) {
        idlest->has_result = false;
    }
}

static void apply(struct tn__log_judge *judge, const struct tn__sight *sight,
                  struct tn__judged_slot *slot, uint64_t number)
{
    struct tn__judged_group *group = tn__judged_group_of(judge, sight->key);
    struct tn__log_operation *operation = &judge->operations[slot->name - 1];
    slot->answer = tn__registers_execute(&group->state, &operation->command);
    slot->effect = group->changed_in = number;
    if (operation->slot != 0 && operation->key > sight->key && group->is_refounded) {
        return; /* G12: a former member learns of it late, and the new group has it, too */
    }
    if (operation->slot != 0 && operation->key < sight->key && group->has_first_state) {
        bool is_inherited = number <= group->origin.decided && operation->slot == number;
        operation->outcome = is_inherited ? operation->outcome : TN_LOG_OUTCOME_OPEN;
    } else if (operation->slot != 0) {
        BROKEN("inv.P5", COMMAND " has its effect in slot %" PRIu64 " and in %" PRIu64, slot->name,
               operation->slot, number);
    }
    operation->slot = number;
    operation->key = sight->key;
}

/* S2: false: it is for another leader. */
static bool is_led(const struct tn__judged_group *group, struct tn__judged_slot *slot,
                   const struct tn__log_envelope *envelope)
{
    bool is_led =
        envelope->leader_version == 0 || envelope->leader_version == group->leader_version;
    slot->told = is_led ? slot->told : TN__LOG_ANSWER_NOT_LEADER;
    return is_led;
}

/* N7: false: it has a conflict. */
static bool is_current(struct tn__judged_group *group, struct tn__judged_slot *slot,
                       const struct tn__log_envelope *envelope)
{
    if (envelope->prepared_for == 0) {
        return true;
    }
    group->first_prepared = group->first_prepared != 0 ? group->first_prepared : group->replayed;
    bool is_current = envelope->prepared_for > group->changed_in &&
                      envelope->prepared_for >= group->first_prepared;
    slot->told = is_current ? slot->told : TN__LOG_ANSWER_CONFLICT;
    return is_current;
}

bool tn__judge_apply(struct tn__log_judge *judge, const struct tn__sight *sight,
                     struct tn__judged_slot *slot, const struct tn__log_envelope *envelope)
{
    struct tn__judged_group *group = tn__judged_group_of(judge, sight->key);
    bool has_effect = is_led(group, slot, envelope) && is_current(group, slot, envelope);
    if (has_effect) {
        apply(judge, sight, slot, group->replayed);
    }
    return has_effect;
}

/* N4: not an id that a registration may have given, even in a lost slot. */
static bool may_be_chosen(const struct tn__judged_group *group, uint64_t id)
{
    return tn__once_id_is_tagged(id) ? group->reserved_upto == 0 : id > group->reserved_upto;
}

/* N4: an id has its effect once. */
static void apply_once(struct tn__log_judge *judge, const struct tn__sight *sight,
                       struct tn__judged_slot *slot, uint64_t number,
                       const struct tn__log_envelope *envelope)
{
    struct tn__judged_group *group = tn__judged_group_of(judge, sight->key);
    const struct tn__world_options *options = &judge->world->options;
    struct tn__judged_client *idlest;
    struct tn__judged_client *known = NULL;
    for (uint32_t i = 0; i < group->clients_count && known == NULL; i++) {
        known = group->clients[i].client == envelope->client ? &group->clients[i] : NULL;
    }
    bool is_first =
        known == NULL && envelope->sequence == 1 && may_be_chosen(group, envelope->client);
    if (is_first && count_clients(group, CLIENT_CHOSEN, &idlest) == options->once_max) {
        slot->told = TN__LOG_ANSWER_FULL;
    } else if (known == NULL ? !is_first : envelope->sequence < known->sequence) {
        slot->told = TN__LOG_ANSWER_EVICTED;
    } else if (known != NULL && envelope->sequence == known->sequence) {
        slot->told = known->has_result ? TN__LOG_ANSWER_REPEATED : TN__LOG_ANSWER_NO_RESULT;
        slot->answer = known->answer;
        slot->effect = known->effect;
    } else if (tn__judge_apply(judge, sight, slot, envelope)) {
        if (known == NULL) {
            known = add_client(
                group, (struct tn__judged_client){.client = envelope->client, .is_chosen = true});
        }
        known->sequence = envelope->sequence;
        known->slot = number;
        known->effect = number;
        known->answer = slot->answer;
        known->has_result = true;
        bound_results(group, options->once_bytes_max);
    }
}

/* inv.P5: a client has proposed these bytes. */
static bool was_proposed(struct tn__log_judge *judge, const struct tn__sight *sight,
                         uint64_t number, const struct tn__log_command *command)
{
    if (command->name == 0 || command->name > judge->operations_count) {
        BROKEN("inv.P5", SLOT " holds what nobody proposed", number);
        return false;
    }
    const struct tn__log_operation *operation = &judge->operations[command->name - 1];
    struct tn__log_command original = *command;
    original.seen = 0; /* N7: the machine judges this field */
    if (operation->group != sight->group || operation->kind != TN_LOG_OPERATION_COMMAND ||
        memcmp(&operation->command, &original, sizeof(original)) != 0) {
        BROKEN("inv.P5", SLOT " is not what client command %" PRIu64 " said", number,
               command->name);
        return false;
    }
    return true;
}

/* N4: no slot holds a command that was called not chosen. A call may end so after the group has
 * refused its copy. The judge meets that slot again after a recovery, which must refuse it, too. */
static void judge_not_chosen(struct tn__log_judge *judge, const struct tn__sight *sight,
                             uint64_t number, const struct tn__judged_slot *slot)
{
    struct tn__log_operation *operation = &judge->operations[slot->name - 1];
    bool is_refused = slot->told == TN__LOG_ANSWER_EVICTED || slot->told == TN__LOG_ANSWER_FULL ||
                      slot->told == TN__LOG_ANSWER_NOT_LEADER;
    if (operation->outcome == TN_LOG_OUTCOME_NOT_CHOSEN && !(is_refused && operation->is_refused) &&
        !tn__judged_may_be_revived(judge, tn__judged_group_of(judge, sight->key), number)) {
        BROKEN("N4", SLOT " holds command %" PRIu64 ", which was called not chosen", number,
               slot->name);
    }
    operation->is_refused |= is_refused;
}

/* G4: the survivor's groups go on with it alone, and the others are dissolved. */
static struct tn__placement place_on_survivor(const struct tn__roster *first,
                                              const struct tn__placement *former)
{
    bool was_member = first->since[__builtin_ctz(first->voters)] <= former->version;
    tn_member_set members = was_member ? former->members & first->voters : 0;
    return (struct tn__placement){.version = first->version, .members = members, .voters = members};
}

/* G8 (placement_list.h has the layout). */
static void note_placement(struct tn__log_judge *judge, const uint8_t *bytes, uint32_t count,
                           const struct tn__roster *roster)
{
    uint32_t key = tn__get_u32(bytes + 4);
    tn_member_set members = tn__get_u32(bytes + 8);
    bool founds = (bytes[20] & 1U) != 0;
    if (founds && key > judge->groups[tn__world_index_of(key)].key) {
        if (!tn__log_judge_is_dissolved(judge, tn__world_index_of(key))) {
            tn__world_object(judge->world, TN_WORLD_NONE, "G5.key",
                             "key %u is founded, and the former group is not dissolved", key);
        }
        tn__judged_group_begin(judge, key);
        if (roster->version > judge->first.version) {
            tn__judged_group_of(judge, key)->configurations[0].voters = /* until it has slot 1 */
                tn__truth_ids(roster, tn__get_u32(bytes + 12));
        }
        tn__judge_founding(judge, key, (bytes[20] & 8U) != 0 ? tn__get_u32(bytes + count - 4) : 0);
    }
    struct tn__judged_group *group = tn__judged_group_of(judge, key);
    if (founds && group->founded_by != 0) {
        return;
    }
    if (!founds && group->placed_in == 0) { /* also those that have left the cluster just now */
        for (uint32_t i = 0; i < judge->world->nodes_count; i++) {
            const struct tn__world_process *process = &judge->world->processes[i];
            group->names |= tn__judged_name_bit(process->roster.names[i]) |
                            tn__judged_name_bit(roster->names[i]);
        }
    }
    group->placement = (struct tn__placement){.version = roster->version,
                                              .members = members,
                                              .voters = tn__get_u32(bytes + 12),
                                              .leaving = tn__get_u32(bytes + 16)};
    if (roster->version < judge->first.version) {
        group->placement = place_on_survivor(&judge->first, &group->placement);
    }
    group->awaits_refounding = (bytes[20] & 4U) != 0;
    group->placed_ids = members != 0 ? tn__truth_ids(roster, members) : group->placed_ids;
    group->ids_at_end = tn__truth_ids(roster, tn__roster_members(roster)) &
                        (group->placed_ids != 0 ? group->placed_ids : UINT32_MAX);
    group->founded_by = founds ? roster->version : group->founded_by;
    group->placed_in = group->placed_in == 0 ? roster->version : group->placed_in;
    for (; members != 0; members &= members - 1) {
        group->names |= tn__judged_name_bit(roster->names[__builtin_ctz(members)]);
    }
}

/* Is this the version of the last roster in the cluster log, or of a recovery since then? */
static bool is_latest(const struct tn__log_judge *judge, uint32_t version)
{
    return version == judge->rosters_count ||
           (version > judge->rosters_count && version < TN__JUDGED_ROSTERS_MAX &&
            judge->began_cluster[version]);
}

/* The cluster log: a roster counts if it has the next version, and the first founding of a group by
 * the newest roster (G5; membership.h has the layout). */
static void note_members(struct tn__log_judge *judge, const uint8_t *bytes, uint32_t count)
{
    struct tn__roster roster;
    uint32_t head = tn__get_u32(bytes) == 0xfffe0000U ? TN_PLACEMENT_VALUE_BYTES : 0;
    bool founds = head == 0 && tn__get_u16(bytes) == 0 && is_latest(judge, tn__get_u32(bytes + 4));
    uint32_t keys_end = 16 + 4U * tn__get_u16(bytes + 2);
    for (uint32_t at = 16; founds && at < count && at < keys_end; at += 4) {
        struct tn__judged_group *group = tn__judged_group_of(judge, tn__get_u32(bytes + at));
        group->has_no_founders |= group->founded_by == 0 && tn__get_u32(bytes + 8) == 0;
        group->founded_by = group->founded_by == 0 ? tn__get_u32(bytes + 4) : group->founded_by;
    }
    if (tn__roster_read(bytes + head, count - head, &roster) != 0 &&
        is_latest(judge, roster.version - 1)) {
        judge->rosters_count = roster.version;
        tn_assert(roster.version < TN__JUDGED_ROSTERS_MAX);
        memcpy(judge->rosters[roster.version], roster.ids, sizeof(judge->rosters[0]));
        judge->roster = roster.version > judge->first.version ? roster : judge->first;
        if (head != 0) {
            note_placement(judge, bytes, count, &roster);
        }
    }
}

/* G2: the next version governs from one window later on. One that was proposed beside it counts for
 * nothing. */
static void reconfigure(struct tn__log_judge *judge, struct tn__judged_group *group,
                        uint64_t number, const struct tn_log_value *value)
{
    struct tn__judged_configuration *last = &group->configurations[group->configurations_count - 1];
    if (group->recorded_in == 0 && value->window_slots != 0 && value->mode != 0 &&
        (value->version == 0 || last->version == 0)) { /* G7 */
        group->recorded_in = number;
        group->window_slots = value->window_slots;
        group->mode = value->mode;
    }
    if (value->version < judge->first.version || number <= group->origin.decided) {
        /* G4: the survivor votes in place of the lost members. */
        last->version = number == 1 ? judge->first.version : last->version;
    } else if (value->version > last->version && number >= last->from) {
        uint32_t voters = 0; /* a bit for each member id */
        for (uint32_t i = 0; i < TN_WORLD_NODES_MAX; i++) {
            bool changes = judge->world->options.changes != 0;
            uint32_t id = changes ? judge->rosters[value->version][i] : i + 1;
            voters |= (value->voters >> i & 1U) != 0 ? 1U << (id - 1) : 0;
        }
        tn_assert(group->configurations_count < TN__JUDGED_CONFIGURATIONS_MAX);
        group->configurations[group->configurations_count++] = (struct tn__judged_configuration){
            .from = number + (last->version == 0 ? 1 : group->window_slots),
            .version = value->version,
            .voters = voters};
    }
}

static void replay_leader_record(struct tn__judged_group *group, uint32_t tag, uint64_t token)
{
    if (token > group->leader_token) {
        group->leader_version =
            tn__leader_version(group->leader_version, group->replayed, tag, token);
        group->leader_token = token;
    }
}

void tn__judge_replay_value(struct tn__log_judge *judge, const struct tn__sight *sight,
                            struct tn__judged_value kept)
{
    struct tn__judged_group *group = tn__judged_group_of(judge, sight->key);
    const struct tn_log_value *value = &kept.head;
    uint64_t number = ++group->replayed;
    struct tn__judged_slot *slot = tn__judged_slot_at(judge, sight->key, number);
    slot->value = kept;
    struct tn__log_envelope envelope;
    struct tn__log_command command;
    if (value->kind == TN_LOG_VALUE_PAYLOAD) {
        const uint8_t *bytes = kept.bytes;
        uint32_t lead = tn__log_envelope_read(&envelope, bytes, value->bytes);
        if (tn__world_decides_members(&judge->world->options, sight->group)) {
            note_members(judge, bytes + lead, value->bytes - lead);
        } else if (lead > 0 && envelope.machine == TN_MACHINE_SYSTEM) {
            slot->registers = true;
            slot->answer = tn__once_id(envelope.cluster_tag, number);
            register_client(group, slot->answer, number, judge->world->options.once_max);
        } else if (lead > 0 && envelope.machine == TN_MACHINE_DIGESTS) {
            /* digest_judge.h judges these. */
        } else if (lead > 0 && envelope.machine == TN_MACHINE_MASTER) {
            replay_leader_record(group, envelope.cluster_tag, tn__get_u64(bytes + lead));
        } else if (lead > 0 &&
                   (judge->world->options.store != 0 || judge->world->program.open != NULL)) {
            /* A command of the store (service_judge.h), or of a program's machine. */
        } else if (lead == 0 ||
                   !tn__log_command_read(&command, bytes + lead, value->bytes - lead)) {
            BROKEN("inv.P5", SLOT " holds no command", number);
        } else if (was_proposed(judge, sight, number, &command)) {
            slot->name = command.name;
            if (envelope.client != 0) {
                apply_once(judge, sight, slot, number, &envelope);
            } else if (tn__log_envelope_has_member_id(&envelope)) {
                tn__judge_apply_lane(judge, sight, slot, &envelope);
            } else {
                (void)tn__judge_apply(judge, sight, slot, &envelope); /* the slot has its answer */
            }
            judge_not_chosen(judge, sight, number, slot);
        }
    } else if (value->kind == TN_LOG_VALUE_CONFIGURATION) {
        reconfigure(judge, group, number, value);
    }
    slot->state = group->state;
}

struct tn__judged_value tn__judged_value_of(struct tn__log_judge *judge,
                                            const struct tn_log_value *value)
{
    struct tn__judged_value kept = {.head = *value};
    if (value->kind == TN_LOG_VALUE_PAYLOAD) {
        kept.bytes = memcpy(tn__arena_take(&judge->world->parcels, value->bytes),
                            tn__payload_bytes(value->handle), value->bytes);
    }
    return kept;
}

void tn__judge_replay(struct tn__log_judge *judge, const struct tn__sight *sight,
                      const struct tn_log_entry *entry)
{
    if (entry->slot != tn__judged_group_of(judge, sight->key)->replayed + 1) {
        return; /* replayed already; a gap is inv.P8's */
    }
    tn__judge_kept(judge, sight, tn__log_value_digest(&entry->value));
    tn__judge_replay_value(judge, sight, tn__judged_value_of(judge, &entry->value));
}

/* ---- What clients say ------------------------------------------------------------------------ */

uint64_t tn__log_judge_called(struct tn__log_judge *judge,
                              const struct tn__log_operation *operation)
{
    judge->operations =
        tn__grown(judge->operations, judge->operations_count, sizeof(judge->operations[0]));
    uint64_t name = ++judge->operations_count;
    struct tn__log_operation *kept = &judge->operations[name - 1];
    *kept = *operation;
    kept->command.name = name;
    kept->called = judge->world->now;
    kept->returned = TN_TIME_NEVER;
    kept->slot = 0;
    kept->key = kept->group;
    kept->outcome = TN_LOG_OUTCOME_OPEN;
    judge->world->counts.calls = name;
    return name;
}

struct tn__log_operation *tn__log_judge_operation(const struct tn__log_judge *judge, uint64_t name)
{
    tn_assert(name >= 1 && name <= judge->operations_count);
    return &judge->operations[name - 1];
}

static void see_done(struct tn__log_judge *judge, const struct tn__sight *sight,
                     struct tn__log_operation *operation)
{
    const struct tn_proposal_result *outcome = sight->outcome;
    const struct tn__judged_group *group = tn__judged_group_of(judge, sight->key);
    uint64_t name = sight->word;
    if (outcome->slot > group->replayed ||
        tn__judged_slot_at(judge, group->key, outcome->slot)->name != name) {
        BROKEN("N4", COMMAND " was told slot %" PRIu64 ", where it is not", name, outcome->slot);
        return;
    }
    const struct tn__judged_slot *slot = tn__judged_slot_at(judge, group->key, outcome->slot);
    uint64_t result = outcome->bytes_count == 8 ? tn__get_u64(outcome->bytes) : 0;
    uint32_t told = outcome->repeated == 1   ? TN__LOG_ANSWER_REPEATED
                    : outcome->repeated == 2 ? TN__LOG_ANSWER_NO_RESULT
                                             : TN__LOG_ANSWER_EXECUTED;
    bool is_lost = judge->world->options.covers != 0 && slot->told == TN__LOG_ANSWER_REPEATED &&
                   told == TN__LOG_ANSWER_NO_RESULT;
    if ((slot->told != told && !TN_ALLOWS(judge->world, LOST_RESULT, is_lost)) ||
        result != (told == TN__LOG_ANSWER_NO_RESULT ? 0 : slot->answer)) {
        BROKEN("N4", COMMAND " was told another result than slot %" PRIu64 " has", name,
               outcome->slot);
        return;
    }
    if (!slot->is_chosen) {
        BROKEN("inv.P4", SLOT " was acknowledged and is on no majority's disks", outcome->slot);
    }
    bool is_taken_over = group->is_refounded && operation->key > sight->key;
    if (operation->outcome == TN_LOG_OUTCOME_OPEN && !is_taken_over) { /* else a try has ended */
        operation->result = slot->answer;
        operation->slot = slot->effect;
        operation->key = sight->key;
        operation->returned = judge->world->now;
        operation->outcome = TN_LOG_OUTCOME_DONE;
    }
}

/* The registration that gives this id in the present cluster, or NULL. */
static struct tn__judged_slot *find_registration(struct tn__log_judge *judge, uint32_t key,
                                                 uint64_t id)
{
    const struct tn__judged_group *group = tn__judged_group_of(judge, key);
    for (uint64_t number = 1; number <= group->replayed;
         number = tn__judged_next_slot(group, number)) {
        struct tn__judged_slot *slot = tn__judged_slot_at(judge, group->key, number);
        if (slot->registers && slot->answer == id) {
            return slot;
        }
    }
    return NULL;
}

/* N4: no client of a lost cluster or of a former group can have this id. That cluster may have got
 * further than its survivor knows, so any slot may have been an id. */
static void judge_lost_ids(struct tn__log_judge *judge, const struct tn__sight *sight, uint64_t id)
{
    const struct tn__world_process *process = &judge->world->processes[sight->process];
    const struct tn__roster *roster = &process->replica->members.roster;
    if (!tn__once_id_is_tagged(id)) {
        if (roster->founded > 1) {
            BROKEN("N4", "a survivor gives the id %" PRIu64 ", which may be a lost one", id);
        } else if (sight->key >= TN_GROUP_KEY_STEP) {
            BROKEN("N4", "a group that is founded anew gives the slot %" PRIu64 " as an id", id);
        }
        return;
    }
    for (uint64_t i = 0; i < judge->operations_count; i++) {
        const struct tn__log_operation *other = &judge->operations[i];
        if (other->kind == TN_LOG_OPERATION_REGISTER && other->result == id &&
            other->key % TN_GROUP_KEY_STEP == sight->key % TN_GROUP_KEY_STEP) {
            BROKEN("N4", "a client of a former log has the id %" PRIu64 ", too", id);
        }
    }
}

/* N4: the id is that of a registration, and no other client has it. */
static void see_registered(struct tn__log_judge *judge, const struct tn__sight *sight,
                           struct tn__log_operation *operation)
{
    uint64_t client = sight->outcome->slot;
    bool has_id = sight->outcome->error == TN_OK;
    operation->outcome = has_id ? TN_LOG_OUTCOME_DONE : TN_LOG_OUTCOME_NOT_CHOSEN;
    struct tn__judged_slot *slot = has_id ? find_registration(judge, sight->key, client) : NULL;
    if (has_id && (slot == NULL || slot->is_issued)) {
        BROKEN("N4", "a client got the id %" PRIu64 ", which is not its own", client);
    } else if (has_id) {
        judge_lost_ids(judge, sight, client);
        slot->is_issued = true;
        operation->key = sight->key;
        operation->result = client;
    }
}

/* N7: a call gives up only after the stated number of conflicts. */
static void see_conflict(struct tn__log_judge *judge, const struct tn__sight *sight)
{
    const struct tn__judged_group *group = tn__judged_group_of(judge, sight->key);
    uint32_t conflicts = 0;
    for (uint64_t number = 1; number <= group->replayed;
         number = tn__judged_next_slot(group, number)) {
        const struct tn__judged_slot *slot = tn__judged_slot_at(judge, group->key, number);
        conflicts += slot->name == sight->word && slot->told == TN__LOG_ANSWER_CONFLICT;
    }
    if (conflicts < TN_CONFLICTS_MAX) {
        BROKEN("N7", COMMAND " has ended after only %u conflicts", sight->word, conflicts);
    }
}

void tn__judge_ended(struct tn__log_judge *judge, const struct tn__sight *sight)
{
    int error = sight->outcome->error;
    bool is_refused =
        error == TN_ERROR_EVICTED || error == TN_ERROR_FULL || error == TN_ERROR_NOT_LEADER;
    struct tn__log_operation *operation = tn__log_judge_operation(judge, sight->word);
    if (sight->end != NULL) {
        tn__judge_member_call(judge, sight);
    }
    if (error == TN_ERROR_UNKNOWN) {
        return; /* the outcome stays open */
    }
    if (error == TN_ERROR_CONFLICT) {
        see_conflict(judge, sight);
    }
    if (operation->kind == TN_LOG_OPERATION_REGISTER) {
        see_registered(judge, sight, operation);
    } else if (error == TN_OK) {
        see_done(judge, sight, operation);
    } else if (is_refused || operation->once_client == 0) { /* else another try may be under way */
        if (is_refused && !operation->is_refused) {
            BROKEN("N4", COMMAND " was refused by no slot", sight->word);
        }
        bool is_lost = operation->key != sight->key &&
                       tn__judged_group_of(judge, (uint32_t)tn__smaller(operation->key, sight->key))
                           ->is_refounded;
        if (error != TN_ERROR_EVICTED && operation->slot != 0 && !is_lost) {
            BROKEN(is_refused ? "S2" : "N4", COMMAND " is refused and stands in slot %" PRIu64,
                   sight->word, operation->slot);
        }
        if (operation->outcome == TN_LOG_OUTCOME_OPEN) {
            operation->outcome = is_refused ? TN_LOG_OUTCOME_REFUSED : TN_LOG_OUTCOME_NOT_CHOSEN;
        }
    }
}

void tn__log_judge_read(struct tn__log_judge *judge, uint32_t process, uint64_t name,
                        uint64_t value, uint64_t number)
{
    struct tn__log_operation *operation = tn__log_judge_operation(judge, name);
    operation->key = judge->world->processes[process].groups[operation->group].key;
    const struct tn__judged_group *group = tn__judged_group_of(judge, operation->key);
    operation->result = value;
    operation->slot = number;
    const struct tn__registers nothing = {0};
    const struct tn__registers *state = number == 0 || number > group->replayed
                                            ? &nothing
                                            : &tn__judged_slot_at(judge, group->key, number)->state;
    if (number > group->replayed || state->values[operation->command.key] != value) {
        tn__world_object(judge->world, process, "Reads 3",
                         "a read at slot %" PRIu64 " shows another value than the log", number);
    }
    operation->returned = judge->world->now;
    operation->outcome = TN_LOG_OUTCOME_DONE;
}
