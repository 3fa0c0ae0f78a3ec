/* Streams: one TCP connection each, plain or TLS, on a libuv loop.
 *
 * A stream is dialled or accepted, opens (connected, and greeted by TLS), carries bytes both ways
 * and ends. Its owner is told by three callbacks. The rules that make owners simple:
 *
 *  1. No callback runs inside a call of the owner's: a failure found while writing is told later in
 *     the same round of the loop. So an owner never loses a stream under its feet. The exception is
 *     tn__stream_resume(), which hands out the bytes that the stream has kept.
 *  2. on_close runs exactly once, unless the owner has closed the stream itself, and is the last
 *     callback; the stream is gone after it.
 *  3. After tn__stream_close() no callback runs; the stream is gone for the owner.
 *
 * Output is gathered (send_queue.h): tn__stream_write() copies, tn__stream_flush() hands it to the
 * kernel in one call, or has TLS seal it first. What the kernel does not take waits, bounded: a
 * peer that does not read is cut off (TN_ERROR_BUSY) before it costs memory.
 *
 * Input comes in one buffer a loop, shared by all its streams; only bytes that the owner leaves
 * (the beginning of a frame) are kept, bounded, with the stream. An owner that cannot keep up
 * pauses the stream: then nothing is read from the socket, and the other side has to wait.
 *
 * All functions belong to the loop's thread. */
#ifndef TN_NET_STREAM_H
#define TN_NET_STREAM_H

/* uv.h needs more of the system's headers than plain C17 shows. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "common/base/buffer.h"
#include "common/net/address.h"
#include "common/net/tls.h"

/* What all streams of a loop share: larger than a frame, also than one of some hundred proposals,
 * so that a whole one comes in one read and is looked at where it lies. */
#define TN_NET_INPUT_BYTES 262144
#define TN_NET_PLAIN_BYTES 65536

/* An emptied buffer with more than this gives its memory back. Where long frames follow each other
 * (tn__stream_bound()), the limit is what one log has under way to a peer, until
 * tn__stream_trim() finds the stream idle. */
#define TN_NET_KEPT_BYTES 65536
#define TN_NET_BULK_KEPT_BYTES (8U << 20)

/* A connection on which nothing was heard for PROBE_S is probed; one on which nothing is
 * acknowledged for SILENT_MS_MAX has failed. */
#define TN_NET_PROBE_S 10
#define TN_NET_SILENT_MS_MAX 20000

struct tn__ports;

struct tn__net {
    uv_loop_t *loop;
    struct tn__ports *ports;    /* while a node opens: keeps the sockets of listeners; else NULL */
    int (*on_listen)(int file); /* gets each listening socket; fails for memory only. May be NULL */
    uint32_t streams_count; /* not yet gone, the closing ones included */
    uint8_t input[TN_NET_INPUT_BYTES];
    uint8_t plain[TN_NET_PLAIN_BYTES];
};

struct tn__stream;

/* Make room for `length` bytes behind those that are there. False: no memory. */
bool tn__buffer_reserve(struct tn__buffer *buffer, size_t length);
bool tn__buffer_add(struct tn__buffer *buffer, const void *bytes, size_t length);

struct tn__stream_events {
    /* Bytes may flow both ways. */
    void (*on_open)(void *owner);
    /* `length` bytes have come, counted from the first that was not taken before. Returns how many
     * are taken; the rest is given again, with more behind it. */
    size_t (*on_bytes)(void *owner, const uint8_t *bytes, size_t length);
    /* The stream has ended: TN_ERROR_CLOSED if the other side ended it, else what went wrong. */
    void (*on_close)(void *owner, int error, const char *why);
    /* The other side's part of a TLS handshake has come. The answer costs a signature, so the owner
     * may pause the stream here and resume it later. May be NULL. */
    void (*on_hello)(void *owner);
    /* Output had to wait for the other side, and all of it has reached the kernel now. May be NULL.
     */
    void (*on_drained)(void *owner);
    /* What the other side has sent before it closed is given to on_bytes, even if a write finds the
     * close first. That output is dropped. */
    bool reads_to_end;
};

struct tn__stream_options {
    const struct tn__stream_events *events;
    void *owner;
    struct tn__tls_context *tls; /* NULL: plain; borrowed, must outlive the stream */
    size_t input_bytes_max;      /* kept of what the owner does not take */
    size_t output_bytes_max;     /* waiting for the other side to read */
    /* Read from the socket at once; 0: TN_NET_INPUT_BYTES. An owner that pauses the stream may
     * leave all of it, so it sets this to input_bytes_max or less. */
    size_t read_bytes_max;
    /* With `tls`, accepted: if the first byte begins no TLS record, the stream is plain.
     * tn__stream_tls() shows that. */
    bool may_be_plain;
};

/* Connect to any of `addresses`, "HOST:PORT" with commas between. Each value of `rotation` starts
 * at another one. There is no time limit: the owner closes what takes too long. NULL: no memory. */
struct tn__stream *tn__stream_dial(struct tn__net *net, const struct tn__stream_options *options,
                                   const char *addresses, uint32_t rotation);

/* Connect to the socket address and host that a dialled, open stream has reached. */
struct tn__stream *tn__stream_dial_same(const struct tn__stream *open,
                                        const struct tn__stream_options *options);

/* Has this side made the connection? */
bool tn__stream_is_dialled(const struct tn__stream *stream);

/* The text for a stream that the owner gives up for `reason`. While several addresses are being
 * tried, it names each of them, with its own reason if it has failed. */
void tn__stream_explain_wait(const struct tn__stream *stream, const char *reason, char *why,
                             size_t why_size);

/* Take a connection from a listening handle, inside its callback. NULL: no memory, or the
 * connection is gone already. */
struct tn__stream *tn__stream_accept(struct tn__net *net, const struct tn__stream_options *options,
                                     uv_stream_t *listening);

/* Do plain bytes flow? Not yet while a dial or a TLS handshake is under way. */
bool tn__stream_is_open(const struct tn__stream *stream);

/* Is the host name still being looked up? That ends by itself. A dial that is given up meanwhile
 * leaves the thread of its lookup behind. */
bool tn__stream_is_resolving(const struct tn__stream *stream);

/* Append bytes to what is to be sent. Before the stream is open they are kept. */
void tn__stream_write(struct tn__stream *stream, const void *bytes, size_t length);

/* Append a whole buffer from malloc(). The stream takes its memory, and may leave other memory in
 * its place. Only a short buffer that follows short ones is copied. `buffer` is empty after it. */
void tn__stream_give(struct tn__stream *stream, struct tn__buffer *buffer);

/* From now on so much may wait (struct tn__stream_options): what comes and goes is long. */
void tn__stream_bound(struct tn__stream *stream, size_t input_bytes_max, size_t output_bytes_max);

/* Call this periodically. A stream that was nearly idle since the last call frees the memory that
 * it has kept for long frames. */
void tn__stream_trim(struct tn__stream *stream);

/* The kernel takes no further bytes while so many wait there that it has not sent. Bytes that are
 * on their way do not count, so a long link stays full. No effect on a Unix socket. */
void tn__stream_bound_kernel(struct tn__stream *stream, uint32_t unsent_bytes_max);

/* Send what was appended, as far as the kernel takes it; the rest follows by itself. */
void tn__stream_flush(struct tn__stream *stream);

/* Bytes appended that have not reached the kernel. */
size_t tn__stream_unsent(const struct tn__stream *stream);

/* Bytes that the kernel has taken since the stream began. The number rises while the other side
 * reads. */
uint64_t tn__stream_sent(const struct tn__stream *stream);

/* Call on_bytes and on_hello no more, and read nothing from the socket. The end of the connection
 * is not noticed then either: see tn__stream_has_ended(). */
void tn__stream_pause(struct tn__stream *stream);

/* Go on. Bytes that the owner had left are given to it again inside this call. */
void tn__stream_resume(struct tn__stream *stream);

/* Has the other side ended the connection, or its half? Works while the stream is paused. */
bool tn__stream_has_ended(const struct tn__stream *stream);

/* End now; no callback follows. NULL is allowed. */
void tn__stream_close(struct tn__stream *stream);

/* End once all that was appended has reached the kernel; no callback follows, input is ignored. The
 * owner is rid of the stream at once. `linger_ms` bounds how long it may take. */
void tn__stream_finish(struct tn__stream *stream, uint64_t linger_ms);

/* The same, but end only when the other side has read all that and closed the connection. A socket
 * that is closed answers further input with a reset, and drops what it has not delivered yet. */
void tn__stream_shut_down(struct tn__stream *stream, uint64_t linger_ms);

/* End as if the stream had failed: on_close follows with this error and reason. */
void tn__stream_cut(struct tn__stream *stream, int error, const char *why);

/* "ADDRESS:PORT" of the other side; valid while the stream is. */
const char *tn__stream_remote(const struct tn__stream *stream);

/* The address of the other side. False: it is not known. */
bool tn__stream_remote_address(const struct tn__stream *stream, struct sockaddr_storage *address);

/* "ADDRESS:PORT" of this side, as the other one sees it where nothing lies between; "unknown". */
void tn__stream_local(const struct tn__stream *stream, char *text, size_t text_size);

/* The common name in the other side's certificate; "" without. */
void tn__stream_subject(const struct tn__stream *stream, char *text, size_t text_size);

/* The session of a TLS stream, to be asked about the other side's certificate; NULL of a plain one.
 * Valid while the stream is. */
const struct tn__tls *tn__stream_tls(const struct tn__stream *stream);

/* The enum tn_error of a libuv error. */
int tn__net_error(int uv_error);

#endif
