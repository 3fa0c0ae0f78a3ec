/* HELLO and REFUSAL bodies from any bytes (the first says which): what is accepted is valid, can be
 * answered, and is written as the same bytes again. Two things may differ: what later versions
 * append, and four bytes that only earlier versions used. */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "common/base/assert.h"
#include "node/replica/peers/greeting.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_hello(const uint8_t *bytes, const struct tn__frame_header *header)
{
    static const struct tn__member_start none[TN_MEMBERS_MAX];
    static const struct tn__hello ours = {
        .restart_word = 1,
        .cluster_id = {'0', '1', '2', '3', '4', '5', '6', '7', '8', '9', 'a', 'b', 'c', 'd', 'e',
                       'f'},
        .drift_ppm = 500,
        .node = 1,
        .version_min = TN_PROTOCOL_VERSION_MIN,
        .version_max = TN_PROTOCOL_VERSION_MAX,
        .tables_count = 1,
        .members = {.count = 3, .ids = {1, 2, 3}, .names = {"one", "two", "three"}},
        .table_names = {"jobs"},
        .tables = {{1000000000, 1100000000, 1100000000}},
        .name = "one",
    };
    struct tn__hello theirs;
    if (tn__hello_read(bytes, header, &theirs) != TN_OK) {
        return;
    }
    tn_assert(tn__hello_valid(&theirs));
    struct tn__greeting greeting;
    struct tn__hello_arrival arrival = {.hello = &theirs, .dialled = TN_HELLO_NO_MEMBER};
    struct tn__hello_answer answer;
    tn__greeting_init(&greeting, &ours, none, false);
    tn__greeting_answer(&greeting, &arrival, &answer);
    if (answer.error == TN_OK) {
        (void)tn__greeting_agreed(&greeting, answer.member, &answer.accepted);
    }
    tn__greeting_check(&greeting);
    uint8_t again[TN_FRAME_GREETING_BYTES_MAX];
    uint32_t length = tn__hello_write(again, &theirs, header->receiver, header->counter);
    tn_assert(length <= header->length);
    tn_assert(memcmp(again + TN_FRAME_HEADER_BYTES, bytes + TN_FRAME_HEADER_BYTES,
                     length - TN_FRAME_HEADER_BYTES) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 1 || size - 1 > TN_FRAME_GREETING_BYTES_MAX - TN_FRAME_HEADER_BYTES) {
        return 0;
    }
    uint8_t bytes[TN_FRAME_GREETING_BYTES_MAX] = {0};
    memcpy(bytes + TN_FRAME_HEADER_BYTES, data + 1, size - 1);
    struct tn__frame_header header = {
        .length = (uint32_t)(TN_FRAME_HEADER_BYTES + size - 1),
        .restart_word = 0x100000002ULL,
        .sender = 2,
        .receiver = 1,
        .version = size > 2 && data[2] > 0 ? data[2] : 1,
        .kind = data[0] % 2 == 0 ? TN_FRAME_HELLO : TN_FRAME_REFUSAL,
    };
    if (header.kind == TN_FRAME_REFUSAL) {
        struct tn__refusal refusal;
        if (tn__refusal_read(bytes, &header, &refusal) == TN_OK) {
            tn_assert(refusal.error < 0);
            tn_assert(strlen(refusal.text) <= TN_REFUSAL_TEXT_BYTES_MAX);
        }
        return 0;
    }
    if (size >= 25) {
        header.cluster_tag = tn__frame_cluster_tag(bytes + TN_FRAME_HEADER_BYTES + 8);
    }
    tn__frame_seal(bytes, &header);
    memset(bytes + TN_FRAME_HEADER_BYTES + 24, 0, 4); /* unused since version 2 */
    try_hello(bytes, &header);
    return 0;
}
