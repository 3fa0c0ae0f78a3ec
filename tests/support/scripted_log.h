/* A log machine whose steps do what a test has set, and a list of what the replica did with their
 * effects. It defines the symbols of the real machine, so that one is not linked. Include it in one
 * file of a program, after cmocka.h. */
#ifndef TN_TESTS_SCRIPTED_LOG_H
#define TN_TESTS_SCRIPTED_LOG_H

#include <string.h>

#include "common/node_base/sizes.h"
#include "paxos/log/log_enlarge.h"
#include "paxos/log/log_leave.h"
#include "paxos/log/log_members.h"
#include "paxos/log/log_prefetch.h"
#include "paxos/log/log_round_trips.h"
#include "paxos/log/log_share.h"
#include "node/replica/replica.h"

#define SELF 1U
#define SELF_BIT (1U << SELF)
#define OTHERS 5U
#define SEEN_MAX 8192U
#define HANDLES_MAX 64U

typedef void reaction(struct tn_log *log, const struct tn_log_event *event,
                      struct tn_log_effects *effects);

struct tn_log {
    uint32_t id;
    tn_time deadline;
    uint64_t writes;
    uint32_t steps;
    uint64_t written; /* of the last WRITTEN */
    bool failed;
    uint32_t fetched; /* stages since its last step: 1 the state, 2 then the rings */
    uint32_t fetched_before_step;
    reaction *react;
};

static struct tn_log logs[TN_GROUPS_MAX];

struct seen {
    char what; /* (a)ppend, (s)end, (c)ommit, (n)otice, (l)oad, (m)essage to itself, (t)imer */
    uint32_t group;
    uint64_t number; /* id of a message, write of a record, slot of a commit */
    uint32_t count;
};

static struct seen seen[SEEN_MAX];
static uint32_t seen_count;

/* Payloads by number, from 1 on. The test has one reference to each, all else is held. */
static uint64_t handles[HANDLES_MAX];
static struct tn__block held;

static uint32_t references(uint32_t payload)
{
    return tn__block_of(handles[payload])->held;
}

static void refer(uint32_t payload, uint32_t count)
{
    tn__block_hold(&held, tn__block_of(handles[payload]), count);
}

static void see(char what, uint32_t group, uint64_t number, uint32_t count)
{
    assert_true(seen_count < SEEN_MAX);
    seen[seen_count++] = (struct seen){what, group, number, count};
}

static void expect_seen(uint32_t at, char what, uint32_t group, uint64_t number)
{
    assert_true(at < seen_count);
    assert_int_equal(seen[at].what, what);
    assert_int_equal(seen[at].group, group);
    assert_int_equal(seen[at].number, number);
}

void tn_log_step(struct tn_log *log, const struct tn_log_event *event,
                 struct tn_log_effects *effects)
{
    memset(effects, 0, offsetof(struct tn_log_effects, records));
    log->steps++;
    log->fetched_before_step = log->fetched;
    log->fetched = 0;
    if (event->kind == TN_LOG_EVENT_WRITTEN) {
        assert_true(event->number > log->written);
        log->written = event->number;
    }
    log->failed = log->failed || event->kind == TN_LOG_EVENT_WRITE_FAILED;
    if (event->kind == TN_LOG_EVENT_TIMER) {
        see('t', log->id, event->now, 0);
    }
    if (event->kind == TN_LOG_EVENT_MESSAGE && event->message->from == SELF) {
        see('m', log->id, event->message->id, event->message->entries_count);
        assert_int_equal(event->restart_word, 77);
        assert_true(log->written >= event->message->after);
        for (uint32_t i = 0; i < event->message->entries_count; i++) {
            assert_int_equal(event->entries[event->message->entries_first + i].slot,
                             event->message->id + i);
        }
    }
    if (log->react != NULL) {
        log->react(log, event, effects);
    }
    /* A reference that came with the event is given back at once, or nothing is ever freed here. */
    for (uint32_t i = 0; i < event->entries_count; i++) {
        effects->forgets[effects->forgets_count++] = event->entries[i].value.handle;
    }
}

tn_time tn_log_deadline(const struct tn_log *log)
{
    return log->deadline;
}

void tn__own_log_status(const struct tn_log *log, tn_time now, struct tn_log_status *status)
{
    (void)log;
    (void)now;
    *status = (struct tn_log_status){0};
}

void tn__log_set_share(struct tn_log *log, uint64_t bytes)
{
    (void)log;
    (void)bytes;
}

uint64_t tn__log_kept_bytes(const struct tn_log *log)
{
    (void)log;
    return 0;
}

size_t tn__log_enlarged_size(const struct tn_log *log)
{
    (void)log;
    return 0;
}

void tn__log_prefetch_state(const struct tn_log *log)
{
    logs[log->id].fetched = 1;
}

void tn__log_prefetch_rings(const struct tn_log *log, enum tn_log_event_kind kind)
{
    (void)kind;
    logs[log->id].fetched += log->fetched == 1;
}

uint32_t tn__log_prefetch_handles(const struct tn_log *log, uint64_t found[TN__LOG_PREFETCH_SLOTS])
{
    (void)log;
    (void)found;
    return 0;
}

/* Of paxos/log/log_round_trips.c. The real functions would write beyond this machine. */
void tn__log_follow_round_trips(struct tn_log *log, const struct tn__round_trips *trips)
{
    (void)log;
    (void)trips;
}

void tn__log_use_recalls(struct tn_log *log)
{
    (void)log;
}

bool tn__log_set_roster_version(struct tn_log *log, uint32_t version)
{
    (void)log;
    (void)version;
    return false;
}

void tn__log_follow_pressure(struct tn_log *log, const enum tn__log_pressure *pressure)
{
    (void)log;
    (void)pressure;
}

void tn__log_resume(struct tn_log *log)
{
    (void)log;
}

void tn__log_follow_bulk_pings(struct tn_log *log, struct tn__bulk_pings *pings)
{
    (void)log;
    (void)pings;
}

tn_time tn__log_round_trip_ns(const struct tn_log *log, tn_member_set members)
{
    (void)log;
    (void)members;
    return 0;
}

tn_time tn__log_answer_ns(const struct tn_log *log, tn_member_set members, tn_time least_ns)
{
    return least_ns + tn__log_round_trip_ns(log, members);
}

tn_time tn__log_doubled_answer_ns(const struct tn_log *log, tn_member_set members, tn_time least_ns,
                                  uint32_t doublings)
{
    return tn__log_answer_ns(log, members, least_ns) << doublings;
}

tn_time tn__log_distance_ns(const struct tn_log *log, uint32_t member)
{
    fail();
    return log == NULL && member == 0;
}

tn_time tn__log_heartbeat_ns(const struct tn_log *log)
{
    fail();
    return log == NULL;
}

/* Of recovery, which belongs to the same archive as the replica. */
bool tn_log_restore(struct tn_log *log, const struct tn_log_entry *entry, uint64_t *forgotten)
{
    fail();
    return log == NULL && entry == NULL && forgotten == NULL;
}

/* Of changes of members, which no script makes. */
void tn_log_configurations(const struct tn_log *log, struct tn_log_configurations *configurations)
{
    fail_msg("%p %p", (const void *)log, (void *)configurations);
}

uint64_t tn_log_passed(const struct tn_log *log)
{
    fail();
    return log == NULL;
}

void tn_log_forwarded(const struct tn_log *log, struct tn_log_forwarded forwarded[TN_LOG_NODES_MAX])
{
    fail_msg("%p %p", (const void *)log, (void *)forwarded);
}

/* Of paxos/log/log_sized.c, which has tn_log_status() too. */
void tn__own_log_counters(const struct tn_log *log, struct tn_log_counters *counters)
{
    fail_msg("%p %p", (const void *)log, (void *)counters);
}

size_t tn__own_log_size(const struct tn_log_options *options)
{
    fail();
    return options == NULL;
}

struct tn_log *tn__own_log_init(void *memory, const struct tn_log_options *options,
                                const struct tn_log_recovered *recovered, tn_time now)
{
    fail();
    return options == NULL && recovered == NULL && now == 0 ? memory : NULL;
}

#endif
