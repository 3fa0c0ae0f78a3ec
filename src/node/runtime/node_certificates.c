/* The files that a node reads at its start and anew: certificates, keys, authorities and revocation
 * lists, for both ports. It reads them anew when it is asked to, and when they have changed.
 *
 * A reload reads the files on the thread of the caller, or on the thread that watches them, so that
 * a slow disk delays no renewal. The watcher's mutex is held meanwhile, so older files never
 * replace newer ones. Only the exchange of what was read happens on the loop. The files of a
 * port are taken all together or not at all. A port whose files are bad keeps what it has, and
 * the other port is reloaded all the same.
 *
 * A derived certificate is renewed by the same reload, whenever the date changes. So it also
 * follows a clock that jumps, in either direction. */
#define _GNU_SOURCE
#include "node/runtime/node_internal.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/node_base/hash.h"
#include "common/net/tls_dates.h"
#include "common/os/clock.h"

/* How often the watcher looks at the files. A certificate and its key are replaced one after the
 * other, so changed files are read when they are the same at two looks. */
#define LOOK_NS (500 * TN_MILLISECOND)

/* The watcher checks the dates of the certificates in use at every so many polls. */
#define POLLS_PER_DATE_CHECK 10U

#define DAY_S 86400

/* One port and its files. */
struct port {
    const char *clients; /* the clients of that port, for messages */
    const struct tn__node_tls_files *files;
    struct tn__tls_context **context;
    struct tn__node_stamps *stamps;
    struct tn__tls_derived derived; /* without the time */
};

static void ports_of(struct tn_node *node, struct port ports[2])
{
    const struct tn__tls_derived derived = {.stage = node->config.derived_tls,
                                            .keys = &node->derived.keys,
                                            .name = node->config.name,
                                            .hosts = node->derived.hosts};
    ports[0] = (struct port){"members", &node->config.peer_tls, &node->peer_tls, &node->peer_stamps,
                             derived};
    ports[1] = (struct port){"clients", &node->config.client_tls, &node->client_tls,
                             &node->client_stamps, derived};
    ports[1].derived.serves_clients = true;
    /* A witness has no users, so it can't check a password. */
    ports[1].derived.certificate_optional =
        node->config.client_certificate_optional && !node->config.is_witness;
}

static bool derives(const struct port *port)
{
    return port->derived.stage != TN_DERIVED_TLS_OFF;
}

static bool has_tls(const struct port *port)
{
    return port->files->used || derives(port);
}

static struct tn__tls_files names_of(const struct port *port)
{
    const struct tn__node_tls_files *files = port->files;
    struct tn__tls_derived derived = port->derived;
    derived.now_s = (int64_t)tn__clock_calendar();
    return (struct tn__tls_files){
        .ca_file = files->ca_file[0] != '\0' ? files->ca_file : NULL,
        .certificate_file = files->used ? files->certificate_file : NULL,
        .key_file = files->used ? files->key_file : NULL,
        .crl_file = files->crl_file[0] != '\0' ? files->crl_file : NULL,
        .cipher_suites = files->cipher_suites,
        .version_min = files->version_min,
        .version_max = files->version_max,
        .derived = derived,
    };
}

/* A number that changes when one of the port's files is written, replaced, or linked elsewhere,
 * and when its derived certificate is due. */
static uint64_t stamp_of(const struct port *port)
{
    const struct tn__node_tls_files *files = port->files;
    const char *paths[] = {files->ca_file, files->certificate_file, files->key_file,
                           files->crl_file};
    uint64_t stamp = derives(port) ? tn__clock_calendar() / DAY_S + 1 : 0;
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
        struct stat status;
        if (paths[i][0] != '\0' && stat(paths[i], &status) == 0) {
            const uint64_t facts[] = {status.st_dev, status.st_ino, (uint64_t)status.st_size,
                                      (uint64_t)status.st_ctim.tv_sec,
                                      (uint64_t)status.st_ctim.tv_nsec};
            stamp = tn__hash(stamp, facts, sizeof(facts));
        }
    }
    return stamp;
}

/* Make the data directory and the folders in it that `file` lies in. */
static void make_folders(const char *data_dir, const char *file)
{
    char path[sizeof(((struct tn__node_tls_files *)NULL)->key_file)];
    for (const char *end = file + strlen(data_dir); end != NULL; end = strchr(end + 1, '/')) {
        snprintf(path, sizeof(path), "%.*s", (int)(end - file), file);
        (void)mkdir(path, 0700); /* else writing the file reports the cause */
    }
}

/* Sign a certificate, unless the one of a former start is still good. */
static int have_own_certificate(const struct tn__node_config *config, const struct port *port,
                                char *why, size_t why_size)
{
    struct tn__tls_files names = names_of(port);
    const struct tn__tls_files own = {.certificate_file = names.certificate_file,
                                      .key_file = names.key_file};
    struct tn__tls_context *context;
    bool is_good =
        tn__tls_context_open(&context, &own, NULL, 0) == 0 && tn__tls_context_left_s(context) > 0;
    tn__tls_context_close(context);
    if (is_good) {
        return 0;
    }
    char addresses[4096];
    snprintf(addresses, sizeof(addresses), "%s,%s,%s", config->listen_client, config->client_urls,
             config->members[config->self].addresses);
    make_folders(config->data_dir, names.key_file);
    return tn__tls_sign_own(&own, addresses, port->files->self_signed_years, why, why_size);
}

int tn__node_certificates_open(struct tn_node *node, char *why, size_t why_size)
{
    struct port ports[2];
    ports_of(node, ports);
    int error = derives(&ports[0])
                    ? tn__node_derived_open(&node->derived, &node->config, why, why_size)
                    : 0;
    for (uint32_t i = 0; i < 2 && error == 0; i++) {
        if (ports[i].files->self_signed_years != 0) {
            error = have_own_certificate(&node->config, &ports[i], why, why_size);
        }
        if (error == 0 && has_tls(&ports[i])) {
            struct tn__tls_files names = names_of(&ports[i]);
            ports[i].stamps->used = stamp_of(&ports[i]);
            error = tn__tls_context_open(ports[i].context, &names, why, why_size);
        }
    }
    if (node->client_tls != NULL) {
        tn__tls_context_serve_clients(node->client_tls);
    }
    return error;
}

void tn__node_certificates_close(struct tn_node *node)
{
    tn__worker_stop(&node->file_watcher);
    tn__tls_context_close(node->peer_tls);
    tn__tls_context_close(node->client_tls);
    tn__derived_keys_forget(&node->derived.keys);
}

/* Log a warning about the files, unless it is the last one again. It names the days that a
 * certificate has left, so it is repeated daily. Under the watcher's mutex, once it runs. */
static void remark(const struct tn_node *node, const struct port *port,
                   const struct tn__tls_context *context)
{
    char text[900];
    struct tn__tls_files names = names_of(port);
    bool has_text = tn__tls_context_remark(context, &names, text, sizeof(text));
    uint64_t hash = has_text ? tn__hash(0, text, strlen(text)) : 0;
    if (has_text && hash != port->stamps->remarked) {
        tn__node_log(node, TN_LEVEL_WARNING, "TLS for %s: %s", port->clients, text);
    }
    port->stamps->remarked = hash;
}

void tn__node_files_remark(struct tn_node *node)
{
    struct port ports[2];
    ports_of(node, ports);
    for (uint32_t i = 0; i < 2; i++) {
        if (ports[i].files->used) {
            remark(node, &ports[i], *ports[i].context);
        }
    }
    const char *path = node->config.data_dir;
    struct stat status;
    /* The group 0 is root's own. The container image lets it write to a new volume. */
    if (path[0] != '\0' && stat(path, &status) == 0 &&
        (status.st_mode & (S_IRWXO | (status.st_gid != 0 ? S_IWGRP : 0))) != 0) {
        tn__node_log(node, TN_LEVEL_WARNING,
                     "data directory %s: other users of this machine have access to it. Give it "
                     "the mode 700",
                     path);
    }
}

/* ---- Reload ----------------------------------------------------------------------------- */

struct exchange {
    struct tn__tls_context *context;
    struct tn__tls_context *fresh;
};

static int exchange_on_loop(struct tn_node *node, void *argument)
{
    (void)node;
    struct exchange *exchange = argument;
    tn__tls_context_replace(exchange->context, exchange->fresh);
    return 0;
}

/* Under the watcher's mutex. */
static int reload(struct tn_node *node, const struct port *port, char *why, size_t why_size)
{
    uint64_t stamp = stamp_of(port); /* first, so that a later change causes another reload */
    struct tn__tls_files names = names_of(port);
    struct exchange exchange = {.context = *port->context};
    int error = tn__tls_context_open(&exchange.fresh, &names, why, why_size);
    if (error != 0 && stamp != port->stamps->refused) {
        port->stamps->refused = stamp;
        tn__node_log(node, TN_LEVEL_ERROR,
                     "TLS for %s is not reloaded, and the old files stay in use: %s", port->clients,
                     why);
    }
    if (error != 0) {
        return error;
    }
    port->stamps->remarked = 0; /* each reload repeats its warning */
    remark(node, port, exchange.fresh);
    error = tn__node_call(node, exchange_on_loop, &exchange, true);
    if (error != 0) {
        tn__tls_context_close(exchange.fresh);
        tn__node_why(why, why_size, tn_strerror(error));
        return error;
    }
    port->stamps->used = stamp;
    if (port->files->used) {
        tn__node_log(node, TN_LEVEL_INFO, "TLS for %s is reloaded: new connections use %s",
                     port->clients, names.certificate_file);
    }
    return 0;
}

/* Files that were refused are tried again at each look, as the cause may pass. */
static void look_at_files(struct tn_node *node, const struct port *port)
{
    char why[TN_WHY_BYTES_MAX + 1];
    uint64_t stamp = stamp_of(port);
    if (stamp != port->stamps->used && stamp == port->stamps->seen) {
        (void)reload(node, port, why, sizeof(why)); /* it logs a failure */
    }
    port->stamps->seen = stamp;
}

static void *watch_files(void *argument)
{
    tn__thread_name("tn-certificates");
    struct tn_node *node = argument;
    struct tn__worker *watcher = &node->file_watcher;
    struct port ports[2];
    ports_of(node, ports);
    tn__node_serve(node);
    pthread_mutex_lock(&watcher->mutex);
    for (uint64_t polls = 1; !watcher->stop; polls++) {
        for (uint32_t i = 0; i < 2; i++) {
            if (has_tls(&ports[i])) {
                look_at_files(node, &ports[i]);
            }
            if (ports[i].files->used && polls % POLLS_PER_DATE_CHECK == 0) {
                remark(node, &ports[i], *ports[i].context);
            }
        }
        tn__worker_sleep(watcher, tn__clock_awake() + LOOK_NS);
    }
    pthread_mutex_unlock(&watcher->mutex);
    return NULL;
}

int tn__node_certificates_watch(struct tn_node *node, char *why, size_t why_size)
{
    struct port ports[2];
    ports_of(node, ports);
    if (derives(&ports[1])) { /* clients check the member's address, which is final only now */
        tn__node_derived_list_hosts(&node->derived, &node->config);
        struct tn__tls_files names = names_of(&ports[1]);
        struct tn__tls_context *fresh;
        int error = tn__tls_context_open(&fresh, &names, why, why_size);
        if (error != 0) {
            return error;
        }
        tn__tls_context_replace(node->client_tls, fresh);
    }
    return has_tls(&ports[0]) || has_tls(&ports[1])
               ? tn__worker_start(&node->file_watcher, watch_files, node)
               : 0;
}

static int reload_permissions(struct tn_node *node, char *why, size_t why_size)
{
    const char *file = node->front.context != NULL ? node->config.permissions_file : "";
    int error = file[0] != '\0' ? node->front.reload(node, why, why_size) : 0;
    if (error != 0) {
        tn__node_log(node, TN_LEVEL_ERROR,
                     "the permissions are not reloaded and stay as they were: %s", why);
    } else if (file[0] != '\0') {
        tn__node_log(node, TN_LEVEL_INFO, "the permissions are reloaded from %s", file);
    }
    return error;
}

int tn_node_reload(struct tn_node *node, char *why, size_t why_size)
{
    tn__node_why(why, why_size, "");
    if (tn__node_is_served_here(node)) {
        return TN_ERROR_WRONG_THREAD;
    }
    if (node->front.reopen != NULL) {
        node->front.reopen(node->front.context);
    }
    struct port ports[2];
    ports_of(node, ports);
    int first = 0;
    for (uint32_t i = 0; i < 3; i++) {
        char reason[TN_WHY_BYTES_MAX + 1] = "";
        int error = 0;
        if (i == 2) {
            error = reload_permissions(node, reason, sizeof(reason));
        } else if (ports[i].files->used) {
            pthread_mutex_lock(&node->file_watcher.mutex);
            ports[i].stamps->refused = 0; /* each request gets its message */
            error = reload(node, &ports[i], reason, sizeof(reason));
            pthread_mutex_unlock(&node->file_watcher.mutex);
        }
        if (error != 0 && first == 0) {
            first = error;
            tn__node_why(why, why_size, reason);
        }
    }
    return first;
}
