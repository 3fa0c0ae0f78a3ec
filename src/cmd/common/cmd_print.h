/* Printing text that others have chosen: names of locks, labels, messages of a server.
 *
 * All output for people goes through these functions, which use the form of
 * common/base/visible.h. */
#ifndef TN_CMD_CMD_PRINT_H
#define TN_CMD_CMD_PRINT_H

#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>

/* As tn__visible_copy(). */
void tn__cmd_visible(char *out, size_t size, const char *text);

/* Write bytes in the same form, and a zero byte as <U+0000>. */
void tn__cmd_write_visible(FILE *out, const uint8_t *bytes, size_t count);

/* As fprintf(3). Only the line ends of the format end a line. A stream without a buffer gets one
 * write, so the lines of processes that share a standard error do not mix. */
__attribute__((format(printf, 2, 3))) void tn__cmd_print(FILE *out, const char *format, ...);
__attribute__((format(printf, 2, 0))) void tn__cmd_print_list(FILE *out, const char *format,
                                                              va_list arguments);

#endif
