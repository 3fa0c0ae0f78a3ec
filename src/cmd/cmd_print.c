/* Printing text that others have chosen: see cmd_print.h. */
#define _GNU_SOURCE
#include "cmd/cmd_print.h"

#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/plain.h"

/* The longest visible form of a character: <U+10FFFF>. */
#define SHOWN_BYTES_MAX 10U
#define UTF8_BYTES_MAX 4U

/* Beside what is hidden everywhere: a blank pattern of Braille, no characters, and those without an
 * agreed shape. */
static bool is_hidden(uint32_t character)
{
    return tn__plain_is_hidden(character) || character == 0x2800 ||
           (character >= 0xFFFE && character <= 0xFFFF) || character >= 0xF0000;
}

/* Write one character in its visible form to `out`, which has room for SHOWN_BYTES_MAX and a
 * terminator. Returns how many bytes of `text` it took. */
static size_t show(const char *text, char *out, size_t room)
{
    uint32_t character = 0;
    size_t length = tn__plain_decode(text, strnlen(text, UTF8_BYTES_MAX), &character);
    if (length == 0) {
        snprintf(out, room, "<%02X>", (unsigned char)text[0]);
        return 1;
    }
    if (is_hidden(character)) {
        snprintf(out, room, "<U+%04X>", character);
    } else {
        memcpy(out, text, length);
        out[length] = '\0';
    }
    return length;
}

void tn__cmd_visible(char *out, size_t size, const char *text)
{
    size_t at = 0;
    char shown[16];
    while (*text != '\0') {
        if (*text >= ' ' && *text <= '~' && at + 1 < size) {
            out[at++] = *text++;
            continue;
        }
        text += show(text, shown, sizeof(shown));
        size_t length = strlen(shown);
        if (at + length >= size) {
            break;
        }
        memcpy(out + at, shown, length);
        at += length;
    }
    if (size > 0) {
        out[at] = '\0';
    }
}

void tn__cmd_print(FILE *out, const char *format, ...)
{
    char *text = NULL;
    va_list arguments;
    va_start(arguments, format);
    int length = vasprintf(&text, format, arguments);
    va_end(arguments);
    char *line = length < 0 ? NULL : malloc((size_t)length * SHOWN_BYTES_MAX + 1);
    if (line == NULL) {
        fputs("out of memory\n", out);
        free(length < 0 ? NULL : text);
        return;
    }
    char *end = line;
    for (const char *at = text; *at != '\0';) {
        if (*at == '\n') {
            *end++ = *at++;
        } else {
            at += show(at, end, SHOWN_BYTES_MAX + 1);
            end += strlen(end);
        }
    }
    (void)fwrite(line, 1, (size_t)(end - line), out);
    free(line);
    free(text);
}
