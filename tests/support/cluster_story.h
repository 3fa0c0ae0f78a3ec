/* Stories about clusters of whole nodes whose members come and go, played in simulated time. */
#ifndef TN_TESTS_CLUSTER_STORY_H
#define TN_TESTS_CLUSTER_STORY_H

#include "sim/judges/log_judge.h"
#include "sim/world/world.h"

#define STORY_PLACES 6U
#define STORY_CLUSTER_GROUP 1U /* the last one */
#define STORY_STEP_NS (20 * TN_MILLISECOND)
#define STORY_PATIENCE_NS (120 * TN_SECOND)

struct story {
    struct tn__world *world;
    struct tn__log_judge *judge;
    uint64_t writes; /* without it */
    uint8_t disk_id; /* of the last newcomer */
};

/* A world that no judge sees, and that is not started: the judge knows no recovery. `unopened`:
 * groups that no program has opened yet. */
void story_begin_unjudged(struct story *story, uint32_t founders, uint32_t unopened);
/* Start the founders. */
void story_start(struct story *story, uint32_t founders);
/* A cluster of so many founders, judged and started. */
void story_begin(struct story *story, uint32_t founders);
/* No rule was broken. */
void story_end(struct story *story);
/* Let time pass. Connections are kept, and a process ends when its member has left. */
void story_pass(struct story *story, tn_time span);
uint32_t story_first_running(const struct story *story);
/* The members, as the first running process knows them. */
const struct tn__roster *story_roster(const struct story *story);
/* A machine with an empty directory joins; returns its place. */
uint32_t story_join(struct story *story, const char *name);
uint32_t story_join_witness(struct story *story, const char *name);
void story_leave(struct story *story, const char *name);
/* Wait until so many members are up, vote, and know that. */
void story_await_voters(struct story *story, uint32_t count);
/* A write at a member is executed at all that run, wherever the leader is. */
void story_write_at(struct story *story, uint32_t process);
/* Replace a machine by another one of its name, as soon as it may stop. */
void story_replace_at_once(struct story *story, const char *name);
bool story_is_settled(const struct story *story, uint32_t count);

#endif
