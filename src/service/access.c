/* See access.h. */
#include "service/access.h"

static bool file_gives_right(enum tn__right right, struct tn__access_policy policy)
{
    switch (right) {
    case TN_RIGHT_ROOT_WRITE:
    case TN_RIGHT_USERS:
    case TN_RIGHT_WRITE:
        return policy.may_write;
    case TN_RIGHT_CLUSTER:
    case TN_RIGHT_OPERATE:
        return policy.may_operate;
    case TN_RIGHT_LOCK:
        return policy.may_lock;
    case TN_RIGHT_ROOT_READ:
    case TN_RIGHT_READ:
    case TN_RIGHT_PUBLIC:
        return true;
    }
    return false;
}

enum tn__access_verdict tn__access_decide(enum tn__right right, struct tn__access_policy policy,
                                          enum tn__access_user user)
{
    if (policy.has_file && !file_gives_right(right, policy)) {
        return TN_ACCESS_NOT_IN_FILE;
    }
    bool needs_login = policy.requires_login && right != TN_RIGHT_PUBLIC && !policy.is_listed;
    bool needs_root = right == TN_RIGHT_ROOT_WRITE || right == TN_RIGHT_USERS ||
                      right == TN_RIGHT_ROOT_READ ||
                      (right == TN_RIGHT_CLUSTER && !policy.has_file);
    if (!needs_login && !needs_root) {
        return TN_ACCESS_GRANTED;
    }
    switch (user) {
    case TN_USER_UNCHECKED:
        return TN_ACCESS_CHECK_USER;
    case TN_USER_AUTH_OFF:
        return needs_login && right != TN_RIGHT_USERS ? TN_ACCESS_AUTH_OFF : TN_ACCESS_GRANTED;
    case TN_USER_ANONYMOUS:
        return TN_ACCESS_NO_LOGIN;
    case TN_USER_STALE:
        return TN_ACCESS_STALE_LOGIN;
    case TN_USER_UNKNOWN:
        return needs_login ? TN_ACCESS_NO_LOGIN : TN_ACCESS_NOT_ROOT;
    case TN_USER_ORDINARY:
        return needs_root ? TN_ACCESS_NOT_ROOT : TN_ACCESS_GRANTED;
    case TN_USER_ROOT:
        return TN_ACCESS_GRANTED;
    }
    return TN_ACCESS_NO_LOGIN;
}
