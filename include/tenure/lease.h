/* The lease machine: the protocol that gives each name one owner at a time (PaxosLease,
 * docs/internals/lease.md).
 *
 * Most programs use node.h instead, which runs this machine with sockets, files and a thread. Use
 * lease.h directly if your program has its own event loop and network code.
 *
 * A lease is the ownership of a name for a limited time. A majority of the members must agree to
 * it. One struct tn_lease is one node. It takes part in the decisions about all names of all
 * tables. It does no I/O, reads no clock, starts no threads and allocates no memory. The caller
 * passes events to it and carries out the effects (event.h).
 *
 * The rule names in brackets (P1, A2, J4 ...) are those of docs/internals/lease.md. */
#ifndef TENURE_LEASE_H
#define TENURE_LEASE_H

#include <tenure/event.h>
#include <tenure/export.h>
#include <tenure/sizes.h>
#include <tenure/types.h>

#ifdef __cplusplus
extern "C" {
#endif

struct tn_lease; /* Opaque. */

/* Which members know the owner of a name. */
enum tn_observe {
    TN_OBSERVE_ONLINE = 0, /* all connected members (the default) */
    TN_OBSERVE_OWNER,      /* no announcement: another member knows only its own vote */
    TN_OBSERVE_RETURNING,  /* all members; one that connects again is told at once */
};

/* One lease table: names with the same durations. Zero means the default, in brackets. The first
 * three values must be the same at all members of a cluster. Members compare them when they
 * connect, and refuse a member with others. Durations are in nanoseconds. */
struct tn_lease_table_options {
    /* The lease time (D_P): how long a node owns a name without a renewal. [10 s] */
    tn_time proposer_ns;
    /* D_A: how long the members refuse the name to other nodes. It must be longer than the lease
     * time, because clocks differ. [tn_lease_exclusion_ns(), the least that is safe (T2)] */
    tn_time acceptor_ns;
    /* The restart wait (D_Q): how long a node does not vote after a restart.
     * [tn_lease_exclusion_ns(), the least that is safe (T3)] */
    tn_time restart_wait_ns;
    /* The time from one renewal to the next, below D_P. For a lock of a client of the client port,
     * it is at most D_P / 3. [D_P / 3] */
    tn_time renew_ns;
    tn_time resend_ns;      /* send a message again without an answer after this. [D_P / 16] */
    tn_time back_off_ns;    /* the largest random wait before a retry. [D_P / 20] */
    tn_time hand_over_ns;   /* H3: least time between hand-overs by priority. [10 * D_P] */
    uint32_t names_max;     /* names in use at once; memory is taken for all. [4096] */
    uint32_t contended_max; /* names that this node may own or try to own at once. [names_max] */
    uint32_t observe;       /* enum tn_observe */
    uint32_t reserved;
};

/* The options of one node. Set the struct to zero, then set the fields that are required. Zero
 * means the default, in brackets. */
struct tn_lease_options {
    /* Ids, all different, in the same places at all members. 0: the place is free. */
    tn_node_id members[TN_MEMBERS_MAX];
    uint16_t self;          /* the place of this node in `members` */
    uint32_t members_count; /* 1 to TN_MEMBERS_MAX. Required. */
    tn_member_set voters;   /* the places of those that vote in version 1. [all members] */
    uint32_t configuration; /* J7: the version of the voters, from the node file. [1 if it votes] */
    uint32_t drift_ppm;     /* rho: the largest error of a clock's rate, in millionths. [500] */
    uint64_t restart_word;  /* count of starts << 32 | random number; not UINT64_MAX. Required. */
    uint64_t ceiling;       /* F1: the ceiling from the node file. */
    /* A4: the restart wait of each table, from the last record in the node file; 0: none. After a
     * change of durations, the node waits for the longer of the old and the new time. */
    tn_time former_restart_wait_ns[TN_TABLES_MAX];
    tn_time vanished_restart_wait_ns; /* A4: the same for removed tables; 0: none */
    uint32_t diskless;     /* 1: the node has no node file, and gives no fencing tokens. */
    uint32_t tables_count; /* 1 to TN_TABLES_MAX. [1] */
    uint64_t random;       /* a new random number at each start, for the hash of names. */
    struct tn_lease_table_options tables[TN_TABLES_MAX];
};

/* Fill in the defaults and check all options. On an error, `why` (may be NULL) gets a text with the
 * wrong value and what to do. Errors: TN_ERROR_INVALID. */
TN_SIZED int tn_lease_options_complete(struct tn_lease_options *options, char *why,
                                       size_t why_size);

/* Return the least safe value of acceptor_ns and restart_wait_ns for a lease time (T2, T3):
 *   proposer_ns * (1 + rho) / (1 - rho), rounded up. */
TN_EXPORT tn_time tn_lease_exclusion_ns(tn_time proposer_ns, uint32_t drift_ppm);

/* Return how many bytes tn_lease_init() needs. Call tn_lease_options_complete() first. */
TN_SIZED size_t tn_lease_size(const struct tn_lease_options *options);

/* Make a machine in `memory`. Call tn_lease_options_complete() first. The memory must have
 * tn_lease_size() bytes, all zero, and be aligned to 64 bytes. The caller owns it and frees it
 * after the last call. The restart wait begins at `now` (A4). */
TN_SIZED struct tn_lease *tn_lease_init(void *memory, const struct tn_lease_options *options,
                                        tn_time now);

/* Process one event and fill in the effects. This function cannot fail: it checks the messages of
 * other members, and counts and ignores wrong ones (tn_lease_counters()). The work of one step is
 * bounded. If work is left over, tn_lease_deadline() returns a time in the past. */
TN_EXPORT void tn_lease_step(struct tn_lease *lease, const struct tn_event *event,
                             struct tn_effects *effects);

/* Return when the machine needs the next TN_EVENT_TIMER, or TN_TIME_NEVER. */
TN_EXPORT tn_time tn_lease_deadline(const struct tn_lease *lease);

/* What this node knows about one name. */
struct tn_lease_view {
    uint8_t owned;   /* 1: this node owns the name, until `deadline` */
    uint8_t wanted;  /* 1: this node tries to own the name, or renews it */
    uint8_t certain; /* 0: `node` may be out of date: use it only to find the owner (L1) */
    uint8_t table;
    uint8_t name_bytes;
    uint8_t leaving;         /* 1: owned, but not renewed: the name is released at `deadline` */
    tn_node_id node;         /* the owner; 0: none is known */
    struct tn_ballot ballot; /* of the lease */
    uint64_t token;          /* the fencing token; 0: none is known */
    uint64_t epoch;          /* owned: rises with each tenure of this node (M1) */
    tn_time deadline;        /* owned: the end, on this node's clock; else 0 */
    tn_time remaining;       /* the time left, as far as this node knows */
    char name[TN_NAME_BYTES_MAX];
};

/* Look up one name and fill in `view`. Errors: TN_ERROR_NOT_FOUND (this node knows no owner; `view`
 * shows the name as free). */
TN_SIZED int tn_lease_who(const struct tn_lease *lease, uint32_t table, const char *name,
                          uint32_t name_bytes, tn_time now, struct tn_lease_view *view);

/* List the names of a table. Start with *cursor = 0. Each call fills in one view and moves the
 * cursor. It returns false after the last name. A name that is added or removed between the calls
 * may be missing. */
TN_SIZED bool tn_lease_next(const struct tn_lease *lease, uint32_t table, uint32_t *cursor,
                            tn_time now, struct tn_lease_view *view);

/* Counters since the start. Each line is a field of struct tn_lease_counters and a metric. */
#define TN_LEASE_COUNTER_TABLE(X)                                                                  \
    X(attempts, "attempts started (P1)")                                                           \
    X(tenures, "tenures opened (P4)")                                                              \
    X(renewals, "leases renewed (P4)")                                                             \
    X(losses, "leases lost: the deadline passed")                                                  \
    X(releases, "leases released (P6)")                                                            \
    X(abandons, "attempts abandoned (P5)")                                                         \
    X(promises, "promises given (A1)")                                                             \
    X(closed, "prepares refused: another node owns the name (A1)")                                 \
    X(rejected, "prepares refused: a higher ballot was promised (A1)")                             \
    X(accepted, "accepts granted (A2)")                                                            \
    X(refused, "accepts refused (A2)")                                                             \
    X(cleared, "leases cleared by a release (A3)")                                                 \
    X(unmatched, "releases of a lease that is not known (A3)")                                     \
    X(expired, "accepted leases that ran out")                                                     \
    X(dropped, "names removed from memory (F2)")                                                   \
    X(waiting, "messages not answered during the restart wait (A4)")                               \
    X(duplicates, "messages refused: a copied directory (A1, A2)")                                 \
    X(leaps, "ballot counters refused: much too high")                                             \
    X(misdirected, "messages refused: the ballot is of another node")                              \
    X(configurations, "messages not answered: another version of the voters (J2)")                 \
    X(durations, "prepares refused: other durations")                                              \
    X(malformed, "messages refused: a field out of range")                                         \
    X(late, "answers ignored: the attempt has ended")                                              \
    X(full, "messages refused: the table of names is full")                                        \
    X(ceilings, "writes of the ceiling to the node file (F1)")                                     \
    X(ceiling_failures, "writes of the ceiling that failed (F4)")                                  \
    X(ceiling_silences, "ballots not answered: the ceiling could not be written (F4)")

struct tn_lease_counters {
#define TN_LEASE_COUNTER_FIELD(name, sentence) uint64_t name;
    TN_LEASE_COUNTER_TABLE(TN_LEASE_COUNTER_FIELD)
#undef TN_LEASE_COUNTER_FIELD
};

TN_SIZED void tn_lease_counters(const struct tn_lease *lease, struct tn_lease_counters *counters);

/* The state of the machine: its numbers, its members, and how many names it has. */
struct tn_lease_status {
    uint64_t restart_word;
    uint64_t counter;       /* the highest ballot counter seen; send it in each frame */
    uint64_t ceiling;       /* F1: from the node file; 0 without one */
    uint32_t configuration; /* J4: the version of the voters that this node votes in; 0: none */
    uint32_t newest;        /* the newest version whose record this node has executed */
    tn_member_set voters;   /* of the newest version, by place */
    uint32_t reserved;
    /* A4: the end of the longest restart wait, on this node's clock. */
    tn_time restart_wait_end;
    uint32_t names_count; /* names in use, in all tables */
    uint32_t owned_count; /* names that this node owns */
    uint32_t members_count;
    uint32_t ceiling_failed; /* 1: the ceiling cannot be written (F4) */
    tn_node_id members[TN_MEMBERS_MAX];
    uint16_t self;
    uint32_t table_names[TN_TABLES_MAX]; /* names in use, in each table */
};

TN_SIZED void tn_lease_status(const struct tn_lease *lease, tn_time now,
                              struct tn_lease_status *status);

/* Return a digest of the table's first three durations and of the drift. Members send it with each
 * PREPARE, to find differences. */
TN_SIZED uint32_t tn_lease_durations_digest(const struct tn_lease_table_options *table,
                                            uint32_t drift_ppm);

/* For tests: check the internal state (lease.md, "Invariants"), and abort with a message if it
 * is wrong. This is slow, as it checks all names. */
TN_EXPORT void tn_lease_check(const struct tn_lease *lease, tn_time now);

/* ---- Sizes: the structs that may grow, and the functions that take them (sizes.h) ----------- */

#define TN_LEASE_STRUCTS(X)                                                                        \
    X(1, tn_lease_view)                                                                            \
    X(2, tn_lease_status)                                                                          \
    X(3, tn_lease_counters)                                                                        \
    X(4, tn_lease_table_options)                                                                   \
    X(5, tn_lease_options)

#define TN_LEASE_FUNCTIONS(X, VOID)                                                                \
    X(int, lease_options_complete,                                                                 \
      (struct tn_lease_options * options, char *why, size_t why_size), (options, why, why_size))   \
    X(size_t, lease_size, (const struct tn_lease_options *options), (options))                     \
    X(struct tn_lease *, lease_init,                                                               \
      (void *memory, const struct tn_lease_options *options, tn_time now), (memory, options, now)) \
    X(int, lease_who,                                                                              \
      (const struct tn_lease *lease, uint32_t table, const char *name, uint32_t name_bytes,        \
       tn_time now, struct tn_lease_view *view),                                                   \
      (lease, table, name, name_bytes, now, view))                                                 \
    X(bool, lease_next,                                                                            \
      (const struct tn_lease *lease, uint32_t table, uint32_t *cursor, tn_time now,                \
       struct tn_lease_view *view),                                                                \
      (lease, table, cursor, now, view))                                                           \
    VOID(void, lease_counters, (const struct tn_lease *lease, struct tn_lease_counters *counters), \
         (lease, counters))                                                                        \
    VOID(void, lease_status,                                                                       \
         (const struct tn_lease *lease, tn_time now, struct tn_lease_status *status),              \
         (lease, now, status))                                                                     \
    X(uint32_t, lease_durations_digest,                                                            \
      (const struct tn_lease_table_options *table, uint32_t drift_ppm), (table, drift_ppm))

static const struct tn_size tn_lease_sizes[] = {TN_LEASE_STRUCTS(TN_SIZE) TN_SIZES_END};
#define TN_SIZES tn_lease_sizes
TN_LEASE_FUNCTIONS(TN_SIZED_FUNCTION, TN_SIZED_VOID_FUNCTION)
#undef TN_SIZES

#ifdef __cplusplus
}
#endif

#endif
