/* Why a lock can't be had: each verdict of the clients' machine as an error and a sentence, which
 * names the lock and its owner and says what to do next. */
#define _GNU_SOURCE

#include "api/port/api.h"
#include "base/assert.h"
#include "node/node_conditions.h"

/* The errors, and their sentences where they need no more than the lock's name before them. */
static const struct {
    enum tn__api_error error;
    bool named;
    const char *sentence;
} refusals[] = {
    [TN__CLIENT_HELD] = {TN_API_ERROR_HELD, false, NULL},
    [TN__CLIENT_TIMEOUT] = {TN_API_ERROR_TIMEOUT, true,
                            " could not be locked before wait_ms was over. Try again."},
    [TN__CLIENT_NO_QUORUM] = {TN_API_ERROR_NO_QUORUM, true,
                              " can't be locked now: a majority of the members did not answer. "
                              "GET /v1/status shows which are connected."},
    [TN__CLIENT_UNDECIDED] = {TN_API_ERROR_UNDECIDED, true,
                              " can't be locked now: several members have tried at once, and none "
                              "is known to have won. Try again."},
    [TN__CLIENT_FULL] =
        {TN_API_ERROR_BUSY, true,
         " can't be locked: the lock table is full. Release names, or raise --names-max."},
    [TN__CLIENT_BUSY] =
        {TN_API_ERROR_BUSY, false,
         "this node has reached its limit of clients: try again later, or ask another node"},
    [TN__CLIENT_LIMIT] = {TN_API_ERROR_LIMIT, false, NULL},
    [TN__CLIENT_REPEATED] = {TN_API_ERROR_REPEATED, false,
                             "the same request_id came again on another connection, which goes on "
                             "with this request"},
    [TN__CLIENT_NO_HOLDING] = {TN_API_ERROR_NO_HOLDING, false,
                               "this lock has ended, or it is not yours: to go on, acquire the "
                               "name again"},
    [TN__CLIENT_ENDING] = {TN_API_ERROR_ENDING, false,
                           "an operator ends this lock, so it can't be renewed: finish and release "
                           "it"},
    [TN__CLIENT_NOT_OWNER] = {TN_API_ERROR_NOT_OWNER, true,
                              " is not locked, as far as this node knows"},
    [TN__CLIENT_UNREACHABLE] = {TN_API_ERROR_UNREACHABLE, false,
                                ", which decides this request, does not answer: try again"},
    [TN__CLIENT_CHANGED] = {TN_API_ERROR_CONFLICT, false,
                            " has changed nothing, because another holder or leader has followed "
                            "the one that was meant: look again, and repeat the request if needed"},
    [TN__CLIENT_UNAUTHORIZED] = {TN_API_ERROR_UNAUTHORIZED, false,
                                 ", which decides this request, needs a valid login: give --user "
                                 "NAME to tenure, or log in again"},
    [TN__CLIENT_FORBIDDEN] = {TN_API_ERROR_FORBIDDEN, false,
                              ", which decides this request, does not allow it to this client: see "
                              "its permission file, and the user's roles"},
    [TN__CLIENT_UNCHECKED] =
        {TN_API_ERROR_NO_QUORUM, false,
         ", which decides this request, can't check the client's rights before "
         "it has opened its key-value store: try again"},
    [TN__CLIENT_NO_SUCCESSOR] = {TN_API_ERROR_NOT_FOUND, false,
                                 ", which decides this request, does not know the successor as a "
                                 "member: see tenure status"},
    [TN__CLIENT_NO_PORT] = {TN_API_ERROR_CONFLICT, false,
                            ", which decides this request, has no client port, so it accepts no "
                            "operator's request: use the program that runs it"},
    [TN__CLIENT_UNCONFIRMED] = {TN_API_ERROR_NO_QUORUM, false,
                                " can't confirm the end of this lock, so its holder may keep it "
                                "at another member: try again if it still has the same holder"},
    [TN__CLIENT_CANNOT_ADOPT] =
        {TN_API_ERROR_BUSY, false,
         " can't adopt this lock, because it has the name for another client, or leaves the "
         "cluster, or the feature level is below 6: ask another member"},
    [TN__CLIENT_ADOPTING] = {TN_API_ERROR_UNREACHABLE, false,
                             " is still adopting this lock: try again"},
};

/* A member may reply with a verdict that is no refusal. It counts as no reply. */
static enum tn__client_verdict known_verdict(enum tn__client_verdict verdict)
{
    tn_assert(verdict != TN__CLIENT_OK && verdict < TN__CLIENT_VERDICTS_END);
    bool is_refusal = verdict <= TN__CLIENT_NOT_OWNER || verdict >= TN__CLIENT_UNREACHABLE;
    return is_refusal ? verdict : TN__CLIENT_UNREACHABLE;
}

enum tn__api_error tn__api_refusal_error(enum tn__client_verdict verdict)
{
    return refusals[known_verdict(verdict)].error;
}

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

static void say_name(const struct tn__api *api, const struct tn__api_refusal *refusal,
                     struct tn__text *text)
{
    char abbreviation[TN_LOCK_ABBREVIATION_BYTES_MAX + 1];
    struct tn__span name =
        tn__long_names_show(api, refusal->name, refusal->name_bytes, abbreviation);
    tn__text_add(text, "\"%.*s\"", (int)name.count, (const char *)name.at);
}

/* `"deploy" is locked by n1 for 8 s more`, as far as it is known. */
static void say_locked(const struct tn__api *api, const struct tn__api_refusal *refusal,
                       struct tn__text *text)
{
    say_name(api, refusal, text);
    tn__text_add(text, " is locked");
    if (refusal->owner != 0) {
        tn__text_add(text, " by %s", tn__api_member_name(api, refusal->owner));
    }
    if (refusal->remaining != 0) {
        tn__text_add(text, " for %llu s more",
                     (unsigned long long)((refusal->remaining + TN_SECOND - 1) / TN_SECOND));
    }
}

/* A lost majority or a lease time that is too short keeps a lock from being granted, or ends it. */
static void say_condition(const struct tn__api *api, const struct tn__api_refusal *refusal,
                          struct tn__text *text)
{
    if (refusal->verdict != TN__CLIENT_TIMEOUT && refusal->verdict != TN__CLIENT_NO_QUORUM &&
        refusal->verdict != TN__CLIENT_UNDECIDED && refusal->verdict != TN__CLIENT_NO_HOLDING) {
        return;
    }
    struct tn__health_status conditions = {0};
    const char *reason = tn__node_note_no_majority(api->node, &conditions);
    if (reason == NULL) {
        reason = tn__node_note_short_lease(api->node, refusal->tables, &conditions);
    }
    if (reason != NULL) {
        tn__text_add(text, " (%s)", reason);
    }
}

void tn__api_refusal_say(const struct tn__api *api, const struct tn__api_refusal *refusal,
                         struct tn__text *text)
{
    if (refusal->verdict == TN__CLIENT_HELD) {
        say_locked(api, refusal, text);
        tn__text_add(text, ". Set wait_ms to wait for it.");
    } else if (refusal->verdict == TN__CLIENT_NOT_OWNER && refusal->owner != 0) {
        say_locked(api, refusal, text);
        tn__text_add(text, tn__forward_is_on(api->forward)
                               ? ". Set \"forward\" to have the request passed on to it."
                               : ". Ask that member: " TN_API_NOT_FORWARDED ".");
    } else if (refusal->verdict == TN__CLIENT_UNREACHABLE && !tn__forward_is_on(api->forward)) {
        tn__text_add(text, "%s has this lock, so ask it: " TN_API_NOT_FORWARDED,
                     tn__api_member_name(api, refusal->owner));
    } else if (known_verdict(refusal->verdict) >= TN__CLIENT_UNREACHABLE) {
        bool is_own = refusal->verdict == TN__CLIENT_CANNOT_ADOPT ||
                      (refusal->verdict >= TN__CLIENT_UNCONFIRMED && refusal->owner == 0);
        tn__text_add(text, "%s%s",
                     is_own ? "this member" : tn__api_member_name(api, refusal->owner),
                     refusals[known_verdict(refusal->verdict)].sentence);
    } else if (refusal->verdict == TN__CLIENT_LIMIT) {
        tn__text_add(text, "you have %u names, as many as are still free here: release some",
                     refusal->places);
    } else {
        if (refusals[refusal->verdict].named) {
            say_name(api, refusal, text);
        }
        tn__text_add(text, "%s", refusals[refusal->verdict].sentence);
        say_condition(api, refusal, text);
    }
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

void tn__api_refuse(struct tn__connection *connection, const struct tn__api_refusal *refusal)
{
    char message[TN_API_MESSAGE_BYTES_MAX];
    struct tn__text text;
    tn__text_init(&text, message, sizeof(message));
    tn__api_refusal_say(connection->api, refusal, &text);
    json_t *more = NULL;
    if (refusal->verdict == TN__CLIENT_HELD || refusal->verdict == TN__CLIENT_NOT_OWNER ||
        refusal->verdict == TN__CLIENT_UNREACHABLE) {
        more = tn__api_hint(connection->api, refusal->owner, refusal->remaining);
    }
    tn__api_fail(connection, tn__api_refusal_error(refusal->verdict), more, "%s", message);
}
