/* All simulated members share one process, and execute a slot within the same real millisecond. So
 * a machine that reads time() or getpid() would pass. Here one list of values is executed three
 * times: at the beginning, in a later second, and in a child process. See harness.h. */
#define _GNU_SOURCE
#include "sim/harness/harness.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/base/random.h"
#include "common/os/clock.h"
#include "common/node_os/memory.h"

/* Each value is executed so often at most, if the machine asks for a retry or rolls back. */
#define TRIES_MAX 20U

/* A child may wait for ever for a thread that only its parent has, such as LevelDB's. If the parent
 * has threads, the child gets a multiple of the parent's time, but at least the minimum. */
#define CHILD_SECONDS_MIN 3U
#define CHILD_SECONDS_MAX 120U
#define CHILD_TIME_FACTOR 10U

struct replayed_value {
    uint8_t *bytes; /* NULL: not drawn yet */
    size_t count;
    uint64_t outcome; /* a hash of the digest and the result */
    bool skips_preparation;
    bool is_refused; /* by prepare_value(), so it is not executed */
};

struct tn__harness_replay {
    uint64_t seed;
    uint64_t ended_at; /* seconds of the calendar */
    tn_time took_ns;   /* the first execution of all values */
    uint32_t count;
    uint32_t refused_count;
    struct replayed_value values[];
};

/* `executor` only takes the reply. */
static uint64_t execute_value(struct tn__harness *harness, void *data,
                              struct tn__executor *executor, uint64_t slot,
                              const struct replayed_value *value)
{
    const struct tn_state_machine *machine = &harness->machine;
    struct tn_execution execution = {.machine = machine->id,
                                     .slot = slot,
                                     .bytes = value->bytes,
                                     .bytes_count = value->count,
                                     .reply_to = executor,
                                     .feature_level = TN_FEATURE_LEVEL,
                                     .proposer_level = TN_FEATURE_LEVEL};
    int committed = TN_ROLLED_BACK;
    int result = TN_EXECUTED;
    for (; committed != TN_OK && execution.retries < TRIES_MAX; execution.retries++) {
        if (committed == TN_ROLLED_BACK) {
            executor->reply.count = 0;
            result = machine->execute(data, &execution);
            if (tn__execute_asks_for_retry(result)) {
                continue;
            }
        }
        committed = machine->commit != NULL ? machine->commit(data, 0, slot) : TN_OK;
    }
    if (committed != TN_OK) {
        char shown[TN_HARNESS_SHOWN_BYTES];
        tn__harness_show(shown, value->bytes, value->count);
        if (tn__execute_asks_for_retry(result)) {
            tn__harness_object(harness, slot,
                               "execute() fails again and again for the value %s, with %s. Return "
                               "the error of a bad value as its result.",
                               shown, tn__execute_result_name(result));
        } else {
            tn__harness_object(harness, slot, "commit() fails again and again for the value %s.",
                               shown);
        }
    }
    uint64_t digest = tn__harness_digest(harness, data, slot);
    harness->has_changed =
        harness->has_changed || (harness->has_last_digest && digest != harness->last_digest);
    harness->last_digest = digest;
    uint64_t own = tn__harness_own_digest(harness, data, slot);
    harness->has_own_changed |= harness->has_last_digest && own != harness->last_own_digest;
    harness->last_own_digest = own;
    harness->has_last_digest = true;
    digest = tn_sim_hash(digest, &own, sizeof(own));
    return tn_sim_hash(tn__harness_result(&execution), &digest, sizeof(digest));
}

static void draw_value(struct tn__harness *harness, void *data, uint64_t *random,
                       struct replayed_value *value)
{
    uint8_t room[2][TN_SIM_VALUE_BYTES_MAX];
    struct tn__span drawn =
        tn__harness_draw(harness, data, tn__random_next(random), room, &value->skips_preparation);
    value->bytes = tn__memory_certain.allocate(NULL, NULL, drawn.count + 1);
    value->count = drawn.count;
    memcpy(value->bytes, drawn.at, drawn.count);
}

/* Execute all values in a new state. Set `*verdict` to the first slot with another outcome than at
 * the first time, or to 0. That precedes close(), which may hang in a child. After an error it
 * stays as it is. */
static void execute_all(struct tn__harness *harness, struct tn__harness_replay *replay,
                        uint32_t *verdict)
{
    char path[TN_HARNESS_PATH_BYTES];
    snprintf(path, sizeof(path), "%s/replay", harness->root);
    if (!tn__harness_empty_directory(path)) {
        tn__harness_io_failed(harness, path);
        return;
    }
    struct tn__executor *executor = calloc(1, sizeof(*executor));
    tn_assert(executor != NULL);
    executor->options.memory = tn__memory_heap;
    void *data = tn__harness_open(harness, path, false);
    harness->has_last_digest = false;
    uint64_t random = replay->seed;
    uint32_t differs = 0;
    for (uint32_t i = 0; i < replay->count && differs == 0 && harness->error == TN_OK; i++) {
        struct replayed_value *value = &replay->values[i];
        bool is_first = value->bytes == NULL;
        if (is_first) {
            draw_value(harness, data, &random, value);
            value->is_refused =
                harness->machine.prepare_value != NULL && !value->skips_preparation &&
                !tn__harness_prepare(harness, data, executor, i, &value->bytes, &value->count);
            replay->refused_count += value->is_refused;
        }
        if (value->is_refused) {
            continue;
        }
        uint64_t outcome = execute_value(harness, data, executor, i + 1, value);
        differs = !is_first && outcome != value->outcome ? i + 1 : 0;
        value->outcome = is_first ? outcome : value->outcome;
    }
    if (harness->error == TN_OK) {
        *verdict = differs;
    }
    tn__harness_close(harness, data);
    free(executor->reply.bytes);
    free(executor);
}

/* The directory has two links, and one more for each thread. */
static bool has_other_threads(void)
{
    struct stat status;
    return stat("/proc/self/task", &status) == 0 && status.st_nlink > 3;
}

/* The child inherits the program's handler and mask. */
static void end_child_after(uint64_t seconds)
{
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    (void)signal(SIGALRM, SIG_DFL);
    alarm((unsigned)seconds);
}

/* Returns the verdict of execute_all(). */
static uint32_t execute_in_child(struct tn__harness *harness, struct tn__harness_replay *replay)
{
    uint32_t *shared =
        mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    tn_assert(shared != MAP_FAILED);
    *shared = UINT32_MAX;
    bool has_threads = has_other_threads();
    pid_t child = fork();
    if (child == 0) {
        end_child_after(has_threads
                            ? CHILD_SECONDS_MIN + CHILD_TIME_FACTOR * replay->took_ns / TN_SECOND
                            : CHILD_SECONDS_MAX);
        execute_all(harness, replay, shared);
        _exit(0);
    }
    while (child > 0 && waitpid(child, NULL, 0) < 0 && errno == EINTR) {
    }
    uint32_t differs = *shared;
    munmap(shared, sizeof(*shared));
    if (differs == UINT32_MAX && has_threads) {
        harness->has_skipped_child = true;
    } else if (differs == UINT32_MAX) {
        tn__harness_object(harness, 0,
                           "the values could not be executed in a child process. If your program "
                           "can't use fork(), set the option `no_fork`.");
    }
    return differs == UINT32_MAX ? 0 : differs;
}

struct tn__harness_replay *tn__harness_replay_begin(struct tn__harness *harness)
{
    uint32_t count = harness->options.values_count;
    struct tn__harness_replay *replay =
        calloc(1, sizeof(*replay) + count * sizeof(replay->values[0]));
    tn_assert(replay != NULL);
    replay->seed = harness->seed;
    replay->count = count;
    uint32_t differs = 0;
    tn_time began_at = tn__clock_awake();
    execute_all(harness, replay, &differs);
    tn_assert(differs == 0);
    if (replay->refused_count == count) {
        tn__harness_object(
            harness, 0, "prepare_value() has refused each value of draw(), so nothing is tested.");
    }
    replay->took_ns = tn__clock_awake() - began_at;
    replay->ended_at = tn__clock_calendar();
    return replay;
}

bool tn__harness_replay_is_due(const struct tn__harness_replay *replay)
{
    return tn__clock_calendar() != replay->ended_at;
}

static void report_difference(struct tn__harness *harness, const struct tn__harness_replay *replay,
                              uint32_t slot, const char *text)
{
    char shown[TN_HARNESS_SHOWN_BYTES];
    if (slot != 0) {
        tn__harness_show(shown, replay->values[slot - 1].bytes, replay->values[slot - 1].count);
        tn__harness_object(
            harness, slot,
            "two members differ after slot %" PRIu32
            ", whose value is %s. Both had executed each value from the beginning. %s",
            slot, shown, text);
    }
}

void tn__harness_replay_end(struct tn__harness *harness, struct tn__harness_replay *replay)
{
    harness->seed = replay->seed;
    while (harness->error == TN_OK && !tn__harness_replay_is_due(replay)) {
        (void)nanosleep(&(struct timespec){.tv_nsec = 10 * TN_MILLISECOND}, NULL);
    }
    if (harness->error == TN_OK) {
        /* time() reads a coarse clock, which may be a tick of the kernel behind. */
        (void)nanosleep(&(struct timespec){.tv_nsec = 20 * TN_MILLISECOND}, NULL);
        uint32_t differs = 0;
        execute_all(harness, replay, &differs);
        report_difference(harness, replay, differs,
                          "The second one did so a second later. Look for a use of the clock, and "
                          "put the time into the value. Other suspects are random numbers, global "
                          "variables and the machine's threads.");
    }
    if (harness->error == TN_OK && harness->options.no_fork == 0) {
        report_difference(harness, replay, execute_in_child(harness, replay),
                          "The second one ran in another process. Look for a use of getpid() or of "
                          "another property of the process.");
    }
    for (uint32_t i = 0; i < replay->count; i++) {
        free(replay->values[i].bytes);
    }
    free(replay);
}
