/* See placement.h. */
#define _GNU_SOURCE
#include "placement.h"

#include <stdio.h>
#include <string.h>

static bool has_name(const struct placement *placement, const char *name)
{
    for (size_t i = 0; i < placement->count; i++) {
        if (strcmp(placement->names[i], name) == 0) {
            return true;
        }
    }
    return false;
}

bool placement_parse(char *text, struct placement *placement)
{
    placement->count = 0;
    while (text != NULL) {
        const char *name = strsep(&text, ",");
        if (name[0] == '\0' || strlen(name) > TN_MEMBER_NAME_BYTES_MAX ||
            has_name(placement, name) || placement->count == TN_MEMBERS_MAX) {
            return false;
        }
        placement->names[placement->count++] = name;
    }
    return placement->count >= COPIES_COUNT;
}

void placement_members(const struct placement *placement, uint32_t group,
                       char members[MEMBERS_BYTES_MAX])
{
    members[0] = '\0';
    if (placement->count == 0) {
        return;
    }
    for (size_t copy = 0; copy < COPIES_COUNT; copy++) {
        const char *name = placement->names[(group + copy) % placement->count];
        size_t length = strlen(members);
        snprintf(members + length, MEMBERS_BYTES_MAX - length, "%s%s", copy > 0 ? "," : "", name);
    }
}
