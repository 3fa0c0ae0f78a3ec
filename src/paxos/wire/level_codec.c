/* LEVEL frames to bytes and back: see level_codec.h. */
#include "paxos/wire/level_codec.h"

#include "common/base/bytes.h"

void tn__level_message_write(uint8_t *bytes, const struct tn__frame_header *header,
                             const struct tn__level_message *message)
{
    struct tn__frame_header whole = *header;
    whole.kind = TN_FRAME_LEVEL;
    whole.length = TN_FRAME_LEVEL_BYTES;
    tn__put_u64(bytes + TN_FRAME_HEADER_BYTES, (uint64_t)message->stored << 8 | message->kind);
    tn__put_u64(bytes + TN_FRAME_HEADER_BYTES + 8, message->question);
    tn__frame_seal(bytes, &whole);
}

bool tn__level_message_read(const uint8_t *bytes, struct tn__level_message *message)
{
    const uint8_t *body = bytes + TN_FRAME_HEADER_BYTES;
    *message = (struct tn__level_message){
        .kind = body[0], .stored = body[1], .question = tn__get_u64(body + 8)};
    return tn__get_u64(body) >> 16 == 0 && message->kind >= TN_LEVEL_MESSAGE_QUESTION &&
           message->kind <= TN_LEVEL_MESSAGE_NOTICE && message->stored >= TN_FEATURE_LEVEL_FIRST;
}
