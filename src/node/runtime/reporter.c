/* The reporter's process; reporter.h has the theory. It needs no loop, no memory and no thread: a
 * few sockets, and poll(). */
#define _GNU_SOURCE
#include "node/runtime/reporter.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/os/clock.h"
#include "paxos/wire/report.h"

/* After so long the leases of groups have run out, or soon do. A service manager does not start the
 * node again before. */
#define REPORT_NS_MAX (2 * TN_SECOND)

/* Between two tries to reach a member, and the longest sleep. */
#define TRY_AGAIN_NS (20 * TN_MILLISECOND)
#define SLEEP_MS_MAX 5

/* One member, by a connection of its own. */
struct line {
    struct tn__report_contact contact;
    int socket;           /* -1: none */
    tn_time try_at;       /* without a socket: when to connect */
    uint8_t said;         /* enum tn__report_step: the last by this connection; 0: nothing */
    bool is_awaited;      /* the answer to that */
    uint8_t answer_bytes; /* of the answer that comes */
    uint8_t answer[TN_FRAME_REPORT_BYTES];
};

struct reporter {
    const struct tn__reporter_memory *memory;
    struct tn__crash_report report; /* of the lines */
    struct line lines[TN_MEMBERS_MAX];
    uint32_t lines_count;
};

static void disconnect(struct line *line, tn_time now)
{
    if (line->socket >= 0) {
        close(line->socket);
    }
    line->socket = -1;
    line->said = 0;
    line->is_awaited = false;
    line->answer_bytes = 0;
    line->try_at = now + TRY_AGAIN_NS;
}

static void dial(struct line *line, tn_time now)
{
    const struct sockaddr *address = (const struct sockaddr *)&line->contact.address;
    socklen_t length =
        address->sa_family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in);
    line->socket = socket(address->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (line->socket < 0 || (connect(line->socket, address, length) != 0 && errno != EINPROGRESS)) {
        disconnect(line, now);
    }
}

static void say(struct reporter *reporter, struct line *line, uint8_t step, tn_time now)
{
    const struct tn__frame_header header = {
        .cluster_tag = reporter->memory->cluster_tag,
        .restart_word = reporter->memory->restart_word,
        .sender = reporter->memory->node,
        .receiver = line->contact.node,
    };
    struct tn__report report = {.step = step};
    if (reporter->report.successor != 0) {
        report.successor = reporter->lines[__builtin_ctz(reporter->report.successor)].contact.node;
    }
    memcpy(report.code, line->contact.codes[step], sizeof(report.code));
    uint8_t bytes[TN_FRAME_REPORT_BYTES];
    tn__report_write(bytes, &header, &report);
    ssize_t sent = send(line->socket, bytes, sizeof(bytes), MSG_NOSIGNAL);
    if (sent == (ssize_t)sizeof(bytes)) {
        line->said = step;
        line->is_awaited = true;
    } else if (sent >= 0 || (errno != EAGAIN && errno != ENOTCONN && errno != EINTR)) {
        disconnect(line, now); /* so short a frame is sent whole, or not at all */
    }
}

/* Is it the member's answer to what was said last? */
static bool is_answer(const struct reporter *reporter, const struct line *line)
{
    const struct tn__frame_expected expected = {.cluster_tag = reporter->memory->cluster_tag,
                                                .restart_word = reporter->memory->restart_word,
                                                .receiver = line->contact.node};
    struct tn__frame_header header;
    struct tn__report report;
    return tn__frame_open(line->answer, sizeof(line->answer), &expected, &header) ==
               TN_FRAME_FAULT_NONE &&
           header.kind == TN_FRAME_REPORT && tn__report_read(line->answer, &report) &&
           report.step == TN_REPORT_HEARD &&
           memcmp(report.code, line->contact.codes[TN_REPORT_HEARD], sizeof(report.code)) == 0;
}

static void hear(struct reporter *reporter, struct line *line, tn_time now)
{
    ssize_t got = recv(line->socket, line->answer + line->answer_bytes,
                       sizeof(line->answer) - line->answer_bytes, 0);
    if (got <= 0) {
        if (got == 0 || (errno != EAGAIN && errno != ENOTCONN && errno != EINTR)) {
            disconnect(line, now);
        }
        return;
    }
    line->answer_bytes = (uint8_t)(line->answer_bytes + got);
    if (line->answer_bytes < sizeof(line->answer)) {
        return;
    }
    line->answer_bytes = 0;
    if (!is_answer(reporter, line)) {
        disconnect(line, now);
        return;
    }
    if (line->is_awaited) {
        line->is_awaited = false;
        tn__crash_answered(&reporter->report, (uint32_t)(line - reporter->lines),
                           line->said == TN_REPORT_FREE);
    }
}

/* Sleep until a socket has news, or for a moment. */
static void await(struct reporter *reporter)
{
    struct pollfd files[TN_MEMBERS_MAX];
    nfds_t count = 0;
    for (uint32_t i = 0; i < reporter->lines_count; i++) {
        const struct line *line = &reporter->lines[i];
        if (line->socket >= 0 && (reporter->report.informed >> i & 1U) == 0) {
            short events = line->said == 0 ? POLLOUT : POLLIN;
            files[count++] = (struct pollfd){.fd = line->socket, .events = events};
        }
    }
    (void)poll(files, count, SLEEP_MS_MAX);
}

/* Listen to each member, then say what is due now. True: all know that the leases are free. */
static bool speak(struct reporter *reporter)
{
    struct tn__crash_report *report = &reporter->report;
    tn_time now = tn__clock_now();
    for (uint32_t i = 0; i < reporter->lines_count; i++) {
        if (reporter->lines[i].socket >= 0 && reporter->lines[i].said != 0) {
            hear(reporter, &reporter->lines[i], now);
        }
    }
    for (uint32_t i = 0; i < reporter->lines_count; i++) {
        struct line *line = &reporter->lines[i];
        if ((report->informed >> i & 1U) != 0) {
            continue;
        }
        if (line->socket < 0 && now >= line->try_at) {
            dial(line, now);
        }
        uint8_t step = tn__crash_is_free(report, i, now) ? TN_REPORT_FREE : TN_REPORT_ENDED;
        if (line->socket >= 0 && line->said != step && !line->is_awaited) {
            say(reporter, line, step, now);
        }
    }
    return report->informed == report->members;
}

static void take_contacts(struct reporter *reporter)
{
    reporter->report.notes = reporter->memory->notes;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        const struct tn__reporter_contact *contact = &reporter->memory->contacts[i];
        uint32_t version = atomic_load(&contact->version);
        if (version == 1 || version == 2) {
            uint32_t votes = atomic_load(&reporter->memory->voters) >> i & 1U;
            reporter->report.members |= 1U << reporter->lines_count;
            reporter->report.voters |= votes << reporter->lines_count;
            reporter->lines[reporter->lines_count++] =
                (struct line){.contact = contact->versions[version - 1], .socket = -1};
        }
    }
}

int tn__reporter_run(void)
{
    signal(SIGTERM, SIG_IGN); /* a service manager sends it as soon as the node has ended */
    signal(SIGINT, SIG_IGN);
    struct reporter *reporter = calloc(1, sizeof(*reporter));
    reporter->memory =
        mmap(NULL, sizeof(*reporter->memory), PROT_READ, MAP_SHARED, TN_REPORTER_MEMORY_FILE, 0);
    if (reporter->memory == MAP_FAILED) {
        return 1;
    }
    struct pollfd node = {.fd = TN_REPORTER_PROCESS_FILE, .events = POLLIN};
    while (poll(&node, 1, -1) < 0 && errno == EINTR) {
    }
    if ((node.revents & POLLIN) == 0 || atomic_load(&reporter->memory->has_stopped)) {
        return 0;
    }
    take_contacts(reporter);
    tn_time until = tn__clock_now() + REPORT_NS_MAX;
    while (!speak(reporter) && tn__clock_now() < until) {
        await(reporter);
    }
    return 0;
}
