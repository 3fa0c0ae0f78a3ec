/* The certificate that `tenure cert` overwrites. Losing its files does not revoke it. */
#ifndef TN_CMD_TOOL_REPLACED_H
#define TN_CMD_TOOL_REPLACED_H

#include "common/net/derived.h"

struct tn__replaced {
    char user[TN_DERIVED_NAME_MAX + 1]; /* "": the file has no derived certificate of a client */
    uint64_t id;
};

struct tn__replaced tn__replaced_read(const char *directory, const char *name);

/* Say on standard error whose certificate it was, and how to revoke it. */
void tn__replaced_report(const struct tn__replaced *replaced, const char *directory);

#endif
