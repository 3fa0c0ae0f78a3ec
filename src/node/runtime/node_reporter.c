/* The node's side of the reporter: see reporter.h. A node without one works, too: other members
 * then wait until its leases have run out. */
#define _GNU_SOURCE
#include "node/runtime/node_internal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/base/random.h"
#include "node/runtime/reporter.h"

/* Descriptors that are given to the process stand above those that it finds them at. */
#define FILES_ABOVE 10

/* The new process closes all descriptors from `first` on. Returns 0 or an error number. */
static int add_close_from(posix_spawn_file_actions_t *files, int first)
{
#ifdef __GLIBC__
    return posix_spawn_file_actions_addclosefrom_np(files, first);
#else
    DIR *folder = opendir("/proc/self/fd");
    if (folder == NULL) {
        return errno;
    }
    int error = 0;
    for (const struct dirent *entry; error == 0 && (entry = readdir(folder)) != NULL;) {
        int file = (int)strtol(entry->d_name, NULL, 10);
        error = file >= first ? posix_spawn_file_actions_addclose(files, file) : 0;
    }
    closedir(folder);
    return error;
#endif
}

/* Leave out what only the memory of the other process would show. */
static int start(const char *program, int memory, int process, pid_t *pid)
{
    char *const arguments[] = {(char *)(uintptr_t) "tenured", (char *)(uintptr_t)TN_REPORTER_FLAG,
                               NULL};
    char *const environment[] = {NULL};
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none;
    sigset_t all;
    sigemptyset(&none);
    sigfillset(&all);
    int error = posix_spawn_file_actions_init(&files);
    error = error != 0 ? error : posix_spawnattr_init(&attributes);
    if (error != 0) {
        return error;
    }
    for (int standard = 0; standard < 3;
         standard++) { /* readers of the node's output see its end */
        posix_spawn_file_actions_addopen(&files, standard, "/dev/null", O_RDWR, 0);
    }
    posix_spawn_file_actions_adddup2(&files, memory, TN_REPORTER_MEMORY_FILE);
    posix_spawn_file_actions_adddup2(&files, process, TN_REPORTER_PROCESS_FILE);
    error = add_close_from(&files, TN_REPORTER_PROCESS_FILE + 1);
    posix_spawn_file_actions_addchdir_np(&files, "/");
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK |
                                              POSIX_SPAWN_SETSIGDEF);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setsigdefault(&attributes, &all);
    if (error == 0) {
        error = posix_spawn(pid, program, &files, &attributes, arguments, environment);
    }
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&attributes);
    return error;
}

static void warn_of_none(const struct tn_node *node, int error)
{
    tn__node_log(node, TN_LEVEL_WARNING,
                 "the helper process that reports a crash can't be started (%s: %s). If this "
                 "member crashes as the leader, failover waits until its lease has expired",
                 node->config.reporter, strerror(error));
}

void tn__node_reporter_open(struct tn_node *node)
{
    struct tn__node_reporter *reporter = &node->reporter;
    if (node->config.reporter[0] == '\0') {
        return;
    }
    int file = memfd_create("tenure-reporter", MFD_CLOEXEC);
    reporter->file = file < 0 ? -1 : fcntl(file, F_DUPFD_CLOEXEC, FILES_ABOVE);
    void *memory = MAP_FAILED;
    if (reporter->file >= 0 && ftruncate(reporter->file, sizeof(*reporter->memory)) == 0) {
        memory = mmap(NULL, sizeof(*reporter->memory), PROT_READ | PROT_WRITE, MAP_SHARED,
                      reporter->file, 0);
    }
    reporter->memory = memory != MAP_FAILED ? memory : NULL;
    if (reporter->memory == NULL) {
        warn_of_none(node, errno);
    }
    if (reporter->memory == NULL && reporter->file >= 0) {
        close(reporter->file);
    }
    if (file >= 0) {
        close(file);
    }
}

void tn__node_reporter_start(struct tn_node *node)
{
    struct tn__node_reporter *reporter = &node->reporter;
    if (reporter->memory == NULL) {
        return;
    }
    reporter->memory->restart_word = node->config.lease.restart_word;
    reporter->memory->cluster_tag = tn__frame_cluster_tag(node->greeting.hello.cluster_id);
    reporter->memory->node = node->greeting.hello.node;
    atomic_store(&reporter->memory->voters,
                 node->config.roster.voters & ~node->config.roster.witnesses);
    int process = (int)syscall(SYS_pidfd_open, getpid(), 0);
    int above = process < 0 ? -1 : fcntl(process, F_DUPFD_CLOEXEC, FILES_ABOVE);
    int error =
        above < 0 ? errno : start(node->config.reporter, reporter->file, above, &reporter->process);
    if (process >= 0) {
        close(process);
    }
    if (above >= 0) {
        close(above);
    }
    if (error != 0) {
        reporter->process = 0;
        warn_of_none(node, error);
    }
}

void tn__node_reporter_close(struct tn_node *node)
{
    struct tn__node_reporter *reporter = &node->reporter;
    if (reporter->memory != NULL) {
        atomic_store(&reporter->memory->has_stopped, true);
        munmap(reporter->memory, sizeof(*reporter->memory));
        close(reporter->file);
    }
    if (reporter->process > 0) {
        kill(reporter->process, SIGKILL);
        while (waitpid(reporter->process, NULL, 0) < 0 && errno == EINTR) {
        }
    }
    *reporter = (struct tn__node_reporter){0};
}

struct tn__crash_notes *tn__node_reporter_notes(const struct tn_node *node)
{
    return node->reporter.memory != NULL ? &node->reporter.memory->notes : NULL;
}

void tn__node_reporter_follow(struct tn_node *node, const struct tn__roster *roster)
{
    struct tn__reporter_memory *memory = node->reporter.memory;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX && memory != NULL; i++) {
        struct tn__reporter_contact *place = &memory->contacts[i];
        uint32_t version = atomic_load(&place->version);
        tn_node_id id = i < roster->count ? roster->ids[i] : 0;
        if (version != 0 && place->versions[version - 1].node != id) {
            atomic_store(&place->version, 0);
        }
    }
    if (memory != NULL) {
        atomic_store(&memory->voters, roster->voters & ~roster->witnesses);
    }
}

void tn__node_reporter_on_contact(void *owner, uint32_t member,
                                  const struct tn__report_contact *contact)
{
    const struct tn_node *node = owner;
    tn_assert(member < TN_MEMBERS_MAX);
    if (node->reporter.memory != NULL) {
        struct tn__reporter_contact *place = &node->reporter.memory->contacts[member];
        uint32_t next = atomic_load(&place->version) == 1 ? 2 : 1;
        place->versions[next - 1] = *contact;
        atomic_store(&place->version, next);
    }
}

void tn__node_reporter_on_report(void *owner, uint32_t member, uint64_t restart_word,
                                 const struct tn__report *report)
{
    struct tn_node *node = owner;
    const struct tn__crash crash = {.restart_word = restart_word,
                                    .member = member,
                                    .successor = report->successor,
                                    .is_free = report->step == TN_REPORT_FREE};
    if (crash.is_free) {
        char name[TN_MEMBER_NAME_BYTES_MAX + 1];
        char successor[TN_MEMBER_NAME_BYTES_MAX + 1];
        tn__node_member_name(node, node->greeting.hello.members.ids[member], name);
        tn__node_member_name(node, crash.successor, successor);
        tn__node_log(
            node, TN_LEVEL_INFO,
            "the process of member %s has ended. If there is a quorum, member %s may take over as "
            "the leader now",
            name, successor);
        tn__node_events_crash(node, node->greeting.hello.members.ids[member]);
    }
    tn__replica_crashed(node->replica, &crash, tn__node_enter(node),
                        tn__random_next(&node->random));
    tn__node_leave(node);
}
