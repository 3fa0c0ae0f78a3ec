/* Bits of tn_message.flags that are on the wire, but not in the public interface.
 *
 * This header has only constants. */
#ifndef TN_BASE_LEASE_FLAGS_H
#define TN_BASE_LEASE_FLAGS_H

/* Prepare, Accept: the attempt adopts a lock (H12). A tag is in the field `token`: in an Accept, in
 * an adopting Prepare, and in a Promise that answers one. */
#define TN__MESSAGE_ADOPTS 8U

/* An adopting Prepare, and its answer: the second round that confirms the end of a lock (H12). */
#define TN__MESSAGE_CONFIRMS 16U

#endif
