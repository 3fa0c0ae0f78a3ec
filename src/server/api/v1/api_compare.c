/* See api_compare.h. */
#define _GNU_SOURCE
#include "server/api/v1/api_compare.h"

#include "server/api/port/api.h"
#include "node/runtime/group/group_name.h"
#include "node/runtime/group/node_group_compare.h"

static const char *explain_refusal(int error)
{
    switch (error) {
    case TN_ERROR_INVALID:
        return "no state machine has digest() at this member";
    case TN_ERROR_NOT_FOUND:
        return "no other member has its data";
    case TN_ERROR_DAMAGED:
        return "this member has halted. Ask another one, and see tenure status";
    default:
        return "it is not in use at this member. See tenure status --groups";
    }
}

void tn__api_compare(struct tn__api_call *call)
{
    uint64_t id = TN_STORE_GROUP;
    uint64_t after = 0;
    if (!tn__api_take_number(call, "group", 0, TN_STORE_GROUP, &id)) {
        return;
    }
    int error = tn__node_group_compare(call->api->node, (uint32_t)id, &after);
    if (error == TN_OK) {
        tn__api_answer(call->connection, 200, json_pack("{s:I}", "after", (json_int_t)after));
        return;
    }
    bool is_absent = error == TN_ERROR_CLOSED || error == TN_ERROR_NOT_IN_GROUP;
    tn__api_fail(call->connection, is_absent ? TN_API_ERROR_NOT_FOUND : TN_API_ERROR_CONFLICT, NULL,
                 "%s can't be compared: %s", tn__group_name((uint32_t)id).text,
                 explain_refusal(error));
}

json_t *tn__api_json_comparison(struct tn__api *api, const struct tn_comparison *comparison)
{
    static const char *const verdicts[] = {
        [TN_COMPARISON_UNKNOWN] = "unknown",
        [TN_COMPARISON_EQUAL] = "equal",
        [TN_COMPARISON_MINORITY] = "minority",
        [TN_COMPARISON_NO_MAJORITY] = "no_majority",
    };
    json_t *differing = json_array();
    for (uint32_t i = 0; i < comparison->differing_count; i++) {
        json_array_append_new(differing, tn__api_json_owner(api, comparison->differing[i]));
    }
    return json_pack("{s:I, s:s, s:i, s:i, s:o}", "slot", (json_int_t)comparison->slot, "verdict",
                     verdicts[comparison->verdict], "members", (int)comparison->members_count,
                     "digests", (int)comparison->digests_count, "differing", differing);
}
