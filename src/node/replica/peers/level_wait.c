/* See level_wait.h. */
#include "node/replica/peers/level_wait.h"

#include "common/node_base/feature_level.h"
#include "common/base/text.h"

void tn__level_wait_explain(const struct tn__levels *levels, const struct tn__roster *roster,
                            uint32_t self, char *why, size_t why_size)
{
    const char *older = NULL;
    const char *absent = NULL;
    tn_member_set others = tn__roster_members(roster) & ~(1U << self);
    for (; others != 0; others &= others - 1) {
        int place = __builtin_ctz(others);
        uint32_t known = levels->peers[place].known;
        if (known == 0 && (roster->leaving >> place & 1U) == 0) {
            absent = roster->names[place];
        } else if (known != 0 && known < TN_FEATURE_HOLDINGS) {
            older = roster->names[place];
        }
    }
    struct tn__text text;
    tn__text_init(&text, why, why_size);
    tn__text_add(&text, "a witness needs feature level %u", TN_FEATURE_HOLDINGS);
    if (older != NULL) {
        tn__text_add(&text, ": upgrade member %s first", older);
    } else if (absent != NULL) {
        tn__text_add(&text,
                     ", which a stopped member holds back. Start it with version 0.3.0 or later, "
                     "or use: tenure members remove %s",
                     absent);
    } else {
        tn__text_add(&text, ", and the level has not risen yet: see tenure status");
    }
}
