/* The checks for the other kind of lock (common/locks/other_kind.h). */
#ifndef TN_API_API_DURABLE_H
#define TN_API_API_DURABLE_H

struct tn__api_call;

/* GET /v1/durable: has a name durable holders or waiters? */
void tn__api_durable(struct tn__api_call *request);

/* GET /v1/plain: may a name have a plain lock? */
void tn__api_plain(struct tn__api_call *request);

#endif
