/* See former_directory.h. */
#include "support/former_directory.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/sha.h>

#include "common/base/bytes.h"
#include "common/node_base/crc32c.h"
#include "paxos/disk/wal_codec.h"
#include "support/group_cluster.h"

#define ENVELOPE_BYTES 40U
#define TEXT_BYTES_MAX 32U

const struct tn_log_ballot former_ballot = {
    .token = 77, .attempt = 1, .restart_word = 1ULL << 32, .node = 2};

static void put(const struct former_directory *former, const char *name, uint64_t offset,
                const void *bytes, size_t count)
{
    const struct tn__files *files = &former->files;
    tn__file file;
    assert_int_equal(files->operations->open(files->context, former->directory, name,
                                             TN_FILE_WRITE | TN_FILE_CREATE, &file),
                     0);
    assert_int_equal(tn__file_write_all(files, file, offset, bytes, count), 0);
    assert_int_equal(files->operations->sync(files->context, file), 0);
    files->operations->close(files->context, file);
}

static void put_in_segment(struct former_directory *former, const void *bytes, size_t count)
{
    char name[TN_WAL_NAME_BYTES];
    tn__wal_name(name, former->segment, false);
    put(former, name, former->offset, bytes, count);
}

void former_begin(struct former_directory *former, struct tn__files files, const char *path,
                  uint32_t node)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    *former = (struct former_directory){.files = files, .node = node, .block_bytes = 512};
    SHA256((const uint8_t *)"tenure", strlen("tenure"), digest);
    memcpy(former->cluster_id, digest, sizeof(former->cluster_id));
    memset(former->disk_id, 0x40 + (int)node, sizeof(former->disk_id));
    assert_int_equal(
        files.operations->open_directory(files.context, path, true, &former->directory), 0);
    put(former, "lock", 0, "", 0);
}

void former_next_segment(struct former_directory *former, uint64_t bytes)
{
    struct tn__wal_head head = {
        .number = ++former->segment, .bytes = bytes, .block_bytes = former->block_bytes};
    uint8_t *file = calloc(1, bytes);
    memcpy(head.cluster_id, former->cluster_id, sizeof(head.cluster_id));
    memcpy(head.disk_id, former->disk_id, sizeof(head.disk_id));
    tn__wal_head_encode(&head, file);
    former->offset = 0;
    put_in_segment(former, file, bytes);
    former->offset = former->block_bytes;
    free(file);
}

/* `bytes` must be zeroed. */
static struct tn_log_value write_payload(const struct former_directory *former, uint64_t slot,
                                         uint8_t *bytes)
{
    bool is_once = slot % 2 == 0;
    tn__put_u32(bytes, GROUP_MACHINE);
    bytes[4] = 1;
    bytes[5] = is_once;
    tn__put_u16(bytes + 6, former_ballot.node);
    tn__put_u64(bytes + 8, former_ballot.restart_word);
    tn__put_u64(bytes + 16, slot);
    tn__put_u64(bytes + 24, is_once ? FORMER_CLIENT : 0);
    tn__put_u64(bytes + 32, is_once ? slot / 2 : 0);
    int text = snprintf((char *)bytes + ENVELOPE_BYTES, TEXT_BYTES_MAX, "add a %u", (unsigned)slot);
    uint32_t length = ENVELOPE_BYTES + (uint32_t)text + former->padding;
    return (struct tn_log_value){
        .kind = TN_LOG_VALUE_PAYLOAD, .bytes = length, .digest = tn__crc32c(0, bytes, length)};
}

struct tn_log_value former_value(const struct former_directory *former, uint64_t slot)
{
    uint8_t *bytes = calloc(1, ENVELOPE_BYTES + TEXT_BYTES_MAX + former->padding);
    struct tn_log_value value = write_payload(former, slot, bytes);
    free(bytes);
    return value;
}

uint64_t former_chain(const struct former_directory *former, uint64_t slot)
{
    uint64_t chain = 0;
    for (uint64_t i = 1; i <= slot; i++) {
        const struct tn_log_value value = former_value(former, i);
        chain = tn_log_checksum(chain, i, &value);
    }
    return chain;
}

/* Encode the record into `bytes`, and return its length. */
static uint32_t write_record(const struct former_directory *former,
                             const struct former_record *record, uint8_t *bytes)
{
    struct tn__wal_record fixed = {
        .group = record->group,
        .count = record->count,
        .kind = record->kind,
        .slot_first = record->first,
        .committed = record->committed,
        .checksum = former_chain(former, record->committed),
        .ballot = record->kind == TN_LOG_RECORD_LEARN ? (struct tn_log_ballot){0} : former_ballot,
    };
    uint8_t *at = bytes + TN_WAL_RECORD_BYTES;
    for (uint32_t i = 0; i < record->count; i++) {
        const struct tn_log_entry entry = {.ballot = former_ballot,
                                           .value = former_value(former, record->first + i)};
        uint8_t *flags = at + 10;
        at = tn__wal_entry_encode(&entry, &fixed.ballot, at);
        *flags = *flags != 0 ? 2 : 0;
    }
    for (uint32_t i = 0; i < record->count; i++) {
        at += write_payload(former, record->first + i, at).bytes;
    }
    fixed.bytes = (uint32_t)(at - bytes);
    (void)tn__wal_record_encode(&fixed, bytes);
    bytes[13] = record->is_doubtful ? 2 : 0;
    return fixed.bytes;
}

void former_append(struct former_directory *former, struct former_record record)
{
    uint32_t seed = tn__wal_seed(former->cluster_id, former->disk_id);
    uint64_t block = former->block_bytes;
    uint8_t *batch = calloc(1, 2 * block + (size_t)record.count * (128 + former->padding));
    uint8_t *bytes = batch + TN_WAL_BATCH_BYTES;
    uint32_t length = write_record(former, &record, bytes);
    const struct tn__wal_place place = {former->segment, former->offset + TN_WAL_BATCH_BYTES};
    (void)tn__wal_record_place(bytes, tn__wal_record_sum(bytes, length), seed, place);
    const struct tn__wal_batch_head head = {
        .place = {former->segment, former->offset},
        .sequence = former->sequence + 1,
        .mark = former->sequence,
        .segment_first = 1,
        .bytes = (TN_WAL_BATCH_BYTES + length + block - 1) / block * block,
        .used = TN_WAL_BATCH_BYTES + length,
        .records_count = 1,
        .records_crc = tn__crc32c(0, bytes, 4),
    };
    tn__wal_batch_head_encode(&head, seed, batch);
    put_in_segment(former, batch, head.bytes);
    former->offset += head.bytes;
    former->sequence += 1;
    free(batch);
}

void former_end(struct former_directory *former)
{
    for (uint32_t slot = 0; slot < 2; slot++) {
        uint8_t bytes[512] = "tnwords";
        tn__put_u32(bytes + 8, 2);
        tn__put_u32(bytes + 12, slot);
        tn__put_u64(bytes + 16, 20 + slot); /* the last write has reached words.1 only */
        memcpy(bytes + 24, former->cluster_id, sizeof(former->cluster_id));
        tn__put_u32(bytes + 40, former->node);
        tn__put_u32(bytes + 44, FORMER_STARTS);
        tn__put_u64(bytes + 48, FORMER_CEILING - 1 + slot);
        tn__put_u32(bytes + 56, 1);
        memcpy(bytes + 64, former->waits, sizeof(former->waits));
        memcpy(bytes + 128, former->disk_id, sizeof(former->disk_id));
        tn__put_u64(bytes + 144, former->segment);
        tn__put_u32(bytes + 508, tn__crc32c(0, bytes, 508));
        put(former, slot == 0 ? "words.0" : "words.1", 0, bytes, sizeof(bytes));
    }
    const struct tn__files *files = &former->files;
    assert_int_equal(files->operations->sync_directory(files->context, former->directory), 0);
    files->operations->close(files->context, former->directory);
}
