/* See findings.h. */
#include "node/replica/compare/findings.h"

#include <string.h>

#include "paxos/lease/quorum.h"

static tn_member_set differing_among(const struct tn_comparison *findings,
                                     const struct tn__digests *members)
{
    tn_member_set differing = 0;
    for (uint32_t i = 0; i < findings->differing_count; i++) {
        differing |= tn__digests_member(members, findings->differing[i]);
    }
    return differing;
}

static void list_differing(struct tn_comparison *findings, const struct tn__digests *members,
                           tn_member_set differing)
{
    memset(findings->differing, 0, sizeof(findings->differing));
    for (findings->differing_count = 0; differing != 0; differing &= differing - 1) {
        findings->differing[findings->differing_count++] = members->ids[__builtin_ctz(differing)];
    }
}

void tn__findings_keep(struct tn_comparison *findings, const struct tn__digests *members)
{
    tn_member_set differing = differing_among(findings, members);
    if (findings->verdict == TN_COMPARISON_NO_MAJORITY && tn__members_in(differing) < 2) {
        differing = 0; /* no member is left that it differs from */
    }
    if (differing == 0 && findings->differing_count > 0) {
        findings->verdict = TN_COMPARISON_UNKNOWN;
    }
    list_differing(findings, members, differing);
}

void tn__findings_add(struct tn_comparison *findings, const struct tn__digests *digests)
{
    const struct tn__digests_verdict verdict = tn__digests_verdict(digests);
    tn_member_set former = differing_among(findings, digests);
    tn_member_set missing = former & ~digests->known;
    /* Members that have differed only from each other need no majority to be cleared. */
    bool is_reconciled = findings->verdict == TN_COMPARISON_NO_MAJORITY &&
                         verdict.kind == TN_COMPARISON_EQUAL && missing == 0;
    tn_member_set kept = verdict.has_winner || is_reconciled ? missing : former;
    if (kept == 0 || (verdict.differing & ~kept) != 0) {
        findings->verdict = verdict.kind;
    } else if (verdict.has_winner) {
        findings->verdict = TN_COMPARISON_MINORITY;
    }
    findings->slot = digests->slot;
    findings->members_count = digests->count;
    findings->digests_count = tn__members_in(digests->known);
    list_differing(findings, digests, kept | verdict.differing);
}

bool tn__findings_name(const struct tn_comparison *findings, tn_node_id id)
{
    for (uint32_t i = 0; i < findings->differing_count; i++) {
        if (findings->differing[i] == id) {
            return true;
        }
    }
    return false;
}
