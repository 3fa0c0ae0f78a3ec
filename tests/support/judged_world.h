/* A simulated world and the judge of its logs, for tests that have one at a time. */
#ifndef TN_TESTS_JUDGED_WORLD_H
#define TN_TESTS_JUDGED_WORLD_H

#include "sim/judges/log_judge.h"
#include "sim/world/world.h"

extern struct tn__world *world;
extern struct tn__log_judge *judge;

/* A world of these options, not started yet. `sent`: the hook for frames, or NULL. */
void judged_begin(const struct tn__world_options *options,
                  void (*sent)(void *context, struct tn__world_frame *frame));
/* Start all nodes. */
void judged_start(void);
/* A teardown. */
int judged_end(void **state);
/* Let time pass. No rule is broken. */
void judged_run(tn_time span);
/* Propose a value at this process, in group 0. */
void judged_put(uint32_t process, uint64_t value);
/* The process that leads group 0 and is ready; TN_WORLD_NONE: there is none. */
uint32_t judged_leader(void);
/* May group 0 be read at this process without a question to others? */
bool judged_is_current(uint32_t process);

#endif
