/* Whole numbers in JSON: see etcd_json_numbers.h. */
#include "api/v3/etcd_json_numbers.h"

#include <stdlib.h>
#include <string.h>

#define BEFORE "[null,\""
#define BEHIND "\"]"

/* An integer with at most this many characters always fits into jansson's json_int_t. */
#define SHORT_LENGTH_MAX 18

/* Parsing of an exponent stops at this value, which exceeds the number of digits in any request. */
#define EXPONENT_MAX 1000000000

/* ---- One number ------------------------------------------------------------------------------ */

/* The parts of a number, in JSON's grammar. */
struct number {
    const char *digits;     /* the first digit */
    const char *point;      /* just after the integer part */
    const char *digits_end; /* just after the fraction; equals `point` if there is none */
    const char *end;
    int64_t exponent;
};

static const char *skip_digits(const char *at, const char *end)
{
    while (at < end && *at >= '0' && *at <= '9') {
        at++;
    }
    return at;
}

/* Split the JSON number at `at` into its parts. False: no valid number begins there. */
static bool cut_number(const char *at, const char *end, struct number *number)
{
    *number = (struct number){.digits = at < end && *at == '-' ? at + 1 : at};
    at = number->point = skip_digits(number->digits, end);
    bool is_valid = at > number->digits && (*number->digits != '0' || at == number->digits + 1);
    if (at < end && *at == '.') {
        at = skip_digits(at + 1, end);
        is_valid = is_valid && at > number->point + 1;
    }
    number->digits_end = at;
    if (at < end && (*at == 'e' || *at == 'E')) {
        bool has_sign = at + 1 < end && (at[1] == '-' || at[1] == '+');
        int64_t sign = has_sign && at[1] == '-' ? -1 : 1;
        const char *digit = at + (has_sign ? 2 : 1);
        at = skip_digits(digit, end);
        is_valid = is_valid && at > digit;
        for (; digit < at && number->exponent < EXPONENT_MAX; digit++) {
            number->exponent = number->exponent * 10 + (*digit - '0');
        }
        number->exponent *= sign;
    }
    number->end = at;
    return is_valid;
}

static void add_digit(struct tn__json_whole *whole, uint64_t digit)
{
    whole->is_too_large |= whole->magnitude > (UINT64_MAX - digit) / 10;
    whole->magnitude = whole->magnitude * 10 + digit;
}

static const char *skip_blanks(const char *at, const char *end)
{
    while (at < end && (*at == ' ' || *at == '\t' || *at == '\r' || *at == '\n')) {
        at++;
    }
    return at;
}

/* Parse a whole number, such as 30, 30.0 or 3e1. As in etcd 3.4, whitespace may surround it. */
static bool parse_whole(const char *text, const char *end, struct tn__json_whole *whole)
{
    struct number number;
    text = skip_blanks(text, end);
    if (!cut_number(text, end, &number) || skip_blanks(number.end, end) != end) {
        return false;
    }
    whole->is_negative = number.digits != text;
    int64_t left = number.point - number.digits + number.exponent; /* digits before the point */
    for (const char *at = number.digits; at < number.digits_end; at++) {
        if (at != number.point && left-- > 0) {
            add_digit(whole, (uint64_t)(*at - '0'));
        } else if (at != number.point && *at != '0') {
            return false;
        }
    }
    for (; left > 0 && whole->magnitude > 0 && !whole->is_too_large; left--) {
        add_digit(whole, 0);
    }
    return true;
}

bool tn__etcd_json_whole(const json_t *value, struct tn__json_whole *whole)
{
    *whole = (struct tn__json_whole){0};
    if (json_is_integer(value)) {
        json_int_t integer = json_integer_value(value);
        whole->is_negative = integer < 0;
        whole->magnitude = integer < 0 ? -(uint64_t)integer : (uint64_t)integer;
        return true;
    }
    if (json_array_size(value) == 2 && json_is_null(json_array_get(value, 0))) {
        value = json_array_get(value, 1);
    }
    const char *text = json_string_value(value);
    return text != NULL && parse_whole(text, text + json_string_length(value), whole);
}

/* ---- A message ------------------------------------------------------------------------------- */

/* Return the position after a JSON string. `at` points to its opening quote. */
static const char *skip_string(const char *at, const char *end)
{
    for (at++; at < end && *at != '"'; at++) {
        at += *at == '\\' && at + 1 < end ? 1 : 0;
    }
    return at < end ? at + 1 : end;
}

static size_t append(char *to, size_t length, const char *text, size_t count)
{
    if (to != NULL) {
        memcpy(to + length, text, count);
    }
    return length + count;
}

/* Copy the first JSON object or array of `text`, and replace each long or non-integer number N by
 * [null,"N"]. Returns the length of the copy. If `to` is NULL, only that length is computed.
 * Invalid JSON stays invalid, so that jansson rejects it. */
static size_t replace_numbers(const char *text, const char *end, char *to, size_t *used)
{
    const char *copied = text;
    const char *at = skip_blanks(text, end);
    size_t length = 0;
    for (int64_t depth = 0; at < end;) {
        struct number number;
        if (*at == '"') {
            at = skip_string(at, end);
        } else if (*at == '-' || (*at >= '0' && *at <= '9')) {
            if (cut_number(at, end, &number) && depth > 0 &&
                (number.end != number.point || number.end - at > SHORT_LENGTH_MAX)) {
                length = append(to, length, copied, (size_t)(at - copied));
                length = append(to, length, BEFORE, strlen(BEFORE));
                length = append(to, length, at, (size_t)(number.end - at));
                length = append(to, length, BEHIND, strlen(BEHIND));
                copied = number.end;
            }
            at = number.end;
        } else {
            depth += *at == '{' || *at == '[' ? 1 : *at == '}' || *at == ']' ? -1 : 0;
            at++;
        }
        if (depth <= 0) {
            break;
        }
    }
    *used = (size_t)(at - text);
    return append(to, length, copied, (size_t)(at - copied));
}

json_t *tn__etcd_json_load(const char *text, size_t length, size_t *used, json_error_t *fault)
{
    size_t replaced_length = replace_numbers(text, text + length, NULL, used);
    if (replaced_length == *used) {
        return json_loadb(text, length, JSON_DISABLE_EOF_CHECK, fault);
    }
    char *replaced = malloc(replaced_length);
    if (replaced == NULL) {
        *fault = (json_error_t){.text = "out of memory"};
        return NULL;
    }
    replace_numbers(text, text + length, replaced, used);
    json_t *json = json_loadb(replaced, replaced_length, 0, fault);
    free(replaced);
    return json;
}
