/*
 * The rule for repeating a long message: no copy is sent while the original may still be under way.
 *
 * No round trip tells how long that is. A value of 1 MB needs eight seconds at 1 Mbit/s, and a copy
 * after each timeout would fill the link for minutes. So a member that misses an answer sends a
 * *bulk ping*. The ping and its pong are short, and both take the bulk connection. When the pong is
 * back, all that the two members had sent to each other before has arrived, or is lost.
 *
 * The log machines, the transfers of checkpoints and the probes ask here before they repeat
 * something. The replica sends the pings that become due by that
 * (node/replica/peers/replica_links.h). Nothing is sent while answers come in time, and no safety
 * rule depends on this.
 */
#ifndef TN_BASE_BULK_PINGS_H
#define TN_BASE_BULK_PINGS_H

#include <tenure/types.h>

/* A copy of so many bytes costs about as much as a ping, and is sent without one. */
#define TN_SHORT_COPY_BYTES_MAX 512U

/* Times of 0 mean never. */
struct tn__bulk_ping {
    tn_time first_at;   /* when the oldest ping without a pong was sent */
    tn_time last_at;    /* when the newest ping was sent. The ping and its pong carry this time */
    tn_time confirmed;  /* the time in the newest pong */
    tn_time arrived_at; /* when a long frame of the member, or a part of one, has last arrived */
};

/* By the members' places. Starts zeroed. */
struct tn__bulk_pings {
    tn_member_set members; /* those that answer pings */
    tn_member_set due;     /* those that must be sent a ping, after all frames of this turn */
    struct tn__bulk_ping to[TN_MEMBERS_MAX];
};

/* In the next two functions, `pings` may be NULL. They return 0 if the message may be repeated now.
 * Otherwise they return the time at which to call them again. */

/* A long message was sent to the member at `sent_at`. */
tn_time tn__bulk_pings_await_sent(struct tn__bulk_pings *pings, uint32_t member, tn_time sent_at,
                                  tn_time now);

/* The member's answer to a request has been overdue since `overdue_at`. It may be long, or wait
 * behind long frames. A member from which no such frames arrive is not waited for. */
tn_time tn__bulk_pings_await_answer(struct tn__bulk_pings *pings, uint32_t member,
                                    tn_time overdue_at, tn_time now);

/* Make a ping due, whenever the last one was sent. */
void tn__bulk_pings_request(struct tn__bulk_pings *pings, uint32_t member, tn_time now);

void tn__bulk_pings_take_pong(struct tn__bulk_pings *pings, uint32_t member, tn_time sent_at);

/* The member's connections have ended. */
void tn__bulk_pings_forget(struct tn__bulk_pings *pings, uint32_t member);

#endif
