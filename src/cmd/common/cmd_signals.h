/* Signals sent to `tenure`: one handler with one state, from the first line of main() on.
 *
 *   EXIT     the signal ends the program, as if there were no handler.
 *   NOTE     the handler notes the number and makes a descriptor readable. Every wait of the
 *            program polls that descriptor, so the program ends in order.
 *   FORWARD  a command runs: the handler passes every signal on to it. A command that shares this
 *            program's process group gets the terminal's signals directly, so these are left out.
 *
 *   open() -> EXIT -- note() --> NOTE -- hold(), go_on(guard) --> FORWARD -- note() --> NOTE
 *
 * A handler is needed even for the default action, because the kernel drops signals that the first
 * process of a container has no handler for.
 *
 * Invariants
 *   1  No signal is lost between two states: hold() blocks signals, the caller looks at noted() and
 *      starts the command, and go_on() lets them through in the next state.
 *   2  A signal that was ignored when the program started stays ignored (nohup).
 *   3  Other threads of the program block all signals, so that hold() holds for them too. */
#ifndef TN_CMD_CMD_SIGNALS_H
#define TN_CMD_CMD_SIGNALS_H

#include <tenure/client.h>

#include "cmd/common/cmd_guard.h"

/* Install the handler. The state is EXIT. */
void tn__signals_open(void);

/* Go to NOTE. Returns a descriptor that becomes readable, for good, when a signal has asked the
 * program to end; -1 if there is none, and errno says why. */
int tn__signals_note(void);

/* The number of the signal that asked the program to end, or 0. In FORWARD only SIGINT, SIGTERM and
 * SIGQUIT count: the others may have another meaning for the command. */
int tn__signals_noted(void);

/* Block signals until tn__signals_go_on(). */
void tn__signals_hold(void);

/* Let signals through: to the command of `guard`, or noted as before if it is NULL. The guard must
 * live until the next tn__signals_note(). */
void tn__signals_go_on(const struct tn__guard *guard);

/* In NOTE: let a signal that asks the program to end, or has done so, cancel the client's calls.
 * The client must live until this is called with NULL. */
void tn__signals_cancel(struct tn_client *client);

/* While this is on, FORWARD only notes SIGINT and SIGTERM. Turning it off passes them on. */
void tn__signals_defer(bool defers);

/* Has one of these two signals come since tn__signals_defer() was turned on? The descriptor of
 * tn__signals_note() is emptied, so that the program can wait on after another signal. */
bool tn__signals_has_deferred(void);

/* End the program by the signal's default action, so that a shell sees what ended it. */
_Noreturn void tn__signals_end_by(int number);

/* Call this last, with the exit status. If that is 130 because of Ctrl-C, the program ends by
 * SIGINT. A shell shows 130 for both, but bash ends its script or loop only after the signal. The
 * leader of a session has no shell above it, and returns. */
void tn__signals_repeat_ctrl_c(int status);

#endif
