/* Frames between a reporter and a member: the process of another member has ended
 * (node/replica/peers/crash.h).
 *
 *   CONTACT   member -> member, when they have connected: a nonce, from which codes are made
 *   ENDED     reporter -> member
 *   FREE      reporter -> member
 *   HEARD     member -> reporter: the answer to both
 *
 * The header has the member of the process that has ended as its sender, and the restart word of
 * that process. Only a node that the receiver has greeted knows the codes (node/net/key_proof.h).
 * It gives them to its reporter, which needs neither a key nor a certificate.
 *
 * Body: the step (1 byte), zero (1), the successor (2), zero (4), the code (32). Pure. */
#ifndef TN_WIRE_REPORT_H
#define TN_WIRE_REPORT_H

#include "paxos/wire/frame.h"

#define TN_REPORT_CODE_BYTES 32

enum tn__report_step {
    TN_REPORT_CONTACT = 1,
    TN_REPORT_ENDED,
    TN_REPORT_FREE,
    TN_REPORT_HEARD,
    TN_REPORT_STEPS_END,
};

struct tn__report {
    uint8_t step; /* enum tn__report_step */
    uint8_t reserved;
    tn_node_id successor;               /* FREE: who may ask for the leases first; 0: none */
    uint8_t code[TN_REPORT_CODE_BYTES]; /* CONTACT: the nonce */
};

/* Write a whole frame of TN_FRAME_REPORT_BYTES. Of `header` the cluster tag, restart word, sender
 * and receiver are taken. */
void tn__report_write(uint8_t *bytes, const struct tn__frame_header *header,
                      const struct tn__report *report);

/* Read the body of an opened REPORT frame. False: it is none. */
bool tn__report_read(const uint8_t *bytes, struct tn__report *report);

#endif
