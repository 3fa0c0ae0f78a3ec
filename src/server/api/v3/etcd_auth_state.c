/* See etcd_auth_state.h. */
#define _GNU_SOURCE
#include "server/api/v3/etcd_auth_state.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "common/node_os/file_posix.h"
#include "paxos/disk/small_file.h"
#include "server/api/port/api.h"
#include "server/api/v3/etcd_host.h"

static bool update_marker(void *context)
{
    struct tn__etcd_store *store = context;
    int error = TN_OK;
    if (atomic_load(&store->auth.is_marked)) {
        const struct tn__files files = tn__file_posix();
        error = tn__small_file_write(&files, store->directory, TN_NODE_FILE_AUTH, "", 0);
    } else if (unlinkat(store->directory, TN_NODE_FILE_AUTH, 0) != 0 && errno != ENOENT) {
        error = tn__file_posix_error(errno);
    }
    if (error != TN_OK) {
        tn__node_log(store->node, TN_LEVEL_ERROR,
                     "the file '" TN_NODE_FILE_AUTH "' in the data directory can't be updated "
                     "(%s). This node tries it again every 5 s",
                     tn_strerror(error));
    }
    return error == TN_OK;
}

void tn__auth_state_publish(struct tn__etcd_store *store)
{
    bool is_on = atomic_load(&store->auth.version) % 2 != 0;
    if (atomic_exchange(&store->auth.is_marked, is_on) != is_on) {
        tn__node_opener_repeat(store->node, &store->auth.marking);
    }
    tn__hints_announce_store_to_all(store->api);
}

static void report_switch(struct tn__errand *errand)
{
    struct tn__etcd_store *store =
        (void *)((uint8_t *)errand - offsetof(struct tn__etcd_store, auth.switched));
    atomic_store(&store->auth.is_queued, false);
    if (store->service.is_open) {
        tn__auth_state_publish(store);
    }
}

void tn__auth_state_changed(struct tn__etcd_store *store)
{
    struct tn__auth_state *auth = &store->auth;
    uint64_t version = tn__kv_auth_version(store->kv);
    uint64_t former = atomic_load(&auth->version);
    if (version == former) {
        return;
    }
    atomic_store(&auth->version, version);
    if (version % 2 != former % 2 && !atomic_exchange(&auth->is_queued, true)) {
        (void)tn__node_errand(store->node, &auth->switched); /* fails if the node stopped */
    }
}

void tn__auth_state_init(struct tn__etcd_store *store)
{
    struct tn__auth_state *auth = &store->auth;
    auth->switched.run = report_switch;
    auth->marking = (struct tn__opener_job){.run = update_marker, .context = store};
    auth->is_marked = faccessat(store->directory, TN_NODE_FILE_AUTH, F_OK, 0) == 0;
    auth->was_marked = store->had_log && auth->is_marked;
}

uint64_t tn__auth_state_version(const struct tn__api *api)
{
    return api->store != NULL ? atomic_load(&api->store->auth.version) : 0;
}

bool tn__auth_state_expects(const struct tn__api *api)
{
    const struct tn__etcd_store *store = api->store;
    uint64_t own = tn__auth_state_version(api);
    uint64_t reported = api->hints.auth_version;
    return own % 2 != 0 || (reported > own && reported % 2 != 0) ||
           (store != NULL && store->auth.was_marked && !store->service.is_open);
}
