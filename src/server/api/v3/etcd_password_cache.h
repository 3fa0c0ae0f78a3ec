/* Remembers which passwords have matched their bcrypt hashes, so that many clients can log in again
 * at the same moment, as they do when the secret of the tokens is replaced.
 *
 * An entry is the HMAC of a stored hash and its password, under a random key that is only in this
 * process's memory. It names no user. Each login brings the hash that the store has for its user at
 * that time. So no entry must be invalidated: after a new password, a deletion of the user or a
 * loaded snapshot, the hash differs or is missing, and the entry matches nothing.
 *
 * Only the thread of etcd_passwords.h uses the cache, when a login has its turn in the queue. So
 * each wrong guess still costs a whole bcrypt check. A lookup before the queue would let a client
 * test guesses at any rate, by giving up on each one that is not answered at once. */
#ifndef TN_API_ETCD_PASSWORD_CACHE_H
#define TN_API_ETCD_PASSWORD_CACHE_H

struct tn__password_cache;

/* NULL: there is no memory or no randomness. The functions below accept that as a cache that stays
 * empty. */
struct tn__password_cache *tn__password_cache_new(void);
void tn__password_cache_free(struct tn__password_cache *cache);

/* Is the password known to match the hash? Entries are compared in constant time. */
bool tn__password_cache_has(const struct tn__password_cache *cache, const char *hash,
                            const char *password);

/* The password matches the hash. This may evict an older entry. */
void tn__password_cache_add(struct tn__password_cache *cache, const char *hash,
                            const char *password);

#endif
