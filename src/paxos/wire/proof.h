/* Proof of the cluster key: three frames before the HELLOs of a connection, where the members share
 * a secret (--cluster-key-file).
 *
 *   dialling side                                     accepting side
 *   nonce D                                     ->
 *                                               <-    nonce A, code("accept", D, A)
 *   code("dial", D, A), then HELLO              ->
 *                                               <-    HELLO
 *
 * A code is HMAC-SHA-256 with the key over the label and both nonces (node/net/key_proof.h). Each
 * side draws its nonce afresh, so a recorded proof is worth nothing. The labels differ, so the code
 * of one side is not one for the other. The accepting side is the first to prove itself, and
 * neither side names itself before the other one has: the fields of the frame's header are zero.
 *
 * Body: the nonce, then the code. What a step does not have is zero. Pure. */
#ifndef TN_WIRE_PROOF_H
#define TN_WIRE_PROOF_H

#include "paxos/wire/frame.h"

#define TN_PROOF_NONCE_BYTES 32
#define TN_PROOF_CODE_BYTES 32

struct tn__proof {
    uint8_t nonce[TN_PROOF_NONCE_BYTES];
    uint8_t code[TN_PROOF_CODE_BYTES];
};

/* Write a whole PROOF frame of TN_FRAME_PROOF_BYTES. */
void tn__proof_write(uint8_t *bytes, const struct tn__proof *proof);

/* Read the body of an opened PROOF frame. */
void tn__proof_read(const uint8_t *bytes, struct tn__proof *proof);

#endif
