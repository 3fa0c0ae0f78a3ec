/* Declarations shared by the files of the service. service.h explains the terms. */
#ifndef TN_SERVICE_ETCD_INTERNAL_H
#define TN_SERVICE_ETCD_INTERNAL_H

#include "service/etcd_call.h"

/* Interval of the periodic check of all calls. */
#define TN_ETCD_TICK_NS TN_SECOND

/* Output bytes per step of a long response. options.step_looks_max bounds the step's work. */
#define TN_ETCD_STEP_BYTES (48U << 10)

static inline size_t tn__etcd_step_bytes(const struct tn__etcd_call *call)
{
    return call->form->step_bytes != 0 ? call->form->step_bytes : TN_ETCD_STEP_BYTES;
}

/* Invoke a callback of the host. */
#define TN__HOST(service, function) (service)->options.host->function((service)->options.context)
#define TN__HOST_WITH(service, function, ...)                                                      \
    (service)->options.host->function((service)->options.context, __VA_ARGS__)

static inline void tn__etcd_free(const struct tn__memory *memory, void *block)
{
    if (block != NULL) {
        memory->allocate(memory->context, block, 0);
    }
}

/* ---- etcd_store.c ---------------------------------------------------------------------------- */

/* These two bracket each event. Ending the outermost event frees the calls that are OVER. */
void tn__etcd_event_begin(struct tn__service *service, tn_time now);
void tn__etcd_event_end(struct tn__service *service);

/* Non-blocking tn__etcd_lock(). False: another thread has the lock. */
bool tn__etcd_try_lock(struct tn__service *service);

/* Initialize an arena for the messages of one step. */
void tn__etcd_arena_init(const struct tn__service *service, struct tn__arena *arena);

/* The id in etcd's API of a reservation made by MemberAdd. Its member keeps that id. */
uint64_t tn__etcd_seat_number(const struct tn__service *service,
                              const struct tn__kv_reservation *seat);
/* The member that has joined with this reservation, or is about to; 0: none. */
tn_node_id tn__etcd_seat_holder(const struct tn__kv_reservation *seat,
                                const struct tn__roster *roster);

/* ---- etcd_ask.c: while the store is open ----------------------------------------------------- */

/*
 * Propose ask->command, a command of kv.h. On success, ask->result has its result. An error that
 * means "not executed" is never reported for a command that may still be executed.
 */
void tn__etcd_propose(struct tn__etcd_ask *ask);
/* The same for a client's command, with backpressure: it is queued while many are in flight. */
void tn__etcd_propose_in_turn(struct tn__etcd_ask *ask);
/* Remove a queued operation (state WAITS) from the backlog, without calling done(). */
void tn__etcd_withdraw(struct tn__etcd_ask *ask);

/* Propose in one attempt of at most `timeout`, for maintenance. Client metrics do not count it. */
void tn__etcd_propose_once(struct tn__etcd_ask *ask, tn_time timeout);

/* A linearizable read in one attempt, for opening the store. */
void tn__etcd_read_once(struct tn__etcd_ask *ask, tn_time timeout);

/*
 * Start a linearizable read. Returns true if the store is already up to date: then `done` is not
 * called. Otherwise `done` is called when the read ends.
 */
bool tn__etcd_read(struct tn__etcd_ask *ask);

/* May an operation that began at `begun_at` keep waiting? Without a leader it times out sooner. */
bool tn__etcd_has_patience(const struct tn__service *service, tn_time begun_at);

/* Cancel the current attempts of all client proposals. The proposals are retried. */
void tn__etcd_cancel_attempts(struct tn__service *service);

/* Free the operation's buffers. Precondition: it is idle. */
void tn__etcd_ask_clear(struct tn__etcd_ask *ask);

/* ---- etcd_member.c --------------------------------------------------------------------------- */

/* Continue opening the store. Called when `try_at` is due. */
void tn__etcd_try_opening(struct tn__service *service);
/* A lease age query has finished. */
void tn__etcd_member_surveyed(struct tn__service *service);

/* Check this member's health. Called once a second while the store is open. */
void tn__etcd_find_fitness(struct tn__service *service);

/* Is this a new member that must not answer writes and linearizable reads yet? */
bool tn__etcd_awaits_vote(struct tn__service *service);

/* The error for a call that this member cannot accept or continue; NONE: it can. */
enum tn__etcd_error tn__etcd_obstacle(const struct tn__etcd_call *call, bool is_new);

void tn__etcd_member_check(const struct tn__service *service);

/* ---- etcd_serve.c ---------------------------------------------------------------------------- */

bool tn__etcd_awaits_outcome(const struct tn__etcd_call *call);

/* Suspend a SERVED call for a linearizable read. `state` selects how it continues afterwards. */
void tn__etcd_await_latest(struct tn__etcd_call *call, enum tn__etcd_state state);

/* Pass an authenticated call to its handler. */
void tn__etcd_serve_route(struct tn__etcd_call *call);

/*
 * End the call's wait. It becomes SERVED, or OVER if its client has disconnected. Returns true if
 * its response is still OPEN.
 */
bool tn__etcd_resume(struct tn__etcd_call *call);

/* The store has opened: serve the call if it is PARKED. */
void tn__etcd_unpark(struct tn__etcd_call *call);

/* Called once a second: end the call if it has timed out or this member cannot serve it. */
void tn__etcd_tick(struct tn__etcd_call *call);

/* Run tick() of the call's family, if the call waits for nothing else. */
void tn__etcd_tick_family(struct tn__etcd_call *call);

/* Free a call that is OVER. */
void tn__etcd_call_free(struct tn__etcd_call *call);

void tn__etcd_call_check(const struct tn__etcd_call *call);

/* ---- etcd_auth.c ----------------------------------------------------------------------------- */

/* Does the call's method need a permission check of its user? Then the store must be open. */
bool tn__etcd_needs_user(const struct tn__etcd_call *call);

/* Authorize an authenticated call against this member's local state. */
enum tn__access_verdict tn__etcd_access(const struct tn__etcd_call *call);

/* Respond with the error for a denied access. */
void tn__etcd_deny(struct tn__etcd_call *call, enum tn__access_verdict verdict);

/* Authenticate the call and pass it to its handler, or reject its token. */
void tn__etcd_serve_user(struct tn__etcd_call *call);

/* Continue authentication after the linearizable read of state FINDS_USER has succeeded. */
void tn__etcd_find_user(struct tn__etcd_call *call);

/* ---- etcd_cluster.c -------------------------------------------------------------------------- */

/* How long a change of the members or of the leader may take. */
#define TN_ETCD_CHANGE_NS (7 * TN_SECOND)

/* Both texts as one, terminated, in the call's arena; none if there is no memory. */
struct tn__span tn__etcd_join(struct tn__etcd_call *call, const char *before, const char *text);

/* The id of the voter that etcd's API knows by `number`; 0: there is none. */
tn_node_id tn__etcd_find_voter(struct tn__etcd_call *call, uint64_t number);

/* ---- etcd_maintenance.c ---------------------------------------------------------------------- */

/* The store has opened, or has a new leader: continue the calls that wait for that. */
void tn__etcd_wake_leader_waiters(struct tn__service *service);

/* ---- etcd_keeper.c --------------------------------------------------------------------------- */

void tn__etcd_keeper_init(struct tn__service *service);

/* Run the maintenance that is due by `chore_at` and `sweep_at`. */
void tn__etcd_keeper_timer(struct tn__service *service);

/* ---- etcd_renewals.c ------------------------------------------------------------------------- */

void tn__etcd_renewals_init(struct tn__service *service);
void tn__etcd_renewals_end(struct tn__service *service);
/* Deliver the messages that this member has sent to itself, before the outermost event ends. */
void tn__etcd_take_own_notes(struct tn__service *service);
/* Resend pending requests at once, because the store has opened or the leader has changed. */
void tn__etcd_renewals_hasten(struct tn__service *service);
/* Hold back renewal timeouts and lease expiry. Called once a second during a long command. */
void tn__etcd_renewals_wait(struct tn__service *service);
tn_time tn__etcd_renewals_deadline(const struct tn__service *service);
void tn__etcd_renewals_timer(struct tn__service *service);
void tn__etcd_renewals_check(const struct tn__service *service);

/* ---- etcd_feed.c ----------------------------------------------------------------------------- */

/* Schedule the feed's next step on the timer. */
void tn__etcd_feed_soon(struct tn__service *service);

/* Once a second. */
void tn__etcd_feed_tick(struct tn__service *service);

/* Run the step that is due by `step_at`. */
void tn__etcd_feed_timer(struct tn__service *service);

void tn__etcd_feed_check(const struct tn__service *service);

/* ---- etcd_watch.c ---------------------------------------------------------------------------- */

/* Free some watchers of service->left_watches [with the lock]. */
void tn__etcd_drop_watchers(struct tn__service *service);

/* ---- etcd_lists.c ---------------------------------------------------------------------------- */

/*
 * Respond with this lease and its keys, or with all leases if `lease` is NULL [with the lock]. This
 * replaces the call's handler.
 */
void tn__etcd_answer_list(struct tn__etcd_call *call,
                          const struct tn__etcd_lease_time_to_live_response *lease);

/* ---- etcd_txn.c ------------------------------------------------------------------------------ */

/* Respond with call->ask.result.reading. This replaces the call's handler. */
void tn__etcd_answer_reading(struct tn__etcd_call *call);

/* ---- Entry points of the RPC handlers -------------------------------------------------------- */

void tn__etcd_range(struct tn__etcd_call *call);
void tn__etcd_range_stream(struct tn__etcd_call *call);
void tn__etcd_txn(struct tn__etcd_call *call);
void tn__etcd_import(struct tn__etcd_call *call);

void tn__etcd_lease_grant(struct tn__etcd_call *call);
void tn__etcd_lease_keep_alive(struct tn__etcd_call *call);
void tn__etcd_lease_time_to_live(struct tn__etcd_call *call);
void tn__etcd_lease_leases(struct tn__etcd_call *call);

void tn__etcd_watch(struct tn__etcd_call *call);

void tn__etcd_lock_name(struct tn__etcd_call *call);
void tn__etcd_unlock_name(struct tn__etcd_call *call);
void tn__etcd_campaign(struct tn__etcd_call *call);
void tn__etcd_proclaim(struct tn__etcd_call *call);
void tn__etcd_leader(struct tn__etcd_call *call);
void tn__etcd_observe(struct tn__etcd_call *call);
void tn__etcd_resign(struct tn__etcd_call *call);

void tn__etcd_member_list(struct tn__etcd_call *call);
void tn__etcd_member_add(struct tn__etcd_call *call);
void tn__etcd_member_remove(struct tn__etcd_call *call);
void tn__etcd_member_update(struct tn__etcd_call *call);
void tn__etcd_member_promote(struct tn__etcd_call *call);

void tn__etcd_status(struct tn__etcd_call *call);
void tn__etcd_hash(struct tn__etcd_call *call); /* and HashKV */
void tn__etcd_snapshot(struct tn__etcd_call *call);
void tn__etcd_defragment(struct tn__etcd_call *call);
void tn__etcd_move_leader(struct tn__etcd_call *call);
void tn__etcd_health_check(struct tn__etcd_call *call);
void tn__etcd_health_watch(struct tn__etcd_call *call);

void tn__etcd_authenticate(struct tn__etcd_call *call);
void tn__etcd_auth_status(struct tn__etcd_call *call);
void tn__etcd_auth_enable(struct tn__etcd_call *call);
void tn__etcd_user_add(struct tn__etcd_call *call);
void tn__etcd_user_change_password(struct tn__etcd_call *call);
void tn__etcd_user_get(struct tn__etcd_call *call);
void tn__etcd_user_list(struct tn__etcd_call *call);
void tn__etcd_role_get(struct tn__etcd_call *call);
void tn__etcd_role_list(struct tn__etcd_call *call);

#endif
