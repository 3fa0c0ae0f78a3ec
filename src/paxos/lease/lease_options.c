/* Options of the lease machine: defaults, and the relations T2 and T3 that safety rests on. */
#include "paxos/lease/lease_options.h"

#include "common/base/assert.h"
#include "common/node_base/crc32c.h"
#include "common/base/bytes.h"
#include "common/base/random.h"
#include "common/node_base/sizes.h"
#include "common/base/text.h"
#include "paxos/lease/quorum.h"
#include <tenure/error.h>

#define LEASE_DRIFT_PPM_DEFAULT 500U
#define PROPOSER_NS_DEFAULT (10 * TN_SECOND)
#define NAMES_DEFAULT 4096U

tn_time tn_lease_exclusion_ns(tn_time proposer_ns, uint32_t drift_ppm)
{
    tn_assert(drift_ppm <= TN_DRIFT_PPM_MAX);
    tn_assert(proposer_ns <= TN_DURATION_NS_MAX);
    /* T2, T3: the least D with D_P * (1 + rho) <= D * (1 - rho). */
    tn__u128 longest = (tn__u128)proposer_ns * (1000000U + drift_ppm);
    uint32_t slowest = 1000000U - drift_ppm;
    return (tn_time)((longest + slowest - 1) / slowest);
}

uint32_t tn__own_lease_durations_digest(const struct tn_lease_table_options *table,
                                        uint32_t drift_ppm)
{
    uint8_t bytes[28];
    tn__put_u64(bytes, table->proposer_ns);
    tn__put_u64(bytes + 8, table->acceptor_ns);
    tn__put_u64(bytes + 16, table->restart_wait_ns);
    tn__put_u32(bytes + 24, drift_ppm);
    return tn__crc32c(0, bytes, sizeof(bytes));
}

static void or_default(tn_time *value, tn_time standard)
{
    if (*value == 0) {
        *value = standard;
    }
}

static void complete_table(struct tn_lease_table_options *table, uint32_t drift_ppm)
{
    tn_assert(table != NULL);
    or_default(&table->proposer_ns, PROPOSER_NS_DEFAULT);
    tn_time exclusion = table->proposer_ns <= TN_DURATION_NS_MAX && drift_ppm <= TN_DRIFT_PPM_MAX
                            ? tn_lease_exclusion_ns(table->proposer_ns, drift_ppm)
                            : table->proposer_ns;
    or_default(&table->acceptor_ns, exclusion);
    or_default(&table->restart_wait_ns, exclusion);
    or_default(&table->renew_ns, table->proposer_ns / 3);
    or_default(&table->resend_ns, table->proposer_ns / 16);
    or_default(&table->back_off_ns, table->proposer_ns / 20);
    or_default(&table->hand_over_ns, 10 * table->proposer_ns);
    if (table->names_max == 0) {
        table->names_max = NAMES_DEFAULT;
    }
    if (table->contended_max == 0) {
        table->contended_max = table->names_max;
    }
}

/* A duration that a user can copy into an option: rounded up to milliseconds. */
static tn_time round_up_to_milliseconds(tn_time duration)
{
    return (duration + TN_MILLISECOND - 1) / TN_MILLISECOND * TN_MILLISECOND;
}

/* One of the two durations that must outlast a lease at every member (T2, T3). */
static bool check_exclusion(tn_time duration, tn_time least, const char *what, struct tn__text *why)
{
    if (duration < least) {
        tn__text_add(why, "%s is ", what);
        tn__text_add_duration(why, duration);
        tn__text_add(why, ". It must be at least ");
        tn__text_add_duration(why, round_up_to_milliseconds(least));
        tn__text_add(why, ", or leave it out");
        return false;
    }
    if (duration > 2 * TN_DURATION_NS_MAX) {
        tn__text_add(why, "%s must be at most 2 days", what);
        return false;
    }
    return true;
}

static bool check_durations(const struct tn_lease_table_options *table, uint32_t drift_ppm,
                            struct tn__text *why)
{
    if (table->proposer_ns < TN_DURATION_NS_MIN || table->proposer_ns > TN_DURATION_NS_MAX) {
        tn__text_add(why, "the lease time (proposer_ns) is ");
        tn__text_add_duration(why, table->proposer_ns);
        tn__text_add(why, ". It must be from 1ms to 1 day");
        return false;
    }
    tn_time least = tn_lease_exclusion_ns(table->proposer_ns, drift_ppm);
    return check_exclusion(table->acceptor_ns, least, "the second duration (acceptor_ns)", why) &&
           check_exclusion(table->restart_wait_ns, least, "the third duration (restart_wait_ns)",
                           why);
}

/* The first of the other options that is wrong, as a sentence; NULL: none is. */
static const char *table_fault(const struct tn_lease_table_options *table)
{
    if (table->renew_ns >= table->proposer_ns) {
        return "renew_ns must be less than proposer_ns";
    }
    if (table->resend_ns >= table->proposer_ns) {
        return "resend_ns must be less than proposer_ns";
    }
    if (table->back_off_ns > table->proposer_ns) {
        return "back_off_ns must be at most proposer_ns";
    }
    if (table->hand_over_ns > 365 * TN_DURATION_NS_MAX) {
        return "hand_over_ns must be at most a year";
    }
    if (table->names_max > TN_NAMES_MAX) {
        return "names_max must be at most 268435456";
    }
    if (table->contended_max > table->names_max) {
        return "contended_max must be at most names_max";
    }
    if (table->observe > TN_OBSERVE_RETURNING) {
        return "observe must be a value of enum tn_observe";
    }
    return NULL;
}

static bool check_table(const struct tn_lease_table_options *table, uint32_t drift_ppm,
                        struct tn__text *why)
{
    if (!check_durations(table, drift_ppm, why)) {
        return false;
    }
    const char *fault = table_fault(table);
    if (fault != NULL) {
        tn__text_add(why, "%s", fault);
    }
    return fault == NULL;
}

static const char *member_fault(const struct tn_lease_options *options)
{
    if (options->members_count < 1 || options->members_count > TN_MEMBERS_MAX) {
        return "members_count must be from 1 to 15";
    }
    if (options->self >= options->members_count || options->members[options->self] == 0) {
        return "self must be the place of a member";
    }
    if ((options->voters & ~tn__members_all(options->members_count)) != 0) {
        return "voters must be places of members";
    }
    for (uint32_t i = 0; i < options->members_count; i++) {
        for (uint32_t k = 0; k < i; k++) {
            if (options->members[k] == options->members[i] && options->members[i] != 0) {
                return "two members have the same id";
            }
        }
    }
    return NULL;
}

static const char *lease_options_fault(const struct tn_lease_options *options)
{
    if (options->drift_ppm > TN_DRIFT_PPM_MAX) {
        return "drift_ppm must be at most 333333";
    }
    if (options->restart_word == 0 || options->restart_word == UINT64_MAX) {
        return "set restart_word: count of starts << 32 | random number";
    }
    if (options->diskless != 0 && options->ceiling != 0) {
        return "a diskless node has no ceiling: set it to 0";
    }
    if (options->tables_count > TN_TABLES_MAX) {
        return "tables_count must be at most 8";
    }
    return member_fault(options);
}

int tn__lease_options_complete(struct tn_lease_options *options,
                               const char (*names)[TN_NAME_BYTES_MAX + 1], char *why,
                               size_t why_size)
{
    struct tn__text text;
    tn__text_init(&text, why, why_size);

    if (options->tables_count == 0) {
        options->tables_count = 1;
    }
    if (options->drift_ppm == 0) {
        options->drift_ppm = LEASE_DRIFT_PPM_DEFAULT;
    }
    const char *fault = lease_options_fault(options);
    if (fault == NULL && options->voters == 0) {
        options->voters = tn__members_all(options->members_count);
    }
    if (fault == NULL && options->configuration == 0) { /* J9: an entrant votes in none yet */
        options->configuration = options->voters >> options->self & 1U;
    }
    if (fault != NULL) {
        tn__text_add(&text, "%s", fault);
        return TN_ERROR_INVALID;
    }
    for (uint32_t i = 0; i < options->tables_count; i++) {
        complete_table(&options->tables[i], options->drift_ppm);
        struct tn__text none = {0};
        if (!check_table(&options->tables[i], options->drift_ppm, &none)) {
            if (names != NULL) {
                tn__text_add(&text, "table %s: ", names[i]);
            } else {
                tn__text_add(&text, "table %u: ", (unsigned)i);
            }
            (void)check_table(&options->tables[i], options->drift_ppm, &text);
            return TN_ERROR_INVALID;
        }
    }
    return TN_OK;
}

int tn__own_lease_options_complete(struct tn_lease_options *options, char *why, size_t why_size)
{
    return tn__lease_options_complete(options, NULL, why, why_size);
}
