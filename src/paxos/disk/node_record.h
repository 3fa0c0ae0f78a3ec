/* The record of the node file: what it says, and its bytes.
 *
 *   offset  bytes  field
 *        0      8  magic, "tnwords\0"
 *        8      4  format version: 5 at feature level 1, else 6
 *       12      4  slot: 0 or 1, whichever file this is
 *       16      8  sequence: one more at each write, also at one that fails
 *       24     16  digest of the cluster's name
 *       40      4  node id
 *       44      4  restart count
 *       48      8  ceiling (F1)
 *       56      4  configuration: the version of the voters that the node votes in (J4); 0: none
 *       60      4  format 6: the feature level; format 5: zero
 *       64      8  restart wait of lease tables that are gone (A4)
 *       72      4  state: 0 in use, 1 out of date (V4), 2 its member has left the cluster (J10)
 *       76      4  bytes of the members
 *       80      4  lease tables, 1 to 8
 *       84     44  zero
 *      128     16  disk id (V4): random, drawn when the directory began
 *      144      8  log: a segment of the log with this number or a higher one was made; 0: none
 *      152     32  format 6: what the directory was restored from (common/node_base/restored.h);
 *                  else zero
 *      184     64  format 6: the lease time that each of 8 tables uses (Q5), or zero; else zero
 *      248      8  zero
 *      256    576  8 lease tables, 72 bytes each: restart wait D_Q (A4) 8, name 64
 *      832    256  random halves of the last 64 restart words, that of start n at index n % 64
 *    1,088    360  the latest start greeted, of each of 15 places: restart word 8, disk id 16
 *    1,448         the members (common/node_base/roster.h), then zeros
 *    8,188      4  CRC-32C of all before it
 *
 * Names are padded with zeros. Each record has one encoding: what is read must encode to the very
 * bytes it came from. */
#ifndef TN_STORE_NODE_RECORD_H
#define TN_STORE_NODE_RECORD_H

#include "common/node_base/feature_level.h"
#include "common/node_base/restored.h"
#include "common/node_base/roster.h"

#define TN_NODE_RECORD_BYTES 8192
#define TN_NODE_FILE_FORMAT 5
#define TN_NODE_FILE_FORMAT_LEVELS 6

/* G4: more counters than lost members may have used. See recovery_ceiling.h. */
#define TN_RECOVERY_CEILING (TN_CEILING_STRIDE << 18)

/* More starts than this would end in a restart word that means "none". */
#define TN_NODE_FILE_RESTARTS_MAX (UINT32_MAX - 1)

enum tn__directory_state {
    TN_DIRECTORY_IN_USE = 0,
    TN_DIRECTORY_OUT_OF_DATE, /* V4: members have seen a later directory of this node */
    TN_DIRECTORY_LEFT,        /* J10: its member has left the cluster */
};

struct tn__node_record {
    uint64_t sequence;
    uint64_t ceiling;       /* F1 */
    uint64_t log_segment;   /* W3: a log that has no segment of this number or above is damaged */
    uint32_t restarts;      /* starts, this one included */
    uint32_t configuration; /* J4 */
    uint32_t node;
    uint32_t state; /* enum tn__directory_state; it never falls */
    uint32_t level; /* the feature level; it never falls */
    uint32_t tables_count;
    uint8_t cluster_id[16];
    uint8_t disk_id[16];          /* V4 */
    struct tn__restored restored; /* until the first start that serves */
    /* A4: how long a restart must wait before it votes, by table, and for names that were in tables
     * which are gone. */
    tn_time restart_wait_ns[TN_TABLES_MAX];
    tn_time vanished_ns;
    tn_time lease_ns[TN_TABLES_MAX]; /* Q5: D_P in use, by table; 0: not known */
    char table_names[TN_TABLES_MAX][TN_NAME_BYTES_MAX + 1];
    struct tn__roster members;
    struct tn__member_start starts[TN_MEMBERS_MAX]; /* the latest that was greeted, by place */
    uint32_t own_starts[TN_STARTS_KEPT];            /* of this directory */
};

/* What bytes of a file are. */
enum tn__node_file_reading {
    TN_NODE_FILE_DAMAGED = 0, /* no record, or one with a field that cannot be */
    TN_NODE_FILE_WHOLE,
    TN_NODE_FILE_OTHER, /* of an earlier format */
    TN_NODE_FILE_LATER, /* with a format, a feature level or a field of a later version */
};

void tn__node_record_write(uint8_t bytes[TN_NODE_RECORD_BYTES],
                           const struct tn__node_record *record, uint32_t slot);

/* `record` is filled if the bytes are WHOLE and the record of this slot. */
enum tn__node_file_reading tn__node_record_read(const uint8_t *bytes, uint64_t size, uint32_t slot,
                                                struct tn__node_record *record);

/* Has `tenure init` written the record, and has no node started on it? */
bool tn__node_record_is_founded(const struct tn__node_record *record);

/* Can `late` be the same record as `early`, or a later one of its directory? Both are whole. */
bool tn__node_record_follows(const struct tn__node_record *early,
                             const struct tn__node_record *late);

/* A4, Q5: a start has these tables. They get the restart waits and lease times of the former ones
 * (node_file.h). `lease_ns`: for those that had none. */
void tn__node_record_follow_tables(struct tn__node_record *record,
                                   const char (*names)[TN_NAME_BYTES_MAX + 1], uint32_t count,
                                   const tn_time lease_ns[TN_TABLES_MAX]);

/* Does a file that is longer than a record begin as one of a later format? */
bool tn__node_record_begins_later(const uint8_t bytes[TN_NODE_RECORD_BYTES]);

#endif
