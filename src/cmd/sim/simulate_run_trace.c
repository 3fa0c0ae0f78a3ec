/* The trace of `tenure-sim run`: one line for all that happens. */
#include <inttypes.h>
#include <stdio.h>

#include "cmd/sim/simulate_run.h"
#include "node/replica/members/obstacle_text.h"

#define TRACED_BYTES_MAX 48U /* of a message of etcd, or a command of the store */

static const char *const sight_names[TN_SIGHT_KINDS_END] = {
    [TN_SIGHT_ADMITTED] = "admitted",
    [TN_SIGHT_MEMBERS] = "members",
    [TN_SIGHT_ORDERED] = "ordered",
    [TN_SIGHT_PLACED] = "placed",
    [TN_SIGHT_GROUP_CHANGED] = "group changed",
    [TN_SIGHT_MEMBER_WAITS] = "waits",
    [TN_SIGHT_FOUNDED_ANEW] = "founded anew",
    [TN_SIGHT_FIRST_STATE] = "first state",
    [TN_SIGHT_LOCK_NOTE] = "note of locks",
    [TN_SIGHT_GROUP_WAITS] = "group waits",
    [TN_SIGHT_OBSTACLE] = "obstacle",
    [TN_SIGHT_DELETED] = "deleted",
    [TN_SIGHT_STARTED] = "started",
    [TN_SIGHT_NOT_STARTED] = "not started",
    [TN_SIGHT_RECOVERED] = "recovered",
    [TN_SIGHT_CRASHED] = "crashed",
    [TN_SIGHT_STOPS] = "stops",
    [TN_SIGHT_CLOSES] = "closes",
    [TN_SIGHT_HARMED] = "harmed",
    [TN_SIGHT_FAULT] = "fault",
    [TN_SIGHT_NEW_CLUSTER] = "new cluster",
    [TN_SIGHT_PAUSED] = "paused",
    [TN_SIGHT_RESUMED] = "resumed",
    [TN_SIGHT_EVENT] = "event",
    [TN_SIGHT_APPEND] = "append",
    [TN_SIGHT_DURABLE] = "durable",
    [TN_SIGHT_WRITE_FAILED] = "failed",
    [TN_SIGHT_SENT] = "sends",
    [TN_SIGHT_DELIVERED] = "delivered",
    [TN_SIGHT_REFUSED] = "refused",
    [TN_SIGHT_LOST] = "lost",
    [TN_SIGHT_COMMIT] = "commits",
    [TN_SIGHT_EXECUTED] = "executes",
    [TN_SIGHT_ENDED] = "ended",
    [TN_SIGHT_READ] = "read",
    [TN_SIGHT_NOTICE] = "notice",
    [TN_SIGHT_LEASE_EVENT] = "lease event",
    [TN_SIGHT_ITEM] = "sends",
    [TN_SIGHT_LEASE] = "lease",
    [TN_SIGHT_NODE_RECORD] = "node file",
    [TN_SIGHT_STORED] = "stores",
    [TN_SIGHT_ASKED] = "client sends",
    [TN_SIGHT_ANSWERED] = "client gets",
};
static const char *const item_names[TN_MESSAGE_KINDS_END] = {
    "-",      "PREPARE",  "PROMISE", "CLOSED",  "REJECTED",
    "ACCEPT", "ACCEPTED", "REFUSED", "RELEASE", "LEARN"};
static const char *const lease_names[] = {"",      "OPENED",   "RENEWED", "REOPENED",
                                          "LOST",  "RELEASED", "FAILED",  "LEARNED",
                                          "FREED", "INCIDENT", "VOTES"};
static const char *const lease_event_names[] = {
    "", "FRAME", "TIMER", "WRITTEN", "WRITE_FAILED", "REQUEST", "CONNECTED", "CRASHED"};
static const char *const message_names[TN_LOG_MESSAGE_KINDS_END] = {
    "-",           "PREPARE",   "PROMISE",     "ABORT",       "SUGGEST",       "ACCEPT",
    "ACCEPTED",    "HEARTBEAT", "HB_ANSWER",   "FETCH",       "FETCHED",       "FORWARD",
    "ASSIGNED",    "REFUSED",   "READ",        "READ_ANSWER", "RESOLVE",       "LEASE_ASK",
    "LEASE_GRANT", "LEASE_END", "LEASE_ENDED", "COPY",        "PIECE",         "STATUS_QUERY",
    "STATUS",      "RECALL",    "RECALLED",    "CLOSING",     "CLOSING_ANSWER"};
static const char *const event_names[] = {
    "",           "MESSAGE", "TIMER",  "WRITTEN", "WRITE_FAILED",  "PROPOSE",
    "CANCEL",     "READ",    "TENURE", "LEADER",  "CONNECTED",     "APPLIED",
    "STORE_FULL", "AWAITED", "RETAIN", "LET_GO",  "CHECKPOINT",    "MEMBER",
    "FOUND",      "CRASHED", "LEFT",   "RESOLVE", "PROPOSE_FIRST", "DISCARD"};
static const char *const record_names[] = {"", "PROMISE", "ACCEPT", "LEARN", "STATE"};
static const char *const notice_names[] = {
    "",     "STATE",       "ASSIGNED", "REFUSED",           "LOST",
    "READ", "READ_FAILED", "INCIDENT", "CHECKPOINT_NEEDED", "LEASES_ENDED"};

static void print_ballot(struct tn_log_ballot ballot)
{
    printf(" %" PRIu64 ".%" PRIu64 ".%u/%" PRIu64, ballot.token, ballot.attempt, ballot.node,
           ballot.restart_word >> 32);
}

static void print_message(const struct tn__sight *sight)
{
    const struct tn_log_message *message = sight->message;
    printf(" %s", message_names[message->kind]);
    print_ballot(message->ballot);
    printf(" slots %" PRIu64 "..%" PRIu64 " committed %" PRIu64 " accepted %" PRIu64 " id %" PRIu64
           " entries %u to %x",
           message->slot, message->slot_end, message->committed, message->accepted, message->id,
           message->entries_count, (unsigned)sight->word);
}

static void print_lease(const struct tn__sight *sight)
{
    const struct tn_message *item = sight->item;
    const struct tn_notice *notice = sight->lease;
    if (sight->lease_event != NULL) {
        printf(" %s", lease_event_names[sight->lease_event->kind]);
    }
    if (item != NULL) {
        printf(" %s %" PRIu64 ".%u to %x %.*s", item_names[item->kind], item->ballot.counter >> 16,
               tn_ballot_node(item->ballot), (unsigned)sight->word, item->name_bytes, item->name);
    }
    if (notice != NULL) {
        printf(" %s %.*s %" PRIu64 ".%u token %" PRIu64 " until %" PRIu64 " reason %u",
               lease_names[notice->kind], notice->name_bytes, notice->name,
               notice->ballot.counter >> 16, tn_ballot_node(notice->ballot), notice->token,
               notice->deadline, notice->reason);
    }
    if (sight->node_record != NULL) {
        printf(" %" PRIu64 " ceiling %" PRIu64, sight->node_record->write,
               sight->node_record->ceiling >> 16);
    }
}

static void print_service(const struct tn__sight *sight)
{
    static const char *const kinds[] = {"", "OPEN", "MESSAGE", "END", "GONE"};
    const struct tn__world_parcel *parcel = sight->parcel;
    struct tn__span bytes = parcel != NULL ? parcel->bytes : sight->stored->command;
    printf(" %" PRIu64, sight->word);
    if (parcel != NULL) {
        printf(" %s %s slot %" PRIu64 " %s", parcel->stream->options.method, kinds[parcel->kind],
               parcel->slot, parcel->text);
    } else {
        printf(" error %u ", sight->stored->result.at[0]);
    }
    for (size_t i = 0; i < bytes.count && i < TRACED_BYTES_MAX; i++) {
        printf("%02x", bytes.at[i]);
    }
}

static void print_change(const struct tn__sight *sight)
{
    static const char *const kinds[] = {
        [TN_ORDER_REMOVE] = "remove",
        [TN_ORDER_PROMOTE] = "promote",
        [TN_ORDER_MOVE] = "move",
        [TN_ORDER_ADD] = "add",
        [TN_ORDER_CANCEL] = "cancel",
        [TN_ORDER_READ] = "read",
        [TN_ORDER_FOUND_GROUP] = "found group",
        [TN_ORDER_CHANGE_GROUP] = "change group",
        [TN_ORDER_DISSOLVE_GROUP] = "dissolve group",
        [TN_ORDER_CANCEL_GROUP] = "cancel group",
        [TN_ORDER_REFOUND_GROUP] = "refound group",
    };
    const struct tn__members_order *order = sight->order;
    const struct tn__obstacle *obstacle = sight->obstacle;
    if (order != NULL) {
        printf(" %s %u", kinds[order->kind],
               tn__order_is_of_group(order) ? order->group : order->member);
    }
    if (order != NULL && order->kind == TN_ORDER_CHANGE_GROUP) {
        printf(" added %s removed %s", order->added, order->removed);
    }
    if (sight->kind == TN_SIGHT_ORDERED) {
        printf(" error %d", -(int)sight->word);
    } else if (sight->kind == TN_SIGHT_MEMBER_WAITS) {
        printf(" %" PRIu64, sight->word);
    }
    if (obstacle != NULL) {
        printf(" for %s member %u group %d", tn__obstacle_name(obstacle->kind), obstacle->member,
               (int)obstacle->group);
    }
}

static void print_roster(const struct tn__roster *roster)
{
    if (roster == NULL) {
        return;
    }
    printf(" version %u voters %x ready %x held %x wanted %x leaving %x", roster->version,
           roster->voters, roster->ready, roster->held, roster->wanted, roster->leaving);
    for (uint32_t i = 0; i < roster->count; i++) {
        printf(" %s:%u%s", roster->names[i], roster->ids[i],
               tn__roster_is_witness(roster, i) ? "w" : "");
    }
}

static void print_origins(const struct tn__world_origin *origins, uint32_t count)
{
    for (uint32_t g = 0; origins != NULL && g < count; g++) {
        printf("; key %u checkpoint %" PRIu64 " committed %" PRIu64 " covered %" PRIu64
               " index %" PRIu64,
               origins[g].key, origins[g].checkpoint, origins[g].committed, origins[g].covered,
               origins[g].printed);
    }
}

void tn__run_trace(void *context, const struct tn__sight *sight)
{
    (void)context;
    if (sight_names[sight->kind] == NULL ||
        (sight->obstacle != NULL && sight->obstacle->kind == TN_OBSTACLE_NONE)) {
        return;
    }
    printf("%14.9f %u.%u %s", (double)sight->real / 1e9, sight->process, sight->group,
           sight_names[sight->kind]);
    if (sight->kind == TN_SIGHT_EVENT) {
        printf(" %s", event_names[sight->word]);
        if (sight->event != NULL && sight->event->message != NULL) {
            printf(" %s from %u", message_names[sight->event->message->kind], sight->event->from);
            print_ballot(sight->event->message->ballot);
        } else if (sight->event != NULL) {
            printf(" %" PRIu64 " token %" PRIu64, sight->event->number, sight->event->token);
        }
    }
    print_lease(sight);
    if (sight->parcel != NULL || sight->stored != NULL) {
        print_service(sight);
    }
    if (sight->message != NULL) {
        print_message(sight);
    }
    if (sight->record != NULL) {
        printf(" %" PRIu64 " %s", sight->record->write, record_names[sight->record->kind]);
        print_ballot(sight->record->ballot);
        printf(" committed %" PRIu64, sight->record->committed);
    }
    if (sight->recovered != NULL) {
        print_ballot(sight->recovered->promise);
        printf(" committed %" PRIu64 " damaged %u upto %" PRIu64, sight->recovered->committed,
               sight->recovered->damaged, sight->recovered->damaged_upto);
    }
    if (sight->notice != NULL) {
        printf(" %s %" PRIu64 " x%u slot %" PRIu64 " reason %u", notice_names[sight->notice->kind],
               sight->notice->number, sight->notice->count, sight->notice->slot,
               sight->notice->reason);
    }
    print_roster(sight->roster);
    if (sight->placement != NULL) {
        const struct tn__placement *placement = sight->placement;
        printf(" version %u members %x voters %x leaving %x followed %u", placement->version,
               placement->members, placement->voters, placement->leaving, placement->is_followed);
    }
    print_change(sight);
    print_origins(sight->origins, sight->kind == TN_SIGHT_FIRST_STATE ? 1 : TN_WORLD_GROUPS_MAX);
    if (sight->outcome != NULL) {
        printf(" command %" PRIu64 " slot %" PRIu64 " error %d repeated %u", sight->word,
               sight->outcome->slot, sight->outcome->error, sight->outcome->repeated);
    }
    if (sight->frame != NULL) {
        printf(" %" PRIu64 " %u->%u %s", sight->frame->serial, sight->frame->from, sight->frame->to,
               (sight->frame->of_lease ? item_names : message_names)[sight->frame->kind]);
    }
    if (sight->entries_count > 0) {
        printf(" [%" PRIu64 "..%" PRIu64 "]", sight->entries[0].slot,
               sight->entries[sight->entries_count - 1].slot);
    }
    printf("%s%s\n", sight->text != NULL ? " " : "", sight->text != NULL ? sight->text : "");
}
