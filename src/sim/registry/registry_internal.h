/* The inside of the simulated registry, for its own files only. */
#ifndef TN_SIM_REGISTRY_INTERNAL_H
#define TN_SIM_REGISTRY_INTERNAL_H

#include "common/base/numbers.h"
#include "common/base/random.h"
#include "client/protocol/page_size.h"
#include "client/protocol/registration.h"
#include "client/protocol/renewal_batch.h"
#include "client/protocol/repetition.h"
#include "client/protocol/round.h"
#include "client/protocol/watch_stream.h"
#include "sim/clients/client_answers.h"
#include "sim/registry/registry.h"
#include "sim/world/world_internal.h"

#define TN_REGISTRY_SERVICES 3U
#define TN_REGISTRY_CLIENTS 2U
#define TN_REGISTRY_WATCHERS 4U /* two of each client */
#define TN_REGISTRY_STREAMS 3U  /* of a client: one for each watcher, and a merge */
#define TN_REGISTRY_FIRST "r/"
#define TN_REGISTRY_END "r0"
#define TN_REGISTRY_CHECKED 2   /* this bit of a lease: its service has started withdrawn */
#define TN_REGISTRY_DESCRIBED 4 /* this one: its renewals ask for a description of its keys */

/* A program with one request at a time: the first field of a service, a watcher and a stream. */
struct tn__registry_program {
    struct tn__registry *registry;
    struct tn__round round;       /* its choice stays for the next one */
    uint32_t endpoint;            /* the member that gets the requests */
    struct tn__sim_answer answer; /* how the last one has ended */
    struct tn__world_plan timer;
    struct tn__world_stream *call; /* the present or last request */
    tn_time sent_at;
    const void *response;
    bool loses_answer;
    /* `response` is NULL after a failure. */
    void (*done)(struct tn__registry_program *program, const void *response);
};

struct tn__registry_service {
    struct tn__registry_program program;
    struct tn__registration decisions;
    enum tn__registration_step step;
    struct tn__batched batched;
    struct tn__etcd_put_request put; /* the key, the lease and the wanted value */
    bool lacks_login;                /* all requests but renewals are denied, except at rest */
    bool has_lease;                  /* for the judge: the model has it */
    tn_time covered_until;           /* likewise: see registry.active */
    bool has_key;                    /* likewise: the model's key had its lease at the last look */
    tn_time had_key_at; /* likewise: it has had that lease at no later time, unless `has_key` */
    bool has_value;     /* likewise, for the lease together with the wanted value */
    tn_time had_value_at;
    uint64_t close_number; /* likewise: the first stream of its close */
    bool was_active;       /* likewise */
    int64_t displaced;     /* likewise: the other lease whose key it has overwritten; 0: none */
};

/* A shared request. It is free while its batch is empty. */
struct tn__registry_renewals {
    struct tn__registry_program program;
    struct tn__renewal_batch batch;
};

/* What has arrived on a stream. */
struct tn__registry_message {
    const struct tn__world_parcel *parcel;
    struct tn__registry_message *next;
};

struct tn__registry_stream {
    struct tn__registry_program program;
    struct tn__registry_client *client; /* NULL: this struct is free */
    struct tn__world_stream *connection;
    bool is_dead;
    struct tn__registry_message *inbox; /* the oldest first */
    struct tn__watch_stream decisions;
};

struct tn__registry_client {
    struct tn__registry *registry;
    bool has_balancer;
    bool has_old_members; /* most of its streams are not shared, as at etcd */
    struct tn__lock_endpoints choice;
    uint32_t balanced; /* the member that its balancer has chosen last */
    struct tn__world_plan timer;
    struct tn__watch_set set;
    struct tn__registry_stream streams[TN_REGISTRY_STREAMS];
};

struct tn__registry_batch {
    struct tn__watch_batch base;
    int64_t last_change;
};

struct tn__registry_watcher {
    struct tn__registry_program program; /* of its list; afterwards the timer is its reader's */
    struct tn__registry_client *client;
    struct tn__repetition listing;
    struct tn__page_plan page;
    struct tn__span first_key; /* of that page */
    tn_time listed_at;         /* when the first page was requested */
    int64_t listed_sum;        /* for the judge: of the revisions of the listed pairs */
    bool is_listed;            /* `watcher` is valid */
    struct tn__watcher watcher;
    tn_time read_at;      /* when the reader takes the first batch; 0: it has not seen one */
    tn_time slow_until;   /* the reader is slow before this time */
    uint64_t list_number; /* for the judge: the stream of its list */
    int64_t delivered;    /* likewise: the revision of that list, or of the last change since */
    int64_t given;        /* likewise: the same, of the changes that the reader has taken */
    tn_time heard_at;     /* likewise: when the last message or answer has arrived */
    tn_time promised;     /* likewise: the highest time until which it was in touch */
    bool owes_warning;    /* likewise: a check has passed, and the watch has not warned since */
};

struct tn__registry {
    struct tn__world *world;
    const struct tn__service_judge *store;
    struct tn__registry_options options;
    struct tn__registry_counts counts;
    uint64_t random;
    bool is_resting;
    tn_member_set stopped; /* by the last trial */
    uint64_t first_stream; /* streams with lower numbers were opened at a lost cluster */
    size_t judged_count;   /* of the model's events */
    tn_time *event_times;  /* when each of those was first executed */
    struct tn__registry_service services[TN_REGISTRY_SERVICES];
    struct tn__batches batches;
    struct tn__registry_renewals renewals[TN_REGISTRY_SERVICES];
    struct tn__registry_client clients[TN_REGISTRY_CLIENTS];
    struct tn__registry_watcher watchers[TN_REGISTRY_WATCHERS];
};

static inline uint64_t tn__registry_below(struct tn__registry *registry, uint64_t bound)
{
    return tn__random_below(&registry->random, bound);
}

/* Has the service started, and not begun its close? */
static inline bool tn__registry_service_runs(const struct tn__registry_service *service)
{
    return service->decisions.state >= TN_REGISTRATION_WAITING &&
           service->decisions.state <= TN_REGISTRATION_WRITING;
}

/* Does it run, and want to have the key? */
static inline bool tn__registry_service_is_offered(const struct tn__registry_service *service)
{
    return tn__registry_service_runs(service) && !service->decisions.is_withdrawn;
}

/* ---- registry.c ------------------------------------------------------------------------------ */

/* Send a request to the program's endpoint. `done` follows, at `deadline` at the latest. */
void tn__registry_call(struct tn__registry_program *program, const char *method,
                       const void *request, tn_time deadline);

/* Open `call` at the program's endpoint. The program sends its messages, and closes it. */
void tn__registry_open_call(struct tn__registry_program *program, const char *method,
                            void (*take)(void *context, const struct tn__world_parcel *parcel));

/* Begin a round at `round.choice.current`. An attempt there lasts until `round.deadline`. */
void tn__registry_begin_round(struct tn__registry_program *program, struct tn__round_plan plan);

/* That attempt has ended with `answer`. True: the round goes on. */
bool tn__registry_go_on(struct tn__registry_program *program);

/* Abandon the program's request, and its timer. */
void tn__registry_hang_up(struct tn__registry_program *program);

/* Eight bytes that no other value has. */
struct tn__span tn__registry_new_value(struct tn__registry *registry);

/* ---- registry_services.c, registry_watchers.c ------------------------------------------------ */

void tn__registry_service_start(struct tn__registry_service *service);
void tn__registry_service_update(struct tn__registry_service *service);
void tn__registry_service_toggle(struct tn__registry_service *service); /* offer, or withdraw */
void tn__registry_service_close(struct tn__registry_service *service);
void tn__registry_service_kill(struct tn__registry_service *service);
void tn__registry_service_renew_singly(struct tn__registry_service *service);

/* List the keys, and then follow them. */
tn__happening tn__registry_watcher_list;

/* The set may have changed the watcher. `has_warned`: its stream has. */
void tn__registry_watcher_tend(struct tn__registry_watcher *watcher, bool has_warned);

/* ---- registry_renewals.c --------------------------------------------------------------------- */

/* As tn__registry_call(), for the service's renewal in a batch. */
void tn__registry_share_renewal(struct tn__registry_service *service);
void tn__registry_leave_batch(struct tn__registry_service *service);

/* ---- registry_streams.c ---------------------------------------------------------------------- */

/* Set the endpoint of a program's next request, in its round. */
void tn__registry_choose_endpoint(struct tn__registry_client *client,
                                  struct tn__registry_program *program);

/* Begin a round of a client's program. */
void tn__registry_client_round(const struct tn__registry_client *client,
                               struct tn__registry_program *program, tn_time end);

/* After each change of the client's set: take its news, and plan its next stream. */
void tn__registry_client_settle(struct tn__registry_client *client);

/* ---- registry_judge.c ------------------------------------------------------------------------ */

tn__see tn__registry_see;

/* After each step of a registration, and each action of a watch. */
void tn__registry_judge_service(struct tn__registry_service *service);
void tn__registry_judge_skip(struct tn__registry_service *service); /* of a read */
void tn__registry_judge_watcher(struct tn__registry_watcher *watcher);

/* The watcher has the last page of its list. */
void tn__registry_judge_list(const struct tn__registry_watcher *watcher);

/* The watcher's buffer has taken this message of that stream, from the revision `first` on. */
void tn__registry_judge_delivery(struct tn__registry_watcher *watcher,
                                 const struct tn__etcd_watch_response *message,
                                 const struct tn__world_stream *stream, int64_t first);

/* The same, and also after a list, and while a watch waits for its reader. */
void tn__registry_judge_contact(struct tn__registry_watcher *watcher, bool has_warned);

#endif
