/* The live view: what tool_top.c gathers and tool_screen.c draws. */
#ifndef TN_CMD_TOOL_TOP_H
#define TN_CMD_TOOL_TOP_H

#include "cmd/tenure/tool.h"

#define TN_TOP_EVENTS_MAX 12
#define TN_TOP_TEXT_BYTES 160
#define TN_TOP_EVENT_BYTES (TN_TOP_TEXT_BYTES + TN_LOCK_NAME_BYTES_MAX)

struct tn__top_node {
    char name[TN_MEMBER_NAME_BYTES_MAX + 1]; /* the endpoint until the name is known */
    bool named;                              /* it has answered at least once */
    bool asked;                              /* at least once */
    bool missed;                             /* an event has shown `why` */
    char why[TN_HTTP_WHY_BYTES];             /* of the last time that it did not answer */
    bool reachable;
    bool has_quorum; /* it is connected to a majority; valid while it is reachable */
    bool owns;
    int64_t silent_ms; /* A4: does not vote for so long */
    int64_t remaining_ms;
    uint64_t token;
    uint32_t members;
    uint32_t connected;                      /* itself included */
    char hint[TN_MEMBER_NAME_BYTES_MAX + 1]; /* the owner of the name, as it reports */
};

struct tn__top_event {
    tn_time at;
    char text[TN_TOP_EVENT_BYTES];
};

struct tn__top {
    struct tn__tool *tool;
    const char *name; /* NULL: only members are shown */
    tn_time started;
    struct tn__top_node nodes[TN_CALL_ENDPOINTS_MAX];
    struct tn__top_event events[TN_TOP_EVENTS_MAX]; /* the newest last */
    uint32_t events_count;
    uint64_t events_total;
    char owner[TN_MEMBER_NAME_BYTES_MAX + 1]; /* as shown last; "": none */
    const char *no_owner_reason; /* as shown last; NULL: there is an owner, or the lock is free */
    uint64_t token;
    tn_time lost_at;  /* when an owner was seen last, while there is none */
    int64_t lease_ms; /* of the table, for the bar */
    bool on_terminal;
    json_t *sizes; /* both as in tool_report.h; NULL: there is no report */
    json_t *activity;
    char no_report[TN_TOP_TEXT_BYTES]; /* why not; "": the store is not in use */
    tn_time report_at;                 /* when it is read again */
};

enum tn__top_key { TN_TOP_NO_KEY, TN_TOP_QUIT, TN_TOP_KILL, TN_TOP_RESTART };

/* Take the terminal: false if stdin or stdout is none. */
bool tn__screen_open(void);
void tn__screen_close(void);

void tn__screen_draw(const struct tn__top *top);

/* Wait for a key for so long; also returns early on a signal. After Ctrl-Z it returns when the
 * program is continued. */
enum tn__top_key tn__screen_key(tn_time wait);

#endif
