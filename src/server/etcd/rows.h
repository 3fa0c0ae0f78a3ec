/* Macros that write the tables of types.h. Only files with such tables include this one. */
#ifndef TN_ETCD_ROWS_H
#define TN_ETCD_ROWS_H

#include "server/etcd/types.h"

/* What a field holds: the last argument of a row. */
#define BYTES .kind = TN_ETCD_BYTES
#define TEXT .kind = TN_ETCD_TEXT
#define INT64 .kind = TN_ETCD_INT64
#define UINT64 .kind = TN_ETCD_UINT64
#define UINT32 .kind = TN_ETCD_UINT32
#define BOOL .kind = TN_ETCD_BOOL
#define ENUM(value_names) .kind = TN_ETCD_ENUM, .names = (value_names)
#define MESSAGE(message) .kind = TN_ETCD_MESSAGE, .type = &tn__etcd_##message##_type
#define LIST(what) what, .repeated = true
#define ONEOF(what) what, .in_oneof = true

/* ROW: the struct's member has the name of the protobuf field. NAMED: the names differ. */
#define ROW(message, number, member, ...) NAMED(message, number, #member, member, __VA_ARGS__)
#define NAMED(message, field_number, field_name, member, ...)                                      \
    {.name = (field_name),                                                                         \
     .number = (field_number),                                                                     \
     .offset = offsetof(struct tn__etcd_##message, member),                                        \
     __VA_ARGS__}

#define TYPE(message) TYPE_OF(message, -1)
#define TYPE_WITH_ONEOF(message) TYPE_OF(message, offsetof(struct tn__etcd_##message, which))
#define TYPE_OF(message, which)                                                                    \
    const struct tn__etcd_type tn__etcd_##message##_type = {                                       \
        #message, sizeof(struct tn__etcd_##message), message##_rows,                               \
        sizeof(message##_rows) / sizeof(message##_rows[0]), which}

#endif
