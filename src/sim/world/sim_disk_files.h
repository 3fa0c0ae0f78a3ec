/* What lies on a simulated disk.
 *
 * Each file is there twice: as readers see it, and as a crash leaves it. So are its bytes and its
 * name. A change happens in the first state at once, and is queued for the second one:
 *
 *     tn__disk_change() --> readers see it --> queue --sync: all land--------> durable
 *                                                    --crash: any pieces do-->
 *
 * Zeros at the end are not stored, so a file that was made long beforehand takes no room. */
#ifndef TN_SIM_SIM_DISK_FILES_H
#define TN_SIM_SIM_DISK_FILES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define TN_DISK_SECTOR_BYTES 512U
#define TN_DISK_NAME_SIZE 64U

/* ---- Bytes ----------------------------------------------------------------------------------- */

/* All zero: an empty file. */
struct tn__disk_bytes {
    uint8_t *bytes; /* what lies behind them is zero */
    uint64_t room;  /* of `bytes` */
    uint64_t size;
};

void tn__disk_bytes_resize(struct tn__disk_bytes *file, uint64_t size); /* 0 frees it */
void tn__disk_bytes_write(struct tn__disk_bytes *file, uint64_t offset, const void *bytes,
                          uint64_t length);
/* The bytes must be there. */
void tn__disk_bytes_read(const struct tn__disk_bytes *file, uint64_t offset, void *bytes,
                         uint64_t length);
void tn__disk_bytes_copy(struct tn__disk_bytes *to, const struct tn__disk_bytes *from);

/* ---- Files ----------------------------------------------------------------------------------- */

enum tn__disk_state {
    TN_DISK_CACHED = 0, /* readers see it */
    TN_DISK_DURABLE,
};

struct tn__disk_file {
    char names[2][TN_DISK_NAME_SIZE]; /* by state; "": it has none */
    struct tn__disk_bytes bytes[2];
    uint32_t handles; /* that have it open */
};

enum tn__disk_change {
    TN_DISK_NAME = 0, /* `bytes` is the name; "": none any more */
    TN_DISK_TRUNCATE, /* `at`: the size */
    TN_DISK_GROW,     /* to this size at least */
    TN_DISK_WRITE,    /* `at`: where the bytes go */
};

/* A change, or its part in one sector. */
struct tn__disk_queued {
    enum tn__disk_change kind;
    uint32_t file;
    uint64_t at;
    uint64_t count; /* of bytes; of a write at most a sector */
    uint8_t *bytes; /* terminated; NULL: zeros */
};

/* All zero: an empty disk. */
struct tn__disk_files {
    struct tn__disk_file *list;
    struct tn__disk_queued *queue;
    uint32_t count;
    uint32_t queue_count;
};

/* No file; and, of changes, those of all names. */
#define TN_DISK_NO_FILE UINT32_MAX
#define TN_DISK_NAMES UINT32_MAX
#define TN_DISK_ALL (UINT32_MAX - 1)

uint32_t tn__disk_find(const struct tn__disk_files *files, enum tn__disk_state state,
                       const char *name);
/* The name stands for this file from now on, and for no other one. */
void tn__disk_name(struct tn__disk_files *files, enum tn__disk_state state, uint32_t file,
                   const char *name);
/* An empty file without a name. */
uint32_t tn__disk_add(struct tn__disk_files *files);
/* Of all files that something refers to, as readers see them. */
uint64_t tn__disk_used(const struct tn__disk_files *files);

void tn__disk_change(struct tn__disk_files *files, enum tn__disk_change kind, uint32_t file,
                     uint64_t at, const void *bytes, uint64_t count);
/* What is queued from there on is a direct, synchronous write: it is durable at once, as far as it
 * lies in durable bytes. */
void tn__disk_write_through(struct tn__disk_files *files, uint32_t from);

/* Empty the queue of the changes of a file's bytes, of names, or of all. All of them land, or none;
 * or of each piece the random number decides what lands. */
void tn__disk_settle(struct tn__disk_files *files, uint32_t whose, bool lands);
void tn__disk_scatter(struct tn__disk_files *files, uint32_t whose, uint64_t *random);

/* Readers see what is durable: the machine has started anew. */
void tn__disk_revert(struct tn__disk_files *files);
/* `to` is an empty disk. */
void tn__disk_copy(struct tn__disk_files *to, const struct tn__disk_files *from);
void tn__disk_clear(struct tn__disk_files *files);

#endif
