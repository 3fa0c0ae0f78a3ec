/* The kinds of all *notes*: the messages between members that bypass the logs. A note begins with
 * its kind, in 8 bytes. These numbers never change. Keep the list in rising order. */
#ifndef TN_BASE_NOTE_KINDS_H
#define TN_BASE_NOTE_KINDS_H

#define TN_RENEWAL_KINDS_FIRST 1U /* up to 255: node/etcd/etcd_note.h */
#define TN_HINT_KINDS_FIRST 256U  /* up to 511: server/api/v1/api_hints.h */
#define TN_HEALTH_NOTE_KIND 512U
#define TN_GROUP_REPORT_KIND 513U
#define TN_WAY_REPORT_KIND 520U
#define TN_PROBE_KIND 521U
#define TN_RECEIPT_KIND 522U
#define TN_BULK_PING_KIND 523U
#define TN_BULK_PONG_KIND 524U
#define TN_DELAY_REPORT_KIND 530U
#define TN_RELAY_KIND 540U
#define TN_END_QUERY_KIND 550U
#define TN_END_CONFIRMATION_KIND 551U
#define TN_ACTIVITY_QUERY 768U
#define TN_ACTIVITY_REPORT 769U
#define TN_FORWARD_REQUEST_KIND 1024U
#define TN_FORWARD_REPLY_KIND 1025U

#endif
