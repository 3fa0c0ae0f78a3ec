/* etcd's call Snapshot: a backup (backup/backup.h) as a stream, one piece in each message.
 *
 * Over gRPC the backup is a snapshot in etcd's format, once no member's program can be too old to
 * restore that. The JSON route keeps tenure's format, which each released `tenure backup` expects.
 *
 * A piece is made when the client has taken the one before it. So a slow client costs no memory,
 * but what it has not read of the old state stays in the store until it has.
 *
 * The backup has all that was answered before, if there is a leader. Without one it has what this
 * member has, because then a backup may be what saves the data. */
#include "service/etcd_internal.h"

#include "base/assert.h"
#include "base/feature_level.h"

struct download {
    struct tn__service_backup *backup;
    uint64_t bytes_sent;
};

static void end_download(struct tn__etcd_call *call)
{
    const struct download *download = call->detail;
    if (download != NULL) {
        download->backup->end(download->backup);
    }
}

static void send_piece(struct tn__etcd_call *call)
{
    struct download *download = call->detail;
    struct tn__service_backup *backup = download->backup;
    struct tn__etcd_header header;
    struct tn__etcd_snapshot_response response = {.header = &header,
                                                  .version = tn__span_of(TN_ETCD_VERSION)};
    bool goes_on = backup->next(backup, &response.blob);
    if (response.blob.count == 0) {
        tn_assert(goes_on);
        tn__etcd_queue(call); /* clients expect bytes in each message, so another step comes */
        return;
    }
    call->has_more = goes_on;
    tn__etcd_lock(call->service);
    tn__etcd_header(call->service, &header);
    tn__etcd_unlock(call->service);
    download->bytes_sent += response.blob.count;
    if (goes_on) { /* at least 1, as clients may stop at 0 */
        response.remaining_bytes =
            backup->bytes > download->bytes_sent ? backup->bytes - download->bytes_sent : 1;
    }
    tn__etcd_result(call, &tn__etcd_snapshot_response_type, &response, !goes_on);
}

static void begin_download(struct tn__etcd_call *call)
{
    struct tn__service_facts facts = {0};
    if (!tn__etcd_authorize(call)) {
        return;
    }
    TN__HOST_WITH(call->service, look, &facts);
    bool is_for_etcd = call->form->is_grpc && facts.level >= TN_FEATURE_SNAPSHOTS;
    struct download *download = tn__arena_take(&call->arena, sizeof(*download));
    if (download != NULL) {
        download->backup = TN__HOST_WITH(call->service, begin_backup, &call->arena, is_for_etcd);
    }
    if (download == NULL || download->backup == NULL) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_MANY_REQUESTS);
        return;
    }
    call->detail = download;
    send_piece(call);
}

static void begin_without_leader(struct tn__etcd_call *call, enum tn__etcd_error error)
{
    (void)error;
    begin_download(call);
}

void tn__etcd_snapshot(struct tn__etcd_call *call)
{
    static const struct tn__etcd_family family = {.take_latest = begin_download,
                                                  .take_error = begin_without_leader,
                                                  .make_more = send_piece,
                                                  .end = end_download};
    call->family = &family;
    tn__etcd_latest(call);
}
