/* POST /v1/groups/compare: have the members compare their states. GET /v1/groups has the result. */
#ifndef TN_API_API_COMPARE_H
#define TN_API_API_COMPARE_H

#include <jansson.h>

struct tn__api;
struct tn__api_call;
struct tn_comparison;

void tn__api_compare(struct tn__api_call *call);

json_t *tn__api_json_comparison(struct tn__api *api, const struct tn_comparison *comparison);

#endif
