/* The structs of messages.h, read and written by their tables.
 *
 * A field holds a number of items: none if it is absent, one, or those of its list. An item is a
 * struct of the message's type, a span, or a number. */
#ifndef TN_ETCD_ITEMS_H
#define TN_ETCD_ITEMS_H

#include "common/node_base/arena.h"
#include "server/etcd/types.h"

/* How deep messages may be nested. Each transaction within a transaction is two levels deeper. */
#define TN__ETCD_NESTING_MAX 100U
#define TN__ETCD_TOO_DEEP "is nested too deep: a transaction has at most 49 levels of inner ones"

struct tn__etcd_items {
    const void *at; /* the first one; the next begins tn__etcd_item_bytes() behind it */
    size_t count;
};

/* The size of one item in memory. */
size_t tn__etcd_item_bytes(const struct tn__etcd_field *field);

/* The items that a message has for one of its type's fields. */
struct tn__etcd_items tn__etcd_items(const struct tn__etcd_type *type,
                                     const struct tn__etcd_field *field, const void *message);

/* Add a zeroed item, for the caller to fill. With the first item, a repeated field gets room for
 * `room` items: the caller must not add more. Returns NULL if the arena is full. */
void *tn__etcd_item_add(const struct tn__etcd_type *type, const struct tn__etcd_field *field,
                        size_t room, struct tn__arena *arena, void *message);

/* An item that is a number, as 64 bits. A signed number below zero has its upper bits set. */
uint64_t tn__etcd_number(enum tn__etcd_kind kind, const void *item);
void tn__etcd_number_set(enum tn__etcd_kind kind, void *item, uint64_t number);

#endif
