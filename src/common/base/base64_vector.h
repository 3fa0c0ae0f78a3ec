/* The bulk of a long Base64 text, with the vector instructions of x86-64 (AVX2) or arm64 (NEON).
 * Both functions convert *units* of three bytes or four characters from the beginning, and return
 * how many. They leave the end of the input to base64.c, and all of it on other processors. */
#ifndef TN_BASE_BASE64_VECTOR_H
#define TN_BASE_BASE64_VECTOR_H

#include <stddef.h>
#include <stdint.h>

size_t tn__base64_encode_units(const uint8_t *bytes, size_t count, char *text);

/* This stops at or before the first character that is not of the standard alphabet. `bytes` is as
 * for tn__base64_decode(). */
size_t tn__base64_decode_units(const char *text, size_t length, uint8_t *bytes);

#endif
