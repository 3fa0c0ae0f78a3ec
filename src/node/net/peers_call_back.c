/*
 * Verifies that a joining node really listens at the address that it claims, by connecting to that
 * address. See "Calls back" in peers.h.
 *
 *   this member                           the process at the address
 *   HELLO, addressed to a joining node -->
 *                                      <-- HELLO of a joining node: its name and data directory id
 *                                      <-- or a REFUSAL, if it is a member
 *
 * This connection ends after the reply. The check is not authentication, and it is skipped for a
 * joining node that has authenticated with the cluster key or a verified certificate. This member
 * connects with TLS if the joining node has connected to this member with TLS.
 *
 * Invariants:
 *   1. An address has one entry in peers->calls and at most one connection. It is dialled at most
 *      once per timer tick (TN_PEERS_TICK_MS).
 *   2. A reply is cached for at most KEPT_TICKS.
 */
#define _GNU_SOURCE
#include "node/net/peers_internal.h"

#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"

/*
 * A member verifies a joining node's address by connecting to it, and caches the result this long:
 * 10 s. The joining node retries within TN_PEERS_BACK_OFF_MS_MAX (2 s), so its retry finds the
 * result in the cache.
 */
#define KEPT_TICKS 20U

/* ---- One call -------------------------------------------------------------------------------- */

static void hang_up(struct call_back *call)
{
    tn__stream_close(call->stream);
    call->stream = NULL;
}

static void note_failure(struct call_back *call, const char *why)
{
    call->found = (struct tn__hello_found){.state = TN_FOUND_NO_NEWCOMER};
    snprintf(call->found.why, sizeof(call->found.why), "%.*s", (int)TN_WHY_BYTES_MAX, why);
    call->found_ticks = 0;
}

static void note_answer(struct call_back *call, const uint8_t *bytes, uint32_t frame_bytes)
{
    const struct tn__frame_expected anything = {0};
    struct tn__frame_header header;
    struct tn__refusal refusal;
    struct tn__hello hello;
    enum tn__frame_fault fault = tn__frame_open(bytes, frame_bytes, &anything, &header);
    if (fault != TN_FRAME_FAULT_NONE) {
        note_failure(call, tn__frame_fault_text(fault));
    } else if (header.kind == TN_FRAME_REFUSAL && tn__refusal_read(bytes, &header, &refusal) == 0) {
        note_failure(call, refusal.text);
    } else if (header.kind != TN_FRAME_HELLO || tn__hello_read(bytes, &header, &hello) != 0 ||
               hello.node != TN_HELLO_NEWCOMER) {
        note_failure(call, "another process answers there");
    } else {
        call->found = (struct tn__hello_found){.state = TN_FOUND_NEWCOMER};
        memcpy(call->found.name, hello.name, sizeof(call->found.name));
        memcpy(call->found.disk_id, hello.disk_id, sizeof(call->found.disk_id));
        call->found_ticks = 0;
    }
}

static void on_open(void *owner)
{
    struct call_back *call = owner;
    uint8_t bytes[TN_FRAME_GREETING_BYTES_MAX];
    uint32_t length = tn__hello_write(bytes, &call->peers->hello, TN_HELLO_NEWCOMER, 0);
    tn__stream_write(call->stream, bytes, length);
    tn__stream_flush(call->stream);
}

static size_t on_bytes(void *owner, const uint8_t *bytes, size_t length)
{
    struct call_back *call = owner;
    uint32_t frame_bytes = 0;
    if (tn__frame_scan(bytes, length, &frame_bytes) != TN_FRAME_FAULT_NONE) {
        note_failure(call, "another program answers there");
    } else if (frame_bytes == 0) {
        return 0;
    } else {
        note_answer(call, bytes, frame_bytes);
    }
    hang_up(call);
    return length;
}

static void on_close(void *owner, int error, const char *why)
{
    struct call_back *call = owner;
    (void)error; /* `why` describes the error */
    call->stream = NULL;
    note_failure(call, why);
}

static void dial(struct call_back *call, bool has_tls)
{
    static const struct tn__stream_events events = {
        .on_open = on_open,
        .on_bytes = on_bytes,
        .on_close = on_close,
    };
    const struct tn__stream_options options = {.events = &events,
                                               .owner = call,
                                               .tls = has_tls ? call->peers->tls : NULL,
                                               .input_bytes_max = TN_FRAME_GREETING_BYTES_MAX,
                                               .output_bytes_max = TN_FRAME_GREETING_BYTES_MAX};
    call->dialled_ticks = 0;
    call->stream = tn__stream_dial(call->peers->net, &options, call->address, call->dials_count++);
    if (call->stream == NULL) {
        note_failure(call, tn_strerror(TN_ERROR_NO_MEMORY));
    }
}

/* ---- All calls ------------------------------------------------------------------------------- */

const struct tn__hello_found *tn__peers_call_back(struct tn__peers *peers, const char *address,
                                                  const struct tn__hello_arrival *arrival)
{
    static const struct tn__hello_found not_yet = {.state = TN_FOUND_NOT_YET};
    tn_assert(address[0] != '\0' && (!arrival->is_proved || arrival->is_only_local));
    struct call_back *unused = NULL;
    for (uint32_t i = 0; i < TN__PEERS_CALLS_MAX; i++) {
        struct call_back *call = &peers->calls[i];
        if (strcmp(call->address, address) == 0) {
            if (call->stream == NULL && call->dialled_ticks > 0) {
                dial(call, arrival->has_tls);
            }
            return &call->found;
        }
        unused = call->address[0] == '\0' ? call : unused;
    }
    if (unused == NULL) {
        /* All entries of peers->calls are in use, so this address cannot be verified yet. A later
         * retry can get an entry, because entries expire after KEPT_TICKS. */
        return &not_yet;
    }
    *unused = (struct call_back){.peers = peers, .found = not_yet};
    snprintf(unused->address, sizeof(unused->address), "%s", address);
    dial(unused, arrival->has_tls);
    return &unused->found;
}

static void watch_call(struct call_back *call)
{
    call->found_ticks += 1;
    if (call->stream == NULL || !tn__stream_is_resolving(call->stream)) {
        call->dialled_ticks += 1;
    }
    if (call->stream != NULL && call->dialled_ticks > TN_PEERS_GREETING_TICKS) {
        char why[TN_WHY_BYTES_MAX + 1];
        tn__stream_explain_wait(call->stream, "no answer within 3 s", why, sizeof(why));
        hang_up(call);
        note_failure(call, why);
    }
    if (call->found_ticks > KEPT_TICKS) {
        call->found = (struct tn__hello_found){.state = TN_FOUND_NOT_YET};
        if (call->stream == NULL) {
            call->address[0] = '\0';
        }
    }
}

void tn__calls_back_watch(struct tn__peers *peers)
{
    for (uint32_t i = 0; i < TN__PEERS_CALLS_MAX; i++) {
        if (peers->calls[i].address[0] != '\0') {
            watch_call(&peers->calls[i]);
        }
    }
}

void tn__calls_back_end(struct tn__peers *peers)
{
    for (uint32_t i = 0; i < TN__PEERS_CALLS_MAX; i++) {
        hang_up(&peers->calls[i]);
    }
}
