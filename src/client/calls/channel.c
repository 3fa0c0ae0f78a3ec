/* See channel.h. */
#define _GNU_SOURCE
#include "client/calls/channel.h"

#include <stdlib.h>
#include <string.h>

#include "client/calls/login.h"
#include "client/http/client_tls.h"
#include "common/base/numbers.h"
#include "common/net/openssl_guard.h"
#include "common/os/fork.h"

constexpr uint32_t IDLE_CHANNELS_MAX = 64;

static char *copy_login(void *channels)
{
    return strdup(((struct tn__channels *)channels)->settings.login);
}

static void close_channel(struct tn__channel *channel)
{
    tn__caller_close(&channel->caller);
    free(channel);
}

/* False: out of memory. */
static bool add_user(struct tn__caller *caller, struct tn__channels *channels)
{
    caller->user = json_loads(channels->settings.login, 0, nullptr);
    tn__caller_attach_login(caller, &channels->login);
    return caller->user != nullptr;
}

/* The settings are valid, so only memory can be lacking. */
static struct tn__channel *open_channel(struct tn__channels *channels)
{
    const struct tn__channel_settings *settings = &channels->settings;
    char why[TN_HTTP_WHY_BYTES];
    struct tn__channel *channel = calloc(1, sizeof(*channel));
    if (channel == nullptr) {
        return nullptr;
    }
    channel->channels = channels;
    channel->caller = (struct tn__caller){.timeout = settings->timeout,
                                          .tls = settings->tls,
                                          .on_warning = settings->on_warning,
                                          .data = settings->data};
    if (tn__caller_open(&channel->caller, settings->endpoints, why) != TN_OK ||
        (settings->login != nullptr && !add_user(&channel->caller, channels))) {
        close_channel(channel);
        return nullptr;
    }
    return channel;
}

void tn__channels_init(struct tn__channels *channels)
{
    pthread_mutex_init(&channels->mutex, nullptr);
    pthread_mutex_init(&channels->login.mutex, nullptr);
    channels->login.make_request = copy_login;
    channels->login.context = channels;
    channels->process = tn__fork_identity();
}

void tn__channels_close(struct tn__channels *channels)
{
    while (channels->idle != nullptr) {
        struct tn__channel *channel = channels->idle;
        channels->idle = channel->next;
        close_channel(channel);
    }
    while (channels->idle_writers != nullptr) {
        struct tn__writer *writer = channels->idle_writers;
        channels->idle_writers = writer->next;
        free(writer);
    }
    pthread_mutex_destroy(&channels->login.mutex);
    pthread_mutex_destroy(&channels->mutex);
}

const char *tn__channels_why_over(const struct tn__channels *channels)
{
    return channels->process != tn__fork_identity()
               ? "the client belongs to the parent process: open a new one after fork()"
           : tn__openssl_is_gone() ? TN_TLS_IS_GONE
                                   : nullptr;
}

struct tn__channel *tn__channels_take(struct tn__channels *channels)
{
    pthread_mutex_lock(&channels->mutex);
    struct tn__channel *channel = channels->idle;
    if (channel != nullptr) {
        channels->idle = channel->next;
        channels->idle_count--;
    } else {
        channel = open_channel(channels);
    }
    pthread_mutex_unlock(&channels->mutex);
    if (channel != nullptr) {
        channel->caller.current = tn__pool_choice(channels->settings.tls.pool).current;
    }
    return channel;
}

void tn__channels_return(struct tn__channel *channel)
{
    struct tn__channels *channels = channel->channels;
    channel->caller.timeout = channels->settings.timeout;
    tn__caller_release(&channel->caller);
    channel->refusal = nullptr;
    pthread_mutex_lock(&channels->mutex);
    bool is_kept = channels->idle_count < IDLE_CHANNELS_MAX;
    if (is_kept) {
        channel->next = channels->idle;
        channels->idle = channel;
        channels->idle_count++;
    }
    pthread_mutex_unlock(&channels->mutex);
    if (!is_kept) {
        close_channel(channel);
    }
}

/* ---- Writers --------------------------------------------------------------------------------- */

struct tn__writer *tn__writer_take(struct tn__channels *channels)
{
    pthread_mutex_lock(&channels->mutex);
    struct tn__writer *writer = channels->idle_writers;
    if (writer != nullptr) {
        channels->idle_writers = writer->next;
    } else {
        writer = calloc(1, sizeof(*writer));
    }
    if (writer != nullptr) {
        writer->decisions.no_opening_until = channels->no_opening_until;
    }
    pthread_mutex_unlock(&channels->mutex);
    return writer;
}

void tn__writer_return(struct tn__channels *channels, struct tn__writer *writer)
{
    pthread_mutex_lock(&channels->mutex);
    channels->no_opening_until =
        tn__larger(channels->no_opening_until, writer->decisions.no_opening_until);
    writer->next = channels->idle_writers;
    channels->idle_writers = writer;
    pthread_mutex_unlock(&channels->mutex);
}
