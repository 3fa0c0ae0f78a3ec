/* See machine_versions.h. */
#include "node/replica/apply/machine_versions.h"

/* Returns the index, or `count` if the machine is not in the table. */
static uint64_t find_machine_version(const struct tn__machine_versions *versions, uint32_t machine)
{
    uint64_t index = 0;
    while (index < versions->count && versions->list[index].machine != machine) {
        index++;
    }
    return index;
}

/* A full table evicts the machine with the lowest version. */
static void add_version(struct tn__machine_versions *versions, uint32_t machine, uint64_t slot)
{
    uint64_t index = 0;
    if (versions->count < TN_MACHINES_MAX) {
        index = versions->count++;
    } else {
        for (uint64_t i = 1; i < versions->count; i++) {
            index = versions->list[i].slot < versions->list[index].slot ? i : index;
        }
    }
    versions->list[index] = (struct tn__machine_version){.machine = machine, .slot = slot};
}

bool tn__machine_versions_allow(const struct tn__machine_versions *versions,
                                const struct tn__log_envelope *envelope, uint64_t slot)
{
    if (envelope->prepared_for == 0) {
        return true;
    }
    uint64_t index = find_machine_version(versions, envelope->machine);
    uint64_t version = index < versions->count ? versions->list[index].slot : slot - 1;
    return version < envelope->prepared_for && envelope->prepared_for <= slot;
}

void tn__machine_versions_executed(struct tn__machine_versions *versions,
                                   const struct tn__log_envelope *envelope, uint64_t slot)
{
    uint64_t index = find_machine_version(versions, envelope->machine);
    if (index < versions->count) {
        versions->list[index].slot = slot;
    } else if (envelope->prepared_for != 0) {
        add_version(versions, envelope->machine, slot);
    }
}

void tn__machine_versions_refused(struct tn__machine_versions *versions,
                                  const struct tn__log_envelope *envelope, uint64_t slot)
{
    if (find_machine_version(versions, envelope->machine) == versions->count) {
        add_version(versions, envelope->machine, slot - 1);
    }
}
