/* See daemon_fence.h. */
#include "cmd/tenured/daemon_fence.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "os/file_posix.h"
#include "store/node_file.h"

#define STORED TN_NODE_FILE_FENCE ".new"
#define HEAD "tenured has taken over. This file keeps etcd from starting on its old data.\nplan "
#define TEXT_BYTES_MAX 8192U

_Static_assert(TN_MEMBER_NAME_BYTES_MAX == 63 && TN_ADDRESS_BYTES_MAX == 261, "see parse()");

static size_t print(const struct tn__fence *fence, char bytes[TEXT_BYTES_MAX])
{
    struct tn__text text;
    tn__text_init(&text, bytes, TEXT_BYTES_MAX);
    tn__text_add(&text, HEAD "%016llx %016llx %016llx\n",
                 (unsigned long long)tn__get_u64(fence->record.plan),
                 (unsigned long long)tn__get_u64(fence->record.plan + 8),
                 (unsigned long long)fence->record.own);
    for (uint32_t i = 0; i < fence->count; i++) {
        tn__text_add(&text, "member %s %s\n", fence->names[i], fence->addresses[i]);
    }
    tn__text_add(&text, "check %08x\n", (unsigned)tn__crc32c(0, bytes, text.length));
    tn_assert(!text.cut);
    return text.length;
}

/* A text is whole if printing what was read of it gives the same text. */
static bool parse(char *text, struct tn__fence *fence)
{
    char again[TEXT_BYTES_MAX];
    if (strncmp(text, HEAD, strlen(HEAD)) != 0) {
        return false;
    }
    char *at = text + strlen(HEAD);
    tn__put_u64(fence->record.plan, strtoull(at, &at, 16));
    tn__put_u64(fence->record.plan + 8, strtoull(at, &at, 16));
    fence->record.own = strtoull(at, &at, 16);
    int used = 0;
    while (fence->count < TN_MEMBERS_MAX &&
           sscanf(at, " member %63s %261s%n", fence->names[fence->count],
                  fence->addresses[fence->count], &used) == 2) {
        fence->count++;
        at += used;
    }
    (void)print(fence, again);
    return strcmp(text, again) == 0;
}

int tn__fence_read(tn__file directory, bool is_raised, struct tn__fence *fence)
{
    const struct tn__files files = tn__file_posix();
    char text[TEXT_BYTES_MAX] = "";
    uint64_t bytes = 0;
    tn__file file;
    *fence = (struct tn__fence){0};
    int error = files.operations->open(
        files.context, directory, is_raised ? TN_NODE_FILE_FENCE : STORED, TN_FILE_READ, &file);
    if (error != TN_OK) {
        return error;
    }
    error = files.operations->size(files.context, file, &bytes);
    if (error == TN_OK && bytes < sizeof(text)) {
        error = tn__file_read_all(&files, file, 0, text, bytes);
    }
    /* The process that has written the file may have ended before its sync. */
    error = error == TN_OK ? files.operations->sync(files.context, file) : error;
    error = error == TN_OK ? files.operations->sync_directory(files.context, directory) : error;
    files.operations->close(files.context, file);
    if (error == TN_OK && !parse(text, fence)) {
        *fence = (struct tn__fence){0};
        error = TN_ERROR_DAMAGED;
    }
    return error;
}

int tn__fence_drop(tn__file directory)
{
    const struct tn__files files = tn__file_posix();
    int error = files.operations->unlink(files.context, directory, STORED);
    return error == TN_OK || error == TN_ERROR_NOT_FOUND
               ? files.operations->sync_directory(files.context, directory)
               : error;
}

int tn__fence_store(tn__file directory, const struct tn__fence *fence)
{
    const struct tn__files files = tn__file_posix();
    char text[TEXT_BYTES_MAX];
    tn__file file;
    /* What is prepared must be found whenever the plan is. */
    int error = files.operations->sync_directory(files.context, directory);
    if (error == TN_OK) {
        error = files.operations->open(files.context, directory, STORED,
                                       TN_FILE_WRITE | TN_FILE_CREATE | TN_FILE_EXCLUSIVE, &file);
    }
    if (error != TN_OK) {
        return error;
    }
    error = tn__file_write_all(&files, file, 0, text, print(fence, text));
    error = error == TN_OK ? files.operations->sync(files.context, file) : error;
    files.operations->close(files.context, file);
    return error == TN_OK ? files.operations->sync_directory(files.context, directory) : error;
}

int tn__fence_raise(tn__file directory)
{
    const struct tn__files files = tn__file_posix();
    int error = files.operations->rename(files.context, directory, STORED, TN_NODE_FILE_FENCE);
    return error == TN_OK ? files.operations->sync_directory(files.context, directory) : error;
}
