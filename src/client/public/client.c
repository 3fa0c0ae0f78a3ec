/* The client: see client_internal.h. */
#define _GNU_SOURCE
#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/numbers.h"
#include "common/base/visible.h"
#include "client/loop/loop.h"
#include "client/keys/streams.h"
#include "client/locks/outer.h"
#include "client/calls/login.h"
#include "client/public/client_internal.h"
#include "common/os/clock.h"
#include "common/os/fork.h"
#include "common/os/wake.h"

struct tn__why tn__why_begin(char *text, size_t size)
{
    if (text == NULL || size == 0) {
        return (struct tn__why){0};
    }
    text[0] = '\0';
    return (struct tn__why){text, size};
}

int tn__why_fail(struct tn__why why, int error, const char *format, ...)
{
    char text[2 * TN_CALL_MESSAGE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    tn__visible_copy(why.text, why.size, text);
    return error;
}

int tn__why_shortage(struct tn__why why, int number)
{
    return tn__why_fail(why, TN_ERROR_NO_MEMORY, "%s",
                        number == EMFILE || number == ENFILE
                            ? "too many open files: raise ulimit -n"
                        : number == EAGAIN ? "no further thread can be started"
                                           : "out of memory");
}

bool tn__client_is_inherited(const struct tn_client *client)
{
    return client->channels.process != tn__fork_identity();
}

bool tn__client_is_over(const struct tn_client *client)
{
    return tn__channels_why_over(&client->channels) != nullptr;
}

int tn__client_check(const struct tn_client *client, struct tn__why why)
{
    if (client == NULL) {
        return tn__why_fail(why, TN_ERROR_INVALID, "the client is NULL");
    }
    const char *over = tn__channels_why_over(&client->channels);
    if (over != nullptr) {
        return tn__why_fail(why, TN_ERROR_CLOSED, "%s", over);
    }
    return atomic_load(&client->is_cancelled)
               ? tn__why_fail(why, TN_ERROR_CANCELLED, "the client was cancelled")
               : TN_OK;
}

const char *tn__error_code(int error, const char *code)
{
    static const char *const usual[] = {
        [-TN_ERROR_CLOSED] = "closed",       [-TN_ERROR_TIMEOUT] = "timeout",
        [-TN_ERROR_CANCELLED] = "cancelled", [-TN_ERROR_NOT_OWNER] = "lost",
        [-TN_ERROR_HELD] = "held",           [-TN_ERROR_NOT_FOUND] = "not_found",
        [-TN_ERROR_UNKNOWN] = "unknown",     [-TN_ERROR_CONFLICT] = "conflict",
        [-TN_ERROR_TOO_LARGE] = "too_large", [-TN_ERROR_DENIED] = "forbidden",
        [-TN_ERROR_COMPACTED] = "compacted",
    };
    if (error != TN_OK && *code != '\0') {
        return code;
    }
    return (size_t)-error < sizeof(usual) / sizeof(usual[0]) && usual[-error] != NULL
               ? usual[-error]
               : "";
}

int tn__scope_check(const struct tn__scope *scope)
{
    int error = tn__client_check(scope->client, scope->why);
    if (error == TN_OK && atomic_load(scope->is_cancelled)) {
        return tn__why_fail(scope->why, TN_ERROR_CANCELLED, "the call was cancelled");
    }
    return error == TN_OK && scope->cancel < 0 ? tn__why_shortage(scope->why, EMFILE) : error;
}

tn_time tn_client_now(void)
{
    return tn__clock_now();
}

tn_time tn__client_deadline(tn_time timeout_ns)
{
    tn_time now = tn__clock_now();
    return now + tn__smaller(timeout_ns, TN_TIME_NEVER - now);
}

tn_time tn__client_time_left(tn_time end)
{
    tn_time now = tn__clock_now();
    return end == TN_TIME_NEVER ? TN_TIME_NEVER : end > now ? end - now : 1;
}

/* ---- References ------------------------------------------------------------------------------ */

struct tn_client *tn__client_retain(struct tn_client *client)
{
    pthread_mutex_lock(&client->mutex);
    client->references++;
    pthread_mutex_unlock(&client->mutex);
    return client;
}

static void drop_reference(struct tn_client *client)
{
    pthread_mutex_lock(&client->mutex);
    bool is_last = --client->references == 0;
    pthread_mutex_unlock(&client->mutex);
    if (!is_last) {
        return;
    }
    while (atomic_load(&client->cancels_running) > 0) {
        (void)sched_yield();
    }
    tn__loop_close(client->loop);
    tn__streams_close(client->streams);
    tn__warner_close(&client->warner);
    tn__channels_close(&client->channels);
    tn__wake_close(client->cancel);
    tn__pool_close(client->borrows_pool ? nullptr : client->pool);
    tn_queue_close(client->warnings);
    json_decref(client->outer);
    tn__client_options_free(&client->options);
    pthread_mutex_destroy(&client->registrations.mutex);
    pthread_mutex_destroy(&client->mutex);
    free(client);
}

/* ---- The client ------------------------------------------------------------------------------ */

/* All endpoints use the same files. */
static int check_files(struct tn__caller *caller, struct tn__why why)
{
    for (uint32_t i = 0; i < caller->nodes_count; i++) {
        struct tn__http *node = &caller->nodes[i];
        if (node->secure) {
            return tn__http_check(node) ? TN_OK : tn__why_fail(why, TN_ERROR_TLS, "%s", node->why);
        }
    }
    return TN_OK;
}

static int open_channels(struct tn_client *client, tn_time silence_ns, struct tn__why why)
{
    const struct tn__client_options *options = &client->options;
    client->channels.settings =
        (struct tn__channel_settings){.endpoints = &options->endpoints,
                                      .timeout = options->timeout,
                                      .tls = options->tls,
                                      .login = options->login,
                                      .on_warning = options->on_warning,
                                      .data = options->data,
                                      .is_cancelled = &client->is_cancelled};
    client->channels.settings.tls.pool = client->pool;
    client->streams = tn__streams_open(&client->channels, client->loop, silence_ns);
    client->waiters.streams = client->streams;
    struct tn__channel *channel =
        client->streams != nullptr ? tn__channels_take(&client->channels) : nullptr;
    if (channel == nullptr) {
        return tn__why_shortage(why, ENOMEM);
    }
    int error = check_files(&channel->caller, why);
    tn__channels_return(channel);
    return error;
}

static int configure(struct tn_client *client, const char *const *options, struct tn__why why)
{
    char reason[TN_CALL_MESSAGE_BYTES];
    struct tn__text text;
    tn__text_init(&text, reason, sizeof(reason));
    int error = tn__client_options_read(&client->options, options, &text);
    if (error != TN_OK) {
        return tn__why_fail(why, error, "%s", reason);
    }
    errno = 0;
    client->outer = tn__outer_read();
    if (client->outer == NULL && errno != ENOMEM) {
        return tn__why_fail(why, TN_ERROR_INVALID,
                            "TENURE_LOCK_OUTER was changed: it is for tenure alone; unset it");
    }
    client->pool = tn__pool_open(client->options.on_warning, client->options.data);
    return client->outer != NULL && client->pool != NULL
               ? open_channels(client, client->options.timeout, why)
               : tn__why_shortage(why, ENOMEM);
}

/* NULL: out of memory. */
static struct tn_client *new_client(void)
{
    struct tn_client *opened = calloc(1, sizeof(*opened));
    if (opened == nullptr) {
        return nullptr;
    }
    json_object_seed(0); /* before several threads make their first objects */
    pthread_mutex_init(&opened->mutex, NULL);
    opened->references = 1;
    opened->cancel = -1;
    tn__channels_init(&opened->channels);
    pthread_mutex_init(&opened->registrations.mutex, NULL);
    TAILQ_INIT(&opened->registrations.due);
    tn__renewals_init(&opened->renewals, &opened->channels);
    TAILQ_INIT(&opened->paced.waiting);
    return opened;
}

int tn__client_open_beside(const struct tn__caller *caller, tn_time silence_ns,
                           struct tn_client **client, struct tn__why why)
{
    struct tn_client *opened = new_client();
    if (opened == nullptr) {
        return tn__why_shortage(why, ENOMEM);
    }
    struct tn__client_options *options = &opened->options;
    for (uint32_t i = 0; i < caller->nodes_count; i++) {
        (void)snprintf(options->endpoints.items[i], sizeof(options->endpoints.items[i]), "%s",
                       caller->nodes[i].endpoint);
    }
    options->endpoints.count = caller->nodes_count;
    options->timeout = caller->timeout;
    options->tls = caller->tls;
    options->tls.login = nullptr;
    options->login = caller->user != nullptr ? json_dumps(caller->user, JSON_COMPACT) : nullptr;
    options->on_warning = caller->on_warning;
    options->data = caller->data;
    opened->pool = caller->tls.pool;
    opened->borrows_pool = true;
    opened->loop = tn__loop_open();
    int error = opened->loop != nullptr && (caller->user == nullptr || options->login != nullptr)
                    ? open_channels(opened, silence_ns, why)
                    : tn__why_shortage(why, ENOMEM);
    if (error != TN_OK) {
        drop_reference(opened);
        return error;
    }
    if (caller->user != nullptr && !tn__caller_lacks_login(caller)) {
        (void)tn__http_login_keep(&opened->channels.login, caller->tls.login->token); /* it fits */
    }
    *client = opened;
    return TN_OK;
}

int tn__client_open(const char *const *options, void (*on_warning)(const char *text, void *data),
                    void *data, bool may_be_slow, struct tn_client **client, struct tn__why why)
{
    if (client == NULL) {
        return tn__why_fail(why, TN_ERROR_INVALID, "the pointer for the client is NULL");
    }
    *client = NULL;
    struct tn_client *opened = new_client();
    if (opened == NULL) {
        return tn__why_shortage(why, ENOMEM);
    }
    bool needs_warner = on_warning != nullptr && may_be_slow;
    opened->options.on_warning = needs_warner ? tn__warner_warn : on_warning;
    opened->options.data = needs_warner ? &opened->warner : data;
    opened->loop = tn__loop_open();
    int error = opened->loop != nullptr &&
                        (!needs_warner || tn__warner_open(&opened->warner, on_warning, data))
                    ? configure(opened, options, why)
                    : tn__why_shortage(why, ENOMEM);
    if (error != TN_OK) {
        drop_reference(opened);
        return error;
    }
    *client = opened;
    return TN_OK;
}

int tn_client_open(const char *const *options, void (*on_warning)(const char *text, void *data),
                   void *data, struct tn_client **client, char *why, size_t why_size)
{
    return tn__client_open(options, on_warning, data, true, client, tn__why_begin(why, why_size));
}

/* This stores the descriptor, then reads the flag. tn_client_cancel() stores the flag, then reads
 * the descriptor. So one of the two sets the wake-up. */
int tn__client_cancel_wake(struct tn_client *client)
{
    if (client == nullptr || tn__client_is_inherited(client)) {
        return -1;
    }
    if (atomic_load(&client->cancel) < 0) {
        int none = -1;
        int wake = tn__wake_open();
        if (!atomic_compare_exchange_strong(&client->cancel, &none, wake)) {
            tn__wake_close(wake);
        } else if (wake >= 0 && atomic_load(&client->is_cancelled)) {
            tn__wake_set(wake);
        }
    }
    return atomic_load(&client->cancel);
}

void tn_client_cancel(struct tn_client *client)
{
    if (client != NULL && !tn__client_is_inherited(client)) {
        atomic_fetch_add(&client->cancels_running, 1);
        atomic_store(&client->is_cancelled, true);
        int wake = atomic_load(&client->cancel);
        if (wake >= 0) {
            tn__wake_set(wake);
        }
        tn__loop_wake_all(client->loop);
        atomic_fetch_sub(&client->cancels_running, 1);
    }
}

void tn_client_disconnect(struct tn_client *client)
{
    if (client != NULL && !tn__client_is_inherited(client)) {
        tn__pool_disconnect(client->pool);
    }
}

void tn_client_close(struct tn_client *client)
{
    if (client != NULL && !tn__client_is_inherited(client)) {
        drop_reference(client);
    }
}
