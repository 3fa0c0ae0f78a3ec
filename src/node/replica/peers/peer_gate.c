/* See peer_gate.h. */
#include "node/replica/peers/peer_gate.h"

#include "common/base/address_text.h"
#include "common/base/assert.h"

bool tn__gate_applies(const struct tn__gate_settings *settings)
{
    if (settings->has_cluster_key) {
        return false;
    }
    /* A witness has no users. Without a client CA it can't know that of the others, either. */
    if (settings->is_witness) {
        return settings->client_ca != TN_CLIENT_CA_SEPARATE;
    }
    return settings->client_ca == TN_CLIENT_CA_SHARED &&
           (settings->rbac != TN_RBAC_OFF || settings->has_permissions || settings->requires_login);
}

void tn__known_peers_init(struct tn__known_peers *known, const struct tn__roster *roster)
{
    known->count = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        if (roster->ids[i] != 0) {
            tn__known_peers_add(known, roster->names[i], roster->addresses[i]);
        }
    }
}

void tn__known_peers_add(struct tn__known_peers *known, const char *name, const char *addresses)
{
    tn_assert(known->count < TN_KNOWN_PEERS_MAX);
    known->list[known->count].name = name;
    known->list[known->count].addresses = addresses;
    known->count += 1;
}

bool tn__known_peers_match(const struct tn__known_peers *known, tn__certificate_test *is_for,
                           const void *certificate)
{
    for (uint32_t i = 0; i < known->count; i++) {
        const char *name = known->list[i].name;
        if (name[0] != '\0' && is_for(certificate, "", name)) {
            return true;
        }
        struct tn__address address;
        enum tn__scheme scheme;
        for (const char *rest = known->list[i].addresses;
             tn__address_next(&rest, &address, &scheme);) {
            if (address.host[0] != '\0' && is_for(certificate, address.host, "")) {
                return true;
            }
        }
    }
    return false;
}

void tn__gate_explain(struct tn__text *why, const char *names, const char *self)
{
    tn__text_add(why,
                 "the certificate of %.30s names no known member, and may be a client's. Announce "
                 "a new member: tenure members add NAME HOST:PORT. If it has joined, add it to "
                 "--join of %.24s",
                 names, self);
}

struct tn__gate_rule tn__gate_rule_for(const struct tn__gate_newcomer *newcomer)
{
    /* A list still names a member that was removed, and any program can listen at its address. But
     * after a recovery, only the list names the members that are to come back. */
    bool list_counts =
        newcomer->rbac == TN_RBAC_OFF || newcomer->in_roster != NULL || newcomer->is_after_recovery;
    return (struct tn__gate_rule){
        .is_exempt = newcomer->is_local && newcomer->rbac == TN_RBAC_OFF,
        .address = newcomer->reserved != NULL                ? newcomer->reserved
                   : newcomer->listed != NULL && list_counts ? newcomer->listed
                                                             : newcomer->in_roster,
        .may_relax = newcomer->rbac == TN_RBAC_UNKNOWN &&
                     (newcomer->is_local || (newcomer->listed != NULL && !list_counts)),
    };
}

void tn__gate_explain_wait(struct tn__text *why, const char *self, const char *name,
                           const char *address)
{
    tn__text_add(why,
                 "%s does not know whether authentication is off. If this lasts, --join a member "
                 "that has the keys, or run: tenure members add %s %s",
                 self, name, address[0] != '\0' ? address : "HOST:PORT");
}
