/* The names of the mutants: each is a patch, tests/explore/mutants/NAME.patch, which says what rule
 * it weakens and where that shows. The list is made of them when the build is configured. */
#ifndef TN_CHECK_EXPLORE_MUTANTS_H
#define TN_CHECK_EXPLORE_MUTANTS_H

#include <stdint.h>

extern const char *const tn__explore_mutants[];
extern const uint32_t tn__explore_mutants_count;

#endif
