/* Which configuration governs which slot (G2, N2). Plain data.
 *
 * A configuration decided in slot i governs from i + alpha on, alpha being the one in force at i:
 * so each slot has exactly one configuration, and a member that has every slot up to j - alpha
 * knows the one of slot j. The list is in rising order of first slots; the first element governs
 * all slots below the second one's. Known are only configurations of committed slots. A change is
 * legal only once the one before it governs (G2), or a smaller window could make it govern before
 * that one. The first configuration of an unfounded group governs at once (G5).
 *
 * G7: the window decides what each change means, so all members must read the log with the same
 * one. At first it is that of the options. The *record* is a value that names the window and the
 * mode of the whole log: slot 1 of an unfounded group, or else the first one of version 0.
 *
 * Invariants: 1 <= count; first slots and versions rise strictly; no set of voters is empty. */
#ifndef TN_LOG_LOG_CONFIGURATION_H
#define TN_LOG_LOG_CONFIGURATION_H

#include <tenure/log.h>

/* The least window that options or a record may name. */
#define TN__LOG_WINDOW_MIN 8U

void tn__log_configurations_init(struct tn_log_configurations *configurations,
                                 const struct tn_log_configuration *first);

/* G5: the voters of a group that is not founded yet. No member ever has this place, so nothing can
 * be decided. Slot 1 is decided by another log, and names the first members.
 *
 * After a recovery (G4) such a group may turn out to be older than it: slot 1 names members that
 * are lost. Then the learners of this configuration vote, that is the member that went on alone. */
#define TN_LOG_UNFOUNDED (1U << (TN_LOG_NODES_MAX - 1))

/* Those of a group that has never changed: the first one, which its options name. */
void tn__log_configurations_begin(struct tn_log_configurations *configurations,
                                  const struct tn_log_options *options);

const struct tn_log_configuration *
tn__log_configuration_of_many(const struct tn_log_configurations *configurations, uint64_t slot);

/* The one that governs `slot`. */
static inline const struct tn_log_configuration *
tn__log_configuration_at(const struct tn_log_configurations *configurations, uint64_t slot)
{
    return configurations->count == 1 ? &configurations->list[0]
                                      : tn__log_configuration_of_many(configurations, slot);
}

/* Slot `slot` is committed with this value of kind CONFIGURATION. False: it is not a legal change
 * (an earlier one does not govern yet, version not a later one, no voters, a member that votes and
 * learns): the value is then executed as nothing, which all members decide alike. A list that is
 * full loses its oldest element, which governs only slots that are long committed. */
bool tn__log_configuration_learn(struct tn_log_configurations *configurations, uint64_t slot,
                                 const struct tn_log_value *value);

/* G7: is this value a record of the window and the mode? Only the first one in a log counts. */
bool tn__log_configuration_is_record(uint64_t slot, const struct tn_log_value *value);

/* G7: the value is the record, and changes of the members were read with another window. So the
 * list may be wrong, and the log must be read again. */
bool tn__log_configuration_contradicts(const struct tn_log_configurations *configurations,
                                       uint64_t slot, const struct tn_log_value *value);

/* Give all configurations this window and this mode. */
void tn__log_configurations_set(struct tn_log_configurations *configurations, uint32_t window_slots,
                                uint32_t mode);

/* N2: the last slot that may be proposed, the prefix up to `committed` being known: none whose
 * configuration could still be changed by a slot after it. */
uint64_t tn__log_configuration_window_end(const struct tn_log_configurations *configurations,
                                          uint64_t committed);

/* Slots below `slot` are of no interest any more. */
void tn__log_configuration_trim(struct tn_log_configurations *configurations, uint64_t slot);

/* How many members there are: in place, as a processor without the instruction would take a call.
 */
static inline uint32_t tn__log_members_in(tn_member_set set)
{
    uint32_t sums = set - ((set >> 1) & 0x55555555U);
    sums = (sums & 0x33333333U) + ((sums >> 2) & 0x33333333U);
    return (((sums + (sums >> 4)) & 0x0f0f0f0fU) * 0x01010101U) >> 24;
}

/* Is `members` a majority of these voters? Counted by identity, never by message. */
static inline bool tn__log_configuration_quorum(const struct tn_log_configuration *configuration,
                                                tn_member_set members)
{
    uint32_t voters = tn__log_members_in(configuration->voters);
    uint32_t present = tn__log_members_in(configuration->voters & members);
    return present > voters / 2U;
}

void tn__log_configurations_check(const struct tn_log_configurations *configurations);

#endif
