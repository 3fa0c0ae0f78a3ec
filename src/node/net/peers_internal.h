/* What the files of the peers share: peers.c, peers_watch.c, peers_strangers.c, peers_proof.c,
 * peers_greeting.c, peers_call_back.c, peers_fallback.c, peers_outage.c and peers_bulk.c. No other
 * file includes this. */
#ifndef TN_NET_PEERS_INTERNAL_H
#define TN_NET_PEERS_INTERNAL_H

#include "node/net/listener.h"
#include "node/net/own_address.h"
#include "node/net/peers.h"

/*   dialled    DIALLING -> [NONCE_SENT ->] HELLO_SENT -----------------> CONNECTED
 *   accepted   [NONCE_AWAITED -> PROOF_SENT ->] HELLO_AWAITED -> GREETED -> CONNECTED
 * The phases in brackets are passed only with a cluster key (paxos/wire/proof.h). */
enum link_phase {
    LINK_DIALLING = 0,  /* not open yet */
    LINK_NONCE_SENT,    /* the other side's proof is awaited */
    LINK_HELLO_SENT,    /* HELLO or REFUSAL is awaited */
    LINK_NONCE_AWAITED, /* nothing has come yet */
    LINK_PROOF_SENT,    /* the other side's proof is awaited */
    LINK_HELLO_AWAITED,
    LINK_GREETED, /* both HELLOs are exchanged, the first frame is awaited */
    LINK_CONNECTED,
};

/* One connection. */
struct link {
    struct tn__peers *peers;
    struct tn__stream *stream;
    enum link_phase phase;
    uint32_t member;             /* index; TN_HELLO_NO_MEMBER while unknown */
    enum tn__channel connection; /* of an accepted one known from its HELLO on */
    uint32_t age_ticks;
    uint32_t silent_ticks;
    uint64_t accepted_ms;    /* accepted: when, by uv_now() */
    uint64_t accepted_waits; /* accepted: `waits_count` then */
    char client[64];         /* accepted: tn__address_client() of the other side */
    bool needs_tls;          /* accepted: only a reporter may speak without it */
    bool is_fallback;        /* dialled at a fallback address */
    bool is_given_up;        /* dialled: this node ends it, although the address has not failed */
    bool is_from_self;       /* accepted: this very process has dialled it */
    uint8_t dial_nonce[TN_PROOF_NONCE_BYTES];
    uint8_t accept_nonce[TN_PROOF_NONCE_BYTES];
    uint8_t version;    /* of the protocol: the highest that both HELLOs have */
    bool sent;          /* something since the last tick */
    bool dirty;         /* something since the last flush */
    uint64_t pinged_at; /* uv_hrtime() of the outstanding PING, and its word; 0: none */
    uint64_t restart_word;
    uint64_t counter;
    struct tn__hello_accepted accepted; /* for on_agreed() */
    char client_url[TN_CLIENT_URL_BYTES_MAX + 1];
    enum tn__refusal_cause refusal_cause; /* set when either side refuses */
};

/* The dials of one member's fallback addresses (peers_fallback.c). */
struct search {
    struct link *link; /* the dial under way, not connected yet; NULL: no round runs */
    uint32_t index;    /* of the fallback that `link` dials */
    uint32_t left;     /* the fallbacks that this round has still to dial, a bit for each */
    uint32_t found;    /* index of the fallback that has worked last; a round starts there */
    uint32_t rounds_count;
    bool has_stored_failed;               /* a dial of the present stored addresses has failed */
    bool has_answer;                      /* `round_why` is of a process that was reached */
    char round_why[TN_WHY_BYTES_MAX + 1]; /* "ADDRESS: reason", of this round so far; "": none */
    char why[TN_WHY_BYTES_MAX + 1];       /* the same of the last whole round */
};

/* One member. */
struct peer {
    struct tn__peers *peers;
    struct tn__peers_member is;
    tn_node_id id;
    struct link *link; /* the control connection: connected, or being dialled */
    struct link *bulk; /* the same; only while `link` is connected */
    struct search search;
    uv_timer_t redial;
    uv_timer_t redial_bulk;
    uint32_t failed_dials; /* so far; they rotate the addresses */
    uint32_t back_off_step;
    uint32_t quick_dials; /* so many more waits are at most TN_PEERS_QUICK_MS_MAX */
    uint32_t back_off_step_bulk;
    uint32_t outage_ticks;      /* since `link` was last settled (peers_outage.c) */
    uint32_t bulk_outage_ticks; /* the same for `bulk`, while this node dials it */
    uint32_t away_ticks;        /* since `link` was last connected */
    uint32_t timeouts_count;    /* connections that have timed out since one has lasted */
    uint32_t quiet_until_tick;  /* no further message that it is in another cluster before */
    uint32_t awaited_ticks;     /* since this node began to wait for the member's dial */
    bool was_reached;           /* the last connection that has ended was made, by a dial */
    bool needs_tls;             /* it has refused a connection without TLS, and not ended since */
    bool bulk_told;             /* that the bulk connection cannot be made was logged */
    uint64_t restart_word;      /* as last greeted */
    uint64_t connected_at;      /* uv_hrtime() */
    uint64_t connects_count;
    struct tn__peers_traffic traffic;
    bool second_told; /* another connection in its name was refused, and that was logged */
    enum tn_member_state state;
    int error;
    char why[TN_WHY_BYTES_MAX + 1];
    char client_url[TN_CLIENT_URL_BYTES_MAX + 1];
    char offered_name[TN_NAME_BYTES_MAX + 1]; /* tn__peers_offered_name() */
    enum tn__refusal_cause refusal_cause;     /* tn__peers_refusal_cause() */
};

/* One for each name of a list, and one for each reserved place. */
#define TN__PEERS_CALLS_MAX (2U * TN_MEMBERS_MAX)

/* The calls to one address where a newcomer is expected. */
struct call_back {
    struct tn__peers *peers;
    char address[TN_ADDRESS_BYTES_MAX + 1]; /* "": the entry is free */
    struct tn__stream *stream;              /* NULL: no call is under way */
    uint32_t dials_count;
    uint32_t dialled_ticks; /* since the last call began, without the lookup of its name */
    uint32_t found_ticks;   /* since `found` was set */
    struct tn__hello_found found;
};

struct tn__peers {
    struct tn__net *net;
    const struct tn__peers_events *events;
    void *owner;
    struct tn__hello hello;
    uint32_t self;
    uint32_t members_count;
    struct tn__tls_context *tls;
    struct tn__cluster_key key; /* of length 0: none */
    struct tn__client_port client_port;
    bool client_port_hidden; /* a member cannot be told where it is, and that was logged */
    uint64_t cluster_tag;
    char cluster_name[TN_NAME_BYTES_MAX + 1]; /* tn__peers_offer_name() */
    uint64_t random;
    struct tn_node_counters *counters;
    struct tn__listener *listener;
    char listens[TN_ADDRESS_LIST_BYTES]; /* its addresses, as they were given */
    uv_timer_t tick;
    uint32_t handles_open; /* timers that are not closed yet; the last one frees */
    bool closing;
    bool silent; /* tn__peers_silence() */
    bool bulk_wanted;
    uint32_t messages_left; /* about connections that have not proved who they are */
    uint32_t messages_unsaid;
    uint32_t ticks_count;
    uint32_t other_cluster_tick; /* no message about another cluster before this one */
    uint32_t no_quorum_tick;     /* the same for a newcomer that is refused for lack of a quorum */
    uint32_t no_quorum_digest;   /* CRC of the reason in the last such message */
    /* For the reporters of other members. The second is sent only under derived certificates. */
    uint8_t report_nonces[2][TN_REPORT_CODE_BYTES];
    uint64_t waits_count; /* how often a new connection had to wait for a place */
    struct link *strangers[TN_PEERS_STRANGERS_MAX];
    struct peer peers[TN_MEMBERS_MAX];
    struct call_back calls[TN__PEERS_CALLS_MAX];
    struct tn__fallbacks fallbacks;
    /* The restart word of the process that has last answered at each fallback; 0: none. */
    uint64_t fallback_words[TN_MEMBERS_MAX];
};

__attribute__((format(printf, 3, 4))) void
tn__peers_log(struct tn__peers *peers, enum tn_level level, const char *format, ...);

/* Note why a member cannot be spoken to; logged if it is news. */
void tn__peer_trouble(struct peer *peer, enum tn_member_state state, int error, const char *why);

/* Log why the bulk connection has ended, or can't be made. */
void tn__peer_bulk_trouble(struct peer *peer, enum tn_member_state state, int error,
                           const char *why);

/* Called at each tick. Warns once of a member that stays unreachable. */
void tn__peer_count_outage(struct peer *peer);

/* Dial this member now, if there is no connection. */
void tn__peer_dial(struct peer *peer);

/* peers_watch.c. */
void tn__peers_on_tick(uv_timer_t *timer);

/* Send a PING over a connected control link, unless one is outstanding. */
void tn__link_measure(struct link *link);

/* The member has repeated a word. */
void tn__link_take_pong(struct link *link, uint64_t word);

/* peers_call_back.c. Called at each tick, and when the peers close. */
void tn__calls_back_watch(struct tn__peers *peers);
void tn__calls_back_end(struct tn__peers *peers);

/* peers_fallback.c. A dial of the stored addresses has failed: begin a round, unless one runs. */
void tn__search_begin(struct peer *peer);

/* Is it the link of a round, which is not the member's connection yet? */
static inline bool tn__link_is_searching(const struct link *link)
{
    return link->is_fallback && link->phase != LINK_CONNECTED;
}

/* The link of a round has failed. Frees it, and dials the next fallback. */
void tn__search_forget(struct link *link, int error, const char *why);

/* End the round, and close its link unless that is `connected`, which may be NULL. */
void tn__search_end(struct peer *peer, const struct link *connected);

/* May this certificate speak for the member because of a fallback address? */
bool tn__search_certifies(const struct peer *peer, const struct tn__tls *tls);

/* Why the member is not connected, at its stored addresses and at the fallbacks; "": unknown. */
void tn__peer_explain(const struct peer *peer, char why[TN_WHY_BYTES_MAX + 1]);

/* The port on which a member that has dialled this node is expected to listen. It may have moved
 * just now, so its entry in --peers comes first, unless an operator has set the stored address. */
uint16_t tn__peer_port(const struct peer *peer);

/* peers_strangers.c. May one more message be written that a stranger can cause? So many at once,
 * then one in 10 s. */
#define TN__PEERS_MESSAGES_AT_ONCE 8U
bool tn__peers_may_log(struct tn__peers *peers);

/* Called at each tick. */
void tn__peers_allow_messages(struct tn__peers *peers);

/* Take the connection that waits. NULL: no memory, or it is gone already. */
struct link *tn__link_accept(struct tn__peers *peers, uv_stream_t *listening);

/* A message about a connection that is no member's, within that bound. */
void tn__peers_stranger_log(struct tn__peers *peers, const struct link *link, const char *why);

/* The link is over: forget it, tell the owner if it was connected, dial again if it was dialled.
 * The stream is the caller's to end. Frees the link. */
void tn__link_forget(struct link *link, enum tn_member_state state, int error, const char *why);

/* End a link for this reason, and forget it. */
void tn__link_cut(struct link *link, int error, const char *why);

/* The link has become the connection of its member. */
void tn__link_connected(struct link *link);

/* peers_bulk.c. A bulk connection is over, has become its member's, is to be dialled; that of a
 * member whose control connection is gone ends with it. */
void tn__bulk_forget(struct link *link, enum tn_member_state state, int error, const char *why);
void tn__bulk_connected(struct link *link);
bool tn__bulk_is_dialled(const struct peer *peer); /* by the node that has dialled `link` */
void tn__bulk_dial(struct peer *peer);
void tn__bulk_end(struct peer *peer);

/* A control link, or a bulk link, with its stream being dialled; NULL: no memory. `needs_tls`: use
 * TLS even if this node's own address is a plain one. */
struct link *tn__link_dial_at(struct peer *peer, const char *addresses, uint32_t rotation,
                              bool needs_tls);
struct link *tn__link_dial_bulk(struct peer *peer);
uint64_t tn__peers_back_off_ms(struct tn__peers *peers, uint32_t *step);

/* Send one frame of items without items: "I agree", or "still here". */
void tn__link_send_empty(struct link *link);

/* Check a frame of a member that has said HELLO. */
enum tn__frame_fault tn__link_open_frame(const struct link *link, const uint8_t *bytes,
                                         uint32_t frame_bytes, struct tn__frame_header *header);

/* Take one frame while the link is not connected. False: the link is gone. */
bool tn__link_greet(struct link *link, const uint8_t *bytes, uint32_t frame_bytes);

void tn__link_send_hello(struct link *link, tn_node_id receiver);

/* Tell the other side why, and end. Returns false: the link is gone. */
bool tn__link_refuse(struct link *link, int error, const char *why);

/* peers_proof.c. The stream of a dialled link is open: send a nonce, or HELLO without a key. */
void tn__link_begin(struct link *link);

/* Has the other side shown a certificate that was checked? */
bool tn__link_is_certified(const struct link *link);

/* Has a derived members' CA verified the other side? That replaces the proof of the cluster key,
 * and all checks of the certificate's names. */
bool tn__link_is_derived(const struct link *link);

/* Has the other side still to prove that it has the cluster key? */
bool tn__link_is_unproved(const struct link *link);

/* Take one frame of such a link. False: the link is gone. */
bool tn__link_prove(struct link *link, const uint8_t *bytes, const struct tn__frame_header *header);

/* peers_report.c. Give a member that has connected what its reporter needs, and take the same. */
void tn__link_send_contact(struct link *link);
enum tn__frame_fault tn__link_take_contact(struct link *link, const uint8_t *bytes);
/* Take a REPORT of a connection that is no member's. False: the link is gone. */
bool tn__link_take_report(struct link *link, const uint8_t *bytes,
                          const struct tn__frame_header *header);

/* The other side ends the link with TN_ERROR_KEY: the reason as this side sees it. Static. */
const char *tn__link_key_trouble(const struct link *link);

/* A frame was bad: count, log, end. The link is gone. */
void tn__link_fault(struct link *link, enum tn__frame_fault fault);

/* The other side has refused us, and said so. The link is gone. */
void tn__link_refused(struct link *link, const uint8_t *bytes,
                      const struct tn__frame_header *header);

#endif
