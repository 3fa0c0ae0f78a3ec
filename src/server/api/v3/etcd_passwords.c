#define _GNU_SOURCE
#include "server/api/v3/etcd_passwords.h"

#include <crypt.h>
#include <stdio.h>
#include <string.h>

#include <openssl/crypto.h>

#include "server/api/v3/etcd_password_cache.h"
#include "common/base/assert.h"
#include "common/os/entropy.h"

#define SALT_DIGITS 22
#define SETTINGS_BYTES (sizeof("$2b$10$") + SALT_DIGITS)

/* ---- The thread ------------------------------------------------------------------------------ */

/* bcrypt's settings with a random salt. musl has no crypt_gensalt(). NULL: no randomness. */
static const char *make_settings(char settings[SETTINGS_BYTES], uint32_t cost)
{
    static const char digits[] = "./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
    char salt[SALT_DIGITS + 1] = {0};
    if (tn__entropy_draw(salt, SALT_DIGITS) != 0) {
        return NULL;
    }
    salt[SALT_DIGITS - 1] &= 0x30; /* the last two of 128 bits */
    for (size_t i = 0; i < SALT_DIGITS; i++) {
        salt[i] = digits[salt[i] & 0x3f];
    }
    tn_assert(cost < 100);
    snprintf(settings, SETTINGS_BYTES, "$2b$%02u$%s", cost, salt);
    return settings;
}

/* A hash begins with its settings, so the same function makes and compares. */
static void run_bcrypt(const struct tn__passwords *passwords, struct tn__password_job *job)
{
    struct crypt_data data = {0};
    char settings[SETTINGS_BYTES];
    bool makes = job->hash[0] == '\0';
    const char *from = job->hash;
    if (makes) {
        from = make_settings(settings, passwords->cost);
    }
    const char *hash = from != NULL ? crypt_r(job->password, from, &data) : NULL;
    size_t length = hash != NULL && hash[0] == '$' ? strlen(hash) : 0;
    if (makes && length > 0 && length <= TN_KV_HASH_BYTES_MAX) {
        memcpy(job->hash, hash, length + 1);
        job->succeeded = true;
    } else if (!makes && length > 0) {
        job->succeeded = length == strlen(job->hash) && CRYPTO_memcmp(hash, job->hash, length) == 0;
    }
    OPENSSL_cleanse(&data, sizeof(data));
}

static void work(const struct tn__passwords *passwords, struct tn__password_cache *cache,
                 struct tn__password_job *job)
{
    bool compares = job->hash[0] != '\0';
    job->succeeded = tn__password_cache_has(cache, job->hash, job->password);
    if (!job->succeeded) {
        run_bcrypt(passwords, job);
        if (compares && job->succeeded) {
            tn__password_cache_add(cache, job->hash, job->password);
        }
    }
    OPENSSL_cleanse(job->password, sizeof(job->password));
}

static void *serve(void *argument)
{
    tn__thread_name("tn-passwords");
    struct tn__passwords *passwords = argument;
    struct tn__password_cache *cache = tn__password_cache_new();
    struct tn__worker *worker = &passwords->worker;
    pthread_mutex_lock(&worker->mutex);
    while (!worker->stop) {
        struct tn__password_job *job = passwords->first;
        if (job == NULL) {
            tn__worker_sleep(worker, TN_TIME_NEVER);
            continue;
        }
        passwords->first = job->next;
        passwords->turn = job->turn;
        pthread_mutex_unlock(&worker->mutex);
        work(passwords, cache, job);
        bool is_left = tn__node_errand(passwords->node, &job->errand);
        pthread_mutex_lock(&worker->mutex);
        if (!is_left) { /* the loop has ended: tn__passwords_stop() finishes it */
            job->next = passwords->first;
            passwords->first = job;
        }
        worker->stop = worker->stop || !is_left;
    }
    pthread_mutex_unlock(&worker->mutex);
    tn__password_cache_free(cache);
    return NULL;
}

/* ---- The loop -------------------------------------------------------------------------------- */

static void finish(struct tn__password_job *job)
{
    tn__shares_give(&job->passwords->shares, job->client);
    job->done(job);
}

/* Finish jobs that the thread has not taken. */
static void fail_all(struct tn__password_job *first)
{
    while (first != NULL) {
        struct tn__password_job *job = first;
        first = job->next;
        job->succeeded = false;
        OPENSSL_cleanse(job->password, sizeof(job->password));
        finish(job);
    }
}

/* Clients that give up try again. Their former jobs would delay the new ones until these are too
 * late as well. */
static void drop_unwanted(struct tn__passwords *passwords)
{
    struct tn__password_job *dropped = NULL;
    pthread_mutex_lock(&passwords->worker.mutex);
    for (struct tn__password_job **place = &passwords->first; *place != NULL;) {
        struct tn__password_job *job = *place;
        if (job->is_wanted(job)) {
            place = &job->next;
        } else {
            *place = job->next;
            job->next = dropped;
            dropped = job;
        }
    }
    pthread_mutex_unlock(&passwords->worker.mutex);
    fail_all(dropped);
}

static void on_worked(struct tn__errand *errand)
{
    struct tn__password_job *job = (struct tn__password_job *)(void *)errand; /* its first member */
    drop_unwanted(job->passwords);
    finish(job);
}

void tn__passwords_init(struct tn__passwords *passwords, struct tn_node *node, uint32_t cost)
{
    *passwords = (struct tn__passwords){.node = node, .cost = cost};
    tn_assert(tn__shares_table_size(TN_PASSWORDS_PLACES) <=
              sizeof(passwords->table) / sizeof(passwords->table[0]));
    tn__shares_init(&passwords->shares, passwords->table, TN_PASSWORDS_PLACES);
}

bool tn__passwords_ask(struct tn__passwords *passwords, struct tn__password_job *job)
{
    struct tn__worker *worker = &passwords->worker;
    uint32_t before = tn__shares_held(&passwords->shares, job->client);
    if (!worker->running && tn__worker_start(worker, serve, passwords) != 0) {
        return false;
    }
    if (!tn__shares_take(&passwords->shares, job->client)) {
        return false;
    }
    job->passwords = passwords;
    job->errand.run = on_worked;
    job->succeeded = false;
    pthread_mutex_lock(&worker->mutex);
    job->turn = passwords->turn + before;
    struct tn__password_job **place = &passwords->first;
    while (*place != NULL && (*place)->turn <= job->turn) {
        place = &(*place)->next;
    }
    job->next = *place;
    *place = job;
    pthread_cond_signal(&worker->wanted);
    pthread_mutex_unlock(&worker->mutex);
    return true;
}

void tn__passwords_stop(struct tn__passwords *passwords)
{
    tn__worker_stop(&passwords->worker);
    fail_all(passwords->first);
    passwords->first = NULL;
}
