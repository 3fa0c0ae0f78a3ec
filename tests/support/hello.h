/* A valid HELLO to begin with, for tests that change one thing about it. */
#ifndef TN_TESTS_HELLO_H
#define TN_TESTS_HELLO_H

#include "paxos/wire/handshake.h"

/* Of the first start of member `node` of the cluster "tenure", whose `count` members are 1 "a",
 * 2 "b" and so on. It has one lease table, "fast": 10 s, 11 s and 12 s. */
struct tn__hello hello_of(tn_node_id node, uint32_t count);

/* One more lease table, of this lease time. */
void hello_add_table(struct tn__hello *hello, const char *name, tn_time lease_ns);

/* The largest of everything. */
struct tn__hello hello_largest(void);

#endif
