/* What each client may do, from a file that maps names in certificates to rights:
 *
 *   {"deploy-bot": {"locks": ["deploy/"]},
 *    "ops": {"locks": [""], "operate": true}}
 *
 * `locks` lists how the names begin that the client may acquire; "" begins every name. `operate`
 * lets it end and hand over the locks of other clients. Every client may look. */
#ifndef TN_API_PERMISSIONS_H
#define TN_API_PERMISSIONS_H

#include <stdbool.h>
#include <stddef.h>

#include <jansson.h>

/* Read and check a file [not loop: it waits for the disk]. `why` names the entry that is wrong. The
 * object is the caller's, json_decref(). Errors: TN_ERROR_IO, TN_ERROR_INVALID. */
int tn__permissions_read(json_t **permissions, const char *file, char *why, size_t why_size);

/* A "*" matches only itself. Call `warn` for each one that looks like a wildcard, with a sentence
 * that says what to write. */
void tn__permissions_find_wildcards(json_t *permissions,
                                    void (*warn)(void *context, const char *text), void *context);

/* May the client acquire this name? `name` NULL: any name at all? */
bool tn__permissions_lock(const json_t *permissions, const char *client, const char *name,
                          size_t name_bytes);

bool tn__permissions_operate(const json_t *permissions, const char *client);

#endif
