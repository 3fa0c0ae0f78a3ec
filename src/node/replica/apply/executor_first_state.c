/* G12: a survivor's executor makes an export (executor_files.c), and stores it as the first state
 * of the next key.
 *
 *   FREE --the loop fills in the job--> GIVEN --the executor--> DONE --the loop--> FREE */
#include "node/replica/apply/executor.h"

#include <string.h>

#include "common/base/numbers.h"

struct export_reader {
    const struct tn_files *files;
    struct tn__packed_state packed;
    tn__file file;
    uint64_t file_bytes;
    uint64_t blocks_read;
    uint64_t pieces_read;
    uint8_t *piece;
};

static int read_export(void *context, struct tn__span *piece)
{
    struct export_reader *reader = context;
    const struct tn__checkpoint_head *head = &reader->packed.head;
    uint64_t offset = tn__checkpoint_block_offset(head, reader->blocks_read);
    uint32_t count = 0;
    int error;
    if (offset < reader->file_bytes) {
        reader->blocks_read++;
        count = (uint32_t)tn__smaller(reader->file_bytes - offset, head->block_bytes);
        error = tn__file_read_all(&reader->files->place->files, reader->file, offset, reader->piece,
                                  count);
    } else {
        error =
            tn__files_read_piece(reader->files, head, reader->pieces_read++, reader->piece, &count);
    }
    *piece = (struct tn__span){reader->piece, count};
    return error;
}

static int store_export(const struct tn__checkpoint_place *to, struct tn__first_state *state,
                        const struct tn_files *files, tn__file file)
{
    const struct tn__checkpoint_place *place = files->place;
    struct export_reader reader = {.files = files, .file = file};
    uint8_t head[TN_CHECKPOINT_HEAD_BYTES];
    reader.packed = (struct tn__packed_state){.context = &reader, .read = read_export};
    int error = place->files.operations->size(place->files.context, file, &reader.file_bytes);
    error = error == TN_OK ? tn__file_read_all(&place->files, file, 0, head, sizeof(head)) : error;
    error = error == TN_OK ? tn__checkpoint_head_decode(&reader.packed.head, head) : error;
    if (error != TN_OK) {
        return error;
    }
    reader.piece = place->memory.allocate(
        place->memory.context, NULL, TN_FILES_PIECE_HEADER_BYTES + reader.packed.head.block_bytes);
    if (reader.piece == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    error = tn__first_state_store(to, state, &reader.packed);
    (void)place->memory.allocate(place->memory.context, reader.piece, 0);
    return error;
}

int tn__executor_export_first_state(struct tn__executor *executor, uint64_t slot,
                                    const struct tn__checkpoint_place *to,
                                    struct tn__first_state *state)
{
    const struct tn__checkpoints_options *options = &executor->checkpoints.options;
    struct tn_files pinned;
    tn__file file = TN_FILE_NONE;
    if (executor->state.slot != slot || executor->run.machines != 0 ||
        executor->files.pinned != 0 || atomic_load(&executor->files.backup) != TN_BACKUP_PIN_NONE ||
        atomic_load(&executor->loading.job) != TN_TRANSFER_FREE) {
        return TN_ERROR_BUSY;
    }
    tn__files_init(&pinned, &options->place, options->block_bytes);
    int error = tn__executor_export(executor, ~state->random, &pinned, &file);
    if (error == TN_OK) {
        error = store_export(to, state, &pinned, file);
        options->place.files.operations->close(options->place.files.context, file);
    }
    tn__files_clear(&pinned);
    tn__executor_unpin_files(executor);
    return error;
}

void tn__executor_free_prefix(struct tn__executor *executor)
{
    tn__buffer_free(&executor->first.state.prefix, &executor->options.memory);
}

void tn__executor_store_first_state(struct tn__executor *executor)
{
    struct tn__executor_first_state *first = &executor->first;
    first->error = tn__executor_export_first_state(
        executor, first->slot, &executor->checkpoints.options.place, &first->state);
    memcpy(first->failure, executor->files.failure, sizeof(first->failure));
    tn__executor_free_prefix(executor);
    atomic_store(&first->job, TN_TRANSFER_DONE);
}
