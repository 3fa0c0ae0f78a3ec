/* See watch_judge.h. */
#include "sim/check/watch_judge.h"

#include "common/base/span.h"

static bool is_same_change(const struct tn__etcd_event *one, const struct tn__etcd_event *other)
{
    return one->kv->mod_revision == other->kv->mod_revision &&
           tn__span_compare(one->kv->key, other->kv->key) == 0;
}

static bool is_same_pair(const struct tn__etcd_pair *one, const struct tn__etcd_pair *other)
{
    if (one == NULL || other == NULL) {
        return one == other;
    }
    return tn__span_compare(one->key, other->key) == 0 &&
           tn__span_compare(one->value, other->value) == 0 &&
           one->create_revision == other->create_revision &&
           one->mod_revision == other->mod_revision && one->version == other->version &&
           one->lease == other->lease;
}

/* The place of a change in a list, or `count`. */
static size_t find(const struct tn__etcd_event *events, size_t count,
                   const struct tn__etcd_event *event)
{
    size_t place = 0;
    while (place < count && !is_same_change(&events[place], event)) {
        place++;
    }
    return place;
}

/* Is the next change one of the same revision as the last one? */
static bool is_in_midst(const struct tn__watch_judge *judge)
{
    return judge->count > 0 && judge->count < judge->wanted_count &&
           judge->wanted[judge->count].kv->mod_revision ==
               judge->wanted[judge->count - 1].kv->mod_revision;
}

/* The change at `place` has come before the one that is due. `rest`: what the message has behind
 * it. */
static const char *judge_gap(const struct tn__watch_judge *judge, size_t place,
                             const struct tn__etcd_event *rest, size_t rest_count)
{
    const struct tn__etcd_event *due = &judge->wanted[judge->count];
    if (find(rest, rest_count, due) < rest_count) {
        return "ordered";
    }
    if (is_in_midst(judge) || due->kv->mod_revision == judge->wanted[place].kv->mod_revision) {
        return "atomic";
    }
    return judge->is_resumed ? "resumable" : "reliable";
}

static const char *take_event(struct tn__watch_judge *judge, const struct tn__etcd_event *event,
                              size_t rest_count)
{
    bool is_due =
        judge->count < judge->wanted_count && is_same_change(&judge->wanted[judge->count], event);
    size_t place = is_due ? judge->count : find(judge->wanted, judge->wanted_count, event);
    if (place == judge->wanted_count) {
        return "filters";
    }
    if (place < judge->count) {
        return "unique";
    }
    if (place > judge->count) {
        return judge_gap(judge, place, event + 1, rest_count);
    }
    const struct tn__etcd_event *due = &judge->wanted[judge->count++];
    judge->is_resumed = false;
    if (event->type != due->type || !is_same_pair(event->kv, due->kv)) {
        return "reliable";
    }
    return is_same_pair(event->prev_kv, due->prev_kv) ? NULL : "prev_kv";
}

const char *tn__watch_judge_take(struct tn__watch_judge *judge,
                                 const struct tn__etcd_watch_response *message)
{
    size_t events_count = message->events.count;
    const char *broken = NULL;
    for (size_t i = 0; i < events_count && broken == NULL; i++) {
        broken = take_event(judge, &message->events.at[i], events_count - i - 1);
    }
    if (broken != NULL) {
        return broken;
    }
    if (events_count > 0 && is_in_midst(judge)) {
        return "atomic";
    }
    bool is_early = judge->count < judge->wanted_count &&
                    judge->wanted[judge->count].kv->mod_revision <= message->header->revision;
    bool is_late = events_count > 0 && message->events.at[events_count - 1].kv->mod_revision >
                                           message->header->revision;
    return is_early || is_late ? "bookmarkable" : NULL;
}
