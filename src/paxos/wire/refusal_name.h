/*
 * The cluster's name at the end of a REFUSAL frame (handshake.h): a zero byte, then the name.
 *
 * A joining node sends a hash of its cluster name in its handshake message (HELLO). If the hash
 * does not match, the member refuses the node, and appends the right name to the refusal.
 *
 * In place of a name, one byte from 1 to 31 is a cause (enum tn__refusal_cause). No name has such a
 * byte.
 */
#ifndef TN_WIRE_REFUSAL_NAME_H
#define TN_WIRE_REFUSAL_NAME_H

#include "paxos/wire/handshake.h"

/* Append the cluster's name to the handshake refusal that tn__refusal_write() has put in `bytes`,
 * and return the new length. A name with control characters is left out. */
uint32_t tn__refusal_add_name(uint8_t *bytes, uint32_t length, const char *name);

/*
 * Strip the cluster's name from a REFUSAL that tn__frame_open() has accepted, and copy it to
 * `name`. `name` is "" if the frame has none. `header->length` then excludes the name, for
 * tn__refusal_read(). Errors: TN_ERROR_MALFORMED (the name is empty, too long, or has control
 * characters).
 */
int tn__refusal_cut_name(const uint8_t *bytes, struct tn__frame_header *header,
                         char name[TN_NAME_BYTES_MAX + 1]);

/* The same two for a cause. TN_REFUSAL_NO_CAUSE is left out. Cut the cause before the name. The
 * result may be a cause of a later release. */
uint32_t tn__refusal_add_cause(uint8_t *bytes, uint32_t length, enum tn__refusal_cause cause);
enum tn__refusal_cause tn__refusal_cut_cause(const uint8_t *bytes, struct tn__frame_header *header);

#endif
