/* tn_sim_run(), and the calls of the program's functions. See harness.h. */
#define _GNU_SOURCE
#include "sim/harness/harness.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <tenure/version.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/base/numbers.h"
#include "common/base/random.h"
#include "common/node_base/sizes.h"
#include "common/base/text.h"

#define SEEDS_DEFAULT 100U
#define VALUES_DEFAULT 200U
#define SHOWN_VALUE_BYTES 100U

/* With less free space, a full disk is a suspect. */
#define LOW_SPACE_BYTES (1U << 20)

enum sim_struct {
#define STRUCT_ID(id, name) STRUCT_##name = (id),
    TN_SIM_STRUCTS(STRUCT_ID)
#undef STRUCT_ID
};

uint64_t tn_sim_below(uint64_t *random, uint64_t bound)
{
    return bound > 0 ? tn__random_below(random, bound) : 0;
}

uint64_t tn_sim_hash(uint64_t hash, const void *bytes, size_t count)
{
    return XXH3_64bits_withSeed(bytes, count, hash);
}

/* ---- The report ------------------------------------------------------------------------------ */

static void add_to_report(struct tn_sim_report *report, const char *sentence)
{
    size_t length = strlen(report->text);
    snprintf(report->text + length, sizeof(report->text) - length, " %s", sentence);
}

static void suspect_space(struct tn__harness *harness)
{
    struct statvfs status;
    if (statvfs(harness->root, &status) == 0 && status.f_blocks > 0 &&
        status.f_bavail * status.f_frsize < LOW_SPACE_BYTES) {
        add_to_report(&harness->report, "A further suspect: the file system of the option "
                                        "`directory` is nearly full.");
    }
}

void tn__harness_object(struct tn__harness *harness, uint64_t slot, const char *format, ...)
{
    struct tn_sim_report *report = &harness->report;
    if (harness->error != TN_OK) {
        return;
    }
    harness->error = TN_ERROR_MACHINE;
    report->seed = harness->seed;
    report->slot = slot;
    int length = snprintf(report->text, sizeof(report->text), "Seed %" PRIu64 ": ", harness->seed);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(report->text + length, sizeof(report->text) - (size_t)length, format, arguments);
    va_end(arguments);
    suspect_space(harness);
}

static void report_path(struct tn__harness *harness, const char *path, const char *advice)
{
    if (harness->error == TN_OK) {
        harness->error = TN_ERROR_IO;
        snprintf(harness->report.text, sizeof(harness->report.text), "%.700s can't be used: %s. %s",
                 path, strerror(errno), advice);
    }
}

/* For an error below the root, which the harness could create. */
static const char *advice_for(int error)
{
    switch (error) {
    case ENOSPC:
    case EDQUOT:
        return "Name a place with more space in the option `directory`.";
    case EMFILE:
    case ENFILE:
        return "close() may leave files open, or `ulimit -n` is too low for five members.";
    case EBUSY:
        return "A thread of the machine changes its files without a pause, so a crash can't be "
               "simulated. Let it pause in this test.";
    case ENOENT:
    case EEXIST:
    case ENOTEMPTY:
        return "A thread of the machine may still run after close(), or the machine has removed "
               "its directory.";
    default:
        return "Check the files that the machine makes there, and the file system.";
    }
}

void tn__harness_io_failed(struct tn__harness *harness, const char *path)
{
    report_path(harness, path, advice_for(errno));
}

void tn__harness_show(char text[TN_HARNESS_SHOWN_BYTES], const void *bytes, size_t count)
{
    const uint8_t *value = bytes;
    struct tn__text shown;
    size_t at = 0;
    tn__text_init(&shown, text, TN_HARNESS_SHOWN_BYTES);
    tn__text_add(&shown, "\"");
    for (; at < count && shown.length < SHOWN_VALUE_BYTES; at++) {
        tn__text_add(&shown, value[at] >= ' ' && value[at] <= '~' ? "%c" : "\\x%02x", value[at]);
    }
    tn__text_add(&shown, at < count ? "\"..." : "\"");
}

/* ---- The program's functions ----------------------------------------------------------------- */

void *tn__harness_open(struct tn__harness *harness, const char *directory, bool has_crashed)
{
    const struct tn_sim_options *options = &harness->options;
    if (options->open == NULL) {
        void *copy = malloc(harness->machine.data_bytes);
        tn_assert(copy != NULL);
        return memcpy(copy, harness->machine.data, harness->machine.data_bytes);
    }
    void *data = options->open(options->context, directory);
    if (data == NULL) {
        tn__harness_object(
            harness, 0,
            "open() has failed %s close() has not released a lock, a file or a mapping of an "
            "earlier state.",
            has_crashed ? "after a crash. Either it can't use the files as kill -9 leaves them, or"
                        : "in an empty directory. Either it can't create a new state, or");
    }
    return data;
}

void tn__harness_close(const struct tn__harness *harness, void *data)
{
    if (harness->options.open == NULL) {
        free(data);
    } else if (harness->options.close != NULL && data != NULL) {
        harness->options.close(harness->options.context, data);
    }
}

uint64_t tn__harness_digest(struct tn__harness *harness, void *data, uint64_t slot)
{
    const struct tn_sim_options *options = &harness->options;
    const char *broken = options->invariant != NULL ? options->invariant(data) : NULL;
    if (broken != NULL) {
        tn__harness_object(harness, slot, "the invariant does not hold after slot %" PRIu64 ": %s",
                           slot, broken);
    }
    return options->digest != NULL ? options->digest(data)
                                   : tn_sim_hash(0, data, harness->machine.data_bytes);
}

struct tn__span tn__harness_draw(struct tn__harness *harness, void *data, uint64_t random,
                                 uint8_t room[2][TN_SIM_VALUE_BYTES_MAX], bool *skips_preparation)
{
    const struct tn_sim_options *options = &harness->options;
    size_t count = options->draw(options->context, random, room[0], sizeof(room[0]));
    const uint8_t *bytes = room[0];
    *skips_preparation = count <= sizeof(room[0]) && options->skip_preparation != NULL &&
                         options->skip_preparation(options->context, bytes, count) != 0;
    if (count <= sizeof(room[0]) && harness->machine.before_propose != NULL) {
        memcpy(room[1], room[0], count); /* as a node does, for a machine that keeps the value */
        count = harness->machine.before_propose(data, 0, room[0], count, room[1], sizeof(room[1]));
        bytes = room[1];
    }
    if (count > sizeof(room[0])) {
        tn__harness_object(
            harness, 0,
            "draw() or before_propose() has returned %zu bytes, and the capacity is %zu.", count,
            sizeof(room[0]));
        count = 0;
    }
    return (struct tn__span){bytes, count};
}

uint64_t tn__harness_result(const struct tn_execution *execution)
{
    const struct tn__executor *executor = execution->reply_to;
    return tn_sim_hash(0, executor->reply.bytes, executor->reply.count);
}

/* ---- Options --------------------------------------------------------------------------------- */

static size_t bytes_of(const struct tn_size *sizes, enum sim_struct id)
{
    while (sizes->id != 0 && sizes->id != id) {
        sizes++;
    }
    return sizes->bytes;
}

static int refuse(struct tn__harness *harness, int error, const char *text)
{
    snprintf(harness->report.text, sizeof(harness->report.text), "%s", text);
    return error;
}

static int take_options(struct tn__harness *harness, const struct tn_size *sizes,
                        const struct tn_sim_options *given)
{
    struct tn_sim_options *options = &harness->options;
    size_t bytes = bytes_of(sizes, STRUCT_tn_sim_options);
    size_t known = (size_t)tn__smaller(bytes, sizeof(*options));
    if (strcmp(tn_library_version(), TN_VERSION_TEXT) != 0) { /* they share their inner structs */
        return refuse(harness, TN_ERROR_VERSION,
                      "libtenure-sim has version " TN_VERSION_TEXT
                      ", and libtenure another one. Install both of one version.");
    }
    memcpy(options, given, known);
    if (options->machine == NULL || options->draw == NULL) {
        return refuse(harness, TN_ERROR_INVALID, "Set the options `machine` and `draw`.");
    }
    struct tn__sized machine = TN__SIZED(sizes, tn_state_machine, options->machine);
    if (!machine.is_whole || !tn__all_zero((const uint8_t *)given + known, bytes - known)) {
        return refuse(harness, TN_ERROR_OLD_LIBRARY, tn_strerror(TN_ERROR_OLD_LIBRARY));
    }
    harness->machine = *(const struct tn_state_machine *)machine.own;
    options->machine = &harness->machine;
    bool has_digest = options->digest != NULL || harness->machine.digest != NULL;
    if ((options->open == NULL || !has_digest) && harness->machine.data_bytes == 0) {
        return refuse(
            harness, TN_ERROR_INVALID,
            "Set the options `open` and `digest`, or the machine's `data_bytes`. A machine "
            "with digest() needs only `open`.");
    }
    if (options->open != NULL) {
        harness->machine.data = harness; /* it is not used, and must not be NULL */
    }
    const char *fault = tn__machine_fault(&harness->machine);
    options->seed = options->seed != 0 ? options->seed : 1;
    options->seeds_count = options->seeds_count != 0 ? options->seeds_count : SEEDS_DEFAULT;
    options->values_count = options->values_count != 0 ? options->values_count : VALUES_DEFAULT;
    return fault != NULL ? refuse(harness, TN_ERROR_INVALID, fault) : TN_OK;
}

/* ---- A run ----------------------------------------------------------------------------------- */

/* A test that has compared nothing must not pass. A short one may do so by chance. */
static void expect_evidence(struct tn__harness *harness)
{
    const struct tn_sim_options *options = &harness->options;
    if (options->values_count < VALUES_DEFAULT) {
        return;
    }
    if (harness->machine.digest != NULL && harness->has_changed && !harness->has_own_changed) {
        tn__harness_object(harness, 0,
                           "no value has changed the machine's digest(). It must cover the state.");
    } else if (!harness->has_changed && !harness->has_own_changed) {
        tn__harness_object(harness, 0,
                           "no value has changed the digest. It must cover the state, and draw() "
                           "must make values that change it.");
    } else if (harness->machine.pin_files != NULL && !harness->has_covered_risen) {
        tn__harness_object(
            harness, 0,
            "covered() has never risen while a member ran, so its log would grow for "
            "ever. It must reach the slot of the last commit().");
    }
}

static void run_seeds(struct tn__harness *harness)
{
    harness->seed = harness->options.seed;
    struct tn__harness_replay *replay = tn__harness_replay_begin(harness);
    for (uint32_t i = 0; i < harness->options.seeds_count && harness->error == TN_OK; i++) {
        harness->seed = harness->options.seed + i;
        tn__harness_run_seed(harness);
        if (replay != NULL && tn__harness_replay_is_due(replay)) {
            tn__harness_replay_end(harness, replay);
            replay = NULL;
        }
    }
    if (replay != NULL) {
        tn__harness_replay_end(harness, replay);
    }
    expect_evidence(harness);
}

static void run_in_directory(struct tn__harness *harness)
{
    const char *parent = harness->options.directory != NULL     ? harness->options.directory
                         : access("/dev/shm", W_OK | X_OK) == 0 ? "/dev/shm"
                                                                : "/tmp";
    int length = snprintf(harness->root, sizeof(harness->root), "%s/tenure-sim-XXXXXX", parent);
    errno = ENAMETOOLONG;
    if ((size_t)length >= sizeof(harness->root) || mkdtemp(harness->root) == NULL) {
        report_path(harness, parent, "Name another place in the option `directory`.");
        return;
    }
    run_seeds(harness);
    if (!tn__harness_remove_tree(harness->root)) {
        tn__harness_io_failed(harness, harness->root);
    }
}

int tn_sim_run_sized(const struct tn_size *sizes, const struct tn_sim_options *options,
                     struct tn_sim_report *report)
{
    struct tn__harness harness = {0};
    struct tn_sim_report *own = &harness.report;
    harness.error = take_options(&harness, sizes, options);
    if (harness.error == TN_OK) {
        run_in_directory(&harness);
    }
    if (harness.error == TN_OK) {
        snprintf(own->text, sizeof(own->text),
                 "No fault in %" PRIu32 " seeds, with %" PRIu64 " executions, %" PRIu64
                 " crashes, %" PRIu64 " loads and %" PRIu64 " new members.",
                 harness.options.seeds_count, own->executions, own->crashes, own->loads,
                 own->newcomers);
        if (harness.has_skipped_child) {
            add_to_report(own, "A dependence on the process was not checked: the machine did not "
                               "finish in a child of fork(), which lacks this process's threads.");
        }
    }
    size_t bytes = bytes_of(sizes, STRUCT_tn_sim_report);
    memset(report, 0, bytes);
    memcpy(report, own, (size_t)tn__smaller(bytes, sizeof(*own)));
    return harness.error;
}
