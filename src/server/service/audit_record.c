/* See audit_record.h. Each put makes a line, so the line is written without printf(). */
#include "server/service/audit_record.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "common/base/base64.h"
#include "common/base/plain.h"

/* ---- The record ------------------------------------------------------------------------------ */

void tn__audit_begin(struct tn__audit_record *record, const char *method)
{
    memset(record, 0, offsetof(struct tn__audit_record, details));
    record->method = method;
    record->count = -1;
}

void tn__audit_add_key(struct tn__audit_record *record, const char *operation, struct tn__span key,
                       struct tn__span range_end)
{
    if (record->keys_count < TN_AUDIT_KEYS_MAX) {
        record->keys[record->keys_count] = (struct tn__audit_key){operation, key, range_end};
    }
    record->keys_count += 1;
}

void tn__audit_add_text(struct tn__audit_record *record, const char *name, struct tn__span text)
{
    tn_assert(strlen(name) <= TN_AUDIT_NAME_BYTES_MAX);
    if (record->details_count < TN_AUDIT_DETAILS_MAX) {
        record->details[record->details_count].name = name;
        record->details[record->details_count++].text = text;
    }
}

void tn__audit_add_number(struct tn__audit_record *record, const char *name, int64_t number)
{
    if (record->details_count < TN_AUDIT_DETAILS_MAX) {
        struct tn__audit_detail *detail = &record->details[record->details_count];
        snprintf(detail->digits, sizeof(detail->digits), "%lld", (long long)number);
        tn__audit_add_text(record, name, tn__span_of(detail->digits));
    }
}

void tn__audit_add_id(struct tn__audit_record *record, const char *name, uint64_t id)
{
    if (record->details_count < TN_AUDIT_DETAILS_MAX) {
        struct tn__audit_detail *detail = &record->details[record->details_count];
        snprintf(detail->digits, sizeof(detail->digits), "%llx", (unsigned long long)id);
        tn__audit_add_text(record, name, tn__span_of(detail->digits));
    }
}

/* ---- The line: each function writes at `at`, and returns the end ----------------------------- */

static inline char *line_word(char *at, const char *word)
{
    const struct tn__span bytes = tn__span_of(word);
    memcpy(at, bytes.at, bytes.count);
    return at + bytes.count;
}

/* Zeros fill the number up to `width` digits. */
static char *line_digits(char *at, uint64_t number, uint32_t width)
{
    char digits[20];
    uint32_t count = 0;
    for (; number > 0 || count < width; number /= 10) {
        digits[count++] = (char)('0' + number % 10);
    }
    while (count > 0) {
        *at++ = digits[--count];
    }
    return at;
}

/* As `tenure cert --list` shows it. */
static char *line_certificate_id(char *at, uint64_t id)
{
    for (uint32_t shift = 64; shift > 0; shift -= 4) {
        *at++ = "0123456789abcdef"[id >> (shift - 4) & 0xf];
    }
    return at;
}

static char *line_number_or_null(char *at, int64_t number, bool is_known)
{
    return is_known ? line_digits(at, (uint64_t)number, 1) : line_word(at, "null");
}

/* The days from 1970 to the first of January of a year. */
static uint64_t days_before_year(uint64_t year)
{
    const uint64_t leap_days_before_1970 = 477;
    uint64_t past = year - 1;
    return (year - 1970) * 365 + past / 4 - past / 100 + past / 400 - leap_days_before_1970;
}

/* RFC 3339, in UTC. */
static char *line_time(char *at, uint64_t time_us)
{
    uint64_t seconds = time_us / 1000000;
    uint64_t day = seconds / 86400;
    uint64_t year = 1970 + day / 366;
    while (days_before_year(year + 1) <= day) {
        year++;
    }
    day -= days_before_year(year);
    bool is_leap = days_before_year(year + 1) - days_before_year(year) == 366;
    const uint8_t lengths[] = {31, is_leap ? 29 : 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    uint32_t month = 0;
    for (; month < 11 && day >= lengths[month]; month++) {
        day -= lengths[month];
    }
    at = line_word(line_digits(at, year, 4), "-");
    at = line_word(line_digits(at, month + 1, 2), "-");
    at = line_word(line_digits(at, day + 1, 2), "T");
    at = line_word(line_digits(at, seconds / 3600 % 24, 2), ":");
    at = line_word(line_digits(at, seconds / 60 % 60, 2), ":");
    at = line_word(line_digits(at, seconds % 60, 2), ".");
    return line_word(line_digits(at, time_us % 1000000, 6), "Z");
}

/* The part of a text that a line shows. The cut does not split a character of UTF-8. */
static struct tn__span shown_part(struct tn__span text)
{
    if (text.count > TN_AUDIT_TEXT_BYTES_MAX) {
        text.count = TN_AUDIT_TEXT_BYTES_MAX;
        for (uint32_t i = 0; i < 3 && (text.at[text.count] & 0xc0) == 0x80; i++) {
            text.count -= 1;
        }
    }
    return text;
}

static bool is_shown_as_text(struct tn__span text)
{
    size_t ascii = 0;
    while (ascii < text.count && text.at[ascii] >= ' ' && text.at[ascii] <= '~') {
        ascii++;
    }
    return ascii == text.count || tn__plain((const char *)text.at + ascii, text.count - ascii);
}

/* A field with a comma after it. */
static char *line_field(char *at, const char *name, struct tn__span text)
{
    const struct tn__span shown = shown_part(text);
    at = line_word(line_word(at, "\""), name);
    if (is_shown_as_text(shown)) { /* then it has no control characters */
        at = line_word(at, "\":\"");
        for (size_t i = 0; i < shown.count; i++) {
            if (shown.at[i] == '"' || shown.at[i] == '\\') {
                *at++ = '\\';
            }
            *at++ = (char)shown.at[i];
        }
    } else {
        at = tn__base64_encode(shown.at, shown.count, line_word(at, "_base64\":\""));
    }
    at = line_word(at, "\",");
    if (shown.count < text.count) {
        at = line_word(line_word(line_word(at, "\""), name), "_bytes\":");
        at = line_word(line_digits(at, text.count, 1), ",");
    }
    return at;
}

/* End an object or a list, in place of the comma after its last item. */
static char *line_close(char *at, const char *end)
{
    return line_word(at[-1] == ',' ? at - 1 : at, end);
}

static char *line_keys(char *at, const struct tn__audit_record *record)
{
    at = line_word(at, "\"keys\":[");
    for (uint32_t i = 0; i < record->keys_count && i < TN_AUDIT_KEYS_MAX; i++) {
        const struct tn__audit_key *key = &record->keys[i];
        at = line_word(line_word(line_word(at, "{\"op\":\""), key->operation), "\",");
        at = line_field(at, "key", key->key);
        if (key->range_end.count > 0) {
            at = line_field(at, "range_end", key->range_end);
        }
        at = line_close(at, "},");
    }
    at = line_close(at, "],");
    if (record->keys_count > TN_AUDIT_KEYS_MAX) {
        at = line_word(at, "\"keys_omitted\":");
        at = line_word(line_digits(at, record->keys_count - TN_AUDIT_KEYS_MAX, 1), ",");
    }
    return at;
}

size_t tn__audit_line(const struct tn__audit_record *record, uint64_t time_us, char *line)
{
    static const char outcomes[][8] = {"unknown", "ok", "denied", "failed"};
    char *at = line_word(line_time(line_word(line, "{\"time\":\""), time_us), "\",");
    at = line_field(at, "user", record->user);
    if (record->certificate != NULL) {
        at = line_field(at, "certificate", tn__span_of(record->certificate));
    }
    if (record->certificate_id != 0) {
        at = line_word(at, "\"client_certificate_id\":\"");
        at = line_word(line_certificate_id(at, record->certificate_id), "\",");
    }
    at = line_field(at, "address", tn__span_of(record->address != NULL ? record->address : ""));
    at = line_field(at, "method", tn__span_of(record->method));
    at = line_keys(at, record);
    if (record->details_count > 0) {
        at = line_word(at, "\"details\":{");
        for (uint32_t i = 0; i < record->details_count; i++) {
            at = line_field(at, record->details[i].name, record->details[i].text);
        }
        at = line_close(at, "},");
    }
    at = line_number_or_null(line_word(at, "\"count\":"), record->count, record->count >= 0);
    at = line_word(at, ",\"revision\":");
    at = line_number_or_null(at, record->revision, record->revision > 0);
    at = line_word(line_word(line_word(at, ",\"outcome\":\""), outcomes[record->outcome]), "\",");
    if (record->error != NULL) {
        at = line_field(at, "error", tn__span_of(record->error));
    }
    size_t length = (size_t)(line_close(at, "}\n") - line);
    tn_assert(length <= TN_AUDIT_LINE_BYTES_MAX);
    return length;
}
