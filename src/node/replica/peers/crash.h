/* Crashes are reported, so that the other members need not wait for leases to run out (A5, R8).
 *
 * The *reporter* is a small process on the machine of a node. It sleeps until the node's process
 * has ended, which the kernel tells it. So it is certain: no silence and no closed connection is.
 * Then it speaks with each other member:
 *
 *     reporter                                          another member
 *     ENDED: this process has ended               -->   ends the read lease that it may hold from
 *                                                 <--   that process, then answers
 *     when all have answered, or all read leases
 *     of that process have run out:
 *     FREE: what it owned for itself is free      -->   its acceptors release the leases of groups;
 *                                                 <--   the successor hears of it last, and asks
 *                                                       for them at once
 *
 * What a client holds through the process is not released: the client may act on.
 *
 * Why there are never two owners, and no stale read. The process acts no more when ENDED leaves. A
 * member grants a lease anew after FREE only, and nothing is committed under a new lease while a
 * read lease of the old one lasts. A frame that the process has sent before its end may arrive
 * later. It is an answer to nothing that a member still asks (R3), or renews a lease without an
 * owner, which runs out.
 *
 * The reporter cannot ask the node. So the node keeps two times in memory that both share, each
 * before the frame leaves that makes it true. */
#ifndef TN_REPLICA_CRASH_H
#define TN_REPLICA_CRASH_H

#include <stdbool.h>

#include <tenure/types.h>

struct tn__crash_notes {
    tn_time holders_until;   /* other members may hold read leases of this process until then */
    tn_time strangers_until; /* the same of nodes that are members no more: nothing can ask them */
};

/* When FREE may leave. `all_answered`: all other members have answered ENDED. */
static inline tn_time tn__crash_free_at(const struct tn__crash_notes *notes, bool all_answered)
{
    bool waits = !all_answered && notes->holders_until > notes->strangers_until;
    return waits ? notes->holders_until : notes->strangers_until;
}

/* What a reporter knows of the members that it speaks with. The sets have a bit for each; the
 * reporter numbers them as it likes. */
struct tn__crash_report {
    struct tn__crash_notes notes;
    tn_member_set members;
    tn_member_set voters;    /* of them: only these can lead */
    tn_member_set answered;  /* ENDED, or FREE */
    tn_member_set informed;  /* have answered FREE */
    tn_member_set successor; /* the first voter that has answered; 0: none has */
    tn_time free_since;      /* FREE may leave since then; 0: not yet */
};

/* What to say to this member now: FREE (true), or ENDED. */
bool tn__crash_is_free(struct tn__crash_report *report, uint32_t member, tn_time now);
/* The member has answered. `is_free`: FREE, else ENDED. */
void tn__crash_answered(struct tn__crash_report *report, uint32_t member, bool is_free);

/* What a reporter says. */
struct tn__crash {
    uint64_t restart_word; /* of the process that has ended */
    uint32_t member;       /* its place */
    tn_node_id successor;  /* FREE: the member that asks for its leases first; 0: none */
    bool is_free;          /* FREE; else ENDED */
};

#endif
