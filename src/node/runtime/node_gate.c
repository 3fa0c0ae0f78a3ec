/* See node_gate.h. */
#include "node/runtime/node_gate.h"

#include "node/runtime/node_internal.h"
#include "node/replica/peers/peer_gate.h"

static enum tn__client_ca find_client_ca(const struct tn_node *node)
{
    if (!tn__tls_context_checks(node->client_tls)) {
        return TN_CLIENT_CA_NONE;
    }
    return tn__tls_contexts_share_ca(node->peer_tls, node->client_tls) ? TN_CLIENT_CA_SHARED
                                                                       : TN_CLIENT_CA_SEPARATE;
}

static bool serves_clients(const struct tn_node *node)
{
    return node->waits_for == NULL && node->front.context != NULL;
}

static bool applies(const struct tn_node *node)
{
    const struct tn__node_config *config = &node->config;
    const struct tn__gate_settings settings = {
        .client_ca = find_client_ca(node),
        .rbac = !config->store         ? TN_RBAC_OFF
                : serves_clients(node) ? node->front.rbac(node->front.context)
                                       : TN_RBAC_UNKNOWN,
        .has_cluster_key = config->cluster_key_file[0] != '\0',
        .has_permissions = config->permissions_file[0] != '\0',
        .requires_login = config->login_required,
        .is_witness = config->is_witness,
    };
    return tn__gate_applies(&settings);
}

/* A starting node has placeholders for the names that it does not know. */
static void add_members(struct tn__known_peers *known, const struct tn__peers_member *members,
                        uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const char *name = tn__node_config_is_name(members[i].name) ? members[i].name : "";
        tn__known_peers_add(known, name, members[i].addresses);
    }
}

static bool is_for(const void *tls, const char *host, const char *name)
{
    return tn__tls_made_out_to(tls, host, name);
}

bool tn__node_gate_passes(const struct tn_node *node, const struct tn__tls *tls,
                          const struct tn__peers_member *others, uint32_t others_count,
                          struct tn__text *why)
{
    const struct tn__node_config *config = &node->config;
    struct tn__known_peers known;
    tn__known_peers_init(&known, &config->roster);
    add_members(&known, config->listed, config->listed_count);
    add_members(&known, config->join, config->join_count);
    add_members(&known, others, others_count);
    /* The store is asked last, so that a member's greeting does not wait for its mutex. */
    if (tn__known_peers_match(&known, is_for, tls) || !applies(node)) {
        return true;
    }
    char reserved[TN_MEMBERS_MAX][TN_ADDRESS_BYTES_MAX + 1];
    uint32_t count = serves_clients(node) ? node->front.reserved(node->front.context, reserved) : 0;
    for (uint32_t i = 0; i < count; i++) {
        tn__known_peers_add(&known, "", reserved[i]);
    }
    if (tn__known_peers_match(&known, is_for, tls)) {
        return true;
    }
    char subject[TN_ADDRESS_BYTES_MAX + 1];
    tn__tls_names(tls, subject, sizeof(subject));
    tn__gate_explain(why, subject, config->name);
    return false;
}

int tn__node_gate_on_certificate(void *owner, const struct tn__tls *tls,
                                 const struct tn__hello *theirs, struct tn__text *why)
{
    const struct tn_node *node = owner;
    char bytes[TN_WHY_BYTES_MAX + 1];
    struct tn__text refusal;
    tn__text_init(&refusal, bytes, sizeof(bytes));
    if (tn__node_gate_passes(node, tls, node->config.members, node->config.members_count,
                             &refusal)) {
        return TN_OK;
    }
    /* J10: a removed member is not known any more, and stops only if it gets this reason. */
    if (tn__greeting_has_left(&node->greeting, theirs, why)) {
        return TN_ERROR_REMOVED;
    }
    tn__text_add(why, "%s", bytes);
    return TN_ERROR_WRONG_MEMBER;
}

static enum tn__rbac find_latest_rbac(const struct tn_node *node)
{
    if (node->config.store) {
        return serves_clients(node) ? node->front.latest_rbac(node->front.context)
                                    : TN_RBAC_UNKNOWN;
    }
    bool others_have_store = node->has_warned_of_store || tn__node_witnesses_store(node);
    return others_have_store ? TN_RBAC_UNKNOWN : TN_RBAC_OFF;
}

struct tn__gate_rule tn__node_gate_rule(const struct tn_node *node, const char *name,
                                        const char *stated, bool is_local)
{
    const struct tn__node_config *config = &node->config;
    struct tn__gate_newcomer newcomer = {.is_local = is_local,
                                         .is_after_recovery = config->roster.founded > 1,
                                         .rbac = find_latest_rbac(node)};
    if (serves_clients(node) && node->front.is_reserved(node->front.context, stated)) {
        newcomer.reserved = stated;
    }
    for (uint32_t i = 0; i < config->listed_count; i++) {
        if (strcmp(config->listed[i].name, name) == 0 &&
            config->listed[i].address_text[0] != '\0') {
            newcomer.listed = config->listed[i].addresses;
        }
    }
    int32_t place = tn__roster_find_name(&config->roster, name);
    if (place >= 0 && (config->roster.leaving >> place & 1U) == 0 &&
        config->members[place].address_text[0] != '\0') {
        newcomer.in_roster = config->members[place].addresses;
    }
    return tn__gate_rule_for(&newcomer);
}

void tn__node_gate_remark(const struct tn_node *node)
{
    if (node->config.listen_peer[0] != '\0' && node->config.cluster_key_file[0] == '\0' &&
        tn__tls_context_checks(node->peer_tls) && find_client_ca(node) == TN_CLIENT_CA_SHARED) {
        tn__node_log(node, TN_LEVEL_WARNING,
                     "one CA signs members and clients: a client whose certificate has a member's "
                     "name or host can act as a member, and read all keys. Give the members a CA "
                     "of their own (--peer-ca), or a --cluster-key-file");
    }
}
