/* Reads the responses of LeaseLeases (all leases) and LeaseTimeToLive (the keys of one lease) from
 * the store in bounded parts (server/kv/kv_listing.h). etcd_long.h sends the parts. */
#include "server/service/etcd_long.h"

#include "server/kv/kv_listing.h"

struct list_answer {
    struct tn__etcd_long answer; /* must be the first field */
    struct tn__kv_listing *listing;
    /* The LeaseTimeToLive response, apart from its list of keys. If its `id` is 0, the call is
     * LeaseLeases instead, which lists all leases. */
    struct tn__etcd_lease_time_to_live_response lease;
    bool has_header; /* the first part of the response, which has the header, was produced */
    /* The part of the response that was read last: `leases` for LeaseLeases, `keys` for
     * LeaseTimeToLive. */
    struct tn__etcd_lease_leases_response leases;
    struct tn__etcd_lease_time_to_live_response keys;
};

static enum tn__etcd_error next_of_list(struct tn__etcd_call *call, size_t bytes_max)
{
    struct list_answer *list = call->detail;
    struct tn__etcd_long *answer = &list->answer;
    struct tn__etcd_header *header = list->has_header ? NULL : &answer->header;
    uint32_t looks_max = call->service->options.step_looks_max;
    struct tn__kv_listed part;
    if (tn__kv_listing_gather(list->listing, looks_max)) {
        return TN_ETCD_ERROR_NONE;
    }
    bool is_last = !tn__kv_listing_next(list->listing, looks_max, bytes_max, &answer->arena, &part);
    list->has_header = !is_last;
    answer->step.bytes = part.bytes;
    if (list->lease.id == 0) {
        list->leases =
            (struct tn__etcd_lease_leases_response){header, {part.leases.at, part.leases.count}};
        tn__etcd_long_give(answer, TN_ETCD_PART_LIST, &tn__etcd_lease_leases_response_type,
                           &list->leases, is_last);
    } else {
        list->keys =
            header != NULL ? list->lease : (struct tn__etcd_lease_time_to_live_response){0};
        list->keys.header = header;
        list->keys.keys.at = part.keys.at;
        list->keys.keys.count = part.keys.count;
        tn__etcd_long_give(answer, TN_ETCD_PART_LIST, &tn__etcd_lease_time_to_live_response_type,
                           &list->keys, is_last);
    }
    return TN_ETCD_ERROR_NONE;
}

static void end_list(struct tn__etcd_call *call)
{
    tn__kv_listing_free(((struct list_answer *)call->detail)->listing);
}

void tn__etcd_answer_list(struct tn__etcd_call *call,
                          const struct tn__etcd_lease_time_to_live_response *lease)
{
    static const struct tn__etcd_producer producer = {next_of_list, end_list};
    struct list_answer *list = tn__etcd_long_begin(call, &producer, sizeof(*list), false);
    if (list == NULL) {
        return;
    }
    list->lease = lease != NULL ? *lease : list->lease;
    list->listing = tn__kv_listing_begin(call->service->kv, list->lease.id);
    tn__etcd_header(call->service, &list->answer.header);
    tn__etcd_long_step(call);
}
