/* G4: the ballot ceiling (a bound above all ballots used so far) with which a cluster begins that
 * replaces a lost one, by a restore or a recovery.
 *
 * The ceiling must be above all fencing tokens of the lost cluster, and of each cluster that was
 * made of its backups or directories before. A backup has no trace of those. So the time of day
 * orders them: each date has a number, the *clock's ceiling*. It rises by 61,000 ballot attempts a
 * second, or by one stride (TN_CEILING_STRIDE) in 69 s. A new cluster begins at that number. Its
 * tokens stay below the number of any later date, unless it uses them faster on average. Each start
 * of a member and each change of voters uses a stride.
 *
 *   the known ceiling is             the new one is
 *   19 hours or more behind          the clock's ceiling, whichever backup is used
 *   between that and 19 hours ahead  above both, and it rises half as fast as the clock's
 *   further ahead, or no valid date  TN_RECOVERY_CEILING above the known one, at least
 *
 * The second row is for a cluster that is lost on the day of its own restore. Its first starts may
 * have taken it ahead of the clock. A date is valid from 2021 to 2074, which leaves a quarter of
 * all counters to a cluster that was restored by a clock that is far ahead. */
#ifndef TN_STORE_RECOVERY_CEILING_H
#define TN_STORE_RECOVERY_CEILING_H

#include <stdbool.h>
#include <stdint.h>

struct tn__recovery_ceiling {
    /* The new ballot ceiling; 0: too few ballot counters are left for another cluster. */
    uint64_t ceiling;
    /* Whether `ceiling` follows the date. False if the date is invalid, or gives a ceiling far
     * below the old one. An earlier restore may then have issued higher fencing tokens. */
    bool is_by_clock;
};

/* Compute the ballot ceiling of a restored or recovered cluster. `known` is the ceiling in the
 * backup or the directory. `date_ns` is the time in nanoseconds since 1970. */
struct tn__recovery_ceiling tn__recovery_ceiling(uint64_t known, uint64_t date_ns);

#endif
