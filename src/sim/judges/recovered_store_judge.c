/* See recovered_store_judge.h. */
#include "sim/judges/recovered_store_judge.h"

#include <stdlib.h>

#include "base/assert.h"
#include "sim/judges/service_judge_internal.h"

struct tn__recovered_store_judge {
    struct tn__world *world;
    struct tn__service_judge *former;
    uint32_t survivor;
    int64_t kept;          /* the revision of the survivor's complete slots */
    int64_t lost;          /* the highest revision of the lost cluster */
    bool has_raised;       /* the survivor has raised its revision */
    uint64_t first_stream; /* the number of the first call to the new cluster */
};

static struct tn__kv_status status_of(const struct tn__world *world, uint32_t process)
{
    struct tn__kv_status status;
    tn__kv_status(tn__world_service(world, process)->kv, &status);
    return status;
}

static struct tn__etcd_range_response read_all(struct tn__world *world, uint32_t process)
{
    static const uint8_t zero;
    const struct tn__etcd_range_request all = {.key = {&zero, 1}, .range_end = {&zero, 1}};
    struct tn__etcd_range_response found = {0};
    struct tn__kv_scan *scan;
    tn_assert(tn__kv_scan_begin(tn__world_service(world, process)->kv, &all, &scan) ==
              TN_ETCD_ERROR_NONE);
    tn_assert(!tn__kv_scan_next(scan, UINT32_MAX, SIZE_MAX, &world->parcels, &found));
    /* The pairs point into the store, and stay valid until it executes a command. */
    tn__kv_scan_free(scan);
    return found;
}

/* The survivor has just raised its revision. It may have executed slots beyond its
 * complete ones before that. Those may have changed or deleted any key. */
static void judge_keys(struct tn__recovered_store_judge *judge)
{
    const struct tn__etcd_range_response found = read_all(judge->world, judge->survivor);
    int64_t revision = status_of(judge->world, judge->survivor).revision - TN_KV_RAISED;
    bool are_kept = revision >= judge->kept;
    for (size_t i = 0; i < found.kvs.count && are_kept; i++) {
        const struct tn__etcd_pair *pair = &found.kvs.at[i];
        const struct tn__etcd_pair *due = tn__judged_pair(judge->former, judge->kept, pair->key);
        are_kept =
            pair->mod_revision > judge->kept ||
            (due != NULL && tn__judged_are_equal(judge->former, &tn__etcd_pair_type, pair, due));
    }
    if (!are_kept || (revision == judge->kept &&
                      found.kvs.count != judge->former->model.history[judge->kept].count)) {
        tn__world_object(judge->world, judge->survivor, "G4.keys",
                         "the store lacks keys of revision %" PRId64, judge->kept);
    }
}

static void see_stored(struct tn__recovered_store_judge *judge, const struct tn__sight *sight)
{
    if (sight->process == judge->survivor && !judge->has_raised &&
        sight->stored->command.at[0] == TN_KV_RAISE) {
        judge->has_raised = true;
        judge_keys(judge);
    }
}

/* The lowest revision that a response shows as new. */
static int64_t find_lowest_revision(const struct tn__world_parcel *parcel)
{
    const struct tn__etcd_watch_response *changes = parcel->message;
    const struct tn__etcd_header *header = tn__judged_header(parcel);
    if (parcel->type == &tn__etcd_watch_response_type && changes->events.count > 0) {
        return changes->events.at[0].kv->mod_revision;
    }
    return header != NULL && header->revision != 0 ? header->revision : INT64_MAX;
}

static void see_answered(struct tn__recovered_store_judge *judge, const struct tn__sight *sight)
{
    const struct tn__world_parcel *parcel = sight->parcel;
    const struct tn__world_stream *stream = parcel->stream;
    if (stream->number < judge->first_stream || parcel->kind != TN_PARCEL_MESSAGE ||
        (stream->route->traits & TN_ETCD_NEEDS_STORE) == 0 ||
        parcel->type == &tn__etcd_range_stream_response_type) {
        return;
    }
    if (find_lowest_revision(parcel) <= judge->lost) {
        tn__world_object(judge->world, sight->process, "G4.revision",
                         "%s shows revision %" PRId64 ", and the lost cluster had %" PRId64,
                         stream->options.method, find_lowest_revision(parcel), judge->lost);
    } else if (tn__world_service(judge->world, sight->process) != NULL &&
               status_of(judge->world, sight->process).compacted <= judge->lost) {
        tn__world_object(judge->world, sight->process, "G4.history",
                         "it serves clients, and has revisions of the lost cluster");
    }
}

static void see_recovered_store(void *context, const struct tn__sight *sight)
{
    if (sight->kind == TN_SIGHT_STORED) {
        see_stored(context, sight);
    } else if (sight->kind == TN_SIGHT_ANSWERED) {
        see_answered(context, sight);
    }
}

void tn__recovered_store_judge_end(struct tn__recovered_store_judge *judge)
{
    struct tn__world *world = judge->world;
    const struct tn__etcd_range_response due = read_all(world, judge->survivor);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (tn__world_service(world, i) == NULL) {
            continue;
        }
        const struct tn__etcd_range_response found = read_all(world, i);
        if (!tn__judged_are_equal(judge->former, &tn__etcd_range_response_type, &found, &due) ||
            status_of(world, i).leases_count != status_of(world, judge->survivor).leases_count) {
            tn__world_object(world, i, "G4.equal", "its store differs from that of the survivor");
        }
    }
}

struct tn__recovered_store_judge *tn__recovered_store_judge_new(struct tn__service_judge *former,
                                                                uint32_t survivor, uint64_t slot)
{
    struct tn__recovered_store_judge *judge = malloc(sizeof(*judge));
    tn_assert(judge != NULL);
    *judge = (struct tn__recovered_store_judge){
        .world = former->world,
        .former = former,
        .survivor = survivor,
        .kept = former->states[tn__judged_state_at(former, slot)].revision,
        .lost = former->model.revision,
        .first_stream = former->world->streams_count};
    former->has_ended = true;
    tn__world_end_observing(judge->world, former);
    tn__world_observe(judge->world, see_recovered_store, judge);
    return judge;
}
