/*
 * Legacy commands, options and variables of release c710730, for the scripts that use them.
 *
 * A command line that is valid in the current syntax keeps that meaning. Only one that the current
 * option table rejects is parsed again, with the table of a legacy command.
 */
#ifndef TN_CMD_TOOL_FORMER_H
#define TN_CMD_TOOL_FORMER_H

#include "cmd/tenure/tool.h"

/* The option table of one legacy command. The tool's parsed options point into it. */
struct tn__former {
    const struct tn__former_command *command; /* NULL: the command line has the current syntax */
    struct tn__flags_program program;
    struct tn__flag options[TN_FLAGS_MAX];
    char **words; /* a copy of argv, because parsing reorders it */
};

/* Parse the first `known` words of the command line with the non-legacy syntax, as tn__flags_read()
 * does. If that fails and the words name a legacy command, parse all `argc` words with that
 * command's options. `known` is normally `argc`. Pass 2 if argv[1] is an unknown command. Otherwise
 * a later --help would print the help instead of the error about that command. */
enum tn__flags_outcome tn__former_read(struct tn__former *former, struct tn__flags *options,
                                       int argc, int known, char **argv);

/* The current command that replaces the parsed legacy one, and takes the same kind of argument. */
enum tn__tool_command tn__former_successor(const struct tn__former *former);

int tn__former_run(const struct tn__former *former, struct tn__tool *tool);

/* Free the copy of argv. Call this after the last use of the parsed options. */
void tn__former_close(struct tn__former *former);

#endif
