/* See fence.h. */
#include "node/start/fence.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/node_base/crc32c.h"
#include "paxos/disk/node_file.h"

#define FENCE_STORED TN_NODE_FILE_FENCE ".new"
#define FENCE_HEAD                                                                                 \
    "tenured has taken over. This file keeps etcd from starting on its old data.\nplan "
#define FENCE_BYTES_MAX 8192U

static size_t print_fence(const struct tn__fence *fence, char bytes[FENCE_BYTES_MAX])
{
    struct tn__text text;
    tn__text_init(&text, bytes, FENCE_BYTES_MAX);
    tn__text_add(&text, FENCE_HEAD "%016llx %016llx %016llx\n",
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

/* Copy the text at `*at` up to the next space or newline into `word`, and move `*at` past that
 * separator. */
static void read_fence_word(const char **at, char *word, size_t word_size)
{
    size_t length = strcspn(*at, " \n");
    memcpy(word, *at, length < word_size ? length : word_size - 1);
    *at += length + ((*at)[length] != '\0');
}

static uint64_t read_fence_number(const char **at)
{
    char word[17] = "";
    uint64_t number = 0;
    read_fence_word(at, word, sizeof(word));
    for (const char *digit = word; *digit != '\0'; digit++) {
        number = number << 4 | ((uint64_t)(*digit <= '9' ? *digit - '0' : *digit - 'a' + 10) & 15U);
    }
    return number;
}

/* Parse a fence file, which records a migration from etcd and keeps etcd from starting again. The
 * text is valid only if printing the parsed values gives the same text. */
static bool parse_fence(const char *text, struct tn__fence *fence)
{
    static const char member[] = "member ";
    char again[FENCE_BYTES_MAX];
    if (strncmp(text, FENCE_HEAD, strlen(FENCE_HEAD)) != 0) {
        return false;
    }
    const char *at = text + strlen(FENCE_HEAD);
    tn__put_u64(fence->record.plan, read_fence_number(&at));
    tn__put_u64(fence->record.plan + 8, read_fence_number(&at));
    fence->record.own = read_fence_number(&at);
    for (; fence->count < TN_MEMBERS_MAX && strncmp(at, member, strlen(member)) == 0;
         fence->count++) {
        at += strlen(member);
        read_fence_word(&at, fence->names[fence->count], sizeof(fence->names[0]));
        read_fence_word(&at, fence->addresses[fence->count], sizeof(fence->addresses[0]));
    }
    (void)print_fence(fence, again);
    return strcmp(text, again) == 0;
}

int tn__fence_read(const struct tn__files *files, tn__file directory, bool is_raised,
                   struct tn__fence *fence)
{
    char text[FENCE_BYTES_MAX] = "";
    uint64_t bytes = 0;
    tn__file file;
    *fence = (struct tn__fence){0};
    int error =
        files->operations->open(files->context, directory,
                                is_raised ? TN_NODE_FILE_FENCE : FENCE_STORED, TN_FILE_READ, &file);
    if (error != TN_OK) {
        return error;
    }
    error = files->operations->size(files->context, file, &bytes);
    if (error == TN_OK && bytes < sizeof(text)) {
        error = tn__file_read_all(files, file, 0, text, bytes);
    }
    /* The process that has written the file may have ended before its sync. */
    error = error == TN_OK ? files->operations->sync(files->context, file) : error;
    error = error == TN_OK ? files->operations->sync_directory(files->context, directory) : error;
    files->operations->close(files->context, file);
    if (error == TN_OK && !parse_fence(text, fence)) {
        *fence = (struct tn__fence){0};
        error = TN_ERROR_DAMAGED;
    }
    return error;
}

int tn__fence_drop(const struct tn__files *files, tn__file directory)
{
    int error = files->operations->unlink(files->context, directory, FENCE_STORED);
    return error == TN_OK || error == TN_ERROR_NOT_FOUND
               ? files->operations->sync_directory(files->context, directory)
               : error;
}

int tn__fence_store(const struct tn__files *files, tn__file directory,
                    const struct tn__fence *fence)
{
    char text[FENCE_BYTES_MAX];
    tn__file file;
    /* Sync the directory first. The files converted from etcd's data must be durable before the
     * file that is written here, which records that they are complete. */
    int error = files->operations->sync_directory(files->context, directory);
    if (error == TN_OK) {
        error = files->operations->open(files->context, directory, FENCE_STORED,
                                        TN_FILE_WRITE | TN_FILE_CREATE | TN_FILE_EXCLUSIVE, &file);
    }
    if (error != TN_OK) {
        return error;
    }
    error = tn__file_write_all(files, file, 0, text, print_fence(fence, text));
    error = error == TN_OK ? files->operations->sync(files->context, file) : error;
    files->operations->close(files->context, file);
    return error == TN_OK ? files->operations->sync_directory(files->context, directory) : error;
}

int tn__fence_raise(const struct tn__files *files, tn__file directory)
{
    int error =
        files->operations->rename(files->context, directory, FENCE_STORED, TN_NODE_FILE_FENCE);
    return error == TN_OK ? files->operations->sync_directory(files->context, directory) : error;
}
