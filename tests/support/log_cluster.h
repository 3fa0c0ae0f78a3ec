/* A small cluster of log machines for tests: nodes with disks that complete writes when told, a
 * network that loses, repeats and reorders as told, one clock, and payloads whose references are
 * counted.
 *
 * After each step the machine's own invariants are checked, and with each commit: one value per
 * slot for ever (P1), nothing said before it is durable (P3), no slot skipped (P8), no proposal in
 * two slots, none that was refused. Each read is held against what had been committed anywhere when
 * it was asked for (Q1). */
#ifndef TN_TESTS_LOG_CLUSTER_H
#define TN_TESTS_LOG_CLUSTER_H

#include <tenure/log.h>

#define CLUSTER_NODES_MAX 5U
#define CLUSTER_SLOTS_MAX 65536U
#define CLUSTER_MAIL_MAX 8192U
#define CLUSTER_NOTICES_MAX 4096U
#define CLUSTER_NUMBERS_MAX 32768U

/* An entry away from any machine: `content` stands for the bytes; 0: none. */
struct cluster_entry {
    struct tn_log_entry entry; /* its handle is void */
    uint64_t content;
};

struct cluster_mail {
    uint32_t from, to;
    uint64_t restart_word;
    uint64_t incarnation; /* own mail dies with it */
    struct tn_log_message message;
    struct cluster_entry *entries; /* own mail: with handles, references of the mail */
};

struct cluster_write {
    struct tn_log_record record;
    struct cluster_entry *entries;
};

struct cluster_payload {
    uint64_t content;
    uint32_t references;
    uint32_t generation;
};

struct cluster_disk {
    struct tn_log_ballot promise;
    uint64_t committed;
    uint64_t checksum;
    uint64_t passed; /* K2: as records said */
    struct cluster_entry slots[CLUSTER_SLOTS_MAX];
    uint64_t highest;
    struct tn_log_recovered checkpoint; /* K2: beside the log, which lacks every slot up to it */
};

/* A proposal's fate as its origin was told, by number. */
enum cluster_fate {
    CLUSTER_ASKED = 0,
    CLUSTER_ASSIGNED,
    CLUSTER_REFUSED,
    CLUSTER_LOST,
};

struct cluster_proposal {
    uint64_t content;
    uint64_t slot;   /* ASSIGNED */
    uint32_t fate;   /* enum cluster_fate */
    uint32_t reason; /* REFUSED */
};

struct cluster_read {
    uint64_t floor; /* the highest slot committed anywhere when it was asked for */
    uint64_t slot;  /* the barrier it got */
    uint32_t done;
    uint32_t failed;
};

struct log_cluster;

struct cluster_node {
    struct tn_log_options options;
    struct tn_log *log; /* NULL: down */
    struct log_cluster *cluster;
    uint32_t index;
    uint32_t votes_less; /* start it with damage: tn_log_recovered.damaged */
    uint64_t starts;
    struct tn_log_forwarded forwarded[TN_LOG_NODES_MAX]; /* of the group's former opening */
    struct cluster_disk *disk;
    struct cluster_write *writes; /* under way, oldest first */
    uint32_t writes_count;
    uint64_t written;
    struct cluster_mail *held; /* own and others' mail that waits for a write */
    uint32_t held_count;
    struct cluster_payload *payloads;
    uint32_t payloads_count;
    uint64_t committed; /* as the machine told */
    uint64_t applied;   /* never forgotten: the state machine's own durable state */
    struct tn_log_notice notices[CLUSTER_NOTICES_MAX];
    uint32_t notices_count;
    uint64_t number; /* of the newest proposal of this incarnation */
    struct cluster_proposal *proposals;
    uint64_t reads_count;
    struct cluster_read *reads;
    uint64_t loads;
    uint64_t stored_most; /* the highest slot that its disk has ever called committed */
    bool has_position;    /* witness: CHECKPOINT_NEEDED has come, and nothing is stored yet */
};

struct log_cluster {
    struct cluster_node nodes[CLUSTER_NODES_MAX];
    uint32_t nodes_count;
    tn_time now;
    uint64_t random;
    bool slow_disks;      /* writes complete only by cluster_write_done() */
    bool slow_appliers;   /* APPLIED only by cluster_apply() */
    bool twins;           /* each step is made by a copy too, which looks at everything */
    uint32_t cut;         /* members that neither send nor receive */
    uint32_t witnesses;   /* of cluster_new_with_witnesses() */
    uint32_t leaving;     /* of cluster_set_leaving() */
    bool recalls;         /* of cluster_use_recalls() */
    uint32_t value_bytes; /* of each proposal. [100] */
    uint64_t contents;    /* given out so far */
    struct cluster_mail *mail;
    uint32_t mail_count;
    struct tn_log_effects *effects;
    struct tn_log_value *chosen; /* by slot; handle: the content */
    uint64_t committed;          /* the highest slot committed anywhere */
    uint64_t *slot_of;           /* by content: where it was chosen; 0: nowhere */
    uint8_t *refused;            /* by content */
    uint64_t steps;
    /* Seen by each message as it is sent; false drops it. [none] */
    bool (*filter)(struct log_cluster *cluster, uint32_t from, uint32_t to,
                   const struct tn_log_message *message);
    void *filter_data;
};

/* `base` NULL: defaults with a window of 16 slots. Nodes 1 .. count, all up and connected. */
struct log_cluster *cluster_new(uint32_t count, const struct tn_log_options *base);
/* A witness stores its positions when its writes are done. X3 and X5 are judged then. */
struct log_cluster *cluster_new_with_witnesses(uint32_t count, const struct tn_log_options *base,
                                               uint32_t witnesses);
void cluster_set_leaving(struct log_cluster *cluster, uint32_t leaving);
/* The witness stores the newest position that it was sent, and drops its slots up to there. */
void cluster_store_position(struct log_cluster *cluster, uint32_t node);
/* Everything is taken down; every payload's references must come to nothing. */
void cluster_free(struct log_cluster *cluster);

/* All members recall their forwards, as in a replica. All must be running. */
void cluster_use_recalls(struct log_cluster *cluster);

void cluster_crash(struct log_cluster *cluster, uint32_t node);
void log_cluster_start(struct log_cluster *cluster, uint32_t node);
void log_cluster_start_unconnected(struct log_cluster *cluster, uint32_t node);
void log_cluster_connect(struct log_cluster *cluster, uint32_t node, uint32_t to);

/* A message reaches a node, as new payloads of its own. */
void cluster_give(struct cluster_node *node, const struct cluster_mail *mail);
void cluster_step(struct log_cluster *cluster, uint32_t node, struct tn_log_event *event);
/* The step, and the same by a copy whose deadline has come, so that it takes nothing for steady:
 * both say the same, and the one that looks at less is not due later. */
void cluster_step_twins(struct log_cluster *cluster, struct tn_log *log,
                        const struct tn_log_options *options, const struct tn_log_event *event);
void cluster_event(struct log_cluster *cluster, uint32_t node, enum tn_log_event_kind kind,
                   uint64_t number);
/* N1: `node` owns the lease until then; 0: no more. */
void cluster_tenure(struct log_cluster *cluster, uint32_t node, uint64_t token, tn_time deadline);
/* Propose `count` values; returns the number of the first. */
uint64_t cluster_propose(struct log_cluster *cluster, uint32_t node, uint32_t count);
uint64_t cluster_propose_configuration(struct log_cluster *cluster, uint32_t node,
                                       const struct tn_log_value *value);
uint64_t cluster_read(struct log_cluster *cluster, uint32_t node);
/* A forged message, as if `from` had sent it: it has no entries. */
void cluster_forge(struct log_cluster *cluster, uint32_t from, uint32_t to,
                   const struct tn_log_message *message);
void cluster_forge_entries(struct log_cluster *cluster, uint32_t from, uint32_t to,
                           const struct tn_log_message *message,
                           const struct tn_log_entry *entries);

/* Mail in the order of sending. deliver() takes it off, drop() loses it, repeat() adds a copy. */
void cluster_deliver(struct log_cluster *cluster, uint32_t mail);
void cluster_drop(struct log_cluster *cluster, uint32_t mail);
void cluster_repeat(struct log_cluster *cluster, uint32_t mail);
void cluster_deliver_all(struct log_cluster *cluster);
void cluster_drop_all(struct log_cluster *cluster);
void cluster_write_done(struct log_cluster *cluster, uint32_t node);
void cluster_writes_done(struct log_cluster *cluster);
void cluster_apply(struct log_cluster *cluster, uint32_t node);
/* K2: the node's state machines were loaded from a checkpoint of this slot, which some member has
 * committed. */
void cluster_load(struct log_cluster *cluster, uint32_t node, uint64_t slot);
/* G2: those that govern what follows recovered->committed. */
void cluster_configurations(const struct cluster_node *node, struct tn_log_recovered *recovered);

/* Deliver, write and fire timers up to `until`. */
void cluster_run(struct log_cluster *cluster, tn_time until);
void cluster_fire(struct log_cluster *cluster, uint32_t node);

struct tn_log_status log_cluster_status(struct log_cluster *cluster, uint32_t node);
struct tn_log_counters cluster_counters(struct log_cluster *cluster, uint32_t node);
uint32_t cluster_count(struct log_cluster *cluster, uint32_t node, enum tn_log_notice_kind kind);
const struct tn_log_notice *cluster_last(struct log_cluster *cluster, uint32_t node,
                                         enum tn_log_notice_kind kind);
/* Mails of a kind under way. */
uint32_t cluster_mails(const struct log_cluster *cluster, enum tn_log_message_kind kind);
/* The index of the first one from and to (any: CLUSTER_NODES_MAX); mail_count: none. */
uint32_t cluster_find(const struct log_cluster *cluster, enum tn_log_message_kind kind,
                      uint32_t from, uint32_t to);
/* All that are up have committed the same slots, at least `slots`. */
bool cluster_agrees(struct log_cluster *cluster, uint64_t slots);
/* At rest: each reference is that of a committed slot in memory, and each has one. */
bool cluster_keeps_what_it_shows(struct log_cluster *cluster, uint32_t node);
uint64_t cluster_random(struct log_cluster *cluster, uint64_t below);

#endif
