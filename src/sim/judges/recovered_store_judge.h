/* The judge of the key-value store after a recovery (G4). The model of service_judge.h knows one
 * cluster only, so this judge takes over from it. It checks what lost_quorum.md promises:
 *
 *   G4.keys      "Writes that only the lost members had are lost": the store keeps the keys of all
 *                chosen slots that the survivor's disk had
 *   G4.revision  "The store raises its revision": no client gets a revision or an event that the
 *                lost cluster may have used
 *   G4.history   "and drops its history": no member serves a client while it still has a revision
 *                of the lost cluster
 *   G4.equal     the members of the new cluster have the same keys and leases */
#ifndef TN_SIM_RECOVERED_STORE_JUDGE_H
#define TN_SIM_RECOVERED_STORE_JUDGE_H

#include "sim/judges/service_judge.h"

struct tn__recovered_store_judge; /* Opaque; free() it. */

/* The process `survivor` is about to be stopped and recovered. Its disk has all chosen values of
 * the store up to `slot`. This ends the checks of `former`, whose model must stay. */
struct tn__recovered_store_judge *tn__recovered_store_judge_new(struct tn__service_judge *former,
                                                                uint32_t survivor, uint64_t slot);

/* Compare the stores. Call this when all members have executed the same slots. */
void tn__recovered_store_judge_end(struct tn__recovered_store_judge *judge);

#endif
