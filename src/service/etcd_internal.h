/* What the files of the service share. */
#ifndef TN_SERVICE_ETCD_INTERNAL_H
#define TN_SERVICE_ETCD_INTERNAL_H

#include "service/etcd_call.h"

/* How often all calls are looked at. */
#define TN_ETCD_TICK_NS TN_SECOND

/* What one step of a long answer takes. Its looks are bounded by options.step_looks_max. */
#define TN_ETCD_STEP_BYTES (48U << 10)

static inline size_t tn__etcd_step_bytes(const struct tn__etcd_call *call)
{
    return call->form->step_bytes != 0 ? call->form->step_bytes : TN_ETCD_STEP_BYTES;
}

/* Call a function of the host's table. */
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

/* Each event runs between these two. The end of the outermost one frees the calls that are OVER. */
void tn__etcd_event_begin(struct tn__service *service, tn_time now);
void tn__etcd_event_end(struct tn__service *service);

/* As tn__etcd_lock(), but without waiting. False: the store is in use. */
bool tn__etcd_try_lock(struct tn__service *service);

/* Memory for the messages of one step. */
void tn__etcd_arena_init(const struct tn__service *service, struct tn__arena *arena);

/* ---- etcd_ask.c: while the store is open ----------------------------------------------------- */

/* Propose ask->command, which is a command of kv.h. With NONE, ask->result has its result. The
 * outcome is never "not done" for a command that may be executed later. */
void tn__etcd_propose(struct tn__etcd_ask *ask);
/* The same for the command of a call. It WAITS while many others are under way. */
void tn__etcd_propose_in_turn(struct tn__etcd_ask *ask);
/* End an ask that WAITS, without its done(). */
void tn__etcd_withdraw(struct tn__etcd_ask *ask);

/* The same in one attempt of at most `timeout`, for the keeper. It is not counted as a client's. */
void tn__etcd_propose_once(struct tn__etcd_ask *ask, tn_time timeout);

/* A read of the latest state in one attempt, for the opening. */
void tn__etcd_read_once(struct tn__etcd_ask *ask, tn_time timeout);

/* Returns true if the store has all that was committed before the call: then `done` does not run.
 * Else `done` runs when the store has it. */
bool tn__etcd_read(struct tn__etcd_ask *ask);

/* May what was begun then still wait for the group? Without a leader it ends sooner. */
bool tn__etcd_has_patience(const struct tn__service *service, tn_time begun_at);

/* End the attempts of the clients' commands soon. Further attempts follow. */
void tn__etcd_cancel_attempts(struct tn__service *service);

/* Free what the ask holds. It is not under way. */
void tn__etcd_ask_clear(struct tn__etcd_ask *ask);

/* ---- etcd_member.c --------------------------------------------------------------------------- */

/* Make the attempt of the opening that is due by `try_at`. */
void tn__etcd_try_opening(struct tn__service *service);
/* A survey has finished. */
void tn__etcd_member_surveyed(struct tn__service *service);

/* Once a second, while the store is open. */
void tn__etcd_find_fitness(struct tn__service *service);

/* Why this member can't serve the call, or can't go on with it; NONE: it can. */
enum tn__etcd_error tn__etcd_obstacle(const struct tn__etcd_call *call, bool is_new);

void tn__etcd_member_check(const struct tn__service *service);

/* ---- etcd_serve.c ---------------------------------------------------------------------------- */

bool tn__etcd_awaits_outcome(const struct tn__etcd_call *call);

/* Let a SERVED call wait for the latest state. `state` names what follows then. */
void tn__etcd_await_latest(struct tn__etcd_call *call, enum tn__etcd_state state);

/* The call has its user: let its family serve it. */
void tn__etcd_serve_route(struct tn__etcd_call *call);

/* The call waits no longer. It is SERVED, or OVER if its client has gone. Returns true if its
 * answer is OPEN. */
bool tn__etcd_resume(struct tn__etcd_call *call);

/* The store has opened: serve the call if it is PARKED. */
void tn__etcd_unpark(struct tn__etcd_call *call);

/* Once a second: end the call if its time is over or this member can't serve it. */
void tn__etcd_tick(struct tn__etcd_call *call);

/* Free a call that is OVER. */
void tn__etcd_call_free(struct tn__etcd_call *call);

void tn__etcd_call_check(const struct tn__etcd_call *call);

/* ---- etcd_auth.c ----------------------------------------------------------------------------- */

/* Does the right of the call's route depend on its user? Then the store must be open. */
bool tn__etcd_needs_user(const struct tn__etcd_call *call);

/* The verdict for a call that has its user, by the state that this member has now. */
enum tn__access_verdict tn__etcd_access(const struct tn__etcd_call *call);

/* Answer a verdict that is a refusal. */
void tn__etcd_deny(struct tn__etcd_call *call, enum tn__access_verdict verdict);

/* Find the user of the call, and let the family serve it, or refuse its token. */
void tn__etcd_serve_user(struct tn__etcd_call *call);

/* The read of FINDS_USER has succeeded. */
void tn__etcd_find_user(struct tn__etcd_call *call);

/* ---- etcd_keeper.c --------------------------------------------------------------------------- */

void tn__etcd_keeper_init(struct tn__service *service);

/* Do what is due by `chore_at` and `sweep_at`. */
void tn__etcd_keeper_timer(struct tn__service *service);

/* ---- etcd_renewals.c ------------------------------------------------------------------------- */

void tn__etcd_renewals_init(struct tn__service *service);
void tn__etcd_renewals_end(struct tn__service *service);
/* The outermost event is about to end. */
void tn__etcd_take_own_notes(struct tn__service *service);
/* The store has opened, or the group has another leader: ask again at once. */
void tn__etcd_renewals_hasten(struct tn__service *service);
/* Once a second while the member is busy with a long command. */
void tn__etcd_renewals_wait(struct tn__service *service);
tn_time tn__etcd_renewals_deadline(const struct tn__service *service);
void tn__etcd_renewals_timer(struct tn__service *service);
void tn__etcd_renewals_check(const struct tn__service *service);

/* ---- etcd_feed.c ----------------------------------------------------------------------------- */

/* Have the timer take a step. */
void tn__etcd_feed_soon(struct tn__service *service);

/* Once a second. */
void tn__etcd_feed_tick(struct tn__service *service);

/* Do what is due by `step_at`. */
void tn__etcd_feed_timer(struct tn__service *service);

void tn__etcd_feed_check(const struct tn__service *service);

/* ---- etcd_watch.c ---------------------------------------------------------------------------- */

/* Free some watchers of service->left_watches [with the lock]. */
void tn__etcd_drop_watchers(struct tn__service *service);

/* ---- etcd_lists.c ---------------------------------------------------------------------------- */

/* Answer with this lease and its keys; NULL: with all leases [with the lock]. The call gets another
 * family. */
void tn__etcd_answer_list(struct tn__etcd_call *call,
                          const struct tn__etcd_lease_time_to_live_response *lease);

/* ---- etcd_txn.c ------------------------------------------------------------------------------ */

/* Answer with call->ask.result.reading. The call gets another family. */
void tn__etcd_answer_reading(struct tn__etcd_call *call);

/* ---- Where the families begin ---------------------------------------------------------------- */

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
