/* Values as people write them in flags, files and environments: durations, numbers, addresses.
 *
 * Each function reads a text and fills the result. If the text is wrong, it returns false, and
 * `why` gets one sentence with the reason and the right form. The caller adds the name of the flag.
 */
#ifndef TN_FLAGS_FLAG_VALUES_H
#define TN_FLAGS_FLAG_VALUES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <tenure/lease.h>

/* A sentence about one wrong value. */
#define TN_FLAG_WHY_BYTES 256

#define TN_FLAG_HOST_BYTES (TN_ADDRESS_BYTES_MAX + 1)

struct tn__flag_address {
    char host[TN_FLAG_HOST_BYTES]; /* without brackets */
    uint16_t port;                 /* 0 where 0 is allowed: any free one; 0 for a unix socket */
};

/* "NAME=HOST:PORT", cut at the sign. */
struct tn__flag_peer {
    char name[TN_MEMBER_NAME_BYTES_MAX + 1]; /* "" for a member that etcd has never seen running */
    char address[TN_ADDRESS_BYTES_MAX + 1];  /* as written behind http:// or https://, checked */
};

/* One table of leases: "NAME=D_P[,D_A[,D_Q]]". */
struct tn__flag_table {
    char name[TN_MEMBER_NAME_BYTES_MAX + 1];
    struct tn_lease_table_options durations;
};

/* "250ms", "1s", "1.5s", "10m", "2h", "1h30m0s", "1d", "500us", "0"; result in nanoseconds. */
bool tn__flag_parse_duration(const char *text, tn_time *duration, char *why);

/* A decimal number from `least` to `most`. */
bool tn__flag_parse_number(const char *text, uint64_t least, uint64_t most, uint64_t *number,
                           char *why);

/* true, t, yes, on, 1; false, f, no, off, 0; in capitals too. */
bool tn__flag_parse_switch(const char *text, bool *on, char *why);

/* "HOST:PORT", "[IPV6]:PORT"; a port of 0 only if `any_port`. "unix://PATH" is the host
 * "localhost", and the caller gets the path from the text. */
bool tn__flag_parse_address(const char *text, bool any_port, struct tn__flag_address *address,
                            char *why);

/* The text behind "http://" or "https://", or all of it. */
const char *tn__flag_cut_scheme(const char *text);

bool tn__flag_parse_peer(const char *text, struct tn__flag_peer *peer, char *why);

bool tn__flag_parse_table(const char *text, struct tn__flag_table *table, char *why);

/* A name of a member or table: 1 to TN_MEMBER_NAME_BYTES_MAX letters, digits, . _ -. */
bool tn__flag_parse_word(const char *text, char *why);

/* The name of a lease: 1 to TN_NAME_BYTES_MAX bytes. */
bool tn__flag_parse_name(const char *text, char *why);

/* Write a duration as people do, "1.5s"; `size` of at least 24 always suffices. */
void tn__flag_print_duration(char *bytes, size_t size, tn_time duration);

#endif
