/* Members that are short of processor time, and get a burst of large requests.
 *
 * Elsewhere in the simulator a turn takes no time. Here it takes time to parse a request, and to
 * send or receive its value. The budget of common/node_base/turn_budget.h decides how many requests
 * and bulk frames a turn takes, as in the runtime.
 *
 *   IDLE --a request, or a frame with a value--> TURN --it has taken time--> PAUSED
 *     ^                                           | ^                          |
 *     +------it took none, and nothing waits------+ +---that time has passed---+
 *
 * Observers see an ordinary pause. The frames of a turn leave when its pause ends. A simulated
 * value has two kilobytes, which keeps runs quick. A frame with such values is charged like one
 * megabyte, the most that the log puts into a message of several values. */
#ifndef TN_SIM_PROCESSORS_H
#define TN_SIM_PROCESSORS_H

#include "sim/faults/faults.h"
#include "sim/judges/log_judge.h"

struct tn__processors_options {
    tn_member_set members;
    uint32_t group;
    uint32_t requests_count;     /* that arrive at each of these members at once */
    tn_time request_ns;          /* the time to parse one */
    struct tn__log_judge *judge; /* records the requests; may be NULL */
};

struct tn__processors; /* Opaque. */

/* Call this after the healing. */
struct tn__processors *tn__processors_begin(struct tn__faults *faults,
                                            const struct tn__processors_options *options);

/* Drop the requests that still wait, run the world until no turn is under way, and free. */
void tn__processors_end(struct tn__processors *processors);

#endif
