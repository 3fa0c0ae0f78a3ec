/* The messages of forwarding as bytes: see lease_forward_note.h for the layout. */
#include "node/locks/lease_forward_note.h"

#include "common/base/assert.h"
#include "common/base/bytes.h"

enum { IDENTITY_CERTIFIED = 1, IDENTITY_DERIVED = 2, IDENTITY_FLAGS = 3 };
enum { REPLY_OWNER = 1, REPLY_HELD = 2, REPLY_RETURNS = 4, REPLY_ADOPTABLE = 8, REPLY_FLAGS = 15 };

bool tn__forward_is_note(struct tn__span note)
{
    return note.count >= 8 && (tn__get_u64(note.at) == TN_FORWARD_REQUEST_KIND ||
                               tn__get_u64(note.at) == TN_FORWARD_REPLY_KIND);
}

/* ---- Writing --------------------------------------------------------------------------------- */

struct forward_writer {
    uint8_t *bytes;
    size_t count;
};

static void write_forward_number(struct forward_writer *writer, uint64_t number, uint32_t width)
{
    tn_assert(writer->count + width <= TN_FORWARD_NOTE_BYTES_MAX);
    for (uint32_t i = 0; i < width; i++) {
        writer->bytes[writer->count++] = (uint8_t)(number >> (8 * i));
    }
}

static void write_forward_text(struct forward_writer *writer, struct tn__span text)
{
    write_forward_number(writer, text.count, 2);
    tn_assert(writer->count + text.count <= TN_FORWARD_NOTE_BYTES_MAX);
    if (text.count > 0) {
        memcpy(writer->bytes + writer->count, text.at, text.count);
    }
    writer->count += text.count;
}

struct tn__span tn__forward_request_write(uint8_t bytes[TN_FORWARD_NOTE_BYTES_MAX],
                                          const struct tn__forward_request *request)
{
    const struct tn__forward_identity *identity = &request->identity;
    struct forward_writer writer = {.bytes = bytes};
    write_forward_number(&writer, TN_FORWARD_REQUEST_KIND, 8);
    write_forward_number(&writer, request->operation, 1);
    write_forward_number(&writer, request->number, 8);
    write_forward_number(&writer, request->sent, 8);
    write_forward_number(&writer, request->lock.high, 8);
    write_forward_number(&writer, request->lock.low, 8);
    write_forward_number(&writer, request->version, 8);
    write_forward_number(&writer, request->ttl_ns, 8);
    write_forward_number(&writer, request->table, 1);
    write_forward_number(&writer, request->group, 4);
    write_forward_number(&writer, request->successor, 2);
    write_forward_number(&writer, request->connection, 4);
    write_forward_number(&writer,
                         (identity->is_certified ? IDENTITY_CERTIFIED : 0U) |
                             (identity->is_derived ? IDENTITY_DERIVED : 0U),
                         1);
    write_forward_number(&writer, identity->certificate_id, 8);
    write_forward_text(&writer, request->name);
    write_forward_text(&writer, request->request_id);
    write_forward_text(&writer, identity->client);
    write_forward_text(&writer, identity->user);
    write_forward_text(&writer, identity->token);
    write_forward_text(&writer, identity->address);
    return (struct tn__span){bytes, writer.count};
}

struct tn__span tn__forward_reply_write(uint8_t bytes[TN_FORWARD_NOTE_BYTES_MAX],
                                        const struct tn__forward_reply *reply)
{
    struct forward_writer writer = {.bytes = bytes};
    write_forward_number(&writer, TN_FORWARD_REPLY_KIND, 8);
    write_forward_number(&writer, reply->operation, 1);
    write_forward_number(&writer, reply->number, 8);
    write_forward_number(&writer, reply->sent, 8);
    write_forward_number(&writer, reply->lock.high, 8);
    write_forward_number(&writer, reply->lock.low, 8);
    write_forward_number(&writer, reply->version, 8);
    write_forward_number(&writer, reply->ttl_ns, 8);
    write_forward_number(&writer, reply->table, 1);
    write_forward_number(&writer, reply->verdict, 1);
    write_forward_number(&writer, reply->event, 1);
    write_forward_number(&writer,
                         (reply->is_owner ? REPLY_OWNER : 0U) | (reply->is_held ? REPLY_HELD : 0U) |
                             (reply->returns ? REPLY_RETURNS : 0U) |
                             (reply->is_adoptable ? REPLY_ADOPTABLE : 0U),
                         1);
    write_forward_number(&writer, reply->valid_ns, 8);
    write_forward_number(&writer, reply->remaining_ns, 8);
    write_forward_number(&writer, reply->held_ns, 8);
    write_forward_number(&writer, reply->renewals, 4);
    write_forward_number(&writer, reply->waiting, 4);
    write_forward_number(&writer, reply->waiters_count, 1);
    write_forward_text(&writer, reply->name);
    write_forward_text(&writer, reply->url);
    write_forward_text(&writer, reply->holder.label);
    write_forward_text(&writer, reply->holder.address);
    for (uint32_t i = 0; i < reply->waiters_count; i++) {
        write_forward_text(&writer, reply->waiters[i].label);
        write_forward_text(&writer, reply->waiters[i].address);
    }
    return (struct tn__span){bytes, writer.count};
}

/* ---- Reading --------------------------------------------------------------------------------- */

/* After the first fault, each field is read as zero. */
struct forward_reader {
    struct tn__span rest;
    bool has_failed;
};

static struct tn__span read_forward_bytes(struct forward_reader *reader, size_t count)
{
    reader->has_failed = reader->has_failed || count > reader->rest.count;
    const struct tn__span bytes = {reader->rest.at, reader->has_failed ? 0 : count};
    reader->rest.at += bytes.count;
    reader->rest.count -= bytes.count;
    return bytes;
}

static uint64_t read_forward_number(struct forward_reader *reader, uint32_t width, uint64_t most)
{
    struct tn__span bytes = read_forward_bytes(reader, width);
    uint64_t number = 0;
    for (size_t i = 0; i < bytes.count; i++) {
        number |= (uint64_t)bytes.at[i] << (8 * i);
    }
    reader->has_failed = reader->has_failed || number > most;
    return reader->has_failed ? 0 : number;
}

static struct tn__span read_forward_text(struct forward_reader *reader, size_t bytes_max)
{
    return read_forward_bytes(reader, (size_t)read_forward_number(reader, 2, bytes_max));
}

static bool has_needed_fields(const struct tn__forward_request *request)
{
    bool needs_name =
        tn__forward_is_check(request->operation) || request->operation == TN_FORWARD_FIND ||
        request->operation == TN_FORWARD_WHO || request->operation == TN_FORWARD_END ||
        request->operation == TN_FORWARD_RELEASE_ALL;
    return request->operation != 0 && request->operation != TN_FORWARD_EVENT &&
           (request->name.count > 0 || !needs_name) &&
           (request->request_id.count > 0 || request->operation != TN_FORWARD_FIND) &&
           (request->ttl_ns == 0 || request->ttl_ns >= TN__CLIENT_TTL_NS_MIN);
}

bool tn__forward_request_read(struct tn__span note, struct tn__forward_request *request)
{
    struct forward_reader reader = {.rest = note};
    struct tn__forward_identity *identity = &request->identity;
    if (read_forward_number(&reader, 8, UINT64_MAX) != TN_FORWARD_REQUEST_KIND) {
        return false;
    }
    request->operation = (uint8_t)read_forward_number(&reader, 1, TN_FORWARD_OPERATIONS_END - 1);
    request->number = read_forward_number(&reader, 8, UINT64_MAX);
    request->sent = read_forward_number(&reader, 8, UINT64_MAX);
    request->lock.high = read_forward_number(&reader, 8, UINT64_MAX);
    request->lock.low = read_forward_number(&reader, 8, UINT64_MAX);
    request->version = read_forward_number(&reader, 8, UINT64_MAX);
    request->ttl_ns = read_forward_number(&reader, 8, TN__CLIENT_TTL_NS_MAX);
    request->table = (uint8_t)read_forward_number(&reader, 1, TN_TABLES_MAX - 1);
    request->group = (uint32_t)read_forward_number(&reader, 4, TN_GROUP_ID_MAX);
    request->successor = (tn_node_id)read_forward_number(&reader, 2, TN_NODE_ID_MAX);
    request->connection = (uint32_t)read_forward_number(&reader, 4, UINT32_MAX);
    uint64_t flags = read_forward_number(&reader, 1, IDENTITY_FLAGS);
    identity->is_certified = (flags & IDENTITY_CERTIFIED) != 0;
    identity->is_derived = (flags & IDENTITY_DERIVED) != 0;
    identity->certificate_id = read_forward_number(&reader, 8, UINT64_MAX);
    request->name =
        read_forward_text(&reader, request->operation == TN_FORWARD_STALL ? TN_LOCK_NAME_BYTES_MAX
                                                                          : TN_NAME_BYTES_MAX);
    request->request_id = read_forward_text(&reader, TN_LOCK_REQUEST_BYTES_MAX);
    identity->client = read_forward_text(&reader, TN_FORWARD_CLIENT_BYTES_MAX);
    identity->user = read_forward_text(&reader, TN_FORWARD_CLIENT_BYTES_MAX);
    identity->token = read_forward_text(&reader, TN_FORWARD_TOKEN_BYTES_MAX);
    identity->address = read_forward_text(&reader, TN__CLIENT_ADDRESS_BYTES_MAX);
    return !reader.has_failed && reader.rest.count == 0 && has_needed_fields(request);
}

static struct tn__lease_waiter read_forward_client(struct forward_reader *reader)
{
    struct tn__lease_waiter client;
    client.label = read_forward_text(reader, TN_LABEL_BYTES_MAX);
    client.address = read_forward_text(reader, TN__CLIENT_ADDRESS_BYTES_MAX);
    return client;
}

bool tn__forward_reply_read(struct tn__span note, struct tn__forward_reply *reply)
{
    struct forward_reader reader = {.rest = note};
    if (read_forward_number(&reader, 8, UINT64_MAX) != TN_FORWARD_REPLY_KIND) {
        return false;
    }
    reply->operation = (uint8_t)read_forward_number(&reader, 1, TN_FORWARD_OPERATIONS_END - 1);
    reply->number = read_forward_number(&reader, 8, UINT64_MAX);
    reply->sent = read_forward_number(&reader, 8, UINT64_MAX);
    reply->lock.high = read_forward_number(&reader, 8, UINT64_MAX);
    reply->lock.low = read_forward_number(&reader, 8, UINT64_MAX);
    reply->version = read_forward_number(&reader, 8, UINT64_MAX);
    reply->ttl_ns = read_forward_number(&reader, 8, TN_DURATION_NS_MAX);
    reply->table = (uint8_t)read_forward_number(&reader, 1, TN_TABLES_MAX - 1);
    reply->verdict = (uint8_t)read_forward_number(&reader, 1, TN__CLIENT_VERDICTS_END - 1);
    reply->event = (uint8_t)read_forward_number(&reader, 1, TN__CLIENT_FAILED);
    uint64_t flags = read_forward_number(&reader, 1, REPLY_FLAGS);
    reply->is_owner = (flags & REPLY_OWNER) != 0;
    reply->is_held = (flags & REPLY_HELD) != 0;
    reply->returns = (flags & REPLY_RETURNS) != 0;
    reply->is_adoptable = (flags & REPLY_ADOPTABLE) != 0;
    reply->valid_ns = read_forward_number(&reader, 8, INT64_MAX);
    reply->remaining_ns = read_forward_number(&reader, 8, INT64_MAX);
    reply->held_ns = read_forward_number(&reader, 8, INT64_MAX);
    reply->renewals = (uint32_t)read_forward_number(&reader, 4, UINT32_MAX);
    reply->waiting = (uint32_t)read_forward_number(&reader, 4, TN__CLIENTS_MAX);
    reply->waiters_count = (uint32_t)read_forward_number(&reader, 1, TN_FORWARD_WAITERS_MAX);
    reply->name = read_forward_text(&reader, TN_NAME_BYTES_MAX);
    reply->url = read_forward_text(&reader, TN_CLIENT_URL_BYTES_MAX);
    reply->holder = read_forward_client(&reader);
    for (uint32_t i = 0; i < reply->waiters_count; i++) {
        reply->waiters[i] = read_forward_client(&reader);
    }
    return !reader.has_failed && reader.rest.count == 0 && reply->operation != 0 &&
           (reply->operation == TN_FORWARD_EVENT) == (reply->event > TN__CLIENT_GRANTED);
}
