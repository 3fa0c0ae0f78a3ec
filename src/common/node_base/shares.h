/* Shares of a limited number of places: one client never takes them all.
 *
 * Rule: a client may take one more place only while it holds fewer than are free. So a single
 * client gets half of all places, a second one half of the rest, and there is room for another.
 *
 * A client is a 64-bit key that the caller makes from its name with a secret seed. Equal keys are
 * one client. Pure. The table is the caller's memory. It is never full, as each entry has a place.
 */
#ifndef TN_BASE_SHARES_H
#define TN_BASE_SHARES_H

#include <stdbool.h>
#include <stdint.h>

struct tn__share {
    uint64_t client;
    uint32_t held; /* places; 0: the entry is free */
    uint32_t reserved;
};

struct tn__shares {
    struct tn__share *table; /* open addressing, linear probing */
    uint32_t table_mask;     /* its size less one */
    uint32_t places;         /* how many there are */
    uint32_t used;           /* how many are held, by all clients */
};

/* Entries that the table for so many places needs: a power of two, at most half full. */
uint32_t tn__shares_table_size(uint32_t places);

/* `table` has tn__shares_table_size(places) zeroed entries and is borrowed until the last call. */
void tn__shares_init(struct tn__shares *shares, struct tn__share *table, uint32_t places);

/* Take a place for the client. False: it holds as many as are free, or none is free. */
bool tn__shares_take(struct tn__shares *shares, uint64_t client);

/* Take a place without the rule, for a caller that has another one. No more clients than `places`
 * may hold any. */
void tn__shares_add(struct tn__shares *shares, uint64_t client);

/* Give a place back that the client holds. */
void tn__shares_give(struct tn__shares *shares, uint64_t client);

/* How many places the client holds. */
uint32_t tn__shares_held(const struct tn__shares *shares, uint64_t client);

#endif
