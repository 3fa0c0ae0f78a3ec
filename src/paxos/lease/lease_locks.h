/*
 * What the lease machine offers to the locks of clients (src/server/locks), in addition to
 * tenure/lease.h: tags and adoption (H10 to H15). The public structs cannot grow, so the functions
 * below use fields that have no other meaning for a lock.
 *
 * Each ACQUIRE and REOPEN states the tag for the next Accepts, or 0 for none. An owner whose lease
 * has another tag renews at once. If its lease ends before the `not_before` of an ACQUIRE, it
 * renews as soon as a new lease would last until then (H15).
 *
 * An ACQUIRE that adopts gives up a lease that this node holds, without a Release or a notice. Its
 * attempts go on until one of these happens:
 *
 *   OPENED with tn__notice_is_adopted()     this node owns the name
 *   FAILED with TN__REASON_GONE             the node goes on as an ordinary contender
 *   an ACQUIRE with another tag             likewise
 *   a RELEASE                               the votes run out (H13)
 *
 * The caller must keep H13. The `remaining` of an adoption's OPENED covers all time that other
 * members have granted to the client. It counts like time that this node has granted: until it is
 * over, or the client releases the lock, the caller neither releases the name nor reopens it for
 * another client, and a move (H4) includes it.
 */
#ifndef TN_LEASE_LEASE_LOCKS_H
#define TN_LEASE_LEASE_LOCKS_H

#include <tenure/lease.h>

#include "common/node_base/lease_flags.h"

/* Further values of tn_notice.reason. */
enum {
    TN__REASON_GONE = 30, /* FAILED: a majority has no lease with the tag, so the lock has ended */
    TN__REASON_DISPLACED, /* LOST: the member `node` has won a later lease (H14) */
};

/* Bits of tn_notice.reserved, for OPENED, RENEWED and REOPENED. */
enum {
    TN__NOTICE_TAGS = 1, /* `epoch` is the tag that the majority has accepted, or 0 */
    TN__NOTICE_ADOPTED = 2,
};

static inline void tn__request_set_tag(struct tn_request *request, uint64_t tag)
{
    request->ceiling = tag;
}

static inline uint64_t tn__request_tag(const struct tn_request *request)
{
    return request->ceiling;
}

/* Make an ACQUIRE adopt the lock with its tag. */
static inline void tn__request_set_adopts(struct tn_request *request)
{
    request->configuration = 1;
}

static inline bool tn__request_adopts(const struct tn_request *request)
{
    return request->kind == TN_REQUEST_ACQUIRE && request->configuration != 0 &&
           tn__request_tag(request) != 0;
}

/* The tag that a majority has accepted with the lease; 0: none. */
static inline uint64_t tn__notice_tag(const struct tn_notice *notice)
{
    return (notice->reserved & TN__NOTICE_TAGS) != 0 ? notice->epoch : 0;
}

/* H10: may the lock with this tag be granted under the notice's lease? */
static inline bool tn__notice_serves(const struct tn_notice *notice, uint64_t tag)
{
    return (notice->reserved & TN__NOTICE_TAGS) == 0 || notice->epoch == tag;
}

static inline bool tn__notice_is_adopted(const struct tn_notice *notice)
{
    return (notice->reserved & TN__NOTICE_ADOPTED) != 0;
}

/* Requests may state tags. Without this call the machine ignores these fields, in which a program
 * that uses tenure/lease.h may leave any values. */
void tn__lease_use_tags(struct tn_lease *lease);

#endif
