/* The settings of this machine's tenured.service: see unit_settings.h. */
#define _GNU_SOURCE
#include "client/calls/unit_settings.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "common/flags/flag_values.h"

#define BLANKS " \t\r"
#define DEFAULT_CLIENT_PORT 2379

bool tn__unit_settings_read(struct tn__unit_settings *settings)
{
    settings->text[0] = '\0';
    FILE *file = fopen(TN_SETTINGS_FILE, "re");
    if (file == NULL) {
        return errno == ENOENT;
    }
    size_t count = fread(settings->text, 1, sizeof(settings->text), file);
    int reason = ferror(file) != 0 ? errno : count == sizeof(settings->text) ? EFBIG : 0;
    (void)fclose(file);
    settings->text[reason == 0 ? count : 0] = '\0';
    errno = reason;
    return reason == 0;
}

/* The offset after the = in the variable's last line; 0 if there is none. */
static size_t find_value(const struct tn__unit_settings *settings, const char *name)
{
    size_t found = 0;
    for (const char *at = settings->text; *at != '\0'; at += strcspn(at, "\n")) {
        at += strspn(at, BLANKS "\n");
        if (strncmp(at, name, strlen(name)) == 0) {
            at += strlen(name);
            at += strspn(at, BLANKS);
            found = *at == '=' ? (size_t)(at + 1 - settings->text) : found;
        }
    }
    return found;
}

struct tn__unit_setting tn__unit_settings_get(const struct tn__unit_settings *settings,
                                              const char *name)
{
    static const char around[] = BLANKS "\"'";
    struct tn__unit_setting value;
    size_t offset = find_value(settings, name);
    const char *at = offset != 0 ? settings->text + offset : "";
    at += strspn(at, around);
    size_t length = strcspn(at, "\n");
    while (length > 0 && strchr(around, at[length - 1]) != NULL) {
        length--;
    }
    (void)snprintf(value.text, sizeof(value.text), "%.*s", (int)length, at);
    return value;
}

enum tn__unit_settings_stage tn__unit_settings_stage(const struct tn__unit_settings *settings)
{
    const struct tn__unit_setting stage = tn__unit_settings_get(settings, "TENURED_DERIVED_TLS");
    return strcmp(stage.text, "require") == 0  ? TN_STAGE_REQUIRE
           : strcmp(stage.text, "prefer") == 0 ? TN_STAGE_PREFER
           : strcmp(stage.text, "allow") == 0  ? TN_STAGE_ALLOW
                                               : TN_STAGE_OFF;
}

bool tn__unit_settings_set(struct tn__unit_settings *settings, const char *name, const char *value)
{
    const struct tn__unit_settings old = *settings;
    size_t offset = find_value(&old, name);
    int length;
    if (offset != 0) {
        length = snprintf(settings->text, sizeof(settings->text), "%.*s%s%s", (int)offset, old.text,
                          value, strchrnul(old.text + offset, '\n'));
    } else {
        bool lacks_newline = old.text[0] != '\0' && old.text[strlen(old.text) - 1] != '\n';
        length = snprintf(settings->text, sizeof(settings->text), "%s%s%s=%s\n", old.text,
                          lacks_newline ? "\n" : "", name, value);
    }
    return length >= 0 && (size_t)length < sizeof(settings->text);
}

static bool insert(struct tn__unit_settings *settings, char *at, char character)
{
    if (strlen(settings->text) + 1 >= sizeof(settings->text)) {
        return false;
    }
    memmove(at + 1, at, strlen(at) + 1);
    *at = character;
    return true;
}

/* Does the line set one of these options, as TENURED_NAME or ETCD_NAME? `names` ends with NULL. */
static bool sets_one_of(const char *line, const char *const *names)
{
    char name[64];
    if (sscanf(line, "TENURED_%63[A-Z_]", name) != 1 && sscanf(line, "ETCD_%63[A-Z_]", name) != 1) {
        return false;
    }
    while (*names != NULL && strcmp(*names, name) != 0) {
        names++;
    }
    return *names != NULL;
}

bool tn__unit_settings_drop_other_tls(struct tn__unit_settings *settings)
{
    /* clang-format off */
    static const char *const refused[] = {
        "INSECURE", "AUTO_TLS", "PEER_AUTO_TLS",
        "CLIENT_CA", "CLIENT_CERT", "CLIENT_KEY", "CLIENT_CRL",
        "PEER_CA", "PEER_CERT", "PEER_KEY", "PEER_CRL",
        "TRUSTED_CA_FILE", "CERT_FILE", "KEY_FILE", "CLIENT_CRL_FILE",
        "CLIENT_CERT_FILE", "CLIENT_KEY_FILE", "CLIENT_CERT_AUTH",
        "PEER_TRUSTED_CA_FILE", "PEER_CERT_FILE", "PEER_KEY_FILE", "PEER_CRL_FILE",
        "PEER_CLIENT_CERT_FILE", "PEER_CLIENT_KEY_FILE", "PEER_CLIENT_CERT_AUTH", NULL};
    static const char *const addresses[] = {
        "LISTEN_CLIENT", "LISTEN_CLIENT_URLS", "CLIENT_URL", "ADVERTISE_CLIENT_URLS",
        "LISTEN_PEER", "LISTEN_PEER_URLS", "INITIAL_ADVERTISE_PEER_URLS", NULL};
    /* clang-format on */
    for (char *line = settings->text; *line != '\0'; line += strcspn(line, "\n")) {
        line += strspn(line, BLANKS "\n");
        if (sets_one_of(line, refused) && !insert(settings, line, '#')) {
            return false;
        }
        for (char *url; sets_one_of(line, addresses) &&
                        (url = memmem(line, strcspn(line, "\n"), "http://", 7)) != NULL;) {
            if (!insert(settings, url + strlen("http"), 's')) {
                return false;
            }
        }
    }
    return true;
}

/* Parse [SCHEME://]HOST:PORT. */
static bool parse_url(const char *text, struct tn__flag_address *address)
{
    char why[TN_FLAG_WHY_BYTES];
    return tn__flag_parse_address(tn__flag_cut_scheme(text), false, address, why);
}

bool tn__unit_settings_name_endpoint(const struct tn__unit_settings *settings, const char *endpoint)
{
    static const char *const lists[] = {
        "TENURED_LISTEN_CLIENT", "TENURED_LISTEN_PEER",     "TENURED_JOIN",
        "TENURED_PEERS",         "ETCD_LISTEN_CLIENT_URLS", "ETCD_INITIAL_CLUSTER"};
    struct tn__flag_address wanted;
    if (!parse_url(endpoint, &wanted)) {
        return false;
    }
    bool has_host = strcmp(wanted.host, "127.0.0.1") == 0 || strcmp(wanted.host, "::1") == 0 ||
                    strcmp(wanted.host, "localhost") == 0;
    bool has_port = false;
    bool has_default_port = true;
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        struct tn__unit_setting list = tn__unit_settings_get(settings, lists[i]);
        bool is_for_clients = strstr(lists[i], "CLIENT") != NULL;
        for (char *rest = list.text; rest != NULL;) {
            struct tn__flag_address address;
            if (parse_url(strsep(&rest, ",= "), &address)) {
                has_host = has_host || strcmp(address.host, wanted.host) == 0;
                has_port = has_port || (is_for_clients && address.port == wanted.port);
                has_default_port = has_default_port && !is_for_clients;
            }
        }
    }
    return has_host && (has_default_port ? wanted.port == DEFAULT_CLIENT_PORT : has_port);
}
