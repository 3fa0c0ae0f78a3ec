/* See census.h. */
#include "node/start/census.h"

#include <string.h>

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/node_base/feature_level.h"
#include "common/base/numbers.h"
#include "node/replica/members/membership.h"

/* So much of the SHA-256 of a backup stands in a message. */
#define BACKUP_BYTES_SHOWN 4

static tn_member_set all_of(const struct tn__census *census)
{
    return tn__roster_members(&census->roster);
}

static void begin_census(struct tn__census *census)
{
    census->round = 1;
    census->level = TN_FEATURE_LEVEL;
    census->empty = 1U << census->self;
}

void tn__census_init(struct tn__census *census, const struct tn__roster *list, uint32_t self,
                     const uint8_t *disk_id)
{
    tn_assert(list->version == 1 && self < list->count);
    *census = (struct tn__census){.roster = *list, .self = self};
    memset(census->roster.disk_ids, 0, sizeof(census->roster.disk_ids));
    memcpy(census->roster.disk_ids[self], disk_id, sizeof(census->roster.disk_ids[self]));
    begin_census(census);
}

void tn__census_restore(struct tn__census *census, const struct tn__restored *restored)
{
    census->restored = *restored;
    census->ceiling = restored->ceiling;
}

uint32_t tn__census_founder(const struct tn__census *census)
{
    if (tn__is_restored(&census->restored)) {
        return census->self;
    }
    uint32_t first = 0;
    for (uint32_t i = 1; i < census->roster.count; i++) {
        first = strcmp(census->roster.names[i], census->roster.names[first]) < 0 ? i : first;
    }
    return first;
}

static bool has_other_backup(const struct tn__restored *ours, const struct tn__restored *theirs)
{
    return tn__is_restored(ours) && tn__is_restored(theirs) &&
           (ours->revision != theirs->revision ||
            memcmp(ours->backup, theirs->backup, sizeof(ours->backup)) != 0);
}

static void add_backup(struct tn__text *why, const char *name, const struct tn__restored *restored)
{
    tn__text_add(why, "%.24s has backup ", name);
    tn__text_add_hex(why, restored->backup, BACKUP_BYTES_SHOWN);
    tn__text_add(why, " at revision %llu", (unsigned long long)restored->revision);
}

static bool goes_before(const struct tn__census *census, const char *name,
                        const struct tn__restored *theirs)
{
    int order = strcmp(name, census->roster.names[tn__census_founder(census)]);
    if (tn__is_restored(&census->restored)) {
        return tn__is_restored(theirs) && order < 0;
    }
    return tn__is_restored(theirs) || order == 0;
}

int tn__census_answer(struct tn__census *census, const char *name,
                      const struct tn__restored *theirs, struct tn__text *why)
{
    uint32_t founder = tn__census_founder(census);
    if (has_other_backup(&census->restored, theirs)) {
        tn__text_add(why, "the restores differ: ");
        add_backup(why, name, theirs);
        tn__text_add(why, ", ");
        add_backup(why, census->roster.names[census->self], &census->restored);
        tn__text_add(why, ". Restore the same file with the same --bump-revision and release");
        return TN_ERROR_WRONG_CONFIGURATION;
    }
    if (goes_before(census, name, theirs)) {
        begin_census(census);
        return TN_OK;
    }
    tn__text_add(why, "there is no cluster yet: %s founds it when all members of the list run",
                 census->roster.names[founder]);
    if (founder == census->self && census->round <= 2) {
        tn__text_add(why, ". It waits for ");
        tn__census_add_missing(census, why);
    }
    return TN_ERROR_BUSY;
}

static bool has_same_names(const struct tn__roster *ours, const struct tn__roster *theirs)
{
    bool same = ours->count == theirs->count;
    for (uint32_t i = 0; i < ours->count && same; i++) {
        same = tn__roster_find_name(theirs, ours->names[i]) >= 0;
    }
    return same;
}

bool tn__census_hear(struct tn__census *census, uint32_t place, const struct tn__roster *theirs,
                     const uint8_t *disk_id, uint32_t level)
{
    tn_assert(census->round <= 2 && place < census->roster.count && place != census->self);
    uint8_t *known = census->roster.disk_ids[place];
    if (!has_same_names(&census->roster, theirs)) {
        return false;
    }
    bool is_other = memcmp(known, disk_id, sizeof(census->roster.disk_ids[0])) != 0;
    memcpy(known, disk_id, sizeof(census->roster.disk_ids[0]));
    if (is_other && census->round == 2) {
        begin_census(census); /* it has lost its directory between the two answers */
    }
    census->level = level < census->level ? level : census->level;
    census->empty |= 1U << place;
    int32_t there = tn__roster_find_name(theirs, census->roster.names[place]);
    tn__roster_set_url(&census->roster, place, theirs->client_urls[there]);
    census->roster.witnesses &= ~(1U << place);
    census->roster.witnesses |= tn__roster_is_witness(theirs, (uint32_t)there) ? 1U << place : 0;
    return true;
}

void tn__census_hear_restored(struct tn__census *census, const struct tn__restored *theirs)
{
    census->ceiling = tn__larger(census->ceiling, theirs->ceiling);
}

bool tn__census_go_on(struct tn__census *census)
{
    if (census->empty != all_of(census)) {
        return false;
    }
    census->round++;
    census->empty = 1U << census->self;
    return true;
}

int tn__census_offer(const struct tn__census *census, const struct tn__roster *alone,
                     const uint8_t *cluster_id, struct tn__roster *offer)
{
    const struct tn__roster *list = &census->roster;
    const struct tn__members_view view = {.places = TN_MEMBERS_MAX};
    tn_assert(census->round == 3 && tn__is_restored(&census->restored));
    *offer = *alone;
    offer->ceiling = census->ceiling;
    memcpy(offer->cluster_id, cluster_id, sizeof(offer->cluster_id));
    uint32_t own = alone->count - 1U;
    memcpy(offer->disk_ids[own], list->disk_ids[census->self], sizeof(offer->disk_ids[own]));
    memcpy(offer->addresses[own], list->addresses[census->self], sizeof(offer->addresses[own]));
    tn__roster_set_url(offer, own, list->client_urls[census->self]);
    int error = TN_OK;
    for (uint32_t turn = 0; turn < 2 * list->count && error == TN_OK; turn++) {
        uint32_t i = turn % list->count;
        bool is_due =
            tn__roster_is_witness(list, i) == (turn >= list->count); /* X2: they go last */
        const struct tn__newcomer newcomer = {.name = list->names[i],
                                              .is_witness = tn__roster_is_witness(list, i),
                                              .address = list->addresses[i],
                                              .disk_id = list->disk_ids[i],
                                              .client_url = list->client_urls[i]};
        const struct tn__roster before = *offer;
        error = is_due && i != census->self ? tn__members_admit(&before, &newcomer, &view, offer)
                                            : TN_OK;
    }
    return error;
}

bool tn__census_may_open(struct tn__census *census, const char *name,
                         const struct tn__roster *roster, uint32_t place)
{
    if (!tn__is_restored(&census->restored) || (roster->voters >> place & 1U) == 0) {
        return true;
    }
    int32_t sender = tn__roster_find_name(&census->roster, name);
    census->shown |= 1U << census->self | (sender >= 0 ? 1U << sender : 0);
    return census->shown == all_of(census);
}

void tn__census_add_missing(const struct tn__census *census, struct tn__text *text)
{
    const char *between = "";
    tn_member_set there = census->shown != 0 ? census->shown : census->empty;
    for (tn_member_set missing = all_of(census) & ~there; missing != 0; missing &= missing - 1) {
        tn__text_add(text, "%s%s", between, census->roster.names[__builtin_ctz(missing)]);
        between = ", ";
    }
}
