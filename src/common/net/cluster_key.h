/* The cluster key: a secret that all members read from a file. key_proof.h has the codes that prove
 * it. */
#ifndef TN_NET_CLUSTER_KEY_H
#define TN_NET_CLUSTER_KEY_H

#include <stdbool.h>
#include <stddef.h>

#include "common/net/derived_keys.h"

#define TN_CLUSTER_KEY_BYTES_MIN 16
#define TN_CLUSTER_KEY_BYTES_MAX 1024

struct tn__cluster_key {
    uint8_t bytes[TN_CLUSTER_KEY_BYTES_MAX];
    uint32_t length; /* 0: there is no key */
};

/* Read a key. Line ends after it do not count. A file that other users may read is refused. `why`
 * names the file, what is wrong and what to do. Errors: TN_ERROR_KEY. */
int tn__cluster_key_read(struct tn__cluster_key *key, const char *file, char *why, size_t why_size);

/* Overwrite the key, so that no freed memory holds it. */
void tn__cluster_key_forget(struct tn__cluster_key *key);

/* Make a one-way hash of all keys that a member trusts. It is 0 if there are none. False: OpenSSL
 * has no memory. */
bool tn__cluster_key_tag(const struct tn__cluster_key *key, const struct tn__derived_keys *derived,
                         uint64_t *tag);

#endif
