/* Founding a cluster by a list of members (G1).
 *
 * A unit file keeps its list for ever, so a list proves nothing: a member that has lost its disk
 * starts with the same one. So a cluster is founded only when all members of the list have empty
 * directories. The member whose name sorts first asks them, twice:
 *
 *   round 1 --all empty--> round 2, on new connections --all empty--> it founds the cluster
 *      ^                      |
 *      '--another directory---'
 *
 * A member that is asked first ends its other connections. So what an earlier founder has sent is
 * lost when the second answer leaves. The members then join the cluster by the ids of their
 * directories, as any newcomer does (node/replica/members/membership.h).
 *
 * Answers die with the process that has asked. A member that belongs to a cluster never says that
 * it is empty. So if one of the list does, there is no second cluster: the others join its one.
 *
 * A directory that was restored from a backup and has never served counts as empty, but carries a
 * statement (common/node_base/restored.h). It goes before the empty ones: the restored member whose
 * name sorts first founds the cluster. Each restored member asks, since none knows the others'
 * directories.
 *
 *   1. A member answers only one that goes before it, and not one with another backup or revision.
 *      With each answer its own census begins again.
 *   2. After round 2 the founder *offers* a roster: its own, with a new cluster id, the highest
 *      ceiling, and the others as learners. They keep what they have restored, or copy the store.
 *   3. The founder is the only voter, and opens last: when each of the others has shown it that
 *      roster. So no statement is left when the first token is given, and no lost disk lets the
 *      others found the cluster again with the same ceiling.
 *
 * Pure. */
#ifndef TN_START_CENSUS_H
#define TN_START_CENSUS_H

#include "common/node_base/restored.h"
#include "common/node_base/roster.h"

struct tn__census {
    struct tn__roster roster; /* version 1, as it will be: with disk ids and client URLs */
    uint32_t self;
    uint32_t round;               /* 1 or 2; 3: all have answered twice */
    uint32_t level;               /* the highest feature level that all who have answered know */
    tn_member_set empty;          /* the members that have answered in this round, and this node */
    struct tn__restored restored; /* of this node's directory */
    uint64_t ceiling;             /* the highest of the restored directories that have answered */
    tn_member_set shown;          /* the members that have shown the offered roster */
};

/* `list`: version 1 with all members of the list. `disk_id`: of this node's directory, 16 bytes. */
void tn__census_init(struct tn__census *census, const struct tn__roster *list, uint32_t self,
                     const uint8_t *disk_id);

/* This node's directory is not empty, but restored. Directly after tn__census_init(). */
void tn__census_restore(struct tn__census *census, const struct tn__restored *restored);

/* The place of the member that asks, and founds, as far as this node's own directory shows. */
uint32_t tn__census_founder(const struct tn__census *census);

/* Another node of the list asks. 0: answer it, and end all other connections. Errors, with `why`:
 * TN_ERROR_BUSY (it does not found the cluster), TN_ERROR_WRONG_CONFIGURATION (another backup). */
int tn__census_answer(struct tn__census *census, const char *name,
                      const struct tn__restored *theirs, struct tn__text *why);

/* The member in this place says that its directory is empty. `theirs` has its list, by the names
 * alone. `level`: the highest feature level that its program knows. False: the lists differ,
 * so the answer does not count. */
bool tn__census_hear(struct tn__census *census, uint32_t place, const struct tn__roster *theirs,
                     const uint8_t *disk_id, uint32_t level);

/* The answer that was heard has this statement. */
void tn__census_hear_restored(struct tn__census *census, const struct tn__restored *theirs);

/* Have all members answered? Then the next round begins: ask on new connections. */
bool tn__census_go_on(struct tn__census *census);

/* The roster that a restored founder offers after round 2. `alone`: that of its node file.
 * `cluster_id`: drawn afresh, 16 bytes. Errors: those of tn__members_admit(). */
int tn__census_offer(const struct tn__census *census, const struct tn__roster *alone,
                     const uint8_t *cluster_id, struct tn__roster *offer);

/* The member with this name shows a roster that has this node's directory in `place`. May the node
 * open with it? */
bool tn__census_may_open(struct tn__census *census, const char *name,
                         const struct tn__roster *roster, uint32_t place);

/* Adds the names of the members that have not answered in this round, or have not shown the offered
 * roster: "b, c". */
void tn__census_add_missing(const struct tn__census *census, struct tn__text *text);

#endif
