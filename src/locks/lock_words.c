/* See lock_words.h. */
#include "locks/lock_words.h"

#define LOCK_WORD_BYTES 16

const char *tn__lock_error_word(enum tn__client_verdict verdict)
{
    static const struct {
        char word[LOCK_WORD_BYTES];
        uint8_t verdicts[6];
    } errors[] = {
        {"held", {TN__CLIENT_HELD}},
        {"timeout", {TN__CLIENT_TIMEOUT}},
        {"no_quorum", {TN__CLIENT_NO_QUORUM, TN__CLIENT_UNCHECKED, TN__CLIENT_UNCONFIRMED}},
        {"no_quorum",
         {TN__CLIENT_HAS_LEFT, TN__CLIENT_NO_VOTE, TN__CLIENT_NO_MAJORITY, TN__CLIENT_OPENING}},
        {"undecided", {TN__CLIENT_UNDECIDED}},
        {"busy", {TN__CLIENT_FULL, TN__CLIENT_BUSY, TN__CLIENT_CANNOT_ADOPT}},
        {"busy", {TN__CLIENT_NO_ENTROPY, TN__CLIENT_CONGESTED}},
        {"limit", {TN__CLIENT_LIMIT}},
        {"repeated", {TN__CLIENT_REPEATED}},
        {"no_holding", {TN__CLIENT_NO_HOLDING}},
        {"ending", {TN__CLIENT_ENDING}},
        {"not_owner", {TN__CLIENT_NOT_OWNER}},
        {"conflict", {TN__CLIENT_CHANGED, TN__CLIENT_NO_PORT}},
        {"unauthorized", {TN__CLIENT_UNAUTHORIZED}},
        {"forbidden", {TN__CLIENT_FORBIDDEN, TN__CLIENT_REVOKED}},
        {"not_found", {TN__CLIENT_NO_SUCCESSOR, TN__CLIENT_NOT_OFFERED}},
        {"reserved", {TN__CLIENT_RESERVED, TN__CLIENT_PROGRAM_USES}},
        {"stopping", {TN__CLIENT_STOPPING}},
    };
    for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
        for (const uint8_t *listed = errors[i].verdicts; *listed != TN__CLIENT_OK; listed++) {
            if (*listed == verdict) {
                return errors[i].word;
            }
        }
    }
    return "unreachable";
}

struct tn__lock_words tn__lock_words_of(const struct tn__lock_answer *answer, bool is_line)
{
    static const char events[TN__CLIENT_MUST_READ + 1][LOCK_WORD_BYTES] = {
        [TN__CLIENT_QUEUED] = "queued",     [TN__CLIENT_GRANTED] = "granted",
        [TN__CLIENT_LEAVING] = "ending",    [TN__CLIENT_LOST] = "lost",
        [TN__CLIENT_RELEASED] = "released", [TN__CLIENT_FAILED] = "failed"};
    uint8_t kind = answer->outcome.answer.kind;
    uint8_t verdict = answer->outcome.answer.verdict;
    struct tn__lock_words words = {is_line ? events[kind] : "", ""};
    if (verdict != TN__CLIENT_OK && (!is_line || kind == TN__CLIENT_FAILED)) {
        words.detail = tn__lock_error_word(verdict);
    } else if (kind == TN__CLIENT_LEAVING || kind == TN__CLIENT_LOST) {
        words.detail = verdict == TN__CLIENT_HANDED_OVER ? "handed_over"
                       : verdict == TN__CLIENT_FORCED    ? "forced"
                       : verdict == TN__CLIENT_MOVED     ? "moved"
                       : verdict == TN__CLIENT_STOPPING  ? "stopping"
                                                         : "expired";
    }
    if (answer->method >= TN_METHOD_PLAIN) {
        bool is_stall = answer->method == TN_METHOD_STALLED;
        words.detail = verdict == TN__CLIENT_OK          ? "free"
                       : verdict == TN__CLIENT_HELD      ? "in_use"
                       : verdict == TN__CLIENT_UNCHECKED ? (is_stall ? "stalled" : "restarting")
                       : verdict == TN__CLIENT_NO_QUORUM && is_stall ? "unknown"
                                                                     : words.detail;
    }
    return words;
}

/* Sets of operations. */
#define WORDS_OF(operation) (1U << TN_LOCK_OP_##operation)
#define WORDS_OF_ACQUIRE (WORDS_OF(OPEN_SESSION) | WORDS_OF(ACQUIRE))
#define WORDS_OF_ALL UINT32_MAX

/* The first row for the detail decides, or else that for the event. A row with `why` adds only that
 * to the row for the event. */
static const struct lock_meaning {
    char word[LOCK_WORD_BYTES];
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
