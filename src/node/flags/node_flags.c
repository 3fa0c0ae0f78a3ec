/* The flags of a node: see node_flags.h. The table (node_flags_table.c) checks the value of each
 * flag. What options of a node must have in common is checked by tn_node_open() alone. */
#define _GNU_SOURCE
#include "node/flags/node_flags.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/node_base/roster.h"
#include "node/flags/etcd_flags.h"
#include "node/flags/messages.h"
#include "common/net/address.h"

/* Flags that become a text of the options as they are. */
static const struct {
    const char *flag;
    size_t field;
} texts[] = {
    {"name", offsetof(struct tn_node_options, name)},
    {"cluster", offsetof(struct tn_node_options, cluster)},
    {"advertise-client", offsetof(struct tn_node_options, client_url)},
    {"permissions", offsetof(struct tn_node_options, permissions_file)},
    {"cluster-key-file", offsetof(struct tn_node_options, cluster_key_file)},
    {"second-key-file", offsetof(struct tn_node_options, second_key_file)},
    {"cert-names", offsetof(struct tn_node_options, certificate_names)},
    {"peer-ca", offsetof(struct tn_node_options, peer_tls.ca_file)},
    {"peer-cert", offsetof(struct tn_node_options, peer_tls.certificate_file)},
    {"peer-key", offsetof(struct tn_node_options, peer_tls.key_file)},
    {"peer-crl", offsetof(struct tn_node_options, peer_tls.crl_file)},
    {"client-ca", offsetof(struct tn_node_options, client_tls.ca_file)},
    {"client-cert", offsetof(struct tn_node_options, client_tls.certificate_file)},
    {"client-key", offsetof(struct tn_node_options, client_tls.key_file)},
    {"client-crl", offsetof(struct tn_node_options, client_tls.crl_file)},
};

static void take_texts(const struct tn__flags *flags, struct tn_node_options *options)
{
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        const char **field = (const char **)(void *)((char *)options + texts[i].field);
        if (*field == NULL || tn__flag_given(flags, texts[i].flag)) {
            *field = tn__flag_text(flags, texts[i].flag);
        }
    }
}

static void take_derived_tls(const struct tn__flags *flags, struct tn_node_options *options)
{
    if (!tn__flag_given(flags, "derived-tls")) {
        return;
    }
    const char *stage = tn__flag_text(flags, "derived-tls");
    options->derived_tls = strcmp(stage, "off") == 0      ? TN_DERIVED_TLS_OFF
                           : strcmp(stage, "allow") == 0  ? TN_DERIVED_TLS_ALLOW
                           : strcmp(stage, "prefer") == 0 ? TN_DERIVED_TLS_PREFER
                                                          : TN_DERIVED_TLS_REQUIRE;
}

/* What the addresses of an option say about TLS: http://, https://, or nothing. */
struct schemes {
    const char *option;
    const char *also; /* a second option of tenured with such addresses; NULL: none */
    bool has_list;    /* the addresses of other members are counted, too */
    bool http;
    bool https;  /* or unixs:// */
    bool open;   /* http:// with an address that other machines can reach */
    bool follow; /* with a certificate, too, each address follows its own scheme */
};

static void note_scheme(struct schemes *schemes, const char *address)
{
    struct tn__address parsed;
    bool http = strncmp(address, "http://", 7) == 0;
    schemes->http |= http;
    schemes->https |= strncmp(address, "https://", 8) == 0 || strncmp(address, "unixs://", 8) == 0;
    schemes->open |= http &&
                     tn__address_parse(&parsed, tn__flag_cut_scheme(address), NULL, 0) == 0 &&
                     !tn__address_is_loopback(&parsed);
}

/* --auto-tls or --peer-auto-tls: for how many years the node signs a certificate; 0: it does not.
 * `is_plain`: no address asks for TLS. */
static uint32_t take_automatic(const struct tn__flags *flags, const char *option,
                               const struct tn_node_tls *tls, bool is_plain)
{
    if (!tn__flag_switch(flags, option)) {
        return 0;
    }
    if (is_plain || tls->certificate_file != NULL) {
        tn__message(TN_LEVEL_WARNING, "--%s has no effect: %s", option,
                    is_plain ? "no address has https://" : "a certificate is given");
        return 0;
    }
    return (uint32_t)tn__flag_number(flags, "self-signed-cert-validity");
}

/* http:// allows connections without TLS, as --insecure does. */
static bool take_scheme(struct tn__flags *flags, const struct schemes *schemes,
                        bool has_certificate, uint32_t *plain)
{
    if (schemes->https && !has_certificate) {
        return tn__flags_refuse(
            flags, "--%s: https:// needs a certificate and its key, and so does unixs://",
            schemes->option);
    }
    if (schemes->http && has_certificate && !schemes->follow) {
        tn__message(TN_LEVEL_WARNING,
                    "--%s%s: http:// has no effect, because a certificate is given: all "
                    "connections use TLS. It counts only beside an https:// address in --%s",
                    schemes->option, schemes->has_list ? " or the list of members" : "",
                    schemes->option);
    } else if (schemes->open) {
        tn__message(TN_LEVEL_WARNING,
                    "--%s: http:// lets other machines connect without TLS: everybody in the "
                    "network can read and change what they send",
                    schemes->option);
    }
    *plain |= schemes->http;
    return true;
}

/* An address of the option, or after its last one of the second option. `fallback` stands for the
 * first option where only the second one is given. False: there are no more. */
static bool get_address(const struct tn__flags *flags, const struct schemes *schemes,
                        const char *fallback, uint32_t number, char item[512])
{
    uint32_t count = 0;
    for (; tn__flag_item(flags, schemes->option, count, item, 512); count++) {
        if (count == number) {
            return true;
        }
    }
    if (schemes->also == NULL || flags->program->shares || !tn__flag_given(flags, schemes->also)) {
        return false;
    }
    if (count == 0 && fallback != NULL && number == count++) {
        snprintf(item, 512, "%s", fallback);
        return true;
    }
    return tn__flag_item(flags, schemes->also, number - count, item, 512);
}

/* Copy the addresses of an option, with commas. Only an http:// that counts is kept. */
static void join_addresses(const struct tn__flags *flags, struct schemes *schemes,
                           const char *fallback, char *text, size_t text_size)
{
    char item[512];
    size_t length = 0;
    text[0] = '\0';
    for (uint32_t i = 0; get_address(flags, schemes, fallback, i, item); i++) {
        note_scheme(schemes, item);
    }
    /* With only http://, a certificate turns TLS on. */
    schemes->follow = schemes->http && schemes->https;
    for (uint32_t i = 0; get_address(flags, schemes, fallback, i, item); i++) {
        bool is_plain = schemes->follow && tn__address_scheme(item) == TN_SCHEME_HTTP;
        length += (size_t)snprintf(text + length, text_size - length, "%s%s%s", i == 0 ? "" : ",",
                                   is_plain ? "http://" : "", tn__flag_cut_scheme(item));
        length = length < text_size ? length : text_size - 1;
    }
}

/* One more address at which other members reach a member. */
static void add_address(const char *option, char list[TN_ADDRESS_BYTES_MAX + 1],
                        const char *address)
{
    if (!tn__addresses_overlap(list, tn__flag_cut_scheme(address)) &&
        !tn__address_append(list, address)) {
        tn__message(
            TN_LEVEL_WARNING,
            "--%s: %s is not used: the addresses of a member have at most %d bytes together",
            option, address, TN_ADDRESS_BYTES_MAX);
    }
}

static bool can_advertise(const struct tn_node_options *options, const char *url)
{
    for (const char *c = url; *c != '\0'; c++) {
        if (*c <= ' ' || *c > '~') {
            return false;
        }
    }
    enum tn__scheme scheme = tn__address_scheme(url);
    return scheme != TN_SCHEME_NONE &&
           (scheme != TN_SCHEME_HTTP || options->derived_tls != TN_DERIVED_TLS_REQUIRE);
}

static bool is_local_url(const char *url)
{
    struct tn__address address;
    enum tn__scheme scheme;
    return tn__address_is_unix(url) ||
           (tn__address_next(&url, &address, &scheme) &&
            (tn__address_is_loopback(&address) || tn__address_is_wildcard(address.host)));
}

/* Append the advertised URLs that are local, or the others. Former releases ignored all but the
 * first one, so a wrong one is only a warning. */
static void add_client_urls(char list[TN_CLIENT_URL_BYTES_MAX + 1],
                            const struct tn_node_options *options, bool wants_local)
{
    const char *rest = options->client_url;
    for (rest += strspn(rest, ", "); *rest != '\0'; rest += strspn(rest, ", ")) {
        char url[512];
        size_t length = strcspn(rest, ", ");
        size_t used = strlen(list);
        snprintf(url, sizeof(url), "%.*s", (int)length, rest);
        rest += length;
        if (is_local_url(url) != wants_local) {
            continue;
        }
        if (!can_advertise(options, url)) {
            tn__message(TN_LEVEL_WARNING,
                        "--advertise-client: %s is left out: write %s://HOST:PORT", url,
                        options->derived_tls == TN_DERIVED_TLS_REQUIRE ? "https" : "http");
        } else if (used + (used > 0) + length > TN_CLIENT_URL_BYTES_MAX) {
            tn__message(TN_LEVEL_WARNING,
                        "--advertise-client: %s is left out, because a member's client URLs may "
                        "have %d bytes together",
                        url, TN_CLIENT_URL_BYTES_MAX);
        } else {
            list[used] = ',';
            memcpy(list + used + (used > 0), url, length + 1);
        }
    }
}

/* Members send clients to the first URL. So those that other machines can't reach come last. If no
 * URL is usable, tn_node_open() refuses the given text. */
static void order_client_urls(struct tn__node_flags *read, struct tn_node_options *options)
{
    char list[sizeof(read->client_url)] = "";
    add_client_urls(list, options, false);
    add_client_urls(list, options, true);
    if (list[0] != '\0') {
        options->client_url = memcpy(read->client_url, list, sizeof(list));
    }
}

static bool take_addresses(struct tn__node_flags *read, struct tn_node_options *options)
{
    struct tn__flags *flags = &read->flags;
    struct schemes clients = {.option = "listen-client", .also = "listen-client-http-urls"};
    struct schemes members = {.option = "listen-peer"};
    char item[512];
    join_addresses(flags, &clients, options->listen_client, read->listen_client,
                   sizeof(read->listen_client));
    join_addresses(flags, &members, NULL, read->listen_peer, sizeof(read->listen_peer));
    for (uint32_t i = 0; tn__flag_item(flags, "advertise-peer", i, item, sizeof(item)); i++) {
        add_address("advertise-peer", read->advertise_peer, item);
    }
    if (tn__flag_given(flags, "advertise-client") && strchr(options->client_url, ',') != NULL) {
        order_client_urls(read, options);
    }
    for (uint32_t i = 0; tn__flag_item(flags, "peers", i, item, sizeof(item)); i++) {
        note_scheme(&members, strchr(item, '=') + 1);
    }
    for (uint32_t i = 0; tn__flag_item(flags, "join", i, item, sizeof(item)); i++) {
        note_scheme(&members, item);
    }
    members.has_list = tn__flag_given(flags, "peers") || tn__flag_given(flags, "join");
    options->listen_client = read->listen_client[0] ? read->listen_client : options->listen_client;
    options->listen_peer = read->listen_peer[0] ? read->listen_peer : options->listen_peer;
    options->advertise_peer =
        read->advertise_peer[0] ? read->advertise_peer : options->advertise_peer;
    /* Without a key the node warns that members are not authenticated. One warning is enough. */
    members.open &= options->cluster_key_file != NULL;
    if (!flags->program->shares) {
        bool is_default = !tn__flag_given(flags, clients.option); /* that is http:// in etcd */
        options->client_self_signed_years =
            take_automatic(flags, "auto-tls", &options->client_tls,
                           (clients.http || is_default) && !clients.https);
        options->peer_self_signed_years = take_automatic(flags, "peer-auto-tls", &options->peer_tls,
                                                         members.http && !members.https);
    }
    if (options->derived_tls == TN_DERIVED_TLS_REQUIRE) {
        return true; /* each address has TLS, so a cluster that has moved can keep its lists */
    }
    return take_scheme(flags, &clients,
                       options->client_tls.certificate_file != NULL ||
                           options->client_self_signed_years != 0,
                       &options->client_plain) &&
           take_scheme(flags, &members,
                       options->peer_tls.certificate_file != NULL ||
                           options->peer_self_signed_years != 0,
                       &options->peer_plain);
}

/* Monitors seldom have certificates. So an address has the TLS of the client port only if its
 * scheme asks for it. */
static bool take_metrics(struct tn__node_flags *read, struct tn_node_options *options)
{
    static const char option[] = "listen-metrics-urls";
    char item[512];
    char *text = read->listen_metrics;
    size_t length = 0;
    if (tn__flag_source(&read->flags, option) != TN_FROM_FALLBACK) {
        options->listen_metrics = NULL; /* an empty value turns the port off */
    }
    for (uint32_t i = 0; tn__flag_item(&read->flags, option, i, item, sizeof(item)); i++) {
        const char *address = tn__flag_cut_scheme(item);
        bool https = strncmp(item, "https://", 8) == 0;
        bool has_certificate = options->client_tls.certificate_file != NULL ||
                               options->client_self_signed_years != 0 ||
                               options->derived_tls == TN_DERIVED_TLS_REQUIRE;
        if ((https || strncmp(item, "unixs://", 8) == 0) && !has_certificate) {
            return tn__flags_refuse(&read->flags,
                                    "--%s: TLS needs --client-cert and --client-key, or "
                                    "--derived-tls require. Or write %s://%s",
                                    option, https ? "http" : "unix", item + 8);
        }
        length += (size_t)snprintf(text + length, sizeof(read->listen_metrics) - length, "%s%s%s",
                                   i == 0 ? "" : ",", https ? "https://" : "", address);
        if (length >= sizeof(read->listen_metrics)) {
            return tn__flags_refuse(&read->flags, "--%s: too many addresses", option);
        }
        options->listen_metrics = text;
    }
    return true;
}

/* A member is listed once for each of its addresses, as in etcd. */
static bool take_members(struct tn__node_flags *read, struct tn_node_options *options)
{
    struct tn__flags *flags = &read->flags;
    char item[512];
    char why[TN_FLAG_WHY_BYTES];
    uint32_t count = 0;
    for (uint32_t i = 0; tn__flag_item(flags, "peers", i, item, sizeof(item)); i++) {
        struct tn__flag_peer peer;
        bool valid = tn__flag_parse_peer(item, &peer, why);
        tn_assert(valid);
        uint32_t place = 0;
        while (place < count && strcmp(read->peers[place].name, peer.name) != 0) {
            place++;
        }
        if (place < count && peer.name[0] != '\0') {
            add_address("peers", read->peers[place].address, peer.address);
            continue;
        }
        if (count == TN_MEMBERS_MAX) {
            return tn__flags_refuse(flags, "--peers: a cluster has at most %d members",
                                    TN_MEMBERS_MAX);
        }
        read->peers[count] = peer;
        read->members[count] = (struct tn_node_member){.name = read->peers[count].name,
                                                       .peer_address = read->peers[count].address};
        count++;
    }
    read->peers_count = count;
    if (count > 0) {
        options->members = read->members;
        options->members_count = count;
    }
    return true;
}

static bool take_join(struct tn__node_flags *read, struct tn_node_options *options)
{
    uint32_t count = 0;
    for (; tn__flag_item(&read->flags, "join", count, read->join_texts[count],
                         sizeof(read->join_texts[count]));
         count++) {
        if (count + 1 == TN_MEMBERS_MAX) {
            return tn__flags_refuse(&read->flags, "--join: at most %d members", TN_MEMBERS_MAX - 1);
        }
        read->join[count] = tn__flag_cut_scheme(read->join_texts[count]);
    }
    if (count > 0) {
        options->join = read->join;
        options->join_count = count;
    }
    options->follower |= tn__flag_switch(&read->flags, "follower");
    options->witness |= tn__flag_switch(&read->flags, "witness");
    if (tn__flag_given(&read->flags, "witness-log-bytes")) {
        options->witness_log_bytes = tn__flag_number(&read->flags, "witness-log-bytes");
    }
    return true;
}

static bool take_tables(struct tn__node_flags *read, struct tn_node_options *options)
{
    struct tn__flags *flags = &read->flags;
    char item[512];
    char why[TN_FLAG_WHY_BYTES];
    uint32_t count = 0;
    bool lease_given = tn__flag_given(flags, "lease");
    for (; tn__flag_item(flags, "table", count, item, sizeof(item)); count++) {
        if (count == TN_TABLES_MAX) {
            return tn__flags_refuse(flags, "--table: a node has at most %d tables", TN_TABLES_MAX);
        }
        struct tn__flag_table *text = &read->table_texts[count];
        bool valid = tn__flag_parse_table(item, text, why);
        tn_assert(valid);
        read->tables[count] =
            (struct tn_node_table){.name = text->name, .options = text->durations};
    }
    if (count > 0 && lease_given) {
        return tn__flags_refuse(
            flags, "--lease: cannot be used with --table. Write the lease time into --table");
    }
    if (count == 0 && options->tables_count > 0 && !lease_given) {
        return true; /* the program has tables of its own */
    }
    if (count == 0) {
        read->tables[0] = (struct tn_node_table){.name = "names"};
        read->tables[0].options.proposer_ns =
            lease_given ? tn__flag_duration(flags, "lease") : 10 * TN_SECOND;
        read->tables[1] = (struct tn_node_table){.name = "leader"};
        read->tables[1].options.proposer_ns = TN_SECOND;
        count = 2;
    }
    for (uint32_t i = 0; i < count; i++) {
        read->tables[i].options.names_max = (uint32_t)tn__flag_number(flags, "names-max");
    }
    options->tables = read->tables;
    options->tables_count = count;
    return true;
}

static bool check_wants(struct tn__flags *flags)
{
    char item[512];
    char other[512];
    for (uint32_t i = 0; tn__flag_item(flags, "want", i, item, sizeof(item)); i++) {
        char reason[TN_FLAG_WHY_BYTES];
        if (!tn__flag_parse_name(item, reason)) {
            return tn__flags_refuse(flags, "--want: %s", reason);
        }
        for (uint32_t j = 0; j < i; j++) {
            if (tn__flag_item(flags, "want", j, other, sizeof(other)) && strcmp(item, other) == 0) {
                return tn__flags_refuse(flags, "--want: %.64s stands twice", item);
            }
        }
    }
    return true;
}

static bool take_data_dir(struct tn__node_flags *read, struct tn_node_options *options)
{
    struct tn__flags *flags = &read->flags;
    const char *given = tn__flag_text(flags, "data-dir");
    if (given != NULL || tn__flag_given(flags, "diskless")) {
        options->diskless = tn__flag_switch(flags, "diskless");
    }
    if (tn__flag_switch(flags, "diskless")) {
        options->data_dir = NULL;
        return given == NULL ||
               tn__flags_refuse(flags, "--diskless and --data-dir cannot be used together");
    }
    if (given != NULL) {
        options->data_dir = given;
    } else if (options->data_dir == NULL && options->diskless == 0) {
        snprintf(read->data_dir, sizeof(read->data_dir), "%s.tenure", options->name);
        options->data_dir = read->data_dir;
    }
    return true;
}

/* The list has precedence, unless etcd's options have reduced it to addresses for --join. */
static void report_two_addresses(const struct tn__node_flags *read,
                                 const struct tn_node_options *options)
{
    const char *advertised = read->advertise_peer;
    for (uint32_t i = 0; advertised[0] != '\0' && i < read->peers_count; i++) {
        const char *listed = read->peers[i].address;
        if (strcmp(read->peers[i].name, options->name) == 0 &&
            !tn__addresses_overlap(listed, advertised)) {
            tn__message(TN_LEVEL_WARNING,
                        "this member has the address %s in --peers (--initial-cluster), but %s in "
                        "--advertise-peer (--initial-advertise-peer-urls). %s is ignored. Write "
                        "the right address in both options",
                        listed, advertised, options->members_count > 0 ? advertised : listed);
        }
    }
}

/* Those that tn__flags_read() does not refuse, such as ETCD_ ones. */
static void report_unknown_variables(const struct tn__flags_program *program)
{
    const char *variable;
    for (uint32_t i = 0; (variable = tn__flags_unknown_variable(program, i)) != NULL; i++) {
        tn__message(TN_LEVEL_WARNING,
                    "%.*s is set in the environment, and there is no such option: see --help",
                    (int)strcspn(variable, "="), variable);
    }
}

enum tn__flags_outcome tn__node_flags_read(struct tn__node_flags *read,
                                           const struct tn__flags_program *program,
                                           tn__config_file_reader *read_file,
                                           struct tn_node_options *options, int argc, char **argv)
{
    struct tn__flags *flags = &read->flags;
    tn_assert(strcmp(program->options[tn__shared_program.options_count].name, "want") == 0);
    enum tn__flags_outcome outcome = tn__flags_read(flags, program, argc, argv);
    if (outcome != TN_FLAGS_GO_ON) {
        return outcome;
    }
    if (tn__flag_given(flags, "config-file") &&
        !read_file(flags, tn__flag_text(flags, "config-file"))) {
        return TN_FLAGS_WRONG;
    }
    take_texts(flags, options);
    take_derived_tls(flags, options);
    options->bootstrap |= tn__flag_switch(flags, "bootstrap");
    options->peer_plain |= tn__flag_switch(flags, "insecure");
    options->client_plain |= tn__flag_switch(flags, "insecure");
    if (!flags->program->shares) {
        options->client_connections_max = tn__flag_number(flags, "client-connections-max");
        options->client_login_required = tn__flag_switch(flags, "require-login");
        options->client_certificate_optional = tn__flag_switch(flags, "client-cert-optional");
        options->audit_log_file = tn__flag_text(flags, "audit-log");
        options->store_leader_priority = tn__flag_number(flags, "leader-priority");
        options->store_etcd_version = tn__flag_text(flags, "etcd-version");
    }
    if (options->drift_ppm == 0 || tn__flag_given(flags, "drift-ppm")) {
        options->drift_ppm = (uint32_t)tn__flag_number(flags, "drift-ppm");
    }
    tn__messages_open(stderr, options->name, tn__messages_level(tn__flag_text(flags, "log-level")),
                      strcmp(tn__flag_text(flags, "log-format"), "json") == 0);
    if (!take_addresses(read, options) || !take_metrics(read, options) ||
        !take_members(read, options) || !take_join(read, options) || !take_tables(read, options) ||
        !take_data_dir(read, options) ||
        !(program->shares || (check_wants(flags) && tn__etcd_flags_take(read, options)))) {
        return TN_FLAGS_WRONG;
    }
    if (options->on_log == NULL) {
        options->on_log = tn__message_text;
    }
    report_two_addresses(read, options);
    report_unknown_variables(program);
    return TN_FLAGS_GO_ON;
}

/* What tn_node_options_parse() returns stays valid until the same thread calls it again, so that
 * threads can open their nodes at once. A thread that ends leaves it to the next call of any. */
struct parsed {
    struct tn__node_flags read;
    void *arrays[2];     /* see tn__node_flags_arrays() */
    struct parsed *next; /* in `left_over` */
};

static pthread_key_t own_parsed;
static bool has_key;
static _Atomic(struct parsed *) left_over; /* without a mutex, which a fork() could find locked */

static void leave_parsed(void *value)
{
    struct parsed *parsed = value;
    parsed->next = atomic_load(&left_over);
    while (!atomic_compare_exchange_weak(&left_over, &parsed->next, parsed)) {
    }
}

static void make_key(void)
{
    has_key = pthread_key_create(&own_parsed, leave_parsed) == 0;
}

/* The thread's room, emptied. NULL: out of memory. */
static struct tn__node_flags *room_of_thread(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    for (struct parsed *old = atomic_exchange(&left_over, NULL), *next; old != NULL; old = next) {
        next = old->next;
        tn__flags_free(&old->read.flags);
        free(old->arrays[0]);
        free(old->arrays[1]);
        free(old);
    }
    if (pthread_once(&once, make_key) != 0 || !has_key) {
        return NULL;
    }
    struct parsed *parsed = pthread_getspecific(own_parsed);
    if (parsed != NULL) {
        tn__flags_free(&parsed->read.flags);
        memset(&parsed->read, 0, sizeof(parsed->read));
    } else if ((parsed = calloc(1, sizeof(*parsed))) == NULL ||
               pthread_setspecific(own_parsed, parsed) != 0) {
        free(parsed);
        return NULL;
    }
    return &parsed->read;
}

void **tn__node_flags_arrays(void)
{
    struct parsed *parsed = pthread_getspecific(own_parsed);
    tn_assert(parsed != NULL);
    return parsed->arrays;
}

int tn__node_flags_parse(tn__config_file_reader *read_file, struct tn_node_options *options,
                         int *argc, char **argv, char *why, size_t why_size)
{
    struct tn__node_flags *read = room_of_thread();
    if (read == NULL || tn__node_flags_read(read, &tn__shared_program, read_file, options, *argc,
                                            argv) != TN_FLAGS_GO_ON) {
        if (why != NULL && why_size > 0) {
            snprintf(why, why_size, "%s",
                     read != NULL ? read->flags.complaint : tn_strerror(TN_ERROR_NO_MEMORY));
        }
        return read != NULL ? TN_ERROR_INVALID : TN_ERROR_NO_MEMORY;
    }
    *argc = (*argc > 0 ? 1 : 0) + (int)read->flags.arguments_count;
    argv[*argc] = NULL;
    return TN_OK;
}
