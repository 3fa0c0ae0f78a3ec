/* See execution_mark.h. */
#define _GNU_SOURCE
#include "node/runtime/group/execution_mark.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "node/runtime/group/node_groups.h"

/* Long enough for a restart wait and an election, after which the slots behind the replay run. */
#define ARMED_NS (60 * TN_SECOND)

struct mark_name {
    char text[sizeof("00000000.executing")];
};

static struct mark_name name_of(const struct tn_group *group)
{
    struct mark_name name;
    snprintf(name.text, sizeof(name.text), "%08x.executing", group->id);
    return name;
}

static int directory_of(const struct tn_group *group)
{
    return (int)group->node->file_writer.node_file.directory;
}

static void report_former_slot(const struct tn_group *group, int file)
{
    uint64_t slot;
    if (pread(file, &slot, sizeof(slot), 0) == (ssize_t)sizeof(slot) && slot != 0) {
        tn__node_log(group->node, TN_LEVEL_WARNING,
                     "group %u: the last run of this process ended while it executed log index "
                     "%llu. If each start names this index, its value crashes the program. See it "
                     "with: tenure log dump DATA_DIR --group %u --from %llu --values",
                     group->id, (unsigned long long)slot, group->id, (unsigned long long)slot);
    }
}

/* The write allocates the block, which a store could not report as failed. */
static void *map_cleared(int file)
{
    const uint64_t none = 0;
    return write(file, &none, sizeof(none)) == (ssize_t)sizeof(none)
               ? mmap(NULL, sizeof(none), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0)
               : MAP_FAILED;
}

void tn__execution_mark_open(struct tn_group *group)
{
    if (group->id >= TN_STORE_GROUP || group->is_witnessed) {
        return;
    }
    void *memory = MAP_FAILED;
    int file = openat(directory_of(group), name_of(group).text,
                      O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (file >= 0) {
        report_former_slot(group, file);
        memory = map_cleared(file);
    }
    if (memory != MAP_FAILED) {
        group->mark.slot = group->executor->mark = memory;
    } else {
        tn__node_log(group->node, TN_LEVEL_INFO,
                     "group %u: the file %s can't be used: %s. After a crash in execute(), the "
                     "next start can't name the log index",
                     group->id, name_of(group).text, strerror(errno));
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
        munmap((void *)group->mark.slot, sizeof(uint64_t));
        (void)unlinkat(directory_of(group), name_of(group).text, 0); /* else it stays, with 0 */
    }
}
