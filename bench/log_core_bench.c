/* What a proposal costs in CPU, through the replica: log machines, outbox, frames and payloads:
 * three nodes in one thread, no disk, no sockets, no threads. log_core_bench GROUPS RUN BYTES
 * ROUNDS: each round proposes RUN values of BYTES in each of GROUPS groups at the node that leads.
 *
 * Prints one JSON object: nanoseconds a proposal, summed over the three nodes. Under a tool that
 * counts instructions it tells changes of a few percent apart, which no clock of a shared machine
 * does. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>

#include <tenure/limits.h>

#include "common/base/assert.h"
#include "common/node_base/crc32c.h"
#include "mailbox.h"
#include "node/replica/replica.h"

#define NODES 3U

struct node {
    struct tn__replica *replica;
    uint32_t index;
    struct tn__block *held;            /* by group */
    struct tn__buffer outboxes[NODES]; /* frames under way */
    uint64_t *written;                 /* by group: asked for */
    uint64_t *durable;
    uint64_t committed;
};

static struct node nodes[NODES];
static uint32_t groups_count;
static uint8_t payload_bytes[4096];
static struct tn_log_entry entries[TN_LOG_RUN_MAX];
static tn_time now = TN_SECOND;

static void world_write(void *context, const struct tn_log_record *record,
                        const struct tn_log_entry *written)
{
    struct node *node = context;
    (void)written;
    node->written[record->group] = record->write;
}

static bool world_send(void *context, uint32_t member, enum tn__channel channel,
                       struct tn__buffer *frame)
{
    (void)channel;
    mailbox_put(&((struct node *)context)->outboxes[member], frame);
    return true;
}

static void watch_commit(void *context, uint32_t group, const struct tn_log_entry *committed,
                         uint32_t count)
{
    struct node *node = context;
    (void)group;
    (void)committed;
    node->committed += count;
}

static bool world_read(void *context, uint32_t group, const struct tn_log_load *load)
{
    (void)context;
    (void)group;
    (void)load;
    return false;
}

static void *mapped(size_t bytes)
{
    void *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) {
        perror("log_core_bench: memory");
        exit(1);
    }
    return memory;
}

static uint64_t word_of(uint32_t node)
{
    return 1ULL << 32 | (node + 1);
}

static void make_node(uint32_t index)
{
    struct node *node = &nodes[index];
    static struct tn_node_counters counters;
    struct tn__replica_options replica = {
        .frames = {.cluster_tag = 1,
                   .restart_word = word_of(index),
                   .members = {1, 2, 3},
                   .members_count = NODES,
                   .self = index,
                   .connected = UINT32_MAX,
                   .counters = &counters,
                   .memory = &tn__memory_heap},
        .world = {.context = node, .send = world_send, .write = world_write, .read = world_read},
        .watch = {.context = node, .commit = watch_commit},
        .groups_max = TN_GROUPS_MAX,
    };
    node->index = index;
    node->replica = tn__replica_init(mapped(tn__replica_size(TN_GROUPS_MAX)), &replica);
    node->held = mapped(groups_count * sizeof(*node->held));
    node->written = mapped(groups_count * sizeof(*node->written));
    node->durable = mapped(groups_count * sizeof(*node->durable));
    for (uint32_t group = 0; group < groups_count; group++) {
        struct tn_log_options options = {.nodes = {1, 2, 3},
                                         .nodes_count = NODES,
                                         .self = (uint16_t)index,
                                         .group = group,
                                         .mode = TN_LOG_MODE_FREE,
                                         .window_slots = 4096,
                                         .restart_word = word_of(index)};
        struct tn_log_recovered recovered = {.retained = 1};
        int error = tn_log_options_complete(&options, NULL, 0);
        tn_assert(error == 0);
        struct tn_log *log = tn_log_init(mapped(tn_log_size(&options)), &options, &recovered, now);
        tn__block_list_init(&node->held[group]);
        const struct tn__replica_group_options added = {
            .id = group, .log = log, .held = &node->held[group], .table = -1};
        error = tn__replica_add(node->replica, &added, now, now);
        tn_assert(error == 0);
    }
}

/* All that lies in the box from `from` to `to`, as the node's loop would take it. */
static void deliver(uint32_t from, uint32_t to)
{
    struct tn__buffer *box = &nodes[from].outboxes[to];
    struct tn__frame_expected expected = {0};
    for (size_t at = 0; at < box->length;) {
        struct tn__frame_header header;
        uint32_t length = 0;
        enum tn__frame_fault fault = tn__frame_scan(box->bytes + at, box->length - at, &length);
        tn_assert(fault == TN_FRAME_FAULT_NONE && length > 0);
        fault = tn__frame_open(box->bytes + at, length, &expected, &header);
        tn_assert(fault == TN_FRAME_FAULT_NONE);
        fault = tn__replica_frame(nodes[to].replica, from, box->bytes + at, &header, now, now);
        tn_assert(fault == TN_FRAME_FAULT_NONE);
        at += length;
    }
    box->length = 0;
}

static void sync_disk(struct node *node)
{
    static struct tn__replica_write writes[TN_GROUPS_MAX];
    uint32_t count = 0;
    for (uint32_t group = 0; group < groups_count; group++) {
        if (node->durable[group] < node->written[group]) {
            node->durable[group] = node->written[group];
            writes[count++] = (struct tn__replica_write){group, node->written[group]};
        }
    }
    tn__replica_written(node->replica, writes, count, now, now);
}

/* Until nobody has anything to say. */
static void settle(void)
{
    for (bool busy = true; busy;) {
        busy = false;
        for (uint32_t i = 0; i < NODES; i++) {
            tn__replica_flush(nodes[i].replica);
            sync_disk(&nodes[i]);
            tn__replica_flush(nodes[i].replica);
            for (uint32_t k = 0; k < NODES; k++) {
                if (nodes[i].outboxes[k].length > 0) {
                    busy = true;
                    deliver(i, k);
                }
            }
        }
    }
}

static void propose(uint32_t group, uint64_t number, uint32_t run, uint32_t bytes)
{
    struct tn_log_value value = {.bytes = bytes,
                                 .digest = tn__crc32c(0, payload_bytes, bytes),
                                 .kind = TN_LOG_VALUE_PAYLOAD};
    for (uint32_t i = 0; i < run; i++) {
        entries[i] = (struct tn_log_entry){.value = value};
        entries[i].value.handle = tn__payload_make(&tn__memory_heap, payload_bytes, bytes);
        struct tn__block *block = tn__block_of(entries[i].value.handle);
        tn__block_hold(&nodes[0].held[group], block, 1);
        tn__block_release(block);
    }
    struct tn_log_event event = {.kind = TN_LOG_EVENT_PROPOSE,
                                 .now = now,
                                 .random = now,
                                 .number = number,
                                 .entries = entries,
                                 .entries_count = run};
    tn__replica_log(nodes[0].replica, group, &event);
}

static uint64_t cpu_ns(void)
{
    struct timespec used;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return (uint64_t)used.tv_sec * 1000000000U + (uint64_t)used.tv_nsec;
}

int main(int argc, char **argv)
{
    if (argc != 5) {
        fprintf(stderr, "usage: log_core_bench GROUPS RUN BYTES ROUNDS\n");
        return 2;
    }
    groups_count = (uint32_t)strtoul(argv[1], NULL, 10);
    uint32_t run = (uint32_t)strtoul(argv[2], NULL, 10);
    uint32_t bytes = (uint32_t)strtoul(argv[3], NULL, 10);
    uint32_t rounds = (uint32_t)strtoul(argv[4], NULL, 10);
    if (groups_count < 1 || groups_count > TN_GROUPS_MAX || run < 1 || run > TN_LOG_RUN_MAX ||
        bytes > sizeof(payload_bytes) || rounds < 1) {
        fprintf(stderr, "log_core_bench: a number is out of range\n");
        return 2;
    }
    for (uint32_t i = 0; i < NODES; i++) {
        make_node(i);
    }
    uint64_t number = 1;
    uint64_t began = 0;
    for (uint32_t round = 0; round <= rounds; round++) { /* in the first one they elect */
        began = round == 1 ? cpu_ns() : began;
        for (uint32_t group = 0; group < groups_count; group++) {
            propose(group, number, run, bytes);
        }
        number += run;
        settle();
        now += TN_MILLISECOND;
        for (uint32_t i = 0; i < NODES; i++) {
            (void)tn__replica_log_timers(nodes[i].replica, now, now, TN_GROUPS_MAX);
        }
    }
    double proposals = (double)groups_count * run;
    double taken = (double)(cpu_ns() - began) / rounds / proposals;
    bool all = nodes[0].committed == (uint64_t)(proposals * (rounds + 1));
    printf("{\"groups\": %u, \"run\": %u, \"bytes\": %u, \"ns\": %.1f, \"committed\": %s}\n",
           groups_count, run, bytes, taken, all ? "true" : "false");
    return all ? 0 : 1;
}
