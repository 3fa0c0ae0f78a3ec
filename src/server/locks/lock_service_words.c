/* See lock_service_words.h. */
#include "server/locks/lock_service_words.h"

const char *tn__lock_error_word(enum tn__client_verdict verdict)
{
    static const struct {
        char word[TN_LOCK_WORD_BYTES];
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
        {"not_found", {TN__CLIENT_NO_SUCCESSOR}},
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
    static const char events[TN__CLIENT_MUST_READ + 1][TN_LOCK_WORD_BYTES] = {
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
