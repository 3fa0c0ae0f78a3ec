/* See recovery_ceiling.h. */
#include "paxos/disk/recovery_ceiling.h"

#include <tenure/limits.h>
#include <tenure/types.h>

#include "common/base/numbers.h"
#include "common/node_base/date_floor.h"
#include "paxos/disk/node_record.h"

/* 2019-12-31. Releases up to 0.5.0 count from a day later, and begin a cluster up to 20.2 hours
 * ahead of their clock ceiling. So their clusters are below this one. */
#define FIRST_DATE_NS (1577750400ULL * TN_SECOND)
#define COUNTERS_PER_NS 4U

/* A member reserves its first counters at its start, before the date has reached them. So a stored
 * ceiling may be this far ahead of a correct clock. */
#define RESERVED_MAX (COUNTERS_PER_NS * TN_SECOND)

/* A stored ceiling that is further ahead, up to LEAD_MAX, is raised by at least RAISE_MIN. */
#define LEAD_MAX (TN_CEILING_STRIDE << 10)
#define RAISE_MIN (TN_CEILING_STRIDE << 5)

/* If the stored ceiling (a bound above all used ballots) is more than LEAD_MAX ahead of
 * ceiling_of_date(), a restore raises it by a constant plus ceiling_of_date() / SLOWER. That term
 * grows with time, so a later restore gets a higher ceiling. The division keeps the term from using
 * up many of the remaining ballots. */
#define SLOWER 256U

/* Map a date to a ballot ceiling (a bound above all used ballots) that rises with time. Returns 0
 * if the date is out of range. */
static uint64_t ceiling_of_date(uint64_t date_ns)
{
    if (date_ns < FIRST_DATE_NS || date_ns - FIRST_DATE_NS > TN_DATE_FLOOR_MAX / COUNTERS_PER_NS) {
        return 0;
    }
    return (date_ns - FIRST_DATE_NS) * COUNTERS_PER_NS;
}

uint64_t tn__date_floor(uint64_t date_ns)
{
    uint64_t clock = ceiling_of_date(date_ns);
    return clock >= TN_DATED_COUNTER_MIN ? clock : 0;
}

uint64_t tn__stored_ceiling(const struct tn__node_record *record)
{
    /* F5: voter version 1 has one founder's date floor there, which may be wrong. */
    const struct tn__roster *members = &record->members;
    return tn__larger(record->ceiling, members->voter_version > 1 ? members->ceiling : 0);
}

struct tn__recovery_ceiling tn__recovery_ceiling(uint64_t known, uint64_t date_ns)
{
    if (known > TN_COUNTER_MAX - 2 * TN_RECOVERY_CEILING) {
        return (struct tn__recovery_ceiling){0};
    }
    uint64_t clock = ceiling_of_date(date_ns);
    if (clock < TN_DATED_COUNTER_MIN || known > clock + LEAD_MAX) {
        return (struct tn__recovery_ceiling){known + TN_RECOVERY_CEILING + clock / SLOWER, false};
    }
    if (known > clock + RESERVED_MAX) {
        uint64_t raised = known + RAISE_MIN + (clock + LEAD_MAX - known) / 2;
        return (struct tn__recovery_ceiling){raised, false};
    }
    return (struct tn__recovery_ceiling){tn__larger(clock, known + 1), true};
}
