/* See verdicts.h. */
#include "sim/simulation/verdicts.h"

#include <inttypes.h>
#include <string.h>

static const char *const progress_rules[] = {
    "busy",        "C5.found",    "calm.ends",     "calm.ready",
    "converged",   "G4.named",    "G4.started",    "job.gone",
    "job.keeps",   "job.memory",  "job.place",     "job.runs",
    "job.standby", "job.turn",    "lease.ages",    "lease.P3",
    "liveness",    "lock.any",    "lock.fast",     "lock.prompt",
    "lock.roll",   "lock.turns",  "lock.twin",     "lock.wait",
    "lock.winner", "members",     "memory",        "no_leader",
    "progress",    "R4",          "restart",       "S4",
    "S4.once",     "S4.returns",  "S4.stalls",     "S4.steady",
    "S4.writes",   "silent",      "steady",        "Z3.ends",
    "calm.copies", "space.ends",  "space.full",    "space.kept",
    "space.lock",  "space.pace",  "space.waits",   "write.calm",
    "write.fault", "write.slow",  "spread.goal",   "spread.stay",
    "space.pause", "space.share", "watch.follows", "registry.returns",
};

static bool is_about_progress(const char *rule)
{
    for (size_t i = 0; i < sizeof(progress_rules) / sizeof(progress_rules[0]); i++) {
        if (strcmp(rule, progress_rules[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* tn__faults_explain() adds these entries after a violation. */
static bool is_explanation(const char *rule)
{
    return strcmp(rule, "operator") == 0 || strcmp(rule, "obstacle") == 0;
}

static void add_violation(struct tn__failed_seeds *verdict, uint64_t seed,
                          const struct tn__violation *violation)
{
    if (violation != NULL && (verdict->seeds++ == 0 || seed < verdict->first_seed)) {
        verdict->first_seed = seed;
        verdict->first = *violation;
    }
}

void tn__verdicts_add(struct tn__verdicts *verdicts, uint64_t seed,
                      const struct tn__violations *violations)
{
    const struct tn__violation *safety = NULL;
    const struct tn__violation *progress = NULL;
    for (uint32_t i = 0; i < violations->count && i < TN_VIOLATIONS_MAX; i++) {
        const struct tn__violation *violation = &violations->list[i];
        const struct tn__violation **first =
            is_about_progress(violation->rule) ? &progress : &safety;
        if (*first == NULL && (i == 0 || !is_explanation(violation->rule))) {
            *first = violation;
        }
    }
    verdicts->seeds++;
    add_violation(&verdicts->safety, seed, safety);
    add_violation(&verdicts->progress, seed, progress);
}

static void print_broken(const struct tn__failed_seeds *verdict, uint64_t seeds,
                         struct tn__text *text)
{
    tn__text_add(text, "BROKEN in %" PRIu64 " of %" PRIu64 " runs; seed %" PRIu64 " breaks %s\n",
                 verdict->seeds, seeds, verdict->first_seed, verdict->first.rule);
}

void tn__verdicts_print(const struct tn__verdicts *verdicts, struct tn__text *text)
{
    tn__text_add(text, "safety     ");
    if (verdicts->safety.seeds != 0) {
        print_broken(&verdicts->safety, verdicts->seeds, text);
    } else {
        tn__text_add(text, "ok: no second owner, no lost write, no wrong answer\n");
    }
    tn__text_add(text, "progress   ");
    if (verdicts->progress.seeds != 0) {
        print_broken(&verdicts->progress, verdicts->seeds, text);
    } else if (verdicts->safety.seeds == verdicts->seeds) {
        tn__text_add(text, "not judged: a run ends at its first violation\n");
    } else if (verdicts->safety.seeds != 0) {
        tn__text_add(text, "ok in the other runs\n");
    } else {
        tn__text_add(text, "ok: the members without a fault served their clients in time\n");
    }
}
