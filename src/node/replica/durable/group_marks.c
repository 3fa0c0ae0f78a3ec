/* See group_marks.h. */
#include "node/replica/durable/group_marks.h"

#include <stdio.h>
#include <string.h>

#include "common/base/bytes.h"
#include "paxos/disk/small_file.h"

struct group_mark_name {
    char text[TN_CHECKPOINT_NAME_BYTES];
};

static struct group_mark_name name_group_mark(enum tn__group_mark mark, uint32_t key)
{
    struct group_mark_name name;
    if (mark == TN_GROUP_MARK_RECOVERED) { /* so it is removed with a deleted group's checkpoint */
        tn__checkpoint_name(name.text, key, ".recovered");
    } else if (mark == TN_GROUP_MARK_REPLAYED) {
        tn__checkpoint_name(name.text, key, ".replayed");
    } else if (mark == TN_GROUP_MARK_LOSS) {
        tn__checkpoint_name(name.text, key, ".loss");
    } else {
        snprintf(name.text, sizeof(name.text), "%08x.%s", (unsigned)(key & TN_GROUP_ID_MAX),
                 mark == TN_GROUP_MARK_FOREIGN      ? "ahead"
                 : mark == TN_GROUP_MARK_ORIGIN     ? "origin"
                 : mark == TN_GROUP_MARK_ENDED      ? "ended"
                 : mark == TN_GROUP_MARK_DISCARDING ? "discarding"
                                                    : "refounded");
    }
    return name;
}

bool tn__group_mark_is_ended(const char *name, uint32_t *id)
{
    *id = 0;
    for (uint32_t i = 0; i < 8 && name[i] != '\0'; i++) {
        *id = *id << 4 | ((uint32_t)(name[i] >= 'a' ? name[i] - 'a' + 10 : name[i]) & 15U);
    }
    return strcmp(name, name_group_mark(TN_GROUP_MARK_ENDED, *id).text) == 0;
}

int tn__group_mark_write(const struct tn__checkpoint_place *place, enum tn__group_mark mark,
                         uint32_t key, uint64_t slot)
{
    uint8_t bytes[8];
    tn__put_u64(bytes, slot);
    return tn__small_file_write(&place->files, place->directory, name_group_mark(mark, key).text,
                                bytes, slot != 0 ? sizeof(bytes) : 0);
}

int tn__group_mark_read(const struct tn__checkpoint_place *place, enum tn__group_mark mark,
                        uint32_t key, uint64_t *slot)
{
    const struct tn__files *files = &place->files;
    uint8_t bytes[8];
    tn__file file;
    *slot = 0;
    int error = files->operations->open(files->context, place->directory,
                                        name_group_mark(mark, key).text, TN_FILE_READ, &file);
    if (error != TN_OK) {
        return error;
    }
    error = tn__file_read_all(files, file, 0, bytes, sizeof(bytes));
    files->operations->close(files->context, file);
    *slot = error == TN_OK ? tn__get_u64(bytes) : 0;
    return error == TN_ERROR_DAMAGED ? TN_OK : error; /* it has no slot */
}

int tn__group_mark_remove(const struct tn__checkpoint_place *place, enum tn__group_mark mark,
                          uint32_t key)
{
    const struct tn__files *files = &place->files;
    int error = files->operations->unlink(files->context, place->directory,
                                          name_group_mark(mark, key).text);
    if (error != TN_OK) {
        return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
    }
    return files->operations->sync_directory(files->context, place->directory);
}
