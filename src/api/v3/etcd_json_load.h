/* The parser for the JSON bodies of etcd's API. It builds jansson's values.
 *
 * jansson's own parser makes several calls for each byte, so a value of a megabyte would delay the
 * renewal of leases. It also rounds numbers (etcd_json_numbers.h). This parser accepts the same
 * texts, and numbers of any size: strings are UTF-8 without U+0000, and of two equal keys the last
 * one counts. */
#ifndef TN_API_ETCD_JSON_LOAD_H
#define TN_API_ETCD_JSON_LOAD_H

#include <jansson.h>

/* Parse the JSON object or array at the start of `text`, and set `*used` to its length in bytes.
 * Returns NULL on an error, which `fault->text` describes. */
json_t *tn__etcd_json_load(const char *text, size_t length, size_t *used, json_error_t *fault);

#endif
