/* What an answer means for a once-only write: see write_client.h. */
#include <tenure/error.h>

#include "client/protocol/write_client.h"

/* A proxy would refuse each copy alike. The four other statuses may pass. */
bool tn__write_is_refused_by_proxy(int result, int status)
{
    return result == TN_ERROR_MALFORMED && status / 100 == 4 && status != 401 && status != 404 &&
           status != 408 && status != 429;
}

static enum tn__write_outcome write_outcome_of_refusal(enum tn__answer_reason reason,
                                                       bool may_log_in)
{
    if (reason == TN_REFUSED_SESSION_ENDED) {
        return TN_WRITE_GOT_SESSION_ENDED;
    }
    if (reason == TN_REFUSED_LEASE_NOT_FOUND || reason == TN_REFUSED_COVERS_LOCK) {
        return TN_WRITE_GOT_NO_LEASE;
    }
    return tn__reason_needs_login(reason) && may_log_in ? TN_WRITE_GOT_LOGIN_NEEDED
                                                        : TN_WRITE_GOT_FINAL_REFUSAL;
}

enum tn__write_outcome tn__write_outcome_of(int result, bool was_sent,
                                            const struct tn__answer_fields *answer, bool may_log_in)
{
    enum tn__answer_reason reason = tn__answer_reason_of(answer);
    if (result == TN_ERROR_CANCELLED || !was_sent) {
        return result == TN_ERROR_CANCELLED ? TN_WRITE_GOT_CANCELLED : TN_WRITE_GOT_NEVER_SENT;
    }
    if (answer->status == 501 || (answer->status == 404 && reason != TN_REFUSED_LEASE_NOT_FOUND)) {
        return TN_WRITE_GOT_NO_PATH;
    }
    if (tn__write_is_refused_by_proxy(result, answer->status)) {
        return TN_WRITE_GOT_FINAL_REFUSAL;
    }
    /* The alarms NOSPACE and CORRUPT hold for all members, and may be stored as a number's result.
     * A refusal with a cause only borrows their text. */
    bool is_alarm =
        (reason == TN_REFUSED_NO_SPACE || reason == TN_REFUSED_CORRUPT) && *answer->cause == '\0';
    switch (tn__answer_verdict_of(result, answer)) {
    case TN_ANSWER_NOT_DONE:
        return is_alarm ? TN_WRITE_GOT_FINAL_REFUSAL : TN_WRITE_GOT_PASSING_REFUSAL;
    case TN_ANSWER_ASK_ANOTHER:
        return TN_WRITE_GOT_SILENCE;
    default:
        return tn__answer_is_refusal(answer) ? write_outcome_of_refusal(reason, may_log_in)
                                             : TN_WRITE_GOT_RESULT;
    }
}
