/* What both sides of a transfer report for people: its size, its progress and its end. The loop
 * calls these functions while the executor has no job of that side. See transfer.h. */
#include "node/replica/durable/transfer_internal.h"

#define PROGRESS_PERIOD_NS (10 * TN_SECOND)

static void report_progress(const struct tn__transfer *transfer,
                            const struct tn__transfer_progress *progress)
{
    if (transfer->options.report != NULL) {
        transfer->options.report(transfer->options.context, progress);
    }
}

/* ---- The receiver ---------------------------------------------------------------------------- */

void tn__transfer_report_receiver(const struct tn__transfer *transfer,
                                  enum tn__transfer_stage stage)
{
    const struct tn__receiver *receiver = &transfer->receiver;
    struct tn__transfer_progress progress = {.stage = stage,
                                             .member = receiver->member,
                                             .slot = receiver->head.slot,
                                             .bytes = receiver->file_bytes};
    if (receiver->files_from != 0 && receiver->files_from <= receiver->kept) {
        progress.bytes += tn__files_bytes(&receiver->files, receiver->kept - receiver->files_from);
        progress.total_bytes = receiver->file_bytes + tn__files_bytes(&receiver->files, UINT64_MAX);
    }
    report_progress(transfer, &progress);
}

void tn__transfer_report_written(struct tn__transfer *transfer, tn_time now)
{
    struct tn__receiver *receiver = &transfer->receiver;
    if (now >= receiver->report_at) {
        tn__transfer_report_receiver(transfer, receiver->report_at == 0 ? TN_TRANSFER_STARTED
                                                                        : TN_TRANSFER_RUNNING);
        receiver->report_at = now + PROGRESS_PERIOD_NS;
    }
}

/* ---- The sender ------------------------------------------------------------------------------ */

static void report_sender(const struct tn__transfer *transfer, enum tn__transfer_stage stage)
{
    const struct tn__sender *sender = &transfer->sender;
    uint64_t end = sender->job_first + sender->job_count;
    uint64_t files_from = count_pieces(sender);
    const struct tn__transfer_progress progress = {
        .stage = stage,
        .is_sender = true,
        .member = sender->job_member,
        .slot = sender->head.slot,
        .bytes = end < files_from
                     ? tn__checkpoint_block_offset(&sender->head, end - 1)
                     : sender->file_bytes + tn__files_bytes(&sender->files, end - files_from),
        .total_bytes = sender->file_bytes + tn__files_bytes(&sender->files, UINT64_MAX)};
    report_progress(transfer, &progress);
}

void tn__transfer_report_closed(struct tn__transfer *transfer)
{
    struct tn__sender *sender = &transfer->sender;
    for (; sender->receivers != 0; sender->receivers &= sender->receivers - 1) {
        const struct tn__transfer_progress progress = {
            .stage = TN_TRANSFER_ABANDONED,
            .is_sender = true,
            .member = (uint32_t)__builtin_ctz(sender->receivers),
            .slot = sender->slot};
        report_progress(transfer, &progress);
    }
}

void tn__transfer_report_sent(struct tn__transfer *transfer, tn_time now)
{
    struct tn__sender *sender = &transfer->sender;
    tn_member_set member = (tn_member_set)1 << sender->job_member;
    if (sender->file == TN_FILE_NONE || id_of(&sender->head) != sender->id) {
        tn__transfer_report_closed(transfer);
    }
    if (sender->job_count == 0) {
        return;
    }
    if (sender->job_first == 0 && (sender->receivers & member) == 0) {
        sender->receivers |= member;
        sender->report_at = now + PROGRESS_PERIOD_NS;
        report_sender(transfer, TN_TRANSFER_STARTED);
    }
    if ((sender->receivers & member) == 0) {
        return; /* lost pieces were sent again after the last one */
    }
    if (sender->job_first + sender->job_count ==
        count_pieces(sender) + sender->files.pieces_count) {
        sender->receivers &= ~member;
        report_sender(transfer, TN_TRANSFER_COMPLETE);
    } else if (now >= sender->report_at) {
        sender->report_at = now + PROGRESS_PERIOD_NS;
        report_sender(transfer, TN_TRANSFER_RUNNING);
    }
}
