/* Follows the changes of keys, from a revision on, through any endpoint.
 *
 * A watch outlives its connection. `next` is the first revision that has not been returned. All
 * changes of one revision come in one message, so after a cut the next endpoint begins at `next`,
 * and no change is lost or returned twice. Progress notices move `next` while the keys are quiet.
 * Otherwise a compaction would pass it, and the next endpoint would refuse the watch.
 *
 * A server may be silent for as long as nothing changes. After `silence_ns` the watch therefore
 * reads the key at the same server, through a second connection. A server that hangs, or that has
 * lost the majority, does not answer, and the next one is tried.
 *
 * Behind a load balancer another member may answer that read, which shows nothing about the
 * stream's member. If the store has changed since `next`, the watch then connects anew. It also
 * requests a progress notice, so that the next member need not search the same history again. Some
 * releases of etcd send that notice before older events, so a watch at etcd keeps its connection.
 *
 * A stream gets no fresh auth token. So a watch with a login also sends a request four times within
 * a token's time, whose answer may have one. */
#ifndef TN_CLIENT_KEY_WATCH_H
#define TN_CLIENT_KEY_WATCH_H

#include "client/calls/caller.h"

/* The host sets the first group of fields, and zeroes the others. */
struct tn__key_watch {
    struct tn__caller *caller;
    json_t *range; /* the key, or all that begin with it; borrowed */
    int64_t next;  /* revision; 0: not known yet, begin with the next change */
    tn_time silence_ns;
    tn_time end;

    struct tn__http *node; /* of the connection; NULL: none */
    tn_time begun_at;      /* the end of the last attempt to connect */
    tn_time refresh_at;    /* of the next request for a fresh token; TN_TIME_NEVER: none */
    char member[24];       /* the id of the stream's member, as text; "": not known yet */
    bool is_balanced;      /* one endpoint has led to two members of tenure */
    char why[TN_HTTP_WHY_BYTES];
};

/* Wait for the next message that has events, has a final error, or cancels the watch. The host
 * releases it. NULL: `end` has come, the caller was woken, or no endpoint has served for the time
 * of a round, as `why` describes. */
json_t *tn__key_watch_read(struct tn__key_watch *watch);

/* Close the connection. The next read begins at `next`. */
void tn__key_watch_disconnect(struct tn__key_watch *watch);

/* The reason of a `result` that cancels the watch. This may ask the current endpoint. */
void tn__key_watch_explain_end(const struct tn__key_watch *watch, const json_t *result,
                               char message[TN_CALL_MESSAGE_BYTES]);

/* Send the requests of a watch to the current endpoint, or to the first one after it that serves.
 * Returns the endpoint, whose lines are the messages; or NULL, with the reason in `why`. */
struct tn__http *tn__caller_begin_watch(struct tn__caller *caller, const char *body, tn_time end,
                                        char why[TN_HTTP_WHY_BYTES]);

#endif
