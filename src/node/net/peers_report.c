/* Reporters: small processes that outlive a member's and say that it has ended
 * (paxos/wire/report.h).
 *
 * When two members have connected, each gives the other a nonce. From that each makes the codes
 * with which its reporter can speak to the other one. A reporter connects as a stranger, without
 * TLS: what it says is no secret after the process has ended, and the codes prove it. */
#define _GNU_SOURCE
#include "node/net/peers_internal.h"

#include <stdlib.h>
#include <string.h>

#include <openssl/crypto.h>

#include "common/base/assert.h"
#include "paxos/wire/report.h"

/* The key that goes into the codes. Members with derived certificates may have different keys while
 * the key changes. They use none, because their nonce is sent encrypted, and only to members. */
static const struct tn__cluster_key *key_of_codes(const struct tn__peers *peers, bool is_derived)
{
    static const struct tn__cluster_key none = {.length = 0};
    return is_derived ? &none : &peers->key;
}

void tn__link_send_contact(struct link *link)
{
    struct tn__peers *peers = link->peers;
    struct tn__frame_header header;
    tn__peers_header(peers, link->member, &header);
    struct tn__report report = {.step = TN_REPORT_CONTACT};
    memcpy(report.code, peers->report_nonces[tn__link_is_derived(link)], sizeof(report.code));
    uint8_t bytes[TN_FRAME_REPORT_BYTES];
    tn__report_write(bytes, &header, &report);
    tn__stream_write(link->stream, bytes, sizeof(bytes));
    tn__stream_flush(link->stream);
}

/* The address where the other side's machine answers, with the port that its member listens on. */
static void find_address(const struct link *link, struct sockaddr_storage *address)
{
    const struct peer *peer = &link->peers->peers[link->member];
    if (!tn__stream_remote_address(link->stream, address) || tn__stream_is_dialled(link->stream)) {
        return;
    }
    if (address->ss_family == AF_INET6) {
        ((struct sockaddr_in6 *)address)->sin6_port = htons(tn__peer_port(peer));
    } else {
        ((struct sockaddr_in *)address)->sin_port = htons(tn__peer_port(peer));
    }
}

/* A member may have no known address, as one whose name belongs to its successor. It can hold read
 * leases all the same. So it is a contact, too, whom the reporter asks in vain (R8). */
enum tn__frame_fault tn__link_take_contact(struct link *link, const uint8_t *bytes)
{
    struct tn__peers *peers = link->peers;
    struct tn__report report;
    struct tn__report_contact contact = {.node = peers->peers[link->member].id};
    if (!tn__report_read(bytes, &report) || report.step != TN_REPORT_CONTACT) {
        return TN_FRAME_FAULT_ITEM;
    }
    if (peers->events->on_contact == NULL) {
        return TN_FRAME_FAULT_NONE;
    }
    find_address(link, &contact.address);
    const struct tn__cluster_key *key = key_of_codes(peers, tn__link_is_derived(link));
    for (uint32_t step = TN_REPORT_ENDED; step <= TN_REPORT_HEARD; step++) {
        if (!tn__cluster_key_report(key, report.code, step, peers->hello.restart_word,
                                    contact.codes[step])) {
            break; /* the member will refuse what the reporter says */
        }
    }
    peers->events->on_contact(peers->owner, link->member, &contact);
    return TN_FRAME_FAULT_NONE;
}

static bool is_true(const struct tn__peers *peers, const struct tn__report *report,
                    const struct tn__frame_header *header, bool is_derived)
{
    uint8_t right[TN_REPORT_CODE_BYTES];
    return (report->step == TN_REPORT_ENDED || report->step == TN_REPORT_FREE) &&
           header->cluster_tag == peers->cluster_tag && header->receiver == peers->hello.node &&
           tn__cluster_key_report(key_of_codes(peers, is_derived), peers->report_nonces[is_derived],
                                  report->step, header->restart_word, right) &&
           CRYPTO_memcmp(right, report->code, sizeof(right)) == 0;
}

bool tn__link_take_report(struct link *link, const uint8_t *bytes,
                          const struct tn__frame_header *header)
{
    struct tn__peers *peers = link->peers;
    struct tn__report report;
    int32_t member = tn__roster_find(&peers->hello.members, header->sender);
    if (!tn__report_read(bytes, &report)) {
        tn__link_fault(link, TN_FRAME_FAULT_ITEM);
        return false;
    }
    bool is_derived = is_true(peers, &report, header, true);
    /* A report may be meant for a former process of this member, or come from one that has left. */
    if (!(is_derived || is_true(peers, &report, header, false)) || member < 0 ||
        (uint32_t)member == peers->self) {
        peers->counters->garbage += 1;
        tn__link_cut(link, TN_ERROR_CLOSED, "");
        return false;
    }
    struct link *own = peers->peers[member].link; /* what it still holds is worth nothing */
    if (own != NULL && own->phase == LINK_CONNECTED && own->restart_word == header->restart_word) {
        tn__link_cut(own, TN_ERROR_CLOSED, "its process has ended");
    }
    if (peers->events->on_report != NULL) {
        peers->events->on_report(peers->owner, (uint32_t)member, header->restart_word, &report);
    }
    report.step = TN_REPORT_HEARD;
    if (tn__cluster_key_report(key_of_codes(peers, is_derived), peers->report_nonces[is_derived],
                               TN_REPORT_HEARD, header->restart_word, report.code)) {
        uint8_t answer[TN_FRAME_REPORT_BYTES];
        tn__report_write(answer, header, &report);
        tn__stream_write(link->stream, answer, sizeof(answer));
        tn__stream_flush(link->stream);
    }
    return true;
}
