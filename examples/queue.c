/* A work queue (tenure/group.h). Every second, each process adds a job and takes one. Each job goes
 * to one process only, in the order in which the jobs were added:
 *
 *   P=a=127.0.0.1:7301,b=127.0.0.1:7302,c=127.0.0.1:7303
 *   for i in a b c; do queue --name $i --peers $P --data-dir /tmp/q-$i & done; wait */
#define _GNU_SOURCE
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <tenure/tenure.h>

#define JOBS_MAX 1024U

struct queue {
    char jobs[JOBS_MAX][32]; /* of the applier's thread alone */
    uint64_t put, taken;
};

/* "+TEXT" puts a job in, "-" takes the oldest one out. */
static int execute(void *data, const struct tn_execution *execution)
{
    struct queue *queue = data;
    const char *bytes = execution->bytes;
    size_t count = execution->bytes_count;
    if (count >= 1 && count <= 32 && bytes[0] == '+' && queue->put - queue->taken < JOBS_MAX) {
        char *job = queue->jobs[queue->put++ % JOBS_MAX];
        memset(job, 0, sizeof(queue->jobs[0]));
        memcpy(job, bytes + 1, count - 1);
        tn_execution_reply(execution, "put", 4);
    } else if (count == 1 && bytes[0] == '-' && queue->taken < queue->put) {
        const char *job = queue->jobs[queue->taken++ % JOBS_MAX];
        tn_execution_reply(execution, job, strlen(job) + 1);
    } else {
        tn_execution_reply(execution, "", 1); /* empty, or full, or not understood */
    }
    return TN_EXECUTED;
}

static int ask(struct tn_group *group, const char *text, char *reply, size_t reply_bytes)
{
    const struct tn_propose_options options = {.machine = 1};
    int error =
        tn_group_propose_wait(group, text, strlen(text), &options, reply, reply_bytes, NULL);
    if (error != TN_OK) {
        printf("%s: %s\n", text, tn_strerror(error));
    }
    return error;
}

static void put_and_take(struct tn_group *group)
{
    static unsigned number;
    char job[32], reply[32] = "";
    snprintf(job, sizeof(job), "+job %u of %ld", ++number, (long)getpid());
    ask(group, job, reply, sizeof(reply));
    if (ask(group, "-", reply, sizeof(reply)) == TN_OK && reply[0] != '\0') {
        printf("took %s\n", reply);
    }
    fflush(stdout);
}

static struct tn_node *node;
static volatile sig_atomic_t stopping;

static void on_signal(int number)
{
    if (!stopping) {
        stopping = number;
        tn_node_stop(node); /* ends all waits */
    }
}

static int usage(FILE *out, int status)
{
    fprintf(out,
            "usage: queue [--every MS] [OPTION...]\n\n"
            "Several processes put jobs into a queue that they share through a replicated log.\n"
            "Each job is given to one process only, in the order in which the jobs came.\n\n%s",
            tn_node_options_help());
    return status;
}

int main(int argc, char **argv)
{
    struct tn_node_options options = {.cluster = "queue", .stop_flag = &stopping};
    char why[512];
    if (tn_node_options_parse(&options, &argc, argv, why, sizeof(why)) != TN_OK) {
        fprintf(stderr, "queue: %s\n", why);
        return 2;
    }
    /* What is left in argv are the flags of this program. */
    unsigned long every_ms = 1000;
    if (argc == 3 && strcmp(argv[1], "--every") == 0) {
        every_ms = strtoul(argv[2], NULL, 10);
    } else if (argc > 1) {
        bool help = strcmp(argv[1], "--help") == 0;
        return usage(help ? stdout : stderr, help ? 0 : 2);
    }
    signal(SIGINT, on_signal);
    signal(SIGTERM, on_signal);

    static struct queue queue;
    struct tn_state_machine machine = {
        .id = 1, .data = &queue, .data_bytes = sizeof(queue), .execute = execute};
    struct tn_group_options group_options = {.machines = &machine, .machines_count = 1};
    struct tn_group *group = NULL;
    int error = tn_node_open(&node, &options, why, sizeof(why));
    if (error == TN_OK) {
        error = tn_group_open(node, &group_options, &group, why, sizeof(why));
    }
    if (error != TN_OK && !stopping) {
        fprintf(stderr, "queue: %s\n", why);
        return 1;
    }
    while (!stopping) {
        put_and_take(group);
        usleep((useconds_t)(every_ms * 1000));
    }
    tn_node_close(node); /* closes the group, too */
    return 0;
}
