/* Each kind of call of tenure/client.h is one machine (client/loop/task.h), its *performer*. A
 * blocking function drives that machine on the program's thread, and a queued call in the loop. */
#ifndef TN_CLIENT_PERFORMER_H
#define TN_CLIENT_PERFORMER_H

#include "client/calls/repeated.h"
#include "client/loop/loop.h"
#include "client/public/client_internal.h"

/* A performer is never dropped: its steps go on until its result, and by then it has freed all that
 * its state refers to. Before each step, the task's `is_cancelled` gets the call's cancellation. A
 * step may clear that field, to clean up. An object of the operation may be another client's. */
struct tn__performer {
    /* The first step checks `scope->operation`. The last one returns the error, and has set the
     * other fields of `scope->result`. */
    int (*step)(struct tn__scope *scope, struct tn__task *task);
    size_t state_bytes; /* `scope->state` has so many zeros at first, and is never moved */
    bool is_unpaced;    /* a queued call begins at once, however many calls run */
    bool goes_on;       /* it takes a bounded time, and is never cancelled */
};

/* The state of a performer that `goes_on` has at most this size, so it needs no allocation. */
constexpr size_t TN_SMALL_STATE_BYTES = 256;

extern const struct tn__performer tn__get_performer, tn__list_performer, tn__write_performer,
    tn__holder_performer, tn__tables_performer;
extern const struct tn__performer tn__lock_performer, tn__release_performer,
    tn__await_lock_performer;
/* tn__update_performer only waits: its caller has set the value by tn_registration_update(). */
extern const struct tn__performer tn__register_performer, tn__update_performer,
    tn__unregister_performer;
extern const struct tn__performer tn__watch_performer, tn__await_watch_performer;

/* Make a call on this thread. `scope` is from tn__scope_of(), and its client may be NULL. */
[[nodiscard]] int tn__perform(const struct tn__performer *performer, struct tn__scope *scope,
                              const struct tn_operation *operation, struct tn_result *result);

/* Within a step of a blocking call that then returns TN_PENDING: let the loop make the further
 * steps, while the program's thread sleeps. False: the loop can't start, so nothing changes. */
bool tn__scope_move_to_loop(struct tn__scope *scope);

/* Check the operation's key as a lock's name, and the call. Then start `request` with a channel of
 * its own, and the operation's time limit. */
[[nodiscard]] int tn__scope_ask_about_lock(struct tn__scope *scope, struct tn__repeated *repeated,
                                           const struct tn__call_request *request);

/* If `result` is an error of this request, make its code and its reason the call's. Returns it. */
int tn__scope_take_result(struct tn__scope *scope, const struct tn__repeated *request, int result);

/* One step of `scope->performer`, for its task. */
[[nodiscard]] int tn__scope_step(struct tn__scope *scope, struct tn__task *task);

/* A queued call has a reference to each object of its operation, and drops it on any thread, also
 * within on_end() in a loop. So a drop never waits, and nor does tn_watch_close() there. */
struct tn_watch *tn__watch_retain(struct tn_watch *watch);
void tn__watch_drop(struct tn_watch *watch); /* NULL does nothing */

#endif
