/* The options of a group that decide its safety, and how its members compare them (G7): a rule
 * object.
 *
 *   window       decides from which slot on a change of the members governs
 *   mode         decides whether a leader needs the lease; read leases rely on that
 *   lease table  decides which lease that is
 *
 * The log records the window and the mode (log/log_configuration.h). A group that is founded at
 * feature level 3 has the record in slot 1. An older group gets it like this:
 *
 *   no record --> each member states its settings to all others, once in a round
 *        all members state the same --> the leader proposes the record --> recorded
 *        some differ --> each reports the others, and the group's members do not change
 *
 * A statement counts until the end of the next round. So a member that has stopped delays the
 * record, but no change of the members.
 *
 * Tables can be added and removed, so the log does not record the table. Each PREPARE states it,
 * and an acceptor with another table does not promise. So only the table of a majority has leaders.
 * Members that differ keep stating their settings, and those without a majority are no candidates.
 *
 * Invariant: `stated` has a valid word for each member in `heard` or `heard_before`. */
#ifndef TN_REPLICA_SETTINGS_H
#define TN_REPLICA_SETTINGS_H

#include <tenure/log.h>

#include "replica/recovery.h"

#define TN_SETTINGS_ROUND_NS TN_SECOND

struct tn__settings {
    uint32_t window_slots;
    uint8_t mode;  /* enum tn_log_mode */
    uint8_t table; /* index of the lease table; it counts only in the mode LEASED */
};

/* Of one group at one member. All zero at first, but for `own`. */
struct tn__comparison {
    struct tn__settings own;         /* those in use here */
    uint16_t stated[TN_MEMBERS_MAX]; /* by place: the word of the member's last statement */
    tn_member_set heard;             /* members that have stated theirs in this round */
    tn_member_set heard_before;      /* in the round before */
    uint32_t rounds;                 /* that have begun since the opening */
    uint32_t proposed_in;            /* the round in which this member has proposed the record */
    tn_member_set reported;          /* members that differ, and are reported */
    tn_time round_at;                /* the next round begins then, if one is needed */
    tn_time report_at;               /* they are not reported again before */
};

/* The settings as one number for messages, which is never 0. */
uint32_t tn__settings_word(const struct tn__settings *settings);
/* False: no settings have this word. */
bool tn__settings_read(uint32_t word, struct tn__settings *settings);

/* Are the window and the mode equal? */
static inline bool tn__settings_are_equal(const struct tn__settings *a,
                                          const struct tn__settings *b)
{
    return a->window_slots == b->window_slots && a->mode == b->mode;
}

/* A member has stated its settings. Returns true if that is news. Precondition: the word is valid.
 */
bool tn__comparison_hear(struct tn__comparison *comparison, uint32_t member, uint32_t word);

/* The place has another member, or none. */
void tn__comparison_forget(struct tn__comparison *comparison, uint32_t member);

/* Begin a round if it is due. True: state the own settings now. */
bool tn__comparison_begin_round(struct tn__comparison *comparison, tn_time now);

/* The members whose statements count. */
static inline tn_member_set tn__comparison_stated(const struct tn__comparison *comparison)
{
    return comparison->heard | comparison->heard_before;
}

/* Those of them with another window or mode; with another lease table. */
tn_member_set tn__comparison_other_settings(const struct tn__comparison *comparison);
tn_member_set tn__comparison_other_tables(const struct tn__comparison *comparison);

/* For a group without a record. `others`: all members but this one. `connected`: those of them that
 * could have stated their settings. */
bool tn__comparison_may_record(const struct tn__comparison *comparison, tn_member_set others);
bool tn__comparison_may_change(const struct tn__comparison *comparison, tn_member_set connected);

/* A group is opened: replace the window and the mode in the completed options `log` by the group's
 * own, as far as this member knows them. `state` is that of the checkpoint, or else of an empty
 * log; then it is corrected, too. */
void tn__settings_recover(const struct tn__recovery_group *found, bool has_checkpoint,
                          struct tn__system_state *state, struct tn_log_options *log);

#endif
