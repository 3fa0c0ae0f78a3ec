/* Passwords on a program's own command line, which each user of the machine can read in ps(1).
 *
 * These functions overwrite them in main()'s argv. A program that needs the password makes a copy
 * first. Children of a later fork() inherit the overwritten words. */
#ifndef TN_CMD_CMD_PASSWORDS_H
#define TN_CMD_CMD_PASSWORDS_H

/* Overwrite what follows the first colon of NAME:PASSWORD. */
void tn__passwords_hide_login(char *text);

/* Overwrite the whole text. */
void tn__passwords_hide(char *text);

/* Call `hide` for each value of the option `name`, in each spelling of flags.h. That includes the
 * words after `--`, because the command to run may be this program again. */
void tn__passwords_hide_option(char *const *argv, const char *name, void (*hide)(char *text));

#endif
