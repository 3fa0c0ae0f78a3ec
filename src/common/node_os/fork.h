/* Descriptors that a child of fork() must not keep: the lock of a data directory, and listening
 * sockets. A child that does not call exec() would keep them in use after its parent has closed the
 * node or has died, and the member could not start again.
 *
 * A pthread_atfork() handler closes them in the child, and fork() returns to the parent when that
 * is done. Each descriptor is registered with its file's inode, and the handler closes it only if
 * the inode still matches. So the caller need not unregister a descriptor that it closes: if
 * another file reuses the number, the handler leaves that file open. */
#ifndef TN_OS_FORK_H
#define TN_OS_FORK_H

/* Close `file` in each later child of fork(). Any thread may call this function. Errors:
 * TN_ERROR_NO_MEMORY. */
int tn__fork_close_in_child(int file);

#endif
