/* Text that shows what it is: UTF-8 without characters that command a terminal or can't be seen.
 *
 * Names and labels come from clients, and people read them in terminals and logs. Refused in what
 * clients send, and escaped in what is shown all the same, are:
 *   - control characters, U+0000 to U+001F and U+007F to U+009F;
 *   - line and paragraph separators, and what changes the direction of writing;
 *   - every other character that Unicode lets programs leave out when they show a text
 *     (Default_Ignorable_Code_Point): with them two names could look the same.
 * Pure. */
#ifndef TN_BASE_PLAIN_H
#define TN_BASE_PLAIN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

bool tn__plain(const char *bytes, size_t length);

/* The length of the UTF-8 character at the front of `length` bytes, at least one, and the character
 * itself; 0: there is none. */
size_t tn__plain_decode(const char *bytes, size_t length, uint32_t *character);

/* Is the string valid UTF-8? It need not be plain. */
bool tn__is_utf8(const char *text);

/* Is it one that commands a terminal or can't be seen? */
bool tn__plain_is_hidden(uint32_t character);

/* Write the bytes with each that is not plain as %XX. Never more than `size` bytes, the terminator
 * included; what does not fit is left out. Returns the length. Three times as many bytes always
 * suffice, and one for the terminator. */
size_t tn__plain_escape(const char *bytes, size_t length, char *text, size_t size);

#endif
