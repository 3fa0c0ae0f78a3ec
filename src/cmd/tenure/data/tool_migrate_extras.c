/* See tool_migrate_extras.h. */
#include "cmd/tenure/data/tool_migrate_extras.h"

#include <stdlib.h>
#include <string.h>

#include "cmd/tenure/data/tool_import.h"
#include "common/os/journal.h"

#define QUOTA_LIST_PATH "/v3/quota/list"

static const struct quota_kind {
    const char *list; /* its field in the list of quotas */
    const char *name; /* the field that names one quota */
    const char *unit;
    bool is_base64;
} quota_kinds[] = {
    {"quotas", "prefix", "bytes", true},
    {"leases", "user", "leases", false},
};

static void begin_warning(void)
{
    fprintf(stderr, "%stenure: warning: ", tn__journal_stderr(TN_LEVEL_WARNING));
}

static void write_name(const json_t *name)
{
    tn__cmd_write_visible(stderr, (const uint8_t *)json_string_value(name),
                          json_string_length(name));
}

static void warn_of_quota(const struct quota_kind *kind, const json_t *quota, const char *reason)
{
    begin_warning();
    fprintf(stderr, "the quota of %lld %s for the %s \"",
            (long long)tn__json_integer(quota, "limit"), kind->unit, kind->name);
    if (kind->is_base64) {
        struct tn__json_bytes name = tn__json_decode(quota, kind->name);
        tn__cmd_write_visible(stderr, (const uint8_t *)name.at, name.count);
        free(name.at);
    } else {
        write_name(json_object_get(quota, kind->name));
    }
    tn__cmd_print(stderr, "\" is not copied: %s\n", reason);
}

static int set_quota(struct tn__tool *to, const struct quota_kind *kind, const json_t *quota)
{
    struct tn__call_answer answer;
    json_t *request = json_pack("{s:O*, s:O*}", kind->name, json_object_get(quota, kind->name),
                                "limit", json_object_get(quota, "limit"));
    int status = tn__import_try(to, "/v3/quota/set", request, &answer);
    if (status == TN_CMD_DONE && answer.status != 200) {
        warn_of_quota(kind, quota,
                      answer.json == NULL || answer.status == 404
                          ? "the target is an etcd"
                          : tn__refusal_message(answer.json));
    }
    json_decref(answer.json);
    return status;
}

/* `wanted` and `present` are the lists of the source and of the target. */
static int copy_kind(struct tn__tool *to, const struct quota_kind *kind, const json_t *wanted,
                     const json_t *present)
{
    json_t *by_name = json_object();
    for (size_t i = 0; i < json_array_size(present); i++) {
        json_t *quota = json_array_get(present, i);
        json_object_set(by_name, tn__json_text(quota, kind->name, ""), quota);
    }
    int status = TN_CMD_DONE;
    for (size_t i = 0; i < json_array_size(wanted) && status == TN_CMD_DONE; i++) {
        const json_t *quota = json_array_get(wanted, i);
        const json_t *own = json_object_get(by_name, tn__json_text(quota, kind->name, ""));
        if (own == NULL) {
            status = set_quota(to, kind, quota);
        } else if (tn__json_integer(own, "limit") != tn__json_integer(quota, "limit")) {
            warn_of_quota(kind, quota, "the target keeps its own limit. See tenure quota list");
        }
    }
    json_decref(by_name);
    return status;
}

static int copy_quotas(struct tn__tool *to, const json_t *wanted)
{
    struct tn__call_answer present;
    int status = tn__import_try(to, QUOTA_LIST_PATH, json_object(), &present);
    for (size_t i = 0; i < sizeof(quota_kinds) / sizeof(quota_kinds[0]) && status == TN_CMD_DONE;
         i++) {
        const struct quota_kind *kind = &quota_kinds[i];
        status = copy_kind(to, kind, json_object_get(wanted, kind->list),
                           json_object_get(present.json, kind->list));
    }
    json_decref(present.json);
    return status;
}

/* The list is sorted by user. */
static int warn_of_certificates(struct tn__tool *from)
{
    struct tn__call_answer answer;
    int status = tn__import_try(from, "/v3/auth/certificate/list", json_object(), &answer);
    const json_t *records = json_object_get(answer.json, "certificates");
    const json_t *last = NULL;
    for (size_t i = 0; i < json_array_size(records); i++) {
        const json_t *user = json_object_get(json_array_get(records, i), "user");
        if (last == NULL) {
            begin_warning();
            fputs("the records of certificates are not copied. Run tenure cert at the target for "
                  "each of these users that logs in by a certificate: ",
                  stderr);
        }
        if (!json_equal(user, last)) {
            fputs(last != NULL ? ", " : "", stderr);
            write_name(user);
        }
        last = user;
    }
    fputs(last != NULL ? "\n" : "", stderr);
    json_decref(answer.json);
    return status;
}

int tn__migrate_extras(struct tn__tool *from, struct tn__tool *to)
{
    struct tn__call_answer quotas;
    int status = tn__import_try(from, QUOTA_LIST_PATH, json_object(), &quotas);
    if (quotas.status == 200) {
        status = copy_quotas(to, quotas.json);
        status = status == TN_CMD_DONE ? warn_of_certificates(from) : status;
    } else if (tn__reason_of(quotas.json) == TN_REFUSED_DENIED) {
        begin_warning();
        fputs("the source's quotas and certificates will be missing, if it has any. Only a user "
              "with the role root can list them\n",
              stderr);
    }
    json_decref(quotas.json);
    return status;
}
