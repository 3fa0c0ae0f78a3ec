/* An index of ranges of keys: which of them have a given key?
 *
 * It is an AVL tree in the order of the ranges' first keys. Each entry knows the range below it
 * that reaches farthest, so a search leaves out each subtree that ends before the key. Adding and
 * removing take logarithmic time, and so does each entry that a search finds. The entries are their
 * owners' memory. */
#ifndef TN_SERVICE_ETCD_INDEX_H
#define TN_SERVICE_ETCD_INDEX_H

#include "base/span.h"

struct tn__etcd_entry {
    /* As in requests. No end: the one key. An end of one zero byte: all keys from `key` on. The
     * bytes stay while the entry is in an index. */
    struct tn__span key;
    struct tn__span end;

    struct tn__etcd_entry *parent;
    struct tn__etcd_entry *children[2];
    const struct tn__etcd_entry *farthest; /* of this one and all below it */
    uint32_t height;                       /* 0: it is in no index */
};

/* All zero: empty. */
struct tn__etcd_index {
    struct tn__etcd_entry *root;
    uint64_t visits_count; /* entries that all functions have looked at */
};

void tn__etcd_index_add(struct tn__etcd_index *index, struct tn__etcd_entry *entry);
void tn__etcd_index_remove(struct tn__etcd_index *index, struct tn__etcd_entry *entry);

/* The first entry behind `after` that has the key; NULL: there is none. `after` NULL: the first of
 * all. `key` NULL: any entry. The order of entries stays when others are added or removed. */
struct tn__etcd_entry *tn__etcd_index_next(struct tn__etcd_index *index,
                                           const struct tn__etcd_entry *after,
                                           const struct tn__span *key);

#endif
