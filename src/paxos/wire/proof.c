/* PROOF frames to bytes and back: see proof.h. */
#include "paxos/wire/proof.h"

#include <string.h>

_Static_assert(TN_FRAME_HEADER_BYTES + sizeof(struct tn__proof) == TN_FRAME_PROOF_BYTES,
               "the frame is as long as announced");

void tn__proof_write(uint8_t *bytes, const struct tn__proof *proof)
{
    const struct tn__frame_header header = {
        .length = TN_FRAME_PROOF_BYTES,
        .version = TN_PROTOCOL_VERSION_MAX,
        .kind = TN_FRAME_PROOF,
    };
    memcpy(bytes + TN_FRAME_HEADER_BYTES, proof, sizeof(*proof));
    tn__frame_seal(bytes, &header);
}

void tn__proof_read(const uint8_t *bytes, struct tn__proof *proof)
{
    memcpy(proof, bytes + TN_FRAME_HEADER_BYTES, sizeof(*proof));
}
