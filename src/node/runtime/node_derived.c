/* The keys and hosts of a node's derived certificates. See node_derived.h. */
#define _GNU_SOURCE
#include "node/runtime/node_derived.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "common/base/text.h"
#include "node/runtime/node_config.h"

/* A machine can have thousands of addresses, such as those of Kubernetes services. */
#define INTERFACES_MAX 32

static bool has_wildcard(const char *list)
{
    struct tn__address address;
    enum tn__scheme scheme;
    while (*list != '\0') {
        const char *item = list;
        if (tn__address_next(&item, &address, &scheme) && tn__address_is_wildcard(address.host)) {
            return true;
        }
        list += strcspn(list, ","); /* also past a Unix socket */
        list += strspn(list, ",");
    }
    return false;
}

/* A sandbox may hide the interfaces. Clients then use a configured address, or --cert-names. */
static void add_interfaces(struct tn__text *hosts)
{
    uv_interface_address_t *interfaces;
    int count;
    if (uv_interface_addresses(&interfaces, &count) != 0) {
        return;
    }
    for (int i = 0; i < count && i < INTERFACES_MAX; i++) {
        char address[TN_ADDRESS_BYTES_MAX + 1];
        tn__address_print((const struct sockaddr *)&interfaces[i].address, address,
                          sizeof(address));
        tn__text_add(hosts, ",%s", address);
    }
    uv_free_interface_addresses(interfaces, count);
}

void tn__node_derived_list_hosts(struct tn__node_derived *derived,
                                 const struct tn__node_config *config)
{
    struct tn__text hosts;
    tn__text_init(&hosts, derived->hosts, sizeof(derived->hosts));
    tn__text_add(&hosts, "%s,%s,%s,%s,%s,%s,%s", config->certificate_names, config->client_urls,
                 config->members[config->self].addresses, config->peer_address,
                 config->listen_client, config->listen_metrics, config->listen_peer);
    char name[HOST_NAME_MAX + 1];
    if (gethostname(name, sizeof(name)) == 0) {
        tn__text_add(&hosts, ",%s", name);
    }
    if (has_wildcard(config->listen_client) || has_wildcard(config->listen_metrics)) {
        add_interfaces(&hosts);
    }
}

int tn__node_derived_open(struct tn__node_derived *derived, const struct tn__node_config *config,
                          char *why, size_t why_size)
{
    tn__node_derived_list_hosts(derived, config);
    if (config->derived_tls == TN_DERIVED_TLS_REQUIRE) {
        return tn__derived_keys_read(&derived->keys, config->cluster_key_file,
                                     config->second_key_file, why, why_size);
    }
    return tn__derived_keys_read_moving(&derived->keys, config->cluster_key_file,
                                        config->second_key_file, why, why_size);
}
