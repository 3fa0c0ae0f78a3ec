/* Identifiers that release c710730 had, kept so that programs written for it still compile. New
 * programs need none of them.
 *
 * node.h and group.h include this header. A renamed struct field is not listed here: the struct
 * itself has an anonymous union of the old and the new name. */
#ifndef TENURE_FORMER_H
#define TENURE_FORMER_H

#include <stdint.h>

#include <tenure/export.h>

#ifdef __cplusplus
extern "C" {
#endif

struct tn_group;

/*
 * Report that each state machine of `group` (one replicated log) has durably stored the effects of
 * all log slots up to `slot`: see covered() in state_machine.h. The group may then delete its log
 * up to there, except for the last `log_keep_slots` slots. While the group is open, it keeps all
 * slots above the highest reported one. The function does not wait for the disk [any; waits].
 *
 * Before it deletes slots, the group writes a checkpoint (snapshot). A machine without save() is
 * not in the checkpoint, and relies on its own storage. If such a machine has executed slots above
 * `slot` when the checkpoint is made, the deletion waits until a later call reports those too.
 *
 * A member reports an error and executes nothing in two cases: such a machine has not stored all
 * that it had executed when the checkpoint was made, or the member lacks slots that the others have
 * deleted. Give that member a copy of another member's state.
 *
 * The group keeps its log and warns if a machine has neither covered() nor save(). It does the same
 * while the cluster has feature level (format version) 1. Errors: TN_ERROR_INVALID (`slot` is not
 * executed here yet), TN_ERROR_CLOSED.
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
 * Obsolete fields of struct tn_group_options. A program may set them, and the library does not read
 * them. All share the four bytes of padding after `accept_loss`, so they overwrite each other. With
 * 32-bit pointers there is no such padding, so these fields do not exist.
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
