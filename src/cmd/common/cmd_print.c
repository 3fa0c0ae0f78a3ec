/* Printing text that others have chosen: see cmd_print.h. */
#define _GNU_SOURCE
#include "cmd/common/cmd_print.h"

#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/visible.h"

#define UTF8_BYTES_MAX 4U

void tn__cmd_visible(char *out, size_t size, const char *text)
{
    tn__visible_copy(out, size, text);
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
            char shown[TN_VISIBLE_BYTES_MAX + 1];
            memcpy(character, bytes + at,
                   count - at < UTF8_BYTES_MAX ? count - at : UTF8_BYTES_MAX);
            length = tn__visible_character(character, shown);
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

/* The text with a blank for each line end of the format. So the line ends that remain are those of
 * the arguments. NULL: out of memory. */
static char *format_in_one_line(const char *format, va_list arguments)
{
    char *text = NULL;
    char *flat = strdup(format);
    for (char *end = flat; end != NULL && (end = strchr(end, '\n')) != NULL;) {
        *end = ' ';
    }
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral" /* it has the conversions of `format` */
    int length = flat != NULL ? vasprintf(&text, flat, arguments) : -1;
#pragma GCC diagnostic pop
    free(flat);
    return length < 0 ? NULL : text;
}

void tn__cmd_print_list(FILE *out, const char *format, va_list arguments)
{
    va_list again;
    va_copy(again, arguments);
    char *flat = format_in_one_line(format, again);
    va_end(again);
    char *text = NULL;
    int length = flat != NULL ? vasprintf(&text, format, arguments) : -1;
    char *line = length < 0 ? NULL : malloc((size_t)length * TN_VISIBLE_BYTES_MAX + 1);
    char *end = line;
    for (size_t at = 0; line != NULL && text[at] != '\0';) {
        if (text[at] != flat[at] || (text[at] >= ' ' && text[at] <= '~')) {
            *end++ = text[at++];
        } else {
            at += tn__visible_character(text + at, end);
            end += strlen(end);
        }
    }
    if (line != NULL) {
        (void)fwrite(line, 1, (size_t)(end - line), out);
    } else {
        fputs("out of memory\n", out);
    }
    free(line);
    free(length < 0 ? NULL : text);
    free(flat);
}
