/* The other members of the cluster: one connection to each, greeted, watched, and made again when
 * lost.
 *
 * Of two members, the one with the higher id connects (the *dialling* member). So a pair has one
 * connection. If a second one comes from the same member, the first is dead, and this node has not
 * noticed yet. The new one replaces it, unless it comes from an earlier start of that member
 * (fault.N3, fault.N8).
 *
 * A member with a new address, or one that has left the cluster while it was down, is dialled in
 * vain or not at all. So a node dials a member itself, each time that it has waited
 * TN_PEERS_AWAITED_TICKS for it. That connection serves like any other, or is refused with the
 * reason.
 *
 * A connection is greeted (paxos/wire/handshake.h) before any vote crosses it. The dialling side
 * sends its HELLO; the accepting one answers with its own HELLO or with a REFUSAL; the dialling one
 * refuses too, or agrees with its first frame of items. So neither side counts the other as
 * connected before both have agreed. The owner decides which HELLO is accepted (on_hello).
 *
 * Addresses. A member may have several, and each host name may have several. All are tried, soon
 * after one another (dial.c). If a connection fails before it is greeted, the next dial starts at
 * another address. Each such failure also starts a round through the fallback addresses, those of
 * the options (common/node_base/fallback.h, peers_fallback.c). They are dialled with the same TLS.
 * Any process may answer there, so one that is not accepted is left without a refusal, and its own
 * refusal is only shown.
 *
 * Round trips. Each side sends a PING when the connection begins, and then every TN_PEERS_TICK_MS.
 * It sends none while an answer is outstanding, so a late answer is a sample like any other.
 *
 * Silence. Each side sends a frame every TN_PEERS_TICK_MS, an empty one if there is nothing to
 * send. It closes a connection that has received nothing for TN_PEERS_SILENT_TICKS of its own
 * ticks. It counts ticks instead of time, so a process that was stopped first reads what has
 * arrived meanwhile.
 *
 * Strangers. Any program that reaches the port can connect. With a cluster key (paxos/wire/proof.h)
 * or with TLS, a connection must first prove that it comes from a member. Without both, its HELLO
 * is believed. At most TN_PEERS_STRANGERS_MAX connections are not greeted yet, each for at most
 * TN_PEERS_GREETING_TICKS. When one more comes, the node finds the address with the most such
 * connections, and closes the oldest of them. So a flood from one address cannot keep a member out,
 * unless it overflows the kernel's queue of the listener. A connection is not closed in its first
 * TN_PEERS_STRANGER_MS_MIN. The new one waits for that time, and the greetings of members are read
 * meanwhile.
 *
 * Certificates. The owner may refuse a checked certificate (on_certificate). It is asked at both
 * sides of each connection, before the HELLO is used or answered. A reporter needs no certificate,
 * as only a connected member gets its codes.
 *
 * TLS whose certificates are not checked only encrypts. Here and below it counts as no TLS.
 *
 * Both schemes. A node with TLS also takes plain connections at an address that begins with
 * "http://". They prove no more than at a node without TLS. The roster has no schemes. So a node
 * whose own address is such a one dials without TLS, and with TLS when the member demands it. Any
 * other node with TLS never dials without.
 *
 * Calls back. Without a key and TLS, nothing in a connection shows where it comes from: a machine
 * may have several addresses, and a router may change them. So the owner has a newcomer's address
 * dialled (tn__peers_call_back()), and compares the process that answers with the one that asks.
 *
 * Other limits. A stranger may send no frame longer than a greeting. A member that does not read is
 * disconnected when TN_PEERS_OUTPUT_BYTES_MAX wait for it. After an invalid frame the connection is
 * closed, with the reason. The dialling member waits between two tries, 50 ms at first and 2 s at
 * most, and chooses the upper half of the wait at random. A member that restarts needs its
 * connections soon, to get the locks of its clients back. So after a connection that was settled,
 * or the first one with a start of that member, TN_PEERS_QUICK_DIALS waits are short. So are the
 * first waits for each member, because members are often started together.
 *
 * Bulk. After tn__peers_want_bulk(), the dialling member makes a second connection to each
 * connected member, with the same greeting, for log entries and long notes. It goes to the socket
 * address of the first connection, and ends with that. The bytes that wait on it are limited. If a
 * member reads too slowly, frames to it are dropped and counted, and nothing else waits for it.
 *
 * A reason is logged when it changes, not each time it occurs. Loop thread only. */
#ifndef TN_NET_PEERS_H
#define TN_NET_PEERS_H

#include <tenure/node.h>

#include "common/node_base/fallback.h"
#include "node/net/key_proof.h"
#include "node/net/own_address.h"
#include "node/net/stream.h"
#include "paxos/wire/frame.h"
#include "paxos/wire/handshake.h"

#define TN_PEERS_TICK_MS 500
#define TN_PEERS_SILENT_TICKS 6   /* 3 s */
#define TN_PEERS_GREETING_TICKS 6 /* 3 s */
#define TN_PEERS_SETTLED_TICKS 10 /* a connection that stood 5 s begins the back-off anew */
#define TN_PEERS_AWAITED_TICKS 10 /* 5 s */
#define TN_PEERS_STRANGERS_MAX 32
#define TN_PEERS_STRANGER_MS_MIN 10
#define TN_PEERS_OUTPUT_BYTES_MAX (16U << 20) /* two messages on each of 100,000 names */
#define TN_PEERS_BULK_BYTES_MAX (32U << 20)   /* four times what one log has under way to a peer */
#define TN_PEERS_BACK_OFF_MS_MIN 50
#define TN_PEERS_BACK_OFF_MS_MAX 2000
#define TN_PEERS_QUICK_DIALS 40
#define TN_PEERS_QUICK_MS_MAX 250

struct tn__peers;

/* How a reporter speaks to a member. */
struct tn__report_contact {
    struct sockaddr_storage address;
    tn_node_id node;
    uint8_t codes[TN_REPORT_STEPS_END][TN_REPORT_CODE_BYTES]; /* by step */
};

/* What the owner is told. Inside these it may send and flush, but not cut or close. */
struct tn__peers_events {
    /* A frame with items of a connected member, header checked, body not. `bytes` are borrowed. A
     * fault that is returned cuts the connection. */
    enum tn__frame_fault (*on_items)(void *owner, uint32_t member, const uint8_t *bytes,
                                     const struct tn__frame_header *header);
    void (*on_connected)(void *owner, uint32_t member, uint64_t restart_word, uint64_t counter);
    void (*on_disconnected)(void *owner, uint32_t member);
    /* The answer to tn__peers_ping(). May be NULL. */
    void (*on_pong)(void *owner, uint32_t member, uint64_t word);
    /* A round trip over the control connection has taken so long. May be NULL. */
    void (*on_round_trip)(void *owner, uint32_t member, tn_time sample_ns);
    /* A frame with a lock, header checked, body not. NULL: such frames are faults. */
    enum tn__frame_fault (*on_lock)(void *owner, uint32_t member, const uint8_t *bytes,
                                    const struct tn__frame_header *header);
    /* A frame of logs or levels, header checked, body not. NULL: such frames are faults. */
    enum tn__frame_fault (*on_messages)(void *owner, uint32_t member, const uint8_t *bytes,
                                        const struct tn__frame_header *header);
    /* The bulk connection to a connected member stands; NULL: never mind. */
    void (*on_bulk)(void *owner, uint32_t member);
    /* More of an unfinished frame has come over it, `bytes` so far. May be NULL. */
    void (*on_part)(void *owner, uint32_t member, size_t bytes);
    /* A HELLO has arrived with a checked certificate. Returns 0, or the error that refuses the
     * connection, with `why`. It must change nothing. NULL: each certificate of the CA passes. */
    int (*on_certificate)(void *owner, const struct tn__tls *tls, const struct tn__hello *theirs,
                          struct tn__text *why);
    /* A HELLO has arrived: fill in the answer (node/replica/peers/greeting.h decides). */
    void (*on_hello)(void *owner, const struct tn__hello_arrival *arrival,
                     struct tn__hello_answer *answer);
    /* Both sides have accepted. False: the connection is refused all the same, and the member may
     * greet again. */
    bool (*on_agreed)(void *owner, uint32_t member, const struct tn__hello_accepted *accepted);
    /* The other side has refused this node, and that connection is gone. `member`:
     * TN_HELLO_NO_MEMBER if nothing shows that it is one. tn__peers_silence() may be called. */
    void (*on_refused)(void *owner, uint32_t member, const struct tn__frame_header *header,
                       int error);
    /* A member has given what this node's reporter needs to speak to it. NULL: there is none. */
    void (*on_contact)(void *owner, uint32_t member, const struct tn__report_contact *contact);
    /* The reporter of a member: its process of this restart word has ended. `report` has the step
     * and the successor. An answer follows. NULL: never mind. */
    void (*on_report)(void *owner, uint32_t member, uint64_t restart_word,
                      const struct tn__report *report);
    void (*on_tick)(void *owner);     /* every TN_PEERS_TICK_MS; may be NULL */
    uint64_t (*counter)(void *owner); /* the highest ballot counter seen, for headers */
    void (*on_log)(void *owner, enum tn_level level, const char *text);
    /* A connection from this address (tn__address_client()) is no member's, and ends for this
     * reason. Called each time. NULL: on_log() gets a bounded number of such messages. */
    void (*on_stranger)(void *owner, const char *client, const char *why);
};

/* Times of a frame to a member and back, counted by the first border that is not below them:
 * 0.1 ms, 0.2 ms, 0.4 ms ... 3.2768 s. The last count is for longer ones. */
#define TN_PEERS_ROUND_TRIP_BORDERS 16U
#define TN_PEERS_ROUND_TRIP_NS_MIN (100 * TN_MICROSECOND)

/* What has passed between this node and a member, since one of them came. */
struct tn__peers_traffic {
    uint64_t bytes_in;
    uint64_t bytes_out;
    /* Frames that could not be sent. Each TN_PEERS_TICK_MS without a connection counts as one. */
    uint64_t unsent;
    uint64_t round_trips[TN_PEERS_ROUND_TRIP_BORDERS + 1];
    tn_time round_trips_ns; /* all together */
};

struct tn__peers_member {
    char name[TN_MEMBER_NAME_BYTES_MAX + 1];
    char addresses[TN_ADDRESS_BYTES_MAX + 1];    /* all of them, with commas; "": none */
    char address_text[TN_ADDRESS_BYTES_MAX + 1]; /* the first one, which messages show */
    struct tn__address address;                  /* the first one, parsed */
};

/* Set the three fields of the addresses. Errors, with `why`: TN_ERROR_INVALID. */
int tn__peers_member_set(struct tn__peers_member *member, const char *addresses, char *why,
                         size_t why_size);

struct tn__peers_options {
    const struct tn__peers_events *events;
    void *owner;
    const struct tn__hello *hello; /* ours; copied. Its members are those below, in order. */
    const struct tn__peers_member *members;    /* copied; one for each place in the hello */
    const struct tn__fallbacks *fallbacks;     /* copied; NULL: none */
    uint32_t self;                             /* the index of this node */
    struct tn__tls_context *tls;               /* NULL: plain; borrowed */
    const struct tn__cluster_key *key;         /* copied; NULL: none */
    const struct tn__client_port *client_port; /* copied; told in HELLO. NULL: there is none */
    uint64_t random;                           /* seed of the jitter */
    struct tn_node_counters *counters;         /* borrowed; counted into */
};

/* Errors: TN_ERROR_NO_MEMORY, TN_ERROR_IO (no randomness). */
int tn__peers_open(struct tn__peers **peers, struct tn__net *net,
                   const struct tn__peers_options *options);

/* Listen for other members, at one address or several (tn__address_next()). If one of
 * them is among `advertised`, and others reach the member elsewhere (own_address.h), it listens on
 * all addresses of that port. `others`: the addresses of other members, as far as they are known.
 * Errors: as tn__listener_open(). */
int tn__peers_listen(struct tn__peers *peers, const char *addresses, const char *advertised,
                     const struct tn__address *others, uint32_t others_count, char *why,
                     size_t why_size);

/* Can members reach this one at its own address without TLS? */
bool tn__peers_is_plain(const struct tn__peers *peers);

/* The port listened on; 0: none. */
uint16_t tn__peers_port(const struct tn__peers *peers);

/* Begin to dial the members with lower ids. */
void tn__peers_start(struct tn__peers *peers);

/* The members have changed. Connections to those that have left end, and new ones are dialled. The
 * arguments are copied. Not from within an event. */
void tn__peers_learn(struct tn__peers *peers, const struct tn__roster *roster,
                     const struct tn__peers_member members[TN_MEMBERS_MAX]);

/* What further HELLOs state. */
void tn__peers_state_last_write(struct tn__peers *peers, struct tn__last_write last_write);

/* What the last call to this address has found, within 10 s. Begins another call, at most one a
 * tick. Valid until the loop goes on. Precondition: the newcomer has no key or certificate, and
 * `address` comes from an operator, not from a stranger. */
const struct tn__hello_found *tn__peers_call_back(struct tn__peers *peers, const char *address,
                                                  const struct tn__hello_arrival *arrival);

bool tn__peers_connected(const struct tn__peers *peers, uint32_t member);

/* The fallback addresses at which this node has connected to the member. NULL: it is not connected,
 * or in another way, or its stored addresses have changed since. */
const char *tn__peers_fallback_in_use(const struct tn__peers *peers, uint32_t member);

/* Has the last dial that has ended made a TCP connection? */
bool tn__peers_was_reached(const struct tn__peers *peers, uint32_t member);

/* The fields that a frame builder wants for a frame to `member`. */
void tn__peers_header(const struct tn__peers *peers, uint32_t member,
                      struct tn__frame_header *header);

/* Append a whole frame for a member. False: it is not connected, and the frame is dropped. */
bool tn__peers_send(struct tn__peers *peers, uint32_t member, const uint8_t *bytes,
                    uint32_t length);

/* End all connections and make none any more, for this reason (V4: this node's data directory is
 * out of date, so it may neither vote nor propose). Members that connect are still answered. */
void tn__peers_silence(struct tn__peers *peers, const char *why);

/* Speak no version of the protocol below this one any more: state it in each HELLO, and end the
 * connections that have a lower one. Not from within an event. */
void tn__peers_raise(struct tn__peers *peers, uint8_t version_min);

/* Make bulk connections from now on. */
void tn__peers_want_bulk(struct tn__peers *peers);

bool tn__peers_bulk_connected(const struct tn__peers *peers, uint32_t member);

/* Bytes that wait on the bulk connection of a member. */
size_t tn__peers_bulk_unsent(const struct tn__peers *peers, uint32_t member);

/* Append a whole frame of log messages, and take its memory if that saves a copy; `frame` is empty
 * after it. A frame that is at least half full is sent at once, with all before it. False: not
 * connected, or too much waits on the bulk connection: the frame is dropped. */
bool tn__peers_give(struct tn__peers *peers, uint32_t member, enum tn__channel connection,
                    struct tn__buffer *frame);

/* Ask a member to repeat a word, on its own connection. False: it is not connected. */
bool tn__peers_ping(struct tn__peers *peers, uint32_t member, uint64_t word);

/* Hand what was appended to the kernel, the control connections' first; of the bulk connections
 * that have something at most so many. */
void tn__peers_flush(struct tn__peers *peers, uint32_t bulk_most);

/* From now on, a newcomer that is refused for another cluster name gets this one. It is copied. */
void tn__peers_offer_name(struct tn__peers *peers, const char *name);

/* The cluster name in the last refusal by this member; "": none. */
const char *tn__peers_offered_name(const struct tn__peers *peers, uint32_t member);

/* The cause of the refusal, by either side, that tn__peers_status() reports. */
enum tn__refusal_cause tn__peers_refusal_cause(const struct tn__peers *peers, uint32_t member);

/* Fill in what the connection knows of a member: all fields. Each place can be asked about, also
 * before tn__peers_learn() has brought its member. */
void tn__peers_status(const struct tn__peers *peers, uint32_t member,
                      struct tn_node_member_status *status);

/* Valid until the members change. */
const struct tn__peers_traffic *tn__peers_traffic(const struct tn__peers *peers, uint32_t member);

/* End all connections, when the members have read what was appended or after `linger_ms`; no
 * callback follows. The memory is freed once the loop has run its closing callbacks. */
void tn__peers_close(struct tn__peers *peers, uint64_t linger_ms);

#endif
