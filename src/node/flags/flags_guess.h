/* The command or option that a user may have meant by an unknown word. */
#ifndef TN_FLAGS_FLAGS_GUESS_H
#define TN_FLAGS_FLAGS_GUESS_H

#include "node/flags/flags.h"

/* The text ". Did you mean NAME?", to append to an error message. Empty if no name is similar. */
struct tn__flags_guess {
    char text[128];
};

struct tn__flags_guess tn__flags_guess_command(const struct tn__flags_program *program,
                                               const char *word);

/*
 * Suggest an option for the unknown `word`, which is given without its leading dashes. If `command`
 * is not NULL, only that command's options are considered.
 */
struct tn__flags_guess tn__flags_guess_option(const struct tn__flags_program *program,
                                              const struct tn__flags_command *command,
                                              const char *word);

/* The option whose name is nearest to `variable`, which is the name of an environment variable
 * without the program's prefix. NULL: it `must_be_similar`, and none is. */
const struct tn__flag *tn__flags_nearest_option(const struct tn__flags_program *program,
                                                const char *variable, bool must_be_similar);

#endif
