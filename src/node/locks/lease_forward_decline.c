/* See lease_forward_decline.h. */
#include "node/locks/lease_forward_decline.h"

#include "paxos/lease/lease_query.h"

struct tn__forward_reply tn__forward_query_reply(const struct tn_lease *leases,
                                                 const struct tn__forward_request *request,
                                                 bool has_store, tn_time now)
{
    const struct tn__query_report report = tn__lease_query_report(
        leases, request->table, (const char *)request->name.at, (uint32_t)request->name.count, now);
    return (struct tn__forward_reply){
        .operation = TN_FORWARD_QUERY,
        .verdict = report.is_waiting ? TN__CLIENT_NO_QUORUM : TN__CLIENT_OK,
        .is_owner = has_store,
        .is_held = report.has_lease,
        .number = request->number,
        .sent = request->sent,
        .ttl_ns = report.lease_ns,
        .held_ns = report.quiet_ns,
        .version = report.version,
    };
}

struct tn__span tn__forward_decline(uint8_t bytes[TN_FORWARD_NOTE_BYTES_MAX], struct tn__span note,
                                    const struct tn_lease *leases, bool has_store, tn_time now)
{
    struct tn__forward_request request;
    if (!tn__forward_request_read(note, &request) || request.operation == TN_FORWARD_GONE ||
        request.operation == TN_FORWARD_STOPPED) {
        return (struct tn__span){0};
    }
    if (request.operation == TN_FORWARD_STALL && has_store) {
        /* This is a witness, and it can't ask the members that it reaches. */
        return (struct tn__span){0};
    }
    if (request.operation == TN_FORWARD_QUERY && leases != NULL) {
        const struct tn__forward_reply report =
            tn__forward_query_reply(leases, &request, has_store, now);
        return tn__forward_reply_write(bytes, &report);
    }
    bool is_query = request.operation == TN_FORWARD_WHO || request.operation == TN_FORWARD_LEADER;
    const struct tn__forward_reply reply = {.operation = request.operation,
                                            .verdict = is_query ? TN__CLIENT_NO_PORT
                                                                : TN__CLIENT_NO_HOLDING,
                                            .number = request.number,
                                            .sent = request.sent};
    return tn__forward_reply_write(bytes, &reply);
}
