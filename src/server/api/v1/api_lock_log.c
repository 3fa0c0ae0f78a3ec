/* The messages about locks in this node's log: one for each grant, end and operator's request. */
#define _GNU_SOURCE
#include <string.h>

#include "server/api/port/api.h"
#include "common/base/plain.h"
#include "common/base/text_append.h"
#include "common/os/log_batch.h"

/* The longest name of a lock in a message. With a longer one the token might not fit the line. */
#define LOGGED_NAME_BYTES_MAX 256

/* Text of a client in a message: it can't end the quotes, or look like another message. */
static void add_quoted(struct tn__text *text, const char *bytes, size_t length)
{
    char shown[3 * TN__CLIENT_NAME_BYTES_MAX + 1];
    (void)tn__plain_escape(bytes, length, shown, sizeof(shown));
    const char *rest = shown;
    tn__text_append(text, "\"");
    for (const char *quote; (quote = strchr(rest, '"')) != NULL; rest = quote + 1) {
        tn__text_append_bytes(text, rest, (size_t)(quote - rest));
        tn__text_append(text, "%22");
    }
    tn__text_append(text, rest);
    tn__text_append(text, "\"");
}

/* The lock with this lease name in a message, abbreviated if it is too long. */
static void add_lock(struct tn__text *text, const struct tn__api *api, const char *lease,
                     size_t length)
{
    char abbreviation[TN_LOCK_ABBREVIATION_BYTES_MAX + 1];
    struct tn__span name = tn__long_names_show(api, lease, length, abbreviation);
    size_t quoted_bytes = name.count;
    for (size_t i = 0; i < name.count; i++) {
        quoted_bytes += name.at[i] == '"' ? 2 : 0;
    }
    if (quoted_bytes > LOGGED_NAME_BYTES_MAX) {
        add_quoted(text, abbreviation, tn__lock_name_abbreviate(lease, length, abbreviation));
    } else {
        add_quoted(text, (const char *)name.at, name.count);
    }
}

void tn__api_log_answer(void *context, const struct tn__client_answer *answer)
{
    const struct tn__api *api = context;
    const char *what = NULL;
    switch ((enum tn__client_answer_kind)answer->kind) {
    case TN__CLIENT_GRANTED:
        what = answer->renewals != 0 ? NULL : answer->is_adopted ? "adopted for" : "granted to";
        break;
    case TN__CLIENT_RELEASED:
        what = answer->verdict == TN__CLIENT_OK ? "released by" : NULL; /* or a wait has ended */
        break;
    case TN__CLIENT_LEAVING:
        what = answer->verdict == TN__CLIENT_FORCED  ? "ended by an operator, held by"
               : answer->verdict == TN__CLIENT_MOVED ? "moves to another member with"
                                                     : "to be handed over, held by";
        break;
    case TN__CLIENT_LOST:
        what = answer->verdict == TN__CLIENT_LEASE_LOST
                   ? "lost, as this node could not renew its lease, by"
               : answer->verdict == TN__CLIENT_EXPIRED ? "not renewed in time by"
                                                       : "over, and was held by";
        break;
    default:
        break;
    }
    if (what == NULL) {
        return;
    }
    char line[1024];
    struct tn__text text;
    tn__text_init(&text, line, sizeof(line));
    tn__text_append(&text, "lock ");
    add_lock(&text, api, answer->name, answer->name_bytes);
    tn__text_append(&text, " of table ");
    tn__text_append(&text, tn__node_config_of(api->node)->table_names[answer->table]);
    tn__text_append(&text, ": ");
    tn__text_append(&text, what);
    tn__text_append(&text, " ");
    add_quoted(&text, answer->client, answer->client_bytes);
    tn__text_append(&text, ", label ");
    add_quoted(&text, answer->label, answer->label_bytes);
    tn__text_append(&text, ", token ");
    tn__text_append_number(&text, answer->token);
    tn__log_batch_defer(!api->stopping); /* after the stop no turn ends */
    tn__node_log_text(api->node, TN_LEVEL_INFO, line);
    tn__log_batch_defer(false);
}

void tn__api_log_end(void *context, const struct tn__forward_request *request)
{
    const struct tn__api *api = context;
    const struct tn__span client = request->identity.client;
    char line[1024];
    struct tn__text text;
    tn__text_init(&text, line, sizeof(line));
    tn__text_add(&text, "operator ");
    add_quoted(&text, (const char *)client.at, client.count);
    tn__text_add(&text, request->successor != 0 ? " hands over lock " : " ends by force lock ");
    add_lock(&text, api, (const char *)request->name.at, request->name.count);
    tn__text_add(&text, " of table %s", tn__node_config_of(api->node)->table_names[request->table]);
    if (request->successor != 0) {
        tn__text_add(&text, " to member %u", (unsigned)request->successor);
    }
    tn__node_log(api->node, TN_LEVEL_INFO, "%s", line);
}
