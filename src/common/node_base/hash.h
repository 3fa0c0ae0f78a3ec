/* The hashes of a node, which must compile without the library xxHash. Pure. */
#ifndef TN_BASE_HASH_H
#define TN_BASE_HASH_H

#include "common/base/bytes.h"
#include "common/base/random.h"

static inline uint64_t tn__hash_mix(uint64_t word)
{
    return tn__random_next(&word);
}

/* For short keys in memory. It is not cryptographic, and may change: never store or send it. */
static inline uint64_t tn__hash(uint64_t seed, const void *key, size_t count)
{
    const uint8_t *bytes = key;
    uint64_t hash = tn__hash_mix(seed + count);
    uint64_t last = 0;
    if (count >= 8) {
        for (size_t at = 0; at + 8 < count; at += 8) {
            hash = tn__hash_mix(hash ^ tn__get_u64(bytes + at));
        }
        last = tn__get_u64(bytes + count - 8); /* may overlap the word before it */
    } else {
        for (size_t at = 0; at < count; at++) {
            last = last << 8 | bytes[at];
        }
    }
    return tn__hash_mix(hash ^ last);
}

/* XXH64 of the 8 little-endian bytes of `word`. Members exchange it, so it must not change. */
static inline uint64_t tn__hash_xxh64(uint64_t seed, uint64_t word)
{
    const uint64_t primes[] = {0x9e3779b185ebca87U, 0xc2b2ae3d27d4eb4fU, 0x165667b19e3779f9U,
                               0x85ebca77c2b2ae63U, 0x27d4eb2f165667c5U};
    word *= primes[1];
    uint64_t hash = (seed + primes[4] + sizeof(word)) ^ ((word << 31 | word >> 33) * primes[0]);
    hash = (hash << 27 | hash >> 37) * primes[0] + primes[3];
    hash = (hash ^ hash >> 33) * primes[1];
    hash = (hash ^ hash >> 29) * primes[2];
    return hash ^ hash >> 32;
}

#endif
