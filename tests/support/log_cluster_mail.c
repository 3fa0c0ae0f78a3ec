/* The small cluster of logs: its mail, its time, looking into it, and twins. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/random.h"
#include "paxos/log/log_machine.h"
#include "support/log_cluster.h"

/* ---- Mail ------------------------------------------------------------------------------------ */

static struct cluster_mail take_mail(struct log_cluster *cluster, uint32_t index)
{
    assert_true(index < cluster->mail_count);
    struct cluster_mail mail = cluster->mail[index];
    memmove(&cluster->mail[index], &cluster->mail[index + 1],
            (cluster->mail_count - index - 1) * sizeof(cluster->mail[0]));
    cluster->mail_count--;
    return mail;
}

void cluster_deliver(struct log_cluster *cluster, uint32_t index)
{
    struct cluster_mail mail = take_mail(cluster, index);
    if (((cluster->cut >> mail.from | cluster->cut >> mail.to) & 1U) == 0 &&
        cluster->nodes[mail.to].log != NULL) {
        cluster_give(&cluster->nodes[mail.to], &mail);
    }
    free(mail.entries);
}

void cluster_drop(struct log_cluster *cluster, uint32_t index)
{
    struct cluster_mail mail = take_mail(cluster, index);
    free(mail.entries);
}

void cluster_repeat(struct log_cluster *cluster, uint32_t index)
{
    if (cluster->mail_count == CLUSTER_MAIL_MAX) {
        return;
    }
    struct cluster_mail *copy = &cluster->mail[cluster->mail_count++];
    *copy = cluster->mail[index];
    copy->entries = calloc(copy->message.entries_count + 1, sizeof(struct cluster_entry));
    memcpy(copy->entries, cluster->mail[index].entries,
           copy->message.entries_count * sizeof(struct cluster_entry));
}

void cluster_deliver_all(struct log_cluster *cluster)
{
    for (uint32_t i = 0; i < 100000 && cluster->mail_count > 0; i++) {
        cluster_deliver(cluster, 0);
    }
    assert_int_equal(cluster->mail_count, 0); /* they come to rest */
}

void cluster_drop_all(struct log_cluster *cluster)
{
    while (cluster->mail_count > 0) {
        cluster_drop(cluster, 0);
    }
}

void cluster_forge_entries(struct log_cluster *cluster, uint32_t from, uint32_t to,
                           const struct tn_log_message *message, const struct tn_log_entry *entries)
{
    struct cluster_entry *copies = calloc(message->entries_count + 1, sizeof(*copies));
    for (uint32_t i = 0; i < message->entries_count; i++) {
        copies[i].entry = entries[i];
        copies[i].content =
            entries[i].value.kind == TN_LOG_VALUE_PAYLOAD ? entries[i].value.digest : 0;
    }
    struct cluster_mail mail = {.from = from,
                                .to = to,
                                .restart_word = cluster->nodes[from].options.restart_word,
                                .message = *message,
                                .entries = copies};
    cluster_give(&cluster->nodes[to], &mail);
    free(copies);
}

void cluster_forge(struct log_cluster *cluster, uint32_t from, uint32_t to,
                   const struct tn_log_message *message)
{
    cluster_forge_entries(cluster, from, to, message, NULL);
}

/* ---- Time ------------------------------------------------------------------------------------ */

void cluster_run(struct log_cluster *cluster, tn_time until)
{
    uint32_t idle = 0;
    for (;;) {
        cluster_deliver_all(cluster);
        cluster_writes_done(cluster);
        tn_time next = TN_TIME_NEVER;
        uint32_t who = 0;
        for (uint32_t i = 0; i < cluster->nodes_count; i++) {
            if (cluster->nodes[i].log != NULL && tn_log_deadline(cluster->nodes[i].log) < next) {
                next = tn_log_deadline(cluster->nodes[i].log);
                who = i;
            }
        }
        if (cluster->mail_count > 0) {
            continue;
        }
        if (next > until) {
            break;
        }
        idle = next > cluster->now ? 0 : idle + 1;
        assert_true(idle < 10000); /* work that is left over is done some time */
        cluster->now = next > cluster->now ? next : cluster->now;
        cluster_fire(cluster, who);
    }
    cluster->now = until;
}

/* ---- Looking --------------------------------------------------------------------------------- */

struct tn_log_status log_cluster_status(struct log_cluster *cluster, uint32_t node)
{
    struct tn_log_status status = {0};
    if (cluster->nodes[node].log != NULL) {
        tn_log_status(cluster->nodes[node].log, cluster->now, &status);
    }
    return status;
}

struct tn_log_counters cluster_counters(struct log_cluster *cluster, uint32_t node)
{
    struct tn_log_counters counters = {0};
    tn_log_counters(cluster->nodes[node].log, &counters);
    return counters;
}

uint32_t cluster_count(struct log_cluster *cluster, uint32_t node, enum tn_log_notice_kind kind)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < cluster->nodes[node].notices_count; i++) {
        count += cluster->nodes[node].notices[i].kind == kind;
    }
    return count;
}

const struct tn_log_notice *cluster_last(struct log_cluster *cluster, uint32_t node,
                                         enum tn_log_notice_kind kind)
{
    for (uint32_t i = cluster->nodes[node].notices_count; i > 0; i--) {
        if (cluster->nodes[node].notices[i - 1].kind == kind) {
            return &cluster->nodes[node].notices[i - 1];
        }
    }
    return NULL;
}

uint32_t cluster_find(const struct log_cluster *cluster, enum tn_log_message_kind kind,
                      uint32_t from, uint32_t to)
{
    uint32_t i = 0;
    while (i < cluster->mail_count &&
           (cluster->mail[i].message.kind != kind ||
            (from != CLUSTER_NODES_MAX && cluster->mail[i].from != from) ||
            (to != CLUSTER_NODES_MAX && cluster->mail[i].to != to))) {
        i++;
    }
    return i;
}

uint32_t cluster_mails(const struct log_cluster *cluster, enum tn_log_message_kind kind)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < cluster->mail_count; i++) {
        count += cluster->mail[i].message.kind == kind;
    }
    return count;
}

bool cluster_agrees(struct log_cluster *cluster, uint64_t slots)
{
    for (uint32_t i = 0; i < cluster->nodes_count; i++) {
        if (cluster->nodes[i].log != NULL && (cluster->nodes[i].committed != cluster->committed ||
                                              cluster->nodes[i].committed < slots)) {
            return false;
        }
    }
    return true;
}

uint64_t cluster_random(struct log_cluster *cluster, uint64_t below)
{
    return tn__random_below(&cluster->random, below);
}

/* ---- Twins ------------------------------------------------------------------------------------
 */

static bool same_effects(const struct tn_log_effects *a, const struct tn_log_effects *b)
{
    return memcmp(a, b, offsetof(struct tn_log_effects, records)) == 0 &&
           memcmp(a->records, b->records, a->records_count * sizeof(a->records[0])) == 0 &&
           memcmp(a->messages, b->messages, a->messages_count * sizeof(a->messages[0])) == 0 &&
           memcmp(a->notices, b->notices, a->notices_count * sizeof(a->notices[0])) == 0 &&
           memcmp(a->loads, b->loads, a->loads_count * sizeof(a->loads[0])) == 0 &&
           memcmp(a->forgets, b->forgets, a->forgets_count * sizeof(a->forgets[0])) == 0 &&
           memcmp(a->entries, b->entries, a->entries_count * sizeof(a->entries[0])) == 0;
}

void cluster_step_twins(struct log_cluster *cluster, struct tn_log *log,
                        const struct tn_log_options *options, const struct tn_log_event *event)
{
    size_t bytes = tn_log_size(options);
    struct tn_log *twin = aligned_alloc(64, (bytes + 63) / 64 * 64);
    struct tn_log_effects *effects = calloc(1, sizeof(*effects));
    assert_non_null(twin);
    assert_non_null(effects);
    memcpy(twin, log, bytes);
    memset(cluster->effects, 0, sizeof(*cluster->effects)); /* between the fields too */
    twin->deadline = 0;
    tn_log_step(twin, event, effects);
    tn_log_step(log, event, cluster->effects);
    assert_true(same_effects(cluster->effects, effects));
    assert_true(log->deadline <= twin->deadline); /* a timer too early does no harm */
    free(effects);
    free(twin);
}
