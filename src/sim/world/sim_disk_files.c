/* What lies on a simulated disk; the header has the theory. */
#include "sim/world/sim_disk_files.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "common/base/random.h"
#include "sim/check/growing_array.h"

#define TEAR_BYTES 8U

/* Larger files than this are not for memory. */
#define FILE_BYTES_MAX ((uint64_t)1 << 30)

/* ---- Bytes ----------------------------------------------------------------------------------- */

void tn__disk_bytes_resize(struct tn__disk_bytes *file, uint64_t size)
{
    uint64_t end = tn__smaller(file->size, file->room);
    tn_assert(size <= FILE_BYTES_MAX);
    if (size == 0) {
        free(file->bytes);
        *file = (struct tn__disk_bytes){0};
    } else if (size < end) {
        memset(file->bytes + size, 0, end - size);
    }
    file->size = size;
}

void tn__disk_bytes_write(struct tn__disk_bytes *file, uint64_t offset, const void *bytes,
                          uint64_t length)
{
    const uint8_t *from = bytes;
    tn_assert(offset <= FILE_BYTES_MAX && length <= FILE_BYTES_MAX - offset);
    if (length > 0 && offset + length > file->size) {
        file->size = offset + length;
    }
    if (length > 0 && from[0] == 0 && memcmp(from, from + 1, length - 1) == 0) {
        /* What lies behind the room is zero already. */
        length = offset < file->room ? tn__smaller(length, file->room - offset) : 0;
    }
    if (length > 0 && offset + length > file->room) {
        uint64_t room = 2 * (offset + length);
        file->bytes = realloc(file->bytes, room);
        tn_assert(file->bytes != NULL);
        memset(file->bytes + file->room, 0, room - file->room);
        file->room = room;
    }
    if (length > 0) {
        memcpy(file->bytes + offset, bytes, length);
    }
}

void tn__disk_bytes_read(const struct tn__disk_bytes *file, uint64_t offset, void *bytes,
                         uint64_t length)
{
    tn_assert(offset <= file->size && length <= file->size - offset);
    uint64_t there = offset < file->room ? tn__smaller(length, file->room - offset) : 0;
    if (there > 0) {
        memcpy(bytes, file->bytes + offset, there);
    }
    memset((uint8_t *)bytes + there, 0, length - there);
}

void tn__disk_bytes_copy(struct tn__disk_bytes *to, const struct tn__disk_bytes *from)
{
    uint64_t end = tn__smaller(from->size, from->room);
    tn__disk_bytes_resize(to, 0);
    *to = (struct tn__disk_bytes){.bytes = malloc(end), .room = end, .size = from->size};
    tn_assert(to->bytes != NULL || end == 0);
    if (end > 0) {
        memcpy(to->bytes, from->bytes, end);
    }
}

/* ---- Files ----------------------------------------------------------------------------------- */

uint32_t tn__disk_find(const struct tn__disk_files *files, enum tn__disk_state state,
                       const char *name)
{
    for (uint32_t i = 0; i < files->count; i++) {
        if (strcmp(files->list[i].names[state], name) == 0) {
            return i;
        }
    }
    return TN_DISK_NO_FILE;
}

void tn__disk_name(struct tn__disk_files *files, enum tn__disk_state state, uint32_t file,
                   const char *name)
{
    size_t length = strlen(name);
    uint32_t former = length > 0 ? tn__disk_find(files, state, name) : TN_DISK_NO_FILE;
    tn_assert(length < TN_DISK_NAME_SIZE);
    if (former != TN_DISK_NO_FILE) {
        files->list[former].names[state][0] = '\0';
    }
    memcpy(files->list[file].names[state], name, length + 1);
}

/* Does anything refer to the file still? */
static bool is_needed(const struct tn__disk_files *files, uint32_t index)
{
    const struct tn__disk_file *file = &files->list[index];
    bool needed = file->handles > 0 || file->names[0][0] != '\0' || file->names[1][0] != '\0';
    for (uint32_t i = 0; i < files->queue_count && !needed; i++) {
        needed = files->queue[i].file == index;
    }
    return needed;
}

uint32_t tn__disk_add(struct tn__disk_files *files)
{
    uint32_t place = 0;
    while (place < files->count && is_needed(files, place)) {
        place++;
    }
    if (place == files->count) {
        files->list = tn__grown(files->list, files->count, sizeof(files->list[0]));
        files->list[files->count++] = (struct tn__disk_file){0};
    }
    tn__disk_bytes_resize(&files->list[place].bytes[TN_DISK_CACHED], 0);
    tn__disk_bytes_resize(&files->list[place].bytes[TN_DISK_DURABLE], 0);
    return place;
}

uint64_t tn__disk_used(const struct tn__disk_files *files)
{
    uint64_t used = 0;
    for (uint32_t i = 0; i < files->count; i++) {
        used += is_needed(files, i) ? files->list[i].bytes[TN_DISK_CACHED].size : 0;
    }
    return used;
}

/* ---- Changes --------------------------------------------------------------------------------- */

static const uint8_t *bytes_of(const struct tn__disk_queued *change)
{
    static const uint8_t zeros[TN_DISK_SECTOR_BYTES];
    return change->bytes != NULL ? change->bytes : zeros;
}

/* The change happens in one state; of written bytes only `count`, from `skip` on. */
static void land(struct tn__disk_files *files, enum tn__disk_state state,
                 const struct tn__disk_queued *change, uint64_t skip, uint64_t count)
{
    struct tn__disk_bytes *bytes = &files->list[change->file].bytes[state];
    if (change->kind == TN_DISK_NAME) {
        tn__disk_name(files, state, change->file, (const char *)change->bytes);
    } else if (change->kind == TN_DISK_WRITE) {
        tn__disk_bytes_write(bytes, change->at + skip, bytes_of(change) + skip, count);
    } else if (change->kind == TN_DISK_TRUNCATE || change->at > bytes->size) {
        tn__disk_bytes_resize(bytes, change->at);
    }
}

static void queue(struct tn__disk_files *files, struct tn__disk_queued change, const uint8_t *bytes)
{
    bool is_zero = change.kind == TN_DISK_WRITE && bytes[0] == 0 &&
                   memcmp(bytes, bytes + 1, change.count - 1) == 0;
    change.bytes = is_zero ? NULL : malloc(change.count + 1);
    tn_assert(change.bytes != NULL || is_zero);
    if (!is_zero) {
        memcpy(change.bytes, bytes, change.count);
        change.bytes[change.count] = '\0';
    }
    files->queue = tn__grown(files->queue, files->queue_count, sizeof(change));
    files->queue[files->queue_count++] = change;
}

void tn__disk_change(struct tn__disk_files *files, enum tn__disk_change kind, uint32_t file,
                     uint64_t at, const void *bytes, uint64_t count)
{
    uint64_t size = files->list[file].bytes[TN_DISK_CACHED].size;
    if (kind == TN_DISK_WRITE ? count == 0 : kind == TN_DISK_GROW && at <= size) {
        return; /* nothing changes */
    }
    if (kind == TN_DISK_WRITE && at + count > size) {
        /* The new size may land without the bytes: zeros where they should be. (fault.D14) */
        tn__disk_change(files, TN_DISK_GROW, file, at + count, "", 0);
    }
    uint64_t done = 0;
    do {
        uint64_t sector = TN_DISK_SECTOR_BYTES - (at + done) % TN_DISK_SECTOR_BYTES;
        uint64_t length = kind == TN_DISK_WRITE ? tn__smaller(sector, count - done) : count;
        queue(files, (struct tn__disk_queued){kind, file, at + done, length, NULL},
              (const uint8_t *)bytes + done);
        land(files, TN_DISK_CACHED, &files->queue[files->queue_count - 1], 0, length);
        done += length;
    } while (done < count);
}

void tn__disk_write_through(struct tn__disk_files *files, uint32_t from)
{
    const struct tn__disk_queued *last = &files->queue[files->queue_count - 1];
    while (files->queue_count > from &&
           last->at + last->count <= files->list[last->file].bytes[TN_DISK_DURABLE].size) {
        land(files, TN_DISK_DURABLE, last, 0, last->count);
        free(last->bytes);
        files->queue_count--;
        last--;
    }
}

static bool is_of(const struct tn__disk_queued *change, uint32_t whose)
{
    return whose == TN_DISK_ALL ||
           whose == (change->kind == TN_DISK_NAME ? TN_DISK_NAMES : change->file);
}

void tn__disk_settle(struct tn__disk_files *files, uint32_t whose, bool lands)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < files->queue_count; i++) {
        struct tn__disk_queued change = files->queue[i];
        if (!is_of(&change, whose)) {
            files->queue[kept++] = change;
            continue;
        }
        if (lands) {
            land(files, TN_DISK_DURABLE, &change, 0, change.count);
        }
        free(change.bytes);
    }
    files->queue_count = kept;
}

/* ---- What a crash lets through --------------------------------------------------------------- */

/* A write lands whole, not at all, or one end of it. */
static void tear(struct tn__disk_files *files, const struct tn__disk_queued *write,
                 uint64_t *random)
{
    uint64_t steps = (write->count + TEAR_BYTES - 1) / TEAR_BYTES;
    uint64_t edge = tn__smaller(TEAR_BYTES * tn__random_below(random, steps + 1), write->count);
    uint64_t kind = tn__random_below(random, 4);
    uint64_t begin = kind == 3 ? edge : 0;
    uint64_t end = kind == 0 ? 0 : kind == 2 ? edge : write->count;
    if (begin < end) {
        land(files, TN_DISK_DURABLE, write, begin, end - begin);
    }
}

void tn__disk_scatter(struct tn__disk_files *files, uint32_t whose, uint64_t *random)
{
    /* Of two writes to one sector the earlier may land last. Names and sizes keep their order. */
    bool is_backwards = tn__random_below(random, 2) == 0;
    for (uint32_t i = 0; i < files->queue_count; i++) {
        const struct tn__disk_queued *change = &files->queue[i];
        const struct tn__disk_queued *write =
            is_backwards ? &files->queue[files->queue_count - 1 - i] : change;
        if (is_of(change, whose) && change->kind != TN_DISK_WRITE &&
            tn__random_below(random, 2) == 0) {
            land(files, TN_DISK_DURABLE, change, 0, 0);
        }
        if (is_of(write, whose) && write->kind == TN_DISK_WRITE) {
            tear(files, write, random);
        }
    }
    tn__disk_settle(files, whose, false);
}

/* ---- All of them ----------------------------------------------------------------------------- */

void tn__disk_revert(struct tn__disk_files *files)
{
    tn__disk_settle(files, TN_DISK_ALL, false);
    for (uint32_t i = 0; i < files->count; i++) {
        struct tn__disk_file *file = &files->list[i];
        memcpy(file->names[TN_DISK_CACHED], file->names[TN_DISK_DURABLE], TN_DISK_NAME_SIZE);
        tn__disk_bytes_copy(&file->bytes[TN_DISK_CACHED], &file->bytes[TN_DISK_DURABLE]);
    }
}

void tn__disk_copy(struct tn__disk_files *to, const struct tn__disk_files *from)
{
    for (uint32_t i = 0; i < from->count; i++) {
        to->list = tn__grown(to->list, i, sizeof(to->list[0]));
        struct tn__disk_file *file = &to->list[to->count++];
        *file = (struct tn__disk_file){0};
        memcpy(file->names, from->list[i].names, sizeof(file->names));
        tn__disk_bytes_copy(&file->bytes[0], &from->list[i].bytes[0]);
        tn__disk_bytes_copy(&file->bytes[1], &from->list[i].bytes[1]);
    }
    for (uint32_t i = 0; i < from->queue_count; i++) {
        queue(to, from->queue[i], bytes_of(&from->queue[i]));
    }
}

void tn__disk_clear(struct tn__disk_files *files)
{
    tn__disk_settle(files, TN_DISK_ALL, false);
    for (uint32_t i = 0; i < files->count; i++) {
        tn__disk_bytes_resize(&files->list[i].bytes[0], 0);
        tn__disk_bytes_resize(&files->list[i].bytes[1], 0);
    }
    free(files->list);
    free(files->queue);
}
