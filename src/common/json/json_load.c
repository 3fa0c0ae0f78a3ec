/* See json_load.h. A recursive descent: each function that fails returns NULL or false, and
 * leaves `at` near the fault.
 *
 * No library fits. Jansson's parser is slow for long strings and rounds large numbers, and a fast
 * path before it would need a second lexer. Debian 12 lacks yyjson. simdjson would make a C library
 * depend on C++. cJSON keeps numbers as doubles. json-c would be a second library of values, and is
 * slower for long strings. */
#include "common/json/json_load.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <tenure/limits.h>

#include "common/base/plain.h"
#include "common/json/json_literal.h"
#include "common/json/json_numbers.h"

#define DEPTH_MAX 2048U
#define SHORT_KEY_BYTES 32
#define NO_CHARACTER UINT32_MAX

enum dialect {
    DIALECT_ETCD,   /* tn__etcd_json_load() */
    DIALECT_STRICT, /* tn__json_load_strict() */
    DIALECT_ANSWER, /* tn__json_load_answer() */
};

struct parser {
    const char *at;
    const char *end;
    const char *expected; /* after a failure: what should stand at `at`. NULL: memory ran out */
    enum dialect dialect;
    bool allows_zero;           /* a string that is no key may have U+0000 */
    struct tn__json_sink *sink; /* may be NULL */
    bool is_in_sink;            /* the current field of the outermost object is the sink's */
};

static const char shorter_array[] = "an array with fewer items";

static void *fail(struct parser *parser, const char *expected)
{
    parser->expected = expected;
    return NULL;
}

/* Skip `word` if it comes next. */
static inline bool accept_word(struct parser *parser, const char *word)
{
    size_t length = strlen(word);
    if ((size_t)(parser->end - parser->at) < length || memcmp(parser->at, word, length) != 0) {
        return false;
    }
    parser->at += length;
    return true;
}

/* Skip whitespace, and then `sign` if it comes next. */
static bool accept_sign(struct parser *parser, char sign)
{
    parser->at = tn__etcd_json_skip_blanks(parser->at, parser->end);
    bool is_next = parser->at < parser->end && *parser->at == sign;
    parser->at += is_next;
    return is_next;
}

/* ---- Strings --------------------------------------------------------------------------------- */

/* Skip the characters that stand for themselves in a string. */
static const char *skip_literal(const char *at, const char *end)
{
    for (;;) {
        at = tn__json_skip_literal_ascii(at, end);
        uint32_t character;
        bool is_multibyte = at < end && (uint8_t)*at >= 0x80;
        size_t length = is_multibyte ? tn__plain_decode(at, (size_t)(end - at), &character) : 0;
        if (length == 0) {
            return at;
        }
        at += length;
    }
}

/* The value of \uXXXX. NO_CHARACTER: something else comes next. */
static uint32_t parse_code_unit(struct parser *parser)
{
    if (parser->end - parser->at < 6 || !accept_word(parser, "\\u")) {
        return NO_CHARACTER;
    }
    uint32_t unit = 0;
    for (uint32_t i = 0; i < 4; i++, parser->at++) {
        uint32_t digit = (uint32_t)(*parser->at - '0');
        uint32_t letter = (uint32_t)((*parser->at | 0x20) - 'a');
        if (digit > 9 && letter > 5) {
            return NO_CHARACTER;
        }
        unit = unit << 4 | (digit <= 9 ? digit : 10 + letter);
    }
    return unit;
}

/* The character of the escape sequence at `at`, which has two bytes or more; or NO_CHARACTER. */
static uint32_t parse_escape(struct parser *parser)
{
    static const uint8_t meanings[256] = {['"'] = '"',  ['\\'] = '\\', ['/'] = '/',  ['b'] = '\b',
                                          ['f'] = '\f', ['n'] = '\n',  ['r'] = '\r', ['t'] = '\t'};
    uint32_t character = meanings[(uint8_t)parser->at[1]];
    if (character != 0) {
        parser->at += 2;
        return character;
    }
    character = parse_code_unit(parser);
    if (character == 0 && !parser->allows_zero) {
        return NO_CHARACTER;
    }
    if (character < 0xd800 || character > 0xdfff) {
        return character;
    }
    uint32_t high = character - 0xd800; /* of a surrogate pair */
    uint32_t low = parse_code_unit(parser) - 0xdc00;
    return high < 0x400 && low < 0x400 ? 0x10000 + (high << 10 | low) : NO_CHARACTER;
}

static char *put_utf8(char *to, uint32_t character)
{
    static const uint8_t first[] = {0, 0xc0, 0xe0, 0xf0};
    uint32_t more = character < 0x80 ? 0 : character < 0x800 ? 1 : character < 0x10000 ? 2 : 3;
    *to++ = (char)(first[more] | character >> 6 * more);
    for (; more > 0; more--) {
        *to++ = (char)(0x80 | (character >> 6 * (more - 1) & 0x3f));
    }
    return to;
}

/* The string from `at` to its closing `quote`. Only its escape sequences are not checked yet. */
static json_t *unescape(struct parser *parser, const char *quote)
{
    char *bytes = malloc((size_t)(quote - parser->at));
    if (bytes == NULL) {
        return NULL;
    }
    char *to = bytes;
    uint32_t character = 0;
    while (parser->at < quote && character != NO_CHARACTER) {
        const char *escape = memchr(parser->at, '\\', (size_t)(quote - parser->at));
        size_t length = (size_t)((escape != NULL ? escape : quote) - parser->at);
        memcpy(to, parser->at, length);
        to += length;
        parser->at += length;
        if (escape != NULL) {
            character = parse_escape(parser);
            to = character != NO_CHARACTER ? put_utf8(to, character) : to;
        }
    }
    json_t *string = character != NO_CHARACTER
                         ? json_stringn_nocheck(bytes, (size_t)(to - bytes))
                         : fail(parser, "a valid escape sequence other than \\u0000");
    free(bytes);
    return string;
}

/* `at` is after the opening quote. */
static json_t *parse_string(struct parser *parser)
{
    const char *literal_end = skip_literal(parser->at, parser->end);
    const char *quote = literal_end;
    while (parser->end - quote >= 2 && *quote == '\\') {
        quote = skip_literal(quote + 2, parser->end);
    }
    if (quote == parser->end || *quote != '"') {
        parser->at = quote;
        return fail(parser, "a closing quote, or UTF-8 without control characters");
    }
    json_t *string = quote == literal_end
                         ? json_stringn_nocheck(parser->at, (size_t)(quote - parser->at))
                         : unescape(parser, quote);
    if (string != NULL) {
        parser->at = quote + 1;
    }
    return string;
}

/* Read a usual key without an allocation. False: it needs parse_string(). */
static bool parse_short_key(struct parser *parser, char name[SHORT_KEY_BYTES])
{
    const char *quote = tn__json_skip_literal_ascii(parser->at, parser->end);
    if (quote == parser->end || *quote != '"' || quote - parser->at >= SHORT_KEY_BYTES) {
        return false;
    }
    memcpy(name, parser->at, (size_t)(quote - parser->at));
    name[quote - parser->at] = '\0';
    parser->at = quote + 1;
    return true;
}

/* ---- Values ---------------------------------------------------------------------------------- */

static json_t *parse_value(struct parser *parser, uint32_t depth);

static bool sink_item(struct parser *parser, uint32_t depth)
{
    const char *start = parser->at;
    json_t *item = parse_value(parser, depth);
    if (item == NULL) {
        return false;
    }
    parser->sink->bytes += (size_t)(parser->at - start);
    parser->sink->take(parser->sink->context, item);
    json_decref(item);
    return true;
}

/* Add the next item to an array or object. jansson's functions fail for the value NULL. */
static bool parse_item(struct parser *parser, json_t *container, uint32_t depth)
{
    if (json_is_array(container) && depth == 2 && parser->is_in_sink) {
        return sink_item(parser, depth);
    }
    if (json_is_array(container)) {
        bool is_full =
            parser->dialect != DIALECT_ANSWER && json_array_size(container) == TN_STORE_TXN_OPS_MAX;
        json_t *item = is_full ? fail(parser, shorter_array) : parse_value(parser, depth);
        return json_array_append_new(container, item) == 0;
    }
    if (!accept_sign(parser, '"')) {
        (void)fail(parser, "a quoted key");
        return false;
    }
    char short_name[SHORT_KEY_BYTES];
    bool is_short = parse_short_key(parser, short_name);
    json_t *key = is_short ? NULL : parse_string(parser);
    if (!is_short && key == NULL) {
        return false;
    }
    const char *name = key != NULL ? json_string_value(key) : short_name;
    if (depth == 1 && parser->sink != NULL) {
        parser->is_in_sink = strcmp(name, parser->sink->field) == 0;
    }
    bool has_zero = key != NULL && strlen(name) != json_string_length(key);
    bool is_refused = parser->dialect == DIALECT_STRICT && json_object_get(container, name) != NULL;
    json_t *value = has_zero                   ? fail(parser, "a key without \\u0000")
                    : is_refused               ? fail(parser, "no duplicate key")
                    : accept_sign(parser, ':') ? parse_value(parser, depth)
                                               : fail(parser, "':'");
    bool is_added = json_object_set_new_nocheck(container, name, value) == 0;
    json_decref(key);
    return is_added;
}

/* Fill `container` up to its closing bracket, and return it. A failure frees it. */
static json_t *parse_items(struct parser *parser, json_t *container, char bracket, uint32_t depth)
{
    if (container == NULL || accept_sign(parser, bracket)) {
        return container;
    }
    while (parse_item(parser, container, depth)) {
        if (accept_sign(parser, bracket)) {
            return container;
        }
        if (!accept_sign(parser, ',')) {
            parser->expected = bracket == '}' ? "',' or '}'" : "',' or ']'";
            break;
        }
    }
    json_decref(container);
    return NULL;
}

static json_t *parse_number(struct parser *parser)
{
    const char *start = parser->at;
    json_t *number;
    if (!tn__etcd_json_number(&parser->at, parser->end, &number)) {
        return fail(parser, "a value");
    }
    if (parser->dialect == DIALECT_ETCD || !json_is_array(number)) {
        return number;
    }
    json_decref(number); /* it is no short integer, so jansson converts it */
    number = json_loadb(start, (size_t)(parser->at - start), JSON_DECODE_ANY, NULL);
    return number != NULL ? number : fail(parser, "a smaller number");
}

/* `depth`: the number of arrays and objects around the value. */
static json_t *parse_value(struct parser *parser, uint32_t depth)
{
    if (depth == DEPTH_MAX) {
        return fail(parser, "fewer levels of nesting");
    }
    if (accept_sign(parser, '{')) {
        return parse_items(parser, json_object(), '}', depth + 1);
    }
    if (accept_word(parser, "[")) {
        return parse_items(parser, json_array(), ']', depth + 1);
    }
    if (depth == 0) {
        return fail(parser, "'{'");
    }
    if (accept_word(parser, "\"")) {
        return parse_string(parser);
    }
    return accept_word(parser, "true")    ? json_true()
           : accept_word(parser, "false") ? json_false()
           : accept_word(parser, "null")  ? json_null()
                                          : parse_number(parser);
}

static json_t *parse_whole_text(struct parser *parser)
{
    json_t *json = parse_value(parser, 0);
    if (json != NULL && tn__etcd_json_skip_blanks(parser->at, parser->end) != parser->end) {
        json_decref(json);
        return fail(parser, "the end of the body");
    }
    return json;
}

static void describe_fault(const struct parser *parser, const char *text,
                           struct tn__json_fault *fault)
{
    *fault = (struct tn__json_fault){"out of memory", parser->expected == shorter_array};
    if (parser->expected != NULL) {
        snprintf(fault->text, sizeof(fault->text), "at byte %td, expected %s",
                 parser->at - text + 1, parser->expected);
    }
}

json_t *tn__etcd_json_load(const char *text, size_t length, size_t *used,
                           struct tn__json_fault *fault)
{
    struct parser parser = {.at = text, .end = text + length, .dialect = DIALECT_ETCD};
    json_t *json = parse_value(&parser, 0);
    *used = (size_t)(parser.at - text);
    if (json == NULL) {
        describe_fault(&parser, text, fault);
    }
    return json;
}

json_t *tn__json_load_strict(const char *text, size_t length, struct tn__json_fault *fault)
{
    struct parser parser = {.at = text, .end = text + length, .dialect = DIALECT_STRICT};
    json_t *json = parse_whole_text(&parser);
    if (json == NULL) {
        describe_fault(&parser, text, fault);
    }
    return json;
}

json_t *tn__json_load_answer(const char *text, size_t length, size_t flags)
{
    return tn__json_load_with_sink(text, length, flags, NULL);
}

json_t *tn__json_load_with_sink(const char *text, size_t length, size_t flags,
                                struct tn__json_sink *sink)
{
    struct parser parser = {.at = text,
                            .end = text + length,
                            .dialect = DIALECT_ANSWER,
                            .allows_zero = (flags & JSON_ALLOW_NUL) != 0,
                            .sink = sink};
    return parse_whole_text(&parser);
}
