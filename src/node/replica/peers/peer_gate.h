/* A client is never a member: which certificates may speak on the peer port, and which nodes may
 * join without one?
 *
 * Where the CA of the members also signs clients, a valid certificate does not show that its owner
 * is a member. A member gets all keys, so such a client could bypass its rights. The certificate
 * must then have a *known* name or host: one that an operator or this member's own roster has
 * given. Nothing in the sender's HELLO counts.
 *
 * A client's certificate with a known name or host still passes.
 *
 * A newcomer with neither key nor certificate must answer at an address that an operator has given.
 * A program on the member's own machine is exempt while authentication is off, because it can then
 * read all keys as a client. Pure. */
#ifndef TN_REPLICA_PEER_GATE_H
#define TN_REPLICA_PEER_GATE_H

#include "common/node_base/fallback.h"

enum tn__client_ca {
    TN_CLIENT_CA_NONE = 0, /* this member checks no certificates of clients */
    TN_CLIENT_CA_SEPARATE,
    TN_CLIENT_CA_SHARED, /* a certificate can be valid on both ports */
};

enum tn__rbac {
    TN_RBAC_UNKNOWN = 0, /* for example, the store is not open yet */
    TN_RBAC_OFF,         /* also if there is no store */
    TN_RBAC_ON,
};

struct tn__gate_settings {
    enum tn__client_ca client_ca;
    enum tn__rbac rbac;
    bool has_cluster_key;
    bool has_permissions;
    bool requires_login;
    bool is_witness;
};

/* Must a peer's certificate have a known name or host? What a member can't know counts as yes. */
bool tn__gate_applies(const struct tn__gate_settings *settings);

/* The roster, --peers, --join, the reservations of MemberAdd, and the members that are dialled. */
#define TN_KNOWN_PEERS_MAX (5U * TN_MEMBERS_MAX)

/* The strings are borrowed. */
struct tn__known_peers {
    uint32_t count;
    struct {
        const char *name;      /* "": only the addresses are known */
        const char *addresses; /* "HOST:PORT", with commas; "": none */
    } list[TN_KNOWN_PEERS_MAX];
};

/* Begin with the members of this node's own roster. Announced and leaving members are in it. */
void tn__known_peers_init(struct tn__known_peers *known, const struct tn__roster *roster);
void tn__known_peers_add(struct tn__known_peers *known, const char *name, const char *addresses);

bool tn__known_peers_match(const struct tn__known_peers *known, tn__certificate_test *is_for,
                           const void *certificate);

/* Append the refusal of the certificate with these names by the member `self`, for both sides. */
void tn__gate_explain(struct tn__text *why, const char *names, const char *self);

/* A newcomer with neither key nor certificate. Each address is NULL if there is none. */
struct tn__gate_newcomer {
    const char *reserved;  /* the address that it states, if MemberAdd has reserved that */
    const char *listed;    /* of its name in this member's --peers */
    const char *in_roster; /* of the member that has its name and stays, also an announced one */
    bool is_local;
    bool is_after_recovery; /* the cluster began with a recovery or a restore */
    enum tn__rbac rbac;     /* OFF only if that is certain */
};

struct tn__gate_rule {
    bool is_exempt;      /* the newcomer need not answer at any address */
    const char *address; /* else where it must answer; NULL: it was not announced */
    bool may_relax;      /* the rule is this strict only because `rbac` is not known */
};

struct tn__gate_rule tn__gate_rule_for(const struct tn__gate_newcomer *newcomer);

/* Append why the member `self` lets the newcomer `name` with this address wait. */
void tn__gate_explain_wait(struct tn__text *why, const char *self, const char *name,
                           const char *address);

#endif
