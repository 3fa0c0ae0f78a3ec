/* The Import RPC, an extension of etcd's API: uploads a part of a database file (kv_import.h). */
#include "server/service/etcd_internal.h"

#include "server/kv/kv_import.h"

/*
 * Does this part of an imported database fit in the store's quota? The usual check,
 * tn__kv_has_room(), passes if the live keys and the uncompacted history fit. The uploaded parts
 * are neither, so this function checks the store's total size.
 */
static bool import_fits_quota(struct tn__service *service, const struct tn__kv_import *request)
{
    struct tn__kv_status status;
    tn__etcd_lock(service);
    tn__kv_status(service->kv, &status);
    tn__etcd_unlock(service);
    return request->is_last || request->bytes.count == 0 ||
           status.bytes + request->bytes.count <= tn__kv_quota_bytes(service->options.quota);
}

void tn__etcd_import(struct tn__etcd_call *call)
{
    struct tn__kv_import *request = call->request;
    uint8_t *secret = tn__arena_take(&call->arena, TN_KV_SECRET_BYTES);
    if (!import_fits_quota(call->service, request)) {
        tn__etcd_fail(call, TN_ETCD_ERROR_NO_SPACE);
    } else if (secret == NULL || !TN__HOST_WITH(call->service, draw_secret, secret)) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_MANY_REQUESTS);
    } else {
        request->secret = (struct tn__span){secret, TN_KV_SECRET_BYTES};
        tn__etcd_execute(call, TN_KV_IMPORT);
    }
}
