/* See digests.h. */
#include "node/replica/compare/digests.h"

#include "common/base/bytes.h"
#include "paxos/lease/quorum.h"

enum { DIGEST_OF_VOTER = 1, DIGEST_IS_KNOWN = 2 };

static tn_member_set members_with_digest(const struct tn__digests *digests, uint64_t value)
{
    tn_member_set equal = 0;
    for (uint32_t i = 0; i < digests->count; i++) {
        equal |= digests->values[i] == value ? tn__member_bit(i) : 0;
    }
    return equal & digests->known;
}

struct tn__digests_verdict tn__digests_verdict(const struct tn__digests *digests)
{
    if (tn__members_in(digests->known) < 2) {
        return (struct tn__digests_verdict){.kind = TN_COMPARISON_UNKNOWN};
    }
    for (uint32_t i = 0; i < digests->count; i++) {
        tn_member_set equal = members_with_digest(digests, digests->values[i]);
        bool wins = tn__members_in(equal) >= 2 &&
                    2 * tn__members_in(equal & digests->voters) > tn__members_in(digests->voters);
        if (equal == digests->known) {
            return (struct tn__digests_verdict){.kind = TN_COMPARISON_EQUAL, .has_winner = wins};
        }
        if (wins) {
            return (struct tn__digests_verdict){.kind = TN_COMPARISON_MINORITY,
                                                .differing = digests->known & ~equal,
                                                .has_winner = true};
        }
    }
    return (struct tn__digests_verdict){.kind = TN_COMPARISON_NO_MAJORITY,
                                        .differing = digests->known};
}

tn_member_set tn__digests_member(const struct tn__digests *digests, tn_node_id id)
{
    for (uint32_t i = 0; i < digests->count; i++) {
        if (digests->ids[i] == id) {
            return tn__member_bit(i);
        }
    }
    return 0;
}

bool tn__digests_outvote(const struct tn__digests *digests, tn_node_id id)
{
    const struct tn__digests_verdict verdict = tn__digests_verdict(digests);
    return verdict.has_winner && (verdict.differing & tn__digests_member(digests, id)) != 0;
}

bool tn__digests_add(struct tn__digests *digests, tn_node_id id, uint64_t value)
{
    tn_member_set member = tn__digests_member(digests, id) & ~digests->known;
    if (member == 0) {
        return false;
    }
    digests->known |= member;
    digests->values[__builtin_ctz(member)] = value;
    return true;
}

bool tn__digests_merge(struct tn__digests *digests, const struct tn__digests *entry)
{
    if (entry->slot > digests->slot) {
        *digests = *entry;
        return true;
    }
    bool has_changed = false;
    for (uint32_t i = 0; i < entry->count && entry->slot == digests->slot; i++) {
        if ((entry->known & tn__member_bit(i)) != 0) {
            has_changed |= tn__digests_add(digests, entry->ids[i], entry->values[i]);
        }
    }
    return has_changed;
}

uint32_t tn__digests_write(const struct tn__digests *digests, uint8_t bytes[TN_DIGESTS_BYTES_MAX])
{
    tn__put_u64(bytes, digests->slot);
    tn__put_u32(bytes + 8, digests->roster_version);
    tn__put_u32(bytes + 12, digests->machines);
    uint8_t *at = bytes + TN_DIGESTS_HEAD_BYTES;
    for (uint32_t i = 0; i < digests->count; i++, at += TN_DIGESTS_MEMBER_BYTES) {
        tn__put_u16(at, digests->ids[i]);
        at[2] = ((digests->voters & tn__member_bit(i)) != 0 ? DIGEST_OF_VOTER : 0) |
                ((digests->known & tn__member_bit(i)) != 0 ? DIGEST_IS_KNOWN : 0);
        tn__put_u64(at + 3, digests->values[i]);
    }
    return (uint32_t)(at - bytes);
}

bool tn__digests_read(struct tn__digests *digests, uint64_t slot, const uint8_t *bytes,
                      size_t count)
{
    if (count < TN_DIGESTS_HEAD_BYTES || count > TN_DIGESTS_BYTES_MAX ||
        (count - TN_DIGESTS_HEAD_BYTES) % TN_DIGESTS_MEMBER_BYTES != 0) {
        return false;
    }
    *digests = (struct tn__digests){
        .slot = tn__get_u64(bytes) != 0 ? tn__get_u64(bytes) : slot,
        .roster_version = tn__get_u32(bytes + 8),
        .machines = tn__get_u32(bytes + 12),
        .count = (uint32_t)(count - TN_DIGESTS_HEAD_BYTES) / TN_DIGESTS_MEMBER_BYTES,
    };
    const uint8_t *at = bytes + TN_DIGESTS_HEAD_BYTES;
    for (uint32_t i = 0; i < digests->count; i++, at += TN_DIGESTS_MEMBER_BYTES) {
        if (at[2] > (DIGEST_OF_VOTER | DIGEST_IS_KNOWN)) {
            return false;
        }
        digests->ids[i] = tn__get_u16(at);
        digests->voters |= (at[2] & DIGEST_OF_VOTER) != 0 ? tn__member_bit(i) : 0;
        digests->known |= (at[2] & DIGEST_IS_KNOWN) != 0 ? tn__member_bit(i) : 0;
        digests->values[i] = tn__get_u64(at + 3);
    }
    return digests->slot <= slot;
}
