/* Calls each function that takes an extensible struct, for growth.test.py. Each struct ends at a
 * guard page, so the program crashes if the library reads or writes past its end.
 *
 * With INTERFACE it is a program of the last release. With LATER its structs end with a field
 * `later`. */
#define _DEFAULT_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#ifdef INTERFACE
#include INTERFACE
#else
#include <tenure/tenure.h>
#endif

#define SECOND 1000000000ULL
#define PATIENCE (120 * SECOND)
#define EDGE(type, name, count) struct type *name = at_the_edge((count) * sizeof(struct type))
#define MUST(good) ((good) ? (void)0 : fail(__LINE__, #good))

/* REFUSED: the call fails while a field is set that the library lacks.
 * FILLED: the call succeeds, and clears such a field. */
#ifdef LATER
#define REFUSED(at, call) ((at)->later = 1, MUST((call) == TN_ERROR_OLD_LIBRARY), (at)->later = 0)
#define FILLED(at, good) ((at)->later = 1, MUST(good), MUST((at)->later == 0))
#else
#define REFUSED(at, call) (void)0
#define FILLED(at, good) MUST(good)
#endif

static char why[512];

static _Noreturn void fail(int line, const char *text)
{
    printf("line %d: %s; why: %s\n", line, text, why);
    exit(1);
}

static void *at_the_edge(size_t bytes)
{
    size_t half = (size_t)1 << 20;
    char *block = mmap(NULL, 2 * half, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    MUST(block != MAP_FAILED && mprotect(block + half, half, PROT_NONE) == 0);
    return block + half - bytes;
}

static void *memory_of(size_t bytes)
{
    return at_the_edge((bytes + 63) / 64 * 64);
}

static void try_lease_machine(void)
{
    EDGE(tn_lease_options, options, 1);
    EDGE(tn_lease_table_options, table, 1);
    EDGE(tn_lease_status, status, 1);
    EDGE(tn_lease_counters, counters, 1);
    EDGE(tn_lease_view, view, 1);
    *options = (struct tn_lease_options){
        .members = {7}, .members_count = 1, .restart_word = 5, .diskless = 1, .tables_count = 2};
    options->tables[0].names_max = options->tables[1].names_max = 16;
    options->tables[1].proposer_ns = 3 * SECOND;
    REFUSED(options, tn_lease_options_complete(options, why, sizeof(why)));
    REFUSED(&options->tables[1], tn_lease_options_complete(options, why, sizeof(why)));
    MUST(tn_lease_options_complete(options, why, sizeof(why)) == TN_OK);
    MUST(options->tables[1].renew_ns == SECOND);
    *table = options->tables[1];
    MUST(tn_lease_durations_digest(table, 500) != tn_lease_durations_digest(options->tables, 500));
    struct tn_lease *lease = tn_lease_init(memory_of(tn_lease_size(options)), options, SECOND);
    FILLED(status, (tn_lease_status(lease, SECOND, status), status->members[0] == 7));
    counters->ceiling_silences = 1;
    FILLED(counters, (tn_lease_counters(lease, counters), counters->ceiling_silences == 0));
    FILLED(view, tn_lease_who(lease, 1, "n", 1, SECOND, view) == TN_ERROR_NOT_FOUND);
    MUST(view->table == 1 && !tn_lease_next(lease, 1, &(uint32_t){0}, SECOND, view));
}

static void try_log_machine(void)
{
    EDGE(tn_log_options, options, 1);
    EDGE(tn_log_status, status, 1);
    EDGE(tn_log_counters, counters, 1);
    static const struct tn_log_recovered recovered;
    *options = (struct tn_log_options){
        .nodes = {1}, .nodes_count = 1, .group = 9, .window_slots = 8, .restart_word = 5};
    REFUSED(options, tn_log_options_complete(options, why, sizeof(why)));
    MUST(tn_log_options_complete(options, why, sizeof(why)) == TN_OK && options->waiting_max == 32);
    struct tn_log *log = tn_log_init(memory_of(tn_log_size(options)), options, &recovered, SECOND);
    FILLED(status, (tn_log_status(log, SECOND, status), status->window_slots == 8));
    counters->malformed = 1;
    FILLED(counters, (tn_log_counters(log, counters), counters->malformed == 0));
}

static void try_flags(void)
{
    EDGE(tn_node_options, options, 1);
    EDGE(tn_node_table, tables, 2);
    static char *words[] = {"program", "--peers=a=127.0.0.1:1,b=127.0.0.1:2", "--name=b", NULL};
    static char *more[] = {"program", "--lease=3s", "--client-crl=list", NULL};
    tables[1].name = "own";
    *options = (struct tn_node_options){.tables = tables, .tables_count = 2, .data = why};
    REFUSED(options, tn_node_options_parse(options, &(int){3}, words, why, sizeof(why)));
    MUST(tn_node_options_parse(options, &(int){3}, words, why, sizeof(why)) == TN_OK);
    MUST(options->tables == tables && options->data == why && options->members_count == 2);
    MUST(strcmp(options->members[1].peer_address, "127.0.0.1:2") == 0);
    *options = (struct tn_node_options){.tables = tables, .tables_count = 2};
    MUST(tn_node_options_parse(options, &(int){3}, more, why, sizeof(why)) == TN_OK);
    MUST(options->members == NULL && strcmp(options->client_tls.crl_file, "list") == 0);
    MUST(options->tables[0].options.proposer_ns == 3 * SECOND);
    MUST(strcmp(options->tables[1].name, "leader") == 0);
}

static struct tn_node *open_node(void)
{
    EDGE(tn_node_options, options, 1);
    EDGE(tn_node_member, members, 2);
    EDGE(tn_node_table, tables, 2);
    struct tn_node *node = NULL;
    /* A call through a function pointer must pass the same struct sizes. */
    int (*volatile start)(struct tn_node **, const struct tn_node_options *, char *, size_t) =
        tn_node_open;
    members[0] = (struct tn_node_member){.name = "a", .peer_address = "127.0.0.1:1"};
    members[1] = (struct tn_node_member){.name = "no name", .peer_address = "127.0.0.1:2"};
    tables[0] = (struct tn_node_table){.name = "first", .options.proposer_ns = SECOND};
    tables[1] = (struct tn_node_table){.name = "second", .options.proposer_ns = SECOND};
    *options = (struct tn_node_options){.name = "a", .members = members, .members_count = 2};
    options->tables = tables;
    options->tables_count = 2;
    options->data_dir = "data";
    REFUSED(options, start(&node, options, why, sizeof(why)));
    REFUSED(&options->peer_tls, start(&node, options, why, sizeof(why)));
    REFUSED(&options->client_tls, start(&node, options, why, sizeof(why)));
    REFUSED(&members[1], start(&node, options, why, sizeof(why)));
    REFUSED(&tables[1].options, start(&node, options, why, sizeof(why)));
    MUST(start(&node, options, why, sizeof(why)) == TN_ERROR_INVALID && strstr(why, "no name"));
    options->members_count = 0;
    MUST(start(&node, options, why, sizeof(why)) == TN_OK);
    return node;
}

static void try_node(struct tn_node *node)
{
    EDGE(tn_node_lease_options, options, 1);
    EDGE(tn_lease_view, view, 1);
    EDGE(tn_members, members, 1);
    EDGE(tn_node_status, status, 1);
    struct tn_node_lease *lease = NULL;
    REFUSED(options, tn_node_lease_open(node, "second", "n", options, &lease));
    MUST(tn_node_lease_open(node, "second", "n", options, &lease) == TN_OK);
    MUST(tn_node_lease_wait(lease, PATIENCE) == TN_OK);
    FILLED(view, tn_node_who(node, "second", "free", view) == TN_ERROR_NOT_FOUND);
    MUST(view->table == 1);
    FILLED(members, tn_node_members(node, members) == TN_OK && members->closed_group == -1);
    FILLED(status, tn_node_status(node, status) == TN_OK);
    FILLED(&status->members[0], tn_node_status(node, status) == TN_OK);
    MUST(status->lease.members[0] == 1 && status->lease_counters.tenures > 0);
    MUST(status->counters.turns > 0 && status->counters.frames_in == 0);
    MUST(strcmp(status->members[0].name, "a") == 0 && status->members[1].id == 0);
    MUST(strcmp(status->tables[1].name, "second") == 0);
    MUST(status->tables[1].options.proposer_ns == SECOND);
}

static int execute(void *data, const struct tn_execution *execution)
{
    (void)data;
    return tn_execution_reply(execution, &execution->context, sizeof(execution->context));
}

static void ignore(void *data, const struct tn_proposal_result *result)
{
    (void)data;
    (void)result;
}

static void try_group(struct tn_node *node)
{
    EDGE(tn_group_options, options, 1);
    EDGE(tn_state_machine, machines, 2);
    EDGE(tn_propose_options, proposing, 1);
    EDGE(tn_proposal_result, result, 1);
    EDGE(tn_read_result, read_result, 1);
    EDGE(tn_group_status, status, 1);
    struct tn_group *group = NULL;
    struct tn_propose_value value = {"v", 1};
    void *reply = NULL;
    machines[0] = (struct tn_state_machine){.id = 1, .execute = execute};
    machines[1] = (struct tn_state_machine){.id = 2, .execute = execute};
    *options = (struct tn_group_options){
        .id = 9, .mode = TN_LOG_MODE_FREE, .machines = machines, .machines_count = 2};
    *proposing = (struct tn_propose_options){.machine = 2, .timeout_ns = PATIENCE, .context = why};
    REFUSED(options, tn_group_open(node, options, &group, why, sizeof(why)));
    REFUSED(&machines[1], tn_group_open(node, options, &group, why, sizeof(why)));
    MUST(tn_group_open(node, options, &group, why, sizeof(why)) == TN_OK);
    REFUSED(proposing, tn_group_propose(group, "v", 1, proposing, ignore, NULL, NULL));
    REFUSED(proposing, tn_group_propose_batch(group, &value, 1, proposing, ignore, NULL));
    REFUSED(proposing,
            (tn_group_propose_wait(group, "v", 1, proposing, NULL, 0, result), result->error));
    MUST(tn_group_propose(group, "v", 1, proposing, ignore, NULL, NULL) == TN_OK);
    MUST(tn_group_propose_batch(group, &value, 1, proposing, ignore, NULL) == TN_OK);
    MUST(tn_group_propose_wait(group, "v", 1, proposing, &reply, sizeof(reply), result) == TN_OK);
    MUST(reply == why && result->bytes_count == sizeof(reply));
    MUST(tn_group_read_wait(group, TN_READ_LATEST, PATIENCE, read_result) == TN_OK);
    MUST(read_result->slot >= result->slot);
    FILLED(&status->log, tn_group_status(group, status) == TN_OK && status->log.group == 9);
    MUST(status->counters.committed >= 3 && status->log.committed >= result->slot);
    MUST(status->checkpoint_obstacle == TN_CHECKPOINT_NO_SAVE);
}

#ifdef LATER
#define ID(id, name) ID_##name = (id),
enum { TN_GROUP_STRUCTS(ID) TN_NODE_STRUCTS(ID) };

static void on_leader(struct tn_group *group, const struct tn_leader_change *change, void *data)
{
    MUST(group == data && change == NULL); /* the group does not open */
}

static void on_members(struct tn_node *node, const struct tn_members *members, void *data)
{
    MUST(node == data && members == NULL); /* the node does not open */
}

/* The library must refuse callbacks that expect a longer struct than it has, because they would
 * read past its end. */
static void try_longer_structs_of_callbacks(struct tn_node *node)
{
    const uint32_t ids[] = {ID_tn_proposal_result, ID_tn_read_result, ID_tn_leader_change,
                            ID_tn_execution};
    for (size_t i = 0; i < sizeof(ids) / sizeof(ids[0]); i++) {
        struct tn_size sizes[] = {{ids[i], 4096}, TN_GROUP_STRUCTS(TN_SIZE) TN_SIZES_END};
        struct tn_group_options options = {.on_leader = on_leader};
        struct tn_group *group = NULL;
        MUST(tn_group_open_sized(sizes, node, &options, &group, why, sizeof(why)) ==
             TN_ERROR_OLD_LIBRARY);
    }
    MUST(strstr(why, "struct tn_execution") != NULL);
    struct tn_node_options options = {.on_members = on_members};
    MUST(tn_node_open(&node, &options, why, sizeof(why)) == TN_ERROR_OLD_LIBRARY);
}
#endif

int main(void)
{
    try_lease_machine();
    try_log_machine();
    try_flags();
    struct tn_node *node = open_node();
    try_group(node);
    try_node(node);
#ifdef LATER
    try_longer_structs_of_callbacks(node);
#endif
    printf("%s\n", tn_version());
    return tn_node_close(node);
}
