/* The small cluster of logs; the header tells what it is. */
#include "support/log_cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/numbers.h"
#include "common/base/random.h"
#include "paxos/log/log_leave.h"
#include "paxos/log/log_witness.h"
#include "node/replica/durable/recovery.h"

#define PAYLOADS_MAX 65536U
#define WRITES_MAX 8192U
#define READS_MAX 32768U
#define HELD_MAX 8192U
#define RESTART_RANDOM 77U

/* ---- Payloads -------------------------------------------------------------------------------- */

/* A handle: node, place, generation, so that one of another node or of a freed place is found. */
static uint64_t payload_new(struct cluster_node *node, uint64_t content)
{
    if (content == 0) {
        return 0;
    }
    for (uint32_t k = 0; k < PAYLOADS_MAX; k++) {
        uint32_t i = (node->payloads_count + k) % PAYLOADS_MAX;
        struct cluster_payload *payload = &node->payloads[i];
        if (payload->references == 0) {
            node->payloads_count = i + 1;
            payload->content = content;
            payload->references = 1;
            payload->generation = (payload->generation + 1) & 0xffffff;
            return ((uint64_t)node->index + 1) << 56 | (uint64_t)payload->generation << 32 |
                   (i + 1);
        }
    }
    fail_msg("a leak: all payloads of node %u are in use", node->index);
    return 0;
}

static struct cluster_payload *payload_at(struct cluster_node *node, uint64_t handle)
{
    uint32_t place = (uint32_t)handle - 1;
    assert_int_equal(handle >> 56, node->index + 1);
    assert_true(place < PAYLOADS_MAX);
    struct cluster_payload *payload = &node->payloads[place];
    assert_int_equal((handle >> 32) & 0xffffff, payload->generation);
    assert_true(payload->references > 0);
    return payload;
}

static void payload_release(struct cluster_node *node, uint64_t handle)
{
    if (handle != 0) {
        payload_at(node, handle)->references--;
    }
}

/* Entries as they leave a node: by content. */
static struct cluster_entry *capture(struct cluster_node *node, const struct tn_log_entry *entries,
                                     uint32_t count)
{
    struct cluster_entry *copies = calloc(count + 1, sizeof(*copies));
    for (uint32_t i = 0; i < count; i++) {
        copies[i].entry = entries[i];
        if (entries[i].value.handle != 0) {
            copies[i].content = payload_at(node, entries[i].value.handle)->content;
            assert_int_equal(entries[i].value.digest, (uint32_t)copies[i].content);
        } else {
            assert_true(entries[i].value.kind != TN_LOG_VALUE_PAYLOAD);
        }
        copies[i].entry.value.handle = 0;
    }
    return copies;
}

/* ---- Effects --------------------------------------------------------------------------------- */

static void post(struct log_cluster *cluster, struct cluster_node *node, uint32_t to,
                 const struct tn_log_message *message, const struct cluster_entry *entries)
{
    if (((cluster->cut >> node->index | cluster->cut >> to) & 1U) != 0 ||
        cluster->mail_count == CLUSTER_MAIL_MAX ||
        (cluster->filter != NULL && !cluster->filter(cluster, node->index, to, message))) {
        return;
    }
    struct cluster_mail *mail = &cluster->mail[cluster->mail_count++];
    *mail = (struct cluster_mail){.from = node->index,
                                  .to = to,
                                  .restart_word = node->options.restart_word,
                                  .message = *message};
    mail->message.from = (uint8_t)node->index;
    mail->entries = calloc(message->entries_count + 1, sizeof(*entries));
    memcpy(mail->entries, entries, message->entries_count * sizeof(*entries));
}

static void deliver_own(struct cluster_node *node, const struct tn_log_message *message,
                        const struct cluster_entry *entries);

/* P3, durable before said: what a promise or a vote speaks of is on the disk. */
static void check_durable(const struct cluster_node *node, const struct tn_log_message *message)
{
    const struct cluster_disk *disk = node->disk;
    if (message->kind == TN_LOG_PROMISE) {
        assert_true(tn_log_ballot_compare(disk->promise, message->ballot) >= 0);
    }
    for (uint64_t slot = message->slot;
         message->kind == TN_LOG_ACCEPTED && slot < message->slot_end; slot++) {
        assert_true(tn_log_ballot_compare(disk->promise, message->ballot) >= 0);
        assert_true(slot <= node->committed ||
                    (disk->slots[slot].entry.slot == slot &&
                     tn_log_ballot_compare(disk->slots[slot].entry.ballot, message->ballot) >= 0));
    }
}

static void let_go(struct cluster_node *node, const struct tn_log_message *message,
                   const struct cluster_entry *entries)
{
    struct log_cluster *cluster = node->cluster;
    check_durable(node, message);
    for (uint32_t to = 0; to < cluster->nodes_count; to++) {
        if ((message->to >> to & 1U) != 0 && to != node->index) {
            post(cluster, node, to, message, entries);
        }
    }
    if ((message->to >> node->index & 1U) != 0) {
        deliver_own(node, message, entries);
    }
}

/* A message is held, and let go only after the step: handles become contents at once. */
static void hold(struct cluster_node *node, const struct tn_log_message *message)
{
    struct log_cluster *cluster = node->cluster;
    assert_true(node->held_count < HELD_MAX);
    struct cluster_mail *held = &node->held[node->held_count++];
    *held = (struct cluster_mail){.message = *message};
    held->entries =
        capture(node, cluster->effects->entries + message->entries_first, message->entries_count);
    held->message.entries_first = 0;
}

static void let_go_held(struct cluster_node *node)
{
    for (;;) {
        uint32_t i = 0;
        while (i < node->held_count && node->held[i].message.after > node->written) {
            i++;
        }
        if (i == node->held_count) {
            return;
        }
        struct cluster_mail mail = node->held[i];
        memmove(&node->held[i], &node->held[i + 1],
                (node->held_count - i - 1) * sizeof(node->held[0]));
        node->held_count--;
        let_go(node, &mail.message, mail.entries);
        free(mail.entries);
        if (node->log == NULL) {
            return;
        }
    }
}

static void write_disk(struct cluster_node *node, const struct cluster_write *write)
{
    struct cluster_disk *disk = node->disk;
    const struct tn_log_record *record = &write->record;
    if (record->kind != TN_LOG_RECORD_LEARN) {                                  /* V3 */
        assert_true(tn_log_ballot_compare(record->ballot, disk->promise) >= 0); /* P2 */
        disk->promise = record->ballot;
    }
    for (uint32_t i = 0; i < record->entries_count; i++) {
        uint64_t slot = write->entries[i].entry.slot;
        assert_true(slot >= 1 && slot < CLUSTER_SLOTS_MAX);
        disk->slots[slot] = write->entries[i];
        disk->highest = slot > disk->highest ? slot : disk->highest;
    }
    assert_true(record->committed >= disk->committed);
    uint64_t known = tn__larger(disk->committed, disk->checkpoint.committed);
    for (uint64_t slot = known + 1; slot <= record->committed; slot++) {
        assert_true(disk->slots[slot].entry.slot == slot); /* it says what is durable here */
    }
    disk->committed = record->committed;
    node->stored_most = tn__larger(node->stored_most, record->committed);
    disk->checksum = record->checksum;
    disk->passed = tn__larger(record->passed, disk->passed);
}

static void append(struct cluster_node *node, const struct tn_log_record *record)
{
    assert_true(node->writes_count < WRITES_MAX);
    assert_int_equal(record->write, node->written + node->writes_count + 1);
    struct cluster_write *write = &node->writes[node->writes_count++];
    write->record = *record;
    write->entries = capture(node, node->cluster->effects->entries + record->entries_first,
                             record->entries_count);
    for (uint32_t i = 1; i < record->entries_count; i++) {
        assert_int_equal(write->entries[i].entry.slot, write->entries[0].entry.slot + i);
    }
}

/* P1, P8, and what a proposal may come to. */
static void commit(struct cluster_node *node, const struct tn_log_entry *entry)
{
    struct log_cluster *cluster = node->cluster;
    assert_int_equal(entry->slot, node->committed + 1);
    assert_true(entry->slot < CLUSTER_SLOTS_MAX);
    node->committed = entry->slot;
    struct tn_log_value value = entry->value;
    value.handle = value.handle != 0 ? payload_at(node, value.handle)->content : 0;
    struct tn_log_value *chosen = &cluster->chosen[entry->slot];
    if (chosen->kind == TN_LOG_VALUE_NONE) {
        *chosen = value;
        if (value.handle != 0) {
            assert_int_equal(cluster->slot_of[value.handle], 0); /* once */
            assert_int_equal(cluster->refused[value.handle], 0); /* N4 */
            cluster->slot_of[value.handle] = entry->slot;
        }
    }
    assert_memory_equal(chosen, &value, sizeof(value));
    cluster->committed = entry->slot > cluster->committed ? entry->slot : cluster->committed;
}

static void note_proposals(struct cluster_node *node, const struct tn_log_notice *notice)
{
    for (uint32_t i = 0; i < notice->count; i++) {
        uint64_t number = notice->number + i;
        assert_true(number >= 1 && number <= node->number);
        struct cluster_proposal *proposal = &node->proposals[number];
        assert_int_equal(proposal->fate, CLUSTER_ASKED); /* told once */
        if (notice->kind == TN_LOG_NOTICE_ASSIGNED) {
            proposal->fate = CLUSTER_ASSIGNED;
            proposal->slot = notice->slot + i;
        } else if (notice->kind == TN_LOG_NOTICE_LOST) {
            proposal->fate = CLUSTER_LOST;
        } else {
            proposal->fate = CLUSTER_REFUSED;
            proposal->reason = notice->reason;
            assert_int_equal(node->cluster->slot_of[proposal->content], 0);
            node->cluster->refused[proposal->content] = 1;
        }
    }
}

static void note(struct cluster_node *node, const struct tn_log_notice *notice)
{
    if (node->notices_count < CLUSTER_NOTICES_MAX) {
        node->notices[node->notices_count++] = *notice;
    }
    switch (notice->kind) {
    case TN_LOG_NOTICE_ASSIGNED:
    case TN_LOG_NOTICE_REFUSED:
    case TN_LOG_NOTICE_LOST:
        note_proposals(node, notice);
        break;
    case TN_LOG_NOTICE_READ:
    case TN_LOG_NOTICE_READ_FAILED: {
        assert_true(notice->number >= 1 && notice->number <= node->reads_count);
        struct cluster_read *read = &node->reads[notice->number];
        assert_int_equal(read->done + read->failed, 0);
        read->done = notice->kind == TN_LOG_NOTICE_READ;
        read->failed = notice->kind == TN_LOG_NOTICE_READ_FAILED;
        read->slot = notice->slot;
        assert_true(read->failed || read->slot >= read->floor); /* Q1 */
        break;
    }
    case TN_LOG_NOTICE_CHECKPOINT_NEEDED:
        node->has_position = (node->cluster->witnesses >> node->index & 1U) != 0;
        break;
    default:
        break;
    }
}

/* C2: the store answers for the machine. */
static void load(struct cluster_node *node, const struct tn_log_load *load)
{
    struct tn_log_message message = {
        .kind = TN_LOG_FETCHED, .slot = load->slot, .committed = node->committed};
    struct cluster_entry entries[TN_LOG_RUN_MAX];
    assert_true(load->slot < load->slot_end);
    node->loads++;
    for (uint64_t slot = load->slot; slot < load->slot_end; slot++) {
        /* What it asks for must be durable as it was committed. */
        assert_int_equal(node->disk->slots[slot].entry.slot, slot);
        struct tn_log_value value = node->disk->slots[slot].entry.value;
        value.handle = node->disk->slots[slot].content;
        assert_memory_equal(&value, &node->cluster->chosen[slot], sizeof(value));
        entries[message.entries_count++] = node->disk->slots[slot];
    }
    for (uint32_t to = 0; to < node->cluster->nodes_count; to++) {
        if ((load->to >> to & 1U) != 0) {
            post(node->cluster, node, to, &message, entries);
        }
    }
}

static void carry_out(struct cluster_node *node)
{
    struct log_cluster *cluster = node->cluster;
    struct tn_log_effects *effects = cluster->effects;
    assert_true(effects->entries_count <= TN_LOG_EFFECT_ENTRIES_MAX);
    for (uint32_t i = 0; i < effects->records_count; i++) {
        append(node, &effects->records[i]);
    }
    for (uint32_t i = 0; i < effects->messages_count; i++) {
        assert_true(effects->messages[i].after <= node->written + node->writes_count);
        hold(node, &effects->messages[i]);
    }
    for (uint32_t i = 0; i < effects->commit_count; i++) {
        commit(node, &effects->entries[effects->commit_first + i]);
    }
    for (uint32_t i = 0; i < effects->notices_count; i++) {
        note(node, &effects->notices[i]);
    }
    for (uint32_t i = 0; i < effects->loads_count; i++) {
        load(node, &effects->loads[i]);
    }
    for (uint32_t i = 0; i < effects->forgets_count; i++) {
        payload_release(node, effects->forgets[i]);
    }
}

/* ---- Steps ----------------------------------------------------------------------------------- */

void cluster_step(struct log_cluster *cluster, uint32_t index, struct tn_log_event *event)
{
    struct cluster_node *node = &cluster->nodes[index];
    if (node->log == NULL) {
        return;
    }
    event->now = cluster->now;
    event->random = tn__random_next(&cluster->random);
    cluster->steps++;
    uint64_t committed = node->committed;
    if (cluster->twins) {
        cluster_step_twins(cluster, node->log, &node->options, event);
    } else {
        tn_log_step(node->log, event, cluster->effects);
    }
    carry_out(node);
    tn_log_check(node->log, cluster->now);
    let_go_held(node);
    if (node->log != NULL && node->committed > committed && !cluster->slow_appliers) {
        cluster_apply(cluster, index);
    }
    if (!cluster->slow_disks) {
        while (node->log != NULL && node->writes_count > 0) {
            cluster_write_done(cluster, index);
        }
    }
    if (node->log != NULL && node->has_position && node->writes_count == 0) {
        cluster_store_position(cluster, index);
    }
}

void cluster_give(struct cluster_node *node, const struct cluster_mail *mail)
{
    struct tn_log_entry entries[TN_LOG_RUN_MAX];
    struct tn_log_message message = mail->message;
    assert_true(message.entries_count <= TN_LOG_RUN_MAX);
    for (uint32_t i = 0; i < message.entries_count; i++) {
        entries[i] = mail->entries[i].entry;
        entries[i].value.handle = payload_new(node, mail->entries[i].content);
    }
    message.from = (uint8_t)mail->from;
    message.entries_first = 0;
    struct tn_log_event event = {.kind = TN_LOG_EVENT_MESSAGE,
                                 .from = mail->from,
                                 .restart_word = mail->restart_word,
                                 .message = &message,
                                 .entries = entries,
                                 .entries_count = message.entries_count};
    cluster_step(node->cluster, node->index, &event);
}

static void deliver_own(struct cluster_node *node, const struct tn_log_message *message,
                        const struct cluster_entry *entries)
{
    struct cluster_mail mail = {.from = node->index,
                                .to = node->index,
                                .restart_word = node->options.restart_word,
                                .message = *message,
                                .entries = (struct cluster_entry *)(uintptr_t)entries};
    cluster_give(node, &mail);
}

void cluster_event(struct log_cluster *cluster, uint32_t node, enum tn_log_event_kind kind,
                   uint64_t number)
{
    struct tn_log_event event = {.kind = kind, .number = number, .from = (uint32_t)number};
    cluster_step(cluster, node, &event);
}

void cluster_tenure(struct log_cluster *cluster, uint32_t node, uint64_t token, tn_time deadline)
{
    struct tn_log_event event = {.kind = TN_LOG_EVENT_TENURE, .token = token, .deadline = deadline};
    cluster_step(cluster, node, &event);
}

void cluster_fire(struct log_cluster *cluster, uint32_t node)
{
    cluster_event(cluster, node, TN_LOG_EVENT_TIMER, 0);
}

void cluster_apply(struct log_cluster *cluster, uint32_t index)
{
    struct cluster_node *node = &cluster->nodes[index];
    if (node->committed > node->applied) {
        node->applied = node->committed;
        cluster_event(cluster, index, TN_LOG_EVENT_APPLIED, node->applied);
    }
}

uint64_t cluster_propose(struct log_cluster *cluster, uint32_t index, uint32_t count)
{
    struct cluster_node *node = &cluster->nodes[index];
    struct tn_log_entry entries[TN_LOG_RUN_MAX];
    uint64_t first = node->number + 1;
    assert_true(count >= 1 && count <= TN_LOG_RUN_MAX);
    if (node->log == NULL || node->number + count >= CLUSTER_NUMBERS_MAX ||
        cluster->contents + count >= CLUSTER_SLOTS_MAX) {
        return 0;
    }
    for (uint32_t i = 0; i < count; i++) {
        uint64_t content = ++cluster->contents;
        node->proposals[first + i] = (struct cluster_proposal){.content = content};
        entries[i] = (struct tn_log_entry){.value = {.kind = TN_LOG_VALUE_PAYLOAD,
                                                     .bytes = cluster->value_bytes,
                                                     .digest = (uint32_t)content,
                                                     .handle = payload_new(node, content)}};
    }
    node->number += count;
    struct tn_log_event event = {
        .kind = TN_LOG_EVENT_PROPOSE, .number = first, .entries = entries, .entries_count = count};
    cluster_step(cluster, index, &event);
    return first;
}

uint64_t cluster_propose_configuration(struct log_cluster *cluster, uint32_t index,
                                       const struct tn_log_value *value)
{
    struct cluster_node *node = &cluster->nodes[index];
    struct tn_log_entry entry = {.value = *value};
    entry.value.kind = TN_LOG_VALUE_CONFIGURATION;
    node->number++;
    node->proposals[node->number] = (struct cluster_proposal){0};
    struct tn_log_event event = {.kind = TN_LOG_EVENT_PROPOSE,
                                 .number = node->number,
                                 .entries = &entry,
                                 .entries_count = 1};
    cluster_step(cluster, index, &event);
    return node->number;
}

uint64_t cluster_read(struct log_cluster *cluster, uint32_t index)
{
    struct cluster_node *node = &cluster->nodes[index];
    if (node->log == NULL || node->reads_count + 1 == READS_MAX) {
        return 0;
    }
    uint64_t number = ++node->reads_count;
    node->reads[number] = (struct cluster_read){.floor = cluster->committed};
    cluster_event(cluster, index, TN_LOG_EVENT_READ, number);
    return number;
}

/* ---- Disks ----------------------------------------------------------------------------------- */

void cluster_write_done(struct log_cluster *cluster, uint32_t index)
{
    struct cluster_node *node = &cluster->nodes[index];
    if (node->log == NULL || node->writes_count == 0) {
        return;
    }
    struct cluster_write write = node->writes[0];
    memmove(&node->writes[0], &node->writes[1], (node->writes_count - 1) * sizeof(node->writes[0]));
    node->writes_count--;
    write_disk(node, &write);
    node->written = write.record.write;
    free(write.entries);
    cluster_event(cluster, index, TN_LOG_EVENT_WRITTEN, node->written);
}

void cluster_writes_done(struct log_cluster *cluster)
{
    for (uint32_t i = 0; i < cluster->nodes_count; i++) {
        while (cluster->nodes[i].log != NULL && cluster->nodes[i].writes_count > 0) {
            cluster_write_done(cluster, i);
        }
    }
}

/* ---- Life ------------------------------------------------------------------------------------ */

void cluster_crash(struct log_cluster *cluster, uint32_t index)
{
    struct cluster_node *node = &cluster->nodes[index];
    if (node->log == NULL) {
        return;
    }
    free(node->log);
    node->log = NULL;
    for (uint32_t i = 0; i < node->writes_count; i++) {
        free(node->writes[i].entries);
    }
    for (uint32_t i = 0; i < node->held_count; i++) {
        free(node->held[i].entries);
    }
    node->writes_count = 0;
    node->held_count = 0;
    memset(node->payloads, 0, PAYLOADS_MAX * sizeof(node->payloads[0]));
    node->payloads_count = 0;
}

static int read_disk(void *context, uint32_t key, uint64_t slot, const struct tn_log_entry **entry,
                     const void **bytes)
{
    const struct cluster_node *node = context;
    const struct cluster_entry *found = &node->disk->slots[slot];
    assert_int_equal(key, node->options.group);
    *entry = &found->entry;
    *bytes = &found->content;
    return found->entry.slot == slot ? 0 : TN_ERROR_NOT_FOUND;
}

static uint64_t give_payload(void *context, const void *bytes, uint32_t count)
{
    assert_true(count > 0);
    return payload_new(context, *(const uint64_t *)bytes);
}

static void take_payload(void *context, uint64_t handle)
{
    payload_release(context, handle);
}

static void restore(struct cluster_node *node, const struct tn_log_recovered *recovered)
{
    const struct tn__recovery_group found = {.key = node->options.group,
                                             .highest = node->disk->highest};
    const struct tn__recovery_source source = {.context = node,
                                               .read = read_disk,
                                               .give = give_payload,
                                               .take_back = take_payload,
                                               .serve_from = 1};
    assert_int_equal(tn__recovery_fill(&found, &source, recovered, node->log), 0);
}

void log_cluster_start_unconnected(struct log_cluster *cluster, uint32_t index)
{
    struct cluster_node *node = &cluster->nodes[index];
    char why[200] = "";
    node->starts++;
    node->options.restart_word = node->starts << 32 | RESTART_RANDOM;
    assert_int_equal(tn_log_options_complete(&node->options, why, sizeof(why)), 0);
    size_t bytes = tn_log_size(&node->options);
    void *memory = aligned_alloc(64, (bytes + 63) / 64 * 64);
    memset(memory, 0, bytes);
    struct tn_log_recovered recovered = {.promise = node->disk->promise,
                                         .committed = node->disk->committed,
                                         .checksum = node->disk->checksum,
                                         .applied = node->applied,
                                         .damaged = node->votes_less};
    if (node->disk->checkpoint.committed > recovered.committed) {
        recovered.committed = node->disk->checkpoint.committed;
        recovered.checksum = node->disk->checkpoint.checksum;
    }
    recovered.retained = node->disk->checkpoint.committed + 1;
    cluster_configurations(node, &recovered);
    memcpy(recovered.forwarded, node->forwarded, sizeof(recovered.forwarded));
    memset(node->forwarded, 0, sizeof(node->forwarded));
    node->written = 0;
    node->number = 0;
    node->reads_count = 0;
    node->committed = recovered.committed;
    memset(node->proposals, 0, CLUSTER_NUMBERS_MAX * sizeof(node->proposals[0]));
    memset(node->reads, 0, READS_MAX * sizeof(node->reads[0]));
    node->log = tn_log_init(memory, &node->options, &recovered, cluster->now);
    node->has_position = false;
    if (cluster->recalls) {
        tn__log_use_recalls(node->log);
    }
    tn__log_set_roles(node->log,
                      &(struct tn__log_roles){cluster->witnesses, cluster->leaving, false});
    restore(node, &recovered);
    tn_log_check(node->log, cluster->now);
    cluster_fire(cluster, index);
}

void log_cluster_start(struct log_cluster *cluster, uint32_t index)
{
    log_cluster_start_unconnected(cluster, index);
    for (uint32_t i = 0; i < cluster->nodes_count; i++) {
        if (i != index) {
            log_cluster_connect(cluster, index, i);
        }
    }
}

void log_cluster_connect(struct log_cluster *cluster, uint32_t node, uint32_t to)
{
    if (cluster->nodes[node].log != NULL && cluster->nodes[to].log != NULL) {
        cluster_event(cluster, node, TN_LOG_EVENT_CONNECTED, to);
        cluster_event(cluster, to, TN_LOG_EVENT_CONNECTED, node);
    }
}

static void node_new(struct log_cluster *cluster, uint32_t index, const struct tn_log_options *base)
{
    struct cluster_node *node = &cluster->nodes[index];
    node->cluster = cluster;
    node->index = index;
    node->options = base != NULL ? *base : (struct tn_log_options){.window_slots = 16};
    node->options.nodes_count = cluster->nodes_count;
    for (uint32_t i = 0; i < cluster->nodes_count; i++) {
        node->options.nodes[i] = (tn_node_id)(i + 1);
    }
    node->options.self = (uint16_t)index;
    node->disk = calloc(1, sizeof(*node->disk));
    node->writes = calloc(WRITES_MAX, sizeof(node->writes[0]));
    node->held = calloc(HELD_MAX, sizeof(node->held[0]));
    node->payloads = calloc(PAYLOADS_MAX, sizeof(node->payloads[0]));
    node->proposals = calloc(CLUSTER_NUMBERS_MAX, sizeof(node->proposals[0]));
    node->reads = calloc(READS_MAX, sizeof(node->reads[0]));
}

struct log_cluster *cluster_new(uint32_t count, const struct tn_log_options *base)
{
    return cluster_new_with_witnesses(count, base, 0);
}

struct log_cluster *cluster_new_with_witnesses(uint32_t count, const struct tn_log_options *base,
                                               uint32_t witnesses)
{
    struct log_cluster *cluster = calloc(1, sizeof(*cluster));
    cluster->witnesses = witnesses;
    cluster->nodes_count = count;
    cluster->now = TN_SECOND;
    cluster->value_bytes = 100;
    cluster->random = 1;
    cluster->mail = calloc(CLUSTER_MAIL_MAX, sizeof(cluster->mail[0]));
    cluster->effects = calloc(1, sizeof(*cluster->effects));
    cluster->chosen = calloc(CLUSTER_SLOTS_MAX, sizeof(cluster->chosen[0]));
    cluster->slot_of = calloc(CLUSTER_SLOTS_MAX, sizeof(cluster->slot_of[0]));
    cluster->refused = calloc(CLUSTER_SLOTS_MAX, sizeof(cluster->refused[0]));
    for (uint32_t i = 0; i < count; i++) {
        node_new(cluster, i, base);
    }
    for (uint32_t i = 0; i < count; i++) {
        log_cluster_start(cluster, i);
    }
    cluster_deliver_all(cluster);
    return cluster;
}

bool cluster_keeps_what_it_shows(struct log_cluster *cluster, uint32_t index)
{
    struct cluster_node *node = &cluster->nodes[index];
    uint64_t left = 0;
    uint64_t shown = 0;
    struct tn_log_value value;
    for (uint32_t i = 0; i < PAYLOADS_MAX; i++) {
        left += node->payloads[i].references;
    }
    for (uint64_t slot = 1; slot <= node->committed; slot++) {
        if (tn_log_value(node->log, slot, &value) == 0 && value.handle != 0) {
            assert_int_equal(payload_at(node, value.handle)->references, 1);
            shown++;
        }
    }
    /* What an old leader proposed beyond the log's end may lie there, one value a slot. */
    uint64_t orphans = log_cluster_status(cluster, index).proposed - node->committed;
    return left >= shown && left - shown <= orphans;
}

/* At the end: what is left is at most what a machine can hold. */
static void check_references(struct cluster_node *node)
{
    uint64_t left = 0;
    for (uint32_t i = 0; i < PAYLOADS_MAX; i++) {
        left += node->payloads[i].references;
    }
    assert_true(left <= 2ULL * node->options.retain_slots + 2ULL * node->options.waiting_max);
}

void cluster_free(struct log_cluster *cluster)
{
    for (uint32_t i = 0; i < cluster->nodes_count; i++) {
        struct cluster_node *node = &cluster->nodes[i];
        if (node->log != NULL) {
            check_references(node);
        }
        cluster_crash(cluster, i);
        free(node->disk);
        free(node->writes);
        free(node->held);
        free(node->payloads);
        free(node->proposals);
        free(node->reads);
    }
    cluster_drop_all(cluster);
    free(cluster->mail);
    free(cluster->effects);
    free(cluster->chosen);
    free(cluster->slot_of);
    free(cluster->refused);
    free(cluster);
}

void cluster_use_recalls(struct log_cluster *cluster)
{
    cluster->recalls = true;
    for (uint32_t i = 0; i < cluster->nodes_count; i++) {
        tn__log_use_recalls(cluster->nodes[i].log);
    }
}
