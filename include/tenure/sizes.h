/*
 * ABI compatibility: how structs grow without breaking compiled programs. C and C++ programs do not
 * use this header directly.
 *
 * A function tn_f() that is marked TN_SIZED is inline. It calls tn_f_sized() in the library, and
 * passes a list of the struct sizes in these headers. The library reads and writes only that many
 * bytes of each struct, including structs nested in other structs and arrays.
 *   - An option that the program's headers lack has its default.
 *   - A field of a status that the library lacks is set to zero.
 *   - If the program sets an option that the library lacks, the function returns
 *     TN_ERROR_OLD_LIBRARY and does nothing. The same happens if the library would pass a callback
 *     a struct that is shorter than in the program's headers.
 *
 * Each header ends with a table of its structs that may grow. All other structs are frozen.
 *
 * The library exports no symbol tn_f. A binding for another language calls tn_f_sized() with the
 * sizes of its own structs: see docs/reference/library.md.
 */
#ifndef TENURE_SIZES_H
#define TENURE_SIZES_H

#include <stddef.h>
#include <stdint.h>

#include <tenure/export.h>

/* The size of one struct, as the program was compiled. Each tn_f_sized() gets an array of these,
 * with an item for each struct that it takes, and for each struct that those contain or point to.
 * An item with id 0 ends the array. */
struct tn_size {
    /* The struct's id. Each header file ends with a table of its structs and their ids. */
    uint32_t id;
    uint32_t bytes;
};

/* clang-format off */
#define TN_SIZE(id, name) {id, sizeof(struct name)},
#define TN_SIZES_END {0, 0}
/* clang-format on */

#define TN_SIZED static inline

/* Declare tn_NAME_sized(), and define the wrapper tn_NAME() that calls it. The including header
 * defines TN_SIZES, the array of struct sizes that the wrapper passes. */
#define TN_SIZED_LIST(...) __VA_ARGS__
#define TN_SIZED_DEFINE(type, name, parameters, arguments, returns)                                \
    TN_EXPORT type tn_##name##_sized(const struct tn_size *sizes, TN_SIZED_LIST parameters);       \
    TN_SIZED type tn_##name parameters                                                             \
    {                                                                                              \
        returns tn_##name##_sized(TN_SIZES, TN_SIZED_LIST arguments);                              \
    }
#define TN_SIZED_FUNCTION(...) TN_SIZED_DEFINE(__VA_ARGS__, return)
#define TN_SIZED_VOID_FUNCTION(...) TN_SIZED_DEFINE(__VA_ARGS__, )

#endif
