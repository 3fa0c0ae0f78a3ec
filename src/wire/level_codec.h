/*
 * LEVEL frames, which members exchange to raise the feature level (replica/levels.h).
 *
 *   offset  bytes  field, after the frame header
 *        0      1  kind (enum tn__level_message_kind)
 *        1      1  the level in the sender's node file
 *        2      6  zero
 *        8      8  number of the question; 0 in a NOTICE
 *
 * Pure.
 */
#ifndef TN_WIRE_LEVEL_CODEC_H
#define TN_WIRE_LEVEL_CODEC_H

#include "wire/frame.h"

enum tn__level_message_kind {
    /* Asks the peer to confirm that the process which made this connection still runs (U2). */
    TN_LEVEL_MESSAGE_QUESTION = 1,
    TN_LEVEL_MESSAGE_ANSWER,
    TN_LEVEL_MESSAGE_NOTICE, /* the sender has written a feature level to its node file */
};

struct tn__level_message {
    uint64_t question;
    uint8_t kind;
    uint8_t stored;
};

/* Encode `message` as a network frame of TN_FRAME_LEVEL_BYTES. The frame's header is `header`, with
 * the kind and length filled in. */
void tn__level_message_write(uint8_t *bytes, const struct tn__frame_header *header,
                             const struct tn__level_message *message);

/* Decode a network frame about feature levels, after tn__frame_open() has accepted it. Returns
 * false if its body is invalid. */
bool tn__level_message_read(const uint8_t *bytes, struct tn__level_message *message);

#endif
