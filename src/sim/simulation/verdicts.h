/* The two verdicts on a number of runs. A rule of progress demands that something happens, or
 * happens in time. verdicts.c lists these. Each other rule counts as one of safety. */
#ifndef TN_SIM_VERDICTS_H
#define TN_SIM_VERDICTS_H

#include "common/base/text.h"
#include "sim/world/world.h"

struct tn__failed_seeds {
    uint64_t seeds;      /* that have broken a rule of this kind */
    uint64_t first_seed; /* the lowest of them */
    struct tn__violation first;
};

struct tn__verdicts {
    uint64_t seeds;
    struct tn__failed_seeds safety;
    struct tn__failed_seeds progress;
};

void tn__verdicts_add(struct tn__verdicts *verdicts, uint64_t seed,
                      const struct tn__violations *violations);

/* One line for safety, and one for progress. */
void tn__verdicts_print(const struct tn__verdicts *verdicts, struct tn__text *text);

#endif
