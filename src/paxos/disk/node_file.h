/* The node file: the few things that a node must never forget (F1, F2, J4, V4, A4).
 *
 * A data directory holds
 *   lock       held by flock(2) while a process uses the directory
 *   words.0    the node file: one record (node_record.h)
 *   words.1    the same record again
 *   *.new      a record being made; never read
 *
 * A write puts the same record into both files, one after the other: the second is not touched
 * before the first is durable, and the write is acknowledged when both are. So, with n the last
 * acknowledged sequence:
 *   inv. node file 1  at any instant at least one file is whole, also in the middle of a torn
 *                     write;
 *   inv. node file 2  each whole file holds n or later, so the later of them never says less than
 *                     was acknowledged, whichever one of them a tear or damage has taken.
 * Hence an unreadable file is tolerated exactly when the other is whole, and is made anew at once;
 * with both gone it is not known what was promised, and the node must not vote again under its
 * identity: TN_ERROR_DAMAGED. (Alternating slots would need one sync instead of two, but could not
 * tell a torn newest record, which is harmless, from a damaged one, which is not. The ceiling is
 * raised far ahead of need, so no lease waits for either.)
 *
 * A whole directory that was put back from an older copy looks sound here. The other members notice
 * it (fault.C9): each keeps the latest start that it has greeted of each member in its own node
 * file, and refuses an earlier one. The refused node marks its directory as out of date.
 *
 * A file that a write or a sync has failed on is never used again: the next write makes a new one
 * under the name *.new, syncs it, renames it and syncs the directory. The same is done for both
 * files at each start, because what an earlier process left in the page cache may never have
 * reached the disk, though reading it back looks fine (fault.D8). Otherwise a write is made in
 * place, which needs no space on a full disk. Where there is no space for a new file, the old one
 * is written in place too, in the same order and with the same syncs. So a start needs no space.
 *
 * Start: read, compare the identity and the members, count one more, write, and only then is the
 * restart word used. A start may name all members. They must be those of the directory, until the
 * cluster has changed them for the first time.
 *
 * Restart waits (A4) belong to names of lease tables. A table that the last start had waits as long
 * as the record says. A table that is new, or has a new name, waits as long as any that is gone, as
 * its names may have been held there. And the first table waits as long as the former first one,
 * the last as long as the former last: clients and groups that name no table use these two. What
 * tables that are gone leave behind is remembered until a start has outlasted it.
 */
#ifndef TN_STORE_NODE_FILE_H
#define TN_STORE_NODE_FILE_H

#include <tenure/error.h>
#include <tenure/event.h>

#include "common/node_base/file.h"
#include "paxos/disk/node_record.h"

/* The fence of a takeover (server/takeover/takeover.h). Beside it, a directory may have the files
 * of etcd, and still count as empty. Files of other programs never count. */
#define TN_NODE_FILE_FENCE "proxy"

/* The folder in which a restore or a takeover prepares the files of the directory. */
#define TN_NODE_FILE_PREPARED "restored.new"

/* An empty file that `tenure recover` leaves for the key-value store. */
#define TN_NODE_FILE_RECOVERED "recovered"

/* An empty file that exists while the key-value store has authentication on. */
#define TN_NODE_FILE_AUTH "auth-enabled"

#define TN_DISK_ID_BYTES 16

struct tn__node_file_options {
    struct tn__files files;
    const char *path; /* of the data directory; used during tn__node_file_open() only */
    uint8_t cluster_id[16];
    tn_node_id node;
    /* Of a new directory, and those that this start names; `node` is among them. Used during
     * tn__node_file_open() only. */
    const struct tn__roster *members;
    bool names_itself; /* the start names this node alone: the directory has the members */
    const char (*table_names)[TN_NAME_BYTES_MAX + 1]; /* likewise */
    uint32_t tables_count;                            /* 1 to TN_TABLES_MAX */
    tn_time lease_ns[TN_TABLES_MAX]; /* Q5: for the tables whose time the directory does not have */
    uint32_t configuration;          /* of a new directory; an existing one has its own */
    uint32_t level;                  /* likewise: its feature level [the floor] */
    bool bootstrap;                  /* V4: an empty or missing directory may be made this node's */
    bool asks_first;                 /* a directory that has never served is not opened */
    uint32_t random;                 /* drawn afresh: the low half of the restart word */
    uint64_t date_ns;                /* since 1970, for a founder's date floor (F5) */
    /* Drawn afresh: the disk id of a directory that has none yet. */
    uint8_t disk_id[TN_DISK_ID_BYTES];
};

/* The state of an open directory. Fields up to the blank line may be read by the owner. */
struct tn__node_file {
    uint64_t restart_word; /* count of starts << 32 | random; durable, never UINT64_MAX */
    /* As acknowledged; `members`, `starts` and `state` as last told. Tables are those of this
     * start. */
    struct tn__node_record record;
    bool bootstrapped; /* the directory was empty: a new identity began */
    bool is_founding;  /* this is the first start of a founder */
    bool is_raised;    /* this start has raised the feature level to the floor */
    bool repaired;     /* one of the files was unreadable and has been made anew */

    bool fresh[2];  /* this file must be made anew at the next write */
    uint32_t worse; /* the file to be written first: of the two that a start has found */
    uint64_t
        ceiling_asked; /* the largest that any write of this process may have left on the disk */
    uint64_t log_segment_asked;
    uint32_t configuration_asked;
    uint32_t level_asked;
    uint64_t sequence;
    struct tn__files files;
    tn__file directory;
    tn__file lock;
    tn__file slots[2];
};

/* Open a data directory for this process and begin a new incarnation in it. On an error nothing is
 * open and `why` (why_size > 0) says which file, what is wrong and what to do. Errors:
 * TN_ERROR_NOT_FOUND (no such directory, or an empty one, and no bootstrap), TN_ERROR_LOCKED,
 * TN_ERROR_DAMAGED, TN_ERROR_NOT_EMPTY (of another cluster or node), TN_ERROR_WRONG_CONFIGURATION
 * (of a cluster with other members), TN_ERROR_REMOVED (its member has left), TN_ERROR_VERSION,
 * TN_ERROR_INVALID (2^32 - 2 starts are used up), TN_ERROR_IO, TN_ERROR_DISK_FULL,
 * TN_ERROR_READ_ONLY, TN_ERROR_NO_MEMORY. TN_ERROR_NOT_MEMBER: the directory is restored, and the
 * start has several members but not its disk id; or `asks_first` applies. Nothing is written then,
 * and `record` is valid. */
int tn__node_file_open(struct tn__node_file *node_file, const struct tn__node_file_options *options,
                       char *why, size_t why_size);

/* Make a record durable; blocks. On 0 it is, and the fields of `node_file` say so. On an error it
 * may or may not be, the fields are unchanged, and a later call tries again on new files (F4 is the
 * caller's). A ceiling below that in `node_file` leaves it as it is. Precondition: the
 * configuration is not below that in `node_file`. Errors: TN_ERROR_IO, TN_ERROR_DISK_FULL,
 * TN_ERROR_READ_ONLY, TN_ERROR_NO_MEMORY. */
int tn__node_file_write(struct tn__node_file *node_file, const struct tn_record *record);

/* V4, W3: remember that the log's segment `number` exists, so that its loss is noticed: a directory
 * that had a log and has none is done voting. To be called before anything is promised by that log;
 * a number below the one remembered changes nothing. Blocks; never beside tn__node_file_write().
 * Errors: as tn__node_file_write(). */
int tn__node_file_write_log(struct tn__node_file *node_file, uint64_t number);

/* Store this feature level. From then on, programs that do not know it refuse the directory. A
 * level below the stored one changes nothing. Blocks; never beside tn__node_file_write(). Errors:
 * as tn__node_file_write(). */
int tn__node_file_write_level(struct tn__node_file *node_file, uint32_t level);

/* Q5: store the lease times that the tables use, unless the record has them. After an error the
 * next write of any kind says so too. Errors: as tn__node_file_write(). */
int tn__node_file_write_times(struct tn__node_file *node_file,
                              const tn_time lease_ns[TN_TABLES_MAX]);

/* The higher reading of the two copies in a directory, without its lock. A copy that can't be read
 * counts as damaged. */
enum tn__node_file_reading tn__node_file_glance(const struct tn__files *files, tn__file directory);

/* The later of the whole copies, likewise without the lock. False: there is none. */
bool tn__node_file_peek(const struct tn__files *files, tn__file directory,
                        struct tn__node_record *record);

/* Is it the name of a file that only a member has, or of etcd's data? */
bool tn__node_file_is_data(const char *name);

/* What an operator can do about this error of a data directory. A static text. */
const char *tn__node_file_advice(int error);

/* Open a directory that no node uses, and read its record, without a new incarnation. Close it with
 * tn__node_file_close(). Errors: those of tn__node_file_open() about directories and files. */
int tn__node_file_look(struct tn__node_file *node_file, const struct tn__files *files,
                       const char *path, char *why, size_t why_size);

/* G4, in one write: the directory has these members from now on, and their ceiling. After
 * tn__node_file_look(). Errors: as tn__node_file_write(). */
int tn__node_file_recover(struct tn__node_file *node_file, const struct tn__roster *members);

/* Remember the members, their latest starts, and the state of this directory, which never falls.
 * After an error the next write of any kind says so too. Errors: as tn__node_file_write(). */
int tn__node_file_write_members(struct tn__node_file *node_file, const struct tn__roster *members,
                                const struct tn__member_start starts[TN_MEMBERS_MAX],
                                enum tn__directory_state state);

/* Close, and let another process have the directory. Also after a failed write. */
void tn__node_file_close(struct tn__node_file *node_file);

/* The restart word of a diskless node: random as a whole, never UINT64_MAX and never 0. */
uint64_t tn__node_file_diskless_restart_word(uint64_t random);

#endif
