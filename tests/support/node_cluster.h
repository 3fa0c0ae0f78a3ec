/* A cluster of real nodes in one process, on loopback, with data directories of their own: for
 * tests.
 *
 * Every wait is bounded by CLUSTER_PATIENCE_NS, far above what any of them needs: a test fails by
 * it only if what it waits for never comes. */
#ifndef TN_TESTS_NODE_CLUSTER_H
#define TN_TESTS_NODE_CLUSTER_H

#include <pthread.h>

#include <tenure/node.h>

#define CLUSTER_NODES_MAX 5
#define CLUSTER_PATIENCE_NS (60 * TN_SECOND)
/* The lease time, and the interval of renewals. Their difference outlasts a pause of 300 ms. */
#define CLUSTER_PROPOSER_NS (600 * TN_MILLISECOND)
#define CLUSTER_RENEW_NS (100 * TN_MILLISECOND)
#define CLUSTER_LASTING_NS (2 * TN_SECOND)
#define CLUSTER_LOG_BYTES 65536

struct cluster_node {
    struct tn_node *node;
    struct tn_node_options options;
    char name[8];
    char address[64];
    char data_dir[160];
    uint16_t port;
    pthread_mutex_t mutex;
    char log[CLUSTER_LOG_BYTES]; /* all lines, one after the other; under the mutex */
    size_t log_bytes;
    char why[512];
};

struct cluster {
    uint32_t count;
    char directory[128];
    struct tn_node_member members[CLUSTER_NODES_MAX];
    struct tn_node_table table;
    const char *founder; /* of cluster_make_founded(): its address */
    struct cluster_node nodes[CLUSTER_NODES_MAX];
};

/* A cluster of `count` nodes named a, b, c ... on `host` ("127.0.0.1", "[::1]", "localhost"), none
 * started. The options of each may be changed before it is. */
void cluster_make(struct cluster *cluster, uint32_t count, const char *host);

/* Nodes a, b and c, none started: a has founded a cluster, and the others are to join it. */
void cluster_make_founded(struct cluster *cluster);

/* For a test in which no lease may run out: leases last CLUSTER_LASTING_NS.
 * The start takes that long, too (A4). Call it before the nodes start. */
void cluster_lengthen_leases(struct cluster *cluster);

/* Start one, or all; the test fails if it does not start. */
void cluster_start(struct cluster *cluster, uint32_t index);
void cluster_start_all(struct cluster *cluster);

/* Start one that must be refused with this error; `why` then stands in its node. */
void cluster_start_refused(struct cluster *cluster, uint32_t index, int error);

void cluster_stop(struct cluster *cluster, uint32_t index);

/* Remove every file of a stopped node's data directory. */
void cluster_wipe(struct cluster *cluster, uint32_t index);

/* Stop all, remove all. */
void cluster_end(struct cluster *cluster);

/* Wait until the node's log contains the text. */
void cluster_await_log(struct cluster *cluster, uint32_t index, const char *text);
uint32_t cluster_count_log(struct cluster *cluster, uint32_t index, const char *text);

/* Wait until each running node sees `count` members connected. */
void cluster_await_connected(struct cluster *cluster, uint32_t count);

/* Sleep for a moment between two looks; false once patience is over. `since` starts as 0. */
bool cluster_patience(tn_time *since);

/* A port of loopback that nothing listens on at the moment. */
uint16_t cluster_free_port(void);

/* A connected socket to a node's peer port, blocking, with a receive time-out. */
int cluster_connect(const struct cluster *cluster, uint32_t index);

/* Status of one node; the test fails if there is none. */
void cluster_status(struct cluster *cluster, uint32_t index, struct tn_node_status *status);

#endif
