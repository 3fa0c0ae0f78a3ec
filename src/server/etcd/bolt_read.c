/* Reading etcd's database file: see bolt.h.
 *
 * Pages have no checksums, and a file may be hostile. Three rules bound the work of a walk: it
 * enters no more pages than the file has, it goes at most TN_BOLT_LEVELS_MAX deep, and the records
 * of a leaf do not overlap. */
#include "server/etcd/bolt.h"

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"

#define BOLT_PAGE_BYTES_MIN 512U
#define BOLT_PAGE_BYTES_MAX 65536U

uint64_t tn__bolt_checksum(const uint8_t meta[TN_BOLT_META_END])
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);
    for (uint32_t i = TN_BOLT_META_MAGIC; i < TN_BOLT_META_CHECKSUM; i++) {
        hash = (hash ^ meta[i]) * UINT64_C(0x100000001b3);
    }
    return hash;
}

/* ---- Meta pages ------------------------------------------------------------------------------ */

struct bolt_meta {
    uint32_t page_bytes; /* page size; 0: this meta page is invalid */
    uint64_t transaction;
    struct tn__bolt_layout layout;
};

/*
 * Read the meta page at offset `at`. A bbolt file has two: pages 0 and 1. So `at` must be 0, or
 * equal the page size that the meta page records.
 */
static int read_bolt_meta(const struct tn__bolt_source *source, uint32_t at, struct bolt_meta *meta)
{
    uint8_t bytes[TN_BOLT_META_END];
    *meta = (struct bolt_meta){0};
    if (source->bytes < at + sizeof(bytes)) {
        return TN_OK;
    }
    int error = source->read(source->context, at, bytes, sizeof(bytes));
    if (error != TN_OK) {
        return error;
    }
    uint32_t page_bytes = tn__get_u32(bytes + TN_BOLT_META_PAGE_BYTES);
    if (tn__get_u32(bytes + TN_BOLT_META_MAGIC) == TN_BOLT_MAGIC &&
        tn__get_u32(bytes + TN_BOLT_META_VERSION) == TN_BOLT_VERSION &&
        tn__get_u64(bytes + TN_BOLT_META_CHECKSUM) == tn__bolt_checksum(bytes) &&
        page_bytes >= BOLT_PAGE_BYTES_MIN && page_bytes <= BOLT_PAGE_BYTES_MAX &&
        (at == 0 || at == page_bytes)) {
        *meta = (struct bolt_meta){
            .page_bytes = page_bytes,
            .transaction = tn__get_u64(bytes + TN_BOLT_META_TRANSACTION),
            .layout = {tn__get_u64(bytes + TN_BOLT_META_ROOT),
                       tn__get_u64(bytes + TN_BOLT_META_PAGES)},
        };
    }
    return TN_OK;
}

int tn__bolt_open(struct tn__bolt_reader *reader, const struct tn__bolt_source *source,
                  const struct tn__memory *memory, struct tn__text *why)
{
    struct bolt_meta first;
    struct bolt_meta second = {0};
    int error = read_bolt_meta(source, 0, &first);
    if (error == TN_OK && first.page_bytes != 0) {
        error = read_bolt_meta(source, first.page_bytes, &second);
    }
    if (error != TN_OK) {
        return error;
    }
    if (second.page_bytes == 0) {
        tn__text_add(why, "it is damaged: page %d is no valid meta page", first.page_bytes != 0);
        return TN_ERROR_DAMAGED;
    }
    const struct bolt_meta *meta = second.transaction > first.transaction ? &second : &first;
    *reader = (struct tn__bolt_reader){*source, memory, why, meta->page_bytes, meta->layout};
    if (meta->layout.pages > source->bytes / meta->page_bytes) {
        tn__text_add(why, "it is cut short: it has %llu of %llu pages",
                     (unsigned long long)(source->bytes / meta->page_bytes),
                     (unsigned long long)meta->layout.pages);
        return TN_ERROR_DAMAGED;
    }
    return TN_OK;
}

/* ---- Nodes ----------------------------------------------------------------------------------- */

struct bolt_extent {
    uint64_t at; /* file offset */
    uint64_t bytes;
};

struct bolt_node {
    struct bolt_extent place;
    struct tn__span front; /* the node's first bytes, at least the page header */
    uint32_t count;
};

/* State of one tree traversal. */
struct bolt_walk {
    const struct tn__bolt_reader *reader;
    const struct tn__bolt_visitor *visitor; /* NULL while the tree of bucket names is searched */
    struct tn__span wanted;                 /* name of the bucket to search for */
    /* Where the value of the bucket `wanted` lies in the file; 0 bytes: not found. */
    struct bolt_extent found;
    uint64_t pages_left;
    bool has_key;
    struct tn__buffer key;  /* key of the last visited record */
    struct tn__buffer rest; /* buffer for bytes beyond a node's first page */
    struct tn__buffer fronts[TN_BOLT_LEVELS_MAX];
};

static int refuse_page(const struct bolt_walk *walk, uint64_t page, const char *what)
{
    tn__text_add(walk->reader->why, "it is damaged: page %llu %s", (unsigned long long)page, what);
    return TN_ERROR_DAMAGED;
}

static int refuse_node(const struct bolt_walk *walk, const struct bolt_node *node, const char *what)
{
    return refuse_page(walk, node->place.at / walk->reader->page_bytes, what);
}

static int read_bolt_extent(const struct bolt_walk *walk, struct bolt_extent place,
                            struct tn__buffer *to)
{
    const struct tn__bolt_source *source = &walk->reader->source;
    bool room = tn__buffer_make_room(to, walk->reader->memory, (size_t)place.bytes);
    tn_assert(room && place.at + place.bytes <= source->bytes);
    return source->read(source->context, place.at, to->bytes, (size_t)place.bytes);
}

/* Point *bytes at `count` bytes of the node from `offset` on, valid until the next call. */
static int read_in_node(struct bolt_walk *walk, const struct bolt_node *node, uint64_t offset,
                        uint64_t count, const uint8_t **bytes)
{
    if (offset + count > node->place.bytes) {
        return refuse_node(walk, node, "has a length that goes past its end");
    }
    if (offset + count <= node->front.count || count == 0) {
        *bytes = node->front.at + (count == 0 ? 0 : offset);
        return TN_OK;
    }
    if (count > TN_BOLT_RECORD_BYTES_MAX) {
        return refuse_node(walk, node, "has a record of more than 256 MiB");
    }
    int error =
        read_bolt_extent(walk, (struct bolt_extent){node->place.at + offset, count}, &walk->rest);
    *bytes = walk->rest.bytes;
    return error;
}

static int read_element(struct bolt_walk *walk, const struct bolt_node *node, uint32_t index,
                        const uint8_t **element)
{
    return read_in_node(walk, node, TN_BOLT_HEAD_BYTES + (uint64_t)index * TN_BOLT_ELEMENT_BYTES,
                        TN_BOLT_ELEMENT_BYTES, element);
}

/* Store `key` as the last visited key. Returns false if it is not above the previous one. */
static bool note_bolt_key(struct bolt_walk *walk, struct tn__span key)
{
    struct tn__span last = {walk->key.bytes, walk->key.length};
    if (walk->has_key && tn__span_compare(last, key) >= 0) {
        return false;
    }
    walk->has_key = true;
    walk->key.length = 0;
    bool room = tn__buffer_make_room(&walk->key, walk->reader->memory, key.count + 1);
    tn_assert(room);
    memcpy(walk->key.bytes, key.at, key.count);
    walk->key.length = key.count;
    return true;
}

/*
 * Check and visit record `index` of a leaf. `*end` is the end offset of the previous record on
 * entry, and that of this record on return.
 */
static int visit_element(struct bolt_walk *walk, const struct bolt_node *node, uint32_t index,
                         uint64_t *end)
{
    const uint8_t *bytes = NULL;
    int error = read_element(walk, node, index, &bytes);
    if (error != TN_OK) {
        return error;
    }
    bool is_bucket = (tn__get_u32(bytes) & TN_BOLT_IS_BUCKET) != 0;
    uint64_t offset =
        TN_BOLT_HEAD_BYTES + (uint64_t)index * TN_BOLT_ELEMENT_BYTES + tn__get_u32(bytes + 4);
    uint32_t key_bytes = tn__get_u32(bytes + 8);
    uint32_t value_bytes = tn__get_u32(bytes + 12);
    if (offset < *end) {
        return refuse_node(walk, node, "has records that overlap");
    }
    if (is_bucket != (walk->visitor == NULL) || (is_bucket && value_bytes < TN_BOLT_BUCKET_BYTES)) {
        return refuse_node(walk, node, "has a record of a wrong kind");
    }
    *end = offset + key_bytes + value_bytes;
    error = read_in_node(walk, node, offset, *end - offset, &bytes);
    if (error != TN_OK) {
        return error;
    }
    struct tn__span key = {bytes, key_bytes};
    if (!note_bolt_key(walk, key)) {
        return refuse_node(walk, node, "has a key out of order, or is reached twice");
    }
    if (walk->visitor != NULL) {
        return walk->visitor->visit(walk->visitor->context, key,
                                    (struct tn__span){bytes + key_bytes, value_bytes});
    }
    if (tn__span_compare(key, walk->wanted) == 0) {
        walk->found = (struct bolt_extent){node->place.at + offset + key_bytes, value_bytes};
    }
    return TN_OK;
}

static int walk_leaf(struct bolt_walk *walk, const struct bolt_node *node)
{
    int error = TN_OK;
    uint64_t end = TN_BOLT_HEAD_BYTES + (uint64_t)node->count * TN_BOLT_ELEMENT_BYTES;
    for (uint32_t i = 0; i < node->count && error == TN_OK; i++) {
        error = visit_element(walk, node, i, &end);
    }
    return error;
}

static int walk_page(struct bolt_walk *walk, uint64_t page, uint32_t depth)
{
    const struct tn__bolt_reader *reader = walk->reader;
    if (page < 2 || page >= reader->layout.pages) {
        return refuse_page(walk, page, "is named, but is no page of a tree");
    }
    if (depth == TN_BOLT_LEVELS_MAX) {
        return refuse_page(walk, page, "lies in a circle of pages");
    }
    struct bolt_node node = {.place = {page * reader->page_bytes, reader->page_bytes}};
    int error = read_bolt_extent(walk, node.place, &walk->fronts[depth]);
    if (error != TN_OK) {
        return error;
    }
    node.front = (struct tn__span){walk->fronts[depth].bytes, reader->page_bytes};
    node.count = tn__get_u16(node.front.at + 10);
    uint32_t kind = tn__get_u16(node.front.at + 8);
    uint64_t pages = (uint64_t)tn__get_u32(node.front.at + 12) + 1;
    if (tn__get_u64(node.front.at) != page || pages > reader->layout.pages - page ||
        (kind != TN_BOLT_LEAF && (kind != TN_BOLT_BRANCH || node.count == 0))) {
        return refuse_page(walk, page, "has a wrong head");
    }
    if (pages > walk->pages_left) {
        return refuse_page(walk, page, "lies in a circle of pages, or is reached twice");
    }
    walk->pages_left -= pages;
    node.place.bytes *= pages;
    if (kind == TN_BOLT_LEAF) {
        return walk_leaf(walk, &node);
    }
    for (uint32_t i = 0; i < node.count && error == TN_OK; i++) {
        const uint8_t *element = NULL;
        error = read_element(walk, &node, i, &element);
        error = error == TN_OK ? walk_page(walk, tn__get_u64(element + 8), depth + 1) : error;
    }
    return error;
}

/* ---- Buckets --------------------------------------------------------------------------------- */

/* Visit the records of a bucket. `value` is the location of its value in the root tree. */
static int walk_bucket(struct bolt_walk *walk, struct bolt_extent value)
{
    struct bolt_node node = {
        .place = {value.at + TN_BOLT_BUCKET_BYTES, value.bytes - TN_BOLT_BUCKET_BYTES}};
    int error = read_bolt_extent(walk, value, &walk->fronts[0]);
    if (error != TN_OK) {
        return error;
    }
    uint64_t root = tn__get_u64(walk->fronts[0].bytes);
    if (root != 0) {
        return walk_page(walk, root, 0);
    }
    node.front =
        (struct tn__span){walk->fronts[0].bytes + TN_BOLT_BUCKET_BYTES, (size_t)node.place.bytes};
    if (node.front.count < TN_BOLT_HEAD_BYTES || tn__get_u16(node.front.at + 8) != TN_BOLT_LEAF) {
        return refuse_node(walk, &node, "has a bucket with a wrong head");
    }
    node.count = tn__get_u16(node.front.at + 10);
    return walk_leaf(walk, &node);
}

int tn__bolt_walk(const struct tn__bolt_reader *reader, const char *bucket,
                  const struct tn__bolt_visitor *visitor)
{
    struct bolt_walk walk = {
        .reader = reader, .wanted = tn__span_of(bucket), .pages_left = reader->layout.pages};
    int error = walk_page(&walk, reader->layout.root, 0);
    if (error == TN_OK && walk.found.bytes > 0) {
        walk.visitor = visitor;
        walk.has_key = false;
        error = walk_bucket(&walk, walk.found);
    } else if (error == TN_OK && visitor->needs_bucket) {
        tn__text_add(reader->why, "it has no bucket \"%s\", so it is no database of etcd", bucket);
        error = TN_ERROR_DAMAGED;
    }
    tn__memory_free(reader->memory, walk.key.bytes);
    tn__memory_free(reader->memory, walk.rest.bytes);
    for (uint32_t i = 0; i < TN_BOLT_LEVELS_MAX; i++) {
        tn__memory_free(reader->memory, walk.fronts[i].bytes);
    }
    return error;
}
