/* See completion.h. */
#define _GNU_SOURCE
#include "common/node_os/completion.h"

#include <errno.h>
#include <pthread.h>

#include "common/base/assert.h"

void tn__completion_init(struct tn__completion *completion)
{
    (void)sem_init(&completion->done, 0, 0); /* does not fail on Linux */
}

void tn__completion_signal(struct tn__completion *completion)
{
    (void)sem_post(&completion->done); /* fails only at the highest count */
}

void tn__completion_wait(struct tn__completion *completion)
{
    int cancel_state = 0;
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state); /* inv. 2 */
    while (sem_wait(&completion->done) != 0) {
        tn_assert(errno == EINTR);
    }
    (void)sem_destroy(&completion->done);
    (void)pthread_setcancelstate(cancel_state, &cancel_state);
}
