/* The program's prepare_value(), for the members and for the replay. See harness.h. */
#include "sim/harness/harness.h"

#include <inttypes.h>
#include <string.h>

#include "common/node_os/memory.h"
#include "node/replica/apply/preparation.h"

/* `slot`: of the last value that the state `data` has. */
static int judge_preparation(struct tn__harness *harness, void *data, uint64_t slot,
                             const struct tn_preparation *preparation)
{
    if (harness->error != TN_OK) {
        return TN_ERROR_CANCELLED;
    }
    uint64_t digest = tn__harness_digest(harness, data, slot);
    uint64_t own = tn__harness_own_digest(harness, data, slot);
    int error = harness->machine.prepare_value(data, preparation);
    if (tn__harness_digest(harness, data, slot) != digest ||
        tn__harness_own_digest(harness, data, slot) != own) {
        char shown[TN_HARNESS_SHOWN_BYTES];
        tn__harness_show(shown, preparation->bytes, preparation->bytes_count);
        tn__harness_object(harness, slot,
                           "prepare_value() has changed the state after slot %" PRIu64
                           ", for the value %s. It runs at one member only, so it must only read. "
                           "Put the change into the value, and make it in execute().",
                           slot, shown);
    }
    return error;
}

int tn__harness_member_prepare(void *data, const struct tn_preparation *preparation)
{
    struct tn__harness_member *member = data;
    tn__harness_cancel_own_digest(member); /* a node has one digest under way at most */
    return judge_preparation(member->cluster->harness, member->data, member->slot, preparation);
}

bool tn__harness_prepare(struct tn__harness *harness, void *data, struct tn__executor *executor,
                         uint64_t slot, uint8_t **bytes, size_t *count)
{
    struct tn__call call = {.block = {.memory = &tn__memory_certain},
                            .prepared_bytes_max = TN_VALUE_BYTES_DEFAULT};
    struct tn__preparation owner = {.executor = executor, .call = &call};
    const struct tn_preparation preparation = {
        .machine = harness->machine.id, .bytes = *bytes, .bytes_count = *count, .owner = &owner};
    int error = judge_preparation(harness, data, slot, &preparation);
    if (owner.value.block != NULL) {
        const struct tn__log_envelope envelope = {.prepared_for = owner.value.prepared_for};
        const uint8_t *payload = tn__block_bytes(owner.value.block) + TN_PAYLOAD_LEAD_BYTES;
        *count = owner.value.bytes;
        *bytes = tn__memory_certain.allocate(NULL, *bytes, *count + 1);
        memcpy(*bytes, payload + tn__log_envelope_bytes(&envelope), *count);
        tn__block_release(owner.value.block);
    }
    return error == TN_OK && owner.error == TN_OK;
}
