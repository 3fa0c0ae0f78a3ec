/* SipHash-2-4 (Aumasson and Bernstein, 2012): a keyed hash for short inputs. Unlike xxHash it is a
 * cryptographic function, so a result does not reveal its key. Pure. */
#ifndef TN_BASE_SIPHASH_H
#define TN_BASE_SIPHASH_H

#include <stddef.h>
#include <stdint.h>

/* `key` has the key's 16 bytes as two little-endian numbers. */
uint64_t tn__siphash(const uint64_t key[2], const uint8_t *bytes, size_t count);

#endif
