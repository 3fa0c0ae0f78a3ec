/* Scripted servers and a simulated clock for the client.
 *
 * This file replaces poll(), the clock and the resolver. The servers run inside poll(), on abstract
 * Unix sockets. If nothing is ready then, the clock jumps to the next deadline. So a timeout takes
 * no time, and no result depends on the machine's speed.
 *
 * It also replaces epoll_wait() and the timer of each loop (client/loop/loop.h). The clock stands
 * still while a loop has work, and never jumps past a loop's timer. The main thread moves it while
 * it is in poll() or in pthread_cond_wait(), as in pass_time() and tn__loop_await(). After
 * pass_time(), the loops have done all that was due. await_loops() waits for that without any time.
 *
 * The endpoints a:1 to d:1 have servers. x:1 and y:1 refuse, and a connection to z:1 never becomes
 * ready. Each longer host name has the addresses in `network.addresses`.
 *
 * A test appends the requests that it expects, in their order, each with its answer:
 *
 *     SERVE("+500 a#2 POST /v1/renew {'holding':*}", "200 {'valid_ms':8000}");
 *
 * `+500` are the milliseconds since the last request, and `#2` is the second connection of the
 * test. Both may be left out. A token follows the body as ` token=T`. `*` matches any text. In all
 * texts ' stands for ", and <text> for its base64. The other answers are:
 *
 *     HANG   CLOSE   RAW bytes   STREAM, with lines that each end in \n */
#ifndef TN_TESTS_SCRIPTED_NETWORK_H
#define TN_TESTS_SCRIPTED_NETWORK_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <fcntl.h>
#include <netdb.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/un.h>
#include <threads.h>
#include <unistd.h>

#include "common/base/numbers.h"
#include "common/os/clock.h"
#include "unit/client/scripted_memory.h"
#include "unit/client/scripted_texts.h"

#define MS ((tn_time)TN_MILLISECOND)
#define IN(ms) (tn__clock_now() + (tn_time)(ms) * MS)
#define SERVE(request, answer) add_step(request, 0, answer)
#define SERVE_AFTER(ms, request, answer) add_step(request, (tn_time)(ms) * MS, answer)
/* Send lines, END or CLOSE on the last stream, so long after the last step. */
#define PUSH(ms, lines) add_step(NULL, (tn_time)(ms) * MS, lines)
#define SCRIPTED(test) cmocka_unit_test_setup_teardown(test, open_network, close_network)

enum { STEPS_MAX = 512, PEERS_MAX = 256, LISTENERS = 5, LOOPS_MAX = 8, REAL_PATIENCE_MS = 60000 };

struct step {
    char *request; /* NULL: the answer goes to the last stream */
    char *answer;
    tn_time delay_ns;
};

struct peer {
    int socket; /* -1: closed */
    char host;
    bool hangs;
    SSL *session;
    char *input;
    size_t input_bytes;
    char *output;
    size_t output_start;
    size_t output_end;
    const char *answer; /* that is not sent yet; NULL: none */
    tn_time answer_at;
    tn_time read_at; /* not before */
};

static struct {
    int listeners[LISTENERS];
    struct peer peers[PEERS_MAX];
    size_t peers_count;
    struct peer *stream;
    struct step steps[STEPS_MAX];
    size_t steps_count;
    atomic_size_t played_count;
    tn_time step_at;
    tn_time request_at;
    tn_time measured_at;
    char head[1024];       /* of the last request */
    SSL_CTX *tls;          /* of new connections; NULL: they are plain */
    atomic_bool tls_hangs; /* the servers do not read from new connections with TLS */
    bool is_table;         /* each request gets the answer of the first step that matches it */
    tn_time read_pause_ns; /* of a server after each 64 KiB of a request */
    int descriptors_count;
    size_t blocks_count;
    const char *_Atomic addresses; /* one letter for each; NULL: `lookup_error` */
    atomic_int lookup_error;
    atomic_int lookups_count;
    atomic_bool threads_move_clock; /* as long as the script has steps */
    atomic_bool is_thread_idle;     /* a thread waits, and the script has no steps */
} network;

static pthread_mutex_t network_mutex = PTHREAD_MUTEX_INITIALIZER;
/* Far ahead of the real clock, so that no timerfd expires by itself. Each reading adds 1 ns. */
static _Atomic(tn_time) simulated_now = 1000000000 * TN_SECOND;

#if !TN_SLOW_BUILD
/* A thread may unlock only a mutex that is locked. mtx_unlock() does not call this function. */
int pthread_mutex_unlock(pthread_mutex_t *mutex)
{
    if (pthread_mutex_trylock(mutex) == 0) {
        abort();
    }
    return mtx_unlock((mtx_t *)mutex) == thrd_success ? 0 : EINVAL;
}
#endif

/* ---- The clock and the resolver -------------------------------------------------------------- */

int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    if (clock_id != CLOCK_BOOTTIME) {
        return (int)syscall(SYS_clock_gettime, clock_id, tp);
    }
    tn_time now = ++simulated_now;
    *tp = (struct timespec){(time_t)(now / TN_SECOND), (long)(now % TN_SECOND)};
    return 0;
}

/* The milliseconds since the last call, or since the test began. */
static inline uint64_t elapsed_ms(void)
{
    tn_time since = network.measured_at;
    network.measured_at = simulated_now;
    return (network.measured_at - since + MS / 2) / MS;
}

static inline struct sockaddr_un address_of(char host)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(address.sun_path + 1, sizeof(address.sun_path) - 1, "%c-tenure-%d", host, getpid());
    return address;
}

int getaddrinfo(const char *name, const char *, const struct addrinfo *req, struct addrinfo **pai)
{
    bool is_literal = strlen(name) == 1;
    if (!is_literal && (req->ai_flags & AI_NUMERICHOST) != 0) {
        return EAI_NONAME;
    }
    sigset_t blocked;
    pthread_sigmask(SIG_BLOCK, NULL, &blocked);
    if (!is_literal && sigismember(&blocked, SIGUSR1) != 1) {
        abort(); /* the thread of a lookup must leave all signals to the program */
    }
    network.lookups_count += !is_literal;
    const char *hosts = is_literal ? name : network.addresses;
    if (hosts == NULL) {
        return network.lookup_error;
    }
    size_t count = strlen(hosts);
    int allocations = allocations_until_failure;
    allocations_until_failure = 0; /* the resolver has memory */
    struct addrinfo *list = calloc(count, sizeof(*list) + sizeof(struct sockaddr_un));
    allocations_until_failure = allocations;
    struct sockaddr_un *addresses = (void *)(list + count);
    for (size_t i = 0; i < count; i++) {
        addresses[i] = address_of(hosts[i]);
        list[i].ai_addr = (struct sockaddr *)&addresses[i];
        list[i].ai_addrlen = sizeof(addresses[i]);
        list[i].ai_next = i + 1 < count ? &list[i + 1] : NULL;
    }
    *pai = list;
    return 0;
}

void freeaddrinfo(struct addrinfo *ai)
{
    free(ai);
}

/* ---- The servers, under the mutex ------------------------------------------------------------ */

static inline void close_peer(struct peer *peer)
{
    if (peer->socket >= 0) {
        SSL_free(peer->session);
        close(peer->socket);
        free(peer->input);
        free(peer->output);
        *peer = (struct peer){.socket = -1};
    }
}

__attribute__((format(printf, 2, 3))) static inline void queue_output(struct peer *peer,
                                                                      const char *format, ...)
{
    char *text;
    va_list arguments;
    va_start(arguments, format);
    size_t bytes = (size_t)vasprintf(&text, format, arguments);
    va_end(arguments);
    char *output = realloc(peer->output, peer->output_end + bytes + 1);
    assert_non_null(output);
    peer->output = output;
    memcpy(peer->output + peer->output_end, text, bytes);
    peer->output_end += bytes;
    free(text);
}

static inline void send_answer(struct peer *peer, const char *answer)
{
    if (strncmp(answer, "STREAM", 6) == 0) {
        network.stream = peer;
        queue_output(peer, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n");
        answer += answer[6] == ' ' ? 7 : 6;
    }
    if (strcmp(answer, "CLOSE") == 0) {
        close_peer(peer);
    } else if (strcmp(answer, "END") == 0) {
        queue_output(peer, "0\r\n\r\n");
    } else if (strncmp(answer, "RAW ", 4) == 0) {
        network.stream = peer;
        queue_output(peer, "%s", answer + 4);
    } else if (*answer >= '1' && *answer <= '5') {
        queue_output(peer, "HTTP/1.1 %.3s -\r\nContent-Length: %zu\r\n\r\n%s", answer,
                     strlen(answer + 4), answer + 4);
    } else if (*answer != '\0' && strcmp(answer, "HANG") != 0) {
        queue_output(peer, "%zx\r\n%s\r\n", strlen(answer), answer);
    }
}

static inline void play_request(struct peer *peer, const char *body)
{
    const struct step *step = &network.steps[network.played_count];
    bool is_expected = network.played_count < network.steps_count && step->request != NULL;
    const char *pattern = is_expected ? step->request : "+ # no request";
    const char *token = strstr(peer->input, "\r\nAuthorization: ");
    char time[32];
    char number[32];
    char *request;
    long long ms = (long long)((simulated_now - network.request_at + MS / 2) / MS);
    /* poll() rounds each wait up to whole milliseconds. */
    snprintf(time, sizeof(time), "+%lld ", ms - (ms > 1 && ms == strtoll(pattern, NULL, 10) + 1));
    snprintf(number, sizeof(number), "#%d", (int)(peer - network.peers) + 1);
    snprintf(network.head, sizeof(network.head), "%.*s", (int)(body - peer->input), peer->input);
    int length = asprintf(&request, "%s%c%s %.*s%s%s%s%.*s", *pattern == '+' ? time : "",
                          peer->host, strchr(pattern, '#') != NULL ? number : "",
                          (int)(strstr(peer->input, " HTTP/1.1\r\n") - peer->input), peer->input,
                          *body != '\0' ? " " : "", body, token != NULL ? " token=" : "",
                          token != NULL ? (int)strcspn(token + 17, "\r") : 0,
                          token != NULL ? token + 17 : "");
    while (network.is_table && length >= 0 && step[1].request != NULL &&
           !matches(pattern, request)) {
        pattern = (++step)->request;
    }
    if (length < 0 || !matches(pattern, request)) {
        fprintf(stderr, "step %zu of the script is\n  %s\nbut the request is\n  %.2000s\n",
                network.played_count + 1, pattern, request);
        abort(); /* the client's code is on the stack, perhaps in another thread */
    }
    free(request);
    network.played_count += !network.is_table;
    spares_jansson = true;
    network.step_at = network.request_at = simulated_now;
    peer->answer = step->answer;
    peer->answer_at = simulated_now + step->delay_ns;
    peer->input_bytes = 0;
}

/* As read() or write(), but 0 means "not now", and -1 that the connection has ended. */
static inline ssize_t transfer(struct peer *peer, char *bytes, size_t size, bool is_write)
{
    if (peer->session == NULL) {
        /* NOLINTBEGIN(clang-analyzer-unix.BlockInCriticalSection): the socket does not block */
        ssize_t count = is_write ? send(peer->socket, bytes, size, MSG_NOSIGNAL)
                                 : recv(peer->socket, bytes, size, 0);
        /* NOLINTEND(clang-analyzer-unix.BlockInCriticalSection) */
        return count > 0 ? count : count < 0 && errno == EAGAIN ? 0 : -1;
    }
    int count = is_write ? SSL_write(peer->session, bytes, (int)size)
                         : SSL_read(peer->session, bytes, (int)size);
    int error = SSL_get_error(peer->session, count);
    ERR_clear_error();
    return count > 0                                                       ? count
           : error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? 0
                                                                           : -1;
}

static inline void serve_peer(struct peer *peer)
{
    enum { PART = 65536 };
    ssize_t count = 1;
    while (count > 0 && simulated_now >= peer->read_at) {
        char *input = realloc(peer->input, peer->input_bytes + PART + 1);
        assert_non_null(input);
        peer->input = input;
        count = transfer(peer, peer->input + peer->input_bytes, PART, false);
        peer->input_bytes += count > 0 ? (size_t)count : 0;
        peer->read_at = count == PART ? simulated_now + network.read_pause_ns : 0;
    }
    peer->input[peer->input_bytes] = '\0';
    const char *end = strstr(peer->input, "\r\n\r\n");
    if (end != NULL && strlen(end + 4) == strtoul(strstr(peer->input, "Length: ") + 8, NULL, 10)) {
        play_request(peer, end + 4);
    }
    if (count < 0) {
        close_peer(peer);
    } else if (peer->answer != NULL && simulated_now >= peer->answer_at) {
        const char *answer = peer->answer;
        peer->answer = NULL;
        send_answer(peer, answer);
    }
    while (peer->output_start < peer->output_end &&
           (count = transfer(peer, peer->output + peer->output_start,
                             peer->output_end - peer->output_start, true)) > 0) {
        peer->output_start += (size_t)count;
    }
}

static inline void accept_peers(void)
{
    for (int i = 0; i < LISTENERS; i++) {
        int socket;
        while (network.peers_count < PEERS_MAX &&
               (socket = accept4(network.listeners[i], NULL, NULL, SOCK_NONBLOCK)) >= 0) {
            struct peer *peer = &network.peers[network.peers_count++];
            *peer = (struct peer){.socket = socket, .host = "abcdz"[i]};
            if (network.tls != NULL) {
                peer->session = SSL_new(network.tls);
                SSL_set_fd(peer->session, socket);
                SSL_set_accept_state(peer->session);
                peer->hangs = network.tls_hangs;
            }
        }
    }
}

/* Do what is due. Returns the time of the servers' next action. */
static inline tn_time serve(void)
{
    tn_time next = TN_TIME_NEVER;
    const struct step *step = &network.steps[network.played_count];
    if (network.played_count < network.steps_count && step->request == NULL &&
        simulated_now >= network.step_at + step->delay_ns) {
        if (network.stream->socket >= 0) {
            send_answer(network.stream, step->answer);
        }
        network.played_count++;
        network.step_at = simulated_now;
    }
    accept_peers();
    for (struct peer *peer = network.peers; peer < network.peers + network.peers_count; peer++) {
        if (peer->socket >= 0 && !peer->hangs) {
            serve_peer(peer);
        }
        next = peer->answer != NULL ? tn__smaller(next, peer->answer_at) : next;
        next = peer->read_at > simulated_now ? tn__smaller(next, peer->read_at) : next;
    }
    step = &network.steps[network.played_count];
    return network.played_count < network.steps_count && step->request == NULL
               ? tn__smaller(next, network.step_at + step->delay_ns)
               : next;
}

/* ---- poll() ---------------------------------------------------------------------------------- */

static inline bool never_connects(int socket)
{
    struct sockaddr_un address = {0};
    socklen_t size = sizeof(address);
    return getpeername(socket, (struct sockaddr *)&address, &size) == 0 &&
           address.sun_path[1] == 'z';
}

static inline int poll_really(struct pollfd *fds, nfds_t count, long wait_ms)
{
    struct timespec time = {wait_ms / 1000, wait_ms % 1000 * 1000000};
    int ready = (int)syscall(SYS_ppoll, fds, count, &time, NULL, 0);
    for (nfds_t i = 0; i < count; i++) {
        if (fds[i].revents != 0 && never_connects(fds[i].fd)) {
            fds[i].revents = 0;
            ready--;
        }
    }
    return ready;
}

/* Set while a test waits for lookups, whose threads need real time. It must never block. */
static bool (*is_lookup_running)(void);

/* The loops that have started, under the mutex. */
static struct scripted_loop {
    int epoll;
    int timer;
    tn_time timer_at;
    bool sleeps;
} scripted_loops[LOOPS_MAX];
static atomic_size_t scripted_loops_count;

/* By the descriptor of its epoll object or of its timer. NULL: there is none. */
static inline struct scripted_loop *find_scripted_loop(int descriptor)
{
    for (size_t i = 0; i < scripted_loops_count; i++) {
        if (scripted_loops[i].epoll == descriptor || scripted_loops[i].timer == descriptor) {
            return &scripted_loops[i];
        }
    }
    return nullptr;
}

/* What a waiting thread finds. */
struct outlook {
    tn_time servers_at; /* their next action */
    tn_time next;       /* the same, or a loop's timer */
    bool is_quiet;      /* each loop sleeps, and has no reason to wake */
};

/* Lock the mutex, and let the servers do what is due. */
static inline struct outlook lock_and_serve(void)
{
    pthread_mutex_lock(&network_mutex);
    int allocations = allocations_until_failure;
    allocations_until_failure = 0; /* the servers have memory */
    struct outlook outlook = {.servers_at = serve(), .is_quiet = true};
    allocations_until_failure = allocations;
    outlook.next = outlook.servers_at;
    for (size_t i = 0; i < scripted_loops_count; i++) {
        const struct scripted_loop *loop = &scripted_loops[i];
        struct pollfd events = {.fd = loop->epoll, .events = POLLIN};
        outlook.next = tn__smaller(outlook.next, loop->timer_at);
        outlook.is_quiet = outlook.is_quiet && loop->sleeps && simulated_now < loop->timer_at &&
                           poll_really(&events, 1, 0) == 0;
    }
    return outlook;
}

/* Ask this after the loops were found quiet, because one may just have begun a lookup. */
static inline bool needs_real_time(void)
{
    return is_lookup_running != NULL && is_lookup_running();
}

int poll(struct pollfd *fds, nfds_t nfds, int timeout)
{
    bool is_main = gettid() == getpid();
    tn_time end = simulated_now + (tn_time)timeout * MS;
    for (;;) {
        bool needs_time = scripted_loops_count == 0 && needs_real_time();
        struct outlook outlook = lock_and_serve();
        needs_time =
            needs_time || !outlook.is_quiet || (scripted_loops_count > 0 && needs_real_time());
        tn_time next = tn__smaller(outlook.next, end);
        bool has_steps = network.played_count < network.steps_count || outlook.servers_at < end;
        int ready = poll_really(fds, nfds, 0);
        bool is_over = ready != 0 || (simulated_now >= end && (timeout == 0 || outlook.is_quiet));
        bool jumps = !needs_time && (is_main || (has_steps && network.threads_move_clock));
        if (!is_over && jumps) {
            simulated_now = tn__larger(simulated_now, next);
        }
        network.is_thread_idle = !is_over && !is_main && !has_steps && outlook.is_quiet;
        pthread_mutex_unlock(&network_mutex);
        if (is_over) {
            return ready;
        }
        if (is_main && timeout >= 3600000 && next == end && jumps) {
            fprintf(stderr, "the client waits for ever after step %zu\n", network.played_count);
            abort();
        }
        if (!jumps) {
            usleep(200);
        }
    }
}

/* _FORTIFY_SOURCE calls this instead of poll() for an array whose size it knows. */
int checked_poll(struct pollfd *fds, nfds_t nfds, int timeout, size_t bytes) __asm__("__poll_chk");

int checked_poll(struct pollfd *fds, nfds_t nfds, int timeout, size_t bytes)
{
    if (nfds > bytes / sizeof(*fds)) {
        abort();
    }
    return poll(fds, nfds, timeout);
}

/* ---- The loops ------------------------------------------------------------------------------- */

/* By this name a loop knows its timer. */
#define LOOP_TIMER_EVENT UINT64_MAX

int epoll_ctl(int epfd, int op, int fd, struct epoll_event *event)
{
    struct epoll_event wanted = event != nullptr ? *event : (struct epoll_event){};
    if (never_connects(fd)) {
        wanted.events &= EPOLLONESHOT;
    }
    pthread_mutex_lock(&network_mutex);
    struct scripted_loop *loop = find_scripted_loop(epfd);
    if (op == EPOLL_CTL_ADD && wanted.data.u64 == LOOP_TIMER_EVENT) {
        assert_true(scripted_loops_count < LOOPS_MAX);
        scripted_loops[scripted_loops_count++] =
            (struct scripted_loop){.epoll = epfd, .timer = fd, .timer_at = TN_TIME_NEVER};
    } else if (op == EPOLL_CTL_DEL && loop != nullptr && loop->timer == fd) {
        *loop = scripted_loops[--scripted_loops_count];
    }
    pthread_mutex_unlock(&network_mutex);
    return (int)syscall(SYS_epoll_ctl, epfd, op, fd, &wanted);
}

/* This thread has locked the network, and sets no timer of a loop. */
static thread_local bool has_locked_network;

int timerfd_settime(int ufd, int flags, const struct itimerspec *utmr, struct itimerspec *otmr)
{
    if (has_locked_network) {
        return (int)syscall(SYS_timerfd_settime, ufd, flags, utmr, otmr);
    }
    tn_time at = (tn_time)utmr->it_value.tv_sec * TN_SECOND + (tn_time)utmr->it_value.tv_nsec;
    pthread_mutex_lock(&network_mutex);
    struct scripted_loop *loop = find_scripted_loop(ufd);
    if (loop != nullptr) {
        loop->timer_at = at != 0 ? at : TN_TIME_NEVER;
    }
    pthread_mutex_unlock(&network_mutex);
    return loop != nullptr ? 0 : (int)syscall(SYS_timerfd_settime, ufd, flags, utmr, otmr);
}

int epoll_wait(int epfd, struct epoll_event *events, int maxevents, int timeout)
{
    for (;;) {
        struct outlook outlook = lock_and_serve();
        bool needs_time = !outlook.is_quiet || needs_real_time();
        struct scripted_loop *loop = find_scripted_loop(epfd);
        int count = (int)syscall(SYS_epoll_pwait, epfd, events, maxevents, 0, nullptr, 0);
        if (loop == nullptr) { /* the test has closed its descriptors */
            pthread_mutex_unlock(&network_mutex);
            return count;
        }
        if (count >= 0 && count < maxevents && simulated_now >= loop->timer_at) {
            events[count++] = (struct epoll_event){.events = EPOLLIN, .data.u64 = LOOP_TIMER_EVENT};
        }
        bool sleeps = loop->sleeps = count == 0 && timeout != 0;
        bool has_steps =
            network.played_count < network.steps_count || outlook.servers_at != TN_TIME_NEVER;
        bool jumps = sleeps && !needs_time && has_steps && network.threads_move_clock &&
                     outlook.next != TN_TIME_NEVER;
        if (jumps) {
            simulated_now = tn__larger(simulated_now, outlook.next);
        }
        network.is_thread_idle = sleeps && !needs_time && !has_steps;
        pthread_mutex_unlock(&network_mutex);
        if (!sleeps) {
            return count;
        }
        if (!jumps) {
            (void)syscall(SYS_ppoll, &(struct pollfd){.fd = epfd, .events = POLLIN}, 1,
                          &(struct timespec){.tv_nsec = 200000}, nullptr, 0);
        }
    }
}

/* The caller has found its condition false, and still has the mutex. So if the loops are quiet,
 * only time can change it. Each return is a spurious wake-up. */
int pthread_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex)
{
    bool is_main = gettid() == getpid();
    if (is_main && scripted_loops_count > 0) {
        struct outlook outlook = lock_and_serve();
        if (outlook.is_quiet && outlook.next != TN_TIME_NEVER && !needs_real_time()) {
            simulated_now = tn__larger(simulated_now, outlook.next);
        }
        pthread_mutex_unlock(&network_mutex);
    }
    struct timespec until;
    (void)clock_gettime(CLOCK_MONOTONIC, &until);
    long nanoseconds = until.tv_nsec + 200000;
    until = (struct timespec){until.tv_sec + nanoseconds / 1000000000 + (is_main ? 0 : 3600),
                              nanoseconds % 1000000000};
    int error = pthread_cond_clockwait(cond, mutex, CLOCK_MONOTONIC, &until);
    return error == ETIMEDOUT ? 0 : error;
}

/* ---- For the tests --------------------------------------------------------------------------- */

static inline void add_step(const char *request, tn_time delay_ns, const char *answer)
{
    assert_true(network.steps_count + 1 < STEPS_MAX);
    pthread_mutex_lock(&network_mutex);
    network.steps[network.steps_count++] =
        (struct step){request != NULL ? expand(request) : NULL, expand(answer), delay_ns};
    network.is_thread_idle = false;
    pthread_mutex_unlock(&network_mutex);
}

static inline void pass_time(int ms)
{
    assert_int_equal(poll(NULL, 0, ms), 0);
}

/* Wait until the loops have done all that is due. The clock stands still. */
static inline void await_loops(void)
{
    for (int turns = 0;; turns++) {
        bool is_quiet = lock_and_serve().is_quiet;
        pthread_mutex_unlock(&network_mutex);
        if (is_quiet) {
            return;
        }
        assert_true(turns < 5 * REAL_PATIENCE_MS);
        usleep(200);
    }
}

/* Let the client's other thread run until it has played the script, and waits again. */
static inline void await_thread(void)
{
    network.is_thread_idle = false;
    network.threads_move_clock = true;
    for (int waited_ms = 0; !network.is_thread_idle; waited_ms++) {
        assert_true(waited_ms < REAL_PATIENCE_MS);
        usleep(1000);
    }
    network.threads_move_clock = false;
}

/* Wait until other threads have sent the script's requests. The clock stands still. */
static inline void await_request(void)
{
    for (int waited_ms = 0; network.played_count < network.steps_count; waited_ms++) {
        assert_true(waited_ms < REAL_PATIENCE_MS);
        usleep(1000);
    }
}

/* Let the other thread run until it makes a descriptor readable. */
static inline void await_readable(int descriptor)
{
    struct pollfd input = {.fd = descriptor, .events = POLLIN};
    network.threads_move_clock = true;
    for (int waited_ms = 0; poll_really(&input, 1, 1) != 1; waited_ms++) {
        assert_true(waited_ms < REAL_PATIENCE_MS);
    }
    network.threads_move_clock = false;
}

/* The hosts of the open connections, the oldest first. */
static inline const char *open_connections(void)
{
    static char hosts[PEERS_MAX + 1];
    size_t count = 0;
    pthread_mutex_lock(&network_mutex);
    (void)serve();
    for (size_t i = 0; i < network.peers_count; i++) {
        hosts[count] = network.peers[i].host;
        count += network.peers[i].socket >= 0;
    }
    pthread_mutex_unlock(&network_mutex);
    hosts[count] = '\0';
    return hosts;
}

static inline int count_descriptors(void)
{
    int count = 0;
    for (int descriptor = 0; descriptor < 1024; descriptor++) {
        count += fcntl(descriptor, F_GETFD) >= 0;
    }
    return count;
}

static inline int open_network(void **)
{
    memset(&network, 0, sizeof(network));
    signal(SIGPIPE, SIG_IGN); /* OpenSSL writes for the servers */
    count_blocks();
    network.blocks_count = blocks_count;
    network.descriptors_count = count_descriptors();
    network.step_at = network.request_at = network.measured_at = simulated_now;
    for (int i = 0; i < LISTENERS; i++) {
        const struct sockaddr_un address = address_of("abcdz"[i]);
        int listener = network.listeners[i] = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
        assert_int_equal(bind(listener, (const struct sockaddr *)&address, sizeof(address)), 0);
        assert_int_equal(listen(listener, PEERS_MAX), 0);
    }
    return 0;
}

/* The client must have played the whole script, and have freed its descriptors and memory. */
static inline int close_network(void **)
{
    for (size_t i = 0; i < network.peers_count; i++) {
        close_peer(&network.peers[i]);
    }
    for (int i = 0; i < LISTENERS; i++) {
        close(network.listeners[i]);
    }
    for (size_t i = 0; i < network.steps_count; i++) {
        free(network.steps[i].request);
        free(network.steps[i].answer);
    }
    SSL_CTX_free(network.tls);
    assert_int_equal(network.played_count, network.is_table ? 0 : network.steps_count);
    /* The thread of a lookup frees them a moment after its result. */
    for (int waited_ms = 0;
         network.lookups_count > 0 && waited_ms < REAL_PATIENCE_MS &&
         (count_descriptors() != network.descriptors_count || blocks_count != network.blocks_count);
         waited_ms++) {
        usleep(1000);
    }
    assert_int_equal(count_descriptors(), network.descriptors_count);
    assert_int_equal(blocks_count, network.blocks_count);
    return 0;
}

#endif
