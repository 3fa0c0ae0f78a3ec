/*
 * Moves the Multi-Paxos state (struct tn_log) to larger memory. This is needed when the group has
 * agreed on a larger window (limit on slots in flight) than this member's options specify (G7).
 *
 * The ring buffers of a struct tn_log are allocated once, for the window in its options. With a
 * larger agreed window the member stays safe: it proposes and accepts no slot beyond its buffers.
 * But it cannot finish Phase 1 while another member reports such a slot.
 */
#ifndef TN_LOG_LOG_ENLARGE_H
#define TN_LOG_LOG_ENLARGE_H

#include <tenure/log.h>

/*
 * Double options->retain_slots until it is at least twice `window_slots`, the limit on slots in
 * flight. The options must have their defaults filled in.
 */
static inline void tn__log_options_fit_window(struct tn_log_options *options, uint32_t window_slots)
{
    while (options->retain_slots < 2 * window_slots) {
        options->retain_slots *= 2;
    }
}

/*
 * The members agree on a limit on slots in flight. Return the memory, in bytes, that `log` needs
 * for that limit, or 0 if `log` is already large enough.
 */
size_t tn__log_enlarged_size(const struct tn_log *log);

/*
 * Move the Multi-Paxos state `former` to the larger `memory`, between two protocol steps. The
 * memory has tn__log_enlarged_size() bytes, is all zero, and is aligned to 64 bytes. The copy takes
 * over the references that `former` holds to log entries. The caller frees `former`.
 */
struct tn_log *tn__log_enlarge(void *memory, const struct tn_log *former);

#endif
