/* See access.h. */
#include "server/service/access.h"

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
    case TN_RIGHT_ACQUIRE:
    case TN_RIGHT_LOCK:
        return policy.may_lock;
    case TN_RIGHT_ROOT_READ:
    case TN_RIGHT_READ:
    case TN_RIGHT_PUBLIC:
        return true;
    }
    return false;
}

static bool roles_guard_locks(struct tn__access_policy policy)
{
    return (policy.expects_auth || policy.requires_login) && !policy.has_file;
}

bool tn__access_needs_lock_key(enum tn__right right, struct tn__access_policy policy)
{
    bool keeps_lock = right == TN_RIGHT_LOCK || right == TN_RIGHT_READ;
    return roles_guard_locks(policy) &&
           (right == TN_RIGHT_ACQUIRE || (keeps_lock && policy.is_strict));
}

bool tn__access_takes_user_in_json(struct tn__access_policy policy)
{
    return policy.requires_login || policy.is_derived;
}

bool tn__access_explains(struct tn__access_policy policy)
{
    return policy.is_strict || policy.is_derived;
}

enum tn__access_verdict tn__access_decide(enum tn__right right, struct tn__access_policy policy,
                                          enum tn__access_user user)
{
    if (policy.is_root) {
        return TN_ACCESS_GRANTED;
    }
    if (policy.has_file && !file_gives_right(right, policy)) {
        return TN_ACCESS_NOT_IN_FILE;
    }
    bool file_logs_in = policy.is_listed && (!policy.is_strict || user == TN_USER_NO_STORE);
    bool needs_login = policy.requires_login && right != TN_RIGHT_PUBLIC && !file_logs_in;
    bool sets_up_users = right == TN_RIGHT_USERS && !policy.is_strict;
    bool is_guarded =
        (right == TN_RIGHT_ACQUIRE || right == TN_RIGHT_OPERATE) && roles_guard_locks(policy);
    bool needs_root = right == TN_RIGHT_ROOT_WRITE || right == TN_RIGHT_USERS ||
                      right == TN_RIGHT_ROOT_READ ||
                      (right == TN_RIGHT_CLUSTER && !policy.has_file) ||
                      (right == TN_RIGHT_OPERATE && is_guarded);
    if (!needs_login && !needs_root && !is_guarded) {
        return TN_ACCESS_GRANTED;
    }
    switch (user) {
    case TN_USER_UNCHECKED:
        return TN_ACCESS_CHECK_USER;
    case TN_USER_NO_STORE:
    case TN_USER_AUTH_OFF:
        if (needs_login && !sets_up_users) {
            return TN_ACCESS_AUTH_OFF;
        }
        return is_guarded && user == TN_USER_NO_STORE ? TN_ACCESS_NO_LOGIN : TN_ACCESS_GRANTED;
    case TN_USER_ANONYMOUS:
        return TN_ACCESS_NO_LOGIN;
    case TN_USER_STALE:
        return TN_ACCESS_STALE_LOGIN;
    case TN_USER_UNKNOWN:
        return needs_login  ? TN_ACCESS_NO_LOGIN
               : needs_root ? TN_ACCESS_NOT_ROOT
                            : TN_ACCESS_NO_LOCK_KEY;
    case TN_USER_NO_LOCK_KEY:
        return TN_ACCESS_NO_LOCK_KEY;
    case TN_USER_ORDINARY:
        return needs_root ? TN_ACCESS_NOT_ROOT : TN_ACCESS_GRANTED;
    case TN_USER_ROOT:
        return TN_ACCESS_GRANTED;
    }
    return TN_ACCESS_NO_LOGIN;
}
