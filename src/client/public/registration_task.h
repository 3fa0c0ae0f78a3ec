/* A registration: what client_registration.c and registration_task.c share. They are the host of
 * client/protocol/registration.h, which makes the decisions.
 *
 *     STARTING ---> KEEPING ------------------------> ENDING ---> ENDED
 *         |                  a close, or a second                   ^
 *         |                  registration of the key                |
 *         +------------------------- a failed start ----------------+
 *
 * The call that opens a registration makes the steps of the start. From then on the registration is
 * a task of the client's loop, so any thread can ask for the end, and wait for it. At rest it has
 * no channel and no descriptor.
 *
 * Renewals share their requests (client/calls/renewals.h). Each other request of a check needs a
 * connection of its own. After a fault all checks are due at once, and their handshakes would take
 * the time that their requests need. So those checks take turns for a few *slots*. Starts, closes
 * and locks need no slot. */
#ifndef TN_CLIENT_REGISTRATION_TASK_H
#define TN_CLIENT_REGISTRATION_TASK_H

#include "client/calls/renewals.h"
#include "client/calls/repeated.h"
#include "client/protocol/registration.h"
#include "client/protocol/round.h"
#include "client/public/performer.h"

enum tn__registration_phase : uint8_t {
    TN_PHASE_STARTING,
    TN_PHASE_KEEPING,
    TN_PHASE_ENDING,
    TN_PHASE_ENDED,
};

/* A call that waits for the next check, or for the end. */
struct tn__registration_waiter {
    LIST_ENTRY(tn__registration_waiter) link;
    struct tn__task *task; /* NULL: it has not begun to wait */
    uint64_t after;        /* the number of checks that had begun before it */
    tn_time deadline;
    bool is_answered;
    bool is_written;
};

/* A request that is not shared. */
struct tn__registration_request {
    struct tn__channel *channel;
    struct tn__repeated repeated;
    char subject[328]; /* of its warnings */
};

struct tn_registration {
    struct tn_client *client;
    struct tn__registrations *all; /* the client's */
    char *key;                     /* followed by a zero byte */
    size_t key_bytes;
    int64_t lease;
    atomic_size_t references;

    /* The mutex of `all` guards these. */
    enum tn__registration_phase phase;
    bool is_replaced;
    bool is_denied; /* its health has been that */
    struct tn__registration decisions;
    json_t *put; /* the request with the wanted value; a step sends a copy, outside the mutex */
    uint64_t checks_count;
    LIST_HEAD(, tn__registration_waiter) waiters;
    LIST_ENTRY(tn_registration) in_kept;

    /* Only the steps use the rest, and the program after the end. */
    enum tn__registration_step step;       /* the present one */
    enum tn__registration_outcome outcome; /* of the last step */
    int error;                             /* of the last step that has failed */
    char *why;                             /* of `error`; NULL: out of memory */
    char code[TN_LOCK_ERROR_BYTES];        /* the same */
    enum : uint8_t {
        TN_SENDING_NOTHING,
        TN_SENDING_SHARED,       /* in `round` */
        TN_SENDING_SHARED_AGAIN, /* in a second one, for a load balancer */
        TN_SENDING_AWAITS_SLOT,
        TN_SENDING_SINGLY, /* `request` */
    } sending;
    enum : uint8_t { TN_SLOT_NONE, TN_SLOT_AWAITED, TN_SLOT_TAKEN } slot;
    tn_time slot_at; /* when it was taken */
    uint64_t share;  /* of a further slot */
    TAILQ_ENTRY(tn_registration) in_due;
    tn_time end;       /* of the start, or of the close */
    bool is_one_round; /* the start has no time limit of its own */
    struct tn__registration_request *request;
    struct tn__renewal renewal;
    struct tn__round round;
    struct tn__lock_endpoints known; /* what the client has of the round's choice */
    struct tn__task task;
};

/* Begin the start of a registration that has its key, lease and value. */
void tn__registration_begin(struct tn_registration *registration, tn_time ttl_ns,
                            tn_time timeout_ns, bool is_withdrawn);

/* A step of the start. TN_OK: the client's loop, which must have started, keeps it from now on. */
[[nodiscard]] int tn__registration_step_start(struct tn_registration *registration,
                                              struct tn__task *task);

/* Let a registration that is kept remove its key. The mutex is held. */
void tn__registration_begin_end(struct tn_registration *registration);

static inline const char *tn__registration_why(const struct tn_registration *registration)
{
    return registration->why != nullptr ? registration->why : "out of memory";
}

/* ---- registration_requests.c ----------------------------------------------------------------- */

/* Go on with the request of `step`, until it has its `outcome`. The mutex is not held at the call.
 * It is held after TN_OK, so that the caller reports the outcome before an update can come. */
[[nodiscard]] int tn__registration_send(struct tn_registration *registration,
                                        struct tn__task *task);

/* Wait for a slot, unless the registration has one. */
[[nodiscard]] int tn__registration_await_slot(struct tn_registration *registration);

/* A check has ended: drop its shared renewal, and its slot or its wait for one. */
void tn__registration_leave_slot(struct tn_registration *registration, bool is_written);

/* The registration adds nothing to the number of slots any more. */
void tn__registration_drop_share(struct tn_registration *registration);

#endif
