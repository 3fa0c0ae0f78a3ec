/* The operations that this member has passed on to others: see lease_forward.h.
 *
 * A client may repeat its acquire at a second member, and then waits at both (C15). The second
 * member does not cancel the first wait, because a late copy of that cancellation could hit a newer
 * request of the client. Nor does a member ask the others before each grant: a repeated request
 * looks like a first one, so every grant would wait for that answer.
 *
 * A member that stops announces the end of its run after it has moved its locks, so that the others
 * answer 404 for the old ids (C13). Only that answer makes a client repeat its acquire, which
 * returns the new id. After a 503 it would renew the old id until its lock had expired.
 *
 * An operator's request is passed on only with "forward": true. The protocol does not need that
 * field, but the API promises the error not_owner without it. */
#include "server/locks/lease_forward.h"

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "paxos/lease/lease_intervals.h"
#include "paxos/lease/lease_view.h"
#include "server/locks/lease_forward_internal.h"

#define ENTRY_INDEX_BITS 20U

/* Entries that one timer step handles at most. */
#define FORWARD_TIMERS_PER_STEP 64U

/* A report is only displayed, so a member that hangs must not hold it up for long. */
#define REPORT_PATIENCE_NS (500 * TN_MILLISECOND)

/* A member that can't check a user yet has done nothing, and opens its store. It is asked again. */
#define UNCHECKED_PAUSE_NS (50 * TN_MILLISECOND)

/* ---- The table ------------------------------------------------------------------------------- */

size_t tn__forward_size(uint32_t entries_max)
{
    tn_assert(entries_max >= 2 && entries_max <= 1U << ENTRY_INDEX_BITS);
    return (size_t)tn__whole_lines(
        sizeof(struct tn__forward) +
        (uint64_t)entries_max *
            (sizeof(struct tn__forward_entry) + sizeof(struct tn__heap_entry) + sizeof(uint32_t)));
}

struct tn__forward *tn__forward_init(void *memory, const struct tn__forward_options *options)
{
    tn_assert(memory != NULL && (uintptr_t)memory % 64 == 0);
    struct tn__forward *forward = memory;
    forward->options = *options;
    forward->sequence = options->random;
    forward->entries = (void *)(forward + 1);
    forward->timers.entries = (void *)(forward->entries + options->entries_max);
    forward->timers.places = (void *)(forward->timers.entries + options->entries_max);
    forward->timers.count = &forward->count;
    return forward;
}

static uint32_t index_of_entry(const struct tn__forward *forward,
                               const struct tn__forward_entry *entry)
{
    return (uint32_t)(entry - forward->entries);
}

tn_member_set tn__forward_place(const struct tn__forward *forward, tn_node_id member)
{
    int32_t place = member != 0 ? tn__roster_find(tn__forward_cluster(forward).roster, member) : -1;
    return place >= 0 ? 1U << place : 0;
}

tn_member_set tn__forward_others(const struct tn__forward *forward)
{
    const struct tn__roster *roster = tn__forward_cluster(forward).roster;
    return tn__roster_members(roster) & ~roster->witnesses &
           ~tn__forward_place(forward, forward->options.clients->options.member);
}

tn_time tn__forward_reply_ns(const struct tn__forward *forward)
{
    return 2 * tn__lease_longest_trip(forward->options.leases, tn__forward_others(forward));
}

/* An id does not show its table, so the longest lease time counts. A client with less time ends its
 * request itself. An operator's request needs two replies, and the two round trips of a renewal. */
static tn_time patience_for(const struct tn__forward *forward, uint8_t operation)
{
    const struct tn__lease_clients_options *options = &forward->options.clients->options;
    tn_time patience = REPORT_PATIENCE_NS;
    bool is_report = operation == TN_FORWARD_WHO || tn__forward_is_check(operation);
    for (uint32_t i = 0; i < options->tables_count && !is_report; i++) {
        patience = tn__larger(patience, options->proposer_ns[i] / 8);
    }
    return tn__larger(patience,
                      (operation == TN_FORWARD_END ? 4 : 2) * tn__forward_reply_ns(forward));
}

static void copy_forwarded_text(char *to, uint8_t *count, struct tn__span text)
{
    *count = (uint8_t)text.count;
    if (text.count > 0) {
        memcpy(to, text.at, text.count);
    }
}

void tn__forward_renumber(struct tn__forward *forward, struct tn__forward_entry *entry)
{
    entry->number =
        1ULL << 63 | ++forward->sequence << ENTRY_INDEX_BITS | index_of_entry(forward, entry);
}

struct tn__forward_entry *tn__forward_add(struct tn__forward *forward,
                                          const struct tn__forward_request *request,
                                          const struct tn__forward_caller *caller, tn_time now)
{
    uint8_t operation = request->operation;
    bool only_looks = operation == TN_FORWARD_WHO || operation == TN_FORWARD_FIND ||
                      tn__forward_is_check(operation);
    if (forward->count >= forward->options.entries_max / (only_looks ? 2 : 1)) {
        return NULL;
    }
    uint32_t index = forward->first_free != 0 ? forward->first_free - 1 : forward->used++;
    struct tn__forward_entry *entry = &forward->entries[index];
    forward->first_free = entry->next_free;
    *entry = (struct tn__forward_entry){
        .caller = *caller,
        .received = now,
        .deadline = now + patience_for(forward, operation),
        .ttl_ns = request->ttl_ns,
        .lock = request->lock,
        .group = request->group,
        .awaited = tn__forward_others(forward),
        .successor = request->successor,
        .operation = operation,
        .step = operation,
        .table = request->table,
    };
    tn__forward_renumber(forward, entry);
    copy_forwarded_text(entry->name, &entry->name_bytes, request->name);
    copy_forwarded_text(entry->request_id, &entry->request_bytes, request->request_id);
    tn__heap_insert(forward->timers, index, entry->deadline);
    return entry;
}

void tn__forward_drop(struct tn__forward *forward, struct tn__forward_entry *entry)
{
    uint32_t index = index_of_entry(forward, entry);
    tn__heap_remove(forward->timers, index);
    *entry = (struct tn__forward_entry){.next_free = forward->first_free};
    forward->first_free = index + 1;
}

void tn__forward_wake_at(struct tn__forward *forward, const struct tn__forward_entry *entry,
                         tn_time at)
{
    tn__heap_move(forward->timers, index_of_entry(forward, entry), at);
}

/* ---- Requests -------------------------------------------------------------------------------- */

void tn__forward_send(struct tn__forward *forward, tn_member_set to,
                      const struct tn__forward_request *request)
{
    const struct tn__forward_cluster cluster = tn__forward_cluster(forward);
    uint8_t bytes[TN_FORWARD_NOTE_BYTES_MAX];
    struct tn__span note = tn__forward_request_write(bytes, request);
    for (; to != 0; to &= to - 1) {
        TN__FORWARD_HOST(forward, send, cluster.roster->ids[__builtin_ctz(to)], note);
    }
}

bool tn__forward_ask(struct tn__forward *forward, struct tn__forward_entry *entry, tn_time now)
{
    struct tn__forward_request request = {
        .operation = entry->step,
        .table = entry->table,
        .successor = entry->successor,
        .group = entry->group,
        .connection = (uint32_t)entry->caller.cookie,
        .number = entry->number,
        .sent = now,
        .ttl_ns = entry->ttl_ns,
        .version = entry->version,
        .lock = entry->lock,
        .name = {(const uint8_t *)entry->name, entry->name_bytes},
        .request_id = {(const uint8_t *)entry->request_id, entry->request_bytes},
    };
    if (!TN__FORWARD_HOST(forward, identify, &entry->caller, &request.identity)) {
        return false;
    }
    const struct tn__forward_cluster cluster = tn__forward_cluster(forward);
    tn_member_set reached = tn__forward_others(forward) & (cluster.connected | cluster.relayed);
    entry->missing |= entry->awaited & ~reached;
    entry->awaited &= reached;
    tn__forward_send(forward, entry->awaited, &request);
    return true;
}

/* ---- Outcomes -------------------------------------------------------------------------------- */

static void report_entry_failure(struct tn__forward *forward, const struct tn__forward_entry *entry,
                                 enum tn__client_verdict verdict)
{
    struct tn__forward_outcome outcome = {
        .operation = entry->operation,
        .member = entry->member,
        .successor = entry->successor,
        .group = entry->group,
        .missing = entry->missing | entry->awaited,
        .answer = {.kind = TN__CLIENT_FAILED,
                   .verdict = (uint8_t)verdict,
                   .node = entry->member,
                   .cookie = entry->caller.cookie,
                   .lock = entry->caller.lock,
                   .remaining = entry->remaining,
                   .table = entry->table,
                   .name_bytes = entry->name_bytes},
    };
    memcpy(outcome.answer.name, entry->name, entry->name_bytes);
    TN__FORWARD_HOST(forward, finish, &entry->caller, &outcome);
}

void tn__forward_fail(struct tn__forward *forward, struct tn__forward_entry *entry,
                      enum tn__client_verdict verdict)
{
    const struct tn__forward_entry ended = *entry;
    tn__forward_drop(forward, entry);
    report_entry_failure(forward, &ended, verdict);
}

/* The reply as an outcome, whose time ends `valid_ns` after `sent`. */
static struct tn__forward_outcome outcome_of_reply(const struct tn__forward_reply *reply,
                                                   tn_node_id from, tn_time sent)
{
    struct tn__forward_outcome outcome = {
        .operation = reply->operation,
        .returns = reply->returns,
        .member = from,
        .url = reply->url,
        .answer = {.verdict = reply->verdict,
                   .renewals = reply->renewals,
                   .lock = reply->lock,
                   .token = reply->version,
                   .told = sent + reply->valid_ns, /* C14 */
                   .ttl_ns = reply->ttl_ns,
                   .is_adoptable = reply->is_adoptable,
                   .remaining = reply->remaining_ns,
                   .table = reply->table},
    };
    copy_forwarded_text(outcome.answer.name, &outcome.answer.name_bytes, reply->name);
    return outcome;
}

void tn__forward_finish(struct tn__forward *forward, struct tn__forward_entry *entry,
                        tn_node_id from, const struct tn__forward_reply *reply)
{
    const struct tn__forward_caller caller = entry->caller;
    struct tn__forward_outcome outcome = outcome_of_reply(reply, from, reply->sent);
    bool has_time = reply->operation == TN_FORWARD_RENEW || reply->operation == TN_FORWARD_FIND;
    outcome.answer.kind = reply->verdict != TN__CLIENT_OK ? TN__CLIENT_FAILED
                          : has_time                      ? TN__CLIENT_GRANTED
                                                          : TN__CLIENT_RELEASED;
    outcome.successor = entry->successor;
    outcome.group = entry->group;
    outcome.answer.cookie = caller.cookie;
    /* C2: the owner has allowed for the drift of its own part. */
    outcome.answer.valid_ns =
        reply->valid_ns +
        tn__lease_clients_valid_from(forward->options.clients, entry->received, reply->sent);
    tn__forward_drop(forward, entry);
    TN__FORWARD_HOST(forward, finish, &caller, &outcome);
}

/* No further reply is awaited. */
static void conclude_entry(struct tn__forward *forward, struct tn__forward_entry *entry)
{
    if (entry->operation == TN_FORWARD_RELEASE_ALL) {
        tn__forward_release_conclude(forward, entry);
        return;
    }
    tn_member_set silent = entry->missing | entry->awaited;
    enum tn__client_verdict verdict = TN__CLIENT_UNREACHABLE;
    if (entry->operation == TN_FORWARD_WHO) {
        verdict = TN__CLIENT_OK;
    } else if (entry->member == 0 && entry->refusal != TN__CLIENT_OK) {
        verdict = entry->refusal;
        entry->member = entry->caller.owner;
    } else if (entry->member == 0) {
        /* No member that has replied is the owner. A silent one may be, if it is known as that. */
        bool is_silent = (tn__forward_place(forward, entry->caller.owner) & silent) != 0;
        entry->member = is_silent ? entry->caller.owner : 0;
        verdict = is_silent ? TN__CLIENT_UNREACHABLE : TN__CLIENT_NOT_OWNER;
        if (!is_silent && entry->operation == TN_FORWARD_END &&
            tn__forward_may_be_adopted(forward, entry)) { /* C21 */
            verdict = TN__CLIENT_UNCONFIRMED;
        }
    }
    tn__forward_fail(forward, entry, verdict);
}

static void ask_or_conclude(struct tn__forward *forward, struct tn__forward_entry *entry,
                            tn_time now)
{
    if (!tn__forward_ask(forward, entry, now) || entry->awaited == 0) {
        conclude_entry(forward, entry);
    }
}

/* ---- Operations ------------------------------------------------------------------------------ */

static bool is_announced_as_ended(const struct tn__forward *forward, struct tn__lock_id lock)
{
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        const struct tn__forward_stopped *stopped = &forward->stopped[i];
        if (stopped->member == tn__lock_id_member(lock) && stopped->run == tn__lock_id_run(lock)) {
            return true;
        }
    }
    return false;
}

/* C13: OK if the id's member is to be asked. */
static enum tn__client_verdict judge_lock_id(const struct tn__forward *forward,
                                             struct tn__lock_id lock, tn_time now)
{
    if (is_announced_as_ended(forward, lock)) {
        return TN__CLIENT_NO_HOLDING;
    }
    const struct tn__forward_cluster cluster = tn__forward_cluster(forward);
    tn_node_id member = tn__lock_id_member(lock);
    int32_t place = tn__roster_find(cluster.roster, member);
    if (place < 0) {
        /* A member that has not learned of its removal renews locks until its leases expire. An id
         * above the last one is that of a member that has joined since this roster. */
        bool has_expired = member <= cluster.roster->last_id &&
                           cluster.roster->version == forward->roster_version &&
                           now >= forward->former_leases_end;
        return has_expired ? TN__CLIENT_NO_HOLDING : TN__CLIENT_UNREACHABLE;
    }
    return tn__roster_is_witness(cluster.roster, (uint32_t)place) ? TN__CLIENT_NO_HOLDING
                                                                  : TN__CLIENT_OK;
}

void tn__forward_submit(struct tn__forward *forward, const struct tn__forward_request *request,
                        const struct tn__forward_caller *caller, tn_time now)
{
    uint8_t operation = request->operation;
    bool has_id = operation == TN_FORWARD_RENEW || operation == TN_FORWARD_RELEASE;
    tn_assert(!has_id || tn__lock_is_foreign(forward->options.clients, request->lock));
    tn_node_id member = has_id ? tn__lock_id_member(request->lock) : 0; /* C12 */
    enum tn__client_verdict verdict =
        has_id ? judge_lock_id(forward, request->lock, now) : TN__CLIENT_OK;
    struct tn__forward_entry *entry =
        verdict == TN__CLIENT_OK ? tn__forward_add(forward, request, caller, now) : NULL;
    if (entry == NULL) {
        const struct tn__forward_entry refused = {.caller = *caller,
                                                  .missing = tn__forward_others(forward),
                                                  .member = member,
                                                  .operation = operation};
        report_entry_failure(forward, &refused,
                             verdict != TN__CLIENT_OK ? verdict : TN__CLIENT_BUSY);
        return;
    }
    if (operation == TN_FORWARD_RELEASE_ALL) {
        tn__forward_release_all(forward, entry, request, now);
        return;
    }
    entry->operation = operation;
    entry->member = member;
    entry->awaited = has_id ? tn__forward_place(forward, member) : entry->awaited;
    entry->step = operation == TN_FORWARD_END    ? TN_FORWARD_WHO
                  : operation == TN_FORWARD_MOVE ? TN_FORWARD_LEADER
                                                 : operation;
    ask_or_conclude(forward, entry, now);
}

bool tn__forward_takes_answer(struct tn__forward *forward, const struct tn__client_answer *answer,
                              struct tn__span url, tn_time now)
{
    tn__forward_confirm_ends(forward, answer, now);
    return answer->kind == TN__CLIENT_UNTAGGED || tn__forward_search_answer(forward, answer, now) ||
           tn__forward_send_event(forward, answer, url, now);
}

void tn__forward_gone(struct tn__forward *forward, const struct tn__forward_caller *caller,
                      const struct tn__forward_identity *identity)
{
    const struct tn__forward_request request = {.operation = TN_FORWARD_GONE,
                                                .connection = (uint32_t)caller->cookie,
                                                .lock = caller->lock,
                                                .identity = *identity};
    tn__forward_send(forward, tn__forward_place(forward, tn__lock_id_member(caller->lock)),
                     &request);
}

/* ---- Replies --------------------------------------------------------------------------------- */

/* One of all members has replied to WHO or LEADER. */
static void take_forward_report(struct tn__forward *forward, struct tn__forward_entry *entry,
                                tn_node_id from, const struct tn__forward_reply *reply, tn_time now)
{
    tn_member_set place = tn__forward_place(forward, from);
    entry->awaited &= ~place;
    if (reply->verdict != TN__CLIENT_OK) {
        entry->missing |= reply->verdict != TN__CLIENT_NO_PORT ? place : 0;
        entry->refusal = from == entry->caller.owner ? reply->verdict : entry->refusal;
    } else if (entry->operation == TN_FORWARD_WHO) {
        struct tn__forward_reply aged = *reply; /* C14 */
        aged.valid_ns -= tn__smaller(aged.valid_ns, now - reply->sent);
        aged.remaining_ns -= tn__smaller(aged.remaining_ns, now - reply->sent);
        TN__FORWARD_HOST(forward, report, &entry->caller, from, &aged);
    } else if (reply->is_owner) {
        entry->step = entry->operation;
        entry->version = reply->version; /* C16 */
        entry->lock = reply->lock;
        entry->member = from;
        entry->awaited = place;
        ask_or_conclude(forward, entry, now);
        return;
    }
    if (entry->awaited == 0) {
        conclude_entry(forward, entry);
    }
}

static void take_forward_reply(struct tn__forward *forward, tn_node_id from,
                               const struct tn__forward_reply *reply, tn_time now)
{
    if (reply->operation == TN_FORWARD_EVENT) {
        const struct tn__forward_caller caller = {.cookie = reply->number, .lock = reply->lock};
        struct tn__forward_outcome outcome = outcome_of_reply(reply, from, reply->sent);
        if (reply->sent > now) { /* C14: that is the clock of a run before a reboot */
            outcome.answer.told = 0;
        }
        outcome.answer.kind = reply->event;
        outcome.answer.cookie = caller.cookie;
        TN__FORWARD_HOST(forward, finish, &caller, &outcome);
        return;
    }
    uint32_t index = (uint32_t)reply->number & ((1U << ENTRY_INDEX_BITS) - 1);
    struct tn__forward_entry *entry = index < forward->used ? &forward->entries[index] : NULL;
    if (entry == NULL || entry->number != reply->number || entry->step != reply->operation ||
        (entry->awaited & tn__forward_place(forward, from)) == 0 || reply->sent < entry->received ||
        reply->sent > now) {
        return; /* it is late, or a copy */
    }
    if (tn__forward_is_check(entry->operation)) {
        tn__forward_check_reply(forward, entry, from, reply, now);
    } else if (reply->verdict == TN__CLIENT_UNCHECKED && entry->step != TN_FORWARD_WHO &&
               now + UNCHECKED_PAUSE_NS < entry->deadline) {
        tn__forward_wake_at(forward, entry, now + UNCHECKED_PAUSE_NS);
    } else if (entry->step == TN_FORWARD_FIND) {
        tn__forward_search_reply(forward, entry, from, reply, now);
    } else if (entry->step == TN_FORWARD_RELEASE_ALL) {
        tn__forward_release_reply(forward, entry, from, reply);
    } else if (entry->member == 0) {
        take_forward_report(forward, entry, from, reply, now);
    } else {
        tn__forward_finish(forward, entry, from, reply);
    }
}

/* ---- Members and time ------------------------------------------------------------------------ */

/* C13. The renewals and releases in flight to that run get no reply. */
static void note_stopped_run(struct tn__forward *forward, tn_node_id member, uint32_t place,
                             uint8_t run)
{
    forward->stopped[place] = (struct tn__forward_stopped){.member = member, .run = run};
    for (uint32_t i = 0; i < forward->used; i++) {
        struct tn__forward_entry *entry = &forward->entries[i];
        if (entry->operation != TN_FORWARD_RELEASE_ALL &&
            tn__lock_id_member(entry->lock) == member && tn__lock_id_run(entry->lock) == run) {
            tn__forward_fail(forward, entry, TN__CLIENT_NO_HOLDING);
        }
    }
}

/* The reply's reader has checked the limits of each field. This checks what the host relies on. */
static bool is_sound_reply(const struct tn__forward *forward, tn_node_id from,
                           const struct tn__forward_reply *reply)
{
    bool is_grant = reply->verdict == TN__CLIENT_OK &&
                    (reply->operation == TN_FORWARD_RENEW || reply->operation == TN_FORWARD_FIND);
    bool has_lock = is_grant || reply->operation == TN_FORWARD_EVENT;
    return reply->table < forward->options.clients->options.tables_count &&
           (!has_lock || (tn__lock_id_member(reply->lock) == from && reply->name.count > 0)) &&
           (reply->event != TN__CLIENT_FAILED || reply->verdict == TN__CLIENT_REPEATED);
}

bool tn__forward_receive(struct tn__forward *forward, tn_node_id from, struct tn__span note,
                         tn_time now)
{
    struct tn__forward_reply reply;
    if (tn__forward_reply_read(note, &reply)) {
        bool is_sound = is_sound_reply(forward, from, &reply);
        if (is_sound) {
            take_forward_reply(forward, from, &reply, now);
        }
        return is_sound;
    }
    struct tn__forward_request request;
    if (!tn__forward_request_read(note, &request) ||
        request.table >= forward->options.clients->options.tables_count) {
        return false;
    }
    const struct tn__roster *roster = tn__forward_cluster(forward).roster;
    int32_t place = tn__roster_find(roster, from);
    if (place < 0 ||
        (tn__roster_is_witness(roster, (uint32_t)place) && request.operation != TN_FORWARD_WHO &&
         request.operation != TN_FORWARD_STALL)) { /* C17 */
        return true;
    }
    if (request.operation == TN_FORWARD_STOPPED) {
        note_stopped_run(forward, from, (uint32_t)place, (uint8_t)request.version);
    } else {
        tn__forward_serve(forward, from, &request, now);
    }
    return true;
}

/* C13: no id of this run can be renewed any more. */
static void announce_end_of_ids(struct tn__forward *forward, tn_member_set to)
{
    const struct tn__forward_request request = {.operation = TN_FORWARD_STOPPED,
                                                .version = forward->options.clients->options.run};
    tn__forward_send(forward, to, &request);
}

void tn__forward_connected(struct tn__forward *forward, tn_node_id member)
{
    tn_member_set place = tn__forward_place(forward, member);
    /* The runs in ids repeat, and the member can answer for itself. */
    if (place != 0 && forward->stopped[__builtin_ctz(place)].member == member) {
        forward->stopped[__builtin_ctz(place)] = (struct tn__forward_stopped){0};
    }
    if (forward->options.clients->refuses_renewals) {
        announce_end_of_ids(forward, place & tn__forward_others(forward));
    }
}

void tn__forward_follow_roster(struct tn__forward *forward, const struct tn__roster *roster,
                               tn_time now)
{
    if (roster->version == forward->roster_version) {
        return;
    }
    forward->roster_version = roster->version;
    forward->former_leases_end = now + tn__lease_longest_restart_wait(forward->options.leases);
    struct tn__lease_clients *clients = forward->options.clients;
    tn_member_set self = tn__forward_place(forward, clients->options.member);
    /* From here on the removal can't be cancelled. */
    if ((self & roster->leaving & ~roster->voters) != 0 && !clients->refuses_renewals) {
        clients->refuses_renewals = true;
        announce_end_of_ids(forward, tn__forward_others(forward));
    }
}

void tn__forward_stop(struct tn__forward *forward)
{
    announce_end_of_ids(forward, tn__forward_others(forward));
}

tn_time tn__forward_deadline(const struct tn__forward *forward)
{
    return forward->count > 0 ? forward->timers.entries[0].key : TN_TIME_NEVER;
}

void tn__forward_timer(struct tn__forward *forward, tn_time now)
{
    for (uint32_t i = 0; i < FORWARD_TIMERS_PER_STEP && tn__forward_deadline(forward) <= now; i++) {
        struct tn__forward_entry *entry = &forward->entries[forward->timers.entries[0].record];
        if (entry->operation == TN_FORWARD_FIND) {
            tn__forward_search_timer(forward, entry, now);
        } else if (entry->step == TN_FORWARD_EVENT) {
            tn__forward_answer_end(forward, entry, TN__CLIENT_UNCONFIRMED, now);
        } else if (tn__forward_is_check(entry->operation)) {
            tn__forward_check_conclude(forward, entry);
        } else if (now < entry->deadline) { /* after UNCHECKED */
            tn__forward_wake_at(forward, entry, entry->deadline);
            ask_or_conclude(forward, entry, now);
        } else {
            conclude_entry(forward, entry);
        }
    }
}

void tn__forward_check(const struct tn__forward *forward)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < forward->used; i++) {
        const struct tn__forward_entry *entry = &forward->entries[i];
        tn_assert((entry->number != 0) == (forward->timers.places[i] != 0)); /* 1 */
        count += entry->number != 0;
    }
    tn_assert(count == forward->count); /* 1 */
}
