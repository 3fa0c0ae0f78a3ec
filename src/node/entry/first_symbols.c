/* Exports the public headers' inline functions as symbols, because programs compiled against
 * version 0.1.0 link to them. TN_FIRST_SYMBOLS makes tenure/sizes.h define the symbols here. Each
 * calls the function of the same name plus `_sized`, with the struct sizes of version 0.1.0. */
#define TN_FIRST_SYMBOLS
#include <tenure/tenure.h>

const char *tn_version(void)
{
    return "0.1.0";
}

/* A public struct can grow only if programs tell the library the size that they were compiled with.
 * Programs do not do that for the structs below, so these must never grow. Examples are the
 * messages and events of the lease and log protocols, and structs nested in a callback's
 * argument. */
#define FROZEN(name, bytes)                                                                        \
    _Static_assert(sizeof(void *) != 8 || sizeof(struct name) == (bytes), #name " can't grow")

FROZEN(tn_size, 8);
FROZEN(tn_ballot, 16);
FROZEN(tn_message, 160);
FROZEN(tn_record, 96);
FROZEN(tn_notice, 120);
FROZEN(tn_request, 144);
FROZEN(tn_event, 72);
FROZEN(tn_effects, 146000);
FROZEN(tn_log_ballot, 32);
FROZEN(tn_log_value, 40);
FROZEN(tn_log_entry, 80);
FROZEN(tn_log_configuration, 32);
FROZEN(tn_log_configurations, 264);
FROZEN(tn_log_message, 168);
FROZEN(tn_log_record, 80);
FROZEN(tn_log_notice, 56);
FROZEN(tn_log_load, 24);
FROZEN(tn_log_event, 88);
FROZEN(tn_log_effects, 378552);
FROZEN(tn_log_forwarded, 24);
FROZEN(tn_log_recovered, 1096);
FROZEN(tn_log_reads, 24);
FROZEN(tn_member, 334);
FROZEN(tn_group_members, 5040);
FROZEN(tn_latency, 32);
FROZEN(tn_leader, 80);
FROZEN(tn_propose_value, 16);
