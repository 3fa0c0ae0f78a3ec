/* What transfer.c (the loop's half) and transfer_disk.c (the executor's half) share. */
#ifndef TN_REPLICA_TRANSFER_INTERNAL_H
#define TN_REPLICA_TRANSFER_INTERNAL_H

#include "common/base/bytes.h"
#include "node/replica/durable/transfer.h"

static inline uint32_t job_of(const _Atomic uint32_t *job)
{
    return atomic_load_explicit(job, memory_order_acquire);
}

static inline void hand_on_job(_Atomic uint32_t *job, enum tn__transfer_job next)
{
    atomic_store_explicit(job, next, memory_order_release);
}

static inline void *resize(const struct tn__transfer *transfer, void *block, size_t bytes)
{
    const struct tn__memory *memory = &transfer->options.place.memory;
    return memory->allocate(memory->context, block, bytes);
}

static inline void drop_piece(const struct tn__transfer *transfer, struct tn__piece *piece)
{
    if (piece->bytes != NULL) {
        (void)resize(transfer, piece->bytes, 0);
    }
    *piece = (struct tn__piece){0};
}

static inline void close_file(const struct tn__transfer *transfer, tn__file *file)
{
    const struct tn__files *files = &transfer->options.place.files;
    if (*file != TN_FILE_NONE) {
        files->operations->close(files->context, *file);
        *file = TN_FILE_NONE;
    }
}

/* Messages identify a file by the first half of its random id. The result is never 0. */
static inline uint64_t id_of(const struct tn__checkpoint_head *head)
{
    uint64_t id = tn__get_u64(head->id);
    return id != 0 ? id : 1;
}

/* The number of pieces: the header, and one for each block. A file without any block counts as
 * having one, which is then found missing. */
static inline uint64_t count_pieces(const struct tn__sender *sender)
{
    uint64_t first = tn__checkpoint_block_offset(&sender->head, 0);
    uint64_t bytes = sender->file_bytes > first ? sender->file_bytes - first : 1;
    return 1 + (bytes + sender->head.block_bytes - 1) / sender->head.block_bytes;
}

/* Close the sender's file, and end its export if it is one. The caller owns the sender's job. */
void tn__transfer_close_sent(struct tn__transfer *transfer);

/* ---- transfer_progress.c --------------------------------------------------------------------- */

void tn__transfer_report_receiver(const struct tn__transfer *transfer,
                                  enum tn__transfer_stage stage);
/* The receiver has written further pieces. */
void tn__transfer_report_written(struct tn__transfer *transfer, tn_time now);
/* The sender has sent the pieces of its job. Its `id` and `slot` are still those from before. */
void tn__transfer_report_sent(struct tn__transfer *transfer, tn_time now);
/* The sender has closed its file. */
void tn__transfer_report_closed(struct tn__transfer *transfer);

#endif
