/* The locks under which this program runs: see outer.h. */
#define _GNU_SOURCE
#include "client/locks/outer.h"

#include <stdlib.h>
#include <string.h>

#define OUTER "TENURE_LOCK_OUTER"

static const char *variable(const char *name)
{
    const char *text = getenv(name);
    return text == NULL ? "" : text;
}

json_t *tn__outer_read(void)
{
    const char *text = variable(OUTER);
    json_t *outer = *text == '\0' ? json_array() : json_loads(text, 0, NULL);
    if (!json_is_array(outer)) {
        json_decref(outer);
        return NULL;
    }
    const char *name = variable("TENURE_LOCK_NAME");
    if (*name != '\0') {
        const char *lease = variable("TENURE_LOCK_LEASE");
        json_t *lock = json_pack(
            "{s:s, s:s, s:s, s:s, s:s*}", "name", name, "table", variable("TENURE_LOCK_TABLE"),
            "token", variable("TENURE_LOCK_TOKEN"), "endpoint", variable("TENURE_LOCK_ENDPOINT"),
            "lease", *lease != '\0' ? lease : NULL);
        if (lock == NULL) { /* bytes that are not UTF-8: no lock has such a name */
            json_decref(outer);
            return NULL;
        }
        json_array_append_new(outer, lock);
    }
    return outer;
}

bool tn__outer_write(const json_t *outer, const char *name)
{
    char *text = json_dumps(outer, JSON_COMPACT | JSON_ENSURE_ASCII);
    bool fine =
        text != NULL && setenv(OUTER, text, 1) == 0 && setenv("TENURE_LOCK_NAME", name, 1) == 0;
    free(text);
    return fine;
}

const json_t *tn__outer_find(const json_t *outer, const char *name, const char *table)
{
    for (size_t i = json_array_size(outer); i > 0; i--) {
        const json_t *lock = json_array_get(outer, i - 1);
        const char *its_name = json_string_value(json_object_get(lock, "name"));
        const char *its_table = json_string_value(json_object_get(lock, "table"));
        if (its_name != NULL && strcmp(its_name, name) == 0 &&
            (table == NULL || (its_table != NULL && strcmp(its_table, table) == 0))) {
            return lock;
        }
    }
    return NULL;
}
