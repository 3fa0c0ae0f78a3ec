/* Get, put and delete: see tenure/client.h. */
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "client/public/client_internal.h"

/* A text that is not base64 has no bytes. */
static size_t decode(const char *text, char *bytes)
{
    size_t count = 0;
    if (!tn__base64_decode(text, strlen(text), (uint8_t *)bytes, &count)) {
        count = 0;
    }
    bytes[count] = '\0';
    return count;
}

struct tn_pair *tn__pair_decode(const json_t *json)
{
    const char *key = tn__json_text(json, "key", "");
    const char *value = tn__json_text(json, "value", "");
    struct tn_pair *pair = malloc(sizeof(*pair) + strlen(key) + strlen(value) + 2);
    if (pair == NULL) {
        return NULL;
    }
    char *bytes = (char *)(pair + 1);
    pair->value = bytes;
    pair->value_bytes = decode(value, bytes);
    bytes += pair->value_bytes + 1;
    pair->key = bytes;
    pair->key_bytes = decode(key, bytes);
    pair->revision = tn__json_integer(json, "mod_revision");
    return pair;
}

static int check_arguments(const struct tn_client *client, const char *key, int64_t if_revision,
                           struct tn__why why)
{
    if (key == NULL || *key == '\0') {
        (void)tn__why_fail(why, TN_ERROR_INVALID, "the key is empty or NULL");
        return TN_ERROR_INVALID;
    }
    if (if_revision < TN_IF_ANY) {
        return tn__why_fail(why, TN_ERROR_INVALID,
                            "if_revision is %lld: give a revision, TN_IF_MISSING or TN_IF_ANY",
                            (long long)if_revision);
    }
    return tn__client_check(client, why);
}

static int call(struct tn_client *client, struct tn__call_request request, tn_time timeout_ns,
                json_t **answer, struct tn__why why)
{
    struct tn__channel *channel = tn__channel_take(client);
    if (channel == NULL) {
        json_decref(request.body);
        return tn__why_shortage(why, ENOMEM);
    }
    tn__caller_set_wakes(&channel->caller, client->cancel, -1);
    int error = tn__channel_request(channel, request, timeout_ns, answer, why);
    tn__channel_return(channel);
    return error;
}

int tn_client_get(struct tn_client *client, const char *key, tn_time timeout_ns,
                  struct tn_pair **pair, char *why, size_t why_size)
{
    struct tn__why reason = tn__why_begin(why, why_size);
    if (pair == NULL) {
        return tn__why_fail(reason, TN_ERROR_INVALID, "the pointer for the pair is NULL");
    }
    *pair = NULL;
    int error = check_arguments(client, key, TN_IF_ANY, reason);
    if (error != TN_OK) {
        return error;
    }
    json_t *answer = NULL;
    const struct tn__call_request request = {.path = "/v3/kv/range",
                                             .body = tn__json_range(key, strlen(key), false)};
    error = call(client, request, timeout_ns, &answer, reason);
    const json_t *found = json_array_get(json_object_get(answer, "kvs"), 0);
    if (found != NULL) {
        *pair = tn__pair_decode(found);
        error = *pair != NULL ? TN_OK : tn__why_shortage(reason, ENOMEM);
    } else if (error == TN_OK) {
        error = tn__why_fail(reason, TN_ERROR_NOT_FOUND, "there is no key \"%s\"", key);
    }
    json_decref(answer);
    return error;
}

/* A write is a transaction of one operation, whose `body` this takes. */
static json_t *make_write(const char *operation, json_t *body, const char *key, int64_t if_revision)
{
    json_t *compare = if_revision == TN_IF_ANY
                          ? json_array()
                          : json_pack("[{s:o, s:s, s:s, s:I}]", "key",
                                      tn__json_encode(key, strlen(key)), "target", "MOD", "result",
                                      "EQUAL", "mod_revision", (json_int_t)if_revision);
    return json_pack("{s:o, s:[{s:o}]}", "compare", compare, "success", operation, body);
}

static int send_write(struct tn_client *client, const char *key, json_t *write, tn_time timeout_ns,
                      json_t **answer, struct tn__why why)
{
    const struct tn__call_request request = {.path = "/v3/kv/txn", .body = write, .is_once = true};
    int error = call(client, request, timeout_ns, answer, why);
    return error != TN_OK || tn__json_flag(*answer, "succeeded")
               ? error
               : tn__why_fail(why, TN_ERROR_CONFLICT,
                              "the key \"%s\" does not have the expected revision: read it again",
                              key);
}

int tn_client_put(struct tn_client *client, const char *key, const void *value, size_t value_bytes,
                  int64_t if_revision, tn_time timeout_ns, int64_t *revision, char *why,
                  size_t why_size)
{
    struct tn__why reason = tn__why_begin(why, why_size);
    int error = check_arguments(client, key, if_revision, reason);
    if (error != TN_OK) {
        return error;
    }
    if (value == NULL && value_bytes > 0) {
        return tn__why_fail(reason, TN_ERROR_INVALID, "the value is NULL, but has a length");
    }
    if (value_bytes > TN_STORE_REQUEST_BYTES_MAX) {
        return tn__why_fail(reason, TN_ERROR_TOO_LARGE,
                            "the value has %zu bytes: no server accepts more than 10 MiB",
                            value_bytes);
    }
    json_t *answer = NULL;
    json_t *put = tn__json_put(key, value != NULL ? value : "", value_bytes, 0);
    json_t *write = make_write("request_put", put, key, if_revision);
    error = send_write(client, key, write, timeout_ns, &answer, reason);
    if (error == TN_OK && revision != NULL) {
        *revision = tn__json_revision(answer);
    }
    json_decref(answer);
    return error;
}

int tn_client_delete(struct tn_client *client, const char *key, int64_t if_revision,
                     tn_time timeout_ns, char *why, size_t why_size)
{
    struct tn__why reason = tn__why_begin(why, why_size);
    int error = check_arguments(client, key, if_revision, reason);
    if (error != TN_OK) {
        return error;
    }
    json_t *answer = NULL;
    json_t *range = tn__json_range(key, strlen(key), false);
    json_t *write = make_write("request_delete_range", range, key, if_revision);
    error = send_write(client, key, write, timeout_ns, &answer, reason);
    const json_t *response = json_array_get(json_object_get(answer, "responses"), 0);
    if (error == TN_OK &&
        tn__json_integer(json_object_get(response, "response_delete_range"), "deleted") == 0) {
        error = tn__why_fail(reason, TN_ERROR_NOT_FOUND, "there is no key \"%s\"", key);
    }
    json_decref(answer);
    return error;
}
