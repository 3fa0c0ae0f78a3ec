/* Frames for the other members, built during a turn.
 *
 *   message of the lease machine ------------> frame of items    --+
 *   message of a log: a vote, a heartbeat ---> frame of messages --+--> control connection
 *   message of a log with entries -----------> frame of messages -----> bulk connection
 *
 * A message is written into the frame of each of its receivers at once, payloads included. So
 * nothing of it is needed later. A frame is sent when it is full, and when the turn ends. Entries
 * have a connection of their own, so that no length of an entry delays a vote.
 *
 * Where long packets are lost, one long item would jam the control connection, and with it the
 * votes and the reports that show that fault. So a note of more than TN_SHORT_ITEM_BYTES_MAX takes
 * the bulk connection if the member has one. A short note may then overtake a long one. All other
 * items on the control connection are short by their formats.
 *
 * Messages for a member that is not connected are dropped and counted: a network may lose messages.
 *
 * Members are known here by their places in `options.members`. A place is empty when its member has
 * left, and may get another one.
 *
 * Invariants (tn__frames_check): a frame being built has a message, and is not full; its member is
 * connected. */
#ifndef TN_REPLICA_FRAMES_H
#define TN_REPLICA_FRAMES_H

#include <tenure/event.h>
#include <tenure/log.h>
#include <tenure/node.h>

#include "common/base/buffer.h"
#include "paxos/wire/frame.h"
#include "paxos/wire/handshake.h"
#include "paxos/wire/level_codec.h"

#define TN__FRAMES_MEMBERS_MAX 32U

/* With all headers, an item of this length fits the smallest packets of real networks. */
#define TN_SHORT_ITEM_BYTES_MAX 512U

struct tn__frames_options {
    uint64_t cluster_tag;
    uint64_t restart_word; /* of this node */
    tn_node_id members[TN__FRAMES_MEMBERS_MAX];
    uint32_t members_count;
    uint32_t self;           /* the place of this node */
    tn_member_set connected; /* from the start: there are no connections [none] */
    uint32_t messages_max;   /* in one frame; 0: as many as the format takes */
    uint32_t bytes_full;     /* a frame with so many bytes takes no more; 0: as the format says */
    struct tn_node_counters *counters; /* the caller's; messages are counted there */
    const struct tn__memory *memory;   /* the caller's */
};

/* Take a frame for a member. The function may take the memory of `frame` and leave other memory in
 * its place, as it is allocated from options.memory. `frame` is empty after it. False: the frame is
 * lost. */
typedef bool tn__frames_send(void *context, uint32_t member, enum tn__channel channel,
                             struct tn__buffer *frame);

enum tn__frames_kind {
    TN__FRAMES_ITEMS = 0,
    TN__FRAMES_VOTES,
    TN__FRAMES_ENTRIES,
    TN__FRAMES_KINDS,
};

struct tn__frame_built {
    struct tn__buffer frame;
    uint32_t count; /* messages in it; 0: none is being built */
};

struct tn__frames {
    struct tn__frames_options options;
    tn__frames_send *send;
    void *context;
    uint64_t (*counter)(void *context); /* the highest ballot counter seen, for frames of items */
    tn_member_set connected[TN_CHANNELS_END];
    tn_member_set awaits_bulk;  /* members whose bulk connection is expected in a moment */
    tn_member_set long_reports; /* members whose group reports have begun to take that one */
    tn_member_set begun;        /* members for whom a frame was begun since the last flush */
    uint32_t level;             /* U5: the feature level that frames state */
    uint8_t versions[TN__FRAMES_MEMBERS_MAX]; /* of the protocol, by member; 0: the highest */
    struct tn__buffer single;                 /* a frame that is sent at once */
    struct tn__frame_built built[TN__FRAMES_MEMBERS_MAX][TN__FRAMES_KINDS];
};

/* Give the memory of all frames back. Zeros are valid here, too. */
void tn__frames_free(struct tn__frames *frames);

void tn__frames_connected(struct tn__frames *frames, uint32_t member, enum tn__channel channel);
/* Both connections have ended: what was built for the member is lost. */
void tn__frames_disconnected(struct tn__frames *frames, uint32_t member);

/* Put a message into the frames of the members in `to`. */
void tn__frames_add_item(struct tn__frames *frames, tn_member_set to,
                         const struct tn_message *message);

/* The same of a log; `entries` are the message's own. A run of entries that is too long for one
 * frame is sent as several messages: ACCEPT and FETCHED have the same meaning so. Other messages
 * are sent whole, and the log machine keeps them short. */
void tn__frames_add_message(struct tn__frames *frames, tn_member_set to,
                            const struct tn_log_message *message,
                            const struct tn_log_entry *entries);

/* Does a message of this kind travel over the bulk connection? */
bool tn__frames_is_bulk(enum tn_log_message_kind kind);

/* Send the message at once to the members in `to` that are connected, and can read it. */
void tn__frames_send_level(struct tn__frames *frames, tn_member_set to,
                           const struct tn__level_message *message);

/* Send a note at once, if the member is connected. */
void tn__frames_send_note(struct tn__frames *frames, uint32_t member, const void *bytes,
                          size_t count);
/* The same for a group report. It replaces the one before, and so must not overtake that. */
void tn__frames_send_group_report(struct tn__frames *frames, uint32_t member, const void *bytes,
                                  size_t count);
/* The same over this connection. */
void tn__frames_send_note_on(struct tn__frames *frames, uint32_t member, enum tn__channel channel,
                             const void *bytes, size_t count);

/* The header of a frame for the member. The builder sets its kind, count, length and counter. */
struct tn__frame_header tn__frames_header(const struct tn__frames *frames, uint32_t member);

/* The turn ends: send all that was built. */
void tn__frames_flush(struct tn__frames *frames);

void tn__frames_check(const struct tn__frames *frames);

#endif
