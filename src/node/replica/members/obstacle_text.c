/* See obstacle_text.h. */
#include "node/replica/members/obstacle_text.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/conditions.h"

/* In the texts, @ stands for the member's name, % for that of the other member, & for the group's
 * name, # for its id, ! for the member's health problem, and + for the further missing voters. */
struct wording {
    const char *reason;
    const char *remedy;
};

#define IS_SLOW "@ has lately been slow (disk, network or pause)"
#define FREE_SPACE "Free space on that disk, or repair it"
#define IF_LOST "see tenure status. If a majority is lost for good, see tenure recover"
#define RECOVER_OR_DISSOLVE "tenure groups recover # --members NAMES, or dissolve #"
#define HAS_HALTED "@ has halted in &, and applies no more log entries"
#define NEEDS_LINK "& needs the link between @ and %, which is down, slow or loses long packets"

static struct wording of_delay(enum tn__obstacle_kind kind)
{
    switch (kind) {
    case TN_OBSTACLE_READING:
        return (struct wording){"this member has not read the log of members yet", "Wait"};
    case TN_OBSTACLE_LEASE_WAIT:
        return (struct wording){"leases from before the last change may still run",
                                "Wait for one lease time"};
    case TN_OBSTACLE_RESTART_WAIT:
        return (struct wording){"@ started a moment ago, and does not vote yet",
                                "Wait for one lease time"};
    case TN_OBSTACLE_UNCONFIRMED:
        return (struct wording){"@ has not confirmed the last step",
                                "Wait. If that lasts, check its disk and its network"};
    case TN_OBSTACLE_CATCHING_UP:
        return (struct wording){"@ is catching up", "Wait"};
    case TN_OBSTACLE_REPAIRING:
        return (struct wording){"@ repairs its damaged log from the other members",
                                "Wait. That needs each of its groups open, and with a quorum"};
    case TN_OBSTACLE_TURN:
        return (struct wording){"the change of @ comes first", "Wait, or cancel that change"};
    case TN_OBSTACLE_JOINING:
        return (struct wording){"@ is joining, and is not connected yet", "Wait"};
    case TN_OBSTACLE_OPENING:
        return (struct wording){"& is not open at @ yet", "Wait"};
    default:
        return (struct wording){"& is applying a step", "Wait"};
    }
}

/* Why a dissolution or a cancellation is refused, or why a member may not stop. */
static struct wording of_refusal(enum tn__obstacle_kind kind)
{
    switch (kind) {
    case TN_OBSTACLE_HAS_LEADER:
        return (struct wording){"& has a quorum, and a member leads it",
                                "Close it at all members first"};
    case TN_OBSTACLE_TOO_LATE:
        return (struct wording){"it is too late, as the vote of @ has already changed",
                                "Wait for the end. A new voter can then be removed, and a removed "
                                "member can join again with an empty data directory"};
    case TN_OBSTACLE_REPLACED:
        return (struct wording){"a new member has taken the name @, and that can't be undone",
                                "Let the replacement end, or remove the new member"};
    case TN_OBSTACLE_LEAVES_CLUSTER:
        return (struct wording){"@ leaves the cluster", "Take that back: tenure members cancel @"};
    case TN_OBSTACLE_NOTHING_PENDING:
        return (struct wording){"no change is pending", "See tenure members, and tenure groups"};
    case TN_OBSTACLE_UNHEALTHY:
        return (struct wording){"@ !", "Repair that first: see tenure status at @"};
    case TN_OBSTACLE_DAMAGED_ALONE:
        return (struct wording){"the log of & is damaged at @, the only member",
                                "Keep its data directory, and restore a backup into a new one. A "
                                "program can instead open its group with accept_loss"};
    case TN_OBSTACLE_TOO_FEW_VOTERS:
        return (struct wording){"& has too few voters to go on without @",
                                "Wait for the members that are joining, add members until three "
                                "vote, or accept the outage"};
    default:
        return of_delay(kind);
    }
}

/* The obstacles that have a different remedy in a program's group. */
static struct wording in_group(enum tn__obstacle_kind kind)
{
    switch (kind) {
    case TN_OBSTACLE_NOT_CONNECTED:
        return (struct wording){"@ is not connected",
                                "Start it, or remove it: tenure groups remove # @"};
    case TN_OBSTACLE_DISK:
        return (struct wording){"the disk of @ is full, hangs or has lost data",
                                "Repair it, or remove the member: tenure groups remove # @"};
    case TN_OBSTACLE_ISOLATED:
        return (struct wording){"@ can't exchange long packets with a majority",
                                "Check the MTUs, or remove it: tenure groups remove # @"};
    case TN_OBSTACLE_SLOW:
        return (struct wording){IS_SLOW,
                                "If that lasts, repair or remove it: tenure groups remove # @"};
    case TN_OBSTACLE_LINK:
        return (struct wording){NEEDS_LINK,
                                "Check bandwidth, firewalls and MTU at both ends, or take "
                                "the change back: tenure groups cancel #"};
    case TN_OBSTACLE_NO_QUORUM:
        return (struct wording){"& has no quorum without @",
                                "Bring that member back with its data, or another missing voter. "
                                "If they are lost, not only cut off: " RECOVER_OR_DISSOLVE};
    case TN_OBSTACLE_CLOSED:
        return (struct wording){
            "& is not open at @",
            "Have its program open the group, anew or by a restart if it has left it, or wait if "
            "it starts. If it is unused, delete it everywhere, or: tenure groups dissolve #"};
    case TN_OBSTACLE_HALTED:
        return (struct wording){
            HAS_HALTED, "See that member's log, correct or upgrade its program, "
                        "and restart it. Or take a pending change back: tenure groups cancel #"};
    case TN_OBSTACLE_WITNESS_MAJORITY:
        return (struct wording){
            "witnesses would be a majority of &",
            "Add a full member (tenure groups add # NAME), or remove a witness"};
    case TN_OBSTACLE_LAST_VOTER:
        return (struct wording){
            "& would lose its last copy, on @",
            "Keep that member, add another (tenure groups add # NAME), cancel a pending change, or "
            "close the group and give it up (tenure groups dissolve #)"};
    case TN_OBSTACLE_ONLY_COPY:
        return (struct wording){"@ has the only copy of &",
                                "Start it with its data, and wait until another full member has "
                                "caught up. If it is lost: tenure groups dissolve #"};
    case TN_OBSTACLE_REPLACED:
        return (struct wording){"two members of & have the name @, and the former one is leaving "
                                "already",
                                "See what that waits for: tenure groups #. To remove the new one, "
                                "repeat the request when the former one is outside"};
    case TN_OBSTACLE_TOO_LATE:
        return (struct wording){"it is too late, as @ is leaving & and has no vote there",
                                "Add it again: tenure groups add # @"};
    default:
        return (struct wording){0};
    }
}

static struct wording of_whole_group(enum tn__obstacle_kind kind)
{
    switch (kind) {
    case TN_OBSTACLE_ENDED:
        return (struct wording){
            "& is repairing: a recovery or a restore has ended it",
            "If that command no longer runs, repeat it with the same --members. To give the group "
            "up: tenure groups dissolve #"};
    case TN_OBSTACLE_SETTINGS:
        return (struct wording){"the members of & differ in its window or mode",
                                "Start each with the group's first options: see their logs"};
    default:
        return of_refusal(kind);
    }
}

static struct wording in_cluster(enum tn__obstacle_kind kind)
{
    switch (kind) {
    case TN_OBSTACLE_NOT_CONNECTED:
        return (struct wording){"@ is not connected",
                                "Start it, or replace it. To go on with fewer members: "
                                "tenure members remove @"};
    case TN_OBSTACLE_DISK:
        return (struct wording){"the disk of @ is full, hangs or has lost data",
                                "Repair it, or remove the member: tenure members remove @"};
    case TN_OBSTACLE_ISOLATED:
        return (struct wording){
            "@ can't exchange long packets with a majority",
            "Check MTU and firewalls at both ends, or remove it: tenure members remove @"};
    case TN_OBSTACLE_SLOW:
        return (struct wording){
            IS_SLOW, "Wait. If it stays slow, repair or remove it: tenure members remove @"};
    case TN_OBSTACLE_LINK:
        return (struct wording){
            NEEDS_LINK,
            "Check bandwidth, firewalls and MTU at both ends, and that neither member hangs"};
    case TN_OBSTACLE_CLOSED:
        return (struct wording){"& is not open at @",
                                "See its log. It may still be reading its files, or may have been "
                                "started without the store"};
    case TN_OBSTACLE_OUTRUN:
        return (struct wording){
            "@ can't catch up, as the writes are faster than its copy of a snapshot",
            "Check its bandwidth and disk, write less, or enlarge the others' disks"};
    case TN_OBSTACLE_DELETED:
        return (struct wording){
            "@ has deleted &, and can't take part again",
            "If it is new there: tenure groups cancel #. Else: tenure groups remove # @. Or "
            "replace the member, or delete the group everywhere"};
    case TN_OBSTACLE_HALTED:
        return (struct wording){HAS_HALTED, "See that member's log. Upgrade it, or replace it"};
    case TN_OBSTACLE_NO_QUORUM:
        return (struct wording){"& has no quorum without @",
                                "Bring that member back with its data. It may only be slow or "
                                "cut off: " IF_LOST};
    case TN_OBSTACLE_THIRD_MEMBER:
        return (struct wording){"@ does not vote before a third member is ready, as two voters "
                                "tolerate no failure",
                                "Add a third member, or get a listed one ready"};
    case TN_OBSTACLE_WITNESS_MAJORITY:
        return (struct wording){"the witnesses would be a majority",
                                "Add a full member first, or remove a witness"};
    case TN_OBSTACLE_LAST_VOTER:
        return (struct wording){"@ is the last voter, and a cluster needs one",
                                "Add other members first, or keep a voter that is leaving: tenure "
                                "members cancel NAME. To end the cluster, stop this member"};
    case TN_OBSTACLE_OLD_LIST:
        return (struct wording){"the members that are not in the founders' list (--peers, "
                                "--initial-cluster) would be a majority",
                                "Restart one member of that list with --initial-cluster-state "
                                "existing, or without the list"};
    case TN_OBSTACLE_ONLY_COPY:
        return (struct wording){"@ has the only copy of &",
                                "Start it with its data, and wait until another full member has "
                                "caught up. If it is lost, see tenure recover"};
    default:
        return of_whole_group(kind);
    }
}

static bool is_of_program(uint32_t key)
{
    return key != TN_NO_GROUP && (key & TN_GROUP_ID_MAX) < TN_STORE_GROUP;
}

/* A quorum that lacks a member which runs. A faulty disk may still take some writes. */
static struct wording of_cause(struct tn__obstacle obstacle)
{
    if (obstacle.cause == TN_OBSTACLE_DELETED) {
        return (struct wording){"& has no quorum without @, which has deleted it",
                                "That can't be undone: " RECOVER_OR_DISSOLVE};
    }
    return (struct wording){"& has no quorum to rely on, as the disk of @ is full, hangs or fails",
                            is_of_program(obstacle.group)
                                ? FREE_SPACE ". If its data is lost: " RECOVER_OR_DISSOLVE
                                : FREE_SPACE ". If its data is lost for good, see recovery.md"};
}

static struct wording wording_of(struct tn__obstacle obstacle)
{
    tn_assert(obstacle.kind != TN_OBSTACLE_NONE && obstacle.kind < TN_OBSTACLES_END);
    tn_assert(obstacle.kind != TN_OBSTACLE_UNHEALTHY || obstacle.condition != 0);
    if (obstacle.kind == TN_OBSTACLE_NOT_CONNECTED && obstacle.cause == TN_OBSTACLE_LINK) {
        return (struct wording){"@ is not connected",
                                "It may still run, as another member reports reaching it. If that "
                                "lasts, check the firewalls and the MTU"};
    }
    if (obstacle.kind == TN_OBSTACLE_NO_QUORUM && obstacle.cause != TN_OBSTACLE_NONE) {
        return of_cause(obstacle);
    }
    if (obstacle.kind == TN_OBSTACLE_HALTED && obstacle.member == 0) {
        return (struct wording){
            "& has halted at all its working voters",
            is_of_program(obstacle.group)
                ? "Correct the program, and restart them. Or stop the sender of the bad command, "
                  "and restore a backup: tenure groups restore # FILE --members NAMES"
                : "See their logs, and upgrade them one at a time"};
    }
    if (obstacle.also_missing != 0) {
        return (struct wording){
            "& has no quorum without @+",
            is_of_program(obstacle.group)
                ? "Bring them back with their data. If they are lost, not only cut "
                  "off: " RECOVER_OR_DISSOLVE
                : "Bring them back with their data. They may only be slow or cut off: " IF_LOST};
    }
    struct wording wording = in_group(obstacle.kind);
    if (wording.reason == NULL || !is_of_program(obstacle.group)) {
        wording = in_cluster(obstacle.kind);
    }
    wording.reason = obstacle.condition != 0 ? "@ !" : wording.reason;
    return wording;
}

static int32_t find_blamed(struct tn__obstacle obstacle, const struct tn__roster *roster)
{
    return obstacle.member != 0 ? tn__roster_find(roster, obstacle.member) : -1;
}

static const char *member_name_of(tn_node_id member, const struct tn__roster *roster)
{
    int32_t place = member != 0 ? tn__roster_find(roster, member) : -1;
    return place >= 0 ? roster->names[place] : "a member";
}

enum namesake { NAME_UNIQUE, NAME_FORMER, NAME_NEW };

/* A successor has the name of the member that it replaces, and commands mean the successor. */
static enum namesake namesake_of(struct tn__obstacle obstacle, const struct tn__roster *roster)
{
    int32_t place = obstacle.kind != TN_OBSTACLE_REPLACED ? find_blamed(obstacle, roster) : -1;
    if (place < 0 || tn__roster_namesakes(roster, (uint32_t)place) == 0) {
        return NAME_UNIQUE;
    }
    return tn__roster_find_name(roster, roster->names[place]) == place ? NAME_NEW : NAME_FORMER;
}

/* Append ", d and e". */
static void add_further(struct tn__text *text, tn_member_set members,
                        const struct tn__roster *roster)
{
    for (; members != 0; members &= members - 1) {
        tn__text_add(text, "%s%s", (members & (members - 1)) != 0 ? ", " : " and ",
                     roster->names[__builtin_ctz(members)]);
    }
}

/* `article` stands before the member's name. */
static void fill_in(struct tn__text *text, const char *pattern, const char *article,
                    struct tn__obstacle obstacle, const struct tn__roster *roster)
{
    uint32_t id = obstacle.group & TN_GROUP_ID_MAX;
    for (; *pattern != '\0'; pattern++) {
        if (*pattern == '@') {
            tn__text_add(text, "%s%s", article, member_name_of(obstacle.member, roster));
        } else if (*pattern == '%') {
            tn__text_add(text, "%s", member_name_of(obstacle.other, roster));
        } else if (*pattern == '+') {
            add_further(text, obstacle.also_missing, roster);
        } else if (*pattern == '!') {
            tn__text_add(text, "%s", tn__troubles_worst(obstacle.condition)->of_member);
        } else if (*pattern == '#') {
            tn__text_add(text, "%u", (unsigned)id);
        } else if (*pattern != '&') {
            tn__text_add(text, "%c", *pattern);
        } else if (is_of_program(obstacle.group)) {
            tn__text_add(text, "group %u", (unsigned)id);
        } else {
            tn__text_add(text, "%s", id == TN_STORE_GROUP ? "the store" : "the cluster");
        }
    }
}

const char *tn__obstacle_name(enum tn__obstacle_kind kind)
{
    static const char names[][24] = {
#define TN_OBSTACLE_NAME(kind, name, class, distance) [TN_OBSTACLE_##kind] = "" name,
        TN_OBSTACLE_TABLE(TN_OBSTACLE_NAME)
#undef TN_OBSTACLE_NAME
    };
    tn_assert(kind != TN_OBSTACLE_NONE && kind < TN_OBSTACLES_END);
    return names[kind];
}

void tn__obstacle_add_reason(struct tn__text *text, struct tn__obstacle obstacle,
                             const struct tn__roster *roster)
{
    static const char articles[][12] = {[NAME_FORMER] = "the former ", [NAME_NEW] = "the new "};
    fill_in(text, wording_of(obstacle).reason, articles[namesake_of(obstacle, roster)], obstacle,
            roster);
}

/* The members whose removal from the cluster can still be cancelled (Z4). */
static tn_member_set find_cancellable(const struct tn__roster *roster)
{
    tn_member_set members = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        bool is_pending = ((roster->leaving & roster->voters) >> i & 1U) != 0;
        members |= is_pending && tn__roster_namesakes(roster, i) == 0 ? 1U << i : 0;
    }
    return members;
}

/* The removal of a blocking member also lets the pending removals end. Append how to keep enough
 * members. */
static void add_precaution(struct tn__text *text, struct tn__obstacle obstacle,
                           const struct tn__roster *roster, tn_member_set blamed)
{
    tn_member_set leavers = find_cancellable(roster) & ~blamed;
    if (is_of_program(obstacle.group)) {
        fill_in(text,
                roster->leaving != 0
                    ? ". To keep enough copies, first: tenure groups add # NAME"
                    : ". To keep members that are leaving, first: tenure groups cancel #",
                "", obstacle, roster);
    } else if (leavers != 0) {
        const char *name = roster->names[__builtin_ctz(leavers)];
        tn__text_add(text, ". To keep %s, first: tenure members cancel %s", name, name);
    }
}

void tn__obstacle_add_remedy(struct tn__text *text, struct tn__obstacle obstacle,
                             const struct tn__roster *roster)
{
    const char *remedy = wording_of(obstacle).remedy;
    int32_t place = find_blamed(obstacle, roster);
    tn_member_set blamed = place >= 0 ? 1U << place : 0;
    bool removes =
        (obstacle.kind == TN_OBSTACLE_NOT_CONNECTED && obstacle.cause != TN_OBSTACLE_LINK) ||
        obstacle.kind == TN_OBSTACLE_DISK || obstacle.kind == TN_OBSTACLE_ISOLATED ||
        obstacle.kind == TN_OBSTACLE_SLOW;
    if (namesake_of(obstacle, roster) == NAME_FORMER && strchr(remedy, '@') != NULL) {
        remedy = "It is leaving already, as a new member has its name. If the wait lasts, bring "
                 "the former one back with its data";
        removes = false;
    } else if (obstacle.kind == TN_OBSTACLE_LEAVES_CLUSTER &&
               (blamed & find_cancellable(roster)) == 0) {
        remedy =
            "It is too late to take that back. To keep enough copies: tenure groups add # NAME";
    }
    fill_in(text, remedy, "", obstacle, roster);
    if (removes) {
        add_precaution(text, obstacle, roster, blamed);
    }
}

void tn__obstacle_add(struct tn__text *text, struct tn__obstacle obstacle,
                      const struct tn__roster *roster)
{
    tn__obstacle_add_reason(text, obstacle, roster);
    tn__text_add(text, ". ");
    tn__obstacle_add_remedy(text, obstacle, roster);
}
