/* Macros that write the tables of the store's own messages (server/etcd/types.h). */
#ifndef TN_KV_KV_ROWS_H
#define TN_KV_KV_ROWS_H

#include "server/etcd/types.h"

#define FIELD(message, field_number, member, ...)                                                  \
    {.name = #member,                                                                              \
     .number = (field_number),                                                                     \
     .offset = offsetof(struct message, member),                                                   \
     __VA_ARGS__}
#define COMMAND_TYPE(message, rows)                                                                \
    {.name = #message,                                                                             \
     .bytes = sizeof(struct message),                                                              \
     .fields = (rows),                                                                             \
     .fields_count = sizeof(rows) / sizeof((rows)[0]),                                             \
     .which_offset = -1}
#define LIST_OF(item_type) .kind = TN_ETCD_MESSAGE, .repeated = true, .type = (item_type)

#endif
