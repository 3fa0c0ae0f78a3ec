/* Writes data directories in the format of release c710730, for tests of src/node/convert.
 *
 * Slot n of each group has the value "add a n" for GROUP_MACHINE. In even slots the value is also
 * request n / 2 of FORMER_CLIENT. */
#ifndef TN_TESTS_SUPPORT_FORMER_DIRECTORY_H
#define TN_TESTS_SUPPORT_FORMER_DIRECTORY_H

#include <tenure/log.h>

#include "common/node_base/file.h"

#define FORMER_CLIENT 4711U
#define FORMER_CEILING 5000000U
#define FORMER_STARTS 9U

struct former_directory {
    struct tn__files files;
    tn__file directory;
    uint8_t cluster_id[16]; /* derived from the cluster name "tenure" */
    uint8_t disk_id[16];
    uint32_t node;
    uint32_t block_bytes;
    uint32_t padding; /* zero bytes after the text of each value */
    tn_time waits[8];
    uint64_t segment;
    uint64_t offset;
    uint64_t sequence;
};

/* One log record, written as its own batch. In a LEARN record the entries' ballot differs from the
 * record's. */
struct former_record {
    uint32_t group;
    uint8_t kind;
    bool is_doubtful;
    uint64_t first;
    uint32_t count;
    uint64_t committed;
};

extern const struct tn_log_ballot former_ballot;

void former_begin(struct former_directory *former, struct tn__files files, const char *path,
                  uint32_t node);
void former_next_segment(struct former_directory *former, uint64_t bytes);
void former_append(struct former_directory *former, struct former_record record);
/* Write the node file, sync everything, and close the directory. */
void former_end(struct former_directory *former);

/* The log's value for a slot, and the chained checksum of all slots up to it. */
struct tn_log_value former_value(const struct former_directory *former, uint64_t slot);
uint64_t former_chain(const struct former_directory *former, uint64_t slot);

#endif
