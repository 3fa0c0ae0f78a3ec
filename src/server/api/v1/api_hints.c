/* See api_hints.h. */
#define _GNU_SOURCE
#include "server/api/port/api.h"

#include <string.h>

#include "server/api/v3/etcd_host.h"
#include "common/base/bytes.h"
#include "common/node_base/feature_level.h"
#include "common/base/numbers.h"
#include "common/base/plain.h"

#define KIND_BYTES 8U
#define HEAD_BYTES 40U
#define NOTE_BYTES (HEAD_BYTES + TN_HINT_TEXTS_END * TN_HINT_TEXT_BYTES)

_Static_assert(TN_NAME_BYTES_MAX <= TN_HINT_TEXT_BYTES, "a name fits");
_Static_assert(TN_LABEL_BYTES_MAX <= TN_HINT_TEXT_BYTES, "a label fits");
_Static_assert(TN__CLIENT_ADDRESS_BYTES_MAX <= TN_HINT_TEXT_BYTES, "an address fits");

/* ---- Encoding -------------------------------------------------------------------------------- */

static void set_text(struct tn__hint *hint, enum tn__hint_text which, const char *text,
                     uint8_t length)
{
    hint->lengths[which] = length;
    memcpy(hint->texts[which], text, length);
}

static void send_hint(struct tn__api *api, tn_node_id to, const struct tn__hint *hint)
{
    uint8_t bytes[NOTE_BYTES];
    tn__put_u64(bytes, hint->kind);
    tn__put_u64(bytes + 8, hint->number);
    tn__put_u64(bytes + 16, hint->held_ns);
    tn__put_u64(bytes + 24, hint->remaining_ns);
    tn__put_u32(bytes + 32, hint->waiting);
    bytes[36] = hint->table;
    memcpy(bytes + 37, hint->lengths, sizeof(hint->lengths));
    memcpy(bytes + HEAD_BYTES, hint->texts, sizeof(hint->texts));
    if (tn_node_feature_level(api->node) >= TN_FEATURE_HINTS) {
        tn__node_send_note(api->node, to, (struct tn__span){bytes, sizeof(bytes)});
    }
}

bool tn__hints_mean(struct tn__span note)
{
    return note.count >= sizeof(uint64_t) && tn__get_u64(note.at) >= TN_HINT_QUERY_LAG &&
           tn__get_u64(note.at) < TN_HINT_KINDS_END;
}

static bool read_hint(struct tn__span note, struct tn__hint *hint)
{
    if (note.count != NOTE_BYTES || !tn__hints_mean(note)) {
        return false;
    }
    hint->kind = (enum tn__hint_kind)tn__get_u64(note.at);
    hint->number = tn__get_u64(note.at + 8);
    hint->held_ns = tn__get_u64(note.at + 16);
    hint->remaining_ns = tn__get_u64(note.at + 24);
    hint->waiting = tn__get_u32(note.at + 32);
    hint->table = note.at[36];
    memcpy(hint->lengths, note.at + 37, sizeof(hint->lengths));
    memcpy(hint->texts, note.at + HEAD_BYTES, sizeof(hint->texts));
    for (uint32_t i = 0; i < TN_HINT_TEXTS_END; i++) {
        if (hint->lengths[i] > TN_HINT_TEXT_BYTES) {
            return false;
        }
    }
    return hint->kind < TN_HINT_QUERY_HOLDER || hint->lengths[TN_HINT_NAME] > 0;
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

static void answer_lag(struct tn__api *api, const struct tn__hint *question)
{
    struct tn_group_status store;
    if (get_store_status(api, &store)) {
        const struct tn__hint answer = {.kind = TN_HINT_LAG,
                                        .number = lag_behind(&store, question->number)};
        send_hint(api, question->from, &answer);
    } else if (api->store != NULL) {
        tn__etcd_store_want(api->store);
    }
}

void tn__hints_announce_store(struct tn__api *api, tn_node_id member)
{
    struct tn_group_status store;
    if (get_store_status(api, &store)) {
        send_hint(api, member,
                  &(struct tn__hint){.kind = TN_HINT_QUERY_LAG, .number = store.log.committed});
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
    const struct tn__hint question = {.kind = TN_HINT_QUERY_LAG,
                                      .number = tn__larger(store.log.committed, store.log.ahead)};
    if ((uint32_t)place == config->self) {
        *slots = lag_behind(&store, question.number);
        return true;
    }
    send_hint(api, member, &question);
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
    send_hint(api, member, &(struct tn__hint){.kind = TN_HINT_QUERY_LAG, .number = UINT64_MAX});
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
    if (name.count != 0 && tn_node_feature_level(api->node) >= TN_FEATURE_LONG_NAMES) {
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

/* ---- Holders --------------------------------------------------------------------------------- */

/* Search the cache of lock holders for the lock that `wanted` names. If it is not cached, return
 * the oldest entry, for reuse, and clear `*is_same`. */
static struct tn__hint *find_holder_entry(struct tn__api *api, const struct tn__hint *wanted,
                                          bool *is_same)
{
    struct tn__hint *oldest = &api->hints.holders[0];
    for (uint32_t i = 0; i < TN_HINT_HOLDERS_MAX; i++) {
        struct tn__hint *hint = &api->hints.holders[i];
        uint8_t length = hint->lengths[TN_HINT_NAME];
        *is_same = hint->table == wanted->table && length == wanted->lengths[TN_HINT_NAME] &&
                   memcmp(hint->texts[TN_HINT_NAME], wanted->texts[TN_HINT_NAME], length) == 0;
        if (*is_same) {
            return hint;
        }
        oldest = hint->at < oldest->at ? hint : oldest;
    }
    return oldest;
}

static void answer_holder(struct tn__api *api, const struct tn__hint *question)
{
    const char *name = question->texts[TN_HINT_NAME];
    uint8_t length = question->lengths[TN_HINT_NAME];
    struct tn_lease_view view;
    struct tn__lease_clients_view clients;
    if (tn_lease_who(tn__node_leases_of(api->node), question->table, name, length, question->at,
                     &view) != 0 ||
        !view.owned) {
        return;
    }
    tn__hints_send_name(api, question->from, name, length);
    tn__lease_clients_who(api->clients, question->table, name, length, question->at, &clients);
    if (clients.held) {
        struct tn__hint answer = {
            .kind = TN_HINT_HOLDER,
            .number = view.token,
            .held_ns = question->at > clients.since ? question->at - clients.since : 0,
            .remaining_ns = clients.remaining,
            .waiting = clients.waiting,
            .table = question->table,
        };
        set_text(&answer, TN_HINT_NAME, name, length);
        set_text(&answer, TN_HINT_LABEL, clients.label, clients.label_bytes);
        set_text(&answer, TN_HINT_ADDRESS, clients.address, clients.address_bytes);
        send_hint(api, question->from, &answer);
    }
}

const struct tn__hint *tn__hints_ask_holder(struct tn__api *api, const struct tn_lease_view *view,
                                            tn_time now)
{
    struct tn__hint question = {.kind = TN_HINT_QUERY_HOLDER, .table = (uint8_t)view->table};
    set_text(&question, TN_HINT_NAME, view->name, view->name_bytes);
    send_hint(api, view->node, &question);
    bool is_same;
    const struct tn__hint *hint = find_holder_entry(api, &question, &is_same);
    return is_same && is_kept(hint, view->node, now) && hint->number == view->token ? hint : NULL;
}

/* ---- Incoming messages ----------------------------------------------------------------------- */

bool tn__hints_take(struct tn__api *api, tn_node_id from, struct tn__span note, tn_time now)
{
    if (tn__hints_mean(note) && tn__get_u64(note.at) == TN_HINT_LONG_NAME) {
        return take_name(api, note);
    }
    struct tn__hint hint = {.from = from, .at = now};
    if (!read_hint(note, &hint) ||
        hint.table >= tn__node_config_of(api->node)->lease.tables_count) {
        return false;
    }
    int32_t place = tn__roster_find(&tn__node_config_of(api->node)->roster, from);
    bool is_same;
    if (hint.kind == TN_HINT_QUERY_LAG) {
        answer_lag(api, &hint);
    } else if (hint.kind == TN_HINT_QUERY_HOLDER) {
        answer_holder(api, &hint);
    } else if (hint.kind == TN_HINT_HOLDER) {
        *find_holder_entry(api, &hint, &is_same) = hint;
    } else if (place >= 0 && hint.number > INT64_MAX) {
        api->hints.applied[place] = hint;
    } else if (place >= 0) {
        api->hints.lags[place] = hint;
    }
    return true;
}
