/* See recovery_ceiling.h. */
#include "store/recovery_ceiling.h"

#include <tenure/limits.h>
#include <tenure/types.h>

#include "store/node_record.h"

#define FIRST_DATE_NS (1577836800ULL * TN_SECOND) /* 2020-01-01 */
#define COUNTERS_PER_NS 4U
#define CLOCK_CEILING_MAX (3ULL << 61)

/* A restore needs a new ballot ceiling (a bound above all used ballots). ceiling_of_date() maps the
 * current time to one. If the stored ceiling is at most LEAD_MAX above that value, the new ceiling
 * is derived from that value, and is at least RAISE_MIN above the stored ceiling. */
#define LEAD_MAX (TN_CEILING_STRIDE << 10)
#define RAISE_MIN (TN_CEILING_STRIDE << 5)

/* Used if the stored ballot ceiling is more than LEAD_MAX above ceiling_of_date(), the ceiling that
 * is computed from the current time. The new ceiling then includes that value divided by SLOWER. So
 * a later restore still gets a higher ceiling, but uses up few of the remaining ballots. */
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
