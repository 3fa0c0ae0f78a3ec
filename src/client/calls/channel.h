/* What the requests of a client share. Any thread may use it.
 *
 * Each call, lock and watch takes a *channel* while it has requests, and uses it alone. So the
 * machines need no mutex. A channel borrows its connections from the client's pool (pool.h), and an
 * idle channel has none. All channels have one login. */
#ifndef TN_CLIENT_CHANNEL_H
#define TN_CLIENT_CHANNEL_H

#include <pthread.h>
#include <stdatomic.h>

#include "client/calls/caller.h"
#include "client/protocol/write_client.h"

/* The session of one write at a time (O9). It does not belong to a channel: a lock or watch keeps
 * that for long, and idle channels are dropped. */
struct tn__writer {
    struct tn__write_client decisions;
    struct tn__writer *next; /* among the idle ones */
};

struct tn__channel {
    struct tn__caller caller;
    struct tn__channels *channels;
    /* Not NULL: the host has its own words for errors. A repeated request that fails then gives no
     * explanation, and leaves its last answer here. The host releases that. */
    struct tn__call_answer *refusal;
    struct tn__channel *next; /* among the idle ones */
};

/* What each channel begins with. The pointers are borrowed. */
struct tn__channel_settings {
    const struct tn__endpoint_list *endpoints; /* valid ones */
    tn_time timeout;
    struct tn__http_tls tls; /* with the pool */
    char *login;             /* the body of a login; NULL: there is no user */
    void (*on_warning)(const char *text, void *data);
    void *data;
    const atomic_bool *is_cancelled; /* the whole client; only a message depends on it */
};

struct tn__channels {
    struct tn__channel_settings settings; /* the owner sets them before the first channel */
    uint64_t process;                     /* tn__fork_identity() */
    struct tn__http_login login;          /* unused without a user */

    pthread_mutex_t mutex; /* guards the rest */
    struct tn__channel *idle;
    uint32_t idle_count;
    struct tn__writer *idle_writers; /* as many as there have been writes at one time */
    tn_time no_opening_until;        /* the latest of all writers (O12) */
};

/* `channels` is all zero. */
void tn__channels_init(struct tn__channels *channels);

/* All channels and writers must have been returned. */
void tn__channels_close(struct tn__channels *channels);

/* Why no request can be made any more, after fork() or exit(). NULL: requests can be made. */
const char *tn__channels_why_over(const struct tn__channels *channels);

/* NULL: out of memory. */
struct tn__channel *tn__channels_take(struct tn__channels *channels);

/* The channel's machines must have ended. It gets its usual timeout and `refusal` again. */
void tn__channels_return(struct tn__channel *channel);

/* The writer that was used last, or a new one. NULL: out of memory. */
struct tn__writer *tn__writer_take(struct tn__channels *channels);
void tn__writer_return(struct tn__channels *channels, struct tn__writer *writer);

#endif
