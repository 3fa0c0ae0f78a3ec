/* Fallback addresses: where to look for a member whose stored addresses fail.
 *
 * The roster stores each member's addresses, and only a quorum can change them. So members that
 * have all moved need another source: the addresses in their options. Those of --peers have a
 * member's name. Those of --join have none, and may lead to any member, also to this node.
 *
 * A fallback *applies* to a member if it has that member's name. One without a name applies unless
 *   - it is this node's own address, or
 *   - the roster stores it for another member, and this node has not moved.
 * A node that has not moved is reached at its stored address, so a member that has taken over
 * another member's address finds it. Thus a cluster whose options agree with its roster dials no
 * fallback, even while a member is down. Two members that have both moved try all addresses.
 *
 * node/net/peers_fallback.c dials, and node/replica/peers/greeting.h decides whether the answer
 * counts. */
#ifndef TN_BASE_FALLBACK_H
#define TN_BASE_FALLBACK_H

#include "common/node_base/roster.h"

struct tn__fallback {
    char name[TN_MEMBER_NAME_BYTES_MAX + 1];  /* "": of any member */
    char addresses[TN_ADDRESS_BYTES_MAX + 1]; /* "HOST:PORT", with commas */
};

struct tn__fallbacks {
    char own[TN_ADDRESS_BYTES_MAX + 1]; /* this node's addresses by its options; "": none */
    uint32_t count;
    struct tn__fallback list[TN_MEMBERS_MAX];
};

/* The search of the member in place `self` for the one in place `member`. All is borrowed. */
struct tn__fallback_search {
    const struct tn__fallbacks *fallbacks;
    const struct tn__roster *roster;
    uint32_t self;
    uint32_t member;
};

/* Do this node's options give it none of the addresses that the roster stores for it? */
bool tn__fallback_has_moved(const struct tn__fallbacks *fallbacks, const struct tn__roster *roster,
                            uint32_t self);

/* The fallbacks to dial, a bit for each index: those that apply, and have an address that is not
 * stored for the member. */
uint32_t tn__fallback_candidates(const struct tn__fallback_search *search);

/* The first index of `candidates` at or after `first`, or else the lowest one. Precondition:
 * `candidates` is not empty, and `first` is below TN_MEMBERS_MAX. */
uint32_t tn__fallback_next(uint32_t candidates, uint32_t first);

/* Is the certificate for this host or this member's name? Exactly one of the two is "". */
typedef bool tn__certificate_test(const void *certificate, const char *host, const char *name);

/* May a certificate that has neither the member's name nor a stored host of it speak for the
 * member? It needs the host of a fallback that applies. If that fallback has no name, the
 * certificate must not be known as another member's. */
bool tn__fallback_certifies(const struct tn__fallback_search *search, tn__certificate_test *is_for,
                            const void *certificate);

#endif
