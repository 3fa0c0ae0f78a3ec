/* The inside of the judge of etcd's server, for its own files only.
 *
 *   service_judge.c          life, calls, and how long they wait
 *   service_judge_log.c      the states; writes and reads
 *   service_judge_leases.c   leases
 *   service_judge_watch.c    watchers
 *   service_judge_locks.c    locks and elections
 *   service_judge_rights.c   logins and permissions */
#ifndef TN_SIM_SERVICE_JUDGE_INTERNAL_H
#define TN_SIM_SERVICE_JUDGE_INTERNAL_H

#include <inttypes.h>
#include <string.h>

#include "base/numbers.h"
#include "check/growing_array.h"
#include "check/kv_model.h"
#include "sim/service_judge.h"

/* The store behind one command. States are named by their places; state 0 is the empty store. */
struct tn__judged_state {
    uint64_t slot;
    int64_t revision;
    int64_t compacted;
    uint32_t level;
    uint32_t passwords; /* how often the user's password was set */
    uint32_t logins;    /* the same, and how often authentication was turned on */
    uint8_t password;
    bool has_auth;
    bool is_granted; /* the user may use the guarded keys */
    bool is_claimed; /* a client has got the result */
    uint64_t digest; /* of the command, without its client; 0: it has none */
    struct tn__span result;
};

/* Who a call comes from. */
struct tn__judged_login {
    struct tn__span token; /* none: it has no user */
    bool is_root;
    uint32_t passwords; /* the token is for one of so many first passwords */
    uint32_t logins;    /* it was not made before the state had this count */
};

/* What a request needs while authentication is on. */
enum tn__judged_need {
    TN_NEED_NOTHING = 0,
    TN_NEED_USER,
    TN_NEED_KEY,     /* a method's: one of the two around it, by the key that begins its request */
    TN_NEED_GUARDED, /* the permission that comes and goes */
    TN_NEED_ROOT,
};

/* A message of a client. */
struct tn__judged_request {
    const struct tn__world_parcel *parcel;
    uint32_t from;           /* the last state when it was sent */
    uint32_t cancels_before; /* of a watch: how many the stream had then */
};

struct tn__judged_call {
    const struct tn__world_stream *stream;
    const struct tn__judged_method *method;
    struct tn__judged_login login;
    enum tn__judged_need need;
    const void *request; /* its first message; NULL: none */
    tn_time sent_at;
    uint32_t from;   /* its answer is of this state, or a later one */
    uint32_t to;     /* the member's state when it wrote the parcel that is judged */
    uint64_t digest; /* of its command; 0: the request is not the command itself */
    bool is_refused; /* its command must never be executed */

    struct tn__judged_request *requests; /* of a stream: those that get an answer each */
    uint32_t requests_count;
    uint32_t answers_count;              /* to them; of any other call: all messages */
    struct tn__judged_watcher *watchers; /* of service_judge_watch.c */
    uint32_t watchers_count;
    int64_t *cancelled; /* the ids that the client has named */
    uint32_t cancelled_count;
    bool wants_progress; /* since it was last told */
    bool has_wanted_progress;
    struct tn__buffer parts; /* of a stream of a range */
    int64_t observed;        /* the revision at which it was last told of a leader */

    /* Since the last parcel, while the member has run. */
    tn_time waited;
    tn_time owed; /* the member has had something to send, in a steady cluster */
};

struct tn__judged_method {
    const char *name;
    enum tn__judged_need need;
    /* The client gets a message, or the end with an error. NULL: there is nothing to judge. */
    void (*answered)(struct tn__service_judge *judge, struct tn__judged_call *call,
                     const struct tn__world_parcel *parcel);
    /* Has a member with the last state something to send? NULL: always. */
    bool (*owes)(struct tn__service_judge *judge, struct tn__judged_call *call);
};

/* One grant of a lease. */
struct tn__judged_lease {
    int64_t id;
    int64_t ttl;
    uint32_t granted;    /* states */
    uint32_t ended;      /* 0: it lives */
    bool has_expired;    /* it was not revoked */
    tn_time promised_at; /* it lasts its TTL from then on */
    tn_time touched_at;  /* the latest grant or renewal has reached a member */
    /* The last member has got the grant, or a heartbeat has passed. That member counts the age from
     * there, and a survey may take its age. */
    tn_time learned_by;
    int32_t unanswered; /* renewals: they may take effect until the cluster is steady */
};

/* A key of a Lock or Campaign, by its create_revision. */
struct tn__judged_bid {
    int64_t revision;
    bool is_held; /* a client has got it; else a member has deleted it */
};

struct tn__judged_member {
    uint64_t opens_at;   /* it answers only with this slot executed */
    uint64_t executed;   /* at the last patrol */
    tn_time stuck;       /* for so long it has executed nothing of what it has committed */
    tn_time led_at;      /* it has known a leader, or has stood still */
    tn_time replaced_at; /* its store was last begun anew, or loaded from a checkpoint */
    tn_time replayed_at; /* it has executed a command that was committed before that */
};

struct tn__service_judge {
    struct tn__world *world;
    struct tn__kv_model model; /* it is never compacted */
    struct tn__judged_state *states;
    uint32_t last;         /* the newest state */
    tn_time *committed_at; /* by slot: when a member first knew that */
    uint64_t slots_count;
    struct tn__judged_call *calls; /* by the number of the stream */
    uint64_t calls_count;
    uint64_t first_open; /* all calls before it are over */
    struct tn__judged_lease *leases;
    uint32_t leases_count;
    struct tn__judged_login *logins;
    uint32_t logins_count;
    struct tn__judged_bid *bids;
    uint32_t bids_count;
    struct tn__judged_member members[TN_WORLD_NODES_MAX];
    uint64_t *joined_at; /* by member id: the slots that were committed when it was added */
    uint32_t ids_count;

    tn_time command_ns;
    tn_time calm_at;   /* TN_TIME_NEVER: there are faults */
    tn_time steady_at; /* likewise */
    uint32_t leader;   /* the process that led at the last patrol */
    uint64_t leader_version;
};

/* The member of a call has broken a rule. */
#define CALL_BREAKS(rule, format, ...)                                                             \
    tn__world_object(judge->world, call->stream->options.process, rule,                            \
                     "call %" PRIu64 ", %s: " format, call->stream->number, call->method->name,    \
                     __VA_ARGS__)
#define COUNT_SERVED(name) (judge->world->counts.served[TN_SERVED_##name]++)

/* Add an element to a growing array. */
#define APPEND(array, count, ...)                                                                  \
    ((array) = tn__grown(array, count, sizeof((array)[0])), (array)[(count)++] = (__VA_ARGS__))

/* Each response begins with its header. */
static inline const struct tn__etcd_header *tn__judged_header(const struct tn__world_parcel *parcel)
{
    return *(struct tn__etcd_header *const *)parcel->message;
}

/* ---- service_judge.c ------------------------------------------------------------------------- */

/* Real time that the slowest clock needs for a span. */
tn_time tn__judged_stretched(const struct tn__service_judge *judge, tn_time span);
tn_time tn__judged_election(const struct tn__service_judge *judge);

/* ---- service_judge_log.c --------------------------------------------------------------------- */

void tn__judge_stored(struct tn__service_judge *judge, const struct tn__sight *sight);
/* The state behind this slot. */
uint32_t tn__judged_state_at(const struct tn__service_judge *judge, uint64_t slot);
/* The call's request is this command. */
void tn__judge_command(struct tn__service_judge *judge, struct tn__judged_call *call,
                       enum tn__kv_command command);
/* Is the revision of the answer that of a state within the call? If not, that is reported. */
bool tn__judge_revision(struct tn__service_judge *judge, const struct tn__judged_call *call,
                        int64_t revision);
/* The pair of a key at a revision. NULL: there is none. */
const struct tn__etcd_pair *tn__judged_pair(const struct tn__service_judge *judge, int64_t revision,
                                            struct tn__span key);
bool tn__judged_are_equal(struct tn__service_judge *judge, const struct tn__etcd_type *type,
                          const void *one, const void *other);

/* ---- Functions of methods -------------------------------------------------------------------- */

typedef void tn__judge_answer(struct tn__service_judge *judge, struct tn__judged_call *call,
                              const struct tn__world_parcel *parcel);
typedef bool tn__judge_debt(struct tn__service_judge *judge, struct tn__judged_call *call);

tn__judge_answer tn__judge_change, tn__judge_range, tn__judge_range_part, tn__judge_txn;
tn__judge_answer tn__judge_grant, tn__judge_renewal, tn__judge_time_to_live, tn__judge_lease_list;
tn__judge_answer tn__judge_watch, tn__judge_login, tn__judge_auth_status;
tn__judge_answer tn__judge_bid, tn__judge_unlock, tn__judge_proclaim, tn__judge_resign;
tn__judge_answer tn__judge_leader, tn__judge_observation;
tn__judge_debt tn__judge_owes_renewal, tn__judge_owes_watch, tn__judge_owes_bid;
tn__judge_debt tn__judge_owes_observation;

/* ---- service_judge_leases.c ------------------------------------------------------------------ */

/* The newest state has granted a lease, or ended one. */
void tn__judge_lease_granted(struct tn__service_judge *judge, int64_t id, int64_t ttl);
/* A member commits these slots, and has not had them before its start. */
void tn__judge_grants_learned(struct tn__service_judge *judge, uint64_t first, uint64_t last);
void tn__judge_lease_ended(struct tn__service_judge *judge, int64_t id, bool has_expired);
/* A client sends a renewal. */
void tn__judge_renewal_sent(struct tn__service_judge *judge, struct tn__judged_call *call,
                            const struct tn__world_parcel *parcel);
/* The member of a call of LeaseKeepAlive may renew what it has not answered. */
void tn__judge_touches(struct tn__service_judge *judge, const struct tn__judged_call *call);
/* lease.P3, in a steady cluster. */
void tn__judge_late_leases(struct tn__service_judge *judge);

/* ---- service_judge_watch.c ------------------------------------------------------------------- */

void tn__judge_watch_request(struct tn__service_judge *judge, struct tn__judged_call *call,
                             const struct tn__world_parcel *parcel);
void tn__judge_watchers_free(struct tn__judged_call *call);

/* ---- service_judge_locks.c ------------------------------------------------------------------- */

/* A member's own transaction has deleted this pair. */
void tn__judge_withdrawn(struct tn__service_judge *judge, const struct tn__etcd_pair *pair);

/* ---- service_judge_rights.c ------------------------------------------------------------------ */

/* A command has succeeded: note in the newest state what it does to the rights. */
void tn__judge_rights_changed(struct tn__service_judge *judge, uint32_t command,
                              const void *request);
struct tn__judged_login tn__judged_login_of(const struct tn__service_judge *judge,
                                            const char *token);
enum tn__judged_need tn__judged_need_of(struct tn__span key);
/* One of the states from `from` to `to` must allow what the client has got. */
void tn__judge_allowed(struct tn__service_judge *judge, const struct tn__judged_call *call,
                       enum tn__judged_need need, uint32_t from, uint32_t to);
bool tn__judged_is_denial(enum tn__etcd_error error);
/* A state within the call must have a reason for this denial. */
void tn__judge_denied(struct tn__service_judge *judge, const struct tn__judged_call *call,
                      enum tn__etcd_error error);

#endif
