/* --help, written from the table of options. */
#ifndef TN_FLAGS_FLAGS_HELP_H
#define TN_FLAGS_FLAGS_HELP_H

#include <stdio.h>

#include "node/flags/flags.h"

/* Print the help of the program, or of one of its commands (may be NULL). */
void tn__flags_help(FILE *out, const struct tn__flags_program *program,
                    const struct tn__flags_command *command);

/* Print only the list of options, and how the environment sets them. */
void tn__flags_help_options(FILE *out, const struct tn__flags_program *program,
                            const struct tn__flags_command *command);

/* Print --help-all: the help with the rare options, and with those of the other program. */
void tn__flags_help_all(FILE *out, const struct tn__flags_program *program);

#endif
