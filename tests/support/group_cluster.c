/* A cluster of nodes with a group. See group_cluster.h. */
#define _GNU_SOURCE
#include "support/group_cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/node_base/crc32c.h"
#include "node/runtime/group/node_groups.h"
#include "support/slow_build.h"

static int apply(struct counters *counters, const struct tn_execution *execution)
{
    if (atomic_load(&counters->retries) > 0) {
        atomic_fetch_sub(&counters->retries, 1);
        return TN_EXECUTE_RETRY;
    }
    if (atomic_load(&counters->tempted)) {
        atomic_store(&counters->tempted, false);
        atomic_store(&counters->wait_result,
                     tn_group_propose_wait(counters->group, "add a 1", 7, NULL, NULL, 0, NULL));
    }
    while (atomic_load(&counters->held)) {
        atomic_store(&counters->inside, true);
        nanosleep(&(struct timespec){0, 1000000L}, NULL);
    }
    char text[64] = "";
    char key = 'a';
    unsigned long long number = 0;
    size_t shown = execution->bytes_count < sizeof(text) ? execution->bytes_count : 63;
    memcpy(text, execution->bytes, shown);
    if (sscanf(text, "add %c %llu", &key, &number) == 2 && key >= 'a' && key <= 'z') {
        number = atomic_fetch_add(&counters->sums[key - 'a'], number) + number;
    }
    char reply[32];
    int length = snprintf(reply, sizeof(reply), "%llu", number);
    assert_int_equal(tn_execution_reply(execution, reply, (size_t)length), 0);
    uint64_t digest = atomic_load(&counters->digest) * 31 + execution->slot;
    digest = digest * 31 + tn__crc32c(0, execution->bytes, execution->bytes_count);
    atomic_store(&counters->digest, digest);
    assert_true(execution->slot > atomic_load(&counters->slot));
    atomic_store(&counters->slot, execution->slot);
    atomic_fetch_add(&counters->contexts, execution->context != NULL ? 1 : 0);
    assert_false(tn__node_on_loop(counters->node));
    atomic_fetch_add(&counters->executed, 1);
    return TN_EXECUTED;
}

static int execute(void *data, const struct tn_execution *execution)
{
    struct counters *counters = data;
    assert_int_equal(atomic_fetch_add(&counters->at_once, 1), 0);
    uint64_t pause = atomic_load(&counters->pause_ns);
    if (pause > 0) {
        nanosleep(&(struct timespec){0, (long)pause}, NULL);
    }
    int result = apply(counters, execution);
    atomic_fetch_sub(&counters->at_once, 1);
    return result;
}

/* What a checkpoint has of a machine. */
struct saved {
    uint64_t sums[26];
    uint64_t executed;
    uint64_t digest;
    uint64_t slot;
};

static void *pin(void *data, uint32_t group)
{
    const struct counters *counters = data;
    struct saved *saved = calloc(1, sizeof(*saved));
    (void)group;
    assert_non_null(saved);
    for (uint32_t i = 0; i < 26; i++) {
        saved->sums[i] = atomic_load(&counters->sums[i]);
    }
    saved->executed = atomic_load(&counters->executed);
    saved->digest = atomic_load(&counters->digest);
    saved->slot = atomic_load(&counters->slot);
    return saved;
}

static void unpin(void *data, void *pinned)
{
    (void)data;
    free(pinned);
}

static int save(void *data, void *pinned, struct tn_checkpoint *to)
{
    struct counters *counters = data;
    struct saved *saved = pinned != NULL ? pinned : pin(data, 0);
    atomic_fetch_add(&counters->saves, 1);
    int error = atomic_load(&counters->save_error);
    error = error == 0 ? tn_checkpoint_write(to, saved, sizeof(*saved)) : error;
    if (pinned == NULL) {
        free(saved);
    }
    return error;
}

static int load(void *data, uint32_t group, struct tn_checkpoint *from)
{
    struct counters *counters = data;
    struct saved saved;
    size_t count = 0;
    (void)group;
    size_t wanted = atomic_load(&counters->loads_half) ? sizeof(saved) / 2 : sizeof(saved);
    int error = atomic_load(&counters->load_error);
    error = error == 0 ? tn_checkpoint_read(from, &saved, wanted, &count) : error;
    if (error != 0 || count != sizeof(saved)) {
        return error;
    }
    for (uint32_t i = 0; i < 26; i++) {
        atomic_store(&counters->sums[i], saved.sums[i]);
    }
    atomic_store(&counters->executed, saved.executed);
    atomic_store(&counters->digest, saved.digest);
    atomic_store(&counters->slot, saved.slot);
    atomic_fetch_add(&counters->loads, 1);
    return 0;
}

static uint64_t covered(void *data, uint32_t group)
{
    const struct counters *counters = data;
    (void)group;
    return atomic_load(&counters->slot);
}

void group_cluster_make(struct group_cluster *cluster, uint32_t count, enum tn_log_mode mode)
{
    memset(cluster, 0, sizeof(*cluster));
    cluster_make(&cluster->cluster, count, "127.0.0.1");
    if (TN_SLOW_BUILD) { /* no leader shall lose its lease for being slow */
        cluster->cluster.table.options.proposer_ns = 2 * TN_SECOND;
    }
    for (uint32_t i = 0; i < count; i++) {
        cluster->cluster.nodes[i].options.log_segment_bytes = 1 << 20;
        cluster->cluster.nodes[i].options.appliers_count = i;    /* 0: one */
        cluster->cluster.nodes[i].options.log_by_thread = i % 2; /* both ways, at once */
    }
    cluster->options.id = 3;
    cluster->options.mode = mode;
}

void group_cluster_open(struct group_cluster *cluster, uint32_t index)
{
    struct counters *counters = &cluster->counters[index];
    if (!cluster->keeps) {
        memset(counters, 0, sizeof(*counters));
    }
    struct tn_state_machine machine = {.id = GROUP_MACHINE, .data = counters, .execute = execute};
    machine.covered = cluster->keeps ? covered : NULL;
    machine.save = cluster->saves_nothing ? NULL : save;
    machine.load = cluster->saves_nothing ? NULL : load;
    if (index % 2 == 1 && !cluster->saves_nothing) {
        machine.pin = pin;
        machine.unpin = unpin;
    }
    cluster->machine = machine;
    counters->node = cluster->cluster.nodes[index].node;
    struct tn_group_options options = cluster->options;
    options.machines = &machine;
    options.machines_count = 1;
    int error = tn_group_open(cluster->cluster.nodes[index].node, &options, &cluster->groups[index],
                              cluster->why, sizeof(cluster->why));
    if (error != 0) {
        fail_msg("group at node %u: %s: %s", index, tn_err_name(error), cluster->why);
    }
    counters->group = cluster->groups[index];
}

void group_cluster_start(struct group_cluster *cluster, uint32_t index)
{
    cluster_start(&cluster->cluster, index);
    group_cluster_open(cluster, index);
}

void group_cluster_start_all(struct group_cluster *cluster)
{
    for (uint32_t i = 0; i < cluster->cluster.count; i++) {
        group_cluster_start(cluster, i);
    }
}

void group_cluster_stop(struct group_cluster *cluster, uint32_t index)
{
    assert_int_equal(tn_group_close(cluster->groups[index]), 0);
    cluster->groups[index] = NULL;
    cluster_stop(&cluster->cluster, index);
}

void group_cluster_end(struct group_cluster *cluster)
{
    for (uint32_t i = 0; i < cluster->cluster.count; i++) {
        assert_int_equal(tn_group_close(cluster->groups[i]), 0);
    }
    cluster_end(&cluster->cluster);
}

int group_cluster_try(struct group_cluster *cluster, uint32_t index, char key, uint64_t number,
                      const struct tn_propose_options *options, struct tn_proposal_result *result)
{
    static _Thread_local char reply[32];
    struct tn_propose_options own = {0};
    if (options != NULL) {
        own = *options;
    }
    own.machine = GROUP_MACHINE;
    char text[64];
    int length = snprintf(text, sizeof(text), "add %c %llu", key, (unsigned long long)number);
    memset(reply, 0, sizeof(reply));
    return tn_group_propose_wait(cluster->groups[index], text, (size_t)length, &own, reply,
                                 sizeof(reply) - 1, result);
}

uint64_t group_cluster_register(struct group_cluster *cluster, uint32_t index)
{
    const struct tn_propose_options options = {.register_client = 1,
                                               .timeout_ns = CLUSTER_PATIENCE_NS};
    struct tn_proposal_result result;
    tn_time since = 0;
    int error;
    do {
        error = tn_group_propose_wait(cluster->groups[index], NULL, 0, &options, NULL, 0, &result);
    } while ((error == TN_ERROR_NO_QUORUM || error == TN_ERROR_UNKNOWN) &&
             cluster_patience(&since));
    assert_int_equal(error, TN_OK);
    assert_true(result.slot > 0);
    return result.slot;
}

uint64_t group_cluster_add(struct group_cluster *cluster, uint32_t index, char key, uint64_t number)
{
    if (cluster->clients[index] == 0) {
        cluster->clients[index] = group_cluster_register(cluster, index);
    }
    struct tn_proposal_result result;
    /* Under a once-only id, so that a forward that was lost is sent again. */
    struct tn_propose_options options = {
        .timeout_ns = CLUSTER_PATIENCE_NS,
        .client = cluster->clients[index],
        .sequence = ++cluster->sequences[index],
    };
    tn_time since = 0;
    int error;
    do { /* on a slow machine a leader may lose its tenure meanwhile */
        error = group_cluster_try(cluster, index, key, number, &options, &result);
    } while (error == TN_ERROR_NO_QUORUM && cluster_patience(&since));
    if (error != 0) {
        fail_msg("propose at node %u: %s", index, tn_err_name(error));
    }
    assert_true(result.slot > 0);
    return strtoull(result.bytes, NULL, 10);
}

void group_cluster_await_equal(struct group_cluster *cluster, uint64_t least)
{
    tn_time since = 0;
    for (;;) {
        const struct counters *first = NULL;
        bool equal = true;
        for (uint32_t i = 0; i < cluster->cluster.count; i++) {
            const struct counters *counters = &cluster->counters[i];
            if (cluster->groups[i] == NULL) {
                continue;
            }
            first = first == NULL ? counters : first;
            equal = equal && atomic_load(&counters->executed) >= least &&
                    atomic_load(&counters->digest) == atomic_load(&first->digest) &&
                    atomic_load(&counters->executed) == atomic_load(&first->executed);
        }
        if (equal) {
            return;
        }
        if (!cluster_patience(&since)) {
            for (uint32_t i = 0; i < cluster->cluster.count; i++) {
                print_message("# node %u: %llu executed, digest %llx, slot %llu\n", i,
                              (unsigned long long)cluster->counters[i].executed,
                              (unsigned long long)cluster->counters[i].digest,
                              (unsigned long long)cluster->counters[i].slot);
            }
            fail_msg("members did not come to the same state");
        }
    }
}
