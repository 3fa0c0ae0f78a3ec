/* New secrets for auth tokens: see etcd_secret.c. */
#ifndef TN_SERVICE_ETCD_SECRET_H
#define TN_SERVICE_ETCD_SECRET_H

#include "server/service/etcd_internal.h"

/* The keeper's task, with the lock: if a new secret is due, `command` gets its proposal. */
void tn__etcd_keep_secret(struct tn__service *service, struct tn__buffer *command);

/* Have a secret picked for a login. take_response() of the call's family follows. */
void tn__etcd_await_secret(struct tn__etcd_call *call);

/* Serve the request NewSecret. */
void tn__etcd_new_secret(struct tn__etcd_call *call);

#endif
