/* etcd's call Snapshot: a backup (backup.h) as a stream, one piece in each message.
 *
 * Over gRPC the backup is a snapshot in etcd's format, once no member's program can be too old to
 * restore that. The JSON route keeps tenure's format, which each released `tenure backup` expects.
 *
 * A piece is made when the client has taken the one before it. So a slow client costs no memory,
 * but what it has not read of the old state stays in the store until it has.
 *
 * The backup has all that was answered before, if there is a leader. Without one it has what this
 * member has, because then a backup may be what saves the data. */
#define _GNU_SOURCE
#include "api/port/api.h"
#include "api/v3/etcd_grpc.h"
#include "api/v3/etcd_host.h"
#include "backup/backup.h"
#include "base/feature_level.h"
#include "os/clock.h"

struct snapshot {
    struct tn__backup backup;
    uint64_t bytes_about; /* of a backup in tenure's format */
    uint64_t bytes_sent;
};

static void end(struct tn__etcd_call *call)
{
    struct snapshot *snapshot = call->detail;
    if (snapshot != NULL) {
        tn__backup_end(&snapshot->backup);
    }
}

/* At least 1 until the digest is sent, as clients may stop at 0. */
static uint64_t bytes_left(const struct snapshot *snapshot)
{
    const struct tn__kv_snapshot *pages = snapshot->backup.snapshot;
    uint64_t bytes = pages != NULL ? tn__kv_snapshot_bytes(pages) + TN_BACKUP_DIGEST_BYTES
                                   : snapshot->bytes_about;
    return bytes > snapshot->bytes_sent ? bytes - snapshot->bytes_sent : 1;
}

static void send_piece(struct tn__etcd_call *call)
{
    struct snapshot *snapshot = call->detail;
    struct tn__etcd_header header;
    struct tn__etcd_snapshot_response response = {
        .header = &header,
        .version = {(const uint8_t *)TN_ETCD_VERSION, strlen(TN_ETCD_VERSION)},
    };
    bool goes_on = tn__backup_next(&snapshot->backup, &response.blob);
    if (response.blob.count == 0) {
        tn__etcd_queue(call); /* clients expect bytes in each message, so another step comes */
        return;
    }
    call->has_more = goes_on;
    tn__etcd_lock(call->service);
    tn__etcd_header(call->service, &header);
    tn__etcd_unlock(call->service);
    snapshot->bytes_sent += response.blob.count;
    response.remaining_bytes = goes_on ? bytes_left(snapshot) : 0;
    if (!goes_on) {
        tn__node_event(tn__etcd_node_of(call), TN_NODE_EVENT_BACKUP,
                       "a backup of %llu bytes is sent to a client",
                       (unsigned long long)snapshot->bytes_sent);
    }
    tn__etcd_result(call, &tn__etcd_snapshot_response_type, &response, !goes_on);
}

static void begin(struct tn__etcd_call *call)
{
    struct tn__kv_status status;
    struct tn_lease_status lease;
    if (!tn__etcd_authorize(call)) {
        return;
    }
    struct snapshot *snapshot = tn__arena_take(&call->arena, sizeof(*snapshot));
    tn_lease_status(tn__node_leases_of(tn__etcd_node_of(call)), tn__clock_now(), &lease);
    tn__etcd_lock(call->service);
    tn__kv_status(call->service->kv, &status);
    tn__etcd_unlock(call->service);
    bool is_for_etcd = tn__grpc_serves(call) &&
                       tn_node_feature_level(tn__etcd_node_of(call)) >= TN_FEATURE_SNAPSHOTS;
    if (snapshot == NULL || !(is_for_etcd ? tn__backup_begin_snapshot : tn__backup_begin)(
                                &snapshot->backup, call->service->kv, lease.ceiling)) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_MANY_REQUESTS);
        return;
    }
    snapshot->bytes_about = TN_BACKUP_HEAD_BYTES + status.bytes;
    call->detail = snapshot;
    send_piece(call);
}

static void begin_without_leader(struct tn__etcd_call *call, enum tn__etcd_error error)
{
    (void)error;
    begin(call);
}

static const struct tn__etcd_family family = {
    .take_latest = begin,
    .take_error = begin_without_leader,
    .make_more = send_piece,
    .end = end,
};

void tn__etcd_snapshot(struct tn__etcd_call *call)
{
    call->family = &family;
    tn__etcd_latest(call);
}
