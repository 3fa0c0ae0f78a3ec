/* The rules of settings.h. */
#include "node/replica/members/settings.h"

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "paxos/lease/quorum.h"
#include "paxos/log/log_enlarge.h"

/* A consensus group's settings are encoded as one number. Bits 0 to 3: log2 of the window size (the
 * limit on slots in flight). Bits 4 and 5: the mode (whether the leader needs a lease). Higher
 * bits: the index of the lease table (namespace) of that lease. */
#define WORD_MODE_SHIFT 4U
#define WORD_TABLE_SHIFT 6U

/* Members send each other their options for a consensus group once per round (one second). After
 * this many full rounds, a connected member that has sent nothing is assumed not to have the group
 * open. */
#define SILENT_ROUNDS 2U

/* ---- Encoding -------------------------------------------------------------------------------- */

uint32_t tn__settings_word(const struct tn__settings *settings)
{
    tn_assert(settings->window_slots != 0 && settings->mode != 0);
    return (uint32_t)__builtin_ctz(settings->window_slots) |
           (uint32_t)settings->mode << WORD_MODE_SHIFT |
           (uint32_t)settings->table << WORD_TABLE_SHIFT;
}

bool tn__settings_read(uint32_t word, struct tn__settings *settings)
{
    *settings = (struct tn__settings){.window_slots = 1U << (word & 15U),
                                      .mode = (uint8_t)(word >> WORD_MODE_SHIFT & 3U),
                                      .table = (uint8_t)(word >> WORD_TABLE_SHIFT)};
    return settings->window_slots <= TN_LOG_WINDOW_MAX && settings->mode != 0 &&
           settings->mode <= TN_LOG_MODE_FREE && word >> WORD_TABLE_SHIFT < TN_TABLES_MAX;
}

/* ---- Comparing ------------------------------------------------------------------------------- */

bool tn__comparison_record(struct tn__comparison *comparison, uint32_t member, uint32_t word)
{
    tn_assert(member < TN_MEMBERS_MAX && word <= UINT16_MAX);
    bool is_news = (tn__comparison_stated(comparison) & tn__member_bit(member)) == 0 ||
                   comparison->stated[member] != word;
    comparison->stated[member] = (uint16_t)word;
    comparison->heard |= tn__member_bit(member);
    return is_news;
}

void tn__comparison_forget(struct tn__comparison *comparison, uint32_t member)
{
    comparison->heard &= ~tn__member_bit(member);
    comparison->heard_before &= ~tn__member_bit(member);
}

bool tn__comparison_begin_round(struct tn__comparison *comparison, tn_time now)
{
    if (now < comparison->round_at) {
        return false;
    }
    comparison->heard_before = comparison->heard;
    comparison->heard = 0;
    comparison->rounds += 1;
    comparison->round_at = now + TN_SETTINGS_ROUND_NS;
    return true;
}

static bool are_tables_equal(const struct tn__settings *a, const struct tn__settings *b)
{
    return a->table == b->table || a->mode != TN_LOG_MODE_LEASED || b->mode != TN_LOG_MODE_LEASED;
}

static tn_member_set find_unequal(const struct tn__comparison *comparison,
                                  bool (*are_equal)(const struct tn__settings *,
                                                    const struct tn__settings *))
{
    tn_member_set unequal = 0;
    for (tn_member_set rest = tn__comparison_stated(comparison); rest != 0; rest &= rest - 1) {
        uint32_t member = (uint32_t)__builtin_ctz(rest);
        struct tn__settings other;
        tn_assert(tn__settings_read(comparison->stated[member], &other));
        unequal |= are_equal(&comparison->own, &other) ? 0 : tn__member_bit(member);
    }
    return unequal;
}

tn_member_set tn__comparison_other_settings(const struct tn__comparison *comparison)
{
    return find_unequal(comparison, tn__settings_are_equal);
}

tn_member_set tn__comparison_other_tables(const struct tn__comparison *comparison)
{
    return find_unequal(comparison, are_tables_equal);
}

bool tn__comparison_may_record(const struct tn__comparison *comparison, tn_member_set others)
{
    return (others & ~tn__comparison_stated(comparison)) == 0 &&
           tn__comparison_other_settings(comparison) == 0;
}

bool tn__comparison_may_change(const struct tn__comparison *comparison, tn_member_set connected)
{
    bool has_waited =
        (connected & ~tn__comparison_stated(comparison)) == 0 || comparison->rounds > SILENT_ROUNDS;
    return has_waited && tn__comparison_other_settings(comparison) == 0;
}

/* ---- Opening a group ------------------------------------------------------------------------- */

/* Among the log entries that record the consensus group's settings, return the first committed one.
 * If none is committed, return the last accepted one: settings are proposed only after all members
 * have agreed on them. NULL: no entry records the settings. */
static const struct tn_log_entry *find_record(const struct tn__recovery_group *found)
{
    const struct tn_log_entry *record = NULL;
    for (uint32_t i = 0; i < found->changes_count; i++) {
        const struct tn_log_entry *change = &found->changes[i];
        if (tn__log_configuration_is_record(change->slot, &change->value) &&
            (record == NULL || record->slot > found->recovered.committed)) {
            record = change;
        }
    }
    return record;
}

/* Find the consensus group's window size (slots in flight) and mode (whether the leader needs a
 * lease). They come from a log entry, a checkpoint, or the state that this process kept when it
 * closed the group. If none of these has them, use the configured values in `log`. In that case, a
 * fencing token in the promised Paxos ballot forces mode LEASED, because only a leader with a lease
 * adds such a token to its ballot. */
static struct tn__settings find_settings(const struct tn__recovery_group *found,
                                         const struct tn_log_configurations *saved,
                                         const struct tn_log_options *log)
{
    const struct tn_log_configurations *known =
        found->is_proven ? &found->recovered.configurations : saved;
    const struct tn_log_entry *record = find_record(found);
    bool is_committed = record != NULL && record->slot <= found->recovered.committed;
    known = saved != NULL && saved->recorded != 0 ? saved : known;
    if (known != NULL && (known->recorded != 0 || !is_committed)) {
        return (struct tn__settings){.window_slots = known->list[0].window_slots,
                                     .mode = (uint8_t)known->list[0].mode};
    }
    if (record != NULL) {
        return (struct tn__settings){.window_slots = record->value.window_slots,
                                     .mode = record->value.mode};
    }
    uint32_t mode = found->recovered.promise.token != 0 ? TN_LOG_MODE_LEASED : log->mode;
    return (struct tn__settings){.window_slots = log->window_slots, .mode = (uint8_t)mode};
}

void tn__settings_recover(const struct tn__recovery_group *found, bool has_checkpoint,
                          struct tn__system_state *state, struct tn_log_options *log)
{
    const struct tn__settings settings =
        find_settings(found, has_checkpoint ? &state->configurations : NULL, log);
    log->window_slots = settings.window_slots;
    log->mode = settings.mode;
    tn__log_options_fit_window(log, log->window_slots);
    if (!has_checkpoint) {
        tn__log_configurations_begin(&state->configurations, log);
    }
    /* Before the restart, this member may have had larger ring buffers for log slots. So it may
     * have recovered more accepted but uncommitted slots than the configured buffers hold. Enlarge
     * the buffers so that all these slots fit. */
    uint64_t committed = tn__larger(found->recovered.committed, state->slot);
    uint64_t accepted = found->highest > committed ? found->highest - committed : 0;
    tn__log_options_fit_window(log,
                               (uint32_t)tn__smaller((accepted + 1) / 2, 2 * TN_LOG_WINDOW_MAX));
}
