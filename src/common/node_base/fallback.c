/* See fallback.h. */
#include "common/node_base/fallback.h"

#include <string.h>

#include "common/base/address_text.h"
#include "common/base/assert.h"

bool tn__fallback_has_moved(const struct tn__fallbacks *fallbacks, const struct tn__roster *roster,
                            uint32_t self)
{
    return fallbacks->own[0] != '\0' &&
           !tn__addresses_overlap(fallbacks->own, roster->addresses[self]);
}

/* The members whose stored addresses are not searched for the wanted member. */
static tn_member_set find_address_owners(const struct tn__fallback_search *search)
{
    return tn__fallback_has_moved(search->fallbacks, search->roster, search->self)
               ? 0
               : tn__roster_members(search->roster) & ~(1U << search->member);
}

static bool fallback_applies(const struct tn__fallback_search *search,
                             const struct tn__fallback *fallback)
{
    const struct tn__roster *roster = search->roster;
    if (roster->version == 0 || tn__roster_is_replaced(roster, search->member)) {
        return false; /* a fixed list stores no address, and a replaced member does not return */
    }
    if (fallback->name[0] != '\0') {
        return strcmp(fallback->name, roster->names[search->member]) == 0;
    }
    bool is_taken = tn__addresses_overlap(fallback->addresses, search->fallbacks->own);
    for (tn_member_set left = find_address_owners(search); left != 0; left &= left - 1) {
        is_taken |=
            tn__addresses_overlap(fallback->addresses, roster->addresses[__builtin_ctz(left)]);
    }
    return !is_taken;
}

static bool has_unstored_address(const char *addresses, const char *stored)
{
    bool has = false;
    for (size_t length; *addresses != '\0'; addresses += length + (addresses[length] == ',')) {
        char one[TN_ADDRESS_BYTES_MAX + 1];
        length = strcspn(addresses, ",");
        memcpy(one, addresses, length);
        one[length] = '\0';
        has |= !tn__addresses_overlap(one, stored);
    }
    return has;
}

uint32_t tn__fallback_candidates(const struct tn__fallback_search *search)
{
    uint32_t candidates = 0;
    for (uint32_t i = 0; i < search->fallbacks->count; i++) {
        const struct tn__fallback *fallback = &search->fallbacks->list[i];
        if (fallback_applies(search, fallback) &&
            has_unstored_address(fallback->addresses, search->roster->addresses[search->member])) {
            candidates |= 1U << i;
        }
    }
    return candidates;
}

uint32_t tn__fallback_next(uint32_t candidates, uint32_t first)
{
    tn_assert(candidates != 0 && first < TN_MEMBERS_MAX);
    uint32_t later = candidates >> first << first;
    return (uint32_t)__builtin_ctz(later != 0 ? later : candidates);
}

/* ---- Certificates ---------------------------------------------------------------------------- */

static bool is_for_a_host(const char *addresses, tn__certificate_test *is_for,
                          const void *certificate)
{
    struct tn__address address;
    enum tn__scheme scheme;
    while (tn__address_next(&addresses, &address, &scheme)) {
        if (is_for(certificate, address.host, "")) {
            return true;
        }
    }
    return false;
}

static bool is_for_another_member(const struct tn__fallback_search *search,
                                  tn__certificate_test *is_for, const void *certificate)
{
    const struct tn__roster *roster = search->roster;
    tn_member_set owners = find_address_owners(search);
    bool is = is_for_a_host(search->fallbacks->own, is_for, certificate);
    for (uint32_t i = 0; i < roster->count && !is; i++) {
        is =
            i != search->member && roster->ids[i] != 0 &&
            (is_for(certificate, "", roster->names[i]) ||
             ((owners >> i & 1U) != 0 && is_for_a_host(roster->addresses[i], is_for, certificate)));
    }
    return is;
}

bool tn__fallback_certifies(const struct tn__fallback_search *search, tn__certificate_test *is_for,
                            const void *certificate)
{
    for (uint32_t i = 0; i < search->fallbacks->count; i++) {
        const struct tn__fallback *fallback = &search->fallbacks->list[i];
        if (fallback_applies(search, fallback) &&
            is_for_a_host(fallback->addresses, is_for, certificate)) {
            return fallback->name[0] != '\0' || !is_for_another_member(search, is_for, certificate);
        }
    }
    return false;
}
