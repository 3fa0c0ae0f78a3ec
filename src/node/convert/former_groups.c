/* See former_groups.h. */
#include "node/convert/former_groups.h"

#include <string.h>

#include <tenure/error.h>
#include <tenure/limits.h>

#include "common/base/assert.h"

#define FORMER_MARK_AT 8U
#define FORMER_ENVELOPE_LEVEL 4U

static const uint8_t former_mark[8] = "c710730";

/* ---- Voters ---------------------------------------------------------------------------------- */

void tn__former_roster_mark(struct tn__roster *roster)
{
    memcpy(roster->cluster_id + FORMER_MARK_AT, former_mark, sizeof(former_mark));
}

bool tn__former_roster_is_marked(const struct tn__roster *roster)
{
    return memcmp(roster->cluster_id + FORMER_MARK_AT, former_mark, sizeof(former_mark)) == 0;
}

bool tn__former_group_has_founders(const struct tn__roster *roster, uint32_t key)
{
    if (key > TN_FORMER_GROUP_MAX || !tn__former_roster_is_marked(roster)) {
        return false;
    }
    uint32_t founders = 0;
    uint32_t present = 0;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        founders += roster->founders >> i & 1U;
        present += roster->ids[i] != 0 && roster->since[i] == 1;
    }
    return present > founders / 2;
}

/* ---- The first slot -------------------------------------------------------------------------- */

/*
 * Undo one step of tn_log_checksum(): return the checksum before `word` was mixed into `chain`. The
 * multipliers here are the modular inverses of those in tn_log_checksum().
 */
static uint64_t take_from_chain(uint64_t chain, uint64_t word)
{
    uint64_t z = (chain ^ chain >> 31 ^ chain >> 62) * 0x319642b2d24d8ec3ULL;
    z = (z ^ z >> 27 ^ z >> 54) * 0x96de1b173f119089ULL;
    return ((z ^ z >> 30 ^ z >> 60) - 0x9e3779b97f4a7c15ULL) ^ word;
}

static uint64_t chain_before(uint64_t checksum, const struct tn_log_entry *entry)
{
    const struct tn_log_value *value = &entry->value;
    uint64_t chain = checksum;
    if (value->kind == TN_LOG_VALUE_CONFIGURATION) {
        chain = take_from_chain(chain, value->mode);
        chain = take_from_chain(chain, (uint64_t)value->version << 32 | value->window_slots);
        chain = take_from_chain(chain, (uint64_t)value->voters << 32 | value->learners);
    }
    chain = take_from_chain(chain, value->digest);
    chain = take_from_chain(chain, (uint64_t)value->kind << 32 | value->bytes);
    chain = take_from_chain(chain, entry->slot);
    tn_assert(tn_log_checksum(chain, entry->slot, value) == checksum);
    return chain;
}

int tn__former_group_find_chain(tn__former_read *get_entry, void *context, uint32_t key,
                                const struct tn_log_recovered *found, uint64_t *checksum)
{
    const struct tn_log_entry *entry = NULL;
    const void *bytes = NULL;
    int error = TN_OK;
    uint64_t slot = found->retained;
    tn_assert(slot > 1);
    /*
     * Check that this log was converted from the old disk format. Converted payloads have version 0
     * in their header. Only application entries have a payload, so test the first of these entries.
     */
    do {
        error = slot <= found->committed ? get_entry(context, key, slot++, &entry, &bytes)
                                         : TN_ERROR_NOT_FOUND;
    } while (error == TN_OK && entry->value.kind != TN_LOG_VALUE_PAYLOAD);
    if (error == TN_OK && (entry->value.bytes <= FORMER_ENVELOPE_LEVEL ||
                           ((const uint8_t *)bytes)[FORMER_ENVELOPE_LEVEL] != 0)) {
        error = TN_ERROR_NOT_FOUND;
    }
    *checksum = found->checksum;
    for (slot = found->committed; error == TN_OK && slot >= found->retained; slot--) {
        error = get_entry(context, key, slot, &entry, &bytes);
        *checksum = error == TN_OK ? chain_before(*checksum, entry) : 0;
    }
    return error;
}
