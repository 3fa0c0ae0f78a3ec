/* Builds etcd's WAL and .snap files in memory. */
#ifndef TN_TESTS_SUPPORT_RAFT_FILES_H
#define TN_TESTS_SUPPORT_RAFT_FILES_H

#include <stdio.h>

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/node_base/crc32c.h"
#include "server/etcd/raft_log.h"
#include "support/heap_memory.h"

#define RAFT_FILES_MAX 4

static int64_t blocks;
static const struct tn__memory memory = {.context = &blocks, .allocate = heap_allocate};

static inline void put_bytes(struct tn__buffer *to, const void *bytes, size_t count)
{
    tn_assert(tn__buffer_make_room(to, &memory, count + 1));
    if (count > 0) {
        memcpy(to->bytes + to->length, bytes, count);
    }
    to->length += count;
}

static inline void put_varint(struct tn__buffer *to, uint64_t value)
{
    do {
        put_bytes(to, &(uint8_t){(uint8_t)((value & 0x7f) | (value > 0x7f ? 0x80 : 0))}, 1);
        value >>= 7;
    } while (value > 0);
}

static inline void put_number(struct tn__buffer *to, uint64_t field, uint64_t value)
{
    put_varint(to, field << 3);
    put_varint(to, value);
}

static inline void put_span(struct tn__buffer *to, uint64_t field, struct tn__span bytes)
{
    put_varint(to, field << 3 | 2);
    put_varint(to, bytes.count);
    put_bytes(to, bytes.at, bytes.count);
}

static inline struct tn__span span_in(const struct tn__buffer *buffer)
{
    return (struct tn__span){buffer->bytes, buffer->length};
}

static inline void empty(struct tn__buffer *buffer)
{
    (void)heap_allocate(&blocks, buffer->bytes, 0);
    *buffer = (struct tn__buffer){0};
}

struct folder {
    struct tn__buffer files[RAFT_FILES_MAX];
    char names[RAFT_FILES_MAX][48];
    size_t count;
};

struct raft_files {
    struct folder wal;
    struct folder snap;
    const struct tn__raft_members *stored; /* the members in etcd's database, or NULL */
    uint32_t sum;
    char reason[200]; /* error message of the last read_log() */
};

static inline struct tn__buffer *last_segment(struct raft_files *files)
{
    return &files->wal.files[files->wal.count - 1];
}

static inline void add_record(struct raft_files *files, uint64_t type, struct tn__span data)
{
    struct tn__buffer record = {0};
    files->sum = data.count == 0 ? files->sum : tn__crc32c(files->sum, data.at, data.count);
    put_number(&record, 1, type);
    put_number(&record, 2, files->sum);
    if (data.count > 0) {
        put_span(&record, 3, data);
    }
    uint64_t padding = (8 - record.length % 8) % 8;
    uint64_t head = record.length | (padding == 0 ? 0 : (0x80 | padding) << 56);
    put_bytes(last_segment(files), &head, 8);
    put_bytes(last_segment(files), record.bytes, record.length);
    put_bytes(last_segment(files), &(uint64_t){0}, (size_t)padding);
    empty(&record);
}

/* Add a record with two numbers: member and cluster id (type 1), hard state (3) or snapshot (5). */
static inline void add_pair(struct raft_files *files, uint64_t type, const uint64_t numbers[2])
{
    struct tn__buffer data = {0};
    put_number(&data, 1, numbers[0]);
    put_number(&data, 2, numbers[1]);
    add_record(files, type, span_in(&data));
    empty(&data);
}

/* Start a WAL segment for this member of cluster 77. */
static inline void add_segment(struct raft_files *files, uint64_t member)
{
    struct folder *wal = &files->wal;
    (void)snprintf(wal->names[wal->count], sizeof(wal->names[0]), "%zu.wal", wal->count);
    wal->count++;
    add_record(files, 4, (struct tn__span){0});
    add_pair(files, 1, (uint64_t[]){member, 77});
}

/* Add a .snap file of term 1, and the WAL record that refers to it. */
static inline void add_snap(struct raft_files *files, uint64_t index, struct tn__span snapshot)
{
    struct folder *snap = &files->snap;
    (void)snprintf(snap->names[snap->count], sizeof(snap->names[0]), "%016x-%016llx.snap", 1,
                   (unsigned long long)index);
    put_number(&snap->files[snap->count], 1, tn__crc32c(0, snapshot.at, snapshot.count));
    put_span(&snap->files[snap->count++], 2, snapshot);
    add_pair(files, 5, (uint64_t[]){index, 1});
}

static inline int read_buffer_at(void *context, uint64_t at, void *bytes, size_t count)
{
    const struct tn__buffer *file = context;
    tn_assert(at + count <= file->length);
    memcpy(bytes, file->bytes + at, count);
    return TN_OK;
}

static inline int read_log(struct raft_files *files, uint64_t above, struct tn__raft_log *log)
{
    struct tn__raft_file opened[2][RAFT_FILES_MAX];
    for (size_t i = 0; i < 2; i++) {
        struct folder *folder = i == 0 ? &files->wal : &files->snap;
        for (size_t j = 0; j < folder->count; j++) {
            opened[i][j] = (struct tn__raft_file){
                folder->names[j], {&folder->files[j], folder->files[j].length, read_buffer_at}};
        }
    }
    struct tn__text why;
    tn__text_init(&why, files->reason, sizeof(files->reason));
    const struct tn__raft_files all = {opened[0], files->wal.count, opened[1], files->snap.count,
                                       files->stored};
    int error = tn__raft_log_read(&all, above, &memory, log, &why);
    tn_assert((error == TN_OK) == (why.length == 0) && !why.cut);
    return error;
}

static inline void free_files(struct raft_files *files)
{
    for (size_t i = 0; i < RAFT_FILES_MAX; i++) {
        empty(&files->wal.files[i]);
        empty(&files->snap.files[i]);
    }
    *files = (struct raft_files){0};
}

#endif
