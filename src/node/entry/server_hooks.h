/* The one place at which the server attaches to the public functions.
 *
 * libtenure and libtenure-node have the same public functions, from the same objects. Each links
 * one definition of this table:
 *
 *   libtenure        server/api/port/api_open.c    client port, key-value store,
 *                                                  configuration file
 *   libtenure-node   node/entry/without_server.c   errors that name libtenure */
#ifndef TN_ENTRY_SERVER_HOOKS_H
#define TN_ENTRY_SERVER_HOOKS_H

#include "node/flags/node_flags.h"

struct tn__node_opening;

struct tn__server_hooks {
    /* One attempt of tn_node_open(): tn__node_open() with all that the options ask for. */
    int (*open_node)(struct tn_node **node, const struct tn_node_options *options,
                     struct tn__node_opening *opening, char *why, size_t why_size);
    tn__config_file_reader *read_config_file;
    /* Does tn_node_options_help() list this flag? `name` has no leading dashes. */
    bool (*has_flag)(const char *name);
};

extern const struct tn__server_hooks tn__server_hooks;

#endif
