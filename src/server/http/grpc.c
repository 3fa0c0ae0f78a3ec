#include "server/http/grpc.h"

#include <string.h>

bool tn__grpc_prefix_read(struct tn__grpc_prefix *prefix, const uint8_t *bytes, size_t count)
{
    if (count < TN__GRPC_PREFIX_BYTES) {
        return false;
    }
    prefix->is_compressed = bytes[0] != 0;
    prefix->length =
        (uint32_t)bytes[1] << 24 | (uint32_t)bytes[2] << 16 | (uint32_t)bytes[3] << 8 | bytes[4];
    return true;
}

void tn__grpc_prefix_write(uint32_t length, uint8_t bytes[TN__GRPC_PREFIX_BYTES])
{
    bytes[0] = 0;
    for (uint32_t i = 1; i < TN__GRPC_PREFIX_BYTES; i++) {
        bytes[i] = (uint8_t)(length >> 8 * (TN__GRPC_PREFIX_BYTES - 1 - i));
    }
}

#define TIMEOUT_DIGITS_MAX 8U /* of a timeout, before its unit */

bool tn__grpc_timeout_read(struct tn__span text, tn_time *timeout)
{
    static const struct {
        char name;
        tn_time span;
    } units[] = {
        {'H', 3600 * TN_SECOND}, {'M', 60 * TN_SECOND}, {'S', TN_SECOND},
        {'m', TN_MILLISECOND},   {'u', 1000},           {'n', 1},
    };
    if (text.count < 2 || text.count > TIMEOUT_DIGITS_MAX + 1) {
        return false;
    }
    uint64_t number = 0;
    for (size_t i = 0; i < text.count - 1; i++) {
        if (text.at[i] < '0' || text.at[i] > '9') {
            return false;
        }
        number = 10 * number + (uint64_t)(text.at[i] - '0');
    }
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        if (units[i].name == (char)text.at[text.count - 1]) {
            bool fits = number <= TN_TIME_NEVER / units[i].span;
            *timeout = fits ? number * units[i].span : TN_TIME_NEVER;
            return true;
        }
    }
    return false;
}

bool tn__grpc_path_cut(struct tn__span path, struct tn__span *service, struct tn__span *method)
{
    if (path.count < 2 || path.at[0] != '/') {
        return false;
    }
    size_t end = path.count - 1;
    while (path.at[end] != '/') {
        end--;
    }
    if (end == 0) {
        return false;
    }
    *service = (struct tn__span){path.at + 1, end - 1};
    *method = (struct tn__span){path.at + end + 1, path.count - end - 1};
    return true;
}

size_t tn__grpc_message_write(const char *text, char *written, size_t size)
{
    static const char digits[] = "0123456789ABCDEF";
    size_t length = 0;
    for (; *text != '\0'; text++) {
        uint8_t byte = (uint8_t)*text;
        bool is_plain = byte >= 0x20 && byte <= 0x7e && byte != '%';
        if (length + (is_plain ? 1 : 3) >= size) {
            break;
        }
        if (is_plain) {
            written[length++] = (char)byte;
        } else {
            written[length++] = '%';
            written[length++] = digits[byte >> 4];
            written[length++] = digits[byte & 15];
        }
    }
    written[length] = '\0';
    return length;
}
