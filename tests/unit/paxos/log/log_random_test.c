/* Random schedules of whole machines: proposals, reads, lost, repeated and reordered messages, slow
 * writes, crashes, tenures that overlap in belief. The cluster judges each step (log_cluster.h);
 * when all faults end, everything is decided and all agree. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "support/log_cluster.h"

/* How rough a schedule is, in a thousandth of steps. */
struct weather {
    uint32_t nodes;
    uint32_t mode;
    uint32_t steps;
    uint32_t lost;
    uint32_t repeated;
    uint32_t reordered;
    uint32_t crashes;
    uint32_t tenures;
    uint32_t window;
    uint32_t retain;
    uint32_t damages; /* one member at a time loses all its slots (W3) */
    uint32_t changes; /* of the configuration */
    uint32_t full;    /* disks fill up and are cleared */
    uint32_t loads;   /* checkpoints, also where none is needed; and logs are truncated */
};

static uint32_t witnesses; /* of the next clusters */

static bool is_witness(uint32_t node)
{
    return (witnesses >> node & 1U) != 0;
}

static bool chance(struct log_cluster *cluster, uint32_t thousandth)
{
    return cluster_random(cluster, 1000) < thousandth;
}

static void move_mail(struct log_cluster *cluster, const struct weather *weather)
{
    if (cluster->mail_count == 0) {
        return;
    }
    uint32_t which = chance(cluster, weather->reordered)
                         ? (uint32_t)cluster_random(cluster, cluster->mail_count)
                         : 0;
    if (chance(cluster, weather->lost)) {
        cluster_drop(cluster, which);
        return;
    }
    if (chance(cluster, weather->repeated)) {
        cluster_repeat(cluster, which);
    }
    cluster_deliver(cluster, which);
}

static bool is_damaged(struct log_cluster *cluster, uint32_t node)
{
    return cluster->nodes[node].log != NULL &&
           log_cluster_status(cluster, node).state == TN_LOG_STATE_DAMAGED;
}

/* A member that comes back damaged is damaged still; a whole one may lose what it had. */
static void crash_or_start(struct log_cluster *cluster, const struct weather *weather,
                           uint32_t node)
{
    if (cluster->nodes[node].log != NULL) {
        cluster->nodes[node].votes_less = is_damaged(cluster, node) ? 1 : 0;
        cluster_crash(cluster, node);
        return;
    }
    bool another = false;
    for (uint32_t i = 0; i < cluster->nodes_count; i++) {
        another = another || is_damaged(cluster, i) ||
                  (cluster->nodes[i].log == NULL && cluster->nodes[i].votes_less != 0);
    }
    if (!another && chance(cluster, weather->damages)) {
        struct cluster_disk *disk = cluster->nodes[node].disk;
        struct tn_log_ballot promise = disk->promise;
        memset(disk, 0, sizeof(*disk));
        disk->promise = promise;
        cluster->nodes[node].votes_less = 1;
        cluster->nodes[node].applied = 0;
    }
    log_cluster_start(cluster, node);
}

/* Any legal change, or one that is not: all are voters or learners. */
static void change_configuration(struct log_cluster *cluster, uint32_t node)
{
    if (cluster->nodes[node].log == NULL) {
        return;
    }
    struct tn_log_status status = log_cluster_status(cluster, node);
    tn_member_set all = ((tn_member_set)1 << cluster->nodes_count) - 1;
    tn_member_set voters = (tn_member_set)cluster_random(cluster, all) + 1;
    struct tn_log_value change = {
        .voters = voters, .learners = all & ~voters, .version = status.configuration + 1};
    int count = __builtin_popcount(voters);
    if (count >= 3 && __builtin_popcount(voters & witnesses) <= count / 2) { /* X2 */
        cluster_propose_configuration(cluster, node, &change);
    }
}

/* K2. Of a slot that any member has committed, be it far from the end. */
static void load_or_truncate(struct log_cluster *cluster, uint32_t node)
{
    struct cluster_node *one = &cluster->nodes[node];
    if (one->log == NULL) {
        return;
    }
    if (is_witness(node)) { /* X5: it is at its bound */
        if (one->writes_count == 0) {
            cluster_store_position(cluster, node);
        }
    } else if (cluster_random(cluster, 2) == 0) {
        cluster_event(cluster, node, TN_LOG_EVENT_RETAIN,
                      1 + cluster_random(cluster, one->applied + 1));
    } else if (cluster->committed > one->applied) {
        cluster_load(cluster, node,
                     one->applied + 1 + cluster_random(cluster, cluster->committed - one->applied));
    }
}

/* Members that say that they need a checkpoint get one. Returns whether any did. */
static bool load_needy(struct log_cluster *cluster)
{
    bool any = false;
    for (uint32_t i = 0; i < cluster->nodes_count; i++) {
        if (!is_witness(i) && cluster_count(cluster, i, TN_LOG_NOTICE_CHECKPOINT_NEEDED) > 0 &&
            cluster->nodes[i].committed < cluster->committed) {
            cluster_load(cluster, i, cluster->committed);
            any = true;
        }
    }
    return any;
}

static void shake(struct log_cluster *cluster, const struct weather *weather, uint64_t *token)
{
    uint32_t node = (uint32_t)cluster_random(cluster, cluster->nodes_count);
    if (chance(cluster, weather->crashes)) {
        crash_or_start(cluster, weather, node);
    }
    if (chance(cluster, weather->changes)) {
        change_configuration(cluster, node);
    }
    if (chance(cluster, weather->loads)) {
        load_or_truncate(cluster, node);
    }
    if (chance(cluster, weather->full)) {
        cluster_event(cluster, node, TN_LOG_EVENT_STORE_FULL, cluster_random(cluster, 3) == 0);
    }
    if (chance(cluster, weather->full)) {
        cluster_event(cluster, node, TN_LOG_EVENT_AWAITED, cluster_random(cluster, 2));
    }
    if (weather->mode == TN_LOG_MODE_LEASED && chance(cluster, weather->tenures)) {
        /* The former owner may believe a while longer: choosing must not care. */
        cluster_tenure(cluster, node, ++*token,
                       cluster->now + cluster_random(cluster, 400) * TN_MILLISECOND);
    }
    if (chance(cluster, 5)) {
        log_cluster_connect(cluster, node, (node + 1) % cluster->nodes_count);
    }
    if (chance(cluster, 150) && !is_witness(node)) {
        cluster_propose(cluster, node, 1 + (uint32_t)cluster_random(cluster, 6));
    }
    if (chance(cluster, 60) && !is_witness(node)) {
        cluster_read(cluster, node);
    }
    if (chance(cluster, 300)) {
        cluster_write_done(cluster, node);
    }
    if (chance(cluster, 200)) {
        cluster->now += cluster_random(cluster, 20) * TN_MILLISECOND;
        if (cluster->nodes[node].log != NULL &&
            tn_log_deadline(cluster->nodes[node].log) <= cluster->now) {
            cluster_fire(cluster, node);
        }
    }
    if (chance(cluster, 3) && cluster->nodes[node].number > 0) {
        cluster_event(cluster, node, TN_LOG_EVENT_CANCEL,
                      1 + cluster_random(cluster, cluster->nodes[node].number));
    }
}

/* The lease goes to a voter of the newest configuration that anybody knows. */
static void give_lease(struct log_cluster *cluster, uint64_t token)
{
    uint32_t best = 0;
    for (uint32_t i = 0; i < cluster->nodes_count; i++) {
        best = cluster->nodes[i].committed > cluster->nodes[best].committed ? i : best;
    }
    tn_member_set voters = log_cluster_status(cluster, best).voters & ~witnesses;
    uint32_t owner = (uint32_t)cluster_random(cluster, cluster->nodes_count);
    while ((voters >> owner & 1U) == 0 || is_damaged(cluster, owner)) {
        owner = (owner + 1) % cluster->nodes_count;
    }
    for (uint32_t i = 0; i < cluster->nodes_count; i++) {
        cluster_tenure(cluster, i, token, i == owner ? cluster->now + 3600 * TN_SECOND : 0);
        cluster_event(cluster, i, TN_LOG_EVENT_LEADER, owner);
    }
}

static void calm(struct log_cluster *cluster, const struct weather *weather, uint64_t *token)
{
    cluster->slow_disks = false;
    for (uint32_t i = 0; i < cluster->nodes_count; i++) {
        if (cluster->nodes[i].log == NULL) {
            log_cluster_start(cluster, i);
        }
    }
    for (uint32_t i = 0; i < cluster->nodes_count; i++) {
        cluster_event(cluster, i, TN_LOG_EVENT_STORE_FULL, 0);
    }
    cluster_writes_done(cluster);
    for (uint32_t round = 0; round < 6; round++) { /* a change may take the leader its vote */
        if (weather->mode == TN_LOG_MODE_LEASED) {
            give_lease(cluster, ++*token);
        }
        cluster_run(cluster, cluster->now + 10 * TN_SECOND);
        (void)load_needy(cluster);
        cluster_propose(cluster, 0, 2); /* in all more than a window: what was decided governs */
    }
    cluster_run(cluster, cluster->now + 20 * TN_SECOND);
    while (load_needy(cluster)) { /* with the log of one may go what another one lacked */
        cluster_run(cluster, cluster->now + 20 * TN_SECOND);
    }
}

static void play(const struct weather *weather, uint64_t seed)
{
    struct tn_log_options base = {
        .mode = weather->mode, .window_slots = weather->window, .retain_slots = weather->retain};
    struct log_cluster *cluster = cluster_new_with_witnesses(weather->nodes, &base, witnesses);
    cluster->twins = seed % 4 == 0;
    if (seed % 3 != 0) {
        cluster_use_recalls(cluster);
    }
    uint64_t token = 0;
    cluster->random = seed;
    cluster->slow_disks = true;
    for (uint32_t i = 0; i < weather->steps; i++) {
        shake(cluster, weather, &token);
        move_mail(cluster, weather);
        move_mail(cluster, weather);
        move_mail(cluster, weather);
    }
    calm(cluster, weather, &token);
    if (!cluster_agrees(cluster, 1)) {
        for (uint32_t i = 0; i < cluster->nodes_count; i++) {
            struct tn_log_status status = log_cluster_status(cluster, i);
            print_message("# node %u state %u leader %u committed %llu of %llu waiting %u\n", i,
                          status.state, status.leader, (unsigned long long)status.committed,
                          (unsigned long long)cluster->committed, status.waiting);
        }
        fail_msg("seed %llu: the members do not agree in the end", (unsigned long long)seed);
    }
    for (uint32_t i = 0; i < cluster->nodes_count; i++) {
        struct cluster_node *node = &cluster->nodes[i];
        for (uint64_t n = 1; n <= node->number; n++) {
            if (node->proposals[n].fate == CLUSTER_ASKED) {
                fail_msg("seed %llu: proposal %llu of node %u came to nothing",
                         (unsigned long long)seed, (unsigned long long)n, i);
            }
        }
        for (uint64_t n = 1; n <= node->reads_count; n++) {
            if (node->reads[n].done + node->reads[n].failed != 1) {
                fail_msg("seed %llu: read %llu of node %u was not answered",
                         (unsigned long long)seed, (unsigned long long)n, i);
            }
        }
        if (!cluster_keeps_what_it_shows(cluster, i)) {
            fail_msg("seed %llu: node %u leaks", (unsigned long long)seed, i);
        }
    }
    cluster_free(cluster);
}

static void play_many(const char *name, const struct weather *weather, uint64_t seeds)
{
    const char *first = getenv("TN_SEED");
    const char *count = getenv("TN_SEEDS");
    uint64_t begin = first != NULL ? strtoull(first, NULL, 10) : 1;
    uint64_t end = begin + (count != NULL ? strtoull(count, NULL, 10) : seeds);
    print_message("# %s: seeds %llu to %llu\n", name, (unsigned long long)begin,
                  (unsigned long long)end - 1);
    for (uint64_t seed = begin; seed < end; seed++) {
        if (getenv("TN_LOUD") != NULL) {
            print_message("# seed %llu\n", (unsigned long long)seed);
        }
        play(weather, seed);
    }
}

static void three_members_under_a_lease_agree(void **state)
{
    (void)state;
    struct weather weather = {3, TN_LOG_MODE_LEASED, 3000, 30, 20, 100, 4, 15, 8, 16, 0, 0, 0, 0};
    play_many("leased, 3", &weather, 40);
}

static void five_members_under_a_lease_agree(void **state)
{
    (void)state;
    struct weather weather = {5, TN_LOG_MODE_LEASED, 3000, 50, 50, 200, 6, 15, 16, 64, 0, 0, 0, 0};
    play_many("leased, 5", &weather, 20);
}

static void three_members_without_a_lease_agree(void **state)
{
    (void)state;
    struct weather weather = {3, TN_LOG_MODE_FREE, 3000, 30, 20, 100, 4, 0, 8, 16, 0, 0, 0, 0};
    play_many("free, 3", &weather, 40);
}

static void five_members_without_a_lease_agree(void **state)
{
    (void)state;
    struct weather weather = {5, TN_LOG_MODE_FREE, 3000, 50, 50, 200, 6, 0, 16, 32, 0, 0, 0, 0};
    play_many("free, 5", &weather, 20);
}

static void members_that_lose_their_slots_agree(void **state)
{
    (void)state;
    struct weather three = {3, TN_LOG_MODE_LEASED, 3000, 20, 20, 100, 4, 15, 8, 16, 500, 0, 0, 0};
    play_many("damaged, 3", &three, 20);
    struct weather five = {5, TN_LOG_MODE_LEASED, 3000, 30, 20, 100, 6, 15, 8, 32, 500, 0, 0, 0};
    play_many("damaged, 5", &five, 20);
}

static void members_whose_configuration_changes_agree(void **state)
{
    (void)state;
    struct weather leased = {5, TN_LOG_MODE_LEASED, 3000, 20, 20, 100, 4, 15, 8, 32, 0, 20, 0, 0};
    play_many("changing, leased", &leased, 20);
    struct weather free = {5, TN_LOG_MODE_FREE, 3000, 20, 20, 100, 4, 0, 8, 32, 0, 20, 0, 0};
    play_many("changing, free", &free, 20);
}

static void members_whose_disks_fill_up_agree(void **state)
{
    (void)state;
    struct weather leased = {3, TN_LOG_MODE_LEASED, 3000, 20, 20, 100, 4, 15, 8, 32, 0, 0, 30, 0};
    play_many("full, leased", &leased, 15);
    struct weather free = {3, TN_LOG_MODE_FREE, 3000, 20, 20, 100, 4, 0, 8, 32, 0, 0, 30, 0};
    play_many("full, free", &free, 15);
}

static void members_that_get_checkpoints_agree(void **state)
{
    (void)state;
    struct weather leased = {5, TN_LOG_MODE_LEASED, 3000, 20, 20, 100, 4, 15, 8, 32, 300, 20, 0,
                             20};
    play_many("checkpoints, leased", &leased, 20);
    struct weather free = {3, TN_LOG_MODE_FREE, 3000, 20, 20, 100, 4, 0, 8, 16, 300, 0, 10, 20};
    play_many("checkpoints, free", &free, 40);
}

static void members_with_witnesses_agree(void **state)
{
    (void)state;
    witnesses = 4;
    struct weather leased = {3, TN_LOG_MODE_LEASED, 3000, 20, 20, 100, 4, 15, 8, 16, 0, 0, 10, 20};
    play_many("a witness, leased", &leased, 20);
    struct weather free = {3, TN_LOG_MODE_FREE, 3000, 20, 20, 100, 4, 0, 8, 16, 0, 0, 10, 20};
    play_many("a witness, free", &free, 20);
    struct weather quiet = {3, TN_LOG_MODE_FREE, 3000, 1, 1, 10, 1, 0, 8, 16, 300, 0, 0, 0};
    play_many("a witness that often rests", &quiet, 20);
    witnesses = 8 | 16;
    struct weather five = {5, TN_LOG_MODE_LEASED, 3000, 20, 20, 100, 4, 15, 8, 32, 300, 20, 0, 20};
    play_many("two witnesses, changing", &five, 20);
    witnesses = 0;
}

static void a_member_alone_agrees_with_itself(void **state)
{
    (void)state;
    struct weather weather = {1, TN_LOG_MODE_FREE, 2000, 0, 0, 0, 10, 0, 8, 16, 0, 0, 0, 0};
    play_many("alone", &weather, 20);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(three_members_under_a_lease_agree),
        cmocka_unit_test(five_members_under_a_lease_agree),
        cmocka_unit_test(three_members_without_a_lease_agree),
        cmocka_unit_test(five_members_without_a_lease_agree),
        cmocka_unit_test(members_that_lose_their_slots_agree),
        cmocka_unit_test(members_whose_configuration_changes_agree),
        cmocka_unit_test(members_whose_disks_fill_up_agree),
        cmocka_unit_test(members_that_get_checkpoints_agree),
        cmocka_unit_test(members_with_witnesses_agree),
        cmocka_unit_test(a_member_alone_agrees_with_itself),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
