/* The words (answer_words.h) for the answers of the lock service. Pure. */
#ifndef TN_LOCKS_SERVER_LOCK_SERVICE_WORDS_H
#define TN_LOCKS_SERVER_LOCK_SERVICE_WORDS_H

#include "common/locks/answer_words.h"
#include "server/locks/lock_service.h"

/* The error of a refusal. A verdict that is no refusal counts as no reply. */
const char *tn__lock_error_word(enum tn__client_verdict verdict);

struct tn__lock_words tn__lock_words_of(const struct tn__lock_answer *answer, bool is_line);

#endif
