/* The members of a cluster: who they are, who votes, and where they answer.
 *
 * A member is its name and its id. An id is never given to another member. Each member has a
 * *place*, by which sets of members name it (tn_member_set). A place is free again when its member
 * has left.
 *
 * There are two kinds of rosters:
 *   fixed        version 0. All members vote, and are in ascending order of their ids. So two
 *                rosters of the same members are equal however they were written down.
 *   changeable   version 1, 2, 3 ... The cluster log decides one version after the other
 *                (membership.h). Version 1 has the members that founded the cluster.
 *
 * Pure. */
#ifndef TN_BASE_ROSTER_H
#define TN_BASE_ROSTER_H

#include <tenure/types.h>

#include "common/base/text.h"

struct tn__roster {
    uint16_t count;                 /* all members have places below; 1 to TN_MEMBERS_MAX */
    tn_node_id ids[TN_MEMBERS_MAX]; /* by place; 0: the place is free */
    char names[TN_MEMBERS_MAX][TN_MEMBER_NAME_BYTES_MAX + 1]; /* terminated; printable, no blanks */

    /* All of this is zero in a fixed roster. */
    tn_node_id last_id;     /* the highest id that was ever given */
    uint32_t version;       /* one more with each change */
    uint32_t voter_version; /* one more when a voter comes or goes (J1) */
    uint32_t founded;       /* 1; after a recovery (G4) the version that began with it */
    tn_member_set founders; /* the voters of that version, by the places that they had */
    tn_member_set voters;
    tn_member_set followers; /* they never vote */
    tn_member_set ready;     /* learners that have what the voters have (G3) */
    tn_member_set leaving;   /* members that are to leave the cluster */
    uint64_t ceiling;        /* C(w), below each ballot of its voter version; of 1: date_floor.h */
    uint8_t cluster_id[16];  /* random, drawn when the cluster was founded */
    uint32_t since[TN_MEMBERS_MAX];       /* the version that has brought the member */
    uint8_t disk_ids[TN_MEMBERS_MAX][16]; /* of the directory that was admitted; 0: a founder's */
    char addresses[TN_MEMBERS_MAX][TN_ADDRESS_BYTES_MAX + 1]; /* "HOST:PORT", with commas */

    /* The second part. All of it is zero below TN_FEATURE_MEMBER_ORDERS. */
    tn_member_set held;   /* ready learners that get no vote until they are promoted */
    tn_member_set wanted; /* they are to vote, also as the second voter; set until that is over */
    tn_member_set pinned; /* an operator has given the address: the member's own does not count */
    char client_urls[TN_MEMBERS_MAX][TN_CLIENT_URL_BYTES_MAX + 1]; /* "": not known */

    /* The third part. All of it is zero below TN_FEATURE_HOLDINGS. */
    tn_member_set witnesses; /* they hold no state; a member's role never changes (X9) */
    uint32_t placed;         /* the last version that has changed the members of a group */
    /* 1: a single member had accepted a loss (W3). From TN_FEATURE_TAGGED_IDS on. */
    uint32_t has_accepted_loss;
    uint32_t reserved;
};

/* Of all client URLs together, so that the longest roster fits a node file and a HELLO. */
#define TN_ROSTER_URLS_BYTES_MAX 1200U

/* One start of a member: which directory it has, and the restart word of that start. */
struct tn__member_start {
    uint64_t restart_word; /* 0: none is known */
    uint8_t disk_id[16];
};

/* A directory keeps the random halves of the restart words of its last starts, that of start n at
 * index n % TN_STARTS_KEPT. So a copy that was started more often than its original is noticed: at
 * some start the two have drawn different words. */
#define TN_STARTS_KEPT 64U

/* Are all fields in range, the ids in order or distinct, and the names distinct? */
bool tn__roster_valid(const struct tn__roster *roster);

/* The place of an id; -1: it is no member's. */
int32_t tn__roster_find(const struct tn__roster *roster, tn_node_id id);

/* The place of a name; -1: no member has it. A member that leaves may have the same name as the one
 * that replaces it. This function returns the one that stays. */
int32_t tn__roster_find_name(const struct tn__roster *roster, const char *name);

/* The places of names with commas between them. NULL and "" have none. Errors: TN_ERROR_NOT_FOUND
 * (no member has one of the names), TN_ERROR_INVALID (one is empty, or too long). */
int tn__roster_find_names(const struct tn__roster *roster, const char *names,
                          tn_member_set *places);

/* What the member in a place is. One that leaves keeps its part until it loses its vote. */
enum tn__member_part {
    TN_PART_NONE = 0, /* the place is free */
    TN_PART_FOLLOWER,
    TN_PART_LEARNER,
    TN_PART_READY,    /* a learner that has what the voters have (G3) */
    TN_PART_PROMOTED, /* a voter whose vote not every group has yet (G6) */
    TN_PART_VOTER,    /* also each member of a fixed roster */
};

enum tn__member_part tn__roster_part(const struct tn__roster *roster, uint32_t place);

/* Do two lists of addresses have one in common? */
bool tn__addresses_overlap(const char *a, const char *b);

/* Does a member that leaves have a successor of its name at its address? Then it will not be seen
 * again. */
bool tn__roster_is_replaced(const struct tn__roster *roster, uint32_t place);
/* The other members that have this member's name: its successor, or its predecessors. */
tn_member_set tn__roster_namesakes(const struct tn__roster *roster, uint32_t place);

/* The places that have members. */
tn_member_set tn__roster_members(const struct tn__roster *roster);

/* The places whose members vote. */
tn_member_set tn__roster_voters(const struct tn__roster *roster);

static inline bool tn__roster_is_witness(const struct tn__roster *roster, uint32_t place)
{
    return (roster->witnesses >> place & 1U) != 0;
}

static inline bool tn__roster_names_witness(const struct tn__roster *roster, tn_node_id id)
{
    int32_t place = tn__roster_find(roster, id);
    return place >= 0 && tn__roster_is_witness(roster, (uint32_t)place);
}

/* X2: does each majority of these voters have a member that is no witness? */
static inline bool tn__has_full_majorities(tn_member_set voters, tn_member_set witnesses)
{
    return 2 * __builtin_popcount(voters & witnesses) <= __builtin_popcount(voters);
}

/* The lowest feature level that has all of this roster. */
uint32_t tn__roster_level(const struct tn__roster *roster);

/* Set the client URL of a place. One that is no valid name, or has no room, becomes "". */
void tn__roster_set_url(struct tn__roster *roster, uint32_t place, const char *url);

/* The same names with the same ids? */
bool tn__roster_equal(const struct tn__roster *a, const struct tn__roster *b);

/* Append "a, b, c"; ids stand behind the names where they are not 1, 2, 3 ... Names that would take
 * the list beyond `bytes_most` are only counted. */
void tn__roster_add(struct tn__text *text, const struct tn__roster *roster, size_t bytes_most);

/* ---- Bytes -----------------------------------------------------------------------------------
 *
 *   offset  bytes  field (little-endian)
 *        0      2  places
 *        2      2  the highest id that was ever given
 *        4     24  version, voter version, founders, voters, followers, ready: 4 each
 *       28      4  leaving
 *       32      8  ceiling
 *       40     16  cluster id
 *       56      4  founded
 *       60         for each place: id 2; if it is not 0: since 4, disk id 16, then name and
 *       address,
 *                  each behind a number of 2 bytes with its length
 *
 * The second part follows, unless all of it is zero: held, wanted, pinned, 4 bytes each; for each
 * place the client URL, behind a number of 2 bytes with its length.
 *
 * The third part follows, unless all of it is zero: witnesses 2, accepted loss 2, placed 4. Then
 * the second part is there in any case.
 *
 * Each roster has one encoding. */

#define TN_ROSTER_THIRD_BYTES 8U
#define TN_ROSTER_BYTES_MAX                                                                        \
    (80U + TN_MEMBERS_MAX * (28U + TN_MEMBER_NAME_BYTES_MAX + TN_ADDRESS_BYTES_MAX) +              \
     TN_ROSTER_URLS_BYTES_MAX)

/* Write at most TN_ROSTER_BYTES_MAX; returns the length. Precondition: tn__roster_valid(). */
uint32_t tn__roster_write(uint8_t *bytes, const struct tn__roster *roster);

/* Read a roster from `count` bytes. Returns its length; 0: these bytes are no valid roster. */
uint32_t tn__roster_read(const uint8_t *bytes, size_t count, struct tn__roster *roster);

/* The same of each part, which other bytes may follow. Here a part may be all zero. A HELLO has
 * the parts apart. */
uint32_t tn__roster_write_first(uint8_t *bytes, const struct tn__roster *roster);
uint32_t tn__roster_write_second(uint8_t *bytes, const struct tn__roster *roster);
uint32_t tn__roster_write_third(uint8_t *bytes, const struct tn__roster *roster);
uint32_t tn__roster_read_first(const uint8_t *bytes, size_t count, struct tn__roster *roster);
uint32_t tn__roster_read_second(const uint8_t *bytes, size_t count, struct tn__roster *roster);
uint32_t tn__roster_read_third(const uint8_t *bytes, size_t count, struct tn__roster *roster);

/* Printable ASCII without blanks, from 1 byte to `bytes_max`, and terminated? What may be shown in
 * a terminal or a message as it came. */
bool tn__name_valid(const char *name, size_t bytes_max);

#endif
