/* Fuzz target: the parser accepts the same texts as jansson, with equal values, and the writer
 * makes the same texts of them. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <tenure/limits.h>

#include "common/base/assert.h"
#include "common/json/json_dump.h"
#include "common/json/json_load.h"

/* As json_equal(), but `own` may have a number as [null,"N"] (json_numbers.h). */
static bool is_equal(json_t *own, json_t *other)
{
    if (json_is_array(own) && json_is_number(other)) {
        json_t *number =
            json_loads(json_string_value(json_array_get(own, 1)), JSON_DECODE_ANY, NULL);
        bool is_same = json_equal(number, other);
        json_decref(number);
        return is_same;
    }
    if (json_array_size(own) + json_object_size(own) == 0) {
        return json_equal(own, other);
    }
    bool is = json_array_size(own) == json_array_size(other) &&
              json_object_size(own) == json_object_size(other);
    for (size_t i = 0; i < json_array_size(own); i++) {
        is = is && is_equal(json_array_get(own, i), json_array_get(other, i));
    }
    const char *key;
    json_t *value;
    json_object_foreach(own, key, value)
    {
        is = is && is_equal(value, json_object_get(other, key));
    }
    return is;
}

static void compare_strict(const char *text, size_t length, size_t before_zero)
{
    struct tn__json_fault fault;
    json_t *own = tn__json_load_strict(text, length, &fault);
    json_t *other =
        before_zero == length ? json_loadb(text, length, JSON_REJECT_DUPLICATES, NULL) : NULL;
    tn_assert(other != NULL ? json_equal(own, other) : own == NULL);
    json_decref(own);
    json_decref(other);
}

static void compare_for_etcd(const char *text, size_t length, size_t before_zero)
{
    struct tn__json_fault fault;
    json_error_t error;
    size_t used;
    json_t *own = tn__etcd_json_load(text, length, &used, &fault);
    json_t *other = json_loadb(text, before_zero, JSON_DISABLE_EOF_CHECK, &error);
    if (other != NULL) {
        tn_assert(is_equal(own, other) && used == (size_t)error.position);
    } else {
        tn_assert(own == NULL || json_error_code(&error) == json_error_numeric_overflow);
    }
    json_decref(own);
    json_decref(other);
}

/* Equal texts also show that the keys are in the same order. */
static void compare_answer(const char *text, size_t length, size_t before_zero, size_t load_flags,
                           size_t dump_flags)
{
    json_t *own = tn__json_load_answer(text, length, load_flags);
    json_t *other = before_zero == length ? json_loadb(text, length, load_flags, NULL) : NULL;
    tn_assert(other != NULL ? json_equal(own, other) : own == NULL);
    char *own_text = tn__json_dump(own, dump_flags);
    char *other_text = json_dumps(other, JSON_COMPACT | dump_flags);
    tn_assert(other != NULL ? strcmp(own_text, other_text) == 0 : own_text == NULL);
    free(own_text);
    free(other_text);
    json_decref(own);
    json_decref(other);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    /* No JSON has a zero byte, but jansson overlooks one after a number or a word. */
    const uint8_t *zero = memchr(data, 0, size);
    size_t before_zero = zero != NULL ? (size_t)(zero - data) : size;
    compare_answer((const char *)data, size, before_zero, 0, JSON_ENSURE_ASCII);
    compare_answer((const char *)data, size, before_zero, JSON_ALLOW_NUL, 0);
    if (size / 2 > TN_STORE_TXN_OPS_MAX) { /* it may have an array that no request may have */
        return 0;
    }
    compare_strict((const char *)data, size, before_zero);
    compare_for_etcd((const char *)data, size, before_zero);
    return 0;
}
