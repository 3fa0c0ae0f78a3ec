/* Tests each guarantee of the public headers at a member that starts with an empty data directory.
 * See support/situations.h. */
#include "support/situations.h"

int main(void)
{
    static const struct situation situations[] = {
        {"a new member", SITUATION_JOINS},
        {"a new follower with a copied checkpoint",
         SITUATION_JOINS | SITUATION_FOLLOWS | SITUATION_COPIES},
        {"a replaced member with a copied checkpoint, then a crash",
         SITUATION_REPLACES | SITUATION_COPIES | SITUATION_RESTARTS | SITUATION_CRASHES},
    };
    return situations_run(situations, sizeof(situations) / sizeof(situations[0]));
}
