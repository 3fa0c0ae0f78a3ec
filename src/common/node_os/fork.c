/* See fork.h. */
#define _GNU_SOURCE
#include "common/node_os/fork.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <tenure/error.h>

#include "common/base/assert.h"

struct entry {
    struct entry *next;
    int file;
    dev_t device;
    ino_t inode;
};

/* Guards the variables below. The pthread_atfork() handlers hold it during a fork(). */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct entry *entries;
static bool has_handlers;
static bool has_pipe; /* `done` is open; if pipe2() fails, the parent does not wait for the child */
/* A pipe on which the parent reads EOF once the child has closed the descriptors in `entries`. */
static int done[2];

static bool is_open(const struct entry *entry)
{
    struct stat status;
    return fstat(entry->file, &status) == 0 && status.st_dev == entry->device &&
           status.st_ino == entry->inode;
}

static void drop_closed_entries(void)
{
    for (struct entry **link = &entries; *link != NULL;) {
        struct entry *entry = *link;
        if (is_open(entry)) {
            link = &entry->next;
        } else {
            *link = entry->next;
            free(entry);
        }
    }
}

static void before_fork(void)
{
    pthread_mutex_lock(&mutex);
    drop_closed_entries();
    has_pipe = entries != NULL && pipe2(done, O_CLOEXEC) == 0;
}

static void in_parent(void)
{
    int error_of_fork = errno;
    if (has_pipe) {
        char byte = 0;
        close(done[1]);
        while (read(done[0], &byte, 1) < 0 && errno == EINTR) {
        }
        close(done[0]);
    }
    pthread_mutex_unlock(&mutex);
    errno = error_of_fork;
}

static void in_child(void)
{
    for (struct entry *entry = entries; entry != NULL; entry = entry->next) {
        if (is_open(entry)) {
            close(entry->file);
        }
        entry->file = -1;
    }
    if (has_pipe) {
        close(done[0]);
        close(done[1]);
    }
    pthread_mutex_unlock(&mutex);
}

int tn__fork_close_in_child(int file)
{
    tn_assert(file >= 0);
    struct stat status;
    struct entry *entry = malloc(sizeof(*entry));
    if (entry == NULL || fstat(file, &status) != 0) { /* fstat() fails only with ENOMEM here */
        free(entry);
        return TN_ERROR_NO_MEMORY;
    }
    pthread_mutex_lock(&mutex);
    drop_closed_entries();
    *entry = (struct entry){entries, file, status.st_dev, status.st_ino};
    entries = entry;
    has_handlers = has_handlers || pthread_atfork(before_fork, in_parent, in_child) == 0;
    int error = has_handlers ? TN_OK : TN_ERROR_NO_MEMORY;
    pthread_mutex_unlock(&mutex);
    return error;
}
