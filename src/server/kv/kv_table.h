/* The table of the store's commands: one row has all that differs between them (kv_table.c).
 *
 * A new command needs a value of enum tn__kv_command and a row. If clients may send it, it also
 * needs a route that names it (server/service/etcd_routes.c). A zero in a row is the default. */
#ifndef TN_KV_KV_TABLE_H
#define TN_KV_KV_TABLE_H

#include "server/etcd/types.h"
#include "server/kv/kv.h"

/* One execution of a command. The store's lock is held. */
struct tn__kv_run {
    struct tn__kv *kv;
    const struct tn__kv_client *client; /* NULL: the command comes from a member itself */
    const void *request;
    struct tn__arena *arena;
    void *response; /* zeroed. If it gets no header, the store's revision is put there */
};

struct tn__kv_permits; /* The permissions of a user without the role root: kv_permit.c. */

struct tn__kv_admission; /* kv_admission.h */

enum tn__kv_detail_kind {
    TN_KV_DETAIL_NONE = 0,
    TN_KV_DETAIL_TEXT,   /* a span */
    TN_KV_DETAIL_NUMBER, /* 64 bits, shown in decimal */
    TN_KV_DETAIL_ID,     /* 64 bits, shown in hexadecimal */
    TN_KV_DETAIL_KEYS,   /* a span with a key; `name` is the operation */
};

/* What an audit line shows of a request. The spans point into the request. */
struct tn__kv_detail {
    enum tn__kv_detail_kind kind;
    const char *name;
    struct tn__span text;
    struct tn__span range_end; /* of KEYS; none: a single key */
    uint64_t number;
};

/* Where a request has such a detail: in a member of its struct, or in what `find` returns. */
struct tn__kv_audited {
    enum tn__kv_detail_kind kind;
    const char *name;
    size_t offset;
    struct tn__kv_detail (*find)(const void *request);
};

#define TN_KV_AUDITED_MAX 4U

struct tn__kv_row {
    const struct tn__etcd_type *request;
    const struct tn__etcd_type *response; /* its first field is the header */
    /* It checks everything first: on an error nothing has changed. */
    enum tn__etcd_error (*run)(const struct tn__kv_run *run);

    /* The checks of a request that need no state. NULL: there are none. */
    enum tn__etcd_error (*check)(const struct tn__kv_host *host, const void *request);
    /* May a user without the role root have it executed? NULL: never. */
    bool (*allows)(struct tn__kv_permits *permits, const void *request);
    /* Does it need room for new data at this feature level? The alarm NOSPACE forbids it then.
     * NULL: never. */
    bool (*grows)(const void *request, uint32_t level);
    /* Do the quotas of clients leave room for it? NULL: none applies. */
    bool (*fits_quotas)(struct tn__kv_admission *admission, const void *request);
    bool runs_if_corrupt; /* the alarm CORRUPT forbids all other commands */
    /* See tn__kv_is_brief(). `message` is the request as protobuf. NULL: never. */
    bool (*is_brief)(const struct tn__kv *kv, struct tn__span message);
    /* The enum tn__etcd_op that has the same request in a transaction; 0: none. The result of such
     * a command may have pairs, and so be of any length. Its audit line shows its keys. */
    uint32_t operation;
    struct tn__kv_audited audited[TN_KV_AUDITED_MAX];
};

/* NULL: there is no such command. */
const struct tn__kv_row *tn__kv_row_of(uint32_t command);

/* The detail that `audited` names. Its kind is NONE if the request has none. */
struct tn__kv_detail tn__kv_detail_of(const struct tn__kv_audited *audited, const void *request);

#endif
