/* Printing text that others have chosen: names of locks, labels, messages of a server.
 *
 * Such text may contain characters that command a terminal, reverse the order of what is shown, or
 * are invisible. All output for people goes through tn__cmd_print(), which shows these characters
 * by their number instead: <U+009B>; a byte that is not UTF-8 as <9B>. */
#ifndef TN_CMD_CMD_PRINT_H
#define TN_CMD_CMD_PRINT_H

#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>

/* Copy `text` with such characters made visible. Line ends are among them. The result is cut to
 * `size` bytes, terminator included, at a character. */
void tn__cmd_visible(char *out, size_t size, const char *text);

/* Write bytes in the same form, and a zero byte as <U+0000>. */
void tn__cmd_write_visible(FILE *out, const uint8_t *bytes, size_t count);

/* As fprintf(3). Line ends are printed as they are. A stream without a buffer gets one write, so
 * the lines of processes that share a standard error do not mix. */
__attribute__((format(printf, 2, 3))) void tn__cmd_print(FILE *out, const char *format, ...);
__attribute__((format(printf, 2, 0))) void tn__cmd_print_list(FILE *out, const char *format,
                                                              va_list arguments);

#endif
