/* See api_audit.h. */
#define _GNU_SOURCE
#include "server/api/port/api_audit.h"

#include <stdlib.h>

#include "server/api/v3/etcd_host.h"
#include "node/replica/members/announced.h"

struct tn__api_audited {
    const char *method;
    json_t *body;
    struct tn__span user; /* in `token`, or in the connection */
    struct tn__etcd_token token;
};

static void add_quoted(struct tn__text *text, const char *lead, struct tn__span bytes)
{
    if (bytes.count > 0) {
        tn__text_add(text, "%s\"", lead);
        for (size_t i = 0; i < bytes.count && i < TN_SLOW_KEY_BYTES_MAX; i++) {
            bool is_plain = bytes.at[i] >= ' ' && bytes.at[i] != '"' && bytes.at[i] != '%';
            tn__text_add(text, is_plain ? "%c" : "%%%02X", bytes.at[i]);
        }
        tn__text_add(text, "\"%s", bytes.count > TN_SLOW_KEY_BYTES_MAX ? "..." : "");
    }
}

static void log_large_deletion(const struct tn__api *api, const struct tn__audit_record *record)
{
    char bytes[1024];
    struct tn__text text;
    tn__text_init(&text, bytes, sizeof(bytes));
    tn__text_add(&text, "%s has deleted %llu keys at revision %lld: client %s", record->method,
                 (unsigned long long)record->deleted_count, (long long)record->revision,
                 record->address);
    add_quoted(&text, ", user ", record->user);
    if (record->certificate != NULL) {
        add_quoted(&text, ", certificate ", tn__span_of(record->certificate));
    }
    for (uint32_t i = 0; i < record->details_count; i++) {
        tn__text_add(&text, ", %s", record->details[i].name);
        add_quoted(&text, " ", record->details[i].text);
    }
    for (uint32_t i = 0; i < record->keys_count && i < TN_AUDIT_KEYS_MAX; i++) {
        if (strcmp(record->keys[i].operation, "delete") == 0) {
            add_quoted(&text, ", first key ", record->keys[i].key);
            add_quoted(&text, " up to ", record->keys[i].range_end);
            break;
        }
    }
    tn__node_log(api->node, TN_LEVEL_INFO, "%s", bytes);
}

void tn__api_audit(struct tn__api *api, const struct tn__audit_record *record)
{
    if (api->audit != NULL) {
        tn__audit_file_add(api->audit, record);
    } else {
        log_large_deletion(api, record);
    }
}

/* The user is looked up also where the route needs no login. */
void tn__api_audit_begin(struct tn__connection *connection, const char *method, json_t *body)
{
    struct tn__api *api = connection->api;
    if (api->audit == NULL) {
        return;
    }
    if (connection->audited == NULL) {
        connection->audited = calloc(1, sizeof(*connection->audited));
    }
    struct tn__api_audited *audited = connection->audited;
    if (audited == NULL) {
        tn__audit_file_add(api->audit, NULL);
        return;
    }
    json_decref(audited->body);
    audited->method = method;
    audited->body = json_incref(body);
    const char *token = tn__api_token(connection);
    audited->user = token[0] == '\0' ? tn__span_of(connection->user)
                    : api->store == NULL
                        ? (struct tn__span){0}
                        : tn__etcd_user_of_token(&api->store->service, token, &audited->token);
}

/* Only fields that name a lock, a member or a group are shown. Returns the text of a list, which
 * the caller frees; else NULL. */
static char *add_field(struct tn__audit_record *record, const json_t *body, const char *name)
{
    const json_t *value = json_object_get(body, name);
    char *list = json_is_array(value) ? json_dumps(value, JSON_COMPACT) : NULL;
    if (list != NULL) {
        tn__audit_add_text(record, name, tn__span_of(list));
    } else if (json_is_string(value)) {
        tn__audit_add_text(record, name, tn__span_of(json_string_value(value)));
    } else if (json_is_integer(value)) {
        tn__audit_add_number(record, name, json_integer_value(value));
    }
    return list;
}

void tn__api_audit_end(struct tn__connection *connection, enum tn__audit_outcome outcome,
                       const char *error)
{
    static const char *const fields[] = {"name",  "table",   "to",  "node",
                                         "group", "members", "add", "remove"};
    struct tn__api_audited *audited = connection->audited;
    if (audited == NULL) {
        return;
    }
    const struct tn__client_origin origin = tn__api_origin(connection);
    struct tn__audit_record record;
    tn__audit_begin(&record, audited->method);
    record.user = audited->user;
    record.certificate = origin.certificate;
    record.certificate_id = connection->certificate_id;
    record.address = origin.address;
    record.outcome = outcome;
    record.error = error;
    record.count = 0;
    char *lists[TN_AUDIT_DETAILS_MAX];
    static_assert(sizeof(fields) == sizeof(lists), "each field has a place in the record");
    for (uint32_t i = 0; i < TN_AUDIT_DETAILS_MAX; i++) {
        lists[i] = add_field(&record, audited->body, fields[i]);
    }
    tn__api_audit(connection->api, &record);
    for (uint32_t i = 0; i < TN_AUDIT_DETAILS_MAX; i++) {
        free(lists[i]);
    }
    json_decref(audited->body);
    free(audited);
    connection->audited = NULL;
}

/* A change that has begun goes on when its client's wait ends. */
void tn__api_audit_fail(struct tn__connection *connection, enum tn__api_error error)
{
    bool is_denied = error == TN_API_ERROR_UNAUTHORIZED || error == TN_API_ERROR_FORBIDDEN;
    bool is_open = error == TN_API_ERROR_TIMEOUT ||
                   (connection->state == TN_API_WAITING && tn__api_errors[error].status >= 500);
    tn__api_audit_end(connection,
                      is_denied ? TN_AUDIT_DENIED
                      : is_open ? TN_AUDIT_UNKNOWN
                                : TN_AUDIT_FAILED,
                      tn__api_errors[error].name);
}

/* ---- Events without a request ---------------------------------------------------------------- */

static void begin_event(struct tn__audit_record *record, const char *method)
{
    tn__audit_begin(record, method);
    record->outcome = TN_AUDIT_OK;
    record->count = 0;
}

/* Does `roster` have a member in this place that `other` lacks? One that is only announced does not
 * count: it has no data, and the request that has announced it has a line. */
static bool has_extra_member(const struct tn__roster *roster, uint32_t place,
                             const struct tn__roster *other)
{
    return roster->ids[place] != 0 && !tn__is_announced(roster->disk_ids[place]) &&
           tn__roster_find(other, roster->ids[place]) < 0;
}

static void begin_member_event(struct tn__audit_record *record, const char *method,
                               const struct tn__roster *roster, uint32_t place)
{
    const char *kind = tn__roster_is_witness(roster, place)                 ? "witness"
                       : tn__roster_part(roster, place) == TN_PART_FOLLOWER ? "follower"
                                                                            : "full";
    begin_event(record, method);
    tn__audit_add_text(record, "name", tn__span_of(roster->names[place]));
    tn__audit_add_number(record, "node", roster->ids[place]);
    tn__audit_add_text(record, "peer_address", tn__span_of(roster->addresses[place]));
    tn__audit_add_text(record, "kind", tn__span_of(kind));
}

void tn__api_audit_roster(void *context, const struct tn__roster *former,
                          const struct tn__roster *roster)
{
    const struct tn__api *api = context;
    struct tn__audit_record record;
    if (api->audit == NULL) {
        return;
    }
    for (uint32_t i = 0; i < roster->count; i++) {
        if (has_extra_member(roster, i, former)) {
            int32_t namesake = tn__roster_find_name(former, roster->names[i]);
            bool replaces = namesake >= 0 && !tn__is_announced(former->disk_ids[namesake]);
            begin_member_event(&record, replaces ? "MemberReplaced" : "MemberJoined", roster, i);
            if (replaces) {
                tn__audit_add_number(&record, "former_node", former->ids[namesake]);
            }
            tn__audit_file_add(api->audit, &record);
        }
    }
    for (uint32_t i = 0; i < former->count; i++) {
        if (has_extra_member(former, i, roster)) {
            begin_member_event(&record, "MemberLeft", former, i);
            tn__audit_file_add(api->audit, &record);
        }
    }
}

void tn__api_audit_backup(void *context, const char *path)
{
    const struct tn__api *api = context;
    struct tn__audit_record record;
    if (api->audit != NULL) {
        begin_event(&record, "ScheduledBackup");
        tn__audit_add_text(&record, "file", tn__span_of(path));
        tn__audit_file_add(api->audit, &record);
    }
}
