/* Small files in the data directory that record one fact about a group (docs/internals/
 * disk_format.md). A mark is empty, or has one slot. Errors: those of the files. */
#ifndef TN_REPLICA_GROUP_MARKS_H
#define TN_REPLICA_GROUP_MARKS_H

#include "paxos/disk/checkpoint.h"

enum tn__group_mark {
    TN_GROUP_MARK_RECOVERED, /* survivor.h */
    TN_GROUP_MARK_REPLAYED,  /* the survivor's machines get the slots up to this one from its log */
    TN_GROUP_MARK_FOREIGN,   /* foreign_state.h */
    TN_GROUP_MARK_ORIGIN,    /* likewise; it has another number in place of a slot */
    TN_GROUP_MARK_LOSS,      /* the program has accepted a loss (apply/cluster_tag.h) */
    TN_GROUP_MARK_ENDED,     /* retirement.h; these two have other numbers, too */
    TN_GROUP_MARK_REFOUNDED,
    TN_GROUP_MARK_DISCARDING, /* discarding.h */
};

/* Make the mark durable, in place of a former one (small_file.h). `slot` 0: the file is empty. */
[[nodiscard]] int tn__group_mark_write(const struct tn__checkpoint_place *place,
                                       enum tn__group_mark mark, uint32_t key, uint64_t slot);

/* TN_ERROR_NOT_FOUND: the group has no such mark. */
[[nodiscard]] int tn__group_mark_read(const struct tn__checkpoint_place *place,
                                      enum tn__group_mark mark, uint32_t key, uint64_t *slot);

/* Is this the file of a TN_GROUP_MARK_ENDED? Then `*id` gets its group. */
bool tn__group_mark_is_ended(const char *name, uint32_t *id);

/* Remove the mark durably, if it exists. */
[[nodiscard]] int tn__group_mark_remove(const struct tn__checkpoint_place *place,
                                        enum tn__group_mark mark, uint32_t key);

#endif
