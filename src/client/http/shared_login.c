/* The host of client/protocol/login_state.h: the token, the refusal and the waiting tasks of a
 * struct tn__http_login. Any thread may call these functions. */
#include <stdlib.h>
#include <string.h>

#include "client/http/http_internal.h"
#include "client/http/verdict.h"
#include "common/json/json_load.h"
#include "common/os/clock.h"

static struct tn__http_login *lock_login(struct tn__http_login *login)
{
    pthread_mutex_lock(&login->mutex);
    return login;
}

/* After a failed login only one task is woken, because only one would log in. */
static void wake_and_unlock(struct tn__http_login *login)
{
    const struct tn__http_login_turn *turn =
        login->state.phase != TN_LOGIN_RUNS ? LIST_FIRST(&login->waiting) : nullptr;
    for (; turn != nullptr;
         turn = login->state.phase != TN_LOGIN_LACKING ? LIST_NEXT(turn, link) : nullptr) {
        tn__task_wake(turn->task);
    }
    pthread_mutex_unlock(&login->mutex);
}

/* ---- Tokens ---------------------------------------------------------------------------------- */

static bool is_usable(const char *token)
{
    return token != nullptr && strlen(token) <= TN_HTTP_TOKEN_BYTES_MAX &&
           strpbrk(token, "\r\n") == nullptr;
}

static void copy_text(char *to, const char *text)
{
    memcpy(to, text, strlen(text) + 1);
}

bool tn__http_login_keep(struct tn__http_login *login, const char *token)
{
    if (!is_usable(token)) {
        return false;
    }
    tn__login_accept(&lock_login(login)->state);
    copy_text(login->token, token);
    wake_and_unlock(login);
    return true;
}

bool tn__http_has_logged_in(struct tn__http_login *login)
{
    bool has = lock_login(login)->state.phase == TN_LOGIN_ACCEPTED;
    pthread_mutex_unlock(&login->mutex);
    return has;
}

const char *tn__http_take_token(struct tn__http *http, char copy[TN_HTTP_TOKEN_BYTES_MAX + 1])
{
    struct tn__http_login *login = http->tls.login;
    if (login == nullptr) {
        return tn__http_token(http);
    }
    http->token_generation = lock_login(login)->state.generation;
    copy_text(copy, login->token);
    pthread_mutex_unlock(&login->mutex);
    return http->token != nullptr ? http->token : copy;
}

void tn__http_reject_token(const struct tn__http *http)
{
    struct tn__http_login *login = http->tls.login;
    if (login != nullptr) {
        tn__login_reject(&lock_login(login)->state, http->token_generation);
        pthread_mutex_unlock(&login->mutex);
    }
}

/* A token that can't be kept leaves the old one in use. */
void tn__http_keep_fresh_token(const struct tn__http *http)
{
    struct tn__http_login *login = http->tls.login;
    const char *token = http->response.token;
    if (login != nullptr && *token != '\0' && tn__http_token(http) == login->token &&
        is_usable(token)) {
        if (tn__login_refresh(&lock_login(login)->state, http->token_generation)) {
            copy_text(login->token, token);
        }
        wake_and_unlock(login);
    }
}

/* ---- The turn of a request ------------------------------------------------------------------- */

static void stop_waiting(struct tn__http_login_turn *turn)
{
    if (turn->task != nullptr) {
        LIST_REMOVE(turn, link);
        turn->task = nullptr;
    }
}

void tn__http_login_begin(struct tn__http_login_turn *turn, struct tn__http_login *login,
                          tn_time deadline)
{
    turn->login = lock_login(login);
    turn->request = tn__login_begin(&login->state, deadline, tn__clock_now());
    pthread_mutex_unlock(&login->mutex);
}

/* A task that lacks a descriptor for its wake-up notices the result at `ask_at`. */
enum tn__login_step tn__http_login_ask(struct tn__http_login_turn *turn, struct tn__task *task,
                                       struct tn__http_refusal *refusal)
{
    struct tn__http_login *login = lock_login(turn->login);
    enum tn__login_step step = tn__login_ask(&login->state, &turn->request, tn__clock_now());
    stop_waiting(turn);
    if (step == TN_LOGIN_DO_WAIT) {
        turn->task = task;
        LIST_INSERT_HEAD(&login->waiting, turn, link);
        (void)tn__task_expect_wake(task);
        (void)tn__task_limit(task, turn->request.ask_at);
    } else if (step == TN_LOGIN_DO_TAKE_REFUSAL) {
        *refusal = login->refusal;
    }
    pthread_mutex_unlock(&login->mutex);
    return step;
}

bool tn__http_login_end(struct tn__http_login_turn *turn, const struct tn__http_answer *answer)
{
    json_t *body = tn__json_load_answer(answer->body, answer->body_bytes, 0);
    const char *token = json_string_value(json_object_get(body, "token"));
    const struct tn__answer_fields fields = tn__answer_decode(answer->status, body);
    enum tn__login_outcome outcome = tn__login_outcome_of(&fields, is_usable(token));
    bool is_accepted = outcome == TN_LOGIN_GOT_TOKEN || outcome == TN_LOGIN_GOT_NEEDLESS;
    struct tn__http_login *login = lock_login(turn->login);
    if (is_accepted) {
        copy_text(login->token, outcome == TN_LOGIN_GOT_TOKEN ? token : "");
    } else if (outcome == TN_LOGIN_GOT_REFUSAL &&
               answer->body_bytes < sizeof(login->refusal.body)) {
        login->refusal.status = answer->status;
        copy_text(login->refusal.body, answer->body);
    } else {
        outcome = TN_LOGIN_GOT_FAILURE;
    }
    tn__login_report(&login->state, &turn->request, outcome, tn__clock_now());
    wake_and_unlock(login);
    json_decref(body);
    return is_accepted;
}

void tn__http_login_stop(struct tn__http_login_turn *turn)
{
    if (turn->task != nullptr || turn->request.login != 0) {
        struct tn__http_login *login = lock_login(turn->login);
        stop_waiting(turn);
        if (turn->request.login != 0) {
            tn__login_report(&login->state, &turn->request, TN_LOGIN_GOT_FAILURE, tn__clock_now());
        }
        wake_and_unlock(login);
    }
}
