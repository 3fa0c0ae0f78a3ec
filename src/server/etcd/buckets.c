/* See buckets.h. */
#include "server/etcd/buckets.h"

struct tn__span tn__bucket_revision_write(struct tn__bucket_revision revision,
                                          uint8_t bytes[TN_BUCKET_REVISION_BYTES_MAX])
{
    tn__bucket_put_number(bytes, (uint64_t)revision.revision);
    bytes[8] = '_';
    tn__bucket_put_number(bytes + 9, revision.position);
    bytes[17] = 't';
    return (struct tn__span){bytes, revision.is_deletion ? 18 : 17};
}

bool tn__bucket_revision_read(struct tn__span key, struct tn__bucket_revision *revision)
{
    bool is_deletion = key.count == 18 && key.at[17] == 't';
    if ((key.count != 17 && !is_deletion) || key.at[8] != '_') {
        return false;
    }
    *revision = (struct tn__bucket_revision){(int64_t)tn__bucket_number(key.at),
                                             tn__bucket_number(key.at + 9), is_deletion};
    return true;
}

#define BUCKET_ROW(message, field_number, member, ...)                                             \
    {.name = #member,                                                                              \
     .number = (field_number),                                                                     \
     .offset = offsetof(struct tn__bucket_##message, member),                                      \
     __VA_ARGS__}
#define BUCKET_TYPE(message)                                                                       \
    const struct tn__etcd_type tn__bucket_##message##_type = {                                     \
        #message, sizeof(struct tn__bucket_##message), bucket_##message##_rows,                    \
        sizeof(bucket_##message##_rows) / sizeof(bucket_##message##_rows[0]), -1}

static const struct tn__etcd_field bucket_lease_rows[] = {
    BUCKET_ROW(lease, 1, id, .kind = TN_ETCD_INT64),
    BUCKET_ROW(lease, 2, ttl, .kind = TN_ETCD_INT64),
    BUCKET_ROW(lease, 3, remaining_ttl, .kind = TN_ETCD_INT64),
    BUCKET_ROW(lease, 1000, user, .kind = TN_ETCD_BYTES),
};
BUCKET_TYPE(lease);

static const struct tn__etcd_field bucket_user_rows[] = {
    BUCKET_ROW(user, 1, name, .kind = TN_ETCD_BYTES),
    BUCKET_ROW(user, 2, hash, .kind = TN_ETCD_BYTES),
    BUCKET_ROW(user, 3, roles, .kind = TN_ETCD_TEXT, .repeated = true),
    BUCKET_ROW(user, 4, options, .kind = TN_ETCD_MESSAGE, .type = &tn__etcd_user_options_type),
};
BUCKET_TYPE(user);

static const struct tn__etcd_field bucket_role_rows[] = {
    BUCKET_ROW(role, 1, name, .kind = TN_ETCD_BYTES),
    BUCKET_ROW(role, 2, permissions, .kind = TN_ETCD_MESSAGE, .repeated = true,
               .type = &tn__etcd_permission_type),
};
BUCKET_TYPE(role);
