/* What swarm.c and swarm_calm.c share. */
#ifndef TN_SIM_SWARM_INTERNAL_H
#define TN_SIM_SWARM_INTERNAL_H

#include "common/base/random.h"
#include "sim/simulation/swarm.h"

static inline uint64_t pick(uint64_t *random, const uint64_t *from, size_t count)
{
    return from[tn__random_below(random, count)];
}

/* One of the arguments, at random. */
#define PICK(random, ...)                                                                          \
    pick(random, (const uint64_t[]){__VA_ARGS__},                                                  \
         sizeof((const uint64_t[]){__VA_ARGS__}) / sizeof(uint64_t))

void tn__swarm_draw_calm(const struct tn__swarm_request *request, struct tn__swarm *swarm);
void tn__swarm_print_calm(const struct tn__swarm *swarm, struct tn__text *text);

#endif
