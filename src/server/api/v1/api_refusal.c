/* Why a lock can't be had: each verdict of the lock service as an error and a sentence, which
 * names the lock and its owner and says what to do next. */
#define _GNU_SOURCE
#include <string.h>

#include "server/api/port/api.h"
#include "common/base/assert.h"
#include "server/locks/lock_service_words.h"
#include "node/runtime/node_conditions.h"

/* A sentence that begins with a space or a comma follows the name of the lock or of a member. */
static const char *const sentences[] = {
    [TN__CLIENT_TIMEOUT] = " could not be locked before wait_ms was over. Try again.",
    [TN__CLIENT_NO_QUORUM] = " can't be locked now: a majority of the members did not answer. GET "
                             "/v1/status shows which are connected.",
    [TN__CLIENT_UNDECIDED] = " can't be locked now: several members have tried at once, and none "
                             "is known to have won. Try again.",
    [TN__CLIENT_FULL] =
        " can't be locked: the lock table is full. Release names, or raise --names-max.",
    [TN__CLIENT_BUSY] =
        "this node has reached its limit of clients: try again later, or ask another node",
    [TN__CLIENT_REPEATED] =
        "the same request_id came again on another connection, which goes on with this request",
    [TN__CLIENT_NO_HOLDING] =
        "this lock has ended, or it is not yours: to go on, acquire the name again",
    [TN__CLIENT_ENDING] =
        "an operator ends this lock, so it can't be renewed: finish and release it",
    [TN__CLIENT_NOT_OWNER] = " is not locked, as far as this node knows",
    [TN__CLIENT_UNREACHABLE] = ", which decides this request, does not answer: try again",
    [TN__CLIENT_CHANGED] = " has changed nothing, because another holder or leader has followed "
                           "the one that was meant: look again, and repeat the request if needed",
    [TN__CLIENT_UNAUTHORIZED] = ", which decides this request, needs a valid login: give --user "
                                "NAME to tenure, or log in again",
    [TN__CLIENT_FORBIDDEN] = ", which decides this request, does not allow it to this client: see "
                             "its permission file, and the user's roles",
    [TN__CLIENT_UNCHECKED] = ", which decides this request, can't check the client's rights before "
                             "it has opened its key-value store: try again",
    [TN__CLIENT_NO_SUCCESSOR] =
        ", which decides this request, does not know the successor as a member: see tenure status",
    [TN__CLIENT_NO_PORT] = ", which decides this request, has no client port, so it accepts no "
                           "operator's request: use the program that runs it",
    [TN__CLIENT_UNCONFIRMED] = " can't confirm the end of this lock, so its holder may keep it at "
                               "another member: try again if it still has the same holder",
    [TN__CLIENT_CANNOT_ADOPT] =
        " can't adopt this lock, because it has the name for another client, or leaves the "
        "cluster: ask another member",
    [TN__CLIENT_ADOPTING] = " is still adopting this lock: try again",
    [TN__CLIENT_STOPPING] = "this node is stopping: ask another one",
    [TN__CLIENT_PROGRAM_USES] = " is used by the program that runs this node: ask another node",
    [TN__CLIENT_HAS_LEFT] = "this member has left the cluster: ask another one",
    [TN__CLIENT_NO_VOTE] = "this member does not vote, so it grants no locks: ask another one",
    [TN__CLIENT_NO_MAJORITY] = "this member can't adopt a lock now: ask another one",
    [TN__CLIENT_NO_ENTROPY] = "the operating system gives no randomness",
    [TN__CLIENT_OPENING] = "this member is opening its key-value store: try again",
    [TN__CLIENT_CONGESTED] = "too many requests wait for other members: try again",
};

const char *tn__api_member_name(const struct tn__api *api, tn_node_id node)
{
    const struct tn__node_config *config = tn__node_config_of(api->node);
    for (uint32_t i = 0; i < config->members_count; i++) {
        if (config->ids[i] == node) {
            return config->members[i].name;
        }
    }
    return "another member";
}

static void say_name(const struct tn__api *api, const struct tn__forward_outcome *refusal,
                     struct tn__text *text)
{
    char abbreviation[TN_LOCK_ABBREVIATION_BYTES_MAX + 1];
    struct tn__span name =
        tn__long_names_show(api, refusal->answer.name, refusal->answer.name_bytes, abbreviation);
    tn__text_add(text, "\"%.*s\"", (int)name.count, (const char *)name.at);
}

/* Only the member and its lease are known here. They are not the holder and its time. */
static void say_locked(const struct tn__api *api, const struct tn__forward_outcome *refusal,
                       struct tn__text *text)
{
    say_name(api, refusal, text);
    tn__text_add(text, " is locked");
    if (refusal->member != 0) {
        tn__text_add(text, " through member %s", tn__api_member_name(api, refusal->member));
    }
}

/* A lost majority or a lease time that is too short keeps a lock from being granted, or ends it. */
static void say_condition(const struct tn__api *api, const struct tn__lock_answer *answer,
                          struct tn__text *text)
{
    uint8_t verdict = answer->outcome.answer.verdict;
    if (verdict != TN__CLIENT_TIMEOUT && verdict != TN__CLIENT_NO_QUORUM &&
        verdict != TN__CLIENT_UNDECIDED && verdict != TN__CLIENT_NO_HOLDING &&
        verdict != TN__CLIENT_NO_MAJORITY) {
        return;
    }
    struct tn__health_status conditions = {0};
    uint32_t tables = answer->method == TN_METHOD_ACQUIRE ? 1U << answer->outcome.answer.table : 0;
    const char *reason = tn__node_note_no_majority(api->node, &conditions);
    if (reason == NULL) {
        reason = verdict == TN__CLIENT_NO_MAJORITY
                     ? "it does not vote"
                     : tn__node_note_short_lease(api->node, tables, &conditions);
    }
    if (reason != NULL) {
        tn__text_add(text, " (%s)", reason);
    }
}

enum tn__api_error tn__api_refusal_say(const struct tn__api *api,
                                       const struct tn__lock_answer *answer, struct tn__text *text)
{
    const struct tn__forward_outcome *refusal = &answer->outcome;
    const char *member = tn__api_member_name(api, refusal->member);
    uint8_t verdict = refusal->answer.verdict;
    if (verdict == TN__CLIENT_HELD) {
        say_locked(api, refusal, text);
        tn__text_add(text, ". Set wait_ms to wait for it.");
    } else if (verdict == TN__CLIENT_NOT_OWNER && refusal->member != 0) {
        say_locked(api, refusal, text);
        tn__text_add(text, ". Set \"forward\" to have the request passed on to it.");
    } else if (verdict == TN__CLIENT_LIMIT) {
        tn__text_add(text,
                     "clients with your address or certificate have %u names, as many as are still "
                     "free here: release some, or raise --names-max",
                     refusal->answer.places);
    } else if (verdict == TN__CLIENT_RESERVED) {
        tn__text_add(text, "%s", tn_strerror(TN_ERROR_RESERVED));
    } else if (verdict == TN__CLIENT_NO_HOLDING && answer->method == TN_METHOD_RELEASE) {
        tn__text_add(text, "this lock has already ended, or it is not yours");
        say_condition(api, answer, text);
    } else if (sentences[verdict] == NULL) { /* a verdict that is no refusal counts as no reply */
        tn__text_add(text, "%s%s", member, sentences[TN__CLIENT_UNREACHABLE]);
    } else if (verdict >= TN__CLIENT_UNREACHABLE && verdict < TN__CLIENT_VERDICTS_END) {
        bool is_own = verdict == TN__CLIENT_CANNOT_ADOPT ||
                      (verdict >= TN__CLIENT_UNCONFIRMED && refusal->member == 0);
        tn__text_add(text, "%s%s", is_own ? "this member" : member, sentences[verdict]);
    } else {
        if (sentences[verdict][0] == ' ') {
            say_name(api, refusal, text);
        }
        tn__text_add(text, "%s", sentences[verdict]);
        say_condition(api, answer, text);
    }
    const char *word = tn__lock_error_word(verdict);
    enum tn__api_error error = 0;
    while (strcmp(tn__api_errors[error].name, word) != 0) {
        error++;
        tn_assert(error < TN_API_ERRORS_END);
    }
    return error;
}

/* The owner of the name and when it may be free, as far as this node knows. */
json_t *tn__api_hint(const struct tn__api *api, tn_node_id node, tn_time remaining)
{
    json_t *more = json_object();
    if (node != 0) {
        json_object_set_new(more, "owner", tn__api_json_owner(api, node));
    }
    if (remaining != 0) {
        json_object_set_new(more, "remaining_ms", tn__api_json_milliseconds(remaining));
    }
    return more;
}

void tn__api_refuse(struct tn__connection *connection, const struct tn__lock_answer *answer)
{
    const struct tn__forward_outcome *refusal = &answer->outcome;
    uint8_t verdict = refusal->answer.verdict;
    char message[TN_API_MESSAGE_BYTES_MAX];
    struct tn__text text;
    tn__text_init(&text, message, sizeof(message));
    enum tn__api_error error = tn__api_refusal_say(connection->api, answer, &text);
    json_t *more = NULL;
    if (verdict == TN__CLIENT_HELD || verdict == TN__CLIENT_NOT_OWNER ||
        verdict == TN__CLIENT_UNREACHABLE) {
        more = tn__api_hint(connection->api, refusal->member, refusal->answer.remaining);
    } else if (verdict == TN__CLIENT_HAS_LEFT || verdict == TN__CLIENT_NO_VOTE) {
        more = json_pack("{s:s}", "cause", verdict == TN__CLIENT_HAS_LEFT ? "removed" : "no_vote");
    }
    tn__api_fail(connection, error, more, "%s", message);
}
