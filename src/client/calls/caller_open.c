/* The endpoints and credentials of a caller: see caller.h. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/numbers.h"
#include "common/base/visible.h"
#include "client/calls/caller.h"
#include "client/calls/unit_settings.h"
#include "common/net/key_text.h"

void tn__caller_warn(const struct tn__caller *caller, const char *format, ...)
{
    if (caller->on_warning == NULL) {
        return;
    }
    char text[TN_CALL_MESSAGE_BYTES + 128];
    size_t at = caller->subject != nullptr
                    ? (size_t)snprintf(text, sizeof(text), "%.400s: ", caller->subject)
                    : 0;
    va_list arguments;
    va_start(arguments, format);
    /* NOLINTNEXTLINE(clang-analyzer-security.VAList): it does not know the va_start() of C23 */
    (void)vsnprintf(text + at, sizeof(text) - at, format, arguments);
    va_end(arguments);
    char line[sizeof(text)];
    tn__visible_copy(line, sizeof(line), text);
    caller->on_warning(line, caller->data);
}

static const char *file_of_etcdctl(const struct tn__caller *caller, const char *variable)
{
    const char *file = getenv(variable);
    if (file != NULL && *file != '\0' && access(file, R_OK) != 0) {
        tn__caller_warn(caller, "%s is not used: %s can't be read", variable,
                        tn__key_text_is_likely(file) ? "a file of that name" : file);
        return NULL;
    }
    return file != NULL && *file != '\0' ? file : NULL;
}

/* etcdctl's variables may be meant for another cluster. So they never turn TLS on, never replace an
 * option, and their authority is trusted in addition to those of the system. */
static void take_files_of_etcdctl(struct tn__caller *caller,
                                  const struct tn__endpoint_list *endpoints)
{
    struct tn__http_tls *tls = &caller->tls;
    bool is_for_tls = endpoints->count > 0;
    for (uint32_t i = 0; i < endpoints->count; i++) {
        is_for_tls =
            is_for_tls && strncmp(endpoints->items[i], "https://", strlen("https://")) == 0;
    }
    if (is_for_tls) {
        const char *certificate = file_of_etcdctl(caller, "ETCDCTL_CERT");
        tls->ca_file = file_of_etcdctl(caller, "ETCDCTL_CACERT");
        tls->trusts_system = true;
        tls->key_file = certificate != NULL ? file_of_etcdctl(caller, "ETCDCTL_KEY") : NULL;
        tls->certificate_file = tls->key_file != NULL ? certificate : NULL;
    }
}

/* The key of this machine's member, if an endpoint is of its cluster; else NULL. While the cluster
 * still accepts the former way, only root changes over. */
static const char *find_key_of_machine(const struct tn__endpoint_list *endpoints)
{
    struct tn__unit_settings settings;
    if (!tn__unit_settings_read(&settings) ||
        tn__unit_settings_stage(&settings) <
            (geteuid() == 0 ? TN_STAGE_PREFER : TN_STAGE_REQUIRE)) {
        return NULL;
    }
    for (uint32_t i = 0; i < endpoints->count; i++) {
        if (tn__unit_settings_name_endpoint(&settings, endpoints->items[i])) {
            return TN_CLUSTER_KEY_FILE;
        }
    }
    return NULL;
}

void tn__caller_find_credentials(struct tn__caller *caller,
                                 const struct tn__endpoint_list *endpoints)
{
    struct tn__http_tls *tls = &caller->tls;
    if (tls->ca_file == NULL && !tn__http_has_certificate(tls)) {
        take_files_of_etcdctl(caller, endpoints);
    }
    if (tls->ca_file == NULL && !tn__http_has_certificate(tls)) {
        tls->cluster_key_file = find_key_of_machine(endpoints);
    }
}

int tn__caller_open(struct tn__caller *caller, const struct tn__endpoint_list *endpoints,
                    char why[TN_HTTP_WHY_BYTES])
{
    if (caller->tls.pool == NULL) {
        caller->tls.pool = caller->own_pool = tn__pool_open(caller->on_warning, caller->data);
    }
    caller->nodes = calloc(tn__larger(endpoints->count, 1), sizeof(*caller->nodes));
    if (caller->nodes == NULL || caller->tls.pool == NULL) {
        (void)snprintf(why, TN_HTTP_WHY_BYTES, "out of memory");
        return TN_ERROR_NO_MEMORY;
    }
    for (uint32_t i = 0; i < endpoints->count; i++) {
        caller->tls.has_secure_endpoint |= tn__http_names_tls(endpoints->items[i]);
    }
    for (uint32_t i = 0; i < endpoints->count; i++) {
        int error = tn__http_open(&caller->nodes[i], endpoints->items[i], &caller->tls);
        if (error != TN_OK) {
            memcpy(why, caller->nodes[i].why, TN_HTTP_WHY_BYTES);
            return error;
        }
        caller->nodes_count++;
    }
    return TN_OK;
}

void tn__caller_close(struct tn__caller *caller)
{
    for (uint32_t i = 0; i < caller->nodes_count; i++) {
        tn__http_close(&caller->nodes[i]);
    }
    tn__pool_close(caller->own_pool);
    free(caller->nodes);
    json_decref(caller->user);
}

void tn__caller_release(struct tn__caller *caller)
{
    for (uint32_t i = 0; i < caller->nodes_count; i++) {
        tn__http_release(&caller->nodes[i]);
    }
}
