/* How long an acceptor must not vote after a restart: see restart_wait.h. */
#include "paxos/lease/restart_wait.h"

#include "common/base/assert.h"
#include "common/base/numbers.h"

static void keep_wait(struct tn__restart_wait *wait, tn_time needed, tn_time now)
{
    if (needed > wait->named) {
        wait->named = needed;
        wait->write = 0;
    }
    wait->until =
        tn__larger(wait->until, needed < TN_TIME_NEVER - now ? now + needed : TN_TIME_NEVER);
}

void tn__restart_wait_init(struct tn__restart_wait *wait, tn_time former, tn_time least,
                           tn_time now)
{
    *wait = (struct tn__restart_wait){.least = least, .durable = former};
    keep_wait(wait, tn__larger(former, least), now);
}

void tn__restart_wait_need(struct tn__restart_wait *wait, tn_time least, tn_time now)
{
    keep_wait(wait, tn__larger(wait->least, least), now);
    wait->least = least;
}

bool tn__restart_wait_covers(struct tn__restart_wait *wait, tn_time needed, tn_time now)
{
    if (needed > wait->least) {
        keep_wait(wait, needed, now);
    }
    return needed <= wait->durable;
}

tn_time tn__restart_wait_falls_at(const struct tn__restart_wait *wait)
{
    return wait->named > wait->least ? wait->until : TN_TIME_NEVER;
}

bool tn__restart_wait_fall(struct tn__restart_wait *wait, tn_time now)
{
    if (wait->named == wait->least || now < wait->until) {
        return false;
    }
    wait->named = wait->least;
    /* `durable` is the shortest wait that a restart could read from disk. The caller is about to
     * write the shorter wait `least` to disk, so lower `durable` before that write starts. */
    wait->durable = tn__smaller(wait->durable, wait->least);
    return true;
}

tn_time tn__restart_wait_record(struct tn__restart_wait *wait, uint64_t write)
{
    tn_assert(write > wait->write);
    wait->write = wait->write != 0 ? wait->write : write;
    return wait->named;
}

void tn__restart_wait_written(struct tn__restart_wait *wait, uint64_t write)
{
    if (wait->write != 0 && write >= wait->write) {
        wait->durable = wait->named;
    }
}

void tn__restart_wait_failed(struct tn__restart_wait *wait, uint64_t write)
{
    if (write >= wait->write) {
        wait->write = 0;
    }
}

void tn__restart_wait_check(const struct tn__restart_wait *wait)
{
    /* Each field is a time for which this node must not vote after a restart. `named` is the value
     * for the next disk write. It is never below the minimum (`least`), nor below the value that is
     * already safely on disk (`durable`). This is invariant 1 of restart_wait.h. */
    tn_assert(wait->least <= wait->named && wait->durable <= wait->named);
}
