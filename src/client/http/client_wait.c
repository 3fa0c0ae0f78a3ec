/* How a request waits and fails: see client_wait.h. Sockets do not block, so each wait of a request
 * is a call of tn__http_poll(). */
#include "client/http/client_wait.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "common/os/clock.h"

/* Of the send buffer, within the longest silence. */
#define SAMPLES 8

static thread_local struct tn__http_observer thread_observer;

void tn__http_observe(struct tn__http_observer observer)
{
    thread_observer = observer;
}

void tn__http_report_wait(const struct tn__http *http)
{
    if (thread_observer.on_wait != NULL) {
        thread_observer.on_wait(http);
    }
}

void tn__http_wait_begin(void)
{
    if (thread_observer.on_begin != NULL) {
        thread_observer.on_begin();
    }
}

void tn__http_wait_end(void)
{
    if (thread_observer.on_end != NULL) {
        thread_observer.on_end();
    }
}

int tn__http_fail(struct tn__http *http, int error, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(http->why, sizeof(http->why), format, arguments);
    va_end(arguments);
    return error;
}

int tn__http_fail_late(struct tn__http *http)
{
    return tn__http_fail(http, TN_ERROR_TIMEOUT, "%s did not answer in time", http->endpoint);
}

tn_time tn__http_share(tn_time deadline, uint32_t parts)
{
    tn_assert(parts > 0);
    tn_time now = tn__clock_now();
    return deadline == TN_TIME_NEVER ? deadline
           : deadline > now          ? now + (deadline - now) / parts
                                     : now;
}

static int poll_until(struct pollfd *fds, nfds_t count, tn_time deadline)
{
    tn_time now = tn__clock_now();
    tn_time left = deadline > now ? deadline - now : 0;
    left = left / TN_MILLISECOND + (left % TN_MILLISECOND != 0);
    return poll(fds, count, left > 3600000 ? 3600000 : (int)left);
}

bool tn__http_await(int first, int second, tn_time until)
{
    struct pollfd fds[2] = {{.fd = first, .events = POLLIN}, {.fd = second, .events = POLLIN}};
    while (poll_until(fds, 2, until) <= 0) {
        if (tn__clock_now() >= until) {
            return false;
        }
    }
    return true;
}

int tn__http_poll(struct tn__http *http, struct pollfd *fds, nfds_t count, tn_time until)
{
    fds[0] = (struct pollfd){.fd = http->wake, .events = POLLIN};
    fds[1] = (struct pollfd){.fd = http->second_wake, .events = POLLIN};
    if (poll_until(fds, count, until) < 0 && errno != EINTR) {
        return tn__http_fail(http, TN_ERROR_IO, "poll: %s", strerror(errno));
    }
    return fds[0].revents != 0 || fds[1].revents != 0
               ? tn__http_fail(http, TN_ERROR_CANCELLED, "interrupted")
               : TN_OK;
}

void tn__http_extend(struct tn__http *http, tn_time deadline, tn_time end)
{
    http->extension = (struct tn__http_extension){
        .silence_ns = deadline - tn__smaller(deadline, tn__clock_now()), .end = end};
}

bool tn__http_end_extension(struct tn__http *http)
{
    bool has_moved = http->extension.has_moved;
    http->extension = (struct tn__http_extension){0};
    return has_moved;
}

tn_time tn__http_wait_limit(const struct tn__http *http, tn_time deadline)
{
    const struct tn__http_extension *extension = &http->extension;
    if (!extension->has_moved || extension->end <= deadline) {
        return deadline;
    }
    return tn__larger(deadline,
                      tn__smaller(extension->end, tn__clock_now() + extension->silence_ns));
}

/* The bytes in the socket's send buffer that the server's host has not acknowledged. */
static int unacknowledged_bytes(const struct tn__http *http)
{
    int bytes;
    return ioctl(http->socket, TIOCOUTQ, &bytes) == 0 ? bytes : 0;
}

/* The socket decides whether bytes move, and not TLS, which returns only whole records.
 *
 * The send buffer may hold seconds of a slow link, and no event reports that it shrinks. So it is
 * sampled until it is empty. Only a difference of two samples counts, because the host of a frozen
 * server acknowledges a short request, too. */
int tn__http_wait(struct tn__http *http, enum tn__http_tls_want want, tn_time deadline)
{
    struct tn__http_extension *extension = &http->extension;
    struct pollfd fds[TN_HTTP_WAKES + 1] = {
        [TN_HTTP_WAKES] = {.fd = http->socket, .events = want == TN_TLS_READ ? POLLIN : POLLOUT}};
    tn_time limit = tn__http_wait_limit(http, deadline);
    bool samples = extension->end > deadline;
    int last_sample = 0;
    do {
        tn_time until =
            samples ? tn__smaller(limit, tn__clock_now() + extension->silence_ns / SAMPLES) : limit;
        int error = tn__http_poll(http, fds, TN_HTTP_WAKES + 1, until);
        if (error != TN_OK) {
            return error;
        }
        if (fds[TN_HTTP_WAKES].revents != 0) {
            extension->has_moved = extension->end != 0;
            return TN_OK;
        }
        int sample = samples ? unacknowledged_bytes(http) : 0;
        if (sample < last_sample) {
            extension->has_moved = true;
            limit = tn__http_wait_limit(http, deadline);
        }
        last_sample = sample;
        samples = sample > 0;
    } while (tn__clock_now() < limit);
    return tn__http_fail_late(http);
}
