/* Leases that lead groups (N1): the owner of the lease "log/7" leads the group with id 7.
 *
 * Each member that could lead is a candidate for the lease, always. Whether it is one is a state of
 * the lease machine, which requests of others change: a hand-over ends the candidacy, a full table
 * refuses it. So this file keeps no copy of that state. It compares it with what the group needs
 * after each change, and once more after each request that it made, until the two agree:
 *
 *     group added, state changed, store full, lease lost or released
 *         --> look_at --> with the next TIMER: wanted == fit? --> done
 *                              ^                    |
 *                              +-- one lease later -+--> ACQUIRE or RELEASE
 *
 * After a release the member stands back for one lease, so that another one comes first. It does so
 * for longer if its lease has expired, and a majority has much quicker links.
 *
 * The leader record (S1). In each tenure this node proposes one entry that names it as the leader,
 * before the proposals that are waiting already. The slot of the entry is the leader's version:
 *
 *     tenure begins --> propose --> executed here? --yes--> done
 *                          ^              |
 *                          '--- a wait ---' no: it was refused, or lost its slot
 *
 * A copy that is committed later has no effect (system_state.h).
 *
 * A new leader first fetches what it lacks, and commits nothing meanwhile. If it lacks more than a
 * window, it gives the lease to a connected member that has it (E14). So does a leader that
 * holds up the others (give_way.h). A member is no candidate after that, nor while its disk hangs
 * (health.h) or its state machines lag (lag.h). A leader yields to a preferred member (H3) only if
 * that is no poor leader (replica_delays.h). Among equal priorities, spread.h may prefer one.
 *
 * A release waits for the slots in flight, and for read leases (replica_release.h).
 *
 * Invariant: replica->look_at is not after the look_at of any group. */
#include <string.h>

#include <tenure/group.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/node_base/crc32c.h"
#include "common/base/numbers.h"
#include "common/base/random.h"
#include "paxos/lease/lease_times.h"
#include "paxos/lease/lease_view.h"
#include "paxos/lease/quorum.h"
#include "node/replica/apply/cluster_tag.h"
#include "node/replica/candidacy.h"
#include "node/replica/durable/replica_budget.h"
#include "node/replica/members/replica_refounding.h"
#include "paxos/log/log_leave.h"
#include "paxos/log/log_round_trips.h"
#include "node/replica/peers/replica_delays.h"
#include "node/replica/peers/replica_status.h"
#include "node/replica/replica_give_way.h"
#include "node/replica/replica_release.h"
#include "node/replica/replica_spread.h"

/* A member that can't renew its lease stands back for so many lease times. */
#define CONGESTED_LEASES 5U

/* ---- Names ----------------------------------------------------------------------------------- */

/* Returns the length of the name with it. Each renewal needs the name, and snprintf() is slow. */
static uint32_t append_number(char *name, uint32_t length, uint32_t number)
{
    length = number < 10 ? length : append_number(name, length, number / 10);
    name[length] = (char)('0' + number % 10);
    return length + 1;
}

/* A group that was deleted and opened again is another one, and so is its lease. */
uint32_t tn__group_lease_name(uint32_t group, char name[TN_NAME_BYTES_MAX])
{
    uint32_t deletions = group / TN_GROUP_KEY_STEP;
    uint32_t length = sizeof(TN_GROUP_LEASE_PREFIX) - 1;
    memcpy(name, TN_GROUP_LEASE_PREFIX, length);
    length = append_number(name, length, group % TN_GROUP_KEY_STEP);
    if (deletions > 0) {
        name[length] = '/';
        length = append_number(name, length + 1, deletions);
    }
    tn_assert(length < TN_NAME_BYTES_MAX);
    name[length] = '\0';
    return length;
}

/* The number at *at, which moves behind it. */
static uint32_t read_number(const char *name, uint32_t length, uint32_t *at)
{
    uint32_t number = 0;
    while (*at < length && name[*at] >= '0' && name[*at] <= '9' && number <= TN_GROUP_ID_MAX) {
        number = 10 * number + (uint32_t)(name[(*at)++] - '0');
    }
    return number;
}

uint32_t tn__group_of_lease(const char *lease, uint32_t lease_bytes)
{
    uint32_t at = sizeof(TN_GROUP_LEASE_PREFIX) - 1;
    if (lease_bytes <= at || memcmp(lease, TN_GROUP_LEASE_PREFIX, at) != 0) {
        return TN_NO_GROUP;
    }
    uint32_t id = read_number(lease, lease_bytes, &at);
    at += 1; /* the slash, if there is one */
    uint32_t deletions = read_number(lease, lease_bytes, &at);
    if (id > TN_GROUP_ID_MAX || deletions > TN_GROUP_ID_MAX) {
        return TN_NO_GROUP;
    }
    uint32_t key = id + deletions * TN_GROUP_KEY_STEP;
    char name[TN_NAME_BYTES_MAX];
    return tn__group_lease_name(key, name) == lease_bytes && memcmp(name, lease, lease_bytes) == 0
               ? key
               : TN_NO_GROUP;
}

struct tn__replica_group *tn__replica_led_group(const struct tn__replica *replica, uint32_t table,
                                                const char *lease, uint32_t lease_bytes)
{
    uint32_t key = tn__group_of_lease(lease, lease_bytes);
    struct tn__replica_group *group = key != TN_NO_GROUP ? tn__replica_here(replica, key) : NULL;
    return group != NULL && group->table == (int32_t)table ? group : NULL;
}

/* ---- Candidates ------------------------------------------------------------------------------ */

static tn_time one_lease(const struct tn__replica *replica, const struct tn__replica_group *group)
{
    tn_assert(group->table >= 0 && group->table < (int32_t)TN_TABLES_MAX);
    return replica->lease_ns[group->table];
}

void tn__replica_look(struct tn__replica *replica, struct tn__replica_group *group, tn_time when)
{
    if (group->table >= 0) {
        tn_assert(replica->lease != NULL && group->log != NULL);
        group->look_at = when < group->look_at ? when : group->look_at;
        replica->look_at = when < replica->look_at ? when : replica->look_at;
    }
}

/* A member whose lease has run out reports that it is a poor leader. But the Prepares by which it
 * has tried to renew the lease arrive before that report. */
bool tn__replica_may_yield(const void *context, uint32_t member, const struct tn_message *prepare,
                           bool is_tie)
{
    const struct tn__replica *replica = context;
    struct tn__replica_group *group =
        tn__replica_led_group(replica, prepare->table, prepare->name, prepare->name_bytes);
    if (group == NULL) {
        return !is_tie;
    }
    if (!tn__replica_favours(group, member, is_tie)) {
        return false;
    }
    tn_member_set poor = tn__replica_poor_leaders(replica) | tn__replica_waiting_peers(replica) |
                         tn__replica_slow_links(replica, tn__replica_self(replica));
    bool yields = (poor >> member & 1U) == 0 &&
                  (replica->frames.options.members[member] != group->way.predecessor ||
                   replica->now >= group->way.opened_at + one_lease(replica, group));
    if (yields) { /* no request and no notice shows it, and a drain is to be planned */
        tn__replica_look(group->replica, group, 0);
    }
    return yields;
}

/* E14: a new leader first fetches what it lacks, and nothing is committed meanwhile. If it lacks
 * more than a window, a connected member that has it leads better. But a majority that lacks the
 * same slot decides it again, and needs no fetch. Returns that member; 0: none. */
static tn_node_id find_ahead(const struct tn__replica *replica,
                             const struct tn__replica_group *group)
{
    const struct tn__frames *frames = &replica->frames;
    struct tn_log_status status;
    tn_log_status(group->log, replica->now, &status);
    tn_member_set present = frames->connected[TN_CHANNEL_CONTROL] | 1U << frames->options.self;
    if (tn__quorum_reached(tn__log_lacking(group->log) & present & status.voters, status.voters)) {
        return 0;
    }
    for (uint32_t i = 0; i < frames->options.members_count; i++) {
        if (frames->options.members[i] == status.ahead_member &&
            !tn__roster_is_witness(&replica->members.roster, i) && /* X10: it fetches from that */
            status.ahead > status.committed + status.window_slots && (present >> i & 1U) != 0) {
            return status.ahead_member;
        }
    }
    return 0;
}

/* When to look at a write that takes long; TN_TIME_NEVER: none does. Each event of the lease asks
 * this, so starting a write needs no timer. */
static tn_time next_stall_look(const struct tn__replica_group *group)
{
    const struct tn__replica *replica = group->replica;
    tn_time step = one_lease(replica, group) / 4;
    bool is_long = group->line.appended > group->line.durable &&
                   tn__wait_clock_age(&replica->health.disk, replica->now) >= step;
    return is_long ? replica->now + step : TN_TIME_NEVER;
}

static void report_stall(struct tn__replica_group *group, bool owns)
{
    const struct tn__replica *replica = group->replica;
    enum tn__stall_verdict verdict = tn__replica_stall_verdict(group, owns);
    if (verdict != TN_STALL_NONE && verdict != group->stall) {
        group->stall = verdict;
        if (replica->world.stalled != NULL) {
            replica->world.stalled(replica->world.context, group->id, verdict,
                                   tn__wait_clock_age(&replica->health.disk, replica->now));
        }
    }
}

void tn__replica_ask_lease(struct tn__replica *replica, const struct tn_request *request)
{
    struct tn_event event = {.kind = TN_EVENT_REQUEST,
                             .now = replica->now,
                             .random = tn__random_next(&replica->random),
                             .request = request};
    tn__replica_lease(replica, &event);
}

struct tn_lease_view tn__replica_view_lease(const struct tn__replica_group *group, tn_time now,
                                            struct tn_request *request)
{
    struct tn_lease_view view;
    *request = (struct tn_request){.table = (uint8_t)group->table, .priority = group->priority};
    request->name_bytes = (uint8_t)tn__group_lease_name(group->id, request->name);
    (void)tn_lease_who(group->replica->lease, request->table, request->name, request->name_bytes,
                       now, &view); /* a name that is not known is not wanted either */
    return view;
}

static void look_at_lease(struct tn__replica *replica, struct tn__replica_group *group)
{
    tn_assert(group->presence == TN__GROUP_HERE && group->look_at <= replica->now);
    if (group->releasing.kind != 0) {
        struct tn_request again = group->releasing;
        group->look_at = TN_TIME_NEVER;
        tn__replica_ask_lease(replica, &again);
        return; /* its end is looked at, too */
    }
    struct tn_request request;
    const struct tn_lease_view view = tn__replica_view_lease(group, replica->now, &request);
    report_stall(group, view.owned != 0);
    if (view.leaving != 0) {
        tn__replica_plan_drain(group, view.deadline);
    }
    bool fit = tn__replica_why_not_lead(group, view.owned != 0) == TN_UNFIT_NONE;
    request.successor = fit && view.owned != 0 ? find_ahead(replica, group) : 0;
    if (view.owned != 0 && group->way.cause != 0) {
        request.successor = replica->frames.options.members[group->way.successor];
    }
    group->look_at = TN_TIME_NEVER;
    if ((view.wanted != 0) == fit && request.successor == 0) {
        /* No event of this group ends the first two, or shows that a majority lacks a slot. */
        if (tn__replica_leaves_lead(group) || tn__replica_leaves_lead_for_space(group, false) ||
            tn__log_needs_checkpoint(group->log)) {
            group->look_at = replica->now + one_lease(replica, group);
        }
        return;
    }
    if (fit && replica->now < group->stand_back_until) {
        group->look_at = group->stand_back_until;
        return;
    }
    group->look_at = replica->now + one_lease(replica, group);
    request.kind = request.successor != 0 ? TN_REQUEST_DROP /* only this names a successor */
                   : fit                  ? TN_REQUEST_ACQUIRE
                                          : TN_REQUEST_RELEASE;
    if (request.kind != TN_REQUEST_ACQUIRE) {
        tn__replica_keep_deadline(replica, group->id, replica->now, &request);
    }
    tn__replica_ask_lease(replica, &request);
}

void tn__replica_look_at_leases(struct tn__replica *replica)
{
    tn_assert(replica->lease != NULL);
    replica->look_at = TN_TIME_NEVER;
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        struct tn__replica_group *group = &replica->groups[replica->order[i]];
        if (group->presence == TN__GROUP_HERE && group->look_at <= replica->now) {
            look_at_lease(replica, group);
            tn__replica_look(replica, group, next_stall_look(group));
            tn__replica_look(replica, group, tn__replica_check_spread(group));
        }
        replica->look_at = group->look_at < replica->look_at ? group->look_at : replica->look_at;
    }
}

/* ---- What operators and programs ask for ----------------------------------------------------- */

/* The group if it is here and a lease decides who leads it, else NULL. */
static const struct tn__replica_group *find_led(const struct tn__replica *replica, uint32_t group)
{
    const struct tn__replica_group *found = tn__replica_here(replica, group);
    return found != NULL && found->table >= 0 ? found : NULL;
}

int tn__replica_hand_over(const struct tn__replica *replica, uint32_t group, tn_node_id successor,
                          tn_time now, struct tn_request *request)
{
    const struct tn__frames_options *options = &replica->frames.options;
    const struct tn__replica_group *led = find_led(replica, group);
    if (led == NULL || successor == options->members[options->self]) {
        return TN_ERROR_NOT_FOUND;
    }
    if (tn__replica_view_lease(led, now, request).owned == 0) {
        return TN_ERROR_NOT_LEADER;
    }
    struct tn_log_status status;
    tn_log_status(led->log, now, &status);
    const struct tn__roster *roster = &replica->members.roster;
    if (successor == 0 && __builtin_popcount(status.voters & ~roster->witnesses) == 1) {
        return TN_ERROR_NOT_FOUND; /* no other member can lead */
    }
    bool has_roles = successor != 0 && roster->version != 0;
    int32_t place = has_roles ? tn__roster_find(roster, successor) : -1;
    tn_member_set voters = led->placement.version != 0 ? led->placement.voters : roster->voters;
    if (place >= 0 && ((voters & ~roster->witnesses) >> place & 1U) == 0) {
        return TN_ERROR_NOT_FOUND; /* a follower, a learner or a witness can't lead */
    }
    request->kind = TN_REQUEST_DROP; /* this node stays a candidate */
    request->successor = successor;
    return TN_OK;
}

bool tn__replica_successor_has_halted(const struct tn__replica *replica, uint32_t group,
                                      tn_node_id successor, tn_time now)
{
    const struct tn__replica_group *led = find_led(replica, group);
    int32_t place = successor != 0 ? tn__roster_find(&replica->members.roster, successor) : -1;
    return led != NULL && place >= 0 && tn__replica_has_halted(led, (uint32_t)place, now);
}

bool tn__replica_would_return(const struct tn__replica *replica, uint32_t group,
                              tn_node_id successor, tn_time now)
{
    struct tn_request request;
    if (tn__replica_hand_over(replica, group, successor, now, &request) != TN_OK) {
        return false;
    }
    tn_node_id self = replica->frames.options.members[tn__replica_self(replica)];
    return tn__lease_would_return(replica->lease, &request,
                                  tn__replica_prefers(find_led(replica, group), self));
}

tn_node_id tn__replica_leader(const struct tn__replica *replica, uint32_t group, tn_time now)
{
    const struct tn__replica_group *led = find_led(replica, group);
    struct tn_request request;
    return led != NULL ? tn__replica_view_lease(led, now, &request).node : 0;
}

static tn_node_id find_leader_at(const struct tn__replica *replica, uint32_t group, tn_time now)
{
    char name[TN_NAME_BYTES_MAX];
    uint32_t length = tn__group_lease_name(group, name);
    for (uint32_t table = 0; table < TN_TABLES_MAX; table++) {
        struct tn_lease_view view;
        if (tn_lease_who(replica->lease, table, name, length, now, &view) == TN_OK &&
            view.node != 0) {
            return view.node;
        }
    }
    return 0;
}

tn_node_id tn__replica_find_leader(const struct tn__replica *replica, uint32_t group)
{
    return find_leader_at(replica, group, replica->now);
}

bool tn__replica_is_leaderless(const struct tn__replica *replica, uint32_t group, tn_time now)
{
    const struct tn__replica_group *led = find_led(replica, group);
    return (led == NULL || tn__lease_is_announced(replica->lease, (uint32_t)led->table)) &&
           find_leader_at(replica, group, now) == 0;
}

/* A member that gets no announcement from the owner knows only the owner's id, not its token. */
void tn__replica_known_tenure(const struct tn__replica_group *group, tn_time now,
                              struct tn__standing *standing)
{
    struct tn_request request;
    if (group->table >= 0) {
        const struct tn_lease_view view = tn__replica_view_lease(group, now, &request);
        tn_time whole = tn__lease_viewed_time(group->replica->lease, &view);
        standing->tenure = view.token != 0 ? view.token : view.node;
        standing->led_at = now - tn__smaller(now, whole - tn__smaller(whole, view.remaining));
    }
}

uint32_t tn__replica_count_leaderless(const struct tn__replica *replica, uint32_t except,
                                      tn_time now)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        const struct tn__replica_group *group = &replica->groups[replica->order[i]];
        count += group->id != except && group->peers != 0 && find_led(replica, group->id) != NULL &&
                 tn__replica_leader(replica, group->id, now) == 0;
    }
    return count;
}

uint64_t tn__replica_version(const struct tn__replica_group *group, tn_time now)
{
    struct tn_request request;
    bool owns = group->token != 0 && tn__replica_view_lease(group, now, &request).owned != 0;
    return owns ? tn__executor_version(group->executor, group->token) : 0;
}

void tn__replica_close(struct tn__replica *replica, struct tn__recovery *recovery, uint32_t group,
                       tn_time now, uint64_t random)
{
    struct tn__replica_group *closed = tn__replica_here(replica, group);
    tn_assert(closed != NULL && closed->log != NULL);
    const struct tn_log *log = closed->log;
    uint32_t last_key = tn__foundings_last_key(replica->members.placements, group);
    struct tn_log_status status;
    tn_log_status(log, now, &status);
    bool retires = tn__replica_is_ended(replica, group) && /* G12: see retirement.h */
                   (status.committed != 0 ||
                    tn__refounding_after(replica->members.placements, group) != NULL);
    bool is_superseded = closed->part == TN_GROUP_DELETED && last_key != group && !retires;
    tn__replica_enter(replica, now, random);
    if (closed->table >= 0) { /* a lease that is not released runs out by itself */
        struct tn_request request;
        (void)tn__replica_view_lease(closed, now, &request);
        request.kind = TN_REQUEST_RELEASE;
        closed->drain.phase = TN_DRAIN_DONE; /* nothing can be committed any more */
        tn__replica_ask_lease(replica, &request);
    }
    uint64_t unwritten = tn__replica_remove(replica, group, now, tn__random_next(&replica->random));
    tn__recovery_close(recovery, group & TN_GROUP_ID_MAX, log, unwritten, now);
    if (is_superseded) { /* G10: it was founded anew, and only a promise is left here */
        recovery->groups[group & TN_GROUP_ID_MAX]->next_key = last_key;
    }
}

/* ---- Tenures --------------------------------------------------------------------------------- */

/* How long a leader record may take before it is proposed again. Phase 1 and its own commit are
 * two answers to wait for. */
static tn_time record_wait(const struct tn__replica_group *group)
{
    return 2 * tn__log_answer_ns(group->log, group->peers, 250 * TN_MILLISECOND);
}

/* S1: an envelope names the node, and the value is the token. */
static void propose_record(struct tn__replica_group *group)
{
    struct tn__replica *replica = group->replica;
    const struct tn__frames_options *options = &replica->frames.options;
    const struct tn__log_envelope envelope = {
        .machine = TN_MACHINE_MASTER,
        .node = options->members[options->self],
        .level = (uint16_t)tn__replica_level(replica),
        .restart_word = options->restart_word,
        .number = ++group->proposals->numbers,
        .cluster_tag = tn__replica_cluster_tag(replica, group->id),
    };
    uint8_t bytes[TN_ENVELOPE_BYTES_MAX + 8];
    uint32_t lead = tn__log_envelope_bytes(&envelope);
    tn__log_envelope_write(&envelope, bytes);
    tn__put_u64(bytes + lead, group->token);
    struct tn_log_entry entry = {
        .value = {.handle = tn__payload_give(options->memory, group->held, bytes, lead + 8),
                  .bytes = lead + 8,
                  .digest = tn__crc32c(0, bytes, lead + 8),
                  .kind = TN_LOG_VALUE_PAYLOAD}};
    const struct tn_log_event event = {.kind = TN_LOG_EVENT_PROPOSE_FIRST,
                                       .now = replica->now,
                                       .random = tn__random_next(&replica->random),
                                       .number = envelope.number,
                                       .entries = &entry,
                                       .entries_count = 1};
    if (entry.value.handle != 0) { /* else later */
        group->record = envelope.number;
        tn__replica_step(replica, group, &event);
    }
}

/* The record is the first value after those of Phase 1. Until that slot is committed, a copy would
 * only wait behind it, and ahead of the callers' values. */
static bool is_record_in_flight(const struct tn__replica_group *group)
{
    struct tn_log_status status;
    tn_log_status(group->log, group->replica->now, &status);
    bool has_slots_in_flight =
        status.state == TN_LOG_STATE_UPDATING || status.state == TN_LOG_STATE_UPDATING_PREVIOUS;
    return has_slots_in_flight && status.committed <= status.recovery_end;
}

void tn__replica_look_at_tenure(struct tn__replica_group *group)
{
    struct tn__replica *replica = group->replica;
    tn_assert(group->token != 0 && group->record_at <= replica->now);
    group->record_at = TN_TIME_NEVER;
    if (tn__executor_version(group->executor, group->token) != 0) {
        return;
    }
    group->record_at = replica->now + record_wait(group);
    tn__replica_look(replica, group, 0); /* it may be far behind */
    if (group->record == 0 && !is_record_in_flight(group)) {
        propose_record(group); /* it was refused, or may have lost its slot */
    }
}

/* The log machine has got a tenure, a longer one, or none any more. */
static void follow_tenure(struct tn__replica_group *group, const struct tn_log_event *event,
                          const struct tn_notice *notice)
{
    struct tn__replica *replica = group->replica;
    bool is_new = event->deadline != 0 && event->token != group->token;
    group->token = event->deadline != 0 ? event->token : 0;
    if (replica->world.tenure != NULL) {
        replica->world.tenure(replica->world.context, group->id, group->token, event->deadline);
    }
    tn__replica_follow_stretch(group, notice);
    if (group->executor == NULL) {
        return;
    }
    if (is_new) {
        group->record_at = replica->now + record_wait(group);
        propose_record(group);
    } else if (group->token == 0) {
        group->record_at = TN_TIME_NEVER;
    }
    if (group->token == 0 && group->record != 0) { /* another leader must not propose it */
        const struct tn_log_event cancel = {.kind = TN_LOG_EVENT_CANCEL,
                                            .now = replica->now,
                                            .random = tn__random_next(&replica->random),
                                            .number = group->record};
        tn__replica_step(replica, group, &cancel);
    }
    tn__replica_follow(replica, group);
}

/* ---- Leaders --------------------------------------------------------------------------------- */

void tn__replica_lead(struct tn__replica *replica, const struct tn_notice *notice)
{
    const struct tn__frames_options *options = &replica->frames.options;
    struct tn__replica_group *group =
        tn__replica_led_group(replica, notice->table, notice->name, notice->name_bytes);
    struct tn_log_event event = {.kind = TN_LOG_EVENT_TENURE, .now = replica->now};
    if (group == NULL) {
        return;
    }
    if (next_stall_look(group) != TN_TIME_NEVER) {
        tn__replica_look(replica, group, 0);
    }
    switch (notice->kind) {
    case TN_NOTICE_OPENED:
    case TN_NOTICE_RENEWED:
    case TN_NOTICE_REOPENED:
        if (notice->token == 0) {
            return; /* a member is diskless: a log cannot be led without a fencing token */
        }
        group->way.opened_at =
            notice->kind == TN_NOTICE_OPENED ? replica->now : group->way.opened_at;
        event.token = notice->token;
        event.deadline = notice->deadline;
        break;
    case TN_NOTICE_LOST:
    case TN_NOTICE_RELEASED: /* the tenure is over */
        if (notice->kind == TN_NOTICE_LOST) {
            tn__replica_become_suspect(replica);
        }
        group->releasing = (struct tn_request){0};
        group->drain.phase = TN_DRAIN_NONE;
        group->stand_back_until =
            notice->kind == TN_NOTICE_RELEASED ? replica->now + one_lease(replica, group) : 0;
        /* S4: the acceptors still hold the lease for this member, which would win and lose it
         * again and again. */
        if (notice->kind == TN_NOTICE_LOST && tn__replica_is_outpaced(group)) {
            (void)tn__replica_view_lease(group, replica->now, &group->releasing);
            group->releasing.kind = TN_REQUEST_RELEASE;
            group->stand_back_until = replica->now + CONGESTED_LEASES * one_lease(replica, group);
        }
        tn__replica_look(replica, group, 0);
        break;
    case TN_NOTICE_LEARNED:
    case TN_NOTICE_FREED:
        if (notice->node != options->members[options->self]) {
            group->way.predecessor = notice->kind == TN_NOTICE_LEARNED ? notice->node : 0;
        }
        event.kind = notice->kind == TN_NOTICE_LEARNED ? TN_LOG_EVENT_LEADER : TN_LOG_EVENT_LEFT;
        while (event.from < options->members_count &&
               options->members[event.from] != notice->node) {
            event.from++;
        }
        if (event.from == options->members_count) {
            return;
        }
        if (event.kind == TN_LOG_EVENT_LEFT &&
            (replica->frames.connected[TN_CHANNEL_CONTROL] >> event.from & 1U) != 0) {
            event.number = TN__LOG_LEFT_RELEASED;
        }
        break;
    default:
        return;
    }
    event.random = tn__random_next(&replica->random);
    tn__replica_step(replica, group, &event);
    if (event.kind == TN_LOG_EVENT_TENURE) {
        follow_tenure(group, &event, notice);
    }
}
