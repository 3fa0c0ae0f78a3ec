/* See node_start.h.
 *
 * The wait for admission reads the program's `stop_flag`, because a signal handler has no node to
 * stop yet. tn_node_open() does not return the node's pointer earlier, because other threads may
 * take that as the sign that they can use the node. Nor does tn_node_stop(NULL) end each opening,
 * because one part of a program would then cancel another part's node. */
#define _GNU_SOURCE
#include "node/runtime/node_start.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "node/runtime/cluster_name.h"
#include "node/runtime/node_lobby.h"
#include "common/os/clock.h"
#include "common/os/entropy.h"
#include "common/node_os/file_posix.h"
#include "common/node_os/memory.h"
#include "node/start/start.h"

struct host {
    struct tn__startup_listener startup;
    struct tn_node *node;
    const struct tn_node_options *options;
    struct tn__node_opening *opening;
    struct tn__start start;
    struct tn__start_settings settings;
    struct tn__peers_member members[TN_MEMBERS_MAX]; /* the peers to contact, and then this node */
};

bool tn__node_stop_flag_is_set(const struct tn_node_options *options)
{
    return options->stop_flag != NULL && __atomic_load_n(options->stop_flag, __ATOMIC_SEQ_CST) != 0;
}

static void log_text(void *context, enum tn_level level, const char *text)
{
    const struct host *host = context;
    tn__node_log(host->node, level, "%s", text);
}

/* ---- CONFIGURE ------------------------------------------------------------------------------- */

static int apply_options(const struct host *host, const struct tn_node_options *options,
                         struct tn__text *why)
{
    char reason[1024] = "";
    int error =
        tn__node_configure(host->node, options, &host->opening->ports, reason, sizeof(reason));
    tn__text_add(why, "%s", error != TN_OK ? reason : "");
    return error;
}

static void drop_members(struct tn_node_options *options)
{
    options->bootstrap = 0;
    options->members_count = 0;
    options->join_count = 0;
}

static void add_target(struct tn__start_settings *settings, const struct tn__peers_member *member)
{
    if (settings->targets_count + 1 < TN_MEMBERS_MAX) { /* the last member index is for this node */
        struct tn__start_target *target = &settings->targets[settings->targets_count++];
        memcpy(target->name, member->name, sizeof(target->name));
        memcpy(target->addresses, member->addresses, sizeof(target->addresses));
    }
}

static void fill_settings(const struct tn_node *node, const struct tn__node_opening *opening,
                          const char *guess, struct tn__start_settings *settings)
{
    const struct tn__node_config *config = &node->config;
    memset(settings, 0, sizeof(*settings));
    tn__node_greeting_hello(node, &settings->hello);
    memcpy(settings->addresses, config->peer_address, sizeof(settings->addresses));
    /* A single node without a peer port can never get other members, so it bootstraps at once. */
    settings->founds =
        config->bootstrap ||
        (config->members_count == 1 && config->join_count == 0 && config->listen_peer[0] == '\0');
    settings->founds_by_default =
        settings->founds && opening->implies_bootstrap && guess[0] != '\0';
    snprintf(settings->guess, sizeof(settings->guess), "%s", guess);
    if (opening->stores_name && strcmp(config->cluster, TN_CLUSTER_NAME_DEFAULT) != 0) {
        memcpy(settings->cluster, config->cluster, sizeof(settings->cluster));
    }
    settings->follows = config->follows;
    for (uint32_t i = 0; i < config->join_count; i++) {
        add_target(settings, &config->join[i]);
    }
    for (uint32_t i = 0; i < config->listed_count; i++) {
        if (i != config->self) {
            add_target(settings, &config->listed[i]);
        }
    }
}

/* Apply the options, with the stored peer address if a guess must not replace it. `guess` gets the
 * guessed address, or stays empty. */
static int apply_with_stored_address(const struct host *host, struct tn_node_options *options,
                                     char guess[TN_ADDRESS_BYTES_MAX + 1], struct tn__text *why)
{
    struct tn__node_config *config = &host->node->config;
    const char *kept = NULL;
    /* apply_options() reports wrong options. */
    if (tn__node_config_take(config, options, NULL, 0) == TN_OK &&
        (config->peer_address_origin == TN_ADDRESS_OF_HOST_NAME ||
         (config->peer_address_origin == TN_ADDRESS_OF_LISTENER &&
          host->opening->listens_as_etcd))) {
        memcpy(guess, config->peer_address, sizeof(config->peer_address));
        kept = tn__start_kept_address(&host->start);
    }
    if (kept == NULL) {
        return apply_options(host, options, why);
    }
    /* The node's certificates must name that address. But the node does not ask the cluster for it:
     * an operator may have set another one meanwhile. */
    options->advertise_peer = kept;
    int error = apply_options(host, options, why);
    config->peer_address[0] = '\0';
    return error;
}

/* `bootstrap` may stay in the options of a member that has data. If such a member has lost its
 * directory, it must not found a second cluster beside the one that `join` names. */
static int check_bootstrap(const struct host *host, struct tn__text *why)
{
    const struct tn__node_config *config = &host->node->config;
    if (!config->bootstrap || config->join_count == 0 || host->start.directory.has_node_file) {
        return TN_OK;
    }
    tn__text_add(why,
                 "data directory %.200s is empty, so --bootstrap would found a new cluster in "
                 "place of the one that --join names. Leave out --bootstrap. If there is no "
                 "cluster yet, also run tenure init at one member",
                 config->data_dir);
    return TN_ERROR_INVALID;
}

static int configure(struct host *host, struct tn__text *why)
{
    const struct tn__start *start = &host->start;
    const struct tn__fence *fence = &start->fence;
    struct tn_node_options options = *host->options;
    struct tn_node_member members[TN_MEMBERS_MAX];
    const char *join[TN_MEMBERS_MAX];
    if (start->follows_fence) {
        drop_members(&options);
        options.members = members;
        options.join = join;
    }
    for (uint32_t i = 0; i < fence->count; i++) {
        const char *addresses = fence->addresses[i];
        bool is_self = strcmp(fence->names[i], start->options.name) == 0;
        if (start->lists_fence) {
            members[options.members_count++] =
                (struct tn_node_member){.name = fence->names[i], .peer_address = addresses};
        } else if (!is_self) {
            join[options.join_count++] = addresses;
        }
        if (is_self) {
            options.advertise_peer = addresses;
            options.listen_peer = options.listen_peer != NULL ? options.listen_peer : addresses;
        }
    }
    if (start->cluster[0] != '\0') {
        memcpy(host->opening->cluster, start->cluster, sizeof(start->cluster));
        options.cluster = start->cluster;
    }
    char guess[TN_ADDRESS_BYTES_MAX + 1] = "";
    int error = apply_with_stored_address(host, &options, guess, why);
    error = error == TN_OK ? check_bootstrap(host, why) : error;
    if (error == TN_OK) {
        /* Restart the join timeout. The node may have just learned the cluster's name from its
         * peers, and then asks to join again with that name. */
        host->startup.waited_ms = 0;
        fill_settings(host->node, host->opening, guess, &host->settings);
        tn__start_configured(&host->start, &host->settings);
    }
    return error;
}

/* ---- TAKE_OVER ------------------------------------------------------------------------------- */

static int take_over(struct host *host, struct tn__text *why)
{
    struct tn_node_options options = *host->options;
    drop_members(&options);
    int error = apply_options(host, &options, why);
    if (error == TN_OK) {
        error = host->opening->take_over(host->opening, host->node, host->options, why);
    }
    if (error == TN_OK) {
        tn__start_taken_over(&host->start);
    }
    return error;
}

/* ---- ASK and OFFER: handshakes with the configured peers ------------------------------------- */

static void on_hello(void *owner, const struct tn__hello_arrival *arrival,
                     struct tn__hello_answer *answer)
{
    struct host *host = owner;
    tn__start_hello(&host->start, arrival, answer);
}

static void read_reply(const struct tn__peers *peers, uint32_t target, struct tn__start *start)
{
    struct tn_node_member_status status;
    tn__peers_status(peers, target, &status);
    if (status.why[0] == '\0') {
        return; /* no reply: this node closed the connection, or has not dialled yet */
    }
    struct tn__start_reply reply = {.error = status.error,
                                    .cause = tn__peers_refusal_cause(peers, target)};
    reply.kind = status.state == TN_MEMBER_REFUSED      ? TN_REPLY_REFUSED
                 : tn__peers_was_reached(peers, target) ? TN_REPLY_BROKEN
                                                        : TN_REPLY_UNREACHABLE;
    snprintf(reply.why, sizeof(reply.why), "%s", status.why);
    snprintf(reply.cluster, sizeof(reply.cluster), "%s", tn__peers_offered_name(peers, target));
    tn__start_reply(start, target, &reply);
}

static bool on_turn(void *owner, struct tn__text *waits_for)
{
    struct host *host = owner;
    struct tn__start *start = &host->start;
    for (uint32_t i = 0; i < start->settings.targets_count; i++) {
        read_reply(host->startup.peers, i, start);
    }
    tn__start_explain(start, waits_for);
    return tn__start_poll(start) || tn__node_stop_flag_is_set(host->options);
}

/* Contact the peers and answer clients, until `is_over` returns true or the time has passed. */
static int run_listener(struct host *host, bool (*is_over)(void *, struct tn__text *),
                        struct tn__text *why)
{
    const struct tn__node_config *config = &host->node->config;
    struct tn__start *start = &host->start;
    uint32_t self = start->settings.targets_count;
    for (uint32_t i = 0; i < self; i++) {
        int error =
            tn__peers_member_set(&host->members[i], start->settings.targets[i].addresses, NULL, 0);
        tn_assert(error == TN_OK); /* option validation has already checked the address */
        memcpy(host->members[i].name, start->hello.members.names[i], sizeof(host->members[i].name));
    }
    host->members[self] = config->members[config->self];
    const char *listens =
        config->listen_peer[0] != '\0' ? config->listen_peer : host->members[self].addresses;
    const struct tn__startup_wait wait = {
        .events = {.on_hello = on_hello},
        .hello = &start->hello,
        .members = host->members,
        .self = self,
        /* This node comes after its peers in `members`, so its index `self` is also the number of
         * peers. A node without peers expects no connection during startup, and does not listen. */
        .listens = self > 0 ? listens : NULL,
        .on_turn = is_over,
        .ms_max = self > 0 ? TN_START_ASK_MS : TN_START_ALONE_MS,
    };
    tn__start_begin_round(start);
    int error = tn__startup_open(&host->startup, host->node);
    if (error == TN_OK) {
        error = tn__startup_wait(&host->startup, &wait, why);
        tn__startup_close(&host->startup);
    }
    if (error == TN_OK && tn__node_stop_flag_is_set(host->options)) {
        tn__text_add(why, "the node was stopped while it waited to become a member");
        return TN_ERROR_CLOSED;
    }
    return error;
}

static int ask(struct host *host, struct tn__text *why)
{
    int error = run_listener(host, on_turn, why);
    return error == TN_OK ? tn__start_end_round(&host->start, why) : error;
}

/* ---- OPEN, while another process may restore a backup into the directory --------------------- */

static bool explain_restore(void *owner, struct tn__text *waits_for)
{
    const struct host *host = owner;
    tn__text_add(waits_for, "a backup is being restored into data directory %s",
                 host->options->data_dir);
    return tn__node_stop_flag_is_set(host->options);
}

/* End this attempt after a wait, in which the client port answers probes. The node contacts no
 * peer, since it can report neither an empty directory nor a restored one. */
static int wait_for_restore(struct host *host, struct tn__text *why)
{
    struct tn__start *start = &host->start;
    start->settings.targets_count = 0;
    tn__start_begin_asking(start, start->options.entropy.disk_id);
    int error = run_listener(host, explain_restore, why);
    if (error != TN_OK) {
        return error;
    }
    (void)explain_restore(host, why);
    return TN_ERROR_NOT_MEMBER;
}

/* A restore holds a lock on the directory (node/backup/restore.c). */
static bool has_restore_lock(const char *path)
{
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0) {
        return false;
    }
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    bool is_locked = fcntl(directory, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
    close(directory);
    return is_locked;
}

/* Is a restore running, or has one ended since INSPECT? In the second case, the node's settings
 * and its peers' answers are those for an empty directory. */
static bool meets_restore(const struct tn__start *start)
{
    bool is_locked = has_restore_lock(start->options.path);
    struct tn__directory now;
    if (tn__directory_inspect(&now, &start->options.files, start->options.path) != TN_OK) {
        return false; /* tn__start_open() reports the error */
    }
    if (is_locked && (now.has_prepared || !now.has_node_file)) {
        return true;
    }
    return !start->directory.is_readable && now.is_readable &&
           tn__is_restored(&now.record.restored);
}

/* The node file refuses another cluster, but knows only the hashes of the two names. */
static int open_node_file(struct host *host, struct tn__text *why)
{
    const struct tn__node_config *config = &host->node->config;
    const struct tn__directory *found = &host->start.directory;
    int error = tn__start_open(&host->start, &host->node->file_writer.node_file, why);
    if (error == TN_ERROR_NOT_EMPTY && found->is_readable &&
        memcmp(found->record.cluster_id, config->cluster_id, sizeof(config->cluster_id)) != 0) {
        const struct tn__cluster_name stored =
            tn__cluster_name_stored(found->record.cluster_id, host->start.options.path);
        tn__text_add(why, ". This start is for cluster \"%s\"", config->cluster);
        if (stored.text[0] != '\0') {
            tn__text_add(why, ", and the directory is of cluster \"%s\"", stored.text);
        }
    }
    return error;
}

/* ---- The whole start ------------------------------------------------------------------------- */

static int carry_out(struct host *host, struct tn__text *why)
{
    switch (host->start.state) {
    case TN_START_INSPECT:
        return tn__start_inspect(&host->start, why);
    case TN_START_TAKE_OVER:
        return take_over(host, why);
    case TN_START_CONFIGURE:
        return configure(host, why);
    case TN_START_OPEN:
        return meets_restore(&host->start) ? wait_for_restore(host, why)
                                           : open_node_file(host, why);
    default:
        return ask(host, why);
    }
}

static int start_with_directory(struct host *host, struct tn__text *why)
{
    struct tn__start_options options = {
        .files = tn__file_posix(),
        .memory = &tn__memory_heap,
        .path = host->options->data_dir,
        .name = host->options->name != NULL ? host->options->name : "default",
        .wal_dir = host->opening->wal_dir,
        .takes_over = host->opening->take_over != NULL,
        .is_witness = host->options->witness != 0,
        .recalls_name = host->opening->recalls_name,
        .learns_name = host->opening->learns_name,
        .learned_name = host->opening->cluster,
        .date_ns = tn__clock_date(),
        .context = host,
        .log = log_text,
        .digest = tn__node_config_digest,
    };
    int error = tn__entropy_draw(&options.entropy, sizeof(options.entropy));
    if (error != TN_OK) {
        tn__text_add(why, "the operating system gives no randomness");
    }
    /* INSPECT logs before CONFIGURE has applied the options. */
    host->node->config.on_log = host->options->on_log;
    host->node->config.data = host->options->data;
    tn__file_posix_restrict_empty(options.path);
    tn__start_init(&host->start, &options);
    while (error == TN_OK && host->start.state != TN_START_DONE) {
        error = carry_out(host, why);
    }
    if (error == TN_OK && realpath(options.path, host->node->data_path) == NULL) {
        snprintf(host->node->data_path, sizeof(host->node->data_path), "%s", options.path);
    }
    if (error == TN_OK) {
        tn__node_file_writer_begin(host->node);
    }
    return error;
}

static int start_diskless(const struct host *host, struct tn__text *why)
{
    uint64_t random = 0;
    int error = apply_options(host, host->options, why);
    if (error == TN_OK) {
        error = tn__entropy_draw(&random, sizeof(random));
        if (error != TN_OK) {
            tn__text_add(why, "the operating system gives no randomness");
        }
    }
    host->node->config.lease.restart_word = tn__node_file_diskless_restart_word(random);
    return error;
}

int tn__node_start(struct tn_node *node, const struct tn_node_options *options,
                   struct tn__node_opening *opening, char *why, size_t why_size)
{
    char reason[1024];
    struct tn__text text;
    struct host *host = calloc(1, sizeof(*host));
    if (host == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    host->node = node;
    host->options = options;
    host->opening = opening;
    node->program = opening->program != NULL ? opening->program : "libtenure";
    tn__text_init(&text, reason, sizeof(reason));
    atomic_store(&node->level, TN_FEATURE_LEVEL_FLOOR);
    bool has_directory = options->data_dir != NULL && options->diskless == 0;
    int error = has_directory ? start_with_directory(host, &text) : start_diskless(host, &text);
    tn__node_why(why, why_size, reason);
    free(host);
    return error;
}
