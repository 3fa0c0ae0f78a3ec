/* The host of client/protocol/login_state.h, and the rule write.login: see writers.h. */
#include <string.h>

#include "sim/writers/writers.h"

#define BREAKS(text) tn__world_object(writer->all->world, TN_WORLD_NONE, "write.login", text)

void tn__sim_writer_reject_token(struct tn__sim_writer *writer)
{
    struct tn__sim_login *login = writer->login;
    login->has_sound_token &= writer->token_generation != login->state.generation;
    tn__login_reject(&login->state, writer->token_generation);
}

void tn__sim_writer_need_login(struct tn__sim_writer *writer, tn_time deadline)
{
    writer->asked_at = writer->all->world->now;
    writer->deadline = deadline;
    writer->login_request = tn__login_begin(&writer->login->state, deadline, writer->asked_at);
}

enum tn__login_step tn__sim_writer_ask_login(struct tn__sim_writer *writer)
{
    struct tn__sim_login *login = writer->login;
    tn_time now = writer->all->world->now;
    enum tn__login_step step = tn__login_ask(&login->state, &writer->login_request, now);
    writer->awaits_login = step == TN_LOGIN_DO_WAIT;
    if ((step == TN_LOGIN_DO_USE_TOKEN) != login->has_sound_token) {
        BREAKS("a writer uses a token that was refused, or passes over one that was not");
    }
    if (step == TN_LOGIN_DO_TAKE_REFUSAL && writer->asked_at >= login->refused_at + TN_SECOND) {
        BREAKS("a writer takes a refusal that is older than a second");
    }
    if (step == TN_LOGIN_DO_WAIT &&
        2 * writer->login_request.ask_at > writer->asked_at + writer->deadline) {
        BREAKS("a writer waits for another one's login for more than half of its time");
    }
    return step;
}

enum tn__login_outcome tn__sim_writer_end_login(struct tn__sim_writer *writer,
                                                const struct tn__sim_answer *answer)
{
    struct tn__sim_login *login = writer->login;
    struct tn__world *world = writer->all->world;
    enum tn__login_outcome outcome = tn__login_outcome_of(&answer->fields, true);
    if (outcome == TN_LOGIN_GOT_TOKEN) {
        const struct tn__etcd_authenticate_response *response = writer->response;
        char *token = tn__arena_take(&world->parcels, response->token.count + 1);
        login->token = memcpy(token, response->token.at, response->token.count);
    } else if (outcome == TN_LOGIN_GOT_NEEDLESS) {
        login->token = nullptr;
    } else if (outcome == TN_LOGIN_GOT_REFUSAL) {
        login->refused_at = world->now;
        login->refusals_count++;
    }
    login->has_sound_token |= outcome == TN_LOGIN_GOT_TOKEN || outcome == TN_LOGIN_GOT_NEEDLESS;
    tn__login_report(&login->state, &writer->login_request, outcome, world->now);
    return outcome;
}
