/* The words in the answers of the HTTP API about locks (api.md).
 *
 *     the service's answer --> words --> JSON --> words --> the client's event
 *
 * lock_service_words.h has the first step, and lock_words.h the last. The simulator skips only the
 * JSON. */
#ifndef TN_LOCKS_ANSWER_WORDS_H
#define TN_LOCKS_ANSWER_WORDS_H

#define TN_LOCK_WORD_BYTES 16 /* enough for each word and its NUL */

/* No field is NULL; "": the answer has none. */
struct tn__lock_words {
    const char *event; /* of a session's line */
    /* The error, or the reason of an end. For a check: the flag that is true, or else "free" if the
     * answer has `in_use`, or else "unknown". */
    const char *detail;
};

#endif
