/* The executor against a plain model: two members execute the same random log, one of them short of
 * memory and with retries. Then the queue: its bound, what is read back, reads, and the end. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/random.h"
#include "node/replica/apply/executor.h"

#define COUNTER 7U
#define OTHER 8U
#define SELF 3U
#define WORD 99U
#define SLOTS_MAX 1000U

/* ---- A log ----------------------------------------------------------------------------------- */

struct item {
    struct tn_log_entry entry;
    struct tn__log_envelope envelope;
    uint8_t bytes[TN_ENVELOPE_BYTES_MAX + 1]; /* the envelope, and the amount */
};

static _Atomic int payloads; /* blocks that are not freed yet */

static void *allocate_payload(void *context, void *block, size_t bytes)
{
    (void)context;
    if (bytes == 0) {
        atomic_fetch_sub(&payloads, 1);
        free(block);
        return NULL;
    }
    atomic_fetch_add(&payloads, 1);
    return malloc(bytes);
}

static const struct tn__memory payload_memory = {.allocate = allocate_payload};

/* The entry as the log or a message gives it; the caller has the one reference to its payload. */
static struct tn_log_entry entry_of(const struct item *item)
{
    struct tn_log_entry entry = item->entry;
    if (entry.value.kind == TN_LOG_VALUE_PAYLOAD) {
        entry.value.handle = tn__payload_make(&payload_memory, item->bytes, entry.value.bytes);
    }
    return entry;
}

static void release_entry(const struct tn_log_entry *entry)
{
    if (entry->value.handle != 0) {
        tn__block_release(tn__block_of(entry->value.handle));
    }
}

static struct item item_of(uint64_t slot, struct tn__log_envelope envelope, uint8_t amount)
{
    uint32_t length = tn__log_envelope_bytes(&envelope);
    struct item item = {
        .envelope = envelope,
        .entry = {.slot = slot, .value = {.kind = TN_LOG_VALUE_PAYLOAD, .bytes = length + 1}}};
    tn__log_envelope_write(&envelope, item.bytes);
    item.bytes[length] = amount;
    return item;
}

/* ---- A member -------------------------------------------------------------------------------- */

struct member {
    struct tn__executor *executor;
    struct tn__system_state state; /* that it begins with */
    struct tn_state_machine machines[2];
    struct tn__block held;
    const struct item *log; /* that it reads back; by slot */
    uint64_t reading;
    uint64_t reading_end;
    uint64_t readings;
    tn_time now;
    uint64_t sum; /* the counter's state: the sum of its commands */
    uint64_t executions;
    uint64_t covered;
    uint64_t random;
    uint32_t retry_one_in; /* 0: never asks for one */
    uint32_t retries_seen;
    uint32_t fail_one_in; /* allocations; 0: none fails */
    int64_t blocks;
    uint64_t answered_number; /* of the last answer; 0: none since it was cleared */
    uint64_t answered_slot;
    enum tn__log_answer answer;
    char result[64];
    size_t result_bytes;
    size_t reply_bytes; /* besides; to try the bound */
    int reply_error;
    uint64_t reads; /* answered */
    uint64_t reads_passed;
    uint64_t passed;
};

static void *allocate(void *context, void *block, size_t bytes)
{
    struct member *member = context;
    if (bytes == 0) {
        member->blocks -= block != NULL;
        free(block);
        return NULL;
    }
    if (member->fail_one_in != 0 && tn__random_below(&member->random, member->fail_one_in) == 0) {
        return NULL;
    }
    member->blocks += block == NULL;
    return realloc(block, bytes);
}

static int count_up(void *data, const struct tn_execution *execution)
{
    struct member *member = data;
    assert_int_equal(execution->machine, COUNTER);
    assert_int_equal(execution->group, 5);
    assert_int_equal(execution->retries, member->retries_seen);
    assert_true((execution->context == member) == (execution->proposed_here == 1));
    if (member->retry_one_in != 0 && tn__random_below(&member->random, member->retry_one_in) == 0) {
        member->retries_seen++;
        tn_execution_reply(execution, "never seen", 10);
        return TN_EXECUTE_RETRY;
    }
    char text[64];
    uint8_t amount = 0;
    memcpy(&amount, execution->bytes, execution->bytes_count > 0 ? 1 : 0);
    int length = snprintf(text, sizeof(text), "%llu", (unsigned long long)member->sum + amount);
    if (tn_execution_reply(execution, text, (size_t)length) != TN_OK) {
        member->retries_seen++;
        return TN_EXECUTE_RETRY;
    }
    if (member->reply_bytes > 0) {
        void *bytes = calloc(1, member->reply_bytes);
        member->reply_error = tn_execution_reply(execution, bytes, member->reply_bytes);
        free(bytes);
    }
    member->sum += amount;
    member->executions++;
    member->retries_seen = 0;
    return TN_EXECUTED;
}

static int do_nothing(void *data, const struct tn_execution *execution)
{
    (void)data;
    assert_int_equal(execution->machine, OTHER);
    return TN_EXECUTED;
}

static uint64_t covered(void *data, uint32_t group)
{
    const struct member *member = data;
    assert_int_equal(group, 5);
    return member->covered;
}

static void on_answer(void *context, void *caller, uint64_t slot, enum tn__log_answer answer,
                      const void *result, size_t result_bytes)
{
    struct member *member = context;
    if (answer == TN__LOG_ANSWER_LATER) {
        assert_int_equal(tn__executor_executed(member->executor), slot - 1);
        return;
    }
    assert_int_equal(tn__executor_executed(member->executor), slot); /* the status is up to date */
    if (answer == TN__LOG_ANSWER_READ) {
        member->reads++;
        return;
    }
    assert_int_equal(member->answered_number, 0);
    /* N4: a call whose answer is on its way is not lost. */
    assert_true(tn__executor_turn(member->executor, member->now) < slot);
    member->answered_number = (uint64_t)(uintptr_t)caller;
    member->answered_slot = slot;
    member->answer = answer;
    member->result_bytes = result_bytes;
    assert_true((result == NULL) == (result_bytes == 0));
    if (result_bytes > 0 && result_bytes <= sizeof(member->result)) {
        memcpy(member->result, result, result_bytes);
    }
}

static void *caller_of(void *context, const struct tn_log_entry *entry)
{
    struct tn__log_envelope own;
    const void *bytes = tn__payload_bytes(entry->value.handle);
    bool is_own = context != NULL && tn__log_envelope_read(&own, bytes, entry->value.bytes) &&
                  tn__log_envelope_is_of(&own, SELF, WORD);
    return is_own ? (void *)(uintptr_t)own.number : NULL;
}

static void on_passed(void *context, void *caller, bool is_read)
{
    struct member *member = context;
    assert_non_null(caller);
    member->reads_passed += is_read;
    member->passed += !is_read;
}

static void *context_of(void *context, void *caller)
{
    return caller != NULL ? context : NULL;
}

static bool on_read_back(void *context, uint64_t slot, uint64_t slot_end)
{
    struct member *member = context;
    assert_int_equal(member->reading, 0);
    assert_true(slot < slot_end);
    member->reading = slot;
    member->reading_end = slot_end;
    member->readings++;
    return true;
}

static struct tn__executor_options options_of(struct member *member)
{
    member->machines[0] = (struct tn_state_machine){
        .id = COUNTER, .data = member, .execute = count_up, .covered = covered};
    member->machines[1] = (struct tn_state_machine){.id = OTHER, .execute = do_nothing};
    tn__block_list_init(&member->held);
    const struct tn__memory memory = {.context = member, .allocate = allocate};
    const struct tn_log_options log = {.restart_word = WORD, .voters = 7, .window_slots = 4};
    tn__system_state_init(&member->state, &memory, &log, 8);
    return (struct tn__executor_options){
        .state = &member->state,
        .group = 5,
        .node = SELF,
        .restart_word = WORD,
        .machines_count = 2,
        .machines = member->machines,
        .held = &member->held,
        .memory = memory,
        .context = member,
        .caller_of = caller_of,
        .passed = on_passed,
        .read_back = on_read_back,
        .context_of = context_of,
        .answered = on_answer,
    };
}

static void member_start(struct member *member)
{
    struct tn__executor_options options = options_of(member);
    assert_int_equal(tn__executor_new(&member->executor, &options), TN_OK);
}

static void member_end(struct member *member)
{
    tn__executor_close(member->executor);
    tn__executor_free(member->executor);
    assert_int_equal(member->blocks, 0);
    assert_int_equal(tn__block_list_check(&member->held), 0);
}

static void begin_write(struct member *member, uint64_t slot, uint64_t write)
{
    const struct tn_log_record record = {.write = write, .entries_count = 1};
    tn__executor_writing(member->executor, &record, &(struct tn_log_entry){.slot = slot});
}

/* `write` 0: the slot gets no new write. */
static void commit(struct member *member, const struct item *item, uint64_t write)
{
    struct tn_log_entry entry = entry_of(item);
    if (write != 0) {
        begin_write(member, entry.slot, write);
    }
    tn__executor_commit(member->executor, &entry, 1);
    release_entry(&entry);
    tn__executor_check(member->executor);
}

/* What the reader of the log does. */
static void load(struct member *member)
{
    struct tn_log_entry entries[SLOTS_MAX];
    uint32_t count = 0;
    for (uint64_t slot = member->reading; slot != 0 && slot < member->reading_end; slot++) {
        entries[count++] = entry_of(&member->log[slot]);
    }
    member->reading = 0;
    if (count > 0) {
        tn__executor_loaded(member->executor, entries, count, member->now);
    }
    for (uint32_t i = 0; i < count; i++) {
        release_entry(&entries[i]);
    }
}

/* Both sides in turn, until the slot is executed. */
static void execute_until(struct member *member, uint64_t slot)
{
    uint32_t asked = 0;
    while (tn__executor_executed(member->executor) < slot) {
        tn_time due = tn__executor_run(member->executor, member->now, 1);
        member->now = due != TN_TIME_NEVER && due > member->now ? due : member->now;
        tn__executor_turn(member->executor, member->now);
        load(member);
        tn__executor_check(member->executor);
        assert_true(++asked < 100000);
    }
}

static void execute(struct member *member, const struct item *item)
{
    member->answered_number = 0;
    commit(member, item, 0);
    execute_until(member, item->entry.slot);
    assert_int_equal(tn__executor_turn(member->executor, member->now), item->entry.slot);
    assert_true(tn__executor_is_quiet(member->executor));
    assert_int_equal(tn__block_list_check(&member->held), 0); /* references are given back */
}

/* ---- The model: the last answer to each client ----------------------------------------------- */

struct kept {
    uint64_t id;
    uint64_t sequence;
    uint64_t slot; /* of the last request */
    char result[64];
};

struct model {
    uint64_t sum;
    struct kept clients[8];
    uint32_t clients_count;
    enum tn__log_answer answer;
    char result[64];
};

static struct kept *model_find(struct model *model, uint64_t id)
{
    uint32_t i = 0;
    while (i < model->clients_count && model->clients[i].id != id) {
        i++;
    }
    return i < model->clients_count ? &model->clients[i] : NULL;
}

static void model_register(struct model *model, uint64_t slot)
{
    struct kept *place = &model->clients[model->clients_count < 8 ? model->clients_count++ : 0];
    for (uint32_t i = 0; place->id != 0 && i < 8; i++) {
        place = model->clients[i].slot < place->slot ? &model->clients[i] : place;
    }
    *place = (struct kept){.id = slot, .slot = slot};
}

static void model_execute(struct model *model, const struct item *item)
{
    if (item->entry.value.kind != TN_LOG_VALUE_PAYLOAD || item->bytes[4] != 1) {
        return;
    }
    struct kept *kept = model_find(model, item->envelope.client);
    bool once = item->envelope.client != 0;
    model->result[0] = '\0';
    model->answer = TN__LOG_ANSWER_EXECUTED;
    if (item->envelope.machine == TN_MACHINE_SYSTEM) {
        model_register(model, item->entry.slot);
        return;
    }
    if (once && (kept == NULL || item->envelope.sequence < kept->sequence)) {
        model->answer = TN__LOG_ANSWER_EVICTED;
        return;
    }
    if (once && kept->sequence == item->envelope.sequence) {
        model->answer = TN__LOG_ANSWER_REPEATED;
        memcpy(model->result, kept->result, sizeof(model->result));
        return;
    }
    if (item->envelope.machine == COUNTER) {
        model->sum += item->bytes[tn__log_envelope_bytes(&item->envelope)];
        snprintf(model->result, sizeof(model->result), "%llu", (unsigned long long)model->sum);
    }
    if (once) {
        kept->sequence = item->envelope.sequence;
        kept->slot = item->entry.slot;
        memcpy(kept->result, model->result, sizeof(kept->result));
    }
}

static struct item draw_item(const struct model *model, uint64_t *random, uint64_t slot)
{
    struct tn__log_envelope envelope = {
        .machine = tn__random_below(random, 8) == 0    ? OTHER
                   : tn__random_below(random, 10) == 0 ? TN_MACHINE_NONE
                                                       : COUNTER,
        .node = (tn_node_id)(tn__random_below(random, 2) == 0 ? SELF : SELF + 1),
        .restart_word = tn__random_below(random, 4) == 0 ? WORD - 1 : WORD,
        .number = slot,
    };
    if (tn__random_below(random, 12) == 0) {
        envelope.machine = TN_MACHINE_SYSTEM;
    } else if (tn__random_below(random, 3) != 0) { /* mostly a client that is there */
        uint64_t place = tn__random_below(random, model->clients_count + 1);
        envelope.client = place > 0 ? model->clients[place - 1].id : slot;
        envelope.sequence = 1 + tn__random_below(random, 1 + slot / 12);
    }
    struct item item = item_of(slot, envelope, (uint8_t)tn__random_below(random, 100));
    item.entry.value.bytes -= envelope.machine == TN_MACHINE_SYSTEM ? 1 : 0; /* it has no value */
    if (tn__random_below(random, 12) == 0) {
        item.entry.value = (struct tn_log_value){.kind = TN_LOG_VALUE_NOOP};
    } else if (tn__random_below(random, 20) == 0) {
        memset(item.bytes + 4, 0, 4); /* no level and no node: no envelope of any version */
    }
    return item;
}

static void expect_as_model(const struct member *member, const struct model *model,
                            const struct item *item)
{
    assert_int_equal(member->sum, model->sum);
    bool own = item->entry.value.kind == TN_LOG_VALUE_PAYLOAD && item->bytes[4] == 1 &&
               item->envelope.node == SELF && item->envelope.restart_word == WORD;
    assert_int_equal(member->answered_number, own ? item->envelope.number : 0);
    if (own) {
        assert_int_equal(member->answered_slot, item->entry.slot);
        assert_int_equal(member->answer, model->answer);
        assert_int_equal(member->result_bytes, strlen(model->result));
        assert_memory_equal(member->result, model->result, member->result_bytes);
    }
}

static void N4_and_P8_members_do_what_the_model_does_short_of_memory_or_not(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 200; seed++) {
        uint64_t random = seed;
        static struct item log[SLOTS_MAX];
        struct model model = {0};
        struct member easy = {.random = seed, .log = log};
        struct member poor = {.random = seed, .log = log};
        member_start(&easy);
        member_start(&poor);
        poor.retry_one_in = 5;
        poor.fail_one_in = 3;
        for (uint64_t slot = 1; slot <= 400; slot++) {
            log[slot] = draw_item(&model, &random, slot);
            execute(&easy, &log[slot]);
            execute(&poor, &log[slot]);
            model_execute(&model, &log[slot]);
            expect_as_model(&easy, &model, &log[slot]);
            expect_as_model(&poor, &model, &log[slot]);
            assert_int_equal(tn__system_state_digest(tn__executor_state(easy.executor)),
                             tn__system_state_digest(tn__executor_state(poor.executor))); /* P6 */
        }
        member_end(&easy);
        member_end(&poor);
    }
}

/* ---- The rest -------------------------------------------------------------------------------- */

static void K1_a_machine_is_given_what_its_own_state_does_not_cover(void **state)
{
    (void)state;
    struct member member = {.covered = 3};
    member_start(&member);
    for (uint64_t slot = 1; slot <= 5; slot++) {
        struct item item =
            item_of(slot, (struct tn__log_envelope){.machine = COUNTER, .node = 1, .number = 1}, 1);
        execute(&member, &item);
    }
    assert_int_equal(member.executions, 2);
    member_end(&member);
}

static void a_result_beyond_the_bound_is_refused_and_the_one_before_counts(void **state)
{
    (void)state;
    struct member member = {.reply_bytes = TN_RESULT_BYTES_MAX + 1};
    member_start(&member);
    struct item item =
        item_of(1,
                (struct tn__log_envelope){
                    .machine = COUNTER, .node = SELF, .restart_word = WORD, .number = 1},
                42);
    execute(&member, &item);
    assert_int_equal(member.reply_error, TN_ERROR_TOO_LARGE);
    assert_int_equal(member.result_bytes, 2);
    assert_memory_equal(member.result, "42", 2);
    member.reply_bytes = TN_RESULT_BYTES_MAX;
    item.entry.slot = 2;
    execute(&member, &item);
    assert_int_equal(member.reply_error, TN_OK);
    assert_int_equal(member.result_bytes, TN_RESULT_BYTES_MAX);
    member_end(&member);
}

static void machines_that_cannot_be_told_apart_are_refused(void **state)
{
    (void)state;
    struct member member = {0};
    struct tn__executor *executor;
    struct tn__executor_options options = options_of(&member);
    member.machines[1].id = COUNTER;
    assert_int_equal(tn__executor_new(&executor, &options), TN_ERROR_INVALID);
    member.machines[1].id = TN_MACHINE_NONE;
    assert_int_equal(tn__executor_new(&executor, &options), TN_ERROR_INVALID);
    member.machines[1].id = TN_MACHINE_MASTER;
    assert_int_equal(tn__executor_new(&executor, &options), TN_ERROR_INVALID);
    member.machines[1].id = OTHER;
    member.machines[1].execute = NULL;
    assert_int_equal(tn__executor_new(&executor, &options), TN_ERROR_INVALID);
    member.machines[1].execute = do_nothing;
    options.machines_count = TN_MACHINES_MAX + 1;
    assert_int_equal(tn__executor_new(&executor, &options), TN_ERROR_INVALID);
    assert_int_equal(member.blocks, 0);
}

static void P8_an_executor_begins_behind_its_state(void **state)
{
    (void)state;
    struct member member = {.covered = 9};
    struct tn__executor *executor;
    struct tn__executor_options options = options_of(&member);
    member.state.slot = options.committed = 9;
    assert_int_equal(tn__executor_new(&executor, &options), TN_OK);
    assert_int_equal(tn__executor_executed(executor), 9);
    tn__executor_free(executor);
    member.fail_one_in = 1;
    assert_int_equal(tn__executor_new(&executor, &options), TN_ERROR_NO_MEMORY);
    assert_int_equal(member.blocks, 0);
}

/* ---- The queue ------------------------------------------------------------------------------- */

/* A log of slots that each add 1, every third of them proposed here. */
static const struct item *plain_log(void)
{
    static struct item log[SLOTS_MAX];
    for (uint64_t slot = 1; slot < SLOTS_MAX; slot++) {
        struct tn__log_envelope envelope = {.machine = COUNTER,
                                            .node = (tn_node_id)(slot % 3 == 0 ? SELF : 1),
                                            .restart_word = WORD,
                                            .number = slot};
        log[slot] = item_of(slot, envelope, 1);
    }
    return log;
}

static void start_bounded(struct member *member, uint32_t items_max, uint64_t bytes_max)
{
    struct tn__executor_options options = options_of(member);
    options.items_max = items_max;
    options.bytes_max = bytes_max;
    assert_int_equal(tn__executor_new(&member->executor, &options), TN_OK);
}

static void a_full_queue_takes_no_more_and_the_rest_is_read_back(void **state)
{
    (void)state;
    for (uint32_t by_bytes = 0; by_bytes < 2; by_bytes++) {
        struct member member = {.log = plain_log()};
        start_bounded(&member, by_bytes == 0 ? 8 : 0,
                      by_bytes == 0 ? 0 : 8 * (TN_ENVELOPE_BYTES_MIN + 1));
        for (uint64_t slot = 1; slot <= 500; slot++) {
            commit(&member, &member.log[slot], 0);
        }
        assert_true(tn__executor_is_behind(member.executor));
        assert_int_equal(atomic_load(&payloads), 8); /* a machine that stands still costs no more */
        for (uint32_t i = 0; i <= 16 && by_bytes == 0; i++) { /* reads have places of their own */
            assert_int_equal(tn__executor_read(member.executor, 0, &member), i < 16);
        }
        while (tn__executor_executed(member.executor) < 500) {
            member.answered_number = 0;
            execute_until(&member, tn__executor_executed(member.executor) + 1);
            assert_true(atomic_load(&payloads) <= 8);
        }
        assert_int_equal(member.sum, 500);
        assert_true(member.readings >= 500 / 8);
        member.answered_number = 0;
        execute(&member, &member.log[501]); /* it follows again */
        assert_false(tn__executor_is_behind(member.executor));
        member_end(&member);
    }
}

static void what_the_index_lacks_is_not_read_back(void **state)
{
    (void)state;
    struct member member = {.log = plain_log()};
    start_bounded(&member, 2, 0);
    for (uint64_t slot = 1; slot <= 6; slot++) {
        commit(&member, &member.log[slot], slot <= 2 ? 0 : 6);
    }
    execute_until(&member, 2);
    for (uint64_t write = 2; write <= 5; write++) {
        tn__executor_written(member.executor, write);
        tn__executor_turn(member.executor, member.now);
        assert_int_equal(member.reading, 0);
        assert_int_equal(tn__executor_run(member.executor, member.now, 9), TN_TIME_NEVER);
    }
    tn__executor_written(member.executor, 6);
    execute_until(&member, 3);
    member.answered_number = 0;
    execute_until(&member, 6);
    tn__executor_turn(member.executor, member.now);
    assert_true(tn__executor_is_quiet(member.executor));
    member_end(&member);
}

static void a_log_that_cannot_be_read_is_read_again_after_a_second(void **state)
{
    (void)state;
    struct member member = {.log = plain_log(), .now = 5};
    struct tn__executor_options options = options_of(&member);
    options.committed = 3;
    assert_int_equal(tn__executor_new(&member.executor, &options), TN_OK);
    tn__executor_turn(member.executor, member.now);
    assert_int_equal(member.reading, 1);
    assert_int_equal(member.reading_end, 4);
    member.reading = 0;
    tn__executor_loaded(member.executor, NULL, 0, member.now);
    assert_int_equal(tn__executor_deadline(member.executor), TN_SECOND + 5);
    struct tn_group_status status = {0};
    tn__executor_status(member.executor, &status);
    assert_int_equal(status.stalled, 1);
    tn__executor_turn(member.executor, TN_SECOND + 4);
    assert_int_equal(member.reading, 0);
    member.now = TN_SECOND + 5;
    execute_until(&member, 3);
    assert_int_equal(tn__executor_deadline(member.executor), TN_TIME_NEVER);
    member_end(&member);
}

static void a_retry_gets_the_same_slot_after_a_delay_that_doubles(void **state)
{
    (void)state;
    struct member member = {.log = plain_log(), .now = TN_SECOND, .retry_one_in = 1};
    member_start(&member);
    commit(&member, &member.log[1], 0);
    commit(&member, &member.log[2], 0);
    tn_time delay = TN_MILLISECOND;
    for (uint32_t i = 1; i <= 12; i++) {
        tn_time due = tn__executor_run(member.executor, member.now, 9);
        assert_int_equal(due, member.now + delay);
        assert_int_equal(tn__executor_run(member.executor, due - 1, 9), due);
        assert_int_equal(member.retries_seen, i);
        delay = 2 * delay < TN_SECOND ? 2 * delay : TN_SECOND;
        member.now = due;
    }
    /* A read of what is executed does not wait for the machine; one of the next slot does. */
    assert_true(tn__executor_read(member.executor, 0, &member));
    assert_true(tn__executor_read(member.executor, 1, &member));
    assert_false(tn__executor_read(member.executor, 3, &member));
    assert_true(tn__executor_run(member.executor, member.now - 1, 9) != TN_TIME_NEVER);
    assert_int_equal(member.reads, 1);
    member.retry_one_in = 0;
    assert_int_equal(tn__executor_run(member.executor, member.now, 9), TN_TIME_NEVER);
    assert_int_equal(member.reads, 2);
    assert_int_equal(member.executions, 2);
    assert_int_equal(tn__executor_turn(member.executor, member.now), 2);
    assert_int_equal(member.reads_passed, 2);
    member_end(&member);
}

/* The time is that at which a try begins. */
static bool is_stuck_after_a_try_at(struct member *member, tn_time now)
{
    member->now = now;
    (void)tn__executor_run(member->executor, now, 1);
    return tn__executor_is_stuck(member->executor);
}

static void a_machine_is_stuck_after_ten_seconds_of_failures_at_one_slot(void **state)
{
    (void)state;
    struct member member = {.log = plain_log(), .now = TN_SECOND, .retry_one_in = 1};
    member_start(&member);
    commit(&member, &member.log[1], 0);
    commit(&member, &member.log[2], 0);
    for (tn_time second = 1; second <= 12; second++) {
        assert_int_equal(is_stuck_after_a_try_at(&member, second * TN_SECOND), second == 12);
    }
    member.retry_one_in = 0;
    assert_false(is_stuck_after_a_try_at(&member, 13 * TN_SECOND));
    member.retry_one_in = 1; /* the next slot has its own ten seconds */
    assert_false(is_stuck_after_a_try_at(&member, 14 * TN_SECOND));
    assert_false(is_stuck_after_a_try_at(&member, 15 * TN_SECOND));
    assert_int_equal(member.executions, 1);
    member_end(&member);
}

static void a_long_execution_is_not_stuck_also_if_it_fails_at_its_end(void **state)
{
    (void)state;
    struct member member = {.log = plain_log(), .now = TN_SECOND};
    member_start(&member);
    commit(&member, &member.log[1], 0);
    commit(&member, &member.log[2], 0);
    assert_false(is_stuck_after_a_try_at(&member, TN_SECOND)); /* it takes a minute */
    member.retry_one_in = 1;
    assert_false(is_stuck_after_a_try_at(&member, 61 * TN_SECOND)); /* and this one fails then */
    assert_false(is_stuck_after_a_try_at(&member, 121 * TN_SECOND));
    assert_false(is_stuck_after_a_try_at(&member, 122 * TN_SECOND));
    assert_int_equal(member.retries_seen, 3);
    member_end(&member);
}

static void an_end_in_the_midst_gives_everything_back(void **state)
{
    (void)state;
    struct member member = {.log = plain_log()};
    member_start(&member);
    for (uint64_t slot = 1; slot <= 300; slot++) {
        commit(&member, &member.log[slot], 0);
        assert_true(slot % 50 != 0 || tn__executor_read(member.executor, slot, &member));
    }
    assert_int_equal(tn__executor_run(member.executor, 0, 2), 0);
    tn__executor_stop(member.executor);
    assert_int_equal(tn__executor_run(member.executor, 0, 9), TN_TIME_NEVER);
    assert_int_equal(member.executions, 2);
    member_end(&member);
    assert_int_equal(atomic_load(&payloads), 0);
    assert_int_equal(member.passed, 100); /* each caller, and each read */
    assert_int_equal(member.reads_passed, 6);
    assert_int_equal(member.reads, 0);
}

static uint64_t execute_all(struct member *member)
{
    tn__executor_turn(member->executor, member->now);
    assert_int_equal(tn__executor_run(member->executor, member->now, 99), TN_TIME_NEVER);
    tn__executor_check(member->executor);
    assert_int_equal(member->reading, 0); /* nothing is read back for this */
    return tn__executor_executed(member->executor);
}

static void K8_a_machine_with_covered_gets_a_value_when_the_log_has_stored_it(void **state)
{
    (void)state;
    struct member member = {.log = plain_log()};
    member_start(&member);
    for (uint64_t slot = 1; slot <= 4; slot++) {
        begin_write(&member, slot, slot);
    }
    begin_write(&member, 3, 5); /* a new leader replaces the value */
    for (uint64_t slot = 1; slot <= 4; slot++) {
        commit(&member, &member.log[slot], 0);
    }
    assert_int_equal(execute_all(&member), 0);
    assert_true(tn__executor_written(member.executor, 1));
    assert_int_equal(execute_all(&member), 1);
    assert_true(tn__executor_written(member.executor, 2));
    assert_false(tn__executor_written(member.executor, 4));
    assert_int_equal(execute_all(&member), 2);
    assert_true(tn__executor_written(member.executor, 5));
    assert_int_equal(execute_all(&member), 4);
    commit(&member, &member.log[5], 6); /* it still waits when the group is closed */
    member_end(&member);
}

static void K8_machines_without_covered_do_not_wait_for_the_disk(void **state)
{
    (void)state;
    struct member member = {.log = plain_log()};
    struct tn__executor_options options = options_of(&member);
    member.machines[0].covered = member.machines[1].covered = NULL;
    assert_int_equal(tn__executor_new(&member.executor, &options), TN_OK);
    commit(&member, &member.log[1], 1);
    assert_int_equal(execute_all(&member), 1);
    assert_false(tn__executor_written(member.executor, 1));
    member_end(&member);
}

static void K8_no_slot_counts_as_stored_early_if_many_writes_are_pending(void **state)
{
    (void)state;
    const uint64_t under_way = 3ULL * TN_PENDING_WRITES_MAX;
    struct tn__pending_writes pending = {0};
    for (uint64_t write = 1; write <= 10 * under_way; write++) { /* of the slot of that number */
        uint64_t durable = write > under_way ? write - under_way : 0;
        tn__pending_writes_add(&pending, write, write);
        tn__pending_writes_complete(&pending, durable);
        assert_in_range(durable - tn__pending_writes_stored(&pending), 0, under_way);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(N4_and_P8_members_do_what_the_model_does_short_of_memory_or_not),
        cmocka_unit_test(K1_a_machine_is_given_what_its_own_state_does_not_cover),
        cmocka_unit_test(a_result_beyond_the_bound_is_refused_and_the_one_before_counts),
        cmocka_unit_test(machines_that_cannot_be_told_apart_are_refused),
        cmocka_unit_test(P8_an_executor_begins_behind_its_state),
        cmocka_unit_test(a_full_queue_takes_no_more_and_the_rest_is_read_back),
        cmocka_unit_test(what_the_index_lacks_is_not_read_back),
        cmocka_unit_test(a_log_that_cannot_be_read_is_read_again_after_a_second),
        cmocka_unit_test(a_retry_gets_the_same_slot_after_a_delay_that_doubles),
        cmocka_unit_test(a_machine_is_stuck_after_ten_seconds_of_failures_at_one_slot),
        cmocka_unit_test(a_long_execution_is_not_stuck_also_if_it_fails_at_its_end),
        cmocka_unit_test(an_end_in_the_midst_gives_everything_back),
        cmocka_unit_test(K8_a_machine_with_covered_gets_a_value_when_the_log_has_stored_it),
        cmocka_unit_test(K8_machines_without_covered_do_not_wait_for_the_disk),
        cmocka_unit_test(K8_no_slot_counts_as_stored_early_if_many_writes_are_pending),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
