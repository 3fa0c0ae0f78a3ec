/* Makes one audit record (audit_record.h) of each call that asks for a change or for all keys, or
 * that is denied because its certificate is revoked.
 *
 *   - A call whose command is proposed gets its record when the proposal ends. So the record has
 *     the real outcome also if the client has gone. A durable lock gets it when its key is put.
 *   - A snapshot, and a watch of all keys, get theirs when they begin, as they may last for long.
 *   - Any other call gets its record at its end: it was refused, has changed the members, or has
 *     read all keys.
 *
 * Nothing here changes what the service does. Without host.audit, nothing here runs. */
#include "server/service/etcd_leader.h"

#include "server/kv/kv_reading.h"
#include "server/kv/kv_table.h"
#include "server/service/audit_record.h"

/* Of gRPC. */
enum audit_code {
    AUDIT_CANCELLED = 1,
    AUDIT_INVALID_ARGUMENT = 3,
    AUDIT_DEADLINE_EXCEEDED = 4,
    AUDIT_PERMISSION_DENIED = 7,
    AUDIT_RESOURCE_EXHAUSTED = 8,
    AUDIT_UNAUTHENTICATED = 16,
};

/* Declares `request` for the statement that follows, which runs if the request has this type. */
#define IF_REQUEST(name)                                                                           \
    for (const struct tn__etcd_##name##_request *request = call->audit.request;                    \
         request != NULL && call->route->request == &tn__etcd_##name##_request_type;               \
         request = NULL)

/* ---- Which calls ----------------------------------------------------------------------------- */

static bool is_all_keys(struct tn__span key, struct tn__span range_end)
{
    return key.count == 1 && key.at[0] == 0 && range_end.count == 1 && range_end.at[0] == 0;
}

static bool range_reads_all(const struct tn__etcd_range_request *range)
{
    return is_all_keys(range->key, range->range_end) && !range->count_only && !range->keys_only;
}

static bool txn_reads_all(const struct tn__etcd_txn_request *txn)
{
    bool is_found = false;
    for (size_t i = 0; i < txn->success.count + txn->failure.count && !is_found; i++) {
        const struct tn__etcd_request_op *op =
            i < txn->success.count ? &txn->success.at[i] : &txn->failure.at[i - txn->success.count];
        is_found = (op->which == TN_ETCD_OP_RANGE && range_reads_all(op->request_range)) ||
                   (op->which == TN_ETCD_OP_TXN && txn_reads_all(op->request_txn));
    }
    return is_found;
}

/* Does the request ask for all keys with their values? Of a read in pages, the first one does. */
static bool reads_all(const struct tn__etcd_call *call)
{
    IF_REQUEST(range)
    {
        return range_reads_all(request);
    }
    if (call->route->command == TN_KV_TXN && call->audit.request != NULL) {
        return txn_reads_all(call->audit.request);
    }
    return call->route->serve == tn__etcd_snapshot;
}

/* Deleting a user revokes its certificates. */
static bool is_denied_as_revoked(const struct tn__etcd_call *call)
{
    return call->denial == TN_ACCESS_REVOKED ||
           (call->denial == TN_ACCESS_NO_LOGIN && call->client.certificate.user.count > 0);
}

const char *tn__etcd_audit_method(const struct tn__etcd_route *route)
{
    bool writes = route->right == TN_RIGHT_WRITE || route->right == TN_RIGHT_ROOT_WRITE ||
                  route->right == TN_RIGHT_USERS;
    bool is_change = writes && route->method != NULL && route->serve != tn__etcd_lease_keep_alive &&
                     route->serve != tn__etcd_session_open;
    return is_change || route->serve == tn__etcd_snapshot ? tn__etcd_route_name(route) : NULL;
}

/* NULL: the call only reads some keys. A request that was refused unread counts as a change. */
static const char *audited_method(const struct tn__etcd_call *call)
{
    const void *request = call->audit.request;
    if (call->route == NULL || call->route->method == NULL) { /* a call of the node itself */
        return NULL;
    }
    if (call->error == TN_ETCD_ERROR_AUTH_FAILED && call->route->serve == tn__etcd_authenticate) {
        return "Authenticate";
    }
    if (reads_all(call) || is_denied_as_revoked(call)) {
        return tn__etcd_route_name(call->route);
    }
    if (request != NULL && call->route->command == TN_KV_TXN && tn__kv_only_reads(request)) {
        return NULL;
    }
    if (request != NULL && call->route->command == TN_KV_ALARM &&
        ((const struct tn__etcd_alarm_request *)request)->action == TN_ETCD_ALARM_GET) {
        return NULL;
    }
    return tn__etcd_audit_method(call->route);
}

/* The call's command as an operation. `which` is 0 if it is no put, deletion or transaction. */
static struct tn__etcd_request_op operation_of(enum tn__kv_command command, void *request)
{
    const struct tn__kv_row *row = tn__kv_row_of(command);
    return (struct tn__etcd_request_op){
        .which = row != NULL ? row->operation : 0,
        .request_put = request,
        .request_delete_range = request,
        .request_txn = request,
    };
}

/* An upper bound of the keys that an operation deletes. A range counts as many. */
static uint64_t deletions_bound(const struct tn__etcd_request_op *op)
{
    uint64_t bound = 0;
    if (op->which == TN_ETCD_OP_DELETE_RANGE) {
        bound = op->request_delete_range->range_end.count > 0 ? TN_AUDIT_MANY_DELETED : 1;
    } else if (op->which == TN_ETCD_OP_TXN) {
        for (size_t i = 0; i < op->request_txn->success.count; i++) {
            bound += deletions_bound(&op->request_txn->success.at[i]);
        }
        for (size_t i = 0; i < op->request_txn->failure.count; i++) {
            bound += deletions_bound(&op->request_txn->failure.at[i]);
        }
    }
    return bound;
}

static bool revokes_leases(const struct tn__etcd_call *call)
{
    return call->command == TN_KV_LEASE_REVOKE || call->command == TN_KV_LEASE_REVOKE_USER;
}

/* May the host want a record of the call's command? */
static bool is_command_wanted(const struct tn__etcd_call *call)
{
    const struct tn__service_options *options = &call->service->options;
    const struct tn__etcd_request_op op = operation_of(call->command, call->request);
    return options->host->audit != NULL && (options->audits_all || revokes_leases(call) ||
                                            deletions_bound(&op) >= TN_AUDIT_MANY_DELETED);
}

/* ---- What a request names -------------------------------------------------------------------- */

static void audit_write(struct tn__audit_record *record, const struct tn__etcd_request_op *op)
{
    if (op->which == TN_ETCD_OP_PUT) {
        tn__audit_add_key(record, "put", op->request_put->key, (struct tn__span){0});
    } else if (op->which == TN_ETCD_OP_DELETE_RANGE) {
        tn__audit_add_key(record, "delete", op->request_delete_range->key,
                          op->request_delete_range->range_end);
    }
}

/* No branch is known to have run, so the record gets the writes of both. */
static void audit_all_writes(struct tn__audit_record *record, const struct tn__etcd_request_op *op)
{
    audit_write(record, op);
    if (op->which == TN_ETCD_OP_TXN) {
        for (size_t i = 0; i < op->request_txn->success.count; i++) {
            audit_all_writes(record, &op->request_txn->success.at[i]);
        }
        for (size_t i = 0; i < op->request_txn->failure.count; i++) {
            audit_all_writes(record, &op->request_txn->failure.at[i]);
        }
    }
}

/* The keys of a call without a result. A lock that has no key yet shows its name. */
static void audit_requested_keys(struct tn__audit_record *record, const struct tn__etcd_call *call)
{
    enum tn__kv_command command = call->command != 0 ? call->command : call->route->command;
    const struct tn__etcd_request_op op = operation_of(command, call->request);
    if (call->audit.request != NULL && op.which != 0) {
        audit_all_writes(record, &op);
    } else if (call->account.key.count > 0 && call->route->right != TN_RIGHT_READ) {
        tn__audit_add_key(record, "lock", call->account.key, (struct tn__span){0});
    }
}

/* What the row of the route's command names. */
static void audit_details(struct tn__audit_record *record, const struct tn__etcd_call *call)
{
    const struct tn__kv_row *row = tn__kv_row_of(call->route->command);
    if (row == NULL || row->request != call->route->request || call->audit.request == NULL) {
        return;
    }
    for (size_t i = 0; i < TN_KV_AUDITED_MAX; i++) {
        const struct tn__kv_detail detail = tn__kv_detail_of(&row->audited[i], call->audit.request);
        switch (detail.kind) {
        case TN_KV_DETAIL_NONE:
            break;
        case TN_KV_DETAIL_TEXT:
            tn__audit_add_text(record, detail.name, detail.text);
            break;
        case TN_KV_DETAIL_NUMBER:
            tn__audit_add_number(record, detail.name, (int64_t)detail.number);
            break;
        case TN_KV_DETAIL_ID:
            tn__audit_add_id(record, detail.name, detail.number);
            break;
        case TN_KV_DETAIL_KEYS:
            tn__audit_add_key(record, detail.name, detail.text, detail.range_end);
            break;
        }
    }
}

static void audit_all_keys(struct tn__audit_record *record)
{
    tn__audit_add_text(record, "reads", tn__span_of("all keys"));
}

/* A URL with a user may have a password, too. */
static void audit_url(struct tn__audit_record *record, const struct tn__span *urls, size_t count)
{
    if (count > 0 && urls[0].count > 0 && memchr(urls[0].at, '@', urls[0].count) == NULL) {
        tn__audit_add_text(record, "peer_url", urls[0]);
    }
}

static void audit_members(struct tn__audit_record *record, const struct tn__etcd_call *call)
{
    IF_REQUEST(member_add)
    {
        audit_url(record, request->peer_urls.at, request->peer_urls.count);
    }
    IF_REQUEST(member_update)
    {
        tn__audit_add_id(record, "member", request->id);
        audit_url(record, request->peer_urls.at, request->peer_urls.count);
    }
    IF_REQUEST(member_id)
    {
        tn__audit_add_id(record, "member", request->id);
    }
    IF_REQUEST(move_leader)
    {
        tn__audit_add_id(record, "member", request->target_id);
    }
}

/* ---- What a command has done ----------------------------------------------------------------- */

static void audit_change(struct tn__audit_record *record, const struct tn__etcd_request_op *op,
                         uint64_t count)
{
    audit_write(record, op);
    record->count += (int64_t)count;
    record->deleted_count += op->which == TN_ETCD_OP_DELETE_RANGE ? count : 0;
}

static void audit_response(struct tn__audit_record *record, const struct tn__etcd_request_op *op,
                           const struct tn__etcd_response_op *done)
{
    if (op->which == TN_ETCD_OP_PUT) {
        audit_change(record, op, 1);
    } else if (op->which == TN_ETCD_OP_DELETE_RANGE) {
        audit_change(record, op, (uint64_t)done->response_delete_range->deleted);
    } else if (op->which == TN_ETCD_OP_TXN) {
        const struct tn__etcd_txn_request *txn = op->request_txn;
        const struct tn__etcd_txn_response *response = done->response_txn;
        const struct tn__etcd_request_op *ran =
            response->succeeded ? txn->success.at : txn->failure.at;
        for (size_t i = 0; i < response->responses.count; i++) {
            audit_response(record, &ran[i], &response->responses.at[i]);
        }
    }
}

/* Is the result that of an earlier request in the session? That one may have had another body, so
 * the result says nothing about the operations of this one (O7). */
static bool has_earlier_result(const struct tn__etcd_call *call)
{
    return call->ask.id_owner == TN_ETCD_ID_OF_SESSION && call->ask.is_repeated;
}

static void audit_reading(struct tn__audit_record *record, const struct tn__etcd_call *call)
{
    for (const struct tn__kv_piece *piece = tn__kv_reading_pieces(call->ask.result.reading);
         piece != NULL; piece = piece->next) {
        if (!has_earlier_result(call)) {
            audit_change(record, piece->op, piece->changes_count);
        }
        record->revision = piece->revision > record->revision ? piece->revision : record->revision;
    }
}

/* Returns the error that the store has found. */
static enum tn__etcd_error audit_result(struct tn__audit_record *record,
                                        const struct tn__etcd_call *call)
{
    const struct tn__kv_long_result *result = &call->ask.result;
    record->count = 0;
    if (result->reading != NULL) {
        audit_reading(record, call);
        return TN_ETCD_ERROR_NONE;
    }
    struct tn__arena arena;
    tn__arena_init(&arena, call->service->options.memory, SIZE_MAX);
    void *response = tn__arena_take(&arena, call->response->bytes); /* that memory never fails */
    enum tn__etcd_error error =
        tn__kv_result(call->command, result->bytes.bytes, result->bytes.length, &arena, response);
    if (error == TN_ETCD_ERROR_NONE) {
        const struct tn__etcd_header *header = *(struct tn__etcd_header **)response;
        const struct tn__etcd_request_op op = operation_of(call->command, call->request);
        record->revision = header != NULL ? header->revision : 0;
        if (!has_earlier_result(call)) {
            audit_response(record, &op,
                           &(struct tn__etcd_response_op){.response_delete_range = response,
                                                          .response_txn = response});
        }
    }
    if (error == TN_ETCD_ERROR_NONE && revokes_leases(call)) {
        record->count = result->is_counted ? (int64_t)result->revoked_count : -1;
        record->deleted_count = result->revoked_count;
    } else if (call->command == TN_KV_IMPORT) {
        record->count = -1;
    }
    tn__arena_clear(&arena);
    return error;
}

/* ---- Outcomes -------------------------------------------------------------------------------- */

static const char *text_of_code(uint32_t code)
{
    switch (code) {
    case AUDIT_CANCELLED:
        return "the client has gone";
    case AUDIT_INVALID_ARGUMENT:
        return "the request is not valid";
    case AUDIT_DEADLINE_EXCEEDED:
        return "the client's deadline has passed";
    case AUDIT_PERMISSION_DENIED:
        return "permission denied";
    case AUDIT_RESOURCE_EXHAUSTED:
        return "a limit is reached";
    case AUDIT_UNAUTHENTICATED:
        return "a login is required";
    default:
        return "the request is refused";
    }
}

static void audit_failure(struct tn__audit_record *record, const struct tn__etcd_call *call,
                          uint32_t code, enum tn__etcd_error error)
{
    bool is_denied = code == AUDIT_PERMISSION_DENIED || code == AUDIT_UNAUTHENTICATED ||
                     error == TN_ETCD_ERROR_USER_EMPTY || error == TN_ETCD_ERROR_AUTH_FAILED;
    bool is_open = code == AUDIT_CANCELLED || code == AUDIT_DEADLINE_EXCEEDED ||
                   error == TN_ETCD_ERROR_TIMEOUT;
    record->outcome = is_denied ? TN_AUDIT_DENIED : is_open ? TN_AUDIT_UNKNOWN : TN_AUDIT_FAILED;
    record->count = is_open ? -1 : 0;
    record->error = is_denied_as_revoked(call)    ? TN_AUDIT_REVOKED
                    : error != TN_ETCD_ERROR_NONE ? tn__etcd_error_text(error)
                                                  : text_of_code(code);
    audit_requested_keys(record, call);
}

static void report_record(struct tn__etcd_call *call, struct tn__audit_record *record)
{
    call->audit.is_recorded = true;
    if (!call->service->options.audits_all && record->deleted_count < TN_AUDIT_MANY_DELETED) {
        return;
    }
    record->user = call->client.user;
    record->certificate = call->account.origin.certificate;
    record->certificate_id = call->client.certificate.id;
    record->address = call->account.origin.address;
    IF_REQUEST(authenticate)
    {
        tn__audit_add_text(record, "user", request->name);
    }
    if (reads_all(call)) {
        audit_all_keys(record);
        IF_REQUEST(range)
        {
            tn__audit_add_number(record, "limit", request->limit);
        }
    }
    audit_members(record, call);
    audit_details(record, call);
    TN__HOST_WITH(call->service, audit, record);
}

void tn__etcd_audit_command(struct tn__etcd_call *call, enum tn__etcd_error error)
{
    const char *method = is_command_wanted(call) ? audited_method(call) : NULL;
    if (method == NULL || call->audit.is_recorded) {
        return;
    }
    struct tn__audit_record record;
    tn__audit_begin(&record, method);
    error = error != TN_ETCD_ERROR_NONE ? error : audit_result(&record, call);
    if (error == TN_ETCD_ERROR_PERMISSION_DENIED && tn__etcd_is_revoked(call)) {
        call->denial = TN_ACCESS_REVOKED; /* the revocation was before the command in the log */
    }
    bool is_first_step =
        call->command == TN_KV_TAKE ||
        (call->command == TN_KV_LEASE_GRANT && call->route->serve != tn__etcd_lease_grant);
    if (error != TN_ETCD_ERROR_NONE) {
        audit_failure(&record, call, tn__etcd_error_code(error), error);
    } else if (is_first_step && tn__etcd_is_open(call)) {
        return; /* the put of the lock's key, or the removal of the member, follows */
    } else if (call->route->serve == tn__etcd_proclaim && record.count == 0) {
        audit_failure(&record, call, TN_ETCD_ELECTION_CODE, TN_ETCD_ERROR_NOT_LEADER);
    } else if (has_earlier_result(call)) {
        record.outcome = TN_AUDIT_OK;
        record.count = -1;
        audit_requested_keys(&record, call);
    } else {
        record.outcome = TN_AUDIT_OK;
    }
    if (has_earlier_result(call)) {
        tn__audit_add_text(&record, "repeated", tn__span_of("yes"));
    }
    report_record(call, &record);
}

void tn__etcd_audit_download(struct tn__etcd_call *call, enum tn__etcd_error error)
{
    const struct tn__service_options *options = &call->service->options;
    if (options->host->audit == NULL || !options->audits_all) {
        return;
    }
    struct tn__audit_record record;
    tn__audit_begin(&record, tn__etcd_route_name(call->route));
    record.outcome = TN_AUDIT_OK;
    record.count = 0;
    if (call->route->serve == tn__etcd_watch) {
        audit_all_keys(&record);
    }
    if (error != TN_ETCD_ERROR_NONE) {
        audit_failure(&record, call, tn__etcd_error_code(error), error);
    }
    report_record(call, &record);
}

void tn__etcd_audit_watch(struct tn__etcd_call *call,
                          const struct tn__etcd_watch_create_request *create,
                          enum tn__etcd_error error)
{
    if (is_all_keys(create->key, create->range_end)) {
        tn__etcd_audit_download(call, error);
    }
}

static const char *copy_client_text(struct tn__arena *arena, const void *bytes, size_t count)
{
    char *copy = tn__arena_take(arena, count + 1); /* zeroed */
    return count > 0 ? memcpy(copy, bytes, count) : copy;
}

/* The names of the client belong to its connection, which may end before the proposal does. */
static void keep_client_names(struct tn__etcd_call *call)
{
    struct tn__client_origin *origin = &call->account.origin;
    struct tn__span *user = &call->client.user;
    struct tn__span *holder = &call->client.certificate.user;
    call->arena.bytes_max = SIZE_MAX; /* the names are short, and no step of the call follows */
    user->at = (const uint8_t *)copy_client_text(&call->arena, user->at, user->count);
    holder->at = (const uint8_t *)copy_client_text(&call->arena, holder->at, holder->count);
    if (origin->address != NULL) {
        origin->address = copy_client_text(&call->arena, origin->address, strlen(origin->address));
    }
    if (origin->certificate != NULL) {
        origin->certificate =
            copy_client_text(&call->arena, origin->certificate, strlen(origin->certificate));
    }
}

void tn__etcd_audit_end(struct tn__etcd_call *call)
{
    const struct tn__service_options *options = &call->service->options;
    if (options->host->audit == NULL || call->audit.is_recorded) {
        return;
    }
    if (call->state == TN_ETCD_PROPOSES && call->ask.state != TN_ETCD_ASK_WAITS) {
        keep_client_names(call);
        return;
    }
    const char *method = options->audits_all ? audited_method(call) : NULL;
    if (method == NULL) {
        return;
    }
    struct tn__audit_record record;
    tn__audit_begin(&record, method);
    if (call->code != 0) {
        audit_failure(&record, call, call->code, call->error);
    } else {
        record.outcome = TN_AUDIT_OK;
        record.count = 0;
    }
    report_record(call, &record);
}
