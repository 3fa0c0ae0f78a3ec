/* A cluster of real nodes in one process. See node_cluster.h. */
#define _GNU_SOURCE
#include "support/node_cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include "node/runtime/disk/node_found.h"
#include "common/os/clock.h"
#include "support/free_port.h"
#include "support/temporary.h"

#if defined(__SANITIZE_THREAD__)
#include <dlfcn.h>
#include <sys/syscall.h>

/* libuv closes by syscall(), which the thread sanitizer does not see. It would take the next user
 * of such a descriptor for a race with the former one. */
__attribute__((visibility("default"))) long syscall(long number, ...)
{
    long words[6];
    long (*next)(long, ...);
    va_list list;
    va_start(list, number);
    for (int i = 0; i < 6; i++) {
        words[i] = va_arg(list, long);
    }
    va_end(list);
    *(void **)&next = dlsym(RTLD_NEXT, "syscall");
    return number == SYS_close
               ? close((int)words[0])
               : next(number, words[0], words[1], words[2], words[3], words[4], words[5]);
}

#if __has_include(<liburing.h>)
#include <liburing.h>

/* liburing closes by a system call of its own, which the sanitizer does not see either. */
void io_uring_queue_exit(struct io_uring *ring)
{
    void (*next)(struct io_uring *);
    *(void **)&next = dlsym(RTLD_NEXT, "io_uring_queue_exit");
    close(ring->ring_fd);
    ring->ring_fd = -1;
    next(ring);
}
#endif
#endif

static void on_log(enum tn_level level, const char *text, void *data)
{
    struct cluster_node *node = data;
    pthread_mutex_lock(&node->mutex);
    size_t room = sizeof(node->log) - node->log_bytes;
    int written = snprintf(node->log + node->log_bytes, room, "%d %s\n", (int)level, text);
    if (written > 0 && (size_t)written < room) {
        node->log_bytes += (size_t)written;
    }
    pthread_mutex_unlock(&node->mutex);
    if (getenv("TN_TEST_LOG") != NULL) {
        fprintf(stderr, "%s: %s\n", node->name, text);
    }
}

uint16_t cluster_free_port(void)
{
    uint16_t port = free_port();
    assert_int_not_equal(port, 0);
    return port;
}

void cluster_make(struct cluster *cluster, uint32_t count, const char *host)
{
    memset(cluster, 0, sizeof(*cluster));
    cluster->count = count;
    assert_true(
        test_temporary_folder(cluster->directory, sizeof(cluster->directory), "tenure-node"));
    cluster->table.name = "fast";
    cluster->table.options.proposer_ns = CLUSTER_PROPOSER_NS;
    cluster->table.options.renew_ns = CLUSTER_RENEW_NS;
    for (uint32_t i = 0; i < count; i++) {
        struct cluster_node *node = &cluster->nodes[i];
        node->port = cluster_free_port();
        pthread_mutex_init(&node->mutex, NULL);
        snprintf(node->name, sizeof(node->name), "%c", (char)('a' + (int)i));
        snprintf(node->address, sizeof(node->address), "%s:%u", host, (unsigned)node->port);
        snprintf(node->data_dir, sizeof(node->data_dir), "%s/%c", cluster->directory, *node->name);
        cluster->members[i].name = node->name;
        cluster->members[i].peer_address = node->address;
        node->options.name = node->name;
        node->options.members = cluster->members;
        node->options.members_count = count;
        node->options.tables = &cluster->table;
        node->options.tables_count = 1;
        node->options.bootstrap = 1;
        node->options.data_dir = node->data_dir;
        node->options.on_log = on_log;
        node->options.data = node;
    }
}

void cluster_make_founded(struct cluster *cluster)
{
    cluster_make(cluster, 3, "127.0.0.1");
    struct cluster_node *first = &cluster->nodes[0];
    assert_int_equal(tn__node_found("a", NULL, first->data_dir, first->why, sizeof(first->why)), 0);
    cluster->founder = first->address;
    for (uint32_t i = 0; i < 3; i++) {
        struct tn_node_options *options = &cluster->nodes[i].options;
        options->members = NULL;
        options->members_count = 0;
        options->bootstrap = 0;
        options->listen_peer = cluster->nodes[i].address;
        options->join = i > 0 ? &cluster->founder : NULL;
        options->join_count = i > 0 ? 1 : 0;
    }
}

void cluster_lengthen_leases(struct cluster *cluster)
{
    cluster->table.options.proposer_ns = CLUSTER_LASTING_NS;
}

void cluster_start(struct cluster *cluster, uint32_t index)
{
    struct cluster_node *node = &cluster->nodes[index];
    int error = tn_node_open(&node->node, &node->options, node->why, sizeof(node->why));
    if (error != 0) {
        fail_msg("node %s: %s: %s", node->name, tn_err_name(error), node->why);
    }
}

void cluster_start_all(struct cluster *cluster)
{
    for (uint32_t i = 0; i < cluster->count; i++) {
        cluster_start(cluster, i);
    }
}

void cluster_start_refused(struct cluster *cluster, uint32_t index, int error)
{
    struct cluster_node *node = &cluster->nodes[index];
    int got = tn_node_open(&node->node, &node->options, node->why, sizeof(node->why));
    if (got != error) {
        fail_msg("%s instead of %s: %s", tn_err_name(got), tn_err_name(error), node->why);
    }
    assert_null(node->node);
    assert_string_not_equal(node->why, "");
    printf("# %s: %s\n", tn_err_name(error), node->why);
}

void cluster_stop(struct cluster *cluster, uint32_t index)
{
    struct cluster_node *node = &cluster->nodes[index];
    assert_int_equal(tn_node_close(node->node), 0);
    node->node = NULL;
}

void cluster_wipe(struct cluster *cluster, uint32_t index)
{
    char command[300];
    /* In a process of its own: the thread sanitizer does not see libuv close its files, and takes a
     * number that is used again for a race. */
    snprintf(command, sizeof(command), "rm -rf '%s'/*", cluster->nodes[index].data_dir);
    assert_int_equal(system(command), 0);
}

void cluster_end(struct cluster *cluster)
{
    for (uint32_t i = 0; i < cluster->count; i++) {
        cluster_stop(cluster, i);
        cluster_wipe(cluster, i);
        rmdir(cluster->nodes[i].data_dir);
        pthread_mutex_destroy(&cluster->nodes[i].mutex);
    }
    rmdir(cluster->directory);
}

bool cluster_patience(tn_time *since)
{
    tn_time now = tn__clock_awake();
    if (*since == 0) {
        *since = now;
    }
    struct timespec moment = {.tv_nsec = 5 * 1000 * 1000};
    nanosleep(&moment, NULL);
    return now - *since < CLUSTER_PATIENCE_NS;
}

uint32_t cluster_count_log(struct cluster *cluster, uint32_t index, const char *text)
{
    struct cluster_node *node = &cluster->nodes[index];
    uint32_t count = 0;
    pthread_mutex_lock(&node->mutex);
    for (const char *at = strstr(node->log, text); at != NULL; at = strstr(at + 1, text)) {
        count += 1;
    }
    pthread_mutex_unlock(&node->mutex);
    return count;
}

void cluster_await_log(struct cluster *cluster, uint32_t index, const char *text)
{
    tn_time since = 0;
    while (cluster_count_log(cluster, index, text) == 0) {
        if (!cluster_patience(&since)) {
            (void)fputs(cluster->nodes[index].log, stderr); /* fail_msg() cuts a long text */
            fail_msg("node %s never said \"%s\"", cluster->nodes[index].name, text);
        }
    }
}

void cluster_status(struct cluster *cluster, uint32_t index, struct tn_node_status *status)
{
    assert_int_equal(tn_node_status(cluster->nodes[index].node, status), 0);
}

void cluster_await_connected(struct cluster *cluster, uint32_t count)
{
    static struct tn_node_status status;
    for (uint32_t i = 0; i < cluster->count; i++) {
        tn_time since = 0;
        while (cluster->nodes[i].node != NULL) {
            cluster_status(cluster, i, &status);
            if (status.connected_count == count) {
                break;
            }
            if (!cluster_patience(&since)) {
                fail_msg("node %s sees %u members connected, not %u", cluster->nodes[i].name,
                         status.connected_count, count);
            }
        }
    }
}

int cluster_connect(const struct cluster *cluster, uint32_t index)
{
    int file = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_true(file >= 0);
    struct sockaddr_in address = {.sin_family = AF_INET};
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(cluster->nodes[index].port);
    struct timeval limit = {.tv_sec = 30};
    assert_int_equal(setsockopt(file, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)), 0);
    assert_int_equal(connect(file, (struct sockaddr *)&address, sizeof(address)), 0);
    return file;
}
