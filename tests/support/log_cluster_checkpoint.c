/* Checkpoints of the small cluster of logs: all members have the same, so any of them can be made
 * of what was chosen. */
#include "support/log_cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "paxos/log/log_configuration.h"
#include "paxos/log/log_witness.h"

void cluster_configurations(const struct cluster_node *node, struct tn_log_recovered *recovered)
{
    struct tn_log_configurations *configurations = &recovered->configurations;
    struct tn_log_options founded = node->options; /* G7: the group keeps its founder's window */
    founded.window_slots = node->cluster->nodes[0].options.window_slots;
    tn__log_configurations_begin(configurations, &founded);
    for (uint64_t slot = 1; slot <= recovered->committed; slot++) {
        const struct tn_log_value *value = &node->cluster->chosen[slot];
        if (value->kind == TN_LOG_VALUE_CONFIGURATION) {
            tn_maybe(tn__log_configuration_learn(configurations, slot, value));
        }
    }
    tn__log_configuration_trim(configurations, recovered->committed + 1);
}

void cluster_load(struct log_cluster *cluster, uint32_t index, uint64_t slot)
{
    struct cluster_node *node = &cluster->nodes[index];
    struct cluster_disk *disk = node->disk;
    struct tn_log_recovered found = {.committed = slot};
    assert_true((slot > node->applied || slot > node->committed) && slot <= cluster->committed);
    for (uint64_t i = 1; i <= slot; i++) {
        found.checksum = tn_log_checksum(found.checksum, i, &cluster->chosen[i]);
        if (slot > node->committed) {
            disk->slots[i] = (struct cluster_entry){0};
        }
    }
    cluster_configurations(node, &found);
    if (slot > node->committed) {
        disk->checkpoint = found;
        node->stored_most = tn__larger(node->stored_most, slot);
        node->committed = slot;
    }
    node->applied = slot > node->applied ? slot : node->applied;
    struct tn_log_event event = {.kind = TN_LOG_EVENT_CHECKPOINT, .recovered = &found};
    cluster_step(cluster, index, &event);
}

/* ---- Witnesses ------------------------------------------------------------------------------- */

void cluster_set_leaving(struct log_cluster *cluster, uint32_t leaving)
{
    cluster->leaving = leaving;
    for (uint32_t i = 0; i < cluster->nodes_count; i++) {
        if (cluster->nodes[i].log != NULL) {
            tn__log_set_roles(cluster->nodes[i].log,
                              &(struct tn__log_roles){cluster->witnesses, leaving, false});
        }
    }
}

/* X3, X5: each member that is said to have the position has had it on its disk. It may have lost it
 * since. */
static void judge_holders(const struct log_cluster *cluster,
                          const struct tn__log_position *position)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < cluster->nodes_count; i++) {
        if ((position->holders >> i & 1U) != 0) {
            assert_int_equal(cluster->witnesses >> i & 1U, 0);
            assert_true(cluster->nodes[i].stored_most >= position->slot);
            count++;
        }
    }
    assert_true(count >= (position->is_safe != 0 ? 2U : 1U));
}

void cluster_store_position(struct log_cluster *cluster, uint32_t index)
{
    struct cluster_node *node = &cluster->nodes[index];
    const struct tn__log_position position = *tn__log_position(node->log);
    struct tn_log_recovered found = {.committed = position.slot};
    node->has_position = false;
    if (position.slot < log_cluster_status(cluster, index).retained) {
        return;
    }
    assert_true(position.slot <= cluster->committed);
    for (uint64_t i = 1; i <= position.slot; i++) {
        found.checksum = tn_log_checksum(found.checksum, i, &cluster->chosen[i]);
        node->disk->slots[i] = (struct cluster_entry){0};
    }
    cluster_configurations(node, &found);
    assert_int_equal(position.checksum, found.checksum);
    assert_memory_equal(&position.configurations, &found.configurations,
                        sizeof(found.configurations));
    judge_holders(cluster, &position);
    node->disk->checkpoint = found;
    node->committed = tn__larger(node->committed, position.slot);
    node->applied = tn__larger(node->applied, position.slot);
    cluster_step(cluster, index,
                 &(struct tn_log_event){.kind = TN_LOG_EVENT_CHECKPOINT, .recovered = &found});
    cluster_event(cluster, index, TN_LOG_EVENT_RETAIN, position.slot + 1);
}
