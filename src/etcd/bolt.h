/* The pages of etcd's database file, which has the format of bbolt. A snapshot is such a file and
 * its SHA-256. buckets.h has what the pages hold.
 *
 *     meta, meta ---> root tree: the names of buckets ---> a B+tree of records for each bucket
 *
 * Numbers are little-endian. A node begins with a head at a page, and may go on through more pages.
 *
 *     head     u64 page, u16 kind, u16 elements, u32 further pages
 *     branch   elements: u32 offset, u32 key bytes, u64 child; then the keys
 *     leaf     elements: u32 flags, u32 offset, u32 key bytes, u32 value bytes; then the records
 *     meta     u32 magic, u32 version, u32 page bytes, u32 0, u64 root, u64 0, u64 free list,
 *              u64 pages, u64 transaction, u64 FNV-1a of all these
 *     bucket   u64 root, u64 0; with root 0 its only leaf follows
 *
 * An offset counts from its element. Free pages keep old data, so only the trees are read.
 *
 * Memory. Reader and writer hold one node for each level of a tree, and the longest record.
 * `memory` never returns NULL. */
#ifndef TN_ETCD_BOLT_H
#define TN_ETCD_BOLT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <tenure/limits.h>

#include "base/buffer.h"
#include "base/span.h"
#include "base/text.h"

#define TN_BOLT_MAGIC 0xED0CDAEDU
#define TN_BOLT_VERSION 2U
#define TN_BOLT_HEAD_BYTES 16U
#define TN_BOLT_ELEMENT_BYTES 16U
#define TN_BOLT_BUCKET_BYTES 16U
#define TN_BOLT_IS_BUCKET 1U     /* flag of a leaf's element */
#define TN_BOLT_PAGE_BYTES 4096U /* of the files that are written here */
#define TN_BOLT_LEVELS_MAX 32U
#define TN_BOLT_RECORD_BYTES_MAX (TN_VALUE_BYTES_MAX + 1024U) /* key and value */

enum tn__bolt_kind { TN_BOLT_BRANCH = 1, TN_BOLT_LEAF = 2, TN_BOLT_META = 4 };

/* Offsets in the page of a meta. */
enum tn__bolt_meta {
    TN_BOLT_META_MAGIC = 16,
    TN_BOLT_META_VERSION = 20,
    TN_BOLT_META_PAGE_BYTES = 24,
    TN_BOLT_META_ROOT = 32,
    TN_BOLT_META_FREE_LIST = 48,
    TN_BOLT_META_PAGES = 56,
    TN_BOLT_META_TRANSACTION = 64,
    TN_BOLT_META_CHECKSUM = 72,
    TN_BOLT_META_END = 80,
};

uint64_t tn__bolt_checksum(const uint8_t meta[TN_BOLT_META_END]);

struct tn__bolt_layout {
    uint64_t root;  /* page of the root tree */
    uint64_t pages; /* in use */
};

/* ---- Reading: bolt_read.c -------------------------------------------------------------------- */

/* `read` gives exactly `count` bytes, which lie below `bytes`. Its errors are passed on, and it
 * states their reasons by itself. */
struct tn__bolt_source {
    void *context;
    uint64_t bytes;
    int (*read)(void *context, uint64_t at, void *bytes, size_t count);
};

/* Plain data: it needs no closing. */
struct tn__bolt_reader {
    struct tn__bolt_source source;
    const struct tn__memory *memory;
    struct tn__text *why; /* gets what is wrong with the file */
    uint32_t page_bytes;
    struct tn__bolt_layout layout;
};

/* Both metas must be valid. etcd would take the other one, whose state may be older. Errors:
 * TN_ERROR_DAMAGED, those of the source. */
int tn__bolt_open(struct tn__bolt_reader *reader, const struct tn__bolt_source *source,
                  const struct tn__memory *memory, struct tn__text *why);

/* The bytes are valid until `visit` returns. Its error ends the walk. */
struct tn__bolt_visitor {
    void *context;
    int (*visit)(void *context, struct tn__span key, struct tn__span value);
    bool needs_bucket; /* false: a missing bucket counts as empty */
};

/* Visit the records of a bucket. Even in a bad file, their keys rise, and together they are not
 * longer than the file. Errors: TN_ERROR_DAMAGED, those of the source and the visitor. */
int tn__bolt_walk(const struct tn__bolt_reader *reader, const char *bucket,
                  const struct tn__bolt_visitor *visitor);

/* ---- Writing: bolt_write.c ------------------------------------------------------------------- */

/* The file begins with its layout, which is known only at its end. So the same records are added
 * twice. The first pass only counts.
 *
 *     begin --> add, add ... --> end_bucket --> ... --> finish
 *
 * Buckets, and the records of each, are added in the order of their keys. */

/* A node that is not written yet. */
struct tn__bolt_node {
    struct tn__buffer entries; /* each: u32 key bytes, u32 value bytes, key, value */
    uint32_t count;
    size_t bytes; /* of its elements, keys and values in the file */
};

struct tn__bolt_writer {
    const struct tn__memory *memory;
    bool only_counts;
    uint64_t next_page;
    struct tn__buffer out; /* the next bytes of the file; the caller empties it */
    struct tn__bolt_node levels[TN_BOLT_LEVELS_MAX]; /* of the present bucket; 0: the leaf */
    struct tn__bolt_node buckets;
};

/* `layout`: what tn__bolt_finish() has returned after the first pass; NULL: this is that pass. */
void tn__bolt_begin(struct tn__bolt_writer *writer, const struct tn__memory *memory,
                    const struct tn__bolt_layout *layout);

/* Returns room for the value, until the next call. With `only_counts` it need not be filled. */
uint8_t *tn__bolt_add(struct tn__bolt_writer *writer, struct tn__span key, size_t value_bytes);

void tn__bolt_end_bucket(struct tn__bolt_writer *writer, const char *name);
struct tn__bolt_layout tn__bolt_finish(struct tn__bolt_writer *writer);

/* At any time. */
void tn__bolt_free(struct tn__bolt_writer *writer);

#endif
