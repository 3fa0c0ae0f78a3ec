/* One stream of changes, as a task of the client's loop. It is the host of
 * client/protocol/watch_stream.h: it turns actions into requests of etcd's JSON API, and their
 * answers into events. The task ends when its last watcher has left.
 *
 * A stream gets no fresh auth token. So a stream with a login also sends a request four times
 * within a token's time, whose answer may have one. */
#ifndef TN_CLIENT_STREAM_TASK_H
#define TN_CLIENT_STREAM_TASK_H

#include "client/keys/streams.h"

/* Open the stream that is due. False: out of memory. */
[[nodiscard]] bool tn__stream_task_start(struct tn__streams *streams, tn_time now);

void tn__stream_task_wake(struct tn__watch_stream *stream);

/* Warn that a watch may be out of date, with the stream's last failure. */
void tn__stream_task_warn(const struct tn__watch_stream *stream,
                          const struct tn__subscriber *subscriber);

#endif
