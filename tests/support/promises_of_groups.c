/* Tests the guarantees of group.h and state_machine.h at a member after a restart, a crash, a
 * checkpoint transfer or a join (situations.h). The state machines themselves check the order and
 * pairing of their callbacks (witness.h). */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "support/situations.h"

/* Sixteen results of this length fit into the table of once-only ids, in addition to a few short
 * ones. */
#define LONG_RESULT_BYTES (TN_RESULT_BYTES_MAX - 4096U)
#define LONG_RESULTS 17U
#define BATCH_VALUES 40U

/* What the before() functions recorded, for the checks after the restart, crash or join. */
static struct {
    uint64_t long_clients[LONG_RESULTS];
    uint64_t clients[WITNESS_MACHINES + 1];
    struct answer answers[WITNESS_MACHINES + 1];
    struct answer last;
    uint64_t version;
    uint64_t request_slot;    /* slot of a request with a once-only id */
    uint64_t repetition_slot; /* slot of a duplicate of that request */
} earlier;

static struct tn_group *group(void)
{
    return stage.groups[stage.subject];
}

static struct witness *witness(void)
{
    return &stage.witnesses[stage.subject];
}

static uint64_t count_of(uint32_t machine)
{
    return witness()->tallies[machine].count;
}

/* ---- Executions ------------------------------------------------------------------------------ */

static void write_with_context(void)
{
    const struct tn_propose_options options = {.machine = WITNESS_PINNED,
                                               .context = &stage.witnesses[MEMBER_C]};
    earlier.last = stage_propose(MEMBER_C, options, (struct order){.mark = 77}, 100);
    assert_int_equal(earlier.last.result.error, TN_OK);
    assert_true(stage.witnesses[MEMBER_C].contexts > 0);
}

struct seen {
    _Atomic uint32_t calls;
    struct tn_read_result result;
    uint64_t slot; /* the last slot of WITNESS_PINNED when the callback ran */
};

static void on_read(void *data, const struct tn_read_result *result)
{
    struct seen *seen = data;
    seen->result = *result;
    seen->slot = witness()->tallies[WITNESS_PINNED].slot;
    seen->calls += 1;
}

static void read_latest(uint64_t slot)
{
    static struct seen seen;
    seen.calls = 0;
    assert_int_equal(tn_group_read(group(), TN_READ_LATEST, CLUSTER_PATIENCE_NS, on_read, &seen),
                     TN_OK);
    AWAIT(seen.calls == 1);
    assert_int_equal(seen.result.error, TN_OK);
    assert_true(seen.result.slot >= slot && seen.slot >= slot);
}

static void the_first_read_has_all(void)
{
    read_latest(earlier.last.result.slot);
}

static void old_values_have_no_caller(void)
{
    stage_read(stage.subject);
    assert_int_equal(witness()->contexts, 0);
    assert_int_equal(witness()->proposed_here, 0);
    assert_int_equal(witness()->rewrites, 0);
}

static void new_values_have_their_caller(void)
{
    const struct tn_propose_options options = {.machine = WITNESS_PINNED, .context = witness()};
    uint32_t elsewhere = stage.witnesses[MEMBER_B].proposed_here;
    uint32_t here = witness()->proposed_here;
    struct answer answer = stage_propose(stage.subject, options, (struct order){0}, 100);
    assert_int_equal(answer.result.error, TN_OK);
    assert_int_equal(answer.result.repeated, 0);
    assert_true(answer.result.slot > earlier.last.result.slot);
    assert_true(witness()->contexts > 0 && witness()->proposed_here > here);
    stage_read(MEMBER_B);
    assert_int_equal(stage.witnesses[MEMBER_B].proposed_here, elsewhere);
}

/* ---- Once-only ids --------------------------------------------------------------------------- */

static struct answer request(uint32_t member, uint32_t machine, uint64_t client, uint64_t sequence,
                             uint32_t reply_bytes)
{
    const struct tn_propose_options options = {
        .machine = machine, .client = client, .sequence = sequence};
    const struct order order = {.mark = client, .reply_bytes = reply_bytes};
    return stage_propose(member, options, order, sizeof(order));
}

static uint64_t add_long_result(uint32_t member)
{
    uint64_t client = stage_register(member);
    assert_int_equal(request(member, WITNESS_PLAIN, client, 1, LONG_RESULT_BYTES).result.error,
                     TN_OK);
    return client;
}

static void fill_the_table_of_ids(void)
{
    for (uint32_t i = 0; i < LONG_RESULTS; i++) {
        earlier.long_clients[i] = add_long_result(MEMBER_C);
    }
}

static void check_that_the_result_is_gone(uint64_t client)
{
    struct tn_proposal_result gone = request(stage.subject, WITNESS_PLAIN, client, 1, 0).result;
    assert_int_equal(gone.error, TN_OK);
    assert_int_equal(gone.repeated, 2);
    assert_int_equal(gone.bytes_count, 0);
}

static void the_oldest_result_goes(void)
{
    const uint64_t *clients = earlier.long_clients;
    check_that_the_result_is_gone(clients[0]);
    (void)add_long_result(stage.subject);
    check_that_the_result_is_gone(clients[1]);
    struct tn_proposal_result kept = request(stage.subject, WITNESS_PLAIN, clients[2], 1, 0).result;
    assert_int_equal(kept.repeated, 1);
    assert_int_equal(kept.bytes_count, LONG_RESULT_BYTES);
    assert_int_equal(((const uint8_t *)kept.bytes)[LONG_RESULT_BYTES - 1], clients[2] & 0xffU);
}

static void request_at_each_machine(void)
{
    for (uint32_t id = 1; id <= WITNESS_MACHINES; id++) {
        earlier.clients[id] = stage_register(MEMBER_C);
        for (uint64_t sequence = 1; sequence <= 2; sequence++) {
            earlier.answers[id] = request(MEMBER_C, id, earlier.clients[id], sequence, 0);
            assert_int_equal(earlier.answers[id].result.error, TN_OK);
        }
    }
}

/* Only a machine with covered() may have lost a result, and only if it has executed the request. */
static void a_request_is_executed_once(void)
{
    for (uint32_t id = 1; id <= WITNESS_MACHINES; id++) {
        uint64_t count = count_of(id);
        struct answer again = request(stage.subject, id, earlier.clients[id], 2, 0);
        assert_int_equal(again.result.error, TN_OK);
        if (again.result.repeated == 2) {
            assert_int_equal(id, WITNESS_DURABLE);
            assert_false(stage_has(SITUATION_SAVES | SITUATION_COPIES | SITUATION_JOINS));
            assert_int_equal(again.result.bytes_count, 0);
        } else {
            assert_int_equal(again.result.repeated, 1);
            assert_int_equal(again.count, earlier.answers[id].count);
        }
        assert_int_equal(request(stage.subject, id, earlier.clients[id], 1, 0).result.error,
                         TN_ERROR_EVICTED);
        assert_int_equal(count_of(id), count);
        assert_int_equal(request(stage.subject, id, earlier.clients[id], 3, 0).count, count + 1);
    }
    assert_true(stage_register(stage.subject) > earlier.last.result.slot);
}

/* ---- Batches, cancelling, retries ------------------------------------------------------------ */

struct ended {
    _Atomic uint32_t calls;
    int error;
    uint64_t slot;
};

static void on_ended(void *data, const struct tn_proposal_result *result)
{
    struct ended *ended = data;
    ended->error = result->error;
    ended->slot = result->slot;
    ended->calls += 1;
}

/* Propose one batch and wait for all results. Returns false if the leader changed meanwhile. */
static bool propose_batch(struct ended ends[BATCH_VALUES])
{
    const struct tn_propose_options options = {.machine = WITNESS_PINNED};
    struct order orders[BATCH_VALUES];
    struct tn_propose_value values[BATCH_VALUES];
    void *data[BATCH_VALUES];
    for (uint32_t i = 0; i < BATCH_VALUES; i++) {
        orders[i] = (struct order){.mark = i};
        values[i] = (struct tn_propose_value){.bytes = &orders[i], .count = sizeof(orders[i])};
        ends[i].calls = 0;
        data[i] = &ends[i];
    }
    struct tn_log_ballot before = stage_status(stage.subject).log.promise;
    assert_int_equal(
        tn_group_propose_batch(group(), values, BATCH_VALUES, &options, on_ended, data), TN_OK);
    for (uint32_t i = 0; i < BATCH_VALUES; i++) {
        AWAIT(ends[i].calls > 0);
    }
    return tn_log_ballot_equal(before, stage_status(stage.subject).log.promise);
}

static void a_batch_keeps_its_order(void)
{
    static struct ended ends[BATCH_VALUES];
    AWAIT(propose_batch(ends));
    for (uint32_t i = 0; i < BATCH_VALUES; i++) {
        struct order order;
        assert_int_equal(ends[i].error, TN_OK);
        assert_int_equal(ends[i].calls, 1);
        assert_true(i == 0 || ends[i].slot > ends[i - 1].slot);
        assert_int_equal(tn_group_value(group(), ends[i].slot, &order, sizeof(order), NULL, NULL),
                         TN_OK);
        assert_int_equal(order.mark, i);
    }
}

static void a_retry_stalls_this_member_alone(void)
{
    static struct ended ended;
    const struct order order = {0};
    const struct tn_propose_options options = {.machine = WITNESS_PINNED};
    struct tn_proposal *proposal;
    uint64_t count = count_of(WITNESS_PLAIN);
    witness()->stalls = true;
    uint64_t slot = stage_write(MEMBER_A, WITNESS_PINNED, 1).result.slot;
    (void)stage_write(MEMBER_A, WITNESS_PLAIN, 2);
    AWAIT(witness()->retries >= 2);
    struct tn_group_status status = stage_status(stage.subject);
    assert_true(status.stalled == 1 && status.retries >= 2 && status.executed < slot);
    assert_int_equal(count_of(WITNESS_PLAIN), count);
    assert_false(tn_group_current(group()));
    ended.calls = 0;
    assert_int_equal(
        tn_group_propose(group(), &order, sizeof(order), &options, on_ended, &ended, &proposal),
        TN_OK);
    tn_proposal_cancel(proposal);
    tn_proposal_free(proposal);
    AWAIT(ended.calls > 0);
    assert_true(ended.error == TN_ERROR_CANCELLED || ended.error == TN_ERROR_UNKNOWN);
    witness()->stalls = false;
    (void)stage_write(stage.subject, WITNESS_PLAIN, 3);
    assert_int_equal(stage_status(stage.subject).stalled, 0);
    assert_int_equal(ended.calls, 1);
}

/* ---- Reads ----------------------------------------------------------------------------------- */

static bool is_current_after_a_write(void)
{
    stage_read(stage.subject);
    bool was_current = tn_group_current(group());
    uint64_t slot = stage_write(MEMBER_B, WITNESS_PINNED, 0).result.slot;
    assert_true(!tn_group_current(group()) || witness()->tallies[WITNESS_PINNED].slot >= slot);
    read_latest(slot);
    return was_current;
}

static void reads_miss_no_write(void)
{
    for (uint32_t i = 0; i < 5; i++) {
        AWAIT(is_current_after_a_write() == !stage_has(SITUATION_FREE));
    }
    struct tn_read_result stale;
    uint64_t executed = stage_status(stage.subject).executed;
    assert_int_equal(tn_group_read_wait(group(), TN_READ_STALE, 0, &stale), TN_OK);
    assert_true(stale.slot >= executed);
}

/* ---- Leaders --------------------------------------------------------------------------------- */

static struct tn_leader leader_at(uint32_t member)
{
    struct tn_leader leader;
    stage_read(member);
    tn_group_leader(stage.groups[member], &leader);
    return leader;
}

static void let_c_lead(void)
{
    earlier.version = stage_make_leader(MEMBER_C);
}

/* Member a is the reference. It has executed the whole log, or has started from an older checkpoint
 * than the member under test. */
static void leaders_have_the_same_versions(void)
{
    const struct witness *other = &stage.witnesses[MEMBER_A];
    struct tn_leader leader;
    AWAIT((leader = leader_at(stage.subject)).version == leader_at(MEMBER_A).version);
    assert_true(leader.version >= earlier.version && leader.name[0] != '\0');
    for (uint32_t i = 0; i < witness()->leaders_count; i++) {
        const struct tn_leader *own = &witness()->leaders[i];
        uint32_t place = 0;
        AWAIT(other->leaders_count > 0 &&
              other->leaders[other->leaders_count - 1].version >= own->version);
        while (other->leaders[place].version < own->version) {
            place++;
        }
        assert_int_equal(other->leaders[place].version, own->version);
        assert_int_equal(other->leaders[place].node, own->node);
    }
    if (!stage_has(SITUATION_SAVES | SITUATION_COPIES)) {
        assert_int_equal(witness()->leaders[0].version, other->leaders[0].version);
    }
}

static int write_for(uint64_t version)
{
    const struct tn_propose_options options = {.machine = WITNESS_PLAIN, .leader_version = version};
    return stage_propose(stage.subject, options, (struct order){0}, 16).result.error;
}

static void a_value_is_for_one_leader(void)
{
    uint64_t version;
    AWAIT(write_for(version = leader_at(stage.subject).version) == TN_OK);
    uint64_t count = count_of(WITNESS_PLAIN);
    assert_int_equal(write_for(version > earlier.version ? earlier.version : version - 1),
                     TN_ERROR_NOT_LEADER);
    assert_int_equal(count_of(WITNESS_PLAIN), count);
}

static bool shows_itself_as_leader(void)
{
    uint64_t version = stage_make_leader(stage.subject);
    struct tn_leader leader = leader_at(MEMBER_A);
    assert_true(version > earlier.version);
    return leader.version == version && stage_status(stage.subject).leader_version == version &&
           strcmp(leader.name, stage.cluster.nodes[stage.subject].name) == 0;
}

static void the_member_can_lead(void)
{
    AWAIT(shows_itself_as_leader());
    (void)stage_write(MEMBER_A, WITNESS_PINNED, 0);
}

static int hand_over_from_any(const char *name)
{
    int error = TN_ERROR_NOT_LEADER;
    for (uint32_t i = MEMBER_A; i <= MEMBER_C && error == TN_ERROR_NOT_LEADER; i++) {
        error = tn_group_hand_over(stage.groups[i], name);
    }
    return error;
}

static void only_a_voter_gets_a_hand_over(void)
{
    int error;
    const char *name = stage_has(SITUATION_FOLLOWS) ? "d" : "e";
    AWAIT((error = hand_over_from_any(name)) != TN_ERROR_NOT_LEADER);
    assert_int_equal(error, stage_has(SITUATION_FREE) ? TN_ERROR_INVALID : TN_ERROR_NOT_FOUND);
}

/* ---- The log and checkpoints ----------------------------------------------------------------- */

static int read_value(uint64_t slot, struct order *order)
{
    size_t count = 0;
    uint32_t machine = 0;
    int error = tn_group_value(group(), slot, order, sizeof(*order), &count, &machine);
    assert_true(error != TN_OK || (count >= sizeof(*order) && machine == WITNESS_PINNED));
    return error;
}

static void the_log_has_its_values_or_says_so(void)
{
    struct order order;
    uint64_t slot = earlier.last.result.slot;
    bool is_gone = slot < stage_status(stage.subject).log.retained;
    assert_true(is_gone ? stage_has(SITUATION_SAVES | SITUATION_COPIES)
                        : !stage_has(SITUATION_COPIES));
    assert_int_equal(read_value(slot, &order), is_gone ? TN_ERROR_NOT_FOUND : TN_OK);
    assert_true(is_gone || (order.mark == 77 && order.rewrites == 1));
    assert_int_equal(tn_group_hold(group(), slot), is_gone ? TN_ERROR_NOT_FOUND : TN_OK);
    assert_int_equal(tn_group_hold(group(), 0), TN_OK);
}

static void repeat_a_request(uint32_t member)
{
    uint64_t client = stage_register(member);
    struct tn_proposal_result first;
    uint64_t sequence = 0;
    AWAIT((first = request(member, WITNESS_PINNED, client, ++sequence, 0).result).repeated == 0);
    earlier.request_slot = first.slot;
    earlier.repetition_slot = request(member, WITNESS_PINNED, client, sequence, 0).result.slot;
    assert_true(earlier.repetition_slot > earlier.request_slot);
}

static void repeat_a_request_at_c(void)
{
    repeat_a_request(MEMBER_C);
}

static void check_the_request_and_its_repetition(void)
{
    struct order order;
    size_t count = 1;
    uint32_t machine = WITNESS_PINNED;
    if (earlier.request_slot >= stage_status(stage.subject).log.retained) {
        assert_int_equal(read_value(earlier.request_slot, &order), TN_OK);
        assert_int_equal(tn_group_value(group(), earlier.repetition_slot, &order, sizeof(order),
                                        &count, &machine),
                         TN_OK);
        assert_true(count == 0 && machine == TN_MACHINE_NONE);
    }
}

static void a_reader_sees_no_repetition(void)
{
    check_the_request_and_its_repetition();
    repeat_a_request(stage.subject);
    check_the_request_and_its_repetition();
}

static void a_failed_checkpoint_changes_nothing(void)
{
    (void)stage_write(stage.subject, WITNESS_PINNED, 0);
    struct tn_group_status before = stage_status(stage.subject);
    witness()->save_error = TN_ERROR_IO;
    assert_int_equal(tn_group_checkpoint(group(), CLUSTER_PATIENCE_NS), TN_ERROR_IO);
    witness()->save_error = TN_OK;
    struct tn_group_status status = stage_status(stage.subject);
    assert_int_equal(status.checkpoint_obstacle, TN_CHECKPOINT_FAILED);
    assert_int_equal(status.checkpoint_slot, before.checkpoint_slot);
    assert_int_equal(status.log.retained, before.log.retained);
    assert_true(witness()->pins > 0 && witness()->unpins == witness()->pins);
}

static void a_checkpoint_leaves_the_log_that_is_held(void)
{
    struct order order;
    uint64_t held = stage_write(stage.subject, WITNESS_PINNED, 5).result.slot;
    assert_int_equal(tn_group_hold(group(), held), TN_OK);
    (void)stage_write(stage.subject, WITNESS_PINNED, 6);
    uint64_t last = stage_write(stage.subject, WITNESS_PINNED, 7).result.slot;
    assert_int_equal(tn_group_checkpoint(group(), CLUSTER_PATIENCE_NS), TN_OK);
    assert_true(stage_status(stage.subject).checkpoint_slot >= last);
    assert_int_equal(read_value(held, &order), TN_OK);
    assert_int_equal(order.mark, 5);
    assert_int_equal(tn_group_hold(group(), 0), TN_OK);
    AWAIT(read_value(held, &order) == TN_ERROR_NOT_FOUND);
}

static bool has_the_status_of_a(void)
{
    struct tn_group_status own = stage_status(stage.subject);
    struct tn_group_status other = stage_status(MEMBER_A);
    return own.executed == other.executed && own.log.committed == own.executed &&
           own.log.checksum == other.log.checksum && own.once_ids == other.once_ids &&
           own.leader_version == other.leader_version && own.log.voters == other.log.voters;
}

static void the_status_is_true(void)
{
    char path[256];
    struct stat file = {0};
    AWAIT(has_the_status_of_a());
    struct tn_group_status status = stage_status(stage.subject);
    (void)snprintf(path, sizeof(path), "%s/%08x.checkpoint",
                   stage.cluster.nodes[stage.subject].data_dir, STAGE_GROUP);
    assert_int_equal(stat(path, &file) == 0, stage_has(SITUATION_SAVES | SITUATION_COPIES));
    assert_int_equal(status.checkpoint_bytes, file.st_size);
    assert_int_equal(status.checkpoint_slot != 0, file.st_size != 0);
    assert_int_equal(status.log_bytes != 0, status.executed > status.checkpoint_slot);
    assert_int_equal(status.checkpoint_obstacle, TN_CHECKPOINT_NO_OBSTACLE);
    assert_true(status.once_ids >= LONG_RESULTS - 1 && status.calls == 0 && status.stalled == 0);
}

static void closing_ends_each_call_once(void)
{
    static struct ended ends[BATCH_VALUES];
    const struct order order = {0};
    const struct tn_propose_options options = {.machine = WITNESS_PINNED};
    witness()->stalls = true;
    for (uint32_t i = 0; i < BATCH_VALUES; i++) {
        ends[i].calls = 0;
        assert_int_equal(
            tn_group_propose(group(), &order, sizeof(order), &options, on_ended, &ends[i], NULL),
            TN_OK);
    }
    stage_close(stage.subject);
    for (uint32_t i = 0; i < BATCH_VALUES; i++) {
        assert_int_equal(ends[i].calls, 1);
        assert_int_not_equal(ends[i].error, TN_OK);
    }
    AWAIT(stage_open(stage.subject) == TN_OK);
}

const struct promise promises_of_groups[] = {
    {"the first read has all", write_with_context, the_first_read_has_all, 0},
    {"old values have no caller", NULL, old_values_have_no_caller, 0},
    {"the status is true", NULL, the_status_is_true, 0},
    {"the log has its values or says so", NULL, the_log_has_its_values_or_says_so, 0},
    {"new values have their caller", NULL, new_values_have_their_caller, 0},
    {"the oldest result goes", fill_the_table_of_ids, the_oldest_result_goes, 0},
    {"a request is executed once", request_at_each_machine, a_request_is_executed_once, 0},
    {"a reader sees no repetition", repeat_a_request_at_c, a_reader_sees_no_repetition, 0},
    {"a batch keeps its order", NULL, a_batch_keeps_its_order, 0},
    {"a retry stalls this member alone", NULL, a_retry_stalls_this_member_alone, 0},
    {"reads miss no write", NULL, reads_miss_no_write, 0},
    {"leaders have the same versions", let_c_lead, leaders_have_the_same_versions, SITUATION_FREE},
    {"a value is for one leader", NULL, a_value_is_for_one_leader, SITUATION_FREE},
    {"the member can lead", NULL, the_member_can_lead, SITUATION_FREE | SITUATION_FOLLOWS},
    {"only a voter gets a hand-over", NULL, only_a_voter_gets_a_hand_over, 0},
    {"a failed checkpoint changes nothing", NULL, a_failed_checkpoint_changes_nothing, 0},
    {"a checkpoint leaves the log that is held", NULL, a_checkpoint_leaves_the_log_that_is_held, 0},
    {"closing ends each call once", NULL, closing_ends_each_call_once, 0},
    {NULL, NULL, NULL, 0},
};
