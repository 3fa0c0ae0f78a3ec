/* Prints text tables. At a terminal, a table is fitted to the width: first optional columns are
 * hidden, and then the widest cells are wrapped. In a pipe or a file, each row is one line.
 *
 * Cells may have any text: see cmd_print.h. */
#ifndef TN_CMD_CMD_TABLE_H
#define TN_CMD_CMD_TABLE_H

#include <stdint.h>
#include <stdio.h>

#define TN_TABLE_COLUMNS_MAX 10U

struct tn__column {
    const char *title; /* NULL ends the columns */
    /* The minimum width in piped output, in bytes. One space follows. Scripts may rely on these
     * fixed widths. If the first column has 0, each column is as wide as its widest cell. */
    uint8_t piped_bytes;
    uint8_t more_blanks; /* further spaces after the column, in piped output */
    bool is_number;      /* aligned to the right */
    bool is_optional;    /* may be hidden; the last such column is hidden first */
};

struct tn__table {
    const struct tn__column *columns;
    uint32_t columns_count;
    char **cells; /* row by row, the titles first */
    size_t cells_count;
    size_t cells_max;
};

void tn__table_init(struct tn__table *table, const struct tn__column *columns);

/* Add the next cell. Without memory, the program ends with a message. */
__attribute__((format(printf, 2, 3))) void tn__table_add(struct tn__table *table,
                                                         const char *format, ...);

/* Append text to the last cell. If `table` is NULL, print the text to standard output instead. */
__attribute__((format(printf, 2, 3))) void tn__table_append(struct tn__table *table,
                                                            const char *format, ...);

/* Get the size of the terminal on standard output. If that is not a terminal, return false and set
 * both to 0. */
bool tn__terminal_size(uint32_t *width, uint32_t *height);

/* Print the table in lines of at most `width` characters, and free it. `width` 0: no limit. */
void tn__table_write(struct tn__table *table, FILE *out, uint32_t width);

/* tn__table_write() to standard output, with the terminal's width. */
void tn__table_print(struct tn__table *table);

#endif
