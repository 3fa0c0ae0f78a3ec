/* A bank (tenure/group.h): several processes move money between accounts, none is made or lost. The
 * machine refuses what an account cannot pay. Then a linearizable read adds up all accounts:
 *
 *   P=a=127.0.0.1:7201,b=127.0.0.1:7202,c=127.0.0.1:7203
 *   for i in a b c; do bank --name $i --peers $P --data-dir /tmp/bank-$i & done; wait
 */
#define _GNU_SOURCE
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <tenure/tenure.h>

#define ACCOUNTS 10
#define TOTAL (ACCOUNTS * 100)

struct transfer {
    uint32_t from, to;
    int64_t amount;
};

static int execute(void *data, const struct tn_execution *execution)
{
    int64_t *accounts = data; /* of the applier's thread alone */
    struct transfer transfer;
    bool paid = execution->bytes_count == sizeof(transfer);
    if (paid) {
        memcpy(&transfer, execution->bytes, sizeof(transfer));
        paid = transfer.from < ACCOUNTS && transfer.to < ACCOUNTS && transfer.amount > 0 &&
               accounts[transfer.from] >= transfer.amount;
    }
    if (paid) {
        accounts[transfer.from] -= transfer.amount;
        accounts[transfer.to] += transfer.amount;
    }
    tn_execution_reply(execution, paid ? "paid" : "refused", paid ? 5 : 8);
    return TN_EXECUTED;
}

/* Runs on the applier thread between two executions, so the accounts do not change meanwhile. */
static void audit(void *data, const struct tn_read_result *result)
{
    const int64_t *accounts = data;
    int64_t sum = 0;
    for (uint32_t i = 0; i < ACCOUNTS; i++) {
        sum += accounts[i];
    }
    printf("slot %llu: %lld in all, %s\n", (unsigned long long)result->slot, (long long)sum,
           result->error != TN_OK ? tn_strerror(result->error)
           : sum == TOTAL         ? "right"
                                  : "WRONG");
}

static void transfer_once(struct tn_group *group, int64_t *accounts)
{
    const struct tn_propose_options options = {.machine = 1};
    const uint32_t dice = (uint32_t)random();
    struct transfer transfer = {dice % ACCOUNTS, dice / 16 % ACCOUNTS, dice / 256 % 50 + 1};
    char reply[16] = "";
    int error = tn_group_propose_wait(group, &transfer, sizeof(transfer), &options, reply,
                                      sizeof(reply), NULL);
    printf("%lld from %u to %u: %s\n", (long long)transfer.amount, transfer.from, transfer.to,
           error == TN_OK ? reply : tn_strerror(error));
    tn_group_read(group, TN_READ_LATEST, 0, audit, accounts);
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
    fprintf(
        out,
        "usage: bank [--every MS] [OPTION...]\n\n"
        "Several processes move money between accounts that they share through a replicated log.\n"
        "Whichever of them is killed, no money is made or lost.\n\n%s",
        tn_node_options_help());
    return status;
}

int main(int argc, char **argv)
{
    struct tn_node_options options = {.cluster = "bank", .stop_flag = &stopping};
    char why[512];
    if (tn_node_options_parse(&options, &argc, argv, why, sizeof(why)) != TN_OK) {
        fprintf(stderr, "bank: %s\n", why);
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

    int64_t accounts[ACCOUNTS];
    for (uint32_t i = 0; i < ACCOUNTS; i++) {
        accounts[i] = TOTAL / ACCOUNTS;
    }
    srandom((unsigned)getpid());
    setvbuf(stdout, NULL, _IOLBF, 0);
    struct tn_state_machine machine = {
        .id = 1, .data = accounts, .data_bytes = sizeof(accounts), .execute = execute};
    struct tn_group_options group_options = {.machines = &machine, .machines_count = 1};
    struct tn_group *group = NULL;
    int error = tn_node_open(&node, &options, why, sizeof(why));
    if (error == TN_OK) {
        error = tn_group_open(node, &group_options, &group, why, sizeof(why));
    }
    if (error != TN_OK && !stopping) {
        fprintf(stderr, "bank: %s\n", why);
        return 1;
    }
    while (!stopping) {
        transfer_once(group, accounts);
        usleep((useconds_t)(every_ms * 1000));
    }
    tn_node_close(node); /* closes the group, too */
    return 0;
}
