/* A program with groups, which compiles against each release. stored.py gives it commands.
 *
 * Usage: release_groups DATA_DIR NAME [NAME ADDRESS]...
 *
 * Group 0 is leased and group 1 is free. The state of each is a text with the slot and the bytes of
 * all its values. Each line of input gets one line of output:
 *
 *   propose GROUP TEXT CLIENT SEQUENCE   the slot, whether the request was repeated, and the reply
 *   register GROUP                       the same, and the slot is the client's id; or "chosen"
 *   checkpoint GROUP                     ok
 *   read GROUP                           the state
 *
 * Group 2 has members of its own, and keeps its state in the file DATA_DIR.state:
 *
 *   open 2 MEMBERS                       ok; founds the group on these members, unless it exists
 *   add 2 MEMBERS                        ok
 *   members 2                            their names
 *
 * A command that fails gets "error", with the reason. The variable WINDOW_SLOTS sets the window of
 * groups 0 and 1. */
#define _GNU_SOURCE
#include <errno.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <tenure/tenure.h>

/* Release c710730 lacks this macro, and has neither checkpoints nor client registration. */
#ifdef TN_GROUP_LEASE_PREFIX
#define HAS_CHECKPOINTS 1
#else
#define HAS_CHECKPOINTS 0
#endif

/* Placed groups and state in files came with feature level 3. */
#if defined(TN_FEATURE_LEVEL) && TN_FEATURE_LEVEL >= 3
#define HAS_PLACED_GROUPS 1
#else
#define HAS_PLACED_GROUPS 0
#endif

enum { PLACED_GROUP = 2, GROUPS_COUNT = 3, MACHINE = 1, STATE_BYTES = 4096, WORDS_MAX = 5 };
#define PATIENCE_NS 100000000000ULL

static char states[GROUPS_COUNT][STATE_BYTES];

static int execute(void *data, const struct tn_execution *execution)
{
    char *state = data;
    size_t used = strlen(state);
    (void)snprintf(state + used, STATE_BYTES - used, "%" PRIu64 "=%.*s ", execution->slot,
                   (int)execution->bytes_count, (const char *)execution->bytes);
    tn_execution_reply(execution, state + used, strlen(state + used));
    return TN_EXECUTED;
}

#if HAS_PLACED_GROUPS
static char state_path[256];

static int read_state(void)
{
    FILE *file = fopen(state_path, "r");
    if (file == NULL) {
        return errno == ENOENT ? TN_OK : TN_ERROR_IO;
    }
    char *state = states[PLACED_GROUP];
    state[fread(state, 1, STATE_BYTES - 1, file)] = '\0';
    return fclose(file) == 0 ? TN_OK : TN_ERROR_IO;
}

/* The state only grows, so the bytes of a pinned file stay. Only processes crash here: no fsync. */
static int execute_in_file(void *data, const struct tn_execution *execution)
{
    const char *added = (const char *)data + strlen(data);
    int result = execute(data, execution);
    FILE *file = fopen(state_path, "a");
    if (file == NULL || fputs(added, file) < 0 || fclose(file) != 0) {
        abort();
    }
    return result;
}

static uint64_t covered(void *data, uint32_t group)
{
    (void)group;
    uint64_t slot = 0;
    for (const char *word = data; *word != '\0'; word = strchr(word, ' ') + 1) {
        slot = strtoull(word, NULL, 10);
    }
    return slot;
}

static int pin_files(void *data, uint32_t group, struct tn_files *files)
{
    (void)data;
    (void)group;
    return tn_files_add(files, "state", state_path);
}

static int load_files(void *data, uint32_t group, const char *directory)
{
    (void)data;
    (void)group;
    char path[512];
    (void)snprintf(path, sizeof(path), "%s/state", directory);
    return rename(path, state_path) == 0 ? read_state() : TN_ERROR_IO;
}

static int open_placed(struct tn_node *node, const char *members, struct tn_group **group)
{
    struct tn_state_machine machine = {.id = MACHINE,
                                       .data = states[PLACED_GROUP],
                                       .execute = execute_in_file,
                                       .covered = covered,
                                       .pin_files = pin_files,
                                       .load_files = load_files};
    struct tn_group_options options = {
        .id = PLACED_GROUP, .machines = &machine, .machines_count = 1, .members = members};
    int error = read_state();
    return error != TN_OK ? error : tn_group_open(node, &options, group, NULL, 0);
}

static int print_members(struct tn_node *node)
{
    struct tn_group_members members;
    int error = tn_node_group_members(node, PLACED_GROUP, &members);
    for (uint32_t i = 0; error == TN_OK && i < members.count; i++) {
        printf("%s%c", members.list[i].name, i + 1 < members.count ? ' ' : '\n');
    }
    return error;
}
#endif

static int propose(struct tn_group *group, const char *text, struct tn_propose_options options)
{
    char reply[64] = "";
    struct tn_proposal_result result;
    options.timeout_ns = PATIENCE_NS;
    int error = tn_group_propose_wait(group, text, strlen(text), &options, reply, sizeof(reply) - 1,
                                      &result);
    if (error == TN_OK) {
        printf("%" PRIu64 " %u %s\n", result.slot, (unsigned)result.repeated, reply);
    }
    return error;
}

static int obey(struct tn_group *group, char *const *words, size_t count)
{
    if (strcmp(words[0], "propose") == 0 && count == WORDS_MAX) {
        return propose(group, words[2],
                       (struct tn_propose_options){.machine = MACHINE,
                                                   .client = strtoull(words[3], NULL, 10),
                                                   .sequence = strtoull(words[4], NULL, 10)});
    }
    int error = TN_ERROR_INVALID;
    const char *answer = "ok";
    if (strcmp(words[0], "read") == 0) { /* no value is proposed meanwhile */
        struct tn_read_result result;
        error = tn_group_read_wait(group, TN_READ_LATEST, PATIENCE_NS, &result);
        answer = states[tn_group_id(group)];
    }
#if HAS_CHECKPOINTS
    if (strcmp(words[0], "register") == 0) {
        return propose(group, "", (struct tn_propose_options){.register_client = 1});
    }
    if (strcmp(words[0], "checkpoint") == 0) {
        error = tn_group_checkpoint(group, PATIENCE_NS);
    }
#else
    if (strcmp(words[0], "register") == 0) { /* the program chooses its ids */
        error = TN_OK;
        answer = "chosen";
    }
#endif
    if (error == TN_OK) {
        puts(answer);
    }
    return error;
}

static int dispatch(struct tn_node *node, struct tn_group **group, char *const *words, size_t count)
{
#if HAS_PLACED_GROUPS
    if (strcmp(words[0], "members") == 0) {
        return print_members(node);
    }
    bool opens = strcmp(words[0], "open") == 0;
    if (count > 2 && (opens || strcmp(words[0], "add") == 0)) {
        int error =
            opens ? open_placed(node, words[2], group)
                  : tn_node_group_change(node, PLACED_GROUP, words[2], NULL, PATIENCE_NS, NULL, 0);
        if (error == TN_OK) {
            puts("ok");
        }
        return error;
    }
#else
    (void)node;
#endif
    return *group != NULL ? obey(*group, words, count) : TN_ERROR_INVALID;
}

static void serve(struct tn_node *node, struct tn_group **groups)
{
    char line[256];
    while (fgets(line, sizeof(line), stdin) != NULL) {
        char *words[WORDS_MAX];
        size_t count = 0;
        for (char *rest = line; rest != NULL && count < WORDS_MAX;) {
            words[count++] = strsep(&rest, " \n");
        }
        size_t id = count >= 2 ? strtoul(words[1], NULL, 10) : GROUPS_COUNT;
        int error =
            id < GROUPS_COUNT ? dispatch(node, &groups[id], words, count) : TN_ERROR_INVALID;
        if (error != TN_OK) {
            printf("error %s\n", tn_strerror(error));
        }
        (void)fflush(stdout);
    }
}

int main(int argc, char **argv)
{
    if (argc < 3 || argc % 2 == 0 || argc > 3 + 2 * (int)TN_MEMBERS_MAX) {
        (void)fputs("Usage: release_groups DATA_DIR NAME [NAME ADDRESS]...\n", stderr);
        return 2;
    }
    struct tn_node_member members[TN_MEMBERS_MAX];
    struct tn_node_options options = {.data_dir = argv[1], .name = argv[2], .bootstrap = 1};
    for (int i = 3; i < argc; i += 2) {
        members[options.members_count++] =
            (struct tn_node_member){.name = argv[i], .peer_address = argv[i + 1]};
        options.members = members;
    }
#if HAS_PLACED_GROUPS
    (void)snprintf(state_path, sizeof(state_path), "%s.state", argv[1]);
#endif
    struct tn_node *node = NULL;
    struct tn_group *groups[GROUPS_COUNT] = {NULL};
    char why[512];
    int error = tn_node_open(&node, &options, why, sizeof(why));
    for (uint32_t id = 0; id < PLACED_GROUP && error == TN_OK; id++) {
        struct tn_state_machine machine = {.id = MACHINE, .data = states[id], .execute = execute};
#if HAS_CHECKPOINTS
        machine.data_bytes = STATE_BYTES;
#endif
        struct tn_group_options group = {.id = id,
                                         .mode = id == 0 ? TN_LOG_MODE_LEASED : TN_LOG_MODE_FREE,
                                         .machines = &machine,
                                         .machines_count = 1};
        const char *window = getenv("WINDOW_SLOTS");
        group.window_slots = window != NULL ? (uint32_t)strtoul(window, NULL, 10) : 0;
        error = tn_group_open(node, &group, &groups[id], why, sizeof(why));
    }
    if (error == TN_OK) {
        serve(node, groups);
    } else {
        (void)fprintf(stderr, "release_groups: %s\n", why);
    }
    for (uint32_t id = 0; id < GROUPS_COUNT; id++) {
        tn_group_close(groups[id]);
    }
    tn_node_close(node);
    return error == TN_OK ? 0 : 1;
}
