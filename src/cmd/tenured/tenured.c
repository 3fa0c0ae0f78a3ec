/* tenured: a member of a cluster, as a program.
 *
 * It reads its options and opens a node (node/runtime/node_start.h), which does everything on a
 * thread of its own. Then this thread only takes signals:
 *
 *   SIGTERM, SIGINT   until the node is open: end at once, as nothing is held yet.
 *                     Then: release what is held, and leave. A second one ends the program at once.
 *   SIGHUP            tn_node_reload(). One that comes during the start waits until its end,
 *                     because the node may have read its files already.
 *   others            ignore_signals()
 *
 * A start that fails for a reason that may pass by itself is tried again (may_pass()). A node that
 * has left the cluster or has failed (node_health.h) stops as by SIGTERM, with another status. */
#define _GNU_SOURCE
#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include <tenure/tenure.h>

#include "server/api/monitor/api_probes.h"
#include "server/api/port/api_open.h"
#include "server/backup/backup_schedule.h"
#include "common/node_base/lasting.h"
#include "cmd/common/cmd_passwords.h"
#include "cmd/tenured/daemon_allocator.h"
#include "cmd/tenured/daemon_directory.h"
#include "cmd/tenured/daemon_init.h"
#include "cmd/tenured/daemon_keys.h"
#include "cmd/tenured/daemon_shortage.h"
#include "cmd/tenured/daemon_systemd.h"
#include "cmd/tenured/daemon_takeover.h"
#include "server/flags/flags_file.h"
#include "node/flags/messages.h"
#include "node/flags/node_flags.h"
#include "node/runtime/node_health.h"
#include "node/runtime/reporter.h"
#include "common/os/clock.h"
#include "common/os/journal.h"
#include "common/os/log_batch.h"
#include "common/node_os/memory.h"
#include "common/os/process.h"
#include "common/node_os/standard_streams.h"

/* Between two tries to start: one second, doubling to this. */
#define TRY_AGAIN_S_MAX 10U

/* Tries while certificate files can't be used: they are being replaced just now, or are wrong. */
#define TLS_TRIES_MAX 3U

/* How long leaving may take. A name service that does not answer would delay it for longer. */
#define LEAVE_S_MAX 5U

/* Connections, files of the log and what libraries need. */
#define DESCRIPTORS_MIN 1024U

/* This member has left the cluster for good. */
#define STATUS_REMOVED 3

struct daemon {
    struct tn__node_flags read;
    struct tn_node_options options;
    struct tn__node_opening opening;
    struct tn_node *node;
};

/* The status of the program when a signal ends it. Only stop_with() changes it. */
static _Atomic int end_status = TN_CMD_DONE;

static bool is_named_etcd(void)
{
    return strcmp(program_invocation_short_name, "etcd") == 0;
}

/* Scripts read the first line of `etcd --version`. tenured's own line follows it. */
static void show_etcd_version(int argc, char **argv)
{
    static const char flag[] = "--etcd-version";
    const char *stated = getenv("TENURED_ETCD_VERSION");
    bool is_asked = false;
    for (int i = 1; i < argc; i++) {
        is_asked = is_asked || strcmp(argv[i], "--version") == 0;
        if (strcmp(argv[i], flag) == 0) {
            stated = argv[i + 1];
        } else if (strncmp(argv[i], flag, strlen(flag)) == 0 && argv[i][strlen(flag)] == '=') {
            stated = argv[i] + sizeof(flag);
        }
    }
    struct tn__etcd_version version;
    if (is_named_etcd() && is_asked) { /* a start reports a version that is not valid */
        printf("etcd Version: %s\n",
               tn__etcd_version_parse(&version, stated) ? version.server : TN_ETCD_VERSION);
    }
}

/* Unit files and harnesses that start `etcd` take each other status for a failure. */
static int shown_status(int status)
{
    return is_named_etcd() && status == STATUS_REMOVED ? TN_CMD_DONE : status;
}

/* Stop as by SIGTERM [any thread]. The first reason counts: a second signal would cut the stop. */
static void stop_with(int status)
{
    int none = TN_CMD_DONE;
    if (atomic_compare_exchange_strong(&end_status, &none, status)) {
        kill(getpid(), SIGTERM);
    }
}

/* What happens to the names that this node itself competes for. */
static void on_change(struct tn_node_lease *lease, const struct tn_notice *notice, void *data)
{
    struct daemon *daemon = data;
    (void)lease;
    const char *word = notice->kind == TN_NOTICE_OPENED     ? "now owns"
                       : notice->kind == TN_NOTICE_LOST     ? "has lost"
                       : notice->kind == TN_NOTICE_RELEASED ? "has released"
                                                            : NULL;
    if (word != NULL) {
        tn__message(TN_LEVEL_INFO, "%s %s %.*s, token %llu", daemon->options.name, word,
                    notice->name_bytes, notice->name, (unsigned long long)notice->token);
    }
}

/* If this member is not among the members any more, it ends as by SIGTERM. */
static void on_members(struct tn_node *node, const struct tn_members *members, void *data)
{
    (void)node;
    (void)data;
    if (members->count == 0) {
        stop_with(STATUS_REMOVED);
    }
}

/* Only a new start helps, and systemd starts a service again only when it has ended. */
static void on_failure(const char *reason, void *data)
{
    (void)data;
    tn__message(TN_LEVEL_ERROR, "this member ends, because %s", reason);
    stop_with(TN_CMD_FAILED);
}

static bool want_names(struct daemon *daemon)
{
    char name[512];
    const struct tn_node_lease_options wanted = {.on_change = on_change, .data = daemon};
    if (daemon->options.witness != 0) {
        return true;
    }
    for (uint32_t i = 0; tn__flag_item(&daemon->read.flags, "want", i, name, sizeof(name)); i++) {
        struct tn_node_lease *lease;
        int status =
            tn_node_lease_open(daemon->node, daemon->options.tables[0].name, name, &wanted, &lease);
        if (status != TN_OK) {
            tn__message(TN_LEVEL_ERROR, "--want: %s: %s", name, tn_strerror(status));
            return false;
        }
    }
    return true;
}

/* One line of what runs here, with the port that is bound. */
static void announce(struct daemon *daemon)
{
    const struct tn_node_options *options = &daemon->options;
    const char *found = daemon->opening.cluster;
    const char *cluster = found[0] != '\0' ? found : options->cluster;
    const char *clients = options->listen_client;
    const char *where = "listening for clients at"; /* no address that leads here is known */
    struct tn_node_status *status = calloc(1, sizeof(*status));
    if (status != NULL && tn_node_status(daemon->node, status) == TN_OK) {
        for (uint32_t i = 0; i < status->members_count; i++) {
            if (status->members[i].state == TN_MEMBER_SELF && status->members[i].client_url[0]) {
                clients = status->members[i].client_url;
                where = "clients at";
            }
        }
    }
    tn__message(TN_LEVEL_INFO, "tenured %s: member %s of cluster %s; %s %s; %s%s", tn_version(),
                options->name, cluster, where, clients,
                options->data_dir == NULL ? "no data directory: no fencing tokens"
                                          : "data directory ",
                options->data_dir == NULL ? "" : options->data_dir);
    free(status);
}

/* All members may share their options. A witness reports those on which an operator may rely. */
static void report_unused_at_witness(const struct daemon *daemon)
{
    const struct tn_node_options *options = &daemon->options;
    if (options->backup_dir != NULL) {
        tn__message(TN_LEVEL_INFO, "--backup-to: a witness has no data, and makes no backups");
    }
    if (tn__flag_given(&daemon->read.flags, "want")) {
        tn__message(TN_LEVEL_INFO, "--want: a witness owns no locks, and only votes on them");
    }
    if (options->client_login_required != 0) {
        tn__message(TN_LEVEL_INFO,
                    "--require-login: a witness has no users, so its status and metrics need no "
                    "login. To restrict them, use --client-ca or --listen-client");
    }
}

/* Was an option given by a name that comes from etcd? */
static bool is_started_as_etcd(const struct tn__flags *flags)
{
    for (size_t i = 0; i < flags->program->options_count; i++) {
        if (flags->program->options[i].environment != NULL && flags->values[i].count > 0) {
            return true;
        }
    }
    return tn__flag_given(flags, "listen-metrics-urls");
}

/* ---- Signals ---------------------------------------------------------------------------- */

static void end_now(int number)
{
    (void)number;
    tn__log_batch_rescue();
    _exit(shown_status(atomic_load(&end_status)));
}

/* A handler even where the default would do: process 1 of a container has no defaults. */
static void end_at_once_by_signals(void)
{
    sigset_t taken;
    sigemptyset(&taken);
    static const int numbers[] = {SIGTERM, SIGINT, SIGALRM};
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        signal(numbers[i], end_now);
        sigaddset(&taken, numbers[i]);
    }
    pthread_sigmask(SIG_UNBLOCK, &taken, NULL);
}

/* Signals that would end or stop the program though that is not meant. They come from a closed
 * terminal or pipe, a file size limit, Ctrl-Z and the terminal's job control (a member that is
 * stopped loses its leases), and tools that rotate logs. take_signals() gets SIGHUP all the same:
 * Linux keeps a signal that is blocked, also an ignored one. */
static void ignore_signals(void)
{
    static const int ignored[] = {SIGHUP,  SIGPIPE, SIGXFSZ, SIGTSTP,
                                  SIGTTIN, SIGTTOU, SIGUSR1, SIGUSR2};
    for (size_t i = 0; i < sizeof(ignored) / sizeof(ignored[0]); i++) {
        signal(ignored[i], SIG_IGN);
    }
}

/* Serve until SIGTERM or SIGINT. */
static void take_signals(struct daemon *daemon)
{
    sigset_t taken;
    sigemptyset(&taken);
    sigaddset(&taken, SIGTERM);
    sigaddset(&taken, SIGINT);
    sigaddset(&taken, SIGHUP);
    pthread_sigmask(SIG_BLOCK, &taken, NULL);
    for (;;) {
        int number = 0;
        if (sigwait(&taken, &number) != 0) {
            continue;
        }
        if (number != SIGHUP) {
            if (atomic_load(&end_status) == TN_CMD_DONE) { /* else stop_with() has sent it */
                tn__message(TN_LEVEL_INFO, "%s: stopping",
                            number == SIGTERM ? "SIGTERM" : "SIGINT");
            }
            return;
        }
        tn__message(TN_LEVEL_INFO, "SIGHUP: reading certificates again");
        (void)tn_node_reload(daemon->node, NULL, 0); /* it logs what is wrong */
    }
}

/* ---- Start ------------------------------------------------------------------------------ */

static void raise_descriptor_limit(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return;
    }
    rlim_t former = limit.rlim_cur;
    limit.rlim_cur = limit.rlim_max;
    if (setrlimit(RLIMIT_NOFILE, &limit) != 0) {
        limit.rlim_cur = former;
    }
    if (limit.rlim_cur < DESCRIPTORS_MIN) {
        tn__message(TN_LEVEL_WARNING,
                    "only %llu files and connections can be open at once: raise the limit "
                    "(ulimit -Hn, or LimitNOFILE= of the systemd unit) to %u or more",
                    (unsigned long long)limit.rlim_cur, DESCRIPTORS_MIN);
    }
}

/* While a machine boots, its network and name service may come up after this program. A full disk
 * gets room again. The members that can admit this node may start later. After any other error, an
 * operator must change something first. */
static bool may_pass(int error, uint32_t tries)
{
    return error == TN_ERROR_NO_ADDRESS || error == TN_ERROR_DISK_FULL ||
           error == TN_ERROR_NOT_MEMBER || (error == TN_ERROR_TLS && tries < TLS_TRIES_MAX);
}

static void prepare_opening(struct daemon *daemon)
{
    const struct tn__flags *flags = &daemon->read.flags;
    struct tn__node_opening *opening = &daemon->opening;
    opening->program = "tenured";
    opening->wal_dir = tn__flag_text(flags, "wal-dir");
    opening->take_over = tn__daemon_take_over;
    opening->on_wait = tn__systemd_notify_started;
    opening->implies_bootstrap = !tn__flag_switch(flags, "bootstrap");
    opening->listens_as_etcd = tn__flag_is_by_other_name(flags, "listen-peer");
    /* `etcdctl member add` prints no name of the cluster, and scripts give it only once. */
    opening->stores_name = true;
    opening->recalls_name = !tn__flag_given(flags, "cluster");
    opening->learns_name = opening->recalls_name &&
                           strcmp(tn__flag_text(flags, "initial-cluster-state"), "existing") == 0;
}

static int open_node(struct daemon *daemon)
{
    char why[1024] = "";
    char logged[1024] = "";
    uint32_t wait_s = 1;
    tn_time warn_at = tn__clock_now() + TN_LASTING_S * TN_SECOND;
    bool has_warned = false;
    for (uint32_t tries = 1;; tries++) {
        int error =
            tn__api_open(&daemon->node, &daemon->options, &daemon->opening, why, sizeof(why));
        if (error == TN_OK) {
            return TN_OK;
        }
        tn__message_keep_flags(why);
        if (!may_pass(error, tries)) {
            tn__message(TN_LEVEL_ERROR, "%s", why);
            return error;
        }
        /* Other members and the network come up by themselves. A disk or file needs an operator. */
        bool is_transient = error == TN_ERROR_NOT_MEMBER || error == TN_ERROR_NO_ADDRESS;
        bool warns = !is_transient || tn__clock_now() >= warn_at;
        if (strcmp(why, logged) != 0 || warns != has_warned) {
            tn__message(warns ? TN_LEVEL_WARNING : TN_LEVEL_INFO,
                        "not started yet, trying again: %s", why);
            has_warned = warns;
            memcpy(logged, why, sizeof(logged));
            if (error == TN_ERROR_NOT_MEMBER) {
                /* The operator starts the other members next, so `systemctl start` must end. */
                tn__systemd_notify_started(why);
            }
        }
        if (error == TN_ERROR_NOT_MEMBER) { /* it has waited while it was opened */
            continue;
        }
        tn__ports_close(
            &daemon->opening.ports); /* no answer would come, so clients must go elsewhere */
        sleep(wait_s);
        wait_s = 2 * wait_s < TRY_AGAIN_S_MAX ? 2 * wait_s : TRY_AGAIN_S_MAX;
    }
}

/* An operator who appends a table for long jobs does not expect it to elect the leader. */
static void warn_of_last_table(const struct tn_node_options *options)
{
    const struct tn_node_table *last = &options->tables[options->tables_count - 1];
    char timeout[24];
    if (strcmp(last->name, "leader") == 0 || options->data_dir == NULL) {
        return;
    }
    tn__flag_print_duration(timeout, sizeof(timeout), last->options.proposer_ns);
    tn__message(TN_LEVEL_WARNING,
                "the election timeout is %s, because the last --table is \"%s\" and not "
                "\"leader\". The key-value store accepts no write for that long after a start of "
                "all members or a failure of its leader, and each lease of keys lasts at least 1.5 "
                "times as long. To change that, stop all members and give --table leader=1s last",
                timeout, last->name);
}

static int run(struct daemon *daemon)
{
    sigset_t reload;
    sigemptyset(&reload);
    sigaddset(&reload, SIGHUP);
    pthread_sigmask(SIG_BLOCK, &reload, NULL); /* until take_signals() */
    raise_descriptor_limit();
    daemon->options.store = daemon->options.data_dir != NULL;
    char why[512];
    if (daemon->options.witness != 0) {
        report_unused_at_witness(daemon);
    } else if (daemon->options.backup_dir != NULL &&
               tn__backup_schedule_check(daemon->options.backup_dir, why, sizeof(why)) != TN_OK) {
        tn__message(TN_LEVEL_ERROR, "--backup-to: %s", why);
        return TN_CMD_FAILED; /* systemd tries again: a disk may be mounted later */
    }
    if (daemon->options.data_dir != NULL &&
        !tn__daemon_check_directory(&daemon->read.flags, daemon->options.data_dir)) {
        return TN_CMD_USAGE;
    }
    if (!tn__daemon_follow_keys(&daemon->options) || !tn__systemd_start_watchdog()) {
        return TN_CMD_FAILED;
    }
    prepare_opening(daemon);
    int status = open_node(daemon);
    tn__ports_close(&daemon->opening.ports);
    if (status != TN_OK) {
        return status == TN_ERROR_INVALID   ? TN_CMD_USAGE
               : status == TN_ERROR_REMOVED ? STATUS_REMOVED
                                            : TN_CMD_FAILED;
    }
    announce(daemon);
    warn_of_last_table(&daemon->options);
    status = TN_CMD_FAILED;
    if (want_names(daemon)) {
        (void)tn__node_watch_failure(daemon->node, on_failure, NULL); /* the node is not closed */
        if (is_started_as_etcd(&daemon->read.flags)) {
            (void)tn__api_announce(daemon->node);
        }
        tn__systemd_notify_started("");
        tn__systemd_watch(daemon->node);
        take_signals(daemon);
        tn__systemd_watch(NULL);
        status = atomic_load(&end_status);
    }
    end_at_once_by_signals();
    alarm(LEAVE_S_MAX);
    tn_node_close(daemon->node);
    if (status == TN_CMD_DONE) {
        tn__message(TN_LEVEL_INFO, "stopped");
    }
    return shown_status(status);
}

int main(int argc, char **argv)
{
    tn__standard_streams_open();
    if (argc == 2 && strcmp(argv[1], TN_REPORTER_FLAG) == 0) {
        return tn__reporter_run();
    }
    if (!tn__daemon_ensure_sound_allocator(argv)) {
        return TN_CMD_FAILED;
    }
    /* A command line of etcd may have these secrets. tenured does not use their values. */
    tn__passwords_hide_option(argv, "discovery-user", tn__passwords_hide_login);
    tn__passwords_hide_option(argv, "discovery-password", tn__passwords_hide);
    tn__passwords_hide_option(argv, "discovery-token", tn__passwords_hide);
    tn__daemon_end_on_shortage();
    tn__log_batch_enable();
    tn__memory_allow_leaving(true);
    ignore_signals();
    end_at_once_by_signals();
    tn__daemon_leave_process_one();
    struct daemon *daemon = calloc(1, sizeof(*daemon));
    if (daemon == NULL) {
        fprintf(stderr, "%stenured: out of memory\n", tn__journal_stderr(TN_LEVEL_ERROR));
        return TN_CMD_FAILED;
    }
    struct tn__flags *flags = &daemon->read.flags;
    daemon->options.listen_client = "127.0.0.1:2379";
    daemon->options.reporter = "/proc/self/exe";
    daemon->options.on_members = on_members;
    daemon->options.data = daemon;
    int status = TN_CMD_DONE;
    show_etcd_version(argc, argv);
    switch (tn__node_flags_read(&daemon->read, &tn__daemon_program, tn__flags_file_read,
                                &daemon->options, argc, argv)) {
    case TN_FLAGS_SHOWN:
        break;
    case TN_FLAGS_WRONG:
        status = tn__flags_complain(flags);
        break;
    case TN_FLAGS_GO_ON:
        if (daemon->options.cluster_key_file != NULL || daemon->options.second_key_file != NULL) {
            tn__process_forbid_core_dumps();
        }
        status = run(daemon);
    }
    tn__flags_free(flags);
    free(daemon);
    return status;
}
