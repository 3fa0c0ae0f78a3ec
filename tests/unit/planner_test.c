/* The planner, as tables of before and after. tests/explore/holdings_test.c searches the interplay.
 *
 * A cluster or a group is written as its members. A member is a letter; "C" is a further member of
 * the name "c". It is a sound full voter, unless marks follow:
 *
 *   w witness   f follower   l learner   r ready learner   h held   + wanted   - leaving
 *   ! absent    # disk       % damaged   / closed          ? unconfirmed       ~ restart wait
 *   < has not caught up      = has the only copy   & a restart would find damage
 *   _ not in the log's configuration               @ this node, which has not read the cluster log
 *   | isolated   $ has lost its promise in a further group, which is on all members
 *   ; has lost its promise in the cluster log alone   x has deleted the group
 *   m votes on leases in an older version   n has never voted   q answers no heartbeat
 *   o this node, which acts for no other member     1 or 3: it has that feature level
 *
 * A group begins with marks of its own and a colon: * on all members, u placement not followed yet,
 * s not stored, c a configuration is undecided, g its members' settings differ. ^ marks a member
 * whose vote differs in its log. In a cluster, / means that this node has the group closed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include <tenure/error.h>

#include "base/crc32c.h"
#include "replica/members/obstacle_text.h"
#include "replica/members/planner_dry_run.h"

#define GROUP 7U
#define COUNT(rows) (sizeof(rows) / sizeof((rows)[0]))

struct row {
    const char *cluster;
    const char *group; /* NULL: none */
    const char *order; /* of the test */
    const char *expected;
};

static struct {
    struct tn__roster roster;
    struct tn__seen seen;
    struct tn__seen_group groups[5];
    char letters[TN_MEMBERS_MAX + 1];
} scene;

static tn_member_set member_of(char letter)
{
    const char *at = strchr(scene.letters, letter);
    assert_non_null(at);
    return 1U << (at - scene.letters);
}

/* The members of `text` that have one of these marks; "" gives all. */
static tn_member_set marked(const char *text, const char *marks)
{
    tn_member_set members = 0;
    for (; *text != '\0'; text += strcspn(text, " "), text += strspn(text, " ")) {
        bool has = marks[0] == '\0' || strcspn(text + 1, marks) < strcspn(text + 1, " ");
        members |= has ? member_of(*text) : 0;
    }
    return members;
}

static void read_group(const char *text)
{
    struct tn__seen_group *group = &scene.groups[0];
    const char *members = strchr(text, ':') + 2;
    bool is_on_all = text[0] == '*';
#define HAS(mark) (strcspn(text, mark) < strcspn(text, ":"))
    *group = scene.seen.cluster;
    group->placement.key = GROUP;
    if (!is_on_all) {
        group->placement = (struct tn__placement){GROUP,
                                                  1,
                                                  marked(members, ""),
                                                  marked(members, "") & ~marked(members, "l"),
                                                  marked(members, "-"),
                                                  !HAS("u")};
        group->placement = tn__placement_resolve(&group->placement, &scene.roster);
    }
    group->soundness.damaged = marked(members, "%");
    group->soundness.closed = marked(members, "/");
    group->soundness.faulty |= marked(members, "#x");
    group->soundness.deleted = marked(members, "x");
    group->only_copy = marked(members, "=");
    group->unheard = marked(members, "?");
    group->log.voters = group->placement.voters ^ marked(members, "^");
    group->log.is_followed = marked(members, "^") == 0;
    group->log.unnamed = marked(members, "_");
    group->log.caught_up = ~marked(members, "<");
    group->log.is_stored = group->log.is_known = !HAS("s");
    group->log.is_changing = HAS("c");
    group->log.able = ~marked(members, "q");
    group->log.settings = HAS("g") ? TN_OBSTACLE_SETTINGS : TN_OBSTACLE_NONE;
    scene.seen.groups_count = 1;
}

/* This node is the actor of each step. */
static struct tn__seen *see(const struct row *row)
{
    const char *text = row->cluster;
    struct tn__roster *roster = &scene.roster;
    memset(&scene, 0, sizeof(scene));
    for (const char *at = text; *at != '\0'; at += strcspn(at, " "), at += strspn(at, " ")) {
        scene.letters[roster->count] = *at;
        roster->names[roster->count][0] = roster->addresses[roster->count][0] = (char)(*at | 0x20);
        roster->since[roster->count] = 1;
        roster->ids[roster->count] = ++roster->last_id;
        roster->count++;
    }
    roster->version = roster->voter_version = roster->founded = roster->founders = 1;
    roster->voters = marked(text, "") & ~marked(text, "flrh");
    roster->witnesses = marked(text, "w");
    roster->followers = marked(text, "f");
    roster->ready = marked(text, "rh");
    roster->held = marked(text, "h");
    roster->wanted = marked(text, "+");
    roster->leaving = marked(text, "-");
    assert_true(tn__roster_valid(roster));
    const struct tn__members_view view = {.connected = ~marked(text, "!"),
                                          .places = TN_MEMBERS_MAX};
    scene.seen = tn__plan_ideal_view(roster, view);
    scene.seen.cluster.soundness.faulty = marked(text, "#|");
    scene.seen.cluster.soundness.isolated = marked(text, "|");
    scene.seen.cluster.only_copy = marked(text, "=");
    scene.seen.unconfirmed = scene.seen.unreported = marked(text, "?");
    scene.seen.moved = ~marked(text, "m");
    scene.seen.has_never_voted = marked(text, "n") != 0;
    scene.seen.own = marked(text, "o") != 0 ? marked(text, "o") : TN_ALL_MEMBERS;
    scene.seen.level = marked(text, "1") != 0 ? 1 : marked(text, "3") != 0 ? 3 : scene.seen.level;
    scene.seen.closed_group = marked(text, "/") != 0 ? GROUP : TN_NO_GROUP;
    scene.seen.closed_of_all = scene.seen.closed_group;
    scene.seen.fragile = marked(text, "&");
    scene.seen.restarting = scene.seen.unfit = marked(text, "~");
    scene.seen.calling = marked(text, "<") != 0 ? TN_CALLING_UNKNOWN : TN_CALLING_OWN;
    scene.seen.is_current = marked(text, "@") == 0;
    scene.seen.gone = 0;
    scene.seen.groups = scene.groups;
    scene.seen.scratch = scene.groups + 2;
    if (row->group != NULL) {
        read_group(row->group);
    }
    if (marked(text, "$") != 0) {
        struct tn__seen_group *further = &scene.groups[scene.seen.groups_count++];
        *further = scene.seen.cluster;
        further->placement.key = GROUP + 1;
        further->soundness.faulty |= marked(text, "$");
    }
    scene.seen.cluster.soundness.faulty |= marked(text, ";");
    return &scene.seen;
}

static void add_members(struct tn__text *text, tn_member_set members)
{
    for (; members != 0; members &= members - 1) {
        tn__text_add(text, " %c", scene.letters[__builtin_ctz(members)]);
    }
}

static void add_obstacle(struct tn__text *text, struct tn__obstacle why)
{
    if (why.kind != TN_OBSTACLE_NONE) {
        tn__text_add(text, " %s%s", tn__obstacle_name(why.kind), why.group == GROUP ? " 7" : "");
        add_members(text, why.member != 0 ? 1U << (why.member - 1) : 0);
    }
}

static void check_rows(const struct row *rows, size_t count,
                       void (*tell)(struct tn__seen *, const char *, struct tn__text *))
{
    uint32_t wrong = 0;
    for (const struct row *row = rows; row < rows + count; row++) {
        char bytes[100];
        struct tn__text text;
        tn__text_init(&text, bytes, sizeof(bytes));
        tell(see(row), row->order, &text);
        if (strcmp(bytes, row->expected) != 0) {
            print_error("{%s} {%s} %s: \"%s\", not \"%s\"\n", row->cluster,
                        row->group != NULL ? row->group : "", row->order, bytes, row->expected);
            wrong++;
        }
    }
    assert_int_equal(wrong, 0);
}

/* ---- Steps. The order is "cluster", "group", or a member of the cluster. --------------------- */

static void tell_step(struct tn__seen *seen, const char *subject, struct tn__text *text)
{
    static const char *const kinds[] = {"done", "wait",    "ready",     "fall behind",
                                        "give", "take",    "configure", "enrol",
                                        "undo", "confirm", "release"};
    const struct tn__step step =
        tn__plan_next(seen, strcmp(subject, "group") == 0 ? seen->groups : &seen->cluster,
                      subject[1] == '\0' ? member_of(subject[0]) : TN_ALL_MEMBERS);
    tn__text_add(text, "%s", kinds[step.kind]);
    add_members(text, step.member);
    add_obstacle(text, step.why);
}

static void Z1_no_step_of_the_cluster_takes_a_quorum_away(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {"a b c", NULL, "cluster", "done"},
        {"a b c dl", NULL, "cluster", "ready d"},
        {"a b c dl<", NULL, "cluster", "wait catching_up d"},
        {"a b c dl~", NULL, "cluster", "wait restart_wait d"},
        {"a b c dh~", NULL, "cluster", "fall behind d"},
        {"a b c! dwl<", "*: c^", "cluster", "wait not_connected c"},
        {"a b c- dr", NULL, "cluster", "give d"},
        {"a b c-! dr", NULL, "cluster", "take c"},
        {"a b c-# dr", NULL, "cluster", "take c"},
        {"a b c d e-! fr", NULL, "cluster", "take e"},
        {"a b c-! dr", NULL, "d", "wait under_way"},
        {"a b c! dr", NULL, "cluster", "wait not_connected c"},
        {"a b c d! er", NULL, "cluster", "give e"},
        {"a b c dr#", NULL, "cluster", "wait disk d"},
        {"a b- c#", NULL, "cluster", "wait disk c"},
        {"a b- c|", NULL, "cluster", "wait isolated c"},
        {"a b- c?", NULL, "cluster", "wait unconfirmed c"},
        {"a b- c&", NULL, "cluster", "wait repairing c"},
        {"a b- c&", "*: c#", "cluster", "wait disk c"},
        {"a b-! c&", NULL, "cluster", "wait repairing c"},
        {"a b-! c&", "*: a b c%", "cluster", "wait no_quorum 7 b"},
        {"a b c& dr", NULL, "cluster", "give d"},
        {"a b c? d- e&", NULL, "cluster", "wait unconfirmed c"},
        {"a b- c~", NULL, "cluster", "wait restart_wait c"},
        {"a~ b-~ c~", NULL, "cluster", "take b"},
        {"a b! c! dr", NULL, "cluster", "wait no_quorum b"},
        {"a b- c", "*: c%", "cluster", "wait repairing 7 c"},
        {"a b- c", "*: c/", "cluster", "wait closed 7 c"},
        {"a/ b- c", NULL, "cluster", "wait closed 7 a"},
        {"a b c dl<", "*: d/", "cluster", "wait closed 7 d"},
        {"a b- c", "*g: ", "cluster", "wait settings 7"},
        {"a b c", "*: b/ c^", "group", "wait closed 7 b"},
        {"a b c d", "*: cq d^q", "group", "wait unconfirmed 7 c"},
        {"a b c dr", "*: d/", "cluster", "give d"},
        {"a b c dr", "*: d%", "cluster", "wait repairing 7 d"},
        {"a b c- d", "*: d^", "cluster", "wait under_way 7"},
        {"a b c-! d", "*: d^/", "cluster", "take c"},
        {"a br", NULL, "cluster", "wait third_member b"},
        {"a br cr", NULL, "cluster", "give b"},
        {"a br cr!", NULL, "cluster", "wait not_connected c"},
        {"a br+", NULL, "cluster", "give b"},
        {"a bh cr", NULL, "cluster", "wait third_member c"},
        {"a- br", NULL, "cluster", "give b"},
        {"a b c dwr er", NULL, "cluster", "give e"},
        {"a b cw dwr", NULL, "cluster", "give d"},
        {"a b! cw dwr", NULL, "cluster", "wait not_connected b"},
        {"a b- cw dwr", NULL, "d", "wait witness_majority d"},
        {"a-! b cw dw Ar", NULL, "cluster", "give A"},
        {"a-! b cw dw Al<", NULL, "a", "wait catching_up A"},
    };
    check_rows(rows, COUNT(rows), tell_step);
}

static void Z2_a_replacement_keeps_the_copies(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {"a b c d", ": a- b c dl<", "group", "wait catching_up 7 d"},
        {"a b c d", ": a- b c dl", "group", "give d"},
        {"a b c d!", ": a- b c dl", "group", "wait not_connected 7 d"},
        {"a b c d", ": a- b c dl/", "group", "wait closed 7 d"},
        {"a! b c d", ": a- b c dl", "group", "take a"},
        {"a b c d", ": a- b c dlx", "group", "wait deleted 7 d"},
        {"a# b c d", ": a- b c dl", "group", "take a"},
        {"a b c d!", ": al- b c dl", "group", "wait not_connected 7 d"},
        {"a b c! d", ": a- b c dl", "group", "wait not_connected 7 c"},
        {"a b cw dw!", ": a b c- dl", "group", "take c"},
        {"a br", ": a- bl", "group", "wait third_member b"},
        {"a br", ": a bl", "group", "done"},
        {"a b cw dw ewr", ": a b el", "group", "done"},
        {"a bl- cr", ": a b- cl", "group", "wait third_member c"},
        {"a bl- cwr", ": a b- cl", "group", "take b"},
        {"a bl- cr", ": a bl cl", "group", "release b"},
        {"a& b c", ": a b- c", "group", "wait repairing a"},
        {"a&; b c", ": a b- c", "group", "wait disk a"},
        {"a b c", ": a- b<", "group", "wait catching_up 7 b"},
        {"a b c dl-", ": a- d", "group", "take d"},
        {"a bl- c d!", ": a- b- dl", "group", "wait not_connected 7 d"},
        {"a b c- Cl<", NULL, "c", "wait catching_up C"},
        {"a b c- dl<", NULL, "cluster", "take c"},
    };
    check_rows(rows, COUNT(rows), tell_step);
}

static void a_change_ends_when_the_voters_have_stored_it(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {"a b c", "us: al- b c", "group", "wait under_way 7"},
        {"a b c", "u: al- b c", "group", "release a"},
        {"a b c", "us: b c", "group", "wait under_way 7"},
        {"a b c", "u: b c", "group", "confirm"},
        {"a! b cw", "us: a b c", "group", "wait not_connected 7 a"},
        {"a b c", "u: a b c^", "group", "configure"},
        {"a b c", "uc: a b c^", "group", "wait under_way 7"},
        {"a b c!", "u: a b c^", "group", "undo"},
        {"a b cl-", "*s: ", "cluster", "wait under_way 7"},
        {"a b cl-", "*: ", "cluster", "release c"},
        {"al-% b", NULL, "cluster", "release a"},
        {"a b cl-", ": a b cl", "cluster", "wait under_way 7"},
        {"a b c-", "us: a cl", "cluster", "wait under_way 7"},
        {"a! b cw dl-", "*s: ", "cluster", "wait not_connected a"},
        {"a b cl-! Cl<", "*s: ", "c", "release c"},
        {"a b+", "*s: ", "cluster", "wait under_way 7"},
        {"a b+", "*: ", "cluster", "confirm b"},
        {"a b c+m", "*: ", "cluster", "wait under_way"},
        {"a b cl-n", "*s: ", "cluster", "release c"},
        {"a/ b cl-", NULL, "cluster", "wait closed 7 a"},
        {"ao b cl-#", NULL, "cluster", "release c"},
        {"ao1 b cl-#", NULL, "cluster", "wait under_way"},
    };
    check_rows(rows, COUNT(rows), tell_step);
}

static void Z4_a_lost_group_holds_up_nothing_outside_itself(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {"a b c", ": b c%", "group", "wait no_quorum 7 c"},
        {"a b c dr", ": b c%", "cluster", "give d"},
        {"a b c dr", "*: b% c%", "cluster", "give d"},
        {"a b c d", "*: d^_", "group", "enrol"},
        {"a b c-! Cr", ": b c", "cluster", "take c"},
        {"a b c-! Cl-", ": b c", "cluster", "take c"},
        {"a b cl-! C", ": b c", "cluster", "wait no_quorum 7 c"},
        {"a b c-!", ": b c", "cluster", "wait no_quorum 7 c"},
        {"a b c-!", ": a b c", "cluster", "take c"},
        {"a b- c dw e!", ": a b- d el", "cluster", "wait not_connected 7 e"},
        {"a b c dw-", ": a b d", "cluster", "take d"},
        {"a b c- dl- el-", ": a cl- d- e-", "c", "take c"},
        {"a b-$ cw dr", ": b- c dl", "cluster", "wait last_voter 7 b"},
        {"a b-$ cw dr", ": al b- c dl", "group", "give a"},
        {"a b-$ cw dr", ": a b- c dl", "cluster", "take b"},
    };
    check_rows(rows, COUNT(rows), tell_step);
}

/* The group's log still has c as a voter. When c is back, b must be able to lead the two. */
static void G11_a_lost_group_on_all_members_keeps_a_leader(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {"a b- cl-!", "*: a% c^", "b", "wait no_quorum 7 c"},
        {"a b- cl-!", "*: a# c^", "b", "wait no_quorum 7 c"},
        {"a b- cl-!", "*: a% b/ c^", "b", "wait no_quorum 7 c"},
        {"a! b- cl-! d e", "*: c^ d^ e^", "b", "wait no_quorum 7 a"},
        {"a b-! cl-! d", "*: a% c^ d^", "b", "wait no_quorum 7 b"},
        {"a b-! cl-! d", "*: c^ d^", "b", "take b"},
        {"a b- cl-!", "*: b% c^", "b", "take b"},
        {"a b- cl-!", "*: a% b% c^", "b", "take b"},
        {"a b c-!", "*: a%", "c", "take c"},
        {"a b c-!", "*: a% b%", "c", "take c"},
    };
    check_rows(rows, COUNT(rows), tell_step);
}

static void G6_a_learner_that_is_ready_keeps_the_role_for_which_it_was_added(void **state)
{
    (void)state;
    static const enum tn__calling callings[] = {TN_CALLING_OWN, TN_CALLING_LEARNER,
                                                TN_CALLING_VOTER};
    for (size_t i = 0; i < COUNT(callings); i++) {
        struct tn__seen *seen = see(&(struct row){.cluster = "a bl"});
        struct tn__roster next = scene.roster;
        seen->calling = callings[i];
        tn__plan_apply_to_roster(seen, tn__plan_next(seen, &seen->cluster, TN_ALL_MEMBERS), &next);
        assert_int_equal(next.ready, 2);
        assert_int_equal(next.held, callings[i] == TN_CALLING_LEARNER ? 2 : 0);
        assert_int_equal(next.wanted, callings[i] == TN_CALLING_VOTER ? 2 : 0);
    }
}

static void G9_a_step_that_is_taken_back_restores_the_voters_of_the_log(void **state)
{
    (void)state;
    const struct tn__seen *seen = see(&(struct row){.cluster = "a b c!", .group = "u: a b c^"});
    const struct tn__step step = tn__plan_next(seen, seen->groups, TN_ALL_MEMBERS);
    const struct tn__placement next = tn__plan_apply_to_placement(seen->groups, step);
    assert_int_equal(next.voters, marked("a b", ""));
    assert_int_equal(next.members, marked("a b c", ""));
}

/* ---- Orders ---------------------------------------------------------------------------------- */

/* "remove c", "strict c" (etcd's removal), "promote c", "cancel c", "join c", "witness c";
 * "group +d -a", "group cancel", "group dissolve". */
static int give_order(struct tn__seen *seen, const char *order, struct tn__order_plan *plan)
{
    const char name[] = {order[strlen(order) - 1], '\0'};
    if (order[0] == 'j' || order[0] == 'w') {
        const struct tn__newcomer newcomer = {.name = name,
                                              .address = name,
                                              .disk_id = (uint8_t[16]){1},
                                              .is_witness = order[0] == 'w'};
        return tn__plan_admission(seen, &newcomer, false, plan);
    }
    if (order[0] == 'g') {
        char added[2] = "";
        if (strchr(order, '+') != NULL) {
            added[0] = strchr(order, '+')[1];
        }
        struct tn__members_order of_group = {.kind = order[6] == 'c'   ? TN_ORDER_CANCEL_GROUP
                                                     : order[6] == 'd' ? TN_ORDER_DISSOLVE_GROUP
                                                                       : TN_ORDER_CHANGE_GROUP,
                                             .added = added,
                                             .removed = strchr(order, '-') != NULL ? name : NULL};
        return tn__plan_group_order(seen, seen->groups, true, &of_group, plan);
    }
    struct tn__member_change change = {
        .order = {.kind = order[0] == 'c'   ? TN_ORDER_CANCEL
                          : order[0] == 'p' ? TN_ORDER_PROMOTE
                                            : TN_ORDER_REMOVE,
                  .member = (tn_node_id)(__builtin_ctz(member_of(name[0])) + 1)},
        .is_strict = order[0] == 's' || order[0] == 'p'};
    return tn__plan_member_order(seen, &change, plan);
}

/* An accepted order is shown as the members that are then leaving. */
static void tell_order(struct tn__seen *seen, const char *order, struct tn__text *text)
{
    static struct tn__order_plan plan;
    int result = give_order(seen, order, &plan);
    if (plan.proposes == TN_PROPOSE_NOTHING) {
        tn__text_add(text, "%s",
                     result == TN_OK ? "OK" : tn_err_name(result) + strlen("TN_ERROR_"));
        add_obstacle(text, plan.why);
        return;
    }
    assert_int_equal(result, TN_ERROR_BUSY);
    tn__text_add(text, "leaving:");
    add_members(text,
                plan.proposes == TN_PROPOSE_ROSTER ? plan.roster.leaving : plan.placement.leaving);
}

static void Z3_an_order_is_accepted_only_if_it_would_end(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {"a", NULL, "remove a", "LAST_VOTER last_voter a"},
        {"a br", NULL, "remove a", "LAST_VOTER last_voter a"},
        {"a- b! c- dr", NULL, "remove b", "leaving: a b c"},
        {"a b c!", NULL, "remove b", "NO_QUORUM not_connected c"},
        {"a b c#", NULL, "remove b", "NO_QUORUM disk c"},
        {"a b c|", NULL, "remove b", "NO_QUORUM isolated c"},
        {"a b c~?", NULL, "remove b", "leaving: b"},
        {"a b c#", NULL, "remove c", "leaving: c"},
        {"a b c-!", NULL, "remove b", "leaving: b c"},
        {"a b c-", NULL, "remove c", "BUSY under_way"},
        {"a b! c! dl", NULL, "remove d", "NO_QUORUM no_quorum b"},
        {"a b c!", NULL, "join d", "leaving:"},
        {"a b cw dw", NULL, "remove a", "LAST_VOTER witness_majority a"},
        {"a b cw dw", NULL, "remove c", "leaving: c"},
        {"a b cw dw", NULL, "witness e", "LAST_VOTER"},
        {"a-! b cw dw Al", NULL, "remove A", "LAST_VOTER witness_majority a"},
        {"a b c", ": a", "remove a", "ONLY_COPY last_voter 7 a"},
        {"a b c!", ": a- cl", "remove c", "ONLY_COPY last_voter 7 a"},
        {"a b c d!", ": a b c- dl", "remove d", "CONFLICT not_connected 7 d"},
        {"a b c d#", ": a b c- dl", "remove d", "CONFLICT disk 7 d"},
        {"a b c dl!", ": a b c- dl", "cancel d", "CONFLICT not_connected 7 d"},
        {"a b c d!", ": a b c dl", "remove d", "leaving: d"},
        {"a b c d!", ": a b c- dl-", "remove d", "leaving: d"},
        {"a b c d!", ": a% b% c- dl", "remove d", "leaving: d"},
        {"a b c!", ": b c", "remove c", "NO_QUORUM no_quorum 7 c"},
        {"a b cl-!", "*: a% c^", "remove b", "NO_QUORUM no_quorum 7 c"},
        {"a b c!", ": b c", "join c", "leaving: c"},
        {"a b c!", ": c", "join c", "ONLY_COPY only_copy 7 c"},
        {"a b c-!", ": c al", "join c", "ONLY_COPY only_copy 7 c"},
        {"a! b cw", "*: a=", "remove a", "ONLY_COPY only_copy 7 a"},
        {"a b! cw", "*: b= c?", "join b", "BUSY unconfirmed 7 c"},
        {"a b! cw", ": a bl= c?", "join b", "leaving: b"},
        {"a b! cw", ": a% bl= c?", "join b", "BUSY unconfirmed 7 c"},
        {"a b c! d e", ": a b c", "remove b", "NO_QUORUM not_connected 7 c"},
        {"a b c dw ew", ": a b d e", "remove a", "ONLY_COPY witness_majority 7 a"},
        {"a b$ cw dr", ": b c dl", "remove b", "ONLY_COPY last_voter 7 b"},
        {"a b! c! dw ew fr", "u: a b d e fl", "remove b", "ONLY_COPY witness_majority 7 b"},
        {"a b c dw", ": a d", "group -a", "ONLY_COPY last_voter 7 a"},
        {"a b c dw", ": a d", "group +b -a", "leaving: a"},
        {"a b cw dw", ": a b c d", "group -a", "LAST_VOTER witness_majority 7 a"},
        {"a b cw dw", ": a c", "group +d", "LAST_VOTER witness_majority 7 d"},
        {"a b c! d", ": a b c", "group -a", "NO_QUORUM not_connected 7 c"},
        {"a b c! d", ": a b c", "group +d -a", "leaving: a"},
        {"a b! c", ": a b", "group +c -b", "leaving: b"}, /* it waits for the quorum */
        {"a b c-! Cl", ": a b c", "group -c", "CONFLICT replaced 7 C"},
        {"a b c-! Cl!", ": a b c", "group -c", "leaving: c C"},
        {"a b c", "*: ", "group -a", "leaving: a"},
        {"a bl", ": a", "group +b -a", "leaving: a"},
        {"a b c", ": a b", "group +b -c", "OK"},
        {"a b c", "u: a b", "group +b -c", "BUSY under_way 7"},
        {"a b c", ": b c", "group dissolve", "HELD has_leader 7"},
        {"a b c!", ": b c", "group dissolve", "leaving:"},
        {"a b! c!", ": b c", "group dissolve", "NO_QUORUM no_quorum b"},
        {"a b c", ": a b cl-x", "group +c", "CONFLICT deleted 7 c"},
        {"a/ b!= cw", NULL, "remove b", "ONLY_COPY closed 7 a"},
    };
    check_rows(rows, COUNT(rows), tell_order);
}

/* X8: the logs wait for a new voter that has failed, until it leaves. That may need the removal of
 * a witness first. */
static void Z6_a_failed_new_voter_blocks_no_order_that_its_removal_needs(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {"a-! b cw dw A!", "*: A^", "remove A", "LAST_VOTER witness_majority A"},
        {"a-! b cw dw A!", "*: A^", "remove c", "leaving: a c"},
        {"a-! b cw dw A#", "*: A^", "remove c", "leaving: a c"},
        {"a-! b cw- dw A!", "*: A^", "remove A", "leaving: a c A"},
        {"a-! b cw- dw A!", "*: A^", "remove d", "NO_QUORUM not_connected A"},
        {"a b cw d!", "*: d^", "strict c", "HELD not_connected d"},
    };
    check_rows(rows, COUNT(rows), tell_order);
}

/* One group would wait for a third member, which is accepted. The other would wait for d. */
static void Z1_a_removal_is_checked_in_each_group(void **state)
{
    (void)state;
    static const char *const groups[] = {": a b cl", ": a b dl"};
    static struct tn__order_plan plan;
    for (uint32_t first = 0; first < 2; first++) {
        struct tn__seen *seen =
            see(&(struct row){.cluster = "a b cr! dl!", .group = groups[1 - first]});
        scene.groups[1] = scene.groups[0];
        scene.groups[1].placement.key = GROUP + 1;
        read_group(groups[first]);
        seen->groups_count = 2;
        assert_int_equal(give_order(seen, "remove b", &plan), TN_ERROR_NO_QUORUM);
        assert_int_equal(plan.why.kind, TN_OBSTACLE_NOT_CONNECTED);
        assert_int_equal(plan.why.group, GROUP + 1 - first);
    }
}

static void G6_a_strict_order_is_accepted_only_if_it_is_the_next_change(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {"a b c", NULL, "strict b", "leaving: b"},
        {"a b c dr", NULL, "strict b", "HELD under_way"},
        {"a b c dr", NULL, "strict d", "leaving: d"},
        {"a b c d", "*: d^", "strict b", "HELD under_way 7"},
        {"a b c dw", ": a b d", "strict b", "leaving: b"},
        {"a bh", NULL, "promote b", "leaving:"},
        {"a bl", NULL, "promote b", "HELD catching_up b"},
        {"a b c! dh", NULL, "promote d", "HELD not_connected c"},
        {"a b+", NULL, "promote b", "BUSY under_way"},
        {"a b", "*: b^", "promote b", "BUSY under_way 7"},
        {"a@ b", NULL, "promote b", "BUSY reading"},
        {"a@ b! c!", NULL, "remove b", "BUSY no_quorum b"},
        {"a b", "*: ", "promote b", "OK"},
        {"a b-", NULL, "promote b", "NOT_FOUND"},
    };
    check_rows(rows, COUNT(rows), tell_order);
}

static void Z4_a_change_can_be_cancelled_until_the_vote_is_lost(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {"a b- c!", NULL, "cancel b", "leaving:"},
        {"a3 b- c!", NULL, "cancel b", "VERSION"},
        {"a bl- c", NULL, "cancel b", "CONFLICT too_late b"},
        {"a b c! dr", NULL, "cancel d", "leaving: d"},
        {"a b c", NULL, "cancel b", "CONFLICT nothing_pending b"},
        {"a b c-! Cl", NULL, "cancel C", "CONFLICT replaced C"},
        {"a b cl-! C", NULL, "cancel C", "CONFLICT replaced C"},
        {"a b c-! Cl", NULL, "cancel c", "CONFLICT replaced c"},
        {"a- b cw- dw", NULL, "cancel c", "LAST_VOTER witness_majority a"},
        {"a b c d!", ": a- b c dl", "group cancel", "leaving: d"},
        {"a b c d!", ": al- b c dl", "group cancel", "CONFLICT too_late 7 a"},
        {"a- b c", ": a b c", "group cancel", "CONFLICT leaves_cluster 7 a"},
        {"a- b# c", ": a bl", "group cancel", "CONFLICT leaves_cluster 7 a"},
        {"a- b# c dw e", ": a bl dw", "group cancel", "CONFLICT leaves_cluster 7 a"},
        {"a- b# c", ": a bl c", "group cancel", "leaving: a b"},
        {"a b c", ": a b c", "group cancel", "CONFLICT nothing_pending 7"},
        {"a b c", ": a b c-x", "group cancel", "CONFLICT deleted 7 c"},
    };
    check_rows(rows, COUNT(rows), tell_order);
}

static void Z4_a_cancelled_removal_fails_and_the_member_stays_in_its_groups(void **state)
{
    (void)state;
    static struct tn__order_plan plan;
    struct tn__member_change removal = {.order = {.kind = TN_ORDER_REMOVE, .member = 2}};
    struct tn__member_change cancel = {.order = {.kind = TN_ORDER_CANCEL, .member = 2}};
    const struct tn__seen *seen = see(&(struct row){.cluster = "a b- c", .group = ": a b- c"});
    assert_int_equal(tn__plan_member_order(seen, &removal, &plan), TN_ERROR_BUSY);
    assert_int_equal(tn__plan_member_order(seen, &cancel, &plan), TN_ERROR_BUSY);
    assert_int_equal(plan.proposes, TN_PROPOSE_ROSTER);

    seen = see(&(struct row){.cluster = "a@ b c"});
    assert_int_equal(tn__plan_member_order(seen, &removal, &plan), TN_ERROR_CONFLICT);
    assert_int_equal(tn__plan_member_order(seen, &cancel, &plan), TN_ERROR_BUSY);

    seen = see(&(struct row){.cluster = "a b c", .group = ": a b- c"});
    assert_int_equal(tn__plan_member_order(seen, &cancel, &plan), TN_ERROR_BUSY);
    assert_int_equal(plan.proposes, TN_PROPOSE_PLACEMENT);
    scene.groups[0].placement = plan.placement;
    assert_int_equal(tn__plan_member_order(seen, &cancel, &plan), TN_OK);
}

static void Z4_the_cancellation_of_a_group_succeeds_when_it_is_decided(void **state)
{
    (void)state;
    static struct tn__order_plan plan;
    struct tn__members_order order = {.kind = TN_ORDER_CANCEL_GROUP};
    const struct tn__seen *seen = see(&(struct row){.cluster = "a b c!", .group = ": a- b cl"});
    assert_int_equal(tn__plan_group_order(seen, seen->groups, true, &order, &plan), TN_ERROR_BUSY);
    order.proposed_in = scene.roster.version;
    scene.groups[0].placement = plan.placement;
    assert_int_equal(tn__plan_group_order(seen, seen->groups, true, &order, &plan), TN_OK);
}

static void G1_a_removal_is_not_cancelled_if_an_old_list_would_be_outvoted(void **state)
{
    (void)state;
    static struct tn__order_plan plan;
    const struct tn__listed list = {.count = 2,
                                    .names = {tn__crc32c(0, "a", 1), tn__crc32c(0, "b", 1)}};
    const struct tn__listed lists[TN_MEMBERS_MAX] = {list, list};
    struct tn__seen *seen = see(&(struct row){.cluster = "a- b c d e"});
    seen->view.lists = lists;
    assert_int_equal(give_order(seen, "cancel a", &plan), TN_ERROR_CONFLICT);
    assert_int_equal(plan.why.kind, TN_OBSTACLE_OLD_LIST);
}

static void an_address_of_an_operator_is_pinned(void **state)
{
    (void)state;
    static struct tn__order_plan plan;
    struct tn__member_change change = {
        .order = {.kind = TN_ORDER_MOVE, .member = 2, .address = "new:1"}, .is_strict = true};
    const struct tn__seen *seen = see(&(struct row){.cluster = "a b c"});
    assert_int_equal(tn__plan_member_order(seen, &change, &plan), TN_ERROR_BUSY);
    assert_string_equal(plan.roster.addresses[1], "new:1");
    assert_int_equal(plan.roster.pinned, 2);
    scene.roster = plan.roster;
    assert_int_equal(tn__plan_member_order(seen, &change, &plan), TN_OK);
    change.order.address = "";
    assert_int_equal(tn__plan_member_order(seen, &change, &plan), TN_ERROR_INVALID);
}

/* ---- MAY STOP -------------------------------------------------------------------------------- */

static void tell_may_stop(struct tn__seen *seen, const char *proposal, struct tn__text *text)
{
    seen->may_be_deciding = strcmp(proposal, "undecided") == 0;
    tn__text_add(text, "yes:");
    add_members(text, tn__plan_may_stop(seen));
}

static void Z5_a_member_may_stop_if_the_others_go_on_at_once(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {"a b c", NULL, "", "yes: a b c"},
        {"a@ b c", NULL, "", "yes:"},
        {"a b c!", NULL, "", "yes: c"},
        {"a b c~", NULL, "", "yes: c"},
        {"a b c-", NULL, "", "yes: c"},
        {"a b! c-", NULL, "", "yes:"}, /* the step may have been proposed before b failed */
        {"a b c-!", NULL, "", "yes: c"},
        {"a b c d", ": a b# c-", "", "yes: d"},
        {"a br", NULL, "", "yes: b"},
        {"a br+", NULL, "", "yes:"},
        {"a b c dr!", NULL, "", "yes: a b c d"},
        {"a b c dr!", NULL, "undecided", "yes: d"},
        {"a b c! dr", NULL, "undecided", "yes: c"},
        {"a b c d!", ": a b c dl", "undecided", "yes: d"},
        {"a b cw", "*s: ", "", "yes:"},
        {"a b c dl- ef", "*s: ", "", "yes: e"},
        {"a b c", "*: c%", "", "yes: c"},
        {"a b c", "*: b/ c/", "", "yes: a b c"},
        {"a b c d", ": a b", "", "yes: c d"},
        {"a b c d", "u: a b c", "", "yes: d"},
        {"a b c d", ": a- b c dl<", "", "yes: a b c d"},
        {"a b cw", "*: a=", "", "yes: b c"},
    };
    check_rows(rows, COUNT(rows), tell_may_stop);
}

/* ---- The status of a group. "former": this node still serves a dissolved group of its id. ---- */

static void tell_status(struct tn__seen *seen, const char *served, struct tn__text *text)
{
    const struct tn__obstacle why =
        tn__plan_group_status(seen, seen->groups, strcmp(served, "former") == 0);
    tn__text_add(text, "%s", why.kind == TN_OBSTACLE_NONE ? "settled" : "wait");
    add_obstacle(text, why);
}

static void Z5_a_group_is_settled_only_if_it_can_commit(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {"a b c!", "*: ", "", "settled"},
        {"a b c!", "*: b%", "", "wait no_quorum 7 c"},
        {"a b! c!", "*: ", "", "wait no_quorum b"},
        {"a b c", "*: cx", "", "wait deleted 7 c"},
        {"a b- c!", "*: ", "", "wait not_connected c"},
        {"a b c!", ": b c", "", "wait no_quorum 7 c"},
        {"a b c?", ": a b c", "", "settled"},
        {"a b c?", ": b c", "", "wait unconfirmed 7 c"},
        {"ao b c", ": a b", "former", "wait closed 7 a"},
        {"ao b c", ": b c", "former", "settled"},
    };
    check_rows(rows, COUNT(rows), tell_status);
}

/* ---- Texts ----------------------------------------------------------------------------------- */

static void each_obstacle_has_a_reason_and_a_remedy_that_fit_a_message(void **state)
{
    (void)state;
    static const uint32_t keys[] = {TN_NO_GROUP, TN_STORE_GROUP, TN_GROUP_KEY_STEP + 65533};
    char bytes[TN_WHY_BYTES_MAX + 1];
    struct tn__text text;
    (void)see(&(struct row){.cluster = "a b-"});
    memcpy(scene.roster.names[0], "db-eu-1", sizeof("db-eu-1"));
    memcpy(scene.roster.names[1], "db-eu-2", sizeof("db-eu-2"));
    for (uint32_t i = 0; i < (TN_OBSTACLES_END - 1) * COUNT(keys); i++) {
        const struct tn__obstacle why = {1 + i / COUNT(keys), keys[i % COUNT(keys)], 1, 0};
        tn__text_init(&text, bytes, sizeof(bytes));
        tn__text_add(&text, "group 65533: the change is not complete yet: ");
        tn__obstacle_add(&text, why, &scene.roster);
        assert_false(text.cut);
        assert_null(strpbrk(bytes, "@&#"));
    }
    tn__text_init(&text, bytes, sizeof(bytes));
    tn__obstacle_add(&text, (struct tn__obstacle){TN_OBSTACLE_NO_QUORUM, keys[2], 1, 0},
                     &scene.roster);
    assert_string_equal(bytes,
                        "group 65533 has no quorum without db-eu-1. Bring that member back "
                        "with its data, or try another missing voter: see tenure status. If "
                        "they are lost for good, not only cut off: tenure groups dissolve 65533");
}

static void Z6_a_lost_quorum_names_the_member_and_the_remedy_that_help(void **state)
{
    (void)state;
    static const struct {
        struct row row;     /* its order: the members that have deleted the group */
        const char *remedy; /* a part of it */
    } rows[] = {
        {{"a b! cw#", NULL, "", "disk of c is full"}, "see recovery.md"},
        {{"a b# c!", NULL, "", "disk of b is full"}, "see recovery.md"},
        {{"a# b! c!", NULL, "", "no quorum without b. Bring"}, "tenure recover"},
        {{"a b! c|", NULL, "", "no quorum without b. Bring"}, "tenure recover"},
        {{"a b! c#", ": a b c", "", "disk of c is full"}, "dissolve 7"},
        {{"aw# b# c! d e", ": a b c", "", "disk of a is full"}, "dissolve 7"},
        {{"a b! c", ": a b c#", "", "no quorum without b. Bring"}, "dissolve 7"},
        {{"a bl-! c! d B", ": a b c", "", "no quorum without c. Bring"}, "dissolve 7"},
        {{"a b c", ": a b#", "b", "without b, which has deleted it. That"}, "dissolve 7"},
        {{"a b c!", ": a b# c", "b", "no quorum without c. Bring"}, "dissolve 7"},
        {{"a b# c!", ": a b# c", "b", "no quorum without c. Bring"}, "dissolve 7"},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        char bytes[TN_WHY_BYTES_MAX + 1];
        struct tn__text text;
        struct tn__seen *seen = see(&rows[i].row);
        struct tn__seen_group *group = rows[i].row.group != NULL ? seen->groups : &seen->cluster;
        seen->common.faulty = marked(rows[i].row.cluster, "#");
        group->soundness.deleted = marked(rows[i].row.order, "");
        tn__text_init(&text, bytes, sizeof(bytes));
        tn__text_add(&text, "group 65533: the change is not complete yet: ");
        tn__obstacle_add(&text, tn__plan_quorum(seen, group), &scene.roster);
        if (strstr(bytes, rows[i].row.expected) == NULL || strstr(bytes, rows[i].remedy) == NULL) {
            fail_msg("{%s}: %s", rows[i].row.cluster, bytes);
        }
    }
}

static void texts_tell_two_members_of_one_name_apart(void **state)
{
    (void)state;
    static const struct {
        struct tn__obstacle why;
        const char *expected;
    } rows[] = {
        {{TN_OBSTACLE_NOT_CONNECTED, GROUP, 3, 0},
         "the new b is not connected. Start it, or remove it: tenure groups remove 7 b."},
        {{TN_OBSTACLE_NOT_CONNECTED, GROUP, 2, 0}, "the former b is not connected. It is leaving"},
        {{TN_OBSTACLE_NO_QUORUM, GROUP, 2, 0},
         "group 7 has no quorum without the former b. Bring that"},
        {{TN_OBSTACLE_REPLACED, TN_NO_GROUP, 2, 0}, "a new member has taken the name b,"},
        {{TN_OBSTACLE_CATCHING_UP, GROUP, 1, 0}, "a is catching up"},
    };
    (void)see(&(struct row){.cluster = "a b-! Bl"});
    for (size_t i = 0; i < COUNT(rows); i++) {
        char bytes[TN_WHY_BYTES_MAX + 1];
        struct tn__text text;
        tn__text_init(&text, bytes, sizeof(bytes));
        tn__obstacle_add(&text, rows[i].why, &scene.roster);
        bytes[strlen(rows[i].expected)] = '\0';
        assert_string_equal(bytes, rows[i].expected);
    }
}

static void Z4_a_group_is_lost_while_its_only_copy_is_away(void **state)
{
    (void)state;
    /* The order has the members that are behind. The result is the member that the group needs. */
    static const struct row rows[] = {
        {"a! b cw", ": a b c", "b", "a"},
        {"a! b cw", "*: a b c", "b", "a"},
        {"aw! b! c dw e", ": a b c d e", "c e", "b"},
        {"a! b cw", ": a b c", "", ""},
        {"a b cw", ": a b c", "b", ""},
        {"a! b cw d", ": a b c dl", "b", ""},
        {"a! b c", ": a b c", "b c", ""},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct tn__seen *seen = see(&rows[i]);
        seen->groups[0].soundness.behind = marked(rows[i].order, "");
        const struct tn__obstacle why = tn__plan_quorum(seen, seen->groups);
        bool is_lost = why.kind == TN_OBSTACLE_NO_QUORUM;
        assert_string_equal(is_lost ? scene.roster.names[why.member - 1] : "", rows[i].expected);
    }
}

/* The removal of a blocking member also lets the pending removals end. */
static void Z6_a_remedy_names_a_cancellation_only_while_it_is_possible(void **state)
{
    (void)state;
    static const struct {
        const char *cluster;
        struct tn__obstacle why; /* of a */
        const char *last_command;
    } rows[] = {
        {"a! b- c", {TN_OBSTACLE_NOT_CONNECTED, TN_NO_GROUP, 1, 0}, ": tenure members cancel b"},
        {"a# b- c", {TN_OBSTACLE_DISK, TN_NO_GROUP, 1, 0}, ": tenure members cancel b"},
        {"a! bl- c", {TN_OBSTACLE_NOT_CONNECTED, TN_NO_GROUP, 1, 0}, ": tenure members remove a"},
        {"a! b- c Bl", {TN_OBSTACLE_NOT_CONNECTED, TN_NO_GROUP, 1, 0}, ": tenure members remove a"},
        {"a! b c", {TN_OBSTACLE_NOT_CONNECTED, GROUP, 1, 0}, ": tenure groups cancel 7"},
        {"a! bl- c", {TN_OBSTACLE_NOT_CONNECTED, GROUP, 1, 0}, ": tenure groups add 7 NAME"},
        {"a- b c", {TN_OBSTACLE_LEAVES_CLUSTER, GROUP, 1, 0}, ": tenure members cancel a"},
        {"al- b c", {TN_OBSTACLE_LEAVES_CLUSTER, GROUP, 1, 0}, ": tenure groups add 7 NAME"},
        {"a b c", {TN_OBSTACLE_CLOSED, GROUP, 1, 0}, ": tenure groups dissolve 7"},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        char bytes[TN_WHY_BYTES_MAX + 1];
        struct tn__text text;
        tn__text_init(&text, bytes, sizeof(bytes));
        tn__obstacle_add(&text, rows[i].why,
                         see(&(struct row){.cluster = rows[i].cluster})->roster);
        assert_non_null(strrchr(bytes, ':'));
        assert_string_equal(strrchr(bytes, ':'), rows[i].last_command);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(Z1_no_step_of_the_cluster_takes_a_quorum_away),
        cmocka_unit_test(Z2_a_replacement_keeps_the_copies),
        cmocka_unit_test(a_change_ends_when_the_voters_have_stored_it),
        cmocka_unit_test(Z4_a_lost_group_holds_up_nothing_outside_itself),
        cmocka_unit_test(G11_a_lost_group_on_all_members_keeps_a_leader),
        cmocka_unit_test(G6_a_learner_that_is_ready_keeps_the_role_for_which_it_was_added),
        cmocka_unit_test(Z3_an_order_is_accepted_only_if_it_would_end),
        cmocka_unit_test(Z6_a_failed_new_voter_blocks_no_order_that_its_removal_needs),
        cmocka_unit_test(Z1_a_removal_is_checked_in_each_group),
        cmocka_unit_test(G6_a_strict_order_is_accepted_only_if_it_is_the_next_change),
        cmocka_unit_test(Z4_a_change_can_be_cancelled_until_the_vote_is_lost),
        cmocka_unit_test(an_address_of_an_operator_is_pinned),
        cmocka_unit_test(Z5_a_member_may_stop_if_the_others_go_on_at_once),
        cmocka_unit_test(G9_a_step_that_is_taken_back_restores_the_voters_of_the_log),
        cmocka_unit_test(Z4_a_cancelled_removal_fails_and_the_member_stays_in_its_groups),
        cmocka_unit_test(Z4_the_cancellation_of_a_group_succeeds_when_it_is_decided),
        cmocka_unit_test(Z5_a_group_is_settled_only_if_it_can_commit),
        cmocka_unit_test(G1_a_removal_is_not_cancelled_if_an_old_list_would_be_outvoted),
        cmocka_unit_test(each_obstacle_has_a_reason_and_a_remedy_that_fit_a_message),
        cmocka_unit_test(Z6_a_lost_quorum_names_the_member_and_the_remedy_that_help),
        cmocka_unit_test(texts_tell_two_members_of_one_name_apart),
        cmocka_unit_test(Z4_a_group_is_lost_while_its_only_copy_is_away),
        cmocka_unit_test(Z6_a_remedy_names_a_cancellation_only_while_it_is_possible),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
