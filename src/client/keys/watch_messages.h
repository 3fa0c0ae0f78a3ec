/* The requests and the messages of a watch stream, in the JSON form of etcd's API. */
#ifndef TN_CLIENT_WATCH_MESSAGES_H
#define TN_CLIENT_WATCH_MESSAGES_H

#include <jansson.h>

#include "client/keys/streams.h"
#include "client/protocol/watch_changes.h"
#include "client/protocol/watch_stream.h"

/* At most so many bytes of a stream's request are for a watcher of this range. */
size_t tn__watch_request_bytes(const json_t *range);

/* The body for the stream's action CONNECT, to be freed. NULL: out of memory. */
char *tn__watch_request(const struct tn__watch_stream *stream, tn_time progress_ns);

/* The body for the stream's action READ, COUNT or SEARCH. NULL: out of memory. */
json_t *tn__watch_check_request(struct tn__watch_stream *stream);

/* The event of a successful answer to it. */
struct tn__watch_event tn__watch_check_event(const struct tn__watch_stream *stream,
                                             const json_t *answer);

/* Decodes a line in steps, because one revision may have a gigabyte of changes. */
struct tn__watch_decoding {
    char *line; /* NULL: it is idle */
    size_t length;
    size_t list_at;  /* where the first change begins */
    size_t at;       /* the same, of the next one */
    json_t *changes; /* NULL: the line is decoded at once */
    /* With the result: the last change, and the created minus the deleted keys. */
    struct tn__watch_event event;
};

/* Takes `line`. */
void tn__watch_decoding_start(struct tn__watch_decoding *decoding, char *line);

/* The caller releases `*json`, which is set with TN_OK. Errors: TN_ERROR_MALFORMED, also if memory
 * is lacking. */
[[nodiscard]] int tn__watch_decoding_step(struct tn__watch_decoding *decoding,
                                          struct tn__task *task, json_t **json);

void tn__watch_decoding_stop(struct tn__watch_decoding *decoding);

/* The message of the decoded line's `result`. It has no batch yet. */
struct tn__watch_message tn__watch_message_of(const struct tn__watch_decoding *decoding,
                                              const json_t *result);

/* A view of the array `events` of a message. */
struct tn__watch_changes tn__watch_changes_of(const json_t *changes);

#endif
