/* The seconds after which a condition that is usually transient is logged as a warning.
 *
 * A member that is down, a start that waits for other members, and a member that catches up are all
 * part of a normal bootstrap or restart. They are logged as info at first, and as a warning if they
 * last for TN_LASTING_S. */
#ifndef TN_BASE_LASTING_H
#define TN_BASE_LASTING_H

#define TN_LASTING_S 30U

#endif
