/* The machine's own digest(), called as a node calls it: between two runs, and with a pinned state
 * if the machine has pin(). See harness.h. */
#include "sim/harness/harness.h"

#include <inttypes.h>

/* A digest() that needs more steps for a simulated state does not end. */
#define STEPS_MAX (1U << 20)

static void unpin_digest(const struct tn__harness *harness, void *data,
                         struct tn__harness_steps *steps)
{
    if (steps->pinned != NULL && harness->machine.unpin != NULL) {
        harness->machine.unpin(data, steps->pinned);
    }
    steps->pinned = NULL;
}

/* The state stays pinned if another step must follow. */
static void take_step(struct tn__harness *harness, void *data, struct tn__harness_steps *steps)
{
    int result = harness->machine.digest(data, 0, steps->pinned, &steps->digest);
    steps->count += 1;
    if (result == TN_DIGEST_MORE && steps->pinned != NULL && steps->count < STEPS_MAX) {
        return;
    }
    if (result != TN_OK) {
        const char *reason = result != TN_DIGEST_MORE ? tn_strerror(result)
                             : steps->pinned == NULL  ? "TN_DIGEST_MORE needs pin()"
                                                      : "it returns TN_DIGEST_MORE without end";
        tn__harness_object(harness, steps->slot,
                           "the machine's digest() has failed after slot %" PRIu64 ": %s.",
                           steps->slot, reason);
    }
    unpin_digest(harness, data, steps);
}

static struct tn__harness_steps begin_steps(struct tn__harness *harness, void *data, uint64_t slot)
{
    const struct tn_state_machine *machine = &harness->machine;
    struct tn__harness_steps steps = {.slot = slot};
    if (machine->digest == NULL || harness->error != TN_OK) {
        return steps;
    }
    steps.pinned = machine->pin != NULL ? machine->pin(data, 0) : NULL;
    if (machine->pin != NULL && steps.pinned == NULL) {
        tn__harness_object(harness, slot, "pin() has failed after slot %" PRIu64 ".", slot);
    } else {
        take_step(harness, data, &steps);
    }
    return steps;
}

static uint64_t finish_steps(struct tn__harness *harness, void *data,
                             struct tn__harness_steps *steps)
{
    while (steps->pinned != NULL) {
        take_step(harness, data, steps);
    }
    return steps->digest;
}

uint64_t tn__harness_own_digest(struct tn__harness *harness, void *data, uint64_t slot)
{
    struct tn__harness_steps steps = begin_steps(harness, data, slot);
    return finish_steps(harness, data, &steps);
}

/* ---- At a member ----------------------------------------------------------------------------- */

void tn__harness_cancel_own_digest(struct tn__harness_member *member)
{
    unpin_digest(member->cluster->harness, member->data, &member->steps);
}

/* A digest in steps is taken twice: at once, and with the next values executed after its first
 * step. */
static uint64_t take_at_member(struct tn__harness_member *member)
{
    struct tn__harness *harness = member->cluster->harness;
    struct tn__harness_steps *steps = &member->steps;
    if (steps->pinned != NULL && finish_steps(harness, member->data, steps) != member->own_digest) {
        tn__harness_object(harness, steps->slot,
                           "the machine's digest() of slot %" PRIu64
                           " changes if values are executed between its steps. It must read only "
                           "the pinned state, and later values must not change that.",
                           steps->slot);
    }
    *steps = begin_steps(harness, member->data, member->slot);
    member->own_digest = finish_steps(harness, member->data, steps);
    if (steps->count > 1) {
        *steps = begin_steps(harness, member->data, member->slot);
    }
    return member->own_digest;
}

void tn__harness_judge_own_digest(struct tn__harness_member *member,
                                  struct tn__harness_own_digest *first, const char *advice)
{
    struct tn__harness *harness = member->cluster->harness;
    if (harness->machine.digest == NULL || member->is_in_run) {
        return;
    }
    uint64_t digest = take_at_member(member);
    if (!first->is_taken) {
        *first = (struct tn__harness_own_digest){true, member->index, digest};
    } else if (digest != first->digest) {
        bool has_second = harness->options.digest != NULL || harness->machine.data_bytes != 0;
        tn__harness_object(
            harness, member->slot,
            "the machine's digest() after slot %" PRIu64
            " differs at member %c from the earlier one at member %c. Member %c %s. %s digest() "
            "must not depend on addresses, padding, or the order of an unordered container.",
            member->slot, (char)('a' + member->index), (char)('a' + first->member),
            (char)('a' + member->index), member->origin,
            has_second ? "The simulator's digest finds the two states equal." : advice);
    }
}
