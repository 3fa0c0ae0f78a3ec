/* Registers, as the header describes them; and all memory of the world. */
#include "sim/world/machines.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "sim/world/world_internal.h"

/* ---- Memory ----------------------------------------------------------------------------------
 *
 * If there is none, the run ends. Else a run would depend on the machine, and not only on its
 * seed. */

static void *allocate(void *context, void *block, size_t bytes)
{
    (void)context;
    if (bytes == 0) {
        free(block);
        return NULL;
    }
    void *made = realloc(block, bytes);
    tn_assert(made != NULL);
    return made;
}

const struct tn__memory tn__sim_memory = {.allocate = allocate};

void *tn__world_aligned(size_t bytes)
{
    void *memory = aligned_alloc(64, (bytes + 63) / 64 * 64);
    tn_assert(memory != NULL);
    return memory;
}

void *tn__world_zeroed(size_t bytes)
{
    return memset(tn__world_aligned(bytes), 0, bytes);
}

/* ---- Registers ------------------------------------------------------------------------------- */

_Static_assert(sizeof(struct tn__log_command) == TN_LOG_COMMAND_BYTES, "a command is its bytes");

size_t tn__log_command_write(const struct tn__log_command *command, uint8_t *bytes)
{
    tn_assert(command->key < TN_REGISTERS);
    memcpy(bytes, command, TN_LOG_COMMAND_BYTES);
    for (uint32_t i = 0; i < command->padding; i++) {
        bytes[TN_LOG_COMMAND_BYTES + i] = (uint8_t)(command->name + i);
    }
    return TN_LOG_COMMAND_BYTES + (size_t)command->padding;
}

bool tn__log_command_read(struct tn__log_command *command, const void *bytes, size_t count)
{
    const uint8_t *padding = (const uint8_t *)bytes + TN_LOG_COMMAND_BYTES;
    if (count < TN_LOG_COMMAND_BYTES) {
        return false;
    }
    memcpy(command, bytes, TN_LOG_COMMAND_BYTES);
    if (command->key >= TN_REGISTERS || command->kind < TN_LOG_COMMAND_PUT ||
        command->kind > TN_LOG_COMMAND_ADD || count != TN_LOG_COMMAND_BYTES + command->padding) {
        return false;
    }
    uint8_t different = 0; /* looked at as a whole: many bytes at once */
    for (uint32_t i = 0; i < command->padding; i++) {
        different |= padding[i] ^ (uint8_t)(command->name + i);
    }
    return different == 0;
}

uint64_t tn__registers_execute(struct tn__registers *registers,
                               const struct tn__log_command *command)
{
    uint64_t *value = &registers->values[command->key];
    registers->executions++;
    if (command->kind == TN_LOG_COMMAND_ADD) {
        registers->counters[command->key] += command->argument;
        return registers->counters[command->key];
    }
    bool is_set = command->kind == TN_LOG_COMMAND_PUT || *value == command->expected;
    *value = is_set ? command->argument : *value;
    return is_set;
}
