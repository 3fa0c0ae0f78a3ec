/* Fuzzes the reader of etcd's WAL and .snap files. A fuzzer cannot guess checksums, so the input is
 * a list of steps that write the files: u8 kind, u16 length, bytes. The reader must terminate, and
 * give a reason for each refusal. Any log that it accepts must satisfy raft_log.h. */
#include "common/base/numbers.h"
#include "support/raft_files.h"

#define ABOVE 2

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Lower step kinds are the WAL's record types. */
enum step { STEP_SEGMENT = 7, STEP_SNAP, STEP_RAW, STEP_FLIP, STEP_CUT, STEPS };

static void take_step(struct raft_files *files, enum step step, struct tn__span bytes)
{
    struct tn__buffer *segment = last_segment(files);
    size_t back = bytes.count == 0 ? 0 : (size_t)tn__smaller(bytes.at[0], segment->length);
    if (step < STEP_SEGMENT) {
        add_record(files, step, bytes);
    } else if (step == STEP_SEGMENT && files->wal.count < RAFT_FILES_MAX) {
        add_segment(files, 1 + bytes.count);
    } else if (step == STEP_SNAP && files->snap.count < RAFT_FILES_MAX && bytes.count > 0) {
        add_snap(files, bytes.at[0], (struct tn__span){bytes.at + 1, bytes.count - 1});
    } else if (step == STEP_RAW) {
        put_bytes(segment, bytes.at, bytes.count);
    } else if (step == STEP_FLIP && back > 0) {
        segment->bytes[segment->length - back] ^= bytes.at[bytes.count - 1];
    } else if (step == STEP_CUT) {
        segment->length -= back;
    }
}

static void check(const struct tn__raft_log *log)
{
    uint64_t last = ABOVE;
    for (size_t i = 0; i < log->runs_count; i++) {
        const struct tn__raft_run *run = &log->runs[i];
        tn_assert(last < run->first && run->first <= run->last && run->term <= log->term);
        tn_assert(run->first - 1 == last || run->first - 1 <= log->snapshot);
        last = run->last;
    }
    tn_assert(last == tn__larger(log->last_index, ABOVE));
    for (uint32_t i = 0; i < log->members.count; i++) {
        const struct tn__raft_member *member = &log->members.at[i];
        tn_assert(i == 0 || log->members.at[i - 1].id < member->id);
        tn_assert(strlen(member->name) < sizeof(member->name));
        tn_assert(strlen(member->peer_urls) < sizeof(member->peer_urls));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct tn__raft_log log;
    struct raft_files files = {0};
    add_segment(&files, 1);
    for (size_t at = 0, count; at + 3 <= size; at += 3 + count) {
        count = (size_t)tn__smaller(tn__get_u16(data + at + 1), size - at - 3);
        take_step(&files, data[at] % STEPS, (struct tn__span){data + at + 3, count});
    }
    if (read_log(&files, ABOVE, &log) == TN_OK) {
        check(&log);
        tn__raft_log_free(&log, &memory);
    }
    free_files(&files);
    tn_assert(blocks == 0);
    return 0;
}
