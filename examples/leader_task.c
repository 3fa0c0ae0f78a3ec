/* A task that only the leader does, on the ready-made runtime (tenure/node.h).
 *
 *   leader_task --diskless     a single node without a disk, three rounds
 *   leader_task --name a --peers a=HOST:PORT,b=HOST:PORT,c=HOST:PORT
 *                              one member of a cluster
 *
 * Before each step, the task checks that this member still leads. It sends the fencing token with
 * each write. With a disk, each new leader has a higher token. Without a disk, all tokens are 0. */
#define _GNU_SOURCE
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include <tenure/tenure.h>

#define ROUNDS 3

static struct tn_node *node;
static volatile sig_atomic_t stopping;

static void on_signal(int number)
{
    if (!stopping) {
        stopping = number;
        tn_node_stop(node); /* the lease stays for the current step */
    }
}

static void log_line(enum tn_level level, const char *text, void *data)
{
    (void)data;
    if (level <= TN_LEVEL_WARNING) {
        fprintf(stderr, "leader_task: %s\n", text);
    }
}

/* One small act, much shorter than the lease. A real one passes the token on. */
static void act(unsigned round, uint64_t token)
{
    printf("round %u as the leader, token %llu\n", round, (unsigned long long)token);
    fflush(stdout);
    nanosleep(&(struct timespec){.tv_nsec = 200000000}, NULL);
}

static int run_task(void)
{
    struct tn_node_lease *lease = NULL;
    int error = tn_node_lease_open(node, "leader", "the-task", NULL, &lease);
    unsigned round = 0;
    while (error == TN_OK && round < ROUNDS) {
        error = tn_node_lease_wait(lease, TN_TIME_NEVER);
        uint64_t token = 0;
        while (round < ROUNDS && tn_node_lease_owned(lease, &token, NULL)) {
            act(++round, token);
        }
    }
    tn_node_lease_close(lease); /* releases it: the next leader need not wait */
    return error;
}

int main(int argc, char **argv)
{
    struct tn_node_options options = {.on_log = log_line, .stop_flag = &stopping};
    char why[512];
    if (tn_node_options_parse(&options, &argc, argv, why, sizeof(why)) != TN_OK) {
        fprintf(stderr, "leader_task: %s\n", why);
        return 2;
    }
    if (argc > 1) {
        bool help = strcmp(argv[1], "--help") == 0;
        fprintf(
            help ? stdout : stderr,
            "usage: leader_task [OPTION...]\n\n"
            "Several processes elect a leader, and only the leader does a task.\n"
            "Each leader passes on a fencing token, which is larger than those before it.\n\n%s",
            tn_node_options_help());
        return help ? 0 : 2;
    }
    signal(SIGINT, on_signal);
    signal(SIGTERM, on_signal);
    int error = tn_node_open(&node, &options, why, sizeof(why));
    if (error != TN_OK) {
        fprintf(stderr, "leader_task: %s\n", why);
        return stopping ? 0 : 1;
    }
    error = run_task();
    stopping = 1; /* a later signal must not use the node */
    tn_node_close(node);
    if (error != TN_OK && error != TN_ERROR_CLOSED) {
        fprintf(stderr, "leader_task: %s\n", tn_strerror(error));
        return 1;
    }
    return 0;
}
