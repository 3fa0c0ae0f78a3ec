/* How long tenure/sim.h takes for each planted fault, and for 1,000 seeds of the sound machines.
 * Each line is "fault SECONDS" or "sound SECONDS". A wrong verdict ends it with status 1. */
#include <stdio.h>

#include "common/os/clock.h"
#include "support/ledger.h"

static bool measure(enum ledger_fault fault, bool has_files)
{
    const struct tn_sim_options options = {.seeds_count = fault == LEDGER_SOUND ? 1000 : 0};
    struct tn_sim_report report;
    tn_time begun_at = tn__clock_now();
    int error = ledger_simulate(fault, has_files, options, &report);
    printf("%s %.3f\n", fault == LEDGER_SOUND ? "sound" : "fault",
           (double)(tn__clock_now() - begun_at) / TN_SECOND);
    if (error != (fault == LEDGER_SOUND ? TN_OK : TN_ERROR_MACHINE)) {
        fprintf(stderr, "fault %d: %s\n", (int)fault, report.text);
        return false;
    }
    return true;
}

int main(void)
{
    bool is_right = measure(LEDGER_SOUND, true);
    for (enum ledger_fault fault = LEDGER_SOUND; fault < LEDGER_FAULTS_END; fault++) {
        is_right = measure(fault, fault >= LEDGER_COVERED_AHEAD) && is_right;
    }
    return is_right ? 0 : 1;
}
