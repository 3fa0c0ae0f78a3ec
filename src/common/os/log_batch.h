/* Lines for standard error that wait to be written together, with one system call.
 *
 * The loop *defers* the lines about locks, and flushes them before the answers of its turn leave.
 * Any other line flushes them first, so the order is kept. A process that ends abruptly calls
 * tn__log_batch_rescue(). Only a program that ensures this enables the batch. */
#ifndef TN_OS_LOG_BATCH_H
#define TN_OS_LOG_BATCH_H

#include <stdint.h>

/* Call this before other threads run. It handles the signals of faults, and passes them on to
 * their present handlers. */
void tn__log_batch_enable(void);

/* Do the lines of the calling thread go into the batch? */
void tn__log_batch_defer(bool defers);
bool tn__log_batch_defers(void);

/* Add a whole line of at most PIPE_BUF bytes. */
void tn__log_batch_add(const char *line);

/* Write the lines. If standard error is a full pipe, they are dropped and counted instead. */
void tn__log_batch_flush(void);
uint64_t tn__log_batch_take_dropped(void);

/* A flush that takes no lock, for a signal handler or a fatal error. */
void tn__log_batch_rescue(void);

#endif
