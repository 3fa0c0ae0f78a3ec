/* Founding by a list: the rules of node/start/census.h, and what they are for. A model of four
 * members loses disks and processes at any moment, and keeps records of a cluster on their way for
 * any time. There never are two clusters. With one of the rules left out there soon are. In
 * a second model an operator also restores backups, and tokens never fall. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/node_base/feature_level.h"
#include "common/base/random.h"
#include "node/start/census.h"
#include "node/replica/members/membership.h"

#define MEMBERS 4U /* of the model: with three, the ids of the directories are not needed */

static struct tn__roster make_list(uint32_t count)
{
    static const char *const names[] = {"b", "a", "c", "d"};
    struct tn__roster list = {.count = (uint16_t)count, .version = 1};
    for (uint32_t i = 0; i < count; i++) {
        list.ids[i] = (tn_node_id)(i + 1);
        list.names[i][0] = names[i][0];
    }
    return list;
}

static bool hear(struct tn__census *census, uint32_t place, uint8_t disk)
{
    const struct tn__roster list = make_list(census->roster.count);
    const uint8_t disk_id[16] = {disk};
    return tn__census_hear(census, place, &list, disk_id, TN_FEATURE_LEVEL);
}

static void all_members_answer_twice(void **state)
{
    (void)state;
    struct tn__census census;
    char missing[32];
    const struct tn__roster list = make_list(3);
    const struct tn__roster shorter = make_list(2);
    tn__census_init(&census, &list, 1, (const uint8_t[16]){1});
    assert_int_equal(tn__census_founder(&census), 1);
    for (uint32_t round = 1; round <= 2; round++) {
        assert_int_equal(census.round, round);
        assert_false(tn__census_hear(&census, 2, &shorter, (const uint8_t[16]){3}, 1));
        assert_true(hear(&census, 0, 2));
        assert_false(tn__census_go_on(&census));
        struct tn__text text;
        tn__text_init(&text, missing, sizeof(missing));
        tn__census_add_missing(&census, &text);
        assert_string_equal(missing, "c");
        assert_true(hear(&census, 2, 3));
        assert_true(tn__census_go_on(&census));
    }
    const uint8_t disks[] = {2, 1, 3};
    assert_int_equal(census.round, 3);
    assert_int_equal(census.level, TN_FEATURE_LEVEL);
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(census.roster.disk_ids[i][0], disks[i]);
    }
}

static void a_cluster_begins_at_the_level_that_all_founders_know(void **state)
{
    (void)state;
    struct tn__census census;
    const struct tn__roster list = make_list(3);
    tn__census_init(&census, &list, 1, (const uint8_t[16]){1});
    assert_true(tn__census_hear(&census, 0, &list, (const uint8_t[16]){2}, TN_FEATURE_LEVEL + 1));
    assert_int_equal(census.level, TN_FEATURE_LEVEL);
    assert_true(tn__census_hear(&census, 2, &list, (const uint8_t[16]){3}, 1));
    assert_true(tn__census_go_on(&census) && hear(&census, 0, 2));
    assert_int_equal(census.level, 1);
}

static void another_directory_begins_the_first_round_again(void **state)
{
    (void)state;
    struct tn__census census;
    const struct tn__roster list = make_list(3);
    tn__census_init(&census, &list, 1, (const uint8_t[16]){1});
    assert_true(hear(&census, 0, 2) && hear(&census, 2, 3) && tn__census_go_on(&census));
    assert_true(hear(&census, 0, 2) && hear(&census, 2, 4));
    assert_int_equal(census.round, 1);
    assert_false(tn__census_go_on(&census));
    assert_true(hear(&census, 0, 2) && tn__census_go_on(&census));
    assert_int_equal(census.round, 2);
}

/* ---- The model ------------------------------------------------------------------------------- */

enum rule { ALL_RULES, ONE_ROUND, NO_NEW_CONNECTIONS, ANY_DIRECTORY };

struct member {
    uint32_t cluster; /* its record is on the disk; 0: the disk is empty */
    uint8_t disk;
    /* A record that is on its way to this member, with the ids of the directories. */
    uint32_t sent;
    uint8_t sent_disks[MEMBERS];
    uint8_t disks[MEMBERS]; /* of the members, as its own record has them */
};

struct model {
    struct member members[MEMBERS];
    struct tn__census census; /* of member 1, the founder */
    uint32_t clusters;
    uint8_t disks;
    enum rule without;
};

static void begin_census(struct model *model)
{
    const struct tn__roster list = make_list(MEMBERS);
    tn__census_init(&model->census, &list, 1, (const uint8_t[16]){model->members[1].disk});
}

/* The process ends, and with it all that was on its way to it. */
static void restart(struct model *model, uint32_t member)
{
    model->members[member].sent = 0;
    if (member == 1) {
        begin_census(model);
    }
}

static void wipe(struct model *model, uint32_t member)
{
    model->members[member].cluster = 0;
    model->members[member].disk = ++model->disks;
    restart(model, member);
}

static void found(struct model *model)
{
    struct member *founder = &model->members[1];
    founder->cluster = ++model->clusters;
    for (uint32_t i = 0; i < MEMBERS; i++) {
        founder->disks[i] = model->census.roster.disk_ids[i][0];
    }
}

/* The founder asks a member, which answers at once. */
static void ask(struct model *model, uint32_t member)
{
    struct member *asked = &model->members[member];
    uint32_t rounds = model->without == ONE_ROUND ? 1 : 2;
    if (model->members[1].cluster != 0 || asked->cluster != 0 || member == 1) {
        return;
    }
    if (model->without != NO_NEW_CONNECTIONS) {
        asked->sent = 0;
    }
    tn_maybe(hear(&model->census, member, model->without == ANY_DIRECTORY ? 9 : asked->disk));
    if (tn__census_go_on(&model->census) && model->census.round > rounds) {
        if (model->without == ANY_DIRECTORY) {
            for (uint32_t i = 0; i < MEMBERS; i++) {
                model->census.roster.disk_ids[i][0] = model->members[i].disk;
            }
        }
        found(model);
    }
}

/* A member that has the record sends it to one that the record names. */
static void offer(struct model *model, uint32_t from, uint32_t to)
{
    const struct member *one = &model->members[from];
    struct member *other = &model->members[to];
    if (one->cluster != 0 && other->cluster == 0 && one->disks[to] == other->disk) {
        other->sent = one->cluster;
        memcpy(other->sent_disks, one->disks, sizeof(one->disks));
    }
}

static void take(struct member *member)
{
    if (member->cluster == 0 && member->sent != 0) {
        member->cluster = member->sent;
        memcpy(member->disks, member->sent_disks, sizeof(member->disks));
    }
    member->sent = 0;
}

static bool are_one_cluster(const struct model *model)
{
    uint32_t cluster = 0;
    for (uint32_t i = 0; i < MEMBERS; i++) {
        uint32_t its = model->members[i].cluster;
        if (its != 0 && cluster != 0 && its != cluster) {
            return false;
        }
        cluster = its != 0 ? its : cluster;
    }
    return true;
}

/* How many of these runs end with two clusters. */
static uint32_t count_splits(enum rule without, uint32_t runs)
{
    uint32_t splits = 0;
    uint64_t random = 1;
    for (uint32_t run = 0; run < runs; run++) {
        struct model model = {.without = without};
        for (uint32_t i = 0; i < MEMBERS; i++) {
            wipe(&model, i);
        }
        bool is_one = true;
        for (uint32_t step = 0; step < 60 && is_one; step++) {
            uint32_t member = (uint32_t)tn__random_below(&random, MEMBERS);
            uint32_t other =
                (member + 1 + (uint32_t)tn__random_below(&random, MEMBERS - 1)) % MEMBERS;
            switch (tn__random_below(&random, 8)) {
            case 0:
                wipe(&model, member);
                break;
            case 1:
                restart(&model, member);
                break;
            case 2:
            case 3:
                offer(&model, other, member);
                break;
            case 4:
                take(&model.members[member]);
                break;
            default:
                ask(&model, member);
            }
            is_one = are_one_cluster(&model);
        }
        splits += is_one ? 0 : 1;
    }
    return splits;
}

static void G1_there_never_are_two_clusters(void **state)
{
    (void)state;
    assert_int_equal(count_splits(ALL_RULES, 100000), 0);
}

static void G1_each_rule_is_needed(void **state)
{
    (void)state;
    assert_true(count_splits(ONE_ROUND, 20000) > 0);
    assert_true(count_splits(NO_NEW_CONNECTIONS, 20000) > 0);
}

static void ask_twice(struct model *model)
{
    for (uint32_t i = 0; i < 2 * MEMBERS; i++) {
        ask(model, i % MEMBERS);
    }
}

/* The record of a cluster goes from d to b to c, each time between the two answers of a member.
 * Each that has sent it loses its disk before it is asked. Only their new directories show that. */
static bool splits_by_a_record_that_runs_ahead(enum rule without)
{
    struct model model = {.without = without};
    const uint32_t a = 1;
    const uint32_t b = 0;
    const uint32_t c = 2;
    const uint32_t d = 3;
    for (uint32_t i = 0; i < MEMBERS; i++) {
        wipe(&model, i);
    }
    ask_twice(&model); /* a founds the first cluster */
    offer(&model, a, d);
    take(&model.members[d]);
    wipe(&model, a);
    ask(&model, b);
    ask(&model, c);
    offer(&model, d, b);
    take(&model.members[b]);
    wipe(&model, d);
    ask(&model, d); /* the first round is complete */
    ask(&model, c);
    offer(&model, b, c);
    wipe(&model, b);
    ask(&model, b);
    ask(&model, d);
    take(&model.members[c]);
    ask_twice(&model);
    return !are_one_cluster(&model);
}

static void G1_another_directory_is_another_member(void **state)
{
    (void)state;
    assert_true(splits_by_a_record_that_runs_ahead(ANY_DIRECTORY));
    assert_false(splits_by_a_record_that_runs_ahead(ALL_RULES));
}

/* ---- Restored directories -------------------------------------------------------------------- */

static struct tn__restored restored_from(uint8_t backup, uint64_t revision, uint64_t ceiling)
{
    return (struct tn__restored){.backup = {backup}, .revision = revision, .ceiling = ceiling};
}

static char why[TN_WHY_BYTES_MAX + 1];

static int answer(struct tn__census *census, const char *name, struct tn__restored theirs)
{
    struct tn__text text;
    tn__text_init(&text, why, sizeof(why));
    return tn__census_answer(census, name, &theirs, &text);
}

static void G1_only_a_member_that_goes_before_gets_an_answer(void **state)
{
    (void)state;
    struct tn__census b;
    const struct tn__roster list = make_list(3);
    const struct tn__restored empty = {0};
    const struct tn__restored same = restored_from(0xab, 7, 1);
    tn__census_init(&b, &list, 0, (const uint8_t[16]){1});
    assert_int_equal(answer(&b, "a", empty), TN_OK);
    assert_int_equal(answer(&b, "c", empty), TN_ERROR_BUSY);
    assert_int_equal(answer(&b, "c", same), TN_OK);
    tn__census_restore(&b, &same);
    assert_int_equal(answer(&b, "a", empty), TN_ERROR_BUSY);
    assert_int_equal(answer(&b, "c", same), TN_ERROR_BUSY);
    assert_int_equal(answer(&b, "a", restored_from(0xab, 7, 2)), TN_OK);
    assert_int_equal(answer(&b, "a", restored_from(0xcd, 7, 1)), TN_ERROR_WRONG_CONFIGURATION);
    assert_int_equal(answer(&b, "c", restored_from(0xab, 8, 1)), TN_ERROR_WRONG_CONFIGURATION);
    assert_non_null(strstr(why, "c has backup ab000000 at revision 8, b has backup ab000000 at "
                                "revision 7"));
}

enum restore_rule { ALL_RESTORE_RULES, OPENS_FIRST, KEEPS_ASKING, OWN_CEILING };

enum { TWO_CLUSTERS = 1, TOKEN_FALLS = 2, WRONG_STORE = 4, SERVED_IS_LOST = 8 };

#define HOSTS 3U
#define STEPS 120U

struct directory {
    uint8_t disk;
    struct tn__restored restored;
    uint32_t cluster; /* its record is on the disk; 0: none */
    bool has_served;
};

struct host {
    struct directory directory;
    struct tn__census census;
    uint32_t offered;                /* the cluster, in round 3 */
    struct directory answers[HOSTS]; /* on their way to this host, by sender; disk 0: none */
    uint32_t sent[HOSTS];            /* likewise, the cluster of a roster */
};

struct world {
    struct host hosts[HOSTS];
    struct tn__roster list;
    struct tn__roster rosters[STEPS + 1]; /* by cluster */
    uint8_t backups[STEPS + 1];           /* likewise; 0: it began empty */
    uint32_t clusters;
    uint8_t disks;
    uint64_t clock; /* the ceiling of the latest restore */
    uint64_t token; /* the highest that a restored cluster has given */
    uint32_t served;
    uint32_t faults;
    enum restore_rule without;
};

static void end_connections(struct host *host)
{
    memset(host->answers, 0, sizeof(host->answers));
    memset(host->sent, 0, sizeof(host->sent));
}

static void start_host(struct world *world, uint32_t self)
{
    struct host *host = &world->hosts[self];
    end_connections(host);
    tn__census_init(&host->census, &world->list, self, (const uint8_t[16]){host->directory.disk});
    tn__census_restore(&host->census, &host->directory.restored);
}

/* Backup 0: the new directory is empty. */
static void replace_disk(struct world *world, uint32_t self, uint8_t backup)
{
    struct directory *directory = &world->hosts[self].directory;
    *directory = (struct directory){.disk = ++world->disks};
    if (backup != 0) {
        directory->restored = restored_from(backup, 1, world->clock += 10);
    }
    start_host(world, self);
}

static int32_t place_in(const struct world *world, uint32_t cluster, uint32_t self)
{
    const struct tn__roster *roster = &world->rosters[cluster];
    int32_t place = tn__roster_find_name(roster, world->list.names[self]);
    return roster->disk_ids[place][0] == world->hosts[self].directory.disk ? place : -1;
}

/* The host writes the roster into its node file. The voter of a restored cluster serves at once. */
static void open_host(struct world *world, uint32_t self, uint32_t cluster)
{
    struct directory *directory = &world->hosts[self].directory;
    const struct tn__roster *roster = &world->rosters[cluster];
    uint8_t backup = directory->restored.backup[0];
    world->faults |= directory->has_served ? SERVED_IS_LOST : 0;
    world->faults |= backup != 0 && backup != world->backups[cluster] ? WRONG_STORE : 0;
    world->faults |= directory->restored.ceiling > roster->ceiling ? TOKEN_FALLS : 0;
    for (uint32_t i = 0; i < HOSTS; i++) {
        uint32_t its = world->hosts[i].directory.cluster;
        world->faults |= its != 0 && its != cluster ? TWO_CLUSTERS : 0;
    }
    directory->cluster = cluster;
    directory->restored = (struct tn__restored){0};
    if (world->backups[cluster] != 0 && roster->voters == 1U << place_in(world, cluster, self)) {
        world->faults |= backup == 0 ? WRONG_STORE : 0;
        world->faults |= roster->ceiling + 1 <= world->token ? TOKEN_FALLS : 0;
        world->token = roster->ceiling + 1;
        world->served++;
        directory->has_served = true;
    }
}

/* Host `from` dials, as each does that has no cluster. */
static void dial(struct world *world, uint32_t from, uint32_t to)
{
    struct host *asker = &world->hosts[from];
    struct host *asked = &world->hosts[to];
    bool offers =
        asked->census.round == 3 && asked->census.roster.disk_ids[from][0] == asker->directory.disk;
    if (asker->directory.cluster != 0) {
        return;
    }
    if (asked->directory.cluster != 0 || offers) {
        asker->sent[to] = asked->directory.cluster != 0 ? asked->directory.cluster : asked->offered;
        return;
    }
    uint32_t round = asked->census.round;
    tn_member_set empty = asked->census.empty;
    if (answer(&asked->census, world->list.names[from], asker->directory.restored) == TN_OK) {
        end_connections(asked);
        asker->answers[to] = asked->directory;
    }
    if (world->without == KEEPS_ASKING) {
        asked->census.round = round;
        asked->census.empty = empty;
    }
}

static void end_census(struct world *world, uint32_t self)
{
    struct host *host = &world->hosts[self];
    uint32_t cluster = host->offered = ++world->clusters;
    world->backups[cluster] = host->directory.restored.backup[0];
    world->rosters[cluster] = host->census.roster;
    if (world->backups[cluster] != 0) {
        struct tn__roster first = {.count = 1,
                                   .ids = {1},
                                   .last_id = 1,
                                   .version = 1,
                                   .voter_version = 1,
                                   .founded = 1,
                                   .founders = 1,
                                   .voters = 1,
                                   .since = {1}};
        struct tn__roster alone;
        const uint8_t id[16] = {1};
        first.names[0][0] = world->list.names[self][0];
        tn__members_recover(&first, 0, host->directory.restored.ceiling, id, &alone);
        assert_int_equal(tn__census_offer(&host->census, &alone, id, &world->rosters[cluster]), 0);
    }
    if (world->backups[cluster] == 0 || world->without == OPENS_FIRST) {
        open_host(world, self, cluster);
    }
}

static void deliver(struct world *world, uint32_t from, uint32_t self)
{
    struct host *host = &world->hosts[self];
    struct tn__census *census = &host->census;
    const struct directory theirs = host->answers[from];
    uint32_t cluster = host->sent[from];
    uint32_t round = census->round;
    int32_t place = cluster != 0 ? place_in(world, cluster, self) : -1;
    host->sent[from] = host->answers[from].disk = 0;
    if (host->directory.cluster != 0) {
        return;
    }
    if (place >= 0 && tn__census_may_open(census, world->list.names[from], &world->rosters[cluster],
                                          (uint32_t)place)) {
        open_host(world, self, cluster);
    } else if (theirs.disk != 0 && round <= 2) {
        assert_true(tn__census_hear(census, from, &world->list, (const uint8_t[16]){theirs.disk},
                                    TN_FEATURE_LEVEL));
        if (world->without != OWN_CEILING) {
            tn__census_hear_restored(census, &theirs.restored);
        }
        if (tn__census_go_on(census) && census->round == 3) {
            end_census(world, self);
        }
    }
    if (census->round != round) {
        end_connections(host);
    }
}

/* Most answers arrive at once, or few runs would get far. */
static void play(struct world *world, uint64_t *random)
{
    static const uint8_t backups[] = {0, 0, 0, 1, 1, 1, 1, 2};
    for (uint32_t step = 0; step < STEPS; step++) {
        uint32_t one = (uint32_t)tn__random_below(random, HOSTS);
        uint32_t other = (one + 1 + (uint32_t)tn__random_below(random, HOSTS - 1)) % HOSTS;
        uint64_t kind = tn__random_below(random, 100);
        if (kind < 3) {
            replace_disk(world, one, backups[tn__random_below(random, sizeof(backups))]);
        } else if (kind < 4) {
            start_host(world, one);
        } else if (kind < 85) {
            dial(world, one, other);
        }
        if (kind >= 20) {
            deliver(world, other, one);
        }
    }
}

/* The faults of so many runs. */
static uint32_t search(enum restore_rule without, uint32_t runs)
{
    struct world *world = calloc(1, sizeof(*world));
    uint64_t random = 1;
    assert_non_null(world);
    world->without = without;
    world->list = make_list(HOSTS);
    for (uint32_t i = 0; i < HOSTS; i++) {
        world->list.addresses[i][0] = world->list.names[i][0];
    }
    for (uint32_t run = 0; run < runs; run++) {
        world->clusters = world->disks = 0;
        for (uint32_t i = 0; i < HOSTS; i++) {
            replace_disk(world, i, (uint8_t)tn__random_below(&random, 2));
        }
        play(world, &random);
    }
    uint32_t faults = world->faults;
    assert_true(world->served > runs / 4);
    free(world);
    return faults;
}

static void G1_G4_restores_give_one_cluster_whose_tokens_never_fall(void **state)
{
    (void)state;
    assert_int_equal(search(ALL_RESTORE_RULES, 5000), 0);
}

static void G1_G4_each_rule_for_restores_is_needed(void **state)
{
    (void)state;
    assert_true((search(OPENS_FIRST, 300) & TOKEN_FALLS) != 0);
    assert_true((search(OWN_CEILING, 100) & TOKEN_FALLS) != 0);
    assert_true((search(KEEPS_ASKING, 5000) & TWO_CLUSTERS) != 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_members_answer_twice),
        cmocka_unit_test(a_cluster_begins_at_the_level_that_all_founders_know),
        cmocka_unit_test(another_directory_begins_the_first_round_again),
        cmocka_unit_test(G1_there_never_are_two_clusters),
        cmocka_unit_test(G1_each_rule_is_needed),
        cmocka_unit_test(G1_another_directory_is_another_member),
        cmocka_unit_test(G1_only_a_member_that_goes_before_gets_an_answer),
        cmocka_unit_test(G1_G4_restores_give_one_cluster_whose_tokens_never_fall),
        cmocka_unit_test(G1_G4_each_rule_for_restores_is_needed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
