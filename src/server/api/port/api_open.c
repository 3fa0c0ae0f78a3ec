/* Attaches the client API to a node (node/entry/server_hooks.h), as a guest on its loop (struct
 * tn__node_front). */
#define _GNU_SOURCE
#include "server/api/port/api.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "server/api/port/api_open.h"
#include "server/api/port/api_audit.h"
#include "server/api/port/api_stop.h"
#include "server/api/port/permissions.h"
#include "server/api/v3/etcd_host.h"
#include "node/backup/group_upload.h"
#include "server/api/v1/api_group_backup.h"
#include "common/base/assert.h"
#include "node/entry/server_hooks.h"
#include "server/flags/flags_file.h"
#include "node/runtime/node_lobby.h"
#include "common/os/clock.h"
#include "common/node_os/file_posix.h"
#include "common/os/log_batch.h"
#include "common/node_os/memory.h"
#include "common/os/process.h"

/* ---- The guest --------------------------------------------------------------------------- */

static tn_time front_deadline(void *context)
{
    const struct tn__api *api = context;
    tn_time due = tn__lock_service_deadline(&api->locks);
    due = api->sweep_at < due ? api->sweep_at : due;
    tn_time service_at =
        api->store != NULL ? tn__service_deadline(&api->store->service) : TN_TIME_NEVER;
    due = service_at < due ? service_at : due;
    due = api->clients != NULL && api->history.sample_at < due ? api->history.sample_at : due;
    due = api->probes.announces && api->probes.look_at < due ? api->probes.look_at : due;
    return api->queued_count > 0 ? 0 : due;
}

static void front_timer(void *context, tn_time now)
{
    struct tn__api *api = context;
    if (api->clients != NULL) {
        tn__lock_service_timer(&api->locks, now);
    }
    if (api->sweep_at <= now) {
        tn__api_sweep(api, now);
        if (api->store != NULL) {
            tn__etcd_store_sweep(api->store);
        }
    }
    if (api->store != NULL && tn__service_deadline(&api->store->service) <= now) {
        tn__service_timer(&api->store->service, now);
    }
    if (api->clients != NULL && api->history.sample_at <= now) {
        tn__history_sample(api, now);
    }
    tn__api_serve_queues(api);
}

static void front_notice(void *context, const struct tn_notice *notice, tn_time now)
{
    struct tn__api *api = context;
    if (api->stopping) {
        return;
    }
    tn__lock_service_notice(&api->locks, notice, now);
    if (api->watchers != NULL && notice->name_bytes > 0) {
        tn__api_watch_notice(api, notice);
    }
}

static void front_turn_end(void *context)
{
    struct tn__api *api = context;
    if (!api->stopping && api->clients != NULL && tn__node_peers_of(api->node) != NULL) {
        tn__forward_follow_roster(api->locks.forward, &tn__node_config_of(api->node)->roster,
                                  tn__node_time_of(api->node));
    }
    tn__api_probes_look(api, tn__node_time_of(api->node));
    tn__log_batch_flush();
    tn__api_turn_end(api);
    tn__log_batch_flush(); /* a connection that ends there may pass its lock on */
    tn__api_bury(api);
    tn__etcd_share_room(api);
    tn__etcd_queue_yielded(api);
    if (api->queued_count > 0) { /* the loop goes on without sleeping */
        tn__clock_update_processor_time();
    }
}

static bool front_uses(void *context, uint32_t table, const char *name, uint32_t name_bytes)
{
    const struct tn__api *api = context;
    struct tn__lease_clients_view view;
    tn__lease_clients_who(api->clients, (uint8_t)table, name, name_bytes, 0, &view);
    return view.used;
}

static uint16_t front_port(void *context)
{
    const struct tn__api *api = context;
    return tn__listener_port(api->listener);
}

static void front_finishing(void *context)
{
    tn__api_finish(context);
}

/* A client whose command ends half-way would not know whether it was executed. */
static bool front_may_stop(void *context)
{
    const struct tn__api *api = context;
    return api->store == NULL || tn__service_may_stop(&api->store->service);
}

static void front_vote_lost(void *context)
{
    struct tn__api *api = context;
    tn_node_id successor = tn__node_successor(api->node, api->successor_url);
    tn__lock_service_give(&api->locks, successor, tn__span_of(api->successor_url), tn__clock_now());
}

static void front_lock(void *context, const struct tn__moved_lock *lock, tn_node_id from,
                       tn_time now)
{
    tn__lock_service_take(&((struct tn__api *)context)->locks, lock, from, now);
}

static void front_stop(void *context)
{
    struct tn__api *api = context;
    tn__api_stop(api);
    if (api->store != NULL) {
        tn__etcd_store_stop(api->store);
    }
    api->probes.announces = false;
    front_turn_end(api);
}

static tn_time front_linger(void *context, tn_time now)
{
    return tn__api_linger(context, now);
}

static void front_reopen(void *context)
{
    const struct tn__api *api = context;
    if (api->audit != NULL) {
        tn__audit_file_reopen(api->audit);
    }
}

static void close_shares(const struct tn__shares *shares)
{
    tn__memory_unmap(shares->table, (shares->table_mask + 1) * sizeof(struct tn__share));
}

static void front_free(void *context)
{
    struct tn__api *api = context;
    struct tn_node *node = api->node;
    tn__api_bury(api);
    tn__api_backup_free(api);
    tn__group_upload_free(&api->upload);
    tn__etcd_store_free(api->store);
    tn__audit_file_close(api->audit);
    if (api->clients != NULL) {
        tn__memory_unmap(api->locks.clients, tn__lock_service_size(&api->locks.options));
    }
    tn__long_names_free(&api->long_names);
    json_decref(api->permissions);
    tn__memory_unmap((void *)api->connections, api->slots_max * sizeof(struct tn__connection *));
    tn__memory_unmap(api->free_slots, api->slots_max * sizeof(uint32_t));
    close_shares(&api->places);
    close_shares(&api->spare_places);
    close_shares(&api->inner_places);
    close_shares(&api->watcher_places);
    close_shares(&api->blocks);
    close_shares(&api->answers);
    free(api);
    tn__node_set_front(node, &(struct tn__node_front){0});
}

/* ---- The key-value store --------------------------------------------------------------------- */

static void front_store_missing(void *context)
{
    const struct tn__api *api = context;
    tn__etcd_store_want(api->store);
}

static void front_member(void *context, tn_node_id member)
{
    tn__hints_announce_store(context, member);
    tn__lock_service_connected(&((struct tn__api *)context)->locks, member, tn__clock_now());
}

static bool front_note(void *context, tn_node_id from, struct tn__span bytes)
{
    struct tn__api *api = context;
    if (tn__forward_is_note(bytes)) {
        return tn__lock_service_note(&api->locks, from, bytes, tn__clock_now());
    }
    if (tn__hints_mean(bytes)) {
        return api->stopping || tn__hints_take(api, from, bytes, tn__clock_now());
    }
    return api->store == NULL || api->stopping ||
           tn__service_note(&api->store->service, from, bytes, tn__clock_now());
}

static bool front_is_reserved(void *context, const char *address)
{
    struct tn__etcd_store *store = ((const struct tn__api *)context)->store;
    return store != NULL && tn__service_is_reserved(&store->service, address);
}

static uint32_t front_reserved(void *context,
                               char addresses[TN_MEMBERS_MAX][TN_ADDRESS_BYTES_MAX + 1])
{
    struct tn__etcd_store *store = ((const struct tn__api *)context)->store;
    struct tn__announced announced[TN_MEMBERS_MAX];
    uint32_t count = store != NULL ? tn__service_announced(&store->service, announced) : 0;
    for (uint32_t i = 0; i < count; i++) {
        memcpy(addresses[i], announced[i].addresses, sizeof(addresses[i]));
    }
    return count;
}

static enum tn__rbac front_rbac(void *context)
{
    struct tn__etcd_store *store = ((const struct tn__api *)context)->store;
    if (store == NULL || !store->service.is_open) {
        return TN_RBAC_UNKNOWN;
    }
    struct tn__kv_login login;
    tn__etcd_lock(&store->service);
    bool is_on = tn__kv_login(store->kv, tn__span_of("root"), &login);
    tn__etcd_unlock(&store->service);
    return is_on ? TN_RBAC_ON : TN_RBAC_OFF;
}

static enum tn__rbac front_latest_rbac(void *context)
{
    struct tn__etcd_store *store = ((const struct tn__api *)context)->store;
    if (!atomic_load(&store->is_wanted)) {
        return TN_RBAC_OFF; /* a member that opens its store makes all others open theirs */
    }
    bool is_recent = tn__service_is_recent(&store->service, tn__clock_now());
    enum tn__rbac rbac = front_rbac(context);
    return rbac == TN_RBAC_OFF && !is_recent ? TN_RBAC_UNKNOWN : rbac;
}

static uint64_t front_revision(void *context)
{
    struct tn__etcd_store *store = ((const struct tn__api *)context)->store;
    struct tn__kv_status status = {0};
    if (store != NULL && store->service.is_open) {
        tn__etcd_lock(&store->service);
        tn__kv_status(store->kv, &status);
        tn__etcd_unlock(&store->service);
    }
    return (uint64_t)status.revision;
}

static tn__condition_set front_store_conditions(void *context)
{
    return ((const struct tn__api *)context)->probes.store_conditions;
}

static enum tn__calling front_calling(void *context)
{
    struct tn__etcd_store *store = ((const struct tn__api *)context)->store;
    return store != NULL ? tn__etcd_calling(store) : TN_CALLING_OWN;
}

static int open_store(struct tn__api *api)
{
    if (!tn__node_config_of(api->node)->store) {
        return 0;
    }
    api->store = tn__etcd_store_new(api);
    api->probes.store_conditions = tn__condition_bit(TN_CONDITION_CATCHING_UP); /* until a poll */
    return api->store != NULL ? 0 : tn__file_posix_error(errno);
}

/* ---- Opening ----------------------------------------------------------------------------- */

static void on_lease_time(void *context, uint32_t table, tn_time proposer_ns)
{
    const struct tn__api *api = context;
    tn__lease_clients_use_time(api->locks.clients, table, proposer_ns);
}

static bool open_shares(struct tn__shares *shares, uint32_t places)
{
    struct tn__share *table = tn__memory_map(tn__shares_table_size(places) * sizeof(*table));
    if (table == NULL) {
        return false;
    }
    tn__shares_init(shares, table, places);
    return true;
}

/* The tables take memory as they are used. */
static int open_places(struct tn__api *api)
{
    struct rlimit files;
    uint64_t files_max = getrlimit(RLIMIT_NOFILE, &files) == 0 ? files.rlim_cur : 0;
    uint32_t count = tn__api_places_count(files_max);
    uint32_t spares = count / 4 < TN_API_SPARES_MAX ? count / 4 : TN_API_SPARES_MAX;
    api->slots_max = count + TN_API_INNERS_MAX;
    api->connections =
        (struct tn__connection **)tn__memory_map(api->slots_max * sizeof(struct tn__connection *));
    api->free_slots = tn__memory_map(api->slots_max * sizeof(uint32_t));
    bool is_made = api->connections != NULL && api->free_slots != NULL &&
                   open_shares(&api->places, count - spares) &&
                   open_shares(&api->spare_places, spares) &&
                   open_shares(&api->inner_places, TN_API_INNERS_MAX) &&
                   open_shares(&api->watcher_places, TN_API_WATCHERS_MAX) &&
                   open_shares(&api->blocks, TN_API_BLOCKS_MAX) &&
                   open_shares(&api->answers, count); /* each connection may hold some */
    return is_made ? 0 : TN_ERROR_NO_MEMORY;
}

static int open_ports(struct tn__api *api, char *why, size_t why_size)
{
    const struct tn__node_config *config = tn__node_config_of(api->node);
    struct tn__net *net = tn__node_net_of(api->node);
    int error = tn__listener_open(&api->listener, net, config->listen_client, tn__api_on_accept,
                                  api, why, why_size);
    if (error == 0 && config->listen_metrics[0] != '\0') {
        error = tn__listener_open(&api->metrics_listener, net, config->listen_metrics,
                                  tn__api_on_accept_monitor, api, why, why_size);
    }
    if (error != 0) {
        tn__listener_close(api->listener);
    }
    return error;
}

static int open_api(struct tn_node *node, char *why, size_t why_size)
{
    tn_assert(tn__node_front_of(node) == NULL);
    struct tn__api *api = calloc(1, sizeof(*api));
    if (api == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    api->node = node;
    api->sweep_at = TN_TIME_NEVER;
    tn__turn_budget_refill(&api->budget);
    api->started_at = tn__process_started_at();
    int error = 0;
    if (tn__node_config_of(node)->permissions_file[0] != '\0') {
        error = tn__api_permissions_read(node, &api->permissions, why, why_size);
    }
    const char *audit_path = tn__node_config_of(node)->audit_log_file;
    if (error == 0 && audit_path[0] != '\0') {
        error = tn__audit_file_open(&api->audit, node, audit_path, why, why_size);
    }
    if (error == 0) {
        error = open_places(api);
    }
    if (error == 0 && tn__node_wait_of(node) == NULL) {
        error = tn__api_locks_open(api);
    }
    if (error == 0 && tn__node_wait_of(node) == NULL) {
        error = open_store(api);
    }
    if (error == 0) {
        error = open_ports(api, why, why_size);
    }
    if (error != 0) {
        front_free(api);
        return error;
    }
    const struct tn__node_front front = {
        .context = api,
        .on_notice = front_notice,
        .deadline = front_deadline,
        .on_timer = front_timer,
        .on_turn_end = front_turn_end,
        .uses = front_uses,
        .on_vote_lost = front_vote_lost,
        .on_lease_time = on_lease_time,
        .on_lock = front_lock,
        .on_member = front_member,
        .on_roster = tn__api_audit_roster,
        .on_store_missing = front_store_missing,
        .on_note = front_note,
        .is_reserved = front_is_reserved,
        .reserved = front_reserved,
        .rbac = front_rbac,
        .latest_rbac = front_latest_rbac,
        .calling = front_calling,
        .revision = front_revision,
        .store_conditions = front_store_conditions,
        .port = front_port,
        .reload = tn__api_permissions_reload,
        .reopen = front_reopen,
        .on_finishing = front_finishing,
        .may_stop = front_may_stop,
        .on_stop = front_stop,
        .linger = front_linger,
        .free = front_free,
    };
    tn__node_set_front(node, &front);
    return 0;
}

int tn__api_open(struct tn_node **node, const struct tn_node_options *options,
                 struct tn__node_opening *opening, char *why, size_t why_size)
{
    int error = tn__node_open(node, options, open_api, opening, why, why_size);
    const struct tn__api *api = error == 0 ? tn__node_front_of((*node)) : NULL;
    if (api != NULL && api->store != NULL) {
        tn__etcd_store_start(api->store);
    }
    return error;
}

static bool has_flag(const char *name)
{
    (void)name;
    return true;
}

const struct tn__server_hooks tn__server_hooks = {
    .open_node = tn__api_open,
    .read_config_file = tn__flags_file_read,
    .has_flag = has_flag,
};
