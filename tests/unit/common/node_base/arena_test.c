/* The arena, and buffers that grow: the bytes are apart, zeroed, aligned, bounded and freed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>

#include "common/node_base/arena.h"
#include "common/base/random.h"
#include "support/heap_memory.h"

#define PIECES 2000U

static void pieces_are_zeroed_aligned_and_apart(void **state)
{
    (void)state;
    static uint8_t *pieces[PIECES];
    static size_t lengths[PIECES];
    int64_t blocks = 0;
    struct tn__memory memory = heap_memory(&blocks);
    struct tn__arena arena;
    tn__arena_init(&arena, &memory, SIZE_MAX);
    uint64_t random = 3;
    for (uint32_t round = 0; round < 3; round++) {
        for (uint32_t i = 0; i < PIECES; i++) {
            lengths[i] = tn__random_below(&random, i % 100 == 0 ? 200000 : 300);
            pieces[i] = tn__arena_take(&arena, lengths[i]);
            assert_non_null(pieces[i]);
            assert_int_equal((uintptr_t)pieces[i] % 16, 0);
            for (size_t j = 0; j < lengths[i]; j++) {
                assert_int_equal(pieces[i][j], 0);
            }
            memset(pieces[i], (int)(i % 255 + 1), lengths[i]);
        }
        for (uint32_t i = 0; i < PIECES; i++) {
            for (size_t j = 0; j < lengths[i]; j++) {
                assert_int_equal(pieces[i][j], i % 255 + 1);
            }
        }
        assert_true(blocks > 0);
        tn__arena_clear(&arena);
        assert_int_equal(blocks, 0);
        assert_int_equal(arena.bytes, 0);
    }
}

static void the_bound_holds_until_the_arena_is_cleared(void **state)
{
    (void)state;
    int64_t blocks = 0;
    struct tn__memory memory = heap_memory(&blocks);
    struct tn__arena arena;
    tn__arena_init(&arena, &memory, 64);
    assert_null(tn__arena_take(&arena, 65));
    assert_null(tn__arena_take(&arena, SIZE_MAX));
    assert_non_null(tn__arena_take(&arena, 33));
    assert_null(tn__arena_take(&arena, 17));
    assert_non_null(tn__arena_take(&arena, 16));
    assert_null(tn__arena_take(&arena, 1));
    tn__arena_clear(&arena);
    assert_non_null(tn__arena_take(&arena, 64));
    tn__arena_clear(&arena);
    assert_int_equal(blocks, 0);
}

static void *refuse(void *context, void *block, size_t bytes)
{
    (void)context;
    (void)block;
    (void)bytes;
    return NULL;
}

static void without_memory_nothing_is_taken(void **state)
{
    (void)state;
    struct tn__memory memory = {.allocate = refuse};
    struct tn__arena arena;
    tn__arena_init(&arena, &memory, 1000);
    assert_null(tn__arena_take(&arena, 1));
    assert_int_equal(arena.bytes, 0);
    struct tn__buffer buffer = {0};
    assert_false(tn__buffer_make_room(&buffer, &memory, 1));
    assert_int_equal(buffer.capacity, 0);
}

static void a_buffer_keeps_its_bytes_when_it_grows(void **state)
{
    (void)state;
    int64_t blocks = 0;
    struct tn__memory memory = heap_memory(&blocks);
    struct tn__buffer buffer = {0};
    for (uint32_t i = 0; i < 5000; i++) {
        assert_true(tn__buffer_make_room(&buffer, &memory, 3));
        assert_true(buffer.capacity - buffer.length >= 3);
        memset(buffer.bytes + buffer.length, (int)(i & 0xff), 3);
        buffer.length += 3;
    }
    for (uint32_t i = 0; i < 15000; i++) {
        assert_int_equal(buffer.bytes[i], i / 3 & 0xff);
    }
    assert_false(tn__buffer_make_room(&buffer, &memory, SIZE_MAX));
    assert_int_equal(blocks, 1);
    memory.allocate(memory.context, buffer.bytes, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pieces_are_zeroed_aligned_and_apart),
        cmocka_unit_test(the_bound_holds_until_the_arena_is_cleared),
        cmocka_unit_test(without_memory_nothing_is_taken),
        cmocka_unit_test(a_buffer_keeps_its_bytes_when_it_grows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
