/* See node_addresses.h. */
#include "node/runtime/node_addresses.h"

#include <string.h>

#include "node/runtime/node_internal.h"

void tn__node_fallbacks(const struct tn__node_config *config, struct tn__fallbacks *fallbacks)
{
    const struct tn__peers_member *given = config->listed_count > 0 ? config->listed : config->join;
    fallbacks->count = config->listed_count > 0 ? config->listed_count : config->join_count;
    memcpy(fallbacks->own, config->peer_address, sizeof(fallbacks->own));
    for (uint32_t i = 0; i < fallbacks->count; i++) {
        memcpy(fallbacks->list[i].name, given[i].name, sizeof(given[i].name));
        memcpy(fallbacks->list[i].addresses, given[i].addresses, sizeof(given[i].addresses));
    }
}

static bool is_pinned(const struct tn__node_config *config, uint32_t member)
{
    return (config->roster.pinned >> member & 1U) != 0;
}

/* The member's addresses, if they are others than the stored ones; else NULL. */
static const char *find_other_addresses(const struct tn_node *node, uint32_t member)
{
    const struct tn__node_config *config = &node->config;
    const char *used = member != config->self      ? tn__peers_fallback_in_use(node->peers, member)
                       : is_pinned(config, member) ? config->peer_address
                                                   : NULL;
    bool differs = used != NULL && used[0] != '\0' &&
                   !tn__addresses_overlap(used, config->roster.addresses[member]);
    return differs ? used : NULL;
}

static bool has_external_address(const char *list)
{
    struct tn__address one;
    enum tn__scheme scheme;
    while (tn__address_next(&list, &one, &scheme)) {
        if (!tn__address_is_loopback(&one)) {
            return true;
        }
    }
    return false;
}

/* Has this member only loopback addresses, while another member has an external one? It works while
 * it can dial all others, but two such members on different machines never connect. */
static bool is_loopback_among_machines(const struct tn__node_config *config, uint32_t member)
{
    const char *stored = config->roster.addresses[member];
    bool moves = member == config->self && has_external_address(config->peer_address);
    if (stored[0] == '\0' || has_external_address(stored) || moves) {
        return false;
    }
    for (uint32_t i = 0; i < config->members_count; i++) {
        if (config->ids[i] != 0 && has_external_address(config->roster.addresses[i])) {
            return true;
        }
    }
    return false;
}

void tn__node_address_explain(const struct tn_node *node, uint32_t member, struct tn__text *text)
{
    const struct tn__node_config *config = &node->config;
    const char *used = find_other_addresses(node, member);
    if (used == NULL) {
        if (is_loopback_among_machines(config, member)) {
            tn__text_add(text, "that is a loopback address, which members on other machines cannot "
                               "reach. Restart it with its machine's address in --listen-peer or "
                               "--peers");
        }
        return;
    }
    int length = (int)strcspn(used, ",");
    if (member != config->self) {
        tn__text_add(text, "found at %.*s after the stored address has failed", length, used);
    } else {
        tn__text_add(text, "this is the stored address, but the options have %.*s", length, used);
    }
    if (is_pinned(config, member)) {
        /* The scheme is only for etcdctl: the roster stores none. */
        tn__text_add(text,
                     ". If that is right, run this with a quorum: etcdctl member update ID "
                     "--peer-urls %s://%.*s",
                     node->peer_tls != NULL ? "https" : "http", length, used);
    }
}

void tn__node_address_report(const struct tn_node *node, uint32_t member)
{
    const struct tn__node_config *config = &node->config;
    char bytes[3 * TN_WHY_BYTES_MAX];
    struct tn__text text;
    tn__text_init(&text, bytes, sizeof(bytes));
    tn__node_address_explain(node, member, &text);
    if (text.length > 0) {
        tn__node_log(node, member == config->self ? TN_LEVEL_WARNING : TN_LEVEL_INFO,
                     "member %s (%s): %s", config->members[member].name,
                     config->roster.addresses[member], bytes);
    }
}
