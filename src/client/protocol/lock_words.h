/* What the words in an answer of the HTTP API (answer_words.h) mean to a client. Pure. */
#ifndef TN_LOCKS_LOCK_WORDS_H
#define TN_LOCKS_LOCK_WORDS_H

#include "common/locks/answer_words.h"
#include "client/protocol/lock_client_io.h"

/* Set the event's kind, `why` and flags. False: these words mean nothing for this operation. */
bool tn__lock_words_decode(struct tn__lock_words words, enum tn__lock_operation operation,
                           struct tn__lock_event *event);

#endif
