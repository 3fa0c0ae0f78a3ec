/* The reasons why a member should not lead a group (candidacy.h), with their texts for the log. */
#ifndef TN_REPLICA_UNFIT_H
#define TN_REPLICA_UNFIT_H

#define TN_CHECK_MTU "Check that long packets pass to and from this member (MTU)"

/* X(name, reason, advice). The first five are the causes of give_way.h, and apply until the member
 * has kept up. SETTINGS to DISK apply only to groups with a leader lease. */
#define TN_UNFIT_TABLE(X)                                                                          \
    X(OWN_DISK, "its own disk hangs", "Check the disk")                                            \
    X(NO_COMMIT, "it commits nothing, although the other members reach each other",                \
      TN_CHECK_MTU ", and its bandwidth")                                                          \
    X(NO_FORWARDS, "the writes of another member do not reach it", TN_CHECK_MTU)                   \
    X(NO_FETCH, "the other members can't fetch what it has committed", TN_CHECK_MTU)               \
    X(SLOW_LINKS, "its links are too slow for the writes, which wait in a queue",                  \
      "Check the bandwidth to and from this member")                                               \
    X(HOLDS_UP_CHANGES, "its disk or links would hold up a change of the members", "")             \
    X(WAITS_FOR_SPACE, "its log waits for a checkpoint to free disk space", "")                    \
    X(ISOLATED, "its long packets reach no majority", "")                                          \
    X(NO_VOTER, "it is no voter", "")                                                              \
    X(SETTINGS, "its settings of the group differ from those of a majority", "")                   \
    X(LOG, "its log is damaged or needs a snapshot", "")                                           \
    X(MACHINES, "it applies the log too slowly, or not at all", "")                                \
    X(DISK, "its disk is full or hangs", "")                                                       \
    X(CLOSES, "it closes the group", "")

#define TN_UNFIT_NAME(name, reason, advice) TN_UNFIT_##name,
enum tn__unfit { TN_UNFIT_NONE = 0, TN_UNFIT_TABLE(TN_UNFIT_NAME) };

#endif
