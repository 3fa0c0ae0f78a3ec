/* The audit log of the client port. Records come from three sources:
 *
 *   - the service makes those of etcd's API (server/service/etcd_audit.c);
 *   - this file makes those of tenure's own routes, and of requests that the port refuses before
 *     the service sees them. Such a request begins, and then ends once: with its answer, its error
 *     or its connection;
 *   - this file also makes those of events without a request: members that come or go, and
 *     scheduled backups.
 *
 * Everything but tn__api_audit_backup() runs on the loop. Without an audit log, only
 * tn__api_audit() does anything. */
#ifndef TN_API_API_AUDIT_H
#define TN_API_API_AUDIT_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include "server/api/port/api.h"
#include "server/api/port/audit_file.h"

/* Log a record. Without an audit log it is a large deletion, and goes to the ordinary log. */
void tn__api_audit(struct tn__api *api, const struct tn__audit_record *record);

/* The connection's request asks for a change. `method` is a constant. `body`: its fields, or NULL
 * if they are not read yet. A further call for the same request updates the body and the user. */
void tn__api_audit_begin(struct tn__connection *connection, const char *method, json_t *body);

/* These do nothing unless the request has begun, and has not ended yet. */
void tn__api_audit_end(struct tn__connection *connection, enum tn__audit_outcome outcome,
                       const char *error);
void tn__api_audit_fail(struct tn__connection *connection, enum tn__api_error error);

/* Log the members that have come or gone. `context` is the api. */
void tn__api_audit_roster(void *context, const struct tn__roster *former,
                          const struct tn__roster *roster);

/* Log that a scheduled backup is written to `path` [any thread]. `context` is the api. */
void tn__api_audit_backup(void *context, const char *path);

#endif
