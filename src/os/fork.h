/* Descriptors that a child of fork() must not keep: the lock of a data directory, and listening
 * sockets. A child that starts no program would keep them in use after its parent has closed the
 * node or has died, and the member could not start again.
 *
 * A handler of pthread_atfork() closes them in the child, and fork() returns to the parent when
 * that is done. Each entry has the inode of its file. So a descriptor needs no removal when it is
 * closed: the handler leaves another file of the same number open. */
#ifndef TN_OS_FORK_H
#define TN_OS_FORK_H

/* Close `file` in each later child of fork() [any thread]. Errors: TN_ERROR_NO_MEMORY. */
int tn__fork_close_in_child(int file);

#endif
