/* A member with many groups, for all_groups.test.py. Each group counts its values. Each line of
 * input is a command, and gets one line with an error's name and a text:
 *
 *   open GROUP [MEMBERS]
 *   add GROUP    propose a value, and print the count
 *   read GROUP   print the latest count
 *   move GROUP MEMBER   hand the lead over
 *   delete GROUP   delete a group that is not open
 *
 * With the variable HAS_STORE, the member has a key-value store. With HALTS_IN=GROUP, it does not
 * know the values of that group. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <tenure/tenure.h>

static struct tn_node *node;
static struct tn_group *groups[TN_GROUPS_MAX];
static long counts[TN_GROUPS_MAX];
static char text[1024];

static int count_value(void *count, const struct tn_execution *execution)
{
    const char *halts_in = getenv("HALTS_IN");
    if (halts_in != NULL && strtoul(halts_in, NULL, 10) == execution->group) {
        return TN_EXECUTE_UNKNOWN;
    }
    *(long *)count += execution->bytes_count > 0;
    tn_execution_reply(execution, count, sizeof(long));
    return TN_EXECUTED;
}

static int run_command(const char *verb, uint32_t id, const char *members)
{
    if (strcmp(verb, "open") == 0) {
        const struct tn_state_machine machine = {
            .id = 1, .data = &counts[id], .data_bytes = sizeof(long), .execute = count_value};
        const struct tn_group_options options = {
            .id = id, .machines = &machine, .machines_count = 1, .members = members};
        return tn_group_open(node, &options, &groups[id], text, sizeof(text));
    }
    if (strcmp(verb, "delete") == 0) {
        return tn_group_delete(node, id, text, sizeof(text));
    }
    if (strcmp(verb, "move") == 0) {
        return tn_group_hand_over(groups[id], members);
    }
    long count = -1;
    const struct tn_propose_options options = {.machine = 1, .timeout_ns = 30 * TN_SECOND};
    int error = tn_group_propose_wait(groups[id], "1", strcmp(verb, "add") == 0, &options, &count,
                                      sizeof(count), NULL);
    (void)snprintf(text, sizeof(text), "%ld", count);
    return error;
}

int main(int argc, char **argv)
{
    char line[256];
    struct tn_node_options options = {.admission_wait_ns = 30 * TN_SECOND,
                                      .store = getenv("HAS_STORE") != NULL};
    if (tn_node_options_parse(&options, &argc, argv, text, sizeof(text)) != TN_OK ||
        tn_node_open(&node, &options, text, sizeof(text)) != TN_OK) {
        (void)fprintf(stderr, "%s\n", text);
        return 2;
    }
    while (fgets(line, sizeof(line), stdin) != NULL) {
        char *rest = NULL;
        const char *verb = strtok_r(line, " \n", &rest);
        uint32_t id = (uint32_t)(strtoul(strtok_r(NULL, " \n", &rest), NULL, 10) % TN_GROUPS_MAX);
        text[0] = '\0';
        int error = run_command(verb, id, strtok_r(NULL, " \n", &rest));
        printf("%s %s\n", tn_err_name(error), text);
        (void)fflush(stdout);
    }
    return tn_node_close(node) != TN_OK;
}
