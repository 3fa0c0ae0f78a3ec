/* See cmd_table.h. */
#define _GNU_SOURCE
#include "cmd/common/cmd_table.h"

#include <locale.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <wchar.h>

#include "common/base/assert.h"
#include "common/base/plain.h"
#include "cmd/common/cmd_print.h"

#define GAP 2U
#define NARROWEST 2U /* a column has room for one wide character */

/* An optional column is hidden only if other cells would have to wrap below this width. */
#define READABLE 32U

/* The size that is assumed for a terminal that does not report one. */
#define USUAL_WIDTH 80U
#define USUAL_HEIGHT 24U

static void *need(void *block)
{
    if (block == NULL) {
        fputs("tenure: out of memory\n", stderr);
        _exit(1);
    }
    return block;
}

/* ---- Cells ----------------------------------------------------------------------------------- */

__attribute__((format(printf, 2, 0))) static void lengthen(char **cell, const char *format,
                                                           va_list arguments)
{
    char *text = NULL;
    size_t bytes = 0;
    int length = vasprintf(&text, format, arguments);
    char *before = *cell;
    FILE *out = need(length >= 0 ? open_memstream(cell, &bytes) : NULL);
    fputs(before != NULL ? before : "", out);
    tn__cmd_write_visible(out, (const uint8_t *)text, (size_t)length);
    (void)need(fclose(out) == 0 ? *cell : NULL);
    free(before);
    free(text);
}

void tn__table_add(struct tn__table *table, const char *format, ...)
{
    if (table->cells_count == table->cells_max) {
        table->cells_max = 2 * table->cells_max + TN_TABLE_COLUMNS_MAX;
        table->cells =
            (char **)need(realloc((void *)table->cells, table->cells_max * sizeof(char *)));
    }
    char *cell = NULL;
    va_list arguments;
    va_start(arguments, format);
    lengthen(&cell, format, arguments);
    va_end(arguments);
    table->cells[table->cells_count++] = cell;
}

void tn__table_append(struct tn__table *table, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    if (table != NULL) {
        lengthen(&table->cells[table->cells_count - 1], format, arguments);
    } else {
        tn__cmd_print_list(stdout, format, arguments);
    }
    va_end(arguments);
}

void tn__table_init(struct tn__table *table, const struct tn__column *columns)
{
    *table = (struct tn__table){.columns = columns};
    for (; columns[table->columns_count].title != NULL; table->columns_count++) {
        tn__table_add(table, "%s", columns[table->columns_count].title);
    }
    tn_assert(table->columns_count > 0 && table->columns_count <= TN_TABLE_COLUMNS_MAX);
}

/* ---- Widths ---------------------------------------------------------------------------------- */

bool tn__terminal_size(uint32_t *width, uint32_t *height)
{
    struct winsize size = {0};
    bool is_terminal = ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0;
    *width = !is_terminal ? 0 : size.ws_col > 0 ? size.ws_col : USUAL_WIDTH;
    *height = !is_terminal ? 0 : size.ws_row > 0 ? size.ws_row : USUAL_HEIGHT;
    return is_terminal;
}

/* Return how many bytes of `text` fit into `most` terminal columns. `*width` gets their width. */
static size_t measure(const char *text, uint32_t most, uint32_t *width)
{
    size_t count = strlen(text);
    size_t at = 0;
    for (*width = 0; at < count;) {
        uint32_t character = 0;
        size_t length = tn__plain_decode(text + at, count - at, &character);
        int own = wcwidth((wchar_t)character);
        uint32_t places = own < 0 ? 1U : (uint32_t)own;
        tn_assert(length > 0);
        if (*width + places > most) {
            break;
        }
        *width += places;
        at += length;
    }
    return at;
}

/* The width of a line if no column is wider than `most`. A column of width 0 is hidden. */
static uint32_t width_of_line(const struct tn__table *table, const uint32_t *widths, uint32_t most)
{
    uint32_t line = 0;
    for (uint32_t i = 0; i < table->columns_count; i++) {
        line += widths[i] == 0 ? 0 : GAP + (widths[i] < most ? widths[i] : most);
    }
    return line - GAP;
}

static void choose_widths(const struct tn__table *table, uint32_t width, uint32_t *widths)
{
    for (size_t i = 0; i < table->cells_count; i++) {
        uint32_t own;
        (void)measure(table->cells[i], UINT32_MAX, &own);
        uint32_t *column = &widths[i % table->columns_count];
        *column = own > *column ? own : *column;
    }
    for (uint32_t i = table->columns_count; width > 0 && i-- > 0;) {
        if (table->columns[i].is_optional && width_of_line(table, widths, READABLE) > width) {
            widths[i] = 0;
        }
    }
    uint32_t most = width > 0 ? width : UINT32_MAX;
    while (width > 0 && most > NARROWEST && width_of_line(table, widths, most) > width) {
        most -= 1;
    }
    for (uint32_t i = 0; i < table->columns_count; i++) {
        widths[i] = widths[i] < most ? widths[i] : most;
    }
}

/* ---- Printing -------------------------------------------------------------------------------- */

/* Return how many bytes of a cell's `text` go into the next line. If possible, the line breaks
 * after a space or a slash. */
static size_t take_line(const char *text, uint32_t most, uint32_t *width)
{
    size_t bytes = measure(text, most > NARROWEST ? most : NARROWEST, width);
    for (size_t at = bytes; text[bytes] != '\0' && at > bytes / 2; at--) {
        if (text[at - 1] == ' ' || text[at - 1] == '/') {
            char *line = need(strndup(text, at));
            bytes = measure(line, most, width);
            free(line);
            break;
        }
    }
    return bytes;
}

static void write_row(const struct tn__table *table, char *const *cells, const uint32_t *widths,
                      FILE *out)
{
    const char *rests[TN_TABLE_COLUMNS_MAX];
    memcpy((void *)rests, (const void *)cells, table->columns_count * sizeof(rests[0]));
    for (bool has_more = true; has_more;) {
        uint32_t blanks = 0;
        has_more = false;
        for (uint32_t i = 0; i < table->columns_count; i++) {
            if (widths[i] == 0) {
                continue;
            }
            uint32_t own;
            size_t bytes = take_line(rests[i], widths[i], &own);
            blanks += table->columns[i].is_number ? widths[i] - own : 0;
            if (bytes > 0) {
                fprintf(out, "%*s%.*s", (int)blanks, "", (int)bytes, rests[i]);
                blanks = 0;
            }
            blanks += GAP + (table->columns[i].is_number ? 0 : widths[i] - own);
            rests[i] += bytes;
            has_more = has_more || rests[i][0] != '\0';
        }
        fputc('\n', out);
    }
}

static void write_piped_row(const struct tn__table *table, char *const *cells, FILE *out)
{
    for (uint32_t i = 0; i < table->columns_count; i++) {
        const struct tn__column *column = &table->columns[i];
        fprintf(out, "%*s%*s%c", column->is_number ? column->piped_bytes : -column->piped_bytes,
                cells[i], column->more_blanks, "", i + 1 < table->columns_count ? ' ' : '\n');
    }
}

void tn__table_write(struct tn__table *table, FILE *out, uint32_t width)
{
    uint32_t widths[TN_TABLE_COLUMNS_MAX] = {0};
    bool is_fixed = width == 0 && table->columns[0].piped_bytes > 0;
    /* If this locale is missing, each character counts as one terminal column. */
    locale_t utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
    locale_t before = uselocale(utf8);
    tn_assert(table->cells_count % table->columns_count == 0);
    choose_widths(table, width, widths);
    for (size_t i = 0; i < table->cells_count; i += table->columns_count) {
        if (is_fixed) {
            write_piped_row(table, &table->cells[i], out);
        } else {
            write_row(table, &table->cells[i], widths, out);
        }
    }
    for (size_t i = 0; i < table->cells_count; i++) {
        free(table->cells[i]);
    }
    free((void *)table->cells);
    if (utf8 != (locale_t)0) {
        (void)uselocale(before);
        freelocale(utf8);
    }
}

void tn__table_print(struct tn__table *table)
{
    uint32_t width;
    uint32_t height;
    (void)tn__terminal_size(&width, &height);
    tn__table_write(table, stdout, width);
}
