/* A client that writes HTTP/2 frame by frame, as hostile clients do. Frames are gathered, and leave
 * with http2_flush(). Every wait is bounded by a time-out of the socket. What goes wrong fails the
 * test. */
#ifndef TN_TESTS_HTTP2_FRAMES_H
#define TN_TESTS_HTTP2_FRAMES_H

#include <nghttp2/nghttp2.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct http2_client {
    int file;
    uint32_t stream; /* the last one that was opened */
    uint8_t out[32768];
    size_t out_length;
    uint8_t in[32768]; /* a frame of the server that has not come whole */
    size_t in_length;
    bool is_stuck;       /* the server has closed, or reads no more: nothing more is sent */
    int goaway;          /* the code of the server's GOAWAY; -1: none has come */
    uint32_t last_kept;  /* the last stream that this GOAWAY names */
    uint32_t resets;     /* RST_STREAM frames of the server */
    uint32_t acks;       /* answered pings */
    uint32_t first_over; /* the stream whose answer was over first; 0: none was */
    uint32_t heads;      /* answers that have begun, and are no mere error */
    uint32_t overs;      /* answers that are over */
    uint64_t data_bytes; /* of all answers */
};

void http2_connect(struct http2_client *client, uint16_t port);
void http2_close(struct http2_client *client);

/* Add a frame. */
void http2_frame(struct http2_client *client, uint8_t type, uint8_t flags, uint32_t stream,
                 const void *payload, size_t length);
/* Add one whose payload is a number. */
void http2_frame_number(struct http2_client *client, uint8_t type, uint32_t stream,
                        uint32_t number);

/* Write the headers of a call of "/etcdserverpb.KV/Range", compressed. Returns their length. */
size_t http2_write_call(uint8_t block[256]);

/* Open a stream with a call of the method at `path`. A message follows. */
void http2_begin_method(struct http2_client *client, const char *path);

/* The same with the header grpc-encoding: gzip. */
void http2_begin_gzip(struct http2_client *client, const char *path);

/* Open a stream with such a call. `ends`: the client sends no message. */
void http2_begin_call(struct http2_client *client, bool ends);

/* Send what was gathered. False: the server has closed, or reads no more. */
bool http2_flush(struct http2_client *client);

/* Take what the server has sent. `waits`: until something comes. False: it has closed. */
bool http2_receive(struct http2_client *client, bool waits);

#endif
