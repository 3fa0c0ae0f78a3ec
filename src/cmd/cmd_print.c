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

/* How many of the first bytes are printable ASCII. The compiler vectorises the inner loop. */
static size_t count_printable(const uint8_t *bytes, size_t count)
{
    enum { BLOCK = 32 };
    size_t at = 0;
    for (; count - at >= BLOCK; at += BLOCK) {
        uint8_t has_other = 0;
        for (size_t i = 0; i < BLOCK; i++) {
            has_other |= (uint8_t)(bytes[at + i] - ' ') > '~' - ' ';
        }
        if (has_other != 0) {
            break;
        }
    }
    while (at < count && bytes[at] >= ' ' && bytes[at] <= '~') {
        at++;
    }
    return at;
}

void tn__cmd_write_visible(FILE *out, const uint8_t *bytes, size_t count)
{
    for (size_t at = 0; at < count;) {
        size_t length = count_printable(bytes + at, count - at);
        if (length > 0) {
            (void)fwrite(bytes + at, 1, length, out);
        } else if (bytes[at] == 0) {
            length = 1;
            fputs("<U+0000>", out);
        } else {
            char character[UTF8_BYTES_MAX + 1] = "";
            char shown[SHOWN_BYTES_MAX + 1];
            memcpy(character, bytes + at,
                   count - at < UTF8_BYTES_MAX ? count - at : UTF8_BYTES_MAX);
            length = show(character, shown, sizeof(shown));
            fputs(shown, out);
        }
        at += length;
    }
}

void tn__cmd_print(FILE *out, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    tn__cmd_print_list(out, format, arguments);
    va_end(arguments);
}

void tn__cmd_print_list(FILE *out, const char *format, va_list arguments)
{
    char *text = NULL;
    int length = vasprintf(&text, format, arguments);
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
