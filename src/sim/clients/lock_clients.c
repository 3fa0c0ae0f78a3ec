/* Simulated clients of locks; the header has the theory.
 *
 * A client's call and its answer take no time: so it counts its time from the latest instant that
 * the rules allow (C2). What the queue of a process wants from the machine happens at the same
 * instant, when the turn in progress has ended. */
#include "sim/clients/lock_clients.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "sim/world/world_internal.h"

#define REQUESTS_ROOM 256U
#define PLACES 32U                                         /* of clients at one node */
#define SCRIPTED ((uint32_t)(TN_LOCK_SCRIPTED_NAME - 'x')) /* the number of that name */

_Static_assert(SCRIPTED >= TN_LOCK_NAMES_MAX, "no random client uses the name of scripts");

enum state {
    IDLE = 0,
    WAITING,
    HOLDING,
    MOVING, /* its node has given the lock away: it asks the next one */
};

struct client {
    enum state state;
    uint32_t process;
    uint32_t name;
    uint8_t priority;
    uint32_t rate_ppm;
    uint32_t calls; /* acquires so far: an answer to an earlier one is not for this one */
    uint64_t word;  /* of the run that it has asked */
    uint64_t token; /* of the lock that it holds */
    uint64_t request;
    struct tn__lock_id lock;
    tn_time sent;  /* real */
    tn_time until; /* real: it acts on the name until then; 0: it does not */
};

/* What one process has for its clients. */
struct desk {
    struct tn__lease_clients *queue;           /* NULL: the process is down */
    struct tn_request requests[REQUESTS_ROOM]; /* the newest ones; to be carried out */
    uint32_t count;                            /* of all that ever were */
    uint32_t successor;                        /* the process that gets its locks */
    struct tn__world_plan timer;
};

/* A lock on its way. */
struct gift {
    struct tn__moved_lock lock;
    uint32_t to;
    tn_node_id from;
};

#define GIFTS_MAX 16U

struct tn__lock_clients {
    struct tn__world *world;
    struct tn__lock_clients_options options;
    uint64_t random;
    uint64_t tokens[SCRIPTED + 1]; /* the last one of each name */
    struct client clients[TN_LOCK_CLIENTS_MAX];
    struct desk desks[TN_MEMBERS_MAX];
    struct gift gifts[GIFTS_MAX];
    uint32_t gifts_count; /* ever given; the newest ones are kept */
    bool is_stopped;
    struct tn__lock_listener listener; /* of scripted clients */
};

static uint64_t below(struct tn__lock_clients *clients, uint64_t bound)
{
    return tn__random_below(&clients->random, bound);
}

static tn__happening fire_timer, take_gift, carry_out;

/* ---- What clients are told ------------------------------------------------------------------- */

/* A client may act for so long, on its own clock. */
static void take_time(struct tn__lock_clients *clients, struct client *client, tn_time valid_ns)
{
    tn_time early = clients->options.granularity;
    valid_ns -= early < valid_ns ? early : valid_ns;
    tn_time real = valid_ns / client->rate_ppm * 1000000 +
                   valid_ns % client->rate_ppm * 1000000 / client->rate_ppm;
    tn_time until = client->sent + (clients->options.overstays != 0 ? 2 : 1) * real;
    client->until = until > client->until ? until : client->until;
    tn_time now = clients->world->now;
    for (uint32_t i = 0; i < TN_LOCK_CLIENTS_MAX && client->until > now; i++) {
        const struct client *other = &clients->clients[i];
        if (other != client && other->name == client->name && other->until > now) {
            tn__world_object(clients->world, client->process, "lock.C1",
                             "a client gets a lock while another may act on it");
        }
    }
}

static void take_answer(struct tn__lock_clients *clients, const struct tn__client_answer *answer)
{
    struct client *client = &clients->clients[answer->cookie % TN_LOCK_CLIENTS_MAX];
    if (answer->cookie / TN_LOCK_CLIENTS_MAX != client->calls || client->state == IDLE) {
        return; /* it has given up that wait, or that lock */
    }
    if (answer->kind == TN__CLIENT_GRANTED) {
        client->state = HOLDING;
        bool has_moved = client->token != 0 && client->until > clients->world->now;
        clients->world->counts.locks_moved += has_moved;
        clients->world->counts.locks += !has_moved;
        take_time(clients, client, answer->valid_ns);
        uint64_t *token = &clients->tokens[client->name];
        client->token = answer->token;
        if (answer->token != 0 && answer->token <= *token) {
            tn__world_object(clients->world, client->process, "lock.C4",
                             "a client's token is not above the last one");
        }
        *token = answer->token;
    } else if (answer->verdict == TN__CLIENT_MOVED) {
        client->state = MOVING;
        client->process = clients->desks[client->process].successor;
    } else if (answer->kind != TN__CLIENT_LEAVING) {
        /* It may act until its time is over all the same. */
        client->state = client->token != 0 && client->state == WAITING ? MOVING : IDLE;
    }
    if (client->name == SCRIPTED) {
        clients->listener.answered(clients->listener.context, (uint32_t)(client - clients->clients),
                                   answer);
    }
}

/* ---- The queue of a process ------------------------------------------------------------------ */

static void plan_timer(struct tn__lock_clients *clients, uint32_t process)
{
    struct desk *desk = &clients->desks[process];
    tn_time due = desk->queue == NULL ? TN_TIME_NEVER : tn__lease_clients_deadline(desk->queue);
    tn_time at = due == TN_TIME_NEVER ? due : tn__world_real(clients->world, process, due) + 1;
    tn__world_plan(clients->world, &desk->timer, at, fire_timer, clients, process);
}

static void take_output(struct tn__lock_clients *clients, uint32_t process,
                        const struct tn__lease_clients_output *output)
{
    struct desk *desk = &clients->desks[process];
    tn__lease_clients_check(desk->queue, tn__world_local(clients->world, process));
    for (uint32_t i = 0; i < output->answers_count; i++) {
        take_answer(clients, &output->answers[i]);
    }
    for (uint32_t i = 0; i < output->requests_count; i++) {
        uint32_t place = desk->count++ % REQUESTS_ROOM;
        desk->requests[place] = output->requests[i];
        tn__world_wake(clients->world, clients->world->now, carry_out, clients,
                       (uint64_t)place << 32 | process);
    }
    if (output->moved_to != 0) {
        uint32_t number = clients->gifts_count++ % GIFTS_MAX;
        clients->gifts[number] = (struct gift){
            .lock = output->moved, .to = desk->successor, .from = (tn_node_id)(process + 1)};
        tn_time late = below(clients, clients->world->options.lease.tables[0].proposer_ns);
        tn__world_wake(clients->world, clients->world->now + late / (1 + below(clients, 1000)),
                       take_gift, clients, number);
    }
    plan_timer(clients, process);
}

static void carry_out(void *context, uint64_t which)
{
    struct tn__lock_clients *clients = context;
    uint32_t process = (uint32_t)which;
    const struct desk *desk = &clients->desks[process];
    if (desk->queue != NULL) {
        const struct tn_request request = desk->requests[which >> 32];
        tn__world_request(clients->world, process, &request);
    }
}

static void open_desk(struct tn__lock_clients *clients, uint32_t process)
{
    const struct tn_lease_options *lease = &clients->world->options.lease;
    struct tn__lease_clients_options options = {.clients_max = PLACES,
                                                .drift_ppm = lease->drift_ppm,
                                                .tables_count = 1,
                                                .members_count = 1,
                                                .random = below(clients, UINT64_MAX),
                                                .names_max = {PLACES}};
    options.proposer_ns[0] = lease->tables[0].proposer_ns;
    struct desk *desk = &clients->desks[process];
    void *memory = tn__world_zeroed(tn__lease_clients_size(&options));
    desk->queue = tn__lease_clients_init(memory, &options);
}

static void see(void *context, const struct tn__sight *sight)
{
    struct tn__lock_clients *clients = context;
    struct desk *desk = &clients->desks[sight->process % TN_MEMBERS_MAX];
    if (sight->process >= clients->world->nodes_count) {
        return; /* a copy has no clients */
    }
    if (sight->kind == TN_SIGHT_STARTED) {
        open_desk(clients, sight->process);
    } else if (sight->kind == TN_SIGHT_CRASHED) {
        free(desk->queue);
        desk->queue = NULL;
    } else if (sight->kind == TN_SIGHT_RESUMED) {
        plan_timer(clients, sight->process);
    } else if (sight->kind == TN_SIGHT_LEASE) {
        struct tn__lease_clients_output output;
        if (sight->lease->kind == TN_NOTICE_OPENED &&
            sight->lease->name[0] == TN_LOCK_SCRIPTED_NAME) {
            clients->listener.opened(clients->listener.context);
        }
        tn__lease_clients_notice(desk->queue, sight->lease, sight->local, &output);
        take_output(clients, sight->process, &output);
    }
}

/* ---- What clients do ------------------------------------------------------------------------- */

/* The client asks its process for the name: to wait so long for it, or for the lock that it has. */
static void ask(struct tn__lock_clients *clients, struct client *client, tn_time wait, tn_time ttl)
{
    struct tn__world *world = clients->world;
    uint32_t process = client->process;
    uint32_t number = (uint32_t)(client - clients->clients);
    char name = (char)('x' + client->name);
    char own = (char)('A' + number);
    bool is_new = client->token == 0;
    client->word = world->processes[process].restart_word;
    client->sent = world->now;
    client->calls++;
    client->state = WAITING;
    uint64_t secret = tn__random_next(&clients->random);
    client->request = is_new ? secret | 1 : client->request;
    struct tn__client_acquire call = {
        .cookie = (uint64_t)client->calls * TN_LOCK_CLIENTS_MAX + number,
        .now = tn__world_local(world, process),
        .wait_ns = wait,
        .ttl_ns = ttl,
        .secret = {.high = number + 1, .low = secret},
        .client = number + 1,
        .request = client->request,
        .priority = is_new ? client->priority : 0,
        .name_bytes = 1,
        .client_bytes = 1,
        .request_bytes = sizeof(client->request),
        .certified = number % 2,
        .name = &name,
        .label = "",
        .address = "",
        .client_name = &own,
        .request_text = (const char *)&client->request,
    };
    struct tn__client_place place = {0};
    struct tn__client_answer refused;
    struct tn__lease_clients_output output;
    if (tn__lease_clients_acquire(clients->desks[process].queue, &call, &place, &refused,
                                  &output) != TN__CLIENT_OK) {
        refused.kind = TN__CLIENT_FAILED;
        take_answer(clients, &refused);
    }
    client->lock = place.lock;
    take_output(clients, process, &output);
}

/* The node of this process behaves as if it were about to stop. */
static void give(struct tn__lock_clients *clients, uint32_t process)
{
    struct desk *desk = &clients->desks[process];
    bool returns = below(clients, 4) == 0; /* what has come from there */
    uint32_t cursor = 0;
    struct tn__lease_clients_output output;
    desk->successor = (uint32_t)below(clients, clients->world->nodes_count);
    while (desk->successor != process &&
           tn__lease_clients_give(desk->queue, (tn_node_id)(desk->successor + 1), returns, &cursor,
                                  tn__world_local(clients->world, process), &output)) {
        take_output(clients, process, &output);
    }
}

static void take_gift(void *context, uint64_t which)
{
    struct tn__lock_clients *clients = context;
    tn_time early = clients->options.granularity;
    const struct gift *gift = &clients->gifts[which];
    struct desk *desk = &clients->desks[gift->to];
    const struct tn__moved_lock *lock = &gift->lock;
    if (desk->queue == NULL || clients->world->processes[gift->to].is_paused) {
        return;
    }
    uint64_t number = (uint64_t)(lock->client[0] - 'A' + 1);
    tn_time *until = &clients->clients[number - 1].until;
    *until -= early < *until ? early : *until; /* its time is read from one coarse clock more */
    struct tn__client_keys keys = {
        .secret = {.high = number, .low = tn__random_next(&clients->random)}, .client = number};
    memcpy(&keys.request, lock->request, sizeof(keys.request));
    struct tn__lease_clients_output output;
    tn__lease_clients_use_time(
        desk->queue, 0, clients->world->processes[desk - clients->desks].replica->lease_ns[0]);
    (void)tn__lease_clients_take(desk->queue, lock, &keys, gift->from,
                                 tn__world_local(clients->world, gift->to), &output);
    take_output(clients, gift->to, &output);
}

/* A lock is released, or the client gives up its wait, or it vanishes: then it acts on until its
 * time is over. */
static void leave(struct tn__lock_clients *clients, struct client *client, bool vanishes)
{
    struct tn__lease_clients *queue = clients->desks[client->process].queue;
    tn_time local = tn__world_local(clients->world, client->process);
    struct tn__lease_clients_output output = {0};
    vanishes = vanishes || client->state == WAITING;
    client->state = IDLE;
    if (vanishes) {
        tn__lease_clients_gone(queue, client->lock, client->lock.high, local, &output);
    } else {
        client->until = 0; /* first it stops */
        (void)tn__lease_clients_release(queue, client->lock, client->lock.high, local, &output);
    }
    take_output(clients, client->process, &output);
}

static void do_next(struct tn__lock_clients *clients, struct client *client)
{
    const struct tn__world *world = clients->world;
    if (client->state != IDLE && client->state != MOVING &&
        world->processes[client->process].restart_word != client->word) {
        client->state = IDLE; /* its node has ended, and with it its connection */
    }
    if (client->state == MOVING) {
        client->process =
            below(clients, 2) == 0 ? client->process : (uint32_t)below(clients, world->nodes_count);
        if (client->until <= world->now) {
            client->state = IDLE;
        } else if (tn__world_runs(world, client->process)) {
            ask(clients, client, 0, 0);
        }
    } else if (client->state == IDLE && client->until <= world->now) {
        tn_time lease = world->options.lease.tables[0].proposer_ns;
        client->process = (uint32_t)below(clients, world->nodes_count);
        if (tn__world_runs(world, client->process)) {
            client->name = (uint32_t)below(clients, clients->options.names_count);
            client->until = client->token = 0;
            client->priority = below(clients, 5) == 0 ? (uint8_t)below(clients, 3) : 0;
            tn_time wait = below(clients, 4) == 0 ? 0 : 1 + below(clients, 4 * lease);
            bool is_long = below(clients, 2) == 0;
            ask(clients, client, wait,
                is_long ? 0 : TN__CLIENT_TTL_NS_MIN + below(clients, 2 * lease));
        }
    } else if (client->state != IDLE && !world->processes[client->process].is_paused) {
        uint64_t what = below(clients, client->state == HOLDING ? 8 : 16);
        if (client->state == HOLDING && below(clients, 16) == 0) {
            give(clients, client->process);
        } else if (what <= 2) {
            leave(clients, client, what == 0);
        } else if (client->state == HOLDING) {
            struct tn__client_answer renewed;
            if (tn__lease_clients_renew(
                    clients->desks[client->process].queue, client->lock, client->lock.high, 0,
                    tn__world_local(world, client->process), &renewed) == TN__CLIENT_OK) {
                client->sent = world->now;
                take_time(clients, client, renewed.valid_ns);
            }
        }
    }
}

static void step(void *context, uint64_t which)
{
    struct tn__lock_clients *clients = context;
    struct client *client = &clients->clients[which];
    if (!clients->is_stopped) {
        do_next(clients, client);
        tn__world_wake(clients->world,
                       clients->world->now + 1 + below(clients, 2 * clients->options.think_ns),
                       step, clients, which);
    }
}

static void fire_timer(void *context, uint64_t whom)
{
    struct tn__lock_clients *clients = context;
    uint32_t process = (uint32_t)whom;
    struct tn__lease_clients *queue = clients->desks[process].queue;
    if (queue != NULL && !clients->world->processes[process].is_paused) {
        struct tn__lease_clients_output output;
        tn__lease_clients_timer(queue, tn__world_local(clients->world, process), &output);
        take_output(clients, process, &output);
    }
}

/* ---- Life ------------------------------------------------------------------------------------ */

struct tn__lock_clients *tn__lock_clients_new(struct tn__world *world,
                                              const struct tn__lock_clients_options *options)
{
    struct tn__lock_clients *clients = calloc(1, sizeof(*clients));
    tn_assert(clients != NULL && options->count <= TN_LOCK_CLIENTS_MAX);
    tn_assert(options->names_count <= TN_LOCK_NAMES_MAX);
    clients->world = world;
    clients->options = *options;
    clients->random = options->seed;
    uint32_t rho = world->options.lease.drift_ppm;
    for (uint32_t i = options->count; i < TN_LOCK_CLIENTS_MAX; i++) {
        clients->clients[i].rate_ppm = 1000000;
    }
    for (uint32_t i = 0; i < options->count; i++) {
        clients->clients[i].rate_ppm = 1000000 - rho + (uint32_t)below(clients, 2ULL * rho + 1);
        tn__world_wake(world, world->now + below(clients, options->think_ns), step, clients, i);
    }
    if (options->count > 0) {
        tn__world_observe(world, see, clients);
    }
    return clients;
}

void tn__lock_clients_free(struct tn__lock_clients *clients)
{
    for (uint32_t i = 0; clients != NULL && i < TN_MEMBERS_MAX; i++) {
        free(clients->desks[i].queue);
    }
    free(clients);
}

void tn__lock_clients_stop(struct tn__lock_clients *clients)
{
    clients->is_stopped = true;
}

/* ---- Scripts --------------------------------------------------------------------------------- */

void tn__lock_clients_listen(struct tn__lock_clients *clients,
                             const struct tn__lock_listener *listener)
{
    clients->listener = *listener;
}

void tn__lock_clients_acquire(struct tn__lock_clients *clients, uint32_t number,
                              const struct tn__lock_request *request)
{
    uint32_t process = request->process;
    tn_assert(clients->is_stopped && clients->listener.answered != NULL &&
              number < TN_LOCK_CLIENTS_MAX);
    struct client *client = &clients->clients[number];
    client->process = process;
    client->name = SCRIPTED;
    client->priority = request->priority;
    client->until = client->token = 0;
    tn__lease_clients_use_time(clients->desks[process].queue, 0,
                               clients->world->processes[process].replica->lease_ns[0]);
    ask(clients, client, request->wait_ns, request->ttl_ns);
}

void tn__lock_clients_leave(struct tn__lock_clients *clients, uint32_t number)
{
    leave(clients, &clients->clients[number], false);
}
