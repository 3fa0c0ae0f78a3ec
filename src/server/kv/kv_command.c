/* Commands and results as bytes. */
#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "server/etcd/protobuf.h"
#include "server/kv/kv_internal.h"

/* A command of a client begins with FROM_CLIENT, the length of the user's name, `since`, and the
 * name. Its certificate may stand before that, in the same form, with the id as the number. */
#define FROM_CLIENT 0xffU
#define FROM_CERTIFICATE 0xfeU
#define FROM_BYTES 10U

/* Append the first byte and room for a message. Returns the end. */
static uint8_t *append_room(uint8_t first, size_t message_bytes, const struct tn__memory *memory,
                            struct tn__buffer *bytes)
{
    bool room = tn__buffer_make_room(bytes, memory, 1 + message_bytes);
    tn_assert(room);
    bytes->bytes[bytes->length] = first;
    bytes->length += 1 + message_bytes;
    return bytes->bytes + bytes->length;
}

void tn__kv_write(uint8_t first, const struct tn__etcd_type *type, const void *message,
                  const struct tn__memory *memory, struct tn__buffer *bytes)
{
    uint8_t *end = append_room(first, tn__protobuf_size(type, message), memory, bytes);
    (void)tn__protobuf_write_before(type, message, end);
}

void tn__kv_command(enum tn__kv_command command, const void *request,
                    const struct tn__memory *memory, struct tn__buffer *bytes)
{
    const struct tn__kv_row *row = tn__kv_row_of(command);
    tn_assert(row != NULL);
    size_t count = tn__protobuf_size_marked(row->request, request);
    uint8_t *end = append_room((uint8_t)command, count, memory, bytes);
    (void)tn__protobuf_write_marked_before(row->request, request, end);
}

static void append_sender(uint8_t kind, struct tn__span user, uint64_t number,
                          const struct tn__memory *memory, struct tn__buffer *bytes)
{
    tn_assert(user.count <= TN_KV_USER_BYTES_MAX);
    bool room = tn__buffer_make_room(bytes, memory, FROM_BYTES + user.count);
    tn_assert(room);
    uint8_t *to = bytes->bytes + bytes->length;
    to[0] = kind;
    to[1] = (uint8_t)user.count;
    tn__put_u64(to + 2, number);
    if (user.count > 0) {
        memcpy(to + FROM_BYTES, user.at, user.count);
    }
    bytes->length += FROM_BYTES + user.count;
}

void tn__kv_command_from(const struct tn__kv_client *client, const struct tn__memory *memory,
                         struct tn__buffer *bytes)
{
    if (client->certificate.user.count > 0) {
        append_sender(FROM_CERTIFICATE, client->certificate.user, client->certificate.id, memory,
                      bytes);
    }
    append_sender(FROM_CLIENT, client->user, client->since, memory, bytes);
}

static bool take_sender(uint8_t kind, struct tn__span *command, struct tn__span *user,
                        uint64_t *number)
{
    const uint8_t *at = command->at;
    if (command->count < FROM_BYTES || at[0] != kind || command->count - FROM_BYTES < at[1]) {
        return false;
    }
    *user = (struct tn__span){at + FROM_BYTES, at[1]};
    *number = tn__get_u64(at + 2);
    command->at += FROM_BYTES + user->count;
    command->count -= FROM_BYTES + user->count;
    return true;
}

bool tn__kv_take_client(struct tn__span *command, struct tn__kv_client *client)
{
    *client = (struct tn__kv_client){0};
    struct tn__kv_credential *certificate = &client->certificate;
    bool has_certificate =
        take_sender(FROM_CERTIFICATE, command, &certificate->user, &certificate->id);
    return take_sender(FROM_CLIENT, command, &client->user, &client->since) || has_certificate;
}

enum tn__etcd_error tn__kv_result(enum tn__kv_command command, const void *bytes, size_t count,
                                  struct tn__arena *arena, void *response)
{
    const struct tn__kv_row *row = tn__kv_row_of(command);
    tn_assert(row != NULL);
    memset(response, 0, row->response->bytes);
    const uint8_t *at = bytes;
    if (count == 0) {
        return TN_ETCD_ERROR_TIMEOUT; /* it was executed, but its result is not known */
    }
    if (at[0] != TN_ETCD_ERROR_NONE) {
        return at[0] < TN_ETCD_ERRORS_END ? (enum tn__etcd_error)at[0] : TN_ETCD_ERROR_TIMEOUT;
    }
    return tn__protobuf_read_response(row->response, at + 1, count - 1, arena, response)
               ? TN_ETCD_ERROR_NONE
               : TN_ETCD_ERROR_TIMEOUT;
}
