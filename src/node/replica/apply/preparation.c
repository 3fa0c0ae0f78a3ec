/* See preparation.h. */
#include "node/replica/apply/preparation.h"

#include <string.h>

#include "common/node_base/crc32c.h"

static int copy_prepared_value(struct tn__preparation *preparation, const void *bytes, size_t count)
{
    const struct tn__call *call = preparation->call;
    struct tn__prepared_value *value = &preparation->value;
    if (count > call->prepared_bytes_max) {
        return TN_ERROR_TOO_LARGE;
    }
    if (bytes == NULL && count > 0) {
        return TN_ERROR_INVALID;
    }
    struct tn__log_envelope envelope = call->envelope;
    envelope.prepared_for = tn__executor_executed(preparation->executor) + 1;
    size_t offset = TN_PAYLOAD_LEAD_BYTES + (size_t)tn__log_envelope_bytes(&envelope);
    struct tn__block *block = tn__block_make(call->block.memory, offset + count);
    if (block == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    uint8_t *copy = tn__block_bytes(block) + offset;
    if (count > 0) {
        memcpy(copy, bytes, count);
    }
    if (value->block != NULL) {
        tn__block_release(value->block);
    }
    *value = (struct tn__prepared_value){.block = block,
                                         .prepared_for = envelope.prepared_for,
                                         .bytes = (uint32_t)count,
                                         .digest = tn__crc32c(0, copy, count)};
    return TN_OK;
}

int tn_preparation_set_value(const struct tn_preparation *preparation, const void *bytes,
                             size_t count)
{
    struct tn__preparation *owner = preparation->owner;
    if (owner->error == TN_OK) {
        owner->error = copy_prepared_value(owner, bytes, count);
    }
    return owner->error;
}

/* N4: such a request is never executed again. It must get its first result, even if prepare_value()
 * would refuse it on the present state. */
static bool is_repeated_request(const struct tn__preparation *preparation)
{
    const struct tn__log_envelope *envelope = &preparation->call->envelope;
    const struct tn__once *once = &tn__executor_state(preparation->executor)->once;
    const struct tn__once_result *result;
    return envelope->client != 0 &&
           tn__once_look(once, envelope->client, envelope->sequence, &result) == TN__ONCE_REPEATED;
}

static int run_preparation(struct tn__preparation *preparation)
{
    const struct tn__call *call = preparation->call;
    const struct tn_state_machine *machine = &preparation->executor->machines[call->machine];
    const struct tn_preparation request = {
        .group = preparation->executor->options.group,
        .machine = machine->id,
        .bytes = call->payload + tn__log_envelope_bytes(&call->envelope),
        .bytes_count = call->value_bytes,
        .conflicts = call->conflicts,
        .owner = preparation,
    };
    int error =
        is_repeated_request(preparation) ? TN_OK : machine->prepare_value(machine->data, &request);
    if (preparation->error != TN_OK) {
        return preparation->error;
    }
    if (error != TN_OK) {
        return error > 0 || error == TN_ERROR_UNKNOWN ? TN_ERROR_INVALID : error;
    }
    return preparation->value.block == NULL
               ? copy_prepared_value(preparation, request.bytes, request.bytes_count)
               : TN_OK;
}

static void end_preparation(struct tn__read *read, const struct tn_read_result *result)
{
    struct tn__preparation *preparation = tn__preparation_of(read);
    if (result->error != TN_OK) {
        preparation->error = result->error;
        return;
    }
    bool has_ended = atomic_load(&preparation->call->state) == TN_CALL_ENDED;
    preparation->error = has_ended ? TN_ERROR_CANCELLED : run_preparation(preparation);
    tn__executor_ask(preparation->executor); /* so that the loop releases the read at once */
}

struct tn__preparation *tn__preparation_new(struct tn__executor *executor, struct tn__call *call)
{
    const struct tn__memory *memory = call->block.memory;
    struct tn__preparation *made = memory->allocate(memory->context, NULL, sizeof(*made));
    if (made != NULL) {
        *made = (struct tn__preparation){
            .read = {.ended = end_preparation, .kind = TN_READ_LATEST, .deadline = call->deadline},
            .executor = executor,
            .call = call,
        };
        tn__block_retain(&call->block, 1);
    }
    return made;
}

struct tn__preparation *tn__preparation_of(struct tn__read *read)
{
    return read->ended == end_preparation ? (struct tn__preparation *)(void *)read : NULL;
}

void tn__preparation_free(struct tn__preparation *preparation)
{
    const struct tn__memory *memory = preparation->call->block.memory;
    if (preparation->value.block != NULL) {
        tn__block_release(preparation->value.block);
    }
    tn__block_release(&preparation->call->block);
    (void)memory->allocate(memory->context, preparation, 0);
}
