/* See visible.h. */
#include "common/base/visible.h"

#include <string.h>

#include "common/base/plain.h"
#include "common/base/text.h"

#define VISIBLE_UTF8_BYTES_MAX 4U

/* In addition to what is hidden everywhere: a blank pattern of Braille, code points that are no
 * characters, and those without an agreed shape. */
static bool is_shown_by_number(uint32_t character)
{
    return tn__plain_is_hidden(character) || character == 0x2800 ||
           (character >= 0xFFFE && character <= 0xFFFF) || character >= 0xF0000;
}

size_t tn__visible_character(const char *text, char out[TN_VISIBLE_BYTES_MAX + 1])
{
    uint32_t character = 0;
    size_t available = 1;
    while (available < VISIBLE_UTF8_BYTES_MAX && text[available] != '\0') {
        available++;
    }
    size_t length = tn__plain_decode(text, available, &character);
    if (length > 0 && !is_shown_by_number(character)) {
        memcpy(out, text, length);
        out[length] = '\0';
        return length;
    }
    struct tn__text shown;
    tn__text_init(&shown, out, TN_VISIBLE_BYTES_MAX + 1);
    if (length == 0) {
        tn__text_add(&shown, "<%02X>", (unsigned char)text[0]);
        return 1;
    }
    tn__text_add(&shown, "<U+%04X>", character);
    return length;
}

void tn__visible_copy(char *out, size_t size, const char *text)
{
    size_t at = 0;
    while (*text != '\0') {
        char shown[TN_VISIBLE_BYTES_MAX + 1];
        text += tn__visible_character(text, shown);
        size_t length = strlen(shown);
        if (at + length >= size) {
            break;
        }
        memcpy(out + at, shown, length);
        at += length;
    }
    if (size > 0) {
        out[at] = '\0';
    }
}
