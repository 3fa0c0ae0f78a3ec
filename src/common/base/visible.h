/* Text that others have chosen, in a form that is safe to show to people. Pure.
 *
 * Names, labels and keys may contain characters that end a line, command a terminal, reverse the
 * order of what is shown, or are invisible. These are shown by their number instead: <U+009B>. A
 * byte that is not UTF-8 is shown as <9B>. A text in this form is its own visible form. */
#ifndef TN_BASE_VISIBLE_H
#define TN_BASE_VISIBLE_H

#include <stddef.h>

/* The longest visible form of a character: <U+10FFFF>. */
#define TN_VISIBLE_BYTES_MAX 10U

/* Write the first character of a text that is not empty. Returns how many bytes of it were read. */
size_t tn__visible_character(const char *text, char out[TN_VISIBLE_BYTES_MAX + 1]);

/* Copy a text. The result is cut to `size` bytes, terminator included, at a character. */
void tn__visible_copy(char *out, size_t size, const char *text);

#endif
