/* Passwords: making and checking their hashes.
 *
 * Each one takes about 50 ms of a processor, on purpose: that makes guessing slow. So a thread of
 * its own does it, one after the other, and never the loop. The thread has the usual priority,
 * because with a lower one it gets almost no time on a busy machine.
 * It checks a right password only once (etcd_password_cache.h).
 *
 *     loop --- tn__passwords_ask() ---> queue ---> thread --- errand ---> done(), on the loop
 *
 * A client that asks for many at once waits for itself: its second one comes after the first one of
 * every other client. The places in the queue are shared, too (common/node_base/shares.h). */
#ifndef TN_API_ETCD_PASSWORDS_H
#define TN_API_ETCD_PASSWORDS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/node_base/shares.h"
#include "server/kv/kv.h"
#include "node/runtime/node_front.h"
#include "common/os/thread.h"
#include "server/service/service.h"

/* Hundreds of clients behind one address log in at once when a member starts again. */
#define TN_PASSWORDS_PLACES 1024U

struct tn__passwords;

/* The caller's, until done() is called. */
struct tn__password_job {
    struct tn__errand errand;
    struct tn__passwords *passwords;
    void (*done)(struct tn__password_job *job);
    bool (*is_wanted)(const struct tn__password_job *job); /* [loop] false: it fails without work */
    uint64_t client; /* the share of the queue is counted by this key */
    char password[TN_PASSWORD_BYTES_MAX + 1];
    char hash[TN_KV_HASH_BYTES_MAX + 1]; /* to compare with; "": make it */
    bool succeeded;                      /* the password is right, or the hash was made */
    uint64_t turn;
    struct tn__password_job *next;
};

struct tn__passwords {
    struct tn_node *node;
    uint32_t cost; /* of new hashes: 2^cost rounds */
    struct tn__worker worker;
    struct tn__password_job *first; /* the queue, by turn; guarded by the worker's mutex */
    uint64_t turn;                  /* of the last job that was taken; the same */
    struct tn__shares shares;       /* the loop's */
    struct tn__share table[2 * TN_PASSWORDS_PLACES];
};

void tn__passwords_init(struct tn__passwords *passwords, struct tn_node *node, uint32_t cost);

/* Make a hash, or compare with one [loop]. False: the queue is full, or the client has its share of
 * it. */
bool tn__passwords_ask(struct tn__passwords *passwords, struct tn__password_job *job);

/* End the thread. All jobs that are left fail. The loop has ended. */
void tn__passwords_stop(struct tn__passwords *passwords);

#endif
