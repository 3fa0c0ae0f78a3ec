/* Certificates that are derived from the cluster key. See derived.h.
 *
 * The labels, the derivation and the CAs' subjects must never change: clients keep their
 * certificates for good, and members of different releases must derive the same CAs. */
#define OPENSSL_API_COMPAT 30000 /* OpenSSL 4 deprecates functions that this file uses */
#include "common/net/derived.h"

#include <string.h>

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/kdf.h>
#include <openssl/param_build.h>

#include "common/base/text.h"
#include "common/net/certificate.h"

#define SEED_BYTES 48  /* 128 bits more than the curve's order, so that the remainder has no bias */
#define POINT_BYTES 65 /* uncompressed */
#define SUBJECT_HASH_BYTES 8

#define NO_EXPIRY_YEAR 9999 /* RFC 5280, 4.1.2.5 */
#define DAY_SECONDS 86400U
#define MEMBER_DAYS 90
#define BACKDATED_DAYS 7 /* for clients whose clocks are behind */

static const struct {
    const char *label;   /* HKDF's "info" */
    const char *subject; /* the CA's common name, before the hash of its public key */
    const char *usage;   /* the extended key usage of what the CA signs */
} roles[] = {
    [TN_DERIVED_MEMBERS] = {"tenure 1 members CA", "tenure members CA ", "serverAuth,clientAuth"},
    [TN_DERIVED_CLIENTS] = {"tenure 1 clients CA", "tenure clients CA ", "clientAuth"},
};

void tn__identity_free(struct tn__identity *identity)
{
    X509_free(identity->certificate);
    EVP_PKEY_free(identity->key);
    *identity = (struct tn__identity){0};
}

/* ---- A CA's key ------------------------------------------------------------------------------ */

static bool derive_seed(uint8_t seed[SEED_BYTES], const uint8_t *secret, const char *label)
{
    size_t length = SEED_BYTES;
    EVP_PKEY_CTX *hkdf = EVP_PKEY_CTX_new_from_name(NULL, "HKDF", NULL);
    bool is_done =
        hkdf != NULL && EVP_PKEY_derive_init(hkdf) == 1 &&
        EVP_PKEY_CTX_set_hkdf_md(hkdf, EVP_sha256()) == 1 &&
        EVP_PKEY_CTX_set1_hkdf_key(hkdf, secret, TN_DERIVED_SECRET_BYTES) == 1 &&
        EVP_PKEY_CTX_add1_hkdf_info(hkdf, (const uint8_t *)label, (int)strlen(label)) == 1 &&
        EVP_PKEY_derive(hkdf, seed, &length) == 1;
    EVP_PKEY_CTX_free(hkdf);
    return is_done;
}

/* The private key is seed mod (order - 1) + 1, as in FIPS 186-5, A.2.1. */
static bool derive_scalar(BIGNUM *scalar, const EC_GROUP *curve, const uint8_t *secret,
                          const char *label)
{
    uint8_t seed[SEED_BYTES];
    BN_CTX *scratch = BN_CTX_secure_new();
    BIGNUM *modulus = BN_dup(EC_GROUP_get0_order(curve));
    BN_set_flags(scalar, BN_FLG_CONSTTIME);
    bool is_done = scratch != NULL && modulus != NULL && derive_seed(seed, secret, label) &&
                   BN_bin2bn(seed, SEED_BYTES, scalar) != NULL && BN_sub_word(modulus, 1) == 1 &&
                   BN_mod(scalar, scalar, modulus, scratch) == 1 && BN_add_word(scalar, 1) == 1;
    OPENSSL_cleanse(seed, sizeof(seed));
    BN_free(modulus);
    BN_CTX_free(scratch);
    return is_done;
}

static EVP_PKEY *import_key(const BIGNUM *scalar, const uint8_t point[POINT_BYTES])
{
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    bool is_built =
        builder != NULL &&
        OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, "P-256", 0) == 1 &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_PRIV_KEY, scalar) == 1 &&
        OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point, POINT_BYTES) == 1;
    OSSL_PARAM *parts = is_built ? OSSL_PARAM_BLD_to_param(builder) : NULL;
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, "EC", NULL);
    EVP_PKEY *key = NULL;
    if (parts == NULL || context == NULL || EVP_PKEY_fromdata_init(context) != 1 ||
        EVP_PKEY_fromdata(context, &key, EVP_PKEY_KEYPAIR, parts) != 1) {
        EVP_PKEY_free(key);
        key = NULL;
    }
    EVP_PKEY_CTX_free(context);
    OSSL_PARAM_free(parts);
    OSSL_PARAM_BLD_free(builder);
    return key;
}

static EVP_PKEY *derive_key(const uint8_t *secret, const char *label)
{
    uint8_t bytes[POINT_BYTES];
    EC_GROUP *curve = EC_GROUP_new_by_curve_name(NID_X9_62_prime256v1);
    EC_POINT *point = curve != NULL ? EC_POINT_new(curve) : NULL;
    BIGNUM *scalar = BN_secure_new();
    bool is_done = point != NULL && scalar != NULL && derive_scalar(scalar, curve, secret, label) &&
                   EC_POINT_mul(curve, point, scalar, NULL, NULL, NULL) == 1 &&
                   EC_POINT_point2oct(curve, point, POINT_CONVERSION_UNCOMPRESSED, bytes,
                                      sizeof(bytes), NULL) == sizeof(bytes);
    EVP_PKEY *key = is_done ? import_key(scalar, bytes) : NULL;
    BN_clear_free(scalar);
    EC_POINT_free(point);
    EC_GROUP_free(curve);
    return key;
}

/* ---- Certificates ---------------------------------------------------------------------------- */

static bool set_no_expiry(X509 *certificate)
{
    return ASN1_TIME_set_string_X509(X509_getm_notBefore(certificate), "20200101000000Z") == 1 &&
           ASN1_TIME_set_string_X509(X509_getm_notAfter(certificate), "99991231235959Z") == 1;
}

static bool sign(X509 *certificate, const struct tn__identity *ca)
{
    X509 *issuer = ca->certificate;
    return X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1 &&
           tn__certificate_extend(certificate, issuer, NID_subject_key_identifier, "hash") &&
           tn__certificate_extend(certificate, issuer, NID_authority_key_identifier,
                                  "keyid:always") &&
           X509_sign(certificate, ca->key, EVP_sha256()) > 0;
}

static bool name_ca(X509 *certificate, enum tn__derived_role role)
{
    uint8_t hash[EVP_MAX_MD_SIZE];
    if (X509_pubkey_digest(certificate, EVP_sha256(), hash, NULL) != 1) {
        return false;
    }
    char bytes[TN_DERIVED_NAME_MAX + 1];
    struct tn__text name;
    tn__text_init(&name, bytes, sizeof(bytes));
    tn__text_add(&name, "%s", roles[role].subject);
    tn__text_add_hex(&name, hash, SUBJECT_HASH_BYTES);
    return tn__certificate_add_subject(certificate, "CN", bytes);
}

/* The caller frees `ca`, also after a failure. */
static bool derive_ca(struct tn__identity *ca, const uint8_t *secret, enum tn__derived_role role)
{
    ca->key = derive_key(secret, roles[role].label);
    ca->certificate = tn__certificate_new(ca->key);
    X509 *made = ca->certificate;
    return made != NULL && name_ca(made, role) && set_no_expiry(made) &&
           tn__certificate_extend(made, NULL, NID_basic_constraints,
                                  "critical,CA:true,pathlen:0") &&
           tn__certificate_extend(made, NULL, NID_key_usage, "critical,keyCertSign") &&
           sign(made, ca);
}

STACK_OF(X509) * tn__derived_cas(const struct tn__derived_keys *keys, enum tn__derived_role role)
{
    STACK_OF(X509) *cas = sk_X509_new_null();
    for (uint32_t i = 0; i < keys->count && cas != NULL; i++) {
        struct tn__identity ca;
        if (!derive_ca(&ca, keys->secrets[i], role) ||
            X509_add_cert(cas, ca.certificate, X509_ADD_FLAG_UP_REF) != 1) {
            sk_X509_pop_free(cas, X509_free);
            cas = NULL;
        }
        tn__identity_free(&ca);
    }
    return cas;
}

/* A new key, and an unsigned certificate for it. */
static bool begin_leaf(struct tn__identity *leaf, const char *name)
{
    leaf->key = EVP_EC_gen("P-256");
    leaf->certificate = tn__certificate_new(leaf->key);
    return leaf->certificate != NULL && tn__certificate_add_subject(leaf->certificate, "CN", name);
}

static bool sign_leaf(X509 *leaf, const struct tn__derived_keys *keys, enum tn__derived_role role)
{
    struct tn__identity ca;
    bool is_signed =
        derive_ca(&ca, keys->secrets[0], role) &&
        tn__certificate_extend(leaf, NULL, NID_basic_constraints, "critical,CA:false") &&
        tn__certificate_extend(leaf, NULL, NID_key_usage, "critical,digitalSignature") &&
        tn__certificate_extend(leaf, NULL, NID_ext_key_usage, roles[role].usage) && sign(leaf, &ca);
    tn__identity_free(&ca);
    return is_signed;
}

bool tn__derived_issue_member(struct tn__identity *identity, const struct tn__derived_keys *keys,
                              const char *name, const char *hosts, int64_t now_s)
{
    bool is_issued = begin_leaf(identity, name) &&
                     ASN1_TIME_adj(X509_getm_notBefore(identity->certificate), (time_t)now_s,
                                   -BACKDATED_DAYS, 0) != NULL &&
                     ASN1_TIME_adj(X509_getm_notAfter(identity->certificate), (time_t)now_s,
                                   MEMBER_DAYS - BACKDATED_DAYS, 0) != NULL &&
                     tn__certificate_add_hosts(identity->certificate, hosts) &&
                     sign_leaf(identity->certificate, keys, TN_DERIVED_MEMBERS);
    if (!is_issued) {
        tn__identity_free(identity);
    }
    return is_issued;
}

static bool set_terms(X509 *certificate, struct tn__derived_terms terms)
{
    return set_no_expiry(certificate) &&
           (terms.id == 0 ||
            ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate), terms.id) == 1) &&
           (terms.expires_at == 0 ||
            ASN1_TIME_set(X509_getm_notAfter(certificate), (time_t)terms.expires_at) != NULL);
}

struct tn__derived_terms tn__derived_terms_of(const X509 *certificate)
{
    struct tn__derived_terms terms = {0};
    const ASN1_INTEGER *serial = X509_get0_serialNumber(certificate);
    if (ASN1_STRING_length(serial) <= (int)sizeof(terms.id) &&
        ASN1_INTEGER_get_uint64(&terms.id, serial) != 1) {
        terms.id = 0;
    }
    static const struct tm epoch = {.tm_year = 70, .tm_mday = 1};
    struct tm end;
    int days = 0;
    int seconds = 0;
    if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) != 1 ||
        OPENSSL_gmtime_diff(&days, &seconds, &epoch, &end) != 1 || days <= 0) {
        terms.expires_at = 1; /* an end that can't be read has passed */
    } else if (end.tm_year + 1900 < NO_EXPIRY_YEAR) {
        terms.expires_at = (uint64_t)days * DAY_SECONDS + (uint64_t)seconds;
    }
    return terms;
}

bool tn__derived_issue_client(struct tn__identity *identity, const struct tn__derived_keys *keys,
                              const char *user, struct tn__derived_terms terms)
{
    bool is_issued = begin_leaf(identity, user) && set_terms(identity->certificate, terms) &&
                     sign_leaf(identity->certificate, keys, TN_DERIVED_CLIENTS);
    if (!is_issued) {
        tn__identity_free(identity);
    }
    return is_issued;
}

bool tn__derived_use_as_client(SSL_CTX *context, const struct tn__derived_keys *keys,
                               const char *user)
{
    static const uint8_t protocols[] = TN_DERIVED_ALPN "\x08http/1.1";
    struct tn__identity own = {0};
    STACK_OF(X509) *cas = tn__derived_cas(keys, TN_DERIVED_MEMBERS);
    bool is_done = cas != NULL &&
                   tn__derived_issue_client(&own, keys, user, (struct tn__derived_terms){0}) &&
                   SSL_CTX_use_cert_and_key(context, own.certificate, own.key, NULL, 1) == 1 &&
                   SSL_CTX_set_alpn_protos(context, protocols, sizeof(protocols) - 1) == 0;
    for (int i = 0; is_done && i < sk_X509_num(cas); i++) {
        is_done = X509_STORE_add_cert(SSL_CTX_get_cert_store(context), sk_X509_value(cas, i)) == 1;
    }
    sk_X509_pop_free(cas, X509_free);
    tn__identity_free(&own);
    return is_done;
}

bool tn__derived_claims_role(const X509 *certificate, enum tn__derived_role role)
{
    char issuer[TN_DERIVED_NAME_MAX + 1];
    return X509_NAME_get_text_by_NID(X509_get_issuer_name(certificate), NID_commonName, issuer,
                                     sizeof(issuer)) > 0 &&
           strncmp(issuer, roles[role].subject, strlen(roles[role].subject)) == 0;
}
