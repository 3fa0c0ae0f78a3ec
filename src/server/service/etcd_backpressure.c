/* See etcd_backpressure.h. */
#include "server/service/etcd_backpressure.h"

/* Does the client hold at least the fraction `part` / `whole` of its share of memory? */
static bool holds_part(const struct tn__etcd_client_load *load, uint64_t part, uint64_t whole)
{
    return (2 * whole - part) * load->held_blocks >= part * load->free_blocks;
}

bool tn__etcd_holds_much(const struct tn__etcd_client_load *load)
{
    return holds_part(load, 1, load->is_narrow ? 8 : 4);
}

bool tn__etcd_admits_long(const struct tn__etcd_client_load *load)
{
    return !load->has_commands || !holds_part(load, 1, 2);
}

enum tn__etcd_windows tn__etcd_windows(const struct tn__etcd_client_load *load,
                                       bool has_partial_message)
{
    if (!tn__etcd_holds_much(load) || (!load->has_commands && !has_partial_message)) {
        return TN_ETCD_WINDOWS_WIDE;
    }
    return has_partial_message && tn__etcd_admits_long(load) ? TN_ETCD_WINDOWS_OLDEST_WIDE
                                                             : TN_ETCD_WINDOWS_NARROW;
}

bool tn__etcd_reads_connection(const struct tn__etcd_client_load *load)
{
    return (!load->has_commands && !load->has_turns) || !holds_part(load, 2, 3);
}
