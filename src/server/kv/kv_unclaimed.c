/* See kv_unclaimed.h. */
#include "server/kv/kv_unclaimed.h"

#include "server/kv/kv_internal.h"

struct tn__kv_unclaimed {
    struct tn__kv_unclaimed *next;
    uint64_t client;
    uint64_t sequence;
    struct tn__kv_reading *reading;
};

void tn__kv_keep_unclaimed(struct tn__kv *kv, uint64_t client, uint64_t sequence,
                           struct tn__kv_reading *reading)
{
    const struct tn__memory *memory = kv->host.memory;
    struct tn__kv_unclaimed *kept = memory->allocate(memory->context, NULL, sizeof(*kept));
    kv->host.lock(kv->host.context);
    *kept = (struct tn__kv_unclaimed){kv->unclaimed, client, sequence, reading};
    kv->unclaimed = kept;
    kv->host.unlock(kv->host.context);
}

static struct tn__kv_reading *unlink_unclaimed(struct tn__kv *kv, struct tn__kv_unclaimed **link)
{
    struct tn__kv_unclaimed *kept = *link;
    struct tn__kv_reading *reading = kept->reading;
    *link = kept->next;
    (void)kv->host.memory->allocate(kv->host.memory->context, kept, 0);
    return reading;
}

struct tn__kv_reading *tn__kv_claim(struct tn__kv *kv, uint64_t client, uint64_t sequence)
{
    struct tn__kv_unclaimed **link = &kv->unclaimed;
    while (*link != NULL && ((*link)->client != client || (*link)->sequence != sequence)) {
        link = &(*link)->next;
    }
    return *link != NULL ? unlink_unclaimed(kv, link) : NULL;
}

void tn__kv_drop_unclaimed(struct tn__kv *kv,
                           bool (*is_awaited)(void *context, uint64_t client, uint64_t sequence),
                           void *context)
{
    for (struct tn__kv_unclaimed **link = &kv->unclaimed; *link != NULL;) {
        if (is_awaited != NULL && is_awaited(context, (*link)->client, (*link)->sequence)) {
            link = &(*link)->next;
        } else {
            tn__kv_reading_end(unlink_unclaimed(kv, link));
        }
    }
}
