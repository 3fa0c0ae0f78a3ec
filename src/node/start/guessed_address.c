/* See guessed_address.h. */
#include "node/start/guessed_address.h"

#include <string.h>

#include <tenure/error.h>

#include "common/base/text.h"
#include "paxos/disk/small_file.h"

#define GUESS_FILE_BYTES_MAX ((size_t)2 * (TN_ADDRESS_BYTES_MAX + 1))

/* Of a list of addresses, the cluster at first stores only the first one. */
static bool is_stored_as(const char *guess, const char *stored)
{
    size_t length = strlen(stored);
    return length <= strlen(guess) && memcmp(guess, stored, length) == 0 &&
           (guess[length] == '\0' || guess[length] == ',');
}

bool tn__guess_replaces(const struct tn__guessed_address *known, const char *stored)
{
    return stored[0] == '\0' || is_stored_as(known->last, stored) ||
           is_stored_as(known->replaces, stored);
}

struct tn__guessed_address tn__guess_next(const struct tn__guessed_address *known,
                                          const char *stored, const char *guess)
{
    struct tn__guessed_address next = {0};
    const char *last = guess[0] != '\0' ? guess : known->last;
    memcpy(next.last, last, strlen(last));
    if (guess[0] != '\0' && tn__guess_replaces(known, stored) && !is_stored_as(guess, stored)) {
        memcpy(next.replaces, stored, strlen(stored));
    }
    return next;
}

/* Copy the line at `*text`, and advance past it. A line that is too long is left out. */
static void take_guess_line(const char **text, char line[TN_ADDRESS_BYTES_MAX + 1])
{
    size_t length = strcspn(*text, "\r\n");
    memcpy(line, *text, length <= TN_ADDRESS_BYTES_MAX ? length : 0);
    *text += strcspn(*text, "\n");
    *text += **text != '\0' ? 1 : 0;
}

int tn__guess_read(const struct tn__files *files, tn__file directory,
                   struct tn__guessed_address *known)
{
    const struct tn__file_operations *operations = files->operations;
    char text[GUESS_FILE_BYTES_MAX + 1] = "";
    uint64_t bytes = 0;
    tn__file file;
    *known = (struct tn__guessed_address){0};
    int error = operations->open(files->context, directory, TN_GUESS_FILE, TN_FILE_READ, &file);
    if (error != TN_OK) {
        return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
    }
    error = operations->size(files->context, file, &bytes);
    if (error == TN_OK && bytes <= GUESS_FILE_BYTES_MAX) {
        error = tn__file_read_all(files, file, 0, text, (size_t)bytes);
    }
    operations->close(files->context, file);
    const char *at = error == TN_OK ? text : "";
    take_guess_line(&at, known->last);
    take_guess_line(&at, known->replaces);
    return error == TN_ERROR_IO || error == TN_ERROR_DAMAGED ? TN_OK : error;
}

int tn__guess_write(const struct tn__files *files, tn__file directory,
                    const struct tn__guessed_address *known)
{
    char bytes[GUESS_FILE_BYTES_MAX + 1];
    struct tn__text text;
    tn__text_init(&text, bytes, sizeof(bytes));
    tn__text_add(&text, "%s\n%s%s", known->last, known->replaces,
                 known->replaces[0] != '\0' ? "\n" : "");
    return tn__small_file_write(files, directory, TN_GUESS_FILE, bytes, text.length);
}
