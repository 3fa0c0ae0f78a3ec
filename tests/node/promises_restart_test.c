/* Tests each guarantee of the public headers at a member that restarts with its data directory. See
 * support/situations.h. */
#include "support/situations.h"

int main(void)
{
    static const struct situation situations[] = {
        {"the group is opened again", SITUATION_REOPENS},
        {"a restart from the checkpoint", SITUATION_RESTARTS | SITUATION_SAVES},
        {"a crash", SITUATION_RESTARTS | SITUATION_CRASHES},
        {"a copied checkpoint", SITUATION_COPIES},
        {"a copied checkpoint of a free group", SITUATION_COPIES | SITUATION_FREE},
    };
    return situations_run(situations, sizeof(situations) / sizeof(situations[0]));
}
