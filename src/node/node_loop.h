/* Event loops that a thread of the program opens or runs.
 *
 * libuv 1.45 and later keep an io_uring in each loop. When that ring ends, the kernel interrupts
 * each thread that has made or used it, and a system call of that thread fails with EINTR. So these
 * functions do their work on a thread of the library, and return when it has ended. If no thread
 * can be started, the caller does the work. */
#ifndef TN_NODE_NODE_LOOP_H
#define TN_NODE_NODE_LOOP_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <uv.h>

/* Call uv_loop_init() on a temporary thread, and return its result. */
int tn__loop_init(uv_loop_t *loop);

/* Call uv_run() with UV_RUN_DEFAULT on a temporary thread, and wait until it returns. */
void tn__loop_run(uv_loop_t *loop);

#endif
