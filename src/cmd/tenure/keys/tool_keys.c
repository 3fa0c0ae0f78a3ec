/* get, put, del: keys of the key-value store. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/tenure/keys/tool_guarded.h"

/* Scripts get the bytes of the value and nothing else. On a terminal the value is shown without the
 * characters that command it, and ends its line. */
static int print_value(const struct tn__tool *tool, const json_t *pair)
{
    struct tn__json_bytes value = tn__json_decode(pair, "value");
    if (value.at == NULL) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "memory", "out of memory");
    }
    if (isatty(STDOUT_FILENO) == 0) {
        fwrite(value.at, 1, value.count, stdout);
    } else {
        for (size_t at = 0; at <= value.count; at += strlen(value.at + at) + 1) {
            tn__cmd_print(stdout, "%s%s", at == 0 ? "" : "<U+0000>", value.at + at);
        }
        if (value.count == 0 || value.at[value.count - 1] != '\n') {
            putchar('\n');
        }
    }
    free(value.at);
    return TN_CMD_DONE;
}

/* The lines of tn__tool_print_pair(). */
static void print_pairs(struct tn__pairs *pairs, bool with_values)
{
    static char buffer[1 << 16];
    struct tn__span key;
    struct tn__span value;
    (void)setvbuf(stdout, buffer, _IOFBF, sizeof(buffer)); /* without it, only slower */
    while (tn__pairs_next(pairs, &key, &value)) {
        tn__cmd_write_visible(stdout, key.at, key.count);
        if (with_values) {
            putchar('\t');
            tn__cmd_write_visible(stdout, value.at, value.count);
        }
        putchar('\n');
    }
}

int tn__tool_get(struct tn__tool *tool)
{
    const struct tn__flags *options = &tool->options;
    const char *key = options->arguments[0];
    bool prefix = tn__flag_switch(options, "prefix");
    bool keys_only = tn__flag_switch(options, "keys-only");
    struct tn__call_answer answer;
    json_t *request = tn__json_range(key, strlen(key), prefix);
    json_object_set_new(request, "revision",
                        json_integer((json_int_t)tn__flag_number(options, "rev")));
    json_object_set_new(request, "limit",
                        json_integer((json_int_t)tn__flag_number(options, "limit")));
    json_object_set_new(request, "keys_only", json_boolean(keys_only));
    json_object_set_new(request, "serializable",
                        json_boolean(tn__flag_switch(options, "serializable")));
    struct tn__pairs list = {0};
    int status = tn__tool_ask_pairs(tool, request, &answer, prefix && !tool->json ? &list : NULL);
    if (status != TN_CMD_DONE) {
        return status;
    }
    if (list.body != NULL) {
        print_pairs(&list, !keys_only);
        free(list.body);
    }
    const json_t *pairs = json_object_get(answer.json, "kvs");
    const json_t *pair;
    size_t i;
    if (!prefix && json_array_size(pairs) == 0) {
        status = TN_TOOL_NOT_SO;
        tn__cmd_print(stderr, "tenure: there is no key \"%s\"\n", key);
    }
    if (tool->json) {
        tn__tool_print(answer.json);
        return status;
    }
    json_array_foreach(pairs, i, pair)
    {
        if (prefix || keys_only) {
            tn__tool_print_pair(pair, !keys_only);
        } else {
            status = print_value(tool, pair);
        }
    }
    json_decref(answer.json);
    return status;
}

int tn__tool_put(struct tn__tool *tool)
{
    const struct tn__flags *options = &tool->options;
    const char *key = options->arguments[0];
    struct tn__call_answer answer;
    struct tn__json_bytes value = {.at = options->arguments[1],
                                   .count = strlen(options->arguments[1])};
    const char *lease_text = tn__flag_text(options, "lease");
    int64_t lease = 0;
    char why[TN_FLAG_WHY_BYTES];
    if (lease_text != NULL && !tn__tool_parse_lease(lease_text, &lease, why)) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage", "--lease: %s", why);
    }
    bool has_ttl = tn__flag_given(options, "ttl");
    if (has_ttl && (lease_text != NULL || tn__flag_switch(options, "ends-with-guard"))) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "a key ends with --ttl or with %s: leave one of them out",
                             lease_text != NULL ? "--lease" : "its guard");
    }
    if (lease_text != NULL && tn__flag_switch(options, "ends-with-guard")) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "a key ends with --lease or with its guard: leave one of them out");
    }
    bool typed = strcmp(options->arguments[1], "-") != 0;
    if (!typed && !tn__tool_input(tool, &value)) {
        return TN_CMD_FAILED;
    }
    json_t *request = tn__json_put(key, strlen(key), value.at, value.count, lease);
    if (!typed) {
        free(value.at);
    }
    struct tn__tool_ttls ttls = {0};
    if (has_ttl && !tn__ttl_leases_add(&ttls.success, request, tn__flag_duration(options, "ttl"))) {
        json_decref(request);
        tn__tool_ttls_free(&ttls);
        return tn__tool_fail(tool, TN_CMD_FAILED, "memory", "out of memory");
    }
    int status = tn__tool_write(tool, TN_TOOL_WRITE_PUT, request, &ttls, &answer);
    tn__tool_ttls_free(&ttls);
    if (status == TN_CMD_DONE && tool->json) {
        tn__tool_print(json_incref(answer.json));
    }
    json_decref(answer.json);
    return status;
}

int tn__tool_del(struct tn__tool *tool)
{
    const char *key = tool->options.arguments[0];
    bool prefix = tn__flag_switch(&tool->options, "prefix");
    if (prefix && !tn__tool_accepts_prefix(tool, strlen(key))) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage", TN_TOOL_EMPTY_PREFIX);
    }
    struct tn__call_answer answer;
    int status = tn__tool_write(tool, TN_TOOL_WRITE_DEL, tn__json_range(key, strlen(key), prefix),
                                NULL, &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    if (tool->json) {
        tn__tool_print(answer.json);
        return TN_CMD_DONE;
    }
    long long deleted = tn__json_integer(answer.json, "deleted");
    long long revision = tn__json_integer(json_object_get(answer.json, "header"), "revision");
    printf("%lld\n", deleted);
    if (deleted > 0 && isatty(STDOUT_FILENO) != 0) {
        printf("This is revision %lld. To undo it, use tenure rollback with --rev %lld\n", revision,
               revision - 1);
    }
    json_decref(answer.json);
    return TN_CMD_DONE;
}
