/* The planner, as tables of before and after. tests/explore/holdings_test.c searches the interplay.
 *
 * A cluster or a group is written as its members, such as "a b c(leaving,absent) C(learner)". "C"
 * is a further member of the name "c". A member is a sound full voter, unless words follow. A group
 * may begin with words of its own, as in "[on_all,unstored] a b". The two lists below explain
 * them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include <tenure/error.h>

#include "common/base/conditions.h"
#include "common/node_base/crc32c.h"
#include "paxos/lease/quorum.h"
#include "node/replica/members/copies.h"
#include "node/replica/members/obstacle_text.h"
#include "node/replica/members/planner_dry_run.h"
#include "node/replica/members/seen.h"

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

/* clang-format off */
static const char *const member_words[] = {
    "witness", "follower", "learner", "ready", "held", "wanted", "leaving", /* as in the roster */
    "absent", "isolated", "damaged", "restarting",
    "deleted",            /* it has deleted the group */
    "disk",               /* its disk is faulty */
    "closed",             /* the group is closed there. In a cluster: at this node */
    "unconfirmed",        /* it has not reported the newest roster, or a witness its position */
    "lagging",            /* it has not caught up */
    "halted",             /* in the group */
    "unproven",           /* it has not executed the group's log up to its addition */
    "behind",             /* it waits for a checkpoint of the group */
    "only_copy",
    "fragile",            /* a restart would find damage */
    "lost_promise",       /* in the cluster log alone */
    "lost_other_promise", /* in a further group, which is on all members */
    "unmoved",            /* it votes on leases in an older version */
    "never_voted",
    "silent",             /* it answers no heartbeat */
    "unnamed",            /* the log's configuration lacks it */
    "differs",            /* it votes in the log and not in the placement, or the other way round */
    "cut",                /* the link between the two members with this word is down */
    "outdated",           /* its report of links is from before the last member came */
    "slow",               /* its disk or its links are, or were so lately */
    "poor",               /* the link between the two members with this word is slow, or flaps */
    "untested",           /* that link has not been tested for the newest roster */
    "starting",           /* it was admitted or started a moment ago */
    "announced",          /* an operator has added it before its start */
    "outrun",             /* it reports that the writes outrun its copy of a checkpoint */
    "low_space",          /* it reports a nearly full disk */
    "has_store",          /* this node can open the key-value store */
    "self",               /* this node, which acts for no other member */
    "reading",            /* this node, which has not read the cluster log */
};

static const char *const group_words[] = {
    "on_all",     /* it has no members of its own */
    "store",      /* it is the key-value store */
    "unfollowed", /* its placement is not marked as followed */
    "unstored",   /* its configuration is not stored */
    "changing",   /* a configuration is undecided */
    "settings",   /* those of its members differ */
};
/* clang-format on */

static bool is_word(const char *at, const char *word, size_t length)
{
    return strcspn(at, ",)]") == length && strncmp(at, word, length) == 0;
}

/* Does the list in brackets at `list` have one of the words "this|that"? An unknown word fails. */
static bool has_word(const char *list, const char *words)
{
    const char *const *known = list[0] == '[' ? group_words : member_words;
    size_t count = list[0] == '[' ? COUNT(group_words) : COUNT(member_words);
    bool has = false;
    for (; *list == '(' || *list == '[' || *list == ','; list += 1 + strcspn(list + 1, ",)]")) {
        size_t i = 0;
        while (i < count && !is_word(list + 1, known[i], strlen(known[i]))) {
            i++;
        }
        assert_true(i < count);
        for (const char *at = words; *at != '\0'; at += strcspn(at, "|"), at += strspn(at, "|")) {
            has = has || is_word(list + 1, at, strcspn(at, "|"));
        }
    }
    return has;
}

/* The members of `text` that have one of these words. NULL: all. */
static tn_member_set marked(const char *text, const char *words)
{
    tn_member_set members = 0;
    for (; *text != '\0'; text += strcspn(text, " "), text += strspn(text, " ")) {
        members |=
            *text != '[' && (words == NULL || has_word(text + 1, words)) ? member_of(*text) : 0;
    }
    return members;
}

static tn_member_set listed(const char *text)
{
    return marked(text, NULL);
}

static void read_group(const char *text)
{
    struct tn__seen_group *group = &scene.groups[0];
    *group = scene.seen.cluster;
    group->placement.key = has_word(text, "store") ? TN_STORE_GROUP : GROUP;
    if (!has_word(text, "on_all")) {
        group->placement = (struct tn__placement){GROUP,
                                                  1,
                                                  listed(text),
                                                  listed(text) & ~marked(text, "learner"),
                                                  marked(text, "leaving"),
                                                  !has_word(text, "unfollowed"),
                                                  0};
        group->placement = tn__placement_resolve(&group->placement, &scene.roster);
    }
    group->soundness.damaged = marked(text, "damaged");
    group->soundness.closed = marked(text, "closed");
    group->soundness.faulty |= marked(text, "disk|deleted");
    group->soundness.deleted = marked(text, "deleted");
    group->soundness.behind = marked(text, "behind");
    group->halted = marked(text, "halted");
    group->unproven = marked(text, "unproven");
    group->only_copy = marked(text, "only_copy");
    group->unheard = marked(text, "unconfirmed");
    group->log.voters = group->placement.voters ^ marked(text, "differs");
    group->log.is_followed = marked(text, "differs") == 0;
    group->log.unnamed = marked(text, "unnamed");
    group->log.caught_up = ~marked(text, "lagging");
    group->log.is_stored = group->log.is_known = !has_word(text, "unstored");
    group->log.is_changing = has_word(text, "changing");
    group->log.able = ~marked(text, "silent");
    group->log.settings = has_word(text, "settings") ? TN_OBSTACLE_SETTINGS : TN_OBSTACLE_NONE;
    scene.seen.groups_count = 1;
}

static void read_reports(const char *text)
{
    struct tn__seen *seen = &scene.seen;
    tn_member_set ends = marked(text, "cut");
    seen->joining = seen->starting = seen->loading = marked(text, "starting");
    seen->unfit = marked(text, "restarting|low_space");
    for (uint32_t i = 0; i < scene.roster.count; i++) {
        tn_member_set member = 1U << i;
        bool reports = ends != 0 && (seen->view.connected & member) != 0;
        seen->reached[i] = reports ? member | ((ends & member) != 0 ? ~ends : TN_ALL_MEMBERS) : 0;
        if ((marked(text, "outdated") & member) != 0) {
            seen->reached[i] = tn__members_all(scene.roster.count - 1);
        }
        seen->conditions[i] =
            ((marked(text, "restarting") & member) != 0 ? TN_TROUBLE_RESTART_WAIT : 0) |
            ((marked(text, "outrun") & member) != 0 ? TN_TROUBLE_OUTRUN : 0) |
            ((marked(text, "low_space") & member) != 0 ? TN_TROUBLE_DISK_LOW : 0);
        scene.roster.disk_ids[i][8] = (marked(text, "announced") & member) != 0;
    }
}

/* The real view decides which slow members count, and when the test of a link is overdue. */
static void read_delays(const char *text)
{
    struct tn__seen *seen = &scene.seen;
    struct tn__seen real = {.roster = &scene.roster,
                            .view = seen->view,
                            .own = 1,
                            .is_recent = marked(text, "starting") != 0};
    uint8_t groups[TN_GROUP_REPORT_BYTES_MAX];
    size_t length = tn__group_report_begin(groups, scene.roster.version, 0);
    length = tn__group_report_add(groups, length, TN_CLUSTER_GROUP,
                                  (struct tn__reported_group){.state = TN_GROUP_SOUND});
    tn_member_set poor = marked(text, "poor");
    tn_member_set untested = marked(text, "untested");
    for (tn_member_set left = listed(text) & seen->view.connected; left != 0; left &= left - 1) {
        tn_member_set member = tn__first_member(left);
        const struct tn__member_report report = {
            .groups = {groups, length},
            .is_slow = (marked(text, "slow") & member) != 0,
            .slow_links = member == tn__first_member(poor) ? poor : 0,
            .untested_links = member == tn__first_member(untested) ? untested : 0};
        tn__seen_add_member(&real, (uint32_t)__builtin_ctz(left), &report);
    }
    tn__seen_add_cluster(&real, TN_CLUSTER_GROUP, &(struct tn__own_log){.state = TN_GROUP_SOUND});
    seen->cluster.soundness.slow = real.cluster.soundness.slow;
    seen->cluster.slow_but_needed = real.cluster.slow_but_needed;
    memcpy(seen->poor_links, real.poor_links, sizeof(real.poor_links));
    memcpy(seen->untested_links, real.untested_links, sizeof(real.untested_links));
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
    roster->voters = listed(text) & ~marked(text, "follower|learner|ready|held");
    roster->witnesses = marked(text, "witness");
    roster->followers = marked(text, "follower");
    roster->ready = marked(text, "ready|held");
    roster->held = marked(text, "held");
    roster->wanted = marked(text, "wanted");
    roster->leaving = marked(text, "leaving");
    assert_true(tn__roster_valid(roster));
    const struct tn__members_view view = {.connected = ~marked(text, "absent"),
                                          .places = TN_MEMBERS_MAX};
    scene.seen = tn__plan_ideal_view(roster, view);
    scene.seen.cluster.soundness.faulty = marked(text, "disk|isolated");
    scene.seen.cluster.soundness.isolated = marked(text, "isolated");
    scene.seen.cluster.only_copy = marked(text, "only_copy");
    scene.seen.unconfirmed = scene.seen.unreported = marked(text, "unconfirmed");
    scene.seen.moved = ~marked(text, "unmoved");
    scene.seen.has_never_voted = marked(text, "never_voted") != 0;
    scene.seen.own = marked(text, "self") != 0 ? marked(text, "self") : TN_ALL_MEMBERS;
    scene.seen.closed_group = marked(text, "closed") != 0 ? GROUP : TN_NO_GROUP;
    scene.seen.closed_of_all = scene.seen.closed_group;
    scene.seen.has_store = marked(text, "has_store") != 0;
    scene.seen.fragile = marked(text, "fragile");
    scene.seen.restarting = marked(text, "restarting");
    scene.seen.calling = marked(text, "lagging") != 0 ? TN_CALLING_UNKNOWN : TN_CALLING_OWN;
    scene.seen.is_current = marked(text, "reading") == 0;
    scene.seen.gone = 0;
    scene.seen.groups = scene.groups;
    scene.seen.scratch = scene.groups + 2;
    read_reports(text);
    read_delays(text);
    if (row->group != NULL) {
        read_group(row->group);
    }
    if (marked(text, "lost_other_promise") != 0) {
        struct tn__seen_group *further = &scene.groups[scene.seen.groups_count++];
        *further = scene.seen.cluster;
        further->placement.key = GROUP + 1;
        further->soundness.faulty |= marked(text, "lost_other_promise");
    }
    scene.seen.cluster.soundness.faulty |= marked(text, "lost_promise");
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
        add_members(text, why.other != 0 ? 1U << (why.other - 1) : 0);
    }
}

static void check_rows(const struct row *rows, size_t count,
                       void (*tell)(struct tn__seen *, const char *, struct tn__text *))
{
    uint32_t wrong = 0;
    for (const struct row *row = rows; row < rows + count; row++) {
        char bytes[200];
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

static void Z1_no_step_of_the_cluster_takes_a_quorum_away(void **)
{
    static const struct row rows[] = {
        {"a b c", NULL, "cluster", "done"},
        {"a b c d(learner)", NULL, "cluster", "ready d"},
        {"a b c d(learner,lagging)", NULL, "cluster", "wait catching_up d"},
        {"a b c d(learner,restarting)", NULL, "cluster", "wait restart_wait d"},
        {"a b c d(held,restarting)", NULL, "cluster", "fall behind d"},
        {"a b c(absent) d(witness,learner,lagging)", "[on_all] c(differs)", "cluster",
         "wait not_connected c"},
        {"a b c(leaving) d(ready)", NULL, "cluster", "give d"},
        {"a b c(leaving,absent) d(ready)", NULL, "cluster", "take c"},
        {"a b c(leaving,disk) d(ready)", NULL, "cluster", "take c"},
        {"a b c d e(leaving,absent) f(ready)", NULL, "cluster", "take e"},
        {"a b c(leaving,absent) d(ready)", NULL, "d", "wait under_way"},
        {"a b c(absent) d(ready)", NULL, "cluster", "wait not_connected c"},
        {"a b c d(absent) e(ready)", NULL, "cluster", "give e"},
        {"a b c d(ready,disk)", NULL, "cluster", "wait disk d"},
        {"a b(leaving) c(disk)", NULL, "cluster", "wait disk c"},
        {"a b(leaving) c(isolated)", NULL, "cluster", "wait isolated c"},
        {"a b(leaving) c(unconfirmed)", NULL, "cluster", "wait unconfirmed c"},
        {"a b(leaving) c(fragile)", NULL, "cluster", "wait repairing c"},
        {"a b(leaving) c(fragile)", "[on_all] c(disk)", "cluster", "wait disk c"},
        {"a b(leaving,absent) c(fragile)", NULL, "cluster", "wait repairing c"},
        {"a b(leaving,absent) c(fragile)", "[on_all] a b c(damaged)", "cluster",
         "wait no_quorum 7 b"},
        {"a b c(fragile) d(ready)", NULL, "cluster", "give d"},
        {"a b c(unconfirmed) d(leaving) e(fragile)", NULL, "cluster", "wait unconfirmed c"},
        {"a b(leaving) c(restarting)", NULL, "cluster", "wait restart_wait c"},
        {"a(restarting) b(leaving,restarting) c(restarting)", NULL, "cluster", "take b"},
        {"a b(absent) c(absent) d(ready)", NULL, "cluster", "wait no_quorum b"},
        {"a b(leaving) c", "[on_all] c(damaged)", "cluster", "wait repairing 7 c"},
        {"a b(leaving) c", "[on_all] c(closed)", "cluster", "wait closed 7 c"},
        {"a(closed) b(leaving) c", NULL, "cluster", "wait closed 7 a"},
        {"a b c d(learner,lagging)", "[on_all] d(closed)", "cluster", "wait closed 7 d"},
        {"a b(leaving) c", "[on_all,settings]", "cluster", "wait settings 7"},
        {"a b c", "[on_all] b(closed) c(differs)", "group", "wait closed 7 b"},
        {"a b c d", "[on_all] c(silent) d(differs,silent)", "group", "wait unconfirmed 7 c"},
        {"a b c d(ready)", "[on_all] d(damaged)", "cluster", "wait repairing 7 d"},
        {"a b c(leaving) d", "[on_all] d(differs)", "cluster", "wait under_way 7"},
        {"a b c(leaving,absent) d", "[on_all] d(differs,closed)", "cluster", "take c"},
        {"a b(ready)", NULL, "cluster", "wait third_member b"},
        {"a b(ready) c(ready)", NULL, "cluster", "give b"},
        {"a b(ready) c(ready,absent)", NULL, "cluster", "wait not_connected c"},
        {"a b(ready,wanted)", NULL, "cluster", "give b"},
        {"a b(held) c(ready)", NULL, "cluster", "wait third_member c"},
        {"a(leaving) b(ready)", NULL, "cluster", "give b"},
        {"a b c d(witness,ready) e(ready)", NULL, "cluster", "give e"},
        {"a b c(witness) d(witness,ready)", NULL, "cluster", "give d"},
        {"a b(absent) c(witness) d(witness,ready)", NULL, "cluster", "wait not_connected b"},
        {"a b(leaving) c(witness) d(witness,ready)", NULL, "d", "wait witness_majority d"},
        {"a(leaving,absent) b c(witness) d(witness) A(ready)", NULL, "cluster", "give A"},
        {"a(leaving,absent) b c(witness) d(witness) A(learner,lagging)", NULL, "a",
         "wait catching_up A"},
    };
    check_rows(rows, COUNT(rows), tell_step);
}

static void G3_a_learner_gets_no_vote_before_it_has_opened_its_groups(void **)
{
    static const struct row rows[] = {
        {"a b c d(learner)", "[on_all] d(closed)", "cluster", "wait closed 7 d"},
        {"a b c d(ready)", "[on_all] d(closed)", "cluster", "wait closed 7 d"},
        {"a b c d(ready,wanted)", "[on_all] d(closed)", "cluster", "wait closed 7 d"},
        {"a b c d(learner)", "[on_all] c(closed) d(closed)", "cluster", "wait closed 7 d"},
        {"a b(absent) c(witness) d(learner)", "[on_all] d(closed)", "d", "wait closed 7 d"},
        /* No quorum of voters reports the group as open. */
        {"a b c d(learner)", "[on_all] b(closed) c(closed) d(closed)", "d", "ready d"},
        {"a b c d(learner)", "[on_all] b(deleted) c(closed) d(closed)", "d", "ready d"},
        {"a b(unconfirmed) c(unconfirmed) d(learner)", "[on_all] d(closed)", "d", "ready d"},
        /* The group has members of its own. */
        {"a b c d(learner)", "a b c d(learner,closed)", "d", "ready d"},
        /* Only the learner knows whether it can have a store. */
        {"a b c d(learner,self,has_store)", "[on_all,store] d(closed)", "d", "wait closed d"},
        {"a b c d(learner,self)", "[on_all,store] d(closed)", "d", "ready d"},
        {"a(self,has_store) b c d(ready)", "[on_all,store] d(closed)", "d", "give d"},
    };
    check_rows(rows, COUNT(rows), tell_step);
}

static void Z1_no_step_makes_the_quorum_depend_on_a_slow_member_or_link(void **)
{
    static const struct row rows[] = {
        {"a b(leaving) c(slow)", NULL, "cluster", "wait slow c"},
        {"a b c d(ready,slow)", NULL, "cluster", "wait slow d"},
        {"a b c(slow) d(ready)", NULL, "cluster", "wait slow c"},
        {"a b c(leaving,slow) d(ready)", NULL, "cluster", "take c"},
        {"a b c d(leaving) e(slow)", NULL, "cluster", "take d"},
        /* The quorum depends on slow members already. */
        {"a(slow) b(slow) c(leaving,slow) d(ready,slow)", NULL, "cluster", "give d"},
        {"a b(leaving,absent) c(slow)", NULL, "cluster", "take b"},
        {"a b(leaving,slow) c(ready)", NULL, "cluster", "give c"},
        {"a b(leaving) c(slow) d(slow) e(absent)", NULL, "cluster", "wait not_connected e"},
        /* Links */
        {"a(poor) b(poor) c(leaving)", NULL, "cluster", "wait link a b"},
        {"a(poor) b c(leaving,poor)", NULL, "cluster", "take c"},
        {"a(poor) b(poor) c(leaving,absent)", NULL, "cluster", "take c"},
        {"a(untested) b(untested) c(leaving,starting)", NULL, "cluster", "wait unconfirmed a"},
        {"a(untested) b(untested) c(leaving)", NULL, "cluster", "wait link a b"},
        {"a(untested) b(untested) c(leaving,absent)", NULL, "cluster", "wait link a b"},
        {"a(untested) b(untested) c d(leaving,starting)", NULL, "cluster", "take d"},
    };
    check_rows(rows, COUNT(rows), tell_step);
}

static void Z2_a_replacement_keeps_the_copies(void **)
{
    static const struct row rows[] = {
        {"a b c d", "a(leaving) b c d(learner,lagging)", "group", "wait catching_up 7 d"},
        {"a b c d", "a(leaving) b c d(learner)", "group", "give d"},
        {"a b c d", "a(leaving) b c d(learner,unproven)", "group", "wait catching_up 7 d"},
        {"a b c d", "a(leaving) b c d(learner,halted)", "group", "wait halted 7 d"},
        {"a b c d", "a(leaving) b(halted) c d(learner)", "group", "give d"},
        {"a b", "a(leaving) b(halted)", "group", "wait halted 7 b"},
        {"a b c", "a(leaving,halted) b c", "group", "take a"},
        {"a b c d", "a(leaving) b(halted) c d", "group", "take a"},
        {"a b c d(absent)", "a(leaving) b c d(learner)", "group", "wait not_connected 7 d"},
        {"a b c d", "a(leaving) b c d(learner,closed)", "group", "wait closed 7 d"},
        {"a(absent) b c d", "a(leaving) b c d(learner)", "group", "take a"},
        {"a b c d", "a(leaving) b c d(learner,deleted)", "group", "wait deleted 7 d"},
        {"a(disk) b c d", "a(leaving) b c d(learner)", "group", "take a"},
        {"a b c d(absent)", "a(learner,leaving) b c d(learner)", "group", "wait not_connected 7 d"},
        {"a b c(absent) d", "a(leaving) b c d(learner)", "group", "wait not_connected 7 c"},
        {"a b c(witness) d(witness,absent)", "a b c(leaving) d(learner)", "group", "take c"},
        {"a b(ready)", "a(leaving) b(learner)", "group", "wait third_member b"},
        {"a b(ready)", "a b(learner)", "group", "done"},
        {"a b c(witness) d(witness) e(witness,ready)", "a b e(learner)", "group", "done"},
        {"a b(learner,leaving) c(ready)", "a b(leaving) c(learner)", "group",
         "wait third_member c"},
        {"a b(learner,leaving) c(witness,ready)", "a b(leaving) c(learner)", "group", "take b"},
        {"a b(learner,leaving) c(ready)", "a b(learner) c(learner)", "group", "release b"},
        {"a(fragile) b c", "a b(leaving) c", "group", "wait repairing a"},
        {"a(fragile,lost_promise) b c", "a b(leaving) c", "group", "wait disk a"},
        /* The group depends on that member already, and has no other way to get rid of it. */
        {"a(fragile,lost_promise) b c", "a(leaving) b(learner)", "group", "give b"},
        {"a(fragile,lost_promise) b c", "a(leaving) b", "group", "take a"},
        {"a(fragile) b(fragile) c d", "a b c(leaving) d", "group", "wait repairing a"},
        {"a(fragile) b c d(fragile)", "a b c d(learner)", "group", "wait repairing a"},
        {"a b c", "a(leaving) b(lagging)", "group", "wait catching_up 7 b"},
        {"a b c d(learner,leaving)", "a(leaving) d", "group", "take d"},
        {"a b(learner,leaving) c d(absent)", "a(leaving) b(leaving) d(learner)", "group",
         "wait not_connected 7 d"},
        {"a b c(leaving) C(learner,lagging)", NULL, "c", "wait catching_up C"},
        {"a b c(leaving) d(learner,lagging)", NULL, "cluster", "take c"},
    };
    check_rows(rows, COUNT(rows), tell_step);
}

static void a_change_ends_when_the_voters_have_stored_it(void **)
{
    static const struct row rows[] = {
        {"a b c", "[unfollowed,unstored] a(learner,leaving) b c", "group", "wait under_way 7"},
        {"a b c", "[unfollowed] a(learner,leaving) b c", "group", "release a"},
        {"a b c", "[unfollowed,unstored] b c", "group", "wait under_way 7"},
        {"a b c", "[unfollowed] b c", "group", "confirm"},
        {"a(absent) b c(witness)", "[unfollowed,unstored] a b c", "group",
         "wait not_connected 7 a"},
        {"a b c", "[unfollowed] a b c(differs)", "group", "configure"},
        {"a b c", "[unfollowed,changing] a b c(differs)", "group", "wait under_way 7"},
        {"a b c(absent)", "[unfollowed] a b c(differs)", "group", "undo"},
        {"a b c(learner,leaving)", "[on_all,unstored]", "cluster", "wait under_way 7"},
        {"a b c(learner,leaving)", "[on_all]", "cluster", "release c"},
        {"a(learner,leaving,damaged) b", NULL, "cluster", "release a"},
        {"a b c(learner,leaving)", "a b c(learner)", "cluster", "wait under_way 7"},
        {"a b c(leaving)", "[unfollowed,unstored] a c(learner)", "cluster", "wait under_way 7"},
        {"a(absent) b c(witness) d(learner,leaving)", "[on_all,unstored]", "cluster",
         "wait not_connected a"},
        {"a b c(learner,leaving,absent) C(learner,lagging)", "[on_all,unstored]", "c", "release c"},
        {"a b(wanted)", "[on_all,unstored]", "cluster", "wait under_way 7"},
        {"a b(wanted)", "[on_all]", "cluster", "confirm b"},
        {"a b c(wanted,unmoved)", "[on_all]", "cluster", "wait under_way"},
        {"a b c(learner,leaving,never_voted)", "[on_all,unstored]", "cluster", "release c"},
        {"a(closed) b c(learner,leaving)", NULL, "cluster", "wait closed 7 a"},
        {"a(self) b c(learner,leaving,disk)", NULL, "cluster", "release c"},
    };
    check_rows(rows, COUNT(rows), tell_step);
}

static void Z4_a_lost_group_holds_up_nothing_outside_itself(void **)
{
    static const struct row rows[] = {
        {"a b c", "b c(damaged)", "group", "wait no_quorum 7 c"},
        {"a b c d(ready)", "b c(damaged)", "cluster", "give d"},
        {"a b c d(ready)", "[on_all] b(damaged) c(damaged)", "cluster", "give d"},
        {"a b c d", "[on_all] d(differs,unnamed)", "group", "enrol"},
        {"a b c(leaving,absent) C(ready)", "b c", "cluster", "take c"},
        {"a b c(leaving,absent) C(learner,leaving)", "b c", "cluster", "take c"},
        {"a b c(learner,leaving,absent) C", "b c", "cluster", "wait no_quorum 7 c"},
        {"a b c(leaving,absent)", "b c", "cluster", "wait no_quorum 7 c"},
        {"a b c(leaving,absent)", "a b c", "cluster", "take c"},
        {"a b(leaving) c d(witness) e(absent)", "a b(leaving) d e(learner)", "cluster",
         "wait not_connected 7 e"},
        {"a b c d(witness,leaving)", "a b d", "cluster", "take d"},
        {"a b c(leaving) d(learner,leaving) e(learner,leaving)",
         "a c(learner,leaving) d(leaving) e(leaving)", "c", "take c"},
        {"a b(leaving,lost_other_promise) c(witness) d(ready)", "b(leaving) c d(learner)",
         "cluster", "wait last_voter 7 b"},
        {"a b(leaving,lost_other_promise) c(witness) d(ready)",
         "a(learner) b(leaving) c d(learner)", "group", "give a"},
        {"a b(leaving,lost_other_promise) c(witness) d(ready)", "a b(leaving) c d(learner)",
         "cluster", "take b"},
    };
    check_rows(rows, COUNT(rows), tell_step);
}

/* The group's log still has c as a voter. When c is back, b must be able to lead the two. */
static void G11_a_lost_group_on_all_members_keeps_a_leader(void **)
{
    static const struct row rows[] = {
        {"a b(leaving) c(learner,leaving,absent)", "[on_all] a(damaged) c(differs)", "b",
         "wait no_quorum 7 c"},
        {"a b(leaving) c(learner,leaving,absent)", "[on_all] a(disk) c(differs)", "b",
         "wait no_quorum 7 c"},
        {"a b(leaving) c(learner,leaving,absent)", "[on_all] a(damaged) b(closed) c(differs)", "b",
         "wait no_quorum 7 c"},
        {"a(absent) b(leaving) c(learner,leaving,absent) d e",
         "[on_all] c(differs) d(differs) e(differs)", "b", "wait no_quorum 7 a"},
        {"a b(leaving,absent) c(learner,leaving,absent) d",
         "[on_all] a(damaged) c(differs) d(differs)", "b", "wait no_quorum 7 b"},
        {"a b(leaving,absent) c(learner,leaving,absent) d", "[on_all] c(differs) d(differs)", "b",
         "take b"},
        {"a b(leaving) c(learner,leaving,absent)", "[on_all] b(damaged) c(differs)", "b", "take b"},
        {"a b(leaving) c(learner,leaving,absent)", "[on_all] a(damaged) b(damaged) c(differs)", "b",
         "take b"},
        {"a b c(leaving,absent)", "[on_all] a(damaged)", "c", "take c"},
        {"a b c(leaving,absent)", "[on_all] a(damaged) b(damaged)", "c", "take c"},
    };
    check_rows(rows, COUNT(rows), tell_step);
}

static void G6_a_learner_that_is_ready_keeps_the_role_for_which_it_was_added(void **)
{
    static const enum tn__calling callings[] = {TN_CALLING_OWN, TN_CALLING_LEARNER,
                                                TN_CALLING_VOTER};
    for (size_t i = 0; i < COUNT(callings); i++) {
        struct tn__seen *seen = see(&(struct row){.cluster = "a b(learner)"});
        struct tn__roster next = scene.roster;
        seen->calling = callings[i];
        tn__plan_apply_to_roster(seen, tn__plan_next(seen, &seen->cluster, TN_ALL_MEMBERS), &next);
        assert_int_equal(next.ready, 2);
        assert_int_equal(next.held, callings[i] == TN_CALLING_LEARNER ? 2 : 0);
        assert_int_equal(next.wanted, callings[i] == TN_CALLING_VOTER ? 2 : 0);
    }
}

static void G9_a_step_that_is_taken_back_restores_the_voters_of_the_log(void **)
{
    const struct tn__seen *seen =
        see(&(struct row){.cluster = "a b c(absent)", .group = "[unfollowed] a b c(differs)"});
    const struct tn__step step = tn__plan_next(seen, seen->groups, TN_ALL_MEMBERS);
    const struct tn__placement next = tn__plan_apply_to_placement(seen->groups, step);
    assert_int_equal(next.voters, listed("a b"));
    assert_int_equal(next.members, listed("a b c"));
}

/* ---- Orders ---------------------------------------------------------------------------------- */

/* "remove c", "strict c" (etcd's removal), "promote c", "cancel c", "join c", "witness c";
 * "group +d -a", "group cancel", "group dissolve". */
static struct tn__order_verdict give_order(struct tn__seen *seen, const char *order,
                                           struct tn__proposal *proposal)
{
    const char name[] = {order[strlen(order) - 1], '\0'};
    if (order[0] == 'j' || order[0] == 'w') {
        const struct tn__newcomer newcomer = {.name = name,
                                              .address = name,
                                              .disk_id = (uint8_t[16]){1},
                                              .is_witness = order[0] == 'w'};
        return tn__plan_admission(seen, &newcomer, false, proposal);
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
        return tn__plan_group_order(seen, seen->groups, true, &of_group, proposal);
    }
    struct tn__member_change change = {
        .order = {.kind = order[0] == 'c'   ? TN_ORDER_CANCEL
                          : order[0] == 'p' ? TN_ORDER_PROMOTE
                                            : TN_ORDER_REMOVE,
                  .member = (tn_node_id)(__builtin_ctz(member_of(name[0])) + 1)},
        .is_strict = order[0] == 's' || order[0] == 'p'};
    return tn__plan_member_order(seen, &change, proposal);
}

/* An accepted order is shown as the members that are then leaving. */
static void tell_order(struct tn__seen *seen, const char *order, struct tn__text *text)
{
    static struct tn__proposal proposal;
    const struct tn__order_verdict verdict = give_order(seen, order, &proposal);
    assert_int_equal(verdict.error != TN_OK, verdict.kind == TN_PLAN_REFUSED);
    if (!tn__order_proposes(verdict)) {
        tn__text_add(text, "%s",
                     verdict.kind == TN_PLAN_DONE ? "OK"
                     : verdict.kind == TN_PLAN_WAIT
                         ? "wait"
                         : tn_err_name(verdict.error) + strlen("TN_ERROR_"));
        add_obstacle(text, verdict.why);
        return;
    }
    tn__text_add(text, "leaving:");
    add_members(text, verdict.kind == TN_PLAN_PROPOSE_ROSTER ? proposal.roster.leaving
                                                             : proposal.placement.leaving);
}

static void Z3_an_order_is_accepted_only_if_it_would_end(void **)
{
    static const struct row rows[] = {
        {"a", NULL, "remove a", "LAST_VOTER last_voter a"},
        {"a b(ready)", NULL, "remove a", "LAST_VOTER last_voter a"},
        {"a(leaving) b(absent) c(leaving) d(ready)", NULL, "remove b", "leaving: a b c"},
        {"a b c(absent)", NULL, "remove b", "NO_QUORUM not_connected c"},
        {"a b c(disk)", NULL, "remove b", "NO_QUORUM disk c"},
        {"a b c(isolated)", NULL, "remove b", "NO_QUORUM isolated c"},
        {"a b c(restarting,unconfirmed)", NULL, "remove b", "leaving: b"},
        {"a b c(disk)", NULL, "remove c", "leaving: c"},
        {"a b c(slow)", NULL, "remove b", "NO_QUORUM slow c"},
        {"a b c(slow)", NULL, "remove c", "leaving: c"},
        {"a(slow) b(slow) c(slow)", NULL, "remove c", "leaving: c"},
        {"a(poor) b(poor) c", NULL, "remove c", "NO_QUORUM link a b"},
        {"a b c(leaving,absent)", NULL, "remove b", "leaving: b c"},
        {"a b c(leaving)", NULL, "remove c", "wait under_way"},
        {"a b(absent) c(absent) d(learner)", NULL, "remove d", "NO_QUORUM no_quorum b"},
        {"a b c(absent)", NULL, "join d", "leaving:"},
        {"a b c(witness) d(witness)", NULL, "remove a", "LAST_VOTER witness_majority a"},
        {"a b c(witness) d(witness)", NULL, "remove c", "leaving: c"},
        {"a b c(witness) d(witness)", NULL, "witness e", "LAST_VOTER"},
        {"a(leaving,absent) b c(witness) d(witness) A(learner)", NULL, "remove A",
         "LAST_VOTER witness_majority a"},
        {"a b c", "a", "remove a", "ONLY_COPY last_voter 7 a"},
        {"a b c(absent)", "a(leaving) c(learner)", "remove c", "ONLY_COPY last_voter 7 a"},
        {"a b c d(absent)", "a b c(leaving) d(learner)", "remove d", "CONFLICT not_connected 7 d"},
        {"a b c d(disk)", "a b c(leaving) d(learner)", "remove d", "CONFLICT disk 7 d"},
        {"a b c d(learner,absent)", "a b c(leaving) d(learner)", "cancel d",
         "CONFLICT not_connected 7 d"},
        {"a b c d(absent)", "a b c d(learner)", "remove d", "leaving: d"},
        {"a b c d(absent)", "a b c(leaving) d(learner,leaving)", "remove d", "leaving: d"},
        {"a b c d(absent)", "a(damaged) b(damaged) c(leaving) d(learner)", "remove d",
         "leaving: d"},
        {"a b c(absent)", "b c", "remove c", "NO_QUORUM no_quorum 7 c"},
        {"a b c(learner,leaving,absent)", "[on_all] a(damaged) c(differs)", "remove b",
         "NO_QUORUM no_quorum 7 c"},
        {"a b c(absent)", "b c", "join c", "leaving: c"},
        {"a b c(absent)", "c", "join c", "ONLY_COPY only_copy 7 c"},
        {"a b c(leaving,absent)", "c a(learner)", "join c", "ONLY_COPY only_copy 7 c"},
        {"a(absent) b c(witness)", "[on_all] a(only_copy)", "remove a", "ONLY_COPY only_copy 7 a"},
        /* Z6: the leader is new, or b fetches a few slots. */
        {"a b c(witness)", "[on_all] a(only_copy)", "remove a", "wait catching_up 7 b"},
        {"a b c(witness)", "[on_all] a(only_copy) b(behind)", "remove a",
         "ONLY_COPY only_copy 7 a"},
        {"a b(absent) c(witness)", "[on_all] b(only_copy) c(unconfirmed)", "join b",
         "wait unconfirmed 7 c"},
        {"a b(absent) c(witness)", "a b(learner,only_copy) c(unconfirmed)", "join b", "leaving: b"},
        {"a b(absent) c(witness)", "a(damaged) b(learner,only_copy) c(unconfirmed)", "join b",
         "wait unconfirmed 7 c"},
        {"a b c(absent) d e", "a b c", "remove b", "NO_QUORUM not_connected 7 c"},
        {"a b c d(witness) e(witness)", "a b d e", "remove a", "ONLY_COPY witness_majority 7 a"},
        {"a b(lost_other_promise) c(witness) d(ready)", "b c d(learner)", "remove b",
         "ONLY_COPY last_voter 7 b"},
        {"a b(absent) c(absent) d(witness) e(witness) f(ready)", "[unfollowed] a b d e f(learner)",
         "remove b", "NO_QUORUM not_connected c"}, /* f gets its vote once c is back */
        {"a(closed) b(absent,only_copy) c(witness)", NULL, "remove b", "ONLY_COPY closed 7 a"},
    };
    check_rows(rows, COUNT(rows), tell_order);
}

static void Z3_an_order_for_a_group_is_accepted_only_if_it_would_end(void **)
{
    static const struct row rows[] = {
        {"a b c d(witness)", "a d", "group -a", "ONLY_COPY last_voter 7 a"},
        {"a b c d(witness)", "a d", "group +b -a", "leaving: a"},
        {"a b c(witness) d(witness)", "a b c d", "group -a", "LAST_VOTER witness_majority 7 a"},
        {"a b c(witness) d(witness)", "a c", "group +d", "LAST_VOTER witness_majority 7 d"},
        {"a b c(absent) d", "a b c", "group -a", "NO_QUORUM not_connected 7 c"},
        {"a b c(absent) d", "a b c", "group +d -a", "leaving: a"},
        {"a b(absent) c", "a b", "group +c -b", "leaving: b"}, /* it waits for the quorum */
        {"a b c(leaving,absent) C(learner)", "a b c", "group -c", "CONFLICT replaced 7 C"},
        {"a b c(leaving,absent) C(learner,absent)", "a b c", "group -c", "leaving: c C"},
        {"a b c", "[on_all]", "group -a", "leaving: a"},
        {"a b(learner)", "a", "group +b -a", "leaving: a"},
        {"a b c", "a b", "group +b -c", "OK"},
        {"a b c", "[unfollowed] a b", "group +b -c", "wait under_way 7"},
        {"a b c", "b c", "group dissolve", "HELD has_leader 7"},
        {"a b c(absent)", "b c", "group dissolve", "leaving:"},
        {"a b(absent) c(absent)", "b c", "group dissolve", "NO_QUORUM no_quorum b"},
        {"a b c", "a b c(learner,leaving,deleted)", "group +c", "CONFLICT deleted 7 c"},
    };
    check_rows(rows, COUNT(rows), tell_order);
}

/* X8: the logs wait for a new voter that has failed, until it leaves. That may need the removal of
 * a witness first. */
static void Z6_a_failed_new_voter_blocks_no_order_that_its_removal_needs(void **)
{
    static const struct row rows[] = {
        {"a(leaving,absent) b c(witness) d(witness) A(absent)", "[on_all] A(differs)", "remove A",
         "LAST_VOTER witness_majority A"},
        {"a(leaving,absent) b c(witness) d(witness) A(absent)", "[on_all] A(differs)", "remove c",
         "leaving: a c"},
        {"a(leaving,absent) b c(witness) d(witness) A(disk)", "[on_all] A(differs)", "remove c",
         "leaving: a c"},
        {"a(leaving,absent) b c(witness,leaving) d(witness) A(absent)", "[on_all] A(differs)",
         "remove A", "leaving: a c A"},
        {"a(leaving,absent) b c(witness,leaving) d(witness) A(absent)", "[on_all] A(differs)",
         "remove d", "NO_QUORUM not_connected A"},
        {"a b c(witness) d(absent)", "[on_all] d(differs)", "strict c", "HELD not_connected d"},
    };
    check_rows(rows, COUNT(rows), tell_order);
}

/* One group would wait for a third member, which is accepted. The other would wait for d. */
static void Z1_a_removal_is_checked_in_each_group(void **)
{
    static const char *const groups[] = {"a b c(learner)", "a b d(learner)"};
    static struct tn__proposal proposal;
    for (uint32_t first = 0; first < 2; first++) {
        struct tn__seen *seen = see(&(struct row){
            .cluster = "a b c(ready,absent) d(learner,absent)", .group = groups[1 - first]});
        scene.groups[1] = scene.groups[0];
        scene.groups[1].placement.key = GROUP + 1;
        read_group(groups[first]);
        seen->groups_count = 2;
        const struct tn__order_verdict verdict = give_order(seen, "remove b", &proposal);
        assert_int_equal(verdict.error, TN_ERROR_NO_QUORUM);
        assert_int_equal(verdict.why.kind, TN_OBSTACLE_NOT_CONNECTED);
        assert_int_equal(verdict.why.group, GROUP + 1 - first);
    }
}

static void G6_a_strict_order_is_accepted_only_if_it_is_the_next_change(void **)
{
    static const struct row rows[] = {
        {"a b c", NULL, "strict b", "leaving: b"},
        {"a b c d(ready)", NULL, "strict b", "HELD under_way"},
        {"a b c d(ready)", NULL, "strict d", "leaving: d"},
        {"a b c d", "[on_all] d(differs)", "strict b", "HELD under_way 7"},
        {"a b c d(witness)", "a b d", "strict b", "leaving: b"},
        {"a b(held)", NULL, "promote b", "leaving:"},
        {"a b(learner)", NULL, "promote b", "HELD catching_up b"},
        {"a b c(absent) d(held)", NULL, "promote d", "HELD not_connected c"},
        {"a b(wanted)", NULL, "promote b", "wait under_way"},
        {"a b", "[on_all] b(differs)", "promote b", "wait under_way 7"},
        {"a(reading) b", NULL, "promote b", "wait reading"},
        {"a(reading) b(absent) c(absent)", NULL, "remove b", "wait no_quorum b"},
        {"a b", "[on_all]", "promote b", "OK"},
        {"a b(leaving)", NULL, "promote b", "NOT_FOUND"},
    };
    check_rows(rows, COUNT(rows), tell_order);
}

static void Z4_a_change_can_be_cancelled_until_the_vote_is_lost(void **)
{
    static const struct row rows[] = {
        {"a b(leaving) c(absent)", NULL, "cancel b", "leaving:"},
        {"a b(learner,leaving) c", NULL, "cancel b", "CONFLICT too_late b"},
        {"a b c(absent) d(ready)", NULL, "cancel d", "leaving: d"},
        {"a b c", NULL, "cancel b", "CONFLICT nothing_pending b"},
        {"a b c(leaving,absent) C(learner)", NULL, "cancel C", "CONFLICT replaced C"},
        {"a b c(learner,leaving,absent) C", NULL, "cancel C", "CONFLICT replaced C"},
        {"a b c(leaving,absent) C(learner)", NULL, "cancel c", "CONFLICT replaced c"},
        {"a(leaving) b c(witness,leaving) d(witness)", NULL, "cancel c",
         "LAST_VOTER witness_majority a"},
        {"a b c d(absent)", "a(leaving) b c d(learner)", "group cancel", "leaving: d"},
        {"a b c d(absent)", "a(learner,leaving) b c d(learner)", "group cancel",
         "CONFLICT too_late 7 a"},
        {"a(leaving) b c", "a b c", "group cancel", "CONFLICT leaves_cluster 7 a"},
        {"a(leaving) b(disk) c", "a b(learner)", "group cancel", "CONFLICT leaves_cluster 7 a"},
        {"a(leaving) b(disk) c d(witness) e", "a b(learner) d(witness)", "group cancel",
         "CONFLICT leaves_cluster 7 a"},
        {"a(leaving) b(disk) c", "a b(learner) c", "group cancel", "leaving: a b"},
        {"a b c", "a b c", "group cancel", "CONFLICT nothing_pending 7"},
        {"a b c", "a b c(leaving,deleted)", "group cancel", "CONFLICT deleted 7 c"},
    };
    check_rows(rows, COUNT(rows), tell_order);
}

static void Z4_a_cancelled_removal_fails_and_the_member_stays_in_its_groups(void **)
{
    static struct tn__proposal proposal;
    struct tn__member_change removal = {.order = {.kind = TN_ORDER_REMOVE, .member = 2}};
    struct tn__member_change cancel = {.order = {.kind = TN_ORDER_CANCEL, .member = 2}};
    const struct tn__seen *seen =
        see(&(struct row){.cluster = "a b(leaving) c", .group = "a b(leaving) c"});
    assert_int_equal(tn__plan_member_order(seen, &removal, &proposal).kind, TN_PLAN_WAIT);
    assert_int_equal(tn__plan_member_order(seen, &cancel, &proposal).kind, TN_PLAN_PROPOSE_ROSTER);

    seen = see(&(struct row){.cluster = "a(reading) b c"});
    assert_int_equal(tn__plan_member_order(seen, &removal, &proposal).error, TN_ERROR_CONFLICT);
    assert_int_equal(tn__plan_member_order(seen, &cancel, &proposal).kind, TN_PLAN_WAIT);

    seen = see(&(struct row){.cluster = "a b c", .group = "a b(leaving) c"});
    assert_int_equal(tn__plan_member_order(seen, &cancel, &proposal).kind,
                     TN_PLAN_PROPOSE_PLACEMENT);
    scene.groups[0].placement = proposal.placement;
    assert_int_equal(tn__plan_member_order(seen, &cancel, &proposal).kind, TN_PLAN_DONE);
}

static void Z4_the_cancellation_of_a_group_succeeds_when_it_is_decided(void **)
{
    static struct tn__proposal proposal;
    struct tn__members_order order = {.kind = TN_ORDER_CANCEL_GROUP};
    const struct tn__seen *seen =
        see(&(struct row){.cluster = "a b c(absent)", .group = "a(leaving) b c(learner)"});
    assert_int_equal(tn__plan_group_order(seen, seen->groups, true, &order, &proposal).kind,
                     TN_PLAN_PROPOSE_PLACEMENT);
    order.proposed_in = scene.roster.version;
    scene.groups[0].placement = proposal.placement;
    assert_int_equal(tn__plan_group_order(seen, seen->groups, true, &order, &proposal).kind,
                     TN_PLAN_DONE);
}

static void G1_a_removal_is_not_cancelled_if_an_old_list_would_be_outvoted(void **)
{
    static struct tn__proposal proposal;
    const struct tn__listed list = {.count = 2,
                                    .names = {tn__crc32c(0, "a", 1), tn__crc32c(0, "b", 1)}};
    const struct tn__listed lists[TN_MEMBERS_MAX] = {list, list};
    struct tn__seen *seen = see(&(struct row){.cluster = "a(leaving) b c d e"});
    seen->view.lists = lists;
    const struct tn__order_verdict verdict = give_order(seen, "cancel a", &proposal);
    assert_int_equal(verdict.error, TN_ERROR_CONFLICT);
    assert_int_equal(verdict.why.kind, TN_OBSTACLE_OLD_LIST);
}

static void an_address_of_an_operator_is_pinned(void **)
{
    static struct tn__proposal proposal;
    struct tn__member_change change = {
        .order = {.kind = TN_ORDER_MOVE, .member = 2, .address = "new:1"}, .is_strict = true};
    const struct tn__seen *seen = see(&(struct row){.cluster = "a b c"});
    assert_int_equal(tn__plan_member_order(seen, &change, &proposal).kind, TN_PLAN_PROPOSE_ROSTER);
    assert_string_equal(proposal.roster.addresses[1], "new:1");
    assert_int_equal(proposal.roster.pinned, 2);
    scene.roster = proposal.roster;
    assert_int_equal(tn__plan_member_order(seen, &change, &proposal).kind, TN_PLAN_DONE);
    change.order.address = "";
    assert_int_equal(tn__plan_member_order(seen, &change, &proposal).error, TN_ERROR_INVALID);
}

/* ---- MAY STOP -------------------------------------------------------------------------------- */

static void tell_may_stop(struct tn__seen *seen, const char *proposal, struct tn__text *text)
{
    seen->may_be_deciding = strcmp(proposal, "undecided") == 0;
    struct tn__obstacle why[TN_MEMBERS_MAX];
    tn__text_add(text, "yes:");
    add_members(text, tn__plan_may_stop(seen, why));
}

static void Z5_a_member_may_stop_if_the_others_go_on_at_once(void **)
{
    static const struct row rows[] = {
        {"a b c", NULL, "", "yes: a b c"},
        {"a(reading) b c", NULL, "", "yes:"},
        {"a b c(absent)", NULL, "", "yes: c"},
        {"a b c(restarting)", NULL, "", "yes: c"},
        {"a b c(slow)", NULL, "", "yes: c"},
        {"a(slow) b(slow) c(slow)", NULL, "", "yes: a b c"},
        {"a b c(slow) d(slow) e(absent)", NULL, "", "yes:"},
        {"a(poor) b(poor) c", NULL, "", "yes: a b"},
        {"a(untested) b(untested) c(starting)", NULL, "", "yes: a b c"},
        {"a b c(leaving)", NULL, "", "yes: c"},
        {"a b(absent) c(leaving)", NULL, "",
         "yes:"}, /* the step may have been proposed before b failed */
        {"a b c(leaving,absent)", NULL, "", "yes: c"},
        {"a b c d", "a b(disk) c(leaving)", "", "yes: d"},
        {"a b(ready)", NULL, "", "yes: b"},
        {"a b(ready,wanted)", NULL, "", "yes:"},
        {"a b c d(ready,absent)", NULL, "", "yes: a b c d"},
        {"a b c d(ready,absent)", NULL, "undecided", "yes: d"},
        {"a b c(absent) d(ready)", NULL, "undecided", "yes: c"},
        {"a b c d(absent)", "a b c d(learner)", "undecided", "yes: d"},
        {"a b c(witness)", "[on_all,unstored]", "", "yes:"},
        {"a b c d(learner,leaving) e(follower)", "[on_all,unstored]", "", "yes: e"},
        {"a b c", "[on_all] c(damaged)", "", "yes: c"},
        {"a b c", "[on_all] b(closed) c(closed)", "", "yes: a b c"},
        {"a b c d", "a b", "", "yes: c d"},
        {"a b c d", "[unfollowed] a b c", "", "yes: d"},
        {"a b c d", "a(leaving) b c d(learner,lagging)", "", "yes: a b c d"},
        {"a b c(witness)", "[on_all] a(only_copy)", "", "yes: b c"},
    };
    check_rows(rows, COUNT(rows), tell_may_stop);
}

static void tell_stop_reason(struct tn__seen *seen, const char *member, struct tn__text *text)
{
    struct tn__obstacle why[TN_MEMBERS_MAX];
    assert_int_equal(tn__plan_may_stop(seen, why) & member_of(member[0]), 0);
    tn__obstacle_add_reason(text, why[__builtin_ctz(member_of(member[0]))], seen->roster);
}

static void Z6_may_stop_says_why_it_is_no(void **)
{
    static const struct row rows[] = {
        {"a b c(absent)", NULL, "a", "c is not connected"},
        {"a b c(disk)", NULL, "a", "the disk of c is full, hangs or has lost data"},
        {"a b c(restarting)", NULL, "a", "c started a moment ago, and does not vote yet"},
        {"a b c(slow)", NULL, "a", "c has lately been slow (disk, network or pause)"},
        {"a b(slow) c(slow)", NULL, "c", "b has lately been slow (disk, network or pause)"},
        {"a b c(low_space)", NULL, "a", "c has a nearly full disk"},
        {"a b c(unmoved)", NULL, "a", "leases from before the last change may still run"},
        {"a b(cut) c(cut)", NULL, "a",
         "the cluster needs the link between b and c, which is down, slow or loses long packets"},
        {"a b", NULL, "a", "the cluster has too few voters to go on without a"},
        {"a b c", "a b", "b", "group 7 has too few voters to go on without b"},
        {"a b c(leaving)", NULL, "a", "the change of c comes first"},
        {"a(reading) b c", NULL, "b", "this member has not read the log of members yet"},
        {"a b c(witness)", "[on_all] a(only_copy)", "a", "a has the only copy of group 7"},
        {"a b c(witness)", "[on_all,unstored]", "a", "group 7 is applying a step"},
        {"a b c", "[on_all] c(damaged)", "a", "c repairs its damaged log from the other members"},
        {"a b c(starting)", "[on_all,store] c(closed)", "a", "the store is not open at c yet"},
        {"a b c(restarting)", "a b", "a", "group 7 has too few voters to go on without a"},
        {"a b(absent) c(absent)", NULL, "a", "the cluster has no quorum without b and c"},
        {"a b c(absent) d(absent) e(absent)", NULL, "a",
         "the cluster has no quorum without c, d and e"},
        {"a b(absent)", NULL, "a", "the cluster has no quorum without b"},
        {"a(disk) b(disk) c(disk)", NULL, "c", "the cluster has no quorum without a, b and c"},
        {"a b c d", "a b(disk) c(disk)", "a", "group 7 has no quorum without b and c"},
        {"a(self,disk) b c", "[on_all,unstored]", "a",
         "the disk of a is full, hangs or has lost data"},
        {"a(self,isolated) b c", "[on_all,unstored]", "a",
         "a can't exchange long packets with a majority"},
        {"a b(cut,absent) c(self,learner,cut)", NULL, "a",
         "the cluster needs the link between c and b, which is down, slow or loses long packets"},
    };
    check_rows(rows, COUNT(rows), tell_stop_reason);
}

/* The order: "stop", for why b may not stop; or an order that is refused. */
static void tell_advice(struct tn__seen *seen, const char *order, struct tn__text *text)
{
    static struct tn__proposal proposal;
    struct tn__obstacle why[TN_MEMBERS_MAX];
    if (strcmp(order, "stop") == 0) {
        (void)tn__plan_may_stop(seen, why);
    } else {
        why[1] = tn__plan_allow_for_own_links(seen, give_order(seen, order, &proposal).why);
    }
    tn__obstacle_add(text, why[1], seen->roster);
}

static void Z6_no_remedy_starts_or_removes_a_member_that_another_one_reaches(void **)
{
    static const char link[] =
        "the cluster needs the link between c and a, which is down, slow or "
        "loses long packets. Check bandwidth, firewalls and MTU at both ends, "
        "and that neither member hangs";
    static const char may_run[] = "c is not connected. It may still run, as another member reports "
                                  "reaching it. If that lasts, check the firewalls and the MTU";
    static const struct row rows[] = {
        {"a(self,cut) b c(cut,absent)", NULL, "stop", link},
        {"a(self,cut) b c(cut,absent)", NULL, "remove b", link},
        /* The report of b may be from before c has failed. */
        {"a(self,cut) b c(cut,absent,starting)", NULL, "stop", may_run},
        {"a(self,cut) b c(cut,absent,starting)", NULL, "remove b", may_run},
        /* The group needs no link of a. */
        {"a(self,cut) b c(cut,absent) d e", "b c d", "stop", may_run},
        {"a(self,cut) b c(cut,absent,starting,announced)", NULL, "stop",
         "c is not connected. Start it, or replace it. To go on with fewer members: "
         "tenure members remove c"},
        {"a(self) b c(absent)", NULL, "stop",
         "c is not connected. Start it, or replace it. To go on with fewer members: "
         "tenure members remove c"},
    };
    check_rows(rows, COUNT(rows), tell_advice);
}

/* ---- The status of a member ------------------------------------------------------------------ */

static void tell_member_status(struct tn__seen *seen, const char *member, struct tn__text *text)
{
    seen->cluster.log.leads = false;
    tn__text_add(text, "shows:");
    add_obstacle(text, tn__plan_member_status(seen, (uint32_t)__builtin_ctz(member_of(member[0]))));
}

static void K9_a_wait_for_a_member_that_the_writes_outrun_names_that(void **)
{
    static const struct row rows[] = {
        {"a b(self) c d(learner,outrun)", NULL, "d", "shows: outrun d"},
        {"a(cut) b(self) c d(learner,cut,outrun)", NULL, "d", "shows: outrun d"},
        {"a b(self) c d(learner,slow,outrun)", NULL, "d", "shows: outrun d"},
        {"a b(self) c(outrun) d(learner)", NULL, "d", "shows: catching_up d"},
        {"a b(self) c d(learner,absent,outrun)", NULL, "d", "shows: not_connected d"},
    };
    check_rows(rows, COUNT(rows), tell_member_status);
}

static void tell_group_summary(struct tn__seen *seen, const char *, struct tn__text *text)
{
    seen->groups[0].log.leads = false;
    const struct tn__obstacle status = tn__plan_group_status(seen, seen->groups, false);
    const struct tn__group_summary summary = tn__plan_group_summary(seen, seen->groups, status);
    tn__text_add(text, "%s, outage:", tn__summary_name(summary.state));
    add_obstacle(text, summary.outage);
    tn__text_add(text, ", waits:");
    add_obstacle(text, status);
}

static void a_group_has_one_state(void **)
{
    static const struct row rows[] = {
        {"a(self) b c", "b c", "", "settled, outage:, waits:"},
        {"a(self) b c", "b(halted) c", "", "settled, outage:, waits:"},
        {"a(self) b c", "b(halted) c(halted)", "", "halted, outage: halted 7, waits:"},
        {"a(self) b c(absent)", "a(halted) b(halted) c", "", "halted, outage: halted 7, waits:"},
        {"a(self) b c(witness)", "a(halted) b(halted) c", "", "halted, outage: halted 7, waits:"},
        {"a(self) b c", "b(halted) c(learner,lagging)", "",
         "halted, outage: halted 7, waits: halted 7"},
        {"a(self) b c", "b c(learner,lagging)", "", "changing, outage:, waits: catching_up 7 c"},
        {"a(self) b c", "b c(learner,halted)", "", "changing, outage:, waits: halted 7 c"},
        {"a(self) b c(absent)", "b(halted) c", "",
         "no_quorum, outage: no_quorum 7 c, waits: no_quorum 7 c"},
        {"a(self) b c", "a b c(closed)", "", "settled, outage:, waits:"},
        {"a(self) b c", "b c(closed)", "", "not_open, outage: closed 7 c, waits:"},
    };
    check_rows(rows, COUNT(rows), tell_group_summary);
}

static void Z4_a_new_member_that_halts_at_a_checkpoint_is_not_catching_up(void **)
{
    static const struct row rows[] = {
        {"a b(self) c d(learner)", "[on_all] d(halted,behind)", "d", "shows: halted 7 d"},
        {"a b(self) c d(learner)", "[on_all] d(behind)", "d", "shows: catching_up d"},
    };
    check_rows(rows, COUNT(rows), tell_member_status);
}

static void Z4_a_wait_that_a_missing_link_keeps_from_ending_names_it(void **)
{
    static const struct row rows[] = {
        {"a b(self) c d(learner)", NULL, "d", "shows: catching_up d"},
        {"a(cut) b(self) c d(learner,cut)", NULL, "d", "shows: link d a"},
        {"a(cut,absent) b c d(self,learner,lagging,cut)", NULL, "d", "shows: link d a"},
        {"a(self,cut) b c d(learner,cut,absent)", NULL, "d", "shows: link d a"},
        {"a(cut) b(self) c d(ready,cut)", NULL, "d", "shows: link d a"},
        {"a(cut) b(self) c(cut) d(learner)", NULL, "d", "shows: catching_up d"},
        {"a(cut) b(self) c d(learner,cut,starting)", NULL, "d", "shows: catching_up d"},
        {"a b(self) c(witness,cut) d(learner,cut)", NULL, "d", "shows: catching_up d"},
        /* A member without a vote takes the last step of its removal, and needs a quorum. */
        {"a(learner,leaving,cut) b(self) c(witness,cut)", NULL, "a", "shows: link a c"},
        {"a(learner,leaving,cut) b(self) c(witness,cut) d", NULL, "a", "shows: under_way"},
        {"a b(cut,absent) c(self,learner,cut)", NULL, "c", "shows: link c b"},
        {"a b(cut,absent,starting) c(self,learner,cut)", NULL, "c", "shows: link c b"},
        {"a b(absent) c(self,learner)", NULL, "c", "shows: no_quorum b"},
        {"a(disk) b(cut,absent) c(self,learner,cut)", NULL, "c", "shows: no_quorum b"},
    };
    check_rows(rows, COUNT(rows), tell_member_status);
}

/* Its own logs stand still, so it would never see the end of the delay. */
static void Z4_a_member_with_a_fault_shows_that_in_place_of_a_delay(void **)
{
    static const struct row rows[] = {
        {"a(self) b c d(wanted)", "[on_all,unstored]", "d", "shows: under_way 7"},
        {"a(self,disk) b c d(wanted)", "[on_all,unstored]", "d", "shows: disk a"},
        {"a(self,isolated) b c d(wanted)", "[on_all,unstored]", "d", "shows: isolated a"},
        {"a(self) b c d(wanted)", "[on_all,unstored] a(disk)", "d", "shows: disk a"},
        {"a(self,disk) b c d(learner)", NULL, "d", "shows: disk a"},
        {"a(self,disk) b c d(learner,absent)", NULL, "d", "shows: not_connected d"},
        {"a(self,disk) b c d e(held)", NULL, "e", "shows:"},
    };
    check_rows(rows, COUNT(rows), tell_member_status);
}

static void Z4_a_held_learner_shows_why_its_promotion_would_be_refused(void **)
{
    static const struct row rows[] = {
        {"a b c d(held)", NULL, "d", "shows:"},
        {"a b c(restarting) d(held)", NULL, "d", "shows:"},
        {"a b c(absent) d(held)", NULL, "d", "shows: not_connected c"},
        {"a b c d(held)", "[on_all] c(disk)", "d", "shows: disk c"},
        {"a b c d(absent) e(held)", NULL, "e", "shows:"},
        {"a(self,cut) b c d(held,cut,absent)", NULL, "d", "shows: link d a"},
        /* No missing link is in the way, or the link is missing only in an outdated report. */
        {"a(self) b(cut) c d(held,cut)", NULL, "d", "shows:"},
        {"a(self) b(disk,unconfirmed,outdated) c d(held) e", NULL, "d", "shows:"},
        {"a(self) b(unconfirmed,outdated) c d(held) e", "[on_all] e(differs)", "d", "shows:"},
    };
    check_rows(rows, COUNT(rows), tell_member_status);
}

static void Z4_a_member_that_is_starting_needs_no_operator(void **)
{
    static const struct row rows[] = {
        {"a(self) b c d(learner,absent,starting)", NULL, "d", "shows: joining d"},
        {"a(self) b c d(learner,absent)", NULL, "d", "shows: not_connected d"},
        {"a(self) b c d(learner,absent,starting,announced)", NULL, "d", "shows: not_connected d"},
        {"a(self) b c(absent,starting) d(ready)", NULL, "d", "shows: not_connected c"},
        {"a(self) b c d(learner,starting)", "[on_all] d(closed)", "d", "shows: opening 7 d"},
        {"a(self) b c d(learner,starting)", "[on_all,store] d(closed)", "d", "shows: opening d"},
        {"a(self) b c d(learner)", "[on_all] d(closed)", "d", "shows: closed 7 d"},
    };
    check_rows(rows, COUNT(rows), tell_member_status);
}

/* ---- The status of a group. "former": this node still serves a dissolved group of its id. ---- */

static void tell_status(struct tn__seen *seen, const char *served, struct tn__text *text)
{
    const struct tn__obstacle why =
        tn__plan_group_status(seen, seen->groups, strcmp(served, "former") == 0);
    tn__text_add(text, "%s", why.kind == TN_OBSTACLE_NONE ? "settled" : "wait");
    add_obstacle(text, why);
}

static void Z5_a_group_is_settled_only_if_it_can_commit(void **)
{
    static const struct row rows[] = {
        {"a b c(absent)", "[on_all]", "", "settled"},
        /* The log still has its former voters, and only these have a quorum. */
        {"a b c(absent) d(absent)", "[on_all] d(differs)", "", "wait no_quorum c"},
        {"a b c d(absent)", "[on_all] c(disk) d(differs)", "", "wait not_connected d"},
        {"a b c(absent)", "[on_all] b(damaged)", "", "wait no_quorum 7 c"},
        {"a b(absent) c(absent)", "[on_all]", "", "wait no_quorum b"},
        {"a b c", "[on_all] c(deleted)", "", "wait deleted 7 c"},
        {"a b(leaving) c(absent)", "[on_all]", "", "wait not_connected c"},
        {"a b c(absent)", "b c", "", "wait no_quorum 7 c"},
        {"a b c(unconfirmed)", "a b c", "", "settled"},
        {"a b c(unconfirmed)", "b c", "", "wait unconfirmed 7 c"},
        {"a(self) b c", "a b", "former", "wait closed 7 a"},
        {"a(self) b c", "b c", "former", "settled"},
        {"a b(cut,absent) c(self,learner,cut)", "a b(leaving)", "", "wait link c b"},
        {"a b(cut,absent,leaving) c(self,learner,cut)", "[on_all]", "", "wait link c b"},
        {"a(self,disk) b c d", "b c d(learner,lagging)", "", "wait disk a"},
    };
    check_rows(rows, COUNT(rows), tell_status);
}

/* ---- Copies, as a member sees them that lags and knows no leader ----------------------------- */

/* `holders`: the members in the last heartbeat, as letters. */
static void tell_only_copies_of_placed(struct tn__seen *seen, const char *holders,
                                       struct tn__text *text)
{
    struct tn__own_log log = {
        .placement = {.version = 1, .members = 15, .voters = 7},
        .status = {.state = TN_LOG_STATE_BEHIND,
                   .configuration = seen->roster->version,
                   .voters = 7,
                   .learners = 8},
        .newest = {.version = seen->roster->version, .voters = 7, .learners = 8},
        .peers = TN_ALL_MEMBERS,
        .has_copies = true};
    for (; *holders != '\0'; holders++) {
        log.holders |= tn__member_bit((uint32_t)(*holders - 'a'));
    }
    tn_member_set unheard;
    tn__text_add(text, "only:");
    add_members(text, tn__only_copies(seen, &log, &unheard));
}

/* Member d votes in the cluster, and is a learner in the group. */
static void X6_a_learner_of_a_placed_group_is_no_copy_until_it_has_kept_up(void **)
{
    static const struct row rows[] = {
        {"a(absent) b(self) c(witness) d", NULL, "", "only: a"},
        {"a b(self) c(witness) d", NULL, "a", "only: a"},
        {"a b(self) c(witness) d", NULL, "ad", "only:"},
        {"a(absent) b(self) c(witness) d", NULL, "ad", "only: d"},
    };
    check_rows(rows, COUNT(rows), tell_only_copies_of_placed);
}

static void tell_only_copies(struct tn__seen *seen, const char *, struct tn__text *text)
{
    const struct tn__roster *roster = seen->roster;
    const struct tn__own_log log = {
        .status = {.state = TN_LOG_STATE_BEHIND,
                   .voters = roster->voters,
                   .learners = tn__roster_members(roster) & ~roster->voters},
        .peers = TN_ALL_MEMBERS,
        .has_copies = true};
    tn_member_set unheard;
    tn__text_add(text, "only:");
    add_members(text, tn__only_copies(seen, &log, &unheard));
}

static void X6_a_learner_that_has_never_caught_up_is_no_copy(void **)
{
    static const struct row rows[] = {
        {"a(absent) b(self) c(witness)", NULL, "", "only: a"},
        {"a(absent) b(self) c(witness) d(learner)", NULL, "", "only: a"},
        {"a b(self) c(witness) d(learner)", NULL, "", "only: a"},
        {"a b(self) c(witness) d(ready)", NULL, "", "only:"},
        {"a(absent) b(self) c(witness) d(ready)", NULL, "", "only: d"},
    };
    check_rows(rows, COUNT(rows), tell_only_copies);
}

/* `informed`: the members that have committed the group's configuration, as letters. The leader of
 * the group has halted before its first heartbeat. */
static void tell_may_stop_without_heartbeat(struct tn__seen *seen, const char *informed,
                                            struct tn__text *text)
{
    const struct tn__roster *roster = seen->roster;
    const struct tn__placement all = tn__placement_of_all(roster, GROUP);
    struct tn__obstacle why[TN_MEMBERS_MAX];
    struct tn__own_log log = {
        .status = {.leader = 3, .committed = 6, .configuration = roster->version, .voters = 7},
        .newest = {.first_slot = 2, .version = roster->version, .voters = 7},
        .state = TN_GROUP_SOUND,
        .is_in_use = true};
    for (; *informed != '\0'; informed++) {
        log.informed |= tn__member_bit((uint32_t)(*informed - 'a'));
    }
    seen->stalled = seen->only_stalled = seen->unfit = tn__roster_members(roster);
    scene.groups[0] = tn__seen_group(seen, &all, &log, false);
    seen->groups_count = 1;
    tn__text_add(text, "may stop:");
    add_members(text, tn__plan_may_stop(seen, why));
}

static void Z5_a_configuration_that_all_have_committed_needs_no_heartbeat(void **)
{
    static const struct row rows[] = {
        {"a(self) b c", NULL, "abc", "may stop: a b c"},
        {"a(self) b c", NULL, "ac", "may stop:"},
    };
    check_rows(rows, COUNT(rows), tell_may_stop_without_heartbeat);
}

/* ---- Texts ----------------------------------------------------------------------------------- */

static void each_obstacle_has_a_reason_and_a_remedy_that_fit_a_message(void **)
{
    static const uint32_t keys[] = {TN_NO_GROUP, TN_STORE_GROUP, TN_GROUP_KEY_STEP + 65533};
    char bytes[TN_WHY_BYTES_MAX + 1];
    struct tn__text text;
    (void)see(&(struct row){.cluster = "a b(leaving)"});
    memcpy(scene.roster.names[0], "db-eu-1", sizeof("db-eu-1"));
    memcpy(scene.roster.names[1], "db-eu-2", sizeof("db-eu-2"));
    for (uint32_t i = 0; i < (TN_OBSTACLES_END - 1) * COUNT(keys); i++) {
        const struct tn__obstacle why = {
            1 + i / COUNT(keys), keys[i % COUNT(keys)], .member = 1, .other = 2,
            .condition = 1 + i / COUNT(keys) == TN_OBSTACLE_UNHEALTHY ? TN_TROUBLE_HALTED : 0};
        tn__text_init(&text, bytes, sizeof(bytes));
        tn__text_add(&text, "group 65533: the change is not complete yet: ");
        tn__obstacle_add(&text, why, &scene.roster);
        assert_false(text.cut);
        assert_null(strpbrk(bytes, "@&#%!"));
    }
    tn__text_init(&text, bytes, sizeof(bytes));
    tn__obstacle_add(&text, (struct tn__obstacle){TN_OBSTACLE_NO_QUORUM, keys[2], .member = 1},
                     &scene.roster);
    assert_string_equal(bytes,
                        "group 65533 has no quorum without db-eu-1. Bring that member back "
                        "with its data, or another missing voter. If they are lost, not only cut "
                        "off: tenure groups recover 65533 --members NAMES, or dissolve 65533");
    tn__text_init(&text, bytes, sizeof(bytes));
    tn__text_add(&text, "group 65533: the change is not complete yet: ");
    tn__obstacle_add(&text, (struct tn__obstacle){.kind = TN_OBSTACLE_HALTED, .group = keys[2]},
                     &scene.roster);
    assert_false(text.cut);
}

static void Z6_a_lost_quorum_names_the_member_and_the_remedy_that_help(void **)
{
    static const struct {
        struct row row;     /* its order: the members that have deleted the group */
        const char *remedy; /* a part of it */
    } rows[] = {
        {{"a b(absent) c(witness,disk)", NULL, "", "disk of c is full"}, "see recovery.md"},
        {{"a b(disk) c(absent)", NULL, "", "disk of b is full"}, "see recovery.md"},
        {{"a(disk) b(absent) c(absent)", NULL, "", "without b and c. Bring them"},
         "tenure recover"},
        {{"a b(absent) c(absent) d e", "a b c", "", "group 7 has no quorum without b and c. Bring"},
         "dissolve 7"},
        {{"a b(absent) c(isolated)", NULL, "", "no quorum without b. Bring"}, "tenure recover"},
        {{"a b(absent) c(disk)", "a b c", "", "disk of c is full"}, "dissolve 7"},
        {{"a(witness,disk) b(disk) c(absent) d e", "a b c", "", "disk of a is full"}, "dissolve 7"},
        {{"a b(absent) c", "a b c(disk)", "", "no quorum without b. Bring"}, "dissolve 7"},
        {{"a b(learner,leaving,absent) c(absent) d B", "a b c", "", "no quorum without c. Bring"},
         "dissolve 7"},
        {{"a b c", "a b(disk)", "b", "without b, which has deleted it. That"}, "dissolve 7"},
        {{"a b c(absent)", "a b(disk) c", "b", "no quorum without c. Bring"}, "dissolve 7"},
        {{"a b(disk) c(absent)", "a b(disk) c", "b", "no quorum without c. Bring"}, "dissolve 7"},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        char bytes[TN_WHY_BYTES_MAX + 1];
        struct tn__text text;
        struct tn__seen *seen = see(&rows[i].row);
        struct tn__seen_group *group = rows[i].row.group != NULL ? seen->groups : &seen->cluster;
        seen->common.faulty = marked(rows[i].row.cluster, "disk");
        group->soundness.deleted = listed(rows[i].row.order);
        tn__text_init(&text, bytes, sizeof(bytes));
        tn__text_add(&text, "group 65533: the change is not complete yet: ");
        tn__obstacle_add(&text, tn__plan_quorum(seen, group), &scene.roster);
        if (strstr(bytes, rows[i].row.expected) == NULL || strstr(bytes, rows[i].remedy) == NULL) {
            fail_msg("{%s}: %s", rows[i].row.cluster, bytes);
        }
    }
}

static void texts_tell_two_members_of_one_name_apart(void **)
{
    static const struct {
        struct tn__obstacle why;
        const char *expected;
    } rows[] = {
        {{TN_OBSTACLE_NOT_CONNECTED, GROUP, .member = 3},
         "the new b is not connected. Start it, or remove it: tenure groups remove 7 b."},
        {{TN_OBSTACLE_NOT_CONNECTED, GROUP, .member = 2},
         "the former b is not connected. It is leaving"},
        {{TN_OBSTACLE_NO_QUORUM, GROUP, .member = 2},
         "group 7 has no quorum without the former b. Bring that"},
        {{TN_OBSTACLE_REPLACED, TN_NO_GROUP, .member = 2}, "a new member has taken the name b,"},
        {{TN_OBSTACLE_CATCHING_UP, GROUP, .member = 1}, "a is catching up"},
    };
    (void)see(&(struct row){.cluster = "a b(leaving,absent) B(learner)"});
    for (size_t i = 0; i < COUNT(rows); i++) {
        char bytes[TN_WHY_BYTES_MAX + 1];
        struct tn__text text;
        tn__text_init(&text, bytes, sizeof(bytes));
        tn__obstacle_add(&text, rows[i].why, &scene.roster);
        bytes[strlen(rows[i].expected)] = '\0';
        assert_string_equal(bytes, rows[i].expected);
    }
}

static void Z4_a_group_is_lost_while_its_only_copy_is_away(void **)
{
    /* The order has the members that are behind. The result is the member that the group needs. */
    static const struct row rows[] = {
        {"a(absent) b c(witness)", "a b c", "b", "a"},
        {"a(absent) b c(witness)", "[on_all] a b c", "b", "a"},
        {"a(witness,absent) b(absent) c d(witness) e", "a b c d e", "c e", "b"},
        {"a(absent) b c(witness)", "a b c", "", ""},
        {"a b c(witness)", "a b c", "b", ""},
        {"a(absent) b c(witness) d", "a b c d(learner)", "b", ""},
        {"a(absent) b c", "a b c", "b c", ""},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct tn__seen *seen = see(&rows[i]);
        seen->groups[0].soundness.behind = listed(rows[i].order);
        const struct tn__obstacle why = tn__plan_quorum(seen, seen->groups);
        bool is_lost = why.kind == TN_OBSTACLE_NO_QUORUM;
        assert_string_equal(is_lost ? scene.roster.names[why.member - 1] : "", rows[i].expected);
    }
}

/* The removal of a blocking member also lets the pending removals end. */
static void Z6_a_remedy_names_a_cancellation_only_while_it_is_possible(void **)
{
    static const struct {
        const char *cluster;
        struct tn__obstacle why; /* of a */
        const char *last_command;
    } rows[] = {
        {"a(absent) b(leaving) c",
         {TN_OBSTACLE_NOT_CONNECTED, TN_NO_GROUP, .member = 1},
         ": tenure members cancel b"},
        {"a(disk) b(leaving) c",
         {TN_OBSTACLE_DISK, TN_NO_GROUP, .member = 1},
         ": tenure members cancel b"},
        {"a(absent) b(learner,leaving) c",
         {TN_OBSTACLE_NOT_CONNECTED, TN_NO_GROUP, .member = 1},
         ": tenure members remove a"},
        {"a(absent) b(leaving) c B(learner)",
         {TN_OBSTACLE_NOT_CONNECTED, TN_NO_GROUP, .member = 1},
         ": tenure members remove a"},
        {"a(absent) b c",
         {TN_OBSTACLE_NOT_CONNECTED, GROUP, .member = 1},
         ": tenure groups cancel 7"},
        {"a(absent) b(learner,leaving) c",
         {TN_OBSTACLE_NOT_CONNECTED, GROUP, .member = 1},
         ": tenure groups add 7 NAME"},
        {"a(leaving) b c",
         {TN_OBSTACLE_LEAVES_CLUSTER, GROUP, .member = 1},
         ": tenure members cancel a"},
        {"a(learner,leaving) b c",
         {TN_OBSTACLE_LEAVES_CLUSTER, GROUP, .member = 1},
         ": tenure groups add 7 NAME"},
        {"a b c", {TN_OBSTACLE_CLOSED, GROUP, .member = 1}, ": tenure groups dissolve 7"},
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
        cmocka_unit_test(G3_a_learner_gets_no_vote_before_it_has_opened_its_groups),
        cmocka_unit_test(Z1_no_step_makes_the_quorum_depend_on_a_slow_member_or_link),
        cmocka_unit_test(Z2_a_replacement_keeps_the_copies),
        cmocka_unit_test(a_change_ends_when_the_voters_have_stored_it),
        cmocka_unit_test(Z4_a_lost_group_holds_up_nothing_outside_itself),
        cmocka_unit_test(G11_a_lost_group_on_all_members_keeps_a_leader),
        cmocka_unit_test(G6_a_learner_that_is_ready_keeps_the_role_for_which_it_was_added),
        cmocka_unit_test(Z3_an_order_is_accepted_only_if_it_would_end),
        cmocka_unit_test(Z3_an_order_for_a_group_is_accepted_only_if_it_would_end),
        cmocka_unit_test(Z6_a_failed_new_voter_blocks_no_order_that_its_removal_needs),
        cmocka_unit_test(Z1_a_removal_is_checked_in_each_group),
        cmocka_unit_test(G6_a_strict_order_is_accepted_only_if_it_is_the_next_change),
        cmocka_unit_test(Z4_a_change_can_be_cancelled_until_the_vote_is_lost),
        cmocka_unit_test(an_address_of_an_operator_is_pinned),
        cmocka_unit_test(Z5_a_member_may_stop_if_the_others_go_on_at_once),
        cmocka_unit_test(Z5_a_configuration_that_all_have_committed_needs_no_heartbeat),
        cmocka_unit_test(Z6_may_stop_says_why_it_is_no),
        cmocka_unit_test(Z6_no_remedy_starts_or_removes_a_member_that_another_one_reaches),
        cmocka_unit_test(a_group_has_one_state),
        cmocka_unit_test(Z4_a_new_member_that_halts_at_a_checkpoint_is_not_catching_up),
        cmocka_unit_test(K9_a_wait_for_a_member_that_the_writes_outrun_names_that),
        cmocka_unit_test(Z4_a_wait_that_a_missing_link_keeps_from_ending_names_it),
        cmocka_unit_test(Z4_a_member_with_a_fault_shows_that_in_place_of_a_delay),
        cmocka_unit_test(Z4_a_held_learner_shows_why_its_promotion_would_be_refused),
        cmocka_unit_test(Z4_a_member_that_is_starting_needs_no_operator),
        cmocka_unit_test(G9_a_step_that_is_taken_back_restores_the_voters_of_the_log),
        cmocka_unit_test(Z4_a_cancelled_removal_fails_and_the_member_stays_in_its_groups),
        cmocka_unit_test(Z4_the_cancellation_of_a_group_succeeds_when_it_is_decided),
        cmocka_unit_test(Z5_a_group_is_settled_only_if_it_can_commit),
        cmocka_unit_test(X6_a_learner_of_a_placed_group_is_no_copy_until_it_has_kept_up),
        cmocka_unit_test(X6_a_learner_that_has_never_caught_up_is_no_copy),
        cmocka_unit_test(G1_a_removal_is_not_cancelled_if_an_old_list_would_be_outvoted),
        cmocka_unit_test(each_obstacle_has_a_reason_and_a_remedy_that_fit_a_message),
        cmocka_unit_test(Z6_a_lost_quorum_names_the_member_and_the_remedy_that_help),
        cmocka_unit_test(texts_tell_two_members_of_one_name_apart),
        cmocka_unit_test(Z4_a_group_is_lost_while_its_only_copy_is_away),
        cmocka_unit_test(Z6_a_remedy_names_a_cancellation_only_while_it_is_possible),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
