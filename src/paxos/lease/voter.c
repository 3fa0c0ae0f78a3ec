/* The rules of one node that votes; the header has the theory. */
#include "paxos/lease/voter.h"

#include "common/base/assert.h"
#include "paxos/lease/quorum.h"

bool tn__voter_answers(const struct tn__voter *voter, uint32_t version)
{
    return version == voter->version; /* J2: exactly its own */
}

bool tn__voter_execute(struct tn__voter *voter, const struct tn__voters *record, uint32_t self,
                       uint64_t stride, uint64_t write, uint64_t *ceiling)
{
    tn_assert(record->version >= 1 && write >= voter->write);
    if ((record->voters & tn__member_bit(self)) == 0) {
        return false; /* J10: a removed voter keeps its version, and writes nothing */
    }
    if (record->version <= voter->moving) {
        return false; /* J4: such as a record that is executed again after a restart */
    }
    voter->moving = record->version;
    voter->write = write;
    /* J4: every member raises its ceiling. The stride spares the first attempts a write. */
    *ceiling = record->ceiling < UINT64_MAX - stride ? record->ceiling + stride : UINT64_MAX;
    return true;
}

uint32_t tn__voter_names(const struct tn__voter *voter)
{
    return voter->moving; /* J4: a later write must not take the version back */
}

bool tn__voter_written(struct tn__voter *voter, uint64_t write)
{
    if (voter->write == 0 || write < voter->write) {
        return false;
    }
    tn_assert(voter->moving > voter->version);
    voter->version = voter->moving; /* J4: durable, so it never answers for an older one again */
    voter->write = 0;
    return true;
}

void tn__voter_failed(struct tn__voter *voter, uint64_t write)
{
    if (voter->write != 0 && write >= voter->write) {
        voter->write = write + 1; /* J4: each later write names the version as well */
    }
}

struct tn__voter_report tn__voter_report(const struct tn__voter *voter,
                                         const struct tn__ceiling *ceiling)
{
    /* J5: the version is durable, and the ceiling is the highest that was ever asked for. */
    return (struct tn__voter_report){.ceiling = ceiling->pending, .version = voter->version};
}

uint64_t tn__voters_exceed(const struct tn__voters *record, uint64_t seen)
{
    return record->ceiling > seen ? record->ceiling : seen; /* J3 */
}

void tn__voter_check(const struct tn__voter *voter)
{
    tn_assert(voter->moving >= voter->version);                          /* 1 */
    tn_assert((voter->write != 0) == (voter->moving != voter->version)); /* 2 */
}
