/* The proof of the cluster key, before the HELLOs of a connection. See paxos/wire/proof.h for the
 * frames, peers_internal.h for the phases.
 *
 * inv. 1: until the other side has proved itself, it is told nothing but the reason why it is
 * refused, and the text of its refusals is not written to the log. */
#define _GNU_SOURCE
#include "node/net/peers_internal.h"

#include <string.h>

#include "common/base/assert.h"

static const char only_there[] = "it has a cluster key and this member has none. Start all members "
                                 "with the same --cluster-key-file";
static const char only_here[] = "it has no cluster key and this member has one. Start all members "
                                "with the same --cluster-key-file. To move a cluster without one "
                                "to --derived-tls, use --second-key-file";
static const char keys_differ[] =
    "its cluster key is not the one of this member. Copy one key file to all members";

const char *tn__link_key_trouble(const struct link *link)
{
    if (link->peers->key.length == 0) {
        return only_there;
    }
    return link->phase == LINK_NONCE_SENT ? only_here : keys_differ;
}

bool tn__link_is_derived(const struct link *link)
{
    return tn__tls_is_derived(tn__stream_tls(link->stream));
}

bool tn__link_is_certified(const struct link *link)
{
    return tn__link_is_derived(link) ||
           (tn__stream_tls(link->stream) != NULL && tn__tls_context_checks(link->peers->tls));
}

bool tn__link_is_unproved(const struct link *link)
{
    return link->phase == LINK_NONCE_SENT || link->phase == LINK_NONCE_AWAITED ||
           link->phase == LINK_PROOF_SENT;
}

static void send_proof(struct link *link, const struct tn__proof *proof)
{
    uint8_t bytes[TN_FRAME_PROOF_BYTES];
    tn__proof_write(bytes, proof);
    tn__stream_write(link->stream, bytes, sizeof(bytes));
    tn__stream_flush(link->stream);
}

/* OpenSSL gives neither randomness nor HMAC: nothing can be proved. */
static bool give_up(struct link *link)
{
    return tn__link_refuse(link, TN_ERROR_KEY, "no proof of the cluster key can be computed");
}

void tn__link_begin(struct link *link)
{
    tn_assert(link->phase == LINK_DIALLING && link->member != TN_HELLO_NO_MEMBER);
    if (link->peers->key.length == 0 || tn__link_is_derived(link)) {
        link->phase = LINK_HELLO_SENT;
        tn__link_send_hello(link, link->peers->peers[link->member].id);
        return;
    }
    link->phase = LINK_NONCE_SENT;
    if (!tn__cluster_key_nonce(link->dial_nonce)) {
        tn__stream_cut(link->stream, TN_ERROR_KEY, "no proof of the cluster key can be computed");
        return;
    }
    struct tn__proof proof = {0};
    memcpy(proof.nonce, link->dial_nonce, sizeof(proof.nonce));
    send_proof(link, &proof);
}

/* Accepting side: a nonce has come. */
static bool answer_nonce(struct link *link, const struct tn__proof *theirs)
{
    struct tn__proof proof;
    memcpy(link->dial_nonce, theirs->nonce, sizeof(link->dial_nonce));
    if (!tn__cluster_key_nonce(link->accept_nonce) ||
        !tn__cluster_key_code(&link->peers->key, TN_KEY_SIDE_ACCEPT, link->dial_nonce,
                              link->accept_nonce, proof.code)) {
        return give_up(link);
    }
    memcpy(proof.nonce, link->accept_nonce, sizeof(proof.nonce));
    link->phase = LINK_PROOF_SENT;
    send_proof(link, &proof);
    return true;
}

/* Dialling side: the accepting side's proof has come. */
static bool answer_proof(struct link *link, const struct tn__proof *theirs)
{
    const struct tn__cluster_key *key = &link->peers->key;
    memcpy(link->accept_nonce, theirs->nonce, sizeof(link->accept_nonce));
    if (!tn__cluster_key_proves(key, TN_KEY_SIDE_ACCEPT, link->dial_nonce, link->accept_nonce,
                                theirs->code)) {
        return tn__link_refuse(link, TN_ERROR_KEY, keys_differ);
    }
    struct tn__proof proof = {0};
    if (!tn__cluster_key_code(key, TN_KEY_SIDE_DIAL, link->dial_nonce, link->accept_nonce,
                              proof.code)) {
        return give_up(link);
    }
    send_proof(link, &proof);
    link->phase = LINK_HELLO_SENT;
    tn__link_send_hello(link, link->peers->peers[link->member].id);
    return true;
}

bool tn__link_prove(struct link *link, const uint8_t *bytes, const struct tn__frame_header *header)
{
    tn_assert(tn__link_is_unproved(link));
    if (header->kind != TN_FRAME_PROOF) {
        return tn__link_refuse(link, TN_ERROR_KEY, only_here);
    }
    struct tn__proof theirs;
    tn__proof_read(bytes, &theirs);
    switch (link->phase) {
    case LINK_NONCE_AWAITED:
        return answer_nonce(link, &theirs);
    case LINK_NONCE_SENT:
        return answer_proof(link, &theirs);
    default:
        if (!tn__cluster_key_proves(&link->peers->key, TN_KEY_SIDE_DIAL, link->dial_nonce,
                                    link->accept_nonce, theirs.code)) {
            return tn__link_refuse(link, TN_ERROR_KEY, keys_differ);
        }
        link->phase = LINK_HELLO_AWAITED;
        return true;
    }
}
