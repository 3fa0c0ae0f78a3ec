/* The will of `tenure lock`: see tool_will.h. */
#define _GNU_SOURCE
#include "cmd/tenure/locks/tool_will.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mman.h>
#include <time.h>

#include "cmd/tenure/access/tool_auth.h"
#include "common/os/clock.h"

/* The fields of the keeper that a release needs. */
struct version {
    struct tn__lock_claim claim;
    tn_time keep_until;
    char login_token[TN_HTTP_TOKEN_BYTES_MAX + 1];
};

/* The tool may be killed while it writes. So it fills the unused one of the two versions, and then
 * points `valid` to it. */
struct tn__will {
    _Atomic(struct version *) valid; /* NULL: there is nothing to release */
    struct version versions[2];
};

void tn__will_update(const struct tn__tool_lock *lock)
{
    struct tn__will *will = lock->will;
    const struct tn__tool *tool = lock->tool;
    if (will == NULL) {
        return;
    }
    struct version *next = &will->versions[atomic_load(&will->valid) == &will->versions[0]];
    next->claim = tn__lock_client_claim(&lock->keeper->client);
    next->keep_until = lock->keep_until;
    (void)snprintf(next->login_token, sizeof(next->login_token), "%s",
                   tool->caller.tls.login != NULL ? tool->caller.tls.login->token : "");
    atomic_store(&will->valid, next);
}

void tn__will_cancel(struct tn__tool_lock *lock)
{
    if (lock->will != NULL) {
        atomic_store(&lock->will->valid, NULL);
        (void)munmap(lock->will, sizeof(*lock->will));
        lock->will = NULL;
    }
}

/* Wait for the end of --at-least. False: the lock expires sooner, or a signal asks the guardian to
 * end. The guardian blocks these signals. */
static bool await_at_least(const struct version *last)
{
    sigset_t ending;
    (void)sigemptyset(&ending);
    (void)sigaddset(&ending, SIGTERM);
    (void)sigaddset(&ending, SIGINT);
    for (tn_time now; (now = tn__clock_now()) < last->keep_until;) {
        const struct timespec left = {.tv_sec = (time_t)((last->keep_until - now) / TN_SECOND),
                                      .tv_nsec = (long)((last->keep_until - now) % TN_SECOND)};
        if (last->keep_until >= last->claim.deadline || sigtimedwait(&ending, NULL, &left) > 0) {
            return false;
        }
    }
    return true;
}

/* Runs in the guardian, with its copy of the keeper from before the wait. */
static void execute(void *context)
{
    struct tn__tool_lock *lock = context;
    struct tn__tool *tool = lock->tool;
    const struct version *last = atomic_load(&lock->will->valid);
    if (last == NULL || tn__lock_claim_is_empty(&last->claim) || !await_at_least(last)) {
        return;
    }
    lock->will = NULL;
    tn__lock_client_inherit(&lock->keeper->client, &last->claim);
    tn__tool_resume_login(tool, last->login_token);
    tn__keeper_start_release(lock->keeper);
    tn__tool_lock_finish(lock);
}

bool tn__will_open(struct tn__tool_lock *lock, struct tn__guard *guard, char *const *argv,
                   bool shares_group)
{
    struct tn__will *will =
        mmap(NULL, sizeof(*will), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (will == MAP_FAILED) {
        return false;
    }
    atomic_init(&will->valid, NULL);
    lock->will = will;
    const struct tn__guard_release release = {execute, lock};
    if (tn__guard_open(guard, argv, shares_group, &release)) {
        return true;
    }
    int reason = errno;
    tn__will_cancel(lock);
    errno = reason;
    return false;
}
