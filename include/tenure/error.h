/* The errors of tenure: one table with the number, the name and a sentence for each.
 *
 * A function that can fail returns 0 or one of these negative numbers. If details are useful (which
 * option, which file), the function also has a parameter `why`, a buffer for a text with them. */
#ifndef TENURE_ERROR_H
#define TENURE_ERROR_H

#include <tenure/export.h>

#ifdef __cplusplus
extern "C" {
#endif

#define TN_ERROR_TABLE(X)                                                                          \
    X(-1, INVALID, "an argument is not valid")                                                     \
    X(-2, NO_MEMORY, "out of memory")                                                              \
    X(-3, BUSY, "too much is waiting already; try again later")                                    \
    X(-4, CLOSED, "the node is stopping or has stopped")                                           \
    X(-5, TIMEOUT, "the time limit passed")                                                        \
    X(-6, CANCELLED, "the request was cancelled")                                                  \
    X(-7, NOT_OWNER, "this node does not own the lease")                                           \
    X(-8, HELD, "another owner holds the lease")                                                   \
    X(-9, NOT_FOUND, "there is no such name, table or member")                                     \
    X(-10, FULL, "the table of names is full")                                                     \
    X(-11, WRONG_THREAD, "this call is not allowed from this thread")                              \
    X(-12, NO_QUORUM, "no majority of the members has agreed in time")                             \
    X(-13, UNKNOWN, "the outcome is not known: it may still be committed")                         \
    X(-14, EVICTED,                                                                                \
      "the group does not know this client id any more, or the client has made a later request")   \
    X(-15, NOT_LEADER, "the group has another leader")                                             \
    X(-16, FILE_LIMIT, "a file would be larger than this process may write (see ulimit -f)")       \
    X(-17, RESERVED, "names that begin with log/ belong to the replicated logs: choose another")   \
    X(-18, CONFLICT, "the members or the state have changed meanwhile: read them again")           \
    X(-19, LAST_VOTER, "the last voter cannot leave the cluster")                                  \
    X(-20, IO, "an operation on a file or a socket failed")                                        \
    X(-21, DAMAGED, "the node file or the log is damaged or missing")                              \
    X(-22, LOCKED, "another process uses this data directory")                                     \
    X(-23, DISK_FULL, "no space left on the device")                                               \
    X(-24, READ_ONLY, "the data directory cannot be written")                                      \
    X(-25, NOT_EMPTY, "the directory belongs to another cluster or node")                          \
    X(-26, VERSION, "the data or the other member has a version that is not supported")            \
    X(-27, OLD_LIBRARY, "the program needs a later version of libtenure")                          \
    X(-28, MACHINE, "the simulator has found a fault of the state machine")                        \
    X(-29, STALLED, "a state machine of this member fails, and executes nothing more")             \
    X(-30, MALFORMED, "the bytes received are not a valid frame or request")                       \
    X(-31, TOO_LARGE, "larger than the limit")                                                     \
    X(-32, CHECKSUM, "the checksum does not match")                                                \
    X(-33, WRONG_CLUSTER, "the peer belongs to another cluster")                                   \
    X(-34, WRONG_MEMBER, "the peer is not the expected member")                                    \
    X(-35, WRONG_CONFIGURATION, "the members, lease tables or drift bound differ")                 \
    X(-36, ADDRESS_IN_USE, "the address is in use by another program")                             \
    X(-37, REFUSED, "the connection was refused")                                                  \
    X(-38, TLS, "the secure connection could not be made")                                         \
    X(-39, OUT_OF_DATE, "the data directory is not the latest of this member")                     \
    X(-40, NO_ADDRESS, "the host name or address is not known to this machine")                    \
    X(-41, KEY, "the cluster key cannot be used, or differs from the other member's")              \
    X(-42, REMOVED, "this node has left the cluster")                                              \
    X(-43, NOT_MEMBER, "no cluster has admitted this node yet")                                    \
    X(-44, WITNESS, "this node is a witness, which holds no data: use another member")             \
    X(-45, ONLY_COPY, "the member has the only copy of a group's data")                            \
    X(-46, NOT_IN_GROUP, "this node is no member of the group")                                    \
    X(-47, DENIED, "the cluster has refused the request")                                          \
    X(-48, COMPACTED, "the changes of that revision are no longer stored")

enum tn_error {
    TN_OK = 0,
#define TN_ERROR_ENUM(code, name, sentence) TN_ERROR_##name = code,
    TN_ERROR_TABLE(TN_ERROR_ENUM)
#undef TN_ERROR_ENUM
};

/* Return the sentence of an error, or "unknown error" for any other number. The text is static: do
 * not free it. */
TN_EXPORT const char *tn_strerror(int error);

/* Return the name of an error, such as "TN_ERROR_LOCKED", or "unknown" for any other number. The
 * text is static: do not free it. */
TN_EXPORT const char *tn_err_name(int error);

#ifdef __cplusplus
}
#endif

#endif
