/* The words in the answers of the HTTP API (api.md), and what they mean to a client.
 *
 *     the service's answer --> words --> JSON --> words --> the client's event
 *
 * The simulator skips only the JSON. Pure. */
#ifndef TN_LOCKS_LOCK_WORDS_H
#define TN_LOCKS_LOCK_WORDS_H

#include "locks/client/lock_client_io.h"
#include "locks/server/lock_service.h"

/* No field is NULL; "": the answer has none. */
struct tn__lock_words {
    const char *event; /* of a session's line */
    /* The error, or the reason of an end. For a check: the flag that is true, or else "free" if the
     * answer has `in_use`, or else "unknown". */
    const char *detail;
};

/* The error of a refusal. A verdict that is no refusal counts as no reply. */
const char *tn__lock_error_word(enum tn__client_verdict verdict);

struct tn__lock_words tn__lock_words_of(const struct tn__lock_answer *answer, bool is_line);

/* Set the event's kind, `why` and flags. False: these words mean nothing for this operation. */
bool tn__lock_words_decode(struct tn__lock_words words, enum tn__lock_operation operation,
                           struct tn__lock_event *event);

#endif
