/* See cmd_passwords.h. */
#include "cmd/common/cmd_passwords.h"

#include <string.h>

void tn__passwords_hide(char *text)
{
    memset(text, '*', strlen(text));
}

void tn__passwords_hide_login(char *text)
{
    char *colon = strchr(text, ':');
    if (colon != NULL) {
        tn__passwords_hide(colon + 1);
    }
}

void tn__passwords_hide_option(char *const *argv, const char *name, void (*hide)(char *text))
{
    size_t length = strlen(name);
    for (; *argv != NULL; argv++) {
        size_t dashes = strspn(*argv, "-");
        if (dashes == 0 || strncmp(*argv + dashes, name, length) != 0) {
            continue;
        }
        char *end = *argv + dashes + length;
        if (*end == '=') {
            hide(end + 1);
        } else if (*end == '\0' && argv[1] != NULL) {
            hide(argv[1]);
        }
    }
}
