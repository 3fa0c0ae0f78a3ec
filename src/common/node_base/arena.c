/* Blocks in a list, the newest first. Each new block is twice as large as the one before, up to a
 * bound, so that a small message takes little memory and a large one few blocks. */
#include "common/node_base/arena.h"

#include <stdalign.h>
#include <string.h>

#define ALIGNMENT 16U
#define BLOCK_BYTES_FIRST 1024U
#define BLOCK_BYTES_MAX 65536U

struct tn__arena_block {
    struct tn__arena_block *before;
    size_t used;
    size_t room;
    alignas(ALIGNMENT) uint8_t bytes[];
};

void tn__arena_init(struct tn__arena *arena, const struct tn__memory *memory, size_t bytes_max)
{
    *arena = (struct tn__arena){.memory = memory, .bytes_max = bytes_max};
}

static struct tn__arena_block *add_arena_block(struct tn__arena *arena, size_t bytes)
{
    size_t room = arena->last == NULL ? BLOCK_BYTES_FIRST : 2 * arena->last->room;
    room = room > BLOCK_BYTES_MAX ? BLOCK_BYTES_MAX : room;
    room = room < bytes ? bytes : room;
    struct tn__arena_block *block =
        arena->memory->allocate(arena->memory->context, NULL, sizeof(*block) + room);
    if (block != NULL) {
        block->before = arena->last;
        block->used = 0;
        block->room = room;
        arena->last = block;
    }
    return block;
}

void *tn__arena_take(struct tn__arena *arena, size_t bytes)
{
    size_t whole = (bytes + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
    if (whole < bytes || whole > arena->bytes_max - arena->bytes) {
        return NULL;
    }
    struct tn__arena_block *block = arena->last;
    if (block == NULL || whole > block->room - block->used) {
        block = add_arena_block(arena, whole);
    }
    if (block == NULL) {
        return NULL;
    }
    void *taken = block->bytes + block->used;
    block->used += whole;
    arena->bytes += whole;
    return memset(taken, 0, bytes);
}

void tn__arena_clear(struct tn__arena *arena)
{
    while (arena->last != NULL) {
        struct tn__arena_block *block = arena->last;
        arena->last = block->before;
        arena->memory->allocate(arena->memory->context, block, 0);
    }
    arena->bytes = 0;
}
