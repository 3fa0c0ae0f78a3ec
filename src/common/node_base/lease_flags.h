/* Bits of tn_message.flags that are on the wire, but not in the public interface.
 *
 * This header has only constants. */
#ifndef TN_BASE_LEASE_FLAGS_H
#define TN_BASE_LEASE_FLAGS_H

/* Prepare, Accept: the attempt adopts a lock (H12). A tag is in the field `token`: in an Accept, in
 * an adopting Prepare, and in a Promise that answers one. */
#define TN__MESSAGE_ADOPTS 8U

/* A repeated Prepare, and its answer. It confirms the end of a lock (H12), or that the acceptor has
 * got the Accept of a stretched attempt (Q7). */
#define TN__MESSAGE_CONFIRMS 16U

#endif
