/* See execution_mark.h. */
#define _GNU_SOURCE
#include "node/runtime/group/execution_mark.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "node/runtime/group/node_groups.h"

/* Long enough for a restart wait and an election, after which the slots behind the replay run. */
#define ARMED_NS (60 * TN_SECOND)

#define FILE_NAME "executing"

/* Each mark has a cache line of its own, because several appliers write them. */
#define MARK_BYTES 64U

static off_t offset_of(const struct tn_group *group)
{
    return (off_t)group->id * MARK_BYTES;
}

static size_t offset_in_page(const struct tn_group *group)
{
    return (size_t)(offset_of(group) % sysconf(_SC_PAGESIZE));
}

static void report_former_slot(const struct tn_group *group, int file)
{
    uint64_t slot;
    if (pread(file, &slot, sizeof(slot), offset_of(group)) == (ssize_t)sizeof(slot) && slot != 0) {
        tn__node_log(group->node, TN_LEVEL_WARNING,
                     "group %u: the last run of this process ended while it executed log index "
                     "%llu. If each start names this index, its value crashes the program. See it "
                     "with: tenure log dump DATA_DIR --group %u --from %llu --values",
                     group->id, (unsigned long long)slot, group->id, (unsigned long long)slot);
    }
}

/* The write allocates the block, which a store could not report as failed. */
static void *map_cleared(const struct tn_group *group, int file)
{
    const uint64_t none = 0;
    size_t before = offset_in_page(group);
    if (pwrite(file, &none, sizeof(none), offset_of(group)) != (ssize_t)sizeof(none)) {
        return NULL;
    }
    uint8_t *page = mmap(NULL, before + sizeof(none), PROT_READ | PROT_WRITE, MAP_SHARED, file,
                         offset_of(group) - (off_t)before);
    return page != MAP_FAILED ? page + before : NULL;
}

void tn__execution_mark_open(struct tn_group *group)
{
    if (group->id >= TN_STORE_GROUP || group->is_witnessed) {
        return;
    }
    void *memory = NULL;
    int file = openat((int)group->node->file_writer.node_file.directory, FILE_NAME,
                      O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (file >= 0) {
        report_former_slot(group, file);
        memory = map_cleared(group, file);
    }
    if (memory != NULL) {
        group->mark.slot = group->executor->mark = memory;
    } else {
        tn__node_log(group->node, TN_LEVEL_INFO,
                     "group %u: the file " FILE_NAME " can't be used: %s. After a crash in "
                     "execute(), the next start can't name the log index",
                     group->id, strerror(errno));
    }
    if (file >= 0) {
        close(file);
    }
}

void tn__execution_mark_expire(struct tn_group *group, tn_time now)
{
    struct tn__executor *executor = group->executor;
    if (executor->mark == NULL) {
        return;
    }
    if (group->mark.until == 0 || tn__executor_executed(executor) < executor->options.committed) {
        group->mark.until = now + ARMED_NS;
    } else if (now >= group->mark.until) {
        executor->mark = NULL;
    }
}

void tn__execution_mark_clear(struct tn_group *group)
{
    _Atomic uint64_t *slot = group->executor->mark;
    if (slot != NULL) {
        atomic_store_explicit(slot, 0, memory_order_relaxed);
    }
}

void tn__execution_mark_close(struct tn_group *group)
{
    if (group->mark.slot != NULL) {
        size_t before = offset_in_page(group);
        tn__execution_mark_clear(group);
        munmap((uint8_t *)group->mark.slot - before, before + sizeof(uint64_t));
    }
}
