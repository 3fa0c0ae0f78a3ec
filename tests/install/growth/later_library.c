/* Simulates a future library without building one, for growth.test.py. The sources that convert
 * structs are compiled with headers in which all structs have grown. This file supplies the
 * functions that those sources call. Each forwards to the real library. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/node_base/sizes.h"
#include "node/flags/node_flags.h"

void tn__assert_failed(const char *expression, const char *file, int line)
{
    fprintf(stderr, "%s:%d: %s\n", file, line, expression);
    abort();
}

void **tn__node_flags_arrays(void)
{
    static void *arrays[2];
    return arrays;
}

/* The real library does not export this, and the test does not need it. */
void tn__node_note_opening(struct tn_node *node, bool is_opening)
{
}

/* The real library would refuse a group whose callbacks expect longer structs. */
static const struct tn_size sizes_of_opening[] = {{TN__STRUCT_tn_execution, 0},
                                                  {TN__STRUCT_tn_proposal_result, 0},
                                                  {TN__STRUCT_tn_read_result, 0},
                                                  {TN__STRUCT_tn_preparation, 0},
                                                  TN__STRUCTS(TN_SIZE) TN_SIZES_END};

#define PASS_ON(type, name, parameters, arguments)                                                 \
    type tn__own_##name parameters                                                                 \
    {                                                                                              \
        __typeof__(tn_##name##_sized) *real = dlsym(RTLD_NEXT, "tn_" #name "_sized");              \
        return real(sizes_of_opening + (strcmp(#name, "group_open") == 0 ? 0 : 4),                 \
                    TN_SIZED_LIST arguments);                                                      \
    }

#define tn__own_node_options_parse parse_in_the_real_library
TN_LEASE_FUNCTIONS(PASS_ON, PASS_ON)
TN_LOG_FUNCTIONS(PASS_ON, PASS_ON)
TN_NODE_FUNCTIONS(PASS_ON, PASS_ON)
TN_GROUP_FUNCTIONS(PASS_ON, PASS_ON)
#undef tn__own_node_options_parse

/* The environment variable LATER_FLAG simulates a flag that sets a future option. */
int tn__own_node_options_parse(struct tn_node_options *options, int *argc, char **argv, char *why,
                               size_t why_size)
{
    int error = parse_in_the_real_library(options, argc, argv, why, why_size);
    memset((char *)(options + 1) - 1, getenv("LATER_FLAG") != NULL, 1);
    return error;
}
