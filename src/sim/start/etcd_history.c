/* See etcd_history.h. */
#include "sim/start/etcd_history.h"

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "common/base/random.h"

#define TERM_ENTRIES_MAX 6U

/* The simulated Raft logs reserve space for this many calls of tn__history_settle(), each of which
 * appends two entries. */
#define SETTLINGS_MAX 32U

static uint32_t draw_between(uint64_t *random, uint32_t least, uint32_t most)
{
    bool is_most = tn__random_below(random, 2) == 0;
    return is_most ? most : least + (uint32_t)tn__random_below(random, most - least + 1);
}

static void append(struct tn__etcd_history *history, struct tn__history_log *log, bool is_write)
{
    tn_assert(log->last < TN_HISTORY_ENTRIES_MAX);
    log->last++;
    log->entries[log->last].term = history->term;
    log->entries[log->last].write = is_write ? ++history->writes_count : 0;
}

/* Elect the running voter with the most up-to-date log, and start its term. Returns its log. */
static struct tn__history_log *elect(struct tn__etcd_history *history, tn_member_set running)
{
    struct tn__history_log *best = &history->voters[__builtin_ctz(running)].log;
    for (; running != 0; running &= running - 1) {
        struct tn__history_log *log = &history->voters[__builtin_ctz(running)].log;
        uint32_t term = log->entries[log->last].term;
        uint32_t best_term = best->entries[best->last].term;
        best = term > best_term || (term == best_term && log->last > best->last) ? log : best;
    }
    history->term++;
    append(history, best, false);
    return best;
}

static void replicate(const struct tn__history_log *leader, uint32_t last,
                      struct tn__history_log *log)
{
    for (uint32_t i = 1; i <= last; i++) {
        if (i > log->last || log->entries[i].term != leader->entries[i].term) {
            log->entries[i] = leader->entries[i];
            log->last = i;
        }
    }
}

void tn__history_run(struct tn__etcd_history *history, tn_member_set running, uint64_t *random)
{
    uint32_t room = TN_HISTORY_ENTRIES_MAX - 2 * SETTLINGS_MAX;
    if (2 * (uint32_t)__builtin_popcount(running) <= history->count ||
        (history->term + 1) * TERM_ENTRIES_MAX > room) {
        return;
    }
    struct tn__history_log *leader = elect(history, running);
    for (uint64_t left = tn__random_below(random, TERM_ENTRIES_MAX); left > 0; left--) {
        append(history, leader, tn__random_below(random, 3) != 0);
    }
    uint32_t matched[TN_HISTORY_VOTERS_MAX] = {0};
    for (tn_member_set left = running; left != 0; left &= left - 1) {
        uint32_t i = (uint32_t)__builtin_ctz(left);
        struct tn__history_log *log = &history->voters[i].log;
        matched[i] = log == leader ? leader->last : draw_between(random, 0, leader->last);
        replicate(leader, matched[i], log);
    }
    for (uint32_t index = history->committed.last + 1; index <= leader->last; index++) {
        uint32_t holders = 0;
        for (uint32_t i = 0; i < history->count; i++) {
            holders += matched[i] >= index;
        }
        if (2 * holders > history->count && leader->entries[index].term == history->term) {
            replicate(leader, index, &history->committed);
        }
    }
    for (uint32_t i = 0; i < history->count; i++) {
        struct tn__history_voter *voter = &history->voters[i];
        uint32_t known = (uint32_t)tn__smaller(matched[i], history->committed.last);
        if (known > voter->index) {
            voter->index = draw_between(random, voter->index, known);
            voter->is_compacting = tn__random_below(random, 6) == 0;
        }
        if (known > voter->snapshot && tn__random_below(random, 6) == 0) {
            voter->snapshot = known;
        }
    }
}

void tn__history_settle(struct tn__etcd_history *history)
{
    struct tn__history_log *leader = elect(history, (1U << history->count) - 1);
    append(history, leader, true);
    history->committed = *leader;
    for (uint32_t i = 0; i < history->count; i++) {
        history->voters[i] =
            (struct tn__history_voter){.log = history->committed, .index = history->committed.last};
    }
}

static uint64_t hash_of(const struct tn__history_log *log, uint32_t last, uint64_t *revision)
{
    uint64_t hash = 0;
    *revision = 1;
    for (uint32_t i = 1; i <= last; i++) {
        if (log->entries[i].write != 0) {
            uint64_t state = hash + log->entries[i].write;
            hash = tn__random_next(&state);
            *revision += 1;
        }
    }
    return hash;
}

void tn__history_state(const struct tn__etcd_history *history, uint32_t voter,
                       struct tn__takeover_statement *statement)
{
    const struct tn__history_voter *files = &history->voters[voter];
    struct tn__raft_run runs[TN_HISTORY_ENTRIES_MAX];
    struct tn__raft_log log = {.snapshot = files->snapshot, .runs = runs};
    for (uint64_t i = tn__larger(files->index, files->snapshot) + 1; i <= files->log.last; i++) {
        const struct tn__raft_run run = {i, i, files->log.entries[i].term,
                                         files->log.entries[i].write == 0};
        struct tn__raft_run *last = log.runs_count > 0 ? &runs[log.runs_count - 1] : NULL;
        if (last != NULL && last->term == run.term && last->is_harmless == run.is_harmless) {
            last->last = i;
        } else {
            runs[log.runs_count++] = run;
        }
    }
    tn__takeover_state_log(statement, &log);
    statement->index = files->index;
    statement->keys_hash =
        hash_of(&files->log, files->index, &statement->revision) + files->restored;
    statement->state_hash = statement->keys_hash * 2 + files->is_compacting;
}

uint64_t tn__history_keys(const struct tn__etcd_history *history)
{
    uint64_t revision;
    return hash_of(&history->committed, history->committed.last, &revision);
}
