/* See api_long_names.h. */
#define _GNU_SOURCE
#include "server/api/port/api.h"

#include <stdlib.h>
#include <string.h>

#include <openssl/sha.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "common/net/openssl_guard.h"

#define BUCKETS_COUNT TN__CLIENTS_DEFAULT

static_assert(SHA256_DIGEST_LENGTH == TN_LOCK_DIGEST_BYTES, "the digest is SHA-256");

struct tn__long_name {
    struct tn__long_name *next;  /* in its bucket */
    struct tn__long_name *newer; /* in the queue */
    struct tn__short_name lease;
    uint16_t length;
    char text[];
};

static bool is_same_lease(const struct tn__short_name *name, const char *lease, size_t length)
{
    return name->length == length && memcmp(name->bytes, lease, length) == 0;
}

/* Return the link to the entry of a lease name, or the null link at the end of its bucket. */
static struct tn__long_name **find_link(const struct tn__api *api, const char *lease, size_t length)
{
    uint64_t hash = XXH3_64bits_withSeed(lease, length, api->client_seed);
    struct tn__long_name **link = &api->long_names.buckets[hash % BUCKETS_COUNT];
    while (*link != NULL && !is_same_lease(&(*link)->lease, lease, length)) {
        link = &(*link)->next;
    }
    return link;
}

/* ---- Storing and freeing --------------------------------------------------------------------- */

static bool is_in_use(const struct tn__api *api, const struct tn__short_name *lease)
{
    tn_time now = tn__node_time_of(api->node);
    for (uint32_t table = 0; table < tn__node_config_of(api->node)->lease.tables_count; table++) {
        struct tn__lease_clients_view clients;
        struct tn_lease_view view;
        tn__lease_clients_who(api->clients, (uint8_t)table, lease->bytes, lease->length, now,
                              &clients);
        if (clients.used || tn_lease_who(tn__node_leases_of(api->node), table, lease->bytes,
                                         lease->length, now, &view) == 0) {
            return true;
        }
    }
    for (const struct tn__connection *watcher = api->watchers; watcher != NULL;
         watcher = watcher->next_watcher) {
        if (is_same_lease(&watcher->watch.name, lease->bytes, lease->length)) {
            return true;
        }
    }
    return false;
}

static void enqueue(struct tn__long_names *names, struct tn__long_name *entry)
{
    entry->newer = NULL;
    *(names->oldest == NULL ? &names->oldest : &names->newest->newer) = entry;
    names->newest = entry;
}

static void free_unused(struct tn__api *api)
{
    struct tn__long_names *names = &api->long_names;
    for (uint32_t i = 0; i < TN_LONG_NAMES_CHECKED && names->count >= TN_LONG_NAMES_KEPT; i++) {
        struct tn__long_name *entry = names->oldest;
        tn_assert(entry != NULL);
        names->oldest = entry->newer;
        if (is_in_use(api, &entry->lease)) {
            enqueue(names, entry);
        } else {
            *find_link(api, entry->lease.bytes, entry->lease.length) = entry->next;
            names->count--;
            free(entry);
        }
    }
}

static bool store_name(struct tn__api *api, const char *name, size_t length,
                       const struct tn__short_name *lease)
{
    struct tn__long_names *names = &api->long_names;
    if (names->buckets == NULL) {
        names->buckets =
            (struct tn__long_name **)calloc(BUCKETS_COUNT, sizeof(struct tn__long_name *));
        if (names->buckets == NULL) {
            return false;
        }
    }
    if (*find_link(api, lease->bytes, lease->length) != NULL) {
        return true;
    }
    free_unused(api);
    struct tn__long_name *entry = malloc(sizeof(*entry) + length);
    if (entry == NULL) {
        return false;
    }
    entry->next = NULL;
    entry->lease = *lease;
    entry->length = (uint16_t)length;
    memcpy(entry->text, name, length);
    *find_link(api, lease->bytes, lease->length) = entry;
    enqueue(names, entry);
    names->count++;
    return true;
}

bool tn__long_names_lease(const char *name, size_t length, struct tn__short_name *lease)
{
    if (length <= TN_NAME_BYTES_MAX) {
        lease->length = (uint8_t)length;
        memcpy(lease->bytes, name, length);
        return true;
    }
    TN_OPENSSL_GUARD();
    uint8_t digest[TN_LOCK_DIGEST_BYTES];
    if (SHA256((const uint8_t *)name, length, digest) == NULL) {
        return false;
    }
    *lease = tn__lock_name_shorten(name, digest);
    return true;
}

bool tn__long_names_resolve(struct tn__api *api, const char *name, size_t length,
                            struct tn__short_name *lease)
{
    bool is_long = length > TN_NAME_BYTES_MAX;
    return (is_long && tn__lock_name_parse(name, length, lease)) ||
           (tn__long_names_lease(name, length, lease) &&
            (!is_long || store_name(api, name, length, lease)));
}

void tn__long_names_free(struct tn__long_names *names)
{
    while (names->oldest != NULL) {
        struct tn__long_name *entry = names->oldest;
        names->oldest = entry->newer;
        free(entry);
    }
    free((void *)names->buckets);
}

/* ---- Lookups --------------------------------------------------------------------------------- */

struct tn__span tn__long_names_find(const struct tn__api *api, const char *lease, size_t length)
{
    const struct tn__long_name *entry =
        api->long_names.buckets != NULL && tn__lock_name_head(lease, length) != 0
            ? *find_link(api, lease, length)
            : NULL;
    return entry != NULL ? (struct tn__span){(const uint8_t *)entry->text, entry->length}
                         : (struct tn__span){0};
}

struct tn__span tn__long_names_whole(const struct tn__api *api, const char *lease, size_t length)
{
    return tn__lock_name_head(lease, length) == 0
               ? (struct tn__span){(const uint8_t *)lease, length}
               : tn__long_names_find(api, lease, length);
}

struct tn__span tn__long_names_show(const struct tn__api *api, const char *lease, size_t length,
                                    char buffer[TN_LOCK_ABBREVIATION_BYTES_MAX + 1])
{
    if (tn__lock_name_head(lease, length) == 0) {
        return (struct tn__span){(const uint8_t *)lease, length};
    }
    struct tn__span whole = tn__long_names_find(api, lease, length);
    return whole.count != 0 ? whole
                            : (struct tn__span){(const uint8_t *)buffer,
                                                tn__lock_name_abbreviate(lease, length, buffer)};
}

bool tn__long_names_match(const struct tn__api *api, const char *lease, size_t length,
                          const char *prefix, size_t prefix_bytes)
{
    size_t head = tn__lock_name_head(lease, length);
    if (head == 0) {
        return length >= prefix_bytes && memcmp(lease, prefix, prefix_bytes) == 0;
    }
    struct tn__short_name abbreviated;
    if (tn__lock_name_parse(prefix, prefix_bytes, &abbreviated) &&
        is_same_lease(&abbreviated, lease, length)) {
        return true;
    }
    struct tn__span whole = tn__long_names_find(api, lease, length);
    if (whole.count == 0) {
        return memcmp(lease, prefix, tn__smaller(head, prefix_bytes)) == 0;
    }
    return whole.count >= prefix_bytes && memcmp(whole.at, prefix, prefix_bytes) == 0;
}
