/* The rules of membership.h: each makes one roster from another. */
#include "node/replica/members/membership.h"

#include <string.h>

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/node_base/recoveries.h"
#include "paxos/lease/quorum.h"

/* Begin the next roster. */
static void begin_roster(const struct tn__roster *from, struct tn__roster *to)
{
    tn_assert(from->version >= 1 && from->version < UINT32_MAX);
    tn_assert(from != to);
    *to = *from;
    to->version++;
}

void tn__members_mark_leaving(struct tn__roster *roster, tn_member_set members)
{
    roster->leaving |= members;
    roster->ready &= ~members;
    roster->held &= ~members;
    roster->wanted &= ~members;
}

/* Does X2 hold for the members that are to vote? */
static bool keeps_full_majorities(const struct tn__roster *roster)
{
    tn_member_set stay = tn__roster_members(roster) & ~roster->leaving & ~roster->followers;
    return tn__has_full_majorities(stay, roster->witnesses);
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

/* G1: do the lists allow an admission? Also for all that are to vote, or the newcomer would wait
 * for ever. */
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
    if (is_in_use(from, newcomer->address, view)) {
        return TN_ERROR_WRONG_MEMBER;
    }
    uint32_t place = find_place(from, view->places);
    if (place == TN_MEMBERS_MAX || from->last_id + 1 >= TN_NODE_ID_MAX /* TN_HELLO_NEWCOMER */) {
        return TN_ERROR_FULL;
    }
    begin_roster(from, to);
    if (replaces) {
        tn__members_mark_leaving(to, tn__member_bit((uint32_t)former));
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

void tn__members_dismiss(struct tn__roster *roster, uint32_t place)
{
    tn_assert((roster->leaving & ~roster->voters & tn__member_bit(place)) != 0);
    roster->leaving &= ~tn__member_bit(place);
    roster->followers &= ~tn__member_bit(place);
    clear_place(roster, place);
    while (roster->ids[roster->count - 1] == 0) {
        roster->count--;
    }
}

/* ---- Questions ------------------------------------------------------------------------------- */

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

tn_member_set tn__members_meant(const struct tn__roster *roster, tn_member_set members,
                                uint32_t version)
{
    members &= tn__roster_members(roster);
    for (uint32_t i = 0; i < roster->count; i++) {
        members &= tn__members_means(roster, i, version) ? UINT32_MAX : ~tn__member_bit(i);
    }
    return members;
}

bool tn__members_govern(const struct tn__roster *roster, const struct tn_log_configuration *newest)
{
    tn_member_set members = tn__roster_members(roster);
    return newest->voters == roster->voters && newest->learners == (members & ~roster->voters) &&
           tn__members_meant(roster, members, newest->version) == members;
}

/* ---- Recovery -------------------------------------------------------------------------------- */

void tn__members_recover(const struct tn__roster *from, uint32_t place, uint64_t ceiling,
                         const uint8_t cluster_id[16], struct tn__roster *to)
{
    tn_assert(from->version >= 1 && from->ids[place] != 0);
    tn_assert(!tn__roster_is_witness(from, place)); /* X11 */
    *to = *from;
    to->version += TN_RECOVERY_VERSIONS;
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
