/* What each client may do: see permissions.h. */
#define _GNU_SOURCE
#include "server/api/port/permissions.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <tenure/error.h>

#define FILE_BYTES_MAX (1 << 20)

__attribute__((format(printf, 4, 5))) static int refuse(int error, char *why, size_t why_size,
                                                        const char *format, ...)
{
    if (why != NULL && why_size > 0) {
        va_list arguments;
        va_start(arguments, format);
        vsnprintf(why, why_size, format, arguments);
        va_end(arguments);
    }
    return error;
}

/* What is wrong with one client's entry; NULL: nothing. */
static const char *fault_of(const char *client, json_t *rights)
{
    if (client[0] == '\0') {
        return "an entry needs the name in a certificate";
    }
    if (!json_is_object(rights)) {
        return "write {\"locks\": [...], \"operate\": true or false}";
    }
    const char *key;
    json_t *value;
    json_object_foreach(rights, key, value)
    {
        if (strcmp(key, "operate") == 0) {
            if (!json_is_boolean(value)) {
                return "\"operate\" must be true or false";
            }
        } else if (strcmp(key, "locks") != 0) {
            return "only \"locks\" and \"operate\" are known";
        } else if (!json_is_array(value)) {
            return "\"locks\" must be a list of prefixes of names";
        }
    }
    const json_t *locks = json_object_get(rights, "locks");
    for (size_t i = 0; i < json_array_size(locks); i++) {
        if (!json_is_string(json_array_get(locks, i))) {
            return "\"locks\" must be a list of strings";
        }
    }
    return NULL;
}

static int check(json_t *permissions, const char *file, char *why, size_t why_size)
{
    if (!json_is_object(permissions)) {
        return refuse(TN_ERROR_INVALID, why, why_size,
                      "permissions %.100s: write an object with an entry for each client", file);
    }
    const char *client;
    json_t *rights;
    json_object_foreach(permissions, client, rights)
    {
        const char *fault = fault_of(client, rights);
        if (fault != NULL) {
            return refuse(TN_ERROR_INVALID, why, why_size, "permissions %.100s: \"%.64s\": %s",
                          file, client, fault);
        }
    }
    return 0;
}

/* Open the file if it is one whose content only its owner decides. */
static int open_checked(int *opened, const char *file, char *why, size_t why_size)
{
    *opened = open(file, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* a FIFO would wait for a writer */
    struct stat about;
    if (*opened < 0 || fstat(*opened, &about) != 0) {
        return refuse(TN_ERROR_IO, why, why_size, "permissions %.100s: %s", file, strerror(errno));
    }
    if (!S_ISREG(about.st_mode) || about.st_size > FILE_BYTES_MAX) {
        return refuse(TN_ERROR_INVALID, why, why_size,
                      "permissions %.100s: it must be a regular file of at most 1 MiB", file);
    }
    if ((about.st_mode & S_IWOTH) != 0) {
        return refuse(TN_ERROR_INVALID, why, why_size,
                      "permissions %.100s: every user may change it. Give it the mode 644", file);
    }
    return 0;
}

int tn__permissions_read(json_t **permissions, const char *file, char *why, size_t why_size)
{
    *permissions = NULL;
    int opened;
    int error = open_checked(&opened, file, why, why_size);
    json_error_t fault;
    json_t *read = error == 0 ? json_loadfd(opened, JSON_REJECT_DUPLICATES, &fault) : NULL;
    if (opened >= 0) {
        close(opened);
    }
    if (error == 0 && read == NULL) {
        error = refuse(TN_ERROR_INVALID, why, why_size, "permissions %.100s, line %d: %.100s", file,
                       fault.line, fault.text);
    }
    if (error == 0) {
        error = check(read, file, why, why_size);
    }
    if (error != 0) {
        json_decref(read);
        return error;
    }
    *permissions = read;
    return 0;
}

void tn__permissions_find_wildcards(json_t *permissions,
                                    void (*warn)(void *context, const char *text), void *context)
{
    char text[512];
    const char *client;
    json_t *rights;
    json_object_foreach(permissions, client, rights)
    {
        if (strchr(client, '*') != NULL) {
            snprintf(text, sizeof(text),
                     "\"%.64s\": * is no wildcard. The entry counts only for a certificate with "
                     "exactly this name: write one entry for each client",
                     client);
            warn(context, text);
        }
        const json_t *locks = json_object_get(rights, "locks");
        for (size_t i = 0; i < json_array_size(locks); i++) {
            const char *prefix = json_string_value(json_array_get(locks, i));
            size_t before = strcspn(prefix, "*");
            if (prefix[before] != '\0') {
                snprintf(text, sizeof(text),
                         "\"%.64s\": * is no wildcard in \"%.128s\". \"locks\" lists prefixes: "
                         "write \"%.*s\" to allow %s",
                         client, prefix, before < 128 ? (int)before : 128, prefix,
                         before > 0 ? "all names that begin so"
                                    : "all locks, and writes to the key-value store");
                warn(context, text);
            }
        }
    }
}

bool tn__permissions_lock(const json_t *permissions, const char *client, const char *name,
                          size_t name_bytes)
{
    const json_t *locks = json_object_get(json_object_get(permissions, client), "locks");
    for (size_t i = 0; i < json_array_size(locks); i++) {
        const json_t *prefix = json_array_get(locks, i);
        size_t length = json_string_length(prefix);
        if (name == NULL ||
            (length <= name_bytes && memcmp(json_string_value(prefix), name, length) == 0)) {
            return true;
        }
    }
    return false;
}

bool tn__permissions_operate(const json_t *permissions, const char *client)
{
    return json_is_true(json_object_get(json_object_get(permissions, client), "operate"));
}
