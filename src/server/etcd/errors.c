#include "server/etcd/errors.h"

#include <stddef.h>

#include "common/base/assert.h"

#define PREFIX "etcdserver: "

static const struct {
    uint32_t code;
    const char *text;
} errors[] = {
#define ERROR_ROW(constant, code, message) {code, PREFIX message},
    TN_ETCD_ERROR_TABLE(ERROR_ROW)
#undef ERROR_ROW
};

const char *tn__etcd_error_text(enum tn__etcd_error error)
{
    tn_assert(error < TN_ETCD_ERRORS_END);
    return error == TN_ETCD_ERROR_NONE ? "" : errors[error].text;
}

uint32_t tn__etcd_error_code(enum tn__etcd_error error)
{
    tn_assert(error < TN_ETCD_ERRORS_END);
    return errors[error].code;
}

enum tn__condition tn__etcd_error_condition(enum tn__etcd_error error)
{
    return error == TN_ETCD_ERROR_DISK_FULL  ? TN_CONDITION_DISK_FULL
           : error == TN_ETCD_ERROR_ISOLATED ? TN_CONDITION_ISOLATED
           : error == TN_ETCD_ERROR_NOT_OPEN ? TN_CONDITION_CATCHING_UP
                                             : TN_CONDITIONS_END;
}

const char *tn__etcd_error_cause(enum tn__etcd_error error)
{
    if (tn__etcd_error_condition(error) != TN_CONDITIONS_END) {
        return tn__condition_row(tn__etcd_error_condition(error))->name;
    }
    switch (error) {
    case TN_ETCD_ERROR_REMOVED:
        return "removed";
    case TN_ETCD_ERROR_STOPPING:
        return "stopping";
    case TN_ETCD_ERROR_STOPPED:
    case TN_ETCD_ERROR_HALTED:
        return "stopped";
    default:
        return NULL;
    }
}

bool tn__etcd_error_refuses_write(enum tn__etcd_error error)
{
    return error == TN_ETCD_ERROR_ISOLATED || error == TN_ETCD_ERROR_REMOVED ||
           error == TN_ETCD_ERROR_STOPPING || error == TN_ETCD_ERROR_HALTED ||
           error == TN_ETCD_ERROR_NOT_OPEN;
}

const char *tn__etcd_error_reason(enum tn__etcd_error error)
{
    tn_assert(error < TN_ETCD_ERRORS_END);
    return errors[error].text + sizeof(PREFIX) - 1;
}

uint16_t tn__etcd_code_http(uint32_t code)
{
    switch (code) {
    case 0:
        return 200;
    case 1:
        return 408;
    case 3:
    case 11:
        return 400;
    case 4:
        return 504;
    case 5:
        return 404;
    case 6:
    case 10:
        return 409;
    case 7:
        return 403;
    case 8:
        return 429;
    case 9:
        return 412;
    case 12:
        return 501;
    case 14:
        return 503;
    case 16:
        return 401;
    default:
        return 500;
    }
}
