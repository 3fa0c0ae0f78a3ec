/* tenured does not run with an allocator that is known to overwrite memory.
 *
 * The build links no such version. But the dynamic linker may find one on another machine. */
#ifndef TN_CMD_DAEMON_ALLOCATOR_H
#define TN_CMD_DAEMON_ALLOCATOR_H

#include <stdbool.h>

/* Returns true if the allocator is sound. Otherwise the program is executed again, with the C
 * library first in LD_PRELOAD, so that its malloc() is used. False: that has failed, and the reason
 * was printed. Call it before any thread is started. */
bool tn__daemon_ensure_sound_allocator(char **argv);

#endif
