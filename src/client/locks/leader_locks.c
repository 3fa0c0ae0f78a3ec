/* See leader_locks.h. */
#include "client/locks/leader_locks.h"

#include <string.h>

static bool has_text(const json_t *object, const char *field, const char *text)
{
    return strcmp(tn__json_text(object, field, ""), text) == 0;
}

bool tn__is_one_leader(const json_t *first, const json_t *other, const json_t *status)
{
    const json_t *holder = json_object_get(first, "holder");
    const json_t *leader = json_object_get(other, "holder");
    const json_t *tables = json_object_get(status, "tables");
    bool has_short_ttl = false;
    for (size_t i = 1; i < json_array_size(tables); i++) {
        const json_t *table = json_array_get(tables, i);
        has_short_ttl |=
            has_text(table, "name", "leader") &&
            tn__json_number(holder, "remaining_ms", 0) <= tn__json_number(table, "proposer_ms", 0);
    }
    return has_short_ttl && has_text(other, "table", "leader") &&
           !has_text(first, "state", "free") && !has_text(other, "state", "free") &&
           has_text(holder, "label", tn__json_text(leader, "label", ""));
}
