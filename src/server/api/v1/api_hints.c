/* See api_hints.h. */
#define _GNU_SOURCE
#include "server/api/port/api.h"

#include <string.h>

#include "server/api/v3/etcd_host.h"
#include "common/base/bytes.h"
#include "common/base/numbers.h"
#include "common/base/plain.h"

#define KIND_BYTES 8U
#define AUTH_OFFSET 16U
#define NOTE_BYTES 232U

/* ---- Encoding -------------------------------------------------------------------------------- */

static void send_hint(struct tn__api *api, tn_node_id to, enum tn__hint_kind kind, uint64_t number)
{
    uint8_t bytes[NOTE_BYTES] = {0};
    tn__put_u64(bytes, kind);
    tn__put_u64(bytes + KIND_BYTES, number);
    tn__put_u64(bytes + AUTH_OFFSET, tn__auth_state_version(api));
    tn__node_send_note(api->node, to, (struct tn__span){bytes, sizeof(bytes)});
}

bool tn__hints_mean(struct tn__span note)
{
    return note.count >= sizeof(uint64_t) && tn__get_u64(note.at) >= TN_HINT_QUERY_LAG &&
           tn__get_u64(note.at) < TN_HINT_KINDS_END;
}

static bool is_kept(const struct tn__hint *hint, tn_node_id from, tn_time now)
{
    return hint->from == from && now < hint->at + TN_HINT_KEPT_NS;
}

/* ---- Lag ------------------------------------------------------------------------------------- */

static bool get_store_status(struct tn__api *api, struct tn_group_status *store)
{
    return tn__node_groups_look(api->node, TN_STORE_GROUP, store, 1) > 0 &&
           store->log.group == TN_STORE_GROUP;
}

static uint64_t lag_behind(const struct tn_group_status *store, uint64_t slot)
{
    return slot > store->executed ? slot - store->executed : 0;
}

static void answer_lag(struct tn__api *api, tn_node_id to, uint64_t slot)
{
    struct tn_group_status store;
    if (get_store_status(api, &store)) {
        send_hint(api, to, TN_HINT_LAG, lag_behind(&store, slot));
    } else if (api->store != NULL) {
        tn__etcd_store_want(api->store);
    }
}

void tn__hints_announce_store(struct tn__api *api, tn_node_id member)
{
    struct tn_group_status store;
    if (get_store_status(api, &store)) {
        send_hint(api, member, TN_HINT_QUERY_LAG, store.log.committed);
    }
}

void tn__hints_announce_store_to_all(struct tn__api *api)
{
    const struct tn__node_config *config = tn__node_config_of(api->node);
    for (uint32_t i = 0; i < config->members_count; i++) {
        if (config->ids[i] != 0 && i != config->self) {
            tn__hints_announce_store(api, config->ids[i]);
        }
    }
}

bool tn__hints_ask_lag(struct tn__api *api, tn_node_id member, tn_time now, uint64_t *slots)
{
    const struct tn__node_config *config = tn__node_config_of(api->node);
    int32_t place = tn__roster_find(&config->roster, member);
    struct tn_group_status store;
    if (place < 0 || !get_store_status(api, &store)) {
        return false;
    }
    uint64_t committed = tn__larger(store.log.committed, store.log.ahead);
    if ((uint32_t)place == config->self) {
        *slots = lag_behind(&store, committed);
        return true;
    }
    send_hint(api, member, TN_HINT_QUERY_LAG, committed);
    *slots = api->hints.lags[place].number;
    return is_kept(&api->hints.lags[place], member, now);
}

bool tn__hints_ask_applied(struct tn__api *api, tn_node_id member, tn_time now, uint64_t *slot)
{
    const struct tn__node_config *config = tn__node_config_of(api->node);
    int32_t place = tn__roster_find(&config->roster, member);
    struct tn_group_status store;
    if (place < 0 || !get_store_status(api, &store)) {
        return false;
    }
    if ((uint32_t)place == config->self) {
        *slot = store.executed;
        return true;
    }
    send_hint(api, member, TN_HINT_QUERY_LAG, UINT64_MAX);
    *slot = UINT64_MAX - api->hints.applied[place].number;
    return is_kept(&api->hints.applied[place], member, now);
}

bool tn__hints_committed(struct tn__api *api, uint64_t *slot)
{
    struct tn_group_status store;
    bool is_open = get_store_status(api, &store);
    *slot = is_open ? store.log.committed : 0;
    return is_open;
}

/* ---- Long names ------------------------------------------------------------------------------ */

void tn__hints_send_name(struct tn__api *api, tn_node_id to, const char *lease, size_t length)
{
    struct tn__span name = tn__long_names_find(api, lease, length);
    if (name.count != 0) {
        uint8_t bytes[KIND_BYTES + TN_LOCK_NAME_BYTES_MAX];
        tn__put_u64(bytes, TN_HINT_LONG_NAME);
        memcpy(bytes + KIND_BYTES, name.at, name.count);
        tn__node_send_note(api->node, to, (struct tn__span){bytes, KIND_BYTES + name.count});
    }
}

void tn__hints_announce_name(struct tn__api *api, const char *lease, size_t length)
{
    const struct tn__node_config *config = tn__node_config_of(api->node);
    bool is_long = tn__lock_name_head(lease, length) != 0;
    for (uint32_t i = 0; is_long && i < config->members_count; i++) {
        if (config->ids[i] != 0 && i != config->self) {
            tn__hints_send_name(api, config->ids[i], lease, length);
        }
    }
}

static bool take_name(struct tn__api *api, struct tn__span note)
{
    const char *name = (const char *)note.at + KIND_BYTES;
    size_t length = note.count - KIND_BYTES;
    if (length <= TN_NAME_BYTES_MAX || length > TN_LOCK_NAME_BYTES_MAX ||
        !tn__plain(name, length)) {
        return false;
    }
    struct tn__short_name lease;
    (void)tn__long_names_resolve(api, name, length, &lease); /* if it fails, the note is lost */
    return true;
}

/* ---- Incoming messages ----------------------------------------------------------------------- */

bool tn__hints_take(struct tn__api *api, tn_node_id from, struct tn__span note, tn_time now)
{
    if (!tn__hints_mean(note)) {
        return false;
    }
    uint64_t kind = tn__get_u64(note.at);
    if (kind == TN_HINT_LONG_NAME) {
        return take_name(api, note);
    }
    if (note.count != NOTE_BYTES) {
        return false;
    }
    const struct tn__hint hint = {from, now, tn__get_u64(note.at + KIND_BYTES)};
    int32_t place = tn__roster_find(&tn__node_config_of(api->node)->roster, from);
    api->hints.auth_version =
        tn__larger(api->hints.auth_version, tn__get_u64(note.at + AUTH_OFFSET));
    if (kind == TN_HINT_QUERY_LAG) {
        answer_lag(api, from, hint.number);
    } else if (kind == TN_HINT_LAG && place >= 0) {
        (hint.number > INT64_MAX ? api->hints.applied : api->hints.lags)[place] = hint;
    }
    return true;
}
