/*
 * Writing etcd's database file: see bolt.h.
 *
 * Each level of a tree has one open node. A full node is written, and becomes an entry of the level
 * above. So children come before their parent in the file, and the tree that lists the buckets is
 * written last. No list of free pages is written; etcd does not write one either.
 *
 * etcd panics at a compaction if a branch has only one child. So a full branch moves its last entry
 * to the next branch, together with the entry that did not fit.
 */
#include "server/etcd/bolt.h"

#include "common/base/assert.h"
#include "common/base/bytes.h"

#define BOLT_ENTRY_HEAD_BYTES 8U
#define BOLT_CHILD_BYTES 8U /* size of a child's page number, the value of a branch entry */

static size_t bolt_pages(size_t bytes)
{
    return (TN_BOLT_HEAD_BYTES + bytes + TN_BOLT_PAGE_BYTES - 1) / TN_BOLT_PAGE_BYTES;
}

static uint8_t *extend_bolt(const struct tn__bolt_writer *writer, struct tn__buffer *buffer,
                            size_t count)
{
    bool room = tn__buffer_make_room(buffer, writer->memory, count);
    tn_assert(room);
    buffer->length += count;
    return buffer->bytes + buffer->length - count;
}

/* Append zeroed pages with a page header. */
static uint8_t *append_pages(struct tn__bolt_writer *writer, enum tn__bolt_kind kind,
                             uint32_t count, size_t pages)
{
    uint8_t *page = extend_bolt(writer, &writer->out, pages * TN_BOLT_PAGE_BYTES);
    memset(page, 0, pages * TN_BOLT_PAGE_BYTES);
    tn__put_u64(page, writer->next_page);
    tn__put_u16(page + 8, (uint16_t)kind);
    tn__put_u16(page + 10, (uint16_t)count);
    tn__put_u32(page + 12, (uint32_t)pages - 1);
    return page;
}

void tn__bolt_begin(struct tn__bolt_writer *writer, const struct tn__memory *memory,
                    const struct tn__bolt_layout *layout)
{
    *writer = (struct tn__bolt_writer){.memory = memory, .only_counts = layout == NULL};
    for (; writer->next_page < 2; writer->next_page++) {
        if (layout == NULL) {
            continue;
        }
        uint8_t *meta = append_pages(writer, TN_BOLT_META, 0, 1);
        tn__put_u32(meta + TN_BOLT_META_MAGIC, TN_BOLT_MAGIC);
        tn__put_u32(meta + TN_BOLT_META_VERSION, TN_BOLT_VERSION);
        tn__put_u32(meta + TN_BOLT_META_PAGE_BYTES, TN_BOLT_PAGE_BYTES);
        tn__put_u64(meta + TN_BOLT_META_ROOT, layout->root);
        tn__put_u64(meta + TN_BOLT_META_FREE_LIST, UINT64_MAX);
        tn__put_u64(meta + TN_BOLT_META_PAGES, layout->pages);
        tn__put_u64(meta + TN_BOLT_META_TRANSACTION, writer->next_page);
        tn__put_u64(meta + TN_BOLT_META_CHECKSUM, tn__bolt_checksum(meta));
    }
}

/* ---- Nodes ----------------------------------------------------------------------------------- */

struct bolt_entry {
    struct tn__span key;
    struct tn__span value; /* in memory, it follows `key` and precedes the next entry */
};

static struct bolt_entry bolt_entry_at(const uint8_t *at)
{
    struct tn__span key = {at + BOLT_ENTRY_HEAD_BYTES, tn__get_u32(at)};
    return (struct bolt_entry){key, {key.at + key.count, tn__get_u32(at + 4)}};
}

static bool is_bolt_branch(const struct tn__bolt_writer *writer, const struct tn__bolt_node *node)
{
    return node != &writer->levels[0] && node != &writer->buckets;
}

/*
 * Add an entry to the node, and return a buffer for its value. In a branch, the value (a page
 * number) is later written as part of bbolt's fixed-size element.
 */
static uint8_t *add_bolt_entry(struct tn__bolt_writer *writer, struct tn__bolt_node *node,
                               struct tn__span key, size_t value_bytes)
{
    uint8_t *at =
        extend_bolt(writer, &node->entries, BOLT_ENTRY_HEAD_BYTES + key.count + value_bytes);
    tn__put_u32(at, (uint32_t)key.count);
    tn__put_u32(at + 4, (uint32_t)value_bytes);
    memcpy(at + BOLT_ENTRY_HEAD_BYTES, key.at, key.count);
    node->count += 1;
    node->bytes +=
        TN_BOLT_ELEMENT_BYTES + key.count + (is_bolt_branch(writer, node) ? 0 : value_bytes);
    return at + BOLT_ENTRY_HEAD_BYTES + key.count;
}

static void append_node(struct tn__bolt_writer *writer, const struct tn__bolt_node *node)
{
    bool is_branch = is_bolt_branch(writer, node);
    uint8_t *page = append_pages(writer, is_branch ? TN_BOLT_BRANCH : TN_BOLT_LEAF, node->count,
                                 bolt_pages(node->bytes));
    uint8_t *element = page + TN_BOLT_HEAD_BYTES;
    uint8_t *data = element + (size_t)node->count * TN_BOLT_ELEMENT_BYTES;
    const uint8_t *next = node->entries.bytes;
    for (uint32_t i = 0; i < node->count; i++, element += TN_BOLT_ELEMENT_BYTES) {
        struct bolt_entry entry = bolt_entry_at(next);
        size_t count = entry.key.count + (is_branch ? 0 : entry.value.count);
        if (is_branch) {
            tn__put_u32(element, (uint32_t)(data - element));
            tn__put_u32(element + 4, (uint32_t)entry.key.count);
            memcpy(element + 8, entry.value.at, BOLT_CHILD_BYTES);
        } else {
            tn__put_u32(element, node == &writer->buckets ? TN_BOLT_IS_BUCKET : 0);
            tn__put_u32(element + 4, (uint32_t)(data - element));
            tn__put_u32(element + 8, (uint32_t)entry.key.count);
            tn__put_u32(element + 12, (uint32_t)entry.value.count);
        }
        memcpy(data, entry.key.at, count);
        data += count;
        next = entry.value.at + entry.value.count;
    }
}

/*
 * Write the node, and return its page number. The node is then empty, but its entries' bytes stay
 * valid until the next entry is added.
 */
static uint64_t write_node(struct tn__bolt_writer *writer, struct tn__bolt_node *node)
{
    uint64_t page = writer->next_page;
    tn_assert(node->count <= UINT16_MAX);
    if (!writer->only_counts) {
        append_node(writer, node);
    }
    writer->next_page += bolt_pages(node->bytes);
    node->entries.length = node->bytes = node->count = 0;
    return page;
}

static void add_child(struct tn__bolt_writer *writer, uint32_t level, struct tn__span key,
                      uint64_t child);

static void pass_up(struct tn__bolt_writer *writer, uint32_t level)
{
    struct tn__bolt_node *node = &writer->levels[level];
    uint64_t page = write_node(writer, node);
    add_child(writer, level + 1, bolt_entry_at(node->entries.bytes).key, page);
}

/*
 * Write a full branch node of the B+tree without its last entry. That entry starts the next branch
 * node of the same level.
 */
static void split_branch(struct tn__bolt_writer *writer, uint32_t level)
{
    struct tn__bolt_node *node = &writer->levels[level];
    const uint8_t *last = node->entries.bytes;
    for (uint32_t i = 1; i < node->count; i++) {
        last = bolt_entry_at(last).value.at + BOLT_CHILD_BYTES;
    }
    size_t key_bytes = bolt_entry_at(last).key.count;
    node->count -= 1;
    node->bytes -= TN_BOLT_ELEMENT_BYTES + key_bytes;
    pass_up(writer, level);
    node->count = 1;
    node->bytes = TN_BOLT_ELEMENT_BYTES + key_bytes;
    node->entries.length = BOLT_ENTRY_HEAD_BYTES + key_bytes + BOLT_CHILD_BYTES;
    memmove(node->entries.bytes, last, node->entries.length);
}

static void add_child(struct tn__bolt_writer *writer, uint32_t level, struct tn__span key,
                      uint64_t child)
{
    tn_assert(level + 1 < TN_BOLT_LEVELS_MAX);
    struct tn__bolt_node *node = &writer->levels[level];
    if (node->count > 2 && bolt_pages(node->bytes + TN_BOLT_ELEMENT_BYTES + key.count) > 1) {
        split_branch(writer, level);
    }
    tn__put_u64(add_bolt_entry(writer, node, key, BOLT_CHILD_BYTES), child);
}

/* ---- Buckets --------------------------------------------------------------------------------- */

/*
 * Must this B+tree leaf be written before `more` bytes are added? Yes if they would need another
 * page, and the leaf's pages are at least 7/8 full. An emptier leaf keeps growing, because padding
 * counts against etcd's quota. The growth is bounded: a leaf of eight or more pages is always 7/8
 * full.
 */
static bool is_leaf_full(const struct tn__bolt_node *leaf, size_t more)
{
    size_t pages = bolt_pages(leaf->bytes);
    return leaf->count > 0 && bolt_pages(leaf->bytes + more) > pages &&
           TN_BOLT_HEAD_BYTES + leaf->bytes >= pages * (TN_BOLT_PAGE_BYTES / 8 * 7);
}

uint8_t *tn__bolt_add(struct tn__bolt_writer *writer, struct tn__span key, size_t value_bytes)
{
    tn_assert(key.count > 0 && key.count + value_bytes <= TN_BOLT_RECORD_BYTES_MAX);
    if (is_leaf_full(&writer->levels[0], TN_BOLT_ELEMENT_BYTES + key.count + value_bytes)) {
        pass_up(writer, 0);
    }
    return add_bolt_entry(writer, &writer->levels[0], key, value_bytes);
}

void tn__bolt_end_bucket(struct tn__bolt_writer *writer, const char *name)
{
    uint32_t level = 0;
    for (; writer->levels[level + 1].count > 0; level++) {
        pass_up(writer, level);
    }
    uint64_t root = write_node(writer, &writer->levels[level]);
    uint8_t *value =
        add_bolt_entry(writer, &writer->buckets, tn__span_of(name), TN_BOLT_BUCKET_BYTES);
    tn__put_u64(value, root);
    tn__put_u64(value + 8, 0);
}

struct tn__bolt_layout tn__bolt_finish(struct tn__bolt_writer *writer)
{
    uint64_t root = write_node(writer, &writer->buckets);
    return (struct tn__bolt_layout){.root = root, .pages = writer->next_page};
}

void tn__bolt_free(struct tn__bolt_writer *writer)
{
    tn__buffer_free(&writer->out, writer->memory);
    tn__buffer_free(&writer->buckets.entries, writer->memory);
    for (uint32_t i = 0; i < TN_BOLT_LEVELS_MAX; i++) {
        tn__buffer_free(&writer->levels[i].entries, writer->memory);
    }
}
