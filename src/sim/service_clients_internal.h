/* The inside of etcd's clients, for their own files only.
 *
 *   service_clients.c          life, calls and logins
 *   service_clients_keys.c     writers
 *   service_clients_leases.c   sessions
 *   service_clients_watch.c    watchers and observers
 *   service_clients_admin.c    the admin
 *
 * One draw a statement: their order must not be the compiler's. */
#ifndef TN_SIM_SERVICE_CLIENTS_INTERNAL_H
#define TN_SIM_SERVICE_CLIENTS_INTERNAL_H

#include "base/random.h"
#include "sim/service_clients.h"

#define TN_CLIENT_WATCHES_MAX 3U

struct tn__service_client;

/* A call has ended. `response` NULL: it has failed, with `error` unless that is NONE. */
typedef void tn__client_done(struct tn__service_client *client, const void *response,
                             enum tn__etcd_error error);

struct tn__client_session {
    int64_t lease; /* 0: none */
    int64_t ttl;
    uint64_t renewals; /* names the next one that is planned */
    uint32_t unanswered;
    const char *name;               /* that it bids for, or holds; NULL: none */
    struct tn__etcd_leader_key own; /* with a key: it holds the name. `rev` 0: as a lock */
};

struct tn__client_watch {
    struct tn__etcd_watch_create_request request; /* `watch_id` 0: the place is free */
    bool is_sent;                                 /* on the present stream */
};

struct tn__service_client {
    struct tn__service_clients *all;
    void (*act)(struct tn__service_client *client); /* it has thought, and has no call */
    uint64_t generation;                            /* late wakes are told apart */
    uint32_t process;
    const char *token; /* NULL: none */
    bool is_root;
    bool needs_login;
    bool hurries; /* it thinks less */

    struct tn__world_stream *call; /* NULL: none is under way */
    const void *response;          /* of it */
    tn__client_done *done;
    struct tn__world_stream *stream; /* that it keeps beside its calls; may be over */

    struct tn__client_session session;
    struct tn__client_watch watches[TN_CLIENT_WATCHES_MAX];
    uint32_t step; /* of the admin's first ones; of a user: its logins that have failed */
};

struct tn__service_clients {
    struct tn__world *world;
    struct tn__service_clients_options options;
    uint64_t random;
    uint64_t numbers; /* that make commands differ */
    int64_t revision; /* the highest that a client has seen */
    bool rests;
    uint32_t count;
    struct tn__service_client clients[TN_SERVICE_CLIENTS_MAX];
};

static inline uint32_t tn__client_below(struct tn__service_client *client, uint64_t bound)
{
    return (uint32_t)tn__random_below(&client->all->random, bound);
}

static inline bool tn__client_one_in(struct tn__service_client *client, uint32_t count)
{
    return tn__client_below(client, count) == 0;
}

/* A revision near the latest one. It may be compacted, or not there yet. */
int64_t tn__client_revision(struct tn__service_client *client);

/* Bytes that no other request has, behind `lead`. They stay until the world ends. */
struct tn__span tn__client_unique(struct tn__service_client *client, struct tn__span lead,
                                  uint32_t padding);

/* Begin a call with one request, or none. `done` may be NULL. */
void tn__client_call(struct tn__service_client *client, const char *method, const void *request,
                     tn__client_done *done);

/* Leave client->stream, and open another. */
void tn__client_open(struct tn__service_client *client, const char *method,
                     void (*take)(void *client, const struct tn__world_parcel *parcel));
/* Is client->stream open? And may the client send on it? */
bool tn__client_has_stream(const struct tn__service_client *client);
bool tn__client_may_send(const struct tn__service_client *client);
/* Give up client->stream, or note why it has ended. The client goes on at another member. */
void tn__client_move(struct tn__service_client *client, const struct tn__world_parcel *end);

void tn__client_write(struct tn__service_client *client);
void tn__client_use_lease(struct tn__service_client *client);
void tn__client_watch(struct tn__service_client *client);
void tn__client_observe(struct tn__service_client *client);
void tn__client_administer(struct tn__service_client *client);
/* Make a call that only root may make while authentication is on. */
void tn__client_ask(struct tn__service_client *client);

#endif
