/* Words by which releases up to 0.5.0 state and recognize the cause of a refusal, so they never
 * change. Only tn__refusal_cause_in_words() searches for them. */
#ifndef TN_WIRE_REFUSAL_WORDS_H
#define TN_WIRE_REFUSAL_WORDS_H

/* Follows the name of a node that is no member either. */
#define TN_REFUSAL_WORDS_STARTING " is starting, and is no member yet"

/* The remedy for a quorum that lacks a disk. */
#define TN_REFUSAL_WORDS_DISK "Free space on that disk, or repair it"

/* Stands between the name of a restored node and that of a member that still has other data. */
#define TN_REFUSAL_WORDS_RESTORED " is restored from a backup, but "

/* Begins the refusal of a member whose member list has another history. */
#define TN_REFUSAL_WORDS_TWO_CLUSTERS "two clusters of the same name: "

#endif
