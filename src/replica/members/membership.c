/* The rules of membership.h: each makes one roster from another. */
#include "replica/members/membership.h"

#include <string.h>

#include <tenure/error.h>

#include "base/assert.h"
#include "lease/quorum.h"

static uint32_t count_of(tn_member_set members)
{
    return (uint32_t)__builtin_popcount(members);
}

static tn_member_set lowest(tn_member_set members)
{
    return members & (~members + 1);
}

static bool is_majority(tn_member_set members, tn_member_set voters)
{
    return 2 * count_of(members & voters) > count_of(voters);
}

/* Begin the next roster. */
static void begin_roster(const struct tn__roster *from, struct tn__roster *to)
{
    tn_assert(from->version >= 1 && from->version < UINT32_MAX);
    tn_assert(from != to);
    *to = *from;
    to->version++;
}

static void mark_leaving(struct tn__roster *roster, uint32_t place)
{
    roster->leaving |= tn__member_bit(place);
    roster->ready &= ~tn__member_bit(place);
    roster->held &= ~tn__member_bit(place);
    roster->wanted &= ~tn__member_bit(place);
}

/* X2, for all who are to vote. */
static bool keeps_full_majorities(const struct tn__roster *roster)
{
    tn_member_set stay = tn__roster_members(roster) & ~roster->leaving & ~roster->followers;
    return tn__has_full_majorities(stay, roster->witnesses);
}

/* X2: those of `members` who may get or lose their vote in the next change. A witness gets none
 * that would keep a full voter from being removed, if that one leaves or is not connected. */
static tn_member_set keeping_full_majorities(const struct tn__roster *roster,
                                             const struct tn__members_view *view,
                                             tn_member_set members)
{
    tn_member_set staying = ~roster->leaving & (view->connected | roster->witnesses);
    tn_member_set allowed = 0;
    for (; members != 0; members &= members - 1) {
        tn_member_set voters = roster->voters ^ lowest(members);
        bool adds_witness = (voters & ~roster->voters & roster->witnesses) != 0;
        bool keeps =
            tn__has_full_majorities(voters, roster->witnesses) &&
            (!adds_witness || tn__has_full_majorities(voters & staying, roster->witnesses));
        allowed |= keeps ? lowest(members) : 0;
    }
    return allowed;
}

/* ---- Coming ---------------------------------------------------------------------------------- */

static int32_t find_disk(const struct tn__roster *roster, const uint8_t *disk_id)
{
    for (uint32_t i = 0; i < roster->count; i++) {
        if (roster->ids[i] != 0 &&
            memcmp(roster->disk_ids[i], disk_id, sizeof(roster->disk_ids[i])) == 0) {
            return (int32_t)i;
        }
    }
    return -1;
}

/* A free place. The search begins behind that of the newest id, so a place stays free for long.
 * TN_MEMBERS_MAX: there is none. */
static uint32_t find_place(const struct tn__roster *roster, uint32_t places)
{
    tn_assert(places >= 1 && places <= TN_MEMBERS_MAX);
    for (uint32_t i = 0; i < places; i++) {
        uint32_t place = (roster->last_id + i) % places;
        if (place >= roster->count || roster->ids[place] == 0) {
            return place;
        }
    }
    return TN_MEMBERS_MAX;
}

/* May the newcomer have the name of the member in this place? A member that can be seen keeps it. A
 * newcomer at the same address has taken the place of the former process. */
static bool may_replace(const struct tn__roster *roster, uint32_t place,
                        const struct tn__newcomer *newcomer, const struct tn__members_view *view)
{
    return (view->connected & tn__member_bit(place)) == 0 &&
           ((view->lost & tn__member_bit(place)) != 0 ||
            tn__addresses_overlap(roster->addresses[place], newcomer->address));
}

/* Is this the only address of a connected member? One of several, such as a loopback address, may
 * be that of each machine. */
static bool is_in_use(const struct tn__roster *roster, const char *address,
                      const struct tn__members_view *view)
{
    for (uint32_t i = 0; i < roster->count; i++) {
        if ((view->connected >> i & 1U) != 0 && strcmp(roster->addresses[i], address) == 0) {
            return true;
        }
    }
    return false;
}

/* G1: do the lists allow these voters? */
static bool keeps_lists(const struct tn__roster *from, const struct tn__members_view *view,
                        tn_member_set voters)
{
    tn_member_set known = view->connected | view->damaged;
    const struct tn__lists_view before = {from, view->lists, known, from->voters};
    const struct tn__lists_view after = {from, view->lists, known, voters};
    return view->lists == NULL ||
           (is_majority(view->connected, from->voters) && tn__lists_allow(&before, &after));
}

/* The same of an admission. Also for all that are to vote, or the newcomer would wait for ever. */
static bool newcomer_keeps_lists(const struct tn__roster *from, const struct tn__members_view *view,
                                 const struct tn__roster *to, uint32_t place,
                                 const struct tn__listed *list)
{
    struct tn__listed lists[TN_MEMBERS_MAX];
    if (view->lists == NULL) {
        return true;
    }
    memcpy(lists, view->lists, sizeof(lists));
    lists[place] = *list;
    const struct tn__lists_view before = {from, view->lists, view->connected, from->voters};
    const struct tn__lists_view after = {to, lists, view->connected | tn__member_bit(place),
                                         to->voters};
    struct tn__lists_view later = after;
    later.voters = tn__roster_members(to) & ~to->followers & ~to->leaving;
    return tn__lists_allow(&before, &after) && tn__lists_allow(&before, &later);
}

int tn__members_admit(const struct tn__roster *from, const struct tn__newcomer *newcomer,
                      const struct tn__members_view *view, struct tn__roster *to)
{
    if (!tn__name_valid(newcomer->name, TN_MEMBER_NAME_BYTES_MAX) ||
        !tn__name_valid(newcomer->address, TN_ADDRESS_BYTES_MAX) ||
        (newcomer->follows && newcomer->is_witness)) {
        return TN_ERROR_INVALID;
    }
    if (find_disk(from, newcomer->disk_id) >= 0) {
        *to = *from;
        return TN_OK;
    }
    int32_t former = tn__roster_find_name(from, newcomer->name);
    bool replaces = former >= 0 && (from->leaving >> former & 1U) == 0;
    if (replaces && !may_replace(from, (uint32_t)former, newcomer, view)) {
        return TN_ERROR_HELD;
    }
    if (replaces && (view->needed >> former & 1U) != 0) {
        return TN_ERROR_ONLY_COPY;
    }
    if (is_in_use(from, newcomer->address, view)) {
        return TN_ERROR_WRONG_MEMBER;
    }
    uint32_t place = find_place(from, view->places);
    if (place == TN_MEMBERS_MAX || from->last_id + 1 >= TN_NODE_ID_MAX /* TN_HELLO_NEWCOMER */) {
        return TN_ERROR_FULL;
    }
    begin_roster(from, to);
    if (replaces) {
        mark_leaving(to, (uint32_t)former);
    }
    to->count = place >= to->count ? (uint16_t)(place + 1) : to->count;
    to->ids[place] = ++to->last_id;
    to->since[place] = to->version;
    to->followers |= newcomer->follows ? tn__member_bit(place) : 0;
    to->witnesses |= newcomer->is_witness ? tn__member_bit(place) : 0;
    memcpy(to->disk_ids[place], newcomer->disk_id, sizeof(to->disk_ids[place]));
    memset(to->names[place], 0, sizeof(to->names[place]));
    memset(to->addresses[place], 0, sizeof(to->addresses[place]));
    memcpy(to->names[place], newcomer->name, strlen(newcomer->name));
    memcpy(to->addresses[place], newcomer->address, strlen(newcomer->address));
    tn__roster_set_url(to, place, newcomer->client_url != NULL ? newcomer->client_url : "");
    tn_assert(tn__roster_valid(to));
    if (newcomer->is_witness && !keeps_full_majorities(to)) {
        return TN_ERROR_LAST_VOTER;
    }
    return newcomer_keeps_lists(from, view, to, place, &newcomer->list) ? TN_OK : TN_ERROR_CONFLICT;
}

int tn__members_announce(const struct tn__roster *from, const struct tn__newcomer *newcomer,
                         const struct tn__members_view *view, struct tn__roster *to)
{
    tn_member_set staying = tn__roster_members(from) & ~from->leaving;
    for (; staying != 0; staying &= staying - 1) {
        uint32_t place = (uint32_t)__builtin_ctz(staying);
        bool has_name = strcmp(from->names[place], newcomer->name) == 0;
        bool has_address = tn__addresses_overlap(from->addresses[place], newcomer->address);
        if (has_name || has_address) {
            *to = *from;
            return has_name && has_address ? TN_OK : TN_ERROR_HELD;
        }
    }
    int error = tn__members_admit(from, newcomer, view, to);
    return error == TN_OK && find_place(to, view->places) == TN_MEMBERS_MAX ? TN_ERROR_FULL : error;
}

void tn__members_be_ready(const struct tn__roster *from, uint32_t place, enum tn__calling calling,
                          struct tn__roster *to)
{
    begin_roster(from, to);
    tn_assert((from->voters & tn__member_bit(place)) == 0 && from->ids[place] != 0);
    tn_assert(calling != TN_CALLING_UNKNOWN);
    to->ready |= tn__member_bit(place);
    to->held |= calling == TN_CALLING_LEARNER ? tn__member_bit(place) : 0;
    to->wanted |= calling == TN_CALLING_VOTER ? tn__member_bit(place) : 0;
}

void tn__members_fall_behind(const struct tn__roster *from, uint32_t place, struct tn__roster *to)
{
    begin_roster(from, to);
    tn_assert((from->held & tn__member_bit(place)) != 0);
    to->ready &= ~tn__member_bit(place);
    to->held &= ~tn__member_bit(place);
}

void tn__members_confirm(const struct tn__roster *from, uint32_t place, struct tn__roster *to)
{
    begin_roster(from, to);
    tn_assert((from->wanted & from->voters & tn__member_bit(place)) != 0);
    to->wanted &= ~tn__member_bit(place);
}

bool tn__members_publish(const struct tn__roster *from, uint32_t place, const char *url,
                         struct tn__roster *to)
{
    begin_roster(from, to);
    tn__roster_set_url(to, place, url);
    return strcmp(to->client_urls[place], from->client_urls[place]) != 0;
}

void tn__members_move(const struct tn__roster *from, uint32_t place, const char *address,
                      struct tn__roster *to)
{
    begin_roster(from, to);
    tn_assert(from->ids[place] != 0 && strlen(address) <= TN_ADDRESS_BYTES_MAX);
    memset(to->addresses[place], 0, sizeof(to->addresses[place]));
    memcpy(to->addresses[place], address, strlen(address));
}

/* ---- Leaving --------------------------------------------------------------------------------- */

int tn__members_leave(const struct tn__roster *from, uint32_t place,
                      const struct tn__members_view *view, struct tn__roster *to)
{
    tn_assert(from->ids[place] != 0);
    if ((from->leaving & tn__member_bit(place)) != 0) {
        *to = *from;
        return TN_OK;
    }
    begin_roster(from, to);
    mark_leaving(to, place);
    tn_assert(tn__roster_valid(to));
    tn_member_set stay = to->voters & ~to->leaving;
    bool votes = (from->voters & tn__member_bit(place)) != 0;
    bool is_outvoted =
        !tn__roster_is_witness(to, place) && !tn__has_full_majorities(stay, to->witnesses);
    if (votes && (stay == 0 || is_outvoted)) {
        return TN_ERROR_LAST_VOTER;
    }
    if (votes && !is_majority(view->connected, stay)) {
        return TN_ERROR_NO_QUORUM;
    }
    return (view->needed & tn__member_bit(place)) != 0 ? TN_ERROR_ONLY_COPY : TN_OK;
}

static void clear_place(struct tn__roster *roster, uint32_t place)
{
    roster->ids[place] = 0;
    roster->since[place] = 0;
    memset(roster->disk_ids[place], 0, sizeof(roster->disk_ids[place]));
    memset(roster->names[place], 0, sizeof(roster->names[place]));
    memset(roster->addresses[place], 0, sizeof(roster->addresses[place]));
    memset(roster->client_urls[place], 0, sizeof(roster->client_urls[place]));
    roster->pinned &= ~tn__member_bit(place);
    roster->witnesses &= ~tn__member_bit(place);
}

void tn__members_dismiss(const struct tn__roster *from, uint32_t place, struct tn__roster *to)
{
    begin_roster(from, to);
    tn_assert((from->leaving & tn__member_bit(place)) != 0 &&
              (from->voters & tn__member_bit(place)) == 0);
    to->leaving &= ~tn__member_bit(place);
    to->followers &= ~tn__member_bit(place);
    clear_place(to, place);
    while (to->ids[to->count - 1] == 0) {
        to->count--;
    }
    tn_assert(tn__roster_valid(to));
}

/* ---- Voters ---------------------------------------------------------------------------------- */

/* Two voters tolerate no failure. So a lone voter gets a second one when a third is ready, too,
 * or when an operator wants it. */
static bool may_grow(const struct tn__roster *roster, tn_member_set ready)
{
    bool alone = count_of(roster->voters) == 1 && (roster->voters & roster->leaving) == 0;
    return ready != 0 && (!alone || count_of(ready) >= 2 || (ready & roster->wanted) != 0);
}

/* The learners that can get their vote now. */
static tn_member_set ready_to_vote(const struct tn__roster *from,
                                   const struct tn__members_view *view)
{
    tn_member_set ready = 0;
    for (tn_member_set left = from->ready & ~from->held & view->connected; left != 0;
         left &= left - 1) {
        ready |= keeps_lists(from, view, from->voters | lowest(left)) ? lowest(left) : 0;
    }
    return keeping_full_majorities(from, view, ready);
}

/* A full member gets its vote before a witness, which would else have to keep the log. */
static tn_member_set next_to_vote(const struct tn__roster *from, tn_member_set ready)
{
    ready = (ready & from->wanted) != 0 ? ready & from->wanted : ready;
    return lowest((ready & ~from->witnesses) != 0 ? ready & ~from->witnesses : ready);
}

/* G11: the leavers that keep their votes, so that they can lead their groups. Those wait for their
 * new members. If G1 lets one of these vote only after a leaver, they would wait for each other. */
static tn_member_set kept_for_groups(const struct tn__roster *from,
                                     const struct tn__members_view *view)
{
    for (tn_member_set left = from->ready & ~from->held; left != 0; left &= left - 1) {
        if (!keeps_lists(from, view, from->voters | lowest(left))) {
            return view->last_placed & ~from->witnesses;
        }
    }
    return view->placed & ~from->witnesses;
}

/* Replace a dead member by removing it first, a living one by adding the new one first. One that
 * alone can lead a group may come back, and then needs its vote (G11). */
bool tn__members_next_voters(const struct tn__roster *from, const struct tn__members_view *view,
                             tn_member_set *voters)
{
    tn_member_set leavers = keeping_full_majorities(from, view, from->voters & from->leaving);
    tn_member_set dead = leavers & ~view->connected & ~(view->last_placed & ~from->witnesses);
    leavers &= ~kept_for_groups(from, view);
    tn_member_set ready = ready_to_vote(from, view);
    tn_member_set gone = lowest(dead != 0 ? dead : leavers);
    tn_member_set rest = from->voters & ~gone;
    tn_assert(from->voters != 0 && (from->ready & from->voters) == 0);
    *voters = from->voters | next_to_vote(from, ready);
    bool may_shrink = keeps_lists(from, view, rest); /* else its successor votes first */
    if ((dead == 0 || !may_shrink) && may_grow(from, ready)) {
        return true;
    }
    *voters = rest;
    return may_shrink && gone != 0 && rest != 0 && is_majority(view->connected, rest);
}

void tn__members_vote(const struct tn__roster *from, tn_member_set voters, uint64_t ceiling,
                      struct tn__roster *to)
{
    begin_roster(from, to);
    tn_assert(count_of(from->voters ^ voters) == 1 && voters != 0); /* J1 */
    to->voter_version++;
    to->voters = voters;
    to->ready &= ~voters;
    to->ceiling = ceiling;
    tn_assert(tn__roster_valid(to));
}

int32_t tn__members_successor(const struct tn__roster *roster, uint32_t self, tn_member_set open)
{
    tn_member_set voters =
        tn__roster_voters(roster) & ~roster->witnesses & open & ~tn__member_bit(self);
    tn_member_set stay = voters & ~roster->leaving;
    voters = stay != 0 ? stay : voters;
    return voters != 0 ? __builtin_ctz(voters) : -1;
}

bool tn__members_awaits_vote(const struct tn__roster *roster, uint32_t place,
                             enum tn__calling calling, const struct tn_log_status *group)
{
    tn_member_set own = tn__member_bit(place);
    bool votes =
        (group->voters & own) != 0 && tn__members_means(roster, place, group->configuration);
    bool lacks_third = tn__members_in(tn__roster_members(roster) & ~roster->followers) <= 2 ||
                       (tn__members_in(roster->voters) == 1 && roster->ready == own);
    bool is_second = lacks_third && calling != TN_CALLING_VOTER &&
                     ((roster->wanted | roster->voters) & own) == 0;
    return !votes && roster->since[place] > roster->founded && !is_second &&
           calling != TN_CALLING_LEARNER &&
           ((roster->followers | roster->held | roster->leaving) & own) == 0;
}

bool tn__members_may_stop(const struct tn__roster *roster, uint32_t place,
                          const struct tn__members_view *view)
{
    tn_member_set voters = tn__roster_voters(roster);
    return (voters & tn__member_bit(place)) == 0 ||
           is_majority(view->connected & ~tn__member_bit(place), voters);
}

bool tn__members_govern(const struct tn__roster *roster, const struct tn_log_configuration *newest)
{
    tn_member_set members = tn__roster_members(roster);
    bool same = newest->voters == roster->voters && newest->learners == (members & ~roster->voters);
    for (; members != 0; members &= members - 1) {
        same = same && tn__members_means(roster, (uint32_t)__builtin_ctz(members), newest->version);
    }
    return same;
}

/* ---- Orders (G6) ----------------------------------------------------------------------------- */

/* Is the vote of this member the next change, and can that be made at once? */
static bool changes_next(const struct tn__roster *roster, uint32_t place,
                         const struct tn__members_view *view, bool may_change)
{
    tn_member_set voters;
    return may_change && tn__members_next_voters(roster, view, &voters) &&
           (voters ^ roster->voters) == tn__member_bit(place);
}

static int obey_removal(const struct tn__roster *from, uint32_t place,
                        const struct tn__members_view *view, bool may_change, struct tn__roster *to)
{
    if ((from->leaving & tn__member_bit(place)) != 0) {
        return TN_ERROR_BUSY;
    }
    int error = tn__members_leave(from, place, view, to);
    bool votes = (from->voters & tn__member_bit(place)) != 0;
    return error == TN_OK && votes && !changes_next(to, place, view, may_change) ? TN_ERROR_HELD
                                                                                 : error;
}

static int obey_promotion(const struct tn__roster *from, uint32_t place,
                          const struct tn__members_view *view, bool may_change,
                          struct tn__roster *to)
{
    tn_member_set member = tn__member_bit(place);
    if ((from->wanted & member) != 0) {
        return TN_ERROR_BUSY;
    }
    if ((from->voters & member) != 0) {
        return TN_OK;
    }
    begin_roster(from, to);
    to->held &= ~member;
    to->wanted |= from->ready & member;
    return changes_next(to, place, view, may_change) ? TN_OK : TN_ERROR_HELD;
}

int tn__members_obey(const struct tn__roster *from, const struct tn__members_order *order,
                     const struct tn__members_view *view, bool may_change, struct tn__roster *to)
{
    int32_t found = tn__roster_find(from, order->member);
    uint32_t place = (uint32_t)found;
    *to = *from;
    if (order->kind == TN_ORDER_REMOVE && order->member <= from->last_id) {
        return found < 0 ? TN_OK : obey_removal(from, place, view, may_change, to);
    }
    if (found < 0 || (from->leaving & tn__member_bit(place)) != 0) {
        return TN_ERROR_NOT_FOUND;
    }
    if (order->kind == TN_ORDER_PROMOTE) {
        return obey_promotion(from, place, view, may_change, to);
    }
    if (!tn__name_valid(order->address, TN_ADDRESS_BYTES_MAX)) {
        return TN_ERROR_INVALID;
    }
    if ((from->pinned & tn__member_bit(place)) == 0 ||
        strcmp(from->addresses[place], order->address) != 0) {
        tn__members_move(from, place, order->address, to);
        to->pinned |= tn__member_bit(place);
    }
    return TN_OK;
}

/* ---- Recovery -------------------------------------------------------------------------------- */

/* Higher than any version that a lost member may have seen decided. */
#define RECOVERY_VERSIONS 1024U

void tn__members_recover(const struct tn__roster *from, uint32_t place, uint64_t ceiling,
                         const uint8_t cluster_id[16], struct tn__roster *to)
{
    tn_assert(from->version >= 1 && from->ids[place] != 0);
    tn_assert(!tn__roster_is_witness(from, place)); /* X11 */
    *to = *from;
    to->version += RECOVERY_VERSIONS;
    to->placed = from->placed != 0 ? to->version : 0;
    to->founded = to->version;
    to->voter_version += 1;
    to->ceiling = ceiling;
    to->founders = to->voters = tn__member_bit(place);
    to->followers = to->ready = to->leaving = to->held = to->wanted = to->pinned = 0;
    memcpy(to->cluster_id, cluster_id, sizeof(to->cluster_id));
    for (uint32_t i = 0; i < from->count; i++) {
        if (i != place) {
            clear_place(to, i);
        }
    }
    to->count = (uint16_t)(place + 1);
    tn_assert(tn__roster_valid(to));
}

/* ---- Machines that begin --------------------------------------------------------------------- */

void tn__members_begin_log(const struct tn__roster *roster, enum tn__first_members first,
                           struct tn_log_options *log)
{
    uint32_t founders = 32U - (uint32_t)__builtin_clz(roster->founders | 1U);
    log->nodes_count = roster->count > founders ? roster->count : founders;
    log->voters = roster->founders;
    log->unfounded = first == TN_FIRST_NAMED ? 1 : 0;
    log->version = roster->founded - log->unfounded;
    log->since = roster->since[log->self];
    memcpy(log->nodes, roster->ids, sizeof(roster->ids));
}

void tn__members_begin_leases(const struct tn__roster *roster, uint32_t self,
                              struct tn_lease_options *lease)
{
    tn_member_set founders = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        founders |= roster->since[i] == 1 ? roster->founders & tn__member_bit(i) : 0;
    }
    memcpy(lease->members, roster->ids, sizeof(roster->ids));
    lease->members_count = roster->count;
    lease->self = (uint16_t)self;
    lease->voters = founders != 0 ? founders : roster->voters;
}
