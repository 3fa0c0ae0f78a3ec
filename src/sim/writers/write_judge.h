/* The judge of once-only writes. docs/internals/once_only_writes.md has the rules.
 *
 * Each write has a *mark*, a number in the value of its first put. The judge sees each execution in
 * a store, each proposal of a member, and each audit record. The writers report what they send and
 * what they conclude. The judge keeps its own account of which writes are in doubt, and reads no
 * session's id from its bytes.
 *
 * The promises:
 *   write.once    a write takes effect at most once (P1)
 *   write.result  a result is that of the write's execution; a write that has ended as not done
 *                 never takes effect, and neither does a stray copy (P2, P4)
 * The steps of the members:
 *   write.id      a session has an id from its own registration. Its copies are proposed with that
 *                 id and their number, and nothing else is (O1, O4, O5)
 *   write.owner   no copy is proposed with a forged session, or one of another user or of a lost
 *                 cluster (O2)
 *   write.refusal a member refuses no copy that its proposals have executed, or may yet (O4, O6)
 *   write.audit   the record of a repeated result has the requested keys and `repeated`. An opening
 *                 has no record (O7)
 *   write.pool    after the eviction of one of its ids, a member uses none that was idle then (O8)
 * The steps of the clients:
 *   write.number  in doubt or after a member's refusal, a copy has the same session and number.
 *                 Otherwise it has a higher number, or a new one if a writer with that session was
 *                 resumed from a snapshot (O3, O9, O10, O12)
 *   write.doubt   a write in doubt does not end as not done (O11)
 *   write.probe   a probe precedes each write, but for a first copy soon after an answer (O13)
 *   write.login   a writer needs a login only while its user has no token that no member has
 *                 refused. It waits for another one's login for at most half of its time, and takes
 *                 no refusal that is older than a second (inv.E1, inv.E3, inv.E4)
 *
 * The promises are weaker for a write whose copy a proxy has repeated. "Not done" may be false. And
 * P1 is lost if the first refusal that the client sees is not about one member, but makes it log in
 * or write plainly. */
#ifndef TN_SIM_WRITE_JUDGE_H
#define TN_SIM_WRITE_JUDGE_H

#include "client/protocol/write_client.h"
#include "sim/clients/client_answers.h"

/* What the runs must reach: name and description. */
#define TN_WRITE_SITUATION_TABLE(X)                                                                \
    X(RESULT, "a write in a session gets its result")                                              \
    X(PLAIN, "a plain write gets its result")                                                      \
    X(UNKNOWN, "a write ends as unknown")                                                          \
    X(NOT_DONE, "a write ends as not done")                                                        \
    X(REPEATED, "a copy gets the result of an earlier one")                                        \
    X(LATE, "a copy is proposed after its write has ended")                                        \
    X(CHECKPOINT, "a repeated result comes from a member's checkpoint")                            \
    X(RESTORED, "a restored or recovered cluster refuses a session")                               \
    X(EVICTED, "the id of an executed write is evicted before its next copy")                      \
    X(POOL, "one of a member's own ids is evicted")                                                \
    X(LOST_RESULT, "the result of a repeated copy was dropped")                                    \
    X(NO_PATH, "a write in doubt meets an endpoint without sessions")                              \
    X(QUOTA, "the quota that a copy has filled refuses the next copy")                             \
    X(ALARM, "an alarm is proposed in place of a copy")                                            \
    X(OTHER_USER, "another user's session is refused")                                             \
    X(OTHER_BODY, "another body gets a repeated result, and is audited")                           \
    X(CRASH, "a write in doubt outlasts the crash of one member")                                  \
    X(FREEZE, "the same for a freeze")                                                             \
    X(PARTITION, "the same for a partition")                                                       \
    X(SLOW, "a write succeeds though a commit exceeds an endpoint's share")                        \
    X(RESTART, "a member restarts beside a busy writer")                                           \
    X(RESUMED, "a writer that was resumed from a snapshot writes in a used session")               \
    X(PROXY, "a member refuses a copy that a proxy has repeated")

enum tn__write_situation {
#define TN_WRITE_SITUATION_ENUM(name, sentence) TN_SITUATION_##name,
    TN_WRITE_SITUATION_TABLE(TN_WRITE_SITUATION_ENUM)
#undef TN_WRITE_SITUATION_ENUM
        TN_SITUATIONS_COUNT,
};

extern const char *const tn__write_situations[TN_SITUATIONS_COUNT];

struct tn__write_counts {
    uint64_t of[TN_SITUATIONS_COUNT];
};

/* A marked value begins with this text, followed by the mark in four bytes. */
#define TN_WRITE_MARK_LEAD "#w"
#define TN_WRITE_MARK_BYTES (sizeof(TN_WRITE_MARK_LEAD) - 1 + 4)

/* A copy or a plain write, as a client sends it. */
struct tn__write_sending {
    uint32_t mark;
    const struct tn__world_stream *stream;
    struct tn__span session; /* none: it is a plain write. The bytes must stay valid */
    uint64_t number;
    size_t changes_count; /* its puts and deletions */
    bool follows_probe;
};

struct tn__write_judge; /* Opaque. */

struct tn__write_judge *tn__write_judge_new(struct tn__world *world,
                                            struct tn__write_counts *counts);
void tn__write_judge_free(struct tn__write_judge *judge);

/* Returns the mark of a new write. A *stray* one is a single copy that must never be executed. */
uint32_t tn__write_judge_begin(struct tn__write_judge *judge, bool is_stray);
void tn__write_judge_sent(struct tn__write_judge *judge, const struct tn__write_sending *sending);
/* A proxy has sent the write's last copy again, on this stream. */
void tn__write_judge_repeated(struct tn__write_judge *judge, uint32_t mark,
                              const struct tn__world_stream *stream);
/* A writer was resumed from a snapshot that has this session. */
void tn__write_judge_resumed(struct tn__write_judge *judge, struct tn__span session);
/* How the last sending of the write has ended for its client. */
void tn__write_judge_outcome(struct tn__write_judge *judge, uint32_t mark,
                             enum tn__write_outcome outcome);
/* `response` is used after TN_WRITE_END_RESULT. */
void tn__write_judge_end(struct tn__write_judge *judge, uint32_t mark, enum tn__write_step end,
                         const struct tn__etcd_txn_response *response);

/* Was the session opened while authentication was on? Other sessions belong to no user. */
bool tn__write_judge_is_private(const struct tn__write_judge *judge, struct tn__span session);

/* What a client makes of the end of a call. */
enum tn__write_outcome tn__sim_write_outcome(const struct tn__sim_answer *answer, bool may_log_in);

#endif
