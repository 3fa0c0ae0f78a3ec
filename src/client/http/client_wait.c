/* How a request waits and fails: see client_wait.h. Sockets do not block, so each wait of a request
 * is a call of tn__http_poll(). */
#include "client/http/client_wait.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/os/clock.h"

static _Thread_local struct tn__http_observer thread_observer;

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

int tn__http_wait(struct tn__http *http, enum tn__http_tls_want want, tn_time deadline)
{
    struct pollfd fds[TN_HTTP_WAKES + 1] = {
        [TN_HTTP_WAKES] = {.fd = http->socket, .events = want == TN_TLS_READ ? POLLIN : POLLOUT}};
    do {
        int error = tn__http_poll(http, fds, TN_HTTP_WAKES + 1, deadline);
        if (error != TN_OK || fds[TN_HTTP_WAKES].revents != 0) {
            return error;
        }
    } while (tn__clock_now() < deadline);
    return tn__http_fail_late(http);
}
