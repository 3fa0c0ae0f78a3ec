/* See lock_words.h. */
#include "client/protocol/lock_words.h"

#include "common/base/span.h"

/* Sets of operations. */
#define WORDS_OF(operation) (1U << TN_LOCK_OP_##operation)
#define WORDS_OF_ACQUIRE (WORDS_OF(OPEN_SESSION) | WORDS_OF(ACQUIRE))
#define WORDS_OF_ALL UINT32_MAX

/* The first row for the detail decides, or else that for the event. A row with `why` adds only that
 * to the row for the event. */
static const struct lock_meaning {
    char word[TN_LOCK_WORD_BYTES];
    uint32_t operations;
    enum tn__lock_event_kind kind;
    enum tn__lock_why why;
} lock_meanings[] = {
    {"queued", WORDS_OF_ALL, .kind = TN_LOCK_GOT_QUEUED},
    {"granted", WORDS_OF_ALL, .kind = TN_LOCK_GOT_GRANTED},
    {"alive", WORDS_OF_ALL, .kind = TN_LOCK_GOT_ALIVE},
    {"ending", WORDS_OF_ACQUIRE | WORDS_OF(RENEW), .kind = TN_LOCK_GOT_ENDING},
    {"lost", WORDS_OF_ALL, .kind = TN_LOCK_GOT_LOST},
    {"released", WORDS_OF_ALL, TN_LOCK_GOT_LOST, TN_LOCK_WHY_UNLOCKED},
    {"moved", WORDS_OF_ALL, .kind = TN_LOCK_GOT_MOVED},
    {"handed_over", WORDS_OF_ALL, TN_LOCK_GOT_LOST, TN_LOCK_WHY_HANDED_OVER},
    {"forced", WORDS_OF_ALL, TN_LOCK_GOT_LOST, TN_LOCK_WHY_FORCED},
    {"expired", WORDS_OF_ALL, TN_LOCK_GOT_LOST, TN_LOCK_WHY_EXPIRED},
    {"stopping", WORDS_OF_ALL, TN_LOCK_GOT_UNAVAILABLE, TN_LOCK_WHY_STOPPING},
    {"held", WORDS_OF_ALL, .kind = TN_LOCK_GOT_HELD},
    {"timeout", WORDS_OF_ACQUIRE, .kind = TN_LOCK_GOT_WAIT_OVER},
    {"timeout", WORDS_OF_ALL, .kind = TN_LOCK_GOT_UNAVAILABLE},
    {"undecided", WORDS_OF_ACQUIRE, .kind = TN_LOCK_GOT_REFUSED},
    {"undecided", WORDS_OF_ALL, .kind = TN_LOCK_GOT_UNAVAILABLE},
    {"no_holding", WORDS_OF_ACQUIRE | WORDS_OF(RENEW) | WORDS_OF(RELEASE),
     .kind = TN_LOCK_GOT_NOT_FOUND},
    {"no_quorum", WORDS_OF_ALL, .kind = TN_LOCK_GOT_UNAVAILABLE},
    {"unreachable", WORDS_OF_ALL, .kind = TN_LOCK_GOT_UNAVAILABLE},
    {"busy", WORDS_OF_ALL, .kind = TN_LOCK_GOT_UNAVAILABLE},
    {"limit", WORDS_OF_ALL, .kind = TN_LOCK_GOT_UNAVAILABLE},
    {"repeated", WORDS_OF_ALL, .kind = TN_LOCK_GOT_UNAVAILABLE},
    {"not_found", WORDS_OF(CHECK_STALL), .kind = TN_LOCK_GOT_UNAVAILABLE},
    {"unknown", WORDS_OF(CHECK_STALL), .kind = TN_LOCK_GOT_UNAVAILABLE},
    {"stalled", WORDS_OF_ALL, .kind = TN_LOCK_GOT_UNAVAILABLE},
    {"restarting", WORDS_OF_ALL, .kind = TN_LOCK_GOT_UNAVAILABLE},
    {"in_use", WORDS_OF_ALL, .kind = TN_LOCK_GOT_OK},
    {"free", WORDS_OF_ALL, .kind = TN_LOCK_GOT_OK},
};

static bool has_lock_word(const struct lock_meaning *row, const char *word)
{
    return tn__span_compare(tn__span_of(row->word), tn__span_of(word)) == 0;
}

static const struct lock_meaning *find_lock_meaning(const char *word, uint32_t operation)
{
    for (size_t i = 0; i < sizeof(lock_meanings) / sizeof(lock_meanings[0]); i++) {
        const struct lock_meaning *row = &lock_meanings[i];
        if ((row->operations >> operation & 1U) != 0 && has_lock_word(row, word)) {
            return row;
        }
    }
    return NULL;
}

bool tn__lock_words_decode(struct tn__lock_words words, enum tn__lock_operation operation,
                           struct tn__lock_event *event)
{
    const struct lock_meaning *line = find_lock_meaning(words.event, operation);
    const struct lock_meaning *detail = find_lock_meaning(words.detail, operation);
    const struct lock_meaning *row = detail != NULL ? detail : line;
    if (row == NULL) {
        return false;
    }
    event->kind = line != NULL && row->why != TN_LOCK_WHY_NONE ? line->kind : row->kind;
    event->why = line == NULL                   ? TN_LOCK_WHY_NONE
                 : row->why != TN_LOCK_WHY_NONE ? row->why
                                                : TN_LOCK_WHY_REFUSED;
    event->is_owner_silent = operation == TN_LOCK_OP_RENEW && has_lock_word(row, "unreachable");
    event->is_in_use = has_lock_word(row, "in_use");
    event->is_impossible = has_lock_word(row, "stalled") || has_lock_word(row, "restarting");
    return true;
}
