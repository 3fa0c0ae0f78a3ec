/* A filter for log_cluster.h. It records what one member sends, and loses messages by their kind
 * and receiver. */
#ifndef TN_TESTS_LOG_TAP_H
#define TN_TESTS_LOG_TAP_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "support/log_cluster.h"

#define MS TN_MILLISECOND
#define FAR (3600 * TN_SECOND)
#define LOG(node) (cluster->nodes[node].log)
#define KIND(name) (1U << TN_LOG_##name)
#define TAP_TIMES_MAX 16U

struct log_tap {
    uint32_t from;                     /* the sender whose messages are recorded */
    tn_member_set to;                  /* the receivers whose messages are recorded */
    uint32_t loses[CLUSTER_NODES_MAX]; /* by receiver: KIND()s that it gets from no member */
    tn_time since;
    uint32_t count[TN_LOG_MESSAGE_KINDS_END];
    tn_time sent_ms[TN_LOG_MESSAGE_KINDS_END][TAP_TIMES_MAX]; /* of the first ones, from `since` */
    struct tn_log_message last[TN_LOG_MESSAGE_KINDS_END];
};

static inline bool tap_filter(struct log_cluster *cluster, uint32_t from, uint32_t to,
                              const struct tn_log_message *message)
{
    struct log_tap *tap = cluster->filter_data;
    if (from == tap->from && (tap->to >> to & 1U) != 0) {
        uint32_t index = tap->count[message->kind]++;
        if (index < TAP_TIMES_MAX) {
            tap->sent_ms[message->kind][index] = (cluster->now - tap->since) / MS;
        }
        tap->last[message->kind] = *message;
    }
    return (tap->loses[to] >> message->kind & 1U) == 0;
}

static inline void tap_begin(struct log_cluster *cluster, struct log_tap *tap)
{
    tap->since = cluster->now;
    cluster->filter = tap_filter;
    cluster->filter_data = tap;
}

/* Messages of this kind were sent at these milliseconds, and at no others. */
#define assert_sent_at(tap, kind, ...)                                                             \
    do {                                                                                           \
        const tn_time wanted_[] = {__VA_ARGS__};                                                   \
        for (size_t i_ = 0; i_ < sizeof(wanted_) / sizeof(wanted_[0]); i_++) {                     \
            assert_int_equal((tap).sent_ms[kind][i_], wanted_[i_]);                                \
        }                                                                                          \
        assert_int_equal((tap).count[kind], sizeof(wanted_) / sizeof(wanted_[0]));                 \
    } while (0)

static inline void cluster_pass(struct log_cluster *cluster, tn_time span)
{
    cluster_run(cluster, cluster->now + span);
}

/* Member 0 has just begun to lead, under token 1. `base` is as for cluster_new(). */
static inline struct log_cluster *cluster_led(uint32_t count, const struct tn_log_options *base)
{
    struct log_cluster *cluster = cluster_new(count, base);
    cluster_tenure(cluster, 0, 1, FAR);
    cluster_pass(cluster, 0);
    return cluster;
}

/* Member 0 leads a free group of three, and has just committed slot 1. */
static inline struct log_cluster *cluster_led_freely(void)
{
    struct log_cluster *cluster =
        cluster_new(3, &(struct tn_log_options){.mode = TN_LOG_MODE_FREE, .window_slots = 16});
    cluster_propose(cluster, 0, 1);
    cluster_pass(cluster, 0);
    assert_int_equal(cluster->committed, 1);
    return cluster;
}

/* A ballot of the member's present process. */
static inline struct tn_log_ballot cluster_ballot(const struct log_cluster *cluster, uint32_t node,
                                                  uint64_t token)
{
    return (struct tn_log_ballot){.token = token,
                                  .attempt = 1,
                                  .mode_number = 1,
                                  .node = (tn_node_id)(node + 1),
                                  .restart_word = cluster->nodes[node].options.restart_word};
}

#endif
