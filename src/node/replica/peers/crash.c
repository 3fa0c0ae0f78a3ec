/* See crash.h. */
#include "node/replica/peers/crash.h"

#include "common/base/assert.h"

/* So long the successor waits for the other members: some of them may be lost. */
#define SUCCESSOR_NS (20 * TN_MILLISECOND)

bool tn__crash_is_free(struct tn__crash_report *report, uint32_t member, tn_time now)
{
    tn_member_set others = report->members & ~report->successor;
    bool all_answered = (report->members & ~report->answered) == 0;
    tn_assert((report->members >> member & 1U) != 0);
    tn_assert((report->informed & ~report->answered) == 0);
    if (report->successor == 0 || now < tn__crash_free_at(&report->notes, all_answered)) {
        return false;
    }
    report->free_since = report->free_since == 0 ? now : report->free_since;
    /* The successor hears of it last. Else it would ask members that do not know it yet, be
     * refused, and wait before it asks again. */
    return report->successor != 1U << member || (others & ~report->informed) == 0 ||
           now >= report->free_since + SUCCESSOR_NS;
}

void tn__crash_answered(struct tn__crash_report *report, uint32_t member, bool is_free)
{
    tn_member_set bit = 1U << member;
    tn_assert((report->members & bit) != 0);
    tn_assert(!is_free || report->free_since != 0);
    report->answered |= bit;
    report->informed |= is_free ? bit : 0;
    report->successor = report->successor == 0 ? bit & report->voters : report->successor;
}
