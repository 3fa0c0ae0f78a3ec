/* What write_judge.c (the promises and the clients' steps) and write_judge_members.c share. */
#ifndef TN_SIM_WRITE_JUDGE_INTERNAL_H
#define TN_SIM_WRITE_JUDGE_INTERNAL_H

#include <inttypes.h>

#include "sim/check/growing_array.h"
#include "sim/writers/write_judge.h"

/* Append a zeroed element to an array of the judge, and return its address. */
#define JUDGE_ADD(array)                                                                           \
    (judge->array = tn__grown(judge->array, judge->array##_count, sizeof(judge->array[0])),        \
     memset(&judge->array[judge->array##_count++], 0, sizeof(judge->array[0])))

#define WRITE_BREAKS(process, rule, mark, format, ...)                                             \
    tn__world_object(judge->world, process, rule, "write %u: " format, mark, __VA_ARGS__)

struct tn__judged_write {
    uint64_t slot;          /* in which it has taken effect; 0: it has not */
    struct tn__span result; /* of that execution */
    bool was_lost;          /* a new cluster lacks an execution of it */
    bool is_stray;
    enum tn__write_step end; /* valid if `has_ended` */
    bool has_ended;
    uint32_t doubts_count;         /* sendings without a refusal */
    struct tn__write_sending last; /* valid after the first sending */
    bool is_bound;                 /* a copy has got a refusal that is about one member */
    bool was_hidden;               /* a proxy has repeated a copy */
    bool is_unprotected;           /* after that, the client had to give up its number */
};

struct tn__judged_copy {
    struct tn__write_sending sent;
    bool may_happen; /* a proposal of it was executed, or has an unknown outcome */
};

/* A once-only id that a member has registered. */
struct tn__judged_id {
    uint64_t id;
    uint32_t cluster;                       /* the number of clusters that were lost before */
    const struct tn__world_stream *opening; /* NULL: it is the member's own */
    uint64_t idle_since;                    /* of an own one: the count of its last outcome */
    struct tn__span session;                /* none: no client has got it */
    bool is_private;
    bool is_shared;      /* a writer was resumed with it */
    uint64_t number;     /* the highest one that its client has sent */
    tn_time answered_at; /* its last answer */
};

struct tn__write_judge {
    struct tn__world *world;
    struct tn__write_counts *counts;
    struct tn__judged_write *writes; /* by mark */
    struct tn__judged_copy *copies;  /* those in sessions */
    struct tn__judged_id *ids;
    uint32_t writes_count;
    uint32_t copies_count;
    uint32_t ids_count;
    uint32_t cluster;
    uint64_t slot;      /* the last one that a store has executed */
    uint64_t auth_slot; /* authentication is on since this slot; 0: it may be off */
    uint64_t outcomes_count;
    uint64_t evicted_at[TN_PROCESSES_MAX];  /* the count of the last eviction of an own id */
    uint64_t loaded_slot[TN_PROCESSES_MAX]; /* of the checkpoint from which its run began */
    /* The copy + 1 whose repeated result the process has just got; 0: its last outcome is none. */
    uint32_t repeated[TN_PROCESSES_MAX];
};

/* NULL: no member has given this session to a client. */
struct tn__judged_id *tn__write_judge_session(const struct tn__write_judge *judge,
                                              struct tn__span session);

/* The kind of a command of the store. `request` gets its encoded request. */
uint32_t tn__write_judge_command(struct tn__span command, struct tn__span *request);

void tn__write_judge_attempt(struct tn__write_judge *judge, const struct tn__sight *sight);
void tn__write_judge_attempt_end(struct tn__write_judge *judge, const struct tn__sight *sight);
void tn__write_judge_answer(struct tn__write_judge *judge, const struct tn__sight *sight);
void tn__write_judge_audit(struct tn__write_judge *judge, const struct tn__sight *sight);

#endif
