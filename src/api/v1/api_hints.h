/* Hints: what only another member knows. These are the holder of a lock at that member, and how far
 * its key-value store is behind. A browser may call only the member whose page it shows, so this
 * member asks for it.
 *
 *   request with ask=1 --> question --> other member --> answer --> kept for TN_HINT_KEPT_NS
 *
 * No request waits. It shows the hints that are kept, and its questions serve the next request. A
 * question or an answer may be lost. Nothing is decided by a hint.
 *
 * Both travel as notes, from TN_FEATURE_HINTS on. Their kinds lie above those of
 * service/etcd_note.h.
 *
 *   offset  bytes  field
 *        0      8  kind (enum tn__hint_kind)
 *        8      8  ASK_LAG: a committed slot. LAG: how many slots up to it are not executed.
 *                  HOLDER: the fencing token
 *       16      8  HOLDER: nanoseconds since the grant
 *       24      8  HOLDER: nanoseconds until the lock ends
 *       32      4  HOLDER: clients that wait
 *       36      1  table
 *       37      3  lengths of the three texts
 *       40    192  name, label and address of the holder, 64 bytes each
 *
 * Fields without a meaning are zero. A member without a holder or an open store does not answer. */
#ifndef TN_API_API_HINTS_H
#define TN_API_API_HINTS_H

#include <tenure/lease.h>

#include "base/span.h"

#define TN_HINT_KEPT_NS (5 * TN_SECOND)
#define TN_HINT_TEXT_BYTES 64U
#define TN_HINT_HOLDERS_MAX 256U /* more than one page of locks */

enum tn__hint_kind {
    TN_HINT_ASK_LAG = 256,
    TN_HINT_LAG,
    TN_HINT_ASK_HOLDER,
    TN_HINT_HOLDER,
    TN_HINT_KINDS_END,
};

enum tn__hint_text { TN_HINT_NAME = 0, TN_HINT_LABEL, TN_HINT_ADDRESS, TN_HINT_TEXTS_END };

struct tn__hint {
    enum tn__hint_kind kind;
    tn_node_id from; /* 0: the place is empty */
    tn_time at;      /* of its arrival */
    uint64_t number;
    tn_time held_ns;
    tn_time remaining_ns;
    uint32_t waiting;
    uint8_t table;
    uint8_t lengths[TN_HINT_TEXTS_END];
    char texts[TN_HINT_TEXTS_END][TN_HINT_TEXT_BYTES];
};

struct tn__api_hints {
    struct tn__hint lags[TN_MEMBERS_MAX]; /* by place */
    struct tn__hint holders[TN_HINT_HOLDERS_MAX];
};

struct tn__api;

/* Is the note of one of these kinds? */
bool tn__hints_mean(struct tn__span note);

/* Answer a question, or keep an answer. False: the note is not valid. */
bool tn__hints_take(struct tn__api *api, tn_node_id from, struct tn__span note, tn_time now);

/* Ask a member, which may be this one, how many slots of the store it has not executed. False: no
 * answer is kept. */
bool tn__hints_ask_lag(struct tn__api *api, tn_node_id member, tn_time now, uint64_t *slots);

/* Ask the owner of the name for its holder. Returns the answer that is kept about this tenure,
 * valid until the next note; NULL: there is none. */
const struct tn__hint *tn__hints_ask_holder(struct tn__api *api, const struct tn_lease_view *view,
                                            tn_time now);

#endif
