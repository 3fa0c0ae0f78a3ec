/* The meaning of etcd's entries: see raft_entry.h.
 *
 * etcd writes its JSON without blanks, and a quote inside a string has a backslash before it. So a
 * search for `"name":"` finds only that field, and no parser is needed. */
#include "server/etcd/raft_entry.h"

enum raft_entry_type { RAFT_ENTRY_REQUEST = 0, RAFT_ENTRY_CHANGE = 1 };
enum raft_change { RAFT_ADD = 0, RAFT_REMOVE = 1, RAFT_UPDATE = 2, RAFT_ADD_LEARNER = 3 };
enum raft_request {
    RAFT_ID = 1,
    RAFT_V2 = 2,
    RAFT_PUT = 4,
    RAFT_TXN = 6,
    RAFT_LEASE_GRANT = 8,
    RAFT_ALARM = 10,
    RAFT_HEAD = 100,
    RAFT_MEMBER_ATTRIBUTES = 1301,
};

bool tn__raft_fields_read(struct tn__span message, struct tn__raft_fields *fields)
{
    struct tn__protobuf_field field;
    *fields = (struct tn__raft_fields){0};
    while (tn__protobuf_take(&message, &field)) {
        if (field.number < sizeof(fields->at) / sizeof(fields->at[0])) {
            fields->at[field.number] = field;
        }
    }
    return message.count == 0;
}

/* ---- Texts ----------------------------------------------------------------------------------- */

static bool begins_with_text(struct tn__span bytes, const char *text)
{
    size_t count = strlen(text);
    return bytes.count >= count && memcmp(bytes.at, text, count) == 0;
}

/* The bytes after the first occurrence of `text`; empty if there is none. */
static struct tn__span bytes_after_text(struct tn__span bytes, const char *text)
{
    size_t count = strlen(text);
    for (size_t i = 0; i + count <= bytes.count; i++) {
        if (bytes.at[i] == (uint8_t)text[0] && memcmp(bytes.at + i, text, count) == 0) {
            return (struct tn__span){bytes.at + i + count, bytes.count - i - count};
        }
    }
    return (struct tn__span){0};
}

/* Consume at most `digits` hexadecimal digits. */
static uint64_t take_hexadecimal(struct tn__span *rest, uint32_t digits)
{
    uint64_t number = 0;
    for (; digits > 0 && rest->count > 0; digits--, rest->at++, rest->count--) {
        uint32_t c = *rest->at;
        if (c - '0' >= 10 && c - 'a' >= 6) {
            break;
        }
        number = number << 4 | (c <= '9' ? c - '0' : c - 'a' + 10);
    }
    return number;
}

/*
 * Decode a JSON string. `*rest` starts after its opening quote, and advances past the closing one.
 */
static void take_json_string(struct tn__span *rest, struct tn__text *text)
{
    while (rest->count > 0) {
        uint64_t c = *rest->at++;
        rest->count--;
        if (c == '"') {
            return;
        }
        if (c == '\\' && rest->count > 0) {
            c = *rest->at++;
            rest->count--;
            c = c == 'u' ? take_hexadecimal(rest, 4) : c; /* etcd escapes <, > and & as \u */
        }
        tn__text_add(text, "%c", c >= ' ' && c <= UINT8_MAX ? (int)c : '?');
    }
}

static void drop_if_cut(const struct tn__text *text)
{
    if (text->cut) {
        text->bytes[0] = '\0';
    }
}

static void read_member_name(struct tn__raft_member *member, struct tn__span json)
{
    struct tn__text text;
    struct tn__span rest = bytes_after_text(json, "\"name\":\"");
    tn__text_init(&text, member->name, sizeof(member->name));
    take_json_string(&rest, &text);
    drop_if_cut(&text);
}

static void read_member_urls(struct tn__raft_member *member, struct tn__span json)
{
    struct tn__text text;
    struct tn__span rest = bytes_after_text(json, "\"peerURLs\":[\"");
    tn__text_init(&text, member->peer_urls, sizeof(member->peer_urls));
    take_json_string(&rest, &text);
    while (begins_with_text(rest, ",\"")) {
        rest = bytes_after_text(rest, ",\"");
        tn__text_add(&text, ",");
        take_json_string(&rest, &text);
    }
    drop_if_cut(&text);
}

/* Return the first URL of a comma-separated list, and advance *list past it. */
static struct tn__span take_peer_url(const char **list)
{
    struct tn__span url = {(const uint8_t *)*list, 0};
    while (url.at[url.count] != ',' && url.at[url.count] != '\0') {
        url.count++;
    }
    *list += url.count + (url.at[url.count] == ',');
    return url;
}

static bool share_peer_url(const struct tn__raft_member *a, const struct tn__raft_member *b)
{
    for (const char *of_a = a->peer_urls; *of_a != '\0';) {
        struct tn__span url = take_peer_url(&of_a);
        for (const char *of_b = b->peer_urls; *of_b != '\0';) {
            if (tn__span_compare(url, take_peer_url(&of_b)) == 0) {
                return true;
            }
        }
    }
    return false;
}

/* ---- Requests -------------------------------------------------------------------------------- */

/*
 * Find the protobuf field that holds the operation of an etcd request (put, txn, ...). The result
 * has the number 0 unless there is exactly one such field.
 */
static struct tn__protobuf_field kind_of_request(struct tn__span request)
{
    struct tn__raft_fields fields;
    if (!tn__raft_fields_read(request, &fields)) {
        return (struct tn__protobuf_field){0};
    }
    if (fields.at[2].number != 0 && fields.at[3].number != 0) {
        return (struct tn__protobuf_field){.number = RAFT_V2, .bytes = request};
    }
    struct tn__protobuf_field field;
    struct tn__protobuf_field kind = {0};
    uint32_t count = 0;
    while (count < 2 && tn__protobuf_take(&request, &field)) {
        if (field.number != RAFT_ID && field.number != RAFT_HEAD) {
            kind = field;
            count++;
        }
    }
    return count == 1 ? kind : (struct tn__protobuf_field){0};
}

/* The member ID in the v2 store path /0/members/ID/attributes, or 0 for any other path. */
static uint64_t member_of_path(struct tn__span path)
{
    if (!begins_with_text(path, "/0/members/")) {
        return 0;
    }
    struct tn__span rest = bytes_after_text(path, "/0/members/");
    uint64_t id = take_hexadecimal(&rest, 16);
    return tn__span_compare(rest, tn__span_of("/attributes")) == 0 ? id : 0;
}

static enum tn__raft_effect effect_of_v2(struct tn__span request)
{
    struct tn__raft_fields fields;
    if (!tn__raft_fields_read(request, &fields)) {
        return TN_RAFT_MAY_WRITE;
    }
    struct tn__span method = fields.at[2].bytes;
    struct tn__span path = fields.at[3].bytes;
    if (begins_with_text(path, "/0/")) {
        return member_of_path(path) != 0 ? TN_RAFT_NAMES_MEMBER : TN_RAFT_HARMLESS;
    }
    /* A quorum read, or the leader's clock tick for the expiry of v2 keys. */
    if (begins_with_text(method, "QGET") || begins_with_text(method, "SYNC")) {
        return TN_RAFT_HARMLESS;
    }
    return begins_with_text(path, "/1/") ? TN_RAFT_WRITES_V2_KEY : TN_RAFT_MAY_WRITE;
}

/*
 * Classify an AlarmRequest. Its field 1 is the action (0 get, 1 activate, 2 deactivate), and its
 * field 3 is the alarm (0 none, 1 NOSPACE, 2 CORRUPT).
 */
static enum tn__raft_effect effect_of_alarm(struct tn__span request)
{
    struct tn__raft_fields fields;
    if (!tn__raft_fields_read(request, &fields) || fields.at[1].value > 2) {
        return TN_RAFT_CHANGES_CORRUPT;
    }
    return fields.at[1].value == 0   ? TN_RAFT_HARMLESS
           : fields.at[3].value != 1 ? TN_RAFT_CHANGES_CORRUPT
           : fields.at[1].value == 1 ? TN_RAFT_RAISES_NOSPACE
                                     : TN_RAFT_CLEARS_NOSPACE;
}

/*
 * Under the NOSPACE alarm, etcd refuses a transaction with a put in either branch, whichever would
 * run. Fields 2 and 3 of a TxnRequest are the branches, and field 2 of an operation is a put.
 */
static enum tn__raft_effect effect_of_txn(struct tn__span request)
{
    struct tn__protobuf_field field;
    while (tn__protobuf_take(&request, &field)) {
        struct tn__raft_fields operation;
        if ((field.number == 2 || field.number == 3) &&
            tn__raft_fields_read(field.bytes, &operation) && operation.at[2].number != 0) {
            return TN_RAFT_NEEDS_SPACE;
        }
    }
    return TN_RAFT_MAY_WRITE;
}

enum tn__raft_effect tn__raft_entry_effect(const struct tn__raft_fields *entry)
{
    if (entry->at[1].value != RAFT_ENTRY_REQUEST) {
        return entry->at[1].value == RAFT_ENTRY_CHANGE ? TN_RAFT_CHANGES_MEMBERS
                                                       : TN_RAFT_MAY_WRITE;
    }
    if (entry->at[4].bytes.count == 0) {
        return TN_RAFT_HARMLESS;
    }
    struct tn__protobuf_field kind = kind_of_request(entry->at[4].bytes);
    switch (kind.number) {
    case RAFT_V2:
        return effect_of_v2(kind.bytes);
    case RAFT_MEMBER_ATTRIBUTES:
        return TN_RAFT_NAMES_MEMBER;
    case RAFT_PUT:
    case RAFT_LEASE_GRANT:
        return TN_RAFT_NEEDS_SPACE;
    case RAFT_TXN:
        return effect_of_txn(kind.bytes);
    case RAFT_ALARM:
        return effect_of_alarm(kind.bytes);
    case 3:    /* a Range request */
    case 11:   /* LeaseCheckpoint: the remaining TTLs of leases */
    case 1012: /* Authenticate */
    case 1013: /* AuthStatus; it and the next four only read auth settings, users or roles */
    case 1102:
    case 1106:
    case 1107:
    case 1202:
    case 1300: /* sets the cluster version */
    case 1302: /* sets the target version of a downgrade */
        return TN_RAFT_HARMLESS;
    default:
        return TN_RAFT_MAY_WRITE;
    }
}

/* ---- Members --------------------------------------------------------------------------------- */

static struct tn__raft_member *find_raft_member(struct tn__raft_members *members, uint64_t id)
{
    for (uint32_t i = 0; i < members->count; i++) {
        if (members->at[i].id == id) {
            return &members->at[i];
        }
    }
    return NULL;
}

static bool insert_raft_member(struct tn__raft_members *members,
                               const struct tn__raft_member *added)
{
    if (members->count == TN_RAFT_MEMBERS_MAX) {
        return false;
    }
    uint32_t i = members->count++;
    for (; i > 0 && members->at[i - 1].id > added->id; i--) {
        members->at[i] = members->at[i - 1];
    }
    members->at[i] = *added;
    return true;
}

static void remove_raft_member(struct tn__raft_members *members, struct tn__raft_member *member)
{
    members->count--;
    memmove(member, member + 1, (size_t)(members->at + members->count - member) * sizeof(*member));
}

/*
 * Does another member have one of `wanted`'s peer URLs? etcd rejects a membership change with such
 * a conflict, but the change is still in its log. A URL that two learners share does not count as a
 * conflict. etcd may have rejected the earlier learner because of its limit on learners, and its
 * files do not record that rejection.
 */
static bool is_peer_url_taken(const struct tn__raft_members *members,
                              const struct tn__raft_member *wanted)
{
    for (uint32_t i = 0; i < members->count; i++) {
        const struct tn__raft_member *other = &members->at[i];
        if (other->id != wanted->id && !(other->is_learner && wanted->is_learner) &&
            share_peer_url(other, wanted)) {
            return true;
        }
    }
    return false;
}

static void promote_raft_member(struct tn__raft_members *members, struct tn__raft_member *member)
{
    member->is_learner = false;
    const struct tn__raft_member voter = *member;
    for (uint32_t i = members->count; i > 0; i--) {
        if (members->at[i - 1].is_learner && share_peer_url(&members->at[i - 1], &voter)) {
            remove_raft_member(members, &members->at[i - 1]);
        }
    }
}

static bool change_raft_members(struct tn__raft_members *members, struct tn__span change)
{
    struct tn__raft_fields fields;
    (void)tn__raft_fields_read(change, &fields);
    uint64_t kind = fields.at[2].value;
    struct tn__span json = fields.at[4].bytes;
    bool promotes = bytes_after_text(json, "\"isPromote\":true").at != NULL;
    struct tn__raft_member wanted = {.id = fields.at[3].value,
                                     .is_learner = kind == RAFT_ADD_LEARNER};
    read_member_name(&wanted, json);
    read_member_urls(&wanted, json);
    struct tn__raft_member *member = find_raft_member(members, wanted.id);
    if (member == NULL) {
        bool adds = (kind == RAFT_ADD || kind == RAFT_ADD_LEARNER) && !promotes;
        return !adds || is_peer_url_taken(members, &wanted) || insert_raft_member(members, &wanted);
    }
    if (kind == RAFT_REMOVE) {
        remove_raft_member(members, member);
    } else if (kind == RAFT_ADD && promotes) {
        promote_raft_member(members, member);
    } else if (kind == RAFT_UPDATE && !is_peer_url_taken(members, &wanted)) {
        read_member_urls(member, json);
    }
    return true;
}

bool tn__raft_members_execute(struct tn__raft_members *members, const struct tn__raft_fields *entry)
{
    if (entry->at[1].value == RAFT_ENTRY_CHANGE) {
        return change_raft_members(members, entry->at[4].bytes);
    }
    struct tn__raft_fields fields;
    struct tn__protobuf_field kind = kind_of_request(entry->at[4].bytes);
    (void)tn__raft_fields_read(kind.bytes, &fields);
    struct tn__raft_member *member = find_raft_member(
        members, kind.number == RAFT_V2 ? member_of_path(fields.at[3].bytes) : fields.at[1].value);
    if (member != NULL && kind.number == RAFT_V2) {
        read_member_name(member, fields.at[4].bytes);
    } else if (member != NULL) { /* field 1 is the member id; field 1 within field 2 is its name */
        (void)tn__raft_fields_read(fields.at[2].bytes, &fields);
        struct tn__span name = fields.at[1].bytes;
        memset(member->name, 0, sizeof(member->name));
        if (name.count > 0 && name.count < sizeof(member->name)) {
            memcpy(member->name, name.at, name.count);
        }
    }
    return true;
}

/*
 * Find /0/members/MEMBER/KEY in the JSON of etcd's v2 store. The value is itself JSON. It is
 * unescaped into `json` and returned.
 */
static struct tn__span read_stored_json(struct tn__span store, uint64_t member, const char *key,
                                        char *json, size_t size)
{
    char path[64];
    struct tn__text text;
    tn__text_init(&text, path, sizeof(path));
    tn__text_add(&text, "\"Path\":\"/0/members/%llx/%s\"", (unsigned long long)member, key);
    struct tn__span rest = bytes_after_text(bytes_after_text(store, path), "\"Value\":\"");
    tn__text_init(&text, json, size);
    take_json_string(&rest, &text);
    drop_if_cut(&text);
    return tn__span_of(json);
}

bool tn__raft_members_load(struct tn__raft_log *log, struct tn__span state, struct tn__span store)
{
    struct tn__protobuf_field field;
    while (tn__protobuf_take(&state, &field)) { /* ConfState: field 1 is a voter, 2 a learner */
        struct tn__raft_member member = {.id = field.value, .is_learner = field.number == 2};
        if (field.number > 2 || find_raft_member(&log->members, member.id) != NULL) {
            continue;
        }
        char json[4096];
        read_member_name(&member,
                         read_stored_json(store, member.id, "attributes", json, sizeof(json)));
        read_member_urls(&member,
                         read_stored_json(store, member.id, "raftAttributes", json, sizeof(json)));
        if (!insert_raft_member(&log->members, &member)) {
            return false;
        }
    }
    log->has_v2_keys = bytes_after_text(store, "\"Path\":\"/1/").at != NULL;
    return true;
}

bool tn__raft_members_add_stored(struct tn__raft_members *members, struct tn__span key,
                                 struct tn__span json)
{
    struct tn__raft_member member = {
        .id = take_hexadecimal(&key, 16),
        .is_learner = bytes_after_text(json, "\"isLearner\":true").at != NULL,
    };
    read_member_name(&member, json);
    read_member_urls(&member, json);
    return find_raft_member(members, member.id) != NULL || insert_raft_member(members, &member);
}
