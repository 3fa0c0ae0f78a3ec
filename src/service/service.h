/*
 * The service: etcd's server, as one deterministic object. It decides how each RPC ends, which
 * events a watcher gets, when a command is retried, and when a lease expires. It has no thread, no
 * clock and no socket. Its *host* delivers events to it and performs its I/O. A node's host is
 * etcd_host.h.
 *
 * Terms in the names:
 *   call     one RPC of a client, unary or streaming (etcd_call.h)
 *   family   the handler for a set of related methods
 *   form     the transport and codec of a call: gRPC or JSON
 *   ask      one operation on the store's replicated log: a proposal or a linearizable read. It
 *            takes one or more *attempts*. The result of an attempt is its *outcome*.
 *   group    the consensus group that replicates the store's log
 *   note     a best-effort message between the services of two members
 *
 * Each event carries the current time, `now`:
 *
 *   an RPC or a message arrives, a send buffer is empty, a client disconnects, an attempt ends,
 *   the store changes, the leader changes, or the timer fires
 *           |
 *           v
 *   the call's family --> reads the store (kv/kv.h), between host.hold and host.release
 *                     --> an operation --> host: propose, read --> its outcome, later
 *                     --> messages, as structs --> the call's form --> the client
 *
 * A call's state names what it waits for:
 *
 *   NEW --> PARKED --> FINDS_USER --> CATCHES_UP --> SERVED --the transport is done--> OVER
 *           (each of these three may be skipped)      |  ^
 *                                                     v  |
 *                          READS, CHECKS_RIGHTS, PROPOSES, RAISES_ALARM, RENEWS, HASHES
 *
 * Independently of that state, its response goes from OPEN through WRITTEN to GONE. A call whose
 * client has disconnected still waits for the outcome of its operation. It then becomes OVER, and
 * is freed at the end of that event.
 *
 * One put:
 *   1. The transport receives the request and calls tn__service_call(). The service authenticates
 *      the user, checks request, permissions and quota, and builds a command (state PROPOSES).
 *   2. The service starts an operation to propose the command. The operation needs a
 *      client session, whose id deduplicates retries. The service reuses an idle session, or first
 *      registers a new one in the log. Then it calls host.propose.
 *   3. The group commits the command, and the store executes it. The host stores the result in the
 *      operation and calls tn__service_outcome().
 *   4. The service writes the response to the transport, which sends it and calls
 *      tn__service_gone(). A long response is read from the store in steps (etcd_long.h).
 *
 * Restart. The service starts closed and has no durable state. The first call triggers host.open
 * and is PARKED. The host opens the group and calls tn__service_opened(). The service waits until
 * the store has executed all that was committed before (etcd_member.c). Then the store is *open*,
 * and the parked calls are served. A call that is parked for 1.5 election timeouts fails with "no
 * leader". It waits longer if the store is new and has not elected its first leader yet.
 *
 * Leader failure. An attempt ends without a result, or tn__service_led() cancels it. The retry has
 * the same session id, so the command is executed at most once. At the deadline, the client gets
 * "no leader" only if no attempt can still be executed. Otherwise it gets "timed out".
 *
 * Leases are renewed by messages between the members, without a log entry (etcd_renewals.h). The
 * timer runs periodic maintenance (the *keeper*, etcd_keeper.c) four times a second. On the leader
 * it proposes to revoke the leases that have expired by the store's clock.
 *
 * Threads. One thread delivers all events. The host's functions run within an event, and deliver
 * none themselves unless noted. A transport may call tn__service_gone() from within its functions.
 *
 * Invariants (tn__service_check)
 *   S1  Until the store is open, the only operation in flight is the one that opens it.
 *   S2  A call waits for at most one thing, and its state names that thing.
 *   S3  A call is OVER if and only if its response is GONE and it waits for no outcome.
 *   S4  Between events the store is not locked, and no call is OVER.
 *   S5  The list `proposed` has exactly the clients' proposals that are in flight.
 */
#ifndef TN_SERVICE_SERVICE_H
#define TN_SERVICE_SERVICE_H

#include "base/base64.h"
#include "base/member_change.h"
#include "base/roster.h"
#include "base/standing.h"
#include "etcd/stated_version.h"
#include "kv/kv.h"
#include "kv/kv_history.h"
#include "kv/kv_quota.h"
#include "service/etcd_index.h"
#include "service/etcd_note.h"

struct tn__service;
struct tn__etcd_call;
struct tn__facts;
struct tn_log_status;

/* ---- Operations on the log: proposals and linearizable reads --------------------------------- */

enum tn__etcd_ask_state {
    TN_ETCD_ASK_IDLE = 0,
    TN_ETCD_ASK_READS,
    /* The operation is registering a client session, which is needed to deduplicate its retries. */
    TN_ETCD_ASK_REGISTERS,
    TN_ETCD_ASK_PROPOSES,
    TN_ETCD_ASK_WAITS, /* queued in service->backlog, before its first attempt */
    /*
     * A proposal or read for the service's own maintenance or startup is in flight. It is tried
     * only once, so it needs no deduplication.
     */
    TN_ETCD_ASK_KEEPS,
};

/*
 * One proposal or linearizable read on the store's log, with its retries. During an attempt, the
 * I/O layer (struct tn__service_host) reads `command`, and writes `result` and `attempt`.
 */
struct tn__etcd_ask {
    struct tn__service *service;
    enum tn__etcd_ask_state state;
    /* Called when the operation has ended. The callback may reuse or free the operation. */
    void (*done)(struct tn__etcd_ask *ask, enum tn__etcd_error error);
    struct tn__buffer command;        /* allocated from options.memory; empty: a read */
    struct tn__kv_long_result result; /* set for a proposal */
    uint64_t client;                  /* session id that deduplicates retries; 0: none */
    uint64_t sequence;
    uint64_t leader_version; /* execute only under the leader of this term; 0: any */
    /*
     * When the operation's timeout began. It is moved forward while a long command executes, and
     * after a wait in service->backlog.
     */
    tn_time begun_at;
    bool may_happen; /* an attempt ended with TN_ERROR_UNKNOWN, so it may still commit */
    void *attempt;   /* private data of the I/O layer for the proposal or read in flight */
    struct tn__etcd_ask *before; /* previous in service->proposed or in the backlog */
    /*
     * The next operation in service->proposed or in the backlog. For a read: the next one in
     * service->reads, or among the reads that share one attempt.
     */
    struct tn__etcd_ask *after;
};

/* ---- The host -------------------------------------------------------------------------------- */

/* A member's addresses and connection state, as far as the local member knows them. */
struct tn__service_contact {
    /* Comma-separated "HOST:PORT" list; valid until the current tn__service_*() call returns. */
    const char *addresses;
    char client_url[TN_CLIENT_URL_BYTES_MAX + 1]; /* empty if it is not known */
    bool has_tls;                                 /* its `addresses` use TLS */
    bool is_connected;
    /* True if this contact describes the local member, which has learned of its own removal. */
    bool has_left;
};

/* A backup of the store in progress, which is read piece by piece. */
struct tn__service_backup {
    /*
     * Get the next piece. Returns false if it is the last one. Any piece may be empty, except the
     * last.
     */
    bool (*next)(struct tn__service_backup *backup, struct tn__span *piece);
    /* Release the backup. This may also be called before the last piece has been read. */
    void (*end)(struct tn__service_backup *backup);
    uint64_t bytes; /* the expected size of the whole backup; `next` may correct it */
};

/* Status of the store's replicated log on this member. All zero until that log is opened. */
struct tn__service_facts {
    uint64_t executed;     /* the last executed slot */
    uint64_t committed;    /* the last committed slot */
    uint64_t ahead;        /* the highest slot that another member is known to have committed */
    uint32_t level;        /* cluster-wide format version; limits which commands may be proposed */
    uint32_t steps;        /* incremented as a slow command makes progress; may overflow to 0 */
    bool has_joined;       /* this member is in the configuration of slot `committed` + 1 */
    bool awaits_vote;      /* this member was added as a voter, but does not vote yet */
    bool needs_checkpoint; /* the others have compacted the slots that this member needs next */
    bool has_failed;       /* the log has stopped after an error: TN_LOG_STATE_STOPPED */
    bool was_recovered;    /* `tenure recover` has run, and the store was not opened since */
};

/* The longest password. bcrypt uses only the first 72 bytes. */
#define TN_PASSWORD_BYTES_MAX 511U

#define TN_ETCD_CODE_BYTES 32U
#define TN_ETCD_TOKEN_BYTES_MAX TN__BASE64_LENGTH(TN_ETCD_CODE_BYTES + 16 + TN_KV_USER_BYTES_MAX)

/* An auth token. The host's callbacks set and verify the expiry `end` and the signature `code`. */
struct tn__etcd_token {
    uint64_t end; /* expiry, in seconds since 1970 */
    uint64_t since;
    uint32_t user_bytes;
    uint8_t user[TN_KV_USER_BYTES_MAX];
    uint8_t code[TN_ETCD_CODE_BYTES];
};

/* The callbacks through which the service does all its I/O. Each gets options.context. */
struct tn__service_host {
    /*
     * Open the store's replicated log, because a client's call needs the store. When the log is
     * open, call tn__service_opened() once.
     */
    void (*open)(void *context);
    /* Notification: the store now serves clients. */
    void (*report_open)(void *context);
    /* Write the status of the store's log to `facts`, which the caller has zeroed. */
    void (*look)(void *context, struct tn__service_facts *facts);
    /*
     * Should a call that arrived at time `begun_at` keep waiting, because the store is new and has
     * not elected its first leader yet?
     */
    bool (*awaits_first_leader)(void *context, tn_time begun_at);
    /* Has the store stopped executing commands until the next restart? */
    bool (*has_halted)(void *context);
    /* Lock and unlock the store. It executes no command while it is locked. */
    void (*hold)(void *context);
    void (*release)(void *context);
    /* Non-blocking `hold`. False: another thread has the lock. */
    bool (*try_hold)(void *context);
    /* Turn on or off the calls of tn__service_changed() after each change of the store. */
    void (*follow)(void *context, bool follows);
    /*
     * Update options.quota from the current memory use. Returns true if the store is larger than
     * this member's memory allows, and clients have added data since the previous call.
     */
    bool (*measure)(void *context, const struct tn__kv_status *status);
    /* Report to the operator that the NOSPACE alarm was raised or cleared. */
    void (*report_alarm)(void *context, bool is_raised);

    /*
     * Propose ask->command to the log, and wait at most `timeout` for the result. ask->client is
     * the id of the client session, which deduplicates retries. If ask->state is REGISTERS,
     * register a new session instead. Report the result by calling tn__service_outcome() exactly
     * once, after this callback has returned. If the node has stopped, the callback may report it
     * before returning.
     */
    void (*propose)(void *context, struct tn__etcd_ask *ask, tn_time timeout);
    /* Cancel a running attempt of `ask`. tn__service_outcome() is still called for it. */
    void (*cancel)(void *context, struct tn__etcd_ask *ask);
    /* Has the store executed all that is committed? False if that is not known at once. */
    bool (*is_current)(void *context);
    /*
     * Start a linearizable read. Its outcome is reported as for `propose`: TN_OK once the store has
     * executed all that was committed before this call.
     */
    void (*read)(void *context, struct tn__etcd_ask *ask, tn_time timeout);

    /* The member that holds an unexpired leader lease, as far as is known here; 0: none. */
    tn_node_id (*leader)(void *context);
    /* Is this member the leader, with all entries that earlier leaders have committed? */
    bool (*leads)(void *context);
    /* The term of the last leader that the store has seen. Only while the store is open. */
    uint64_t (*term)(void *context);
    /* Get the cluster's member list. It is valid until the current tn__service_*() call returns. */
    const struct tn__roster *(*roster)(void *context);
    void (*contact)(void *context, uint32_t place, struct tn__service_contact *contact);
    /* Begin or cancel a membership change: see tn__replica_begin_change(). */
    void (*begin_change)(void *context, struct tn__member_change *change);
    void (*cancel_change)(void *context, struct tn__member_change *change);
    /* Transfer leadership to `successor`. Returns the errors of tn__replica_hand_over(). */
    int (*hand_over)(void *context, tn_node_id successor);
    /* Collect the health conditions of this member. */
    void (*health)(void *context, struct tn__facts *facts);
    /*
     * Get this member's consensus status: its term, the applied and commit index, and the voters.
     */
    void (*standing)(void *context, struct tn__standing *standing);
    /* Send a message to tn__service_note() of another member. Delivery is not guaranteed. */
    void (*send)(void *context, tn_node_id to, struct tn__span note);

    /*
     * Compare the password with `hash`, or hash it if `hash` is "". Exactly one
     * tn__service_hashed() follows, in a later event. False: the queue is full, and none follows.
     */
    bool (*hash_password)(void *context, struct tn__etcd_call *call, struct tn__span password,
                          const char *hash);
    /*
     * Sign a token and encode it as text. The caller has set token->user, and token->since (the
     * version of that user's password). False: out of memory.
     */
    bool (*write_token)(void *context, struct tn__etcd_token *token,
                        const uint8_t secret[TN_KV_SECRET_BYTES],
                        char text[TN_ETCD_TOKEN_BYTES_MAX + 1]);
    /* Decode a token. False: the text is malformed. */
    bool (*read_token)(void *context, const char *text, struct tn__etcd_token *token);
    /* Was the token signed with this secret, and has it not expired? */
    bool (*accept_token)(void *context, const struct tn__etcd_token *token,
                         const uint8_t secret[TN_KV_SECRET_BYTES]);
    uint64_t (*random)(void *context);
    /* Get cryptographically secure random bytes. False: none are available. */
    bool (*draw_secret)(void *context, uint8_t secret[TN_KV_SECRET_BYTES]);

    /*
     * Subtract work from the budget of this event loop iteration. `looks_count` is the number of
     * tree nodes, key versions and operations that were processed while the store was locked.
     */
    void (*charge)(void *context, uint32_t looks_count);
    /* May the service do more work in this event loop iteration? Each iteration has a limit. */
    bool (*has_time)(void *context);
    /*
     * Let this call produce more output (tn__service_room) only in the next iteration of the event
     * loop. This callback may be NULL.
     */
    void (*yield)(void *context, struct tn__etcd_call *call);
    /* Begin a backup of the present state, in etcd's format or in tenure's. NULL: no memory. */
    struct tn__service_backup *(*begin_backup)(void *context, struct tn__arena *arena,
                                               bool is_for_etcd);
    /* Write a line to the operator's log. */
    void (*log)(void *context, bool is_warning, const char *text);
};

struct tn__service_options {
    const struct tn__service_host *host;
    void *context;
    tn_node_id self;
    struct tn__etcd_version version;
    struct tn__kv *kv;
    const struct tn__kv_host *kv_host; /* the one that `kv` was created with */
    const struct tn__memory *memory;   /* allocator that never returns NULL */
    const struct tn__memory *heap; /* allocator that may fail: for requests that can be refused */
    const struct tn__kv_quota *quota; /* only host.measure changes it */
    tn_time history_ns;               /* retention for auto-compaction: see kv_history.h */
    uint64_t history_revisions;
    tn_time election_ns; /* election timeout: the duration of the leader lease */
    tn_time notify_ns;   /* interval of watch progress notifications */
    /*
     * The maximum size of a client's request, once it is encoded as a log command. Also the size at
     * which a watch response is split into fragments, if the watcher allows that.
     */
    uint32_t request_bytes_max;
    uint32_t step_looks_max; /* work limit per step of a read or of watch dispatch; 0: 1000 */
    /* A write's response above this size is read from the store and sent in parts; 0: 48 KiB. */
    uint32_t whole_bytes_max;
    uint32_t reads_max; /* read attempts in flight at a time; 0: 1024 */
};

/* ---- State ----------------------------------------------------------------------------------- */

/* Queue of LeaseKeepAlive and LeaseTimeToLive calls, which are sent in batches (etcd_lease.c). */
struct tn__etcd_line {
    struct tn__etcd_call *first; /* the calls of the batch in flight come first */
    struct tn__etcd_call *last;
    struct tn__buffer request;   /* the RENEW message in flight; empty: none */
    struct tn__etcd_ask ask;     /* used if the renewals go through the log */
    struct tn__buffer abandoned; /* unsent renewals whose clients have gone, as a RENEW message */
    tn_time gathered_at;         /* when the batch in flight was first sent */
    tn_time asked_at;
    /* When to resend the batch of lease renewals in flight, or to send the next batch. */
    tn_time again_at;
    bool has_newcomer; /* a call has arrived while the batch was in flight */
};

enum tn__etcd_round_state {
    TN_ETCD_ROUND_FREE = 0,
    /*
     * The leader delays a batch of lease renewals until it has executed `slot`, which was the
     * commit index when the batch arrived.
     */
    TN_ETCD_ROUND_WAITS,
    TN_ETCD_ROUND_HOLDS,
};

/* The leader's state for replicating one member's batch of lease renewals (etcd_rounds.c). */
struct tn__etcd_round {
    enum tn__etcd_round_state state;
    tn_node_id from;
    tn_member_set held;
    tn_member_set spared; /* voters that get the renewals only if the others reply late */
    tn_time came_at;
    tn_time held_at; /* when the leader began to replicate these renewals; valid in state HOLDS */
    uint64_t slot;
    /*
     * The reply to member `from`, with one item per lease. In state WAITS, the items are still
     * copies of that member's request. The results overwrite them later.
     */
    struct tn__buffer answer;
    struct tn__buffer hold;
};

/* What the leader knows of the lease renewals that are queued at one member (etcd_expiry.c). */
struct tn__etcd_remote_queue {
    /* The id of the last batch of renewals that the member sent in this term; zero: none. */
    struct tn__note_id last;
    tn_time sent_up_to; /* the leader has all renewals that reached the member before this */
    /*
     * Until this time, the leader assumes that unsent renewals wait in the member's queue, and
     * delays lease expiry for them. Set when the member's batch has waited long at the leader, and
     * when the term or the voters change.
     */
    tn_time until;
};

/* The leader's state for deciding which leases may expire (etcd_expiry.c). */
struct tn__etcd_expiry {
    struct tn__etcd_remote_queue queues[TN_MEMBERS_MAX]; /* by member index */
    /* When the leader sent the latest renewal message that a majority has acknowledged. */
    tn_time quorum_at;
    /*
     * Before it expires a lease, the leader checks that it still reaches a majority, by sending a
     * renewal message (HOLD) with no leases. This is that message's id; zero: none is in flight.
     */
    struct tn__note_id check;
    tn_time check_at;
    tn_member_set check_held;
    tn_time not_before; /* if renewals go through the log: no lease expires before this time */
};

enum tn__etcd_survey_state {
    TN_ETCD_SURVEY_IDLE = 0,
    TN_ETCD_SURVEY_CATCHES_UP,
    TN_ETCD_SURVEY_ASKS_LEADER,
    TN_ETCD_SURVEY_ASKS_VOTERS,
};

/* The lease age query: a member learns how long ago each lease was renewed (etcd_survey.c). */
struct tn__etcd_survey {
    enum tn__etcd_survey_state state;
    /*
     * This member has learned from other members when each lease was last renewed. A restart or a
     * checkpoint load resets this flag.
     */
    bool has_finished;
    /*
     * The voters at the time when this member last finished asking for the leases' renewal times.
     */
    struct tn__standing_voters voters;
    struct tn__etcd_ask ask; /* the linearizable read by which the member catches up */
    tn_time again_at;
    /*
     * When this member lost its leader; TN_TIME_NEVER: there is no outage. The member subtracts the
     * outage when it reports to peers how long ago a lease was renewed (Y13).
     */
    tn_time outage_at;
    tn_time polled_at; /* when this member last checked whether the leader lease has lapsed */
    uint64_t slot;
    /*
     * This member asks its peers for the leases' renewal times in lease id order. This is the id of
     * the last lease that is done; 0: none is done yet.
     */
    int64_t last_lease;
    bool gives_up; /* no majority has replied, so the remaining leases count as just renewed */

    /*
     * The request in flight to the voters or the leader; empty: none. It lists a batch (page) of
     * leases, and asks how long ago each was renewed.
     */
    struct tn__buffer page;
    tn_time asked_at;
    tn_time told_at;
    tn_member_set told;
    tn_member_set unsure;

    /*
     * A saved request from a peer that asks when leases were last renewed. This member answers it
     * after catching up by the linearizable read in `ask`.
     */
    struct tn__buffer early;
    tn_node_id early_from;
};

/* State of the in-memory lease renewals (etcd_renewals.h). */
struct tn__etcd_renewals {
    struct tn__standing standing; /* cached term, applied and commit index, and voters */
    uint64_t questions_count;
    struct tn__buffer own; /* a pending message from this member to itself */
    struct tn__etcd_line line;
    struct tn__etcd_survey survey;
    /*
     * The batches of renewals that the leader is processing, indexed by the member that sent them.
     */
    struct tn__etcd_round rounds[TN_MEMBERS_MAX];
    /*
     * When the leader next checks the batches of lease renewals in `rounds`. It starts to replicate
     * those that are ready, and sends those that still lack a majority to the remaining voters.
     */
    tn_time rounds_at;
    tn_member_set spared; /* voters not needed for the majority of the last batch of renewals */
    struct tn__etcd_expiry expiry;
};

/* The tasks of one maintenance pass, in their order (etcd_keeper.c). */
enum tn__etcd_task {
    TN_ETCD_TASK_MEASURE = 0,
    TN_ETCD_TASK_ALARM, /* raises NOSPACE; runs only if host.measure has returned true */
    TN_ETCD_TASK_LEASES,
    TN_ETCD_TASK_RESERVATIONS,
    TN_ETCD_TASK_HISTORY,
};

struct tn__etcd_keeper {
    struct tn__etcd_ask ask;
    enum tn__etcd_task next_task; /* the maintenance task that runs next */
    uint32_t expiries_count;      /* lease expiry commands in this maintenance pass */
    /*
     * When the next maintenance task runs. TN_TIME_NEVER: a task's proposal is in flight, or the
     * store is closed or halted.
     */
    tn_time chore_at;
    tn_time pause_ns; /* the delay between this maintenance pass and the next */
    /* When to free more compacted data; TN_TIME_NEVER: there is no known data to free. */
    tn_time sweep_at;
    bool is_full; /* whether the NOSPACE alarm was raised, as last reported to the operator */
    struct tn__kv_history history;
};

/* The phases of opening the store at startup (etcd_member.c). */
enum tn__etcd_opening {
    TN_ETCD_OPENING_CLOSED = 0,
    TN_ETCD_OPENING_READS,
    TN_ETCD_OPENING_RAISES,
    /*
     * The store is open, but calls wait until this member has learned when each lease was last
     * renewed.
     */
    TN_ETCD_OPENING_SURVEYS,
    TN_ETCD_OPENING_OVER,
};

enum tn__etcd_member_health {
    TN_ETCD_FIT = 0,
    TN_ETCD_LEADERLESS,
    TN_ETCD_BEHIND,
    TN_ETCD_HALTED,
};

struct tn__etcd_own_state {
    enum tn__etcd_opening opening;
    /*
     * The startup operation that must end before clients are served. It is a linearizable read.
     * After `tenure recover`, a proposal follows that raises the store's revision, because clients
     * may have seen revisions that only the lost members had.
     */
    struct tn__etcd_ask ask;
    /* When to try again to open the store for clients; TN_TIME_NEVER: not scheduled. */
    tn_time try_at;
    /*
     * At startup, client calls wait until this member has learned the leases' renewal times,
     * because in a rolling restart its first response may cause the next member to be stopped. This
     * is the deadline for that wait.
     */
    tn_time surveys_until;

    /* The health check's state. Valid while the store is open. */
    enum tn__etcd_member_health last_health; /* result of the last check */
    /*
     * This member may serve linearizable reads and writes, because it is not waiting to become a
     * voter. Once set, the flag stays set.
     */
    bool serves_latest;
    /* True if tn__service_led() has reported any leader since the store opened for clients. */
    bool has_had_leader;
    tn_time led_at;       /* time of the last health check that found a leader */
    tn_time kept_up_at;   /* time of the last health check that found progress or no backlog */
    uint64_t lacked_slot; /* first committed slot not executed at the last health check; 0: none */
    uint64_t committed;   /* the last committed slot at the last health check */
    uint32_t steps;       /* progress counter of long commands at the last health check */
    bool is_busy;         /* a long command was executing at the last health check */
};

/* The kind of notification that is being delivered to watchers and other subscribers. */
enum tn__etcd_notification {
    TN_ETCD_TELLS_NOTHING = 0,
    TN_ETCD_TELLS_CHANGE, /* a key has changed: notify the subscribers of that key */
    TN_ETCD_TELLS_JUMP,   /* revisions were skipped, as by a checkpoint load: notify all */
    TN_ETCD_TELLS_RIGHTS, /* permissions have changed: notify all subscribers */
};

struct tn__etcd_feed {
    struct tn__etcd_index index;
    uint64_t followers_count;
    uint64_t woken_count; /* subscribers with something to read (state WOKEN or BEHIND) */
    uint64_t looks_count; /* units of work since startup: changes and subscribers visited */
    uint64_t told_count;  /* how much of `looks_count` was spent on notifying subscribers */
    tn_time step_at;      /* when to dispatch more changes to subscribers; TN_TIME_NEVER: no need */

    /* The fields below are valid only while there are subscribers, such as watchers. */
    enum tn__etcd_notification telling;
    struct tn__etcd_entry *next; /* the next subscriber to notify; NULL: none is left */
    int64_t seen;                /* all changes up to this revision are dispatched */
    int64_t ticked;              /* `seen` at the last once-a-second tick */
    int64_t released;            /* `seen` at the tick before the last one */
    /*
     * The store can skip revisions, for example by loading a checkpoint. After a skip, this is the
     * first revision of which subscribers were not notified.
     */
    int64_t jumped_from;
    /* The version of the store's permissions. When it changes, all subscribers are notified. */
    uint32_t rights;
};

/* Counts of the watch streams and watchers on this member. */
struct tn__etcd_watch_count {
    uint64_t streams;
    uint64_t watchers;
    uint64_t behind; /* watchers with pending notifications */
};

struct tn__etcd_watch;

/* An idle client session, which deduplicates retried proposals. It is kept for reuse. */
struct tn__etcd_once {
    uint64_t client;
    uint64_t sequence; /* sequence number of its last request */
};

#define TN_ETCD_ONCE_MAX 1024U

/* Backpressure: client proposals that wait until fewer are in flight (etcd_ask.c). */
struct tn__etcd_backlog {
    struct tn__etcd_ask *first;
    struct tn__etcd_ask *last;
    uint32_t proposed_count; /* number of operations in service->proposed */
    size_t proposed_bytes;   /* total size of their commands */
    tn_time executed_at;     /* when a proposal in flight last succeeded */
    bool is_moving;          /* the queue is being drained; prevents re-entry */
};

/*
 * Backpressure: linearizable reads that wait because options.reads_max read requests are already in
 * flight (etcd_ask.c).
 */
struct tn__etcd_reads {
    struct tn__etcd_ask *first;
    struct tn__etcd_ask *last; /* valid only if `first` is not NULL */
    uint32_t attempts_count;
    bool is_moving; /* the queue is being drained; prevents re-entry */
};

/* Array sizes for the metrics per RPC method and gRPC status code. JSON calls count too. */
#define TN_ETCD_METHODS_MAX 64U
#define TN_ETCD_CODES_END 17U

/* Bucket bounds of the latency histogram in milliseconds, as in etcd. */
#define TN_ETCD_CALL_MS                                                                            \
    {                                                                                              \
        5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10000                                      \
    }
#define TN_ETCD_CALL_BORDERS 11U

struct tn__etcd_method_count {
    uint64_t begun;
    uint64_t ended[TN_ETCD_CODES_END];         /* by gRPC status code; 0: OK */
    uint64_t within[TN_ETCD_CALL_BORDERS + 1]; /* latency histogram: calls per bucket */
    tn_time spent;                             /* total duration of the finished calls */
};

/*
 * A metric counts calls per client API version, such as "3.5". These are the number of counters,
 * and the maximum length of a version string.
 */
#define TN_ETCD_VERSIONS_MAX 8U
#define TN_ETCD_VERSION_BYTES_MAX 15U

struct tn__etcd_version_count {
    char name[TN_ETCD_VERSION_BYTES_MAX + 1]; /* digits and dots, or empty */
    uint64_t begun[2];                        /* calls begun: [0] unary, [1] streaming */
};

/* The types of requests whose times etcd 3.7 shows in a histogram. */
enum tn__etcd_timed {
    TN_ETCD_TIMED_RANGE = 0,
    TN_ETCD_TIMED_READONLY_TXN,
    TN_ETCD_TIMED_PUT,
    TN_ETCD_TIMED_DELETE_RANGE,
    TN_ETCD_TIMED_TXN,
    TN_ETCD_TIMED_COMPACTION,
    TN_ETCD_TIMED_LEASE_GRANT,
    TN_ETCD_TIMED_LEASE_REVOKE,
    TN_ETCD_TIMED_END,
};

/* Buckets in the histogram of request durations. Their upper bounds are 1, 2, 4 ... 8192 ms. */
#define TN_ETCD_REQUEST_BORDERS 14U

struct tn__etcd_request_times {
    uint64_t within[TN_ETCD_REQUEST_BORDERS];
    uint64_t count;
    tn_time spent;
};

/* Metrics for the clients of this member, since its start. */
struct tn__etcd_counters {
    struct tn__etcd_request_times requests[TN_ETCD_TIMED_END][2]; /* [1]: they have succeeded */
    uint64_t failed_commands; /* proposals that failed or timed out */
    uint64_t failed_reads;    /* linearizable reads that failed or timed out */
    uint64_t repeated_reads;  /* retries of linearizable reads */
    uint64_t events;          /* events sent to watchers */
    /*
     * Repeated renewals that needed no log entry, because the same lease had just been renewed
     * through the log.
     */
    uint64_t renewed_again;
    uint64_t received_bytes; /* gRPC messages, including their length prefixes */
    uint64_t sent_bytes;
    struct tn__etcd_version_count versions[TN_ETCD_VERSIONS_MAX]; /* [0]: all other versions */
};

/*
 * The state of one member's etcd service. The code that runs it (the host) may read the fields. The
 * transports add their byte counts to `counters`.
 */
struct tn__service {
    struct tn__service_options options;
    struct tn__kv *kv;
    tn_time now; /* time of the latest event */
    /*
     * How many of the service's event handlers, such as tn__service_call(), are on the call stack.
     */
    uint32_t events_count;
    bool is_held;        /* between tn__etcd_lock() and tn__etcd_unlock() */
    uint64_t held_looks; /* the store's work counter when its lock was taken */
    bool is_open;
    tn_time opened_at; /* when the store opened for clients; valid if `is_open` */
    uint64_t term;     /* the highest term reported to a client; 0: none yet */

    struct tn__etcd_ask *proposed; /* client proposals in flight */
    struct tn__etcd_backlog backlog;
    struct tn__etcd_reads reads;
    struct tn__etcd_once once[TN_ETCD_ONCE_MAX];
    uint32_t once_count;
    struct tn__etcd_renewals renewals;
    struct tn__etcd_keeper keeper;
    struct tn__etcd_own_state member;
    struct tn__etcd_feed feed;
    struct tn__etcd_watch *left_watches; /* closed streams whose watchers are not freed yet */
    /*
     * Watch streams that cannot send at the moment. Their watchers still have to skip changes of
     * keys that they do not watch, so that a compaction does not cancel them needlessly.
     */
    struct tn__etcd_watch *skipping_watches;
    struct tn__etcd_watch_count watch_count;

    struct tn__etcd_call *calls; /* all calls, the newest first */
    /* Calls that wait for a new leader; a list chained through call->link. */
    struct tn__etcd_call *leader_waiters;
    /* Finished calls, which are freed before the current tn__service_*() call returns. */
    struct tn__etcd_call *over;
    /*
     * When all calls are next checked for timeouts; TN_TIME_NEVER: there is no call, and the store
     * is not open.
     */
    tn_time tick_at;
    tn_time ticked_at;              /* when the last periodic check of all calls began */
    struct tn__etcd_call *unticked; /* next call in the periodic check; NULL: it is complete */

    struct tn__etcd_counters counters;
    struct tn__etcd_method_count methods[TN_ETCD_METHODS_MAX]; /* by tn__etcd_route_place() */
};

void tn__service_init(struct tn__service *service, const struct tn__service_options *options);
/* Free the remaining state. Precondition: all calls and operations have ended. */
void tn__service_end(struct tn__service *service);

/* Assert the service's invariants. Call it only between events. */
void tn__service_check(const struct tn__service *service);

/* ---- Events of a call ------------------------------------------------------------------------ */

/* Each function of this section may free the call, through its transport's `free` callback. */

/* Register a new call, in state NEW. The caller has zeroed it and set its transport (`form`). */
void tn__service_begin(struct tn__service *service, struct tn__etcd_call *call, tn_time now);
/* Serve the call. The transport has set its route and token, and has received the request. */
void tn__service_call(struct tn__etcd_call *call, tn_time now);
/* The client has sent more messages, or its last one. */
void tn__service_messages(struct tn__etcd_call *call, tn_time now);
/*
 * Let the call produce more output. Called when it `has_more` and its send buffer `out` is empty.
 */
void tn__service_room(struct tn__etcd_call *call, tn_time now);
/* The transport rejects the call. `code` is a gRPC status. */
void tn__service_refuse(struct tn__etcd_call *call, uint32_t code, const char *message,
                        tn_time now);
/* The node shuts down: end the response with an error that fits the call's state. */
void tn__service_stop(struct tn__etcd_call *call, tn_time now);
/* The client has disconnected, or has received the whole response. */
void tn__service_gone(struct tn__etcd_call *call, tn_time now);
/*
 * Report the outcome of host.hash_password. `succeeded`: the password matches, or `hash` was
 * computed. `hash` must stay valid until the RPC `call` is freed.
 */
void tn__service_hashed(struct tn__etcd_call *call, bool succeeded, const char *hash, tn_time now);

/* ---- Events of the store --------------------------------------------------------------------- */

/*
 * Report that an attempt to propose or read has ended. `error` comes from tn_group_propose() or
 * tn_group_read(). If a command has succeeded, ask->result has its result. If ask->state is
 * REGISTERS, the attempt was to register a client session, which deduplicates retries. On success,
 * `slot` is then the id of that session.
 */
void tn__service_outcome(struct tn__etcd_ask *ask, int error, uint64_t slot, tn_time now);
/* The store's replicated log is open, so it accepts proposals and reads. */
void tn__service_opened(struct tn__service *service, tn_time now);
/* Report that the store has changed. One call may cover several changes in quick succession. */
void tn__service_changed(struct tn__service *service, tn_time now);
/* The store's replicated log has a new leader. */
void tn__service_led(struct tn__service *service, tn_time now);
/* Deliver a message that another member has sent with host.send. False: it is malformed. */
bool tn__service_note(struct tn__service *service, tn_node_id from, struct tn__span bytes,
                      tn_time now);

/* When tn__service_timer() is due. Each event may change that. */
tn_time tn__service_deadline(const struct tn__service *service);
void tn__service_timer(struct tn__service *service, tn_time now);

/* ---- Queries, for the RPC handlers and the host ---------------------------------------------- */

/* Lock and unlock the store. The caller may use `kv` in between. */
void tn__etcd_lock(struct tn__service *service);
void tn__etcd_unlock(struct tn__service *service);

/* Fill in a response header. The caller holds the store's lock. */
void tn__etcd_header(struct tn__service *service, struct tn__etcd_header *header);
/* A member's id in etcd's API: 64 bits that are never reused. The caller holds the store's lock. */
uint64_t tn__etcd_member_number(const struct tn__service *service, tn_node_id id);

/* Has MemberAdd reserved one of these addresses for a member that has not joined yet? */
bool tn__service_is_reserved(struct tn__service *service, const char *addresses);
/*
 * Is this member, a learner, to become a voter or stay a learner? Its reservation by MemberAdd, if
 * any, decides. `log` is the status of the store's log on this member.
 */
enum tn__calling tn__service_calling(struct tn__service *service, uint64_t executed,
                                     const struct tn_log_status *log);

/*
 * Does this member know when each lease was last renewed? If not, stopping another member may leave
 * no majority that knows. A new leader then restarts the TTL of every lease (Y9).
 */
bool tn__service_is_sure(const struct tn__service *service);
/*
 * Can this member stop without interrupting work? False while a client's proposal is in flight, or
 * a peer waits for this member to report when leases were last renewed.
 */
bool tn__service_may_stop(const struct tn__service *service);
/*
 * Should the client make its new calls at another member? True if this member is unhealthy, and the
 * client connected (`connected_at`) at least three election timeouts ago.
 */
bool tn__service_sends_away(const struct tn__service *service, tn_time connected_at, tn_time now);

/* Does this member know a current leader of the store's replicated log? */
bool tn__etcd_is_led(const struct tn__service *service);
/* How long a request waits for a leader: one and a half election timeouts. */
tn_time tn__etcd_hold(tn_time election_ns);

#endif
