/* See entry_file.h. */
#include "node/replica/durable/entry_file.h"

#include "common/base/bytes.h"
#include "common/node_base/crc32c.h"

#define ENTRIES_PART 1U
#define FILED_ENTRY_BYTES 16U

int tn__entry_file_create(struct tn_checkpoint **to, const struct tn__checkpoint_place *place,
                          const char name[TN_CHECKPOINT_NAME_BYTES], uint32_t key, uint64_t slot)
{
    const struct tn__checkpoint_head head = {
        .group = key, .block_bytes = TN_CHECKPOINT_BLOCK_BYTES_DEFAULT, .slot = slot};
    int error = tn__checkpoint_create_as(to, place, &head, name);
    return error == TN_OK ? tn__checkpoint_begin_part(*to, ENTRIES_PART) : error;
}

int tn__entry_file_add(struct tn_checkpoint *to, const struct tn_log_entry *entry,
                       const void *payload)
{
    uint8_t head[FILED_ENTRY_BYTES];
    uint32_t count = entry->value.kind == TN_LOG_VALUE_PAYLOAD ? entry->value.bytes : 0;
    tn__put_u64(head, entry->slot);
    tn__put_u32(head + 8, entry->value.kind);
    tn__put_u32(head + 12, count);
    int error = tn_checkpoint_write(to, head, sizeof(head));
    return error == TN_OK && count > 0 ? tn_checkpoint_write(to, payload, count) : error;
}

int tn__entry_file_finish(struct tn_checkpoint *to)
{
    int error = tn__checkpoint_end_part(to);
    return error == TN_OK ? tn__checkpoint_finish(to) : error;
}

static int read_filed_bytes(struct tn_checkpoint *from, void *bytes, size_t count)
{
    size_t done = 0;
    int error = count > 0 ? tn_checkpoint_read(from, bytes, count, &done) : TN_OK;
    return error == TN_OK && done != count ? TN_ERROR_DAMAGED : error;
}

static int read_filed_entry(struct tn_checkpoint *from, struct tn_log_entry *entry,
                            struct tn__buffer *payload)
{
    uint8_t head[FILED_ENTRY_BYTES];
    int error = read_filed_bytes(from, head, sizeof(head));
    if (error != TN_OK) {
        return error;
    }
    *entry = (struct tn_log_entry){.slot = tn__get_u64(head),
                                   .value = {.kind = head[8], .bytes = tn__get_u32(head + 12)}};
    if (!tn__buffer_make_room(payload, tn__checkpoint_memory(from), entry->value.bytes + 1ULL)) {
        return TN_ERROR_NO_MEMORY;
    }
    error = read_filed_bytes(from, payload->bytes, entry->value.bytes);
    entry->value.digest = error == TN_OK ? tn__crc32c(0, payload->bytes, entry->value.bytes) : 0;
    return error;
}

int tn__entry_file_read(struct tn_checkpoint *from, tn__entry_visitor *visit, void *context)
{
    const struct tn__memory *memory = tn__checkpoint_memory(from);
    struct tn__buffer payload = {0};
    uint32_t part = 0;
    int error = tn__checkpoint_next_part(from, &part);
    error = error == TN_OK && part != ENTRIES_PART ? TN_ERROR_DAMAGED : error;
    while (error == TN_OK && !tn__checkpoint_part_is_read(from)) {
        struct tn_log_entry entry;
        error = read_filed_entry(from, &entry, &payload);
        error = error == TN_OK ? visit(context, &entry, payload.bytes) : error;
    }
    tn__memory_free(memory, payload.bytes);
    return error;
}
