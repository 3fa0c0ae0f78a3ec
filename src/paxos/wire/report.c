/* REPORT frames to bytes and back: see report.h. */
#include "paxos/wire/report.h"

#include <string.h>

#include "common/base/bytes.h"

#define OFFSET_SUCCESSOR 2U
#define OFFSET_ZERO 4U
#define OFFSET_CODE 8U

void tn__report_write(uint8_t *bytes, const struct tn__frame_header *header,
                      const struct tn__report *report)
{
    struct tn__frame_header sealed = {
        .cluster_tag = header->cluster_tag,
        .restart_word = header->restart_word,
        .length = TN_FRAME_REPORT_BYTES,
        .sender = header->sender,
        .receiver = header->receiver,
        .version = TN_PROTOCOL_VERSION_MIN, /* a reporter greets no member, so all must read it */
        .kind = TN_FRAME_REPORT,
    };
    uint8_t *body = bytes + TN_FRAME_HEADER_BYTES;
    memset(body, 0, OFFSET_CODE);
    body[0] = report->step;
    tn__put_u16(body + OFFSET_SUCCESSOR, report->successor);
    memcpy(body + OFFSET_CODE, report->code, TN_REPORT_CODE_BYTES);
    tn__frame_seal(bytes, &sealed);
}

bool tn__report_read(const uint8_t *bytes, struct tn__report *report)
{
    const uint8_t *body = bytes + TN_FRAME_HEADER_BYTES;
    *report =
        (struct tn__report){.step = body[0], .successor = tn__get_u16(body + OFFSET_SUCCESSOR)};
    memcpy(report->code, body + OFFSET_CODE, TN_REPORT_CODE_BYTES);
    return report->step >= TN_REPORT_CONTACT && report->step < TN_REPORT_STEPS_END &&
           body[1] == 0 && tn__get_u32(body + OFFSET_ZERO) == 0;
}
