/* Lines of a log: see messages.h. The time of day is only printed. Nothing is computed from it. */
#define _GNU_SOURCE
#include "node/flags/messages.h"

#include <poll.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "common/base/ascii.h"
#include "common/base/text_append.h"
#include "common/os/journal.h"
#include "common/os/log_batch.h"

static struct {
    FILE *out; /* NULL: not open yet */
    const char *node;
    enum tn_level level;
    bool json;
    bool is_file; /* `out` is a regular file, which always takes a line */
    const char *prefixes[TN_LEVEL_DEBUG + 1]; /* of a line, by its level */
    _Atomic uint64_t lost; /* messages left out since the last one that was written */
} messages;

void tn__messages_open(FILE *out, const char *node, enum tn_level level, bool json)
{
    messages.out = out;
    messages.node = node;
    messages.level = level;
    messages.json = json;
    struct stat status;
    messages.is_file = fstat(fileno(out), &status) == 0 && S_ISREG(status.st_mode);
    for (enum tn_level each = TN_LEVEL_ERROR; each <= TN_LEVEL_DEBUG; each++) {
        messages.prefixes[each] = tn__journal_prefix(fileno(out), each);
    }
}

static const char *const level_names[] = {"error", "error", "warning", "info", "debug"};

enum tn_level tn__messages_level(const char *name)
{
    for (enum tn_level level = TN_LEVEL_WARNING; level <= TN_LEVEL_DEBUG; level++) {
        if (strncmp(name, level_names[level], strlen(name)) == 0) { /* also "warn" */
            return level;
        }
    }
    return TN_LEVEL_ERROR; /* also "panic" and "fatal", etcd's levels above it */
}

/* Text of other programs reaches the log: control characters must not reach the terminal, nor break
 * a line of JSON, which needs its escapes too. */
static void add_escaped(struct tn__text *line, const char *text, bool json)
{
    char *at = line->bytes + line->length;
    /* An escape must not be cut in two: stop where one might not fit. */
    const char *end = line->bytes + line->size - 2;
    if (!json && at < end) {
        size_t printable = tn__ascii_length(text, strnlen(text, (size_t)(end - at)));
        at = mempcpy(at, text, printable);
        text += printable;
    }
    for (; *text != '\0' && at < end; text++) {
        unsigned char c = (unsigned char)*text;
        if (json && (c == '"' || c == '\\')) {
            *at++ = '\\';
        }
        *at++ = c < 0x20 || c == 0x7f ? '?' : *text;
    }
    *at = '\0';
    line->length = (size_t)(at - line->bytes);
}

/* The time of day in UTC, as in RFC 3339, with milliseconds. Each lock writes two lines, so a
 * thread formats each second only once. */
static void add_time(struct tn__text *line)
{
    static _Thread_local time_t second;
    static _Thread_local char second_text[32];
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (now.tv_sec != second || second_text[0] == '\0') {
        struct tm parts;
        gmtime_r(&now.tv_sec, &parts);
        (void)strftime(second_text, sizeof(second_text), "%Y-%m-%dT%H:%M:%S.", &parts);
        second = now.tv_sec;
    }
    tn__text_append(line, second_text);
    tn__text_append_digits(line, (uint64_t)now.tv_nsec / 1000000, 10, 3);
    tn__text_append(line, "Z");
}

/* Does the kernel take a line at once? A pipe that can be written to has room for 4096 bytes. */
static bool takes_line(FILE *out)
{
    struct pollfd file = {.fd = fileno(out), .events = POLLOUT};
    return messages.is_file || file.fd < 0 || poll(&file, 1, 0) != 0;
}

static void write_line(enum tn_level level, const char *text, bool defers)
{
    static const char padding[] = "        "; /* as wide as "warning" and a space */
    char bytes[2048];
    struct tn__text line;
    tn__text_init(&line, bytes, sizeof(bytes) - 4); /* room for the end, whatever was cut */
    tn__text_append(&line, messages.prefixes[level]);
    tn__text_append(&line, messages.json ? "{\"time\":\"" : "");
    add_time(&line);
    tn__text_append(&line, messages.json ? "\",\"level\":\"" : " ");
    tn__text_append(&line, level_names[level]);
    tn__text_append(&line, messages.json ? "\",\"node\":\"" : &padding[strlen(level_names[level])]);
    tn__text_append(&line, messages.node);
    tn__text_append(&line, messages.json ? "\",\"message\":\"" : ": ");
    add_escaped(&line, text, messages.json);
    memcpy(bytes + line.length, messages.json ? "\"}\n" : "\n", messages.json ? 4 : 2);
    if (defers) {
        tn__log_batch_add(bytes);
        return;
    }
    /* A log that fails (its reader has ended, the disk is full) is no reason to stop. */
    fputs(bytes, messages.out);
    fflush(messages.out);
}

void tn__message_text(enum tn_level level, const char *text, void *data)
{
    (void)data;
    if (level > messages.level) {
        return;
    }
    messages.lost += tn__log_batch_take_dropped();
    if (messages.lost == 0 && tn__log_batch_defers()) {
        write_line(level, text, true);
        return;
    }
    tn__log_batch_flush();
    if (!takes_line(messages.out)) {
        messages.lost += 1;
        return;
    }
    uint64_t lost = atomic_exchange(&messages.lost, 0);
    if (lost > 0) {
        char gap[96];
        snprintf(gap, sizeof(gap),
                 "%llu messages are missing here, because standard error was not read",
                 (unsigned long long)lost);
        write_line(TN_LEVEL_WARNING, gap, false);
    }
    write_line(level, text, false);
}

void tn__message(enum tn_level level, const char *format, ...)
{
    char text[1536];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    tn__message_text(level, text, NULL);
}

/* The length of the name of a field at `at`; 0: there is none. */
static size_t field_length(const char *at)
{
    size_t length = strspn(at, "abcdefghijklmnopqrstuvwxyz_");
    return memchr(at, '_', length) != NULL ? length : 0;
}

void tn__message_keep_flags(char *text)
{
    char *to = text;
    for (const char *at = text; *at != '\0';) {
        size_t field = field_length(at);
        size_t alone = strncmp(at, " (", 2) == 0 ? field_length(at + 2) : 0;
        const char *end = field > 0 && strncmp(at + field, " (--", 4) == 0 ? strchr(at, ')') : NULL;
        if (end != NULL) {
            const char *flags = at + field + 2;
            memmove(to, flags, (size_t)(end - flags));
            to += end - flags;
            at = end + 1;
        } else if (alone > 0 && at[2 + alone] == ')') {
            at += alone + 3;
        } else {
            *to++ = *at++;
        }
    }
    *to = '\0';
}
