/* When a trouble that often passes by itself becomes a warning.
 *
 * A member that is down, a start that waits for other members, and a member that catches up are all
 * part of a normal founding or restart. They are logged as info at first, and as a warning if they
 * last for this time. */
#ifndef TN_BASE_LASTING_H
#define TN_BASE_LASTING_H

#define TN_LASTING_S 30U

#endif
