/* A lease table: the names that share their durations, and where their rule objects are kept.
 *
 * The table holds no rule of the protocol. It finds the record of a name, keeps the queues that say
 * what is due, and drops names that are not used any more. Everything is linked by index inside one
 * block of memory (no pointers); equal durations make every queue first in, first out.
 *
 *   index       u32 open addressing, at most half full, linear probing     name -> slot
 *   names       one cache line each: acceptor object, age link, contender    hot
 *   spellings   the names themselves                                       cold
 *   actives     the other members that attempt or own each name (H5)       warm
 *   tags        the tag of each name's accepted lease (H10)                warm
 *   learners    hints, only where the table observes                       warm
 *   contenders  proposer records, only for names this node wants or owns
 *
 * Queues   ages      names by kept_until = last promise or accept + D_A    drop (F2's floor)
 *          released  free names without a contender, by their release      drop if it is full
 *          work      contenders in an attempt: next resend, or t_d; one    resend, P5
 *                    queue for each length of the wait, so that each is in order
 *          renewals  contenders that hold and idle: renewal start          P1 again
 *          endings   contenders that hold: lease_deadline                  lost
 *          waiting   heap: contenders that wait for a review or a timer    P5, H7
 *                    and those that let go of their lease at a set time    P6
 *
 * Invariants (tn__lease_table_check)
 *   1  every name in use is found by the index, and names_count counts them
 *   2  a contender is in exactly one of work, renewals, waiting, and in endings exactly if it
 *      holds; one that is not wanted holds and is leaving, or rests
 *   3  every queue is sorted by its key
 *   4  names in use are in `ages`
 *   5  a name's contender names that name
 *   6  a name in `released` has no contender, no lease and no hint */
#ifndef TN_LEASE_LEASE_TABLE_H
#define TN_LEASE_LEASE_TABLE_H

#include <tenure/lease.h>

#include "common/node_base/heap.h"
#include "common/node_base/index_list.h"
#include "paxos/lease/lease_acceptor.h"
#include "paxos/lease/lease_adoption.h"
#include "paxos/lease/lease_learner.h"
#include "paxos/lease/lease_proposer.h"
#include "paxos/lease/lease_stretch.h"
#include "paxos/lease/restart_wait.h"

/* The hot record of a name: one cache line. */
struct tn__lease_name {
    struct tn__lease_acceptor acceptor;
    tn_time kept_until;      /* last promise or accept + D_A: then it is dropped (F2) */
    struct tn__link age;     /* in `ages` */
    uint32_t hash;           /* of the spelling; its place in the index follows from it */
    uint32_t contender : 30; /* index + 1 of this node's contender; 0: not wanted here */
    uint32_t is_fenced : 1;  /* H12, for a lease with a tag: its Accept had TN_MESSAGE_FENCED */
    uint32_t is_long : 1;    /* Q6: the last vote or hint was for more than the table's time */
};

_Static_assert(sizeof(struct tn__lease_name) == 64, "a name's hot record is one cache line");
_Static_assert(TN_MEMBERS_MAX <= 16, "a set of members fits 16 bits");

struct tn__lease_spelling {
    uint8_t bytes_count; /* 0: the slot is free */
    char bytes[TN_NAME_BYTES_MAX];
};

enum tn__contender_place {
    TN__CONTENDER_NOWHERE = 0,
    TN__CONTENDER_WORKING,  /* an attempt is in flight */
    TN__CONTENDER_RENEWING, /* holds, and waits for its renewal to begin */
    TN__CONTENDER_WAITING,  /* backs off, or waits for a lease in the way */
    TN__CONTENDER_LEAVING,  /* holds, and releases at `wake`; its attempt in flight is ignored */
};

/* Waits between repetitions: resend_ns, twice, four times, eight times and so on. So a member that
 * is silent for long (a restart wait, A4) is not asked sixteen times a lease. */
#define TN__RESEND_LEVELS 4U
/* One more work queue has the attempts whose wait was shortened (lease_waits.h). */
#define TN__WORK_QUEUES (TN__RESEND_LEVELS + 1U)

/* L2: the answers to the last attempt that name a lease (lease_refusals.h). */
struct tn__lease_refusals {
    uint64_t attempt;       /* the counter of that attempt; 0: no more answers count */
    struct tn_ballot lease; /* none: no answer has named one */
    tn_member_set members;  /* that have named `lease` */
    uint32_t is_due; /* 1: a try has come during the attempt, and needs the next one at once */
};

/* H5: a member's interest in a name (lease_turns.h). */
enum tn__contender_status { TN__STATUS_ABSENT = 0, TN__STATUS_WAITING, TN__STATUS_ACTIVE };

struct tn__lease_contender {
    struct tn__lease_proposer proposer;
    tn_time wake;             /* key in its queue */
    tn_time retry_at;         /* P5, WAITING: when it starts if no message lets it start sooner */
    tn_time retrying_since;   /* H1, H7: when a series of retries began; 0: there is none */
    tn_time stand_back_until; /* H1, H2: no attempt before */
    tn_time handed_over;      /* H3: when it last yielded to a preferred node; 0: never */
    uint64_t passed_counter;  /* H1, with `passed_to`: of the lease that was handed over */
    uint64_t epoch;           /* M1: of the latest tenure; 0: it has opened none */
    struct tn_ballot heir_of; /* H4: whose leases its attempts take over; none */
    struct tn__link queue;    /* in work, renewals or the free list */
    struct tn__link ending;   /* in endings */
    struct tn__lease_refusals refusals;
    struct tn__lease_lock lock;
    tn_member_set waiting; /* H5: the other members that wait for the name */
    uint32_t name;         /* slot */
    tn_node_id successor;  /* H1, LEAVING: the node that the release will name; 0: none */
    tn_node_id passed_to;  /* H1: the successor of a hand-over that has not ended; 0: none */
    uint16_t uninformed;   /* H5: the members that may not know that this node waits */
    uint8_t place;         /* enum tn__contender_place */
    uint8_t wanted;
    uint8_t priority;     /* H3 */
    uint8_t failures;     /* attempts failed in a row: widens the random wait */
    uint8_t ends;         /* 1: in endings */
    uint8_t resends;      /* of the phase in flight, below TN__WORK_QUEUES: which work queue */
    uint8_t held;         /* 1: the last attempt found the lease of another node */
    uint8_t turn;         /* H5: enum tn_turn */
    uint8_t reported;     /* H5: enum tn__contender_status, as the other members know it */
    uint8_t is_successor; /* H1, 1: it was named as the successor, and has sent no Accept since */
    uint8_t never_yields; /* H3, 1: it keeps the name from a preferred member */
    uint8_t retries; /* H7: attempts that failed without a known rival since the last Release */
    uint8_t priorities[TN_MEMBERS_MAX]; /* H5: of each member in `waiting`, by place */
    uint8_t has_rivals;                 /* H5, 1: another member has wanted or owned the name */
    uint8_t serves_locks;               /* H10, 1: a request has stated a tag */
    uint8_t failed_yields; /* H3: yields in a row to a member that was in `unproven` already */
    uint16_t unproven;     /* H3: the members that have not kept the name after its last yield */
    uint16_t withheld;     /* Q7: the members that have got its Accept, and have not answered it */
    uint8_t is_stretched;  /* Q6, 1: its latest attempt is */
    uint8_t reserved[7];
};

/* H1, H5: the node does not want the name any more, but others have competed for it. The contender
 * stays until its timer fires, to end its hand-over and to keep the set of waiters. */
static inline bool tn__lease_contender_rests(const struct tn__lease_contender *contender)
{
    return contender->wanted == 0 && contender->place == TN__CONTENDER_WAITING;
}

struct tn__lease_table {
    struct tn_lease_table_options options; /* as they are used (lease_times.h) */
    struct tn_lease_table_options asked;
    struct tn__restart_wait wait;
    struct tn__lease_stretch stretch;
    tn_time stretched_end;    /* Q6: the latest t_d of a stretched attempt */
    tn_time restart_wait_end; /* A4 */
    tn_time horizon;          /* Q4: no new attempt has an earlier t_d */
    tn_time forsaken;         /* attempts with this t_d or an earlier one count as lost; 0: none */
    tn_time kept_until;       /* of the name that was touched last */
    tn_time dropped_until;    /* the latest kept_until of a dropped name (lease_query.h) */
    uint64_t hash_seed;
    uint64_t index_at; /* offsets of the arrays from this struct */
    uint64_t names_at;
    uint64_t spellings_at;
    uint64_t actives_at;
    uint64_t tags_at;
    uint64_t released_at; /* the links of `released` */
    uint64_t learners_at; /* 0: the table does not observe */
    uint64_t contenders_at;
    uint64_t waiting_at;
    uint64_t places_at;
    uint32_t index_mask;
    uint32_t durations; /* digest that Prepare carries */
    uint32_t names_count;
    uint32_t names_used; /* slots ever used; those beyond were never touched */
    uint32_t names_free; /* index + 1 of the first free slot below names_used, linked by age.next */
    uint32_t contenders_count;
    uint32_t contenders_used;
    uint32_t contenders_free;
    uint32_t owned_count; /* contenders in endings */
    uint32_t waiting_count;
    struct tn__index_list ages;
    struct tn__index_list released;
    struct tn__index_list work[TN__WORK_QUEUES];
    struct tn__index_list renewals;
    struct tn__index_list endings;
};

/* How long an attempt lasts that begins now: D_P, or more after a fall of D_P (Q4). */
static inline tn_time tn__lease_table_attempt_ns(const struct tn__lease_table *table, tn_time now)
{
    tn_time left = table->horizon > now ? table->horizon - now : 0;
    return left > table->options.proposer_ns ? left : table->options.proposer_ns;
}

#define TN__SLOT_NONE UINT32_MAX

/* A name as messages and requests carry it, hashed once. */
struct tn__lease_key {
    const char *bytes;
    uint32_t bytes_count;
    uint32_t hash;
};

/* Bytes of the arrays behind the struct. */
size_t tn__lease_table_bytes(const struct tn_lease_table_options *options);

/* `arrays` is zeroed memory of tn__lease_table_bytes() in the same block as the table. */
void tn__lease_table_init(struct tn__lease_table *table, void *arrays,
                          const struct tn_lease_table_options *options, uint64_t hash_seed);

struct tn__lease_key tn__lease_table_key(const struct tn__lease_table *table, const char *name,
                                         uint32_t name_bytes);

/* Two steps ahead of a find: fetch the key's place in the index, then what stands there. */
void tn__lease_table_fetch_index(const struct tn__lease_table *table, struct tn__lease_key key);
void tn__lease_table_fetch_name(const struct tn__lease_table *table, struct tn__lease_key key);

/* The slot of a name, or TN__SLOT_NONE. */
uint32_t tn__lease_table_find(const struct tn__lease_table *table, struct tn__lease_key key);

/* Add a name that is not there; its promise begins at `floor`. TN__SLOT_NONE: the table is full. */
uint32_t tn__lease_table_add(struct tn__lease_table *table, struct tn__lease_key key,
                             struct tn_ballot floor, tn_time now);

/* A promise, accept or hint was given: keep the name D_A longer, or to the end of its hint. */
void tn__lease_table_touch(struct tn__lease_table *table, uint32_t slot, tn_time now);

/* The oldest name if it is due to be dropped at `now` (or kept on, if it is still in use), else
 * TN__SLOT_NONE. */
uint32_t tn__lease_table_oldest_due(const struct tn__lease_table *table, tn_time now);

/* The name was given up. If it is free now, it is in `released` until it is touched or wanted. */
void tn__lease_table_note_release(struct tn__lease_table *table, uint32_t slot);
bool tn__lease_table_is_released(const struct tn__lease_table *table, uint32_t slot);

void tn__lease_table_drop(struct tn__lease_table *table, uint32_t slot);

/* The contender of a name; made if there is none. NULL: no room. */
struct tn__lease_contender *tn__lease_table_contend(struct tn__lease_table *table, uint32_t slot);
void tn__lease_table_withdraw(struct tn__lease_table *table, struct tn__lease_contender *contender);

/* Put a contender into a queue with this key, out of whichever it was in. `resends` may change only
 * while it is in none. */
void tn__lease_table_place(struct tn__lease_table *table, struct tn__lease_contender *contender,
                           enum tn__contender_place place, tn_time wake);

/* Make `endings` agree with the rule object: in it, sorted, exactly if a lease is held. */
void tn__lease_table_place_ending(struct tn__lease_table *table,
                                  struct tn__lease_contender *contender);

struct tn__lease_name *tn__lease_table_name(const struct tn__lease_table *table, uint32_t slot);
struct tn__lease_spelling *tn__lease_table_spelling(const struct tn__lease_table *table,
                                                    uint32_t slot);
/* H5: the set of the other members that are active for the name. This node's own bit stands for an
 * open hand-over between two others (lease_turns.h). */
uint16_t *tn__lease_table_active(const struct tn__lease_table *table, uint32_t slot);
/* H10: the tag of the acceptor's lease, while that is live; 0: it has none. */
uint64_t *tn__lease_table_tag(const struct tn__lease_table *table, uint32_t slot);
/* NULL where the table does not observe. */
struct tn__lease_learner *tn__lease_table_learner(const struct tn__lease_table *table,
                                                  uint32_t slot);
/* L1: when the lease in the hint must have run out; 0: there is no hint. Its owner's clock may be
 * slower than this node's, so the learner's `until` gets the margin of a vote (T2). */
tn_time tn__lease_table_hint_end(const struct tn__lease_table *table, uint32_t slot);
/* NULL where the name has none. */
struct tn__lease_contender *tn__lease_table_contender(const struct tn__lease_table *table,
                                                      const struct tn__lease_name *name);

/* The contender that is due first in a place or among the endings, or NULL. */
struct tn__lease_contender *tn__lease_table_first(const struct tn__lease_table *table,
                                                  enum tn__contender_place place);
struct tn__lease_contender *tn__lease_table_first_ending(const struct tn__lease_table *table);

/* The earliest key of all queues. */
tn_time tn__lease_table_deadline(const struct tn__lease_table *table);

void tn__lease_table_check(const struct tn__lease_table *table);

#endif
