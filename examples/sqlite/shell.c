#define _GNU_SOURCE
#include "shell.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lexer.h"

struct shell {
    struct client *client;
    char *text;             /* the input that is not executed yet, with a terminating zero */
    size_t length;          /* of the text */
    size_t complete;        /* the length of the whole statements at its start */
    size_t scanned;         /* the lexer's offset in the statement after these */
    bool is_in_transaction; /* the whole statements leave a BEGIN open */
    bool has_write;         /* one of them is known to write, so no read needs to be tried */
    bool has_failed;
};

static bool append(struct shell *shell, const char *line, size_t length)
{
    char *text = realloc(shell->text, shell->length + length + 1);
    if (text == NULL) {
        return false;
    }
    memcpy(text + shell->length, line, length + 1);
    shell->text = text;
    shell->length += length;
    return true;
}

static void find_statements(struct shell *shell)
{
    for (;;) {
        char *statement = shell->text + shell->complete;
        size_t length = lexer_statement_length(statement, &shell->scanned);
        if (length == 0) {
            return;
        }
        enum statement_kind kind = lexer_kind(statement);
        if (kind == STATEMENT_BEGIN) {
            shell->is_in_transaction = true;
        } else if (kind == STATEMENT_COMMIT || kind == STATEMENT_ROLLBACK) {
            shell->is_in_transaction = false;
        } else if (kind == STATEMENT_WRITE) {
            shell->has_write = true;
        }
        shell->complete += length;
        shell->scanned = 0;
    }
}

/* Execute the first `length` bytes of the text as one request, and remove them. */
static void submit(struct shell *shell, size_t length)
{
    char next = shell->text[length];
    shell->text[length] = '\0';
    bool is_done = shell->has_write ? client_write(shell->client, shell->text)
                                    : client_query(shell->client, shell->text);
    shell->has_failed |= !is_done;
    shell->text[length] = next;

    shell->length -= length;
    memmove(shell->text, shell->text + length, shell->length + 1);
    shell->complete = 0;
    shell->has_write = false;
}

static bool has_statement(const struct shell *shell)
{
    return shell->text != NULL && lexer_kind(shell->text + shell->complete) != STATEMENT_NONE;
}

static bool is_between_statements(const struct shell *shell)
{
    bool is_in_token = shell->complete + shell->scanned < shell->length;
    return !is_in_token && !has_statement(shell);
}

static bool run_command(struct shell *shell, char *line)
{
    const char *backup = ".backup ";
    if (strncmp(line, backup, strlen(backup)) != 0) {
        return client_refuse("the only command is .backup FILE");
    }
    if (shell->is_in_transaction) {
        return client_refuse(".backup within a transaction");
    }
    line[strcspn(line, "\r\n")] = '\0';
    return client_backup(shell->client, line + strlen(backup));
}

/* Returns false if the line is lost. The shell must then end: the SQL would mean something else. */
static bool handle_line(struct shell *shell, char *line, size_t length)
{
    if (strlen(line) != length) {
        return client_refuse("the input has a zero byte: the rest is not executed");
    }
    if (line[0] == '.' && is_between_statements(shell)) {
        shell->has_failed |= !run_command(shell, line);
        return true;
    }
    if (!append(shell, line, length)) {
        return client_refuse("out of memory: the rest is not executed");
    }
    find_statements(shell);
    if (shell->complete > 0 && !shell->is_in_transaction) {
        submit(shell, shell->complete);
    }
    return true;
}

/* Returns true if the whole input was read. */
static bool read_lines(struct shell *shell)
{
    char *line = NULL;
    size_t capacity = 0;
    ssize_t length = getline(&line, &capacity, stdin);
    while (length > 0 && handle_line(shell, line, (size_t)length)) {
        fflush(stdout);
        length = getline(&line, &capacity, stdin);
    }
    free(line);
    if (length < 0 && !feof(stdin)) {
        return client_refuse("the input can't be read");
    }
    return length < 0;
}

bool shell_run(struct client *client)
{
    struct shell shell = {.client = client};
    bool is_read = read_lines(&shell);
    if (is_read && (shell.is_in_transaction || has_statement(&shell))) {
        submit(&shell, shell.length);
    }
    free(shell.text);
    if (fflush(stdout) != 0 || ferror(stdout)) {
        fputs("sqlite: the output can't be written\n", stderr);
        return false;
    }
    return is_read && !shell.has_failed;
}
