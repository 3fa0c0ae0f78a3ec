/* See search.h. */
#include "support/search.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/node_base/crc32c.h"

#define STATES_MAX (1U << 25)

struct search search_new(size_t state_bytes)
{
    return (struct search){.state_bytes = state_bytes};
}

void search_free(struct search *search)
{
    free(search->states);
    free(search->steps);
    free(search->table);
}

const void *search_state(const struct search *search, uint32_t index)
{
    return search->states + index * search->state_bytes;
}

/* The entry of the table that has this state, or the free one for it. */
static uint32_t *find_entry(const struct search *search, const void *state)
{
    uint32_t mask = 2 * search->capacity - 1;
    uint32_t at = tn__crc32c(0, state, search->state_bytes) & mask;
    while (search->table[at] != 0 &&
           memcmp(search_state(search, search->table[at] - 1), state, search->state_bytes) != 0) {
        at = (at + 1) & mask;
    }
    return &search->table[at];
}

static void grow(struct search *search)
{
    search->capacity = search->capacity == 0 ? 1024 : 2 * search->capacity;
    tn_assert(search->capacity <= STATES_MAX);
    free(search->table);
    search->table = calloc(2 * (size_t)search->capacity, sizeof(*search->table));
    uint8_t *states = realloc(search->states, search->capacity * search->state_bytes);
    struct search_step *steps = realloc(search->steps, search->capacity * sizeof(*steps));
    tn_assert(search->table != NULL && states != NULL && steps != NULL);
    search->states = states;
    search->steps = steps;
    for (uint32_t i = 0; i < search->count; i++) {
        *find_entry(search, search_state(search, i)) = i + 1;
    }
}

uint32_t search_reach(struct search *search, const void *state, struct search_step step)
{
    if (search->count == search->capacity) {
        grow(search);
    }
    uint32_t *entry = find_entry(search, state);
    if (*entry == 0) {
        memcpy(search->states + search->count * search->state_bytes, state, search->state_bytes);
        search->steps[search->count] = step;
        *entry = ++search->count;
    }
    return *entry - 1;
}

void search_print_trace(const struct search *search, uint32_t index)
{
    uint32_t length = 0;
    for (uint32_t at = index; search->steps[at].name != NULL; at = search->steps[at].from) {
        length++;
    }
    for (; length > 0; length--) {
        uint32_t at = index;
        for (uint32_t i = 1; i < length; i++) {
            at = search->steps[at].from;
        }
        printf("#   %s %u\n", search->steps[at].name, search->steps[at].argument);
    }
}
