/*
 * tenured as process 1 of a container.
 *
 * When process 1 ends, the kernel kills all other processes of its namespace. The reporter process
 * (node/runtime/reporter.h), which tells the peers of a crash, must outlive the server, so the
 * server must not be process 1.
 */
#ifndef TN_CMD_DAEMON_INIT_H
#define TN_CMD_DAEMON_INIT_H

/*
 * A process that is not process 1 returns at once. Process 1 forks, and only its child returns.
 *
 * Process 1 passes SIGTERM, SIGINT and SIGHUP on to the child, and reaps orphans. After the child
 * has ended, process 1 waits for the crash reporter process. Then it exits with the child's status,
 * or with 128 plus the number of the signal that ended the child.
 *
 * Call it before any thread is started. If the fork fails, process 1 logs a warning and returns.
 */
void tn__daemon_leave_process_one(void);

#endif
