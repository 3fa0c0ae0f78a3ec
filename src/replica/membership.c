/* The rules of membership.h: each makes one roster from another. */
#include "replica/membership.h"

#include <string.h>

#include <tenure/error.h>

#include "base/assert.h"
#include "base/bytes.h"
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
 * that would keep a full voter from leaving. */
static tn_member_set keeping_full_majorities(const struct tn__roster *roster, tn_member_set members)
{
    tn_member_set allowed = 0;
    for (; members != 0; members &= members - 1) {
        tn_member_set voters = roster->voters ^ lowest(members);
        bool adds_witness = (voters & ~roster->voters & roster->witnesses) != 0;
        bool keeps = tn__has_full_majorities(voters, roster->witnesses) &&
                     (!adds_witness ||
                      tn__has_full_majorities(voters & ~roster->leaving, roster->witnesses));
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

/* G1: do the lists allow these voters? */
static bool keeps_lists(const struct tn__roster *from, const struct tn__members_view *view,
                        tn_member_set voters)
{
    const struct tn__lists_view before = {from, view->lists, view->connected, from->voters};
    const struct tn__lists_view after = {from, view->lists, view->connected, voters};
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
    return keeping_full_majorities(from, ready);
}

/* A full member gets its vote before a witness, which would else have to keep the log. */
static tn_member_set next_to_vote(const struct tn__roster *from, tn_member_set ready)
{
    ready = (ready & from->wanted) != 0 ? ready & from->wanted : ready;
    return lowest((ready & ~from->witnesses) != 0 ? ready & ~from->witnesses : ready);
}

/* Replace a dead member by removing it first, a living one by adding the new one first. */
bool tn__members_next_voters(const struct tn__roster *from, const struct tn__members_view *view,
                             tn_member_set *voters)
{
    tn_member_set leavers = keeping_full_majorities(from, from->voters & from->leaving);
    tn_member_set dead = leavers & ~view->connected;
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
    to->placed = 0;
    to->version += RECOVERY_VERSIONS;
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

/* ---- Foundings (G5) -------------------------------------------------------------------------- */

#define FOUNDING_HEAD_BYTES 16U
#define FOUNDING_SETTINGS_BYTES 4U

uint32_t tn__founding_write(uint8_t *bytes, const struct tn__roster *roster, const uint32_t *groups,
                            uint32_t count)
{
    tn_assert(count >= 1 && count <= TN_CLUSTER_GROUPS_MAX);
    tn__put_u16(bytes, 0);
    tn__put_u16(bytes + 2, (uint16_t)count);
    tn__put_u32(bytes + 4, roster->version);
    tn__put_u32(bytes + 8, roster->voters);
    tn__put_u32(bytes + 12, tn__roster_members(roster) & ~roster->voters);
    for (uint32_t i = 0; i < count; i++) {
        tn__put_u32(bytes + FOUNDING_HEAD_BYTES + 4 * (size_t)i, groups[i]);
    }
    return FOUNDING_HEAD_BYTES + 4 * count;
}

uint32_t tn__founding_add_settings(uint8_t *bytes, uint32_t length, uint32_t window_slots,
                                   uint32_t mode)
{
    _Static_assert(TN_LOG_WINDOW_MAX <= UINT16_MAX, "two bytes");
    tn_assert(length + FOUNDING_SETTINGS_BYTES <= TN_ROSTER_BYTES_MAX);
    tn__put_u16(bytes + length, (uint16_t)window_slots);
    tn__put_u16(bytes + length + 2, (uint16_t)mode);
    return length + FOUNDING_SETTINGS_BYTES;
}

/* How many groups this value names; 0: it is no such value. */
static uint32_t count_groups(const uint8_t *bytes, size_t length)
{
    bool is_list = length >= FOUNDING_HEAD_BYTES && tn__get_u16(bytes) == 0;
    uint32_t count = is_list ? tn__get_u16(bytes + 2) : 0;
    size_t keys_end = FOUNDING_HEAD_BYTES + 4 * (size_t)count;
    bool fits = length == keys_end || length == keys_end + FOUNDING_SETTINGS_BYTES;
    return count <= TN_CLUSTER_GROUPS_MAX && fits ? count : 0;
}

static int execute_founding(struct tn__cluster_log *cluster_log, const uint8_t *bytes,
                            size_t length, uint32_t count)
{
    const struct tn__memory *memory = cluster_log->memory;
    if (tn__get_u32(bytes + 4) < cluster_log->decided) {
        return TN_EXECUTED; /* void: it is proposed once more, with the newest members */
    }
    struct tn__founding *founding = memory->allocate(
        memory->context, NULL, sizeof(*founding) + count * sizeof(founding->groups[0]));
    if (founding == NULL) {
        return TN_EXECUTE_RETRY;
    }
    *founding = (struct tn__founding){.next = atomic_load(&cluster_log->foundings),
                                      .version = tn__get_u32(bytes + 4),
                                      .voters = tn__get_u32(bytes + 8),
                                      .learners = tn__get_u32(bytes + 12),
                                      .count = count};
    for (uint32_t i = 0; i < count; i++) {
        founding->groups[i] = tn__get_u32(bytes + FOUNDING_HEAD_BYTES + 4 * (size_t)i);
    }
    size_t keys_end = FOUNDING_HEAD_BYTES + 4 * (size_t)count;
    if (length > keys_end) {
        founding->window_slots = tn__get_u16(bytes + keys_end);
        founding->mode = bytes[keys_end + 2];
    }
    while (!atomic_compare_exchange_weak(&cluster_log->foundings, &founding->next, founding)) {
    }
    return TN_EXECUTED;
}

bool tn__foundings_take(struct tn__cluster_log *cluster_log, struct tn__founding **all)
{
    struct tn__founding *news = atomic_exchange(&cluster_log->foundings, NULL);
    struct tn__founding *last = news;
    if (news == NULL) {
        return false;
    }
    while (last->next != NULL) {
        last = last->next;
    }
    last->next = *all;
    *all = news;
    return true;
}

const struct tn__founding *tn__founding_of(const struct tn__founding *all, uint32_t group)
{
    const struct tn__founding *oldest = NULL;
    for (; all != NULL; all = all->next) {
        for (uint32_t i = 0; i < all->count; i++) {
            oldest = all->groups[i] == group ? all : oldest;
        }
    }
    return oldest;
}

uint32_t tn__foundings_last_key(const struct tn__founding *all, uint32_t key)
{
    for (; all != NULL; all = all->next) {
        for (uint32_t i = 0; i < all->count; i++) {
            bool is_same_id = ((all->groups[i] ^ key) & TN_GROUP_ID_MAX) == 0;
            key = is_same_id && all->groups[i] > key ? all->groups[i] : key;
        }
    }
    return key;
}

void tn__foundings_free(struct tn__founding *all, const struct tn__memory *memory)
{
    while (all != NULL) {
        struct tn__founding *next = all->next;
        (void)memory->allocate(memory->context, all, 0);
        all = next;
    }
}

/* ---- Feature levels (U3) --------------------------------------------------------------------- */

#define LEVEL_VALUE_MARK 0xffff0000U

void tn__level_value_write(uint8_t bytes[TN_LEVEL_VALUE_BYTES], uint32_t level, uint32_t version)
{
    tn__put_u32(bytes, LEVEL_VALUE_MARK);
    tn__put_u32(bytes + 4, version);
    tn__put_u32(bytes + 8, level);
}

static int execute_level(struct tn__cluster_log *cluster_log, const uint8_t *bytes)
{
    uint32_t level = tn__get_u32(bytes + 8);
    if (tn__get_u32(bytes + 4) < cluster_log->decided) {
        return TN_EXECUTED; /* void: a member that has come since may not know the level */
    }
    if (level > cluster_log->known) {
        return TN_EXECUTE_UNKNOWN; /* this member has gone back after all had announced it */
    }
    if (level > atomic_load(&cluster_log->level)) {
        atomic_store(&cluster_log->level, level);
    }
    return TN_EXECUTED;
}

uint32_t tn__cluster_log_take_level(struct tn__cluster_log *cluster_log)
{
    return atomic_exchange(&cluster_log->level, 0);
}

/* ---- The state machine ----------------------------------------------------------------------- */

static void publish_roster(struct tn__cluster_log *cluster_log, struct tn__roster *roster)
{
    const struct tn__memory *memory = cluster_log->memory;
    struct tn__roster *older = atomic_exchange(&cluster_log->news, roster);
    if (older != NULL) {
        (void)memory->allocate(memory->context, older, 0);
    }
}

/* A roster whose version is not a later one is void: another change was decided first. */
static int execute_change(void *data, const struct tn_execution *execution)
{
    struct tn__cluster_log *cluster_log = data;
    const struct tn__memory *memory = cluster_log->memory;
    uint32_t groups = count_groups(execution->bytes, execution->bytes_count);
    if (groups > 0) {
        return execute_founding(cluster_log, execution->bytes, execution->bytes_count, groups);
    }
    if (execution->bytes_count == TN_LEVEL_VALUE_BYTES &&
        tn__get_u32(execution->bytes) == LEVEL_VALUE_MARK) {
        return execute_level(cluster_log, execution->bytes);
    }
    struct tn__roster *roster = memory->allocate(memory->context, NULL, sizeof(*roster));
    if (roster == NULL) {
        return TN_EXECUTE_RETRY;
    }
    bool is_roster =
        execution->bytes_count > 0 &&
        tn__roster_read(execution->bytes, execution->bytes_count, roster) == execution->bytes_count;
    if (is_roster && roster->version > cluster_log->decided) {
        cluster_log->decided = roster->version;
    }
    if (!is_roster || roster->version <= cluster_log->version) {
        (void)memory->allocate(memory->context, roster, 0);
        return is_roster ? TN_EXECUTED : TN_EXECUTE_UNKNOWN;
    }
    cluster_log->version = roster->version;
    publish_roster(cluster_log, roster);
    return TN_EXECUTED;
}

void tn__cluster_log_init(struct tn__cluster_log *cluster_log, const struct tn__memory *memory,
                          const struct tn__roster *roster, uint32_t known)
{
    *cluster_log =
        (struct tn__cluster_log){.version = roster->founded, .known = known, .memory = memory};
}

void tn__cluster_log_free(struct tn__cluster_log *cluster_log)
{
    if (cluster_log->memory != NULL) {
        publish_roster(cluster_log, NULL);
        tn__foundings_free(atomic_exchange(&cluster_log->foundings, NULL), cluster_log->memory);
    }
}

struct tn_state_machine tn__cluster_log_machine(struct tn__cluster_log *cluster_log)
{
    return (struct tn_state_machine){
        .id = TN_CLUSTER_MACHINE, .data = cluster_log, .execute = execute_change};
}

bool tn__cluster_log_take(struct tn__cluster_log *cluster_log, struct tn__roster *roster)
{
    const struct tn__memory *memory = cluster_log->memory;
    struct tn__roster *news = memory != NULL ? atomic_exchange(&cluster_log->news, NULL) : NULL;
    if (news == NULL) {
        return false;
    }
    *roster = *news;
    (void)memory->allocate(memory->context, news, 0);
    return true;
}
