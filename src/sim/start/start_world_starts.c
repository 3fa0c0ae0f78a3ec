/* Runs the node startup state machine (struct tn__start) on the simulated machines of
 * start_world.h, and checks the invariants each time a node starts. */
#include "sim/start/start_world_internal.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/node_base/crc32c.h"
#include "common/base/random.h"
#include "sim/world/world_internal.h"

#define TARGETS (TN_START_MACHINES - 1)

/* The simulation lets a machine's startup time out only after the machine has made this many
 * connection attempts per peer. */
#define DIALS_MIN 3U

void tn__start_world_draw(struct tn__start_world *world, void *bytes, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        ((uint8_t *)bytes)[i] = (uint8_t)tn__random_next(&world->random);
    }
}

void tn__start_world_violate(struct tn__start_world *world, const struct tn__start_machine *machine,
                             const char *what)
{
    if (world->why->length == 0) {
        tn__text_add(world->why, "step %llu, %s, machine %s: %s", (unsigned long long)world->step,
                     world->has_lists ? "--peers" : "--join", machine->name, what);
    }
}

static struct tn__start_machine *target_of(struct tn__start_world *world,
                                           const struct tn__start_machine *machine, uint32_t target)
{
    return &world->machines[target < machine->index ? target : target + 1];
}

/* ---- The options ----------------------------------------------------------------------------- */

/* Build the machine's handshake message. In this simulation, its name is also its address. */
void tn__start_world_hello(const struct tn__start_machine *machine, bool has_list,
                           struct tn__hello *hello)
{
    uint16_t count = has_list ? TN_START_MACHINES : 1;
    *hello = (struct tn__hello){
        .cluster_id = {1},
        .node = (tn_node_id)(has_list ? machine->index + 1 : 1),
        .version_min = tn__protocol_of_level(TN_FEATURE_LEVEL_FLOOR),
        .version_max = TN_PROTOCOL_VERSION_MAX,
        .tables_count = 1,
        .tables = {{TN_SECOND, 2 * TN_SECOND, 2 * TN_SECOND}},
        .table_names = {"locks"},
        .name = {machine->name[0]},
        .listed = {.count = has_list ? count : 0},
        .members = {.count = count,
                    .last_id = count,
                    .version = 1,
                    .voter_version = 1,
                    .founded = 1,
                    .founders = (1U << count) - 1,
                    .voters = (1U << count) - 1,
                    .cluster_id = {1}},
    };
    for (uint32_t i = 0; i < count; i++) {
        char name = (char)('a' + (has_list ? i : machine->index));
        hello->members.ids[i] = (tn_node_id)(i + 1);
        hello->members.since[i] = 1;
        hello->members.names[i][0] = hello->members.addresses[i][0] = name;
        hello->listed.names[i] = has_list ? tn__crc32c(0, &name, 1) : 0;
    }
}

static void configure_machine(struct tn__start_world *world, struct tn__start_machine *machine)
{
    struct tn__start_settings settings = {.addresses = {machine->name[0]},
                                          .targets_count = TARGETS};
    tn__start_world_hello(machine, world->has_lists, &settings.hello);
    for (uint32_t i = 0; i < TARGETS; i++) {
        settings.targets[i].addresses[0] = target_of(world, machine, i)->name[0];
        if (world->has_lists) {
            settings.targets[i].name[0] = settings.targets[i].addresses[0];
        }
    }
    tn__start_configured(&machine->start, &settings);
}

/* ---- The judge ------------------------------------------------------------------------------- */

static bool has_served(const struct tn__directory *directory)
{
    return directory->is_readable && !tn__is_restored(&directory->record.restored) &&
           !tn__node_record_is_founded(&directory->record);
}

/* Whether `other` belongs to a different cluster that `machine` should have detected while it
 * started (inv.B1). */
static bool was_in_sight(const struct tn__start_world *world,
                         const struct tn__start_machine *machine,
                         const struct tn__start_machine *other)
{
    if (other->cluster == machine->cluster) {
        return false;
    }
    if (world->has_lists) {
        return other->owned_at != 0 && other->owned_at < machine->begun_at;
    }
    uint32_t link = tn__start_link(machine, other);
    uint64_t since = other->has_founded && other->begun_at < machine->begun_at ? other->begun_at
                                                                               : machine->begun_at;
    return tn__start_is_active(other) && !world->is_cut[link] &&
           world->intact_since[link] < since &&
           (other->has_founded || other->serves_since < machine->begun_at);
}

static void judge_founding(struct tn__start_world *world, struct tn__start_machine *machine)
{
    const struct tn__directory *found = &machine->found;
    bool is_restored = found->is_readable && tn__is_restored(&found->record.restored);
    for (uint32_t i = 0; i < TARGETS && !has_served(found); i++) {
        if (was_in_sight(world, machine, target_of(world, machine, i))) {
            tn__start_world_violate(world, machine, "inv.B1: it serves a second cluster");
        }
    }
    machine->has_founded = !has_served(found);
    *(has_served(found)    ? &world->counts->recovered
      : is_restored        ? &world->counts->restored
      : found->is_readable ? &world->counts->founded_by_init
                           : &world->counts->founded_by_list) += 1;
}

static void judge_opening(struct tn__start_world *world, struct tn__start_machine *machine)
{
    const struct tn__directory *found = &machine->found;
    const struct tn__roster *roster = &machine->file.record.members;
    uint8_t backup = found->is_readable ? found->record.restored.backup[0] : 0;
    struct tn__start_cluster *cluster = tn__start_world_cluster(world, roster);
    if (cluster == NULL) {
        tn_assert(world->clusters_count < TN_START_CLUSTERS_MAX);
        cluster = &world->clusters[world->clusters_count++];
        *cluster = (struct tn__start_cluster){.newest = *roster};
    } else if (!found->is_readable) {
        world->counts->joined += 1;
    }
    machine->cluster = cluster;
    int32_t place = tn__roster_find(roster, (tn_node_id)machine->file.record.node);
    if (!cluster->has_served && (roster->voters >> place & 1U) != 0) {
        cluster->has_served = true;
        judge_founding(world, machine);
    }
    /* Record which backup the cluster was restored from, if that is still unknown. The first node
     * to get here may not have the backup's id: the restored node admits the others, whose
     * directories may be empty, and waits for them before it finishes its own startup. After a
     * crash during startup, even the restored node's directory may lack the id. */
    bool is_own = found->is_readable && memcmp(found->record.members.cluster_id, roster->cluster_id,
                                               sizeof(roster->cluster_id)) == 0;
    bool is_new = cluster->backup == 0 && roster->founded > 1 &&
                  (is_own || roster->version == cluster->newest.version);
    cluster->backup = is_new ? backup : cluster->backup;
    if ((found->has_node_file && machine->file.bootstrapped) ||
        (backup != 0 && backup != cluster->backup)) {
        tn__start_world_violate(world, machine, "inv.B2: it serves another store than its own");
    }
}

static void judge_refusal(struct tn__start_world *world, const struct tn__start_machine *machine,
                          const char *why)
{
    const struct tn__directory *found = &machine->found;
    bool is_from_init = found->is_readable && tn__node_record_is_founded(&found->record);
    if (strstr(why, "empty this directory") != NULL && !is_from_init) {
        tn__start_world_violate(world, machine, "inv.B4: it advises to delete data");
    }
    world->counts->duplicates += strstr(why, "would be a second cluster") != NULL ? 1 : 0;
}

/* ---- A start --------------------------------------------------------------------------------- */

static void close_connections(struct tn__start_machine *machine)
{
    machine->epoch += 1;
    for (uint32_t i = 0; i < TARGETS; i++) {
        machine->dials[i].phase = TN_DIAL_IDLE;
    }
}

void tn__start_world_stop(struct tn__start_world *world, struct tn__start_machine *machine,
                          enum tn__sim_disk_crash crash)
{
    tn__sim_disk_restart(machine->disk, crash);
    close_connections(machine);
    machine->state = TN_MACHINE_DOWN;
    machine->has_founded = false;
    machine->greeted = 0;
    for (uint32_t i = 0; i < TN_START_MACHINES; i++) {
        world->machines[i].greeted &= ~(1U << machine->index);
    }
}

static void ignore_log(void *context, enum tn_level level, const char *text)
{
    tn_maybe(context == NULL || level == TN_LEVEL_INFO || text == NULL);
}

/* Run the states of a node's startup that need no other machine: INSPECT, CONFIGURE and OPEN. */
static int run_local_states(struct tn__start_world *world, struct tn__start_machine *machine,
                            struct tn__text *why)
{
    struct tn__start *start = &machine->start;
    int error = TN_OK;
    while (error == TN_OK && start->state <= TN_START_OPEN) {
        if (start->state == TN_START_INSPECT) {
            error = tn__start_inspect(start, why);
            machine->found = start->directory;
        } else if (start->state == TN_START_CONFIGURE) {
            configure_machine(world, machine);
        } else {
            error = tn__start_open(start, &machine->file, why);
        }
    }
    return error;
}

/* Continue the machine's startup. `error` is the result of the previous startup phase. If startup
 * fails with TN_ERROR_NOT_MEMBER, the machine retries at once, as tenured does. It is therefore
 * never down between attempts, and its peers can still connect to it. */
static void go_on(struct tn__start_world *world, struct tn__start_machine *machine, int error,
                  struct tn__text *why)
{
    close_connections(machine);
    error = error == TN_OK ? run_local_states(world, machine, why) : error;
    if (tn__sim_disk_crashed(machine->disk)) {
        world->counts->torn_starts += 1;
        tn__start_world_stop(world, machine, TN_SIM_DISK_ANY);
    } else if (error != TN_OK) {
        judge_refusal(world, machine, why->bytes);
        tn__start_world_stop(world, machine, TN_SIM_DISK_PROCESS_ONLY);
        if (error == TN_ERROR_NOT_MEMBER) {
            tn__start_world_boot(world, machine);
        }
    } else if (machine->start.state == TN_START_DONE) {
        judge_opening(world, machine);
        tn__sim_disk_arm(machine->disk, &(struct tn__sim_disk_plan){0});
        tn__start_world_serve(machine);
        machine->serves_since = world->step;
        machine->owned_at = machine->owned_at != 0 ? machine->owned_at : world->step;
    } else {
        tn__start_begin_round(&machine->start);
        for (uint32_t i = 0; i < TARGETS; i++) {
            machine->dials[i].ended_count = 0;
        }
    }
}

void tn__start_world_boot(struct tn__start_world *world, struct tn__start_machine *machine)
{
    char bytes[1024];
    struct tn__text why;
    struct tn__start_options options = {.files = tn__sim_disk_files(machine->disk),
                                        .memory = &tn__sim_memory,
                                        .path = "data",
                                        .name = machine->name,
                                        .learned_name = "",
                                        .log = ignore_log};
    bool crashes = !world->is_calm && tn__random_below(&world->random, 6) == 0;
    const struct tn__sim_disk_plan plan = {
        .crash_at = crashes ? 1 + tn__random_below(&world->random, 80) : 0};
    tn_assert(machine->state == TN_MACHINE_DOWN);
    tn__start_world_draw(world, &options.entropy, sizeof(options.entropy));
    tn__sim_disk_arm(machine->disk, &plan);
    tn__start_init(&machine->start, &options);
    tn__text_init(&why, bytes, sizeof(bytes));
    machine->state = TN_MACHINE_STARTS;
    machine->begun_at = world->step;
    go_on(world, machine, TN_OK, &why);
    if (!crashes && has_served(&machine->found) && machine->state != TN_MACHINE_SERVES &&
        machine->found.record.state != TN_DIRECTORY_LEFT) {
        tn__start_world_violate(world, machine, "inv.B5: its directory does not open");
    }
}

static void end_round(struct tn__start_world *world, struct tn__start_machine *machine)
{
    char bytes[1024];
    struct tn__text why;
    tn__text_init(&why, bytes, sizeof(bytes));
    go_on(world, machine, tn__start_end_round(&machine->start, &why), &why);
}

/* ---- Connections ----------------------------------------------------------------------------- */

void tn__start_world_accept(struct tn__start_machine *machine, const struct tn__hello *hello,
                            struct tn__hello_answer *answer)
{
    const struct tn__hello_arrival arrival = {
        .hello = hello, .dialled = TN_HELLO_NO_MEMBER, .is_proved = true};
    tn__start_hello(&machine->start, &arrival, answer);
    if (answer->is_alone) {
        close_connections(machine);
    }
}

static void end_dial(struct tn__start_machine *machine, uint32_t target,
                     const struct tn__start_reply *reply)
{
    machine->dials[target].phase = TN_DIAL_IDLE;
    machine->dials[target].ended_count += 1;
    tn__start_reply(&machine->start, target, reply);
}

static void deliver_hello(struct tn__start_world *world, struct tn__start_dial *dial,
                          struct tn__start_machine *far)
{
    struct tn__hello_answer answer;
    if (far->state == TN_MACHINE_SERVES) {
        tn__start_world_admit(world, far, &dial->hello, &answer);
    } else {
        tn__start_world_accept(far, &dial->hello, &answer);
    }
    dial->phase = answer.is_admitted ? TN_DIAL_ANSWER : TN_DIAL_REFUSAL;
    if (answer.is_admitted) {
        dial->hello = answer.offer != NULL              ? *answer.offer
                      : far->state == TN_MACHINE_SERVES ? far->greeting.hello
                                                        : far->start.hello;
    } else {
        dial->refusal = (struct tn__start_reply){
            .kind = TN_REPLY_REFUSED, .error = answer.error, .cause = answer.cause};
        memcpy(dial->refusal.why, answer.why, sizeof(answer.why));
    }
}

static void deliver_answer(struct tn__start_machine *machine, uint32_t target)
{
    const struct tn__hello_arrival arrival = {
        .hello = &machine->dials[target].hello, .dialled = target, .is_proved = true};
    struct tn__hello_answer answer;
    tn__start_hello(&machine->start, &arrival, &answer);
    struct tn__start_reply reply = {.kind = TN_REPLY_REFUSED, .error = answer.error};
    memcpy(reply.why, answer.why, sizeof(answer.why));
    end_dial(machine, target, &reply);
}

static void advance_dial(struct tn__start_world *world, struct tn__start_machine *machine,
                         uint32_t target)
{
    static const struct tn__start_reply unreachable = {
        .kind = TN_REPLY_UNREACHABLE, .error = TN_ERROR_REFUSED, .why = "unreachable"};
    static const struct tn__start_reply closed = {
        .kind = TN_REPLY_BROKEN, .error = TN_ERROR_CLOSED, .why = "closed"};
    struct tn__start_dial *dial = &machine->dials[target];
    struct tn__start_machine *far = target_of(world, machine, target);
    bool is_cut = world->is_cut[tn__start_link(machine, far)];
    if (dial->phase == TN_DIAL_IDLE && (is_cut || far->state == TN_MACHINE_DOWN)) {
        end_dial(machine, target, &unreachable);
    } else if (dial->phase == TN_DIAL_IDLE) {
        dial->phase = TN_DIAL_HELLO;
        dial->far_epoch = far->epoch;
        dial->hello = machine->start.hello;
    } else if (is_cut || (dial->phase == TN_DIAL_HELLO && dial->far_epoch != far->epoch)) {
        end_dial(machine, target, &closed);
    } else if (dial->phase == TN_DIAL_HELLO) {
        deliver_hello(world, dial, far);
    } else if (dial->phase == TN_DIAL_ANSWER) {
        deliver_answer(machine, target);
    } else {
        end_dial(machine, target, &dial->refusal);
    }
}

void tn__start_world_advance(struct tn__start_world *world, struct tn__start_machine *machine)
{
    bool may_be_late = true;
    for (uint32_t i = 0; i < TARGETS; i++) {
        may_be_late = may_be_late && machine->dials[i].ended_count >= DIALS_MIN;
    }
    if (tn__start_poll(&machine->start) ||
        (may_be_late && tn__random_below(&world->random, world->is_calm ? 200 : 10) == 0)) {
        end_round(world, machine);
    } else {
        advance_dial(world, machine, (uint32_t)tn__random_below(&world->random, TARGETS));
    }
}
