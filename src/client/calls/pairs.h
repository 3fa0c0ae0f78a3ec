/* Reads the keys and values of a range's JSON answer in place.
 *
 * jansson's values for an answer with many keys take several times its size in memory, and an
 * allocation for each field. This reader needs neither. It accepts only answers in the form that
 * etcd and tenured write: the header comes first, and no string has an escape. The caller parses
 * any other answer into jansson's values. */
#ifndef TN_CLIENT_PAIRS_H
#define TN_CLIENT_PAIRS_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/span.h"

struct tn__pairs {
    char *body; /* NULL: no answer was accepted */
    char *next;
    char *end;
    uint32_t depth; /* objects and arrays that are open at `next` */
    bool is_in_kvs; /* `next` is within the answer's field "kvs" */
};

/* Begin to read `body`. False: the answer is not in the form above, and `pairs` is unchanged. */
bool tn__pairs_begin(struct tn__pairs *pairs, char *body, size_t bytes);

/* Decode the next pair in place, overwriting the body. A field that is absent or is not base64 is
 * empty. False: there is no further pair. */
bool tn__pairs_next(struct tn__pairs *pairs, struct tn__span *key, struct tn__span *value);

#endif
