/* The parser for the JSON of requests and answers. It builds jansson's values.
 *
 * jansson's own parser makes several calls for each byte. A value of a megabyte would delay a
 * member's renewal of leases, and cost a client more than its transfer. jansson also rounds numbers
 * (json_numbers.h). This parser accepts the same texts, which tests/fuzz/json_fuzz.c checks:
 * strings are UTF-8 without U+0000. But in a request it stops at an array of more than
 * TN_STORE_TXN_OPS_MAX items, which no request needs. */
#ifndef TN_JSON_LOAD_H
#define TN_JSON_LOAD_H

#include <jansson.h>

/* Why a function has returned NULL. */
struct tn__json_fault {
    char text[128];
    bool has_long_list;
};

/* For etcd's API. Parse the object or array at the start of `text`, and set `*used` to its length
 * in bytes. Numbers may have any size, and of two equal keys the last one counts. */
json_t *tn__etcd_json_load(const char *text, size_t length, size_t *used,
                           struct tn__json_fault *fault);

/* For any other request: as json_loadb() with JSON_REJECT_DUPLICATES. */
json_t *tn__json_load_strict(const char *text, size_t length, struct tn__json_fault *fault);

/* For a member's answer, never for a request: as json_loadb(), with arrays of any length. `flags`
 * is 0, or JSON_ALLOW_NUL: then a string that is no key may have U+0000. */
json_t *tn__json_load_answer(const char *text, size_t length, size_t flags);

/* Receives the items of an answer's long array one by one. Each item is freed before the next one
 * is built, which costs a fraction of a tree with all of them. */
struct tn__json_sink {
    const char *field; /* of the outermost object */
    /* `item` is borrowed. The text that follows it is not checked yet. */
    void (*take)(void *context, json_t *item);
    void *context;
    size_t bytes; /* the parser adds the length of each item's text */
};

/* As tn__json_load_answer(), but the array sink->field stays empty. `sink` may be NULL. */
json_t *tn__json_load_with_sink(const char *text, size_t length, size_t flags,
                                struct tn__json_sink *sink);

#endif
