/* Whole numbers in JSON, read exactly.
 *
 * etcd takes ids up to 2^64 - 1 without quotes, and any spelling of a whole number: 30, 30.0, 3e1,
 * each also as a string. jansson refuses an integer of 2^63 or more, and rounds a number with a
 * fraction or exponent to a double. So before jansson reads a message, each number N that is long,
 * or has a fraction or exponent, is replaced by [null,"N"]. That list is unambiguous, because any
 * other list that contains null is refused. */
#ifndef TN_API_ETCD_JSON_NUMBERS_H
#define TN_API_ETCD_JSON_NUMBERS_H

#include <stdbool.h>
#include <stdint.h>

#include <jansson.h>

struct tn__json_whole {
    uint64_t magnitude;
    bool is_negative;
    bool is_too_large; /* the number does not fit into `magnitude` */
};

/* Parse the JSON object or array at the start of `text`, and set `*used` to its length in bytes.
 * Returns NULL on an error, which `fault` describes. */
json_t *tn__etcd_json_load(const char *text, size_t length, size_t *used, json_error_t *fault);

/* Read a whole number from a value that tn__etcd_json_load() has parsed. False: the value is not a
 * whole number. */
bool tn__etcd_json_whole(const json_t *value, struct tn__json_whole *whole);

#endif
