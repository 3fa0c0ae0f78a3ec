/* See former_node_file.h. */
#include "node/convert/former_node_file.h"

#include <string.h>

#include "common/base/bytes.h"
#include "common/node_base/crc32c.h"
#include "common/base/numbers.h"
#include "node/convert/former_groups.h"

enum {
    FORMER_FORMAT = 2,
    FORMER_FORMAT_MARKED = 258,
    FORMER_AT_FORMAT = 8,
    FORMER_AT_SLOT = 12,
    FORMER_AT_SEQUENCE = 16,
    FORMER_AT_CLUSTER = 24,
    FORMER_AT_NODE = 40,
    FORMER_AT_STARTS = 44,
    FORMER_AT_CEILING = 48,
    FORMER_AT_CONFIGURATION = 56,
    FORMER_AT_LEFT = 60,
    FORMER_AT_WAITS = 64,
    FORMER_AT_DISK = 128,
    FORMER_AT_LOG = 144,
    FORMER_AT_CRC = 508,
    FORMER_TABLES = 8,
};

bool tn__former_record_read(struct tn__former_record *record, const uint8_t *bytes, uint64_t size,
                            uint32_t slot)
{
    if (size != TN_FORMER_RECORD_BYTES || memcmp(bytes, "tnwords", sizeof("tnwords")) != 0 ||
        tn__get_u32(bytes + FORMER_AT_CRC) != tn__crc32c(0, bytes, FORMER_AT_CRC)) {
        return false;
    }
    uint32_t format = tn__get_u32(bytes + FORMER_AT_FORMAT);
    uint32_t starts = tn__get_u32(bytes + FORMER_AT_STARTS);
    *record = (struct tn__former_record){
        .sequence = tn__get_u64(bytes + FORMER_AT_SEQUENCE),
        .ceiling = tn__get_u64(bytes + FORMER_AT_CEILING),
        .node = tn__get_u32(bytes + FORMER_AT_NODE),
        .is_marked = format == FORMER_FORMAT_MARKED,
    };
    memcpy(record->bytes, bytes, sizeof(record->bytes));
    memcpy(record->cluster_id, bytes + FORMER_AT_CLUSTER, sizeof(record->cluster_id));
    memcpy(record->disk_id, bytes + FORMER_AT_DISK, sizeof(record->disk_id));
    return (format == FORMER_FORMAT || record->is_marked) &&
           tn__get_u32(bytes + FORMER_AT_SLOT) == slot && record->sequence > 0 &&
           record->sequence < UINT64_MAX / 2 && starts > 0 && starts <= TN_NODE_FILE_RESTARTS_MAX;
}

void tn__former_record_write_marked(uint8_t bytes[TN_FORMER_RECORD_BYTES],
                                    const struct tn__former_record *record, uint32_t slot)
{
    memcpy(bytes, record->bytes, sizeof(record->bytes));
    tn__put_u32(bytes + FORMER_AT_FORMAT, FORMER_FORMAT_MARKED);
    tn__put_u32(bytes + FORMER_AT_SLOT, slot);
    tn__put_u32(bytes + FORMER_AT_CRC, tn__crc32c(0, bytes, FORMER_AT_CRC));
}

/*
 * Convert the restart waits from the old node file to `record`. A lease table is a set of leases
 * with the same duration. Its restart wait is how long this node must not vote on those leases
 * after a restart (A4). The old file has no table names, so the configured table i inherits the old
 * file's wait i. By default, the last table holds the leader leases of the consensus groups. So the
 * last configured table also waits at least as long as the old file's last table.
 */
static void name_restart_waits(const uint8_t *waits, const struct tn__node_file_options *options,
                               struct tn__node_record *record)
{
    tn_time last = 0;
    record->tables_count = options->tables_count;
    memcpy(record->table_names, options->table_names,
           options->tables_count * sizeof(record->table_names[0]));
    for (size_t i = 0; i < FORMER_TABLES; i++) {
        tn_time wait = tn__get_u64(waits + sizeof(wait) * i);
        if (i < options->tables_count) {
            record->restart_wait_ns[i] = wait;
        } else {
            record->vanished_ns = tn__larger(record->vanished_ns, wait);
        }
        last = wait != 0 ? wait : last;
    }
    tn_time *own_last = &record->restart_wait_ns[options->tables_count - 1];
    *own_last = tn__larger(*own_last, last);
}

void tn__former_record_convert(const struct tn__former_record *former,
                               const struct tn__node_file_options *options,
                               struct tn__node_record *record)
{
    const uint8_t *bytes = former->bytes;
    *record = (struct tn__node_record){
        .sequence = former->sequence + 1,
        .ceiling = former->ceiling,
        .log_segment = tn__get_u64(bytes + FORMER_AT_LOG),
        .restarts = tn__get_u32(bytes + FORMER_AT_STARTS),
        .configuration = tn__get_u32(bytes + FORMER_AT_CONFIGURATION),
        .node = former->node,
        .state = tn__get_u32(bytes + FORMER_AT_LEFT) != 0 ? TN_DIRECTORY_LEFT : TN_DIRECTORY_IN_USE,
        .level = TN_FEATURE_CONVERTED,
        .members = *options->members,
    };
    memcpy(record->cluster_id, former->cluster_id, sizeof(record->cluster_id));
    memcpy(record->disk_id, former->disk_id, sizeof(record->disk_id));
    record->disk_id[0] ^= 1;
    tn__former_roster_mark(&record->members);
    name_restart_waits(bytes + FORMER_AT_WAITS, options, record);
}
