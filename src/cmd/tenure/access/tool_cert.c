/* cert NAME: issue a client's certificate from the cluster key, write its files, and show how to
 * use them. With --secret the files are printed instead. tool_rights.h makes its user, and
 * tool_records.h its record. */
#define _GNU_SOURCE
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>

#include "common/base/base64.h"
#include "client/calls/unit_settings.h"
#include "client/http/key_files.h"
#include "cmd/tenure/access/tool_files.h"
#include "cmd/tenure/access/tool_records.h"
#include "cmd/tenure/access/tool_replaced.h"
#include "cmd/tenure/access/tool_rights.h"
#include "common/net/derived.h"
#include "common/os/process.h"

/* No file of a member has one of these names, so --out may be any directory. */
#define CA_NAME "cluster-ca.pem"
#define CERTIFICATE_NAME "client.pem"
#define KEY_NAME "client.key"
#define BUNDLE_NAME "client.p12"

#define PASSWORD_DIGITS 24

struct client {
    struct tn__tool *tool;
    const char *user;
    struct tn__derived_terms terms;
    char directory[PATH_MAX]; /* absolute */
    uid_t owner;              /* of the directory */
    bool is_directory_new;
    bool needs_listing;                 /* only the members' permission file can give it rights */
    char password[PASSWORD_DIGITS + 1]; /* of the PKCS#12 file; "": there is none */
    json_t *secret;                     /* with --secret: the files in base64, by their names */
};

static bool report_openssl(const struct tn__tool *tool)
{
    const char *reason = ERR_reason_error_string(ERR_get_error());
    tn__tool_fail(tool, TN_CMD_FAILED, "failed", "the certificate can't be made: %s",
                  reason != NULL ? reason : "OpenSSL gives no reason");
    return false;
}

/* ---- Files ----------------------------------------------------------------------------------- */

static bool add_to_secret(const struct client *client, const char *name, const char *bytes,
                          size_t count)
{
    char *text = malloc(TN__BASE64_LENGTH(count) + 1);
    if (text != NULL) {
        tn__base64_encode((const uint8_t *)bytes, count, text);
    }
    bool is_added = json_object_set_new(client->secret, name,
                                        json_stringn(text, TN__BASE64_LENGTH(count))) == 0;
    free(text);
    if (!is_added) {
        tn__tool_fail(client->tool, TN_CMD_FAILED, "failed", "out of memory");
    }
    return is_added;
}

/* Move the content of `buffer` into a file, or into the Secret. False after a complaint. */
static bool save(const struct client *client, const char *name, mode_t mode, BIO *buffer,
                 bool is_encoded)
{
    if (!is_encoded) {
        return report_openssl(client->tool);
    }
    char *bytes = NULL;
    long count = BIO_get_mem_data(buffer, &bytes);
    const struct tn__tool_file file = {
        .directory = client->directory, .name = name, .mode = mode, .receiver = &client->owner};
    bool is_saved = client->secret != NULL
                        ? add_to_secret(client, name, bytes, (size_t)count)
                        : tn__tool_write_file(client->tool, file, bytes, (size_t)count);
    (void)BIO_reset(buffer);
    return is_saved;
}

static bool encode_cas(BIO *buffer, const struct tn__derived_keys *keys)
{
    STACK_OF(X509) *cas = tn__derived_cas(keys, TN_DERIVED_MEMBERS);
    bool is_encoded = cas != NULL;
    for (int i = 0; is_encoded && i < sk_X509_num(cas); i++) {
        is_encoded = PEM_write_bio_X509(buffer, sk_X509_value(cas, i)) == 1;
    }
    sk_X509_pop_free(cas, X509_free);
    return is_encoded;
}

static bool encode_bundle(BIO *buffer, const struct client *client, const struct tn__identity *own)
{
    PKCS12 *bundle = PKCS12_create(client->password, client->user, own->key, own->certificate, NULL,
                                   0, 0, 0, 0, 0);
    bool is_encoded = bundle != NULL && i2d_PKCS12_bio(buffer, bundle) == 1;
    PKCS12_free(bundle);
    return is_encoded;
}

static bool write_files(struct client *client, const struct tn__derived_keys *keys)
{
    struct tn__identity own;
    BIO *buffer = BIO_new(BIO_s_secmem());
    if (buffer == NULL || !tn__derived_issue_client(&own, keys, client->user, client->terms)) {
        BIO_free(buffer);
        return report_openssl(client->tool);
    }
    bool is_done =
        save(client, CA_NAME, 0644, buffer, encode_cas(buffer, keys)) &&
        save(client, KEY_NAME, 0600, buffer,
             PEM_write_bio_PrivateKey(buffer, own.key, NULL, NULL, 0, NULL, NULL) == 1) &&
        save(client, CERTIFICATE_NAME, 0644, buffer,
             PEM_write_bio_X509(buffer, own.certificate) == 1);
    if (is_done && tn__flag_switch(&client->tool->options, "browser")) {
        is_done = tn__tool_make_secret(client->tool, client->password, PASSWORD_DIGITS) &&
                  save(client, BUNDLE_NAME, 0600, buffer, encode_bundle(buffer, client, &own));
    }
    tn__identity_free(&own);
    BIO_free(buffer);
    return is_done;
}

static bool prepare_directory(struct client *client)
{
    const char *out = tn__flag_text(&client->tool->options, "out");
    const char *path = out != NULL ? out : client->user;
    client->is_directory_new = access(path, F_OK) != 0;
    return tn__tool_choose_directory(client->tool, path, out != NULL, client->directory,
                                     &client->owner);
}

/* ---- Instructions ---------------------------------------------------------------------------- */

static void show_usage(const struct client *client)
{
    char ca[PATH_MAX + sizeof(CA_NAME)];
    char cert[sizeof(ca)];
    char key[sizeof(ca)];
    (void)snprintf(ca, sizeof(ca), "%s/" CA_NAME, client->directory);
    (void)snprintf(cert, sizeof(cert), "%s/" CERTIFICATE_NAME, client->directory);
    (void)snprintf(key, sizeof(key), "%s/" KEY_NAME, client->directory);
    const struct tn__tool *tool = client->tool;
    const char *password = client->password[0] != '\0' ? client->password : NULL;
    const struct tn__record_id id = tn__record_id_of(client->terms.id);
    if (tool->json) {
        tn__tool_print(json_pack("{s:s, s:s*, s:s, s:s, s:s, s:s*}", "user", client->user, "id",
                                 client->terms.id != 0 ? id.text : NULL, "ca", ca, "cert", cert,
                                 "key", key, "password", password));
        return;
    }
    const char *at = tn__flag_cut_scheme(tool->caller.nodes[tool->caller.current].endpoint);
    tn__cmd_print(stdout, "The certificate of %s is in %s. ", client->user, client->directory);
    if (client->owner == geteuid()) {
        tn__cmd_print(stdout, "Give that directory to the client's account.\n");
    } else {
        tn__cmd_print(stdout, "That directory belongs to uid %u.\n", (unsigned)client->owner);
    }
    if (client->terms.id != 0) {
        tn__cmd_print(stdout, "To revoke it: tenure cert --revoke %s\n", id.text);
    }
    if (client->needs_listing) {
        tn__cmd_print(stdout,
                      "It has no rights, not even for the status page, unless each member's "
                      "--permissions file lists it.\nTo let it read: {\"%s\": {}}\n",
                      client->user);
    }
    tn__cmd_print(stdout, "On another machine, name the members in place of %s.\n\n", at);
    tn__cmd_print(stdout,
                  "tenure:\n  export TENURE_ENDPOINTS=https://%s TENURE_CA=%s TENURE_CERT=%s "
                  "TENURE_KEY=%s\n",
                  at, ca, cert, key);
    tn__cmd_print(stdout,
                  "etcdctl:\n  export ETCDCTL_ENDPOINTS=https://%s ETCDCTL_CACERT=%s "
                  "ETCDCTL_CERT=%s ETCDCTL_KEY=%s\n",
                  at, ca, cert, key);
    tn__cmd_print(stdout,
                  "Python:\n  tenure.Client(\"https://%s\", ca=\"%s\", certificate=\"%s\", "
                  "key=\"%s\")\n",
                  at, ca, cert, key);
    tn__cmd_print(stdout,
                  "Patroni:\n  etcd3: {protocol: https, hosts: \"%s\", cacert: %s, cert: %s, "
                  "key: %s}\n",
                  at, ca, cert, key);
    tn__cmd_print(stdout,
                  "kube-apiserver:\n  --etcd-servers=https://%s --etcd-cafile=%s "
                  "--etcd-certfile=%s --etcd-keyfile=%s\n",
                  at, ca, cert, key);
    if (password == NULL) {
        tn__cmd_print(stdout, "A browser:\n  repeat this command with --browser\n");
        return;
    }
    tn__cmd_print(stdout,
                  "A browser:\n  import " BUNDLE_NAME " with the password %s, and " CA_NAME
                  " as an authority.\n  Then open https://%s/. Use a separate profile: that "
                  "authority can sign for any site.\n",
                  password, at);
}

/* ---- The command ----------------------------------------------------------------------------- */

static void report_no_record(const char *reason)
{
    tn__cmd_print(stderr,
                  "tenure: the certificate is not recorded, so it has no id and no label: %s\n",
                  reason);
}

/* "tenure cert list" is more likely a forgotten "--" than a user. */
static void warn_of_option_as_user(const char *user)
{
    if (strcmp(user, "list") == 0 || strcmp(user, "revoke") == 0) {
        tn__cmd_print(stderr,
                      "tenure: warning: this is a certificate for the user \"%s\". If you meant "
                      "tenure cert --%s, undo it by tenure user delete %s\n",
                      user, user, user);
    }
}

/* Only --browser replaces the PKCS#12 file. Its certificate may be in use, so the file stays. */
static void warn_of_old_bundle(const struct client *client)
{
    char path[PATH_MAX + sizeof(BUNDLE_NAME)];
    (void)snprintf(path, sizeof(path), "%s/" BUNDLE_NAME, client->directory);
    if (client->password[0] == '\0' && access(path, F_OK) == 0) {
        tn__cmd_print(stderr,
                      "tenure: warning: %s still has an earlier certificate and its key. Delete "
                      "it before you pass the directory on, or replace it by --browser\n",
                      path);
    }
}

/* Make the user and the record, where the certificate needs them. The certificate root has all
 * rights without these, and so without a quorum. */
static int enrol(struct client *client, bool is_moving)
{
    struct tn__tool *tool = client->tool;
    bool is_root = strcmp(client->user, "root") == 0;
    bool has_store = true;
    int status = TN_CMD_DONE;
    if (!is_root && !tn__rights_are_given(tool)) {
        status = tn__records_find_store(tool, &has_store);
        warn_of_option_as_user(client->user);
    }
    if (status == TN_CMD_DONE && has_store && (!is_root || tn__rights_are_given(tool))) {
        status = tn__rights_grant(tool, client->user);
    }
    if (status == TN_CMD_DONE && has_store && !is_root) {
        status = tn__records_add(tool, client->user, &client->terms);
    }
    if (status == TN_CMD_DONE && tn__rights_are_given(tool)) {
        status = tn__rights_enforce(tool, is_moving);
    }
    if (status != TN_CMD_DONE || client->terms.id != 0) {
        return status;
    }
    if (!has_store) {
        client->needs_listing = true;
        report_no_record(
            "this member has no key-value store. Its permission file gives the rights");
    } else {
        report_no_record("a certificate of root can't be revoked, and only a new cluster key ends "
                         "it. For one that can, use another name and --role root");
    }
    return TN_CMD_DONE;
}

static int issue(struct client *client, const struct tn__derived_keys *keys, bool is_moving)
{
    int status = tn__records_prepare(client->tool, &client->terms);
    if (status != TN_CMD_DONE) {
        return status;
    }
    if (client->secret == NULL && !prepare_directory(client)) {
        return TN_CMD_FAILED;
    }
    status = enrol(client, is_moving);
    struct tn__replaced replaced = {0};
    if (client->secret == NULL) {
        replaced = tn__replaced_read(client->directory, CERTIFICATE_NAME);
    }
    if (status == TN_CMD_DONE && !write_files(client, keys)) {
        status = TN_CMD_FAILED;
    }
    if (status != TN_CMD_DONE) {
        if (client->is_directory_new) {
            (void)rmdir(client->directory); /* fails if a file has been written */
        }
        return status;
    }
    if (client->secret == NULL) {
        tn__replaced_report(&replaced, client->directory);
        warn_of_old_bundle(client);
        show_usage(client);
        return TN_CMD_DONE;
    }
    tn__tool_print(json_pack("{s:s, s:s, s:{s:s}, s:O}", "apiVersion", "v1", "kind", "Secret",
                             "metadata", "name", tn__flag_text(&client->tool->options, "secret"),
                             "data", client->secret));
    return TN_CMD_DONE;
}

static bool is_user_name(const char *name)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-@:";
    size_t length = strspn(name, allowed);
    return length > 0 && length <= TN_DERIVED_NAME_MAX && name[length] == '\0' && name[0] != '.';
}

/* --list or --revoke. */
static int manage_records(struct tn__tool *tool, const char *user)
{
    static const char *const of_issuing[] = {"read",   "write",   "role",  "out",
                                             "secret", "browser", "label", "valid-for"};
    bool lists = tn__flag_switch(&tool->options, "list");
    if (lists && tn__flag_given(&tool->options, "revoke")) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage", "give --list or --revoke, not both");
    }
    for (size_t i = 0; i < sizeof(of_issuing) / sizeof(of_issuing[0]); i++) {
        if (tn__flag_source(&tool->options, of_issuing[i]) == TN_FROM_FLAG) {
            return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                                 "--%s makes no certificate: leave out --%s",
                                 lists ? "list" : "revoke", of_issuing[i]);
        }
    }
    return lists ? tn__records_list(tool, user) : tn__records_revoke(tool, user);
}

int tn__tool_cert(struct tn__tool *tool)
{
    struct client client = {.tool = tool,
                            .user = tool->options.arguments_count > 0 ? tool->options.arguments[0]
                                                                      : NULL};
    if (tn__flag_switch(&tool->options, "list") || tn__flag_given(&tool->options, "revoke")) {
        return manage_records(tool, client.user);
    }
    if (client.user == NULL) {
        return tn__tool_fail(
            tool, TN_CMD_USAGE, "usage",
            "write: tenure cert NAME, tenure cert --list, or tenure cert --revoke ID");
    }
    if (!is_user_name(client.user)) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "\"%.80s\" is not a name for a certificate. Use 1 to %d letters, "
                             "digits and . _ - @ : and do not begin with a dot",
                             client.user, TN_DERIVED_NAME_MAX);
    }
    bool wants_secret = tn__flag_given(&tool->options, "secret");
    if (wants_secret &&
        (tn__flag_given(&tool->options, "out") || tn__flag_switch(&tool->options, "browser"))) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "--secret writes no files: leave out --out and --browser");
    }
    struct tn__unit_settings settings;
    enum tn__unit_settings_stage stage =
        tn__unit_settings_read(&settings) ? tn__unit_settings_stage(&settings) : TN_STAGE_OFF;
    const char *file = tn__flag_text(&tool->options, "cluster-key-file");
    if (file == NULL && stage == TN_STAGE_OFF) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "no TENURED_DERIVED_TLS was found in " TN_SETTINGS_FILE
                             ". Run this as root on a member that tenure setup has prepared, or "
                             "give --cluster-key-file");
    }
    client.secret = wants_secret ? json_object() : NULL;
    if (wants_secret && client.secret == NULL) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "failed", "out of memory");
    }
    char why[TN_HTTP_WHY_BYTES];
    struct tn__derived_keys keys;
    tn__process_forbid_core_dumps();
    int status = tn__key_files_read(&keys, file != NULL ? file : TN_CLUSTER_KEY_FILE,
                                    TN_SIGNER_NEWEST, why, sizeof(why))
                     ? issue(&client, &keys, stage == TN_STAGE_ALLOW || stage == TN_STAGE_PREFER)
                     : tn__tool_fail(tool, TN_CMD_FAILED, "key", "%s", why);
    tn__derived_keys_forget(&keys);
    json_decref(client.secret);
    return status;
}
