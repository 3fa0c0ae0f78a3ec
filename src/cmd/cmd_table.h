/* Tables for people. At a terminal, a table fits its width: optional columns are left out, and then
 * the widest cells go on in further lines. Elsewhere each row is one line.
 *
 * Cells may have any text: see cmd_print.h. */
#ifndef TN_CMD_CMD_TABLE_H
#define TN_CMD_CMD_TABLE_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#define TN_TABLE_COLUMNS_MAX 10U

struct tn__column {
    const char *title; /* NULL ends the columns */
    /* Scripts may rely on the columns of piped output. There this one has at least so many bytes,
     * and one blank after them. If it is 0 in the first column, all are as wide as their cells. */
    uint8_t piped_bytes;
    uint8_t more_blanks; /* after that one */
    bool is_number;      /* aligned to the right */
    bool is_optional;    /* the last one is left out first */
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

/* Lengthen the last cell. `table` NULL: print the text to standard output instead. */
__attribute__((format(printf, 2, 3))) void tn__table_append(struct tn__table *table,
                                                            const char *format, ...);

/* The size of the terminal that standard output goes to. False, and both are 0: it goes to none. */
bool tn__terminal_size(uint32_t *width, uint32_t *height);

/* Print the table in lines of at most `width` characters, and free it. 0: of any length. */
void tn__table_write(struct tn__table *table, FILE *out, uint32_t width);

/* The same to standard output. */
void tn__table_print(struct tn__table *table);

#endif
