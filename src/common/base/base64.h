/* Base64, as in RFC 4648. */
#ifndef TN_BASE_BASE64_H
#define TN_BASE_BASE64_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The length of the text for so many bytes. */
#define TN__BASE64_LENGTH(count) (((count) + 2) / 3 * 4)

/* Write the text with padding, not terminated. Returns its end. */
char *tn__base64_encode(const uint8_t *bytes, size_t count, char *text);

/* Read a text of the standard or the URL-safe alphabet, with or without padding. `bytes` has room
 * for three quarters of the length, rounded up, and may be `text` itself.
 * Returns false if the text is no base64. */
bool tn__base64_decode(const char *text, size_t length, uint8_t *bytes, size_t *count);

#endif
