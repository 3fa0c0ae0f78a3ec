#define _GNU_SOURCE
#include "shell.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "lexer.h"
#include "refusals.h"

struct shell {
    struct client *client;
    char *text;             /* the input that is not executed yet, with a terminating zero */
    size_t length;          /* of the text */
    size_t complete;        /* the length of the whole statements at its start */
    size_t scanned;         /* the lexer's offset in the statement after these */
    bool is_in_transaction; /* the whole statements leave a BEGIN open */
    bool has_write;         /* one of them is known to write, so no read needs to be tried */
    bool is_refused;        /* one of them is refused, so none is executed */
    bool is_terminal;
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

static void print_refusal(const struct shell *shell, const char *statement, const char *advice)
{
    char quoted[256];
    sqlite3_snprintf(sizeof(quoted), quoted, "%!.60s", statement); /* 60 characters of UTF-8 */
    quoted[strcspn(quoted, ";")] = '\0';
    for (char *end = strpbrk(quoted, "\r\n"); end != NULL; end = strpbrk(end, "\r\n")) {
        *end = ' ';
    }
    const char *effect = "";
    if (shell->is_in_transaction) {
        effect = "The open transaction has failed: none of it is executed. ";
    } else if (shell->complete > 0) {
        effect = "Nothing that ends on this line is executed. ";
    }
    client_refuse("\"%s\" is not supported. %s. %s%s, because the rest may rely on this statement",
                  quoted, advice, effect,
                  shell->is_terminal ? "A script would end here" : "The script ends here");
}

/* Refuse the statement if later ones may rely on it. Returns false if the shell must end. */
static bool check_statement(struct shell *shell, const char *sql)
{
    const char *advice = refusals_advice(sql);
    if (advice == NULL) {
        return true;
    }
    print_refusal(shell, lexer_skip_empty(sql), advice);
    shell->is_refused = true;
    shell->has_failed = true;
    return shell->is_terminal;
}

/* Returns false if the shell must end. */
static bool find_statements(struct shell *shell)
{
    for (;;) {
        char *statement = shell->text + shell->complete;
        size_t length = lexer_statement_length(statement, &shell->scanned);
        if (length == 0) {
            return true;
        }
        if (!check_statement(shell, statement)) {
            return false;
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

/* Execute the first `length` bytes of the text as one request, unless refused. Remove them. */
static void submit(struct shell *shell, size_t length)
{
    char next = shell->text[length];
    shell->text[length] = '\0';
    if (!shell->is_refused) {
        bool is_done = shell->has_write ? client_write(shell->client, shell->text)
                                        : client_query(shell->client, shell->text);
        shell->has_failed |= !is_done;
    }
    shell->text[length] = next;

    shell->length -= length;
    memmove(shell->text, shell->text + length, shell->length + 1);
    shell->complete = 0;
    shell->has_write = false;
    shell->is_refused = false;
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

static char *trim(char *text)
{
    size_t length = strlen(text);
    while (length > 0 && isspace((unsigned char)text[length - 1])) {
        text[--length] = '\0';
    }
    return text + strspn(text, " \t");
}

/* Return the file that sqlite3 would write for this argument, or NULL if it needs more than the
 * removal of quotes: sqlite3 also accepts a database, options and backslash escapes. */
static char *parse_file(char *argument)
{
    char quote = argument[0];
    if (quote != '\'' && quote != '"') {
        bool is_file =
            quote != '\0' && quote != '-' && sqlite3_strglob("main[ \t]*", argument) != 0;
        return is_file ? argument : NULL;
    }
    char *file = argument + 1;
    size_t length = strcspn(file, quote == '"' ? "\"\\" : "'");
    if (length == 0 || file[length] != quote || file[length + 1] != '\0') {
        return NULL;
    }
    file[length] = '\0';
    return file;
}

static bool run_command(struct shell *shell, char *line)
{
    const char *backup = ".backup";
    size_t length = strcspn(line, " \t");
    if (length != strlen(backup) || strncmp(line, backup, length) != 0) {
        return client_refuse("\"%s\" is not supported: the only command is .backup FILE. The table "
                             "sqlite_schema has the schema, and sqlite --import loads a database",
                             line);
    }
    if (shell->is_in_transaction) {
        return client_refuse(".backup within a transaction: put it after the COMMIT");
    }
    const char *file = parse_file(trim(line + length));
    if (file == NULL) {
        return client_refuse("\"%s\" is not supported: write .backup 'FILE'", line);
    }
    return client_backup(shell->client, file);
}

/* Returns false if the shell must end, because the rest of the SQL would mean something else. */
static bool handle_line(struct shell *shell, char *line, size_t length)
{
    if (strlen(line) != length) {
        return client_refuse("the input has a zero byte: the rest is not executed");
    }
    if (line[0] == '.' && is_between_statements(shell)) {
        shell->has_failed |= !run_command(shell, trim(line));
        return true;
    }
    if (!append(shell, line, length)) {
        return client_refuse("out of memory: the rest is not executed");
    }
    bool is_in_failed_transaction = shell->is_refused;
    if (!find_statements(shell)) {
        return false;
    }
    if (shell->complete > 0 && !shell->is_in_transaction) {
        if (is_in_failed_transaction) {
            client_refuse("the transaction has failed: nothing is changed");
        }
        submit(shell, shell->complete);
    }
    return true;
}

/* Returns true if the whole input was read, or the program stops. */
static bool read_lines(struct shell *shell, const volatile sig_atomic_t *stopping)
{
    char *line = NULL;
    size_t capacity = 0;
    ssize_t length = getline(&line, &capacity, stdin);
    while (length > 0 && !*stopping && handle_line(shell, line, (size_t)length)) {
        fflush(stdout);
        length = getline(&line, &capacity, stdin);
    }
    free(line);
    if (length < 0 && !feof(stdin)) {
        return client_refuse("the input can't be read");
    }
    return length < 0 || *stopping;
}

bool shell_run(struct client *client, const volatile sig_atomic_t *stopping)
{
    struct shell shell = {.client = client, .is_terminal = isatty(STDIN_FILENO)};
    bool is_read = read_lines(&shell, stopping);
    if (is_read && !*stopping && (shell.is_in_transaction || has_statement(&shell))) {
        check_statement(&shell, shell.text + shell.complete); /* it needs no semicolon */
        submit(&shell, shell.length);
    }
    free(shell.text);
    if (fflush(stdout) != 0 || ferror(stdout)) {
        fputs("sqlite: the output can't be written\n", stderr);
        return false;
    }
    return is_read && !shell.has_failed;
}
