/* The parts of gRPC over HTTP/2 that are plain bytes and texts. Pure.
 *
 * A message is sent behind five bytes: whether it is compressed, and its length. */
#ifndef TN_HTTP_GRPC_H
#define TN_HTTP_GRPC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <tenure/types.h>

#include "common/base/span.h"

#define TN__GRPC_PREFIX_BYTES 5U

/* How each connection begins with HTTP/2. No method of HTTP/1.1 begins so. */
#define TN__HTTP2_BEGIN "PRI"

struct tn__grpc_prefix {
    bool is_compressed;
    uint32_t length; /* of the message behind it */
};

/* Read what stands before a message. False: it has not come whole. */
bool tn__grpc_prefix_read(struct tn__grpc_prefix *prefix, const uint8_t *bytes, size_t count);

/* Write what stands before a message that is not compressed. */
void tn__grpc_prefix_write(uint32_t length, uint8_t bytes[TN__GRPC_PREFIX_BYTES]);

/* The header `grpc-timeout`, for example "100m" for 100 milliseconds. False: it is none. */
bool tn__grpc_timeout_read(struct tn__span text, tn_time *timeout);

/* Cut the header `:path`, "/service/method". False: it has another form. */
bool tn__grpc_path_cut(struct tn__span path, struct tn__span *service, struct tn__span *method);

/* A text as the header `grpc-message` needs it: other bytes than printable ASCII are %XX, and so is
 * '%'. `size` is at least 1. The text is cut to it, and ends with a zero. Returns the length. */
size_t tn__grpc_message_write(const char *text, char *written, size_t size);

#endif
