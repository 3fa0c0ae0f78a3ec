/* Names of release c710730, so that its programs still compile. New programs need none of them.
 *
 * node.h and group.h include this header. A field that has a former name is an anonymous union of
 * both names, in its own header. */
#ifndef TENURE_FORMER_H
#define TENURE_FORMER_H

#include <stdint.h>

#include <tenure/export.h>

#ifdef __cplusplus
extern "C" {
#endif

struct tn_group;

/*
 * Report that the durable state of each machine covers `slot` [any]: see covered() in
 * state_machine.h. The group may then delete its log up to there, except for the last
 * `log_keep_slots` slots. It keeps the slots above the highest report, until it is closed. The
 * function does not wait.
 *
 * The group first makes a checkpoint, without the machines that have no save(). If these have
 * executed values above `slot` by then, the log is deleted only after a later call that covers
 * them. A member whose machine covers less than the checkpoint needs, or that lacks slots which the
 * others have deleted, reports an error and executes nothing. Give it a copy of another member's
 * state.
 *
 * The log is kept, and a warning is logged, if a machine has neither covered() nor save(), and
 * while the cluster has feature level 1. Errors: TN_ERROR_INVALID (`slot` is not executed here
 * yet), TN_ERROR_CLOSED.
 */
TN_EXPORT int tn_group_truncate(struct tn_group *group, uint64_t slot);

#ifdef __cplusplus
}
#endif

/* Former names of enum tn_level (node.h) and of its values. */
#define tn_log_level tn_level
#define TN_LOG_ERROR TN_LEVEL_ERROR
#define TN_LOG_WARNING TN_LEVEL_WARNING
#define TN_LOG_INFO TN_LEVEL_INFO
#define TN_LOG_DEBUG TN_LEVEL_DEBUG

/*
 * Options of a group that have no effect. A program may set them, and the library does not read
 * them. All share the four bytes of padding after `accept_loss`, so they do not keep their values.
 * With 32-bit pointers there is no such padding.
 */
#if defined(__GNUC__) && UINTPTR_MAX > UINT32_MAX
#define TN_FORMER_GROUP_OPTIONS                                                                    \
    __extension__ struct {                                                                         \
        uint32_t place_of_accept_loss;                                                             \
        union {                                                                                    \
            uint32_t quick;                                                                        \
            uint32_t batch_count;                                                                  \
            uint32_t batch_bytes;                                                                  \
            uint32_t batch_delay_ns;                                                               \
        };                                                                                         \
    };
#else
#define TN_FORMER_GROUP_OPTIONS
#endif

#endif
