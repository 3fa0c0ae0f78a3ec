/* See etcd_gzip.h. */
#include "server/api/v3/etcd_gzip.h"

#include <string.h>

#define ZLIB_CONST
#include <zlib.h>

#include <tenure/error.h>

#include "common/base/buffer.h"
#include "common/base/bytes.h"

/* For inflateInit2(): the largest window, with gzip's header and trailer. */
#define GZIP_WINDOW_BITS (MAX_WBITS + 16)

#define OUTPUT_STEP_BYTES (16U << 10)

/* Decompress the whole input into `contents`. It may be several concatenated gzip streams, whose
 * contents are joined (RFC 1952). */
static int inflate_all(z_stream *stream, uint32_t bytes_max, const struct tn__memory *heap,
                       struct tn__buffer *contents)
{
    int result = Z_OK;
    while (result == Z_OK && contents->length <= bytes_max) {
        if (!tn__buffer_make_room(contents, heap, OUTPUT_STEP_BYTES)) {
            return TN_ERROR_NO_MEMORY;
        }
        stream->next_out = contents->bytes + contents->length;
        stream->avail_out = OUTPUT_STEP_BYTES;
        result = inflate(stream, Z_NO_FLUSH);
        contents->length += OUTPUT_STEP_BYTES - stream->avail_out;
        result = result == Z_STREAM_END && stream->avail_in > 0 ? inflateReset(stream) : result;
    }
    return contents->length > bytes_max ? TN_ERROR_TOO_LARGE
           : result == Z_STREAM_END     ? TN_OK
           : result == Z_MEM_ERROR      ? TN_ERROR_NO_MEMORY
                                        : TN_ERROR_MALFORMED;
}

int tn__gzip_unpack(struct tn__span *message, uint32_t bytes_max, const struct tn__memory *heap,
                    struct tn__arena *arena)
{
    z_stream stream = {.next_in = message->at, .avail_in = (uInt)message->count};
    struct tn__buffer contents = {0};
    int error = TN_ERROR_NO_MEMORY;
    if (inflateInit2(&stream, GZIP_WINDOW_BITS) == Z_OK) {
        error = inflate_all(&stream, bytes_max, heap, &contents);
        (void)inflateEnd(&stream);
    }
    uint8_t *kept = error == TN_OK ? tn__arena_take(arena, contents.length + 1) : NULL;
    if (kept != NULL) {
        memcpy(kept, contents.bytes, contents.length);
    }
    *message = (struct tn__span){kept, contents.length};
    tn__memory_free(heap, contents.bytes);
    return error == TN_OK && kept == NULL ? TN_ERROR_NO_MEMORY : error;
}

uint32_t tn__gzip_stated_bytes(struct tn__span message)
{
    size_t size = sizeof(uint32_t); /* ISIZE of RFC 1952, little-endian */
    return message.count >= size ? tn__get_u32(message.at + message.count - size) : 0;
}
