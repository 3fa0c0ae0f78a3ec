/*
 * The start of a node: decides what becomes of a data directory, up to the open node file. Its host
 * (node/node_start.c, or the simulator) carries out each state.
 *
 *   INSPECT --> CONFIGURE --> OPEN --> DONE
 *    |   ^          ^         |  ^
 *    v   |          |         v  |
 *   TAKE_OVER       '-------- ASK --> OFFER --> OPEN
 *
 *   INSPECT    read the directory (directory.h), and refuse one that must not be used
 *   TAKE_OVER  turn etcd's files into a restored directory (takeover.h)
 *   CONFIGURE  the host computes its settings, with the members of the fence and the cluster's name
 *   OPEN       open the node file, converting one of release c710730. Or find that it needs ASK
 *   ASK        exchange HELLOs with the addresses of the options (start_ask.c)
 *   OFFER      a restored founder waits until the others have opened (census.h)
 *
 * What a directory asks for:
 *
 *   directory                with a list                  with addresses to join
 *   empty                    admission, or the census     admission
 *   restored, never served   the census                   whether another cluster exists
 *   founded, never served    (OPEN refuses it)            whether another cluster exists
 *
 * Invariants:
 *   inv.B1  A directory that has never served does not open while one of its addresses has a member
 *           of a cluster with its name, or another such directory.
 *   inv.B2  No directory opens as an empty one while it has data of etcd or of a member.
 *   inv.B3  Only OPEN counts a start in the node file. So a start can end at any time.
 *
 * Pure: it accesses files through store/file.h.
 */
#ifndef TN_START_START_H
#define TN_START_START_H

#include <tenure/node.h>

#include "base/buffer.h"
#include "start/census.h"
#include "start/directory.h"
#include "start/fence.h"
#include "wire/handshake.h"

/* How long ASK and OFFER last together. The program may then begin another start. */
#define TN_START_ASK_MS 5000U

/* The same for a node without any address to ask, which waits for `tenure init`. */
#define TN_START_ALONE_MS 1000U

enum tn__start_state {
    TN_START_INSPECT = 0,
    TN_START_TAKE_OVER,
    TN_START_CONFIGURE,
    TN_START_OPEN,
    TN_START_ASK,
    TN_START_OFFER,
    TN_START_DONE,
};

/* Fresh random bytes for each start. */
struct tn__start_entropy {
    uint8_t disk_id[TN_DISK_ID_BYTES];
    uint8_t cluster_id[16];
    uint32_t restart_word;
};

struct tn__start_options {
    struct tn__files files;
    const struct tn__memory *memory;
    const char *path;    /* of the data directory */
    const char *name;    /* of this member */
    const char *wal_dir; /* etcd's; NULL: member/wal */
    bool takes_over;     /* the host can carry out TAKE_OVER */
    bool recalls_name;   /* the options name no cluster, so the directory's name file counts */
    bool learns_name;    /* likewise, and an empty directory takes the name that members offer */
    const char *learned_name; /* by an earlier start of this program; "": none */
    struct tn__start_entropy entropy;
    void *context;
    void (*log)(void *context, const char *text);
    /* The digest of a cluster's name. False: it can't be computed. */
    bool (*digest)(const char *cluster, uint8_t digest[16]);
};

/* A node to ask. */
struct tn__start_target {
    char name[TN_MEMBER_NAME_BYTES_MAX + 1]; /* "": only its addresses are known */
    char addresses[TN_ADDRESS_BYTES_MAX + 1];
};

/* What the host has made of the program's options. */
struct tn__start_settings {
    /* Of this node as a member of a new cluster: its members are the list, or this node alone. */
    struct tn__hello hello;
    char addresses[TN_ADDRESS_BYTES_MAX + 1]; /* where other members reach this node */
    bool founds;                              /* an empty directory needs no admission */
    bool follows;                             /* it never votes */
    uint32_t targets_count;                   /* below TN_MEMBERS_MAX */
    struct tn__start_target targets[TN_MEMBERS_MAX];
};

enum tn__reply_kind {
    TN_REPLY_NONE = 0,    /* the first connection is under way */
    TN_REPLY_UNREACHABLE, /* no connection could be made */
    TN_REPLY_BROKEN,      /* the connection has failed before an answer */
    TN_REPLY_REFUSED,     /* a REFUSAL; or a HELLO, and `error` is that of tn__start_hello() */
};

/* How the last connection to a target has ended. */
struct tn__start_reply {
    enum tn__reply_kind kind;
    int error;
    char why[TN_WHY_BYTES_MAX + 1];
    char cluster[TN_NAME_BYTES_MAX + 1]; /* the target's, if it has offered that name; else "" */
};

enum tn__start_question {
    TN_QUESTION_ADMISSION = 0, /* an empty directory, or a restored one with a list */
    TN_QUESTION_OTHER_CLUSTER, /* inv.B1 */
    TN_QUESTION_SETTLED,       /* nothing speaks against opening */
};

struct tn__start {
    enum tn__start_state state;
    struct tn__start_options options;
    struct tn__directory directory;
    bool has_taken_over;

    /* For CONFIGURE. */
    struct tn__fence fence;
    bool follows_fence; /* its voters replace the options' list and addresses to join */
    bool lists_fence;   /* they are the list; else the others are addresses to join */
    char cluster[TN_NAME_BYTES_MAX + 1]; /* replaces the options' name; "": none */
    bool has_learned_name;               /* in this start */

    struct tn__start_settings settings;
    enum tn__start_question question;

    /* ASK and OFFER. The targets have the first places of `hello.members`, this node the last. */
    struct tn__hello hello;
    struct tn__hello offer;
    struct tn__census census;
    uint32_t round; /* of the census, when the host made its present connections */
    struct tn__start_reply replies[TN_MEMBERS_MAX]; /* by target */

    /* OPEN, after an admission or a founding. */
    struct tn__roster admitted; /* count 0: none */
    tn_node_id node;
    uint32_t level;
};

/* `options->path`, `name` and `wal_dir` must outlive the start. */
void tn__start_init(struct tn__start *start, const struct tn__start_options *options);

/* INSPECT. Errors, with `why`: TN_ERROR_CONFLICT, TN_ERROR_NOT_EMPTY, those of the files. */
int tn__start_inspect(struct tn__start *start, struct tn__text *why);

/* TAKE_OVER is done: the directory has its fence, and nothing is left to move. */
void tn__start_taken_over(struct tn__start *start);

/* CONFIGURE is done. */
void tn__start_configured(struct tn__start *start, const struct tn__start_settings *settings);

/* OPEN. In DONE, `node_file` is open and the caller's. Errors, with `why`: as
 * tn__convert_open(). */
int tn__start_open(struct tn__start *start, struct tn__node_file *node_file, struct tn__text *why);

/* ---- ASK and OFFER (start_ask.c) ---------------------------------------------------------------
 *
 * The host listens, and dials each target again and again with `hello`. It calls
 * tn__start_poll() after each event. */

/* The host makes new connections. */
void tn__start_begin_round(struct tn__start *start);

/* A HELLO has arrived. Each connection ends after the answer. */
void tn__start_hello(struct tn__start *start, const struct tn__hello_arrival *arrival,
                     struct tn__hello_answer *answer);

/* A connection to this target has ended, or could not be made. */
void tn__start_reply(struct tn__start *start, uint32_t target, const struct tn__start_reply *reply);

/* True: the host ends its connections, and calls tn__start_end_round(). */
bool tn__start_poll(const struct tn__start *start);

/* The round is over, or the time is. Errors, with `why`: TN_ERROR_NOT_MEMBER (a later start may
 * succeed), TN_ERROR_CONFLICT (an operator must act), those of tn__census_offer() and of files. */
int tn__start_end_round(struct tn__start *start, struct tn__text *why);

/* Add what the node waits for, what an operator can do, and each target's reason. */
void tn__start_explain(const struct tn__start *start, struct tn__text *why);

/* ---- Shared by start*.c ---------------------------------------------------------------------- */

void tn__start_begin_asking(struct tn__start *start, const uint8_t disk_id[TN_DISK_ID_BYTES]);

/* Write TN_DIRECTORY_DUPLICATE_FILE. Errors: those of the files. */
int tn__start_mark_duplicate(const struct tn__start *start);

/* Add the two ways out for such a directory. */
void tn__start_add_duplicate_advice(struct tn__text *why);

#endif
