/* The loop's half of a transfer. See transfer.h. */
#include "node/replica/durable/transfer.h"

#include <string.h>

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/node_base/mark.h"
#include "common/base/numbers.h"
#include "paxos/log/log_round_trips.h"
#include "node/replica/durable/transfer_internal.h"
#include "node/replica/peers/links.h"

/* The sender has not answered for so long, and for two round trips: it is asked again, a few times,
 * then another one. */
#define SENDER_PATIENCE_NS TN_SECOND
#define SILENT_MAX 3U

/* A new beginning loses what was copied. So the sender is asked once more for each 1,024 pieces,
 * which are 64 MiB. It keeps its file for a little longer than the limit. */
#define PIECES_PER_SILENCE 1024U
#define SILENT_MAX_OF_LONG_COPY 50U

/* The wait for a piece that may be arriving grows by this factor once all members were tried, and
 * then doubles up to so many times. */
#define RETURN_FACTOR 8U
#define RETURN_DOUBLINGS_MAX 10U

/* One probe gives only an estimate of a link's rate. So a copy is assumed to be so many times as
 * slow. */
#define PROBE_MARGIN 4U

/* After an error of the own disk, or when no member has a checkpoint. */
#define RECEIVER_PAUSE_NS (5 * TN_SECOND)

/* For so long after a copy, a receiver may not know how far the others are. */
#define SETTLE_NS (5 * TN_SECOND)

/* No receiver has wanted anything for so long: the file is closed, and the log may go. */
#define HOLD_NS (60 * TN_SECOND)

/* K9: a pause for a receiver. With the removal of the log after it, it stays below 2 s. */
#define PAUSE_NS (1500 * TN_MILLISECOND)

/* All senders together pause once in this time. So their pauses take less than a tenth of the time,
 * even if the receiver turns from one sender straight to the next. */
#define PAUSE_PERIOD_NS (30 * TN_SECOND)

/* An export whose files a backup waits for ends after so long a silence. */
#define YIELD_NS (2 * TN_SECOND)

/* A sender may use its rate of so long a time ago. So the time for reading counts as waiting. */
#define BURST_NS (4 * TN_MILLISECOND)

/* The executor may be able to load the copy then, if it could not before. */
#define LOADS_NS (20 * TN_MILLISECOND)

void tn__transfer_init(struct tn__transfer *transfer, const struct tn__transfer_options *options)
{
    *transfer = (struct tn__transfer){.options = *options};
    transfer->receiver.member = TN_TRANSFER_NOBODY;
    transfer->receiver.again_at = TN_TIME_NEVER;
    transfer->receiver.file = TN_FILE_NONE;
    transfer->sender.file = TN_FILE_NONE;
    transfer->sender.resume_at = TN_TIME_NEVER;
    tn__files_init(&transfer->receiver.files, &transfer->options.place, 0);
    tn__files_init(&transfer->sender.files, &transfer->options.place,
                   options->exporter.block_bytes);
}

/* ---- The receiver's loop --------------------------------------------------------------------- */

static tn_time sender_patience_ns(const struct tn__transfer *transfer)
{
    uint32_t member = transfer->receiver.member;
    tn_member_set sender = member < TN_MEMBERS_MAX ? (tn_member_set)1 << member : 0;
    tn_time round_trip_ns = tn__round_trips_longest(transfer->options.round_trips, sender);
    return tn__larger(SENDER_PATIENCE_NS, 2 * tn__smaller(round_trip_ns, TN_LOG_ROUND_TRIP_NS_MAX));
}

/* Ask for the pieces from `first` to before `end`. None: the receiver is still about. */
static void ask_for_pieces(struct tn__transfer *transfer, uint64_t first, uint64_t end)
{
    struct tn__receiver *receiver = &transfer->receiver;
    struct tn_log_message message = {.kind = TN_LOG_CHECKPOINT_ASK,
                                     .id = receiver->id,
                                     .slot = first,
                                     .slot_end = end,
                                     .committed = receiver->committed};
    tn_assert(first <= end && receiver->member != TN_TRANSFER_NOBODY);
    receiver->asked = end > receiver->asked ? end : receiver->asked;
    transfer->options.post(transfer->options.context, receiver->member, &message, NULL, 0);
}

/* The piece before which the requests end. The head comes alone. So a request that is repeated or
 * given up while the sender's queue is long adds no blocks to that queue. */
static uint64_t window_end(const struct tn__receiver *receiver)
{
    return receiver->id != 0 ? receiver->kept + TN_TRANSFER_WINDOW : 1;
}

/* Forget what was copied. The executor has no job. */
static void discard(struct tn__transfer *transfer)
{
    struct tn__receiver *receiver = &transfer->receiver;
    tn_assert(job_of(&receiver->job) != TN_TRANSFER_GIVEN);
    if (receiver->state == TN_RECEIVER_COPIES && receiver->kept > 0) {
        tn_mark("transfer: a partial copy is abandoned");
        tn__transfer_report_receiver(transfer, TN_TRANSFER_ABANDONED);
    }
    for (uint32_t i = 0; i < TN_TRANSFER_WINDOW; i++) {
        drop_piece(transfer, &receiver->pieces[i]);
    }
    close_file(transfer, &receiver->file);
    tn__files_clear(&receiver->files);
    hand_on_job(&receiver->job, TN_TRANSFER_FREE);
    receiver->id = receiver->next = receiver->asked = receiver->kept = receiver->files_from = 0;
    receiver->file_bytes = 0;
    receiver->report_at = receiver->overdue_at = receiver->slow_since = 0;
    receiver->silent = 0;
}

/* Begin anew at the next member, at once or after a pause. When all have failed, it pauses. */
static void begin_anew(struct tn__transfer *transfer, tn_time now, tn_time pause)
{
    struct tn__receiver *receiver = &transfer->receiver;
    const struct tn__transfer_options *options = &transfer->options;
    discard(transfer);
    receiver->state = TN_RECEIVER_COPIES;
    receiver->member = options->next_member(options->context, receiver->tried);
    if (receiver->member == TN_TRANSFER_NOBODY) {
        receiver->tried = 0;
        receiver->again_at = now + SENDER_PATIENCE_NS;
        return;
    }
    receiver->tried |= (tn_member_set)1 << receiver->member;
    receiver->again_at = now + (pause > 0 ? pause : sender_patience_ns(transfer));
    if (pause == 0) {
        ask_for_pieces(transfer, 0, window_end(receiver));
    }
}

void tn__transfer_begin(struct tn__transfer *transfer, uint64_t committed, tn_time now)
{
    if (transfer->receiver.state == TN_RECEIVER_RESTS) {
        transfer->receiver.committed = committed;
        transfer->receiver.is_outrun |=
            transfer->receiver.lacked != 0 && transfer->receiver.lacked <= committed;
        transfer->receiver.lacked = committed + 1;
        begin_anew(transfer, now, 0);
    }
}

void tn__transfer_caught_up(struct tn__transfer *transfer, tn_time now)
{
    struct tn__receiver *receiver = &transfer->receiver;
    if (receiver->state == TN_RECEIVER_RESTS && now >= receiver->ended_at + SETTLE_NS) {
        receiver->lacked = 0;
        receiver->is_outrun = false;
    }
}

void tn__transfer_rest(struct tn__transfer *transfer)
{
    struct tn__receiver *receiver = &transfer->receiver;
    discard(transfer);
    receiver->has_leftover = receiver->state != TN_RECEIVER_LOADS &&
                             (receiver->has_leftover || receiver->state != TN_RECEIVER_RESTS);
    receiver->copies += receiver->state == TN_RECEIVER_LOADS ? 1 : 0;
    receiver->state = TN_RECEIVER_RESTS;
    receiver->tried = 0;
    receiver->failures = receiver->returns = 0;
    receiver->failed_end = 0;
    receiver->again_at = TN_TIME_NEVER;
}

/* If that fails, the next start or copy removes the file. */
void tn__transfer_remove_leftover(struct tn__transfer *transfer)
{
    const struct tn__checkpoint_place *place = &transfer->options.place;
    struct tn__receiver *receiver = &transfer->receiver;
    if (receiver->state == TN_RECEIVER_RESTS && receiver->has_leftover) {
        char name[TN_CHECKPOINT_NAME_BYTES];
        tn__checkpoint_name(name, transfer->options.group, TN_CHECKPOINT_RECEIVED);
        (void)place->files.operations->unlink(place->files.context, place->directory, name);
        receiver->has_leftover = false;
    }
}

void tn__transfer_follow(struct tn__transfer *transfer, bool is_needed, uint64_t committed,
                         tn_time now)
{
    struct tn__receiver *receiver = &transfer->receiver;
    if (job_of(&receiver->job) == TN_TRANSFER_GIVEN) {
        return;
    }
    receiver->committed = committed;
    if (!is_needed) {
        receiver->ended_at = now;
        tn__transfer_rest(transfer);
    } else if (receiver->state == TN_RECEIVER_WHOLE) {
        receiver->again_at = now + LOADS_NS;
        if (receiver->head.slot <= committed) { /* the log went on for a while (K2) */
            begin_anew(transfer, now, 0);
        }
    }
}

/* Could a link with this probe time have delivered all pieces so far, and the one under way, since
 * the sender's link is slow? The pieces from before that count with the time that they took. */
static bool could_have_caught_up(const struct tn__transfer *transfer, tn_time probe_ns, tn_time now)
{
    const struct tn__receiver *receiver = &transfer->receiver;
    tn_time slow_ns = now - receiver->slow_since;
    tn_time before_ns = receiver->next != 0 && receiver->first_at < receiver->slow_since
                            ? receiver->slow_since - receiver->first_at
                            : 0;
    uint64_t probes = (receiver->slow_bytes + TN_CHECKPOINT_BLOCK_BYTES_DEFAULT) / TN_PROBE_BYTES;
    return slow_ns >= tn__larger(before_ns, sender_patience_ns(transfer)) &&
           (slow_ns - before_ns) / probes / PROBE_MARGIN >= probe_ns;
}

/* A member that was tried may have restarted, and have another file by now. It may also fail again.
 * So the wait for it doubles each time, until it is long enough for the whole slow copy. */
static void leave_slow_sender(struct tn__transfer *transfer, tn_time now)
{
    struct tn__receiver *receiver = &transfer->receiver;
    const struct tn__transfer_options *options = &transfer->options;
    if (options->next_member(options->context, receiver->tried) == TN_TRANSFER_NOBODY) {
        tn_time share_ns = (now - receiver->slow_since) >> tn__smaller(receiver->returns, 63);
        if (share_ns < sender_patience_ns(transfer)) {
            return;
        }
        receiver->tried = (tn_member_set)1 << receiver->member;
        receiver->returns += 1;
    }
    begin_anew(transfer, now, 0);
}

void tn__transfer_compare_links(struct tn__transfer *transfer, tn_time probe_ns, tn_time now)
{
    struct tn__receiver *receiver = &transfer->receiver;
    tn_assert(receiver->state == TN_RECEIVER_COPIES);
    if (probe_ns == TN_TIME_NEVER) {
        receiver->slow_since = 0;
    } else if (receiver->slow_since == 0) {
        receiver->slow_since = now;
        receiver->slow_bytes = 0;
    } else if (job_of(&receiver->job) == TN_TRANSFER_FREE &&
               could_have_caught_up(transfer, probe_ns, now)) {
        leave_slow_sender(transfer, now);
    }
}

bool tn__transfer_may_load(const struct tn__transfer *transfer)
{
    const struct tn__sender *sender = &transfer->sender;
    bool may_be_pinned =
        sender->exports || (transfer->options.exporter.context != NULL &&
                            job_of(&sender->job) != TN_TRANSFER_FREE && sender->job_may_export);
    return transfer->receiver.state == TN_RECEIVER_WHOLE && !may_be_pinned;
}

uint64_t tn__transfer_failed_bytes(const struct tn__transfer *transfer)
{
    const struct tn__receiver *receiver = &transfer->receiver;
    return receiver->failed_end > receiver->kept
               ? (receiver->failed_end - receiver->kept) * receiver->failed_piece_bytes
               : 0;
}

void tn__transfer_loads(struct tn__transfer *transfer)
{
    tn_assert(transfer->receiver.state == TN_RECEIVER_WHOLE);
    transfer->receiver.state = TN_RECEIVER_LOADS;
    transfer->receiver.again_at = TN_TIME_NEVER;
}

static void take_piece(struct tn__transfer *transfer, const struct tn_log_message *message,
                       const void *bytes, uint32_t count, tn_time now)
{
    struct tn__receiver *receiver = &transfer->receiver;
    if (receiver->state != TN_RECEIVER_COPIES || message->from != receiver->member ||
        message->id == 0 || (receiver->id != 0 && message->id != receiver->id) ||
        message->slot != receiver->next || receiver->next - receiver->kept >= TN_TRANSFER_WINDOW ||
        count > TN_CHECKPOINT_BLOCK_BYTES_MAX + TN_FILES_PIECE_HEADER_BYTES) {
        return; /* late, or of another file */
    }
    struct tn__piece *piece = &receiver->pieces[receiver->next % TN_TRANSFER_WINDOW];
    tn_assert(piece->bytes == NULL);
    piece->bytes = resize(transfer, NULL, count);
    if (piece->bytes == NULL) {
        return; /* it is asked for again */
    }
    memcpy(piece->bytes, bytes, count);
    piece->count = count;
    receiver->id = message->id;
    receiver->first_at = receiver->next == 0 ? now : receiver->first_at;
    receiver->slow_bytes += count;
    receiver->next += 1;
    receiver->silent = 0;
    receiver->overdue_at = 0;
    receiver->again_at = now + sender_patience_ns(transfer);
}

/* The executor has written pieces, or a piece has failed. */
static void take_result(struct tn__transfer *transfer, uint64_t committed, tn_time now)
{
    struct tn__receiver *receiver = &transfer->receiver;
    hand_on_job(&receiver->job, TN_TRANSFER_FREE);
    if (receiver->job_error != TN_OK) {
        tn_mark("transfer: a piece could not be stored");
        bool damaged = receiver->job_error == TN_ERROR_DAMAGED;
        receiver->discarded += damaged ? 1 : 0;
        if (receiver->job_error == TN_ERROR_VERSION || (!damaged && receiver->failures++ == 0)) {
            receiver->fault = receiver->job_error;
        }
        if (!damaged && receiver->job_error != TN_ERROR_VERSION) {
            receiver->failed_end = receiver->job_end;
            receiver->failed_piece_bytes = receiver->head.block_bytes;
        }
        begin_anew(transfer, now, damaged ? 0 : RECEIVER_PAUSE_NS);
        return;
    }
    receiver->kept = receiver->job_end;
    tn__transfer_report_written(transfer, now);
    if (receiver->job_whole || receiver->kept >= receiver->failed_end) {
        receiver->failed_end = 0;
    }
    if (receiver->job_whole && receiver->head.slot <= committed) {
        begin_anew(transfer, now, 0); /* K2: the log went on while the last piece was written */
    } else if (receiver->job_whole) {
        close_file(transfer, &receiver->file);
        tn_mark("transfer: the copy is complete");
        receiver->state = TN_RECEIVER_WHOLE;
        receiver->again_at = now + LOADS_NS;
        tn__transfer_report_receiver(transfer, TN_TRANSFER_COMPLETE);
    }
}

/* Returns true if the overdue piece may still be arriving. Another member may have a shorter queue,
 * so the receiver asks that one for the head after the time for `silent_max` repetitions. Later
 * pieces arrive in long frames, and would go on filling the link. The sender's probes also arrive
 * if no request and no ping reaches it. So in the end all others are tried again. */
static bool await_overdue_piece(struct tn__transfer *transfer, uint64_t silent_max, tn_time now)
{
    struct tn__receiver *receiver = &transfer->receiver;
    const struct tn__transfer_options *options = &transfer->options;
    tn_time overdue_at = receiver->overdue_at != 0 ? receiver->overdue_at : now;
    tn_time until = tn__bulk_pings_await_answer(options->pings, receiver->member, overdue_at, now);
    receiver->overdue_at = until != 0 ? overdue_at : 0;
    if (until == 0) {
        return false;
    }
    tn_time patience_ns = silent_max * sender_patience_ns(transfer);
    tn_time return_ns = RETURN_FACTOR * patience_ns
                        << tn__smaller(receiver->returns, RETURN_DOUBLINGS_MAX);
    tn_member_set sender = (tn_member_set)1 << receiver->member;
    if (receiver->id == 0 && now - overdue_at >= patience_ns &&
        options->next_member(options->context, receiver->tried) != TN_TRANSFER_NOBODY) {
        begin_anew(transfer, now, 0);
    } else if (now - overdue_at >= return_ns &&
               options->next_member(options->context, sender) != TN_TRANSFER_NOBODY) {
        receiver->tried = sender;
        receiver->returns += 1;
        begin_anew(transfer, now, 0);
    } else {
        ask_for_pieces(transfer, receiver->asked, receiver->asked); /* the sender keeps its file */
        receiver->again_at = until;
    }
    return true;
}

static void look_at_silence(struct tn__transfer *transfer, tn_time now)
{
    struct tn__receiver *receiver = &transfer->receiver;
    uint64_t silent_max =
        tn__smaller(SILENT_MAX + receiver->kept / PIECES_PER_SILENCE, SILENT_MAX_OF_LONG_COPY);
    if (now < receiver->again_at) {
        return;
    }
    if (job_of(&receiver->job) == TN_TRANSFER_GIVEN) { /* the own disk is slow */
        ask_for_pieces(transfer, receiver->next, receiver->next);
    } else if (await_overdue_piece(transfer, silent_max, now)) {
        return;
    } else if (receiver->member == TN_TRANSFER_NOBODY || receiver->silent >= silent_max) {
        begin_anew(transfer, now, 0);
        return;
    } else { /* behind the last piece that arrived */
        receiver->silent += 1;
        ask_for_pieces(transfer, receiver->next, window_end(receiver));
    }
    receiver->again_at = now + sender_patience_ns(transfer);
}

static bool look_at_receiver(struct tn__transfer *transfer, uint64_t committed, tn_time now)
{
    struct tn__receiver *receiver = &transfer->receiver;
    if (receiver->state != TN_RECEIVER_COPIES) {
        return false;
    }
    receiver->committed = committed;
    if (job_of(&receiver->job) == TN_TRANSFER_DONE) {
        take_result(transfer, committed, now);
    }
    if (receiver->state == TN_RECEIVER_COPIES && receiver->is_paused) {
        receiver->again_at = now + LOADS_NS;
        return false;
    }
    if (receiver->state == TN_RECEIVER_COPIES) {
        look_at_silence(transfer, now);
    }
    if (receiver->state != TN_RECEIVER_COPIES || job_of(&receiver->job) != TN_TRANSFER_FREE) {
        return false;
    }
    uint64_t end = window_end(receiver);
    if (receiver->asked + TN_TRANSFER_WINDOW / 2 <= end) {
        ask_for_pieces(transfer, receiver->asked, end);
    }
    if (receiver->next == receiver->kept) {
        return false;
    }
    receiver->job_end = receiver->next;
    receiver->job_slot = committed;
    receiver->job_id = receiver->id;
    hand_on_job(&receiver->job, TN_TRANSFER_GIVEN);
    return true;
}

/* ---- The sender's loop ----------------------------------------------------------------------- */

static void take_wish(struct tn__transfer *transfer, const struct tn_log_message *message,
                      tn_time now)
{
    struct tn__sender *sender = &transfer->sender;
    struct tn__transfer_wish *wish = &sender->wishes[message->from];
    sender->heard = now;
    if (message->slot_end < message->slot ||
        message->slot_end - message->slot > TN_TRANSFER_WINDOW) {
        return;
    }
    bool follows = wish->next < wish->end && wish->id == message->id && wish->end == message->slot;
    if (!follows) {
        wish->next = message->slot;
    }
    wish->id = message->id;
    wish->end = message->slot_end;
    wish->committed = message->committed;
}

/* Send what the executor has read. */
static void send_pieces(struct tn__transfer *transfer, tn_time now)
{
    struct tn__sender *sender = &transfer->sender;
    uint64_t rate = transfer->options.bytes_per_second;
    uint64_t bytes = 0;
    struct tn_log_message message = {.kind = TN_LOG_CHECKPOINT_PIECE, .slot = sender->job_first};
    if (sender->job_exports) {
        bool is_new = sender->job_error != TN_OK && sender->job_error != sender->export_error;
        sender->export_fault = is_new ? sender->job_error : sender->export_fault;
        sender->export_error =
            is_new || sender->job_count > 0 ? sender->job_error : sender->export_error;
    } else if (sender->job_error != TN_OK && sender->job_error != TN_ERROR_NO_MEMORY &&
               sender->job_slot > sender->faulty) {
        sender->faulty = sender->job_slot;
        sender->fault = sender->job_error;
    }
    if (sender->job_gone) {
        message.id = 0;
        transfer->options.post(transfer->options.context, sender->job_member, &message, NULL, 0);
        sender->wishes[sender->job_member] = (struct tn__transfer_wish){0};
    }
    for (uint32_t i = 0; i < sender->job_count; i++, message.slot++) {
        message.id = id_of(&sender->head);
        transfer->options.post(transfer->options.context, sender->job_member, &message,
                               sender->pieces[i].bytes, sender->pieces[i].count);
        bytes += sender->pieces[i].count;
        drop_piece(transfer, &sender->pieces[i]);
        sender->sent += 1;
    }
    tn__transfer_report_sent(transfer, now);
    sender->id = sender->file != TN_FILE_NONE ? id_of(&sender->head) : 0;
    sender->exports = sender->id != 0 && sender->job_exports;
    sender->slot = sender->head.slot;
    if (now > sender->due + BURST_NS) {
        sender->due = now - BURST_NS;
    }
    sender->due += rate != 0 ? bytes * TN_SECOND / rate : 0;
    hand_on_job(&sender->job, TN_TRANSFER_FREE);
}

static void close_sent_checkpoint(struct tn__transfer *transfer)
{
    close_file(transfer, &transfer->sender.file);
    transfer->sender.id = 0;
    tn__transfer_report_closed(transfer);
}

/* K9. A receiver that is silent has caught up, or loads its copy. The pause counts from the start
 * of that silence, if the wait is younger. */
static bool must_free_space(struct tn__transfer *transfer, tn_time now)
{
    struct tn__sender *sender = &transfer->sender;
    if (!sender->needs_space || sender->id == 0 || sender->slot >= sender->newest) {
        return false;
    }
    if (now >= tn__smaller(sender->waits_since, sender->heard) + PAUSE_NS) {
        return true;
    }
    tn_time *paused_at = sender->paused_at;
    if (*paused_at == 0 || now >= *paused_at + sender->senders_count * PAUSE_PERIOD_NS) {
        *paused_at = now;
    }
    return now >= *paused_at + PAUSE_NS;
}

/* Have the next pieces read that any member wants. */
static bool look_at_sender(struct tn__transfer *transfer, tn_time now)
{
    struct tn__sender *sender = &transfer->sender;
    if (job_of(&sender->job) == TN_TRANSFER_DONE) {
        send_pieces(transfer, now);
    }
    sender->resume_at = TN_TIME_NEVER;
    if (job_of(&sender->job) == TN_TRANSFER_GIVEN) {
        return false;
    }
    sender->job_may_export = transfer->receiver.state == TN_RECEIVER_RESTS;
    sender->job_random = sender->random + sender->sent;
    bool is_in_way = must_free_space(transfer, now);
    if (sender->exports &&
        (!sender->job_may_export || now >= sender->heard + HOLD_NS || is_in_way)) {
        sender->job_count = 0; /* only the executor may unpin */
        hand_on_job(&sender->job, TN_TRANSFER_GIVEN);
        return true;
    }
    if (is_in_way) {
        close_sent_checkpoint(transfer);
    }
    for (uint32_t i = 1; i <= TN__FRAMES_MEMBERS_MAX; i++) {
        uint32_t member = (sender->turn + i) % TN__FRAMES_MEMBERS_MAX;
        struct tn__transfer_wish *wish = &sender->wishes[member];
        if (wish->next < wish->end && now < sender->due) {
            sender->resume_at = sender->due;
            return false;
        }
        if (wish->next < wish->end) {
            uint64_t count = wish->end - wish->next;
            sender->turn = sender->job_member = member;
            sender->job_id = wish->id;
            sender->job_above = wish->committed;
            sender->job_slot = sender->newest;
            sender->job_first = wish->next;
            sender->job_count =
                count < TN_TRANSFER_READ_MAX ? (uint32_t)count : TN_TRANSFER_READ_MAX;
            wish->next += sender->job_count;
            hand_on_job(&sender->job, TN_TRANSFER_GIVEN);
            return true;
        }
    }
    if (sender->id != 0 && now >= sender->heard + HOLD_NS) {
        close_sent_checkpoint(transfer);
    }
    return false;
}

/* ---- Both ------------------------------------------------------------------------------------ */

void tn__transfer_message(struct tn__transfer *transfer, const struct tn_log_message *message,
                          const void *bytes, uint32_t count, tn_time now)
{
    struct tn__receiver *receiver = &transfer->receiver;
    tn_assert(message->from < TN__FRAMES_MEMBERS_MAX);
    if (message->kind == TN_LOG_CHECKPOINT_ASK) {
        take_wish(transfer, message, now);
    } else if (count > 0) {
        take_piece(transfer, message, bytes, count, now);
    } else if (receiver->state == TN_RECEIVER_COPIES && message->from == receiver->member &&
               job_of(&receiver->job) != TN_TRANSFER_GIVEN) {
        receiver->is_outrun |= receiver->id != 0;
        begin_anew(transfer, now, 0); /* it has no such file */
    }
}

bool tn__transfer_yield(struct tn__transfer *transfer, tn_time now)
{
    struct tn__sender *sender = &transfer->sender;
    bool yields = sender->exports && job_of(&sender->job) == TN_TRANSFER_FREE &&
                  sender->resume_at == TN_TIME_NEVER && now >= sender->heard + YIELD_NS;
    if (yields) {
        sender->job_count = 0; /* only the executor may unpin */
        hand_on_job(&sender->job, TN_TRANSFER_GIVEN);
    }
    return yields;
}

void tn__transfer_heard(struct tn__transfer *transfer, tn_time now)
{
    transfer->sender.heard = now;
}

bool tn__transfer_look(struct tn__transfer *transfer, uint64_t committed, tn_time now)
{
    bool receives = look_at_receiver(transfer, committed, now);
    bool sends = look_at_sender(transfer, now);
    return receives || sends;
}

tn_time tn__transfer_deadline(const struct tn__transfer *transfer)
{
    const struct tn__sender *sender = &transfer->sender;
    bool may_close = sender->id != 0 && job_of(&sender->job) == TN_TRANSFER_FREE;
    tn_time closes = may_close ? sender->heard + HOLD_NS : TN_TIME_NEVER;
    closes = sender->resume_at < closes ? sender->resume_at : closes;
    return closes < transfer->receiver.again_at ? closes : transfer->receiver.again_at;
}

uint64_t tn__transfer_hold(const struct tn__transfer *transfer)
{
    return transfer->sender.id != 0 ? transfer->sender.slot + 1 : UINT64_MAX;
}

void tn__transfer_close(struct tn__transfer *transfer)
{
    struct tn__sender *sender = &transfer->sender;
    hand_on_job(&transfer->receiver.job, TN_TRANSFER_FREE);
    hand_on_job(&sender->job, TN_TRANSFER_FREE);
    transfer->receiver.state = TN_RECEIVER_RESTS;
    tn__transfer_rest(transfer);
    for (uint32_t i = 0; i < TN_TRANSFER_READ_MAX; i++) {
        drop_piece(transfer, &sender->pieces[i]);
    }
    tn__transfer_close_sent(transfer);
    sender->id = 0;
    sender->exports = false;
    sender->resume_at = TN_TIME_NEVER;
}

/* ---- Invariants ------------------------------------------------------------------------------ */

void tn__transfer_check(const struct tn__transfer *transfer)
{
    const struct tn__receiver *receiver = &transfer->receiver;
    tn_assert(receiver->kept <= receiver->next);
    tn_assert(receiver->next <= receiver->kept + TN_TRANSFER_WINDOW); /* 1 */
    tn_assert(receiver->state <= TN_RECEIVER_LOADS);
    if (job_of(&receiver->job) == TN_TRANSFER_FREE) {
        uint64_t in_memory = 0; /* 1: those, and no others */
        for (uint32_t i = 0; i < TN_TRANSFER_WINDOW; i++) {
            in_memory += receiver->pieces[i].bytes != NULL;
        }
        tn_assert(in_memory == receiver->next - receiver->kept);
        for (uint64_t i = receiver->kept; i < receiver->next; i++) {
            tn_assert(receiver->pieces[i % TN_TRANSFER_WINDOW].bytes != NULL);
        }
        tn_assert(receiver->state == TN_RECEIVER_COPIES || receiver->file == TN_FILE_NONE); /* 2 */
    }
    if (job_of(&transfer->sender.job) == TN_TRANSFER_FREE) {
        tn_assert((transfer->sender.id != 0) == (transfer->sender.file != TN_FILE_NONE)); /* 3 */
    }
}
