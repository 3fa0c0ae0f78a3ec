/* Calls to the key-value store, and what their answers hold: see tool_store.h. */
#include "cmd/tenure/calls/tool_store.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "os/clock.h"
#include "os/journal.h"

/* More than the longest transaction that a server can accept, in base64. */
#define INPUT_BYTES_MAX (2 * TN_STORE_REQUEST_BYTES_MAX)

/* etcd's errors do not show that a certificate has no user. A member that demands a login
 * serves /version to each user, and explains its refusal. */
static void explain_denial(struct tn__tool *tool, const char *error,
                           char message[TN_TOOL_MESSAGE_BYTES])
{
    struct tn__tool_answer answer;
    (void)tn__tool_call_node(&tool->nodes[tool->current], "GET", "/version", NULL,
                             tn__clock_now() + tool->timeout, &answer);
    const char *reason = tn__tool_text(answer.json, "message", NULL);
    if (reason != NULL && (answer.status == 401 || answer.status == 403)) {
        snprintf(message, TN_TOOL_MESSAGE_BYTES, "%.300s: %.500s", error, reason);
    }
    json_decref(answer.json);
}

int tn__tool_store_refused(struct tn__tool *tool, json_t *error)
{
    static const struct {
        const char *part; /* of the message */
        const char *advice;
        int status;
    } known[] = {
        {"request timed out",
         "It may have been done, or may be done yet: check before you repeat it", TN_TOOL_TIMEOUT},
        {"no leader",
         "Nothing was done. A majority of the members must run, and this one must have caught up: "
         "try another member, and see tenure status",
         TN_CMD_FAILED},
        {"has been compacted", "The store has no older revisions any more: give a later --rev",
         TN_CMD_FAILED},
        {"future revision", "The store has not reached that revision: give an earlier --rev",
         TN_CMD_FAILED},
        {"lease not found", "It has ended. tenure lease grant makes a new one", TN_TOOL_NOT_SO},
        {"database space exceeded", "The store is full. " TN_TOOL_MAKE_ROOM, TN_CMD_FAILED},
        {"user name is empty", "Authentication is on: give --user NAME", TN_CMD_FAILED},
        {"permission denied",
         "No role of the user allows it: see tenure user roles NAME, and tenure role show ROLE. "
         "Root adds rights by tenure role grant, or tenure cert NAME --write PREFIX. Backups and "
         "changes of members or users need the role root",
         TN_CMD_FAILED},
        {"root user does not exist", "First: tenure user add root; tenure user grant root root",
         TN_CMD_FAILED},
        {"root user does not have root role", "First: tenure user grant root root", TN_CMD_FAILED},
        {"request is too large",
         "A key with its value has at most 1.5 MiB, unless the server has a higher "
         "--max-request-bytes",
         TN_CMD_FAILED},
        {"not supported for learner",
         "This member is new, and does not vote yet. Ask another one, or wait for its /readyz",
         TN_CMD_FAILED},
        {"there is no such path",
         "This member may have no key-value store. The backup of a program's group needs --group N",
         TN_CMD_FAILED},
        {"too many operations",
         "Split the transaction, or start all members with a higher --max-txn-ops", TN_CMD_FAILED},
    };
    char message[TN_TOOL_MESSAGE_BYTES];
    int status = TN_CMD_FAILED;
    const char *text = tn__tool_text(error, "message", "the server refused without a reason");
    bool is_unserved = strstr(text, "timed out") != NULL || strstr(text, "no leader") != NULL;
    const struct tn__tool_cause cause =
        is_unserved ? tn__tool_find_cause(tool, "") : (struct tn__tool_cause){""};
    snprintf(message, sizeof(message), "%.500s", text);
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
        if (strstr(text, known[i].part) != NULL) {
            snprintf(message, sizeof(message), "%.300s%s. %s", text, cause.text, known[i].advice);
            status = known[i].status;
            break;
        }
    }
    if (tool->tls.certificate_file != NULL &&
        (strstr(text, "permission denied") != NULL || strstr(text, "user name is empty") != NULL)) {
        explain_denial(tool, text, message);
    }
    if (tool->side != NULL && strstr(text, "user name is empty") != NULL) {
        snprintf(message, sizeof(message), "%.500s. Authentication is on: give --%s-user NAME",
                 text, tool->side);
    }
    tn__cmd_print(stderr, "%stenure: %s\n", tn__journal_stderr(TN_LEVEL_ERROR), message);
    return tn__tool_end(tool, status, "refused", message, error);
}

/* Errors of streams are objects within the answer. */
static int finish(struct tn__tool *tool, struct tn__tool_answer *answer)
{
    json_t *error = json_object_get(answer->json, "error");
    if (answer->status == 200 && error == NULL) {
        return TN_CMD_DONE;
    }
    json_t *object = json_incref(json_is_object(error) ? error : answer->json);
    json_decref(answer->json);
    answer->json = NULL;
    return tn__tool_store_refused(tool, object);
}

int tn__tool_ask(struct tn__tool *tool, const char *path, json_t *body,
                 struct tn__tool_answer *answer)
{
    int status = TN_CMD_DONE;
    return tn__tool_call(tool, "POST", path, body, NULL, answer, &status) == TN_OK
               ? finish(tool, answer)
               : status;
}

int tn__tool_ask_pairs(struct tn__tool *tool, json_t *body, struct tn__tool_answer *answer,
                       struct tn__cmd_pairs *pairs)
{
    int status = TN_CMD_DONE;
    return tn__tool_call_range(tool, body, answer, pairs, &status) == TN_OK ? finish(tool, answer)
                                                                            : status;
}

/* Was the change certainly not done, so that another endpoint may be asked? */
static bool is_undone(const struct tn__tool_answer *answer)
{
    return answer->status == 429 || tn__tool_is_from_learner(answer) ||
           strstr(tn__tool_text(answer->json, "message", ""), "no leader") != NULL;
}

/* Each endpoint is first asked for its version, within its share of the time. So one that hangs is
 * passed over before the change is sent, and the change itself may take all the time left. */
int tn__tool_change(struct tn__tool *tool, const char *path, json_t *body,
                    struct tn__tool_answer *answer)
{
    struct tn__http *node = NULL;
    int result = TN_OK;
    bool sent = false;
    tn_time end = tn__clock_now() + tool->timeout;
    memset(answer, 0, sizeof(*answer));
    for (uint32_t left = tool->nodes_count; left > 0; left--) {
        struct tn__tool_answer one;
        node = &tool->nodes[tool->current];
        result = tn__tool_call_node(node, "GET", "/version", NULL, tn__http_share(end, left), &one);
        if (result == TN_OK) {
            json_decref(one.json);
            node->used = false; /* tn__http_call() must not send the change a second time */
            result = tn__tool_call_node(node, "POST", path, json_incref(body), end, &one);
            sent = result != TN_OK;
            if (!sent) {
                json_decref(answer->json);
                *answer = one;
            }
            if (sent || !is_undone(&one)) {
                break;
            }
        }
        tool->current = (tool->current + 1) % tool->nodes_count;
    }
    json_decref(body);
    if (answer->json != NULL && !sent) {
        return finish(tool, answer);
    }
    json_decref(answer->json);
    answer->json = NULL;
    bool late = result == TN_ERROR_TIMEOUT;
    char why[sizeof(node->why)];
    memcpy(why, node->why, sizeof(why)); /* the search for the cause may overwrite it */
    const char *advice = tn__tool_timeout_advice(late);
    return tn__tool_fail(
        tool, late ? TN_TOOL_TIMEOUT : TN_CMD_FAILED, late ? "timeout" : "unreachable", "%s%s%s",
        why, late && sent ? tn__tool_find_cause(tool, advice).text : advice,
        sent ? ". The change may have been done, or may be done yet: check before you repeat it"
             : "");
}

json_t *tn__tool_encode(const char *bytes, size_t count)
{
    char *text = malloc(TN__BASE64_LENGTH(count) + 1);
    if (text == NULL) {
        return NULL;
    }
    const char *end = tn__base64_encode((const uint8_t *)bytes, count, text);
    json_t *encoded = json_stringn(text, (size_t)(end - text));
    free(text);
    return encoded;
}

struct tn__tool_bytes tn__tool_decode(const json_t *object, const char *name)
{
    const char *text = tn__tool_text(object, name, "");
    size_t length = strlen(text);
    struct tn__tool_bytes bytes = {.at = calloc(1, length + 1)};
    if (bytes.at != NULL && !tn__base64_decode(text, length, (uint8_t *)bytes.at, &bytes.count)) {
        bytes.count = 0;
    }
    return bytes;
}

int64_t tn__tool_integer(const json_t *object, const char *name)
{
    const char *text = tn__tool_text(object, name, NULL);
    return text == NULL ? tn__tool_number(object, name, 0) : strtoll(text, NULL, 10);
}

bool tn__tool_parse_lease(const char *text, int64_t *id, char *why)
{
    bool is_hex = text[0] == '0' && (text[1] == 'x' || text[1] == 'X');
    bool is_negative = text[0] == '-';
    uint64_t number = 0;
    bool is_valid;
    if (is_hex) {
        size_t digits = strspn(text + 2, "0123456789abcdefABCDEF");
        is_valid = digits >= 1 && digits <= 16 && text[2 + digits] == '\0';
        number = strtoull(text, NULL, 16);
    } else {
        is_valid = tn__flag_parse_number(text + is_negative, 0, (uint64_t)INT64_MAX + is_negative,
                                         &number, why);
    }
    if (!is_valid) {
        snprintf(why, TN_FLAG_WHY_BYTES,
                 "\"%.40s\" is not the id of a lease: write a decimal number, or 0x and "
                 "hexadecimal digits",
                 text);
        return false;
    }
    *id = (int64_t)(is_negative ? 0 - number : number);
    return true;
}

json_t *tn__tool_range(const char *key, size_t count, bool prefix)
{
    if (!prefix) {
        return json_pack("{s:o}", "key", tn__tool_encode(key, count));
    }
    /* The range ends at the next key that does not begin so: the last byte that can be raised is
     * raised, and the key is cut behind it. Without such a byte it has no end, which is a zero. */
    json_t *end = NULL;
    for (size_t length = count; length > 0 && end == NULL; length--) {
        if ((unsigned char)key[length - 1] < 0xFF) {
            char *next = malloc(length);
            if (next == NULL) {
                return NULL;
            }
            memcpy(next, key, length);
            next[length - 1]++;
            end = tn__tool_encode(next, length);
            free(next);
        }
    }
    return json_pack("{s:o, s:o}", "key",
                     count == 0 ? tn__tool_encode("", 1) : tn__tool_encode(key, count), "range_end",
                     end == NULL ? tn__tool_encode("", 1) : end);
}

bool tn__tool_input(const struct tn__tool *tool, struct tn__tool_bytes *input)
{
    *input = (struct tn__tool_bytes){.at = malloc(INPUT_BYTES_MAX + 1)};
    if (input->at == NULL) {
        tn__tool_fail(tool, TN_CMD_FAILED, "memory", "out of memory");
        return false;
    }
    input->count = fread(input->at, 1, INPUT_BYTES_MAX + 1, stdin);
    if (ferror(stdin) != 0 || input->count > INPUT_BYTES_MAX) {
        tn__tool_fail(tool, TN_CMD_FAILED, "input", "%s",
                      ferror(stdin) != 0
                          ? "standard input cannot be read"
                          : "standard input is too long: no server accepts more than 10 MiB");
        free(input->at);
        return false;
    }
    input->at[input->count] = '\0';
    return true;
}

void tn__tool_print_bytes(const char *at, size_t count)
{
    tn__cmd_write_visible(stdout, (const uint8_t *)at, at == NULL ? 0 : count);
}

static void print_field(const json_t *pair, const char *name)
{
    struct tn__tool_bytes bytes = tn__tool_decode(pair, name);
    tn__tool_print_bytes(bytes.at, bytes.count);
    free(bytes.at);
}

void tn__tool_print_pair(const json_t *pair, bool value)
{
    print_field(pair, "key");
    if (value) {
        putchar('\t');
        print_field(pair, "value");
    }
    putchar('\n');
}
