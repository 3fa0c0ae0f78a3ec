/* The judge of leases; the header lists the invariants.
 *
 * Of each process and name it keeps three things: the attempt in flight (from the first Prepare
 * sent), the lease held (from notices), and the lease that its acceptor had granted after the last
 * turn (from the acceptor's record). A node's messages to itself are not on any network; that an
 * own grant is part of a certificate is believed only if the machine's count of grants rose since
 * the Prepare. */
#include "sim/judges/lease_judge.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "paxos/lease/lease_locks.h"
#include "paxos/lease/lease_machine.h"
#include "sim/judges/lease_judge_internal.h"
#include "sim/world/world_date.h"

void tn__judged_object(struct tn__lease_judge *judge, const struct tn__sight *sight,
                       const char *rule, const char *text, struct tn_ballot ballot)
{
    tn__world_object(judge->world, sight->process, rule, "%s (ballot %llu.%u of %llx)", text,
                     (unsigned long long)(ballot.counter >> 16), (unsigned)tn_ballot_node(ballot),
                     (unsigned long long)ballot.restart_word);
}

/* The index of a name; NAMES_MAX: there is no room for it, and it is not judged. */
static uint32_t name_of(struct tn__lease_judge *judge, uint32_t table, const char *bytes,
                        uint32_t bytes_count)
{
    uint32_t index = 0;
    for (; index < judge->names_count; index++) {
        const struct judged_name *name = &judge->names[index];
        if (name->table == table && name->bytes_count == bytes_count &&
            memcmp(name->bytes, bytes, bytes_count) == 0) {
            return index;
        }
    }
    if (index < NAMES_MAX) {
        judge->names[index] = (struct judged_name){.table = table, .bytes_count = bytes_count};
        memcpy(judge->names[index].bytes, bytes, bytes_count);
        judge->names_count++;
    }
    return index;
}

static const struct tn_lease_table_options *table_of(const struct tn__lease_judge *judge,
                                                     uint32_t name)
{
    return &judge->options->tables[judge->names[name].table];
}

/* ---- Voters (J1 to J4) -----------------------------------------------------------------------
 *
 * Records are learned from the requests that give them to nodes, and the version that a node votes
 * in from its notices and, at a start, from its status. */

/* Do all majorities of two versions meet: is it one, or do they follow each other (J1)? */
static bool majorities_meet(const struct tn__lease_judge *judge, uint32_t version, uint32_t later)
{
    tn_member_set changed =
        judge->versions[version % VERSIONS_ROOM] ^ judge->versions[later % VERSIONS_ROOM];
    return version == later || (later == version + 1 && __builtin_popcount(changed) <= 1);
}

static void note_executed(struct tn__lease_judge *judge, const struct tn__sight *sight,
                          uint32_t version)
{
    struct person *person = &judge->persons[sight->process];
    person->executed = version > person->executed ? version : person->executed;
    if (judge->versions[version] == 1U << judge->world->processes[sight->process].member) {
        person->alone = version;
    }
}

static void judge_record(struct tn__lease_judge *judge, const struct tn__sight *sight)
{
    const struct tn_request *request = sight->lease_event->request;
    uint32_t version = request->configuration;
    if (version < 2 || version >= VERSIONS_ROOM) {
        return;
    }
    tn_member_set *known = &judge->versions[version];
    if (*known != 0 && *known != request->voters) {
        BROKEN("J6", "two records for one version", no_ballot);
    }
    if (*known == 0) {
        tn__judge_new_voters(judge, sight);
    }
    *known = request->voters;
    if (judge->versions[version - 1] != 0 && !majorities_meet(judge, version - 1, version)) {
        BROKEN("J1", "more than one voter changes at once", no_ballot);
    }
    note_executed(judge, sight, version);
}

/* The node votes in this version from now on. */
static void judge_version(struct tn__lease_judge *judge, const struct tn__sight *sight,
                          uint32_t version)
{
    uint32_t *newest = &judge->newest[sight->process];
    if (version < *newest) {
        BROKEN("J4", "an older version than it has been in", no_ballot);
    }
    *newest = version > *newest ? version : *newest;
    judge->persons[sight->process].version = version;
    uint32_t member = judge->world->processes[sight->process].member;
    if (member != sight->process && version > judge->newest_copy[member]) {
        judge->newest_copy[member] = version;
    }
}

/* A node without a data directory has no restart count, no ceiling and no tokens. */
static bool is_diskless(const struct tn__lease_judge *judge)
{
    return judge->options->diskless != 0;
}

static void judge_started(struct tn__lease_judge *judge, const struct tn__sight *sight)
{
    struct person *person = &judge->persons[sight->process];
    const struct tn__world_process *process = &judge->world->processes[sight->process];
    for (uint32_t i = 0; i < judge->options->tables_count; i++) {
        person->waits_until[i] =
            sight->local + tn__larger(tn__world_asked(process, i).restart_wait_ns,
                                      process->node_file.record.restart_wait_ns[i]);
    }
    uint32_t member = judge->world->processes[sight->process].member;
    person->floor = judge->counters[member];
    if (sight->process == judge->world->nodes_count) {
        judge->copied |= 1U << member;
        /* Another directory each time, which shares nothing with the node's own from here on: a
         * change whose write failed there may be what a start finds here, and the other way. */
        judge->newest[sight->process] = 0;
    } else if (tn__world_is_mistaken(judge->world, sight->process)) {
        judge->copied |= 1U << member; /* its counters may come again, and no member accepts them */
    } else if (!is_diskless(judge)) {
        if (sight->word >> 32 <= judge->starts[member]) {
            BROKEN("V4", "begins anew in a directory that is not the one it had",
                   (struct tn_ballot){.restart_word = sight->word});
        }
        judge->starts[member] = sight->word >> 32;
    }
    struct tn_lease_status status = {.configuration = 1};
    const struct tn_lease *lease = judge->world->processes[sight->process].lease;
    if (lease != NULL) {
        tn_lease_status(lease, 0, &status);
    }
    judge_version(judge, sight, status.configuration);
    note_executed(judge, sight, 1);
}

/* ---- Activations ----------------------------------------------------------------------------- */

/* inv.Q2 applies where lease times may differ. A member with a wrong directory does not vote. */
static bool must_store_restart_wait(const struct tn__world_process *member)
{
    return member->data.disk != NULL && (member->mistakes & TN_MISTAKE_DIRECTORY) == 0;
}

/* Does the process run on a wrong directory, while no member accepts it? If one does so later, the
 * world objects to the first frame between the two. */
static bool is_refused_by_all(const struct tn__world *world, uint32_t process)
{
    bool is_refused = (world->processes[process].mistakes & TN_MISTAKE_DIRECTORY) != 0;
    for (uint32_t i = 0; is_refused && i <= world->nodes_count; i++) {
        is_refused = (world->processes[i].greeted >> process & 1U) == 0;
    }
    return is_refused;
}

/* inv.L4: until when, in real time, does this member exclude others from the name? */
static tn_time exclusion_end(const struct tn__lease_judge *judge, uint32_t process, uint32_t name,
                             struct tn_ballot ballot)
{
    const struct person *person = &judge->persons[process];
    const struct grant *grant = &person->names[name].grant;
    const struct tn__world_process *member = &judge->world->processes[process];
    if (member->restart_word == 0 || is_refused_by_all(judge->world, process)) {
        return TN_TIME_NEVER; /* it gives no vote, and is in restart wait when it is back */
    }
    uint32_t table = judge->names[name].table;
    tn_time until = person->waits_until[table];
    if (tn_ballot_same_owner(grant->ballot, ballot) && grant->until > until) {
        until = grant->until;
    }
    if (must_store_restart_wait(member)) {
        until = tn__smaller(until, tn__world_local(judge->world, process) +
                                       member->node_file.record.restart_wait_ns[table]);
    }
    return tn__world_real(judge->world, process, until);
}

/* inv.L12: the leases of one name, each and the next, share a member; where the voters have
 * changed so far that they need not, the earlier one is over (J6). */
static void judge_succession(struct tn__lease_judge *judge, const struct tn__sight *sight,
                             uint32_t name, tn_member_set set, uint32_t version)
{
    const struct tn_notice *notice = sight->lease;
    struct judged_name *judged = &judge->names[name];
    bool first = judged->certificate == 0;
    if (!first && majorities_meet(judge, judged->version, version)) {
        if ((judged->certificate & set) == 0) {
            BROKEN("inv.L12", "two certificates share no member", notice->ballot);
        }
    } else if (!first && judged->ends > sight->real &&
               !TN_ALLOWS(judge->world, OWN_OVERLAP,
                          tn_ballot_same_owner(judged->ballot, notice->ballot))) {
        BROKEN("inv.L12", "a lease of earlier voters is not over", notice->ballot);
    }
    judged->certificate = set;
    judged->version = version;
    judged->ballot = notice->ballot;
    judged->ends = tn__world_real(judge->world, sight->process, notice->deadline);
}

/* H10: an owner that needs another tag sends its next Prepare before it reports this win. */
static const struct attempt *winning_attempt(const struct named *mine, struct tn_ballot won)
{
    return tn_ballot_equal(won, mine->former_attempt.ballot) ? &mine->former_attempt
                                                             : &mine->attempt;
}

/* Of a lease that was won by the votes of `set`; `self` is the node's own bit. */
static void judge_certificate(struct tn__lease_judge *judge, const struct tn__sight *sight,
                              uint32_t name, tn_member_set set, tn_member_set self)
{
    const struct tn_notice *notice = sight->lease;
    const struct attempt *attempt =
        winning_attempt(&judge->persons[sight->process].names[name], notice->ballot);
    tn_member_set voters = judge->versions[attempt->version % VERSIONS_ROOM];
    if (!tn_ballot_equal(notice->ballot, attempt->ballot) ||
        2 * __builtin_popcount(set & voters) <= __builtin_popcount(voters)) {
        BROKEN("inv.L3", "an owner without a majority of members", notice->ballot);
        return;
    }
    const struct held won = {.ballot = notice->ballot, .lock = tn__notice_tag(notice)};
    if (tn__judged_is_displaced(&judge->names[name], &won)) {
        return; /* its votes were replaced while their answers were in flight */
    }
    tn_time end = tn__world_real(judge->world, sight->process, notice->deadline);
    for (uint32_t i = 0; i < judge->world->nodes_count; i++) {
        if (((set & ~self) >> i & 1U) != 0 &&
            !tn__judged_displaces(&judge->persons[attempt->sources[i]].names[name].asked, &won) &&
            exclusion_end(judge, attempt->sources[i], name, notice->ballot) < end) {
            BROKEN("inv.L4", "an acceptor ends its exclusion too early", notice->ballot);
        }
    }
}

/* The process that owns the name by its own view, beside this one; TN_WORLD_NONE: none. */
static uint32_t owner_beside(const struct tn__lease_judge *judge, uint32_t process, uint32_t table,
                             const char *name, uint32_t name_bytes, struct tn_lease_view *view)
{
    for (uint32_t i = 0; i <= judge->world->nodes_count; i++) {
        if (i != process && tn__world_view(judge->world, i, table, name, name_bytes, view) &&
            view->owned != 0) {
            return i;
        }
    }
    return TN_WORLD_NONE;
}

static void judge_owners(struct tn__lease_judge *judge, const struct tn__sight *sight,
                         uint32_t name, const struct held *won)
{
    struct judged_name *judged = &judge->names[name];
    for (uint32_t i = 0; i <= judge->world->nodes_count; i++) {
        struct tn_lease_view other;
        if (i != sight->process &&
            tn__world_view(judge->world, i, judged->table, judged->bytes, judged->bytes_count,
                           &other) &&
            other.owned != 0 &&
            !TN_ALLOWS(judge->world, ADOPTED_LOCK,
                       tn__judged_may_both_own(judged, won, &judge->persons[i].names[name].held))) {
            BROKEN("inv.L1", "two owners at one instant; the other's is", other.ballot);
        }
    }
}

/* The only voter of a version asks itself alone, which is on no network. It may do so even if it
 * knows a newer version (J3). */
static bool may_have_asked_only_itself(const struct person *person, const struct attempt *seen,
                                       struct tn_ballot won)
{
    return person->alone != 0 && !tn_ballot_equal(won, seen->ballot);
}

static void judge_activation(struct tn__lease_judge *judge, const struct tn__sight *sight,
                             uint32_t name)
{
    const struct tn_notice *notice = sight->lease;
    const struct person *person = &judge->persons[sight->process];
    struct named *mine = &judge->persons[sight->process].names[name];
    tn_member_set self = 1U << judge->world->processes[sight->process].member;
    const struct attempt *attempt = winning_attempt(mine, notice->ballot);
    tn_member_set set = attempt->accepted & ~self;
    struct tn_lease_counters counters;
    tn_lease_counters(judge->world->processes[sight->process].lease, &counters);
    bool alone = may_have_asked_only_itself(person, attempt, notice->ballot);
    tn_time latest = alone ? sight->local + tn__judged_allowed_time(judge, sight, name)
                           : attempt->prepared + attempt->allowed_ns;
    if (notice->deadline > latest || sight->local >= notice->deadline) {
        BROKEN("inv.L2", "t_d is too late, or past", notice->ballot);
    }
    struct judged_name *judged = &judge->names[name];
    const struct held won = {notice->ballot, notice->deadline, 0, notice->token,
                             tn__notice_tag(notice) != 0 ? tn__notice_tag(notice) : mine->lock};
    bool is_displaced = tn__judged_is_displaced(judged, &won);
    if (tn__notice_is_adopted(notice)) {
        tn__judged_note_adopted(judged, &won);
        tn__judged_note_adopter(mine, won.lock, won.ballot,
                                no_ballot); /* an only voter has sent no Accept */
    }
    if (alone) {
        judge_succession(judge, sight, name, self, person->alone);
    } else {
        set |= counters.accepted > attempt->grants ? self : 0;
        if (!is_displaced) {
            judge_succession(judge, sight, name, set, attempt->version);
        }
        judge_certificate(judge, sight, name, set, self);
    }
    tn__judge_win(judge, sight, attempt, &mine->held);
    judge_owners(judge, sight, name, &won);
    bool rises = notice->kind == TN_NOTICE_RENEWED
                     ? notice->token == mine->held.token
                     : (notice->token > judged->token || is_displaced) &&
                           notice->token == notice->ballot.counter;
    if (is_diskless(judge) ? notice->token != 0 : !rises) {
        BROKEN("inv.L11", "a token that does not rise, or that no disk vouches for",
               notice->ballot);
    }
    if (judge->world->clusters_lost > 0 &&
        notice->token > tn__world_next_ceiling(judge->world, 0)) {
        BROKEN("G4.date", "a token that would fall if an old backup were restored now",
               notice->ballot);
    }
    judged->token = notice->token > judged->token ? notice->token : judged->token;
    judged->tenures += notice->kind == TN_NOTICE_OPENED;
    mine->held = won;
    mine->attempt.must_stay = false;
    mine->won_until = notice->deadline;
    if (tn_ballot_equal(mine->told, notice->ballot) && mine->told_until <= notice->deadline) {
        mine->told = no_ballot;
    }
}

/* The lease held is over. */
static void note_ended(struct tn__lease_judge *judge, const struct tn__sight *sight, uint32_t name)
{
    struct held *held = &judge->persons[sight->process].names[name].held;
    struct judged_name *judged = &judge->names[name];
    if (tn_ballot_equal(judged->ballot, held->ballot) && sight->real < judged->ends) {
        judged->ends = sight->real;
    }
    *held = (struct held){0};
}

/* ---- After each turn ------------------------------------------------------------------------- */

/* inv.L2, inv.L9, inv.L10: what the node says of the name. */
static void judge_view(struct tn__lease_judge *judge, const struct tn__sight *sight, uint32_t name)
{
    const struct judged_name *judged = &judge->names[name];
    struct named *mine = &judge->persons[sight->process].names[name];
    struct held *held = &mine->held;
    struct tn_lease_view view;
    if (!tn__world_view(judge->world, sight->process, judged->table, judged->bytes,
                        judged->bytes_count, &view)) {
        view = (struct tn_lease_view){0};
    }
    if (view.leaving != 0 && view.deadline <= held->deadline) {
        held->leaves = view.deadline;
    }
    tn_time until = held->leaves != 0 ? held->leaves : held->deadline;
    if (!tn_ballot_is_none(held->ballot) && sight->local < until) {
        if (view.owned == 0 || view.deadline != until || view.token != held->token ||
            !tn_ballot_equal(view.ballot, held->ballot)) {
            BROKEN("inv.L9", "a lease changed that nothing ended", held->ballot);
        } else if (mine->released.counter >= held->ballot.counter) {
            BROKEN("P7", "owns a lease whose votes it has released", mine->released);
        }
        return;
    }
    if (view.owned != 0) {
        BROKEN("inv.L2", "owner without, or after, an activation", view.ballot);
    }
    if (view.certain != 0 || view.deadline != 0 ||
        view.remaining >
            (judged->was_stretched ? STRETCH_MAX : 1) * table_of(judge, name)->acceptor_ns) {
        BROKEN("inv.L10", "a hint that claims too much", view.ballot);
    }
}

/* H4: the giver's leases up to the inherited ballot do not block its heir. */
static bool may_be_inherited(const struct grant *grant, struct tn_ballot heir_of)
{
    return tn_ballot_same_owner(grant->ballot, heir_of) && grant->ballot.counter <= heir_of.counter;
}

static void note_heir(struct grant *grant, struct tn_ballot heir_of)
{
    if (may_be_inherited(grant, heir_of)) {
        grant->ballot = no_ballot;
    }
}

/* inv.L7, inv.L8: what its acceptor has granted. */
static void judge_acceptor(struct tn__lease_judge *judge, const struct tn__sight *sight,
                           uint32_t name)
{
    const struct judged_name *judged = &judge->names[name];
    const struct tn__world_process *process = &judge->world->processes[sight->process];
    const struct tn__lease_table *table = tn__lease_table_at(process->lease, judged->table);
    struct grant *grant = &judge->persons[sight->process].names[name].grant;
    uint32_t slot =
        tn__lease_table_find(table, tn__lease_table_key(table, judged->bytes, judged->bytes_count));
    struct grant now = {.is_misreleased = grant->is_misreleased};
    if (slot != TN__SLOT_NONE) {
        const struct tn__lease_name *record = tn__lease_table_name(table, slot);
        const struct tn__lease_contender *own = tn__lease_table_contender(table, record);
        now.ballot = record->acceptor.accepted;
        now.until = record->acceptor.deadline;
        now.tag = *tn__lease_table_tag(table, slot);
        note_heir(grant, own != NULL ? own->heir_of : no_ballot);
    }
    if (!tn_ballot_is_none(now.ballot) && now.until < grant->until) {
        BROKEN("H12", "an Accept shortens a live lease", now.ballot);
    }
    if (!tn_ballot_same_owner(now.ballot, grant->ballot)) {
        if (!tn_ballot_is_none(grant->ballot) && sight->local < grant->until) {
            BROKEN(grant->is_misreleased ? "inv.L8" : "inv.L7",
                   "an acceptor drops or replaces another's live lease", grant->ballot);
        }
        now.is_misreleased = false;
    }
    *grant = tn_ballot_node(now.ballot) == process->id ? (struct grant){0} : now;
}

static void on_turn_ended(struct tn__lease_judge *judge, const struct tn__sight *sight)
{
    if (sight->word == 0) {
        return; /* nothing has happened to the leases */
    }
    for (uint32_t name = 0; name < judge->names_count; name++) {
        struct tn_ballot *told = &judge->persons[sight->process].names[name].told;
        if (!tn_ballot_is_none(*told)) {
            BROKEN("inv.L2", "tells of a lease that it does not hold", *told);
            *told = no_ballot;
        }
        judge_view(judge, sight, name);
        judge_acceptor(judge, sight, name);
    }
}

/* ---- Messages sent --------------------------------------------------------------------------- */

static bool may_repeat_counters(const struct tn__lease_judge *judge, uint32_t member)
{
    return (judge->copied >> member & 1U) != 0 || is_diskless(judge);
}

/* inv.L6: the counters of a node rise, from one attempt for a name to the next and from one
 * incarnation to the next, and no two names have one ballot. */
static void judge_prepare(struct tn__lease_judge *judge, const struct tn__sight *sight,
                          uint32_t name)
{
    struct named *mine = &judge->persons[sight->process].names[name];
    struct attempt *attempt = &mine->attempt;
    const struct tn_message *message = sight->item;
    const struct tn__world_process *process = &judge->world->processes[sight->process];
    const struct person *person = &judge->persons[sight->process];
    struct tn_ballot ballot = message->ballot;
    uint64_t *highest = &judge->counters[process->member];
    if (tn_ballot_equal(attempt->ballot, ballot)) {
        return; /* repeated to the silent */
    }
    if (tn_ballot_node(ballot) != process->id || ballot.restart_word != process->restart_word) {
        BROKEN("inv.L6", "a ballot is not its proposer's own", ballot);
    }
    bool is_used = ballot.counter <= attempt->ballot.counter;
    for (uint32_t i = 0; i < judge->names_count; i++) {
        is_used = is_used || tn_ballot_equal(person->names[i].attempt.ballot, ballot);
    }
    if (is_used) {
        BROKEN("inv.L6", "a ballot is used for a second time", ballot);
    } else if (ballot.counter <= person->floor &&
               !TN_ALLOWS(judge->world, REUSED_COUNTER,
                          may_repeat_counters(judge, process->member))) {
        BROKEN("inv.L6", "a counter is used by a second incarnation", ballot);
    }
    *highest = ballot.counter > *highest ? ballot.counter : *highest;
    struct tn_lease_counters counters;
    tn_lease_counters(process->lease, &counters);
    mine->former_attempt = *attempt;
    *attempt = (struct attempt){
        .ballot = ballot,
        .prepared = sight->local,
        .allowed_ns = tn__judged_allowed_time(judge, sight, name),
        .grants = counters.accepted,
        .version = message->configuration,
        .open = 1U << process->member,
        .takes_over =
            !tn_ballot_is_none(message->lease) || (message->flags & TN__MESSAGE_ADOPTS) != 0,
    };
    attempt->must_stay = attempt->takes_over && tn_ballot_is_none(mine->held.ballot);
}

static void on_sent(struct tn__lease_judge *judge, const struct tn__sight *sight)
{
    const struct tn_message *message = sight->item;
    const struct person *person = &judge->persons[sight->process];
    enum tn_message_kind kind = message->kind;
    if (kind == TN_MESSAGE_REPORT) { /* of no name */
        tn__judge_report(judge, sight);
        return;
    }
    uint32_t name = name_of(judge, message->table, message->name, message->name_bytes);
    if (name == NAMES_MAX) {
        return;
    }
    struct named *mine = &judge->persons[sight->process].names[name];
    if (message->ballot.counter >> 16 == 0 &&
        (kind == TN_MESSAGE_PREPARE || kind == TN_MESSAGE_RELEASE)) {
        return; /* H5: a hint, which belongs to no attempt */
    }
    if (message->ballot.counter >> 16 == 0) {
        BROKEN("H5", "the ballot of a hint is answered or proposed", message->ballot);
    }
    bool grants = kind == TN_MESSAGE_PROMISE || kind == TN_MESSAGE_ACCEPTED;
    bool asks = kind == TN_MESSAGE_PREPARE || kind == TN_MESSAGE_ACCEPT;
    bool is_answer = grants || kind == TN_MESSAGE_CLOSED || kind == TN_MESSAGE_REJECTED ||
                     kind == TN_MESSAGE_REFUSED;
    if (is_answer && message->configuration != person->version &&
        !TN_ALLOWS(judge->world, QUEUED_MESSAGE, person->written)) {
        BROKEN("J2", "answers for another version than it votes in", message->ballot);
    }
    if (asks && (message->configuration == 0 || message->configuration > person->executed)) {
        BROKEN("J3", "asks a version whose record it has not executed", message->ballot);
    }
    if (is_answer && sight->local < person->waits_until[judge->names[name].table]) {
        BROKEN("inv.L5", "an acceptor in restart wait answers", message->ballot);
    }
    if (!is_diskless(judge) && (grants || asks) &&
        message->ballot.counter >=
            judge->world->processes[sight->process].node_file.record.ceiling) {
        BROKEN("F1", "said before the ceiling was durable", message->ballot);
    }
    tn__judge_sent_step(judge, sight, name);
    if (kind == TN_MESSAGE_PREPARE) {
        judge_prepare(judge, sight, name);
    } else if (kind == TN_MESSAGE_ACCEPT) {
        if ((message->flags & TN__MESSAGE_ADOPTS) != 0) { /* its own acceptor gets it, too */
            tn__judged_note_adopter(mine, message->token, message->ballot, message->lease);
        }
        if (tn_ballot_equal(message->ballot, mine->attempt.ballot) &&
            sight->local >= mine->attempt.prepared + mine->attempt.allowed_ns &&
            !TN_ALLOWS(judge->world, QUEUED_MESSAGE, person->written)) {
            BROKEN("inv.L2", "Accept after t_d", message->ballot);
        }
    } else if (kind == TN_MESSAGE_LEARN &&
               (!tn_ballot_equal(message->ballot, mine->held.ballot) ||
                sight->local + message->remaining > mine->held.deadline)) {
        /* inv.L2: it must be of a lease whose notice follows in this turn: in one turn a lease can
         * be won, told of and handed over (H3). */
        mine->told = message->ballot;
        mine->told_until = sight->local + message->remaining;
    } else if (kind == TN_MESSAGE_RELEASE && !tn_ballot_equal(message->ballot, mine->released)) {
        /* H1: a repeated Release only ends a hand-over. */
        if (sight->local < mine->kept_until) {
            BROKEN("P6", "released before the time that clients were told", message->ballot);
        }
        if (message->ballot.counter > mine->released.counter) {
            mine->released = message->ballot;
        }
    }
}

/* ---- Events ---------------------------------------------------------------------------------- */

/* A message received; or, after a crash, what the process that has ended held (A5). */
static void on_item(struct tn__lease_judge *judge, const struct tn__sight *sight,
                    const struct tn_message *item)
{
    uint32_t name = item->kind == TN_MESSAGE_REPORT
                        ? NAMES_MAX
                        : name_of(judge, item->table, item->name, item->name_bytes);
    if (name == NAMES_MAX) {
        return;
    }
    struct attempt *attempt = &judge->persons[sight->process].names[name].attempt;
    struct grant *grant = &judge->persons[sight->process].names[name].grant;
    if (sight->lease_event->kind == TN_EVENT_CRASHED) {
        if (grant->ballot.restart_word == sight->lease_event->restart_word) {
            *grant = (struct grant){0};
        }
    } else if (item->kind == TN_MESSAGE_PROMISE) {
        tn__judged_note_promise(&judge->persons[sight->process].names[name], item, sight->local);
    } else if (item->kind == TN_MESSAGE_ACCEPTED && item->from < TN_MEMBERS_MAX &&
               item->configuration == attempt->version &&
               tn_ballot_equal(item->ballot, attempt->ballot)) {
        attempt->accepted |= 1U << item->from;
        attempt->sources[item->from] = judge->last_source;
    } else if (item->kind == TN_MESSAGE_ACCEPT) {
        note_heir(grant, item->lease);
        if ((item->flags & TN__MESSAGE_ADOPTS) != 0) {
            tn__judged_note_adopter(&judge->persons[sight->process].names[name], item->token,
                                    item->ballot, item->lease);
        }
        if (tn_ballot_same_owner(item->ballot, grant->ballot) &&
            item->ballot.counter > grant->ballot.counter) {
            grant->renewal = item->ballot;
            grant->renewal_tag = item->token;
        }
    } else if (item->kind == TN_MESSAGE_RELEASE) {
        grant->is_misreleased = !tn_ballot_equal(item->ballot, grant->ballot) &&
                                !tn_ballot_equal(item->ballot, grant->renewal);
        grant->ballot = grant->is_misreleased ? grant->ballot : no_ballot;
        grant->until = tn_ballot_is_none(grant->ballot) ? 0 : grant->until;
    }
}

/* H10, H11: which lock does the process serve after this request? */
static void note_lock(struct tn__lease_judge *judge, const struct tn__sight *sight)
{
    const struct tn_request *request = sight->lease_event->request;
    uint32_t name = name_of(judge, request->table, request->name, request->name_bytes);
    if (name == NAMES_MAX) {
        return;
    }
    if (tn__request_adopts(request) &&
        judge->world->processes[sight->process].lease->uses_tags != 0) {
        note_ended(judge, sight, name);
    }
    tn__judged_note_lock(&judge->names[name], &judge->persons[sight->process].names[name], request);
}

/* P6: clients may act until `not_before`, as far as the lease won last goes. Nothing later is told
 * once the node leaves. */
static void on_request(struct tn__lease_judge *judge, const struct tn__sight *sight)
{
    const struct tn_request *request = sight->lease_event->request;
    if (request->kind <= TN_REQUEST_GIVE) {
        note_lock(judge, sight);
    }
    if (request->kind == TN_REQUEST_FORSAKE) {
        for (uint32_t i = 0; i < judge->names_count; i++) {
            note_ended(judge, sight, i);
        }
    } else if (request->kind == TN_REQUEST_VOTERS) {
        judge_record(judge, sight);
    } else if (request->kind == TN_REQUEST_RELEASE || request->kind == TN_REQUEST_DROP ||
               request->kind == TN_REQUEST_HAND_OVER) {
        uint32_t name = name_of(judge, request->table, request->name, request->name_bytes);
        if (name < NAMES_MAX) {
            struct named *mine = &judge->persons[sight->process].names[name];
            tn_time end = mine->held.leaves != 0 ? mine->held.leaves : mine->won_until;
            mine->kept_until = request->not_before < end ? request->not_before : end;
            mine->attempt.must_stay = false;
        }
    }
}

static void on_event(struct tn__lease_judge *judge, const struct tn__sight *sight)
{
    const struct tn_event *event = sight->lease_event;
    judge->persons[sight->process].written = event->kind == TN_EVENT_WRITTEN;
    for (uint32_t i = 0; i < TN_PROCESSES_MAX && event->kind == TN_EVENT_CRASHED; i++) {
        if (judge->world->processes[i].restart_word == event->restart_word) {
            BROKEN("A5", "a process that runs is said to have ended", no_ballot);
        }
    }
    for (uint32_t i = 0; i < event->items_count; i++) {
        on_item(judge, sight, &event->items[i]);
    }
    if (event->kind == TN_EVENT_REQUEST) {
        on_request(judge, sight);
    }
    tn__judged_note_delays(judge, sight);
}

static void on_notice(struct tn__lease_judge *judge, const struct tn__sight *sight)
{
    const struct tn_notice *notice = sight->lease;
    if (notice->kind == TN_NOTICE_VOTES) {
        judge_version(judge, sight, (uint32_t)notice->token);
    }
    uint32_t name = notice->name_bytes == 0
                        ? NAMES_MAX
                        : name_of(judge, notice->table, notice->name, notice->name_bytes);
    if (name == NAMES_MAX) {
        return;
    }
    if (notice->kind == TN_NOTICE_OPENED || notice->kind == TN_NOTICE_RENEWED ||
        notice->kind == TN_NOTICE_REOPENED) {
        judge_activation(judge, sight, name);
    } else if (notice->kind == TN_NOTICE_LOST || notice->kind == TN_NOTICE_RELEASED) {
        note_ended(judge, sight, name);
        if (notice->reason == TN__REASON_DISPLACED) { /* the lock goes on elsewhere */
            judge->persons[sight->process].names[name].lock = 0;
        }
        if (notice->kind == TN_NOTICE_RELEASED) {
            judge->persons[sight->process].names[name].won_until = 0;
        }
    }
}

/* G4: the survivor is the only voter of a version that follows no other. Tokens go on rising
 * (inv.L11). */
static void on_new_cluster(struct tn__lease_judge *judge, const struct tn__sight *sight)
{
    memset(&judge->versions[2], 0, sizeof(judge->versions) - 2 * sizeof(judge->versions[0]));
    memset(judge->records, 0, sizeof(judge->records));
    judge->versions[1] = judge->versions[sight->roster->voter_version] = sight->roster->voters;
    for (uint32_t i = 0; i < judge->names_count; i++) {
        judge->names[i].certificate = 0;
        memset(judge->names[i].promises, 0, sizeof(judge->names[i].promises));
    }
}

void tn__lease_judge_see(void *context, const struct tn__sight *sight)
{
    struct tn__lease_judge *judge = context;
    if (sight->kind == TN_SIGHT_ADMITTED) {
        judge->starts[sight->process] = judge->counters[sight->process] = 0;
        judge->newest[sight->process] = 0;
    } else if (sight->kind == TN_SIGHT_NEW_CLUSTER) {
        on_new_cluster(judge, sight);
    } else if (sight->kind == TN_SIGHT_CRASHED) {
        judge->persons[sight->process] = (struct person){0};
    } else if (sight->kind == TN_SIGHT_STARTED) {
        judge_started(judge, sight);
    } else if (sight->kind == TN_SIGHT_LEASE_EVENT) {
        on_event(judge, sight);
    } else if (sight->kind == TN_SIGHT_ITEM) {
        on_sent(judge, sight);
    } else if (sight->kind == TN_SIGHT_DELIVERED) {
        judge->last_source = sight->frame->from;
    } else if (sight->kind == TN_SIGHT_LEASE) {
        on_notice(judge, sight);
    } else if (sight->kind == TN_SIGHT_TURN_ENDED) {
        tn__judged_note_pauses(judge, sight);
        on_turn_ended(judge, sight);
    } else if (sight->kind == TN_SIGHT_RESUMED) {
        tn__judged_note_pauses(judge, sight);
    }
}

/* ---- Life ------------------------------------------------------------------------------------ */

struct tn__lease_judge *tn__lease_judge_new(struct tn__world *world)
{
    struct tn__lease_judge *judge = calloc(1, sizeof(*judge));
    tn_assert(judge != NULL);
    judge->world = world;
    judge->options = &world->options.lease;
    judge->versions[1] = judge->options->voters;
    tn__world_observe(world, tn__lease_judge_see, judge);
    return judge;
}

uint32_t tn__lease_judge_owner(const struct tn__lease_judge *judge, uint32_t table,
                               const char *name, uint32_t name_bytes)
{
    struct tn_lease_view view;
    return owner_beside(judge, TN_WORLD_NONE, table, name, name_bytes, &view);
}

uint64_t tn__lease_judge_tenures(struct tn__lease_judge *judge, uint32_t table, const char *name,
                                 uint32_t name_bytes)
{
    uint32_t index = name_of(judge, table, name, name_bytes);
    return index == NAMES_MAX ? 0 : judge->names[index].tenures;
}
