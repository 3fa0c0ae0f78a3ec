/* See recovery_ceiling.h. */
#include "store/recovery_ceiling.h"

#include <tenure/limits.h>
#include <tenure/types.h>

#include "base/numbers.h"
#include "store/node_record.h"

#define FIRST_DATE_NS (1577836800ULL * TN_SECOND) /* 2020-01-01 */
#define COUNTERS_PER_NS 4U
#define CLOCK_CEILING_MAX (3ULL << 61)

/* A restored cluster must start above all ballots of earlier clusters, which a backup does not
 * record. So its first ballot is derived from the clock, unless the backup's ballot ceiling (a
 * bound above its ballots) is more than LEAD_MAX ahead of ceiling_of_date(). The first ballot is
 * also at least RAISE_MIN above the backup's ceiling. */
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
    if (date_ns < FIRST_DATE_NS || date_ns - FIRST_DATE_NS > CLOCK_CEILING_MAX / COUNTERS_PER_NS) {
        return 0;
    }
    return (date_ns - FIRST_DATE_NS) * COUNTERS_PER_NS;
}

uint64_t tn__stored_ceiling(const struct tn__node_record *record)
{
    return tn__larger(record->ceiling, record->members.ceiling);
}

struct tn__recovery_ceiling tn__recovery_ceiling(uint64_t known, uint64_t date_ns)
{
    if (known > TN_COUNTER_MAX - 2 * TN_RECOVERY_CEILING) {
        return (struct tn__recovery_ceiling){0};
    }
    uint64_t clock = ceiling_of_date(date_ns);
    if (clock < TN_RECOVERY_CEILING || known > clock + LEAD_MAX) {
        return (struct tn__recovery_ceiling){known + TN_RECOVERY_CEILING + clock / SLOWER, false};
    }
    uint64_t raised = known + RAISE_MIN + (clock + LEAD_MAX - known) / 2;
    return (struct tn__recovery_ceiling){raised > clock ? raised : clock, true};
}
