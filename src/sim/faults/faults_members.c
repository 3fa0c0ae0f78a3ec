/* Members that come and go.
 *
 * Of a world of leases the voters change (J1 to J10). A model of the log decides that, one change
 * at a time, while other faults happen.
 *
 *   any node proposes the next change ---> decided, some ---> each node executes it,
 *                                          time later         some time later
 *
 * Whether a change may be proposed is the node's own decision (lease/lease_voters.h). The log loses
 * nothing. After a restart a node executes the records again, from the first one on. A node may
 * also go straight to the newest record, as from a checkpoint (J8). Nodes that do not vote run on
 * beside the others, and want the same names. A node that was removed may vote again later, with
 * what it remembers: that is harder than J10, which rules it out.
 *
 * Of a cluster of whole nodes the members change, as operators have it (membership.h):
 *
 *     a newcomer asks some member for admission, again and again; for it, a list may be dropped
 *     a learner is promoted, also one that is not ready
 *     the only member gets a second voter, and is removed
 *     a member is to leave; if that was an order, its machine is lost as soon as it is answered
 *     a machine is lost with its disk, and another one of its name asks for admission
 *
 * The real code decides each change, and who votes. Here is only one rule. A machine is lost, or a
 * disk lies, only when the cluster has got back all that the last loss has taken: the last change
 * is over, and each member has all that was chosen before it. */
#include <string.h>

#include "base/assert.h"
#include "lease/lease_voters.h"
#include "sim/faults/faults_internal.h"

#define NEWCOMERS_MAX 20U /* ids are bits for the judge */
#define MUTE_LOOKS 400U   /* a member whose damage can be repaired has long been whole */

/* The newest roster that any process knows; NULL: none is up. */
static const struct tn__roster *newest(const struct tn__faults *faults)
{
    const struct tn__roster *roster = NULL;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        const struct tn__roster *known = tn__world_roster(faults->world, i);
        if (tn__world_is_up(faults->world, i) &&
            (roster == NULL || known->version > roster->version)) {
            roster = known;
        }
    }
    return roster;
}

/* Does this member know the newest voters, and vote if it is one of them? */
static bool follows(const struct tn__faults *faults, uint32_t process, uint32_t version,
                    tn_member_set voters)
{
    struct tn_lease_status status;
    if (!tn__world_runs(faults->world, process)) {
        return false;
    }
    tn_lease_status(faults->world->processes[process].lease, 0, &status);
    return status.newest == version &&
           ((voters >> process & 1U) == 0 || status.configuration == version);
}

/* `down`: members that need not run. */
static bool is_settled(const struct tn__faults *faults, tn_member_set down)
{
    const struct tn__roster *roster = newest(faults);
    if (roster == NULL || faults->cluster.asks || faults->cluster.leaver[0] != 0 ||
        faults->cluster.promotion.order.member != 0 || !tn__faults_placements_rest(faults) ||
        (roster->leaving | roster->held | roster->wanted) != 0) {
        return false;
    }
    /* Two voters tolerate no failure, so one of two members only learns, unless an operator has
     * added it. */
    tn_member_set members = tn__roster_members(roster);
    tn_member_set learners = members & ~roster->voters;
    tn_member_set one_more = roster->voters | (learners & ~(learners - 1));
    bool are_surplus = (learners & ~(roster->witnesses & roster->ready)) == 0 &&
                       !tn__has_full_majorities(one_more, roster->witnesses); /* X2 */
    if (learners != 0 && !are_surplus &&
        (__builtin_popcount(members) != 2 ||
         faults->world->processes[__builtin_ctz(learners)].calling != TN_CALLING_OWN)) {
        return false;
    }
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        bool is_member = (tn__roster_members(roster) >> i & 1U) != 0;
        bool follows_it = follows(faults, i, roster->voter_version, roster->voters) &&
                          tn__world_roster(faults->world, i)->version == roster->version;
        if (is_member ? !follows_it && (down >> i & 1U) == 0 : tn__world_is_up(faults->world, i)) {
            return false;
        }
    }
    return true;
}

/* ---- Changes --------------------------------------------------------------------------------- */

/* When the next change may begin. */
static tn_time draw_change(struct tn__faults *faults)
{
    bool at_once = tn__faults_strikes(faults, TN_FAULT_MEMBERS_IN_A_ROW, MILLION / 2);
    return faults->world->now + (at_once ? 0 : tn__faults_span(faults, faults->options.change_ns));
}

/* Does each member have all that was chosen before the last change, on its disk? And has each group
 * made that change? */
static bool have_caught_up(const struct tn__faults *faults, const struct tn__roster *roster)
{
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        for (uint32_t g = 0; tn__world_is_up(faults->world, i) && g < faults->shape->groups_count;
             g++) {
            const struct tn_log *log = faults->world->processes[i].groups[g].log;
            const struct tn_log_status status = tn__world_log_status(faults->world, i, g);
            struct tn_log_configurations known;
            if (log == NULL) {
                return false; /* closed for a while */
            }
            if (tn__world_is_outside(faults->world, i, g)) {
                continue;
            }
            const struct tn__placement placement = tn__faults_placement(faults, g);
            tn_log_configurations(log, &known);
            const struct tn_log_configuration *last = &known.list[known.count - 1];
            if ((faults->world->processes[i].writer.job == TN_LOG_JOB_WRITE) ||
                status.state == TN_LOG_STATE_STOPPED || status.committed + 1 < last->first_slot ||
                !(placement.version != 0 ? tn__placement_governs(&placement, roster, last)
                                         : tn__members_govern(roster, last))) {
                return false;
            }
        }
    }
    return true;
}

/* Can the group do without this member? X5: each full voter that runs must have what a witness may
 * have dropped without being safe. */
static bool can_lose(const struct tn__faults *faults, uint32_t group, uint32_t process,
                     tn_member_set down)
{
    const struct tn__world *world = faults->world;
    const struct tn__roster *roster = newest(faults);
    const struct tn__placement placement = tn__faults_placement(faults, group);
    tn_member_set voters = placement.version != 0 ? placement.voters : roster->voters;
    tn_member_set full = voters & ~roster->witnesses;
    bool can = __builtin_popcount(voters) >= 3 && __builtin_popcount(full) >= 2;
    for (full &= ~down; full != 0; full &= full - 1) {
        struct tn_log_recovered found;
        (void)tn__wal_found(world->processes[__builtin_ctz(full)].wal, group, &found);
        can = can && found.committed >= world->exposed[group];
    }
    return can || tn__placement_excludes(&placement, process);
}

bool tn__faults_cluster_may_lose(const struct tn__faults *faults, uint32_t process,
                                 tn_member_set down)
{
    const struct tn__roster *roster = newest(faults);
    bool may = roster != NULL && is_settled(faults, down) && have_caught_up(faults, roster);
    for (uint32_t g = 0; g < faults->shape->groups_count; g++) {
        may = may && can_lose(faults, g, process, down);
    }
    return may;
}

static bool has_operator(const struct tn__faults *faults)
{
    return faults->shape->service.has_operator != 0;
}

/* `address`: of the member that it replaces; NULL: it replaces none. */
static void introduce(struct tn__faults *faults, char name, const char *address)
{
    struct tn__cluster_changes *cluster = &faults->cluster;
    cluster->asks = true;
    cluster->is_witness = faults->shape->has_witnesses != 0 && tn__faults_below(faults, 3) == 0;
    cluster->newcomers++;
    cluster->name[0] = name;
    for (uint32_t i = 0; i < sizeof(cluster->disk_id); i++) {
        cluster->disk_id[i] = (uint8_t)(1 + tn__faults_below(faults, 255));
    }
    struct tn__text text;
    tn__text_init(&text, cluster->address, sizeof(cluster->address));
    if (address != NULL) {
        tn__text_add(&text, "%.*s", (int)strcspn(address, ","), address);
    } else {
        tn__text_add(&text, "%c%s", name, has_operator(faults) ? ":1" : "");
    }
    bool joins_alone = has_operator(faults) && address != NULL; /* its address is taken */
    joins_alone = joins_alone || cluster->is_witness;
    cluster->calling = joins_alone ? TN_CALLING_OWN : cluster->disk_id[0] % TN_CALLING_UNKNOWN;
    cluster->reserves = has_operator(faults) && cluster->calling != TN_CALLING_OWN;
    cluster->reservation = (struct tn__cluster_call){0};
}

static struct tn__cluster_call call_for(enum tn__order_kind kind, tn_node_id member)
{
    return (struct tn__cluster_call){.order = {.kind = kind, .member = member}};
}

static void begin_change(struct tn__faults *faults)
{
    struct tn__cluster_changes *cluster = &faults->cluster;
    const struct tn__roster *roster = newest(faults);
    uint32_t place = (uint32_t)tn__faults_below(faults, faults->nodes_count);
    uint64_t kind = tn__faults_below(faults, 4);
    bool is_member = roster != NULL && place < roster->count && roster->ids[place] != 0;
    /* For one member more: a newcomer comes before its predecessor is gone. */
    bool has_room =
        is_member && (uint32_t)__builtin_popcount(tn__roster_members(roster)) < faults->nodes_count;
    if (kind == 0 && is_member && tn__faults_all_sound(faults)) {
        cluster->leaver[0] = roster->names[place][0];
        tn__faults_give_up(&cluster->removal);
        cluster->removal =
            call_for(TN_ORDER_REMOVE, roster->version % 3 != 0 ? roster->ids[place] : 0);
        faults->hits[TN_FAULT_MEMBERS]++;
    } else if (kind == 1 && has_room && cluster->newcomers < NEWCOMERS_MAX &&
               tn__faults_cluster_may_lose(faults, place, 0) && tn__faults_all_sound(faults) &&
               tn__faults_has(faults, TN_FAULT_NEW_DIRECTORY)) {
        introduce(faults, roster->names[place][0], roster->addresses[place]);
        tn__world_lose(faults->world, place);
        faults->hits[TN_FAULT_NEW_DIRECTORY]++;
    } else if (kind > 1 && cluster->newcomers < NEWCOMERS_MAX) {
        introduce(faults, (char)('A' + cluster->newcomers), NULL);
        faults->hits[TN_FAULT_MEMBERS]++;
    }
}

/* ---- Asking ---------------------------------------------------------------------------------- */

static bool is_orphan(const struct tn__faults *faults, const struct tn__roster *roster,
                      uint32_t place)
{
    return roster->ids[place] != 0 && (roster->leaving >> place & 1U) == 0 &&
           (faults->world->processes[place].id != roster->ids[place] ||
            !tn__world_is_member(faults->world, place));
}

/* X2: is this a witness without which the others could go on? `gone` are to be removed. */
static bool is_surplus(const struct tn__roster *roster, uint32_t place, tn_member_set gone)
{
    tn_member_set full = tn__roster_members(roster) & ~roster->witnesses;
    tn_member_set voters = roster->voters | (gone == 0 ? roster->wanted | full : roster->ready);
    return ((voters & roster->witnesses & ~roster->leaving) >> place & 1U) != 0 &&
           !tn__has_full_majorities(voters & ~roster->leaving & ~gone, roster->witnesses);
}

/* The member in this place, or a witness that is in the way of its removal: a learner if there is
 * one. */
static uint32_t first_to_remove(const struct tn__roster *roster, uint32_t place)
{
    tn_member_set surplus = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        surplus |= is_surplus(roster, i, 1U << place) ? 1U << i : 0;
    }
    surplus = (surplus & ~roster->voters) != 0 ? surplus & ~roster->voters : surplus;
    return surplus != 0 ? (uint32_t)__builtin_ctz(surplus) : place;
}

/* A newcomer that has given up may have been admitted all the same. A machine that is lost may have
 * no successor. And a member that has lost its promises never votes again (V4): if another one is
 * to leave meanwhile, that waits until the operator has removed the first. All of these are to
 * leave. If witnesses would be a majority then, one of those goes first. */
static void remove_useless(struct tn__faults *faults)
{
    struct tn__cluster_changes *cluster = &faults->cluster;
    const struct tn__roster *roster = newest(faults);
    for (uint32_t i = 0; roster != NULL && i < roster->count && cluster->leaver[0] == 0; i++) {
        bool stays = roster->ids[i] != 0 && (roster->leaving >> i & 1U) == 0;
        bool is_mute =
            ((roster->leaving | roster->ready) != 0 || !tn__faults_placements_rest(faults)) &&
            tn__faults_has_state(faults, i, TN_LOG_STATE_DAMAGED);
        cluster->mute_looks += stays && is_mute;
        if (is_orphan(faults, roster, i) || is_surplus(roster, i, 0) ||
            (stays && is_mute && cluster->mute_looks > MUTE_LOOKS)) {
            cluster->leaver[0] = roster->names[first_to_remove(roster, i)][0];
            cluster->mute_looks = 0;
        }
    }
}

/* X6: with witnesses, a removal may wait for a lost full voter. The operator removes that first. */
static bool waits_for_an_orphan(const struct tn__faults *faults)
{
    const struct tn__roster *roster = newest(faults);
    bool waits = false;
    for (uint32_t i = 0; roster != NULL && roster->witnesses != 0 && i < roster->count; i++) {
        waits = waits || is_orphan(faults, roster, i);
    }
    return waits && faults->is_calm;
}

/* Ask the process that has the call. If that has ended, `process` gets a new call. */
static int ask(struct tn__faults *faults, struct tn__cluster_call *call, uint32_t process)
{
    const struct tn__world_process *processes = faults->world->processes;
    if (has_operator(faults)) {
        return tn__faults_send_order(faults, call, process);
    }
    if (call->restart_word == 0 || processes[call->process].restart_word != call->restart_word) {
        *call = call_for(call->order.kind, call->order.member);
        call->process = process;
        call->restart_word = processes[process].restart_word;
    }
    int error = tn__world_runs(faults->world, call->process)
                    ? tn__world_obey(faults->world, call->process, &call->order)
                    : TN_ERROR_BUSY;
    call->restart_word = error == TN_ERROR_BUSY ? call->restart_word : 0;
    return error;
}

/* G6: the operator does not wait for the member to stop by itself. True: ask again. */
static bool order_removal(struct tn__faults *faults, uint32_t process)
{
    struct tn__cluster_changes *cluster = &faults->cluster;
    int error = ask(faults, &cluster->removal, process);
    for (uint32_t i = 0; i < faults->nodes_count && error == TN_OK; i++) {
        if (faults->world->processes[i].id == cluster->removal.order.member) {
            tn__world_lose(faults->world, i);
        }
    }
    cluster->moves = cluster->moves && error != TN_OK && error != TN_ERROR_NOT_FOUND &&
                     error != TN_ERROR_ONLY_COPY;
    bool is_busy = error == TN_ERROR_BUSY && !waits_for_an_orphan(faults);
    bool waits = cluster->moves || is_busy || (error == TN_ERROR_HELD && !faults->is_calm);
    if (!waits) {
        tn__faults_give_up(&cluster->removal);
    }
    cluster->removal.order.member = waits ? cluster->removal.order.member : 0;
    return waits || error == TN_ERROR_VERSION;
}

/* Held learners are promoted, and under faults now and then any other learner. A refusal needs no
 * care: a later look asks again. */
static void promote(struct tn__faults *faults, uint32_t process)
{
    struct tn__cluster_call *call = &faults->cluster.promotion;
    const struct tn__roster *roster = tn__world_roster(faults->world, process);
    uint64_t draw = faults->is_calm ? 1 : tn__faults_below(faults, 16);
    tn_member_set due = draw == 0  ? tn__roster_members(roster) & ~roster->voters
                        : draw < 4 ? roster->held
                                   : 0;
    if (faults->is_calm && (due & ~roster->witnesses) != 0) { /* X2: a witness may wait for it */
        due &= ~roster->witnesses;
        if (tn__roster_names_witness(roster, call->order.member)) {
            tn__faults_give_up(call);
            call->order.member = 0;
        }
    }
    if (call->order.member == 0 && due != 0) {
        /* G1 may allow one learner its vote only after another. */
        bool takes_last = faults->is_calm && faults->world->now / TN_SECOND % 2 == 1;
        int place = takes_last ? 31 - __builtin_clz(due) : __builtin_ctz(due);
        *call = call_for(TN_ORDER_PROMOTE, roster->ids[place]);
    }
    if (call->order.member != 0 && ask(faults, call, process) != TN_ERROR_BUSY) {
        call->order.member = 0;
    }
}

/* The newcomer is a member now, in this place. */
static void start_newcomer(struct tn__faults *faults, uint32_t place)
{
    struct tn__cluster_changes *cluster = &faults->cluster;
    struct tn__world_process *process = &faults->world->processes[place];
    const struct tn__roster *roster = &process->roster;
    tn_member_set others = tn__roster_members(roster) & ~(1U << place);
    process->calling =
        process->level >= TN_FEATURE_MEMBER_ORDERS ? cluster->calling : TN_CALLING_OWN;
    if (__builtin_popcount(others) == 1 && process->calling != TN_CALLING_OWN &&
        cluster->disk_id[1] % 4 != 0) {
        cluster->moves = true;
        cluster->leaver[0] = roster->names[__builtin_ctz(others)][0];
        cluster->removal = call_for(TN_ORDER_REMOVE, roster->ids[__builtin_ctz(others)]);
    }
    tn__faults_wake(faults, 1, tn__faults_start, place);
}

static void admit(struct tn__faults *faults, uint32_t process)
{
    struct tn__cluster_changes *cluster = &faults->cluster;
    const struct tn__newcomer newcomer = {.name = cluster->name,
                                          .address = cluster->address,
                                          .disk_id = cluster->disk_id,
                                          .is_witness = cluster->is_witness,
                                          .list = tn__world_list_of(faults->world, cluster->name)};
    uint32_t place;
    int error = tn__world_admit(faults->world, process, &newcomer, &place);
    bool drops = error == TN_ERROR_CONFLICT && !faults->is_calm && cluster->disk_id[1] % 2 == 0;
    faults->world->counts.changes[TN_CHANGE_AGAINST_LIST] += error == TN_ERROR_CONFLICT;
    bool is_no_witness = cluster->is_witness && /* it comes as a full member instead */
                         (error == TN_ERROR_LAST_VOTER || error == TN_ERROR_VERSION);
    cluster->is_witness = cluster->is_witness && !is_no_witness;
    cluster->asks = is_no_witness || error == TN_ERROR_ONLY_COPY || drops ||
                    error == TN_ERROR_BUSY || error == TN_ERROR_NO_QUORUM || error == TN_ERROR_HELD;
    if (error == TN_OK) {
        start_newcomer(faults, place);
    } else if (drops && !faults->world->is_list_dropped) {
        tn__world_drop_list(faults->world);
    }
}

/* Below the feature level of orders the newcomer joins by itself. After all faults it gives up. */
static void reserve(struct tn__faults *faults, uint32_t process)
{
    struct tn__cluster_changes *cluster = &faults->cluster;
    bool was_sent = cluster->reservation.outcome != TN_OK;
    int error = tn__faults_reserve(faults, process);
    bool joins_alone = error == TN_ERROR_VERSION && !was_sent;
    cluster->calling = joins_alone ? TN_CALLING_OWN : cluster->calling;
    cluster->reserves = error != TN_OK && !joins_alone;
    cluster->asks = !cluster->reserves || !faults->is_calm;
}

static void wake_cluster(void *context, uint64_t whom)
{
    struct tn__faults *faults = context;
    struct tn__cluster_changes *cluster = &faults->cluster;
    tn__world_keep_connections(faults->world);
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        if (!tn__world_is_member(faults->world, i)) { /* its operator stops it */
            tn__world_crash(faults->world, i, TN_SIM_DISK_LOSE_ALL, 0);
        }
    }
    if (faults->shape->moves_groups != 0) {
        tn__faults_move_groups(faults);
    }
    uint32_t process = tn__world_someone(faults->world, &faults->random);
    if (process != TN_WORLD_NONE && tn__world_is_witness(faults->world, process)) {
        process = TN_WORLD_NONE; /* it sends clients elsewhere */
    }
    if (process != TN_WORLD_NONE) {
        promote(faults, process);
        process = tn__world_runs(faults->world, process) ? process : TN_WORLD_NONE;
    }
    if (cluster->asks && process != TN_WORLD_NONE) {
        (cluster->reserves ? reserve : admit)(faults, process);
    } else if (cluster->leaver[0] != 0 && process != TN_WORLD_NONE) {
        /* Without a majority of those that would stay, another member has to be replaced first. */
        bool waits =
            cluster->removal.order.member != 0
                ? order_removal(faults, process)
                : tn__world_remove(faults->world, process, cluster->leaver) == TN_ERROR_BUSY;
        cluster->leaver[0] = waits ? cluster->leaver[0] : 0;
    } else if (faults->is_calm) {
        remove_useless(faults);
    } else if (faults->world->now >= faults->change_at && !cluster->moves) {
        begin_change(faults);
        faults->change_at = draw_change(faults);
    }
    tn__faults_wake(faults, tn__faults_span(faults, faults->table->proposer_ns / 8), wake_cluster,
                    whom);
}

/* ---- The voters of a world of leases --------------------------------------------------------- */

static const struct tn_request *newest_record(const struct tn__faults *faults)
{
    return &faults->voters.records[faults->voters.count - 1];
}

static void propose(struct tn__faults *faults)
{
    uint32_t process = tn__world_someone(faults->world, &faults->random);
    /* One node more, or one less. */
    tn_member_set voters =
        newest_record(faults)->voters ^ 1U << tn__faults_below(faults, faults->nodes_count);
    struct tn_request request = {.kind = TN_REQUEST_VOTERS,
                                 .configuration = newest_record(faults)->configuration + 1,
                                 .voters = voters};
    if (process == TN_WORLD_NONE || voters == 0 ||
        (faults->options.careless == 0 &&
         !tn__lease_propose_voters(faults->world->processes[process].lease, voters,
                                   tn__world_local(faults->world, process), &request)) ||
        request.configuration <= newest_record(faults)->configuration) { /* J6: void */
        return;
    }
    faults->voters.proposal = request;
}

/* Nodes execute what they have not executed, most of them soon. */
static void go_on(struct tn__faults *faults)
{
    struct tn__voters_log *log = &faults->voters;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        bool runs = tn__world_runs(faults->world, i);
        if (runs && log->executed[i] < log->count &&
            (faults->is_calm || tn__faults_below(faults, 3) != 0)) {
            bool skips = tn__faults_below(faults, 8) == 0;
            log->executed[i] = skips ? log->count : log->executed[i] + 1;
            tn__world_request(faults->world, i, &log->records[log->executed[i] - 1]);
        }
    }
}

void tn__faults_voters_begin(struct tn__faults *faults)
{
    struct tn__voters_log *log = &faults->voters;
    log->count = 1;
    log->records[0] = (struct tn_request){
        .kind = TN_REQUEST_VOTERS, .configuration = 1, .voters = faults->shape->lease.voters};
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        log->executed[i] = 1;
    }
    if ((faults->options.faults & TN_MEMBER_FAULTS) != 0) {
        tn__faults_wake(faults, faults->table->proposer_ns, tn__faults_voters_wake, 0);
    }
    if (faults->options.upgrades != 0) {
        tn__faults_wake(faults, faults->table->proposer_ns, tn__faults_upgrade, 0);
    }
}

bool tn__faults_settled(const struct tn__faults *faults)
{
    if (faults->shape->changes != 0) {
        return is_settled(faults, 0) &&
               (faults->options.upgrades == 0 || tn__faults_are_upgraded(faults));
    }
    const struct tn_request *record = newest_record(faults);
    uint32_t i = 0;
    while (i < faults->nodes_count && follows(faults, i, record->configuration, record->voters)) {
        i++;
    }
    return i == faults->nodes_count;
}

void tn__faults_voters_wake(void *context, uint64_t whom)
{
    struct tn__faults *faults = context;
    struct tn__voters_log *log = &faults->voters;
    if (faults->shape->changes != 0) {
        wake_cluster(context, whom);
        return;
    }
    if (!faults->is_calm && log->proposal.configuration != 0) {
        log->records[log->count++] = log->proposal;
        log->proposal.configuration = 0;
        faults->hits[TN_FAULT_MEMBERS]++;
        faults->change_at = draw_change(faults);
    } else if (!faults->is_calm && faults->world->now >= faults->change_at &&
               log->count < TN__VERSIONS_MAX) {
        propose(faults);
    }
    go_on(faults);
    if (!faults->is_calm || !tn__faults_settled(faults)) {
        tn_time pause = faults->is_calm ? faults->options.delay_ns : faults->table->proposer_ns / 8;
        tn__faults_wake(faults, tn__faults_span(faults, pause), tn__faults_voters_wake, whom);
    }
}
