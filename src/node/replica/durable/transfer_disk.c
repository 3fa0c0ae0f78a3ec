/* The executor's half of a transfer: it reads and writes the pieces. See transfer.h. */
#include "node/replica/durable/transfer_internal.h"

#include <string.h>

#include <tenure/error.h>

/* Sync after this many pieces, so that the last sync is short. */
#define SYNC_PIECES 64U

/* ---- Writing --------------------------------------------------------------------------------- */

/* Handle piece 0, the file's header. Check that it is the expected checkpoint and is new enough,
 * and create the file. */
static int begin_received_file(struct tn__transfer *transfer, const struct tn__piece *piece)
{
    const struct tn__transfer_options *options = &transfer->options;
    const struct tn__files *files = &options->place.files;
    struct tn__receiver *receiver = &transfer->receiver;
    struct tn__checkpoint_head *head = &receiver->head;
    int verdict = piece->count == TN_CHECKPOINT_HEAD_BYTES
                      ? tn__checkpoint_head_decode(head, piece->bytes)
                      : TN_ERROR_DAMAGED;
    if (verdict != TN_OK) {
        return verdict;
    }
    if (head->group != options->group ||
        memcmp(head->cluster_id, options->cluster_id, sizeof(head->cluster_id)) != 0 ||
        id_of(head) != receiver->job_id || head->slot <= receiver->job_slot) { /* K2 */
        return TN_ERROR_DAMAGED;
    }
    char name[TN_CHECKPOINT_NAME_BYTES];
    tn__checkpoint_name(name, options->group, TN_CHECKPOINT_RECEIVED);
    int error = files->operations->unlink(files->context, options->place.directory, name);
    if (error != TN_OK && error != TN_ERROR_NOT_FOUND) {
        return error;
    }
    error = files->operations->open(files->context, options->place.directory, name,
                                    TN_FILE_WRITE | TN_FILE_CREATE | TN_FILE_EXCLUSIVE,
                                    &receiver->file);
    return error == TN_OK ? tn__file_write_all(files, receiver->file, 0, piece->bytes, piece->count)
                          : error;
}

/* Call this when the checkpoint's last block is written. K6: the checkpoint may list files of state
 * machines, whose pieces follow. */
static int end_blocks(struct tn__transfer *transfer, uint64_t number)
{
    const struct tn__files *files = &transfer->options.place.files;
    struct tn__receiver *receiver = &transfer->receiver;
    char name[TN_CHECKPOINT_NAME_BYTES];
    tn__checkpoint_name(name, transfer->options.group, TN_CHECKPOINT_RECEIVED);
    int error = files->operations->sync(files->context, receiver->file);
    if (error == TN_OK) {
        error = tn__files_begin_receiving(&receiver->files, &receiver->head, name);
    }
    receiver->files_from = number + 1;
    receiver->job_whole = receiver->files.pieces_count == 0;
    return error;
}

static int write_piece(struct tn__transfer *transfer, uint64_t number,
                       const struct tn__piece *piece)
{
    const struct tn__files *files = &transfer->options.place.files;
    struct tn__receiver *receiver = &transfer->receiver;
    if (number == 0) {
        return begin_received_file(transfer, piece);
    }
    if (receiver->files_from != 0) {
        number -= receiver->files_from;
        receiver->job_whole = number + 1 == receiver->files.pieces_count;
        return tn__files_write_piece(&receiver->files, &receiver->head, number, piece->bytes,
                                     piece->count);
    }
    bool is_last = false;
    int error = tn__checkpoint_block_check(&receiver->head, number - 1, piece->bytes, piece->count,
                                           &is_last);
    if (error != TN_OK) {
        return TN_ERROR_DAMAGED;
    }
    uint64_t offset = tn__checkpoint_block_offset(&receiver->head, number - 1);
    receiver->file_bytes = offset + piece->count;
    error = tn__file_write_all(files, receiver->file, offset, piece->bytes, piece->count);
    if (error == TN_OK && is_last) {
        return end_blocks(transfer, number);
    }
    return error == TN_OK && number % SYNC_PIECES == 0
               ? files->operations->data_sync(files->context, receiver->file)
               : error;
}

static void write_pieces(struct tn__transfer *transfer)
{
    struct tn__receiver *receiver = &transfer->receiver;
    int error = TN_OK;
    receiver->job_whole = false;
    for (uint64_t i = receiver->kept; i < receiver->job_end; i++) {
        struct tn__piece *piece = &receiver->pieces[i % TN_TRANSFER_WINDOW];
        if (error == TN_OK && !receiver->job_whole) {
            error = write_piece(transfer, i, piece);
        }
        drop_piece(transfer, piece);
    }
    receiver->job_error = error;
    hand_on_job(&receiver->job, TN_TRANSFER_DONE);
}

/* ---- Reading --------------------------------------------------------------------------------- */

void tn__transfer_close_sent(struct tn__transfer *transfer)
{
    const struct tn__exporter *exporter = &transfer->options.exporter;
    close_file(transfer, &transfer->sender.file);
    tn__files_clear(&transfer->sender.files);
    if (exporter->context != NULL) {
        exporter->end(exporter->context);
    }
}

/* Open the group's checkpoint, or make an export. The file stays closed if no export is possible
 * now, or if the receiver wants one that has ended. */
static int open_sent(struct tn__transfer *transfer)
{
    const struct tn__transfer_options *options = &transfer->options;
    const struct tn__exporter *exporter = &options->exporter;
    const struct tn__files *files = &options->place.files;
    struct tn__sender *sender = &transfer->sender;
    enum tn__export_verdict verdict =
        exporter->context == NULL ? TN_EXPORT_NOT_NEEDED
        : !sender->job_may_export ? TN_EXPORT_IMPOSSIBLE
                                  : exporter->may_export(exporter->context, sender->job_above);
    sender->job_exports = verdict != TN_EXPORT_NOT_NEEDED;
    if (sender->job_exports) {
        return verdict == TN_EXPORT_POSSIBLE && sender->job_id == 0
                   ? exporter->begin(exporter->context, sender->job_random, &sender->files,
                                     &sender->file)
                   : TN_OK;
    }
    char name[TN_CHECKPOINT_NAME_BYTES];
    tn__file file = TN_FILE_NONE;
    tn__checkpoint_name(name, options->group, "");
    int error = files->operations->open(files->context, options->place.directory, name,
                                        TN_FILE_READ, &file);
    sender->file = error == TN_OK ? file : TN_FILE_NONE;
    return error;
}

/* Open the newest checkpoint, unless one is open already, which another receiver may be copying.
 * But replace an open checkpoint that is too old for a new receiver. Otherwise its requests would
 * keep the old file open for ever. */
static int open_newest(struct tn__transfer *transfer)
{
    const struct tn__files *files = &transfer->options.place.files;
    struct tn__sender *sender = &transfer->sender;
    if (sender->file != TN_FILE_NONE &&
        (sender->job_id != 0 || sender->head.slot > sender->job_above)) {
        return TN_OK;
    }
    tn__transfer_close_sent(transfer);
    int error = open_sent(transfer);
    if (error == TN_OK && sender->file != TN_FILE_NONE) {
        uint8_t bytes[TN_CHECKPOINT_HEAD_BYTES];
        error = tn__file_read_all(files, sender->file, 0, bytes, sizeof(bytes));
        error = error == TN_OK ? tn__checkpoint_head_decode(&sender->head, bytes) : error;
        if (error == TN_OK) {
            error = files->operations->size(files->context, sender->file, &sender->file_bytes);
        }
    }
    if (error != TN_OK) {
        tn__transfer_close_sent(transfer);
    }
    return error;
}

/* Errors: TN_ERROR_DAMAGED, TN_ERROR_NO_MEMORY, those of the files. */
static int read_checkpoint_piece(struct tn__transfer *transfer, uint64_t number,
                                 struct tn__piece *piece)
{
    const struct tn__sender *sender = &transfer->sender;
    uint64_t offset = number == 0 ? 0 : tn__checkpoint_block_offset(&sender->head, number - 1);
    bool ends_file = number + 1 == count_pieces(sender);
    if (offset >= sender->file_bytes) {
        return TN_ERROR_DAMAGED;
    }
    piece->count = number == 0 ? TN_CHECKPOINT_HEAD_BYTES
                   : ends_file ? (uint32_t)(sender->file_bytes - offset)
                               : sender->head.block_bytes;
    piece->bytes = resize(transfer, NULL, piece->count);
    int error = piece->bytes == NULL
                    ? TN_ERROR_NO_MEMORY
                    : tn__file_read_all(&transfer->options.place.files, sender->file, offset,
                                        piece->bytes, piece->count);
    bool is_last = false;
    if (error == TN_OK && number > 0) {
        error = tn__checkpoint_block_check(&sender->head, number - 1, piece->bytes, piece->count,
                                           &is_last);
    }
    error = error == TN_OK && is_last != ends_file ? TN_ERROR_DAMAGED : error;
    if (error != TN_OK) {
        drop_piece(transfer, piece);
    }
    return error;
}

static int read_sent_piece(struct tn__transfer *transfer, uint64_t number, struct tn__piece *piece)
{
    const struct tn__sender *sender = &transfer->sender;
    if (number < count_pieces(sender)) {
        return read_checkpoint_piece(transfer, number, piece);
    }
    piece->bytes = resize(transfer, NULL, TN_FILES_PIECE_HEADER_BYTES + sender->files.piece_bytes);
    int error = piece->bytes == NULL ? TN_ERROR_NO_MEMORY
                                     : tn__files_read_piece(&sender->files, &sender->head,
                                                            number - count_pieces(sender),
                                                            piece->bytes, &piece->count);
    if (error != TN_OK) {
        drop_piece(transfer, piece);
    }
    return error;
}

static void read_pieces(struct tn__transfer *transfer)
{
    struct tn__sender *sender = &transfer->sender;
    uint32_t wanted = sender->job_count;
    if (wanted == 0) {
        tn__transfer_close_sent(transfer);
        sender->job_gone = false;
        sender->job_error = TN_OK;
        hand_on_job(&sender->job, TN_TRANSFER_DONE);
        return;
    }
    int error = open_newest(transfer);
    sender->job_count = 0;
    sender->job_gone = sender->file == TN_FILE_NONE ||
                       (sender->job_id != 0 && sender->job_id != id_of(&sender->head));
    while (!sender->job_gone && error == TN_OK && sender->job_count < wanted &&
           sender->job_first + sender->job_count <
               count_pieces(sender) + sender->files.pieces_count) {
        error = read_sent_piece(transfer, sender->job_first + sender->job_count,
                                &sender->pieces[sender->job_count]);
        sender->job_count += error == TN_OK ? 1 : 0;
    }
    if (!sender->job_gone && error != TN_OK && error != TN_ERROR_NO_MEMORY) {
        while (sender->job_count > 0) { /* a damaged file is useless to any member, even in part */
            drop_piece(transfer, &sender->pieces[--sender->job_count]);
        }
        tn__transfer_close_sent(transfer);
        sender->job_gone = true;
        sender->job_slot =
            sender->head.slot < sender->job_slot ? sender->head.slot : sender->job_slot;
    }
    sender->job_error = error;
    hand_on_job(&sender->job, TN_TRANSFER_DONE);
}

bool tn__transfer_has_work(const struct tn__transfer *transfer)
{
    return job_of(&transfer->receiver.job) == TN_TRANSFER_GIVEN ||
           job_of(&transfer->sender.job) == TN_TRANSFER_GIVEN;
}

void tn__transfer_work(struct tn__transfer *transfer)
{
    if (job_of(&transfer->receiver.job) == TN_TRANSFER_GIVEN) {
        write_pieces(transfer);
    }
    if (job_of(&transfer->sender.job) == TN_TRANSFER_GIVEN) {
        read_pieces(transfer);
    }
}
