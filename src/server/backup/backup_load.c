/* Loading a backup or a snapshot into a key-value store: see backup.h. */
#include "server/backup/backup.h"

#include <tenure/error.h>

#include "common/node_base/feature_level.h"
#include "server/kv/kv_secret.h"

static int load_snapshot(struct tn__backup_reader *reader, struct tn__kv *kv)
{
    uint64_t bytes = reader->check.bytes - (reader->lacks_digest ? 0 : TN_BACKUP_DIGEST_BYTES);
    const struct tn__bolt_source source = {
        .context = reader, .bytes = bytes, .read = tn__backup_read_pages};
    struct tn__kv_snapshot_found found;
    struct tn__kv_status status;
    const uint8_t placeholder[TN_KV_SECRET_BYTES] = {0};
    int error = tn__kv_snapshot_load(kv, &source, placeholder, &found, &reader->why);
    if (error == TN_OK) {
        tn__kv_forget_secret(kv);
        tn__kv_status(kv, &status);
        reader->head =
            (struct tn__backup_head){.revision = status.revision, .ceiling = found.ceiling};
        reader->orphans = found.orphans;
    } else if (error == TN_ERROR_DAMAGED) {
        tn__text_add(&reader->why, ". Take a snapshot of another member, or use an older one");
    }
    return error;
}

int tn__backup_load(struct tn__backup_reader *reader, struct tn__kv *kv)
{
    if (reader->is_snapshot) {
        return load_snapshot(reader, kv);
    }
    if (reader->head.is_of_group) {
        tn__text_add(&reader->why, "it is the backup of a program's group, and has no keys. To "
                                   "check or restore it, name it as a regular file");
        return TN_ERROR_INVALID;
    }
    const struct tn__kv_source source = {.context = reader, .read = tn__backup_read_state};
    int error = tn__kv_load(kv, &source);
    tn__kv_forget_members(kv);
    tn__kv_forget_secret(kv);
    /* Read to the end, so that the SHA-256 check shows whether file damage caused a load error. */
    tn__backup_read_rest(reader);
    if (reader->error == TN_OK && error == TN_ERROR_VERSION) {
        tn__text_add(&reader->why, "it " TN_WRITTEN_LATER);
    } else if (reader->error == TN_OK && error != TN_OK) {
        tn__text_add(&reader->why, "this version of tenure can't use it: %s", tn_strerror(error));
    }
    return reader->error != TN_OK ? reader->error : error;
}
