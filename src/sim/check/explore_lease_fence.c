/* The node file of an acceptor: the ceiling, and its gate before each answer (F1, F4); the version
 * that the acceptor votes in (J4, J5).
 *
 * A write is an event of its own (but under WRITE_AT_ONCE): a crash falls before or after it. An
 * answer waits until the disk holds a ceiling above its ballot. */
#include "sim/check/explore_lease_step.h"

#include "common/base/assert.h"

/* A ballot of this number is below a ceiling of that one or a higher. */
static bool is_covered(uint32_t ballot, uint32_t ceiling)
{
    return ballot <= ceiling;
}

/* The first write in flight is durable. */
static void finish_write(struct tn__explore_file *file)
{
    bool older = file->older.version != 0;
    uint32_t write = older ? TN_EXPLORE_OLDER : TN_EXPLORE_NEWEST;
    file->disk = older ? file->older : file->newest;
    *(older ? &file->older : &file->newest) = (struct tn__explore_write){0};
    tn__ceiling_written(&file->ceiling, write);
    (void)tn__voter_written(&file->voter, write);
}

bool tn__explore_file_may_write(const struct tn__explore_file *file)
{
    return file->older.version == 0;
}

void tn__explore_file_write(const struct tn__explore_lease *lease, struct tn__explore_file *file,
                            uint64_t ceiling)
{
    tn_assert(tn__explore_file_may_write(file));
    file->older = file->newest;
    if (file->ceiling.enabled != 0) {
        tn__ceiling_asked(&file->ceiling, ceiling, TN_EXPLORE_NEXT);
    }
    file->newest = (struct tn__explore_write){
        .version = tn__voter_names(&file->voter),
        .ceiling = tn__explore_number(file->ceiling.pending),
    };
    /* Number them anew. */
    file->voter.write -= file->voter.write > TN_EXPLORE_OLDER;
    file->ceiling.pending_write = TN_EXPLORE_NEWEST;
    file->ceiling.retry_at = 0;
    if (tn__explore_has(lease, TN_EXPLORE_WRITE_AT_ONCE)) {
        finish_write(file);
    }
}

bool tn__explore_ceiling_gate(const struct tn__explore_lease *lease,
                              struct tn__explore_cluster *cluster, uint32_t acceptor,
                              uint32_t ballot, bool *held)
{
    struct tn__explore_file file = tn__explore_file_unpack(lease, cluster, acceptor);
    uint64_t counter = tn__explore_ballot(cluster, ballot).counter;
    uint64_t after = 0;
    uint64_t wanted = 0;
    enum tn__ceiling_verdict verdict = tn__ceiling_cover(&file.ceiling, counter, &after, &wanted);
    if (verdict == TN__CEILING_ASK) {
        if (!tn__explore_file_may_write(&file)) {
            *held = false;
            return false; /* two in flight already: as if the message came later */
        }
        tn__explore_file_write(lease, &file, wanted);
        verdict = tn__ceiling_cover(&file.ceiling, counter, &after, &wanted);
        tn_assert(verdict == TN__CEILING_COVERED);
    }
    tn__explore_file_pack(lease, cluster, acceptor, &file);
    *held = after != 0;
    if (verdict == TN__CEILING_COVERED && !*held && !is_covered(ballot, file.disk.ceiling)) {
        tn__explore_flaw(cluster, TN_EXPLORE_FLAW_CEILING); /* F1 */
    }
    return verdict == TN__CEILING_COVERED;
}

/* What the disk now covers may leave. */
static void release_held(const struct tn__explore_lease *lease, struct tn__explore_cluster *cluster,
                         uint32_t acceptor, uint32_t disk)
{
    struct tn__explore_acceptor *packed = &cluster->acceptors[acceptor];
    for (uint64_t rest = packed->held; rest != 0; rest &= rest - 1) {
        uint32_t ballot = 0;
        uint32_t position = (uint32_t)__builtin_ctzll(rest);
        (void)tn__explore_message_at(lease, cluster, position, &ballot);
        if (is_covered(ballot, disk)) {
            packed->held &= ~(1ULL << position);
            packed->messages |= 1ULL << position;
        }
    }
}

static void written(const struct tn__explore_step *step, uint32_t acceptor)
{
    struct tn__explore_cluster next = *step->from;
    struct tn__explore_file file = tn__explore_file_unpack(step->lease, &next, acceptor);
    uint32_t older = file.older.version != 0;
    finish_write(&file);
    tn__explore_file_pack(step->lease, &next, acceptor, &file);
    release_held(step->lease, &next, acceptor, file.disk.ceiling);
    tn__explore_emit_reported(step, &next, TN_EXPLORE_EVENT_WRITTEN, acceptor, older);
}

/* F4: the newest write fails. The node drops the messages that wait for it. The disk
 * may have the write all the same, which matters where versions change. */
static void write_fails(const struct tn__explore_step *step, uint32_t acceptor, uint32_t landed)
{
    struct tn__explore_cluster next = *step->from;
    struct tn__explore_file file = tn__explore_file_unpack(step->lease, &next, acceptor);
    file.disk = landed != 0 ? file.newest : file.disk;
    file.newest = (struct tn__explore_write){0};
    tn__ceiling_failed(&file.ceiling, TN_EXPLORE_NEWEST, 1);
    tn__voter_failed(&file.voter, TN_EXPLORE_NEWEST);
    tn__explore_file_pack(step->lease, &next, acceptor, &file);
    next.acceptors[acceptor].held = 0;
    tn__explore_step_emit(step, &next, TN_EXPLORE_EVENT_WRITE_FAILED, acceptor, landed, 0);
}

/* F4: the time to try again has come. */
static void write_retries(const struct tn__explore_step *step, uint32_t acceptor)
{
    struct tn__explore_cluster next = *step->from;
    struct tn__explore_file file = tn__explore_file_unpack(step->lease, &next, acceptor);
    tn__explore_file_write(step->lease, &file, file.ceiling.durable);
    tn__explore_file_pack(step->lease, &next, acceptor, &file);
    tn__explore_step_emit(step, &next, TN_EXPLORE_EVENT_WRITE_RETRY, acceptor, 0, 0);
}

/* F2: a record that is quiet is dropped; its promise becomes part of the floor, under which a
 * record that is made anew begins. */
static void forget(const struct tn__explore_step *step, uint32_t acceptor)
{
    struct tn__explore_cluster next = *step->from;
    struct tn__lease_acceptor object = tn__explore_acceptor_unpack(&next, acceptor);
    struct tn_ballot floor = object.promised;
    object = (struct tn__lease_acceptor){.promised = floor};
    tn__explore_acceptor_pack(&next, acceptor, &object);
    tn__explore_step_emit(step, &next, TN_EXPLORE_EVENT_FORGET, acceptor, 0, 0);
}

void tn__explore_file_events(const struct tn__explore_step *step, uint32_t acceptor)
{
    struct tn__explore_file file = tn__explore_file_unpack(step->lease, step->from, acceptor);
    const struct tn__explore_acceptor *packed = &step->from->acceptors[acceptor];
    if (file.newest.version != 0) {
        written(step, acceptor);
        if (file.older.version == 0 && tn__explore_has(step->lease, TN_EXPLORE_WRITE_FAILS)) {
            write_fails(step, acceptor, 0);
            if (tn__explore_changes(step->lease)) {
                write_fails(step, acceptor, 1);
            }
        }
    }
    if (file.ceiling.retry_at != 0) {
        write_retries(step, acceptor);
    }
    if (tn__explore_has(step->lease, TN_EXPLORE_FORGET) && packed->deadline == 0 &&
        packed->promised != 0) {
        forget(step, acceptor);
    }
}
