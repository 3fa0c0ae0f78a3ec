/* What the client of a lock (lock_client.h) and its host exchange: actions, events and reasons.
 *
 * The host has one connection for calls to each endpoint, and one *stream*: the session of a plain
 * lock, or the watch of a durable one. It encodes and decodes, and logs in where that is needed.
 *
 * A holder's new session replaces its stream with the answer OK, and not before.
 *
 * A renewal that `may_be_late` stays *outstanding* after its timeout, until its connection is
 * closed or gets another request. The host sets the connection of such a KEEP_ALIVE aside, at
 * `late_index`, so that the endpoint's next request gets another one. It closes those from the
 * client's `durable.late_count` on.
 *
 * The host sends a request that `yields_to_renewal` only after a first round trip with the member
 * on the new connection. If the outstanding answer arrives before that, the event is CANCELLED. */
#ifndef TN_LOCKS_LOCK_CLIENT_IO_H
#define TN_LOCKS_LOCK_CLIENT_IO_H

#include <tenure/limits.h>
#include <tenure/types.h>

#include "client/protocol/lease_keys.h"
#include "common/locks/durable_queue.h"

#define TN_LOCK_ID_BYTES 64U
#define TN_LOCK_ERROR_BYTES 32U
#define TN_LOCK_LATE_MAX 2U /* outstanding renewals of a lease; each needs a descriptor */
/* A sentence may have the lock's name twice, as it quotes the server. */
#define TN_LOCK_TEXT_BYTES (2 * TN_LOCK_NAME_BYTES_MAX + 1024)

/* ---- Actions --------------------------------------------------------------------------------- */

/* The requests, each with the fields of its answer OK. */
enum tn__lock_operation {
    /* Probes. UNAVAILABLE means no, and OK stands for each other answer. */
    TN_LOCK_OP_HAS_MAJORITY,
    TN_LOCK_OP_VOTES,
    TN_LOCK_OP_SERVES,
    TN_LOCK_OP_CAN_GRANT, /* REFUSED: the server does not say */

    /* A plain lock. An acquire with an `id` asks the member to adopt that lock. */
    TN_LOCK_OP_OPEN_SESSION, /* acquire, and wait for `wait_ns`. The stream has the outcome */
    TN_LOCK_OP_ACQUIRE,      /* a try without a session; its success is GRANTED */
    TN_LOCK_OP_RENEW,        /* `id`: valid_ns, is_adoptable */
    TN_LOCK_OP_RELEASE,      /* `id`, of a lock or of a wait */
    TN_LOCK_OP_WHO,          /* is_in_use, is_outer */

    /* A durable lock, with the action's `lease`. */
    TN_LOCK_OP_STATUS,       /* is_tenured, drift_ppm, is_outer, outer_lease */
    TN_LOCK_OP_GRANT_LEASE,  /* ttl_ns */
    TN_LOCK_OP_KEEP_ALIVE,   /* keys; ttl_ns, which is 0 if the lease has ended */
    TN_LOCK_OP_REVOKE,       /* none */
    TN_LOCK_OP_PUT_KEY,      /* unless it exists: token */
    TN_LOCK_OP_READ_KEY,     /* version; 0: the key is gone */
    TN_LOCK_OP_READ_QUEUE,   /* queue. NOT_FOUND: no key of the client has its token */
    TN_LOCK_OP_OPEN_WATCH,   /* of the blockers, from the revision after the last READ_QUEUE */
    TN_LOCK_OP_READ_BLOCKER, /* version, of the first blocker */

    /* The check for the other kind. REFUSED: it is not offered, or not permitted. */
    TN_LOCK_OP_CHECK_KEYS,    /* is_in_use */
    TN_LOCK_OP_CHECK_QUEUE,   /* queue, with all keys */
    TN_LOCK_OP_CHECK_STALL,   /* is_in_use. UNAVAILABLE, also if not offered: is_impossible */
    TN_LOCK_OP_CHECK_QUERY,   /* is_in_use. UNAVAILABLE: is_impossible */
    TN_LOCK_OP_CHECK_ACQUIRE, /* for TN_KIND_TTL_NS, with `wait_ns`: id */
    TN_LOCK_OP_CHECK_RELEASE, /* `id` */
    TN_LOCK_OP_CHECK_HOLDER,  /* is_check; token, or 0 if it is unknown */
};

enum tn__lock_action_kind {
    TN_LOCK_DO_NOTHING, /* the wait has failed, or the release has ended. No event follows */
    TN_LOCK_DO_CALL,    /* send a request, and wait for its answer */
    TN_LOCK_DO_SLEEP,
    TN_LOCK_DO_HOLD, /* like SLEEP, while the program uses the lock. It may release it now */
};

enum tn__lock_warning {
    TN_LOCK_WARN_RETRY = 1,       /* no endpoint serves, for the client's `reason` */
    TN_LOCK_WARN_FOREIGN_KEY = 2, /* the first blocker is no key of this lock */
    TN_LOCK_WARN_TWO_KINDS = 4,
    TN_LOCK_WARN_UNCHECKED = 8,     /* a plain lock is used although the store is stalled */
    TN_LOCK_WARN_RESTART_WAIT = 16, /* a durable lock waits for its end */
};

/* The host first warns and closes. Exactly one event ends the action. */
struct tn__lock_action {
    uint32_t warnings;    /* a set of enum tn__lock_warning */
    uint32_t disconnects; /* a set of endpoints; a load balancer may then choose another member */
    bool closes_stream;

    enum tn__lock_action_kind kind;
    tn_time deadline; /* the event TIMEOUT is due then */
    bool listens;     /* an event of the stream ends the action. Otherwise such events wait */

    enum tn__lock_operation operation;
    uint32_t endpoint;
    bool uses_stream;       /* send the request on the stream's connection */
    bool yields_to_renewal; /* OPEN_SESSION: see above */
    bool names_lock;        /* RELEASE: add the name, so that each member drops the lock */
    bool may_be_late;       /* RENEW, KEEP_ALIVE: it stays outstanding after a timeout */
    bool resumes; /* these two: send nothing, and read the outstanding answer. CLOSED: none is */
    uint32_t late_index; /* KEEP_ALIVE, with one of these flags */
    char id[TN_LOCK_ID_BYTES];
    tn_time wait_ns;
    int64_t lease;
    size_t keys_max;      /* READ_QUEUE: the newest ones; 0: all */
    int64_t revision_max; /* READ_QUEUE: of their creation */
    bool skips_readers;   /* READ_QUEUE of all keys: but not those that begin with NAME/shared- */
};

/* ---- Reasons --------------------------------------------------------------------------------- */

enum tn__lock_why {
    TN_LOCK_WHY_NONE,
    /* A request has failed, and the host's `text` describes that. */
    TN_LOCK_WHY_UNREACHABLE,
    TN_LOCK_WHY_NO_ANSWER,
    TN_LOCK_WHY_REFUSED,
    /* Why a wait has failed, or goes on. */
    TN_LOCK_WHY_NOT_READY,   /* the endpoint has no majority or no vote, and another one serves */
    TN_LOCK_WHY_NO_DECISION, /* the server has the request, and has not decided in time */
    TN_LOCK_WHY_HELD,
    TN_LOCK_WHY_BLOCKED,       /* by a key that is no lock */
    TN_LOCK_WHY_WAIT_OVER,     /* the server has ended the wait */
    TN_LOCK_WHY_HELD_ALL_TIME, /* the limit of the wait has passed, and the lock has a holder */
    TN_LOCK_WHY_NO_HOLDER,     /* the same, but no holder is known */
    TN_LOCK_WHY_OTHER_KIND,
    TN_LOCK_WHY_NO_CHECK,     /* the check for the other kind got no answer, as `text` describes */
    TN_LOCK_WHY_RESTART_WAIT, /* the members can't make that check yet */
    TN_LOCK_WHY_DEADLOCK,     /* the program runs under this lock */
    TN_LOCK_WHY_SHARED, /* it runs under a durable lock of this name, which has other holders */
    TN_LOCK_WHY_OTHER_LIMIT,
    TN_LOCK_WHY_PLACE_LOST, /* the waiter's key or lease is gone */
    TN_LOCK_WHY_MARGIN,     /* the margin leaves no time to use the lock */
    TN_LOCK_WHY_GIVEN_UP,
    /* Why a lock ends. */
    TN_LOCK_WHY_UNKNOWN_ID,
    TN_LOCK_WHY_NOT_RETURNED, /* its session has ended, and no member has returned the lock */
    TN_LOCK_WHY_NO_MORE_TIME, /* its member answers, but has not renewed its own lease */
    TN_LOCK_WHY_STOPPING,
    TN_LOCK_WHY_EXPIRED,
    TN_LOCK_WHY_LEASE_ENDED,
    /* From here on an operator has ended it. */
    TN_LOCK_WHY_OPERATOR,
    TN_LOCK_WHY_HANDED_OVER,
    TN_LOCK_WHY_FORCED,
    TN_LOCK_WHY_UNLOCKED,
    TN_LOCK_WHY_KEY_DELETED,
};

struct tn__lock_reason {
    enum tn__lock_why why;
    uint32_t endpoint; /* of the request that has shown it */
    bool is_late;      /* the limit of the wait has passed */
    char error[TN_LOCK_ERROR_BYTES];
    char text[TN_LOCK_TEXT_BYTES];
};

/* ---- Events ---------------------------------------------------------------------------------- */

enum tn__lock_event_kind {
    TN_LOCK_GOT_TIMEOUT,
    TN_LOCK_GOT_CANCELLED,   /* the program gives up its wait, or cuts a renewal short */
    TN_LOCK_GOT_UNREACHABLE, /* there is no connection, or no tenured at its end */
    TN_LOCK_GOT_CLOSED,      /* the connection broke, so an answer may be lost */
    TN_LOCK_GOT_END,         /* the server has ended the stream */

    /* From here on the server has answered. */
    TN_LOCK_GOT_OK,      /* on the stream: an event without a meaning for the client */
    TN_LOCK_GOT_GRANTED, /* id, token, valid_ns, ttl_ns, is_adoptable */
    TN_LOCK_GOT_HELD,
    TN_LOCK_GOT_WAIT_OVER,
    TN_LOCK_GOT_NOT_FOUND,
    TN_LOCK_GOT_UNAVAILABLE, /* a refusal that a later request may not meet */
    TN_LOCK_GOT_REFUSED,     /* one that each repetition would meet */

    /* From here on an event is not the outcome of an acquire. */
    TN_LOCK_GOT_QUEUED, /* id; valid_ns: what is left of the owner's lease, or 0 */
    TN_LOCK_GOT_ALIVE,
    TN_LOCK_GOT_MOVED,   /* successor */
    TN_LOCK_GOT_ENDING,  /* why */
    TN_LOCK_GOT_LOST,    /* why */
    TN_LOCK_GOT_DELETED, /* a watched key, or the history that would show it */
};

struct tn__lock_key {
    int64_t token;
    bool is_outer; /* the program runs under this key's lock */
};

/* Keys before the client's own, the oldest first. */
struct tn__lock_queue {
    size_t count;
    const struct tn__lock_key *keys;
    struct tn__durable_mode *modes; /* `count` + 1 entries, which the client may overwrite */
};

/* Pointers are borrowed for one call. */
struct tn__lock_event {
    enum tn__lock_event_kind kind;
    tn_time now;
    tn_time sent; /* no later than the sending of the request; 0: it was not sent */
    bool is_of_stream;
    bool is_witness;      /* UNREACHABLE: a witness has refused the request */
    bool is_silent;       /* CANCELLED: with earlier cancelled requests, it counts as a timeout */
    bool is_busy;         /* TIMEOUT: the client's other adoptions got answers there meanwhile */
    bool is_owner_silent; /* UNAVAILABLE: the member that has the id does not answer this one */
    const char *error;    /* of a failure, the word for programs and the sentence; may be NULL */
    const char *text;

    const char *id;
    uint64_t token;
    tn_time valid_ns;
    tn_time ttl_ns;
    int64_t outer_lease; /* of the key of the outer plain lock; 0: it has none */
    int64_t version;
    struct tn__lease_keys keys;
    uint32_t drift_ppm;
    uint32_t successor; /* an endpoint; their count: it is none of them */
    enum tn__lock_why why;
    bool is_adoptable;
    bool is_in_use;
    bool is_check;      /* the plain lock is that of another check */
    bool is_impossible; /* the store is stalled, or the members are in their restart wait */
    bool is_denied;     /* REFUSED: see TN_KIND_DENIED */
    bool is_outer;      /* the program runs under the plain lock of this name */
    bool is_tenured;
    struct tn__lock_queue queue;
};

#endif
