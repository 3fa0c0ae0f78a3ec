/* Random messages of any type, and their comparison, by the tables. */
#ifndef TN_TESTS_SUPPORT_ETCD_MESSAGE_H
#define TN_TESTS_SUPPORT_ETCD_MESSAGE_H

#include "common/node_base/arena.h"
#include "server/etcd/types.h"

/* All types, ended by NULL. */
extern const struct tn__etcd_type *const etcd_types[];

/* Fill a zeroed message. Some fields stay absent, and messages nest up to `levels` deep. */
void etcd_message_fill(const struct tn__etcd_type *type, uint64_t *random, uint32_t levels,
                       struct tn__arena *arena, void *message);

bool etcd_message_equal(const struct tn__etcd_type *type, const void *a, const void *b);

#endif
