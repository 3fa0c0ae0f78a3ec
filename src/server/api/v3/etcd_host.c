/* Creating, opening and freeing a node's key-value store: see etcd_host.h. */
#define _GNU_SOURCE
#include "server/api/v3/etcd_host.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "server/api/port/api_audit.h"
#include "common/os/clock.h"
#include "common/node_os/completion.h"
#include "common/node_os/file_posix.h"
#include "common/node_os/memory.h"
#include "paxos/disk/ages_file.h"
#include "paxos/disk/checkpoint.h"

/* An empty marker file in a data directory from which `tenure recover` has made a one-member
 * cluster. Its store may lack writes that clients have seen, so the next opening of the store
 * raises the revision by TN_KV_RAISE. */
#define RECOVERED TN_NODE_FILE_RECOVERED

/* ---- Callbacks of the state machine ---------------------------------------------------------- */

static tn_time now(void *)
{
    return tn__clock_now();
}

/* A mutex is not fair: a thread that unlocks it and relocks it at once starves the others. So a
 * thread holds a second mutex, `gate`, while it waits for `mutex`. A thread that relocks through
 * this function blocks at `gate`, and so the waiting thread gets `mutex` first. */
static void lock_in_turn(void *context)
{
    struct tn__etcd_store *store = context;
    pthread_mutex_lock(&store->gate);
    pthread_mutex_lock(&store->mutex);
    pthread_mutex_unlock(&store->gate);
}

void tn__etcd_store_hold(void *context)
{
    if (pthread_mutex_trylock(&((struct tn__etcd_store *)context)->mutex) != 0) {
        lock_in_turn(context);
    }
}

static void unlock(void *context)
{
    pthread_mutex_unlock(&((struct tn__etcd_store *)context)->mutex);
}

/* Notify the event loop that the store has changed. The loop sets `is_watched`, then reads the
 * store. The applier thread writes to the store, then reads `is_watched`. So the loop either sees
 * the write or is notified. `is_told` prevents duplicate notifications. The loop clears it before
 * reading the store, so that a later write causes a new notification. */
static void on_changed(void *context)
{
    struct tn__etcd_store *store = context;
    tn__auth_state_changed(store);
    if (atomic_load(&store->is_watched) && !atomic_exchange(&store->is_told, true)) {
        (void)tn__node_errand(store->node, &store->changed); /* fails if the node stopped */
    }
}

static void on_stepped(void *context)
{
    struct tn__etcd_store *store = context;
    atomic_fetch_add_explicit(&store->steps, 1, memory_order_relaxed);
    /* `group`, the store's replicated log, is NULL while the store is being loaded at its
     * opening. */
    if (store->group != NULL) {
        tn__node_group_stepped(store->group);
    }
}

static void on_leader(struct tn_group *, const struct tn_leader_change *change, void *data)
{
    struct tn__etcd_store *store = data;
    atomic_fetch_add(&store->leaders_count, change->is_made != 0 ? 1 : 0);
    if (change->is_made != 0 && !atomic_exchange(&store->is_led_told, true)) {
        (void)tn__node_errand(store->node, &store->led); /* fails if the node stopped */
    }
}

/* ---- On the event loop ----------------------------------------------------------------------- */

static void tell_change(struct tn__errand *errand)
{
    struct tn__etcd_store *store =
        (void *)((uint8_t *)errand - offsetof(struct tn__etcd_store, changed));
    atomic_store(&store->is_told, false);
    tn__service_changed(&store->service, tn__clock_now());
}

static void tell_open(struct tn__errand *errand)
{
    struct tn__etcd_store *store =
        (void *)((uint8_t *)errand - offsetof(struct tn__etcd_store, opened));
    tn__hints_announce_store_to_all(store->api);
    tn__service_opened(&store->service, tn__clock_now());
}

void tn__etcd_store_report_open(struct tn__etcd_store *store)
{
    /* Leader changes counted so far were only replayed from the log, so count from zero. */
    atomic_store(&store->leaders_count, 0);
    store->backups.cluster = tn__backup_cluster_tag(store->node);
    tn__node_opener_add(store->node, &store->finishing);
    tn__node_members_publish(store->node);
    tn__auth_state_publish(store);
}

static void tell_leader(struct tn__errand *errand)
{
    struct tn__etcd_store *store =
        (void *)((uint8_t *)errand - offsetof(struct tn__etcd_store, led));
    atomic_store(&store->is_led_told, false);
    tn__service_led(&store->service, tn__clock_now());
}

static void tell_awaited(struct tn__errand *errand)
{
    struct tn__etcd_store *store =
        (void *)((uint8_t *)errand - offsetof(struct tn__etcd_store, awaited));
    store->is_awaited_told = false;
    tn__node_group_await(store->node, TN_STORE_GROUP, atomic_load(&store->is_watched));
}

/* ---- On the thread of scheduled backups ------------------------------------------------------ */

struct latest_read {
    struct tn__completion ended;
    int error;
};

static void end_latest_read(void *data, const struct tn_read_result *result)
{
    struct latest_read *read = data;
    read->error = result->error;
    tn__completion_signal(&read->ended);
}

/* The read asks for no read lease, which would make writes wait for this member. */
static int await_latest(struct tn_group *group)
{
    struct latest_read read;
    tn__completion_init(&read.ended);
    int error = tn__node_group_read(group, 0, true, end_latest_read, &read, NULL);
    if (error != TN_OK) {
        return error;
    }
    tn__completion_wait(&read.ended);
    return read.error;
}

/* ---- On the thread that opens groups --------------------------------------------------------- */

static int open_group(struct tn__etcd_store *store)
{
    struct tn_state_machine machine;
    tn__kv_machine(store->kv, &machine);
    const struct tn__node_config *config = tn__node_config_of(store->node);
    const struct tn_group_options options = {.id = TN_STORE_GROUP,
                                             .priority = config->store_leader_priority,
                                             .machines = &machine,
                                             .machines_count = 1,
                                             .on_leader = on_leader,
                                             .data = store};
    char why[TN_WHY_BYTES_MAX + 1];
    int error = tn__node_group_open(store->node, &options, tn__kv_is_brief, &store->group, why,
                                    sizeof(why));
    if (error != 0 && error != TN_ERROR_CLOSED) {
        tn__node_log(store->node, TN_LEVEL_ERROR,
                     "the key-value store can't be opened: %s. This node tries it again every 5 s",
                     why);
    }
    return error;
}

/* Open the store's replicated log, on a background thread. False: that failed, and the thread calls
 * this function again later. */
static bool try_to_open(void *context)
{
    struct tn__etcd_store *store = context;
    store->was_recovered = faccessat(store->directory, RECOVERED, F_OK, 0) == 0;
    if (!store->was_recovered && errno != ENOENT) {
        tn__node_log(store->node, TN_LEVEL_ERROR,
                     "the key-value store can't be opened: the data directory can't be read (%s). "
                     "This node tries it again every 5 s",
                     tn_strerror(tn__file_posix_error(errno)));
        return false;
    }
    if (open_group(store) != 0) {
        return false;
    }
    tn__etcd_retention_start(&store->retention, store->node, store->directory);
    (void)tn__node_errand(store->node, &store->opened); /* fails if the node stopped */
    return true;
}

/* Last step of opening the store: start scheduled backups, and remove the marker file that
 * `tenure recover` may have left. That file requests a single jump of the store's revision, which
 * is done by this point. */
static bool end_opening(void *context)
{
    struct tn__etcd_store *store = context;
    if (store->was_recovered && unlinkat(store->directory, RECOVERED, 0) != 0) {
        tn__node_log(store->node, TN_LEVEL_ERROR,
                     "the file '" RECOVERED "' in the data directory can't be removed (%s). Remove "
                     "it, or the next start raises the store's revision again",
                     tn_strerror(tn__file_posix_error(errno)));
    }
    store->backups.on_written = tn__api_audit_backup;
    store->backups.context = store->api;
    store->backups.group = store->group;
    store->backups.await_latest = await_latest;
    tn__backup_schedule_start(&store->backups, store->node, store->kv, &store->host);
    return true;
}

void tn__etcd_store_want(struct tn__etcd_store *store)
{
    if (!atomic_load(&store->is_wanted) && !atomic_exchange(&store->is_wanted, true)) {
        tn__node_opener_add(store->node, &store->opening);
    }
}

/* ---- Creation and teardown ------------------------------------------------------------------- */

/* Return true if the data directory might contain data of the store: a WAL, which can hold commands
 * for the store, or a checkpoint. `tenure restore` leaves only a checkpoint, without a WAL. */
static bool has_data(const struct tn__node_file *node_file)
{
    char name[TN_CHECKPOINT_NAME_BYTES];
    tn__checkpoint_name(name, TN_STORE_GROUP, "");
    return node_file->record.log_segment != 0 ||
           faccessat((int)node_file->directory, name, F_OK, 0) == 0 || errno != ENOENT;
}

static void warn_of_ages(const struct tn__etcd_store *store, const char *action, int error)
{
    if (error != TN_OK) {
        tn__node_log(store->node, TN_LEVEL_WARNING,
                     "the file '" TN_AGES_FILE "' in the data directory can't be %s (%s). "
                     "Leases of keys may get their whole TTL again. If this recurs, check the disk",
                     action, tn_strerror(error));
    }
}

static void resume_ages(struct tn__etcd_store *store)
{
    struct tn__buffer ages = {0};
    warn_of_ages(store, "used",
                 tn__ages_file_take(&ages, &tn__node_memory, tn__node_file_of(store->node)));
    tn__service_resume_ages(&store->service, ages);
}

struct tn__etcd_store *tn__etcd_store_new(struct tn__api *api)
{
    struct tn_node *node = api->node;
    struct tn__etcd_store *store = calloc(1, sizeof(*store));
    if (store == NULL) {
        return NULL;
    }
    store->directory = fcntl((int)tn__node_file_of(node)->directory, F_DUPFD_CLOEXEC, 0);
    if (store->directory < 0) {
        free(store);
        return NULL;
    }
    const struct tn_lease_options *lease = &tn__node_config_of(node)->lease;
    tn_time election_ns = lease->tables[lease->tables_count - 1].proposer_ns;
    store->node = node;
    store->api = api;
    store->opening = (struct tn__opener_job){.run = try_to_open, .context = store};
    store->finishing = (struct tn__opener_job){.run = end_opening, .context = store};
    store->opened.run = tell_open;
    store->changed.run = tell_change;
    store->led.run = tell_leader;
    store->awaited.run = tell_awaited;
    pthread_mutex_init(&store->mutex, NULL); /* does not fail on Linux */
    pthread_mutex_init(&store->gate, NULL);
    store->host = (struct tn__kv_host){
        .context = store,
        /* Allocation must not fail: a member that skipped a command would diverge. */
        .memory = &tn__memory_certain,
        .now = now,
        .lock = tn__etcd_store_hold,
        .unlock = unlock,
        .lock_in_turn = lock_in_turn,
        .changed = on_changed,
        .stepped = on_stepped,
        .txn_ops_max = tn__node_config_of(node)->store_txn_ops_max,
        .lease_ttl_min = (uint32_t)((tn__etcd_hold(election_ns) + TN_SECOND - 1) / TN_SECOND),
        .drift_ppm = lease->drift_ppm,
    };
    store->kv = tn__kv_new(&store->host);
    tn__etcd_quota_init(&store->quota, node);
    const struct tn__service_options options = {
        .host = &tn__etcd_host,
        .context = store,
        .self = tn__node_config_of(node)->ids[tn__node_config_of(node)->self],
        .version = tn__node_config_of(node)->store_version,
        .kv = store->kv,
        .kv_host = &store->host,
        .memory = &tn__memory_certain,
        .heap = &tn__node_memory,
        .quota = &store->quota.rule,
        .history_ns = tn__node_config_of(node)->store_history_ns,
        .history_revisions = tn__node_config_of(node)->store_history_revisions,
        .election_ns = election_ns,
        .notify_ns = tn__node_config_of(node)->store_notify_ns,
        .login_ns = tn__node_config_of(node)->store_login_ns,
        .hash_seed = api->client_seed,
        .request_bytes_max = tn__node_config_of(node)->store_request_bytes_max,
        .audits_all = api->audit != NULL,
    };
    tn__service_init(&store->service, &options);
    if (tn__node_wait_of(node) == NULL) { /* else this store only serves the startup listener */
        resume_ages(store);
    }
    tn__passwords_init(&store->passwords, node, tn__node_config_of(node)->store_password_cost);
    store->had_log = has_data(tn__node_file_of(node));
    store->is_wanted = store->had_log;
    tn__auth_state_init(store);
    return store;
}

void tn__etcd_store_start(struct tn__etcd_store *store)
{
    tn__etcd_quota_report(&store->quota);
    if (store->had_log) {
        tn__node_opener_add(store->node, &store->opening);
    }
}

void tn__etcd_store_sweep(struct tn__etcd_store *store)
{
    tn__etcd_encoded_clear(&store->as_protobuf);
    tn__etcd_encoded_clear(&store->as_json);
}

void tn__etcd_store_stop(struct tn__etcd_store *store)
{
    tn__service_stop_renewals(&store->service, &store->final_ages, tn__clock_now());
}

void tn__etcd_store_free(struct tn__etcd_store *store)
{
    if (store == NULL) {
        return;
    }
    /* Not on the loop, where a slow disk would delay the move of locks. The directory is no longer
     * locked, but a start that comes before this write voids the file (Y15). */
    warn_of_ages(
        store, "written",
        tn__ages_file_write(&store->final_ages, tn__node_file_of(store->node), store->directory));
    tn__buffer_free(&store->final_ages, &tn__memory_certain);
    tn__etcd_retention_stop(&store->retention);
    tn__backup_schedule_stop(&store->backups);
    tn__passwords_stop(&store->passwords);
    tn__service_end(&store->service);
    tn__etcd_store_sweep(store);
    tn__kv_free(store->kv);
    pthread_mutex_destroy(&store->mutex);
    pthread_mutex_destroy(&store->gate);
    close(store->directory);
    free(store);
}
