/* A query of the acceptors: see lease_query.h. */
#include "paxos/lease/lease_query.h"

#include "common/base/numbers.h"
#include "paxos/lease/lease_machine.h"
#include "paxos/lease/quorum.h"

struct tn__lease_query tn__lease_query_begin(const struct tn_lease *lease, uint32_t table,
                                             tn_member_set own, tn_time now)
{
    return (struct tn__lease_query){
        .begun_at = now,
        .lease_ns = tn__lease_table_at(lease, table)->options.proposer_ns,
        .drift_ppm = lease->drift_ppm,
        .version = lease->change.newest.version,
        .voters = lease->change.newest.voters,
        .own = own,
    };
}

struct tn__query_report tn__lease_query_report(const struct tn_lease *lease, uint32_t table,
                                               const char *name, uint32_t name_bytes, tn_time now)
{
    if (table >= lease->tables_count) {
        return (struct tn__query_report){0};
    }
    const struct tn__lease_table *names = tn__lease_table_at(lease, table);
    struct tn__query_report report = {
        .lease_ns = names->options.proposer_ns,
        .quiet_ns = names->options.acceptor_ns,
        .version = lease->voter.version,
        .is_waiting = now < names->restart_wait_end,
    };
    uint32_t slot = tn__lease_table_find(names, tn__lease_table_key(names, name, name_bytes));
    tn_time kept_until = names->dropped_until;
    if (slot != TN__SLOT_NONE) {
        const struct tn__lease_name *record = tn__lease_table_name(names, slot);
        kept_until = record->kept_until;
        report.has_lease = tn__lease_acceptor_is_live(&record->acceptor, now);
    }
    report.quiet_ns -= tn__smaller(report.quiet_ns, kept_until - tn__smaller(kept_until, now));
    return report;
}

enum tn__query_outcome tn__lease_query_take(struct tn__lease_query *query, tn_member_set from,
                                            const struct tn__query_report *report, tn_time now)
{
    bool is_first_round = !tn__quorum_reached(query->free, query->voters);
    /* The query's age on the fastest clock. */
    tn_time age = tn_lease_exclusion_ns(tn__smaller(now - query->begun_at, query->lease_ns),
                                        query->drift_ppm);
    if (report->has_lease) {
        return TN_QUERY_IN_USE;
    }
    if (report->version != query->version || age >= query->lease_ns) {
        return TN_QUERY_OPEN;
    }
    if (report->is_waiting) {
        query->waiting |= from;
        return TN_QUERY_OPEN;
    }
    if (report->lease_ns != query->lease_ns || (!is_first_round && report->quiet_ns <= age)) {
        return TN_QUERY_IN_USE;
    }
    if (!is_first_round) {
        query->confirmed |= from;
        return query->confirmed == query->free ? TN_QUERY_FREE : TN_QUERY_OPEN;
    }
    bool is_made_last = (query->free & ~query->own) == 0;
    query->free |= from;
    if (!tn__quorum_reached(query->free, query->voters)) {
        return TN_QUERY_OPEN;
    }
    query->confirmed = is_made_last ? from : 0;
    return query->confirmed == query->free ? TN_QUERY_FREE : TN_QUERY_CONFIRM;
}

bool tn__lease_query_is_restarting(const struct tn__lease_query *query)
{
    return !tn__quorum_reached(query->free, query->voters) &&
           tn__quorum_reached(query->free | query->waiting, query->voters);
}
