/* The cluster's tables of plain locks: see TN_CALL_TABLES in tenure/client.h. */
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>

#include "client/calls/ask.h"
#include "client/locks/exchange.h"
#include "client/locks/outer.h"
#include "client/public/performer.h"
#include "common/base/visible.h"

struct asking {
    const char *name;            /* NULL: the call has not begun */
    char url[TN_CALL_URL_BYTES]; /* of the second request; empty during the first */
    struct tn__repeated request;
};

/* A proxy may hide /v1/status. The answer of /v1/who still names the first table. */
static int ask_for_tables(void *context, struct tn__call_visit *visit, struct tn__task *task,
                          struct tn__call_answer *answer)
{
    struct asking *asking = context;
    if (visit->is_new) {
        asking->url[0] = '\0';
        tn__ask_start(&visit->ask, visit->node, "GET", "/v1/status", nullptr, visit->deadline);
    }
    int result = tn__ask_step(&visit->ask, task, answer);
    if (result != TN_OK || asking->url[0] != '\0' ||
        json_array_size(json_object_get(answer->json, "tables")) > 0) {
        return result;
    }
    json_decref(answer->json);
    answer->json = nullptr;
    tn__lock_url(asking->url, "/v1/who?", asking->name, nullptr);
    tn__ask_start(&visit->ask, visit->node, "GET", asking->url, nullptr, visit->deadline);
    return tn__ask_step(&visit->ask, task, answer);
}

static int step_tables(struct tn__scope *scope, struct tn__task *task)
{
    struct asking *asking = scope->state;
    json_t *answer = nullptr;
    const struct tn__call_request request = {.perform = ask_for_tables, .context = asking};
    int error = asking->name != nullptr
                    ? TN_OK
                    : tn__scope_ask_about_lock(scope, &asking->request, &request);
    asking->name = scope->operation->key;
    if (error == TN_OK) {
        error = tn__scope_take_result(scope, &asking->request,
                                      tn__repeated_step(&asking->request, task, &answer));
    }
    if (error == TN_ERROR_TIMEOUT) {
        tn__visible_copy(scope->code, sizeof(scope->code), "unreachable");
    }
    if (error != TN_OK) {
        return error;
    }
    const json_t *stated = json_object_get(answer, "tables");
    size_t count = json_array_size(stated) > 0 ? json_array_size(stated) : 1;
    struct tn_lock_table *tables = scope->result->table = calloc(count, sizeof(*tables));
    for (size_t i = 0; tables != NULL && i < count; i++) {
        const json_t *one = json_array_get(stated, i);
        tn__visible_copy(tables[i].name, sizeof(tables[i].name),
                         tn__json_text(one, "name", tn__json_text(answer, "table", "")));
        tables[i].next = i + 1 < count ? &tables[i + 1] : NULL;
        tables[i].lease_ns = (tn_time)tn__json_number(one, "proposer_ms", 0) * TN_MILLISECOND;
        tables[i].has_outer =
            tn__outer_find(scope->client->outer, asking->name, tables[i].name) != NULL;
    }
    json_decref(answer);
    return tables != NULL ? TN_OK : tn__why_shortage(scope->why, ENOMEM);
}

const struct tn__performer tn__tables_performer = {.step = step_tables,
                                                   .state_bytes = sizeof(struct asking)};
