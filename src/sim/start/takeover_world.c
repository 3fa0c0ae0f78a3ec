/* See takeover_world.h. */
#include "sim/start/takeover_world.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/base/random.h"
#include "server/takeover/takeover.h"
#include "sim/start/etcd_history.h"

#define VOTERS TN_HISTORY_VOTERS_MAX
#define LINK_MESSAGES_MAX 8U
#define PLANS_MAX 1024U
#define FAULTY_STEPS_MAX 3000U
#define CALM_STEPS_MAX 50000U

struct disk {
    struct tn__takeover_record stored;
    bool is_fenced;
    /* The disk has a directory converted from etcd's data; the next fields describe it. */
    bool keeps;
    uint8_t plan[TN_TAKEOVER_PLAN_BYTES];
    uint64_t keys_hash;
    uint64_t state_hash;
    uint64_t secret;
};

/* One direction of a connection: the queue of messages that the receiver will read. */
struct link {
    /* LINK_BROKEN: the connection is lost, and the receiver has not noticed yet */
    enum { LINK_NONE, LINK_OPEN, LINK_BROKEN } state;
    uint32_t first;
    uint32_t end;
    size_t counts[LINK_MESSAGES_MAX];
    uint8_t messages[LINK_MESSAGES_MAX][TN_TAKEOVER_MESSAGE_BYTES_MAX];
};

struct voter {
    struct disk disk;
    enum { PROCESS_DOWN, PROCESS_TAKES_OVER, PROCESS_NODE } process;
    uint32_t writes; /* disk writes done so far in the current `takeover.state` */
    bool is_late;    /* this process started after another voter had migrated from etcd */
    struct tn__takeover takeover;
    struct tn__hello hello;
    struct link from[VOTERS];
    uint32_t plans_count;
    /* A migration from etcd is a two-phase commit, in which each voter first stores the migration's
     * id on disk. These are all ids that this voter has ever stored. They are kept to check that no
     * voter commits a migration before all have stored its id (inv.X2). */
    uint8_t plans[PLANS_MAX][TN_TAKEOVER_PLAN_BYTES];
};

struct world {
    uint64_t random;
    uint32_t count;
    struct tn__etcd_history etcd;
    /* The operator has repaired etcd's files, as tenured advised when it refused to convert
     * them. */
    bool is_settled;
    /* True if etcd was restarted during this simulation. Reset when the operator removes the fence
     * files, which keep etcd from starting. */
    bool has_etcd_run;
    bool serves;
    struct tn__takeover_counts *counts;
    struct tn__text *why;
    struct voter voters[VOTERS];
};

static uint32_t draw(struct world *world, uint32_t bound)
{
    return (uint32_t)tn__random_below(&world->random, bound);
}

static void demand(struct world *world, bool holds, const char *invariant)
{
    if (!holds && world->why->length == 0) {
        tn__text_add(world->why, "%s", invariant);
    }
}

/* ---- Processes and connections --------------------------------------------------------------- */

static void break_link(struct link *link)
{
    link->state = link->state == LINK_OPEN ? LINK_BROKEN : link->state;
}

static void end_process(struct world *world, uint32_t self)
{
    world->voters[self].process = PROCESS_DOWN;
    for (uint32_t i = 0; i < world->count; i++) {
        world->voters[self].from[i].state = LINK_NONE;
        break_link(&world->voters[i].from[self]);
    }
}

static void start_process(struct world *world, uint32_t self)
{
    struct voter *voter = &world->voters[self];
    struct tn__takeover_options options = {
        .cluster = 7, .count = world->count, .self = self, .stored = voter->disk.stored};
    voter->is_late = false;
    for (uint32_t i = 0; i < world->count; i++) {
        options.ids[i] = 100 + i;
        voter->is_late |= world->voters[i].process == PROCESS_NODE;
    }
    voter->process = voter->disk.is_fenced ? PROCESS_NODE : PROCESS_TAKES_OVER;
    voter->writes = 0;
    voter->hello = (struct tn__hello){.name = {(char)('a' + self)}};
    tn__takeover_init(&voter->takeover, &options);
    tn__takeover_hello(&voter->takeover, &voter->hello);
}

static void send_all(struct world *world, uint32_t self)
{
    uint8_t bytes[TN_TAKEOVER_MESSAGE_BYTES_MAX];
    size_t count = 0;
    tn_member_set to = tn__takeover_next(&world->voters[self].takeover, bytes, &count);
    for (; to != 0; to &= to - 1) {
        uint32_t other = (uint32_t)__builtin_ctz(to);
        struct link *link = &world->voters[other].from[self];
        if (link->state == LINK_OPEN && link->end - link->first == LINK_MESSAGES_MAX) {
            break_link(link);
            break_link(&world->voters[self].from[other]);
        } else if (link->state == LINK_OPEN) {
            link->counts[link->end % LINK_MESSAGES_MAX] = count;
            memcpy(link->messages[link->end++ % LINK_MESSAGES_MAX], bytes, count);
        }
    }
}

/* Voter `self` accepts a connection with `other`. It replaces any old connection whose loss the
 * voter has not noticed. */
static void accept_link(struct world *world, uint32_t self, uint32_t other)
{
    struct voter *voter = &world->voters[self];
    const struct tn__hello_arrival arrival = {.hello = &world->voters[other].hello,
                                              .dialled = self > other ? other : TN_HELLO_NO_MEMBER};
    struct tn__hello_answer answer;
    tn__takeover_greet(&voter->takeover, &voter->hello, &arrival, &answer);
    demand(world, answer.error == TN_OK && answer.member == other, "inv.X5: a voter is refused");
    if (voter->from[other].state != LINK_NONE) {
        tn__takeover_disconnected(&voter->takeover, other);
    }
    voter->from[other].state = LINK_OPEN;
    voter->from[other].first = voter->from[other].end = 0;
    tn__takeover_connected(&voter->takeover, other);
}

static void ask_for_census(struct world *world, uint32_t self, uint32_t asking)
{
    struct voter *voter = &world->voters[self];
    const struct disk *disk = &world->voters[asking].disk;
    struct tn__hello hello = {.node = TN_HELLO_NEWCOMER, .name = {(char)('a' + asking)}};
    if (disk->keeps) {
        hello.restored.revision = 1;
        memcpy(hello.restored.backup, disk->plan, sizeof(disk->plan));
    }
    const struct tn__hello_arrival arrival = {.hello = &hello, .dialled = TN_HELLO_NO_MEMBER};
    struct tn__hello_answer answer;
    tn__takeover_greet(&voter->takeover, &voter->hello, &arrival, &answer);
    demand(world, answer.error != TN_OK && !answer.is_admitted,
           "inv.X2: the census is answered before the end");
}

/* Deliver the next event from voter `other` to voter `self`: a HELLO, a new connection, a
 * disconnection or a message. */
static void receive(struct world *world, uint32_t self, uint32_t other)
{
    struct voter *voter = &world->voters[self];
    struct link *link = &voter->from[other];
    if (world->voters[other].process == PROCESS_NODE && draw(world, 2) == 0) {
        ask_for_census(world, self, other);
    } else if (link->state != LINK_OPEN && world->voters[other].process == PROCESS_TAKES_OVER &&
               draw(world, 2) == 0) {
        accept_link(world, self, other);
        accept_link(world, other, self);
    } else if (link->state == LINK_BROKEN && draw(world, 3) == 0) {
        link->state = LINK_NONE;
        tn__takeover_disconnected(&voter->takeover, other);
    } else if (link->state != LINK_NONE && link->first < link->end) {
        uint32_t at = link->first % LINK_MESSAGES_MAX;
        /* Sometimes the message stays queued, and is delivered twice. */
        link->first += draw(world, 8) != 0;
        bool is_valid = tn__takeover_hear(&voter->takeover, other,
                                          (struct tn__span){link->messages[at], link->counts[at]});
        demand(world, is_valid, "inv.X5: a message is not understood");
    }
}

/* ---- Disk work of a takeover ----------------------------------------------------------------- */

static void read_files(struct world *world, uint32_t self)
{
    struct voter *voter = &world->voters[self];
    struct tn__takeover_statement own = {.name = {(char)('a' + self)}};
    tn__history_state(&world->etcd, self, &own);
    tn__put_u64(own.secret, tn__random_next(&world->random));
    tn__takeover_read(&voter->takeover, &own);
    world->counts->void_plans +=
        voter->disk.stored.own != 0 && voter->takeover.state == TN_TAKEOVER_STATED;
}

/* Simulate the next disk write of TN_TAKEOVER_PREPARING, in which the voter converts etcd's data.
 * Returns true after the last write. */
static bool prepare(struct voter *voter)
{
    const struct tn__takeover *takeover = &voter->takeover;
    const struct tn__takeover_statement *own = &takeover->statements[takeover->options.self];
    struct disk *disk = &voter->disk;
    if (voter->writes == 0) {
        disk->stored = (struct tn__takeover_record){0};
        disk->keeps = takeover->plan.keeps;
        disk->keys_hash = own->keys_hash;
        disk->state_hash = own->state_hash;
        disk->secret = tn__get_u64(takeover->statements[takeover->plan.source].secret);
        memcpy(disk->plan, takeover->plan.record.plan, sizeof(disk->plan));
    } else if (voter->writes == 1) {
        tn_assert(voter->plans_count < PLANS_MAX);
        disk->stored = takeover->plan.record;
        memcpy(voter->plans[voter->plans_count++], disk->plan, sizeof(disk->plan));
    }
    return voter->writes == 2;
}

static bool has_stored(const struct voter *voter, const uint8_t *plan)
{
    for (uint32_t i = voter->plans_count; i > 0; i--) {
        if (memcmp(voter->plans[i - 1], plan, TN_TAKEOVER_PLAN_BYTES) == 0) {
            return true;
        }
    }
    return false;
}

static void fence(struct world *world, struct voter *voter)
{
    for (uint32_t i = 0; i < world->count; i++) {
        demand(world, has_stored(&world->voters[i], voter->disk.stored.plan),
               "inv.X2: a plan is fenced that a voter has never stored");
    }
    voter->disk.is_fenced = true;
    world->counts->late_fences += voter->is_late;
}

/* ---- The operator ---------------------------------------------------------------------------- */

static void remove_fences(struct world *world)
{
    for (uint32_t i = 0; i < world->count; i++) {
        end_process(world, i);
        if (world->voters[i].disk.is_fenced) {
            demand(world, world->has_etcd_run, "inv.X3: a refusal, although a member is fenced");
            world->voters[i].disk = (struct disk){0};
            world->counts->removals++;
        }
    }
    world->has_etcd_run = false;
}

static void follow_refusal(struct world *world)
{
    demand(world, !world->is_settled, "inv.X5: the advice of a refusal does not help");
    remove_fences(world);
    tn__history_settle(&world->etcd);
    world->is_settled = true;
    world->counts->refusals++;
}

/* The operator stops tenured and starts etcd on random voters. Voters with a fence file, which
 * keeps etcd from starting, are skipped. */
static void go_back_to_etcd(struct world *world)
{
    tn_member_set running = 0;
    for (uint32_t i = 0; i < world->count; i++) {
        if (!world->voters[i].disk.is_fenced && draw(world, 4) != 0) {
            end_process(world, i);
            running |= 1U << i;
        }
    }
    uint32_t term = world->etcd.term;
    if (world->etcd.voters[0].restored == 0) {
        tn__history_run(&world->etcd, running, &world->random);
    }
    world->has_etcd_run |= world->etcd.term != term;
    world->is_settled &= world->etcd.term == term;
}

/* ---- Steps ----------------------------------------------------------------------------------- */

static void work(struct world *world, uint32_t self)
{
    struct voter *voter = &world->voters[self];
    bool is_over = false;
    switch (voter->takeover.state) {
    case TN_TAKEOVER_READING:
        read_files(world, self);
        return;
    case TN_TAKEOVER_STATED:
    case TN_TAKEOVER_PREPARED:
        if (voter->takeover.other[0] != '\0') {
            demand(world, world->has_etcd_run, "inv.X5: a crash alone needs the operator");
            remove_fences(world);
        }
        return;
    case TN_TAKEOVER_PREPARING:
        is_over = prepare(voter);
        break;
    case TN_TAKEOVER_FENCING:
        fence(world, voter);
        is_over = true;
        break;
    case TN_TAKEOVER_MOVING:
        is_over = true;
        break;
    case TN_TAKEOVER_DONE:
        end_process(world, self);
        voter->process = PROCESS_NODE;
        return;
    case TN_TAKEOVER_REFUSED:
        demand(world, !voter->disk.is_fenced, "inv.X3: a member refuses behind its fence");
        follow_refusal(world);
        return;
    }
    voter->writes = is_over ? 0 : voter->writes + 1;
    if (is_over) {
        tn__takeover_done(&voter->takeover);
    }
}

/* Once every voter has finished its migration from etcd, mark the new cluster as serving clients,
 * and check the invariants. The real bootstrap protocol (census.h), which also waits for all
 * voters, is not run here. */
static void serve_if_all_are_done(struct world *world)
{
    const struct disk *founder = NULL;
    for (uint32_t i = 0; i < world->count; i++) {
        if (world->voters[i].process != PROCESS_NODE) {
            return;
        }
        founder = founder == NULL && world->voters[i].disk.keeps ? &world->voters[i].disk : founder;
    }
    world->serves = true;
    demand(world, founder != NULL, "inv.X5: no member has the store");
    for (uint32_t i = 0; i < world->count && founder != NULL; i++) {
        const struct disk *disk = &world->voters[i].disk;
        demand(world, disk->is_fenced, "inv.X2: a member serves without a fence");
        demand(world, founder->keys_hash == tn__history_keys(&world->etcd),
               "inv.X1: the keys are not those that etcd has acknowledged");
        demand(world,
               !disk->keeps ||
                   (disk->state_hash == founder->state_hash && disk->secret == founder->secret &&
                    memcmp(disk->plan, founder->plan, sizeof(disk->plan)) == 0),
               "inv.X4: two members have different states");
        world->counts->copies += !disk->keeps;
    }
}

/* Run one simulation step. On average, one step in `rarity` is a fault; 0 means no faults. */
static void step(struct world *world, uint32_t rarity)
{
    uint32_t self = draw(world, world->count);
    uint32_t other = draw(world, world->count);
    struct voter *voter = &world->voters[self];
    if (rarity > 0 && draw(world, rarity) == 0) {
        uint32_t fault = draw(world, 8);
        if (fault == 0) {
            go_back_to_etcd(world);
        } else if (fault < 4) {
            break_link(&voter->from[other]);
            break_link(&world->voters[other].from[self]);
        } else {
            world->counts->crashes += voter->process != PROCESS_DOWN;
            end_process(world, self);
        }
    } else if (voter->process == PROCESS_DOWN) {
        start_process(world, self);
    } else if (voter->process == PROCESS_TAKES_OVER && other != self) {
        receive(world, self, other);
    } else if (voter->process == PROCESS_TAKES_OVER) {
        work(world, self);
    }
    if (voter->process == PROCESS_TAKES_OVER) {
        send_all(world, self);
    }
    serve_if_all_are_done(world);
}

static void invent_files(struct world *world)
{
    world->etcd.count = world->count;
    /* One voter was restored from a different etcd snapshot. */
    if (world->count > 1 && draw(world, 16) == 0) {
        world->etcd.voters[0].restored = 1;
        return;
    }
    for (uint32_t terms = draw(world, 5); terms > 0; terms--) {
        tn_member_set running = draw(world, 1U << world->count);
        running |= draw(world, 1U << world->count); /* each voter runs with probability 3/4 */
        tn__history_run(&world->etcd, running, &world->random);
    }
}

bool tn__takeover_world_run(uint64_t seed, struct tn__takeover_counts *counts, struct tn__text *why)
{
    static const uint32_t sizes[] = {1, 2, 3, 3, 3, 4, 5, 5};
    struct world *world = calloc(1, sizeof(*world));
    tn_assert(world != NULL && why->length == 0);
    world->random = seed;
    world->counts = counts;
    world->why = why;
    world->count = sizes[draw(world, sizeof(sizes) / sizeof(sizes[0]))];
    invent_files(world);
    uint32_t faulty = draw(world, FAULTY_STEPS_MAX);
    uint32_t rarity = (2U << draw(world, 5)) * world->count;
    for (uint32_t i = 0; i < faulty + CALM_STEPS_MAX && !world->serves && why->length == 0; i++) {
        step(world, i < faulty ? rarity : 0);
    }
    demand(world, world->serves, "inv.X5: the takeover does not end");
    free(world);
    return why->length == 0;
}
