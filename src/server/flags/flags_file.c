/* The configuration file: see flags_file.h.
 *
 * The file is a mapping of keys. The value of a key is a scalar, a sequence of scalars, or a
 * mapping of scalars. Deeper values, aliases, a second document and unknown keys are refused, with
 * the line. So is a key that is given twice, because YAML itself would drop the first value
 * silently. A key counts as not given if its value is null or an empty collection.
 *
 * A file of etcd has some options in mappings of their own: `sections`. For etcd's keys an empty
 * text also counts as not given, and numbers may have other forms: respell_number(). */
#include "server/flags/flags_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <yaml.h>

struct reader {
    struct tn__flags *options;
    const char *path;
    yaml_parser_t parser;
    yaml_event_t event; /* the one being looked at */
    bool have_event;
    bool seen[TN_FLAGS_MAX]; /* options that the file has named, by index */
    const char *prefix;      /* in a section: what the names of its options begin with; else NULL */
};

static const struct {
    const char *key;
    const char *prefix;
} sections[] = {{"client-transport-security", ""},
                {"peer-transport-security", "peer-"},
                {"socket-options", "socket-"}};

static bool complain(struct reader *reader, size_t line, const char *format, const char *what)
{
    char why[TN_FLAG_WHY_BYTES];
    snprintf(why, sizeof(why), format, what);
    return tn__flags_refuse(reader->options, "%s:%zu: %s", reader->path, line + 1, why);
}

static bool next(struct reader *reader)
{
    if (reader->have_event) {
        yaml_event_delete(&reader->event);
        reader->have_event = false;
    }
    if (!yaml_parser_parse(&reader->parser, &reader->event)) {
        return complain(reader, reader->parser.problem_mark.line, "this is not YAML: %s",
                        reader->parser.problem == NULL ? "bytes that are not text"
                                                       : reader->parser.problem);
    }
    reader->have_event = true;
    return true;
}

static size_t line_of(const struct reader *reader)
{
    return reader->event.start_mark.line;
}

static bool expect(struct reader *reader, yaml_event_type_t type, const char *what)
{
    if (!next(reader)) {
        return false;
    }
    if (reader->event.type != type) {
        return complain(reader, line_of(reader), "%s is expected here", what);
    }
    return true;
}

/* Copy the scalar looked at; refuses what does not fit or holds a zero byte. */
static bool take_scalar(struct reader *reader, char *text, size_t size)
{
    size_t length = reader->event.data.scalar.length;
    const char *value = (const char *)reader->event.data.scalar.value;
    if (length >= size || strlen(value) != length) {
        return complain(reader, line_of(reader), "this %s is too long", "value");
    }
    memcpy(text, value, length + 1);
    return true;
}

static bool enter(struct reader *reader, size_t index, const char *text, size_t line)
{
    char origin[512];
    snprintf(origin, sizeof(origin), "%s:%zu: %s", reader->path, line + 1,
             reader->options->program->options[index].name);
    return tn__flags_enter(reader->options, index, TN_FROM_FILE, origin, text, true);
}

/* YAML's spellings of null, without quotes or a tag. */
static bool is_null(const struct reader *reader)
{
    static const char *const spellings[] = {"", "~", "null", "Null", "NULL"};
    if (reader->event.type != YAML_SCALAR_EVENT || !reader->event.data.scalar.plain_implicit) {
        return false;
    }
    for (size_t i = 0; i < sizeof(spellings) / sizeof(spellings[0]); i++) {
        if (strcmp((const char *)reader->event.data.scalar.value, spellings[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* Enter what a sequence or mapping holds; peers and tables are one text "NAME=VALUE" each. */
static bool read_collection(struct reader *reader, size_t index, bool mapping)
{
    const struct tn__flag *option = &reader->options->program->options[index];
    bool named = option->kind == TN_FLAG_PEER || option->kind == TN_FLAG_TABLE;
    size_t first_line = line_of(reader);
    yaml_event_type_t end = mapping ? YAML_MAPPING_END_EVENT : YAML_SEQUENCE_END_EVENT;
    while (next(reader)) {
        char text[600];
        char key[256] = "";
        if (reader->event.type == end) {
            return true;
        }
        if (!mapping && is_null(reader)) {
            continue;
        }
        if (option->refused) {
            return enter(reader, index, "true", first_line); /* refused with the option's advice */
        }
        if (!option->repeats || (mapping && !named)) {
            return complain(reader, first_line, "%s takes one value", option->name);
        }
        size_t line = line_of(reader);
        if (reader->event.type != YAML_SCALAR_EVENT) {
            return complain(reader, line, "%s takes plain values only", option->name);
        }
        if (mapping && (!take_scalar(reader, key, sizeof(key)) ||
                        !expect(reader, YAML_SCALAR_EVENT, "a plain value"))) {
            return false;
        }
        char value[256];
        if (!take_scalar(reader, value, sizeof(value))) {
            return false;
        }
        snprintf(text, sizeof(text), "%s%s%s", key, mapping ? "=" : "", value);
        if (!enter(reader, index, text, line)) {
            return false;
        }
    }
    return false;
}

/* Does etcd have an option of this name? */
static bool is_of_etcd(const struct tn__flags_program *program, const char *name)
{
    for (size_t i = 0; i < program->options_count; i++) {
        if (program->options[i].environment != NULL &&
            strcmp(program->options[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

/* Helm writes a large number as 8.589934592e+09, and etcd reads a duration as nanoseconds. */
static void respell_number(const struct reader *reader, size_t index, char *text, size_t size)
{
    const struct tn__flag *option = &reader->options->program->options[index];
    if (option->means != NULL) {
        option = &reader->options->program->options[tn__flags_find(reader->options, option->means)];
    }
    char *end;
    double number = strtod(text, &end);
    bool is_whole =
        *end == '\0' && number >= 0 && number < 0x1p53 && number == (double)(uint64_t)number;
    if (option->environment != NULL && is_whole) {
        snprintf(text, size, "%.0f%s", number, option->kind == TN_FLAG_DURATION ? "ns" : "");
    }
}

static bool read_scalar(struct reader *reader, size_t index, size_t line)
{
    const struct tn__flags_program *program = reader->options->program;
    char text[4096];
    if (is_null(reader) || (reader->event.data.scalar.length == 0 &&
                            is_of_etcd(program, program->options[index].name))) {
        return true;
    }
    if (!take_scalar(reader, text, sizeof(text))) {
        return false;
    }
    if (reader->event.data.scalar.plain_implicit) {
        respell_number(reader, index, text, sizeof(text));
    }
    return enter(reader, index, text, line);
}

/* Read the start of a section. The keys in it are read like all others. */
static bool read_section(struct reader *reader, const char *prefix)
{
    if (!next(reader) || is_null(reader)) {
        return reader->have_event;
    }
    reader->prefix = prefix;
    return reader->event.type == YAML_MAPPING_START_EVENT ||
           complain(reader, line_of(reader), "%s is expected here", "a mapping");
}

static bool read_key(struct reader *reader)
{
    char name[64];
    char key[80];
    size_t line = line_of(reader);
    if (reader->event.type != YAML_SCALAR_EVENT) {
        return complain(reader, line, "%s is expected here", "the name of an option");
    }
    if (!take_scalar(reader, name, sizeof(name))) {
        return false;
    }
    for (size_t i = 0; i < sizeof(sections) / sizeof(sections[0]) && reader->prefix == NULL; i++) {
        if (strcmp(name, sections[i].key) == 0) {
            return read_section(reader, sections[i].prefix);
        }
    }
    snprintf(key, sizeof(key), "%s%s", reader->prefix == NULL ? "" : reader->prefix, name);
    size_t index = tn__flags_find(reader->options, key);
    if (index == reader->options->program->options_count || strcmp(key, "config-file") == 0) {
        return complain(reader, line, "%s: there is no such option; the keys are the flags' names",
                        key);
    }
    if (reader->seen[index]) {
        return complain(reader, line, "%s is given twice in this file", key);
    }
    reader->seen[index] = true;
    if (!next(reader)) {
        return false;
    }
    if (reader->event.type == YAML_SEQUENCE_START_EVENT ||
        reader->event.type == YAML_MAPPING_START_EVENT) {
        return read_collection(reader, index, reader->event.type == YAML_MAPPING_START_EVENT);
    }
    if (reader->event.type != YAML_SCALAR_EVENT) {
        return complain(reader, line, "%s needs a plain value", key);
    }
    return read_scalar(reader, index, line);
}

static bool read_end(struct reader *reader)
{
    return expect(reader, YAML_DOCUMENT_END_EVENT, "the end") &&
           expect(reader, YAML_STREAM_END_EVENT, "the end of the file");
}

static bool read_document(struct reader *reader)
{
    if (!expect(reader, YAML_STREAM_START_EVENT, "YAML") || !next(reader)) {
        return false;
    }
    if (reader->event.type == YAML_STREAM_END_EVENT) {
        return true; /* an empty file changes nothing */
    }
    if (!next(reader)) {
        return false;
    }
    if (is_null(reader)) {
        return read_end(reader);
    }
    if (reader->event.type != YAML_MAPPING_START_EVENT) {
        return complain(reader, line_of(reader), "%s is expected here",
                        "a mapping, \"option: value\" on each line,");
    }
    while (next(reader)) {
        if (reader->event.type != YAML_MAPPING_END_EVENT) {
            if (!read_key(reader)) {
                return false;
            }
        } else if (reader->prefix != NULL) {
            reader->prefix = NULL; /* the end of a section */
        } else {
            return read_end(reader);
        }
    }
    return false;
}

bool tn__flags_file_read(struct tn__flags *options, const char *path)
{
    struct reader reader = {.options = options, .path = path};
    FILE *file = fopen(path, "rbe");
    if (file == NULL) {
        return tn__flags_refuse(options, "--config-file: %s cannot be read: %s", path,
                                strerror(errno));
    }
    bool fine = fseek(file, 0, SEEK_END) != 0 || ftell(file) <= TN_FLAGS_FILE_BYTES_MAX;
    rewind(file);
    if (!fine) {
        tn__flags_refuse(options, "--config-file: %s is larger than a configuration can be", path);
    } else if (!yaml_parser_initialize(&reader.parser)) {
        fine = tn__flags_refuse(options, "--config-file: out of memory");
    } else {
        yaml_parser_set_input_file(&reader.parser, file);
        fine = read_document(&reader);
        if (reader.have_event) {
            yaml_event_delete(&reader.event);
        }
        yaml_parser_delete(&reader.parser);
    }
    fclose(file);
    return fine;
}
