/* See takeover_rule.h. */
#include "server/takeover/takeover_rule.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/base/numbers.h"
#include "common/node_base/roster.h"

#define STATEMENT_NAME 48U
#define STATEMENT_RUNS (STATEMENT_NAME + TN_MEMBER_NAME_BYTES_MAX + 1U)

void tn__takeover_state_log(struct tn__takeover_statement *statement,
                            const struct tn__raft_log *log)
{
    statement->runs_count = (uint32_t)tn__smaller(log->runs_count, TN_TAKEOVER_RUNS_MAX);
    size_t first = log->runs_count - statement->runs_count;
    statement->snapshot = log->snapshot;
    statement->omitted = first > 0 ? log->runs[first - 1].last : 0;
    for (uint32_t i = 0; i < statement->runs_count; i++) {
        statement->runs[i] = log->runs[first + i];
    }
}

/* ---- The rule -------------------------------------------------------------------------------- */

static bool states_entry(const struct tn__takeover_statement *statement, uint64_t index,
                         uint64_t term)
{
    for (uint32_t i = 0; i < statement->runs_count; i++) {
        const struct tn__raft_run *run = &statement->runs[i];
        if (run->first <= index && index <= run->last) {
            return run->term == term;
        }
    }
    return false;
}

/* Whether a migration from etcd could lose an acknowledged write that is in the Raft log of voter
 * `own`, but in no database (X4). `top` is the highest index that any database has applied. A write
 * can have been acknowledged only if a majority of the logs have it. For each term, it is enough to
 * check the first entry above `top`, because a log with a later entry of that term also has this
 * first entry. */
static bool may_lose_write(const struct tn__takeover_statement *statements, uint32_t count,
                           const struct tn__takeover_statement *own, uint64_t top)
{
    for (uint32_t i = 0; i < own->runs_count; i++) {
        const struct tn__raft_run *run = &own->runs[i];
        if (run->is_harmless || run->last <= top) {
            continue;
        }
        uint32_t holders = 0;
        for (uint32_t j = 0; j < count; j++) {
            holders += states_entry(&statements[j], tn__larger(run->first, top + 1), run->term);
        }
        if (2 * holders > count) {
            return true;
        }
    }
    return own->omitted > top;
}

static bool has_own_name(const struct tn__takeover_statement *statements, uint32_t place)
{
    for (uint32_t i = 0; i < place; i++) {
        if (strcmp(statements[i].name, statements[place].name) == 0) {
            return false;
        }
    }
    return true;
}

bool tn__takeover_judge(const struct tn__takeover_statement *statements, uint32_t count,
                        uint32_t *source, struct tn__text *why)
{
    tn_assert(count > 0);
    *source = 0;
    /* X1: choose the first voter whose etcd database has applied the highest Raft index. */
    for (uint32_t i = 1; i < count; i++) {
        *source = statements[i].index > statements[*source].index ? i : *source;
    }
    const struct tn__takeover_statement *top = &statements[*source];
    for (uint32_t i = 0; i < count; i++) {
        const struct tn__takeover_statement *own = &statements[i];
        if (!has_own_name(statements, i)) {
            tn__text_add(why, "two members have the name %s: give each its own --name", own->name);
            return false;
        }
        if (own->index == top->index &&
            /* X2: databases at the same index must have the same keys */
            (own->revision != top->revision || own->keys_hash != top->keys_hash)) {
            tn__text_add(why,
                         "etcd's databases at %s (revision %llu) and %s (revision %llu) have the "
                         "same index, but different keys. Restore one snapshot at all members",
                         top->name, (unsigned long long)top->revision, own->name,
                         (unsigned long long)own->revision);
            return false;
        }
        /* If this voter's log records a snapshot above `top->index`, no database has applied the
         * snapshot's last writes, and the migration could lose them (X3). */
        if (own->snapshot > top->index || may_lose_write(statements, count, own, top->index)) {
            tn__text_add(why,
                         "etcd's log at %s may have acknowledged writes that no database file "
                         "has. " TN_TAKEOVER_ADVICE,
                         own->name);
            return false;
        }
    }
    return true;
}

bool tn__takeover_judge_alone(const char *name, const char *addresses,
                              const struct tn_node_options *options, const char *own_addresses,
                              struct tn__text *why)
{
    if ((options->members_count <= 1 && options->join_count == 0) ||
        strcmp(name, options->name) == 0 || tn__addresses_overlap(addresses, own_addresses)) {
        return true;
    }
    tn__text_add(why,
                 "its only voter, at %.100s, is not this member, %s, whose list has several "
                 "members. Each copy of this directory would be a cluster of its own. Move it "
                 "aside, and restore the snapshot at each member with its own --name and "
                 "--initial-advertise-peer-urls, and the whole --initial-cluster. To run this "
                 "member alone, list only it",
                 addresses, options->name);
    return false;
}

/* ---- Encoding -------------------------------------------------------------------------------- */

size_t tn__takeover_statement_write(const struct tn__takeover_statement *statement, uint8_t *bytes)
{
    tn__put_u64(bytes, statement->index);
    tn__put_u64(bytes + 8, statement->revision);
    tn__put_u64(bytes + 16, statement->keys_hash);
    tn__put_u64(bytes + 24, statement->state_hash);
    tn__put_u64(bytes + 32, statement->snapshot);
    tn__put_u64(bytes + 40, statement->omitted);
    memset(bytes + STATEMENT_NAME, 0, sizeof(statement->name));
    memcpy(bytes + STATEMENT_NAME, statement->name, strlen(statement->name));
    uint8_t *at = bytes + STATEMENT_RUNS;
    for (uint32_t i = 0; i < statement->runs_count; i++, at += TN_TAKEOVER_RUN_BYTES) {
        tn__put_u64(at, statement->runs[i].first);
        tn__put_u64(at + 8, statement->runs[i].last);
        tn__put_u64(at + 16, statement->runs[i].term);
        at[24] = statement->runs[i].is_harmless;
    }
    memcpy(at, statement->secret, sizeof(statement->secret));
    return (size_t)(at - bytes) + sizeof(statement->secret);
}

bool tn__takeover_statement_read(struct tn__span bytes, struct tn__takeover_statement *statement)
{
    size_t fixed = STATEMENT_RUNS + TN_TAKEOVER_SECRET_BYTES;
    if (bytes.count < fixed || bytes.count > TN_TAKEOVER_STATEMENT_BYTES_MAX ||
        (bytes.count - fixed) % TN_TAKEOVER_RUN_BYTES != 0 ||
        !tn__name_valid((const char *)bytes.at + STATEMENT_NAME, TN_MEMBER_NAME_BYTES_MAX)) {
        return false;
    }
    statement->index = tn__get_u64(bytes.at);
    statement->revision = tn__get_u64(bytes.at + 8);
    statement->keys_hash = tn__get_u64(bytes.at + 16);
    statement->state_hash = tn__get_u64(bytes.at + 24);
    statement->snapshot = tn__get_u64(bytes.at + 32);
    statement->omitted = tn__get_u64(bytes.at + 40);
    memcpy(statement->name, bytes.at + STATEMENT_NAME, sizeof(statement->name));
    statement->runs_count = (uint32_t)((bytes.count - fixed) / TN_TAKEOVER_RUN_BYTES);
    const uint8_t *at = bytes.at + STATEMENT_RUNS;
    for (uint32_t i = 0; i < statement->runs_count; i++, at += TN_TAKEOVER_RUN_BYTES) {
        statement->runs[i] = (struct tn__raft_run){.first = tn__get_u64(at),
                                                   .last = tn__get_u64(at + 8),
                                                   .term = tn__get_u64(at + 16),
                                                   .is_harmless = at[24] == 1};
    }
    memcpy(statement->secret, at, sizeof(statement->secret));
    return true;
}
