/* The state of a small cluster, packed, and the ways between it and the objects.
 *
 * Ballots are numbered 1, 2, 3 ... in their order, so a counter is number * 2^16 + node: no two
 * attempts share a number, hence the node never decides an order and names may be exchanged. A
 * promise is twice its ballot's number, plus one for a grave (A3) or a floor (F2), which stand just
 * above their ballot. Times are ticks since the beginning.
 *
 * The network is a set, one bit a message, kept with the acceptor that the message comes from or
 * goes to; the other end is its ballot's owner. Two layouts: narrow  kind * 7 + (ballot - 1), for 9
 * kinds and 7 ballots; wide    PREPARE, ACCEPT, RELEASE for 16 ballots each, the replies once a
 * proposer: a reply to any but the attempt in flight is dead and never enters (ENDLESS only).
 *
 * Invariant: unpacking a rule object and packing it again loses nothing but `hint`, which no rule
 * reads (tn__explore_proposer_pack asserts it). */
#ifndef TN_CHECK_EXPLORE_LEASE_STATE_H
#define TN_CHECK_EXPLORE_LEASE_STATE_H

#include <stdbool.h>
#include <stdint.h>

#include "sim/check/explore_lease.h"
#include "sim/check/lease_rows.h"
#include "paxos/lease/ceiling.h"
#include "paxos/lease/lease_acceptor.h"
#include "paxos/lease/lease_proposer.h"
#include "paxos/lease/voter_change.h"

#define TN_EXPLORE_LEASE_PROPOSERS 2
#define TN_EXPLORE_LEASE_ACCEPTORS 5
#define TN_EXPLORE_LEASE_BALLOTS 16
#define TN_EXPLORE_LEASE_BALLOTS_NARROW 7

/* In `restart wait`: the acceptor is down. */
#define TN_EXPLORE_DOWN 255

/* Votes of one acceptor as one proposer remembers them: a nibble a proposer. */
#define TN_EXPLORE_VOTE_OPEN 1U
#define TN_EXPLORE_VOTE_CLOSED 2U
#define TN_EXPLORE_VOTE_ACCEPTED 4U
#define TN_EXPLORE_VOTE_REFUSED 8U

enum tn__explore_message {
    TN_EXPLORE_PREPARE,
    TN_EXPLORE_ACCEPT,
    TN_EXPLORE_RELEASED,
    TN_EXPLORE_PROMISE,       /* no live lease */
    TN_EXPLORE_PROMISE_BASE,  /* the lease being renewed */
    TN_EXPLORE_PROMISE_OTHER, /* an own lease, another than that */
    TN_EXPLORE_ACCEPTED,
    TN_EXPLORE_CLOSED, /* or rejected */
    TN_EXPLORE_REFUSED,
    TN_EXPLORE_MESSAGES_END,
};
#define TN_EXPLORE_REPLIES_BEGIN TN_EXPLORE_PROMISE

/* What a step has broken: inv.L1 and inv.L4 are seen in the state, these only in a transition. */
enum tn__explore_flaw {
    TN_EXPLORE_FLAW_NONE = 0,
    TN_EXPLORE_FLAW_LATE,      /* inv.L2: became owner at or after its own deadline */
    TN_EXPLORE_FLAW_LATE_SEND, /* rule P3: Accept left at or after t_d */
    TN_EXPLORE_FLAW_REPLACED,  /* inv.L7 */
    TN_EXPLORE_FLAW_RELEASED,  /* inv.L8 */
    TN_EXPLORE_FLAW_RENEWAL,   /* inv.L9 */
    TN_EXPLORE_FLAW_TOKEN,     /* inv.L11 */
    TN_EXPLORE_FLAW_PROMISE,   /* inv.P2: a promise fell */
    TN_EXPLORE_FLAW_GHOST,     /* rule A3: a released ballot can still be accepted */
    TN_EXPLORE_FLAW_CEILING,   /* rule F1: an answer left above the durable ceiling */
    TN_EXPLORE_FLAW_VERSION,   /* rule J2: an answer for another version than its own */
    TN_EXPLORE_FLAW_DUPLICATE, /* a ballot was taken for a copied directory's */
    TN_EXPLORE_FLAW_RANKS,     /* more ballots at once than the layout holds: no verdict */
    TN_EXPLORE_FLAWS_END,
};

struct tn__explore_proposer {
    uint8_t phase;
    uint8_t ballot;
    uint8_t base;
    uint8_t active;
    uint8_t attempt_deadline;
    uint8_t lease_deadline;
    uint8_t token; /* the ballot that opened the tenure */
    uint8_t floor; /* this incarnation's last ballot: the next one is above */
    uint8_t incarnation;
    uint8_t down;
    uint8_t clock;      /* RATES */
    uint8_t was_active; /* guides: has been an owner, ever */
    uint8_t unfenced;
    uint8_t past;    /* RATES: in which of the last moments its clock ticked */
    uint8_t version; /* J3: of the attempt; 0: idle, or versions never change */
    uint8_t reserved;
};

struct tn__explore_acceptor {
    uint64_t messages; /* in the network, to and from it */
    uint64_t held;     /* FENCED: its answers that wait for a write */
    uint8_t promised;
    uint8_t accepted;
    uint8_t deadline;
    uint8_t restart_wait; /* when it ends; 0: it has; TN_EXPLORE_DOWN */
    uint8_t votes;
    uint8_t clock; /* RATES. Else, where there is a node file: tn__explore_file_pack() */
    uint16_t file; /* likewise. RATES: as `past` above */
};

struct tn__explore_cluster {
    uint8_t now;
    uint8_t flaw;      /* enum tn__explore_flaw */
    uint8_t highest;   /* FENCED: the largest ballot that ever activated */
    uint8_t majority;  /* J6: 1 + when a majority had reported the last version but one; or 0.
                          GIVE: until when the client of a lease that was given away may act */
    uint8_t reports;   /* J6: how many voters have, and the largest ceiling << 4.
                          GIVE: the ballot up to which an heir takes over; 0: none was given */
    uint8_t used;      /* ballots taken, bit number - 1 */
    uint16_t versions; /* J3: the version that each ballot names, two bits each.
                          GIVE: the ballot that it is the heir of */
    uint8_t owner[TN_EXPLORE_LEASE_BALLOTS]; /* 0: any; else 1 + proposer + 2 * incarnation */
    struct tn__explore_proposer proposers[TN_EXPLORE_LEASE_PROPOSERS];
    struct tn__explore_acceptor acceptors[TN_EXPLORE_LEASE_ACCEPTORS];
};

_Static_assert(sizeof(struct tn__explore_proposer) == 16, "no padding");
_Static_assert(sizeof(struct tn__explore_acceptor) == 24, "no padding");
_Static_assert(sizeof(struct tn__explore_cluster) == 24 + 32 + 24 * 5, "no padding");

static inline bool tn__explore_has(const struct tn__explore_lease *lease, uint32_t feature)
{
    return (lease->config->features & feature) != 0;
}

static inline uint32_t tn__explore_owner_proposer(uint8_t owner)
{
    return (owner - 1U) & 1U;
}

static inline uint32_t tn__explore_owner_incarnation(uint8_t owner)
{
    return (owner - 1U) >> 1;
}

static inline uint8_t tn__explore_owner_code(uint32_t proposer, uint32_t incarnation)
{
    return (uint8_t)(1 + proposer + 2 * incarnation);
}

/* The clock of a node. */
static inline tn_time tn__explore_proposer_now(const struct tn__explore_lease *lease,
                                               const struct tn__explore_cluster *cluster,
                                               uint32_t proposer)
{
    return tn__explore_has(lease, TN_EXPLORE_RATES) ? cluster->proposers[proposer].clock
                                                    : cluster->now;
}

static inline tn_time tn__explore_acceptor_now(const struct tn__explore_lease *lease,
                                               const struct tn__explore_cluster *cluster,
                                               uint32_t acceptor)
{
    return tn__explore_has(lease, TN_EXPLORE_RATES) ? cluster->acceptors[acceptor].clock
                                                    : cluster->now;
}

/* ---- The voters ---------------------------------------------------------------------------- */

static inline bool tn__explore_changes(const struct tn__explore_lease *lease)
{
    return lease->config->versions_count != 0;
}

/* The first version, and the one after the last. */
static inline uint32_t tn__explore_first_version(const struct tn__explore_lease *lease)
{
    return lease->config->former_ballot != 0 ? 2 : 1;
}

static inline uint32_t tn__explore_versions_end(const struct tn__explore_lease *lease)
{
    return tn__explore_first_version(lease) + lease->config->versions_count;
}

/* The acceptors that vote in a version, by index. */
static inline tn_member_set tn__explore_voters(const struct tn__explore_lease *lease,
                                               uint32_t version)
{
    if (version == 0 || !tn__explore_changes(lease)) {
        return (1U << lease->config->acceptors) - 1;
    }
    struct tn__explore_version voters =
        lease->config->versions[version - tn__explore_first_version(lease)];
    return ((1U << voters.count) - 1) << voters.first;
}

static inline uint32_t tn__explore_ballot_version(const struct tn__explore_cluster *cluster,
                                                  uint32_t ballot)
{
    return ballot > TN_EXPLORE_LEASE_BALLOTS_NARROW ? 0U
                                                    : cluster->versions >> 2 * (ballot - 1) & 3U;
}

/* H4: what a ballot is the heir of. */
static inline uint32_t tn__explore_heir_of(const struct tn__explore_lease *lease,
                                           const struct tn__explore_cluster *cluster,
                                           uint32_t ballot)
{
    return ballot != 0 && tn__explore_has(lease, TN_EXPLORE_GIVE)
               ? tn__explore_ballot_version(cluster, ballot)
               : 0;
}

/* ---- Messages ------------------------------------------------------------------------------ */

static inline uint64_t tn__explore_message_bit(const struct tn__explore_lease *lease,
                                               const struct tn__explore_cluster *cluster,
                                               enum tn__explore_message kind, uint32_t ballot)
{
    if (!tn__explore_has(lease, TN_EXPLORE_ENDLESS)) {
        return 1ULL << (kind * TN_EXPLORE_LEASE_BALLOTS_NARROW + ballot - 1);
    }
    if (kind < TN_EXPLORE_REPLIES_BEGIN) {
        return 1ULL << (kind * TN_EXPLORE_LEASE_BALLOTS + ballot - 1);
    }
    uint8_t owner = cluster->owner[ballot - 1];
    uint32_t proposer = tn__explore_owner_proposer(owner);
    if (owner == 0 || cluster->proposers[proposer].ballot != ballot) {
        return 0; /* dead: no process waits for it */
    }
    return 1ULL << (3 * TN_EXPLORE_LEASE_BALLOTS + (kind - TN_EXPLORE_REPLIES_BEGIN) * 2 +
                    proposer);
}

/* The kind and ballot of the message at a bit's position. */
enum tn__explore_message tn__explore_message_at(const struct tn__explore_lease *lease,
                                                const struct tn__explore_cluster *cluster,
                                                uint32_t position, uint32_t *ballot);

/* Wide: replies to the last attempt are dead; a new one must not take them for its own. */
void tn__explore_forget_replies(const struct tn__explore_lease *lease,
                                struct tn__explore_cluster *cluster, uint32_t proposer);

/* ---- Rule objects ---------------------------------------------------------------------------- */

/* To pack an object is to check it.
 *
 * The real ballot of a number; 0: none. */
struct tn_ballot tn__explore_ballot(const struct tn__explore_cluster *cluster, uint32_t ballot);

struct tn__explore_cluster tn__explore_lease_open(const struct tn__explore_lease *lease,
                                                  const void *state);

struct tn__lease_proposer tn__explore_proposer_unpack(const struct tn__explore_lease *lease,
                                                      const struct tn__explore_cluster *cluster,
                                                      uint32_t proposer);
void tn__explore_proposer_pack(const struct tn__explore_lease *lease,
                               struct tn__explore_cluster *cluster, uint32_t proposer,
                               const struct tn__lease_proposer *object);

struct tn__lease_acceptor tn__explore_acceptor_unpack(const struct tn__explore_cluster *cluster,
                                                      uint32_t acceptor);
void tn__explore_acceptor_pack(struct tn__explore_cluster *cluster, uint32_t acceptor,
                               const struct tn__lease_acceptor *object);

/* What a write of the node file says; the ceiling is the number of a ballot just below it. */
struct tn__explore_write {
    uint32_t version; /* 0: there is no such write */
    uint32_t ceiling;
};

/* An acceptor's node file, where ceilings are kept (FENCED) or versions change. Two writes can be
 * in flight; files are written in order. */
struct tn__explore_file {
    struct tn__ceiling ceiling; /* retry_at: 1 after a write that failed */
    struct tn__voter voter;
    struct tn__explore_write disk; /* what a crash leaves */
    struct tn__explore_write older;
    struct tn__explore_write newest;
};

/* The numbers of writes, which the rule objects compare. */
enum { TN_EXPLORE_OLDER = 1, TN_EXPLORE_NEWEST, TN_EXPLORE_NEXT };

static inline bool tn__explore_has_file(const struct tn__explore_lease *lease)
{
    return tn__explore_has(lease, TN_EXPLORE_FENCED) || tn__explore_changes(lease);
}

struct tn__explore_file tn__explore_file_unpack(const struct tn__explore_lease *lease,
                                                const struct tn__explore_cluster *cluster,
                                                uint32_t acceptor);
void tn__explore_file_pack(const struct tn__explore_lease *lease,
                           struct tn__explore_cluster *cluster, uint32_t acceptor,
                           const struct tn__explore_file *file);

/* The ceiling just above the ballot of this number. */
uint64_t tn__explore_ceiling(uint32_t number);

/* The number of a ballot's counter. */
static inline uint32_t tn__explore_number(uint64_t counter)
{
    return (uint32_t)(counter >> 16);
}

/* Give each ballot the number `map[its number]`; 0 for those that nothing refers to. */
void tn__explore_renumber(const struct tn__explore_lease *lease,
                          struct tn__explore_cluster *cluster,
                          const uint8_t map[TN_EXPLORE_LEASE_BALLOTS + 1]);

/* ---- The model's functions ------------------------------------------------------------------ */

void tn__explore_lease_initial(void *context, tn__explore_emit *emit, void *sink);
void tn__explore_lease_successors(void *context, const void *state, tn__explore_emit *emit,
                                  void *sink);
void tn__explore_lease_canonicalise(void *context, void *state);
bool tn__explore_lease_constraint(void *context, const void *state);
const char *tn__explore_lease_check(void *context, const void *state);
uint64_t tn__explore_lease_weight(void *context, const void *state);
void tn__explore_lease_print_state(void *context, const void *state, struct tn__text *text);
void tn__explore_lease_print_event(void *context, uint32_t event, struct tn__text *text);

/* ---- Events: a kind, a node, an argument, a variant, a byte each ----------------------------- */

enum tn__explore_event_kind {
    TN_EXPLORE_EVENT_INITIAL,
    TN_EXPLORE_EVENT_START,   /* proposer, ballot; variant: version (J3) */
    TN_EXPLORE_EVENT_DELIVER, /* acceptor, position; variant: enum below */
    TN_EXPLORE_EVENT_DROP,    /* acceptor, position */
    TN_EXPLORE_EVENT_ABANDON, /* proposer; variant 1: it releases its votes (P7) */
    TN_EXPLORE_EVENT_RELEASE, /* proposer; variant 1: the attempt's release is lost */
    TN_EXPLORE_EVENT_TICK,    /* argument: the fast clocks (RATES) */
    TN_EXPLORE_EVENT_EXPIRE_PROPOSER,
    TN_EXPLORE_EVENT_EXPIRE_ACCEPTOR,
    TN_EXPLORE_EVENT_CRASH_PROPOSER,
    TN_EXPLORE_EVENT_RESTART_PROPOSER,
    TN_EXPLORE_EVENT_CRASH_ACCEPTOR,
    TN_EXPLORE_EVENT_RESTART_ACCEPTOR,
    TN_EXPLORE_EVENT_REPORT,       /* acceptor */
    TN_EXPLORE_EVENT_WRITTEN,      /* acceptor; argument 1: the older of two writes */
    TN_EXPLORE_EVENT_WRITE_FAILED, /* argument 1: the disk has it all the same */
    TN_EXPLORE_EVENT_WRITE_RETRY,
    TN_EXPLORE_EVENT_FORGET,
    TN_EXPLORE_EVENT_EXECUTE, /* acceptor, the version whose record it executes (J4) */
    TN_EXPLORE_EVENT_GIVE,    /* proposer (H4) */
    TN_EXPLORE_EVENTS_END,
};
#define TN_EXPLORE_VARIANT_KEPT 1U     /* the message stays in the network as well */
#define TN_EXPLORE_VARIANT_ANSWERED 2U /* the refusal arrives at once */
#define TN_EXPLORE_VARIANT_STALE 4U    /* with a `now` from before the bytes were there */
#define TN_EXPLORE_VARIANT_REPORTED 8U /* the acceptor's report of its version arrives (J5) */

static inline uint32_t tn__explore_event(enum tn__explore_event_kind kind, uint32_t node,
                                         uint32_t argument, uint32_t variant)
{
    return (uint32_t)kind | node << 8 | argument << 16 | variant << 24;
}

#endif
