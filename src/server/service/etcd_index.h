/*
 * An interval tree of key ranges, to find the ranges that contain a given key.
 *
 * It is an AVL tree ordered by start key. Each entry points to the range with the highest end in
 * its subtree, so a search skips subtrees that end before the key. Insertion, removal and each
 * search result take logarithmic time. The callers allocate the entries.
 */
#ifndef TN_SERVICE_ETCD_INDEX_H
#define TN_SERVICE_ETCD_INDEX_H

#include "common/base/span.h"

struct tn__etcd_entry {
    /*
     * The range, as in etcd's requests. Empty `end`: only `key`. An `end` of one zero byte: all
     * keys from `key` on. The bytes must stay valid while the entry is in an index.
     */
    struct tn__span key;
    struct tn__span end;

    struct tn__etcd_entry *parent;
    struct tn__etcd_entry *children[2];
    const struct tn__etcd_entry *farthest; /* the range with the highest end in this subtree */
    uint32_t height;                       /* of this subtree; 0: the entry is in no index */
};

/* An interval tree of key ranges. A zeroed struct is an empty tree. */
struct tn__etcd_index {
    struct tn__etcd_entry *root;
    uint64_t visits_count; /* total entries visited, as a measure of work */
};

void tn__etcd_index_add(struct tn__etcd_index *index, struct tn__etcd_entry *entry);
void tn__etcd_index_remove(struct tn__etcd_index *index, struct tn__etcd_entry *entry);

/*
 * Returns the first entry after `after` whose range contains `key`, or NULL. If `after` is NULL,
 * the search begins at the first entry. If `key` is NULL, any entry matches. Insertions and
 * removals do not reorder the other entries.
 */
struct tn__etcd_entry *tn__etcd_index_next(struct tn__etcd_index *index,
                                           const struct tn__etcd_entry *after,
                                           const struct tn__span *key);

#endif
