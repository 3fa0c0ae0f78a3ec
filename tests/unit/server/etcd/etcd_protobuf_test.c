/* Messages as protobuf. The bytes are written by hand, from the field numbers of the protocol. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "common/base/random.h"
#include "server/etcd/items.h"
#include "server/etcd/messages.h"
#include "server/etcd/protobuf.h"
#include "support/etcd_message.h"
#include "support/heap_memory.h"

#define ARENA_BYTES_MAX ((size_t)1 << 24)
#define SPAN(text) ((struct tn__span){(const uint8_t *)(text), sizeof(text) - 1})

static int64_t blocks;
static struct tn__memory memory;
static struct tn__arena arena;

static int begin(void **state)
{
    (void)state;
    memory = heap_memory(&blocks);
    tn__arena_init(&arena, &memory, ARENA_BYTES_MAX);
    return 0;
}

static int end(void **state)
{
    (void)state;
    tn__arena_clear(&arena);
    return blocks != 0;
}

static void assert_written(const struct tn__etcd_type *type, const void *message,
                           struct tn__span expected)
{
    uint8_t bytes[256];
    assert_int_equal(tn__protobuf_size(type, message), expected.count);
    assert_ptr_equal(tn__protobuf_write(type, message, bytes), bytes + expected.count);
    assert_memory_equal(bytes, expected.at, expected.count);
}

static bool reads(const struct tn__etcd_type *type, struct tn__span bytes, void *message)
{
    memset(message, 0, type->bytes);
    return tn__protobuf_read(type, bytes.at, bytes.count, &arena, message);
}

/* Both ways. */
static void assert_is(const struct tn__etcd_type *type, const void *message, struct tn__span bytes)
{
    assert_written(type, message, bytes);
    void *read = tn__arena_take(&arena, type->bytes);
    assert_true(reads(type, bytes, read));
    assert_true(etcd_message_equal(type, message, read));
}

static void zero_is_absent(void **state)
{
    (void)state;
    struct tn__etcd_put_request put = {.key = SPAN("")};
    assert_is(&tn__etcd_put_request_type, &put, SPAN(""));
    put = (struct tn__etcd_put_request){.key = SPAN("ab"), .value = SPAN("c"), .prev_kv = true};
    assert_is(&tn__etcd_put_request_type, &put,
              SPAN("\x0a\x02"
                   "ab"
                   "\x12\x01"
                   "c"
                   "\x20\x01"));
}

static void numbers_take_one_byte_for_seven_bits_and_ten_below_zero(void **state)
{
    (void)state;
    struct tn__etcd_header header = {
        .cluster_id = UINT64_MAX, .member_id = 127, .revision = 128, .raft_term = 300};
    assert_is(&tn__etcd_header_type, &header,
              SPAN("\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x10\x7f\x18\x80\x01\x20\xac\x02"));
    struct tn__etcd_watch_cancel_request cancel = {.watch_id = -1};
    assert_is(&tn__etcd_watch_cancel_request_type, &cancel,
              SPAN("\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"));
}

static void a_oneof_that_is_present_is_written_though_it_is_zero(void **state)
{
    (void)state;
    struct tn__etcd_compare compare = {.target = TN_ETCD_COMPARE_CREATE,
                                       .key = SPAN("k"),
                                       .which = 5,
                                       .mod_revision = 9,
                                       .range_end = SPAN("l")};
    assert_is(&tn__etcd_compare_type, &compare,
              SPAN("\x10\x01\x1a\x01"
                   "k"
                   "\x28\x00"
                   "\x82\x04\x01l"));
    compare.which = 7;
    assert_is(&tn__etcd_compare_type, &compare,
              SPAN("\x10\x01\x1a\x01"
                   "k"
                   "\x3a\x00"
                   "\x82\x04\x01l"));
    struct tn__etcd_watch_progress_request progress = {0};
    struct tn__etcd_watch_request request = {.which = 3, .progress_request = &progress};
    assert_is(&tn__etcd_watch_request_type, &request, SPAN("\x1a\x00"));
}

static void messages_nest_and_repeat(void **state)
{
    (void)state;
    struct tn__etcd_compare compare = {
        .target = TN_ETCD_COMPARE_MOD, .key = SPAN("k"), .which = 6, .mod_revision = 5};
    struct tn__etcd_put_request put = {.key = SPAN("k"), .value = SPAN("v")};
    struct tn__etcd_range_request range = {.key = SPAN("k")};
    struct tn__etcd_request_op success[] = {
        {.which = TN_ETCD_OP_PUT, .request_put = &put},
        {.which = TN_ETCD_OP_RANGE, .request_range = &range},
    };
    struct tn__etcd_txn_request txn = {.compare = {&compare, 1}, .success = {success, 2}};
    assert_is(&tn__etcd_txn_request_type, &txn,
              SPAN("\x0a\x07\x10\x02\x1a\x01k\x30\x05"
                   "\x12\x08\x12\x06\x0a\x01k\x12\x01v"
                   "\x12\x05\x0a\x03\x0a\x01k"));
}

static void members_and_the_state_of_one(void **state)
{
    (void)state;
    struct tn__span urls[] = {SPAN("a"), SPAN("b")};
    struct tn__etcd_member members[] = {
        {.id = 9, .name = SPAN("n1"), .peer_urls = {urls, 2}, .client_urls = {urls, 1}},
        {.id = 10, .is_learner = true},
    };
    struct tn__etcd_members_response list = {.members = {members, 2}};
    assert_is(&tn__etcd_members_response_type, &list,
              SPAN("\x12\x0f\x08\x09\x12\x02n1\x1a\x01\x61\x1a\x01\x62\x22\x01\x61"
                   "\x12\x04\x08\x0a\x28\x01"));
    struct tn__etcd_status_response status = {.version = SPAN("3"),
                                              .db_size = 1,
                                              .leader = 2,
                                              .raft_index = 3,
                                              .raft_term = 4,
                                              .raft_applied_index = 5,
                                              .errors = {urls, 1},
                                              .db_size_in_use = 6,
                                              .is_learner = true};
    assert_is(&tn__etcd_status_response_type, &status,
              SPAN("\x12\x01\x33\x18\x01\x20\x02\x28\x03\x30\x04\x38\x05"
                   "\x42\x01\x61\x48\x06\x50\x01"));
}

static void repeated_numbers_are_read_packed_and_one_by_one(void **state)
{
    (void)state;
    struct tn__etcd_watch_create_request request;
    const struct tn__etcd_type *type = &tn__etcd_watch_create_request_type;
    assert_true(
        reads(type, SPAN("\x28\x00\x2a\x00\x28\x01\x2a\x03\x01\x80\x01\x40\x01"), &request));
    assert_int_equal(request.filters.count, 4);
    static const uint32_t filters[] = {0, 1, 1, 128};
    assert_memory_equal(request.filters.at, filters, sizeof(filters));
    assert_true(request.fragment);
}

static void unknown_fields_of_each_wire_type_are_skipped(void **state)
{
    (void)state;
    struct tn__etcd_lease_revoke_request request;
    const struct tn__etcd_type *type = &tn__etcd_lease_revoke_request_type;
    assert_true(reads(type,
                      SPAN("\x10\x96\x01"
                           "\x19........"
                           "\x22\x03..."
                           "\x2d...."
                           "\x08\x07"
                           "\xf8\xff\xff\xff\x0f\x00"),
                      &request));
    assert_int_equal(request.id, 7);
}

static void of_two_values_the_last_one_counts(void **state)
{
    (void)state;
    struct tn__etcd_request_op op;
    const struct tn__etcd_type *type = &tn__etcd_request_op_type;
    assert_true(reads(type, SPAN("\x0a\x03\x0a\x01k\x1a\x02\x18\x01\x1a\x03\x0a\x01l"), &op));
    assert_int_equal(op.which, TN_ETCD_OP_DELETE_RANGE);
    assert_int_equal(op.request_delete_range->key.at[0], 'l');
    assert_false(op.request_delete_range->prev_kv);
}

static void what_is_no_message_is_refused(void **state)
{
    (void)state;
    static const struct tn__span cases[] = {
        {(const uint8_t *)"\x0a", 1},                                              /* cut */
        {(const uint8_t *)"\x0a\x02k", 3},                                         /* too short */
        {(const uint8_t *)"\x0a\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01k", 12},    /* 2^64 - 1 */
        {(const uint8_t *)"\x08\x01", 2},                                          /* a number */
        {(const uint8_t *)"\x1a\x00", 2},                                          /* no number */
        {(const uint8_t *)"\x18\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", 12}, /* too long */
        {(const uint8_t *)"\x00\x01", 2},                                          /* field 0 */
        {(const uint8_t *)"\x7b\x7c", 2},                                          /* a group */
        {(const uint8_t *)"\x7d...", 4},                                           /* cut */
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        /* In a block of their size, so that a sanitizer sees a read past them. */
        uint8_t *copy = malloc(cases[i].count);
        assert_non_null(copy);
        memcpy(copy, cases[i].at, cases[i].count);
        struct tn__etcd_put_request put;
        assert_false(
            reads(&tn__etcd_put_request_type, (struct tn__span){copy, cases[i].count}, &put));
        free(copy);
    }
}

/* A transaction in a transaction in a transaction ..., the innermost one empty. */
static bool reads_nested(uint32_t levels)
{
    uint8_t bytes[1024];
    size_t start = sizeof(bytes);
    for (uint32_t level = levels; level > 0; level--) {
        size_t length = sizeof(bytes) - start;
        start -= 3;
        bytes[start] = level % 2 == 0 ? 0x22 : 0x12; /* request_txn, or success */
        bytes[start + 1] = (uint8_t)(length | 0x80);
        bytes[start + 2] = (uint8_t)(length >> 7);
    }
    struct tn__etcd_txn_request txn;
    return reads(&tn__etcd_txn_request_type, (struct tn__span){bytes + start, 3U * levels}, &txn);
}

static void nesting_is_bounded(void **state)
{
    (void)state;
    assert_true(reads_nested(1));
    assert_true(reads_nested(TN__ETCD_NESTING_MAX));
    assert_false(reads_nested(TN__ETCD_NESTING_MAX + 1));
}

static void a_small_arena_refuses_a_large_message(void **state)
{
    (void)state;
    struct tn__arena small;
    tn__arena_init(&small, &memory, 1000);
    uint8_t bytes[200];
    for (size_t i = 0; i < sizeof(bytes); i += 2) {
        memcpy(bytes + i, "\x0a\x00", 2);
    }
    struct tn__etcd_txn_request txn = {0};
    assert_false(tn__protobuf_read(&tn__etcd_txn_request_type, bytes, sizeof(bytes), &small, &txn));
    tn__arena_clear(&small);
}

static void only_a_request_has_a_bound_on_its_lists(void **state)
{
    (void)state;
    static uint8_t bytes[2 * 10001];
    for (size_t i = 0; i < sizeof(bytes); i += 2) {
        bytes[i] = 0x0a; /* an empty comparison */
    }
    const struct tn__etcd_type *type = &tn__etcd_txn_request_type;
    struct tn__etcd_txn_request txns[3] = {0};
    struct tn__protobuf_unknown unknown;
    struct tn__arena large;
    tn__arena_init(&large, &memory, SIZE_MAX);
    struct tn__span request = {bytes, sizeof(bytes)};
    assert_false(tn__protobuf_read_request(type, request, &large, &txns[0], &unknown));
    assert_true(unknown.length && large.bytes == 0);
    request.count -= 2;
    assert_true(tn__protobuf_read_request(type, request, &large, &txns[1], &unknown));
    assert_true(tn__protobuf_read(type, bytes, sizeof(bytes), &large, &txns[2]));
    tn__arena_clear(&large);
}

static void random_messages_come_back(void **state)
{
    (void)state;
    uint64_t random = 11;
    for (uint32_t round = 0; round < 300; round++) {
        for (const struct tn__etcd_type *const *type = etcd_types; *type != NULL; type++) {
            void *message = tn__arena_take(&arena, (*type)->bytes);
            void *read = tn__arena_take(&arena, (*type)->bytes);
            etcd_message_fill(*type, &random, 5, &arena, message);
            size_t size = tn__protobuf_size(*type, message);
            uint8_t *bytes = tn__arena_take(&arena, size);
            assert_ptr_equal(tn__protobuf_write(*type, message, bytes), bytes + size);
            assert_true(reads(*type, (struct tn__span){bytes, size}, read));
            if (!etcd_message_equal(*type, message, read)) {
                fail_msg("a %s comes back changed", (*type)->name);
            }
            tn__arena_clear(&arena);
        }
    }
}

static size_t aligned(size_t offset, size_t alignment)
{
    return (offset + alignment - 1) / alignment * alignment;
}

/* The rows of a table and the members of its struct: in the same order, without a gap. */
static void tables_describe_their_structs(void **state)
{
    (void)state;
    for (const struct tn__etcd_type *const *at = etcd_types; *at != NULL; at++) {
        const struct tn__etcd_type *type = *at;
        size_t end_before = 0;
        for (uint32_t i = 0; i < type->fields_count; i++) {
            const struct tn__etcd_field *field = &type->fields[i];
            assert_true(i == 0 || type->fields[i - 1].number < field->number);
            assert_true(!field->in_oneof || type->which_offset >= 0);
            if (type->which_offset == (int32_t)aligned(end_before, sizeof(uint32_t))) {
                end_before = (size_t)type->which_offset + sizeof(uint32_t);
            }
            size_t bytes = field->repeated                  ? 2 * sizeof(void *)
                           : field->kind == TN_ETCD_MESSAGE ? sizeof(void *)
                                                            : tn__etcd_item_bytes(field);
            size_t alignment = bytes > sizeof(void *) ? sizeof(void *) : bytes;
            assert_int_equal(field->offset, aligned(end_before, alignment));
            end_before = field->offset + bytes;
        }
        assert_in_range(type->bytes, end_before, end_before + sizeof(void *) - 1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(zero_is_absent),
        cmocka_unit_test(numbers_take_one_byte_for_seven_bits_and_ten_below_zero),
        cmocka_unit_test(a_oneof_that_is_present_is_written_though_it_is_zero),
        cmocka_unit_test(messages_nest_and_repeat),
        cmocka_unit_test(members_and_the_state_of_one),
        cmocka_unit_test(repeated_numbers_are_read_packed_and_one_by_one),
        cmocka_unit_test(unknown_fields_of_each_wire_type_are_skipped),
        cmocka_unit_test(of_two_values_the_last_one_counts),
        cmocka_unit_test(what_is_no_message_is_refused),
        cmocka_unit_test(nesting_is_bounded),
        cmocka_unit_test(a_small_arena_refuses_a_large_message),
        cmocka_unit_test(only_a_request_has_a_bound_on_its_lists),
        cmocka_unit_test(random_messages_come_back),
        cmocka_unit_test(tables_describe_their_structs),
    };
    return cmocka_run_group_tests(tests, begin, end);
}
