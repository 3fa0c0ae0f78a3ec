/* TN_KV_IMPORT: a running store takes the state of etcd's database file (kv_snapshot.h), through
 * the log. `tenure migrate` uses it. The store has no keys, or it has the key TN_KV_IMPORT_MARKER.
 *
 *     part 0, part 1, ... --> the last part: all members read the file, and replace their state
 *
 * The parts wait in the store, so checkpoints and new members have them. Each is the value of a
 * deletion at the present revision. So no range sees them, and they use up no revision.
 *
 * The revision never falls. If the file has a lower one, its history is dropped, as by
 * tn__kv_raise(). Alarms and the places of members stay those of this cluster.
 *
 * All members must judge a file alike. So a change of what the reader accepts, or makes of it,
 * needs a feature level. */
#ifndef TN_KV_KV_IMPORT_H
#define TN_KV_KV_IMPORT_H

#include "etcd/types.h"
#include "kv/kv.h"

#define TN_KV_IMPORT_MARKER "tenure-migration"

struct tn__kv_import {
    uint32_t part;
    struct tn__span bytes;  /* all parts but the last are equally long; none: nothing is done */
    bool is_last;           /* the rest counts only in the last part */
    uint32_t checksum;      /* CRC-32C of the whole file */
    bool keeps_users;       /* the store keeps its own users and roles */
    struct tn__span marker; /* the new state has the marker with this value; none: it has none */
    struct tn__span secret; /* TN_KV_SECRET_BYTES for tokens; the server sets it */
};

extern const struct tn__etcd_type tn__kv_import_type;

/* Execute the command, with the lock. The last part releases the lock while it builds the state.
 * Errors: NOT_EMPTY, IMPORT_DAMAGED. */
enum tn__etcd_error tn__kv_import(struct tn__kv *kv, const struct tn__kv_import *request,
                                  struct tn__arena *arena,
                                  struct tn__etcd_header_response *response);

#endif
